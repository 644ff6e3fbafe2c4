//! A crontab as text, and where it has come from.

use std::io::Read;
use std::path::Path;

use anyhow::{Context as _, Error};

use super::busybox::has_busybox;
use super::machine::Machine;
use crate::cli::{CrontabArgs, CrontabFormat as Format};
use crate::config::{self, ConfigError};
use crate::crontab::{self, LineNote, NameLookup as _, Table};
use crate::masking;
use crate::problem::{Problem, problem};

/// The largest crontab, in bytes.
pub(super) const SIZE_MAX: u64 = 4 << 20;

pub(in crate::commands) struct Input<'a> {
    pub file: Option<&'a Path>,
    pub text: String,
    /// Whether each byte has become one character, because the file is not UTF-8.
    is_latin: bool,
}

impl<'a> Input<'a> {
    /// Reads a crontab. Whether that succeeds or not, `bytes` gets what has been read.
    pub(in crate::commands) fn read(
        file: Option<&'a Path>,
        source: impl Read,
        bytes: &mut Vec<u8>,
    ) -> Result<Self, Error> {
        let size = source
            .take(SIZE_MAX + 1)
            .read_to_end(bytes)
            .context("cannot read the crontab")?;
        if size as u64 > SIZE_MAX {
            let why = format!("the input is too large: a crontab is limited to {SIZE_MAX} bytes");
            return Err(ConfigError::Config(why.into()).into());
        }

        let (text, is_latin) = match str::from_utf8(bytes) {
            Ok(text) => (text.to_owned(), false),
            Err(_) => (bytes.iter().copied().map(char::from).collect(), true),
        };
        Ok(Self {
            file,
            text,
            is_latin,
        })
    }

    /// Returns a changed text in the encoding of the original.
    pub(in crate::commands) fn encode(&self, text: &str) -> Result<Vec<u8>, Error> {
        if !self.is_latin {
            return Ok(text.into());
        }
        let bytes: Result<_, _> = text.chars().map(u8::try_from).collect();
        bytes.context("the crontab has to be saved as UTF-8 before it can be converted")
    }

    /// Fails if a conversion from `old` to `new` has generated a key from UTF-8 that was read as
    /// Latin-1. A host whose file is all UTF-8 would give the same job another key.
    pub(super) fn check_generated_keys(
        &self,
        old: &Table<'_>,
        new: &Table<'_>,
    ) -> Result<(), Error> {
        if !self.is_latin {
            return Ok(());
        }

        let bytes = self.encode(&self.text)?;
        let lines: Vec<_> = bytes.split(|byte| *byte == b'\n').collect();
        let affected_job = crontab::lines_with_generated_key(old, new)
            .into_iter()
            .find(|line| has_multibyte_utf8(lines[line - 1]));
        let not_utf8 = lines.iter().position(|line| str::from_utf8(line).is_err());
        let (Some(job), Some(index)) = (affected_job, not_utf8) else {
            return Ok(());
        };

        let text = problem!(
            "this line is not UTF-8, so the job on line {job} could get a different key here than \
             on other hosts, and run twice",
            "save this line as UTF-8; if the job already has a key, keep it by putting '# dblock: \
             --key KEY' above the job"
        );
        Err(self.error_for(&LineNote::new(index + 1, text)).into())
    }

    pub(super) fn parse_table(
        &self,
        args: &CrontabArgs,
        machine: &Machine,
    ) -> Result<Table<'_>, LineNote> {
        let is_of_a_user = self.file.is_none() || self.spool_user(machine).is_some();
        let format = if self.system_file_name().is_some() {
            Some(Format::System)
        } else if has_busybox() {
            Some(Format::Busybox)
        } else if is_of_a_user && args.install {
            Some(Format::User)
        } else {
            // Let `Table::read` detect the format from the lines. Plain `dblock crontab` has always
            // done so, and its output must stay the same.
            None
        };

        Table::read(&self.text, args.format.or(format), machine)
    }

    /// Returns whether the file is installed where this host's cron does not look.
    pub(super) fn is_ignored_by_cron(&self) -> bool {
        let path = self.file.and_then(|file| std::path::absolute(file).ok());
        let is_installed = path.is_some_and(|path| path.starts_with("/etc"));
        is_installed && self.system_file_name().is_some() && has_busybox()
    }

    /// Returns the file's name, if it is /etc/crontab or lies in a cron.d.
    fn system_file_name(&self) -> Option<String> {
        let path = std::path::absolute(self.file?).ok()?;
        let is_system = path == Path::new("/etc/crontab") || path.parent()?.ends_with("cron.d");
        if !is_system {
            return None;
        }
        Some(path.file_name()?.display().to_string())
    }

    /// Returns the crontab's user, if the file is in cron's spool directory.
    pub(super) fn spool_user(&self, machine: &Machine) -> Option<String> {
        let path = std::path::absolute(self.file?).ok()?;
        let directory = path.parent()?;
        let name = path.file_name()?.to_str()?;

        let spools = ["crontabs", "spool/cron", "spool/cron/tabs"];
        let is_spool = spools.iter().any(|spool| directory.ends_with(spool));
        if is_spool && machine.has_user(name) {
            Some(name.to_owned())
        } else {
            None
        }
    }

    /// Returns the name that identifies the crontab on every host: `/backup` for /etc/cron.d/backup,
    /// or the user name for a user's crontab.
    pub(super) fn name(&self, machine: &Machine) -> String {
        if let Some(file_name) = self.system_file_name() {
            return format!("/{file_name}");
        }
        self.spool_user(machine)
            .unwrap_or_else(|| config::claimant(&[], None).user)
    }

    /// Formats a note with its location, such as `FILE:LINE`. Masks passwords, because notes quote commands.
    pub(super) fn describe(&self, LineNote { line, text, .. }: &LineNote) -> String {
        let text = masking::without_passwords(text);
        match self.file {
            Some(path) => format!("{}:{line}: {text}", path.display()),
            None => format!("line {line}: {text}"),
        }
    }

    pub(super) fn error_for(&self, note: &LineNote) -> ConfigError {
        ConfigError::Config(Problem::ending_in(&self.describe(note), &note.hint))
    }
}

fn has_multibyte_utf8(line: &[u8]) -> bool {
    line.utf8_chunks().any(|chunk| !chunk.valid().is_ascii())
}

/// Returns the advice for a standard input without jobs. `crontab -l` does not list those of the system.
pub(super) fn advice_to_pass_crontab_file(option: &str) -> String {
    format!(
        "if the jobs are in a file, pass it as an argument: dblock crontab {option} \
        /etc/cron.d/FILE"
    )
}
