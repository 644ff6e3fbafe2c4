//! Reads when scheduled jobs were retired. That record outlives a job's schedule, so no listing has it.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

use crate::commands::session::Session;
use crate::commands::shared::batches::for_each_batch;
use crate::lock::Key;
use crate::lock::rules::Rows;
use crate::records::change_job;
use crate::system::moment::StoreTime;

/// Only words depend on the answer, so an error leaves keys out.
pub(in crate::commands) fn read_retirements(
    session: &mut Session,
    keys: &[Key],
) -> HashMap<Key, StoreTime> {
    if keys.is_empty() {
        return HashMap::new();
    }

    let found = Mutex::new(HashMap::new());
    let look = |key: &Key, rows: &mut Rows, now| {
        let retired_at = change_job(&mut rows.clone(), key, now, |job, _| job.times.retired_at);
        if let Some(at) = retired_at {
            let mut found = found.lock().unwrap_or_else(PoisonError::into_inner);
            found.insert(key.clone(), at);
        }
    };
    for_each_batch(session, keys, "read", |session, keys| {
        session.ask(|store| store.amend_all(keys, &look))
    })
    .ok();
    found.into_inner().unwrap_or_else(PoisonError::into_inner)
}
