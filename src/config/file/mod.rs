//! The configuration file. Errors name the line, but never a value, which may be a password.
//! For the same reason the types have no `Debug`.

mod connection;
mod contents;
mod parse;
mod search;
#[cfg(test)]
mod tests;

pub(super) use contents::{ConfigFile, FileEntry, ValueType, top_level_names};
pub(crate) use search::{FileCache, SYSTEM_FILE, writable_file_for_cron};
pub(super) use search::{FoundFile, SharedFile, writable_file_for_caller};
