//! How a run ends for each network or server fault, in each of its phases.
//!
//! [`SECTIONS`] has the expectations. One test runs them all, and another compares them with
//! `faults/matrix.md`, which `BLESS=1 tests/run faults` regenerates.

use std::env;
use std::fs;
use std::panic::{self, AssertUnwindSafe};
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use dblock::internal::system::clock::{self, Tick};
use nix::sys::signal::Signal;

use crate::support::mysql_proxy::{Act, MysqlProxy, Stage, Times, Upstream};
use crate::support::running::Running;
use crate::support::store::TestStore;
use crate::support::wire::ServerError;
use crate::support::{assert_in_time, jobs, outcome, wait};

mod document;
mod table;

use table::SECTIONS;

/// The TTL of every run. It implies a renewal after 2 s, a timeout of 1.8 s for each call, and TERM
/// for the job when no renewal has succeeded for 4.2 s.
const TTL: Duration = Duration::from_secs(6);

/// The connect timeout, instead of the default of 5 s.
const CONNECT: Duration = Duration::from_secs(3);

/// The value of `--wait`.
const WAIT: Duration = Duration::from_secs(8);

/// The slack for a busy machine.
const SLACK: Duration = Duration::from_secs(3);

/// How many cells run at once. They mostly wait.
const AT_A_TIME: usize = 16;

/// The job's status if it runs to completion.
const STATUS: i32 = 7;

/// What a shell shows for a dblock that SIGTERM has ended.
const TERMINATED: i32 = 128 + Signal::SIGTERM as i32;

/// The job. It appends its owner id, and then the boot-time clock in milliseconds, to the file in
/// its first argument. It runs for at least the milliseconds in the second, and until the file in
/// the third exists.
const JOB: &str = r#"
use Time::HiRes qw(clock_gettime sleep);
open(F, '>>', $ARGV[0]) or die;
my $now = clock_gettime(7);
my $end = $now + $ARGV[1] / 1000;
syswrite(F, "start $ENV{DBLOCK_OWNER}\n");
for (; $now < $end || !-e $ARGV[2]; $now = clock_gettime(7)) {
    syswrite(F, sprintf("%d\n", $now * 1000));
    sleep(0.02);
}
exit 7;
"#;

/// When the fault happens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Connect,
    /// Connecting, with `--wait`.
    Patient,
    /// Between the grant and the first renewal.
    Idle,
    /// Between the grant and the end of a job that ends before a renewal.
    ShortIdle,
    Acquire,
    /// SIGTERM comes while the attempt to acquire is under way.
    Signal,
    /// The same, and dblock's cancel request is lost.
    DeafSignal,
    Renew,
    Release,
}

impl Phase {
    /// Returns how long the job runs: just long enough to be seen, or until the fault has taken
    /// effect.
    fn job(self) -> Duration {
        match self {
            Self::Idle | Self::Renew => Duration::from_secs(5),
            Self::ShortIdle => Duration::from_secs(1),
            _ => Duration::from_millis(300),
        }
    }

    fn is_idle(self) -> bool {
        matches!(self, Self::Idle | Self::ShortIdle)
    }

    fn is_signalled(self) -> bool {
        matches!(self, Self::Signal | Self::DeafSignal)
    }

    fn is_connecting(self) -> bool {
        matches!(self, Self::Connect | Self::Patient)
    }

    /// Returns the command whose packet is hit.
    fn stage(self) -> Stage {
        match self {
            Self::Connect | Self::Patient => Stage::Greeting,
            Self::Acquire | Self::Signal | Self::DeafSignal => Stage::Acquire,
            Self::Renew => Stage::Renew,
            Self::Release => Stage::Release,
            Self::Idle | Self::ShortIdle => Stage::Other,
        }
    }

    fn title(self) -> &'static str {
        match self {
            Self::Connect => "without `--wait`",
            Self::Patient => "with `--wait 8s`",
            Self::Idle => "next call: renew",
            Self::ShortIdle => "next call: release",
            Self::Acquire => "acquire",
            Self::Signal => "KILL arrives",
            Self::DeafSignal => "KILL is lost",
            Self::Renew => "renew",
            Self::Release => "release",
        }
    }
}

/// What happened to the key's row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Left {
    /// It is gone.
    Nothing,
    /// It stays until the lease expires, or is taken over then.
    Expiring,
}

/// When dblock ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum When {
    /// Without waiting for anything but the job.
    AtOnce,
    /// After one call timeout.
    OneCall,
    /// As soon as cancelling the call has succeeded or failed.
    LastWord,
    /// When the server is back after a second's outage.
    Back,
    /// At the connect timeout, at the latest.
    Contact,
    /// When `--wait` has expired.
    WaitLimit,
    /// After retrying the release for two call timeouts.
    TwoCalls,
    /// Shortly before the lease ends: the job had to be stopped, or its release was refused.
    Lease,
}

/// How a run ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct End {
    /// How often the job was started.
    starts: usize,
    status: i32,
    left: Left,
    when: When,
}

/// A fault, and how it makes a run end in each phase of a section.
#[derive(Clone, Copy, Debug)]
struct Fault {
    /// Where it happens, unless the phase implies that.
    stage: Option<Stage>,
    /// What happens, in words.
    what: &'static str,
    act: Act,
    times: Times,
    ends: &'static [End],
}

/// A table of the document.
#[derive(Clone, Copy, Debug)]
struct Section {
    title: &'static str,
    about: &'static str,
    phases: &'static [Phase],
    faults: &'static [Fault],
}

/// One cell of a table.
#[derive(Clone, Copy, Debug)]
struct Cell {
    phase: Phase,
    fault: &'static Fault,
    end: End,
}

fn cells() -> Vec<Cell> {
    let mut cells = Vec::new();
    for section in SECTIONS {
        for fault in section.faults {
            assert_eq!(fault.ends.len(), section.phases.len(), "{}", fault.what);
            for (&phase, &end) in section.phases.iter().zip(fault.ends) {
                cells.push(Cell { phase, fault, end });
            }
        }
    }
    cells
}

/// The observations of one run.
#[derive(Debug)]
struct Seen {
    end: End,
    /// The duration, not counting a job that ran to completion.
    took: Duration,
    facts: String,
}

/// What the job has written.
#[derive(Debug)]
struct JobLog {
    owners: Vec<String>,
    last: Option<Tick>,
}

impl JobLog {
    fn read(path: &Path) -> Self {
        let text = fs::read_to_string(path).unwrap_or_default();
        let owners = text.lines().filter_map(|line| line.strip_prefix("start "));
        // A line that was cut off by a SIGKILL is still a number, at worst a
        // smaller one.
        let last = text
            .lines()
            .filter_map(|line| line.parse().ok())
            .next_back();
        Self {
            owners: owners.map(str::to_owned).collect(),
            last: last.map(|ms| Tick::from_boot(Duration::from_millis(ms))),
        }
    }
}

/// Runs one cell.
fn happen(store: &TestStore<'_>, key: &str, cell: &Cell) -> Seen {
    let server = store.database().server();
    let proxy = MysqlProxy::start(Upstream::Server(server.port()));
    let files = ["log", "seen"].map(|name| store.file(&format!("{name}-{key}")));
    let [job_log, seen] = &files;
    let [log_path, seen_path] =
        [job_log, seen].map(|path| path.to_str().expect("the path is UTF-8"));
    let length = cell.phase.job().as_millis().to_string();
    let job = jobs::perl(JOB, &[log_path, &length, seen_path]);
    prepare(&proxy, cell);
    let mut run = store
        .run(key)
        .env("DBLOCK_URL", store.database().url_at(proxy.port()))
        .args(["--ttl", "6s", "--connect-timeout", "3s"]);
    if cell.phase == Phase::Patient {
        run = run.args(["--wait", "8s"]);
    }
    let running = run.job(&format!("exec {job}")).start();
    if cell.phase.is_signalled() {
        proxy.wait_for(Stage::Acquire, cell.fault.act);
        running.signal(Signal::SIGTERM);
    }
    if let Some(owner) = job_of(&running, job_log) {
        assert_eq!(store.row(key).owner, owner, "{cell:?}");
        if cell.phase.is_idle() {
            strike(&proxy, cell.fault);
        }
        fs::write(seen, "").expect("a file");
    }
    let output = running.wait();
    let now = clock::now();
    // A statement that arrives late must be checked like one that arrives at once.
    proxy.wait_for_the_late();
    let rows = store.rows(key);
    let job_log = JobLog::read(job_log);
    let status = outcome::status(&output);
    let facts = format!(
        "{cell:?}\n{output:?}\n{rows:?}\n{job_log:?}\n{:?}",
        proxy.sent()
    );

    assert_sound(&proxy, &job_log, status, &facts);
    let left = match rows.as_slice() {
        [] => Left::Nothing,
        [one] => {
            let left = store.left_ms(key);
            let ttl = i64::try_from(TTL.as_millis()).expect("a few seconds");
            assert!(left <= ttl, "{left} ms left: {facts}");
            let distance = Duration::from_millis(left.unsigned_abs());
            let expiry = if left > 0 {
                now + distance
            } else {
                now - distance
            };
            assert!(job_log.last.is_none_or(|last| last < expiry), "{facts}");
            let lost = (status == 76).then_some(job_log.owners.as_slice());
            assert!(
                lost.is_none_or(|owners| owners == [one.owner.as_str()]),
                "{facts}"
            );
            Left::Expiring
        }
        more => panic!("{} rows: {facts}", more.len()),
    };
    // Whatever was left, the next run gets the key.
    let next = store.run(key).args(["--wait", "15s"]).job("exit 0");
    next.run().code(0);
    store.assert_free(key);
    let own_time = if status == STATUS {
        cell.phase.job()
    } else {
        Duration::ZERO
    };
    let end = End {
        starts: job_log.owners.len(),
        status,
        left,
        when: cell.end.when,
    };
    assert_reported(&output.stderr, &end, cell.fault.times, &facts);
    Seen {
        end,
        took: output.took.saturating_sub(own_time),
        facts,
    }
}

/// Waits until the job has started, and returns its owner id; or until dblock
/// has ended without it.
fn job_of(running: &Running, job_log: &Path) -> Option<String> {
    wait::until("the job to start, or dblock to end", || {
        let owner = JobLog::read(job_log).owners.pop();
        if owner.is_some() || !running.process().is_alive() {
            Ok(owner)
        } else {
            Err(running.facts())
        }
    })
}

/// Makes the proxy inject the cell's fault.
fn prepare(proxy: &MysqlProxy, cell: &Cell) {
    let Fault {
        stage, act, times, ..
    } = *cell.fault;
    match act {
        _ if cell.phase.is_idle() => {}
        Act::Down(length) if cell.phase.is_connecting() => proxy.down(length),
        _ => proxy.order(stage.unwrap_or(cell.phase.stage()), act, times),
    }
    if cell.phase == Phase::DeafSignal {
        proxy.order(Stage::Kill, Act::Cut, Times::Always);
    }
}

/// Applies the fault to the idle connection. If the fault has a stage, closes the connection
/// instead, so that the fault hits the reconnect.
fn strike(proxy: &MysqlProxy, fault: &Fault) {
    let Some(stage) = fault.stage else {
        return proxy.strike(fault.act);
    };
    proxy.order(stage, fault.act, fault.times);
    proxy.strike(Act::HangUp);
}

/// The invariants, which hold under every fault.
fn assert_sound(proxy: &MysqlProxy, job_log: &JobLog, status: i32, facts: &str) {
    let starts = job_log.owners.len();
    assert!(starts <= 1, "the job was started {starts} times: {facts}");
    // Section "exit status" of the manual: these say that no job was started.
    let says_no_start = [69, 75, 78, TERMINATED].contains(&status);
    let says_start = [STATUS, 76].contains(&status);
    assert!(says_no_start || says_start, "status {status}: {facts}");
    assert_eq!(says_start, starts == 1, "status {status}: {facts}");
    let sent = proxy.sent();
    let first = |stage| sent.iter().find(|one| one.stage == stage).map(|one| one.at);
    if starts == 1 {
        assert!(first(Stage::Acquire).is_some(), "no lease: {facts}");
    }
    if let (Some(last), Some(release)) = (job_log.last, first(Stage::Release)) {
        // The job's timestamps are truncated to milliseconds.
        assert!(last <= release, "released under a living job: {facts}");
    }
}

/// Checks that dblock names the reason for a failure. After a single fault that it has recovered
/// from, it must be silent or report the recovery.
fn assert_reported(said: &str, end: &End, times: Times, facts: &str) {
    let ours = said.lines().all(|line| line.starts_with("dblock: "));
    assert!(ours, "a line of another kind: {facts}");
    if ![STATUS, TERMINATED].contains(&end.status) {
        assert_ne!(said, "", "no word of the reason: {facts}");
    }
    if end.status == STATUS && end.left == Left::Nothing && times == Times::Once {
        let over = said.is_empty() || said.contains("is working again");
        assert!(over, "a word of what is over: {facts}");
    }
}

/// Checks the end and the duration against the table.
fn assert_as_the_table_says(cell: &Cell, seen: &Seen) {
    let Seen { end, took, facts } = seen;
    assert_eq!(*end, cell.end, "after {took:?}: {facts}");
    let call = TTL * 3 / 10;
    let last_word = Duration::from_secs(1);
    let (least, most) = match end.when {
        When::AtOnce => (Duration::ZERO, Duration::ZERO),
        When::OneCall => (call, call),
        When::LastWord => (Duration::ZERO, 2 * last_word),
        When::Back => (Duration::ZERO, last_word),
        When::Contact => (call, CONNECT + last_word),
        When::WaitLimit => (WAIT, WAIT + last_word),
        When::TwoCalls => (2 * call, 2 * call),
        When::Lease => (TTL * 7 / 10, TTL),
    };
    // A timer tick, plus the job's own overrun.
    let early = Duration::from_millis(100);
    assert!(
        *took + early >= least,
        "ended after {took:?} already: {facts}"
    );
    assert_in_time!(*took <= most + SLACK, "took {took:?}: {facts}");
}

#[test]
fn the_document_says_what_the_table_says() {
    let path =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/integration/store/faults/matrix.md");
    let text = document::text();
    if env::var_os("BLESS").is_some() {
        fs::create_dir_all(path.parent().expect("it is in a folder")).expect("the folder");
        fs::write(&path, text).expect("the file can be written");
        return;
    }
    let committed = fs::read_to_string(&path).unwrap_or_default();
    assert!(
        committed == text,
        "{} is not what the table says; write it anew with BLESS=1 tests/run faults",
        path.display()
    );
}

#[test]
fn alone_each_fault_ends_as_the_table_says() {
    let store = TestStore::on_server();
    let cells = cells();
    let next = AtomicUsize::new(0);
    let failure = Mutex::new(None);
    thread::scope(|scope| {
        for _ in 0..AT_A_TIME {
            scope.spawn(|| {
                loop {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    let Some(cell) = cells.get(number) else { break };
                    let key = format!("fault-{number}");
                    let check = || assert_as_the_table_says(cell, &happen(&store, &key, cell));
                    // One that fails must not hide the others.
                    if let Err(payload) = panic::catch_unwind(AssertUnwindSafe(check)) {
                        name_the_failed(cell);
                        *failure.lock().expect("no panic") = Some(payload);
                    }
                }
            });
        }
    });
    // Each cell has reported its failure. A new message would hide from `tests/run` that they were
    // all timeouts.
    if let Some(payload) = failure.into_inner().expect("no panic") {
        panic::resume_unwind(payload);
    }
}

#[expect(
    clippy::print_stdout,
    reason = "the test harness shows it with the failure"
)]
fn name_the_failed(cell: &Cell) {
    let Cell { phase, fault, .. } = cell;
    println!("failed: {phase:?}: {} ({:?})", fault.what, fault.times);
}
