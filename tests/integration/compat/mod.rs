//! Released versions beside this one, on every store that both have.
//!
//! Only the latest release has to run beside this one, and gets every test. Each older release that began
//! a stored format has to show that its data opens whole after an upgrade, and that its generated keys stay.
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
mod overlap;
mod services;
mod state;
mod stored;
mod upgrade;

/// Generates these cases on each of these stores, and the case that every release has.
macro_rules! on_stores {
    ($release:literal, [$($name:ident: $store:ident),+], $cases:tt) => {
        $(mod $name {
            cases!($release, $store, $cases);
            cases!($release, $store, [stored::locks_and_history_stay]);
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
}

/// Generates the tests of a release that has a journal, a ledger and generated keys.
macro_rules! beside_format {
    ($release:literal $(, $file:ident::$case:ident)*) => {
        on_all_stores!($release, [
            state::marks_turn_the_other_version_away,
            state::a_declared_job_is_known_to_be_gone,
            state::an_alert_is_sent_once,
            stored::schedules_stay
            $(, $file::$case)*
        ]);
        checks!($release, [keys: keys::generated_keys_are_unchanged]);
    };
}

mod beside_c54d5ca {
    beside_format!("c54d5ca");
}

mod beside_0bf6ab7 {
    beside_format!("0bf6ab7");
}

mod beside_31c9890 {
    beside_format!("31c9890");
}

mod beside_a4cf7975 {
    beside_format!("a4cf7975");
}

mod beside_f4ce1d65 {
    beside_format!("f4ce1d65");
}

mod beside_fea1d7e0 {
    beside_format!("fea1d7e0", services::the_record_of_a_service_stays);
}

mod beside_926e7d4b {
    beside_format!("926e7d4b", services::the_record_of_a_service_stays);
}

mod beside_9830a91f {
    beside_format!(
        "9830a91f",
        services::the_record_of_a_service_stays,
        state::the_record_of_a_move_stays
    );
}

mod beside_3c4c4d85 {
    beside_format!(
        "3c4c4d85",
        services::the_record_of_a_service_stays,
        state::the_record_of_a_move_stays
    );
}

/// The latest release.
mod beside_661c0fe7 {
    beside_format!(
        "661c0fe7",
        cross::a_waiter_is_served,
        cross::a_job_is_stopped_by_force,
        cross::a_script_is_stopped_by_force,
        cross::shared_holders_make_way_for_a_writer,
        cross::slots_are_shared,
        cross::the_job_of_a_killed_holder_is_dead_before_the_next,
        cross::waiters_of_both_versions_get_their_turn,
        fleet::one_job_runs_at_a_time,
        fleet::nobody_runs_beside_a_shared_holder,
        fleet::once_outlasts_an_old_host,
        fleet::a_service_outlasts_an_old_host,
        fleet::a_scheduled_job_runs_once,
        fleet::a_cron_line_runs_once_whoever_fails_first,
        overlap::the_records_of_overlapping_runs_stay,
        overlap::a_run_in_progress_is_not_started_again,
        services::the_record_of_a_service_stays,
        services::a_waiter_for_one_slot_does_not_hold_up_another,
        state::two_jobs_under_one_key_are_noticed,
        state::the_record_of_a_move_stays,
        state::a_retired_job_stays_recovered,
        state::a_resolved_job_stays_recovered,
        state::an_older_host_takes_over_after_a_shutdown,
        state::cancelled_runs_cause_no_contradictions,
        state::a_flapping_job_causes_no_contradictions,
        stored::schedules_survive_an_old_host,
        upgrade::a_running_job_goes_on,
        upgrade::init_needs_no_more_rights
    );
    on_stores!(
        "661c0fe7",
        [row_lock: RowLock, postgres_session_lock: SessionLock],
        [
            cross::a_waiter_is_served,
            cross::a_job_is_stopped_by_force,
            cross::a_script_is_stopped_by_force,
            cross::shared_holders_make_way_for_a_writer,
            cross::slots_are_shared,
            cross::the_job_of_a_killed_holder_is_dead_before_the_next,
            cross::waiters_of_both_versions_get_their_turn,
            fleet::one_job_runs_at_a_time,
            fleet::nobody_runs_beside_a_shared_holder,
            fleet::once_outlasts_an_old_host,
            fleet::a_service_outlasts_an_old_host,
            fleet::a_scheduled_job_runs_once,
            stored::schedules_survive_an_old_host,
            upgrade::a_running_job_goes_on,
            upgrade::init_needs_no_more_rights
        ]
    );
    decade!(
        "661c0fe7",
        a_new_store_is_still_trimmed,
        [sqlite: Sqlite, mariadb: MariaDb, postgres: Postgres]
    );
    checks!("661c0fe7", [
        corpus: corpus::every_difference_is_listed,
        options: options::every_option_is_still_accepted,
        short_runs_of_a_service: services::short_runs_that_end_cleanly_begin_no_incident
    ]);
}
