//! Which host runs which version of dblock, for `status --verbose`.

use std::collections::BTreeMap;

use anyhow::Error;

use super::listing::{RowFilter, read};
use super::session::Session;
use crate::lock::{Claimant, Grant, Query};

/// Number of history entries to read.
const RUNS: u32 = 1000;

/// Logs a line for each version, with the hosts whose latest lease it has acquired.
pub(super) fn log(session: &mut Session, wanted: &RowFilter) -> Result<(), Error> {
    let mut latest = BTreeMap::new();
    let mut note = |who: Claimant, grant: Grant, acquired_at: Option<i64>| {
        if let Some(version) = grant.owner.dblock_version() {
            let known = latest.entry(who.host).or_insert((acquired_at, version));
            *known = (acquired_at, version).max(*known);
        }
    };
    let recent = Query {
        keys: wanted.keys.clone(),
        limit: RUNS,
        ..Query::default()
    };
    for entry in session.see(|store| store.history(&recent))? {
        note(entry.claimant, entry.grant, entry.acquired_at);
    }
    read(session, wanted, |rows| {
        for row in rows {
            note(row.claimant, row.grant, row.acquired_at);
        }
        Ok(())
    })?;
    let mut hosts: BTreeMap<[u8; 3], Vec<String>> = BTreeMap::new();
    for (host, (_, version)) in latest {
        hosts.entry(version).or_default().push(host);
    }
    for ([major, minor, patch], hosts) in hosts {
        let line = format!("version {major}.{minor}.{patch} on {}", hosts.join(", "));
        session.console.tell(&line);
    }
    Ok(())
}
