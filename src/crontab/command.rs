//! The parts of a job's command, and the form in which it runs under the lock.

use std::time::Duration;

use super::shell::{self, Kind, Token, quoted, unquoted};
use super::table::Job;

/// Commands that only a shell has, or that it has in a version of its own.
const BUILT_IN: &str = "! . : alias builtin case cd command declare echo eval exec exit export for \
     function if kill let local printf pwd read set source test time trap type ulimit umask unset \
     until wait while";

/// The greatest value of `$RANDOM`.
const RANDOM_MAX: u64 = 32_767;

/// A `sleep` for a random time before the rest of a command.
#[derive(Clone, Copy, Debug)]
pub(super) struct Delay {
    /// The number of its tokens, with the operator after it.
    pub length: usize,
    pub longest: Duration,
}

pub(super) fn random_delay(tokens: &[Token]) -> Option<Delay> {
    let [sleep, time, operator, _, ..] = tokens else {
        return None;
    };
    let is_random = ["RANDOM", "shuf", "jot"]
        .iter()
        .any(|it| time.text.contains(it));
    if sleep.file_name() != "sleep" || !is_random || !operator.is(&[";", "&&"]) {
        return None;
    }
    // An upper bound is enough: the sum of the products of all numbers.
    let product = |term: &str| {
        let numbers = term.split(|c: char| !c.is_ascii_digit());
        let numbers = numbers.filter_map(|digits| digits.parse::<u64>().ok());
        let random = term.contains("RANDOM").then_some(RANDOM_MAX);
        let random = random.filter(|_| !term.contains('%'));
        let factors = numbers.filter(|number| *number > 0).chain(random);
        factors.fold(1, u64::saturating_mul)
    };
    let sum = time
        .text
        .split('+')
        .map(product)
        .fold(0, u64::saturating_add);
    let unit = match time.text.chars().last() {
        Some('m') => 60,
        Some('h') => 3600,
        _ => 1,
    };
    Some(Delay {
        length: 3,
        longest: Duration::from_secs(sum.saturating_mul(unit)),
    })
}

/// Returns whether dblock can start a command without a shell, to judge by its text.
pub(super) fn is_plain(job: &Job<'_>, tokens: &[Token]) -> bool {
    tokens.iter().all(|token| token.kind == Kind::Literal)
        && !tokens[0].is_assignment()
        && !is_built_in(&tokens[0].text)
        && job.cut.is_none()
        // Otherwise, undoing the conversion would remove a shell that has always been there.
        && script(job, tokens).is_none()
}

/// Returns `SHELL -c '…'` for the command that `tokens` end.
pub(super) fn through_shell(job: &Job<'_>, tokens: &[Token]) -> String {
    let text = &job.command[tokens[0].span.start..];
    let script = match date_test(tokens) {
        // On the other days the test fails, which must not count as a failure of the job.
        Some(and) => {
            let test = &job.command[tokens[0].span.start..tokens[and].span.start];
            format!("! {test}|| {{{}; }}", &job.command[tokens[and].span.end..])
        }
        None => text.to_owned(),
    };
    format!("{} -c {}", shell_word(job), quoted(&script))
}

/// Returns a job's command in the form that starts it in the background.
pub(super) fn in_background(job: &Job<'_>) -> String {
    let is_list = job.tokens.iter().any(|token| token.is(&[";", "&"]));
    match job.tokens.last() {
        Some(last) if last.is(&["&"]) => job.command.to_owned(),
        _ if is_list => format!("( {} ) &", job.command),
        _ => format!("{} &", job.command),
    }
}

pub(super) fn is_built_in(name: &str) -> bool {
    BUILT_IN.split_whitespace().any(|known| known == name)
}

/// Returns the command that a conversion has put under the lock as these words.
pub(super) fn original(job: &Job<'_>, tokens: &[Token]) -> String {
    let Some(script) = script(job, tokens) else {
        return job.command[tokens[0].span.start..].to_owned();
    };
    let restored = || {
        let (test, rest) = script.strip_prefix("! ")?.split_once("|| {")?;
        let text = format!("{test}&&{}", rest.strip_suffix("; }")?);
        date_test(&shell::tokens(&text)?).map(|_| text)
    };
    restored().unwrap_or(script)
}

fn shell_word(job: &Job<'_>) -> String {
    crate::system::shell::quote(job.shell())
}

/// Returns the script of `SHELL -c '…'`.
fn script(job: &Job<'_>, tokens: &[Token]) -> Option<String> {
    let [shell, option, script] = tokens else {
        return None;
    };
    let is_own = job.written(shell) == shell_word(job) && job.written(option) == "-c";
    unquoted(job.written(script)).filter(|_| is_own)
}

/// Returns the place of the operator in `[ $(date …) = … ] && JOB`.
pub(super) fn date_test(tokens: &[Token]) -> Option<usize> {
    let and = tokens.iter().position(|it| it.kind == Kind::Control)?;
    let (test, rest) = tokens.split_at(and);
    let is_test = ["[", "[[", "test"].contains(&&*test.first()?.text);
    let asks_date = |it: &Token| it.kind == Kind::Expanded && it.text.contains("date ");
    let is_one_job = rest
        .iter()
        .all(|it| it.kind != Kind::Control || it.is(&["&&", "|"]));
    let is_spaced = rest.get(1)?.span.start > rest[0].span.end;
    (is_test && test.iter().any(asks_date) && rest[0].is(&["&&"]) && is_one_job && is_spaced)
        .then_some(and)
}

/// Returns whether a simple command only prepares for the next one, or decides whether it runs.
pub(super) fn is_preparation(command: &[Token]) -> bool {
    const NAMES: &str = "cd test [ [[ sleep . source export set umask ulimit mkdir true : if then ! \
         command pgrep mountpoint";
    let mut words = command.iter().skip_while(|word| word.is_assignment());
    let name = words.next().map(Token::file_name);
    name.is_none_or(|name| NAMES.split_whitespace().any(|known| known == name))
}

/// Splits a command at its control operators.
pub(super) fn simple_commands(tokens: &[Token]) -> impl Iterator<Item = &[Token]> {
    let commands = tokens.split(|token| token.kind == Kind::Control);
    commands.filter(|command| !command.is_empty())
}

/// Returns the simple commands that do more than prepare for others.
pub(super) fn main_commands(tokens: &[Token]) -> impl Iterator<Item = &[Token]> {
    simple_commands(tokens).filter(|command| !is_preparation(command))
}
