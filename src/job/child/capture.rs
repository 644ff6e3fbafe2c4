//! Runs a shell command and captures its output, which is a secret. The command is not part of a
//! job.

use std::io::{self, ErrorKind, Read as _};
use std::os::fd::AsFd as _;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Stdio};
use std::time::Duration;

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::sys::signal::{SigSet, Signal, killpg};
use nix::unistd::Pid;

use super::launch::build_command;
use crate::system::{clock, origin};

/// The longest output, in bytes.
const OUTPUT_MAX: u64 = 64 << 10;

/// How often to check whether the command has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

pub(crate) enum CaptureError {
    TimedOut,
    Failed(String),
}

impl From<io::Error> for CaptureError {
    fn from(error: io::Error) -> Self {
        Self::Failed(error.to_string())
    }
}

/// Returns the output of a script that succeeds within `limit`. The script does not inherit the
/// variables in `remove`. Its standard error is discarded, because it may contain the secret.
#[expect(unsafe_code, reason = "the child sets itself up before exec")]
pub(crate) fn capture_script_output(
    script: &str,
    remove: &[&str],
    limit: Duration,
) -> Result<String, CaptureError> {
    let no_variables: [(&str, String); 0] = [];
    let mut shell = build_command("/bin/sh".as_ref(), remove, &no_variables);
    shell
        .args(["-c", script])
        .process_group(0)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null());
    // SAFETY: sigprocmask, sigaction, prctl and setrlimit are async-signal-safe.
    unsafe {
        shell.pre_exec(|| {
            // The store's thread blocks all signals.
            SigSet::empty().thread_set_mask()?;
            nix::sys::prctl::set_pdeathsig(Signal::SIGKILL)?;
            origin::restore_signals_and_core_limit()
        });
    }

    let mut child = shell.spawn()?;
    let output = read_until_exit(&mut child, limit);
    let is_running = matches!(child.try_wait(), Ok(None));
    if is_running && let Ok(group) = i32::try_from(child.id()) {
        killpg(Pid::from_raw(group), Signal::SIGKILL).ok();
        child.wait().ok();
    }

    String::from_utf8(output?).map_err(|_| CaptureError::Failed("its output is not UTF-8".into()))
}

/// Reads until the command exits, not until EOF: an agent that the command has started may keep the
/// pipe open.
fn read_until_exit(child: &mut Child, limit: Duration) -> Result<Vec<u8>, CaptureError> {
    let deadline = clock::now() + limit;
    let mut output = Vec::new();
    let pipe = child.stdout.take().ok_or(io::Error::other("no pipe"))?;
    fcntl(pipe.as_fd(), FcntlArg::F_SETFL(OFlag::O_NONBLOCK)).map_err(io::Error::from)?;
    let mut pipe = pipe.take(OUTPUT_MAX + 1);

    loop {
        let status = child.try_wait();
        if let Err(error) = pipe.read_to_end(&mut output)
            && error.kind() != ErrorKind::WouldBlock
        {
            return Err(error.into());
        }
        if pipe.limit() == 0 {
            return Err(CaptureError::Failed("it printed more than 64 KiB".into()));
        }

        match status {
            Ok(None) if clock::now() >= deadline => return Err(CaptureError::TimedOut),
            Ok(None) => clock::pause(POLL_INTERVAL),
            Ok(Some(status)) if !status.success() => {
                return Err(CaptureError::Failed(status.to_string()));
            }
            // The status is lost if SIGCHLD is ignored, or if process 1 has reaped it.
            Ok(Some(_)) | Err(_) => return Ok(output),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::processes;

    const LIMIT: Duration = Duration::from_secs(20);

    fn result_of(script: &str, limit: Duration) -> Result<String, String> {
        capture_script_output(script, &[], limit).map_err(|error| match error {
            CaptureError::TimedOut => "too slow".to_owned(),
            CaptureError::Failed(why) => why,
        })
    }

    #[test]
    fn only_a_success_with_at_most_64_kib_counts() {
        let printing = |bytes| result_of(&format!("yes | head -c {bytes}"), LIMIT);
        assert_eq!(printing(65_536).map(|text| text.len()), Ok(65_536));
        assert_eq!(printing(65_537), Err("it printed more than 64 KiB".into()));

        let failed = result_of("echo half; exit 3", LIMIT);
        assert_eq!(failed, Err("exit status: 3".into()));
    }

    #[test]
    fn a_command_that_hangs_is_killed_with_its_children() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("pid");
        let script = format!("sleep 60 & echo $! >'{}'; wait", file.display());
        let result = result_of(&script, Duration::from_secs(1));
        assert_eq!(result, Err("too slow".into()));

        // On a busy machine, the shell may not have got that far.
        let pid = std::fs::read_to_string(file).unwrap_or_default();
        if let Ok(child) = pid.trim().parse() {
            assert!(processes::await_end(Pid::from_raw(child), LIMIT));
        }
    }
}
