//! `dblock crontab --check`.

use std::collections::BTreeSet;

use anyhow::Error;

use super::input::{Input, advice_to_pass_crontab_file};
use super::leaders::find_missing_leaders;
use super::machine::Machine;
use crate::cli::CrontabArgs;
use crate::crontab::{self, Advice, LineNote};
use crate::exit::{Exit, Status};
use crate::output::{self, Console};

pub(super) fn check(
    console: Console,
    args: &CrontabArgs,
    input: &Input<'_>,
) -> Result<Exit, Error> {
    let machine = Machine::new(&args.store);
    let mut problems = Vec::new();
    let mut warnings = Vec::new();
    let mut advice = Vec::new();
    match input.parse_table(args, &machine) {
        Ok(table) => {
            problems = crontab::find_mistakes(&table, &machine);
            warnings = crontab::review(&table, &machine);
            let missing_leaders = find_missing_leaders(&table, &machine);
            problems.extend(missing_leaders.mistakes);
            advice.extend(missing_leaders.doubts);
            advice.extend(
                crontab::collect_advice(&table, &machine)
                    .iter()
                    .map(Advice::to_line_note),
            );
            advice.extend(crontab::advice_on_settings(
                &table,
                &machine,
                BTreeSet::new(),
            ));
            if args.strict {
                let counted = crontab::advice_counted_by_strict(&table, &machine);
                advice.retain(|note| !counted.contains(note));
                problems.append(&mut warnings);
                problems.extend(counted);
            }
            if input.is_ignored_by_cron() {
                let text = "this host's cron is BusyBox's crond, which never reads this file; put the \
                            entries, without the user name, into /etc/crontabs/USER";
                advice.push(LineNote::new(1, text));
            }
        }
        Err(problem) => problems.push(problem),
    }

    let is_unattended = console.is_unattended();
    // Unattended, omit the advice when there are errors: `--check >/dev/null` has never printed
    // advice, and cron would mail it.
    if problems.is_empty() || !is_unattended {
        warnings.append(&mut advice);
    }
    problems.sort_by_key(|note| note.line);
    warnings.sort_by_key(|note| note.line);

    let mut warnings: Vec<_> = warnings.iter().map(|note| input.describe(note)).collect();
    if input.text.trim().is_empty() {
        warnings.push(match input.file {
            Some(path) => format!("{} is empty", path.display()),
            None => format!(
                "the input is empty; {}",
                advice_to_pass_crontab_file("--check")
            ),
        });
    }

    // Cron would mail the warnings after every successful check.
    let hides_warnings = problems.is_empty() && is_unattended;
    if !hides_warnings {
        for warning in &warnings {
            console.notice(warning);
        }
    }

    for problem in &problems {
        output::print(&(output::sanitize(&input.describe(problem)) + "\n"))?;
    }
    if !problems.is_empty() {
        return Ok(Status::Warning.into());
    }

    if !args.store.quiet {
        // If this is piped into crontab(1) by mistake, an empty output would be installed.
        output::print("no problems\n")?;
        output::print(&warning_count_line(warnings.len(), hides_warnings))?;
    }
    Ok(Exit::SUCCESS)
}

fn warning_count_line(count: usize, are_hidden: bool) -> String {
    match (count, are_hidden) {
        (0, _) => String::new(),
        (1, true) => "1 warning; add --verbose to see it\n".to_owned(),
        (1, false) => "1 warning; see above\n".to_owned(),
        (_, true) => format!("{count} warnings; add --verbose to see them\n"),
        (_, false) => format!("{count} warnings; see above\n"),
    }
}
