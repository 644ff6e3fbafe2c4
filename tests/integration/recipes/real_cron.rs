//! Recipes exactly as printed, for the user `deploy` on a throwaway host that is configured as the
//! manual says. Cron and `dblock crontab --check` accept each crontab. The test then starts its entries
//! itself, at the times that it needs.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use super::alerts::Service;
use super::{MONITORING, cron_command, inline_code, recipe, recipe_in};
use crate::support::cron_host::CronHost;
use crate::support::dblock::{Dblock, Output};
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, wait};

const ALERTS: &str = include_str!("../../../docs/alerts.md");

struct Site {
    // The host comes first, so that it is gone before its store is.
    host: CronHost,
    store: TestStore<'static>,
}

impl Site {
    /// Returns a host with a database server, or `None` if this machine cannot make one.
    fn with_server() -> Option<Self> {
        let site = Self::boot(TestStore::on_one_server())?;
        let url = site.store.url();
        site.configure(&format!(
            "url = '{url}'\npassword-file = '/etc/dblock/password'\n"
        ));
        let install = "install -m 600 -o deploy /dev/stdin /etc/dblock/password";
        site.host
            .shell("root", install)
            .stdin(PASSWORD)
            .run()
            .code(0);
        Some(site)
    }

    /// Returns a host with a lock file, which follows a false clock.
    fn with_lock_file() -> Option<Self> {
        let site = Self::boot(TestStore::embedded())?;
        site.configure("url = 'sqlite:/home/deploy/locks.db'\n");
        Some(site)
    }

    fn boot(store: TestStore<'static>) -> Option<Self> {
        let shared = store.file("shared");
        fs::create_dir(&shared).expect("a folder");
        fs::write(shared.join("log"), "").expect("a file");
        fs::set_permissions(shared.join("log"), Permissions::from_mode(0o666)).expect("its mode");

        let host = CronHost::boot_with_cron_only("web-1", &shared)
            .map_err(skipped)
            .ok()?;
        Some(Self { host, store })
    }

    fn configure(&self, settings: &str) {
        let install = "install -D -m 644 /dev/stdin /etc/dblock/config.toml";
        self.host
            .shell("root", install)
            .stdin(settings)
            .run()
            .code(0);
    }

    fn shell(&self, script: &str) -> Dblock {
        self.host.shell("deploy", script)
    }

    /// Writes a program that logs its name and then runs a script.
    fn program(&self, path: &str, script: &str) {
        let text = format!("#!/bin/sh\necho \"${{0##*/}}\" >>/run/shared/log\n{script}\n");
        self.host.write(path, &text);
    }

    /// Returns what has been logged since the last call.
    fn take_log(&self) -> String {
        let path = self.store.file("shared/log");
        let log = fs::read_to_string(&path).expect("the log");
        fs::write(path, "").expect("an empty log");
        log
    }

    /// Installs and checks a crontab, and returns the commands of its entries.
    #[track_caller]
    fn install_crontab(&self, crontab: &str) -> Vec<String> {
        let install = "crontab - && crontab -l | dblock crontab --check --strict";
        self.shell(install)
            .stdin(&format!("{crontab}\n"))
            .run()
            .code(0);

        let entries = crontab
            .lines()
            .filter(|line| !line.starts_with(char::is_uppercase));
        entries.map(cron_command).collect()
    }

    /// Starts an entry with cron's environment, at a time in January 2027 on a host in UTC.
    fn at(&self, day_and_time: &str, command: &str) -> Output {
        let script = format!(
            "env -i HOME=$HOME LOGNAME=deploy PATH=/usr/bin:/bin TZ=UTC FAKETIME_DONT_FAKE_MONOTONIC=1 \
             faketime -m '2027-01-{day_and_time}:01' sh -c \"$(cat)\""
        );
        self.shell(&script).stdin(command).run()
    }

    /// Creates an alert script as its recipe says, for `deploy` or for root.
    fn install_script(&self, name: &str, user: &str, text: &str) {
        let path = format!("/usr/local/bin/{name}");
        let page = if name == "tell-slack" {
            ALERTS
        } else {
            MONITORING
        };
        let create = inline_code(page, &format!("test -e {path}"));
        let create = create.replace("sudo ", "").replace("deploy", user);
        self.host.shell("root", &create).run().code(0);

        self.host
            .shell(user, &format!("cat >{path}"))
            .stdin(text)
            .run()
            .code(0);

        // The step is pasted again, and keeps the script.
        let again = self.host.shell("root", &format!("{create}; cat {path}"));
        again.run().code(0).stdout(text);

        self.host
            .shell("nobody", &format!("cat {path}"))
            .run()
            .fails()
            .says(&["Permission denied"]);
    }

    fn fail(&self, key: &str) {
        self.shell(&format!("dblock run --every 1d --key {key} -- false"))
            .run()
            .code(1);
    }
}

#[test]
fn some_jobs_page_and_the_others_are_mailed() {
    let Some(site) = Site::with_server() else {
        return;
    };
    let service = Service::start();
    let script = service.instead_of(
        "events.pagerduty.com",
        recipe_in(MONITORING, "PagerDuty")[1],
    );
    site.install_script("tell-pagerduty", "deploy", &script);
    let entries = site.install_crontab(recipe_in(MONITORING, "Page for some jobs")[0]);
    let [pager, mail] = &entries[..] else {
        panic!("two entries are expected");
    };

    site.shell("dblock run --every 1d --key dump -- true")
        .run()
        .code(0);
    site.fail("invoices-eu");
    site.fail("thumbnails");
    let (output, _, event) = service.serve(site.shell(pager), "202 Accepted");
    output.code(0).quiet();
    assert_eq!(event["dedup_key"], "invoices-eu");
    assert_eq!(event["routing_key"], "YOUR-INTEGRATION-KEY");

    let mailed = site.shell(mail).run().code(0).quiet();
    assert!(mailed.text().contains("thumbnails: FAILING"), "{mailed:?}");
    assert!(!mailed.text().contains("invoices"), "{mailed:?}");
}

#[test]
fn the_slack_script_works_for_the_only_user_who_can_read_it() {
    let Some(site) = Site::with_server() else {
        return;
    };
    let slack = Service::start();
    let [crontab, script] = recipe_in(ALERTS, "Slack")[..] else {
        panic!("an entry and a script are expected");
    };
    site.install_script(
        "tell-slack",
        "deploy",
        &slack.instead_of("hooks.slack.com", script),
    );
    let entries = site.install_crontab(crontab);

    site.fail("report");
    let (output, _, body) = slack.serve(site.shell(&entries[0]), "200 OK");
    output.code(0).quiet();
    assert!(
        body["text"].to_string().contains("report: FAILING"),
        "{body}"
    );
}

/// The test does what systemd.exec(5) describes: a user without a home gets read-only copies of the
/// credentials, and the state directory. `tests/platforms/systemd` uses the real systemd.
#[test]
fn a_dynamic_user_can_run_the_slack_script_of_root() {
    let Some(site) = Site::with_server() else {
        return;
    };
    let slack = Service::start();
    let script = slack.instead_of("hooks.slack.com", recipe_in(ALERTS, "Slack")[1]);
    site.install_script("tell-slack", "root", &script);

    let unit = recipe_in(MONITORING, "A host without cron")[0].replace("%n", "unit");
    let settings = |name| unit.lines().filter_map(move |line| line.strip_prefix(name));
    let mut preparation = "install -d -o nobody /var/lib/dblock-alert".to_owned();
    for credential in settings("LoadCredential=") {
        let (name, path) = credential.split_once(':').expect("a name and a path");
        preparation +=
            &format!(" && install -D -m 400 -o nobody {path} /run/credentials/unit/{name}");
    }
    site.host.shell("root", &preparation).run().code(0);

    site.fail("report");
    let words = Vec::from_iter(settings("Environment=").chain(settings("ExecStart=")));
    let start = site
        .host
        .shell("nobody", &format!("env -u HOME {}", words.join(" ")));
    let (output, _, body) = slack.serve(start, "200 OK");
    output.code(0);
    assert!(
        body["text"].to_string().contains("report: FAILING"),
        "{body}"
    );
}

/// Returns a host with the script of version 0.6.0's deployment recipe, and the command that starts it.
fn site_that_deploys(deploy: &str) -> Option<(Site, &'static str)> {
    let site = Site::with_server()?;
    site.host.write(
        "/home/deploy/deploy-paused.sh",
        include_str!("deploy-paused.sh"),
    );
    site.program("/home/deploy/deploy.sh", deploy);
    Some((
        site,
        "dblock run --key deploy --wait 10m --pass-credentials -- ./deploy-paused.sh",
    ))
}

fn blocked_keys(site: &Site) -> String {
    let list = r#"dblock status --json | jq -r '.[] | select(.kind == "block") | .key'"#;
    site.shell(list).run().code(0).text().to_owned()
}

#[test]
fn the_former_recipe_for_a_deployment_pauses_the_scheduled_jobs_but_not_its_inner_locks() {
    let steps = "dblock run --key migrate -- true || exit\n\
        dblock run --key 'nightly report' -- true; echo $?; exit ${STATUS-0}";
    let Some((site, deploy)) = site_that_deploys(steps) else {
        return;
    };
    // The first deployment has no job to pause.
    site.shell(deploy).run().code(0).stdout("0\n");

    let jobs =
        "for key in 'nightly report' dunning mailing; do dblock run --every 1d --key \"$key\" true; done
        dblock block dunning --for 1h; dblock block --match mailing --for 7d";
    site.shell(jobs).run().code(0);
    for status in [0, 3] {
        site.shell(&format!("STATUS={status} {deploy}"))
            .run()
            .code(status)
            .stdout("75\n");
        assert_eq!(blocked_keys(&site), "dunning\nmailing\n");
    }

    // CI has the store in variables, which a job gets only with --pass-credentials.
    site.host
        .shell("root", "rm /etc/dblock/config.toml")
        .run()
        .code(0);
    let url = site.store.url();
    let in_ci = format!("DBLOCK_URL='{url}' DBLOCK_PASSWORD=$(cat /etc/dblock/password) {deploy}");
    site.shell(&in_ci).run().code(0).stdout("75\n");
}

#[test]
fn the_former_recipe_lifts_its_blocks_if_it_is_cancelled_while_it_waits() {
    let Some((site, deploy)) = site_that_deploys("") else {
        return;
    };
    let mut job = site
        .store
        .run("report")
        .args(["--every", "1d"])
        .job("echo $$; exec sleep 600")
        .start();
    job.job();

    let deployment = site.shell(&format!("echo $$ >pid; exec {deploy}")).start();
    wait::until("the block", || {
        wait::check(
            deployment.facts().contains("still held"),
            deployment.facts(),
        )
    });
    site.shell("kill $(cat pid)").run().code(0);
    deployment.wait().fails();
    assert_eq!(blocked_keys(&site), "");
    assert_eq!(site.take_log(), "");
}

#[test]
fn the_former_recipe_keeps_its_blocks_until_a_cancelled_deployment_has_stopped() {
    let roll_back = "sleep 1; dblock run --key report -- true; echo $? >>/run/shared/log; exit 1";
    let steps = format!("trap '{roll_back}' TERM; echo deploying >&2; sleep 600 & wait");
    let Some((site, deploy)) = site_that_deploys(&steps) else {
        return;
    };
    site.shell("dblock run --every 1d --key report true")
        .run()
        .code(0);

    let deployment = site.shell(&format!("echo $$ >pid; exec {deploy}")).start();
    wait::until("the deployment", || {
        wait::check(
            deployment.facts().contains("deploying\n"),
            deployment.facts(),
        )
    });
    site.shell("kill $(cat pid)").run().code(0);
    deployment.wait().fails();
    assert_eq!(site.take_log(), "deploy.sh\n75\n");
    assert_eq!(blocked_keys(&site), "");
}

#[test]
fn a_deployment_stops_if_it_cannot_list_the_jobs() {
    let Some((site, deploy)) = site_that_deploys("") else {
        return;
    };
    site.shell("dblock run --every 1d --key report true")
        .run()
        .code(0);
    let failing_status = "#!/bin/sh\n[ $1 != status ] || exit 69\nexec /usr/bin/dblock \"$@\"\n";
    site.host.write("/usr/local/bin/dblock", failing_status);

    site.shell(deploy).run().code(69);
    assert_eq!(site.take_log(), "");
}

#[test]
fn a_holiday_is_skipped_by_the_date_in_the_zone_of_the_schedule() {
    let Some(site) = Site::with_lock_file() else {
        return;
    };
    let [crontab, script] = recipe("No run on a holiday")[..] else {
        panic!("an entry and a script are expected");
    };
    site.host.write("/opt/unless-holiday.sh", script);
    site.program("/opt/export.sh", "");
    let entry = &site.install_crontab(crontab)[0];

    // Without the list, nobody knows whether the job may run.
    site.at("04 16:00", entry).code(1);
    let holidays = "2027-01-01\n#2027-01-05\n2027-01-06 # not 2027-01-07\n";
    site.host.write("/etc/holidays", holidays);
    for (day, log) in [("05", "export.sh\n"), ("06", ""), ("07", "export.sh\n")] {
        site.at(&format!("{day} 16:00"), entry).code(0).quiet();
        assert_eq!(site.take_log(), log, "{day}");
        site.at(&format!("{day} 20:00"), "dblock status --check")
            .code(0);
    }

    let by_hand = entry.replace("--every '0 16 * * 1-5'", "");
    site.at("07 21:00", &by_hand).code(0);
    assert_eq!(site.take_log(), "export.sh\n");

    // At 16:00 in Hawaii, this host's date is already the next day's.
    let hawaii = entry
        .replace("'0 16", "'CRON_TZ=Pacific/Honolulu 0 16")
        .replace("--key export", "--key hawaii");
    for (day, log) in [("06", "export.sh\n"), ("07", "")] {
        site.at(&format!("{day} 02:00"), &hawaii).code(0);
        assert_eq!(site.take_log(), log, "{day}");
    }
}

#[test]
fn a_job_that_has_not_finished_by_eight_raises_an_alert() {
    let Some(site) = Site::with_lock_file() else {
        return;
    };
    site.program("/opt/report.sh", "");
    let entries = site.install_crontab(recipe("Finished by 08:00")[0]);
    let [report, deadline] = &entries[..] else {
        panic!("two entries are expected");
    };

    site.at("04 02:00", report).code(0);
    site.at("04 08:00", deadline).code(0).quiet().stdout("");
    site.at("04 08:05", "dblock alert").code(0).stdout("");

    site.at("05 08:00", deadline).code(2);
    let alert = site.at("05 08:05", "dblock alert").code(0);
    for words in ["report-by-8: FAILING", "has not succeeded in the last 12h"] {
        assert!(alert.text().contains(words), "{alert:?}");
    }
}

#[test]
fn a_dump_that_has_failed_or_is_empty_is_not_uploaded() {
    let Some(site) = Site::with_lock_file() else {
        return;
    };
    site.program("/usr/bin/mysqldump", "");
    site.program("/opt/upload.sh", "zcat \"$1\"; stat -c %a \"$1\"");
    let entry = &site.install_crontab(recipe("A dump that must")[0])[0];

    for (day, dump, status, uploaded) in [
        ("04", "echo rows", 0, "rows\n600\n"),
        ("05", "echo half; exit 2", 2, ""),
        ("06", "", 1, ""),
        ("07", "echo more", 0, "more\n600\n"),
    ] {
        site.program("/usr/bin/mysqldump", dump);
        site.at(&format!("{day} 01:00"), entry)
            .code(status)
            .stdout(uploaded);
    }
}

#[test]
fn the_entries_for_a_dump_and_its_copy_pass_the_check() {
    let Some(site) = Site::with_lock_file() else {
        return;
    };
    let entries = site.install_crontab(recipe("A job that needs another")[0]);
    assert_eq!(entries.len(), 2);
}

/// Kubernetes gives a new volume to root. With `fsGroup`, it lets that group write there, and adds the
/// container's user to it. Each Pod has a new /tmp.
#[test]
fn the_cron_job_for_alerts_reports_an_outage_once_from_an_image_without_root() {
    let Some(site) = Site::with_server() else {
        return;
    };
    let manifest = recipe_in(MONITORING, "Kubernetes")[0];
    let value = |name: &str| {
        let (_, rest) = manifest.split_once(name).expect(name);
        rest.split('}').next().expect("a value")
    };
    let (group, state) = (value("fsGroup: "), value("XDG_STATE_HOME, value: "));
    let volume = format!("install -d -m 2775 -g {group} /srv{state}");
    site.host.shell("root", &volume).run().code(0);
    let tell = "sed -n 's/.*\"event\": *\"\\([a-z-]*\\)\".*/\\1/p' \"$DBLOCK_JSON_FILE\" >>/run/shared/log";
    site.program("/usr/bin/tell-slack", tell);

    let pod = format!(
        "tmp=$(mktemp -d) && chmod 1777 $tmp && read -r password && \
         setpriv --reuid 4242 --regid 4242 --groups {group} env -i PATH=/usr/bin:/bin TMPDIR=$tmp \
         XDG_STATE_HOME=/srv{state} DBLOCK_PASSWORD=$password dblock alert --name slack --command tell-slack"
    );
    // A refused login is an outage that dblock reports without waiting for a minute.
    for password in [PASSWORD, "wrong", "wrong", PASSWORD] {
        let start = site.host.shell("root", &pod);
        start.stdin(&format!("{password}\n")).run().code(0);
    }
    assert_eq!(
        site.take_log(),
        "tell-slack\nstore-down\ntell-slack\nstore-up\n"
    );
}
