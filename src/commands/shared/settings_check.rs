//! Finds out whether `dblock run` would accept the sections of the configuration file, with the code
//! that it uses itself. Other commands do not read them, so that `dblock alert` can report the jobs.

use std::collections::BTreeSet;
use std::ffi::OsString;

use clap::Command;
use clap::builder::Resettable;

use crate::cli::{self, Invocation};
use crate::commands::start::parsing::{ParseError, Parsed, first_paragraph};
use crate::config::{Settings, Sources};
use crate::lock::{Key, Ttl};
use crate::store::{self, Requirement};

/// Returns why the configuration file makes `dblock run` with these options fail. It connects to nothing.
pub(in crate::commands) fn settings_error(sources: &Sources, options: &[String]) -> Option<String> {
    settings_errors(sources, &cli::command_for("run"), [options.to_vec()]).pop_first()
}

/// Returns why the configuration file makes `dblock run` fail for any of the keys that it has
/// defaults for. It connects to nothing.
pub(in crate::commands) fn settings_errors_for_all_keys(sources: &Sources) -> BTreeSet<String> {
    // The jobs' lines are unknown, and may have what a setting requires, such as `--slots` for `slot-by`.
    let definition = cli::command_for("run").mut_subcommand("run", |run| {
        run.mut_args(|option| option.requires(Resettable::Reset))
    });

    // A pattern is a key that matches its own section.
    let mut keys = BTreeSet::from(["dblock-doctor"]);
    if let Ok(file) = sources.file() {
        keys.extend(file.patterns());
    }
    let lines = keys.iter().map(|key| vec![format!("--key={key}")]);
    settings_errors(sources, &definition, lines)
}

/// Returns the default TTL of a key's runs, if it follows from the key's settings, such as `every`.
pub(in crate::commands) fn derived_ttl(
    sources: &Sources,
    settings: Option<&Settings>,
    key: &Key,
) -> Option<Ttl> {
    let args = command_line(&[format!("--key={key}")]);
    let typed = Parsed::as_typed(&args).ok()?;
    let Invocation::Run(run) = typed.with_defaults(&args, sources).ok()?.invocation else {
        return None;
    };
    if !run.has_derived_ttl {
        return None;
    }

    let store_limit = settings.map_or(Ttl::MAX, |settings| settings.endpoint.offers().ttl[1]);
    Some(run.ttl_within(store_limit))
}

fn settings_errors(
    sources: &Sources,
    definition: &Command,
    lines: impl IntoIterator<Item = Vec<String>>,
) -> BTreeSet<String> {
    let file = match sources.file() {
        Ok(file) => file,
        Err(error) => return BTreeSet::from([error.to_string()]),
    };
    if !file.has_sections() {
        return BTreeSet::new();
    }
    if let Err(error) = file.check_sections() {
        return BTreeSet::from([error.to_string()]);
    }

    let settings = settings_without_password(sources);
    lines
        .into_iter()
        .filter_map(|options| {
            find_settings_conflict(sources, settings.as_ref(), definition, &options)
        })
        .map(|why| {
            format!(
                "the defaults in {} cause a conflict: {why}",
                file.path().display()
            )
        })
        .collect()
}

/// Returns why defaults that are valid do not fit each other, the options or the store.
fn find_settings_conflict(
    sources: &Sources,
    settings: Option<&Settings>,
    definition: &Command,
    options: &[String],
) -> Option<String> {
    let args = command_line(options);

    // A line that is wrong by itself says nothing about the file.
    let typed = Parsed::with_definition(definition.clone(), &args).ok()?;
    let ttl = match typed
        .with_defaults(&args, sources)
        .map(|parsed| parsed.invocation)
    {
        Ok(Invocation::Run(run)) if !run.has_derived_ttl => run.lock.ttl,
        Ok(_) => return None,
        Err(ParseError::Usage(error)) => return Some(first_paragraph(&error.to_string())),
        Err(ParseError::Settings(error)) => return Some(error.to_string()),
    };

    store::refusal(&*settings?.endpoint, &[("--ttl", Requirement::Ttl(ttl))])
        .map(|why| why.to_string())
}

/// Skips the password because it may be in a pipe, which can be read only once.
fn settings_without_password(sources: &Sources) -> Option<Settings> {
    let mut sources = sources.clone();
    sources.skip_password();
    sources.settings().ok().flatten()
}

fn command_line(options: &[String]) -> Vec<OsString> {
    let mut args = Vec::from(["dblock", "run"].map(OsString::from));
    args.extend(options.iter().map(OsString::from));
    args.extend(["--", "job"].map(OsString::from));
    args
}

#[cfg(test)]
pub(in crate::commands) mod tests {
    use std::fs;

    use tempfile::NamedTempFile;

    use super::*;
    use crate::cli::StoreArgs;
    use crate::fuzz::proportion;

    fn file_with(text: &str) -> NamedTempFile {
        let file = NamedTempFile::new().expect("a file");
        fs::write(&file, text).expect("a file");
        file
    }

    /// Returns a configuration file with valid sections for `job-0`, `job-1` and so on.
    pub(in crate::commands) fn file_with_sections(count: u32) -> NamedTempFile {
        let settings = "ttl = 60\ntimeout = 60\nkill-after = 5\nlock-delay = 5\nat-least = 5\n\
                        busy-exit = 0\nnote = 'a'\non-busy = 'a'\non-lost = 'a'\non-failure = 'a'";
        let sections = (0..count).map(|job| format!("[[key]]\nmatch = 'job-{job}'\n{settings}\n"));
        file_with(&String::from_iter(sections))
    }

    fn sources(file: &NamedTempFile) -> Sources {
        let variables = vec![("DBLOCK_CONFIG", file.path().into())];
        Sources::with_variables(&StoreArgs::default(), variables)
    }

    #[test]
    fn sections_are_checked_in_linear_time() {
        proportion::assert_linear("a file with many sections", 8, |count| {
            let file = file_with_sections(count);
            assert_eq!(
                settings_errors_for_all_keys(&sources(&file)),
                BTreeSet::new()
            );
        });
    }

    #[test]
    fn a_setting_may_rely_on_an_option_of_the_jobs_line() {
        for (setting, option) in [
            ("slot-by = 'a'", "--slots=2"),
            ("at-most-once = true", "--every=0 2 * * *"),
        ] {
            for section in ["[run]", "[[key]]\nmatch = 'k'"] {
                let file = file_with(&format!("{section}\n{setting}"));
                let sources = sources(&file);
                assert_eq!(
                    settings_error(&sources, &["--key=k".into(), option.into()]),
                    None
                );
                assert_eq!(settings_errors_for_all_keys(&sources), BTreeSet::new());
            }
        }
    }

    #[test]
    fn a_known_line_has_to_have_the_option_that_a_setting_requires() {
        let file = file_with("[run]\nslot-by = 'a'");
        let why = settings_error(&sources(&file), &["--key=k".into()]).expect("a refusal");
        assert!(why.contains("--slots"), "{why}");
    }
}
