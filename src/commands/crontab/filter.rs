//! `dblock crontab` as a filter: it prints the changed crontab, or on any error the unchanged one.

use std::collections::HashSet;
use std::ffi::OsString;
use std::fs;
use std::io;
use std::panic::{self, AssertUnwindSafe};
use std::path::Path;

use anyhow::{Error, anyhow};

use super::declare;
use super::input::{Input, SIZE_MAX, advice_to_pass_crontab_file};
use super::install::back_up_crontab_if_piped;
use super::machine::Machine;
use super::options::{convert_options, program_path};
use super::source::{copy_stdin_to_stdout, open_input};
use super::store_trial::NOT_ONLY_CRON;
use crate::cli::{self, CrontabArgs, CrontabFormat};
use crate::commands::session::Session;
use crate::config;
use crate::crontab::{self, ExpectedJob, KeyDoubt, LineNote, Mode, StoredJobs, Table};
use crate::exit::{Exit, Status};
use crate::output::{self, Console};
use crate::system::clock;
use crate::system::shell::quote;

/// Prints the converted crontab, or with `--undo` the restored one. After an error, or even a panic,
/// it prints the input instead.
pub(super) fn run_filter(
    mut session: Session,
    args: &CrontabArgs,
    file: Option<&Path>,
) -> Result<Exit, Error> {
    let mut source = open_input(file)?;
    let mut original = Vec::new();
    let input = Input::read(file, &mut source, &mut original);

    let attempt = AssertUnwindSafe(|| convert_or_undo(&mut session, args, &input?));
    match panic::catch_unwind(attempt).unwrap_or_else(|_| Err(anyhow!("internal error"))) {
        Ok((new_crontab, exit)) => {
            output::print_or_fail(&new_crontab)?;
            Ok(exit)
        }
        Err(error) => {
            // Print the input unchanged, or `| crontab -` would install an empty crontab.
            output::print_or_fail(&original)?;
            // The read may have stopped at the size limit. Binary data is no crontab, and may
            // never end, as with `cat /dev/zero |`.
            let is_huge_and_binary = original.len() as u64 > SIZE_MAX && original.contains(&0);
            if !is_huge_and_binary {
                io::copy(&mut source, &mut io::stdout())?;
            }
            Err(error.context("the crontab is unchanged"))
        }
    }
}

/// Prints the input unchanged after a usage error, so that `| crontab -` does not install an empty crontab.
pub(crate) fn pass_crontab_through(args: &[OsString]) {
    if args.iter().any(|word| word == "--install") {
        back_up_crontab_if_piped(Console {
            quiet: true,
            ..Console::default()
        });
    }

    match file_argument(args).and_then(|path| fs::File::open(path).ok()) {
        Some(mut file) => drop(io::copy(&mut file, &mut io::stdout())),
        None => copy_stdin_to_stdout(),
    }
}

/// Finds the crontab file in a command line that clap has rejected: it is the last argument that
/// names a file and is not the value of an option.
fn file_argument(args: &[OsString]) -> Option<&Path> {
    let definition = cli::command();
    let options_with_value: Vec<String> = definition
        .find_subcommand("crontab")
        .into_iter()
        .flat_map(clap::Command::get_arguments)
        .filter(|option| option.get_action().takes_values())
        .filter_map(clap::Arg::get_long)
        .map(|name| format!("--{name}"))
        .collect();

    // Each argument after the subcommand, last first, is `pair[1]`. `pair[0]` may be its option.
    for pair in args.windows(2).skip(1).rev() {
        let path = Path::new(&pair[1]);
        let is_value = options_with_value.iter().any(|option| pair[0] == **option);
        if !is_value && path.is_file() {
            return Some(path);
        }
    }
    None
}

/// Returns the new crontab in the encoding of the input and the exit status, and prints the notes
/// and warnings about it. With `--declare`, it also declares the jobs to the store.
fn convert_or_undo(
    session: &mut Session,
    args: &CrontabArgs,
    input: &Input<'_>,
) -> Result<(Vec<u8>, Exit), Error> {
    let console = session.console;
    let machine = Machine::new(&args.store);
    let to_error = |note: LineNote| input.error_for(&note);
    let table = input.parse_table(args, &machine).map_err(to_error)?;

    let rewrite = if args.undo {
        crontab::undo(&table).map_err(to_error)?
    } else {
        let program = program_path()?;
        let options = convert_options(args, &program, Mode::Filter)?;
        crontab::convert(&table, &options, &machine).map_err(to_error)?
    };
    let new_crontab = input.encode(&rewrite.text)?;
    let new_table = Table::read(&rewrite.text, Some(table.format), &machine);
    if let Ok(new_table) = &new_table {
        input.check_generated_keys(&table, new_table)?;
    }

    let lines_with_secret: HashSet<_> = rewrite.secret_keys.iter().map(|note| note.line).collect();
    let mut messages: Vec<_> = rewrite
        .notes
        .iter()
        // With --declare, people often discard the output, so nothing may have been corrected.
        .filter(|note| !(args.declare && rewrite.corrections.contains_key(note)))
        .map(|note| input.describe(note))
        .collect();
    if let Ok(new_table) = &new_table
        && !args.undo
    {
        if rewrite.text != input.text {
            for note in crontab::check_shared_flocks(new_table, |line| line) {
                messages.push(format!("warning: {}", input.describe(&note)));
            }
        }
        for note in crontab::check_refused_lines(new_table, &machine) {
            messages.push(format!("warning: {}", input.describe(&note)));
        }
        for advice in crontab::collect_advice(new_table, &machine) {
            // The entry that it suggests would have the key.
            if advice.entry.is_some() && lines_with_secret.contains(&advice.note.line) {
                continue;
            }
            let note = advice.to_line_note();
            messages.push(format!("warning: {}", input.describe(&note)));
        }
    }

    if args.declare {
        let new_table = new_table.as_ref().map_err(|note| input.error_for(note))?;
        let mut jobs = crontab::expected_jobs(new_table).map_err(to_error)?;
        jobs.retain(|job| {
            !job.lines
                .iter()
                .any(|line| lines_with_secret.contains(line))
        });
        messages.extend(declare_jobs(
            session, args, input, new_table, &jobs, &machine,
        )?);
    }

    for message in &messages {
        console.notice(message);
    }
    // Report a job's changed key even with --quiet: the job runs twice until all hosts have that key.
    for note in &rewrite.new_keys {
        console.warn(&input.describe(note));
    }
    if args.declare {
        for (note, every) in &rewrite.corrections {
            console.warn(&describe_pending_correction(input, note.line, every));
        }
    }

    let has_new_job = new_table
        .as_ref()
        .is_ok_and(|new| new.count_locked_jobs() > table.count_locked_jobs());
    if rewrite.text == input.text {
        console.notice(&"nothing to change");
    } else if !args.undo && (has_new_job || !args.declare) {
        warn_of_missing_store(console, args, input, new_table.as_ref().ok(), &machine);
        console.notice(
            &"each converted job now runs on only one host; put '# dblock: skip' above a job to \
                run it on every host instead",
        );
    }

    let mut requests: Vec<_> = rewrite.secret_keys.iter().collect();
    if args.declare {
        // Deployments run `--declare` on the installed crontab, and throw its output away.
        for note in &rewrite.undecided {
            console.notice(&format_args!("warning: {}", input.describe(note)));
        }
    } else {
        requests.extend(&rewrite.undecided);
    }
    let exit = ask_for_comments(console, input, requests);
    Ok((new_crontab, exit))
}

/// Names the lines that need a comment, and returns the filter's exit status.
fn ask_for_comments(console: Console, input: &Input<'_>, mut requests: Vec<&LineNote>) -> Exit {
    if requests.is_empty() {
        return Exit::SUCCESS;
    }

    requests.sort_by_key(|note| note.line);
    for note in requests {
        console.warn(&input.describe(note));
    }
    console.warn(
        &"do not install this crontab yet; add the comments to the original, and convert it \
            again",
    );
    Status::Undecided.into()
}

/// Says that the store now has an entry's right times, but the crontab does not.
fn describe_pending_correction(input: &Input<'_>, line: usize, every: &str) -> String {
    let mut install = "dblock crontab --install".to_owned();
    if let Some(path) = input.file {
        install += &format!(" {}", quote(&path.to_string_lossy()));
    }

    let text = format!(
        "warning: the crontab still needs to be corrected, because this entry's --every differs \
         from its times, and its next run would undo this declaration; on every host, edit the \
         entry to use --every '{every}', or run: {install}"
    );
    input.describe(&LineNote::new(line, text))
}

/// Warns if the lines of a converted crontab would find no store when cron runs them.
fn warn_of_missing_store(
    console: Console,
    args: &CrontabArgs,
    input: &Input<'_>,
    converted: Option<&Table<'_>>,
    machine: &Machine,
) {
    let names_store =
        args.store.url.is_some() || args.store.local || input.text.contains("DBLOCK_URL");
    if config::has_url_variable() && !names_store {
        let has_other_users = converted.is_some_and(|table| table.format == CrontabFormat::System);
        let file = if has_other_users {
            config::SYSTEM_FILE
        } else {
            config::writable_file_for_cron()
        };
        console.warn(&format_args!(
            "warning: cron does not pass DBLOCK_URL to its jobs, so set the url in {file}; \
             {NOT_ONLY_CRON}"
        ));
    } else if let Some(table) = converted
        && let Some(note) = crontab::check_missing_settings(table, machine)
    {
        console.notice(&format_args!("warning: {}", note.text));
    }
}

/// Declares the jobs of a converted crontab to the store. Returns the messages for the user: how many
/// jobs were declared, which could not be, which keys may be wrong, and which jobs have been removed.
fn declare_jobs(
    session: &mut Session,
    args: &CrontabArgs,
    input: &Input<'_>,
    table: &Table<'_>,
    jobs: &[ExpectedJob<'_>],
    machine: &Machine,
) -> Result<Vec<String>, Error> {
    let crontab_name = input.name(machine);
    let declarer = declare::crontab_identity(args.prefix.as_deref(), &crontab_name);
    let jobs_in_store = declare::stored_jobs(session, &declarer)?;
    let notices = declare::declare(session, jobs, &declarer, clock::host_time())?;

    let stored = StoredJobs::new(&jobs_in_store, jobs, declarer.crontab);
    let mut messages = vec![format!("jobs declared: {}", jobs.len())];
    messages.extend(notices);
    if jobs.is_empty() && input.file.is_none() {
        messages.push(format!(
            "no job was declared; {}",
            advice_to_pass_crontab_file("--declare")
        ));
    }
    for note in crontab::notes_on_undeclarable_jobs(table) {
        messages.push(input.describe(&note));
    }

    let mut reported_doubts = Vec::new();
    for job in jobs {
        let Some(key_doubt) = stored.key_doubt(job) else {
            continue;
        };
        // Always warn if another crontab has taken the key. The other doubt is a twin: a stored job
        // with the same name and times, but another key. If a `# dblock:` comment names this job's
        // key, the user has already decided whether the two are the same job.
        if key_doubt == KeyDoubt::Taken || !job.is_named {
            let problem = declare::describe_doubt(&key_doubt, &job.key);
            let remedy = declare::remedy_for_doubt(&key_doubt, job, &crontab_name);
            let note = LineNote::new(job.lines[0], format!("warning: {problem}; {remedy}"));
            messages.push(input.describe(&note));
            reported_doubts.push(key_doubt);
        }
    }

    // A twin that was reported above is not also reported as a removed job.
    let removed = declare::removed_job_remarks(&stored, &reported_doubts);
    messages.extend(removed.into_iter().map(|(_, remark)| remark));
    Ok(messages)
}
