//! `--undo` on entries that were edited after their conversion.

use super::*;

#[test]
fn undoing_puts_a_ping_back_behind_its_job() {
    let original = "0 2 * * * /opt/job && curl https://a/$(date +\\%F)\n";
    let text = converted(original, None).expect(original).text;
    let entry = advice_for(&text)[0].entry.clone().expect(&text) + "\n";
    assert!(entry.contains("--on-success"), "{entry}");
    let table = Table::read(&entry, None, &FakeHost).expect(&entry);
    assert_eq!(undo(&table).expect(&entry).text, original);
}

#[test]
fn an_edited_entry_keeps_its_key_if_it_is_undone_and_converted_again() {
    for above in ["", "# dblock: --tries 1\n", "#Ansible: job\n"] {
        let text = converted(&format!("{above}0 2 * * * /opt/job | logger\n"), None);
        let text = text.expect(above).text;
        let entry = text.lines().last().expect(above);
        let edited = format!("{above}{entry}\n").replace("/bin/sh -c", "bash -o pipefail -c");
        let key = |text: &str| {
            let (_, rest) = text.rsplit_once("--key ").expect(text);
            rest.split(' ').next().map(str::to_owned)
        };
        let undone = undo(&Table::read(&edited, None, &FakeHost).expect(&edited));
        let undone = undone.expect(&edited).text;
        assert!(undone.starts_with("# dblock: --key job-"), "{undone}");
        let again = converted(&undone, None).expect(&undone).text;
        assert!(again.contains("dblock run"), "{again}");
        assert_eq!(key(&again), key(&edited), "{again}");
    }
}

#[test]
fn no_edit_of_a_converted_crontab_makes_undoing_and_converting_change_a_key() {
    let original = "A=1\n0 1 * * * /opt/job\nA=2\n0 2 * * * /opt/job\n0 3 * * * /opt/job\n";
    let text = converted(original, None).expect(original).text;
    let without_first_job = text.lines().filter(|line| !line.starts_with("0 1"));
    let keys = |text: &str| {
        let jobs = text.lines().filter(|line| line.starts_with('0'));
        Vec::from_iter(jobs.map(|line| {
            line.split("--key ")
                .nth(1)
                .expect(line)
                .split(' ')
                .next()
                .map(str::to_owned)
        }))
    };
    for edited in [
        String::from_iter(without_first_job.map(|line| format!("{line}\n"))),
        text.replacen("/opt/job\n0 3", "/opt/job -v\n0 3", 1),
        format!("{} -v\n", text.trim_end()),
        text.replace("--key job-", "--key billing-"),
    ] {
        let table = Table::read(&edited, None, &FakeHost).expect(&edited);
        let undone = undo(&table).expect(&edited).text;
        let again = converted(&undone, None).expect(&undone).text;
        assert_eq!(keys(&again), keys(&edited), "{undone}");
    }
}

#[test]
fn undoing_leaves_a_comment_that_skips_the_job_as_it_is() {
    let text = format!("# dblock: skip\n{START}job-5bb2 -- /opt/job -v\n");
    let table = Table::read(&text, None, &FakeHost).expect(&text);
    let undone = undo(&table).expect(&text).text;
    assert_eq!(undone, "# dblock: skip\n0 2 * * * /opt/job -v\n");
}

#[test]
fn undoing_adds_no_comment_to_entries_that_are_as_they_were_converted() {
    let original = "0 2 * * * /opt/job | logger\nA=1\n0 2 * * * /opt/job | logger\n";
    let text = converted(original, None).expect(original).text;
    let table = Table::read(&text, None, &FakeHost).expect(&text);
    assert_eq!(undo(&table).expect(&text).text, original);
}
