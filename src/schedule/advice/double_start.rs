//! Proves that a key has two jobs: one machine starts two commands together, twice in a row.
//! Once is enough if the next due time is more than a day away.
//!
//! A machine has one crontab at a time, so neither a deployment nor an argument that differs
//! between hosts can explain that.

use std::time::Duration;

use super::evidence::Observer;
use super::pair::Pair;
use super::recent::in_same_cron_minute;
use crate::records::JobIdentity;
use crate::records::origins::{DoubleStart, WatchedStart};
use crate::schedule::decision::due::{ScheduledStart, distance};

/// Cron starts the lines of one minute within this time.
const CRON_LAUNCH_SPREAD: Duration = Duration::from_secs(5);

/// Two different commands that one machine has started in the same minute.
struct TwoCommands {
    digests: [u32; 2],
    /// Whether the commands may differ only in a time of day, such as `02:00:01`. Always true if
    /// the invocations are more than `CRON_LAUNCH_SPREAD` apart, because any long number in the
    /// commands may then be a timestamp.
    may_differ_in_time: bool,
    /// The job that did not run.
    other_job: JobIdentity,
}

impl TwoCommands {
    /// Compares an invocation with an earlier invocation on the same machine.
    fn from_starts(
        start: &ScheduledStart,
        earlier: WatchedStart,
        other_job: &JobIdentity,
    ) -> Option<Self> {
        let own = start.identity.origin?;
        if own.command == earlier.command || !in_same_cron_minute(earlier.at, start.started) {
            return None;
        }

        Some(Self {
            digests: [earlier.command, own.command],
            may_differ_in_time: own.timeless == earlier.timeless
                || distance(earlier.at, start.started) > CRON_LAUNCH_SPREAD,
            other_job: other_job.clone(),
        })
    }

    /// Returns whether the two commands may be one job, started twice, with the time of day in its
    /// command. Such commands have the same id, and never recur.
    fn may_be_one_job(&self, ran: &JobIdentity, last: &DoubleStart) -> bool {
        let comes_again = self
            .digests
            .iter()
            .any(|digest| last.commands.contains(digest));
        self.other_job.id == ran.id && self.may_differ_in_time && !comes_again
    }
}

impl Observer<'_> {
    /// Records the evidence from an invocation. If two jobs are now proven, returns the one that
    /// did not run.
    pub(super) fn record_and_detect_skipped_job(&mut self, pair: &Pair<'_>) -> Option<JobIdentity> {
        let Pair { start, run, .. } = pair;
        let commands = match pair.runner {
            Some(runner) if pair.has_same_host() => {
                let start_of_run = WatchedStart::new(runner, run.started);
                let commands = TwoCommands::from_starts(start, start_of_run, &start.identity.job)?;
                // Another machine may run the job next time.
                self.record_start_on_machine(pair, true);
                commands
            }
            _ => self.find_two_commands_on_machine(pair)?,
        };

        let double_start = match self.job.evidence.origins.double_start {
            Some(last) if last.due == run.due => last,
            last => {
                let repeated = last.is_some_and(|last| {
                    self.job.is_previous_due_time(last.due, start)
                        && !commands.may_be_one_job(&run.job, &last)
                });
                DoubleStart {
                    due: run.due,
                    commands: commands.digests,
                    repeated,
                }
            }
        };
        self.job.evidence.origins.double_start = Some(double_start);

        let cannot_wait = start.has_period_over_a_day()
            && !commands.may_be_one_job(&run.job, &DoubleStart::default());
        let is_proven = double_start.repeated || cannot_wait;
        is_proven.then_some(commands.other_job)
    }

    /// Compares an invocation with the first invocation on its machine. Used when the run is on
    /// another machine.
    fn find_two_commands_on_machine(&mut self, pair: &Pair<'_>) -> Option<TwoCommands> {
        let Pair { start, run, .. } = pair;
        // A run of an earlier version may have the same job id although its command differs.
        let may_differ = pair.runner.is_none() && start.identity.job.command != run.job.command;
        let differs = may_differ || !pair.has_same_command();
        let first_start = self.record_start_on_machine(pair, differs)?;

        let origins = &mut self.job.evidence.origins;
        // A job with another id is the clearer example.
        let is_clearer = origins
            .watch
            .other
            .as_ref()
            .is_none_or(|known| known.id == run.job.id && start.identity.job.id != run.job.id);
        if differs && is_clearer {
            origins.watch.other = Some(start.identity.job.clone());
        }

        let other_job = match origins.watch.other.as_ref() {
            Some(known) if !differs || known.host == start.host() => known,
            _ => &start.identity.job,
        };
        TwoCommands::from_starts(start, first_start, other_job)
    }
}

#[cfg(test)]
mod tests {
    use crate::schedule::Mismatch;
    use crate::schedule::fixtures::{TestKey, start};

    /// Simulates one hour per list of invocations. The first invocation in each list runs the job.
    /// Returns, for each hour, whether the key then shows two jobs.
    fn play(hours: &[&[(&str, &str)]]) -> Vec<bool> {
        let mut key = TestKey::default();
        let play_hour = |(hour, starts): (u32, &&[(&str, &str)])| {
            let mut starts = starts.iter().map(|(host, job)| start(host, job, hour * 60));
            key.run(&starts.next().expect("a start"), 0);
            for served in starts {
                key.arrive(&served);
            }
            matches!(
                key.state(hour * 60).advice().mismatch(),
                Some(Mismatch::Jobs(_))
            )
        };
        (1..).zip(hours).map(play_hour).collect()
    }

    const FIRST: (&str, &str) = ("a", "dump --port 5432");
    const SECOND: (&str, &str) = ("a", "dump --port 5433");

    #[test]
    fn commands_that_differ_in_a_port_are_two_jobs_for_as_long_as_both_start() {
        let (both, one): (&[_], &[_]) = (&[FIRST, SECOND], &[FIRST]);
        let shown = play(&[both, both, &[SECOND, FIRST], one, one]);
        assert_eq!(shown, [false, true, true, true, false]);
    }

    #[test]
    fn two_commands_at_due_times_that_are_not_in_a_row_prove_nothing() {
        let (both, one): (&[_], &[_]) = (&[FIRST, SECOND], &[FIRST]);
        assert_eq!(play(&[both, one, both]), [false; 3]);
    }

    #[test]
    fn commands_that_start_seconds_apart_are_two_jobs_only_if_they_come_again() {
        let are_two_jobs = |number: fn(u32, u32) -> u32| {
            let mut key = TestKey::default();
            for minute in [60, 120, 180] {
                let command = |line| format!("dump {}", number(minute, line));
                key.run(&start("a", &command(0), minute), 0);
                let mut second = start("a", &command(1), minute);
                second.started = second.started + 2 * super::CRON_LAUNCH_SPREAD;
                key.arrive(&second);
            }
            key.state(181).advice().mismatch().is_some()
        };
        assert!(are_two_jobs(|_, line| 5432 + line));
        assert!(!are_two_jobs(|minute, line| minute * 60 + line * 10));
    }

    #[test]
    fn a_time_of_day_makes_no_second_job_but_a_port_beside_a_date_does() {
        let shown = |commands: [&str; 4]| {
            let starts = commands.map(|command| ("a", command));
            play(&[&starts[..2], &starts[2..]])[1]
        };
        assert!(!shown([
            "at 01:00:01",
            "at 01:00:02",
            "at 02:00:01",
            "at 02:00:02"
        ]));
        assert!(!shown([
            "at 1799028001",
            "at 1799028002",
            "at 1799031601",
            "at 1799031602"
        ]));
        assert!(shown([
            "p 5432 01-05",
            "p 5433 01-05",
            "p 5432 01-06",
            "p 5433 01-06"
        ]));
        assert!(shown([
            "id 1000000001",
            "id 1000000002",
            "id 1000000001",
            "id 1000000002"
        ]));
    }

    #[test]
    fn ten_jobs_under_one_key_stay_reported_whichever_runs() {
        let commands = Vec::from_iter((0..10).map(|shard| format!("sync --shard {shard}")));
        let hours = Vec::from_iter((0..10).map(|hour| {
            let mut starts = Vec::from_iter(commands.iter().map(|job| ("a", job.as_str())));
            starts.rotate_left(hour);
            starts
        }));
        let shown = play(&Vec::from_iter(hours.iter().map(Vec::as_slice)));
        assert_eq!(shown[1..], [true; 9]);
    }

    #[test]
    fn a_second_line_is_found_on_a_host_that_never_runs_the_job() {
        let hour: &[_] = &[("b", FIRST.1), FIRST, SECOND];
        assert_eq!(play(&[hour; 4]), [false, false, true, true]);
    }

    #[test]
    fn a_second_line_is_found_beside_other_hosts_that_differ() {
        let (winner, third) = (("b", FIRST.1), [("c", FIRST.1), ("c", SECOND.1)]);
        let one_order: &[_] = &[winner, FIRST, SECOND, third[0], third[1]];
        let other_order: &[_] = &[winner, third[0], third[1], FIRST, SECOND];
        let shown = play(&[one_order, other_order].repeat(3));
        assert_eq!(shown[2..], [true; 4]);

        let own_addresses: &[_] = &[
            ("a", "report 10.0.0.11"),
            ("b", "report 10.0.0.12"),
            ("c", "report 10.0.0.13"),
            ("c", "report billing"),
        ];
        assert_eq!(play(&[own_addresses; 3]), [false, true, true]);
    }

    #[test]
    fn two_jobs_are_proven_whichever_host_runs_the_job() {
        let (own, lost): (&[_], &[_]) = (&[FIRST, SECOND], &[("b", FIRST.1), FIRST, SECOND]);
        assert_eq!(play(&[own, lost, own, lost]), [false, true, true, true]);

        let mut key = TestKey::default();
        for minute in [60, 120, 180] {
            let mut earlier_version = start("b", FIRST.1, minute);
            earlier_version.identity.origin = None;
            key.run(&earlier_version, 0);
            for (host, command) in [FIRST, SECOND] {
                key.arrive(&start(host, command, minute));
            }
        }
        assert!(matches!(
            key.state(180).advice().mismatch(),
            Some(Mismatch::Jobs(_))
        ));
    }

    #[test]
    fn a_fleet_with_one_command_records_its_origin_only_when_another_host_runs_it() {
        let mut key = TestKey::with_successes(&[60]);
        let row = |key: &TestKey| key.rows[&crate::lock::ORIGINS_SLOT].clone();
        let before = row(&key);
        key.run(&start("web-1", "report", 120), 0);
        key.arrive(&start("web-2", "report", 120));
        assert_eq!(row(&key), before);
    }
}
