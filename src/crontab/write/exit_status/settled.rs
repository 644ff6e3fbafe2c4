//! The ways in which the author of a list has settled its status, or that of a part of it.

use std::ops::Range;

use crate::crontab::judge::roles::{Role, position_of_job};
use crate::crontab::read::steps::steps;
use crate::crontab::read::syntax::AndOr;

pub(super) const TESTS: &str = "test [ [[";

/// Splits a list after each `exit` that more work follows. The one in `CHECK || exit 0; JOB` settles only the
/// status of the check.
pub(super) fn sections(list: &[AndOr<'_>]) -> Vec<Range<usize>> {
    let mut sections = Vec::new();
    let (mut end, mut has_work) = (list.len(), false);
    for (at, command) in list.iter().enumerate().rev() {
        if !exits(command) {
            has_work |= command.role() > Role::Ping;
        } else if has_work {
            sections.push(at + 1..end);
            (end, has_work) = (at + 1, false);
        }
    }
    sections.push(0..end);
    sections.reverse();
    sections
}

/// Returns the position of the main program. A command that reads `$?` shows that it comes before.
pub(super) fn position_of_reported_job(list: &[AndOr<'_>]) -> Option<usize> {
    let report = list.iter().position(reads_status).unwrap_or(list.len());
    position_of_job(&list[..report]).or_else(|| position_of_job(list))
}

/// Returns whether a command reads the status of the one before it, and not of a part of its own.
pub(super) fn reads_status(command: &AndOr<'_>) -> bool {
    let mut words = command.pipelines[0].tokens.iter();
    words.any(|word| word.text.contains("$?"))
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
    list.iter().any(exits)
        || (list.iter().any(reads_status) && list.last().is_some_and(is_one_test))
}
