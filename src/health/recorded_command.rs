//! Decides whether a command in the store is exactly the one that ran. Only such a command may be
//! offered for pasting into a shell.

use crate::lock::Owner;
use crate::system::shell::{self, quote};

/// From this version on, a run records its directory only if the recorded command is enough to rerun the job.
const FIRST_VERSION_VOUCHING_FOR_COMMANDS: [u8; 3] = [0, 2, 2];

/// Returns whether a recorded command would rerun the same job. `owner` must belong to a run that
/// recorded its directory.
pub(super) fn is_repeatable(job: &str, owner: &Owner) -> bool {
    if is_recorded_verbatim(job) {
        return true;
    }

    let version = owner.dblock_version();
    let is_vouched_for =
        version.is_some_and(|version| version >= FIRST_VERSION_VOUCHING_FOR_COMMANDS);
    is_vouched_for && is_quoted_by_dblock(job) && !reads_variable(job)
}

/// Returns whether a script reads a variable that its crontab may have set. Without that variable,
/// `rm -r $DIRECTORY/*` would do something very different.
fn reads_variable(job: &str) -> bool {
    job.split('$')
        .skip(1)
        .any(|rest| !matches!(variable_name(rest), "" | "HOME" | "RANDOM"))
}

/// Returns the name at the start of the text after a `$`: `CACHE` for `{CACHE}/old`.
fn variable_name(text: &str) -> &str {
    text.trim_start_matches('{')
        .split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
        .next()
        .unwrap_or_default()
}

/// Returns a short name for a job, for use in a sentence.
pub(super) fn short_name(job: &str) -> &str {
    let is_short = job.len() <= 30 && is_recorded_verbatim(job);
    if is_short { job } else { "the job" }
}

/// Returns whether a recorded command is certainly the one that ran, to judge by its text. Recording
/// turns newlines into spaces, so no word with a space can be trusted.
fn is_recorded_verbatim(job: &str) -> bool {
    is_quoted_by_dblock(job)
        && shell::split_quoted_words(job)
            .iter()
            .all(|word| !word.contains(' '))
}

/// Returns whether a recorded command is whole. Recording truncates it, and drops passwords and
/// invalid UTF-8. A command that dblock would have quoted differently comes from another program.
fn is_quoted_by_dblock(job: &str) -> bool {
    if job.contains(['…', '\u{fffd}']) || job.contains("***") {
        return false;
    }

    let requoted: Vec<_> = shell::split_quoted_words(job)
        .iter()
        .map(|word| quote(word))
        .collect();
    requoted.join(" ") == job
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::Key;
    use crate::output::{RunLine, Suggester};

    #[test]
    fn only_exact_commands_are_offered() {
        let key = |text: &str| Key::from_store(text.into());
        let suggester = Suggester::default();
        let again = |name, job, owner| {
            if is_repeatable(job, owner) {
                let line = RunLine {
                    job,
                    directory: "/a b",
                    details: &Default::default(),
                    schedule: None,
                    may_start_twice: false,
                };
                suggester.run_command(&key(name), &line)
            } else {
                None
            }
        };
        let own = Owner::generate();
        let of_0_2_1 = Owner::from_store("7ea5e000-0000-8000-8000-000000000201".into());
        for job in [
            "",
            "rm -r /srv/cache…",
            "load 'mysql://u:***@db/x'",
            "cat 'a\u{fffd}'",
            "cat 'a\u{202e}'",
            "true; reboot",
            "echo $(id)",
            "sh -c 'rm -r ${CACHE}/old'",
        ] {
            assert_eq!(again("k", job, &own), None, "{job}");
        }
        // An earlier version may have recorded a newline as a space.
        let script = r"sh -c 'cd /srv && echo it'\''s'";
        assert_eq!(again("k", script, &of_0_2_1), None);
        assert!(again("k", script, &own).is_some_and(|line| line.ends_with(script)));
        let line = again("-a b", "find -name '*.log' ''", &of_0_2_1);
        assert_eq!(
            line.as_deref(),
            Some("cd '/a b' && dblock run --key='-a b' -- find -name '*.log' ''")
        );
        assert_eq!(
            suggester.command_for_key("force-release", &key("--now")),
            "dblock force-release --key=--now"
        );
    }
}
