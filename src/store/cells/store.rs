//! The operations of a store with cells.

use std::time::Duration;

use super::contract::{Cells, Change, Changed, Seen};
use super::record::UNKNOWN;
use crate::lock::rules::{self, Rows};
use crate::lock::{
    Claimant, Due, Entry, Grant, Holder, Key, Kind, Logbook, Now, Owner, Request, Revocation, Row,
    SCHEDULE_SLOT, State, Token, Ttl, Waiter, logbook, schedule, to_millis,
};
use crate::store::{
    Acquired, Canceller, Connected, End, Finding, Page, Place, Released, Renewed, Revive, SWEEP,
    Store, StoreError, Swept, Turn, WAITER_FORGOTTEN, Waited,
};
use crate::system::clock::{self, Tick};

/// Number of keys in an answer when all are read.
const KEYS: u32 = 500;
/// How often a change is decided anew because others have changed the key.
const ATTEMPTS: u32 = 20;
/// How long a waiter sleeps for each one ahead of it. Whoever is ahead may have died, and
/// would be woken in vain.
const PER_PLACE: Duration = Duration::from_secs(2);

/// A store made of cells.
#[derive(Debug)]
pub(in crate::store) struct CellStore<C> {
    cells: C,
    /// The last key that was read or changed, and when.
    last: Option<(Seen, Tick)>,
    /// The lease that this store holds.
    own: Option<Row>,
}

/// Where a decision begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Start {
    /// With the key as it was last seen.
    Remembered,
    /// With the key as it is. Costs another exchange.
    Read,
}

impl<C: Cells> CellStore<C> {
    pub(in crate::store) fn new(cells: C) -> Self {
        Self {
            cells,
            last: None,
            own: None,
        }
    }

    fn begin(&mut self) {
        self.cells.begin(self.own.is_some());
    }

    fn remember(&mut self, seen: &Seen) {
        self.last = Some((seen.clone(), clock::now()));
    }

    /// Returns the key as it was last seen, or unused. Its clock has gone on, and is never
    /// ahead of the server's.
    fn remembered(&self, key: &Key) -> Seen {
        let known = self.last.as_ref().filter(|(seen, _)| seen.key == *key);
        let known = known.map(|(seen, at)| {
            let passed = i64::try_from((clock::now() - *at).as_millis());
            Seen {
                now: seen.now.saturating_add(passed.unwrap_or(0)),
                ..seen.clone()
            }
        });
        known.unwrap_or_else(|| Seen {
            key: key.clone(),
            now: 0,
            closed: Duration::ZERO,
            cells: Vec::new(),
        })
    }

    fn read(&mut self, key: &Key) -> Result<Seen, StoreError> {
        let seen = self.cells.read(key)?;
        self.remember(&seen);
        Ok(seen)
    }

    /// Changes a key as `decide` says, which runs again if the key was not as it saw it.
    /// Returns its last answer, and the key afterwards.
    fn decide<T>(
        &mut self,
        key: &Key,
        start: Start,
        decide: impl Fn(&Seen) -> (T, Vec<Change>),
    ) -> Result<(T, Seen), StoreError> {
        let mut is_current = start == Start::Read;
        let mut seen = match start {
            Start::Remembered => self.remembered(key),
            Start::Read => self.read(key)?,
        };
        for _ in 0..ATTEMPTS {
            let (answer, changes) = decide(&seen);
            if changes.is_empty() && is_current {
                return Ok((answer, seen));
            }
            let changed = self.cells.change(key, &changes);
            if changed.is_err() {
                self.last = None;
            }
            let Changed { done, seen: after } = changed?;
            self.remember(&after);
            if done && !changes.is_empty() {
                return Ok((answer, after));
            }
            seen = after;
            is_current = true;
        }
        Err(StoreError::Transient(format!(
            "others keep changing \"{key}\""
        )))
    }

    /// Applies a rule to the slots of a key, and removes these waiters.
    fn apply<T>(
        &mut self,
        key: &Key,
        start: Start,
        waiters: &[Owner],
        rule: impl Fn(&mut Rows, Now) -> T,
    ) -> Result<(T, Seen), StoreError> {
        self.decide(key, start, |seen| {
            let mut rows = seen.rows();
            let answer = rule(&mut rows, seen.moment());
            let mut changes = seen.changes(&rows);
            changes.extend(seen.without(waiters));
            (answer, changes)
        })
    }

    /// Gives a lease another token. Returns the new grant, or `None` if it is not held.
    pub(super) fn set_token(
        &mut self,
        grant: &Grant,
        token: Token,
    ) -> Result<Option<Grant>, StoreError> {
        self.begin();
        self.change_token(grant, token)
    }

    fn change_token(&mut self, grant: &Grant, token: Token) -> Result<Option<Grant>, StoreError> {
        let set = |rows: &mut Rows, _| {
            let row = rows.get_mut(&grant.slot);
            let row = row.filter(|row| row.grant == *grant)?;
            row.grant.token = token;
            Some(row.clone())
        };
        let (changed, _) = self.apply(&grant.key, Start::Remembered, &[], set)?;
        self.own.clone_from(&changed);
        Ok(changed.map(|row| row.grant))
    }

    /// Returns the lease that this store has granted or extended last.
    pub(super) fn own(&self) -> Option<&Row> {
        self.own.as_ref()
    }

    /// See [`Cells::process`].
    pub(super) fn process(&self) -> Option<&str> {
        self.cells.process()
    }

    /// Takes a lease that other servers have extended, unless somebody else has the slot.
    /// This is the end of an operation that has found it missing.
    pub(super) fn adopt(&mut self, row: &Row) -> Result<(), StoreError> {
        let slot = row.grant.slot;
        let ((), seen) = self.decide(&row.grant.key, Start::Remembered, |seen| {
            let (mut rows, now) = (seen.rows(), seen.moment());
            let before = rows.get(&slot).and_then(|row| row.state(now));
            if before.is_none_or(|(state, _)| state == State::Expired) {
                let mut new = row.clone();
                new.expires_at = now.clock.saturating_add_unsigned(to_millis(row.ttl));
                // A server that grants nothing takes back what it has lost.
                if seen.closed.is_zero() {
                    new.grant.token = UNKNOWN;
                }
                rows.insert(slot, new);
            }
            ((), seen.changes(&rows))
        })?;
        let adopted = seen.rows().remove(&slot);
        if let Some(adopted) = adopted.filter(|adopted| adopted.grant.owner == row.grant.owner) {
            self.change_token(&adopted.grant, row.grant.token)?;
        }
        Ok(())
    }

    /// Reads one key, or all.
    fn all(&mut self, key: Option<&Key>) -> Result<Vec<Seen>, StoreError> {
        self.begin();
        if let Some(key) = key {
            return Ok(vec![self.read(key)?]);
        }
        let mut all: Vec<Seen> = Vec::new();
        loop {
            let last = all.last().map(|seen| &seen.key);
            let more = self.cells.list(last, KEYS)?;
            if more
                .first()
                .map(|seen| &seen.key)
                .is_some_and(|next| Some(next) <= last)
            {
                let text = "the server shows its keys again and again";
                return Err(StoreError::Unavailable(text.to_owned()));
            }
            let is_last = more.len() < KEYS as usize;
            all.extend(more);
            if is_last {
                return Ok(all);
            }
        }
    }

    /// Returns the answer to a request that was decided on, from the key afterwards.
    fn acquired(
        &mut self,
        request: &Request,
        answer: Acquired,
        seen: &Seen,
    ) -> Result<Acquired, StoreError> {
        if !matches!(answer, Acquired::Granted(_) | Acquired::Contested(..)) {
            return Ok(answer);
        }
        let rows = seen.rows();
        let own = rows.get(&request.slot);
        let own = own.filter(|row| row.grant.owner == request.owner);
        // Only the server knows the token.
        let own = own.ok_or_else(|| {
            StoreError::Unavailable("the server does not show the lease that it has granted".into())
        })?;
        self.own = Some(own.clone());
        let others = rules::holders(&rows, seen.moment());
        Ok(Acquired::granted(own.grant.clone(), request, others))
    }
}

/// Returns the row that explains why a server grants nothing: see [`Holder::is_settling`].
fn closed(seen: &Seen) -> Holder {
    let claimant = Claimant {
        host: "the server".to_owned(),
        user: "dblock".to_owned(),
        note: Some(
            "the server is new to dblock or may have lost data, so leases that it does not know \
             have to expire first"
                .to_owned(),
        ),
        ..Claimant::default()
    };
    let now = seen.moment();
    let row = Row::block(&seen.key, Some(seen.closed), &claimant, UNKNOWN, now);
    Holder {
        grant: row.grant,
        state: State::Blocked,
        kind: Kind::Block,
        slots: 0,
        claimant,
        acquired_at: None,
        held: Duration::ZERO,
        remaining: seen.closed,
        ttl: Duration::ZERO,
        renewals: 0,
        revocation: None,
    }
}

/// Returns whether a row has no meaning any more, or only tells of an expired lease.
fn over(slot: u16, row: &Row, seen: &Seen) -> bool {
    let state = row.state(seen.moment());
    slot != SCHEDULE_SLOT && state.is_none_or(|(state, _)| state == State::Expired)
}

impl<C: Cells> Store for CellStore<C> {
    fn acquire(&mut self, request: &Request) -> Result<Acquired, StoreError> {
        self.own = None;
        self.begin();
        let key = &request.key;
        if request.yields {
            let seen = self.read(key)?;
            if !seen.waiters().is_empty() {
                return Ok(Acquired::Queued(rules::holders(
                    &seen.rows(),
                    seen.moment(),
                )));
            }
        }
        // What is not seen cannot be removed.
        let start = match request.former.is_empty() {
            true => Start::Remembered,
            false => Start::Read,
        };
        let (answer, seen) = self.decide(key, start, |seen| {
            let mut rows = seen.rows();
            let now = seen.moment();
            let (answer, _) = rules::acquire(&mut rows, request, UNKNOWN, now);
            if !seen.closed.is_zero() && !matches!(answer, Acquired::Busy(_)) {
                let mut rows = seen.rows();
                rules::forget(&mut rows, &request.former);
                let mut holders = rules::holders(&rows, now);
                holders.push(closed(seen));
                return (Acquired::Busy(holders), seen.changes(&rows));
            }
            let mut changes = seen.changes(&rows);
            changes.extend(seen.without(&request.former));
            (answer, changes)
        })?;
        self.acquired(request, answer, &seen)
    }

    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed, StoreError> {
        self.begin();
        let own = self.own.clone().filter(|row| row.grant == *grant);
        // Only an expired lease depends on the exact time.
        let start = match revive {
            Revive::Allowed => Start::Remembered,
            Revive::Refused => Start::Read,
        };
        let (answer, seen) = self.decide(&grant.key, start, |seen| {
            let mut rows = seen.rows();
            // The server has lost the lease, perhaps with the release of the one before, and
            // has granted nothing since.
            let is_earlier = |row: &Row| row.grant.token < grant.token;
            if let Some(own) = &own
                && !seen.closed.is_zero()
                && rows.get(&grant.slot).is_none_or(is_earlier)
            {
                rows.insert(grant.slot, own.clone());
            }
            let answer = rules::renew(&mut rows, grant, ttl, revive, seen.moment());
            (answer, seen.changes(&rows))
        })?;
        if answer == Renewed::Extended {
            self.own = seen.rows().remove(&grant.slot);
        }
        Ok(answer)
    }

    fn release(
        &mut self,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Result<Released, StoreError> {
        self.begin();
        let (released, _) = self.apply(&grant.key, Start::Remembered, &[], |rows, now| {
            let released = rules::release(rows, grant, end, now);
            if let Some(entry) = entry.filter(|_| released == Released::Released) {
                schedule::note_end(rows, entry, now);
            }
            released
        })?;
        self.own.take_if(|own| own.grant == *grant);
        Ok(released)
    }

    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool, StoreError> {
        self.begin();
        let revoke = |rows: &mut Rows, now| rules::revoke(rows, grant, revocation, now);
        let (revoked, _) = self.apply(&grant.key, Start::Read, &[], revoke)?;
        Ok(revoked)
    }

    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<(), StoreError> {
        self.begin();
        let forget = |rows: &mut Rows, _| rules::forget(rows, owners);
        self.apply(key, Start::Read, owners, forget).map(drop)
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>, StoreError> {
        let all = self.all(key)?;
        let rows = |seen: &Seen| rules::holders(&seen.rows(), seen.moment());
        Ok(all.iter().flat_map(rows).collect())
    }

    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page, StoreError> {
        self.begin();
        let place = |row: &Holder| (row.grant.key.clone(), row.grant.slot);
        let mut all = Vec::new();
        if let Some((key, _)) = after {
            all.push(self.cells.read(key)?);
        }
        let more = self.cells.list(after.map(|(key, _)| key), limit)?;
        let is_last = more.len() < limit as usize;
        all.extend(more);
        let rows = |seen: &Seen| rules::holders(&seen.rows(), seen.moment());
        let mut rows: Vec<Holder> = all.iter().flat_map(rows).collect();
        rows.retain(|row| after.is_none_or(|after| place(row) > *after));
        let is_cut = rows.len() > limit as usize;
        rows.truncate(limit as usize);
        let end = || Some((all.last()?.key.clone(), u16::MAX));
        let next = match (is_cut, is_last) {
            (true, _) => rows.last().map(place),
            (false, true) => None,
            (false, false) => end(),
        };
        Ok(Page { rows, next })
    }

    fn wait(&mut self, waiter: &Waiter, limit: Duration) -> Result<Waited, StoreError> {
        self.begin();
        let before = self.remembered(&waiter.key).rows();
        let show = |seen: &Seen| ((), vec![seen.show(waiter)]);
        let ((), seen) = self.decide(&waiter.key, Start::Remembered, show)?;
        // Whoever released a slot before this waiter was shown has woken nobody.
        let rows = seen.rows();
        let phase = |slot| rows.get(slot).map(|row| row.phase);
        let is_free = before
            .iter()
            .any(|(slot, row)| phase(slot) != Some(row.phase));
        let waiters = seen.waiters();
        let ahead = waiters.iter().take_while(|other| other.id != waiter.id);
        let ahead = ahead.count();
        let place = Place {
            ahead: ahead as u64,
            waiting: waiters.len() as u64,
        };
        let longest = match u32::try_from(ahead) {
            Ok(0) => WAITER_FORGOTTEN / 3,
            ahead => PER_PLACE
                .saturating_mul(ahead.unwrap_or(u32::MAX))
                .min(WAITER_FORGOTTEN / 3),
        };
        if !is_free {
            self.cells
                .sleep(&waiter.key, &waiter.id, limit.min(longest))?;
        }
        Ok(Waited {
            turn: Turn::Look,
            place: Some(place),
        })
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>, StoreError> {
        let all = self.all(key)?;
        Ok(all.iter().flat_map(Seen::waiters).collect())
    }

    fn block(
        &mut self,
        key: &Key,
        length: Option<Duration>,
        claimant: &Claimant,
    ) -> Result<(), StoreError> {
        self.begin();
        let block = |rows: &mut Rows, now| {
            rules::block(rows, key, length, claimant, UNKNOWN, now);
        };
        self.apply(key, Start::Remembered, &[], block).map(drop)
    }

    fn unblock(&mut self, key: &Key) -> Result<bool, StoreError> {
        self.begin();
        let (was_blocked, _) = self.apply(key, Start::Read, &[], rules::unblock)?;
        Ok(was_blocked)
    }

    fn logbooks(&mut self, key: Option<&Key>) -> Result<Vec<Logbook>, StoreError> {
        let all = self.all(key)?;
        let book = |seen: &Seen| Logbook::of(seen.rows().remove(&SCHEDULE_SLOT)?, seen.moment());
        Ok(all.iter().filter_map(book).collect())
    }

    fn note_run(&mut self, entry: &Entry, due: &Due) -> Result<(), StoreError> {
        self.begin();
        let note = |rows: &mut Rows, now| logbook::note_run(rows, entry, due, now);
        self.apply(&entry.grant.key, Start::Read, &[], note)
            .map(drop)
    }

    fn retire(&mut self, key: &Key) -> Result<bool, StoreError> {
        self.begin();
        let retire = |rows: &mut Rows, _| schedule::retire(rows);
        let (was_there, _) = self.apply(key, Start::Read, &[], retire)?;
        Ok(was_there)
    }

    /// A server may also delete by itself what has no meaning any more.
    fn sweep(&mut self, _keep: Duration) -> Result<Swept, StoreError> {
        let mut swept = Swept::default();
        for seen in self.all(None)? {
            let gone = seen.gone();
            if gone.is_empty()
                && seen
                    .rows()
                    .iter()
                    .all(|(slot, row)| !over(*slot, row, &seen))
            {
                continue;
            }
            if swept.expired.len() + swept.closed as usize >= SWEEP as usize {
                swept.more = true;
                break;
            }
            self.remember(&seen);
            let (removed, _) = self.decide(&seen.key, Start::Remembered, |seen| {
                let mut rows = seen.rows();
                let before = rows.clone();
                rows.retain(|slot, row| !over(*slot, row, seen));
                let removed = before.into_values();
                let removed = removed.filter(|row| !rows.contains_key(&row.grant.slot));
                let removed: Vec<Row> = removed.collect();
                let mut changes = seen.changes(&rows);
                changes.extend(seen.without(&gone));
                (removed, changes)
            })?;
            let count = removed.len();
            let removed = removed
                .into_iter()
                .filter_map(|row| row.holder(seen.moment()));
            let expired: Vec<Holder> = removed.collect();
            swept.closed += (count - expired.len()) as u64;
            swept.waiters += gone.len() as u64;
            swept.expired.extend(expired);
        }
        Ok(swept)
    }

    fn examine(&mut self) -> Result<Vec<Finding>, StoreError> {
        self.begin();
        self.cells.examine()
    }

    fn time(&mut self) -> Result<Option<i64>, StoreError> {
        self.begin();
        self.cells.time()
    }

    fn cluster_id(&mut self) -> Result<Option<String>, StoreError> {
        self.begin();
        self.cells.cluster_id()
    }

    fn take_connected(&mut self) -> Option<Connected> {
        self.cells.take_connected()
    }

    fn canceller(&self) -> Option<Box<dyn Canceller>> {
        self.cells.canceller()
    }
}
