//! Completion scripts: clap's, extended to complete keys from the store.

use std::collections::BTreeSet;
use std::mem;

use clap::{Command, ValueHint};
use clap_complete::Shell;

/// The names of the values that keep the shell's own completion, or get that of keys.
const COMPLETED_OTHERWISE: [&str; 3] = ["CMD", "COMMAND", "KEY"];

/// Returns the completion script for a shell.
#[must_use]
pub fn completions(shell: Shell) -> String {
    let mut dblock = with_value_hints(super::command());
    let options_with_value = value_options_pattern(&dblock);

    let mut bytes = Vec::new();
    clap_complete::generate(shell, &mut dblock, "dblock", &mut bytes);
    let text = String::from_utf8_lossy(&bytes).into_owned();

    match shell {
        Shell::Bash => {
            let keys = include_str!("completions/keys.bash");
            text + &keys.replace("OPTIONS_WITH_VALUE", &options_with_value)
        }
        Shell::Fish => text + include_str!("completions/keys.fish"),
        Shell::Zsh => with_zsh_key_completion(&text),
        _ => text,
    }
}

/// Makes clap's script for zsh complete keys with `_dblock_keys`, and adds that function.
fn with_zsh_key_completion(script: &str) -> String {
    let mut lines = Vec::new();
    for line in script.split('\n') {
        let is_key = line.contains(":KEY:") || line.contains("::key");
        if is_key {
            lines.push(line.replace(":_default'", ":_dblock_keys'"));
        } else {
            lines.push(line.to_owned());
        }
    }

    let keys = include_str!("completions/keys.zsh");
    let begin = "\n_dblock() {";
    lines
        .join("\n")
        .replacen(begin, &format!("\n{keys}{begin}"), 1)
}

/// Marks each value that is no file, because a shell offers file names for any other.
fn with_value_hints(mut command: Command) -> Command {
    for inner in command.get_subcommands_mut() {
        *inner = with_value_hints(mem::take(inner));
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
fn value_options_pattern(dblock: &Command) -> String {
    let options = dblock
        .get_subcommands()
        .flat_map(Command::get_arguments)
        .filter(|option| option.get_action().takes_values() && !option.is_require_equals_set());

    let mut names = BTreeSet::new();
    for option in options {
        if let Some(name) = option.get_long() {
            names.insert(format!("--{name}"));
        }
        if let Some(c) = option.get_short() {
            names.insert(format!("-{c}"));
        }
    }
    names.into_iter().collect::<Vec<_>>().join(" | ")
}
