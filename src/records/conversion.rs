//! The answers that a person has given to `dblock crontab --install`, so that the next host with the same
//! crontab can take them. They lie under a key of their own, in a slot that every version takes for a record.

use serde::{Deserialize, Serialize};

use super::codec::{self, ROW_CHARS, is_default};
use crate::lock::rules::Rows;
use crate::lock::{Key, LEDGER_SLOTS, Now};

const SLOT: u16 = LEDGER_SLOTS.start;

/// An answer is `None` if its question has not been asked.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Conversion {
    /// Rises with each change, so that the newest of several copies can be chosen.
    pub revision: u64,
    /// The host on which the last answer was given.
    pub host: String,
    #[serde(skip_serializing_if = "is_default")]
    pub reruns: Option<bool>,
    #[serde(skip_serializing_if = "is_default")]
    pub long_ttl: Option<bool>,
    /// The preferred host, or an empty text for none.
    #[serde(skip_serializing_if = "is_default")]
    pub prefer: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub alert: Option<bool>,
    /// The checksums of the jobs that run on one host, and of the others, the latest answers first.
    pub one_host: Vec<u32>,
    pub every_host: Vec<u32>,
}

impl Conversion {
    /// Returns the key for the crontab with this checksum.
    pub(crate) fn key(crontab: u32) -> Key {
        Key::from_store(format!("dblock-crontab-{crontab:08x}"))
    }

    pub(crate) fn read(rows: &Rows) -> Option<Self> {
        rows.get(&SLOT).map(codec::decode_row)
    }

    /// Adds the answers to the stored ones. Those that do not fit are asked for again.
    pub(crate) fn write(&self, key: &Key, rows: &mut Rows, now: Now) {
        let earlier = Self::read(rows).unwrap_or_default();
        let is_unanswered =
            |job: &u32| !self.one_host.contains(job) && !self.every_host.contains(job);
        let joined = |own: &[u32], earlier: Vec<u32>| {
            Vec::from_iter(
                own.iter()
                    .copied()
                    .chain(earlier.into_iter().filter(is_unanswered)),
            )
        };
        let mut all = Self {
            revision: earlier.revision.saturating_add(1),
            host: self.host.clone(),
            reruns: self.reruns.or(earlier.reruns),
            long_ttl: self.long_ttl.or(earlier.long_ttl),
            prefer: self.prefer.clone().or(earlier.prefer),
            alert: self.alert.or(earlier.alert),
            one_host: joined(&self.one_host, earlier.one_host),
            every_host: joined(&self.every_host, earlier.every_host),
        };
        while codec::encode(&all).chars().count() > ROW_CHARS {
            let longer = if all.one_host.len() > all.every_host.len() {
                &mut all.one_host
            } else {
                &mut all.every_host
            };
            if longer.pop().is_none() {
                return;
            }
        }
        rows.insert(SLOT, codec::json_row(key, SLOT, &codec::encode(&all), now));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_answers_win_and_the_stored_format_stays() {
        let first = r#"{"host":"a","reruns":true,"long_ttl":true,"prefer":"a","alert":false,"one_host":[1,2],"every_host":[3]}"#;
        let second = r#"{"host":"b","reruns":false,"one_host":[4],"every_host":[2]}"#;
        let (key, mut rows) = (Conversion::key(255), Rows::new());
        for answers in [first, second] {
            codec::decode::<Conversion>(answers).write(&key, &mut rows, Now::default());
        }
        assert_eq!(key.as_str(), "dblock-crontab-000000ff");
        assert_eq!(
            codec::encode(&codec::decode_row::<Conversion>(&rows[&1000])),
            r#"{"revision":2,"host":"b","reruns":false,"long_ttl":true,"prefer":"a","alert":false,"one_host":[4,1],"every_host":[2,3]}"#
        );
    }
}
