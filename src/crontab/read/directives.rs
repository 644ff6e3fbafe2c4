//! The options of `dblock run` in the `# dblock:` comment above a job.

use std::collections::{BTreeMap, HashSet};

use super::arguments::parse_run_options;
use super::comments::SKIP;
use super::job_line::JobLine;
use super::percent;
use super::table::Table;
use crate::crontab::note::LineNote;
use crate::problem::problem;
use crate::script::shell;

/// Returns the key that the comment above a job names.
pub(in crate::crontab) fn named_key(job: &JobLine<'_>) -> Option<String> {
    let tokens = shell::tokenize(job.directive?)?;
    let (options, _) = parse_run_options(&tokens).ok()?;
    options
        .into_iter()
        .find(|option| option.name == "key")?
        .value
}

/// The keys that the comments of a crontab name.
pub(in crate::crontab) type NamedKeys = HashSet<String>;

pub(in crate::crontab) fn named_keys(table: &Table<'_>) -> NamedKeys {
    table.jobs.iter().filter_map(named_key).collect()
}

/// Returns the options in the comment above a job, by name, each as it is to be written.
pub(in crate::crontab) fn options_in_comment(
    job: &JobLine<'_>,
) -> Result<BTreeMap<&'static str, String>, LineNote> {
    if job.is_skipped() {
        return Ok(BTreeMap::new());
    }

    let text = job.directive.unwrap_or_default();
    let fail = |what: &str| {
        job.note(problem!(
            "the comment above this job contains {what}, which is not valid there",
            "'# dblock:' must be followed by either '{SKIP}' or options for 'dblock run'"
        ))
    };
    let tokens = shell::tokenize(text).ok_or_else(|| fail("an unclosed quote"))?;
    let (options, rest) =
        parse_run_options(&tokens).map_err(|word| fail(&format!("'{}'", word.text)))?;
    if let Some(word) = rest.first() {
        return Err(fail(&format!("'{}'", word.text)));
    }

    let mut written = BTreeMap::new();
    for option in options {
        // A comment may have a `%` with or without its backslash.
        let unescaped = percent::unescape(&option.text_without_cluster(text));
        let escaped = job.escape_percent(&unescaped);
        written
            .entry(option.name)
            .and_modify(|earlier| *earlier = format!("{earlier} {escaped}"))
            .or_insert(escaped);
    }
    Ok(written)
}
