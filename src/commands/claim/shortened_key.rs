//! Warns a user who types the key `report` but means the job `report-5bb2`. These are different
//! locks, so the command would run at the same time as the job.

use std::time::Duration;

use super::probe::call_in_background;
use crate::config::Settings;
use crate::crontab::without_checksum;
use crate::lock::Key;
use crate::output::Console;
use crate::store::Limits;

/// This is only a hint, so a slow store must not hold the command up.
const TIME_LIMIT: Duration = Duration::from_secs(1);
/// Number of rows to read. Few are needed, because keys such as `report-5bb2` sort right after `report`.
const ROWS: u32 = 100;

pub(in crate::commands) fn warn_if_shortened(key: &Key, settings: &Settings, console: Console) {
    if let Some(job) = running_job_that_begins_with(key, settings) {
        console.warn(&format_args!(
            "warning: \"{key}\" is not the same lock as \"{job}\", so this command will not wait \
             for the \"{job}\" job that is running now"
        ));
    }
}

fn running_job_that_begins_with(key: &Key, settings: &Settings) -> Option<Key> {
    let limits = Limits::for_command(settings.connect_timeout);
    let store = settings.endpoint.open(limits);
    let after = (key.clone(), u16::MAX);
    let answer = call_in_background(store, move |store| store.page(Some(&after), ROWS)).ok()?;
    let page = answer.recv_timeout(TIME_LIMIT).ok()?.ok()?;

    let prefix = format!("{key}-");
    for row in page.rows {
        let other = row.grant.key.as_str();
        if row.is_running() && other.starts_with(&prefix) && without_checksum(other) != other {
            return Some(row.grant.key);
        }
    }
    None
}
