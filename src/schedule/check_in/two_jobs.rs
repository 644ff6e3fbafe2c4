//! Notices two jobs under one key, of which only one runs at each due time.
//!
//! Two different commands are not yet two jobs: during a deployment, hosts have different versions
//! of one job. So the journal first records a [`Conflict`], and it is reported only once it is
//! certain.

use std::time::Duration;

use crate::records::JobIdentity;
use crate::records::journal::{CONFLICT_IDS_MAX, Conflict, RunRecord};
use crate::schedule::due::{Due, MINUTE};
use crate::schedule::mismatch::Mismatch;
use crate::schedule::state::ScheduleState;

/// A deployment takes less than a day, and a day on which the clocks change may have 23 hours.
const LONGEST_DEPLOYMENT: Duration = Duration::from_secs(23 * 3600);

impl ScheduleState {
    /// Looks at a start that another run serves, and records a conflict if that run has another
    /// command.
    ///
    /// Returns the mismatch if this start is the one to report it: the first of its due time for
    /// which the conflict is certain.
    pub(super) fn check_for_two_jobs(&mut self, due: &Due) -> Option<Mismatch> {
        let run = self.journal.run_for(due)?.clone();
        // A person may run any command under the key.
        if run.manual || run.job.id == due.job.id {
            return None;
        }

        let mut conflict = match self.continued_conflict(&due.job, &run) {
            Some(conflict) => conflict.clone(),
            None => Conflict {
                first: run.due,
                ..Conflict::default()
            },
        };
        // A conflict names its two jobs only once it is certain.
        let was_certain = conflict.jobs.is_some();
        let is_certain = was_certain || are_two_jobs(due, &run, &conflict);
        let is_reported_for_due_time = was_certain && conflict.last == run.due;

        conflict.add(&run.job);
        conflict.add(&due.job);
        conflict.last = run.due;
        let mut mismatch = None;
        if is_certain && !is_reported_for_due_time {
            let jobs = [run.job, due.job.clone()];
            conflict.jobs = Some(jobs.clone());
            mismatch = Some(Mismatch::Jobs(Box::new(jobs)));
        }
        self.journal.conflict = Some(conflict);
        mismatch
    }

    /// Returns the recorded conflict, if the one between `skipped` and `run` is a part of it.
    fn continued_conflict(&self, skipped: &JobIdentity, run: &RunRecord) -> Option<&Conflict> {
        let conflict = self.journal.conflict.as_ref()?;
        let same_due_time = conflict.last == run.due;
        let same_commands = conflict.includes(skipped) && conflict.includes(&run.job);
        // Between hosts, a conflict that has paused is taken for another deployment.
        let same_host = skipped.host == run.job.host;
        let is_recent = self.current_conflict().is_some();
        let comes_again = same_commands && (same_host || is_recent);
        (same_due_time || comes_again).then_some(conflict)
    }
}

/// Returns whether a start and the run that serves it cannot be versions of one job. `conflict` is
/// what was known before this start.
fn are_two_jobs(due: &Due, run: &RunRecord, conflict: &Conflict) -> bool {
    let skipped = &due.job;
    let other_schema = skipped.schema != run.job.schema;

    let same_host = skipped.host == run.job.host;
    let started_together = due.started.since(run.started) < MINUTE;
    let other_program = skipped.program() != run.job.program();
    let two_lines_on_one_host = same_host && started_together && other_program;

    // One host has only one version at a time, so there a second due time is proof enough.
    let same_commands = conflict.includes(skipped) && conflict.includes(&run.job);
    let age = run.due.since(conflict.first);
    let outlasts_a_deployment = age >= LONGEST_DEPLOYMENT || (same_host && !age.is_zero());

    other_schema || two_lines_on_one_host || (same_commands && outlasts_a_deployment)
}

impl Conflict {
    fn includes(&self, job: &JobIdentity) -> bool {
        self.ids.contains(&job.id)
    }

    fn add(&mut self, job: &JobIdentity) {
        if !self.includes(job) && self.ids.len() < CONFLICT_IDS_MAX {
            self.ids.push(job.id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::fixtures::{TestKey, start};

    /// Runs `report --old` on web-1, and returns whether a start of another command reports it.
    fn is_reported_for_due_time(key: &mut TestKey, host: &str, command: &str, minute: u32) -> bool {
        key.run(&start("web-1", "report --old", minute), 0);
        let mismatch = key.arrive(&start(host, command, minute)).mismatch;
        matches!(mismatch, Some(Mismatch::Jobs(_)))
    }

    #[test]
    fn the_same_command_is_no_conflict() {
        let mut key = TestKey::default();
        assert!(!is_reported_for_due_time(
            &mut key,
            "web-2",
            "report --old",
            60
        ));
        assert_eq!(key.state(60).journal.conflict, None);
    }

    #[test]
    fn two_programs_that_one_host_starts_together_are_two_jobs() {
        assert!(is_reported_for_due_time(
            &mut TestKey::default(),
            "web-1",
            "export",
            60
        ));
    }

    #[test]
    fn two_commands_on_one_host_are_two_jobs_at_the_second_due_time() {
        let mut key = TestKey::default();
        assert!(!is_reported_for_due_time(
            &mut key,
            "web-1",
            "report --new",
            60
        ));
        assert!(is_reported_for_due_time(
            &mut key,
            "web-1",
            "report --new",
            120
        ));
    }

    #[test]
    fn two_commands_on_two_hosts_are_two_jobs_after_23_hours() {
        let mut key = TestKey::default();
        let first =
            (1..30).find(|hour| is_reported_for_due_time(&mut key, "web-2", "export", hour * 60));
        assert_eq!(first, Some(24));
    }

    #[test]
    fn a_conflict_between_hosts_begins_anew_after_a_pause() {
        let mut key = TestKey::default();
        assert!(!is_reported_for_due_time(&mut key, "web-2", "export", 60));
        key.run(&start("web-1", "report --old", 120), 0);
        assert!(!is_reported_for_due_time(
            &mut key,
            "web-2",
            "export",
            48 * 60
        ));
    }

    #[test]
    fn another_schema_is_another_job_at_once() {
        let mut key = TestKey::default();
        key.run(&start("web-1", "report", 60), 0);
        let mut other = start("web-2", "report", 60);
        other.job.id += 1;
        other.job.schema = Some("shop".into());
        let mismatch = key.arrive(&other).mismatch;
        assert!(matches!(mismatch, Some(Mismatch::Jobs(_))));
    }

    #[test]
    fn one_start_reports_for_each_due_time() {
        let mut key = TestKey::default();
        assert!(is_reported_for_due_time(&mut key, "web-1", "export", 60));
        assert_eq!(key.arrive(&start("web-2", "export", 60)).mismatch, None);
        assert!(is_reported_for_due_time(&mut key, "web-2", "export", 120));
    }

    #[test]
    fn a_run_by_a_person_is_no_conflict() {
        let mut key = TestKey::default();
        let mut by_hand = start("web-1", "repair", 60);
        by_hand.attended = true;
        key.run(&by_hand, 0);
        assert_eq!(key.arrive(&start("web-1", "report", 60)).mismatch, None);
    }
}
