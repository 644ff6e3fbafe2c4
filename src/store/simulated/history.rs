//! The history of the simulated database.

use std::collections::{BTreeSet, HashMap};
use std::time::Duration;

use super::Connection;
use crate::lock::{Ends, Entry, Grant, HOUR, Key, Query, Skip, Skips, millis};
use crate::store::contract::History;
use crate::store::contract::history::HostMatch;
use crate::store::{HistoryPage, Result, RunContext, Span, StoreError};

impl Connection {
    fn has_history(&self) -> bool {
        self.database.lock().expect("no panic").has_history
    }
}

/// Returns whether a query asks for an entry of this age. Ignores the limit.
fn is_match(query: &Query, entry: &Entry, age: Duration) -> bool {
    let has_key = query.keys.is_empty() || query.keys.contains(&entry.grant.key);
    let has_host = query
        .host
        .as_ref()
        .is_none_or(|it| *it == entry.claimant.host);
    let has_ending = match query.ends {
        Ends::All => true,
        Ends::Succeeded => entry.succeeded(),
        Ends::Failed => entry.is_failure(),
    };
    has_key && has_host && has_ending && query.since.is_none_or(|since| age <= since)
}

impl History for Connection {
    fn record(&mut self, entry: &Entry) -> Result<()> {
        if !self.has_history() {
            return Ok(());
        }
        self.write_tables(|tables| {
            tables.record(entry);
            Ok(())
        })
    }

    fn history(&mut self, query: &Query) -> Result<Vec<Entry>> {
        if !self.has_history() {
            return Err(StoreError::not_offered("run history"));
        }
        let tables = &self.lock_if_reachable()?.tables;
        let age = |entry: &Entry| millis(tables.memory.now.day - entry.ended_at.unwrap_or(0));
        let newest_first = tables.history.entries.iter().rev();
        let found = newest_first.filter(|entry| is_match(query, entry, age(entry)));
        let mut entries = Vec::from_iter(found.take(query.limit as usize).cloned());
        entries.reverse();
        Ok(entries)
    }

    fn history_page(&mut self, query: &Query, span: Span, host: HostMatch) -> Result<HistoryPage> {
        let mut query = query.clone();
        if let HostMatch::FirstLabel = host {
            query.host = None;
        }
        let mut entries = self.history(&query)?;
        entries.retain(|entry| (Some(span.from)..=Some(span.to)).contains(&entry.ended_at));
        Ok(HistoryPage {
            entries,
            rest: None,
        })
    }

    fn last_entries(
        &mut self,
        searches: &[(Key, Span)],
        ends: Ends,
        limit: u32,
    ) -> Result<Vec<Entry>> {
        if !self.has_history() {
            return Ok(Vec::new());
        }
        let mut found = Vec::new();
        for (key, span) in searches {
            let entries = &self.lock_if_reachable()?.tables.history.entries;
            let query = Query::last(key, ends);
            let matching = entries.iter().filter(|entry| {
                span.contains(entry.ended_at.unwrap_or(0))
                    && is_match(&query, entry, Duration::ZERO)
            });
            if span.backwards {
                found.extend(matching.rev().take(limit as usize).cloned());
            } else {
                found.extend(matching.take(limit as usize).cloned());
            }
        }
        Ok(found)
    }

    fn known_keys(&mut self, after: Option<&Key>, limit: u32) -> Result<Vec<Key>> {
        if !self.has_history() {
            return Ok(Vec::new());
        }
        let entries = &self.lock_if_reachable()?.tables.history.entries;
        let keys = BTreeSet::from_iter(entries.iter().map(|entry| &entry.grant.key));
        let rest = keys.into_iter().filter(|key| Some(*key) > after);
        Ok(rest.take(limit as usize).cloned().collect())
    }

    fn keep_context(&mut self, grant: &Grant, context: &RunContext) -> Result<()> {
        if !self.has_history() {
            return Ok(());
        }
        self.write_tables(|tables| {
            tables
                .history
                .contexts
                .insert(grant.clone(), context.clone());
            Ok(())
        })
    }

    fn contexts(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, RunContext>> {
        if !self.has_history() {
            return Ok(HashMap::new());
        }
        let contexts = &self.lock_if_reachable()?.tables.history.contexts;
        let with_context = |grant: &Grant| Some((grant.clone(), contexts.get(grant)?.clone()));
        Ok(grants.iter().filter_map(with_context).collect())
    }

    fn enable_trimming(&mut self) -> Result<()> {
        Ok(())
    }

    fn skip(&mut self, skip: &Skip) -> Result<()> {
        if !self.has_history() {
            return Ok(());
        }
        self.write_tables(|tables| {
            let (now, counters) = (tables.memory.now.day, &mut tables.history.skips);
            let hour = now - now % HOUR;
            let is_own = |counter: &Skips| {
                (counter.hour, counter.cause, &counter.key) == (hour, skip.cause, &skip.key)
            };
            let counter = match counters.iter().rposition(is_own) {
                Some(place) => counters.remove(place),
                None => Skips::none(skip, hour),
            };
            counters.push(counter.counted(skip, now));
            Ok(())
        })
    }

    fn skips(&mut self, keys: &[Key], since: Option<Duration>, limit: u32) -> Result<Vec<Skips>> {
        if !self.has_history() {
            return Ok(Vec::new());
        }
        let tables = &self.lock_if_reachable()?.tables;
        let is_recent = |counter: &&Skips| {
            since.is_none_or(|since| millis(tables.memory.now.day - counter.last_at) <= since)
        };
        let recent = tables.history.skips.iter().rev().take_while(is_recent);
        let found = recent.filter(|counter| keys.contains(&counter.key));
        Ok(found.take(limit as usize).cloned().collect())
    }
}
