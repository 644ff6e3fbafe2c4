//! `status` and `alert` advise `dblock rerun` for the jobs that it finds, and only for those.

use super::super::Site;

impl Site {
    /// Returns a key's card, on one line.
    fn card(&self, key: &str) -> String {
        let status = self.run(&format!("dblock status {key}"));
        Vec::from_iter(status.text().split_whitespace()).join(" ")
    }

    #[track_caller]
    fn assert_advice(&self, key: &str, advice: &str) {
        let card = self.card(key);
        assert!(card.contains(advice), "{card}");
    }
}

#[test]
fn the_advice_names_the_host_the_user_and_the_option_that_is_needed() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    let entries = [
        "RUN --key k -- job k",
        "RUN --key once --at-most-once -- job once",
        "dblock run --key daily --every 1d -- job daily",
    ];
    site.install(
        "deploy",
        &entries.map(|it| format!("DAILY {it}\n")).concat(),
    );
    site.run_as("deploy", &entries.join("; ")).code(3);

    site.assert_advice(
        "k",
        "do now dblock rerun k as deploy on web-1, once the cause is fixed dismiss",
    );
    site.assert_advice(
        "once",
        "if safe dblock rerun once --despite-at-most-once as deploy on web-1",
    );
    site.assert_advice("daily", "do now dblock rerun daily as deploy");
    let alert = site.run("dblock alert");
    assert!(
        alert.text().contains("dblock rerun k\n"),
        "{}",
        alert.text()
    );

    // A repetition of a success has failed, so a plain rerun would do nothing.
    site.run(": >fixed; dblock rerun k; rm fixed; dblock rerun k --force")
        .code(3);
    site.assert_advice("k", "do now dblock rerun k --force as deploy");
}

#[test]
fn a_run_calls_crontab_only_if_the_systems_crontabs_lack_its_key() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.install_file("/etc/cron.d/app", "DAILY deploy RUN --key app -- job\n");
    site.install("deploy", "DAILY RUN --key own -- job\n");
    let spy = "#!/bin/sh\necho \"$*\" >>/run/shared/calls; exec /usr/bin/crontab \"$@\"\n";
    site.host.write("/opt/crontab", spy);

    for (key, is_called) in [("app", false), ("own", true)] {
        let run = format!("PATH=/opt:$PATH RUN --key {key} -- job");
        site.run_as("deploy", &run).code(3);
        assert_eq!(!site.read("calls").is_empty(), is_called, "{key}");
        site.assert_advice(key, &format!("do now dblock rerun {key} as deploy"));
    }
}

#[test]
fn a_job_without_an_entry_gets_the_long_command_unless_cron_may_have_started_it() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.host.write(
        "/opt/wrapper",
        &super::spelled_out("#!/bin/sh\nRUN --key wrapped -- job\n"),
    );
    site.install("deploy", "DAILY /opt/wrapper\n");
    site.run_as(
        "deploy",
        "env -i STAGE=production /opt/wrapper
         env -i STAGE=production dblock run --key plain -- job
         env -i STAGE=production dblock run --key plain -- job
         INVOCATION_ID=7 RUN --key unit -- job",
    )
    .code(3);

    site.assert_advice(
        "wrapped",
        "do now run its crontab line with --trigger manual",
    );
    site.assert_advice("plain", "with 'dblock rerun plain' if it is in a crontab");
    site.assert_advice("unit", "do now cd /home/deploy && dblock run --key unit");
    site.run("grep -a -e STAGE -e production locks*").code(1);
}

#[test]
fn an_alert_names_the_log_file_of_a_failed_job() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.run_as("deploy", "RUN --key k -- sh -c 'job >>/tmp/job.log 2>&1'")
        .code(3);
    let alert = site.run("dblock alert");
    let words = "output    the job's command redirects it to /tmp/job.log on web-1";
    assert!(alert.text().contains(words), "{}", alert.text());
}

#[test]
fn the_rerun_that_is_advised_for_a_skipped_first_run_makes_it_up() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    let line = "RUN --key k --at-most-once -- job k";
    site.fix();
    site.install("deploy", "DAILY RUN --key k --at-most-once -- job k\n");
    let declare_and_start = format!("crontab -l | dblock crontab --declare && {line}");
    site.run_as("deploy", &declare_and_start).code(0);
    assert_eq!(site.count_runs(), 0);

    site.assert_advice("k", "if not dblock rerun k only until");
    site.run("echo yes | script -qec 'dblock rerun k' /dev/null")
        .code(0);

    let card = site.card("k");
    assert_eq!(site.count_runs(), 1);
    assert!(!card.contains("MISSED"), "{card}");
}

#[test]
fn the_advice_for_a_job_whose_leaders_host_is_down_repeats_the_whole_chain() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    let [dump, copy, prune] = [
        "RUN --key dump -- job dump",
        "RUN --key copy --after dump -- job copy",
        "RUN --key prune --after copy --at-most-once -- job prune",
    ];
    site.install(
        "deploy",
        &format!("DAILY {dump}\nDAILY {copy}\nDAILY {prune}\n"),
    );
    site.fix();
    let night = format!("{dump}; {copy}; rm /run/shared/fixed; {prune}");
    site.run_as("deploy", &night).code(3);

    site.run("hostname web-2; : >fixed; : >runs").code(0);
    let refusal = site
        .run("dblock rerun prune --despite-at-most-once")
        .code(75);
    assert!(refusal.text().contains("\"copy\", which ran on web-1"));
    let chain = "dblock rerun dump --force && dblock rerun copy --force && \
        dblock rerun prune --despite-at-most-once";
    site.assert_advice("prune", "--despite-at-most-once as deploy on web-1");
    site.assert_advice(
        "prune",
        &format!("if down {chain} as deploy on another host"),
    );

    site.run(chain).code(0);
    let runs = ["dump", "copy", "prune"].map(|job| format!("{job} deploy due\n"));
    assert_eq!(site.read("runs"), runs.concat());
    site.run("dblock status --check").code(0);
}

#[test]
fn nobody_is_advised_to_repeat_a_leader_with_at_most_once() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    let [pay, tell] = [
        "RUN --key pay --at-most-once -- true",
        "RUN --key tell --after pay -- job tell",
    ];
    site.install("deploy", &format!("DAILY {pay}\nDAILY {tell}\n"));
    site.run_as("deploy", &format!("{pay}; {tell}")).code(3);

    site.assert_advice("tell", "do now dblock rerun tell as deploy on web-1");
    site.assert_advice("tell", "\"pay\" must not run twice");
    assert!(!site.card("tell").contains("rerun pay"));
}

#[test]
fn a_rerun_refuses_a_commands_pause_and_names_the_way_out_of_a_block() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    let entries = "DAILY RUN --key night -- job night\n\
        DAILY RUN --key dump -- job dump >/run/shared/dump\n";
    site.install("deploy", entries);
    site.run("echo rows >dump; chmod 666 dump; : >fixed; : >runs; chmod 666 runs")
        .code(0);

    for arguments in ["night", "night --yes", "dump --yes"] {
        let key = arguments.trim_end_matches(" --yes");
        site.run(&format!(
            "dblock block {key} --wait 1m -- env -u DBLOCK_PAUSES dblock rerun {arguments} >&2"
        ))
        .code(75)
        .says(&["until a command ends"]);
    }
    assert_eq!(site.read("dump"), "rows\n");
    assert_eq!(site.read("runs"), "");

    let follow_advice = "dblock block night; dblock rerun night >said 2>&1 &
        until grep -q \"to let the job run now, use 'dblock unblock night'\" said; do sleep 0.1; done
        dblock unblock night; wait $!";
    site.run(follow_advice).code(0);
    assert_eq!(site.read("runs"), "night deploy due\n");
}
