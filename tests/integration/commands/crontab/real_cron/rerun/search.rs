//! Which entry runs, and as whom.

use super::super::Site;

#[test]
fn root_becomes_the_entrys_user_and_others_are_told_to_use_sudo() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.install(
        "deploy",
        "MAILTO=\"\"\nDAILY RUN --key own -- job own --password=secret99\n",
    );
    site.install_file("/etc/cron.d/app", "DAILY deploy RUN --key app -- job app\n");

    let shown = site.run("dblock rerun own --dry-run").code(0);
    let text = shown.text();
    assert!(
        text.starts_with("line 2 of deploy's crontab, as deploy: "),
        "{text}"
    );
    assert!(!text.contains("secret99"), "{text}");
    for key in ["own", "app"] {
        let refused = site.run_as("alice", &format!("dblock rerun {key}"));
        refused
            .code(78)
            .says(&[&format!("sudo dblock rerun {key}")]);
    }
    assert_eq!(site.count_runs(), 0);

    for user in ["root", "deploy"] {
        site.run_as(user, "dblock rerun own").code(3);
        site.run_as(user, "dblock rerun app").code(3);
    }
    let runs = "own deploy due\napp deploy due\n";
    assert_eq!(site.read("runs"), runs.repeat(2));
}

#[test]
fn files_that_cron_ignores_are_left_out() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    let entry = "DAILY root RUN --key k -- job k\n";
    for damage in [
        "mv app app.bak",
        "chown deploy app",
        "chmod 664 app",
        "mv app /opt && ln -s /opt/app app && chown -h deploy app",
        "echo '61 * * * * root true' >>app",
    ] {
        site.install_file("/etc/cron.d/app", entry);
        site.run("dblock rerun k --dry-run").code(0);
        site.run(&format!("cd /etc/cron.d && {damage}")).code(0);
        site.run("dblock rerun k").code(78).says(&["no crontab"]);
        site.run("rm /etc/cron.d/*").code(0);
    }

    for damage in ["chown alice deploy", "chmod 622 deploy", "mv deploy gone"] {
        site.install("deploy", "DAILY RUN --key k -- job k\n");
        site.run(&format!("cd /var/spool/cron/crontabs && {damage}"))
            .code(0);
        site.run("dblock rerun k").code(78);
    }
    assert_eq!(site.count_runs(), 0);
}

#[test]
fn equal_entries_count_as_one_and_unclear_ones_are_refused() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.install(
        "deploy",
        r#"DAILY RUN --key same -- job same
@reboot RUN --key same -- job same
@hourly dblock run --key same -- job cleanup
DAILY RUN --key two -- job one
DAILY RUN --key two -- job other
* * * * * dblock run --service --key worker -- job worker
DAILY RUN --key dated -- sh -c '[ "$(date +\%u)" = 1 ] && job dated'
@daily echo it's only the shell that fails here
"#,
    );

    site.run("dblock rerun same").code(3);
    for (key, words) in [
        (
            "two",
            &["line 4 of", "job one", "line 5 of", "job other"][..],
        ),
        ("worker", &["is a service"]),
        ("dated", &["tests the date"]),
    ] {
        site.run(&format!("dblock rerun {key}"))
            .code(78)
            .says(words);
    }
    assert_eq!(site.read("runs"), "same deploy due\n");
}

#[test]
fn another_users_scheduled_job_does_not_stand_in_for_a_plain_lock() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.install_file("/etc/cron.d/app", "DAILY root dblock run --key k -- job\n");
    site.install("deploy", "DAILY RUN --key k -- job\n");

    let refused = site.run("dblock rerun k").code(78);
    refused.says(&["/etc/cron.d/app", "deploy's crontab"]);
    assert_eq!(site.count_runs(), 0);
}

#[test]
fn a_key_that_is_not_here_gets_the_names_of_its_hosts() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.run_as("root", "RUN --key k -- job k; hostname web-2")
        .code(0);
    let refused = site.run("dblock rerun k").code(78);
    refused.says(&["no crontab on web-2", "is started on web-1"]);
    assert_eq!(site.count_runs(), 1);
}

#[test]
fn a_misspelled_key_gets_the_nearest_one() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.run_as("root", "RUN --key report -- job report; true")
        .code(0);
    let refused = site.run("dblock rerun reprot").code(78);
    refused.says(&["did you mean report?"]);
}

#[test]
fn cronies_spool_is_searched() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    // dblock recognises cronie by the name of its daemon.
    site.host.write("/usr/sbin/crond", "#!/bin/sh\n");
    site.install_file("/var/spool/cron/deploy", "DAILY RUN --key own -- job own\n");
    site.install_file(
        "/etc/cron.d/app.cron",
        "DAILY alice RUN --key app -- job app\n",
    );
    site.install_file(
        "/etc/cron.d/app.rpmsave",
        "DAILY root RUN --key app -- job old\n",
    );

    site.run("dblock rerun own").code(3);
    site.run("dblock rerun app").code(3);
    assert_eq!(site.read("runs"), "own deploy due\napp alice due\n");
}

#[test]
fn busybox_is_refused_with_the_reason() {
    let Some(site) = Site::with_busybox() else {
        return;
    };
    let refused = site.run("dblock rerun k").code(78);
    refused.says(&["BusyBox", "--trigger manual"]);
}
