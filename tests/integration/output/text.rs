//! How dblock shows, stores and writes untrusted text.

use crate::support::dblock::Dblock;
use crate::support::store::TestStore;
use crate::support::wait;

/// Sets the terminal's title, starts a new line, reverses the text direction, and has an invisible
/// character.
const LOUD: &str = "a\u{1b}]0;x\u{7}\u{9b}2J\nb\u{202e}c\u{200b}|d";

#[test]
fn foreign_rows_cannot_control_the_terminal() {
    let store = TestStore::embedded();
    for key in ["k", "crashed"] {
        let acquire = ["acquire", "--key", key, "--ttl", "10m"];
        store.dblock().args(acquire).run().code(0);
        let change = format!("host = '{LOUD}', user_name = '{LOUD}', command = '{LOUD}'");
        store.query(&format!("UPDATE dblock_lock SET {change}, note = '{LOUD}'"));
    }
    store.query("UPDATE dblock_lock SET expire_at = 1 WHERE lock_key = 'crashed'");
    let shown = |words: &[&str]| {
        let output = store.dblock().args(words).run();
        let text = format!("{}{}", output.text(), output.stderr_text());
        let is_harmful = |c: char| c != '\n' && c.is_control() || "\u{202e}\u{200b}".contains(c);
        assert!(!text.contains(is_harmful), "{words:?}: {text:?}");
        assert!(text.contains("202e"), "{words:?} shows no row: {text:?}");
        text
    };
    shown(&["status"]);
    shown(&["status", "--json"]);
    shown(&["metrics", "k"]);
    // A monitoring system would parse what follows a `|` as performance data.
    let check = shown(&["status", "--check"]);
    assert!(
        check.matches('|').count() == 1 && check.lines().count() == 1,
        "{check}"
    );
    assert_eq!(shown(&["gc"]).lines().count(), 1);
    shown(&["history"]);
    shown(&["run", "--key", "k", "--", "true"]);
    assert_eq!(shown(&["force-release", "--yes", "k"]).lines().count(), 1);
}

#[test]
fn store_password_is_not_recorded() {
    let store = TestStore::embedded();
    let script = "true --url 'mysql://u:TOPSECRET@h/d'; DBLOCK_PASSWORD=TOPSECRET true";
    let words = ["mysql://u:TOPSECRET@h/d", "--url=mysql://u:TOPSECRET@h/d"];
    let run = store.run("k").args(["--", "sh", "-c", script]).args(words);
    run.run().code(0).quiet();
    let history = store.dblock().args(["history", "--json"]).run().code(0);
    let text = history.text();
    assert!(!text.contains("TOPSECRET"), "{text}");
    assert_eq!(text.matches("mysql://u:***@h/d").count(), 3, "{text}");
}

#[test]
fn shell_command_is_distinguished_from_a_missing_one() {
    let store = TestStore::embedded();
    for (words, advice) in [
        (&["cd /tmp && ./job"][..], "sh -c"),
        (&["cd", "/tmp"], "sh -c"),
        (&["FOO=1", "./job"], "env"),
    ] {
        let run = store.run("k").arg("--").args(words).run();
        run.code(127)
            .one_line(&["command not found", words[0], advice]);
    }
    let run = store.run("k").args(["--", "no-such-command"]).run();
    let printed = run.code(127).stderr_text().to_owned();
    assert_eq!(printed, "dblock: command not found: no-such-command\n");
}

#[test]
fn wait_for_a_dead_host_suggests_now() {
    let store = TestStore::embedded();
    let acquire = ["acquire", "--key", "k", "--ttl", "10m"];
    store.dblock().args(acquire).run().code(0);
    // With two thirds of its lease gone, the holder has missed a renewal.
    store.query("UPDATE dblock_lock SET kind = 'run', host = 'dead', ttl_ms = 3 * ttl_ms");
    let force = || -> Dblock { store.dblock().args(["force-release", "--yes", "k"]) };
    let waits = force().start();
    wait::until("a word on --now", || {
        let facts = waits.facts();
        wait::check(facts.contains("--now frees the key"), facts)
    });
    force().arg("--now").run().code(0);
    waits.wait().code(0);
}
