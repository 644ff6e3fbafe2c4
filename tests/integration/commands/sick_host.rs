//! What one sick host among healthy ones sends, by `dblock alert` and by cron's mail.

use std::fs;

use crate::support::dblock::Output;
use crate::support::fleet::{Change, Fleet};
use crate::support::host_names::may_name_hosts;
use crate::support::{PASSWORD, PASSWORD_VARIABLE};

const ENTRY: &str = "dblock run --key $K --every '0 * * * *' --tries 1";

fn start(fleet: &Fleet, host: &str, rest: &str) -> Output {
    fleet.shell_on(host, &format!("{ENTRY} {rest}")).run()
}

#[test]
fn a_host_with_a_wrong_password_speaks_only_of_itself_and_mails_once_a_day() {
    if !may_name_hosts() {
        return;
    }

    let fleet = Fleet::on_server();
    let locked_out = |time, line: &str| {
        let call = fleet.at(time).shell_on("web-2", line);
        call.env(PASSWORD_VARIABLE, "old").run()
    };
    let entry = format!("{ENTRY} -- true");
    let mail = locked_out("01-04 02:00", &entry)
        .code(78)
        .one_line(&["once a day", "on another host"]);
    assert!(!mail.stderr_text().contains("dblock run"), "{mail:?}");
    locked_out("01-04 03:00", &entry).code(78).quiet();
    locked_out("01-05 02:00", &entry)
        .code(78)
        .one_line(&["once a day"]);
    locked_out(
        "01-05 02:05",
        "dblock alert --command 'echo $DBLOCK_SUBJECT; cat'",
    )
    .says(&[
        "dblock: CRITICAL: web-2 cannot use the store\n",
        "'dblock status' on another host",
    ]);
}

#[test]
fn a_host_without_the_program_mails_once_a_day_even_if_others_come_first() {
    if !may_name_hosts() {
        return;
    }

    let fleet = Fleet::embedded();
    let sick = |time| start(fleet.at(time), "web-1", "-- /web-1/true");
    sick("01-04 02:00").code(127).one_line(&["once a day"]);
    start(fleet.at("01-04 03:00"), "web-2", "-- true").code(0);
    sick("01-04 03:00").code(0);
    sick("01-04 04:00").code(127).quiet();
    start(fleet.at("01-04 05:00"), "web-1", "-- true").code(0);
    sick("01-04 06:00").code(127).one_line(&["once a day"]);
}

#[test]
fn a_missing_program_pages_only_if_no_host_takes_over_within_a_minute() {
    if !may_name_hosts() {
        return;
    }

    for second_look in ["01-04 03:05", "01-04 04:00"] {
        let fleet = Fleet::embedded();
        start(fleet.at("01-04 02:00"), "web-1", "-- true").code(0);
        start(fleet.at("01-04 03:00"), "web-1", "-- /missing").code(127);
        assert_eq!(fleet.alerts(), [""; 0]);
        // An alert entry that always starts with the job sees only new failures.
        if second_look.ends_with(":00") {
            start(fleet.at(second_look), "web-1", "-- /missing").code(127);
        }
        assert!(fleet.at(second_look).alerts()[0].starts_with("trouble critical FAILING"));
    }
}

#[test]
fn a_page_has_the_masked_command_the_next_due_time_and_the_preference() {
    if !may_name_hosts() {
        return;
    }

    let fleet = Fleet::embedded();
    let rest = "--prefer web-1 -- false --password=hunter2";
    start(fleet.at("01-04 02:00"), "web-1", rest).code(1);
    let first = fleet.dblock("status $K");
    assert!(!first.text().contains("preferred"), "{first:?}");

    start(fleet.at("01-04 03:00"), "web-1", rest).code(1);
    let messages = Change::all_in(fleet.at("01-04 03:05").alert_on("web-2"));
    let page = Vec::from_iter(messages[0][0].message.split_whitespace()).join(" ");
    let task = "One host is broken";
    for words in [
        "command false",
        "next due 04:00",
        "web-1 is the preferred host",
        task,
        "/usr/share/doc/dblock/docs/tasks.md",
    ] {
        assert!(page.contains(words), "{words}: {page}");
    }
    assert!(!page.contains("hunter2"), "{page}");
    assert!(include_str!("../../../docs/tasks.md").contains(&format!("## {task}\n")));
}

#[test]
fn a_second_failure_on_the_first_host_by_name_says_that_the_job_stays_there() {
    if !may_name_hosts() {
        return;
    }

    const HINT: &str = "is the first host by name, so the job stays there";
    // The short grace shortens the second host's wait.
    for (hosts, options, has_hint) in [
        (["web-1", "web-2"], "--grace 2s", true),
        (["web-2", "web-1"], "--grace 2s", false),
        (["web-1", "web-2"], "--prefer ''", false),
        (["web-1", "web-1"], "--grace 2s", false),
    ] {
        let fleet = Fleet::embedded();
        let rest = format!("{options} -- sh -c 'exit $STATUS'");
        for (time, status) in [
            ("01-04 01:00", "0"),
            ("01-04 02:00", "1"),
            ("01-04 03:00", "1"),
        ] {
            for host in hosts {
                let call = fleet.at(time).shell_on(host, &format!("{ENTRY} {rest}"));
                call.env("STATUS", status).run();
            }
        }

        for command in ["status $K", "alert"] {
            let output = fleet.at("01-04 03:05").dblock(command);
            let text = Vec::from_iter(output.text().split_whitespace()).join(" ");
            assert!(text.contains("FAILING"), "{text}");
            assert_eq!(text.contains(HINT), has_hint, "{hosts:?} {options}: {text}");
        }
    }
}

#[test]
fn broken_settings_are_mailed_once_a_day_and_again_after_a_repair() {
    let fleet = Fleet::on_server();
    let (password, config) = (fleet.store.file("password"), fleet.store.file("config"));
    let start = |time, line: &str| {
        fleet
            .at(time)
            .shell(&format!("{line} -- true"))
            .env_remove(PASSWORD_VARIABLE)
            .env("DBLOCK_PASSWORD_FILE", &password)
            .env("DBLOCK_CONFIG", &config)
            .env("XDG_STATE_HOME", fleet.store.file("state"))
            .run()
    };
    fs::write(&config, "").expect("a file");

    let mail = ["password", "once a day"];
    start("01-04 02:00", ENTRY).code(78).one_line(&mail);
    start("01-04 03:00", ENTRY).code(78).quiet();
    start("01-05 02:00", ENTRY).code(78).one_line(&mail);

    // A person, or a run without a schedule, always gets the error.
    for line in [
        &format!("{ENTRY} --trigger manual"),
        &format!("{ENTRY} --verbose"),
        "dblock run --key $K",
    ] {
        start("01-05 02:30", line).code(78).says(&["password"]);
    }

    fs::write(&password, PASSWORD).expect("a file");
    start("01-05 03:00", ENTRY).code(0);
    fs::write(&config, "not TOML").expect("a file");
    let mail = ["config", "once a day"];
    start("01-05 04:00", ENTRY).code(78).one_line(&mail);
    start("01-05 05:00", ENTRY).code(78).quiet();
}
