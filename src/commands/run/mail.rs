//! Limits what cron mails about a scheduled job while this host cannot use the store, or cannot start the
//! job's program. The host says so once, and again each day.

use crate::commands::daily_mail::{DailyMail, MailRole, REMARK};
use crate::commands::refusal::Refused;
use crate::job::outcome::Outcome;
use crate::lease::acquire::Refusal;
use crate::lock::Key;
use crate::schedule::ScheduledStart;
use crate::store::Endpoint;

pub(super) struct RunMail {
    store: DailyMail,
    /// Limits mail about a program that cannot be started. It needs its own file, because a start
    /// that finds the job done shows that the store works, but not that the program does.
    program: DailyMail,
}

impl RunMail {
    pub(super) fn of(key: &Key, store: &dyn Endpoint, host: &str) -> Self {
        Self {
            store: DailyMail::of_key("dblock-outage", key, store, host),
            program: DailyMail::of_key("dblock-not-started", key, store, host),
        }
    }

    /// Returns whether a refused start reports the outage, or `None` if no mail limit applies.
    pub(super) fn role_of(
        &self,
        refusal: &Refusal,
        start: Option<&ScheduledStart>,
    ) -> Option<MailRole> {
        let start = start?;
        match refusal {
            Refusal::Failed(_) => return self.store.role_of(start.started, start.period()),
            // An interrupted wait, as in a shutdown, does not show that the outage is over.
            Refusal::Interrupted(_) => {}
            _ => self.store.reset(),
        }
        None
    }

    /// Like `role_of`, for a start that got the lock. Call this after the release, because a hung
    /// disk must not delay the renewals.
    pub(super) fn role_after(
        &self,
        outcome: &Outcome,
        start: Option<&ScheduledStart>,
    ) -> Option<MailRole> {
        let start = start?;
        self.store.reset();

        if let Outcome::NotStarted(_) = outcome {
            return self.program.role_of(start.started, start.period());
        }
        self.program.reset();
        None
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
