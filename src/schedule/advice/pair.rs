//! Compares a start with the run that serves it.

use super::evidence::Observer;
use crate::records::origins::{Difference, Start};
use crate::records::{JobIdentity, Origin, Run};
use crate::schedule::decision::due::{Due, HOUR};

/// A start and the run for its due time.
///
/// Earlier versions record no origin of their runs. Then only the shortened names in the journal
/// can be compared, as these versions do.
pub(super) struct Pair<'a> {
    pub due: &'a Due,
    pub run: Run,
    pub runner: Option<Origin>,
}

impl Pair<'_> {
    /// Returns the origins of the start and of the run.
    pub(super) fn origins(&self) -> Option<(Origin, Origin)> {
        self.due.identity.origin.zip(self.runner)
    }

    /// Returns whether the commands are equal, or differ only in the names of their hosts.
    pub(super) fn has_one_command(&self) -> bool {
        let (start, run) = (&self.due.identity.job, &self.run.job);
        match self.origins() {
            Some((start, run)) => start.command == run.command || start.anonymous == run.anonymous,
            None => {
                start.id == run.id || (start.command == run.command && start.schema == run.schema)
            }
        }
    }

    pub(super) fn has_one_program(&self) -> bool {
        let (start, run) = (&self.due.identity.job, &self.run.job);
        match self.origins() {
            Some((start, run)) => start.program == run.program,
            None => start.program() == run.program() && start.schema == run.schema,
        }
    }

    pub(super) fn has_one_host(&self) -> bool {
        match self.origins() {
            Some((start, run)) => start.machine == run.machine,
            None => self.due.host() == self.run.job.host,
        }
    }

    /// Returns whether two hosts have different commands for one program.
    pub(super) fn are_variants(&self) -> bool {
        self.has_one_program() && !self.has_one_host() && !self.has_one_command()
    }

    /// Returns the job that ran, and the one that did not.
    pub(super) fn jobs(&self) -> [JobIdentity; 2] {
        [self.run.job.clone(), self.due.identity.job.clone()]
    }
}

impl Observer<'_> {
    /// Pairs a start with the last run, if that was for its due time.
    pub(super) fn pair<'a>(&self, due: &'a Due) -> Option<Pair<'a>> {
        let run = self.job.records.run_for(due)?;
        let runner = self.evidence.origins.origin_of_run(&run.job);
        Some(Pair { due, run, runner })
    }

    /// Records the start of a pair, because a second line may be on a machine that is never the first to get
    /// the key. Returns that machine's first recorded start for the due time.
    pub(super) fn watch(&mut self, pair: &Pair<'_>, differs: bool) -> Option<Start> {
        let Pair { due, run, .. } = pair;
        let difference = match differs {
            false => Difference::None,
            true if due.identity.job.id == run.job.id => Difference::Slight,
            true => Difference::OtherId,
        };
        let origins = &mut self.evidence.origins;
        origins.watch(run.due, due.identity.origin?, due.started, difference)
    }

    /// Notices that a host which has just run the job under one line starts it under another.
    /// Somebody wants both runs, so the second is no sign that hosts disagree about the time.
    pub(super) fn note_second_line(&mut self, due: &Due) {
        let (Some(origin), Some(earlier)) =
            (due.identity.origin, self.job.records.record_before(due))
        else {
            return;
        };
        let line = earlier.stamp.line;
        let is_soon_after = line != due.stamp().line && due.at.since(earlier.stamp.at) <= HOUR;
        if is_soon_after && self.evidence.origins.has_run_on(line, origin.machine) {
            self.job.records.record_or_add(due).set_intended(true);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::schedule::fixtures::{TestKey, start_of_line};
    use crate::schedule::{Mismatch, Trigger};

    /// Plays three nights. The first host of each line runs the job.
    fn mismatch_of(at_two: &[&str], later: &[&str]) -> Option<Mismatch> {
        mismatch_after([(at_two, later); 3])
    }

    fn mismatch_after(nights: [(&[&str], &[&str]); 3]) -> Option<Mismatch> {
        let mut key = TestKey::default();
        for (day, (at_two, later)) in (1..).zip(nights) {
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
    fn a_host_that_misses_its_second_line_twice_causes_no_disagreement() {
        let nights: [(&[_], &[_]); 3] = [(&["a"], &["a"]), (&["b"], &["a"]), (&["c"], &["a"])];
        assert_eq!(mismatch_after(nights), None);
    }

    #[test]
    fn a_run_by_hand_does_not_hide_a_disagreement() {
        let mut key = TestKey::default();
        let mut by_hand = start_of_line("b", "45 2 * * *", 600);
        by_hand.trigger = Trigger::Terminal;
        key.run(&by_hand, 0);
        for day in 1..=2 {
            key.run(&start_of_line("a", "0 2 * * *", day * 1440 + 120), 0);
            key.run(&start_of_line("b", "45 2 * * *", day * 1440 + 165), 0);
        }
        let mismatch = key.state(2 * 1440 + 180).advice().mismatch();
        assert!(matches!(mismatch, Some(Mismatch::Hosts { .. })));
    }

    #[test]
    fn hosts_that_each_have_one_of_the_lines_disagree() {
        let mismatch = mismatch_of(&["a"], &["b"]);
        assert!(matches!(mismatch, Some(Mismatch::Hosts { .. })));
    }
}
