//! Limits what cron mails about a lasting problem of a scheduled job, or of a service that cron starts.
//! The host reports it once, and again each day.

use std::time::Duration;

use crate::commands::claim::refusal::Refused;
use crate::commands::local::daily_mail::{DailyMail, MailRole, REMARK};
use crate::commands::local::state_file::StateFile;
use crate::job::outcome::{Outcome, Unstarted};
use crate::lease::acquire::Refusal;
use crate::lock::Key;
use crate::schedule::{ScheduledStart, SkipReason};
use crate::store::Endpoint;
use crate::system::clock;

/// Each problem has its own file. For example, a run that finds the job done shows that the store
/// works, but not that the program does.
pub(super) struct RunMail {
    /// This host cannot use the store.
    store: DailyMail,
    /// The program of a scheduled job cannot be started.
    program: DailyMail,
    /// `--after` keeps the job from running.
    leader: DailyMail,
    /// A service sends itself into the background.
    pub(super) daemon: DailyMail,
    /// The last due time that this host has skipped because the job was declared later.
    skipped_due_time: StateFile,
}

impl RunMail {
    pub(super) fn new(key: &Key, store: &dyn Endpoint, host: &str) -> Self {
        Self {
            store: DailyMail::for_key("dblock-outage", key, store, host),
            program: DailyMail::for_key("dblock-not-started", key, store, host),
            leader: DailyMail::for_key("dblock-after", key, store, host),
            daemon: DailyMail::for_key("dblock-daemon", key, store, host),
            skipped_due_time: StateFile::new(
                "dblock-declared",
                host,
                &[format!("{} {key}", store.identity())],
            ),
        }
    }

    /// Returns whether a refused start reports the outage, or `None` if no mail limit applies.
    pub(super) fn role_for_refusal(
        &self,
        refusal: &Refusal,
        start: Option<&ScheduledStart>,
    ) -> Option<MailRole> {
        match (refusal, start) {
            (Refusal::Failed(_), Some(start)) => {
                self.store.claim_mail_role(start.started, start.period())
            }
            (Refusal::Failed(_) | Refusal::WaitEndedInOutage(_), None) => self
                .store
                .claim_mail_role(clock::host_time(), Duration::ZERO),
            // An interrupted wait, as in a shutdown, does not show that the outage is over.
            (Refusal::Interrupted(_), _) => None,
            (Refusal::Skipped(SkipReason::BeforeDeclaration, _), Some(start)) => {
                self.store.reset();
                self.role_for_skipped_due_time(start)
            }
            (Refusal::Skipped(SkipReason::HeldBack(_), _), Some(start)) => {
                self.store.reset();
                self.leader.claim_mail_role(start.started, start.period())
            }
            _ => {
                self.store.reset();
                if start.is_some_and(ScheduledStart::is_follower) {
                    self.leader.reset();
                }
                None
            }
        }
    }

    /// An hourly entry meets the same due time for up to a month, and says so only once.
    fn role_for_skipped_due_time(&self, start: &ScheduledStart) -> Option<MailRole> {
        let due = start.due_at.unix_millis();
        if self.skipped_due_time.read(|text| text.parse().ok()) == Some(due) {
            return Some(MailRole::StaysSilent);
        }
        self.skipped_due_time.write(&due.to_string());
        None
    }

    /// Like `role_for_refusal`, for a start that got the lock. Call this after the release, because a hung
    /// disk must not delay the renewals.
    pub(super) fn role_for_outcome(
        &self,
        outcome: &Outcome,
        start: Option<&ScheduledStart>,
    ) -> Option<MailRole> {
        // A service may have lost its lease in the very outage that later starts have reported.
        if start.is_some() || !matches!(outcome, Outcome::Lost(..)) {
            self.store.reset();
        }

        let start = start?;
        if start.is_follower() {
            self.leader.reset();
        }
        if start.is_for_at_most_once_job() {
            self.skipped_due_time.remove();
        }
        if matches!(outcome, Outcome::NotStarted(fault) if fault.kind != Unstarted::OutsidePeriod) {
            return self.program.claim_mail_role(start.started, start.period());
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
