//! Starts the shell of a crontab entry, for `dblock rerun`.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, PipeWriter};
use std::os::unix::process::CommandExt as _;

use nix::unistd::{Pid, setsid};

use super::launch::build_command;
use crate::system::{origin, signals};

/// Starts `shell -c script` in a new session, with only these variables, and with the signal handling
/// that a job of cron has.
#[expect(unsafe_code, reason = "the child sets itself up before exec")]
pub(crate) fn start_like_cron(
    shell: &OsStr,
    script: &OsStr,
    variables: &[(&str, OsString)],
    input: File,
    output: PipeWriter,
) -> io::Result<Pid> {
    let no_variables: [(&str, String); 0] = [];
    let mut command = build_command(shell, &[], &no_variables);
    command
        .args([OsStr::new("-c"), script])
        .env_clear()
        .envs(variables.iter().cloned())
        .stdin(input)
        .stdout(output.try_clone()?)
        .stderr(output);

    // SAFETY: setsid, setrlimit, sigaction and sigprocmask are async-signal-safe.
    unsafe {
        command.pre_exec(|| {
            setsid()?;
            origin::restore_signals_and_core_limit()?;
            signals::reset_all()
        });
    }
    Ok(Pid::from_raw(command.spawn()?.id().cast_signed()))
}
