//! A job cannot tell `dblock rerun` from cron.

use super::super::{LIMIT, Site};
use crate::support::wait;

/// Writes all that it can see to a file with the name of its key, except what differs for each run or login.
const PROBE: &str = r#"#!/bin/sh
{
    id; pwd; umask; tty </dev/tty
    printf '<%s>\n' "$@"
    env | grep -Ev '^(DBLOCK_(DUE|HELD|LAST_DUE|LEASE|OWNER|TOKEN)|XDG_)' | sort
    echo input; cat
} >/tmp/$DBLOCK_KEY 2>&1
mv /tmp/$DBLOCK_KEY /run/shared/seen/
"#;

/// Each is a variable for the lines from there on, or a command. `LOCK` stands for `dblock run` and a key.
const USER_CRONTAB: &[&str] = &[
    "LOCK -- probe",
    r#"LOCK -- probe 'two  words' "$HOME" ~ \$PATH *.none"#,
    "cd /tmp && LOCK -- probe",
    r"LOCK -- probe 50\% $(date +\%Y)",
    "LOCK -- probe %first%second",
    r"LOCK -- probe %a\%b\c%",
    r"LOCK -- probe 'a\\b' 'c\d' e\\\\f",
    "LOCK -- probe >/dev/null 2>&1 || true",
    "flock -n job.lock LOCK -- probe # a remark",
    "umask 027; ONLY=here nice -n 5 LOCK -- probe",
    "echo piped | LOCK -- probe",
    "STAGE = production ",
    "QUOTED=' a b '",
    "DOUBLE=\"c # d\"",
    "UNEXPANDED=$HOME/x:~",
    "EMPTY=\"\"",
    "LOCK -- probe \"$STAGE\"",
    "STAGE=other",
    "PATH=/opt:/usr/bin:/bin",
    "LOGNAME=somebody",
    "FROM_PAM=crontab",
    "LOCK -- sh -c 'probe \"$0\" </dev/null' zero",
    "SHELL=/bin/bash",
    "HOME=/srv",
    "LOCK -- probe {a,b} &>/dev/null",
    "LOCK --on-failure true -- probe <<<here",
    "( . /opt/settings; exec LOCK -- probe ) &",
];

const SYSTEM_CRONTAB: &[&str] = &[
    "root LOCK -- probe",
    "deploy LOCK -- probe",
    "MAILTO=ops",
    "LANG=C",
    "alice\tcd / && LOCK -- probe größer",
    "root /usr/sbin/runuser -u deploy -- LOCK -- probe",
];

/// Returns a crontab whose entries start in each minute, and adds their keys to `keys`.
fn crontab(lines: &[&str], keys: &mut Vec<String>) -> String {
    let mut text = String::new();
    for line in lines {
        if line.contains("LOCK") {
            let key = format!("form-{}", keys.len());
            let lock = format!("dblock run --every 1d --key {key}");
            text += &format!("* * * * * {}\n", line.replace("LOCK", &lock));
            keys.push(key);
        } else {
            text += &format!("{line}\n");
        }
    }
    text
}

#[test]
fn slow_twenty_forms_of_entry_get_the_same_user_arguments_directory_variables_and_input() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.host.write("/usr/bin/probe", PROBE);
    site.host.write("/opt/settings", "export SOURCED=yes\n");
    let pam = "FROM_PAM=environment\nexport PROXY=\"a b\" # remark\nPATH=/usr/sbin:/usr/bin:/bin\n";
    site.host.write("/etc/environment", pam);
    site.host.write("/etc/default/locale", "LANG=C.UTF-8\n");
    site.run(
        "echo session optional pam_umask.so umask=007 >>/etc/pam.d/common-session-noninteractive",
    )
    .code(0);

    let mut keys = Vec::new();
    site.install("deploy", &crontab(USER_CRONTAB, &mut keys));
    site.install_file("/etc/cron.d/app", &crontab(SYSTEM_CRONTAB, &mut keys));
    assert_eq!(keys.len(), 20);

    site.run("mkdir -m 777 seen && cron").code(0);
    wait::within(LIMIT / 2, "cron to start each entry", || {
        let missing = keys
            .iter()
            .find(|key| site.read(&format!("seen/{key}")).is_empty());
        wait::check(
            missing.is_none(),
            format!("{missing:?} {}", site.read("mail")),
        )
    });
    wait::within(LIMIT, "all runs to end", || {
        let status = site.run("dblock status --json");
        wait::check(
            !status.text().contains("\"held\""),
            status.text().to_owned(),
        )
    });

    let mut differences = Vec::new();
    for key in &keys {
        let file = format!("seen/{key}");
        let under_cron = site.read(&file);
        let rerun = format!(
            "rm {file}; umask 077; MINE=x script -qec 'dblock rerun {key} --force' /dev/null"
        );
        let screen = site.run(&rerun).code(0);
        let again = site.read(&file);
        if again != under_cron {
            differences.push(format!("{}{under_cron:?}\n{again:?}", screen.text()));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
}

#[test]
fn the_umask_is_that_of_crons_pam_session() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.install("deploy", "DAILY dblock run --key k -- sh -c umask\n");
    site.host
        .write("/etc/login.defs", "#UMASK 0\nUMASK\t\t077\n");
    let service = "@include cron-session\n#session optional pam_umask.so umask=0\n";
    site.host.write("/etc/pam.d/cron", service);

    for (session, umask) in [
        ("session required pam_unix.so", "0022"),
        ("session include cron-session", "0022"),
        ("session optional pam_umask.so", "0077"),
        ("-session [default=ok] pam_umask.so usergroups", "0007"),
        ("session optional pam_umask.so umask=027 # hardened", "0027"),
    ] {
        site.host.write("/etc/pam.d/cron-session", session);
        site.run("umask 0; dblock rerun k")
            .stdout(format!("{umask}\n"));
    }
    site.run("usermod -c ,,,,umask=037 deploy; dblock rerun k")
        .stdout("0037\n");
}

#[test]
fn under_cronie_a_job_gets_its_backslashes_the_systems_language_and_sbin() {
    let Some(site) = Site::for_reruns() else {
        return;
    };
    site.host.write("/usr/sbin/crond", "#!/bin/sh\n");
    site.host
        .write("/etc/locale.conf", "LANG=\"en_DK.UTF-8\"\n");
    let entry = r#"DAILY dblock run --key k -- printf '\%s ' App\\Job "$LANG" "$PATH""#;
    site.install_file("/var/spool/cron/deploy", &format!("{entry}\n"));

    site.run("dblock rerun k")
        .stdout(r"App\Job en_DK.UTF-8 /usr/bin:/bin:/usr/sbin:/sbin ");
}
