//! The remedies that a diagnosis suggests: to end a lease, or to run a job again.

use super::diagnosis::{Diagnosis, FollowUp, NextStep};
use super::facts::{Facts, was_inside_scheduled_job};
use super::kind::{DiagnosisKind, Symptom};
use super::recorded_command;
use crate::crontab::has_date_test;
use crate::lock::{Claimant, Holder, Kind, State};
use crate::masking::shown_command;
use crate::output::sentences::{describe_successor, user_at_host};
use crate::output::text::format_duration;
use crate::output::{self, RunLine};
use crate::system::moment::StoreTime;

/// A command that frees a key, and what it will do.
pub(crate) struct Remedy {
    pub command: String,
    pub effect: String,
}

/// Returns the command that ends the first lease or block of a key, if it has one in force.
pub(crate) fn remedy_for_key(facts: Facts<'_>) -> Option<Remedy> {
    facts.rows.iter().find_map(|row| remedy_for_row(facts, row))
}

/// Returns the command that ends one lease or block, if that is in force.
pub(crate) fn remedy_for_row(facts: Facts<'_>, row: &Holder) -> Option<Remedy> {
    match row.state {
        State::Held => Some(force_release_remedy(facts, row)),
        State::Blocked => Some(Remedy {
            command: facts.suggester.command_for_key("unblock", facts.key),
            effect: successor(facts, &[]),
        }),
        State::Expired | State::Revoked | State::Closing | State::Done => None,
    }
}

/// Says who gets the key next, if it has these rows.
fn successor(facts: Facts<'_>, rows: &[Holder]) -> String {
    let has_had_only_start = facts.host_of_at_most_once_run().is_some();
    describe_successor(facts.key, rows, facts.waiters.first(), has_had_only_start)
}

/// Returns the command that ends one lease.
pub(super) fn force_release_remedy(facts: Facts<'_>, row: &Holder) -> Remedy {
    let mut command = facts.suggester.command_for_key("force-release", facts.key);
    let next = successor(facts, facts.rows);

    let shared = facts.rows.iter().filter(|row| row.is_shared()).count();
    if shared > 1 {
        // The key becomes free only when all of them have left.
        let effect = format!("ends the {shared} shared leases; {next}");
        return Remedy { command, effect };
    }

    if row.slots > 1 && !row.is_shared() {
        command += &format!(" --slot {}", row.grant.slot);
    }
    let job_command = shown_command(&row.claimant.command);
    let job = recorded_command::short_name(&job_command);
    let effect = match row.kind {
        Kind::Run => format!("stops {job} on {}; {next}", row.claimant.host),
        Kind::Acquire | Kind::Block => format!("frees the key at once; {next}"),
    };
    Remedy { command, effect }
}

/// The warning shown with a suggested rerun of a scheduled job whose variables are unknown. Without
/// them, a job may do the wrong thing, still succeed, and so close its incident.
const SET_VARIABLES: &str = "first export any variables that the job needs";

/// The same for a command that the user copies from the crontab, often because it reads a variable.
const SET_CRONTABS_VARIABLES: &str = "first export any variables that the crontab sets";

/// Returns what to do before running a job with no recorded start, if anything.
fn advice_before_first_run(facts: Facts<'_>) -> Option<String> {
    // A restore or a schedule edit can hide the one start that `--at-most-once` allows.
    if !facts.is_at_most_once() {
        return None;
    }
    let advice =
        "the job uses --at-most-once, so make sure that no host has already started this run";
    Some(advice.to_owned())
}

/// Returns the warning that a rerun ignores the job's `--wait`. An alert may be read hours after it was sent.
pub(super) fn warning_of_deadline(facts: Facts<'_>) -> Option<String> {
    let deadline = facts.format_time(facts.schedule?.start_deadline()?);
    Some(if is_past_deadline(facts) {
        format!("this overrides the --wait deadline of {deadline}")
    } else {
        format!("after {deadline}, this overrides the job's --wait deadline")
    })
}

fn is_past_deadline(facts: Facts<'_>) -> bool {
    facts.schedule.is_some_and(|state| {
        let deadline = state.start_deadline();
        deadline.is_some_and(|deadline| deadline < state.now)
    })
}

/// Returns the advice to copy the job's command from the crontab, followed by `how`.
fn run_crontab_line(facts: Facts<'_>, how: &str) -> String {
    let last = facts.past.last.as_ref();
    if last.is_some_and(|run| has_date_test(&run.claimant.command)) {
        format!("run its crontab line {how}, leaving out the date test")
    } else {
        format!("run its crontab line {how}")
    }
}

/// Returns the step that runs a job which no host has tried to start.
pub(super) fn untried_job_follow_up(facts: Facts<'_>) -> Option<FollowUp> {
    if facts.next_run_if_move_prevents_rerun().is_some() {
        return None;
    }

    let rerun = Rerun::as_same_user_and_host(facts.last_runner());
    let (command, place, variables) = match rerun.crontab_entry(facts) {
        Some((command, place)) => (command, place, None),
        None => {
            let who = rerun.who?;
            let command = long_command(facts, who, false)?;
            (command, format!("as {}", who.user), Some(SET_VARIABLES))
        }
    };
    let mut remarks = vec![place];
    remarks.extend(warning_of_deadline(facts));
    remarks.extend(advice_before_first_run(facts));
    remarks.extend(variables.map(str::to_owned));
    Some(FollowUp::only_on_card("run it", command).with_effect(&remarks.join("; ")))
}

/// Returns the step that makes up a new job's skipped run, which works until its `next` due time.
pub(super) fn skipped_first_run_follow_up(facts: Facts<'_>, next: StoreTime) -> FollowUp {
    let (step, how) = match Rerun::as_same_user_and_host(None).crontab_entry(facts) {
        Some((command, place)) => (NextStep::Command(command), place),
        // A timer may have started the job. Without this option, the run would be skipped again.
        None => (
            NextStep::Sentence("start its 'dblock run' with --trigger manual".to_owned()),
            SET_VARIABLES.to_owned(),
        ),
    };

    let mut remarks = vec![format!("only until {}", facts.format_time(next)), how];
    remarks.extend(warning_of_deadline(facts));
    FollowUp::new("if not", "if it did not", step).with_effect(&remarks.join("; "))
}

/// Returns the command that repeats the last run, if `who` had the same command and it is safe
/// to offer.
fn long_command(facts: Facts<'_>, who: &Claimant, may_start_twice: bool) -> Option<String> {
    // The history does not record `--slots`, and a rerun with the wrong number of slots would lock
    // out all other runs.
    let has_slots = facts.past.has_slots || facts.rows.iter().any(|row| row.slots > 1);
    let last = facts.past.last.as_ref()?;
    if has_slots || last.claimant.command != who.command {
        return None;
    }

    // The fix may have come with the new command.
    if facts
        .schedule
        .is_some_and(|state| state.is_replaced_command(who))
    {
        return None;
    }

    let directory = facts.past.directory.as_deref()?;
    let job = shown_command(&who.command);
    if !recorded_command::is_repeatable(&job, &last.grant.owner) {
        return None;
    }

    // The last run may have been another job that only shares the lock.
    let schedule = match (facts.schedule, facts.past.due) {
        (Some(state), Some(due)) => {
            // The command would have the stored times, and so make up for another due time.
            if last.is_failure() && state.was_run_from_outdated_line(due, last.end_time()?) {
                return None;
            }
            Some((state.every(), state.times.grace))
        }
        _ => None,
    };

    // The job may have got the option since its last run.
    let mut details = facts.past.details.clone();
    if facts.is_at_most_once() {
        details.add_at_most_once();
    }
    let line = RunLine {
        job: &job,
        directory,
        details: &details,
        schedule,
        may_start_twice,
    };
    facts.suggester.run_command(facts.key, &line)
}

/// The advice to run a job again.
pub(crate) struct Rerun<'a> {
    /// Whose run to repeat, if that is known.
    who: Option<&'a Claimant>,
    /// Whether the host of that run may be dead.
    needs_another_host: bool,
    needs_a_fix: bool,
}

impl<'a> Rerun<'a> {
    /// As the same user on the same host.
    pub(crate) fn as_same_user_and_host(who: Option<&'a Claimant>) -> Self {
        Self {
            who,
            needs_another_host: false,
            needs_a_fix: false,
        }
    }

    /// As before, but not until the cause of a failure is fixed.
    pub(crate) fn after_a_fix(who: Option<&'a Claimant>) -> Self {
        Self {
            needs_a_fix: true,
            ..Self::as_same_user_and_host(who)
        }
    }

    /// As the same user, whose host may be dead.
    pub(super) fn on_another_host(who: &'a Claimant) -> Self {
        Self {
            needs_another_host: true,
            ..Self::as_same_user_and_host(Some(who))
        }
    }

    fn place(&self, user: &str, host: &str) -> String {
        if self.needs_another_host && self.who.is_some_and(|who| who.host == host) {
            format!("as {user} on a host that is up")
        } else {
            format!("as {user} on {host}")
        }
    }

    /// Returns `dblock rerun KEY` and where to run it, if a host has found the job in its crontabs.
    fn crontab_entry(&self, facts: Facts<'_>) -> Option<(String, String)> {
        let job = facts.schedule?;
        // Another command may share the job's key.
        let is_other_command = self.who.is_some_and(|who| !job.is_own_command(who));
        if is_other_command && facts.past.due.is_none() {
            return None;
        }

        let is_same = |host: &str| self.who.is_some_and(|who| who.host == host);
        let entry = job.host_for_rerun(|host| is_same(host) != self.needs_another_host)?;
        let mut command = output::rerun_command(facts.key);

        // The run that has failed was itself a repetition of a success. With an interval, that is never certain.
        let first_open = job.first_open_due_time();
        let is_for_open_due_time =
            (facts.past.due).is_some_and(|due| due.taken_as_store_time() >= first_open);
        let is_done = first_open > job.now && job.times.calendar.is_some() && !is_for_open_due_time;
        if is_done && !facts.uses_at_most_once() {
            command += " --force";
        }
        Some((command, self.place(&entry.user, &entry.host)))
    }

    /// Returns a diagnosis with this advice, or with the reason why a new run has to wait.
    pub(crate) fn diagnosis(
        &self,
        facts: Facts<'_>,
        kind: DiagnosisKind,
        headline: &str,
    ) -> Diagnosis {
        if facts.has_overlapping_runs() {
            return diagnosis_without_rerun(facts, kind, headline);
        }
        // Under `--at-most-once`, a waiting host will not rerun the job, so do not advise waiting.
        if let Some(host) = facts.host_of_at_most_once_run()
            && !facts.is_last_run_going()
        {
            let step = format!(
                "check how far the job got on {host}; because of --at-most-once, no host will run \
                 it again"
            );
            return with_at_most_once_choices(facts, Diagnosis::new(kind, headline, &step), self);
        }
        let is_paused = is_only_paused(facts);
        if !is_paused && let Some(step) = advice_if_key_is_busy(facts, kind) {
            return Diagnosis::new(kind, headline, &step);
        }
        if let Some(next) = facts.next_run_if_move_prevents_rerun() {
            let step = format!(
                "fix the cause before the next run at {}; the job was moved, and --at-most-once \
                 refuses its crontab line until then",
                facts.format_time(next)
            );
            return Diagnosis::new(kind, headline, &step)
                .with_card_command("dismiss", resolve_command(facts));
        }

        let (command, place, variables) = match self.crontab_entry(facts) {
            Some((command, place)) => (Some(command), Some(place), None),
            None => {
                let command = self.who.and_then(|who| long_command(facts, who, false));
                let place = self.who.map(|who| self.place(&who.user, &who.host));
                let variables = match command {
                    Some(_) => SET_VARIABLES,
                    None => SET_CRONTABS_VARIABLES,
                };
                (command, place, Some(variables))
            }
        };
        let mut circumstances = Vec::from_iter(place);
        circumstances.extend(
            self.needs_a_fix
                .then(|| "once the cause is fixed".to_owned()),
        );
        if is_paused {
            circumstances.push("after the block".to_owned());
        }

        let mut remarks = vec![circumstances.join(", ")];
        remarks.extend(warning_of_deadline(facts));
        if facts.schedule.is_some() {
            remarks.extend(advice_before_first_run(facts));
            remarks.extend(variables.map(str::to_owned));
        }
        remarks.retain(|remark| !remark.is_empty());
        let effect = remarks.join("; ");

        let step = match (command, facts.schedule) {
            (Some(command), _) => NextStep::Command(command),
            // That option would lift the protection of `--at-most-once`.
            (None, Some(_)) if facts.uses_at_most_once() && !is_past_deadline(facts) => {
                NextStep::Sentence(run_crontab_line(facts, "by hand"))
            }
            (None, Some(_)) => NextStep::Sentence(run_crontab_line(facts, "with --trigger manual")),
            // No crontab entry has the key of an inner lock.
            (None, None) if is_inner_lock(facts) => {
                NextStep::Sentence("start the job that takes this lock again".to_owned())
            }
            // Without a schedule, no host records whether its crontabs have the key.
            (None, None) if facts.past.details.cron.is_some() => NextStep::Sentence(format!(
                "start the job again, with '{}' if it is in a crontab",
                output::rerun_command(facts.key)
            )),
            (None, None) => NextStep::Sentence("start the job again".to_owned()),
        };
        if is_past_deadline(facts) {
            let rerun = FollowUp::new("if so", "if so", step).with_effect(&effect);
            return Diagnosis::new(
                kind,
                headline,
                "decide whether the job may still run this late",
            )
            .with_follow_up(rerun)
            .with_card_command("dismiss", resolve_command(facts));
        }

        let mut diagnosis = match step {
            NextStep::Command(command) => Diagnosis::with_command_step(kind, headline, &command),
            NextStep::Sentence(sentence) => Diagnosis::new(kind, headline, &sentence),
        };
        if facts.schedule.is_none() {
            // Without a schedule, no later run is sure to clear the problem, so offer `resolve`.
            diagnosis = diagnosis.with_follow_up(FollowUp::new(
                "or",
                "if it does not need to run again",
                NextStep::Command(resolve_command(facts)),
            ));
        } else if kind.policy().symptom == Symptom::FailedRun {
            diagnosis = diagnosis.with_card_command("dismiss", resolve_command(facts));
        }

        if effect.is_empty() {
            diagnosis
        } else {
            diagnosis.with_effect(&effect)
        }
    }
}

/// Returns whether a block with an end is all that keeps a run from starting. Nobody needs to be asked about that.
fn is_only_paused(facts: Facts<'_>) -> bool {
    let is_other_obstacle =
        |row: &Holder| !row.is_maintenance() && !matches!(row.state, State::Done | State::Expired);
    facts.blocking_row().is_some() && facts.oldest_row(is_other_obstacle).is_none()
}

fn is_inner_lock(facts: Facts<'_>) -> bool {
    let expired = facts.oldest_row(|row| row.state == State::Expired);
    let last = facts.past.last.as_ref().map(|run| &run.grant);
    let run = expired.map(|row| &row.grant).or(last);
    run.is_some_and(was_inside_scheduled_job)
}

/// A job whose runs overlap picks its tasks by the clock, so another run would not make up for this one.
fn diagnosis_without_rerun(facts: Facts<'_>, kind: DiagnosisKind, headline: &str) -> Diagnosis {
    let step = match kind {
        DiagnosisKind::Failing => {
            "fix the cause; the job starts again at its next due time".to_owned()
        }
        DiagnosisKind::HostDied => {
            "check which tasks were cut short; the job starts again at its next due time".to_owned()
        }
        _ => advice_if_key_is_busy(facts, kind).unwrap_or_else(|| {
            "check which tasks have not run; the job starts again at its next due time".to_owned()
        }),
    };
    Diagnosis::new(kind, headline, &step)
}

pub(super) fn resolve_command(facts: Facts<'_>) -> String {
    facts.suggester.command_for_key("resolve", facts.key) + " --reason TEXT"
}

/// Adds what a person can do once they know how far a job with `--at-most-once` had got.
fn with_at_most_once_choices(
    facts: Facts<'_>,
    diagnosis: Diagnosis,
    rerun: &Rerun<'_>,
) -> Diagnosis {
    let (step, place, variables) = match rerun.crontab_entry(facts) {
        Some((command, place)) => {
            let step = NextStep::Command(command + " --despite-at-most-once");
            (step, Some(place), None)
        }
        None => {
            let step = match rerun.who.and_then(|who| long_command(facts, who, true)) {
                Some(command) => NextStep::Command(command),
                None => NextStep::Sentence(run_crontab_line(facts, "with --trigger manual")),
            };
            let user = rerun.who.map(|who| format!("as {}", who.user));
            (step, user, Some(SET_VARIABLES.to_owned()))
        }
    };
    let remarks = [place, warning_of_deadline(facts), variables];
    let effect = remarks.into_iter().flatten().collect::<Vec<_>>().join("; ");

    let rerun =
        FollowUp::new("if safe", "if it is safe to run it again", step).with_effect(&effect);
    let dismiss = FollowUp::new(
        "dismiss",
        "once the work is done",
        NextStep::Command(resolve_command(facts)),
    );

    diagnosis.with_follow_up(dismiss).with_follow_up(rerun)
}

/// Returns what to do instead of a new run, if somebody else has the key or is next in line.
fn advice_if_key_is_busy(facts: Facts<'_>, kind: DiagnosisKind) -> Option<String> {
    if let Some(row) = facts.blocking_row() {
        let host = &row.claimant.host;
        let left = format_duration(row.remaining);
        return Some(match (row.state, row.kind) {
            (State::Closing, _) => format!("wait: the key reopens in {left}"),
            (State::Revoked, _) => format!("wait: the job on {host} must stop within {left}"),
            (_, Kind::Run) => format!("wait: {host} is running it now"),
            _ => format!(
                "ask {} why they are holding the key",
                user_at_host(&row.claimant)
            ),
        });
    }

    if facts.waiters.is_empty() {
        return None;
    }
    let next = successor(facts, facts.rows);
    if kind != DiagnosisKind::HostDied || facts.uses_at_most_once() {
        return Some(format!("wait: {next}"));
    }

    // A waiter that has died too stays listed for a while, and this may be the only page.
    let status = facts.suggester.command_for_key("status", facts.key);
    Some(format!(
        "wait: {next}; if '{status}' still shows this problem in five minutes, run the job"
    ))
}

/// Returns a diagnosis without its advice about cron and the crontab, for a start that cron may well have made.
pub(crate) fn without_advice_on_crontab(mut diagnosis: Diagnosis, facts: Facts<'_>) -> Diagnosis {
    // The advice for a follower depends on its leaders.
    let is_follower = facts
        .schedule
        .is_some_and(|job| !job.options.after.is_empty());
    if diagnosis.kind == DiagnosisKind::NotTried && !is_follower {
        let rerun = Rerun::as_same_user_and_host(facts.last_runner());
        return rerun.diagnosis(facts, diagnosis.kind, &diagnosis.headline);
    }

    diagnosis.follow_ups.retain(|it| it.label != IF_EDITED);
    diagnosis
}

const IF_EDITED: &str = "edited?";

/// Adds the check that finds time fields which were edited without their `--every`.
pub(super) fn with_check_of_crontab(diagnosis: Diagnosis, facts: Facts<'_>) -> Diagnosis {
    if facts.has_overlapping_runs() {
        return diagnosis;
    }

    let check = format!(
        "crontab -l | {}",
        facts.suggester.command("crontab --check")
    );
    let condition = "if its crontab line was edited";
    diagnosis.with_follow_up(FollowUp::new(
        IF_EDITED,
        condition,
        NextStep::Command(check),
    ))
}
