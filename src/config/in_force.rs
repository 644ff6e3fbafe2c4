//! The effective settings and their sources, for `dblock config show`.

use std::time::Duration;

use super::defaults::{RUN, defaults, options};
use super::file::ConfigFile;
use super::{ConfigError, Settings};
use crate::cli::FOREVER;
use crate::lock::Key;
use crate::store::{Extra, Field};

const DEFAULT: &str = "default";

/// A setting and its source, with secrets masked.
#[derive(Clone, Debug, serde::Serialize)]
pub(crate) struct InForce {
    pub name: String,
    pub value: String,
    pub from: String,
}

fn row(name: &str, value: impl ToString, from: &str) -> InForce {
    let (name, value, from) = (name.to_owned(), value.to_string(), from.to_owned());
    InForce { name, value, from }
}

/// Returns the settings of `dblock run`, including those for `key`.
pub(crate) fn in_force(
    file: &ConfigFile,
    settings: Option<&Settings>,
    key: Option<&Key>,
) -> Result<Vec<InForce>, ConfigError> {
    let mut rows = match settings {
        Some(settings) => of_store(settings, file),
        None => vec![row("url", "(no store is configured)", "")],
    };
    let defaults = defaults(file, &RUN, key)?;
    for (name, option) in options(&RUN) {
        if let Some(default) = defaults.iter().find(|default| default.entry.name == name) {
            rows.push(row(name, &default.entry.text, &default.entry.origin));
        } else if let [value] = option.get_default_values() {
            rows.push(row(name, value.display(), DEFAULT));
        }
    }
    Ok(rows)
}

fn of_store(settings: &Settings, file: &ConfigFile) -> Vec<InForce> {
    let (address, merged) = (&settings.address, &settings.merged);
    let mut rows = Vec::new();
    for path in &merged.files {
        rows.push(row("file", path.value.display(), &path.origin));
    }
    rows.push(row("store", address.scheme(), ""));
    for field in Field::ALL {
        if let Some((value, origin)) = merged.fields.get(field).zip(merged.fields.origin(field)) {
            if field == Field::Password && merged.password_command.is_some() {
                // The command may contain a secret of its own.
                rows.push(row("password-command", "***", origin));
                continue;
            }
            let mask = (field == address.secret_field()).then_some("***");
            rows.push(row(field.name(), mask.unwrap_or(value), origin));
        }
    }
    for extra in Extra::TLS.into_iter().chain(Extra::LIBPQ) {
        if let Some((value, origin)) = merged.fields.extra(extra)
            && extra != Extra::ConnectTimeout
        {
            rows.push(row(extra.name(), value, origin));
        }
    }
    let limit = merged.connect_timeout.as_ref();
    let from = limit.map_or(DEFAULT, |limit| &limit.origin);
    rows.push(row("connect-timeout", days(settings.connect_timeout), from));
    let keep = match settings.history_keep.for_gc() {
        FOREVER => "forever".to_owned(),
        keep => days(keep),
    };
    let origin = |name| file.get(name).map_or(DEFAULT, |entry| &entry.origin);
    rows.push(row("history-keep", keep, origin("history-keep")));
    rows.push(row("history", settings.history, origin("history")));
    rows
}

/// Formats a duration as a user would write it: humantime would use months.
fn days(length: Duration) -> String {
    match (length.as_secs(), length.subsec_nanos()) {
        (seconds @ 1.., 0) if seconds % 86_400 == 0 => format!("{}d", seconds / 86_400),
        _ => humantime::format_duration(length).to_string(),
    }
}
