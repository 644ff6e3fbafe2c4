//! Option files are read as MySQL's own clients read them: `my_print_defaults`
//! says how.

use std::env;
use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use dblock::internal::option_file::Found;
use proptest::prelude::*;
use proptest::test_runner::{Config, TestRunner};

use crate::support::dblock::Dblock;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, cleanup};

const GROUPS: [&str; 4] = ["client", "client-server", "client-mariadb", "dblock"];

/// A program that shows what MySQL's clients read.
struct Oracle {
    program: PathBuf,
    arguments: Vec<OsString>,
}

impl Oracle {
    fn mariadb() -> Self {
        Self {
            program: "my_print_defaults".into(),
            arguments: Vec::new(),
        }
    }

    /// The program from the MySQL that `tests/matrix` has fetched.
    fn mysql() -> Self {
        let root = env::var_os("DBLOCK_TEST_MYSQL").expect("DBLOCK_TEST_MYSQL is set");
        let root = Path::new(&root);
        Self {
            program: root.join("lib64/ld-linux-x86-64.so.2"),
            arguments: vec![
                "--library-path".into(),
                root.join("usr/lib/x86_64-linux-gnu").into(),
                root.join("usr/bin/my_print_defaults").into(),
                // It hides passwords unless asked not to.
                "--show".into(),
            ],
        }
    }

    /// Returns what it prints, or nothing if it refuses the file.
    fn read(&self, file: &Path) -> Option<Vec<u8>> {
        // The option that names the file must come first.
        let (front, behind) = match self.arguments.split_last() {
            Some((last, front)) => (front, Some(last)),
            None => (&[][..], None),
        };
        let output = Command::new(&self.program)
            .args(front)
            .arg(format!("--defaults-file={}", file.display()))
            .args(behind)
            .args(GROUPS)
            .output()
            .expect("my_print_defaults is installed with the server");
        output.status.success().then_some(output.stdout)
    }
}

/// Returns what dblock reads, in the format of `my_print_defaults`.
fn read(file: &Path) -> Option<Vec<u8>> {
    let mut found = Found::default();
    found.read_named(file).ok()?;
    let mut text = Vec::new();
    for setting in found.settings {
        let is = |group: &&str| setting.group.eq_ignore_ascii_case(group.as_bytes());
        if !GROUPS.iter().any(is) {
            continue;
        }
        text.extend(b"--");
        text.extend(setting.name);
        if let Some(value) = setting.value {
            text.push(b'=');
            text.extend(value);
        }
        text.push(b'\n');
    }
    Some(text)
}

/// Strings of special and ordinary characters.
fn text() -> impl Strategy<Value = String> {
    let letter = prop::sample::select(vec![
        "a", "b", "n", "s", "t", "q", "é", "1", " ", "  ", "\t", "\\", "\\\\", "\"", "'", "#", ";",
        "=", "[", "]", "!", "%", "$", "\r",
    ]);
    prop::collection::vec(letter, 0..8).prop_map(|letters| letters.concat())
}

fn line() -> impl Strategy<Value = String> {
    let name = prop::sample::select(vec![
        "user", "password", "ssl-ca", "ssl_ca", "host", "loose-x", "flag", "port",
    ]);
    let blank = prop::sample::select(vec!["", " ", "\t", "   "]);
    prop_oneof![
        6 => (blank.clone(), name.clone(), blank.clone(), blank.clone(), text(), blank.clone())
            .prop_map(|(a, name, b, c, value, d)| format!("{a}{name}{b}={c}{value}{d}")),
        2 => (name.clone(), text(), prop::sample::select(vec!["'", "\""]))
            .prop_map(|(name, value, quote)| format!("{name}={quote}{value}{quote}")),
        1 => name.prop_map(str::to_owned),
        1 => text().prop_map(|text| format!("x{text}")),
        1 => (blank, text()).prop_map(|(blank, text)| format!("{blank}#{text}")),
        1 => text().prop_map(|text| format!(";{text}")),
        2 => prop::sample::select(vec![
            "[client]", "[client-server]", "[client-mariadb]", "[dblock]", "[mysqld]", "[client ]",
            "[ client]", "[client] ", "[dblock]x", "[Client]", "  [dblock]", "[]",
        ]).prop_map(str::to_owned),
        1 => prop::sample::select(vec![
            "!include INCLUDED", "!includedir FOLDER", "! include INCLUDED  ", "!include NOWHERE",
            "!nothing",
        ]).prop_map(str::to_owned),
        1 => Just(String::new()),
    ]
}

/// The lines of a file. Most files begin with a group, as required; both programs reject the
/// others.
fn lines() -> impl Strategy<Value = Vec<String>> {
    let first = prop_oneof![19 => Just("[client]".to_owned()), 1 => line()];
    (first, prop::collection::vec(line(), 0..12)).prop_map(|(first, mut lines)| {
        lines.insert(0, first);
        lines
    })
}

/// Compares how both programs read the given number of files.
fn agree(oracle: &Oracle, files: u32) {
    let folder = cleanup::directory();
    let path = |name: &str| folder.path().join(name);
    let place = folder.path().to_str().expect("UTF-8").to_owned();
    fs::create_dir(path("folder")).expect("a folder");
    let write = |name: &str, text: &str| fs::write(path(name), text).expect("a file");
    write("included.cnf", "[dblock]\nuser=included\n[other]\nx=1\n");
    write("folder/b.cnf", "[client]\nuser=b\n");
    write("folder/a.cnf", "[client]\nuser=a\n");
    write("folder/c.txt", "[client]\nuser=c\n");
    let strategy = (
        lines(),
        prop::sample::select(vec!["\n", "\r\n"]),
        any::<bool>(),
    );
    let mut runner = TestRunner::new(Config {
        cases: files,
        failure_persistence: None,
        ..Config::default()
    });
    let file = path("my.cnf");
    let checked = runner.run(&strategy, |(lines, end, closed)| {
        let mut text = lines.join(end);
        // MySQL's clients drop the last character of an include directive that ends the file
        // without a newline.
        let last = lines.last().map(String::as_str).unwrap_or_default();
        if closed || last.trim_start().starts_with('!') {
            text.push_str(end);
        }
        let text = text
            .replace("INCLUDED", &format!("{place}/included.cnf"))
            .replace("FOLDER", &format!("{place}/folder"))
            .replace("NOWHERE", &format!("{place}/nowhere.cnf"));
        fs::write(&file, &text).expect("a file");
        let shown = |bytes: Option<Vec<u8>>| {
            bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
        };
        prop_assert_eq!(shown(read(&file)), shown(oracle.read(&file)), "{:?}", text);
        Ok(())
    });
    if let Err(problem) = checked {
        panic!("{problem}");
    }
}

#[test]
fn slow_they_are_read_as_mariadbs_clients_read_them() {
    agree(&Oracle::mariadb(), 1000);
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn they_are_read_as_mysqls_clients_read_them() {
    agree(&Oracle::mysql(), 1000);
}

#[test]
fn they_are_found_where_the_clients_find_them() {
    let home = cleanup::directory();
    let write = |name: &str, text: &str| fs::write(home.path().join(name), text).expect("a file");
    fs::create_dir(home.path().join("d")).expect("a folder");
    write("d/my.cnf", "\u{feff}[client]\r\nuser=wanted\r\n");
    write("file", "!include ~/d/my.cnf\n");
    write("folder", "!includedir ~/d\n");
    let show = || {
        Dblock::unconfigured().env("HOME", home.path()).args([
            "config",
            "show",
            "--url=mysql://h/d",
        ])
    };
    for call in [
        show().arg("--defaults-file=~/file"),
        show().arg("--defaults-extra-file=~/folder"),
        show().env("MYSQL_HOME", home.path().join("d")),
        show().env("MARIADB_HOME", home.path().join("d")),
    ] {
        let output = call.run().code(0);
        assert!(output.text().contains("wanted"), "{output:?}");
    }
}

/// One release reads the file in `MYSQL_HOME`, and the one before it does not.
#[test]
fn login_works_with_or_without_the_file_in_mysql_home() {
    let (store, home) = (TestStore::on_one_server(), cleanup::directory());
    let (database, private) = (store.database(), PermissionsExt::from_mode(0o700));
    fs::set_permissions(home.path(), private).expect("chmod");
    let (user, host) = (database.user(), database.server().host());
    for (file, variable, status) in [
        ("user=other\npassword=wrong".to_owned(), PASSWORD, 0),
        ("password=wrong".to_owned(), PASSWORD, 0),
        (format!("password='{PASSWORD}'"), "wrong", 0),
        (format!("user=other\npassword='{PASSWORD}'"), "wrong", 0),
        ("password=wrong".to_owned(), "also wrong", 78),
        // The other login cannot bypass the file's TLS settings.
        (
            "password=wrong\nssl-mode=verify-identity".to_owned(),
            PASSWORD,
            78,
        ),
    ] {
        fs::write(home.path().join("my.cnf"), format!("[client]\n{file}\n")).expect("a file");
        let run = Dblock::unconfigured()
            .env(
                "DBLOCK_URL",
                format!("mysql://{user}@{host}/{}", database.name()),
            )
            .env("MYSQL_HOME", home.path())
            .env("MYSQL_PWD", variable);
        run.args(["run", "--key", "k", "true"]).run().code(status);
    }
}

#[test]
fn a_mistake_in_an_included_file_stops_a_job_only_if_dblock_reads_one_of_its_groups() {
    let (store, home) = (TestStore::on_one_server(), cleanup::directory());
    let write = |name: &str, text: &str| fs::write(home.path().join(name), text).expect("a file");
    write("main", "!includedir ~/\n");

    for (group, status) in [("mysqld", 0), ("client", 78), ("dblock_test", 78)] {
        write("tuning.cnf", &format!("max_connections=500\n[{group}]\n"));
        let run = |options: &[&str]| {
            let run = store.run("k").env("HOME", home.path()).args(options);
            run.args(["--defaults-file=~/main", "--defaults-group-suffix=_test"])
                .job("true")
                .run()
                .code(status)
        };
        let words = ["tuning.cnf, line 1: an option precedes"];
        if status == 0 {
            // Cron would mail the warning at each start.
            run(&[]).quiet();
            run(&["--verbose"]).says(&words);
        } else {
            run(&[]).one_line(&words);
        }
    }
}
