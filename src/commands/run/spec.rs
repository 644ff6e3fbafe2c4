//! The arguments of `dblock run` as plain values. Nothing after this reads the command line.

use std::ffi::OsString;
use std::time::Duration;

use super::epilogue::Epilogue;
use super::mail::RunMail;
use crate::cli::{KillModeArg, LeftoversArg, RunOptions, StrayWord, TriggerArg};
use crate::commands::claim::Claim;
use crate::commands::claim::refusal::{Refused, RefusedStart};
use crate::commands::local::scheduled_start::start_now;
use crate::commands::session::Session;
use crate::config;
use crate::crontab::has_date_test;
use crate::job::child::{JobSpec, shell_advice};
use crate::job::outcome::{AcceptedStatuses, Outcome, Unstarted};
use crate::job::supervisor::{KillMode, Leftovers, RunPlan};
use crate::lease::Timeline;
use crate::lease::acquire::{Refusal, WaitLimit};
use crate::lease::hold::LeasePlan;
use crate::lock::{Claimant, Entry, Kind, TimeLimit, Ttl};
use crate::output::{self, Console};
use crate::records::{Condition, JobIdentity, Origin, RunDetails, StartId, StartedByCron};
use crate::schedule::{
    Every, HostOrder, Remarks, RunPolicy, ScheduledStart, StartIdentity, Trigger,
};
use crate::store::RunContext;
use crate::system::processes::Scope;
use crate::system::shell::quote;
use crate::system::signals::Inherited;
use crate::system::{processes, terminal};
use crate::views::DueTimes;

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
    policy: RunPolicy,
    /// `None` without `--every`.
    trigger: Option<Trigger>,
    /// The options that a command needs to run the job in the same way, apart from its schedule.
    rerun_options: Vec<String>,
    /// The working directory. Read at the start, because a deployment may repoint a symlink while
    /// this run waits.
    directory: Option<String>,
    stray_word: Option<StrayWord>,
}

impl RunSpec {
    pub(super) fn new(args: &RunOptions, settings: Option<&config::Settings>) -> Self {
        let store_limit = settings.map_or(Ttl::MAX, |settings| settings.endpoint.offers().ttl[1]);
        let ttl = args.ttl_within(store_limit);
        let plan = plan_from(args, ttl);
        let epilogue = epilogue_from(args, settings);

        Self {
            claim: claim_from(args, ttl, plan.kill_after),
            plan,
            epilogue,
            command: args.command.clone(),
            reentrant: args.reentrant,
            keep_output: args.keep_output,
            output_on_failure: args.output_on_failure,
            need_own_lease: options_needing_own_lease(args),
            accepts_other_statuses: !args.success_exit.is_empty(),
            every: args.every.clone(),
            trigger: trigger_from(args),
            policy: policy_from(args),
            rerun_options: rerun_options(args, ttl),
            directory: config::working_directory(),
            stray_word: args.stray_word.clone(),
        }
    }

    /// Adopts the TTL of the lease, which a server may have granted for less than the default.
    pub(super) fn adopt_granted_ttl(&mut self, args: &RunOptions, ttl: Ttl) {
        if ttl != self.claim.ttl {
            self.claim.ttl = ttl;
            self.plan = plan_from(args, ttl);
            self.rerun_options = rerun_options(args, ttl);
        }
    }

    /// Returns what the exit status alone does not explain about an outcome.
    pub(super) fn why_ended(&self, outcome: &Outcome) -> Option<String> {
        let timeout = self.plan.timeout.unwrap_or_default();
        let why = output::end_reasons::explain_outcome(&self.claim.key, timeout, outcome)?;
        Some(why + &self.advice_on_stray_word(outcome))
    }

    /// Returns the advice with which [`Self::why_ended`] ends, if any.
    pub(super) fn advice(&self, outcome: &Outcome) -> String {
        match self.command.first() {
            Some(program) if is_not_found(outcome) => {
                shell_advice(&program.to_string_lossy()).to_owned()
                    + &self.advice_on_stray_word(outcome)
            }
            _ => String::new(),
        }
    }

    fn advice_on_stray_word(&self, outcome: &Outcome) -> String {
        match self
            .stray_word
            .as_ref()
            .and_then(StrayWord::hint_if_not_found)
        {
            Some(hint) if is_not_found(outcome) => format!("; {hint}"),
            _ => String::new(),
        }
    }

    /// Returns whether `dblock run --key KEY -- COMMAND` would do the same work as this run.
    /// Earlier versions suggest only that form for a rerun, and the history does not store the
    /// job's input.
    fn can_rerun_without_options(&self) -> bool {
        let has_plain_lock = self.claim.condition.is_none() && !self.claim.terms.is_shared();
        has_plain_lock
            && !self.claim.is_service
            && !self.accepts_other_statuses
            && config::is_command_recorded_unchanged(&self.command)
            && !terminal::stdin_has_text()
            && !has_date_test(&self.command_line())
    }

    fn command_line(&self) -> String {
        let words = self
            .command
            .iter()
            .map(|word| quote(&word.to_string_lossy()));
        Vec::from_iter(words).join(" ")
    }

    /// Returns what is known of a run before its job begins.
    fn details(&self, start: Option<&ScheduledStart>) -> RunDetails {
        let calendar = start.and_then(ScheduledStart::calendar);
        let has_nameless_zone = calendar.is_some_and(|calendar| !calendar.has_named_zone());

        let mut details = RunDetails {
            stopped_by: None,
            restart_of: start.and_then(|start| start.admission.restart_of.clone()),
            options: self.rerun_options.clone(),
            zone: if has_nameless_zone {
                config::tz()
            } else {
                None
            },
            cron: config::looks_like_cron().then_some(StartedByCron {}),
        };
        if start.is_some_and(|start| start.obeys_at_most_once() && !start.may_overlap()) {
            details.add_at_most_once();
        }
        details
    }

    pub(super) fn is_scheduled(&self) -> bool {
        self.every.is_some()
    }

    /// Returns whether this is a scheduled job that no person has started.
    pub(super) fn is_job_under_cron(&self) -> bool {
        self.trigger.is_some_and(|trigger| !trigger.is_manual())
    }

    /// Returns whether this run is started again and again, with its output mailed each time. That also goes
    /// for a service that cron tries to start every minute.
    pub(super) fn is_started_by_cron(&self, console: Console) -> bool {
        let does_not_wait = self.claim.wait_limit == WaitLimit::None;
        self.is_job_under_cron()
            || (self.claim.is_service && does_not_wait && console.quiet && console.is_unattended())
    }

    /// Describes this start and finds its due time, if the job is a scheduled one.
    pub(super) fn scheduled_start(
        &self,
        who: &Claimant,
        settings: &config::Settings,
    ) -> Option<ScheduledStart> {
        let mut start = start_now(self.every.clone()?, self.policy.clone());
        start.trigger = self.trigger?;

        let schema = settings.schema.as_deref();
        let command = config::command_for_job_id(&self.command);
        // Hosts whose clocks agree may well start in the same millisecond.
        let (random, ..) = uuid::Uuid::new_v4().as_fields();
        start.identity = StartIdentity {
            id: StartId::new(random.into(), self.claim.terms.is_shared()),
            host: who.host.clone(),
            user: who.user.clone(),
            job: JobIdentity::new(who, &command, schema),
            origin: Some(Origin::new(
                &who.host,
                &config::machine_fingerprint(),
                &command,
                schema,
            )),
        };

        Some(start)
    }

    /// Returns the message and the status of a start that has not got the lock.
    pub(super) fn explain_refusal(
        &self,
        refusal: Refusal,
        start: Option<&ScheduledStart>,
        remarks: &Remarks,
        mail: Option<RunMail>,
        session: Session,
    ) -> Refused {
        let role = mail.and_then(|mail| mail.role_for_refusal(&refusal, start));
        let mut refused = match start {
            Some(start) => {
                let refused_start = RefusedStart {
                    start,
                    remarks,
                    details: &self.details(Some(start)),
                    command: &self.command,
                };
                Refused::for_scheduled_start(refusal, &self.claim, &refused_start, session)
            }
            None => Refused::from_refusal(refusal, &self.claim),
        };

        if let Some(role) = role {
            role.apply_to(&mut refused);
        }
        refused
    }

    /// Returns the context to store with the run's history entry. Call this before the job reads its input.
    pub(super) fn context(&self, start: Option<&ScheduledStart>) -> RunContext {
        let details = self.details(start);
        // Without a directory, no version suggests a command that repeats the run.
        let is_repeatable = details.cron.is_none() && self.can_rerun_without_options();
        RunContext {
            due: DueTimes::from_start(start).due,
            directory: self.directory.clone().filter(|_| is_repeatable),
            details,
        }
    }

    pub(super) fn job_spec(&self, inherited: Inherited) -> JobSpec {
        JobSpec {
            remove: self.epilogue.hidden.to_vec(),
            ..JobSpec::new(&self.command, config::search_path(), inherited)
        }
    }
}

fn trigger_from(args: &RunOptions) -> Option<Trigger> {
    args.every.as_ref()?;
    if let Some(options) = args.trigger.and_then(TriggerArg::rerun) {
        return Some(Trigger::Rerun(options));
    }
    Some(match args.trigger {
        Some(TriggerArg::Manual) => Trigger::Forced,
        None if output::is_interactive() => Trigger::Terminal,
        _ if processes::is_reboot_job() => Trigger::Reboot,
        _ => Trigger::Scheduler,
    })
}

fn is_not_found(outcome: &Outcome) -> bool {
    matches!(outcome, Outcome::NotStarted(fault) if fault.kind == Unstarted::NotFound)
}

fn claim_from(args: &RunOptions, ttl: Ttl, kill_after: Duration) -> Claim {
    let condition = if args.once {
        Some(Condition::Once)
    } else {
        args.order.map(Condition::Order)
    };

    let mut claim = Claim::new(&args.lock, Kind::Run)
        .with_condition(condition)
        .durable_if(condition.is_some() || args.at_most_once)
        .shared_if(args.shared)
        .service_if(args.service);
    claim.note = claim.note.or_else(|| note_of_run_by_hand(args));
    claim.is_rerun = args.is_rerun();
    claim.ttl = ttl;
    claim.may_shorten_ttl = args.has_derived_ttl;
    claim.time_limit = args.timeout.map(|timeout| TimeLimit {
        duration: timeout.saturating_add(kill_after),
        is_own: !args.has_default_timeout,
    });
    claim
}

/// Returns the note that names the person behind a run. A terminal alone says nothing about a scheduled
/// job or a service, because `docker exec -t` gives one to cron too.
fn note_of_run_by_hand(args: &RunOptions) -> Option<String> {
    let is_forced = args.trigger == Some(TriggerArg::Manual);
    let is_plain_run = args.every.is_none() && !args.service;
    let is_by_hand = is_forced || (is_plain_run && output::is_interactive());
    if !is_by_hand {
        return None;
    }

    let caller = config::claimant(&[], None);
    let person = config::person(&[], None).user;
    let is_news = is_forced || person != caller.user;
    // In CI, the URL of the build is already the run's note.
    if caller.note.is_some() || !is_news {
        return None;
    }
    Some(format!("{}{person}", Entry::BY_HAND))
}

fn plan_from(args: &RunOptions, ttl: Ttl) -> RunPlan {
    let line = Timeline::new_or_default(ttl, args.kill_after.or(short_time_to_stop(args, ttl)));
    RunPlan {
        lease: LeasePlan {
            timeline: line,
            delays_after_loss: !args.lock.lock_delay.is_zero(),
        },
        timeout: args.timeout,
        kill_after: args.kill_after.unwrap_or(line.grace()),
        kill_mode: match args.kill_mode {
            KillModeArg::All => KillMode::All,
            KillModeArg::Mixed => KillMode::Mixed,
        },
        runs_once: args.once || args.every.is_some() || args.lock.once_per.is_some(),
        accepted: AcceptedStatuses::new(&args.success_exit),
        leftovers: match args.leftovers {
            LeftoversArg::Wait => Leftovers::Wait,
            // A worker may give each task a group of its own, which must not run beside the standby.
            LeftoversArg::Kill if args.service => Leftovers::Kill(Scope::Tree),
            LeftoversArg::Kill => Leftovers::Kill(Scope::Group),
            LeftoversArg::Leave => Leftovers::Leave,
        },
    }
}

/// The longer default TTL of a nested run or of `--once` must not lengthen its time to stop. After 10 s,
/// an enclosing run or `docker stop` would kill this dblock before it has released its lock.
fn short_time_to_stop(args: &RunOptions, ttl: Ttl) -> Option<Duration> {
    if !args.has_derived_ttl || args.every.is_some() {
        return None;
    }
    Some(ttl.get().min(Ttl::DEFAULT) / 4)
}

fn epilogue_from(args: &RunOptions, settings: Option<&config::Settings>) -> Epilogue {
    Epilogue {
        key: args.lock.key.clone(),
        report: args.report.clone(),
        on_busy: args.on_busy.clone(),
        on_lost: args.on_lost.clone(),
        on_failure: args.on_failure.clone(),
        on_success: args.on_success.clone(),
        hidden: if args.pass_credentials {
            &[]
        } else {
            config::credential_variables(settings)
        },
        withheld_url: None,
    }
}

fn policy_from(args: &RunOptions) -> RunPolicy {
    RunPolicy {
        tries: tries_from(args),
        grace: args.grace,
        after: args.after.clone(),
        at_most_once: args.at_most_once,
        latest_start: args.lock.wait.flatten(),
        host_order: HostOrder::from_list(args.prefer.as_deref()),
        preference: None,
    }
}

/// Returns the limit of failed runs for one due time. By default there is no retry, as under cron.
fn tries_from(args: &RunOptions) -> Option<u16> {
    match args.tries {
        // That option is the stricter limit, so a skipping host should name it.
        None if args.at_most_once => None,
        None => Some(1),
        given => given,
    }
}

/// Returns the given options to warn about if `--reentrant` runs the command under the lease of an
/// enclosing job. The command replaces this process then, so this `--timeout` would not stop it.
fn options_needing_own_lease(args: &RunOptions) -> Vec<&'static str> {
    // No `..` here: a new field must not compile until it has its place in this list.
    let RunOptions {
        timeout,
        kill_after,
        report,
        on_lost,
        on_failure,
        on_success,
        // These are about getting the lock, which the enclosing job has done.
        lock: _,
        store: _,
        reentrant: _,
        shared: _,
        on_busy: _,
        // These conflict with `--reentrant`, or only work with `--every`, which does.
        once: _,
        order: _,
        every: _,
        after: _,
        tries: _,
        grace: _,
        trigger: _,
        at_most_once: _,
        prefer: _,
        service: _,
        // Released versions accept these without a warning, and a silent line has to stay silent.
        success_exit: _,
        kill_mode: _,
        leftovers: _,
        keep_output: _,
        output_on_failure: _,
        // This one still has its effect.
        pass_credentials: _,
        // These are not options.
        command: _,
        has_default_timeout: _,
        has_derived_ttl: _,
        own_options_of_every: _,
        stray_word: _,
    } = args;

    let options = [
        ("--timeout", timeout.is_some()),
        ("--kill-after", kill_after.is_some()),
        ("--report", report.is_some()),
        ("--on-lost", on_lost.is_some()),
        ("--on-failure", on_failure.is_some()),
        ("--on-success", on_success.is_some()),
    ];
    options
        .into_iter()
        .filter(|(_, is_given)| *is_given)
        .map(|(option, _)| option)
        .collect()
}

/// Returns the options for the command that `status` suggests after a failure, such as
/// `["--timeout", "1h", "--keep-output"]`.
fn rerun_options(args: &RunOptions, ttl: Ttl) -> Vec<String> {
    // No `..` here: a new field must not compile until it has its place in this list.
    let RunOptions {
        timeout,
        kill_after,
        at_most_once,
        after,
        keep_output,
        pass_credentials,
        kill_mode,
        leftovers,
        // `ttl` is the one that the run has really used.
        lock: _,
        // The suggestion has these from the schedule, the history and the reader's own settings.
        every: _,
        grace: _,
        command: _,
        store: _,
        // The person who repeats a run chooses when and where.
        tries: _,
        trigger: _,
        prefer: _,
        reentrant: _,
        // That person also sees how it ends.
        report: _,
        on_busy: _,
        on_lost: _,
        on_failure: _,
        on_success: _,
        output_on_failure: _,
        // With these, `status` suggests no command: see `RunSpec::can_rerun_without_options`.
        service: _,
        once: _,
        order: _,
        shared: _,
        success_exit: _,
        // These are not options.
        has_default_timeout: _,
        has_derived_ttl: _,
        own_options_of_every: _,
        stray_word: _,
    } = args;

    // Even 30 seconds have to be spelt out if the schedule would give the rerun another default.
    let is_usual_ttl = ttl.get() == Ttl::DEFAULT
        && args
            .every
            .as_ref()
            .is_none_or(|every| every.default_ttl(args.grace) == ttl);

    let mut words = Vec::new();
    if !is_usual_ttl {
        words.extend([
            "--ttl".to_owned(),
            output::format_duration_option(ttl.get()),
        ]);
    }
    for (option, duration) in [("--timeout", timeout), ("--kill-after", kill_after)] {
        if let Some(duration) = duration {
            words.extend([option.to_owned(), output::format_duration_option(*duration)]);
        }
    }

    words.extend(after.iter().map(|key| format!("--after={key}")));

    let flags = [
        ("--at-most-once", *at_most_once),
        ("--keep-output", *keep_output),
        ("--pass-credentials", *pass_credentials),
        ("--kill-mode=mixed", *kill_mode == KillModeArg::Mixed),
        ("--leftovers=kill", *leftovers == LeftoversArg::Kill),
        ("--leftovers=leave", *leftovers == LeftoversArg::Leave),
    ];
    for (flag, is_given) in flags {
        if is_given {
            words.push(flag.to_owned());
        }
    }
    words
}
