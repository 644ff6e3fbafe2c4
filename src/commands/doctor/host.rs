//! Examines one host of the store, and tests it with a lease of dblock's own.

use std::sync::mpsc::RecvTimeoutError;
use std::time::Duration;

use anyhow::{Context, Error};

use super::checks::{self, Offset, Timing};
use crate::commands::claim::probe::call_in_background;
use crate::commands::shared::trial::{Trial, run_trial, unavailable_error};
use crate::lock::Ttl;
use crate::problem::Advice;
use crate::store::{
    Backend, CLUSTER, Endpoint, Finding, Limits, REPLICA_CHECK, Severity, StoreError, WRITABLE,
};
use crate::system::clock;
use crate::system::guides::guide;
use crate::system::moment::StoreTime;

/// How many times to read a clock. The fastest reading is the most exact.
const READINGS: u32 = 5;

/// A trial that takes longer than this may be blocked by another session.
const SLOW_TRIAL: Duration = Duration::from_millis(500);

/// The check that reports an examination which has ended with an error.
const EXAMINATION: &str = "examination";

/// What the doctor has learned about one host.
#[derive(Default)]
pub(super) struct HostFindings {
    name: String,
    /// The connection for the trial, if the login has worked and the host accepts writes. A new one
    /// would count the login as a part of a call, which it is not for a job.
    store: Option<Box<dyn Backend>>,
    /// How long the first login took, with any `password-command`. A lock file has none.
    login: Option<Duration>,
    pub(super) findings: Vec<Finding>,
    pub(super) offset: Option<Offset>,
    /// The host and its cluster, if it accepts writes.
    pub(super) writer: Option<(String, String)>,
}

impl HostFindings {
    pub(super) fn is_examined(&self) -> bool {
        self.findings
            .iter()
            .all(|finding| finding.check != EXAMINATION)
    }

    /// Keeps a host out of the test and the comparison of writers. For a host that could not be
    /// examined, dblock does not know whether it is the primary.
    pub(super) fn exclude_from_writer_checks(&mut self) {
        self.store = None;
        self.writer = None;
    }

    /// Makes a failed examination a failure of the doctor.
    pub(super) fn fail_examination(&mut self) {
        for finding in &mut self.findings {
            if finding.check == EXAMINATION {
                finding.severity = Severity::Failure;
                finding.why = "no host was found that can grant locks";
            }
        }
    }

    pub(super) fn is_writable(&self) -> bool {
        !self.findings.iter().any(|finding| {
            [WRITABLE, CLUSTER].contains(&finding.check) && finding.severity == Severity::Failure
        })
    }

    fn is_replica(&self) -> bool {
        self.findings
            .iter()
            .any(|finding| finding.check == REPLICA_CHECK)
    }

    /// Tests the host with a lease, unless it is a replica: a write can stop its replication.
    pub(super) fn try_a_lease(
        &mut self,
        endpoint: &dyn Endpoint,
        limits: Limits,
        timing: Timing<'_>,
    ) -> Result<(), Error> {
        if let Some(store) = self.store.take()
            && !self.is_replica()
        {
            let (mut findings, trial) = run_trial_with_probe(store, endpoint, limits, timing.ttl)?;
            let first = self.login.unwrap_or_default();
            if findings
                .iter()
                .all(|finding| finding.severity != Severity::Failure)
                && !checks::slowness_findings(first, trial, timing).is_empty()
            {
                let login = faster_of_two_logins(first, endpoint, limits);
                findings.extend(checks::slowness_findings(login, trial, timing));
            }

            for finding in findings {
                let host = self.name.clone();
                self.findings.push(Finding { host, ..finding });
            }
        }
        Ok(())
    }

    /// If another host is writable, a replica is fine and an isolated node is only a warning.
    pub(super) fn downgrade_standby_findings(&mut self) {
        for finding in &mut self.findings {
            if finding.check == WRITABLE {
                finding.severity = Severity::Ok;
                finding.why = "";
                finding.remedy = "".into();
            } else if finding.check == CLUSTER {
                finding.severity = finding.severity.min(Severity::Warning);
            }
        }
    }
}

/// Examines one host, and writes nothing. Returns an error only if it cannot be reached.
pub(super) fn examine_host(
    name: &str,
    endpoint: &dyn Endpoint,
    limits: Limits,
    ttl: Ttl,
) -> Result<HostFindings, Error> {
    let mut store = endpoint.open(limits);
    let mut host = HostFindings {
        name: name.to_owned(),
        ..HostFindings::default()
    };

    let mut is_usable = true;
    match examine_store(&mut *store, ttl, &mut host) {
        Ok(()) => {}
        Err(error @ (StoreError::Denied(_) | StoreError::Schema(_))) => {
            host.findings.push(Finding::failure(
                "login",
                error.to_string(),
                "no lock can be acquired",
                advice_for_login(endpoint, &error),
            ));
            is_usable = false;
        }
        // For example, a backup has locked the tables. If this is the only host, the trial will
        // identify the blocking session.
        Err(error) if error.is_retryable() && !host.findings.is_empty() => {
            host.findings.push(Finding::warning(
                EXAMINATION,
                format!("the host could not be examined: {error}"),
                "some checks could not be run",
                "fix any other problems in this report, then run 'dblock doctor' again",
            ));
        }
        Err(error) => return Err(error.into()),
    }

    if is_usable && host.is_writable() {
        let cluster = store.cluster_id().unwrap_or_default();
        host.writer = cluster.map(|cluster| (name.to_owned(), cluster));
        host.store = Some(store);
    }

    for finding in &mut host.findings {
        name.clone_into(&mut finding.host);
    }
    Ok(host)
}

/// Returns the `sql` advice for a store with tables and privileges, and `other` for any other store.
fn advice_by_store_kind(
    endpoint: &dyn Endpoint,
    sql: &'static str,
    other: &'static str,
) -> &'static str {
    if endpoint.offers().schema.is_some() {
        sql
    } else {
        other
    }
}

fn advice_for_login(endpoint: &dyn Endpoint, error: &StoreError) -> &'static str {
    if error.problem().advises(Advice::CheckUrlIsCurrent) {
        return "first check that the URL is still current: see 'dblock config show'";
    }
    advice_by_store_kind(
        endpoint,
        "check the user name (see 'dblock config show') and password;\n\
         if the account lacks privileges, ask an administrator\n\
         to run the SQL from 'dblock init --print-sql';\n\
         for a new account, also run the command in the last line of that output",
        "check the URL and the account with 'dblock config show'",
    )
}

fn examine_store(
    store: &mut dyn Backend,
    ttl: Ttl,
    host: &mut HostFindings,
) -> Result<(), StoreError> {
    let begun_at = clock::now();
    let mut offsets = Vec::new();
    // One extra, because the first reading includes the login.
    for _ in 0..=READINGS {
        let before = clock::host_time();
        let time = match store.time() {
            Ok(Some(time)) => StoreTime::from_unix_millis(time),
            Ok(None) => break,
            // A node that is cut off from its cluster answers only queries about its own status.
            Err(StoreError::Unavailable(_) | StoreError::Transient(_)) => break,
            Err(error) => return Err(error),
        };
        offsets.push(Offset::between(before, time, clock::host_time()));
        host.login.get_or_insert(clock::now() - begun_at);
    }

    if let Some(connected) = store.take_connected() {
        let finding = checks::check_encryption(&connected.to, connected.encrypted);
        host.findings.push(finding);
    }

    host.offset = offsets.into_iter().min_by_key(|offset| offset.uncertainty);
    if let Some(offset) = host.offset {
        host.findings.push(checks::check_clock_offset(offset, ttl));
    }

    host.findings.extend(store.examine()?);
    Ok(())
}

/// Logs in again, and returns the shorter of the two times. The first login may have woken a paused
/// server, which a running job keeps awake.
fn faster_of_two_logins(first: Duration, endpoint: &dyn Endpoint, limits: Limits) -> Duration {
    let mut store = endpoint.open(limits);
    let begun_at = clock::now();
    match store.time() {
        Ok(_) => first.min(clock::now() - begun_at),
        Err(_) => first,
    }
}

/// Runs the trial. While it is slow, a second connection looks for a blocking session.
fn run_trial_with_probe(
    store: Box<dyn Backend>,
    endpoint: &dyn Endpoint,
    limits: Limits,
    ttl: Ttl,
) -> Result<(Vec<Finding>, Option<Trial>), Error> {
    let result = call_in_background(store, run_trial).context("cannot start a thread")?;
    let mut watcher = endpoint.open(limits);

    let mut is_slow = false;
    let mut blockers = Vec::new();
    let mut failure = String::new();
    // The store limits each call of the trial.
    let outcome = loop {
        match result.recv_timeout(SLOW_TRIAL) {
            Ok(outcome) => break outcome,
            Err(RecvTimeoutError::Disconnected) => {
                break Err(unavailable_error(
                    "the thread that tests the \
                store has died",
                ));
            }
            Err(RecvTimeoutError::Timeout) => is_slow = true,
        }
        if blockers.is_empty() {
            match watcher.blockers() {
                Ok(sessions) => blockers = sessions,
                Err(error) => failure = format!(": {error}"),
            }
        }
    };

    // A distant server is slow too, but that hinders no job whose TTL allows for it.
    let is_too_slow = match &outcome {
        Ok(trial) => {
            trial.is_some_and(|trial| trial.slowest_call() >= checks::store_call_timeout(ttl))
        }
        Err(error) => error.is_retryable(),
    };

    let mut findings = Vec::new();
    if is_slow && (is_too_slow || !blockers.is_empty()) {
        let has_tables = endpoint.offers().schema.is_some();
        findings.push(checks::explain_slow_trial(&blockers, &failure, has_tables));
    }
    match &outcome {
        Ok(Some(trial)) => findings.push(checks::check_latency(*trial, ttl)),
        Ok(None) => findings.push(Finding::warning(
            "trial",
            "the server has just started or may have lost data, and isn't granting leases yet",
            "the server may have lost some leases, so jobs must wait for those to expire",
            "run 'dblock doctor' again in a minute",
        )),
        Err(error) => findings.push(Finding::failure(
            "trial",
            error_text_without_repair_sql(error),
            "dblock failed to acquire, renew or release a test lease",
            advice_by_store_kind(
                endpoint,
                "fix any other problems in this report first;\n\
                 'dblock init --print-sql' shows the required tables and privileges",
                concat!(
                    "fix any other problems in this report first;\n",
                    guide!("reference/stores"),
                    " lists the requirements for each store"
                ),
            ),
        )),
    }
    Ok((findings, outcome.ok().flatten()))
}

/// Returns an error without the statements that mend it. The finding about the schema has them.
fn error_text_without_repair_sql(error: &StoreError) -> String {
    match error.problem().statements() {
        Some(_) => error.problem().what(),
        None => error.to_string(),
    }
}
