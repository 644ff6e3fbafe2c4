//! `status --check` and `dblock metrics`.

use super::*;
use crate::support::fleet::{Fleet, NIGHTLY};
use crate::support::host_names::{may_name_hosts, on_host};

on_one_store!(
    status_check_names_the_problem,
    figures_are_printed_as_metrics
);

fn status_check_names_the_problem(store: &TestStore) {
    let check = |options: &[&str]| {
        let check = store.dblock().args(["status", "--check"]);
        check.args(options).run().quiet()
    };
    check(&[])
        .code(0)
        .stdout("OK: no problems with the locks | held=0 expired=0 overdue=0\n");
    let aged = ["report", "--max-age", "26h"];
    let none =
        "CRITICAL: \"report\" has no successful run on record | held=0 expired=0 overdue=0\n";
    check(&aged).code(2).stdout(none);
    store.run("report").job("exit 3").run().code(3);
    check(&aged).code(2).stdout(none);
    store.run("report").job("true").run().code(0);
    let output = check(&aged).code(0);
    assert!(
        output
            .text()
            .starts_with("OK: \"report\" last succeeded 20"),
        "{output:?}"
    );
    store.query("UPDATE dblock_history SET ended_at = ended_at - 27 * 3600000");
    let output = check(&aged).code(2);
    let old = "CRITICAL: \"report\" has not succeeded in the last 1d 2h (last success: 20";
    assert!(output.text().starts_with(old), "{output:?}");

    crash(store, "crashed");
    let output = check(&[]).code(2);
    assert!(
        output
            .text()
            .starts_with("CRITICAL: the lease on \"crashed\" held by "),
        "{output:?}"
    );
    assert_eq!(output.text().lines().count(), 1);
    check(&["report"]).code(0);
    store.dblock().arg("gc").run().code(0);
    let acquire = ["acquire", "--key", "held", "--ttl", "10m"];
    store.dblock().args(acquire).run().code(0);
    check(&["--max-held", "1h"]).code(0);
    wait::until("some time to pass", || {
        let output = store
            .dblock()
            .args(["status", "--check", "--max-held", "1ms"])
            .run();
        let text = output.text().to_owned();
        let held = "WARNING: \"held\" has been held by ";
        if text.starts_with(held) {
            Ok(output.code(1))
        } else {
            Err(text)
        }
    });
}

#[test]
fn the_check_is_critical_as_soon_as_a_scheduled_job_has_failed() {
    let fleet = Fleet::embedded();
    fleet.at("01-04 02:00").exits_with(NIGHTLY, 0);
    fleet.at("01-05 02:00").exits_with(NIGHTLY, 3);

    let check = fleet.at("01-05 02:05").dblock("status --check").code(2);
    assert_eq!(check.text().matches("FAILING").count(), 1, "{check:?}");
    assert!(check.text().ends_with(" overdue=0\n"), "{check:?}");
    let overdue = fleet.at("01-05 12:00").dblock("status --check").code(2);
    assert_eq!(overdue.text().matches("FAILING").count(), 1, "{overdue:?}");

    fleet.dblock("status --check --max-held 1h").code(2);
    fleet.dblock("status --check --max-age 2d $K").code(0);
}

#[test]
fn the_check_of_a_named_key_is_critical_after_its_second_failure() {
    let fleet = Fleet::embedded();
    for (status, level) in [(3, 0), (3, 2), (0, 0)] {
        fleet.exits_with("", status);
        fleet.dblock("status --check $K").code(level);
    }
}

#[test]
fn the_check_of_one_host_allows_for_a_long_grace_too() {
    if !may_name_hosts() {
        return;
    }

    let fleet = Fleet::embedded();
    for (host, time, status) in [("web-1", "01-04 02:00", 0), ("web-2", "01-05 02:00", 3)] {
        let run = format!(
            "{} dblock run --key $K {NIGHTLY} --grace 3d --prefer '' -- sh -c 'exit $STATUS'",
            on_host(host)
        );
        let run = fleet.at(time).shell(&run).env("STATUS", status.to_string());
        run.run().code(status);
    }

    for filter in ["", "--host web-1", "--host web-2"] {
        let check = fleet.dblock(&format!("status --check $K {filter}")).code(0);
        assert!(check.text().contains("no alarm yet"), "{check:?}");
    }
}

fn figures_are_printed_as_metrics(store: &TestStore) {
    let figures = |options: &[&str]| {
        let metrics = store.dblock().arg("metrics").args(options);
        metrics.run().code(0).quiet().text().to_owned()
    };
    let has = |text: &str, line: &str| {
        assert!(
            text.lines().any(|one| one.starts_with(line)),
            "{line} in {text}"
        );
    };
    store.run("done").job("true").run().code(0);
    store.run("done").job("exit 3").run().code(3);
    let acquire = ["acquire", "--ttl", "10m", "--key", "a \"b\""];
    store.dblock().args(acquire).run().code(0);
    store.dblock().args(["block", "blocked"]).run().code(0);
    crash(store, "crashed");
    let text = figures(&[]);
    for (state, count) in [("held", 1), ("revoked", 0), ("expired", 1), ("blocked", 1)] {
        has(&text, &format!("dblock_locks{{state=\"{state}\"}} {count}"));
    }
    has(&text, "dblock_waiters 0");
    // By default, only keys in trouble are named.
    assert_eq!(text.matches("key=").count(), 2, "{text}");
    has(&text, "dblock_key_trouble{key=\"crashed\",");
    has(&text, "dblock_key_severity{key=\"crashed\"} 3");

    let file = store.file("dblock.prom");
    let path = file.to_str().expect("UTF-8");
    let nothing = figures(&["done", "a \"b\"", "none", "--output", path]);
    assert_eq!(nothing, "");
    let text = fs::read_to_string(&file).expect("the file is there");
    has(
        &text,
        r#"dblock_lease_held_seconds{key="a \"b\"",slot="0",host=""#,
    );
    has(
        &text,
        r#"dblock_lease_remaining_seconds{key="a \"b\"",slot="0",host=""#,
    );
    has(&text, r#"dblock_key_waiters{key="none"} 0"#);
    let moment = |name: &str| -> f64 {
        let begin = format!("{name}{{key=\"done\"}} ");
        let value = text.lines().find_map(|line| line.strip_prefix(&begin));
        let value = value.unwrap_or_else(|| panic!("{name} in {text}"));
        value.parse().expect("a number")
    };
    let success = moment("dblock_last_success_timestamp_seconds");
    assert!(
        success < moment("dblock_last_end_timestamp_seconds"),
        "{text}"
    );
    // Each name once, with its help and type before its samples.
    let mut names: Vec<&str> = Vec::new();
    for line in text.lines() {
        if let Some(rest) = line.strip_prefix("# HELP ") {
            let name = rest.split(' ').next().unwrap_or_default();
            assert!(!names.contains(&name), "{name} twice in {text}");
            names.push(name);
        } else if !line.starts_with('#') {
            let last = names.last().expect("a name comes first");
            assert!(line.starts_with(last), "{line} in {text}");
        }
    }
    // No temporary file is left.
    let folder = fs::read_dir(file.parent().expect("a folder")).expect("a folder");
    let left = folder.filter(|entry| {
        let name = entry.as_ref().expect("an entry").file_name();
        name.to_string_lossy().contains("dblock.prom.")
    });
    assert_eq!(left.count(), 0);
    let wrong = store.dblock().args(["metrics", "--output", "/not/there/x"]);
    wrong.run().code(78).stdout("").one_line(&["/not/there/x"]);
}

/// A failure to check is not an alarm about the locks.
#[test]
fn an_alarm_without_a_server_is_unknown() {
    let url = format!("mysql://user@127.0.0.1:{}/locks", free_port());
    let check = ["status", "--check", "--max-age", "1h", "k"];
    let output = Dblock::unconfigured()
        .env("DBLOCK_URL", url)
        .args(check)
        .run();
    let output = output.code(3).quiet();
    assert!(output.text().starts_with("UNKNOWN: "), "{output:?}");
    let output = Dblock::unconfigured().args(check).run().code(3).quiet();
    assert!(output.text().starts_with("UNKNOWN: "), "{output:?}");
    for wrong in [&["--max-age", "1h"][..], &["--check", "--max-age", "1h"]] {
        let status = Dblock::unconfigured().arg("status").args(wrong).run();
        status.code(64).stdout("");
    }
}

#[test]
fn a_folder_that_may_not_be_written_is_not_called_missing() {
    let store = TestStore::embedded();
    // Without its capabilities, root is a user like any other.
    let script = "mkdir -m 555 \"$FOLDER\"
        [ $(id -u) != 0 ] || as='setpriv --bounding-set -all --inh-caps -all'
        $as dblock metrics --output \"$FOLDER/dblock.prom\"";
    let output = store
        .shell(script)
        .env("FOLDER", store.file("closed"))
        .run();
    output
        .code(78)
        .one_line(&["dblock.prom: Permission denied"]);
}
