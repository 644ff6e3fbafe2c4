//! A job runs once for each due time, under a terminal and beside an old crontab, and is made up for as advised.

use std::fs;

use crate::support::dblock::Output;
use crate::support::fleet::{
    Fleet, NIGHTLY, due_half_a_day_ago, on_every_fleet, on_fleets_with_one_clock,
};
use crate::support::host_names::may_name_hosts;
use crate::support::jobs::quoted;

on_fleets_with_one_clock!(
    an_old_crontab_shares_the_run_of_a_job_under_at_most_once,
    a_catch_up_does_not_cost_an_interval_job_its_next_run,
);

on_every_fleet!(at_most_once_belongs_to_the_job_until_it_is_retired);

fn declare(fleet: &Fleet, entry: &str) -> Output {
    let crontab = format!("{}\n", entry.replace("$K", &fleet.key));
    let call = fleet.shell("dblock crontab --declare");
    call.stdin(&crontab).run().code(0)
}

fn at_most_once_belongs_to_the_job_until_it_is_retired(fleet: &Fleet) {
    let every = due_half_a_day_ago();
    let fields = every.replace("--every 'CRON_TZ=UTC ", "").replace('\'', "");
    let entry =
        |option| format!("CRON_TZ=UTC\n{fields} dblock run --key $K {every} {option} -- false");
    let start = |options| fleet.dblock(&format!("run --key $K {every} --grace 1d {options} false"));
    let notice = "--at-most-once still applies";

    // This run has begun without the option, so only the job can forbid another.
    start("--tries 9").code(1);
    let declared = declare(fleet, &entry("--at-most-once"));
    assert!(!declared.stderr_text().contains(notice), "{declared:?}");
    for options in ["", "--tries 9"] {
        let refused = start(options).code(75);
        assert!(!refused.stderr_text().contains("--tries"), "{refused:?}");
    }
    let card = fleet.dblock("status $K");
    assert!(
        card.text().contains("because of --at-most-once"),
        "{card:?}"
    );

    let retire = format!("dblock retire {}", fleet.key);
    declare(fleet, &entry("")).says(&[notice, &retire]);
    fleet.dblock("retire $K").code(0);
    let declared = declare(fleet, &entry(""));
    assert!(!declared.stderr_text().contains(notice), "{declared:?}");
    start("--tries 9").code(1);
    start("--tries 9").code(1);

    // A scheduler's start stores it too, even one that is turned away.
    start("--at-most-once").code(75);
    start("--tries 9").code(75);
    start("--trigger manual").code(1);
}

#[test]
fn the_settings_store_at_most_once_and_their_entry_is_not_said_to_lack_it() {
    let fleet = Fleet::embedded();
    let settings = fleet.store.file("settings.toml");
    fs::write(&settings, "[run]\nat-most-once = true\n").expect("a file");
    let entry = format!("0 2 * * * dblock run --key $K {NIGHTLY} -- true");

    let call = fleet.shell("dblock crontab --declare");
    let crontab = entry.replace("$K", &fleet.key) + "\n";
    let declared = call.env("DBLOCK_CONFIG", &settings).stdin(&crontab).run();
    assert!(!declared.code(0).stderr_text().contains("at-most-once"));
    declare(&fleet, &entry).says(&["--at-most-once still applies"]);
}

#[test]
fn the_advice_has_the_option_of_the_job_and_hosts_has_that_of_the_entry() {
    let fleet = Fleet::embedded();
    let entry = format!("0 2 * * * dblock run --key $K {NIGHTLY} --at-most-once -- true");
    let suggestion = |time| {
        let card = fleet.at(time).dblock("status $K");
        let line = card.text().lines().find(|line| line.contains("dblock run"));
        line.unwrap_or_else(|| panic!("{card:?}")).to_owned()
    };

    // The first run is older than the option, and the second inherits it.
    let line = format!("run --key $K {NIGHTLY} -- true");
    fleet.at("01-04 02:00").dblock(&line).code(0);
    declare(fleet.at("01-04 09:00"), &entry);
    let untried = suggestion("01-05 09:00");
    assert!(untried.contains("--at-most-once"), "{untried}");
    assert!(!untried.contains("--trigger"), "{untried}");

    fleet.at("01-06 02:00").exits_with(NIGHTLY, 1);
    let details = fleet
        .store
        .query("SELECT details FROM dblock_history WHERE status = 1");
    assert!(details[0][0].contains("--at-most-once"), "{details:?}");
    let hosts = fleet.dblock("hosts $(uname -n)").code(0);
    assert!(hosts.text().contains(&fleet.key), "{hosts:?}");
    assert!(!hosts.text().contains("at-most-once"), "{hosts:?}");
}

#[test]
fn no_refusal_of_an_at_most_once_job_advises_leaving_out_every() {
    let fleet = Fleet::embedded();
    let options = format!("{NIGHTLY} --at-most-once");
    let assert_names_option = |said: String, reason: &str| {
        let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(said.contains(reason), "{said}");
        assert!(said.contains("--at-most-once"), "{said}");
        assert!(!said.contains("leave out"), "{said}");
    };

    assert!(fleet.at("01-04 02:00").runs(&options));
    for line in [&options, NIGHTLY, "--every 1d"] {
        assert_names_option(fleet.at("01-04 02:01").typed(line), "already done");
    }
    let dropped = fleet.at("01-04 14:00").cron(NIGHTLY, "echo ran").wait();
    assert_names_option(dropped.stderr_text().to_owned(), "MISMATCH");

    fleet
        .at("01-05 09:00")
        .dblock("resolve $K --reason done")
        .code(0);
    assert_names_option(fleet.at("01-05 09:01").typed(NIGHTLY), "as resolved");
}

fn an_old_crontab_shares_the_run_of_a_job_under_at_most_once(fleet: &Fleet) {
    if !may_name_hosts() {
        return;
    }

    let options =
        |hour| format!("--every '0 {hour} * * *' --at-most-once --prefer '' -- echo sent");
    let entry = |hour| format!("0 {hour} * * * dblock run --key $K {}", options(hour));
    let runs = |day, hour, host| {
        let fleet = fleet.at(&format!("01-0{day} 0{hour}:00"));
        fleet.on_host(host, &options(hour)).quiet().text() == "sent\n"
    };
    assert!(runs(4, 6, "web-1"));
    declare(fleet.at("01-04 11:00"), &entry(9));

    for day in [5, 6] {
        assert_eq!(
            [runs(day, 6, "web-2"), runs(day, 9, "web-1")],
            [true, false]
        );
    }
    fleet.at("01-07 08:30").dblock("status --check $K").code(0);
    assert!(runs(7, 9, "web-1"));
}

fn a_catch_up_does_not_cost_an_interval_job_its_next_run(fleet: &Fleet) {
    let runs = |every, starts: [&str; 4]| {
        starts.map(|time| fleet.at(time).cron(every, "echo ran").wait().code(0).text() == "ran\n")
    };
    let with_catch_up = ["01-04 02:00", "01-05 09:00", "01-06 02:00", "01-07 02:00"];
    assert_eq!(runs("--every 1d", with_catch_up), [true; 4]);

    let nightly = ["01-10 02:00", "01-11 02:00", "01-12 02:00", "01-13 02:00"];
    assert_eq!(runs("--every 3d", nightly), [true, false, false, true]);
}

#[test]
fn a_terminal_does_not_lift_the_limit_of_tries() {
    let fleet = Fleet::embedded();
    let in_terminal = |options: &str| {
        let line = format!("dblock run --key $K {NIGHTLY} {options} -- sh -c 'exit 3'");
        let script = format!("script -qec {} /dev/null", quoted(&line));
        fleet.at("01-04 02:00").shell(&script).run()
    };

    in_terminal("").code(3);
    let refused = in_terminal("").code(75);
    assert!(refused.text().contains("--trigger manual"), "{refused:?}");
    in_terminal("--trigger manual").code(3);
}

#[test]
fn a_success_of_the_newly_declared_command_makes_up_for_a_failure_of_the_old_one() {
    let fleet = Fleet::embedded();
    let run = |options| fleet.dblock(&format!("run --key $K {options}"));
    fleet.at("01-04 02:00");
    run(format!("{NIGHTLY} -- false old")).code(1);

    let entry = format!("0 2 * * * dblock run --key $K {NIGHTLY} -- true new");
    declare(fleet.at("01-04 09:00"), &entry);
    let card = fleet.dblock("status $K");
    assert!(card.text().contains("run its crontab line"), "{card:?}");

    fleet.at("01-04 09:01");
    run("-- true other".to_owned()).code(0);
    fleet.dblock("status --check $K").code(2);
    fleet.at("01-04 09:02");
    run("-- true new".to_owned()).code(0).quiet();
    fleet.at("01-04 09:03").dblock("status --check $K").code(0);
}

#[test]
fn a_rerun_after_the_deadline_says_that_it_overrides_it() {
    let fleet = Fleet::embedded();
    let options = format!("{NIGHTLY} --wait 3h");
    fleet.at("01-04 02:00").exits_with(&options, 1);

    let card_at = |time| fleet.at(time).dblock("status $K").text().to_owned();
    let early = card_at("01-04 04:00");
    assert!(!early.contains("decide whether"), "{early}");
    assert!(early.contains("after 05:00 CET, this overrides"), "{early}");
    let late = card_at("01-04 09:00");
    assert!(late.contains("do now    decide whether"), "{late}");
    assert!(late.contains("overrides the --wait deadline of"), "{late}");
}
