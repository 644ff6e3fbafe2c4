//! Input as people type and save it gives what the clean form gives, or a message with the cause.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use crate::support::PASSWORD;
use crate::support::dblock::{Dblock, Output};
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
        ("mysql://u:other@h/d?password=s3cret", "two values"),
        ("mysql://h/d?user=u;password=s3cret", "'&'"),
        ("mysql://h/d?password=a&s3cret=b", "unknown parameter"),
        ("redis://h:6379,password=s3cret", "'?'"),
        ("redis+sentinel://s3cret@h", "unknown scheme"),
        ("sqlite:~/l.db", "absolute path"),
        ("sqlite:$HOME/l.db", "absolute path"),
        ("sqlite::memory:", "absolute path"),
    ] {
        let refused = show(url).run().code(78).one_line(&[cause]);
        assert!(!refused.told().contains("s3cret"), "{url}");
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

#[test]
fn likely_mistakes_get_a_warning_and_habits_do_not() {
    #[rustfmt::skip]
    let forms = [
        ("run -k 'k\u{200b}'", 0, "U+200B"),
        ("run -k '\u{feff}k'", 0, "U+FEFF"),
        ("run -k 'mu\u{308}ll'", 0, "U+0308"),
        ("run -k 'a\u{2011}b'", 0, "U+2011"),
        ("run -k '\"k\"'", 0, "quotes"),
        ("run -k 'k\r'", 64, "Windows"),
        ("run -k 'müll 👩\u{200d}💻'", 0, ""),
        ("run -k k --timeout 5M", 0, "months"),
        ("run -k k --timeout '2 Hours' --ttl '30\r' --slots ' 2'", 0, ""),
        ("run -k k --report=~/r.json", 0, ""),
        ("run -k k --url sqlite:l.db", 0, ""),
        ("run -k k --url 'sqlite:l.db?mode=rwc'", 0, "file's name"),
        ("run -k k -- 'true\r'", 127, "carriage return"),
        ("DBLOCK_URL=sqlite:new.db run -k k", 0, "absolute path"),
        ("DBLOCK_URI=x run -k k", 0, "DBLOCK_URL?"),
        ("dblock_url=x run -k k", 0, "DBLOCK_URL?"),
        ("DBLOCK_PASSWD=x run -k k", 0, "DBLOCK_PASSWORD?"),
        ("DBLOCK_TTL=1m run -k k", 0, "--ttl"),
        ("DBLOCK_USER=u run -k k", 0, "URL"),
        ("DBLOCK_CONFIG= run -k k", 0, "empty"),
        ("DBLOCK_BIN=x DBLOCK_TEST_URL=x run -k k", 0, ""),
    ];
    for (line, status, cause) in forms {
        let line = line.replacen("run", "dblock run", 1);
        let script = format!("export DBLOCK_URL=sqlite:$HOME/l.db; {line} -- true");
        let ended = at_home(&script).code(status);
        match cause {
            "" => ended.quiet(),
            _ => ended.one_line(&[cause]),
        };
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
    run("cd a; touch l.db")
        .code(0)
        .one_line(&["warning", "absolute path"]);
}

#[test]
fn files_may_come_from_windows() {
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
        ("p", "p\n\n", "line end"),
        ("p", "p \n", "blank"),
        ("p", "'p'", "quotes"),
        ("p", "", "empty"),
        ("c", "user =\u{a0}'u'", "no-break space"),
    ] {
        fs::write(home.path().join(file), text).expect("a file");
        status().code(78).says(&[cause]);
    }
}
