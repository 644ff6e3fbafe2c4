//! Finds a request that seems to ask whether this host is the one to run the job.

use super::roles::{Role, names_role, reports, role_of_step};
use crate::crontab::read::steps::ShellStep;

/// As in `curl -f URL/primary && JOB` and `curl -f URL || exit 0; JOB`. Earlier versions lock such an entry, and so
/// the conversion has to.
pub(in crate::crontab) fn has_request_as_check(steps: &[ShellStep]) -> bool {
    let is_request = |step: &ShellStep| role_of_step(step, false) == Role::Ping;
    let last_work = (steps.iter())
        .rposition(|step| !reports(step))
        .or_else(|| steps.iter().rposition(is_request));
    let mut before_work = steps[..last_work.unwrap_or(0)].iter().enumerate();
    before_work.any(|(at, step)| {
        let next = &steps[at + 1..];
        let decides = step.decides() && !next[0].is_one_of("true :");
        is_request(step) && decides && (asks_for_role(step) || exits_with_success(next))
    })
}

/// Only the end of the path counts, because `…/master-backup/start` is a ping.
fn asks_for_role(request: &ShellStep) -> bool {
    let addresses = request.operands().filter_map(|url| url.split('?').next());
    let mut paths = addresses.filter_map(|it| it.trim_end_matches('/').rsplit_once('/'));
    paths.any(|(before, name)| !before.ends_with('/') && names_role(name))
}

/// As `exit 0` and `{ echo standby; exit 0; }` do.
fn exits_with_success(next: &[ShellStep]) -> bool {
    let mut reaction = next.iter().take(2).take_while(|step| reports(step));
    reaction.any(|step| step.is_one_of("exit") && step.arguments().eq(["0"]))
}
