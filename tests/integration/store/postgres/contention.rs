//! Many clients on one key, while some of them or the server are killed.

use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use std::{fs, thread};

use dblock::internal::lock::Ttl;
use dblock::internal::store::{Acquired, Limits, Renewed, Revive, Secret, endpoint};
use nix::sys::signal::Signal;

use crate::store::contract::request;
use crate::support::outcome::status;
use crate::support::postgres::{Database, Postgres};
use crate::support::store::TestStore;
use crate::support::turns::{assert_in_pairs, logging_job};
use crate::support::{PASSWORD, assert_in_time, assert_promise, cleanup, soak, wait};

const CLIENTS: usize = 64;

#[test]
#[ignore = "tests/matrix postgres"]
fn timing_many_waiters_keep_their_order_when_some_are_killed() {
    let server = Postgres::start_with(&["max_connections=200"]);
    let store = TestStore::on_postgres(&server);
    let (gate, alone) = (store.gate(), store.file("alone"));
    // The kernel's lock detects overlaps, and is released when a job is killed.
    let start = |then: &str| {
        let run = store
            .run("k")
            .args(["--wait", "--ttl", "6s", "--", "flock", "-n"]);
        let job = format!("echo $DBLOCK_TOKEN; {then}");
        run.arg(&alone).args(["sh", "-c", &job]).start()
    };
    let mut first = start(&gate.wait());
    first.lines(1);
    let (dies_holding, dies_waiting) = ([10, 40], [20, 21, 50]);
    let mut clients = Vec::from_iter((0..CLIENTS).map(|place| {
        let seconds = if dies_holding.contains(&place) {
            60.0
        } else {
            0.02
        };
        let waiter = start(&format!("sleep {seconds}"));
        wait::until("a place in the queue", || {
            let waiting = store.pg().query("SELECT 1 FROM dblock.waiter").len();
            wait::check(waiting > place, waiter.facts())
        });
        (place, waiter)
    }));
    clients.retain(|(place, _)| !dies_waiting.contains(place));

    let (opened, mut tokens) = (Instant::now(), Vec::<u64>::new());
    gate.open();
    first.wait().code(0);
    for (place, mut client) in clients {
        tokens.push(client.lines(1)[0].parse().expect("a token"));
        if dies_holding.contains(&place) {
            client.signal(Signal::SIGKILL);
        } else {
            client.wait().code(0);
        }
    }
    assert!(
        tokens.is_sorted_by(|a, b| a < b),
        "out of order: {tokens:?}"
    );
    let log = server.log();
    assert!(!log.contains("ERROR") && !log.contains("WARNING"), "{log}");
    soak::report(&format!(
        "{} grants in order in {:?}",
        tokens.len(),
        opened.elapsed()
    ));
}

/// Returns a port that relays one connection, with a round trip of 20 ms.
fn far_away(port: u16) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("an address");
    let pump = |mut from: &TcpStream, mut to: &TcpStream| {
        let mut buffer = [0; 16 * 1024];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            thread::sleep(Duration::from_millis(10));
            to.write_all(&buffer[..length]).ok();
        }
        to.shutdown(Shutdown::Both).ok();
    };
    thread::spawn(move || {
        let (client, _) = listener.accept().expect("a client");
        let server = TcpStream::connect(("127.0.0.1", port)).expect("the server");
        thread::scope(|scope| {
            scope.spawn(|| pump(&client, &server));
            pump(&server, &client);
        });
    });
    address.port()
}

/// If each asker kept the row locked for a round trip, a renewal would take 64 times 20 ms.
#[test]
#[ignore = "tests/matrix postgres"]
fn timing_many_distant_clients_do_not_delay_a_renewal() {
    let server = Postgres::start_with(&["max_connections=200"]);
    let database = Database::new(&server);
    let open = || {
        let url = database.url_at(far_away(server.port()));
        let endpoint = endpoint(&url, Some(Secret::new(PASSWORD.into()))).expect("a URL");
        let mut store = endpoint.open(Limits::for_command(Duration::from_secs(5)));
        store.prepare();
        store
    };
    let (mut holder, ttl) = (open(), Ttl::new(Duration::from_secs(600)).expect("a TTL"));
    let Ok(Acquired::Granted(grant)) = holder.acquire(&request("k", ttl)) else {
        panic!("a free key was refused");
    };
    let askers = [(); CLIENTS].map(|()| open());
    let (end, refusals) = (
        Instant::now() + Duration::from_secs(4),
        &AtomicUsize::new(0),
    );
    let mut times = Vec::new();
    thread::scope(|scope| {
        for mut asker in askers {
            scope.spawn(move || {
                while Instant::now() < end {
                    let answer = asker.acquire(&request("k", ttl)).expect("an answer");
                    assert_promise!(matches!(answer, Acquired::Busy(_)), "{answer:?}");
                    refusals.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
        while times.is_empty() || Instant::now() < end {
            let begun = Instant::now();
            let renewed = holder.renew(&grant, ttl, Revive::Refused);
            assert_eq!(renewed.expect("an answer"), Renewed::Extended);
            times.push(begun.elapsed());
        }
    });
    times.sort();
    let (median, longest) = (times[times.len() / 2], times[times.len() - 1]);
    assert_in_time!(median < Duration::from_millis(640), "{times:?}");
    soak::report(&format!(
        "renewals among {refusals:?} refusals: median {median:?}, longest {longest:?}"
    ));
}

const FIRST_CRASH: Duration = Duration::from_secs(5);

/// A crash can leave the holder's entry in the queue, and the waiters then give it five seconds to
/// come back. Crashes in quicker succession would stop the queue without any lease being left behind.
const BETWEEN_CRASHES: Duration = Duration::from_secs(12);

/// A server that is back within seconds costs no job its lease, so each one finishes without an
/// overlap.
#[test]
fn twelve_processes_take_turns_while_the_server_is_killed_again_and_again() {
    let server = Postgres::start_with(&["synchronous_commit=off"]);
    let (store, files) = (TestStore::on_postgres(&server), cleanup::directory());
    server.query("CHECKPOINT");
    let length = soak::seconds().unwrap_or(Duration::from_secs(8));
    let end = Instant::now() + length;
    let take_turns = || {
        let mut statuses = Vec::new();
        while Instant::now() < end {
            let run = store.run("stress").args(["--wait", "--ttl", "30s"]);
            let running = run.job(&logging_job(files.path(), 100)).start();
            wait::within(length + 3 * wait::LIMIT, "a run to end", || {
                wait::check(!running.process().is_alive(), running.facts())
            });
            let output = running.wait();
            statuses.push(status(&output));
            if status(&output) != 69 {
                output.code(0);
            }
        }
        statuses
    };
    let mut crashes = 0;
    let statuses = thread::scope(|scope| {
        let loops = [(); 12].map(|()| scope.spawn(take_turns));
        while crashes == 0 || Instant::now() + BETWEEN_CRASHES < end {
            thread::sleep(if crashes == 0 {
                FIRST_CRASH
            } else {
                BETWEEN_CRASHES
            });
            server.kill();
            server.start_again();
            crashes += 1;
        }
        loops
            .map(|one| one.join().expect("a loop ends well"))
            .concat()
    });

    let overlaps = fs::read_to_string(files.path().join("overlaps")).unwrap_or_default();
    assert_promise!(overlaps.is_empty(), "jobs overlapped: {overlaps}");
    let grants = assert_in_pairs(&files.path().join("tokens"));
    let refused = statuses.iter().filter(|status| **status == 69).count();
    assert_eq!(grants + refused, statuses.len(), "each job is a success");
    assert!(grants > crashes, "{grants} grants, {crashes} crashes");
    store.assert_free("stress");
    let history = store.pg().query(
        "SELECT count(*), max(pause) FROM (SELECT acquired_at-lag(acquired_at) \
         OVER (ORDER BY token) AS pause FROM dblock.history WHERE status=0) AS runs",
    );
    let [recorded, pause] = [0, 1].map(|at| history[0][at].parse::<u64>().expect("a number"));
    assert!(pause < 25_000, "a lease was left to expire: {pause} ms");
    soak::report(&format!(
        "{crashes} crashes, {grants} grants with rising tokens, no overlap, \
         {recorded} in the history, {refused} runs without a server, longest pause {pause} ms"
    ));
}
