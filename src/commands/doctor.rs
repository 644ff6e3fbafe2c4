//! `dblock doctor`: examines each host of the store, and tests it with a lease of
//! its own.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use anyhow::{Context, Error};

use super::listing::{RowFilter, survey};
use super::session::Session;
use crate::cli::DoctorArgs;
use crate::commands::diagnosis::{self, Offset, Trial};
use crate::config::{self, Settings};
use crate::exit::{Exit, Status};
use crate::lease::Timeline;
use crate::lock::{Grant, Holder, Key, Kind, Owner, Request, Terms, Ttl};
use crate::output;
use crate::store::{
    Acquired, CLUSTER, End, Endpoint, Finding, Limits, Renewed, Revive, Severity, Store,
    StoreError, WRITABLE,
};
use crate::system::clock;

/// How often a clock is read; the quickest answer tells most.
const READINGS: u32 = 5;

/// When an answer takes longer than this, somebody may be in the way.
const SUSPICIOUS: Duration = Duration::from_millis(500);

pub(super) fn doctor(mut session: Session, args: &DoctorArgs) -> Result<Exit, Error> {
    let line = Timeline::new(args.ttl, None)?;
    let settings = session.settings()?;
    let mut hosts = settings.endpoint.hosts();
    let several = hosts.len() > 1;
    let mut seen = Vec::new();
    let mut offsets = Vec::new();
    let mut writers = Vec::new();
    let mut unreached = Vec::new();
    if hosts.is_empty() {
        seen.push(look(
            &format!("{:?}", settings.endpoint),
            &*settings.endpoint,
            settings,
            args.ttl,
            &line,
        )?);
    }
    for (name, endpoint) in hosts.drain(..) {
        match look(&name, &*endpoint, settings, args.ttl, &line) {
            Ok(found) => seen.push(found),
            Err(error) => unreached.push((name, error)),
        }
    }
    if seen.is_empty()
        && let Some((_, error)) = unreached.pop()
    {
        return Err(error);
    }
    let mut findings = Vec::new();
    let may_be_read_only = several && seen.iter().any(|found| found.is_writable());
    for mut found in seen {
        writers.extend(found.writer.take());
        if may_be_read_only {
            found.forgive();
        }
        offsets.extend(found.offset);
        findings.extend(found.findings);
    }
    findings.extend(unreached.into_iter().map(|(host, error)| Finding {
        host,
        ..Finding::warning(
            "reachable",
            format!("{error:#}"),
            "if the other hosts fail, this one cannot take over",
            "find out why it does not answer, or remove it from the URL",
        )
    }));
    findings.extend(diagnosis::clocks(&offsets));
    findings.extend(diagnosis::writers(&writers));
    findings
        .iter_mut()
        .for_each(diagnosis::name_the_administrator);
    let worst = findings.iter().map(|finding| finding.severity).max();
    if worst != Some(Severity::Failure) {
        let host = findings
            .first()
            .filter(|_| !several)
            .map(|first| first.host.clone());
        // Why a store does not answer is among the other findings.
        let seen =
            survey(&mut session.without_retries()?, &RowFilter::default()).unwrap_or_default();
        findings.extend(
            diagnosis::jobs(&seen.troubles())
                .into_iter()
                .map(|finding| Finding {
                    host: host.clone().unwrap_or_default(),
                    ..finding
                }),
        );
    }
    let text = if args.json {
        output::json(&findings)?
    } else {
        output::findings(&findings, super::screen())
    };
    output::print(&text)?;
    Ok(if worst == Some(Severity::Failure) {
        Status::Config.into()
    } else {
        Exit::SUCCESS
    })
}

/// What was found at one host.
struct HostFindings {
    findings: Vec<Finding>,
    offset: Option<Offset>,
    /// The host and who knows of its locks, if it may be written to.
    writer: Option<(String, String)>,
}

impl HostFindings {
    fn is_writable(&self) -> bool {
        let mut findings = self.findings.iter();
        !findings.any(|finding| {
            [WRITABLE, CLUSTER].contains(&finding.check) && finding.severity == Severity::Failure
        })
    }

    /// Makes a replica that waits for its turn no fault, and a host that has
    /// lost the others one that can be lived with.
    fn forgive(&mut self) {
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

/// Looks at one host. Returns an error only if it cannot be reached.
fn look(
    name: &str,
    endpoint: &dyn Endpoint,
    settings: &Settings,
    ttl: Ttl,
    line: &Timeline,
) -> Result<HostFindings, Error> {
    let limits = Limits {
        // What the doctor does is not part of the history.
        history: false,
        queue: false,
        ..Limits::for_command(settings.connect_timeout)
    };
    let mut store = endpoint.open(limits);
    let mut found = HostFindings {
        findings: Vec::new(),
        offset: None,
        writer: None,
    };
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
        // Such as a backup that keeps the tables locked: the trial finds it.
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
        found.findings.extend(attempt(endpoint, limits, ttl, line)?);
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
    let mut best: Option<Offset> = None;
    // The first reading is with a new connection, and tells little.
    for _ in 0..=READINGS {
        let before = output::now();
        let time = match store.time() {
            Ok(Some(time)) => time,
            Ok(None) => break,
            // A node that has lost its cluster speaks of nothing but itself.
            Err(StoreError::Unavailable(_) | StoreError::Transient(_)) => break,
            Err(error) => return Err(error),
        };
        let offset = Offset::between(before, time, output::now());
        best = Some(match best {
            Some(best) if best.uncertainty <= offset.uncertainty => best,
            _ => offset,
        });
    }
    if let Some(connected) = store.take_connected() {
        let finding = diagnosis::encryption(&connected.to, connected.encrypted);
        found.findings.push(finding);
    }
    found
        .findings
        .extend(best.map(|offset| diagnosis::clock(offset, ttl)));
    found.offset = best;
    found.findings.extend(store.examine()?);
    Ok(())
}

/// Takes a lease, renews it and gives it back, while another connection looks
/// who is in the way if that takes long.
fn attempt(
    endpoint: &dyn Endpoint,
    limits: Limits,
    ttl: Ttl,
    line: &Timeline,
) -> Result<Vec<Finding>, Error> {
    let mut store = endpoint.open(limits);
    let (sender, receiver) = mpsc::sync_channel(1);
    thread::Builder::new()
        .name("trial".into())
        .spawn(move || {
            // Nobody may be waiting any more.
            sender.send(lease(&mut *store)).ok();
        })
        .context("cannot start a thread")?;
    let mut watcher = endpoint.open(limits);
    let mut in_the_way: Vec<String> = Vec::new();
    let mut unseen = String::new();
    let mut is_slow = false;
    // Each of its calls is limited by the store.
    let outcome = loop {
        match receiver.recv_timeout(SUSPICIOUS) {
            Ok(outcome) => break outcome,
            Err(RecvTimeoutError::Timeout) => {
                is_slow = true;
                if in_the_way.is_empty() {
                    match watcher.blockers() {
                        Ok(blockers) => in_the_way = blockers,
                        Err(error) => unseen = format!(": {error}"),
                    }
                }
            }
            Err(RecvTimeoutError::Disconnected) => {
                break Err(StoreError::Unavailable("the thread died".to_owned()));
            }
        }
    };
    let mut findings = Vec::new();
    if is_slow && endpoint.offers().schema.is_none() && in_the_way.is_empty() {
        findings.push(Finding::failure(
            "blocked",
            "the store answers slowly",
            "if leases are not renewed in time, jobs are stopped",
            "check its load, its disk, and the network on the way to it",
        ));
    } else if is_slow {
        let seen = if in_the_way.is_empty() {
            format!("the server answers slowly, and no blocking session was found{unseen}")
        } else {
            in_the_way.join("; ")
        };
        findings.push(Finding::failure(
            "blocked",
            seen,
            "it locks rows of dblock's tables, or whole tables, so leases cannot be renewed and jobs \
             are stopped",
            "end that transaction, or KILL its thread; exclude dblock's tables from backups and \
             migrations that lock them",
        ));
    }
    match outcome {
        Ok(Some(trial)) => findings.push(diagnosis::latency(trial, ttl, line)),
        Ok(None) => findings.push(Finding::warning(
            "trial",
            "the server is new to dblock or may have lost data, and grants no lease yet",
            "jobs wait until the leases that it may not know have expired",
            "run the doctor again in a minute",
        )),
        Err(error) => findings.push(Finding::failure(
            "trial",
            error.to_string(),
            "a lease could not be acquired, renewed and released",
            advice(
                endpoint,
                "see the other findings; 'dblock init --print-sql' prints the tables and \
                 the privileges",
                "see the other findings; docs/stores.md says what the store needs",
            ),
        )),
    }
    Ok(findings)
}

/// How long the doctor's own lease lasts if it is not given back.
const OWN_TTL: Duration = Duration::from_secs(30);

/// Takes a lease on a key of its own, renews it and gives it back. Returns `None` while
/// the server settles.
fn lease(store: &mut dyn Store) -> Result<Option<Trial>, StoreError> {
    let owner = Owner::generate();
    let wrong = |error: &dyn std::fmt::Display| StoreError::Unavailable(error.to_string());
    let key = Key::new(format!("dblock-doctor-{owner}")).map_err(|error| wrong(&error))?;
    let ttl = Ttl::new(OWN_TTL).map_err(|error| wrong(&error))?;
    let request = Request {
        key,
        slot: 0,
        ttl,
        terms: Terms::default(),
        owner,
        former: Vec::new(),
        yields: false,
        kind: Kind::Acquire,
        claimant: config::claimant(&[], Some("dblock doctor".to_owned())),
    };
    let begun = clock::now();
    let grant: Grant = match store.acquire(&request)? {
        Acquired::Granted(grant) => grant,
        Acquired::Busy(rows) if rows.iter().any(Holder::is_settling) => return Ok(None),
        Acquired::Contested(..) | Acquired::Busy(_) | Acquired::Queued(_) => {
            return Err(wrong(&"a key that nobody else uses is busy"));
        }
    };
    let acquired = clock::now();
    let renewed = store.renew(&grant, ttl, Revive::Refused);
    let done = clock::now();
    store.release(&grant, End::Dropped, None)?;
    let released = clock::now();
    if renewed? != Renewed::Extended {
        return Err(wrong(&"a lease that was just granted is missing"));
    }
    Ok(Some(Trial {
        acquire: acquired - begun,
        renew: done - acquired,
        release: released - done,
    }))
}
