//! Keeps a host that skips a scheduled job from carrying on as if it had run the job.
//!
//! In `dblock run … -- upload && rm file`, the `rm` is outside the lock. Only the shell that has
//! started dblock knows about it, so this reads that shell's command line.

use std::fs;
use std::os::unix::fs::FileTypeExt as _;

use crate::commands::claim::refusal::{RefusalKind, Refused};
use crate::commands::local::daily_mail::{DailyMail, MailRole};
use crate::exit::Status;
use crate::lock::Key;
use crate::output::Console;
use crate::schedule::ScheduledStart;
use crate::script::skips::{SkipHazard, find_skip_hazard};
use crate::system::processes;

/// Changes the status of a skip that `&&` follows, and reports that or an emptied file once a day.
pub(super) fn protect_rest_of_line(
    refused: &mut Refused,
    key: &Key,
    start: &ScheduledStart,
    mail: &DailyMail,
    console: Console,
) {
    if !matches!(refused.kind, RefusalKind::Served | RefusalKind::Dropped) {
        return;
    }

    let parent = processes::parent_arguments();
    let parent: Vec<_> = parent.iter().map(String::as_str).collect();
    let consequence = match find_skip_hazard(&parent, &key.to_string()) {
        Some(SkipHazard::NextCommand) => {
            refused.exit = Status::Busy.into();
            ", and exits with 75 so that the command after && does not run".to_owned()
        }
        Some(SkipHazard::EmptiedFile(file)) if !is_output_a_device() => {
            format!(", but the > outside the lock has emptied {file}")
        }
        _ => return,
    };

    if let Some(MailRole::StaysSilent) = mail.claim_mail_role(start.started, start.period()) {
        return;
    }
    console.warn(&format_args!(
        "warning: this host skips \"{key}\" because another run covers it{consequence}; wrap the \
         whole command in sh -c '…' and put that after the -- (reported at most once a day)"
    ));
}

/// In `>$LOG`, the variable may be `/dev/null`.
fn is_output_a_device() -> bool {
    fs::metadata("/proc/self/fd/1").is_ok_and(|output| output.file_type().is_char_device())
}
