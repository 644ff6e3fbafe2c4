//! Shell tests of the date, such as `[ $(date +%u) = 1 ]`.
//!
//! Cron has no fields for the last day of a month or for its first Monday, so people start a job
//! more often and test the date. `--every` can name those days.

use super::command::simple_commands;
use super::percent;
use crate::script::shell::{self, ShellToken};
use crate::script::steps::{DEPTH_MAX, ShellStep, is_among, parse_shell_call, parse_steps};

/// The days of the week, in the order of cron's numbers.
pub(super) const WEEKDAYS: [&str; 7] = [
    "Sunday",
    "Monday",
    "Tuesday",
    "Wednesday",
    "Thursday",
    "Friday",
    "Saturday",
];

/// The operators of test(1), each with its opposite.
const OPPOSITES: [(&str, &str); 5] = [
    ("=", "!="),
    ("==", "!="),
    ("-eq", "-ne"),
    ("-le", "-gt"),
    ("-lt", "-ge"),
];

/// The days on which one of the usual tests is true.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::crontab) enum TestedDays {
    LastOfMonth,
    /// An index into [`WEEKDAYS`].
    Weekday(usize),
    /// The 1st to the 7th.
    FirstWeek,
}

impl TestedDays {
    /// Reads one simple command. Returns `None` for any other test, such as one that names a time zone.
    pub(in crate::crontab) fn from_test(test: &[ShellToken]) -> Option<Self> {
        let [left, operator, right] = comparison(test)?;
        let (date, value) = match (DateCall::parse(left), &*operator.text) {
            (Some(date), _) => (date, right),
            (None, "=" | "==" | "-eq") => (DateCall::parse(right)?, left),
            (None, _) => return None,
        };

        let number = value.text.trim_start().parse::<usize>().ok();
        // Whether the test is true if date prints this text.
        let passes = |output: &str| match &*operator.text {
            "=" | "==" => value.text == output,
            "-eq" => number.is_some() && number == output.parse().ok(),
            _ => false,
        };

        match (date.is_for_tomorrow, &*date.format) {
            (true, "%d") if passes("01") => Some(Self::LastOfMonth),
            (true, "%-d" | "%e") if passes("1") => Some(Self::LastOfMonth),
            (true, _) => None,
            (false, "%d" | "%-d" | "%e") => match (&*operator.text, number?) {
                ("-le", 7) | ("-lt", 8) => Some(Self::FirstWeek),
                _ => None,
            },
            (false, format) => (0..WEEKDAYS.len())
                .find(|day| printed_weekday(format, *day).is_some_and(|text| passes(&text)))
                .map(Self::Weekday),
        }
    }
}

/// Returns what date(1) prints for a day of the week, in an English locale.
fn printed_weekday(format: &str, day: usize) -> Option<String> {
    match format {
        "%u" if day == 0 => Some("7".to_owned()),
        "%u" | "%w" => Some(day.to_string()),
        "%a" => Some(WEEKDAYS[day][..3].to_owned()),
        "%A" => Some(WEEKDAYS[day].to_owned()),
        _ => None,
    }
}

/// Returns the three words between the brackets of `[ A = B ]`.
fn comparison(test: &[ShellToken]) -> Option<&[ShellToken; 3]> {
    let (program, arguments) = test.split_first()?;
    let words = match (program.file_name(), arguments) {
        ("test", words) => words,
        ("[", [words @ .., end]) if end.text == "]" => words,
        ("[[", [words @ .., end]) if end.text == "]]" => words,
        _ => return None,
    };
    if !words.iter().all(ShellToken::is_word) {
        return None;
    }
    words.try_into().ok()
}

/// Returns the ways to write the opposite of a comparison, the usual one first.
pub(super) fn opposites(test: &str) -> Vec<String> {
    let tokens = shell::tokenize(test).unwrap_or_default();
    let Some([_, operator, _]) = comparison(&tokens) else {
        return Vec::new();
    };

    let (before, after) = (&test[..operator.span.start], &test[operator.span.end..]);
    OPPOSITES
        .into_iter()
        .flat_map(|(one, other)| [(one, other), (other, one)])
        .filter(|(one, _)| *one == operator.text)
        .map(|(_, other)| [before, other, after].concat())
        .collect()
}

/// A word such as `$(date -d tomorrow +%d)`.
struct DateCall {
    is_for_tomorrow: bool,
    format: String,
}

impl DateCall {
    fn parse(word: &ShellToken) -> Option<Self> {
        if !word.has_substitution() {
            return None;
        }
        let script = match word.text.strip_prefix("$(") {
            Some(rest) => rest.strip_suffix(')')?,
            None => word.text.strip_prefix('`')?.strip_suffix('`')?,
        };

        let tokens = shell::tokenize(&percent::unescape(script))?;
        let (program, arguments) = tokens.split_first()?;
        if program.is_assignment() || program.file_name() != "date" {
            return None;
        }

        let (formats, options): (Vec<_>, Vec<_>) = arguments
            .iter()
            .map(|word| &*word.text)
            .partition(|word| word.starts_with("+%"));
        let [format] = formats[..] else {
            return None;
        };
        let day = match options[..] {
            [] => None,
            ["-d" | "--date", day] => Some(day),
            [option] => Some(
                option
                    .strip_prefix("--date=")
                    .or(option.strip_prefix("-d"))?,
            ),
            _ => return None,
        };
        if day.is_some_and(|day| !means_tomorrow(day)) {
            return None;
        }

        Some(Self {
            is_for_tomorrow: day.is_some(),
            format: format[1..].to_owned(),
        })
    }
}

fn means_tomorrow(day: &str) -> bool {
    let word = day.replace([' ', '+'], "").to_lowercase();
    is_among("tomorrow nextday 1day 1days now1day today1day", &word)
}

/// Returns whether a command tests the date in any way, also within `sh -c '…'`.
pub(crate) fn has_date_test(command: &str) -> bool {
    shell::tokenize(command).is_some_and(|tokens| contains_date_test(&tokens, 0))
}

fn contains_date_test(tokens: &[ShellToken], depth: usize) -> bool {
    // As in `day=$(date +%d); [ $day = 01 ] && JOB`.
    let variables: Vec<_> = tokens
        .iter()
        .filter(|word| word.is_assignment() && substitutes_date(word))
        .filter_map(|word| word.text.split('=').next())
        .collect();
    let has_date = |word: &ShellToken| {
        substitutes_date(word) || variables.iter().any(|name| substitutes(word, name))
    };

    let steps = parse_steps(tokens);
    let compares_date = steps
        .iter()
        .any(|step| is_comparison(step) && step.words.iter().any(has_date));
    let searches_date = steps.windows(2).any(|pair| {
        pair[0].program() == "date"
            && pair[0].operator_after == "|"
            && pair[1].is_one_of("grep egrep")
    });
    if compares_date || searches_date {
        return true;
    }

    depth < DEPTH_MAX
        && simple_commands(tokens)
            .filter_map(parse_shell_call)
            .filter_map(|call| shell::tokenize(&call.script.text))
            .any(|script| contains_date_test(&script, depth + 1))
}

fn is_comparison(step: &ShellStep) -> bool {
    // In `case $(date +%d) in` and `(( $(date +%V) % 2 ))`, the date stands where a program would.
    let first = &step.words[0];
    let begins_with_value = first.text.starts_with("$(") || first.text.starts_with('`');
    let is_case = step.is_condition && step.arguments().next() == Some("in");
    step.is_one_of("[ [[ test expr") || begins_with_value || is_case
}

fn substitutes_date(word: &ShellToken) -> bool {
    (word.text.contains("$(") || word.text.contains('`')) && substitutes(word, "date")
}

/// Returns whether a word has a substitution with the name of this program or variable.
fn substitutes(word: &ShellToken, name: &str) -> bool {
    let mut names = word.text.split(|c: char| !c.is_alphanumeric() && c != '_');
    word.has_substitution() && names.any(|found| found == name)
}
