//! The checks of `dblock doctor`.

use std::time::Duration;

use crate::store::Finding;

/// The default `--ttl`.
const DEFAULT_TTL: Duration = Duration::from_secs(30);

/// Judges the text of `/zookeeper/config`, and the longest session that the server allows.
pub(super) fn findings(config: Option<String>, longest: Duration) -> Vec<Finding> {
    let mut findings = Vec::new();
    if let Some(config) = config {
        findings.push(Finding::for_voter_count("ensemble", count_voters(&config)));
    }
    findings.push(check_session_timeout(longest));
    findings
}

/// Counts the servers that vote. A standalone server lists none, and counts as one.
fn count_voters(config: &str) -> usize {
    config
        .lines()
        .filter(|line| line.starts_with("server.") && !line.contains(":observer"))
        .count()
        .max(1)
}

fn check_session_timeout(longest: Duration) -> Finding {
    let seen = format!(
        "the maximum timeout is {}",
        humantime::format_duration(longest)
    );
    if longest >= DEFAULT_TTL {
        Finding::fine("sessions", format!("{seen}, which also limits --ttl"))
    } else {
        Finding::warning(
            "sessions",
            seen,
            "a lease cannot outlast the session timeout, so jobs that use the default --ttl will \
             not start",
            "raise maxSessionTimeout, or set a shorter --ttl",
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn observers_do_not_vote() {
        let config = "server.1=a:2888:3888:participant\nserver.2=b:2888:3888:participant\n\
                      server.3=c:2888:3888:observer;0.0.0.0:2181\nversion=0";
        assert_eq!([config, ""].map(count_voters), [2, 1]);
    }
}
