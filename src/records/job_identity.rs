//! The stored form of what an invocation of dblock was going to run.

use serde::{Deserialize, Serialize};

/// The job of one invocation. It tells two jobs under one key apart.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct JobIdentity {
    /// A checksum of the command and the schema.
    pub id: u32,
    /// The same checksum of the command as a lease shows it, if secrets are masked there. Versions
    /// before 0.3.0 drop it.
    #[serde(rename = "shown", skip_serializing_if = "Option::is_none")]
    pub shown_id: Option<u32>,
    /// The beginning of the command.
    pub command: String,
    /// The host's name, without its domain.
    pub host: String,
    /// The schema that the URL names. dblock ignores it, so URLs that differ only there share their locks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema: Option<String>,
}

impl JobIdentity {
    /// Returns the checksum by which another record refers to it.
    pub(super) fn checksum(&self) -> u32 {
        crc32fast::hash(format!("{}\0{}\0{}", self.id, self.host, self.command).as_bytes())
    }
}
