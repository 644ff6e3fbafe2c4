//! Compares an invocation that skipped the job with the run for the same due time.

use super::evidence::Observer;
use crate::records::origins::{Difference, WatchedStart};
use crate::records::{JobIdentity, Origin, Run};
use crate::schedule::decision::due::{HOUR, ScheduledStart};

/// An invocation and the run for its due time.
///
/// Earlier versions record no origin for their runs. In that case only the shortened names in the
/// journal are compared, as those versions do.
pub(super) struct Pair<'a> {
    pub start: &'a ScheduledStart,
    pub run: Run,
    pub runner: Option<Origin>,
}

impl Pair<'_> {
    /// Returns the origins of the invocation and of the run.
    pub(super) fn origins(&self) -> Option<(Origin, Origin)> {
        self.start.identity.origin.zip(self.runner)
    }

    /// Returns whether the commands are equal, or differ only in the names of their hosts.
    pub(super) fn has_same_command(&self) -> bool {
        if let Some((own, runner)) = self.origins() {
            return own.command == runner.command || own.anonymous == runner.anonymous;
        }

        let own = &self.start.identity.job;
        let ran = &self.run.job;
        own.id == ran.id || (own.command == ran.command && own.schema == ran.schema)
    }

    pub(super) fn has_same_program(&self) -> bool {
        if let Some((own, runner)) = self.origins() {
            return own.program == runner.program;
        }

        let own = &self.start.identity.job;
        let ran = &self.run.job;
        own.program() == ran.program() && own.schema == ran.schema
    }

    pub(super) fn has_same_host(&self) -> bool {
        match self.origins() {
            Some((own, runner)) => own.machine == runner.machine,
            None => self.start.host() == self.run.job.host,
        }
    }

    /// Returns whether two hosts have different commands for one program.
    pub(super) fn are_variants_of_one_program(&self) -> bool {
        self.has_same_program() && !self.has_same_host() && !self.has_same_command()
    }

    /// Returns the job that ran, and the one that did not.
    pub(super) fn jobs(&self) -> [JobIdentity; 2] {
        [self.run.job.clone(), self.start.identity.job.clone()]
    }
}

impl Observer<'_> {
    /// Pairs an invocation with the last run, if that was for its due time.
    pub(super) fn pair_with_run<'a>(&self, start: &'a ScheduledStart) -> Option<Pair<'a>> {
        let run = self.job.run_for(start)?;
        let runner = self.job.evidence.origins.origin_of_run(&run.job);
        Some(Pair { start, run, runner })
    }

    /// Records the pair's invocation under its machine, because a second crontab line may be on a
    /// machine that never wins the lock. Returns that machine's first recorded invocation for the
    /// due time.
    pub(super) fn record_start_on_machine(
        &mut self,
        pair: &Pair<'_>,
        differs: bool,
    ) -> Option<WatchedStart> {
        let Pair { start, run, .. } = pair;
        let difference = if !differs {
            Difference::None
        } else if start.identity.job.id == run.job.id {
            Difference::Slight
        } else {
            Difference::OtherId
        };

        let origins = &mut self.job.evidence.origins;
        origins.record_skipped_start(run.due, start.identity.origin?, start.started, difference)
    }

    /// Marks an invocation as intended if its host has just run the job from another crontab line.
    /// The user wants both runs, so the second does not mean that hosts disagree about the time.
    pub(super) fn mark_intended_if_second_line(&mut self, start: &ScheduledStart) {
        let Some(origin) = start.identity.origin else {
            return;
        };
        let Some(earlier) = self.job.record_before(start) else {
            return;
        };

        let line = earlier.stamp.line;
        let is_soon_after =
            line != start.stamp().line && start.due_at.since(earlier.stamp.at) <= HOUR;
        if is_soon_after && self.job.evidence.origins.has_run_on(line, origin.machine) {
            self.job.due_record_or_add(start).is_first_start_intended = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::schedule::Mismatch;
    use crate::schedule::fixtures::{TestKey, start_of_line};

    /// Plays three nights. The first host of each line runs the job.
    fn mismatch_of(at_two: &[&str], later: &[&str]) -> Option<Mismatch> {
        let mut key = TestKey::default();
        for day in 1..=3 {
            for (minute, hosts) in [(0, at_two), (45, later)] {
                let fields = format!("{minute} 2 * * *");
                let start = |host| start_of_line(host, &fields, day * 1440 + 120 + minute);
                key.run(&start(hosts[0]), 0);
                for host in &hosts[1..] {
                    key.arrive(&start(host));
                }
            }
        }
        key.state(3 * 1440 + 180).advice().mismatch()
    }

    #[test]
    fn hosts_that_have_both_lines_do_not_disagree_whichever_runs_them() {
        assert_eq!(mismatch_of(&["a"], &["a"]), None);
        assert_eq!(mismatch_of(&["a", "b"], &["b", "a"]), None);
    }

    #[test]
    fn hosts_that_each_have_one_of_the_lines_disagree() {
        let mismatch = mismatch_of(&["a"], &["b"]);
        assert!(matches!(mismatch, Some(Mismatch::Hosts { .. })));
    }
}
