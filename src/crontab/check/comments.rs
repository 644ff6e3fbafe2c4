//! Finds the options of a `# dblock:` comment that have not reached its line. `dblock run` never
//! sees the comment, so they take effect only through a conversion.

use crate::crontab::note::LineNote;
use crate::crontab::read::arguments::{RunOption, parse_run_options};
use crate::crontab::read::directives::{NamedKeys, options_in_comment};
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::locked::{LockedCommand, calls_of_dblock};
use crate::crontab::read::scheduled::times_of;
use crate::script::shell;

pub(super) fn check_comment_is_applied(job: &JobLine<'_>, named: &NamedKeys) -> Option<LineNote> {
    if job.directive.is_none() || job.is_directive_stray {
        return None;
    }

    let locked = LockedCommand::parse(job);
    let in_line = match &locked {
        Some(locked) => locked.options.clone(),
        None => options_in_script(job, named)?,
    };
    let missing: Vec<_> = options_in_comment(job)
        .ok()?
        .into_iter()
        .filter(|(name, written)| !is_in_line(name, written, &in_line))
        .map(|(name, _)| format!("--{name}"))
        .collect();
    if missing.is_empty() {
        return None;
    }

    let is_scheduled = locked.is_some_and(|locked| locked.option("every").is_some())
        && matches!(times_of(job), Ok(Some(_)));
    let remedy = match job.marker {
        Some(marker) => format!("change the line in your {} configuration", marker.program),
        None if is_scheduled => "convert the crontab again with --install".to_owned(),
        None => "edit the line to match the comment".to_owned(),
    };
    Some(job.note(format!(
        "the '# dblock:' comment above this line sets {}, but has not been applied to the line; \
         {remedy}",
        missing.join(" and ")
    )))
}

/// Returns the options of the `dblock run` in a line such as `sh -c 'dblock run …'`.
fn options_in_script(job: &JobLine<'_>, named: &NamedKeys) -> Option<Vec<RunOption>> {
    calls_of_dblock(job, named).iter().find_map(|call| {
        let [_dblock, command, arguments @ ..] = &call.words[..] else {
            return None;
        };
        let (options, _) = parse_run_options(arguments).ok()?;
        (command.text == "run").then_some(options)
    })
}

/// Compares values and not spellings, so that `-k a` matches `--key 'a'`.
fn is_in_line(name: &str, written: &str, in_line: &[RunOption]) -> bool {
    let tokens = shell::tokenize(written).unwrap_or_default();
    parse_run_options(&tokens)
        .is_ok_and(|(wanted, _)| values_of(name, &wanted) == values_of(name, in_line))
}

fn values_of<'a>(name: &str, options: &'a [RunOption]) -> Vec<Option<&'a str>> {
    options
        .iter()
        .filter(|option| option.name == name)
        .map(|option| option.value.as_deref())
        .collect()
}
