//! Runs dblock in a clean environment, and captures its output.

use std::ffi::{OsStr, OsString};
use std::fmt::Write as _;
use std::fs::{self, File, OpenOptions};
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use tempfile::TempDir;

use super::running::Running;
use super::{PASSWORD, assert_in_time, cleanup};

/// Path of the program under test. `tests/long` also builds the tests for an optimised one.
pub(crate) const PROGRAM: &str = match option_env!("DBLOCK_TEST_PROGRAM") {
    Some(path) => path,
    None => env!("CARGO_BIN_EXE_dblock"),
};

/// A call of dblock, or of a script around it, that has not been made yet.
///
/// The environment has only `PATH` (with dblock first), `HOME` and `TMPDIR` (both empty and
/// private). The working directory is `TMPDIR`, and stdin is empty. The call has its own process
/// group, so the terminal in which the tests run does not affect it.
#[derive(Debug)]
pub(crate) struct Dblock {
    command: Command,
    scratch: Scratch,
    secret_allowed: bool,
}

/// The directories and the output of one call.
#[derive(Debug)]
pub(crate) struct Scratch(TempDir);

impl Scratch {
    fn new() -> Self {
        let scratch = Self(cleanup::directory());
        for name in ["home", "tmp"] {
            fs::create_dir(scratch.path(name)).expect("a directory in it");
        }
        scratch
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Opens an output file for appending, because every process that inherits the descriptor
    /// writes to it.
    fn sink(&self, name: &str) -> File {
        let opened = OpenOptions::new()
            .create(true)
            .append(true)
            .open(self.path(name));
        opened.expect("a file for the output")
    }

    /// Returns what was written so far.
    pub(crate) fn written(&self, name: &str) -> Vec<u8> {
        fs::read(self.path(name)).expect("the output can be read")
    }
}

impl Dblock {
    /// Returns dblock without any configuration.
    pub(crate) fn unconfigured() -> Self {
        Self::program(PROGRAM)
    }

    /// Returns `sh` with a script that may call `dblock`.
    pub(crate) fn shell(script: &str) -> Self {
        Self::program("/bin/sh").args(["-c", script])
    }

    /// Returns another program in the same environment, for comparison.
    pub(crate) fn program(program: impl AsRef<OsStr>) -> Self {
        let scratch = Scratch::new();
        let mut command = Command::new(program);
        command
            .env_clear()
            .env("PATH", search_path())
            .env("HOME", scratch.path("home"))
            // As in a script. Without it, dblock would suggest no command that repeats a run.
            .env("SHLVL", "2")
            .env("TMPDIR", scratch.path("tmp"))
            .current_dir(scratch.path("tmp"))
            .stdin(Stdio::null())
            .stdout(scratch.sink("stdout"))
            .stderr(scratch.sink("stderr"))
            .process_group(0);
        Self {
            command,
            scratch,
            secret_allowed: false,
        }
    }

    /// Adds an argument.
    pub(crate) fn arg(mut self, argument: impl AsRef<OsStr>) -> Self {
        self.command.arg(argument);
        self
    }

    /// Adds arguments.
    pub(crate) fn args<A: AsRef<OsStr>>(mut self, arguments: impl IntoIterator<Item = A>) -> Self {
        self.command.args(arguments);
        self
    }

    /// Adds `--` and a shell command as the job.
    pub(crate) fn job(self, script: &str) -> Self {
        self.args(["--", "sh", "-c", script])
    }

    /// Sets an environment variable.
    pub(crate) fn env(mut self, name: &str, value: impl AsRef<OsStr>) -> Self {
        self.command.env(name, value);
        self
    }

    /// Removes a variable from the environment.
    pub(crate) fn env_remove(mut self, name: &str) -> Self {
        self.command.env_remove(name);
        self
    }

    /// Sets the working directory.
    pub(crate) fn cwd(mut self, directory: &Path) -> Self {
        self.command.current_dir(directory);
        self
    }

    /// Sets the contents of stdin.
    pub(crate) fn stdin(mut self, text: &str) -> Self {
        let path = self.scratch.path("stdin");
        fs::write(&path, text).expect("a file for the input");
        self.command
            .stdin(File::open(path).expect("the input can be read"));
        self
    }

    /// Makes standard output a pipe whose reader is gone.
    pub(crate) fn stdout_that_nobody_reads(mut self) -> Self {
        let (_, writer) = std::io::pipe().expect("a pipe");
        self.command.stdout(writer);
        self
    }

    /// Allows the password in the output, because the job was told to print it.
    pub(crate) fn may_show_the_secret(mut self) -> Self {
        self.secret_allowed = true;
        self
    }

    /// Starts the call.
    #[track_caller]
    pub(crate) fn start(self) -> Running {
        let Self {
            mut command,
            scratch,
            secret_allowed,
        } = self;
        let shown = show(&command);
        let child = command
            .spawn()
            .unwrap_or_else(|error| panic!("{shown}: {error}"));
        Running::new(
            child,
            Call {
                shown,
                scratch,
                secret_allowed,
            },
        )
    }

    /// Starts a run whose job prints its pid and then runs `script`, and returns when the job has
    /// begun, so that the key is held. The script must last until the test ends it.
    #[track_caller]
    pub(crate) fn hold(self, script: &str) -> Running {
        let mut holder = self.job(&format!("echo $$; {script}")).start();
        holder.job();
        holder
    }

    /// Makes the call and waits for its end.
    #[track_caller]
    pub(crate) fn run(self) -> Output {
        self.start().wait()
    }

    /// Does the same for a call that needs seconds of processor time.
    #[track_caller]
    pub(crate) fn run_long(self) -> Output {
        self.start().wait_within(super::wait::LONG_LIMIT)
    }
}

/// Returns a `PATH` that is the same on every machine and for every user.
pub(crate) fn search_path() -> OsString {
    let directory = Path::new(PROGRAM).parent().expect("it is in a directory");
    let places = [directory, Path::new("/usr/bin"), Path::new("/bin")];
    std::env::join_paths(places).expect("the directory's name has no colon")
}

/// Returns the command line, and the URL if it is in the environment.
fn show(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    let mut shown: Vec<_> = words.map(OsStr::to_string_lossy).collect();
    for (name, value) in command.get_envs() {
        if let (Some("DBLOCK_URL"), Some(value)) = (name.to_str(), value) {
            shown.insert(0, format!("DBLOCK_URL={}", value.to_string_lossy()).into());
        }
    }
    shown.join(" ")
}

/// A call that was made.
#[derive(Debug)]
pub(crate) struct Call {
    shown: String,
    pub(crate) scratch: Scratch,
    secret_allowed: bool,
}

impl Call {
    /// Returns the call and its output so far, for a failure message.
    pub(crate) fn facts(&self) -> String {
        let mut facts = self.shown.clone();
        for name in ["stdout", "stderr"] {
            let text = self.scratch.written(name);
            write!(facts, "\n--- {name}\n{}", String::from_utf8_lossy(&text))
                .expect("a string takes everything");
        }
        facts
    }

    /// Returns the outcome, and fails if a secret was shown or a file was left
    /// behind, which no test expects.
    #[track_caller]
    pub(crate) fn ended(self, status: ExitStatus, took: Duration) -> Output {
        let facts = format!("{}\n--- {status} after {took:?}", self.facts());
        for name in ["stdout", "stderr"] {
            let text = self.scratch.written(name);
            let shown = String::from_utf8_lossy(&text).contains(PASSWORD);
            assert!(
                self.secret_allowed || !shown,
                "the secret is shown: {facts}"
            );
        }
        for name in ["home", "tmp"] {
            let left = leftovers(&self.scratch.path(name));
            assert!(
                left.is_empty(),
                "{left:?} is left behind in {name}: {facts}"
            );
        }
        let stdout = without_erased_text(&self.scratch.written("stdout"));
        let stderr = String::from_utf8_lossy(&self.scratch.written("stderr")).into_owned();
        Output {
            status,
            stdout,
            stderr,
            took,
            facts,
        }
    }
}

/// Drops what a terminal no longer shows. Whether a progress line appears depends on the machine's load.
fn without_erased_text(output: &[u8]) -> Vec<u8> {
    const ERASE_LINE: &[u8] = b"\r\x1b[2K";

    let lines = output.split_inclusive(|byte| *byte == b'\n');
    let visible = lines.flat_map(|line| {
        let mut windows = line.windows(ERASE_LINE.len());
        let erased = windows.rposition(|window| window == ERASE_LINE);
        &line[erased.map_or(0, |start| start + ERASE_LINE.len())..]
    });
    visible.copied().collect()
}

/// The result of a call. Each method checks one thing, and fails with the full details.
#[derive(Debug)]
pub(crate) struct Output {
    status: ExitStatus,
    pub(crate) stdout: Vec<u8>,
    pub(crate) stderr: String,
    pub(crate) took: Duration,
    facts: String,
}

impl Output {
    /// Checks the exit status.
    #[track_caller]
    pub(crate) fn code(self, expected: i32) -> Self {
        let as_expected = self.status.code() == Some(expected);
        if expected == 0 && !as_expected {
            self.assert_doctor_was_not_slow();
        }
        assert!(
            as_expected,
            "{} and not {expected} of {}",
            self.status, self.facts
        );
        self
    }

    /// Lets `tests/run` retry the test if `doctor` has found the store slow. A busy machine
    /// can cause that.
    #[track_caller]
    pub(crate) fn assert_doctor_was_not_slow(&self) {
        let is_slow = String::from_utf8_lossy(&self.stdout).contains(" is responding slowly");
        assert_in_time!(!is_slow, "doctor has found the store slow: {}", self.facts);
    }

    /// Returns how the process ended.
    pub(crate) fn exit_status(&self) -> ExitStatus {
        self.status
    }

    /// Returns stderr, for parsing.
    pub(crate) fn stderr_text(&self) -> &str {
        &self.stderr
    }

    /// Checks that it failed.
    #[track_caller]
    pub(crate) fn fails(self) -> Self {
        assert!(!self.status.success(), "success of {}", self.facts);
        self
    }

    /// Checks that it died of a signal, without a core dump.
    #[track_caller]
    pub(crate) fn signal(self, expected: nix::sys::signal::Signal) -> Self {
        let as_expected = self.status.signal() == Some(expected as i32);
        assert!(
            as_expected,
            "{} and not {expected} of {}",
            self.status, self.facts
        );
        assert!(!self.status.core_dumped(), "a core of {}", self.facts);
        self
    }

    /// Checks standard output, byte for byte.
    #[track_caller]
    pub(crate) fn stdout(self, expected: impl AsRef<[u8]>) -> Self {
        let expected = String::from_utf8_lossy(expected.as_ref());
        assert_eq!(
            String::from_utf8_lossy(&self.stdout),
            expected,
            "stdout of {}",
            self.facts
        );
        self
    }

    /// Checks that stderr is empty.
    #[track_caller]
    pub(crate) fn quiet(self) -> Self {
        assert_eq!(self.stderr, "", "stderr of {}", self.facts);
        self
    }

    /// Checks that stderr is one line from dblock that contains all of `words`.
    #[track_caller]
    pub(crate) fn one_line(self, words: &[&str]) -> Self {
        let one = self.stderr.ends_with('\n') && self.stderr.lines().count() == 1;
        assert!(
            one && self.stderr.starts_with("dblock: "),
            "not one line: {}",
            self.facts
        );
        self.says(words)
    }

    /// Checks that stderr contains all of `words`.
    #[track_caller]
    pub(crate) fn says(self, words: &[&str]) -> Self {
        for word in words {
            assert!(self.stderr.contains(word), "no {word:?} in {}", self.facts);
        }
        self
    }

    /// Checks that it took at most this long. `tests/run` retries this, so check the status first.
    #[track_caller]
    pub(crate) fn took_at_most(self, limit: Duration) -> Self {
        assert_in_time!(self.took <= limit, "longer than {limit:?}: {}", self.facts);
        self
    }

    /// Checks that it took at least this long.
    #[track_caller]
    pub(crate) fn took_at_least(self, limit: Duration) -> Self {
        assert!(self.took >= limit, "shorter than {limit:?}: {}", self.facts);
        self
    }

    /// Returns standard output as text.
    #[track_caller]
    pub(crate) fn text(&self) -> &str {
        let text = std::str::from_utf8(&self.stdout);
        text.unwrap_or_else(|_| panic!("not UTF-8: {}", self.facts))
    }

    /// Returns standard output as JSON.
    #[track_caller]
    pub(crate) fn json(&self) -> serde_json::Value {
        let value = serde_json::from_slice(&self.stdout);
        value.unwrap_or_else(|error| panic!("no JSON ({error}): {}", self.facts))
    }
}

/// Returns what is in a directory, apart from the files in which dblock remembers an outage, and in which
/// an alert line keeps its memory.
fn leftovers(directory: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(directory).expect("the directory is there");
    let of_entry = |entry: fs::DirEntry| match &*entry.file_name().to_string_lossy() {
        ".local" | "state" | "dblock" if entry.path().is_dir() => leftovers(&entry.path()),
        name if name.contains("-memory-") || is_about_mail(name) => Vec::new(),
        name if name.starts_with("dblock-unreached-") => Vec::new(),
        _ => vec![entry.path()],
    };
    entries.flatten().flat_map(of_entry).collect()
}

/// Returns whether a file limits cron's mail to one a day.
fn is_about_mail(name: &str) -> bool {
    [
        "dblock-outage-",
        "dblock-not-started-",
        "dblock-metrics-",
        "dblock-settings-",
        "dblock-undelivered-",
    ]
    .iter()
    .any(|prefix| name.starts_with(prefix))
}
