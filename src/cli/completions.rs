//! Completion scripts: clap's, extended to complete keys from the store.

use std::collections::BTreeSet;
use std::mem;

use clap::{Arg, Command, ValueHint};
use clap_complete::Shell;

/// The names of the values that keep the shell's own completion, or get that of keys.
const COMPLETED_OTHERWISE: [&str; 3] = ["CMD", "COMMAND", "KEY"];

/// Returns the completion script for a shell.
#[must_use]
pub fn completions(shell: Shell) -> String {
    let mut text = Vec::new();
    let mut dblock = with_hints(super::command());
    let options_with_value = options_with_value(&dblock);
    clap_complete::generate(shell, &mut dblock, "dblock", &mut text);
    let text = String::from_utf8_lossy(&text).into_owned();
    match shell {
        Shell::Bash => {
            let keys = include_str!("completions/keys.bash");
            text + &keys.replace("OPTIONS_WITH_VALUE", &options_with_value)
        }
        Shell::Fish => text + include_str!("completions/keys.fish"),
        Shell::Zsh => {
            let is_key = |line: &str| line.contains(":KEY:") || line.contains("::key");
            let line = |line: &str| {
                if is_key(line) {
                    line.replace(":_default'", ":_dblock_keys'")
                } else {
                    line.to_owned()
                }
            };
            let text: Vec<String> = text.split('\n').map(line).collect();
            let keys = include_str!("completions/keys.zsh");
            let begin = "\n_dblock() {";
            text.join("\n")
                .replacen(begin, &format!("\n{keys}{begin}"), 1)
        }
        _ => text,
    }
}

/// Marks each value that is no file, because a shell offers file names for any other.
fn with_hints(mut command: Command) -> Command {
    for inner in command.get_subcommands_mut() {
        *inner = with_hints(mem::take(inner));
    }
    command.mut_args(|argument| {
        let mut names = argument.get_value_names().unwrap_or_default().iter();
        let is_completed = names.any(|name| COMPLETED_OTHERWISE.contains(&name.as_str()))
            || argument.get_value_hint() != ValueHint::Unknown;
        if argument.get_action().takes_values() && !is_completed {
            argument.value_hint(ValueHint::Other)
        } else {
            argument
        }
    })
}

/// Returns a pattern for the options whose value is the next word. After any other, a key may follow.
fn options_with_value(dblock: &Command) -> String {
    let takes_word =
        |option: &&Arg| option.get_action().takes_values() && !option.is_require_equals_set();
    let options = dblock.get_subcommands().flat_map(Command::get_arguments);
    let mut names = BTreeSet::new();
    for option in options.filter(takes_word) {
        names.extend(option.get_long().map(|name| format!("--{name}")));
        names.extend(option.get_short().map(|letter| format!("-{letter}")));
    }
    Vec::from_iter(names).join(" | ")
}
