//! Finds the usage errors and the slips in the arguments that a line gives to dblock.

use clap::FromArgMatches as _;
use clap::error::{ContextKind, ErrorKind};

use crate::cli::{self, RunOptions, UnexpandedLine};
use crate::script::shell::{ShellToken, may_have_substitution};

/// This message does not quote the word, which may be a secret that was meant for a hook.
const MISSING_PROGRAM: &str = "a stray word before the -- would be run as the job, but there is \
    no such program in cron's PATH; check for an option value that contains a space (write 30m, \
    not 30 min), or a value after a flag that does not take one";

/// Returns the usage error that dblock is certain to give for these arguments, if there is one.
pub(in crate::crontab) fn certain_usage_error(arguments: &[ShellToken]) -> Option<String> {
    let error = literal_clap_error(arguments)?;

    // A substitution may stand for any number of words. So where there is one, only a mistake
    // in a word that is written out is certain.
    if has_substitution_in_options(arguments) && !blames_literal_word(&error) {
        return None;
    }
    Some(format_error_in_one_line(&error))
}

/// Returns the usage error for `true` or `false` after a switch, which [`certain_usage_error`] omits if the
/// options contain a substitution.
pub(in crate::crontab) fn stray_word_error(arguments: &[ShellToken]) -> Option<String> {
    let line = UnexpandedLine::parse(command_line(arguments))?;
    let error = line.stray_word()?.usage_error()?;
    let (options, job) = arguments.split_at(arguments.len() - line.job_words().len());

    // Without `--`, a substitution may expand to the job's program, as in `$JOB --quiet true x`.
    // The switch then belongs to the job and not to dblock.
    let may_be_within_job =
        has_substitution_in_options(options) && !line.job_words().contains(&"--");
    let may_be_whole_job = job[1..].iter().all(ShellToken::may_expand_to_nothing);
    if may_be_within_job || may_be_whole_job {
        return None;
    }
    Some(format_error_in_one_line(&error))
}

/// Returns the usage error that dblock probably gives for `expanded`, the arguments with known
/// variables replaced. The message quotes only from `written`, the original arguments, because a
/// variable may hold a secret.
pub(in crate::crontab) fn likely_usage_error(
    written: &[ShellToken],
    expanded: &[ShellToken],
) -> Option<String> {
    let error = likely_clap_error(expanded)?;
    let text = format_error_in_one_line(&error);
    if likely_clap_error(written)
        .is_some_and(|written_error| format_error_in_one_line(&written_error) == text)
    {
        return Some(text);
    }

    Some(match (error.kind(), error.get(ContextKind::InvalidArg)) {
        (ErrorKind::InvalidValue | ErrorKind::ValueValidation, Some(option)) => {
            format!("after the crontab's variables are expanded, '{option}' has an invalid value")
        }
        _ => "after the crontab's variables are expanded, the arguments are invalid; check the \
            values of the variables, and put double quotes around any variable whose value \
            contains spaces"
            .to_owned(),
    })
}

/// Returns the usage error that dblock gives if each substitution expands to one valid word.
fn likely_clap_error(arguments: &[ShellToken]) -> Option<clap::Error> {
    if !has_substitution_in_options(arguments) {
        return literal_clap_error(arguments);
    }

    let line = UnexpandedLine::parse(command_line(arguments))?;
    match line.error_ignoring_values(may_have_substitution) {
        Some(error) if is_about_written_words(&error) => Some(error),
        _ => line.stray_word()?.usage_error(),
    }
}

/// A missing option does not count, because a variable may supply it.
fn is_about_written_words(error: &clap::Error) -> bool {
    [ErrorKind::TooManyValues, ErrorKind::ArgumentConflict].contains(&error.kind())
        || blames_literal_word(error)
}

/// Returns advice about arguments that are probably mistakes. dblock itself prints such advice only
/// in a terminal, so a cron job never shows it.
pub(in crate::crontab) fn likely_mistakes(
    arguments: &[ShellToken],
    is_missing_program: impl Fn(&str) -> bool,
) -> Vec<String> {
    let Some(line) = UnexpandedLine::parse(command_line(arguments)) else {
        return Vec::new();
    };

    let mut advice = line.advice_on_month_units();
    if let Some(text) = line.stray_word().and_then(|word| word.advice()) {
        advice.push(text);
    } else if name_before_separator(arguments, line.job_words()).is_some_and(is_missing_program) {
        advice.push(MISSING_PROGRAM.to_owned());
    }
    advice
}

/// Returns the first word of the job if it is a plain name before `--`, as in `--grace 30 min -- JOB`.
fn name_before_separator<'a>(arguments: &'a [ShellToken], job: &[&str]) -> Option<&'a str> {
    let separator = arguments.iter().position(|word| word.text == "--")?;
    let first = arguments[..separator].get(arguments.len() - job.len())?;
    if first.has_substitution() || first.text.contains('/') {
        return None;
    }
    Some(&first.text)
}

fn command_line(arguments: &[ShellToken]) -> Vec<&str> {
    let words = arguments.iter().map(|word| &*word.text);
    ["dblock"].into_iter().chain(words).collect()
}

/// Returns the usage error that dblock gives if the shell replaces nothing.
fn literal_clap_error(arguments: &[ShellToken]) -> Option<clap::Error> {
    let line = command_line(arguments);
    let command = cli::command_for(line.get(1).copied().unwrap_or_default());
    let matches = match command.try_get_matches_from(&line) {
        Ok(matches) => matches,
        Err(error) if error.use_stderr() => return Some(error),
        // To clap, --help is an error too.
        Err(_) => return None,
    };

    let mut run = RunOptions::from_arg_matches(matches.subcommand_matches("run")?).ok()?;
    run.check(&line).err()
}

fn has_substitution_in_options(arguments: &[ShellToken]) -> bool {
    let mut before_job = arguments.iter().take_while(|word| word.text != "--");
    before_job.any(ShellToken::has_substitution)
}

fn format_error_in_one_line(error: &clap::Error) -> String {
    let text = error.to_string();
    let first_paragraph = text.split("\n\n").next().unwrap_or_default();
    let words: Vec<_> = first_paragraph
        .trim_start_matches("error: ")
        .split_whitespace()
        .collect();
    words.join(" ")
}

/// Returns whether a usage error is about one word, in which the shell replaces nothing.
fn blames_literal_word(error: &clap::Error) -> bool {
    let culprit = match error.kind() {
        ErrorKind::UnknownArgument => error.get(ContextKind::InvalidArg),
        ErrorKind::InvalidValue | ErrorKind::ValueValidation => {
            error.get(ContextKind::InvalidValue)
        }
        _ => None,
    };
    culprit.is_some_and(|word| !may_have_substitution(&word.to_string()))
}
