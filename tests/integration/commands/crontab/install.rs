//! `dblock crontab --install`: it installs a crontab that cron can run, or changes nothing.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::path::PathBuf;

use nix::unistd::{User, geteuid};

use crate::support::dblock::{Dblock, Output, PROGRAM};
use crate::support::pty::{CTRL_C, CTRL_D, DASH, Terminal};
use crate::support::redis::Redis;
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, wait};

const REPORT: &str = "0 2 * * * /opt/report.sh\n";
const LOGS: &str = "0 3 * * * logrotate /etc/app.conf\n";

/// Parts of the questions whose answer is yes or no.
pub(super) const OUTPUT: &str = "Keep the output of failed jobs? [YES/no] ";
pub(super) const PREFER: &str = "Prefer ";
pub(super) const ALERT: &str = "Add that line? [YES/no] ";
pub(super) const INSTALL: &str = "Install the new crontab? [YES/no] ";

/// The answers of a user who takes each proposal for [`REPORT`], and then declines to install it.
const REFUSAL: [(&str, &str); 5] = [
    ("[ONE/every] ", ""),
    (OUTPUT, ""),
    (PREFER, ""),
    (ALERT, ""),
    (INSTALL, "no"),
];

/// Like Debian's crontab(1), it installs whatever it is given, even an empty input.
const CRONTAB: &str = r#"#!/bin/sh
cd "${0%/*}"
case $1 in
    -l) cat installed 2>/dev/null || { echo "no crontab for you" >&2; exit 1; } ;;
    -) [ ! -e refuse ] || { echo "errors in crontab file" >&2; exit 1; }
       cat >new && mv new installed ;;
esac"#;

/// A host whose user has a crontab, and names a store in a configuration file.
pub(super) struct Host {
    pub store: TestStore<'static>,
}

impl Host {
    pub(super) fn new(crontab: &str) -> Self {
        Self::with(TestStore::embedded(), crontab)
    }

    pub(super) fn with(store: TestStore<'static>, crontab: &str) -> Self {
        let host = Self { store };
        fs::create_dir_all(host.file("home/.config/dblock")).expect("a directory");
        host.configure(&format!("url = '{}'\n", host.store.url()));
        host.write("crontab", CRONTAB, 0o755);
        host.write("installed", crontab, 0o600);
        host
    }

    fn file(&self, name: &str) -> PathBuf {
        self.store.file(name)
    }

    pub(super) fn write(&self, name: &str, text: &str, mode: u32) {
        fs::write(self.file(name), text).expect("a file");
        fs::set_permissions(self.file(name), Permissions::from_mode(mode)).expect("its mode");
    }

    pub(super) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.file(name)).expect(name)
    }

    pub(super) fn configure(&self, settings: &str) {
        self.write("home/.config/dblock/config.toml", settings, 0o600);
    }

    fn set_up(&self) -> String {
        let directory = self.file("").display().to_string();
        format!("cd '{directory}'; export HOME=$PWD/home PATH=$PWD:$PATH")
    }

    /// Returns a script of the user's, who also has the store's variables, unlike cron.
    pub(super) fn shell(&self, script: &str) -> Dblock {
        self.store.shell(&format!("{}; {script}", self.set_up()))
    }

    pub(super) fn install(&self, options: &str) -> Output {
        self.shell(&format!("dblock crontab --install {options}"))
            .run()
    }

    /// Types a command into a new terminal.
    pub(super) fn type_in(&self, command: &str) -> Terminal {
        let mut terminal = Terminal::with(&self.store, DASH);
        terminal.command(&self.set_up());
        terminal.line(command);
        terminal
    }

    pub(super) fn backups(&self) -> Vec<PathBuf> {
        let files = fs::read_dir(self.file("home/.local/state/dblock"));
        files
            .into_iter()
            .flatten()
            .flatten()
            .map(|it| it.path())
            .collect()
    }

    #[track_caller]
    fn assert_unchanged(&self, crontab: &str) {
        assert_eq!(self.read("installed"), crontab);
        assert_eq!(self.backups(), Vec::<PathBuf>::new());
    }

    pub(super) fn declared_keys(&self) -> Vec<String> {
        let status = self.store.dblock().args(["status", "--json"]).run().json();
        let rows = status.as_array().expect("an array").iter();
        rows.map(|row| row["key"].as_str().expect("a key").to_owned())
            .collect()
    }
}

/// Answers the questions of a dialogue, each of which ends with its choices, and returns its status.
pub(super) fn answer(mut terminal: Terminal, answers: &[(&str, &str)]) -> i32 {
    for (choices, answer) in answers {
        terminal.expect(choices);
        terminal.line(answer);
    }
    terminal.prompt();
    let status = terminal.status();
    terminal.exit();
    status
}

#[test]
fn a_job_that_redis_would_refuse_is_not_installed() {
    let server = Redis::start(&[]);
    let crontab = format!("{REPORT}# dblock: --at-most-once\n0 6 * * * /opt/invoices.sh\n");
    let host = Host::new(&crontab);
    let url = format!("redis://127.0.0.1:{}", server.port());
    host.configure(&format!("url = '{url}'\npassword = '{PASSWORD}'\n"));

    let refused = host.install("--yes").code(78);
    refused.says(&["unchanged", "appendonly yes"]);
    host.assert_unchanged(&crontab);

    for (is_on, status) in [(true, 78), (false, 0)] {
        let host = Host::new(REPORT);
        host.configure(&format!(
            "url = '{url}'\npassword = '{PASSWORD}'\n[run]\nat-most-once = {is_on}\n"
        ));
        host.install("--yes").code(status);
    }
}

#[test]
fn a_comment_that_undoes_an_edit_is_pointed_out() {
    for (comment, edited) in [
        ("--key old", "--key new"),
        ("--key old --timeout 1h", "--key old --timeout 2h"),
    ] {
        let run = format!("{PROGRAM} run --every '0 2 * * *' {edited} -- /opt/report.sh");
        let host = Host::new(&format!("# dblock: {comment}\n0 2 * * * {run}\n"));
        let first = host.install("--yes").code(0);
        let installed = host.read("installed");
        let line = installed.lines().last().expect("the job");
        assert!(line.contains(comment), "{line}");
        first.says(&[&format!(
            "line 2 becomes: {line}: the '# dblock:' comment above this line"
        )]);
        let second = host.install("--yes").code(0);
        assert!(!second.stderr_text().contains("becomes"), "{second:?}");
    }
}

#[test]
fn lines_are_shown_without_their_passwords_before_and_after_conversion() {
    let host = Host::new(
        r#"0 2 * * * /opt/report.sh --password=hunter2
0 3 * * * echo hunter2 | sudo -S /opt/bill.sh
0 4 * * * cd /opt && echo 'hunter2' | sudo -S ./mail.sh
0 5 * * * echo "hunter2\%x" | sudo -S /opt/sync.sh
0 6 * * * sh -c 'echo hunter2 | /opt/load.sh --password-stdin' | logger
0 7 * * * /opt/call.sh -H 'Authorization: Bearer hunter2' >/dev/null
0 8 * * * cd /opt && PGPASSWORD='a;hunter2' ./dump.sh
# dblock: skip
0 9 * * * /opt/local.sh
"#,
    );
    for changed_lines in [7, 0] {
        let output = host.install("--yes").code(0);
        let printed = output.stderr_text();
        assert_eq!(
            printed.matches(" becomes: ").count(),
            changed_lines,
            "{printed}"
        );
        assert!(!printed.contains("hunter2"), "{printed}");
    }
}

#[test]
fn crontab_is_saved_replaced_and_declared_and_can_be_unwrapped() {
    let before = format!("{REPORT}{LOGS}");
    let host = Host::new(&before);
    let done = host.install("--yes").code(0);
    let done = done.says(&[
        "report.sh: one host; ",
        "app.conf: every host; ",
        "declared: 1",
    ]);
    let after = format!(
        "0 2 * * * {PROGRAM} run --every '0 2 * * *' --key report-5a19 -- \
         /opt/report.sh\n# dblock: skip\n{LOGS}"
    );
    assert_eq!(host.read("installed"), after);
    assert_eq!(host.declared_keys(), ["report-5a19"]);
    let [backup] = &host.backups()[..] else {
        panic!("not one backup: {done:?}");
    };
    assert!(
        done.text().contains(&backup.display().to_string()),
        "{done:?}"
    );
    assert_eq!(fs::read_to_string(backup).expect("a backup"), before);
    assert_eq!(
        fs::metadata(backup).expect("a backup").mode() & 0o777,
        0o600
    );
    let directory = fs::metadata(backup.parent().expect("a directory")).expect("a directory");
    assert_eq!(directory.mode() & 0o777, 0o700);
    host.shell("crontab -l | dblock crontab --check --strict")
        .run()
        .code(0);

    host.install("--yes")
        .code(0)
        .stdout("the crontab is unchanged\n");
    assert_eq!(host.backups().len(), 1);

    let added = "@daily /opt/added.sh\n";
    host.write("installed", &(after + added), 0o600);
    host.install("--undo --yes").code(0);
    assert_eq!(
        host.read("installed"),
        format!("{REPORT}# dblock: skip\n{LOGS}{added}")
    );
    assert_eq!(host.declared_keys(), ["report-5a19"]);
    assert_eq!(host.backups().len(), 2);
}

#[test]
fn user_decides_in_a_terminal_and_is_not_asked_twice() {
    let host = Host::new(&format!("{REPORT}{LOGS}@daily /opt/other.sh\n"));
    let answers = [
        ("[ONE/every] ", "n"),
        ("Type 'one', 'every', or line numbers", "1"),
        ("[EVERY/one] ", "ONE"),
        (OUTPUT, "no"),
        (PREFER, "no"),
        (ALERT, "no"),
        (INSTALL, ""),
    ];
    assert_eq!(
        answer(host.type_in("dblock crontab --install"), &answers),
        0
    );
    let installed = host.read("installed");
    let start = format!("# dblock: skip\n{REPORT}# dblock: --key logrotate-");
    assert!(installed.starts_with(&start), "{installed}");
    assert_eq!(installed.matches(" run --every ").count(), 2, "{installed}");
    assert!(!installed.contains("--tries"), "{installed}");
    assert!(!installed.contains("--keep-output"), "{installed}");

    assert_eq!(answer(host.type_in("dblock crontab --install"), &[]), 0);
    assert_eq!(host.read("installed"), installed);
}

#[test]
fn with_each_proposal_taken_status_shows_why_a_job_has_failed() {
    let crontab = "* * * * * ./report.sh\n";
    let host = Host::new(crontab);
    host.write(
        "report.sh",
        "#!/bin/sh\necho no warehouse >&2; exit 3\n",
        0o755,
    );
    let mut terminal = host.type_in("dblock crontab --install");
    terminal.expect("[ONE/every] ");
    terminal.line("");
    terminal.expect("secret");
    let rest = [(OUTPUT, ""), (PREFER, "no"), (ALERT, "no"), (INSTALL, "")];
    assert_eq!(answer(terminal, &rest), 0);
    let entry = host.read("installed");
    host.shell(&entry["* * * * * ".len()..]).run().code(3);
    let key = host.declared_keys().remove(0);
    let status = host.store.dblock().args(["status", &key]).run();
    assert!(status.text().contains("no warehouse"), "{status:?}");

    host.install("--undo --yes").code(0);
    assert_eq!(host.read("installed"), crontab);
    host.install("--yes").code(0);
    assert_eq!(host.read("installed"), entry.replace(" --keep-output", ""));
}

#[test]
fn a_job_that_cannot_be_declared_is_named() {
    let host = Host::new(&format!(
        "0 4 * * * dblock run --every '0 4 * * *' --key backup-$(hostname) -- /opt/backup.sh\n\
         0 5 * * * dblock run --every \"$EVERY\" --key copy -- /opt/copy.sh\n\
         0 6 * * * sh -c 'dblock run --every 1d --key inner -- /opt/inner.sh'\n\
         0 7 * * * {PROGRAM} run --every '0 7 * * *' --key poll -- /opt/poll.sh --every 5\n",
    ));
    let remarks = [
        "declared: 1",
        "ine 1: a job on this line was not declared",
        "ine 2: a job on this line was not declared",
        "ine 3: a job on this line was not declared",
    ];
    host.install("--yes").code(0).says(&remarks);
    let declare = host.shell("crontab -l | dblock crontab --declare");
    let declared = declare.run().code(0).says(&remarks);
    assert!(!declared.stderr.contains("line 4: a job"), "{declared:?}");
}

#[test]
fn nothing_changes_unless_the_user_agrees() {
    let host = Host::new(REPORT);
    host.install("").code(64).says(&["one host", "--yes"]);
    assert_eq!(
        answer(host.type_in("dblock crontab --install"), &REFUSAL),
        64
    );
    for (key, status) in [(CTRL_D, 64), (CTRL_C, 130)] {
        let mut terminal = host.type_in("dblock crontab --install");
        terminal.expect("[ONE/every] ");
        terminal.key(key);
        assert_eq!(answer(terminal, &[]), status);
    }
    host.assert_unchanged(REPORT);
    assert_eq!(host.declared_keys(), [""; 0]);
}

#[test]
fn edit_during_the_questions_is_not_overwritten() {
    let host = Host::new(REPORT);
    let mut terminal = host.type_in("dblock crontab --install");
    terminal.expect("[ONE/every] ");
    host.write("installed", LOGS, 0o600);
    terminal.line("");
    assert_eq!(
        answer(
            terminal,
            &[(OUTPUT, ""), (PREFER, ""), (ALERT, ""), (INSTALL, "")]
        ),
        78
    );
    host.assert_unchanged(LOGS);
}

#[test]
fn nothing_changes_unless_cron_can_use_the_store() {
    let host = Host::with(TestStore::on_server(), REPORT);
    // The password is only in a variable of the caller's.
    host.install("--yes")
        .code(78)
        .says(&["unchanged", "cron would not be able"]);
    let url = format!("url = '{}'\npassword = '{PASSWORD}'\n", host.store.url());
    for (settings, status, words) in [
        ("", 78, "does not pass your environment variables"),
        (
            "url = 'redis://127.0.0.1:1'\nconnect-timeout = '0.2s'",
            69,
            "127.0.0.1:1",
        ),
        (&format!("{url}[run]\nttl = 'long'"), 78, "ttl"),
    ] {
        host.configure(settings);
        host.install("--yes")
            .code(status)
            .one_line(&["unchanged", words]);
    }
    host.assert_unchanged(REPORT);

    host.configure(&url);
    host.install("--yes").code(0);
    assert_eq!(host.declared_keys(), ["report-5a19"]);
}

#[test]
fn variables_of_the_crontab_choose_the_store() {
    let (host, other) = (Host::new(""), TestStore::embedded());
    host.write(
        "installed",
        &format!("DBLOCK_URL={}\n{REPORT}", other.url()),
        0o600,
    );
    host.install("--yes").code(0);
    assert_eq!(host.declared_keys(), [""; 0]);
    let status = other.dblock().arg("status").run();
    assert!(status.text().contains("report-5a19"), "{status:?}");
}

#[test]
fn nothing_changes_if_cron_would_find_an_old_dblock() {
    let host = Host::new("");
    fs::create_dir(host.file("old")).expect("a directory");
    host.write("old/dblock", "#!/bin/sh\necho dblock 0.2.0\n", 0o755);
    let crontab = format!("PATH={}\n{REPORT}", host.file("old").display());
    host.write("installed", &crontab, 0o600);
    host.install("--yes").code(78).one_line(&["version 0.2.0"]);
    host.assert_unchanged(&crontab);
}

#[test]
fn mistakes_leave_the_crontab_as_it_was() {
    let host = Host::new(REPORT);
    for options in ["", "--yes", "--yes --undo", "--yse", "--yes -"] {
        let pipe = format!("crontab -l | dblock crontab --install {options} | crontab -");
        host.shell(&pipe).run().code(0);
        assert_eq!(host.read("installed"), REPORT);
    }
    for copy in host.backups() {
        fs::remove_file(copy).expect("a copy");
    }
    host.install("--yes missing")
        .code(78)
        .one_line(&["cannot read missing"]);
    let misspelt = format!("# dblock skip\n{REPORT}");
    host.write("installed", &misspelt, 0o600);
    host.install("--yes")
        .code(78)
        .one_line(&["line 1", "'# dblock:'"]);
    host.assert_unchanged(&misspelt);

    fs::remove_file(host.file("installed")).expect("no crontab");
    host.install("--yes")
        .code(78)
        .one_line(&["no crontab for you", "use --install FILE"]);
    assert!(!host.file("installed").exists());
}

#[test]
fn under_sudo_the_advice_is_to_run_it_as_the_owner_of_the_jobs() {
    let host = Host::new(REPORT);
    host.write(
        "crontab",
        "#!/bin/sh\necho no crontab for root >&2; exit 1",
        0o755,
    );
    host.install("--yes")
        .code(78)
        .one_line(&["no crontab for root", "without sudo"]);

    host.write("crontab", CRONTAB, 0o755);
    host.install("--yes").code(0);
    assert!(host.read("installed").contains(" run --every "));
}

#[test]
fn crontab_survives_a_pipe_that_a_person_has_added() {
    let host = Host::new(REPORT);
    assert_eq!(
        answer(
            host.type_in("dblock crontab --install | crontab -"),
            &REFUSAL
        ),
        0
    );
    host.assert_unchanged(REPORT);
}

#[test]
fn each_line_is_tried_with_the_variables_for_its_password_command() {
    let crontab = format!("TOKEN={PASSWORD}\n{REPORT}TOKEN=wrong\n@daily /opt/other.sh\n");
    let host = Host::with(TestStore::on_server(), &crontab);
    host.configure(&format!(
        "url = '{}'\npassword-command = 'printenv TOKEN'",
        host.store.url()
    ));
    host.install("--yes").code(78).says(&["Access denied"]);
    host.assert_unchanged(&crontab);
}

#[test]
fn refused_crontab_is_not_declared() {
    let host = Host::new(REPORT);
    host.write("refuse", "", 0o600);
    host.install("--yes")
        .code(78)
        .says(&["unchanged", "errors in crontab file"]);
    assert_eq!(host.read("installed"), REPORT);
    assert_eq!(host.declared_keys(), [""; 0]);
}

#[test]
fn crontab_is_whole_although_dblock_is_killed_while_it_is_installed() {
    // Twice what a pipe holds. Each line takes its time in a debug build, so these are few and long.
    let comments = format!("#{}\n", " some words".repeat(12)).repeat(1_000);
    let host = Host::new(&format!("{comments}{REPORT}"));
    let killing = CRONTAB.replace("cat >new", "kill -KILL $PPID; cat >new");
    host.write("crontab", &killing, 0o755);
    host.install("--yes").fails();
    wait::until("the new crontab", || {
        let installed = host.read("installed");
        wait::check(
            installed.ends_with(" -- /opt/report.sh\n"),
            installed.len().to_string(),
        )
    });
    assert!(host.read("installed").starts_with(&comments));
}

#[test]
fn file_keeps_its_owner_and_mode_and_the_store_is_tried_as_the_user_of_each_line() {
    let nobody = User::from_name("nobody").ok().flatten();
    let Some(nobody) = nobody.filter(|_| geteuid().is_root()) else {
        return skipped("only root can be somebody else");
    };
    let host = Host::new("");
    // Neither the build nor the files of the tests need be within the reach of other users.
    let public = tempfile::tempdir_in("/tmp").expect("a directory");
    let public_file = |name| public.path().join(name);
    fs::set_permissions(public.path(), Permissions::from_mode(0o755)).expect("its mode");
    fs::copy(PROGRAM, public_file("dblock")).expect("a copy");
    fs::create_dir(public_file("locks")).expect("a directory");
    let directory = public.path().display();
    let crontab = format!(
        "PATH={directory}\nDBLOCK_URL=sqlite:{directory}/locks/db\n0 2 * * * nobody /opt/report.sh\n"
    );
    fs::create_dir(host.file("cron.d")).expect("a directory");
    host.write("cron.d/app", &crontab, 0o640);
    chown(host.file("cron.d/app"), Some(1), Some(2)).expect("another owner");

    host.install("--yes cron.d/app")
        .code(78)
        .says(&["jobs of user nobody"]);
    assert_eq!(host.read("cron.d/app"), crontab);

    // Root has no use for the advice to be root.
    host.write("secret", "", 0o600);
    fs::copy(host.file("secret"), public_file("config.toml")).expect("a copy");
    let with_settings = format!("DBLOCK_CONFIG={directory}/config.toml\n{crontab}");
    host.write("with-settings", &with_settings, 0o600);
    host.install("--yes --format system with-settings")
        .code(78)
        .one_line(&[
            "only root may read it; if the file contains no password, make it readable by all \
             users",
            "otherwise, make it readable only by the user who runs the jobs",
        ]);
    // Nor can a line of a crontab become another user.
    chown(public_file("config.toml"), Some(1), None).expect("another owner");
    host.install("--yes --format system with-settings")
        .code(78)
        .one_line(&["otherwise, grant access to user nobody"]);

    fs::copy(host.file("secret"), public_file("password")).expect("a copy");
    let with_password = format!(
        "PATH={directory}\nDBLOCK_URL=mysql://jobs@127.0.0.1:1/ops\n\
         DBLOCK_PASSWORD_FILE={directory}/password\n0 2 * * * nobody /opt/report.sh\n"
    );
    host.write("with-password", &with_password, 0o600);
    host.install("--yes --format system with-password")
        .code(78)
        .one_line(&["only root may read it; grant access to user nobody"]);

    chown(public_file("locks"), Some(nobody.uid.as_raw()), None).expect("another owner");
    host.install("--yes cron.d/app").code(0);
    assert!(
        host.read("cron.d/app")
            .contains(" nobody dblock run --every ")
    );
    let file = fs::metadata(host.file("cron.d/app")).expect("a file");
    assert_eq!((file.uid(), file.gid(), file.mode() & 0o777), (1, 2, 0o640));
    assert_eq!(fs::read_dir(host.file("cron.d")).expect("files").count(), 1);
    let locks = fs::metadata(public_file("locks/db")).expect("a lock file");
    assert_eq!(locks.uid(), nobody.uid.as_raw());
}
