//! What dblock says about a service.

use nix::sys::signal::Signal::SIGTERM;

use crate::compat::hosts::Store;
use crate::support::store::TestStore;
use crate::support::wait;

#[test]
fn the_cron_entry_mails_once_for_each_outage() {
    let store = TestStore::on_one_server();
    let (url, proxy) = store.proxy();
    let start = |options: &str| {
        let run = store.run("k").env("DBLOCK_URL", &url);
        run.env("XDG_STATE_HOME", store.file("state"))
            .args(["--service", "--no-wait"])
            .args(options.split_whitespace())
            .job("true")
            .run()
    };

    for _ in 0..2 {
        proxy.hold();
        let in_outage = |options| start(&format!("--connect-timeout 1s {options}")).code(69);
        in_outage("--quiet").one_line(&["once a day"]);
        in_outage("--quiet").quiet();
        for options in ["", "--verbose"] {
            in_outage(options).says(&["no answer"]);
        }

        proxy.pass();
        start("--quiet").code(0).quiet();
    }
}

#[test]
fn a_standby_that_is_stopped_does_not_blame_the_network() {
    Store::MariaDb.with_host(|host| {
        let _service = host.call("run -k k --service").hold("exec sleep 600");
        for _ in 0..3 {
            let standby = host.call("run -k k --service true").start();
            host.await_waiters("k", 1);
            standby.signal(SIGTERM);
            standby.wait().signal(SIGTERM).quiet();
        }
    });
}

#[test]
fn a_job_that_has_become_a_service_is_told_how_to_lose_its_schedule() {
    let store = TestStore::embedded();
    let status = || store.dblock().args(["status", "k"]).run().text().to_owned();
    let start_service = || {
        let service = store.run("k").arg("--service").hold("exec sleep 600");
        wait::until("the service's first report", || {
            let card = status();
            wait::check(card.contains("starting;"), card)
        });
        service
    };
    let last_run = "DONT_FAKE_MONOTONIC=1 faketime -f -3h dblock run -k k --every '* * * * *' true";
    store.shell(last_run).run().code(0);

    let service = start_service();
    let page = store.dblock().arg("alert").run().code(0);
    for words in ["LATE", "dblock retire k", "restart the service"] {
        assert!(page.text().contains(words), "{page:?}");
    }

    let retire = store.dblock().args(["retire", "-v", "k"]).run().code(0);
    retire.says(&["still running the service", "restart the service"]);
    let page = store.dblock().arg("alert").run().code(0);
    assert!(page.text().contains("RETIRED"), "{page:?}");
    service.signal(SIGTERM);
    service.wait();

    let _service = start_service();
    store.dblock().args(["status", "--check"]).run().code(0);
}

#[test]
fn the_timeline_shows_a_stop_as_a_failure_only_for_a_job() {
    let store = TestStore::embedded();
    for (key, options) in [("stopped", &["--service"][..]), ("job", &[])] {
        let run = store.run(key).args(options).hold("exec sleep 600");
        run.signal(SIGTERM);
        run.wait().signal(SIGTERM);
    }
    let crash = store.run("crashed").arg("--service").job("kill $$");
    crash.run().signal(SIGTERM);

    let chart = store.dblock().args(["history", "--timeline"]).run().code(0);
    for (key, has_failed) in [("stopped", false), ("job", true), ("crashed", true)] {
        let text = chart.text();
        let lane = text
            .lines()
            .find(|line| line.starts_with(&format!("{key} ")));
        assert_eq!(lane.expect(text).contains('x'), has_failed, "{text}");
        assert_eq!(
            text.contains(&format!("{key}: failed")),
            has_failed,
            "{text}"
        );
    }
}

#[test]
fn the_card_says_once_since_when_a_service_is_down() {
    let store = TestStore::embedded();
    store.run("k").arg("--service").job("false").run().code(1);

    for (clock, is_down) in [("+0", false), ("+1h", true)] {
        // The lock file's leases follow the boot-time clock, which has to stay as it is.
        let status = format!("DONT_FAKE_MONOTONIC=1 faketime -f {clock} dblock status k");
        let card = store.shell(&status).run();
        assert_eq!(card.text().contains("DOWN"), is_down, "{card:?}");
        assert_eq!(card.text().matches("up since").count(), 1, "{card:?}");
    }
}
