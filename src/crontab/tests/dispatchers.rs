//! What a conversion asks and writes for the scheduler of a framework.

use super::install::{installed, proposals};
use super::*;

const LARAVEL: &str = "* * * * * cd /srv/app && php artisan schedule:run >> /dev/null 2>&1\n";
const MAGENTO: &str = "* * * * * php /srv/shop/bin/magento cron:run\n";
const START: &str = "* * * * * dblock run --every '* * * * *'";

#[track_caller]
fn assert_passes_the_check(text: &str) {
    let table = Table::read(text, None, &FakeHost).expect(text);
    assert_eq!(find_mistakes(&table, &FakeHost), [], "{text}");
    assert_eq!(review(&table, &FakeHost), [], "{text}");
    assert_eq!(collect_advice(&table, &FakeHost), [], "{text}");
}

#[test]
fn one_host_writes_the_entry_that_was_shown_under_the_key_of_earlier_versions() {
    for (line, options, job) in [
        (
            LARAVEL,
            "--key artisan-schedule-run.1a86 --shared --timeout 1h",
            "/bin/sh -c 'cd /srv/app && php artisan schedule:run >> /dev/null 2>&1'",
        ),
        (
            MAGENTO,
            "--key magento-cron-run.0f15 --leftovers leave --shared --timeout 1h",
            "php /srv/shop/bin/magento cron:run",
        ),
    ] {
        let entry = format!("{START} {options} -- {job}");
        assert_eq!(proposals(line)[0].line_instead.as_ref(), Some(&entry));

        let text = installed(line, Some(Placement::OneHost));
        assert_eq!(text, format!("# dblock: {options}\n{entry}\n"));
        assert_passes_the_check(&text);

        let table = Table::read(&text, None, &FakeHost).expect(&text);
        let undone = undo(&table).expect(&text).text;
        assert_eq!(undone, format!("# dblock: {options}\n{line}"));
    }
}

#[test]
fn no_dispatcher_gets_a_timeout_without_being_asked_whatever_else_is_in_doubt() {
    for command in [
        "php artisan schedule:run",
        "php artisan schedule:run | grep -v Running",
        "php artisan schedule:run >>/var/log/$(hostname)",
        "test -f artisan && php artisan schedule:run",
        "cd /srv/releases/20270105120000 && php artisan schedule:run",
    ] {
        let line = format!("* * * * * {command}\n");
        assert_eq!(installed(&line, None), line);

        let proposal = proposals(&line).remove(0);
        let reasons = proposal.reasons.concat();
        for words in ["onOneServer", "stopped after that timeout"] {
            assert!(reasons.contains(words), "{reasons}");
        }

        // The comment that dblock asks for does what the answer does.
        let request = proposal.request_for_comment().expect(command);
        let mut quoted = request.split('\'');
        let comment = quoted.find(|text| text.contains("--key")).expect(request);
        assert_eq!(
            installed(&format!("{comment}\n{line}"), None),
            installed(&line, Some(Placement::OneHost))
        );
    }
}

#[test]
fn a_dispatcher_whose_key_would_have_a_secret_is_asked_for_the_whole_comment() {
    let line = "* * * * * php /srv/cron.php?secret_key_base=hunter schedule:run\n";
    let mut proposal = proposals(line).remove(0);
    proposal.apply_answer(true);

    let request = proposal.request_for_comment().expect("a request");
    assert!(
        request.contains("--key NAME --shared --timeout 1h'"),
        "{request}"
    );
    assert!(!request.contains("hunter"), "{request}");
}

#[test]
fn of_the_stored_answers_of_0_5_0_only_every_host_still_counts() {
    let proposal = proposals(LARAVEL).remove(0);
    let (old, new) = (2_639_523, proposal.checksum);

    assert_eq!(proposal.stored_answer(&[old], &[]), None);
    assert_eq!(proposal.stored_answer(&[], &[old]), Some(false));
    assert_eq!(proposal.stored_answer(&[new], &[old]), Some(true));
    assert_eq!(proposal.stored_answer(&[old], &[new]), Some(false));
}

#[test]
fn the_filter_locks_a_dispatcher_as_before_and_suggests_the_entry() {
    let edit = converted(MAGENTO, None).expect(MAGENTO);
    let job = "php /srv/shop/bin/magento cron:run";
    assert_eq!(
        edit.text,
        format!("{START} --key magento-cron-run-e8d0 -- {job}\n")
    );
    assert_eq!(edit.undecided, []);

    let entry = proposals(MAGENTO).remove(0).line_instead.expect("a line");
    assert!(edit.notes.iter().any(|note| note.text.ends_with(&entry)));
}

#[test]
fn entries_and_comments_that_put_a_dispatcher_into_the_background_stay_valid() {
    let comment = "# dblock: --key app.1a2b --leftovers leave\n";
    let entry = format!(
        "{START} --key app.1a2b --leftovers leave -- /bin/sh -c 'php artisan schedule:run &'\n"
    );
    let text = format!("{comment}{entry}");
    assert_eq!(installed(&text, None), text);
    assert_passes_the_check(&text);
    assert_passes_the_check(&entry.replace("app.1a2b", "app-1a2b"));

    let undone = format!("{comment}* * * * * php artisan schedule:run &\n");
    assert_eq!(installed(&undone, None), text);
}

#[test]
fn the_check_accepts_a_shared_entry_with_a_long_ttl_but_none_without_a_timeout() {
    let entry = |options| format!("{START} --key app-1a2b {options} -- php artisan schedule:run\n");
    assert_passes_the_check(&entry("--shared --timeout 1h --ttl 10m"));

    let text = entry("--shared");
    let table = Table::read(&text, None, &FakeHost).expect(&text);
    assert_one_note(&find_mistakes(&table, &FakeHost), "--timeout", &text);
}
