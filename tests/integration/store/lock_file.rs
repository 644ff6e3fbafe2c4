//! The embedded store's file: who may open it, and what happens to locks if it has a second name,
//! is deleted, or is on a full disk.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;

use nix::unistd::geteuid;

use crate::support::dblock::Dblock;
use crate::support::kernel::compile;
use crate::support::outcome::status;
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::wait;

/// Returns a script with its own mount and time namespaces; its arguments follow, from `$0` on.
/// Fails unless the tests may create them.
fn in_namespaces(store: &TestStore<'_>, options: &str, script: &str) -> Result<Dblock, String> {
    if !geteuid().is_root() {
        return Err("only root can make namespaces".to_owned());
    }
    let unshare = format!("exec unshare {options} sh -c \"$@\"");
    let tried = store.shell(&unshare).args(["sh", "true"]).run();
    match status(&tried) {
        0 => Ok(store.shell(&unshare).args(["sh", script])),
        _ => Err(format!("no namespaces: {}", tried.stderr)),
    }
}

fn mode(path: &Path) -> u32 {
    let found = fs::metadata(path).expect("it is there");
    found.permissions().mode() & 0o777
}

#[test]
fn other_users_cannot_open_the_file() {
    let store = TestStore::embedded();
    let folder = store.file("new");
    let file = |name: &str| folder.join(name);
    let files = ["locks.db", "locks.db-wal", "locks.db-shm"].map(file);
    let url = format!("sqlite:{}", files[0].display());
    let run = || {
        let run = store.run("k").args(["--url", &url, "--", "true"]);
        run.run().code(0).quiet();
    };
    run();
    assert_eq!(mode(&folder), 0o700);
    assert_eq!(files.each_ref().map(|file| mode(file)), [0o600; 3]);
}

#[test]
fn a_monitoring_account_reads_it_if_its_mode_allows() {
    if !geteuid().is_root() {
        return skipped("only root can be somebody else");
    }
    let store = TestStore::embedded();
    store
        .dblock()
        .args(["acquire", "--key", "k", "--ttl", "1h"])
        .run()
        .code(0);
    // Without its capabilities, root is subject to file permissions like any other user.
    let monitor = |command: &str| {
        store
            .shell(&format!(
                "exec setpriv --bounding-set -all dblock {command}"
            ))
            .run()
    };
    let change = |how: &str| {
        store
            .shell(&format!("{how} \"${{DBLOCK_URL#sqlite:}}\"*"))
            .run()
            .code(0)
    };
    change("chown 65534");
    monitor("status k")
        .code(78)
        .one_line(&["mode to 640", "can block"]);
    change("chmod 640");
    store.run("j").job("true").run().code(0).quiet();
    for command in [
        "status k",
        "status --check --max-age 1h j",
        "metrics j",
        "history",
    ] {
        monitor(command).code(0).quiet();
    }
    monitor("run --key j -- true")
        .code(78)
        .one_line(&["read-only"]);
}

#[test]
fn other_boot_id_alone_does_not_count_as_a_reboot() {
    let store = TestStore::embedded();
    let script = "cat /proc/sys/kernel/random/uuid >\"$0\" && \
                  mount --bind \"$0\" /proc/sys/kernel/random/boot_id && exec dblock \"$@\"";
    let elsewhere = |arguments: &[&str]| {
        let call = in_namespaces(&store, "--mount", script)?;
        Ok::<_, String>(call.arg(store.file("boot-id")).args(arguments).run())
    };
    let run = ["run", "--key", "k", "--", "true"];
    let gate = store.gate();
    let holder = store.run("k").args(["--ttl", "30s"]).hold(&gate.wait());
    match elsewhere(&run) {
        Ok(output) => output.code(75).one_line(&["has been held for"]),
        Err(why) => return skipped(&why),
    };
    let elsewhere = |arguments: &[&str]| elsewhere(arguments).expect("it could be done before");
    // The wall clock has been set, which must not matter.
    store.query("UPDATE dblock_lock SET acquired_at = acquired_at - 3600000");
    elsewhere(&run).code(75);
    gate.open();
    holder.wait().code(0).quiet();
    elsewhere(&run).code(0).quiet();

    // A lease from `acquire` has no process to vouch for it.
    let acquire = ["acquire", "--key", "k", "--ttl", "1m"];
    let owner = store.dblock().args(acquire).run().code(0);
    elsewhere(&run).code(75);
    let renew = ["renew", "--key", "k", "--owner", owner.text().trim()];
    elsewhere(&renew).code(0);
    elsewhere(&["release", "--key", "k", "--owner", owner.text().trim()]).code(0);
    store.assert_free("k");

    let holder = store
        .run("k")
        .args(["--ttl", "4s"])
        .hold(&store.gate().wait());
    elsewhere(&["force-release", "--yes", "k"]).code(0);
    holder.wait().code(76);
}

#[test]
fn time_namespace_does_not_expire_leases() {
    let store = TestStore::embedded();
    let gate = store.gate();
    let holder = store.run("k").args(["--ttl", "30s"]).hold(&gate.wait());
    for shift in ["100000", "-1"] {
        let options = format!("--time --boottime {shift} --fork");
        match in_namespaces(&store, &options, "exec dblock run --key k -- true") {
            Ok(run) => run.run().code(75).one_line(&["has been held for"]),
            Err(why) => return skipped(&why),
        };
    }
    gate.open();
    holder.wait().code(0).quiet();
}

#[test]
fn it_is_refused_without_its_folder() {
    let store = TestStore::embedded();
    let gate = store.gate();
    let holder = store.run("k").args(["--ttl", "30s"]).hold(&gate.wait());
    let script = "mkdir \"$1\" && touch \"$1/locks.db\" && mount --bind \"$0\" \"$1/locks.db\" && \
                  exec dblock run --url \"sqlite:$1/locks.db\" --key k -- true";
    let run = match in_namespaces(&store, "--mount", script) {
        Ok(run) => run.arg(store.file("locks.db")).arg(store.file("other")),
        Err(why) => return skipped(&why),
    };
    run.run().code(78).one_line(&["mount the directory"]);
    gate.open();
    holder.wait().code(0).quiet();
}

/// A library that reports `TYPE` as the type of every file system.
const FALSE_FILE_SYSTEM: &str = r"
#define _GNU_SOURCE
#include <sys/vfs.h>

int fstatfs64(int file, struct statfs64 *facts) {
    *facts = (struct statfs64){.f_type = TYPE};
    return 0;
}
";

#[test]
fn it_is_refused_on_a_file_system_that_hosts_share() {
    const EXT4: u32 = 0xef53;
    const NFS: u32 = 0x6969;
    let store = TestStore::embedded();
    let library = store.file("file-system.so");

    let run_on = |file_system| {
        let options = ["-shared", "-fPIC", &format!("-DTYPE={file_system}")];
        compile(FALSE_FILE_SYSTEM, &options, &library);
        store.run("k").env("LD_PRELOAD", &library).job("true").run()
    };

    run_on(EXT4).code(0);
    run_on(NFS).code(78).one_line(&["NFS", "local directory"]);
}

#[test]
fn a_link_to_it_is_the_same_lock() {
    let store = TestStore::embedded();
    let gate = store.gate();
    let holder = store.run("k").args(["--ttl", "30s"]).hold(&gate.wait());
    let link = store.file("link.db");
    symlink(store.file("locks.db"), &link).expect("a link");
    let url = format!("sqlite:{}", link.display());
    let run = |options: &[&str]| store.run("k").args(["--url", &url]).args(options);
    run(&["--", "true"]).run().code(75);
    let waiter = run(&["--wait", "--quiet", "--", "true"]).start();
    gate.open();
    holder.wait().code(0).quiet();
    waiter.wait().code(0);
}

/// Deletes the file, with those that SQLite keeps beside it.
fn delete(store: &TestStore<'_>) {
    for name in ["locks.db", "locks.db-wal", "locks.db-shm"] {
        fs::remove_file(store.file(name)).expect("it was there");
    }
}

#[test]
fn holder_restores_its_lease_in_a_deleted_file() {
    let store = TestStore::embedded();
    let gate = store.gate();
    let holder = store.run("k").args(["--ttl", "6s"]).hold(&gate.wait());
    let before = store.row("k");
    delete(&store);
    wait::until("the lock to be there again", || {
        let rows = store.rows("k");
        rows.first().map(drop).ok_or_else(|| holder.facts())
    });
    let after = store.row("k");
    assert_eq!((after.owner, after.token), (before.owner, before.token));
    let run = || store.run("k").args(["--", "true"]).run();
    run().code(75).one_line(&["has been held for"]);
    gate.open();
    holder.wait().code(0).quiet();
    run().code(0).quiet();
}

#[test]
fn a_holder_stops_if_it_is_deleted_and_the_key_is_granted_again() {
    let store = TestStore::embedded();
    let first = store
        .run("k")
        .args(["--ttl", "20s"])
        .hold(&store.gate().wait());
    delete(&store);
    // Before the first one renews its lease, which is after a third of it.
    let gate = store.gate();
    let second = store.run("k").args(["--ttl", "30s"]).hold(&gate.wait());
    first.wait().code(76).one_line(&["\"k\" was lost"]);
    gate.open();
    second.wait().code(0).quiet();
    store.assert_free("k");
}

#[test]
fn timing_a_full_disk_ends_no_job() {
    let store = TestStore::embedded();
    let script = r#"
        mount -t tmpfs -o size=8m none "$0" && cd "$0" || exit 99
        export DBLOCK_URL=sqlite:locks.db
        dblock run --key k --ttl 4s -- sh -c 'cat /dev/zero >log 2>/dev/null; sleep 6; echo ended' || exit
        dblock run --key k -- echo another || exit
        owner=$(dblock acquire --key k) || exit
        # More than the log has before its pages are moved.
        for renewal in $(seq 150); do dblock renew --key k --owner "$owner" || exit; done
        dblock release --key k --owner "$owner"
    "#;
    let mounted = store.file("mounted");
    fs::create_dir(&mounted).expect("a folder");
    match in_namespaces(&store, "--mount", script) {
        Ok(run) => drop(run.arg(&mounted).run().code(0).stdout("ended\nanother\n")),
        Err(why) => skipped(&why),
    }
}

#[test]
fn no_job_starts_on_a_disk_without_room_for_its_renewals() {
    let store = TestStore::embedded();
    let script = r#"
        mount -t tmpfs -o size=512k none "$0" && cd "$0" || exit 99
        export DBLOCK_URL=sqlite:locks.db
        dblock init || exit
        dblock run --key k --connect-timeout 1s -- echo small
        mount -o remount,size=8m "$0" || exit 99
        dblock run --key k -- echo large
    "#;
    let mounted = store.file("mounted");
    fs::create_dir(&mounted).expect("a folder");
    match in_namespaces(&store, "--mount", script) {
        Ok(run) => drop(run.arg(&mounted).run().code(0).stdout("large\n")),
        Err(why) => skipped(&why),
    }
}

#[test]
fn a_failure_that_a_full_disk_keeps_out_of_the_history_is_reported() {
    let store = TestStore::embedded();
    let script = r#"
        mount -t tmpfs -o size=8m none "$0" && cd "$0" || exit 99
        export DBLOCK_URL=sqlite:$0/locks.db
        dblock run --key k -- sh -c 'cat /dev/zero >log 2>/dev/null; true' || exit
        # The file has some empty pages left, which entries with long, wide texts use up sooner.
        long=$(printf '🔒%.0s' $(seq 240))
        for round in $(seq 1000); do
            said=$(dblock run --key k --note "$long" -- false "$long" 2>&1)
            [ -z "$said" ] || break
        done
        echo "$said" >&2
        # This host cannot remember its mail either, so it must send none.
        XDG_STATE_HOME=$0 TMPDIR=$0 dblock run --key k -- false
        [ $? = 1 ]
    "#;
    let mounted = store.file("mounted");
    fs::create_dir(&mounted).expect("a folder");
    let run = match in_namespaces(&store, "--mount", script) {
        Ok(run) => run.arg(&mounted).env("XDG_STATE_HOME", store.file("state")),
        Err(why) => return skipped(&why),
    };
    run.run_long()
        .code(0)
        .one_line(&["no space to record the run"]);
}

#[test]
fn a_limit_on_the_size_of_files_is_not_reported_as_a_full_disk() {
    let store = TestStore::embedded();
    let script = "ulimit -f 128; exec dblock run --key k -- false";
    store.shell(script).run().code(1).quiet();
}

#[test]
fn a_file_system_without_a_size_keeps_a_history() {
    let store = TestStore::embedded();
    let script = r#"
        mount -t ramfs none "$0" || exit 99
        export DBLOCK_URL=sqlite:$0/locks.db
        dblock run --key k --note recorded -- false
        dblock history k --json | grep -q recorded
    "#;
    let mounted = store.file("mounted");
    fs::create_dir(&mounted).expect("a folder");
    let run = match in_namespaces(&store, "--mount", script) {
        Ok(run) => run.arg(&mounted),
        Err(why) => return skipped(&why),
    };
    run.run().code(0).quiet();
}

#[test]
fn missing_boot_id_is_reported() {
    let store = TestStore::embedded();
    let script = "mount -t proc -o subset=pid none /proc && exec dblock \"$0\" \"$@\"";
    let call = || in_namespaces(&store, "--mount", script);
    match call() {
        Ok(run) => run.args(["run", "--key", "k", "--", "true"]).run(),
        Err(why) => return skipped(&why),
    }
    .code(78)
    .one_line(&["boot_id", "ProcSubset"]);
    let doctor = call().expect("it could be done before").arg("doctor").run();
    let text = doctor.code(78).text().to_owned();
    assert!(
        text.contains("ProcSubset") && !text.contains("init"),
        "{text}"
    );
}

#[test]
fn corrupt_file_fails_at_once() {
    let store = TestStore::embedded();
    let run = || store.run("k").args(["--every", "1d"]).job("true").run();
    run().code(0);
    let path = store.file("locks.db");
    let file = rusqlite::Connection::open(&path).expect("it is there");
    file.execute_batch("PRAGMA wal_checkpoint(TRUNCATE)")
        .expect("an empty log");
    drop(file);
    let mut pages = fs::read(&path).expect("it is there");
    pages[4096..].fill(0xaa);
    fs::write(&path, pages).expect("a file");
    run()
        .code(78)
        .one_line(&["is damaged", "move the file aside"]);
    delete(&store);
    run().code(0);
}

#[test]
fn a_paused_writer_is_named() {
    // F_SETLK of SQLite's write lock, which is byte 120 of the index.
    const WRITER: &str = r#"$| = 1; open F, "+<", shift or die; $lock = pack "s s x4 q q x8", 1, 0, 120, 1;
        1 until fcntl F, 6, $lock; print "$$\n"; kill STOP => $$"#;
    let store = TestStore::embedded();
    let _holder = store
        .run("k")
        .args(["--ttl", "10m"])
        .hold(&store.gate().wait());
    let writer = store.shell("exec perl -e \"$0\" \"$1\"").arg(WRITER);
    let mut writer = writer.arg(store.file("locks.db-shm")).start();
    let paused = writer.job();
    paused.wait_until_stopped();
    let block = store
        .dblock()
        .args(["block", "k", "--connect-timeout", "1s"]);
    block
        .run()
        .code(69)
        .one_line(&[&format!("process {} was paused", paused.pid())]);
}
