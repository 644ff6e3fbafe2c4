//! Writes the scripts that `tests/simulate real` replays with the real program.

use std::collections::BTreeMap;

use super::log::{Log, Run, SimulatedRunState, Start, Starter};
use super::scenario::{Event, Scenario, host_name};
use super::scheduler::DAY;
use super::script::{Fact, Job, JobBehaviour, JobEnd, Script, Step, TTL};
use super::{player, swarm};
use crate::simulation::setting;

#[test]
#[ignore = "run tests/simulate real"]
#[expect(clippy::disallowed_methods, reason = "a setting of the test")]
fn write_scripts_for_real_hosts() {
    let path = std::env::var_os("DBLOCK_TEST_SCRIPTS").expect("tests/simulate names a file");
    let (first, count) = (setting("SEED", 0), setting("FLEETS", 20));
    let mut scripts = Vec::new();
    let mut passed_over = BTreeMap::<_, u32>::new();
    for mut scenario in (first..).map(draw) {
        if scripts.len() as u64 == count {
            break;
        }
        for job in &mut scenario.jobs {
            job.ttl = Some(TTL);
        }
        match obstacle(&scenario) {
            Some(reason) => *passed_over.entry(reason).or_default() += 1,
            None => scripts.push(script(&scenario, &player::play(&scenario))),
        }
    }
    for (reason, count) in passed_over {
        println!("seeds passed over because {reason}: {count}");
    }
    std::fs::write(path, serde_json::to_vec(&scripts).expect("JSON")).expect("a file");
}

/// Every third fleet has reruns. Real hosts replay the lines that those start.
fn draw(seed: u64) -> Scenario {
    if seed % 3 == 2 {
        swarm::draw_with_reruns(seed)
    } else {
        swarm::draw(seed)
    }
}

/// Returns why a scenario is not replayed. It is asked before the scenario is played.
fn obstacle(scenario: &Scenario) -> Option<&'static str> {
    let has_event = |test: fn(&Event) -> bool| scenario.events.iter().any(|(_, it)| test(it));
    if scenario.end - scenario.begin < 3 * DAY {
        Some("they last less than three days")
    } else if !scenario.has_history {
        Some("their store has no history, unlike MariaDB")
    } else if has_event(|event| matches!(event, Event::LostReply { .. })) {
        Some("they count writes to lose a reply, and SQL needs other writes")
    } else if has_event(|it| matches!(it, Event::LockedOut { .. } | Event::BrokenRelease { .. })) {
        Some("one of their hosts is sick, and real hosts share their route and their jobs")
    } else {
        None
    }
}

fn script(scenario: &Scenario, log: &Log) -> Script {
    let mut steps = vec![(scenario.begin, Step::Zone(scenario.zone.clone()))];
    steps.extend(log.steps.iter().cloned());
    let of_starts = log.starts.iter().map(|it| (it.life.end, it.host));
    let of_runs = log.runs.iter().map(|it| (it.life.start, it.host));
    let moments = of_runs.chain(of_starts);
    steps.extend(moments.map(|(at, host)| (at, Step::Attend { host })));
    steps.retain(|(at, _)| *at <= scenario.end);
    steps.sort_by_key(|(at, _)| *at);
    let dues = log.dues.iter().filter(|due| due.job == 0);
    let mut script = Script {
        seed: scenario.seed,
        hosts: (0..scenario.hosts).map(host_name).collect(),
        jobs: BTreeMap::new(),
        dues: dues.map(|due| due.at).collect(),
        steps,
        end: scenario.end,
        facts: Vec::new(),
    };
    for job in &scenario.jobs {
        let replayed = Job {
            has_calendar: !job.is_interval,
            behaviours: [].into(),
        };
        script.jobs.insert(job.key.clone(), replayed);
    }
    for run in &log.runs {
        add_run(&mut script, scenario, start_of(log, run), run);
    }
    for sent in &log.notifications {
        let fact = Fact::Notification {
            event: sent.event.clone(),
            key: sent.key.clone(),
            severity: format!("{:?}", sent.severity).to_lowercase(),
        };
        script.facts.push((script.due_at(sent.at), fact));
    }
    script
}

fn add_run(script: &mut Script, scenario: &Scenario, start: &Start, run: &Run) {
    let job = &scenario.jobs[run.job];
    let after = run.life.end - run.life.start;
    let has_timed_out = job.timeout.is_some_and(|limit| after >= limit);
    // When a job is stopped is for the real dblock to decide.
    let (end, behaviour) = match run.end {
        SimulatedRunState::Succeeded => (JobEnd::Succeeded, Some(JobBehaviour::Succeeds { after })),
        SimulatedRunState::Failed if !has_timed_out => {
            (JobEnd::Failed, Some(JobBehaviour::Fails { after }))
        }
        SimulatedRunState::Failed | SimulatedRunState::Interrupted => {
            (JobEnd::Stopped, Some(JobBehaviour::Lasts))
        }
        SimulatedRunState::Running => (JobEnd::Running, Some(JobBehaviour::Lasts)),
        SimulatedRunState::NotExecuted => (JobEnd::NotExecuted, None),
    };
    let states_due = !job.is_interval && run.by != Starter::OtherCommand && behaviour.is_some();
    let due = if states_due {
        run.due
    } else {
        script.due_at(start.life.start)
    };
    let (key, status) = (job.key.clone(), start.status);
    script
        .jobs
        .get_mut(&key)
        .expect("a job")
        .behaviours
        .extend(behaviour);
    script.facts.push((due, Fact::Run { key, end, status }));
}

fn start_of<'a>(log: &'a Log, run: &Run) -> &'a Start {
    let could_be = |it: &&Start| {
        let is_around = it.life.start <= run.life.start && run.life.end <= it.life.end;
        it.has_run && (it.job, it.host, it.by) == (run.job, run.host, run.by) && is_around
    };
    let starts = log.starts.iter().filter(could_be);
    starts.min_by_key(|it| it.life.end).expect("a start")
}
