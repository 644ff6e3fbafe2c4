//! Tells the store which jobs a crontab has.

use std::path::Path;

use anyhow::Error;

use crate::commands::session::Session;
use crate::config;
use crate::crontab::Expected;
use crate::lock::{Every, schedule_state};
use crate::output::diagnosis::on_key;

/// Declares the jobs, and returns what to say about that. `file` is a crontab of the system.
pub(super) fn declare(
    session: &mut Session,
    jobs: &[Expected],
    prefix: Option<&str>,
    file: Option<&Path>,
) -> Result<Vec<String>, Error> {
    // What identifies the crontab on every host.
    let name = file
        .and_then(Path::file_name)
        .map(|it| format!("/{}", it.display()));
    let name = name.unwrap_or_else(|| config::claimant(&[], None).user);
    let crontab = crc32fast::hash(format!("{}\n{name}", prefix.unwrap_or_default()).as_bytes());
    // The host's own zone: cron does not get this shell's TZ.
    let zone = config::cron_zones().pop();
    for job in jobs {
        let every = match (&job.every, &zone) {
            (Every::Calendar(calendar), Some(zone)) => Every::Calendar(calendar.or_in(zone)),
            (every, _) => every.clone(),
        };
        let rule = |rows: &mut _, now| {
            schedule_state::declare(rows, &job.key, &every, job.grace, crontab, now)
        };
        session.ask(|store| store.amend(&job.key, &rule))?;
    }
    let mut lines = vec![format!("jobs declared: {}", jobs.len())];
    for schedule in session.ask(|store| store.logbooks(None))? {
        let key = schedule.key();
        if schedule.is_declared_by(crontab) && jobs.iter().all(|job| job.key != *key) {
            let retire = on_key("retire", key);
            lines.push(format!(
                "\"{key}\" is no longer in this crontab; if it is gone: {retire}"
            ));
        }
    }
    Ok(lines)
}
