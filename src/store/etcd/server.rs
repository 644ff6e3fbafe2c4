//! The operations on cells.

use std::time::Duration;

use serde_json::json;

use super::client::Gateway;
use super::examine::examine;
use super::json::{Body, KeyValue, encode_base64};
use super::txn::{LeaseAction, build_txn, covered_ranges, lease_action, omits_waiters};
use super::{error, keys, watch};
use crate::lock::{Key, Owner};
use crate::store::kv::{
    Cell, CellChange, CellName, ChangeOutcome, Countdown, Freshness, KvBackend, Mutation, Snapshot,
};
use crate::store::net::{self, Dialer, Server};
use crate::store::{Finding, Limits, Result, StoreError, WAITER_FORGOTTEN};

/// The page size for listing etcd's keys.
const PAIRS_PER_PAGE: u32 = 1000;

/// Number of changes in a transaction. etcd allows 128 requests by default.
const MAX_CHANGES_PER_TXN: usize = 60;

/// The cells in an etcd cluster.
#[derive(Debug)]
pub(super) struct EtcdBackend(Gateway);

impl EtcdBackend {
    pub(super) fn new(server: Server, limits: Limits) -> Self {
        Self(Gateway::new(server, limits))
    }

    /// Returns the key in the answer to a range, or to a transaction that has ranges.
    fn snapshot_from_body(&self, key: &Key, body: Body) -> Snapshot {
        let now = self.0.now();
        let mut pairs = body.kvs;
        let mut left_out = 0;
        for response in body.responses {
            if let Some(range) = response.response_range {
                left_out += range.count.saturating_sub(range.kvs.len() as u64);
                pairs.extend(range.kvs);
            }
        }

        let mut snapshot = keys::parse_snapshots(&pairs, now)
            .pop()
            .unwrap_or_else(|| Snapshot::new(key.clone(), now, Vec::new()));
        snapshot.waiters_left_out = left_out;
        snapshot.revision = body.header.map(|header| header.revision);
        snapshot
    }

    fn read(&mut self, old: &Snapshot) -> Result<Snapshot> {
        let answer = match covered_ranges(old).as_slice() {
            [range] => self.0.ask("kv/range", range)?,
            // Only a transaction can read several ranges.
            _ => self.0.ask("kv/txn", &build_txn(old, self.0.now(), &[]))?,
        };
        Ok(self.snapshot_from_body(&old.key, answer))
    }

    /// Gets the lease for an action. An existing one is replaced unless `reuse` is set.
    fn obtain_lease(&mut self, action: LeaseAction, reuse: bool) -> Result<Option<Countdown>> {
        let seconds = match action {
            LeaseAction::Keep | LeaseAction::End(_) => return Ok(None),
            LeaseAction::New(seconds) => seconds,
            LeaseAction::Renew(lease) => {
                if reuse && self.keep_alive(lease)? {
                    return Ok(Some(lease));
                }
                lease.seconds
            }
        };

        let request = json!({"TTL": seconds.to_string()});
        let id = self.0.ask("lease/grant", &request)?.id;
        Ok(Some(Countdown { id, seconds }))
    }

    fn keep_alive(&mut self, lease: Countdown) -> Result<bool> {
        let id = json!({"ID": lease.id.to_string()});
        let kept = self.0.ask("lease/keepalive", &id)?.result;
        Ok(kept.is_some_and(|kept| kept.ttl > 0))
    }

    fn commit(&mut self, snapshot: &Snapshot, changes: &[CellChange], reuse: bool) -> Result<Body> {
        let mut leased = Vec::new();
        for change in changes {
            let lease = self.obtain_lease(lease_action(change, snapshot), reuse)?;
            leased.push((change, lease));
        }

        let request = build_txn(snapshot, self.0.now(), &leased);
        match self.0.try_ask("kv/txn", &request)? {
            // The server may not know a lease that it has just extended.
            Err(refusal) if reuse && refusal.is_lost_lease() => {
                self.commit(snapshot, changes, false)
            }
            answer => {
                answer.map_err(|refusal| error::refusal_error(&self.0.dialer.server, &refusal))
            }
        }
    }

    /// Revokes the etcd leases that these changes have given up. Short leases are left to expire.
    /// A long lease expires too if revoking it fails.
    fn revoke_long_leases(&mut self, snapshot: &Snapshot, changes: &[CellChange]) {
        for change in changes {
            if let LeaseAction::End(Some(lease)) = lease_action(change, snapshot)
                && lease.seconds > WAITER_FORGOTTEN.as_secs()
            {
                let id = json!({"ID": lease.id.to_string()});
                self.0.try_ask("lease/revoke", &id).ok();
            }
        }
    }
}

/// Adds the waiters that were known `before` these changes to an answer that has only the slots.
fn keep_known_waiters(after: &mut Snapshot, before: &Snapshot, changes: &[CellChange]) {
    let is_unchanged_waiter = |cell: &&Cell| {
        matches!(cell.name, CellName::Waiter(_))
            && changes.iter().all(|change| change.name != cell.name)
    };
    let waiters = before.cells.iter().filter(is_unchanged_waiter);
    after.cells.extend(waiters.cloned());
    // A sleep must not miss what the waiters have done since they were read.
    after.revision = before.revision;
}

impl KvBackend for EtcdBackend {
    fn dialer(&self) -> Option<&Dialer> {
        Some(&self.0.dialer)
    }

    fn dialer_mut(&mut self) -> Option<&mut Dialer> {
        Some(&mut self.0.dialer)
    }

    fn change(&mut self, snapshot: &Snapshot, changes: &[CellChange]) -> Result<ChangeOutcome> {
        // A new lease costs the server more than a read, so none is requested needlessly.
        let needed = if changes.iter().any(CellChange::grants_lease) {
            Freshness::Reserved
        } else {
            Freshness::Remembered
        };
        if changes.is_empty() || snapshot.freshness < needed {
            return Ok((false, self.read(snapshot)?));
        }

        // A waiter that leaves would no longer read its events.
        if changes.iter().any(|change| change.to == Mutation::Removed) {
            self.0.end_watch();
        }

        // Only a clean-up exceeds `MAX_CHANGES_PER_TXN`. Its changes are independent, so they can be split.
        let (changes, rest) = changes.split_at(changes.len().min(MAX_CHANGES_PER_TXN));
        let answer = self.commit(snapshot, changes, true)?;
        let done = answer.succeeded;
        let mut after = self.snapshot_from_body(&snapshot.key, answer);
        if !done {
            return Ok((false, after));
        }

        if omits_waiters(snapshot, changes.iter()) {
            keep_known_waiters(&mut after, snapshot, changes);
        }

        self.revoke_long_leases(snapshot, changes);
        if rest.is_empty() {
            Ok((true, after))
        } else {
            self.change(&after, rest)
        }
    }

    fn list(&mut self, after: Option<&Key>, limit: u32) -> Result<Vec<Snapshot>> {
        let mut request = keys::range_after(after);
        request["limit"] = json!(PAIRS_PER_PAGE);

        let mut pairs: Vec<KeyValue> = Vec::new();
        loop {
            let range = self.0.ask("kv/range", &request)?;
            if range.more && range.kvs.is_empty() {
                let text = "the server says that there are more keys, but returns none";
                return Err(StoreError::Unavailable(text.into()));
            }
            pairs.extend(range.kvs);
            if pairs.len() > net::MAX_ELEMENTS {
                let text = net::Oversized::Elements.message(&self.0.dialer.server);
                return Err(StoreError::Unavailable(text));
            }

            let mut all = keys::parse_snapshots(&pairs, self.0.now());
            if !range.more {
                return Ok(all);
            }
            // The last key may not be complete.
            all.pop();
            if all.len() >= limit as usize {
                return Ok(all);
            }

            // The smallest key after the last one is that key with a zero byte appended.
            let last_key = pairs.last().map(|pair| &pair.key[..]).unwrap_or_default();
            request["key"] = json!(encode_base64([last_key, b"\0"].concat()));
        }
    }

    fn sleep(&mut self, snapshot: &Snapshot, waiter: &Owner, limit: Duration) -> Result<()> {
        let keys = watch::watched_keys(snapshot, waiter);
        self.0.watch(keys, snapshot.revision.unwrap_or(0), limit)
    }

    fn time(&mut self) -> Result<Option<i64>> {
        self.cluster_id()?;
        Ok(Some(self.0.now()))
    }

    fn examine(&mut self) -> Result<Vec<Finding>> {
        examine(&mut self.0)
    }

    fn cluster_id(&mut self) -> Result<Option<String>> {
        let nothing = json!({"key": encode_base64(keys::PREFIX)});
        let range = self.0.ask("kv/range", &nothing)?;
        Ok(range.header.map(|header| header.cluster_id))
    }
}
