//! `set -o pipefail`: which shell has it, and which commands it would harm.

use crate::cli::CrontabFormat as Format;
use crate::crontab::host::CronHost;
use crate::crontab::judge::roles::FILTERS;
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::shell::{self, ShellToken};
use crate::crontab::read::steps::{ShellStep, all_steps, is_among, steps};
use crate::crontab::read::syntax;

/// The shells that are certain to have it.
const SHELLS: &str = "ash bash ksh zsh";

/// Returns what has to stand in place of a shell's name.
pub(super) fn shell_with_pipefail(shell: &str, job: &JobLine<'_>, host: &dyn CronHost) -> String {
    let name = shell.rsplit('/').next().unwrap_or_default();
    let lacks_bash = !host.finds("bash", job.path());
    let is_ash = job.format == Format::Busybox && lacks_bash;
    let program = if is_among(SHELLS, name) || is_ash {
        shell
    } else if lacks_bash && host.finds("/bin/bash", "") {
        "/bin/bash"
    } else {
        "bash"
    };
    format!("{program} -o pipefail")
}

/// Returns a program in a script that fails, or makes its writer fail, although all is well.
pub(super) fn program_that_would_fail(script: &str) -> Option<String> {
    let tokens = shell::tokens(script).unwrap_or_default();
    // The option also applies within `NAME=$(…)`, whose status counts.
    let assignments = tokens.iter().filter(|word| word.is_assignment());
    let inner = assignments
        .flat_map(|word| shell::substitutions(&word.text))
        .flat_map(|it| all_steps(&it));
    let list = syntax::parse(&tokens).unwrap_or_default();
    let pipelines = list.iter().flat_map(|it| &it.pipelines);
    // The option changes nothing for a program that stands alone.
    let affected = pipelines
        .map(|it| all_steps(it.tokens))
        .filter(|steps| steps.len() > 1);
    let culprit = affected.flatten().chain(inner).find(would_fail)?;
    Some(culprit.program().to_owned())
}

/// Returns whether bash may read a script in another way than dash has.
pub(super) fn differs_in_bash(script: &str, has_errexit: bool) -> bool {
    // The `echo` of dash expands sequences such as `\n`.
    let mut escaped = script.split('\\').skip(1);
    let has_sequence = escaped.any(|rest| rest.starts_with(char::is_alphanumeric));
    // As in `{a,b}`, without quotes.
    let has_alternatives = |word: &ShellToken| {
        let written = &script[word.span.clone()];
        written.contains('{') && written.contains(',') && !written.contains(['"', '\''])
    };
    let forms_of_bash = ["echo -e", "source ", "[[ "];
    let is_set_by_bash = |rest: &str| {
        let name = rest.trim_start_matches(['{', '(', ' ']);
        "BASH EUID HOSTNAME RANDOM SECONDS UID"
            .split(' ')
            .any(|it| name.starts_with(it))
    };
    // bash turns `set -e` off within `$(A; B)`.
    let substitutes_list = |word: &ShellToken| {
        (shell::substitutions(&word.text).iter().flatten()).any(|it| it.is(&[";"]))
    };
    let words = shell::tokens(script).unwrap_or_default();
    (script.contains("echo") && has_sequence)
        || script.split('$').skip(1).any(is_set_by_bash)
        || forms_of_bash.iter().any(|form| script.contains(form))
        || words.iter().any(has_alternatives)
        || (has_errexit && words.iter().any(substitutes_list))
}

fn would_fail(step: &ShellStep) -> bool {
    let has_argument = |fits: fn(&str) -> bool| step.arguments().any(fits);
    match step.program() {
        // It writes until its reader has ended.
        "yes" => true,
        // These stop reading early.
        "head" => true,
        "sed" => has_argument(|script| script.trim_end_matches(['}', ';']).ends_with('q')),
        "awk" => has_argument(|script| script.contains("exit")),
        name => FILTERS.contains(&name),
    }
}

/// Returns whether a script turns the option on. A substitution has a shell of its own, so a `set` there does not count.
pub(super) fn sets_pipefail(script: &[ShellToken]) -> bool {
    let sets_it =
        |step: &ShellStep| step.is_one_of("set") && step.arguments().any(|it| it == "pipefail");
    steps(script).iter().any(sets_it)
}
