//! The simulation's invariants, with real processes and a real server: runs share two slots, and
//! each suffers a random fault at a random moment.

use std::fs;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal::{SIGKILL, SIGTERM};

use crate::support::outcome::status;
use crate::support::postgres::Mode;
use crate::support::store::TestStore;
use crate::support::{assert_promise, cleanup, soak};

const HOSTS: usize = 5;

/// The kernel holds the file's lock for as long as a process of the job lives.
const JOB: &str = "exec 9>> slot-$DBLOCK_SLOT; flock -n -E 9 9; \
                   [ $? != 9 ] || echo $DBLOCK_TOKEN >> overlaps; \
                   echo $DBLOCK_TOKEN >&9; echo began; sleep $LENGTH; echo ended; exit 3";

#[derive(Clone, Copy, Debug)]
enum Fault {
    Nothing,
    Cut,
    Silence,
    Terminated,
    Killed,
}

/// Makes one run, and checks that it ends with a truthful status.
fn run(store: &TestStore<'_>, files: &Path, fault: Fault) {
    let (url, proxy) = store.proxy();
    // This job would outlast its lease.
    let length = if matches!(fault, Fault::Silence) {
        "5"
    } else {
        "0.2"
    };
    // A run without a fault must not lose its lease, even on a busy machine.
    let ttl = if matches!(fault, Fault::Nothing) {
        "1m"
    } else {
        "3s"
    };
    let run = store
        .run("k")
        .args(["--slots", "2", "--ttl", ttl, "--wait", "5s"]);
    let run = run.env("DBLOCK_URL", url).env("LENGTH", length);
    let running = run.cwd(files).job(JOB).start();
    thread::sleep(Duration::from_millis(fastrand::u64(..600)));
    match fault {
        Fault::Nothing => {}
        Fault::Cut => proxy.cut(),
        Fault::Silence => {
            proxy.hold();
            // Whatever was sent meanwhile reaches the server after the lease has expired.
            thread::sleep(Duration::from_millis(3500));
            proxy.pass();
        }
        Fault::Terminated => running.signal(SIGTERM),
        Fault::Killed => running.signal(SIGKILL),
    }
    let output = running.wait();
    let is_true = match (status(&output), fault) {
        (3, _) => output.text() == "began\nended\n",
        (69 | 75, _) => output.text().is_empty(),
        (76, Fault::Nothing) => false,
        (76, _) | (137, Fault::Killed) | (143, Fault::Terminated) => true,
        _ => false,
    };
    assert_promise!(is_true, "{fault:?}: {output:?}");
}

fn hold_on(store: &TestStore<'_>) {
    use Fault::{Cut, Killed, Nothing, Silence, Terminated};
    let files = cleanup::directory();
    let files = files.path();
    let end = Instant::now() + soak::seconds().unwrap_or(Duration::from_secs(6));
    thread::scope(|scope| {
        for _ in 0..HOSTS {
            scope.spawn(|| {
                run(store, files, Nothing);
                while Instant::now() < end {
                    let all = [Nothing, Nothing, Cut, Cut, Cut, Terminated, Killed, Silence];
                    run(store, files, fastrand::choice(all).expect("a fault"));
                }
            });
        }
    });
    let read = |name| fs::read_to_string(files.join(name)).unwrap_or_default();
    assert_promise!(
        read("overlaps").is_empty(),
        "jobs overlapped: {}",
        read("overlaps")
    );
    let mut jobs = 0;
    for slot in ["slot-0", "slot-1"].map(read) {
        let tokens: Vec<u64> = slot
            .lines()
            .map(|line| line.parse().expect("a token"))
            .collect();
        assert_promise!(
            tokens.is_sorted_by(|a, b| a < b),
            "tokens do not rise: {tokens:?}"
        );
        jobs += tokens.len();
    }
    assert!(jobs > 0, "no job has run");
    // Nothing that the faults have left behind blocks the key for long.
    let last = store.run("k").args(["--slots", "2", "--wait"]);
    last.job("true").run().code(0);
    soak::report(&format!("{jobs} jobs among random faults"));
}

#[test]
fn promises_hold_under_random_faults() {
    hold_on(&TestStore::postgres());
}

#[test]
fn promises_hold_behind_a_pool() {
    hold_on(&TestStore::pooled(Mode::Transaction));
}
