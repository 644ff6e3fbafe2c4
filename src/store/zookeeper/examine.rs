//! The checks of `dblock doctor`.

use std::time::Duration;

use crate::store::Finding;

/// The default `--ttl`.
const USUAL: Duration = Duration::from_secs(30);

/// Judges the text of `/zookeeper/config`, and the longest session that the server allows.
pub(super) fn findings(config: Option<String>, longest: Duration) -> Vec<Finding> {
    let mut findings = Vec::new();
    if let Some(config) = config {
        findings.push(Finding::of_voters("ensemble", voters(&config)));
    }
    findings.push(sessions(longest));
    findings
}

/// Counts the servers that vote. A standalone server lists none, and counts as one.
fn voters(config: &str) -> usize {
    config
        .lines()
        .filter(|line| line.starts_with("server.") && !line.contains(":observer"))
        .count()
        .max(1)
}

fn sessions(longest: Duration) -> Finding {
    let seen = format!("up to {}", humantime::format_duration(longest));
    if longest >= USUAL {
        Finding::fine("sessions", format!("{seen}, the longest --ttl"))
    } else {
        Finding::warning(
            "sessions",
            seen,
            "a lease cannot outlast the session timeout, so dblock refuses its default --ttl",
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
        assert_eq!([config, ""].map(voters), [2, 1]);
    }
}
