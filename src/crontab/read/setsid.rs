//! Whether the first process of a command may turn into a setsid(1) that was not told to fork.

use std::ffi::OsString;

use super::shell::{self, ShellToken};
use super::steps::{DEPTH_MAX, split_reserved};

/// Returns whether a command calls a plain `setsid`: directly, behind a launcher such as `nice`,
/// or as the last command of a script, which a shell executes in its own place.
pub(crate) fn may_become_setsid(command: &[OsString]) -> bool {
    let words: Vec<_> = command.iter().map(|word| word.to_string_lossy()).collect();
    let words: Vec<&str> = words.iter().map(|word| &**word).collect();
    calls_setsid(&words, 0)
}

fn calls_setsid(words: &[&str], depth: usize) -> bool {
    words.iter().enumerate().any(|(at, word)| {
        let is_script = word.contains(char::is_whitespace);
        if is_script {
            depth < DEPTH_MAX && word.contains("setsid") && ends_with_setsid(word, depth + 1)
        } else {
            word.rsplit('/').next() == Some("setsid") && !forks_on_purpose(&words[at + 1..])
        }
    })
}

/// Returns whether the arguments of `setsid` begin with `--fork` or `--wait`.
fn forks_on_purpose(arguments: &[&str]) -> bool {
    arguments
        .iter()
        .take_while(|word| word.starts_with('-'))
        .any(|option| option.contains(['f', 'w']))
}

fn ends_with_setsid(script: &str, depth: usize) -> bool {
    let lines: Vec<_> = script.lines().filter_map(shell::tokenize).collect();
    let commands: Vec<&[ShellToken]> = lines
        .iter()
        .flat_map(|line| line.split_inclusive(ShellToken::is_control))
        .collect();

    commands.iter().enumerate().any(|(at, command)| {
        let words: Vec<&str> = command.iter().map(|token| &*token.text).collect();
        // A branch ends at a word such as `else` or `fi`.
        let is_last = commands
            .get(at + 1)
            .is_none_or(|next| !split_reserved(next).0.is_empty());
        let replaces_shell = words.contains(&"exec") || is_last;
        replaces_shell && words.last() != Some(&"&") && calls_setsid(&words, depth)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::shell::split_quoted_words;

    fn is_found(command: &str) -> bool {
        let words = split_quoted_words(command).into_iter().map(OsString::from);
        may_become_setsid(&words.collect::<Vec<_>>())
    }

    #[test]
    fn setsid_is_found_wherever_it_can_be_the_first_process() {
        for command in [
            "setsid job --fork",
            "/usr/bin/setsid -c job",
            "nice -n 5 env A=1 busybox setsid job",
            "sh -c 'cd /srv && setsid job >log 2>&1'",
            "sh -c 'exec setsid job; echo never'",
            "sh -c 'if true; then setsid job; else other; fi'",
            "sh -c 'cd /srv\nsetsid job\n'",
            "sh -c 'nice sh -c \"setsid job\"'",
        ] {
            assert!(is_found(command), "{command}");
        }
    }

    #[test]
    fn a_setsid_that_forks_on_purpose_or_runs_below_a_shell_is_left_alone() {
        for command in [
            "job",
            "setsid --fork job",
            "setsid -cw job",
            "sh -c 'setsid -f daemon'",
            "sh -c 'setsid daemon &'",
            "sh -c 'setsid job; exit 3'",
            "sh -c 'setsid job | logger'",
        ] {
            assert!(!is_found(command), "{command}");
        }
    }
}
