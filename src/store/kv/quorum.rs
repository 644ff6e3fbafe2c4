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

use super::contract::KvBackend;
use super::state::{RecordKind, ServerCopy};
use super::store::KvStore;
use crate::lock::{
    Claimant, Entry, Grant, Holder, Key, Kind, Owner, PauseChange, Pauser, Request, Revocation, Ttl,
};
use crate::problem::problem;
use crate::records::{Job, Mark};
use crate::store::Declarations;
use crate::store::StoreError::{Denied, Schema, Transient, Unavailable, Unreachable};
use crate::store::contract::finding::PERSISTENCE_CHECK;
use crate::store::contract::{Admin, History, Link, Locks, Records};
use crate::store::contract::{Amendment, Rule, RuleAnswer};
use crate::store::queue::Queue;
use crate::store::{
    Acquired, Canceller, Connected, End, Finding, Page, Released, Renewed, Result, Revive,
    StoreError, Swept,
};
use crate::system::clock::{self, Tick};

/// Attempts with one lead server before a client tries the next. The lead may be stuck with a lease
/// that its holder could not release.
const ROUNDS_PER_LEAD: usize = 5;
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
    pub(super) queue: Queue,
}

impl<C: KvBackend> Quorum<C> {
    pub(crate) fn new(servers: Vec<KvStore<C>>, limit: Duration) -> Self {
        Self {
            servers,
            limit,
            advice: None,
            queue: Queue::default(),
        }
    }

    /// Returns the size of a majority.
    fn majority_size(&self) -> usize {
        self.servers.len() / 2 + 1
    }

    /// Asks all servers at once. `call` also gets the server's number.
    fn call_all<T: Send>(
        &mut self,
        call: impl Fn(usize, &mut KvStore<C>) -> Result<T> + Sync,
    ) -> Vec<Result<T>> {
        let call = &call;
        thread::scope(|scope| {
            let mut threads = Vec::new();
            for (number, server) in self.servers.iter_mut().enumerate() {
                let spawned = thread::Builder::new()
                    .name("server".into())
                    .spawn_scoped(scope, move || call(number, server));
                threads.push(spawned);
            }

            threads
                .into_iter()
                .map(|spawned| match spawned {
                    Ok(thread) => thread.join().unwrap_or_else(|panic| resume_unwind(panic)),
                    Err(error) => Err(Transient(problem!("cannot start a thread: {error}"))),
                })
                .collect()
        })
    }

    /// Asks some servers at once. The others count as unreachable.
    fn call_some<T: Send>(
        &mut self,
        servers: &[usize],
        call: impl Fn(&mut KvStore<C>) -> Result<T> + Sync,
    ) -> Vec<Result<T>> {
        self.call_all(|number, server| {
            if servers.contains(&number) {
                call(server)
            } else {
                Err(Unreachable("the server was not asked".into()))
            }
        })
    }

    /// Returns the answers if a majority has answered.
    fn require_majority<T>(&self, answers: Vec<Result<T>>) -> Result<Vec<T>> {
        let errors: Vec<&StoreError> = answers
            .iter()
            .filter_map(|answer| answer.as_ref().err())
            .collect();
        let all = answers.len();
        let failed = errors.len();

        // A permanent error is the most informative.
        let worst = match errors.iter().min_by_key(|error| error.is_retryable()) {
            Some(worst) if all - failed < self.majority_size() => worst,
            _ => return Ok(answers.into_iter().flatten().collect()),
        };

        let text =
            problem!("{failed} of {all} servers have failed: ").then(worst.problem().clone());
        let may_have_taken_effect =
            failed < all || errors.iter().any(|error| error.outcome_unknown());
        if may_have_taken_effect {
            return Err(Unavailable(text));
        }
        Err(match worst {
            Denied(_) => Denied(text),
            Schema(_) => Schema(text),
            Unreachable(_) => Unreachable(text),
            _ => Unavailable(text),
        })
    }

    /// Returns how many answers have to agree for a majority, if the silent servers are assumed to agree
    /// too. With five servers and four answers, that is two.
    fn agreeing_answers_needed<T>(&self, answers: &[T]) -> usize {
        self.majority_size() - (self.servers.len() - answers.len())
    }

    /// Fails if two hosts in the URL are the same server, which must not vote twice.
    fn check_distinct(&self) -> Result<()> {
        let mut seen = HashSet::new();
        for server in &self.servers {
            if let Some(process) = server.cells.process_id()
                && !seen.insert(process)
            {
                let why = "the URL lists the same server more than once: 'quorum' needs \
                    independent servers";
                return Err(Denied(why.into()));
            }
        }
        Ok(())
    }

    /// Calls all servers, and returns the answers of at least a majority.
    fn ask_majority<T: Send>(
        &mut self,
        call: impl Fn(&mut KvStore<C>) -> Result<T> + Sync,
    ) -> Result<Vec<T>> {
        let answers = self.call_all(|_, server| call(server));
        self.require_majority(answers)
    }

    /// Like [`Self::ask_majority`], for a call that reads a key. It also copies the key's newest records to each
    /// server that has answered, so a rolling restart loses nothing.
    fn ask_and_share_records<T: Send>(
        &mut self,
        key: &Key,
        call: impl Fn(&mut KvStore<C>) -> Result<T> + Sync,
    ) -> Result<Vec<T>> {
        let answers = self.call_all(|_, server| call(server));
        self.share_records(key, &answering_servers(&answers));
        self.require_majority(answers)
    }

    /// Copies a key's records to the `servers` that lag behind. It compares their cached answers first,
    /// so it sends no request while they agree.
    fn share_records(&mut self, key: &Key, servers: &[usize]) {
        let (lagging, _) = self.lagging_servers(key, servers);
        if lagging.is_empty() {
            return;
        }

        // Read again: the cached snapshots may be stale, or from the middle of a `retire`.
        let read = self.call_some(servers, |server| server.holders(Some(key)));
        let (lagging, sources) = self.lagging_servers(key, &answering_servers(&read));
        // After a failure, the next use of the key tries again.
        self.call_some(&lagging, |server| server.copy_newer_records(key, &sources));
    }

    /// Returns the `servers` whose records of a key are outdated, and the copies to update them from.
    fn lagging_servers(
        &self,
        key: &Key,
        servers: &[usize],
    ) -> (Vec<usize>, Vec<(RecordKind, ServerCopy)>) {
        let copies: Vec<_> = servers
            .iter()
            .map(|&server| ServerCopy::new(self.servers[server].cached_snapshot(key)))
            .collect();

        let mut sources = Vec::new();
        for record in RecordKind::ALL {
            let newest = copies
                .iter()
                .max_by_key(|copy| record.rank_as_copy_source(copy));
            if let Some(newest) = newest {
                sources.push((record, newest.clone()));
            }
        }

        let mut lagging = Vec::new();
        for (server, own) in servers.iter().zip(&copies) {
            let needs_copy = sources
                .iter()
                .any(|(record, source)| !record.changes_to_copy(source, own).is_empty());
            if needs_copy {
                lagging.push(*server);
            }
        }
        (lagging, sources)
    }

    /// Returns the answer of the first server that has one.
    pub(super) fn first_answer<T>(
        &mut self,
        call: impl Fn(&mut KvStore<C>) -> Result<T>,
    ) -> Result<T> {
        let mut last = Unreachable("there is no server".into());
        for server in &mut self.servers {
            match call(server) {
                Err(error) if error.is_retryable() => last = error,
                answer => return answer,
            }
        }
        Err(last)
    }

    /// Returns each server's rows. If all have just shown room for the request, as at a scheduled
    /// job's check-in, they are not asked again: each still decides for itself whether it grants.
    fn holders_before_attempt(&mut self, request: &Request) -> Vec<Result<Vec<Holder>>> {
        let key = &request.key;
        if request.yields && self.servers.iter().all(|server| server.has_just_read(key)) {
            let cached: Vec<Vec<Holder>> = self
                .servers
                .iter()
                .map(|server| server.cached_snapshot(key).holders())
                .collect();
            if !cached.iter().any(|rows| request.is_refused_by(rows)) {
                return cached.into_iter().map(Ok).collect();
            }
        }
        self.call_all(|_, server| server.holders(Some(key)))
    }

    /// Asks the other servers for the lease that `lead` has granted. Returns `Busy` if no majority grants
    /// it.
    fn complete_grant(
        &mut self,
        request: &Request,
        lead: usize,
        granted: &Acquired,
    ) -> Result<Acquired> {
        let answers = self.call_all(|number, server| {
            if number == lead {
                Ok(granted.clone())
            } else {
                server.acquire(request)
            }
        });
        if let Some(grant) = self.agree_on_token(&answers) {
            return self
                .check_rivals(request, grant, answers)
                .map_err(as_unknown_outcome);
        }

        let forgotten = self.forget(&request.key, slice::from_ref(&request.owner));
        let answers = self.require_majority(answers).map_err(as_unknown_outcome)?;
        forgotten.map_err(as_unknown_outcome)?;

        let mut holders = Vec::new();
        for answer in answers {
            if let Acquired::Busy(rows) | Acquired::Queued(rows) = answer {
                holders.extend(rows);
            }
        }
        Ok(Acquired::Busy(majority_rows(holders, 1)))
    }

    /// Stores the largest token in `answers` on each server that has granted the lease. Returns the
    /// grant with that token, or `None` unless a majority has stored it.
    fn agree_on_token(&mut self, answers: &[Result<Acquired>]) -> Option<Grant> {
        let grants: Vec<&Grant> = answers.iter().filter_map(grant_in).collect();
        if grants.len() < self.majority_size() {
            return None;
        }

        let token = grants.iter().map(|grant| grant.token).max()?;
        let raised = self.call_all(|number, server| match grant_in(&answers[number]) {
            Some(grant) => server.begin_operation().set_token(grant, token),
            None => Ok(None),
        });

        // These servers now have the same token, so any of their grants will do.
        raised
            .into_iter()
            .filter_map(|answer| answer.ok().flatten())
            .nth(self.majority_size() - 1)
    }

    /// Decides whether a lease that a majority has stored is `Granted` or `Contested`.
    fn check_rivals(
        &mut self,
        request: &Request,
        grant: Grant,
        answers: Vec<Result<Acquired>>,
    ) -> Result<Acquired> {
        let is_contested = answers
            .iter()
            .any(|answer| matches!(answer, Ok(Acquired::Contested(..))));
        if !is_contested {
            return Ok(Acquired::Granted(grant));
        }

        // Read again, for the final token.
        let rows = self.holders(Some(&request.key))?;

        // A rival lease counts if even one server shows it, because the rival may still be
        // asking the others. A block needs a majority: a server that missed `unblock` would
        // keep the block forever.
        let mut seen = Vec::new();
        for answer in answers {
            if let Ok(Acquired::Contested(_, holders)) = answer {
                seen.extend(holders);
            }
        }
        seen.retain(|row| row.kind != Kind::Block);
        if request.is_forbidden_by(&seen) {
            return Ok(Acquired::Contested(grant, rows));
        }

        // An expired lease that only a minority has cannot be revived.
        Ok(Acquired::from_grant(grant, request, rows))
    }

    /// Copies a lease to the servers that lack it. Such a server was down at the grant, or gave the slot
    /// to a client that got no majority.
    fn copy_lease_to(&mut self, grant: &Grant, lacking: &[usize]) {
        if lacking.is_empty() {
            return;
        }

        let lease = self
            .servers
            .iter()
            .filter_map(|server| server.own.clone())
            .find(|row| row.grant == *grant);
        if let Some(row) = lease {
            // After a failure, the next renewal tries again.
            self.call_some(lacking, |server| server.adopt_lease(&row));
        }
    }
}

fn grant_in(answer: &Result<Acquired>) -> Option<&Grant> {
    match answer {
        Ok(Acquired::Granted(grant) | Acquired::Contested(grant, _)) => Some(grant),
        _ => None,
    }
}

/// Converts an error that occurs when some servers may already have granted the lease.
fn as_unknown_outcome(error: StoreError) -> StoreError {
    Unavailable(error.into())
}

/// Returns the numbers of the servers that have answered.
fn answering_servers<T>(answers: &[Result<T>]) -> Vec<usize> {
    (0..answers.len())
        .filter(|at| answers[*at].is_ok())
        .collect()
}

/// Returns the rows that at least `needed` servers have. A row on fewer servers is left over from a
/// failed attempt, or from a release that did not reach those servers.
fn majority_rows(mut rows: Vec<Holder>, needed: usize) -> Vec<Holder> {
    let place = |row: &Holder| (row.grant.key.clone(), row.grant.slot);
    rows.sort_by_cached_key(place);
    rows.chunk_by(|a, b| place(a) == place(b))
        .filter_map(|slot| majority_row(slot, needed))
        .cloned()
        .collect()
}

/// Returns the row to report for one slot, given the row that each server has in it.
fn majority_row(rows: &[Holder], needed: usize) -> Option<&Holder> {
    let votes = |row: &Holder| rows.iter().filter(|other| is_copy_of(row, other)).count();
    let winner = rows
        .iter()
        .filter(|row| votes(row) >= needed)
        .max_by_key(|row| (votes(row), row.grant.token))?;
    let copies = rows.iter().filter(|row| is_copy_of(row, winner));

    // Use the state of the row with the median expiry. That outvotes a server whose clock is
    // ahead, or that has missed a renewal.
    let mut by_expiry: Vec<&Holder> = copies.clone().collect();
    by_expiry.sort_by_key(|row| Reverse(row.remaining));
    let state = by_expiry.get((by_expiry.len() - 1) / 2)?.state;

    // Among equals, the first wins.
    copies
        .filter(|row| row.state == state)
        .rev()
        .max_by_key(|row| row.renewals)
}

/// Returns whether two servers have the same lease or block in a slot.
fn is_copy_of(row: &Holder, other: &Holder) -> bool {
    // Each server has its own id for a block.
    row.kind == Kind::Block || row.grant.owner == other.grant.owner
}

impl<C: KvBackend> History for Quorum<C> {}

impl<C: KvBackend> Locks for Quorum<C> {
    /// All clients ask the same server first, so that they do not split the votes between them.
    fn acquire(&mut self, request: &Request) -> Result<Acquired> {
        self.queue.terms = request.terms;
        let deadline = clock::now() + self.limit;
        if !request.former.is_empty() {
            self.forget(&request.key, &request.former)?;
        }

        let mut round = 0;
        let mut busy = None;
        loop {
            let answers = self.holders_before_attempt(request);
            let reached = answering_servers(&answers);
            self.check_distinct()?;
            self.share_records(&request.key, &reached);

            let rows_by_server = self.require_majority(answers)?;
            let rows = majority_rows(
                rows_by_server.concat(),
                self.agreeing_answers_needed(&rows_by_server),
            );
            if request.is_refused_by(&rows) {
                return Ok(Acquired::Busy(rows));
            }

            let lead = reached[round / ROUNDS_PER_LEAD % reached.len()];
            let answer = match self.servers[lead].acquire(request) {
                Ok(answer @ (Acquired::Granted(_) | Acquired::Contested(..))) => {
                    Ok(self.complete_grant(request, lead, &answer)?)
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
            if round == ROUNDS_PER_LEAD * self.servers.len() || clock::now() + pause >= deadline {
                return match busy {
                    Some(busy) => Ok(busy),
                    None => answer,
                };
            }
            clock::pause(pause);
        }
    }

    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed> {
        let renewed = self.call_all(|_, server| server.renew(grant, ttl, revive));

        let mut extended = 0;
        let mut lacking = Vec::new();
        let mut others = Vec::new();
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

        if extended >= self.majority_size() {
            self.copy_lease_to(grant, &lacking);
            self.share_records(&grant.key, &answering_servers(&renewed));
            return Ok(Renewed::Extended);
        }

        // The servers that did not answer may still have the lease.
        if extended < self.agreeing_answers_needed(&self.require_majority(renewed)?) {
            return Ok(Renewed::Lost(majority_rows(others, 1)));
        }
        let text = "too few servers renewed the lease: run 'dblock doctor'";
        Err(Unavailable(text.into()))
    }

    fn release(&mut self, grant: &Grant, end: End, entry: Option<&Entry>) -> Result<Released> {
        let released =
            self.ask_and_share_records(&grant.key, |server| server.release(grant, end, entry))?;
        Ok(if released.contains(&Released::Released) {
            Released::Released
        } else {
            Released::NotHeld
        })
    }

    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool> {
        let revoked = self.ask_majority(|server| server.revoke(grant, revocation))?;
        Ok(revoked.iter().filter(|held| **held).count() >= self.agreeing_answers_needed(&revoked))
    }

    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<()> {
        let overtaken = self.queue.forget(owners);
        self.ask_majority(|server| server.forget_owners_and_dead_waiters(key, owners, &overtaken))
            .map(drop)
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>> {
        let answers = self.ask_majority(|server| server.holders(key))?;
        Ok(majority_rows(
            answers.concat(),
            self.agreeing_answers_needed(&answers),
        ))
    }

    fn peek(&mut self, key: &Key, deadline: Tick) -> Option<Vec<Holder>> {
        let silent = || Unreachable("the server did not respond".into());
        let answers = self
            .ask_majority(|server| server.peek(key, deadline).ok_or_else(silent))
            .ok()?;
        Some(majority_rows(
            answers.concat(),
            self.agreeing_answers_needed(&answers),
        ))
    }

    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page> {
        Ok(Page::from_rows(self.holders(None)?, after, limit))
    }

    fn block_all(&mut self, keys: &[Key], duration: Option<Duration>, by: &Claimant) -> Result<()> {
        self.ask_majority(|server| server.block_all(keys, duration, by))
            .map(drop)
    }

    fn change_pause(&mut self, keys: &[Key], change: PauseChange, by: &Pauser) -> Result<()> {
        self.ask_majority(|server| server.change_pause(keys, change, by))
            .map(drop)
    }

    fn unblock_all(&mut self, keys: &[Key]) -> Result<Vec<Key>> {
        let mut unblocked = self
            .ask_majority(|server| server.unblock_all(keys))?
            .concat();
        unblocked.sort();
        unblocked.dedup();
        Ok(unblocked)
    }
}

impl<C: KvBackend> Records for Quorum<C> {
    /// Returns the newest copy of each state, because a server may have missed the last runs.
    fn declarations(&mut self, key: Option<&Key>) -> Result<Declarations> {
        let mut schedules = Vec::new();
        let mut services = Vec::new();
        for copy in self.ask_majority(|server| server.declarations(key))? {
            schedules.extend(copy.schedules);
            services.extend(copy.services);
        }

        schedules.sort_by_key(|state| (state.key.clone(), state.staleness()));
        schedules.dedup_by(|next, last| next.key == last.key);
        services.sort_by_key(|service| (service.key.clone(), Reverse(service.freshness())));
        services.dedup_by(|next, last| next.key == last.key);
        Ok(Declarations {
            schedules,
            services,
        })
    }

    fn job_and_holders(&mut self, key: &Key) -> Result<(Option<Job>, Vec<Holder>)> {
        let answers = self.ask_majority(|server| server.job_and_holders(key))?;
        let needed = self.agreeing_answers_needed(&answers);

        let (jobs, rows): (Vec<_>, Vec<_>) = answers.into_iter().unzip();
        let newest = jobs.into_iter().flatten().min_by_key(Job::staleness);
        Ok((newest, majority_rows(rows.concat(), needed)))
    }

    fn marks(&mut self, key: &Key) -> Result<Vec<Mark>> {
        Ok(self.ask_majority(|server| server.marks(key))?.concat())
    }

    fn apply_rule(
        &mut self,
        key: &Key,
        amendment: Amendment<'_>,
        rule: &Rule<'_>,
    ) -> Result<Vec<RuleAnswer>> {
        let call = |server: &mut KvStore<C>| server.apply_rule(key, amendment, rule);
        let answers = match amendment {
            Amendment::Decision | Amendment::OfSlots(_) => self.ask_and_share_records(key, call)?,
            Amendment::EndOfRun => self.ask_majority(call)?,
        };
        Ok(answers.into_iter().flatten().collect())
    }

    /// The servers do not replicate, and a majority has answered each change.
    fn await_replicas(&mut self) -> Result<()> {
        Ok(())
    }

    fn retire(&mut self, key: &Key) -> Result<bool> {
        let answers = self.call_all(|_, server| server.retire_rows(key, |_| true));
        let mut reached = answering_servers(&answers);
        let retired = self.require_majority(answers)?.concat();

        // A concurrent run assumes that the cleared servers have lost their data, and copies the rows
        // back. So remove those copies too. The run's own rows have new owner ids, and stay.
        if !retired.is_empty() {
            for _ in 0..RETIRE_ROUNDS {
                clock::pause(COPY_TIME);
                let is_copy = |owner: &Owner| retired.contains(owner);
                let answers = self.call_some(&reached, |server| server.retire_rows(key, is_copy));
                reached = answering_servers(&answers);
                if answers.iter().flatten().all(Vec::is_empty) {
                    break;
                }
            }
        }

        let all = self.servers.len();
        let missed = all - reached.len();
        self.advice = if missed > 0 {
            Some(format!(
                "{missed} of {all} servers did not respond, so \"{key}\" may reappear; retire it \
                 again when all servers are up"
            ))
        } else {
            None
        };
        Ok(!retired.is_empty())
    }
}

impl<C: KvBackend> Admin for Quorum<C> {
    fn sweep(&mut self, keep: Duration) -> Result<Swept> {
        let most = self
            .ask_majority(|server| server.sweep(keep))?
            .into_iter()
            .max_by_key(|swept| (swept.more, swept.expired.len()));
        Ok(most.unwrap_or_default())
    }

    fn examine(&mut self) -> Result<Vec<Finding>> {
        let answers = self.ask_majority(|server| server.examine())?;
        let summary = format!("{} of {} are responding", answers.len(), self.servers.len());
        let servers = Finding::fine("servers", summary).warn_if(
            answers.len() < self.servers.len(),
            "if more servers fail, no lock can be granted or renewed",
            "start the servers that are down, or correct the URL",
        );

        // Keep the worst finding of each check.
        let mut findings = answers.concat();
        findings.sort_by_key(|finding| finding.severity);
        findings.reverse();
        let mut checks = HashSet::new();
        findings.retain(|finding| checks.insert(finding.check));

        // A restarted server gets a key's records back only when a client uses that key.
        for finding in findings
            .iter_mut()
            .filter(|finding| finding.check == PERSISTENCE_CHECK)
        {
            finding.why = "if the servers restart, even one at a time, they forget which keys are \
                blocked and which jobs have run, so a job may run again";
            finding.remedy = "set appendonly to yes on every server".into();
        }

        findings.insert(0, servers);
        Ok(findings)
    }

    fn time(&mut self) -> Result<Option<i64>> {
        self.first_answer(Admin::time)
    }

    fn cluster_id(&mut self) -> Result<Option<String>> {
        self.first_answer(Admin::cluster_id)
    }
}

impl<C: KvBackend> Link for Quorum<C> {
    fn forget_refusals(&mut self) {
        self.servers.iter_mut().for_each(Link::forget_refusals);
    }

    fn take_connected(&mut self) -> Option<Connected> {
        let mut connected = self.servers.iter_mut().find_map(Link::take_connected)?;
        connected.advice = self.advice.take().or(connected.advice);
        Some(connected)
    }

    fn canceller(&self) -> Option<Box<dyn Canceller>> {
        let cancellers: Vec<_> = self.servers.iter().filter_map(Link::canceller).collect();
        Some(Box::new(cancellers))
    }
}

impl Canceller for Vec<Box<dyn Canceller>> {
    fn cancel(&self) {
        self.iter().for_each(|server| server.cancel());
    }
}
