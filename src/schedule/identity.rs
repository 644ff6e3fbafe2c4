//! What identifies a scheduled job, so that two jobs under one key can be told apart.

use wildmatch::WildMatch;

use crate::lock::{Claimant, fit_to_column};
use crate::records::{JobIdentity, Origin};

/// The longest stored command, and the longest other name, in characters.
const COMMAND_MAX: usize = 56;
const NAME_MAX: usize = 24;

/// A number with this many digits is taken for a date or a time.
const LONG_NUMBER_DIGITS: usize = 4;

/// The seconds since 1970 have this many digits.
const TIMESTAMP_DIGITS: usize = 10;

impl JobIdentity {
    /// `command` is the same as for [`Origin::new`]. Only its checksum is kept.
    pub(crate) fn new(who: &Claimant, command: &str, schema: Option<&str>) -> Self {
        let schema = non_default_schema(schema);
        let id = job_id(command, &who.host, schema);
        let shown_id = job_id(&who.command, &who.host, schema);
        let has_masks = who.command.contains("***");
        Self {
            id,
            shown_id: Some(shown_id).filter(|shown_id| has_masks || *shown_id != id),
            command: shortened(&who.command, COMMAND_MAX),
            host: short_host(&who.host),
            schema: schema.map(|name| shortened(name, NAME_MAX)),
        }
    }

    /// Returns the id that a command has in the default schema.
    pub(crate) fn id_of(who: &Claimant) -> u32 {
        job_id(&who.command, &who.host, None)
    }

    pub(super) fn is_command_of(&self, who: &Claimant) -> bool {
        let id = job_id(&who.command, &who.host, self.schema.as_deref());
        match self.shown_id {
            Some(shown_id) => id == self.id || id == shown_id,
            None => id == self.id || self.matches_masked_command(who),
        }
    }

    /// The id covers the secrets that the frozen rules miss, such as the value of a variable. A
    /// stored command lacks them, so without `shown_id` all that can be compared is the text around its masks.
    fn matches_masked_command(&self, who: &Claimant) -> bool {
        let other = without_host_and_long_numbers(&who.command, &who.host);
        let Some((before_mask, _)) = other.split_once("***") else {
            return false;
        };

        let own = without_host_and_long_numbers(&self.command, &self.host);
        match own.strip_suffix('…') {
            Some(start) if start.contains("***") => other.starts_with(start),
            Some(start) => start.starts_with(before_mask) || before_mask.starts_with(start),
            None => WildMatch::new(&other).matches(&own),
        }
    }

    /// Returns the name of the program, as far as the shortened command shows it.
    pub(super) fn program(&self) -> &str {
        program(&self.command)
    }
}

impl Origin {
    /// `command` must be untruncated, with its passwords masked: a digest would allow guessing
    /// them. `machine` distinguishes the clones of a host.
    pub(crate) fn new(host: &str, machine: &str, command: &str, schema: Option<&str>) -> Self {
        let schema = non_default_schema(schema).unwrap_or_default();
        Self {
            machine: digest(&[host, machine]),
            command: digest(&[command, schema]),
            anonymous: digest(&[&without_host(command, host), schema]),
            timeless: digest(&[&without_numbers(command, is_time_of_day), schema]),
            program: digest(&[program(command), schema]),
        }
    }
}

fn job_id(command: &str, host: &str, schema: Option<&str>) -> u32 {
    let constant =
        without_host_and_long_numbers(&fit_to_column(command), host) + schema.unwrap_or_default();
    crc32fast::hash(constant.as_bytes())
}

fn digest(parts: &[&str]) -> u32 {
    crc32fast::hash(parts.join("\0").as_bytes())
}

fn non_default_schema(schema: Option<&str>) -> Option<&str> {
    schema.filter(|name| *name != "public")
}

/// Returns the name of a command's program, without its directory.
fn program(command: &str) -> &str {
    let path = command.split(' ').next().unwrap_or_default();
    path.rsplit('/').next().unwrap_or_default()
}

/// Returns a host's name as the journal has it.
pub(crate) fn short_host(host: &str) -> String {
    shortened(without_domain(host), NAME_MAX)
}

fn without_domain(host: &str) -> &str {
    host.split('.').next().unwrap_or_default()
}

/// Removes what differs between the invocations of one job: the host's name, and dates, times and
/// other long numbers.
fn without_host_and_long_numbers(command: &str, host: &str) -> String {
    without_numbers(&without_host(command, host), is_long_number)
}

fn without_host(command: &str, host: &str) -> String {
    without_word(&without_word(command, host), without_domain(host))
}

/// Removes each number that passes a test. A number may have separators, as `2027-01-05` has.
fn without_numbers(text: &str, is_removed: fn(&[char]) -> bool) -> String {
    let chars: Vec<_> = text.chars().collect();
    // Each number is a group, and so is each other character.
    chars
        .chunk_by(|a, b| is_part_of_number(*a) && is_part_of_number(*b))
        .filter(|group| !is_removed(group))
        .flatten()
        .collect()
}

fn is_part_of_number(c: char) -> bool {
    c.is_ascii_digit() || "-:._".contains(c)
}

/// A short number is part of a job's id, because `--shard 2` tells jobs apart.
fn is_long_number(number: &[char]) -> bool {
    number.iter().filter(|c| c.is_ascii_digit()).count() >= LONG_NUMBER_DIGITS
}

/// Recognizes `02:00:01` and `1799028001`, but neither a port nor an address.
fn is_time_of_day(number: &[char]) -> bool {
    let colons = number.iter().filter(|c| **c == ':').count();
    if colons >= 2 {
        return true;
    }

    number
        .split(|c| !c.is_ascii_digit())
        .any(|digits| digits.len() >= TIMESTAMP_DIGITS)
}

/// Removes `word` wherever it is not part of a longer word.
fn without_word(text: &str, word: &str) -> String {
    let mut kept = String::new();
    let mut copied_until = 0;
    for (start, _) in text.match_indices(word) {
        let end = start + word.len();
        let is_in_longer_word = text[..start].ends_with(char::is_alphanumeric)
            || text[end..].starts_with(char::is_alphanumeric);
        if !is_in_longer_word {
            kept += &text[copied_until..start];
            copied_until = end;
        }
    }
    kept + &text[copied_until..]
}

pub(super) fn shortened(text: &str, limit: usize) -> String {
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
        JobIdentity::new(&who, command, None).id
    }

    #[test]
    fn dates_and_the_own_host_name_do_not_change_the_job_id() {
        assert_eq!(id("a", "report 2027-01-05"), id("a", "report 2027-01-06"));
        assert_eq!(
            id("web-1.example", "sync --as web-1"),
            id("db", "sync --as db")
        );
        assert_eq!(id("a", "backup"), id("b", "backup"));
    }

    #[test]
    fn a_command_is_recognized_although_its_lease_masks_more_than_its_id_does() {
        let command = |secret| format!("{} --pin {secret}", "/opt/jobs/sync".repeat(5));
        let who = Claimant {
            command: command("***"),
            ..Claimant::default()
        };
        assert!(JobIdentity::new(&who, &command("abc"), None).is_command_of(&who));
    }

    #[test]
    fn short_numbers_and_directories_change_the_job_id() {
        assert_ne!(id("a", "sync --shard 1"), id("a", "sync --shard 2"));
        assert_ne!(id("a", "/srv/staging/run"), id("a", "/srv/prod/run"));
    }

    #[test]
    fn a_job_knows_its_command_with_the_value_of_a_variable_masked() {
        let stored = |command: &str| Claimant {
            host: "web-1".to_owned(),
            command: command.to_owned(),
            ..Claimant::default()
        };
        for end in ["", " --and many more arguments than a record has room for"] {
            let typed = format!("call https://h/tulipxqz{end}");
            let masked = stored(&format!("call https://h/***{end}"));
            let other = stored(&format!("fetch https://h/***{end}"));

            // An earlier version has stored the command with the value.
            for who in [&masked, &stored(&typed)] {
                let job = JobIdentity::new(who, &typed, None);
                assert!(job.is_command_of(&masked), "{job:?}");
                assert!(!job.is_command_of(&other), "{job:?}");
            }
        }
    }
}
