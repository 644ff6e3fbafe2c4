//! The advice on a check with which one host can use up the run of all.

use super::*;

fn notes_on_checks(text: &str) -> Vec<LineNote> {
    let advice = advice_for(text).into_iter().filter(is_on_host_check);
    advice.map(|it| it.note).collect()
}

#[test]
fn two_patterns_count_as_a_check_of_the_host() {
    let table = r"
        ./check || exit 0; ./job                   => check seems to decide
        cd /srv; [ -f active ] || exit 0; ./job    => a test in the command seems to decide
        curl -fs db:8008/primary && ./job          => curl seems to decide
        if curl -f db/leader; then ./job; fi       => curl seems to decide
        curl -f db/sync-master-data && ./job       =>
        ./job && curl db/master                    =>
        ./job || exit 0; date                      =>
        ./prepare || exit; ./job                   =>
        (flock -n 9 || exit 0; ./job) 9>/l         =>
        [ $(date +\%u) = 7 ] || exit 0; ./job      =>";
    for (script, words) in cases(table) {
        let text = format!("{START}k -- sh -c '{}'", script.trim());
        assert_one_note(&notes_on_checks(&text), words, &text);
    }
}

#[test]
fn a_check_is_pointed_out_once_and_not_after_the_user_has_answered() {
    let with_test = converted_entry("test -f /active || exit 0; JOB");
    let table = Table::read(&with_test, None, &FakeHost).expect(&with_test);
    assert_one_note(&review(&table, &FakeHost), "checks a condition", &with_test);
    assert_eq!(notes_on_checks(&with_test), []);

    let key = with_test[START.len()..].split(' ').next().expect("a key");
    assert_eq!(
        notes_on_checks(&format!("# dblock: --key {key}\n{with_test}")),
        []
    );

    let by_hand = with_test.replace(key, "report");
    for text in [by_hand, converted_entry("./check || exit 0; JOB")] {
        let table = Table::read(&text, None, &FakeHost).expect(&text);
        assert_eq!(review(&table, &FakeHost), [], "{text}");
        assert_one_note(
            &notes_on_checks(&text),
            "remove dblock from the entry",
            &text,
        );
    }
}

#[test]
fn an_entry_that_would_run_more_often_without_dblock_is_not_advised_to_drop_it() {
    for options in ["--once", "--once-per 1d", "--every 02:00 --grace 6h"] {
        let text =
            format!("0 * * * * dblock run -k k {options} -- sh -c './check || exit 0; ./job'");
        assert_one_note(
            &notes_on_checks(&text),
            "may skip the job too; see HOST CHECKS",
            &text,
        );
    }
}

#[test]
fn the_advice_to_skip_a_converted_job_says_if_it_would_then_run_more_often() {
    for (start, would_run_more_often) in [
        ("0 * * * * dblock run --every 02:00 --grace 6h", true),
        ("0 2 * * * dblock run --every 7d", true),
        ("0 2 * * * dblock run --every 1d", false),
        ("0 2 * * * dblock run --every 02:00", false),
        ("@daily dblock run --every @daily", false),
        ("0 2 * * * dblock run --every '0 2 * * *; 0 9 * * 1'", false),
    ] {
        let text = format!("{start} --key job-6289 -- /bin/sh -c 'if ./check; then ./job; fi'\n");
        let notes = review(
            &Table::read(&text, None, &FakeHost).expect(&text),
            &FakeHost,
        );
        assert_one_note(&notes, "put '# dblock: skip' above the line", &text);
        let warns = notes[0].text.contains("correct its time fields");
        assert_eq!(warns, would_run_more_often, "{text}");
    }
}

#[test]
fn a_check_in_front_of_dblock_is_never_sent_under_the_lock() {
    let table = "
        if ./check; then RUN x; fi                 =>
        cd /srv && if ! ./standby; then RUN x; fi  =>
        if sh -c 'ip a | grep -q v'; then RUN x; fi =>
        if ip a | grep -q v; then RUN x; fi        => unless part of the command checks which host
        ./check && RUN x                           => unless part of the command checks which host
        ./check || exit 0; RUN x                   => unless part of the command checks which host
        if ./check; then RUN x | gzip; fi          => unless part of the command checks which host";
    for (command, words) in cases(table) {
        let text = format!("0 2 * * * {command}");
        let table = Table::read(&text, None, &FakeHost).expect(&text);
        assert_one_note(&find_mistakes(&table, &FakeHost), words, &text);
        assert_eq!(review(&table, &FakeHost), [], "{text}");
        assert_eq!(collect_advice(&table, &FakeHost), [], "{text}");
    }
}
