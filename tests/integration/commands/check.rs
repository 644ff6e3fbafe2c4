//! `dblock check` inside a job. It answers from the enclosing dblock's lease file, without the
//! network, and never succeeds if that dblock is dead, stopped, or has lost the lease.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use nix::sys::signal::Signal::{SIGCONT, SIGKILL, SIGSTOP};
use nix::unistd::geteuid;

use crate::support::dblock::{Dblock, PROGRAM};
use crate::support::faketime::FalseClock;
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::users::as_a_user;
use crate::support::{assert_promise, on_one_store, on_sql_stores, wait};

on_sql_stores!(
    the_lease_goes_on_with_each_renewal,
    explicit_key_and_owner_ask_the_store,
);
on_one_store!(
    inside_a_job_no_options_and_no_store_are_needed,
    fails_if_too_little_time_is_left,
    fails_before_a_lost_job_gets_term,
    timing_fails_when_dblock_is_stopped_beyond_the_lease,
    fails_when_dblock_is_killed,
    fails_after_the_run,
);

/// Prints a job's variables for [`outside`], and keeps the job running.
fn shown(store: &TestStore, ttl: &str, job: &str) -> Dblock {
    let job = format!("echo $$; echo \"$DBLOCK_HELD\"; echo \"$DBLOCK_LEASE\"; {job}");
    store.run("k").args(["--ttl", ttl]).job(&job)
}

/// Calls `check` with the variables that a job has printed, so that it can run after the job has
/// died.
fn outside(held: &str) -> Dblock {
    let owner = held.split(':').nth(1).expect("an owner id");
    Dblock::unconfigured()
        .arg("check")
        .env("DBLOCK_KEY", "k")
        .env("DBLOCK_OWNER", owner)
        .env("DBLOCK_HELD", held)
}

fn inside_a_job_no_options_and_no_store_are_needed(store: &TestStore) {
    // The URL is not in the job's environment, and a store configured there is not queried.
    store
        .run("k")
        .job("dblock check && DBLOCK_URL=mysql://nobody@127.0.0.1:1/none dblock check -v")
        .run()
        .code(0)
        .stdout("")
        .one_line(&["\"k\" is held, ", "s left"]);
    let bare = "env -i \"$0\" check; echo $?; env -u DBLOCK_HELD \"$0\" check; echo $?";
    store
        .run("k")
        .args(["--", "sh", "-c", bare, PROGRAM])
        .run()
        .code(0)
        .stdout("64\n78\n")
        .says(&["not inside a job", "DBLOCK_HELD", "no store is configured"]);
    // Without it, the configured store is queried.
    store
        .run("k")
        .args(["--pass-credentials", "--"])
        .args(["env", "-u", "DBLOCK_HELD", PROGRAM, "check"])
        .run()
        .code(0)
        .quiet();
}

fn fails_if_too_little_time_is_left(store: &TestStore) {
    store
        .run("k")
        .args(["--ttl", "60s"])
        .job("dblock check --min-left 30 && exec dblock check --min-left 2m")
        .run()
        .code(77)
        .one_line(&["\"k\" has only ", "s left"]);
}

/// The value of a line in the job's lease file.
#[track_caller]
fn line(lease: &str, name: &str) -> String {
    let text = fs::read_to_string(lease).expect("the lease's file can be read");
    let mut values = text.lines().filter_map(|line| line.split_once(' '));
    let found = values.find(|(other, _)| *other == name);
    found
        .unwrap_or_else(|| panic!("no {name} in {text}"))
        .1
        .to_owned()
}

fn the_lease_goes_on_with_each_renewal(store: &TestStore) {
    let gate = store.gate();
    let mut running = shown(store, "3s", &gate.wait()).start();
    let lines = running.lines(3);
    let lease = &lines[2];
    let row = store.row("k");
    assert_eq!(line(lease, "key"), "k");
    assert_eq!(line(lease, "owner"), row.owner);
    assert_eq!(line(lease, "token"), row.token.to_string());
    assert_eq!(line(lease, "state"), "held");
    let first: u64 = line(lease, "expires_ms").parse().expect("a number");
    wait::until("a renewal to show", || {
        let now: u64 = line(lease, "expires_ms").parse().expect("a number");
        wait::check(now > first, running.facts())
    });
    // No read ever sees a partial update.
    assert_eq!(
        fs::write(lease, "").map_err(|error| error.raw_os_error()),
        Err(Some(1))
    );
    outside(&lines[1]).run().code(0).quiet();
    gate.open();
    running.wait().code(0).quiet();
}

fn fails_before_a_lost_job_gets_term(store: &TestStore) {
    let job = "trap 'dblock check; echo $?; exit' TERM; until false; do sleep 0.05; done";
    let mut running = shown(store, "3s", job).start();
    running.lines(3);
    store.steal("k");
    wait::until("the job's answer", || {
        let lines = running.lines(4);
        wait::check(lines[3] == "77", lines.join("\n"))
    });
    running
        .wait()
        .code(76)
        .says(&["\"k\" was lost, and its job is being stopped"]);
}

fn timing_fails_when_dblock_is_stopped_beyond_the_lease(store: &TestStore) {
    let mut running = shown(store, "2s", "sleep 60").start();
    let held = running.lines(3).remove(1);
    let job = running.job();
    outside(&held).run().code(0).quiet();
    running.signal(SIGSTOP);
    running.process().wait_until_stopped();
    let said = wait::until("the lease to run out", || {
        let left = store.left_ms("k");
        let output = outside(&held).run();
        if output.stderr.is_empty() {
            assert!(left > 0, "yes, and it had expired {} ms before", -left);
            return Err(running.facts());
        }
        Ok(output.code(77))
    });
    said.one_line(&["\"k\" has expired: dblock did not renew it in time"]);
    assert_promise!(!job.is_alive(), "the job was killed before");
    running.signal(SIGCONT);
    running.wait().code(76);
}

fn fails_when_dblock_is_killed(store: &TestStore) {
    let mut running = shown(store, "60s", "sleep 60").start();
    let held = running.lines(3).remove(1);
    running.job();
    outside(&held).run().code(0).quiet();
    running.signal(SIGKILL);
    // Killed but not yet reaped: a zombie.
    let said = wait::until("the answer to change", || {
        let output = outside(&held).run();
        if output.stderr.is_empty() {
            return Err(running.facts());
        }
        Ok(output.code(77))
    });
    let words = ["\"k\" is not held: its dblock process has exited"];
    said.one_line(&words);
    running.wait().signal(SIGKILL);
    outside(&held).run().code(77).one_line(&words);
}

fn fails_after_the_run(store: &TestStore) {
    let (go, answer) = (store.file("go"), store.file("answer"));
    // It leaves the job's group and outlives the run.
    let daemon = format!(
        "until [ -e '{}' ]; do sleep 0.05; done; dblock check 2>/dev/null; echo $? >'{}'",
        go.display(),
        answer.display()
    );
    let job = "setsid sh -c \"$0\" >/dev/null 2>&1 & echo \"$DBLOCK_HELD\"";
    let run = store.run("k").args(["--", "sh", "-c", job, &daemon]);
    let output = run.run().code(0).quiet();
    let held = output.text().trim().to_owned();
    fs::write(&go, "").expect("a file");
    let found = wait::until("the daemon's answer", || {
        let text = fs::read_to_string(&answer).unwrap_or_default();
        if text.ends_with('\n') {
            Ok(text)
        } else {
            Err(text)
        }
    });
    assert_eq!(found, "77\n");
    outside(&held).run().code(77).one_line(&["has exited"]);
    // The same number, another lease.
    let gate = store.gate();
    let mut next = shown(store, "30s", &gate.wait()).start();
    let new = next.lines(3).remove(1);
    let mut fields: Vec<&str> = new.split(':').collect();
    fields[1] = held.split(':').nth(1).expect("an owner id");
    outside(&fields.join(":"))
        .run()
        .code(77)
        .one_line(&["has exited"]);
    gate.open();
    next.wait().code(0).quiet();
}

fn explicit_key_and_owner_ask_the_store(store: &TestStore) {
    let gate = store.gate();
    let mut running = shown(store, "60s", &gate.wait()).start();
    let held = running.lines(3).remove(1);
    let owner = store.row("k").owner;
    store.steal("k");
    // dblock does not know yet; the store does.
    outside(&held).run().code(0).quiet();
    outside(&held)
        .args(["--url", &store.url()])
        .env("DBLOCK_PASSWORD", crate::support::PASSWORD)
        .run()
        .code(77)
        .one_line(&["thief-host"]);
    store
        .dblock()
        .args(["check", "--key", "k", "--owner", &owner])
        .run()
        .code(77)
        .one_line(&["thief-host"]);
    gate.open();
    running.wait().code(0);
}

#[test]
fn unreadable_lease_file_falls_back_to_the_store() {
    let store = TestStore::embedded();
    let gate = store.gate();
    let mut running = shown(&store, "60s", &gate.wait()).start();
    let held = running.lines(3).remove(1);
    let owner = held.split(':').nth(1).expect("an owner id").to_owned();
    let call = |store: &TestStore| {
        let call = as_a_user(store)?;
        Ok::<_, String>(
            call.args([PROGRAM, "check"])
                .env("DBLOCK_KEY", "k")
                .env("DBLOCK_OWNER", &owner)
                .env("DBLOCK_HELD", &held),
        )
    };
    match call(&store) {
        Err(why) => skipped(&why),
        Ok(check) => {
            check
                .arg("-v")
                .run()
                .code(0)
                .says(&["Permission denied", "asking the store"]);
            let check = call(&store).expect("as before").env_remove("DBLOCK_URL");
            check
                .run()
                .code(78)
                .one_line(&["Permission denied", "no store is configured"]);
            // setpriv(1) keeps the previous user's HOME. The error must not blame only that.
            let config = store.file("home/.config/dblock/config.toml");
            fs::create_dir_all(config).expect("a folder that is no file");
            let check = call(&store).expect("as before").env_remove("DBLOCK_URL");
            check
                .env("HOME", store.file("home"))
                .run()
                .code(78)
                .one_line(&[
                    "cannot read the lease file",
                    "Permission denied",
                    "config.toml",
                ]);
        }
    }
    gate.open();
    running.wait().code(0).quiet();
}

#[test]
fn lease_file_is_not_trusted_in_another_pid_namespace() {
    let store = TestStore::embedded();
    let script = "unshare --user --map-root-user --pid --fork --mount-proc true 2>/dev/null \
                  || { echo skipped; exit; }; \
                  unshare --user --map-root-user --pid --fork --mount-proc dblock check; echo $?";
    let output = store.run("k").job(script).run().code(0);
    if output.text() == "skipped\n" {
        skipped("no pid namespace can be made here");
        return;
    }
    output
        .stdout("78\n")
        .says(&["another pid or time namespace"]);
}

#[test]
fn invalid_variable_is_an_error() {
    let held = format!("k:{}:1:2:3:x", crate::support::store::THIEF);
    outside(&held).run().code(78).one_line(&["DBLOCK_HELD"]);
}

/// Returns the document's code blocks in one language.
fn blocks(language: &str) -> Vec<String> {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/reference/fencing.md");
    let text = fs::read_to_string(path).expect("the document is there");
    let blocks = text.split("```").skip(1).step_by(2);
    let own = blocks.filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n'));
    own.map(str::to_owned).collect()
}

/// Runs one of the documented readers in each state of the lease.
fn reader_of_the_document(reader: &str, words: &[&str]) {
    let store = TestStore::embedded();
    let gate = store.gate();
    let job = format!("env | grep ^DBLOCK_; {}", gate.wait());
    let mut running = store.run("k").args(["--ttl", "4s"]).job(&job).start();
    let lines = running.lines(7);
    let ask = || {
        let mut call = Dblock::program("/usr/bin/env").args(words).arg(reader);
        for (name, value) in lines.iter().filter_map(|line| line.split_once('=')) {
            call = call.env(name, value);
        }
        call.run().code(0).quiet().text().to_owned()
    };
    assert_eq!(ask(), "yes\n");
    running.signal(SIGSTOP);
    wait::until("the lease to run out", || {
        let left = store.left_ms("k");
        let answer = ask();
        if answer == "no\n" {
            return Ok(());
        }
        assert!(left > 0, "yes, and it had expired {} ms before", -left);
        Err(answer)
    });
    running.signal(SIGKILL);
    running.wait().signal(SIGKILL);
    assert_eq!(ask(), "no\n");
}

#[test]
fn documented_shell_reader_works() {
    let blocks = blocks("sh");
    let reader = blocks.iter().find(|block| block.starts_with("held()"));
    let reader = reader.expect("a function").clone() + "if held; then echo yes; else echo no; fi";
    reader_of_the_document(&reader, &["sh", "-c"]);
}

#[test]
fn documented_python_reader_works() {
    if !std::path::Path::new("/usr/bin/python3").exists() {
        skipped("there is no Python here");
        return;
    }
    let reader = blocks("python").concat() + "\nprint('yes' if held() else 'no')";
    reader_of_the_document(&reader, &["python3", "-c"]);
}

#[test]
fn timing_the_time_of_day_changes_no_answer() {
    const A_YEAR_MS: i64 = 366 * 86_400_000;
    let clock = FalseClock::new();
    let store = TestStore::embedded();
    let run = shown(&store, "2s", "sleep 60");
    let mut running = clock.on_the_host_of(run).start();
    let held = running.lines(3).remove(1);
    running.job();
    for offset in [A_YEAR_MS, -A_YEAR_MS] {
        clock.set_offset_ms(offset);
        store.wait_for_renewal("k");
        clock.on_the_host_of(outside(&held)).run().code(0).quiet();
    }
    running.signal(SIGSTOP);
    wait::until("the lease to run out", || {
        let output = clock.on_the_host_of(outside(&held)).run();
        if output.stderr.is_empty() {
            return Err(running.facts());
        }
        Ok(output.code(77))
    });
    clock.set_offset_ms(-2 * A_YEAR_MS);
    let output = clock.on_the_host_of(outside(&held)).run();
    output.code(77).one_line(&["expired"]);
    running.signal(SIGCONT);
    running.wait().code(76);
}

/// The job reads the file through dblock's `/proc/PID/fd`, which the kernel opens to the user's
/// other processes only while dblock is dumpable.
#[test]
fn a_job_without_any_rights_can_check() {
    if !geteuid().is_root() {
        return skipped("only root can give up its rights");
    }
    let folder = tempfile::tempdir_in("/tmp").expect("a folder");
    // Regardless of the umask.
    fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o777)).expect("chmod");
    let program = folder.path().join("dblock");
    fs::copy(PROGRAM, &program).expect("the program can be copied");
    let url = format!("sqlite:{}", folder.path().join("locks.db").display());
    let script = format!("{} check --min-left 1s", program.display());
    Dblock::program("setpriv")
        .args(["--reuid", "65534", "--regid", "65534", "--clear-groups"])
        .arg("--inh-caps=-all")
        .arg(&program)
        .args(["run", "--key", "k", "--url", &url])
        .job(&script)
        .cwd(folder.path())
        .run()
        .code(0);
}
