//! Schedules in `dblock status --json`.

use std::time::Duration;

use serde::Serialize;

use super::state;
use crate::lock::{Key, Logbook, serialize_millis, to_millis};
use crate::output::tables::rfc3339;

/// A schedule in the JSON output of `status`.
#[derive(Debug, Serialize)]
pub(crate) struct ScheduleRow<'a> {
    key: &'a Key,
    state: &'static str,
    host: Option<&'a str>,
    #[serde(serialize_with = "serialize_millis")]
    every_ms: Duration,
    last_success_at: Option<String>,
    cron: Option<String>,
    due_at: Option<String>,
    kind: &'static str,
    #[serde(flatten)]
    lease: NoLease,
}

/// The other fields of a lease, because scripts expect them in every object.
#[derive(Debug, Default, Serialize)]
struct NoLease {
    slot: (),
    slots: (),
    owner: (),
    token: (),
    pid: (),
    user: (),
    command: (),
    note: (),
    acquired_at: (),
    held_ms: u64,
    remaining_ms: u64,
    ttl_ms: u64,
    renewals: u64,
    reason: (),
    waiters: [(); 0],
}

impl<'a> ScheduleRow<'a> {
    /// Returns the JSON form of a schedule. `now` is in milliseconds since 1970 UTC.
    #[must_use]
    pub(crate) fn new(book: &'a Logbook, now: i64) -> Self {
        let host = book.schedule.host.as_deref();
        let ended_at = host.and(Some(
            now.saturating_sub_unsigned(to_millis(book.schedule.ago)),
        ));
        Self {
            key: &book.schedule.key,
            state: state(book),
            host,
            every_ms: book.schedule.every,
            last_success_at: ended_at.and_then(rfc3339),
            cron: book.calendar.as_ref().map(ToString::to_string),
            due_at: rfc3339(book.due_at()),
            kind: "schedule",
            lease: NoLease::default(),
        }
    }
}
