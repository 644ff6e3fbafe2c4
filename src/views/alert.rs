//! The message of `dblock alert`, as text and as JSON.

mod item;

use std::cmp::Reverse;

use serde::Serialize;

use self::item::{AlertEvent, AlertItem};
use crate::alert::KeyUpdate;
use crate::health::AlertSeverity;
use crate::output::Screen;
use crate::output::text::{moment_in_zone, plain, some_of};
use crate::system::clock;
use crate::system::moment::HostTime;

/// How many items the text describes in full.
const DESCRIBED: usize = 20;
/// The most bytes of text in a batch. Slack cuts a message at 40 000 characters, and escaping can
/// make a text five times as long.
const BATCH_BYTES: usize = 8000;
/// How many items the subject names.
const NAMED: usize = 3;

/// Scripts rely on its JSON fields.
#[derive(Debug, Serialize)]
pub(crate) struct Message {
    pub subject: String,
    pub text: String,
    host: String,
    changes: Vec<AlertItem>,
}

/// The end of an outage.
pub(crate) struct Return<'a> {
    pub away_since: HostTime,
    /// The keys whose jobs it has kept from running, or has stopped.
    pub jobs: Vec<&'a str>,
    /// The keys without a schedule whose runs it has stopped. This may be the only message about those.
    pub unscheduled: Vec<&'a str>,
}

impl Return<'_> {
    fn item(&self, host: &str) -> AlertItem {
        let since = moment_in_zone(self.away_since, clock::host_time());
        let mut text = format!("{host} can use the store again, which it could not since {since}");
        let mut scheduled = self.jobs.clone();
        scheduled.retain(|job| !self.unscheduled.contains(job));
        if !scheduled.is_empty() {
            let jobs = some_of(&scheduled);
            text += &format!(
                ". The outage has held up {jobs}; you will be told of each due time that is lost"
            );
        }
        if !self.unscheduled.is_empty() {
            let jobs = some_of(&self.unscheduled);
            text += &format!(". The outage has stopped a run of {jobs}");
        }
        AlertItem::new(AlertEvent::StoreUp, AlertSeverity::Info, &text, None)
    }
}

impl Message {
    /// Returns the message about a store that this host cannot use. `maintenance_end` is the end of the
    /// block within which the outage began.
    pub(crate) fn store_down(
        host: &str,
        since: HostTime,
        why: &str,
        maintenance_end: Option<HostTime>,
    ) -> Self {
        let now = clock::host_time();
        let mut problem = format!(
            "{host} cannot use the store, at least since {}",
            moment_in_zone(since, now)
        );
        let mut severity = AlertSeverity::Critical;
        let mut step = format!("run 'dblock doctor' on {host}; no job can run there");
        match maintenance_end.map(|end| (now < end, moment_in_zone(end, now))) {
            Some((true, end)) => {
                problem += &format!(", during maintenance until {end}");
                severity = AlertSeverity::Info;
                step = "nothing; you will be told if the store is still away after that".to_owned();
            }
            Some((false, end)) => problem += &format!(", and the maintenance has ended at {end}"),
            None => {}
        }
        let problem = format!("{problem}: {why}");
        let item = AlertItem::new(AlertEvent::StoreDown, severity, &problem, Some(&step));
        Self::new(host, vec![item])
    }

    /// Returns the message with these updates, or `None` if there is nothing to report.
    pub(crate) fn of(
        host: &str,
        updates: &[KeyUpdate],
        store_is_back: Option<Return<'_>>,
    ) -> Option<Self> {
        let mut items = Vec::from_iter(store_is_back.map(|it| it.item(host)));
        items.extend(updates.iter().flat_map(items_of));
        if items.is_empty() {
            return None;
        }
        items.sort_by_key(|item| (item.event, Reverse(item.severity)));
        Some(Self::new(host, items))
    }

    /// Returns the text, wrapped if it goes to a terminal.
    pub(crate) fn text_for(&self, screen: Option<Screen>) -> String {
        body(&self.changes, screen)
    }

    fn new(host: &str, items: Vec<AlertItem>) -> Self {
        Self {
            subject: subject(&items),
            text: body(&items, None),
            host: host.to_owned(),
            changes: items,
        }
    }
}

/// Splits updates into batches that each make a short message, in which every item is described.
/// There is at least one batch. `reserved` is the number of other items in the first message.
pub(crate) fn batches(updates: &[KeyUpdate], reserved: usize) -> Vec<&[KeyUpdate]> {
    let mut batches = Vec::new();
    let (mut first, mut count, mut bytes) = (0, reserved, 0);
    for (index, update) in updates.iter().enumerate() {
        let items = Vec::from_iter(items_of(update));
        let own_bytes: usize = items.iter().map(|item| item.text(None).len() + 1).sum();
        let fits = count + items.len() <= DESCRIBED && bytes + own_bytes <= BATCH_BYTES;
        if count > 0 && !fits {
            batches.push(&updates[first..index]);
            (first, count, bytes) = (index, 0, 0);
        }
        count += items.len();
        bytes += own_bytes;
    }
    batches.push(&updates[first..]);
    batches
}

fn items_of(update: &KeyUpdate) -> impl Iterator<Item = AlertItem> {
    let now = clock::host_time();
    let notices = update.notices.iter();
    notices.map(move |notice| AlertItem::of_notice(&update.key, notice, now))
}

fn subject(items: &[AlertItem]) -> String {
    let mut names = Vec::from_iter(items.iter().take(NAMED).map(AlertItem::title));
    if items.len() > NAMED {
        names.push(format!("and {} more", items.len() - NAMED));
    }
    plain(&format!("dblock: {}", names.join(", ")))
}

/// Returns a paragraph for each of the first items, and a line for each of the others.
fn body(items: &[AlertItem], screen: Option<Screen>) -> String {
    let (described, others) = items.split_at(items.len().min(DESCRIBED));
    let mut paragraphs = Vec::from_iter(described.iter().map(|item| item.text(screen)));
    if !others.is_empty() {
        paragraphs.push(others.iter().map(|item| item.title() + "\n").collect());
    }
    paragraphs.join("\n")
}
