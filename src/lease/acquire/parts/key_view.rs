//! The key as it was last seen.

use std::time::Duration;

use crate::lock::{Holder, State};
use crate::system::clock::Tick;

#[derive(Clone, Debug, Hash)]
pub(crate) struct KeyView {
    /// The rows that we are waiting for.
    holders: Vec<Holder>,
    /// When the rows in `holders` arrived. A waiter that sleeps in the queue learns nothing new
    /// about them.
    holders_seen_at: Tick,
    /// When the rows were last requested. Their ages count up to about this moment.
    read_at: Tick,
    /// When a server that is settling after a restart will grant again, as first estimated.
    grants_resume_at: Option<Tick>,
}

impl KeyView {
    pub(crate) fn new(now: Tick) -> Self {
        Self {
            holders: Vec::new(),
            holders_seen_at: now,
            read_at: now,
            grants_resume_at: None,
        }
    }

    pub(crate) fn holders(&self) -> &[Holder] {
        &self.holders
    }

    pub(crate) fn holders_seen_at(&self) -> Tick {
        self.holders_seen_at
    }

    pub(crate) fn set_holders(&mut self, holders: Vec<Holder>, now: Tick) {
        self.holders = holders;
        self.holders_seen_at = now;
    }

    pub(crate) fn take_holders(&mut self) -> Vec<Holder> {
        std::mem::take(&mut self.holders)
    }

    /// Returns the time until the first holder may expire.
    pub(crate) fn time_to_next_expiry(&self) -> Option<Duration> {
        self.holders.iter().map(|row| row.remaining).min()
    }

    pub(crate) fn read_at(&self) -> Tick {
        self.read_at
    }

    pub(crate) fn note_read(&mut self, sent: Tick) {
        self.read_at = sent;
    }

    /// Returns how much longer a restarted Redis is settling: it grants nothing until the leases
    /// that it may have lost have expired. Returns `None` if it is not settling, or if an operator
    /// has blocked the key.
    pub(crate) fn settling_time_left(&self) -> Option<Duration> {
        let block = self
            .holders
            .iter()
            .find(|row| row.state == State::Blocked)?;
        block.is_settling().then_some(block.remaining)
    }

    /// Notes when a restarted server will grant again. Only the first estimate counts, so a server
    /// that keeps restarting cannot make us wait for ever.
    pub(crate) fn expect_grants_to_resume_at(&mut self, moment: Tick) {
        self.grants_resume_at.get_or_insert(moment);
    }

    pub(crate) fn grants_resume_at(&self) -> Option<Tick> {
        self.grants_resume_at
    }
}
