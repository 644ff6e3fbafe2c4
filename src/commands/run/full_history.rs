//! Says that a job's failure is not in the history, because the store had no space for it.
//!
//! Locks reuse the space of their rows, so they may keep working long after the disk is full. For a
//! job without a schedule, only the history shows failures, so `status` and `alert` would keep
//! reporting the job as healthy.

use std::time::Duration;

use crate::commands::local::daily_mail::{DailyMail, MailRole, REMARK};
use crate::lock::Key;
use crate::output::Console;
use crate::store::Endpoint;
use crate::system::clock;

pub(super) struct FullHistoryWarning(DailyMail);

impl FullHistoryWarning {
    pub(super) fn new(key: &Key, store: &dyn Endpoint, host: &str) -> Self {
        Self(DailyMail::for_key("dblock-history", key, store, host))
    }

    pub(super) fn print(&self, key: &Key, console: Console) {
        let text = format!(
            "job \"{key}\" did not succeed, but 'dblock status' and 'dblock alert' will not \
             report this, because the store has no space to record the run; free some disk space \
             on the store"
        );
        if console.is_unattended() && self.claim_daily_mail() {
            console.warn(&format_args!("warning: {text}; {REMARK}"));
        } else {
            console.advise(&text);
        }
    }

    /// Resets the daily limit, so that the next full disk is reported at once.
    pub(super) fn reset(&self) {
        self.0.reset();
    }

    /// Returns whether to mail today. Returns false if the state file cannot be written, because
    /// cron would otherwise mail after every run.
    fn claim_daily_mail(&self) -> bool {
        let role = self.0.claim_mail_role(clock::host_time(), Duration::ZERO);
        matches!(role, Some(MailRole::Reports))
    }
}
