//! The recipes for crontabs that a tool writes, each on two hosts with a real cron and one MariaDB.
//! All entries are due each minute here, so a test takes two or three.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use super::{DEPLOYING, MONITORING, OPERATING, cron_command, inline_code, recipe_in};
use crate::support::cron_host::CronHost;
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, wait};

/// The limit for a deployment tool on a busy machine, and for three ticks of cron.
const LIMIT: Duration = Duration::from_secs(240);

/// Logs the minute in which it starts, and fails.
const FAILING_JOB: &str = "#!/bin/sh
echo \"$(date +%H:%M) $(basename \"$0\")\" >>/run/shared/runs
echo 'no warehouse' >&2
exit 3
";

/// What supercronic does with a crontab whose entries are all due each minute.
const SUPERCRONIC: &str = "#!/bin/sh
while sleep $((60 - $(date +%s) % 60)); do
    sed -n 's/^[*][* ]*//p' \"$1\" | while read -r command; do sh -c \"$command\" & done
done
";

/// Each host is its own control node, so that the tests need no SSH.
const ANSIBLE: &str = "cd /srv && ansible-playbook -i hosts site.yml";

const PUPPET: &str =
    "puppet apply --hiera_config /srv/hiera.yaml --detailed-exitcodes /srv/site.pp";

struct Site {
    // The hosts come first, so that they are gone before their store is.
    hosts: Vec<CronHost>,
    store: TestStore<'static>,
    /// The hosts' names, with commas between them.
    names: String,
}

impl Site {
    /// Returns `None`, and reports a skip, if this machine cannot make the hosts.
    fn new() -> Option<Self> {
        Self::with_hosts(&["web-1", "web-2"])
    }

    fn with_hosts(names: &[&str]) -> Option<Self> {
        let store = TestStore::on_one_server();
        let shared = store.file("shared");
        fs::create_dir(&shared).expect("a folder");
        for name in ["mail", "runs", "ticks"] {
            fs::write(shared.join(name), "").expect("a file");
            fs::set_permissions(shared.join(name), Permissions::from_mode(0o666))
                .expect("its mode");
        }

        let mut hosts = Vec::new();
        for name in names {
            let host = CronHost::boot(name, &shared).map_err(skipped).ok()?;
            host.write("/opt/report.sh", FAILING_JOB);
            host.write(
                "/usr/local/bin/tell-slack",
                "#!/bin/sh\ncat >>/run/shared/mail\n",
            );
            host.write(
                "/etc/cron.d/ticks",
                "* * * * * root hostname >>/run/shared/ticks\n",
            );
            hosts.push(host);
        }
        let names = names.join(",");
        Some(Self {
            hosts,
            store,
            names,
        })
    }

    /// Returns the blocks of a recipe, with this site's store and with every entry due each minute.
    fn recipe(&self, title: &str) -> Vec<String> {
        let adapt = |code: &str| {
            code.replace("mysql://jobs@db1/ops", &self.store.url())
                .replace("'PASSWORD'", &format!("'{PASSWORD}'"))
                .replace("0 2 * * *", "* * * * *")
                .replace("*/5 * * * *", "* * * * *")
                + "\n"
        };
        recipe_in(DEPLOYING, title).into_iter().map(adapt).collect()
    }

    /// Returns the variables of this environment, for Ansible and for Hiera.
    fn variables(&self) -> String {
        let url = self.store.url();
        let hosts = &self.names;
        format!("dblock_url: '{url}'\ndblock_prefer: '{hosts}'\ndblock_password: '{PASSWORD}'\n")
    }

    fn prepare_ansible(&self) {
        self.write("/srv/hosts", "[web]\nlocalhost ansible_connection=local\n");
        self.run("root", "chmod 600 /srv/hosts");
        self.write("/srv/group_vars/web.yml", &self.variables());
    }

    fn prepare_puppet(&self) {
        let hierarchy = "version: 5\nhierarchy: [{name: common, path: common.yaml}]\n";
        self.write("/srv/hiera.yaml", hierarchy);
        self.write("/srv/data/common.yaml", &self.variables());
    }

    fn write(&self, path: &str, text: &str) {
        for host in &self.hosts {
            host.write(path, text);
        }
    }

    /// Runs a script on each host in turn, and returns what the last has printed on standard error.
    #[track_caller]
    fn run(&self, user: &str, script: &str) -> String {
        let mut errors = String::new();
        for host in &self.hosts {
            let output = host.shell(user, script).start().wait_within(LIMIT).code(0);
            output.stderr_text().clone_into(&mut errors);
        }
        errors
    }

    /// Does what "Configure the hosts" describes.
    fn configure(&self) {
        let url = self.store.url();
        let settings = format!("url = '{url}'\npassword-file = '/etc/dblock/password'\n");
        self.write("/etc/dblock/config.toml", &settings);
        self.write_password("/etc/dblock/password");
    }

    fn write_password(&self, path: &str) {
        self.write(path, PASSWORD);
        self.run("root", &format!("chown deploy {path} && chmod 600 {path}"));
    }

    /// Does what the lines of a Dockerfile say. The files to copy are in /srv.
    fn start_containers(&self, dockerfile: &str) {
        self.write_password("/run/secrets/dblock");

        let mut script = "set -e; cd /srv\n".to_owned();
        for line in dockerfile.lines() {
            script += &match line.split_once(' ').expect("an instruction") {
                ("ENV", variables) => format!("export '{}'\n", variables.replace(' ', "' '")),
                ("COPY", files) => format!("cp -p {files}\n"),
                ("RUN", command) => format!("{command}\n"),
                ("CMD", command) => format!("({command}) >/dev/null 2>&1 &\n"),
                _ => panic!("unknown instruction: {line}"),
            };
        }
        self.run("root", &script);
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.store.file("shared").join(name)).expect(name)
    }

    /// Returns the keys of the jobs that the store expects.
    fn expected_keys(&self) -> Vec<String> {
        let status = self.store.dblock().args(["status", "--json"]).run().json();
        let rows = status.as_array().expect("an array").iter();
        rows.map(|row| row["key"].as_str().expect("a key").to_owned())
            .collect()
    }

    /// Waits for two runs of a job and for a message with these words. Fails if a run was doubled.
    #[track_caller]
    fn assert_runs_once_and_reports(&self, job: &str, words: &str) {
        wait::within(LIMIT, "two runs and a message", || {
            let (runs, mail) = (self.read("runs"), self.read("mail"));
            let is_complete = runs.matches(job).count() >= 2 && mail.contains(words);
            wait::check(is_complete, format!("runs: {runs}; mail: {mail}"))
        });

        let runs = self.read("runs");
        let mut distinct = Vec::from_iter(runs.lines());
        distinct.sort_unstable();
        distinct.dedup();
        assert_eq!(distinct.len(), runs.lines().count(), "{runs}");
    }

    /// Fails unless the crontab that a command prints keeps new jobs together, on each host.
    #[track_caller]
    fn assert_prefers_its_hosts(&self, command: &str) {
        let line = format!("DBLOCK_PREFER={}", self.names);
        self.run("root", &format!("{command} | grep -x {line}"));
    }

    /// Fails unless the cron of each host has been at work.
    #[track_caller]
    fn assert_both_crons_ran(&self) {
        let ticks = self.read("ticks");
        assert!(
            ticks.contains("web-1") && ticks.contains("web-2"),
            "{ticks}"
        );
    }
}

#[test]
fn slow_ansible() {
    let Some(site) = Site::new() else { return };
    let staging = Site::with_hosts(&["staging-1"]).expect("another host");
    let deploy = |playbook: &str| {
        for site in [&site, &staging] {
            site.write("/srv/site.yml", playbook);
            site.run("root", &format!("{ANSIBLE} >&2"));
        }
    };
    for site in [&site, &staging] {
        site.prepare_ansible();
        site.write("/opt/export.sh", "#!/bin/sh\n");
    }
    let playbook = site.recipe("Ansible").remove(0);

    deploy(&playbook);
    for site in [&site, &staging] {
        assert_eq!(site.expected_keys(), ["export", "report"]);
        site.run(
            "root",
            "grep 'key export --keep-output ' /etc/cron.d/app && cron",
        );
    }

    site.assert_prefers_its_hosts("cat /etc/cron.d/app");
    site.assert_runs_once_and_reports("report.sh", "report: FAILING");
    staging.assert_runs_once_and_reports("report.sh", "report: FAILING");
    site.assert_both_crons_ran();

    let without_export = playbook
        .replace("- {key: export", "# {key: export")
        .replace("removed_jobs: []", "removed_jobs: [export]");
    deploy(&without_export);
    for site in [&site, &staging] {
        site.run("root", "! grep export /etc/cron.d/app");
        // A job that has just run is listed until its next due time.
        wait::within(LIMIT, "the retired job to go", || {
            let keys = site.expected_keys();
            wait::check(keys == ["report"], format!("{keys:?}"))
        });
    }
}

#[test]
fn slow_puppet() {
    let Some(site) = Site::new() else { return };
    let deploy = |manifest: &str| {
        site.write("/srv/site.pp", manifest);
        // The status 2 means that changes were made, and none has failed.
        site.run("root", &format!("{PUPPET} >&2; [ $? = 2 ]"));
    };
    site.prepare_puppet();
    let manifest = site.recipe("Puppet").remove(0);

    deploy(&manifest);
    site.assert_prefers_its_hosts("cat /etc/cron.d/dblock-report");
    assert_eq!(site.expected_keys(), ["report"]);

    site.run("root", "cron");
    site.assert_runs_once_and_reports("report.sh", "report: FAILING");
    site.assert_both_crons_ran();

    deploy(&manifest.replace("{ 'report':", "{ 'report': ensure => absent,"));
    assert_eq!(site.expected_keys(), [""; 0]);
}

#[test]
fn slow_ansible_and_puppet_stop_on_a_host_that_cannot_send_mail() {
    let Some(site) = Site::with_hosts(&["web-1"]) else {
        return;
    };
    site.run("root", "rm -f /usr/*/sendmail");
    site.prepare_ansible();
    site.write("/srv/site.yml", &site.recipe("Ansible")[0]);
    site.prepare_puppet();
    site.write("/srv/site.pp", &site.recipe("Puppet")[0]);

    // Puppet's status 6 means that some changes were made, and others have failed.
    for (tool, status) in [(ANSIBLE, 2), (PUPPET, 6)] {
        let said = site.run("root", &format!("{tool} >&2; [ $? = {status} ]"));
        assert!(said.contains("this host has no sendmail"), "{said}");
        assert_eq!(site.run("root", "ls /etc/cron.d >&2"), "ticks\n");
    }
}

#[test]
fn slow_whenever() {
    let Some(site) = Site::new() else { return };
    let [schedule, commands] = &site.recipe("whenever")[..] else {
        panic!("a schedule and the commands are expected");
    };
    let deploy = |schedule: &str| {
        site.write("/srv/config/schedule.rb", schedule);
        site.run("deploy", &format!("cd /srv && {commands}"))
    };
    site.configure();

    // The alerts have to reach cron's mail even if the application logs its jobs' output.
    deploy(&format!("set :output, '/tmp/app.log'\n{schedule}"));
    site.assert_prefers_its_hosts("crontab -u deploy -l");
    assert_eq!(site.expected_keys(), ["report"]);

    site.run("root", "cron");
    site.assert_runs_once_and_reports("report.sh", "report: FAILING");
    site.assert_both_crons_ran();

    let said = deploy(&schedule.replace("command '/opt/report.sh'", ""));
    assert!(said.contains("dblock retire report"), "{said}");
}

#[test]
fn slow_laravel_and_magento() {
    let Some(site) = Site::new() else { return };
    site.configure();
    // Both frameworks print their errors on standard output, so only the alert can mail these.
    let scheduler = FAILING_JOB.replace("'no warehouse' >&2", "\"no warehouse for ${0##*/}\"");
    // Magento's queue consumers outlast the minute.
    let with_consumer = scheduler.replace("exit 3", "sleep 300 >/dev/null 2>&1 &\nexit 3");
    site.write("/usr/bin/php", "#!/bin/sh\nexec \"$@\"\n");
    site.write("/srv/app/artisan", &scheduler);
    site.write("/srv/shop/bin/magento", &with_consumer);
    site.write("/srv/crontab", &site.recipe("Laravel and Magento")[0]);

    site.run(
        "deploy",
        "dblock crontab --check --strict /srv/crontab && crontab /srv/crontab",
    );
    site.run("root", "cron");

    for scheduler in ["artisan", "magento"] {
        site.assert_runs_once_and_reports(scheduler, &format!("no warehouse for {scheduler}"));
    }
    // The alert indents the output that it quotes, and cron's own mail would not.
    let mail = site.read("mail");
    assert!(!mail.contains("\nno warehouse"), "{mail}");
    site.assert_both_crons_ran();
}

#[test]
fn slow_image_with_cron() {
    let Some(site) = Site::new() else { return };
    let [settings, crontab, dockerfile] = &site.recipe("An image with cron")[..] else {
        panic!("three files are expected");
    };
    site.write("/srv/config.toml", settings);
    site.write("/srv/crontab", crontab);
    site.run("root", "rm /usr/sbin/sendmail");
    // As in checkouts with the umasks 002 and 077.
    site.run(
        "root",
        "chmod 664 /srv/crontab && chmod 600 /srv/config.toml",
    );

    site.start_containers(dockerfile);

    site.assert_runs_once_and_reports("report.sh", "report: FAILING");
    site.assert_both_crons_ran();
}

#[test]
fn slow_alpine_image() {
    let Some(site) = Site::new() else { return };
    let image = site.recipe("An image with cron");
    site.write("/srv/config.toml", &image[0]);
    site.write("/srv/crontab", &image[1].replace(" deploy ", " "));
    site.run(
        "root",
        "mkdir /etc/crontabs && cp \"$(command -v busybox)\" /usr/sbin/busybox &&
         ln -sf busybox /usr/sbin/crond",
    );

    site.write("/etc/cron.d/app", &image[1]);
    site.start_containers(&site.recipe("An Alpine image")[0]);
    let remarks = site.run("root", "dblock crontab --check --strict -v /etc/cron.d/app");
    assert!(remarks.contains("never reads this file"), "{remarks}");

    site.assert_runs_once_and_reports("report.sh", "report: FAILING");
}

#[test]
fn slow_image_with_supercronic() {
    let Some(site) = Site::new() else { return };
    let [crontab, dockerfile] = &site.recipe("An image with supercronic")[..] else {
        panic!("two files are expected");
    };
    site.write("/usr/local/bin/supercronic", SUPERCRONIC);
    // As on Alpine. BusyBox would count these days from 0, and the check would refuse the entry.
    site.write("/usr/bin/busybox", "");
    site.run("root", "ln -sf /usr/bin/busybox /usr/sbin/crond");
    let every_other_day = "0 2 */2 * * dblock run --every '0 2 */2 * *' --key export -- true\n";
    site.write("/srv/crontab", &format!("{crontab}{every_other_day}"));

    site.start_containers(dockerfile);

    site.assert_runs_once_and_reports("report.sh", "report: FAILING");
    site.run("root", "pgrep -x supercronic");
}

#[test]
fn slow_account_without_root() {
    let Some(site) = Site::new() else { return };
    let [set_up, crontab, commands] = &site.recipe("An account without root")[..] else {
        panic!("the set-up, a crontab and the commands are expected");
    };
    site.write("/srv/crontab", crontab);
    site.run(
        "root",
        "mkdir -p /srv/dblock/bin && mv /usr/bin/dblock /srv/dblock/bin &&
         tar -C /srv -cf /home/deploy/dblock-1-linux-x86_64.tar.gz dblock",
    );

    // Without settings, the hint names a file that this user can write.
    let hint = site.run("deploy", "! /srv/dblock/bin/dblock status");
    assert!(hint.contains(" ~/.config/dblock/config.toml "), "{hint}");

    site.run(
        "deploy",
        &format!("set -e\n{set_up}crontab /srv/crontab\n{commands}"),
    );
    assert_eq!(site.expected_keys(), ["report"]);

    site.run("root", "cron");
    site.assert_runs_once_and_reports("report.sh", "report: FAILING");
    site.assert_both_crons_ran();
}

/// Returns a command of the manual for a host on which the test plays sudo(8) by logging in as root.
fn without_sudo(command: &str) -> &str {
    command.strip_prefix("sudo ").expect("a command for root")
}

#[test]
fn slow_metrics_for_a_folder_that_belongs_to_root() {
    let Some(site) = Site::with_hosts(&["web-1"]) else {
        return;
    };
    site.configure();
    site.run("root", "install -d /var/lib/prometheus/node-exporter");
    let entry = cron_command(recipe_in(MONITORING, "Prometheus")[0]);
    site.run("deploy", &format!("! {entry}"));

    site.run("root", without_sudo(inline_code(MONITORING, "sudo chown ")));
    site.run("deploy", &entry);
    site.run(
        "root",
        "grep -x 'dblock_up 1' /var/lib/prometheus/node-exporter/dblock.prom",
    );
}

#[test]
fn slow_stop_using_dblock() {
    let Some(site) = Site::with_hosts(&["web-1"]) else {
        return;
    };
    // A mount point cannot be removed. What it covers is the host's private copy.
    site.run("root", "umount /etc/dblock");
    site.configure();
    site.write("/srv/crontab", "0 2 * * * /opt/report.sh\n");
    site.run(
        "deploy",
        "crontab /srv/crontab && dblock crontab --install --yes && dblock alert",
    );
    site.run("deploy", "crontab -l | grep 'dblock run'");

    site.write("/srv/app", "0 3 * * * deploy /opt/invoices.sh\n");
    site.run(
        "root",
        "install -m 644 /srv/app /etc/cron.d && dblock crontab --install --yes /etc/cron.d/app",
    );

    let search = without_sudo(inline_code(OPERATING, "sudo grep "));
    let found = site.run("root", &format!("{search} | cat >&2"));
    assert!(
        found.contains("/etc/cron.d/app") && found.contains("/deploy"),
        "{found}"
    );

    let undo = inline_code(OPERATING, "dblock crontab --install --undo");
    site.run("deploy", &format!("{undo} --yes"));
    let undo = without_sudo(inline_code(
        OPERATING,
        "sudo dblock crontab --install --undo",
    ));
    site.run(
        "root",
        &format!("{undo} --yes && diff /srv/app /etc/cron.d/app"),
    );

    let files = recipe_in(OPERATING, "Stop using dblock")[0];
    let (as_root, as_user) = files.split_once('\n').expect("two commands");
    site.run("root", without_sudo(as_root));
    site.run("deploy", as_user);

    site.run("deploy", "crontab -l | diff /srv/crontab -");
    let search = "find /etc /home /tmp /usr/bin /var/lib -name '*dblock*' >&2";
    assert_eq!(site.run("root", search), "");
}
