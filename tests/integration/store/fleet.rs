//! The load that a fleet of jobs puts on one small server with default limits. These tests take
//! minutes, and `tests/soak` runs them.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::File;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use dblock::lock::{Grant, Renewed, Revive, Ttl};
use dblock::store::{Acquired, Endpoint, Limits, Store, endpoint};
use mysql::{Conn, OptsBuilder};
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;

use super::contract::request;
use crate::support::database::Database;
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, soak, wait};

/// How long the jobs run.
fn length() -> Duration {
    soak::seconds().unwrap_or(Duration::from_secs(120))
}

/// Connects every 50 ms, as an application of the same server does, until told to stop.
/// Returns the number of tries and of refusals.
fn connect_often(database: &Database<'_>, stop: &AtomicBool) -> (u32, u32) {
    let (mut tries, mut refusals) = (0, 0);
    while !stop.load(Ordering::Relaxed) {
        let application = OptsBuilder::new()
            .ip_or_hostname(Some("127.0.0.1"))
            .tcp_port(database.server().port())
            .prefer_socket(false)
            .user(Some(database.user()))
            .pass(Some(PASSWORD));
        tries += 1;
        refusals += u32::from(Conn::new(application).is_err());
        thread::sleep(Duration::from_millis(50));
    }
    (tries, refusals)
}

/// Runs `work` while an application uses the server. At most one percent of the application's
/// connections may be refused.
fn beside_an_application(database: &Database<'_>, work: impl FnOnce()) {
    let stop = AtomicBool::new(false);
    thread::scope(|scope| {
        let application = scope.spawn(|| connect_often(database, &stop));
        work();
        stop.store(true, Ordering::Relaxed);
        let (tries, refusals) = application.join().expect("it only counts");
        soak::report(&format!(
            "an application was refused in {refusals} of {tries} tries"
        ));
        assert!(refusals * 100 <= tries, "{refusals} of {tries}");
    });
}

fn a_thousand_jobs(server: &Server) {
    let store = TestStore::on(server);
    // Each job reads until the last writer has closed.
    let path = store.file("gate");
    mkfifo(&path, Mode::S_IRWXU).expect("a pipe");
    let gate = File::options().read(true).write(true).open(&path);
    let gate = gate.expect("the pipe opens");
    beside_an_application(store.database(), || {
        let jobs: Vec<_> = (0..1000)
            .map(|number| {
                let run = store.run(&format!("job-{number}"));
                run.args(["--ttl", "30s", "--", "cat"]).arg(&path).start()
            })
            .collect();
        let renewals = length().as_secs() / 10;
        let renewed = format!(
            "SELECT COUNT(*) FROM {}.dblock_lock WHERE renewals >= {renewals}",
            store.database().name()
        );
        wait::within(3 * length(), "all leases to be renewed so often", || {
            let rows = server.try_query(&renewed);
            let rows = rows.map_err(|error| error.to_string())?;
            wait::check(rows == [["1000"]], format!("{rows:?}"))
        });
        drop(gate);
        for job in jobs {
            job.wait().code(0).quiet();
        }
    });
}

#[test]
#[ignore = "takes minutes, and tests/soak runs it"]
fn a_thousand_jobs_run_on_one_mariadb() {
    a_thousand_jobs(&Server::start());
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn a_thousand_jobs_run_on_one_mysql() {
    a_thousand_jobs(&Server::start_mysql(&[]));
}

/// One of the ten thousand leases.
struct Lease {
    store: Box<dyn Store>,
    name: String,
    /// The grant, and the time from which it counts.
    held: Option<(Grant, Instant)>,
}

const TTL: Duration = Duration::from_secs(60);

impl Lease {
    fn new(endpoint: &dyn Endpoint, number: usize) -> Self {
        let limits = Limits {
            idle: TTL,
            queue: false,
            history: false,
            ..Limits::for_command(Duration::from_secs(10))
        };
        Self {
            store: endpoint.open(limits),
            name: format!("job-{number}"),
            held: None,
        }
    }

    /// Takes or renews the lease. Returns when it is to be renewed, or when to try again.
    fn renew(&mut self) -> Result<Instant, String> {
        let ttl = Ttl::new(TTL).expect("a valid TTL");
        let sent = Instant::now();
        let renewed = match &self.held {
            Some((grant, _)) => self
                .store
                .renew(grant, ttl, Revive::Allowed)
                .map(|renewed| {
                    let is_extended = matches!(renewed, Renewed::Extended);
                    is_extended.then(|| grant.clone())
                }),
            None => self
                .store
                .acquire(&request(&self.name, ttl))
                .map(|answer| match answer {
                    Acquired::Granted(grant) => Some(grant),
                    _ => None,
                }),
        };
        match renewed {
            Ok(Some(grant)) => self.held = Some((grant, sent)),
            Ok(None) => return Err(format!("{} is lost", self.name)),
            Err(_) => {}
        }
        self.store.rest();
        match &self.held {
            Some((_, since)) if since.elapsed() > TTL * 7 / 10 => {
                Err(format!("{} was not renewed in time", self.name))
            }
            Some((_, since)) if *since == sent => Ok(sent + TTL / 3),
            _ => Ok(Instant::now() + Duration::from_millis(500)),
        }
    }
}

/// The jobs are simulated: each has its own lease and connection, and no process.
#[test]
#[ignore = "takes minutes, and tests/soak runs it"]
fn ten_thousand_leases_live_on_one_mariadb() {
    const LEASES: usize = 10_000;
    let server = Server::start();
    let database = Database::new(&server);
    database.init();
    let (user, port, name) = (database.user(), server.port(), database.name());
    let url = format!("mysql://{user}:{PASSWORD}@127.0.0.1:{port}/{name}");
    let endpoint = endpoint(&url, None).expect("a URL");
    let begun = Instant::now();
    let all = (0..LEASES).map(|number| Mutex::new(Lease::new(&*endpoint, number)));
    let all: Vec<_> = all.collect();
    // They start within ten seconds.
    let due =
        (0..LEASES).map(|number| Reverse((begun + Duration::from_millis(number as u64), number)));
    let due = Mutex::new(due.collect::<BinaryHeap<_>>());
    let lost = Mutex::new(Vec::new());
    let end = begun + length();
    let work = || {
        while Instant::now() < end {
            let next = due.lock().expect("no panic").pop();
            let Some(Reverse((moment, number))) = next else {
                break;
            };
            thread::sleep(moment.saturating_duration_since(Instant::now()));
            match all[number].lock().expect("no panic").renew() {
                Ok(next) => due.lock().expect("no panic").push(Reverse((next, number))),
                Err(why) => lost.lock().expect("no panic").push(why),
            }
        }
    };
    beside_an_application(&database, || {
        thread::scope(|scope| {
            for _ in 0..64 {
                scope.spawn(work);
            }
        });
    });
    let held = all
        .iter()
        .filter(|lease| lease.lock().expect("no panic").held.is_some());
    let (held, lost) = (held.count(), lost.into_inner().expect("no panic"));
    soak::report(&format!("{held} leases held, {} lost", lost.len()));
    assert!(held == LEASES && lost.is_empty(), "{held} held; {lost:?}");
}
