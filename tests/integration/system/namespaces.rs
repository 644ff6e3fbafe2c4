//! dblock in its own namespaces: as a container's init, with a restricted or missing `/proc`, and
//! where it can be killed by name without harming the rest of the machine. These tests need root.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::thread;
use std::time::Duration;

use nix::libc;
use nix::unistd::geteuid;

use crate::support::assert_promise;
use crate::support::dblock::Dblock;
use crate::support::jobs::quoted;
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::users::set_user_id_root;

/// Returns whether the tests may make a pid namespace, and reports a skip if not.
fn may_make_containers() -> bool {
    let is_root = geteuid().is_root();
    if !is_root {
        skipped("only root can make a process namespace");
    }
    is_root
}

/// Returns a shell script that runs as init of a new pid namespace, with the test's directory in
/// `$0`. Any processes that it leaves are killed.
fn in_a_container(store: &TestStore<'_>, script: &str) -> Option<Dblock> {
    if !may_make_containers() {
        return None;
    }
    // In a file, so that no command line holds what the script looks for.
    let (file, files) = (store.file("script"), store.file("files"));
    fs::write(&file, script).expect("a file for the script");
    fs::create_dir(&files).expect("a folder for the script's files");
    let open = fs::Permissions::from_mode(0o777);
    fs::set_permissions(&files, open).expect("chmod");
    let (file, files) = (file.display().to_string(), files.display().to_string());
    let call = format!(
        "exec unshare --pid --fork --mount-proc --kill-child sh -c \"$(cat {})\" {}",
        quoted(&file),
        quoted(&files)
    );
    Some(store.shell(&call))
}

/// A setgid program, like `ssh-agent`: `/proc` shows it as root's.
const HIDDEN: &str =
    r#"cp "$(command -v sleep)" "$0/hidden"; chgrp 1 "$0/hidden"; chmod 2755 "$0/hidden""#;

/// Calls dblock as a user who may not see the processes of others.
const AS_NOBODY: &str = "mount -o remount,hidepid=2 /proc; \
    nobody() { HOME=$0 setpriv --reuid 65534 --regid 65534 --clear-groups \
    --inh-caps -all,+dac_override --ambient-caps -all,+dac_override \"$@\"; }";

/// Killing dblock by name spares the helpers, which then kill the job.
#[test]
fn timing_the_job_dies_when_dblock_is_killed_by_its_name() {
    const WAYS: [&str; 5] = [
        "pkill -9 dblock",
        "kill -9 $(pidof dblock)",
        "kill -9 $(pgrep dblock)",
        "pkill -9 -f 'dblock run'",
        "ps ax -o pid,args | grep '[d]block run' | awk '{print $1}' | xargs kill -9",
    ];
    // Only the test's own thread can report a skip.
    if !may_make_containers() {
        return;
    }

    thread::scope(|scope| {
        for way in WAYS {
            scope.spawn(move || {
                let store = TestStore::embedded();
                let script = format!(
                    r#"dblock run --key k --ttl 5m -- sh -c 'setsid perl -e "sleep 60" &
                           perl -e "sleep 60" & touch "$1"; perl -e "sleep 60"; :' sh "$0/ready" &
                       until [ -e "$0/ready" ] && [ "$(pgrep -xc perl)" = 3 ]; do sleep 0.05; done
                       {way}
                       for look in $(seq 200); do pgrep -x perl >"$0/left" || exit 0; sleep 0.05; done
                       cat "$0/left""#
                );
                for _ in 0..4 {
                    let call = in_a_container(&store, &script).expect("a container");
                    let left = call.run();
                    assert_promise!(left.stdout.is_empty(), "{way}: {left:?}");
                    fs::remove_dir_all(store.file("files")).expect("the folder is there");
                    store.query("DELETE FROM dblock_lock");
                }
            });
        }
    });
}

/// A hidden process is killed like the rest.
#[test]
fn a_hidden_process_is_killed() {
    let store = TestStore::embedded();
    let script = format!(
        r#"{HIDDEN}; {AS_NOBODY}
           nobody dblock run --key k --ttl 5s --timeout 1s --kill-after 500ms -- \
               sh -c 'setsid "$0/hidden" 60 & "$0/hidden" 60 & sleep 60' "$0"
           status=$?
           pgrep -x hidden && exit 1
           exit $status"#
    );
    if let Some(call) = in_a_container(&store, &script) {
        call.run().code(124).stdout("");
    }
}

/// Outside the job's group, it has to be found before it can be signalled.
#[test]
fn a_hidden_daemon_is_asked_to_stop_before_it_is_killed() {
    let store = TestStore::embedded();
    let script = format!(
        r#"{HIDDEN}; {AS_NOBODY}
           nobody dblock run --key k --timeout 2s --kill-after 8s -- \
               sh -c 'setsid "$0/hidden" 60 & trap "" TERM; wait $!; echo $?' "$0""#
    );
    if let Some(call) = in_a_container(&store, &script) {
        call.run().code(124).stdout("143\n");
    }
}

/// A member of the job's group that has become root keeps the lock until it exits, even if its user
/// cannot see it.
#[test]
fn a_hidden_member_keeps_the_lock() {
    let store = TestStore::embedded();
    let Ok(program) = set_user_id_root(&store, "/usr/bin/sleep") else {
        return skipped("only root can make a program that runs as root");
    };
    let script = format!(
        r#"{AS_NOBODY}
           nobody dblock run --key k -- sh -c '{} 1.5 & exit 3'"#,
        program.display()
    );
    if let Some(call) = in_a_container(&store, &script) {
        call.run()
            .code(3)
            .took_at_least(Duration::from_millis(1500));
    }
}

/// Without a view of the job's processes nobody could kill them all.
#[test]
fn no_job_starts_where_its_processes_cannot_be_seen() {
    let store = TestStore::embedded();
    for (view, reason) in [
        ("mount -t tmpfs none /proc", "not mounted"),
        // The `/proc` of the enclosing namespace.
        ("mount --bind \"$0/outer\" /proc", "another pid namespace"),
    ] {
        if !geteuid().is_root() {
            return skipped("only root can mount");
        }
        let files = store.file("files");
        fs::create_dir_all(files.join("outer")).expect("a folder");
        let script = format!(
            "mount --rbind /proc \"$0/outer\" && unshare --pid --fork sh -c '{view} && \
             exec dblock run --key k -- echo started' \"$0\""
        );
        let call = store.shell(&format!(
            "exec unshare --mount sh -c {} {}",
            quoted(&script),
            quoted(&files.display().to_string())
        ));
        call.run().code(78).stdout("").one_line(&["/proc", reason]);
    }
}

/// As a container's init, dblock reaps orphans.
#[test]
fn the_first_process_leaves_no_zombies() {
    let store = TestStore::embedded();
    if !geteuid().is_root() {
        return skipped("only root can make a process namespace");
    }
    // The job waits until dblock has no child but its own, or shows them.
    let job = r#"touch "$0"; for look in $(seq 200); do
            [ -e "$0-left" ] && [ "$(ps --ppid 1 -o pid= | wc -l)" = 1 ] && exit 0
            sleep 0.05
        done; ps --ppid 1 -o pid,stat,args"#;
    let file = store.file("ready");
    let script = format!(
        r#"unshare --pid --fork --mount-proc --kill-child dblock run --key k -- sh -c {} "$0" &
           until [ -e "$0" ]; do sleep 0.05; done
           first=$(pgrep -P $!)
           for orphan in 1 2 3 4; do nsenter -t "$first" -p -m sh -c '(sleep 0.1 &)'; done
           touch "$0-left"
           wait $!"#,
        quoted(job)
    );
    let call = store.shell(&format!(
        "exec sh -c {} {}",
        quoted(&script),
        quoted(&file.display().to_string())
    ));
    call.run().code(0).stdout("");
}

/// If seccomp forbids pidfds, processes outside the job's group are still asked to stop.
#[test]
fn processes_are_signalled_despite_a_seccomp_filter() {
    // seccomp(2): pidfd_open (434 on every architecture) fails with EPERM. The first argument is the
    // number of prctl(2), which differs between architectures.
    const FORBID: &str = r#"
        my $prctl = shift;
        my $filter = pack('(SCCL)*', 0x20, 0, 0, 0, 0x15, 0, 1, 434, 0x06, 0, 0, 0x00050001,
                          0x06, 0, 0, 0x7fff0000);
        my $program = pack('S x6 P', 4, $filter);
        syscall($prctl, 38, 1, 0, 0, 0) == 0 or die "no_new_privs: $!";
        syscall($prctl, 22, 2, $program) == 0 or die "seccomp: $!";
        exec @ARGV or die;"#;
    let store = TestStore::embedded();
    let received = store.file("heard");
    let job = format!(
        "setsid sh -c 'trap \"echo TERM >{}; exit\" TERM; echo; while :; do sleep 0.05; done' & \
         read _; wait",
        received.display()
    );
    let call = store.shell(&format!(
        "exec perl -e {} {} dblock run --key k --timeout 1s -- sh -c {}",
        quoted(FORBID),
        libc::SYS_prctl,
        quoted(&job)
    ));
    call.run().code(124);
    assert_eq!(fs::read_to_string(received).unwrap_or_default(), "TERM\n");
}

/// Runs a job that joins a pid namespace whose init reaps nobody, and then the shell
/// commands in `then`. `$work` holds the file `busy` locked until the file `end` exists,
/// and notes SIGTERM without ending. The namespace's init must survive.
fn joined(options: &str, job: &str, then: &str, expected: &str) {
    let script = format!(
        r#"cd "$0"
           unshare --pid --fork sleep 600 &
           until init=$(pgrep -P $!); do sleep 0.05; done
           echo 'trap "echo >term" TERM; exec 9>busy; flock 9; echo >ready
                 until [ -e end ]; do sleep 0.05 9>&-; done' >work
           work='sh work' dblock run --key k --ttl 5m {options} -- \
               sh -c 'echo $$ >first; exec "$@"' sh nsenter -t $init -p sh -c '{job}' &
           run=$!
           await() {{ until [ "$@" ]; do sleep 0.05; done; }}
           reaped() {{ await ! -e /proc/$(cat first); }}
           ended() {{ wait $run; echo $?; flock "$@" busy true || echo works; }}
           await -e ready
           {then}
           grep -q '^State:.[RSD]' /proc/$init/status"#
    );
    let store = TestStore::embedded();
    if let Some(call) = in_a_container(&store, &script) {
        call.run().code(0).stdout(expected);
    }
}

#[test]
fn a_member_in_a_joined_namespace_keeps_the_lock() {
    let then = "reaped; dblock run --key k -- true; echo $?; touch end; ended -n";
    joined("", "$work &", then, "75\n0\n");
    joined("--leftovers leave", "$work &", "ended -n", "0\nworks\n");
}

#[test]
fn processes_in_a_joined_namespace_are_asked_to_end() {
    let then = "kill $run; await -e term; touch end; ended -n";
    joined("", "$work &", &format!("reaped; {then}"), "0\n");
    joined("", "setsid $work & wait", then, "143\n");
}

#[test]
fn processes_in_a_joined_namespace_are_killed() {
    let soon = "--kill-after 100ms";
    joined(soon, "$work &", "reaped; kill $run; ended -n", "0\n");
    let then = "kill $run; ended -n >result; sed 1d result";
    joined(soon, "setsid $work & wait", then, "");
    joined(
        "",
        "setsid $work & wait",
        "kill -9 $run; ended -w 15",
        "137\n",
    );
}

#[test]
fn a_member_in_a_joined_namespace_dies_with_the_guard() {
    let then = "kill -9 $(pgrep -P $(pgrep -P $run)); ended -w 15";
    joined("", "($work &); sleep 60", then, "76\n");
    joined("", "$work &", &format!("reaped; {then}"), "76\n");
}
