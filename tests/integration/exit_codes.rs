//! The exit status never lies: the job's own, and each of dblock's.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;

use crate::support::database::Database;
use crate::support::dblock::{Dblock, Output};
use crate::support::ports::free_port;
use crate::support::proxy::Proxy;
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, assert_in_time, on_one_store, sample};

on_one_store!(
    death_by_a_signal_is_passed_on,
    a_shell_shows_128_and_the_signal,
    failed_start_leaves_no_row,
);

#[test]
fn sampled_each_of_the_256_statuses_is_passed_on() {
    let store = TestStore::embedded();
    // From the top, so that the sample has 79 and 127, which are also dblock's own.
    for status in sample((0..=255).rev()) {
        store
            .run("k")
            .job(&format!("exit {status}"))
            .run()
            .code(status)
            .stdout("")
            .quiet();
    }
    store.assert_free("k");
}

/// Runs a job that exits with 7 after `disturb` was called, and returns the
/// output and how long dblock needed to end after its job.
fn exit_7_after(disturb: impl FnOnce(&Proxy)) -> (Output, Duration) {
    let store = TestStore::on_server();
    let proxy = Proxy::start(store.database().server().port());
    let gate = store.gate();
    let run = store
        .run("k")
        .env("DBLOCK_URL", store.database().url_at(proxy.port()));
    let job = format!("echo $$; {}; exit 7", gate.wait());
    let mut running = run.args(["--ttl", "6s"]).job(&job).start();
    running.job();
    disturb(&proxy);
    let begin = Instant::now();
    gate.open();
    (running.wait(), begin.elapsed())
}

#[test]
fn a_release_that_is_refused_is_a_warning() {
    let (output, took) = exit_7_after(Proxy::refuse);
    output.code(7).one_line(&["\"k\""]);
    assert_in_time!(took < Duration::from_secs(6), "{took:?}");
}

#[test]
fn a_release_that_is_never_answered_is_a_warning() {
    let (output, took) = exit_7_after(Proxy::hold);
    output.code(7).one_line(&["\"k\""]);
    // Two call timeouts of less than a third of the TTL each, plus some slack.
    assert_in_time!(took < Duration::from_secs(6), "{took:?}");
}

fn death_by_a_signal_is_passed_on(store: &TestStore) {
    use Signal::{SIGABRT, SIGALRM, SIGHUP, SIGINT, SIGKILL, SIGPIPE, SIGQUIT, SIGSEGV, SIGTERM};
    use Signal::{SIGUSR1, SIGUSR2};
    let signals = [
        SIGABRT, SIGALRM, SIGHUP, SIGINT, SIGKILL, SIGPIPE, SIGQUIT, SIGSEGV, SIGTERM, SIGUSR1,
        SIGUSR2,
    ];
    for signal in signals {
        let job = format!("kill -{} $$", signal as i32);
        store.run("k").job(&job).run().signal(signal).stdout("");
        store.assert_free("k");
    }
    // The job may dump core if its limits allow it; dblock never does.
    let job = "ulimit -c unlimited; exec dblock run --key k -- sh -c 'cd /; kill -SEGV $$'";
    store.shell(job).run().signal(SIGSEGV).stdout("");
    store.assert_free("k");
}

#[test]
fn death_by_a_real_time_signal_is_passed_on() {
    // Libraries do not know these signals by name.
    let store = TestStore::embedded();
    let script = "dblock run --key k -- sh -c 'kill -40 $$'; echo $?";
    store.shell(script).run().code(0).stdout("168\n");
    store.assert_free("k");
    let script = "dblock run --key k -- sh -c 'sleep 0.2 & kill -40 $$'; echo $?";
    store.shell(script).run().code(0).stdout("168\n");
    store.assert_free("k");
    let script = "dblock run --key k -- sh -c 'sh -c \"kill -40 \\$\\$\" & sleep 0.3; exit 3'";
    store.shell(script).run().code(3);
    store.assert_free("k");
}

fn a_shell_shows_128_and_the_signal(store: &TestStore) {
    for (signal, status) in [("KILL", "137\n"), ("SEGV", "139\n"), ("TERM", "143\n")] {
        let script = format!("dblock run --key k -- sh -c 'kill -{signal} $$'; echo $?");
        store.shell(&script).run().code(0).stdout(status);
    }
}

fn script(path: &Path, text: &str, mode: u32) {
    fs::write(path, text).expect("the script can be written");
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).expect("the mode can be set");
}

fn failed_start_leaves_no_row(store: &TestStore) {
    let directory = store.file("bin");
    fs::create_dir(&directory).expect("a directory for scripts");
    script(&directory.join("not-executable"), "#!/bin/sh\n", 0o644);
    script(
        &directory.join("bad-shebang"),
        "#!/no/such/interpreter\n",
        0o755,
    );
    for (command, status) in [
        ("./not-executable", 126),
        ("./bad-shebang", 126),
        ("/", 126),
        ("./no-such-file", 127),
        ("/no/such/file", 127),
        ("no-such-command", 127),
    ] {
        let run = store
            .run("k")
            .cwd(&directory)
            .args(["--", command, "argument"])
            .run();
        run.code(status).stdout("").one_line(&[command]);
        store.assert_free("k");
    }
}

#[test]
fn no_command_is_a_usage_error() {
    refused(
        64,
        configured().args(["run", "--key", "k", "--"]),
        &["COMMAND"],
    );
    refused(64, configured().args(["run", "--key", "k"]), &["COMMAND"]);
}

/// Returns dblock with a valid URL on which nothing listens, so that connecting too early gives a
/// different error.
fn configured() -> Dblock {
    let url = format!("mysql://user@127.0.0.1:{}/locks", free_port());
    Dblock::unconfigured()
        .env("DBLOCK_URL", url)
        .env(PASSWORD_VARIABLE, PASSWORD)
}

/// Checks that a call is refused with a status, one line on stderr, and nothing on stdout.
#[track_caller]
fn refused(status: i32, call: Dblock, words: &[&str]) {
    call.run().code(status).stdout("").one_line(words);
}

#[test]
fn usage_errors_of_the_command_line() {
    refused(
        64,
        configured().arg("no-such-command"),
        &["no-such-command"],
    );
    refused(
        64,
        configured().arg("--no-such-option"),
        &["--no-such-option"],
    );
    refused(
        64,
        configured().args(["run", "--key", "k", "--no-such-option", "--", "true"]),
        &["--no-such-option"],
    );
    refused(64, configured().args(["run", "--", "true"]), &["--key"]);
    refused(64, configured().args(["acquire"]), &["--key"]);
    refused(
        64,
        configured().args(["release", "--key", "k"]),
        &["--owner"],
    );
    refused(
        64,
        configured().args(["release", "--key", "k", "--owner", "me"]),
        &["UUID"],
    );
    for status in ["256", "-1", "x", ""] {
        let busy_exit = format!("--busy-exit={status}");
        refused(
            64,
            configured().args(["run", "--key", "k", &busy_exit, "true"]),
            &["--busy-exit"],
        );
    }
}

/// Mistakes of people who are used to other tools, or have not read the manual.
#[test]
fn likely_mistakes_are_answered_with_the_right_command() {
    for (line, advice) in [
        ("unlock k", "force-release KEY"),
        ("lock k", "run --key KEY"),
        ("ls", "'status'"),
        ("logs", "'history'"),
        ("retry k", "\"Run it again\""),
        ("REDO k", "\"Run it again\""),
        ("crontab --uninstall", "--install --undo"),
        ("service", "'run --service'"),
        ("help services", "its service manager restarts it"),
        ("restart worker", "restarted by its service manager"),
        ("run -k k --timout 1s true", "'--timeout'"),
        ("run -k k --keep true", "'--keep-output'"),
        ("stop k", "force-release KEY"),
        ("kill k", "\"Stop a job\""),
        ("pause k", "'block KEY'"),
        ("resume k", "'unblock KEY'"),
        ("ack k", "'resolve KEY'"),
        ("silence k", "'resolve KEY'"),
        ("drain web-1", "\"Reboot one host\""),
        ("config list", "'config show'"),
        ("stats", "'status'"),
        ("retier k", "'retire'"),
        ("forcerelease k", "'force-release'"),
        ("run -k k --wait echo hi", "--wait -- echo"),
        ("run k -- echo hi", "dblock run --key KEY -- COMMAND"),
        ("acquire k", "dblock acquire --key KEY"),
        ("check k", "dblock status KEY"),
        ("release k", "dblock force-release KEY"),
    ] {
        refused(64, configured().args(line.split(' ')), &[advice]);
    }
    let run = configured().args(["run", "-k", "k", "--wait=5x", "true"]);
    let printed = run.run().code(64).stderr_text().to_owned();
    assert!(!printed.contains("put --"), "{printed}");
    let alone = configured().run().code(64).stdout("");
    alone.says(&["dblock run --key", "dblock status", "dblock alert"]);
}

#[test]
fn the_hint_about_services_leads_to_a_service() {
    let store = crate::support::store::TestStore::embedded();
    let hint = store.dblock().arg("service").run().code(64);
    let command = hint.stderr_text().split('\'').nth(3).expect("a command");

    let service = store.dblock().args(command.split(' ')).args(["-k", "k"]);
    service.job("true").run().code(0);
    let status = store.dblock().args(["status", "--json"]).run().json();
    assert_eq!(status[0]["kind"], "service", "{status}");
}

#[test]
fn another_word_is_not_taken_for_a_typo() {
    for line in [
        "run -k k --restart true",
        "run -k k --retry=3 true",
        "metal",
    ] {
        let output = configured().args(line.split(' ')).run().code(64);
        assert!(!output.stderr_text().contains("similar"), "{output:?}");
    }
}

#[test]
fn a_word_that_only_resembles_a_command_does_not_lead_to_a_change() {
    for (word, command) in [
        ("retry", "retire"),
        ("retrying", "retire"),
        ("retrieve", "retire"),
        ("reload", "release"),
        ("review", "renew"),
        ("restore", "resolve"),
        ("blocked", "block"),
    ] {
        let output = configured().args([word, "k"]).run().code(64);
        let quoted = format!("'{command}");
        let tip = output.stderr_text().replace(&format!("'{word}'"), "");
        assert!(!tip.contains(&quoted), "{output:?}");
    }
}

#[test]
fn an_option_that_needs_every_gets_advice_but_cron_stays_silent() {
    let store = crate::support::store::TestStore::embedded();
    let advice = "nothing without --every";
    for option in ["--tries=2", "--grace=1h", "--prefer=a", "--trigger=manual"] {
        let run = || store.run("k").arg(option);
        run().job("true").run().code(0).quiet();
        run().arg("-v").job("true").run().code(0).says(&[advice]);
    }
    // Settings are meant for the jobs that have a schedule, and may bring one.
    for (settings, option) in [("tries = 2", "--ttl=1m"), ("every = '1h'", "--tries=2")] {
        let file = store.file("config.toml");
        std::fs::write(&file, format!("[run]\n{settings}\n")).expect("a file");
        let run = store
            .run("k")
            .args(["-v", option])
            .env("DBLOCK_CONFIG", file);
        let output = run.env("DBLOCK_PREFER", "").job("true").run().code(0);
        assert!(!output.stderr_text().contains(advice), "{output:?}");
    }
}

#[test]
fn help_and_version_succeed() {
    for option in ["--help", "--version"] {
        let output = Dblock::unconfigured().arg(option).run().code(0).quiet();
        assert!(output.text().contains("dblock"), "{}", output.text());
    }
    let help = |words: &[&str]| {
        let output = Dblock::unconfigured().args(words).run().code(0).quiet();
        output.text().to_owned()
    };
    let block = help(&["block", "--help"]);
    let example = block.find("dblock block nightly-report");
    assert!(
        example.is_some() && example < block.find("Usage:"),
        "{block}"
    );
    assert!(!block.contains("--ssl-ca"), "{block}");
    assert!(block.contains("dblock help connection"), "{block}");
    assert!(help(&["help", "connection"]).contains("--ssl-ca"));
}

#[test]
fn keys_that_cannot_be_stored_are_refused() {
    let long = "x".repeat(300);
    let wide = "😀".repeat(64);
    for key in [
        &long,
        &wide,
        "",
        " a",
        "a ",
        "a\u{3000}",
        "a\tb",
        "a\nb",
        "a\u{7f}",
        "a\u{85}b",
    ] {
        for command in [&["run", "--"][..], &["acquire"], &["status"]] {
            let (command, rest) = command.split_first().expect("a command");
            let call = configured().arg(command);
            let call = if *command == "status" {
                call.arg(key)
            } else {
                call.arg(format!("--key={key}"))
            };
            let call = if rest.is_empty() {
                call
            } else {
                call.args(["--", "true"])
            };
            refused(64, call, &["key"]);
        }
    }
    refused(
        64,
        configured()
            .arg("run")
            .arg(format!("--key={long}"))
            .arg("true"),
        &["255"],
    );
    let bytes = OsStr::from_bytes(b"\xff");
    refused(
        64,
        configured().args(["run", "--key"]).arg(bytes).arg("true"),
        &["UTF-8"],
    );

    let store = TestStore::embedded();
    store
        .run(&"x".repeat(255))
        .args(["--", "true"])
        .run()
        .code(0)
        .quiet();
}

#[test]
fn odd_ttls() {
    for ttl in [
        "0",
        "0s",
        "1ms",
        "999ms",
        "31d",
        "999999999999h",
        "99999999999999999999s",
    ] {
        let call = configured().args(["run", "--key", "k", "--ttl", ttl, "--", "true"]);
        refused(64, call, &["--ttl"]);
    }
    for ttl in ["0", "1ms", "999999999999h"] {
        let call = configured().args(["run", "--key", "k", "--ttl", ttl, "--", "true"]);
        refused(64, call, &["1s", "30d"]);
    }
    for ttl in [
        "", "-1", "-1s", "10X", "ten", "1e3", "nan", "inf", "1s;", "١",
    ] {
        let call = configured()
            .args(["run", "--key", "k"])
            .arg(format!("--ttl={ttl}"));
        refused(64, call.args(["--", "true"]), &["--ttl"]);
    }
    let store = TestStore::embedded();
    for (ttl, milliseconds) in [
        ("1", "1000\n"),
        ("1s", "1000\n"),
        ("1.5s", "1500\n"),
        ("1.5", "1500\n"),
        ("10", "10000\n"),
        ("1m 30s", "90000\n"),
        ("30d", "2592000000\n"),
    ] {
        let run = store
            .run("k")
            .args(["--ttl", ttl])
            .job("echo $DBLOCK_TTL_MS")
            .run();
        run.code(0).stdout(milliseconds).quiet();
    }
}

/// Invalid URLs, some of which contain a secret.
fn nonsense() -> Vec<String> {
    vec![
        "nonsense".to_owned(),
        "".to_owned(),
        "mysql://".to_owned(),
        "mysql://127.0.0.1".to_owned(),
        "sqlite:".to_owned(),
        format!("no-such-scheme://user:{PASSWORD}@127.0.0.1/locks"),
        format!("mysql://user:{PASSWORD}@127.0.0.1:notaport/locks"),
        format!("mysql://user:{PASSWORD}@127.0.0.1:99999/locks"),
        format!("mysql://user:{PASSWORD}@127.0.0.1/"),
        format!("mysql://user:{PASSWORD}@127.0.0.1/locks?no-such-parameter=1"),
        format!("mysql://user:{PASSWORD}#x@127.0.0.1/locks"),
    ]
}

#[test]
fn invalid_url_on_the_command_line_is_a_usage_error() {
    for url in nonsense() {
        refused(64, run().arg("--url").arg(&url).args(TRUE), &["--url"]);
    }
}

#[test]
fn invalid_url_in_the_environment_is_a_configuration_error() {
    let empty = run().env("DBLOCK_URL", "").args(TRUE).run();
    empty.code(78).says(&["DBLOCK_URL", "empty"]);
    for url in nonsense().into_iter().filter(|url| !url.is_empty()) {
        refused(
            78,
            run().env("DBLOCK_URL", &url).args(TRUE),
            &["DBLOCK_URL"],
        );
    }
    let bytes = OsStr::from_bytes(b"mysql://u@h/\xff");
    refused(
        78,
        run().env("DBLOCK_URL", bytes).args(TRUE),
        &["DBLOCK_URL"],
    );
}

/// Returns dblock, about to run a job, without any configuration; options and
/// the job follow.
fn run() -> Dblock {
    Dblock::unconfigured().args(["run", "--key", "k"])
}

const TRUE: [&str; 2] = ["--", "true"];

#[test]
fn missing_store_names_both_ways_to_set_one() {
    refused(78, run().args(TRUE), &["--local", "--url", "DBLOCK_URL"]);
    refused(
        78,
        Dblock::unconfigured().arg("status"),
        &["--local", "--url", "DBLOCK_URL"],
    );
}

#[test]
fn a_named_file_that_cannot_be_read_is_an_error() {
    let store = TestStore::embedded();
    let missing = store.file("missing");
    let words = [missing.to_str().expect("UTF-8")];
    refused(78, run().arg("--config").arg(&missing).args(TRUE), &words);
    refused(78, run().env("DBLOCK_CONFIG", &missing).args(TRUE), &words);
    for file in [&missing, &PathBuf::from("/")] {
        let call = configured()
            .env_remove(PASSWORD_VARIABLE)
            .env("DBLOCK_PASSWORD_FILE", file);
        refused(
            78,
            call.args(["run", "--key", "k", "--", "true"]),
            &["DBLOCK_PASSWORD_FILE"],
        );
    }
}

#[test]
fn invalid_file_is_an_error() {
    let store = TestStore::embedded();
    let file = store.file("config.toml");
    for text in [
        "url = ",
        "url = 7\n",
        "no_such_setting = true\n",
        "url = 'nonsense'\n",
    ] {
        fs::write(&file, text).expect("the file can be written");
        let call = run().arg("--config").arg(&file).args(TRUE);
        refused(78, call, &[file.to_str().expect("UTF-8")]);
    }
}

/// Checks that `run` and `acquire` end with `status` before a job is started.
#[track_caller]
fn no_job(status: i32, url: &str, password: Option<&str>, words: &[&str]) {
    let store = TestStore::embedded();
    let marker = store.file("started");
    let call = || {
        let call = Dblock::unconfigured().env("DBLOCK_URL", url);
        match password {
            Some(password) => call.env(PASSWORD_VARIABLE, password),
            None => call,
        }
    };
    // The options for a busy key neither silence nor change either of them.
    let run = call().args([
        "run",
        "--key",
        "k",
        "--quiet",
        "--busy-exit",
        "0",
        "--",
        "touch",
    ]);
    refused(status, run.arg(&marker), words);
    refused(status, call().args(["acquire", "--key", "k"]), words);
    assert!(!marker.exists(), "the job was started");
}

#[test]
fn a_database_without_tables_is_78_and_names_init() {
    let database = Database::without_tables(Server::shared());
    no_job(78, &database.url(), Some(PASSWORD), &["dblock init"]);
}

#[test]
fn denied_access_is_78() {
    let database = Database::new(Server::shared());
    let url = database.url();
    no_job(78, &url, Some("another"), &[database.user()]);
    no_job(78, &url, Some("another\n"), &["ends with a newline"]);
    no_job(78, &url, None, &[database.user()]);
    let url = format!(
        "mysql://nobody@127.0.0.1:{}/{}",
        database.server().port(),
        database.name()
    );
    no_job(78, &url, Some(PASSWORD), &["nobody"]);
}

#[test]
fn a_missing_database_is_78() {
    let database = Database::without_tables(Server::shared());
    let port = database.server().port();
    // Without any privileges, the server does not reveal whether it exists.
    let url = format!("mysql://{}@127.0.0.1:{port}/no_such_db", database.user());
    no_job(78, &url, Some(PASSWORD), &["no_such_db"]);
    no_job(
        78,
        &format!("mysql://admin@127.0.0.1:{port}/no_such_db"),
        Some(PASSWORD),
        &["no_such_db"],
    );
}

#[test]
fn no_server_is_69() {
    let port = free_port();
    let url = format!("mysql://user@127.0.0.1:{port}/locks");
    no_job(69, &url, Some(PASSWORD), &[&format!("127.0.0.1:{port}")]);

    let proxy = Proxy::start(free_port());
    proxy.refuse();
    let url = format!("mysql://user@127.0.0.1:{}/locks", proxy.port());
    no_job(
        69,
        &url,
        Some(PASSWORD),
        &[&format!("127.0.0.1:{}", proxy.port())],
    );
}

#[test]
fn a_server_that_never_answers_is_69_within_the_limit() {
    let store = TestStore::on_server();
    let proxy = Proxy::start(store.database().server().port());
    proxy.hold();
    let run = store
        .run("k")
        .env("DBLOCK_URL", store.database().url_at(proxy.port()));
    let run = run.args(["--connect-timeout", "1s", "--", "true"]).run();
    run.code(69)
        .stdout("")
        .one_line(&[])
        .took_at_most(Duration::from_secs(5));
    store.assert_free("k");
}
