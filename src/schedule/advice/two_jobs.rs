//! Notices two jobs under one key, of which only one runs at each due time.
//!
//! Different commands do not prove two jobs: during a deployment, hosts have different versions of
//! one job. So the journal first records a [`CommandDifference`], which is reported only once two
//! jobs are certain.
//!
//! | the invocation and the run have | verdict |
//! |---|---|
//! | one command, apart from the names of their hosts | one job |
//! | one host and one minute, twice in a row | two jobs: see `double_start.rs` |
//! | one host, and no further due time within a day | two jobs if their ids differ, and [`Observer::looks_like_script_loop`] |
//! | one program, on two hosts | at most a suspicion: see `suspicion.rs` |
//! | anything else | two jobs if their ids differ, and [`are_two_jobs`] |

use super::evidence::Observer;
use super::pair::Pair;
use super::recent::LONGEST_DEPLOYMENT;
use super::remarks::Mismatch;
use crate::records::variants::Suspicion;
use crate::records::{COMMAND_IDS_MAX, CommandDifference, JobIdentity};
use crate::schedule::decision::due::{MINUTE, ScheduledStart};
use crate::schedule::decision::start::Trigger;

impl Observer<'_> {
    /// Compares the commands of an invocation and of the run for its due time, and records any
    /// difference.
    ///
    /// Returns the mismatch if this invocation is the one to report it: the first of its due time
    /// for which the difference is certain.
    pub(super) fn check_for_two_jobs(&mut self, start: &ScheduledStart) -> Option<Mismatch> {
        let pair = self.pair_with_run(start)?;
        // A person may run any command under the key.
        if pair.run.is_manual {
            return None;
        }

        if let Some(other_job) = self.record_and_detect_skipped_job(&pair) {
            return self.record_difference(&pair, other_job, true);
        }

        // The ids ignore dates.
        let has_one_id = pair.run.job.id == start.identity.job.id;
        if pair.has_same_command() || pair.are_variants_of_one_program() || has_one_id {
            return None;
        }

        let cannot_wait = start.has_period_over_a_day() && self.looks_like_script_loop(&pair);
        self.record_difference(&pair, start.identity.job.clone(), cannot_wait)
    }

    /// Returns whether the run's host is starting the key again, as a script with a loop does. A
    /// line with `--grace` may start all day long, and its command may be edited meanwhile. For
    /// such a line, only an invocation right after the run counts.
    fn looks_like_script_loop(&self, pair: &Pair<'_>) -> bool {
        let start = pair.start;
        let asks_once = start.policy.grace.is_none() && start.is_on_time();
        let follows_run =
            pair.run.end.is_closed() && self.job.time_since_done_or_created() < MINUTE;
        pair.has_same_host() && start.trigger != Trigger::Reboot && (asks_once || follows_run)
    }

    /// Tracks the commands of an invocation and of the run for its due time, if they are variants.
    /// Returns the suspicion if `may_print` is set and no other invocation has printed it.
    pub(super) fn check_for_variants(
        &mut self,
        start: &ScheduledStart,
        may_print: bool,
    ) -> Option<Suspicion> {
        let pair = self.pair_with_run(start)?;
        if pair.run.is_manual || !pair.are_variants_of_one_program() {
            return None;
        }

        let texts = pair
            .origins()
            .map(|(own, runner)| [runner.anonymous, own.anonymous]);
        self.track_variants(pair.run.due, pair.jobs(), texts);

        if may_print {
            self.claim_suspicion_to_print(start)
        } else {
            None
        }
    }

    /// Looks at an invocation that is about to run the job after a run for the same due time has
    /// failed.
    pub(super) fn check_for_two_jobs_at_takeover(&mut self, start: &ScheduledStart) {
        if let Some(pair) = self.pair_with_run(start)
            && !pair.run.is_manual
            && let Some(other_job) = self.record_and_detect_skipped_job(&pair)
        {
            self.record_difference(&pair, other_job, true);
        }
    }

    fn record_difference(
        &mut self,
        pair: &Pair<'_>,
        other_job: JobIdentity,
        is_proven: bool,
    ) -> Option<Mismatch> {
        let run = &pair.run;
        let mut difference = match self.continued_difference(pair) {
            Some(difference) => difference.clone(),
            None => CommandDifference {
                first: run.due,
                ..CommandDifference::default()
            },
        };

        // A difference names its two jobs only once it is certain.
        let was_certain = difference.jobs.is_some();
        let is_certain = is_proven || was_certain || are_two_jobs(pair, &difference);
        let is_reported_for_due_time = was_certain && difference.last == run.due;
        // A difference stores only a few ids, so an unknown id must not replace a proven
        // difference.
        if !is_certain && self.job.advice().two_jobs_mismatch().is_some() {
            return None;
        }

        difference.add(&run.job);
        difference.add(&other_job);
        difference.last = run.due;

        let mut mismatch = None;
        if is_certain && !is_reported_for_due_time {
            let jobs = [run.job.clone(), other_job];
            difference.jobs = Some(jobs.clone());
            mismatch = Some(Mismatch::Jobs(Box::new(jobs)));
        }
        self.job.evidence.command_difference = Some(difference);
        mismatch
    }

    /// Returns the recorded difference, if this pair's two commands continue it.
    fn continued_difference(&self, pair: &Pair<'_>) -> Option<&CommandDifference> {
        let skipped = &pair.start.identity.job;
        let run = &pair.run;
        let difference = self.job.evidence.command_difference.as_ref()?;

        let same_due_time = difference.last == run.due;
        let same_commands = difference.includes(skipped) && difference.includes(&run.job);
        // If hosts differ again after a pause, assume a new deployment.
        let is_recent = self.job.advice().current_command_difference().is_some();
        let comes_again = same_commands && (pair.has_same_host() || is_recent);
        (same_due_time || comes_again).then_some(difference)
    }
}

/// Returns whether an invocation and the run for its due time cannot be versions of one job.
/// `difference` is what was known before this invocation.
fn are_two_jobs(pair: &Pair<'_>, difference: &CommandDifference) -> bool {
    let Pair { start, run, .. } = pair;
    let skipped = &start.identity.job;
    let other_schema = skipped.schema != run.job.schema;

    let same_host = pair.has_same_host();
    let started_together = start.started.since(run.started) < MINUTE;
    let two_lines_on_one_host = same_host && started_together && !pair.has_same_program();

    // A host has one version at a time, so on a single host a second due time is proof enough.
    let same_commands = difference.includes(skipped) && difference.includes(&run.job);
    let age = run.due.since(difference.first);
    let outlasts_a_deployment = age >= LONGEST_DEPLOYMENT || (same_host && !age.is_zero());

    other_schema || two_lines_on_one_host || (same_commands && outlasts_a_deployment)
}

impl CommandDifference {
    fn includes(&self, job: &JobIdentity) -> bool {
        self.ids.contains(&job.id)
    }

    fn add(&mut self, job: &JobIdentity) {
        if !self.includes(job) && self.ids.len() < COMMAND_IDS_MAX {
            self.ids.push(job.id);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::Origin;
    use crate::schedule::fixtures::{TestKey, at, start, start_of_line};

    /// Runs `report --old` on web-1, and returns whether an invocation of another command reports
    /// it.
    fn is_reported_for_due_time(key: &mut TestKey, host: &str, command: &str, minute: u32) -> bool {
        key.run(&start("web-1", "report --old", minute), 0);
        let mismatch = key.arrive(&start(host, command, minute)).mismatch();
        matches!(mismatch, Some(Mismatch::Jobs(_)))
    }

    #[test]
    fn the_same_command_is_no_difference() {
        let mut key = TestKey::default();
        assert!(!is_reported_for_due_time(
            &mut key,
            "web-2",
            "report --old",
            60
        ));
        assert_eq!(key.state(60).evidence.command_difference.as_ref(), None);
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
    fn two_commands_on_one_host_are_two_jobs_at_once_if_the_next_due_time_is_far() {
        let is_reported = |fields, host, delay: u32, grace| {
            let start = |host, command, minute| {
                let mut scheduled = start(host, command, minute)
                    .rescheduled(start_of_line(host, fields, minute).every, at(minute));
                scheduled.policy.grace = grace;
                scheduled
            };
            let mut key = TestKey::default();
            key.run(&start("web-1", "bill north", 60), 0);
            let mismatch = key
                .arrive(&start(host, "bill south", 60 + delay))
                .mismatch();
            matches!(mismatch, Some(Mismatch::Jobs(_)))
        };
        let (monthly, long) = ("0 1 1 * *", Some(MINUTE * 600));
        assert!(is_reported(monthly, "web-1", 0, None));
        assert!(is_reported(monthly, "web-1", 20, None));
        assert!(is_reported(monthly, "web-1", 0, long));
        assert!(!is_reported(monthly, "web-1", 300, long), "a deployment");
        assert!(!is_reported(monthly, "web-2", 0, None), "a deployment");
        assert!(!is_reported("0 1 * * *", "web-1", 0, None));
    }

    #[test]
    fn two_commands_on_two_hosts_are_two_jobs_after_23_hours() {
        let mut key = TestKey::default();
        let first =
            (1..30).find(|hour| is_reported_for_due_time(&mut key, "web-2", "export", hour * 60));
        assert_eq!(first, Some(24));
    }

    #[test]
    fn a_difference_between_hosts_begins_anew_after_a_pause() {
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
        other.identity.job.id += 1;
        other.identity.job.schema = Some("shop".into());
        other.identity.origin = Some(Origin::new("web-2", "", "report", Some("shop")));
        let mismatch = key.arrive(&other).mismatch();
        assert!(matches!(mismatch, Some(Mismatch::Jobs(_))));
    }

    #[test]
    fn one_invocation_reports_for_each_due_time() {
        let mut key = TestKey::default();
        assert!(is_reported_for_due_time(&mut key, "web-1", "export", 60));
        assert_eq!(key.arrive(&start("web-2", "export", 60)).mismatch(), None);
        assert!(is_reported_for_due_time(&mut key, "web-2", "export", 120));
    }

    #[test]
    fn a_run_by_a_person_is_no_difference() {
        let mut key = TestKey::default();
        let mut manual = start("web-1", "repair", 60);
        manual.trigger = Trigger::Terminal;
        key.run(&manual, 0);
        assert_eq!(key.arrive(&start("web-1", "report", 60)).mismatch(), None);
    }
}
