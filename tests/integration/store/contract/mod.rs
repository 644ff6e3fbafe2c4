//! One suite that tests every store against the contract of the `Backend` trait.
//!
//! The tests know a store only through that trait and a fixture. This file lists the tests,
//! and the stores that they run on. A module with the name of a store has the tests that apply to that
//! store alone.

mod etcd;
mod fixtures;
mod helpers;
mod histories;
mod history;
mod jobs;
mod leases;
mod lock_file;
mod mysql;
mod outdated;
mod overlap;
mod pauses;
mod postgres;
mod records;
mod redis;
mod rules;
mod zookeeper;

use fixtures::Setup;
use fixtures::etcd::OnEtcd;
use fixtures::memory::InMemory;
use fixtures::mysql::{OnOdd, OnShared};
use fixtures::postgres::{Direct, OddDefaults, SessionPool, StatementPool, TransactionPool};
use fixtures::redis::{OnQuorum, OnRedis};
use fixtures::sqlite::InFile;
use fixtures::zookeeper::OnZooKeeper;
pub(super) use helpers::request;
use histories::sampled_random_call_sequences_follow_the_rules;
use history::*;
use jobs::*;
use leases::*;
use outdated::*;
use overlap::*;
use pauses::*;
use rules::*;

macro_rules! tests {
    ($when:meta, $setup:ident::$kind:ident: $($test:ident),+ $(,)?) => {
        $(
            #[test]
            #[$when]
            fn $test() {
                <super::$setup as super::Setup>::$kind(super::$test);
            }
        )+
    };
}

/// The tests for stores that have a history.
macro_rules! history {
    ($when:meta, $setup:ident) => {
        tests! { $when, $setup::ready:
            release_records_a_history_entry,
            skips_are_counted,
            concurrent_skips_are_all_counted,
            takeover_records_the_predecessor,
            holder_entry_overrides_takeover_entry,
            history_is_filtered_by_query,
            sweep_deletes_obsolete_rows,
        }
    };
}

/// The tests for stores that allow `--every` with `--shared`.
macro_rules! overlap {
    ($when:meta, $setup:ident) => {
        tests! { $when, $setup::ready: one_of_many_simultaneous_starts_begins_an_overlapping_run }
    };
}

macro_rules! contract {
    ($store:ident, $setup:ident $(, $more:ident)*) => {
        contract!(#[cfg(test)] $store, $setup $(, $more)*);
    };
    (#[$when:meta] $store:ident, $setup:ident $(, $more:ident)*) => {
        mod $store {
            $($more! { $when, $setup })*
            tests! { $when, $setup::ready:
                timing_one_of_many_threads_holds_at_a_time,
                one_of_many_threads_takes_over,
                busy_shows_the_holder,
                duplicate_attempt_gets_one_lease,
                a_lease_is_taken_over_only_when_it_has_expired,
                an_expired_row_stays_until_it_is_taken,
                a_takeover_replaces_the_whole_row,
                tokens_rise,
                mismatched_grant_changes_nothing,
                former_holder_cannot_affect_the_successor,
                the_first_call_after_a_takeover_spares_the_successor,
                a_revived_lease_excludes_a_client_that_saw_it_expired,
                renewal_restarts_the_ttl,
                timing_renewed_lease_outlives_its_first_expiry,
                a_removed_lease_is_lost,
                an_expired_lease_is_revived_only_where_that_is_allowed,
                a_second_release_finds_nothing,
                a_renewal_may_be_repeated,
                next_attempt_removes_rows_of_a_lost_one,
                cleanup_of_earlier_attempts_spares_other_rows,
                forget_removes_rows_of_lost_attempts,
                blocked_call_times_out_without_effect,
                keys_of_different_bytes_are_different_locks,
                keys_of_full_length_keep_their_last_byte,
                texts_survive_unchanged,
                holders_are_sorted_by_key_bytes,
                rows_come_in_pages,
                slots_are_independent,
                different_slot_count_is_contested,
                slot_count_of_an_expired_row_is_ignored,
                shared_leases_exclude_only_other_kinds,
                an_expired_shared_lease_contests_a_writer,
                a_block_refuses_new_grants_and_leaves_holders,
                an_attempt_on_a_blocked_key_leaves_a_success_alone,
                block_can_be_changed_and_removed,
                block_expires,
                a_pause_changes_only_its_own_blocks,
                a_pause_replaces_only_a_block_that_is_nearly_over_or_stale,
                a_pause_undoes_no_concurrent_block_or_unblock,
                success_excludes_only_once_per_requests,
                success_in_another_slot_contests_a_free_slot,
                release_keeps_the_slot_closed_as_its_terms_require,
                a_dropped_lease_leaves_nothing,
                closed_row_is_not_a_lease,
                at_least_outlives_a_crash,
                a_crashed_run_has_not_succeeded,
                delay_keeps_an_expired_slot_closed,
                delay_does_not_apply_after_a_release,
                takeover_discards_the_previous_terms,
                waiters_are_shown_in_the_order_of_their_arrival,
                stale_waiter_is_forgotten,
                a_wait_ends_within_its_limit,
                cancel_before_the_sleep_is_not_lost,
                a_revoked_lease_excludes_and_is_not_renewed,
                the_first_renewal_after_a_revocation_is_refused,
                revoked_lease_does_not_keep_its_slot_closed,
                revoked_lease_expires_and_is_taken_over,
                only_a_lease_that_is_held_is_revoked,
                a_schedule_keeps_the_last_success,
                a_job_is_read_back_as_it_was_saved,
                sampled_random_call_sequences_follow_the_rules,
            }
            tests! { $when, $setup::bare:
                init_may_be_called_by_many_at_once,
                init_may_be_repeated_while_locks_are_held,
                calls_before_init_work_or_give_advice,
            }
            tests! { $when, $setup::alone:
                rows_and_tokens_outlive_a_restart,
            }
        }
    };
}

contract!(in_memory, InMemory, overlap);
contract!(sqlite, InFile, history, overlap);
contract!(on_server, OnShared, history, overlap);
contract!(on_odd_server, OnOdd, history, overlap);
contract!(on_postgres, Direct, history, overlap);
contract!(on_odd_postgres, OddDefaults, history, overlap);
contract!(
    #[ignore = "tests/matrix postgres"]
    on_postgres_pooled_by_session,
    SessionPool,
    history,
    overlap
);
contract!(
    on_postgres_pooled_by_transaction,
    TransactionPool,
    history,
    overlap
);
contract!(
    #[ignore = "tests/matrix postgres"]
    on_postgres_pooled_by_statement,
    StatementPool,
    history,
    overlap
);
contract!(on_redis, OnRedis, overlap);
contract!(on_a_quorum_of_redis, OnQuorum);
contract!(on_etcd, OnEtcd, overlap);
contract!(on_zookeeper, OnZooKeeper, overlap);
