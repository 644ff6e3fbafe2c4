//! Completion scripts: clap's, extended to complete keys from the store.

use clap_complete::Shell;

/// Returns the completion script for a shell.
#[must_use]
pub fn completions(shell: Shell) -> String {
    let mut text = Vec::new();
    clap_complete::generate(shell, &mut super::command(), "dblock", &mut text);
    let text = String::from_utf8_lossy(&text).into_owned();
    match shell {
        Shell::Bash => text + include_str!("completions/keys.bash"),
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
