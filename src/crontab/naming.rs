//! The key for a command: its program and first arguments, and a checksum. The checksum keeps it
//! apart from the jobs of other crontabs, and makes it independent of the other lines.
//!
//! Hosts that convert their crontabs with different versions must get the same keys.

use super::command::{is_preparation, simple_commands};
use super::shell::{Kind, Token};

/// Programs that start another one, which says more about the job.
const LAUNCHERS: &str = "bash bundle chronic cronic dash env exec flock ionice java nice node nohup \
     npx perl php poetry python ruby run-one runuser setsid sh sudo time timeout uv zsh {";

const NAME_MAX: usize = 40;
const CHECKSUM_DIGITS: usize = 4;

/// Returns a key. `identity` is all that tells the job from others.
pub(super) fn generate(tokens: &[Token], identity: &str) -> String {
    let mut commands = simple_commands(tokens).filter(|command| !is_preparation(command));
    let main = commands.next().unwrap_or(tokens);
    let checksum = crc32fast::hash(identity.as_bytes()) & 0xffff;
    format!("{}-{checksum:0CHECKSUM_DIGITS$x}", name(main))
}

pub(super) fn looks_generated(key: &str) -> bool {
    key.rsplit_once('-').is_some_and(|(_, checksum)| {
        checksum.len() == CHECKSUM_DIGITS && checksum.bytes().all(|it| it.is_ascii_hexdigit())
    })
}

fn name(command: &[Token]) -> String {
    let words = Vec::from_iter(command.iter().take_while(|word| word.is_word()));
    let program = (0..words.len()).find(|&at| {
        let (word, before) = (words[at], &words[..at]);
        let is_lock_file = before
            .iter()
            .rfind(|it| !is_option(it))
            .is_some_and(|it| it.file_name() == "flock");
        let is_verb = word.text == "run" && before.last().is_some_and(|it| is_launcher(it));
        !(word.is_assignment() || is_option(word) || is_launcher(word) || is_lock_file || is_verb)
    });
    let Some((program, arguments)) = words[program.unwrap_or(0)..].split_first() else {
        return "job".to_owned();
    };
    // What follows an option may be a password, and so may a path or a number.
    let is_plain = |word: &&&Token| {
        let is_name = |c: char| c.is_ascii_alphabetic() || "_-:".contains(c);
        word.kind == Kind::Literal && !is_option(word) && word.text.chars().all(is_name)
    };
    let script = program.text.split(' ').next().unwrap_or_default();
    let file = script.rsplit('/').next().unwrap_or_default();
    // A longer ending is the last part of a module's name.
    let stem = file
        .rsplit_once('.')
        .filter(|(_, ending)| ending.len() <= 4);
    let stem = stem.map_or(file, |(stem, _)| stem);
    let arguments = arguments.iter().take_while(is_plain).take(2);
    let parts = [stem].into_iter().chain(arguments.map(|word| &*word.text));
    let parts = parts.flat_map(|part| part.split(|c: char| !c.is_ascii_alphanumeric() && c != '_'));
    let mut name = Vec::from_iter(parts.filter(|part| !part.is_empty())).join("-");
    name.truncate(NAME_MAX);
    match name.trim_end_matches('-') {
        "" => "job".to_owned(),
        name => name.to_ascii_lowercase(),
    }
}

/// Returns whether a word is an option, or a number that belongs to one.
fn is_option(word: &Token) -> bool {
    let unit = word.text.trim_start_matches(|c: char| c.is_ascii_digit());
    word.text.starts_with('-') || unit.len() < word.text.len() && unit.len() <= 1
}

fn is_launcher(word: &Token) -> bool {
    let name = word
        .file_name()
        .trim_end_matches(|c: char| c.is_ascii_digit() || c == '.');
    LAUNCHERS.split_whitespace().any(|known| known == name)
}
