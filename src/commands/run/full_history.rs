//! Says that a job's failure is not in the history, because the store had no space for it.
//!
//! Locks reuse the space of their rows, so they may work long after a disk has filled up. Without a schedule, only
//! the history shows that a job fails, and so `status` and `alert` would go on taking it for healthy.

use crate::commands::daily_mail::{self, DailyMail};
use crate::lock::Key;
use crate::output::{self, Console};

pub(super) fn warn_of_unrecorded_failure(key: &Key, host: &str, console: Console) {
    let is_mailed = !output::is_interactive() && !console.verbose;
    let mail = is_mailed.then(|| mail_about(key, host));
    let text = format!(
        "warning: the job under \"{key}\" did not succeed, but 'status' and 'alert' cannot see this run, \
         because the store has no space for its history; free some space on its disk"
    );
    daily_mail::warn(mail.as_ref(), console, &text);
}

/// Has the next full disk reported at once.
pub(super) fn reset_warning(key: &Key, host: &str) {
    mail_about(key, host).reset();
}

fn mail_about(key: &Key, host: &str) -> DailyMail {
    DailyMail::about("dblock-history", host, key.to_string())
}
