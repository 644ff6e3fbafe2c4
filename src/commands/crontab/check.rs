//! `dblock crontab --check`.

use anyhow::Error;

use super::input::Input;
use super::machine::Machine;
use crate::cli::CrontabArgs;
use crate::crontab;
use crate::exit::{Exit, Status};
use crate::output::{self, Console};

pub(super) fn check(
    console: Console,
    args: &CrontabArgs,
    input: &Input<'_>,
) -> Result<Exit, Error> {
    let machine = Machine::new(&args.store);
    let mut problems = Vec::new();
    let mut mentions = Vec::new();
    match input.table(args, &machine) {
        Ok(table) => {
            problems = crontab::check(&table, &machine);
            mentions = crontab::review(&table, &machine);
        }
        Err(problem) => problems.push(problem),
    }
    if args.strict {
        problems.append(&mut mentions);
        problems.sort_by_key(|note| note.line);
    }
    // Cron would mail them after each check that has passed.
    if problems.is_empty() && !output::is_attended() && !console.verbose {
        mentions.clear();
    }
    for mention in &mentions {
        console.notice(&input.describe(mention));
    }
    for problem in &problems {
        output::print(&(output::plain(&input.describe(problem)) + "\n"))?;
    }
    if !problems.is_empty() {
        return Ok(Status::Warning.into());
    }
    if !args.store.quiet {
        // If this is piped into crontab(1) by mistake, an empty output would be installed.
        output::print("no problems\n")?;
    }
    Ok(Exit::SUCCESS)
}
