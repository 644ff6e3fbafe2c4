//! The log of one job, and the questions that several rules ask about it.

use std::ops::Range;

use crate::simulation::fleet::cron::DueTime;
use crate::simulation::fleet::log::{
    Block, Command, Log, Mail, NEVER, Notification, Run, RunEnd, Sender, Severity, Start, Starter,
    overlap,
};
use crate::simulation::fleet::scenario::{Event, Job, Scenario, Version};
use crate::simulation::fleet::scheduler::{DAY, HOUR, MINUTE, SECOND};

/// The default of `--ttl`.
pub(super) const TTL: i64 = 30 * SECOND;

pub(super) struct Truth<'a> {
    pub scenario: &'a Scenario,
    pub log: &'a Log,
    pub number: usize,
    pub job: &'a Job,
    pub dues: Vec<&'a DueTime>,
    pub starts: Vec<&'a Start>,
    pub runs: Vec<&'a Run>,
    pub blocks: Vec<&'a Block>,
    pub notifications: Vec<&'a Notification>,
    pub mails: Vec<(&'a Mail, &'a Start)>,
}

impl<'a> Truth<'a> {
    pub(super) fn of(scenario: &'a Scenario, log: &'a Log, number: usize) -> Self {
        let job = &scenario.jobs[number];
        let with_start = |mail: &'a Mail| match mail.from {
            Sender::Start(id) if log.starts[id].job == number => Some((mail, &log.starts[id])),
            _ => None,
        };
        let is_own = |it: &&Notification| it.key.as_ref() == Some(&job.key);
        Self {
            scenario,
            log,
            number,
            job,
            dues: log.dues.iter().filter(|it| it.job == number).collect(),
            starts: log.starts.iter().filter(|it| it.job == number).collect(),
            runs: log.runs.iter().filter(|it| it.job == number).collect(),
            blocks: log.blocks.iter().filter(|it| it.job == number).collect(),
            notifications: log.notifications.iter().filter(is_own).collect(),
            mails: log.mails.iter().filter_map(with_start).collect(),
        }
    }

    /// Returns the runs of the job itself for a due time.
    pub(super) fn runs_for(&self, due: i64) -> impl Iterator<Item = &'a Run> {
        let is_own = move |run: &&Run| run.due == due && run.by != Starter::OtherCommand;
        self.runs.iter().copied().filter(is_own)
    }

    pub(super) fn successes(&self) -> impl DoubleEndedIterator<Item = &'a Run> {
        self.runs
            .iter()
            .copied()
            .filter(|run| run.end == RunEnd::Succeeded)
    }

    pub(super) fn last_run_ended_by(&self, at: i64) -> Option<&'a Run> {
        self.runs.iter().copied().rfind(|run| run.life.end <= at)
    }

    pub(super) fn run_at(&self, at: i64) -> Option<&'a Run> {
        self.runs
            .iter()
            .copied()
            .rfind(|run| run.life.contains(&at))
    }

    /// Returns the commands of this name that have succeeded for the job.
    pub(super) fn commands(&self, name: &'a str) -> impl Iterator<Item = &'a Command> {
        let is_own =
            move |it: &&Command| it.name == name && it.job.is_none_or(|job| job == self.number);
        self.log
            .commands
            .iter()
            .filter(is_own)
            .filter(|it| it.status == Some(0))
    }

    /// Returns when its line was removed.
    pub(super) fn removed_at(&self) -> i64 {
        let mut events = self.scenario.events.iter();
        events
            .find(|(_, event)| *event == Event::Retire { job: self.number })
            .map_or(NEVER, |(at, _)| *at)
    }

    /// Returns whether a run has done the work of a due time.
    pub(super) fn covers(&self, run: &Run, due: &DueTime) -> bool {
        // dblock-run(1): "A run that takes longer than the period also counts for the due times that
        // pass meanwhile", and a success without --every "makes up for a due time".
        let has_ended_in_period =
            (due.at..due.next).contains(&run.life.end) || run.life.contains(&due.at);
        // dblock-run(1): with an interval, dblock "skips the job until half an interval has passed".
        // "Two lines share one run" if their times are close, as an edited line and its former self do.
        let may_be_shared = self.job.is_interval || due.follows_edit;
        let is_close = (due.at - run.life.start).abs() <= self.job.period / 2 + MINUTE;
        run.end == RunEnd::Succeeded
            && (run.due == due.at || has_ended_in_period || (may_be_shared && is_close))
    }

    /// Returns when a person has resolved a due time.
    pub(super) fn resolved_at(&self, due: &DueTime) -> Option<i64> {
        // dblock-resolve(1): "The job's due times then count as dealt with, except for one that is within
        // its grace, has not been tried and is not held back."
        let counts = |at: &i64| {
            let was_tried = self.runs_for(due.at).any(|run| run.life.start <= *at);
            let is_held_back = self.blocks.iter().any(|block| block.life.contains(at));
            was_tried
                || (*at >= due.at && (*at > due.at + due.grace || is_held_back || *at >= due.next))
        };
        self.commands("resolve")
            .map(|command| command.at)
            .find(counts)
    }

    /// Returns whether the job has succeeded, or a person has ended its trouble, within a span.
    pub(super) fn is_settled_in(&self, span: Range<i64>) -> bool {
        let by_person = self
            .commands("resolve")
            .chain(self.commands("retire"))
            .map(|it| it.at);
        let mut moments = self.successes().map(|run| run.life.end).chain(by_person);
        moments.any(|at| (span.start..=span.end).contains(&at))
    }

    /// Returns the severity of the incident that the recipient believes to be open.
    pub(super) fn open_incident(&self, at: i64) -> Option<Severity> {
        let mut sent = self.notifications.iter().filter(|it| it.at <= at);
        let last = sent.rfind(|it| it.is_trouble() || it.is_recovery())?;
        last.is_trouble().then_some(last.severity)
    }

    /// Returns how long a run may take. dblock-status(1): "The limit is three times the job's longest
    /// recent successful run, plus one minute." dblock-run(1): "Without an earlier success, the limit
    /// is a day."
    pub(super) fn time_limit(&self, run: &Run, is_recent: impl Fn(usize, &Run) -> bool) -> i64 {
        let earlier = self
            .successes()
            .rev()
            .filter(|it| it.life.end <= run.life.start);
        let recent = earlier.enumerate().filter(|(age, it)| is_recent(*age, it));
        let longest = recent.map(|(_, it)| it.life.end - it.life.start).max();
        // dblock-status(1): "A run is not STUCK within a --timeout on its own command line".
        let timeout = self.job.timeout.filter(|_| run.by != Starter::OtherCommand);
        longest
            .map_or(DAY, |length| 3 * length + MINUTE)
            .max(timeout.unwrap_or(0))
    }

    pub(super) fn has_outage_in(&self, span: Range<i64>) -> bool {
        self.log.outages.iter().any(|outage| overlap(outage, &span))
    }

    pub(super) fn has_restore_in(&self, span: Range<i64>) -> bool {
        self.log
            .restores
            .iter()
            .any(|restore| (span.start..=span.end).contains(&restore.end))
    }

    /// Returns whether a restore has removed what happened at a moment, by `now`.
    pub(super) fn is_forgotten(&self, moment: i64, now: i64) -> bool {
        let mut restores = self.log.restores.iter();
        restores.any(|it| (it.start..=it.end).contains(&moment) && it.end <= now)
    }

    pub(super) fn has_maintenance_in(&self, span: Range<i64>) -> bool {
        self.blocks
            .iter()
            .any(|block| block.is_announced && overlap(&block.life, &span))
    }

    /// Returns the error of the clock that is wrong by now, or 0.
    pub(super) fn clock_error(&self, now: i64) -> i64 {
        let error = |(at, event): &(i64, Event)| match event {
            Event::WrongClock { by, .. } if *at <= now => Some(by.abs()),
            _ => None,
        };
        self.scenario.events.iter().find_map(error).unwrap_or(0)
    }

    pub(super) fn is_oldest_version(&self, host: usize) -> bool {
        self.scenario.hosts[host] == Version::V0_2_2
    }

    /// Returns whether a host has looked at the store within a span, and still has its files `now`.
    pub(super) fn remembers(&self, host: usize, span: Range<i64>, now: i64) -> bool {
        let mut rounds = self.log.rounds.iter();
        let Some(round) = rounds.rfind(|it| it.host == host && span.contains(&it.at)) else {
            return false;
        };
        let mut downtimes = self.log.downtimes.iter();
        let has_lost_files = downtimes.any(|it| {
            it.host == host && it.loses_files && (round.at..now).contains(&it.life.start)
        });
        !has_lost_files && !self.is_oldest_version(host)
    }

    /// Returns whether recoveries and gaps may be held back. dblock-alert(1): "If the trouble comes back
    /// within 12 hours, dblock holds back the next recovery".
    pub(super) fn had_trouble_shortly_before(&self, at: i64) -> bool {
        let mut sent = self.notifications.iter();
        sent.any(|it| (at - 13 * HOUR..at).contains(&it.at) && it.event != "suspected")
    }
}
