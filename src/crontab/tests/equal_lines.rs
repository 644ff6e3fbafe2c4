//! What a conversion does with a line that the crontab has several times, as for a pool of workers.

use super::install::{installed, proposals};
use super::*;

const WORKER: &str = "* * * * * php /srv/moodle/admin/cli/adhoc_task.php --execute\n";

fn placements(text: &str) -> Vec<Placement> {
    proposals(text).iter().map(|it| it.placement).collect()
}

fn keys_in(text: &str) -> Vec<String> {
    let table = Table::read(text, None, &FakeHost).expect(text);
    let jobs = expected_jobs(&table).expect(text);
    jobs.iter().map(|job| job.key.to_string()).collect()
}

fn warnings_of_filter(text: &str) -> Vec<LineNote> {
    let mut edit = converted(text, None).expect(text);
    assert_eq!(edit.undecided, []);
    edit.notes.retain(|note| note.text.contains("equal lines"));
    edit.notes
}

#[test]
fn equal_lines_stay_as_they_are_until_somebody_decides() {
    let pool = WORKER.repeat(3);
    assert_eq!(placements(&pool), [Placement::Undecided; 3]);
    assert_eq!(installed(&pool, None), pool);

    let one_job = installed(&pool, Some(Placement::OneHost));
    assert_eq!(one_job, installed(WORKER, None).repeat(3));
    assert_eq!(installed(&one_job, None), one_job);
}

#[test]
fn a_copy_of_a_line_that_is_converted_or_named_is_undecided_too() {
    for first in [
        installed(WORKER, None),
        format!("# dblock: --key worker\n{WORKER}"),
    ] {
        let text = format!("{first}{WORKER}");
        assert_eq!(
            placements(&text),
            [Placement::OneHost, Placement::Undecided]
        );
        assert_eq!(warnings_of_filter(&text).len(), 1, "{text}");
    }
}

#[test]
fn lines_with_other_times_or_variables_are_not_equal() {
    for text in [
        "0 2 * * * /opt/sync\n0 14 * * * /opt/sync\n",
        "0 2 * * * /opt/sync\nSHOP=b\n0 2 * * * /opt/sync\n",
    ] {
        assert_eq!(placements(text), [Placement::OneHost; 2]);
        assert_eq!(warnings_of_filter(text), []);
    }
}

#[test]
fn the_requested_comments_keep_the_workers_apart_or_make_them_one_job() {
    for (second, keys) in [("b", &["a", "b"][..]), ("a", &["a"])] {
        let text = format!("# dblock: --key a\n{WORKER}# dblock: --key {second}\n{WORKER}");
        assert_eq!(keys_in(&installed(&text, None)), keys);
        assert_eq!(keys_in(&converted(&text, None).expect(&text).text), keys);
        assert_eq!(warnings_of_filter(&text), []);
    }
}

#[test]
fn the_question_about_equal_dispatchers_mentions_both_doubts() {
    let text = "* * * * * php artisan schedule:run\n".repeat(2);
    let proposal = proposals(&text).remove(0);

    let request = proposal.request_for_comment().expect("a request");
    for said in [request, &proposal.reasons.concat()] {
        assert!(said.contains("2 equal lines"), "{said}");
        assert!(said.contains("--shared --timeout 1h"), "{said}");
    }
}

#[test]
fn the_filter_warns_once_of_the_equal_lines_that_it_locks() {
    let pool = WORKER.repeat(3);
    assert_one_note(&warnings_of_filter(&pool), "one of 3 equal lines", &pool);

    let locked = converted(&pool, None).expect(&pool).text;
    assert_eq!(warnings_of_filter(&locked), []);
    assert_eq!(warnings_of_filter(&"@daily logrotate x\n".repeat(2)), []);
}
