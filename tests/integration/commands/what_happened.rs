//! Messages that have to contain one particular fact, or must not claim one.

use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal::{SIGKILL, SIGSTOP};

use crate::support::fleet::{Fleet, due_half_a_day_ago};
use crate::support::host_names::may_name_hosts;
use crate::support::store::TestStore;
use crate::support::wait;

const NIGHTLY: &str = "--every '0 2 * * *' --tries 1";
const CHECK: &str = "crontab -l | dblock crontab --check";

#[test]
fn the_json_of_status_has_the_host_and_the_status_of_a_failed_run() {
    let fleet = Fleet::embedded();
    fleet.at("01-04 02:00").exits_with(NIGHTLY, 3);
    let failed = &fleet.dblock("status --json").json()[0];
    assert!(failed["failed_host"].is_string(), "{failed}");
    assert_eq!(failed["failed_status"], 3);

    fleet.at("01-05 02:00").exits_with(NIGHTLY, 0);
    let well = &fleet.dblock("status --json").json()[0];
    assert!(well["failed_host"].is_null() && well["failed_status"].is_null());
}

#[test]
fn a_wait_that_runs_out_says_that_it_gave_up() {
    let store = TestStore::embedded();
    store.shell("dblock acquire -k k --ttl 1h").run().code(0);

    for command in ["run -k k {} -- true", "acquire -k k {}"] {
        let call = |wait: &str| store.shell(&format!("dblock {}", command.replace("{}", wait)));
        call("--wait 1s")
            .run()
            .code(75)
            .took_at_least(Duration::from_secs(1))
            .one_line(&["dblock: gave up after waiting 1s: \"k\" has been held"]);

        for no_wait in ["", "--wait 0"] {
            let refused = call(no_wait).run().code(75);
            refused.one_line(&["dblock: \"k\" has been held"]);
        }
        call("--wait 0.1 --quiet").run().code(75).quiet();
    }

    let hook = "dblock run -k k --wait 0.1 --on-busy 'echo $DBLOCK_REASON' true";
    let refused = store.shell(hook).run().code(75);
    let said = format!("{}{}", refused.text(), refused.stderr_text());
    assert!(
        said.lines()
            .any(|line| line.starts_with("\"k\" has been held")),
        "{said}"
    );
}

#[test]
fn a_piped_status_tells_a_new_job_from_one_without_a_success() {
    let fleet = Fleet::embedded();
    let declare = |key: &str| {
        let entry = format!("0 2 * * * dblock run {NIGHTLY} --key {key} -- true\n");
        let call = fleet.shell("dblock crontab --declare --format user");
        call.stdin(&entry).run().code(0);
    };
    let line = |key: &str| {
        let status = fleet.dblock("status").code(0);
        let line = status.text().lines().find(|line| line.contains(key));
        line.expect(key).to_owned()
    };

    fleet.at("01-04 12:00");
    declare("fresh");
    assert!(line("fresh").contains("not run yet, due every"));

    fleet.at("01-05 02:00");
    let failing = format!("run {NIGHTLY} --key failed -- false");
    fleet.dblock(&failing).code(1);
    assert!(line("failed").contains("no success since"));

    fleet.at("01-05 12:00");
    assert!(line("fresh").contains("no success since"));
}

#[test]
fn missed_runs_point_to_the_crontab_only_if_no_host_came_on_time() {
    let failing = format!("run --key $K {NIGHTLY} -- false");
    let blocked = [("01:00", "block $K --for 12h"), ("12:00", "unblock $K")];
    for (second_day, names_check) in [
        (&[][..], true),
        (&[("02:00", &*failing)], false),
        (&blocked, false),
    ] {
        let fleet = Fleet::embedded();
        assert!(fleet.at("01-04 02:00").runs(NIGHTLY));
        for (time, command) in second_day {
            fleet.at(&format!("01-05 {time}")).dblock(command);
        }
        assert!(fleet.at("01-06 02:00").runs(NIGHTLY));

        for command in ["status $K", "alert"] {
            let shown = fleet.dblock(command);
            assert!(shown.text().contains("MISSED"), "{shown:?}");
            assert_eq!(shown.text().contains(CHECK), names_check, "{shown:?}");
        }
    }
}

#[test]
fn a_host_that_waits_for_the_preferred_one_is_not_said_to_have_started_the_job() {
    let fleet = Fleet::embedded();
    assert!(fleet.at("01-04 02:00").runs(NIGHTLY));

    fleet.at("01-05 05:00");
    let waiting = fleet.cron(&format!("{NIGHTLY} --prefer other"), "echo ran");
    let card = wait::until("the start to be recorded", || {
        let card = fleet.dblock("status $K").text().replace("\n", " ");
        if card.contains("LATE") {
            Ok(card)
        } else {
            Err(card)
        }
    });
    assert!(card.contains("was asked to run it at 05:00"), "{card}");
    assert!(!card.contains("started it"), "{card}");

    waiting.wait().code(0).stdout("ran\n");
}

#[test]
fn the_page_for_a_dead_host_helps_if_its_standby_has_died_too() {
    if !may_name_hosts() {
        return;
    }
    let fleet = Fleet::on_server();
    let marker = fleet.store.file("hang");
    fs::write(&marker, "").expect("a file");
    let every = due_half_a_day_ago();
    let line = format!(
        "dblock run --key $K {every} --grace 1d --tries 1 --ttl 1h -- \
         sh -c 'echo $$; test ! -e {} || exec sleep 600'",
        marker.display()
    );
    let mut holder = fleet.shell_on("old-1", &line).start();
    holder.job();
    let standby = fleet.shell_on("old-2", &line).start();
    fleet.wait_for_waiters(1);

    standby.signal(SIGSTOP);
    holder.signal(SIGKILL);
    fleet.store.expire(&fleet.key);
    let page = fleet.dblock("alert").code(0).text().replace("\n", " ");
    let advice = format!("if 'dblock status {}' still shows this problem", fleet.key);
    assert!(
        page.contains("HOST DIED") && page.contains(&advice),
        "{page}"
    );

    standby.signal(SIGKILL);
    fs::remove_file(&marker).expect("the file is there");
    assert!(fleet.dblock("status $K").text().contains("HOST DIED"));
    fleet.shell(&line).run().code(0);
    fleet.dblock("status --check").code(0);
}
