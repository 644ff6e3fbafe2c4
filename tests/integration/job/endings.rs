//! How dblock ends: each way in which a job can end, combined with each event that may hit it, with
//! and without a terminal.

use std::collections::VecDeque;
use std::fs;
use std::sync::{Mutex, PoisonError};
use std::thread;

use nix::sys::signal::Signal::{self, SIGINT, SIGKILL, SIGTERM};
use nix::sys::signal::killpg;
use nix::unistd::Pid;

use crate::support::jobs::quoted;
use crate::support::process::Process;
use crate::support::process_marks::MarkedProcesses;
use crate::support::proxy::Proxy;
use crate::support::pty::{BASH, CTRL_C, Terminal};
use crate::support::store::{Gate, Row, TestStore};

/// How a job, and dblock after it, ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum End {
    Exit(i32),
    By(Signal),
}

impl End {
    /// Returns the status that a shell shows.
    fn shown(self) -> i32 {
        match self {
            Self::Exit(code) => code,
            Self::By(signal) => 128 + signal as i32,
        }
    }

    /// Returns the shell command that ends the shell in this way.
    fn command(self) -> String {
        match self {
            Self::Exit(code) => format!("exit {code}"),
            Self::By(signal) => format!("kill -{} $$", signal as i32),
        }
    }
}

/// What a job does when it is sent TERM or INT.
#[derive(Clone, Copy, Debug)]
enum Stopped {
    /// It dies of it.
    Dies,
    /// It catches the signal and ends differently.
    Ends(End),
    /// It ignores the signal.
    GoesOn,
}

/// A job.
#[derive(Clone, Copy, Debug)]
enum Job {
    /// Waits at the gate, and then ends as specified.
    Waits { stopped: Stopped, last: End },
    /// There is no such command.
    NotFound,
    /// The command exists but is not executable.
    NotExecutable,
}

const JOBS: [Job; 9] = [
    Job::waits(Stopped::Dies, End::Exit(0)),
    Job::waits(Stopped::Dies, End::Exit(7)),
    Job::waits(Stopped::Dies, End::By(SIGTERM)),
    Job::waits(Stopped::Ends(End::Exit(0)), End::By(SIGKILL)),
    Job::waits(Stopped::Ends(End::Exit(3)), End::Exit(0)),
    Job::waits(Stopped::Ends(End::By(SIGKILL)), End::Exit(7)),
    Job::waits(Stopped::GoesOn, End::Exit(7)),
    Job::NotFound,
    Job::NotExecutable,
];

impl Job {
    const fn waits(stopped: Stopped, last: End) -> Self {
        Self::Waits { stopped, last }
    }

    /// Returns the words of the command. The job prints its pid and waits at the gate.
    fn command(self, gate: &Gate) -> Vec<String> {
        let (stopped, last) = match self {
            Self::Waits { stopped, last } => (stopped, last),
            Self::NotFound => return vec!["/no/such/command".to_owned()],
            Self::NotExecutable => return vec!["/etc/passwd".to_owned()],
        };
        let trap = match stopped {
            Stopped::Dies => String::new(),
            Stopped::Ends(end) => format!("trap {} TERM INT; ", quoted(&end.command())),
            Stopped::GoesOn => "trap '' TERM INT; ".to_owned(),
        };
        // The colons delimit the number, which a terminal may show in parts.
        let script = format!("{trap}echo job:$$:; {}; {}", gate.wait(), last.command());
        ["sh", "-c", &script].map(str::to_owned).to_vec()
    }
}

/// What happens while the job waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Happening {
    /// Nothing: the gate opens.
    Nothing,
    /// dblock is sent TERM.
    Term,
    /// The job's first process alone is sent TERM.
    JobTerm,
    /// The job's process group is sent INT, from the keyboard if there is one. If the job survives,
    /// the gate opens.
    Interrupt,
    /// It exceeds its timeout.
    Timeout,
    /// The row is deleted.
    RowDeleted,
    /// Another owner has the row.
    RowStolen,
    /// Every packet is lost from now on.
    NetworkLost,
}

const HAPPENINGS: [Happening; 8] = [
    // The slowest come first, so that all end at about the same time.
    Happening::NetworkLost,
    Happening::RowDeleted,
    Happening::RowStolen,
    Happening::Timeout,
    Happening::Term,
    Happening::JobTerm,
    Happening::Interrupt,
    Happening::Nothing,
];

/// What the lock table holds at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Left {
    Nothing,
    /// The row of another owner, as it was.
    Successor,
    /// The row that could not be deleted, until it expires.
    Own,
}

/// The contract: how dblock ends, and what it leaves.
fn expected(job: Job, happening: Happening) -> (End, Left) {
    let (stopped, last) = match job {
        Job::NotFound => return (End::Exit(127), Left::Nothing),
        Job::NotExecutable => return (End::Exit(126), Left::Nothing),
        Job::Waits { stopped, last } => (stopped, last),
    };
    // dblock ends as its job does, unless it stopped the job because of a timeout or a lost lease.
    // Then only that reason matters.
    match happening {
        Happening::Nothing => (last, Left::Nothing),
        Happening::Term => match stopped {
            Stopped::Dies => (End::By(SIGTERM), Left::Nothing),
            Stopped::Ends(end) => (end, Left::Nothing),
            Stopped::GoesOn => (End::By(SIGKILL), Left::Nothing),
        },
        Happening::JobTerm | Happening::Interrupt => match stopped {
            Stopped::Dies if happening == Happening::JobTerm => (End::By(SIGTERM), Left::Nothing),
            Stopped::Dies => (End::By(SIGINT), Left::Nothing),
            Stopped::Ends(end) => (end, Left::Nothing),
            Stopped::GoesOn => (last, Left::Nothing),
        },
        Happening::Timeout => (End::Exit(124), Left::Nothing),
        Happening::RowDeleted => (End::Exit(76), Left::Nothing),
        Happening::RowStolen => (End::Exit(76), Left::Successor),
        Happening::NetworkLost => (End::Exit(76), Left::Own),
    }
}

/// One job and one event.
#[derive(Clone, Copy, Debug)]
struct Cell {
    number: usize,
    job: Job,
    happening: Happening,
}

impl Cell {
    /// Returns whether dblock must be silent, because the job ends by itself.
    fn is_quiet(self) -> bool {
        use Happening::{JobTerm, Nothing, Term};
        match self.job {
            Job::Waits { stopped, .. } => match self.happening {
                Nothing | JobTerm => true,
                Term => !matches!(stopped, Stopped::GoesOn),
                _ => false,
            },
            _ => false,
        }
    }
}

/// Returns all combinations. A job that cannot start meets no event but a timeout.
fn cells() -> VecDeque<Cell> {
    let all = HAPPENINGS
        .into_iter()
        .flat_map(|happening| JOBS.map(|job| (job, happening)));
    let possible = all.filter(|(job, happening)| {
        matches!(job, Job::Waits { .. })
            || matches!(happening, Happening::Nothing | Happening::Timeout)
    });
    possible
        .enumerate()
        .map(|(number, (job, happening))| Cell {
            number,
            job,
            happening,
        })
        .collect()
}

/// A cell that is being run.
struct Scene<'a> {
    cell: Cell,
    store: &'a TestStore<'static>,
    key: String,
    gate: Gate,
    proxy: Proxy,
    processes: MarkedProcesses,
}

impl<'a> Scene<'a> {
    fn new(store: &'a TestStore<'static>, cell: Cell) -> Self {
        Self {
            cell,
            store,
            key: format!("cell {}", cell.number),
            gate: store.gate(),
            proxy: Proxy::start(store.database().server().port()),
            processes: MarkedProcesses::new(),
        }
    }

    fn url(&self) -> String {
        self.store.database().url_at(self.proxy.port())
    }

    /// Returns the words after `dblock`.
    fn words(&self) -> Vec<String> {
        let mut words: Vec<_> = ["run", "--key", &self.key, "--kill-after", "400ms"]
            .map(str::to_owned)
            .to_vec();
        let options = match self.cell.happening {
            Happening::Timeout => ["--timeout", "1s"],
            Happening::RowDeleted | Happening::RowStolen | Happening::NetworkLost => {
                ["--ttl", "4s"]
            }
            _ => ["--ttl", "30s"],
        };
        words.extend(options.map(str::to_owned));
        words.push("--".to_owned());
        words.extend(self.cell.job.command(&self.gate));
        words
    }

    /// Returns whether the test must wait for the job and trigger the event.
    fn is_played(&self) -> bool {
        // A timeout needs no trigger, and may already be over.
        matches!(self.cell.job, Job::Waits { .. }) && self.cell.happening != Happening::Timeout
    }

    /// Triggers the event, and returns the row that must remain.
    fn happen(&self, job: Process, interrupt: impl FnOnce()) -> Row {
        let mut row = self.store.row(&self.key);
        match self.cell.happening {
            Happening::Nothing => self.gate.open(),
            Happening::Term => {
                let dblock = i32::try_from(row.pid).expect("a pid fits");
                let dblock = Process::of(dblock).expect("dblock is there");
                dblock.signal(SIGTERM);
            }
            Happening::JobTerm | Happening::Interrupt => {
                if self.cell.happening == Happening::JobTerm {
                    job.signal(SIGTERM);
                } else {
                    interrupt();
                }
                let goes_on = matches!(
                    self.cell.job,
                    Job::Waits {
                        stopped: Stopped::GoesOn,
                        ..
                    }
                );
                if goes_on {
                    self.gate.open();
                }
            }
            Happening::Timeout => {}
            Happening::RowDeleted => self.store.delete(&self.key),
            Happening::RowStolen => row = self.store.steal(&self.key),
            Happening::NetworkLost => self.proxy.hold(),
        }
        row
    }

    /// Checks how it ended, and what is left.
    #[track_caller]
    fn check(&self, found: i32, row: Option<Row>, facts: &str) {
        self.processes.assert_dead();
        let cell = self.cell;
        let (end, left) = expected(cell.job, cell.happening);
        assert_eq!(found, end.shown(), "{cell:?}: not {end:?}: {facts}");
        assert!(!facts.contains("panicked"), "{cell:?}: {facts}");
        let rows = self.store.rows(&self.key);
        match left {
            Left::Nothing => assert_eq!(rows, [], "{cell:?}: {facts}"),
            Left::Successor => assert_eq!(rows.first(), row.as_ref(), "{cell:?}: {facts}"),
            Left::Own => {
                let owners = |row: &Row| (row.owner.clone(), row.token);
                let (rows, row) = (rows.first().map(owners), row.as_ref().map(owners));
                assert_eq!(rows, row, "{cell:?}: {facts}");
            }
        }
        self.processes.vanishes();
    }
}

/// Returns the process that a job has printed.
#[track_caller]
fn pid_in(shown: &str) -> Process {
    Process::printed(shown.trim_start_matches("job:").trim_end_matches(':'))
}

/// Runs a cell without a terminal.
fn play(scene: &Scene<'_>) {
    let run = scene.processes.mark(scene.store.dblock());
    let run = run.env("DBLOCK_URL", scene.url()).args(scene.words());
    let mut running = run.start();
    let row = scene.is_played().then(|| {
        let job = pid_in(&running.lines(1)[0]);
        scene.happen(job, || {
            let group = job.group().expect("the job is there");
            killpg(Pid::from_raw(group), SIGINT).expect("the job can be signalled");
        })
    });
    let cell = scene.cell;
    let (end, _) = expected(cell.job, cell.happening);
    // Status 143 is not a death by TERM, although a shell shows both alike.
    let output = match end {
        End::Exit(code) => running.wait().code(code),
        End::By(signal) => running.wait().signal(signal),
    };
    if cell.is_quiet() {
        // The job's shell may report how its child died.
        let silent = !output.stderr.contains("dblock: ");
        assert!(silent, "{cell:?}: {output:?}");
    }
    scene.check(end.shown(), row, &format!("{output:?}"));
}

/// Runs a cell in a terminal, as a command of an interactive shell.
fn play_in(terminal: &mut Terminal, scene: &Scene<'_>) {
    let words: Vec<_> = scene.words().iter().map(|word| quoted(word)).collect();
    let script = scene.store.file(&format!("script-{}", scene.cell.number));
    let line = format!(
        "export {} DBLOCK_URL={}\nexec dblock {}\n",
        scene.processes.assignment(),
        quoted(&scene.url()),
        words.join(" ")
    );
    fs::write(&script, line).expect("the script can be written");
    terminal.line(&format!("sh {}", script.display()));
    let row = scene.is_played().then(|| {
        terminal.expect("job:");
        let job = Process::printed(&terminal.expect(":"));
        terminal.wait_for_foreground(job);
        scene.happen(job, || terminal.key(CTRL_C))
    });
    terminal.prompt();
    terminal.assert_shell_in_foreground();
    let found = terminal.status();
    scene.check(found, row, &terminal.facts());
}

/// How many cells run at once. They mostly wait.
const STAGES: usize = 6;

/// Runs all cells on several threads, each with its own fixture.
fn play_all<Props>(
    store: &TestStore<'static>,
    props: impl Fn(&TestStore<'static>) -> Props + Sync,
    play: impl Fn(&mut Props, &Scene<'_>) + Sync,
    clear: impl Fn(Props) + Sync,
) {
    let cells = Mutex::new(cells());
    let next = || {
        let mut cells = cells.lock().unwrap_or_else(PoisonError::into_inner);
        cells.pop_front()
    };
    thread::scope(|scope| {
        for _ in 0..STAGES {
            scope.spawn(|| {
                let mut props = props(store);
                while let Some(cell) = next() {
                    play(&mut props, &Scene::new(store, cell));
                }
                clear(props);
            });
        }
    });
}

#[test]
fn every_end_of_every_job() {
    let store = TestStore::on_server();
    play_all(&store, |_| (), |(), scene| play(scene), |()| ());
}

#[test]
fn every_end_of_every_job_in_a_terminal() {
    let store = TestStore::on_server();
    let terminal = |store: &TestStore<'static>| Terminal::with(store, BASH);
    play_all(&store, terminal, play_in, Terminal::exit);
}
