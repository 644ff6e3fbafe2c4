//! The checks of `dblock doctor` that apply to every store: clocks, latency,
//! writable hosts, jobs. Pure functions.
//!
//! This module must not depend on stores, the command line or the time of day.

use crate::output::text::list_first_names;
use std::collections::BTreeMap;
use std::time::Duration;

use crate::commands::shared::trial::Trial;
use crate::health::{Diagnosis, mismatch};
use crate::lease::Timeline;
use crate::lock::{Key, Ttl};
use crate::output::text::sanitize;
use crate::records::Job;
use crate::store::{Finding, JOBS_CHECK, ORIGIN_CHECK, Severity};
use crate::system::moment::{HostTime, StoreTime};
use crate::views::JOBS_LISTED;

/// How far a server's clock is ahead of this host's, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Offset {
    /// Negative if the server's clock is behind.
    pub(super) ahead: i64,
    /// The largest possible error.
    pub(super) uncertainty: i64,
}

impl Offset {
    /// Returns the offset of a clock that was read at some time between two
    /// readings of the host's.
    pub(super) fn between(before: HostTime, server: StoreTime, after: HostTime) -> Self {
        let half = after.millis_after(before) / 2;
        Self {
            ahead: before
                .plus_millis(half)
                .millis_ahead_of(server)
                .saturating_neg(),
            // The readings are rounded to milliseconds.
            uncertainty: half + 1,
        }
    }
}

/// Checks that the writable hosts, each given with its cluster, form one cluster.
pub(super) fn check_writers_form_one_cluster(hosts: &[(String, String)]) -> Option<Finding> {
    let (_, first) = hosts.first()?;
    if hosts.iter().all(|(_, cluster)| cluster == first) {
        return None;
    }

    let names: Vec<_> = hosts.iter().map(|(host, _)| host.as_str()).collect();
    Some(Finding::failure(
        "writers",
        format!(
            "these hosts all accept writes, but do not belong to the same cluster: {}",
            names.join(", ")
        ),
        "two runs that connect to different hosts can hold the same lock at the same time",
        "make every host except the primary read-only, or list only the primary in the URL",
    ))
}

/// Checks that all hosts, including standbys, are copies of one database.
pub(super) fn check_hosts_share_one_database(findings: &[Finding]) -> Option<Finding> {
    let mut origins = findings
        .iter()
        .filter(|finding| finding.check == ORIGIN_CHECK);
    let first = origins.next()?;
    let stranger = origins.find(|other| other.seen != first.seen)?;

    Some(Finding::failure(
        "origins",
        format!(
            "{} and {} belong to different clusters",
            first.host, stranger.host
        ),
        "each cluster has its own locks, so two runs can hold the same lock",
        "list only one primary and its standbys in the URL",
    ))
}

/// The largest harmless clock offset, in milliseconds.
const HARMLESS_OFFSET_MILLIS: i64 = 1000;

/// Compares a server's clock with this host's.
pub(super) fn check_clock_offset(offset: Offset, ttl: Ttl) -> Finding {
    let Offset { ahead, uncertainty } = offset;
    let observed = format!(
        "the server's clock is {} ms {} this host's (± {uncertainty} ms)",
        ahead.abs(),
        if ahead < 0 { "behind" } else { "ahead of" },
    );

    let tenth_of_ttl = i64::try_from(ttl.get().as_millis() / 10).unwrap_or(i64::MAX);
    if ahead.abs() - uncertainty > HARMLESS_OFFSET_MILLIS.min(tenth_of_ttl) {
        Finding::warning(
            "clock",
            observed,
            "leases are not affected, because they use only the server's clock; however, this \
             host will start its jobs early or late, and the times that dblock shows will look \
             wrong",
            "synchronize both hosts with the same time servers (chrony, ntpd)",
        )
    } else {
        Finding::fine("clock", observed)
    }
}

/// Compares the clocks of hosts that may take over from each other.
pub(super) fn check_clocks_agree(offsets: &[Offset]) -> Option<Finding> {
    let most_ahead = offsets.iter().map(|offset| offset.ahead).max()?;
    let least_ahead = offsets.iter().map(|offset| offset.ahead).min()?;
    let apart = most_ahead - least_ahead;
    let uncertainty = offsets.iter().map(|offset| offset.uncertainty).max()? * 2;
    if apart - uncertainty <= HARMLESS_OFFSET_MILLIS {
        return None;
    }

    Some(Finding::warning(
        "clocks",
        format!("the clocks of the store's servers differ by {apart} ms (± {uncertainty} ms)"),
        "after a failover to a server whose clock is ahead, leases expire that much sooner than \
         their holders expect",
        "synchronize the servers with the same time source, and slew their clocks instead of \
         stepping them",
    ))
}

/// The settings that say how fast a server has to be.
#[derive(Clone, Copy)]
pub(super) struct Timing<'a> {
    /// The doctor's own `--ttl`.
    pub(super) ttl: Ttl,
    /// The shortest `ttl` in the configuration file, with the file and the line.
    pub(super) ttl_setting: Option<&'a (Ttl, String)>,
    pub(super) connect_timeout: Duration,
    pub(super) has_password_command: bool,
}

/// Returns how long a holder with this TTL waits for an answer.
pub(super) fn store_call_timeout(ttl: Ttl) -> Duration {
    Timeline::new_or_default(ttl, None).call_timeout()
}

/// Checks that the server is fast enough for this TTL.
pub(super) fn check_latency(trial: Trial, ttl: Ttl) -> Finding {
    let limit = store_call_timeout(ttl);
    let slowest = trial.slowest_call();
    let observed = format!(
        "acquired in {}, renewed in {}, released in {}; with a TTL of {} the limit per call is {}",
        format_millis(trial.acquire),
        format_millis(trial.renew),
        format_millis(trial.release),
        humantime::format_duration(ttl.get()),
        humantime::format_duration(limit),
    );

    let remedy = "use a longer --ttl, at least ten times the duration of the slowest call";
    if slowest >= limit {
        let why = "if a renewal takes longer than the limit, it fails and the job is stopped";
        Finding::failure("latency", observed, why, remedy)
    } else if slowest * 2 >= limit {
        let why = "under load, a renewal may exceed the limit, which would stop the job";
        Finding::warning("latency", observed, why, remedy)
    } else {
        Finding::fine("latency", observed)
    }
}

/// Returns the ways in which a server is too slow although [`check_latency`] has not failed it. Only a slow
/// login is a failure: scripts rely on the exit status, which has never depended on the others.
pub(super) fn slowness_findings(
    login: Duration,
    trial: Option<Trial>,
    timing: Timing<'_>,
) -> Vec<Finding> {
    // The time may be the command's, and a holder does not wait long for that.
    let login_of_holder = if timing.has_password_command {
        Duration::ZERO
    } else {
        login
    };

    let mut findings: Vec<_> = check_login_time(login_of_holder, timing.ttl)
        .into_iter()
        .collect();
    if let Some((ttl, origin)) = timing.ttl_setting
        && *ttl < timing.ttl
    {
        findings.extend(check_ttl_setting(login_of_holder, trial, *ttl, origin));
    }
    if let Some(trial) = trial {
        findings.extend(check_grant_time(
            login + trial.acquire,
            timing.connect_timeout,
        ));
    }
    findings
}

/// Checks a `ttl` of the configuration file by the same rules as `--ttl`.
fn check_ttl_setting(
    login: Duration,
    trial: Option<Trial>,
    ttl: Ttl,
    origin: &str,
) -> Option<Finding> {
    let (what, duration, why) = match trial.map(|trial| (trial, check_latency(trial, ttl))) {
        Some((trial, finding)) if finding.severity != Severity::Ok => {
            ("call", trial.slowest_call(), finding.why)
        }
        _ => ("login", login, check_login_time(login, ttl)?.why),
    };

    let observed = format!(
        "{origin}: a ttl of {} allows {} per {what}, but a {what} took {}",
        humantime::format_duration(ttl.get()),
        humantime::format_duration(store_call_timeout(ttl)),
        format_millis(duration),
    );
    let remedy = format!("raise that ttl to at least ten times the duration of a {what}");
    Some(Finding::warning("latency", observed, why, remedy))
}

/// Checks that a run gets its lease in time. Its connect timeout covers the login and the first answer.
fn check_grant_time(grant: Duration, connect_timeout: Duration) -> Option<Finding> {
    if grant < connect_timeout {
        return None;
    }

    let (grant, limit) = (
        format_millis(grant),
        humantime::format_duration(connect_timeout),
    );
    Some(Finding::warning(
        "latency",
        format!(
            "logging in and acquiring a lock took {grant} in total, but connect-timeout is {limit}"
        ),
        "a run without --every may give up with status 69 before its job starts",
        "raise connect-timeout to at least twice that time",
    ))
}

/// Checks that a holder which has lost its connection can log in again in time.
fn check_login_time(login: Duration, ttl: Ttl) -> Option<Finding> {
    let limit = store_call_timeout(ttl);
    if login < limit {
        return None;
    }

    let (login, limit) = (format_millis(login), humantime::format_duration(limit));
    Some(Finding::failure(
        "latency",
        format!(
            "the server is responding slowly: logging in took {login}, but the TTL allows only \
             {limit} for a login"
        ),
        "a job that loses its connection cannot renew its lease, and is stopped",
        "use a longer --ttl: at least ten times the duration of a login",
    ))
}

fn format_millis(duration: Duration) -> String {
    format!("{:.1} ms", duration.as_secs_f64() * 1000.0)
}

/// Explains a slow trial. `failure` ends the sentence if the search for blockers failed.
pub(super) fn explain_slow_trial(blockers: &[String], failure: &str, has_tables: bool) -> Finding {
    let late = "if leases are not renewed in time, jobs are stopped";
    let (observed, why, remedy) = match blockers {
        [] if !has_tables => (
            "the store is responding slowly".to_owned(),
            late,
            "check the store's load and disk, and the network path to it",
        ),
        [] => (
            format!("the server is responding slowly, but no blocking session was found{failure}"),
            late,
            "check the server's locks, replication, load, disk and network",
        ),
        _ => (
            blockers.join("; "),
            "another session has locked dblock's tables, so leases cannot be renewed and jobs are \
             stopped",
            "end that transaction, or kill its session;\n\
             exclude dblock's tables from backups and migrations that lock them",
        ),
    };
    Finding::failure("blocked", observed, why, remedy)
}

pub(super) fn check_encryption(to: &str, encrypted: bool) -> Finding {
    // A path, or an address of this host.
    let is_local = to.starts_with('/') || to.starts_with("127.") || to.starts_with("[::1]");
    match (encrypted, is_local) {
        (true, _) => Finding::fine("encryption", format!("TLS to {to}")),
        (false, true) => Finding::fine("encryption", format!("none ({to} is on this host)")),
        (false, false) => Finding::warning(
            "encryption",
            format!("the connection to {to} is not encrypted"),
            "others on the network can read and change the traffic",
            "install a certificate on the server, and give dblock the CA certificate (--ssl-ca)",
        ),
    }
}

/// Reports keys in trouble. They are warnings, because the locks work.
pub(super) fn troubled_job_warnings(troubles: &[(&Key, &Diagnosis)]) -> Vec<Finding> {
    let why = "the locks work, but a job is not completing";
    let mut findings = Vec::new();
    for (key, diagnosis) in troubles.iter().take(JOBS_LISTED) {
        let observed = format!("{key}: {diagnosis}");
        findings.push(Finding::warning(
            JOBS_CHECK,
            observed,
            why,
            remedy(diagnosis),
        ));
    }

    if troubles.len() > JOBS_LISTED {
        let observed = format!("other jobs with problems: {}", troubles.len() - JOBS_LISTED);
        findings.push(Finding::warning(JOBS_CHECK, observed, why, "dblock status"));
    }
    findings
}

/// Returns the steps that a diagnosis suggests, each with its effect on the next line.
fn remedy(diagnosis: &Diagnosis) -> String {
    let mut lines = vec![diagnosis.step.to_string()];
    lines.extend(diagnosis.effect.clone());
    for next in &diagnosis.follow_ups {
        lines.push(format!("{}: {}", next.label, next.step));
        lines.extend(next.effect.clone());
    }
    lines.join("\n")
}

/// Warns about data that could not be read. Otherwise the report would imply that all jobs are healthy.
pub(super) fn warning_on_missing_job_data(gap: &str) -> Finding {
    Finding::warning(
        "examination",
        format!("cannot read {gap}"),
        "some jobs with problems may be missing from this report",
        "fix any other problems in this report, then run 'dblock doctor' again",
    )
}

/// Reports suspected mismatches as notes rather than warnings, because the setup may well be correct.
pub(super) fn suspected_mismatch_notes(schedules: &[Job]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for schedule in schedules {
        if let Some(suspicion) = schedule.advice().suspicion() {
            let (problem, step) = mismatch::describe_suspicion(suspicion);
            let text = format!("{}: {problem}; {step}", schedule.key);
            findings.push(Finding::fine(JOBS_CHECK, sanitize(&text)));
        }
    }
    findings
}

/// Returns a warning for each preferred host that does not run its jobs.
pub(super) fn absent_preferred_host_warnings(schedules: &[Job]) -> Vec<Finding> {
    let mut keys_by_host: BTreeMap<&str, Vec<&Key>> = BTreeMap::new();
    for schedule in schedules {
        if let Some(absent) = schedule.advice().absent_preferred_host() {
            keys_by_host
                .entry(&absent.host)
                .or_default()
                .push(&schedule.key);
        }
    }

    let mut findings = Vec::new();
    for (host, keys) in keys_by_host {
        findings.push(Finding::warning(
            "prefer",
            sanitize(&format!(
                "{host} is preferred, but other hosts have been running {}",
                list_first_names(&keys)
            )),
            "a job may not find the files that another job left on a different host",
            "if the preferred host is up, run 'hostname' on it to check its name;\n\
             if a job has a separate key on each host, add --prefer '' to that job",
        ));
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ttl(seconds: u64) -> Ttl {
        Ttl::new(Duration::from_secs(seconds)).expect("a TTL")
    }

    #[test]
    fn clock_check_allows_for_latency() {
        let severity = |ahead, uncertainty, seconds| {
            check_clock_offset(Offset { ahead, uncertainty }, ttl(seconds)).severity
        };
        assert_eq!(severity(900, 5, 30), Severity::Ok);
        assert_eq!(severity(1200, 5, 30), Severity::Warning);
        assert_eq!(severity(-1200, 5, 30), Severity::Warning);
        assert_eq!(severity(1200, 500, 30), Severity::Ok);
        assert_eq!(severity(500, 5, 3), Severity::Warning);
        let [before, after] = [1000, 1100].map(HostTime::from_unix_millis);
        let offset = Offset::between(before, StoreTime::from_unix_millis(1600), after);
        assert_eq!((offset.ahead, offset.uncertainty), (550, 51));
    }

    #[test]
    fn clocks_of_hosts_are_compared() {
        let at = |ahead| Offset {
            ahead,
            uncertainty: 10,
        };
        assert_eq!(check_clocks_agree(&[at(5000)]), None);
        assert_eq!(check_clocks_agree(&[at(5000), at(5900)]), None);
        assert!(check_clocks_agree(&[at(-600), at(0), at(600)]).is_some());
        assert_eq!(check_clocks_agree(&[]), None);
    }

    #[test]
    fn only_a_cluster_may_have_several_writers() {
        let hosts = |clusters: &[&str]| -> Vec<(String, String)> {
            let hosts = clusters.iter().zip(["db1", "db2"]);
            hosts
                .map(|(cluster, host)| (host.into(), (*cluster).into()))
                .collect()
        };
        assert_eq!(check_writers_form_one_cluster(&[]), None);
        assert_eq!(check_writers_form_one_cluster(&hosts(&["a"])), None);
        assert_eq!(check_writers_form_one_cluster(&hosts(&["a", "a"])), None);
        let finding = check_writers_form_one_cluster(&hosts(&["a", "b"])).expect("two servers");
        assert_eq!(finding.severity, Severity::Failure);
        assert!(finding.seen.contains("db1, db2"), "{}", finding.seen);
    }

    #[test]
    fn slow_answers_need_long_leases() {
        let severity = |millis, seconds| {
            let long = Duration::from_millis(millis);
            let trial = Trial {
                acquire: long,
                renew: Duration::ZERO,
                release: Duration::ZERO,
            };
            check_latency(trial, ttl(seconds)).severity
        };
        assert_eq!(severity(100, 2), Severity::Ok);
        assert_eq!(severity(400, 2), Severity::Warning);
        assert_eq!(severity(700, 2), Severity::Failure);
        assert_eq!(severity(700, 30), Severity::Ok);
    }

    fn usual_timing() -> Timing<'static> {
        Timing {
            ttl: ttl(30),
            ttl_setting: None,
            connect_timeout: Duration::from_secs(5),
            has_password_command: false,
        }
    }

    /// Returns what is seen of a login and of calls that take so many milliseconds.
    fn warnings(login: u64, call: u64, timing: Timing<'_>) -> Vec<String> {
        let [login, call] = [login, call].map(Duration::from_millis);
        let trial = Trial {
            acquire: call,
            renew: call,
            release: call,
        };

        let findings = slowness_findings(login, Some(trial), timing);
        assert!(findings.iter().all(|it| it.severity == Severity::Warning));
        findings.into_iter().map(|finding| finding.seen).collect()
    }

    #[test]
    fn a_ttl_setting_that_is_too_short_is_a_warning() {
        let setting = (ttl(1), "c.toml, line 2".to_owned());
        let timing = Timing {
            ttl_setting: Some(&setting),
            ..usual_timing()
        };
        assert!(warnings(200, 100, timing).is_empty());
        assert_eq!(
            warnings(900, 300, timing),
            ["c.toml, line 2: a ttl of 1s allows 300ms per call, but a call took 300.0 ms"]
        );
        assert_eq!(
            warnings(900, 100, timing),
            ["c.toml, line 2: a ttl of 1s allows 300ms per login, but a login took 900.0 ms"]
        );
    }

    #[test]
    fn a_grant_that_outlasts_the_connect_timeout_is_a_warning() {
        assert!(warnings(3000, 1000, usual_timing()).is_empty());
        assert_eq!(
            warnings(4500, 1500, usual_timing()),
            ["logging in and acquiring a lock took 6000.0 ms in total, but connect-timeout is 5s"]
        );
    }

    #[test]
    fn a_password_command_counts_for_the_connect_timeout_but_not_for_a_ttl() {
        let setting = (ttl(1), "c.toml, line 2".to_owned());
        let timing = Timing {
            ttl: ttl(3),
            ttl_setting: Some(&setting),
            has_password_command: true,
            ..usual_timing()
        };
        assert!(warnings(4000, 100, timing).is_empty());
        assert_eq!(warnings(4900, 100, timing).len(), 1);
    }

    #[test]
    fn plain_text_is_fine_on_this_host() {
        assert_eq!(check_encryption("/run/s", false).severity, Severity::Ok);
        assert_eq!(
            check_encryption("127.0.0.1:3306", false).severity,
            Severity::Ok
        );
        assert_eq!(
            check_encryption("10.0.0.1:3306", false).severity,
            Severity::Warning
        );
        assert_eq!(
            check_encryption("10.0.0.1:3306", true).severity,
            Severity::Ok
        );
    }
}
