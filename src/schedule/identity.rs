//! What identifies a scheduled job, so that two jobs under one key can be told apart.

use serde::{Deserialize, Serialize};

use crate::lock::Claimant;

/// The longest stored command, and the longest other name, in characters.
const COMMAND_MAX: usize = 56;
const NAME_MAX: usize = 24;

/// The job of one start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Job {
    /// A checksum of the command and the schema.
    pub(super) id: u32,
    /// The beginning of the command.
    pub command: String,
    pub host: String,
    /// The schema that the URL names. dblock ignores it, so it separates no locks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema: Option<String>,
}

impl Job {
    pub(crate) fn new(who: &Claimant, schema: Option<&str>) -> Self {
        let schema = schema.filter(|name| *name != "public");
        let constant = constant_part(&who.command, &who.host) + schema.unwrap_or_default();
        Self {
            id: crc32fast::hash(constant.as_bytes()),
            command: shortened(&who.command, COMMAND_MAX),
            host: short_host(&who.host),
            schema: schema.map(|name| shortened(name, NAME_MAX)),
        }
    }

    /// Returns the name of the program, without its directory.
    pub(super) fn program(&self) -> Option<&str> {
        self.command
            .split_once(' ')
            .map_or(&*self.command, |(path, _)| path)
            .rsplit('/')
            .next()
    }
}

/// Returns a host's name as the journal has it.
pub(super) fn short_host(host: &str) -> String {
    shortened(host.split('.').next().unwrap_or_default(), NAME_MAX)
}

/// Removes what differs between the starts of one job: the host's name, and dates, times and
/// other long numbers. A short number, as in `--shard 2`, tells jobs apart.
fn constant_part(command: &str, host: &str) -> String {
    let short_host = host.split('.').next().unwrap_or_default();
    let text = without_word(&without_word(command, host), short_host);
    let letters = Vec::from_iter(text.chars());
    let is_numeric = |c: &char| c.is_ascii_digit() || "-:._".contains(*c);
    let groups = letters.chunk_by(|a, b| is_numeric(a) && is_numeric(b));
    let is_short = |group: &&[char]| group.iter().filter(|c| c.is_ascii_digit()).count() < 4;
    groups.filter(is_short).flatten().collect()
}

fn without_word(text: &str, word: &str) -> String {
    let (mut rest, mut from) = (String::new(), 0);
    for (at, _) in text.match_indices(word) {
        let (before, after) = (&text[..at], &text[at + word.len()..]);
        if !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric) {
            rest += &text[from..at];
            from = at + word.len();
        }
    }
    rest + &text[from..]
}

fn shortened(text: &str, limit: usize) -> String {
    match text.char_indices().nth(limit) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(host: &str, command: &str) -> u32 {
        let who = Claimant {
            host: host.into(),
            command: command.into(),
            ..Claimant::default()
        };
        Job::new(&who, None).id
    }

    #[test]
    fn dates_and_the_own_host_name_make_no_other_job() {
        assert_eq!(id("a", "report 2027-01-05"), id("a", "report 2027-01-06"));
        assert_eq!(
            id("web-1.example", "sync --as web-1"),
            id("db", "sync --as db")
        );
        assert_eq!(id("a", "backup"), id("b", "backup"));
    }

    #[test]
    fn short_numbers_and_directories_do() {
        assert_ne!(id("a", "sync --shard 1"), id("a", "sync --shard 2"));
        assert_ne!(id("a", "/srv/staging/run"), id("a", "/srv/prod/run"));
    }
}
