//! The store on a server in memory, whose clock and faults the tests control.

mod records;
mod refusals;

use std::collections::BTreeMap;
use std::slice;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use super::contract::{
    Cell, CellChange, CellName, ChangeOutcome, Countdown, KvBackend, Mutation, Snapshot,
};
use super::quorum::Quorum;
use super::store::KvStore;
use crate::lock::{
    Claimant, Entry, Grant, Key, Kind, LEDGER_SLOTS, Owner, Request, Revocation, State, Terms, Ttl,
    Waiter,
};
use crate::store::contract::{Admin, Amendment, Locks, Records, Waiters};
use crate::store::net::Dialer;
use crate::store::queue::{LookPlan, QueueStore};
use crate::store::{
    Acquired, Backend, End, Finding, Released, Renewed, Revive, StoreError, WAITER_FORGOTTEN,
};

/// What goes wrong with the next exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum InjectedFault {
    /// The request does not arrive.
    Unheard,
    /// The answer does not arrive.
    Unanswered,
    /// The request is not carried out, but the answer says that it was.
    Ignored,
}

/// A server in memory.
#[derive(Debug, Default)]
struct FakeServer {
    now: i64,
    counter: u64,
    closed_until: i64,
    /// Whether the server counts leases by itself, and none is over.
    live: bool,
    keys: BTreeMap<String, Vec<Cell>>,
    faults: Vec<Option<InjectedFault>>,
    exchanges: u32,
    has_lost_its_replicas: bool,
}

#[derive(Clone, Debug, Default)]
struct FakeBackend(Arc<Mutex<FakeServer>>);

impl FakeBackend {
    fn server(&self) -> MutexGuard<'_, FakeServer> {
        self.0.lock().expect("no panic")
    }

    fn open(&self) -> KvStore<Self> {
        KvStore::new(self.clone())
    }

    fn pass(&self, seconds: i64) {
        self.server().now += 1000 * seconds;
    }

    /// Makes the next exchanges fail in these ways.
    fn fail(&self, faults: &[Option<InjectedFault>]) {
        self.server().faults = faults.iter().rev().copied().collect();
    }

    /// Returns the number of exchanges since the last call.
    fn exchanges(&self) -> u32 {
        std::mem::take(&mut self.server().exchanges)
    }
}

impl FakeServer {
    fn seen(&self, key: &str) -> Snapshot {
        let cells = self.keys.get(key).into_iter().flatten().cloned();
        let live = |cell| Cell {
            timer: self.live.then(Countdown::default),
            ..cell
        };
        Snapshot {
            closed: crate::lock::millis(self.closed_until - self.now),
            ..Snapshot::new(
                Key::from_store(key.to_owned()),
                self.now,
                cells.map(live).collect(),
            )
        }
    }

    fn fits(&self, key: &str, changes: &[CellChange]) -> bool {
        let snapshot = self.seen(key);
        changes.iter().all(|change| {
            let cell = snapshot.cells.iter().find(|cell| cell.name == change.name);
            let is_closed = !snapshot.closed.is_zero();
            cell.map(|cell| cell.version) == change.expected
                && match change.to {
                    Mutation::Granted(_) => !is_closed,
                    Mutation::Restored(..) => is_closed || cell.is_some() || change.keep.is_none(),
                    _ => true,
                }
        })
    }

    fn make(&mut self, key: &str, change: &CellChange) {
        let lost = match &change.to {
            Mutation::Restored(_, mark, _) => *mark,
            _ => 0,
        };
        self.counter = lost.max(self.counter + 1);
        let (now, next) = (self.now, self.counter);
        let cells = self.keys.entry(key.to_owned()).or_default();
        let old = cells.iter().position(|cell| cell.name == change.name);
        let old = old.map(|place| cells.remove(place));
        let cell = |text: &String, mark, made_at, renewed_at| Cell {
            name: change.name.clone(),
            text: text.clone(),
            mark,
            version: next,
            made_at,
            renewed_at,
            timer: None,
            stored: Vec::new(),
        };
        let old = old.map_or((next, now, now), |old| {
            (old.mark, old.made_at, old.renewed_at)
        });
        cells.extend(match &change.to {
            Mutation::Granted(text) | Mutation::New(text) => Some(cell(text, next, now, now)),
            Mutation::Renewed(text) => Some(cell(text, old.0, old.1, now)),
            Mutation::Rewritten(text) => Some(cell(text, old.0, old.1, old.2)),
            Mutation::Restored(text, mark, made_at) => Some(cell(text, *mark, *made_at, now)),
            Mutation::Removed => None,
        });
    }
}

impl KvBackend for FakeBackend {
    fn dialer(&self) -> Option<&Dialer> {
        None
    }

    fn dialer_mut(&mut self) -> Option<&mut Dialer> {
        None
    }

    fn change(
        &mut self,
        old: &Snapshot,
        changes: &[CellChange],
    ) -> Result<ChangeOutcome, StoreError> {
        let key = &old.key;
        let mut server = self.server();
        server.exchanges += 1;
        let fault = server.faults.pop().flatten();
        if fault == Some(InjectedFault::Unheard) {
            return Err(StoreError::Unreachable("it is down".into()));
        }
        if fault == Some(InjectedFault::Ignored) {
            return Ok((true, server.seen(key.as_str())));
        }
        let done = server.fits(key.as_str(), changes);
        for change in changes.iter().filter(|_| done) {
            server.make(key.as_str(), change);
        }
        if fault == Some(InjectedFault::Unanswered) {
            return Err(StoreError::Unavailable("it went down".into()));
        }

        let mut snapshot = server.seen(key.as_str());
        if !old.only_slots.is_empty() {
            let wanted: Vec<_> = old.only_slots.iter().copied().map(CellName::Slot).collect();
            snapshot.cells.retain(|cell| wanted.contains(&cell.name));
        }
        Ok((done, snapshot))
    }

    fn await_replicas(&mut self) -> Result<(), StoreError> {
        if self.server().has_lost_its_replicas {
            return Err(StoreError::Unavailable("no replica confirms it".into()));
        }
        Ok(())
    }

    fn list(&mut self, after: Option<&Key>, limit: u32) -> Result<Vec<Snapshot>, StoreError> {
        let server = self.server();
        let keys = server.keys.keys();
        let keys = keys.filter(|key| after.is_none_or(|after| key.as_str() > after.as_str()));
        Ok(keys
            .take(limit as usize)
            .map(|key| server.seen(key))
            .collect())
    }

    fn sleep(&mut self, _: &Snapshot, _: &Owner, _: Duration) -> Result<(), StoreError> {
        Ok(())
    }

    fn time(&mut self) -> Result<Option<i64>, StoreError> {
        Ok(None)
    }

    fn examine(&mut self) -> Result<Vec<Finding>, StoreError> {
        Ok(Vec::new())
    }

    fn cluster_id(&mut self) -> Result<Option<String>, StoreError> {
        Ok(None)
    }
}

fn ttl(seconds: u64) -> Ttl {
    Ttl::new(Duration::from_secs(seconds)).expect("a TTL")
}

fn request(terms: Terms) -> Request {
    Request {
        key: Key::new("k").expect("a key"),
        slot: 0,
        ttl: ttl(10),
        terms,
        owner: Owner::generate(),
        former: Vec::new(),
        yields: false,
        kind: Kind::Run,
        claimant: Claimant::default(),
    }
}

fn acquire(store: &mut dyn Backend) -> Grant {
    match store.acquire(&request(Terms::default())) {
        Ok(Acquired::Granted(grant)) => grant,
        other => panic!("not granted: {other:?}"),
    }
}

fn is_busy(store: &mut dyn Backend) -> bool {
    let answer = store.acquire(&request(Terms::default()));
    matches!(answer, Ok(Acquired::Busy(_)))
}

const DONE: End = End::Finished { succeeded: true };

#[test]
fn each_lease_step_takes_one_exchange() {
    let memory = FakeBackend::default();
    let (mut store, mut other) = (memory.open(), memory.open());
    let grant = acquire(&mut store);
    assert_eq!(memory.exchanges(), 1, "a grant");
    assert!(is_busy(&mut other));
    assert_eq!(memory.exchanges(), 1, "a refusal");
    let answer = store.renew(&grant, ttl(10), Revive::Allowed);
    assert_eq!(answer.expect("an answer"), Renewed::Extended);
    assert_eq!(memory.exchanges(), 1, "a renewal");
    let answer = store.release(&grant, DONE, None);
    assert_eq!(answer.expect("an answer"), Released::Released);
    assert_eq!(memory.exchanges(), 1, "a release");
    assert!(acquire(&mut other).token > grant.token);
}

#[test]
fn a_grant_does_not_rely_on_a_read_of_only_some_slots() {
    let memory = FakeBackend::default();
    let request = request(Terms::default());
    let block = memory
        .open()
        .block_all(slice::from_ref(&request.key), None, &request.claimant);
    block.expect("a block");

    let mut store = memory.open();
    let answer = (&mut store as &mut dyn Backend).amend_for(
        Amendment::OfSlots(&[LEDGER_SLOTS.start]),
        &request.key,
        |rows, _| {
            assert!(rows.is_empty(), "the block is in another slot");
        },
    );
    answer.expect("an answer");

    let answer = store.acquire(&request).expect("an answer");
    assert!(!matches!(answer, Acquired::Granted(_)), "{answer:?}");
}

#[test]
fn an_attempt_of_unknown_outcome_is_removed_by_the_next() {
    let memory = FakeBackend::default();
    let mut store = memory.open();
    memory.fail(&[Some(InjectedFault::Unanswered)]);
    let first = request(Terms::default());
    let error = store.acquire(&first).expect_err("no answer");
    assert!(error.outcome_unknown());
    assert!(is_busy(&mut memory.open()), "it was carried out");
    let second = Request {
        former: vec![first.owner],
        ..request(Terms::default())
    };
    let answer = store.acquire(&second).expect("an answer");
    assert!(matches!(answer, Acquired::Granted(_)), "{answer:?}");
}

#[test]
fn a_renewal_of_unknown_outcome_can_be_repeated() {
    let memory = FakeBackend::default();
    let mut store = memory.open();
    let grant = acquire(&mut store);
    for fault in [InjectedFault::Unanswered, InjectedFault::Unheard] {
        memory.fail(&[Some(fault)]);
        let renew = |store: &mut KvStore<_>| store.renew(&grant, ttl(10), Revive::Allowed);
        assert!(renew(&mut store).is_err());
        assert_eq!(renew(&mut store).expect("an answer"), Renewed::Extended);
    }
}

/// A server that restarts empty grants nothing until all its earlier leases have expired, and lets
/// holders restore live leases.
#[test]
fn holder_restores_lease_that_the_server_lost() {
    let memory = FakeBackend::default();
    let (mut store, mut other) = (memory.open(), memory.open());
    let grant = acquire(&mut store);
    let lose = |closed: i64| {
        let mut server = memory.server();
        server.keys.clear();
        server.closed_until = server.now + 1000 * closed;
    };
    lose(10);
    let answer = other.acquire(&request(Terms::default()));
    let Ok(Acquired::Busy(rows)) = answer else {
        panic!("{answer:?}");
    };
    assert_eq!(rows[0].state, State::Blocked);
    assert_eq!(rows[0].remaining, Duration::from_secs(10));
    memory.pass(5);
    let renewed = store.renew(&grant, ttl(10), Revive::Allowed);
    assert_eq!(renewed.expect("an answer"), Renewed::Extended);
    memory.pass(6);
    assert!(is_busy(&mut other), "it was restored");
    assert_eq!(other.holders(None).expect("rows")[0].grant, grant);

    // Afterwards somebody else may have been granted it.
    lose(0);
    let renewed = store.renew(&grant, ttl(10), Revive::Allowed);
    assert_eq!(renewed.expect("an answer"), Renewed::Lost(Vec::new()));
}

#[test]
fn a_lease_replaces_an_earlier_one_whose_release_was_lost() {
    let memory = FakeBackend::default();
    let (mut first, mut second) = (memory.open(), memory.open());
    let earlier = acquire(&mut first);
    let replica = memory.server().keys.clone();
    second.release(&earlier, DONE, None).expect("an answer");
    let later = acquire(&mut second);
    memory.server().keys = replica;
    memory.server().closed_until = 10_000;
    let renewed = second.renew(&later, ttl(10), Revive::Allowed);
    assert_eq!(renewed.expect("an answer"), Renewed::Extended);
    let renewed = first.renew(&earlier, ttl(10), Revive::Allowed);
    assert!(matches!(renewed, Ok(Renewed::Lost(_))), "{renewed:?}");
}

/// Comparing clocks is unreliable: they jump, and differ between hosts.
#[test]
fn clock_jump_does_not_end_server_timed_lease() {
    let memory = FakeBackend::default();
    let (mut store, mut other) = (memory.open(), memory.open());
    let grant = acquire(&mut store);
    memory.server().live = true;
    memory.pass(3600);
    assert!(is_busy(&mut other));
    let row = other.holders(None).expect("rows").remove(0);
    assert_eq!(row.state, State::Held);
    assert!(!row.remaining.is_zero(), "others would ask without a pause");
    memory.server().live = false;
    assert!(acquire(&mut other).token > grant.token);
}

#[test]
fn closed_server_still_records_schedules() {
    let memory = FakeBackend::default();
    let mut store = memory.open();
    let grant = acquire(&mut store);
    memory.server().closed_until = 60_000;
    let key = grant.key.clone();
    store
        .block_all(slice::from_ref(&key), None, &Claimant::default())
        .expect("a block");
    let row = store.holders(Some(&key)).expect("rows").remove(0);
    let every = Some(Duration::from_secs(3600));
    let entry = Entry {
        every,
        ..Entry::given_back(&row).expect("it is held")
    };
    let answer = store.release(&grant, DONE, Some(&entry));
    assert_eq!(answer.expect("an answer"), Released::Released);
    assert_eq!(
        store.declarations(None).expect("schedules").schedules.len(),
        1
    );
}

#[test]
fn expired_lease_is_swept_and_reported_once() {
    let memory = FakeBackend::default();
    let mut store = memory.open();
    let grant = acquire(&mut store);
    let mut sweep = || store.sweep(Duration::ZERO).expect("an answer").expired;
    assert_eq!(sweep(), []);
    memory.pass(10);
    memory.exchanges();
    let swept = memory.open().sweep(Duration::ZERO).expect("an answer");
    assert_eq!(swept.expired[0].grant, grant);
    assert_eq!(memory.exchanges(), 1);
    assert_eq!(sweep(), []);
    assert_eq!(memory.exchanges(), 0, "there is nothing to do");
}

fn waiter(pid: u32) -> Waiter {
    Waiter {
        id: Owner::generate(),
        key: Key::new("k").expect("a key"),
        host: "h".into(),
        pid,
        user: "u".into(),
        waiting: Duration::ZERO,
    }
}

#[test]
fn overtaken_waiter_keeps_its_place_only_if_it_is_alive() {
    for is_alive in [true, false] {
        let memory = FakeBackend::default();
        let [mut ahead, mut behind] = [(); 2].map(|()| memory.open());
        let (first, second) = (waiter(1), waiter(2));
        ahead.look(&first, LookPlan::JOIN).expect("an answer");
        let view = behind.look(&second, LookPlan::JOIN).expect("an answer");

        acquire(&mut behind);
        if is_alive {
            ahead.look(&first, LookPlan::JOIN).expect("an answer");
        }
        behind
            .forget_owners_and_dead_waiters(&second.key, &[second.id], &view.ahead)
            .expect("an answer");

        let left = ahead.waiters(None).expect("an answer");
        assert_eq!(left, Vec::from_iter(is_alive.then_some(first)));
    }
}

#[test]
fn waiters_are_listed_until_stale() {
    let memory = FakeBackend::default();
    let mut store = memory.open();
    acquire(&mut store);
    let (first, second) = (waiter(1), waiter(2));
    let mut place = |waiter: &Waiter| {
        let waited = store.wait(waiter, Duration::ZERO).expect("an answer");
        let place = waited.place().expect("a place");
        (place.ahead, place.waiting)
    };
    assert_eq!(place(&first), (0, 1));
    assert_eq!(place(&second), (1, 2));
    memory.pass(WAITER_FORGOTTEN.as_secs() as i64 - 1);
    assert_eq!(place(&second), (1, 2));
    memory.pass(1);
    assert_eq!(place(&second), (0, 1));
    let yields = Request {
        yields: true,
        ..request(Terms::default())
    };
    let answer = memory.open().acquire(&yields).expect("an answer");
    assert!(matches!(answer, Acquired::Queued(_)), "{answer:?}");
}

#[test]
fn foreign_value_is_a_lease_without_expiry() {
    let memory = FakeBackend::default();
    let mut store = memory.open();
    acquire(&mut store);
    for text in ["", "{}", "[1]", "mine"] {
        let mut server = memory.server();
        server.now += 1 << 40;
        server.counter += 1;
        let version = server.counter;
        let cell = &mut server.keys.get_mut("k").expect("a key")[0];
        (cell.text, cell.version) = (text.to_owned(), version);
        drop(server);
        assert!(is_busy(&mut store), "{text}");
        let row = store.holders(None).expect("rows").remove(0);
        assert_eq!(row.state, State::Held, "{text}");
    }
    let row = store.holders(None).expect("rows").remove(0);
    let answer = store.release(&row.grant, End::Dropped, None);
    assert_eq!(answer.expect("an answer"), Released::Released);
    acquire(&mut store);
}

/// Three servers, and a store of all of them for each client.
fn three() -> [FakeBackend; 3] {
    [(); 3].map(|()| FakeBackend::default())
}

fn quorum(servers: &[FakeBackend; 3]) -> Quorum<FakeBackend> {
    let servers = servers.iter().map(FakeBackend::open);
    Quorum::new(servers.collect(), Duration::from_secs(1))
}

#[test]
fn majority_grants_a_lease() {
    let servers = three();
    let (mut store, mut other) = (quorum(&servers), quorum(&servers));
    let grant = acquire(&mut store);
    assert!(is_busy(&mut other));
    servers[0].fail(&[Some(InjectedFault::Unheard); 50]);
    let renewed = store.renew(&grant, ttl(10), Revive::Allowed);
    assert_eq!(renewed.expect("an answer"), Renewed::Extended);
    assert!(is_busy(&mut other));
    let released = store.release(&grant, DONE, None).expect("an answer");
    assert_eq!(released, Released::Released);
    // The first server still has the lease, and is the first that everybody asks.
    let next = acquire(&mut other);
    assert!(next.token > grant.token);
    servers[1].fail(&[Some(InjectedFault::Unheard); 50]);
    let renewed = other.renew(&next, ttl(10), Revive::Allowed);
    assert!(renewed.expect_err("one is left").is_retryable());
}

#[test]
fn a_majority_decides_whether_a_key_is_blocked() {
    let key = request(Terms::default()).key;
    for lagging in 0..3 {
        let servers = three();
        let mut store = quorum(&servers);
        let block = |server: &FakeBackend| {
            let blocked =
                server
                    .open()
                    .block_all(slice::from_ref(&key), None, &Claimant::default());
            blocked.expect("an answer");
        };
        // The lagging server has missed an `unblock`.
        block(&servers[lagging]);
        let grant = acquire(&mut store);
        store.release(&grant, DONE, None).expect("an answer");

        // Now the third has missed a block, and only one that has it answers.
        block(&servers[(lagging + 1) % 3]);
        servers[lagging].fail(&[Some(InjectedFault::Unheard); 50]);
        let answer = store
            .acquire(&request(Terms::default()))
            .expect("an answer");
        assert!(matches!(answer, Acquired::Contested(..)), "{answer:?}");
    }
}

/// Returns servers, a holder, and its lease, which the last server has missed until it was
/// renewed.
fn missed_by_one() -> ([FakeBackend; 3], Quorum<FakeBackend>, Grant) {
    let servers = three();
    let mut store = quorum(&servers);
    servers[2].fail(&[Some(InjectedFault::Unheard); 50]);
    let grant = acquire(&mut store);
    servers[2].fail(&[]);
    extend(&mut store, &grant);
    (servers, store, grant)
}

fn extend(store: &mut Quorum<FakeBackend>, grant: &Grant) {
    let renewed = store.renew(grant, ttl(10), Revive::Allowed);
    assert_eq!(renewed.expect("an answer"), Renewed::Extended);
}

#[test]
fn renewal_copies_lease_to_recovered_server() {
    let (servers, _store, grant) = missed_by_one();
    let mut other = quorum(&servers);
    for server in &servers {
        assert_eq!(server.open().holders(None).expect("rows")[0].grant, grant);
    }
    // One clock that jumps, or one server that is unavailable, ends nothing.
    servers[0].pass(3600);
    assert!(is_busy(&mut other));
    assert_eq!(other.holders(None).expect("rows")[0].state, State::Held);
    let by = Revocation {
        by: "operator".into(),
        reason: None,
    };
    servers[1].pass(3600);
    let revoked = other.revoke(&grant, &by);
    assert!(!revoked.expect("an answer"), "most say that it has expired");
}

#[test]
fn lease_survives_a_change_of_majority() {
    let (servers, mut store, grant) = missed_by_one();
    servers[1].fail(&[Some(InjectedFault::Unheard); 50]);
    extend(&mut store, &grant);
    assert!(is_busy(&mut quorum(&servers)));
}

#[test]
fn unknown_outcome_on_one_server_is_reported() {
    let servers = three();
    let mut store = quorum(&servers);
    let grant = acquire(&mut store);
    let mut release = |faults: [InjectedFault; 3]| {
        for (server, fault) in servers.iter().zip(faults) {
            server.fail(&[Some(fault)]);
        }
        let released = store.release(&grant, DONE, None);
        released.expect_err("no answer").outcome_unknown()
    };
    assert!(!release([InjectedFault::Unheard; 3]));
    assert!(release([
        InjectedFault::Unheard,
        InjectedFault::Unanswered,
        InjectedFault::Unanswered
    ]));
}

/// The servers' token counters differ.
#[test]
fn tokens_rise_whichever_servers_have_granted_the_lease() {
    let servers = three();
    servers[0].server().counter = 1_000_000;
    let mut store = quorum(&servers);
    let mut last = acquire(&mut store);
    for unavailable in [0, 1, 2, 0] {
        let released = store.release(&last, DONE, None).expect("an answer");
        assert_eq!(released, Released::Released);
        servers.iter().for_each(|server| server.fail(&[]));
        servers[unavailable].fail(&[Some(InjectedFault::Unheard); 50]);
        let next = acquire(&mut store);
        assert!(next.token > last.token, "{next:?} after {last:?}");
        last = next;
    }
}

#[test]
fn minority_grant_is_rolled_back() {
    let servers = three();
    let holders = servers.each_ref().map(|server| acquire(&mut server.open()));
    let mut store = quorum(&servers);
    assert!(is_busy(&mut store), "others have one each");
    for (server, grant) in servers.iter().zip(&holders).take(2) {
        let released = server.open().release(grant, DONE, None);
        assert_eq!(released.expect("an answer"), Released::Released);
    }
    let grant = acquire(&mut store);
    let rows = store.holders(None).expect("rows");
    assert_eq!(rows.len(), 1);
    assert_eq!(rows[0].grant, grant);
}

/// Hosts of other versions read and write the same text.
#[test]
fn stored_format_is_stable() {
    let memory = FakeBackend::default();
    let mut request = request(Terms::default());
    request.owner = Owner::from_store("o".into());
    request.claimant = Claimant {
        host: "h".into(),
        pid: 7,
        user: "u".into(),
        command: "c".into(),
        note: Some("n".into()),
    };
    memory.open().acquire(&request).expect("an answer");
    let expected = concat!(
        r#"{"owner":"o","phase":"held","kind":"run","slots":1,"host":"h","pid":7,"user":"u","#,
        r#""command":"c","note":"n","ttl":10000,"renewals":0,"lasts":10000,"delay":0,"keep":0,"#,
        r#""done":0}"#
    );
    assert_eq!(memory.server().keys["k"][0].text, expected);
    let rows = memory.open().holders(None).expect("rows");
    assert_eq!(rows[0].claimant, request.claimant);
}
