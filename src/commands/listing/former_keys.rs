//! Finds the keys that appear only in the history: those of jobs without a schedule that are not
//! running now.
//!
//! One store may have few keys and a long history. Another may have a key for every build, and few
//! runs a week. So this module alternates between pages of all keys and pages of recent runs, until
//! either list ends.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Error;

use crate::commands::session::Session;
use crate::health::PAST_TROUBLE_RETENTION;
use crate::lock::{Ending, Ends, Entry, Key, Query};
use crate::store::HostMatch;
use crate::store::Span;

/// Number of keys to read at a time.
const PAGE: u32 = 500;

/// How far back a failure can matter. The extra hour allows for this host's clock being behind.
const FAILURE_LOOKBACK: Duration = PAST_TROUBLE_RETENTION.saturating_add(Duration::from_secs(3600));

/// Which history-only keys a command needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::commands) enum FormerKeys {
    None,
    /// At least the keys with a failure within this time.
    FailedWithin(Duration),
    /// At least the keys that may be in trouble, or all keys if there are few.
    #[default]
    Relevant,
    All,
}

#[derive(Default)]
pub(super) struct FoundKeys {
    pub keys: BTreeSet<Key>,
    /// Whether keys have been left out to save time.
    pub omits_some: bool,
}

pub(super) fn find(session: &mut Session, wanted: FormerKeys) -> Result<FoundKeys, Error> {
    let mut all = AllKeys::default();
    match wanted {
        FormerKeys::None => Ok(FoundKeys::default()),
        FormerKeys::FailedWithin(reach) => {
            search_all_and_recent_keys(session, all, RecentKeys::new(Ends::Failed, reach))
        }
        FormerKeys::Relevant => {
            if !all.read_page(session)? {
                return Ok(all.into_found_keys());
            }
            let first_page = all.keys.clone();
            let mut found = search_all_and_recent_keys(
                session,
                all,
                RecentKeys::new(Ends::Failed, FAILURE_LOOKBACK),
            )?;
            found.keys.extend(first_page);
            Ok(found)
        }
        FormerKeys::All => {
            while all.read_page(session)? {}
            Ok(all.into_found_keys())
        }
    }
}

/// Passes all keys that have a history to `each`. The keys that may be in trouble come first, and
/// appear again in the second batch.
pub(in crate::commands) fn for_each_batch_of_keys(
    session: &mut Session,
    mut each: impl FnMut(BTreeSet<Key>) -> Result<(), Error>,
) -> Result<(), Error> {
    let relevant = find(session, FormerKeys::Relevant)?;
    each(relevant.keys)?;
    if relevant.omits_some {
        each(find(session, FormerKeys::All)?.keys)?;
    }
    Ok(())
}

/// Returns at least the keys under which a job has run lately.
pub(in crate::commands) fn keys_in_use(session: &mut Session) -> Result<BTreeSet<Key>, Error> {
    let recent = RecentKeys::new(Ends::All, FAILURE_LOOKBACK);
    Ok(search_all_and_recent_keys(session, AllKeys::default(), recent)?.keys)
}

fn search_all_and_recent_keys(
    session: &mut Session,
    mut all: AllKeys,
    mut recent: RecentKeys,
) -> Result<FoundKeys, Error> {
    while recent.read_page(session)? {
        if !all.read_page(session)? {
            return Ok(all.into_found_keys());
        }
    }
    Ok(FoundKeys {
        keys: recent.keys,
        omits_some: true,
    })
}

/// The keys read so far from the list of all keys with a history.
#[derive(Default)]
struct AllKeys {
    keys: BTreeSet<Key>,
    after: Option<Key>,
}

impl AllKeys {
    /// Returns whether another page may follow.
    fn read_page(&mut self, session: &mut Session) -> Result<bool, Error> {
        let page = session.ask_if_permitted(|store| store.known_keys(self.after.as_ref(), PAGE))?;
        // Only a full page can be followed by another.
        self.after = page.get(PAGE as usize - 1).cloned();
        self.keys.extend(
            page.into_iter()
                .filter(|key| !Entry::is_key_for_operator_commands(key)),
        );
        session.show_progress(&format!("found {} keys in the history", self.keys.len()));
        Ok(self.after.is_some())
    }

    fn into_found_keys(self) -> FoundKeys {
        FoundKeys {
            keys: self.keys,
            omits_some: false,
        }
    }
}

/// The keys read so far from recent runs.
struct RecentKeys {
    keys: BTreeSet<Key>,
    query: Query,
    unread: Span,
}

impl RecentKeys {
    fn new(ends: Ends, reach: Duration) -> Self {
        Self {
            keys: BTreeSet::new(),
            query: Query {
                since: Some(reach.min(FAILURE_LOOKBACK)),
                ends,
                limit: u32::MAX,
                ..Query::default()
            },
            unread: Span::ALL,
        }
    }

    /// Returns whether another page may follow.
    fn read_page(&mut self, session: &mut Session) -> Result<bool, Error> {
        let page = session.ask_if_permitted(|store| {
            store.history_page(&self.query, self.unread, HostMatch::Exact)
        })?;
        for entry in page.entries {
            if entry.ending != Ending::Released {
                self.keys.insert(entry.grant.key);
            }
        }

        if let Some(rest) = page.rest {
            self.unread = rest;
        }
        Ok(page.rest.is_some())
    }
}
