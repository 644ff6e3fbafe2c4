//! Finds the mistakes in a crontab's lines with dblock.

use std::collections::{HashMap, HashSet};

use super::host::{Host, StoreSetting};
use super::launch::Launch;
use super::locked::{Locked, NamedKeys, are_for_dblock, named_keys, place_of_dblock, refusal};
use super::scheduled::{Scheduled, scheduled};
use super::steps::steps as steps_of;
use super::table::{Job, Note, Table};

/// Returns the problems, in the order of their lines.
pub(crate) fn check(table: &Table<'_>, host: &dyn Host) -> Vec<Note> {
    let mut problems = table.flaws.clone();
    let (mut refused, named) = (HashSet::new(), named_keys(table));
    for job in &table.jobs {
        if let Some(why) = usage_error(job, &named, host) {
            problems.push(job.note(format!("dblock would exit with 64: {why}")));
            refused.insert(job.line);
        }
        problems.extend(job.warning_of_cut());
        problems.extend(Locked::of(job).and_then(|locked| locked.warning_of_gap(job)));
        problems.extend(cannot_start(job, host));
    }
    match scheduled(table) {
        Ok(jobs) => {
            problems.extend(drifts(&jobs).filter(|note| !refused.contains(&note.line)));
            problems.extend(shared_keys(&jobs));
        }
        Err(problem) => problems.push(problem),
    }
    problems.sort_by_key(|note| note.line);
    problems
}

/// Returns why dblock would refuse the arguments that a line gives it.
fn usage_error(job: &Job<'_>, named: &NamedKeys, host: &dyn Host) -> Option<String> {
    let locked = Locked::of(job);
    // A conversion may have named dblock by a path with another name.
    let converted = locked.as_ref().filter(|it| it.is_converted(job, named));
    let program = converted.map_or("dblock", |locked| locked.program.file_name());
    // With bash's `<(…)`, the words of a command go on after a bracket.
    if job.command.contains("<(") || job.command.contains(">(") {
        return None;
    }
    let mut steps = steps_of(&job.tokens);
    // The job may be a second dblock.
    steps.extend(locked.iter().flat_map(|locked| steps_of(locked.command)));
    let mut calls = steps
        .iter()
        .filter(|step| step.program() == program && are_for_dblock(&step.words[1..]));
    if let Some(why) = calls.find_map(|call| refusal(&call.words[1..])) {
        return Some(why);
    }
    match host.store(&Launch::of(job, &locked?)?) {
        StoreSetting::Refused(why) => Some(why),
        _ => None,
    }
}

/// Returns why a line's dblock would not start, or could not log in.
fn cannot_start(job: &Job<'_>, host: &dyn Host) -> Option<Note> {
    let program = &job.tokens[place_of_dblock(&job.tokens)?].text;
    if !program.contains(['$', '~']) && !host.finds(program, job.path()) {
        let path = job.path();
        return Some(job.note(format!(
            "cron does not find {program} with PATH={path}; write its full path"
        )));
    }
    let locked = Locked::of(job);
    let config = locked.as_ref().and_then(|locked| locked.value("config"));
    let files = [
        job.variable("DBLOCK_PASSWORD_FILE"),
        config.or(job.variable("DBLOCK_CONFIG")),
    ];
    host.password_fault(job.user, files)
        .map(|why| job.note(why))
}

fn drifts<'a>(jobs: &'a [Vec<Scheduled<'_>>]) -> impl Iterator<Item = Note> + 'a {
    jobs.iter().flat_map(|lines| {
        lines.iter().filter_map(|line| {
            let (right, given) = (line.drift(lines)?, line.locked.value("every")?);
            let text = format!("--every '{given}' differs from the time fields; write '{right}'");
            Some(line.job.note(text))
        })
    })
}

fn shared_keys(jobs: &[Vec<Scheduled<'_>>]) -> Vec<Note> {
    let (mut first_lines, mut problems) = (HashMap::new(), Vec::new());
    for Scheduled { job, locked, .. } in jobs.iter().filter_map(|lines| lines.first()) {
        // A key with a variable is known only when cron runs the line.
        let Some(key) = locked.value("key").filter(|key| !key.contains('$')) else {
            continue;
        };
        let store = locked.value("url").or(job.variable("DBLOCK_URL"));
        let first = *first_lines.entry((store, key)).or_insert(job.line);
        if first != job.line {
            problems.push(job.note(format!(
                "line {first} has the key {key} for another job, so only one of them runs; give \
                 each its own"
            )));
        }
    }
    problems
}
