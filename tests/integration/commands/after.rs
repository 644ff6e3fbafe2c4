//! `--after`: a copy follows its dump, on the same host or not at all.

use crate::recipes::{cron_command, recipe_in};
use crate::support::dblock::{Dblock, Output};
use crate::support::fleet::{Fleet, due_half_a_day_ago, on_every_fleet};
use crate::support::host_names::may_name_hosts;
use crate::support::running::Running;
use crate::support::wait;

on_every_fleet!(a_job_waits_on_every_host_and_runs_where_its_leader_has_succeeded);

const DUMP: &str = "dblock run --every '0 2 * * *' --key dump";
const COPY: &str = "dblock run --every '0 3 * * *' --key copy --after dump";

/// Returns a fleet in which each host has a name, or `None` if this machine cannot do that.
fn named_hosts() -> Option<Fleet<'static>> {
    may_name_hosts().then(Fleet::embedded)
}

/// Starts a line with `--trigger scheduled -v`, and waits until it has found that its leader holds it back.
fn start_waiting(fleet: &Fleet, host: &str, line: &str) -> Running {
    let line = line.replacen(" --key ", " --trigger scheduled -v --key ", 1);
    let start = fleet.shell_on(host, &line).start();
    wait::until("the wait for the leader", || {
        wait::check(start.facts().contains("is waiting: it runs"), start.facts())
    });
    start
}

/// Returns a key's card, on one line.
fn card(fleet: &Fleet, key: &str) -> String {
    let status = fleet.dblock(&format!("status {key}"));
    Vec::from_iter(status.text().split_whitespace()).join(" ")
}

fn a_job_waits_on_every_host_and_runs_where_its_leader_has_succeeded(fleet: &Fleet) {
    if !may_name_hosts() {
        return;
    }
    let run = format!("dblock run {} --grace 1d", due_half_a_day_ago());
    let copy = format!("{run} --key $K --after $K-dump --prefer web-1 -- hostname");
    let starts = ["web-1", "web-2"].map(|host| start_waiting(fleet, host, &copy));

    let dump = "--key $K-dump -- sh -c 'exit ${STATUS:-0}'";
    let by_cron = format!("{run} {dump}");
    fleet.shell_on("web-2", &by_cron).run().code(0);
    let [first, second] = starts.map(|start| start.wait().code(0));
    first.stdout("");
    second.stdout("web-2\n");

    let rows = fleet.dblock("status --json $K").json();
    let schedule = rows.as_array().and_then(|rows| rows.last());
    let after = &schedule.expect("a schedule")["after"];
    assert_eq!(*after, serde_json::json!([format!("{}-dump", fleet.key)]));

    // A failure by hand may have overwritten the dump.
    let by_hand = fleet.shell_on("web-2", &format!("dblock run {dump}"));
    by_hand.env("STATUS", "3").run().code(3);
    let other_copy = format!("{run} --key $K-other --after $K-dump --trigger manual -- true");
    let refusal = fleet.shell_on("web-2", &other_copy).run().code(75);
    refusal.says(&["has failed in a run without --every"]);
}

#[test]
fn the_manuals_copy_takes_only_a_dump_of_its_own_night_and_host() {
    let Some(fleet) = named_hosts() else { return };
    let page = include_str!("../../../docs/recipes.md");
    let crontab = recipe_in(page, "A job that needs another")[0];
    let [dump, copy] =
        [("dump", "sh -c 'exit $STATUS'"), ("copy", "echo copied")].map(|(key, job)| {
            let script = format!("/opt/{key}.sh");
            let line = crontab.lines().find(|line| line.ends_with(&script));
            cron_command(line.expect("an entry")).replace(&script, job)
        });
    let dump = |host, status: i32| {
        let run = fleet
            .shell_on(host, &dump)
            .env("STATUS", status.to_string());
        run.run().code(status);
    };
    // A person gets the answer that cron's start would get after half a day.
    let copy = |host| -> Output {
        let line = copy.replace(" --key ", " --trigger manual --key ");
        fleet.shell_on(host, &line).run()
    };

    fleet.at("01-04 02:00");
    dump("web-2", 0);
    fleet.at("01-04 03:00");
    copy("web-1").code(75).says(&["which ran on web-2"]);
    copy("web-2").code(0).stdout("copied\n");

    fleet.at("01-05 03:00");
    copy("web-2").code(75).says(&["is due and has not run"]);
    assert!(card(&fleet, "copy").contains("after dump, which is due and has not run"));
    dump("web-2", 3);
    copy("web-2").code(75).says(&["which has failed"]);
}

#[test]
fn a_lost_run_is_mailed_once_a_day_and_its_alert_names_the_leaders_host() {
    let Some(fleet) = named_hosts() else { return };
    let on = |host, time: &str, line: &str| fleet.at(time).shell_on(host, line).run();
    on("web-1", "01-04 02:00", &format!("{DUMP} -- true")).code(0);

    let hourly = "dblock run --every '0 * * * *' --key copy --after dump --wait 1s -- true";
    on("web-2", "01-04 03:00", hourly)
        .code(75)
        .one_line(&["\"dump\", which ran on web-1", "once a day"]);
    on("web-2", "01-04 04:00", hourly).code(75).quiet();

    let alert = on("web-2", "01-04 04:20", "dblock alert").code(0);
    assert!(alert.text().contains("copy: LATE"), "{alert:?}");
    let card = card(&fleet, "copy");
    for words in [
        "it runs on the same host as \"dump\", which ran on web-1",
        " after dump ",
        // No crontab has these jobs.
        "do now start its 'dblock run', with --trigger manual on web-1",
    ] {
        assert!(card.contains(words), "{card}");
    }
}

#[test]
fn a_slow_or_paused_leader_does_not_make_its_follower_overdue() {
    let Some(fleet) = named_hosts() else { return };
    let check = || fleet.dblock("status --check copy");
    let copy = format!("{COPY} -- echo copied");

    let slow =
        format!("{DUMP} --ttl 1d -- sh -c 'echo begun; until [ -e $END ]; do sleep 0.1; done'");
    let end = fleet.store.file("end");
    let dump = fleet.at("01-04 02:00").shell_on("web-1", &slow);
    let mut dump = dump.env("END", &end).start();
    dump.lines(1);
    let waiting = start_waiting(fleet.at("01-04 03:00"), "web-1", &copy);
    fleet.at("01-04 04:30");
    check().code(0);

    std::fs::write(&end, "").expect("a file");
    dump.wait().code(0);
    waiting.wait().code(0).stdout("copied\n");

    fleet.at("01-05 04:30");
    check().code(2);
    fleet.dblock("block dump --for 3h").code(0);
    check().code(0);
}

#[test]
fn what_the_line_alone_shows_to_be_wrong_is_a_usage_error() {
    let long_keys = String::from_iter((0..5).map(|n| format!(" --after {n}{}", "k".repeat(250))));
    for (options, words) in [
        ("--after a", "crontab fields"),
        ("--after a --every 1h", "crontab fields"),
        ("--after a --every @daily --shared --timeout 1h", "--shared"),
        ("--after k --every @daily", "own key"),
        (&format!("--every @daily{long_keys}"), "limited to"),
    ] {
        let run = Dblock::unconfigured().args(["run", "--key", "k"]);
        let run = run.args(options.split(' ')).args(["--", "true"]);
        run.run().code(64).says(&[words]);
    }
}

#[test]
fn a_declaration_stores_the_keys_of_a_comment_and_removes_them_again() {
    let fleet = Fleet::embedded();
    let convert_and_declare = |options: &str| {
        let text = format!("# dblock: --key copy {options}\n0 3 * * * /opt/copy.sh\n");
        let converted = fleet.shell("dblock crontab").stdin(&text).run().code(0);
        let declare = fleet.shell("dblock crontab --declare");
        declare.stdin(converted.text()).run().code(0);
        fleet.dblock("status --json copy").json()[0]["after"].to_string()
    };

    assert_eq!(convert_and_declare("--after a --after b"), r#"["a","b"]"#);
    assert_eq!(convert_and_declare(""), "[]");
}

#[test]
fn the_check_finds_a_cycle_and_a_key_that_neither_the_crontab_nor_the_store_has() {
    let fleet = Fleet::embedded();
    let check = |entries: &[&str]| {
        let path = crate::support::dblock::search_path();
        let mut text = format!("PATH={}\nDBLOCK_URL={}\n", path.display(), fleet.url);
        text.extend(entries.iter().map(|entry| format!("{entry} -- true\n")));
        fleet.shell("dblock crontab --check").stdin(&text).run()
    };
    let (dump, copy) = (&*format!("0 2 * * * {DUMP}"), &*format!("0 3 * * * {COPY}"));
    fleet.dblock("run --key other -- true").code(0);

    check(&[dump, copy]).code(0);
    let cycle = check(&[&format!("{dump} --after copy"), copy]).code(1);
    assert_eq!(cycle.text().matches("in turn").count(), 2, "{cycle:?}");

    let unknown = check(&[copy]).code(1);
    assert!(unknown.text().contains("names \"dump\""), "{unknown:?}");
    fleet.shell(&format!("{DUMP} -- true")).run().code(0);
    check(&[copy]).code(0);
}
