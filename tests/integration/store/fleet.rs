//! The load that a fleet of jobs puts on one small server. These tests take minutes, and
//! `tests/soak` runs them.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::fs::File;
use std::sync::Mutex;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use dblock::internal::lock::{Grant, Ttl};
use dblock::internal::store::{Acquired, Backend, Endpoint, Limits, endpoint};
use dblock::internal::store::{Renewed, Revive};
use mysql::{Conn, OptsBuilder};
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;

use super::contract::request;
use crate::support::database::Database;
use crate::support::running::Running;
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, assert_in_time, soak, wait};

/// How long the jobs run.
fn length() -> Duration {
    soak::seconds().unwrap_or(Duration::from_secs(120))
}

/// The login attempts of an application on the same server.
#[derive(Debug, Default)]
struct Logins {
    tries: u32,
    refusals: u32,
}

impl Logins {
    #[track_caller]
    fn assert_few_refusals(&self) {
        assert!(self.has_few_refusals(), "{self:?}");
    }

    fn has_few_refusals(&self) -> bool {
        self.refusals * 100 <= self.tries
    }
}

/// Connects every 50 ms, as an application does, until the channel is closed.
fn connect_often(server: &Server, stop: &mpsc::Receiver<()>) -> Logins {
    let mut logins = Logins::default();
    while stop.recv_timeout(Duration::from_millis(50)) == Err(RecvTimeoutError::Timeout) {
        let application = OptsBuilder::new()
            .ip_or_hostname(Some("127.0.0.1"))
            .tcp_port(server.port())
            .prefer_socket(false)
            // A server whose backlog is full may drop a connection that the client takes for open.
            .read_timeout(Some(Duration::from_secs(30)))
            .user(Some("application"))
            .pass(Some(PASSWORD));
        logins.tries += 1;
        logins.refusals += u32::from(Conn::new(application).is_err());
    }
    logins
}

/// Runs `work` while an application uses the server.
fn beside_an_application(server: &Server, phase: &str, work: impl FnOnce()) -> Logins {
    server.execute(&format!(
        "CREATE USER IF NOT EXISTS application@'%' IDENTIFIED BY '{PASSWORD}'"
    ));
    thread::scope(|scope| {
        // A panic in `work` closes the channel too.
        let (running, stop) = mpsc::channel();
        let application = scope.spawn(move || connect_often(server, &stop));
        work();
        drop(running);
        let logins = application.join().expect("it only counts");
        let Logins { tries, refusals } = logins;
        soak::report(&format!(
            "while {phase}, an application was refused in {refusals} of {tries} tries"
        ));
        logins
    })
}

/// Runs a thousand jobs for `length`, which must all succeed in silence. They start `together` at a
/// time. Returns an application's logins while they started, and from then on.
fn a_thousand_jobs(
    server: &Server,
    together: usize,
    length: Duration,
    options: &[&str],
) -> (Logins, Logins) {
    let store = TestStore::on(server);
    // Each job reads until the last writer has closed.
    let path = store.file("gate");
    mkfifo(&path, Mode::S_IRWXU).expect("a pipe");
    let gate = File::options().read(true).write(true).open(&path);
    let gate = gate.expect("the pipe opens");
    let await_renewals = |jobs: &[Running], renewals: u64| {
        let name = store.database().name();
        let count = format!("SELECT COUNT(*) FROM {name}.dblock_lock WHERE renewals >= {renewals}");
        let limit = 3 * length + Duration::from_secs(60);
        wait::within(limit, "all leases to be renewed so often", || {
            // A job that has given up says why, which a count of leases does not.
            jobs.iter().for_each(Running::assert_running);
            let rows = server.try_query(&count);
            let rows = rows.map_err(|error| error.to_string())?;
            wait::check(rows == [[jobs.len().to_string()]], format!("{rows:?}"))
        });
    };
    let mut jobs = Vec::new();
    let starting = beside_an_application(server, "the jobs started", || {
        for number in 1..=1000 {
            let run = store.run(&format!("job-{number}")).args(options);
            jobs.push(run.args(["--ttl", "30s", "--", "cat"]).arg(&path).start());
            if number % together == 0 {
                await_renewals(&jobs, 0);
            }
        }
    });
    let running = beside_an_application(server, "the jobs ran and ended", || {
        // After a renewal, each job has had the time to open the pipe.
        await_renewals(&jobs, (length.as_secs() / 10).max(1));
        drop(gate);
        for job in jobs {
            job.wait().code(0).quiet();
        }
    });
    (starting, running)
}

/// With the default settings, a thousand starts at once queue for the auto-increment lock until the
/// connections run out, and some give up: see docs/reference/mysql.md. So these come in smaller bursts.
#[test]
#[ignore = "takes minutes, and tests/soak runs it"]
fn a_thousand_jobs_run_on_one_mariadb() {
    let server = Server::start_with(&["--max-connections=151"]);
    let (_, running) = a_thousand_jobs(&server, 25, length(), &[]);
    running.assert_few_refusals();
}

#[test]
#[ignore = "needs the whole machine, and tests/soak runs it"]
fn a_thousand_jobs_start_on_one_mariadb_without_its_auto_increment_lock() {
    let server = Server::start_with(&["--max-connections=500", "--innodb-autoinc-lock-mode=2"]);
    let (starting, _) = a_thousand_jobs(&server, 1000, Duration::ZERO, &[]);
    starting.assert_few_refusals();
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn a_thousand_jobs_run_on_one_mysql() {
    let server = Server::start_mysql(&["--max-connections=500"]);
    // The server shares its processors with all the jobs. On a small machine, MySQL needs longer than
    // the default timeout for this burst, and its connections can run out meanwhile.
    let options = ["--connect-timeout", "1m"];
    let (starting, running) = a_thousand_jobs(&server, 1000, length(), &options);
    running.assert_few_refusals();
    assert_in_time!(starting.has_few_refusals(), "{starting:?}");
}

/// One of the ten thousand leases.
struct Lease {
    store: Box<dyn Backend>,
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
    let logins = beside_an_application(&server, "the leases were held", || {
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
    logins.assert_few_refusals();
}
