//! Reads any number of history entries with the memory for a few pages.
//!
//! The latest entries are wanted, and the oldest of them is shown first. So a reader goes
//! backwards to find them, and forwards again if they were too many to keep.

use anyhow::Error;

use crate::commands::session::Session;
use crate::lock::{Entry, Query, Token};
use crate::store::Span;

/// The entries that a query has found.
pub(super) struct Found {
    query: Query,
    /// All of them in the order of their ends, or none if they were too many.
    pub(super) entries: Vec<Entry>,
    pub(super) count: u32,
    /// The places of the first and the last.
    bounds: Option<(Place, Place)>,
}

type Place = (i64, Token);

fn place(entry: &Entry) -> Place {
    (entry.ended_at.unwrap_or(0), entry.grant.token)
}

impl Found {
    /// Finds the entries that ended at `from` or later, shows each page to `look`, and keeps
    /// them unless they are more than `room`.
    pub(super) fn search(
        session: &mut Session,
        query: &Query,
        from: i64,
        room: u32,
        mut look: impl FnMut(&[Entry]),
    ) -> Result<Self, Error> {
        let mut query = query.clone();
        let (mut entries, mut count, mut bounds) = (Vec::new(), 0, None);
        let mut rest = Some(Span { from, ..Span::ALL });
        while let Some(span) = rest.filter(|_| query.limit > 0) {
            let page = session.ask(|store| store.history_page(&query, span))?;
            look(&page.entries);
            for entry in page.entries.into_iter().rev() {
                bounds.get_or_insert((place(&entry), place(&entry))).0 = place(&entry);
                query.limit = query.limit.saturating_sub(1);
                count += 1;
                entries.push(entry);
            }
            if count > room {
                entries.clear();
            }
            rest = page.rest;
        }
        entries.reverse();
        // From here on the bounds decide: `since` would move while a pager holds up the output.
        (query.since, query.limit) = (None, u32::MAX);
        Ok(Self {
            query,
            entries,
            count,
            bounds,
        })
    }

    /// Gives the entries to `each` in the order of their ends, a page at a time.
    pub(super) fn each_page(
        &self,
        session: &mut Session,
        mut each: impl FnMut(&mut Session, &[Entry]) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let Some((first, last)) = self.bounds.filter(|_| self.entries.is_empty()) else {
            return each(session, &self.entries);
        };
        let mut rest = Some(Span {
            from: first.0,
            to: last.0,
            backwards: false,
        });
        while let Some(span) = rest {
            let mut page = session.ask(|store| store.history_page(&self.query, span))?;
            page.entries
                .retain(|entry| (first..=last).contains(&place(entry)));
            each(session, &page.entries)?;
            rest = page.rest;
        }
        Ok(())
    }
}
