//! The answers that a person has given to `dblock crontab --install`, so that the next host with the same
//! crontab can take them. They lie under a key of their own, in slots that every version takes for records.
//! Each host has its own slot, because unrelated crontabs have the same key if they have the same user.

use serde::{Deserialize, Serialize};

use super::codec::{self, Record, is_default};
use crate::lock::rules::Rows;
use crate::lock::{Key, LEDGER_SLOTS, Now};
use crate::system::moment::StoreTime;

/// An answer is `None` if its question has not been asked. Versions before 0.3.0 also store
/// `reruns` and `long_ttl`, so those names must not be reused.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Conversion {
    pub host: String,
    pub at: StoreTime,
    /// The checksum of the jobs for which the answers were given. It is `None` once the host has
    /// changed the converted crontab, because the answers no longer reproduce it.
    pub before: Option<u32>,
    /// The checksum of the result.
    pub after: u32,
    #[serde(skip_serializing_if = "is_default")]
    pub keep_output: Option<bool>,
    /// The preferred host, or an empty text for none.
    #[serde(skip_serializing_if = "is_default")]
    pub prefer: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub alert: Option<bool>,
    /// The checksums of the jobs that run on one host, and of the others, the latest answers first.
    pub one_host: Vec<u32>,
    pub every_host: Vec<u32>,
}

impl Record for Conversion {
    fn drop_least_important(&mut self) -> bool {
        if self.one_host.len() > self.every_host.len() {
            self.one_host.pop().is_some()
        } else {
            self.every_host.pop().is_some()
        }
    }
}

impl Conversion {
    /// Returns the key for the crontab with this checksum.
    pub(crate) fn key(crontab: u32) -> Key {
        Key::from_store(format!("dblock-crontab-{crontab:08x}"))
    }

    /// Returns the last conversion of each host.
    pub(crate) fn read_all(rows: &Rows) -> Vec<Self> {
        rows.range(LEDGER_SLOTS)
            .map(|(_, row)| codec::decode_row(row))
            .collect()
    }

    /// Merges the answers with the host's earlier ones. If an answer does not fit into the row, its
    /// question is asked again.
    pub(crate) fn write(&self, key: &Key, rows: &mut Rows, now: Now) {
        let slot = self.slot();
        let earlier = rows
            .get(&slot)
            .map(codec::decode_row::<Self>)
            .filter(|earlier| earlier.host == self.host)
            .unwrap_or_default();

        let mut all = Self {
            at: now.store_time(),
            prefer: self.prefer.clone().or(earlier.prefer),
            alert: self.alert.or(earlier.alert),
            ..self.clone()
        };
        all.one_host.extend(self.unanswered_jobs(earlier.one_host));
        all.every_host
            .extend(self.unanswered_jobs(earlier.every_host));

        if all.fit() {
            rows.insert(slot, codec::json_row(key, slot, &codec::encode(&all), now));
        }
    }

    /// Returns those of `jobs` for which this conversion has no answer.
    fn unanswered_jobs(&self, jobs: Vec<u32>) -> impl Iterator<Item = u32> {
        jobs.into_iter()
            .filter(|job| !self.one_host.contains(job) && !self.every_host.contains(job))
    }

    /// Returns the host's slot. If two hosts collide, the next host may have to ask the questions
    /// again.
    fn slot(&self) -> u16 {
        let offset = crc32fast::hash(self.host.as_bytes()) % 1000;
        LEDGER_SLOTS.start + u16::try_from(offset).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_host_keeps_its_own_answers_and_the_stored_format_stays() {
        let first = r#"{"host":"a","before":7,"after":8,"reruns":true,"long_ttl":true,"prefer":"a","alert":false,"one_host":[1,2],"every_host":[3]}"#;
        let second =
            r#"{"host":"a","before":9,"after":10,"reruns":false,"one_host":[4],"every_host":[2]}"#;
        let of_another_host = r#"{"host":"b","prefer":"b"}"#;
        let (key, mut rows) = (Conversion::key(255), Rows::new());
        for answers in [first, second, of_another_host] {
            codec::decode::<Conversion>(answers).write(&key, &mut rows, Now::default());
        }
        assert_eq!(key.as_str(), "dblock-crontab-000000ff");
        assert_eq!(Conversion::read_all(&rows).len(), 2);
        assert_eq!(
            codec::encode(&codec::decode_row::<Conversion>(&rows[&1907])),
            r#"{"host":"a","at":0,"before":9,"after":10,"prefer":"a","alert":false,"one_host":[4,1],"every_host":[2,3]}"#
        );
    }

    #[test]
    fn keep_output_is_stored_as_an_extra_field() {
        let stored = r#"{"host":"a","at":0,"before":7,"after":8,"keep_output":true,"one_host":[1],"every_host":[]}"#;
        let answers = codec::decode::<Conversion>(stored);
        assert_eq!(answers.keep_output, Some(true));
        assert_eq!(codec::encode(&answers), stored);
    }
}
