//! The remedies that a diagnosis suggests: to end a lease, or to run a job again.

use super::diagnosis::{Diagnosis, FollowUp, NextStep};
use super::facts::Facts;
use super::kind::{DiagnosisKind, Symptom};
use super::recorded_command;
use crate::crontab::has_date_test;
use crate::lock::{Claimant, Holder, Kind, State};
use crate::masking::shown_command;
use crate::output::RunLine;
use crate::output::sentences::{describe_successor, user_at_host};
use crate::output::text::format_duration;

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
            effect: describe_successor(facts.key, &[], facts.waiters.first()),
        }),
        State::Expired | State::Revoked | State::Closing | State::Done => None,
    }
}

/// Returns the command that ends one lease.
pub(super) fn force_release_remedy(facts: Facts<'_>, row: &Holder) -> Remedy {
    let mut command = facts.suggester.command_for_key("force-release", facts.key);
    let next = describe_successor(facts.key, facts.rows, facts.waiters.first());

    let shared = facts.rows.iter().filter(|row| row.is_shared()).count();
    if shared > 1 {
        // The key becomes free only when all of them have left.
        let effect = format!("ends all {shared} shared leases; {next}");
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

/// Returns which variables to set for a suggested command, if any.
fn advice_on_variables(facts: Facts<'_>) -> Option<String> {
    match &facts.past.details.cron {
        None => Some(SET_VARIABLES.to_owned()),
        Some(cron) if cron.names.is_empty() => None,
        Some(cron) => Some(format!(
            "first export {} as in the crontab",
            cron.names.join(", ")
        )),
    }
}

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
fn warning_of_deadline(facts: Facts<'_>) -> Option<String> {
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

    let who = facts.last_runner()?;
    let command = rerun_command(facts, who, false)?;
    let mut remarks = vec![format!("as {}", who.user)];
    remarks.extend(warning_of_deadline(facts));
    remarks.extend(advice_before_first_run(facts));
    remarks.extend(advice_on_variables(facts));
    Some(FollowUp::only_on_card("run it", command).with_effect(&remarks.join("; ")))
}

/// Returns the command that repeats the last run, if `who` had the same command and it is safe
/// to offer.
fn rerun_command(facts: Facts<'_>, who: &Claimant, may_start_twice: bool) -> Option<String> {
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
    /// Where and when to run it.
    circumstances: Vec<String>,
}

impl<'a> Rerun<'a> {
    /// As the same user on the same host.
    pub(crate) fn as_same_user_and_host(who: Option<&'a Claimant>) -> Self {
        let circumstances = match who {
            Some(who) => vec![format!("as {} on {}", who.user, who.host)],
            None => Vec::new(),
        };
        Self { who, circumstances }
    }

    /// As before, but not until the cause of a failure is fixed.
    pub(super) fn after_a_fix(who: Option<&'a Claimant>) -> Self {
        let mut rerun = Self::as_same_user_and_host(who);
        rerun
            .circumstances
            .push("once the cause is fixed".to_owned());
        rerun
    }

    /// As the same user, whose host may be dead.
    pub(super) fn on_another_host(who: &'a Claimant) -> Self {
        Self {
            who: Some(who),
            circumstances: vec![format!("as {} on a host that is up", who.user)],
        }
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
            && !facts.is_held()
        {
            let step = format!(
                "check how far the job got on {host}; because of --at-most-once, no host will run \
                 it again"
            );
            return with_at_most_once_choices(
                facts,
                Diagnosis::new(kind, headline, &step),
                self.who,
            );
        }
        if let Some(step) = advice_if_key_is_busy(facts, kind) {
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

        let command = self.who.and_then(|who| rerun_command(facts, who, false));
        let mut remarks = vec![self.circumstances.join(", ")];
        remarks.extend(warning_of_deadline(facts));
        if facts.schedule.is_some() {
            remarks.extend(advice_before_first_run(facts));
            remarks.extend(match command {
                Some(_) => advice_on_variables(facts),
                None => Some(SET_CRONTABS_VARIABLES.to_owned()),
            });
        } else if command.is_some() && facts.past.details.cron.is_some() {
            remarks.extend(advice_on_variables(facts));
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
    who: Option<&Claimant>,
) -> Diagnosis {
    let (step, set_variables) = match who.and_then(|who| rerun_command(facts, who, true)) {
        Some(command) => (NextStep::Command(command), advice_on_variables(facts)),
        None => (
            NextStep::Sentence(run_crontab_line(facts, "with --trigger manual")),
            Some(SET_VARIABLES.to_owned()),
        ),
    };
    let user = who.map(|who| format!("as {}", who.user));
    let remarks = [user, warning_of_deadline(facts), set_variables];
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

    let waiter = facts.waiters.first()?;
    let next = describe_successor(facts.key, facts.rows, Some(waiter));
    if kind != DiagnosisKind::HostDied || facts.uses_at_most_once() {
        return Some(format!("wait: {next}"));
    }

    // A waiter that has died too stays listed for a while, and this may be the only page.
    let status = facts.suggester.command_for_key("status", facts.key);
    Some(format!(
        "wait: {next}; if '{status}' still shows this problem in five minutes, run the job"
    ))
}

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
        "edited?",
        condition,
        NextStep::Command(check),
    ))
}
