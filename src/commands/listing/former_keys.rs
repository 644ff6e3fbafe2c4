//! Finds the keys that appear only in the history: those of jobs without a schedule that are not
//! running now.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Error;

use crate::commands::session::Session;
use crate::health::REMEMBERED;
use crate::lock::{Ends, Key, Query};
use crate::store::Span;

/// Number of keys to read at a time.
const PAGE: u32 = 500;

/// Which of these keys a command needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::commands) enum FormerKeys {
    None,
    /// At least those that may be in trouble.
    #[default]
    Relevant,
    All,
}

pub(super) struct FoundKeys {
    pub keys: BTreeSet<Key>,
    /// Whether no key that was wanted has been left out to save time.
    pub is_complete: bool,
}

/// One store has few keys and a long history. Another has a key for each build that ever ran, and
/// few runs a week. So the list of all keys and the recent failures are read in turns, until one of
/// them ends.
pub(super) fn find(session: &mut Session, wanted: FormerKeys) -> Result<FoundKeys, Error> {
    let mut keys = BTreeSet::new();
    if wanted == FormerKeys::None {
        return Ok(FoundKeys {
            keys,
            is_complete: true,
        });
    }
    let failures = Query {
        // The rules judge the age of a failure by this host's clock.
        since: Some(REMEMBERED + Duration::from_secs(3600)),
        ends: Ends::Failed,
        limit: u32::MAX,
        ..Query::default()
    };
    let mut unread = Span::ALL;
    let mut after = None;
    loop {
        let page = session.optional(|store| store.known_keys(after.as_ref(), PAGE))?;
        // Only a full page can be followed by another.
        after = page.get(PAGE as usize - 1).cloned();
        keys.extend(page);
        if after.is_none() {
            return Ok(FoundKeys {
                keys,
                is_complete: true,
            });
        }
        if wanted == FormerKeys::Relevant {
            let page = session.ask(|store| store.history_page(&failures, unread))?;
            keys.extend(page.entries.into_iter().map(|entry| entry.grant.key));
            let Some(rest) = page.rest else {
                return Ok(FoundKeys {
                    keys,
                    is_complete: false,
                });
            };
            unread = rest;
        }
    }
}
