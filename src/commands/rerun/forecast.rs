//! In `dblock run … >dump.sql`, the shell empties the file before dblock finds that the job has already run.
//! Such a line is started only if the store expects a run. `dblock run` still decides under the lock.

use anyhow::Error;

use super::crontabs::account_of;
use super::environment::variables_of;
use super::report::RerunResult;
use super::search::Found;
use crate::cli::{RerunArgs, TriggerArg};
use crate::commands::crontab::as_cron::run_with_variables;
use crate::commands::session::Session;
use crate::exit::{Exit, Status};
use crate::lock::Key;
use crate::output::{self, Console};
use crate::schedule::{RerunOptions, SkipReason};

/// Returns the result of the command, if the line would do harm and no run would come of it. Call it as the
/// entry's user.
pub(super) fn result_without_a_run(
    found: &Found,
    key: &Key,
    args: &RerunArgs,
) -> Option<RerunResult> {
    let store = found.entry.store_if_skip_does_harm.as_ref()?;
    let options = TriggerArg::from_rerun(args).rerun()?;
    let variables = variables_of(found).ok()?;
    let variables = Vec::from_iter(
        variables
            .iter()
            .map(|(name, it)| (name.as_str(), it.clone())),
    );

    let account = account_of(&found.user);
    let ask = |session: &mut Session| find_obstacle(session, key, options);
    let (is_done, reason) =
        match run_with_variables(store, &account, &variables, Console::default(), ask) {
            Ok(obstacle) => obstacle?,
            Err(error) => {
                let message = format!("\"{key}\" did not run: {error}");
                return Some(RerunResult {
                    message,
                    exit: Exit::of(&error),
                });
            }
        };
    let exit = if is_done && !args.force {
        Exit::SUCCESS
    } else {
        Status::Busy.into()
    };
    let message = format!("nothing ran: {reason}");
    Some(RerunResult { message, exit })
}

/// Returns whether the job's due time is done, and why the job would not start now.
fn find_obstacle(
    session: &mut Session,
    key: &Key,
    options: RerunOptions,
) -> Result<Option<(bool, String)>, Error> {
    let declared = session.ask(|store| store.declarations(Some(key)))?;
    let Some(job) = declared.schedules.into_iter().next() else {
        return Ok(None);
    };

    let rows = session.rows(key)?;
    Ok(job.forecast_rerun(options, &rows).map(|(start, reason)| {
        let is_done = matches!(
            reason,
            SkipReason::Done { .. } | SkipReason::Resolved { .. }
        );
        (
            is_done,
            output::explain_skip(key, &start, &reason, &rows).to_string(),
        )
    }))
}
