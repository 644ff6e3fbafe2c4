//! The new program accepts every option of a release.
//!
//! The options come from the release's completions for bash, because its help hides some.

use std::path::Path;

use super::hosts::released;
use crate::support::dblock::{Dblock, Output, PROGRAM};
use crate::support::outcome::status;
use crate::support::soak;

/// What may follow an option without fixed values: nothing, a number, a duration, an owner.
const SAMPLES: [&str; 4] = ["", "=1", "=5m", "=00000000-0000-4000-8000-000000000001"];

pub(super) fn every_option_is_still_accepted(release: &str) {
    let (old, new) = (released(release), Path::new(PROGRAM));
    // This proves something only while --help does not mask an error before it.
    help(new, "run --no-such-option").code(64);
    help(new, "run --wake=no-such-value").code(64);

    let script = Dblock::program(&old)
        .args(["completions", "bash"])
        .run()
        .code(0);
    let is_valid = |line: &str| status(&help(&old, line)) == 0;
    let lines = command_lines(&is_valid, script.text(), "");
    for known in ["run --wake=poll", "run -E=1", "config show --json"] {
        assert!(
            lines.iter().any(|line| line.trim() == known),
            "no {known:?} in {lines:?}"
        );
    }
    for line in &lines {
        help(new, line).code(0);
    }
    soak::report(&format!(
        "\n{release}: all {} uses of options are accepted",
        lines.len()
    ));
}

/// Parses a command line without executing it.
fn help(program: &Path, line: &str) -> Output {
    Dblock::program(program)
        .args(line.split_whitespace())
        .arg("--help")
        .run()
}

/// Returns the uses of each option that are valid, for a command and those below it.
fn command_lines(is_valid: &dyn Fn(&str) -> bool, script: &str, command: &str) -> Vec<String> {
    let label = format!(" dblock{})\n", command.replace([' ', '-'], "__subcmd__"));
    let Some(section) = between(script, &label, "esac") else {
        // The last word is an argument, not a command, as in `completions bash`.
        return vec![command.to_owned()];
    };
    let words = between(section, "opts=\"", "\"").expect("a list of words");
    let mut lines = Vec::new();
    for word in words.split_whitespace().filter(|word| *word != "help") {
        let line = format!("{command} {word}");
        if word.starts_with('-') {
            let uses = values(section, word)
                .into_iter()
                .map(|value| format!("{line}{value}"));
            let uses: Vec<_> = uses.filter(|line| is_valid(line)).collect();
            assert!(!uses.is_empty(), "no sample fits {line}");
            lines.extend(uses);
        } else {
            lines.extend(command_lines(is_valid, script, &line));
        }
    }
    lines
}

/// Returns the values to try after an option.
fn values(section: &str, option: &str) -> Vec<String> {
    let bare = String::new();
    let Some(case) = between(section, &format!(" {option})\n"), ";;") else {
        return vec![bare];
    };
    match between(case, "-W \"", "\"") {
        Some(fixed) => fixed
            .split(' ')
            .map(|value| format!("={value}"))
            .chain([bare])
            .collect(),
        None => SAMPLES.map(str::to_owned).into(),
    }
}

fn between<'text>(text: &'text str, start: &str, end: &str) -> Option<&'text str> {
    Some(text.split_once(start)?.1.split_once(end)?.0)
}
