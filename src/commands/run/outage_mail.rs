//! Limits what cron mails during an outage: for each job, this host says so once, and again each day.

use crate::commands::refusal::Refused;
use crate::commands::state_file::StateFile;
use crate::lease::acquire::Refusal;
use crate::lock::Key;
use crate::schedule::Due;
use crate::store::Endpoint;
use crate::system::moment::HostTime;

/// The file that has the last start which has reported the outage.
pub(super) struct OutageMail(StateFile);

impl OutageMail {
    pub(super) fn of(key: &Key, store: &dyn Endpoint, host: &str) -> Self {
        let subject = format!("{} {key}", store.identity());
        Self(StateFile::about("dblock-outage", host, &[subject]))
    }

    /// Notes a start that has not got the lock. Returns `None` unless its mail is limited.
    pub(super) fn role_of(&self, refusal: &Refusal, due: Option<&Due>) -> Option<MailRole> {
        let due = due?;
        if !matches!(refusal, Refusal::Failed(error) if error.is_outage()) {
            self.reset();
            return None;
        }
        let last = self
            .0
            .read(|text| text.parse().ok().map(HostTime::from_unix_millis));
        if last.is_some_and(|started| !due.is_a_day_after(started)) {
            return Some(MailRole::StaysSilent);
        }
        let is_noted = self.0.write(&due.started.unix_millis().to_string());
        is_noted.then_some(MailRole::Reports)
    }

    /// Notes that the store has answered, so that the next outage is reported at once.
    pub(super) fn reset(&self) {
        self.0.remove();
    }
}

/// Whether a start is the one to report an outage.
pub(super) enum MailRole {
    Reports,
    StaysSilent,
}

impl MailRole {
    pub(super) fn apply_to(self, refused: &mut Refused) {
        match self {
            Self::Reports => refused.add_remark("while that lasts, this host says so once a day"),
            Self::StaysSilent => refused.is_repeated = true,
        }
    }
}
