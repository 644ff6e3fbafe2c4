//! The common stories of a job with an interval, played on the real decision and on the rules of
//! earlier releases. A story is a scheduler, a fleet, and one disturbance at some offset.
//!
//! Times are in intervals. A story lasts six of them, and is disturbed in the third. The job has the
//! default `--grace` and `--tries`.

use std::fmt::Write as _;
use std::iter::Sum;
use std::time::Duration;

use fastrand::Rng;
use jiff::civil::date;

use super::decision::due::{DAY, HOUR, MINUTE};
use super::fixtures::{TestKey, at, exited, lease, store_time};
use super::{Every, ScheduledStart, Stage, Trigger};
use crate::lock::Token;

/// The faults of the 480 stories with each disturbance: lost runs, extra runs and false pages.
const EXPECTED: &str = "\
disturbance                      0.3.0           0.4.0             now
None                         0   0   0       0   0   0       0   0   0
NewJob                       0   0   0       0   0   0       0   0   0
CatchUp                    145   0 145      92   0  92      84   0  84
CatchUpAfterLongOutage     145   0 145      93   2  93      86   0  86
ExtraStart                   0   9   3      58  84  62       0   9   3
ExtraStartAndCatchUp       145   0 145      90   0  90      84   0  84
ExtraStartAfterMove          0   9   0      58  84  58       0   9   0
ManualRun                    0   0   0      11   0  11       0   0   0
MissedStart                  0   0   0       0  36   0       0   0   0
FailedRun                    0   0   0       0   0   0       0   0   0
FailureAndManualRerun       13 107  13      13 107  13      13 107  13
LongRun                      0   0   0       0  28   0       0   0   0
ClocksChange                 0   0   0       0   0   0       0   0   0
";

const GRACE: f64 = 0.25;
const MONTH: Duration = Duration::from_secs(2_630_016);
const OFFSETS: u32 = 20;

/// The time between the scheduler's starts, and how many of them make an interval.
const SCHEDULERS: [(Duration, u32); 8] = [
    (MINUTE, 1),
    (HOUR, 1),
    (DAY, 1),
    (DAY, 3),
    (DAY.saturating_mul(7), 1),
    (DAY.saturating_mul(7), 2),
    (MONTH, 1),
    (MONTH, 3),
];

/// The number of hosts, and their random delay as a part of the time between starts.
const FLEETS: [(u32, f64); 3] = [(1, 0.0), (2, 0.0), (3, 1.0 / 12.0)];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Disturbance {
    None,
    NewJob,
    CatchUp,
    CatchUpAfterLongOutage,
    ExtraStart,
    ExtraStartAndCatchUp,
    ExtraStartAfterMove,
    ManualRun,
    MissedStart,
    FailedRun,
    FailureAndManualRerun,
    LongRun,
    ClocksChange,
}

const DISTURBANCES: [Disturbance; 13] = [
    Disturbance::None,
    Disturbance::NewJob,
    Disturbance::CatchUp,
    Disturbance::CatchUpAfterLongOutage,
    Disturbance::ExtraStart,
    Disturbance::ExtraStartAndCatchUp,
    Disturbance::ExtraStartAfterMove,
    Disturbance::ManualRun,
    Disturbance::MissedStart,
    Disturbance::FailedRun,
    Disturbance::FailureAndManualRerun,
    Disturbance::LongRun,
    Disturbance::ClocksChange,
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// At one of the scheduler's times.
    Tick,
    /// Between them, by a boot or a deployment.
    Unaligned,
    Manual,
}

#[derive(Clone, Copy, Debug)]
struct Start {
    at: f64,
    /// The same time, counted in the scheduler's starts.
    tick: f64,
    kind: Kind,
    takes: f64,
    fails: bool,
}

#[derive(Clone, Copy, Debug)]
struct Run {
    start: Start,
    granted: f64,
}

struct Story {
    interval: Duration,
    /// How many of the scheduler's starts make an interval.
    step: f64,
    starts: Vec<Start>,
    /// The starts that an outage has prevented.
    missed: Vec<f64>,
    /// Otherwise its first run only sets the scene.
    is_new: bool,
}

/// Returns the scheduler's times. Months differ in length.
fn ticks(spacing: Duration, step: u32, random: &mut Rng) -> Vec<f64> {
    let first_month = random.u32(..12);
    let first_day = |tick: u32| {
        let month = first_month + tick;
        date(2030 + (month / 12) as i16, (month % 12 + 1) as i8, 1)
    };
    let time = |tick: u32| match spacing {
        MONTH => first_day(tick).duration_since(first_day(0)).unsigned_abs(),
        _ => spacing * tick,
    };
    (0..=6 * step)
        .map(|tick| time(tick).div_duration_f64(spacing * step))
        .collect()
}

impl Story {
    fn new(
        (spacing, whole_step): (Duration, u32),
        (hosts, random_delay): (u32, f64),
        disturbance: Disturbance,
        offset: f64,
        random: &mut Rng,
    ) -> Self {
        use Disturbance as D;
        let (interval, step) = (spacing * whole_step, f64::from(whole_step));

        let mut ticks = ticks(spacing, whole_step, random);
        let (shifted_after, shift) = match disturbance {
            D::ExtraStartAfterMove => (0.5, f64::from(random.u32(..12)) / 12.0 / step),
            D::ClocksChange if spacing >= DAY => {
                let sign = if random.bool() { 1.0 } else { -1.0 };
                (2.0 + offset, sign * HOUR.div_duration_f64(interval))
            }
            _ => (0.0, 0.0),
        };
        for at in ticks.iter_mut().filter(|at| **at > shifted_after) {
            *at += shift;
        }
        let start_at = |tick: f64, kind| {
            let before = ticks[tick as usize];
            let after = ticks.get(tick as usize + 1).unwrap_or(&before);
            Start {
                at: before + tick.fract() * (after - before),
                tick,
                kind,
                takes: 0.0,
                fails: false,
            }
        };

        let due = 2.0 * step;
        let later = due + offset * step;
        let mut starts = Vec::new();
        for tick in (0..=6 * whole_step).map(f64::from) {
            for _ in 0..hosts {
                let mut start = start_at(tick, Kind::Tick);
                start.at += random.f64() * (random_delay / step + 2.0 / interval.as_secs_f64());
                start.fails = matches!(disturbance, D::FailedRun | D::FailureAndManualRerun)
                    && (due..later).contains(&tick);
                if disturbance == D::LongRun && (1.7..2.4).contains(&(tick / step)) {
                    start.takes = 1.5 * offset;
                }
                starts.push(start);
            }
        }

        let (outage, added) = match disturbance {
            D::CatchUp => (due..later, vec![later]),
            D::CatchUpAfterLongOutage => (due..later + step, vec![later + step]),
            D::ExtraStartAndCatchUp => (due..later, vec![0.4 * step, later]),
            D::MissedStart => (later.floor()..later.floor() + 1.0, Vec::new()),
            D::ExtraStart | D::ExtraStartAfterMove => (0.0..0.0, vec![later]),
            _ => (0.0..0.0, Vec::new()),
        };
        let missed = starts
            .extract_if(.., |start| outage.contains(&start.tick))
            .map(|start| start.at)
            .collect();
        starts.extend(added.iter().map(|tick| start_at(*tick, Kind::Unaligned)));
        if matches!(disturbance, D::ManualRun | D::FailureAndManualRerun) {
            starts.push(start_at(later, Kind::Manual));
        }
        starts.sort_by(|one, other| one.at.total_cmp(&other.at));

        Self {
            interval,
            step,
            starts,
            missed,
            is_new: disturbance == D::NewJob,
        }
    }

    /// Returns the runs. `decide` says whether a start that gets the lock runs the job.
    fn play(&self, mut decide: impl FnMut(Run) -> bool) -> Vec<Run> {
        let mut runs = Vec::new();
        let mut busy_until = f64::MIN;
        for &start in &self.starts {
            let run = Run {
                start,
                granted: start.at.max(busy_until),
            };
            // A start waits half an interval for the lock.
            if run.granted <= start.at + 0.5 && decide(run) {
                busy_until = run.granted + start.takes;
                runs.push(run);
            }
        }
        runs
    }

    fn play_on_real_code(&self) -> Vec<Run> {
        let (mut key, mut token) = (TestKey::default(), 0);
        let length = |intervals| self.interval.mul_f64(intervals);

        self.play(|Run { start, granted }| {
            let started = at(0) + DAY + length(start.at);
            let mut scheduled =
                ScheduledStart::starting_at(Every::Interval(self.interval), started);
            scheduled.policy.tries = Some(1);
            if start.kind == Kind::Manual {
                scheduled.trigger = Trigger::Forced;
            }

            token += 1;
            let waited = length(granted - start.at);
            let answer = key.check_in_after_wait(&scheduled, Stage::Granted(Token(token)), waited);
            if answer.skip_reason.is_some() {
                return false;
            }

            let mut entry = exited(&lease(token, 0), start.fails.into());
            entry.held = length(start.takes);
            let end = store_time(started.taken_as_store_time() + waited + entry.held);
            key.record_run_end(&entry, &answer.start, end);
            true
        })
    }

    /// 0.3.0 always paused for three quarters of the interval. 0.4.0 did so only once it had skipped a
    /// start in the middle half of the interval, and otherwise paused for `first_pause`.
    fn play_on_old_rule(&self, first_pause: f64) -> Vec<Run> {
        let manual_pause = (5 * MINUTE).div_duration_f64(self.interval).min(0.5);
        let mut success: Option<(Run, f64)> = None;
        let mut no_tries_until = f64::MIN;

        self.play(|run| {
            let is_manual = run.start.kind == Kind::Manual;
            if let Some((last, pause)) = &mut success {
                let age = run.start.at - last.start.at;
                let held_up = (last.granted - last.start.at).min(0.25);
                if age < pause.max(held_up + pause.min(0.5)) {
                    if age > 0.25 && !is_manual && last.start.kind != Kind::Manual {
                        *pause = 0.75;
                    }
                    return false;
                }
            }
            if run.start.at < no_tries_until && !is_manual {
                return false;
            }

            if run.start.fails {
                no_tries_until = run.start.at + 0.5;
            } else {
                no_tries_until = f64::MIN;
                success = Some((run, if is_manual { manual_pause } else { first_pause }));
            }
            true
        })
    }

    /// Judges runs by what the user means, which is one run in every `step` ticks.
    ///
    /// A run is extra if it comes before the tick nearest to its turn or, between ticks, over a quarter early.
    /// A run is lost if a start that was not that early was skipped, and the job became overdue. A page is
    /// false unless an outage or a failure explains it.
    fn judge(&self, runs: &[Run]) -> Faults {
        let runs = &runs[usize::from(!self.is_new)..];
        let mut faults = Faults::default();
        let mut due = runs[0].start.tick;
        let mut previous: Option<&Run> = None;

        for run in runs {
            let start = run.start;
            let is_early = |start: &Start| match start.kind {
                Kind::Tick => start.tick < due - 0.5,
                Kind::Unaligned => start.tick < due - self.step * GRACE,
                Kind::Manual => start.tick < due,
            };
            if let Some(previous) = previous.replace(run)
                && is_overdue_between(previous, run)
            {
                let has_skipped = self.starts.iter().any(|other| {
                    let is_between = previous.start.at < other.at && other.tick < start.tick;
                    is_between && other.kind != Kind::Manual && !is_early(other)
                });
                faults.lost_runs += u32::from(has_skipped);
            }

            if start.fails || is_early(&start) {
                faults.extra_runs += u32::from(!start.fails && start.kind != Kind::Manual);
            } else if start.kind == Kind::Unaligned && start.tick < due {
                due = start.tick + self.step;
            } else {
                due += self.step * ((start.tick - due) / self.step + 1.001).floor().max(1.0);
            }
        }

        let (failures, successes): (Vec<&Run>, Vec<&Run>) =
            runs.iter().partition(|run| run.start.fails);
        let mut excuses = self.missed.clone();
        excuses.extend(failures.iter().map(|run| run.granted));
        for pair in successes.windows(2) {
            let is_excused = |at: &f64| pair[0].start.at < *at && *at < pair[1].granted;
            let is_false = is_overdue_between(pair[0], pair[1]) && !excuses.iter().any(is_excused);
            faults.false_pages += u32::from(is_false);
        }
        faults
    }
}

fn is_overdue_between(run: &Run, next: &Run) -> bool {
    next.granted > run.granted + run.start.takes + 1.0 + GRACE
}

#[derive(Clone, Copy, Debug, Default)]
struct Faults {
    lost_runs: u32,
    extra_runs: u32,
    false_pages: u32,
}

impl Faults {
    fn total(self) -> u32 {
        self.lost_runs + self.extra_runs + self.false_pages
    }
}

impl Sum for Faults {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |sum, faults| Self {
            lost_runs: sum.lost_runs + faults.lost_runs,
            extra_runs: sum.extra_runs + faults.extra_runs,
            false_pages: sum.false_pages + faults.false_pages,
        })
    }
}

/// Returns the faults of each story with this disturbance: under 0.3.0, under 0.4.0 and now.
fn faults_with(disturbance: Disturbance) -> Vec<[Faults; 3]> {
    let mut random = Rng::with_seed(disturbance as u64);
    let mut all = Vec::new();
    for scheduler in SCHEDULERS {
        for fleet in FLEETS {
            for offset in (0..OFFSETS).map(|step| (f64::from(step) + 0.5) / f64::from(OFFSETS)) {
                let story = Story::new(scheduler, fleet, disturbance, offset, &mut random);
                let faults = [
                    story.play_on_old_rule(0.75),
                    story.play_on_old_rule(0.55),
                    story.play_on_real_code(),
                ]
                .map(|runs| story.judge(&runs));

                let [older, old, now] = faults.map(Faults::total);
                assert!(
                    now <= older.min(old),
                    "{disturbance:?} at {offset}, {scheduler:?}, {fleet:?}: {faults:#?}"
                );
                all.push(faults);
            }
        }
    }
    all
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn no_common_story_is_worse_than_in_an_earlier_release() {
    let mut table = EXPECTED.lines().take(1).collect::<String>() + "\n";
    for disturbance in DISTURBANCES {
        let stories = faults_with(disturbance);
        let mut line = format!("{:22}", format!("{disturbance:?}"));
        for rule in 0..3 {
            let sum: Faults = stories.iter().map(|faults| faults[rule]).sum();
            let counts = [sum.lost_runs, sum.extra_runs, sum.false_pages];
            write!(line, "    {}", counts.map(|it| format!("{it:4}")).concat()).expect("a string");
        }
        table += &(line + "\n");
    }
    assert!(table == EXPECTED, "\n{table}");
}
