//! Runs that belong to a scheduled job without being that job: a one-off command under its key, and a
//! lock that the job takes for a step.

use nix::sys::signal::Signal::{SIGKILL, SIGSTOP};

use crate::support::fleet::{Fleet, NIGHTLY, due_half_a_day_ago};
use crate::support::running::Running;
use crate::support::store::TestStore;
use crate::support::wait;

const FIVE_HOURS_MS: u32 = 5 * 3_600_000;

fn crash(run: Running) {
    run.signal(SIGKILL);
    run.wait().signal(SIGKILL);
}

/// Returns the status of a job that has been running for two hours, after another command has
/// succeeded in five hours under its key.
fn status_of_slow_job_after(options_of_other_command: &str) -> String {
    let fleet = Fleet::on(TestStore::on_one_server());
    let other = format!("run --key $K {options_of_other_command} -- env true");
    fleet.dblock(&other).code(0);
    fleet.store.query(&format!(
        "UPDATE dblock_history SET held_ms = {FIVE_HOURS_MS}"
    ));
    // Only the history remembers the command now.
    fleet.store.query("DELETE FROM dblock_lock");

    let job = "echo $$; exec sleep ${SECONDS_OF_JOB:-0}";
    let options = format!("{} --grace 1d", due_half_a_day_ago());
    fleet.cron(&options, job).wait().code(0);
    let mut run = fleet
        .shell(&format!("dblock run --key $K -- sh -c '{job}'"))
        .env("SECONDS_OF_JOB", "600")
        .start();
    run.job();
    fleet
        .store
        .query("UPDATE dblock_lock SET acquired_at = acquired_at - INTERVAL 2 HOUR WHERE slot = 0");

    let status = fleet.dblock("status $K").text().to_owned();
    crash(run);
    status
}

#[test]
fn a_long_one_off_command_does_not_hide_that_the_job_hangs() {
    let status = status_of_slow_job_after("");
    assert!(status.contains("STUCK"), "{status}");
}

#[test]
fn a_long_run_of_the_job_still_counts_after_its_command_was_edited() {
    let status = status_of_slow_job_after("--every 1d");
    assert!(!status.contains("STUCK"), "{status}");
}

#[test]
fn the_death_of_a_one_off_command_advises_no_rerun_of_the_finished_job() {
    let fleet = Fleet::on(TestStore::on_one_server());
    assert!(fleet.runs(&format!("{} --grace 1d", due_half_a_day_ago())));
    crash(fleet.store.run(&fleet.key).hold("exec sleep 600"));
    fleet.store.expire(&fleet.key);

    // `gc` moves the dead run from the locks to the history.
    for command in ["history $K", "gc"] {
        fleet.dblock(command).code(0);
        let status = fleet.dblock("status $K").text().to_owned();
        assert!(status.contains("HOST DIED"), "{status}");
        assert!(status.contains("whether the work was finished"), "{status}");
        assert!(!status.contains("crontab line"), "{status}");
    }
}

#[test]
fn the_death_of_an_inner_lock_is_a_warning_only_inside_a_scheduled_job() {
    for (options, severity, status) in [("--every 1d", "warning", 1), ("", "critical", 2)] {
        let fleet = Fleet::on(TestStore::on_one_server());
        let script = "echo $$; exec dblock run --key $K -- sh -c 'echo $$; exec sleep 600'";
        let line =
            format!(r#"dblock run --key outer {options} --pass-credentials -- sh -c "$SCRIPT""#);
        let mut outer = fleet.shell(&line).env("SCRIPT", script).start();
        let tree = outer.processes(2);
        let (inner, job) = (tree[0], tree[1]);
        // A dblock that outlived its job, however briefly, would release the lock.
        outer.signal(SIGSTOP);
        inner.signal(SIGKILL);
        crash(outer);
        wait::until("the job to die", || {
            wait::check(!job.is_alive(), String::new())
        });
        fleet.store.expire(&fleet.key);

        let sent = fleet.alerts();
        let expected = format!("trouble {severity} HOST DIED");
        assert!(
            sent.len() == 1 && sent[0].starts_with(&expected),
            "{sent:?}"
        );
        assert_eq!(fleet.alerts(), [""; 0]);
        fleet.dblock("status --check $K").code(status);
    }
}

/// Lets a job fail at 02:00 on 5 January, and runs its command at 09:00 with these variables.
fn after_run_by_hand(every: &str, variables: &str) -> Fleet<'static> {
    let fleet = Fleet::embedded();
    fleet.at("01-05 02:00").exits_with(every, 3);

    let line = format!("env STATUS=0 {variables} dblock run --key $K -- sh -c 'exit $STATUS'");
    fleet.at("01-05 09:00").shell(&line).run().code(0).quiet();
    fleet
}

fn is_failing(fleet: &Fleet) -> bool {
    fleet.dblock("status $K").text().contains("FAILING")
}

#[test]
fn a_run_that_inherits_an_earlier_due_time_does_not_clear_the_latest_failure() {
    for every in [NIGHTLY, "--every 1d"] {
        let fleet = after_run_by_hand(every, "DBLOCK_DUE=2021-01-04");
        assert!(is_failing(&fleet), "{every}");

        let history = fleet.dblock("history --json $K").text().to_owned();
        assert!(history.contains("DBLOCK_DUE=2021-01-04"), "{history}");
    }
}

#[test]
fn a_run_that_inherits_the_latest_due_time_or_that_of_an_enclosing_job_counts() {
    for variables in [
        "DBLOCK_DUE=2021-01-05T02:00:00+01:00",
        "DBLOCK_DUE=2021-01-04 DBLOCK_KEY=outer",
    ] {
        let fleet = after_run_by_hand(NIGHTLY, variables);
        assert!(!is_failing(&fleet), "{variables}");
    }
}

#[test]
fn a_run_that_inherits_an_earlier_due_time_still_fails_with_a_step_of_its_script() {
    let fleet = Fleet::embedded();
    let job = "-- sh -c 'gzip -c /missing | cat'";
    let by_cron = format!("dblock run --key $K {NIGHTLY} {job}");
    fleet.at("01-05 02:00").shell(&by_cron).run().code(1);

    let by_hand = format!("env DBLOCK_DUE=2021-01-04 dblock run --key $K {job}");
    fleet.at("01-05 09:00").shell(&by_hand).run().code(1);
}
