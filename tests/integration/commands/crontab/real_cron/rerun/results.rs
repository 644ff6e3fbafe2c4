//! What `dblock rerun` repeats, and what it says of the result.

use super::super::Site;

#[test]
fn the_status_is_the_jobs_even_if_the_line_hides_it() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.install(
        "deploy",
        "DAILY RUN --key hidden -- job hidden >/dev/null 2>&1 || true
DAILY cd /missing && RUN --key unreached -- job unreached; true
DAILY RUN --key own --report own.json --note nightly -- job own || true
",
    );

    site.run("dblock rerun hidden")
        .code(3)
        .says(&["exited with 3"]);
    site.run("dblock rerun unreached")
        .fails()
        .says(&["did not run"]);
    site.run("dblock rerun own").code(0).says(&["is not known"]);
    site.run("test -s ~deploy/own.json").code(0);
    site.fix();
    site.run("dblock rerun hidden").code(0).says(&["succeeded"]);

    let history = site.run("dblock history --json");
    let notes = ["by hand: root", "nightly"].map(|note| history.text().matches(note).count());
    assert_eq!(notes, [2, 1], "{}", history.text());
}

#[test]
fn only_force_repeats_a_success() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.install("deploy", "DAILY RUN --key k -- job k >/dev/null 2>&1\n");
    site.fix();

    site.run("dblock rerun k").code(0);
    site.run("dblock rerun k")
        .code(0)
        .says(&["nothing ran", "--force"]);
    assert_eq!(site.count_runs(), 1);
    site.run("dblock rerun k --force").code(0);
    assert_eq!(site.read("runs"), "k deploy due\n".repeat(2));
}

#[test]
fn an_at_most_once_job_needs_its_own_option_and_never_repeats_a_success() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    // This host's entry lacks the option.
    site.install("deploy", "DAILY RUN --key k -- job k\n");
    site.run_as("deploy", "RUN --key k --at-most-once -- job k")
        .code(3);
    site.fix();

    for option in ["", "--force"] {
        let refused = site.run(&format!("dblock rerun k {option}"));
        refused.fails().says(&["did not run"]);
    }
    assert_eq!(site.count_runs(), 1);

    site.run("dblock rerun k --despite-at-most-once").code(0);
    site.run("dblock rerun k --despite-at-most-once").code(0);
    site.run("dblock rerun k --despite-at-most-once --force")
        .fails();
    assert_eq!(site.count_runs(), 2);
}

#[test]
fn an_at_most_once_run_that_fails_while_rerun_waits_is_not_repeated() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    let pay = r#"#!/bin/sh
job pay
until dblock status pay --json | tr -d ' \n' | grep -qF '"waiters":[{'; do sleep 0.1; done
exit 3
"#;
    site.host.write("/usr/bin/pay", pay);
    let entry = "RUN --key pay --at-most-once -- pay";
    site.install("deploy", &format!("DAILY {entry}\n"));

    let script = format!(
        "{entry} &
         until [ -s /run/shared/runs ]; do sleep 0.1; done
         dblock rerun pay"
    );
    let refused = site.run_as("deploy", &script);
    refused.fails().says(&["did not run"]);
    assert_eq!(site.count_runs(), 1);
}

#[test]
fn a_signal_reaches_the_job_and_rerun_waits_for_its_end() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    let job = "#!/bin/sh
cd /run/shared
trap 'sleep 0.5; echo cleaned >>runs; exit 1' HUP INT TERM
: >started
while :; do sleep 0.1; done
";
    site.host.write("/usr/bin/patient", job);
    site.install(
        "deploy",
        "DAILY cd /tmp && RUN --key k -- patient || true\n",
    );

    for (signal, status) in [("TERM", 143), ("HUP", 129), ("INT", 130)] {
        // A shell starts a background job with SIGINT ignored.
        let script = format!(
            "rm -f started; : >runs; env --default-signal dblock rerun k >&2 &
             until [ -e started ]; do sleep 0.1; done
             kill -{signal} $!; wait $!; echo $? $(cat runs)"
        );
        site.run(&script).stdout(format!("{status} cleaned\n"));
    }
}

#[test]
fn a_signal_keeps_a_waiting_line_from_starting_the_job() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.install(
        "deploy",
        "DAILY timeout 1h flock /run/shared/runs RUN --key k -- job k || true\n",
    );

    let script = "exec 3<runs; flock 3; dblock rerun k &
        until pgrep -x flock >/dev/null; do sleep 0.1; done
        kill $!; wait $!; echo $?; pgrep -x flock";
    site.run(script).stdout("143\n");
    assert_eq!(site.count_runs(), 0);
}

#[test]
fn a_job_whose_report_is_lost_is_not_said_not_to_have_run() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.host.write(
        "/usr/bin/as-alice",
        "#!/bin/sh\nexec /usr/sbin/runuser -u alice -- \"$@\"\n",
    );
    site.install(
        "root",
        "DAILY as-alice RUN --key other -- true\nDAILY RUN --key tidy -- sh -c 'rm -r /tmp/dblock-*'\n",
    );
    for key in ["other", "tidy"] {
        let unknown = site.run(&format!("dblock rerun {key}")).fails();
        unknown.says(&["may or may not have run"]);
    }
}

#[test]
fn a_rerun_that_starts_nothing_leaves_the_jobs_result_alone() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.install(
        "deploy",
        "DAILY RUN --key k -- echo rows >/run/shared/dump 2>/dev/null\n",
    );

    site.run("dblock rerun k").code(0).says(&["succeeded"]);
    site.run("dblock rerun k")
        .code(0)
        .says(&["nothing ran", "--force"]);
    assert_eq!(site.read("dump"), "rows\n");
    site.run("rm dump; dblock rerun k --force").code(0);
    assert_eq!(site.read("dump"), "rows\n");
}

#[test]
fn an_entry_that_differs_from_the_stored_job_does_not_get_round_at_most_once() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.run_as("deploy", "RUN --key k --at-most-once -- job k")
        .code(3);
    site.fix();

    for options in ["", "--every 6h", "--every '0 13 * * *' --at-most-once"] {
        site.install(
            "deploy",
            &format!("DAILY dblock run {options} --key k -- job k\n"),
        );
        site.run("dblock rerun k").fails().says(&["did not run"]);
    }
    assert_eq!(site.count_runs(), 1);

    site.run_as("deploy", "RUN --key k --trigger manual -- job k")
        .code(0);
    site.run("dblock rerun k").code(0).says(&["nothing ran"]);
    assert_eq!(site.count_runs(), 2);
}

#[test]
fn no_option_starts_an_overlapping_job_beside_its_run_for_the_same_due_time() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    let wait = "#!/bin/sh\njob; until [ -e /run/shared/fixed ]; do sleep 0.1; done\n";
    site.host.write("/usr/bin/tasks", wait);
    let entry = "RUN --key k --shared --timeout 1h -- tasks";
    site.install("deploy", &format!("DAILY {entry}\n"));

    let script = format!(
        "{entry} &
         until [ -s /run/shared/runs ]; do sleep 0.1; done
         timeout 10 dblock rerun k --despite-at-most-once; status=$?
         : >/run/shared/fixed; wait; exit $status"
    );
    site.run_as("deploy", &script)
        .code(75)
        .says(&["did not run"]);
    assert_eq!(site.count_runs(), 1);
}
