//! Limits what cron mails during an outage: for each job, this host says so once, and again each day.

use crate::commands::daily_mail::{DailyMail, MailRole, REMARK};
use crate::commands::refusal::Refused;
use crate::lease::acquire::Refusal;
use crate::lock::Key;
use crate::schedule::Due;
use crate::store::Endpoint;

/// The file that has the last start which has reported the outage.
pub(super) struct OutageMail(DailyMail);

impl OutageMail {
    pub(super) fn of(key: &Key, store: &dyn Endpoint, host: &str) -> Self {
        Self(DailyMail::of_key("dblock-outage", key, store, host))
    }

    /// Notes a start that has not got the lock. Returns `None` unless its mail is limited.
    pub(super) fn role_of(&self, refusal: &Refusal, due: Option<&Due>) -> Option<MailRole> {
        let due = due?;
        // A shutdown in the middle of an outage does not show that it is over.
        if matches!(refusal, Refusal::Interrupted(_)) {
            return None;
        }
        if !matches!(refusal, Refusal::Failed(error) if error.is_outage()) {
            self.reset();
            return None;
        }
        self.0.role_of(due.started, due.period())
    }

    /// Notes that the store has answered, so that the next outage is reported at once.
    pub(super) fn reset(&self) {
        self.0.reset();
    }
}

impl MailRole {
    pub(super) fn apply_to(self, refused: &mut Refused) {
        match self {
            Self::Reports => refused.add_remark(REMARK),
            Self::StaysSilent => refused.is_repeated = true,
        }
    }
}
