//! The arguments of `dblock run` as plain values. Nothing after this reads the command line.

use std::ffi::OsString;
use std::time::Duration;

use nix::unistd::getpgrp;

use super::epilogue::Epilogue;
use crate::cli::{LeftoversArg, RunOptions, Trigger};
use crate::commands::claim::Claim;
use crate::config;
use crate::job::child::JobSpec;
use crate::job::outcome::Accepted;
use crate::job::supervisor::{Leftovers, RunPlan};
use crate::lease::Timeline;
use crate::lease::hold::LeasePlan;
use crate::lock::{Claimant, Kind};
use crate::output;
use crate::records::{Condition, JobIdentity, Origin};
use crate::schedule::{Due, Every};
use crate::system::signals::Inherited;
use crate::system::{clock, processes, terminal};

pub(super) struct RunSpec {
    pub claim: Claim,
    pub plan: RunPlan,
    pub epilogue: Epilogue,
    pub command: Vec<OsString>,
    pub reentrant: bool,
    pub keep_output: bool,
    pub output_on_failure: bool,
    /// The given options that have no effect under the lease of an enclosing job.
    pub need_own_lease: Vec<&'static str>,
    accepts_other_statuses: bool,
    every: Option<Every>,
    tries: Option<u16>,
    grace: Option<Duration>,
    trigger: Option<Trigger>,
}

impl RunSpec {
    pub(super) fn new(args: &RunOptions, settings: Option<&config::Settings>) -> Self {
        let need_own_lease = [
            args.timeout.map(|_| "--timeout"),
            args.kill_after.map(|_| "--kill-after"),
            args.report.as_ref().map(|_| "--report"),
            args.on_lost.as_ref().map(|_| "--on-lost"),
            args.on_failure.as_ref().map(|_| "--on-failure"),
        ];
        let once = args.once.then_some(Condition::Once);
        let order = args.order.map(Condition::Order);
        let claim = Claim::new(&args.lock, Kind::Run)
            .with_condition(once.or(order))
            .shared_if(args.shared);
        let line = Timeline::fitting(args.lock.ttl, args.kill_after);
        Self {
            claim,
            plan: RunPlan {
                lease: LeasePlan {
                    line,
                    delays_after_loss: !args.lock.lock_delay.is_zero(),
                },
                timeout: args.timeout,
                kill_after: args.kill_after.unwrap_or(line.grace()),
                runs_once: args.once || args.every.is_some() || args.lock.once_per.is_some(),
                accepted: Accepted::new(&args.success_exit),
                leftovers: match args.leftovers {
                    LeftoversArg::Wait => Leftovers::Wait,
                    LeftoversArg::Kill => Leftovers::Kill,
                    LeftoversArg::Leave => Leftovers::Leave,
                },
            },
            epilogue: Epilogue {
                key: args.lock.key.clone(),
                report: args.report.clone(),
                on_busy: args.on_busy.clone(),
                on_lost: args.on_lost.clone(),
                on_failure: args.on_failure.clone(),
                hidden: if args.pass_credentials {
                    &[]
                } else {
                    config::credential_variables(settings)
                },
            },
            command: args.command.clone(),
            reentrant: args.reentrant,
            keep_output: args.keep_output,
            output_on_failure: args.output_on_failure,
            need_own_lease: need_own_lease.into_iter().flatten().collect(),
            accepts_other_statuses: !args.success_exit.is_empty(),
            every: args.every.clone(),
            tries: args.tries,
            grace: args.grace,
            trigger: args.trigger,
        }
    }

    /// Returns whether `dblock run --key KEY -- COMMAND`, from what the history has, would do the
    /// same as this run. The history has neither the options nor the job's input.
    pub(super) fn is_repeatable(&self) -> bool {
        let has_plain_lock = self.claim.condition.is_none() && !self.claim.terms.is_shared();
        has_plain_lock
            && !self.accepts_other_statuses
            && config::is_recorded_exactly(&self.command)
            && !terminal::has_input()
    }

    pub(super) fn is_scheduled(&self) -> bool {
        self.every.is_some()
    }

    /// Returns the due time that this start belongs to, if the job is a scheduled one.
    pub(super) fn due(&self, who: &Claimant, settings: &config::Settings) -> Option<Due> {
        let mut every = self.every.clone()?;
        let mut names_zone = false;
        // Debian's cron passes CRON_TZ on without obeying it, so the start has to show the zone.
        if let Every::Calendar(calendar) = &mut every
            && let Some(name) = config::cron_tz()
        {
            names_zone = calendar.remove_zone(&name);
        }
        let mut due = Due::starting_at(every, clock::host_time());
        // Hosts whose clocks agree may well start in the same millisecond.
        due.id = uuid::Uuid::new_v4().as_fields().0.into();
        due.names_zone = names_zone;
        due.tries = self.tries;
        due.grace = self.grace;
        due.attended = match self.trigger {
            Some(trigger) => trigger == Trigger::Manual,
            None => output::is_attended(),
        };
        due.catches_up = processes::is_reboot_job();
        let schema = settings.schema.as_deref();
        let command = config::command_for_job_id(&self.command);
        due.job = JobIdentity::new(who, &command, schema);
        due.origin = Some(Origin::new(&who.host, &config::machine(), &command, schema));
        Some(due.in_one_of(&config::cron_zones()))
    }

    pub(super) fn job(&self, inherited: Inherited) -> JobSpec {
        let mut words = self.command.iter().cloned();
        JobSpec {
            command: words.next().unwrap_or_default(),
            arguments: words.collect(),
            remove: self.epilogue.hidden.to_vec(),
            path: config::search_path(),
            inherited,
            heir_of: (!terminal::in_pipeline()).then(getpgrp),
        }
    }
}
