//! `dblock rerun`: runs an entry of this host's crontabs, as cron would. Nothing that it runs comes from the store.
//!
//! | file | contents |
//! |---|---|
//! | `crontabs.rs` | the crontabs that cron obeys, as far as the caller may read them |
//! | `search.rs` | the one entry with the key, or why there is none |
//! | `environment.rs` | the variables that cron would give to it |
//! | `forecast.rs` | keeping a line from doing harm around a job that would not start |
//! | `entry_run.rs` | starting it, and passing on its output and the caller's signals |
//! | `report.rs` | what has become of the job |

mod crontabs;
mod entry_run;
mod environment;
mod forecast;
mod report;
mod search;

use anyhow::{Context as _, Error};
use clap::ValueEnum as _;
use nix::unistd::geteuid;

use self::entry_run::run_entry;
pub(super) use self::report::RERUN_REPORT;
use self::report::ReportFile;
use self::search::Found;
pub(super) use self::search::finds_own_entry;
use super::crontab::as_cron::become_user;
use super::session::Session;
use crate::cli::{RerunArgs, TriggerArg};
use crate::config::{self, ConfigError};
use crate::exit::Exit;
use crate::lock::Entry;
use crate::output;
use crate::system::fork;

pub(super) fn rerun(session: Session, args: &RerunArgs) -> Result<Exit, Error> {
    let console = session.console;
    let key = args.key.get().context("no key was given")?;
    let found = search::find(key).map_err(|missing| missing.into_error(key, session))?;
    found.check_date(key, args).map_err(ConfigError::Config)?;

    let description = found.describe();
    if args.dry_run {
        output::print(&format!("{description}\n"))?;
        return Ok(Exit::SUCCESS);
    }
    console.notice(&format_args!("running {description}"));

    // From here on, nothing has more rights than the job: its user controls the settings and the report.
    let person = config::person(&[], None).user;
    fork::close_inherited_descriptors();
    if found.user.uid != geteuid() {
        become_user(&found.user)?;
    }

    if let Some(result) = forecast::result_without_a_run(&found, key, args) {
        console.warn(&result.message);
        return Ok(result.exit);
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
