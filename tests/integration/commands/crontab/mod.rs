//! `dblock crontab`: a converted line does on three hosts what the original does on one.

mod corrections;
mod date_tests;
mod defaults;
mod dispatchers;
mod exit_status;
mod fleet;
mod input;
mod install;
mod keys_of_others;
mod mail;
mod manual;
mod questions;
mod real_cron;
mod undecided;

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use crate::support::dblock::{Dblock, Output, PROGRAM, search_path};
use crate::support::fleet::{Fleet, on_every_fleet, on_fleets_with_one_clock};
use crate::support::running::Running;
use crate::support::sample;
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, PASSWORD_VARIABLE};

on_every_fleet!(declaration_names_the_jobs_that_are_gone);

on_fleets_with_one_clock!(declared_job_is_missed_from_its_first_due_time);

const NIGHTLY: &str = "0 2 * * * ";

fn crontab(options: &[&str], text: &str) -> Output {
    let call = Dblock::unconfigured().arg("crontab").args(options);
    call.stdin(text).run()
}

impl Fleet<'_> {
    /// Starts the nightly line of a crontab as Debian's cron does.
    fn start_line(&self, text: &str, shell: &str, directory: &Path) -> Running {
        let command = text
            .lines()
            .find_map(|line| line.strip_prefix(NIGHTLY))
            .expect(text);
        let marked = command.replace("\\%", "\0");
        let mut parts = marked.split('%').map(|part| part.replace('\0', "%"));
        let command = parts.next().unwrap_or_default();
        let input = String::from_iter(parts.map(|line| line + "\n"));
        let call = self
            .shell(&format!("{shell} -c \"$LINE\""))
            .env("LINE", command);
        call.cwd(directory).stdin(&input).start()
    }

    /// Returns what some hosts print and leave in a shared directory. Each has to succeed.
    fn effects(&self, line: &str, shell: &str, hosts: usize) -> BTreeMap<String, String> {
        let directory = self.store.file(&format!("shared-by-{hosts}"));
        fs::create_dir(&directory).expect("a directory");
        let started = Vec::from_iter((0..hosts).map(|_| self.start_line(line, shell, &directory)));
        let ended = Vec::from_iter(started.into_iter().map(|host| host.wait().code(0)));
        let files = fs::read_dir(&directory)
            .expect("a directory")
            .flatten()
            .map(|file| {
                let text = fs::read_to_string(file.path()).expect("a file");
                (file.file_name().display().to_string(), text)
            });
        let printed = [
            (
                "stdout".to_owned(),
                ended.iter().map(Output::text).collect(),
            ),
            (
                "stderr".to_owned(),
                ended.iter().map(Output::stderr_text).collect(),
            ),
        ];
        files.chain(printed).collect()
    }

    #[track_caller]
    fn declare(&self, text: &str) -> Output {
        let call = self.shell("dblock crontab --declare --prefix $K");
        call.stdin(text).run().code(0)
    }
}

/// Returns a command that succeeds, with pipes, lists, redirections, quotes, a comment or input.
fn random_command(random: &mut fastrand::Rng) -> String {
    let mut pick = |all: &[&'static str]| all[random.usize(..all.len())];
    let mut command = String::new();
    for operator in [
        "",
        pick(&["; ", " && ", "&&", " || "]),
        pick(&["; ", " && "]),
    ] {
        if !operator.is_empty() && pick(&["more", ""]).is_empty() {
            break;
        }
        let words = [
            "plain",
            "'a  b'",
            "\"it's\"",
            "a\\ b",
            "100\\%",
            "'#'",
            "a#b",
            "\"$K\"",
            "$(echo '|')",
            "`echo x`",
            "$((7 \\% 4))",
            "'\"'\\'",
            "--key",
            "none*",
            "\"a;b\"",
            "é",
            "''",
            "${0:+set}",
        ];
        command += operator;
        command += pick(&[
            "echo",
            "/bin/echo",
            "printf '[\\%s]'",
            "A=1 env echo",
            "cat; echo",
            "cd . && echo",
        ]);
        command += &format!(" {}\t{}", pick(&words), pick(&words));
        command += pick(&["", "", " | tr a-z A-Z", "|tee -a copy"]);
        command += pick(&["", "", " >one", ">>log 2>&1", " >&2"]);
    }
    command
        + pick(&[
            "",
            "",
            " # it's \"so\" | here",
            " %first%it's \\% second",
            "  ",
        ])
}

#[test]
fn sampled_converted_line_on_three_hosts_has_the_effects_of_the_original_on_one() {
    let mut random = fastrand::Rng::with_seed(1);
    let generated = (0..150).map(|_| random_command(&mut random));
    let known = [
        "echo dump | gzip | zcat >backup",
        "echo export && echo send >>sent",
        "cat %a%b",
        "echo early & wait",
    ];
    let commands = known
        .map(str::to_owned)
        .into_iter()
        .chain(sample(generated));
    for (command, shell) in commands.zip(["/bin/sh", "/bin/bash"].iter().cycle()) {
        let (head, line) = (format!("SHELL={shell}\n"), format!("{NIGHTLY}{command}\n"));
        let converted = crontab(&[], &(head.clone() + &line)).code(0);
        crontab(&["--undo"], converted.text())
            .code(0)
            .stdout(head.clone() + &line);
        let converted = converted.text();
        let fleet = Fleet::embedded();
        let original = fleet.at("01-04 02:00").effects(&line, shell, 1);
        assert_eq!(
            fleet.effects(converted, shell, 3),
            original,
            "{line}{converted}"
        );
    }
}

#[test]
fn input_comes_out_unchanged_on_any_error() {
    let good = "@daily /opt/report\n";
    let huge = good.repeat(250_000);
    for (options, text, status) in [
        (&[][..], "@daily /opt/report\n61 * * * * /opt/other", 78),
        (&["--undo"], "no crontab for deploy\n", 78),
        (&["--decalre"], good, 64),
        (&["--check", "--undo"], good, 64),
        (&["--config", "/etc/passwd", "--decalre"], good, 64),
        (&["undo"], good, 78),
        (&["/"], good, 78),
        (&["--prefix", "two words"], good, 64),
        (&["--url", "mysql://jobs:pw@127.0.0.1/ops"], good, 64),
        (&["--declare"], good, 78),
        (&["--declare", "--url", "redis://127.0.0.1:1"], good, 69),
    ] {
        crontab(options, text).code(status).stdout(text);
    }
    let store = TestStore::embedded();
    let file = store.file("huge");
    fs::write(&file, &huge).expect("a file");
    let call = store
        .shell("dblock crontab <\"$1\" | cmp - \"$1\"")
        .arg("sh")
        .arg(&file);
    call.run().code(0).says(&["unchanged", "is limited to"]);
}

#[test]
fn file_that_is_not_utf8_keeps_its_bytes() {
    let store = TestStore::embedded();
    let script = "printf '# caf\\351\\n@daily echo \\377 >x\\n' >before
                  dblock crontab before >after && ! cmp -s before after &&
                  dblock crontab --undo after | cmp - before";
    store.shell(script).cwd(&store.file("")).run().code(0);
}

#[test]
fn check_and_doctor_report_a_mistake() {
    let store = TestStore::embedded();
    let variables = format!(
        "PATH={}\nDBLOCK_URL={}\n",
        search_path().display(),
        store.url()
    );
    let wrong = format!(
        "{variables}{NIGHTLY}dblock run --every '0 2 * * *' -k k -- dump | gzip >dump.gz\n"
    );
    let found = crontab(&["--check"], &wrong).code(1).quiet();
    assert!(
        found
            .text()
            .starts_with("line 3: the | is outside the lock"),
        "{found:?}"
    );
    let right = format!("{variables}{NIGHTLY}bash -o pipefail -c 'dump | gzip >dump.gz'\n");
    let right = crontab(&[], &right).code(0);
    crontab(&["--check"], right.text())
        .code(0)
        .quiet()
        .stdout("no problems\n");
    crontab(&["--check", "-q"], right.text()).code(0).stdout("");

    let program = store.file("crontab");
    fs::write(
        &program,
        format!("#!/bin/sh\ncat <<'END'\n{wrong}@daily unlocked\nEND\n"),
    )
    .expect("a file");
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).expect("a program");
    let doctor = store
        .shell("PATH=$PWD:$PATH dblock doctor")
        .cwd(&store.file(""))
        .run()
        .code(0);
    for finding in ["line 3: the | is outside", "line 4: this job has no lock"] {
        assert!(doctor.text().contains(finding), "{doctor:?}");
    }
}

#[test]
fn mentions_change_the_status_only_with_strict() {
    let converted = crontab(&[], "@daily /opt/report.sh\n").code(0);
    let text = converted.says(&["no store"]).text().to_owned() + "@daily /opt/other.sh\n";
    // Cron would mail them.
    crontab(&["--check"], &text)
        .code(0)
        .quiet()
        .stdout("no problems\n2 warnings; add --verbose to see them\n");
    crontab(&["--check", "-v"], &text)
        .code(0)
        .stdout("no problems\n2 warnings; see above\n")
        .says(&[
            "line 1: this host has no store",
            "line 2: this job has no lock",
        ]);
    crontab(&["--check", "-q"], &text)
        .code(0)
        .quiet()
        .stdout("");
    let strict = crontab(&["--check", "--strict"], &text).code(1).quiet();
    assert_eq!(strict.text().lines().count(), 2, "{strict:?}");
    crontab(&["--strict"], &text).code(64).stdout(&text);
}

#[test]
fn check_fails_for_exactly_the_lines_that_exit_with_64() {
    for (options, is_refused) in [
        ("--evry @daily --key a", true),
        ("--every @daily --key a --ttl 10x", true),
        ("--every @daily", true),
        ("--every @daily --key a --wait", true),
        ("--key a --url mysql:/x", true),
        ("--key a --url nothing", true),
        ("--every @daily -ka --ttl=1m", false),
        ("--key \"a$HOME\" --wait", false),
    ] {
        let command = format!("{PROGRAM} run {options} -- true");
        // Without a store, a line that is accepted ends with 78.
        let status = if is_refused { 64 } else { 78 };
        Dblock::shell(&command).run().code(status);
        crontab(&["--check", "-q"], &format!("@daily {command}\n")).code(is_refused.into());
    }
}

#[test]
fn converted_job_keeps_its_password_and_its_shell_with_postgres() {
    let store = TestStore::postgres();
    let job = store.file("dump");
    fs::write(
        &job,
        "echo \"${BASH_VERSION:+bash} ${PGPASSWORD:+password}\"\n",
    )
    .expect("a file");
    fs::set_permissions(&job, fs::Permissions::from_mode(0o755)).expect("a program");
    let variables = format!(
        "SHELL=/bin/bash\nDBLOCK_URL={}\nPGPASSWORD=x\n",
        store.url()
    );
    let converted = crontab(&[], &format!("{variables}{NIGHTLY}{}\n", job.display())).code(0);
    let (_, line) = converted.text().split_once(NIGHTLY).expect("a job");
    let call = store.shell(&line.replace(" -- ", " --grace 1d -- "));
    let call = call
        .env_remove(PASSWORD_VARIABLE)
        .env("PGPASSWORD", PASSWORD);
    call.run().code(0).stdout("bash password\n");
}

#[test]
fn memory_grows_only_with_the_number_of_variables() {
    let lines = (0..10_000).map(|number| format!("V{number}=x\n@reboot job\n"));
    let text = String::from_iter(lines) + "@daily job\n";
    // A copy of the variables for each job would take 2 GB.
    let call = Dblock::shell("ulimit -d 200000 && exec dblock crontab -q");
    let converted = call.stdin(&text).run_long().code(0);
    assert!(converted.text().ends_with(" -- job\n"));
}

fn declaration_names_the_jobs_that_are_gone(fleet: &Fleet) {
    let both = fleet.declare("@yearly /opt/kept\n@yearly /opt/gone\n");
    assert!(!both.stderr_text().contains("retire"), "{both:?}");
    let check = fleet.dblock("status --check --match \"$K*\"").code(0);
    assert!(check.text().contains("OK"), "{check:?}");

    let kept = both.text().lines().next().expect("a line").to_owned() + "\n";
    let again = fleet.declare(&kept).stdout(&kept);
    let (_, retire) = again
        .stderr_text()
        .split_once("if none does, run: ")
        .expect("a suggestion");
    let retire = retire.lines().next().expect("a line");
    assert!(retire.contains("-gone-"), "{retire}");
    fleet.shell(retire).run().code(0);
    assert!(!fleet.declare(&kept).stderr_text().contains("retire"));
}

fn declared_job_is_missed_from_its_first_due_time(fleet: &Fleet) {
    let text = format!("CRON_TZ=Europe/Berlin\n{NIGHTLY}true\n");
    let declared = fleet.at("01-04 15:00").declare(&text);
    let check = |time| fleet.at(time).dblock("status --check");
    check("01-05 02:30").code(0);
    // Cron may ignore CRON_TZ, and by this time it has been 02:00 in every zone.
    let missed = check("01-05 16:30").code(2);
    assert!(missed.text().contains("NOT TRIED"), "{missed:?}");
    // Declaring again does not silence the alarm.
    fleet.declare(declared.text());
    check("01-05 16:40").code(2);

    let night = fleet
        .at("01-06 02:00")
        .start_line(declared.text(), "sh", &fleet.store.file(""));
    night.wait().code(0).quiet();
    check("01-06 09:00").code(0);
    let status = fleet.dblock("status");
    assert!(status.text().contains("MISSED"), "{status:?}");
}

#[test]
fn container_needs_neither_zone_files_nor_a_private_secret() {
    let tried = Dblock::program("unshare").args(["--mount", "true"]).run();
    if !tried.stderr_text().is_empty() {
        return skipped("a container needs a mount namespace");
    }
    let store = TestStore::on_server();
    let script = "mount -t tmpfs none /usr/share/zoneinfo
        secret=/usr/share/zoneinfo/secret
        mkdir $secret && mount -t tmpfs none $secret
        printf %s \"$DBLOCK_PASSWORD\" >$secret/password && chmod 644 $secret/password
        mount -o remount,ro $secret
        unset DBLOCK_PASSWORD && export DBLOCK_PASSWORD_FILE=$secret/password
        dblock run --every 'CRON_TZ=Asia/Tokyo @daily' -k a printenv DBLOCK_DUE
        CRON_TZ=Asia/Kolkata dblock run --every @daily --grace 1d -k b printenv DBLOCK_DUE";
    let call = store
        .shell("exec unshare --mount sh -ec \"$1\"")
        .args(["sh", script]);
    let output = call.run().code(0).quiet();
    let times = Vec::from_iter(
        output
            .text()
            .lines()
            .filter_map(|due| Some(due.split_once('T')?.1)),
    );
    assert_eq!(times, ["00:00:00+09:00", "00:00:00+05:30"]);
}

#[test]
fn no_suggested_key_and_no_warning_has_the_secret_of_a_query() {
    for (entry, expected) in [
        (
            "#Ansible: site\n0 * * * * php /srv/cron.php?key=sesame",
            "--key cron.",
        ),
        (
            "0 * * * * cd /srv/releases/20270101120000 && php cron.php?key=sesame",
            "--key cron.",
        ),
        (
            "* * * * * php /srv/cron.php?key=sesame && php artisan schedule:run",
            "--key cron.",
        ),
        (
            "0 * * * * php /srv/cron.php?key=sesame",
            "If 'dblock status' lists the old key",
        ),
    ] {
        let output = crontab(&[], &format!("{entry}\n")).code(0);
        let remarks = output.stderr_text();
        assert!(remarks.contains(expected), "{output:?}");
        assert!(!remarks.contains("sesame"), "{output:?}");
    }
}

#[test]
fn an_input_without_jobs_gets_the_advice_to_name_a_file() {
    let store = TestStore::embedded();
    let call = |words: &str| {
        store
            .shell(&format!("dblock crontab {words}"))
            .run()
            .code(0)
    };

    let advice = ["no job was declared", "--declare /etc/cron.d/FILE"];
    call("--declare").says(&advice);
    call("--declare --quiet").quiet();

    for check in ["--check", "--check --strict"] {
        let advice = ["the input is empty", "--check /etc/cron.d/FILE"];
        call(&format!("{check} --verbose")).says(&advice);
        // Cron would mail it.
        call(&format!("{check} >/dev/null")).quiet();
    }
}
