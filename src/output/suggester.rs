//! Commands that dblock suggests, ready to paste into a shell in any directory.

use super::store_options::store_options;
use super::text::{plain, shell_word};
use crate::lock::Key;

/// Writes commands for one store. The default writes them for the store that dblock finds by itself.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Suggester {
    /// The options that select the store, each after a space.
    store_options: &'static str,
}

impl Suggester {
    /// Returns the suggester for the store that this command uses.
    pub(crate) fn current() -> Self {
        Self {
            store_options: store_options(),
        }
    }

    /// Returns a command of dblock that takes a key.
    pub(crate) fn on_key(self, command: &str, key: &Key) -> String {
        let option = if is_like_an_option(key) { "--key=" } else { "" };
        let key = shell_word(key.as_str());
        format!("dblock {command} {option}{key}{}", self.store_options)
    }

    /// Returns the command that runs a job under its key in a directory, if the job can be printed
    /// as it is.
    pub(crate) fn run_line(self, key: &Key, job: &str, directory: &str) -> Option<String> {
        if plain(job) != job {
            return None;
        }
        let gap = if is_like_an_option(key) { '=' } else { ' ' };
        let key = shell_word(key.as_str());
        let directory = shell_word(directory);
        let options = self.store_options;
        Some(format!(
            "cd {directory} && dblock run --key{gap}{key}{options} -- {job}"
        ))
    }
}

/// [`Suggester::on_key`] for the store that this command uses.
pub(crate) fn on_key(command: &str, key: &Key) -> String {
    Suggester::current().on_key(command, key)
}

/// [`Suggester::run_line`] for the store that this command uses.
pub(crate) fn run_line(key: &Key, job: &str, directory: &str) -> Option<String> {
    Suggester::current().run_line(key, job, directory)
}

fn is_like_an_option(key: &Key) -> bool {
    key.as_str().starts_with('-')
}
