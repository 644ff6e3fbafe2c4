//! `dblock crontab --install`: lets the user decide about each job, and replaces the crontab.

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
use super::machine::Machine;
use super::options::{options, program};
use super::survey::{Stores, Survey};
use super::target::{Target, back_up};
use crate::cli::CrontabArgs;
use crate::commands::destination::screen;
use crate::config::ConfigError;
use crate::crontab::{self, Answers, ConvertOptions, Draft, ExpectedJob, KeyDoubt, Mode};
use crate::crontab::{Placement, Proposal, Table};
use crate::exit::Exit;
use crate::output::screen::{max_width, wrapped};
use crate::output::{self, Console};
use crate::system::clock;

const UNCHANGED: &str = "the crontab is unchanged";

/// How long a command before dblock in a pipe may take to print a crontab.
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
        io::copy(&mut io::stdin(), &mut io::stdout())?;
        let why =
            "--install reads and installs the crontab by itself; do not pipe anything into it";
        return Err(Error::new(ConfigError::Usage(why.to_owned())).context(UNCHANGED));
    }
    let target = file.map_or(Target::Own, Target::File);
    let mut outcome = None;
    let result = install_at(console, args, file, &mut outcome);
    let outcome = outcome.unwrap_or_else(|| UNCHANGED.to_owned());
    print_outcome(console, target, &outcome, result.is_ok())?;
    result.context(outcome)?;
    Ok(Exit::SUCCESS)
}

/// The output may be piped into crontab(1) out of habit, which would install an empty one. A
/// person gets the crontab there. Deployments get a line that Debian's and cronie's refuse,
/// because their logs must not have the passwords of a crontab.
fn print_outcome(
    console: Console,
    target: Target<'_>,
    outcome: &str,
    has_succeeded: bool,
) -> Result<(), Error> {
    let is_piped = is_pipe(&io::stdout());
    if is_piped && output::can_ask() {
        output::deliver(target.read().unwrap_or_default())?;
        if has_succeeded {
            console.notice(&outcome);
        }
    } else if has_succeeded || is_piped {
        let lines = wrapped(&output::plain(outcome), max_width(screen()), 0);
        output::print(&(lines.join("\n") + "\n"))?;
    }
    Ok(())
}

/// Returns whether dblock stands in the middle of a pipe, and is given some text.
fn is_used_as_filter() -> bool {
    let mut input = io::stdin().lock();
    is_pipe(&input)
        && is_pipe(&io::stdout())
        && clock::await_readable(&[input.as_fd()], PIPE_WAIT) == Ok(true)
        && input.fill_buf().is_ok_and(|text| !text.is_empty())
}

fn is_pipe(stream: &impl AsFd) -> bool {
    let file = stream.as_fd().try_clone_to_owned().map(File::from);
    let metadata = file.and_then(|file| file.metadata());
    metadata.is_ok_and(|metadata| metadata.file_type().is_fifo())
}

/// Sets `outcome` as soon as the crontab has been replaced.
fn install_at(
    console: Console,
    args: &CrontabArgs,
    file: Option<&Path>,
    outcome: &mut Option<String>,
) -> Result<(), Error> {
    let target = file.map_or(Target::Own, Target::File);
    let old = target.read()?;
    target.check_rights()?;
    let input = Input::read(file, &old[..], &mut Vec::new())?;
    let mut machine = Machine::new(&args.store);
    machine.owner = input.spool_user(&machine);
    let name = input.name(&machine);
    let installer = Installer {
        args,
        table: input
            .table(args, &machine)
            .map_err(|note| input.invalid(&note))?,
        stores: Stores {
            machine: &machine,
            declarer: declare::declarer(args.prefix.as_deref(), &name),
            console,
        },
        dialogue: Dialogue {
            console,
            asks: !args.yes && output::can_ask(),
        },
        input: &input,
        machine: &machine,
        name: &name,
    };
    let (text, remarks) = if args.undo {
        installer.unwrap_jobs()?
    } else {
        installer.wrap_jobs()?
    };
    if !args.yes && !output::can_ask() {
        let why = "there is no terminal to ask in; use --yes to take the proposals";
        return Err(ConfigError::Usage(why.to_owned()).into());
    }
    if text != input.text {
        installer.dialogue.confirm()?;
        *outcome = Some(replace(target, &name, &old, &input.encode(&text)?)?);
    }
    installer.dialogue.gap();
    if !args.undo {
        let count = installer.declare(&text);
        let count = count.context("its jobs are not declared; run this again")?;
        installer.dialogue.say(&format!("jobs declared: {count}"));
    }
    for remark in &remarks {
        installer.dialogue.say(remark);
    }
    Ok(())
}

/// Replaces a crontab after saving it, and returns what to say about that.
fn replace(target: Target<'_>, name: &str, old: &[u8], new: &[u8]) -> Result<String, ConfigError> {
    // The questions may have taken a long time.
    if target.read()? != old {
        let why = "somebody else has edited it in the meantime; run this again";
        return Err(ConfigError::Config(why.to_owned()));
    }
    let backup = back_up(name, old)?;
    target.replace(new)?;
    Ok(format!(
        "{}; its backup is {}",
        target.outcome(),
        backup.display()
    ))
}

struct Installer<'a> {
    args: &'a CrontabArgs,
    input: &'a Input<'a>,
    table: Table<'a>,
    /// What identifies the crontab on every host.
    name: &'a str,
    machine: &'a Machine,
    stores: Stores<'a>,
    dialogue: Dialogue,
}

impl Installer<'_> {
    /// Returns the converted crontab, and what to say once it is installed.
    fn wrap_jobs(&self) -> Result<(String, Vec<String>), Error> {
        // A misspelt comment, for one, was probably meant to keep a job from being converted.
        if let Some(slip) = self.table.slips.first() {
            return Err(self.input.invalid(slip).into());
        }
        let program = program()?;
        let mut options = options(self.args, &program, Mode::Install { reruns: false })?;
        let proposals = crontab::propose(&self.table, &options, self.machine);
        let mut proposals = proposals.map_err(|note| self.input.invalid(&note))?;

        // Nobody should answer questions for a crontab that cannot be installed.
        let proposed = self.draft(&Answers::from_proposals(&proposals), &options)?;
        let mut survey = self.with_jobs(&proposed.text, |jobs| self.stores.survey(jobs))?;
        for store in &survey.stores {
            self.dialogue.say(store);
        }
        for proposal in &mut proposals {
            self.dialogue.decide(proposal)?;
        }
        let mut answers = Answers::from_proposals(&proposals);
        let decided = self.draft(&answers, &options)?;
        self.with_jobs(&decided.text, |jobs| {
            if decided.text != proposed.text {
                survey = self.stores.survey(jobs)?;
            }
            self.settle_conflicts(&survey, jobs, &decided, &proposals, &mut answers)
        })?;
        let gets_lock =
            |proposal: &Proposal| proposal.is_new && proposal.placement == Placement::OneHost;
        if proposals.iter().any(gets_lock) {
            let reruns = self.dialogue.wants_reruns()?;
            options.mode = Mode::Install { reruns };
        }
        let draft = self.draft(&answers, &options)?;
        for change in crontab::changed_lines(&self.table, &self.read(&draft.text)?) {
            self.dialogue.show_change(&change);
        }
        self.warn_of_mistakes(&draft)?;
        Ok((draft.text, Vec::from_iter(survey.remarks)))
    }

    fn settle_conflicts(
        &self,
        survey: &Survey,
        jobs: &[ExpectedJob<'_>],
        draft: &Draft,
        proposals: &[Proposal],
        answers: &mut Answers,
    ) -> Result<(), Error> {
        for (index, key_doubt) in &survey.key_doubts {
            let job = &jobs[*index];
            let lines = Vec::from_iter(job.lines.iter().map(|line| draft.original_line(*line)));
            let is_of_job = |proposal: &&Proposal| lines.contains(&proposal.line);
            let of_job = Vec::from_iter(proposals.iter().filter(is_of_job));
            if let Some(key) = self.settle(key_doubt, job, &of_job)? {
                for line in lines {
                    answers.set_key(line, &key);
                }
            }
        }
        Ok(())
    }

    /// Returns the key that the comments of a job are to name, if there is an answer to record.
    fn settle(
        &self,
        key_doubt: &KeyDoubt,
        job: &ExpectedJob<'_>,
        lines: &[&Proposal],
    ) -> Result<Option<String>, Error> {
        let is_clash = *key_doubt == KeyDoubt::Taken;
        // A comment that names the key is the answer about its twins.
        let is_answered = lines.iter().any(|line| line.has_named_key);
        if is_answered && !is_clash {
            return Ok(None);
        }
        let own_key = job.key.to_string();
        let other_key = declare::other_key(key_doubt, &job.key, self.name);
        // Two keys lose no run, whatever the truth is. But a key that is in use stays, because the
        // other hosts have it too.
        let proposes_other_key = is_clash && lines.iter().all(|line| line.is_new);
        let can_change_key = !is_answered && job.is_converted;
        let is_open = can_change_key && (self.dialogue.asks || proposes_other_key);
        let mut clauses = vec![declare::finding(key_doubt, &job.key)];
        if !is_open {
            clauses.push(declare::remedy(key_doubt, job, self.name));
        } else if is_clash {
            clauses.push(format!("as another job it gets the key {other_key}, which would be a second run if it is the same job"));
        } else {
            clauses.push("as the same job it gets that key, and needs the same command".into());
            clauses.push("as another job it keeps its own key, and both run".into());
        }
        self.dialogue
            .despite_quiet()
            .about(lines[0].line, &lines[0].text, &clauses);
        if !is_open {
            return Ok(None);
        }
        let same_first = "  Is it the same job, or another one?";
        let key = match key_doubt {
            // Whoever presses Enter out of habit would get a job that runs twice.
            KeyDoubt::Twin(_) => {
                Dialogue::insist(same_first, [("same", &other_key), ("another", &own_key)])
            }
            KeyDoubt::Taken if proposes_other_key => self.dialogue.choose(
                "  Is it another job, or the same one?",
                [("another", &other_key), ("same", &own_key)],
            ),
            KeyDoubt::Taken => self
                .dialogue
                .choose(same_first, [("same", &own_key), ("another", &other_key)]),
        };
        Ok(Some(key?.clone()))
    }

    /// Shows what `--check` would fail for. The conversion has not caused it, so it stops nothing.
    fn warn_of_mistakes(&self, draft: &Draft) -> Result<(), Error> {
        let mistakes = crontab::check(&self.read(&draft.text)?, self.machine);
        if !mistakes.is_empty() {
            self.dialogue.gap();
        }
        for mut note in mistakes {
            note.line = draft.original_line(note.line);
            let mistake = self.input.describe(&note);
            self.dialogue.say(&format!("warning: {mistake}"));
        }
        Ok(())
    }

    /// Returns the crontab without dblock, and what to say once it is installed.
    fn unwrap_jobs(&self) -> Result<(String, Vec<String>), Error> {
        let edit = crontab::undo(&self.table).map_err(|note| self.input.invalid(&note))?;
        for note in &edit.notes {
            self.dialogue.say(&self.input.describe(note));
        }
        let remark = "the store still expects these jobs; once no host runs one under its key, \
                      'dblock retire KEY' ends that";
        let remark = (edit.text != self.input.text).then(|| remark.to_owned());
        Ok((edit.text, Vec::from_iter(remark)))
    }

    fn declare(&self, text: &str) -> Result<usize, Error> {
        self.with_jobs(text, |jobs| self.stores.declare(jobs))
    }

    fn draft(&self, answers: &Answers, options: &ConvertOptions<'_>) -> Result<Draft, ConfigError> {
        let draft = answers.apply(&self.table, options, self.machine);
        draft.map_err(|note| self.input.invalid(&note))
    }

    fn read<'text>(&self, text: &'text str) -> Result<Table<'text>, ConfigError> {
        let table = Table::read(text, Some(self.table.format), self.machine);
        table.map_err(|note| self.input.invalid(&note))
    }

    /// Calls `task` with the scheduled jobs of a converted text.
    fn with_jobs<T>(
        &self,
        text: &str,
        task: impl FnOnce(&[ExpectedJob<'_>]) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let table = self.read(text)?;
        task(&crontab::expected(&table).map_err(|note| self.input.invalid(&note))?)
    }
}
