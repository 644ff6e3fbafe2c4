//! The line of `status --check`, in the format of monitoring plug-ins.

use crate::health::CheckResult;
use crate::health::Level;
use crate::output::sanitize;

/// Maximum number of findings in the line.
const FINDINGS_MAX: usize = 5;

/// Returns the worst level, its findings, and the performance data.
pub(crate) fn status_line(result: &CheckResult) -> String {
    // Monitoring systems parse the text after `|` as performance data.
    let summary = sanitize(&summary(result)).replace('|', "\u{a6}");
    format!("{summary}{}\n", performance_data(result))
}

fn summary(result: &CheckResult) -> String {
    let level = match result.level() {
        Level::Ok => "OK",
        Level::Warning => "WARNING",
        Level::Critical => "CRITICAL",
        Level::Unknown => "UNKNOWN",
    };
    let texts = result.worst_findings();
    let findings = match texts.split_at(texts.len().min(FINDINGS_MAX)) {
        ([], _) => "no problems with the locks".to_owned(),
        (listed, []) => listed.join("; "),
        (listed, more) => format!("{}; and {} more", listed.join("; "), more.len()),
    };
    format!("{level}: {findings}")
}

fn performance_data(result: &CheckResult) -> String {
    if result.level() == Level::Unknown {
        return String::new();
    }
    format!(
        " | held={} expired={} overdue={}",
        result.held, result.expired, result.overdue
    )
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::health::{Overview, SuccessAge};
    use crate::lock::{Claimant, Grant, Holder, Key, Kind, Owner, State, Token};

    fn row(state: State, held: u64) -> Holder {
        Holder {
            grant: Grant {
                key: Key::new("k").expect("a key"),
                slot: 0,
                owner: Owner::generate(),
                token: Token(1),
            },
            state,
            kind: Kind::Run,
            slots: 1,
            claimant: Claimant {
                host: "web-3".to_owned(),
                pid: 42,
                user: "deploy".to_owned(),
                ..Claimant::default()
            },
            acquired_at: None,
            held: Duration::from_secs(held),
            remaining: Duration::ZERO,
            ttl: Duration::from_secs(30),
            renewals: 0,
            revocation: None,
        }
    }

    fn overview_of(rows: Vec<Holder>) -> Overview {
        Overview {
            rows,
            ..Overview::default()
        }
    }

    #[test]
    fn rows_are_judged_by_state_and_age() {
        let limit = Some(Duration::from_secs(60));
        let summary_of = |row: Holder, limit| {
            let mut result = CheckResult::default();
            result.add_lease_warnings(&overview_of(vec![row]), limit);
            summary(&result)
        };
        let fine = "OK: no problems with the locks";
        assert_eq!(summary(&CheckResult::default()), fine);
        assert_eq!(summary_of(row(State::Held, 60), limit), fine);
        assert_eq!(summary_of(row(State::Held, 600), None), fine);
        assert_eq!(summary_of(row(State::Closing, 600), limit), fine);
        assert_eq!(
            summary_of(row(State::Held, 61), limit),
            "WARNING: \"k\" has been held by web-3 (pid 42, deploy) for 1m 1s"
        );
        assert_eq!(
            summary_of(row(State::Expired, 1), None),
            "WARNING: the lease on \"k\" held by web-3 (pid 42, deploy) expired and was never \
             released"
        );
    }

    #[test]
    fn only_the_worst_findings_are_reported() {
        let key = Key::new("k").expect("a key");
        let age = Duration::from_secs(26 * 3600);
        let mut result = CheckResult::default();
        result.add_lease_warnings(&overview_of(vec![row(State::Expired, 1)]), None);
        result.add_success(&key, SuccessAge::Recent(None), None, None);
        assert_eq!(result.level(), Level::Warning);
        result.add_success(&key, SuccessAge::OlderThan(age, None), None, None);
        result.add_success(&key, SuccessAge::Never, None, None);
        assert_eq!(result.level(), Level::Critical);
        assert_eq!(
            summary(&result),
            "CRITICAL: \"k\" has not succeeded in the last 1d 2h (last success: unknown); \
             \"k\" has no successful run on record"
        );
        let mut result = CheckResult::default();
        result.add_lease_warnings(&overview_of(vec![row(State::Expired, 1); 12]), None);
        let text = summary(&result);
        assert_eq!(text.matches("expired and").count(), 5, "{text}");
        assert!(text.ends_with("; and 7 more"), "{text}");
        assert_eq!(CheckResult::unknown(String::new()).level(), Level::Unknown);
        let mut result = CheckResult::default();
        result.add_skips(&key, 2, 3);
        assert_eq!(result.level(), Level::Ok);
        result.add_skips(&key, 3, 3);
        assert_eq!(
            summary(&result),
            "WARNING: \"k\" was skipped 3 times in a row"
        );
    }
}
