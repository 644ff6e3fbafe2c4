//! `dblock history`, and the entries that holders, their successors and `gc` record.

mod gc;
mod monitoring;
mod people;

use std::fs;

use nix::sys::signal::Signal::{SIGINT, SIGKILL, SIGTERM};
use serde_json::Value;

use crate::support::dblock::Dblock;
use crate::support::ports::free_port;
use crate::support::server::query_on;
use crate::support::store::TestStore;
use crate::support::{assert_promise, on_one_store, on_sql_stores, wait};

/// An age at which `gc` deletes entries.
const OLD_MS: u64 = 732 * 86_400_000;

on_sql_stores!(
    every_outcome_is_recorded,
    manual_leases_are_recorded,
    holder_records_its_lost_lease,
    revocation_is_recorded_with_its_reason,
    next_holder_records_an_expired_lease,
    no_history_is_kept_where_none_is_wanted,
    init_makes_a_table_that_is_missing,
    skipped_attempts_are_counted,
    counters_of_skips_are_kept_as_long_as_entries,
    a_host_can_be_named_without_its_domain_and_in_any_case,
);
on_one_store!(
    the_history_is_followed,
    a_script_can_follow_the_history_in_the_background,
    the_table_is_read_at_a_glance,
    the_table_ends_with_what_keeps_a_key_busy,
    draws_a_timeline,
    writes_html_report,
);

fn history(store: &TestStore<'_>, options: &[&str]) -> Vec<Value> {
    let history = store.dblock().args(["history", "--json"]).args(options);
    match history.run().code(0).quiet().json() {
        Value::Array(entries) => entries,
        other => panic!("no array: {other}"),
    }
}

/// Returns the only entry.
#[track_caller]
fn only(store: &TestStore<'_>, key: &str) -> Value {
    let mut entries = history(store, &[key]);
    assert_eq!(entries.len(), 1, "{entries:?}");
    entries.remove(0)
}

fn every_outcome_is_recorded(store: &TestStore) {
    assert_eq!(history(store, &[]), [0; 0].map(Value::from));
    let run = |key: &str| store.run(key).args(["--note", "a ticket"]);
    run("ok").job("sleep 0.1").run().code(0).quiet();
    run("failed").job("exit 3").run().code(3).quiet();
    run("killed").job("kill -KILL $$").run().signal(SIGKILL);
    let slow = run("slow").args(["--timeout", "200ms"]);
    slow.job("sleep 60").run().code(124);
    run("none").args(["--", "/not/there"]).run().code(127);
    let number = i64::from;
    for (key, outcome, status, signal, reason) in [
        ("ok", "exited", Some(0), None, None),
        ("failed", "exited", Some(3), None, None),
        ("killed", "signaled", None, Some(9), None),
        (
            "slow",
            "timeout",
            Some(124),
            None,
            Some("took longer than 200ms"),
        ),
        ("none", "not-started", Some(127), None, Some("/not/there")),
    ] {
        let entry = only(store, key);
        assert_eq!(entry["key"], key);
        assert_eq!(entry["outcome"], outcome, "{entry}");
        assert_eq!(entry["status"].as_i64(), status.map(number), "{entry}");
        assert_eq!(entry["signal"].as_i64(), signal.map(number), "{entry}");
        match reason {
            Some(reason) => assert!(entry["reason"].to_string().contains(reason), "{entry}"),
            None => assert!(entry["reason"].is_null(), "{entry}"),
        }
        assert_eq!(entry["note"], "a ticket");
        assert_eq!(entry["kind"], "run");
        assert!(
            entry["waited_ms"].is_u64() && entry["token"].is_u64(),
            "{entry}"
        );
        for moment in ["acquired_at", "ended_at"] {
            assert!(entry[moment].to_string().ends_with("Z\""), "{entry}");
        }
    }
    let entry = only(store, "ok");
    assert_eq!(entry["command"], "sh -c 'sleep 0.1'");
    assert!(entry["held_ms"].as_u64().expect("a time") >= 100, "{entry}");
    let failed = history(store, &["--failed"]);
    let keys: Vec<_> = failed.iter().map(|entry| &entry["key"]).collect();
    assert_eq!(keys, ["failed", "killed", "slow", "none"]);
    assert_eq!(history(store, &["--limit", "1"])[0]["key"], "none");
    assert_eq!(history(store, &["--host", "elsewhere"]).len(), 0);
    assert_eq!(
        history(store, &["--since", "1h", "ok", "-k", "slow"]).len(),
        2
    );
    // A refused request leaves no entry.
    store.dblock().args(["block", "busy"]).run().code(0);
    store.run("busy").job("echo no").run().code(75);
    assert_eq!(history(store, &["busy"]).len(), 0);
}

fn manual_leases_are_recorded(store: &TestStore) {
    let acquire = ["acquire", "--key", "k", "--note", "a script"];
    let owner = store.dblock().args(acquire).run().code(0);
    let owner = owner.text().trim_end();
    let release = ["release", "--key", "k", "--owner", owner];
    store.dblock().args(release).run().code(0).quiet();
    let entry = only(store, "k");
    assert_eq!(entry["outcome"], "released", "{entry}");
    assert_eq!(entry["kind"], "acquire");
    assert_eq!(entry["owner"], owner);
    assert_eq!(entry["note"], "a script");
    assert!(entry["status"].is_null() && entry["waited_ms"].is_null());

    // A lease that expired before its release was not held to the end.
    crash(store, "late");
    let owner = store.row("late").owner;
    let release = ["release", "--key", "late", "--owner", &owner];
    store.dblock().args(release).run().code(77);
    assert_eq!(only(store, "late")["outcome"], "expired");
    // An entry is not recorded twice.
    let acquire = ["acquire", "--key", "shut", "--at-least", "1h"];
    let owner = store.dblock().args(acquire).run().code(0);
    let release = [
        "release",
        "--key",
        "shut",
        "--owner",
        owner.text().trim_end(),
    ];
    store.dblock().args(release).run().code(0);
    let printed = only(store, "shut");
    store.dblock().args(release).run().code(77);
    assert_eq!(only(store, "shut"), printed);
}

fn holder_records_its_lost_lease(store: &TestStore) {
    let mut run = store.run("k").args(["--ttl", "3s"]);
    run = run.args(["--lock-delay", "1s"]);
    let run = run.hold("exec sleep 60");
    store.steal("k");
    run.wait().code(76);
    let entry = only(store, "k");
    assert_eq!(entry["outcome"], "lost", "{entry}");
    assert_eq!(entry["status"], 76);
    let reason = entry["reason"].as_str().expect("a reason");
    assert!(reason.contains("thief-host"), "{reason}");
    assert!(reason.contains("it died of SIGTERM"), "{reason}");
}

fn revocation_is_recorded_with_its_reason(store: &TestStore) {
    let force = |key: &str| {
        let force = store.dblock().args(["force-release", key, "--yes"]);
        force.args(["--reason", "wrong branch"])
    };
    for now in [false, true] {
        let key = if now { "now" } else { "later" };
        // The holder must not notice the removal before the test has read the first entry.
        let run = store
            .run(key)
            .args(["--ttl", if now { "20s" } else { "3s" }]);
        let run = run.hold("exec sleep 60");
        let force = if now {
            force(key).arg("--now")
        } else {
            force(key)
        };
        force.run().code(0);
        if now {
            // Until the holder records its own outcome.
            let entry = only(store, key);
            assert_eq!(entry["outcome"], "revoked", "{entry}");
            assert!(entry["status"].is_null(), "{entry}");
        }
        run.wait().code(76);
        let entry = only(store, key);
        assert_eq!(entry["status"], 76, "{entry}");
        if now {
            assert_eq!(entry["outcome"], "lost", "{entry}");
        } else {
            assert_eq!(entry["outcome"], "revoked", "{entry}");
            let reason = entry["reason"].as_str().expect("a reason");
            assert!(reason.contains("wrong branch"), "{reason}");
        }
    }
}

/// Leaves an expired lease, as a host does that has died.
fn crash(store: &TestStore<'_>, key: &str) {
    let acquire = ["acquire", "--ttl", "1h", "--note", "a crash", "--key", key];
    store.dblock().args(acquire).run().code(0);
    store.expire(key);
}

fn next_holder_records_an_expired_lease(store: &TestStore) {
    crash(store, "k");
    store.run("k").job("true").run().code(0).quiet();
    let entries = history(store, &[]);
    let outcomes: Vec<_> = entries.iter().map(|entry| &entry["outcome"]).collect();
    assert_eq!(outcomes.len(), 2, "{entries:?}");
    let expired = entries.iter().find(|entry| entry["outcome"] == "expired");
    let expired = expired.expect("one that has expired");
    assert_eq!(expired["note"], "a crash");
    assert!(entries.iter().any(|entry| entry["outcome"] == "exited"));
}

fn the_history_is_followed(store: &TestStore) {
    store.run("before").job("exit 3").run().code(3);
    let mut follow = [&[][..], &["--json"]].map(|options| {
        let follow = store.dblock().args(["history", "--follow", "--failed"]);
        follow.args(options).start()
    });
    for one in &mut follow {
        let line = one.lines(1).remove(0);
        assert!(line.contains("\"before\""), "{line}");
    }
    store.run("well").job("true").run().code(0);
    store.run("after").job("exit 4").run().code(4);
    for (number, mut one) in follow.into_iter().enumerate() {
        let line = one.lines(2).remove(1);
        if number == 0 {
            assert!(
                line.contains("\"after\" (") && line.contains("failed (4)"),
                "{line}"
            );
        } else {
            let entry: Value = serde_json::from_str(&line).expect("an object");
            assert_eq!(
                (&entry["key"], &entry["status"]),
                (&"after".into(), &4.into())
            );
        }
        one.signal(SIGINT);
        one.wait().code(0).quiet();
    }
}

fn a_script_can_follow_the_history_in_the_background(store: &TestStore) {
    store.run("before").job("true").run().code(0);
    // That is how a shell without job control starts a command with `&`.
    let mut follow = store
        .shell("trap '' INT; exec dblock history --follow")
        .start();
    follow.lines(1);
    store.run("after").job("true").run().code(0);
    let line = follow.lines(2).remove(1);
    assert!(line.contains("\"after\""), "{line}");
    follow.signal(SIGTERM);
    follow.wait();
}

fn the_table_is_read_at_a_glance(store: &TestStore) {
    let table = |options: &[&str]| {
        let history = store.dblock().arg("history").args(options);
        history.run().code(0).quiet().text().to_owned()
    };
    assert_eq!(table(&[]), "no history found\n");
    store.run("report").job("true").run().code(0).quiet();
    store.run("report").job("exit 3").run().code(3).quiet();
    let text = table(&[]);
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines.len(), 3, "{text}");
    let mut header: Vec<&str> = lines[0].split_whitespace().collect();
    // The local time zone.
    let zone = header.remove(1);
    assert!(zone.starts_with('(') && zone.ends_with(')'), "{zone}");
    let columns = [
        "ENDED", "KEY", "HOLDER", "WAITED", "HELD", "OUTCOME", "COMMAND",
    ];
    assert_eq!(header, columns);
    assert!(
        lines[1].contains(" ok ") && lines[2].contains(" failed (3) "),
        "{text}"
    );
    // Stored text cannot harm a terminal.
    store.query("UPDATE dblock_history SET note = 'a\u{1b}[2J'");
    let text = table(&[]);
    assert!(text.contains("NOTE") && !text.contains('\u{1b}'), "{text}");
}

fn the_table_ends_with_what_keeps_a_key_busy(store: &TestStore) {
    let run = store.run("k").args(["--ttl", "3s"]);
    let run = run.hold("exec sleep 60");
    let force = ["force-release", "k", "--yes", "--reason", "wrong branch"];
    store.dblock().args(force).run().code(0);
    run.wait().code(76);
    let acquire = ["acquire", "--ttl", "10m", "--key", "k"];
    store.dblock().args(acquire).run().code(0);
    for _ in 0..2 {
        store.run("k").job("true").run().code(75);
    }
    let block = ["block", "shut", "--reason", "disk full"];
    store.dblock().args(block).run().code(0);
    for (options, is_all) in [(&[][..], true), (&["k"], false)] {
        let history = store.dblock().arg("history").args(options);
        let output = history.run().code(0).quiet();
        let (table, end) = output.text().split_once("\n\n").expect("two parts");
        assert!(table.contains("  revoked by "), "{table}");
        assert!(!table.contains("\"k\""), "{table}");
        let held = end.lines().find(|line| line.starts_with("k: held for "));
        let held = held.unwrap_or_else(|| panic!("no holder in {end}"));
        assert!(
            held.ends_with("; 2 attempts skipped since the lock was last acquired"),
            "{held}"
        );
        assert_eq!(end.contains("shut: blocked by "), is_all, "{end}");
        assert_eq!(end.contains("(disk full)"), is_all, "{end}");
        // Only a terminal gets the hint that there is more.
        assert!(!end.contains("--timeline"), "{end}");
    }
    store
        .dblock()
        .args(["acquire", "--ttl", "10m", "--key", "well"])
        .run()
        .code(0);
    crash(store, "crashed");
    let failed = store.dblock().args(["history", "--failed"]).run().code(0);
    let (_, end) = failed.text().split_once("\n\n").expect("two parts");
    assert!(
        end.contains("crashed: ") && !end.contains("well: "),
        "{end}"
    );
}

/// Records one entry of each kind for the chart.
fn make_history(store: &TestStore<'_>) {
    let noted = ["--note", "<script>alert(1)</script> & \"more\""];
    store.run("well").args(noted).job("true").run().code(0);
    store.run("failed").job("exit 3").run().code(3);
    crash(store, "crashed");
    store.run("crashed").job("true").run().code(0);
    let acquire = ["acquire", "--ttl", "10m", "--key", "<b>held</b>"];
    store.dblock().args(acquire).run().code(0);
    store.run("<b>held</b>").job("true").run().code(75);
}

fn draws_a_timeline(store: &TestStore) {
    let draw = |options: &[&str]| {
        let history = store.dblock().arg("history").args(options);
        history.run().code(0).quiet().text().to_owned()
    };
    assert_eq!(draw(&["--timeline"]), "no history found\n");
    make_history(store);
    let text = draw(&["--timeline"]);
    // Which marks, and how many leases, failures and skips.
    for (key, marks, numbers) in [
        ("well", "█", "1     0     0"),
        ("failed", "x", "1     1     0"),
        ("crashed", "!", "2     1     0"),
        ("<b>held</b>", ">", "1     0     1"),
    ] {
        let lane = text.lines().find(|line| line.starts_with(key));
        let lane = lane.unwrap_or_else(|| panic!("no {key} in {text}"));
        assert!(lane.contains(marks), "{marks} in {lane}");
        assert!(lane.ends_with(numbers), "{numbers} in {lane}");
    }
    let legend = text.lines().last().expect("a legend");
    assert!(
        legend.contains("x failed") && legend.contains("! lost"),
        "{text}"
    );
    assert!(
        text.lines().all(|line| line.chars().count() <= 100),
        "{text}"
    );
    let text = draw(&["--timeline", "well", "--since", "1h"]);
    assert!(
        text.contains("(1h)\n") && !text.contains("failed"),
        "{text}"
    );
    let host = only(store, "well")["host"].clone();
    let host = host.as_str().expect("a name");
    let text = draw(&["--timeline=host"]);
    assert!(text.contains(&format!("\n{host} ")), "{text}");
    assert!(!text.contains("\nfailed"), "{text}");
}

fn writes_html_report(store: &TestStore) {
    let file = store.file("page.html");
    let write = || {
        let history = store.dblock().args(["history", "--html"]).arg(&file);
        history.run().code(0).quiet().stdout("");
        fs::read_to_string(&file).expect("the page is there")
    };
    assert!(write().contains("No history found."));
    make_history(store);
    let page = write();
    for text in [
        "<h1>What ran when</h1>",
        "<th scope=\"row\">well</th>",
        "failed (3)",
        "&lt;script&gt;alert(1)&lt;/script&gt; &amp; &quot;more&quot;",
        "aria-label=\"&lt;b&gt;held&lt;/b&gt;; still held: 1; skipped: 1\"",
    ] {
        assert!(page.contains(text), "{text} in {page}");
    }
    // Skips lie on top of the lease that caused them.
    let lane = page
        .split("class=\"lane\"")
        .find(|lane| lane.contains("still held: 1"));
    let lane = lane.expect("the lane of a held key");
    let place = |what: &str| {
        lane.find(what)
            .unwrap_or_else(|| panic!("no {what} in {lane}"))
    };
    assert!(
        place("class=\"bar held\"") < place("class=\"skipped\""),
        "{lane}"
    );
    // It runs no scripts and fetches nothing.
    for text in [
        "<script",
        "<b>held",
        "<link",
        "<img",
        "src=",
        "url(",
        "@import",
        "href=\"http",
    ] {
        assert!(!page.contains(text), "{text} in {page}");
    }
    assert!(page.contains("default-src 'none'"));
    // Each link has exactly one target.
    let mut links = 0;
    for part in page.split("href=\"#").skip(1) {
        let name = part.split('"').next().unwrap_or_default();
        let places = page.matches(&format!("id=\"{name}\"")).count();
        assert_eq!(places, 1, "{name} in {page}");
        links += 1;
    }
    assert!(links > 5, "{page}");
    // A special file is not replaced, and a symlink stays a symlink.
    let to = |path: &std::path::Path| {
        let history = store.dblock().args(["history", "--html"]).arg(path);
        history.run().code(0).quiet()
    };
    let shown = to("/dev/stdout".as_ref());
    assert!(shown.text().starts_with("<!DOCTYPE html>"), "{shown:?}");
    let link = store.file("link.html");
    std::os::unix::fs::symlink(&file, &link).expect("a link");
    fs::write(&file, "old").expect("a file");
    to(&link).stdout("");
    assert!(
        fs::symlink_metadata(&link)
            .expect("it is there")
            .is_symlink()
    );
    assert!(
        fs::read_to_string(&file)
            .expect("a file")
            .contains("</html>")
    );
    // An unwritable file is reported, and nothing is left behind.
    let nowhere = store.file("no/such/folder/page.html");
    let history = store.dblock().args(["history", "--html"]).arg(nowhere);
    history.run().code(78).one_line(&["cannot write"]);
}

fn no_history_is_kept_where_none_is_wanted(store: &TestStore) {
    let file = store.file("config.toml");
    fs::write(&file, "history = false\n").expect("a file");
    let config = ["--config", file.to_str().expect("UTF-8")];
    store
        .run("k")
        .args(config)
        .job("true")
        .run()
        .code(0)
        .quiet();
    crash(store, "crashed");
    let crashed = store.run("crashed").args(config);
    crashed.job("true").run().code(0).quiet();
    let acquire = ["acquire", "--key", "k"];
    let owner = store.dblock().args(acquire).run().code(0);
    let release = ["release", "--key", "k", "--owner", owner.text().trim_end()];
    store.dblock().args(release).args(config).run().code(0);
    assert_eq!(history(store, &[]).len(), 0);
    store.assert_free("k");
}

/// Returns the number of skips of a key for one cause.
fn skips(store: &TestStore<'_>, key: &str, cause: &str) -> u64 {
    let skips = history(store, &["--skips", key]);
    let of_cause = skips.iter().filter(|skips| skips["cause"] == cause);
    let counts = of_cause.map(|skips| skips["count"].as_u64().expect("a number"));
    counts.sum()
}

fn skipped_attempts_are_counted(store: &TestStore) {
    let table = || {
        let table = store.dblock().args(["history", "--skips"]).run();
        table.code(0).quiet().text().to_owned()
    };
    let check = |most: &str| {
        let check = ["status", "--check", "--max-skips", most, "k"];
        store.dblock().args(check).run().quiet()
    };
    let figure = || -> String {
        let metrics = store.dblock().args(["metrics", "k"]).run().code(0);
        let name = "dblock_key_skips_in_a_row{key=\"k\"} ";
        let mut lines = metrics.text().lines();
        let line = lines.find_map(|line| line.strip_prefix(name));
        line.expect("the figure is there").to_owned()
    };
    assert_eq!(table(), "nothing was skipped\n");
    let once = ["--once-per", "1h"];
    store.run("k").args(once).job("true").run().code(0);
    check("1").code(0);
    for _ in 0..3 {
        store.run("k").args(once).job("true").run().code(75);
    }
    // This is intended.
    check("1").code(0);
    let acquire = ["acquire", "--key", "k", "--ttl", "10m"];
    let owner = store.dblock().args(acquire).run().code(0);
    store.run("k").job("true").run().code(75);
    store.dblock().args(acquire).run().code(75).stdout("");
    let wait = ["--wait", "100ms", "-E", "0"];
    store.run("k").args(wait).job("true").run().code(0);
    for (cause, count) in [("done", 3), ("held", 3), ("blocked", 0)] {
        assert_eq!(skips(store, "k", cause), count, "{cause}");
    }
    check("4").code(0);
    let warning = "WARNING: \"k\" was skipped 3 times in a row | held=1 expired=0 overdue=0\n";
    check("3").code(1).stdout(warning);
    assert_eq!(figure(), "3");
    let text = table();
    assert!(
        text.starts_with("HOUR") && text.contains("  already done  "),
        "{text}"
    );
    let release = ["release", "--key", "k", "--owner", owner.text().trim_end()];
    store.dblock().args(release).run().code(0);
    // It has not been granted since.
    check("3").code(1);
    store.run("k").job("exit 3").run().code(3);
    check("1").code(0);
    assert_eq!(figure(), "0");
    store.dblock().args(["block", "k"]).run().code(0);
    store.run("k").job("true").run().code(75);
    check("1").code(1);
    assert_eq!(skips(store, "k", "blocked"), 1);
    // A host that keeps no history counts nothing.
    let file = store.file("config.toml");
    fs::write(&file, "history = false\n").expect("a file");
    let run = store.run("k").args(["--config"]).arg(&file);
    run.job("true").run().code(75);
    assert_eq!(skips(store, "k", "blocked"), 1);
}

fn counters_of_skips_are_kept_as_long_as_entries(store: &TestStore) {
    for key in ["old", "new"] {
        store.dblock().args(["block", key]).run().code(0);
        store.run(key).job("true").run().code(75);
    }
    store.query(&format!(
        "UPDATE dblock_skip SET hour_at = hour_at - {OLD_MS}, \
         last_at = last_at - {OLD_MS} WHERE lock_key = 'old'"
    ));
    assert_eq!(skips(store, "old", "blocked"), 1);
    assert_eq!(history(store, &["--skips", "--since", "1h"]).len(), 1);
    let gc = store.dblock().args(["gc", "--verbose"]).run().code(0);
    gc.one_line(&["1 history entries"]);
    assert_eq!(skips(store, "old", "blocked"), 0);
    assert_eq!(skips(store, "new", "blocked"), 1);
}

/// Locks do not depend on it.
#[test]
fn unwritable_history_does_not_block_release() {
    for (number, sql) in ["DROP TABLE dblock_history, dblock_skip", "REVOKE"]
        .into_iter()
        .enumerate()
    {
        let store = TestStore::on_server();
        let database = store.database();
        if number == 0 {
            store.query(sql);
        } else {
            let (name, user) = (database.name(), database.user());
            let server = database.server();
            server.execute(&format!("REVOKE ALL ON {name}.* FROM {user}@'%'"));
            for table in ["dblock_lock", "dblock_waiter", "dblock_meta"] {
                server.execute(&format!(
                    "GRANT SELECT, INSERT, UPDATE, DELETE ON {name}.{table} TO {user}@'%'"
                ));
            }
        }
        let run = |options: &[&str]| store.run("k").args(options);
        run(&[]).job("true").run().code(0).quiet();
        store.assert_free("k");
        let steal = run(&["--ttl", "3s"]);
        let steal = steal.hold("exec sleep 60");
        store.delete("k");
        steal.wait().code(76).one_line(&["was lost"]);
        crash(&store, "k");
        run(&["--ttl", "3s"]).job("sleep 1.5").run().code(0).quiet();
        store.assert_free("k");
        let shown = store.dblock().arg("history").run().code(78);
        shown.stdout("").one_line(&["dblock_history"]);
        store.dblock().args(["block", "k"]).run().code(0);
        run(&[]).job("true").run().code(75).one_line(&["blocked"]);
        let shown = store.dblock().args(["history", "--skips"]).run().code(78);
        shown.stdout("").one_line(&["dblock_skip"]);
    }
}

/// As after an upgrade or a mistake.
fn init_makes_a_table_that_is_missing(store: &TestStore) {
    store.run("k").job("true").run().code(0);
    let before = only(store, "k")["token"].as_u64();
    // An account that may not create tables cannot repair them.
    let mut url = store.url();
    if url.starts_with("mysql:") {
        let (port, name) = (store.database().server().port(), store.database().name());
        url = format!("mysql://admin@127.0.0.1:{port}/{name}");
    } else if url.starts_with("postgres:") {
        url = store.pg().admin_url();
    }
    let init = || {
        let init = store.dblock().env("DBLOCK_URL", &url).arg("init");
        init.run().code(0)
    };
    for table in ["dblock_history", "dblock_waiter", "dblock_skip"] {
        store.query(&format!("DROP TABLE {table}"));
        let gc = || store.dblock().arg("gc").run();
        // The embedded store creates its own tables.
        if url.starts_with("mysql:") {
            gc().code(78).one_line(&[table, "'dblock init'"]);
            init().one_line(&["created"]);
        } else if url.starts_with("postgres:") {
            gc().code(78)
                .one_line(&[&table.replace('_', "."), "'dblock init'"]);
            init().one_line(&["created"]);
            store.pg().grant();
        } else {
            gc().code(0).quiet();
        }
        init().one_line(&["up to date"]);
        gc().code(0).quiet();
    }
    store.run("k").job("true").run().code(0).quiet();
    assert_promise!(
        only(store, "k")["token"].as_u64() > before,
        "a token does not rise"
    );
}

/// Another session changes or locks the tables that locking does not need.
#[test]
fn locked_history_does_not_block_acquire() {
    let store = TestStore::on_one_server();
    let database = store.database();
    store.run("first").job("true").run().code(0).quiet();
    for order in [
        &["BEGIN", "DELETE FROM dblock_history"][..],
        &["LOCK TABLES dblock_history WRITE, dblock_waiter WRITE, dblock_skip WRITE"],
    ] {
        let mut busy = database.connect();
        for sql in order {
            query_on(&mut busy, sql).expect(sql);
        }
        for options in [&[][..], &["--wait", "20s"]] {
            let run = store.run("k").args(["--ttl", "10s"]).args(options);
            run.job("exit 5").run().code(5).quiet();
            store.assert_free("k");
        }
    }
    // Once the tables are unlocked, runs are recorded again.
    store.run("last").job("true").run().code(0).quiet();
    assert_eq!(only(&store, "last")["outcome"], "exited");
}

#[test]
fn failed_lists_every_lease_that_has_expired_without_a_record() {
    let store = TestStore::embedded();
    for number in 1..=7 {
        crash(&store, &format!("job-{number}"));
    }

    let failed = ["history", "--since", "1h", "--failed"];
    let list = store.dblock().args(failed).run().code(0);
    assert!(list.text().starts_with("job-1: "), "{list:?}");
    assert_eq!(list.text().matches("HOST DIED").count(), 7, "{list:?}");
}

fn a_host_can_be_named_without_its_domain_and_in_any_case(store: &TestStore) {
    let hosts = ["Web-1.example.com", "web-10", "ÄPFEL", "o'clock_%"];
    for (number, host) in hosts.iter().enumerate() {
        store.run(&number.to_string()).job("true").run().code(0);
        let host = host.replace('\'', "''");
        store.query(&format!(
            "UPDATE dblock_history SET host = '{host}' WHERE lock_key = '{number}'"
        ));
    }

    for (name, count) in [
        ("WEB-1", 1),
        ("web-1.example.com.", 1),
        ("web-1.example.org", 0),
        ("web-10.example.com", 1),
        ("web", 0),
        ("äpfel", 1),
        ("O'Clock_%", 1),
    ] {
        let history = ["history", "--json", "--limit", "1", "--host", name];
        let found = store.dblock().args(history).run().code(0).json();
        assert_eq!(found.as_array().map(Vec::len), Some(count), "{name}");
    }
}

#[test]
fn the_server_leaves_out_the_entries_of_other_hosts() {
    let store = TestStore::on_one_server();
    crash(&store, "k");
    store.dblock().arg("gc").run().code(0);
    let (url, proxy) = store.proxy();
    let bytes_for = |host: &str| {
        let before = proxy.answer_bytes();
        let history = store.dblock().env("DBLOCK_URL", &url);
        history
            .args(["history", "--json", "--host", host])
            .run()
            .code(0);
        proxy.answer_bytes() - before
    };
    let long = "x".repeat(250);
    store.query(&format!(
        "UPDATE dblock_history SET host = 'web-1', note = '{long}'"
    ));

    assert!(bytes_for("web-2") + long.len() < bytes_for("web-1"));
}

#[test]
fn the_page_draws_a_resolved_failure_unlike_an_open_one() {
    let store = TestStore::embedded();
    let is_drawn_as_over = || {
        let page = store
            .shell("dblock history --html /dev/stdout")
            .run()
            .code(0);
        ["<a class=\"bar failed over\"", "<li class=\"failed over\""]
            .map(|it| page.text().contains(it))
    };
    store
        .run("k")
        .args(["--every", "1d"])
        .job("exit 3")
        .run()
        .code(3);
    assert_eq!(is_drawn_as_over(), [false; 2]);
    store.shell("dblock resolve k --reason done").run().code(0);
    assert_eq!(is_drawn_as_over(), [true; 2]);
}
