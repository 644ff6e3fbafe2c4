//! Plays a story about crontabs. Its hosts have lines of their own, and the store is checked as by
//! `dblock status --check`.

use super::state::Launch;
use super::{Happening, Player};
use crate::health::{CheckResult, Level, Overview, host_problems};
use crate::lock::millis;
use crate::simulation::fleet::crontabs::mistake::SUSPICION;
use crate::simulation::fleet::crontabs::record::StoryRecord;
use crate::simulation::fleet::crontabs::story::{BEGIN, END, Start, Story};
use crate::simulation::fleet::log::Starter;
use crate::simulation::fleet::scenario::{AlertLine, Event, Job, Scenario, length_word, words};
use crate::simulation::fleet::scheduler::{DAY, MINUTE};
use crate::store::{Limits, simulated};
use crate::system::moment::HostTime;

pub(in crate::simulation::fleet) fn play_story(story: &Story) -> StoryRecord {
    let scenario = scenario_of(story);
    let mut player = Player::new(&scenario);
    player.plan_events();
    let mut record = StoryRecord::default();
    // An odd step, so that the checks fall on any minute after a due time.
    let mut checks = (BEGIN..END)
        .step_by((story.period.min(240 * MINUTE) / 4 + 7001) as usize)
        .peekable();
    for start in &story.starts {
        while let Some(at) = checks.next_if(|at| *at < start.at) {
            player.check(at, &mut record);
        }
        player.play_until(start.at);
        player.start_own_line(start);
        record
            .arrivals
            .extend(Some(start.at).filter(|at| !story.store_away.contains(at)));
    }
    checks.for_each(|at| player.check(at, &mut record));
    player.play_until(END + 7 * DAY);

    for (start, played) in story.starts.iter().zip(&player.log.starts) {
        *record.runs.entry(start.intent).or_default() += u32::from(played.has_run);
    }
    let mails = player
        .log
        .mails
        .iter()
        .map(|mail| (mail.at, mail.text.clone()));
    (record.suspicions, record.mail) = mails.partition(|(_, text)| text.contains(SUSPICION));
    record
}

fn scenario_of(story: &Story) -> Scenario {
    let last_host = story
        .starts
        .iter()
        .map(|start| start.line.host.number)
        .max();
    let length = story.store_away.end - story.store_away.start;
    let outage = (story.store_away.start, Event::StoreUnreachable { length });
    Scenario {
        seed: 0,
        begin: BEGIN - DAY,
        end: END,
        zone: "UTC".to_owned(),
        hosts: last_host.unwrap_or(0) + 1,
        jobs: vec![Job::default()],
        is_script: false,
        has_entries: false,
        alert: AlertLine::None,
        has_metrics_line: false,
        has_history: false,
        follows_advice: false,
        events: Vec::from_iter((length > 0).then_some(outage)),
    }
}

impl Player<'_> {
    fn start_own_line(&mut self, start: &Start) {
        let line = &start.line;
        {
            let mut host = self.hosts[line.host.number].borrow_mut();
            host.name.clone_from(&line.host.name);
            host.machine.clone_from(&line.host.machine);
            host.clock_error = line.clock;
            host.cron_zones.clone_from(&line.zones);
            host.zone = host.cron_zones.pop().expect("a zone");
        }
        let grace = line
            .grace
            .map(|grace| format!("--grace {}", length_word(grace.as_millis() as i64)));
        let (every, grace, command) = (&line.every, grace.unwrap_or_default(), &start.command);
        // The TTL outlasts a short outage. Outages that stop a job are covered by the scenarios.
        let words = words(&format!(
            "dblock run --key k --ttl 5m --every '{every}' {grace} -- {command}"
        ));
        let launch = Launch {
            host: line.host.number,
            job: 0,
            by: Starter::Cron,
            due: Some(start.intent.1),
            words,
            length: Some(start.length),
        };
        self.plan(start.at, Happening::Launch(Box::new(launch)));
        self.play_until(start.at);
    }

    fn check(&mut self, at: i64, record: &mut StoryRecord) {
        self.play_until(at);
        self.enter(0, false);
        let mut store = simulated::open(Limits::for_command(millis(MINUTE))).expect("a connection");
        let (Ok(rows), Ok(schedules)) = (store.holders(None), store.schedules(None)) else {
            return;
        };
        record.checks.push(at);
        let mut overview = Overview::from_lock_table(rows, schedules);
        overview.now = HostTime::from_unix_millis(at);
        for schedule in &overview.schedules {
            record
                .suspected
                .extend(schedule.advice().suspicion().map(|_| at));
            let gap = schedule.gaps.last;
            record
                .gaps
                .extend(gap.map(|gap| (gap.first.unix_millis(), gap.last.unix_millis())));
        }
        for problem in host_problems(&overview) {
            record
                .suspected_hosts
                .push((at, problem.host, problem.summary));
        }
        overview.diagnose_all();
        let mut result = CheckResult::default();
        result.add_troubles(&overview, None);
        for diagnosis in overview.diagnoses.values() {
            record
                .diagnoses
                .push((at, diagnosis.to_string(), result.level() > Level::Ok));
        }
    }
}
