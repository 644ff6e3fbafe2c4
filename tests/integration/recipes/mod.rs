//! Runs each recipe in the documentation as written. The other programs that they start are stubs
//! that log their calls.

mod alerts;
mod at_most_once;
mod by_hand;
mod ci;
mod dashboard;
mod deploying;
mod morning;
mod moving;
mod pipelines;
mod pitfalls;
mod prometheus_rules;
mod readme;
mod real_cron;
mod screen;
mod services;
mod setup;
mod tasks;
mod tutorial;

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use tempfile::TempDir;

use crate::support::database::Database;
use crate::support::dblock::{Dblock, search_path};
use crate::support::ports::free_port;
use crate::support::pty::{DASH, Terminal};
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, cleanup, wait};

/// The hour in UTC at which the tests began.
static HOUR: LazyLock<i64> = LazyLock::new(|| jiff::Timestamp::now().as_second() / 3600 % 24);

const CI: &str = include_str!("../../../docs/ci.md");
const DEPLOYING: &str = include_str!("../../../docs/deploying.md");
const MONITORING: &str = include_str!("../../../docs/monitoring.md");
const OPERATING: &str = include_str!("../../../docs/operating.md");
const TASKS: &str = include_str!("../../../docs/tasks.md");
const OTHER_SCHEDULES: &str = include_str!("../../../docs/reference/other-schedules.md");
const CONVERTING: &str = include_str!("../../../docs/converting.md");

/// The pages that collect recipes.
const COLLECTIONS: [&str; 4] = [
    include_str!("../../../docs/recipes.md"),
    DEPLOYING,
    include_str!("../../../docs/pipelines.md"),
    CI,
];

/// In a mount namespace, gives root a crontab at `$SPOOL` that passes on the variables of the test.
const OWN_SPOOL: &str = "mount -t tmpfs none /var/spool && mkdir -p /var/spool/cron/crontabs && \
    export SPOOL=/var/spool/cron/crontabs/root && install -m 600 /dev/null $SPOOL && \
    env | grep -E \"^(HOME|PATH|TZ|CALLS|LD_PRELOAD|FAKETIME[A-Z_]*)=\" >$SPOOL";

/// Returns the blocks of code in a text, each with its language.
fn blocks(text: &str) -> Vec<(&str, &str)> {
    let blocks = text.split("\n```").skip(1).step_by(2);
    blocks.filter_map(|block| block.split_once('\n')).collect()
}

/// Returns the blocks of code under a heading of the [`COLLECTIONS`].
#[track_caller]
fn recipe(title: &str) -> Vec<&'static str> {
    let heading = format!("\n## {title}");
    let mut pages = COLLECTIONS.into_iter().filter(|it| it.contains(&heading));
    let (Some(page), None) = (pages.next(), pages.next()) else {
        panic!("exactly one page should have the recipe {title:?}");
    };
    recipe_in(page, title)
}

#[track_caller]
pub(crate) fn recipe_in(page: &'static str, title: &str) -> Vec<&'static str> {
    let mut chapters = page.split("\n## ");
    let chapter = chapters.find(|text| text.starts_with(title));
    let chapter = chapter.unwrap_or_else(|| panic!("there is no recipe {title:?}"));
    let blocks: Vec<_> = blocks(chapter).into_iter().map(|(_, code)| code).collect();
    assert!(!blocks.is_empty(), "{title} has no code");
    blocks
}

/// Returns the code between backticks in a page's prose that begins with these words.
#[track_caller]
fn inline_code(page: &'static str, beginning: &str) -> &'static str {
    let found = page.split('`').find(|code| code.starts_with(beginning));
    found.unwrap_or_else(|| panic!("the page has no `{beginning}…`"))
}

/// Returns the command in the last line of a crontab.
pub(crate) fn cron_command(crontab: &str) -> String {
    let line = crontab.lines().last().expect("a line");
    let fields: Vec<&str> = line.split_whitespace().collect();
    assert!(fields.len() > 5, "{line}");
    fields[5..].join(" ").replace("\\%", "%")
}

/// Returns the command of the crontab entry that the manual and the help show first.
pub(crate) fn standard_entry() -> String {
    let page = include_str!("../../../docs/schedules.md");
    cron_command(recipe_in(page, "The standard entry")[0])
}

/// Returns the path of the configuration file in a home, where cron's jobs find it too.
fn configuration_in(home: &Path) -> PathBuf {
    let directory = home.join(".config/dblock");
    fs::create_dir_all(&directory).expect("a directory");
    directory.join("config.toml")
}

/// Returns a command of the documentation for a user who takes each proposal.
fn taking_proposals(command: &str) -> String {
    command.replace("--install", "--install --yes")
}

/// A host with a store, and with stubs that log their calls.
struct Host {
    store: TestStore<'static>,
    programs: PathBuf,
}

impl Host {
    fn new(programs: &[&str]) -> Self {
        Self::with(TestStore::embedded(), programs)
    }

    fn with(store: TestStore<'static>, programs: &[&str]) -> Self {
        let folder = store.file("bin");
        fs::create_dir(&folder).expect("a folder");
        let host = Self {
            store,
            programs: folder,
        };
        for name in programs {
            host.program(name, "");
        }
        host
    }

    /// Returns a host with `report.sh`, whose crontab(1) keeps a file.
    fn with_crontab(text: &str) -> Self {
        Self::with_crontab_and(TestStore::embedded(), text)
    }

    fn with_crontab_and(store: TestStore<'static>, text: &str) -> Self {
        let host = Self::with(store, &["report.sh"]);
        fs::write(host.programs.join("installed"), text).expect("a file");
        let script =
            "#!/bin/sh\ncase $1 in -l) cat installed ;; -) cat >new && mv new installed ;; esac";
        host.program("crontab", script);
        host
    }

    /// Creates a stub that logs its call and then runs a script.
    fn program(&self, name: &str, script: &str) {
        let path = self.programs.join(name);
        let text = match script.strip_prefix("#!") {
            Some(_) => script.to_owned(),
            None => format!("#!/bin/sh\necho \"${{0##*/}} $*\" >>\"$CALLS\"\n{script}\n"),
        };
        fs::write(&path, text).expect("a file");
        fs::set_permissions(&path, Permissions::from_mode(0o755)).expect("it can be started");
    }

    /// Returns a call of a script, in the folder of the programs.
    fn call(&self, script: &str) -> Dblock {
        let path = format!("{}:{}", self.programs.display(), search_path().display());
        let call = self.store.shell(script).cwd(&self.programs);
        // About noon, so that no recipe becomes due again during its test.
        let zone = format!("AAA{}", *HOUR - 12);
        call.env("TZ", zone)
            .env("PATH", path)
            .env("CALLS", self.store.file("calls"))
    }

    fn wait_for_waiters(&self, key: &str, count: usize) {
        wait::until("the waiters to be listed", || {
            let rows = self
                .call(&format!("dblock status --json {key}"))
                .run()
                .json();
            wait::check(rows[0]["waiters"][count - 1].is_object(), rows.to_string())
        });
    }

    /// Returns the programs that have been called, one per line.
    fn calls(&self) -> String {
        fs::read_to_string(self.store.file("calls")).unwrap_or_default()
    }
}

/// The manuals up to version 0.2.7 have this recipe.
#[test]
fn the_password_may_be_set_after_the_tables_are_created() {
    let database = Database::without_tables(Server::alone());
    let user = format!("{}_new", database.user());
    let url = format!(
        "mysql://{user}@{}/{}",
        Server::alone().host(),
        database.name()
    );
    let script = format!(
        "set -e; dblock init --print-sql | mysql
         mysql -e \"ALTER USER {user} IDENTIFIED BY 'secret' ACCOUNT UNLOCK\"
         DBLOCK_PASSWORD=secret dblock run --no-defaults --key k -- true"
    );

    let home = administrator();
    Dblock::shell(&script)
        .env("HOME", home.path())
        .env("DBLOCK_URL", url)
        .run()
        .code(0);
}

#[test]
fn the_schema_file_commits_whatever_the_session_does_by_itself() {
    let database = Database::without_tables(Server::alone());
    let script = format!(
        "mysql --init-command='SET autocommit=0, completion_type=2' {} <schema.sql",
        database.name()
    );

    let home = administrator();
    Dblock::shell(&script)
        .env("HOME", home.path())
        .cwd(Path::new(env!("CARGO_MANIFEST_DIR")))
        .run()
        .code(0);

    let version = database.query("SELECT value FROM dblock_meta WHERE name='schema_version'");
    assert_eq!(version, [["1"]]);
}

#[test]
fn the_dialogue_asks_what_the_manual_shows_and_writes_the_standard_entry() {
    let host = Host::with_crontab_and(TestStore::on_one_server(), "0 2 * * * /opt/report.sh\n");
    let (home, password) = (host.store.file(""), host.store.file("password"));
    fs::write(&password, PASSWORD).expect("a file");
    let (url, password) = (host.store.url(), password.display());
    let settings = format!("url = '{url}'\npassword-file = '{password}'");
    fs::write(configuration_in(&home), settings).expect("a file");
    let mut terminal = Terminal::with(&host.store, DASH);
    let (home, programs) = (home.display(), host.programs.display());
    terminal.line(&format!(
        "cd '{programs}'; unset DBLOCK_URL DBLOCK_PASSWORD; HOME='{home}' PATH=$PWD:$PATH dblock crontab --install"
    ));
    let dialogue = recipe_in(CONVERTING, "Run the conversion")[0];
    for question in dialogue.lines().filter(|line| line.ends_with(']')) {
        // The host has another name.
        terminal.expect(question.trim().split("web-1").next().expect("a question"));
        terminal.line("");
    }
    terminal.prompt();
    let installed = host.call("crontab -l").run().code(0);
    let (_, options) = installed
        .text()
        .split_once("dblock run ")
        .expect("an entry");
    let (before_checksum, rest) = options.split_once("report-").expect("a key");
    let (_, after_checksum) = rest.split_once(' ').expect("options");
    let entry = format!("dblock run {before_checksum}report {after_checksum}");
    assert_eq!(entry.lines().next(), Some(&*standard_entry()));
}

/// The manuals up to version 0.2.6 have this recipe.
#[test]
fn a_line_by_ansible() {
    let tasks = r#"
- ansible.builtin.cron:
    name: report
    minute: "0"
    hour: "2"
    job: dblock run --every '0 2 * * *' --key report --keep-output -- bash -o pipefail -c '/opt/report.sh | gzip >report.gz'
- ansible.builtin.shell: crontab -l | dblock crontab --check
  changed_when: false"#;
    let value = |name: &str| {
        let value = tasks
            .lines()
            .find_map(|line| Some(line.split_once(name)?.1));
        value.expect(name).trim_matches('"').replace("/opt/", "")
    };
    let [minute, hour, job] = ["minute: ", "hour: ", "job: "].map(value);
    let path = search_path();
    let host = Host::with_crontab(&format!(
        "PATH={}\nDBLOCK_URL=sqlite:/nonexistent/locks.db\n{minute} {hour} * * * {job}\n",
        path.display()
    ));
    for command in [&value("shell: "), &job, &job] {
        host.call(command).run().code(0).quiet();
    }
    assert_eq!(host.calls(), "report.sh \n");

    // A failure before the pipe is the job's.
    let host = Host::new(&[]);
    host.program("report.sh", "exit 3");
    host.call(&job).run().code(3);
}

/// Returns a home directory where `mysql` logs in to the server as its administrator.
fn administrator() -> TempDir {
    let home = cleanup::directory();
    let socket = Server::alone().socket();
    let options = format!("[client]\nuser=root\nsocket={}\n", socket.display());
    fs::write(home.path().join(".my.cnf"), options).expect("a file");
    home
}

#[test]
fn the_same_crontab_on_ten_hosts() {
    let host = Host::new(&["report.sh"]);
    let command = cron_command(recipe("The same crontab")[0]).replace("/opt/", "");
    let started: Vec<_> = (0..10).map(|_| host.call(&command).start()).collect();
    for run in started {
        run.wait().code(0);
    }
    assert_eq!(host.calls(), "report.sh \n");
}

/// The manual of version 0.2.0 has this recipe.
#[test]
fn an_alarm_by_a_scheduled_check() {
    let command = "dblock run --every '0 8 * * *' --key watch --success-exit 1,2 \
                   --pass-credentials -- dblock status --check --quiet";
    for (hours, mails) in [(1, 0), (48, 1)] {
        let host = Host::new(&[]);
        host.call("dblock run --every 1d --key report -- true")
            .run()
            .code(0);
        host.store.age_schedules(hours * 3600);
        let started = [(); 3].map(|()| host.call(command).start());
        let sent = started
            .map(|run| run.wait().quiet().text().to_owned())
            .concat();
        assert_eq!(sent.lines().count(), mails, "{sent}");
    }
}

#[test]
fn a_systemd_timer() {
    let host = Host::new(&["report.sh"]);
    let [service, timer] = recipe("A systemd timer")[..] else {
        panic!("two units are expected");
    };
    let packaged = [
        include_str!("../../../packaging/examples/report.service"),
        include_str!("../../../packaging/examples/report.timer"),
    ];
    assert_eq!([service, timer], packaged.map(str::trim_end));
    let start = service
        .lines()
        .find_map(|line| line.strip_prefix("ExecStart=/usr/bin/"));
    let start = start.expect("a command").replace("/opt/", "");
    host.call(&start).run().code(0);
    assert_eq!(host.calls(), "report.sh \n");
    assert_systemd_accepts(
        &host,
        &[("report.service", service), ("report.timer", timer)],
    );
}

/// Has systemd check units, each given with its name. Not every machine has systemd.
fn assert_systemd_accepts(host: &Host, units: &[(&str, &str)]) {
    for (name, unit) in units {
        let unit = unit.replace("/usr/bin/dblock", env!("CARGO_BIN_EXE_dblock"));
        fs::write(host.store.file(name), unit).expect("a file");
    }
    // With an empty search path, systemd reads only this folder, and so cannot warn about the
    // machine's own units. Every service requires this target.
    fs::write(host.store.file("sysinit.target"), "[Unit]\n").expect("a file");

    let verify = "! command -v systemd-analyze >/dev/null || \
                  systemd-analyze verify --man=no \"$@\"";
    let paths = units.iter().map(|(name, _)| host.store.file(name));
    let call = host.call(verify).arg("sh").args(paths);
    let verified = call.env("SYSTEMD_UNIT_PATH", "").run().code(0);
    assert_eq!(verified.stderr_text(), "");
}

#[test]
fn the_times_for_systemd_timers_exist_all_year() {
    let timer = recipe("A systemd timer")[1];
    let nightly = timer
        .lines()
        .find_map(|line| line.strip_prefix("OnCalendar="));
    let time: jiff::civil::Time = nightly.expect("a time").parse().expect("a time of day");
    let zones = [
        "Europe/Berlin",
        "Europe/Helsinki",
        "America/New_York",
        "Australia/Sydney",
    ];
    for zone in zones.map(|name| jiff::tz::TimeZone::get(name).expect("a zone")) {
        let days = jiff::civil::date(2027, 1, 1).series(jiff::Span::new().days(1));
        for day in days.take(365) {
            let moment = zone.to_ambiguous_timestamp(day.to_datetime(time));
            assert!(!moment.is_ambiguous(), "{moment:?}");
        }
    }
    let frequent = "--every '*:0/15 UTC'";
    assert!(OTHER_SCHEDULES.contains(frequent));
    let run = format!("dblock run {frequent} --key sync --trigger manual -- true");
    Host::new(&[]).call(&run).run().code(0);
}

#[test]
fn a_job_that_is_tried_again_after_a_pause() {
    let [entry, script] = recipe("Retry after a pause")[..] else {
        panic!("an entry and a script are expected");
    };
    // The entry is hours late here, which dblock would report.
    let entry = cron_command(entry)
        .replace("/opt/", "")
        .replace("0 2 ", "0 11 ");
    for (last_try, status, alerts) in [(0, 0, 0), (3, 3, 1)] {
        let host = Host::new(&[]);
        host.program("retry.sh", script);
        host.program(
            "import.sh",
            &format!("grep -q 900 \"$CALLS\" && exit {last_try}; exit 3"),
        );
        let alert = format!("DBLOCK_URL='{}' dblock alert", host.store.url());
        host.program("sleep", &alert);
        host.call(&entry).run().code(status).stdout("");
        host.call(&entry).run();
        let tries = "import.sh \nsleep 300\nimport.sh \nsleep 900\nimport.sh \n";
        assert_eq!(host.calls(), tries);
        let sent = host.call(&alert).run().code(0);
        assert_eq!(sent.text().matches("FAILING").count(), alerts, "{sent:?}");
    }
}

#[test]
fn no_jobs_during_a_deployment() {
    let host = Host::new(&[]);
    host.program(
        "deploy.sh",
        "#!/bin/sh\ndblock run --key laravel true; echo $?; exit 3\n",
    );
    let scheduler = "dblock run --every '0 2 1 * *' --shared --timeout 1h --key laravel true";
    host.call(scheduler).run().code(0);

    let for_laravel = inline_code(DEPLOYING, "dblock block laravel");
    for line in [recipe("No jobs during")[0], for_laravel] {
        host.call(line).run().code(3).stdout("75\n");
        host.call("dblock run --key laravel true").run().code(0);
    }
}

#[test]
fn a_job_that_a_deployment_has_put_off_starts_the_new_release() {
    let host = Host::new(&[]);
    let entry = cron_command(recipe("No jobs during")[1]).replace("/srv/app/", "./");
    let releases = r#"for n in 1 2; do
        mkdir $n && echo "echo $n" >$n/sync && chmod +x $n/sync
    done; ln -s 1 current; dblock block sync --for 1h"#;
    host.call(releases).run().code(0);
    // An hourly entry would wait only for a moment near the end of the hour.
    let entry = entry.replace("'0 * * * *'", "1d");
    let waiter = host.call(&format!("exec {entry}")).start();
    host.store.wait_until_reached_by(&waiter);
    host.call("ln -sfn 2 current && dblock unblock sync")
        .run()
        .code(0);
    waiter.wait().code(0).stdout("2\n");
}

#[test]
fn a_line_for_anacron() {
    let host = Host::new(&["report.sh"]);
    let anacrontab = recipe_in(OTHER_SCHEDULES, "Hosts that are not always on")[0];
    let line = anacrontab.lines().last().expect("a line");
    let command: Vec<&str> = line.split_whitespace().skip(3).collect();
    let command = command.join(" ").replace("/opt/", "");
    // It is about noon, so both starts are half a day late for `@daily`.
    for _ in 0..2 {
        host.call(&command).run().code(0).quiet();
    }
    assert_eq!(host.calls(), "report.sh \n");
    host.call("dblock status --check").run().code(0);
}

#[test]
fn a_script_starts_itself_under_its_lock_whoever_calls_it() {
    let host = Host::new(&["step-one.sh", "step-three.sh"]);
    host.program("step-two.sh", "dblock check && echo $DBLOCK_KEY");
    host.program("migrate.sh", recipe("A script with a lock")[0]);
    let under = |key| format!("dblock run --key {key} --pass-credentials -- ");
    for caller in [
        String::new(),
        "sh ".to_owned(),
        under("deploy"),
        under("migrate"),
        under("migrate") + &under("deploy"),
        // The variables of a run that has ended.
        format!("eval \"$({}sh -c 'export -p')\"; ", under("migrate")),
    ] {
        let script = host.call(&format!("{caller}migrate.sh")).run();
        script.code(0).stdout("migrate\n").quiet();
        host.store.assert_free("migrate");
    }
    assert_eq!(
        host.calls(),
        "step-one.sh \nstep-two.sh \nstep-three.sh \n".repeat(6)
    );
}

#[test]
fn a_lock_lasts_across_several_ci_jobs() {
    let host = Host::new(&["deploy.sh"]);
    let run_job = |name: &str| {
        let mut jobs = recipe("A lock across several")[0].split("\n\n");
        let lines = jobs.find(|job| job.starts_with(name)).expect(name).lines();
        let script =
            Vec::from_iter(lines.filter_map(|line| line.strip_prefix("    - "))).join("\n");
        host.call(&format!("set -e; touch lock.env; . ./lock.env\n{script}"))
            .run()
    };
    // The first job has not got the lock.
    run_job("unlock").code(0);
    run_job("lock").code(0);
    run_job("deploy").code(0);
    assert!(host.store.left_ms("staging") > 3_600_000);
    run_job("unlock").code(0);
    host.store.assert_free("staging");
    run_job("deploy")
        .code(77)
        .one_line(&["has expired, has been released"]);
    assert_eq!(host.calls(), "deploy.sh \n");

    // A pipeline is cancelled, and somebody notices that in time.
    run_job("lock").code(0);
    let release = inline_code(CI, "dblock force-release staging");
    host.call(&format!("{release} --yes")).run().code(0);

    // The next time, nobody does.
    run_job("lock").code(0);
    host.store.expire("staging");
    host.call("dblock alert | grep 'HOST DIED'").run().code(0);
    host.call(inline_code(CI, "dblock resolve staging"))
        .run()
        .code(0);
    host.call("dblock status --check").run().code(0);
}

#[test]
fn the_keys_of_ci_are_mailed_but_page_nobody() {
    let entries = recipe("Keep CI off the pager")[0].replace("/usr/local/bin/", "");
    let commands = Vec::from_iter(entries.lines().skip(1).map(cron_command));
    let [pager, mail, gc] = &commands[..] else {
        panic!("three entries are expected");
    };
    let host = Host::new(&[]);
    host.program("tell-pagerduty", "cat >>\"$CALLS\"");
    for key in ["prod-deploy", "preview-17"].repeat(2) {
        host.store.run(key).job("exit 1").run().code(1);
    }
    let killed_build = "dblock acquire --key preview-23 --ttl 1h";
    host.call(killed_build).run().code(0);
    host.store.expire("preview-23");

    host.call(pager).run().code(0).stdout("");
    let paged = host.calls();
    assert!(paged.contains("prod-deploy: FAILING"), "{paged}");
    assert!(!paged.contains("preview"), "{paged}");

    let mailed = host.call(mail).run().code(0);
    for problem in ["preview-17: FAILING", "preview-23: HOST DIED"] {
        assert!(mailed.text().contains(problem), "{mailed:?}");
    }

    host.call(gc).run().code(0).stdout("").quiet();
    let status = host.call("dblock status").run().code(0);
    assert!(!status.text().contains("HOST DIED"), "{status:?}");
}

#[test]
fn a_script_with_a_lock_around_several_steps() {
    let steps = ["step-one.sh", "step-two.sh", "step-three.sh"];
    let host = Host::new(&steps);
    host.program("migrate.sh", recipe("A script with a lock")[1]);
    host.call("migrate.sh").run().code(0);
    assert_eq!(host.calls(), "step-one.sh \nstep-two.sh \nstep-three.sh \n");
    host.call("dblock run --key migrate --wait 10s -- true")
        .run()
        .code(0);
}

#[test]
fn a_kubernetes_cron_job() {
    let host = Host::new(&["report.sh"]);
    let manifest = recipe("A Kubernetes CronJob")[0];
    // The job has one try, so a Pod that replaces a failed one could only exit with 75.
    assert!(manifest.contains("      backoffLimit: 0\n"));
    let mut lines = manifest.lines();
    let command = lines.find_map(|line| line.trim().strip_prefix("command: "));
    let command: Vec<String> =
        serde_json::from_str(command.expect("a command")).expect("an array of texts");
    let call = host.call("exec \"$@\"").arg("sh").args(command);
    call.run().code(0);
    assert_eq!(host.calls(), "report.sh \n");
}

#[test]
fn three_licences_for_everybody() {
    let host = Host::new(&[]);
    // Only one process can create a directory.
    let script = "for n in 1 2 3; do mkdir \"$CALLS.$n\" 2>/dev/null && break; done || exit 9
                  [ -d \"$CALLS.$n\" ] && sleep 0.2 && rmdir \"$CALLS.$n\"";
    host.program("simulate", script);
    let command = recipe("Three licences")[0];
    let started: Vec<_> = (0..7).map(|_| host.call(command).start()).collect();
    for run in started {
        run.wait().code(0);
    }
    assert_eq!(host.calls().lines().count(), 7);
}

#[test]
fn three_customers_are_imported_at_once_and_none_of_them_twice() {
    let host = Host::with(TestStore::on_one_server(), &[]);
    let gate = host.store.gate();
    host.program("import.sh", &format!("echo started; {}", gate.wait()));
    let command = recipe("A lock for each customer")[0];
    let start = |customer| host.call(command).env("CUSTOMER", customer).start();
    let start_job = |customer| {
        let mut import = start(customer);
        import.lines(1);
        import
    };

    let mut imports = vec![start_job("a"), start("a")];
    host.wait_for_waiters("import-a", 1);
    imports.extend([start_job("b"), start_job("c"), start("d")]);
    host.wait_for_waiters("imports", 1);
    assert_eq!(host.calls(), "import.sh a\nimport.sh b\nimport.sh c\n");

    gate.open();
    for import in imports {
        import.wait().code(0);
    }
    assert_eq!(host.calls().lines().count(), 5);
}

#[test]
fn while_the_store_is_down_only_the_switch_deploys() {
    let host = Host::with(TestStore::on_one_server(), &["deploy.sh"]);
    let closed = host.store.database().url_at(free_port());
    let pipeline = || host.call(recipe("Deploy while the store is down")[0]);

    pipeline().env("DBLOCK_URL", &closed).run().code(69);
    assert_eq!(host.calls(), "");

    let with_switch = pipeline().env("WITHOUT_LOCK", "yes");
    with_switch.env("DBLOCK_URL", &closed).run().code(0);
    pipeline().run().code(0);
    assert_eq!(host.calls(), "deploy.sh \n".repeat(2));
}

#[test]
fn a_write_that_no_old_holder_can_undo() {
    let database = Database::new(Server::alone());
    let name = database.name();
    database.query("CREATE TABLE report (id INT PRIMARY KEY, total INT, fence BIGINT)");
    database.query("INSERT INTO report VALUES (1, 0, 0)");
    let host = Host::new(&[]);
    let script = recipe("A write that")[0].replace("mysql ops", &format!("mysql {name}"));
    host.program("write.sh", &script);
    let home = administrator();
    let call = |script: &str| host.call(script).env("HOME", home.path()).run().code(0);
    call("dblock run --key report -- write.sh 5");
    call("DBLOCK_TOKEN=1 write.sh 7");
    let total = database.query("SELECT total FROM report");
    assert_eq!(total, [["5"]]);
}

#[test]
fn a_ping_for_each_success_and_each_failure() {
    let command = recipe("A ping for each")[0];
    let ping = "curl -fsS --max-time 5 https://hc-ping.com/your-check";
    // The second start skips the job, even if the service was down for the first.
    for curl in ["printf OK", "printf 'OK (not found)'", "exit 7"] {
        let host = Host::new(&["report.sh"]);
        host.program("curl", curl);
        let first = host.call(command).run().code(0);
        let has_warned = first.stderr_text().contains("--on-success");
        assert_eq!(has_warned, curl != "printf OK", "{first:?}");
        host.call(command).run().code(0).quiet();
        assert_eq!(host.calls(), format!("report.sh \n{ping}\n"));
    }
    let host = Host::new(&["curl"]);
    host.program("report.sh", "exit 3");
    host.call(command).run().code(3);
    assert_eq!(host.calls(), format!("report.sh \n{ping}/fail\n"));
}

#[test]
fn a_ping_as_the_manual_of_0_2_3_has_it() {
    let ping = "curl -fsS --max-time 5 https://hc-ping.com/your-check";
    let command = format!(
        "dblock run --every '0 2 * * *' --key report --on-failure '{ping}/fail' \
         -- sh -c 'report.sh || exit; {ping} || true'"
    );
    for (status, path) in [(0, ""), (3, "/fail")] {
        let host = Host::new(&["curl"]);
        host.program("report.sh", &format!("exit {status}"));
        host.call(&command).run().code(status);
        assert_eq!(host.calls(), format!("report.sh \n{ping}{path}\n"));
    }
}

#[test]
fn a_container_that_ends_with_its_job() {
    let host = Host::new(&[]);
    host.program(
        "docker",
        "case $1 in
             run) echo $$ >\"$CALLS.pid\"; exec sleep 60 ;;
             stop) kill \"$(cat \"$CALLS.pid\")\" ;;
         esac",
    );
    host.program("container.sh", recipe("A container that")[0]);
    let run = "dblock run --key report --timeout 1s -- container.sh";
    host.call(run).run().code(124);
    let calls = host.calls();
    let stop = "docker run --rm --name report report-image\ndocker stop -t 5 report\n";
    assert!(calls.ends_with(stop), "{calls}");
}

#[test]
fn a_job_on_another_host() {
    let host = Host::new(&["report.sh"]);
    host.program("ssh", "shift; exec sh -c \"$*\"");
    host.call(recipe("A job on another host")[0]).run().code(0);
    let calls = host.calls();
    assert!(calls.ends_with("\nreport.sh \n"), "{calls}");
}

#[test]
fn a_job_that_each_host_runs_for_itself() {
    let host = Host::new(&[]);
    host.program("backup.sh", "[ \"$NAME\" = web-1 ]");
    let command = cron_command(recipe("Watching a job")[0]).replace("/opt/", "");
    for (name, status) in [("web-1", 0), ("web-2", 1)] {
        let call = host.call(&command.replace("web-1", name)).env("NAME", name);
        call.env("DBLOCK_PREFER", "web-1").run().code(status);
    }
    assert_eq!(host.calls(), "backup.sh \nbackup.sh \n");
    let status = host.call("dblock status").run().code(0);
    assert!(
        status.text().contains("backup-web-2: FAILING"),
        "{status:?}"
    );
    assert!(!status.text().contains("backup-web-1: "), "{status:?}");
}

/// Returns the statements of SECURITY.md for an account that can only look, on the store whose
/// block has this number.
fn grants_for_a_viewer(block: usize, viewer: &str) -> Vec<String> {
    let sql = recipe_in(include_str!("../../../SECURITY.md"), "At a glance")[block]
        .replace("viewer", viewer)
        .replace("PASSWORD'", &format!("{PASSWORD}'"));
    let statements = sql.lines().filter_map(|line| line.split_once(';'));
    Vec::from_iter(statements.map(|(statement, _)| statement.to_owned()))
}

fn assert_can_only_look(store: &TestStore<'_>, url: &str) {
    store
        .run("k")
        .args(["--every", "1h"])
        .job("exit 3")
        .run()
        .code(3);
    let as_viewer = |words: &str| {
        store
            .shell(&format!("dblock {words}"))
            .env("DBLOCK_URL", url)
            .run()
    };

    for command in ["status", "history", "history k", "metrics k"] {
        let output = as_viewer(command).code(0).quiet();
        assert!(output.text().to_lowercase().contains("fail"), "{output:?}");
    }
    as_viewer("block k").code(78);
}

#[test]
fn an_account_that_can_only_look() {
    let store = TestStore::on_one_server();
    let database = store.database();
    let viewer = format!("{}_viewer", database.user());
    for statement in grants_for_a_viewer(0, &viewer) {
        let statement = statement.replace("ops", database.name());
        database.server().execute(&statement);
    }
    assert_can_only_look(&store, &database.url().replace(database.user(), &viewer));
}

#[test]
fn an_account_that_can_only_look_with_postgres() {
    let store = TestStore::postgres();
    let database = store.pg();
    let viewer = format!("{}_viewer", database.user());
    for statement in grants_for_a_viewer(1, &viewer) {
        database.query(&statement);
    }
    assert_can_only_look(&store, &database.url().replace(database.user(), &viewer));
}
