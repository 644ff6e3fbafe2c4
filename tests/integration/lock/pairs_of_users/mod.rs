//! Each pair of users of one key: plain runs, `--shared`, `--slots`, `block`, `--once` and `--order`.
//!
//! The tests of single servers are here. Those of clusters are with the other tests of each cluster.

mod witness;

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use self::witness::{User, Verdict, Witness};
use crate::compat::hosts::Store;
use crate::support::dblock::{Dblock, Output};
use crate::support::outcome::status;
use crate::support::postgres::Mode;
use crate::support::redis::{Redis, quorum};
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::{assert_promise, soak, turns, wait};

/// How many cells are played at once. More would only starve the servers.
const CELLS_AT_ONCE: usize = 4;

/// How often each of the four users of a cell acts in a round.
const TURNS: usize = 3;

/// How long a lagging member stands still, and then how long it may catch up.
const LAG: (Duration, Duration) = (Duration::from_millis(700), Duration::from_millis(300));

/// More than a call can take with its `--wait`, its `--connect-timeout` and its release.
const LONGEST_CALL: Duration = Duration::from_secs(100);

/// The table of pairs on one store.
pub(crate) struct Table {
    /// The users take turns with these, which begin with different members of a cluster.
    urls: Vec<String>,
    rounds: AtomicUsize,
}

/// A pair of users, and what all of its rounds have shown.
struct Cell {
    users: [User; 2],
    verdict: Mutex<Verdict>,
}

impl Table {
    pub(crate) fn new(urls: &[String]) -> Self {
        Self {
            urls: urls.to_vec(),
            rounds: AtomicUsize::new(0),
        }
    }

    pub(crate) fn play(&self) {
        self.play_during("healthy", || {});
    }

    /// Plays while one member is stopped again and again.
    pub(crate) fn play_while_lagging<T>(
        &self,
        stop: impl Fn() -> T + Sync,
        resume: impl Fn(T) + Sync,
    ) {
        let is_over = AtomicBool::new(false);
        thread::scope(|scope| {
            let _over = soak::Over(&is_over);
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    let stopped = stop();
                    thread::sleep(LAG.0);
                    resume(stopped);
                    thread::sleep(LAG.1);
                }
            });
            self.play_during("lagging", || {});
        });
    }

    /// Plays the cells in turn: once before `fault`, while it lasts, and once after it.
    pub(crate) fn play_during(&self, condition: &str, fault: impl FnOnce()) {
        let cells: Vec<_> = User::pairs().map(Cell::new).collect();
        let (next, is_over) = (AtomicUsize::new(0), AtomicBool::new(false));
        let await_whole_table = || {
            let goal = next.load(Ordering::Relaxed) + cells.len();
            wait::within(5 * LONGEST_CALL, "a round of each cell", || {
                let begun = next.load(Ordering::Relaxed);
                wait::check(begun >= goal, format!("{begun} of {goal} have begun"))
            });
        };
        let began = Instant::now();
        thread::scope(|scope| {
            let _over = soak::Over(&is_over);
            for _ in 0..CELLS_AT_ONCE {
                scope.spawn(|| {
                    while !is_over.load(Ordering::Relaxed) {
                        self.play_round(&cells[next.fetch_add(1, Ordering::Relaxed) % cells.len()]);
                    }
                });
            }
            await_whole_table();
            fault();
            await_whole_table();
        });

        let (number_of_cells, mut total, mut idle) = (cells.len(), Verdict::default(), Vec::new());
        for Cell { users, verdict } in cells {
            let mut verdict = verdict.into_inner().expect("no panic");
            for text in &mut verdict.violations {
                *text = format!("{users:?}: {text}");
            }
            idle.extend((verdict.grants == 0).then_some(users));
            total.add(&verdict);
        }
        soak::report(&format!(
            "\n{condition}: {number_of_cells} cells, {} grants, {} successes not recorded in time, \
             {} violations, {} s",
            total.grants,
            total.unrecorded,
            total.violations.len(),
            began.elapsed().as_secs()
        ));
        let violations = total.violations;
        assert_promise!(violations.is_empty(), "{}", violations.join("\n"));
        assert!(idle.is_empty(), "no job of {idle:?} ran");
    }

    /// Lets two users of each kind compete for a new key.
    fn play_round(&self, cell: &Cell) {
        let round = self.rounds.fetch_add(1, Ordering::Relaxed);
        let (key, witness) = (format!("round-{round}"), Witness::new());
        let [one, other] = cell.users;
        // Two operators would undo each other's blocks.
        let fourth = if other == User::Block { one } else { other };
        thread::scope(|scope| {
            for (place, user) in [one, other, one, fourth].into_iter().enumerate() {
                let url = &self.urls[(round + place) % self.urls.len()];
                let (key, witness) = (&key, &witness);
                scope.spawn(move || {
                    for _ in 0..TURNS {
                        thread::sleep(Duration::from_millis(fastrand::u64(..60)));
                        match user {
                            User::Block => block(url, key, witness),
                            _ => run(url, key, user, witness),
                        }
                    }
                });
            }
        });
        let verdict = witness.judge(self.urls[0].starts_with("mysql:"));
        cell.verdict.lock().expect("no panic").add(&verdict);
    }
}

impl Cell {
    fn new(users: [User; 2]) -> Self {
        Self {
            users,
            verdict: Mutex::default(),
        }
    }
}

fn run(url: &str, key: &str, user: User, witness: &Witness) {
    let number = fastrand::u32(1..10);
    let run = turns::dblock(url).args(["run", "--key", key, "--ttl", "10s"]);
    let run = match user {
        User::Plain | User::Block => run,
        User::Shared => run.arg("--shared"),
        User::Slots => run.arg(format!("--slots={}", witness::SLOTS)),
        User::Once => run.arg("--once"),
        User::Order => run.arg(format!("--order={number}")),
    };
    // Those who wait are granted right after a release, and the others at any moment.
    let wait = if fastrand::bool() { "3s" } else { "0s" };
    let call = witness.announce(user, number);
    let output = finish(run.args(["--wait", wait]).job(&witness.job(call)));
    // 78 is for another number of slots, and 69 and 76 are for the faults.
    let code = status(&output);
    assert!(
        matches!(code, 0 | 69 | 75 | 76 | 78 | 79),
        "{code}: {}",
        output.stderr_text()
    );
    witness.note_end(call, code, output.stderr_text());
}

fn block(url: &str, key: &str, witness: &Witness) {
    let operator = |command| finish(turns::dblock(url).args([command, key]));
    if status(&operator("block")) == 0 {
        witness.while_blocked(|| thread::sleep(Duration::from_millis(200)));
    }
    operator("unblock");
}

fn finish(call: Dblock) -> Output {
    let running = call.start();
    wait::within(LONGEST_CALL, "the call to end", || {
        wait::check(!running.process().is_alive(), running.facts())
    });
    running.wait()
}

macro_rules! on_one_server {
    ($($name:ident: $store:ident),+) => {
        $(
            #[test]
            #[ignore = "takes half a minute; use tests/matrix"]
            fn $name() {
                Store::$store.with_host(|host| Table::new(std::slice::from_ref(&host.url)).play());
            }
        )+
    };
}

on_one_server!(on_sqlite: Sqlite, on_mariadb: MariaDb, with_a_row_lock: RowLock,
    on_postgres: Postgres, on_postgres_with_a_session_lock: SessionLock, on_etcd: Etcd, on_redis: Redis,
    on_zookeeper: ZooKeeper);

#[test]
#[ignore = "takes half a minute; use tests/matrix"]
fn on_postgres_behind_pgbouncer() {
    let store = TestStore::pooled(Mode::Transaction);
    Table::new(&[store.url()]).play();
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn on_mysql_without_and_with_a_row_lock() {
    let server = Server::start_mysql(&[]);
    for option in ["", "&lock=row"] {
        let store = TestStore::on(&server);
        Table::new(&[store.url() + option]).play();
    }
}

#[test]
#[ignore = "takes a minute; use tests/matrix"]
fn on_a_redis_quorum() {
    let servers = [(); 3].map(|()| Redis::start(&[]));
    let url = quorum(&servers, 0, "10s");
    let first_grant = turns::run(&url, &["--wait", "15s"]).job("true");
    first_grant.run().code(0);
    let table = Table::new(&[url]);
    table.play_while_lagging(|| servers[0].freeze(), |()| servers[0].thaw());
    table.play_during("restarted", || {
        servers[0].kill();
        servers[0].start_again();
    });
}
