//! Puts the jobs of a crontab under dblock, and takes them out again.

use std::collections::BTreeMap;

use super::chores::is_chore;
use super::command;
use super::doubts::doubts;
use super::host::Host;
use super::keys::Keys;
use super::locked::{self, Locked, directed, mentions_dblock, named_keys};
use super::remedies;
use super::scheduled::{Scheduled, scheduled, times_of};
use super::shell::{self, Token, quoted};
use super::table::{Job, Note, Table};
use super::times;
use super::wrapper::{Mode, Options, Wrapper};

/// The longest command that Debian's cron accepts, in bytes.
const COMMAND_MAX: usize = 998;

/// A changed crontab.
#[derive(Debug, Default)]
pub(crate) struct Edit {
    pub text: String,
    /// What was done, and what deserves a look.
    pub notes: Vec<Note>,
    /// The warnings about keys that differ from those of version 0.2.1.
    pub new_keys: Vec<Note>,
}

/// The new command of each line that changes.
#[derive(Default)]
struct Changes {
    commands: BTreeMap<usize, String>,
    notes: Vec<Note>,
    new_keys: Vec<Note>,
}

impl Changes {
    fn set(&mut self, job: &Job<'_>, command: String, what: &str) -> Result<(), Note> {
        let length = |command: &str| command.len() + job.tail.trim_end().len();
        if length(&command) > COMMAND_MAX && length(job.command) <= COMMAND_MAX {
            let why = "Debian's cron would refuse so long a command; move it into a script";
            return Err(job.note(why));
        }
        if command != job.command {
            self.commands.insert(job.line, command);
            self.notes.push(job.note(what));
        }
        Ok(())
    }

    fn apply(mut self, table: &Table<'_>) -> Edit {
        let mut lines = Vec::from_iter(table.lines.iter().map(|line| (*line).to_owned()));
        for job in &table.jobs {
            if let Some(command) = self.commands.get(&job.line) {
                lines[job.line - 1] = [job.head, command, job.tail].concat();
            }
        }
        self.notes.sort_by_key(|note| note.line);
        Edit {
            text: lines.concat(),
            notes: self.notes,
            new_keys: self.new_keys,
        }
    }
}

/// Returns the crontab with each job under the lock.
pub(crate) fn convert(
    table: &Table<'_>,
    options: &Options<'_>,
    host: &dyn Host,
) -> Result<Edit, Note> {
    let wrapped = wrap(table, options, host)?;
    // A second pass, because a new line may be one more time of a job that is already converted.
    let again = Table::read(&wrapped.text, Some(table.format), host)?;
    let mut edit = align(&again)?;
    let is_new = |note: &Note| table.lines[note.line - 1] != again.lines[note.line - 1];
    edit.notes.retain(|note| !is_new(note));
    edit.notes.extend(wrapped.notes);
    edit.new_keys = wrapped.new_keys;
    edit.notes
        .extend(table.flaws.iter().chain(&table.slips).cloned());
    edit.notes.sort_by_key(|note| note.line);
    Ok(edit)
}

fn wrap(table: &Table<'_>, options: &Options<'_>, host: &dyn Host) -> Result<Edit, Note> {
    let (mut changes, mut keys) = (Changes::default(), Keys::of(table));
    for job in &table.jobs {
        changes.notes.extend(job.warning_of_cut());
        let locked = Locked::of(job);
        // That program would write the line again, and no comment can be put between its lines.
        let is_claimed = job.marker.is_some() && options.mode != Mode::Filter;
        if job.is_skipped() {
            match locked.filter(|locked| locked.yields_to_skip(job, options.mode != Mode::Filter)) {
                Some(locked) => {
                    changes.set(job, unwrapped(job, &locked), "left to each host again")?
                }
                None => changes.notes.push(job.note("left to each host")),
            }
        } else if mentions_dblock(job) {
            changes
                .notes
                .extend(locked.and_then(|it| it.warning_of_gap(job)));
        } else if is_claimed && job.directive.is_none() {
            changes.notes.push(job.note("left to each host"));
        } else if let Some(times) = times_of(job)? {
            let wrapper = Wrapper::new(job, &times, options, host);
            wrap_job(&wrapper, &mut keys, &mut changes)?;
        } else {
            changes
                .notes
                .push(job.note("left to each host, because it has no due times"));
        }
    }
    Ok(changes.apply(table))
}

fn wrap_job(wrapper: &Wrapper<'_>, keys: &mut Keys, changes: &mut Changes) -> Result<(), Note> {
    let Wrapper { job, host, .. } = *wrapper;
    // A chore takes its key too, so that the other lines get the keys that they always got.
    let key = wrapper.key(keys)?;
    let is_undecided = wrapper.options.mode == Mode::Filter && job.directive.is_none();
    if is_undecided && !keys.is_chosen(&key.key) && is_chore(job) {
        changes.notes.push(job.note(format!(
            "left to each host, because it serves only its own; to run it on one, put \
             '# dblock: --key {}' above it",
            key.key
        )));
        return Ok(());
    }
    changes.set(job, wrapper.command(&key.key), &format!("key {}", key.key))?;
    changes.notes.extend(doubt(job, &wrapper.tokens[0], host));
    let warning = |text| job.note(format!("warning: {text}"));
    let new_key = key.former.map(|former| remedies::of_new_key(&former));
    changes.new_keys.extend(new_key.map(warning));
    if is_undecided {
        let doubt = remedies::warning(&doubts(job, host), wrapper);
        changes.notes.extend(doubt.map(warning));
    }
    Ok(())
}

/// Returns what deserves a look about the first word of a converted job.
fn doubt(job: &Job<'_>, first: &Token, host: &dyn Host) -> Option<Note> {
    if first.file_name() == "flock" {
        return Some(job.note("its flock stays, but keeps other jobs out on the same host only"));
    }
    // The crontab may be meant for another machine, which has other users.
    let (name, next) = (&first.text, job.tokens.get(1)?);
    let may_be_user = job.user.is_none()
        && !name.contains(['/', '=', '$'])
        && !command::is_built_in(name)
        && next.text.starts_with(['/', '$']);
    let text = format!("cron does not find {name} here; if that is a user, add --format system");
    (may_be_user && !host.finds(name, job.path())).then(|| job.note(text))
}

/// Makes the options of each line agree with its fields and its comment.
fn align(table: &Table<'_>) -> Result<Edit, Note> {
    let (mut changes, named) = (Changes::default(), named_keys(table));
    for lines in scheduled(table)? {
        for line in &lines {
            let Scheduled { job, locked, .. } = line;
            let (mut wanted, mut what) = (
                BTreeMap::new(),
                "took its options from its comment".to_owned(),
            );
            if let Some(every) = line.drift(&lines) {
                what = format!("--every is now '{every}'");
                wanted.insert("every", format!("--every {}", quoted(&every)));
            }
            if let Some(grace) = times::grace(lines.iter().map(|line| &line.times))
                && locked.option("grace").is_none()
                && locked.is_converted(job, &named)
            {
                what = format!("--grace is now {grace}");
                wanted.insert("grace", format!("--grace {grace}"));
            }
            wanted.extend(directed(job)?);
            let command = with_options(job, locked, wanted);
            if locked.is_converted(job, &named) || command != job.command {
                verify(job, &command)?;
            }
            changes.set(job, command, &what)?;
        }
    }
    Ok(changes.apply(table))
}

/// Returns a job's command with some options replaced or added.
fn with_options(job: &Job<'_>, locked: &Locked<'_>, mut wanted: BTreeMap<&str, String>) -> String {
    let (mut command, mut done) = (String::new(), 0);
    for option in &locked.options {
        command += &job.command[done..option.span.start];
        let written = wanted.remove(option.name);
        command += written
            .as_deref()
            .unwrap_or(&job.command[option.span.clone()]);
        done = option.span.end;
    }
    command.extend(wanted.into_values().map(|option| format!(" {option}")));
    command + &job.command[done..]
}

/// Fails if `dblock run` would refuse the options of a command.
fn verify(job: &Job<'_>, command: &str) -> Result<(), Note> {
    let tokens = shell::tokens(command).unwrap_or_default();
    let start = locked::place_of_dblock(&tokens).map_or(tokens.len(), |at| at + 1);
    let end = tokens
        .iter()
        .position(|it| it.text == "--")
        .map_or(tokens.len(), |at| at + 2);
    let words = tokens.get(start..end).unwrap_or_default();
    let has_variable = words[..words.len().saturating_sub(1)]
        .iter()
        .any(|it| it.text.contains('$'));
    match locked::refusal(words).filter(|_| !has_variable) {
        Some(why) => Err(job.note(why)),
        None => Ok(()),
    }
}

fn unwrapped(job: &Job<'_>, locked: &Locked<'_>) -> String {
    job.command[..locked.program.span.start].to_owned() + &command::original(job, locked.command)
}

/// Returns the crontab without what [`convert`] has added.
pub(crate) fn undo(table: &Table<'_>) -> Result<Edit, Note> {
    let (mut changes, named) = (Changes::default(), named_keys(table));
    for job in &table.jobs {
        match Locked::of(job) {
            Some(locked) if locked.is_converted(job, &named) => {
                let key = locked.value("key").unwrap_or_default();
                let what = format!("runs on each host again; its key was {key}");
                changes.set(job, unwrapped(job, &locked), &what)?;
            }
            Some(_) => changes
                .notes
                .push(job.note("left as it is, because it was written by hand")),
            None => {}
        }
    }
    Ok(changes.apply(table))
}
