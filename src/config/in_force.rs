//! The effective settings and their sources, for `dblock config show`.

use std::time::Duration;

use super::defaults::{RUN, configurable_options, defaults_for};
use super::environment::preferred_hosts;
use super::file::ConfigFile;
use super::{ConfigError, Settings};
use crate::cli::values::takes_command;
use crate::durations::{FOREVER, HistoryKeep};
use crate::lock::{Key, Ttl};
use crate::masking::without_passwords;
use crate::store::Field;

const DEFAULT: &str = "default";

/// A setting and its source, with secrets masked.
#[derive(Clone, Debug, serde::Serialize)]
pub(crate) struct EffectiveSetting {
    pub name: String,
    pub value: String,
    pub from: String,
}

fn setting_row(name: &str, value: impl ToString, from: &str) -> EffectiveSetting {
    EffectiveSetting {
        name: name.to_owned(),
        value: value.to_string(),
        from: from.to_owned(),
    }
}

/// Returns the settings of `dblock run`, including those for `key`. `derived_ttl` is the default TTL,
/// if it follows from those settings, such as `every`.
pub(crate) fn effective_settings(
    file: &ConfigFile,
    settings: Option<&Settings>,
    key: Option<&Key>,
    derived_ttl: Option<Ttl>,
) -> Result<Vec<EffectiveSetting>, ConfigError> {
    let mut rows = match settings {
        Some(settings) => store_rows(settings, file),
        None => vec![setting_row("url", "(no store is configured)", "")],
    };

    let defaults = defaults_for(file, &RUN, key)?;
    for (name, option) in configurable_options(&RUN) {
        if let Some(hosts) = preferred_hosts()
            && name == "prefer"
        {
            rows.push(setting_row(name, hosts, "DBLOCK_PREFER"));
        } else if let Some(default) = defaults.iter().find(|default| default.entry.name == name) {
            let value = if takes_command(option) {
                without_passwords(&default.entry.text)
            } else {
                default.entry.text.clone()
            };
            rows.push(setting_row(name, value, &default.entry.origin));
        } else if name == "ttl" {
            rows.push(default_ttl_row(derived_ttl));
        } else if let [value] = option.get_default_values() {
            rows.push(setting_row(name, value.display(), DEFAULT));
        }
    }
    Ok(rows)
}

/// The job's command line is unknown, and may have an option that gives it a longer default.
fn default_ttl_row(derived: Option<Ttl>) -> EffectiveSetting {
    if let Some(ttl) = derived {
        return setting_row("ttl", format_in_days(ttl.get()), "default for this key");
    }

    let longest = format_in_days(Ttl::default_within([]).get());
    let from = format!("{DEFAULT}; up to {longest} with --every");
    setting_row("ttl", format_in_days(Ttl::DEFAULT), &from)
}

fn history_keep_row(keep: &HistoryKeep, origin: &str) -> EffectiveSetting {
    let age = match keep.max_age_for_gc() {
        FOREVER => "forever".to_owned(),
        age => format_in_days(age),
    };
    setting_row("history-keep", age, origin)
}

fn store_rows(settings: &Settings, file: &ConfigFile) -> Vec<EffectiveSetting> {
    let Settings {
        address, merged, ..
    } = settings;

    let mut rows = Vec::new();
    for path in &merged.files {
        rows.push(setting_row("file", path.value.display(), &path.origin));
    }
    rows.push(setting_row("store", address.scheme(), ""));
    let (advanced, basic): (Vec<_>, Vec<_>) = Field::all().partition(|field| field.is_advanced());
    rows.extend(
        basic
            .into_iter()
            .chain(advanced)
            .filter_map(|field| field_row(settings, field)),
    );

    let from = match &merged.connect_timeout {
        Some(limit) => &limit.origin,
        None => DEFAULT,
    };
    rows.push(setting_row(
        "connect-timeout",
        format_in_days(settings.connect_timeout),
        from,
    ));

    let origin = |name| file.get(name).map_or(DEFAULT, |entry| &entry.origin);
    rows.push(history_keep_row(
        &settings.history_keep,
        origin("history-keep"),
    ));
    rows.push(setting_row("history", settings.history, origin("history")));
    rows
}

/// Returns the row of a field, if it has a value.
fn field_row(settings: &Settings, field: Field) -> Option<EffectiveSetting> {
    let (value, origin) = settings.merged.fields.text_and_origin(field)?;
    if field == Field::ConnectTimeout {
        // The effective limit gets a row of its own, whatever its source.
        None
    } else if field == Field::Password && settings.password_command.is_some() {
        // The command may contain a secret of its own.
        Some(setting_row("password-command", "***", origin))
    } else if field == settings.address.secret_field() {
        Some(setting_row(field.name(), "***", origin))
    } else {
        Some(setting_row(field.name(), value, origin))
    }
}

/// Formats a duration as a user would write it: humantime would use months.
fn format_in_days(duration: Duration) -> String {
    match (duration.as_secs(), duration.subsec_nanos()) {
        (seconds @ 1.., 0) if seconds % 86_400 == 0 => format!("{}d", seconds / 86_400),
        _ => humantime::format_duration(duration).to_string(),
    }
}
