//! A `# dblock:` comment whose entry has been commented out.

use super::*;

#[test]
fn it_changes_no_locked_entry_and_fails_no_check() {
    let locked = converted_entry("JOB\n0 5 * * * JOB\n");
    for comment in ["skip", "--key other", "--tries 3"] {
        for entry in [
            "#0 3 * * * logrotate",
            "## */5 1-3 * jan mon x",
            "# @daily x",
        ] {
            let text = format!("# dblock: {comment}\n{entry}\n\n# Invoices\n{locked}");
            assert_eq!(converted(&text, None).expect(&text).text, text);
            let table = Table::read(&text, None, &FakeHost).expect(&text);
            assert!(!table.has_job_to_unlock());
            assert_eq!(find_mistakes(&table, &FakeHost), [], "{text}");
            assert_eq!(review(&table, &FakeHost), [], "{text}");
            let notes = Vec::from_iter(advice_for(&text).into_iter().map(|it| it.note));
            assert_one_note(&notes, "commented-out entry", &text);
        }
    }
}

#[test]
fn it_still_applies_to_an_entry_without_a_lock() {
    let convert = |comment| {
        let text = format!("# dblock: {comment}\n#0 1 * * * /opt/job\n0 2 * * * /opt/job\n");
        converted(&text, None).expect(&text)
    };
    let skipped = convert("skip");
    assert!(!skipped.text.contains("dblock run"));
    assert_one_note(&skipped.notes, "commented-out entry", &skipped.text);
    assert!(
        convert("--key a --tries 3")
            .text
            .ends_with("--key a --tries 3 -- /opt/job\n")
    );
}

#[test]
fn a_comment_still_reaches_across_a_sentence() {
    let comments = "# dblock: skip\n# 2 copies are kept on each host\n";
    let text = comments.to_owned() + &converted_entry("JOB\n");
    let edit = converted(&text, None).expect(&text);
    assert_eq!(edit.text, format!("{comments}0 2 * * * /opt/job\n"));
}
