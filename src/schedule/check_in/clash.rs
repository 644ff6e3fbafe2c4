//! Proves that a key has two jobs: one machine starts two commands together, twice in a row.
//!
//! A machine has one crontab at a time, so neither a deployment nor an argument that differs
//! between hosts can explain that.

use super::runner::Pair;
use crate::records::JobIdentity;
use crate::records::origins::{Clash, WatchedStart};
use crate::schedule::due::SAME_TICK;
use crate::schedule::state::ScheduleState;
use crate::system::moment::HostTime;

impl ScheduleState {
    /// Records what a start shows. Returns the job that did not run, if that proves two jobs.
    pub(super) fn prove_two_jobs(&mut self, pair: &Pair<'_>) -> Option<JobIdentity> {
        let other_job = if pair.has_one_host() {
            clash_with_run(pair)?
        } else {
            self.watch_machine(pair)?
        };
        let repeated = match self.origins.clash {
            Some(last) if last.due == pair.run.due => last.repeated,
            Some(last) => self.journal.precedes(last.due, pair.due),
            None => false,
        };
        self.origins.clash = Some(Clash {
            due: pair.run.due,
            repeated,
        });
        repeated.then_some(other_job)
    }

    /// The machine with the second line may never be the one that runs the job. But recording every
    /// start would cost a write for each host, so only one machine is watched: the first whose
    /// command differs. Returns its other job if it has started two commands together.
    fn watch_machine(&mut self, pair: &Pair<'_>) -> Option<JobIdentity> {
        let (start, _) = pair.origins()?;
        let other = (!pair.has_one_command()).then(|| pair.due.job.clone());
        let mut is_watched = false;
        if let Some(watched) = &mut self.origins.watched {
            let is_this_machine = watched.machine == start.machine;
            if watched.due == pair.run.due {
                if !is_this_machine {
                    return None;
                }
                if watched.other.is_none() {
                    watched.other = other;
                }
                let clashes = watched.command != start.command
                    && are_together(watched.started, pair.due.started);
                return if clashes { watched.other.clone() } else { None };
            }
            is_watched = is_this_machine && watched.other.is_some();
        }
        if is_watched || other.is_some() {
            self.origins.watched = Some(WatchedStart {
                machine: start.machine,
                command: start.command,
                due: pair.run.due,
                started: pair.due.started,
                other,
            });
        }
        None
    }
}

/// Returns the job of a start on the run's machine, if the two are different commands that started
/// together.
fn clash_with_run(pair: &Pair<'_>) -> Option<JobIdentity> {
    let (start, run) = pair.origins()?;
    let clashes = start.command != run.command && are_together(pair.run.started, pair.due.started);
    clashes.then(|| pair.due.job.clone())
}

/// Returns whether two starts belong to the same minute of a crontab. The starts of a line that
/// asks each minute may be a little less than a minute apart, so the distance cannot decide.
pub(super) fn are_together(one: HostTime, other: HostTime) -> bool {
    let minute = |start: HostTime| start.unix_millis().div_euclid(60_000);
    minute(one) == minute(other) || one.max(other).since(one.min(other)) < SAME_TICK
}

#[cfg(test)]
mod tests {
    use crate::schedule::Mismatch;
    use crate::schedule::fixtures::{TestKey, start};

    /// Plays an hour for each list of starts, of which the first runs the job. Returns for each
    /// hour whether the key then shows two jobs.
    fn play(hours: &[&[(&str, &str)]]) -> Vec<bool> {
        let mut key = TestKey::default();
        let play_hour = |(hour, starts): (u32, &&[(&str, &str)])| {
            let mut starts = starts.iter().map(|(host, job)| start(host, job, hour * 60));
            key.run(&starts.next().expect("a start"), 0);
            for served in starts {
                key.arrive(&served);
            }
            matches!(key.state(hour * 60).mismatch(), Some(Mismatch::Jobs(_)))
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
    fn ten_jobs_never_seem_to_recover() {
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
    fn a_fleet_with_one_command_records_its_origin_only_when_another_host_runs_it() {
        let mut key = TestKey::with_successes(&[60]);
        let row = |key: &TestKey| key.rows[&crate::lock::ORIGINS_SLOT].clone();
        let before = row(&key);
        key.run(&start("web-1", "report", 120), 0);
        key.arrive(&start("web-2", "report", 120));
        assert_eq!(row(&key), before);
    }
}
