//! `doctor` and `crontab --check` name a slip in the sections of the configuration file exactly where
//! `run` refuses it.

use std::fs;

use crate::commands::doctor::findings;
use crate::support::dblock::PROGRAM;
use crate::support::store::TestStore;

/// A slip only if the job's line lacks `--slots`. The doctor is not shown that line.
const NEEDS_AN_OPTION: &str = "[run]\nslot-by = 'a'";

/// Sections, and a word of the refusal if they have a slip.
const CASES: &[(&str, Option<&str>)] = &[
    ("[run]", None),
    ("[run]\nttl = '1m'", None),
    ("[run]\ntll = '1m'", Some("'tll'")),
    ("[run]\nttl = '1 minite'", Some("line 3")),
    ("[run]\nttl = true", Some("needs a value")),
    ("[run]\nkeep-output = true", None),
    ("[run]\nkeep-output = 'yes'", Some("true or false")),
    ("connect-timeout = '30s'\n[run]", None),
    ("[run]\nconnect-timeout = '30s'", Some("above the first")),
    ("[[key]]\nmatch = 'other'\ntimeout = '1h'", None),
    ("[[key]]\nmatch = 'other'\ntimout = '1h'", Some("'timout'")),
    ("[run]\nat-most-once = true", None),
    (
        "[run]\nat-most-once = true\n[[key]]\nmatch = 'backup-*'\nevery = '1h'",
        Some("--at-most-once"),
    ),
    ("[run]\nslot-by = 'a'\nslots = 2", None),
    (NEEDS_AN_OPTION, Some("--slots")),
    // Of two options that exclude each other, the later one counts.
    ("[run]\nwait = true\nno-wait = true", None),
];

#[test]
fn the_doctor_and_the_check_agree_with_run_and_keep_their_status() {
    for (sections, slip) in CASES {
        let store = TestStore::embedded();
        let [settings, table] = ["config.toml", "table"].map(|name| store.file(name));
        fs::write(&settings, format!("url = '{}'\n{sections}\n", store.url())).expect("a file");
        let entry = format!("{PROGRAM} run --key backup-1 -- true");
        fs::write(
            &table,
            format!("DBLOCK_CONFIG={}\n0 * * * * {entry}\n", settings.display()),
        )
        .expect("a file");
        let call = |script: &str| store.shell(script).env("DBLOCK_CONFIG", &settings);

        let run = call(&entry).run();
        assert_eq!(
            run.exit_status().success(),
            slip.is_none(),
            "{sections}: {run:?}"
        );

        let by_doctor = findings(call("dblock doctor --json"), 0)
            .into_iter()
            .filter(|(check, severity, _)| check == "settings" && severity != "ok")
            .map(|(.., seen)| seen);
        let check = format!(
            "dblock crontab --check --strict --verbose {}",
            table.display()
        );
        let check = call(&check).run().code(0);
        let slip_in_file = slip.filter(|_| *sections != NEEDS_AN_OPTION);
        for (said, slip) in [
            (run.stderr_text(), *slip),
            (&String::from_iter(by_doctor), slip_in_file),
            (check.stderr_text(), *slip),
        ] {
            match slip {
                Some(word) => assert!(said.contains(word), "{sections}: {said}"),
                None => assert_eq!(said, "", "{sections}"),
            }
        }

        call("dblock alert").run().code(0).quiet();
    }
}

#[test]
fn the_check_remarks_on_a_nightly_entry_only_if_nothing_prevents_a_second_run() {
    let store = TestStore::embedded();
    let [settings, table] = ["config.toml", "table"].map(|name| store.file(name));
    let sections = "[[key]]\nmatch = 'declared'\nevery = '0 2 * * *'";
    fs::write(&settings, format!("url = '{}'\n{sections}\n", store.url())).expect("a file");

    let without_advice = Some("one host after another\n");
    for (start, options, words) in [
        ("0 2 * * *", "--key k", Some("add --every '0 2 * * *';")),
        ("@weekly", "--key k", Some("add --every '@weekly';")),
        ("0 2 * * *", "--key k --slots 2", without_advice),
        ("0 2 * * *", "--key k --wait", without_advice),
        ("0 2 * * *", "--key k --shared", without_advice),
        ("# dblock: skip\n0 2 * * *", "--key k", None),
        ("0 2,14 * * *", "--key k", None),
        ("@reboot", "--key k", None),
        ("0 2 * * *", "--key k --every '0 2 * * *'", None),
        ("0 2 * * *", "--key k --once", None),
        ("0 2 * * *", "--key k --once-per 20h", None),
        ("0 2 * * *", "--key k --at-least 10m", None),
        ("0 2 * * *", "--key k --local", None),
        ("0 2 * * *", "--key k-$(hostname)", None),
        ("0 2 * * *", "--key declared", None),
    ] {
        let entry = format!("{start} {PROGRAM} run {options} -- true");
        fs::write(
            &table,
            format!("DBLOCK_CONFIG={}\n{entry}\n", settings.display()),
        )
        .expect("a file");
        let check = |option| {
            let call = store.dblock().args(["crontab", "--check", "--verbose"]);
            call.args(option).arg(&table).run()
        };

        let (plain, strict) = (check(None).code(0), check(Some("--strict")));
        let Some(words) = words else {
            strict.code(0).stdout("no problems\n").quiet();
            continue;
        };
        plain
            .stdout("no problems\n1 warning; see above\n")
            .one_line(&[words]);
        if words.contains("--every") {
            let strict = strict.code(1).quiet();
            assert!(strict.text().contains(words), "{strict:?}");
        } else {
            strict.code(0).one_line(&[words]);
        }
    }
}

#[test]
fn config_show_has_the_defaults_that_a_run_gets() {
    let store = TestStore::embedded();
    let settings = store.file("config.toml");
    let sections = "[[key]]\nmatch = 'nightly'\nevery = '0 2 * * *'\n\
                    [[key]]\nmatch = 'frequent'\nevery = '10m'";
    fs::write(&settings, sections).expect("a file");
    let call = |line: String| {
        let call = store.shell(&line).env("DBLOCK_CONFIG", &settings);
        call.run().code(0)
    };

    for (key, name, value, from) in [
        ("nightly", "ttl", "5m", "default for this key"),
        ("frequent", "ttl", "50s", "default for this key"),
        ("plain", "ttl", "30s", "up to 5m with --every"),
        ("plain", "history-keep", "731d", "default"),
    ] {
        let rows = call(format!("dblock config show --json --key {key}")).json();
        let mut rows = rows.as_array().expect("an array").iter();
        let row = rows.find(|row| row["name"] == name).expect(name);
        assert_eq!(row["value"], value);
        assert!(row["from"].to_string().contains(from), "{row}");
    }
    call("dblock run --key frequent -- printenv DBLOCK_TTL_MS".to_owned()).stdout("50000\n");
}

#[test]
fn a_url_in_a_section_is_not_taken_for_a_missing_one() {
    let store = TestStore::embedded();
    let settings = store.file("config.toml");
    fs::write(&settings, format!("[run]\nurl = '{}'\n", store.url())).expect("a file");

    for command in ["doctor", "status"] {
        let call = store
            .dblock()
            .env_remove("DBLOCK_URL")
            .env("DBLOCK_CONFIG", &settings);
        call.arg(command)
            .run()
            .code(78)
            .one_line(&["'url'", "move it above the first section"]);
    }
}
