//! Adverse conditions: closed and broken streams, a loaded machine, and process limits.
//!
//! `DBLOCK_TEST_SECONDS` sets how long the machine is loaded.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal::{self, SIGTERM};

use crate::support::jobs::{BUSY, perl, quoted};
use crate::support::outcome::status;
use crate::support::process::Process;
use crate::support::process_marks::{MarkedProcesses, status_field};
use crate::support::running::Running;
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::users::as_a_user;
use crate::support::{assert_in_time, on_one_store, soak, wait};

on_one_store!(
    closed_streams_are_closed_for_the_job,
    timing_unread_stderr_blocks_nothing,
);

fn path_text(path: &Path) -> &str {
    path.to_str().expect("the path is UTF-8")
}

/// Starts `sleep` from a script, and returns it with the targets of its standard streams. They are
/// inspected from outside, because any program that could report them would open a file in place of
/// a closed one.
#[track_caller]
fn streams(store: &TestStore, name: &str, script: &str) -> (Vec<String>, Process, Running) {
    let pid = store.file(name);
    let running = store.shell(script).env("PID_FILE", &pid).start();
    let process = wait::until("sleep", || {
        let line = fs::read_to_string(&pid).map_err(|_| running.facts())?;
        let whole = line.strip_suffix('\n').ok_or("an unfinished line")?;
        // Before it sleeps it opens libraries.
        let stat = fs::read_to_string(format!("/proc/{whole}/stat")).unwrap_or_default();
        if stat.contains(" (sleep) S ") {
            Ok(Process::printed(whole))
        } else {
            Err(format!("{stat} {}", running.facts()))
        }
    });
    let of = |number: u32| {
        let store = Path::new("/proc").join(process.pid().to_string());
        let Ok(what) = fs::read_link(store.join(format!("fd/{number}"))) else {
            return "closed".to_owned();
        };
        let info = fs::read_to_string(store.join(format!("fdinfo/{number}")));
        let info = info.unwrap_or_default();
        let flags = info.lines().find(|line| line.starts_with("flags:"));
        format!("{} {flags:?}", what.display())
    };
    let seen = (0..3).map(of).collect();
    (seen, process, running)
}

fn closed_streams_are_closed_for_the_job(store: &TestStore) {
    for closed in 0..8_u8 {
        let mut redirections = "</dev/null >/dev/null 2>/dev/zero".to_owned();
        for (bit, close) in [(1, " <&-"), (2, " >&-"), (4, " 2>&-")] {
            if closed & bit != 0 {
                redirections.push_str(close);
            }
        }
        let job = "sh -c 'echo $$ >\"$PID_FILE\"; exec sleep 60'";
        let name = |of| format!("{of}-{closed}");
        let script = format!("exec {job} {redirections}");
        let (plain, process, running) = streams(store, &name("plain"), &script);
        process.signal(SIGTERM);
        running.wait().signal(SIGTERM).quiet();
        let script = format!("exec dblock run --key k -- {job} {redirections}");
        let (under, process, running) = streams(store, &name("under"), &script);
        assert_eq!(under, plain, "with {redirections}");
        let count = plain.iter().filter(|one| *one == "closed").count();
        assert_eq!(count, closed.count_ones() as usize, "{plain:?}");
        process.signal(SIGTERM);
        running.wait().signal(SIGTERM).quiet();
        store.assert_free("k");

        let script = format!("exec dblock run --key k -- sh -c 'exit 7' {redirections}");
        store.shell(&script).run().code(7).quiet();
        store.assert_free("k");
    }
}

/// Returns a script in which descriptor 5 is a pipe whose reader is gone.
fn without_a_reader(store: &TestStore, name: &str, then: &str) -> String {
    let pipe = store.file(name);
    let pipe = quoted(path_text(&pipe));
    // Opened read-write, so that opening does not wait for the other side.
    format!("mkfifo {pipe}; exec 4<>{pipe} 5>{pipe} 4<&-; {then}")
}

/// Returns a script in which descriptor 5 is a full pipe whose reader never reads.
fn with_a_full_pipe(store: &TestStore, name: &str, then: &str) -> String {
    let pipe = store.file(name);
    let pipe = quoted(path_text(&pipe));
    format!(
        "mkfifo {pipe}; exec 4<>{pipe}; \
         dd if=/dev/zero of={pipe} bs=4096 count=1000 oflag=nonblock 2>/dev/null; \
         exec 5>{pipe}; {then}"
    )
}

/// Renews, and passes the status of the job on.
fn timing_unread_stderr_blocks_nothing(store: &TestStore) {
    for name in ["gone", "full-pipe", "full-device", "closed"] {
        let gate = store.gate();
        let job = format!("echo $$; {}; exit 7", gate.wait());
        let run = format!(
            "exec dblock run --verbose --key k --ttl 2s -- sh -c {} 2>&5 4<&- 5>&-",
            quoted(&job)
        );
        let script = match name {
            "gone" => without_a_reader(store, name, &run),
            // The only reader left is descriptor 4 of a waiting shell.
            "full-pipe" => {
                let waiting = run.replacen("exec ", "", 1);
                with_a_full_pipe(store, name, &format!("{waiting}; exit $?"))
            }
            "full-device" => format!("exec 5>/dev/full; {run}"),
            _ => run.replace("2>&5", "2>&-"),
        };
        let processes = MarkedProcesses::new();
        let mut running = processes.mark(store.shell(&script)).start();
        running.job();
        let first = store.row("k");
        // Longer than the lease, so it needs renewals.
        wait::until("renewals", || {
            let now = store.row("k");
            wait::check(
                now.expire_at > first.expire_at + 2500,
                format!("{name}: {now:?} {}", running.facts()),
            )
        });
        gate.open();
        let output = running.wait().code(7);
        output.took_at_most(Duration::from_secs(15));
        processes.assert_gone();
        store.assert_free("k");
    }
}

/// Stopping the job of a lost lease must not wait for a reader.
#[test]
fn timing_loss_keeps_its_status_if_stderr_is_blocked() {
    for name in ["gone", "full-pipe"] {
        let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
        let run = "dblock run --verbose --key k --ttl 4s -- sh -c 'echo $$; exec sleep 60' \
                   2>&5 4<&- 5>&-; exit $?";
        let script = match name {
            "gone" => without_a_reader(&store, name, run),
            _ => with_a_full_pipe(&store, name, run),
        };
        let mut running = processes.mark(store.shell(&script)).start();
        let job = running.job();
        let left = u64::try_from(store.left_ms("k")).expect("the lease is alive");
        store.delete("k");
        wait::promised_within(Duration::from_millis(left), "the job to die", || {
            wait::check(!job.is_alive(), running.facts())
        });
        running.wait().code(76);
        processes.assert_gone();
        store.assert_free("k");
    }
}

/// A request to stop is forwarded, and the status is the job's.
#[test]
fn stop_keeps_its_status_if_stderr_is_blocked() {
    // In Perl, because a shell would report its children's deaths, and then die of the broken pipe.
    let job = perl(
        "$SIG{TERM} = sub { exit 3 }; syswrite(STDOUT, \"$$\\n\"); \
         select(undef, undef, undef, 0.02) for 1 .. 3000",
        &[],
    );
    for name in ["gone", "full-pipe", "full-device", "closed"] {
        let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
        let run = format!("dblock run --verbose --key k -- {job} 2>&5 4<&- 5>&-; exit $?");
        let script = match name {
            "gone" => without_a_reader(&store, name, &run),
            "full-pipe" => with_a_full_pipe(&store, name, &run),
            "full-device" => format!("exec 5>/dev/full; {run}"),
            _ => format!("exec 5>&-; {}", run.replace("2>&5", "2>&-")),
        };
        let mut running = processes.mark(store.shell(&script)).start();
        running.job();
        let dblock = i32::try_from(store.row("k").pid).expect("a pid fits");
        Process::of(dblock)
            .expect("dblock is there")
            .signal(SIGTERM);
        running.wait().code(3);
        processes.assert_gone();
        store.assert_free("k");
    }
}

/// The job must not notice how dblock avoids blocking: the flags belong to the pipe's end, which
/// they share.
#[test]
fn the_job_has_streams_that_block() {
    let store = TestStore::embedded();
    let show = "for i in 0 1 2; do grep flags /proc/self/fdinfo/$i; done";
    let around = |call: &str| format!("{{ : | {call} 2>&1 | cat; }}");
    let plain = store.shell(&around(show)).run().code(0);
    let call = format!("dblock run --verbose --key k -- sh -c {}", quoted(show));
    let run = store.shell(&around(&call)).run().code(0);
    let flags = |text: &str| -> Vec<String> {
        let lines = text.lines().filter(|line| line.starts_with("flags:"));
        lines.map(str::to_owned).collect()
    };
    assert_eq!(flags(run.text()), flags(plain.text()));
    assert_eq!(flags(plain.text()).len(), 3);
}

#[test]
fn busy_keeps_its_status_if_stderr_is_blocked() {
    let store = TestStore::embedded();
    let _holder = store.run("k").hold("exec sleep 60");
    let run = "dblock run --key k -- true 2>&5; exit $?";
    for script in [
        without_a_reader(&store, "gone", run),
        with_a_full_pipe(&store, "full", run),
        format!("exec 5>/dev/full; {run}"),
        format!("exec 5>&-; {}", run.replace("2>&5", "2>&-")),
    ] {
        store.shell(&script).run().code(75);
    }
}

#[test]
fn alone_a_loaded_host_loses_no_lease() {
    const TTL: Duration = Duration::from_secs(3);
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let gate = store.file("gate");
    let busy = perl(BUSY, &["50", gate.to_str().expect("the path is UTF-8")]);
    let run = processes.mark(store.run("k")).args(["--ttl", "3s"]);
    let running = run.job(&format!("exec {busy}")).start();
    wait::until("the load", || match processes.job().len() {
        51 => Ok(()),
        other => Err(format!("{other} processes; {}", running.facts())),
    });
    // A row's expiry shows when its last renewal was sent.
    let (begin, mut last, mut gap) = (Instant::now(), store.row("k"), 0);
    while begin.elapsed() < soak::seconds().unwrap_or(Duration::from_secs(4)) {
        let next = store.wait_for_renewal("k");
        let renewals = i64::try_from(next.renewals - last.renewals).expect("it fits");
        gap = gap.max((next.expire_at - last.expire_at) / renewals);
        last = next;
    }
    let limit = i64::try_from(TTL.as_millis() * 2 / 3).expect("it fits");
    assert_in_time!(
        gap < limit,
        "{gap} ms between two renewals; {}",
        running.facts()
    );
    fs::write(&gate, "").expect("the gate can be opened");
    running.wait().code(5).quiet();
    processes.assert_gone();
    store.assert_free("k");
}

#[test]
fn failed_fork_leaves_no_job_and_no_row() {
    let store = TestStore::embedded();
    let mut found = Vec::new();
    // From too few to enough: each limit is hit at a different step.
    for count in 1..=16 {
        let call = match as_a_user(&store) {
            Ok(call) => call,
            Err(why) => return skipped(&why),
        };
        let processes = MarkedProcesses::new();
        let marker = store.file(&format!("ran-{count}"));
        let call = processes.mark(call).arg("prlimit");
        let call = call.arg(format!("--nproc={count}:{count}"));
        let call = call.args(["dblock", "run", "--key", "k", "--"]);
        let output = call.arg("touch").arg(&marker).run();
        let status = status(&output);
        found.push(status);
        processes.vanishes();
        store.assert_free("k");
        match status {
            0 => assert!(marker.exists(), "no job with {count}: {output:?}"),
            70 => {
                assert!(!marker.exists(), "a job with {count}: {output:?}");
                assert!(output.stderr.starts_with("dblock: "), "{output:?}");
                assert!(!output.stderr.contains("panicked"), "{output:?}");
            }
            _ => panic!("{status} with {count} processes: {output:?}"),
        }
    }
    assert_eq!(found.first(), Some(&70), "{found:?}");
    assert_eq!(found.last(), Some(&0), "{found:?}");
}

/// A host whose processes are used up is in trouble, which is when its alerts matter.
#[test]
fn alert_reports_without_another_process_or_thread() {
    let store = TestStore::embedded();
    let call = match as_a_user(&store) {
        Ok(call) => call,
        Err(why) => return skipped(&why),
    };
    let failing = store.run("k").args(["--every", "1h", "--tries", "1"]);
    failing.job("exit 3").run().code(3);
    let alert = call.args(["prlimit", "--nproc=1:1", "dblock", "alert"]);
    let output = alert.run().code(0);
    assert!(output.text().contains("FAILING"), "{output:?}");
}

/// Blocks SIGUSR1 and SIGTERM, and runs its arguments.
const BLOCKED: &str = "use POSIX; \
    sigprocmask(SIG_BLOCK, POSIX::SigSet->new(SIGUSR1, SIGTERM)) or die; exec @ARGV or die;";

/// Prints what a program inherits besides its streams. Signal masks are numbers, without the C
/// library's own signals 32 and 33.
const INHERITED: &str = r#"
open(my $status, '<', '/proc/self/status') or die;
while (<$status>) {
    if (/^(Sig(?:Blk|Ign|Cgt|Pnd)|ShdPnd):\s*(\w+)/) {
        printf "%s %x\n", $1, hex($2) & ~(3 << 31);
    } elsif (/^(Uid|Gid|Groups|Umask|Cap|NoNewPrivs|Seccomp|Cpus_allowed|Threads|TracerPid|CoreDumping)/) {
        print;
    }
}
open(my $stat, '<', '/proc/self/stat') or die;
my ($fields) = <$stat> =~ /.*\) (.*)/;
my @fields = split ' ', $fields;
# Session, terminal, priority, nice, real-time priority and policy.
print "stat @fields[3, 4, 15, 16, 37, 38]\n";
for my $name (qw(oom_score_adj timerslack_ns coredump_filter personality cgroup limits)) {
    open(my $file, '<', "/proc/self/$name") or next;
    print "$name ", <$file>, "\n";
}
print "io ", `ionice`;
"#;

#[test]
fn the_job_inherits_the_rest_unchanged() {
    let store = TestStore::embedded();
    let show = perl(INHERITED, &[]);
    let blocked = perl(BLOCKED, &[]);
    for around in [
        "exec".to_owned(),
        "exec nice -n 5".to_owned(),
        "umask 0; trap '' PIPE CHLD HUP; exec nice -n 3".to_owned(),
        format!("exec {blocked} nice -n 1"),
        format!("trap '' CHLD TTOU TTIN TSTP CONT; exec {blocked}"),
        "exec choom -n 500 --".to_owned(),
        "echo 0x3f >/proc/self/coredump_filter; exec".to_owned(),
        "umask 077; ulimit -n 100; ulimit -S -c 0; exec".to_owned(),
        "trap '' HUP INT QUIT TERM USR1 USR2 ALRM WINCH PIPE CHLD; exec".to_owned(),
        "exec chrt --batch 0".to_owned(),
        "exec ionice --class 3".to_owned(),
        "exec setpriv --no-new-privs".to_owned(),
    ] {
        let call = |command: &str| store.shell(&format!("{around} {command}")).run().code(0);
        let nice = if around == "exec" { "env " } else { "" };
        let plain = call(&format!("{nice}{show}"));
        let under = call(&format!("{nice}dblock run --key k -- {show}"));
        assert!(plain.text().contains("SigCgt"), "{plain:?}");
        under.stdout(&plain.stdout).quiet();
        store.assert_free("k");
    }
}

/// A signal that was blocked for dblock must not let the job outlive it.
#[test]
fn a_blocked_term_does_not_keep_dblock_from_ending() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let script = format!(
        "exec {} dblock run --key k --kill-after 1s -- sh -c 'echo $$; exec sleep 60'",
        perl(BLOCKED, &[])
    );
    let mut running = processes.mark(store.shell(&script)).start();
    let job = running.job();
    let blocked = status_field(job, "SigBlk").expect("the job is there");
    let blocked = u64::from_str_radix(&blocked, 16).expect("a mask");
    assert_ne!(blocked & 1 << (SIGTERM as i32 - 1), 0, "{blocked:x}");
    running.signal(Signal::SIGINT);
    running.wait().signal(Signal::SIGINT);
    processes.assert_gone();
    store.assert_free("k");
}
