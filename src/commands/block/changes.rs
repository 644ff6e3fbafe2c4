//! Records and reports a block or an unblock, and who has made it.

use std::ffi::OsString;

use crate::commands::session::Session;
use crate::commands::shared::operator_entries;
use crate::config;
use crate::lock::rules::Rows;
use crate::lock::{Claimant, Holder, Key};
use crate::output::text::list_first_names;
use crate::output::{self, Console};
use crate::records::{Job, Service, change_job};

/// The command that is stored with the blocks of `--match`. A block that was set by name has none,
/// and neither has any block of version 0.2.11 or older.
pub(super) const PATTERN_COMMAND: [&str; 3] = ["dblock", "block", "--match"];

/// Describes who blocks or unblocks. Without a terminal that is a script, such as a deployment, which
/// only inherits the name of whoever started its service.
pub(super) fn operator(command: &[OsString], reason: Option<String>) -> Claimant {
    if output::is_interactive() {
        config::person(command, reason)
    } else {
        config::claimant(command, reason)
    }
}

/// Updates the jobs' records and the history. Errors are ignored, because the change has already
/// taken effect. A job's next start brings its records up to date.
pub(super) fn record_change(session: &mut Session, keys: &[Key], by: &Claimant, what: &str) {
    update_records(session, keys, Job::note_block);
    operator_entries::record_command(session, keys, by, what).ok();
}

pub(super) fn update_records(
    session: &mut Session,
    keys: &[Key],
    note_in_job: fn(&mut Job, &[Holder]),
) {
    let note_block = |key: &Key, rows: &mut Rows, now| {
        Service::note_block(rows, now);
        change_job(rows, key, now, note_in_job);
    };
    session
        .write_and_confirm(|store, _| store.amend_all(keys, &note_block))
        .ok();
}

/// Prints a line with the keys that are in some state, if there are any.
pub(super) fn print_keys_in_state(console: Console, state: &str, keys: &[impl ToString]) {
    let count = match keys.len() {
        0 => return,
        1 => "1 key is".to_owned(),
        count => format!("{count} keys are"),
    };
    console.notice(&format_args!("{count} {state}: {}", list_first_names(keys)));
}
