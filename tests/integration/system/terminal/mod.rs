//! In a terminal, a job under dblock behaves as it would alone, both for its user and for the
//! enclosing shell or script.

mod pipeline;

use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal::{SIGCONT, SIGHUP, SIGINT, SIGKILL, SIGSTOP, SIGTERM, SIGTSTP};

use crate::support::jobs::{perl, quoted};
use crate::support::process::Process;
use crate::support::process_marks::MarkedProcesses;
use crate::support::proxy::Proxy;
use crate::support::pty::{
    BASH, CTRL_BACKSLASH, CTRL_C, CTRL_D, CTRL_Z, DASH, Terminal, session_of,
};
use crate::support::store::TestStore;
use crate::support::{assert_promise, wait};

/// A job that ends only by a signal.
const SLEEP: &str = "exec sleep 100";

/// A job that reads a line from the keyboard.
const READ: &str = "read x; echo got:$x";

/// Waits for the file in its first argument, and exits with 6. Meanwhile it appends to the file in
/// the second, if any.
///
/// Not a shell loop: a shell cannot be stopped while a stopped child has not yet called exec.
const WAIT: &str = r#"
open(my $out, '>>', $ARGV[1] // '/dev/null') or die;
until (-e $ARGV[0]) {
    syswrite($out, 'x');
    select(undef, undef, undef, 0.01);
}
exit 6;
"#;

/// Shells that differ in their job control.
const SHELLS: [&str; 2] = [BASH, DASH];

/// A terminal and the lock that is used in it.
struct TerminalSession {
    // In this order, so that the session is dropped before the files.
    terminal: Terminal,
    processes: MarkedProcesses,
    store: TestStore<'static>,
    scripts: usize,
}

/// A job that has started.
#[derive(Clone, Copy)]
struct Begun {
    dblock: Process,
    job: Process,
}

impl TerminalSession {
    #[track_caller]
    fn new(shell: &str) -> Self {
        Self::at(TestStore::embedded(), shell)
    }

    #[track_caller]
    fn at(store: TestStore<'static>, shell: &str) -> Self {
        Self {
            terminal: Terminal::with(&store, shell),
            processes: MarkedProcesses::new(),
            store,
            scripts: 0,
        }
    }

    /// Writes a script, because typed text is echoed and would be mistaken for the script's output.
    #[track_caller]
    fn script(&mut self, text: &str) -> PathBuf {
        self.scripts += 1;
        let path = self.store.file(&format!("script-{}", self.scripts));
        fs::write(&path, text).expect("the script can be written");
        path
    }

    /// Returns the command line of a job that first shows its pid. The job dumps no core, which
    /// would be found as left behind.
    #[track_caller]
    fn run(&mut self, options: &str, job: &str) -> String {
        let job = self.script(&format!("ulimit -c 0; echo \"job:$$:\"; {job}"));
        format!(
            "env {} dblock run --key k {options} -- sh {}",
            self.processes.assignment(),
            job.display()
        )
    }

    /// Waits until a job has printed its pid, and until it has the terminal unless the shell should
    /// keep it.
    #[track_caller]
    fn begun(&mut self) -> Begun {
        self.terminal.expect("job:");
        let job = Process::printed(&self.terminal.expect(":"));
        Begun {
            dblock: self.dblock(),
            job,
        }
    }

    #[track_caller]
    fn dblock(&self) -> Process {
        let pid = i32::try_from(self.store.row("k").pid).expect("a pid fits");
        Process::of(pid).expect("dblock is there")
    }

    /// Types the command of a job and waits until it has begun.
    #[track_caller]
    fn start(&mut self, options: &str, job: &str) -> Begun {
        let run = self.run(options, job);
        self.terminal.line(&run);
        self.begun()
    }

    /// Presses Ctrl-Z, and waits until the shell is back and everything is stopped.
    #[track_caller]
    fn suspend(&mut self, begun: Begun) {
        self.terminal.key(CTRL_Z);
        self.terminal.prompt();
        begun.job.wait_until_stopped();
        begun.dblock.wait_until_stopped();
        self.terminal.assert_shell_in_foreground();
    }

    /// Waits until a process is no longer stopped.
    #[track_caller]
    fn wait_until_it_goes_on(&mut self, process: Process) {
        wait::until("the job to go on", || match state_of(process) {
            Some('T') => Err(format!("{process:?} is stopped: {}", self.terminal.facts())),
            Some(_) => Ok(()),
            None => panic!("{process:?} is gone: {}", self.terminal.facts()),
        });
    }

    /// Waits for the prompt, checks the status, and that nothing is left: no
    /// row, no process, and the terminal is the shell's.
    #[track_caller]
    fn over(&mut self, status: i32) -> String {
        let shown = self.terminal.prompt();
        self.left(status);
        shown
    }

    /// Checks what [`TerminalSession::over`] checks after the prompt.
    #[track_caller]
    fn left(&mut self, status: i32) {
        self.terminal.assert_shell_in_foreground();
        let found = self.terminal.status();
        assert_eq!(found, status, "status: {}", self.terminal.facts());
        self.processes.vanishes();
        self.store.assert_free("k");
        self.terminal.assert_shell_in_foreground();
    }
}

/// Returns the command of a job that runs [`WAIT`].
fn waiting(files: &[&PathBuf]) -> String {
    let files = files.iter().map(|file| file.to_str().expect("UTF-8"));
    let files: Vec<_> = files.collect();
    format!("exec {}", perl(WAIT, &files))
}

/// Returns the state that the kernel shows for a process.
fn state_of(process: Process) -> Option<char> {
    let stat = fs::read_to_string(format!("/proc/{}/stat", process.pid())).ok()?;
    let (_, rest) = stat.rsplit_once(") ")?;
    rest.chars().next()
}

#[test]
fn a_job_reads_what_is_typed() {
    for shell in SHELLS {
        let mut session = TerminalSession::new(shell);
        let begun = session.start("", READ);
        session.terminal.wait_for_foreground(begun.job);
        session.terminal.line("hello");
        session.terminal.expect("got:hello");
        session.over(0);
        session.terminal.exit();
    }
}

#[test]
fn a_job_reads_to_the_end_of_what_is_typed() {
    let mut session = TerminalSession::new(BASH);
    session.start("", "cat; echo end; exit 4");
    session.terminal.line("word");
    // Once as it is typed, and once from the job.
    session.terminal.expect("word");
    session.terminal.expect("word");
    session.terminal.key(CTRL_D);
    session.terminal.expect("end");
    session.over(4);
    session.terminal.exit();
}

#[test]
fn the_terminal_is_set_as_before() {
    let mut session = TerminalSession::new(BASH);
    let before = session.terminal.command("stty -a");
    assert!(before.contains("isig"), "{before}");
    let inside = session.terminal.command("dblock run --key k -- stty -a");
    assert_eq!(inside, before, "{}", session.terminal.facts());
    session.left(0);
    assert_eq!(session.terminal.command("stty -a"), before);
    session.terminal.command("dblock run --key k -- true");
    session.left(0);
    assert_eq!(session.terminal.command("stty -a"), before);

    // The job's settings persist, as they would without dblock.
    session
        .terminal
        .command("dblock run --key k -- stty -echoctl");
    session.left(0);
    let set = session.terminal.command("stty -a");
    assert!(set.contains("-echoctl"), "{}", session.terminal.facts());
    session.terminal.command("dblock run --key k -- stty sane");
    session.left(0);
    let sane = session.terminal.command("stty -a");
    assert!(!sane.contains("-echoctl"), "{}", session.terminal.facts());
    session.terminal.exit();
}

/// Waits until the shell that is the job has given the terminal to its child.
#[track_caller]
fn wait_for_sleep_in_the_foreground(terminal: &Terminal) {
    wait::until("the inner job to be in the foreground", || {
        let foreground = terminal.foreground();
        match fs::read_to_string(format!("/proc/{foreground}/comm")).as_deref() {
            Ok("sleep\n") => Ok(()),
            other => Err(format!("{other:?} {}", terminal.facts())),
        }
    });
}

#[test]
fn a_shell_inside_of_the_job_controls_jobs() {
    const INNER: &str = "INNER> ";
    let mut session = TerminalSession::new(BASH);
    let begun = session.start("", &format!("exec env PS1='{INNER}' {BASH}"));
    let notices = session.terminal.expect(INNER);
    assert!(!notices.contains("no job control"), "{notices}");
    session.terminal.wait_for_foreground(begun.job);

    session.terminal.line("sleep 100 &");
    session.terminal.expect("[1]");
    session.terminal.expect(INNER);
    session.terminal.line("jobs");
    session.terminal.expect("Running");
    session.terminal.expect(INNER);
    session.terminal.line("kill %1; wait");
    session.terminal.expect("Terminated");
    session.terminal.expect(INNER);
    // Not `fg`, after which the shell might continue it again when it has already been stopped.
    session.terminal.line("sleep 101");
    wait_for_sleep_in_the_foreground(&session.terminal);
    session.terminal.key(CTRL_Z);
    session.terminal.expect("Stopped");
    session.terminal.expect(INNER);
    // The outer one is not involved.
    assert_ne!(state_of(begun.dblock), Some('T'));
    session.terminal.wait_for_foreground(begun.job);
    session.terminal.line("fg");
    wait_for_sleep_in_the_foreground(&session.terminal);
    session.terminal.key(CTRL_C);
    session.terminal.expect(INNER);
    session.terminal.line("exit 3");
    session.over(3);
    session.terminal.exit();
}

#[test]
fn ctrl_c_ends_the_job() {
    for shell in SHELLS {
        let mut session = TerminalSession::new(shell);
        let begun = session.start("", SLEEP);
        session.terminal.wait_for_foreground(begun.job);
        session.terminal.key(CTRL_C);
        session.over(130);
        session.terminal.exit();
    }
}

#[test]
fn ctrl_c_that_the_job_catches_ends_nothing_else() {
    let mut session = TerminalSession::new(BASH);
    let run = session.run(
        "",
        "trap 'echo caught; exit 5' INT; echo ready; while :; do sleep 0.05; done",
    );
    let script = session.script(&format!("{run}\necho \"after:$?:\""));
    session.terminal.line(&format!("bash {}", script.display()));
    session.begun();
    session.terminal.expect("ready");
    session.terminal.key(CTRL_C);
    session.terminal.expect("caught");
    session.terminal.expect("after:5:");
    session.over(0);
    session.terminal.exit();
}

#[test]
fn ctrl_c_ends_a_surrounding_loop() {
    for shell in SHELLS {
        let mut session = TerminalSession::new(shell);
        let run = session.run("", SLEEP);
        session.terminal.line(&format!("while :; do {run}; done"));
        let begun = session.begun();
        session.terminal.wait_for_foreground(begun.job);
        session.terminal.key(CTRL_C);
        session.over(130);
        session.terminal.exit();
    }
}

/// Presses a key while an enclosing script waits for dblock, and checks that the script also dies
/// of it.
#[track_caller]
fn ends_a_surrounding_script(key: u8, status: i32) {
    for around in ["bash", "sh"] {
        let mut session = TerminalSession::new(BASH);
        let run = session.run("", SLEEP);
        let script = session.script(&format!("ulimit -c 0; {run}\necho not\"\"reached"));
        let line = format!("{around} {}", script.display());
        session.terminal.line(&line);
        let begun = session.begun();
        session.terminal.wait_for_foreground(begun.job);
        session.terminal.key(key);
        let shown = session.over(status);
        assert!(!shown.contains("notreached"), "{around}: {shown}");
        session.terminal.exit();
    }
}

#[test]
fn ctrl_c_ends_a_surrounding_script() {
    ends_a_surrounding_script(CTRL_C, 130);
}

#[test]
fn ctrl_c_ends_a_surrounding_command_of_bash() {
    let mut session = TerminalSession::new(BASH);
    let run = session.run("", SLEEP);
    let command = quoted(&format!("{run}; echo not\"\"reached"));
    session.terminal.line(&format!("bash -c {command}"));
    let begun = session.begun();
    session.terminal.wait_for_foreground(begun.job);
    session.terminal.key(CTRL_C);
    let shown = session.over(130);
    assert!(!shown.contains("notreached"), "{shown}");
    session.terminal.exit();
}

/// Many programs are stopped with `kill -INT`, or send it to themselves.
#[test]
fn an_interrupt_that_nobody_typed_ends_the_job_alone() {
    let mut session = TerminalSession::new(BASH);
    for (job, status) in [
        ("kill -INT $$", 130),
        ("kill -INT 0; sleep 60", 130),
        ("kill -QUIT $$", 131),
    ] {
        let run = session.run("", job);
        let script = session.script(&format!("ulimit -c 0; {run}\necho \"after:$?:\""));
        for around in ["bash", "dash"] {
            // dash ends when its command died of SIGQUIT, whoever sent it.
            if (around, status) != ("dash", 131) {
                session
                    .terminal
                    .line(&format!("{around} {}", script.display()));
                session.terminal.expect(&format!("after:{status}:"));
                session.over(0);
            }
        }
    }
    session.terminal.exit();
}

#[test]
fn ctrl_backslash_ends_the_job_without_a_core_of_dblock() {
    let mut session = TerminalSession::new(BASH);
    // Only dblock could dump core, if the machine allows that at all.
    session
        .terminal
        .command("ulimit -S -c $(ulimit -H -c) 2>/dev/null");
    let begun = session.start("", SLEEP);
    session.terminal.wait_for_foreground(begun.job);
    session.terminal.key(CTRL_BACKSLASH);
    let shown = session.over(131);
    assert!(!shown.contains("core"), "{shown}");
    session.terminal.exit();
}

#[test]
fn ctrl_z_returns_the_prompt_and_fg_goes_on() {
    for shell in SHELLS {
        let mut session = TerminalSession::new(shell);
        // No renewal is due during the test.
        let go = session.store.file("go");
        let job = waiting(&[&go]);
        let begun = session.start("--ttl 10m", &job);
        for _ in 0..2 {
            session.terminal.wait_for_foreground(begun.job);
            session.suspend(begun);
            let before = session.store.row("k");
            session.terminal.line("fg");
            session.wait_until_it_goes_on(begun.job);
            let now = session.store.row("k");
            assert!(
                now.renewals > before.renewals,
                "the job goes on with a lease that nobody proved: {before:?} {now:?}"
            );
        }
        session.terminal.wait_for_foreground(begun.job);
        fs::write(&go, "").expect("the file can be made");
        session.over(6);
        session.terminal.exit();
    }
}

#[test]
fn a_job_reads_what_is_typed_after_ctrl_z() {
    let mut session = TerminalSession::new(BASH);
    let begun = session.start("", READ);
    session.terminal.wait_for_foreground(begun.job);
    session.suspend(begun);
    session.terminal.line("fg");
    session.wait_until_it_goes_on(begun.job);
    session.terminal.wait_for_foreground(begun.job);
    session.terminal.line("hello");
    session.terminal.expect("got:hello");
    session.over(0);
    session.terminal.exit();
}

#[test]
fn timing_bg_leaves_the_foreground_to_the_shell() {
    for shell in SHELLS {
        let mut session = TerminalSession::new(shell);
        let go = session.store.file("go");
        let begun = session.start("--ttl 2s", &waiting(&[&go]));
        session.terminal.wait_for_foreground(begun.job);
        session.suspend(begun);
        session.terminal.command("bg");
        session.wait_until_it_goes_on(begun.job);
        let before = session.store.row("k");
        // Longer than the lease, and the terminal stays with the shell.
        wait::until("renewals in the background", || {
            session.terminal.assert_shell_in_foreground();
            let now = session.store.row("k");
            wait::check(
                now.expire_at > before.expire_at + 2000,
                format!("{now:?} {}", session.terminal.facts()),
            )
        });
        fs::write(&go, "").expect("the file can be made");
        wait::until("the end of dblock", || {
            session.terminal.assert_shell_in_foreground();
            wait::check(!begun.dblock.is_alive(), session.terminal.facts())
        });
        session.terminal.line("wait %1");
        session.over(6);
        session.terminal.exit();
    }
}

#[test]
fn timing_a_lease_that_ends_behind_ctrl_z_kills_the_job_unresumed() {
    let mut session = TerminalSession::new(BASH);
    let written = session.store.file("written");
    // A job that could keep writing after TERM, if it were continued to receive it.
    let job = waiting(&[&session.store.file("never"), &written]);
    let begun = session.start("--ttl 2s", &format!("trap '' TERM; {job}"));
    session.terminal.wait_for_foreground(begun.job);
    wait::until("the job to write", || match fs::metadata(&written) {
        Ok(file) if file.len() > 0 => Ok(()),
        other => Err(format!("{other:?} {}", session.terminal.facts())),
    });
    session.suspend(begun);
    let length = || fs::metadata(&written).expect("the job has written").len();
    let before = length();
    wait::until("the lease to end", || match session.store.left_ms("k") {
        left if left < 0 => Ok(()),
        left => Err(format!("{left} ms left")),
    });
    // Before any `fg`, because the next holder may have the lock now.
    session.processes.assert_dead_job(begun);
    session.terminal.line("fg");
    session.over(76);
    assert_eq!(length(), before, "the job went on without a lease");
    session.terminal.exit();
}

trait DeadJob {
    fn assert_dead_job(&self, begun: Begun);
}

impl DeadJob for MarkedProcesses {
    /// Fails if the job is alive.
    #[track_caller]
    fn assert_dead_job(&self, begun: Begun) {
        assert_promise!(!begun.job.is_alive(), "alive: {:?}", self.all());
        self.assert_dead();
    }
}

#[test]
fn in_the_background_a_job_that_reads_stops_until_fg() {
    for shell in SHELLS {
        let mut session = TerminalSession::new(shell);
        let run = session.run("", READ);
        session.terminal.line(&format!("{run} &"));
        let begun = session.begun();
        begun.job.wait_until_stopped();
        begun.dblock.wait_until_stopped();
        session.terminal.assert_shell_in_foreground();
        wait::until("the shell to show that it is stopped", || {
            let shown = session.terminal.command("jobs");
            wait::check(shown.contains("Stopped"), session.terminal.facts())
        });
        session.terminal.line("fg");
        session.terminal.wait_for_foreground(begun.job);
        session.terminal.line("hello");
        session.terminal.expect("got:hello");
        session.over(0);
        session.terminal.exit();
    }
}

#[test]
fn in_the_background_the_terminal_stays_with_the_shell() {
    let mut session = TerminalSession::new(BASH);
    let go = session.store.file("go");
    let run = session.run("", &waiting(&[&go]));
    session.terminal.line(&format!("{run} &"));
    let begun = session.begun();
    let begin = Instant::now();
    while begin.elapsed() < Duration::from_millis(300) {
        session.terminal.assert_shell_in_foreground();
        session.terminal.command(":");
    }
    assert!(begun.job.is_alive());
    fs::write(&go, "").expect("the file can be made");
    session.terminal.line("wait %1");
    session.over(6);
    session.terminal.exit();
}

/// A shell that takes the terminal for itself must not stop dblock.
#[track_caller]
fn interactive_shell_in_the_job(command: &str) {
    let mut session = TerminalSession::new(BASH);
    session.terminal.command("stty tostop");
    let mark = session.processes.assignment().to_owned();
    session.terminal.line(&format!(
        "env {mark} dblock run --verbose --key k --ttl 2s -- bash --norc -ic {}",
        quoted(command)
    ));
    let first = wait::until("the grant", || {
        let rows = session.store.rows("k");
        rows.into_iter()
            .next()
            .ok_or_else(|| session.terminal.facts())
    });
    // Twice the lease, so only renewals can keep it.
    wait::until("renewals", || {
        let rows = session.store.rows("k");
        match rows.first() {
            Some(now) if now.expire_at > first.expire_at + 2500 => Ok(()),
            _ => Err(format!("{rows:?} {}", session.terminal.facts())),
        }
    });
    session.over(0);
    session
        .terminal
        .command("dblock run --key k -- stty -tostop");
    session.left(0);
    session.terminal.exit();
}

#[test]
fn timing_an_interactive_shell_in_the_job_does_not_stop_dblock() {
    interactive_shell_in_the_job("sleep 5");
}

#[test]
fn timing_a_job_of_an_interactive_shell_in_the_job_does_not_stop_dblock() {
    interactive_shell_in_the_job("sleep 5; true");
}

#[test]
fn ctrl_z_stops_a_surrounding_script() {
    for around in ["bash", "sh"] {
        let mut session = TerminalSession::new(BASH);
        let run = session.run("", SLEEP);
        let script = session.script(&format!("{run}\necho af\"\"ter"));
        session
            .terminal
            .line(&format!("{around} {}", script.display()));
        let begun = session.begun();
        session.terminal.wait_for_foreground(begun.job);
        session.terminal.key(CTRL_Z);
        session.terminal.expect("Stopped");
        session.terminal.prompt();
        session.terminal.assert_shell_in_foreground();
        begun.job.wait_until_stopped();
        begun.dblock.wait_until_stopped();
        session.terminal.line("fg");
        session.wait_until_it_goes_on(begun.job);
        session.terminal.wait_for_foreground(begun.job);
        session.terminal.key(CTRL_C);
        let shown = session.over(130);
        assert!(!shown.contains("after"), "{around}: {shown}");
        session.terminal.exit();
    }
}

/// Like a program that cleans up before it stops, or reads keys itself: stopping itself counts as a
/// stop from the keyboard.
#[test]
fn a_program_that_stops_itself_for_the_keyboard_stops_what_surrounds_it() {
    const TIDY: &str = "$SIG{TSTP} = sub { kill 'STOP', $$ }; print 'ready'; \
                        select(undef, undef, undef, 0.01) until -e $ARGV[0]; exit 6";
    const EDITOR: &str = "system 'stty -isig -icanon'; print 'ready'; sysread(STDIN, $_, 1); \
                          kill 'TSTP', 0; system 'stty isig icanon'; \
                          select(undef, undef, undef, 0.01) until -e $ARGV[0]; exit 6";
    for program in [TIDY, EDITOR, &EDITOR.replace("'TSTP'", "'STOP'")] {
        let mut session = TerminalSession::new(BASH);
        let go = session.store.file("go");
        let job = perl(
            &format!("$| = 1; {program}"),
            &[go.to_str().expect("UTF-8")],
        );
        let run = session.run("", &format!("exec {job}"));
        let script = session.script(&format!("{run}\necho \"after:$?:\""));
        session.terminal.line(&format!("bash {}", script.display()));
        let begun = session.begun();
        session.terminal.expect("ready");
        session.suspend(begun);
        session.terminal.line("fg");
        session.wait_until_it_goes_on(begun.job);
        fs::write(&go, "").expect("the file can be made");
        session.terminal.expect("after:6:");
        session.over(0);
        session.terminal.exit();
    }
}

#[test]
fn timing_a_job_that_somebody_pauses_stops_nobody_else() {
    let mut session = TerminalSession::new(BASH);
    let go = session.store.file("go");
    let run = session.run("--ttl 2s", &waiting(&[&go]));
    let script = session.script(&format!("{run}\necho \"after:$?:\""));
    session.terminal.line(&format!("bash {}", script.display()));
    let begun = session.begun();
    session.terminal.wait_for_foreground(begun.job);
    for signal in [SIGTSTP, SIGSTOP] {
        begun.job.signal(signal);
        begun.job.wait_until_stopped();
        let before = session.store.row("k");
        // Longer than the lease.
        wait::until("renewals", || match session.store.row("k") {
            now if now.expire_at > before.expire_at + 2000 => Ok(()),
            now => Err(format!("{now:?} {}", session.terminal.facts())),
        });
        begun.job.signal(SIGCONT);
        session.wait_until_it_goes_on(begun.job);
    }
    fs::write(&go, "").expect("the file can be made");
    session.terminal.expect("after:6:");
    session.over(0);
    session.terminal.exit();
}

#[test]
fn timing_stopped_group_continues_with_the_job() {
    let mut session = TerminalSession::new(BASH);
    let go = session.store.file("go");
    let run = session.run("--ttl 2s", &waiting(&[&go]));
    let said = session.store.file("said");
    let script = session.script(&format!("{run}\necho \"after:$?:\" >{}", said.display()));
    session.terminal.line(&format!("bash {}", script.display()));
    let begun = session.begun();
    session.terminal.wait_for_foreground(begun.job);
    session.suspend(begun);
    // Not through the shell, which would continue everything.
    begun.job.signal(SIGCONT);
    session.store.wait_for_renewal("k");
    fs::write(&go, "").expect("the file can be made");
    wait::until("the script to go on", || {
        match fs::read_to_string(&said).as_deref() {
            Ok("after:6:\n") => Ok(()),
            other => Err(format!("{other:?} {}", session.terminal.facts())),
        }
    });
    session.processes.vanishes();
    session.store.assert_free("k");
}

#[test]
fn window_resize_reaches_the_job() {
    let mut session = TerminalSession::new(BASH);
    let job = "trap 'echo \"size:$(stty size):\"' WINCH; echo ready; while :; do sleep 0.05; done";
    session.start("", job);
    session.terminal.expect("ready");
    for columns in [77, 99] {
        session.terminal.resize(columns);
        session.terminal.expect("size:");
        let size = session.terminal.expect(":");
        assert!(size.ends_with(&format!(" {columns}")), "{size:?}");
    }
    session.terminal.key(CTRL_C);
    session.over(130);
    session.terminal.exit();
}

#[test]
fn a_hang_up_ends_the_job() {
    for shell in SHELLS {
        let mut session = TerminalSession::new(shell);
        let begun = session.start("", SLEEP);
        session.terminal.wait_for_foreground(begun.job);
        session.terminal.hang_up();
        session.processes.vanishes();
        assert_promise!(!begun.job.is_alive(), "the job is alive");
        session.store.assert_free("k");
        session.terminal.end();
    }
}

#[test]
fn a_hang_up_ends_a_stopped_job() {
    let mut session = TerminalSession::new(BASH);
    let begun = session.start("", SLEEP);
    session.terminal.wait_for_foreground(begun.job);
    session.suspend(begun);
    session.terminal.hang_up();
    session.processes.vanishes();
    session.store.assert_free("k");
    session.terminal.end();
}

/// As the only program of a terminal window or an SSH login, without a shell.
#[test]
fn a_hang_up_ends_a_job_without_a_shell() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let command = format!(
        "env {} dblock run --key k -- sh -c 'echo job:$$:; exec sleep 100'",
        processes.assignment()
    );
    let mut terminal = Terminal::of(&store, &command);
    terminal.expect("job:");
    let job = Process::printed(&terminal.expect(":"));
    terminal.wait_for_foreground(job);
    terminal.hang_up();
    processes.vanishes();
    store.assert_free("k");
    terminal.end();
}

#[test]
fn ctrl_c_ends_a_job_without_a_shell() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let command = format!(
        "env {} dblock run --key k -- sh -c 'echo job:$$:; exec sleep 100'",
        processes.assignment()
    );
    let mut terminal = Terminal::of(&store, &command);
    terminal.expect("job:");
    let job = Process::printed(&terminal.expect(":"));
    terminal.wait_for_foreground(job);
    terminal.key(CTRL_C);
    // setsid(1) shows only how its child has exited.
    terminal.end().fails();
    processes.assert_gone();
    store.assert_free("k");
}

#[test]
fn a_job_reads_a_single_key() {
    let mut session = TerminalSession::new(BASH);
    let before = session.terminal.command("stty -a");
    // What a full-screen program does with the terminal.
    let job = "saved=$(stty -g); stty -icanon -echo; echo ready; \
               key=$(dd bs=1 count=1 2>/dev/null); stty \"$saved\"; echo key:$key";
    session.start("", job);
    session.terminal.expect("ready");
    session.terminal.key(b'x');
    session.terminal.expect("key:x");
    session.over(0);
    assert_eq!(session.terminal.command("stty -a"), before);
    session.terminal.exit();
}

/// Sends nothing twice: neither what the terminal has already delivered nor
/// what reaches dblock alone.
#[test]
fn in_a_terminal_each_signal_arrives_once() {
    let mut session = TerminalSession::new(BASH);
    let job = "trap 'echo caught-it' INT TERM HUP; echo ready; i=0; \
               while [ $i -lt 20 ]; do sleep 0.05; i=$((i+1)); done; exit 7";
    for signal in [None, Some(SIGINT), Some(SIGTERM), Some(SIGHUP)] {
        let begun = session.start("", job);
        session.terminal.expect("ready");
        match signal {
            None => session.terminal.key(CTRL_C),
            Some(signal) => begun.dblock.signal(signal),
        }
        let shown = session.over(7);
        let count = shown.matches("caught-it").count();
        assert_eq!(count, 1, "{signal:?}: {shown}");
    }
    session.terminal.exit();
}

/// dash dies of SIGQUIT when its command did; bash goes on in any case.
#[test]
fn ctrl_backslash_ends_a_surrounding_script() {
    let mut session = TerminalSession::new(BASH);
    let run = session.run("", SLEEP);
    let script = session.script(&format!("ulimit -c 0; {run}\necho not\"\"reached"));
    session.terminal.line(&format!("dash {}", script.display()));
    let begun = session.begun();
    session.terminal.wait_for_foreground(begun.job);
    session.terminal.key(CTRL_BACKSLASH);
    let shown = session.over(131);
    assert!(!shown.contains("notreached"), "{shown}");
    session.terminal.exit();
}

#[test]
fn after_ctrl_z_the_lease_is_renewed_before_the_job_resumes() {
    let store = TestStore::on_server();
    let proxy = Proxy::start(store.database().server().port());
    let url = quoted(&store.database().url_at(proxy.port()));
    let mut session = TerminalSession::at(store, BASH);
    session
        .terminal
        .command(&format!("export DBLOCK_URL={url}"));
    let (go, written) = (session.store.file("go"), session.store.file("written"));
    let begun = session.start("--ttl 30s", &waiting(&[&go, &written]));
    session.terminal.wait_for_foreground(begun.job);
    session.suspend(begun);
    let length = || fs::metadata(&written).map_or(0, |file| file.len());
    let (before, row) = (length(), session.store.row("k"));
    proxy.hold();
    session.terminal.line("fg");
    session.wait_until_it_goes_on(begun.dblock);
    // Gives the job time to continue too early.
    let begin = Instant::now();
    while begin.elapsed() < Duration::from_millis(300) {
        assert_eq!(
            state_of(begun.job),
            Some('T'),
            "{}",
            session.terminal.facts()
        );
    }
    assert_eq!(length(), before, "the job went on without a proof");
    proxy.pass();
    session.wait_until_it_goes_on(begun.job);
    let now = session.store.row("k");
    assert!(now.renewals > row.renewals, "{row:?} {now:?}");
    session.terminal.wait_for_foreground(begun.job);
    fs::write(&go, "").expect("the file can be made");
    session.over(6);
    session.terminal.exit();
}

#[test]
fn a_lease_that_was_taken_behind_ctrl_z_kills_the_job_unresumed() {
    let mut session = TerminalSession::new(BASH);
    let written = session.store.file("written");
    let job = waiting(&[&session.store.file("never"), &written]);
    let begun = session.start("--ttl 10m", &format!("trap '' TERM; {job}"));
    session.terminal.wait_for_foreground(begun.job);
    session.suspend(begun);
    let length = || fs::metadata(&written).map_or(0, |file| file.len());
    let before = length();
    let successor = session.store.steal("k");
    session.terminal.line("fg");
    session.terminal.expect("thief-host");
    session.terminal.prompt();
    assert_eq!(session.terminal.status(), 76);
    assert_eq!(length(), before, "the job went on without a lease");
    session.processes.vanishes();
    assert_eq!(session.store.row("k"), successor);
    session.terminal.exit();
}

#[test]
fn a_job_that_is_stopped_is_ended_by_kill() {
    let mut session = TerminalSession::new(BASH);
    let begun = session.start("", SLEEP);
    session.terminal.wait_for_foreground(begun.job);
    session.suspend(begun);
    // bash also sends CONT to a stopped job.
    let mut shown = session.terminal.command("kill %1");
    wait::until("the shell to tell of the end", || {
        shown.push_str(&session.terminal.command(":"));
        wait::check(shown.contains("Terminated"), session.terminal.facts())
    });
    session.left(0);
    assert!(!begun.dblock.is_alive() && !begun.job.is_alive());
    session.terminal.exit();
}

/// Stops a job, continues it in the background, and brings it back to the foreground. dblock may
/// not be told of the last step, because bash sends no CONT to a running job.
#[track_caller]
fn fg_after_bg(session: &mut TerminalSession, begun: Begun) {
    session.terminal.wait_for_foreground(begun.job);
    session.suspend(begun);
    session.terminal.command("bg");
    session.wait_until_it_goes_on(begun.job);
    session.terminal.line("fg");
    wait::until("the shell to have left the foreground", || {
        wait::check(
            Some(session.terminal.foreground()) != session.terminal.leader().group(),
            session.terminal.facts(),
        )
    });
}

#[test]
fn ctrl_c_after_bg_and_fg() {
    for shell in SHELLS {
        let mut session = TerminalSession::new(shell);
        let begun = session.start("", SLEEP);
        fg_after_bg(&mut session, begun);
        session.terminal.key(CTRL_C);
        session.over(130);
        session.terminal.exit();
    }
}

#[test]
fn ctrl_z_after_bg_and_fg() {
    // Not in dash, whose CONT might come after the key.
    let mut session = TerminalSession::new(BASH);
    let begun = session.start("", SLEEP);
    fg_after_bg(&mut session, begun);
    session.suspend(begun);
    session.terminal.line("fg");
    session.wait_until_it_goes_on(begun.job);
    session.terminal.wait_for_foreground(begun.job);
    session.terminal.key(CTRL_C);
    session.over(130);
    session.terminal.exit();
}

#[test]
fn a_job_reads_after_bg_and_fg() {
    for shell in SHELLS {
        let mut session = TerminalSession::new(shell);
        let go = session.store.file("go");
        // In a subshell: until a command without one has begun, dash cannot be stopped (vfork(2)).
        let wait = format!("({})", waiting(&[&go]));
        let begun = session.start("", &format!("{wait}; {READ}"));
        fg_after_bg(&mut session, begun);
        fs::write(&go, "").expect("the file can be made");
        session.terminal.line("hello");
        session.terminal.expect("got:hello");
        session.over(0);
        session.terminal.exit();
    }
}

/// Nobody could continue the job if it were stopped, so its read fails, as it would without dblock.
#[test]
fn a_job_whose_shell_has_exited_cannot_read_the_terminal() {
    let mut session = TerminalSession::new(BASH);
    let (logout, gate) = (session.store.gate(), session.store.gate());
    let job = format!("{}; read x </dev/tty; echo read:$?", gate.wait());
    let run = session.run("", &job);
    let script = session.script(&format!("set -m; {run} & {}", logout.wait()));
    session.terminal.line(&format!("bash {}", script.display()));
    session.begun();

    logout.open();
    session.terminal.prompt();
    gate.open();
    session.terminal.expect("read:1");
    session.processes.vanishes();
    session.store.assert_free("k");
    session.terminal.exit();
}

/// Nobody could continue a session leader, such as a container's init.
#[test]
fn ctrl_z_without_a_shell_does_not_freeze_the_job() {
    let (store, processes) = (TestStore::embedded(), MarkedProcesses::new());
    let (go, written) = (store.file("go"), store.file("written"));
    let command = format!(
        "env {} dblock run --key k -- sh -c {}",
        processes.assignment(),
        quoted(&waiting(&[&go, &written]))
    );
    let mut terminal = Terminal::of(&store, &command);
    let goes_on = |terminal: &Terminal| {
        let length = || fs::metadata(&written).map_or(0, |file| file.len());
        let before = length();
        wait::until("the job to go on", || {
            let more = length() > before + 3;
            more.then_some(()).ok_or_else(|| terminal.facts())
        });
    };
    goes_on(&terminal);
    for _ in 0..2 {
        terminal.key(CTRL_Z);
        // Whether it stops for a moment or not at all.
        goes_on(&terminal);
        goes_on(&terminal);
    }
    fs::write(&go, "").expect("the file can be made");
    terminal.end().code(6);
    processes.assert_gone();
    store.assert_free("k");
}

#[test]
fn an_end_in_the_background_takes_the_foreground_from_nobody() {
    for tostop in ["stty -tostop", "stty tostop"] {
        let mut session = TerminalSession::new(BASH);
        session.terminal.command(tostop);
        let go = session.store.file("go");
        let run = session.run("", &waiting(&[&go]));
        // Writing from the background would stop the job.
        let started = session.terminal.command(&format!("{run} >/dev/null &"));
        let (_, pid) = started.split_once("[1] ").expect("the shell names the job");
        let pid = pid
            .split_whitespace()
            .next()
            .and_then(|pid| pid.parse().ok());
        let pid = pid.expect("a pid");
        wait::until("the grant", || match session.store.rows("k").len() {
            1 => Ok(()),
            _ => Err(session.terminal.facts()),
        });
        session.terminal.line("sleep 100");
        wait_for_sleep_in_the_foreground(&session.terminal);
        let foreground = session.terminal.foreground();
        fs::write(&go, "").expect("the file can be made");
        session.processes.vanishes();
        // A process loses its mark before it has finished exiting.
        wait::until("the shell to reap dblock", || {
            wait::check(session_of(pid).is_none(), session.terminal.facts())
        });
        assert_eq!(session.terminal.foreground(), foreground, "after {tostop}");
        session.terminal.key(CTRL_C);
        // The shell reports the job at its next prompt.
        session.terminal.expect("Exit 6");
        session.over(130);
        session.terminal.exit();
    }
}

/// Runs a command in a script that reads the terminal afterwards. A script has no job control:
/// outside the foreground, a read or write would stop or kill it.
#[track_caller]
fn the_script_around_reads(
    session: &mut TerminalSession,
    run: &str,
    status: i32,
    meanwhile: impl FnOnce(&TerminalSession),
) {
    session.terminal.command("stty tostop");
    let script = session.script(&format!(
        "{run}\necho status:$?:\nread y\necho \"then:$y:\"\n"
    ));
    session.terminal.line(&format!("bash {}", script.display()));
    meanwhile(session);
    session.terminal.expect(&format!("status:{status}:"));
    session.terminal.line("hello");
    session.terminal.expect("then:hello:");
    let shown = session.terminal.prompt();
    assert!(!shown.contains("Stopped"), "{shown}");
    session.terminal.assert_shell_in_foreground();
    session.store.assert_free("k");
}

#[test]
fn the_foreground_is_handed_back_after_each_end() {
    for (options, job, status) in [
        ("", "exit 3", 3),
        ("", "kill -KILL $$", 137),
        ("--timeout 500ms", SLEEP, 124),
        ("", "exec bash --norc +o history -ic 'exit 3'", 3),
        ("--leftovers leave", "sleep 2 & exit 3", 3),
        ("--leftovers kill", "sleep 60 & exit 3", 3),
        ("", "setsid sleep 60 >/dev/null 2>&1 & exit 3", 3),
    ] {
        let mut session = TerminalSession::new(BASH);
        let run = session.run(options, job);
        the_script_around_reads(&mut session, &run, status, |_| {});
        session.terminal.exit();
    }
}

#[test]
fn the_foreground_is_handed_back_if_nothing_could_be_started() {
    let mut session = TerminalSession::new(BASH);
    for (command, status) in [("/nonexistent/command", 127), ("/etc/passwd", 126)] {
        let run = format!("dblock run --key k -- {command}");
        the_script_around_reads(&mut session, &run, status, |_| {});
    }
    session.terminal.exit();
}

#[test]
fn the_foreground_is_handed_back_after_a_loss() {
    for guard_dies in [false, true] {
        let mut session = TerminalSession::new(BASH);
        let run = session.run("--ttl 3s", SLEEP);
        the_script_around_reads(&mut session, &run, 76, |session| {
            wait::until("the job to have the terminal", || {
                let foreground = session.terminal.foreground();
                match fs::read_to_string(format!("/proc/{foreground}/comm")).as_deref() {
                    Ok("sleep\n") => Ok(()),
                    other => Err(format!("{other:?} {}", session.terminal.facts())),
                }
            });
            if guard_dies {
                let guard = session.processes.guard(session.store.row("k").pid);
                guard.signal(SIGKILL);
            } else {
                session.store.delete("k");
            }
        });
        session.processes.vanishes();
        session.terminal.exit();
    }
}

#[test]
fn a_job_under_nohup_outlives_its_terminal() {
    let mut session = TerminalSession::new(BASH);
    let (go, written) = (session.store.file("go"), session.store.file("written"));
    let job = session.script(&waiting(&[&go, &written]));
    let command = format!(
        "env {} nohup dblock run --key k -- sh {} >/dev/null 2>&1 &",
        session.processes.assignment(),
        job.display()
    );
    session.terminal.command(&command);
    wait::until("the job", || match fs::metadata(&written) {
        Ok(file) if file.len() > 0 => Ok(()),
        other => Err(format!("{other:?} {}", session.terminal.facts())),
    });
    let shell = session.terminal.leader();
    session.terminal.hang_up();
    wait::until("the shell to end", || {
        let ended = !shell.is_alive();
        ended.then_some(()).ok_or_else(|| session.terminal.facts())
    });
    let length = || fs::metadata(&written).map_or(0, |file| file.len());
    let before = length();
    wait::until("the job to go on", || match length() {
        now if now > before + 3 => Ok(()),
        now => Err(format!("{now} bytes, {:?}", session.processes.all())),
    });
    assert_eq!(session.store.rows("k").len(), 1);
    fs::write(&go, "").expect("the file can be made");
    session.processes.vanishes();
    session.store.assert_free("k");
}
