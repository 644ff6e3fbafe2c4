//! What the history has about a run beyond the columns of earlier versions.

use serde::{Deserialize, Serialize};

use super::format::codec::is_default;

/// The JSON in the column `details`. A further fact needs no further column.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct RunDetails {
    /// The name of the signal that asked dblock to stop the run, whatever status the job then had.
    #[serde(skip_serializing_if = "is_default")]
    pub stopped_by: Option<String>,
    /// The host of the interrupted run whose due time this one has started again.
    #[serde(skip_serializing_if = "is_default")]
    pub restart_of: Option<String>,
    /// The options that a command needs to repeat the run, as words.
    #[serde(skip_serializing_if = "is_default")]
    pub options: Vec<String>,
    /// The value of `TZ`, if the run's due time was in a zone that `--every` has no name for.
    #[serde(skip_serializing_if = "is_default")]
    pub zone: Option<String>,
    /// Set if cron seems to have started the run. A command in a terminal would lack the crontab's variables.
    #[serde(skip_serializing_if = "is_default")]
    pub cron: Option<StartedByCron>,
}

/// An object, because earlier versions have stored the names of the crontab's variables in it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct StartedByCron {}

const AT_MOST_ONCE: &str = "--at-most-once";

impl RunDetails {
    pub(crate) fn has_at_most_once(&self) -> bool {
        self.options.iter().any(|option| option == AT_MOST_ONCE)
    }

    /// Adds the option to a run that has it from its job, and not from its own line.
    pub(crate) fn add_at_most_once(&mut self) {
        if !self.has_at_most_once() {
            self.options.push(AT_MOST_ONCE.to_owned());
        }
    }

    pub(crate) fn options_without_at_most_once(&self) -> Vec<String> {
        self.options
            .iter()
            .filter(|option| *option != AT_MOST_ONCE)
            .cloned()
            .collect()
    }

    #[cfg(any(feature = "mysql", feature = "postgres", feature = "sqlite"))]
    pub(crate) fn from_json(json: &str) -> Self {
        super::format::codec::decode(json)
    }

    /// Returns `None` if there is nothing to store.
    #[cfg(any(feature = "mysql", feature = "postgres", feature = "sqlite"))]
    pub(crate) fn to_json(&self) -> Option<String> {
        if is_default(self) {
            return None;
        }
        Some(super::format::codec::encode(self))
    }
}

#[cfg(all(test, feature = "sqlite"))]
mod tests {
    use super::*;

    #[test]
    fn the_stored_format_stays() {
        let text = r#"{"stopped_by":"SIGTERM","restart_of":"web-1","options":["--ttl","2m"],"zone":"EST5","cron":{"path":"/bin","program":"/opt/dblock","names":["STAGE"],"directory":"/srv"}}"#;
        let details = RunDetails {
            stopped_by: Some("SIGTERM".into()),
            restart_of: Some("web-1".into()),
            options: vec!["--ttl".into(), "2m".into()],
            zone: Some("EST5".into()),
            cron: Some(StartedByCron {}),
        };
        assert_eq!(RunDetails::from_json(text), details);

        let (start, _) = text.split_once(r#""path""#).expect("the crontab's PATH");
        assert_eq!(details.to_json(), Some(format!("{start}}}}}")));
    }
}
