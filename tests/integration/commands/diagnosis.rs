//! All commands give the same diagnosis for a key in trouble.

use crate::support::dblock::Output;
use crate::support::faketime::FalseClock;
use crate::support::on_sql_stores;
use crate::support::pty::{DASH, Terminal};
use crate::support::store::TestStore;

on_sql_stores!(
    a_failing_job_is_named_everywhere_and_its_step_cures_it,
    a_stuck_job_is_found_behind_many_rows,
    a_scheduled_run_that_gives_up_says_what_to_do,
);

fn dblock(store: &TestStore, words: &str) -> Output {
    store.dblock().args(words.split(' ')).run()
}

#[track_caller]
fn shows(store: &TestStore, words: &str, status: i32, expected: &str) -> String {
    let output = dblock(store, words).code(status);
    assert!(
        output.text().contains(expected),
        "{words}: {}",
        output.text()
    );
    output.text().to_owned()
}

fn a_failing_job_is_named_everywhere_and_its_step_cures_it(store: &TestStore) {
    let input = store.file("input");
    for _ in 0..2 {
        store
            .run("k")
            .args(["--keep-output", "--", "cat"])
            .arg(&input)
            .run()
            .code(1);
    }
    let step = format!(
        "dblock run --key k --keep-output -- cat {}",
        input.display()
    );
    for (words, status) in [
        ("status", 0),
        ("status k", 77),
        ("status --check k", 2),
        ("doctor", 0),
    ] {
        let text = shows(store, words, status, &step);
        assert!(
            text.contains("FAILING") && text.contains(" 2 times since "),
            "{text}"
        );
    }
    shows(store, "status k", 77, "| cat: ");
    shows(
        store,
        "metrics k",
        0,
        "dblock_key_trouble{key=\"k\",diagnosis=\"FAILING\"} 1\n",
    );
    dblock(store, "status --host elsewhere").stdout("no lock matches the filter\n");

    std::fs::write(input, "").expect("a file");
    store.shell(&step).run().code(0);
    dblock(store, "status").stdout("no locks are held\n");
    shows(store, "status --all", 0, "\nk ");
}

/// Makes a lease look like that of a job that has been running for two days.
fn hang(store: &TestStore, key: &str) {
    dblock(store, &format!("acquire --key {key} --ttl 1h")).code(0);
    let earlier = match store.url().split(':').next() {
        Some("sqlite") => "granted_at = granted_at - 173000000",
        Some("postgres") => "acquired_at = acquired_at - 173000000",
        _ => "acquired_at = acquired_at - INTERVAL 173000 SECOND",
    };
    store.query(&format!(
        "UPDATE dblock_lock SET kind = 'run', {earlier} WHERE lock_key = '{key}' AND slot = 0"
    ));
}

fn a_stuck_job_is_found_behind_many_rows(store: &TestStore) {
    dblock(store, "acquire --key a --ttl 1h").code(0);
    store.copy_a_thousand_times();
    for _ in 0..3 {
        dblock(store, "run --key z -- true").code(0);
    }
    hang(store, "z");
    shows(store, "status", 0, "z: STUCK. Held for 2d by ");
    shows(
        store,
        "status --check",
        2,
        "if it hangs: dblock force-release z (",
    );
    shows(store, "status --check --max-held 3d", 0, "STUCK");
    shows(store, "status --check --max-held 1d", 1, "STUCK");
}

fn a_scheduled_run_that_gives_up_says_what_to_do(store: &TestStore) {
    dblock(store, "run --key k --every 1h -- true").code(0);
    store.age_schedules(3 * 86_400);
    hang(store, "k");
    // Hours later, and so close to the next due time that a host soon gives up.
    let clock = FalseClock::new();
    clock.set_to(jiff::Timestamp::now().as_second() / 3600 * 3600 + 3 * 3600 + 45);
    let run = store.run("k").args(["--every", "CRON_TZ=UTC * * * * *"]);
    let refused = clock.on_the_host_of(run.job("true")).run().code(75);
    refused.one_line(&[
        "STUCK: held for 2d by ",
        "if it hangs: dblock force-release k (",
    ]);
}

#[test]
fn a_command_that_was_not_recorded_exactly_is_not_offered() {
    let store = TestStore::embedded();
    for word in ["https://u:hush@127.0.0.1/", "two\nlines", &"x".repeat(300)] {
        store
            .run("k")
            .args(["--every", "1h", "--tries", "3", "--", "false", word])
            .run()
            .code(1);
        let card = shows(
            &store,
            "status k",
            77,
            "do now    run its crontab line with --trigger manual\n",
        );
        assert!(!card.contains("dblock run"), "{card}");
    }
}

#[test]
fn doctor_explains_once_and_counts_the_jobs_that_it_leaves_out() {
    let store = TestStore::embedded();
    for key in ["a", "b", "c", "d", "e", "f"] {
        store.run(key).arg("--every=1h").job("false").run().code(1);
    }
    let text = shows(
        &store,
        "doctor",
        0,
        "\n1 more not shown; run 'dblock status' to see all problems\n",
    );
    assert_eq!(text.matches("The locks work").count(), 1, "{text}");
    assert_eq!(text.matches(": FAILING. ").count(), 5, "{text}");
}

#[test]
fn a_declared_job_is_not_called_on_time_before_it_has_run() {
    let store = TestStore::embedded();
    let declare = "echo '0 2 * * * /opt/report.sh' | dblock crontab --declare";
    store.shell(declare).run().code(0);
    let text = Terminal::with(&store, DASH).command("dblock status");
    assert!(text.contains("1 job has not run yet."), "{text}");
    assert!(
        text.contains(" never ") && !text.contains("on time"),
        "{text}"
    );
}

#[test]
fn missing_tables_may_need_an_administrator() {
    let store = TestStore::on_one_server();
    store.query("DROP TABLE dblock_lock");
    shows(
        &store,
        "doctor",
        78,
        "cannot create tables, ask an administrator",
    );
}

#[test]
fn status_and_alert_say_why_a_job_was_not_started() {
    let store = TestStore::embedded();
    for _ in 0..2 {
        let run = store.run("k").args(["--", "no-such-program"]);
        run.run().code(127);
    }

    for command in ["status", "alert"] {
        let output = store.dblock().arg(command).run();
        let cause = "(not-started: command not found: no-such-program)";
        assert!(output.text().contains(cause), "{output:?}");
    }
}
