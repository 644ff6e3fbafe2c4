//! `dblock doctor`: examines each host of the store, and tests it with a lease of
//! its own.

mod checks;

use std::sync::mpsc::RecvTimeoutError;
use std::time::Duration;

use anyhow::{Context, Error};

use self::checks::Offset;
use super::crontab::machine::Machine;
use super::destination::screen;
use super::listing::{RowFilter, survey};
use super::probe::in_background;
use super::session::Session;
use super::trial::{self, trial, unavailable};
use crate::cli::{DoctorArgs, FOREVER};
use crate::config::HistoryKeep;
use crate::exit::{Exit, Status};
use crate::lease::Timeline;
use crate::lock::Ttl;
use crate::output;
use crate::store::{
    CLUSTER, Endpoint, Finding, GROWTH, Limits, Severity, Store, StoreError, TRIMMING, WRITABLE,
};
use crate::views;

/// How many times to read a clock. The fastest reading is the most exact.
const READINGS: u32 = 5;

/// A trial that takes longer than this may be blocked by another session.
const SUSPICIOUS: Duration = Duration::from_millis(500);

pub(super) fn doctor(mut session: Session, args: &DoctorArgs) -> Result<Exit, Error> {
    let line = Timeline::new(args.ttl, None)?;
    let settings = session.settings()?;
    let limits = trial::limits(settings);
    let visit =
        |name: &str, endpoint: &dyn Endpoint| visit(name, endpoint, limits, args.ttl, &line);
    let (store, hosts) = (&*settings.endpoint, settings.endpoint.hosts());
    let several = hosts.len() > 1;
    let (mut seen, mut unreached) = (Vec::new(), Vec::new());
    if hosts.is_empty() {
        seen.push(visit(&format!("{store:?}"), store)?);
    }
    for (name, endpoint) in hosts {
        match visit(&name, &*endpoint) {
            Ok(found) => seen.push(found),
            Err(error) => unreached.push((name, error)),
        }
    }
    if let Some((_, error)) = unreached.pop_if(|_| seen.is_empty()) {
        return Err(error);
    }
    if several && seen.iter().any(HostFindings::is_writable) {
        seen.iter_mut().for_each(HostFindings::allow_standby);
    }
    let offsets: Vec<_> = seen.iter().filter_map(|host| host.offset).collect();
    let writers: Vec<_> = seen.iter().filter_map(|host| host.writer.clone()).collect();
    let mut findings: Vec<_> = seen.into_iter().flat_map(|host| host.findings).collect();
    findings.extend(unreached.into_iter().map(|(host, error)| Finding {
        host,
        ..Finding::warning(
            "reachable",
            format!("{error:#}"),
            "if the other hosts fail, this one cannot take over",
            "find out why it does not answer, or remove it from the URL",
        )
    }));
    if settings.history_keep.for_runs() == FOREVER {
        findings.retain(|finding| ![GROWTH, TRIMMING].contains(&finding.check));
    } else if settings.history_keep == HistoryKeep::Unset {
        findings.retain(|finding| finding.check != TRIMMING);
    }
    findings.extend(checks::clocks(&offsets));
    findings.extend(checks::writers(&writers));
    findings.extend(checks::origins(&findings));
    findings.iter_mut().for_each(checks::name_the_administrator);
    let works = findings.iter().all(|one| one.severity != Severity::Failure);
    if works {
        let only_host = findings.first().filter(|_| !several);
        let host = only_host.map(|one| one.host.clone()).unwrap_or_default();
        // If this fails, another finding has the reason.
        let seen = survey(&mut session.without_retries()?, &RowFilter::default());
        for mut finding in checks::jobs(&seen.unwrap_or_default().troubles()) {
            finding.host.clone_from(&host);
            findings.push(finding);
        }
    }
    let host = findings
        .first()
        .filter(|_| !several)
        .map(|one| one.host.clone());
    for problem in Machine::new(&args.store).check_own_crontab() {
        findings.push(Finding {
            host: host.clone().unwrap_or_default(),
            ..Finding::warning(
                "crontab",
                format!("line {}: {}", problem.line, problem.text),
                "the job may not run as you meant it",
                "crontab -e",
            )
        });
    }
    output::print(&if args.json {
        output::json(&findings)?
    } else {
        views::findings(&findings, screen())
    })?;
    Ok(if works {
        Exit::SUCCESS
    } else {
        Status::Config.into()
    })
}

#[derive(Default)]
struct HostFindings {
    findings: Vec<Finding>,
    offset: Option<Offset>,
    /// The host and its cluster, if it accepts writes.
    writer: Option<(String, String)>,
}

impl HostFindings {
    fn is_writable(&self) -> bool {
        let mut findings = self.findings.iter();
        !findings.any(|finding| {
            [WRITABLE, CLUSTER].contains(&finding.check) && finding.severity == Severity::Failure
        })
    }

    /// If another host is writable, a replica is fine and an isolated node is only a warning.
    fn allow_standby(&mut self) {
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

/// Examines one host. Returns an error only if it cannot be reached.
fn visit(
    name: &str,
    endpoint: &dyn Endpoint,
    limits: Limits,
    ttl: Ttl,
    line: &Timeline,
) -> Result<HostFindings, Error> {
    let mut store = endpoint.open(limits);
    let mut found = HostFindings::default();
    let mut is_usable = true;
    match examine(&mut *store, ttl, &mut found) {
        Ok(()) => {}
        Err(error @ (StoreError::Denied(_) | StoreError::Schema(_))) => {
            found.findings.push(Finding::failure(
                "login",
                error.to_string(),
                "no lock can be acquired",
                advice(
                    endpoint,
                    "check the account with 'dblock config show'; if it lacks its privileges, an \
                 administrator has to run the statements of 'dblock init --print-sql'",
                    "check the URL and the account with 'dblock config show'",
                ),
            ));
            is_usable = false;
        }
        // For example, a backup has locked the tables. The trial will identify it.
        Err(error) if error.may_pass() && !found.findings.is_empty() => {
            found.findings.push(Finding::warning(
                "examination",
                error.to_string(),
                "some checks could not be made",
                "see the other findings, and run the doctor again",
            ));
        }
        Err(error) => return Err(error.into()),
    }
    if is_usable && found.is_writable() {
        let cluster = store.cluster_id().unwrap_or_default();
        found.writer = cluster.map(|cluster| (name.to_owned(), cluster));
        found
            .findings
            .extend(watched_trial(endpoint, limits, ttl, line)?);
    }
    for finding in &mut found.findings {
        name.clone_into(&mut finding.host);
    }
    Ok(found)
}

/// Returns the advice for a server with tables and privileges, or that for any other store.
fn advice(endpoint: &dyn Endpoint, sql: &'static str, other: &'static str) -> &'static str {
    endpoint.offers().schema.map_or(other, |_| sql)
}

fn examine(store: &mut dyn Store, ttl: Ttl, found: &mut HostFindings) -> Result<(), StoreError> {
    let mut offsets = Vec::new();
    // One extra, because the first reading includes the login.
    for _ in 0..=READINGS {
        let before = output::now();
        let time = match store.time() {
            Ok(Some(time)) => time,
            Ok(None) => break,
            // A node that has lost its cluster answers only questions about itself.
            Err(StoreError::Unavailable(_) | StoreError::Transient(_)) => break,
            Err(error) => return Err(error),
        };
        offsets.push(Offset::between(before, time, output::now()));
    }
    if let Some(connected) = store.take_connected() {
        let finding = checks::encryption(&connected.to, connected.encrypted);
        found.findings.push(finding);
    }
    found.offset = offsets.into_iter().min_by_key(|offset| offset.uncertainty);
    let clock = found.offset.map(|offset| checks::clock(offset, ttl));
    found.findings.extend(clock);
    found.findings.extend(store.examine()?);
    Ok(())
}

/// Runs the trial. While it is slow, a second connection looks for a blocking session.
fn watched_trial(
    endpoint: &dyn Endpoint,
    limits: Limits,
    ttl: Ttl,
    line: &Timeline,
) -> Result<Vec<Finding>, Error> {
    let result = in_background(endpoint.open(limits), trial).context("cannot start a thread")?;
    let mut watcher = endpoint.open(limits);
    let (mut is_slow, mut blockers, mut failure) = (false, Vec::new(), String::new());
    // The store limits each call of the trial.
    let outcome = loop {
        match result.recv_timeout(SUSPICIOUS) {
            Err(RecvTimeoutError::Timeout) => is_slow = true,
            ended => break ended.unwrap_or_else(|_| Err(unavailable("the thread died"))),
        }
        if blockers.is_empty() {
            match watcher.blockers() {
                Ok(found) => blockers = found,
                Err(error) => failure = format!(": {error}"),
            }
        }
    };
    let has_tables = endpoint.offers().schema.is_some();
    let slow = is_slow.then(|| checks::slow_trial(&blockers, &failure, has_tables));
    let mut findings = Vec::from_iter(slow);
    match outcome {
        Ok(Some(trial)) => findings.push(checks::latency(trial, ttl, line)),
        Ok(None) => findings.push(Finding::warning(
            "trial",
            "the server has just started or may have lost data, and grants no lease yet",
            "jobs wait until the leases that it may not know have expired",
            "run the doctor again in a minute",
        )),
        Err(error) => findings.push(Finding::failure(
            "trial",
            error.to_string(),
            "a lease could not be acquired, renewed and released",
            advice(
                endpoint,
                "see the other findings;\n\
                 'dblock init --print-sql' prints the tables and the privileges",
                "see the other findings; docs/stores.md says what the store needs",
            ),
        )),
    }
    Ok(findings)
}
