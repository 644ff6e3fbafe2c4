//! The entries to write instead, for two jobs in any two places of a command, as a real shell runs them.

use std::process::Command;

use super::*;
use crate::crontab::read::shell::tokens;

/// Each `@` stands for a job. None of these says that its failure is to be ignored.
const PLACES: &str = "
    @
    @; date
    @ | logger
    @ || logger failed
    ( @ || logger failed )
    @ || exit 1
    @ && curl u
    @ && { curl u || { date; curl u; }; }
    @ & wait $!
    { @; date; } | logger
    for d in a b; do @ $d; done";

/// Each `@` stands for a job whose output the command uses.
const SUBSTITUTIONS: &str = r#"
    out=$(@)
    out=$(@) || echo failed
    out=`@` || exit 1
    out=$(@); logger "$out"
    out="result: $(@)"; s=$?; echo "$out"; exit $s
    out=$(@ | logger)
    out=$(@; date)
    out=$(@) day=$(date)
    out=$(echo "$(@)")
    ( out=$(@) ); date
    export out=$(@)
    logger "$(@)""#;

/// In each of these, a request decides whether the job at `@` runs, as one that asks for the host's role does.
const CHECKS: &str = "
    wget -qO- u && @
    wget -qO- u || exit; @
    set -e; wget -qO- u; @
    /opt/first && wget -qO- u && @
    /opt/first && wget -qO- u || exit 0; @
    /opt/first && wget -qO- u || { logger standby; exit 1; }; @
    set -e; /opt/first && wget -qO- u; @
    (/opt/first && wget -qO- u) && @
    (/opt/first; wget -qO- u) && @
    { /opt/first && wget -qO- u; } && @
    set -o pipefail; (/opt/first && wget -qO- u) | logger && @
    /opt/first && wget -qO- u; ok=$?; [ $ok = 0 ] || exit $ok; @
    /opt/first && wget -qO- u || exit; case $day in 6|7) ;; *) @;; esac
    wget -qO- u | logger && exit; @
    ! wget -qO- u | logger && @
    (wget -qO- u; date) && exit; @
    bash -c '/opt/first && wget -qO- u' && @
    bash -c '/opt/first; wget -qO- u' || exit; @";

/// The stand-ins for the programs print their names, and fail if `$failing` names them. In the last
/// round of a loop they succeed, because any loop has the status of that one.
const STAND_INS: &str = r#"
    exec 3>&1
    stand_in() { printf '%s ' "$1" >&3; [ "$1" != "$failing" ] || [ "$2" = b ]; }
    for name in first second curl date logger wget; do eval "$name() { stand_in $name \$1; }"; done"#;

/// What a script has done: the programs that it has called, and whether it has succeeded.
struct Run {
    programs: Vec<String>,
    has_succeeded: bool,
}

impl Run {
    fn has_called(&self, program: &str) -> bool {
        self.programs.iter().any(|it| it == program)
    }
}

/// `set -a` passes the stand-ins on to inner shells.
fn run(script: &str, failing: &str) -> Run {
    let script = format!(
        "set -a; failing={failing}{STAND_INS}\n{}",
        script.replace("/opt/", "")
    );
    #[expect(clippy::disallowed_methods, reason = "the test needs a shell")]
    let output = Command::new("bash").args(["-c", &script]).output();
    let output = output.expect("a shell");
    let names = String::from_utf8(output.stdout).expect("names");
    let mut programs = Vec::from_iter(names.split_whitespace().map(str::to_owned));
    // The commands of a pipe run side by side.
    programs.sort();
    Run {
        programs,
        has_succeeded: output.status.success(),
    }
}

/// Returns a script that does what dblock does with an entry.
fn script_of(entry: &str) -> String {
    let words = Vec::from_iter(tokens(entry).expect(entry).into_iter().map(|it| it.text));
    let value_of = |option: &str| Some(&words[words.iter().position(|it| it == option)? + 1]);
    let mut script = value_of("-c").expect(entry).clone();
    if entry.contains("-o pipefail") {
        script = format!("set -o pipefail; {script}");
    }
    match value_of("--on-success") {
        Some(hook) => format!("({script}); s=$?; [ $s = 0 ] && {hook}; exit $s"),
        None => script,
    }
}

fn commands() -> Vec<String> {
    let places = || PLACES.trim().lines().map(str::trim);
    let mut commands = Vec::new();
    for start in ["", "set -e; "] {
        for first in places().map(|it| it.replace('@', "/opt/first")) {
            let seconds = places().map(|it| it.replace('@', "/opt/second"));
            commands.extend(seconds.map(|second| format!("{start}{first}; {second}")));
        }
    }
    commands
}

fn advice_on_status(command: &str) -> Option<Advice> {
    let advice = advice_for(&converted_entry(command));
    advice.into_iter().rfind(|it| !is_on_host_check(it))
}

#[test]
fn a_command_without_a_remark_and_an_entry_to_write_instead_tell_the_truth() {
    let mut new_entries = 0;
    for command in commands() {
        let script = match advice_on_status(&command) {
            None => command.clone(),
            Some(Advice { entry: None, .. }) => continue,
            Some(Advice {
                entry: Some(entry), ..
            }) => script_of(&entry),
        };
        new_entries += usize::from(script != command);
        let good_run = run(&script, "none");
        assert!(good_run.has_succeeded, "{script}");
        assert_eq!(
            good_run.programs,
            run(&command, "none").programs,
            "{script}"
        );
        assert!(run(&script, "curl").has_succeeded, "{script}");
        assert!(!run(&script, "first").has_succeeded, "{script}");
        assert!(!run(&script, "second").has_succeeded, "{script}");
        // A pipe under `set -e` is the one exception, which the remark states.
        let starts_second = |script| run(script, "first").has_called("second");
        if !(command.starts_with("set -e") && command.contains("| logger;")) {
            assert_eq!(starts_second(&script), starts_second(&command), "{script}");
        }
    }
    assert!(new_entries >= 50, "only {new_entries} new entries");
}

#[test]
fn an_entry_to_write_instead_hides_no_job_in_a_substitution_without_saying_so() {
    let lines = |text: &'static str| text.trim().lines().map(str::trim);
    let (mut true_entries, mut stated_conditions) = (0, 0);
    for first in lines(PLACES).map(|it| it.replace('@', "/opt/first")) {
        for second in lines(SUBSTITUTIONS).map(|it| it.replace('@', "/opt/second")) {
            for command in [format!("{first}; {second}"), format!("{second}; {first}")] {
                let Some(advice) = advice_on_status(&command) else {
                    continue;
                };
                let Some(entry) = advice.entry else { continue };
                let remark = advice.note.text;
                let is_stated = remark.contains("a failure of second may still count as a success");
                let is_hidden = run(&script_of(&entry), "second").has_succeeded;
                assert_eq!(is_stated, is_hidden, "{remark} {entry}");
                stated_conditions += usize::from(is_stated);
                true_entries += usize::from(!is_stated);
            }
        }
    }
    assert!(true_entries >= 10, "only {true_entries} true entries");
    assert!(
        stated_conditions >= 10,
        "only {stated_conditions} conditions"
    );
}

#[test]
fn an_entry_to_write_instead_never_starts_a_job_that_a_failed_check_skips() {
    let lines = |text: &'static str| text.trim().lines().map(str::trim);
    let mut new_entries = 0;
    for check in lines(CHECKS) {
        for job in lines(PLACES).chain(["@; curl u/$?", "out=$(@)"]) {
            let command = check.replace('@', &job.replace('@', "/opt/second"));
            assert!(!run(&command, "wget").has_called("second"), "{command}");
            let advice = advice_on_status(&command);
            let Some(entry) = advice.and_then(|it| it.entry) else {
                continue;
            };
            let script = script_of(&entry);
            assert_eq!(
                run(&script, "none").programs,
                run(&command, "none").programs,
                "{entry}"
            );
            assert!(!run(&script, "wget").has_called("second"), "{entry}");
            new_entries += 1;
        }
    }
    assert!(new_entries >= 10, "only {new_entries} new entries");
}
