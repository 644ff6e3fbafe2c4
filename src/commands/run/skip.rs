//! Keeps a host that skips a scheduled job from carrying on as if it had run the job.
//!
//! In `dblock run … -- upload && rm file`, the `rm` is outside the lock. Only the shell that has
//! started dblock knows about it, so this reads that shell's command line, or the one-line script
//! that systemd-cron has given it.

use std::fs;
use std::os::unix::fs::FileTypeExt as _;

use crate::commands::claim::refusal::{RefusalKind, Refused};
use crate::commands::local::daily_mail::{DailyMail, MailRole};
use crate::exit::Status;
use crate::lock::Key;
use crate::output::Console;
use crate::schedule::ScheduledStart;
use crate::script::skips::{self, LostOutput, NextCommand, SkipHazards};
use crate::system::processes;

/// systemd-cron writes each command into a file whose path begins like this, and starts `sh FILE`.
const SYSTEMD_CRON_SCRIPTS: &str = "/run/systemd/generator/cron-";

/// Changes the status of a skip that `&&` follows, and reports that or lost output once a day.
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

    let Some((hazards, is_systemd_cron)) = find_hazards(&key.to_string()) else {
        return;
    };
    // A status of 75 would fail the unit, which is worse than a second ping.
    let stops_line = match hazards.next {
        Some(NextCommand::Other) => true,
        Some(NextCommand::Ping) => !is_systemd_cron,
        None => false,
    };
    if stops_line {
        refused.exit = Status::Busy.into();
    }

    let consequence = match (hazards.next, hazards.output) {
        (Some(NextCommand::Other), _) => {
            ", and exits with 75 so that the command after && does not run".to_owned()
        }
        (_, Some(LostOutput::File(file))) if !is_output_a_device() => {
            format!(", but the > outside the lock has emptied {file}")
        }
        (_, Some(LostOutput::Reader(program))) => {
            format!(", but the | outside the lock has started {program} with empty input")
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

/// Returns what the line around this process does after a skip, and whether systemd-cron runs it.
fn find_hazards(key: &str) -> Option<(SkipHazards, bool)> {
    // An outer line shows more than a script within it, so the last finding counts.
    let mut found = None;
    for arguments in processes::arguments_of_ancestors() {
        let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
        if let [shell, file] = arguments[..]
            && file.starts_with(SYSTEMD_CRON_SCRIPTS)
        {
            let line = fs::read_to_string(file).unwrap_or_default();
            let hazards = skips::find_skip_hazards(&[shell, "-c", &line], key);
            return hazards.or(found).map(|hazards| (hazards, true));
        }

        if !skips::is_launcher(&arguments) {
            break;
        }
        found = skips::find_skip_hazards(&arguments, key).or(found);
    }
    found.map(|hazards| (hazards, false))
}

/// In `>$LOG`, the variable may be `/dev/null`.
fn is_output_a_device() -> bool {
    fs::metadata("/proc/self/fd/1").is_ok_and(|output| output.file_type().is_char_device())
}
