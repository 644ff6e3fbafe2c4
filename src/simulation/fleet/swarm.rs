//! Draws a scenario from a seed, as in swarm testing: a healthy fleet, and a few features.
//!
//! Most seeds have two or three traits and two events, so that one fault does not hide another. The
//! events gather around one due time, because features have to meet.

use fastrand::Rng;

use super::scenario::{
    AlertLine, Deployment, Event, HoldUp, Hosts, Job, Lockout, PowerOff, Scenario,
};
use super::scheduler::{CronDialect, DAY, HOUR, MINUTE, SECOND, ticks};

/// 22 March 2027, UTC. The clocks change in Berlin six days later.
const MONDAY: i64 = 1_805_673_600 * SECOND;

const KEYS: [&str; 6] = ["report", "dump", "sync", "cleanup", "digest", "audit"];

/// The `--timeout` of a job whose runs overlap, in periods.
const OVERLAP_PERIODS: i64 = 4;

type Feature = fn(&mut Draft);

/// What a fleet may be like, each with its chance in percent. None of it is trouble.
#[rustfmt::skip]
const TRAITS: &[(u32, Feature)] = &[
    (3, Draft::make_script),
    (15, |it| it.job().is_interval = true),
    (20, |it| it.job().tries = Some(it.pick(&[1, 2, 100]))),
    (25, |it| it.job().at_most_once = true),
    (25, |it| it.job().wait = Some(it.part_of_period(&[24, 12, 6]))),
    (12, |it| it.job().grace = Some(it.period() * it.pick(&[1, 2, 8]) / 4)),
    (8, |it| it.job().timeout = Some(it.job().length * 2 + it.part_of_period(&[12, 4]))),
    (15, |it| it.job().preferred_hosts = 2),
    (12, |it| it.job().is_mostly_idle = true),
    (12, Draft::start_late),
    (6, Draft::add_job),
    (10, |it| it.scenario.zone = "Europe/Berlin".to_owned()),
    // Two free places. Without their draws, the pinned seeds would mean other fleets.
    (0, |_| {}),
    (0, |_| {}),
    (15, |it| it.scenario.has_history = false),
    (20, |it| it.scenario.follows_advice = true),
    (10, |it| it.scenario.alert = AlertLine::WithJobs),
    (18, |it| it.scenario.alert = AlertLine::None),
    (15, |it| it.scenario.has_metrics_line = true),
];

/// What may happen to it, each with its weight in the draw.
#[rustfmt::skip]
const EVENTS: &[(u32, Feature)] = &[
    // Jobs.
    (3, |it| it.add_lasting(|length| Event::NextRunTakes { job: 0, length })),
    (1, |it| it.add(Event::NextRunTakes { job: 0, length: 200 })),
    (5, |it| it.add_lasting(|length| Event::Fails { job: 0, length })),
    (1, |it| it.add(Event::Flaps { job: 0, length: it.period() * 6 })),
    (2, |it| it.add(Event::NextRunHangs { job: 0 })),
    (1, |it| it.add_lasting(|length| Event::CannotBeExecuted { job: 0, length })),
    // Hosts.
    (9, |it| it.switch_off(Hosts::Busy)),
    (7, |it| it.switch_off(Hosts::All)),
    (2, Draft::set_clock_wrong),
    (2, Draft::change_zone),
    // The store and the recipient.
    (4, |it| it.add_lasting(|length| Event::StoreUnreachable { length })),
    (2, |it| it.add_lasting(|length| Event::StoreReadOnly { length })),
    (2, Draft::lose_reply),
    (4, Draft::restore),
    (3, |it| it.add_lasting(|length| Event::RecipientFails { length })),
    // People.
    (8, Draft::block),
    (1, |it| it.add(Event::Unblock { job: 0 })),
    (8, |it| it.add(Event::Resolve { job: 0 })),
    (1, |it| it.add(Event::Retire { job: 0 })),
    (2, |it| it.add(Event::ForceRelease { job: 0 })),
    (1, |it| it.add(Event::Gc)),
    (2, Draft::move_job),
    (1, |it| it.add(Event::Declare)),
    (2, |it| it.add(Event::TryInTerminal { job: 0 })),
    (4, |it| it.add_lasting(|length| Event::OtherCommand { job: 0, length })),
];

/// What needs a fleet of a certain kind, and so would hardly be drawn by chance.
#[rustfmt::skip]
const SITUATIONS: &[Feature] = &[
    // One sick host among healthy ones, and a job that outgrows its period.
    |it| it.add_lasting(|length| Event::LockedOut { how: Lockout::WrongPassword, length }),
    |it| it.add_lasting(|length| Event::LockedOut { how: Lockout::CutOff, length }),
    |it| it.add_lasting(|length| Event::BrokenRelease { job: 0, length }),
    Draft::grow_slower,
    // An option or a command, and the mishap that it exists for.
    Draft::interrupt_only_try,
    Draft::time_out_only_try,
    Draft::start_after_wait,
    Draft::fail_only_start,
    Draft::start_ahead_of_time,
    Draft::overrun_maintenance,
];

/// What may happen to a job whose runs overlap, beside the [`EVENTS`].
const OVERLAP_SITUATIONS: &[Feature] = &[
    Draft::lengthen_one_run,
    Draft::fail_long_run,
    Draft::interrupt_long_run,
    Draft::delay_success,
    |it| it.add_before_run(0, Event::NextRunHangs { job: 0 }),
    Draft::fail_all_long_runs,
    Draft::hold_up_starts,
    Draft::hold_up_starts,
];

/// What a person may want to make up for with `dblock rerun`, beside the [`EVENTS`].
const RERUN_SITUATIONS: &[Feature] = &[
    |_| {},
    Draft::fail_one_run,
    Draft::fail_only_start,
    Draft::interrupt_only_try,
    Draft::time_out_only_try,
    Draft::miss_one_run,
];

/// What a deployment may meet, beside the [`EVENTS`].
const DEPLOYMENT_SITUATIONS: &[Feature] = &[
    |_| {},
    |_| {},
    Draft::deploy,
    Draft::block,
    |it| it.add(Event::Unblock { job: 0 }),
    |it| it.add_lasting(|length| Event::StoreUnreachable { length }),
];

/// Half of the reruns have no option that decides whether the job runs.
const RERUN_OPTIONS: &[&str] = &[
    "",
    "",
    "",
    "--yes",
    "--yes",
    "--force",
    "--force --yes",
    "--despite-at-most-once",
    "--despite-at-most-once --force --yes",
    "--dry-run",
];

struct Draft {
    scenario: Scenario,
    /// The due time around which things happen.
    focus: i64,
    random: std::cell::RefCell<Rng>,
}

/// Every second seed has one of the [`SITUATIONS`], and at most one event beside it.
pub(super) fn draw(seed: u64) -> Scenario {
    if seed.is_multiple_of(2) {
        return with_hosts_without_option(draw_at_large(seed));
    }
    let mut draft = Draft::with_traits(seed);
    draft.scenario.hosts = draft.scenario.hosts.max(2);
    draft.pick(SITUATIONS)(&mut draft);
    draft.add_events(draft.pick(&[0, 0, 1]));
    with_hosts_without_option(draft.finish())
}

/// Takes `--at-most-once` from the lines of any number of hosts but the last. The first hosts get the
/// runs, so they are the ones that could repeat one. This has a generator of its own, so that the
/// pinned seeds keep their fleets.
fn with_hosts_without_option(mut scenario: Scenario) -> Scenario {
    let count = Rng::with_seed(!scenario.seed).usize(..scenario.hosts);
    for job in scenario.jobs.iter_mut().filter(|job| job.at_most_once) {
        job.hosts_without_option = count;
    }
    scenario
}

/// Draws each trait and each event by itself.
pub(super) fn draw_at_large(seed: u64) -> Scenario {
    let mut draft = Draft::with_traits(seed);
    draft.add_events(draft.pick(&[1, 1, 2, 2, 2, 2, 2, 3, 3, 4]));
    draft.finish()
}

/// Draws a fleet in which one host keeps an old crontab, or is off, for hours or for days.
pub(super) fn draw_with_odd_host(seed: u64) -> Scenario {
    // Weeks of a frequent job take too long to play.
    let drafts = (seed << 8..).map(Draft::with_traits);
    let mut suitable = drafts.filter(|it| it.period() >= HOUR && it.scenario.hosts > 1);
    let mut draft = suitable.next().expect("a fleet");
    if draft.scenario.alert == AlertLine::None {
        draft.scenario.alert = AlertLine::AfterJobs;
    }

    if seed.is_multiple_of(2) {
        draft.leave_host_behind();
    } else {
        draft.lose_host();
    }
    draft.finish()
}

/// Draws a fleet in which people run `dblock rerun`, and do what `dblock status` advises.
pub(super) fn draw_with_reruns(seed: u64) -> Scenario {
    let drafts = (seed << 8..).map(Draft::with_traits);
    let mut suitable = drafts.filter(|it| !it.scenario.is_script);
    let mut draft = suitable.next().expect("a fleet");

    draft.pick(RERUN_SITUATIONS)(&mut draft);
    draft.add_events(draft.pick(&[0, 0, 1]));
    draft.add_reruns(draft.pick(&[1, 2, 3]));
    with_hosts_without_option(draft.finish())
}

/// Draws a fleet whose job has `--shared`.
pub(super) fn draw_with_overlap(seed: u64) -> Scenario {
    let drafts = (seed << 8..).map(Draft::with_traits);
    let mut suitable = drafts.filter(|it| it.period() <= HOUR && it.scenario.jobs.len() == 1);
    let mut draft = suitable.next().expect("a fleet");
    draft.allow_overlap();

    draft.pick(OVERLAP_SITUATIONS)(&mut draft);
    draft.add_events(draft.pick(&[0, 1, 1, 2]));
    draft.add_reruns(draft.pick(&[0, 1, 2]));
    let mut scenario = draft.finish();
    scenario.events.retain(|(_, event)| keeps_due_times(event));
    // A run may hang until its timeout, and the lease of a dead host has to expire.
    scenario.end += OVERLAP_PERIODS * scenario.jobs[0].period + 15 * MINUTE;
    scenario
}

/// Draws a fleet whose jobs a CI runner pauses with `dblock block -- COMMAND`.
pub(super) fn draw_with_deployments(seed: u64) -> Scenario {
    // A pause is played in steps of seconds, so one that reaches a daily job's next run takes too long.
    let drafts = (seed << 8..).map(Draft::with_traits);
    let mut suitable = drafts.filter(|it| it.period() <= HOUR && !it.scenario.is_script);
    let mut draft = suitable.next().expect("a fleet");
    if seed.is_multiple_of(4) {
        draft.allow_overlap();
        draft.scenario.end += OVERLAP_PERIODS * draft.period();
    }

    draft.deploy();
    draft.pick(DEPLOYMENT_SITUATIONS)(&mut draft);
    draft.add_events(draft.pick(&[0, 0, 1]));
    let mut scenario = draft.finish();
    // A restore takes the pause away, which looks like an unblock.
    scenario.events.retain(|(_, event)| keeps_due_times(event));
    scenario.end += 15 * MINUTE;
    scenario
}

/// The rules for overlapping runs count due times, so all hosts and the store have to agree on those.
fn keeps_due_times(event: &Event) -> bool {
    !matches!(
        event,
        Event::WrongClock { .. }
            | Event::NewZone { .. }
            | Event::Move { .. }
            | Event::Restore { .. }
            | Event::Retire { .. }
    )
}

impl Draft {
    fn with_traits(seed: u64) -> Self {
        let mut draft = Self::healthy(seed);
        for (chance, add) in TRAITS {
            if draft.random.get_mut().u32(..100) < *chance {
                add(&mut draft);
            }
        }
        draft
    }

    fn add_events(&mut self, count: usize) {
        let total: u32 = EVENTS.iter().map(|(weight, _)| weight).sum();
        for _ in 0..count {
            let mut ticket = self.random.get_mut().u32(..total);
            for (weight, feature) in EVENTS {
                if ticket < *weight {
                    feature(self);
                    break;
                }
                ticket -= weight;
            }
        }
    }

    fn healthy(seed: u64) -> Self {
        let mut random = Rng::with_seed(seed);
        let (fields, period) = match random.u8(..10) {
            0 => ("*/5 * * * *", 5 * MINUTE),
            1 | 2 => ("0 * * * *", HOUR),
            _ => ("0 4 * * *", DAY),
        };
        let job = Job {
            key: KEYS[0].to_owned(),
            fields: fields.to_owned(),
            period,
            length: [5 * SECOND, period / 100, period / 18][random.usize(..3)],
            ..Job::default()
        };
        // Two due times come first, so that the store and the hosts know the job.
        let focus = MONDAY + random.i64(4..8) * DAY + 4 * HOUR;
        let scenario = Scenario {
            seed,
            begin: focus - period * 5 / 2,
            end: focus,
            zone: "UTC".to_owned(),
            hosts: [1, 1, 2, 2, 2, 2, 2, 2, 2, 2, 2, 3, 3, 3, 3, 5][random.usize(..16)],
            jobs: vec![job],
            is_script: false,
            has_entries: false,
            alert: AlertLine::AfterJobs,
            has_metrics_line: false,
            has_history: true,
            follows_advice: false,
            events: Vec::new(),
        };
        Self {
            scenario,
            focus,
            random: random.into(),
        }
    }

    /// Drops the options that do not go together, and leaves time for the last event to show.
    fn finish(mut self) -> Scenario {
        let period = self.period();
        let zone = super::scenario::zone(&self.scenario.zone);
        let around = self.focus - period / 2..self.focus + period / 2;
        let due = ticks(&self.job().fields, CronDialect::Vixie, &zone, around)[0];
        let mut scenario = self.scenario;
        for job in &mut scenario.jobs {
            job.at_most_once &= !job.is_interval;
            // While the first host is down, the two others then have only their names to go by.
            if scenario.hosts == 3 {
                job.preferred_hosts = job.preferred_hosts.min(1);
            }
            job.tries = job.tries.filter(|_| !job.at_most_once);
        }
        if scenario.is_script {
            let first = scenario.jobs[0].clone();
            scenario.jobs = Vec::from_iter(KEYS.map(|key| Job {
                key: key.to_owned(),
                length: 2 * SECOND,
                ..first.clone()
            }));
            scenario
                .events
                .retain(|(_, event)| !matches!(event, Event::Move { .. }));
        }
        for (at, _) in &mut scenario.events {
            *at += due - self.focus;
        }
        scenario.order_events();
        scenario.end += 2 * period + (3 * period).min(4 * HOUR);
        scenario
    }

    fn pick<T: Copy>(&self, options: &[T]) -> T {
        options[self.random.borrow_mut().usize(..options.len())]
    }

    /// Returns the job to which things happen.
    fn job(&mut self) -> &mut Job {
        &mut self.scenario.jobs[0]
    }

    fn period(&self) -> i64 {
        self.scenario.jobs[0].period
    }

    fn part_of_period(&self, divisors: &[i64]) -> i64 {
        self.period() / self.pick(divisors) / SECOND * SECOND
    }

    /// Returns a moment before, during or after the run at the focus, or the run after it.
    fn moment(&self) -> i64 {
        // One thing often leads to another.
        if let Some((previous, _)) = self.scenario.events.last()
            && self.pick(&[false, false, true])
        {
            return previous + 300;
        }
        let (period, run) = (self.period(), self.scenario.jobs[0].length);
        let during_run = self.scenario.jobs[0].delay + 2 * SECOND + run / 2;
        let offset = self.pick(&[
            -period / 3,
            -period / 20,
            during_run,
            during_run,
            during_run,
            during_run,
            run + period / 50,
            period / 10,
            period * 3 / 10,
            period * 7 / 10,
            period + 2 * SECOND,
            period + period / 100,
        ]);
        self.focus + offset + self.random.borrow_mut().i64(0..10) * 100
    }

    fn length(&self) -> i64 {
        let period = self.period();
        let lengths = [
            15 * SECOND,
            period / 10,
            period * 3 / 10,
            period * 7 / 10,
            period * 5 / 4,
            period * 7 / 3,
        ];
        self.pick(&lengths)
    }

    fn add_until(&mut self, length: i64, event: Event) {
        self.add_at(self.moment(), length, event);
    }

    fn add_at(&mut self, at: i64, length: i64, event: Event) {
        self.scenario.end = self.scenario.end.max(at + length);
        self.scenario.events.push((at, event));
    }

    fn add(&mut self, event: Event) {
        let length = if let Event::Flaps { length, .. } = event {
            length
        } else {
            0
        };
        self.add_until(length, event);
    }

    fn add_lasting(&mut self, event: impl FnOnce(i64) -> Event) {
        let length = self.length();
        self.add_until(length, event(length));
    }

    /// The steps of a script matter if they take up much of the grace, so it is a frequent one.
    fn make_script(&mut self) {
        self.scenario.is_script = true;
        self.scenario.begin = self.focus - 12 * MINUTE;
        self.scenario.hosts = self.pick(&[2, 3]);
        self.job().fields = "*/5 * * * *".to_owned();
        self.job().period = 5 * MINUTE;
        self.job().length = 2 * SECOND;
        self.job().preferred_hosts = self.pick(&[0, 2]);
    }

    /// As in cron.daily: the scheduler is always late, and `--grace` says so.
    fn start_late(&mut self) {
        if !self.job().is_interval && !self.scenario.is_script {
            self.job().delay = self.part_of_period(&[20]);
            self.job().grace = Some(self.part_of_period(&[3, 1]));
            self.job().wait = None;
        }
    }

    fn add_job(&mut self) {
        let job = Job {
            key: KEYS[1].to_owned(),
            fields: "0 5 * * *".to_owned(),
            period: DAY,
            length: MINUTE,
            ..Job::default()
        };
        self.scenario.jobs.truncate(1);
        self.scenario.jobs.push(job);
    }

    fn switch_off(&mut self, which: Hosts) {
        let how = self.pick(&[PowerOff::Shutdown, PowerOff::Crash]);
        let loses_files = self.pick(&[false, false, false, true]);
        self.add_lasting(|length| Event::HostsOff {
            which,
            how,
            length,
            loses_files,
        });
    }

    fn set_clock_wrong(&mut self) {
        let by = self.part_of_period(&[50, 10, 3, 1]) * self.pick(&[1, -1]);
        let host = self.scenario.hosts - 1;
        self.scenario
            .events
            .retain(|(_, event)| !matches!(event, Event::WrongClock { .. }));
        self.add(Event::WrongClock { host, by });
    }

    /// The manual says to change all hosts between two runs.
    fn add_between_runs(&mut self, event: Event) {
        let at = self.focus + self.period() * self.pick(&[-3, 4, 7]) / 10;
        self.scenario.end = self.scenario.end.max(at + self.period());
        self.scenario.events.push((at, event));
    }

    fn change_zone(&mut self) {
        let zone = self
            .pick(&["America/New_York", "Europe/Helsinki"])
            .to_owned();
        self.add_between_runs(Event::NewZone { zone });
    }

    fn move_job(&mut self) {
        let fields = match self.period() {
            DAY => self.pick(&["0 2 * * *", "0 7 * * *"]),
            HOUR => "20 * * * *",
            _ => "2-59/5 * * * *",
        };
        if !self.job().is_interval {
            self.add_between_runs(Event::Move {
                job: 0,
                fields: fields.to_owned(),
            });
        }
    }

    fn leave_host_behind(&mut self) {
        let fields = match self.period() {
            DAY => self.pick(&[
                "0 1 * * *",
                "0 3 * * *",
                "10 4 * * *",
                "0 5 * * *",
                "0 16 * * *",
            ]),
            _ => self.pick(&["5 * * * *", "20 * * * *", "30 * * * *"]),
        };
        // An interval has no times to move, and a mostly idle job would rightly be STUCK.
        self.job().is_interval = false;
        self.job().is_mostly_idle = false;
        let at = self.focus + self.period() * self.pick(&[-3, 4, 7]) / 10;
        let length = self.pick(&[2, 20, 60, 80, 100]) * HOUR;
        self.add_at(at, length, Event::StaleCrontab { length });
        let fields = fields.to_owned();
        self.add_at(at, 0, Event::Move { job: 0, fields });
    }

    /// A host counts as lost only after a week in the fleet, and four days away.
    fn lose_host(&mut self) {
        self.scenario.begin -= self.pick(&[2, 8, 8, 8]) * DAY;
        let length = self.pick(&[14, 70, 130, 130, 170]) * HOUR;
        let event = Event::HostsOff {
            which: Hosts::Busy,
            how: self.pick(&[PowerOff::Shutdown, PowerOff::Crash]),
            length,
            loses_files: false,
        };
        self.add_until(length, event);
    }

    /// The job is an hourly one, because a run of days takes long to play.
    fn grow_slower(&mut self) {
        *self.job() = Job {
            key: KEYS[0].to_owned(),
            fields: "0 * * * *".to_owned(),
            period: HOUR,
            length: 12 * MINUTE,
            is_interval: self.job().is_interval,
            grace: self.job().grace.map(|_| 2 * HOUR),
            timeout: self.job().timeout.map(|_| 3 * HOUR),
            ..Job::default()
        };
        self.scenario.is_script = false;
        self.scenario.begin = self.focus - HOUR * 5 / 2;
        let length = self.pick(&[95, 100, 110]) * MINUTE;
        self.add_before_run(4 * HOUR, Event::GrowsSlower { job: 0, length });
    }

    fn add_before_run(&mut self, length: i64, event: Event) {
        self.add_at(self.focus - self.period() / 3, length, event);
    }

    fn allow_one_try(&mut self) {
        (self.job().tries, self.job().at_most_once) = (Some(1), false);
    }

    fn interrupt_only_try(&mut self) {
        self.allow_one_try();
        let during_run = self.focus + self.job().delay + 2 * SECOND + self.job().length / 2;
        let length = self.length();
        let event = Event::HostsOff {
            which: Hosts::Busy,
            how: self.pick(&[PowerOff::Shutdown, PowerOff::Crash]),
            length,
            loses_files: false,
        };
        self.add_at(during_run, length, event);
    }

    fn time_out_only_try(&mut self) {
        self.allow_one_try();
        self.job().timeout = Some(self.job().length * 2 + self.part_of_period(&[12]));
        self.add_before_run(0, Event::NextRunHangs { job: 0 });
    }

    fn fail_one_run(&mut self) {
        let length = self.period() / 2;
        self.add_before_run(length, Event::Fails { job: 0, length });
    }

    fn miss_one_run(&mut self) {
        let length = self.period() / 2;
        let event = Event::HostsOff {
            which: Hosts::All,
            how: PowerOff::Shutdown,
            length,
            loses_files: false,
        };
        self.add_before_run(length, event);
    }

    fn add_reruns(&mut self, count: usize) {
        self.scenario.has_entries = true;
        self.job().writes_file = self.pick(&[false, false, true]);
        for _ in 0..count {
            let event = if self.pick(&[false, false, true]) {
                let choice = self.pick(&[0, 0, 1]);
                Event::FollowStatus { job: 0, choice }
            } else {
                Event::Rerun {
                    job: 0,
                    options: self.pick(RERUN_OPTIONS),
                    agrees: self.pick(&[true, true, true, false]),
                }
            };
            self.add_at(self.moment_of_rerun(), 0, event);
        }
    }

    /// Returns any moment of the period at the focus. The run, and the end of the period, get more than their share.
    fn moment_of_rerun(&self) -> i64 {
        let period = self.period();
        let last_seconds = (period / 10).min(50 * SECOND);
        let (from, until) = self.pick(&[
            (0, period),
            (0, period),
            (0, self.scenario.jobs[0].length.min(period)),
            (period * 5 / 6, period),
            (period - 2 * last_seconds, period),
        ]);
        self.focus + self.random.borrow_mut().i64(from..until)
    }

    fn start_after_wait(&mut self) {
        self.job().wait = Some(self.part_of_period(&[6]));
        self.fail_one_run();
        let at = self.focus + self.period() / 3;
        self.add_at(at, 0, Event::TryInTerminal { job: 0 });
    }

    fn fail_only_start(&mut self) {
        self.job().at_most_once = true;
        self.job().grace = Some(self.period() * self.pick(&[1, 2]));
        self.fail_one_run();
    }

    fn start_ahead_of_time(&mut self) {
        self.job().at_most_once = true;
        let (host, by) = (self.scenario.hosts - 1, self.part_of_period(&[3, 1]));
        self.add(Event::WrongClock { host, by });
    }

    fn overrun_maintenance(&mut self) {
        let (at, length) = (self.moment(), 20 * MINUTE);
        let block = Event::Block {
            job: None,
            length,
            is_announced: true,
        };
        self.add_at(at, length, block);
        self.add_at(at + length / 2, length, Event::StoreUnreachable { length });
    }

    /// Keeps only the options that go with `--shared`.
    fn allow_overlap(&mut self) {
        if self.period() < HOUR && self.pick(&[false, true]) {
            self.job().fields = "* * * * *".to_owned();
            self.job().period = MINUTE;
            self.scenario.begin = self.focus - MINUTE * 5 / 2;
        }

        let (old, period) = (self.job().clone(), self.period());
        *self.job() = Job {
            key: old.key,
            fields: old.fields,
            period,
            is_shared: true,
            timeout: Some(OVERLAP_PERIODS * period),
            preferred_hosts: old.preferred_hosts,
            length: self.pick(&[5 * SECOND, 5 * SECOND, period * 3 / 2]),
            is_mostly_idle: old.is_mostly_idle,
            ..Job::default()
        };
        self.scenario.is_script = false;
        if self.scenario.alert == AlertLine::None {
            self.scenario.alert = AlertLine::AfterJobs;
        }
    }

    /// The shortest of these runs ends before the next due time, but after it has counted as a success.
    fn lengthen_one_run(&mut self) {
        let length = self.period() * self.pick(&[8, 12, 25, 35]) / 10;
        self.add_before_run(length, Event::NextRunTakes { job: 0, length });
    }

    fn fail_long_run(&mut self) {
        self.lengthen_one_run();
        self.fail_one_run();
    }

    /// Each run fails only after it has closed its due time, and that goes on for a few rounds of alerts.
    fn fail_all_long_runs(&mut self) {
        self.job().length = self.period() * self.pick(&[8, 12, 25]) / 10;
        self.job().is_mostly_idle = false;
        let length = 7 * self.period() + 10 * MINUTE;
        self.add_before_run(length, Event::Fails { job: 0, length });
    }

    /// A start goes on within its period, in the last seconds of that, or in the next one.
    fn hold_up_starts(&mut self) {
        let period = self.period();
        let place = self.pick(&[HoldUp::InScheduler, HoldUp::AtLogin, HoldUp::AfterGrant]);
        let by = self.pick(&[
            period / 10,
            period * 6 / 10,
            period - 4 * SECOND,
            period + 2 * SECOND,
            period * 3 / 2,
        ]);
        let length = period * self.pick(&[1, 1, 3]);
        self.add_before_run(
            length + by,
            Event::StartsHeldUp {
                job: 0,
                place,
                by,
                length,
            },
        );
    }

    fn interrupt_long_run(&mut self) {
        self.lengthen_one_run();
        let at = self.focus + self.period() * self.pick(&[5, 11, 23]) / 10;
        let length = self.length();
        let event = Event::HostsOff {
            which: Hosts::Busy,
            how: self.pick(&[PowerOff::Shutdown, PowerOff::Crash]),
            length,
            loses_files: false,
        };
        self.add_at(at, length, event);
    }

    /// The store goes down during a run, and costs later due times theirs.
    fn delay_success(&mut self) {
        let length = self.period() * self.pick(&[17, 27]) / 10;
        let at = self.focus + 4 * SECOND;
        self.add_at(at, length, Event::StoreUnreachable { length });
    }

    fn lose_reply(&mut self) {
        let after_writes = self.random.get_mut().u32(..12);
        self.add(Event::LostReply { after_writes });
    }

    fn restore(&mut self) {
        let age = self.period() * self.pick(&[2, 5, 13]) / 10;
        self.add(Event::Restore {
            age,
            has_new_url: self.pick(&[false, true]),
        });
    }

    fn deploy(&mut self) {
        let length = self.pick(&[
            20 * SECOND,
            3 * MINUTE,
            8 * MINUTE,
            20 * MINUTE,
            self.period() * 5 / 4,
        ]);
        let how = self.pick(&[PowerOff::Crash, PowerOff::Crash, PowerOff::Shutdown]);
        let off_after = self.pick(&[2 * SECOND, length / 2, length * 7 / 10, length * 9 / 10]);
        let deployment = Deployment {
            job: self.pick(&[None, None, Some(0)]),
            wait: self.pick(&[10 * SECOND, 10 * MINUTE, 10 * MINUTE]),
            limit: self.pick(&[None, None, None, Some(2 * MINUTE)]),
            length,
            power_off: self.pick(&[None, Some((off_after, how))]),
        };
        self.add_until(deployment.wait + length, Event::Deploy(deployment));
    }

    fn block(&mut self) {
        let job = self.pick(&[Some(0), Some(0), None]);
        let is_announced = self.pick(&[true, true, true, false]);
        self.add_lasting(|length| Event::Block {
            job,
            length,
            is_announced,
        });
    }
}
