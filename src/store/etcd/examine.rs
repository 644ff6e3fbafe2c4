//! The judgement of the server.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use super::link::Link;
use crate::store::{Finding, StoreError};

#[derive(Default, Deserialize)]
#[serde(default)]
struct Status {
    version: String,
    /// Alarms, among others.
    errors: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Members {
    members: Vec<Member>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Member {
    is_learner: bool,
}

/// Returns an answer, or nothing if the account may not have it.
fn ask<T: DeserializeOwned>(link: &mut Link, path: &str) -> Result<Option<T>, StoreError> {
    match link.try_to(path, &json!({}))? {
        Ok(answer) => link.read(&answer).map(Some),
        Err(_) => Ok(None),
    }
}

/// Returns what is good to know about a server.
pub(super) fn examine(link: &mut Link) -> Result<Vec<Finding>, StoreError> {
    let status = ask(link, "maintenance/status")?.map(|status: Status| judge(&status));
    let members = ask(link, "cluster/member/list")?;
    let members = members.map(|members: Members| count(&members.members));
    Ok(status.into_iter().flatten().chain(members).collect())
}

fn judge(status: &Status) -> Vec<Finding> {
    let has = |alarm| status.errors.iter().any(|error| error.contains(alarm));
    let space = match has("NOSPACE") {
        false => Finding::fine("space", "no alarm"),
        true => Finding::failure(
            "space",
            "the alarm NOSPACE is raised",
            "the server is full: it grants and renews no lease",
            "compact and defragment it, then run 'etcdctl alarm disarm'",
        ),
    };
    vec![Finding::fine("version", status.version.as_str()), space]
}

fn count(members: &[Member]) -> Finding {
    let voters = members.iter().filter(|member| !member.is_learner);
    Finding::of_voters("members", voters.count())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Severity;

    #[test]
    fn a_full_server_is_no_store() {
        let mut status = Status {
            version: "3.5.9".into(),
            errors: vec!["memberID:7 alarm:NOSPACE ".into()],
        };
        let worst = |status: &Status| judge(status).iter().map(|found| found.severity).max();
        assert_eq!(worst(&status), Some(Severity::Failure));
        status.errors.clear();
        assert_eq!(worst(&status), Some(Severity::Ok));
    }

    #[test]
    fn an_odd_number_of_three_or_more_has_to_vote() {
        let is_fine = |voters: &usize| {
            let mut all = vec![json!({"name": "m"}); *voters];
            all.push(json!({"isLearner": true}));
            let all: Vec<Member> = serde_json::from_value(all.into()).expect("members");
            count(&all).severity == Severity::Ok
        };
        assert_eq!((1..7).filter(is_fine).collect::<Vec<_>>(), [3, 5]);
    }
}
