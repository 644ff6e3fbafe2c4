//! Holders and waiters while a primary becomes read-only, and its replica takes over.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::thread;
use std::time::{Duration, Instant};

use super::pair::{Account, Pair, select};
use super::{JobLog, Tally, end, gate, until, wait_for_job};
use crate::support::daemon::Daemon;
use crate::support::ports::free_port;
use crate::support::proxy::Proxy;
use crate::support::server::{Make, Server, query_on};
use crate::support::store::TestStore;
use crate::support::{soak, wait};

/// Starts a job and a waiter, switches over, and lets the job outlive the lease that it had then.
fn assert_job_survives(pair: &Pair, store: &TestStore<'_>, url: &str, name: &Proxy) {
    let job_log = JobLog::new();
    let run = || {
        let run = store.run("nightly-report").env("DBLOCK_URL", url);
        run.args(["--ttl", "10s"])
    };
    let holder = run().job(&job_log.job(&until(&gate(&job_log)))).start();
    wait_for_job(&job_log, &holder);
    let waiter = run().arg("--wait").job(&job_log.job("true")).start();
    let database = store.database().name();
    let wait_for = |condition: &str| {
        wait::within(wait::LIMIT * 2, condition, || {
            wait::check(select(pair.primary(), condition) == "1", holder.facts())
        });
    };
    wait_for(&format!("COUNT(*)=1 FROM {database}.dblock_waiter"));
    // The switchover falls between two renewals, as docs/reference/mysql.md requires of a lone name.
    wait_for(&format!("MAX(renewals)>=1 FROM {database}.dblock_lock"));
    pair.switch_over();
    name.lead_to(pair.primary().port());
    wait_for(&format!("MAX(renewals)>=5 FROM {database}.dblock_lock"));
    assert_eq!(job_log.grants().len(), 1);
    fs::write(gate(&job_log), "").expect("the gate opens");
    end(holder).code(0);
    end(waiter).code(0);
    job_log.assert_one_at_a_time();
    pair.wait_until_level();
}

fn a_job_survives_a_switchover(make: Make) {
    let pair = Pair::start(make);
    let store = TestStore::on(pair.primary());
    let name = Proxy::start(pair.primary().port());
    let [list, _] = pair.both_orders();
    for hosts in [list, format!("127.0.0.1:{}", name.port())] {
        let url = Account::Administrator.url(store.database(), &hosts);
        assert_job_survives(&pair, &store, &url, &name);
    }
}

#[test]
fn timing_slow_a_job_survives_a_switchover_of_mariadb() {
    a_job_survives_a_switchover(Make::Mariadb);
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn a_job_survives_a_switchover_of_mysql() {
    a_job_survives_a_switchover(Make::Mysql);
}

/// The next primary may never get a commit that comes after `read_only`.
#[test]
fn timing_a_grant_waits_for_a_primary_if_its_server_became_read_only_meanwhile() {
    let pair = Pair::start(Make::Mariadb);
    let store = TestStore::on(pair.primary());
    pair.wait_until_level();
    pair.replica().execute("STOP REPLICA");
    // The trigger holds the attempt up until the test frees this user-level lock.
    store.query(
        "CREATE TRIGGER held BEFORE INSERT ON dblock_lock FOR EACH ROW DO GET_LOCK('go',60)",
    );
    let mut keeper = store.database().connect();
    query_on(&mut keeper, "DO GET_LOCK('go',0)").expect("a lock");
    let replica = Proxy::start(pair.replica().port());
    let hosts = format!("{},127.0.0.1:{}", pair.primary().host(), replica.port());
    let url = Account::Administrator.url(store.database(), &hosts);
    let run = store.run("k").env("DBLOCK_URL", url);
    let run = run
        .args(["--connect-timeout", "30s"])
        .job(&format!("touch '{}'", store.file("ran").display()))
        .start();
    let wait_for_session = |state: &str| {
        let count =
            format!("COUNT(*) FROM information_schema.processlist WHERE state LIKE '{state}'");
        wait::until(state, || {
            wait::check(select(pair.primary(), &count) != "0", run.facts())
        });
    };
    wait_for_session("User lock");
    thread::scope(|scope| {
        scope.spawn(|| pair.primary().execute("SET GLOBAL read_only=1"));
        wait_for_session("Waiting for%lock");
        drop(keeper);
    });
    wait::until("the run to search for a primary", || {
        wait::check(replica.connections() > 1, run.facts())
    });
    assert!(!store.file("ran").exists());
    pair.primary().execute("SET GLOBAL read_only=0");
    run.wait().code(0);
    assert!(store.file("ran").exists());
}

#[test]
fn an_administrator_gets_no_lock_on_a_lone_read_only_server() {
    let server = Server::start_with(&["--read-only"]);
    let store = TestStore::on(&server);
    let url = Account::Administrator.url(store.database(), &server.host());
    let call = |line: &str| {
        store
            .dblock()
            .env("DBLOCK_URL", &url)
            .args(line.split(' '))
            .run()
    };

    for line in [
        "run --key k -- echo ran",
        "run --key k --shared -- echo ran",
        "run --key k --once --no-wait -- echo ran",
        "run --key k --every 1h --wait 1s --connect-timeout 1s -- echo ran",
        "acquire --key k",
    ] {
        call(line)
            .code(78)
            .stdout("")
            .one_line(&["is read-only", "list the primary"]);
    }
    assert_eq!(store.query("SELECT COUNT(*) FROM dblock_lock"), [["0"]]);
    call("status").code(0);
    call("doctor").code(78);

    server.execute("SET GLOBAL read_only=0");
    call("run --key k -- echo ran").code(0).stdout("ran\n");
}

#[test]
fn slow_a_server_that_has_become_read_only_brings_the_renewal_forward() {
    let server = Server::start_with(&[]);
    let store = TestStore::on(&server);
    let url = Account::Administrator.url(store.database(), &server.host());
    let run = store.run("k").env("DBLOCK_URL", &url).args(["--ttl", "5m"]);
    // A failed early renewal is no warning.
    let holder = run.arg("--verbose").hold("exec sleep 200");
    server.execute("SET GLOBAL read_only = 1");
    // The first renewal would come after 90 s at the earliest.
    let release = store.shell("dblock force-release k --yes");
    let release = release.env("DBLOCK_URL", &url).start();
    wait::within(Duration::from_secs(15), "an early renewal", || {
        let facts = holder.facts();
        wait::check(facts.contains("is read-only"), facts)
    });

    server.execute("SET GLOBAL read_only = 0");
    release.wait().code(0);
    holder.wait().code(76).says(&["revoked"]);
}

/// An HAProxy that leads new connections to one server, and leaves open ones alone.
struct Haproxy {
    _daemon: Daemon,
    port: u16,
    control_port: u16,
}

impl Haproxy {
    fn start(store: &TestStore<'_>, target: &Server) -> Self {
        let port = free_port();
        let control_port = free_port();
        let config = store.file("haproxy.cfg");
        let text = format!(
            "global\n maxconn 200\n stats socket ipv4@127.0.0.1:{control_port} level admin\n\
             listen mysql\n bind 127.0.0.1:{port}\n timeout connect 5s\n timeout client 5m\n \
             timeout server 5m\n server primary {}\n",
            target.host()
        );
        fs::write(&config, text).expect("a file");
        let command = ["haproxy", "-db", "-f", config.to_str().expect("UTF-8")];
        let daemon = Daemon::start("DBLOCK_TEST_HAPROXY", &command);
        wait::until("HAProxy to start", || {
            TcpStream::connect(("127.0.0.1", control_port)).map_err(|_| daemon.log())
        });
        Self {
            _daemon: daemon,
            port,
            control_port,
        }
    }

    fn lead_to(&self, target: &Server) {
        let mut control = TcpStream::connect(("127.0.0.1", self.control_port)).expect("HAProxy");
        let port = target.port();
        // In one write, because HAProxy can overlook a newline that arrives by itself.
        let command = format!(
            "set server mysql/primary addr 127.0.0.1 port {port}
"
        );
        control.write_all(command.as_bytes()).expect("sent");
        control
            .set_read_timeout(Some(wait::LIMIT))
            .expect("a timeout");
        let mut answer = String::new();
        control.read_to_string(&mut answer).expect("an answer");
        assert!(answer.contains("port changed"), "{answer}");
    }
}

/// Twelve processes compete for a key, and the servers swap their roles after every twenty jobs.
fn contend(pair: &Pair, store: &TestStore<'_>, urls: &[String], after_switchover: impl Fn()) {
    let job_log = JobLog::new();
    let tally = Tally::default();
    let over = AtomicBool::new(false);
    let last_round = Instant::now() + soak::seconds().unwrap_or(Duration::from_secs(10));
    let mut switchovers = 0;
    pair.wait_until_level();
    thread::scope(|scope| {
        for url in urls.iter().cycle().take(12) {
            let run = move || {
                let run = store.run("stress").env("DBLOCK_URL", url);
                run.args(["--wait", "--ttl", "10s", "--connect-timeout", "30s"])
            };
            let (job_log, tally, over) = (&job_log, &tally, &over);
            scope.spawn(move || {
                while !over.load(SeqCst) {
                    tally.count(&end(run().job(&job_log.job("sleep 0.05")).start()).code(0));
                }
            });
        }
        let _over = soak::Over(&over);
        while Instant::now() < last_round {
            let goal = tally.granted() + 20;
            wait::within(wait::LIMIT * 4, "twenty more jobs", || {
                wait::check(tally.granted() >= goal, format!("{tally:?}"))
            });
            pair.switch_over();
            after_switchover();
            switchovers += 1;
        }
    });
    job_log.assert_one_at_a_time();
    assert_eq!(job_log.grants().len(), tally.granted());
    pair.wait_until_level();
    soak::report(&format!(
        "{switchovers} switchovers, {} jobs, at most {} ms without one",
        tally.granted(),
        job_log.longest_pause()
    ));
}

#[test]
#[ignore = "a stress test; run tests/soak"]
fn contention_with_a_list_of_hosts() {
    for account in Account::BOTH {
        let pair = Pair::start(Make::Mariadb);
        let store = TestStore::on(pair.primary());
        let urls = pair
            .both_orders()
            .map(|hosts| account.url(store.database(), &hosts));
        contend(&pair, &store, &urls, || {});
    }
}

#[test]
#[ignore = "needs HAProxy; run tests/soak"]
fn contention_behind_haproxy() {
    let pair = Pair::start(Make::Mariadb);
    let store = TestStore::on(pair.primary());
    let haproxy = Haproxy::start(&store, pair.primary());
    let url = store.database().url_at(haproxy.port);
    contend(&pair, &store, &[url], || haproxy.lead_to(pair.primary()));
}
