//! Commands that dblock suggests, ready to paste into a shell in any directory.

use std::time::Duration;

use super::store_options::store_options;
use super::text::{sanitize, shell_word};
use crate::crontab::{has_date_test, has_dated_release_path};
use crate::lock::Key;
use crate::records::RunDetails;
use crate::schedule::Every;
use crate::system::shell;

/// Writes commands for one store. The default writes them for the store that dblock finds by itself.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Suggester {
    /// The options that select the store, each after a space.
    store_options: &'static str,
}

impl Suggester {
    /// Returns the suggester for the store that this command uses.
    pub(crate) fn current() -> Self {
        Self {
            store_options: store_options(),
        }
    }

    /// Returns a command of dblock.
    pub(crate) fn command(self, words: &str) -> String {
        format!("dblock {words}{}", self.store_options)
    }

    /// Returns a command of dblock that takes a key.
    pub(crate) fn command_for_key(self, command: &str, key: &Key) -> String {
        let option = if is_like_an_option(key) { "--key=" } else { "" };
        let key = shell_word(key.as_str());
        self.command(&format!("{command} {option}{key}"))
    }

    /// Returns a command of dblock that takes `--host`.
    pub(crate) fn command_for_host(self, command: &str, host: &str) -> String {
        self.command(&format!("{command} --host {}", shell_word(host)))
    }

    /// Returns the command that runs a job under its key, if the job can be printed as it is, and
    /// will still be the right one when it is pasted.
    pub(crate) fn run_command(self, key: &Key, line: &RunLine<'_>) -> Option<String> {
        let RunLine { job, details, .. } = *line;
        // Without the crontab's variables, the job might do the wrong thing and still succeed.
        if details.cron.is_some() || sanitize(job) != job {
            return None;
        }
        // A fix comes with a new release, and this command would run the old one again.
        let places = [job, line.directory];
        if places.into_iter().any(has_dated_release_path) {
            return None;
        }
        // On another day, the job would do nothing and still count as a success.
        if has_date_test(job) {
            return None;
        }

        let job = shell::split_quoted_words(job)
            .iter()
            .map(|word| shell_word(word))
            .collect::<Vec<_>>()
            .join(" ");
        let directory = shell_word(line.directory);
        let zone = details.zone.as_deref().map(shell_word);
        let zone = zone.map(|zone| format!("TZ={zone} ")).unwrap_or_default();
        let separator = if is_like_an_option(key) { '=' } else { ' ' };
        let key = shell_word(key.as_str());

        let mut options = String::new();
        for word in line.options() {
            options += &format!(" {}", shell_word(&word));
        }
        options += self.store_options;

        Some(format!(
            "cd {directory} && {zone}dblock run --key{separator}{key}{options} -- {job}"
        ))
    }
}

/// What a person needs to run a job by hand the way its crontab line does.
#[derive(Debug)]
pub(crate) struct RunLine<'a> {
    /// The command as it is stored.
    pub job: &'a str,
    pub directory: &'a str,
    pub details: &'a RunDetails,
    /// Its `--every` and `--grace`. The run records them, so it has to repeat both.
    pub schedule: Option<(Every, Option<Duration>)>,
    /// Whether the command may start a job with `--at-most-once` a second time. Such a command
    /// needs a warning, because a host may run the job before the command is pasted.
    pub may_start_twice: bool,
}

impl RunLine<'_> {
    fn options(&self) -> Vec<String> {
        let Some((every, grace)) = &self.schedule else {
            return self.details.options_without_at_most_once();
        };

        let every = match every {
            Every::Calendar(calendar) => calendar.to_string(),
            Every::Interval(interval) => format_duration_option(*interval),
        };
        let mut options = vec!["--every".to_owned(), every];
        if let Some(grace) = grace {
            options.extend(["--grace".to_owned(), format_duration_option(*grace)]);
        }
        if self.may_start_twice || !self.details.has_at_most_once() {
            options.extend(["--trigger", "manual"].map(str::to_owned));
        }
        options.extend_from_slice(&self.details.options);
        options
    }
}

/// [`Suggester::command_for_key`] for the store that this command uses.
pub(crate) fn command_for_key(command: &str, key: &Key) -> String {
    Suggester::current().command_for_key(command, key)
}

/// Returns `dblock rerun KEY`, which takes its store from the crontab.
pub(crate) fn rerun_command(key: &Key) -> String {
    Suggester::default().command_for_key("rerun", key)
}

/// Returns a length of time as the value of an option.
pub(crate) fn format_duration_option(duration: Duration) -> String {
    let millis = duration.as_millis();
    let units = [
        (86_400_000, "d"),
        (3_600_000, "h"),
        (60_000, "m"),
        (1000, "s"),
    ];
    let (size, name) = units
        .into_iter()
        .find(|(size, _)| millis.is_multiple_of(*size))
        .unwrap_or((1, "ms"));
    format!("{}{name}", millis / size)
}

fn is_like_an_option(key: &Key) -> bool {
    key.as_str().starts_with('-')
}
