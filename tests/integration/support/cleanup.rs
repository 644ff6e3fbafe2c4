//! Removes whatever the tests have started and written, however the test process ends. A shell
//! holds the other end of a pipe, which the kernel closes even if the test process is killed.

use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use tempfile::TempDir;

/// Creates the directory for all test files, and reads `add PID` and `gone PID`. At the end it
/// kills the remaining process groups, waits a second for the jobs of killed dblocks to die, and
/// removes the files.
const CLEAN_UP: &str = r#"
base=$(mktemp -d "$1/dblock-tests-XXXXXX") || exit 1
echo "$base"
pids=' '
while read -r order pid; do
    case $order in
        add) pids="$pids$pid " ;;
        gone) case $pids in *" $pid "*) pids="${pids%% $pid *} ${pids#* $pid }" ;; esac ;;
    esac
done
for pid in $pids; do kill -KILL "-$pid"; done
case $pids in *[0-9]*) sleep 1 ;; esac
rm -rf "$base"
"#;

/// The shell that runs [`CLEAN_UP`], and its directory.
static CLEANUP: LazyLock<(Shell, PathBuf)> = LazyLock::new(|| {
    let temporary = std::env::temp_dir();
    let shell = Shell::start(CLEAN_UP, &[temporary.to_str().expect("the path is UTF-8")]);
    let base = shell.answer().into();
    (shell, base)
});

/// A `/bin/sh` script that reads one command per line from stdin, and cleans up at EOF: on drop, or
/// when the test process ends.
#[derive(Debug)]
pub(crate) struct Shell(Mutex<Pipes>);

#[derive(Debug)]
struct Pipes {
    child: Child,
    answers: BufReader<ChildStdout>,
}

impl Shell {
    /// Starts a script.
    ///
    /// The shell has its own process group and ignores terminal signals, so that it survives
    /// whatever ends the tests.
    #[track_caller]
    pub(crate) fn start(script: &str, arguments: &[&str]) -> Self {
        let deaf = "trap '' HUP INT QUIT TERM PIPE";
        let mut child = Command::new("/bin/sh")
            .args(["-c", &format!("{deaf}\n{script}"), "cleanup"])
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()
            .expect("/bin/sh can be started");
        let answers = BufReader::new(child.stdout.take().expect("stdout is a pipe"));
        Self(Mutex::new(Pipes { child, answers }))
    }

    fn lock(&self) -> MutexGuard<'_, Pipes> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Reads the next line that the script prints.
    #[track_caller]
    pub(crate) fn answer(&self) -> String {
        self.lock().answer()
    }

    /// Sends a command that has no answer.
    #[track_caller]
    fn send(&self, command: &str) {
        self.lock().send(command);
    }

    /// Sends a command and reads its answer.
    #[track_caller]
    pub(crate) fn ask(&self, command: &str) -> String {
        let mut pipes = self.lock();
        pipes.send(command);
        pipes.answer()
    }
}

impl Pipes {
    #[track_caller]
    fn send(&mut self, command: &str) {
        let stdin = self.child.stdin.as_mut().expect("stdin is a pipe");
        writeln!(stdin, "{command}").expect("the shell lives as long as the tests");
    }

    #[track_caller]
    fn answer(&mut self) -> String {
        let mut line = String::new();
        self.answers.read_line(&mut line).expect("a line");
        line.trim().to_owned()
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        let pipes = self.0.get_mut().unwrap_or_else(PoisonError::into_inner);
        drop(pipes.child.stdin.take());
        pipes.child.wait().ok();
    }
}

/// Returns a new directory, which is removed on drop or when the test process ends.
pub(crate) fn directory() -> TempDir {
    TempDir::new_in(&CLEANUP.1).expect("a directory for a test")
}

/// Arranges for a child's process group to be killed if the test process ends before [`forget`] is
/// called.
pub(crate) fn watch(child: &Child) {
    CLEANUP.0.send(&format!("add {}", child.id()));
}

/// Undoes [`watch`], once the child has been reaped.
pub(crate) fn forget(child: &Child) {
    CLEANUP.0.send(&format!("gone {}", child.id()));
}
