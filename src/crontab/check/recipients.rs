//! The advice on alert entries that dblock would take for one recipient.

use std::collections::HashMap;

use crate::cli::CrontabFormat as Format;
use crate::crontab::note::LineNote;
use crate::crontab::read::alert::{mailed_alerts_without_name, why_alerts_are_discarded};
use crate::crontab::read::table::Table;

/// BusyBox's crond mails each entry's output to its `MAILTO`, but does not pass that variable on.
pub(super) fn check_shared_recipients(table: &Table<'_>) -> Vec<LineNote> {
    if table.format != Format::Busybox {
        return Vec::new();
    }

    let mut first_entries = HashMap::new();
    let mut notes = Vec::new();
    for job in &table.jobs {
        let Some(selection) = mailed_alerts_without_name(job) else {
            continue;
        };
        if why_alerts_are_discarded(job).is_some() {
            continue;
        }

        let first = *first_entries.entry(selection).or_insert(job);
        if first.variable("MAILTO") != job.variable("MAILTO") {
            notes.push(job.note(format!(
                "BusyBox's crond does not pass MAILTO on to jobs, so dblock cannot tell this \
                 entry from the one on line {}, and each alert reaches only one of the two \
                 addresses; give each entry its own --name",
                first.line
            )));
        }
    }
    notes
}
