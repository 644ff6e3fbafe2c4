//! Reads and writes the ledgers in which receivers of alerts remember what they were told.

use std::collections::BTreeSet;

use anyhow::Error;

use crate::commands::session::Session;
use crate::lock::rules::Rows;
use crate::lock::{Key, Now};
use crate::records::Ledger;
use crate::store;
use crate::system::moment::StoreTime;

/// How many pages one call writes. etcd limits a transaction to 128 operations.
const PAGES_PER_CALL: usize = 32;

/// A ledger as it was read from the store.
pub(super) struct StoredLedger {
    pub ledger: Ledger,
    /// The slots of the pages that a server of a quorum has missed.
    pub outdated: BTreeSet<u16>,
    pub now: StoreTime,
}

pub(super) fn read(session: &mut Session, key: &Key) -> Result<StoredLedger, Error> {
    let copy = |rows: &mut Rows, now: Now| (rows.clone(), now.store_time());
    let answers = session.ask(|store| store::amend(store, key, copy))?;
    let (copies, times): (Vec<_>, Vec<_>) = answers.into_iter().unzip();
    let ledger = Ledger::read(&copies);
    Ok(StoredLedger {
        outdated: ledger.outdated_in(&copies),
        ledger,
        now: times.last().copied().unwrap_or_default(),
    })
}

/// Writes some pages, and calls `meanwhile` before each call to the store.
pub(super) fn write(
    session: &mut Session,
    key: &Key,
    ledger: &Ledger,
    slots: BTreeSet<u16>,
    mut meanwhile: impl FnMut(),
) -> Result<(), Error> {
    for slots in Vec::from_iter(slots).chunks(PAGES_PER_CALL) {
        meanwhile();
        let write = |rows: &mut Rows, now| ledger.write(key, slots, rows, now);
        session.ask(|store| store.amend(key, &write))?;
    }
    Ok(())
}

/// Writes one page as it is, to learn whether the store accepts that.
pub(super) fn try_writing(
    session: &mut Session,
    key: &Key,
    ledger: &mut Ledger,
) -> Result<(), Error> {
    let slots = BTreeSet::from([ledger.ensure_first_page()]);
    write(session, key, ledger, slots, || {})
}
