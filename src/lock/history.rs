//! The history: one entry for each lease that has ended.
//!
//! The holder records it together with the release. If the holder never released the
//! lease, the next one or a cleanup records it.

use std::time::Duration;

use serde::{Serialize, Serializer};

use crate::lock::{
    Claimant, Grant, Holder, Key, Kind, Owner, State, Token, fit_to_column, foremost,
};
use crate::system::moment::StoreTime;

/// How a lease ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Ending {
    /// The job ended with an exit status.
    Exited,
    /// A signal killed the job.
    Signaled,
    /// The job exceeded its time limit and was stopped.
    Timeout,
    /// The lease was lost and the job was stopped.
    Lost,
    /// An operator revoked the lease, and the job was stopped.
    Revoked,
    /// A signal ended dblock before the job started, or cut short a job that has to run once.
    Interrupted,
    /// The command could not be started.
    NotStarted,
    /// An internal error, or an unknown outcome.
    Error,
    /// A lease held by hand was released.
    Released,
    /// The holder never released the lease.
    Expired,
}

impl Ending {
    /// All endings.
    pub const ALL: [Self; 10] = [
        Self::Exited,
        Self::Signaled,
        Self::Timeout,
        Self::Lost,
        Self::Revoked,
        Self::Interrupted,
        Self::NotStarted,
        Self::Error,
        Self::Released,
        Self::Expired,
    ];

    /// Returns the name used in tables, reports and JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Exited => "exited",
            Self::Signaled => "signaled",
            Self::Timeout => "timeout",
            Self::Lost => "lost",
            Self::Revoked => "revoked",
            Self::Interrupted => "interrupted",
            Self::NotStarted => "not-started",
            Self::Error => "error",
            Self::Released => "released",
            Self::Expired => "expired",
        }
    }

    /// Returns whether the ending alone shows that a run was interrupted. If dblock was asked to
    /// stop, the ending is usually the job's own.
    pub(crate) fn is_interruption(self) -> bool {
        matches!(
            self,
            Self::Lost | Self::Revoked | Self::Interrupted | Self::Expired
        )
    }

    /// Returns whether the holder could not keep its lease.
    pub(crate) fn is_loss(self) -> bool {
        matches!(self, Self::Lost | Self::Expired)
    }

    /// Parses a stored name. Unknown names map to [`Ending::Error`].
    #[must_use]
    pub fn from_store(word: &str) -> Self {
        Self::ALL
            .into_iter()
            .find(|ending| ending.as_str() == word)
            .unwrap_or(Self::Error)
    }
}

impl Serialize for Ending {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

/// A history entry: the record of a finished lease.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Entry {
    // The library treats it as opaque. The fields are public only for the integration tests.
    /// The grant.
    #[doc(hidden)]
    pub grant: Grant,
    /// The kind of holder.
    #[doc(hidden)]
    pub kind: Kind,
    /// The holding process.
    #[doc(hidden)]
    pub claimant: Claimant,
    /// How it ended.
    #[doc(hidden)]
    pub ending: Ending,
    /// The exit status of the job, or of dblock without a job; `None` after a signal,
    /// or if it is unknown.
    #[doc(hidden)]
    pub status: Option<u8>,
    /// The signal that killed the job, or dblock.
    #[doc(hidden)]
    pub signal: Option<i32>,
    /// An explanation, if the other fields are not enough.
    #[doc(hidden)]
    pub reason: Option<String>,
    /// Time from the start to the grant, if it is known.
    #[doc(hidden)]
    pub waited: Option<Duration>,
    /// Time from the grant to the end.
    #[doc(hidden)]
    pub held: Duration,
    /// How long ago the run has ended when the entry is sent. A success may have to wait for hours
    /// until the store is back. The store subtracts this from its own time.
    #[doc(hidden)]
    pub age: Duration,
    /// Number of renewals.
    #[doc(hidden)]
    pub renewals: u64,
    /// The interval at which the job is due. The store keeps it with the key's
    /// schedule, and not in the history.
    #[doc(hidden)]
    pub every: Option<Duration>,
    /// The grant time in Unix milliseconds by the store's clock, for display. Set by the store.
    #[doc(hidden)]
    pub acquired_at: Option<i64>,
    /// The end time, in the same format. Also set by the store.
    #[doc(hidden)]
    pub ended_at: Option<i64>,
    /// Whether a third party recorded the entry. The holder's own entry always takes precedence.
    #[doc(hidden)]
    pub reported_by_others: bool,
}

impl Entry {
    /// Returns the holder's own entry, without any details.
    pub(crate) fn new(grant: Grant, kind: Kind, claimant: Claimant, ending: Ending) -> Self {
        Self {
            grant,
            kind,
            claimant,
            ending,
            status: None,
            signal: None,
            reason: None,
            waited: None,
            held: Duration::ZERO,
            age: Duration::ZERO,
            renewals: 0,
            every: None,
            acquired_at: None,
            ended_at: None,
            reported_by_others: false,
        }
    }

    /// Returns the entry that a third party records for a lease that ends now.
    #[must_use]
    #[doc(hidden)]
    pub fn reported_by_others(row: &Holder, ending: Ending, reason: Option<String>) -> Self {
        Self {
            reason: reason.map(|reason| fit_to_column(&reason)),
            held: row.held,
            renewals: row.renewals,
            acquired_at: row.acquired_at,
            reported_by_others: true,
            ..Self::new(row.grant.clone(), row.kind, row.claimant.clone(), ending)
        }
    }

    /// Returns the entry for a lease that is released by hand, or `None` if it had
    /// already been released.
    #[must_use]
    #[doc(hidden)]
    pub fn given_back(row: &Holder) -> Option<Self> {
        let ending = match row.state {
            State::Held | State::Revoked => Ending::Released,
            // The lease expired before this release.
            State::Expired => Ending::Expired,
            State::Closing | State::Done | State::Blocked => return None,
        };
        Some(Self::reported_by_others(row, ending, None))
    }

    /// The `reason` recorded when a non-zero exit status counts as a success. It is a stored
    /// format: other words would turn past successes into failures.
    pub(crate) const ACCEPTED: &str = "accepted by --success-exit";

    /// The prefix of the note that names the person who started a run. It is a stored format.
    pub(crate) const BY_HAND: &str = "by hand: ";

    /// The `reason` of the entry that `dblock retire` adds. It is a stored format.
    pub(crate) const RETIRED: &str = "retired";

    /// The prefix of the `reason` in the entry that `dblock resolve` adds. It is a stored format.
    const RESOLVED: &str = "resolved: ";
    /// The prefix of the keys that [`Self::operator_commands_key`] returns.
    const COMMANDS: &str = "dblock-commands-";

    /// Returns the entry that `dblock retire` adds.
    pub(crate) fn retirement(last_run: &Grant, by: Claimant) -> Self {
        Self::closing_failure_streak(last_run, by, Self::RETIRED)
    }

    /// Returns the entry that `dblock resolve` adds.
    pub(crate) fn resolution(last_run: &Grant, by: Claimant, why: &str) -> Self {
        Self::closing_failure_streak(last_run, by, &format!("{}{why}", Self::RESOLVED))
    }

    /// Returns an entry that closes a series of failures. Every version of dblock reads it as a run
    /// that a program has released, which is neither a success nor a failure.
    fn closing_failure_streak(last_run: &Grant, by: Claimant, reason: &str) -> Self {
        let grant = Grant {
            owner: Owner::generate(),
            ..last_run.clone()
        };
        Self {
            reason: Some(fit_to_column(reason)),
            ..Self::new(grant, Kind::Run, by, Ending::Released)
        }
    }

    /// Returns the entry for an operator's command on a key, with `what` as its reason. It is stored
    /// under [`Self::operator_commands_key`], and has the key itself in place of a command.
    pub(crate) fn for_operator_command(key: &Key, mut by: Claimant, what: &str) -> Self {
        let grant = Grant {
            key: Self::operator_commands_key(key),
            slot: 0,
            owner: Owner::generate(),
            token: Token(0),
        };
        by.command = key.to_string();
        Self {
            kind: Kind::Block,
            ..Self::closing_failure_streak(&grant, by, what)
        }
    }

    /// Returns the separate key under which operators' commands on `key` are recorded. Every
    /// version of dblock judges a job by the latest entries of the job's key, where the commands of
    /// a few deployments would crowd out the runs.
    pub(crate) fn operator_commands_key(key: &Key) -> Key {
        let checksum = crc32fast::hash(key.as_str().as_bytes());
        Key::from_store(format!("{}{checksum:08x}", Self::COMMANDS))
    }

    pub(crate) fn is_key_for_operator_commands(key: &Key) -> bool {
        key.as_str().starts_with(Self::COMMANDS)
    }

    /// Returns whether it is an entry of [`Self::for_operator_command`], as it is stored.
    pub(crate) fn is_operator_command_entry(&self) -> bool {
        self.kind == Kind::Block && Self::is_key_for_operator_commands(&self.grant.key)
    }

    /// Moves a stored entry of [`Self::for_operator_command`] back to the key that the command
    /// acted on.
    pub(crate) fn move_to_target_key(&mut self) {
        if self.is_operator_command_entry() {
            self.grant.key = Key::from_store(std::mem::take(&mut self.claimant.command));
        }
    }

    /// Returns whether the entry records an operator's command instead of a lease.
    pub(crate) fn is_by_operator(&self) -> bool {
        self.kind == Kind::Block || self.is_retirement() || self.resolution_reason().is_some()
    }

    /// Returns the note that names the person who started this run, if it has one.
    pub(crate) fn by_hand_note(&self) -> Option<&str> {
        let note = self.claimant.note.as_deref()?;
        (self.kind == Kind::Run && note.starts_with(Self::BY_HAND)).then_some(note)
    }

    pub(crate) fn is_retirement(&self) -> bool {
        self.ending == Ending::Released && self.reason.as_deref() == Some(Self::RETIRED)
    }

    /// Returns the operator's reason, if `dblock resolve` added this entry.
    pub(crate) fn resolution_reason(&self) -> Option<&str> {
        if self.ending != Ending::Released {
            return None;
        }
        self.reason.as_deref()?.strip_prefix(Self::RESOLVED)
    }

    /// Returns who has ended the lease with `dblock force-release`, as `user@host`. Only the reason
    /// has that, in the words of a [`Revocation`](crate::lock::Revocation).
    pub(crate) fn revoker(&self) -> Option<&str> {
        if self.ending != Ending::Revoked {
            return None;
        }
        let (_, rest) = self.reason.as_deref()?.split_once("revoked by ")?;
        rest.split([':', ';']).next()
    }

    /// Returns whether the job exited with 0, or with another status that counts as a success.
    #[must_use]
    #[doc(hidden)]
    pub fn succeeded(&self) -> bool {
        self.ending == Ending::Exited
            && (self.status == Some(0) || self.reason.as_deref() == Some(Self::ACCEPTED))
    }

    /// Returns whether the entry is neither a success nor a release by hand.
    pub(crate) fn is_failure(&self) -> bool {
        !self.succeeded() && self.ending != Ending::Released
    }

    /// Returns [`Self::acquired_at`] as a `StoreTime`.
    pub(crate) fn grant_time(&self) -> Option<StoreTime> {
        self.acquired_at.map(StoreTime::from_unix_millis)
    }

    /// Returns whether the entry has been held up for long enough to make its time of arrival misleading.
    pub(crate) fn is_recorded_late(&self) -> bool {
        self.age >= Duration::from_secs(5)
    }

    /// Returns how long ago the lease was granted when the entry is sent.
    pub(crate) fn time_since_grant(&self) -> Duration {
        self.held.saturating_add(self.age)
    }

    /// Returns [`Self::ended_at`] as a `StoreTime`.
    pub(crate) fn end_time(&self) -> Option<StoreTime> {
        self.ended_at.map(StoreTime::from_unix_millis)
    }
}

/// A filter on how leases ended.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Ends {
    /// All entries.
    #[default]
    All,
    /// Successful jobs.
    Succeeded,
    /// Everything except successes, and releases by hand or by a program.
    Failed,
}

/// A query of the history. An entry must match all criteria.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Query {
    /// The keys to match; empty matches all keys.
    pub keys: Vec<Key>,
    /// The host to match.
    pub host: Option<String>,
    /// The maximum time since the lease ended, by the store's clock.
    pub since: Option<Duration>,
    /// The endings to match.
    pub ends: Ends,
    /// The maximum number of entries. The newest are returned.
    pub limit: u32,
}

impl Query {
    /// Returns the query for a key's last entry.
    #[must_use]
    pub fn last(key: &Key, ends: Ends) -> Self {
        Self {
            keys: vec![key.clone()],
            ends,
            limit: 1,
            ..Self::default()
        }
    }
}

/// The reason for a skipped attempt. Causes sort alphabetically.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Cause {
    /// An operator's block.
    Blocked,
    /// [`Terms::at_least`](crate::lock::Terms::at_least) or
    /// [`Terms::lock_delay`](crate::lock::Terms::lock_delay) of an earlier
    /// holder.
    Closing,
    /// A run that had succeeded: see
    /// [`Terms::once_per`](crate::lock::Terms::once_per).
    Done,
    /// Another holder.
    Held,
}

impl Cause {
    /// Every cause.
    pub const ALL: [Self; 4] = [Self::Blocked, Self::Closing, Self::Done, Self::Held];

    /// Returns the name used in tables and JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Held => "held",
            Self::Closing => "closing",
            Self::Done => "done",
            Self::Blocked => "blocked",
        }
    }

    /// Parses a stored name. Unknown names map to [`Cause::Held`].
    #[must_use]
    pub fn from_store(word: &str) -> Self {
        Self::ALL
            .into_iter()
            .find(|cause| cause.as_str() == word)
            .unwrap_or(Self::Held)
    }
}

impl Serialize for Cause {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

/// An attempt that gave up because the key was busy.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Skip {
    /// The key.
    pub key: Key,
    /// The reason the key was busy.
    pub cause: Cause,
    /// The largest token of the key's rows; 0 if there were none.
    pub token: Token,
}

impl Skip {
    /// Returns the skip of an attempt that found these rows.
    #[must_use]
    pub fn of(key: &Key, rows: &[Holder]) -> Self {
        let cause = match foremost(rows).map(|row| row.state) {
            Some(State::Closing) => Cause::Closing,
            Some(State::Done) => Cause::Done,
            Some(State::Blocked) => Cause::Blocked,
            Some(State::Held | State::Revoked | State::Expired) | None => Cause::Held,
        };
        let tokens = rows.iter().map(|row| row.grant.token);
        Self {
            key: key.clone(),
            cause,
            token: tokens.max().unwrap_or(Token(0)),
        }
    }
}

/// A counter of skipped attempts for one key, hour and cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Skips {
    /// The key.
    pub key: Key,
    /// The start of the hour in Unix milliseconds, by the store's clock.
    pub hour: i64,
    /// The reason the key was busy.
    pub cause: Cause,
    /// The largest token that the skipped attempts found.
    pub token: Token,
    /// Number of attempts.
    pub count: u64,
    /// Number of attempts that found this token.
    pub in_a_row: u64,
    /// Time of the last attempt, in the same form as `hour`.
    pub last_at: i64,
}

impl Skips {
    /// Returns an empty counter for `hour`.
    #[must_use]
    pub fn none(skip: &Skip, hour: i64) -> Self {
        Self {
            key: skip.key.clone(),
            hour,
            cause: skip.cause,
            token: Token(0),
            count: 0,
            in_a_row: 0,
            last_at: hour,
        }
    }

    /// Returns the counter after one more skip, at `now`.
    #[must_use]
    pub fn counted(mut self, skip: &Skip, now: i64) -> Self {
        self.count += 1;
        self.in_a_row = if skip.token > self.token {
            1
        } else {
            self.in_a_row + 1
        };
        self.token = self.token.max(skip.token);
        self.last_at = now;
        self
    }

    /// Returns [`Self::last_at`] as a `StoreTime`.
    pub(crate) fn last_time(&self) -> StoreTime {
        StoreTime::from_unix_millis(self.last_at)
    }
}

/// Length of an hour in milliseconds.
pub const HOUR: i64 = 3_600_000;

/// Counts the skipped attempts at a key since its last grant, given its counters and the newest
/// grant's token, if known. Skips caused by an earlier success are normal and are not counted.
#[must_use]
pub(crate) fn skipped_in_a_row(counters: &[Skips], granted: Option<Token>) -> u64 {
    let trouble = counters.iter().filter(|skips| skips.cause != Cause::Done);
    let newest = trouble.clone().map(|skips| skips.token).max();
    if newest < granted {
        return 0;
    }

    trouble
        .filter(|skips| Some(skips.token) == newest)
        .map(|skips| skips.in_a_row)
        .sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_ending_has_a_word_of_its_own() {
        for ending in Ending::ALL {
            assert_eq!(Ending::from_store(ending.as_str()), ending);
        }
        assert_eq!(Ending::from_store("nonsense"), Ending::Error);
        for cause in Cause::ALL {
            assert_eq!(Cause::from_store(cause.as_str()), cause);
        }
        assert_eq!(Cause::from_store("nonsense"), Cause::Held);
    }

    #[test]
    fn skips_count_in_a_row_until_the_next_grant() {
        let skip = |cause, token| Skip {
            key: Key::new("k").expect("a key"),
            cause,
            token: Token(token),
        };
        let counter = |hour, cause, tokens: &[u64]| {
            let zero = Skips::none(&skip(cause, 0), hour);
            let skips = tokens.iter().map(|token| skip(cause, *token));
            skips.fold(zero, |counter, skip| counter.counted(&skip, hour + 1))
        };
        let first = counter(0, Cause::Held, &[7, 7, 9, 9]);
        assert_eq!((first.count, first.in_a_row), (4, 2));
        // An attempt that saw an older holder is reported late.
        let second = counter(HOUR, Cause::Held, &[9, 0, 9]);
        assert_eq!((second.token, second.in_a_row), (Token(9), 3));
        let done = counter(HOUR, Cause::Done, &[11, 11]);
        let all = [first, second, done];
        assert_eq!(skipped_in_a_row(&all, None), 5);
        assert_eq!(skipped_in_a_row(&all, Some(Token(9))), 5);
        assert_eq!(skipped_in_a_row(&all, Some(Token(10))), 0);
        assert_eq!(skipped_in_a_row(&[], Some(Token(1))), 0);
        assert_eq!(skipped_in_a_row(&[], None), 0);
    }
}
