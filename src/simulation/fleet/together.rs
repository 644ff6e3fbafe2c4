//! Nights on which the hosts would race for a job without their order. Chance draws them too rarely for the sample.

use super::counts::{MONDAY, job, week};
use super::scenario::{AlertLine, Event, Hosts, Job, PowerOff, Scenario};
use super::scheduler::{DAY, HOUR};
use super::{oracle, player};

/// Plays four nights on three hosts, and checks which host runs the job in the last three: in the first, the job
/// does not know its hosts yet. The event begins an hour before the third night. The seeds decide whose cron is ahead.
fn assert_runs_on(preferred_hosts: usize, event: &Event, expected: [usize; 3]) {
    let job = Job {
        preferred_hosts,
        ..job("0 4 * * *", DAY)
    };
    for seed in 0..8 {
        let scenario = Scenario {
            seed,
            end: MONDAY + 2 * DAY,
            hosts: 3,
            alert: AlertLine::None,
            ..week(job.clone(), vec![(MONDAY + 3 * HOUR, event.clone())])
        };
        let log = player::play(&scenario);

        let broken = Vec::from_iter(oracle::judge(&scenario, &log).iter().map(|it| it.kind));
        assert_eq!(broken, [], "seed {seed}");
        let hosts = Vec::from_iter(log.runs.iter().map(|run| run.host));
        assert_eq!(hosts[1..], expected, "seed {seed}");
    }
}

fn first_host_off(length: i64) -> Event {
    Event::HostsOff {
        which: Hosts::Busy,
        how: PowerOff::Shutdown,
        length,
        loses_files: false,
    }
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn the_first_host_gets_the_job_after_an_outage() {
    assert_runs_on(0, &Event::StoreUnreachable { length: 2 * HOUR }, [0; 3]);
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn the_first_host_gets_the_job_in_the_night_after_it_has_missed_one() {
    assert_runs_on(0, &first_host_off(2 * HOUR), [0, 1, 0]);
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn the_second_host_by_name_gets_the_job_while_the_preferred_one_is_down() {
    assert_runs_on(1, &first_host_off(2 * DAY), [0, 1, 1]);
}
