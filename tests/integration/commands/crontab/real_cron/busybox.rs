//! BusyBox's crond and crontab(1). The slow tests wait for the next minute, because the crond of
//! Debian 12 crashes on an `@reboot` entry.

use std::path::Path;

use super::{LIMIT, Site};
use crate::support::wait;

const REPORT: &str = "0 2 * * * /bin/echo report\n";
const SYSTEM_PATH: &str = "PATH=/usr/local/bin:/usr/sbin:/usr/bin:/bin";

impl Site {
    pub(super) fn with_busybox() -> Option<Self> {
        let site = Self::new()?;
        site.run(
            "cp \"$(command -v busybox)\" /usr/sbin/busybox.new &&
             mv /usr/sbin/busybox.new /usr/sbin/busybox &&
             ln -sf busybox /usr/sbin/crond && ln -sf /usr/sbin/busybox /usr/bin/crontab",
        )
        .code(0);
        Some(site)
    }

    fn move_dblock_to(&self, directory: &str) {
        let script = format!("mkdir -p {directory} && mv /usr/bin/dblock {directory}");
        self.run(&script).code(0);
    }

    /// Installs a crontab, and starts crond with this variable.
    fn start_crond(&self, crontab: &str, variable: &str) {
        self.write("started", crontab);
        let script = format!("crontab started && env {variable} /usr/sbin/crond");
        self.run(&script).code(0);
    }

    #[track_caller]
    pub(super) fn await_text(&self, name: &str, words: &str) -> String {
        wait::within(LIMIT, words, || {
            let text = self.read(name);
            wait::check(text.contains(words), text)
        });
        self.read(name)
    }
}

#[test]
fn install_fails_and_names_the_backup_if_the_disk_is_full() {
    let Some(site) = Site::with_busybox() else {
        return;
    };
    let restore = "restore the previous version with: ";
    site.write("old", REPORT);
    site.run(
        "mount -t tmpfs -o size=64k none /var/spool/cron/crontabs && crontab old &&
         ! cat /dev/zero >/var/spool/cron/crontabs/filler.log",
    )
    .code(0);

    // The failed attempt frees enough space for the old crontab.
    let install = site.run("dblock crontab --install --yes").code(78);
    install.says(&["unchanged", "disk is full", "/crontab-root-"]);
    site.run("crontab -l").stdout(REPORT);

    // Here the space stays in use, because the old file has a second name.
    let install = site.run(
        "ln /var/spool/cron/crontabs/root /var/spool/cron/crontabs/root.link
         cat /dev/zero >>/var/spool/cron/crontabs/filler.log 2>/dev/null
         dblock crontab --install --yes",
    );
    let install = install.code(78).says(&["damaged", restore]);
    site.run("crontab -l").stdout("");

    let (_, command) = install.stderr_text().split_once(restore).expect("advice");
    site.run(&format!(
        "rm /var/spool/cron/crontabs/filler.log; {command}"
    ))
    .code(0);
    site.run("crontab -l").stdout(REPORT);
}

#[test]
fn slow_a_start_by_crond_is_scheduled_although_it_has_a_terminal() {
    let start = "dblock run --every 1d --tries 1 --key report -- sh -c 'echo run >>runs; exit 1'";
    let entry = format!(
        "* * * * * cd /run/shared; test -t 2 && {{ {start}; {start}; }}; echo end >>runs\n"
    );

    let mut started = Vec::new();
    for daemon in ["crond -f", "busybox crond -f", "setsid -w crond -f"] {
        let Some(site) = Site::with_busybox() else {
            return;
        };
        site.write("tab", &entry);
        site.run("crontab tab").code(0);
        let in_terminal = format!("script -qc '{daemon}' /dev/null >/dev/null");
        let crond = site.host.shell("root", &in_terminal).start();
        started.push((daemon, crond, site));
    }

    for (daemon, _, site) in &started {
        let count_runs = || site.read("runs").matches("run").count();
        site.await_text("runs", "end");
        assert_eq!(count_runs(), 1, "{daemon}");

        // A manual start would not have added its host to the job's.
        let metrics = site.run("dblock metrics").code(0);
        let has_host = metrics
            .text()
            .contains("dblock_key_hosts{key=\"report\"} 1");
        assert!(has_host, "{daemon}: {}", metrics.text());
    }
}

#[test]
fn the_check_says_that_alerts_need_a_mailto() {
    let Some(site) = Site::with_busybox() else {
        return;
    };
    for (variable, is_mailed) in [("", false), ("MAILTO = ops", false), ("MAILTO=ops", true)] {
        site.write("tab", &format!("{variable}\n*/5 * * * * dblock alert\n"));
        let check = site.run("dblock crontab --check --verbose tab").code(0);
        let is_warned = check.stderr_text().contains("put MAILTO=ADDRESS above");
        assert_eq!(is_warned, !is_mailed, "{variable}");
    }

    site.write("tab", "*/5 * * * * dblock alert --command true\n");
    site.run("dblock crontab --check --verbose tab").quiet();
}

#[test]
fn install_offers_no_alert_line_without_a_mailto() {
    let Some(site) = Site::with_busybox() else {
        return;
    };
    site.write("old", REPORT);
    let screen = site
        .run(
            "crontab old && yes '' | head -n 20 | script -qec 'dblock crontab --install' /dev/null",
        )
        .code(0);
    assert!(
        screen.text().contains("MAILTO=ADDRESS"),
        "{}",
        screen.text()
    );

    let installed = site.run("crontab -l");
    assert!(installed.text().contains("dblock run"));
    assert!(!installed.text().contains("dblock alert"));
}

#[test]
fn slow_two_mailtos_each_get_the_alert_once_their_entries_have_names() {
    let Some(site) = Site::with_busybox() else {
        return;
    };
    let crontab = "MAILTO=ops\n* * * * * dblock alert --name ops\n\
        MAILTO=billing\n* * * * * dblock alert --name billing\n";
    site.run("dblock run --every 1d --tries 1 --key report -- false")
        .code(1);
    let sendmail = "#!/bin/sh\nmail=$(cat)\n\
        case $mail in *'report: FAILING'*) echo \"$mail\" | grep ^To: >>/run/shared/mail ;; esac\n";
    site.host.write("/usr/sbin/sendmail", sendmail);

    site.start_crond(crontab, SYSTEM_PATH);
    site.await_text("mail", "To: ops");
    site.await_text("mail", "To: billing");
}

#[test]
fn the_check_advises_names_for_alert_entries_that_differ_only_in_mailto() {
    let Some(site) = Site::with_busybox() else {
        return;
    };
    for (first, second, needs_names) in [
        ("", "", true),
        ("--match 'a*'", "--match='a*' 2>&1", true),
        ("--name ops", "--name billing", false),
        ("--match 'a*'", "--match 'b*'", false),
        ("", "--command true", false),
    ] {
        let crontab = format!(
            "MAILTO=ops\n@hourly dblock alert {first}\n\
             MAILTO=billing\n@hourly dblock alert {second}\n"
        );
        site.write("tab", &crontab);
        let check = site.run("dblock crontab --check --verbose tab").code(0);
        let is_advised = check.stderr_text().contains("its own --name");
        assert_eq!(is_advised, needs_names, "{crontab}");
    }
}

#[test]
fn slow_the_check_and_install_look_for_dblock_in_the_path_of_crond() {
    let Some(site) = Site::with_busybox() else {
        return;
    };
    site.move_dblock_to("/opt/bin");
    site.write(
        "tab",
        "0 2 * * * dblock run --every '0 2 * * *' --key k -- true\n",
    );
    let with_opt = "PATH=/opt/bin:/usr/sbin:/usr/bin:/bin";
    let check = "/opt/bin/dblock crontab --check --strict tab";

    // As in an image, where crond will inherit the PATH of the shell that runs the check.
    site.run(check).code(1);
    site.run(&format!("{with_opt} {check}")).code(0);

    site.start_crond("* * * * * dblock --version >>/run/shared/found\n", with_opt);
    site.await_text("found", "dblock");
    site.run(check).code(0);
    site.run("/opt/bin/dblock crontab --install --yes tab")
        .code(0);
}

#[test]
fn slow_a_converted_entry_runs_whether_or_not_crond_obeys_the_path_line() {
    let Some(site) = Site::with_busybox() else {
        return;
    };
    site.move_dblock_to("/opt/bin");
    let path_line = "PATH=/opt/bin:/usr/bin:/bin";
    let job = "echo ran >>/run/shared/runs";
    site.write("tab", &format!("{path_line}\n* * * * * {job}\n"));
    site.write(
        "bare",
        &format!("{path_line}\n@hourly dblock run -k k -- true\n"),
    );
    let check = format!("{path_line} dblock crontab --check --strict bare");

    site.run(&format!("{path_line} dblock crontab --install --yes tab"))
        .code(0);
    let before_crond = site.run(&check).exit_status().success();
    let crontab =
        site.read("tab") + "* * * * * { command -v dblock; echo end; } >>/run/shared/found\n";
    site.start_crond(&crontab, SYSTEM_PATH);
    site.await_text("runs", "ran");

    let found = site.await_text("found", "end");
    let obeys_line = found.lines().any(|line| Path::new(line).is_absolute());
    assert_eq!(before_crond, obeys_line);
    assert_eq!(site.run(&check).exit_status().success(), obeys_line);
    assert_eq!(crontab.contains("/opt/bin/dblock run"), !obeys_line);
}
