//! The advice does not affect the decision.
//!
//! Its facts in the journal do take room there, and a full journal forgets its oldest due times.
//! Only an invocation for one of those can notice that, which takes a wrong clock or several lines
//! for the key.

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::lock::Token;
use crate::records::origins::{Difference, DoubleStart, Origins};
use crate::records::variants::{Commands, Variants};
use crate::records::{CommandDifference, Job, JobIdentity, Origin};
use crate::schedule::decision::start::Trigger;
use crate::schedule::fixtures::{TestKey, at, lease, now, start_of_any_line};
use crate::schedule::{Every, ScheduledStart, SkipReason, Stage};
use crate::system::moment::HostTime;

const HOSTS: [&str; 3] = ["web-1", "web-2", "db-1"];
const COMMANDS: [&str; 3] = ["report", "report --all", "export"];
const LINES: [Option<&str>; 4] = [
    Some("0 * * * *"),
    Some("0 * * * *"),
    Some("20 * * * *"),
    None,
];

/// An invocation, and how its run would end: with a status, or with the death of its host.
#[derive(Clone, Debug)]
struct Step {
    pause: u32,
    host: usize,
    command: usize,
    line: usize,
    clock_ahead: u32,
    tries: Option<u16>,
    is_manual: bool,
    status: Option<u8>,
    /// What the advice's records hold when it comes.
    forgery: Forgery,
}

#[derive(Clone, Debug)]
struct Forgery {
    origins: Origins,
    variants: Variants,
    difference: Option<CommandDifference>,
    dropped: Vec<HostTime>,
    manual: bool,
}

impl Forgery {
    fn plant(&self, job: &mut Job) {
        job.evidence.origins = self.origins.clone();
        job.evidence.variants = self.variants.clone();
        job.evidence.command_difference = self.difference.clone();
        if let Some(record) = job.due_times.last_mut() {
            record.dropped_starts.clear();
            self.dropped
                .iter()
                .for_each(|at| record.add_dropped_start(*at));
            record.is_first_start_intended = self.manual;
        }
    }
}

/// Times and digests are drawn from those that the invocations have, so that the advice acts on
/// them.
fn time() -> impl Strategy<Value = HostTime> {
    (0..60_u32).prop_map(|third| at(third * 20))
}

fn some_start() -> impl Strategy<Value = ScheduledStart> {
    (0..HOSTS.len(), 0..COMMANDS.len()).prop_map(|(host, command)| {
        start_of_any_line(HOSTS[host], "0 * * * *", COMMANDS[command], 0)
    })
}

fn job() -> impl Strategy<Value = JobIdentity> {
    some_start().prop_map(|start| start.identity.job)
}

fn origin() -> impl Strategy<Value = Origin> {
    some_start().prop_map(|start| start.identity.origin.expect("an origin"))
}

prop_compose! {
    fn origins()(
        runner in option::of(some_start()),
        machines in vec((origin(), time(), any::<bool>()), 0..3),
        due in time(),
        other in option::of(job()),
        double_start in option::of((time(), origin(), origin(), any::<bool>())),
        out_of_tries in option::of(time()),
    ) -> Origins {
        let mut origins = Origins::default();
        if let Some(run) = runner {
            origins.begin_run(run.identity.origin, &run.identity.job, run.stamp().line);
        }
        for (origin, at, differs) in machines {
            origins.record_skipped_start(due, origin, at, if differs { Difference::OtherId } else { Difference::Slight });
        }
        if let Some(job) = other {
            origins.watch.other = Some(job);
        }
        if let Some((due, one, other, repeated)) = double_start {
            origins.double_start = Some(DoubleStart { due, commands: [one.command, other.command], repeated });
        }
        if let Some(started) = out_of_tries {
            origins.out_of_tries = Some(started);
        }
        origins
    }
}

prop_compose! {
    fn variants()(
        seen in vec((job(), time(), time()), 0..4),
        suspicion in option::of(([job(), job()], time(), time())),
    ) -> Variants {
        let mut variants = Variants::default();
        for (job, first, last) in seen {
            variants.add(Commands::Ids([job.id; 2]), first);
            variants.add(Commands::Ids([job.id; 2]), last);
        }
        if let Some((jobs, first, last)) = suspicion {
            variants.raise_suspicion(jobs.clone(), 0, first);
            variants.raise_suspicion(jobs, 0, last);
        }
        variants
    }
}

prop_compose! {
    fn forgery()(
        origins in origins(),
        variants in variants(),
        difference in option::of(([job(), job()], time(), time(), any::<bool>())),
        dropped in vec(time(), 0..3),
        manual in any::<bool>(),
    ) -> Forgery {
        let difference = difference.map(|(jobs, first, last, is_certain)| CommandDifference {
            ids: jobs.iter().map(|job| job.id).collect(),
            first,
            last,
            jobs: is_certain.then_some(jobs),
        });
        Forgery { origins, variants, difference, dropped, manual }
    }
}

prop_compose! {
    fn step()(
        pause in prop_oneof![3 => Just(0), 1 => Just(20), 2 => Just(60)],
        (host, command, line) in (0..HOSTS.len(), 0..COMMANDS.len(), 0..LINES.len()),
        clock_ahead in prop_oneof![9 => Just(0), 1 => Just(180)],
        tries in option::of(1..3_u16),
        is_manual in prop::bool::weighted(0.1),
        status in option::weighted(0.8, 0..2_u8),
        forgery in forgery(),
    ) -> Step {
        Step { pause, host, command, line, clock_ahead, tries, is_manual, status, forgery }
    }
}

/// What the decision has said about an invocation: its due time, the reason to skip it on arrival
/// and after a grant, and whether the job is overdue afterwards.
type StartDecisions = (HostTime, Option<SkipReason>, Option<SkipReason>, bool);

/// Also returns how many due times the journal had room for at each of an invocation's two
/// check-ins.
fn play(steps: &[Step], is_forged: bool) -> Vec<([usize; 2], StartDecisions)> {
    let mut key = TestKey::default();
    let mut minute = 60;
    let mut verdicts = Vec::new();
    for (token, step) in (1..).zip(steps) {
        minute += step.pause;
        if is_forged {
            key.change(now(minute), |job| step.forgery.plant(job));
        }
        let fields = LINES[step.line].unwrap_or("0 * * * *");
        let started = minute + step.clock_ahead;
        let mut start =
            start_of_any_line(HOSTS[step.host], fields, COMMANDS[step.command], started);
        if LINES[step.line].is_none() {
            start = start.rescheduled(Every::Interval(start.period()), start.started);
        }
        start.policy.tries = step.tries;
        if step.is_manual {
            start.trigger = Trigger::Terminal;
        }

        let stored = crate::records::Job::from_rows(&key.rows, now(minute));
        let on_arrival = stored.map_or(0, |state| state.due_times.len());
        let arrived = key.check_in(&start, Stage::Arriving, minute);
        let remembered = [on_arrival, key.state(minute).due_times.len()];
        let granted = key.check_in(&arrived.start, Stage::Granted(Token(token)), minute);
        if let (None, Some(status)) = (&granted.skip_reason, step.status) {
            key.check_out(&lease(token, 0), status, &granted.start, minute);
        }
        let is_overdue = key.state(minute + 30).is_overdue();
        let verdict = (
            granted.start.due_at,
            arrived.skip_reason,
            granted.skip_reason,
            is_overdue,
        );
        verdicts.push((remembered, verdict));
    }
    verdicts
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    #[ignore = "not quick: see tests/levels"]
    fn whatever_the_records_of_the_advice_hold_the_same_starts_run_the_job(
        mut steps in vec(step(), 1..25),
        line in 0..LINES.len(),
    ) {
        for step in &mut steps {
            (step.line, step.clock_ahead) = (line, 0);
        }
        for (forged, honest) in play(&steps, true).into_iter().zip(play(&steps, false)) {
            prop_assert_eq!(forged.1, honest.1);
        }
    }

    #[test]
    #[ignore = "not quick: see tests/levels"]
    fn that_holds_for_wrong_clocks_and_several_lines_until_the_journal_is_full(
        steps in vec(step(), 1..25),
    ) {
        let both = play(&steps, true).into_iter().zip(play(&steps, false));
        for (forged, honest) in both.take_while(|(forged, honest)| forged.0 == honest.0) {
            prop_assert_eq!(forged.1, honest.1);
        }
    }
}
