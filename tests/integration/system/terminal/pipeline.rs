//! A job in a pipeline, whose other members may also need the terminal.

use dblock::internal::system::processes::children;
use nix::unistd::Pid;

use super::*;
use crate::support::pty::session_of;

/// Prints its input like a pager, and waits for a line from the terminal.
const PAGER: &str = "exec 3<&0; cat <&3 & read x </dev/tty; echo pager:$x; wait";

/// Runs a job with its output piped into a program, and waits until it has
/// begun.
#[track_caller]
fn piped(session: &mut TerminalSession, job: &str, into: &str) -> Begun {
    let run = session.run("", job);
    let into = session.script(into);
    let line = format!("set -o pipefail; {run} | sh {}", into.display());
    session.terminal.line(&line);
    session.begun()
}

#[test]
fn a_pager_behind_the_job_reads_the_terminal() {
    let mut session = TerminalSession::new(BASH);
    let go = session.store.file("go");
    piped(&mut session, &waiting(&[&go]), PAGER);
    session.terminal.line("next");
    session.terminal.expect("pager:next");
    fs::write(&go, "").expect("the file can be made");
    session.over(6);
    session.terminal.exit();
}

#[test]
fn a_job_in_a_pipeline_reads_the_terminal() {
    let mut session = TerminalSession::new(BASH);
    piped(&mut session, READ, "cat");
    session.terminal.line("hello");
    session.terminal.expect("got:hello");
    session.over(0);
    session.terminal.exit();
}

#[test]
fn a_job_behind_a_pipe_reads_the_terminal() {
    let mut session = TerminalSession::new(BASH);
    let run = session.run("", "read x </dev/tty; echo got:$x");
    session.terminal.line(&format!("true | {run}"));
    session.begun();
    session.terminal.line("hello");
    session.terminal.expect("got:hello");
    session.over(0);
    session.terminal.exit();
}

#[test]
fn a_job_in_a_pipeline_sets_the_terminal() {
    let mut session = TerminalSession::new(BASH);
    session
        .terminal
        .command("dblock run --key k -- stty -F /dev/tty -echoctl | cat");
    session.left(0);
    let set = session.terminal.command("stty -a");
    assert!(set.contains("-echoctl"), "{}", session.terminal.facts());
    session.terminal.exit();
}

#[test]
fn ctrl_c_ends_a_pipeline() {
    let mut session = TerminalSession::new(BASH);
    piped(&mut session, SLEEP, "exec cat");
    session.terminal.key(CTRL_C);
    session.over(130);
    session.terminal.exit();
}

/// A job in the foreground gets the keyboard's signals, and the enclosing script must end with it.
#[test]
fn ctrl_c_after_reading_ends_a_script_around_a_pipeline() {
    let mut session = TerminalSession::new(BASH);
    let run = session.run("", "read x; echo got:$x; exec sleep 100");
    let script = session.script(&format!("{run} | cat\necho not\"\"reached"));
    session.terminal.line(&format!("bash {}", script.display()));
    let begun = session.begun();
    session.terminal.wait_for_foreground(begun.job);
    session.terminal.line("hello");
    session.terminal.expect("got:hello");
    session.terminal.key(CTRL_C);
    let shown = session.over(130);
    assert!(!shown.contains("notreached"), "{shown}");
    session.terminal.exit();
}

#[test]
fn ctrl_z_stops_a_pipeline_and_fg_goes_on() {
    let mut session = TerminalSession::new(BASH);
    let go = session.store.file("go");
    let begun = piped(&mut session, &waiting(&[&go]), "exec cat");
    session.suspend(begun);
    session.terminal.line("fg");
    session.wait_until_it_goes_on(begun.job);
    fs::write(&go, "").expect("the file can be made");
    session.over(6);
    session.terminal.exit();
}

/// As under `ssh -t`. The first process is not stopped, so dblock would not notice that its child is.
#[test]
fn ctrl_z_without_a_shell_does_not_freeze_a_job_that_has_taken_the_terminal() {
    let store = TestStore::embedded();
    let job = r#"read x; trap : TSTP; sh -c 'echo "$0":1; read x; echo got:$x' child"#;
    let pipeline = format!("dblock run --key k -- sh -c {} | cat", quoted(job));
    let mut terminal = Terminal::of(&store, &format!("sh -c {}", quoted(&pipeline)));
    terminal.line("first");
    terminal.expect("child:1");
    let dblock = i32::try_from(store.row("k").pid).expect("a pid fits");
    wait::until("the guard to leave the session", || {
        let spare = children(Pid::from_raw(dblock));
        let guard = spare.into_iter().flat_map(children).next().map(Pid::as_raw);
        wait::check(guard.and_then(session_of) == guard, terminal.facts())
    });

    terminal.key(CTRL_Z);
    terminal.line("second");
    terminal.expect("got:second");
    terminal.end().code(0);
}
