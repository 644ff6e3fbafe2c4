//! The JSON objects of leases, history entries and reports. Scripts rely on their fields.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use super::endings::full_end_reason;
use crate::lock::{
    Cause, Claimant, Ending, Entry, Grant, Holder, Key, Kind, Owner, SLOTS_MAX, Skips, State,
    Token, Waiter, to_millis,
};
use crate::masking::shown_command;
use crate::output::text::rfc3339;
use crate::schedule::ScheduledStart;
use crate::store::RunContext;

/// The fields that current and past leases share.
#[derive(Debug, Serialize)]
struct LeaseFields<'a> {
    kind: Kind,
    owner: &'a Owner,
    token: Token,
    host: &'a str,
    pid: u32,
    user: &'a str,
    command: Option<String>,
    note: Option<&'a str>,
}

impl<'a> LeaseFields<'a> {
    fn new(grant: &'a Grant, kind: Kind, who: &'a Claimant) -> Self {
        Self {
            kind,
            owner: &grant.owner,
            token: grant.token,
            host: &who.host,
            pid: who.pid,
            user: &who.user,
            command: Some(shown_command(&who.command)).filter(|command| !command.is_empty()),
            note: who.note.as_deref(),
        }
    }
}

/// A row of `status --json`, and the holder in `--report`.
#[derive(Debug, Serialize)]
pub(crate) struct StatusRow<'a> {
    key: &'a Key,
    slot: Option<u16>,
    slots: Option<u16>,
    shared: bool,
    state: State,
    #[serde(flatten)]
    lease: LeaseFields<'a>,
    acquired_at: Option<String>,
    held_ms: u64,
    remaining_ms: Option<u64>,
    ttl_ms: u64,
    renewals: u64,
    reason: Option<String>,
    waiters: Vec<WaiterRow<'a>>,
}

#[derive(Debug, Serialize)]
struct WaiterRow<'a> {
    host: &'a str,
    pid: u32,
    user: &'a str,
    waiting_ms: u64,
}

impl<'a> StatusRow<'a> {
    /// Returns the JSON form of a row, with the key's waiters. A block has no slot.
    pub(crate) fn new(row: &'a Holder, waiters: &'a [Waiter]) -> Self {
        let waiters = waiters.iter().map(|waiter| WaiterRow {
            host: &waiter.host,
            pid: waiter.pid,
            user: &waiter.user,
            waiting_ms: to_millis(waiter.waiting),
        });
        let has_slot = row.kind != Kind::Block;

        Self {
            key: &row.grant.key,
            slot: has_slot.then_some(row.grant.slot),
            slots: has_slot.then_some(row.slots.min(SLOTS_MAX)),
            shared: row.is_shared(),
            state: row.state,
            lease: LeaseFields::new(&row.grant, row.kind, &row.claimant),
            acquired_at: row.acquired_at.and_then(rfc3339),
            held_ms: to_millis(row.held),
            remaining_ms: (!row.has_no_end()).then(|| to_millis(row.remaining)),
            ttl_ms: to_millis(row.ttl),
            renewals: row.renewals,
            reason: row.revocation.as_ref().map(ToString::to_string),
            waiters: waiters.collect(),
        }
    }
}

/// What the history has about some grants, apart from their entries.
#[derive(Debug, Default)]
pub(crate) struct Details {
    pub outputs: HashMap<Grant, String>,
    pub contexts: HashMap<Grant, RunContext>,
}

/// A row of `history --json`.
#[derive(Debug, Serialize)]
pub(crate) struct HistoryRow<'a> {
    key: &'a Key,
    slot: u16,
    shared: bool,
    #[serde(flatten)]
    lease: LeaseFields<'a>,
    outcome: Ending,
    status: Option<u8>,
    signal: Option<i32>,
    reason: Option<String>,
    acquired_at: Option<String>,
    ended_at: Option<String>,
    waited_ms: Option<u64>,
    held_ms: u64,
    renewals: u64,
    output: Option<&'a str>,
    due: Option<&'a str>,
    interrupted: bool,
    restart_of: Option<&'a str>,
}

impl<'a> HistoryRow<'a> {
    pub(crate) fn new(entry: &'a Entry, details: &'a Details) -> Self {
        let context = details.contexts.get(&entry.grant);
        let was_stopped = context.is_some_and(|context| context.details.stopped_by.is_some());

        Self {
            key: &entry.grant.key,
            slot: entry.grant.slot,
            shared: entry.grant.is_shared(),
            lease: LeaseFields::new(&entry.grant, entry.kind, &entry.claimant),
            outcome: entry.ending,
            status: entry.status,
            signal: entry.signal,
            reason: full_end_reason(entry),
            acquired_at: entry.acquired_at.and_then(rfc3339),
            ended_at: entry.ended_at.and_then(rfc3339),
            waited_ms: entry.waited.map(to_millis),
            held_ms: to_millis(entry.held),
            renewals: entry.renewals,
            output: details.outputs.get(&entry.grant).map(String::as_str),
            due: context.and_then(|context| context.due.as_deref()),
            interrupted: was_stopped || entry.ending.is_interruption(),
            restart_of: context.and_then(|context| context.details.restart_of.as_deref()),
        }
    }
}

/// A row of `history --skips --json`.
#[derive(Debug, Serialize)]
pub(crate) struct SkipsRow<'a> {
    key: &'a Key,
    hour: Option<String>,
    cause: Cause,
    count: u64,
    last_at: Option<String>,
}

impl<'a> SkipsRow<'a> {
    pub(crate) fn new(skips: &'a Skips) -> Self {
        Self {
            key: &skips.key,
            hour: rfc3339(skips.hour),
            cause: skips.cause,
            count: skips.count,
            last_at: rfc3339(skips.last_at),
        }
    }
}

/// The object that `acquire --json` prints.
#[derive(Debug, Serialize)]
pub(crate) struct AcquiredReport<'a> {
    pub key: &'a Key,
    pub slot: u16,
    pub owner: &'a Owner,
    pub token: Token,
    pub ttl_ms: u64,
    /// Counted from the request.
    pub remaining_ms: u64,
}

/// What has become of a run, for `--report` and the hooks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "&str", from = "String")]
pub(crate) enum RunOutcome {
    Busy,
    Served,
    OutOfTries,
    Overtaken,
    /// Also for a run that a signal or an error has ended before its grant.
    Ended(Ending),
}

impl From<RunOutcome> for &'static str {
    fn from(outcome: RunOutcome) -> Self {
        match outcome {
            RunOutcome::Busy => "busy",
            RunOutcome::Served => "served",
            RunOutcome::OutOfTries => "out-of-tries",
            RunOutcome::Overtaken => "overtaken",
            RunOutcome::Ended(ending) => ending.as_str(),
        }
    }
}

impl From<String> for RunOutcome {
    fn from(name: String) -> Self {
        [Self::Busy, Self::Served, Self::OutOfTries, Self::Overtaken]
            .into_iter()
            .find(|outcome| <&str>::from(*outcome) == name)
            .unwrap_or(Self::Ended(Ending::from_store(&name)))
    }
}

/// The object that `run --report` writes. Without a grant, the grant's fields are `None`.
#[derive(Debug, Serialize)]
pub(crate) struct RunReport<'a> {
    pub outcome: RunOutcome,
    /// dblock's exit status; `None` if it died of a signal.
    pub status: Option<u8>,
    /// The signal that dblock died of.
    pub signal: Option<i32>,
    pub key: &'a Key,
    pub slot: Option<u16>,
    pub owner: Option<&'a Owner>,
    pub token: Option<Token>,
    /// Time of the grant by this host's clock, RFC 3339 in UTC.
    pub acquired_at: Option<String>,
    /// Time from the start to the grant, or to the end without a grant.
    pub waited_ms: u64,
    /// Time from the grant to the end.
    pub held_ms: Option<u64>,
    pub renewals: u64,
    pub reason: Option<String>,
    /// The first holder, if the key was busy.
    pub holder: Option<StatusRow<'a>>,
    #[serde(flatten)]
    pub due: DueTimes,
    /// Whether the run was stopped from outside, whatever its status.
    pub interrupted: bool,
}

/// The due time of a scheduled run, and that of the last success before it: RFC 3339 with the
/// schedule's offset.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct DueTimes {
    pub due: Option<String>,
    last_due: Option<String>,
}

impl DueTimes {
    pub(crate) fn from_start(start: Option<&ScheduledStart>) -> Self {
        let Some(start) = start else {
            return Self::default();
        };
        Self {
            due: start.format_rfc3339(start.due_at),
            last_due: start
                .admission
                .last_due
                .and_then(|at| start.format_rfc3339(at)),
        }
    }

    /// Returns the due times as environment variables for a job or a hook. An unknown last due time
    /// is set to an empty value, so that it is not inherited from an enclosing job.
    pub(crate) fn env_variables(&self) -> Vec<(&'static str, String)> {
        let Some(due) = self.due.clone() else {
            return Vec::new();
        };
        vec![
            ("DBLOCK_DUE", due),
            ("DBLOCK_LAST_DUE", self.last_due.clone().unwrap_or_default()),
        ]
    }
}
