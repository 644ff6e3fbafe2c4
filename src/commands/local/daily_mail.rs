//! Limits cron's mail about a lasting problem, such as an outage: this host reports it once a day.

use std::fmt::Display;
use std::time::Duration;

use super::state_file::StateFile;
use crate::commands::session::Session;
use crate::config::{self, StoreChoice};
use crate::lock::Key;
use crate::output::Console;
use crate::schedule::is_a_day_after;
use crate::store::Endpoint;
use crate::system::clock;
use crate::system::moment::HostTime;

pub(in crate::commands) const REMARK: &str = "this host will report this error only once a day";

/// A state file with the time of the last start that reported the problem.
pub(in crate::commands) struct DailyMail {
    file: StateFile,
}

/// Whether this start reports the problem.
pub(in crate::commands) enum MailRole {
    Reports,
    StaysSilent,
}

impl DailyMail {
    fn new(prefix: &str, host: &str, subject: String) -> Self {
        let file = StateFile::new(prefix, host, &[subject]);
        Self { file }
    }

    pub(in crate::commands) fn for_key(
        prefix: &str,
        key: &Key,
        store: &dyn Endpoint,
        host: &str,
    ) -> Self {
        Self::new(prefix, host, format!("{} {key}", store.identity()))
    }

    /// The file is named after the line's store options, because the settings may be broken.
    pub(in crate::commands) fn for_store_choice(
        prefix: &str,
        store_choice: &StoreChoice,
        subject: &dyn Display,
    ) -> Self {
        let host = config::claimant(&[], None).host;
        Self::new(prefix, &host, format!("{store_choice} {subject}"))
    }

    /// Returns the mail limit for an unscheduled command, or `None` if a person is watching.
    pub(in crate::commands) fn for_unscheduled_command(
        prefix: &str,
        subject: &dyn Display,
        session: &Session,
    ) -> Option<Self> {
        if !session.console.is_unattended() {
            return None;
        }

        let store_choice = session.sources.store_choice();
        Some(Self::for_store_choice(prefix, &store_choice, subject))
    }

    /// Returns whether cron has mailed the problem within the last day. `period` is the time between
    /// two starts, or zero if unknown.
    pub(in crate::commands) fn was_sent_today(&self, started: HostTime, period: Duration) -> bool {
        let last = self
            .file
            .read(|text| text.parse().ok().map(HostTime::from_unix_millis));
        last.is_some_and(|last| !is_a_day_after(started, last, period))
    }

    /// Decides whether this start reports the problem, and records the time if so. Returns `None` if
    /// the file cannot be written.
    pub(in crate::commands) fn claim_mail_role(
        &self,
        started: HostTime,
        period: Duration,
    ) -> Option<MailRole> {
        if self.was_sent_today(started, period) {
            return Some(MailRole::StaysSilent);
        }
        let is_noted = self.file.write(&started.unix_millis().to_string());
        is_noted.then_some(MailRole::Reports)
    }

    /// Records that the problem is over, so that the next one is reported at once.
    pub(in crate::commands) fn reset(&self) {
        self.file.remove();
    }
}

/// Prints the error of a command without a schedule, unless cron has mailed it today.
pub(in crate::commands) fn warn_once_a_day(
    mail: Option<&DailyMail>,
    console: Console,
    error: &dyn Display,
) {
    match mail.and_then(|mail| mail.claim_mail_role(clock::host_time(), Duration::ZERO)) {
        None => console.warn(&format_args!("{error:#}")),
        Some(MailRole::Reports) => console.warn(&format_args!("{error:#}; {REMARK}")),
        Some(MailRole::StaysSilent) => {}
    }
}
