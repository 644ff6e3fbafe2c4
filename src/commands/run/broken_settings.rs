//! Limits what cron mails about a host whose settings keep a job from starting, such as a missing
//! password file. Like a wrong password, that is reported once a day.

use std::time::Duration;

use super::spec::RunSpec;
use crate::cli::RunOptions;
use crate::commands::local::daily_mail::{DailyMail, MailRole};
use crate::config::StoreChoice;
use crate::lock::Key;
use crate::output::Console;
use crate::schedule::ScheduledStart;
use crate::system::clock;

/// Returns whether this run reports its broken settings, or `None` if no mail limit applies.
pub(in crate::commands) fn role_for_broken_settings(
    args: &RunOptions,
    store_choice: &StoreChoice,
    console: Console,
) -> Option<MailRole> {
    if console.verbose || !RunSpec::new(args, None).is_started_by_cron(console) {
        return None;
    }

    let now = clock::host_time();
    let period = match &args.every {
        Some(every) => ScheduledStart::starting_at(every.clone(), now).period(),
        None => Duration::ZERO,
    };
    mail_about_settings(&args.lock.key, store_choice).claim_mail_role(now, period)
}

pub(super) fn mail_about_settings(key: &Key, store_choice: &StoreChoice) -> DailyMail {
    DailyMail::for_store_choice("dblock-settings", store_choice, key)
}
