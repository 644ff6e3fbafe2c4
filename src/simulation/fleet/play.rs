//! Plays a story: each start is a real acquisition, and the store is checked as by monitoring.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::mistake::SUSPICION;
use super::scheduler::MINUTE;
use super::story::{BEGIN, END, Intent, Start, Story};
use crate::health::mismatch::dropped;
use crate::health::{CheckResult, Level, Overview};
use crate::lease::acquire::{
    AcquireEvent, AcquireRng, Acquisition, Refusal, Step, WaitLimit, Wanted,
};
use crate::lease::call::{Call, Reply};
use crate::lock::{Claimant, End, Ending, Entry, Grant, Kind, Now, Terms, Ttl, millis};
use crate::records::{JobIdentity, Origin};
use crate::schedule::{Due, Every};
use crate::simulation::network::failure;
use crate::simulation::world::key;
use crate::store::memory::{Memory, MemoryStore};
use crate::store::{RunContext, Store, StoreError};
use crate::system::clock::Tick;
use crate::system::moment::HostTime;

/// What people and monitoring could see. Times are true ones.
#[derive(Default)]
pub(super) struct Record {
    /// How often each intended run has happened.
    pub runs: BTreeMap<Intent, u32>,
    /// The starts that have reached the store.
    pub arrivals: Vec<i64>,
    /// What the starts have printed.
    pub mail: Vec<(i64, String)>,
    /// The lines that only voice a suspicion of two jobs. They are not in `mail`.
    pub suspicions: Vec<(i64, String)>,
    /// When monitoring has looked.
    pub checks: Vec<i64>,
    /// The first and the last due time of each gap that was shown as missed.
    pub gaps: BTreeSet<(i64, i64)>,
    /// The checks at which `dblock alert` would have had a suspicion to tell.
    pub suspected: Vec<i64>,
    /// The diagnosis at each check that found one, and whether it raised an alarm.
    pub diagnoses: Vec<(i64, String, bool)>,
}

enum FleetEvent {
    Check,
    Start(usize),
    Wake(usize, Box<Acquisition>),
    JobEnds(usize, Grant, Box<Due>),
}

struct Player<'a> {
    story: &'a Story,
    memory: Memory,
    /// By time, and then in the order of planning.
    events: BTreeMap<(i64, usize), FleetEvent>,
    planned: usize,
    record: Record,
}

pub(super) fn play(story: &Story) -> Record {
    let mut player = Player {
        story,
        memory: Memory::default(),
        events: BTreeMap::new(),
        planned: 0,
        record: Record::default(),
    };
    for (id, start) in story.starts.iter().enumerate() {
        player.plan(start.at, FleetEvent::Start(id));
    }
    // An odd step, so that the checks fall on any minute after a due time.
    for at in (BEGIN..END).step_by((story.period.min(240 * MINUTE) / 4 + 7001) as usize) {
        player.plan(at, FleetEvent::Check);
    }
    while let Some(((now, _), event)) = player.events.pop_first() {
        player.memory.now = Now {
            clock: now,
            day: now,
        };
        player.handle(event);
    }
    player.record
}

impl Player<'_> {
    fn plan(&mut self, at: i64, event: FleetEvent) {
        self.planned += 1;
        self.events.insert((at, self.planned), event);
    }

    fn now(&self) -> i64 {
        self.memory.now.day
    }

    fn tick(&self) -> Tick {
        Tick::from_boot(millis(self.now()))
    }

    fn is_store_away(&self) -> bool {
        self.story.store_away.contains(&self.now())
    }

    fn handle(&mut self, event: FleetEvent) {
        match event {
            FleetEvent::Check if self.is_store_away() => {}
            FleetEvent::Check => self.check(),
            FleetEvent::Start(id) => {
                if !self.is_store_away() {
                    self.record.arrivals.push(self.now());
                }
                let wanted = wanted(&self.story.starts[id]);
                let rng = AcquireRng::with_seed(id as u128);
                let (machine, step) = Acquisition::begin(wanted, rng, self.tick());
                self.follow(id, Box::new(machine), vec![step]);
            }
            FleetEvent::Wake(id, mut machine) => {
                let steps = machine.handle_all(vec![AcquireEvent::Timer], self.tick());
                self.follow(id, machine, steps);
            }
            // The lease outlasts any job, and the other simulation has the outages during one.
            FleetEvent::JobEnds(id, grant, due) => {
                let start = &self.story.starts[id];
                let entry = Entry {
                    status: Some(0),
                    held: millis(start.length),
                    ..Entry::new(grant, Kind::Run, claimant(start), Ending::Exited)
                };
                let end = End::Finished { succeeded: true };
                Call::FinishScheduled(due, end, Box::new(entry), RunContext::default())
                    .make(&mut MemoryStore(&mut self.memory));
                *self.record.runs.entry(start.intent).or_default() += 1;
            }
        }
    }

    /// Answers a start's calls at once, until it pauses or ends.
    fn follow(&mut self, id: usize, mut machine: Box<Acquisition>, mut steps: Vec<Step>) {
        while let Some(step) = steps.pop() {
            let reply = match step {
                Step::Ask(call) => self.serve(call),
                Step::Cancel | Step::Wait => continue,
                Step::Granted(granted) => {
                    self.serve(Call::Forget(key(), Vec::from_iter(granted.waiter)));
                    let due = machine.due().cloned().expect("a due time");
                    let end = self.now() + self.story.starts[id].length;
                    return self.plan(end, FleetEvent::JobEnds(id, granted.grant, Box::new(due)));
                }
                Step::End(refusal) => {
                    if let Some(line) = mail(&machine, refusal) {
                        self.print(line);
                    }
                    return;
                }
            };
            let answer = AcquireEvent::Answer(self.tick(), reply);
            steps = machine.handle_all(vec![answer], self.tick());
        }
        let pause = machine.wake_at().expect("a timer") - self.tick();
        let at = self.now() + 1 + pause.as_millis() as i64;
        self.plan(at, FleetEvent::Wake(id, machine));
    }

    fn print(&mut self, line: String) {
        let now = self.now();
        if line.contains(SUSPICION) {
            self.record.suspicions.push((now, line));
        } else {
            self.record.mail.push((now, line));
        }
    }

    fn serve(&mut self, call: Call) -> Reply {
        if self.is_store_away() {
            return failure(&call, StoreError::Unreachable("away".to_owned()));
        }
        call.make(&mut MemoryStore(&mut self.memory))
    }

    /// Does what `dblock status --check` does.
    fn check(&mut self) {
        self.record.checks.push(self.now());
        let now = HostTime::from_unix_millis(self.now());
        let mut store = MemoryStore(&mut self.memory);
        let rows = store.holders(None).expect("rows");
        let mut overview = Overview::of_lock_table(rows, store.logbooks(None).expect("schedules"));
        overview.now = now;
        for schedule in &overview.schedules {
            if schedule.advice().suspicion().is_some() {
                self.record.suspected.push(schedule.job.now.unix_millis());
            }
            if let Some(gap) = schedule.missed() {
                let gap = (gap.first.unix_millis(), gap.last.unix_millis());
                self.record.gaps.insert(gap);
            }
        }
        overview.judge();
        let mut result = CheckResult::default();
        result.add_troubles(&overview, None);
        if let Some(diagnosis) = overview.diagnoses.get(&key()) {
            let is_alarm = result.level() > Level::Ok;
            let diagnoses = &mut self.record.diagnoses;
            diagnoses.push((overview.now.unix_millis(), diagnosis.to_string(), is_alarm));
        }
    }
}

/// Returns what a start that ran nothing would print.
fn mail(machine: &Acquisition, refusal: Refusal) -> Option<String> {
    let Refusal::Skipped(skip_reason, rows) = refusal else {
        return Some(format!("did not run here: {refusal:?}"));
    };
    let due = machine.due()?;
    dropped(
        &key(),
        due,
        &skip_reason,
        &rows,
        machine.remarks(),
        due.started,
    )
}

fn claimant(start: &Start) -> Claimant {
    Claimant {
        host: start.line.host.name.clone(),
        command: start.command.clone(),
        ..Claimant::default()
    }
    .fitted()
}

fn wanted(start: &Start) -> Wanted {
    let line = &start.line;
    let every = match humantime::parse_duration(&line.every) {
        Ok(length) => Every::Interval(length),
        Err(_) => Every::Calendar(line.every.parse().expect("a calendar")),
    };
    let mut due = Due::new(every, start.at + line.clock);
    due.policy.grace = line.grace;
    let who = claimant(start);
    due.identity.job = JobIdentity::new(&who, &who.command, None);
    let (host, command) = (&line.host, &start.command);
    due.identity.origin = Some(Origin::new(&host.name, &host.machine, command, None));
    let wanted = Wanted {
        key: key(),
        ttl: Ttl::new(Duration::from_secs(60)).expect("a TTL"),
        terms: Terms::default(),
        due: None,
        condition: None,
        outers: Vec::new(),
        slot: None,
        kind: Kind::Run,
        claimant: claimant(start),
        wait_limit: WaitLimit::None,
        time_limit: None,
        outwaits_settling: false,
        contact: Duration::from_secs(5),
    };
    wanted.scheduled(due.in_one_of(&line.zones))
}
