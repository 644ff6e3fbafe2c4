//! The ways in which the author of a list has settled its status, or that of a part of it.

use crate::crontab::judge::roles::{Role, position_of_job};
use crate::crontab::read::steps::steps;
use crate::crontab::read::syntax::AndOr;

pub(super) const TESTS: &str = "test [ [[";

/// Returns the position of the main program. The `exit` in `CHECK || exit 0; JOB` settles only the status
/// of the check, so the work after it counts as a list of its own.
pub(super) fn position_of_job_after_guards(list: &[AndOr<'_>]) -> Option<usize> {
    let last_work = list
        .iter()
        .rposition(|it| it.role() > Role::Ping && !exits(it));
    let guards = list[..last_work.unwrap_or(0)].iter().rposition(exits);
    let start = guards.map_or(0, |last| last + 1);
    Some(start + position_of_job(&list[start..])?)
}

fn exits(command: &AndOr<'_>) -> bool {
    steps(command.tokens)
        .iter()
        .any(|step| step.is_one_of("exit"))
}

/// Returns whether the last command of a list declares that no failure counts.
pub(super) fn ignores_all_failures(last: &AndOr<'_>) -> bool {
    let words = Vec::from_iter(last.tokens.iter().map(|token| &*token.text));
    matches!(&last.pipelines[..], [only] if only.is_only("true :")) || words == ["exit", "0"]
}

/// Returns whether a list that begins with the job calls `exit`, or ends in a test such as `[ $? -le 1 ]`.
pub(super) fn sets_status_itself(list: &[AndOr<'_>]) -> bool {
    let is_one_test = |it: &AndOr<'_>| matches!(&it.pipelines[..], [only] if only.is_only(TESTS));
    list.iter().any(exits) || list.last().is_some_and(is_one_test)
}
