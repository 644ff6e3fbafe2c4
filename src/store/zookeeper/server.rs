//! The operations on cells.

use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;

use super::endpoint::Server;
use super::examine::examine;
use super::fault;
use super::known::{Clock, Known, LONGEST, lease};
use super::link::{Kept, Link, Session};
use super::nodes::{self, BASE};
use super::wire::{Reply, Request, Stat, code};
use crate::lock::{Key, Owner};
use crate::store::cells::{Cell, Cells, Change, Changed, Name, Seen};
use crate::store::{Canceller, Connected, Finding, Limits, StoreError};
use crate::system::clock::{self, Tick};

/// The length of sessions that keep nothing for long.
const SHORT: Duration = Duration::from_secs(10);
/// How long the leader's time is counted on from one change.
const CLOCK_KEPT: Duration = Duration::from_secs(60);

/// The cells of a ZooKeeper.
#[derive(Debug)]
pub(super) struct ZooKeeperCells {
    link: Link,
    /// At most one that keeps a lease, and one that does not: every sign of life prolongs
    /// all that a session keeps, and a lease lasts only as long as it is renewed.
    sessions: Vec<Session>,
    known: Option<Known>,
    clock: Option<Clock>,
}

impl ZooKeeperCells {
    pub(super) fn new(server: Server, limits: Limits) -> Self {
        Self {
            link: Link::new(server, limits),
            sessions: Vec::new(),
            known: None,
            clock: None,
        }
    }

    fn root(&self) -> &str {
        &self.link.server.root
    }

    fn base(&self) -> String {
        format!("{}{BASE}", self.root())
    }

    fn odd(&self) -> StoreError {
        let server = &self.link.server;
        StoreError::Unavailable(format!(
            "{server} sent an answer that makes no sense: see its log"
        ))
    }

    /// Makes an operation in a session that fits these changes. Others than those of a lease
    /// do not use its session.
    fn within<T>(
        &mut self,
        key: Option<&Key>,
        changes: &[Change],
        operation: impl FnOnce(&mut Self, &mut Session) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let path = |change: &Change| key.map(|key| nodes::path(self.root(), key, &change.name));
        let paths: Vec<String> = changes.iter().filter_map(path).collect();
        let length = lease(changes);
        let keeps = |session: &Session| {
            let kept = session.lease.as_ref();
            kept.map(|kept| paths.contains(&kept.cell))
        };
        let fits = |session: &Session| length.is_none_or(|length| session.fits(length));
        let find = |wanted| {
            let mut sessions = self.sessions.iter();
            sessions.position(|session| keeps(session) == wanted && fits(session))
        };
        let mut session = match find(Some(true)).or_else(|| find(None)) {
            Some(place) => self.sessions.swap_remove(place),
            None => {
                let usual = Some(self.link.operation.idle()).filter(|idle| !idle.is_zero());
                Session::new(length.or(usual).unwrap_or(SHORT).min(LONGEST))
            }
        };
        let answer = operation(self, &mut session);
        let keeps = session.lease.is_some();
        let mut others = self.sessions.iter();
        match others.position(|other| other.lease.is_some() == keeps) {
            Some(place) if keeps => self.sessions[place] = session,
            // Waiters belong to the other one.
            Some(_) => {}
            None => self.sessions.push(session),
        }
        answer
    }

    fn ask(
        &mut self,
        session: &mut Session,
        requests: &[Request],
    ) -> Result<Vec<Reply>, StoreError> {
        self.link.exchange(session, requests)
    }

    /// Returns the request that tells the leader's time.
    fn stamp(&self) -> Request {
        Request::Set {
            path: self.base(),
            text: String::new(),
            version: None,
        }
    }

    /// Reads cells by their paths. Those that have gone are left out.
    fn read_cells<T>(
        &mut self,
        session: &mut Session,
        names: Vec<(T, String, Name)>,
    ) -> Result<Vec<(T, Cell)>, StoreError> {
        if names.is_empty() {
            return Ok(Vec::new());
        }
        let paths = names.iter().map(|(_, path, _)| Request::Get(path.clone()));
        let mut requests: Vec<Request> = paths.collect();
        let sent = clock::now();
        let is_recent = |clock: &Clock| sent - clock.answered < CLOCK_KEPT;
        if !self.clock.as_ref().is_some_and(is_recent) {
            requests.push(self.stamp());
        }
        let replies = self.ask(session, &requests)?;
        if let Some(reply) = replies.get(names.len()) {
            let stat = reply.stat().ok_or_else(|| self.odd())?;
            self.set_clock(&stat, sent);
        }
        let found = replies.iter().zip(names);
        let found = found.filter(|(reply, _)| reply.code == 0);
        let cells = found.map(|(reply, (whose, _, name))| {
            let (text, stat) = reply.node()?;
            Some((whose, nodes::cell(name, &text, &stat)))
        });
        let cells: Option<Vec<(T, Cell)>> = cells.collect();
        cells.ok_or_else(|| self.odd())
    }

    fn set_clock(&mut self, stat: &Stat, sent: Tick) {
        self.clock = Some(Clock {
            stamp: stat.changed_at,
            sent,
            answered: clock::now(),
        });
    }

    /// Reads a key.
    fn look(&mut self, session: &mut Session, key: &Key) -> Result<Known, StoreError> {
        let group = nodes::group(self.root(), key);
        let requests = [
            Request::Sync(group.clone()),
            Request::Get(group.clone()),
            Request::Children {
                path: group.clone(),
                watch: false,
            },
        ];
        // The version first: a change after it is noticed.
        let replies = self.ask(session, &requests)?;
        let [_, version, names] = &replies[..] else {
            return Err(self.odd());
        };
        let known = |version, cells| Known {
            key: key.clone(),
            version,
            cells,
        };
        if version.code != 0 || names.code != 0 {
            return Ok(known(None, Vec::new()));
        }
        let (_, stat) = version.node().ok_or_else(|| self.odd())?;
        let names = names.names().ok_or_else(|| self.odd())?;
        let own = names.iter().filter_map(|node| {
            let (found, name) = nodes::parse(node)?;
            (found == *key).then(|| ((), format!("{group}/{node}"), name))
        });
        let own = own.collect();
        let cells = self.read_cells(session, own)?;
        let cells = cells.into_iter().map(|((), cell)| cell);
        Ok(known(Some(stat.version), cells.collect()))
    }

    /// Returns cells with the leader's time.
    fn seen(&self, key: &Key, cells: &[Cell]) -> Seen {
        let latest = cells.iter().map(|cell| cell.renewed_at.max(cell.made_at));
        let latest = latest.max().unwrap_or(0);
        let now = clock::now();
        Seen {
            key: key.clone(),
            now: self.clock.map_or(latest, |clock| clock.time(now, latest)),
            closed: Duration::ZERO,
            cells: cells.to_vec(),
        }
    }

    fn change_in(
        &mut self,
        session: &mut Session,
        key: &Key,
        changes: &[Change],
    ) -> Result<Changed, StoreError> {
        let remembered = self.known.take();
        self.link.connect(session)?;
        // The server may have lost its data with the session. Then it uses the same versions
        // again, and the lock of another holder would fit the changes.
        if mem::take(&mut session.was_lost) {
            let read = self.change_in(session, key, &[])?;
            return Ok(Changed {
                done: changes.is_empty(),
                ..read
            });
        }
        let remembered = remembered.filter(|known| known.key == *key && !changes.is_empty());
        let mut known = match remembered.filter(|known| known.fits(changes)) {
            Some(known) => known,
            None => self.look(session, key)?,
        };
        // Others may change keys that have the same node above them.
        while known.fits(changes) && !changes.is_empty() {
            if let Some(stat) = self.attempt(session, &known, changes)? {
                let known = known.after(changes, &stat);
                let seen = Seen {
                    now: stat.changed_at,
                    ..self.seen(key, &known.cells)
                };
                self.known = Some(known);
                return Ok(Changed { done: true, seen });
            }
            if clock::now() >= self.link.operation.deadline() {
                return Err(StoreError::Transient(format!(
                    "others keep changing nodes of {}",
                    self.link.server
                )));
            }
            known = self.look(session, key)?;
        }
        let seen = self.seen(key, &known.cells);
        self.known = Some(known);
        let done = changes.is_empty();
        Ok(Changed { done, seen })
    }

    /// Creates a node. Those above it are only touched if they do not exist, because the
    /// user may have no rights there.
    fn create(&mut self, session: &mut Session, path: String) -> Result<(), StoreError> {
        let mut missing = vec![path];
        while let Some(path) = missing.last() {
            let create = Request::Create {
                path: path.clone(),
                text: String::new(),
                ephemeral: false,
            };
            let replies = self.ask(session, &[create])?;
            let lacks_parent = replies.iter().any(|reply| reply.code == code::NO_NODE);
            match path.rsplit_once('/') {
                Some((parent, _)) if lacks_parent && !parent.is_empty() => {
                    missing.push(parent.to_owned());
                }
                _ => drop(missing.pop()),
            }
        }
        Ok(())
    }

    /// Makes all changes if nobody has changed the key since it was read. Returns the
    /// transaction.
    fn attempt(
        &mut self,
        session: &mut Session,
        known: &Known,
        changes: &[Change],
    ) -> Result<Option<Stat>, StoreError> {
        let group = nodes::group(self.root(), &known.key);
        let Some(version) = known.version else {
            return self.create(session, group).map(|()| None);
        };
        // Only a session that has not expired has a length, and a lease.
        self.link.connect(session)?;
        if lease(changes).is_some_and(|lease| session.length() < lease) {
            return Err(fault::too_short(&self.link.server, session.length()));
        }
        let mut parts = vec![Request::Set {
            path: group,
            text: String::new(),
            version: Some(version),
        }];
        for change in changes {
            let path = nodes::path(self.root(), &known.key, &change.name);
            let old = known.cell(&change.name);
            let kept = old.map(|cell| Kept {
                cell: path.clone(),
                version: cell.version,
            });
            let keeps = kept.is_some() && session.lease == kept;
            parts.extend(nodes::requests(&path, old, change, keeps));
        }
        let sent = clock::now();
        let replies = self.link.send(session, &[Request::Multi(parts)])?;
        let answer = replies.first().and_then(Reply::multi);
        let stat = match answer.ok_or_else(|| self.odd())? {
            Ok(stat) => stat,
            Err(code) => return fault::refused(&self.link.server, code).map_or(Ok(None), Err),
        };
        self.set_clock(&stat, sent);
        for change in changes {
            let cell = nodes::path(self.root(), &known.key, &change.name);
            if lease(std::slice::from_ref(change)).is_some() {
                let version = stat.changed.cast_unsigned();
                session.lease = Some(Kept { cell, version });
            } else if change.lease.is_none() {
                session.lease.take_if(|kept| kept.cell == cell);
            }
        }
        Ok(Some(stat))
    }
}

impl Cells for ZooKeeperCells {
    fn begin(&mut self, held: bool) {
        self.link.operation.begin(held);
    }

    fn change(&mut self, key: &Key, changes: &[Change]) -> Result<Changed, StoreError> {
        self.within(Some(key), changes, |cells, session| {
            cells.change_in(session, key, changes)
        })
    }

    fn list(&mut self, after: Option<&Key>, limit: u32) -> Result<Vec<Seen>, StoreError> {
        self.within(None, &[], |cells, session| {
            let groups = nodes::groups(cells.root());
            let names = groups.iter().map(|path| Request::Children {
                path: path.clone(),
                watch: false,
            });
            let sync = Request::Sync(cells.base());
            let requests: Vec<Request> = [sync].into_iter().chain(names).collect();
            let replies = cells.ask(session, &requests)?;
            let mut keys: BTreeMap<Key, Vec<(Key, String, Name)>> = BTreeMap::new();
            for (group, reply) in groups.iter().zip(&replies[1..]) {
                if reply.code != 0 {
                    continue;
                }
                for node in reply.names().ok_or_else(|| cells.odd())? {
                    if let Some((key, name)) = nodes::parse(&node)
                        && after.is_none_or(|after| key > *after)
                    {
                        let cell = (key.clone(), format!("{group}/{node}"), name);
                        keys.entry(key).or_default().push(cell);
                    }
                }
            }
            let mut names = Vec::new();
            // A key whose cells have just gone still counts, or the list would seem to end.
            let mut found: BTreeMap<Key, Vec<Cell>> = BTreeMap::new();
            for (key, own) in keys.into_iter().take(limit as usize) {
                names.extend(own);
                found.insert(key, Vec::new());
            }
            for (key, cell) in cells.read_cells(session, names)? {
                found.entry(key).or_default().push(cell);
            }
            let all = found.iter().map(|(key, found)| cells.seen(key, found));
            Ok(all.collect())
        })
    }

    fn sleep(&mut self, key: &Key, waiter: &Owner, limit: Duration) -> Result<(), StoreError> {
        let known = self.known.take().filter(|known| known.key == *key);
        let Some(known) = known.filter(|_| !limit.is_zero()) else {
            return Ok(());
        };
        let awaited = known.in_the_way(waiter);
        if awaited.is_empty() {
            return Ok(());
        }
        self.within(None, &[], |cells, session| {
            let watches = awaited.iter().map(|cell| Request::Children {
                path: nodes::path(cells.root(), key, &cell.name),
                watch: true,
            });
            let watches: Vec<Request> = watches.collect();
            let replies = cells.ask(session, &watches)?;
            // A node may have gone since it was seen.
            let is_there = |(reply, cell): (&Reply, &&Cell)| {
                let names = reply.names();
                names.is_some_and(|names| names.is_empty() != cell.live)
            };
            if !replies.iter().zip(&awaited).all(is_there) {
                return Ok(());
            }
            cells.link.sleep(session, limit)
        })
    }

    fn time(&mut self) -> Result<Option<i64>, StoreError> {
        self.within(None, &[], |cells, session| {
            let replies = cells.ask(session, &[cells.stamp()])?;
            let stat = replies.first().filter(|reply| reply.code == 0);
            Ok(stat.and_then(Reply::stat).map(|stat| stat.changed_at))
        })
    }

    fn examine(&mut self) -> Result<Vec<Finding>, StoreError> {
        examine(&mut self.link)
    }

    fn cluster_id(&mut self) -> Result<Option<String>, StoreError> {
        self.within(None, &[], |cells, session| {
            let replies = cells.ask(session, &[Request::Get(cells.base())])?;
            let node = replies.first().filter(|reply| reply.code == 0);
            let node = node.and_then(Reply::node);
            Ok(node.map(|(_, stat)| format!("{}-{:x}", stat.created_at, stat.created)))
        })
    }

    fn take_connected(&mut self) -> Option<Connected> {
        self.link.operation.take_connected()
    }

    fn canceller(&self) -> Option<Box<dyn Canceller>> {
        Some(Box::new(self.link.operation.sleeper().clone()))
    }
}
