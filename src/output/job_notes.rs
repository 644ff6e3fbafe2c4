//! The messages about a running job: its renewals, the loss of its lease, and its processes.

use std::time::Duration;

use super::console::Console;
use super::text::{format_duration, format_exact_duration};
use crate::job::supervisor::{Note, Survivors};
use crate::lock::Key;
use crate::system::signals;

impl Console {
    /// Reports the remaining processes of a job.
    pub(crate) fn report_survivors(self, key: &Key, why: Survivors, pids: &[i32]) {
        if pids.is_empty() {
            return;
        }

        let pids = pids
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(", ");
        match why {
            Survivors::Leftovers => self.warn(&format_args!(
                "the job has ended, but some of its processes are still running and hold \
                 \"{key}\": pid {pids}; to leave a server running, use --leftovers leave"
            )),
            Survivors::Unkillable => self.warn(&format_args!(
                "warning: processes of the job under \"{key}\" cannot be killed: pid {pids}"
            )),
        }
    }

    /// Prints a note of the supervisor.
    pub(crate) fn print_note(self, key: &Key, note: &Note) {
        let is_warning = match note {
            Note::Renewed(_) | Note::RenewalFailed(_) | Note::Stopping(_) => false,
            // Trouble that may be transient is not worth an email.
            Note::RenewalsFailing(..) | Note::Recovered => !self.mailed,
            Note::Killing(_) | Note::LostBefore | Note::NotReleased(..) | Note::Unconfirmed(_) => {
                true
            }
        };

        let line = describe_note(key, note);
        if is_warning {
            self.warn(&line);
        } else {
            self.info(&line);
        }
    }
}

fn describe_note(key: &Key, note: &Note) -> String {
    match note {
        Note::Renewed(took) => format!("\"{key}\" renewed in {}", format_exact_duration(*took)),
        Note::RenewalFailed(why) => format!("renewing \"{key}\" failed: {why}"),
        Note::RenewalsFailing(why, left) => format!(
            "cannot renew \"{key}\", still trying; the job will be stopped in {}: {why}",
            format_duration(*left)
        ),
        Note::Recovered => format!("renewing \"{key}\" is working again"),
        Note::Stopping(loss) => format!("\"{key}\" is lost ({loss}), stopping the job"),
        Note::Killing(sig) => {
            let signal = signals::name(sig.number());
            format!(
                "the job under \"{key}\" did not end in time after {signal}, so dblock is killing it; \
                     --kill-after gives it more time"
            )
        }
        Note::LostBefore => format!(
            "warning: \"{key}\" was already lost when the job ended; another job may have run \
                 at the same time"
        ),
        Note::NotReleased(why, Duration::ZERO) => format!(
            "warning: \"{key}\" could not be released before it expired, so another host may \
                 repeat the job: {why}"
        ),
        Note::NotReleased(why, left) => format!(
            "warning: \"{key}\" could not be released and expires in {}: {why}",
            format_duration(*left)
        ),
        Note::Unconfirmed(why) => format!(
            "warning: after a failover, another host may repeat the job under \"{key}\": {why}"
        ),
    }
}
