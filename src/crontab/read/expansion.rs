//! Puts the values of the crontab's own variables into the arguments of a call, as the shell will.

use super::job_line::{BLANKS, JobLine};
use super::launch::may_change_settings;
use crate::cli::CrontabFormat as Format;
use crate::script::shell::{self, ShellToken, quoted};
use crate::script::steps::{ShellStep, is_among};

/// These split a value into words, which zsh does not.
const SHELLS: &str = "ash bash dash ksh sh";

/// Returns the arguments of a call. A word stays as it is if its value is not certain.
pub(in crate::crontab) fn expanded_arguments(
    job: &JobLine<'_>,
    call: &ShellStep,
) -> Vec<ShellToken> {
    let arguments = &call.words[1..];
    if !sees_variables_of_crontab(job, call) {
        return arguments.to_vec();
    }

    let mut expanded = Vec::new();
    for word in arguments {
        if let Some(text) =
            substitute_variables(job.source_text(word), |name| job.variables.get(name))
            && let Some(words) = shell::tokenize(&text)
        {
            expanded.extend(words);
        } else {
            expanded.push(word.clone());
        }
    }
    expanded
}

/// Returns whether a call is certain to get the variables as the crontab has them.
pub(in crate::crontab) fn sees_variables_of_crontab(job: &JobLine<'_>, call: &ShellStep) -> bool {
    // The words of a call within `sh -c` are not among the line's own tokens.
    let mut positions = Vec::new();
    for word in &call.words {
        let Some(at) = position_in_line(job, word) else {
            return false;
        };
        positions.push(at);
    }

    let shell = job.shell().rsplit('/').next().unwrap_or_default();
    let is_passed_on = job.format != Format::Busybox;
    let may_be_overridden =
        job.variable("BASH_ENV").is_some() || may_change_settings(&job.tokens[..positions[0]]);
    is_among(SHELLS, shell) && is_passed_on && !may_be_overridden
}

fn position_in_line(job: &JobLine<'_>, word: &ShellToken) -> Option<usize> {
    let at = job
        .tokens
        .partition_point(|token| token.span.start < word.span.start);
    (job.tokens.get(at) == Some(word)).then_some(at)
}

/// Returns a word, as it is written, with quoted values in place of its variables. Returns `None` if it
/// has any other substitution, or a backslash.
fn substitute_variables<'a>(
    word: &str,
    value_of: impl Fn(&str) -> Option<&'a str>,
) -> Option<String> {
    let mut result = String::new();
    let mut quote = None;
    let mut letters = word.chars();
    while let Some(c) = letters.next() {
        match (quote, c) {
            (None, '\'' | '"') => quote = Some(c),
            (Some(open), _) if open == c => quote = None,
            (None | Some('"'), '\\' | '`') => return None,
            (None | Some('"'), '$') => {
                let (name, rest) = split_name(letters.as_str())?;
                let value = value_of(name)?;
                result += &match quote {
                    Some(_) => format!("\"{}\"", quoted(value)),
                    None => quoted_fields(value),
                };
                letters = rest.chars();
                continue;
            }
            _ => {}
        }
        result.push(c);
    }
    Some(result)
}

/// Splits what follows a `$` into the name of the variable and the rest.
fn split_name(text: &str) -> Option<(&str, &str)> {
    if let Some(inside) = text.strip_prefix('{') {
        return inside.split_once('}');
    }
    let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    Some(text.split_at(end.unwrap_or(text.len())))
}

/// Quotes all of a value but its blanks, at which the shell splits it.
fn quoted_fields(value: &str) -> String {
    value
        .split(BLANKS)
        .map(|field| match field {
            "" => String::new(),
            _ => quoted(field),
        })
        .collect::<Vec<_>>()
        .join(" ")
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    fn the_words_are_those_of_a_real_shell() {
        for value in ["5m", "", " a\tb ", "5m # five", "'a b' \"c", "$V;\\é"] {
            for word in [
                "$V",
                "${V}m",
                "-t=$V/$V",
                "\"$V\"",
                "'$V'",
                "\"'$V'\"$V",
                "''$V",
            ] {
                let text =
                    substitute_variables(word, |name| (name == "V").then_some(value)).expect(word);
                let words = shell::tokenize(&text).expect(word).into_iter();
                let ours: String = words.map(|word| word.text + "|").collect();
                let script = format!("for word in {word}; do printf '%s|' \"$word\"; done");
                #[expect(clippy::disallowed_methods, reason = "the test needs a shell")]
                let real = Command::new("sh")
                    .args(["-c", &script])
                    .env("V", value)
                    .output();
                let real = real.expect("sh runs").stdout;
                assert_eq!(ours, String::from_utf8_lossy(&real), "{word} with {value}");
            }
        }
    }
}
