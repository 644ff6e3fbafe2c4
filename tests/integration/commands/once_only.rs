//! A job runs once for each due time, under a terminal and beside an old crontab, and is made up for as advised.

use crate::support::fleet::{Fleet, NIGHTLY, on_fleets_with_one_clock};
use crate::support::host_names::may_name_hosts;
use crate::support::jobs::quoted;

on_fleets_with_one_clock!(
    an_old_crontab_shares_the_run_of_a_job_under_at_most_once,
    a_catch_up_does_not_cost_an_interval_job_its_next_run,
);

fn declare(fleet: &Fleet, entry: &str) {
    let crontab = format!("{}\n", entry.replace("$K", &fleet.key));
    let call = fleet.shell("dblock crontab --declare");
    call.stdin(&crontab).run().code(0);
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
