//! Takes from a failing scenario all that the failure does not need.

use super::scenario::{AlertLine, Event, Job, Scenario};
use super::scheduler::SECOND;

/// Returns a scenario that still `fails`, and no longer does after any one simplification.
pub(super) fn shrink(mut scenario: Scenario, fails: impl Fn(&Scenario) -> bool) -> Scenario {
    while let Some(simpler) = simplifications(&scenario).into_iter().find(&fails) {
        scenario = simpler;
    }
    scenario
}

const OF_FLEET: &[fn(&mut Scenario)] = &[
    |it| it.is_script = false,
    |it| it.follows_advice = false,
    |it| it.has_metrics_line = false,
    |it| it.has_history = true,
    |it| it.alert = AlertLine::AfterJobs,
    |it| it.zone = "UTC".to_owned(),
    remove_last_job,
    remove_last_host,
];

const OF_JOBS: &[fn(&mut Job)] = &[
    |it| it.is_interval = false,
    |it| it.tries = None,
    |it| it.at_most_once = false,
    |it| it.hosts_without_option = 0,
    |it| it.wait = None,
    |it| it.delay = 0,
    |it| it.grace = it.grace.filter(|_| it.delay > 0),
    |it| it.timeout = it.timeout.filter(|_| it.is_shared),
    |it| it.preferred_hosts = 0,
    |it| it.is_mostly_idle = false,
    |it| it.writes_file = false,
    |it| it.length = it.length.min(5 * SECOND),
];

fn simplifications(scenario: &Scenario) -> Vec<Scenario> {
    let changed = |change: &dyn Fn(&mut Scenario)| {
        let mut copy = scenario.clone();
        change(&mut copy);
        copy
    };
    let mut all = Vec::new();
    all.extend(
        (0..scenario.events.len()).map(|place| changed(&|it| drop(it.events.remove(place)))),
    );
    all.extend(OF_FLEET.iter().map(|change| changed(change)));
    all.extend(
        OF_JOBS
            .iter()
            .map(|change| changed(&|it| it.jobs.iter_mut().for_each(change))),
    );
    all.retain(|other| other != scenario);
    all
}

fn remove_last_job(scenario: &mut Scenario) {
    if scenario.jobs.len() > 1 {
        scenario.jobs.pop();
        let removed = Some(scenario.jobs.len());
        scenario.events.retain(|(_, event)| event.job() != removed);
    }
}

fn remove_last_host(scenario: &mut Scenario) {
    let count = scenario.hosts;
    if count > 1 {
        scenario.hosts -= 1;
        for (_, event) in &mut scenario.events {
            if let Event::WrongClock { host, .. } = event {
                *host = count - 2;
            }
        }
    }
}
