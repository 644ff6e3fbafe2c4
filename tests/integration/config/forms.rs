//! Input as people type and save it has the same effect as the clean form, or gives a message with
//! the cause.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::support::PASSWORD;
use crate::support::dblock::{Dblock, Output};
use crate::support::jobs::quoted;
use crate::support::redis::Redis;

fn show(url: &str) -> Dblock {
    let show = Dblock::unconfigured().args(["config", "show", "--no-defaults"]);
    show.env("DBLOCK_URL", url)
}

fn at_home(script: &str) -> Output {
    let home = tempfile::tempdir().expect("a folder");
    Dblock::shell(script)
        .env("HOME", home.path())
        .cwd(home.path())
        .run()
}

/// Writes the settings, and shows them. The file `secret` has a password.
fn show_settings(settings: &str, mode: &str) -> Output {
    at_home(&format!(
        "umask 077; echo s3cret >secret; chmod 755 .; unset DBLOCK_URL DBLOCK_PASSWORD
         printf 'url = \"mysql://jobs@db1/ops\"\\n%b\\n' \"{settings}\" >settings; chmod {mode} settings
         dblock config show --config settings"
    ))
}

#[test]
fn a_path_in_place_of_the_password_leads_to_password_file() {
    for mode in ["644", "600"] {
        let output = show_settings("password = '$PWD/secret'", mode).code(0);
        let printed = [output.text(), output.stderr_text()].concat();
        assert!(
            printed.contains("use the password-file setting"),
            "{printed}"
        );
        assert!(
            !printed.contains("chmod") && !printed.contains("/secret"),
            "{printed}"
        );

        show_settings("password-file = '$PWD/secret'", mode)
            .code(0)
            .quiet();
    }
}

#[test]
fn an_unknown_section_leads_to_those_that_exist() {
    for name in ["alert", "dblock"] {
        let output = show_settings(&format!("[{name}]\\nttl = '1m'"), "600");
        output
            .code(78)
            .one_line(&[&format!("unknown section [{name}]"), "[run] or [[key]]"]);
    }
    let misspelt = show_settings("[[keys]]\\nmatch = '*'", "600");
    misspelt.code(78).one_line(&["unknown section", "[[key]]"]);
    show_settings("[run]\\nttl = '1m'", "600").code(0);
}

#[test]
fn an_unknown_setting_is_not_taken_for_a_typo() {
    for settings in ["service = true", "[run]\\nservice = true"] {
        let output = show_settings(settings, "600").code(78);
        output.one_line(&["unknown name 'service'; the supported names"]);
    }
}

#[test]
fn urls_of_other_clients_mean_the_same() {
    #[rustfmt::skip]
    let forms: &[(&str, &[&str])] = &[
        ("mysql://u:s3cret@h/d", &[
            " mysql://u:s3cret@h/d \r\n",
            "\u{feff}MYSQL://u:s3cret@h/d",
            "mariadb://u:s3cret@h/d",
            "mysql2://u:s3cret@h/d?encoding=utf8",
            "mysql+pymysql://u:s3cret@h/d?charset=utf8mb4",
            "jdbc:mysql://h/d?user=u&password=s3cret&serverTimezone=UTC",
        ]),
        ("mysql://h/d?ssl-mode=required", &["mysql://h/d?sslMode=required"]),
        ("mysql:///d?socket=/s", &["mysql:///d?unix_socket=/s", "mysql:///d?socketPath=/s"]),
        ("redis://:s3cret@h/2", &["valkey://h?db=2&password=s3cret"]),
        ("rediss://s3cret@h", &["valkeys://s3cret@h"]),
        ("zookeeper://h/a", &["zk://h/a"]),
        ("sqlite:/a", &["jdbc:sqlite:/a", "sqlite3:/a\r"]),
    ];
    for (clean, others) in forms {
        let clean = show(clean).run().code(0);
        assert!(!clean.text().contains("s3cret"), "{}", clean.text());
        for other in *others {
            show(other).run().code(0).quiet().stdout(clean.text());
        }
    }
}

#[test]
fn doubtful_urls_are_refused_without_their_password() {
    for (url, cause) in [
        ("\"mysql://u:s3cret@h/d\"", "quote"),
        ("mysql://u:s3cret@tcp(h:3306)/d", "tcp("),
        ("mysql://u:s3cret@h/d?useSSL=true", "ssl-mode="),
        (
            "mysql://u:other@h/d?password=s3cret",
            "two different values",
        ),
        ("mysql://h/d?user=u;password=s3cret", "'&'"),
        ("mysql://h/d?password=a&s3cret=b", "unknown parameter"),
        ("redis://h:6379,password=s3cret", "'?'"),
        ("zookeeper://u:s3cret@a/x,b/x", "the path once"),
        ("redis+sentinel://s3cret@h", "unknown scheme"),
        ("sqlite:~/l.db", "absolute path"),
        ("sqlite:$HOME/l.db", "absolute path"),
        ("sqlite::memory:", "absolute path"),
    ] {
        let refused = show(url).run().code(78).one_line(&[cause]);
        assert!(!refused.stderr_text().contains("s3cret"), "{url}");
    }
}

#[test]
fn a_misplaced_url_is_not_repeated_with_its_password() {
    let url = format!("jdbc:mysql://h/d?password={PASSWORD}");
    let init = Dblock::unconfigured().args(["init", &url]);
    init.run().code(64).one_line(&["password=***"]);
}

#[test]
fn a_lone_word_logs_in_to_redis_if_it_has_a_password() {
    let server = Redis::start(&[]);
    let status = |word: &str| {
        let url = server.url(0).replace("//", &format!("//{word}@"));
        Dblock::unconfigured()
            .env("DBLOCK_URL", url)
            .arg("status")
            .run()
    };
    status(PASSWORD).code(0);
    status("default").code(78).one_line(&["password"]);
    let () = server.ask("ACL SETUSER default nopass");
    status("default").code(0);
}

/// Runs a `run` command line, as cron would or in a terminal.
fn run_line(line: &str, in_terminal: bool) -> Output {
    let mut line = line.replacen("run", "dblock run", 1) + " -- true";
    if in_terminal {
        let unwrapped = format!("stty cols 500 rows 24; {line}");
        line = format!("script -qec {} /dev/null >&2", quoted(&unwrapped));
    }
    at_home(&format!("export DBLOCK_URL=sqlite:$HOME/l.db; {line}"))
}

#[test]
fn real_mistakes_are_reported_under_cron() {
    for (line, status, cause) in [
        ("run -k 'k\u{200b}'", 0, "U+200B"),
        ("run -k '\u{feff}k'", 0, "U+FEFF"),
        ("run -k 'a\u{2013}b\u{200b}'", 0, "U+200B"),
        ("run -k 'k\r'", 64, "Windows"),
        ("run -k k -- 'true\r'", 127, "carriage return"),
    ] {
        run_line(line, false).code(status).one_line(&[cause]);
    }
}

#[test]
fn doubtful_input_gets_advice_in_a_terminal_and_none_under_cron() {
    for (line, cause) in [
        ("run -k 'mu\u{308}ll'", "U+0308"),
        ("run -k 'a\u{2011}b'", "U+2011"),
        ("run -k '\"k\"'", "quotes"),
        ("run -k k --timeout 5M", "m for minutes"),
        ("run -k k --every 1M", "m for minutes"),
        (
            "run -k k --kill-after 5M",
            "--kill-after 5M is read as months",
        ),
        ("run -k k --url 'sqlite:l.db?mode=rwc'", "file's name"),
        ("DBLOCK_URL=sqlite:new.db run -k k", "absolute path"),
        ("DBLOCK_URI=x run -k k", "DBLOCK_URL?"),
        ("dblock_url=x run -k k", "DBLOCK_URL?"),
        ("DBLOCK_PASSWD=x run -k k", "DBLOCK_PASSWORD?"),
        ("DBLOCK_TTL=1m run -k k", "--ttl"),
        ("DBLOCK_HOST=h run -k k", "URL"),
        ("DBLOCK_CONFIG= run -k k", "empty"),
    ] {
        run_line(line, false).code(0).quiet();
        run_line(line, true).code(0).one_line(&[cause]);
        run_line(&format!("{line} -v"), false)
            .code(0)
            .says(&[cause]);
    }
}

#[test]
fn habits_get_no_advice() {
    for line in [
        "run -k 'müll 👩\u{200d}💻'",
        "run -k k --timeout '2 Hours' --ttl '30\r' --slots ' 2'",
        "run -k k --timeout 12months",
        "run -k k --report=~/r.json",
        "run -k k --url sqlite:l.db",
        "DBLOCK_BIN=x DBLOCK_TEST_URL=x run -k k",
    ] {
        run_line(line, true).code(0).quiet();
    }
}

#[test]
fn advice_follows_a_configuration_error() {
    let run = at_home("DBLOCK_URI=sqlite:l.db dblock run -k k true");
    run.code(78).says(&["no store", "did you mean DBLOCK_URL?"]);
}

#[test]
fn config_show_and_doctor_review_the_sections_of_all_keys() {
    let config = "printf '[[key]]\\nmatch = \"m-*\"\\nevery = \"1M\"\\n' >c.toml";
    let call = |words: &str| {
        at_home(&format!(
            "{config}; DBLOCK_URL=sqlite:$HOME/l.db DBLOCK_CONFIG=c.toml dblock {words}"
        ))
    };
    for key in ["m-1", "other"] {
        call(&format!("run -k {key} echo ran"))
            .code(0)
            .quiet()
            .stdout("ran\n");
    }
    for command in ["config show", "doctor"] {
        call(command).code(0).one_line(&["line 3", "m for minutes"]);
    }
}

#[test]
fn doubtful_urls_keep_their_meaning_and_get_advice() {
    for (url, meaning, advice) in [
        ("mysql://u@h/a,b;c", "a,b;c", "the path once"),
        ("mysql://u:s3cret@h:7/a@b", "a@b", "%40"),
        ("mysql://u@a,u@b/d", "u@a,u", "the login once"),
        (
            "mysql://h/d?ssl-mode=disabled&ssl-mode=required",
            "required",
            "the last one",
        ),
        ("mysql://h/d?socket=/s", "socket", "only the socket"),
    ] {
        let shown = show(url).run().code(0).one_line(&[advice]);
        assert!(shown.text().contains(meaning), "{}", shown.text());
        assert!(!shown.stderr_text().contains("s3cret"), "{url}");
    }
}

#[test]
fn the_variables_of_jobs_and_hooks_get_no_warning() {
    let lines = include_str!("../surface/variables.txt").lines();
    let names = lines.filter_map(|line| line.rsplit(' ').next());
    let show = names.fold(show("sqlite:/a"), |show, name| show.env(name, "1"));
    show.run().code(0).quiet();
}

#[test]
fn a_relative_lock_file_neither_multiplies_nor_moves() {
    let run = |before: &str| {
        let config = "mkdir a; echo 'url = \"sqlite:l.db\"' >c.toml";
        let run = "dblock run --config=~/c.toml -k k -- test -s l.db";
        at_home(&format!("{config}; {before}; {run}"))
    };
    run("cd .").code(0).quiet();
    run("cd a").code(78).one_line(&["line 1", "absolute path"]);
    run("cd a; touch l.db").code(0).quiet();
}

#[test]
fn project_configuration_may_name_a_lock_file_in_the_checkout() {
    let config = "mkdir ci; echo 'url = \"sqlite:l.db\"' >ci/c.toml";
    let run = "dblock run --config ci/c.toml -k k -- test -s l.db";
    at_home(&format!("{config}; {run} && {run}"))
        .code(0)
        .quiet();
}

#[test]
fn files_may_come_from_windows_with_redis() {
    let home = tempfile::tempdir().expect("a folder");
    fs::set_permissions(home.path(), PermissionsExt::from_mode(0o700)).expect("chmod");
    let server = Redis::start(&[]);
    let status = || {
        Dblock::unconfigured()
            .args(["status", "--url", &server.url(0)])
            .env("HOME", home.path())
            .env("DBLOCK_CONFIG", "\"~/c\"\r")
            .run()
    };
    let saves: [fn(&str) -> Vec<u8>; 3] = [
        |text| text.into(),
        |text| text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        |text| text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ];
    for save in saves {
        let config = "\u{feff}# Jörg\r\npassword-file = '~/p'\r\n";
        fs::write(home.path().join("c"), save(config)).expect("a file");
        let password = format!("\u{feff}{PASSWORD}\r\n");
        fs::write(home.path().join("p"), save(&password)).expect("a file");
        status().code(0).quiet();
    }
    for (file, text, cause) in [
        ("p", "p\n\n", "newline"),
        ("p", "p \n", "whitespace"),
        ("p", "'p'", "quotes"),
        ("p", "", "empty"),
        ("c", "user =\u{a0}'u'", "no-break space"),
    ] {
        fs::write(home.path().join(file), text).expect("a file");
        status().code(78).says(&[cause]);
    }
}
