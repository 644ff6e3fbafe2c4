//! Random scripts have the same effects whether or not dblock observes their steps.
//!
//! `DBLOCK_TEST_SCRIPTS=COUNT` tries more seeds.

use std::collections::BTreeMap;
use std::fs;

use fastrand::Rng;

use super::hidden_failures::{Host, SHELLS};
use crate::support::fleet::NIGHTLY;

const SEEDS: u64 = 30;

/// `stub NUMBER STATUS [WORDS]` logs its arguments, variables, descriptors and input, writes to both
/// streams, and exits with the status. Its reader may have ended, which must make no difference.
const STUB: &str = r#"trap '' PIPE
{ echo "$* v=$v"; (cd /proc/self/fd && echo *); while read -r line; do echo "$line"; done; } >>"log.$1"
echo "output $1" 2>/dev/null
echo "error $1" >&2 2>/dev/null
exit "$2""#;

/// The function sets a variable, and its last command depends on `set -e`.
const LIBRARY: &str = r#"task() { w=$1; stub "$@"; echo "went on" >>"log.$1"; return "$2"; }"#;

struct Generator {
    random: Rng,
    /// Each command writes to files of its own, because the order in a pipeline is a matter of chance.
    commands: u32,
}

impl Generator {
    fn script(seed: u64) -> String {
        let mut generator = Self {
            random: Rng::with_seed(seed),
            commands: 0,
        };
        let options =
            generator.pick(&["", "", "set -e; ", "set -eu; ", "IFS=3; ", "exec 9>>nine; "]);
        let list = generator.list(0);
        let end = generator.pick(&["", " &", "; echo $? $# $- $v $w"]);
        format!(". ../library; v=; w=; {options}{list}{end}")
    }

    fn pick(&mut self, choices: &[&'static str]) -> &'static str {
        choices[self.random.usize(..choices.len())]
    }

    /// Joins up to three items, or up to two within a group.
    fn join(
        &mut self,
        depth: u32,
        operators: &[&'static str],
        item: fn(&mut Self, u32) -> String,
    ) -> String {
        let mut text = item(self, depth);
        for _ in depth.min(1)..2 {
            if self.random.u8(..3) == 0 {
                text += self.pick(operators);
                text += &item(self, depth);
            }
        }
        text
    }

    fn list(&mut self, depth: u32) -> String {
        self.join(depth, &["; "], Self::and_or)
    }

    fn and_or(&mut self, depth: u32) -> String {
        self.join(depth, &[" && ", " || "], Self::pipeline)
    }

    fn pipeline(&mut self, depth: u32) -> String {
        let negation = if self.random.u8(..12) == 0 { "! " } else { "" };
        negation.to_owned() + &self.join(depth, &[" | ", "|"], Self::command)
    }

    fn command(&mut self, depth: u32) -> String {
        self.commands += 1;
        let number = self.commands.to_string();
        if depth < 2 && self.random.u8(..5) == 0 {
            let group = self.pick(&[
                "( LIST )",
                "{ LIST; }",
                "{ LIST; } >>out.N",
                "for i in a b; do LIST; done",
                "if [ -d . ]; then LIST; else :; fi",
            ]);
            return group
                .replace('N', &number)
                .replace("LIST", &self.list(depth + 1));
        }

        let command = self.pick(&[
            "stub N S",
            "stub N S 'a | b;' \"$v\"",
            "stub N S $?",
            "stub N S >out.N",
            "stub N S 2>&1",
            "stub N S 9>>nine.N </dev/null",
            "stub N S 2>>error.N <absent",
            "v=N stub N S",
            "task N S",
            "absent 2>>error.N",
            "echo $? $v $w >>note.N",
            "v=N",
        ]);
        let status = self.pick(&["0", "0", "3"]);
        command.replace('N', &number).replace('S', status)
    }
}

/// The sorted lines of each file and stream.
type Effects = BTreeMap<String, Vec<String>>;

/// Runs a script in an empty directory. Returns its status, dblock's messages, and the effects.
fn run(host: &Host, key: &str, options: &str, shell: &str, script: &str) -> (i32, String, Effects) {
    let directory = host.0.store.file(key);
    fs::create_dir(&directory).expect("a directory");
    let line = format!("env -C {key} dblock run --key {key} {options} -- {shell} -c \"$SCRIPT\"");
    let output = host.start(&line, script);

    let (messages, errors): (Vec<_>, Vec<_>) = output
        .stderr_text()
        .lines()
        .partition(|line| line.starts_with("dblock: "));
    let mut effects = Effects::from([
        ("stdout".to_owned(), sorted_lines(output.text())),
        ("stderr".to_owned(), sorted_lines(&errors.join("\n"))),
    ]);
    for file in fs::read_dir(&directory).expect("the directory").flatten() {
        let text = fs::read_to_string(file.path()).expect("a file");
        effects.insert(file.file_name().display().to_string(), sorted_lines(&text));
    }

    let status = output.exit_status().code().expect("a status");
    (status, messages.join("\n"), effects)
}

fn sorted_lines(text: &str) -> Vec<String> {
    let mut lines: Vec<_> = text.lines().map(str::to_owned).collect();
    lines.sort();
    lines
}

fn assert_same_effects(shell: &str) {
    let seeds =
        std::env::var("DBLOCK_TEST_SCRIPTS").map_or(SEEDS, |it| it.parse().expect("a count"));
    let host = Host::with_programs(&[("stub", STUB), ("library", LIBRARY)]);

    let mut failures_found = 0;
    for seed in 0..seeds {
        let script = Generator::script(seed);
        let case = format!("seed {seed}: {shell} -c {script}");
        // Without a schedule, dblock observes nothing, but still waits for the background.
        let (own_status, _, expected) = run(&host, &format!("plain-{seed}"), "", shell, &script);
        let (status, message, effects) =
            run(&host, &format!("job-{seed}"), NIGHTLY, shell, &script);

        assert_eq!(effects, expected, "{case}");
        if status == own_status {
            assert_eq!(message, "", "{case}");
        } else {
            assert_eq!(own_status, 0, "{case}");
            assert!(
                message.ends_with(&format!("exited with {status}")),
                "{case}: {message}"
            );
            failures_found += 1;
        }
    }
    assert!(
        failures_found > seeds / 10,
        "only {failures_found} scripts hid a failure"
    );
}

#[test]
fn observing_changes_no_effect_under_dash() {
    assert_same_effects(SHELLS[0]);
}

#[test]
fn observing_changes_no_effect_under_bash() {
    assert_same_effects(SHELLS[1]);
}

#[test]
fn observing_changes_no_effect_under_busybox() {
    assert_same_effects(SHELLS[2]);
}
