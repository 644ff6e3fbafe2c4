//! The reads and writes that a scheduled run saves around its grant and its release.

use std::cell::RefCell;
use std::rc::Rc;

use super::*;
use crate::lock::rules::Rows;
use crate::lock::{Ending, Holder, Now, Phase, Row, SLOTS_MAX, Token};
use crate::records::{Job, change_job};
use crate::schedule::{Every, ScheduledStart};
use crate::store::check_out;
use crate::system::moment::HostTime;
use crate::system::simulated::{SimulatedHost, set_host_of_thread};

/// The first slot that holds a record and no lease.
const RECORD: u16 = SLOTS_MAX;

const HOURLY: &str = "CRON_TZ=UTC 0 * * * *";

fn key() -> Key {
    Key::new("k").expect("a key")
}

/// Returns a server whose clock is past 0, which would mean that a read has not shown the time.
fn started_server() -> FakeBackend {
    let server = FakeBackend::default();
    server.pass(1);
    server
}

fn change_job_on(store: &mut dyn Backend, rule: fn(&mut Job, &[Holder])) {
    let answer = store.amend(&key(), |rows, now| change_job(rows, &key(), now, rule));
    answer.expect("an answer");
}

fn declare(store: &mut dyn Backend) {
    change_job_on(store, |job, _| {
        job.is_known = true;
        job.set_times(Duration::from_secs(3600), Some(HOURLY.into()));
    });
}

fn job_on(store: &mut dyn Backend) -> Job {
    store.schedules(Some(&key())).expect("an answer").remove(0)
}

fn hourly_start() -> ScheduledStart {
    let calendar = HOURLY.parse().expect("a calendar");
    ScheduledStart::starting_at(Every::Calendar(calendar), HostTime::from_unix_millis(1000))
}

fn exited(mut run: Entry, status: u8) -> Entry {
    // A schedule without a host has had no success.
    run.claimant.host = "web-1".into();
    Entry {
        ending: Ending::Exited,
        status: Some(status),
        ..run
    }
}

/// Adds one to a counter in a record, and returns the new value.
fn count(rows: &mut Rows, now: Now) -> u32 {
    let record = rows.entry(RECORD).or_insert_with(|| {
        let request = Request {
            slot: RECORD,
            ..request(Terms::default())
        };
        Row {
            phase: Phase::Released,
            ..Row::granted(&request, Token(0), now)
        }
    });
    record.claimant.pid += 1;
    record.claimant.pid
}

fn count_on(store: &mut dyn Backend) -> u32 {
    store.amend(&key(), count).expect("an answer")[0]
}

fn acquire_for_run(store: &mut dyn Backend) -> Entry {
    let grant = acquire(store);
    let rows = store.holders(Some(&grant.key)).expect("rows");
    Entry::given_back(&rows[0]).expect("it is held")
}

fn count_and_release(store: &mut dyn Backend, entry: &Entry) -> Result<bool, StoreError> {
    store.release_with_records(entry, DONE, None, &|rows, now| {
        count(rows, now);
    })
}

#[test]
fn only_the_decision_right_after_a_grant_needs_no_read() {
    let host = Rc::new(RefCell::new(SimulatedHost::with_only_a_clock()));
    set_host_of_thread(Some(Rc::clone(&host)));

    for (age_ms, exchanges) in [(49, 1), (50, 2)] {
        let server = started_server();
        let mut store = server.open();
        acquire(&mut store);
        host.borrow_mut().now += age_ms;
        server.exchanges();

        count_on(&mut store);
        assert_eq!(server.exchanges(), exchanges, "after {age_ms} ms");
        count_on(&mut store);
        assert_eq!(server.exchanges(), 2);
    }
    set_host_of_thread(None);
}

#[test]
fn the_decision_after_a_grant_loses_no_change_of_another_host() {
    let server = FakeBackend::default();
    let mut store = server.open();
    count_on(&mut server.open());
    acquire(&mut store);

    assert_eq!(count_on(&mut server.open()), 2);
    assert_eq!(count_on(&mut store), 3);
}

#[test]
fn a_lease_ends_only_with_the_record_of_its_run() {
    let server = FakeBackend::default();
    let mut store = server.open();
    let entry = acquire_for_run(&mut store);

    server.fail(&[Some(InjectedFault::Unheard)]);
    count_and_release(&mut store, &entry).expect_err("the write does not arrive");
    assert!(is_busy(&mut server.open()));

    assert!(count_and_release(&mut store, &entry).expect("an answer"));
    assert!(!is_busy(&mut server.open()));
    assert_eq!(count_on(&mut server.open()), 2);
}

#[test]
fn the_end_of_a_run_takes_one_read_and_one_write() {
    for rivals in [0, 1] {
        let server = started_server();
        let mut store = server.open();
        let entry = acquire_for_run(&mut store);
        for _ in 0..rivals {
            count_on(&mut server.open());
        }

        server.exchanges();
        assert!(count_and_release(&mut store, &entry).expect("an answer"));
        assert_eq!(server.exchanges(), 2);
        assert_eq!(count_on(&mut server.open()), 2 + rivals);
    }
}

#[test]
fn a_block_does_not_excuse_a_run_that_fails_during_it() {
    for is_released_separately in [false, true] {
        let server = started_server();
        let (mut store, mut operator) = (server.open(), server.open());
        let store: &mut dyn Backend = &mut store;
        declare(store);
        let failure = exited(acquire_for_run(store), 3);

        let hour = Some(Duration::from_secs(3600));
        let block = operator.block_all(&[key()], hour, &Claimant::default());
        block.expect("a block");
        change_job_on(&mut operator, Job::note_block);
        server.pass(5);

        let start = hourly_start();
        if is_released_separately {
            store.note_run(&failure, &start).expect("an answer");
        } else {
            let rule = |rows: &mut _, now| check_out::record_run_end(rows, &failure, &start, now);
            let answer = store.release_with_records(&failure, DONE, None, &rule);
            assert!(answer.expect("an answer"));
        }

        let job = job_on(&mut operator);
        let excused = job.coverage.maintenance.expect("the block's window");
        assert!(excused.from > job.last_failure().expect("a failure").at);
    }
}

#[test]
fn the_release_of_a_plain_run_reads_first_only_under_the_key_of_a_job() {
    for (is_job, exchanges) in [(false, 1), (true, 2)] {
        let server = started_server();
        let mut store = server.open();
        if is_job {
            declare(&mut store);
        }
        let success = exited(acquire_for_run(&mut store), 0);

        server.exchanges();
        let answer = store.release(&success.grant, DONE, Some(&success));
        assert_eq!(answer.expect("an answer"), Released::Released);
        assert_eq!(server.exchanges(), exchanges);
        assert!(!is_job || job_on(&mut store).last_success().is_some());
    }
}

#[test]
fn a_plain_run_counts_for_a_job_that_was_declared_meanwhile() {
    let server = started_server();
    let mut store = server.open();
    let success = exited(acquire_for_run(&mut store), 0);
    declare(&mut server.open());

    let answer = store.release(&success.grant, DONE, Some(&success));
    assert_eq!(answer.expect("an answer"), Released::Released);
    assert!(job_on(&mut store).last_success().is_some());
}

#[test]
fn a_run_that_has_checked_out_is_released_without_another_read() {
    let server = started_server();
    let mut store = server.open();
    let store: &mut dyn Backend = &mut store;
    let success = exited(acquire_for_run(store), 0);
    store
        .note_run(&success, &hourly_start())
        .expect("an answer");

    server.exchanges();
    let answer = store.release(&success.grant, DONE, Some(&success));
    assert_eq!(answer.expect("an answer"), Released::Released);
    assert_eq!(server.exchanges(), 1);
}

#[test]
fn an_attempt_reads_the_key_again_unless_it_was_read_a_moment_ago() {
    let host = Rc::new(RefCell::new(SimulatedHost::with_only_a_clock()));
    set_host_of_thread(Some(Rc::clone(&host)));

    for (age_ms, exchanges) in [(49, 1), (50, 2)] {
        let server = FakeBackend::default();
        let mut store = server.open();
        store.holders(Some(&key())).expect("rows");
        host.borrow_mut().now += age_ms;

        server.exchanges();
        let answer = store.acquire(&Request {
            yields: true,
            ..request(Terms::default())
        });
        assert!(matches!(answer, Ok(Acquired::Granted(_))), "{answer:?}");
        assert_eq!(server.exchanges(), exchanges, "after {age_ms} ms");
    }
    set_host_of_thread(None);
}

#[test]
fn an_earlier_read_lets_no_attempt_jump_the_queue() {
    for reads_again_before_release in [false, true] {
        let server = FakeBackend::default();
        let (mut store, mut holder) = (server.open(), server.open());
        let grant = acquire(&mut holder);
        store.holders(Some(&key())).expect("rows");

        server
            .open()
            .look(&waiter(1), LookPlan::JOIN)
            .expect("a view");
        if reads_again_before_release {
            store.holders(Some(&key())).expect("rows");
        }
        holder.release(&grant, DONE, None).expect("an answer");

        let answer = store.acquire(&Request {
            yields: true,
            ..request(Terms::default())
        });
        assert!(matches!(answer, Ok(Acquired::Queued(_))), "{answer:?}");
    }
}

#[test]
fn the_record_of_a_lost_lease_is_left_to_the_caller() {
    let server = FakeBackend::default();
    let mut store = server.open();
    let entry = acquire_for_run(&mut store);
    server.pass(11);
    acquire(&mut server.open());

    assert!(!count_and_release(&mut store, &entry).expect("an answer"));
    assert!(is_busy(&mut server.open()));
    assert_eq!(count_on(&mut server.open()), 1);
}

/// If one server released the lease while the others failed, the next holder might not find the run.
#[test]
fn a_quorum_records_a_run_before_it_releases_the_lease() {
    let servers = three();
    let mut store = quorum(&servers);
    let entry = acquire_for_run(&mut store);

    assert!(!count_and_release(&mut store, &entry).expect("an answer"));
    assert!(is_busy(&mut quorum(&servers)));
}

#[test]
fn an_earlier_read_makes_a_quorum_neither_grant_a_held_key_nor_refuse_a_free_one() {
    let servers = three();
    let (mut store, mut rival) = (quorum(&servers), quorum(&servers));
    let attempt = |store: &mut Quorum<_>| {
        store.acquire(&Request {
            yields: true,
            ..request(Terms::default())
        })
    };

    count_on(&mut store);
    let grant = acquire(&mut rival);
    let answer = attempt(&mut store);
    assert!(matches!(answer, Ok(Acquired::Busy(_))), "{answer:?}");

    count_on(&mut store);
    rival.release(&grant, DONE, None).expect("an answer");
    let answer = attempt(&mut store);
    assert!(matches!(answer, Ok(Acquired::Granted(_))), "{answer:?}");
}
