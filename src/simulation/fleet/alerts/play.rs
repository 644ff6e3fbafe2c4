//! Plays a plan against the real rules of schedules, and lets `dblock alert` run every five minutes.

use std::time::Duration;

use fastrand::Rng;

use super::plan::{DAY, Incident, Mishap, Plan};
use super::recipient::Recipient;
use crate::health::{Overview, Past, RUNS};
use crate::lease::call::Call;
use crate::lock::{
    Claimant, End, Ending, Entry, Grant, Kind, Now, Owner, Request, Terms, Ttl, millis,
};
use crate::schedule::{self, CheckIn, CheckedIn, Due, Every, Stage};
use crate::simulation::fleet::alert_host::Delivery;
use crate::simulation::world::key;
use crate::store::memory::{Memory, MemoryStore};
use crate::store::{Acquired, Revive, RunContext, Store};
use crate::system::moment::{HostTime, StoreTime};

/// A midnight in UTC.
const BEGIN: i64 = 20_000 * 86_400_000;
const ALERT_EVERY: u32 = 5;

/// What has happened, and what four recipients were sent about it.
pub(super) struct Outcome {
    /// The due times without a success.
    pub lost: Vec<u32>,
    /// The starts that were blocked, and have said so to cron.
    pub mail: Vec<u32>,
    pub current: Recipient,
    /// Its command fails for hours at a time.
    pub unreliable: Recipient,
    pub earlier: Recipient,
    /// Hosts of both versions notify it.
    pub mixed: Recipient,
}

struct Run {
    grant: Grant,
    due: Due,
    began: i64,
    ends: i64,
    status: u8,
}

struct Player<'a> {
    plan: &'a Plan,
    rng: Rng,
    memory: Memory,
    run: Option<Run>,
    history: Vec<Entry>,
    successes: Vec<Entry>,
    refused_at: Option<StoreTime>,
    is_retired: bool,
    outcome: Outcome,
}

pub(super) fn play(plan: &Plan) -> Outcome {
    let mut player = Player {
        plan,
        rng: Rng::with_seed(plan.seed),
        memory: Memory::default(),
        run: None,
        history: Vec::new(),
        successes: Vec::new(),
        refused_at: None,
        is_retired: false,
        outcome: Outcome {
            lost: Vec::new(),
            mail: Vec::new(),
            current: Recipient::new("current"),
            unreliable: Recipient::new("unreliable"),
            earlier: Recipient::new("earlier"),
            mixed: Recipient::new("mixed"),
        },
    };
    for minute in 0..plan.minutes {
        player.play_minute(minute);
    }
    player.outcome
}

fn time(minute: u32, second: i64) -> i64 {
    BEGIN + i64::from(minute) * 60_000 + second * 1000
}

fn ttl() -> Ttl {
    Ttl::new(Duration::from_secs(600)).expect("a TTL")
}

fn claimant() -> Claimant {
    Claimant {
        host: "web-1".to_owned(),
        ..Claimant::default()
    }
}

impl Player<'_> {
    fn store(&mut self) -> MemoryStore<&mut Memory> {
        MemoryStore(&mut self.memory)
    }

    fn play_minute(&mut self, minute: u32) {
        self.advance_to(time(minute, 0));
        self.operate(minute);
        let incident = self.plan.incident_at(minute);
        if minute.is_multiple_of(self.plan.period) && !self.is_retired {
            self.advance_to(time(minute, 1));
            if !self.start(minute, incident) {
                self.outcome.lost.push(minute);
            }
        }
        let is_store_unavailable =
            incident.is_some_and(|it| it.mishap == Mishap::StoreIsUnavailable);
        if minute.is_multiple_of(ALERT_EVERY) && is_store_unavailable {
            self.alert(None, minute);
        } else if minute.is_multiple_of(ALERT_EVERY) {
            let second = if self.plan.alert_meets_job { 2 } else { 30 };
            self.advance_to(time(minute, second));
            let overview = self.read_overview();
            self.alert(Some(&overview), minute);
        }
    }

    /// Lets time pass, in which the run renews its lease or ends.
    fn advance_to(&mut self, time: i64) {
        if let Some(run) = self.run.take_if(|run| run.ends <= time) {
            self.set_clock(run.ends);
            self.finish(run);
        }
        self.set_clock(time);
        if let Some(grant) = self.run.as_ref().map(|run| run.grant.clone()) {
            self.store()
                .renew(&grant, ttl(), Revive::Refused)
                .expect("a renewal");
        }
    }

    fn set_clock(&mut self, time: i64) {
        self.memory.now = Now {
            clock: time,
            day: time,
        };
    }

    /// Does what a person does at the beginning or at the end of an incident.
    fn operate(&mut self, minute: u32) {
        for Incident { mishap, minutes } in &self.plan.incidents {
            let length = Duration::from_secs(60) * (minutes.end - minutes.start);
            let mut store = MemoryStore(&mut self.memory);
            let done = match (mishap, minute == minutes.start, minute == minutes.end) {
                (Mishap::Maintenance { .. }, true, _) => {
                    store.block(&key(), Some(length), &claimant())
                }
                (Mishap::BlockWithoutEnd, true, _) => store.block(&key(), None, &claimant()),
                (Mishap::BlockWithoutEnd, _, true) => store.unblock(&key()).map(drop),
                (Mishap::FailsAndIsRetired, _, true) => {
                    self.is_retired = true;
                    let last = self.history.last().expect("a run");
                    self.history
                        .push(Entry::retirement(&last.grant, claimant()));
                    store.retire(&key()).map(drop)
                }
                _ => continue,
            };
            done.and_then(|()| store.amend(&key(), &schedule::note_block))
                .expect("a store");
        }
    }

    /// Starts the job, and returns whether its due time will have a success.
    fn start(&mut self, minute: u32, incident: Option<&Incident>) -> bool {
        if let Some(
            Mishap::CronStops
            | Mishap::StoreIsUnavailable
            | Mishap::Maintenance { stops_cron: true },
        ) = incident.map(|incident| incident.mishap)
        {
            return false;
        }
        let now = self.memory.now.day;
        let calendar = format!("CRON_TZ=UTC {}", self.plan.cron_fields());
        let mut due = Due::new(Every::Calendar(calendar.parse().expect("a calendar")), now);
        due.policy.grace = self
            .plan
            .grace
            .map(|minutes| Duration::from_secs(60) * minutes);
        let due = self.check_in(due, Stage::Arriving).due;
        let request = Request {
            key: key(),
            slot: 0,
            ttl: ttl(),
            terms: Terms::default(),
            owner: Owner::generate(),
            former: Vec::new(),
            yields: false,
            kind: Kind::Run,
            claimant: claimant(),
        };
        let is_blocked = incident.is_some_and(|incident| {
            matches!(
                incident.mishap,
                Mishap::Maintenance { .. } | Mishap::BlockWithoutEnd
            )
        });
        if is_blocked || self.run.is_some() {
            self.refused_at = Some(StoreTime::from_unix_millis(now));
            if !self
                .check_in(due, Stage::Refused)
                .remarks
                .is_obstacle_reported
                && is_blocked
            {
                self.outcome.mail.push(minute);
            }
            return false;
        }
        let Ok(Acquired::Granted(grant)) = self.store().acquire(&request) else {
            panic!("the key is not free");
        };
        let due = self.check_in(due, Stage::Granted(grant.token)).due;
        let (ends, status) = self.course_of_run(minute, incident);
        self.run = Some(Run {
            grant,
            due,
            began: now,
            ends,
            status,
        });
        status == 0
    }

    /// Returns when a run ends, and its exit status.
    fn course_of_run(&mut self, minute: u32, incident: Option<&Incident>) -> (i64, u8) {
        let is_slow = self.plan.has_slow_day && (minute / DAY).is_multiple_of(7);
        let end = time(minute + if is_slow { 40 } else { 0 }, 10);
        let Some(Incident { mishap, minutes }) = incident else {
            return (end, 0);
        };
        let fails = match mishap {
            Mishap::Hangs => return (time(minutes.end, -1), 1),
            Mishap::FailsEvery(runs) => {
                ((minute - minutes.start) / self.plan.period).is_multiple_of(*runs)
            }
            Mishap::FailsAtRandom => self.rng.u8(..3) == 0,
            _ => true,
        };
        (end, fails.into())
    }

    fn check_in(&mut self, due: Due, stage: Stage) -> CheckedIn {
        let call = CheckIn {
            key: key(),
            due,
            waited: Duration::ZERO,
            stage,
        };
        let state = self.store().check_in(&call).expect("a state");
        *state.answer.expect("an answer")
    }

    fn finish(&mut self, run: Run) {
        let entry = Entry {
            status: Some(run.status),
            held: millis(run.ends - run.began),
            ended_at: Some(run.ends),
            ..Entry::new(run.grant, Kind::Run, claimant(), Ending::Exited)
        };
        let succeeded = entry.succeeded();
        let end = End::Finished { succeeded };
        Call::FinishScheduled(
            Box::new(run.due),
            end,
            Box::new(entry.clone()),
            RunContext::default(),
        )
        .make(&mut self.store());
        if succeeded {
            self.successes.push(entry.clone());
        }
        self.history.push(entry);
    }

    fn alert(&mut self, overview: Option<&Overview>, minute: u32) {
        use Delivery::{Fails, IsOvertaken, Succeeds};
        let is_current_first = overview.is_none() || self.rng.bool();
        let is_down = Recipient::is_down_at(minute);
        let outcome = &mut self.outcome;
        for (recipient, delivery) in [
            (&mut outcome.current, Succeeds),
            (&mut outcome.earlier, IsOvertaken),
            (
                &mut outcome.mixed,
                if is_current_first {
                    Succeeds
                } else {
                    IsOvertaken
                },
            ),
            (
                &mut outcome.unreliable,
                if is_down { Fails } else { Succeeds },
            ),
        ] {
            recipient.alert(&mut self.memory, overview, delivery, minute);
        }
    }

    fn read_overview(&mut self) -> Overview {
        let rows = self.store().holders(None).expect("rows");
        let schedules = self.store().logbooks(None).expect("schedules");
        let mut overview = Overview::of_lock_table(rows, schedules);
        overview.now = HostTime::from_unix_millis(self.memory.now.day);
        if self.plan.has_history {
            let past = Past {
                refused_at: self.refused_at,
                ..Past::of(last_runs(&self.history), last_runs(&self.successes))
            };
            overview.pasts.insert(key(), past);
        }
        overview.judge();
        overview
    }
}

fn last_runs(entries: &[Entry]) -> &[Entry] {
    &entries[entries.len().saturating_sub(RUNS as usize)..]
}
