//! The time from dblock's decision to kill a job until the last of its processes is dead.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::Path;
use std::sync::mpsc;
use std::time::{Duration, Instant};
use std::{env, thread};

use nix::sys::signal::Signal::SIGTERM;
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;

use crate::report::Report;
use crate::support::dblock::Dblock;
use crate::support::jobs::perl;
use crate::support::process::Process;
use crate::support::store::TestStore;
use crate::turns::Turns;

const TURNS: usize = 3;
const KILL_AFTER: Duration = Duration::from_secs(1);
/// A job that lives for longer than this is ended by the benchmark.
const LIMIT: Duration = Duration::from_secs(10);

/// As many processes as the first argument says, which ignore SIGTERM. Every second one has a session
/// of its own. All hold the second argument open, and end when the third has no writer.
const JOB: &str = r#"
    use POSIX; $SIG{TERM} = 'IGNORE'; $| = 1;
    open(ALIVE, '>', $ARGV[1]) or die; open(GATE, '<', $ARGV[2]) or die;
    for my $number (2 .. $ARGV[0]) {
        my $child = fork; die unless defined $child;
        if (!$child) { POSIX::setsid() if $number % 2; <GATE>; POSIX::_exit(0) }
    }
    print "$$\n"; <GATE>;"#;

pub(crate) fn measure(report: &mut Report) {
    let mut programs = vec![("", crate::program())];
    let other = env::var_os("DBLOCK_BENCH_OTHER").map(std::path::absolute);
    programs.extend(other.map(|path| ("the other program: ", path.expect("a path"))));

    // Without these files, dblock has to read all of /proc to find the job's processes.
    let kernel = if Path::new("/proc/thread-self/children").exists() {
        "with"
    } else {
        "without"
    };

    for count in [1, 1000, 5000] {
        let mut taken = vec![Vec::new(); programs.len()];
        for _ in 0..TURNS {
            for ((_, program), durations) in programs.iter().zip(&mut taken) {
                durations.push(time_to_die(program, count));
            }
        }

        let facts = programs.iter().zip(taken).map(|((label, _), durations)| {
            match durations.into_iter().collect() {
                Some(durations) => format!("{label}{}", Turns::of(durations)),
                None => format!("{label}over {LIMIT:?}"),
            }
        });
        report.note(
            &format!("kill of {count} processes, {kernel} children files"),
            &Vec::from_iter(facts).join("; "),
        );
    }
}

/// Returns `None` if the job has outlived the limit.
fn time_to_die(program: &Path, count: usize) -> Option<Duration> {
    let store = TestStore::embedded();
    let [alive, gate] = ["alive", "gate"].map(|name| store.file(name));
    for path in [&alive, &gate] {
        mkfifo(path, Mode::S_IRWXU).expect("a pipe");
    }
    let writer = File::options().read(true).write(true).open(&gate);
    let writer = writer.expect("the pipe opens");
    let paths = [&alive, &gate].map(|path| path.to_str().expect("the path is UTF-8"));
    let job = format!(
        "exec {}",
        perl(JOB, &[&count.to_string(), paths[0], paths[1]])
    );
    let run = Dblock::program(program).env("DBLOCK_URL", store.url());
    let run = run.args(["run", "--key", "k", "--ttl", "10m", "--kill-after"]);
    let mut running = run.arg(format!("{KILL_AFTER:?}")).job(&job).start();
    let mut alive = File::open(&alive).expect("the job opens the pipe");
    let guard = parent_of(running.job());

    let (sender, death) = mpsc::channel();
    let reader = thread::spawn(move || {
        alive
            .read_to_end(&mut Vec::new())
            .expect("the pipe can be read");
        sender.send(Instant::now()).ok();
    });
    let decision = Instant::now() + KILL_AFTER;
    running.signal(SIGTERM);
    let died = death.recv_timeout(KILL_AFTER + LIMIT).ok();
    drop(writer);
    reader.join().expect("the job ends");
    // The guard of an earlier version may go on listing for minutes.
    guard.destroy();
    Some(died? - decision)
}

fn parent_of(process: Process) -> Process {
    let status = fs::read_to_string(format!("/proc/{}/status", process.pid())).expect("a process");
    let parent = status.lines().find_map(|line| line.strip_prefix("PPid:"));
    Process::printed(parent.expect("a parent").trim())
}
