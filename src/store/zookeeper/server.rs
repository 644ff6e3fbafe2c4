//! The operations on cells.

use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;

use super::client::ZkSession;
use super::leader::LeaderClock;
use super::nodes::{self, BASE};
use super::wire::{CreateMode, NodeStat, Op, OpResult};
use super::{error, examine};
use crate::lock::{Key, Owner};
use crate::problem::problem;
use crate::store::kv::{
    Cell, CellChange, CellName, ChangeOutcome, Freshness, KvBackend, Mutation, Snapshot,
};
use crate::store::net::{Dialer, Server};
use crate::store::{Finding, Limits, Result, StoreError};
use crate::system::clock::{self, Tick};

/// The timeout of sessions that own no long-lived node.
const SHORT_SESSION: Duration = Duration::from_secs(10);
/// The longest session that the protocol can request.
const LONGEST_SESSION: Duration = Duration::from_millis(i32::MAX as u64);
/// How long the leader's time is extrapolated from one change.
const CLOCK_KEPT: Duration = Duration::from_secs(60);

/// The paths and names of cells, by key.
type NodesByKey = BTreeMap<Key, Vec<(String, CellName)>>;

/// The cells in a ZooKeeper ensemble.
#[derive(Debug)]
pub(super) struct ZooKeeperBackend {
    dialer: Dialer,
    /// The path in the URL: empty, or with a leading `/`.
    root: String,
    /// The session of the current call: see [`Self::with_session`].
    session: ZkSession,
    /// The session that owns a lease. It sends nothing else, because every request prolongs all
    /// that a session owns, and a lease must last only as long as it is renewed.
    holding: Option<ZkSession>,
    /// The session for everything else, including waiters.
    general: Option<ZkSession>,
    clock: Option<LeaderClock>,
}

/// Returns the length of the session for a change that grants or renews a lease.
fn session_timeout(change: &CellChange) -> Option<Duration> {
    match change.to {
        Mutation::Granted(_) | Mutation::Renewed(_) => Some(change.lease?.min(LONGEST_SESSION)),
        _ => None,
    }
}

/// Returns whether a session has this length, if one is given, and owns no lease outside `paths`.
fn session_fits(session: &ZkSession, paths: &[String], timeout: Option<Duration>) -> bool {
    if let Some((owned, _)) = &session.lease
        && !paths.contains(owned)
    {
        return false;
    }
    timeout.is_none_or(|timeout| session.asked == timeout)
}

/// Returns whether the answer to an [`Op::Watch`] shows a cell as it was read: its node still
/// exists, and its child `held` has neither gone nor appeared.
fn shows_cell_unchanged(reply: &OpResult, cell: &Cell) -> bool {
    reply
        .names()
        .is_some_and(|children| children.is_empty() == cell.timer.is_none())
}

impl ZooKeeperBackend {
    pub(super) fn new(server: Server, root: String, limits: Limits) -> Self {
        Self {
            dialer: Dialer::new(server, limits),
            root,
            session: ZkSession::default(),
            holding: None,
            general: None,
            clock: None,
        }
    }

    fn base_path(&self) -> String {
        format!("{}{BASE}", self.root)
    }

    /// Unwraps a part of a response.
    fn require_valid<T>(&self, part: Option<T>) -> Result<T> {
        part.ok_or_else(|| {
            let server = &self.dialer.server;
            StoreError::Unavailable(problem!("{server} sent an invalid response: see its log"))
        })
    }

    /// Runs `call` in a session that may change the cells at these paths, and has this length.
    fn with_session<T>(
        &mut self,
        paths: &[String],
        timeout: Option<Duration>,
        call: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let fits = |session: &mut ZkSession| session_fits(session, paths, timeout);
        if let Some(session) = self.holding.take_if(fits) {
            self.session = session;
        } else if let Some(session) = self.general.take_if(fits) {
            self.session = session;
        } else {
            let idle = self.dialer.limits.idle;
            let default_length = if idle.is_zero() { SHORT_SESSION } else { idle };
            self.session.asked = timeout.unwrap_or(default_length).min(LONGEST_SESSION);
        }

        let answer = call(self);

        let session = mem::take(&mut self.session);
        if session.lease.is_some() {
            self.holding = Some(session);
        } else {
            // Keep an existing general session, because it may own waiters' nodes.
            self.general.get_or_insert(session);
        }
        answer
    }

    /// Returns exactly one answer for each request.
    fn ask(&mut self, requests: &[Op]) -> Result<Vec<OpResult>> {
        self.session.connect(&mut self.dialer, &self.root)?;
        self.session.send(&mut self.dialer, &self.root, requests)
    }

    /// Makes a call of one request. Returns `None` if its node does not exist.
    fn ask_once(&mut self, request: Op) -> Result<Option<OpResult>> {
        let mut replies = self.with_session(&[], None, |cells| cells.ask(&[request]))?;
        Ok(replies.pop().filter(|reply| reply.code == 0))
    }

    /// Returns a request whose answer has the leader's time.
    fn clock_request(&self) -> Op {
        Op::Set(self.base_path(), String::new(), None)
    }

    fn set_clock(&mut self, stat: &NodeStat, sent: Tick) {
        self.clock = Some(LeaderClock {
            stamp: stat.changed_at,
            sent,
            answered: clock::now(),
        });
    }

    /// Sorts the children of these groups by key.
    fn nodes_by_key(&self, groups: &[String], replies: &[OpResult]) -> Result<NodesByKey> {
        let mut keys = NodesByKey::new();
        for (group, reply) in groups
            .iter()
            .zip(replies)
            .filter(|(_, reply)| reply.code == 0)
        {
            for node in self.require_valid(reply.names())? {
                if let Some((key, name)) = nodes::parse_node_name(&node) {
                    let path = format!("{group}/{node}");
                    keys.entry(key).or_default().push((path, name));
                }
            }
        }
        Ok(keys)
    }

    /// Reads cells. A key whose cells were just deleted gets an empty snapshot, because a short
    /// page would look like the end of the list.
    fn read_cells(&mut self, keys: NodesByKey) -> Result<Vec<Snapshot>> {
        let mut replies = self.get_nodes(&keys)?.into_iter();

        let mut snapshots = Vec::new();
        for (key, nodes) in keys {
            let mut cells = Vec::new();
            for ((_, name), reply) in nodes.into_iter().zip(&mut replies) {
                if reply.code == 0 {
                    let (text, stat) = self.require_valid(reply.node())?;
                    cells.push(nodes::parse_cell(name, &text, &stat));
                }
            }
            snapshots.push(Snapshot::new(key, self.leader_time(&cells), cells));
        }
        Ok(snapshots)
    }

    /// Returns the answers to an [`Op::Get`] of each node, in order. If the leader's clock is unknown
    /// or was read too long ago, one more request at the end reads it.
    fn get_nodes(&mut self, keys: &NodesByKey) -> Result<Vec<OpResult>> {
        let mut requests: Vec<_> = keys
            .values()
            .flatten()
            .map(|(path, _)| Op::Get(path.clone()))
            .collect();
        let node_count = requests.len();
        let sent = clock::now();
        if node_count == 0 {
            return Ok(Vec::new());
        }

        let needs_clock = self
            .clock
            .is_none_or(|clock| sent - clock.answered >= CLOCK_KEPT);
        if needs_clock {
            requests.push(self.clock_request());
        }

        let replies = self.ask(&requests)?;
        if let Some(stamped) = replies.get(node_count) {
            let stat = self.require_valid(stamped.stat())?;
            self.set_clock(&stat, sent);
        }
        Ok(replies)
    }

    /// Returns the leader's time, or the latest time in these cells if its clock was never read.
    fn leader_time(&self, cells: &[Cell]) -> i64 {
        let latest = cells
            .iter()
            .map(|cell| cell.renewed_at.max(cell.made_at))
            .max()
            .unwrap_or(0);
        match self.clock {
            Some(leader) => leader.time(clock::now(), latest),
            None => latest,
        }
    }

    /// Reads the cells that a snapshot covers. The new revision is the version of the key's group, if
    /// that exists.
    fn read(&mut self, old: &Snapshot) -> Result<Snapshot> {
        let key = &old.key;
        let is_whole_key = old.only_slots.is_empty();
        let group = nodes::group_path(&self.root, key);

        // Read the version first, so that any later change is detected.
        let mut requests = vec![Op::Sync(group.clone()), Op::Get(group.clone())];
        if is_whole_key {
            requests.push(Op::Children(group.clone()));
        }
        let replies = self.ask(&requests)?;

        let mut revision = None;
        let mut nodes = None;
        if replies[1..].iter().all(|reply| reply.code == 0) {
            let (_, stat) = self.require_valid(replies[1].node())?;
            revision = Some(stat.version.into());
            nodes = if is_whole_key {
                self.nodes_by_key(&[group], &replies[2..])?.remove(key)
            } else {
                Some(nodes::slot_paths(&self.root, key, &old.only_slots))
            };
        }

        // Each node takes a request of its own.
        let (left_out, wanted): (Vec<_>, Vec<_>) = nodes
            .into_iter()
            .flatten()
            .partition(|(_, name)| old.may_leave_out(name));

        let keys = NodesByKey::from([(key.clone(), wanted)]);
        let mut snapshot = self.read_cells(keys)?.remove(0);
        snapshot.waiters_left_out = left_out.len() as u64;
        snapshot.revision = revision;
        Ok(snapshot)
    }

    /// Creates a node. Its ancestors are touched only if they are missing, because the user may
    /// have no rights on them.
    fn create(&mut self, path: &str) -> Result<()> {
        let parent = path.rsplit_once('/').map_or("", |(parent, _)| parent);
        loop {
            let request = Op::Create(path.to_owned(), String::new(), CreateMode::Persistent);
            let lacks_parent = self.ask(&[request])?[0].code == error::NO_NODE;
            if !lacks_parent || parent.is_empty() {
                return Ok(());
            }
            self.create(parent)?;
        }
    }

    /// Renews a waiter's node, and reads the key. No decision depends on that node, so this leaves the
    /// version of the group alone. Otherwise a long queue would keep grants from ever committing.
    fn renew_waiter(&mut self, snapshot: &Snapshot, change: &CellChange) -> Result<ChangeOutcome> {
        let path = nodes::cell_path(&self.root, &snapshot.key, &change.name);
        let requests = nodes::change_requests(&path, snapshot.cell(&change.name), change, false);
        let is_done = self.ask(&requests)?.iter().all(|reply| reply.code == 0);
        Ok((is_done, self.read(snapshot)?))
    }

    /// Makes all changes if no other client has changed the key's group since it was read. Returns
    /// the group node's new metadata.
    fn commit(&mut self, snapshot: &Snapshot, changes: &[CellChange]) -> Result<Option<NodeStat>> {
        let dialer = &mut self.dialer;
        let root = &self.root;
        let session = &mut self.session;
        let group = nodes::group_path(root, &snapshot.key);
        let Some(Ok(version)) = snapshot.revision.map(i32::try_from) else {
            self.create(&group)?;
            return Ok(None);
        };

        // Connect first: the session's timeout and lease are valid only if it has not expired.
        session.connect(dialer, root)?;
        if let Some(needed) = changes.iter().filter_map(session_timeout).max()
            && needed > session.granted_timeout()
        {
            return Err(error::session_too_short_error(
                &dialer.server,
                session.granted_timeout(),
            ));
        }

        let mut parts = vec![Op::Set(group, String::new(), Some(version))];
        for change in changes {
            let path = nodes::cell_path(root, &snapshot.key, &change.name);
            let old = snapshot.cell(&change.name);
            let owns_held =
                old.is_some_and(|old| session.lease == Some((path.clone(), old.version)));
            parts.extend(nodes::change_requests(&path, old, change, owns_held));
        }

        let sent = clock::now();
        // Without reconnecting, because these requests fit only this session.
        let replies = session.send(dialer, root, &[Op::Multi(parts)])?;
        let stat = match self.require_valid(replies[0].multi_outcome())? {
            Ok(stat) => stat,
            Err(code) => {
                error::check_code(&self.dialer.server, &self.root, code)?;
                return Ok(None);
            }
        };
        self.set_clock(&stat, sent);

        for change in changes {
            let path = nodes::cell_path(&self.root, &snapshot.key, &change.name);
            if session_timeout(change).is_some() {
                self.session.lease = Some((path, stat.changed.cast_unsigned()));
            } else if change.lease.is_none() {
                self.session.lease.take_if(|(owned, _)| *owned == path);
            }
        }
        Ok(Some(stat))
    }
}

impl KvBackend for ZooKeeperBackend {
    /// A read in the lease's session would prolong the lease, and another session takes a login.
    const CAN_PEEK: bool = false;

    fn dialer(&self) -> Option<&Dialer> {
        Some(&self.dialer)
    }

    fn dialer_mut(&mut self) -> Option<&mut Dialer> {
        Some(&mut self.dialer)
    }

    fn change(&mut self, snapshot: &Snapshot, changes: &[CellChange]) -> Result<ChangeOutcome> {
        let paths: Vec<String> = changes
            .iter()
            .map(|change| nodes::cell_path(&self.root, &snapshot.key, &change.name))
            .collect();
        let timeout = changes.iter().filter_map(session_timeout).max();
        // A ZooKeeper snapshot is never `closed`, so a lost lease is never restored.
        let restores = changes
            .iter()
            .any(|change| matches!(change.to, Mutation::Restored(..)));

        self.with_session(&paths, timeout, |cells| {
            cells.session.connect(&mut cells.dialer, &cells.root)?;
            // A server that has lost the session may have lost its data too. It then reuses version
            // numbers, so another holder's lock could match the expected version.
            let was_lost = mem::take(&mut cells.session.was_lost);
            if was_lost || changes.is_empty() || restores {
                return Ok((false, cells.read(snapshot)?));
            }

            if let [change] = changes
                && let (CellName::Waiter(_), Mutation::Renewed(_)) = (&change.name, &change.to)
            {
                return cells.renew_waiter(snapshot, change);
            }

            let mut latest = match snapshot.freshness {
                Freshness::Guess => cells.read(snapshot)?,
                Freshness::Remembered | Freshness::Reserved | Freshness::Current => {
                    snapshot.clone()
                }
            };
            // Other clients may change other keys of the same group.
            while latest.matches_expected(changes) {
                if let Some(group) = cells.commit(&latest, changes)? {
                    return Ok((true, nodes::snapshot_after(latest, changes, &group)));
                }

                if clock::now() >= cells.dialer.deadline() {
                    let server = &cells.dialer.server;
                    let text = format!("other clients keep changing dblock's nodes on {server}");
                    return Err(StoreError::Transient(text.into()));
                }
                latest = cells.read(snapshot)?;
            }
            Ok((false, latest))
        })
    }

    fn list(&mut self, after: Option<&Key>, limit: u32) -> Result<Vec<Snapshot>> {
        let groups = nodes::group_paths(&self.root);
        let mut requests = vec![Op::Sync(self.base_path())];
        requests.extend(groups.iter().cloned().map(Op::Children));

        self.with_session(&[], None, |cells| {
            let replies = cells.ask(&requests)?;
            let page = cells
                .nodes_by_key(&groups, &replies[1..])?
                .into_iter()
                .filter(|(key, _)| Some(key) > after)
                .take(limit as usize)
                .collect();
            cells.read_cells(page)
        })
    }

    fn sleep(&mut self, snapshot: &Snapshot, waiter: &Owner, limit: Duration) -> Result<()> {
        let awaited = nodes::watched_cells(snapshot, waiter);
        let watches: Vec<Op> = awaited
            .iter()
            .map(|cell| Op::Watch(nodes::cell_path(&self.root, &snapshot.key, &cell.name)))
            .collect();

        self.with_session(&[], None, |cells| {
            if watches.is_empty() {
                return Ok(());
            }

            let replies = cells.ask(&watches)?;
            // A node may have gone since it was seen.
            let is_unchanged = replies
                .iter()
                .zip(awaited)
                .all(|(reply, cell)| shows_cell_unchanged(reply, cell));
            if is_unchanged {
                cells.session.sleep(&mut cells.dialer, limit)?;
            }
            Ok(())
        })
    }

    fn time(&mut self) -> Result<Option<i64>> {
        self.with_session(&[], None, |cells| {
            let sent = clock::now();
            let mut reply = cells.ask(&[cells.clock_request()])?.remove(0);
            if reply.code == error::NO_NODE {
                cells.create(&cells.base_path())?;
                reply = cells.ask(&[cells.clock_request()])?.remove(0);
            }

            if reply.code != 0 {
                return Ok(None);
            }
            let Some(stat) = reply.stat() else {
                return Ok(None);
            };
            cells.set_clock(&stat, sent);
            Ok(Some(stat.changed_at))
        })
    }

    fn examine(&mut self) -> Result<Vec<Finding>> {
        self.session.asked = LONGEST_SESSION;
        let replies = self.ask(&[Op::Get("/zookeeper/config".to_owned())]);
        let longest = mem::take(&mut self.session).granted_timeout();

        let config = replies?[0].node().map(|(text, _)| text);
        Ok(examine::findings(config, longest))
    }

    fn cluster_id(&mut self) -> Result<Option<String>> {
        let reply = self.ask_once(Op::Get(self.base_path()))?;
        let node = reply.and_then(|reply| reply.node());
        Ok(node.map(|(_, stat)| format!("{}-{:x}", stat.created_at, stat.created)))
    }
}
