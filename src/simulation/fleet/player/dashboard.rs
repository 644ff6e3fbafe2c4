//! A dashboard that shows each job's last success, from `dblock status --json` and `dblock metrics` in turn.
//!
//! It has a host of its own and only reads, so a fleet does the same with it as without it.

use std::rc::Rc;

use jiff::Timestamp;
use serde_json::Value;

use super::Player;
use crate::commands::start::simulated::execute;
use crate::simulation::fleet::log::{NEVER, ShownSuccess};
use crate::simulation::fleet::scenario::words;
use crate::simulation::fleet::scheduler::SECOND;
use crate::store::simulated::{Connection, route_to};
use crate::system::simulated::{SimulatedHost, set_host_of_thread};

impl Player<'_> {
    /// To save time, it looks only while a run is going, or if one has begun or ended since its last look.
    pub(super) fn refresh_dashboard(&mut self) {
        let is_news = |at: i64| at == NEVER || at > self.dashboard_refreshed_at;
        let has_news = self.log.runs.iter().any(|run| is_news(run.life.end));
        if !has_news || self.now < self.unreachable_until {
            return;
        }
        self.dashboard_refreshed_at = self.now;
        self.dashboard_looks += 1;

        let shown = if self.dashboard_looks.is_multiple_of(2) {
            self.read_status()
        } else {
            self.read_metrics()
        };
        for (key, ended_at) in shown {
            let job = self.jobs.iter().position(|job| job.key == key);
            self.log.shown_successes.push(ShownSuccess {
                at: self.now,
                job: job.expect("a job"),
                ended_at,
            });
        }
    }

    fn read_status(&self) -> Vec<(String, i64)> {
        let json = self.output_on_dashboard("dblock status --json");
        let rows: Vec<Value> = serde_json::from_str(&json).expect("JSON");
        let success_in = |row: &Value| {
            let at: Timestamp = row["last_success_at"].as_str()?.parse().expect("a time");
            Some((row["key"].as_str()?.to_owned(), at.as_millisecond()))
        };
        rows.iter().filter_map(success_in).collect()
    }

    fn read_metrics(&self) -> Vec<(String, i64)> {
        let text = self.output_on_dashboard(&format!("dblock metrics {}", self.jobs[0].key));
        let success_in = |line: &str| {
            let (_, sample) = line.split_once("_last_success_timestamp_seconds{key=\"")?;
            let (key, seconds) = sample.split_once("\"} ")?;
            let seconds: f64 = seconds.parse().expect("a number");
            Some((key.to_owned(), (seconds * SECOND as f64) as i64))
        };
        text.lines().filter_map(success_in).collect()
    }

    fn output_on_dashboard(&self, line: &str) -> String {
        let host = SimulatedHost {
            name: "dashboard".to_owned(),
            now: self.now,
            url: self.hosts[0].borrow().url.clone(),
            ..SimulatedHost::with_only_a_clock()
        };
        let host = Rc::new(host.into());
        set_host_of_thread(Some(Rc::clone(&host)));
        route_to(Some(Connection::new(self.database.clone())));

        let seed = fastrand::get_seed();
        execute(&words(line));
        fastrand::seed(seed);
        host.borrow().printed.concat()
    }
}
