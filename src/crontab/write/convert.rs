//! Puts the jobs of a crontab under dblock, and takes them out again.

use std::collections::{BTreeMap, HashSet};

use super::comments::add_to_comment;
use super::keys::{JobKey, Keys, restore_date_test};
use super::movable_dates::{MovableTest, movable_date_tests};
use super::remedies;
use super::wrapper::{ConvertOptions, Mode, Wrapper, locked_part};
use crate::crontab::host::{CronHost, path_of_job};
use crate::crontab::judge::certainly_local::is_certainly_host_local;
use crate::crontab::judge::doubts::find_doubts;
use crate::crontab::judge::worker::remark_on_worker;
use crate::crontab::note::LineNote;
use crate::crontab::read::arguments::position_of_dblock;
use crate::crontab::read::command;
use crate::crontab::read::directives::{NamedKeys, named_keys, options_in_comment};
use crate::crontab::read::job_line::{COMMAND_MAX, JobLine};
use crate::crontab::read::locked::{LockedCommand, mentions_dblock};
use crate::crontab::read::percent;
use crate::crontab::read::scheduled::{ScheduledLine, scheduled_lines_by_job, times_of};
use crate::crontab::read::table::Table;
use crate::crontab::read::times;
use crate::crontab::read::usage::certain_usage_error;
use crate::problem::{Problem, problem};
use crate::script::roles::is_built_in;
use crate::script::shell::{self, ShellToken, quoted};
use crate::system::shell::{quote, quote_for_any_shell};

/// A changed crontab.
#[derive(Debug, Default)]
pub(crate) struct EditedCrontab {
    pub text: String,
    /// What was done, and what deserves a look.
    pub notes: Vec<LineNote>,
    /// The warnings about keys that differ from those of version 0.2.1.
    pub new_keys: Vec<LineNote>,
    /// The lines that are now locked, but may belong on every host. A comment has to decide.
    pub undecided: Vec<LineNote>,
    /// The lines whose new key contains a secret. A comment has to name another.
    pub secret_keys: Vec<LineNote>,
    /// Those of the `notes` that report a corrected `--every`, each with the new value.
    pub corrections: BTreeMap<LineNote, String>,
}

/// The new command of each line that changes.
#[derive(Default)]
struct Changes {
    commands: BTreeMap<usize, String>,
    /// What to add to the comment above a line.
    comments: BTreeMap<usize, String>,
    notes: Vec<LineNote>,
    new_keys: Vec<LineNote>,
    undecided: Vec<LineNote>,
    secret_keys: Vec<LineNote>,
    corrections: BTreeMap<LineNote, String>,
}

impl Changes {
    fn add_note(&mut self, job: &JobLine<'_>, text: impl Into<Problem>) {
        self.notes.push(job.note(text));
    }

    /// Gives a job another command. If that is a change, `summary` becomes a note about it.
    fn set_command(
        &mut self,
        job: &JobLine<'_>,
        command: String,
        summary: &str,
    ) -> Result<(), LineNote> {
        let length = |command: &str| command.len() + job.tail.trim_end().len();
        if length(&command) > COMMAND_MAX && length(job.command) <= COMMAND_MAX {
            let why = problem!(
                "Debian's cron would refuse a command this long",
                "move it into a script"
            );
            return Err(job.note(why));
        }

        if command != job.command {
            self.commands.insert(job.line, command);
            self.add_note(job, summary);
        }
        Ok(())
    }

    fn apply(mut self, table: &Table<'_>) -> EditedCrontab {
        let mut lines: Vec<_> = table.lines.iter().map(|line| (*line).to_owned()).collect();
        for job in &table.jobs {
            if let Some(command) = self.commands.get(&job.line) {
                lines[job.line - 1] = [job.head, command, job.tail].concat();
            }
            if let Some(words) = self.comments.get(&job.line) {
                add_to_comment(&mut lines, job, words);
            }
        }

        self.notes.sort_by_key(|note| note.line);
        EditedCrontab {
            text: lines.concat(),
            notes: self.notes,
            new_keys: self.new_keys,
            undecided: self.undecided,
            secret_keys: self.secret_keys,
            corrections: self.corrections,
        }
    }
}

/// Returns the crontab with each job under the lock.
pub(crate) fn convert(
    table: &Table<'_>,
    options: &ConvertOptions<'_>,
    host: &dyn CronHost,
) -> Result<EditedCrontab, LineNote> {
    let mut edit = wrap_jobs(table, options, host)?;

    // A second pass, because a new line may add another start time to a job that is already
    // converted.
    let align = |converted: &Table<'_>| align_options(converted, options);
    edit_again(&mut edit, table, host, align)?;

    let has_moved_a_test = edit_again(&mut edit, table, host, |converted| {
        move_date_tests(converted, table, options.mode, host)
    })?;
    if has_moved_a_test {
        edit_again(&mut edit, table, host, align)?;
    }

    edit.notes
        .extend(table.errors.iter().chain(&table.warnings).cloned());
    edit.notes.sort_by_key(|note| note.line);
    Ok(edit)
}

/// Applies a further pass to an edit of the `original`. Returns whether that has changed anything.
fn edit_again(
    edit: &mut EditedCrontab,
    original: &Table<'_>,
    host: &dyn CronHost,
    pass: impl Fn(&Table<'_>) -> Result<EditedCrontab, LineNote>,
) -> Result<bool, LineNote> {
    let mut table = Table::read(&edit.text, Some(original.format), host)?;
    // A job that has only now been locked takes the options of any comment above it.
    for (new, old) in table.jobs.iter_mut().zip(&original.jobs) {
        new.is_directive_stray &= mentions_dblock(old);
    }
    let EditedCrontab {
        text,
        mut notes,
        mut corrections,
        ..
    } = pass(&table)?;

    // A line that an earlier pass has changed already has its note.
    let is_untouched =
        |note: &LineNote| original.lines[note.line - 1] == table.lines[note.line - 1];
    notes.retain(is_untouched);
    corrections.retain(|note, _| is_untouched(note));
    edit.notes.extend(notes);
    edit.corrections.extend(corrections);

    let has_changed = text != edit.text;
    edit.text = text;
    Ok(has_changed)
}

/// Moves the usual date tests in front of the lock.
fn move_date_tests(
    table: &Table<'_>,
    original: &Table<'_>,
    mode: Mode,
    host: &dyn CronHost,
) -> Result<EditedCrontab, LineNote> {
    // The filter leaves the command of a converted entry alone, because other hosts have it too.
    let new_lines: HashSet<_> = original
        .jobs
        .iter()
        .filter(|job| !mentions_dblock(job))
        .map(|job| job.line)
        .collect();
    let movable = movable_date_tests(table, |job| {
        new_lines.contains(&job.line) || (mode != Mode::Filter && job.marker.is_none())
    });

    let mut changes = Changes::default();
    for job in &table.jobs {
        if let Some(test) = movable.get(&job.line)
            && let Some(command) = command_with_test_in_front(job, test, mode, host)
        {
            changes.set_command(job, command, "moved the date test in front of the lock")?;
        }
    }
    Ok(changes.apply(table))
}

fn command_with_test_in_front(
    job: &JobLine<'_>,
    MovableTest { dated, every }: &MovableTest,
    mode: Mode,
    host: &dyn CronHost,
) -> Option<String> {
    let locked = LockedCommand::parse(job)?;
    let every = BTreeMap::from([("every", format!("--every {}", quoted(every)))]);
    let command = command_with_options(job, &locked, every);

    let old_job = &job.command[locked.command[0].span.start..];
    let (delay, dblock) = command
        .strip_suffix(old_job)?
        .split_at(locked.program.span.start);

    let rest = job.with_command(&dated.job)?;
    let new_job = locked_part(&rest, &rest.tokens, mode, host);
    Some(format!("{delay}{} && {dblock}{new_job}", dated.test))
}

/// Puts each job under the lock that belongs there, and takes out those whose comment says so.
fn wrap_jobs(
    table: &Table<'_>,
    options: &ConvertOptions<'_>,
    host: &dyn CronHost,
) -> Result<EditedCrontab, LineNote> {
    let mut changes = Changes::default();
    let mut keys = Keys::from_table(table);
    for job in &table.jobs {
        changes.notes.extend(job.percent_cut_warning());

        // The program that manages the line would overwrite a conversion, and no comment can be put
        // between its lines.
        let is_left_to_its_writer =
            job.marker.is_some() && job.directive.is_none() && options.mode != Mode::Filter;
        let is_postponed = options.postponed_lines.binary_search(&job.line).is_ok();
        let keeps_lock = job.is_directive_stray && mentions_dblock(job);
        if job.is_skipped() && !keeps_lock {
            skip_job(job, options.mode, &mut changes)?;
        } else if mentions_dblock(job) {
            if let Some(locked) = LockedCommand::parse(job) {
                add_notes_on_locked_job(job, &locked, &mut changes);
            }
        } else if is_left_to_its_writer || is_postponed {
            changes.add_note(job, "not converted, so it runs on each host");
        } else if let Some(times) = times_of(job)? {
            let wrapper = Wrapper::new(job, &times, options, host);
            wrap_job(&wrapper, &mut keys, &mut changes)?;
        } else {
            changes.add_note(
                job,
                "runs on each host, because it has no scheduled run times",
            );
        }
    }

    if options.mode == Mode::Filter {
        warn_of_equal_lines(table, &keys, &mut changes);
    }
    Ok(changes.apply(table))
}

/// Adds a warning for each group of equal lines in which the filter has locked one without a comment.
fn warn_of_equal_lines(table: &Table<'_>, keys: &Keys, changes: &mut Changes) {
    let unasked: HashSet<_> = table
        .jobs
        .iter()
        .filter(|job| job.directive.is_none() && changes.commands.contains_key(&job.line))
        .map(|job| job.line)
        .collect();

    for lines in keys.equal_lines() {
        if let Some(&line) = lines.iter().find(|line| unasked.contains(line)) {
            let request = remedies::request_about_equal_lines(lines.len());
            let warning = LineNote::new(line, format!("warning: {request}"));
            changes.notes.push(warning);
        }
    }
}

fn add_notes_on_locked_job(job: &JobLine<'_>, locked: &LockedCommand<'_>, changes: &mut Changes) {
    if let Some(warning) = locked.warning_of_unlocked_part(job) {
        changes.notes.push(warning);
    }

    let is_never_due = locked.option("every").is_some()
        && job.fields != "@reboot"
        && matches!(times_of(job), Ok(None));
    if is_never_due {
        let text = format!(
            "this job is scheduled for a date that never occurs{}",
            advice_to_retire(locked)
        );
        changes.add_note(job, text);
    }
}

/// Leaves a job with `# dblock: skip` to each host.
fn skip_job(job: &JobLine<'_>, mode: Mode, changes: &mut Changes) -> Result<(), LineNote> {
    if let Some(locked) = LockedCommand::parse(job)
        && skip_comment_removes_lock(job, &locked, mode)
    {
        let summary = format!("runs on each host again{}", advice_to_retire(&locked));
        changes.set_command(job, unwrapped_command(job, &locked), &summary)?;
    } else if job.is_directive_stray {
        changes.add_note(
            job,
            "runs on each host because of the '# dblock: skip' comment above it, which may have \
             been meant for a removed or commented-out entry",
        );
    } else {
        changes.add_note(job, "not converted, so it runs on each host");
    }
    Ok(())
}

fn skip_comment_removes_lock(job: &JobLine<'_>, locked: &LockedCommand<'_>, mode: Mode) -> bool {
    match mode {
        Mode::Filter => locked.is_unwrapped_by_skip(job),
        Mode::Install => locked.is_unwrapped_by_skip_in_install(job),
    }
}

fn wrap_job(wrapper: &Wrapper<'_>, keys: &mut Keys, changes: &mut Changes) -> Result<(), LineNote> {
    let Wrapper { job, host, .. } = *wrapper;
    // A host-local line reserves its key too, so that the keys of the other lines do not change.
    let job_key = wrapper.key(keys)?;
    let (key, shown_key) = (&job_key.key, job_key.shown());

    let is_undecided = wrapper.options.mode == Mode::Filter && job.directive.is_none();
    if is_undecided && !keys.is_chosen_by_user(key) && is_certainly_host_local(job) {
        let text = format!(
            "runs on each host, because it only affects the host that runs it; to run it on only \
             one host, put '# dblock: --key {shown_key}' above it"
        );
        changes.add_note(job, text);
        return Ok(());
    }

    if job_key.has_secret {
        changes.set_command(job, wrapper.command(key), "needs a key of your choice")?;
        let request = remedies::request_for_key(job);
        changes.secret_keys.push(job.note(request));
    } else {
        changes.set_command(job, wrapper.command(key), &format!("key {key}"))?;
    }

    if let Some(note) = note_on_first_word(job, &wrapper.tokens[0], host) {
        changes.notes.push(note);
    }
    if let Some(remark) = remark_on_worker(job) {
        changes.add_note(job, remark);
    }
    if job_key.had_password {
        let warning = format!("warning: {}", remedies::CHANGED_KEY_WARNING);
        changes.new_keys.push(job.note(warning));
    }
    if is_undecided {
        report_doubts(wrapper, &job_key, keys, changes);
    }
    Ok(())
}

/// Notes the doubts about a job that the filter has converted without a comment.
fn report_doubts(wrapper: &Wrapper<'_>, job_key: &JobKey, keys: &Keys, changes: &mut Changes) {
    let job = wrapper.job;
    let doubts = find_doubts(job, wrapper.host);

    if let Some(request) = remedies::request_for_decision(&doubts, job, job_key.shown())
        && !keys.is_chosen_by_user(&job_key.key)
    {
        changes.undecided.push(job.note(request));
    } else if let Some(warning) = remedies::conversion_warning(&doubts, wrapper) {
        changes.add_note(job, format!("warning: {warning}"));
    }
}

/// Returns what deserves a look about the first word of a converted job.
fn note_on_first_word(
    job: &JobLine<'_>,
    first: &ShellToken,
    host: &dyn CronHost,
) -> Option<LineNote> {
    if first.file_name() == "flock" {
        return Some(job.note(
            "flock stays in the command, but it only locks out other jobs on the \
            same host",
        ));
    }

    // The crontab may be meant for another machine, which has other users.
    let name = &first.text;
    let second = job.tokens.get(1)?;
    let may_be_user = job.user.is_none()
        && first.is_word()
        && !name.contains(['/', '=', '$'])
        && !is_built_in(name)
        && second.text.starts_with(['/', '$']);
    if !may_be_user || host.finds_program(name, path_of_job(job, host)) {
        return None;
    }

    Some(job.note(format!(
        "cron cannot find a program named {name} on this host; if that is a user name, add \
         --format system"
    )))
}

/// Makes the options of each line agree with its fields and its comment.
fn align_options(
    table: &Table<'_>,
    options: &ConvertOptions<'_>,
) -> Result<EditedCrontab, LineNote> {
    let mut changes = Changes::default();
    let named = named_keys(table);
    for lines in scheduled_lines_by_job(table)? {
        for line in &lines {
            align_line(line, &lines, &named, options, &mut changes)?;
        }
    }
    Ok(changes.apply(table))
}

fn align_line(
    line: &ScheduledLine<'_>,
    lines_of_job: &[ScheduledLine<'_>],
    named: &NamedKeys,
    options: &ConvertOptions<'_>,
    changes: &mut Changes,
) -> Result<(), LineNote> {
    let ScheduledLine { job, locked, .. } = line;
    let is_converted = locked.is_converted(job, named);
    let mut wanted = BTreeMap::new();
    let mut summary = "applied the options from the comment above this job".to_owned();

    let mut corrected = line.corrected_every(lines_of_job);
    let mut without_zone = None;
    if options.is_scheduler_known {
        without_zone = line.every_without_ignored_zone(lines_of_job);
    } else if let Some(zone) = line.ignored_zone() {
        corrected = corrected.map(|fields| zone + &fields);
    }
    if let Some(every) = corrected.as_ref().or(without_zone.as_ref()) {
        summary = format!("--every is now '{every}'");
        if without_zone.is_some() {
            summary += "; convert the crontab on all hosts before the job's next run, or it may \
                run twice";
        }
        wanted.insert("every", format!("--every {}", quoted(every)));
    }

    if let Some(grace) = times::grace_value(lines_of_job.iter().map(|line| &line.times))
        && locked.option("grace").is_none()
        && is_converted
    {
        summary = format!("--grace is now {grace}");
        wanted.insert("grace", format!("--grace {grace}"));
    }

    if !job.is_directive_stray {
        wanted.extend(options_in_comment(job)?);
    }

    if let Some(every) = corrected.or(without_zone) {
        changes.corrections.insert(job.note(&summary), every);
    }

    let command = command_with_options(job, locked, wanted);
    if is_converted || command != job.command {
        verify_options(job, &command)?;
    }
    changes.set_command(job, command, &summary)
}

/// Returns a job's command with some options replaced or added.
fn command_with_options(
    job: &JobLine<'_>,
    locked: &LockedCommand<'_>,
    mut wanted: BTreeMap<&str, String>,
) -> String {
    let mut command = String::new();
    let mut copied_up_to = 0;
    let mut replaced = HashSet::new();
    for option in &locked.options {
        let blanks = &job.command[copied_up_to..option.span.start];
        if let Some(replacement) = wanted.remove(option.name) {
            command += blanks;
            command += &option.replaced_by(&replacement);
            replaced.insert(option.name);
        } else if !replaced.contains(option.name) {
            // The replacement of a repeated option, such as `--success-exit`, stands for all of its uses.
            command += blanks;
            command += &job.command[option.span.clone()];
        }
        copied_up_to = option.span.end;
    }

    for new_option in wanted.into_values() {
        command += &format!(" {new_option}");
    }
    command + &job.command[copied_up_to..]
}

/// Fails if `dblock run` would refuse the options of a command.
fn verify_options(job: &JobLine<'_>, command: &str) -> Result<(), LineNote> {
    let tokens = shell::tokenize(command).unwrap_or_default();
    // The arguments of dblock, up to and including the first word of the job.
    let start = position_of_dblock(&tokens).map_or(tokens.len(), |at| at + 1);
    let separator = tokens.iter().position(|token| token.text == "--");
    let end = separator.map_or(tokens.len(), |at| at + 2);
    let arguments = tokens.get(start..end).unwrap_or_default();

    // A variable has a value only when cron runs the line.
    let before_job = &arguments[..arguments.len().saturating_sub(1)];
    if before_job.iter().any(|word| word.text.contains('$')) {
        return Ok(());
    }
    match certain_usage_error(arguments) {
        Some(why) => Err(job.note(why)),
        None => Ok(()),
    }
}

/// Returns the end of a note on a line that no longer starts its job under its key.
fn advice_to_retire(locked: &LockedCommand<'_>) -> String {
    let key = quote_for_any_shell(locked.value("key").unwrap_or("KEY"));
    format!("; once the job's key is no longer used on any host, run: dblock retire {key}")
}

fn unwrapped_command(job: &JobLine<'_>, locked: &LockedCommand<'_>) -> String {
    let first = locked
        .date_test()
        .map_or(locked.program, |(test, _)| &test[0]);
    job.command[..first.span.start].to_owned() + &command_without_dblock(job, locked)
}

fn command_without_dblock(job: &JobLine<'_>, locked: &LockedCommand<'_>) -> String {
    let mut command = command::original_command(job, locked.command);

    // An `--on-success` ping has to keep working without dblock, so append it to the command. A
    // hook from a comment stays in the comment.
    let comment_has_hook = job
        .directive
        .is_some_and(|text| text.contains("--on-success"));
    if !comment_has_hook && let Some(hook) = locked.value("on-success") {
        let hook = job.escape_percent(&percent::unescape(hook));
        command = command::join_with_and(&command, &hook);
    }
    restore_date_test(job, locked, command)
}

/// Returns the crontab without what [`convert`] has added. The key of a job that has been edited since goes
/// into a comment.
pub(crate) fn undo(table: &Table<'_>) -> Result<EditedCrontab, LineNote> {
    let mut changes = Changes::default();
    let named = named_keys(table);
    let mut keys = Keys::default();
    for job in &table.jobs {
        match LockedCommand::parse(job) {
            Some(locked) if locked.is_converted(job, &named) => {
                let key = locked.value("key").unwrap_or_default();
                let mut summary = format!("runs on each host again; its key was {key}");
                let command = command_without_dblock(job, &locked);

                // With a new key, the job would run twice while another host still has the old one.
                if !job.is_skipped() && !keys.would_regenerate(key, job, &command) {
                    let option = format!("--key {}", quote(key));
                    changes.comments.insert(job.line, option);
                    summary += ", which is saved in a comment in case you convert the job again";
                }
                changes.set_command(job, unwrapped_command(job, &locked), &summary)?;
            }
            Some(_) => changes.add_note(job, "left as it is, because it was written by hand"),
            None => {}
        }
    }
    Ok(changes.apply(table))
}
