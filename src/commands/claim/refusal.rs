//! The message and the exit status of a command that did not get its lock.

use std::ffi::OsString;

use super::Claim;
use crate::commands::listing::{RowFilter, read_overview};
use crate::commands::rerun;
use crate::commands::session::Session;
use crate::config;
use crate::exit::{Exit, Status};
use crate::health::Diagnosis;
use crate::health::mismatch::dropped_start_warning;
use crate::lease::acquire::{Refusal, WaitLimit};
use crate::lock::{Holder, HolderDisplay, Key, State, foremost};
use crate::output::{self, Console, ErrorMessage, RunLine, Suggester, command_for_key};
use crate::problem::{Advice, Problem};
use crate::records::{Mark, MarkKind, RunDetails};
use crate::schedule::{Remarks, ScheduledStart, SkipReason};
use crate::store::StoreError;
use crate::system::clock;

/// A refusal as the user sees it.
pub(in crate::commands) struct Refused {
    pub kind: RefusalKind,
    pub exit: Exit,
    pub reason: Option<Problem>,
    pub holder: Option<Box<Holder>>,
    /// Whether cron has recently mailed the same problem from this host.
    pub is_repeated: bool,
    /// These surround the reason in the message, but not in the report.
    preface: Box<str>,
    explanation: String,
    advice: String,
}

#[derive(Clone, Copy)]
pub(in crate::commands) enum RefusalKind {
    Busy,
    Served,
    /// Skipped, although nothing proves that the job has run for this due time.
    Dropped,
    /// Busy, but not worth an email from cron: an earlier run is still going, or another start has
    /// already reported the block or the hung run.
    Excused,
    OutOfTries {
        /// Whether this start reports to cron. The other starts print nothing under cron.
        notifies_cron: bool,
    },
    /// A run with a higher `--order` has started.
    Overtaken,
    Interrupted,
    Error,
    /// An error for which the hook has already run.
    ErrorAfterHook,
}

/// A start of a scheduled job that has not got the lock.
pub(in crate::commands) struct RefusedStart<'a> {
    pub start: &'a ScheduledStart,
    pub remarks: &'a Remarks,
    pub details: &'a RunDetails,
    pub command: &'a [OsString],
}

impl From<StoreError> for Refused {
    fn from(error: StoreError) -> Self {
        Self::error(Exit::of_store(&error), error)
    }
}

impl Refused {
    pub(in crate::commands) fn error(exit: impl Into<Exit>, reason: impl Into<Problem>) -> Self {
        Self {
            kind: RefusalKind::Error,
            exit: exit.into(),
            reason: Some(reason.into()),
            holder: None,
            is_repeated: false,
            preface: Box::default(),
            explanation: String::new(),
            advice: String::new(),
        }
    }

    pub(in crate::commands) fn busy(
        claim: &Claim,
        reason: impl Into<Problem>,
        holder: Option<&Holder>,
    ) -> Self {
        Self {
            kind: RefusalKind::Busy,
            holder: holder.cloned().map(Box::new),
            ..Self::error(Exit::Code(claim.busy_exit), reason)
        }
    }

    /// `usage` says who uses the key with how many slots.
    pub(in crate::commands) fn for_slot_count_mismatch(claim: &Claim, usage: &str) -> Self {
        let key = &claim.key;
        let slots = claim.terms.slots;
        let why = format!(
            "\"{key}\" is {usage}, but this command uses --slots {slots}: all commands that share \
             a key must specify the same number"
        );
        Self::error(Status::Config, why)
    }

    fn from_once_or_order_mark(mark: &Mark) -> Self {
        let (kind, exit) = match mark.kind {
            MarkKind::Done => (RefusalKind::Served, Exit::SUCCESS),
            MarkKind::Started(_) => (RefusalKind::Overtaken, Exit::OVERTAKEN),
        };
        Self {
            kind,
            advice: format!(
                "; to reset this key, run '{}'",
                command_for_key("retire", &mark.key)
            ),
            ..Self::error(exit, output::sentences::explain_once_or_order_skip(mark))
        }
    }

    /// Returns the refusal of a command without `--every`.
    pub(in crate::commands) fn from_refusal(refusal: Refusal, claim: &Claim) -> Self {
        let has_waited = matches!(refusal, Refusal::Busy(_) | Refusal::WaitEndedInOutage(_));
        let mut refused = Self::without_preface(refusal, claim);

        // The reason alone reads like one more of the lines that were printed during the wait.
        if let WaitLimit::For(limit) = claim.wait_limit
            && has_waited
            && !limit.is_zero()
        {
            refused.preface =
                format!("gave up after waiting {}: ", output::format_duration(limit)).into();
        }
        refused
    }

    fn without_preface(refusal: Refusal, claim: &Claim) -> Self {
        let key = &claim.key;
        match refusal {
            Refusal::Busy(rows) | Refusal::Skipped(_, rows) => {
                // Waiting does not help against `--once-per`.
                let is_done = foremost(&rows).is_some_and(|row| row.state == State::Done);
                let wait = match claim.wait_limit {
                    WaitLimit::None if !is_done => "use --wait to wait for it, or ",
                    _ => "",
                };
                Self {
                    advice: format!("; {wait}see '{}'", command_for_key("status", key)),
                    ..Self::busy(claim, output::explain_busy(key, &rows), rows.first())
                }
            }
            Refusal::Marked(mark) => Self::from_once_or_order_mark(&mark),
            Refusal::SlotsDiffer(rows) => {
                let usage = match rows.iter().find(|row| row.slots != claim.terms.slots) {
                    Some(row) => format!(
                        "in use with --slots {} by {}",
                        row.slots,
                        HolderDisplay(row)
                    ),
                    None => "in use with a different number of slots".to_owned(),
                };
                Self::for_slot_count_mismatch(claim, &usage)
            }
            Refusal::Interrupted(sig) => Self {
                kind: RefusalKind::Interrupted,
                reason: None,
                ..Self::error(Exit::Signal(sig.number()), String::new())
            },
            // `--wait` begins to count only once the store has answered.
            Refusal::Failed(StoreError::Unreachable(why))
                if claim.wait_limit != WaitLimit::None
                    && !why.advises(Advice::RaiseConnectTimeout)
                    && !why.advises(Advice::WaitForSlowServer) =>
            {
                Self {
                    advice: "; if the store is still starting up, raise --connect-timeout"
                        .to_owned(),
                    ..StoreError::Unreachable(why).into()
                }
            }
            Refusal::Failed(error) | Refusal::WaitEndedInOutage(error) => error.into(),
            Refusal::ThreadDied => {
                let why = "internal error: the store thread has died";
                Self::error(Status::Internal, why)
            }
        }
    }

    pub(in crate::commands) fn for_scheduled_start(
        refusal: Refusal,
        claim: &Claim,
        refused_start: &RefusedStart<'_>,
        session: Session,
    ) -> Self {
        if let Refusal::Skipped(skip_reason, rows) = &refusal {
            return Self::from_skip_reason(skip_reason, rows, claim, refused_start);
        }

        let key = &claim.key;
        let RefusedStart { start, remarks, .. } = refused_start;
        let is_outage = matches!(&refusal, Refusal::Failed(error) if error.is_outage());
        let mut refused = match refusal {
            // A scheduled start has already waited for the store, so do not suggest
            // `--connect-timeout`.
            Refusal::Failed(error) => error.into(),
            other => Self::without_preface(other, claim),
        };
        refused.reason = refused
            .reason
            .map(|why| output::explain_not_run(key, start, why));

        if remarks.is_obstacle_reported && matches!(refused.kind, RefusalKind::Busy) {
            refused.kind = RefusalKind::Excused;
            refused.advice = String::new();
            return refused;
        }

        if !matches!(refused.kind, RefusalKind::Busy) {
            refused.advice = advice_after_fault(key, refused_start, is_outage);
        } else if let Some(diagnosis) = read_diagnosis(session, key) {
            // It may quote a note or a command, which must not pass for advice.
            refused.explanation = format!(". {diagnosis}");
            refused.advice = format!("; do now: {}", diagnosis.advice());
        } else {
            refused.advice = format!("; see '{}'", command_for_key("status", key));
        }
        refused
    }

    fn from_skip_reason(
        skip_reason: &SkipReason,
        rows: &[Holder],
        claim: &Claim,
        refused_start: &RefusedStart<'_>,
    ) -> Self {
        let key = &claim.key;
        let RefusedStart { start, remarks, .. } = refused_start;
        if skip_reason.is_served()
            && let Some(mismatch) =
                dropped_start_warning(key, start, skip_reason, rows, remarks, clock::host_time())
        {
            return Self {
                kind: RefusalKind::Dropped,
                exit: Exit::SUCCESS,
                ..Self::busy(claim, mismatch, rows.first())
            };
        }

        let reason = output::explain_skip(key, start, skip_reason, rows);
        let mut busy = Self::busy(claim, reason, rows.first());
        let (kind, exit) = match skip_reason {
            // The person wants a result, and that run may yet fail.
            SkipReason::Running if start.trigger.rerun().is_some() => {
                (RefusalKind::Busy, busy.exit)
            }
            SkipReason::Done { .. }
            | SkipReason::Running
            | SkipReason::Started { .. }
            | SkipReason::Resolved { .. }
            | SkipReason::Retired => (RefusalKind::Served, Exit::SUCCESS),
            SkipReason::BeforeDeclaration => (RefusalKind::Dropped, Exit::SUCCESS),
            SkipReason::Overrun => (RefusalKind::Excused, busy.exit),
            SkipReason::TooLate | SkipReason::OutsidePeriod | SkipReason::HeldBack(_) => {
                (RefusalKind::Busy, busy.exit)
            }
            SkipReason::OutOfTries(_) | SkipReason::AlreadyStarted { .. } => {
                let was_interrupted = start.admission.reports_interruption;
                if was_interrupted {
                    busy.advice =
                        ". The last run was interrupted, so its work may be half done".to_owned();
                }
                let notifies_cron = remarks.reports_last_try || was_interrupted;
                (RefusalKind::OutOfTries { notifies_cron }, busy.exit)
            }
        };
        Self { kind, exit, ..busy }
    }

    /// Adds a remark after the reason.
    pub(in crate::commands) fn add_remark(&mut self, remark: &str) {
        self.explanation.insert_str(0, &format!("; {remark}"));
    }

    /// Prints the message, and returns the exit status.
    pub(in crate::commands) fn print(&self, console: Console) -> Exit {
        let Some(reason) = &self.reason else {
            return self.exit;
        };

        let problem = reason
            .clone()
            .prefixed(&self.preface)
            .with_hint("", &self.explanation);
        let line = problem.clone().with_hint("", &self.advice);
        match self.kind {
            _ if self.is_repeated => console.report_waiting(&line),
            RefusalKind::OutOfTries {
                notifies_cron: false,
            } if console.mailed => console.report_waiting(&line),
            RefusalKind::OutOfTries { .. } => console.report_refusal(&ErrorMessage::new(line)),
            RefusalKind::Busy | RefusalKind::Overtaken => {
                // Only the advice is a hint here, and not the explanation.
                let line = Problem::from(problem.to_string()).with_hint("", &self.advice);
                console.report_refusal(&ErrorMessage::new(line))
            }
            RefusalKind::Dropped | RefusalKind::Interrupted => console.warn(&line),
            RefusalKind::Error | RefusalKind::ErrorAfterHook => {
                console.error(&ErrorMessage::new(line))
            }
            RefusalKind::Served | RefusalKind::Excused => console.report_waiting(&line),
        }
        self.exit
    }
}

/// The fault may be this host's alone, so the user has to check whether another host has run the job.
fn advice_after_fault(key: &Key, refused_start: &RefusedStart<'_>, is_outage: bool) -> String {
    let status = command_for_key("status", key);
    let user = config::claimant(&[], None).user;
    let deadline = match refused_start.start.policy.latest_start {
        Some(_) => "if the job may run after its --wait deadline, which this overrides, ",
        None => "",
    };
    match is_outage.then(|| rerun_step(key, refused_start)).flatten() {
        Some(step) => format!(
            "; once this is fixed, check with '{status}' that no other host has run the job; then \
             {deadline}switch to user {user}{step}"
        ),
        None => format!("; to see whether the job has run, use '{status}' on another host"),
    }
}

/// Returns how to repeat this run, unless its command would be truncated or masked, or the job picks
/// its work by the clock.
fn rerun_step(key: &Key, refused_start: &RefusedStart<'_>) -> Option<String> {
    let RefusedStart { start, command, .. } = *refused_start;
    if start.may_overlap() {
        return None;
    }
    if rerun::finds_own_entry(key) {
        return Some(format!(" and run: {}", output::rerun_command(key)));
    }
    if !config::is_command_recorded_unchanged(command) {
        return None;
    }

    let job = config::claimant(command, None).command;
    let line = RunLine {
        job: &job,
        directory: &config::working_directory()?,
        details: refused_start.details,
        schedule: Some((start.every.clone(), start.policy.grace)),
        may_start_twice: false,
    };
    let line = Suggester::current().run_command(key, &line)?;
    Some(format!(
        ", export any variables that the job needs and run: {line}"
    ))
}

/// Returns the key's diagnosis from `dblock status`. The extra connection is worthwhile only for a
/// scheduled run, which has already waited a long time, and whose message cron mails.
fn read_diagnosis(session: Session, key: &Key) -> Option<Diagnosis> {
    let filter = RowFilter::for_keys(vec![key.clone()]);
    let mut overview = read_overview(&mut session.without_retries().ok()?, &filter).ok()?;
    overview.diagnoses.remove(key)
}
