//! Finds a request that seems to ask whether this host is the one to run the job.
//!
//! Earlier versions lock such an entry and pass it with `--strict`. So this leads only to a remark, and is no `Doubt`.

use super::roles::{ROLES_OF_HOST, Role, reports, role_of_step};
use crate::crontab::read::shell::{self, ShellToken};
use crate::crontab::read::steps::{ShellStep, is_among, shell_call, steps};

pub(in crate::crontab) const REQUEST_AS_CHECK: &str =
    "a request seems to decide whether the job runs, and a host that skips it can use up the run";

/// As in `curl -f URL/primary && JOB` and `curl -f URL || exit 0; JOB`.
pub(in crate::crontab) fn has_request_as_check(command: &[ShellToken]) -> bool {
    // `steps` does not look behind `bash -o pipefail`.
    let script = shell_call(command).and_then(|call| shell::tokens(&call.script.text));
    let steps = steps(script.as_deref().unwrap_or(command));
    let is_request = |step: &ShellStep| role_of_step(step, false) == Role::Ping;
    let last_work = (steps.iter())
        .rposition(|step| !reports(step))
        .or_else(|| steps.iter().rposition(is_request));
    let mut before_work = steps[..last_work.unwrap_or(0)].iter().enumerate();
    before_work.any(|(at, step)| {
        let next = &steps[at + 1..];
        let is_ignored = next[0].is_one_of("true :");
        let skips_in_silence = || step.decides() && exits_with_success(next);
        is_request(step) && !is_ignored && (asks_for_role(step) || skips_in_silence())
    })
}

/// The role has to be the whole end of the path, because `…/sync-master-data` is a job.
pub(in crate::crontab) fn asks_for_role(request: &ShellStep) -> bool {
    let addresses = request.operands().filter_map(|url| url.split('?').next());
    let mut paths = addresses.filter_map(|it| it.trim_end_matches('/').rsplit_once('/'));
    paths.any(|(before, name)| {
        let is_server = before.ends_with('/');
        let role = name.trim_start_matches("is").trim_start_matches(['-', '_']);
        !is_server && is_among(ROLES_OF_HOST, &role.to_lowercase())
    })
}

/// As `exit 0` and `{ echo standby | logger; exit 0; }` do.
fn exits_with_success(next: &[ShellStep]) -> bool {
    let is_message = |step: &&ShellStep| reports(step) && role_of_step(step, false) != Role::Ping;
    let exit = next
        .iter()
        .take_while(is_message)
        .find(|step| step.is_one_of("exit"));
    exit.is_some_and(|step| step.arguments().eq(["0"]))
}
