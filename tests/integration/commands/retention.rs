//! A large history: what runs delete from it, and how it is read.

use std::collections::HashMap;
use std::fs;
use std::time::Duration;

use dblock::internal::lock::{Cause, Ends, Key, Query, Skip, Token};
use dblock::internal::store::{self, Backend, End, Limits, Recent, Retention, Secret, Span};

use crate::support::PASSWORD;
use crate::support::dblock::Dblock;
use crate::support::pty::{DASH, Terminal};
use crate::support::store::TestStore;
use crate::support::{on_sql_stores, wait};

on_sql_stores!(
    releases_delete_old_entries_except_the_last_success,
    releases_delete_the_old_blocks_of_their_key,
    skips_delete_old_counters,
    existing_store_is_trimmed_only_on_request,
    a_long_history_is_listed_whole_and_in_order,
    a_frequent_key_hides_no_other,
    the_last_lines_of_a_job_are_shown,
);

const DAY: i64 = 86_400_000;
const MONTH: Duration = Duration::from_secs(30 * 86_400);
/// This many calls include one that trims.
const CALLS: usize = 1000;

fn key(name: &str) -> Key {
    Key::new(name).expect("a key")
}

fn open(store: &TestStore<'_>) -> Box<dyn Backend> {
    let endpoint =
        store::endpoint(&store.url(), Some(Secret::new(PASSWORD.into()))).expect("a URL");
    endpoint.open(Limits::for_command(Duration::from_secs(60)))
}

/// Records jobs by key, status and age in milliseconds. Their tokens count from 1.
pub(super) fn fill<'a>(store: &TestStore<'_>, jobs: impl IntoIterator<Item = (&'a str, u8, i64)>) {
    open(store).init().expect("tables");
    let now = jiff::Timestamp::now().as_millisecond();
    let rows = (1..).zip(jobs).map(|(token, (key, status, age))| {
        format!(
            "({token},'o','{key}',0,'run','h',{token},'u','job','exited',{status},{},1,0,FALSE)",
            now - age
        )
    });
    store.query(&format!(
        "INSERT INTO dblock_history (token, owner_id, lock_key, slot, kind, host, pid, user_name, \
         command, outcome, status, ended_at, held_ms, renewals, hearsay) VALUES {}",
        rows.collect::<Vec<_>>().join(",")
    ));
}

/// Returns the tokens of the remaining entries.
fn left(store: &TestStore<'_>) -> Vec<String> {
    store
        .query("SELECT token FROM dblock_history WHERE owner_id = 'o' ORDER BY token")
        .concat()
}

fn configured(store: &TestStore<'_>, text: &str) -> Dblock {
    let file = store.file("config.toml");
    fs::write(&file, text).expect("a file");
    store.dblock().env("DBLOCK_CONFIG", file)
}

fn history(store: &TestStore<'_>, options: &[&str]) -> String {
    let output = store.dblock().arg("history").args(options).run_long();
    output.code(0).quiet().text().to_owned()
}

fn releases_delete_old_entries_except_the_last_success(store: &TestStore) {
    let jobs = [
        ("other", 1, 50),
        ("k", 0, 40),
        ("k", 0, 39),
        ("k", 1, 31),
        ("k", 1, 29),
        ("k", 1, 0),
    ];
    fill(
        store,
        jobs.map(|(key, status, days)| (key, status, days * DAY)),
    );
    let mut client = open(store);
    client.set_retention(Retention::Limited(MONTH));
    let mut entry = client
        .history(&Query::last(&key("k"), Ends::All))
        .expect("entries")
        .remove(0);
    for (status, expected) in [(1, "1356"), (0, "156")] {
        entry.status = Some(status);
        let before = left(store);
        let after = (0..CALLS).find_map(|_| {
            client
                .release(&entry.grant, End::Dropped, Some(&entry))
                .expect("an answer");
            Some(left(store)).filter(|now| *now != before)
        });
        assert_eq!(after.expect("a deletion").concat(), expected);
    }
}

fn releases_delete_the_old_blocks_of_their_key(store: &TestStore) {
    let block = |key, reason| {
        let line = format!("dblock block {key} --reason {reason} && dblock unblock {key}");
        store.shell(&line).run().code(0);
    };
    block("k", "winter");
    block("other", "winter");
    store.query(&format!(
        "UPDATE dblock_history SET ended_at = ended_at - {}",
        180 * DAY
    ));
    block("k", "summer");
    store.run("k").job("true").run().code(0);

    let mut client = open(store);
    client.set_retention(Retention::Limited(MONTH));
    let last = client.history(&Query::last(&key("k"), Ends::All));
    let entry = last.expect("entries").remove(0);
    let is_trimmed = |_| {
        let released = client.release(&entry.grant, End::Dropped, Some(&entry));
        released.expect("an answer");
        store.query("SELECT count(*) FROM dblock_history") == [["5"]]
    };
    assert!((0..CALLS).any(is_trimmed));
    let own = history(store, &["k"]);
    assert!(own.contains("summer") && !own.contains("winter"), "{own}");
    assert!(history(store, &["other"]).contains("winter"));
}

fn skips_delete_old_counters(store: &TestStore) {
    let mut client = open(store);
    client.init().expect("tables");
    let skip = |name| Skip {
        key: key(name),
        cause: Cause::Held,
        token: Token(1),
    };
    for (name, days) in [("other", 0), ("k", 2), ("k", 29)] {
        client.skip(&skip(name)).expect("an answer");
        store.query(&format!(
            "UPDATE dblock_skip SET hour_at = hour_at - {}",
            days * DAY
        ));
    }
    store.query("UPDATE dblock_skip SET token = 0");
    client.set_retention(Retention::Limited(MONTH));
    let earlier = "SELECT lock_key FROM dblock_skip WHERE token = 0 ORDER BY lock_key";
    let after = (0..CALLS).find_map(|_| {
        client.skip(&skip("k")).expect("an answer");
        Some(store.query(earlier).concat()).filter(|keys| keys.len() < 3)
    });
    assert_eq!(after.expect("a deletion"), ["k", "other"]);
}

#[test]
fn runs_keep_what_is_configured_or_else_two_years() {
    let store = TestStore::embedded();
    fill(&store, [2000, 732, 730, 1].map(|days| ("k", 0, days * DAY)));
    for (setting, expected) in [
        ("history-keep = 'forever'", "1234"),
        ("history-keep = 90", "1234"),
        ("history = false", "1234"),
        ("history-keep = '5y'", "234"),
        ("", "34"),
        ("history-keep = 7776000", "4"),
    ] {
        configured(&store, setting)
            .args(["run", "--key", "k"])
            .job("true")
            .run()
            .code(0)
            .quiet();
        assert_eq!(left(&store).concat(), expected, "{setting}");
    }
}

fn existing_store_is_trimmed_only_on_request(store: &TestStore) {
    let ten_years = (0..=50_000).map(|number| ("k", 0, 3650 * DAY - number));
    fill(store, ten_years);
    let suggests = || {
        let doctor = store.dblock().arg("doctor").run();
        doctor.text().contains("dblock init --trim-history")
    };
    assert!(!suggests(), "a new store trims itself");
    store.remove_trimming_mark();
    store.administrator().arg("init").run().code(0);
    assert!(suggests());

    let mut client = open(store);
    client.set_retention(Retention::IfEnabled(MONTH));
    let last = client.history(&Query::last(&key("k"), Ends::All));
    let entry = last.expect("entries").remove(0);
    let count = || {
        store
            .query("SELECT count(*) FROM dblock_history")
            .concat()
            .concat()
    };
    let mut release = || {
        let released = client.release(&entry.grant, End::Dropped, Some(&entry));
        released.expect("an answer");
    };
    (0..200).for_each(|_| release());
    assert_eq!(count(), "50001");

    let request = store.administrator().args(["init", "--trim-history"]);
    request.run().code(0).says(&["deletes history"]);
    // In a cluster, another member may answer, which has not applied the mark yet.
    wait::until("the mark", || {
        wait::check(!suggests(), "doctor suggests it".to_owned())
    });
    let is_trimmed = |_| {
        release();
        count() != "50001"
    };
    assert!((0..CALLS).any(is_trimmed));
}

#[test]
fn gc_keeps_two_years_by_default() {
    let store = TestStore::embedded();
    fill(&store, [732, 730, 91].map(|days| ("k", 0, days * DAY)));
    store.dblock().arg("gc").run().code(0).quiet();
    assert_eq!(left(&store), ["2", "3"]);
}

#[test]
fn gc_reads_a_bare_number_as_seconds_and_advises_only_on_request() {
    let store = TestStore::embedded();
    fill(&store, [("k", 0, DAY), ("k", 0, 3_600_000), ("k", 0, 0)]);
    let gc = |keep| store.dblock().args(["gc", "--keep", keep]);
    gc("5y").run().code(0).quiet();
    gc("5y").arg("-v").run().code(0).says(&["history-keep"]);
    assert_eq!(left(&store), ["1", "2", "3"]);
    gc("9000").run().code(0).quiet();
    gc("9000").arg("-v").run().code(0).says(&["9000d"]);
    assert_eq!(left(&store), ["2", "3"]);
    configured(&store, "history-keep = 1000")
        .arg("gc")
        .run()
        .code(0)
        .quiet();
    assert_eq!(left(&store), ["3"]);
}

#[test]
fn gc_keeps_the_history_if_a_small_number_in_a_file_has_no_unit() {
    let store = TestStore::embedded();
    fill(&store, [("k", 0, 200 * DAY), ("k", 0, DAY), ("k", 0, 0)]);
    let configured = || configured(&store, "history-keep = 90");
    configured()
        .arg("gc")
        .run()
        .code(0)
        .one_line(&["no history will be deleted", "no unit"]);
    assert_eq!(left(&store), ["1", "2", "3"]);
    for command in [&["config", "show"][..], &["doctor"]] {
        let shown = configured().args(command).run().code(0);
        shown.one_line(&["config.toml", "nor 'dblock gc'", "90d"]);
    }
    configured()
        .args(["gc", "--keep", "90s"])
        .run()
        .code(0)
        .quiet();
    assert_eq!(left(&store), ["3"]);
}

#[test]
fn gc_keeps_the_history_if_a_small_number_after_keep_has_no_unit() {
    let store = TestStore::embedded();
    fill(&store, [("k", 0, 200 * DAY), ("k", 0, DAY), ("k", 0, 0)]);
    let gc = |keep| store.dblock().args(["gc", "--keep", keep]).run().code(0);
    for number in ["0.5", "90", "999"] {
        gc(number).one_line(&["no history will be deleted", "--keep has no unit", "90d"]);
    }
    assert_eq!(left(&store), ["1", "2", "3"]);

    gc("90d").quiet();
    assert_eq!(left(&store), ["2", "3"]);
}

#[test]
fn doctor_says_if_runs_ignore_history_keep() {
    let store = TestStore::embedded();
    fill(&store, [("k", 0, 0)]);
    let says_so = |setting| {
        let doctor = configured(&store, setting).arg("doctor").run().code(0);
        doctor.text().contains("--trim-history")
    };
    assert!(!says_so("history-keep = '90d'"));
    store.remove_trimming_mark();
    assert!(says_so("history-keep = '90d'"));
    assert!(!says_so("") && !says_so("history-keep = 'forever'"));
}

#[test]
fn config_show_says_when_runs_ignore_history_keep() {
    let store = TestStore::embedded();
    for (keep, is_reported) in [("90d", true), ("forever", false)] {
        let call = configured(&store, &format!("history-keep = '{keep}'"));
        call.args(["config", "show"]).run().code(0).quiet();
        let mut terminal = Terminal::with(&store, DASH);
        let file = store.file("config.toml");
        let shown = terminal.command(&format!("dblock config show --config {}", file.display()));
        assert_eq!(shown.contains("--trim-history"), is_reported, "{shown}");
        terminal.exit();
    }
}

fn a_long_history_is_listed_whole_and_in_order(store: &TestStore) {
    // Seven end in each millisecond, so that pages and limits fall between them.
    let name = |number| if number % 3 == 0 { "a" } else { "b" };
    fill(
        store,
        (1..=5200).map(|number| (name(number), u8::from(number == 2), 3 * DAY - number / 7)),
    );
    for (options, tokens) in [
        (&["--since", "7d"][..], 1..5201),
        (&["a", "b", "--limit", "5100"], 101..5201),
        (&["--failed", "--since", "2020-01-01"], 2..3),
        (&["--since", "yesterday"], 0..0),
    ] {
        let text = history(store, options);
        let rows = || text.lines().skip(1);
        let pid = |row: &str| row.split_once("u@h:")?.1.split(' ').next()?.parse().ok();
        assert!(rows().map(pid).eq(tokens.map(Some::<u32>)), "{options:?}");
        let column = text.find("COMMAND");
        assert!(rows().all(|row| row.find("job") == column), "{options:?}");
    }
}

/// Returns the last entries and successes of each key, as `status` reads them.
fn recent(client: &mut dyn Backend, keys: &[Key], per_key: u32) -> HashMap<Key, Recent> {
    let found = Recent::read(
        keys,
        per_key,
        |_| Some(Span::ALL),
        |searches, ends| client.last_entries(searches, ends, per_key),
    );
    found.expect("an answer")
}

fn a_frequent_key_hides_no_other(store: &TestStore) {
    let rare = [("rare", 0, 90), ("rare", 1, 80), ("rare", 1, 70)];
    fill(store, rare.into_iter().chain([("often", 0, 0); 9]));
    let mut client = open(store);
    let keys = ["never", "often", "rare"].map(key);
    let found = recent(client.as_mut(), &keys, 2);
    let tokens = |name| -> [Vec<u64>; 2] {
        let past = &found[&key(name)];
        [&past.entries, &past.successes]
            .map(|list| list.iter().map(|entry| entry.grant.token.0).collect())
    };
    assert_eq!(found.len(), 2);
    assert_eq!(tokens("often"), [[11, 12], [11, 12]]);
    assert_eq!(tokens("rare"), [vec![2, 3], vec![1]]);
    assert_eq!(client.known_keys(None, 1).expect("keys"), keys[1..2]);
    assert_eq!(
        client.known_keys(Some(&keys[1]), 9).expect("keys"),
        keys[2..]
    );
}

fn the_last_lines_of_a_job_are_shown(store: &TestStore) {
    fill(store, [("k", 0, 9), ("k", 3, 0)]);
    let mut client = open(store);
    let last = client
        .history(&Query::last(&key("k"), Ends::All))
        .expect("entries");
    let lines = "can't reach é\n\u{1b}[2Jgiving up";
    client
        .keep_output(&last[0].grant, lines)
        .expect("an answer");
    let text = history(store, &["k"]);
    assert!(
        text.contains("job\n  | can't reach é\n  |  [2Jgiving up\n"),
        "{text}"
    );
    assert!(!history(store, &[]).contains("giving up"));
    let rows = store.dblock().args(["history", "--json"]).run().json();
    assert_eq!(
        [0, 1].map(|row| rows[row]["output"].as_str()),
        [None, Some(lines)]
    );
}

#[test]
fn tables_without_a_column_for_output_work_as_before() {
    let store = TestStore::on_one_server();
    store.query("ALTER TABLE dblock_history DROP COLUMN output");
    store.run("k").job("exit 3").run().code(3).quiet();
    assert!(history(&store, &["k"]).contains("failed (3)"));
    // This account may not change tables.
    store
        .dblock()
        .arg("init")
        .run()
        .code(0)
        .says(&["lack dblock_history.output"]);
    let upgrade = store.administrator().arg("init");
    upgrade.run().code(0).one_line(&["upgraded"]);
}

#[test]
fn a_large_file_is_indexed_only_by_init() {
    let store = TestStore::embedded();
    fill(&store, [("k", 0, 9), ("k", 3, 0), ("l", 0, 0)]);
    store.query("DROP INDEX dblock_history_key");
    store.query("CREATE TABLE ballast AS SELECT zeroblob(17000000)");
    let read = || {
        let mut client = open(&store);
        let keys = client.known_keys(None, 9).expect("keys");
        let past = recent(client.as_mut(), &keys, 1).remove(&key("k"));
        (
            keys,
            format!("{past:?}"),
            history(&store, &["k"]).lines().count(),
        )
    };
    let advises = || {
        store
            .dblock()
            .arg("doctor")
            .run()
            .text()
            .contains("no index")
    };
    let before = read();
    assert!(advises());
    store
        .dblock()
        .arg("init")
        .run()
        .code(0)
        .one_line(&["upgraded"]);
    assert!(!advises());
    assert_eq!(read(), before);
}
