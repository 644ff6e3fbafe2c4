//! The operations on cells.

use std::collections::BTreeMap;
use std::slice;
use std::time::Duration;

use redis::{Cmd, FromRedisValue, Value, cmd};

use super::endpoint::Server;
use super::health;
use super::link::Link;
use crate::lock::{Key, Owner, millis, to_millis};
use crate::store::cells::{Cell, Cells, Change, Changed, Seen, To};
use crate::store::{Canceller, Connected, Finding, Limits, StoreError};
use crate::system::clock;

const CHANGE: &str = include_str!("change.lua");
const LIST: &str = include_str!("list.lua");

/// The names of all keys.
const KEYS: &str = "dblock:keys";
/// What dblock knows of the server.
const SERVER: &str = "dblock:server";

/// Longest time for replicas to confirm a lease. Those that follow take milliseconds.
const CONFIRMED: Duration = Duration::from_millis(500);

/// The cells of a key as the scripts return them, by name.
type Hash = BTreeMap<String, Vec<u8>>;

/// The cells of a Redis.
#[derive(Debug)]
pub(super) struct RedisCells(Link);

impl RedisCells {
    pub(super) fn new(server: Server, limits: Limits) -> Self {
        Self(Link::new(server, limits))
    }

    fn ask<T: FromRedisValue>(&mut self, command: &Cmd) -> Result<T, StoreError> {
        let answer = self.0.exchange(slice::from_ref(command))?.pop();
        self.parse(answer)
    }

    fn parse<T: FromRedisValue>(&self, answer: Option<Value>) -> Result<T, StoreError> {
        T::from_redis_value(answer.unwrap_or_default()).map_err(|_| self.odd())
    }

    fn odd(&self) -> StoreError {
        let server = &self.0.server;
        let advice = "check that nothing else writes under 'dblock:'";
        StoreError::Unavailable(format!("{server} sent an unreadable answer: {advice}"))
    }

    fn seen(&self, key: Key, now: i64, closed: i64, hash: &Hash) -> Result<Seen, StoreError> {
        let cells: Option<_> = hash.iter().map(|(name, value)| cell(name, value)).collect();
        Ok(Seen {
            key,
            now,
            closed: millis(closed),
            cells: cells.ok_or_else(|| self.odd())?,
        })
    }

    /// Returns a setting, which is empty if the account may not read it.
    fn setting(&mut self, name: &str) -> String {
        let pair = self.ask::<(String, String)>(cmd("CONFIG").arg("GET").arg(name));
        pair.unwrap_or_default().1
    }

    /// Returns the command that waits until the replicas have all changes so far.
    fn confirm(&self) -> Cmd {
        let mut wait = cmd("WAIT");
        // The answer has to arrive in time, too.
        let limit = CONFIRMED.min((self.0.operation.deadline() - clock::now()) / 2);
        wait.arg(self.0.server.replicas)
            .arg(to_millis(limit).max(1));
        wait
    }
}

/// Appends what `change.lua` expects for a change.
fn describe(script: &mut Cmd, change: &Change) {
    let version = change.expected.map(|version| version.to_string());
    let lost = |mark: &u64, made_at: &i64| (mark.to_string(), made_at.to_string());
    let none = || (String::new(), String::new());
    let (becomes, text, (mark, made_at)) = match &change.to {
        To::Granted(text) => ("granted", text.as_str(), none()),
        To::New(text) => ("new", text.as_str(), none()),
        To::Renewed(text) => ("renewed", text.as_str(), none()),
        To::Rewritten(text) => ("rewritten", text.as_str(), none()),
        To::Restored(text, mark, made_at) => ("restored", text.as_str(), lost(mark, made_at)),
        To::Removed => ("removed", "", none()),
    };
    let keep = change.keep.map(|keep| to_millis(keep).to_string());
    script
        .arg(change.name.to_string())
        .arg(version.unwrap_or_default())
        .arg(becomes)
        .arg(text)
        .arg(keep.unwrap_or_default())
        .arg(mark)
        .arg(made_at);
}

/// Reads a cell as `change.lua` writes it.
pub(super) fn cell(name: &str, value: &[u8]) -> Option<Cell> {
    let value = String::from_utf8_lossy(value);
    let mut parts = value.splitn(5, ' ');
    Some(Cell {
        name: name.parse().ok()?,
        mark: parts.next()?.parse().ok()?,
        version: parts.next()?.parse().ok()?,
        made_at: parts.next()?.parse().ok()?,
        renewed_at: parts.next()?.parse().ok()?,
        text: parts.next()?.to_owned(),
        live: false,
    })
}

impl Cells for RedisCells {
    fn begin(&mut self, held: bool) {
        self.0.operation.begin(held);
    }

    fn change(&mut self, key: &Key, changes: &[Change]) -> Result<Changed, StoreError> {
        let mut script = cmd("EVAL");
        script
            .arg(CHANGE)
            .arg(3)
            .arg(format!("dblock:cells:{key}"))
            .arg(KEYS)
            .arg(SERVER)
            .arg(key.as_str())
            .arg(to_millis(self.0.server.settle))
            .arg(self.0.server.database)
            .arg(self.0.server.replicas);
        for change in changes {
            describe(&mut script, change);
        }
        let leases = |change: &Change| {
            matches!(
                change.to,
                To::Granted(_) | To::Renewed(_) | To::Restored(..)
            )
        };
        let needed = self.0.server.replicas;
        let is_confirmed = needed > 0 && changes.iter().any(leases);
        let mut commands = vec![script];
        commands.extend(is_confirmed.then(|| self.confirm()));
        let mut answers = self.0.exchange(&commands)?.into_iter();
        let (done, now, closed, hash) = self.parse(answers.next())?;
        if done && is_confirmed {
            let count: u32 = self.parse(answers.next())?;
            if count < needed {
                // They may follow another primary by now.
                return Err(self.0.leave(StoreError::Unavailable(format!(
                    "{count} of {needed} replicas of {} have confirmed the lease: see 'dblock doctor'",
                    self.0.server
                ))));
            }
            // The script has not seen a replica that joined during the wait.
            let grants = |change: &Change| matches!(change.to, To::Granted(_));
            let is_open = |seen: Seen| seen.closed.is_zero();
            if changes.iter().any(grants) && !self.read(key).is_ok_and(is_open) {
                let text = format!("{} has changed during the grant: try again", self.0.server);
                return Err(StoreError::Unavailable(text));
            }
        }
        let seen = self.seen(key.clone(), now, closed, &hash)?;
        Ok(Changed { done, seen })
    }

    fn list(&mut self, after: Option<&Key>, limit: u32) -> Result<Vec<Seen>, StoreError> {
        let from = after.map_or_else(|| "-".to_owned(), |key| format!("({key}"));
        let (now, keys): (i64, BTreeMap<String, Hash>) =
            self.ask(cmd("EVAL").arg(LIST).arg(1).arg(KEYS).arg(from).arg(limit))?;
        let seen = |(key, hash)| self.seen(Key::from_store(key), now, 0, &hash);
        keys.into_iter().map(seen).collect()
    }

    fn sleep(&mut self, _: &Key, waiter: &Owner, limit: Duration) -> Result<(), StoreError> {
        // Zero would mean for ever.
        if limit < Duration::from_millis(1) {
            return Ok(());
        }
        let mut sleep = cmd("BLPOP");
        sleep
            .arg(format!("dblock:bell:{waiter}"))
            .arg(format!("{:.3}", limit.as_secs_f64()));
        self.0.sleep(&sleep, limit)
    }

    fn time(&mut self) -> Result<Option<i64>, StoreError> {
        let (seconds, micros): (i64, i64) = self.ask(&cmd("TIME"))?;
        Ok(Some(seconds * 1000 + micros / 1000))
    }

    fn examine(&mut self) -> Result<Vec<Finding>, StoreError> {
        let info: String = self.ask(&cmd("INFO"))?;
        let saves = !self.setting("save").is_empty();
        let stops = saves && self.setting("stop-writes-on-bgsave-error") == "yes";
        Ok(health::findings(&self.0.server, &info, stops))
    }

    fn cluster_id(&mut self) -> Result<Option<String>, StoreError> {
        let info: String = self.ask(&cmd("INFO"))?;
        Ok(health::entry(&info, "master_replid").map(str::to_owned))
    }

    fn process(&self) -> Option<&str> {
        self.0.process.as_deref()
    }

    fn take_connected(&mut self) -> Option<Connected> {
        self.0.operation.take_connected()
    }

    fn canceller(&self) -> Option<Box<dyn Canceller>> {
        Some(Box::new(self.0.operation.sleeper().clone()))
    }
}
