//! Waiting: hand-off latency, and the cost of many waiters.

use std::fs;
use std::thread;
use std::time::{Duration, Instant};

use dblock::lock::{Grant, Owner, Renewed, Revive, Waiter};
use dblock::store::{Acquired, End, Store, Turn};

use crate::contention::{open, request};
use crate::report::{Goal, Report};
use crate::setting;
use crate::support::database::Database;
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::wait;
use crate::turns::Turns;

/// How the holder gives the key back.
const DONE: End = End::Finished { succeeded: true };
/// Longest sleep of a waiter.
const SLEEP: Duration = Duration::from_secs(10);
/// Connections that sleep in the server's queue.
const SLEEPERS: &str = "SELECT COUNT(*) FROM information_schema.processlist \
                        WHERE db = DATABASE() AND state = 'User lock'";

/// One waiter on MariaDB: between the stores, and between whole processes.
pub(crate) fn hand_off(report: &mut Report) {
    let turns = setting("DBLOCK_BENCH_TURNS", 300).max(1);
    let stores = between_stores(turns);
    let jobs = between_jobs(turns.div_ceil(6));
    report.row(
        "hand-off: release to the next grant, one waiter (MariaDB)",
        Goal::Millis(10.0),
        &format!("{stores}; from job to job {jobs}"),
        stores.median(),
    );
}

fn await_sleeper(database: &Database<'_>) {
    wait::until("the waiter to sleep", || {
        let sleepers = database.query(SLEEPERS);
        if sleepers == [["1"]] {
            Ok(())
        } else {
            Err(format!("{sleepers:?}"))
        }
    });
}

fn between_stores(turns: u32) -> Turns {
    let database = Database::new(Server::shared());
    let (mut holder, mut next) = (open(&database), open(&database));
    let Ok(Acquired::Granted(mut held)) = holder.acquire(&request()) else {
        panic!("the key is not free");
    };
    let mut taken = Vec::new();
    for _ in 0..turns {
        thread::scope(|scope| {
            let woken = scope.spawn(|| {
                let grant = take_turn(&mut *next);
                (grant, Instant::now())
            });
            await_sleeper(&database);
            let begin = Instant::now();
            holder
                .release(&held, DONE, None)
                .expect("the key is released");
            let (grant, end) = woken.join().expect("the waiter is served");
            held = grant;
            taken.push(end - begin);
        });
        std::mem::swap(&mut holder, &mut next);
    }
    Turns::of(taken)
}

/// Waits for the key as dblock does.
fn take_turn(store: &mut dyn Store) -> Grant {
    let key = request().key;
    let waiter = Waiter {
        id: Owner::generate(),
        key: key.clone(),
        host: String::new(),
        pid: 0,
        user: String::new(),
        waiting: Duration::ZERO,
    };
    assert!(matches!(store.acquire(&request()), Ok(Acquired::Busy(_))));
    loop {
        let waited = store.wait(&waiter, SLEEP).expect("an answer");
        assert_ne!(waited.turn, Turn::NoQueue);
        if !store.holders(Some(&key)).expect("an answer").is_empty() {
            continue;
        }
        if let Ok(Acquired::Granted(grant)) = store.acquire(&request()) {
            return grant;
        }
    }
}

fn between_jobs(turns: u32) -> Turns {
    let store = TestStore::on_server();
    let mut taken = Vec::new();
    for turn in 0..turns {
        let (gate, stamps) = (store.gate(), store.file(&format!("stamps-{turn}")));
        let stamp = format!("exec date +%s%N >> '{}'", stamps.display());
        let mut holder = store
            .run("k")
            .job(&format!("echo $$; {}; {stamp}", gate.wait()))
            .start();
        holder.job();
        let waiter = store.run("k").arg("--wait").job(&stamp).start();
        await_sleeper(store.database());
        gate.open();
        holder.wait().code(0);
        waiter.wait().code(0);
        let text = fs::read_to_string(stamps).expect("both jobs wrote");
        let moments: Vec<u64> = text
            .lines()
            .map(|line| line.parse().expect("a time"))
            .collect();
        taken.push(Duration::from_nanos(moments[1] - moments[0]));
    }
    Turns::of(taken)
}

/// Processes that wait for one key.
const WAITERS: usize = 100;
/// They start together and wake in waves, so a shorter count, in seconds, depends on its phase.
const CROWD_SECONDS: u32 = 120;

pub(crate) fn crowd(report: &mut Report) {
    let server = Server::start();
    let store = TestStore::on(&server);
    let mut holder = store.run("k").job("echo $$; exec sleep 600").start();
    holder.job();
    let waiters: Vec<_> = (0..WAITERS)
        .map(|_| {
            let run = store.run("k").args(["--wait", "--quiet"]);
            run.job("true").start()
        })
        .collect();
    let shown = "SELECT COUNT(*) FROM dblock_waiter";
    wait::within(wait::LIMIT * 6, "all to wait", || {
        let rows = store.query(shown);
        if rows == [[WAITERS.to_string()]] {
            Ok(())
        } else {
            Err(format!("{rows:?}"))
        }
    });
    let seconds = setting("DBLOCK_BENCH_SECONDS", 10).max(CROWD_SECONDS);
    let (before, begin) = (questions(&server), Instant::now());
    thread::sleep(Duration::from_secs(seconds.into()));
    // The query itself counts as one.
    let asked = questions(&server) - before - 1;
    let rate = f64::from(asked) / begin.elapsed().as_secs_f64();
    report.row(
        &format!("statements of {WAITERS} waiters on one key (MariaDB)"),
        Goal::PerSecond(20.0),
        &format!("{asked} in {seconds} s"),
        rate,
    );
    drop(waiters);
    drop(holder);
}

pub(crate) fn questions(server: &Server) -> u32 {
    let asked = server.status("Questions").expect("the server answers");
    u32::try_from(asked).expect("it has just started")
}

/// A lease without a connection, on a server that has few left, against one that keeps it.
pub(crate) fn renewal(report: &mut Report) {
    let turns = setting("DBLOCK_BENCH_TURNS", 300).max(1);
    let database = Database::new(Server::shared());
    let mut kept = open(&database);
    let Ok(Acquired::Granted(grant)) = kept.acquire(&request()) else {
        panic!("the key is not free");
    };
    let renew = |store: &mut dyn Store| {
        let begin = Instant::now();
        let renewed = store.renew(&grant, request().ttl, Revive::Allowed);
        assert_eq!(renewed.expect("an answer"), Renewed::Extended);
        begin.elapsed()
    };
    let (on_kept, with_login): (Vec<_>, Vec<_>) = (0..turns)
        .map(|_| (renew(&mut *kept), renew(&mut *open(&database))))
        .unzip();
    let [on_kept, with_login] = [on_kept, with_login].map(Turns::of);
    report.row(
        "a renewal with a login / on a kept connection (MariaDB)",
        Goal::None,
        &format!("{with_login} / {on_kept}"),
        with_login.median() / on_kept.median(),
    );
}
