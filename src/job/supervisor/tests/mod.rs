//! Fixtures for the tests of the supervisor.

mod kill_mode;
mod lifecycle;
mod loss;
mod processes;
mod properties;
mod signals;

use super::*;
use crate::job::outcome::AcceptedStatuses;
use crate::lease::Timeline;
use crate::lease::call::Reply;
use crate::lease::hold::LeasePlan;
use crate::lock::{Revocation, Ttl};
use crate::store::{End, Released, Renewed, StoreError};

impl Supervisor {
    /// A wake-up with a single event.
    fn step(&mut self, event: Event, now: Tick) -> Vec<Action> {
        self.handle_all(vec![event], now)
    }
}

/// A TTL of 12 s: renewal after 4 s, TERM at 8.4 s, KILL at 11.4 s.
fn line() -> Timeline {
    let ttl = Ttl::new(Duration::from_secs(12)).expect("a TTL");
    Timeline::new(ttl, None).expect("fits")
}

fn at(millis: u64) -> Tick {
    Tick::from_boot(Duration::from_millis(1_000_000 + millis))
}

/// The release after a success, after a failure, and for a job that never ran.
const SUCCEEDED: Action = Action::Release(End::Finished { succeeded: true });
const FAILED: Action = Action::Release(End::Finished { succeeded: false });
const DROPPED: Action = Action::Release(End::Dropped);

fn plan(timeout: Option<Duration>, leftovers: Leftovers) -> RunPlan {
    RunPlan {
        accepted: AcceptedStatuses::default(),
        runs_once: false,
        lease: LeasePlan {
            timeline: line(),
            delays_after_loss: false,
        },
        kill_after: line().grace(),
        kill_mode: KillMode::All,
        timeout,
        leftovers,
    }
}

fn begin(timeout: Option<Duration>, now: u64) -> (Supervisor, Vec<Action>) {
    Supervisor::begin(plan(timeout, Leftovers::Wait), at(0), at(now))
}

/// A job under way whose deadline is 11.4 s.
fn running_with(leftovers: Leftovers) -> Supervisor {
    let (mut machine, first) = Supervisor::begin(plan(None, leftovers), at(0), at(10));
    assert_eq!(first, [Action::Start(at(11_400))]);
    assert_eq!(machine.step(Event::Started, at(20)), []);
    machine
}

fn running() -> Supervisor {
    running_with(Leftovers::Wait)
}

const TREE: Action = Action::Kill(Scope::Tree);

fn unavailable() -> StoreError {
    StoreError::Unavailable("cut".into())
}

fn extended(sent: u64) -> Event {
    Event::Answer(at(sent), Reply::Renewed(Ok(Renewed::Extended)))
}

fn failed(sent: u64) -> Event {
    Event::Answer(at(sent), Reply::Renewed(Err(unavailable())))
}

fn lost(sent: u64) -> Event {
    Event::Answer(at(sent), Reply::Renewed(Ok(Renewed::Lost(Vec::new()))))
}

fn released(answer: Result<Released, StoreError>) -> Event {
    Event::Answer(at(0), Reply::Released(answer))
}

/// Filters out messages and deadline extensions.
fn effects(actions: Vec<Action>) -> Vec<Action> {
    actions
        .into_iter()
        .filter(|action| !matches!(action, Action::Say(_) | Action::Extend(_)))
        .collect()
}

fn revocation() -> Revocation {
    Revocation {
        by: "an operator".to_owned(),
        reason: None,
    }
}

fn revoked(sent: u64) -> Event {
    Event::Answer(at(sent), Reply::Renewed(Ok(Renewed::Revoked(revocation()))))
}
