//! The parts of a job's command, and the form in which it runs under the lock.

use std::time::Duration;

use super::job_line::JobLine;
use super::key_words;
use crate::script::shell::{self, ShellToken, TokenKind, quoted, unquoted};
use crate::script::syntax::span_of;

/// The greatest value of `$RANDOM`.
const RANDOM_MAX: u64 = 32_767;

/// A `sleep` for a random time before the rest of a command.
#[derive(Clone, Copy, Debug)]
pub(in crate::crontab) struct Delay {
    /// The number of its tokens, with the operator after it.
    pub token_count: usize,
    pub longest: Duration,
}

/// Returns the random delay at the beginning of a command, if it has one.
pub(in crate::crontab) fn random_delay(tokens: &[ShellToken]) -> Option<Delay> {
    let [sleep, time, operator, _, ..] = tokens else {
        return None;
    };

    let is_random = ["RANDOM", "shuf", "jot"]
        .iter()
        .any(|source| time.text.contains(source));
    if sleep.file_name() != "sleep" || !is_random || !operator.is_operator_in(&[";", "&&"]) {
        return None;
    }

    Some(Delay {
        token_count: 3,
        longest: longest_sleep(&time.text),
    })
}

/// Returns an upper bound for the argument of `sleep`: the sum of the products of its numbers.
fn longest_sleep(time: &str) -> Duration {
    let sum = time
        .split('+')
        .map(upper_bound_of_term)
        .fold(0, u64::saturating_add);
    let seconds_per_unit = match time.chars().last() {
        Some('m') => 60,
        Some('h') => 3600,
        _ => 1,
    };
    Duration::from_secs(sum.saturating_mul(seconds_per_unit))
}

/// Returns an upper bound for one term of a sum.
fn upper_bound_of_term(term: &str) -> u64 {
    let product = term
        .split(|c: char| !c.is_ascii_digit())
        .filter_map(|digits| digits.parse::<u64>().ok())
        .filter(|number| *number > 0)
        .fold(1, u64::saturating_mul);

    // In `RANDOM % 60`, the modulus is the bound.
    if term.contains("RANDOM") && !term.contains('%') {
        product.saturating_mul(RANDOM_MAX)
    } else {
        product
    }
}

/// Returns whether dblock can start a part of a job's command without a shell, to judge by its text.
pub(in crate::crontab) fn can_run_without_shell(job: &JobLine<'_>, tokens: &[ShellToken]) -> bool {
    are_plain_words(tokens)
        && job.cut.is_none()
        // Otherwise, undoing the conversion would remove a shell that has always been there.
        && unwrap_shell_script(job, &job.command[span_of(tokens)]).is_none()
}

/// Returns whether a shell would only start a program with these words.
pub(in crate::crontab) fn are_plain_words(tokens: &[ShellToken]) -> bool {
    tokens.iter().all(|token| token.kind == TokenKind::Literal)
        && !tokens[0].is_assignment()
        && !key_words::is_built_in(&tokens[0].text)
}

/// Returns `SHELL -c '…'` for the job's command from the first of `tokens` to the end.
pub(in crate::crontab) fn wrap_in_shell(job: &JobLine<'_>, tokens: &[ShellToken]) -> String {
    let text = &job.command[tokens[0].span.start..];
    let script = match date_test_operator_position(tokens) {
        // On the other days the test fails, which must not count as a failure of the job.
        Some(and) => {
            let test = &job.command[tokens[0].span.start..tokens[and].span.start];
            let work = &job.command[tokens[and].span.end..];
            format!("! {test}|| {{{work}; }}")
        }
        None => text.to_owned(),
    };
    format!("{} -c {}", quoted_shell(job), quoted(&script))
}

/// Returns `FIRST && SECOND`, with brackets where they are needed.
pub(in crate::crontab) fn join_with_and(first: &str, second: &str) -> String {
    if second.trim().is_empty() {
        return first.to_owned();
    }
    format!("{} && {}", as_one_command(first), as_one_command(second))
}

fn as_one_command(command: &str) -> String {
    let tokens = shell::tokenize(command).unwrap_or_default();
    if tokens
        .iter()
        .any(|token| token.is_operator_in(&[";", "&", "||"]))
    {
        format!("( {command} )")
    } else {
        command.to_owned()
    }
}

/// Returns the command that a conversion has put under the lock as these words.
pub(in crate::crontab) fn original_command(job: &JobLine<'_>, tokens: &[ShellToken]) -> String {
    let Some(script) = unwrap_shell_script(job, &job.command[span_of(tokens)]) else {
        return job.command[tokens[0].span.start..].to_owned();
    };
    restore_date_test(&script).unwrap_or(script)
}

/// Turns the `! TEST || { JOB; }` of [`wrap_in_shell`] back into `TEST && JOB`.
fn restore_date_test(script: &str) -> Option<String> {
    let (test, rest) = script.strip_prefix("! ")?.split_once("|| {")?;
    let restored = format!("{test}&&{}", rest.strip_suffix("; }")?);
    let has_date_test = date_test_operator_position(&shell::tokenize(&restored)?).is_some();
    has_date_test.then_some(restored)
}

fn quoted_shell(job: &JobLine<'_>) -> String {
    crate::system::shell::quote(job.shell())
}

/// Returns the script of `SHELL -c '…'`.
pub(in crate::crontab) fn unwrap_shell_script(job: &JobLine<'_>, command: &str) -> Option<String> {
    let [shell, option, script] = &shell::tokenize(command)?[..] else {
        return None;
    };

    let written = |token: &ShellToken| &command[token.span.clone()];
    if written(shell) != quoted_shell(job) || written(option) != "-c" {
        return None;
    }
    unquoted(written(script))
}

/// Returns the position of the operator in `[ $(date …) = … ] && JOB`.
pub(in crate::crontab) fn date_test_operator_position(tokens: &[ShellToken]) -> Option<usize> {
    let position = tokens.iter().position(ShellToken::is_control)?;
    let (test, rest) = tokens.split_at(position);
    let [operator, first_word, ..] = rest else {
        return None;
    };

    let is_test = ["[", "[[", "test"].contains(&&*test.first()?.text);
    let tests_date = is_test && test.iter().any(expands_date);
    let is_spaced_and =
        operator.is_operator_in(&["&&"]) && first_word.span.start > operator.span.end;
    let is_one_job = rest
        .iter()
        .all(|token| !token.is_control() || token.is_operator_in(&["&&", "|"]));
    (tests_date && is_spaced_and && is_one_job).then_some(position)
}

fn expands_date(word: &ShellToken) -> bool {
    word.kind == TokenKind::Expanded && word.text.contains("date ")
}

/// Splits a command at its control operators.
pub(in crate::crontab) fn simple_commands(
    tokens: &[ShellToken],
) -> impl Iterator<Item = &[ShellToken]> {
    tokens
        .split(ShellToken::is_control)
        .filter(|command| !command.is_empty())
}

/// Returns the simple commands that do more than prepare for others.
pub(super) fn main_commands(tokens: &[ShellToken]) -> impl Iterator<Item = &[ShellToken]> {
    simple_commands(tokens).filter(|command| !key_words::is_preparation(command))
}
