//! What a waiter sees. Pure.

use std::time::Duration;

use crate::lock::{Demand, Holder, Owner};
use crate::store::Place;

/// The key and its queue as one waiter sees them.
#[derive(Clone, Debug)]
pub(in crate::store) struct QueueView {
    pub rows: Vec<Holder>,
    /// The place that the user is told.
    pub place: Option<Place>,
    /// Those who go first, in order. Empty for a waiter that keeps no order, as with `--wake poll`.
    pub ahead: Vec<WaiterAhead>,
    /// Whether the others would pass this waiter over, because its entry is missing or outdated.
    pub needs_renewal: bool,
    pub pace: Pace,
    pub wake: Wake,
    /// Whether the waiter gives up its connection between looks, because it is far back in the queue
    /// or the server is short of connections.
    pub is_far: bool,
}

impl QueueView {
    /// Returns whether more than time has passed between two views.
    pub(super) fn differs_from(&self, other: &Self) -> bool {
        let [own_rows, other_rows] =
            [self, other].map(|view| view.rows.iter().map(|row| (&row.grant, row.state)));
        self.place != other.place || own_rows.ne(other_rows)
    }

    /// Returns whether somebody ahead wants something else, and so may leave a slot to this waiter.
    pub(super) fn has_other_demand_than(&self, demand: Demand) -> bool {
        self.ahead.iter().any(|waiter| waiter.demand() != demand)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::store) struct WaiterAhead {
    pub id: Owner,
    /// Changes whenever the waiter renews its entry.
    pub version: u64,
    pub waiting: Duration,
    /// Whether the server has lost the waiter's connection.
    pub is_disconnected: bool,
}

impl WaiterAhead {
    pub(super) fn demand(&self) -> Demand {
        self.id.demand()
    }
}

/// How a waiter learns of a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::store) enum Wake {
    /// The server ends its sleep. It cannot time a sleep of less than `shortest`.
    ByServer { shortest: Duration },
    /// It polls, with pauses of up to this length.
    Polls(Duration),
}

impl Wake {
    pub(in crate::store) const BY_SERVER: Self = Self::ByServer {
        shortest: Duration::from_millis(1),
    };
}

/// How long a waiter may sleep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::store) enum Pace {
    /// The further back, the longer: a second up to place 7, and four seconds at place 100.
    ByPlace,
    /// A few seconds. This is for a store whose other waiters have [`Self::Back`].
    Front,
    /// A minute. The waiter polls anyway, or the store wakes it even if those ahead have died in silence.
    Back,
}
