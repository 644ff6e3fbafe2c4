//! Draws fleets whose jobs follow each other with `--after`.
//!
//! Lengths are in steps, of which a period has sixty. All hosts and the store agree on the due times: there is
//! no wrong clock, no restore, and no job that is moved or retired.

use fastrand::Rng;

use super::counts::{MONDAY, week};
use super::log::{Log, Run, Severity, Start};
use super::scenario::{Event, HoldUp, Hosts, Job, Lockout, PowerOff, Scenario};
use super::scheduler::{DAY, HOUR, MINUTE, SECOND};
use super::{SAMPLE, check_fleets, player, setting};

/// The keys of the jobs, each with those that it comes after.
type Shape = &'static [(&'static str, &'static [&'static str])];

const PAIR: Shape = &[("dump", &[]), ("copy", &["dump"])];
const ROW: Shape = &[("dump", &[]), ("copy", &["dump"]), ("prune", &["copy"])];
const TWO_LEADERS: Shape = &[("dump", &[]), ("logs", &[]), ("copy", &["dump", "logs"])];

/// What happens to a leader. The seeds take these in turn.
const SITUATIONS: &[fn(&mut Draft)] = &[
    Draft::slow_down_leader,
    Draft::fail_leader,
    Draft::kill_leader,
    Draft::lose_host_between,
    Draft::keep_leader_from_starting,
    Draft::repeat_leader,
    Draft::repeat_leader_in_vain,
    Draft::repeat_leader_before_grant,
    Draft::resolve_leader,
];

/// A chain takes about as long as this many other fleets, because its waiting hosts poll.
const SEEDS_PER_CHAIN: u64 = 16;

/// The due time of the first job around which things happen.
const FOCUS: i64 = MONDAY + 4 * HOUR;

struct Draft {
    scenario: Scenario,
    random: Rng,
    step: i64,
    /// How long after the job before it each job is due.
    gap: i64,
    /// The two jobs that the situation is about.
    leader: usize,
    follower: usize,
}

fn draw(seed: u64) -> Scenario {
    let mut draft = Draft::healthy(seed);
    SITUATIONS[seed as usize % SITUATIONS.len()](&mut draft);
    for _ in 0..draft.pick(&[0, 1, 2, 3]) {
        draft.add_any_event();
    }
    draft.finish()
}

impl Draft {
    fn healthy(seed: u64) -> Self {
        let mut random = Rng::with_seed(seed);
        let period = pick(&mut random, &[HOUR, HOUR, HOUR, DAY]);
        let step = period / 60;
        let gap = step * pick(&mut random, &[0, 5, 5, 5, 8]);
        let shape = pick(&mut random, &[PAIR, PAIR, ROW, TWO_LEADERS]);

        let mut jobs = Vec::new();
        for (place, (key, after)) in shape.iter().enumerate() {
            // A host that waits for half a day takes long to play.
            let waits_briefly = !after.is_empty() && (period == DAY || random.u8(..4) == 0);
            jobs.push(Job {
                key: (*key).to_owned(),
                fields: fields(period, FOCUS + gap * place as i64),
                period,
                after,
                tries: pick(&mut random, &[None, None, None, Some(2)]),
                wait: waits_briefly.then_some(10 * step),
                length: pick(&mut random, &[5 * SECOND, 2 * step]),
                ..Job::default()
            });
        }
        // Such a leader is due again while its follower waits.
        if period == HOUR && random.u8(..6) == 0 {
            jobs[0].fields = "*/20 * * * *".to_owned();
            jobs[0].period = 20 * MINUTE;
        }

        let follower = if shape == ROW {
            random.usize(1..3)
        } else {
            shape.len() - 1
        };
        let key = pick(&mut random, shape[follower].1);
        let leader = jobs.iter().position(|job| job.key == key).expect("a job");

        let scenario = Scenario {
            seed,
            begin: FOCUS - period * 3 / 2,
            end: FOCUS,
            hosts: pick(&mut random, &[1, 2, 2, 2, 2, 3]),
            jobs,
            has_entries: true,
            has_history: random.u8(..6) > 0,
            follows_advice: random.u8(..3) == 0,
            ..week(Job::default(), Vec::new())
        };
        Self {
            scenario,
            random,
            step,
            gap,
            leader,
            follower,
        }
    }

    fn finish(mut self) -> Scenario {
        if self.random.bool() {
            self.add(self.scenario.begin + SECOND, 0, Event::Declare);
        }

        let mut scenario = self.scenario;
        scenario.order_events();
        scenario.end += 3 * 60 * self.step;
        scenario
    }

    fn pick<T: Copy>(&mut self, options: &[T]) -> T {
        pick(&mut self.random, options)
    }

    fn steps(&mut self, options: &[i64]) -> i64 {
        self.pick(options) * self.step
    }

    fn due(&self, job: usize) -> i64 {
        FOCUS + self.gap * job as i64
    }

    fn add(&mut self, at: i64, length: i64, event: Event) {
        self.scenario.end = self.scenario.end.max(at + length);
        self.scenario.events.push((at, event));
    }

    fn add_before_leader(&mut self, length: i64, event: Event) {
        self.add(self.due(self.leader) - self.step, length, event);
    }

    fn hosts_off(&mut self, which: Hosts, length: i64) -> Event {
        Event::HostsOff {
            which,
            how: self.pick(&[PowerOff::Shutdown, PowerOff::Crash]),
            length,
            loses_files: false,
        }
    }

    fn lose_host_at(&mut self, at: i64) {
        let length = self.steps(&[2, 15, 45, 80]);
        let event = self.hosts_off(Hosts::Busy, length);
        self.add(at, length, event);
    }

    fn slow_down_leader(&mut self) {
        let (job, length) = (self.leader, self.steps(&[10, 12, 25, 45, 70]));
        self.add_before_leader(length, Event::NextRunTakes { job, length });
    }

    fn fail_leader(&mut self) {
        let (job, length) = (self.leader, self.steps(&[2, 15, 80]));
        let event = if self.random.bool() {
            Event::Fails { job, length }
        } else {
            Event::BrokenRelease { job, length }
        };
        self.add_before_leader(length, event);
    }

    fn resolve_leader(&mut self) {
        let (job, length) = (self.leader, 15 * self.step);
        self.add_before_leader(length, Event::Fails { job, length });
        self.add(
            self.due(self.follower) + 5 * self.step,
            0,
            Event::Resolve { job },
        );
    }

    fn kill_leader(&mut self) {
        let length = self.scenario.jobs[self.leader].length;
        self.lose_host_at(self.due(self.leader) + 2 * SECOND + length / 2);
    }

    fn lose_host_between(&mut self) {
        self.lose_host_at(self.due(self.follower) - self.step);
    }

    fn keep_leader_from_starting(&mut self) {
        let (job, length) = (self.leader, self.steps(&[12, 45]));
        let event = match self.random.u8(..3) {
            0 => self.hosts_off(Hosts::All, 2 * self.step),
            1 => Event::Block {
                job: Some(job),
                length,
                is_announced: self.random.bool(),
            },
            _ => Event::StartsHeldUp {
                job,
                place: HoldUp::InScheduler,
                by: 12 * self.step,
                length: 2 * self.step,
            },
        };
        self.add_before_leader(length, event);
    }

    /// Only a second run shows whether dblock looks beyond the leader's open due times.
    fn repeat_leader_at(&mut self, at: i64, length: i64) {
        let job = self.leader;
        self.add(at - SECOND, length, Event::NextRunTakes { job, length });
        let rerun = Event::Rerun {
            job,
            options: "--force --yes",
            agrees: true,
        };
        self.add(at, length, rerun);
    }

    fn repeat_leader(&mut self) {
        self.repeat_leader_at(self.due(self.follower) - self.step, 4 * self.step);
    }

    fn repeat_leader_in_vain(&mut self) {
        let (job, length) = (self.leader, self.step);
        let at = self.due(self.follower) - 2 * length;
        self.repeat_leader_at(at, length);
        if self.random.u8(..3) == 0 {
            self.lose_host_at(at + length / 2);
        } else {
            self.add(at - SECOND, length, Event::Fails { job, length });
        }
    }

    /// The leader begins after the follower has checked in, and before it gets its lock.
    fn repeat_leader_before_grant(&mut self) {
        let due = self.due(self.follower);
        let hold_up = Event::StartsHeldUp {
            job: self.follower,
            place: HoldUp::BeforeGrant,
            by: 2 * self.step,
            length: 2 * self.step,
        };
        self.add(due - self.step, 0, hold_up);
        self.repeat_leader_at(due + self.step, 3 * self.step);
    }

    fn add_any_event(&mut self) {
        let job = self.random.usize(..self.scenario.jobs.len());
        let length = self.steps(&[1, 6, 20, 45]);
        let event = match self.random.u8(..16) {
            0..3 => Event::Rerun {
                job,
                options: self.pick(&["--yes", "--force --yes"]),
                agrees: true,
            },
            3..7 => Event::FollowStatus {
                job: self.follower,
                choice: self.pick(&[0, 1, 1]),
            },
            7..9 => Event::Resolve { job },
            9 => Event::TryInTerminal { job },
            10 => Event::ForceRelease { job },
            11 => Event::Fails { job, length },
            12 => self.hosts_off(Hosts::Busy, length),
            13 => Event::StoreUnreachable { length },
            14 => Event::LockedOut {
                how: Lockout::CutOff,
                length,
            },
            _ => Event::LostReply {
                after_writes: self.random.u32(..12),
            },
        };

        let latest = self.steps(&[10, 35, 60]);
        let at = FOCUS + self.random.i64(0..latest);
        self.add(at, length, event);
    }
}

fn pick<T: Copy>(random: &mut Rng, options: &[T]) -> T {
    options[random.usize(..options.len())]
}

/// Returns the crontab fields of an hourly or daily job that is due at a moment.
fn fields(period: i64, due: i64) -> String {
    let minute = due % HOUR / MINUTE;
    if period == HOUR {
        format!("{minute} * * * *")
    } else {
        format!("{minute} {} * * *", due % DAY / HOUR)
    }
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn fleets_with_chains_keep_the_rules() {
    check_fleets(draw, setting("FLEETS", SAMPLE).div_ceil(SEEDS_PER_CHAIN));
}

/// What may become of a start of a follower.
type Case = (&'static str, fn(&Scenario, &Log, usize) -> bool);

/// A sample in which no follower runs, or none is held back, would keep the rules too.
#[test]
#[ignore = "not quick: see tests/levels"]
fn the_sample_has_followers_that_run_wait_and_lose_a_run() {
    let mut unseen: Vec<Case> = vec![
        ("runs at once", |_, log, id| {
            run_of(log, id).is_some_and(|run| run.life.start == log.starts[id].life.start)
        }),
        ("runs after a wait", |_, log, id| {
            run_of(log, id).is_some_and(|run| run.life.start > run.due + 5 * MINUTE)
        }),
        ("follows its leader to another host", |_, log, id| {
            run_of(log, id).is_some_and(|run| run.host > 0 && run.due >= FOCUS)
        }),
        ("gives its lock back and waits on", |_, log, id| {
            let mut returned = log.returned_grants.iter();
            returned.any(|it| it.start == id && it.at + MINUTE < log.starts[id].life.end)
        }),
        ("is lost and reported", is_lost_and_reported),
    ];

    for seed in 0..SAMPLE / SEEDS_PER_CHAIN {
        let scenario = draw(seed);
        let log = player::play(&scenario);
        for (id, start) in log.starts.iter().enumerate() {
            if !scenario.jobs[start.job].after.is_empty() {
                unseen.retain(|(_, is_case)| !is_case(&scenario, &log, id));
            }
        }
        if unseen.is_empty() {
            return;
        }
    }
    let names = Vec::from_iter(unseen.iter().map(|(name, _)| name));
    panic!("no follower {names:?}");
}

fn run_of(log: &Log, start: usize) -> Option<&Run> {
    log.runs.iter().find(|run| run.start == start)
}

fn is_lost_and_reported(scenario: &Scenario, log: &Log, id: usize) -> bool {
    let Start {
        job, due, status, ..
    } = log.starts[id];
    let has_run = log.runs.iter().any(|run| (run.job, run.due) == (job, due));

    let Job { key, period, .. } = &scenario.jobs[job];
    let is_reported = log.notifications.iter().any(|it| {
        it.key.as_ref() == Some(key)
            && it.severity == Severity::Critical
            && (due..due + period).contains(&it.at)
    });
    status == Some(75) && !has_run && is_reported
}
