//! Decides what a waiter makes of a look: who is ahead, and how it waits for them. Pure.

use std::time::Duration;

use super::statements::{KeyAndQueue, ListedWaiter, SleepTarget};
use crate::lock::{Holder, Owner};
use crate::store::Place;
use crate::store::queue::{
    FRONT_WAITERS, POLL, POLL_OUTSIDE_QUEUE, Pace, QueueView, WaiterAhead, Wake,
    poll_interval_for_place,
};

/// Largest number of a key's waiters that keep a connection.
const MAX_CONNECTED_WAITERS: u64 = 64;
/// The longest pause of the first waiter for one of several slots, whose holders wake nobody.
const POLL_FOR_SLOTS: Duration = Duration::from_millis(70);

/// What the decision needs to know of the client and its request.
#[derive(Clone, Copy, Debug)]
pub(super) struct Circumstances {
    /// False with `--wake poll`.
    pub is_ordered: bool,
    /// Whether the session has user-level locks, and lasts from one packet to the next.
    pub can_sleep: bool,
    pub has_queue_lock: bool,
    /// Whether the look has read the table of waiters.
    pub reads_queue: bool,
    pub slots: u16,
}

/// What the looks of the current wait have shown.
#[derive(Debug, Default)]
pub(super) struct Position {
    pub target: SleepTarget,
    /// Whether the account may not use the table of waiters, and so waits unseen.
    pub is_unlisted: bool,
    /// Whether the server has no room for idle connections.
    pub is_server_crowded: bool,
    /// Whether so many are ahead that this waiter keeps no connection.
    pub is_far_back: bool,
    /// Whether this waiter has had to disconnect, so that those ahead of it may have too.
    was_far: bool,
    /// The key's holder, and how many had arrived earlier.
    last_seen: Option<(Owner, usize)>,
    /// Whether the key has passed this waiter by while it was next: see `must_follow_server_lock_queue`.
    was_bypassed: bool,
    /// The waiters near the front that may be pausing without a connection.
    pub disconnected: Vec<String>,
    /// Whether a session has accepted [`super::statements::DISABLE_SLOW_LOG`].
    pub has_hidden_sleeps: bool,
}

impl Position {
    /// Works out the waiter's view, and what it sleeps on next.
    pub(super) fn view(
        &mut self,
        waiter: &Owner,
        found: KeyAndQueue,
        circumstances: Circumstances,
    ) -> QueueView {
        let Circumstances {
            is_ordered,
            can_sleep,
            has_queue_lock,
            reads_queue,
            slots,
        } = circumstances;

        let all = &found.waiters;
        let index = all.iter().position(|other| other.id == *waiter);
        let earlier = &all[..index.unwrap_or(all.len())];
        let is_far = self.decide_whether_to_disconnect(&found, earlier.len());
        let sleeps = can_sleep && !is_far;
        let has_lock = index.is_some_and(|index| all[index].has_lock);

        // A waiter that is far back has no connection, and so no lock, although it is alive.
        let expects_locks = has_lock && !self.was_far;
        let is_gone = |other: &ListedWaiter| expects_locks && !other.has_lock;
        let gone = earlier.iter().filter(|other| is_gone(other)).count();
        let place = Place {
            ahead: (earlier.len() - gone) as u64,
            waiting: (all.len() - gone) as u64,
        };

        let follows_server =
            sleeps && self.must_follow_server_lock_queue(has_queue_lock, &found.rows, earlier);
        let (target, pace) = if follows_server {
            (SleepTarget::QueueLock, Pace::Back)
        } else {
            choose_sleep_target(earlier, place)
        };
        let is_first = target == SleepTarget::QueueLock;
        self.target = target;

        let wake = if is_far {
            Wake::Polls(poll_interval_for_place(place.ahead))
        } else if !is_ordered || !(sleeps || reads_queue) {
            Wake::Polls(POLL_OUTSIDE_QUEUE)
        } else if sleeps && !(is_first && has_queue_lock) {
            // MySQL rounds a timeout to whole seconds.
            let shortest = Duration::from_secs(1);
            Wake::ByServer { shortest }
        } else if !is_first {
            Wake::Polls(poll_interval_for_place(place.ahead))
        } else if slots > 1 {
            Wake::Polls(POLL_FOR_SLOTS)
        } else {
            Wake::Polls(POLL)
        };

        let mut ahead = Vec::new();
        if is_ordered && !follows_server {
            ahead.extend(earlier.iter().map(|other| WaiterAhead {
                id: other.id.clone(),
                version: other.seen,
                waiting: other.waiting,
                is_disconnected: is_gone(other),
            }));
        }

        QueueView {
            place: reads_queue.then_some(place),
            ahead,
            needs_renewal: reads_queue && (index.is_none() || (sleeps && !has_lock)),
            pace: if sleeps { pace } else { Pace::Back },
            wake,
            is_far,
            rows: found.rows,
        }
    }

    /// Returns whether the waiter has to go by the server's own queue for the queue lock, where each
    /// timeout costs the place. Accounts without the table of waiters do, and would pass the key
    /// among themselves for as long as more of them arrive.
    fn must_follow_server_lock_queue(
        &mut self,
        has_queue_lock: bool,
        rows: &[Holder],
        earlier: &[ListedWaiter],
    ) -> bool {
        let is_next = !earlier.iter().any(|other| other.has_lock);

        if let Some(holder) = rows.iter().find(|row| row.is_running() && row.slots == 1) {
            let holder = &holder.grant.owner;
            let before = self.last_seen.replace((holder.clone(), earlier.len()));
            let was_overtaken =
                before.is_some_and(|(owner, ahead)| owner != *holder && ahead == earlier.len());
            self.was_bypassed |= is_next && was_overtaken && !has_queue_lock;
        }
        self.is_unlisted || (self.was_bypassed && is_next)
    }

    /// Returns whether the waiter should not keep a connection, because so many are ahead or the
    /// server has no room. On a small server, half of the connections are left to other clients.
    fn decide_whether_to_disconnect(&mut self, found: &KeyAndQueue, earlier: usize) -> bool {
        let connected = (found.connections / 2).clamp(2, MAX_CONNECTED_WAITERS) as usize;
        self.disconnected = found
            .waiters
            .iter()
            .take(connected)
            .filter(|other| !other.has_lock)
            .map(|other| other.id.to_string())
            .collect();

        self.is_far_back = earlier >= connected;
        let is_far = self.is_far_back || self.is_server_crowded;
        self.was_far |= is_far;
        is_far
    }
}

/// Returns what a waiter sleeps on, and how long, given the waiters that have arrived before it.
fn choose_sleep_target(earlier: &[ListedWaiter], place: Place) -> (SleepTarget, Pace) {
    let connected = earlier.iter().filter(|other| other.has_lock);
    let connected: Vec<_> = connected.map(|other| &other.id).collect();
    if let Some(behind_front) = connected.len().checked_sub(FRONT_WAITERS) {
        // When these leave, the waiter has reached the front, and then the first place.
        let nearer = [behind_front, connected.len() - 1];
        let target = SleepTarget::Waiter {
            id: connected[behind_front / 3].clone(),
            then: nearer.map(|index| connected[index].clone()).into(),
        };
        return (target, Pace::Back);
    }

    let target = match connected.last() {
        Some(&next) => SleepTarget::Waiter {
            id: next.clone(),
            then: Vec::new(),
        },
        None if place.ahead > 0 => SleepTarget::NextRelease,
        None => SleepTarget::QueueLock,
    };
    (target, Pace::Front)
}
