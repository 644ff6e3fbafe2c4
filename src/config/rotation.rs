//! Passwords that change while dblock runs: in a file, or from a command.

use std::panic::RefUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use super::settings::credential_variables;
use super::sourced::{ConfigError, Sourced};
use crate::job::child::{CaptureError, capture_script_output};
use crate::lock::to_millis;
use crate::problem::{Advice, Cause, Problem, problem};
use crate::store::{Field, Fields, LoginSource, StoreError};

/// Returns a source that rereads the login by calling `merge`. The source fails if the settings now
/// name another server, whose password must not be sent to the original server.
pub(super) fn rereading_login_source(
    first: &Fields,
    merge: impl Fn() -> Result<Fields, ConfigError> + Send + Sync + RefUnwindSafe + 'static,
) -> LoginSource {
    let first_server = server_identity(first);
    let read = move |_| match merge() {
        Ok(fields) if server_identity(&fields) == first_server => Ok(fields),
        Ok(_) => Err(StoreError::Denied(
            "the settings now point to a different server, so dblock did not use that server's \
             password here"
                .into(),
        )),
        Err(error) => Err(StoreError::Denied(error.problem().clone())),
    };

    LoginSource {
        is_command: false,
        read: Arc::new(read),
        read_ahead: Arc::new(|| None),
    }
}

fn server_identity(fields: &Fields) -> [Option<String>; 3] {
    [Field::Host, Field::Port, Field::Socket].map(|field| fields.get(field).map(str::to_owned))
}

/// Returns the source that runs `password-command`. It may take most of the `connect` timeout,
/// unless the login is urgent.
pub(super) fn command_login_source(
    command: &Sourced<String>,
    first: &Fields,
    connect: Duration,
) -> LoginSource {
    let command = command.clone();
    let first = first.clone();
    let read = move |urgent: Option<Duration>| {
        let password = match urgent {
            Some(limit) => run_password_command(&command, limit, "raise --ttl")?,
            None => run_password_command(&command, connect * 4 / 5, Advice::RaiseConnectTimeout)?,
        };

        let mut fields = first.clone();
        fields.set(Field::Password, &password, &command.origin);
        fields.other_login = None;
        Ok(fields)
    };

    LoginSource {
        is_command: true,
        read: Arc::new(read),
        read_ahead: Arc::new(|| None),
    }
}

/// Returns the password that a command prints. `remedy` is what the user has to do if `limit` is
/// too short.
fn run_password_command(
    command: &Sourced<String>,
    limit: Duration,
    remedy: impl Into<Problem>,
) -> Result<String, StoreError> {
    let message = |what: Problem| {
        what.prefixed(format!("password-command ({}) ", command.origin))
            .caused_by(Cause::PasswordCommand)
    };
    let output = match capture_script_output(&command.value, credential_variables(None), limit) {
        Ok(output) => output,
        Err(CaptureError::TimedOut) => {
            let limit = humantime::format_duration(Duration::from_millis(to_millis(limit)));
            let what = problem!("took longer than {limit}").advise(remedy);
            return Err(StoreError::Unreachable(message(what)));
        }
        Err(CaptureError::Failed(why)) => {
            let what = problem!(
                "failed: {why}",
                "run the command manually to find the cause"
            );
            return Err(StoreError::Denied(message(what)));
        }
    };

    let line = output.strip_suffix('\n').unwrap_or(&output);
    let password = line.strip_suffix('\r').unwrap_or(line);
    if password.is_empty() {
        return Err(StoreError::Denied(message("printed no password".into())));
    }
    Ok(password.to_owned())
}
