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
                "the job has ended, but \"{key}\" is still held because some of the job's \
                 processes are still running (pid {pids}); to leave a server running, use \
                 --leftovers leave"
            )),
            Survivors::Unkillable => self.warn(&format_args!(
                "warning: some processes of job \"{key}\" cannot be killed (pid {pids})"
            )),
        }
    }

    /// Prints a note of the supervisor.
    pub(crate) fn print_note(self, key: &Key, note: &Note) {
        let line = describe_note(key, note);
        let is_warning = match note {
            // Somebody who is looking is told at once. Cron's mail waits, so that a short outage sends none.
            Note::StillRecording(..) if !self.is_watched() => return,
            Note::RecordingAfterExpiry(..) if self.is_watched() => return,
            Note::StillRecording(..) | Note::RecordingAfterExpiry(..) => true,
            Note::Renewed(_) | Note::RenewalFailed(_) | Note::Stopping(_) => false,
            // Trouble that may be transient is not worth an email.
            Note::RenewalsFailing(..) | Note::Recovered => !self.mailed,
            Note::Killing(_) | Note::LostBefore | Note::NotReleased(..) | Note::Unconfirmed(_) => {
                true
            }
        };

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
            "cannot renew the lock on \"{key}\", but dblock is still trying; the job will be \
             stopped in {} if this continues: {why}",
            format_duration(*left)
        ),
        Note::Recovered => format!("renewal of the lock on \"{key}\" is working again"),
        Note::Stopping(loss) => {
            format!("the lock on \"{key}\" has been lost ({loss}), so dblock is stopping the job")
        }
        Note::Killing(sig) => {
            let signal = signals::name(sig.number());
            format!(
                "job \"{key}\" is still running after {signal}, so dblock is killing it; use \
                 --kill-after to give the job more time to exit"
            )
        }
        Note::LostBefore => format!(
            "warning: the lock on \"{key}\" was already lost when the job ended; another job may \
             have run at the same time"
        ),
        Note::StillRecording(why, left) => format!(
            "{} (press Ctrl-C to give up): {why}",
            describe_lingering(key, *left)
        ),
        Note::RecordingAfterExpiry(why, left) => {
            format!("{}: {why}", describe_lingering(key, *left))
        }
        Note::NotReleased(why, Duration::ZERO) => format!(
            "warning: the lock on \"{key}\" could not be released before it expired, so another \
             host may repeat the job: {why}"
        ),
        Note::NotReleased(why, left) => format!(
            "warning: the lock on \"{key}\" could not be released and will expire in {}: {why}",
            format_duration(*left)
        ),
        Note::Unconfirmed(why) => format!(
            "warning: the release of the lock on \"{key}\" may not have been replicated, so if \
             the store fails over, another host may repeat the job: {why}"
        ),
    }
}

fn describe_lingering(key: &Key, left: Duration) -> String {
    format!(
        "warning: job \"{key}\" has finished, but dblock cannot record that yet; it will keep trying \
         for up to {} so that no other host repeats the job",
        format_duration(left)
    )
}
