//! A value behind a switch of `run`, as in `--at-most-once true -- job`. The configuration file
//! gives switches such a value, but on the command line it is the first word of the job.

use std::ffi::{OsStr, OsString};

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command};

/// The first word of a job, if it directly follows a switch and has further words behind it. It may
/// well be the right program: only a few names, and a program that does not exist, raise doubts.
#[derive(Clone, Debug)]
pub(crate) struct StrayWord {
    switch: String,
    word: String,
    next_word: String,
}

impl StrayWord {
    /// Looks at a command line of `run`, which ends with the words of the `job`. It asks for the
    /// `definition` of `run` only if it has to, because that takes time.
    pub(super) fn find(
        line: &[impl AsRef<OsStr>],
        job: &[OsString],
        definition: fn() -> Command,
    ) -> Option<Self> {
        let [word, next_word, ..] = job else {
            return None;
        };
        let before_job = line.iter().rev().nth(job.len())?;
        Some(Self {
            switch: last_switch(before_job.as_ref().to_str()?, definition)?,
            word: word.to_str()?.to_owned(),
            next_word: next_word.to_string_lossy().into_owned(),
        })
    }

    /// Returns the usage error for `true` and `false`, which ignore their arguments.
    pub(super) fn mistake(&self) -> Option<clap::Error> {
        let Self { switch, word, .. } = self;
        let remedy = match word.as_str() {
            "true" => "remove 'true'".to_owned(),
            "false" => format!("remove both {switch} and 'false'"),
            _ => return None,
        };
        let why = format!(
            "{switch} takes no value, so '{word}' would run in place of the job: {remedy}, or put \
             -- before it if it is the job"
        );
        let mut error = clap::Error::raw(ErrorKind::InvalidValue, why);
        // It takes both words to make the mistake, and in a crontab the second may expand to nothing.
        let culprit = format!("{word} {}", self.next_word);
        error.insert(ContextKind::InvalidValue, ContextValue::String(culprit));
        Some(error)
    }

    /// Returns advice about `yes`, which exists as a program, and never ends.
    pub(crate) fn advice(&self) -> Option<String> {
        let switch = &self.switch;
        (self.word == "yes").then(|| {
            format!(
                "{switch} takes no value, so 'yes' runs in place of the job: remove 'yes', or put \
                 -- before it if it is the job"
            )
        })
    }

    /// Returns what to add to "command not found". A path was surely meant as a program.
    pub(crate) fn hint_if_not_found(&self) -> Option<String> {
        let switch = &self.switch;
        (!self.word.contains('/'))
            .then(|| format!("{switch} takes no value: if that word is meant as one, remove it"))
    }
}

/// Returns the last option in a word such as `--quiet` or `-qn`, if the word has only switches.
fn last_switch(word: &str, definition: fn() -> Command) -> Option<String> {
    let name = word.strip_prefix('-').filter(|name| *name != "-")?;
    let run = definition();
    let switches = || {
        let options = run.get_arguments();
        options.filter(|option| !option.get_action().takes_values())
    };
    if let Some(name) = name.strip_prefix('-') {
        let mut names = switches().filter_map(Arg::get_long);
        return names.any(|known| known == name).then(|| word.to_owned());
    }
    let is_switch = |letter| switches().any(|switch| switch.get_short() == Some(letter));
    let last = name.chars().last()?;
    name.chars().all(is_switch).then(|| format!("-{last}"))
}
