//! Released versions beside this one, on every store that both have.
//!
//! `tests/compat` builds the releases and runs these tests. A new release needs its
//! commit in `releases.txt`, and a module here.

mod corpus;
mod cross;
mod decade;
mod fleet;
mod fresh;
pub(crate) mod hosts;
mod options;
mod services;
mod state;
mod stored;
mod upgrade;

/// Generates the tests of one release: each case on each of its stores.
macro_rules! beside {
    ($release:literal, [$($name:ident: $store:ident),+], $cases:tt) => {
        #[test]
        #[ignore = "needs the released programs; run tests/compat"]
        fn every_option_is_still_accepted() {
            super::options::every_option_is_still_accepted($release);
        }

        #[test]
        #[ignore = "needs the released programs; run tests/compat"]
        fn corpus() {
            super::corpus::every_difference_is_listed($release);
        }

        on_stores!($release, [$($name: $store),+], $cases);
    };
}

/// Generates these cases on each of these stores, and the cases that every release has.
macro_rules! on_stores {
    ($release:literal, [$($name:ident: $store:ident),+], $cases:tt) => {
        $(mod $name {
            cases!($release, $store, $cases);
            cases!($release, $store, [
                cross::a_waiter_is_served,
                cross::a_job_is_stopped_by_force,
                cross::the_job_of_a_killed_holder_is_dead_before_the_next,
                cross::slots_are_shared,
                fleet::one_job_runs_at_a_time,
                fleet::nobody_runs_beside_a_shared_holder,
                fleet::once_outlasts_an_old_host,
                fleet::a_service_outlasts_an_old_host,
                stored::locks_and_history_stay,
                stored::schedules_survive_an_old_host,
                upgrade::a_running_job_goes_on,
                upgrade::init_needs_no_more_rights
            ]);
        })+
    };
}

macro_rules! cases {
    ($release:literal, $store:ident, [$($file:ident::$case:ident),*]) => {
        $(#[test]
        #[ignore = "needs the released programs; run tests/compat"]
        fn $case() {
            use crate::compat::hosts::{Pairing, Store};
            crate::compat::$file::$case(Pairing { release: $release, store: Store::$store });
        })*
    };
}

/// Generates a test of old history for each store that has a history in a release.
macro_rules! decade {
    ($release:literal, $case:ident, [$($name:ident: $kind:ident),+]) => {
        mod $case {
            use crate::compat::{decade, fresh::Kind};
            $(#[test]
            #[ignore = "needs the released programs; run tests/compat"]
            fn $name() {
                decade::$case($release, Kind::$kind);
            })+
        }
    };
}

mod beside_b7f870a {
    beside!("b7f870a", [sqlite: Sqlite, mariadb: MariaDb], []);
    decade!("b7f870a", ten_years_of_history_stay, [sqlite: Sqlite, mariadb: MariaDb]);
}

mod beside_19563c4 {
    beside!(
        "19563c4",
        [
            sqlite: Sqlite,
            mariadb: MariaDb,
            row_lock: RowLock,
            etcd: Etcd,
            redis: Redis,
            redis_quorum: RedisQuorum,
            zookeeper: ZooKeeper
        ],
        [fleet::a_scheduled_job_runs_once, stored::schedules_stay]
    );
    decade!("19563c4", ten_years_of_history_stay, [sqlite: Sqlite, mariadb: MariaDb]);
}

mod beside_71a80f3 {
    beside!(
        "71a80f3",
        [
            sqlite: Sqlite,
            mariadb: MariaDb,
            row_lock: RowLock,
            postgres: Postgres,
            postgres_session_lock: SessionLock,
            etcd: Etcd,
            redis: Redis,
            redis_quorum: RedisQuorum,
            zookeeper: ZooKeeper
        ],
        [
            fleet::a_scheduled_job_runs_once,
            fleet::a_cron_line_runs_once_whoever_fails_first,
            stored::schedules_stay
        ]
    );
    decade!(
        "71a80f3",
        ten_years_of_history_stay,
        [sqlite: Sqlite, mariadb: MariaDb, postgres: Postgres]
    );
}

/// Generates the tests of a release that has all of today's stores and features.
macro_rules! beside_with_every_feature {
    ($release:literal) => {
        beside!(
            $release,
            [
                sqlite: Sqlite,
                mariadb: MariaDb,
                postgres: Postgres,
                etcd: Etcd,
                redis: Redis,
                redis_quorum: RedisQuorum,
                zookeeper: ZooKeeper
            ],
            [
                cross::shared_holders_make_way_for_a_writer,
                cross::waiters_of_both_versions_get_their_turn,
                cross::a_script_is_stopped_by_force,
                fleet::a_scheduled_job_runs_once,
                fleet::a_cron_line_runs_once_whoever_fails_first,
                state::marks_turn_the_other_version_away,
                state::two_jobs_under_one_key_are_noticed,
                state::a_declared_job_is_known_to_be_gone,
                state::an_alert_is_sent_once,
                state::a_retired_job_stays_recovered,
                state::a_resolved_job_stays_recovered,
                state::an_older_host_takes_over_after_a_shutdown,
                state::cancelled_runs_cause_no_contradictions,
                state::a_flapping_job_causes_no_contradictions,
                stored::schedules_stay
            ]
        );
        // These differ from `mariadb` and `postgres` in how they lock, and not in what they store.
        on_stores!(
            $release,
            [row_lock: RowLock, postgres_session_lock: SessionLock],
            [
                cross::shared_holders_make_way_for_a_writer,
                cross::waiters_of_both_versions_get_their_turn,
                cross::a_script_is_stopped_by_force,
                fleet::a_scheduled_job_runs_once
            ]
        );
        decade!(
            $release,
            ten_years_of_history_stay,
            [sqlite: Sqlite, mariadb: MariaDb, postgres: Postgres]
        );
        decade!(
            $release,
            a_new_store_is_still_trimmed,
            [sqlite: Sqlite, mariadb: MariaDb, postgres: Postgres]
        );
    };
}

/// Generates the tests of a release that has `--service`, and whose waiters say what they want.
macro_rules! beside_with_services {
    ($release:literal) => {
        beside_with_services!($release, [
            sqlite: Sqlite,
            mariadb: MariaDb,
            postgres: Postgres,
            etcd: Etcd,
            redis: Redis,
            redis_quorum: RedisQuorum,
            zookeeper: ZooKeeper
        ]);
    };
    ($release:literal, [$($name:ident: $store:ident),+]) => {
        mod services {
            $(mod $name {
                cases!($release, $store, [
                    services::the_record_of_a_service_stays,
                    services::a_waiter_for_one_slot_does_not_hold_up_another
                ]);
            })+

            #[test]
            #[ignore = "needs the released programs; run tests/compat"]
            fn short_runs_that_end_cleanly_begin_no_incident() {
                crate::compat::services::short_runs_that_end_cleanly_begin_no_incident($release);
            }
        }
    };
}

mod beside_c54d5ca {
    beside_with_every_feature!("c54d5ca");
}

mod beside_0bf6ab7 {
    beside_with_every_feature!("0bf6ab7");
}

mod beside_31c9890 {
    beside_with_every_feature!("31c9890");
}

mod beside_a4cf7975 {
    beside_with_every_feature!("a4cf7975");
}

mod beside_f4ce1d65 {
    beside_with_every_feature!("f4ce1d65");
}

mod beside_864a5469 {
    beside_with_every_feature!("864a5469");
}

mod beside_84197564 {
    beside_with_every_feature!("84197564");
}

mod beside_023e17b7 {
    beside_with_every_feature!("023e17b7");
}

mod beside_fea1d7e0 {
    beside_with_every_feature!("fea1d7e0");
    beside_with_services!("fea1d7e0");
}

mod beside_12d03d33 {
    beside_with_every_feature!("12d03d33");
    beside_with_services!("12d03d33");
}

mod beside_a47116f2 {
    beside_with_every_feature!("a47116f2");
    beside_with_services!("a47116f2");
}
