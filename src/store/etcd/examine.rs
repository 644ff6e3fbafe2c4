//! The checks of `dblock doctor`.

use serde_json::{Value, json};

use super::client::Gateway;
use super::json::Body;
use crate::store::{Finding, StoreError};

/// Skips the checks that the account has no rights for.
pub(super) fn examine(gateway: &mut Gateway) -> Result<Vec<Finding>, StoreError> {
    let mut findings = Vec::new();
    if let Ok(status) = gateway.try_ask("maintenance/status", &json!({}))? {
        findings.extend(status_findings(&status));
    }
    if let Ok(list) = gateway.try_ask("cluster/member/list", &json!({}))? {
        findings.push(check_member_count(&list.members));
    }
    Ok(findings)
}

fn status_findings(status: &Body) -> Vec<Finding> {
    let is_full = status.errors.iter().any(|error| error.contains("NOSPACE"));
    let space = if is_full {
        Finding::failure(
            "space",
            "the NOSPACE alarm is active",
            "the server is full: it cannot grant or renew leases",
            "compact and defragment it, then run 'etcdctl alarm disarm';\n\
             to keep it from filling up again, start it with --auto-compaction-retention=1h",
        )
    } else {
        Finding::fine("space", "the NOSPACE alarm is not active")
    };
    vec![Finding::fine("version", status.version.as_str()), space]
}

fn check_member_count(members: &[Value]) -> Finding {
    let voters = members.iter().filter(|member| member["isLearner"] != true);
    Finding::for_voter_count("members", voters.count())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Severity;

    #[test]
    fn full_server_fails_the_check() {
        let mut status = Body {
            version: "3.5.9".into(),
            errors: vec!["memberID:7 alarm:NOSPACE ".into()],
            ..Body::default()
        };
        let worst = |status: &Body| {
            status_findings(status)
                .iter()
                .map(|found| found.severity)
                .max()
        };
        assert_eq!(worst(&status), Some(Severity::Failure));
        status.errors.clear();
        assert_eq!(worst(&status), Some(Severity::Ok));
    }

    #[test]
    fn expects_an_odd_number_of_three_or_more_voters() {
        let is_fine = |voters: &usize| {
            let mut all = vec![json!({"name": "m"}); *voters];
            all.push(json!({"isLearner": true}));
            let all: Vec<Value> = serde_json::from_value(all.into()).expect("members");
            check_member_count(&all).severity == Severity::Ok
        };
        assert_eq!((1..7).filter(is_fine).collect::<Vec<_>>(), [3, 5]);
    }
}
