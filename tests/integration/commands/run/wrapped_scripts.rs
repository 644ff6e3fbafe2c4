//! Random scripts have the same effects whether or not dblock observes their steps, and fail exactly
//! if a step has failed that they do not deal with.
//!
//! The generator knows which steps those are, because it writes each part for its purpose. It
//! parses nothing, and shares no code with dblock. Half of its scripts have several lines.
//!
//! A comment within a command changes its meaning, so of such scripts it is only asked that they
//! still parse once they are wrapped.
//!
//! `DBLOCK_TEST_SCRIPTS=COUNT` tries more seeds.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

use fastrand::Rng;

use super::hidden_failures::{Host, SHELLS};
use crate::support::fleet::NIGHTLY;

const SEEDS: u64 = 30;

const OPERATORS: [char; 8] = [';', '&', '|', '<', '>', '(', ')', '\n'];

/// `stub NUMBER STATUS [WORDS]` logs its status, arguments, variables, descriptors and input, writes to
/// both streams, and exits with the status. Its reader may have ended, which must make no difference.
const STUB: &str = r#"trap '' PIPE
echo "$2" >>"status.$1"
{ echo "$* v=$v"; (cd /proc/self/fd && echo *); while read -r line; do echo "$line"; done; } >>"log.$1"
echo "output $1" 2>/dev/null
echo "error $1" >&2 2>/dev/null
exit "$2""#;

/// The function sets a variable, and its last command depends on `set -e`.
const LIBRARY: &str = r#"task() { w=$1; stub "$@"; echo "went on" >>"log.$1"; return "$2"; }"#;

/// The status of a stub that has failed. A try that another one follows exits with 4.
const FAILED: &str = "3";

/// What the script does if a part fails.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OnFailure {
    /// It goes on, or fails itself.
    Nothing,
    /// It starts a branch that deals with the part's own status.
    Branch,
    /// The part is a condition, however its `&&` and `||` work out.
    Decision,
    /// No failure anywhere within the part matters.
    Ignore,
}

impl OnFailure {
    /// Returns what happens to a piece whose status does not become that of the part.
    fn hidden(self) -> Self {
        match self {
            Self::Ignore => Self::Ignore,
            _ => Self::Nothing,
        }
    }

    fn unless_ignored(self, other: Self) -> Self {
        match self {
            Self::Ignore => Self::Ignore,
            _ => other,
        }
    }
}

struct Script {
    text: String,
    /// The numbers of the commands whose failure has to fail the run.
    unhandled: Vec<u32>,
}

struct Generator {
    random: Rng,
    /// Each command writes to files of its own, because the order in a pipeline is a matter of chance.
    commands: u32,
    unhandled: Vec<u32>,
    has_errexit: bool,
    has_trap: bool,
    has_library: bool,
    /// If so, any `||` or `$?` deals with a failure.
    has_lines: bool,
}

impl Generator {
    fn script(seed: u64) -> Script {
        let mut random = Rng::with_seed(seed);
        let has_lines = seed % 4 >= 2;
        // dblock observes nothing in a script of more than 128 operators.
        let is_short = |script: &Script| script.text.matches(OPERATORS).count() <= 128;
        // Nor if a substitution has a newline before the body of a here-document.
        let is_clear =
            |script: &Script| !(script.text.contains("<<") && script.text.contains("$(echo one"));
        std::iter::repeat_with(|| Self::script_of_any_length(random.fork(), has_lines))
            .find(|script| is_short(script) && is_clear(script))
            .expect("a script")
    }

    fn script_of_any_length(mut random: Rng, has_lines: bool) -> Script {
        let options = ["", "", "set -e; ", "set -eu; ", "IFS=3; ", "exec 9>>nine; "];
        let options = options[random.usize(..options.len())];
        let mut generator = Self {
            commands: 0,
            unhandled: Vec::new(),
            has_errexit: options.starts_with("set -e"),
            has_trap: random.u8(..4) == 0,
            has_library: random.bool(),
            has_lines,
            random,
        };

        let mut text = format!("v=; w=; {options}");
        if generator.has_library {
            text += ". ../library; ";
        }
        if generator.has_trap {
            text += "trap 'echo $? $v >>trapped' EXIT; ";
        }
        text += &generator.body();
        if has_lines {
            text = spread_over_lines(&text, &mut generator.random);
        }
        Script {
            text,
            unhandled: generator.unhandled,
        }
    }

    fn pick(&mut self, choices: &[&'static str]) -> &'static str {
        choices[self.random.usize(..choices.len())]
    }

    fn body(&mut self) -> String {
        let ending = self.random.u8(..8);
        let ends_in_status = (3..6).contains(&ending);
        let list = if self.has_lines && ends_in_status {
            self.list(0, OnFailure::Branch)
        } else {
            self.list(0, OnFailure::Nothing)
        };
        // A waiver counts only at the end of its script or group.
        let list = if list.ends_with("; true") {
            format!("{{ {list}; }}")
        } else {
            list
        };

        match ending {
            0 => format!("{list}; {}", self.background(1, OnFailure::Nothing)),
            1 => format!("{list}; {}; [ \"$?\" -le 3 ]", self.stub(OnFailure::Branch)),
            2 => {
                let saved = self.stub(OnFailure::Branch);
                let other = self.stub(OnFailure::Nothing);
                format!("{list}; {saved}; r=$?; {other}; [ \"$r\" = 3 ] && r=0; exit \"$r\"")
            }
            _ if ends_in_status => format!("{list}; echo $? $# $- $v $w"),
            _ => list,
        }
    }

    fn list(&mut self, depth: u32, on_failure: OnFailure) -> String {
        let hidden = on_failure.hidden();
        match self.random.u8(..12) {
            0 => format!("{}; true", self.and_or(depth, OnFailure::Ignore)),
            1 => {
                let first = self.background(depth, hidden);
                format!("{first} {} wait", self.background(depth, hidden))
            }
            // A helper of the work in the foreground.
            2 => {
                let helper = self.background(depth, OnFailure::Ignore);
                format!("{helper} {}; wait", self.stub(hidden))
            }
            3..6 => {
                let first = self.and_or(depth, hidden);
                format!("{first}; {}", self.and_or(depth, on_failure))
            }
            6 if self.has_lines => {
                let first = self.and_or(depth, on_failure.unless_ignored(OnFailure::Branch));
                format!("{first}; echo $? >>reported; {}", self.stub(on_failure))
            }
            7 if self.has_lines => {
                let tolerated = self.and_or(depth, OnFailure::Ignore);
                format!(
                    "( set +e; {tolerated}; date >/dev/null ); {}",
                    self.stub(on_failure)
                )
            }
            _ => self.and_or(depth, on_failure),
        }
    }

    fn background(&mut self, depth: u32, on_failure: OnFailure) -> String {
        // A trap might end it, so it is a helper.
        let on_failure = if self.has_trap {
            OnFailure::Ignore
        } else {
            on_failure
        };
        match self.random.u8(..3) {
            0 => format!("{{ {}; }} </dev/null &", self.list(depth + 1, on_failure)),
            1 => {
                let writer = self.stub(on_failure);
                format!("{writer} </dev/null | {} &", self.stub(on_failure))
            }
            _ => format!("{} </dev/null &", self.stub(on_failure)),
        }
    }

    fn and_or(&mut self, depth: u32, on_failure: OnFailure) -> String {
        let handled = on_failure.unless_ignored(OnFailure::Branch);
        let is_decision = on_failure == OnFailure::Decision;
        let handled = if is_decision { on_failure } else { handled };
        let reported = if is_decision || self.has_lines {
            handled
        } else {
            on_failure.hidden()
        };

        match self.random.u8(..16) {
            0 => format!("{} || true", self.pipeline(depth, OnFailure::Ignore)),
            1 => format!("{} || [ \"$?\" = 3 ]", self.pipeline(depth, handled)),
            2 | 3 => {
                let first = self.pipeline(depth, handled);
                format!("{first} || {}", self.stub(on_failure))
            }
            4 | 5 => format!("{} || echo $? >>reported", self.pipeline(depth, reported)),
            6 => {
                let decision = on_failure.unless_ignored(OnFailure::Decision);
                format!("! {}", self.pipeline(depth, decision))
            }
            10 => format!(
                "{} || echo $? >>reported || true",
                self.pipeline(depth, OnFailure::Ignore)
            ),
            7..10 => {
                let first = self.pipeline(depth, on_failure);
                format!("{first} && {}", self.pipeline(depth, on_failure))
            }
            _ => self.pipeline(depth, on_failure),
        }
    }

    fn pipeline(&mut self, depth: u32, on_failure: OnFailure) -> String {
        match self.random.u8(..12) {
            // If head wrote to a reader that has ended, its SIGPIPE would be a matter of chance.
            0 => format!("{} | head -1 >>heads", self.stub(OnFailure::Ignore)),
            1..5 => {
                let writer = self.command(depth, on_failure.hidden());
                let pipe = self.pick(&[" | ", "|"]);
                format!("{writer}{pipe}{}", self.command(depth, on_failure))
            }
            _ => self.command(depth, on_failure),
        }
    }

    fn command(&mut self, depth: u32, on_failure: OnFailure) -> String {
        if depth < 2 && self.random.u8(..4) == 0 {
            return self.compound(depth + 1, on_failure);
        }

        let form = match self.random.u8(..14) {
            0 => "stub N S 'a | b;' \"$v\"",
            1 if self.has_lines => "stub N S ${LINENO-} \"two\nlines\" $(echo one\necho two)",
            9 if self.has_lines => "echo ${LINENO-} $v $w >>note.N",
            12 | 13 if self.has_lines => self.pick(&["stub N S <<END", "stub N S <<-'END' >out.N"]),
            // Under -e, dblock cannot observe such a step in a subshell, and --check says so.
            1 if !self.has_errexit => "stub N S $?",
            2 | 3 => "stub N S >out.N",
            4 => "stub N S 2>&1",
            5 => "v=N stub N S 9>>nine.N </dev/null",
            6 => self.pick(&["stub N S 2>>error.N <absent", "absent 2>>error.N"]),
            7 | 8 if self.has_library => "task N S",
            9 => "echo $? $v $w >>note.N",
            10 => "v=N",
            11 => "for s in 4 \"${i:-S}\"; do stub N \"$s\" && break; done",
            _ => "stub N S",
        };
        self.fill_in(form, on_failure)
    }

    fn compound(&mut self, depth: u32, on_failure: OnFailure) -> String {
        match self.random.u8(..8) {
            0 => format!("( {} )", self.list(depth, on_failure)),
            1 => format!("{{ {}; }}", self.list(depth, on_failure)),
            2 => format!("{{ {}; }} >>grouped", self.list(depth, on_failure)),
            3 => format!(
                "for i in 3 0; do {}; done",
                self.list(depth, on_failure.hidden())
            ),
            4 => format!("case a in a) {};; esac", self.list(depth, on_failure)),
            5 => {
                let writer = self.stub(on_failure.hidden());
                format!("nice sh -c '{writer} | {}'", self.stub(on_failure))
            }
            6 => format!("{{ {}; }}", self.loop_of_two_tries(on_failure.hidden())),
            _ => {
                let condition = self.and_or(depth, on_failure.unless_ignored(OnFailure::Decision));
                let body = self.list(depth, on_failure);
                let other = self.stub(on_failure);
                format!("if {condition}; then {body}; else {other}; fi")
            }
        }
    }

    fn loop_of_two_tries(&mut self, on_failure: OnFailure) -> String {
        match self.pick(&["until", "while !", "while", "$?"]) {
            "$?" => {
                let first = self.fill_in("stub N 4", OnFailure::Ignore);
                let retry = self.fill_in("stub N \"${t:-S}\"", on_failure);
                format!(
                    "t=4; {first}; while [ $? -ne 0 ]; do {retry} | cat; [ -z \"$t\" ] || {{ t=; ! :; }}; done"
                )
            }
            "while" => {
                let writer = self.stub(on_failure);
                let reader = self.fill_in("stub N \"$t\"", OnFailure::Ignore);
                format!("t=0; while {writer} | {reader}; do t=4; done")
            }
            keyword => {
                let writer = self.fill_in("stub N \"${t:-S}\"", on_failure);
                let reader = self.fill_in("stub N \"${t:-0}\"", OnFailure::Ignore);
                format!("t=4; {keyword} {writer} | {reader}; do t=; done")
            }
        }
    }

    fn stub(&mut self, on_failure: OnFailure) -> String {
        self.fill_in("stub N S", on_failure)
    }

    fn fill_in(&mut self, form: &str, on_failure: OnFailure) -> String {
        self.commands += 1;
        if on_failure == OnFailure::Nothing {
            self.unhandled.push(self.commands);
        }

        // Most scripts should depend on a single failure.
        let odds = if on_failure == OnFailure::Nothing {
            5
        } else {
            2
        };
        let has_failed = self.random.u8(..odds) == 0;
        let status = if has_failed { FAILED } else { "0" };
        // The `N` of `END` or `LINENO` is no placeholder.
        let fill = |piece: &str| match piece.split_at(1) {
            ("N", rest) => format!("{}{rest}", self.commands),
            ("S", rest) => format!("{status}{rest}"),
            _ => piece.to_owned(),
        };
        form.split_inclusive([' ', '.', '=', '-'])
            .map(fill)
            .collect()
    }
}

/// Breaks a script at random spaces, adds comments, and writes the bodies of its here-documents.
fn spread_over_lines(script: &str, random: &mut Rng) -> String {
    const BEFORE_COMMAND: &str = "| && || & { ( a) do else if then until while";

    let mut text = "# a script of several lines\n".to_owned();
    let mut bodies = String::new();
    let mut is_quoted = false;
    for word in script.split(' ') {
        is_quoted ^= word.matches('\'').count() % 2 == 1;
        bodies += match word {
            _ if word.starts_with("<<END") => "it's $v\\\n# $(echo ${LINENO-})\n END\nEND\n",
            _ if word.starts_with("<<-") => "\tfi \"$v\\\n\tEND\n",
            _ => "",
        };

        let ends_command = word.ends_with(';') && !word.ends_with(";;");
        let may_end_line = word.ends_with(';') || BEFORE_COMMAND.split(' ').any(|it| it == word);
        if may_end_line && random.u8(..4) > 0 {
            let keeps_word = !ends_command || random.u8(..4) == 0;
            text += if keeps_word {
                word
            } else {
                &word[..word.len() - 1]
            };
            text += match random.u8(..10) {
                0 | 1 if !is_quoted => " # it's a \"comment \\",
                2 => " \\\n  # --option",
                3 => " \\\n",
                _ => "",
            };
            text.push('\n');
            if !is_quoted {
                text += &std::mem::take(&mut bodies);
            }
            text += ["", "  ", "\n\t"][random.usize(..3)];
        } else {
            text += word;
            text += match random.u8(..24) {
                0 => " \\\n  ",
                1 => "\\\n ",
                _ => " ",
            };
        }
    }
    format!("{text}\n{bodies}")
}

/// Puts comments and continuations between any two words, wherever the script still parses.
fn scatter_comments(mut script: String, shell: &str, random: &mut Rng) -> String {
    const FILLERS: [&str; 6] = [
        " \\\n# --option\n",
        " \\\n\t\\\n  # --option \\\n",
        " # comment\n",
        " \\\n\n",
        " \\\n",
        "\\\n ",
    ];

    for _ in 0..12 {
        let spaces: Vec<_> = script.match_indices(' ').map(|(at, _)| at).collect();
        let at = spaces[random.usize(..spaces.len())];
        let mut changed = script.clone();
        changed.replace_range(at..=at, FILLERS[random.usize(..FILLERS.len())]);
        if parses(shell, &changed) {
            script = changed;
        }
    }
    script
}

fn parses(shell: &str, script: &str) -> bool {
    let words: Vec<_> = shell.split(' ').chain(["-n", "-c", script]).collect();
    let output = Command::new(words[0]).args(&words[1..]).output();
    output.expect(shell).status.success()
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

/// Returns whether a command has logged a failure, or the shell could not start it.
fn has_failed(command: u32, effects: &Effects) -> bool {
    let lines = |name| {
        effects
            .get(&format!("{name}.{command}"))
            .into_iter()
            .flatten()
    };
    lines("status").any(|status| status == FAILED) || lines("error").next().is_some()
}

fn seed_count() -> u64 {
    std::env::var("DBLOCK_TEST_SCRIPTS").map_or(SEEDS, |it| it.parse().expect("a count"))
}

/// No stub exits with 2, but to accept it brings in the wrappers of redirections.
const ACCEPT_2: &str = "--success-exit 2";

fn assert_same_effects_and_right_verdicts(shell: &str) {
    let seeds = seed_count();
    let host = Host::with_programs(&[("stub", STUB), ("library", LIBRARY)]);

    let (mut hidden_failures, mut handled_failures) = (0, 0);
    for seed in 0..seeds {
        let Script { text, unhandled } = Generator::script(seed);
        let case = format!("seed {seed}: {shell} -c {text}");
        // Without a schedule, dblock observes nothing, but still waits for the background.
        let (own_status, _, expected) = run(&host, &format!("plain-{seed}"), "", shell, &text);
        // In dash, a failed redirection exits with 2.
        let accepts_2 = seed % 2 == 0 && !text.contains("<absent");
        let accepted = if accepts_2 { ACCEPT_2 } else { "" };
        let options = format!("{NIGHTLY} {accepted}");
        let (status, message, effects) = run(&host, &format!("job-{seed}"), &options, shell, &text);
        assert_eq!(effects, expected, "{case}");

        let hides_failure = own_status == 0 && unhandled.iter().any(|&it| has_failed(it, &effects));
        if hides_failure {
            assert_ne!(status, 0, "{case}");
            assert!(
                message.ends_with(&format!("exited with {status}")),
                "{case}: {message}"
            );
            hidden_failures += 1;
        } else {
            assert_eq!((status, &*message), (own_status, ""), "{case}");
            if status == 0 && (1..100).any(|command| has_failed(command, &effects)) {
                handled_failures += 1;
            }
        }
    }
    for count in [hidden_failures, handled_failures] {
        assert!(
            count > seeds / 10,
            "{hidden_failures} scripts hid a failure, and {handled_failures} dealt with one"
        );
    }
}

#[test]
fn random_scripts_keep_their_effects_and_get_their_verdict_under_dash() {
    assert_same_effects_and_right_verdicts(SHELLS[0]);
}

#[test]
fn random_scripts_keep_their_effects_and_get_their_verdict_under_bash() {
    assert_same_effects_and_right_verdicts(SHELLS[1]);
}

#[test]
fn random_scripts_keep_their_effects_and_get_their_verdict_under_busybox() {
    assert_same_effects_and_right_verdicts(SHELLS[2]);
}

#[test]
fn random_scripts_with_comments_between_any_words_still_parse() {
    // These only print the script that they are given.
    let print = r#"printf %s "$2""#;
    let host = Host::with_programs(&[("ash", print), ("bash", print)]);

    let seeds = seed_count();
    let mut rewritten = 0;
    for seed in 0..seeds {
        let mut random = Rng::with_seed(seed);
        let shell = SHELLS[random.usize(..SHELLS.len())];
        let script = scatter_comments(Generator::script(seed).text, shell, &mut random);
        assert!(parses(shell, &script), "seed {seed}: {shell} -c {script}");

        let printer = if shell == "bash" { "./bash" } else { "./ash" };
        let accepted = if random.bool() { ACCEPT_2 } else { "" };
        let output = host
            .run(&format!("{NIGHTLY} {accepted}"), printer, &script)
            .code(0);
        let wrapped = output.text();
        assert!(parses(shell, wrapped), "seed {seed}: {shell} -c {wrapped}");
        rewritten += u64::from(wrapped.contains("/proc/"));
    }
    assert!(rewritten > seeds / 3, "{rewritten} scripts were rewritten");
}
