//! `dblock rerun`: runs an entry of this host's crontabs, as cron would. Nothing that it runs comes from the store.
//!
//! | file | contents |
//! |---|---|
//! | `crontabs.rs` | the crontabs that cron obeys, as far as the caller may read them |
//! | `search.rs` | the one entry with the key, or why there is none |
//! | `environment.rs`, `umask.rs` | the variables and the umask that cron would give to it |
//! | `forecast.rs` | whether the store expects the job to start |
//! | `due_day.rs`, `question.rs` | the day that the run counts for; the question if that is an earlier one |
//! | `entry_run.rs` | starting it, and passing on its output and the caller's signals |
//! | `report.rs` | what has become of the job |

mod crontabs;
mod due_day;
mod entry_run;
mod environment;
mod forecast;
mod question;
mod report;
mod search;
#[cfg(test)]
pub(super) mod simulated;
mod umask;

use anyhow::{Context as _, Error};
use clap::ValueEnum as _;
use nix::sys::stat;
use nix::unistd::geteuid;

use self::due_day::DueDay;
use self::entry_run::run_entry;
use self::forecast::Forecast;
pub(super) use self::report::RERUN_REPORT;
use self::report::ReportFile;
use self::search::Found;
pub(super) use self::search::finds_own_entry;
use self::umask::umask_of_job;
use super::crontab::as_cron::become_user;
use super::session::Session;
use crate::cli::{RerunArgs, TriggerArg};
use crate::config;
use crate::exit::{Exit, Status};
use crate::lock::{Entry, Key};
use crate::output::{self, Console};
use crate::system::{clock, fork};

pub(super) fn rerun(session: Session, args: &RerunArgs) -> Result<Exit, Error> {
    let console = session.console;
    let key = args.key.get().context("no key was given")?;
    let found = search::find(key).map_err(|missing| missing.into_error(key, session))?;
    if args.dry_run {
        output::print(&(found.describe() + "\n"))?;
    }

    // The line inherits it.
    stat::umask(umask_of_job(found.cron, &found.user));

    // From here on, nothing has more rights than the job: its user controls the settings and the report.
    let person = config::person(&[], None).user;
    fork::close_inherited_descriptors();
    if found.user.uid != geteuid() {
        become_user(&found.user)?;
    }

    let ask_store = || Forecast::for_entry(&found, key, args.options());
    if let Some(exit) = stop_before_line(&found, key, args, console, ask_store)? {
        return Ok(exit);
    }

    let mut report = None;
    if found.entry.can_report {
        report = Some(ReportFile::create().context("cannot create a directory for the report")?);
    }
    let options = added_options(&found, args, &person, report.as_ref());
    let end = run_entry(&found, &options, report.as_ref())?;

    let result = report::judge(key, args, &found.entry, &end, report.as_ref());
    console.warn(&result.message);
    Ok(result.exit)
}

/// Returns the exit status if the line is not to start: after the forecast, a dry run, or the person's answer.
fn stop_before_line(
    found: &Found,
    key: &Key,
    args: &RerunArgs,
    console: Console,
    ask_store: impl FnOnce() -> Result<Forecast, Error>,
) -> Result<Option<Exit>, Error> {
    let options = args.options();
    let protects_line = found.entry.is_skip_harmful && !args.dry_run;
    let mut forecast = Forecast::without_store(&found.entry);
    if protects_line || (found.entry.is_scheduled && !args.yes) {
        match ask_store() {
            Ok(from_store) => forecast = from_store,
            Err(error) if protects_line => {
                console.warn(&format_args!("\"{key}\" did not run: {error}"));
                return Ok(Some(Exit::of(&error)));
            }
            // The line waits for the store, and reports its errors itself.
            Err(_) => {}
        }
    }
    if let Some(pause) = forecast.pause().filter(|_| !args.dry_run) {
        console.warn(&format_args!("nothing ran: {pause}"));
        return Ok(Some(Status::Busy.into()));
    }
    if protects_line && let Some(result) = forecast.result_without_a_run(options) {
        console.warn(&result.message);
        return Ok(Some(result.exit));
    }

    let now = clock::host_time();
    let day = DueDay::from_entry(found, now).filter(|_| !args.yes);
    let risk = day
        .as_ref()
        .and_then(|day| question::find_risk(day, &forecast, now));
    if args.dry_run {
        if let Some(risk) = risk {
            console.warn(&format_args!("warning: {risk}"));
        }
        return Ok(Some(Exit::SUCCESS));
    }

    let description = found.describe();
    let Some(risk) = risk else {
        console.notice(&format_args!("running {description}"));
        return Ok(None);
    };
    if !question::confirm(key, &description, &risk)? {
        console.warn(&"nothing ran, because you did not confirm");
        return Ok(Some(Status::Usage.into()));
    }

    // The answer is for the due time in the question. Cron may have run the next one by now.
    let later = DueDay::from_entry(found, clock::host_time());
    if later.map(|it| it.due_at) != day.map(|it| it.due_at) {
        console.warn(&format_args!(
            "nothing ran, because \"{key}\" has become due again since the question"
        ));
        return Ok(Some(Status::Busy.into()));
    }
    Ok(None)
}

/// Returns the options that go after the word `run`. Variables would reach the runs inside the job too.
fn added_options(
    found: &Found,
    args: &RerunArgs,
    person: &str,
    report: Option<&ReportFile>,
) -> Vec<String> {
    let trigger = TriggerArg::from_rerun(args).to_possible_value();
    let mut options = Vec::from_iter(trigger.map(|it| format!("--trigger={}", it.get_name())));
    if !found.entry.has_note {
        options.push(format!("--note={}{person}", Entry::BY_HAND));
    }
    if let Some(report) = report {
        options.push(format!("--report={}", report.path().display()));
    }
    options
}
