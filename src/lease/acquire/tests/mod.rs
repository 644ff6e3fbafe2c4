//! Fixtures for the tests of the acquisition.

mod failures;
mod grants;
mod pauses;
mod waiting;

use super::*;
use crate::lock::{Claimant, Key, Kind, State, Terms, Token, Ttl};
use crate::schedule::ScheduledStart;
use crate::store::queue::QueueStep;

const SECOND: Duration = Duration::from_secs(1);

fn wanted(wait_limit: WaitLimit) -> AcquireParams {
    AcquireParams {
        key: Key::new("k").expect("a key"),
        ttl: Ttl::new(30 * SECOND).expect("a TTL"),
        terms: Terms::default(),
        scheduled_start: None,
        condition: None,
        outers: Vec::new(),
        slot: None,
        kind: Kind::Run,
        claimant: Claimant::default(),
        wait_limit,
        time_limit: None,
        may_shorten_ttl: false,
        outwaits_settling: wait_limit == WaitLimit::None,
        outwaits_outage: false,
        connect_timeout: 5 * SECOND,
    }
}

fn at(millis: u64) -> Tick {
    Tick::from_boot(Duration::from_millis(millis))
}

fn begin(wait_limit: WaitLimit) -> (Acquisition, Request) {
    let (machine, step) = Acquisition::begin(wanted(wait_limit), AcquireRng::with_seed(7), at(0));
    (machine, request(step))
}

fn request(step: Step) -> Request {
    match step {
        Step::Ask(Call::Acquire(request)) => request,
        other => panic!("not an attempt to acquire: {other:?}"),
    }
}

fn row(owner: &Owner, remaining: Duration) -> Holder {
    Holder {
        grant: Grant {
            key: Key::new("k").expect("a key"),
            slot: 0,
            owner: owner.clone(),
            token: Token(1),
        },
        state: if remaining.is_zero() {
            State::Expired
        } else {
            State::Held
        },
        kind: Kind::Run,
        slots: 1,
        claimant: Claimant::default(),
        acquired_at: None,
        held: Duration::ZERO,
        remaining,
        ttl: 30 * SECOND,
        renewals: 0,
        revocation: None,
    }
}

fn busy(remaining: Duration) -> Reply {
    Reply::Acquired(Ok(Acquired::Busy(vec![row(&Owner::generate(), remaining)])))
}

fn looked_busy(remaining: Duration) -> Reply {
    Reply::Looked(Ok(vec![row(&Owner::generate(), remaining)]))
}

fn lost_reply() -> Reply {
    Reply::Acquired(Err(StoreError::Unavailable("gone".into())))
}

fn granted(request: &Request) -> Reply {
    Reply::Acquired(Ok(Acquired::Granted(Grant {
        key: request.key.clone(),
        slot: 0,
        owner: request.owner.clone(),
        token: Token(9),
    })))
}

/// Answers a wait request like a store without a queue.
fn queueless(machine: &mut Acquisition, step: Step, now: Tick) -> Step {
    assert!(matches!(step, Step::Ask(Call::Wait(..))), "{step:?}");
    machine.on_reply(
        now,
        Reply::Queued(Ok(QueueStep::Unordered {
            place: None,
            must_poll: true,
        })),
        now,
    )
}

/// Answers a wait request like a lock file that has been written to.
fn woken(ahead: u64) -> Reply {
    let place = Some(Place {
        ahead,
        waiting: ahead + 1,
    });
    Reply::Queued(Ok(QueueStep::Unordered {
        place,
        must_poll: false,
    }))
}

fn beside(state: State, slot: u16, slots: u16) -> Holder {
    let mut row = row(&Owner::generate(), SECOND);
    row.state = state;
    row.grant.slot = slot;
    row.slots = slots;
    row
}

fn with_terms(wait_limit: WaitLimit, terms: Terms) -> (Acquisition, Request) {
    let mut wanted = wanted(wait_limit);
    wanted.terms = terms;
    let random = AcquireRng::with_seed(7);
    let (machine, step) = Acquisition::begin(wanted, random, at(0));
    (machine, request(step))
}

fn slots(slots: u16) -> Terms {
    Terms {
        slots,
        ..Terms::default()
    }
}

/// Answers with a grant that must not be used, and gives it back.
fn contested(machine: &mut Acquisition, request: &Request, rows: Vec<Holder>) -> Step {
    let Reply::Acquired(Ok(Acquired::Granted(grant))) = granted(request) else {
        panic!("granted");
    };
    let reply = Reply::Acquired(Ok(Acquired::Contested(grant.clone(), rows)));
    let step = machine.on_reply(at(0), reply, at(1));
    assert!(
        matches!(&step, Step::Ask(Call::Release(back, End::Dropped, None)) if *back == grant),
        "{step:?}"
    );
    machine.on_reply(
        at(1),
        Reply::Released(Ok(crate::store::Released::Released)),
        at(2),
    )
}
