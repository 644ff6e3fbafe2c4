//! The message of `dblock alert`, as text and as JSON. Pure.

mod news;

use serde::Serialize;

pub(crate) use self::news::News;
use self::news::{Change, Event};
use crate::output::text::{moment_in_zone, now, plain};

/// How many changes the text describes in full, and how many the subject names.
const DESCRIBED: usize = 20;
const NAMED: usize = 3;

/// Scripts rely on its JSON fields.
#[derive(Debug, Serialize)]
pub(crate) struct Message {
    pub subject: String,
    pub text: String,
    host: String,
    changes: Vec<Change>,
}

impl Message {
    /// Returns the message about a store that this host cannot use.
    pub(crate) fn store_down(host: &str, since: i64, why: &str) -> Self {
        let since = moment_in_zone(since, now());
        let problem = format!("{host} cannot use the store, at least since {since}: {why}");
        let step = format!("run 'dblock doctor' on {host}; no job can run there");
        Self::new(
            host,
            vec![Change::of_store(Event::StoreDown, &problem, Some(&step))],
        )
    }

    /// Returns the message with some news, if there is any. `away_since` is the beginning of an
    /// outage that has ended.
    pub(crate) fn of(host: &str, news: &News, away_since: Option<i64>) -> Option<Self> {
        let back = away_since.map(|since| {
            let since = moment_in_zone(since, now());
            let text = format!("{host} can use the store again, which it could not since {since}");
            Change::of_store(Event::StoreUp, &text, None)
        });
        let changes = Vec::from_iter(back.into_iter().chain(news.changes.iter().cloned()));
        (!changes.is_empty()).then(|| Self::new(host, changes))
    }

    fn new(host: &str, changes: Vec<Change>) -> Self {
        let mut names = Vec::from_iter(changes.iter().take(NAMED).map(Change::title));
        if let more @ 1.. = changes.len().saturating_sub(NAMED) {
            names.push(format!("and {more} more"));
        }
        let (first, rest) = changes.split_at(changes.len().min(DESCRIBED));
        let mut parts = Vec::from_iter(first.iter().map(|change| change.text.clone()));
        if !rest.is_empty() {
            parts.push(rest.iter().map(|change| change.title() + "\n").collect());
        }
        Self {
            subject: plain(&format!("dblock: {}", names.join(", "))),
            text: parts.join("\n"),
            host: host.to_owned(),
            changes,
        }
    }
}
