//! The lines of `dblock alert` and `dblock metrics`.
//!
//! Cron starts them every five minutes. To save time, only those rounds are played that follow a due
//! time, a run or an event, and then ever fewer.

use serde::Deserialize;

use super::{Happening, Player};
use crate::commands::start::simulated::execute;
use crate::simulation::fleet::log::{Mail, Notification, Round, Sender, SimulatedRunState};
use crate::simulation::fleet::scenario::{AlertLine, words};
use crate::simulation::fleet::scheduler::{HOUR, MINUTE, SECOND};

const STEP: i64 = 5 * MINUTE;
/// A job that fails on and off gets its recovery after twelve hours at most.
const AFTERMATH: i64 = 13 * HOUR;

#[derive(Deserialize)]
struct Message {
    changes: Vec<Notification>,
}

impl Player<'_> {
    /// Plans the first round after a moment.
    pub(super) fn plan_round(&mut self, after: i64) {
        if self.scenario.alert == AlertLine::None && !self.scenario.has_metrics_line {
            return;
        }
        let offset = match self.scenario.alert {
            AlertLine::WithJobs => 1600,
            AlertLine::AfterJobs | AlertLine::None => 40 * SECOND,
        };
        let at = (after - offset) / STEP * STEP + STEP + offset;
        if at >= self.now && self.planned_rounds.insert(at) {
            self.plan(at, Happening::Monitoring);
        }
    }

    pub(super) fn stir(&mut self) {
        self.stirred_at = self.now;
        self.plan_round(self.now);
    }

    pub(super) fn look_if_unfinished(&mut self, job: usize, due: i64) {
        let mut runs = self.log.runs.iter();
        if !runs.any(|run| (run.job, run.due, run.end) == (job, due, SimulatedRunState::Succeeded))
        {
            self.stir();
        }
    }

    pub(super) fn monitor(&mut self) {
        // A line retries for a minute, and its time cannot pass while that of the others stands still.
        let is_soon = |at: &i64| (self.now + 1..self.now + 70 * SECOND).contains(at);
        let mut ends = (0..self.hosts.len()).map(|host| self.store_back_for(host));
        if let Some(back_at) = ends.find(is_soon) {
            return self.plan(back_at + 2 * SECOND, Happening::Monitoring);
        }
        let count = self.hosts.len();
        let first = fastrand::Rng::with_seed(self.scenario.seed ^ self.now as u64).usize(..count);
        for host in (first..count).chain(0..first) {
            if self.is_up(host) && self.scenario.alert != AlertLine::None {
                self.alert(host);
            }
        }
        if self.scenario.has_metrics_line && self.is_up(count - 1) {
            self.run_line(
                count - 1,
                Sender::Metrics,
                "dblock metrics --output /dev/null",
            );
        }
        self.refresh_dashboard();
        let running = self
            .log
            .runs
            .iter()
            .filter(|run| run.end == SimulatedRunState::Running);
        let unrest = running
            .map(|run| run.life.start)
            .fold(self.stirred_at, i64::max);
        let is_busy = !self.processes.is_empty();
        if is_busy || self.now - unrest < AFTERMATH {
            self.plan_round(self.now + (2 * (self.now - unrest)).clamp(1, 4 * HOUR));
        }
    }

    fn run_line(&mut self, host: usize, from: Sender, line: &str) {
        self.note_call(host, false, &words(line));
        self.enter(host, false);
        execute(&words(line));
        let text = self.take_printed(host).join("\n");
        if !text.is_empty() {
            self.log.mails.push(Mail {
                at: self.now,
                host,
                from,
                text,
            });
        }
    }

    fn alert(&mut self, host: usize) {
        let at = self.now;
        let does_recipient_work = !self
            .log
            .recipient_failures
            .iter()
            .any(|it| it.contains(&at));
        self.hosts[host].borrow_mut().delivered = does_recipient_work.then(Vec::new);
        self.run_line(host, Sender::Alert, "dblock alert --command /opt/notify.sh");
        let cannot_read = at < self.unreachable_until || self.scenario.lockout(host, at).is_some();
        if does_recipient_work && cannot_read {
            self.log.failed_rounds.push(Round { at, host });
        } else if does_recipient_work && at >= self.store_back_at() {
            self.log.rounds.push(Round { at, host });
        }
        let delivered = self.hosts[host].borrow_mut().delivered.take();
        for json in delivered.unwrap_or_default() {
            let message: Message = serde_json::from_str(&json).expect("a message");
            for change in message.changes {
                self.stir();
                self.consider_advice(&change);
                self.log
                    .notifications
                    .push(Notification { at, host, ..change });
            }
        }
    }
}
