//! Keys, passwords and where the settings come from.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use nix::sys::signal::Signal;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use crate::support::certificates::{Authority, Certificate};
use crate::support::dblock::{Dblock, PROGRAM};
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, on_one_store, on_sql_stores};

on_sql_stores!(
    keys_of_different_bytes_are_different_locks,
    credentials_stay_with_dblock,
    credentials_are_passed_on_request,
);
on_one_store!(cron_is_no_login_shell,);

fn keys_of_different_bytes_are_different_locks(store: &TestStore) {
    for (held, other) in [
        ("report", "Report"),
        ("resume", "résumé"),
        ("a", "a\u{200b}"),
        ("ss", "ß"),
        ("A", "Ａ"),
        ("😀", "😁"),
        ("e\u{301}", "é"),
        ("k'", "k''"),
        ("k\\", "k\\\\"),
        ("100%", "100_"),
    ] {
        let acquire = |key: &str| {
            store
                .dblock()
                .arg("acquire")
                .arg(format!("--key={key}"))
                .run()
        };
        let owner = acquire(held).code(0).text().trim_end().to_owned();
        store
            .dblock()
            .args(["run", "--key", other, "--", "true"])
            .run()
            .code(0);
        store
            .dblock()
            .args(["run", "--key", held, "--", "true"])
            .run()
            .code(75);
        store.dblock().args(["status", other]).run().code(77);
        store.dblock().args(["status", held]).run().code(0);
        let release = |key: &str| {
            store
                .dblock()
                .arg("release")
                .arg(format!("--key={key}"))
                .args(["--owner", &owner])
                .run()
        };
        release(other).code(77);
        release(held).code(0).quiet();
    }
}

/// The job prints its environment.
fn shown(store: &TestStore, options: &[&str]) -> String {
    let secret = store.file("secret");
    fs::write(&secret, PASSWORD).expect("the file can be written");
    let mut shown = String::new();
    // One of the two at a time, as in real use.
    for in_file in [false, true] {
        let run = store.run("k").args(options).may_show_the_secret();
        let run = if in_file {
            run.env_remove(PASSWORD_VARIABLE)
                .env("DBLOCK_PASSWORD_FILE", &secret)
        } else {
            run.env(PASSWORD_VARIABLE, PASSWORD)
        };
        let output = run.args(["--", "env"]).run().code(0).quiet();
        shown.push_str(output.text());
    }
    shown
}

const CREDENTIALS: [&str; 4] = [
    "DBLOCK_URL=",
    "DBLOCK_PASSWORD=",
    "DBLOCK_PASSWORD_FILE=",
    PASSWORD,
];

fn credentials_stay_with_dblock(store: &TestStore) {
    let shown = shown(store, &[]);
    for word in CREDENTIALS {
        assert!(!shown.contains(word), "{word:?} in {shown}");
    }
    assert!(shown.contains("DBLOCK_KEY=k\n"), "{shown}");
    // Nor at any verbosity; the test helper checks that.
    store
        .run("k")
        .args(["--verbose", "--", "true"])
        .run()
        .code(0);
}

fn credentials_are_passed_on_request(store: &TestStore) {
    let shown = shown(store, &["--pass-credentials"]);
    for word in CREDENTIALS {
        assert!(shown.contains(word), "no {word:?} in {shown}");
    }
}

#[test]
fn the_password_is_not_in_the_command_line() {
    let store = TestStore::on_server();
    let gate = store.gate();
    let mut running = store
        .run("k")
        .job(&format!("echo $$; {}", gate.wait()))
        .start();
    let job = running.job();
    for pid in [running.pid().to_string(), job.pid().to_string()] {
        let line = fs::read(format!("/proc/{pid}/cmdline")).expect("the process is there");
        assert!(!String::from_utf8_lossy(&line).contains(PASSWORD));
    }
    gate.open();
    running.wait().code(0).quiet();
}

fn cron_is_no_login_shell(store: &TestStore) {
    let script = "env -i DBLOCK_URL=\"$DBLOCK_URL\" DBLOCK_PASSWORD=\"$DBLOCK_PASSWORD\" \
                  \"$PROGRAM\" run --key \"$(date +k-%F)\" -- /bin/echo ran";
    let run = store.shell(script).env("PROGRAM", PROGRAM).run();
    run.code(0).stdout("ran\n").quiet();
    let homeless = store
        .run("k")
        .env("HOME", "/no/such/home")
        .args(["--", "true"]);
    homeless.run().code(0).quiet();
}

#[test]
fn every_password_works() {
    let store = TestStore::on_server();
    let database = store.database();
    let (name, user, port) = (database.name(), database.user(), database.server().port());
    let secret = store.file("secret");
    for password in [
        "p#w", "p?w", "p@w:1/x", "p%w", "p%41w", "ä", "p w", " ", "'\"\\", "",
    ] {
        let quoted = password.replace('\\', "\\\\").replace('\'', "\\'");
        database
            .server()
            .execute(&format!("ALTER USER {user}@'%' IDENTIFIED BY '{quoted}'"));
        let run = || Dblock::unconfigured().args(["run", "--key", "k"]);
        let url = database.url();
        let plain = run()
            .env("DBLOCK_URL", &url)
            .env(PASSWORD_VARIABLE, password);
        plain.args(["--", "true"]).run().code(0).quiet();

        let encoded = utf8_percent_encode(password, NON_ALPHANUMERIC);
        let with = format!("mysql://{user}:{encoded}@127.0.0.1:{port}/{name}");
        run()
            .env("DBLOCK_URL", &with)
            .args(["--", "true"])
            .run()
            .code(0)
            .quiet();
        let typed = run().args(["--url", &with, "--", "true"]).run().code(0);
        if password.is_empty() {
            typed.quiet();
        } else {
            typed.one_line(&["can see a password on the command line"]);
        }

        // Editors end a file with a newline, which is not part of the secret.
        for end in ["", "\n", "\r\n"] {
            fs::write(&secret, format!("{password}{end}")).expect("the file can be written");
            let file = run()
                .env("DBLOCK_URL", &url)
                .env("DBLOCK_PASSWORD_FILE", &secret);
            file.args(["--", "true"]).run().code(0).quiet();
        }
    }
}

#[test]
fn first_source_selects_the_store() {
    let stores = [(); 3].map(|()| TestStore::embedded());
    let urls = stores.each_ref().map(TestStore::url);
    let config = stores[0].file("config.toml");
    fs::write(&config, format!("url = '{}'\n", urls[2])).expect("the file can be written");
    let home = stores[0].file("xdg");
    fs::create_dir_all(home.join("dblock")).expect("the directory can be made");
    fs::copy(&config, home.join("dblock/config.toml")).expect("the file can be copied");

    let acquire = || Dblock::unconfigured().args(["acquire", "--key", "k"]);
    let by_file = || acquire().env("DBLOCK_CONFIG", &config);
    let by_variable = || by_file().env("DBLOCK_URL", &urls[1]);
    for (call, expected) in [
        (by_variable().args(["--url", &urls[0]]), 0),
        (by_variable(), 1),
        (by_file(), 2),
        (acquire().arg("--config").arg(&config), 2),
        (acquire().env("XDG_CONFIG_HOME", &home), 2),
    ] {
        call.run().code(0).quiet();
        let held = stores.iter().position(|store| !store.rows("k").is_empty());
        assert_eq!(held, Some(expected));
        stores[expected].delete("k");
    }
}

#[test]
fn trailing_newline_of_a_url_is_ignored() {
    let store = TestStore::embedded();
    for end in ["\n", "\r\n"] {
        let run = store.run("k").env("DBLOCK_URL", store.url() + end);
        run.job("exit 5").run().code(5).quiet();
    }
    let on_server = Dblock::unconfigured().env("DBLOCK_URL", "mysql://u@h/d\nx");
    on_server
        .args(["config", "show"])
        .run()
        .code(78)
        .one_line(&["a newline"]);
}

/// Calls dblock with a configuration file.
fn configured(file: &Path) -> Dblock {
    Dblock::unconfigured().env("DBLOCK_CONFIG", file)
}

#[test]
fn config_show_masks_the_secrets_in_hooks() {
    let store = TestStore::embedded();
    let config = store.file("config.toml");
    let text = "[run]\n\
        on-success = 'curl https://hc-ping.com/sesame'\n\
        on-failure = 'curl -u me:sesame https://a.example/fail?token=sesame'\n";
    fs::write(&config, text).expect("the file can be written");
    for command in ["config show", "config show --json"] {
        let output = configured(&config).args(command.split(' ')).run().code(0);
        let shown = output.text();
        assert!(!shown.contains("sesame"), "{shown}");
        assert!(shown.contains("curl https://hc-ping.com/***"), "{shown}");
    }
}

#[test]
fn config_show_masks_no_more_than_status_does() {
    let store = TestStore::embedded();
    let config = store.file("config.toml");
    for (name, value) in [
        ("on-failure", "logger -pcron.err failed"),
        ("on-busy", "/opt/heartbeat/notify.sh busy"),
        ("on-lost", "page --token $TOKEN key=$DBLOCK_KEY"),
        ("note", "rotation of token=billing"),
    ] {
        let text = format!("[run]\n{name} = '{value}'\n");
        fs::write(&config, text).expect("the file can be written");
        for command in ["config show", "config show --json"] {
            let output = configured(&config).args(command.split(' ')).run().code(0);
            assert!(output.text().contains(value), "{}", output.text());
        }
    }
}

#[test]
fn the_file_has_defaults_for_options() {
    let store = TestStore::embedded();
    let config = store.file("config.toml");
    let text = format!(
        "url = '{}'\n[run]\nttl = '7s'\nbusy-exit = 3\nnote = 'for all'\n\
         [[key]]\nmatch = 'backup-*'\nttl = '9s'\n",
        store.url()
    );
    fs::write(&config, text).expect("the file can be written");
    let shown = |key: &str, options: &[&str]| {
        let run = configured(&config)
            .args(["run", "--key", key])
            .args(options);
        let output = run.job("echo $DBLOCK_TTL_MS; dblock status --json").run();
        output.code(0).quiet().text().to_owned()
    };
    assert!(shown("x", &[]).starts_with("7000\n"));
    assert!(shown("x", &[]).contains("\"note\": \"for all\""));
    assert!(shown("backup-db", &[]).starts_with("9000\n"));
    assert!(shown("backup-db", &["-t", "5s"]).starts_with("5000\n"));
    assert!(shown("x", &["--note", "mine"]).contains("\"note\": \"mine\""));
    let acquire = || configured(&config).args(["acquire", "--key", "x"]);
    acquire().run().code(0).quiet();
    acquire().run().code(3);
    acquire().args(["-E", "4"]).run().code(4);

    for (line, words) in [
        ("tll = '1m'", ["line 12: unknown name 'tll'", "'ttl'"]),
        ("ttl = '1 minit'", ["line 12: ttl: ", "not a duration"]),
        ("leftovers = 'go'", ["line 12: leftovers: ", "kill"]),
    ] {
        let text = fs::read_to_string(&config).expect("the file can be read");
        let broken = store.file("broken.toml");
        fs::write(
            &broken,
            format!("{text}\n[[key]]\nmatch = 'never'\n{line}\n"),
        )
        .expect("the file can be written");
        let run = configured(&broken).args(["run", "--key", "x", "--", "true"]);
        run.run().code(78).one_line(&words);
    }
}

#[test]
fn shows_effective_settings_with_origins_and_without_secrets() {
    let store = TestStore::embedded();
    let config = store.file("config.toml");
    let (options, identity) = (store.file("my.cnf"), store.file("identity.pem"));
    let Certificate { chain, key } = Authority::new("ours").issue("me", &[]);
    fs::write(&identity, chain + &key).expect("the file can be written");
    fs::write(
        &config,
        format!("url = 'mysql://me:{PASSWORD}@db/locks'\nssl-mode = 'required'\n[run]\nttl = 7\n"),
    )
    .expect("the file can be written");
    fs::write(
        &options,
        format!(
            "[client]\nuser=other\nssl-cert={}\n[dblock]\npassword={PASSWORD}\n",
            identity.display()
        ),
    )
    .expect("the file can be written");
    let show = |arguments: &[&str]| {
        configured(&config)
            .args(["config", "show", "--key", "x", "--defaults-file"])
            .arg(&options)
            .args(arguments)
    };
    let output = show(&[]).run().code(0).quiet();
    let line = |name: &str| {
        let found = output
            .text()
            .lines()
            .find(|line| line.split_whitespace().next() == Some(name));
        let found = found.unwrap_or_else(|| panic!("no {name} in {}", output.text()));
        found
            .split_whitespace()
            .skip(1)
            .collect::<Vec<_>>()
            .join(" ")
    };
    let from = |number: u32| format!("{}, line {number}", config.display());
    assert_eq!(line("host"), format!("db:3306 {}: url", from(1)));
    assert_eq!(line("user"), format!("me {}: url", from(1)));
    assert_eq!(line("password"), format!("*** {}: url", from(1)));
    assert_eq!(line("ssl-mode"), format!("required {}", from(2)));
    assert_eq!(line("ttl"), format!("7 {}", from(4)));
    assert_eq!(line("history-keep"), "731d default");
    let certificate = line("ssl-cert");
    assert!(certificate.ends_with("my.cnf, line 3"), "{certificate}");
    let over = show(&["--ssl-mode", "VERIFY_IDENTITY"]).run().code(0);
    assert!(over.text().contains("verify-identity"));
    assert!(over.text().contains("--ssl-mode"));
    let json = show(&["--json"]).run().code(0).quiet();
    assert!(json.text().contains("\"value\": \"***\""));
}

#[test]
fn option_file_group_selects_the_store() {
    let store = TestStore::on_server();
    let database = store.database();
    let options = store.file("my.cnf");
    let write = |dblock: &str| {
        let text = format!(
            "[client]\nhost=127.0.0.1\nport={}\nuser={}\npassword=\"{PASSWORD}\"\n\
             skip-ssl\nprompt=x\n[dblock]\n{dblock}\n",
            database.server().port(),
            database.user(),
        );
        fs::write(&options, text).expect("the file can be written");
    };
    let status = || {
        let call = Dblock::unconfigured().arg("status");
        call.arg("--defaults-file").arg(&options)
    };
    write(&format!("database={}", database.name()));
    status().run().code(0).quiet();
    // Without a database, another program's file does not select a store by itself.
    write("");
    status()
        .run()
        .code(78)
        .one_line(&["no store is configured"]);
    // A URL may leave the rest to the file.
    let url = format!("mysql:///{}", database.name());
    status().env("DBLOCK_URL", url).run().code(0).quiet();
    write("pasword=x");
    status()
        .run()
        .code(78)
        .one_line(&["line 9: unknown name 'pasword'", "'password'"]);
    let missing = Dblock::unconfigured().args(["status", "--defaults-extra-file", "/no/such"]);
    missing.run().code(78).one_line(&["/no/such"]);
    let home = store.file("home");
    fs::create_dir(&home).expect("a folder");
    write(&format!("database={}", database.name()));
    fs::rename(&options, home.join(".my.cnf")).expect("a file");
    let own = || Dblock::unconfigured().env("HOME", &home).arg("status");
    own().run().code(0).quiet();
    own().arg("--no-defaults").run().code(78);
}

#[test]
fn the_password_of_mysqls_clients_is_withheld_if_it_is_used() {
    let store = TestStore::on_server();
    let run = || {
        Dblock::unconfigured()
            .env("DBLOCK_URL", store.url())
            .env("MYSQL_PWD", PASSWORD)
            .args(["run", "--key", "k"])
    };
    let withheld = run().job("echo ${MYSQL_PWD-none}").run();
    withheld.code(0).stdout("none\n").quiet();
    let passed = run().may_show_the_secret().arg("--pass-credentials");
    let passed = passed.job("echo ${MYSQL_PWD-none}").run();
    passed.code(0).stdout(format!("{PASSWORD}\n"));
    // The job keeps it if dblock does not need it.
    let kept = run()
        .env(PASSWORD_VARIABLE, PASSWORD)
        .env("MYSQL_PWD", "other");
    kept.job("echo ${MYSQL_PWD-none}")
        .run()
        .code(0)
        .stdout("other\n")
        .quiet();
}

#[test]
fn command_line_password_is_hidden_with_a_warning() {
    let store = TestStore::on_server();
    let database = store.database();
    let url = database.url().replace('@', &format!(":{PASSWORD}@"));
    for option in [
        vec![format!("--url={url}")],
        vec!["--url".to_owned(), url.clone()],
    ] {
        let gate = store.gate();
        let mut running = Dblock::unconfigured()
            .args(["run", "--key", "k"])
            .args(option)
            .job(&format!("echo up; {}", gate.wait()))
            .start();
        running.lines(1);
        let pid = running.pid();
        let children = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children"));
        let children = children.expect("the process is there");
        let mut processes: Vec<_> = children.split_whitespace().map(str::to_owned).collect();
        assert!(!processes.is_empty(), "there is a guard");
        processes.push(pid.to_string());
        for process in processes {
            let line = fs::read(format!("/proc/{process}/cmdline")).expect("it is there");
            let line = String::from_utf8_lossy(&line).into_owned();
            let shows_the_url = line.contains("mysql://");
            assert_eq!(shows_the_url, process == pid.to_string(), "{line}");
            assert!(!line.contains(PASSWORD), "{line}");
        }
        gate.open();
        running.wait().code(0).one_line(&["command line"]);
    }
}

#[test]
fn core_dumps_contain_no_password() {
    let store = TestStore::on_server();
    let gate = store.gate();
    let mut running = store
        .shell(&format!(
            "ulimit -c unlimited; exec dblock run --key k -- sh -c 'ulimit -c; {}'",
            gate.wait()
        ))
        .start();
    // The job has its own passwords, and its own limit.
    assert_eq!(running.lines(1), ["unlimited"]);
    running.signal(Signal::SIGABRT);
    // It checks that no core was dumped.
    running.wait().signal(Signal::SIGABRT);
}

/// A core handler gets the dump even if the limit is zero, but not if it is one (core(5)).
#[test]
fn core_dump_is_not_piped_to_a_handler() {
    let store = TestStore::embedded();
    for limit in ["-S -c 0", "-S -c 1", "-c unlimited"] {
        let gate = store.gate();
        let job = format!("ulimit -S -c; {}", gate.wait());
        let script = format!("ulimit {limit} && exec dblock run --key k -- sh -c \"$JOB\"");
        let mut running = store.shell(&script).env("JOB", job).start();
        assert_eq!(running.lines(1), limit.split(' ').next_back().as_slice());
        let limits = fs::read_to_string(format!("/proc/{}/limits", running.pid()));
        let limits = limits.expect("the process is there");
        let core = limits.lines().find(|line| line.contains("core file size"));
        let soft = core.and_then(|line| line.split_whitespace().nth(4));
        assert_eq!(soft, Some("1"), "{limits}");
        gate.open();
        running.wait().code(0).quiet();
    }
}

#[test]
fn world_readable_password_file_causes_a_warning() {
    let store = TestStore::on_server();
    let database = store.database();
    // The tests' own directories are private.
    let folder = tempfile::Builder::new()
        .permissions(fs::Permissions::from_mode(0o755))
        .tempdir_in("/tmp")
        .expect("a folder");
    let path = |name: &str| folder.path().join(name);
    fs::write(path("secret"), PASSWORD).expect("a file");
    fs::write(path("my.cnf"), format!("[client]\npassword={PASSWORD}\n")).expect("a file");
    let config = format!("url = '{}'\npassword = '{PASSWORD}'\n", database.url());
    fs::write(path("config.toml"), config).expect("a file");
    let status = || {
        Dblock::unconfigured()
            .env("DBLOCK_URL", database.url())
            .arg("status")
    };
    let calls = |name: &str| match name {
        "secret" => status().env("DBLOCK_PASSWORD_FILE", path(name)),
        "my.cnf" => status().arg("--defaults-file").arg(path(name)),
        _ => status()
            .env_remove("DBLOCK_URL")
            .arg("--config")
            .arg(path(name)),
    };
    let url = database.url().replace('@', &format!(":{PASSWORD}@"));
    fs::write(path("url.toml"), format!("url = '{url}'\n")).expect("a file");
    for name in ["secret", "my.cnf", "config.toml", "url.toml"] {
        for (mode, warns) in [(0o644, true), (0o640, false), (0o600, false)] {
            let mode = fs::Permissions::from_mode(mode);
            fs::set_permissions(path(name), mode).expect("chmod");
            let output = calls(name).run().code(0);
            if warns {
                output.one_line(&["every user of this host can read the password in", name]);
            } else {
                output.quiet();
            }
        }
    }
    // dblock does not check what it does not use.
    let open = fs::Permissions::from_mode(0o644);
    fs::set_permissions(path("my.cnf"), open).expect("chmod");
    let other = calls("my.cnf").env(PASSWORD_VARIABLE, PASSWORD);
    other.run().code(0).quiet();
}

#[test]
fn denied_user_learns_who_may_read_the_files() {
    use std::os::unix::fs::{PermissionsExt as _, chown};

    if !nix::unistd::geteuid().is_root() {
        return skipped("only root can give a file away");
    }
    let directory = crate::support::cleanup::directory();
    let file = directory.path().join("closed");
    std::fs::write(&file, "").expect("a file");
    std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o600)).expect("a mode");
    chown(&file, Some(65534), None).expect("another owner");
    // Without its capabilities, root is a user like any other.
    let status = "setpriv --bounding-set -all --inh-caps -all dblock status";
    for (line, advice) in [
        (
            format!("{status} --config $FILE"),
            "only nobody may read it; if the file contains no password, make it readable by all \
             users",
        ),
        (
            format!("DBLOCK_PASSWORD_FILE=$FILE {status} --url mysql://u@127.0.0.1:1/d"),
            "only nobody may read it; run dblock as that user",
        ),
    ] {
        let output = Dblock::shell(&line).env("FILE", &file).run().code(78);
        output.one_line(&[advice, "sudo -u nobody dblock status"]);
    }
}

/// supervisord changes the user but keeps `HOME`, and `ProtectHome=true` hides it.
#[test]
fn a_home_that_cannot_be_entered_is_named_and_both_remedies_work() {
    if !nix::unistd::geteuid().is_root() {
        return skipped("only root can give a directory away");
    }
    let directory = crate::support::cleanup::directory();
    let set_up = "mkdir -p closed own/.config/dblock && chmod 700 closed && chown 65534 closed && \
                  echo \"url = 'sqlite:$PWD/locks.db'\" >own/.config/dblock/config.toml";
    Dblock::shell(set_up).cwd(directory.path()).run().code(0);

    let run = |variables: &str| {
        // Without its capabilities, root is a user like any other.
        let line = format!(
            "env -u XDG_CONFIG_HOME -u DBLOCK_CONFIG {variables} \
             setpriv --bounding-set -all --inh-caps -all dblock run -k k true"
        );
        Dblock::shell(&line).cwd(directory.path()).run()
    };
    let refused = run("HOME=$PWD/closed").code(78);
    refused.one_line(&["correct HOME", "DBLOCK_CONFIG"]);
    run("HOME=$PWD/own").code(0);
    run("HOME=$PWD/closed DBLOCK_CONFIG=own/.config/dblock/config.toml").code(0);
}

#[test]
fn printing_the_statements_needs_no_password() {
    let directory = crate::support::cleanup::directory();
    let config = directory.path().join("config.toml");
    let settings = "url = 'postgres://jobs@127.0.0.1:1/ops'\npassword-file = '/nonexistent'\n";
    fs::write(&config, settings).expect("a file");

    let by_file = Dblock::unconfigured().env("DBLOCK_CONFIG", &config);
    let by_variable = Dblock::unconfigured()
        .env("DBLOCK_URL", "mysql://jobs@127.0.0.1:1/ops")
        .env("DBLOCK_PASSWORD_FILE", "/nonexistent");
    for call in [by_file, by_variable] {
        let output = call.args(["init", "--print-sql"]).run().code(0).quiet();
        let sql = output.text();
        assert!(
            sql.contains("CREATE TABLE") && sql.contains("jobs"),
            "{sql}"
        );
    }
}

#[test]
fn printing_the_statements_does_not_warn_of_an_unused_password_file() {
    let home = crate::support::cleanup::directory();
    let unused = home.path().join(".pgpass");
    fs::write(&unused, "*:*:*:*:other\n").expect("a file");
    fs::set_permissions(&unused, fs::Permissions::from_mode(0o644)).expect("a mode");

    let call = Dblock::unconfigured()
        .env("HOME", home.path())
        .env("DBLOCK_URL", "postgres://jobs@127.0.0.1:1/ops")
        .env("DBLOCK_PASSWORD", PASSWORD);
    call.args(["init", "--print-sql"]).run().code(0).quiet();
}
