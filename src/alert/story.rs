//! The story that a receiver is told about one key.
//!
//! A first failure and a first recovery are told at once. If the trouble then comes back, the job is
//! *unsteady*: its story goes on until it has been calm for longer than between its failures.

use std::time::Duration;

use super::condition::KeyCondition;
use super::memory::Causes;
use super::notice::{KeyUpdate, Notice, Problem};
use crate::health::{
    AlertSeverity, Alerting, Diagnosis, Facts, Overview, Trouble, describe_misses,
};
use crate::lock::{Key, to_millis};
use crate::output::text::rough;
use crate::records::journal::Missed;
use crate::records::{LedgerEntry, Story};
use crate::schedule::{MissKind, ScheduleState};
use crate::system::moment::StoreTime;

/// How long trouble may last before it is reported again.
const REMINDER: Duration = Duration::from_secs(24 * 3600);

/// Trouble that comes back within this time continues a story. Trouble that is rarer causes at
/// most four messages a day, even if each one has a beginning and an end.
const MEMORY: Duration = Duration::from_secs(12 * 3600);

/// An unsteady job has to be calm for this long, and for [`PAUSES`] times its longest pause.
const CALM_MIN: Duration = Duration::from_secs(3 * 3600);
const PAUSES: u32 = 3;

/// Returns what has to be told about a key, and its entry afterwards.
pub(super) fn continue_story(
    overview: &Overview,
    key: &Key,
    entry: LedgerEntry,
    causes: Causes<'_>,
    now: StoreTime,
) -> KeyUpdate {
    let facts = overview.facts(key);
    let mut teller = Teller {
        facts,
        causes,
        now,
        entry: entry.clone(),
        notices: Vec::new(),
    };
    teller.forget_finished_story();
    let gap = teller.untold_gap();
    let was_unsteady = teller.is_unsteady();
    if let Some(gap) = &gap {
        teller.note_gap(gap);
    }
    match KeyCondition::of(overview, key, causes) {
        KeyCondition::InTrouble(problem) => teller.follow_trouble(problem),
        KeyCondition::InMaintenance(problem) => teller.follow_maintenance(problem),
        KeyCondition::Undecided => {}
        KeyCondition::Running | KeyCondition::Well if teller.would_be_contradicted() => {}
        KeyCondition::Running => teller.follow_run(gap.is_some()),
        KeyCondition::Well => teller.follow_calm(Duration::ZERO),
    }
    let last_miss = gap.and_then(|gap| teller.follow_gap(&gap, was_unsteady));
    teller.forget_finished_story();
    let turning_point = teller.notices.iter().find_map(Notice::turning_point);
    let entry_meanwhile = turning_point.map(|diagnosis| {
        let mut entry = entry;
        entry.story.unconfirmed = Some(diagnosis);
        entry
    });
    KeyUpdate {
        key: key.clone(),
        entry_meanwhile,
        notices: teller.notices,
        entry: teller.entry.tidied(),
        last_miss,
        last_restart: None,
        has_unnoted_block: facts
            .schedule
            .is_some_and(|it| it.has_unnoted_block(facts.rows)),
    }
}

struct Teller<'a> {
    facts: Facts<'a>,
    causes: Causes<'a>,
    now: StoreTime,
    entry: LedgerEntry,
    notices: Vec<Notice>,
}

/// The last gap of missed due times, which stands for all that the receiver does not know of.
struct UntoldGap {
    missed: Missed,
    kind: MissKind,
    /// The due time whose success has ended it.
    ended: StoreTime,
}

/// Trouble.
impl Teller<'_> {
    fn follow_trouble(&mut self, mut problem: Problem) {
        self.end_calm(self.now);
        // An incident that is critical stays so. Version 0.2.2 would raise it again after each warning.
        // After a restore, though, the ledger may have an incident that has long ended.
        if problem.diagnosis.is_warning
            && problem.restore_noticed.is_none()
            && self.heard_severity() == Some(AlertSeverity::Critical)
        {
            problem.diagnosis.is_warning = false;
            problem.severity = AlertSeverity::Critical;
        }
        if self.is_unsteady() {
            problem.diagnosis.headline += &format!("; {}", self.on_and_off());
        }
        if self.is_news(&problem) {
            let kind = problem.diagnosis.kind;
            self.entry.story.has_returned |= self.has_told_of(kind);
            self.record(&problem);
            self.notices.push(Notice::Trouble(problem));
        } else {
            self.remind_if_due(problem);
        }
    }

    /// Maintenance gets no reminders, and does not make a job unsteady.
    fn follow_maintenance(&mut self, mut problem: Problem) {
        let kind = problem.diagnosis.kind;
        if self.facts.has_failed() && self.heard_severity() < Some(problem.severity) {
            self.record(&problem);
            return self.notices.push(Notice::Trouble(problem));
        }
        let is_news = match self.heard() {
            None => true,
            // The receiver knows of that failure, which remains the trouble.
            Some(_) if self.facts.has_failed() => false,
            Some(heard) if kind == Trouble::Blocked => {
                !self.is_planned() && self.differs_from(heard, kind)
            }
            // The time after a block belongs to its story, unless the end of that is far off.
            Some(heard) => {
                Trouble::named(heard) == Some(Trouble::Blocked) && self.is_next_run_far_off()
            }
        };
        if !is_news {
            return;
        }
        // It is recorded as maintenance all the same, or earlier versions would tell of the block again.
        self.record(&problem);
        let restore = self.causes.restore;
        if let Some(restore) = restore.filter(|it| it.explains(Trouble::NotTried, self.facts)) {
            let paused = problem.diagnosis.headline;
            problem = Problem::new(restore.diagnosis(kind, self.facts));
            problem.diagnosis.headline += &format!("; {paused}");
        }
        self.notices.push(Notice::Trouble(problem));
    }

    fn is_next_run_far_off(&self) -> bool {
        let is_far =
            |state: &ScheduleState| state.job.next_due(self.now).since(self.now) > REMINDER;
        self.facts.schedule.is_some_and(is_far) && self.is_planned() && !self.facts.is_held()
    }

    fn is_news(&self, problem: &Problem) -> bool {
        let story = &self.entry.story;
        let kind = problem.diagnosis.kind;
        let Some(heard) = self.heard() else {
            return true;
        };
        if let Some(noticed) = problem.restore_noticed
            && story.unconfirmed.is_none()
        {
            // Version 0.2.2 drops the mark, so the time has to show that it was told. But a message
            // about a block says nothing of the restore.
            let was_about_block =
                self.is_planned() || Trouble::named(heard) == Some(Trouble::Blocked);
            return story.restore_noticed.is_none() && (self.entry.at < noticed || was_about_block);
        }
        let has_become_critical = self.is_mild() && problem.severity == AlertSeverity::Critical;
        if self.is_planned() || has_become_critical || story.unconfirmed.is_some() {
            return true;
        }
        if !self.differs_from(heard, kind) {
            return false;
        }
        // Two diagnoses may alternate, as when a job hangs until its timeout at each run.
        let alternates =
            story.has_returned && self.has_told_of(kind) && self.now.since(self.entry.at) < MEMORY;
        !alternates || Some(problem.severity) > self.heard_severity()
    }

    /// Returns whether a diagnosis is a change for a receiver that has `heard` of another.
    fn differs_from(&self, heard: &str, kind: Trouble) -> bool {
        let heard = Trouble::named(heard);
        let is_still_slow = heard == Some(Trouble::Stuck) && self.facts.slow_run().is_some();
        kind.policy().alerting != Alerting::IfOverdue && heard != Some(kind) && !is_still_slow
    }

    fn remind_if_due(&mut self, problem: Problem) {
        if self.now.since(self.entry.at) >= REMINDER {
            self.record(&problem);
            self.notices.push(Notice::Reminder(problem));
        }
    }

    /// Records that the receiver is told of a problem now.
    fn record(&mut self, problem: &Problem) {
        let kind = problem.diagnosis.kind;
        // Version 0.2.1 calls every slow run STUCK, and has to find that name in the ledger.
        let shared_name = match self.facts.slow_run() {
            Some(_) => Trouble::Stuck,
            None => kind,
        };
        self.entry.trouble = Some(shared_name.to_string());
        self.entry.at = self.now;
        self.entry.story.unconfirmed = None;
        self.entry.story.heard = (shared_name != kind).then(|| kind.to_string());
        self.entry.story.is_scheduled = self.facts.schedule.is_some();
        self.entry.story.restore_noticed = problem.restore_noticed;
        self.entry.story.is_downgraded = problem.severity == AlertSeverity::Info
            || (problem.diagnosis.is_warning
                && kind.can_be_mild()
                && problem.restore_noticed.is_none());
        if !self.is_planned() {
            self.entry.story.add(&kind.to_string());
        }
    }

    /// Returns the name of the trouble that the receiver believes the key to be in.
    fn heard(&self) -> Option<&str> {
        let shared_name = self.entry.trouble.as_deref();
        self.entry.story.heard.as_deref().or(shared_name)
    }

    fn heard_severity(&self) -> Option<AlertSeverity> {
        let kind = Trouble::named(self.heard()?)?;
        if self.is_planned() {
            Some(AlertSeverity::Info)
        } else if self.is_mild() {
            Some(AlertSeverity::Warning)
        } else {
            Some(kind.policy().severity)
        }
    }

    /// Returns whether the receiver has heard of its trouble only as a warning.
    fn is_mild(&self) -> bool {
        let kind = self.heard().and_then(Trouble::named);
        let story = &self.entry.story;
        story.restore_noticed.is_some()
            || (story.is_downgraded && kind.is_some_and(Trouble::can_be_mild))
    }

    /// Returns whether the receiver has heard of maintenance.
    fn is_planned(&self) -> bool {
        self.entry.story.is_downgraded && !self.is_mild()
    }

    /// Returns whether an earlier version would answer a recovery with the same trouble again.
    fn would_be_contradicted(&self) -> bool {
        let heard = self.heard().and_then(Trouble::named);
        heard == Some(Trouble::Failing) && self.facts.past.earlier_view.has_failed
    }

    fn has_told_of(&self, kind: Trouble) -> bool {
        self.entry.story.told.contains(&kind.to_string())
    }
}

/// The times between troubles, and the end.
impl Teller<'_> {
    /// A run in progress has no result yet. But if `dblock alert` and the job always start together,
    /// it never sees anything else, and the story still needs its end. A new gap proves a success.
    fn follow_run(&mut self, has_new_gap: bool) {
        let success = self.facts.success();
        if success.is_some_and(|run| run.at >= self.entry.at) {
            self.follow_calm(if has_new_gap {
                Duration::ZERO
            } else {
                CALM_MIN
            });
        }
    }

    /// Ends the story if the job has been calm for long enough, and for `at_least`.
    fn follow_calm(&mut self, at_least: Duration) {
        let Some(heard) = self.heard().map(str::to_owned) else {
            return self.make_up_for_unconfirmed_trouble();
        };
        let calm_since = *self.entry.story.calm_since.get_or_insert(self.now);
        let is_planned = self.is_planned();
        let is_over = is_planned || self.has_calmed_down() || self.is_closed();
        if is_over && self.now.since(calm_since) >= at_least {
            self.recover(heard);
        } else if self.is_unsteady()
            && !is_planned
            && let Some(kind) = Trouble::named(&heard)
        {
            let since = self.facts.time(calm_since);
            let headline = format!("it has been well since {since}, but {}", self.on_and_off());
            let command = self.facts.suggester.on_key("status", self.facts.key);
            let diagnosis = Diagnosis::of_command(kind, &headline, &command);
            self.remind_if_due(Problem::new(diagnosis.warning_if(self.is_mild())));
        }
    }

    /// Tells the whole story of a trouble that was over before its beginning could be delivered.
    fn make_up_for_unconfirmed_trouble(&mut self) {
        let unconfirmed = self.entry.story.unconfirmed.take();
        let Some(kind) = unconfirmed.as_deref().and_then(Trouble::named) else {
            return;
        };
        let headline = "that is over, but the message about it may not have arrived";
        let command = self.facts.suggester.on_key("status", self.facts.key);
        self.notices.push(Notice::Trouble(Problem {
            severity: AlertSeverity::Warning,
            ..Problem::new(Diagnosis::of_command(kind, headline, &command))
        }));
        self.entry.story.calm_since = Some(self.now);
        self.recover(kind.to_string());
    }

    fn recover(&mut self, from: String) {
        let was_planned = self.is_planned();
        let story = &mut self.entry.story;
        story.is_downgraded = false;
        story.restore_noticed = None;
        if !was_planned {
            // An earlier version may have told the beginning.
            story.add(&from);
        }
        story.heard = None;
        story.unconfirmed = None;
        self.entry.trouble = None;
        let success = self.facts.success().filter(|run| run.at >= self.entry.at);
        let resolution = self
            .facts
            .resolution()
            .filter(|(at, _)| *at >= self.entry.at);
        let resolution = resolution.map(|(_, by_whom)| by_whom);
        self.notices.push(Notice::Recovered {
            from,
            success,
            resolution,
        });
    }

    /// Notes trouble at a moment. If it ends a calm, the job is unsteady.
    fn end_calm(&mut self, trouble_at: StoreTime) {
        let story = &mut self.entry.story;
        let Some(calm_since) = story.calm_since.take() else {
            return;
        };
        let needed = trouble_at.since(calm_since).saturating_mul(PAUSES);
        story.calm_needed = to_millis(needed.clamp(CALM_MIN, MEMORY)).max(story.calm_needed);
        story.is_scheduled |= self.facts.schedule.is_some();
    }

    fn is_unsteady(&self) -> bool {
        self.entry.story.calm_needed > 0
    }

    fn calm_needed(&self) -> Duration {
        Duration::from_millis(self.entry.story.calm_needed)
    }

    fn has_calmed_down(&self) -> bool {
        let calm_since = self.entry.story.calm_since.unwrap_or(self.now);
        self.now.since(calm_since) >= self.calm_needed()
    }

    fn on_and_off(&self) -> String {
        let needed = rough(self.calm_needed());
        format!("the trouble comes and goes, so it counts as over after {needed} without any")
    }

    /// Returns whether a person has ended the trouble, with `dblock retire` or `dblock resolve`.
    fn is_closed(&self) -> bool {
        let Facts {
            schedule,
            past,
            rows,
            ..
        } = self.facts;
        let is_unknown = rows.is_empty() && past.last.is_none() && past.success.is_none();
        let has_lost_schedule = schedule.is_none() && (self.entry.story.is_scheduled || is_unknown);
        has_lost_schedule || past.is_retired() || self.facts.resolution().is_some()
    }

    fn forget_finished_story(&mut self) {
        let story = &self.entry.story;
        let is_long_ago = |calm_since| self.now.since(calm_since) >= MEMORY;
        let is_finished =
            story.told.is_empty() || story.calm_since.is_none_or(is_long_ago) || self.is_closed();
        if is_finished && self.entry.trouble.is_none() && story.unconfirmed.is_none() {
            self.entry.story = Story::default();
        }
    }
}

/// Missed due times.
impl Teller<'_> {
    fn untold_gap(&mut self) -> Option<UntoldGap> {
        let schedule = self.facts.schedule;
        let Some((schedule, missed)) = schedule.and_then(|it| Some((it, it.missed()?))) else {
            self.entry.missed = None;
            return None;
        };
        let (told_last, _) = self.entry.missed.unwrap_or_default();
        let ended = schedule.job.next_due(missed.last).min(schedule.job.since());
        let is_resolved = self.facts.resolution().is_some_and(|(at, _)| at >= ended);
        (missed.last != told_last).then(|| UntoldGap {
            missed,
            kind: if is_resolved {
                MissKind::Harmless
            } else {
                schedule.kind_of_gaps_after(told_last)
            },
            ended,
        })
    }

    /// A job that fails between two starts of `dblock alert` leaves only a gap.
    fn note_gap(&mut self, gap: &UntoldGap) {
        let calm_since = self.entry.story.calm_since;
        if gap.kind == MissKind::Lost && calm_since.is_some_and(|since| since < gap.ended) {
            self.end_calm(gap.missed.first);
            self.entry.story.calm_since = Some(gap.ended);
        }
    }

    /// Tells of a gap, or leaves it for a later message. Returns its last due time if it is dealt with.
    fn follow_gap(&mut self, gap: &UntoldGap, was_unsteady: bool) -> Option<StoreTime> {
        let has_to_wait = match gap.kind {
            MissKind::Harmless => false,
            MissKind::Planned => self.entry.trouble.is_some(),
            MissKind::Lost => !self.is_worth_a_message(was_unsteady),
        };
        // It can always join another notice.
        if has_to_wait && self.notices.is_empty() {
            return None;
        }
        let mut diagnosis = self.describe_gaps(gap.missed);
        match gap.kind {
            MissKind::Harmless => {}
            MissKind::Planned => {
                diagnosis.headline += ", while it was blocked";
                self.notices
                    .push(Notice::Missed(Problem::planned(diagnosis)));
            }
            MissKind::Lost => {
                diagnosis = self.with_cause(diagnosis, gap.missed);
                self.entry.story.add(&Trouble::Missed.to_string());
                if self.entry.trouble.is_none() {
                    self.entry.at = self.now;
                    self.entry.story.calm_since.get_or_insert(gap.ended);
                    if !self.has_calmed_down() {
                        diagnosis.headline += "; while that goes on, it is summed up once a day";
                    }
                }
                self.notices.push(Notice::Missed(Problem::new(diagnosis)));
            }
        }
        self.entry.missed = Some((gap.missed.last, gap.missed.total));
        Some(gap.missed.last)
    }

    /// Returns whether lost due times get a message of their own.
    fn is_worth_a_message(&self, was_unsteady: bool) -> bool {
        if self.heard_severity() == Some(AlertSeverity::Critical) {
            // The receiver knows that the job does not succeed.
            return false;
        }
        if !self.has_told_of(Trouble::Missed) {
            return true;
        }
        if self.entry.trouble.is_some() {
            return false;
        }
        // A receiver that has heard of nothing but one gap has to learn that it was not the last.
        let is_second_gap = !was_unsteady && self.entry.story.told.len() == 1;
        is_second_gap || self.has_calmed_down() || self.now.since(self.entry.at) >= REMINDER
    }

    fn with_cause(&self, mut diagnosis: Diagnosis, gap: Missed) -> Diagnosis {
        let Causes { outage, restore } = self.causes;
        if let Some(restated) = restore.and_then(|it| it.diagnosis_of_gap(gap, self.facts)) {
            return restated;
        }
        if let Some(outage) = outage.filter(|it| it.explains_gap(self.facts.key, gap)) {
            diagnosis.headline += &format!("; {}", outage.describe(self.facts.now));
        }
        diagnosis
    }

    fn describe_gaps(&self, last: Missed) -> Diagnosis {
        let (_, told_total) = self.entry.missed.unwrap_or_default();
        let untold = last.total.saturating_sub(told_total);
        let in_earlier_gaps = untold.saturating_sub(last.count);
        let mut diagnosis = describe_misses(last, self.facts);
        if in_earlier_gaps > 0 {
            diagnosis.headline += &format!(", and at {in_earlier_gaps} before that");
        }
        diagnosis
    }
}
