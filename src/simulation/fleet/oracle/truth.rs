//! The log of one job, and the questions that several rules ask about it.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::simulation::fleet::cron::DueTime;
use crate::simulation::fleet::log::{
    Block, Command, Log, Mail, NEVER, Notification, Run, Sender, Severity, SimulatedRunState,
    Start, Starter, overlap,
};
use crate::simulation::fleet::scenario::{Event, Job, Scenario};
use crate::simulation::fleet::scheduler::{DAY, HOUR, MINUTE, SECOND};

/// docs/reference/run-schedules.md#interrupted-runs: a success counts as an interruption if the store is down from the
/// end of the job until its lease expires.
pub(super) fn is_known_success(run: &Run) -> bool {
    run.end == SimulatedRunState::Succeeded && run.is_recorded
}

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
    /// Kept because the rules search it for each due time in each round of alerts.
    dealt_with_at: BTreeSet<i64>,
}

impl<'a> Truth<'a> {
    pub(super) fn of(scenario: &'a Scenario, log: &'a Log, number: usize) -> Self {
        let job = &scenario.jobs[number];
        let with_start = |mail: &'a Mail| match mail.from {
            Sender::Start(id) if log.starts[id].job == number => Some((mail, &log.starts[id])),
            _ => None,
        };
        let is_own = |it: &&Notification| it.key.as_ref() == Some(&job.key);
        let mut truth = Self {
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
            dealt_with_at: BTreeSet::new(),
        };
        truth.dealt_with_at = truth.moments_dealt_with();
        truth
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
            .filter(|run| self.is_success_of_job(run))
    }

    /// docs/reference/run-schedules.md#running-a-job-by-hand: another command's success does not count, once the store
    /// knows the job's own command.
    pub(super) fn is_success_of_job(&self, run: &Run) -> bool {
        let now = run.life.end;
        let shows_command = |it: &&Run| {
            it.by != Starter::OtherCommand
                && it.life.start < now
                && !self.is_forgotten(it.life.start, now)
        };
        let is_other = run.by == Starter::OtherCommand && self.runs.iter().any(shows_command);
        run.end == SimulatedRunState::Succeeded && !is_other
    }

    /// Returns the successes that an outage has held up, and that have reached the store within a span.
    /// docs/reference/run-schedules.md#interrupted-runs: dblock keeps trying, even after the lease has expired.
    pub(super) fn late_successes_in(&self, span: Range<i64>) -> impl Iterator<Item = &'a Run> {
        self.successes().filter(move |run| {
            run.life.end < run.reported_at && (span.start..=span.end).contains(&run.reported_at)
        })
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

    /// Returns whether the store still expects a job whose line is gone.
    pub(super) fn is_removed_but_expected(&self, now: i64) -> bool {
        // docs/jobs.md#remove-a-job: a job that is removed and not retired becomes NOT TRIED.
        self.removed_at() < now && !self.is_retired(now)
    }

    pub(super) fn is_retired(&self, now: i64) -> bool {
        let mut retirements = self.commands("retire");
        retirements.any(|it| it.at < now && !self.is_forgotten(it.at, now))
    }

    /// Returns whether a run has done the work of a due time.
    pub(super) fn covers(&self, run: &Run, due: &DueTime) -> bool {
        // docs/reference/run-schedules.md#runs-that-outlast-the-period: a long run covers the due times that
        // pass during it.
        // docs/reference/run-schedules.md#running-a-job-by-hand: a success without --every makes up for a due time.
        let has_ended_in_period =
            (due.at..due.next).contains(&run.life.end) || run.life.contains(&due.at);
        // docs/reference/run-schedules.md#intervals: after a success, a job with an interval is skipped
        // for up to three quarters of the interval.
        // docs/reference/run-schedules.md#several-entries-for-one-key: two entries share a run if their times are
        // close, as an edited entry and its former self do.
        let is_edited = |it: &&DueTime| it.follows_edit && (it.at == due.at || it.at == run.due);
        let may_be_shared = || {
            self.job.is_interval || self.is_of_other_line(run) || self.dues.iter().any(is_edited)
        };
        let is_near = |at: i64| (due.at - at).abs() <= self.job.period / 2 + MINUTE;
        // docs/reference/run-schedules.md#overdue-jobs-and-missed-runs: after a success, even without
        // --every, a job is no longer overdue. An interval then counts from the end of that run.
        let is_in_pause = (0..=self.job.period * 3 / 4).contains(&(due.at - run.life.start));
        let is_close = is_near(run.life.start)
            || (self.job.is_interval && is_in_pause)
            || (!self.job.is_interval && run.due > due.at && is_near(run.due))
            || (self.job.is_interval && run.by == Starter::OtherCommand && is_near(run.life.end));
        (run.due == due.at || has_ended_in_period || (is_close && may_be_shared()))
            && self.is_success_of_job(run)
    }

    /// Returns whether a run is for a due time that the job's current line does not have.
    pub(super) fn is_of_other_line(&self, run: &Run) -> bool {
        self.dues.iter().all(|due| due.at != run.due)
    }

    /// Returns whether a fast clock has run the job so early that its due time still needs a run.
    /// docs/reference/run-schedules.md#late-starts-and-mismatches: a clock is wrong if it is further from the store's
    /// than the default grace.
    pub(super) fn is_ahead_of_time(&self, run: &Run) -> bool {
        !self.job.is_interval
            && run.due - run.life.start > (self.job.period / 4).clamp(MINUTE, HOUR)
    }

    /// Returns whether a start at this moment would already be for the next due time.
    /// docs/schedules.md#which-day-a-run-is-for: that is the last tenth of the period, and at most 50 seconds.
    pub(super) fn is_in_last_seconds(&self, due: &DueTime, at: i64) -> bool {
        at >= due.next - (self.job.period / 10).min(50 * SECOND)
    }

    /// Returns whether the store can know of a run for a due time.
    /// docs/operating.md#after-a-restore: a restored store has forgotten the runs since its backup.
    pub(super) fn has_begun(&self, due: &DueTime, now: i64) -> bool {
        self.runs_for(due.at)
            .any(|run| run.life.start <= now && !self.is_forgotten(run.life.start, now))
    }

    /// Returns whether the store expects a due time.
    /// docs/reference/crontab.md#declaration: it learns of a job at its first start, or earlier
    /// from a declaration.
    pub(super) fn is_expected(&self, due: &DueTime, now: i64) -> bool {
        let is_in_outage = |Start { host, life, .. }: &Start| {
            let mut outages = self.log.outages_of(*host);
            outages.any(|it| it.start <= life.start && life.end <= it.end)
        };
        let starts = self
            .starts
            .iter()
            .filter(|it| it.by != Starter::OtherCommand && it.due <= due.at && !is_in_outage(it));
        let declarations = self.commands("crontab").filter(|it| it.at < due.at);
        let mut moments = starts
            .map(|it| it.life.start)
            .chain(declarations.map(|it| it.at));
        moments.any(|at| at <= now && !self.is_forgotten(at, now))
    }

    /// Returns whether the times or the zone have been edited, and the store has not heard of that since.
    pub(super) fn has_undeclared_edit(&self, now: i64) -> bool {
        let is_known = |edited: i64| {
            let runs = self.runs.iter().filter(|run| run.is_recorded);
            let runs = runs.filter(|run| run.by == Starter::Cron && run.life.start >= edited);
            let mut moments = runs
                .map(|run| run.life.end)
                .chain(self.commands("crontab").map(|it| it.at));
            moments.any(|at| (edited..=now).contains(&at) && self.is_kept(at, now))
        };
        self.edits().any(|at| at <= now && !is_known(at))
    }

    /// Returns when the job's times or the zone were edited.
    pub(super) fn edits(&self) -> impl Iterator<Item = i64> {
        self.scenario.edits(self.number)
    }

    pub(super) fn has_edit_in(&self, span: Range<i64>) -> bool {
        self.edits().any(|at| span.contains(&at))
    }

    /// Unlike [`Self::is_forgotten`], this counts what the runbook does right after a restore.
    fn is_kept(&self, moment: i64, now: i64) -> bool {
        let mut restores = self.log.restores.iter();
        !restores.any(|it| it.contains(&moment) && it.end <= now)
    }

    /// Returns when a person has resolved a due time.
    pub(super) fn resolved_at(&self, due: &DueTime) -> Option<i64> {
        // docs/reference/resolve.md#effect: a resolution settles each due time, except an untried one that is
        // within its grace and is not held back.
        let counts = |at: &i64| {
            let was_tried = self.has_begun(due, *at);
            let is_held_back = self.blocks.iter().any(|block| block.life.contains(at));
            let is_shared = self.may_share_resolution(due, *at);
            was_tried
                || is_shared
                || (*at >= due.at && (*at > due.at + due.grace || is_held_back || *at >= due.next))
        };
        self.commands("resolve")
            .map(|command| command.at)
            .find(counts)
    }

    /// Returns when a person has resolved a due time, unless dblock may as well have left it open.
    pub(super) fn certainly_resolved_at(&self, due: &DueTime) -> Option<i64> {
        let is_certain =
            |at: &i64| self.has_begun(due, *at) || !self.may_share_resolution(due, *at);
        self.resolved_at(due).filter(is_certain)
    }

    /// docs/reference/run-schedules.md#several-entries-for-one-key: two entries share a run if their times are close.
    /// They then share a resolution too. An interval keeps its old times until a run has succeeded.
    fn may_share_resolution(&self, due: &DueTime, at: i64) -> bool {
        let has_old_times = |edit: i64| {
            self.job.is_interval
                && edit < at
                && !self
                    .successes()
                    .any(|run| (edit..at).contains(&run.life.start))
        };
        (due.follows_edit || self.edits().any(has_old_times))
            && (due.at - self.job.period / 2..due.at + self.job.delay + MINUTE / 2).contains(&at)
    }

    /// Returns whether the job has succeeded, or a person has ended its trouble, within a span.
    pub(super) fn is_dealt_with_in(&self, span: Range<i64>) -> bool {
        let first = self.dealt_with_at.range(span.start..).next();
        first.is_some_and(|at| *at <= span.end)
    }

    fn moments_dealt_with(&self) -> BTreeSet<i64> {
        let by_person = self.commands("resolve").chain(self.commands("retire"));
        let successes = self.successes().map(|run| run.life.end);
        successes.chain(by_person.map(|it| it.at)).collect()
    }

    /// Returns whether a due time and its grace have passed.
    pub(super) fn is_past_grace(&self, due: &DueTime, now: i64) -> bool {
        // docs/reference/crontab.md#limits: declaring a job in a new zone also moves a due time that has
        // passed without a success.
        let is_moved = self.has_edit_in(due.at..now);
        due.at + due.grace - if is_moved { self.job.period / 2 } else { 0 } < now
    }

    /// Returns whether a due time is past its grace, and nothing has settled the job since.
    pub(super) fn has_open_due_time(&self, now: i64) -> bool {
        let mut dues = self.dues.iter();
        dues.any(|due| self.is_past_grace(due, now) && !self.is_dealt_with_in(due.at..now))
    }

    /// Returns the severity of the incident that the recipient believes to be open.
    pub(super) fn open_incident(&self, at: i64) -> Option<Severity> {
        let mut sent = self.notifications.iter().filter(|it| it.at <= at);
        let last = sent.rfind(|it| it.is_trouble() || it.is_recovery())?;
        last.is_trouble().then_some(last.severity)
    }

    /// Returns how long a run may take.
    /// docs/reference/status.md#diagnoses: three times as long as the longest recent success, plus a minute.
    /// docs/reference/run-schedules.md#runs-that-outlast-the-period: if the job has never succeeded, twelve periods,
    /// but at least four hours and at most a day.
    pub(super) fn time_limit(&self, run: &Run, is_recent: impl Fn(usize, &Run) -> bool) -> i64 {
        let earlier = self
            .successes()
            .rev()
            .filter(|it| it.life.end <= run.life.start);
        let recent = earlier.enumerate().filter(|(age, it)| is_recent(*age, it));
        let longest = recent.map(|(_, it)| it.life.end - it.life.start).max();
        // docs/reference/status.md#diagnoses: a run is not STUCK before the --timeout on its own command line.
        let timeout = self.job.timeout.filter(|_| run.by != Starter::OtherCommand);
        let for_first_run = (12 * self.job.period).clamp(4 * HOUR, DAY);
        longest
            .map_or(for_first_run, |length| 3 * length + MINUTE)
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

    /// Returns whether a host has had its first look at a restored store within a span.
    pub(super) fn notices_restore_in(&self, span: Range<i64>) -> bool {
        self.log.restores.iter().any(|restore| {
            (0..self.scenario.hosts)
                .any(|host| (span.start..=span.end).contains(&self.first_look(host, restore.end)))
        })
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
        self.scenario.clock_lead(now).abs()
    }

    /// Returns whether the store may still see two crontabs.
    /// docs/troubleshooting.md#mismatches: a MISMATCH clears within three due times once its cause is fixed.
    pub(super) fn has_stale_host(&self, now: i64) -> bool {
        let stale = self.scenario.stale_span();
        stale.is_some_and(|it| (it.start..it.end + 3 * self.job.period).contains(&now))
    }

    /// Returns whether the crontabs differ, or a correct one looks like a mistake.
    pub(super) fn may_have_mismatch(&self, now: i64) -> bool {
        let is_known = |start: &Start| {
            let began = start.life.start;
            !self.is_forgotten(began, now) && !self.log.is_cut_off(start.host, &(began..began + 1))
        };
        let has_start = |due: &DueTime| {
            let mut starts = self.starts.iter();
            starts.any(|it| {
                // A rerun in the last seconds of a period is for the next due time.
                let is_early =
                    it.by == Starter::Rerun && self.is_in_last_seconds(due, it.life.start);
                it.due == due.at && it.by != Starter::OtherCommand && !is_early && is_known(it)
            })
        };
        // `resolve` leaves the same record as a start, for the due time at which it is run or the one before.
        let has_record = |shift: i64, due: &DueTime| {
            let mut resolutions = self.commands("resolve");
            has_start(due) || resolutions.any(|it| (due.at..due.next).contains(&(it.at - shift)))
        };
        // docs/reference/status.md#diagnoses: starts that do not fit the job's --every are a MISMATCH.
        let is_late = |it: &&&Start| it.life.start <= now && self.is_late_step(it);
        self.clock_error(now) > 0
            || self.has_stale_host(now)
            || self.has_two_gaps(now, has_start)
            || self.has_two_gaps(now, |due| has_record(0, due))
            || self.has_two_gaps(now, |due| has_record(self.job.period, due))
            || self.starts.iter().filter(is_late).count() > 1
    }

    /// docs/troubleshooting.md#the-start-times-do-not-match---every: it is also a MISMATCH if, twice in a
    /// row, all hosts were off or the store was down for a due time. Two such due times, with one between,
    /// cannot be told from a scheduler that starts the job too rarely.
    fn has_two_gaps(&self, now: i64, is_recorded: impl Fn(&DueTime) -> bool) -> bool {
        let past = self.dues.iter().filter(|due| due.at < now);
        let past = Vec::from_iter(past.map(|due| is_recorded(due)));
        // The journal has six due times that had a start.
        let starts = Vec::from_iter((0..past.len()).filter(|at| past[*at]));
        let oldest = starts.len().checked_sub(6).map_or(0, |at| starts[at]);
        let mut triples = past[oldest..].windows(3);
        triples.any(|dues| dues == [false, true, false])
    }

    /// Returns whether trouble with the earlier steps of a script has put a start off beyond its grace.
    fn is_late_step(&self, start: &Start) -> bool {
        let mut events = self.scenario.events.iter();
        let due = self.dues.iter().find(|due| due.at == start.due);
        self.scenario.is_script
            && start.by == Starter::Cron
            && events.any(|(at, _)| *at < start.life.start)
            && due.is_some_and(|due| start.life.start > due.at + due.grace)
    }

    /// Returns whether the earlier steps of a script have put the start of a run off by half a period.
    pub(super) fn is_held_up_by_script(&self, run: &Run) -> bool {
        let is_its_start = |it: &&&Start| it.host == run.host && it.life.contains(&run.life.start);
        let starts = self.starts.iter().filter(is_its_start);
        self.scenario.is_script
            && starts
                .into_iter()
                .any(|start| start.life.start - run.due >= self.job.period / 2)
    }

    /// Returns whether a host can tell that a restore has removed a success.
    pub(super) fn knows_of_loss(&self, host: usize, run: &Run, now: i64) -> bool {
        let mut restores = self.log.restores.iter();
        let Some(restore) = restores.find(|it| (it.start..=it.end).contains(&run.life.end)) else {
            return false;
        };
        // docs/reference/alert.md#known-causes: under a new URL, a host recognises the store by a success
        // that it saw at the old one, provided that it looks before the jobs are resolved. Only the last
        // success in the backup shows that the store is the same, so the host has to have seen that one too.
        let has_new_url = self.scenario.gets_new_url_in(restore.end..restore.end + 1);
        // For the same reason, what it has seen under one URL need not be linked with a backup from another.
        if has_new_url && self.scenario.gets_new_url_in(restore.start..restore.end) {
            return false;
        }
        let ends = || self.successes().map(|it| it.life.end);
        let in_backup = ends().rfind(|at| *at < restore.start).unwrap_or(0);
        let replaced = ends().find(|at| *at >= restore.start).unwrap_or(NEVER);
        let first_look = self.first_look(host, restore.end);
        let mut resolutions = self.commands("resolve");
        let is_replaced = resolutions.any(|it| (restore.end..first_look).contains(&it.at));
        // docs/reference/alert.md#limits: a host remembers one success for each job, and so may miss a second
        // restore just after it has reported the first. It keeps the lost success until the round after that
        // which has reported the gap.
        let could_note_from = if self.log.restores.iter().any(|it| it.end < run.life.end) {
            self.first_look(host, run.life.end) + 1
        } else {
            run.life.end
        };
        self.remembers(host, could_note_from..restore.end, now)
            && (!has_new_url || (self.remembers(host, in_backup..replaced, now) && !is_replaced))
    }

    /// Returns the time of the first alert round after a moment.
    pub(super) fn next_round(&self, after: i64) -> i64 {
        let mut rounds = self.log.rounds.iter().map(|round| round.at);
        rounds.find(|at| *at > after).unwrap_or(NEVER)
    }

    /// Returns the time of a host's first alert round from a moment on.
    pub(super) fn first_look(&self, host: usize, from: i64) -> i64 {
        let mut rounds = self.log.rounds.iter();
        let first = rounds.find(|it| it.host == host && it.at >= from);
        first.map_or(NEVER, |it| it.at)
    }

    /// Returns whether a host has looked at the store within a span, and still has its files `now`.
    fn remembers(&self, host: usize, span: Range<i64>, now: i64) -> bool {
        let mut rounds = self.log.rounds.iter();
        let Some(round) = rounds.rfind(|it| it.host == host && span.contains(&it.at)) else {
            return false;
        };
        let mut downtimes = self.log.downtimes.iter();
        let has_lost_files = downtimes.any(|it| {
            it.host == host && it.loses_files && (round.at..now).contains(&it.life.start)
        });
        !has_lost_files
    }

    /// Returns whether recoveries and gaps may be held back.
    /// docs/reference/alert.md#what-is-left-out: they are if the trouble returns within 12 hours.
    pub(super) fn had_trouble_shortly_before(&self, at: i64) -> bool {
        let mut sent = self.notifications.iter();
        sent.any(|it| (at - 13 * HOUR..at).contains(&it.at) && !it.is_suspicion())
    }
}
