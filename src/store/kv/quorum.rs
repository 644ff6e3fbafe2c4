//! A store made of several independent servers, of which a majority must agree.
//!
//! Each server keeps its own locks by the usual rules, and a lease counts when more than
//! half of them have granted it. Two holders would need a server that has granted the same
//! slot to both.
//!
//! A lease gets the largest token that any of its servers has issued, and is granted once a majority has
//! stored that token. The next holder needs a server of that majority, so its token is larger.

use std::cmp::Reverse;
use std::collections::HashSet;
use std::panic::resume_unwind;
use std::slice;
use std::thread;
use std::time::Duration;

use super::contract::{KvBackend, Snapshot};
use super::state::RecordKind;
use super::store::KvStore;
use crate::lock::rules::Rows;
use crate::lock::{
    Claimant, Entry, Grant, Holder, Key, Kind, Now, Owner, Request, Revocation, Terms, Ttl, Waiter,
};
use crate::records::Mark;
use crate::schedule::ScheduleState;
use crate::store::StoreError::{Denied, Schema, Transient, Unavailable, Unreachable};
use crate::store::finding::PERSISTENCE;
use crate::store::parts::Amendment;
use crate::store::parts::{Admin, Backend, History, Link, Locks, Records, Waiters};
use crate::store::{
    Acquired, Canceller, Connected, End, Finding, Initialized, Page, Released, Renewed, Result,
    Revive, RunContext, StoreError, Swept, Waited,
};
use crate::system::clock::{self, Tick};

/// Attempts with one lead server before a client tries the next. The lead may be stuck with a lease
/// that its holder could not release.
const ROUNDS: usize = 5;
/// How long a client may take between reading a key's state and copying it to another server.
const COPY_TIME: Duration = Duration::from_millis(250);
/// Maximum rounds in which `retire` removes rows that other clients have copied back.
const RETIRE_ROUNDS: usize = 8;

/// A store of several servers.
#[derive(Debug)]
pub(crate) struct Quorum<C> {
    servers: Vec<KvStore<C>>,
    /// Longest time for an attempt.
    limit: Duration,
    /// A warning about the last call, which goes out with the next connection report.
    advice: Option<String>,
}

impl<C: KvBackend> Quorum<C> {
    pub(crate) fn new(servers: Vec<KvStore<C>>, limit: Duration) -> Self {
        Self {
            servers,
            limit,
            advice: None,
        }
    }

    /// Returns the size of a majority.
    fn needed(&self) -> usize {
        self.servers.len() / 2 + 1
    }

    /// Asks all servers at once. `call` also gets the server's number.
    fn each<T: Send>(
        &mut self,
        call: impl Fn(usize, &mut KvStore<C>) -> Result<T> + Sync,
    ) -> Vec<Result<T>> {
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
                Err(error) => Err(Transient(format!("cannot start a thread: {error}"))),
            });
            answers.collect()
        })
    }

    /// Asks some servers at once. The others count as unreachable.
    fn each_of<T: Send>(
        &mut self,
        servers: &[usize],
        call: impl Fn(&mut KvStore<C>) -> Result<T> + Sync,
    ) -> Vec<Result<T>> {
        self.each(|number, server| {
            if servers.contains(&number) {
                call(server)
            } else {
                Err(Unreachable("the server was not asked".to_owned()))
            }
        })
    }

    /// Returns the answers if a majority has answered.
    fn agreed<T>(&self, answers: Vec<Result<T>>) -> Result<Vec<T>> {
        let errors = || answers.iter().filter_map(|answer| answer.as_ref().err());
        let all = answers.len();
        let failed = errors().count();
        // A permanent error is the most informative.
        let worst = errors().min_by_key(|error| error.is_retryable());
        let worst = match worst {
            Some(worst) if all - failed < self.needed() => worst,
            _ => return Ok(answers.into_iter().flatten().collect()),
        };
        let text = format!("{failed} of {all} servers have failed: {worst}");
        Err(match worst {
            _ if failed < all || errors().any(StoreError::outcome_unknown) => Unavailable(text),
            Denied(_) => Denied(text),
            Schema(_) => Schema(text),
            Unreachable(_) => Unreachable(text),
            _ => Unavailable(text),
        })
    }

    /// Returns how many answers have to agree for a majority, if the silent servers are assumed to agree
    /// too. With five servers and four answers, that is two.
    fn majority_of<T>(&self, answers: &[T]) -> usize {
        self.needed() - (self.servers.len() - answers.len())
    }

    /// Fails if two hosts in the URL are the same server, which must not vote twice.
    fn check_distinct(&self) -> Result<()> {
        let mut known = HashSet::new();
        let mut processes = self.servers.iter().filter_map(|one| one.cells.process());
        if processes.all(|process| known.insert(process)) {
            return Ok(());
        }
        let why =
            "the URL names the same server more than once: 'quorum' needs independent servers";
        Err(Denied(why.to_owned()))
    }

    /// Calls all servers, and returns the answers of at least a majority.
    fn ask<T: Send>(
        &mut self,
        call: impl Fn(&mut KvStore<C>) -> Result<T> + Sync,
    ) -> Result<Vec<T>> {
        let answers = self.each(|_, server| call(server));
        self.agreed(answers)
    }

    /// Like [`Self::ask`], for a call that reads a key. It also copies the key's newest records to each
    /// server that has answered, so a rolling restart loses nothing.
    fn ask_about<T: Send>(
        &mut self,
        key: &Key,
        call: impl Fn(&mut KvStore<C>) -> Result<T> + Sync,
    ) -> Result<Vec<T>> {
        let answers = self.each(|_, server| call(server));
        self.share_records(key, &answering(&answers));
        self.agreed(answers)
    }

    /// Copies a key's records to the `servers` that lag behind. It compares their cached answers first,
    /// so it sends no request while they agree.
    fn share_records(&mut self, key: &Key, servers: &[usize]) {
        let (lagging, _) = self.lagging(key, servers);
        if lagging.is_empty() {
            return;
        }
        // Read again: the cached snapshots may be stale, or from the middle of a `retire`.
        let read = self.each_of(servers, |server| server.holders(Some(key)));
        let (lagging, sources) = self.lagging(key, &answering(&read));
        // After a failure, the next use of the key tries again.
        self.each_of(&lagging, |server| server.catch_up(key, &sources));
    }

    /// Returns the `servers` whose records of a key are outdated, and the snapshots to copy from.
    fn lagging(&self, key: &Key, servers: &[usize]) -> (Vec<usize>, Vec<(RecordKind, Snapshot)>) {
        let snapshot_of = |server: &usize| self.servers[*server].remembered(key);
        let snapshots = Vec::from_iter(servers.iter().map(snapshot_of));
        let latest = |record: RecordKind| {
            let source = snapshots
                .iter()
                .max_by_key(|snapshot| record.rank(snapshot))?;
            Some((record, source.clone()))
        };
        let sources = Vec::from_iter(RecordKind::ALL.into_iter().filter_map(latest));
        let mut lagging = Vec::new();
        for (server, own) in servers.iter().zip(&snapshots) {
            if sources
                .iter()
                .any(|(record, source)| !record.copy(source, own).is_empty())
            {
                lagging.push(*server);
            }
        }
        (lagging, sources)
    }

    /// Returns the answer of the first server that has one.
    fn first<T>(&mut self, call: impl Fn(&mut KvStore<C>) -> Result<T>) -> Result<T> {
        let mut last = Unreachable("there is no server".to_owned());
        for server in &mut self.servers {
            match call(server) {
                Err(error) if error.is_retryable() => last = error,
                answer => return answer,
            }
        }
        Err(last)
    }

    /// Asks the other servers for the lease that `lead` has granted. Returns `Busy` if no majority grants
    /// it.
    fn complete(&mut self, request: &Request, lead: usize, granted: &Acquired) -> Result<Acquired> {
        let answers = self.each(|number, server| {
            if number == lead {
                Ok(granted.clone())
            } else {
                server.acquire(request)
            }
        });
        // Some servers may have granted the lease.
        let unknown = |error: StoreError| Unavailable(error.to_string());
        let grant_of = |number: usize| match &answers[number] {
            Ok(Acquired::Granted(grant) | Acquired::Contested(grant, _)) => Some(grant),
            _ => None,
        };
        let grants = (0..answers.len()).filter_map(grant_of);
        if let Some(token) = grants.clone().map(|grant| grant.token).max()
            && grants.count() >= self.needed()
        {
            let raised = self.each(|number, server| {
                grant_of(number).map_or(Ok(None), |grant| server.begin().set_token(grant, token))
            });
            // These servers now have the same token, so any of their grants will do.
            let mut raised = raised.into_iter().flatten().flatten();
            if let Some(grant) = raised.nth(self.needed() - 1) {
                let is_contested = |answer: &_| matches!(answer, Ok(Acquired::Contested(..)));
                if !answers.iter().any(is_contested) {
                    return Ok(Acquired::Granted(grant));
                }
                // Read again, for the final token.
                let rows = self.holders(Some(&request.key)).map_err(unknown)?;
                // A rival lease counts if even one server shows it, because the rival may still be
                // asking the others. A block needs a majority: a server that missed `unblock` would
                // keep the block forever.
                let mut seen =
                    Vec::from_iter(answers.into_iter().flat_map(|answer| match answer {
                        Ok(Acquired::Contested(_, rows)) => rows,
                        _ => Vec::new(),
                    }));
                seen.retain(|row| row.kind != Kind::Block);
                if request.is_forbidden_by(&seen) {
                    return Ok(Acquired::Contested(grant, rows));
                }
                // An expired lease that only a minority has cannot be revived.
                return Ok(Acquired::granted(grant, request, rows));
            }
        }
        let forgotten = self.forget(&request.key, slice::from_ref(&request.owner));
        let answers = self.agreed(answers).map_err(unknown)?;
        forgotten.map_err(unknown)?;
        let busy = answers.into_iter().flat_map(|answer| match answer {
            Acquired::Busy(rows) | Acquired::Queued(rows) => rows,
            _ => Vec::new(),
        });
        Ok(Acquired::Busy(common(busy.collect(), 1)))
    }

    /// Copies a lease to the servers that lack it. Such a server was down at the grant, or gave the slot
    /// to a client that got no majority.
    fn spread(&mut self, grant: &Grant, lacking: &[usize]) {
        let mut known = self.servers.iter().filter_map(|server| server.own.clone());
        if let Some(row) = known.find(|row| row.grant == *grant && !lacking.is_empty()) {
            // After a failure, the next renewal tries again.
            self.each_of(lacking, |server| server.adopt(&row));
        }
    }
}

/// Returns the numbers of the servers that have answered.
fn answering<T>(answers: &[Result<T>]) -> Vec<usize> {
    (0..answers.len())
        .filter(|at| answers[*at].is_ok())
        .collect()
}

/// Returns the rows that at least `needed` servers have. A row on fewer servers is left over from a
/// failed attempt, or from a release that did not reach those servers.
fn common(mut rows: Vec<Holder>, needed: usize) -> Vec<Holder> {
    let place = |row: &Holder| (row.grant.key.clone(), row.grant.slot);
    rows.sort_by_cached_key(place);
    // Each server has its own id for a block.
    let same = |a: &Holder, b: &Holder| a.kind == Kind::Block || a.grant.owner == b.grant.owner;
    let slots = rows.chunk_by(|a, b| place(a) == place(b));
    let common = slots.filter_map(|slot| {
        let count = |row: &&Holder| slot.iter().filter(|other| same(row, other)).count();
        let known = slot.iter().filter(|row| count(row) >= needed);
        let best = known.max_by_key(|row| (count(row), row.grant.token))?;
        // Use the state of the row with the median expiry. That outvotes a server whose clock is
        // ahead, or that has missed a renewal.
        let rows = slot.iter().filter(|row| same(row, best));
        let mut by_end: Vec<&Holder> = rows.clone().collect();
        by_end.sort_by_key(|row| Reverse(row.remaining));
        let state = by_end.get((by_end.len() - 1) / 2)?.state;
        let rows = rows.filter(|row| row.state == state);
        // Among equals, the first wins.
        rows.rev().max_by_key(|row| row.renewals)
    });
    common.cloned().collect()
}

impl<C: KvBackend> Backend for Quorum<C> {
    fn as_history(&mut self) -> Option<&mut dyn History> {
        None
    }
}

impl<C: KvBackend> Locks for Quorum<C> {
    /// All clients ask the same server first, so that they do not split the votes between them.
    fn acquire(&mut self, request: &Request) -> Result<Acquired> {
        let deadline = clock::now() + self.limit;
        if !request.former.is_empty() {
            self.forget(&request.key, &request.former)?;
        }
        let (mut round, mut busy) = (0, None);
        loop {
            let snapshot = self.each(|_, server| server.holders(Some(&request.key)));
            let there = answering(&snapshot);
            self.check_distinct()?;
            self.share_records(&request.key, &there);
            let snapshot = self.agreed(snapshot)?;
            let rows = common(snapshot.concat(), self.majority_of(&snapshot));
            if request.is_refused_by(&rows) {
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
                Err(error) if error.is_retryable() && !error.outcome_unknown() => {}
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

    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed> {
        let renewed = self.each(|_, server| server.renew(grant, ttl, revive));
        let (mut extended, mut lacking, mut others) = (0, Vec::new(), Vec::new());
        for (number, answer) in renewed.iter().enumerate() {
            match answer {
                Ok(Renewed::Revoked(_)) => return answer.clone(),
                Ok(Renewed::Extended) => extended += 1,
                Ok(Renewed::Lost(rows)) => {
                    lacking.push(number);
                    others.extend_from_slice(rows);
                }
                Err(_) => {}
            }
        }
        if extended >= self.needed() {
            self.spread(grant, &lacking);
            self.share_records(&grant.key, &answering(&renewed));
            return Ok(Renewed::Extended);
        }
        // The servers that did not answer may still have the lease.
        if extended < self.majority_of(&self.agreed(renewed)?) {
            return Ok(Renewed::Lost(common(others, 1)));
        }
        let text = "too few servers have extended the lease: see 'dblock doctor'";
        Err(Unavailable(text.to_owned()))
    }

    fn release(&mut self, grant: &Grant, end: End, entry: Option<&Entry>) -> Result<Released> {
        let released = self.ask_about(&grant.key, |server| server.release(grant, end, entry))?;
        Ok(if released.contains(&Released::Released) {
            Released::Released
        } else {
            Released::NotHeld
        })
    }

    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool> {
        let revoked = self.ask(|server| server.revoke(grant, revocation))?;
        Ok(revoked.iter().filter(|held| **held).count() >= self.majority_of(&revoked))
    }

    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<()> {
        self.ask(|server| server.forget(key, owners)).map(drop)
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>> {
        let snapshot = self.ask(|server| server.holders(key))?;
        Ok(common(snapshot.concat(), self.majority_of(&snapshot)))
    }

    fn peek(&mut self, key: &Key, deadline: Tick) -> Option<Vec<Holder>> {
        let silent = || Unreachable("the server has not answered".to_owned());
        let answers = self
            .ask(|server| server.peek(key, deadline).ok_or_else(silent))
            .ok()?;
        Some(common(answers.concat(), self.majority_of(&answers)))
    }

    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page> {
        Ok(Page::of(self.holders(None)?, after, limit))
    }

    fn block(&mut self, key: &Key, length: Option<Duration>, by: &Claimant) -> Result<()> {
        self.ask(|server| server.block(key, length, by)).map(drop)
    }

    fn unblock(&mut self, key: &Key) -> Result<bool> {
        Ok(self.ask(|server| server.unblock(key))?.contains(&true))
    }
}

impl<C: KvBackend> Waiters for Quorum<C> {
    fn wait(&mut self, waiter: &Waiter, limit: Duration) -> Result<Waited> {
        self.first(|server| {
            // A release may have reached this server before the majority, and will not wake
            // the waiter a second time.
            let rows = server.holders(Some(&waiter.key))?;
            if rows.iter().any(|row| row.excludes(&Terms::default())) {
                server.wait(waiter, limit)
            } else {
                server.wait(waiter, limit.min(Duration::from_millis(250)))
            }
        })
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>> {
        self.first(|server| server.waiters(key))
    }
}

impl<C: KvBackend> Records for Quorum<C> {
    /// Returns the newest copy of each state, because a server may have missed the last runs.
    fn schedule_states(&mut self, key: Option<&Key>) -> Result<Vec<ScheduleState>> {
        let mut all = self.ask(|server| server.schedule_states(key))?.concat();
        all.sort_by_key(|state| (state.job.key().clone(), state.staleness()));
        all.dedup_by(|next, last| next.job.key() == last.job.key());
        Ok(all)
    }

    fn marks(&mut self, key: &Key) -> Result<Vec<Mark>> {
        Ok(self.ask(|server| server.marks(key))?.concat())
    }

    fn amend<T: Send>(
        &mut self,
        key: &Key,
        amendment: Amendment,
        rule: impl Fn(&mut Rows, Now) -> T + Sync,
    ) -> Result<Vec<T>> {
        let call = |server: &mut KvStore<C>| server.amend(key, amendment, &rule);
        let answers = match amendment {
            Amendment::Decision => self.ask_about(key, call)?,
            Amendment::EndOfRun => self.ask(call)?,
        };
        Ok(answers.into_iter().flatten().collect())
    }

    fn release_with_records(
        &mut self,
        _: &Entry,
        _: End,
        _: Option<&RunContext>,
        _: &(dyn Fn(&mut Rows, Now) + Sync),
    ) -> Result<bool> {
        Ok(false)
    }

    /// The servers do not replicate, and a majority has answered each change.
    fn await_replicas(&mut self) -> Result<()> {
        Ok(())
    }

    fn pause_until_next_poll(&mut self) {}

    fn retire(&mut self, key: &Key) -> Result<bool> {
        let answers = self.each(|_, server| server.retire_rows(key, |_| true));
        let mut reached = answering(&answers);
        let retired = self.agreed(answers)?.concat();
        // A concurrent run assumes that the cleared servers have lost their data, and copies the rows
        // back. So remove those copies too. The run's own rows have new owner ids, and stay.
        let rounds = if retired.is_empty() { 0 } else { RETIRE_ROUNDS };
        for _ in 0..rounds {
            clock::pause(COPY_TIME);
            let is_copy = |owner: &Owner| retired.contains(owner);
            let answers = self.each_of(&reached, |server| server.retire_rows(key, is_copy));
            reached = answering(&answers);
            if answers.iter().flatten().all(Vec::is_empty) {
                break;
            }
        }
        let all = self.servers.len();
        let missed = all - reached.len();
        self.advice = (missed > 0).then(|| {
            format!(
                "{missed} of {all} servers did not answer, and may bring \"{key}\" back; retire it \
                 again when all are up"
            )
        });
        Ok(!retired.is_empty())
    }
}

impl<C: KvBackend> Admin for Quorum<C> {
    fn sweep(&mut self, keep: Duration) -> Result<Swept> {
        let swept = self.ask(|server| server.sweep(keep))?.into_iter();
        let most = swept.max_by_key(|swept| (swept.more, swept.expired.len()));
        Ok(most.unwrap_or_default())
    }

    fn init(&mut self) -> Result<Initialized> {
        Ok(Initialized::Unchanged)
    }

    fn pending_upgrade(&mut self) -> Result<Option<Finding>> {
        Ok(None)
    }

    fn examine(&mut self) -> Result<Vec<Finding>> {
        let answers = self.ask(|server| server.examine())?;
        let snapshot = format!("{} of {} answer", answers.len(), self.servers.len());
        let why = "if more fail, no lock is granted or renewed";
        let is_short = answers.len() < self.servers.len();
        let remedy = "start the others, or correct the URL";
        let servers = Finding::fine("servers", snapshot).warn_if(is_short, why, remedy);
        // The worst finding of each check.
        let (mut findings, mut checks) = (answers.concat(), HashSet::new());
        findings.sort_by_key(|finding| finding.severity);
        findings.reverse();
        findings.retain(|finding| checks.insert(finding.check));
        // A restarted server gets a key's records back only when a client uses that key.
        for finding in findings.iter_mut().filter(|it| it.check == PERSISTENCE) {
            finding.why = "if the servers restart, even one at a time, they forget blocks and which \
                           jobs have run, so that a job may run again";
            finding.remedy = "set appendonly to yes on every server".into();
        }
        findings.insert(0, servers);
        Ok(findings)
    }

    fn time(&mut self) -> Result<Option<i64>> {
        self.first(Admin::time)
    }

    fn cluster_id(&mut self) -> Result<Option<String>> {
        self.first(Admin::cluster_id)
    }

    fn blockers(&mut self) -> Result<Vec<String>> {
        Ok(Vec::new())
    }
}

impl<C: KvBackend> Link for Quorum<C> {
    fn prepare(&mut self) {}

    fn rest(&mut self) {}

    fn forget_refusals(&mut self) {
        self.servers.iter_mut().for_each(Link::forget_refusals);
    }

    fn take_connected(&mut self) -> Option<Connected> {
        let mut connected = self.servers.iter_mut().find_map(Link::take_connected)?;
        connected.advice = self.advice.take().or(connected.advice);
        Some(connected)
    }

    fn needs_disconnect(&self) -> bool {
        true
    }

    fn canceller(&self) -> Option<Box<dyn Canceller>> {
        let each = self.servers.iter().filter_map(Link::canceller);
        Some(Box::new(each.collect::<Vec<_>>()))
    }
}

impl Canceller for Vec<Box<dyn Canceller>> {
    fn cancel(&self) {
        self.iter().for_each(|server| server.cancel());
    }
}
