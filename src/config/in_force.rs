//! The settings in force and their sources, for `dblock config show`.

use std::time::Duration;

use serde::Serialize;

use super::environment::Environment;
use super::settings::{DEFAULT, Resolved, find};
use super::sources::config_file;
use super::{ConfigError, defaults};
use crate::cli::{FOREVER, StoreArgs};
use crate::lock::Key;
use crate::store::Field;

/// A setting in force.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct InForce {
    pub name: String,
    /// Its value, without secrets.
    pub value: String,
    /// Its source.
    pub from: String,
}

/// Returns the settings in force for `dblock run`, with those for `key` if given.
pub(crate) fn in_force(args: &StoreArgs, key: Option<&Key>) -> Result<Vec<InForce>, ConfigError> {
    let environment = Environment::of_process();
    let mut shown = match find(args, &environment)? {
        Some(found) => {
            // Invalid settings are an error.
            found.settings()?;
            found.shown()
        }
        None => vec![shown("url", "(no store is configured)", "")],
    };
    let file = config_file(args, &environment)?;
    let chosen = match &file {
        Some((file, _)) => defaults::chosen(file, "run", key)?,
        None => Vec::new(),
    };
    for option in defaults::options() {
        let chosen = chosen
            .iter()
            .find(|chosen| chosen.entry.name == option.name);
        shown.push(match (chosen, &file) {
            (Some(chosen), Some((file, _))) => InForce {
                name: option.name,
                value: chosen.entry.value.shown(),
                from: file.place(chosen.entry),
            },
            _ if option.value.is_empty() => continue,
            _ => InForce {
                name: option.name,
                value: option.value,
                from: DEFAULT.to_owned(),
            },
        });
    }
    Ok(shown)
}

fn shown(name: &str, value: &str, from: &str) -> InForce {
    InForce {
        name: name.to_owned(),
        value: value.to_owned(),
        from: from.to_owned(),
    }
}

/// Returns a duration in the form that a user would write. The library would use
/// months.
fn days(length: Duration) -> String {
    let day = 86_400;
    match (length.as_secs(), length.subsec_nanos()) {
        (seconds, 0) if seconds > 0 && seconds % day == 0 => format!("{}d", seconds / day),
        _ => humantime::format_duration(length).to_string(),
    }
}

impl Resolved {
    fn shown(&self) -> Vec<InForce> {
        let fields = &self.address.fields;
        let mut all: Vec<_> = self
            .files
            .iter()
            .map(|file| shown("file", &file.value.display().to_string(), &file.origin))
            .collect();
        all.push(shown("store", self.address.scheme(), ""));
        for field in Field::ALL {
            if let (Some(value), Some(origin)) = (fields.get(field), fields.origin(field)) {
                let value = if field == self.address.secret_field() {
                    "***"
                } else {
                    value
                };
                all.push(shown(field.name(), value, origin));
            }
        }
        let limit = &self.connect_timeout;
        all.push(shown("connect-timeout", &days(limit.value), &limit.origin));
        let keep = match self.history_keep.value.for_gc() {
            Ok(FOREVER) => "forever".to_owned(),
            Ok(keep) => days(keep),
            Err(_) => "(needs a unit)".to_owned(),
        };
        all.push(shown("history-keep", &keep, &self.history_keep.origin));
        let history = &self.history;
        all.push(shown(
            "history",
            &history.value.to_string(),
            &history.origin,
        ));
        all
    }
}
