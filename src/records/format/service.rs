//! The row of a service.

use super::codec;
use crate::lock::rules::Rows;
use crate::lock::{Now, Phase, Row, SERVICE_SLOT};
use crate::records::service::Service;

impl Service {
    /// Reads a row. Returns `None` if it is not the record of a service.
    pub(crate) fn read(row: &Row, now: Now) -> Option<Self> {
        if row.grant.slot != SERVICE_SLOT {
            return None;
        }
        Some(Self {
            key: row.grant.key.clone(),
            now: now.store_time(),
            record: codec::decode_row(row),
        })
    }

    pub(in crate::records) fn from_rows(rows: &Rows, now: Now) -> Option<Self> {
        Self::read(rows.get(&SERVICE_SLOT)?, now)
    }

    pub(in crate::records) fn write(self, rows: &mut Rows, now: Now) {
        if Self::from_rows(rows, now).is_some_and(|stored| stored.record == self.record) {
            return;
        }

        // Before 0.2.1, `gc` knows no records, but keeps a success that counts.
        let json = codec::encode(&self.record);
        let row = Row {
            phase: Phase::Done,
            done_until: i64::MAX,
            ..codec::json_row(&self.key, SERVICE_SLOT, &json, now)
        };
        rows.insert(SERVICE_SLOT, row);
    }
}
