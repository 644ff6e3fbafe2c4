//! The different commands for one program that a key's hosts have started lately. A key whose hosts
//! all have the same command has no such record.

use serde::{Deserialize, Serialize};

use super::format::codec::is_default;
use super::format::ledger::Ledger;
use super::job_identity::JobIdentity;
use crate::lock::Key;
use crate::system::moment::HostTime;

/// The most entries in [`Variants::by_id`] and in [`Variants::by_text`].
const BY_ID_MAX: usize = 8;
const BY_TEXT_MAX: usize = 3;

/// The most entries in [`Suspicion::notified`].
const RECIPIENTS_MAX: usize = 8;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Variants {
    /// Commands with different [ids](JobIdentity::id).
    #[serde(skip_serializing_if = "is_default")]
    pub(super) by_id: Vec<Variant>,
    /// Commands that have one id, by the digest of their whole text.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) by_text: Vec<Variant>,
    #[serde(skip_serializing_if = "is_default")]
    pub suspicion: Option<Suspicion>,
}

/// One of the commands. It is stored as an array, so that enough of them fit into the row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(into = "(u32, HostTime, HostTime)")]
pub(super) struct Variant {
    /// Its id or its digest.
    pub(super) command: u32,
    /// The first and the last due time for which it was started.
    pub(super) first: HostTime,
    pub(super) last: HostTime,
}

impl From<Variant> for (u32, HostTime, HostTime) {
    fn from(variant: Variant) -> Self {
        (variant.command, variant.first, variant.last)
    }
}

/// Variants that have outlasted a deployment, and so may be different jobs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Suspicion {
    /// Two examples, and the most commands that one due time has had.
    pub jobs: [JobIdentity; 2],
    pub count: usize,
    /// The due time at which it arose, and the last one that has confirmed it.
    pub first: HostTime,
    pub last: HostTime,
    /// The time of the invocation that has printed this suspicion, if any.
    pub printed: Option<HostTime>,
    /// Checksums of the recipients that `dblock alert` has notified.
    #[serde(rename = "told_to", skip_serializing_if = "is_default")]
    pub(super) notified: Vec<u32>,
}

impl Suspicion {
    /// A recipient that cannot be recorded is not notified, because it would be notified again and again.
    pub(crate) fn is_unsent_to(&self, recipient: &Key) -> bool {
        !self
            .notified
            .contains(&Ledger::recipient_checksum(recipient))
            && self.notified.len() < RECIPIENTS_MAX
    }
}

/// What tells two commands apart.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Commands {
    Ids([u32; 2]),
    /// The digests of their whole texts, because they have one id.
    Texts([u32; 2]),
}

impl Variants {
    /// Adds two commands of a due time, as far as there is room. For each command in that list that
    /// was started for `due`, returns the first due time for which it was started.
    pub(crate) fn add(&mut self, commands: Commands, due: HostTime) -> Vec<HostTime> {
        let (list, room, commands) = match commands {
            Commands::Ids(ids) => (&mut self.by_id, BY_ID_MAX, ids),
            Commands::Texts(texts) => (&mut self.by_text, BY_TEXT_MAX, texts),
        };

        for command in commands {
            if let Some(known) = list.iter_mut().find(|known| known.command == command) {
                known.last = due;
            } else if list.len() < room {
                list.push(Variant {
                    command,
                    first: due,
                    last: due,
                });
            }
        }

        list.iter()
            .filter(|variant| variant.last == due)
            .map(|variant| variant.first)
            .collect()
    }

    /// Keeps the commands whose last due time `is_recent`, and returns whether any is left.
    pub(crate) fn retain_recent_commands(&mut self, is_recent: impl Fn(HostTime) -> bool) -> bool {
        self.by_id.retain(|variant| is_recent(variant.last));
        self.by_text.retain(|variant| is_recent(variant.last));
        self.has_different_ids() || !self.by_text.is_empty()
    }

    /// Returns the last due time at which any commands have differed.
    pub(crate) fn last_seen(&self) -> Option<HostTime> {
        let by_text = self.by_text.iter().map(|variant| variant.last).max();
        by_text.max(self.last_seen_with_different_id())
    }

    /// Like `last_seen`, but only for commands that differ in more than a date or a long number.
    pub(crate) fn last_seen_with_different_id(&self) -> Option<HostTime> {
        self.by_id.iter().map(|variant| variant.last).max()
    }

    pub(crate) fn has_different_ids(&self) -> bool {
        !self.by_id.is_empty()
    }

    /// Raises or confirms the suspicion that `count` commands, among them `jobs`, are different jobs.
    pub(crate) fn raise_suspicion(&mut self, jobs: [JobIdentity; 2], count: usize, due: HostTime) {
        let suspicion = self.suspicion.get_or_insert_with(|| Suspicion {
            first: due,
            ..Suspicion::default()
        });
        if suspicion.last != due {
            suspicion.last = due;
            suspicion.jobs = jobs;
        }
        suspicion.count = suspicion.count.max(count);
    }

    /// Returns the suspicion if no other invocation has printed it, and records that this one does.
    pub(crate) fn claim_printing(&mut self, started: HostTime) -> Option<Suspicion> {
        let suspicion = self.suspicion.as_mut()?;
        // A repeated call finds its own invocation recorded, and gets the same answer again.
        let printed_by = *suspicion.printed.get_or_insert(started);
        if printed_by != started {
            return None;
        }
        Some(suspicion.clone())
    }

    /// Records that a recipient has been notified of the suspicion.
    pub(crate) fn mark_suspicion_notified(&mut self, recipient: &Key) {
        if let Some(suspicion) = &mut self.suspicion
            && suspicion.is_unsent_to(recipient)
        {
            suspicion
                .notified
                .push(Ledger::recipient_checksum(recipient));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::format::codec::Record;

    #[test]
    fn the_largest_record_keeps_who_has_been_notified() {
        let job = || JobIdentity {
            id: u32::MAX,
            shown_id: Some(u32::MAX),
            command: "\"".repeat(57),
            host: "h".repeat(25),
            schema: Some("s".repeat(25)),
        };
        let time = HostTime::from_unix_millis(1_800_000_000_000);
        let variant = Variant {
            command: u32::MAX,
            first: time,
            last: time,
        };
        let mut largest = Variants {
            by_id: vec![variant; BY_ID_MAX],
            by_text: vec![variant; BY_TEXT_MAX],
            suspicion: Some(Suspicion {
                jobs: [job(), job()],
                count: BY_ID_MAX,
                first: time,
                last: time,
                printed: Some(time),
                notified: vec![u32::MAX; RECIPIENTS_MAX],
            }),
        };
        assert!(largest.fit());
        let suspicion = largest.suspicion.expect("a suspicion");
        assert_eq!(suspicion.notified.len(), RECIPIENTS_MAX);
    }
}
