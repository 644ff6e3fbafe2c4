//! The checks of `dblock doctor` that apply to every store: clocks, latency,
//! writable hosts, jobs. Pure functions.
//!
//! This module must not know stores, the command line or the time of day.

use std::time::Duration;

use crate::lease::Timeline;
use crate::lock::{Key, Ttl};
use crate::output::Diagnosis;
use crate::store::Finding;

/// How far a server's clock is ahead of this host's, and how exactly that is
/// known, in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Offset {
    /// Negative if the server's clock is behind.
    pub(super) ahead: i64,
    /// The truth is at most this far away.
    pub(super) uncertainty: i64,
}

impl Offset {
    /// Returns the offset of a clock that was read at some time between two
    /// readings of the host's.
    #[must_use]
    pub(super) fn between(before: i64, server: i64, after: i64) -> Self {
        Self {
            ahead: server - (before + (after - before) / 2),
            // And each of them is whole milliseconds.
            uncertainty: (after - before) / 2 + 1,
        }
    }
}

/// Judges hosts that may be written to, each with the name of those who know of
/// what is written there.
#[must_use]
pub(super) fn writers(hosts: &[(String, String)]) -> Option<Finding> {
    let (_, first) = hosts.first()?;
    if hosts.iter().all(|(_, cluster)| cluster == first) {
        return None;
    }
    let names: Vec<_> = hosts.iter().map(|(host, _)| host.as_str()).collect();
    Some(Finding::failure(
        "writers",
        format!(
            "{} all accept writes, but are not one cluster",
            names.join(", ")
        ),
        "two jobs that use different hosts can hold the same lock at the same time",
        "make all but the primary read-only, or name only the primary in the URL",
    ))
}

/// Largest offset of a clock that nobody has to mind, in milliseconds.
const OFFSET: i64 = 1000;

/// Judges a server's clock by this host's.
#[must_use]
pub(super) fn clock(offset: Offset, ttl: Ttl) -> Finding {
    let Offset { ahead, uncertainty } = offset;
    let seen = format!(
        "the server's clock is {} ms {} this host's (± {uncertainty} ms)",
        ahead.abs(),
        if ahead < 0 { "behind" } else { "ahead of" },
    );
    let tenth = i64::try_from(ttl.get().as_millis() / 10).unwrap_or(i64::MAX);
    if ahead.abs() - uncertainty > OFFSET.min(tenth) {
        Finding::warning(
            "clock",
            seen,
            "leases are not affected, because only the server's clock counts; but jobs started by \
             this host's clock start early or late, and times in tables are off",
            "synchronize both hosts with the same time servers (chrony, ntpd)",
        )
    } else {
        Finding::fine("clock", seen)
    }
}

/// Judges the clocks of several hosts that one of them may take over from
/// another.
#[must_use]
pub(super) fn clocks(offsets: &[Offset]) -> Option<Finding> {
    let ahead = || offsets.iter().map(|offset| offset.ahead);
    let apart = ahead().max()? - ahead().min()?;
    let doubt = offsets.iter().map(|offset| offset.uncertainty).max()? * 2;
    (apart - doubt > OFFSET).then(|| {
        Finding::warning(
            "clocks",
            format!("the clocks of the hosts differ by {apart} ms (± {doubt} ms)"),
            "after a failover to a host whose clock is ahead, leases expire that much sooner than \
             their holders expect",
            "synchronize all hosts with the same time servers, and slew the clocks instead of stepping them",
        )
    })
}

/// How long the parts of a lease on a key of the doctor's own took.
#[derive(Clone, Copy, Debug)]
pub(super) struct Trial {
    /// To acquire, with the connection.
    pub(super) acquire: Duration,
    /// To renew.
    pub(super) renew: Duration,
    /// To release.
    pub(super) release: Duration,
}

/// Judges what a lease of this length leaves for the server to answer in.
#[must_use]
pub(super) fn latency(trial: Trial, ttl: Ttl, line: &Timeline) -> Finding {
    let millis = |length: Duration| format!("{:.1} ms", length.as_secs_f64() * 1000.0);
    let limit = line.call_limit();
    let slowest = trial.acquire.max(trial.renew).max(trial.release);
    let seen = format!(
        "acquired in {}, renewed in {}, released in {}; with a TTL of {} each may take {}",
        millis(trial.acquire),
        millis(trial.renew),
        millis(trial.release),
        humantime::format_duration(ttl.get()),
        millis(limit),
    );
    if slowest >= limit {
        Finding::failure(
            "latency",
            seen,
            "a renewal that takes longer fails, and the job is stopped",
            "use a longer --ttl: at least ten times the duration of a call",
        )
    } else if slowest * 2 >= limit {
        Finding::warning(
            "latency",
            seen,
            "under load a renewal may exceed this limit, and the job is stopped",
            "use a longer --ttl: at least ten times the duration of a call",
        )
    } else {
        Finding::fine("latency", seen)
    }
}

/// Judges whether a connection is encrypted.
#[must_use]
pub(super) fn encryption(to: &str, encrypted: bool) -> Finding {
    // A path, or an address of this host.
    let is_local = to.starts_with('/') || to.starts_with("127.") || to.starts_with("[::1]");
    match (encrypted, is_local) {
        (true, _) => Finding::fine("encryption", format!("TLS to {to}")),
        (false, true) => Finding::fine("encryption", format!("none to {to}, on this host")),
        (false, false) => Finding::warning(
            "encryption",
            format!("none to {to}"),
            "others on the network can read and change the traffic",
            "install a certificate on the server, and give its authority to dblock (--ssl-ca)",
        ),
    }
}

/// Number of keys in trouble that get a finding of their own.
const TOLD: usize = 5;

/// Reports keys in trouble. They are warnings, because the locks work.
#[must_use]
pub(super) fn jobs(troubles: &[(&Key, &Diagnosis)]) -> Vec<Finding> {
    let warning = |seen, remedy: String| {
        Finding::warning(
            "jobs",
            seen,
            "the locks work, but a job does not get done",
            remedy,
        )
    };
    let told = troubles.iter().take(TOLD).map(|(key, found)| {
        let steps = [&found.step]
            .into_iter()
            .chain(&found.effect)
            .chain(&found.then);
        let steps: Vec<_> = steps.map(String::as_str).collect();
        warning(format!("{key}: {found}"), steps.join("\n"))
    });
    let more = troubles.len().saturating_sub(TOLD);
    let more = (more > 0).then(|| {
        warning(
            format!("{more} more in trouble"),
            "dblock status".to_owned(),
        )
    });
    told.chain(more).collect()
}

/// Completes the advice for missing tables: the account of a job is rarely allowed to
/// create them.
pub(super) fn name_the_administrator(finding: &mut Finding) {
    if finding.remedy.starts_with("run 'dblock init'")
        && finding.seen.contains("tables are missing")
    {
        finding.remedy += "\nif this account may not create tables, ask an administrator\n\
                           to run the statements of 'dblock init --print-sql'";
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Severity;

    fn ttl(seconds: u64) -> Ttl {
        Ttl::new(Duration::from_secs(seconds)).expect("a TTL")
    }

    #[test]
    fn a_clock_is_judged_by_what_is_certain() {
        let severity = |ahead, uncertainty, seconds| {
            clock(Offset { ahead, uncertainty }, ttl(seconds)).severity
        };
        assert_eq!(severity(900, 5, 30), Severity::Ok);
        assert_eq!(severity(1200, 5, 30), Severity::Warning);
        assert_eq!(severity(-1200, 5, 30), Severity::Warning);
        assert_eq!(severity(1200, 500, 30), Severity::Ok);
        assert_eq!(severity(500, 5, 3), Severity::Warning);
        let offset = Offset::between(1000, 1600, 1100);
        assert_eq!((offset.ahead, offset.uncertainty), (550, 51));
    }

    #[test]
    fn clocks_of_hosts_are_compared() {
        let at = |ahead| Offset {
            ahead,
            uncertainty: 10,
        };
        assert_eq!(clocks(&[at(5000)]), None);
        assert_eq!(clocks(&[at(5000), at(5900)]), None);
        assert!(clocks(&[at(-600), at(0), at(600)]).is_some());
        assert_eq!(clocks(&[]), None);
    }

    #[test]
    fn only_a_cluster_may_have_several_writers() {
        let hosts = |clusters: &[&str]| -> Vec<(String, String)> {
            let hosts = clusters.iter().zip(["db1", "db2"]);
            hosts
                .map(|(cluster, host)| (host.into(), (*cluster).into()))
                .collect()
        };
        assert_eq!(writers(&[]), None);
        assert_eq!(writers(&hosts(&["a"])), None);
        assert_eq!(writers(&hosts(&["a", "a"])), None);
        let found = writers(&hosts(&["a", "b"])).expect("two servers");
        assert_eq!(found.severity, Severity::Failure);
        assert!(found.seen.contains("db1, db2"), "{}", found.seen);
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
            let line = Timeline::new(ttl(seconds), None).expect("it fits");
            latency(trial, ttl(seconds), &line).severity
        };
        assert_eq!(severity(100, 2), Severity::Ok);
        assert_eq!(severity(400, 2), Severity::Warning);
        assert_eq!(severity(700, 2), Severity::Failure);
        assert_eq!(severity(700, 30), Severity::Ok);
    }

    #[test]
    fn plain_text_is_fine_at_home() {
        assert_eq!(encryption("/run/s", false).severity, Severity::Ok);
        assert_eq!(encryption("127.0.0.1:3306", false).severity, Severity::Ok);
        assert_eq!(
            encryption("10.0.0.1:3306", false).severity,
            Severity::Warning
        );
        assert_eq!(encryption("10.0.0.1:3306", true).severity, Severity::Ok);
    }
}
