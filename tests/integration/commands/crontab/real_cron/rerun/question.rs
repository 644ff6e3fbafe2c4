//! `dblock rerun` asks before a run that only a person can judge.

use super::super::Site;
use super::zone_in_which_it_is;

/// Was due yesterday, and is not due again for hours.
const LAST_NIGHT: &str = "59 23 * * * dblock run --every '59 23 * * *'";

impl Site {
    /// Runs `dblock rerun` in a terminal, and types an answer.
    fn answer(&self, arguments: &str, answer: &str) -> crate::support::dblock::Output {
        self.run(&format!(
            "echo {answer} | script -qec 'dblock rerun {arguments}' /dev/null"
        ))
    }
}

#[test]
fn a_run_for_an_earlier_day_starts_only_once_a_person_agrees() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.install(
        "deploy",
        &format!(
            "{LAST_NIGHT} --key night -- job night >/run/shared/dump
@reboot dblock run --every 1d --key interval -- job interval
59 23 * * * dblock run --every 1d --key interval -- job interval
"
        ),
    );
    site.run("echo rows >dump; chmod 666 dump; : >fixed")
        .code(0);
    let yesterday = site.run("date -d yesterday '+%a %F 23:59'");
    let yesterday = yesterday.text().trim();

    for arguments in ["night", "night --force", "interval"] {
        // Input that is not from a terminal is no answer.
        let refused = site.run(&format!("echo yes | dblock rerun {arguments}"));
        refused.code(64).says(&[yesterday, "--yes"]);
    }
    site.run("dblock rerun night --dry-run")
        .code(0)
        .says(&["warning", yesterday]);
    site.answer("night", "no").code(64);
    assert_eq!((site.count_runs(), &*site.read("dump")), (0, "rows\n"));

    site.answer("night", "yes").code(0);
    site.run("dblock rerun interval --yes").code(0);
    assert_eq!(site.read("runs"), "night deploy due\ninterval deploy due\n");
}

#[test]
fn nothing_is_asked_if_nothing_would_run_at_the_entrys_own_times() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.install("deploy", &format!("{LAST_NIGHT} --key k -- job k\n"));
    site.fix();
    site.run("dblock rerun k --yes").code(0);

    site.run("dblock rerun k").code(0).says(&["nothing ran"]);
    site.run("dblock rerun k --force").code(64);
    assert_eq!(site.count_runs(), 1);

    // The stored job is done, but only for a due time of several days ago.
    let weekday = site.run("date -d '5 days ago' +%w");
    let weekly = format!("--every '0 2 * * {}'", weekday.text().trim());
    let run = format!("faketime -f -5d dblock run {weekly} --key edited -- job edited");
    site.run_as("deploy", &run).code(0);
    site.install(
        "deploy",
        &format!("{LAST_NIGHT} --key edited -- job edited\n"),
    );
    site.run("dblock rerun edited").code(64);
    assert_eq!(site.count_runs(), 2);
}

#[test]
fn the_date_is_read_in_the_entrys_zones_and_not_in_the_callers() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    // Twelve hours ago, it was still yesterday there.
    let west = zone_in_which_it_is(8);
    site.install(
        "deploy",
        &format!(
            "DAILY RUN --key here -- job here
DAILY RUN --key line -- env TZ={west} job line
TZ={west}
DAILY RUN --key variable -- job variable
"
        ),
    );
    site.fix();

    site.run("dblock rerun line").code(64);
    site.run("dblock rerun variable").code(64);
    site.run(&format!("TZ={west} dblock rerun here")).code(0);
    assert_eq!(site.read("runs"), "here deploy due\n");
}

#[test]
fn a_renamed_at_most_once_job_is_not_repeated_unasked() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.fix();
    site.run_as("deploy", "RUN --key invoices --at-most-once -- job")
        .code(0);
    let assert_asks = |key: &str| {
        let refused = site.run(&format!("dblock rerun {key}")).code(64);
        refused.says(&["--at-most-once", "under another key"]);
    };

    site.install("deploy", "DAILY RUN --key billing --at-most-once -- job\n");
    assert_asks("billing");
    site.run_as("deploy", "crontab -l | dblock crontab --declare")
        .code(0);
    assert_asks("billing");

    site.run(r#"printf '[run]\nat-most-once = true\n' >>/etc/dblock/config.toml"#)
        .code(0);
    site.install("deploy", "DAILY RUN --key bills -- job\n");
    assert_asks("bills");
    site.install_file(
        "/etc/cron.d/app",
        "DAILY deploy . ./.profile; RUN --key sourced --at-most-once -- job\n",
    );
    let refused = site.run("dblock rerun sourced").code(64);
    refused.says(&["cannot ask the store"]);
    assert_eq!(site.count_runs(), 1);

    site.run("dblock rerun bills --yes").code(0);
    assert_eq!(site.count_runs(), 2);
}

#[test]
fn an_answer_does_not_count_for_a_due_time_that_has_come_since_the_question() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.install("root", &format!("{LAST_NIGHT} --key k -- job k\n"));

    let script = r#"echo +0 >clock
        clock='FAKETIME_TIMESTAMP_FILE=/run/shared/clock FAKETIME_NO_CACHE=1 DONT_FAKE_MONOTONIC=1'
        { until grep -qs confirm screen; do sleep 0.1; done; echo +12h >clock; echo yes; } |
            script -qefc "faketime -f +0 env -u FAKETIME $clock dblock rerun k --force" screen"#;
    let refused = site.run(script).code(75);
    assert!(refused.text().contains("due again"), "{refused:?}");
    assert_eq!(site.count_runs(), 0);
}
