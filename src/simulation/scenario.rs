//! Scenarios: hosts, start times and options.

use std::time::Duration;

use super::dice::Dice;
use super::run::Run;
use super::world::{
    Happening, Intervention, MILLI, Options, OutageAtJobEnd, SECOND, World, key, time_of_day,
};
use crate::job::outcome::AcceptedStatuses;
use crate::job::supervisor::{KillMode, Leftovers, RunPlan};
use crate::lease::Timeline;
use crate::lease::acquire::{AcquireParams, WaitLimit};
use crate::lease::hold::LeasePlan;
use crate::lock::{Claimant, Kind, Terms, Ttl};
use crate::records::Condition;
use crate::schedule::{Every, ScheduledStart};
use crate::system::processes::Scope;

/// Host clock drifts in parts per thousand, which the safety margin must cover.
const DRIFTS: [i32; 3] = [0, 5, -5];

impl Options {
    fn new(ttl: Duration, terms: Terms) -> Self {
        let ttl = Ttl::new(ttl).expect("a TTL");
        Self {
            ttl,
            terms,
            wait_limit: WaitLimit::For(30 * SECOND),
            plan: RunPlan {
                lease: LeasePlan {
                    timeline: Timeline::new(ttl, None).expect("it fits"),
                    delays_after_loss: !terms.lock_delay.is_zero(),
                },
                kill_after: Timeline::new_or_default(ttl, None).grace(),
                kill_mode: KillMode::All,
                timeout: None,
                leftovers: Leftovers::Wait,
                accepted: AcceptedStatuses::default(),
                runs_once: terms.once_per.is_some(),
            },
            longest_job: ttl.get() * 3 / 2,
            statuses: &[0, 1],
            has_queue: false,
            is_ordinary: false,
        }
    }
}

impl World {
    fn add_run(&mut self, start: Duration, drift: i32) -> &mut Run {
        let id = self.runs.len();
        let wanted = AcquireParams {
            key: key(),
            ttl: self.options.ttl,
            terms: self.options.terms,
            scheduled_start: None,
            condition: None,
            outers: Vec::new(),
            slot: None,
            kind: Kind::Run,
            claimant: Claimant {
                host: id.to_string(),
                ..Claimant::default()
            },
            wait_limit: self.options.wait_limit,
            time_limit: None,
            may_shorten_ttl: false,
            outwaits_settling: false,
            outwaits_outage: false,
            connect_timeout: 5 * SECOND,
        };
        self.after(start, id, Happening::Launch);
        self.runs.push(Run::new(wanted, start, drift));
        &mut self.runs[id]
    }
}

/// Two hosts and one key: small enough to try everything.
pub(super) fn pair(dice: Dice) -> World {
    let mut options = Options::new(12 * SECOND, Terms::default());
    options.longest_job = 12 * SECOND;
    let mut world = World::new(options, dice);
    world.add_run(Duration::ZERO, -5);
    world.add_run(100 * MILLI, 0);
    world
}

/// Several runs with any options, and an operator.
pub(super) fn contention(mut dice: Dice) -> World {
    let ttl = dice.pick(&[1, 12, 30]) * SECOND;
    let terms = Terms {
        slots: dice.pick(&[1, 2]),
        at_least: dice.pick(&[0, 0, 2]) * ttl,
        once_per: dice.pick(&[None, None, Some(2 * ttl)]),
        lock_delay: dice.pick(&[0, 1]) * ttl / 2,
    };
    let mut options = Options::new(ttl, terms);
    options.wait_limit = dice.pick(&[WaitLimit::None, WaitLimit::For(2 * ttl), WaitLimit::Forever]);
    options.plan.kill_mode = dice.pick(&[KillMode::All, KillMode::Mixed]);
    options.plan.leftovers = dice.pick(&[
        Leftovers::Wait,
        Leftovers::Kill(Scope::Group),
        Leftovers::Leave,
    ]);
    options.plan.timeout = dice.pick(&[None, Some(ttl)]);
    let mut world = World::new(options, dice);
    for id in 0..world.dice.pick(&[2, 3, 5]) {
        let (start, drift) = (world.dice.span(2 * ttl), world.dice.pick(&DRIFTS));
        let more_slots = world.dice.pick(&[0, 0, 0, 0, 1]);
        world.add_run(start, drift).wanted.terms.slots += more_slots;
        if let Some(order) = world.dice.fault(
            0.5,
            &[
                Intervention::Revoke,
                Intervention::Remove,
                Intervention::Block,
            ],
        ) {
            let moment = start + world.dice.span(ttl);
            world.after(moment, id, Happening::Operator(order));
        }
    }
    world
}

/// Shared holders and writers.
pub(super) fn readers_and_writers(dice: Dice) -> World {
    let mut world = contention(dice);
    for id in 0..world.runs.len() {
        let terms = &mut world.runs[id].wanted.terms;
        terms.once_per = None;
        if world.dice.pick(&[true, true, false]) {
            *terms = terms.shared();
        }
    }
    world.options.plan.runs_once = false;
    world
}

/// One of the scenarios in which runs wait, on a store that has a queue. Some runs want one slot.
pub(super) fn with_a_queue(mut dice: Dice) -> World {
    let scenarios = [contention, readers_and_writers, builds, stormy_schedule];
    let mut world = dice.pick(&scenarios)(dice);
    world.options.has_queue = true;

    for Run { wanted, .. } in &mut world.runs {
        if !wanted.terms.is_shared() {
            wanted.slot = world
                .dice
                .pick(&[None, None, Some(0), Some(wanted.terms.slots - 1)]);
        }
    }
    world
}

/// A writer among shared holders that never leave the key free. Nothing fails.
pub(super) fn relay_of_readers(dice: Dice) -> World {
    let mut options = Options::new(12 * SECOND, Terms::default().shared());
    options.longest_job = 8 * SECOND;
    options.wait_limit = WaitLimit::Forever;
    options.is_ordinary = true;
    let mut world = World::new(options, dice);
    world.dice.faults_left = 0;
    for second in 0..40 {
        world.add_run(second * SECOND, 0);
    }
    let start = world.dice.span(10 * SECOND);
    let writer = &mut world.add_run(start, 0).wanted;
    writer.terms = Terms::default();
    writer.wait_limit = WaitLimit::For(10 * SECOND);
    world
}

/// Builds with `--order` in any order.
pub(super) fn builds(dice: Dice) -> World {
    let mut options = Options::new(12 * SECOND, Terms::default());
    options.wait_limit = WaitLimit::Forever;
    let mut world = World::new(options, dice);
    for _ in 0..4 {
        let (start, number) = (world.dice.span(24 * SECOND), world.dice.pick(&[1, 2, 3]));
        world.add_run(start, 0).wanted.condition = Some(Condition::Order(number));
    }
    world
}

/// The same crontab on hosts with skewed clocks, for three due times. Near one of them, the store
/// is down or a host dies. Anything else may fail, too.
pub(super) fn stormy_schedule(mut dice: Dice) -> World {
    let minutes = dice.pick(&[1, 2]);
    let period = minutes * 60 * SECOND;
    let fields = format!("CRON_TZ=UTC */{minutes} * * * *");
    let every = if dice.pick(&[true, false]) {
        Every::Calendar(fields.parse().expect("a crontab line"))
    } else {
        Every::Interval(period)
    };
    let tries = dice.pick(&[None, Some(1), Some(2)]);
    let mut options = Options::new(dice.pick(&[12, 30]) * SECOND, Terms::default());
    options.plan.runs_once = true;
    options.longest_job = 12 * SECOND;
    let mut world = World::new(options, dice);
    for _host in 0..world.dice.pick(&[1, 2, 3]) {
        // Cron starts the line when the host's clock shows the due time.
        let (behind, ahead) = (world.dice.span(period / 4), period / 8);
        let drift = world.dice.pick(&DRIFTS);
        for round in 1..=3 {
            let shown = round * period + world.dice.span(SECOND);
            let mut start = ScheduledStart::new(every.clone(), time_of_day(shown));
            start.policy.tries = tries;
            let run = world.add_run(shown + behind - ahead, drift);
            run.wanted = run.wanted.clone().with_scheduled_start(start);
            run.round = round;
        }
    }
    let id = world.dice.pick(&[0, 1, 2]);
    let start = world.runs[id].start;
    let (delay, length) = (world.dice.span(12 * SECOND), world.dice.span(period / 4));
    if world.dice.pick(&[true, false]) {
        world.after(start + delay, id, Happening::Crash)
    } else {
        world.after(start - delay / 2, id, Happening::Outage(length))
    }
    world
}

/// The same, but nothing else fails.
pub(super) fn ordinary_schedule(dice: Dice) -> World {
    let mut world = stormy_schedule(dice);
    world.dice.faults_left = 0;
    world.options.is_ordinary = true;
    world
}

/// One due time, whose job succeeds just as the store goes down for longer than the lease. The job's
/// host dies in the outage, or is the last to come back. Nothing else fails.
pub(super) fn success_in_an_outage(mut dice: Dice) -> World {
    let calendar = "CRON_TZ=UTC */10 * * * *".parse().expect("a crontab line");
    let every = if dice.pick(&[true, false]) {
        Every::Calendar(calendar)
    } else {
        Every::Interval(600 * SECOND)
    };

    let ttl = dice.pick(&[12, 30, 50]) * SECOND;
    let length = ttl + dice.span(220 * SECOND);
    let (holder_fate, latest_start) = if dice.pick(&[true, false]) {
        (Happening::LateReturn(dice.span(12 * SECOND)), None)
    } else {
        // This `--wait` ends before a standby has held back for its usual time.
        let short_wait = length + 12 * SECOND;
        (Happening::Crash, dice.pick(&[None, Some(short_wait)]))
    };

    let mut options = Options::new(ttl, Terms::default());
    options.plan.runs_once = true;
    options.longest_job = 4 * SECOND;
    options.statuses = &[0];
    options.is_ordinary = true;
    let mut world = World::new(options, dice);
    world.dice.faults_left = 0;
    world.outage_at_first_job_end = Some(OutageAtJobEnd {
        length,
        holder_fate,
    });

    for _host in 0..world.dice.pick(&[2, 3, 7]) {
        let (moment, drift) = (world.dice.span(SECOND), world.dice.pick(&DRIFTS));
        let mut start = ScheduledStart::new(every.clone(), time_of_day(moment));
        start.identity.job.host = world.runs.len().to_string();
        start.policy.latest_start = latest_start;
        let run = world.add_run(moment, drift);
        run.wanted = run.wanted.clone().with_scheduled_start(start);
    }
    world
}
