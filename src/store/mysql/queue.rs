//! Waiting for a key: the table of waiters, for people, and the queue on the server
//! in which they sleep.
//!
//! `GET_LOCK` wakes waiters and decides nothing. The holder of a key's only slot has
//! the key's user-level lock, the baton. The next waiter in the queue gets it from
//! there.
//!
//! The server cannot wake a waiter that has no connection. A waiter on the same host does
//! that when its own turn comes, which costs nothing while the queue stands still.

use std::time::Duration;

use super::link::Link;
use super::room;
use super::session::{Lacks, unless_galera};
use super::sql::{Columns, NOW, lock_name, owner, owners, read, text, upsert};
use crate::lock::{Key, Kind, Owner, Request, SLOTS_MAX, Waiter, to_millis};
use crate::store::{Place, StoreError, Turn, WAITER_FORGOTTEN, Waited};
use crate::system::clock::{self, Tick};
use crate::system::doorbell::Doorbell;

/// A client's knowledge of the queue for its key.
#[derive(Debug)]
pub(super) struct Queue {
    wake: Wake,
    /// Number of slots and kind of the requested lease.
    slots: u16,
    kind: Kind,
    /// Whether the account may use the table of waiters.
    sees_waiters: bool,
    /// When the waiter last updated its row, and its view of the queue then.
    shown: Option<(Tick, Option<QueueView>)>,
    /// The waiter that may have a row in the table. The row is deleted when the wait
    /// is over. If a cluster refuses that for the moment, the next call does it.
    shown_as: Option<Owner>,
    /// Whether a waiter behind others has just seen a free slot.
    saw_free: bool,
    /// How many waiters may keep a connection, once it seems that there are more.
    front: Option<u64>,
}

/// How a waiter learns that a key is free.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Wake {
    /// It polls, in no order, as configured.
    Polls,
    /// The server wakes it, as far as is known. So many attempts in a row to enter
    /// the queue have failed.
    Sleeps { refusals: u32 },
    /// The server has no queue. The first waiter polls.
    Looks,
}

/// The queue as a waiter sees it when it updates its row.
#[derive(Clone, Copy, Debug)]
struct QueueView {
    place: Place,
    /// Number of slots that cannot be granted.
    taken: u64,
    /// The server's connection limit.
    connections: u64,
    /// Whether the server has room for idle connections.
    has_room: bool,
}

impl QueueView {
    /// Returns whether this waiter should not keep a connection, because so many are ahead
    /// or the server has no room. On a small server, half of the connections are left to
    /// other clients.
    fn is_far(&self) -> bool {
        !self.has_room || self.place.ahead >= self.front()
    }

    /// Returns how many waiters may keep a connection.
    fn front(&self) -> u64 {
        (self.connections / 2).clamp(2, CONNECTED)
    }

    /// Returns whether there may be waiters without a connection by this one's turn.
    fn is_crowded(&self) -> bool {
        !self.has_room || self.place.waiting > self.front() / 2
    }
}

/// Longest sleep in the server's queue, in seconds. After it, the waiter updates its
/// row.
const SLEEP_SECONDS: u64 = 60;
/// How often a waiter tries to enter the queue before it only polls. Some servers
/// have no queue, such as a cluster that refuses user-level locks.
const TRIES: u32 = 3;
/// Largest number of a key's waiters that keep a connection.
const CONNECTED: u64 = 64;
/// How many waiters one calls: several, so that the chain survives those that give up.
const CALLED: usize = 3;

impl Queue {
    /// Returns the initial state. `sleeps` enables the server's queue, which wakes
    /// waiters in order where that is possible.
    pub(super) fn new(sleeps: bool) -> Self {
        Self {
            wake: if sleeps {
                Wake::Sleeps { refusals: 0 }
            } else {
                Wake::Polls
            },
            slots: 1,
            kind: Kind::Acquire,
            sees_waiters: true,
            shown: None,
            shown_as: None,
            saw_free: false,
            front: None,
        }
    }

    /// Notes the requested lease.
    pub(super) fn ask_for(&mut self, request: &Request) {
        self.slots = request.terms.slots;
        self.kind = request.kind;
    }

    /// Returns whether a request yields to those who already wait.
    pub(super) fn yields(&self, request: &Request) -> bool {
        request.yields && self.wake != Wake::Polls && self.sees_waiters
    }

    /// Notes that the account may not see the waiters, and so cannot yield to them.
    pub(super) fn set_blind(&mut self) {
        self.sees_waiters = false;
    }

    /// Returns whether the holder keeps the baton, to wake the next waiter. The
    /// holder of one slot among several does not.
    pub(super) fn keeps_baton(&self) -> bool {
        matches!(self.wake, Wake::Sleeps { .. }) && self.kind == Kind::Run && self.slots == 1
    }

    /// Returns the statement that deletes the waiter's row, if it may still exist.
    pub(super) fn forget_shown(&self) -> Option<String> {
        let waiter = self.shown_as.as_ref()?;
        Some(forget_waiters(std::slice::from_ref(waiter)))
    }

    /// Returns the statement that deletes the rows of these waiters, if there may be
    /// any.
    pub(super) fn forget(&self, waiters: &[Owner]) -> Option<String> {
        self.shown_as.as_ref().map(|_| forget_waiters(waiters))
    }

    /// Notes that the waiter's row is gone.
    pub(super) fn set_forgotten(&mut self) {
        self.shown_as = None;
    }

    /// See [`Store::wait`](crate::store::Store::wait).
    pub(super) fn wait(
        &mut self,
        link: &mut Link,
        waiter: &Waiter,
        limit: Duration,
    ) -> Result<Waited, StoreError> {
        let standing = self.show(link, waiter)?;
        let place = standing.map(|standing| standing.place);
        if let Some(crowd) = standing.filter(QueueView::is_crowded) {
            self.front = Some(crowd.front());
        }
        let answer = |turn| Ok(Waited { turn, place });
        if link.has_baton() {
            return answer(Turn::First);
        }
        let looks = self.wake == Wake::Looks;
        let far = standing.filter(|at| at.is_far() || (looks && at.place.ahead > 0));
        // The waiters ahead may all be far as well, or gone, so whoever finds a slot free
        // twice takes it. In between, the first one had the time to do so.
        let is_free = far.is_some_and(|far| far.taken < self.slots.into());
        let is_first = standing.is_some_and(|at| at.place.ahead == 0);
        let is_left = is_free && (self.saw_free || is_first);
        self.saw_free = is_free && !is_left;
        if is_left {
            self.call_next(link, &waiter.key);
            return answer(Turn::Look);
        }
        if let Some(far) = far {
            if far.is_far() {
                link.part();
                self.shown = None;
            }
            return answer(Turn::Far);
        }
        if looks && standing.is_some() {
            return answer(Turn::First);
        }
        // MySQL rounds to whole seconds.
        let seconds = limit.as_secs().min(SLEEP_SECONDS);
        match self.wake {
            Wake::Sleeps { refusals } if seconds > 0 => {
                self.sleep(link, &waiter.key, seconds, refusals)?;
                if link.has_baton() {
                    self.call_next(link, &waiter.key);
                }
                answer(Turn::Look)
            }
            _ => answer(Turn::NoQueue),
        }
    }

    /// Wakes waiters on this host that have reached the front without knowing it. If that
    /// fails, they come after their pause.
    fn call_next(&self, link: &mut Link, key: &Key) {
        if let (Some(front), Wake::Sleeps { .. }) = (self.front, self.wake)
            && let Ok(answer) = link.ask(format!("{} LIMIT {front}", waiters(Some(key))))
            && let Ok(ids) = read(&answer, |row| row.text("waiter_id"))
        {
            Doorbell::ring(&ids, CALLED).ok();
        }
    }

    /// Sleeps in the server's queue until the key may be free.
    fn sleep(
        &mut self,
        link: &mut Link,
        key: &Key,
        seconds: u64,
        refusals: u32,
    ) -> Result<(), StoreError> {
        let asked = queue(key, seconds, link.lacks());
        let got = link.exchange_later(asked, Duration::from_secs(seconds));
        let refusals = got.as_ref().map_or(refusals + 1, |_| 0);
        self.wake = if refusals < TRIES {
            Wake::Sleeps { refusals }
        } else {
            Wake::Looks
        };
        let got = got?;
        let got = got.rows.first().and_then(|row| row.get_opt(0));
        match got {
            Some(Ok(Some(1_u8))) => link.set_baton(true),
            Some(Ok(Some(_))) => {}
            // For example on a cluster node, whose user-level locks are local to it.
            _ => self.wake = Wake::Looks,
        }
        Ok(())
    }

    /// Updates the waiter's row, unless it did so recently, and returns its view of
    /// the queue. An account without the privilege waits unseen.
    fn show(&mut self, link: &mut Link, waiter: &Waiter) -> Result<Option<QueueView>, StoreError> {
        if let Some((at, standing)) = self.shown
            && clock::now() - at < WAITER_FORGOTTEN / 9
        {
            // A waiter that is not woken has to check its position.
            return if standing.is_some() && self.wake == Wake::Looks {
                Ok(read(&link.ask(place(waiter))?, read_standing)?.pop())
            } else {
                Ok(standing)
            };
        }
        self.shown_as = Some(waiter.id.clone());
        let asked = [
            show_waiter(waiter),
            place(waiter),
            room::CONNECTED.to_owned(),
        ];
        match link.exchange_all(&asked) {
            Ok(answers) => {
                let mut standing = read(&answers[1], read_standing)?.pop();
                if let (Some(at), Some(connected)) = (&mut standing, room::number(&answers[2])) {
                    at.has_room = room::is_left(connected, at.connections);
                }
                self.shown = Some((clock::now(), standing));
                Ok(standing)
            }
            Err(StoreError::Denied(_) | StoreError::Schema(_)) => {
                self.shown_as = None;
                Ok(None)
            }
            // The next call tries again.
            Err(StoreError::Transient(_)) => Ok(self.shown.and_then(|(_, standing)| standing)),
            Err(error) => Err(error),
        }
    }
}

/// Reads the row of [`place`].
fn read_standing(row: &Columns<'_>) -> Result<QueueView, StoreError> {
    Ok(QueueView {
        place: Place {
            waiting: row.get("waiting")?,
            ahead: row.get("ahead")?,
        },
        taken: row.get("taken")?,
        connections: row.get("connections")?,
        has_room: true,
    })
}

/// Inserts a waiter's row, or updates its time.
fn show_waiter(waiter: &Waiter) -> String {
    let row = [
        ("waiter_id", owner(&waiter.id)),
        ("lock_key", text(waiter.key.as_str())),
        ("since", format!("{NOW}-{}", to_millis(waiter.waiting))),
        ("seen", NOW.to_owned()),
        ("host", text(&waiter.host)),
        ("pid", waiter.pid.to_string()),
        ("user_name", text(&waiter.user)),
    ];
    upsert("dblock_waiter", &row, &[format!("seen={NOW}")])
}

/// Reads a row of [`waiters`].
pub(super) fn waiter(row: &Columns<'_>) -> Result<Waiter, StoreError> {
    Ok(Waiter {
        id: Owner::from_store(row.text("waiter_id")?),
        key: Key::from_store(row.text("lock_key")?),
        host: row.text("host")?,
        pid: row.get("pid")?,
        user: row.text("user_name")?,
        waiting: row.millis("waiting_ms")?,
    })
}

/// Selects the number of waiters of a key, the number of those ahead, the number of
/// slots that cannot be granted (all of them if the key is blocked), and the server's
/// connection limit.
fn place(waiter: &Waiter) -> String {
    let key = text(waiter.key.as_str());
    let id = owner(&waiter.id);
    format!(
        "SELECT COUNT(*) AS waiting, COUNT(IF(place<\
         (SELECT place FROM dblock_waiter WHERE waiter_id={id}),1,NULL)) AS ahead, \
         (SELECT COUNT(*)+COUNT(IF(state='blocked',1,NULL))*{SLOTS_MAX} FROM dblock_lock \
         WHERE lock_key={key} AND (expire_at>{NOW}-delay_ms OR keep_until>{NOW})) AS taken, \
         @@max_connections AS connections \
         FROM dblock_waiter WHERE lock_key={key} AND {}",
        is_waiting()
    )
}

/// Fails with [`WAITED_FOR`] if anybody waits for a key, so that the server does not
/// execute the rest of the packet. It takes no locks, and has the same form as
/// [`fence`](super::locks::fence).
pub(super) fn unless_waited_for(key: &Key) -> String {
    format!(
        "SELECT (SELECT n FROM (SELECT 1 AS n UNION ALL SELECT 0) AS one_or_two WHERE n>=\
         (SELECT COUNT(*)=0 FROM dblock_waiter WHERE lock_key={} AND {})) AS nobody_waits",
        text(key.as_str()),
        is_waiting()
    )
}

/// The error number of [`unless_waited_for`]: ER_SUBQUERY_NO_1_ROW.
pub(super) const WAITED_FOR: u16 = 1242;

/// Selects the waiters of a key, or of all keys.
pub(super) fn waiters(key: Option<&Key>) -> String {
    let which = key.map_or_else(String::new, |key| {
        format!("lock_key={} AND ", text(key.as_str()))
    });
    format!(
        "SELECT *, GREATEST({NOW}-since,0) AS waiting_ms \
         FROM dblock_waiter WHERE {which}{} ORDER BY lock_key, place",
        is_waiting()
    )
}

fn is_waiting() -> String {
    format!("seen>{NOW}-{}", to_millis(WAITER_FORGOTTEN))
}

/// Waits in the server's queue for the user-level lock of a key, the baton. It is a
/// hint, and no grant depends on it. On a Galera node, whose user-level locks are
/// local to it, the result is null.
fn queue(key: &Key, seconds: u64, lacks: Lacks) -> String {
    let lock = format!("GET_LOCK({},{seconds})", baton(key));
    format!("SELECT {}", unless_galera(&lock, lacks))
}

/// Takes the baton if it is free.
pub(super) fn take_baton(key: &Key, lacks: Lacks) -> String {
    let lock = format!("GET_LOCK({},0)", baton(key));
    format!("DO {}", unless_galera(&lock, lacks))
}

/// Passes the baton to the next waiter.
pub(super) fn pass_baton(key: &Key, lacks: Lacks) -> String {
    let unlock = format!("RELEASE_LOCK({})", baton(key));
    format!("DO {}", unless_galera(&unlock, lacks))
}

fn baton(key: &Key) -> String {
    lock_name("dblock", key)
}

fn forget_waiters(waiters: &[Owner]) -> String {
    format!(
        "DELETE FROM dblock_waiter WHERE waiter_id IN ({})",
        owners(waiters)
    )
}

/// Deletes some waiters that are gone.
pub(super) fn delete_waiters(limit: u32) -> String {
    format!(
        "DELETE FROM dblock_waiter WHERE seen<{NOW}-{} ORDER BY place LIMIT {limit}",
        to_millis(WAITER_FORGOTTEN)
    )
}
