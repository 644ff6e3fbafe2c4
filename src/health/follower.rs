//! What a diagnosis says about a job with `--after`. Its kind stays as it is, so that hosts with 0.6.0 agree.

use super::diagnosis::{Diagnosis, FollowUp, NextStep};
use super::facts::Facts;
use super::kind::DiagnosisKind;
use super::suggestions::{resolve_command, warning_of_deadline};
use crate::lock::Key;
use crate::output::rerun_command;
use crate::output::text::{format_duration, sanitize};
use crate::records::Job;
use crate::schedule::LeaderState;

/// Names the leaders that decide where and whether the job can run, and replaces advice that they would defeat.
pub(super) fn with_leaders(diagnosis: Diagnosis, facts: Facts<'_>) -> Diagnosis {
    use DiagnosisKind::{Failing, HostDied, Late, NotTried};
    let kind = diagnosis.kind;
    let needs_a_run =
        matches!(kind, Failing | HostDied | Late | NotTried) && facts.blocking_row().is_none();
    let Some(job) = facts
        .schedule
        .filter(|it| needs_a_run && !it.options.after.is_empty())
    else {
        return diagnosis;
    };

    let due = job.last_open_due_time(job.now).unwrap_or(job.now);
    let gate = facts.leaders.gate(facts.key, &job.options.after, due);
    let Some((leader, state)) = gate.first_leader() else {
        return diagnosis;
    };

    let headline = match job.overdue_by() {
        // Without this, it would point to a host that is only waiting.
        Some(late) if kind == Late => format!("overdue for {}; {gate}", format_duration(late)),
        _ => format!("{}; {gate}", diagnosis.headline),
    };
    let diagnosis = Diagnosis {
        headline: sanitize(&headline),
        ..diagnosis
    };

    let follower = Follower { job, facts };
    match gate.host() {
        Some(host) => follower.advise_run_on(host, diagnosis),
        None => follower.advise_about(leader, state, diagnosis),
    }
}

struct Follower<'a> {
    job: &'a Job,
    facts: Facts<'a>,
}

impl Follower<'_> {
    /// All leaders have succeeded on `host`. dblock cannot know whether that host is still up.
    fn advise_run_on(&self, host: &str, mut diagnosis: Diagnosis) -> Diagnosis {
        let mut place = format!("{}on {host}", self.as_user());
        if diagnosis.kind == DiagnosisKind::Failing {
            place += ", once the cause is fixed";
        }
        let here = FollowUp::new("run it", "to run it", self.own_run());
        let here = here.with_effect(&self.with_cautions(place));

        let other_host = format!("{}on another host", self.as_user());
        let elsewhere = FollowUp::new("if down", "if that host is down", self.run_of_chain());
        let elsewhere = elsewhere.with_effect(&self.with_cautions(other_host));

        // These begin with something to check, and keep that step.
        if diagnosis.kind == DiagnosisKind::NotTried || self.has_used_its_only_start() {
            let is_about_a_run = |it: &FollowUp| matches!(it.label, "if safe" | "run it");
            diagnosis.follow_ups.retain(|it| !is_about_a_run(it));
            return diagnosis.with_follow_up(here).with_follow_up(elsewhere);
        }
        self.with_steps(diagnosis, here.step, here.effect, Some(elsewhere))
    }

    /// The job can start on no host.
    fn advise_about(&self, leader: &Key, state: &LeaderState, diagnosis: Diagnosis) -> Diagnosis {
        let sentence = match state {
            LeaderState::Unknown => "correct or remove --after; if that job is new, run it once",
            LeaderState::Unusable => {
                "give that job crontab fields and no --shared, or remove --after"
            }
            LeaderState::InCycle => "remove --after from one of these jobs",
            // The leaders have run on different hosts, or one has left nothing to follow.
            LeaderState::SucceededOn(_)
            | LeaderState::Resolved
            | LeaderState::FailedUnscheduled => {
                let effect = self.with_cautions(format!("{}on one host", self.as_user()));
                return self.with_steps(diagnosis, self.run_of_chain(), Some(effect), None);
            }
            LeaderState::Due | LeaderState::UnfinishedOn(_) | LeaderState::Failed => {
                let status = self.facts.suggester.command_for_key("status", leader);
                let place = format!(
                    "on the host where \"{leader}\" succeeds, unless a waiting host has started it by then"
                );
                let then = FollowUp::new("then", "then", self.own_run())
                    .with_effect(&sanitize(&self.with_cautions(place)));
                let effect = "deal with that job first".to_owned();
                let step = NextStep::Command(status);
                return self.with_steps(diagnosis, step, Some(effect), Some(then));
            }
        };
        self.with_steps(diagnosis, NextStep::Sentence(sentence.into()), None, None)
    }

    fn with_steps(
        &self,
        diagnosis: Diagnosis,
        step: NextStep,
        effect: Option<String>,
        next: Option<FollowUp>,
    ) -> Diagnosis {
        let restated = Diagnosis {
            step,
            effect: effect.as_deref().map(sanitize),
            follow_ups: Vec::from_iter(next),
            ..diagnosis
        };
        restated.with_card_command("dismiss", resolve_command(self.facts))
    }

    fn own_run(&self) -> NextStep {
        if !may_be_in_crontab(self.job) {
            return NextStep::Sentence(format!("start its 'dblock run'{}", self.manual_trigger()));
        }
        NextStep::Command(self.own_rerun())
    }

    /// Returns the step that repeats every job before this one, and then runs this one.
    fn run_of_chain(&self) -> NextStep {
        let chain = self.facts.leaders.chain(&self.job.options.after);
        if let Some(leader) = chain.iter().find(|it| it.is_at_most_once()) {
            return NextStep::Sentence(sanitize(&format!(
                "\"{}\" must not run twice, so provide what this job needs by hand, and run its \
                 line without --after{}",
                leader.key,
                self.manual_trigger()
            )));
        }
        if !chain
            .iter()
            .chain([&self.job])
            .all(|it| may_be_in_crontab(it))
        {
            return NextStep::Sentence(format!(
                "run the jobs before it without --every, and then its own 'dblock run'{}",
                self.manual_trigger()
            ));
        }

        let mut commands: Vec<_> = chain
            .iter()
            .map(|leader| rerun_command(&leader.key) + " --force")
            .collect();
        commands.push(self.own_rerun());
        NextStep::Command(commands.join(" && "))
    }

    fn own_rerun(&self) -> String {
        let command = rerun_command(self.facts.key);
        // The run that has failed was itself a repetition of a success.
        let is_done = self.job.first_open_due_time() > self.job.now;
        if self.has_used_its_only_start() {
            command + " --despite-at-most-once"
        } else if is_done && !self.facts.uses_at_most_once() {
            command + " --force"
        } else {
            command
        }
    }

    /// That option lifts the protection of `--at-most-once`, so it is given only together with a caution.
    fn manual_trigger(&self) -> &'static str {
        if self.facts.uses_at_most_once() && !self.has_used_its_only_start() {
            ""
        } else {
            ", with --trigger manual"
        }
    }

    fn has_used_its_only_start(&self) -> bool {
        self.facts.host_of_at_most_once_run().is_some()
    }

    /// Returns `as USER ` if a host has told who runs the job.
    fn as_user(&self) -> String {
        match self.job.host_for_rerun(|_| true) {
            Some(entry) => format!("as {} ", entry.user),
            None => String::new(),
        }
    }

    fn with_cautions(&self, place: String) -> String {
        let mut remarks = vec![place];
        if self.has_used_its_only_start() {
            remarks.push("only if it is safe to run this job again".to_owned());
        }
        remarks.extend(warning_of_deadline(self.facts));
        remarks.join("; ")
    }
}

/// A host reports its crontab only when its start ends, so on a job's first night none may have done so.
fn may_be_in_crontab(job: &Job) -> bool {
    job.hosts().next().is_none() || job.host_for_rerun(|_| true).is_some()
}
