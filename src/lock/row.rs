//! The stored data of a slot, and the state derived from it.

use std::time::Duration;

use crate::lock::{
    BLOCK_SLOT, Claimant, Grant, Holder, Key, Kind, Owner, Phase, Request, Revocation, State,
    Token, is_state_slot, to_millis,
};
use crate::system::moment::StoreTime;

/// The store's current time in milliseconds. On a server, both values come from one
/// clock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Now {
    /// The lease clock.
    pub clock: i64,
    /// Unix time, for display and for deadlines that survive a reboot.
    pub day: i64,
}

impl Now {
    /// Returns [`Self::day`] as a `StoreTime`.
    pub(crate) fn store_time(self) -> StoreTime {
        StoreTime::from_unix_millis(self.day)
    }
}

/// The stored data of a slot. Times are milliseconds on the lease clock unless noted otherwise.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Row {
    /// The row's grant.
    pub grant: Grant,
    /// The row's phase.
    pub phase: Phase,
    /// The kind of holder.
    pub kind: Kind,
    /// Number of slots that the holder requested.
    pub slots: u16,
    /// The holding process.
    pub claimant: Claimant,
    /// The length of the lease.
    pub ttl: Duration,
    /// Number of renewals so far.
    pub renewals: u64,
    /// The revocation, if the lease was revoked.
    pub revocation: Option<Revocation>,
    /// When it was granted.
    pub granted_at: i64,
    /// The grant time in Unix milliseconds; `None` if the stored value is invalid.
    pub acquired_at: Option<i64>,
    /// When the lease expires; `i64::MAX` for an indefinite block.
    pub expires_at: i64,
    /// How long after its expiry others must wait for the slot, in milliseconds.
    pub delay: i64,
    /// The earliest time at which the slot reopens.
    pub keep_until: i64,
    /// When a success stops counting, in Unix milliseconds.
    pub done_until: i64,
}

impl Row {
    /// Returns a new row that does not prevent any grant.
    pub(crate) fn released(grant: Grant, claimant: Claimant, now: Now) -> Self {
        Self {
            grant,
            phase: Phase::Released,
            kind: Kind::Run,
            slots: 0,
            claimant,
            ttl: Duration::ZERO,
            renewals: 0,
            revocation: None,
            granted_at: now.clock,
            acquired_at: Some(now.day),
            expires_at: 0,
            delay: 0,
            keep_until: 0,
            done_until: 0,
        }
    }

    /// Returns the row of a request that is granted now.
    #[must_use]
    pub fn granted(request: &Request, token: Token, now: Now) -> Self {
        let terms = &request.terms;
        let grant = Grant {
            key: request.key.clone(),
            slot: request.slot,
            owner: request.owner.clone(),
            token,
        };
        Self {
            phase: Phase::Held,
            kind: request.kind,
            slots: terms.slots,
            ttl: request.ttl.get(),
            expires_at: add_duration(now.clock, request.ttl.get()),
            delay: to_signed_millis(terms.lock_delay),
            keep_until: end_time_or_zero(now.clock, terms.at_least),
            done_until: end_time_or_zero(now.day, terms.once_per.unwrap_or_default()),
            ..Self::released(grant, request.claimant.clone(), now)
        }
    }

    /// Returns the row of a block that begins now.
    #[must_use]
    pub fn block(
        key: &Key,
        duration: Option<Duration>,
        claimant: &Claimant,
        token: Token,
        now: Now,
    ) -> Self {
        let grant = Grant {
            key: key.clone(),
            slot: BLOCK_SLOT,
            owner: Owner::generate(),
            token,
        };
        Self {
            phase: Phase::Blocked,
            kind: Kind::Block,
            expires_at: duration.map_or(i64::MAX, |duration| add_duration(now.clock, duration)),
            ..Self::released(grant, claimant.clone(), now)
        }
    }

    /// Returns whether the row survives a reboot: an indefinite block, a success or a schedule.
    #[must_use]
    pub fn outlives_reboot(&self) -> bool {
        self.expires_at == i64::MAX || self.phase == Phase::Done || is_state_slot(self.grant.slot)
    }

    /// Returns what remains of the row after a reboot of the host: no holder has
    /// survived, but a success still counts.
    #[must_use]
    pub fn after_reboot(self, now: Now) -> Self {
        if self.expires_at == i64::MAX {
            return self;
        }
        Self {
            granted_at: now.clock,
            expires_at: 0,
            delay: 0,
            keep_until: 0,
            ..self
        }
    }

    /// Returns the state and its remaining time, or `None` if the row is obsolete.
    /// The stores' conditions for a grant must agree with this.
    #[must_use]
    pub fn state(&self, now: Now) -> Option<(State, Duration)> {
        let moments = Moments {
            phase: self.phase,
            lease: self.expires_at.saturating_sub(now.clock),
            delay: self.delay,
            keep: self.keep_until.saturating_sub(now.clock),
            done: self.done_until.saturating_sub(now.day),
        };
        let (state, left) = moments.state()?;
        Some((state, Duration::from_millis(left)))
    }

    /// Returns the row's public view, or `None` if it is obsolete.
    #[must_use]
    pub fn holder(self, now: Now) -> Option<Holder> {
        if is_state_slot(self.grant.slot) {
            return None;
        }
        let (state, remaining) = self.state(now)?;
        Some(self.into_holder(state, remaining, now))
    }

    pub(crate) fn into_holder(self, state: State, remaining: Duration, now: Now) -> Holder {
        Holder {
            grant: self.grant,
            state,
            kind: self.kind,
            slots: self.slots,
            claimant: self.claimant,
            acquired_at: self.acquired_at,
            held: millis(now.clock.saturating_sub(self.granted_at)),
            remaining,
            ttl: self.ttl,
            renewals: self.renewals,
            revocation: self.revocation,
        }
    }

    /// Returns [`Self::acquired_at`] as a `StoreTime`.
    pub(crate) fn grant_time(&self) -> Option<StoreTime> {
        self.acquired_at.map(StoreTime::from_unix_millis)
    }
}

/// The deadlines that decide the state of a row, in milliseconds from now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Moments {
    /// The row's phase.
    pub phase: Phase,
    /// Until [`Row::expires_at`].
    pub lease: i64,
    /// See [`Row::delay`].
    pub delay: i64,
    /// Until [`Row::keep_until`].
    pub keep: i64,
    /// Until [`Row::done_until`].
    pub done: i64,
}

impl Moments {
    /// Returns the state and its remaining milliseconds, or `None` if the row is obsolete.
    #[must_use]
    pub(crate) fn state(&self) -> Option<(State, u64)> {
        let Self { lease, done, .. } = *self;
        let closed = lease.saturating_add(self.delay).max(self.keep);
        let (state, left) = match self.phase {
            Phase::Blocked if lease > 0 => (State::Blocked, lease),
            Phase::Blocked => return None,
            Phase::Held if lease > 0 => (State::Held, lease),
            Phase::Revoked if lease > 0 => (State::Revoked, lease),
            _ if closed > 0 => (State::Closing, closed),
            Phase::Done if done > 0 => (State::Done, done),
            Phase::Held | Phase::Revoked => (State::Expired, 0),
            Phase::Released | Phase::Done => return None,
        };
        Some((state, left.unsigned_abs()))
    }
}

/// Returns the moment `length` after `start`.
pub(super) fn add_duration(start: i64, duration: Duration) -> i64 {
    start.saturating_add_unsigned(to_millis(duration))
}

/// Returns when a term such as `at_least` ends. For a term that was not requested, that is 0 and
/// not `start`, so that it does not take effect when a clock is set back.
fn end_time_or_zero(start: i64, duration: Duration) -> i64 {
    if duration.is_zero() {
        0
    } else {
        add_duration(start, duration)
    }
}

/// Converts a duration to the milliseconds of a signed column.
fn to_signed_millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

/// Converts milliseconds to a duration, clamping negative values to zero.
#[must_use]
pub(crate) fn millis(number: i64) -> Duration {
    Duration::from_millis(u64::try_from(number).unwrap_or(0))
}
