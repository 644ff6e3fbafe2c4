//! `dblock crontab --install`: replaces a crontab with the one that the user has agreed to.

use std::fs::File;
use std::io::{self, BufRead as _};
use std::os::fd::AsFd;
use std::os::unix::fs::FileTypeExt as _;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Error};

use super::declare;
use super::dialogue::Dialogue;
use super::input::Input;
use super::inspection::Stores;
use super::installer::Installer;
use super::machine::Machine;
use super::source::is_unsuitable_device;
use super::target::{Target, back_up, back_up_own_crontab};
use crate::cli::CrontabArgs;
use crate::commands::local::destination::stdout_screen;
use crate::config::ConfigError;
use crate::crontab::Launch;
use crate::exit::{Exit, Status};
use crate::output::screen::{max_width, wrapped};
use crate::output::{self, Console};
use crate::problem::problem;
use crate::system::clock;
use crate::system::shell::quote;

const UNCHANGED: &str = "the crontab is unchanged";

/// How long to wait for the previous command in a pipeline to print a crontab.
const PIPE_WAIT: Duration = Duration::from_millis(500);

pub(super) fn install(
    console: Console,
    args: &CrontabArgs,
    file: Option<&Path>,
) -> Result<Exit, Error> {
    // The caller has turned the file `-` into `None`.
    let names_standard_input = args.file.is_some() && file.is_none();
    if names_standard_input || is_used_as_filter() {
        // The next command of the pipe would install whatever dblock prints.
        if !is_unsuitable_device(&io::stdin()) {
            io::copy(&mut io::stdin(), &mut io::stdout())?;
        }
        let why = problem!(
            "--install reads and installs the crontab by itself",
            "do not pipe anything into it"
        );
        return Err(Error::new(ConfigError::Usage(why)).context(UNCHANGED));
    }

    let target = file.map_or(Target::Own, Target::File);
    let mut outcome = None;
    let result = install_crontab(console, args, file, &mut outcome);
    if outcome.is_none() || file.is_some() {
        back_up_crontab_if_piped(console);
    }

    let outcome = outcome.unwrap_or_else(|| UNCHANGED.to_owned());
    let printed = print_outcome(console, target, &outcome, result.is_ok());
    let postponed = result.context(outcome)?;
    printed?;
    Ok(report_postponed_jobs(console, &postponed))
}

/// Names the jobs that still need a comment, and returns the exit status.
fn report_postponed_jobs(console: Console, postponed: &[String]) -> Exit {
    if postponed.is_empty() {
        return Exit::SUCCESS;
    }

    for request in postponed {
        console.warn(request);
    }
    console.warn(
        &"these jobs were not converted, so every host still runs them; add the comments, and run \
            this command again",
    );
    Status::Undecided.into()
}

/// Prints the outcome. Users may pipe it into crontab(1) out of habit, and empty output would install
/// an empty crontab. So an interactive run writes the crontab itself to the pipe. An unattended run
/// must keep the crontab's passwords out of logs, so it writes a line that crontab(1) rejects on
/// Debian and with cronie.
fn print_outcome(
    console: Console,
    target: Target<'_>,
    outcome: &str,
    has_succeeded: bool,
) -> Result<(), Error> {
    let is_piped = is_pipe(&io::stdout());
    if is_piped && output::can_ask() {
        output::print_or_fail(target.read().unwrap_or_default())?;
        if has_succeeded {
            console.notice(&outcome);
        }
    } else if has_succeeded || is_piped {
        let lines = wrapped(&output::sanitize(outcome), max_width(stdout_screen()), 0);
        output::print(&(lines.join("\n") + "\n"))?;
    }
    Ok(())
}

/// Backs up the caller's crontab if the output may be piped into crontab(1). BusyBox's crontab(1)
/// installs any text without checking it.
pub(super) fn back_up_crontab_if_piped(console: Console) {
    if is_pipe(&io::stdout())
        && !output::can_ask()
        && let Some(copy) = back_up_own_crontab()
    {
        console.notice(&format_args!(
            "a copy of your crontab is in {}",
            copy.display()
        ));
    }
}

/// Returns whether dblock is in the middle of a pipeline, and receives input.
fn is_used_as_filter() -> bool {
    let mut input = io::stdin().lock();
    is_pipe(&input)
        && is_pipe(&io::stdout())
        && clock::await_readable(&[input.as_fd()], PIPE_WAIT) == Ok(true)
        && input.fill_buf().is_ok_and(|text| !text.is_empty())
}

fn is_pipe(stream: &impl AsFd) -> bool {
    stream
        .as_fd()
        .try_clone_to_owned()
        .and_then(|fd| File::from(fd).metadata())
        .is_ok_and(|metadata| metadata.file_type().is_fifo())
}

/// Sets `outcome` as soon as the crontab has been replaced. Returns the messages about the jobs that
/// still need a comment.
fn install_crontab(
    console: Console,
    args: &CrontabArgs,
    file: Option<&Path>,
    outcome: &mut Option<String>,
) -> Result<Vec<String>, Error> {
    let target = file.map_or(Target::Own, Target::File);
    let old = target.read()?;
    target.check_rights()?;

    let input = Input::read(file, &old[..], &mut Vec::new())?;
    let mut machine = Machine::new(&args.store);
    machine.owner = input.spool_user(&machine);
    let name = input.name(&machine);
    let table = input
        .parse_table(args, &machine)
        .map_err(|note| input.error_for(&note))?;

    let installer = Installer {
        args,
        stores: Stores {
            fallback: Launch::for_job_at_end_of(&table, &args.store),
            machine: &machine,
            declarer: declare::crontab_identity(args.prefix.as_deref(), &name),
            console,
        },
        dialogue: Dialogue {
            console,
            asks: !args.yes && output::can_ask(),
        },
        table,
        input: &input,
        machine: &machine,
        name: &name,
    };

    let plan = if args.undo {
        installer.unwrap_jobs()?
    } else {
        installer.wrap_jobs()?
    };
    if !args.yes && !output::can_ask() {
        let why = problem!(
            "there is no terminal to ask for confirmation",
            "use --yes to accept the proposals"
        );
        return Err(ConfigError::Usage(why).into());
    }

    if plan.text != input.text {
        if !plan.is_confirmed {
            let unlocks_a_job = !args.undo && installer.table.has_job_to_unlock();
            installer.dialogue.confirm(unlocks_a_job)?;
        }
        let new = input.encode(&plan.text)?;
        back_up_and_replace(target, &name, &old, &new, outcome)?;
    }

    installer.dialogue.blank_line();
    if !args.undo {
        let messages = installer
            .declare(&plan)
            .context("the jobs could not be declared in the store; run this command again")?;
        for message in &messages {
            installer.dialogue.say(message);
        }
    }
    for remark in &plan.remarks {
        installer.dialogue.say(remark);
    }
    Ok(plan.postponed)
}

/// Replaces a crontab after saving it. Sets `outcome` if the crontab has changed.
fn back_up_and_replace(
    target: Target<'_>,
    name: &str,
    old: &[u8],
    new: &[u8],
    outcome: &mut Option<String>,
) -> Result<(), ConfigError> {
    // The questions may have taken a long time.
    if target.read()? != old {
        let why = problem!(
            "dblock did not replace it, because someone else edited it in the meantime",
            "run this command again"
        );
        return Err(ConfigError::Config(why));
    }

    let backup = back_up(name, old)?;
    target.replace(new)?;
    let backup = backup.to_string_lossy();
    let saved = format!("the previous version is saved in {backup}");
    // dblock writes a file itself, so it sees every error.
    if matches!(target, Target::File(_)) || target.holds(new) {
        *outcome = Some(format!("{}; {saved}", target.success_message()));
        return Ok(());
    }

    let failure = "'crontab -' reported success, but did not save the new crontab in full";
    // The old version may fit, since the failed attempt has freed its space.
    let is_restored = target.holds(old) || (target.replace(old).is_ok() && target.holds(old));
    if is_restored {
        return Err(ConfigError::Config(problem!(
            "{failure}",
            "check whether the disk is full, and run this command again; {saved}"
        )));
    }

    *outcome = Some("the crontab is damaged, and its jobs may not run".to_owned());
    let backup = quote(&backup);
    Err(ConfigError::Config(problem!(
        "{failure}",
        "check whether the disk is full, and then restore the previous version with: crontab \
         {backup}"
    )))
}
