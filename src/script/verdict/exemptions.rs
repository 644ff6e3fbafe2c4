//! The failures that are normal in a healthy job, or that its script deals with.

use nix::libc::SIGPIPE;

use super::rules::{is_condition, is_loop};
use crate::script::nesting::{Script, starts_one_of};
use crate::script::roles::{Role, at_most_sends_message, does_work, is_test, role_of_step};
use crate::script::shell::ShellToken;
use crate::script::steps::{ShellStep, parse_steps};
use crate::script::syntax::{AndOr, Pipeline};

/// These may stop reading early, and not every writer then dies of SIGPIPE.
const EARLY_READERS: &str = "egrep fgrep grep head zgrep";

/// These fail if there is nothing to clean up. `ls` lists the backups to rotate.
const CLEANERS: &str = "killall ls pkill rm rmdir unlink";

/// Returns the statuses with which a step has not failed.
pub(crate) fn harmless_statuses(steps: &[ShellStep]) -> Vec<i32> {
    let mut statuses = vec![0, 128 + SIGPIPE];
    // A file has changed while tar was reading it.
    if steps.iter().any(|step| step.is_one_of("gtar tar")) {
        statuses.push(1);
    }
    statuses
}

/// Returns whether a command only cleans up around the script's real work, as in `rm old; dump`.
pub(crate) fn only_cleans_up(command: &[ShellToken], script: &[ShellToken]) -> bool {
    let has_real_work = |tokens| {
        parse_steps(tokens)
            .iter()
            .any(|step| does_work(step) && !step.is_one_of(CLEANERS))
    };
    !has_real_work(command) && has_real_work(script)
}

/// Returns whether no failure within a part of a script counts, because the script ends by testing
/// it, as in `job; [ $? -le 1 ]`.
pub(crate) fn is_judged_by_final_test(script: Script<'_>, part: usize) -> bool {
    let [.., judged, last] = script.list else {
        return false;
    };
    let is_only_test = matches!(&parse_steps(last.tokens)[..], [step] if is_test(step));

    // As in `job; s=$?; [ $s -le 1 ]` and `job || s=$?; [ $s -le 1 ]`.
    let only_saves_status = parse_steps(judged.tokens).is_empty();
    let distance = if only_saves_status { 3 } else { 2 };
    is_only_test
        && part + distance == script.list.len()
        && (reads_status(judged.tokens) || reads_status(last.tokens))
}

/// Returns whether no failure within the pipeline at this position counts.
pub(crate) fn is_pipeline_exempt(and_or: &AndOr<'_>, position: usize) -> bool {
    let pipeline = &and_or.pipelines[position];
    let later = &and_or.pipelines[position + 1..];
    let has_remedy = later
        .iter()
        .skip_while(|later| !later.runs_on_failure)
        .any(|branch| deals_with_failure(branch, pipeline));
    has_remedy || pipeline.is_negated() || is_condition(pipeline, and_or)
}

/// Returns whether no failure within the command at this position counts.
pub(crate) fn is_command_exempt(pipeline: &Pipeline<'_>, position: usize) -> bool {
    let tokens = pipeline.commands[position].tokens;
    let is_retry_loop = is_loop(tokens) && starts_one_of(tokens, "break");
    let has_early_reader = pipeline.commands[position + 1..]
        .iter()
        .any(|reader| starts_one_of(reader.tokens, EARLY_READERS));
    is_retry_loop || has_early_reader
}

/// Returns whether a branch after `||` does more than report that a pipeline has failed.
fn deals_with_failure(branch: &Pipeline<'_>, failed: &Pipeline<'_>) -> bool {
    let steps = parse_steps(branch.tokens);
    let is_waiver = match &steps[..] {
        [only] => {
            only.is_one_of("true :") || (only.is_one_of("exit") && only.arguments().eq(["0"]))
        }
        _ => false,
    };
    let tests_status = reads_status(branch.tokens) && steps.iter().any(is_test);

    // In `job || curl URL` the request is a ping, but in `curl A || curl B` it is the work.
    let is_request = |step: &ShellStep| role_of_step(step) == Role::Ping;
    let repeats_request =
        steps.iter().any(is_request) && parse_steps(failed.tokens).iter().any(is_request);
    let does_other_work = repeats_request || !steps.iter().all(at_most_sends_message);

    is_waiver || tests_status || does_other_work
}

/// Returns whether some tokens use the status of the command before them.
pub(crate) fn reads_status(tokens: &[ShellToken]) -> bool {
    mentions_any(tokens, &["$?", "${?", "PIPESTATUS"])
}

/// Returns whether the shell may expand one of these texts.
pub(crate) fn mentions_any(tokens: &[ShellToken], texts: &[&str]) -> bool {
    tokens
        .iter()
        .filter(|token| token.has_substitution())
        .any(|token| texts.iter().any(|text| token.text.contains(text)))
}
