//! The effective settings and their sources, for `dblock config show`.

use std::time::Duration;

use super::defaults::{RUN, defaults, options};
use super::environment::preferred_hosts;
use super::file::ConfigFile;
use super::{ConfigError, Settings};
use crate::cli::values::takes_command;
use crate::durations::FOREVER;
use crate::lock::Key;
use crate::masking::without_passwords;
use crate::store::{AnyField, Extra, Field};

const DEFAULT: &str = "default";

/// A setting and its source, with secrets masked.
#[derive(Clone, Debug, serde::Serialize)]
pub(crate) struct InForce {
    pub name: String,
    pub value: String,
    pub from: String,
}

fn row(name: &str, value: impl ToString, from: &str) -> InForce {
    InForce {
        name: name.to_owned(),
        value: value.to_string(),
        from: from.to_owned(),
    }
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
        if let Some(hosts) = preferred_hosts()
            && name == "prefer"
        {
            rows.push(row(name, hosts, "DBLOCK_PREFER"));
        } else if let Some(default) = defaults.iter().find(|default| default.entry.name == name) {
            let value = if takes_command(option) {
                without_passwords(&default.entry.text)
            } else {
                default.entry.text.clone()
            };
            rows.push(row(name, value, &default.entry.origin));
        } else if let [value] = option.get_default_values() {
            rows.push(row(name, value.display(), DEFAULT));
        }
    }
    Ok(rows)
}

fn of_store(settings: &Settings, file: &ConfigFile) -> Vec<InForce> {
    let Settings {
        address, merged, ..
    } = settings;

    let mut rows = Vec::new();
    for path in &merged.files {
        rows.push(row("file", path.value.display(), &path.origin));
    }
    rows.push(row("store", address.scheme(), ""));
    rows.extend(AnyField::all().filter_map(|field| of_field(settings, field)));

    let from = match &merged.connect_timeout {
        Some(limit) => &limit.origin,
        None => DEFAULT,
    };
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

/// Returns the row of a field, if it has a value.
fn of_field(settings: &Settings, field: AnyField) -> Option<InForce> {
    let (value, origin) = settings.merged.fields.with_origin(field)?;
    if field == Extra::ConnectTimeout.into() {
        // The effective limit gets a row of its own, whatever its source.
        None
    } else if field == Field::Password.into() && settings.password_command.is_some() {
        // The command may contain a secret of its own.
        Some(row("password-command", "***", origin))
    } else if field == settings.address.secret_field().into() {
        Some(row(field.name(), "***", origin))
    } else {
        Some(row(field.name(), value, origin))
    }
}

/// Formats a duration as a user would write it: humantime would use months.
fn days(length: Duration) -> String {
    match (length.as_secs(), length.subsec_nanos()) {
        (seconds @ 1.., 0) if seconds % 86_400 == 0 => format!("{}d", seconds / 86_400),
        _ => humantime::format_duration(length).to_string(),
    }
}
