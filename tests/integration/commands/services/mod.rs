//! `run --service`. The rule is tested on a fake clock in `src/alert/service_tests.rs`.

mod messages;
mod processes;

use std::fs;
use std::thread::sleep;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal::{SIGKILL, SIGTERM};

use crate::compat::hosts::{Host, Store};
use crate::support::store::TestStore;
use crate::support::{assert_promise, cleanup, wait};

const MINUTE: Duration = Duration::from_secs(60);

/// Generates a test on each store from a function that takes a host.
macro_rules! on_each_store {
    ($(#[$mark:meta])? $test:ident) => {
        mod $test {
            use super::*;

            #[test] $(#[$mark])? fn embedded() { Store::Sqlite.with_host(super::$test); }
            #[test] $(#[$mark])? fn on_server() { Store::MariaDb.with_host(super::$test); }
            #[test] $(#[$mark])? fn on_postgres() { Store::Postgres.with_host(super::$test); }
            #[test] $(#[$mark])? fn on_etcd() { Store::Etcd.with_host(super::$test); }
            #[test] $(#[$mark])? fn on_redis() { Store::Redis.with_host(super::$test); }
            #[test] $(#[$mark])? fn redis_quorum() { Store::RedisQuorum.with_host(super::$test); }
            #[test] $(#[$mark])? fn on_zookeeper() { Store::ZooKeeper.with_host(super::$test); }
        }
    };
}

on_each_store!(a_service_is_listed_until_it_is_retired);

fn a_service_is_listed_until_it_is_retired(host: &Host) {
    host.call("run -k k --service false").run().code(1).quiet();
    host.ok("run -k k true");
    host.ok("gc");

    let row = host.row("k");
    assert_eq!(
        (&row["kind"], &row["state"]),
        (&"service".into(), &"stopped".into())
    );
    assert!(host.ok("status").text().contains("service last ran on"));
    host.ok("status --keys").stdout("k\n");
    host.ok("block --match * --for 1h");
    host.assert_busy("-k k");
    host.ok("unblock k");

    let resolve = host.call("resolve k --reason gone").run();
    resolve.code(77).says(&["is a service", "dblock retire k"]);
    host.ok("retire k");
    host.ok("status --keys").stdout("");
}

#[test]
fn options_for_jobs_that_end_are_usage_errors() {
    Store::Sqlite.with_host(|host| {
        for option in [
            "--every 1h",
            "--once",
            "--once-per 1h",
            "--at-least 1h",
            "--shared",
            "--reentrant",
            "--timeout 1h",
        ] {
            let run = host.call(&format!("run -k k --service {option} -- true"));
            run.run().code(64).says(&["--service"]);
        }
    });
}

#[test]
fn a_standby_waits_and_takes_over_from_a_service_that_leaves_a_child() {
    Store::MariaDb.with_host(|host| {
        let service = host.call("run -k k --service");
        let mut service = service.job("sleep 600 & echo $$; exec sleep 600").start();
        let first_process = service.job();
        let standby = host.call("run -k k --service echo ran").start();
        host.await_waiters("k", 1);
        host.assert_busy("-k k --service --no-wait");

        first_process.signal(SIGTERM);
        service.wait().signal(SIGTERM);
        standby.wait().code(0).stdout("ran\n").quiet();
    });
}

#[test]
fn a_service_waits_for_its_store_but_not_for_a_login() {
    let store = TestStore::on_one_server();
    let (url, proxy) = store.proxy();
    let service = || {
        let run = store.run("k").env("DBLOCK_URL", &url);
        run.args(["--service", "--connect-timeout", "1s"])
    };
    service()
        .env("DBLOCK_PASSWORD", "wrong")
        .job("true")
        .run()
        .code(78);

    proxy.hold();
    service().args(["--no-wait"]).job("true").run().code(69);
    let before = proxy.connections();
    let waiting = service().job("echo ran").start();
    wait::until("three attempts", || {
        wait::check(proxy.connections() >= before + 3, waiting.facts())
    });
    proxy.pass();
    waiting.wait().code(0).stdout("ran\n");
}

#[test]
fn timing_a_record_that_cannot_be_written_delays_no_renewal() {
    let store = TestStore::on_one_server();
    store.run("k").args(["--service"]).job("true").run().code(0);
    let mut blocker = store.database().server().connect().expect("a connection");
    let name = store.database().name();
    let lock = format!(
        "BEGIN; SELECT 1 FROM {name}.dblock_lock WHERE lock_key='k' AND slot=59994 FOR UPDATE"
    );
    mysql::prelude::Queryable::query_drop(&mut blocker, lock).expect("a lock");

    let service = store
        .run("k")
        .args(["--service", "--ttl", "2s"])
        .hold("exec sleep 600");
    wait::until("the lease to outlast its TTL twice", || {
        let renewals = store.query("SELECT 1 FROM dblock_lock WHERE slot=0 AND renewals>=6");
        assert_promise!(service.process().is_alive(), "{}", service.facts());
        wait::check(!renewals.is_empty(), service.facts())
    });
    service.signal(SIGTERM);
    service.wait().signal(SIGTERM);
}

mod real_durations {
    use super::*;

    on_each_store!(
        #[ignore = "tests/long"]
        a_service_pages_only_while_it_is_down
    );

    /// The fake clock cannot show that the holder judges its own run correctly.
    #[test]
    #[ignore = "tests/long"]
    fn a_run_of_45_seconds_counts_only_if_it_ends_cleanly() {
        let store = TestStore::on_one_server();
        let run = |key: &str| store.run(key).args(["--service", "--kill-after", "1m"]);
        let exits = [("exit-0", "0"), ("accepted", "12"), ("failed", "1")].map(|(key, status)| {
            let run = run(key).args(["--success-exit", "12"]);
            run.job(&format!("sleep 45; exit {status}")).start()
        });
        let stopped = run("stopped").hold("exec sleep 900");
        let stopped_early = run("stopped-early").hold("trap '' TERM; sleep 45");

        sleep(Duration::from_secs(30));
        stopped_early.signal(SIGTERM);
        sleep(Duration::from_secs(15));
        stopped.signal(SIGTERM);
        for service in exits.into_iter().chain([stopped, stopped_early]) {
            service.wait();
        }

        for (key, counts) in [
            ("exit-0", true),
            ("accepted", true),
            ("stopped", true),
            ("failed", false),
            ("stopped-early", false),
        ] {
            let status = store.dblock().args(["status", "--match", key]).run();
            let text = status.text();
            let is_down_since_start = (40..60).any(|seconds| text.contains(&format!("{seconds}s")));
            assert_eq!(is_down_since_start, !counts, "{text}");
        }
    }

    #[test]
    #[ignore = "tests/long"]
    fn a_run_that_is_stopped_early_counts_unless_it_is_killed_within_three_minutes() {
        let store = TestStore::on_one_server();
        let stop_at_once = |key: &str, kill_after: &str, seconds: u32| {
            let run = store.run(key);
            let run = run.args([
                "--service",
                "--kill-mode",
                "mixed",
                "--kill-after",
                kill_after,
            ]);
            // The trap comes before the line that `hold` would print.
            let mut service = run
                .job(&format!("trap '' TERM; echo $$; exec sleep {seconds}"))
                .start();
            service.job();
            service.signal(SIGTERM);
            service
        };
        // Until a run counts, the record has the time of the declaration.
        let is_up = |key: &str| {
            let record = store.query(&format!(
                "SELECT CONCAT_WS('', host, user_name, command, note) FROM dblock_lock \
                 WHERE lock_key='{key}' AND slot=59994"
            ));
            let record: serde_json::Value = serde_json::from_str(&record[0][0]).expect("a record");
            record["confirmed_at"] != record["last"]["started_at"]
        };

        let killed = stop_at_once("killed", "70s", 900);
        let drained = stop_at_once("drained", "10m", 70);
        let draining = stop_at_once("draining", "10m", 200);

        killed.wait_within(2 * MINUTE).signal(SIGKILL);
        drained.wait_within(MINUTE).code(0);
        assert_eq!(
            ["killed", "drained", "draining"].map(is_up),
            [false, true, false]
        );

        wait::within(2 * MINUTE, "the long drain to count", || {
            wait::check(is_up("draining"), draining.facts())
        });
        draining.assert_running();
        draining.wait_within(MINUTE).code(0);
    }

    #[test]
    #[ignore = "tests/long"]
    fn a_standby_names_each_holder_once() {
        Store::MariaDb.with_host(|host| {
            let service = || host.call("run -k k --service");
            let first = service().hold("exec sleep 900");
            let mut second = service().job("echo $$; exec sleep 900").start();
            host.await_waiters("k", 1);
            let third = service().job("true").start();

            sleep(MINUTE + MINUTE / 4);
            first.signal(SIGTERM);
            second.job();
            sleep(MINUTE + MINUTE / 4);

            third.signal(SIGTERM);
            let log = third.wait().signal(SIGTERM);
            let lines: Vec<_> = log.stderr_text().lines().collect();
            assert_eq!(lines.len(), 2, "{log:?}");
            for (line, holder) in lines.iter().zip([&first, &second]) {
                assert!(line.contains(&format!("pid {}", holder.pid())), "{log:?}");
            }
        });
    }

    /// Returns the events of one round, such as `trouble critical DOWN`.
    fn alert(host: &Host, file: &std::path::Path) -> String {
        let filter = r#".changes[] | "\(.key) \(.event) \(.severity) \(.diagnosis)""#;
        let command = format!(
            r#"jq -r '{filter}' "$DBLOCK_JSON_FILE" | sort >'{}'"#,
            file.display()
        );
        fs::write(file, "").expect("a file");
        host.call("alert --name pager --command")
            .arg(command)
            .run()
            .code(0);
        fs::read_to_string(file).expect("a file")
    }

    /// One service is taken over from a dead host, one dies with its only host, and one is stopped.
    fn a_service_pages_only_while_it_is_down(host: &Host) {
        let files = cleanup::directory();
        let alert = || alert(host, &files.path().join("sent"));
        let run = |key: &str| host.call(&format!("run -k {key} --service"));
        let [taken_over, dead, stopped] =
            ["taken-over", "dead", "stopped"].map(|key| run(key).hold("exec sleep 900"));
        let standby = run("taken-over").job("exec sleep 900").start();
        sleep(MINUTE + Duration::from_secs(10));

        stopped.signal(SIGTERM);
        stopped.wait().signal(SIGTERM);
        drop((taken_over, dead));
        let since = Instant::now();
        while since.elapsed() < 4 * MINUTE + MINUTE / 2 {
            assert_eq!(alert(), "");
            host.ok("gc");
            sleep(MINUTE / 4);
        }

        sleep((5 * MINUTE + MINUTE / 2).saturating_sub(since.elapsed()));
        assert_eq!(
            alert(),
            "dead trouble critical DOWN\nstopped trouble critical DOWN\n"
        );
        host.call("status --check").run().code(2);

        let _again = run("stopped").hold("exec sleep 900");
        host.ok("retire dead");
        sleep(MINUTE + Duration::from_secs(10));
        assert_eq!(
            alert(),
            "dead recovered info DOWN\nstopped recovered info DOWN\n"
        );
        host.ok("status --check");

        standby.signal(SIGTERM);
        let log = standby.wait().signal(SIGTERM);
        log.says(&["waiting", "took over \"taken-over\"; starting the service"]);
    }
}
