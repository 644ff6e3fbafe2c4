//! The commands and the runbooks of docs/tasks.md.

use super::morning::Morning;
use super::screen::{is_like, session};
use super::{Host, TASKS, inline_code, recipe_in};
use crate::support::host_names::may_name_hosts;
use crate::support::wait;

/// Types the commands of a task's first example, and compares their output.
fn assert_shown_as_written(morning: &Morning, task: &str) {
    let (commands, shown) = session(recipe_in(TASKS, task)[0]);
    let output = morning.in_terminal(&commands.join("\n")).run();

    // The page may leave out the beginning.
    let mut screen = Vec::from_iter(output.text().lines());
    let shown = match shown.strip_prefix("…\n") {
        Some(end) => {
            screen.drain(..screen.len().saturating_sub(end.lines().count()));
            end
        }
        None => &shown,
    };
    assert!(
        is_like(&screen.join("\n"), shown, &[]),
        "{task}\n{}",
        output.text()
    );
}

#[test]
fn each_answer_shows_what_its_command_prints() {
    if !may_name_hosts() {
        return;
    }

    let morning = Morning::after_a_failure();
    for command in ["report", "--timeline", "--summary"] {
        let command = inline_code(TASKS, &format!("dblock history {command}"));
        let history = morning.in_terminal(command).run().code(0);
        assert!(history.text().contains("report"), "{history:?}");
    }
    for task in [
        "Is everything",
        "What runs next",
        "Why did it",
        "Say that",
        "Pause a job",
    ] {
        assert_shown_as_written(&morning, task);
    }
}

#[test]
fn a_failed_job_runs_again_once_by_rerun_and_then_only_by_force() {
    if !may_name_hosts() {
        return;
    }

    let morning = Morning::after_a_failure();
    morning.host.program("report.sh", "");
    let [suggested, forced] = recipe_in(TASKS, "Run it again")[..] else {
        panic!("two commands are expected");
    };
    assert!(recipe_in(TASKS, "Why did it")[0].contains(&suggested["$ sudo ".len()..]));
    for (command, runs) in [(suggested, 2), (suggested, 2), (forced, 3)] {
        morning.in_terminal(&command[2..]).run().code(0);
        assert_eq!(morning.host.calls().matches("report.sh").count(), runs);
    }
}

#[test]
fn each_test_alert_is_sent_by_the_real_entry_and_leaves_no_problem_behind() {
    let host = Host::new(&[]);
    let [fail, retire] = recipe_in(TASKS, "Send a test alert")[..] else {
        panic!("two commands are expected");
    };
    let round = || host.call("dblock alert").run().code(0).text().to_owned();

    // The reader repairs the mail and tries again, without a clean-up in between.
    for _ in 0..2 {
        host.call(fail).run().code(1);
        let page = round();
        assert!(page.contains("test-alert-"), "{page}");
        assert_eq!(page.matches(": FAILING").count(), 1, "{page}");
        // The key contains the time in seconds.
        host.call("sleep 1").run().code(0);
    }

    host.call(retire).run().code(0);
    let end = round();
    assert_eq!(end.matches(": RETIRED").count(), 2, "{end}");
    assert_eq!(round(), "");
    host.call("dblock status --check").run().code(0);
}

#[test]
fn a_test_alert_reaches_an_entry_with_a_pattern() {
    let host = Host::new(&[]);
    let [fail, retire] = recipe_in(TASKS, "Send a test alert")[..] else {
        panic!("two commands are expected");
    };
    let entry = format!("dblock alert {}", inline_code(TASKS, "--match 'invoices"));
    let name = inline_code(TASKS, "invoices-");

    for (command, status, news) in [(fail, 1, ": FAILING"), (retire, 0, ": RETIRED")] {
        let command = command.replace("test-alert", name);
        host.call(&command).run().code(status);
        let round = host.call(&entry).run().code(0);
        assert!(round.text().contains(news), "{round:?}");
    }
}

#[test]
fn options_of_other_programs_get_a_hint() {
    let host = Host::new(&[]);
    for (command, hint) in [
        ("dblock run --key k --schedule @daily -- true", "--every"),
        ("dblock crontab --dry-run", "without --install"),
        ("dblock alert --test", "Send a test alert"),
    ] {
        host.call(command).run().code(64).one_line(&[hint]);
    }
}

#[test]
fn a_wait_for_a_lock_names_its_holder() {
    if !may_name_hosts() {
        return;
    }

    let morning = Morning::after_a_failure();
    let gate = morning.host.store.gate();
    morning
        .host
        .program("deploy.sh", &format!("echo $$; {}", gate.wait()));
    let (commands, shown) = session(recipe_in(TASKS, "Wait for a lock")[0]);
    let mut holder = morning.on("web-2", commands[0]).start();
    holder.job();
    let mut waiter = morning.in_terminal(commands[0]).start();
    let lines = waiter.lines(shown.lines().count()).join(" ");
    assert!(is_like(&lines, &shown, &[]), "{lines}");
    gate.open();
    holder.wait().code(0);
    waiter.wait().code(0);
    assert!(morning.host.calls().ends_with("deploy.sh \ndeploy.sh \n"));
}

#[test]
fn a_host_is_rebooted_only_after_its_jobs_have_ended() {
    if !may_name_hosts() {
        return;
    }

    let host = Host::new(&["systemctl", "reboot"]);
    host.program("sudo", "#!/bin/sh\nexec \"$@\"");
    let gate = host.store.gate();
    host.program(
        "report.sh",
        &format!("{}; echo ended >>\"$CALLS\"", gate.wait()),
    );
    // The job ends only once the runbook has had to wait for it.
    host.program(
        "sleep",
        "#!/bin/sh\n[ $1 != 1 ] || : >\"$CALLS.waits\"; exec /bin/sleep 0.05",
    );
    let runbook = recipe_in(TASKS, "Reboot one host")[0];
    let script = format!(
        "dblock run --key report -- report.sh &\n\
         until grep -qs report \"$CALLS\"; do kill -0 $! || exit; /bin/sleep 0.05; done\n\
         {runbook}"
    );
    // Other tests have dblock processes too.
    let own_processes = "exec unshare -r --pid --fork --mount-proc --kill-child sh -c \"$SCRIPT\"";
    let session = host.call(own_processes).env("SCRIPT", script).start();
    wait::until("the runbook to wait", || {
        // A run that fails, or a runbook that does not wait, is not a matter of a slow machine.
        session.assert_running();
        wait::check(host.store.file("calls.waits").exists(), session.facts())
    });
    gate.open();
    session.wait().code(0);
    assert_eq!(
        host.calls(),
        "report.sh \nsystemctl stop cron\nended\nreboot \n"
    );
}

#[test]
fn a_job_that_is_stopped_until_its_next_due_time_does_not_start_again() {
    let host = Host::new(&[]);
    host.program("report.sh", "echo $$; exec sleep 600");
    let entry =
        "exec dblock run --every '0 11 * * *' --grace 3h --ttl 6s --key report -- report.sh";
    let mut first = host.call(entry).start();
    first.job();
    let second = host.call(entry).start();
    for command in recipe_in(TASKS, "Stop a job")[0].lines() {
        let confirmed = command[2..].replace("force-release", "force-release --yes");
        host.call(&confirmed).run().code(0);
    }
    first.wait().code(76);

    // Instead of waiting for the block to run out, the test brings its end forward.
    host.call("dblock block report --for 1s").run().code(0);
    second.wait().code(0);
    assert_eq!(host.calls(), "report.sh \n");
}
