//! Schedules, services and diagnoses in `dblock status --json`.

use serde::Serialize;

use super::{idle_state, state_of_service};
use crate::health::{Diagnosis, Overview};
use crate::lock::{Key, to_millis};
use crate::output::text::rfc3339;
use crate::records::{Job, Service};
use crate::system::moment::HostTime;

/// An object of `status --json`, with the diagnosis of its key.
#[derive(Debug, Serialize)]
pub(crate) struct Diagnosed<'a, T> {
    #[serde(flatten)]
    row: T,
    diagnosis: Option<String>,
    problem: Option<&'a str>,
    next_step: Option<String>,
    failed_host: Option<&'a str>,
    failed_status: Option<u8>,
}

impl<'a, T> Diagnosed<'a, T> {
    pub(crate) fn new(row: T, key: &'a Key, overview: &'a Overview) -> Self {
        let diagnosis = overview.diagnoses.get(key);
        let failure = overview.facts(key).last_failure();
        Self {
            row,
            diagnosis: diagnosis.map(|diagnosis| diagnosis.kind.to_string()),
            problem: diagnosis.map(|diagnosis| &*diagnosis.headline),
            next_step: diagnosis.map(Diagnosis::advice),
            failed_host: failure.and_then(|run| run.host),
            failed_status: failure.and_then(|run| run.exit),
        }
    }
}

/// A schedule in the JSON output of `status`.
#[derive(Debug, Serialize)]
pub(crate) struct ScheduleJson<'a> {
    key: &'a Key,
    state: &'static str,
    host: Option<&'a str>,
    every_ms: u64,
    last_success_at: Option<String>,
    cron: Option<String>,
    after: &'a [Key],
    due_at: Option<String>,
    missed: u64,
    last_missed_at: Option<String>,
    kind: &'static str,
    #[serde(flatten)]
    lease: NoLease,
}

/// The other fields of a lease, because scripts expect them in every object.
#[derive(Debug, Default, Serialize)]
struct NoLease {
    slot: (),
    slots: (),
    shared: bool,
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

impl<'a> ScheduleJson<'a> {
    /// Returns the JSON form of a schedule.
    pub(crate) fn new(schedule: &'a Job, now: HostTime) -> Self {
        let success = schedule.last_success();
        let by_own_clock = |at| now - schedule.now.since(at);
        Self {
            key: &schedule.key,
            state: idle_state(schedule),
            host: schedule.last_host(),
            every_ms: to_millis(schedule.interval()),
            last_success_at: success.and_then(|(_, at)| rfc3339(by_own_clock(at))),
            cron: schedule.times.calendar.as_ref().map(ToString::to_string),
            after: &schedule.options.after,
            due_at: rfc3339(schedule.first_open_due_time()),
            missed: schedule.gaps.last.map_or(0, |missed| missed.total),
            last_missed_at: schedule.gaps.last.and_then(|missed| rfc3339(missed.last)),
            kind: "schedule",
            lease: NoLease::default(),
        }
    }
}

/// A service that nobody holds, in the JSON output of `status`.
#[derive(Debug, Serialize)]
pub(crate) struct ServiceJson<'a> {
    key: &'a Key,
    state: &'static str,
    host: &'a str,
    kind: &'static str,
    #[serde(flatten)]
    lease: NoLease,
}

impl<'a> ServiceJson<'a> {
    pub(crate) fn new(service: &'a Service, diagnosis: Option<&Diagnosis>) -> Self {
        Self {
            key: &service.key,
            state: state_of_service(diagnosis.is_some()),
            host: &service.last_run().host,
            kind: "service",
            lease: NoLease::default(),
        }
    }
}
