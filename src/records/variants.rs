//! The different commands for one program that a key's hosts have started lately. A key whose hosts
//! all have the same command has no such record.

use serde::{Deserialize, Serialize};

use super::codec::{self, ROW_CHARS, is_default};
use super::job_identity::JobIdentity;
use super::ledger::Ledger;
use crate::lock::rules::Rows;
use crate::lock::{Key, Now, VARIANTS_SLOT};
use crate::system::moment::HostTime;

/// The most entries in [`Variants::by_id`] and in [`Variants::by_text`].
pub(crate) const BY_ID_MAX: usize = 8;
pub(crate) const BY_TEXT_MAX: usize = 3;

/// The most entries in [`Suspicion::notified`].
const RECIPIENTS_MAX: usize = 8;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Variants {
    /// Commands with different [ids](JobIdentity::id).
    #[serde(skip_serializing_if = "is_default")]
    pub by_id: Vec<Variant>,
    /// Commands that have one id, by the digest of their whole text.
    #[serde(skip_serializing_if = "is_default")]
    pub by_text: Vec<Variant>,
    #[serde(skip_serializing_if = "is_default")]
    pub suspicion: Option<Suspicion>,
}

/// One of the commands. It is stored as an array, so that enough of them fit into the row.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(into = "(u32, HostTime, HostTime)")]
pub(crate) struct Variant {
    /// Its id or its digest.
    pub command: u32,
    /// The first and the last due time for which it was started.
    pub first: HostTime,
    pub last: HostTime,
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
    /// The start that has printed it, if one has.
    pub printed: Option<HostTime>,
    /// Checksums of the recipients that `dblock alert` has notified. Their ledgers cannot hold this,
    /// because version 0.2.1 would remove it.
    #[serde(rename = "told_to", skip_serializing_if = "is_default")]
    pub notified: Vec<u32>,
}

impl Suspicion {
    /// A recipient that cannot be recorded is not notified, because it would be notified again and again.
    pub(crate) fn is_unsent_to(&self, recipient: &Key) -> bool {
        !self.notified.contains(&Ledger::checksum(recipient))
            && self.notified.len() < RECIPIENTS_MAX
    }
}

/// Records that a recipient has been notified of a key's suspicion.
pub(crate) fn mark_suspicion_notified(rows: &mut Rows, recipient: &Key, now: Now) {
    let mut variants = Variants::read(rows);
    if let Some(suspicion) = &mut variants.suspicion
        && suspicion.is_unsent_to(recipient)
    {
        suspicion.notified.push(Ledger::checksum(recipient));
        variants.write(rows, now);
    }
}

impl Variants {
    pub(crate) fn read(rows: &Rows) -> Self {
        codec::read_beside_schedule(rows, VARIANTS_SLOT)
    }

    /// Writes the record unless it is stored already. The examples give way if it does not fit.
    pub(crate) fn write(mut self, rows: &mut Rows, now: Now) {
        if codec::encode(&self).chars().count() > ROW_CHARS
            && let Some(suspicion) = &mut self.suspicion
        {
            for job in &mut suspicion.jobs {
                job.command = "…".to_owned();
                job.schema = None;
            }
        }
        codec::write_beside_schedule(rows, VARIANTS_SLOT, &self, now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::ScheduleRow;

    #[test]
    fn the_largest_record_keeps_who_has_been_notified() {
        let job = || JobIdentity {
            id: u32::MAX,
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
        let largest = Variants {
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
        let mut rows = Rows::new();
        ScheduleRow::before_any_run(&Key::from_store("k".into()), Now::default()).write(&mut rows);
        largest.write(&mut rows, Now::default());
        let suspicion = Variants::read(&rows).suspicion.expect("a suspicion");
        assert_eq!(suspicion.notified.len(), RECIPIENTS_MAX);
    }
}
