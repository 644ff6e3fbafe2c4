//! Calls to a store and their answers, as values that threads exchange.

use std::time::Duration;

use crate::lock::rules::Rows;
use crate::lock::{Entry, Grant, Holder, Key, Owner, Request, Skip, State, Ttl, Waiter};
use crate::records::{Condition, Job, Mark, MarkCheck, change_job};
use crate::schedule::{CheckIn, CheckedIn, Leaders, ScheduledStart, Sighting, Stage};
use crate::store::check_out;
use crate::store::queue::QueueStep;
use crate::store::{
    Acquired, Amendment, Backend, Connected, End, Released, Renewed, Revive, RunContext, StoreError,
};
use crate::system::clock::Tick;

type Result<T> = std::result::Result<T, StoreError>;

/// A call to the store.
#[derive(Clone, Debug, Hash)]
pub(crate) enum Call {
    /// Try to take the key.
    Acquire(Request),
    /// Read the key's rows.
    Look(Key),
    /// Read the key's schedule, without recording a start.
    ReadSchedule(Key),
    /// Look for a run for this start's due time whose end is not recorded.
    FindUnreportedRun(Key, Box<ScheduledStart>),
    /// Wait for the key, up to this time.
    Wait(Waiter, Duration),
    /// Record the start of a scheduled job, and ask whether it has to run.
    CheckIn(Box<CheckIn>),
    /// Ask whether `--once` or `--order` still needs this run.
    CheckMark(Box<MarkCheck>),
    /// Extend the lease.
    Renew(Grant, Ttl),
    /// Read the lease's row by this deadline, unless that requires a login.
    Peek(Grant, Tick),
    /// Release the lease, and record its end.
    Release(Grant, End, Option<Box<Entry>>),
    /// Record the end of a scheduled run in its schedule, then release the lease. The store may keep
    /// the context too, and then ignores [`Call::KeepContext`].
    FinishScheduled(Box<ScheduledStart>, End, Box<Entry>, RunContext),
    /// Close the due time of an overlapping run that is still going, and keep its lease.
    CountAsSuccess(Box<ScheduledStart>, Box<Entry>),
    /// Record the death of an overlapping run, if its expired lease is still there.
    NoteDeadRun(Grant),
    /// Remember the success of `--once`, then release the lease.
    FinishOnce(Box<Entry>),
    /// Record the end of a lease that is already over.
    Record(Box<Entry>),
    /// Add the last lines of a job's output to its history entry.
    KeepOutput(Grant, String),
    /// Add a run's due time and directory to its history entry. A failure is not reported.
    KeepContext(Grant, RunContext),
    /// Add a start that is over to its job's roster. A failure is not reported.
    NoteHost(Box<Sighting>),
    /// Count an attempt that gave up.
    Skip(Skip),
    /// Remove what attempts with an unknown outcome may have left.
    Forget(Key, Vec<Owner>),
    /// Let the next call retry a password that was refused.
    ForgetRefusals,
}

/// The answer to a call.
#[derive(Clone, Debug, Hash)]
pub(crate) enum Reply {
    /// To [`Call::Acquire`].
    Acquired(Result<Acquired>),
    /// To [`Call::Look`].
    Looked(Result<Vec<Holder>>),
    /// To [`Call::ReadSchedule`]: `None` if the key has no scheduled job.
    ScheduleRead(Result<Option<Box<Job>>>),
    /// To [`Call::FindUnreportedRun`]: if there is one, the time left on its lease, which may be zero.
    UnreportedRun(Result<Option<Duration>>),
    /// To [`Call::Wait`].
    Queued(Result<QueueStep>),
    /// To [`Call::CheckIn`].
    CheckedIn(Result<Box<CheckedIn>>),
    /// To [`Call::CheckMark`]: the mark that makes the run needless, if there is one.
    MarkChecked(Result<Option<Box<Mark>>>),
    /// To [`Call::Renew`].
    Renewed(Result<Renewed>),
    /// To [`Call::Peek`]: whether a server that accepts writes has shown the lease, unrevoked.
    Peeked { is_intact: bool },
    /// To [`Call::Release`], [`Call::FinishScheduled`] and [`Call::FinishOnce`].
    Released(Result<Released>),
    /// To the same calls, if the store has made the change but its replicas have not confirmed it.
    Unconfirmed(Released, StoreError),
    /// To [`Call::CountAsSuccess`].
    CountedAsSuccess(Result<()>),
    /// To [`Call::Record`], [`Call::KeepOutput`], [`Call::KeepContext`], [`Call::NoteHost`] and
    /// [`Call::NoteDeadRun`].
    Recorded(Result<()>),
    /// To [`Call::Skip`].
    Skipped(Result<()>),
    /// To [`Call::Forget`] and [`Call::ForgetRefusals`].
    Forgot(Result<()>),
    /// The thread has ended, because it was dismissed or failed.
    Gone,
}

/// A reply, and when its call was sent: a lease counts from there.
#[derive(Debug)]
pub(crate) struct Answer {
    /// The moment before the call.
    pub sent: Tick,
    /// The new connection, if the call made one.
    pub connected: Option<Connected>,
    /// See `History::has_found_history_full`.
    pub is_history_full: bool,
    pub reply: Reply,
}

impl Call {
    /// Returns the call that adds a start to its job's roster, if that needs it. Only then does it ask
    /// whether this host `can_rerun` the job.
    pub(crate) fn note_host(
        key: &Key,
        start: Option<&ScheduledStart>,
        can_rerun: fn(&Key) -> bool,
    ) -> Option<Self> {
        let mut sighting = Sighting::if_needed(key, start?)?;
        sighting.set_can_rerun(can_rerun(key));
        Some(Self::NoteHost(Box::new(sighting)))
    }

    /// Makes the call.
    pub(crate) fn execute(self, store: &mut dyn Backend) -> Reply {
        match self {
            Self::Acquire(request) => Reply::Acquired(store.acquire(&request)),
            Self::Look(key) => Reply::Looked(store.holders(Some(&key))),
            Self::ReadSchedule(key) => Reply::ScheduleRead(read_schedule(store, &key)),
            Self::FindUnreportedRun(key, start) => {
                Reply::UnreportedRun(find_unreported_run(store, &key, &start))
            }
            Self::Wait(waiter, limit) => Reply::Queued(store.wait(&waiter, limit)),
            Self::CheckIn(call) => Reply::CheckedIn(check_in(store, *call)),
            Self::CheckMark(check) => Reply::MarkChecked(check_mark_before_run(store, &check)),
            Self::Renew(grant, ttl) => Reply::Renewed(store.renew(&grant, ttl, Revive::Allowed)),
            Self::Peek(grant, deadline) => Reply::Peeked {
                is_intact: is_lease_intact(store, &grant, deadline),
            },
            Self::Release(grant, End::Dropped, entry) => {
                Reply::Released(release(store, &grant, End::Dropped, entry.as_deref()))
            }
            Self::Release(grant, end, entry) => {
                let answer = release(store, &grant, end, entry.as_deref());
                confirm_end_on_replicas(store, answer)
            }
            Self::FinishScheduled(start, end, entry, context) => {
                let answer = finish_scheduled(store, &start, end, &entry, &context);
                confirm_end_on_replicas(store, answer)
            }
            Self::FinishOnce(entry) => {
                let answer = release_and_mark_done(store, &entry);
                confirm_end_on_replicas(store, answer)
            }
            Self::CountAsSuccess(start, entry) => {
                let key = &entry.grant.key;
                let rule = |rows: &mut Rows, now| {
                    change_job(rows, key, now, |job, _| {
                        job.note_run_still_going(&entry, &start)
                    })
                };
                Reply::CountedAsSuccess(store.amend_for(Amendment::EndOfRun, key, rule).map(drop))
            }
            Self::NoteDeadRun(grant) => Reply::Recorded(note_dead_run(store, &grant)),
            Self::Record(entry) => Reply::Recorded(store.record(&entry)),
            Self::KeepOutput(grant, text) => Reply::Recorded(store.keep_output(&grant, &text)),
            Self::KeepContext(grant, context) => {
                store.keep_context(&grant, &context).ok();
                Reply::Recorded(Ok(()))
            }
            Self::NoteHost(sighting) => {
                let rule = |rows: &mut Rows, now| {
                    change_job(rows, &sighting.key, now, |job, _| {
                        job.note_sighting(&sighting)
                    })
                };
                store
                    .amend_for(Amendment::EndOfRun, &sighting.key, rule)
                    .ok();
                Reply::Recorded(Ok(()))
            }
            Self::Skip(skip) => Reply::Skipped(store.skip(&skip)),
            Self::Forget(key, owners) => Reply::Forgot(store.forget(&key, &owners)),
            Self::ForgetRefusals => {
                store.forget_refusals();
                Reply::Forgot(Ok(()))
            }
        }
    }
}

/// Another host may have taken the lease over since it was seen, and has then noted the run itself.
fn note_dead_run(store: &mut dyn Backend, grant: &Grant) -> Result<()> {
    let rule = |rows: &mut Rows, now| {
        change_job(rows, &grant.key, now, |job, holders| {
            let is_dead = |row: &&Holder| row.grant == *grant && row.state == State::Expired;
            if let Some(lease) = holders.iter().find(is_dead) {
                job.note_dead_overlapping_run(lease);
            }
        })
    };
    store.amend(&grant.key, rule).map(drop)
}

fn read_schedule(store: &mut dyn Backend, key: &Key) -> Result<Option<Box<Job>>> {
    Ok(store.declarations(Some(key))?.schedules.pop().map(Box::new))
}

/// Reads what the start of a job with this `--after` has to know.
pub(crate) fn read_leaders(store: &mut dyn Backend, after: &[Key]) -> Result<Leaders> {
    let mut rows_by_key = Vec::new();
    let mut leaders = Leaders::read(after.iter().cloned(), |key| {
        if !after.contains(key) {
            return Ok(store.schedules(Some(key))?.pop());
        }
        let (job, rows) = store.job_and_holders(key)?;
        rows_by_key.push((key.clone(), rows));
        Ok::<_, StoreError>(job)
    })?;

    for (key, rows) in rows_by_key {
        leaders.add_rows(&key, rows);
    }
    Ok(leaders)
}

/// Returns the time left on the lease of a run whose end is not recorded. Fails if that run's host
/// could not record it now either.
fn find_unreported_run(
    store: &mut dyn Backend,
    key: &Key,
    start: &ScheduledStart,
) -> Result<Option<Duration>> {
    let schedule = read_schedule(store, key)?;
    let Some(token) = schedule.and_then(|state| state.unreported_run_for(start)) else {
        return Ok(None);
    };

    // A read-only server answers reads, so try a write that changes nothing.
    store.forget(key, &[Owner::generate()])?;

    let rows = store.holders(Some(key))?;
    let lease = rows
        .iter()
        .find(|row| row.grant.token == token && row.state.is_live());
    Ok(Some(lease.map_or(Duration::ZERO, |row| row.remaining)))
}

fn is_lease_intact(store: &mut dyn Backend, grant: &Grant, deadline: Tick) -> bool {
    let rows = store.peek(&grant.key, deadline).unwrap_or_default();
    rows.iter()
        .any(|row| row.grant == *grant && row.revocation.is_none())
}

/// Records a start. If it begins a run, the replicas have to confirm that, or `--at-most-once` could
/// start the job again after a failover.
fn check_in(store: &mut dyn Backend, mut call: CheckIn) -> Result<Box<CheckedIn>> {
    call.start.admission.leaders = read_leaders(store, &call.start.policy.after)?;
    let answer = store.check_in(&call)?;

    let has_lease = matches!(call.stage, Stage::Granted(_));
    if has_lease && answer.skip_reason.is_none() {
        store.await_replicas()?;
    }
    Ok(Box::new(answer))
}

/// Like [`check_mark`]. If the check stores the number of `--order`, the replicas have to confirm it.
fn check_mark_before_run(store: &mut dyn Backend, check: &MarkCheck) -> Result<Option<Box<Mark>>> {
    let mark = check_mark(store, check)?;
    if check.setter.is_some() && mark.is_none() {
        store.await_replicas()?;
    }
    Ok(mark)
}

/// Has the replicas confirm what the end of a run has recorded. That comes after the release, so a
/// primary whose replica is merely away is left with no lease that would look like a dead host's.
fn confirm_end_on_replicas(store: &mut dyn Backend, answer: Result<Released>) -> Reply {
    match answer {
        Ok(released) => match store.await_replicas() {
            Ok(()) => Reply::Released(Ok(released)),
            Err(error) => Reply::Unconfirmed(released, error),
        },
        Err(error) => Reply::Released(Err(error)),
    }
}

/// Returns the mark that makes a run needless. One server in a quorum may have missed the latest
/// mark, so the highest mark wins.
fn check_mark(store: &mut dyn Backend, check: &MarkCheck) -> Result<Option<Box<Mark>>> {
    let answers = store.amend(&check.key, |rows, now| check.apply(rows, now))?;
    let highest = answers.into_iter().flatten().max_by_key(|mark| mark.kind);
    Ok(highest.map(Box::new))
}

fn finish_scheduled(
    store: &mut dyn Backend,
    start: &ScheduledStart,
    end: End,
    entry: &Entry,
    context: &RunContext,
) -> Result<Released> {
    let note = |rows: &mut Rows, now| check_out::record_run_end(rows, entry, start, now);
    if store.release_with_records(entry, end, Some(context), &note)? {
        return Ok(Released::Released);
    }

    let mut noted = store.note_run(entry, start);
    if let Err(StoreError::Denied(_)) = noted {
        // If the login was refused, the release might log in successfully a moment later, and the
        // run would go unrecorded.
        store.holders(Some(&entry.grant.key))?;
        noted = store.note_run(entry, start);
    }

    match noted {
        // The next holder must find the run's record, unless the record can never be written.
        Ok(()) | Err(StoreError::Denied(_) | StoreError::Schema(_)) => {
            release(store, &entry.grant, end, Some(entry))
        }
        Err(error) => Err(error),
    }
}

fn release_and_mark_done(store: &mut dyn Backend, entry: &Entry) -> Result<Released> {
    let check = MarkCheck {
        key: entry.grant.key.clone(),
        condition: Condition::Once,
        setter: Some(entry.claimant.clone()),
    };
    let end = End::Finished { succeeded: true };

    let note = |rows: &mut Rows, now| {
        check.apply(rows, now);
        check_out::record_unscheduled_run_end(rows, entry, now);
    };
    if store.release_with_records(entry, end, None, &note)? {
        return Ok(Released::Released);
    }

    check_mark(store, &check)?;
    release(store, &entry.grant, end, Some(entry))
}

/// Releases a lease. If a proxy sends the release twice, the answer belongs to the duplicate. If
/// the grant's row still exists, the first release closed it, and the lease was not removed.
fn release(
    store: &mut dyn Backend,
    grant: &Grant,
    end: End,
    entry: Option<&Entry>,
) -> Result<Released> {
    let answer = store.release(grant, end, entry)?;
    if answer == Released::NotHeld
        && end != End::Dropped
        && let Ok(rows) = store.holders(Some(&grant.key))
        && rows.iter().any(|row| row.grant == *grant)
    {
        return Ok(Released::Released);
    }
    Ok(answer)
}
