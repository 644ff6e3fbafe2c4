//! Starts programs: the job, a nested job in dblock's place, and hooks.

use std::ffi::{OsStr, OsString};
use std::os::fd::AsFd;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::{fs, io};

use nix::errno::Errno;
use nix::libc;
use nix::unistd::{Pid, getpgrp, getpid, tcsetpgrp};

use crate::job::outcome::{StartFault, Unstarted};
use crate::job::witness::Witness;
use crate::system::clock::{self, Tick};
use crate::system::processes::Ended;
use crate::system::signals::{self, Inherited};
use crate::system::terminal::{self, Terminal};
use crate::system::{fork, origin};

/// The command and environment of a job.
#[derive(Clone, Debug)]
pub struct JobSpec {
    /// The command, looked up in `PATH` unless it has a slash.
    pub command: OsString,
    /// Its arguments.
    pub arguments: Vec<OsString>,
    /// Variables to remove from its environment.
    pub remove: Vec<&'static str>,
    /// The job's `PATH`, to distinguish a missing command from a missing interpreter.
    pub path: Option<OsString>,
    /// The signal mask and dispositions that the job must get.
    pub inherited: Inherited,
    /// If this process group is in the terminal's foreground, the job takes its place at startup.
    pub heir_of: Option<Pid>,
}

impl JobSpec {
    /// Returns a job that inherits all variables, and the terminal unless it is in a pipeline.
    pub(crate) fn new(words: &[OsString], path: Option<OsString>, inherited: Inherited) -> Self {
        let mut words = words.iter().cloned();
        Self {
            command: words.next().unwrap_or_default(),
            arguments: words.collect(),
            remove: Vec::new(),
            path,
            inherited,
            heir_of: (!terminal::in_pipeline()).then(getpgrp),
        }
    }
}

/// The child's error if it did not execute the job because the deadline has passed.
const TOO_LATE: Errno = Errno::ETIME;

/// Starts the job's first process, unless `deadline` has passed.
#[expect(unsafe_code, reason = "the child sets itself up before exec")]
pub(super) fn start(
    spec: &JobSpec,
    set: &[(String, String)],
    deadline: Tick,
    terminal: Option<Terminal>,
    witness: Option<&Witness>,
) -> Result<Pid, StartFault> {
    let terminal = terminal.filter(|tty| {
        spec.heir_of
            .is_some_and(|group| tty.is_in_foreground(group))
    });
    let invitation = witness.map(Witness::join_group_callback);
    let inherited = spec.inherited;
    let parent = getpid();

    let mut command = build_command(&spec.command, &spec.remove, set);
    command.args(&spec.arguments).process_group(0);
    // SAFETY: the guard is single-threaded, so no other thread can hold a lock at the fork.
    // `invite_witness` relies on this, because it allocates. The other calls are async-signal-safe.
    unsafe {
        command.pre_exec(move || {
            fork::die_with(parent);

            if let Some(invite_witness) = &invitation {
                invite_witness();
            }
            if let Some(terminal) = &terminal {
                // In the child, because the job might read the terminal before
                // the parent gets there. SIGTTOU is blocked here, so a background
                // group may do this.
                tcsetpgrp(terminal, getpid()).ok();
            }
            restore_inherited(inherited)?;

            // Checked right before exec, because the machine may have been suspended since the
            // start was requested.
            if clock::now() >= deadline {
                return Err(TOO_LATE.into());
            }
            Ok(())
        });
    }

    // `Job` waits for the child by its pid.
    let child = command
        .spawn()
        .map_err(|error| explain_start_error(spec, &error))?;
    Ok(Pid::from_raw(child.id().cast_signed()))
}

/// Replaces this process with the command, and returns only on failure. None of dblock's state
/// may be left in this process.
#[expect(unsafe_code, reason = "the set-up has to follow that of std")]
pub(crate) fn replace(spec: &JobSpec, set: &[(String, String)]) -> StartFault {
    nix::sys::prctl::set_child_subreaper(false).ok();
    let mut command = build_command(&spec.command, &spec.remove, set);
    let inherited = spec.inherited;
    // SAFETY: it runs in this process, without a fork, right before exec.
    unsafe { command.pre_exec(move || restore_inherited(inherited)) };

    let error = command.args(&spec.arguments).exec();
    explain_start_error(spec, &error)
}

#[expect(clippy::disallowed_methods, reason = "processes are started here")]
pub(super) fn build_command(
    program: &OsStr,
    remove: &[&str],
    set: &[(impl AsRef<OsStr>, String)],
) -> Command {
    let mut command = Command::new(program);
    for name in remove {
        command.env_remove(name);
    }
    command.envs(set.iter().map(|(name, value)| (name, value)));
    command
}

/// A hook: a shell command that runs outside the job, in its own process group.
#[derive(Debug)]
pub(crate) struct Helper(Child);

impl Helper {
    /// Starts the hook with this input. Its output goes to the file, or else to standard error.
    /// Removes some variables from its environment, and adds others.
    #[expect(unsafe_code, reason = "the child sets itself up before exec")]
    pub(crate) fn start(
        input: Stdio,
        output: Option<&fs::File>,
        script: &OsStr,
        remove: &[&str],
        set: &[(&'static str, String)],
    ) -> io::Result<Self> {
        // Its exit status would be lost if SIGCHLD were ignored.
        signals::heed_children()?;

        let mut command = build_command(OsStr::new("/bin/sh"), remove, set);
        command
            .args([OsStr::new("-c"), script])
            .stdin(input)
            .stdout(io::stderr().as_fd().try_clone_to_owned()?)
            .process_group(0);
        if let Some(file) = output {
            command.stdout(file.try_clone()?).stderr(file.try_clone()?);
        }

        // SAFETY: sigaction and setrlimit are async-signal-safe.
        unsafe { command.pre_exec(origin::restore_signals_and_core_limit) };
        Ok(Self(command.spawn()?))
    }

    /// Returns how the hook ended, if it has.
    ///
    /// # Errors
    ///
    /// Returns the error of waitpid(2).
    pub(crate) fn ended(&mut self) -> io::Result<Option<Ended>> {
        let Some(status) = self.0.try_wait()? else {
            return Ok(None);
        };
        if let Some(signal) = status.signal() {
            return Ok(Some(Ended::Signaled(signal)));
        }

        let code = status.code().and_then(|code| u8::try_from(code).ok());
        Ok(Some(Ended::Exited(code.unwrap_or(u8::MAX))))
    }

    /// Kills the hook and the rest of its process group.
    ///
    /// # Errors
    ///
    /// Returns the error of waitpid(2).
    pub(crate) fn kill(mut self) -> io::Result<()> {
        // The group id stays reserved until the process is reaped.
        let pid = i32::try_from(self.0.id()).map_err(io::Error::other)?;
        signals::send(Pid::from_raw(-pid), libc::SIGKILL).ok();
        self.0.wait().map(drop)
    }
}

/// Runs a program to its end with this input, and returns what it has printed.
pub(crate) fn run_to_completion(
    program: &str,
    arguments: &[&str],
    input: Stdio,
) -> io::Result<Output> {
    signals::heed_children()?;
    let no_variables: [(&str, String); 0] = [];
    let mut command = build_command(OsStr::new(program), &[], &no_variables);
    command.args(arguments).stdin(input).output()
}

/// Returns what a program prints, if it exists and succeeds.
pub(crate) fn output_of(program: &str, arguments: &[&str]) -> Option<String> {
    let output = run_to_completion(program, arguments, Stdio::null()).ok()?;
    if !output.status.success() {
        return None;
    }
    Some(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Closes the standard descriptors that were closed at the start, and restores the signals.
#[expect(unsafe_code, reason = "the descriptors have no owner")]
fn restore_inherited(inherited: Inherited) -> io::Result<()> {
    for descriptor in 0..3 {
        if origin::was_closed(descriptor) {
            // SAFETY: Rust's runtime opened this descriptor for itself, and no longer uses it.
            unsafe { libc::close(i32::from(descriptor)) };
        }
    }
    inherited.restore()
}

/// Explains why a command did not start. A script with a missing interpreter causes the same
/// error as a missing script.
fn explain_start_error(spec: &JobSpec, error: &io::Error) -> StartFault {
    let name = spec.command.to_string_lossy();
    let (kind, text) = match error.raw_os_error().map(Errno::from_raw) {
        Some(TOO_LATE) => (
            Unstarted::TooLate,
            "the lease expired before the job could be started".to_owned(),
        ),
        // The system is out of processes, memory or descriptors; the command is not at fault.
        Some(Errno::EAGAIN | Errno::ENOMEM | Errno::EMFILE | Errno::ENFILE) => (
            Unstarted::NoProcess,
            format!("cannot start a process for {name}: {error}"),
        ),
        Some(Errno::ENOENT) => match find_program(&spec.command, spec.path.as_deref()) {
            Some(file) => (
                Unstarted::NotExecutable,
                format!(
                    "cannot execute {}: its interpreter ('#!' line or loader) was not found, or it \
                     has Windows line endings",
                    file.display()
                ),
            ),
            None => (
                Unstarted::NotFound,
                format!("command not found: {name}{}", shell_advice(&name)),
            ),
        },
        _ => (
            Unstarted::NotExecutable,
            format!("cannot execute {name}: {error}"),
        ),
    };
    StartFault { kind, text }
}

/// Returns advice for a command that only a shell understands, if it looks like one.
pub(crate) fn shell_advice(command: &str) -> &'static str {
    const BUILTINS: &[&str] = &[
        ".", ":", "cd", "eval", "exec", "exit", "export", "for", "if", "set", "source", "trap",
        "ulimit", "umask", "until", "while", "{", "(", "!",
    ];
    let has_shell_syntax = command.contains(|c: char| c.is_whitespace() || "&|;<>$`".contains(c));

    if command.ends_with('\r') {
        "; it ends with a carriage return: save the crontab or script with Unix line endings"
    } else if has_shell_syntax || BUILTINS.contains(&command) {
        "; dblock does not use a shell: run sh -c with the whole line in quotes"
    } else if is_assignment(command) {
        "; to set a variable, run env with it"
    } else {
        ""
    }
}

/// Returns whether a word sets a variable, as `LANG=C` does.
fn is_assignment(word: &str) -> bool {
    let Some((name, _)) = word.split_once('=') else {
        return false;
    };
    !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// Returns the file that a job with this `PATH` would start for a command.
pub(crate) fn find_program(command: &OsStr, path: Option<&OsStr>) -> Option<PathBuf> {
    let command = Path::new(command);
    if command.to_string_lossy().contains('/') {
        return command.exists().then(|| command.to_owned());
    }
    std::env::split_paths(path?)
        .map(|folder| folder.join(command))
        .find(|file| is_executable(file))
}

fn is_executable(file: &Path) -> bool {
    fs::metadata(file)
        .is_ok_and(|metadata| metadata.is_file() && metadata.permissions().mode() & 0o111 != 0)
}
