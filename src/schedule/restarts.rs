//! Records the beginning of a run for `--at-most-once`, and the due times whose job was started again
//! after an interruption.

use super::decision::due::Due;
use super::decision::job::ScheduledJob;
use super::decision::start::Course;
use crate::lock::rules::Rows;
use crate::lock::{Key, Now, Token};
use crate::records::Ledger;
use crate::records::repeats::{BegunRun, Restart};
use crate::schedule::state::ScheduleState;
use crate::system::moment::HostTime;

/// How many receivers a restart has room for.
const RECEIVERS_MAX: usize = 12;

/// Records that a receiver has been told of the restarts up to that for the due time `last`.
pub(crate) fn note_restarts_told(rows: &mut Rows, receiver: &Key, last: HostTime, now: Now) {
    let Some(ScheduleState { mut job, .. }) = ScheduleState::of(rows, now) else {
        return;
    };
    job.repeats.restarts = job.restarts();
    for restart in &mut job.repeats.restarts {
        if restart.due <= last && restart.is_news_to(receiver) {
            restart.told_to.push(Ledger::checksum(receiver));
        }
    }
    job.repeats.write(rows, now);
}

impl Restart {
    /// A receiver that cannot be recorded is not told, because it would be told again and again.
    pub(crate) fn is_news_to(&self, receiver: &Key) -> bool {
        self.is_limited
            && self.told_to.len() < RECEIVERS_MAX
            && !self.told_to.contains(&Ledger::checksum(receiver))
    }
}

impl ScheduledJob {
    /// Returns the last restarts, including those by earlier versions, which only the journal shows.
    pub(crate) fn restarts(&self) -> Vec<Restart> {
        let mut restarts = self.repeats.restarts.clone();
        let known = restarts.last().map(|restart| restart.due);
        let records = self.journal.dues.iter();
        for record in records.filter(|record| record.deaths > 0 && Some(record.stamp.at) > known) {
            let due = record.stamp.at;
            let run = self.journal.run.as_ref().filter(|run| run.due == due);
            restarts.push(Restart {
                due,
                to: run.map(|run| run.job.host.clone()),
                is_limited: self.repeats.is_limited && !run.is_some_and(|run| run.manual),
                ..Restart::default()
            });
        }
        restarts.sort_by_key(|restart| restart.due);
        restarts
    }

    /// Notes that a start begins its run, and tells it whose run it takes over.
    pub(super) fn begin_run(&mut self, due: &mut Due, token: Token) {
        if let Some(run) = self.interrupted_run(due) {
            let restart = Restart {
                due: run.due,
                from: Some(run.job.host.clone()),
                to: Some(due.host().to_owned()),
                // A person knows what they are doing.
                is_limited: !due.trigger.is_manual()
                    && (self.repeats.is_limited || due.policy.limits_starts()),
                told_to: Vec::new(),
            };
            due.admission.restart_of.clone_from(&restart.from);
            let mut restarts = self.restarts();
            restarts.retain(|earlier| earlier.due != restart.due);
            restarts.push(restart);
            restarts.sort_by_key(|restart| restart.due);
            self.repeats.restarts = restarts;
        }
        if !due.trigger.is_manual() {
            self.repeats.is_limited = due.policy.limits_starts();
        }
        if due.policy.at_most_once
            && !self
                .repeats
                .begun
                .iter()
                .any(|run| run.start == due.identity.id)
        {
            self.repeats.begun.push(BegunRun {
                stamp: due.stamp(),
                start: due.identity.id,
                host: due.host().to_owned(),
            });
        }
        self.journal.begin_run(due, token);
    }

    /// Notes what the journal does not show of a run's end. One that has not started its job after
    /// all takes its beginning back.
    pub(super) fn note_course(&mut self, due: &Due, Token(token): Token) {
        match due.course {
            Course::NeverBegan => {
                self.repeats
                    .begun
                    .retain(|run| run.start != due.identity.id);
                self.repeats.unstarted = token;
            }
            Course::Interrupted if due.trigger.is_manual() => self.repeats.stopped = token,
            Course::Interrupted | Course::Finished => {}
        }
    }
}
