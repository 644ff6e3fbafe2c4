//! Gives the lines of one job the same key, and different jobs different ones.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use crc32fast::Hasher;

use crate::crontab::note::LineNote;
use crate::crontab::read::command::{original_command, wrap_in_shell};
use crate::crontab::read::dated_job::DatedJob;
use crate::crontab::read::directives::{named_key, named_keys};
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::locked::LockedCommand;
use crate::crontab::read::naming;
use crate::crontab::read::table::Table;
use crate::problem::problem;
use crate::script::shell::{self, ShellToken};
use crate::script::syntax::span_of;

/// How many keys are tried for one job: many times the number of checksums.
const TRIES: usize = 1 << 20;

/// How many of a command's checksums are compared with a key. Each further one stands for another
/// job of the crontab with the same command.
const CHECKSUMS_COMPARED: usize = 8;

/// What messages show in place of a key that contains a secret.
pub(super) const KEY_PLACEHOLDER: &str = "NAME";

/// The keys of a crontab's jobs.
#[derive(Default)]
pub(in crate::crontab) struct Keys {
    /// The key for each [`fingerprint`].
    by_job: HashMap<String, String>,
    taken: HashSet<String>,
    /// The keys of the jobs that are converted or have a comment.
    chosen: HashSet<String>,
    /// The newly generated keys that contain a secret.
    with_secret: HashSet<String>,
    /// For each identity, the checksum at which the last search for a free key has ended.
    searches: HashMap<String, Hasher>,
    lines_by_start: BTreeMap<Start, BTreeSet<usize>>,
}

/// What cron starts, and when.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Start {
    key: String,
    fields: String,
}

/// The key of a job.
pub(in crate::crontab) struct JobKey {
    pub key: String,
    /// Whether version 0.2.1 gave it another key, with a password in it.
    pub had_password: bool,
    /// Whether it is new, and contains a secret from the command.
    pub has_secret: bool,
}

impl JobKey {
    /// Returns the key as a message may show it.
    pub(in crate::crontab) fn shown(&self) -> &str {
        if self.has_secret {
            KEY_PLACEHOLDER
        } else {
            &self.key
        }
    }

    fn harmless(key: String) -> Self {
        Self {
            key,
            had_password: false,
            has_secret: false,
        }
    }
}

impl Keys {
    pub(in crate::crontab) fn from_table(table: &Table<'_>) -> Self {
        let mut keys = Self::default();
        let named = named_keys(table);
        for job in &table.jobs {
            if let Some(locked) = LockedCommand::parse(job)
                && locked.is_converted(job, &named)
                && let Some(key) = locked.value("key")
            {
                let command = command_with_test_under_lock(job, &locked)
                    .unwrap_or_else(|| job.command[span_of(locked.command)].to_owned());
                keys.by_job
                    .insert(fingerprint(job, &command), key.to_owned());
                keys.taken.insert(key.to_owned());
                keys.chosen.insert(key.to_owned());
                keys.note_start(job, key);
            }
        }
        keys
    }

    /// Returns the key of a job. `tokens` are what runs under the lock, and `command` is how the
    /// converted line has them.
    pub(super) fn key_for(
        &mut self,
        job: &JobLine<'_>,
        tokens: &[ShellToken],
        command: &str,
        prefix: &str,
        has_password: fn(&str) -> bool,
    ) -> Result<JobKey, LineNote> {
        let fingerprint = fingerprint(job, command);
        if let Some(key) = self.by_job.get(&fingerprint).cloned() {
            self.note_start(job, &key);
            let has_secret = self.with_secret.contains(&key);
            return Ok(match named_key(job) {
                Some(named) if has_secret => JobKey::harmless(named),
                _ => JobKey {
                    key,
                    had_password: false,
                    has_secret,
                },
            });
        }

        let identity = checksum_input(job, job.command, tokens);
        let (bare_name, former) = naming::current_and_legacy_name(tokens, has_password);
        let name = format!("{prefix}{bare_name}");
        let checksum = self.find_free_checksum(&name, identity).ok_or_else(|| {
            job.note(problem!(
                "too many jobs have a key based on the name {name}",
                "choose a key for this job by putting '# dblock: --key KEY' above it"
            ))
        })?;

        // Further lines of the job get the key that a comment names, too.
        let job_key = match named_key(job) {
            Some(key) => JobKey::harmless(key),
            None => JobKey {
                key: naming::generated_key(&name, checksum),
                had_password: former.is_some(),
                has_secret: naming::reveals_secret(&bare_name, job.command, tokens),
            },
        };

        if job_key.has_secret {
            self.with_secret.insert(job_key.key.clone());
        }
        self.by_job.insert(fingerprint, job_key.key.clone());
        self.taken.insert(job_key.key.clone());
        self.note_start(job, &job_key.key);
        if job.directive.is_some() {
            self.chosen.insert(job_key.key.clone());
        }
        Ok(job_key)
    }

    /// Returns whether a conversion, with the same prefix as before, would give a job this key
    /// again once it has its `original` command. Start with an empty `Keys`, and call this for each
    /// converted job in order.
    pub(super) fn would_regenerate(
        &mut self,
        key: &str,
        job: &JobLine<'_>,
        original: &str,
    ) -> bool {
        let fingerprint = fingerprint(job, original);
        let tokens = shell::tokenize(original).unwrap_or_default();
        let is_same = match self.by_job.get(&fingerprint) {
            Some(known) => known == key,
            None => {
                let name = naming::without_checksum(key);
                let checksum =
                    self.find_free_checksum(name, checksum_input(job, original, &tokens));
                ends_with_name_of(name, &tokens)
                    && checksum.is_some_and(|checksum| naming::generated_key(name, checksum) == key)
            }
        };

        self.by_job.entry(fingerprint).or_insert(key.to_owned());
        self.taken.insert(key.to_owned());
        is_same || named_key(job).is_some()
    }

    /// Returns whether the user has put another line with this key under the lock.
    pub(in crate::crontab) fn is_chosen_by_user(&self, key: &str) -> bool {
        self.chosen.contains(key)
    }

    /// Returns each group of lines that start one key at the same times, so that only one of them runs.
    pub(in crate::crontab) fn equal_lines(&self) -> impl Iterator<Item = &BTreeSet<usize>> {
        self.lines_by_start.values().filter(|lines| lines.len() > 1)
    }

    fn note_start(&mut self, job: &JobLine<'_>, key: &str) {
        let start = Start {
            key: named_key(job).unwrap_or_else(|| key.to_owned()),
            fields: job.fields.clone(),
        };
        let lines = self.lines_by_start.entry(start).or_default();
        lines.insert(job.line);
    }

    fn find_free_checksum(&mut self, name: &str, identity: String) -> Option<u32> {
        let hasher = self
            .searches
            .entry(identity)
            .or_insert_with_key(|identity| {
                let mut hasher = Hasher::new();
                hasher.update(identity.as_bytes());
                hasher
            });

        for _ in 0..TRIES {
            let checksum = hasher.clone().finalize();
            if !self.taken.contains(&naming::generated_key(name, checksum)) {
                return Some(checksum);
            }
            // The same command with other variables, or a collision.
            hasher.update(b"\n");
        }
        None
    }
}

/// Puts the date test of a converted line, if it has one in front of dblock, back before `command`.
///
/// The line no longer shows whether the original had `&&`, `||` or `if`, but its key does, because
/// that has the original's checksum.
pub(super) fn restore_date_test(
    job: &JobLine<'_>,
    locked: &LockedCommand<'_>,
    command: String,
) -> String {
    let Some((test, days)) = locked.date_test() else {
        return command;
    };
    let dated = DatedJob {
        test: job.command[span_of(test)].to_owned(),
        days,
        job: command,
    };

    let key = locked.value("key").unwrap_or_default();
    let spellings = dated.spellings();
    let original = spellings
        .iter()
        .find(|text| has_checksum_of(key, job, text));
    match original.or(spellings.first()) {
        Some(text) => text.clone(),
        None => dated.with_if(),
    }
}

fn has_checksum_of(key: &str, job: &JobLine<'_>, command: &str) -> bool {
    let tokens = shell::tokenize(command).unwrap_or_default();
    let identity = checksum_input(job, command, &tokens);
    (0..CHECKSUMS_COMPARED).any(|collisions| {
        let checksum = crc32fast::hash((identity.clone() + &"\n".repeat(collisions)).as_bytes());
        naming::generated_key(naming::without_checksum(key), checksum) == key
    })
}

/// Returns what a line had after its `--` before its date test was moved out. The test is part of
/// what makes two lines one job.
fn command_with_test_under_lock(job: &JobLine<'_>, locked: &LockedCommand<'_>) -> Option<String> {
    locked.date_test()?;
    let command = restore_date_test(job, locked, original_command(job, locked.command));
    let original = job.with_command(&command)?;
    Some(wrap_in_shell(&original, &original.tokens))
}

/// Returns the lines of `old` whose jobs have a newly generated key in its conversion, `new`.
pub(crate) fn lines_with_generated_key(old: &Table<'_>, new: &Table<'_>) -> Vec<usize> {
    let key_of = |job: &JobLine<'_>| Some(LockedCommand::parse(job)?.value("key")?.to_owned());
    let mut given_keys = named_keys(old);
    given_keys.extend(old.jobs.iter().filter_map(key_of));

    // A conversion neither adds nor removes a job.
    old.jobs
        .iter()
        .zip(&new.jobs)
        .filter(|(_, new)| key_of(new).is_some_and(|key| !given_keys.contains(&key)))
        .map(|(old, _)| old.line)
        .collect()
}

/// Returns whether `name`, which may have a prefix, is one that a conversion could give to the
/// command with these `tokens`.
fn ends_with_name_of(name: &str, tokens: &[ShellToken]) -> bool {
    // A query is part of the name unless it has a password.
    let (without_query, former) = naming::current_and_legacy_name(tokens, |_| true);
    let (with_query, _) = naming::current_and_legacy_name(tokens, |_| false);

    name.ends_with(&without_query)
        || name.ends_with(&with_query)
        || former.is_some_and(|former| name.ends_with(&former))
}

/// Returns the text whose checksum is part of a key, so no version may change it. The `tokens` are
/// those of `command`.
fn checksum_input(job: &JobLine<'_>, command: &str, tokens: &[ShellToken]) -> String {
    let words: Vec<_> = tokens
        .iter()
        .map(|token| &command[token.span.clone()])
        .collect();
    [
        job.user.unwrap_or_default(),
        &words.join(" "),
        job.stdin_text(),
    ]
    .join("\n")
}

/// Returns all that decides what a line does. Lines with the same fingerprint are one job.
fn fingerprint(job: &JobLine<'_>, command: &str) -> String {
    let variables = job.variables.digest();
    format!("{:?}", (job.user, command, job.stdin_text(), variables))
}
