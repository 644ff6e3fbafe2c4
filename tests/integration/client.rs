//! The library: programs that hold a lock themselves, without a job.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{fs, panic, thread};

use dblock::client::{Attempt, CancelHandle, Client, Ended, Error, Lease, Lock, Loss, Standing};
use dblock::internal::lock::{Holder, Token};
use dblock::internal::store::{Endpoint, Released, Renewed, StoreError};

use crate::support::faulty::{Fault, Faulty};
use crate::support::proxy::Proxy;
use crate::support::redis::Redis;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, assert_in_time, assert_promise, on_one_store, on_sql_stores, wait};

on_sql_stores!(
    programs_and_runs_exclude_each_other,
    a_lease_is_renewed_until_it_is_released,
    deleted_row_is_reported_at_the_next_renewal,
    a_lost_lease_changes_nothing_of_its_successors,
    force_release_is_reported,
    a_wait_ends_in_time,
    a_wait_is_cancelled,
    waiter_gets_the_lock,
    slots_are_shared,
    shared_locks_keep_a_writer_out,
    threads_take_turns,
    a_lease_by_hand_is_one_for_scripts_too,
    a_lease_by_hand_is_not_revived,
);
on_one_store!(
    a_drop_frees_the_lock,
    a_panic_frees_the_lock,
    a_release_counts_as_success_and_a_drop_does_not,
);

const SECOND: Duration = Duration::from_secs(1);

fn client_at(url: &str) -> Client {
    Client::open_with_password(url, PASSWORD).expect("the URL is right")
}

fn client(store: &TestStore) -> Client {
    client_at(&store.url())
}

/// Returns a lock with the key `k`.
fn lock(store: &TestStore) -> Lock {
    client(store).lock("k").expect("a key")
}

#[track_caller]
fn held<T: std::fmt::Debug>(answer: Result<Attempt<T>, Error>) -> T {
    match answer {
        Ok(Attempt::Held(lease)) => lease,
        other => panic!("not held: {other:?}"),
    }
}

#[track_caller]
fn busy<T: std::fmt::Debug>(answer: Result<Attempt<T>, Error>) -> Vec<Holder> {
    match answer {
        Ok(Attempt::Busy(rows)) => rows,
        other => panic!("not busy: {other:?}"),
    }
}

/// Waits until the lease is lost, checks that every way of asking agrees, and returns the loss.
#[track_caller]
fn await_loss(lease: &Lease) -> Loss {
    let loss = match lease.watch().wait(wait::LIMIT) {
        Standing::Lost(loss) => loss,
        other => panic!("not told: {other:?}"),
    };
    assert!(!lease.is_held());
    assert_eq!(lease.check(), Err(loss.clone()));
    loss
}

fn programs_and_runs_exclude_each_other(store: &TestStore) {
    let lease = held(lock(store).note("a ticket").acquire());
    let rows = busy(lock(store).acquire());
    assert_eq!(rows[0].grant, *lease.grant());
    let pid = format!("pid {}", std::process::id());
    let run = store.run("k").job("echo never").run();
    run.code(75)
        .stdout("")
        .one_line(&["\"k\" has been held for ", &pid]);
    let row = store.row("k");
    assert_eq!((row.kind.as_str(), row.note.as_str()), ("run", "a ticket"));
    assert_eq!(row.token, lease.token().0);
    assert_eq!(lease.release().expect("it is told"), Ended::Released);
    store.assert_free("k");

    let gate = store.gate();
    let job = format!("echo $$; {}", gate.wait());
    let mut running = store.run("k").job(&job).start();
    running.job();
    assert_eq!(busy(lock(store).acquire()).len(), 1);
    let before = store.row("k").token;
    gate.open();
    let lease = held(lock(store).wait_for(wait::LIMIT).acquire());
    assert_promise!(lease.token() > Token(before), "a token does not rise");
    running.wait().code(0);
}

fn a_lease_is_renewed_until_it_is_released(store: &TestStore) {
    let handlers = caught_signals();
    let lease = held(lock(store).ttl(4 * SECOND).acquire());
    let begin = Instant::now();
    while begin.elapsed() < 5 * SECOND {
        store.wait_for_renewal("k");
        assert!(lease.is_held());
        assert_eq!(lease.check(), Ok(()));
        assert!(lease.time_left() < 4 * SECOND);
    }
    assert_eq!(caught_signals(), handlers, "signals are the program's own");
    let watch = lease.watch();
    assert_eq!(lease.release().expect("it is told"), Ended::Released);
    assert_eq!(watch.wait(wait::LIMIT), Standing::Released);
    assert!(!watch.is_held() && watch.time_left().is_zero());
    store.assert_free("k");
}

/// Returns the set of signals that this process handles.
fn caught_signals() -> String {
    let status = fs::read_to_string("/proc/self/status").expect("the kernel shows it");
    field(&status, "SigCgt:").to_owned()
}

/// Returns a field of a status; see proc_pid_status(5).
fn field<'a>(status: &'a str, name: &str) -> &'a str {
    let mut lines = status.lines();
    let value = lines.find_map(|line| line.strip_prefix(name));
    value.expect("the kernel shows it").trim()
}

/// The program's handlers run on its own threads.
#[test]
fn signals_do_not_reach_the_threads_of_a_lease() {
    let store = TestStore::embedded();
    let _lease = held(lock(&store).acquire());
    // This includes SIGTERM. Threads of other tests may have only just started.
    const TERM: u64 = 1 << 14;
    wait::until("the threads to block signals", || {
        let threads = fs::read_dir("/proc/self/task").expect("the kernel shows them");
        let all = threads.flatten().map(|thread| thread.path().join("status"));
        // A thread may exit while it is inspected.
        let all = all.filter_map(|status| fs::read_to_string(status).ok());
        let ours: Vec<u64> = all
            .filter(|status| field(status, "Name:") == "dblock-lease")
            .map(|status| u64::from_str_radix(field(&status, "SigBlk:"), 16).expect("a set"))
            .collect();
        wait::check(
            !ours.is_empty() && ours.iter().all(|blocked| blocked & TERM != 0),
            format!("{ours:x?}"),
        )
    });
}

fn deleted_row_is_reported_at_the_next_renewal(store: &TestStore) {
    let lease = held(lock(store).ttl(6 * SECOND).acquire());
    let left = u64::try_from(store.left_ms("k")).expect("the lease is alive");
    let begin = Instant::now();
    store.delete("k");
    assert_eq!(await_loss(&lease), Loss::Taken(Vec::new()));
    let took = begin.elapsed();
    assert!(took < Duration::from_millis(left), "{took:?} of {left} ms");
    assert_eq!(lease.time_left(), Duration::ZERO);
    let ended = lease.release().expect("it is known");
    assert_eq!(ended, Ended::Lost(Loss::Taken(Vec::new())));
}

fn a_lost_lease_changes_nothing_of_its_successors(store: &TestStore) {
    let lease = held(lock(store).ttl(6 * SECOND).acquire());
    let successor = store.steal("k");
    let loss = await_loss(&lease);
    assert!(loss.to_string().contains("thief-host"), "{loss}");
    assert_eq!(store.row("k"), successor);
    drop(lease);
    assert_eq!(store.row("k"), successor);

    // Released before the loss is noticed.
    let second = client(store).lock("second").expect("a key");
    let lease = held(second.acquire());
    let successor = store.steal("second");
    let ended = lease.release().expect("it is told");
    assert_eq!(ended, Ended::Lost(Loss::Taken(Vec::new())));
    assert_eq!(store.row("second"), successor);
}

fn force_release_is_reported(store: &TestStore) {
    let lease = held(lock(store).ttl(3 * SECOND).acquire());
    let release = ["force-release", "k", "--yes", "--reason", "a ticket"];
    let release = store.dblock().args(release).start();
    let loss = await_loss(&lease);
    let Loss::Revoked(revocation) = &loss else {
        panic!("{loss:?}");
    };
    assert_eq!(revocation.reason.as_deref(), Some("a ticket"));
    assert!(!lease.is_held());
    // Nobody else gets the key until the program has stopped.
    assert_eq!(store.row("k").owner, lease.grant().owner.as_str());
    assert_eq!(lease.release().expect("it is told"), Ended::Lost(loss));
    release.wait().code(0);
    store.assert_free("k");
}

fn a_drop_frees_the_lock(store: &TestStore) {
    let lease = held(lock(store).acquire());
    let watch = lease.watch();
    drop(lease);
    assert_eq!(watch.standing(), Standing::Released);
    store.assert_free("k");
    drop(held(lock(store).acquire()));
}

fn a_panic_frees_the_lock(store: &TestStore) {
    let lease = held(lock(store).acquire());
    let work = thread::spawn(move || {
        let _lease = lease;
        // Like a panic, but without the message.
        panic::resume_unwind(Box::new("the work has failed"));
    });
    work.join().expect_err("it panics");
    store.assert_free("k");
}

fn a_wait_ends_in_time(store: &TestStore) {
    let lease = held(lock(store).acquire());
    let begin = Instant::now();
    let rows = busy(lock(store).wait_for(SECOND).acquire());
    let took = begin.elapsed();
    assert!(took >= SECOND, "{took:?}");
    assert_in_time!(took < wait::LIMIT, "{took:?}");
    assert_eq!(rows[0].grant, *lease.grant());
    assert_eq!(store.row("k").token, lease.token().0);
}

/// Waits until a waiter for `k` is listed.
#[track_caller]
fn wait_for_waiter(client: &Client) {
    let mut store = client.store();
    wait::until("a waiter", || match store.waiters(None) {
        Ok(waiters) if waiters.is_empty() => Err("nobody waits".to_owned()),
        Ok(_) => Ok(()),
        Err(error) => Err(error.to_string()),
    });
}

fn a_wait_is_cancelled(store: &TestStore) {
    let lease = held(lock(store).acquire());
    let handle = CancelHandle::new().expect("a descriptor");
    let lock = lock(store).wait_forever().cancel_by(&handle);
    let again = lock.clone();
    let waiting = thread::spawn(move || lock.acquire());
    wait_for_waiter(&client(store));
    assert!(!handle.is_cancelled());
    handle.cancel();
    let answer = waiting.join().expect("it does not panic");
    assert!(matches!(answer, Ok(Attempt::Cancelled)), "{answer:?}");
    let waiters = client(store).store().waiters(None).expect("an answer");
    assert_eq!(waiters, [], "left behind");
    // Once means forever, and also applies to manual leases.
    assert!(handle.is_cancelled());
    assert!(matches!(again.acquire_by_hand(), Ok(Attempt::Cancelled)));
    assert_eq!(store.row("k").token, lease.token().0);
}

fn waiter_gets_the_lock(store: &TestStore) {
    let lease = held(lock(store).acquire());
    let waiting = lock(store).wait_forever();
    let waiting = thread::spawn(move || held(waiting.acquire()));
    wait_for_waiter(&client(store));
    let first = lease.token();
    assert_eq!(lease.release().expect("it is told"), Ended::Released);
    let second = waiting.join().expect("it is granted");
    assert_promise!(second.token() > first, "a token does not rise");
}

fn slots_are_shared(store: &TestStore) {
    let two = lock(store).slots(2);
    let first = held(two.acquire());
    let second = held(two.acquire());
    assert_ne!(first.slot(), second.slot());
    assert_eq!(busy(two.acquire()).len(), 2);
    let answer = lock(store).slots(3).acquire();
    assert!(matches!(answer, Err(Error::SlotsDiffer(_))), "{answer:?}");
    for wrong in [0, 1001] {
        let answer = lock(store).slots(wrong).acquire();
        assert!(matches!(answer, Err(Error::Slots)), "{answer:?}");
    }
    let freed = second.slot();
    drop(second);
    // The CRC-32 of each is odd or even; see `--slot-by`.
    let by_value = |value: &str| two.clone().slot_by(value).acquire();
    let value = ["a", "b", "c", "d"]
        .into_iter()
        .find(|value| dblock::internal::lock::slot_of(value, 2) == freed)
        .expect("not all are the same");
    let third = held(by_value(value));
    assert_eq!(third.slot(), freed);
    drop(first);
    assert_eq!(busy(by_value(value)).len(), 1, "its own slot and no other");
}

/// Each has its own client, as separate programs would.
fn threads_take_turns(store: &TestStore) {
    let inside = Arc::new(AtomicBool::new(false));
    let tokens = Arc::new(Mutex::new(Vec::new()));
    let work = |lock: Lock| {
        let (inside, tokens) = (Arc::clone(&inside), Arc::clone(&tokens));
        thread::spawn(move || {
            for _ in 0..3 {
                let lease = held(lock.acquire());
                assert!(!inside.swap(true, Ordering::SeqCst), "two at once");
                tokens
                    .lock()
                    .expect("nobody has failed")
                    .push(lease.token());
                thread::yield_now();
                assert!(inside.swap(false, Ordering::SeqCst), "two at once");
                assert_eq!(lease.release().expect("it is told"), Ended::Released);
            }
        })
    };
    let threads: Vec<_> = (0..5).map(|_| work(lock(store).wait_forever())).collect();
    for thread in threads {
        thread.join().expect("it was alone each time");
    }
    let tokens = tokens.lock().expect("nobody has failed");
    assert_eq!(tokens.len(), 15);
    assert_promise!(tokens.is_sorted_by(|one, next| one < next), "{tokens:?}");
    store.assert_free("k");
}

fn a_release_counts_as_success_and_a_drop_does_not(store: &TestStore) {
    let daily = lock(store).once_per(Duration::from_secs(3600));
    drop(held(daily.acquire()));
    let lease = held(daily.acquire());
    assert_eq!(lease.release().expect("it is told"), Ended::Released);
    assert_eq!(busy(daily.acquire()).len(), 1);
    // A request without `once_per` is granted.
    drop(held(lock(store).acquire()));
}

fn a_lease_by_hand_is_one_for_scripts_too(store: &TestStore) {
    let mut lease = held(lock(store).ttl(60 * SECOND).acquire_by_hand());
    assert_eq!(store.row("k").kind, "acquire");
    let left = lease.time_left();
    assert!(left > 20 * SECOND && left <= 57 * SECOND, "{left:?}");
    let renewed = lease.renew(600 * SECOND).expect("an answer");
    assert_eq!(renewed, Renewed::Extended);
    assert!(lease.time_left() > 400 * SECOND);
    assert_eq!(store.row("k").ttl_ms, 600_000);

    let grant = lease.grant().clone();
    drop(lease);
    assert_eq!(store.row("k").owner, grant.owner.as_str(), "not given back");
    let by_script = |command: &str| {
        let owner = grant.owner.as_str();
        let dblock = store.dblock();
        dblock.args([command, "--key", "k", "--owner", owner]).run()
    };
    by_script("renew").code(0);
    let answer = client(store).renew(&grant, 60 * SECOND);
    assert_eq!(answer.expect("an answer"), Renewed::Extended);
    by_script("release").code(0);
    store.assert_free("k");
    let answer = client(store).release(&grant).expect("an answer");
    assert_eq!(answer, Released::NotHeld);
    let answer = client(store).renew(&grant, 60 * SECOND).expect("an answer");
    assert_eq!(answer, Renewed::Lost(Vec::new()));

    let lease = held(lock(store).acquire_by_hand());
    assert_eq!(lease.release().expect("an answer"), Released::Released);
    store.assert_free("k");
}

fn a_lease_by_hand_is_not_revived(store: &TestStore) {
    let mut lease = held(lock(store).ttl(4 * SECOND).acquire_by_hand());
    wait::until("the lease to expire", || match store.left_ms("k") {
        left if left <= 0 => Ok(()),
        left => Err(format!("{left} ms left")),
    });
    assert_eq!(lease.time_left(), Duration::ZERO, "it ends first here");
    let before = store.row("k");
    assert!(matches!(lease.renew(60 * SECOND), Ok(Renewed::Lost(_))));
    assert_eq!(store.row("k"), before);
    // The row is deleted, but the lease was not held to the end.
    let released = lease.release().expect("an answer");
    assert_eq!(released, Released::NotHeld);
    store.assert_free("k");
}

/// Breaks the network right after a renewal, when the lease has the most time left, and checks by
/// the server's clock that the loss is reported before it expires.
fn the_network_is_lost(store: &TestStore<'_>, lose: impl FnOnce(&Proxy)) {
    let (url, proxy) = store.proxy();
    let client = client_at(&url);
    let lease = held(client.lock("k").expect("a key").ttl(3 * SECOND).acquire());
    store.wait_for_renewal("k");
    lose(&proxy);
    let before = store.row("k");
    let loss = await_loss(&lease);
    let (left, own) = (store.left_ms("k"), lease.time_left());
    assert!(matches!(loss, Loss::Late(_)), "{loss:?}");
    assert!(left > 0, "the lease had expired {} ms before", -left);
    assert!(own < Duration::from_secs(1), "{own:?}");
    assert_eq!(store.row("k"), before, "nothing has reached the server");

    let begin = Instant::now();
    drop(lease);
    let took = begin.elapsed();
    assert_in_time!(took < wait::LIMIT, "a drop is bounded: {took:?}");
}

#[test]
fn timing_slow_loss_is_reported_before_expiry_when_packets_are_dropped() {
    the_network_is_lost(&TestStore::on_server(), Proxy::hold);
}

#[test]
fn timing_slow_loss_is_reported_before_expiry_when_packets_are_dropped_on_postgres() {
    the_network_is_lost(&TestStore::postgres(), Proxy::hold);
}

#[test]
fn timing_loss_is_reported_before_expiry_when_connections_are_refused() {
    the_network_is_lost(&TestStore::on_server(), Proxy::refuse);
}

#[test]
fn timing_loss_is_reported_before_expiry_when_connections_are_refused_with_postgres() {
    the_network_is_lost(&TestStore::postgres(), Proxy::refuse);
}

#[test]
fn lease_survives_a_brief_network_outage() {
    let store = TestStore::on_server();
    let proxy = Proxy::start(store.database().server().port());
    let client = client_at(&store.database().url_at(proxy.port()));
    let lease = held(client.lock("k").expect("a key").ttl(6 * SECOND).acquire());
    store.wait_for_renewal("k");
    proxy.refuse();
    let connections = proxy.connections();
    wait::until("a vain attempt", || {
        wait::check(proxy.connections() > connections, format!("{lease:?}"))
    });
    proxy.pass();
    store.wait_for_renewal("k");
    assert!(lease.is_held());
    assert_eq!(lease.release().expect("it is told"), Ended::Released);
    store.assert_free("k");
}

/// A holder that is notified in time, and stops in time, keeps others out until it has stopped: the
/// row is renewed again as soon as possible.
#[test]
fn a_lost_lease_is_kept_until_the_program_has_stopped() {
    let store = TestStore::on_server();
    let proxy = Proxy::start(store.database().server().port());
    let client = client_at(&store.database().url_at(proxy.port()));
    let lease = held(client.lock("k").expect("a key").ttl(3 * SECOND).acquire());
    store.wait_for_renewal("k");
    proxy.refuse();
    let loss = await_loss(&lease);
    proxy.pass();
    store.wait_for_renewal("k");
    assert!(!lease.is_held(), "what is lost stays lost");
    assert_eq!(busy(lock(&store).acquire()).len(), 1);
    let ended = lease.release().expect("it is known");
    assert_eq!(ended, Ended::Lost(loss));
    store.assert_free("k");
}

#[test]
fn unanswered_release_fails_in_time() {
    let store = TestStore::on_server();
    let proxy = Proxy::start(store.database().server().port());
    let client = client_at(&store.database().url_at(proxy.port()));
    let lease = held(client.lock("k").expect("a key").ttl(3 * SECOND).acquire());
    proxy.hold();
    let answer = lease.release();
    assert!(matches!(answer, Err(Error::NotReleased(_))), "{answer:?}");
    assert_eq!(store.rows("k").len(), 1);
}

#[test]
fn a_database_that_cannot_be_reached_is_an_error() {
    let store = TestStore::on_server();
    let proxy = Proxy::start(store.database().server().port());
    let client = client_at(&store.database().url_at(proxy.port()));
    proxy.refuse();
    let lock = client.lock("k").expect("a key");
    for answer in [lock.acquire().map(drop), lock.acquire_by_hand().map(drop)] {
        match answer {
            Err(Error::Store(error)) => assert!(error.may_pass(), "{error:?}"),
            other => panic!("{other:?}"),
        }
    }
    proxy.pass();
    drop(held(lock.acquire()));
}

#[test]
fn invalid_input_is_rejected_before_connecting() {
    let store = TestStore::embedded();
    let client = client(&store);
    assert!(matches!(Client::open("nothing"), Err(Error::Url(_))));
    assert!(matches!(client.lock(" k"), Err(Error::Key(_))));
    let refused = |lock: Lock| lock.acquire().expect_err("it makes no sense");
    let short = refused(lock(&store).ttl(SECOND / 2));
    assert!(matches!(short, Error::Ttl(_)), "{short:?}");
    let long = refused(lock(&store).ttl(10 * SECOND).stop_within(5 * SECOND));
    let most = Duration::from_millis(4500);
    assert!(matches!(long, Error::StopWithin(length) if length == most));
    assert_eq!(store.rows("k"), []);
}

#[test]
fn a_client_may_be_shared_and_a_lease_moved_and_watched() {
    fn shared<T: Send + Sync + 'static>() {}
    shared::<Client>();
    shared::<Lock>();
    shared::<Lease>();
    shared::<CancelHandle>();
    shared::<dblock::client::Watch>();
    shared::<dblock::client::ByHand>();
    shared::<Error>();
}

/// Returns a lock with a TTL of 2 s whose first client suffers these faults.
fn faulty(store: &TestStore<'_>, faults: Vec<Fault>) -> Lock {
    let endpoint: Box<dyn Endpoint> = Box::new(Faulty::new(&store.url(), faults));
    let lock = dblock::internal::client::from_endpoint(endpoint)
        .lock("k")
        .expect("a key");
    lock.ttl(2 * SECOND)
}

/// More than half of the TTL, but less than the three quarters at which dblock starts over.
const LATE: Fault = Fault::Delay(Duration::from_millis(1100));

#[test]
fn timing_late_grant_is_renewed_before_it_is_returned() {
    let store = TestStore::embedded();
    let lease = held(faulty(&store, vec![LATE]).acquire());
    assert_eq!(store.row("k").renewals, 1);
    assert!(lease.is_held());
}

#[test]
fn timing_unconfirmed_lease_is_released() {
    let store = TestStore::embedded();
    let refused = Fault::Refuse(StoreError::ReadOnly("failover".into()));
    let answer = faulty(&store, vec![LATE, refused]).acquire();
    assert!(matches!(answer, Err(Error::Unproven(_))), "{answer:?}");
    store.assert_free("k");

    let answer = faulty(&store, vec![LATE]).acquire_by_hand();
    assert!(matches!(answer, Err(Error::Unproven(_))), "{answer:?}");
    store.assert_free("k");
}

#[test]
fn unknown_outcome_is_resolved() {
    let store = TestStore::embedded();
    // The first attempt's row blocks the second.
    let lock = faulty(&store, vec![Fault::LoseReply]);
    let lease = held(lock.ttl(30 * SECOND).acquire());
    assert_eq!(store.row("k").token, lease.token().0);
    assert_eq!(lease.release().expect("it is told"), Ended::Released);

    // The second attempt to release finds that the first has worked.
    let lock = faulty(&store, vec![Fault::Pass, Fault::LoseReply]);
    let lease = held(lock.ttl(30 * SECOND).acquire());
    assert_eq!(lease.release().expect("it is told"), Ended::Released);
    store.assert_free("k");
}

/// A dead thread must be reported as a loss.
#[test]
fn death_of_the_renewing_thread_is_reported() {
    let store = TestStore::embedded();
    let lock = faulty(&store, vec![Fault::Pass, Fault::Die]);
    // The thread dies at the first renewal, long before a busy machine could let the lease expire.
    let lease = held(lock.ttl(15 * SECOND).acquire());
    assert_eq!(await_loss(&lease), Loss::Died);
    let ended = lease.release().expect("it is known");
    assert_eq!(ended, Ended::Lost(Loss::Died));
}

fn shared_locks_keep_a_writer_out(store: &TestStore) {
    let lock = client_at(&store.url()).lock("k").expect("a key");
    let shared = lock.clone().shared();
    let read = || shared.acquire().expect("an answer").held();
    let readers = [read(), read()].map(|lease| lease.expect("it is shared"));
    assert_promise!(
        lock.acquire().expect("an answer").held().is_none(),
        "a writer got in"
    );
    drop(readers);
    let writer = lock.acquire().expect("an answer").held();
    assert_promise!(writer.is_some() && read().is_none(), "a reader got in");
    assert!(matches!(shared.slots(2).acquire(), Err(Error::Slots)));
}

#[test]
fn a_client_from_a_url_is_not_advised_to_use_the_settings_of_the_command_on_mariadb_postgres_or_redis()
 {
    let advice = |url: &str| {
        let error = match Client::open(url) {
            Ok(client) => client
                .lock("k")
                .expect("a key")
                .acquire()
                .expect_err("no login"),
            Err(error) => error,
        };
        error.to_string()
    };
    let (mysql, postgres) = (TestStore::on_one_server(), TestStore::postgres());
    let redis = Redis::start(&[]);

    for url in [
        mysql.url(),
        postgres.url(),
        redis.url(0),
        "mysql://u:a/b@h/d".to_owned(),
    ] {
        let text = advice(&url);
        assert!(text.ends_with("Client::open_with_password"), "{text}");
    }
    let text = advice(&redis.url(0).replace("//", "//:wrong@"));
    assert!(text.ends_with("check the URL and the password"), "{text}");
}
