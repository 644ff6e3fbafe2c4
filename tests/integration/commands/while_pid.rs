//! `acquire --while-pid`: a lease that lasts as long as a script.

use std::fs;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

use crate::support::dblock::Dblock;
use crate::support::etcd::Etcd;
use crate::support::process::Process;
use crate::support::redis::Redis;
use crate::support::running::Running;
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::zookeeper::ZooKeeper;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, assert_promise, users, wait};

/// Returns a script with its store in the environment.
type Shell<'a> = &'a dyn Fn(&str) -> Dblock;

/// Keeps a script alive, in a way that lets its traps run.
const IDLE: &str = "while :; do sleep 0.05; done";

/// A script that holds the key `k`, and the process that renews its lease.
struct Holding {
    script: Running,
    owner: String,
    keeper: Process,
}

/// Starts a script that acquires `k` and then runs `rest`.
#[track_caller]
fn hold(shell: Shell, options: &str, rest: &str) -> Holding {
    let acquire = format!("dblock acquire --key k --while-pid $$ {options}");
    let mut script = shell(&format!("o=$({acquire}) || exit; echo $o; {rest}")).start();
    let owner = script.lines(1).remove(0);
    let keeper = keeper_of(&script).expect("a keeper");
    Holding {
        script,
        owner,
        keeper,
    }
}

/// Finds a script's keeper by their `HOME`, which no other call has.
fn keeper_of(script: &Running) -> Option<Process> {
    let home = |pid: i32| {
        let all = fs::read(format!("/proc/{pid}/environ")).ok()?;
        let mut variables = all.split(|byte| *byte == 0);
        variables.find(|it| it.starts_with(b"HOME=")).map(Vec::from)
    };
    let own = wait::until("the script's environment", || {
        home(script.process().pid()).ok_or_else(|| script.facts())
    });
    let files = fs::read_dir("/proc").ok()?.flatten();
    let mut pids = files.filter_map(|file| file.file_name().to_str()?.parse().ok());
    Process::of(pids.find(|pid| {
        let name = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
        name == "lock-keeper\n" && home(*pid).as_ref() == Some(&own)
    })?)
}

#[track_caller]
fn await_end(process: Process) {
    wait::until("a process to end", || {
        wait::check(!process.is_alive(), format!("{process:?} is alive"))
    });
}

fn rows(shell: Shell) -> serde_json::Value {
    shell("dblock status k --json").run().json()
}

#[track_caller]
fn assert_free(shell: Shell) {
    shell("dblock run --key k -- true").run().code(0);
}

fn the_lease_outlasts_its_ttl_and_ends_with_the_script(shell: Shell) {
    let held = hold(shell, "--ttl 3s", IDLE);
    let waiter = shell("dblock run --key k --wait -- echo next").start();
    let row = wait::until("the lease to outlast its TTL", || {
        let row = rows(shell)[0].clone();
        assert_promise!(row["owner"] == held.owner, "another holder: {row}");
        wait::check(row["held_ms"].as_u64() > Some(3500), row.to_string()).map(|()| row)
    });
    assert_eq!(row["pid"], held.script.pid());
    assert_eq!(row["state"], "held");
    held.script.signal(Signal::SIGKILL);
    await_end(held.keeper);
    waiter.wait().code(0).stdout("next\n");
    held.script.wait().signal(Signal::SIGKILL).quiet();

    // An expiry cannot pass for this release.
    let held = hold(shell, "--ttl 30s", IDLE);
    held.script.signal(Signal::SIGKILL);
    await_end(held.keeper);
    assert_free(shell);
}

fn a_release_ends_the_keeper_without_a_signal(shell: Shell) {
    let release = format!("trap 'dblock release k --owner $o; echo $?' USR1; echo ready; {IDLE}");
    let mut held = hold(shell, "--ttl 30s", &release);
    held.script.lines(2);
    held.script.signal(Signal::SIGUSR1);
    assert_eq!(held.script.lines(3)[2], "0");
    await_end(held.keeper);
    assert_free(shell);
    held.script.signal(Signal::SIGKILL);
    held.script.wait().signal(Signal::SIGKILL).quiet();
}

fn a_forced_release_stops_the_script(shell: Shell) {
    for options in ["", "--now"] {
        let held = hold(shell, "--ttl 3s", IDLE);
        let force = format!("dblock force-release k --yes {options}");
        shell(&force).run().code(0);
        let is_alive = held.script.process().is_alive();
        assert_promise!(!is_alive || options == "--now", "the key is free too soon");
        let ended = held.script.wait().signal(Signal::SIGTERM);
        ended.one_line(&["lost the lock on \"k\"", "sending SIGTERM to process"]);
        await_end(held.keeper);
        assert_free(shell);
    }
}

/// The tests that depend on the store.
fn works_on(shell: Shell) {
    the_lease_outlasts_its_ttl_and_ends_with_the_script(shell);
    a_release_ends_the_keeper_without_a_signal(shell);
    a_forced_release_stops_the_script(shell);
}

fn works_in(store: &TestStore) {
    works_on(&|script| store.shell(script));
}

fn works_at(url: &str) {
    works_on(&|script| Dblock::shell(script).env("DBLOCK_URL", url));
}

#[test]
fn on_the_embedded_store() {
    works_in(&TestStore::embedded());
}

#[test]
fn on_mysql() {
    works_in(&TestStore::on_server());
}

#[test]
fn on_postgres() {
    works_in(&TestStore::postgres());
}

#[test]
fn on_redis() {
    let server = Redis::start(&[]);
    works_on(&|script| {
        let call = Dblock::shell(script).env("DBLOCK_URL", server.url(0));
        call.env(PASSWORD_VARIABLE, PASSWORD)
    });
}

#[test]
fn on_etcd() {
    works_at(&Etcd::start(&[]).url());
}

mod timing {
    use super::{ZooKeeper, works_at};

    #[test]
    fn on_zookeeper() {
        works_at(&ZooKeeper::start().url("locks"));
    }
}

#[test]
fn the_keeper_holds_no_pipe_of_the_caller() {
    let store = TestStore::embedded();
    // Each command substitution, and `yes`, ends only when no other process holds its pipe.
    let script = "all=$(yes | dblock acquire --key k --while-pid $$ 2>&1 7>&1) || exit
                  dblock check k --owner \"$all\"";
    store.shell(script).run().code(0);
}

#[test]
fn a_signal_to_the_scripts_group_leaves_the_keeper_to_release() {
    let store = TestStore::embedded();
    for signal in [Signal::SIGINT, Signal::SIGHUP, Signal::SIGKILL] {
        let held = hold(&|it| store.shell(it), "--ttl 1h", IDLE);
        // As from a service manager, which signals every process.
        held.keeper.signal(Signal::SIGTERM);
        let group = Pid::from_raw(held.script.process().pid());
        killpg(group, signal).expect("the group is there");
        await_end(held.keeper);
        store.assert_free("k");
    }
    let history = store.shell("dblock history k --json").run().json();
    let outcomes = history.as_array().expect("entries").iter();
    let outcomes: Vec<_> = outcomes.map(|entry| &entry["outcome"]).collect();
    assert_eq!(outcomes, ["released"; 3]);
}

#[test]
fn the_script_is_signalled_before_an_unrenewed_lease_expires() {
    let store = TestStore::on_server();
    let (url, proxy) = store.proxy();
    let shell = |script: &str| store.shell(script).env("DBLOCK_URL", &url);
    let held = hold(&shell, "--ttl 4s", IDLE);
    store.wait_for_renewal("k");
    proxy.hold();
    await_end(held.script.process());
    let left = store.left_ms("k");
    assert_promise!(left > 0, "the signal came {left} ms before the expiry");
    let ended = held.script.wait().signal(Signal::SIGTERM);
    ended.says(&["not renewed in time"]);
    await_end(held.keeper);
}

#[test]
fn a_revoked_lease_keeps_others_out_while_the_script_cleans_up() {
    let store = TestStore::embedded();
    let gate = store.gate();
    let clean_up = format!("stop() {{ echo stopping; {}; exit 3; }}", gate.wait());
    let rest = format!("{clean_up}; trap stop TERM; echo ready; {IDLE}");
    let mut held = hold(&|it| store.shell(it), "--ttl 9s", &rest);
    held.script.lines(2);
    let force = store.shell("dblock force-release k --yes").start();
    held.script.lines(3);
    store.run("k").job("true").run().code(75);
    gate.open();
    held.script.wait().code(3);
    force.wait().code(0);
    let history = store.shell("dblock history k --json").run().json();
    assert_eq!(history[0]["outcome"], "revoked", "{history}");
}

#[test]
fn a_hook_replaces_the_signal() {
    let store = TestStore::embedded();
    let hook = "echo $DBLOCK_KEY $DBLOCK_OUTCOME $DBLOCK_OWNER ${DBLOCK_PASSWORD-hidden}; exit 4";
    let shell = |script: &str| store.shell(script).env(PASSWORD_VARIABLE, PASSWORD);
    let held = hold(&shell, &format!("--ttl 3s --on-lost '{hook}'"), IDLE);
    let thief = store.steal("k");
    await_end(held.keeper);
    assert_eq!(store.row("k").owner, thief.owner);
    held.script.signal(Signal::SIGKILL);
    held.script.wait().signal(Signal::SIGKILL).says(&[
        &format!("k lost {} hidden\n", held.owner),
        "the --on-lost command failed: it exited with 4",
    ]);
}

#[test]
fn only_a_release_counts_as_a_success() {
    let store = TestStore::embedded();
    let held = hold(&|it| store.shell(it), "--once-per 1h", IDLE);
    held.script.signal(Signal::SIGKILL);
    await_end(held.keeper);
    let script = "o=$(dblock acquire --key k --once-per 1h --while-pid $$) &&
                  dblock release k --owner $o";
    store.shell(script).run().code(0).quiet();
    store.shell(script).run().code(75);
}

#[test]
fn another_user_cannot_dismiss_the_keeper() {
    let store = TestStore::embedded();
    let stranger = match users::as_a_user(&store) {
        Ok(call) => call,
        Err(why) => return skipped(&why),
    };
    let held = hold(&|it| store.shell(it), "--ttl 3s", IDLE);
    let release = ["dblock", "release", "k", "--owner", &held.owner];
    stranger.args(release).run().code(0);
    held.script.wait().signal(Signal::SIGTERM);
    await_end(held.keeper);
}

#[test]
fn the_wait_ends_with_the_process() {
    let store = TestStore::embedded();
    store.shell("dblock acquire -k k --ttl 1h").run().code(0);
    let process = Dblock::shell(IDLE).start();
    // Signals that the script ignores must not matter.
    let acquire = "trap '' TERM ALRM; exec dblock acquire -k k --wait --verbose --while-pid";
    let waiter = store.shell(&format!("{acquire} {}", process.pid())).start();
    wait::until("the wait to begin", || {
        wait::check(waiter.facts().contains("waiting"), waiter.facts())
    });
    let keeper = keeper_of(&waiter).expect("a keeper");
    process.signal(Signal::SIGKILL);
    let ended = format!("process {} has exited", process.pid());
    waiter.wait().code(64).stdout("").says(&[&ended]);
    await_end(keeper);
}

#[test]
fn a_lock_that_is_not_handed_out_leaves_no_keeper() {
    let store = TestStore::embedded();
    let acquire = "dblock acquire --key k --ttl 1h --while-pid $$";
    for (failing, status) in [
        (format!("{acquire} >/dev/full"), "70"),
        (format!("dblock acquire -k k >/dev/null && {acquire}"), "75"),
    ] {
        let mut script = store.shell(&format!("{failing}; echo $?; {IDLE}")).start();
        assert_eq!(script.lines(1), [status]);
        keeper_of(&script).into_iter().for_each(await_end);
        script.assert_running();
    }
}

#[test]
fn an_unusable_pid_is_refused_before_the_lock_is_taken() {
    let store = TestStore::embedded();
    store.run("k").job("true").run().code(0);
    for (pid, why) in [
        ("0", "must be a process id"),
        ("-1", "must be a process id"),
        ("''", "must be a process id"),
        // Above the kernel's highest limit for pids.
        ("4194305", "there is no such process"),
        ("$$", "dblock itself"),
    ] {
        let call = store.shell(&format!("exec dblock acquire -k k --while-pid={pid}"));
        call.run().code(64).stdout("").one_line(&[why]);
    }
    match users::as_a_user(&store) {
        Ok(stranger) => {
            let process = Dblock::shell(IDLE).start();
            let call = stranger.args(["dblock", "acquire", "-k", "k", "--while-pid"]);
            let refused = call.arg(process.pid().to_string()).run().code(64);
            refused.one_line(&["not allowed to signal"]);
        }
        Err(why) => skipped(&why),
    }
    store.assert_free("k");
}
