//! Passwords that change while dblock runs: in a file, or from a command.

use std::panic::RefUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use super::settings::credential_variables;
use super::sourced::{ConfigError, Sourced};
use crate::job::child::{CaptureError, capture};
use crate::lock::to_millis;
use crate::store::{Field, Fields, LoginSource, StoreError};

/// Returns a source that rereads the login by calling `merge`. The source fails if the settings now
/// name another server, whose password must not be sent to the original server.
pub(super) fn by_rereading(
    first: &Fields,
    merge: impl Fn() -> Result<Fields, ConfigError> + Send + Sync + RefUnwindSafe + 'static,
) -> LoginSource {
    let place = |fields: &Fields| {
        let parts = [Field::Host, Field::Port, Field::Socket];
        parts.map(|field| fields.get(field).map(str::to_owned))
    };
    let first = place(first);
    let read = move |_| match merge() {
        Ok(fields) if place(&fields) == first => Ok(fields),
        Ok(_) => Err(StoreError::Denied(
            "the settings now name another server".into(),
        )),
        Err(error) => Err(StoreError::Denied(error.to_string())),
    };
    LoginSource {
        is_command: false,
        read: Arc::new(read),
        read_ahead: Arc::new(|| None),
    }
}

/// Returns the source that runs `password-command`. It may take most of the `connect` timeout,
/// unless the login is urgent.
pub(super) fn by_command(
    command: &Sourced<String>,
    first: &Fields,
    connect: Duration,
) -> LoginSource {
    let Sourced { value, origin } = command.clone();
    let first = first.clone();
    let read = move |urgent: Option<Duration>| {
        let limit = urgent.unwrap_or(connect * 4 / 5);
        let says = |what: &str| StoreError::about_password_command(&origin, what);
        let output = capture(&value, credential_variables(None), limit);
        let output = output.map_err(|error| match error {
            CaptureError::TimedOut => {
                let limit = humantime::format_duration(Duration::from_millis(to_millis(limit)));
                let option = if urgent.is_some() {
                    "--ttl"
                } else {
                    "--connect-timeout"
                };
                StoreError::Unreachable(says(&format!("took over {limit}; raise {option}")))
            }
            CaptureError::Failed(why) => {
                StoreError::Denied(says(&format!("failed: {why}; run it by hand to see why")))
            }
        })?;
        let password = output.strip_suffix('\n').unwrap_or(&output);
        let password = password.strip_suffix('\r').unwrap_or(password);
        if password.is_empty() {
            return Err(StoreError::Denied(says("printed no password")));
        }
        let mut fields = first.clone();
        fields.set(Field::Password, password, &origin);
        fields.other_login = None;
        Ok(fields)
    };
    LoginSource {
        is_command: true,
        read: Arc::new(read),
        read_ahead: Arc::new(|| None),
    }
}
