//! Which questions `--install` asks, and what it leaves out for a job that redirects its output.

use super::install::{Host, INSTALL, OUTPUT, PREFER, answer};
use super::{NIGHTLY, crontab};
use crate::support::store::TestStore;

#[test]
fn install_asks_once_about_plain_jobs_and_keeps_no_output_that_is_redirected() {
    let jobs = ["/opt/a", "/opt/b", "/opt/c >/dev/null 2>&1"];
    let entries = jobs.map(|job| format!("{NIGHTLY}{job}\n")).concat();
    let host = Host::new(&format!("# The shop's jobs\n\n{entries}"));
    let answers = [
        ("line 4: ", "2"),
        ("such as 3 4: ", "4"),
        (OUTPUT, ""),
        (PREFER, "no"),
        ("Add that line? ", "no"),
        (INSTALL, ""),
    ];
    assert_eq!(
        answer(host.type_in("dblock crontab --install"), &answers),
        0
    );
    let installed = host.read("installed");
    let skipped = format!("--keep-output -- /opt/a\n# dblock: skip\n{NIGHTLY}/opt/b\n");
    assert!(installed.contains(&skipped), "{installed}");
    assert!(installed.contains(" -- /bin/sh -c '/opt/c"), "{installed}");
}

#[test]
fn install_names_the_lines_that_get_no_keep_output() {
    let redirected = format!("{NIGHTLY}/opt/a >>a.log 2>&1\n");
    let mixed = format!(
        "{NIGHTLY}logrotate x\n{redirected}{NIGHTLY}/opt/b\n{NIGHTLY}/opt/c >/dev/null 2>&1\n"
    );
    for (text, lines) in [(redirected, "Line 1 gets"), (mixed, "Lines 2, 4 get")] {
        let screen = Host::new(&text)
            .shell("yes '' | head -n 20 | script -qec 'dblock crontab --install' /dev/null")
            .run()
            .code(0);

        let sentence = format!("{lines} no --keep-output: the command redirects");
        assert!(screen.text().contains(&sentence), "{screen:?}");
    }
}

#[test]
fn each_word_of_the_introduction_is_an_answer() {
    for (job, question) in [
        ("/opt/a", "[ONE/every] "),
        ("/opt/a $(hostname)", "[LEAVE/one] "),
    ] {
        for word in ["every", "skip"] {
            let line = format!("{NIGHTLY}{job}\n");
            let host = Host::new(&line);
            let mut terminal = host.type_in("dblock crontab --install");
            terminal.expect("answer 'every'");

            assert_eq!(answer(terminal, &[(question, word), (INSTALL, "")]), 0);
            assert_eq!(host.read("installed"), format!("# dblock: skip\n{line}"));
        }
    }
}

#[test]
fn enter_does_not_take_a_lock_off() {
    let locked = crontab(&[], &format!("{NIGHTLY}/opt/a\n")).code(0);
    let text = format!("# dblock: skip\n{}", locked.text());
    let host = Host::new(&text);
    let terminal = host.type_in("dblock crontab --install");
    assert_eq!(answer(terminal, &[("new crontab? [NO/yes] ", "")]), 64);
    assert_eq!(host.read("installed"), text);
    host.install("--yes").code(0);
    assert!(!host.read("installed").contains("dblock run"));
}

#[test]
fn status_names_the_file_to_which_a_failed_job_has_written() {
    let store = TestStore::embedded();
    let job = "./missing >>job.log 2>&1";
    store
        .run("k")
        .cwd(&store.file(""))
        .args(["--every", "1d"])
        .job(job)
        .run()
        .fails();
    let card = store.shell("dblock status k").run();
    assert!(
        card.text().contains("redirects it to job.log on "),
        "{}",
        card.text()
    );
    assert!(!card.text().contains("--keep-output"), "{}", card.text());
}

#[test]
fn install_says_who_gets_all_alerts_if_there_are_several_mailtos() {
    for (first, is_named) in [("MAILTO=billing", true), ("", true), ("MAILTO=data", false)] {
        let host = Host::new(&format!(
            "{first}\n{NIGHTLY}/opt/a\nMAILTO=data\n{NIGHTLY}/opt/b\n"
        ));
        let screen = host
            .shell("yes '' | head -n 20 | script -qec 'dblock crontab --install' /dev/null")
            .run()
            .code(0);

        let (before, _) = screen
            .text()
            .split_once("Add that line?")
            .expect("an offer");
        let before = Vec::from_iter(before.split_whitespace()).join(" ");
        assert_eq!(before.contains("all jobs to data."), is_named, "{before}");
        assert!(host.read("installed").ends_with("dblock alert\n"));
    }
}

#[test]
fn locking_several_jobs_brings_one_note_about_after() {
    let crontab = "0 2 * * * ./dump.sh\n0 3 * * * ./copy.sh\n0 4 * * * ./prune.sh\n";
    for (lines, notes) in [(1, 0), (3, 1)] {
        let host = Host::new(&String::from_iter(
            crontab.split_inclusive('\n').take(lines),
        ));
        let installed = host.install("--yes").code(0);
        assert_eq!(installed.stderr_text().matches("--after").count(), notes);
        assert!(!host.read("installed").contains("--after"));
    }
}
