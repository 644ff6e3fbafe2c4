//! The message of `dblock alert`, as text and as JSON.

mod item;
mod outline;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;

use serde::Serialize;

use self::item::{AlertEvent, AlertItem, Detail};
use self::outline::{DESCRIBED_MAX, Outline};
use crate::alert::{AlertReport, KeyUpdate, Maintenance, StoreDown, StoreUp};
use crate::health::AlertSeverity;
use crate::output::Screen;
use crate::output::text::{
    format_time_with_zone, list_first_names, sanitize, shortened_to_bytes, split_within,
};
use crate::system::moment::HostTime;

/// The most bytes of text in a batch. Slack cuts a message at 40 000 characters, and escaping can
/// make a text five times as long.
const BATCH_BYTES: usize = 8000;
/// The most bytes in a line. A mail may have 998 (RFC 5322, 2.1.1), and Exim bounces one with more.
const LINE_BYTES_MAX: usize = 990;
/// Leaves room in the line for the header's name, or for the error that quotes the subject.
const SUBJECT_BYTES_MAX: usize = 800;

/// Scripts rely on its JSON fields.
#[derive(Debug, Serialize)]
pub(crate) struct Message {
    pub subject: String,
    pub text: String,
    host: String,
    changes: Vec<AlertItem>,
    #[serde(skip)]
    outline: Outline,
    #[serde(skip)]
    detail: Detail,
}

fn store_up_item(up: &StoreUp<'_>, host: &str, now: HostTime) -> AlertItem {
    let since = format_time_with_zone(up.down_since, now);
    let mut text = format!("{host} can use the store again after an outage that began at {since}");
    if !up.unscheduled.is_empty() {
        let jobs = list_first_names(&up.unscheduled);
        text += &format!(". The outage stopped a run of {jobs}");
    }

    AlertItem::new(AlertEvent::StoreUp, AlertSeverity::Info, &text, None)
}

fn store_down_item(down: &StoreDown, host: &str, now: HostTime) -> AlertItem {
    let time = |at| format_time_with_zone(at, now);
    let mut problem = format!(
        "{host} cannot use the store (first noticed at {})",
        time(down.since)
    );
    let mut step = format!(
        "run 'dblock status' on another host to see whether the jobs are still running, then run \
         'dblock doctor' on {host}"
    );

    match down.maintenance {
        Some(Maintenance::Until(end)) => {
            problem += &format!(", during maintenance that lasts until {}", time(end));
            step = "nothing; you will be alerted if the store is still down when the maintenance \
                ends"
                .to_owned();
        }
        Some(Maintenance::Ended(end)) => {
            problem += &format!(", although the maintenance ended at {}", time(end));
        }
        None => {}
    }

    let problem = format!("{problem}: {}", down.why);
    AlertItem::new(
        AlertEvent::StoreDown,
        down.severity(),
        &problem,
        Some(&step),
    )
}

impl Message {
    /// Returns `None` if there is nothing to report. `now` is this host's time of day.
    pub(crate) fn from_report(host: &str, report: &AlertReport<'_>, now: HostTime) -> Option<Self> {
        let (about_store, batch, round) = match report {
            AlertReport::StoreDown(down) => {
                (Some(store_down_item(down, host, now)), &[][..], &[][..])
            }
            AlertReport::Changes {
                store_up,
                batch,
                round,
            } => {
                let item = store_up.as_ref().map(|up| store_up_item(up, host, now));
                (item, *batch, *round)
            }
        };

        let mut changes = Vec::from_iter(about_store);
        let mut shown = changes.clone();
        for update in batch {
            changes.extend(AlertItem::all_of(update, now));
            shown.extend(AlertItem::shown_of(update, now));
        }
        if changes.is_empty() {
            return None;
        }

        changes.sort_by_key(|item| (item.event, Reverse(item.severity)));
        let outline = Outline::new(shown, round, host, now);
        Some(Self::new(changes, outline, host, Detail::Full))
    }

    fn new(changes: Vec<AlertItem>, outline: Outline, host: &str, detail: Detail) -> Self {
        Self {
            subject: shortened_to_bytes(&sanitize(&outline.subject()), SUBJECT_BYTES_MAX),
            text: body(&outline, detail, None),
            host: host.to_owned(),
            changes,
            outline,
            detail,
        }
    }

    /// Returns the messages that say the same more briefly: first one without the jobs' output, and then
    /// one headline for each change. There are none if this is a headline already.
    pub(crate) fn shorter_messages(&self) -> Vec<Self> {
        let without_output = Self::new(
            self.changes.clone(),
            self.outline.clone(),
            &self.host,
            Detail::WithoutOutput,
        );
        let headline = |item: &AlertItem| {
            let outline = self.outline.of_only(item.clone());
            Self::new(vec![item.clone()], outline, &self.host, Detail::Headline)
        };

        let mut shorter = match self.detail {
            Detail::Full if without_output.text != self.text => vec![without_output],
            Detail::Full | Detail::WithoutOutput => self.changes.iter().map(headline).collect(),
            Detail::Headline => Vec::new(),
        };
        // A recovery, for example, is nothing but a headline.
        shorter.retain(|message| message.text != self.text);
        shorter
    }

    /// Returns the text, wrapped if it goes to a terminal.
    pub(crate) fn text_for(&self, screen: Option<Screen>) -> String {
        body(&self.outline, self.detail, screen)
    }
}

/// Splits updates into batches that each make a short message, in which every change is described.
/// There is at least one batch. `reserved` is the number of other items in the first message.
pub(crate) fn split_into_batches(
    updates: &[KeyUpdate],
    reserved: usize,
    now: HostTime,
) -> Vec<&[KeyUpdate]> {
    let mut batches = Vec::new();
    let mut first = 0;
    let mut count = reserved;
    let mut bytes = 0;

    for (index, update) in updates.iter().enumerate() {
        let own_count = update.notifications.len();
        let own_bytes: usize = AlertItem::shown_of(update, now)
            .iter()
            .map(|item| item.text(Detail::Full, None).len() + 1)
            .sum();
        let fits = count + own_count <= DESCRIBED_MAX && bytes + own_bytes <= BATCH_BYTES;
        if count > 0 && !fits {
            batches.push(&updates[first..index]);
            first = index;
            count = 0;
            bytes = 0;
        }
        count += own_count;
        bytes += own_bytes;
    }

    batches.push(&updates[first..]);
    batches
}

fn body(outline: &Outline, detail: Detail, screen: Option<Screen>) -> String {
    let text = outline.text(detail, screen);
    match screen {
        Some(_) => text,
        None => text.lines().map(folded).collect(),
    }
}

/// Breaks a line that is too long for a mail, and ends it. The line may be a command to copy, so nothing
/// is cut off, and a backslash keeps a shell from running the first part alone.
fn folded(mut line: &str) -> String {
    let mut text = String::new();
    while line.len() > LINE_BYTES_MAX {
        let (part, rest) = split_within(line, LINE_BYTES_MAX - 1);
        text += &format!("{part}\\\n");
        line = rest;
    }
    text + line + "\n"
}
