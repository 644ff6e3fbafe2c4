//! Released versions beside this one, on every store that both have.
//!
//! The latest release gets every test. Each release that began a stored format has to show only that
//! its data opens whole, that its generated keys stay, and that there are never two holders.
//!
//! `tests/compat` builds the commits in `releases.txt`, and runs these tests.

mod corpus;
mod cross;
mod decade;
mod fleet;
mod fresh;
pub(crate) mod hosts;
mod keys;
mod options;
mod services;
mod state;
mod stored;
mod upgrade;

/// Generates these cases on each of these stores, and the cases that every release has.
macro_rules! on_stores {
    ($release:literal, [$($name:ident: $store:ident),+], $cases:tt) => {
        $(mod $name {
            cases!($release, $store, $cases);
            cases!($release, $store, [
                cross::the_job_of_a_killed_holder_is_dead_before_the_next,
                cross::slots_are_shared,
                fleet::one_job_runs_at_a_time,
                fleet::nobody_runs_beside_a_shared_holder,
                stored::locks_and_history_stay,
                stored::schedules_survive_an_old_host
            ]);
        })+
    };
}

/// Like `on_stores`, for a release that has all of today's stores.
macro_rules! on_all_stores {
    ($release:literal, $cases:tt) => {
        on_stores!(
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
            $cases
        );
        decade!(
            $release,
            ten_years_of_history_stay,
            [sqlite: Sqlite, mariadb: MariaDb, postgres: Postgres]
        );
    };
}

/// Generates tests that take only the release.
macro_rules! checks {
    ($release:literal, [$($name:ident: $file:ident::$check:ident),+]) => {
        $(#[test]
        #[ignore = "needs the released programs; run tests/compat"]
        fn $name() {
            crate::compat::$file::$check($release);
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
    on_stores!("b7f870a", [sqlite: Sqlite, mariadb: MariaDb], []);
    decade!("b7f870a", ten_years_of_history_stay, [sqlite: Sqlite, mariadb: MariaDb]);
}

mod beside_19563c4 {
    on_stores!(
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
        [stored::schedules_stay]
    );
    decade!("19563c4", ten_years_of_history_stay, [sqlite: Sqlite, mariadb: MariaDb]);
}

mod beside_71a80f3 {
    on_all_stores!("71a80f3", [stored::schedules_stay]);
    on_stores!("71a80f3", [row_lock: RowLock, postgres_session_lock: SessionLock], []);
}

/// Generates the tests of a release that has a journal, a ledger and generated keys.
macro_rules! beside_format {
    ($release:literal $(, $file:ident::$case:ident)*) => {
        on_all_stores!($release, [
            cross::waiters_of_both_versions_get_their_turn,
            state::marks_turn_the_other_version_away,
            state::a_declared_job_is_known_to_be_gone,
            state::an_alert_is_sent_once,
            stored::schedules_stay
            $(, $file::$case)*
        ]);
        checks!($release, [keys: keys::generated_keys_are_unchanged]);
    };
}

/// Like `beside_format`, for a release older than the latest.
macro_rules! beside_older_format {
    ($name:ident, $release:literal $(, $file:ident::$case:ident)*) => {
        mod $name {
            beside_format!($release $(, $file::$case)*);
            // These differ from `mariadb` and `postgres` in how they lock, and not in what they store.
            on_stores!($release, [row_lock: RowLock, postgres_session_lock: SessionLock], []);
        }
    };
}

beside_older_format!(beside_c54d5ca, "c54d5ca");
beside_older_format!(beside_0bf6ab7, "0bf6ab7");
beside_older_format!(beside_31c9890, "31c9890");
beside_older_format!(beside_a4cf7975, "a4cf7975");
beside_older_format!(beside_f4ce1d65, "f4ce1d65");
beside_older_format!(
    beside_fea1d7e0,
    "fea1d7e0",
    services::the_record_of_a_service_stays
);

beside_older_format!(
    beside_926e7d4b,
    "926e7d4b",
    services::the_record_of_a_service_stays
);

beside_older_format!(
    beside_9830a91f,
    "9830a91f",
    services::the_record_of_a_service_stays,
    state::an_old_host_keeps_the_record_of_a_move
);

/// The latest release.
mod beside_e847b8a2 {
    beside_format!(
        "e847b8a2",
        cross::a_waiter_is_served,
        cross::a_job_is_stopped_by_force,
        cross::a_script_is_stopped_by_force,
        cross::shared_holders_make_way_for_a_writer,
        fleet::once_outlasts_an_old_host,
        fleet::a_service_outlasts_an_old_host,
        fleet::a_scheduled_job_runs_once,
        fleet::a_cron_line_runs_once_whoever_fails_first,
        services::the_record_of_a_service_stays,
        services::a_waiter_for_one_slot_does_not_hold_up_another,
        state::two_jobs_under_one_key_are_noticed,
        state::an_old_host_keeps_the_record_of_a_move,
        state::a_retired_job_stays_recovered,
        state::a_resolved_job_stays_recovered,
        state::an_older_host_takes_over_after_a_shutdown,
        state::cancelled_runs_cause_no_contradictions,
        state::a_flapping_job_causes_no_contradictions,
        upgrade::a_running_job_goes_on,
        upgrade::init_needs_no_more_rights
    );
    on_stores!(
        "e847b8a2",
        [row_lock: RowLock, postgres_session_lock: SessionLock],
        [
            cross::a_waiter_is_served,
            cross::a_job_is_stopped_by_force,
            cross::a_script_is_stopped_by_force,
            cross::shared_holders_make_way_for_a_writer,
            cross::waiters_of_both_versions_get_their_turn,
            fleet::once_outlasts_an_old_host,
            fleet::a_service_outlasts_an_old_host,
            fleet::a_scheduled_job_runs_once,
            upgrade::a_running_job_goes_on,
            upgrade::init_needs_no_more_rights
        ]
    );
    decade!(
        "e847b8a2",
        a_new_store_is_still_trimmed,
        [sqlite: Sqlite, mariadb: MariaDb, postgres: Postgres]
    );
    checks!("e847b8a2", [
        corpus: corpus::every_difference_is_listed,
        options: options::every_option_is_still_accepted,
        short_runs_of_a_service: services::short_runs_that_end_cleanly_begin_no_incident
    ]);
}
