//! Checks the arguments of each call of dblock in a line.

use crate::crontab::host::CronHost;
use crate::crontab::note::LineNote;
use crate::crontab::read::directives::NamedKeys;
use crate::crontab::read::expansion::{expanded_arguments, sees_variables_of_crontab};
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::locked::calls_of_dblock;
use crate::crontab::read::usage::{
    certain_usage_error, likely_mistakes, likely_usage_error, stray_word_error,
};
use crate::script::shell::ShellToken;
use crate::script::steps::ShellStep;

/// With bash's `<(…)`, the words of a command go on after a bracket, so its calls cannot be read.
pub(super) fn has_process_substitution(job: &JobLine<'_>) -> bool {
    job.command.contains("<(") || job.command.contains(">(")
}

/// Returns the usage error of a call, if that makes the check fail.
pub(super) fn mistake_in_call(job: &JobLine<'_>, call: &ShellStep) -> Option<String> {
    if let Some(why) = certain_usage_error(&call.words[1..]) {
        return Some(why);
    }
    if !has_substitution(call) {
        return None;
    }
    stray_word_error(&expanded_arguments(job, call))
}

pub(super) fn advice_on_calls(
    job: &JobLine<'_>,
    named: &NamedKeys,
    host: &dyn CronHost,
) -> Vec<LineNote> {
    let mut advice = Vec::new();
    for call in calls_of_dblock(job, named) {
        let arguments = expanded_arguments(job, &call);

        // A variable may cause or hide a usage error that `mistake_in_call` does not report.
        // Earlier releases accept such a line, so the check gives advice and does not fail.
        if has_substitution(&call)
            && !has_process_substitution(job)
            && let Some(why) = likely_usage_error(&call.words[1..], &arguments)
            && mistake_in_call(job, &call).is_none()
        {
            advice.push(format!("dblock would probably exit with status 64: {why}"));
        }

        let is_missing = |name: &str| {
            sees_variables_of_crontab(job, &call) && !host.finds_program(name, job.path())
        };
        advice.extend(likely_mistakes(&arguments, is_missing));
    }
    advice.into_iter().map(|text| job.note(text)).collect()
}

fn has_substitution(call: &ShellStep) -> bool {
    call.words.iter().any(ShellToken::has_substitution)
}
