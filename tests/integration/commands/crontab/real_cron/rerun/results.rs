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

    site.run("dblock rerun hidden").code(3).says(&["exit 3"]);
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
    let pay = "#!/bin/sh\njob pay\nuntil dblock status pay --json | grep -q 'by hand'; do sleep 0.1; done\nexit 3\n";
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
            "rm -f started; : >runs; env --default-signal dblock rerun k &
             until [ -e started ]; do sleep 0.1; done
             kill -{signal} $!; wait $!; echo $? $(cat runs)"
        );
        site.run(&script).stdout(format!("{status} cleaned\n"));
    }
}
