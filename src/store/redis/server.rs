//! The operations on cells.

use std::collections::BTreeMap;
use std::slice;
use std::time::Duration;

use redis::{Cmd, FromRedisValue, Value, cmd};

use super::health::{self, RedisOptions, Replicas};
use super::{client, error};
use crate::lock::{Key, Owner, millis, to_millis};
use crate::problem::problem;
use crate::store::kv::{Cell, CellChange, CellName, ChangeOutcome, KvBackend, Mutation, Snapshot};
use crate::store::net::{Dialer, Server, Stream};
use crate::store::{Finding, Limits, Reliance, Result, StoreError, WAITER_FORGOTTEN};
use crate::system::clock;

const CHANGE: &str = include_str!("change.lua");
const LIST: &str = include_str!("list.lua");
const CONFIRM: &str = include_str!("confirm.lua");

/// The names of all keys.
const KEYS: &str = "dblock:keys";
/// dblock's record of the server's identity.
const SERVER: &str = "dblock:server";

/// Longest time for replicas to confirm a change. Healthy ones take milliseconds.
const CONFIRM_TIMEOUT: Duration = Duration::from_millis(500);

/// The shortest timeout of `BLPOP`. Older servers may round 1 ms down to 0, which means "forever".
const SHORTEST_SLEEP: Duration = Duration::from_millis(10);

/// The cells of a key as the scripts return them, by name.
type Hash = BTreeMap<String, Vec<u8>>;

/// The cells in a Redis server.
#[derive(Debug)]
pub(super) struct RedisBackend {
    dialer: Dialer,
    options: RedisOptions,
    open: Option<Stream>,
    /// The `run_id` of the server at the last login.
    process: Option<String>,
    /// Whether a closed connection was replaced by one to another server, without an error that
    /// would have told the caller. Its changes may then be spread over both servers.
    has_moved_silently: bool,
}

impl RedisBackend {
    pub(super) fn new(server: Server, options: RedisOptions, limits: Limits) -> Self {
        Self {
            dialer: Dialer::new(server, limits),
            options,
            open: None,
            process: None,
            has_moved_silently: false,
        }
    }

    /// Fails if the URL leaves open how many replicas confirm a write. `dblock doctor` has a finding
    /// for that, and may still try its own lease.
    fn check_replicas_are_decided(&self) -> Result<()> {
        if self.options.replicas == Replicas::Undecided && !self.dialer.server.is_examined {
            return Err(health::undecided_replicas_error());
        }
        Ok(())
    }

    /// Fails if the server would forget a record that the caller relies on. A job that is already
    /// running keeps its lease, because stopping it would not make anything safer.
    fn check_is_durable_enough(&self, info: &str) -> Result<()> {
        let would_forget = self.options.depends_on_aof() && health::lacks_aof(info);
        let needs_record = self.dialer.limits.reliance == Reliance::DurableRecord;
        if would_forget && needs_record && !self.dialer.is_holding {
            let host = self.dialer.server.with_only_host(self.dialer.host_index());
            return Err(health::forgetful_server_error(&host));
        }
        Ok(())
    }

    fn stream(&mut self) -> Result<Stream> {
        let was_connected = self.open.is_some();
        let mut stream = match self.open.take().filter(|open| !open.is_closed()) {
            Some(open) => open,
            None => {
                let (new, info) = self.dialer.connect(|to| client::log_in(to, self.options))?;
                self.check_is_durable_enough(&info)?;

                let process = health::info_value(&info, "run_id").map(str::to_owned);
                self.has_moved_silently |= was_connected && process != self.process;
                self.process = process;
                new
            }
        };

        stream.set_deadline(self.dialer.deadline());
        Ok(stream)
    }

    /// Sends commands, and returns an answer to each.
    fn exchange(&mut self, commands: &[Cmd]) -> Result<Vec<Value>> {
        let stream = self.stream()?;
        let answers = client::exchange(self.open.insert(stream), commands).map_err(|error| {
            self.open = None;
            self.dialer.leave_broken_host(&error)
        })?;

        for (place, answer) in answers.iter().enumerate() {
            if let Value::ServerError(error) = answer {
                let error = error::refusal_error(&self.dialer.server, error);
                // A server that became a replica stays one for a while.
                if let StoreError::ReadOnly(_) = error {
                    self.open = None;
                }
                return Err(match place {
                    0 => error,
                    // The first command has done its work.
                    _ => StoreError::Unavailable(error.into()),
                });
            }
        }
        Ok(answers)
    }

    fn ask<T: FromRedisValue>(&mut self, command: &Cmd) -> Result<T> {
        let answer = self.exchange(slice::from_ref(command))?.pop();
        self.parse(answer)
    }

    fn parse<T: FromRedisValue>(&self, answer: Option<Value>) -> Result<T> {
        T::from_redis_value(answer.unwrap_or_default()).map_err(|_| self.invalid_answer())
    }

    fn invalid_answer(&self) -> StoreError {
        let server = &self.dialer.server;
        let advice = "check that no other program writes keys that start with 'dblock:'";
        StoreError::Unavailable(problem!("{server} sent an invalid response: {advice}"))
    }

    fn snapshot_from_hash(&self, key: Key, now: i64, hash: &Hash) -> Result<Snapshot> {
        let mut cells = Vec::new();
        for (name, value) in hash {
            cells.push(parse_cell(name, value).ok_or_else(|| self.invalid_answer())?);
        }
        Ok(Snapshot::new(key, now, cells))
    }

    /// Returns a setting, which is empty if the account may not read it.
    fn read_setting(&mut self, name: &str) -> String {
        let (_name, value): (String, String) = self
            .ask(cmd("CONFIG").arg("GET").arg(name))
            .unwrap_or_default();
        value
    }

    /// Returns the command that waits for the replicas.
    fn wait_command(&self) -> Cmd {
        // Leave half of the remaining time for the answer to arrive.
        let limit = CONFIRM_TIMEOUT.min((self.dialer.deadline() - clock::now()) / 2);
        let mut wait = cmd("WAIT");
        wait.arg(self.options.replicas.count())
            .arg(to_millis(limit).max(1));
        wait
    }

    /// Checks the answer to [`Self::wait_command`]. If too few replicas have confirmed `what`, they
    /// may follow another primary by now, so the next call begins with the next host.
    fn check_confirmations(&mut self, answer: Option<Value>, what: &str) -> Result<()> {
        let count: u32 = self.parse(answer)?;
        let needed = self.options.replicas.count();
        if count >= needed {
            return Ok(());
        }

        self.open = None;
        self.dialer.move_to_next_host();
        let server = &self.dialer.server;
        Err(StoreError::Unavailable(problem!(
            "too few replicas of {server} confirmed {what} ({count} of {needed} required): run \
             'dblock doctor' to check them"
        )))
    }

    /// Reads a key again, and returns whether the server answers and is not closed to grants.
    fn still_accepts_grants(&mut self, snapshot: &Snapshot) -> bool {
        self.change(snapshot, &[])
            .is_ok_and(|(_, latest)| latest.closed.is_zero())
    }

    /// Returns the `EVAL` command for `change.lua`. The arguments are documented in that file.
    fn change_command(&self, snapshot: &Snapshot, changes: &[CellChange]) -> Cmd {
        let key = &snapshot.key;
        let options = self.options;
        let settle = to_millis(options.settle);
        let mut script = cmd("EVAL");
        script.arg((CHANGE, 3, format!("dblock:cells:{key}"), KEYS, SERVER));
        script.arg((
            key.as_str(),
            settle,
            options.database,
            options.replicas.count(),
        ));

        let wanted: Vec<_> = snapshot
            .only_slots
            .iter()
            .map(|slot| CellName::Slot(*slot).to_string())
            .collect();
        script.arg((wanted.join(" "), to_millis(WAITER_FORGOTTEN)));

        for change in changes {
            let keep = number_or_empty(change.keep.map(to_millis));
            script.arg((change.name.to_string(), number_or_empty(change.expected)));
            match &change.to {
                Mutation::Granted(text) => script.arg(("granted", text, keep, "", "")),
                Mutation::New(text) => script.arg(("new", text, keep, "", "")),
                Mutation::Renewed(text) => script.arg(("renewed", text, keep, "", "")),
                Mutation::Rewritten(text) => script.arg(("rewritten", text, keep, "", "")),
                Mutation::Restored(text, mark, made) => {
                    script.arg(("restored", text, keep, mark, made))
                }
                Mutation::Removed => script.arg(("removed", "", keep, "", "")),
            };
        }
        script
    }
}

fn number_or_empty(number: Option<u64>) -> String {
    number.map(|number| number.to_string()).unwrap_or_default()
}

/// Returns the timeout of `BLPOP` in seconds.
fn blpop_timeout(limit: Duration) -> String {
    format!("{:.3}", limit.max(SHORTEST_SLEEP).as_secs_f64())
}

/// Reads a cell as `change.lua` writes it.
pub(super) fn parse_cell(name: &str, value: &[u8]) -> Option<Cell> {
    let value = String::from_utf8_lossy(value);
    let mut parts = value.splitn(5, ' ');
    Some(Cell {
        name: name.parse().ok()?,
        mark: parts.next()?.parse().ok()?,
        version: parts.next()?.parse().ok()?,
        made_at: parts.next()?.parse().ok()?,
        renewed_at: parts.next()?.parse().ok()?,
        text: parts.next()?.to_owned(),
        timer: None,
        stored: Vec::new(),
    })
}

impl KvBackend for RedisBackend {
    fn dialer(&self) -> Option<&Dialer> {
        Some(&self.dialer)
    }

    fn dialer_mut(&mut self) -> Option<&mut Dialer> {
        Some(&mut self.dialer)
    }

    fn change(&mut self, snapshot: &Snapshot, changes: &[CellChange]) -> Result<ChangeOutcome> {
        if !changes.is_empty() || self.dialer.limits.reliance != Reliance::Unknown {
            self.check_replicas_are_decided()?;
        }

        let waits =
            self.options.replicas.count() > 0 && changes.iter().any(CellChange::extends_lease);
        let mut commands = vec![self.change_command(snapshot, changes)];
        if waits {
            commands.push(self.wait_command());
        }
        let mut answers = self.exchange(&commands)?.into_iter();
        let (done, now, closed, hash) = self.parse(answers.next())?;

        if done && waits {
            self.has_moved_silently = false;
            self.check_confirmations(answers.next(), "the lease")?;

            // The script has not seen a replica that joined during the wait.
            if changes.iter().any(CellChange::grants_lease) && !self.still_accepts_grants(snapshot)
            {
                let server = &self.dialer.server;
                let text = format!(
                    "the state of {server} changed while the lock was being \
                    granted: try again"
                );
                return Err(StoreError::Unavailable(text.into()));
            }
        }

        let mut after = self.snapshot_from_hash(snapshot.key.clone(), now, &hash)?;
        after.closed = millis(closed);
        Ok((done, after))
    }

    fn await_replicas(&mut self) -> Result<()> {
        if self.options.replicas.count() == 0 {
            return Ok(());
        }

        let mut script = cmd("EVAL");
        script.arg((CONFIRM, 1, SERVER));
        let answer = self.exchange(&[script, self.wait_command()])?.pop();
        let has_moved = std::mem::take(&mut self.has_moved_silently);
        self.check_confirmations(answer, "the change")?;

        if has_moved {
            let server = &self.dialer.server;
            let text = format!("{server} has failed over to a new primary");
            return Err(StoreError::Unavailable(text.into()));
        }
        Ok(())
    }

    fn is_replica(&mut self) -> Result<bool> {
        let info: String = self.ask(cmd("INFO").arg("replication"))?;
        Ok(health::is_replica(&info))
    }

    fn list(&mut self, after: Option<&Key>, limit: u32) -> Result<Vec<Snapshot>> {
        let from = match after {
            Some(key) => format!("({key}"),
            None => "-".to_owned(),
        };
        let (now, keys): (i64, BTreeMap<String, Hash>) =
            self.ask(cmd("EVAL").arg(LIST).arg(1).arg(KEYS).arg(from).arg(limit))?;

        keys.into_iter()
            .map(|(key, hash)| self.snapshot_from_hash(Key::from_store(key), now, &hash))
            .collect()
    }

    fn sleep(&mut self, _: &Snapshot, waiter: &Owner, limit: Duration) -> Result<()> {
        let mut stream = self.stream()?;
        stream.set_deadline(self.dialer.deadline() + limit);

        let mut pop = cmd("BLPOP");
        pop.arg(format!("dblock:bell:{waiter}"))
            .arg(blpop_timeout(limit));

        let answer = self
            .dialer
            .sleep(&mut stream, |stream| client::exchange(stream, &[pop]))?;
        // A cancelled sleep has no answer, and its connection is not used again.
        if answer.is_some() {
            self.open = Some(stream);
        }
        Ok(())
    }

    fn time(&mut self) -> Result<Option<i64>> {
        let (seconds, micros): (i64, i64) = self.ask(&cmd("TIME"))?;
        Ok(Some(seconds * 1000 + micros / 1000))
    }

    fn examine(&mut self) -> Result<Vec<Finding>> {
        let info: String = self.ask(&cmd("INFO"))?;
        let saves = !self.read_setting("save").is_empty();
        let stops = saves && self.read_setting("stop-writes-on-bgsave-error") == "yes";
        Ok(health::findings(self.options, &info, stops))
    }

    fn cluster_id(&mut self) -> Result<Option<String>> {
        let info: String = self.ask(&cmd("INFO"))?;
        Ok(health::info_value(&info, "master_replid").map(str::to_owned))
    }

    fn process_id(&self) -> Option<&str> {
        self.process.as_deref()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_timeout_is_short_enough_to_be_taken_for_forever() {
        for (micros, expected) in [(400, "0.010"), (1_000, "0.010"), (1_500_000, "1.500")] {
            assert_eq!(blpop_timeout(Duration::from_micros(micros)), expected);
        }
    }
}
