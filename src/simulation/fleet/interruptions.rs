//! Nights of a job whose runs are interrupted, on hosts of this version and of 0.2.2. The real rules
//! decide each start, and what `dblock alert` sends.

use std::time::Duration;

use fastrand::Rng;

use super::alert_host::{AlertHost, Delivery};
use crate::alert::Notification;
use crate::health::{AlertSeverity, Overview};
use crate::lease::call::Call;
use crate::lock::{
    Claimant, End, Ending, Entry, Grant, Kind, Now, Owner, REPEATS_SLOT, Request, Terms, Ttl,
};
use crate::records::JobIdentity;
use crate::schedule::{CheckIn, CheckedIn, Course, Due, Every, Stage};
use crate::simulation::setting;
use crate::simulation::world::key;
use crate::store::memory::{Memory, MemoryStore};
use crate::store::{Acquired, RunContext, Store};
use crate::system::moment::HostTime;

const MINUTE: i64 = 60_000;
const DAY: i64 = 1440 * MINUTE;
const NIGHTS: i64 = 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Limit {
    None,
    Tries(u16),
    AtMostOnce,
}

/// What becomes of a start that is granted the key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Succeeds,
    Fails,
    CannotBeExecuted,
    Shutdown,
    /// Its host dies, or it loses the store for the rest of its lease.
    FallsSilent,
    /// The same, after its check-in and before its job begins.
    FallsSilentEarly,
    IsRevoked,
}

const FATES: [Fate; 9] = [
    Fate::Succeeds,
    Fate::Succeeds,
    Fate::Succeeds,
    Fate::Fails,
    Fate::CannotBeExecuted,
    Fate::Shutdown,
    Fate::FallsSilent,
    Fate::FallsSilentEarly,
    Fate::IsRevoked,
];

/// A job that has begun.
#[derive(Clone, Copy, Debug)]
struct Run {
    fate: Fate,
    is_on_old_host: bool,
}

#[derive(Default)]
struct Night {
    runs: Vec<Run>,
    is_restart_sent: bool,
}

struct Fleet {
    rng: Rng,
    limit: Limit,
    /// How many of the four hosts have version 0.2.2.
    old_hosts: usize,
    memory: Memory,
    alert_host: AlertHost,
    /// Whether the recipient has had a critical message, and no recovery since.
    has_incident: bool,
    night: Night,
}

#[test]
fn each_due_time_has_one_success_or_a_message() {
    let first_seed = setting("SEED", 0);
    let mut restarts = 0;
    for seed in first_seed..first_seed + setting("FLEETS", 40) {
        let kinds = [Limit::None, Limit::Tries(1), Limit::Tries(2)].into_iter();
        let fleets = kinds.flat_map(|limit| [(limit, 0), (limit, 2)]);
        // An older host refuses this option.
        for (limit, old_hosts) in fleets.chain([(Limit::AtMostOnce, 0)]) {
            let mut fleet = Fleet {
                rng: Rng::with_seed(seed),
                limit,
                old_hosts,
                memory: Memory::default(),
                alert_host: AlertHost::new("recipient"),
                has_incident: false,
                night: Night::default(),
            };
            for night in 0..NIGHTS {
                fleet.play_night(night);
                let runs = &fleet.night.runs;
                if let Err(rule) = fleet.judge() {
                    panic!(
                        "seed {seed}, {limit:?}, {old_hosts} old hosts, night {night}: {rule}: {runs:?}"
                    );
                }
                restarts += usize::from(fleet.night.is_restart_sent);
            }
        }
    }
    println!("{restarts} restarts were sent");
    assert!(restarts > 0);
}

impl Fleet {
    fn play_night(&mut self, night: i64) {
        self.night = Night::default();
        let due_at = (20_000 + night) * DAY;
        self.memory.now = Now {
            clock: due_at,
            day: due_at,
        };
        let mut hosts = [0, 1, 2, 3];
        if night == 0 {
            // Only a host of this version records that the line limits its tries.
            self.start(3, due_at, Fate::Succeeds);
        }
        self.rng.shuffle(&mut hosts);
        let is_store_unavailable = self.rng.u8(..15) == 0;
        for host in hosts.into_iter().filter(|_| !is_store_unavailable) {
            let fate = FATES[self.rng.usize(..FATES.len())];
            self.start(host, due_at, fate);
            self.pass(2 * MINUTE);
            if self.rng.bool() {
                self.alert();
            }
        }
        self.pass(120 * MINUTE);
        self.alert();
    }

    fn judge(&self) -> Result<(), &'static str> {
        let runs = &self.night.runs;
        let successes = runs.iter().filter(|run| run.fate == Fate::Succeeds).count();
        let was_interrupted = |run: &Run| !matches!(run.fate, Fate::Succeeds | Fate::Fails);
        let is_restart = |pair: &[Run]| {
            // An older host records its own interruption as an end, which only a newer one that
            // takes over can tell from a failure. It records a shutdown as a failure outright.
            let has_left_trace = !pair[0].is_on_old_host || pair[0].fate == Fate::FallsSilent;
            was_interrupted(&pair[0]) && has_left_trace
        };
        let was_restarted = runs.windows(2).any(is_restart);
        match self.limit {
            _ if successes > 1 => Err("it succeeded twice"),
            _ if successes == 0 && !self.has_incident => Err("a due time was lost in silence"),
            Limit::AtMostOnce if runs.len() > 1 => Err("it was started twice"),
            Limit::Tries(_) if was_restarted && !self.night.is_restart_sent => {
                Err("nobody was notified of a second start")
            }
            Limit::None | Limit::AtMostOnce if self.night.is_restart_sent => {
                Err("a needless message")
            }
            Limit::Tries(tries) if self.old_hosts == 0 && runs.len() > usize::from(tries) + 1 => {
                Err("too many runs")
            }
            _ => Ok(()),
        }
    }

    fn pass(&mut self, millis: i64) {
        self.memory.now.clock += millis;
        self.memory.now.day += millis;
    }

    /// Calls the store. An older host neither reads nor writes the record of repeats.
    fn call<T>(&mut self, is_old: bool, call: impl FnOnce(&mut dyn Store) -> T) -> T {
        let rows = self.memory.keys.entry(key()).or_default();
        let hidden = is_old.then(|| rows.remove(&REPEATS_SLOT));
        let answer = call(&mut MemoryStore(&mut self.memory));
        if let Some(row) = hidden {
            let rows = self.memory.keys.entry(key()).or_default();
            rows.remove(&REPEATS_SLOT);
            rows.extend(row.map(|row| (REPEATS_SLOT, row)));
        }
        answer
    }

    fn check_in(&mut self, is_old: bool, due: Due, stage: Stage) -> CheckedIn {
        let call = CheckIn {
            key: key(),
            waited: HostTime::from_unix_millis(self.memory.now.day).since(due.started),
            due,
            stage,
        };
        let state = self.call(is_old, |store| store.check_in(&call));
        *state.expect("a state").answer.expect("an answer")
    }

    /// Plays the start of one host, from the moment at which the key is free.
    fn start(&mut self, host: usize, due_at: i64, fate: Fate) {
        let is_old = host < self.old_hosts;
        let who = Claimant {
            host: format!("web-{host}"),
            ..Claimant::default()
        };
        let calendar = "CRON_TZ=UTC 0 0 * * *".parse().expect("a calendar");
        let mut due = Due::new(Every::Calendar(calendar), due_at);
        due.identity.id = self.rng.i64(0..i64::from(u32::MAX));
        due.identity.job = JobIdentity::new(&who, "report", None);
        match self.limit {
            Limit::None => {}
            Limit::Tries(tries) => due.policy.tries = Some(tries),
            Limit::AtMostOnce => due.policy.at_most_once = true,
        }
        let due = self.check_in(is_old, due, Stage::Arriving).due;
        let grant = self.acquire(&who);
        let answer = self.check_in(is_old, due, Stage::Granted(grant.token));
        if answer.skip_reason.is_some() {
            let released = self.call(is_old, |store| store.release(&grant, End::Dropped, None));
            return released.map(drop).expect("a release");
        }
        if !matches!(fate, Fate::CannotBeExecuted | Fate::FallsSilentEarly) {
            self.night.runs.push(Run {
                fate,
                is_on_old_host: is_old,
            });
        }
        self.pass(1000);
        self.finish(
            is_old,
            answer.due,
            Entry::new(grant, Kind::Run, who, Ending::Exited),
            fate,
        );
    }

    fn acquire(&mut self, who: &Claimant) -> Grant {
        let request = Request {
            key: key(),
            slot: 0,
            ttl: Ttl::new(Duration::from_secs(30)).expect("a TTL"),
            terms: Terms::default(),
            owner: Owner::generate(),
            former: Vec::new(),
            yields: false,
            kind: Kind::Run,
            claimant: who.clone(),
        };
        match self.call(false, |store| store.acquire(&request)) {
            Ok(Acquired::Granted(grant)) => grant,
            other => panic!("{other:?}"),
        }
    }

    fn finish(&mut self, is_old: bool, mut due: Due, mut entry: Entry, fate: Fate) {
        (entry.ending, entry.status, due.course) = match fate {
            Fate::FallsSilent | Fate::FallsSilentEarly => return,
            Fate::Succeeds => (Ending::Exited, Some(0), Course::Finished),
            Fate::Fails => (Ending::Exited, Some(1), Course::Finished),
            Fate::CannotBeExecuted => (Ending::NotStarted, Some(127), Course::NeverBegan),
            Fate::Shutdown => (Ending::Signaled, None, Course::Interrupted),
            Fate::IsRevoked => (Ending::Revoked, Some(76), Course::Interrupted),
        };
        if is_old {
            due.course = Course::Finished;
        }
        let end = End::Finished {
            succeeded: entry.succeeded(),
        };
        let call =
            Call::FinishScheduled(Box::new(due), end, Box::new(entry), RunContext::default());
        self.call(is_old, |store| call.make(store));
    }

    fn alert(&mut self) {
        let now = self.memory.now;
        let mut store = MemoryStore(&mut self.memory);
        let mut overview = Overview {
            now: HostTime::from_unix_millis(now.day),
            rows: store.holders(None).expect("rows"),
            schedules: store.logbooks(None).expect("schedules"),
            ..Overview::default()
        };
        overview.judge();
        let mut receive = |notification: &Notification| {
            self.night.is_restart_sent |= matches!(notification, Notification::Restarted { .. });
            self.has_incident |= notification.severity() == AlertSeverity::Critical;
            self.has_incident &= !matches!(notification, Notification::Recovered { .. });
        };
        self.alert_host.play_round(
            &mut self.memory,
            Some(&overview),
            Delivery::Succeeds,
            &mut receive,
        );
    }
}
