//! The diagnosis of a key, with its remedy. Pure: every command that reports trouble
//! takes its wording from [`diagnose`].

mod deadlock;
mod past;
mod typed;

use std::fmt;
use std::time::Duration;

pub(crate) use self::deadlock::Deadlock;
pub(crate) use self::past::{Past, RUNS, Success};
pub(crate) use self::typed::{on_key, run_line, store_options, suggest_with};
use super::mismatch;
use crate::lock::{Claimant, Ending, Holder, Key, Kind, State, Waiter, millis};
use crate::output::sentences::{at_host, missed_times, note, obstacle, successor};
use crate::output::text::{moment_in_zone, plain, rough};
use crate::schedule::state::is_usual;
use crate::schedule::{Mismatch, Missed, ScheduleState};
use crate::system::signals;

/// How long past trouble is listed: missed due times, and the failures of a job without a
/// schedule, which may no longer be wanted.
const REMEMBERED: Duration = Duration::from_secs(7 * 86_400);

/// The kinds of trouble, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trouble {
    /// A job runs for much longer than usual, or is in a deadlock.
    Stuck,
    /// A lease has ended without a release.
    HostDied,
    /// The starts do not fit `--every`, or hosts disagree about the job or the time.
    Mismatch,
    /// A job is overdue, and no host has asked for its key.
    NotTried,
    /// The last runs have failed.
    Failing,
    /// A job is overdue because a person holds or blocks its key.
    Blocked,
    /// A run or a renewal is late, which may resolve itself.
    Late,
    /// A job has recovered, but some due times had no success.
    Missed,
}

impl Trouble {
    pub(crate) const ALL: [Self; 8] = [
        Self::Stuck,
        Self::HostDied,
        Self::Mismatch,
        Self::NotTried,
        Self::Failing,
        Self::Blocked,
        Self::Late,
        Self::Missed,
    ];
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Stuck => "STUCK",
            Self::HostDied => "HOST DIED",
            Self::NotTried => "NOT TRIED",
            Self::Failing => "FAILING",
            Self::Blocked => "BLOCKED",
            Self::Late => "LATE",
            Self::Mismatch => "MISMATCH",
            Self::Missed => "MISSED",
        })
    }
}

/// What to do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// It is meant to be copied, and so must not be cut or wrapped.
    Command(String),
    Sentence(String),
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Command(text) | Self::Sentence(text)) = self;
        f.write_str(text)
    }
}

/// The trouble of one key. Its texts are safe to print.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Diagnosis {
    pub kind: Trouble,
    /// A summary of the problem, without the key and the kind.
    pub headline: String,
    pub step: Step,
    /// The effect of the step, or the host and user to run it as.
    pub effect: Option<String>,
    /// The command to run afterwards, if the step is a sentence.
    pub then: Option<String>,
    /// The command for a job that was moved, renamed or removed.
    pub retire: Option<String>,
}

impl Diagnosis {
    fn new(kind: Trouble, headline: &str, step: &str) -> Self {
        Self {
            kind,
            headline: plain(headline),
            step: Step::Sentence(plain(step)),
            effect: None,
            then: None,
            retire: None,
        }
    }

    fn of_command(kind: Trouble, headline: &str, command: &str) -> Self {
        Self {
            step: Step::Command(plain(command)),
            ..Self::new(kind, headline, "")
        }
    }

    fn with_effect(self, effect: &str) -> Self {
        let effect = Some(plain(effect));
        Self { effect, ..self }
    }

    fn followed_by(self, then: Option<String>) -> Self {
        Self { then, ..self }
    }

    /// Returns the step and its effect, for a message of one line. A shell refuses the
    /// parentheses if they are copied with a command.
    pub(crate) fn advice(&self) -> String {
        let retire = self.retire.as_ref();
        let retire =
            retire.map(|command| format!("if it was moved, renamed or removed: {command}"));
        match Vec::from_iter(self.effect.clone().into_iter().chain(retire)).join("; ") {
            remarks if remarks.is_empty() => self.step.to_string(),
            remarks => format!("{} ({remarks})", self.step),
        }
    }

    /// Returns the commands that follow the step, each with a short label.
    pub(crate) fn further_commands(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let label = if self.kind == Trouble::Blocked {
            "if so"
        } else {
            "run it"
        };
        let then = self.then.as_deref().map(|command| (label, command));
        let retire = self.retire.as_deref().map(|command| ("if gone", command));
        then.into_iter().chain(retire)
    }
}

impl fmt::Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.kind, self.headline)
    }
}

/// Everything known about a key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Facts<'a> {
    pub key: &'a Key,
    pub rows: &'a [Holder],
    pub schedule: Option<&'a ScheduleState>,
    /// Empty without a history.
    pub past: &'a Past,
    pub waiters: &'a [Waiter],
    pub deadlock: Option<&'a Deadlock>,
    /// Milliseconds since 1970 UTC.
    pub now: i64,
}

/// Diagnoses a key. Returns `None` if it is healthy, which an overdue job never is.
pub(crate) fn diagnose(facts: Facts<'_>) -> Option<Diagnosis> {
    // Current obstacles take priority over past failures.
    facts
        .silent()
        .or_else(|| facts.deadlocked())
        .or_else(|| facts.stuck())
        .or_else(|| facts.blocked())
        .or_else(|| facts.expired())
        .or_else(|| facts.mismatch())
        .or_else(|| facts.not_tried())
        .or_else(|| facts.failing())
        .or_else(|| facts.late())
        .or_else(|| facts.missed())
        .or_else(|| facts.incident())
}

impl Facts<'_> {
    /// Returns how long the job usually takes.
    pub(crate) fn usual(&self) -> Option<Duration> {
        self.past.usual.or_else(|| self.schedule?.took())
    }

    /// Returns the last success. A schedule state also covers hosts that write no history.
    pub(crate) fn success(&self) -> Option<Success> {
        let recorded = self.past.success.as_ref();
        let noted = self.schedule.and_then(|schedule| {
            Some(Success {
                at: schedule.since(),
                host: schedule.last_host()?.to_owned(),
                took: recorded.and_then(|run| run.took).or(schedule.took()),
            })
        });
        noted.or_else(|| recorded.cloned())
    }

    /// Returns the command that ends one lease, and its effect.
    pub(crate) fn force_release(&self, row: &Holder) -> (String, String) {
        let mut command = on_key("force-release", self.key);
        let next = successor(self.key, self.rows, self.waiters.first());
        // The key becomes free only when all of them have left.
        if let shared @ 2.. = self.rows.iter().filter(|row| row.is_shared()).count() {
            return (command, format!("ends all {shared} shared leases; {next}"));
        }
        if row.slots > 1 && !row.is_shared() {
            command += &format!(" --slot {}", row.grant.slot);
        }
        let (job, host) = (typed::name(&row.claimant.command), &row.claimant.host);
        let effect = match row.kind {
            Kind::Run => format!("stops {job} on {host}; {next}"),
            Kind::Acquire | Kind::Block => format!("frees it at once; {next}"),
        };
        (command, effect)
    }

    fn oldest(&self, which: impl Fn(&Holder) -> bool) -> Option<&Holder> {
        let rows = self.rows.iter().filter(|row| which(row));
        rows.max_by_key(|row| row.held)
    }

    /// Returns a row that would turn a new run away.
    fn obstacle(&self) -> Option<&Holder> {
        self.oldest(|row| !matches!(row.state, State::Done | State::Expired))
    }

    fn at(&self, moment: i64) -> String {
        moment_in_zone(moment, self.now)
    }

    /// Returns the end of the last run in the history, if it failed and the schedule state knows
    /// of no later success.
    fn recorded_failure(&self) -> Option<i64> {
        let last = self.past.last.as_ref().filter(|_| self.past.failures > 0)?;
        let at = last.ended_at?;
        let has_recovered =
            |schedule: &ScheduleState| schedule.last_host().is_some() && schedule.since() >= at;
        (!self.schedule.is_some_and(has_recovered)).then_some(at)
    }

    /// Returns the command that repeats a run, if its directory is known. The history does not
    /// record `--slots`, and a run with another number would turn all others away.
    fn rerun(&self, who: &Claimant) -> Option<String> {
        let has_slots = self.past.has_slots || self.rows.iter().any(|row| row.slots > 1);
        let last = self.past.last.as_ref()?;
        if last.claimant.command != who.command || has_slots {
            return None;
        }
        let directory = self.past.directory.as_deref()?;
        typed::run_again(self.key, &who.command, &last.grant.owner, directory)
    }

    /// Returns a diagnosis whose remedy is another run like that of `who`.
    fn needs_a_run(&self, kind: Trouble, headline: &str, who: Option<&Claimant>) -> Diagnosis {
        let new = |step: &str| Diagnosis::new(kind, headline, step);
        if let Some(row) = self.obstacle() {
            let (host, left) = (&row.claimant.host, rough(row.remaining));
            return new(&match (row.state, row.kind) {
                (State::Closing, _) => format!("wait: the key reopens in {left}"),
                (State::Revoked, _) => format!("wait: {host} must stop within {left}"),
                (_, Kind::Run) => format!("wait: {host} is running it now"),
                _ => format!("ask {}, who holds the key", at_host(&row.claimant)),
            });
        }
        if let next @ Some(_) = self.waiters.first() {
            return new(&format!("wait: {}", successor(self.key, self.rows, next)));
        }
        let found = match (who.and_then(|who| self.rerun(who)), self.schedule) {
            (Some(command), _) => Diagnosis::of_command(kind, headline, &command),
            (None, Some(_)) => new("run its crontab line by hand"),
            (None, None) => new("start the job again"),
        };
        let place = who.map(|who| match kind {
            Trouble::HostDied => format!("as {} on a host that is up", who.user),
            _ => format!("as {} on {}", who.user, who.host),
        });
        let time = (kind == Trouble::Failing).then(|| "once the cause is fixed".to_owned());
        let effect: Vec<_> = place.into_iter().chain(time).collect();
        if effect.is_empty() {
            found
        } else {
            found.with_effect(&effect.join(", "))
        }
    }

    fn last_runner(&self) -> Option<&Claimant> {
        self.past.last.as_ref().map(|entry| &entry.claimant)
    }

    fn silent(&self) -> Option<Diagnosis> {
        let row = self
            .oldest(|row| row.state == State::Held && row.kind == Kind::Run && !row.is_running())?;
        let (who, silent) = (at_host(&row.claimant), rough(row.silent()));
        let left = rough(row.remaining);
        let headline = format!("no renewal from {who} for {silent}");
        let step = format!("wait: the lease expires in {left} unless it is renewed");
        Some(Diagnosis::new(Trouble::Late, &headline, &step))
    }

    fn deadlocked(&self) -> Option<Diagnosis> {
        let Deadlock { holder, awaits } = self.deadlock?;
        let headline = format!(
            "deadlock with \"{awaits}\": the job of {} waits for that key",
            at_host(&holder.claimant)
        );
        let (command, effect) = self.force_release(holder);
        let effect = format!("{effect}; one key of a deadlock is enough");
        Some(Diagnosis::of_command(Trouble::Stuck, &headline, &command).with_effect(&effect))
    }

    fn stuck(&self) -> Option<Diagnosis> {
        let (row, usual) = (self.oldest(Holder::is_running)?, self.usual());
        // Without a schedule or earlier runs, it may be a service that never ends.
        let has_to_end = usual.is_some() || self.schedule.is_some_and(ScheduleState::is_overdue);
        if !has_to_end || is_usual(row.held, usual) {
            return None;
        }
        let mut headline = format!("held for {} by {}", rough(row.held), at_host(&row.claimant));
        headline.extend(usual.map(|usual| format!(", usually {}", rough(usual))));
        let (command, effect) = self.force_release(row);
        Some(Diagnosis::of_command(Trouble::Stuck, &headline, &command).with_effect(&effect))
    }

    fn blocked(&self) -> Option<Diagnosis> {
        let by_hand = |row: &Holder| row.state == State::Held && row.kind == Kind::Acquire;
        let row = self.oldest(|row| row.state == State::Blocked || by_hand(row))?;
        let late = rough(self.schedule?.late()?);
        let (how, command) = match row.state {
            State::Blocked => ("blocked", on_key("unblock", self.key)),
            _ => ("held with 'dblock acquire'", self.force_release(row).0),
        };
        let (held, note) = (rough(row.held), note(&row.claimant));
        let headline = format!("overdue for {late}, {how} for {held}{note}");
        let step = format!("ask {} whether the job may run", at_host(&row.claimant));
        Some(Diagnosis::new(Trouble::Blocked, &headline, &step).followed_by(Some(command)))
    }

    fn expired(&self) -> Option<Diagnosis> {
        let row = self.oldest(|row| row.state == State::Expired)?;
        let (who, ago) = (at_host(&row.claimant), rough(row.held));
        if row.kind != Kind::Run {
            let headline = format!("taken with 'dblock acquire' {ago} ago, and never released");
            let step = format!("ask {who} whether the work was finished");
            return Some(Diagnosis::new(Trouble::HostDied, &headline, &step));
        }
        let headline = format!("started {ago} ago by {who}, then went silent");
        Some(self.needs_a_run(Trouble::HostDied, &headline, Some(&row.claimant)))
    }

    fn mismatch(&self) -> Option<Diagnosis> {
        let schedule = self.schedule.filter(|it| it.failed_at().is_none())?;
        Some(self.describe(&schedule.mismatch()?))
    }

    fn incident(&self) -> Option<Diagnosis> {
        Some(self.describe(&self.schedule?.incident()?))
    }

    fn describe(&self, found: &Mismatch) -> Diagnosis {
        let (headline, step) = mismatch::describe(found, self.now);
        Diagnosis::new(Trouble::Mismatch, &headline, &step)
    }

    fn not_tried(&self) -> Option<Diagnosis> {
        let schedule = self.schedule.filter(|it| it.is_overdue())?;
        let refused = self.past.refused_at.filter(|at| *at > schedule.since());
        let started = schedule.last_start().map(|(_, at)| at);
        let started = started.filter(|at| *at > schedule.since() || schedule.last_host().is_none());
        let failed = schedule.failed_at().max(self.recorded_failure());
        let asked = failed.max(refused).max(started);
        let is_asking = self.obstacle().is_some() || !self.waiters.is_empty();
        if is_asking || asked.is_some_and(|at| !schedule.was_due_after(at)) {
            return None;
        }
        let since = self.at(asked.unwrap_or(schedule.since()));
        let who = self.last_runner();
        let host = who.map(|who| who.host.as_str()).or(schedule.failure().0);
        let step = match host.or(schedule.last_host()) {
            Some(host) => format!("check that cron is running on {host}, which ran it last"),
            None => "check that cron is running on its hosts".to_owned(),
        };
        // A start that does not reach the store leaves no trace.
        let headline = format!("no host has tried since {since}, or none has reached the store");
        let late = schedule.was_started_late();
        Some(Diagnosis {
            effect: late.then(|| "if it always starts late, add --grace".to_owned()),
            then: who.and_then(|who| self.rerun(who)),
            retire: Some(on_key("retire", self.key)),
            ..Diagnosis::new(Trouble::NotTried, &headline, &step)
        })
    }

    fn failing(&self) -> Option<Diagnosis> {
        let (Some(at), Some(last)) = (self.recorded_failure(), &self.past.last) else {
            return self.failing_by_schedule();
        };
        let is_repeated = self.past.failures > 1;
        let counts = match self.oldest(Holder::is_running) {
            // A run that has long outlived the failed ones has got past their fault.
            Some(row) => is_repeated && is_usual(row.held, Some(last.held)),
            None => is_repeated || self.schedule.is_some(),
        };
        let is_forgotten =
            self.schedule.is_none() && millis(self.now.saturating_sub(at)) > REMEMBERED;
        if !counts || is_forgotten {
            return None;
        }
        let (who, host) = (&last.claimant, &last.claimant.host);
        if last.ending == Ending::Expired {
            let start = self.at(last.acquired_at.unwrap_or(at));
            let headline = format!("started at {start} by {}, then went silent", at_host(who));
            return Some(self.needs_a_run(Trouble::HostDied, &headline, Some(who)));
        }
        let how = match (last.ending, last.status, last.signal) {
            (Ending::Exited, Some(status), _) => format!("exit {status}"),
            (Ending::Signaled, _, Some(signal)) => signals::name(signal),
            (ending, ..) => ending.as_str().to_owned(),
        };
        let since = self.at(self.past.failing_since.unwrap_or(at));
        let headline = match self.past.failures {
            1 => format!("the last run failed at {since} on {host} ({how})"),
            RUNS.. => format!("failed {RUNS} times or more, last on {host} ({how})"),
            count => format!("failed {count} times since {since}, last on {host} ({how})"),
        };
        Some(self.needs_a_run(Trouble::Failing, &headline, Some(who)))
    }

    fn failing_by_schedule(&self) -> Option<Diagnosis> {
        let is_running = self.rows.iter().any(Holder::is_running);
        let schedule = self.schedule.filter(|_| !is_running)?;
        let mut headline = format!("the last run failed at {}", self.at(schedule.failed_at()?));
        let (host, status) = schedule.failure();
        headline.extend(host.map(|host| format!(" on {host}")));
        headline.extend(status.map(|status| format!(" (exit {status})")));
        Some(self.needs_a_run(Trouble::Failing, &headline, None))
    }

    fn late(&self) -> Option<Diagnosis> {
        let (schedule, late) = (self.schedule?, rough(self.schedule?.late()?));
        let cause = match (self.obstacle(), self.past.refused_at, schedule.last_start()) {
            (Some(row), ..) => format!(", {}", obstacle(row)),
            (None, Some(at), _) => format!(", the key was busy at {}", self.at(at)),
            (None, None, Some((host, at))) if at >= schedule.due_at() => {
                format!(", {host} started it at {} without a result", self.at(at))
            }
            _ => String::new(),
        };
        let headline = format!("overdue for {late}{cause}");
        Some(self.needs_a_run(Trouble::Late, &headline, self.last_runner()))
    }

    fn missed(&self) -> Option<Diagnosis> {
        let schedule = self.schedule?;
        let is_recent = |missed: &Missed| {
            millis(schedule.now.saturating_sub(missed.last))
                <= REMEMBERED.max(schedule.interval() * 2)
        };
        let missed = schedule.missed().filter(|it| !it.told && is_recent(it))?;
        Some(self.describe_misses(missed))
    }

    pub(crate) fn describe_misses(&self, missed: Missed) -> Diagnosis {
        let headline = format!(
            "it runs again, but had no success {}",
            missed_times(missed, self.now)
        );
        let step = "check whether that work has to be made up for";
        Diagnosis::new(Trouble::Missed, &headline, step)
    }
}

#[cfg(test)]
pub(crate) mod tests;
