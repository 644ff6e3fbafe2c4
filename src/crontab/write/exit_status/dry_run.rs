//! Finds out whether a script acts on its job's failure, by playing it through.
//!
//! A script can keep a status in too many ways to recognize each of them. So this compares a run in which
//! the job fails with one in which it succeeds. It starts no program: all others are taken to succeed.
//! For a test whose result it cannot know, it tries both answers.

mod arithmetic;
mod comparison;
mod shell;
mod values;

use std::collections::BTreeSet;

use self::shell::{End, Outcome, Premises, play};
use crate::crontab::read::shell::ShellToken;
use crate::crontab::read::syntax::{AndOr, span_of};

/// The statuses with which the job fails. The second is for `[ $? -le 1 ]`, and has no meaning that a script
/// might single out.
const FAILURES: [i64; 2] = [1, 113];

/// Each program takes dry runs of its own, so a script with very many must not be tried to its end.
pub(super) const PROGRAMS_MAX: usize = 8;

/// The rounds of a loop in which the job fails.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rounds {
    All,
    /// In a loop that repeats the job only until it succeeds, this is the same as `All`.
    First,
}

/// Returns whether the failure of the pipeline at the beginning of `job` decides the status of its shell. That
/// is the shell of the whole `script`, unless the job stands in parentheses or in a pipe.
pub(super) fn failure_counts(script: &[AndOr<'_>], job: &[ShellToken], rounds: Rounds) -> bool {
    counts_at(End::ShellOfJob, script, job, rounds)
}

/// The same for the status right after a `list` of the script that has the job.
pub(super) fn failure_counts_after(
    list: &[AndOr<'_>],
    script: &[AndOr<'_>],
    job: &[ShellToken],
) -> bool {
    list.last().is_some_and(|last| {
        let end = End::Command(span_of(last.tokens).end);
        counts_at(end, script, job, Rounds::All)
    })
}

/// What the failure of one program does to a whole script.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Effect {
    /// The script succeeds, with no sign that this is meant.
    Hidden,
    /// It succeeds, but the program decides about other work, as a check does.
    LikeCheck,
    /// It succeeds, because the failure is ignored on purpose or the program is repeated.
    Meant,
    /// It skips other work, and fails.
    FailsAtOnce,
    /// It does all other work, and then fails.
    FailsAtEnd,
}

/// Returns the effect of a failure of the pipeline at the beginning of `job`. It is hidden only if it is so for
/// each status, and for each answer of the unknown tests.
pub(super) fn effect_of_failure(script: &[AndOr<'_>], job: &[ShellToken]) -> Effect {
    let mut effects = Vec::new();
    for without_failure in good_runs(End::Script, job) {
        let good_run = play(script, without_failure);
        if good_run.status == 0 && good_run.calls > 0 {
            let runs = FAILURES.map(|it| play(script, without_failure.failing(it, usize::MAX)));
            effects.extend(runs.iter().map(|bad_run| effect(&good_run, bad_run)));
        }
    }
    effects.into_iter().max().unwrap_or(Effect::Meant)
}

/// Returns whether that effect is a failure of the whole script.
pub(super) fn failure_fails_script(script: &[AndOr<'_>], job: &[ShellToken]) -> bool {
    effect_of_failure(script, job) >= Effect::FailsAtOnce
}

/// Returns whether that failure fails the whole script even if the later rounds of a loop succeed.
pub(super) fn failure_of_any_round_fails_script(script: &[AndOr<'_>], job: &[ShellToken]) -> bool {
    failure_fails_script(script, job) && !only_last_round_counts(script, job)
}

/// Returns whether the script may succeed after that failure without meaning to, even if a test of the job's
/// output fails too.
pub(super) fn failure_gets_lost(script: &[AndOr<'_>], job: &[ShellToken]) -> bool {
    let is_always_lost = effect_of_failure(script, job) < Effect::Meant
        && (bad_runs(script, job, usize::MAX).iter()).all(|run| run.status == 0);
    is_always_lost || only_last_round_counts(script, job)
}

fn only_last_round_counts(script: &[AndOr<'_>], job: &[ShellToken]) -> bool {
    failure_counts(script, job, Rounds::All) && !failure_counts(script, job, Rounds::First)
}

/// Returns the offsets and the programs of the other commands that run if the pipeline at the beginning of `job` fails
/// in these rounds.
pub(super) fn commands_that_run(
    script: &[AndOr<'_>],
    job: &[ShellToken],
    failing: Option<Rounds>,
) -> Vec<(usize, String)> {
    let failing_calls = match failing {
        None => 0,
        Some(Rounds::First) => 1,
        Some(Rounds::All) => usize::MAX,
    };
    let runs = bad_runs(script, job, failing_calls);
    Vec::from_iter(runs.into_iter().flat_map(|run| run.commands))
}

/// Returns those of them that run only if it fails, other than those that just pass its status on.
pub(super) fn reactions_to_failure(
    script: &[AndOr<'_>],
    job: &[ShellToken],
) -> Vec<(usize, String)> {
    let in_good_run = commands_that_run(script, job, None);
    let mut commands = commands_that_run(script, job, Some(Rounds::All));
    commands.retain(|it| !in_good_run.contains(it) && it.1 != "exit");
    commands
}

/// Returns where the pipelines begin that the shell reaches only if that at the beginning of `job` succeeds.
pub(super) fn skipped_by_failure(script: &[AndOr<'_>], job: &[ShellToken]) -> Vec<usize> {
    let runs = bad_runs(script, job, 0)
        .into_iter()
        .zip(bad_runs(script, job, usize::MAX));
    Vec::from_iter(runs.flat_map(|(good_run, bad_run)| &good_run.reached - &bad_run.reached))
}

/// What a script leaves out for one answer of a check, compared with a successful run for the other answer.
pub(super) struct Skip {
    /// Whether that answer is a failure.
    pub is_after_failure: bool,
    /// Whether the script still succeeds.
    pub succeeds: bool,
    /// Where the pipelines begin that it leaves out.
    pub left_out: BTreeSet<usize>,
    /// Where those begin that run for both answers.
    pub common: BTreeSet<usize>,
    /// Where those begin that run only for this answer.
    pub added: BTreeSet<usize>,
}

/// Returns that for each answer of the pipeline at the beginning of `check`, and of the unknown tests.
pub(super) fn skips(script: &[AndOr<'_>], check: &[ShellToken]) -> Vec<Skip> {
    let skip = |run: &Outcome, other: &Outcome, is_after_failure| {
        (other.status == 0).then(|| Skip {
            is_after_failure,
            succeeds: run.status == 0,
            left_out: &other.reached - &run.reached,
            common: &other.reached & &run.reached,
            added: &run.reached - &other.reached,
        })
    };
    let runs = (bad_runs(script, check, 0).into_iter()).zip(bad_runs(script, check, usize::MAX));
    let skips = runs.flat_map(|(yes, no)| [skip(&no, &yes, true), skip(&yes, &no, false)]);
    Vec::from_iter(skips.flatten())
}

/// Returns whether the script succeeds after a failure of that pipeline, with work or a request that it otherwise
/// leaves out.
pub(super) fn failure_chooses_other_work(script: &[AndOr<'_>], job: &[ShellToken]) -> bool {
    let mut runs = bad_runs(script, job, 0)
        .into_iter()
        .zip(bad_runs(script, job, 1));
    runs.any(|(good_run, bad_run)| {
        bad_run.status == 0
            && (starts_work(&good_run, &bad_run) || has_own_message(&good_run, &bad_run))
    })
}

/// Returns whether one answer of the pipeline at the beginning of `test` skips work, and fails the script.
pub(super) fn fails_without_work(script: &[AndOr<'_>], test: &[ShellToken]) -> bool {
    let fails_with_less = |run: &Outcome, other: &Outcome| {
        run.status != 0 && other.status == 0 && run.work.len() < other.work.len()
    };
    let mut runs = (bad_runs(script, test, 0).into_iter()).zip(bad_runs(script, test, usize::MAX));
    runs.any(|(yes, no)| fails_with_less(&yes, &no) || fails_with_less(&no, &yes))
}

/// Returns whether a trap for EXIT hides the failure of the pipeline at the beginning of `job`.
pub(super) fn is_lost_in_trap(script: &[AndOr<'_>], job: &[ShellToken]) -> bool {
    (bad_runs(script, job, usize::MAX).iter()).any(|run| run.has_lost_failure_in_trap)
}

fn bad_runs(script: &[AndOr<'_>], job: &[ShellToken], failing_calls: usize) -> [Outcome; 2] {
    good_runs(End::Script, job).map(|it| play(script, it.failing(FAILURES[0], failing_calls)))
}

fn effect(good_run: &Outcome, bad_run: &Outcome) -> Effect {
    let is_ignored =
        bad_run.chosen_exit.is_some() || bad_run.calls_of_true > good_run.calls_of_true;
    // A loop that repeats the job may never end, but its play does.
    let is_repeated = bad_run.calls > good_run.calls;
    match bad_run.status {
        // Even an `exit 0` in a trap is rather a habit than a decision about the job.
        0 if bad_run.has_lost_failure_in_trap => Effect::Hidden,
        0 if is_ignored || is_repeated => Effect::Meant,
        0 if is_like_check(good_run, bad_run) => Effect::LikeCheck,
        0 => Effect::Hidden,
        _ if bad_run.work.len() < good_run.work.len() => Effect::FailsAtOnce,
        _ => Effect::FailsAtEnd,
    }
}

/// A check decides about other work. Either its failure starts that work, or no message or variable tells of it.
fn is_like_check(good_run: &Outcome, bad_run: &Outcome) -> bool {
    let has_own_exit = bad_run.exit_with_variable.is_some()
        && bad_run.exit_with_variable != good_run.exit_with_variable;
    let is_silent = !has_own_message(good_run, bad_run) && !has_own_exit;
    starts_work(good_run, bad_run) || (bad_run.work != good_run.work && is_silent)
}

fn starts_work(good_run: &Outcome, bad_run: &Outcome) -> bool {
    bad_run.work.iter().any(|it| !good_run.work.contains(it))
}

fn has_own_message(good_run: &Outcome, bad_run: &Outcome) -> bool {
    (bad_run.messages.iter()).any(|it| !good_run.messages.contains(it))
}

fn counts_at(end: End, script: &[AndOr<'_>], job: &[ShellToken], rounds: Rounds) -> bool {
    is_certain(good_runs(end, job).map(|premises| compare_runs(script, premises, rounds)))
}

/// Returns the premises of two runs without a failure, one for each answer of the unknown tests.
fn good_runs(end: End, job: &[ShellToken]) -> [Premises; 2] {
    [true, false].map(|unknown_tests_pass| Premises {
        job_start: job[0].span.start,
        end,
        failure: 0,
        failing_calls: 0,
        unknown_tests_pass,
    })
}

/// A result must not depend on luck, as in `if [ $? != 0 ]; then [ -s LOG ] && mail ops <LOG; fi`.
fn is_certain(results: [Option<bool>; 2]) -> bool {
    results.contains(&Some(true)) && !results.contains(&Some(false))
}

/// Returns whether a failure counts, or `None` if these premises make even a good run fail.
fn compare_runs(script: &[AndOr<'_>], without_failure: Premises, rounds: Rounds) -> Option<bool> {
    let good_run = play(script, without_failure);
    let is_retry = good_run.calls == 1;
    let failing_calls = match rounds {
        Rounds::First if !is_retry => 1,
        _ => usize::MAX,
    };
    let counts = FAILURES.into_iter().any(|failure| {
        let bad_run = play(script, without_failure.failing(failure, failing_calls));
        let has_own_exit =
            bad_run.chosen_exit.is_some() && bad_run.chosen_exit != good_run.chosen_exit;
        has_own_exit || (good_run.status == 0 && bad_run.status != 0)
    });
    (counts || good_run.status == 0).then_some(counts)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::crontab::read::{errexit::mark_errexit, shell::tokens, syntax::parse};

    const BEGINNINGS: &str = "
        job; e=$?
        e=0; job || e=1
        e=0; job && e=0
        cd / && export e=1 && job && e=0
        e=0; { job || e=$((e + 2)); } 2>&1
        e=0; if ! job; then e=1; fi
        job; if [ $? = 0 ]; then other; e=$?; else other; fi
        e=0; for d in a b; do job || e=$?; done";

    const LATER_COMMANDS: &str = "
        other
        e=$?
        exit $e
        (exit $e)
        (exit $e) || other
        [ $e = 0 ] && other
        [ $e -eq 0 ] || exit 1
        [ $e = 0 ] || (other; exit 1)
        { other; exit $e; } | other
        case $e in 0) ;; *) false;; esac
        if [ $e != 0 ]; then other; exit $?; fi";

    /// Each `@` stands for a command.
    const PLACES_UNDER_ERREXIT: &str = "
        @; other
        @ && other
        @ || other
        other && @
        { @; other; }
        { @; } && other
        { @; other; } || false
        ( @ )
        ( @; other ) || exit 1
        other | { @; other; }
        if @; then other; fi
        if other; then @; fi
        for d in a b; do @; done
        set +e; @
        set +o errexit; set -o errexit; @
        (set +e); @
        set -- +e; @";

    const TRAPS: &str = "
        other
        other; exit
        other; exit $?
        s=$?; other; exit $s
        [ $? = 0 ] || exit 0
        other; exit $e
        -";

    const COMMANDS_AFTER_TRAP: &str = "
        job
        job; e=$?
        job || exit 1; other
        set -e; job; other
        (job); e=$?; exit $e
        job; e=$?; trap 0; exit $e";

    const WAYS_TO_WAIT: &str = "
        wait
        wait $p
        wait $q
        wait $p $q
        wait $q $p
        wait $p; wait $q
        wait $p && wait $q
        wait $!
        e=0; wait $p || e=$?; wait $q || e=$?; exit $e
        set -e; wait $p; other";

    /// Returns the status that each script has in a real shell.
    fn real_statuses(scripts: &[String], status_of_job: u8) -> Vec<String> {
        let mut all = vec![format!(
            "job() {{ return {status_of_job}; }}; other() {{ :; }}"
        )];
        all.extend(scripts.iter().map(|it| format!("({it}); echo $?")));
        #[expect(clippy::disallowed_methods, reason = "the test needs a shell")]
        let output = Command::new("sh").arg("-c").arg(all.join("\n")).output();
        let text = String::from_utf8(output.expect("a shell").stdout).expect("numbers");
        Vec::from_iter(text.lines().map(str::to_owned))
    }

    fn lines(text: &str) -> impl Iterator<Item = &str> + Clone {
        text.trim().lines().map(str::trim)
    }

    /// Each script has to succeed if its job does. `counts` predicts whether it fails if the job does.
    fn assert_agreement(scripts: &[String], counts: fn(&[AndOr<'_>], &[ShellToken]) -> bool) {
        assert_eq!(real_statuses(scripts, 0), vec!["0"; scripts.len()]);
        let after_failure = real_statuses(scripts, 1);
        for (at, script) in scripts.iter().enumerate() {
            let tokens = tokens(script).expect("tokens");
            let mut commands = parse(&tokens).expect("a list");
            mark_errexit(&mut commands, false);
            let is_job = |word: &ShellToken| ["!", "job"].contains(&&*word.text);
            let job = &tokens[tokens.iter().position(is_job).expect("a job")..];
            assert_eq!(counts(&commands, job), after_failure[at] != "0", "{script}");
        }
    }

    #[test]
    fn a_dry_run_agrees_with_a_real_shell() {
        let mut beginnings = lines(BEGINNINGS).cycle();
        let mut scripts = Vec::new();
        for second in lines(LATER_COMMANDS) {
            for (third, first) in lines(LATER_COMMANDS).zip(&mut beginnings) {
                scripts.push(format!("{first}; {second}; {third}"));
            }
        }
        assert_agreement(&scripts, |script, job| {
            failure_counts(script, job, Rounds::All)
        });
    }

    #[test]
    fn a_dry_run_agrees_with_a_real_shell_on_a_trap_for_exit() {
        let mut scripts = Vec::new();
        for handler in lines(TRAPS) {
            let with_trap = |commands| format!("e=0; trap '{handler}' EXIT; {commands}");
            scripts.extend(lines(COMMANDS_AFTER_TRAP).map(with_trap));
        }
        assert_agreement(&scripts, failure_fails_script);
    }

    #[test]
    fn a_dry_run_agrees_with_a_real_shell_on_wait() {
        let mut scripts = Vec::new();
        for start in ["job & p=$!; other & q=$!", "other & p=$!; job & q=$!"] {
            scripts.extend(lines(WAYS_TO_WAIT).map(|wait| format!("{start}; {wait}")));
        }
        assert_agreement(&scripts, failure_fails_script);
    }

    #[test]
    fn a_dry_run_agrees_with_a_real_shell_on_where_set_e_applies() {
        let mut scripts = Vec::new();
        for outer in lines(PLACES_UNDER_ERREXIT) {
            for inner in lines(PLACES_UNDER_ERREXIT) {
                let command = outer.replace('@', &inner.replace('@', "job"));
                scripts.push(format!("set -eu; {command}; other"));
            }
        }
        assert_agreement(&scripts, failure_fails_script);
    }
}
