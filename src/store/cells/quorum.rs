//! One store of several independent servers, most of which have to agree.
//!
//! Each server keeps its own locks by the usual rules, and a lease counts when more than
//! half of them have granted it. Two holders would need a server that has granted the same
//! slot to both.
//!
//! A lease gets the largest token of all its servers, and is granted once most of them know
//! it. The next holder needs one of these, so its token is larger.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::panic::resume_unwind;
use std::slice;
use std::thread;
use std::time::Duration;

use super::contract::Cells;
use super::store::CellStore;
use crate::lock::{
    Claimant, Due, Entry, Grant, Holder, Key, Kind, Logbook, Owner, Request, Revocation, Terms,
    Ttl, Waiter,
};
use crate::store::{
    Acquired, Canceller, Connected, End, Finding, Released, Renewed, Revive, Store, StoreError,
    Swept, Waited,
};
use crate::system::clock;

/// How often clients compete for the same server before they try another one, which has
/// no lease that its holder could not release.
const ROUNDS: usize = 5;

/// A store of several servers.
#[derive(Debug)]
pub(in crate::store) struct Quorum<C> {
    servers: Vec<CellStore<C>>,
    /// Longest time for an attempt.
    limit: Duration,
}

/// The answers of most servers, or of all.
struct Agreed<T> {
    answers: Vec<T>,
    /// Number of servers that did not answer.
    missing: usize,
}

impl<C: Cells> Quorum<C> {
    pub(in crate::store) fn new(servers: Vec<CellStore<C>>, limit: Duration) -> Self {
        Self { servers, limit }
    }

    /// Returns how many servers are more than half.
    fn needed(&self) -> usize {
        self.servers.len() / 2 + 1
    }

    /// Asks all servers at once. `call` also gets the server's number.
    fn each<T: Send>(
        &mut self,
        call: impl Fn(usize, &mut CellStore<C>) -> Result<T, StoreError> + Sync,
    ) -> Vec<Result<T, StoreError>> {
        let call = &call;
        thread::scope(|scope| {
            let servers = self.servers.iter_mut().enumerate();
            let calls = servers.map(|(number, server)| {
                let thread = thread::Builder::new().name("server".into());
                thread.spawn_scoped(scope, move || call(number, server))
            });
            let calls: Vec<_> = calls.collect();
            let answers = calls.into_iter().map(|call| match call {
                Ok(call) => call.join().unwrap_or_else(|panic| resume_unwind(panic)),
                Err(error) => Err(StoreError::Transient(format!(
                    "cannot start a thread: {error}"
                ))),
            });
            answers.collect()
        })
    }

    /// Returns the answers if there are enough.
    fn agreed<T>(&self, answers: Vec<Result<T, StoreError>>) -> Result<Agreed<T>, StoreError> {
        let all = answers.len();
        let (answers, errors): (Vec<_>, Vec<_>) = answers.into_iter().partition(Result::is_ok);
        let answers: Vec<T> = answers.into_iter().flatten().collect();
        let missing = all - answers.len();
        if answers.len() >= self.needed() {
            return Ok(Agreed { answers, missing });
        }
        let mut errors: Vec<StoreError> = errors.into_iter().filter_map(Result::err).collect();
        let is_done_by_none = missing == all && !errors.iter().any(StoreError::outcome_unknown);
        // What no retry helps against says most.
        errors.sort_by_key(StoreError::may_pass);
        let error = errors.into_iter().next();
        let text = error.as_ref().map(ToString::to_string).unwrap_or_default();
        let text = format!("{missing} of {all} servers have failed: {text}");
        Err(match error {
            Some(StoreError::Denied(_)) if is_done_by_none => StoreError::Denied(text),
            Some(StoreError::Schema(_)) if is_done_by_none => StoreError::Schema(text),
            Some(StoreError::Unreachable(_)) if is_done_by_none => StoreError::Unreachable(text),
            _ => StoreError::Unavailable(text),
        })
    }

    /// Refuses hosts that have turned out to be one server, which must not vote twice.
    fn distinct(&self) -> Result<(), StoreError> {
        let mut known = HashSet::new();
        let mut processes = self.servers.iter().filter_map(CellStore::process);
        match processes.all(|process| known.insert(process)) {
            true => Ok(()),
            false => Err(StoreError::Denied(
                "the URL names the same server more than once: 'quorum' needs independent servers"
                    .to_owned(),
            )),
        }
    }

    /// Calls all servers, and returns the answers if there are enough.
    fn ask<T: Send>(
        &mut self,
        call: impl Fn(&mut CellStore<C>) -> Result<T, StoreError> + Sync,
    ) -> Result<Agreed<T>, StoreError> {
        let answers = self.each(|_, server| call(server));
        self.agreed(answers)
    }

    /// Returns the answer of the first server that has one.
    fn first<T>(
        &mut self,
        call: impl Fn(&mut CellStore<C>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let mut last = StoreError::Unreachable("there is no server".to_owned());
        for server in &mut self.servers {
            match call(server) {
                Err(error) if error.may_pass() => last = error,
                answer => return answer,
            }
        }
        Err(last)
    }

    /// Asks the others for the lease that the server `lead` has granted. It is busy if too
    /// few grant it.
    fn complete(
        &mut self,
        request: &Request,
        lead: usize,
        granted: &Acquired,
    ) -> Result<Acquired, StoreError> {
        let answers = self.each(|number, server| match number == lead {
            true => Ok(granted.clone()),
            false => server.acquire(request),
        });
        let answered = self.agreed(answers.clone());
        let (mut is_contested, mut busy) = (false, Vec::new());
        let grants = answers.into_iter().map(|answer| match answer {
            Ok(Acquired::Granted(grant)) => Some(grant),
            Ok(Acquired::Contested(grant, _)) => {
                is_contested = true;
                Some(grant)
            }
            Ok(Acquired::Busy(rows) | Acquired::Queued(rows)) => {
                busy.push(rows);
                None
            }
            Err(_) => None,
        });
        let grants: Vec<Option<Grant>> = grants.collect();
        let granted = grants.iter().flatten();
        if let Some(token) = granted.clone().map(|grant| grant.token).max()
            && granted.count() >= self.needed()
        {
            let raised = self.each(|number, server| match &grants[number] {
                Some(grant) => server.set_token(grant, token),
                None => Ok(None),
            });
            let raised: Vec<Grant> = raised.into_iter().flatten().flatten().collect();
            if raised.len() >= self.needed()
                && let Some(grant) = raised.into_iter().next()
            {
                return Ok(match is_contested {
                    // With the token that counts.
                    true => {
                        let rows = self.holders(Some(&request.key)).map_err(unknown)?;
                        Acquired::Contested(grant, rows)
                    }
                    false => Acquired::Granted(grant),
                });
            }
        }
        let forgotten = self.forget(&request.key, slice::from_ref(&request.owner));
        answered.and(forgotten).map_err(unknown)?;
        Ok(Acquired::Busy(common(busy, 0, 1)))
    }

    /// Gives a lease to the servers that do not have it, because they were away when it was
    /// granted, or have lost it to somebody whom the others refused.
    fn complete_renewal(&mut self, grant: &Grant, renewed: &[Result<Renewed, StoreError>]) {
        let lacks = |number: usize| matches!(renewed[number], Ok(Renewed::Lost(_)));
        let mut known = self.servers.iter().filter_map(CellStore::own);
        let known = known.find(|row| row.grant == *grant).cloned();
        if let Some(row) = known
            && (0..renewed.len()).any(lacks)
        {
            // The next renewal tries again.
            self.each(|number, server| match lacks(number) {
                true => server.adopt(&row),
                false => Ok(()),
            });
        }
    }
}

/// Returns the error for a failure after some servers may have granted the lease.
fn unknown(error: StoreError) -> StoreError {
    StoreError::Unavailable(error.to_string())
}

/// Returns the rows that most of the servers may have. Those of a lease that only a few
/// have are left over from an attempt, or from a release that did not reach them.
fn common(answers: Vec<Vec<Holder>>, missing: usize, needed: usize) -> Vec<Holder> {
    let mut rows: Vec<Holder> = answers.into_iter().flatten().collect();
    let place = |row: &Holder| (row.grant.key.clone(), row.grant.slot);
    rows.sort_by_cached_key(place);
    // Each server has its own id for a block.
    let same = |a: &Holder, b: &Holder| a.kind == Kind::Block || a.grant.owner == b.grant.owner;
    let slots = rows.chunk_by(|a, b| place(a) == place(b));
    let common = slots.filter_map(|slot| {
        let count = |row: &&Holder| slot.iter().filter(|other| same(row, other)).count();
        let known = slot.iter().filter(|row| count(row) + missing >= needed);
        let best = known.max_by_key(|row| (count(row), row.grant.token))?;
        // A clock that is ahead is outvoted, and so is a server that has missed a renewal.
        let rows = slot.iter().filter(|row| same(row, best));
        let mut by_end: Vec<&Holder> = rows.clone().collect();
        by_end.sort_by_key(|row| Reverse(row.remaining));
        let state = by_end.get((by_end.len() - 1) / 2)?.state;
        let rows = rows.filter(|row| row.state == state);
        // Of equals the first one is shown.
        rows.rev().max_by_key(|row| row.renewals)
    });
    common.cloned().collect()
}

impl<C: Cells> Store for Quorum<C> {
    /// All who compete ask the same server first, so that one of them gets the others.
    fn acquire(&mut self, request: &Request) -> Result<Acquired, StoreError> {
        let deadline = clock::now() + self.limit;
        if !request.former.is_empty() {
            self.forget(&request.key, &request.former)?;
        }
        let (mut round, mut busy) = (0, None);
        loop {
            let seen = self.each(|_, server| server.holders(Some(&request.key)));
            let there: Vec<usize> = (0..seen.len()).filter(|at| seen[*at].is_ok()).collect();
            self.distinct()?;
            let seen = self.agreed(seen)?;
            let rows = common(seen.answers, seen.missing, self.needed());
            let excludes = |row: &Holder| {
                let is_own = row.grant.owner == request.owner;
                row.grant.slot == request.slot && row.excludes(&request.terms) && !is_own
            };
            if rows.iter().any(excludes) {
                return Ok(Acquired::Busy(rows));
            }
            let lead = there[round / ROUNDS % there.len()];
            let answer = match self.servers[lead].acquire(request) {
                Ok(answer @ (Acquired::Granted(_) | Acquired::Contested(..))) => {
                    Ok(self.complete(request, lead, &answer)?)
                }
                answer => answer,
            };
            match &answer {
                Ok(rows @ Acquired::Busy(_)) => busy = Some(rows.clone()),
                // Another server may have room.
                Err(error) if error.may_pass() && !error.outcome_unknown() => {}
                _ => return answer,
            }
            let pause = Duration::from_millis(fastrand::u64(5..30));
            round += 1;
            if round == ROUNDS * self.servers.len() || clock::now() + pause >= deadline {
                return busy.map_or(answer, Ok);
            }
            clock::pause(pause);
        }
    }

    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed, StoreError> {
        let renewed = self.each(|_, server| server.renew(grant, ttl, revive));
        let extended = |answer: &&Result<Renewed, _>| matches!(answer, Ok(Renewed::Extended));
        let revoked = renewed.iter().find_map(|answer| match answer {
            Ok(Renewed::Revoked(revocation)) => Some(revocation.clone()),
            _ => None,
        });
        if let Some(revocation) = revoked {
            return Ok(Renewed::Revoked(revocation));
        }
        if renewed.iter().filter(extended).count() >= self.needed() {
            self.complete_renewal(grant, &renewed);
            return Ok(Renewed::Extended);
        }
        // Those that do not answer may still have it.
        let answers = self.agreed(renewed)?;
        let lost = answers
            .answers
            .into_iter()
            .filter_map(|answer| match answer {
                Renewed::Lost(rows) => Some(rows),
                _ => None,
            });
        let lost: Vec<Vec<Holder>> = lost.collect();
        match lost.len() + self.needed() > self.servers.len() {
            true => Ok(Renewed::Lost(common(lost, 0, 1))),
            false => Err(StoreError::Unavailable(
                "too few servers have extended the lease: see 'dblock doctor'".to_owned(),
            )),
        }
    }

    fn release(
        &mut self,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Result<Released, StoreError> {
        let released = self.ask(|server| server.release(grant, end, entry))?;
        Ok(match released.answers.contains(&Released::Released) {
            true => Released::Released,
            false => Released::NotHeld,
        })
    }

    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool, StoreError> {
        let revoked = self.ask(|server| server.revoke(grant, revocation))?;
        let held = revoked.answers.iter().filter(|held| **held).count();
        Ok(held + revoked.missing >= self.needed())
    }

    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<(), StoreError> {
        self.ask(|server| server.forget(key, owners)).map(drop)
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>, StoreError> {
        let seen = self.ask(|server| server.holders(key))?;
        Ok(common(seen.answers, seen.missing, self.needed()))
    }

    fn wait(&mut self, waiter: &Waiter, limit: Duration) -> Result<Waited, StoreError> {
        self.first(|server| {
            // A release may have reached this server before the majority, and will not wake
            // the waiter a second time.
            let rows = server.holders(Some(&waiter.key))?;
            match rows.iter().any(|row| row.excludes(&Terms::default())) {
                true => server.wait(waiter, limit),
                false => server.wait(waiter, limit.min(Duration::from_millis(250))),
            }
        })
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>, StoreError> {
        self.first(|server| server.waiters(key))
    }

    fn block(
        &mut self,
        key: &Key,
        length: Option<Duration>,
        claimant: &Claimant,
    ) -> Result<(), StoreError> {
        self.ask(|server| server.block(key, length, claimant))
            .map(drop)
    }

    fn unblock(&mut self, key: &Key) -> Result<bool, StoreError> {
        let unblocked = self.ask(|server| server.unblock(key))?;
        Ok(unblocked.answers.contains(&true))
    }

    /// A server may have missed the last runs.
    fn logbooks(&mut self, key: Option<&Key>) -> Result<Vec<Logbook>, StoreError> {
        let all = self.ask(|server| server.logbooks(key))?.answers;
        let mut all: Vec<Logbook> = all.into_iter().flatten().collect();
        all.sort_by_key(|book| (book.schedule.key.clone(), book.staleness()));
        all.dedup_by(|next, last| next.schedule.key == last.schedule.key);
        Ok(all)
    }

    fn note_run(&mut self, entry: &Entry, due: &Due) -> Result<(), StoreError> {
        self.ask(|server| server.note_run(entry, due)).map(drop)
    }

    fn retire(&mut self, key: &Key) -> Result<bool, StoreError> {
        let retired = self.ask(|server| server.retire(key))?;
        Ok(retired.answers.contains(&true))
    }

    fn sweep(&mut self, keep: Duration) -> Result<Swept, StoreError> {
        let swept = self.ask(|server| server.sweep(keep))?.answers.into_iter();
        let most = swept.max_by_key(|swept| (swept.more, swept.expired.len()));
        Ok(most.unwrap_or_default())
    }

    fn examine(&mut self) -> Result<Vec<Finding>, StoreError> {
        let findings = self.ask(Store::examine)?;
        let (all, missing) = (self.servers.len(), findings.missing);
        let found = format!("{} of {all} answer", all - missing);
        let servers = match missing {
            0 => Finding::fine("servers", found),
            _ => Finding::warning(
                "servers",
                found,
                "if more fail, no lock is granted or renewed",
                "start the others, or correct the URL",
            ),
        };
        let mut findings: Vec<Finding> = findings.answers.into_iter().flatten().collect();
        findings.sort_by_key(|finding| finding.severity);
        findings.reverse();
        let mut names = Vec::new();
        findings.retain(|finding| {
            !names.contains(&finding.check) && {
                names.push(finding.check);
                true
            }
        });
        findings.insert(0, servers);
        Ok(findings)
    }

    fn time(&mut self) -> Result<Option<i64>, StoreError> {
        self.first(Store::time)
    }

    fn cluster_id(&mut self) -> Result<Option<String>, StoreError> {
        self.first(Store::cluster_id)
    }

    fn take_connected(&mut self) -> Option<Connected> {
        self.servers.iter_mut().find_map(Store::take_connected)
    }

    fn canceller(&self) -> Option<Box<dyn Canceller>> {
        let each = self.servers.iter().filter_map(Store::canceller);
        Some(Box::new(Cancellers(each.collect())))
    }
}

/// Cancels the call to each server.
#[derive(Debug)]
struct Cancellers(Vec<Box<dyn Canceller>>);

impl Canceller for Cancellers {
    fn cancel(&self) {
        for server in &self.0 {
            server.cancel();
        }
    }
}
