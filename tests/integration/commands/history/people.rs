//! The history names the person behind a run by hand, or behind an operator's command.

use std::fs;

use serde_json::Value;

use crate::support::dblock::Dblock;
use crate::support::fleet::{Fleet, NIGHTLY};
use crate::support::jobs::quoted;
use crate::support::skip::skipped;

/// Returns a command that `alice` has started with sudo.
fn with_sudo(fleet: &Fleet, words: &str) -> Dblock {
    let call = fleet.shell(&format!("dblock {words}"));
    call.env("SUDO_USER", "alice")
}

fn in_terminal(fleet: &Fleet, words: &str) -> Dblock {
    let line = quoted(&format!("stty cols 160 rows 50; dblock {words}"));
    let call = fleet.shell(&format!("script -qec {line} /dev/null"));
    call.env("SUDO_USER", "alice")
}

fn last_entry(fleet: &Fleet) -> Value {
    let entries = fleet.dblock("history $K --json").json();
    let last = entries.as_array().and_then(|entries| entries.last());
    last.expect("an entry").clone()
}

#[test]
fn a_run_by_hand_gets_a_note_and_keeps_its_user() {
    let fleet = Fleet::embedded();
    let plain = "run --key $K -- true";
    let scheduled = format!("run --key $K {NIGHTLY} -- true");
    let forced = format!("run --key $K {NIGHTLY} --trigger manual -- true");
    let with_note = forced.replace("-- ", "--note mine -- ");
    let in_ci = with_sudo(&fleet, &forced).env("CI_JOB_URL", "https://ci.test/7");
    let by_alice = Some("by hand: alice");

    fleet.at("01-01 02:00").dblock(plain).code(0);
    let user = last_entry(&fleet)["user"].clone();
    let as_oneself = in_terminal(&fleet, plain).env("SUDO_USER", user.as_str().expect("a name"));
    // With `root` in that variable, the login decides.
    let has_login = fs::read_to_string("/proc/self/loginuid")
        .is_ok_and(|uid| !["0", "4294967295"].contains(&uid.as_str()));

    let mut cases = vec![
        (with_sudo(&fleet, &forced), by_alice),
        (in_terminal(&fleet, plain), by_alice),
        (with_sudo(&fleet, plain), None),
        (in_terminal(&fleet, &scheduled), None),
        (in_terminal(&fleet, "run --key $K --service -- true"), None),
        (with_sudo(&fleet, &with_note), Some("mine")),
        (in_ci, Some("https://ci.test/7")),
    ];
    if !has_login {
        cases.push((as_oneself, None));
    }
    for (day, (call, note)) in (2..).zip(cases) {
        fleet.at(&format!("01-{day:02} 02:00"));
        call.run();
        let entry = last_entry(&fleet);
        let ended = entry["ended_at"].as_str().expect("a time");
        assert!(ended.contains(&format!("-01-{day:02}T")), "{entry}");
        assert_eq!(entry["note"].as_str(), note, "{entry}");
        assert_eq!(entry["user"], user);
    }
}

#[test]
fn the_login_counts_if_root_has_run_sudo() {
    let log_in = "printf $(id -u nobody) >/proc/self/loginuid";
    if !Dblock::shell(log_in).run().exit_status().success() {
        return skipped("cannot set the login uid");
    }

    let fleet = Fleet::embedded();
    let script = format!("{log_in}; exec dblock run --key $K {NIGHTLY} --trigger manual -- true");
    let call = fleet.shell(&format!("sh -c {}", quoted(&script)));
    call.env("SUDO_USER", "root").run().code(0);
    assert_eq!(last_entry(&fleet)["note"], "by hand: nobody");
}

#[test]
fn a_login_without_a_name_is_recorded_as_its_number() {
    let log_in = "printf 1234567 >/proc/self/loginuid";
    if !Dblock::shell(log_in).run().exit_status().success() {
        return skipped("cannot set the login uid");
    }

    let fleet = Fleet::embedded();
    let script = format!("{log_in}; exec dblock run --key $K {NIGHTLY} --trigger manual -- true");
    let call = fleet.shell(&format!("sh -c {}", quoted(&script)));
    call.run().code(0);
    assert_eq!(last_entry(&fleet)["note"], "by hand: 1234567");
}

#[test]
fn operators_commands_record_the_person_but_a_block_only_in_a_terminal() {
    let fleet = Fleet::embedded();
    let is_by_alice = |outcome: &str| {
        let history = fleet.dblock("history $K");
        let row = history.text().lines().rfind(|row| row.contains(outcome));
        row.expect(outcome).contains("alice@")
    };

    fleet.at("01-04 02:00").exits_with(NIGHTLY, 1);
    with_sudo(&fleet, "resolve $K --reason done").run().code(0);
    with_sudo(&fleet, "retire $K").run().code(0);
    assert!(is_by_alice("resolved") && is_by_alice("retired"));

    for (call, expected) in [with_sudo, in_terminal].into_iter().zip([false, true]) {
        call(&fleet, "block $K --for 1h").run().code(0);
        assert_eq!(is_by_alice(" blocked"), expected);
        call(&fleet, "unblock $K").run().code(0);
        assert_eq!(is_by_alice(" unblocked"), expected);
    }

    let holder = fleet.shell("dblock run --key $K --ttl 9s -- sh -c 'echo $$; exec sleep 600'");
    let mut holder = holder.start();
    holder.job();
    with_sudo(&fleet, "force-release $K --yes").run().code(0);
    holder.wait();
    assert!(is_by_alice("revoked"));
}

#[test]
fn a_terminal_shows_the_person_and_the_due_time_only_below_a_run_by_hand() {
    let fleet = Fleet::embedded();
    fleet.at("01-04 02:00").exits_with(NIGHTLY, 1);
    fleet.at("01-04 09:00");
    let forced = format!("run --key $K {NIGHTLY} --trigger manual -- sh -c 'exit $STATUS'");
    with_sudo(&fleet, &forced).env("STATUS", "0").run().code(0);
    fleet.at("01-04 10:00");
    in_terminal(&fleet, "run --key $K -- true").run().code(0);
    fleet.dblock("run --key $K --note mine -- true").code(0);

    let history = in_terminal(&fleet, "history $K").run().code(0);
    let lines = history.text().lines().map(str::trim_end);
    let remarks: Vec<_> = lines.filter(|line| line.starts_with("  ")).collect();
    assert_eq!(
        remarks,
        [
            "  by hand: alice, for the run due at 2021-01-04 02:00 CET",
            "  by hand: alice"
        ]
    );

    // The terminal is wide enough for the column of notes, which must not repeat the person.
    assert!(history.text().contains("mine"));
    assert_eq!(history.text().matches("alice").count(), remarks.len());
}
