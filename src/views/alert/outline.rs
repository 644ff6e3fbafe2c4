//! The order of an alert's items, and the lines that name what they have in common.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::item::{AlertItem, Detail};
use crate::alert::{Background, KeyUpdate, SharedCause, ShortOutage};
use crate::health::AlertSeverity;
use crate::output::Screen;
use crate::output::text::{format_time_with_zone, list_first_names};
use crate::system::moment::HostTime;
use crate::views::status::render_remark;

/// How many items the text describes in full.
pub(super) const DESCRIBED_MAX: usize = 20;
/// How many groups and items the subject names.
const SUBJECT_NAMES_MAX: usize = 3;

#[derive(Clone, Debug)]
pub(super) struct Outline {
    /// The gravest first.
    sections: Vec<Section>,
    /// The sending host.
    host: String,
}

/// The groups below the line about a short outage, or else a single group.
#[derive(Clone, Debug)]
struct Section {
    outage: Option<ShortOutage>,
    line: Option<String>,
    groups: Vec<Group>,
}

/// The items with one cause, the gravest first, or else a single item.
#[derive(Clone, Debug)]
struct Group {
    /// Set if the cause has affected several jobs.
    heading: Option<Heading>,
    entries: Vec<Entry>,
}

#[derive(Clone, Debug)]
struct Heading {
    cause: SharedCause,
    /// The number of jobs in all messages of the round.
    jobs: usize,
}

#[derive(Clone, Debug)]
struct Entry {
    item: AlertItem,
    /// Whether it gets only a title, because there are too many graver items.
    is_brief: bool,
}

impl Outline {
    /// `round` has the updates of all batches.
    pub(super) fn new(
        mut items: Vec<AlertItem>,
        round: &[KeyUpdate],
        host: &str,
        now: HostTime,
    ) -> Self {
        // A page that stands alone must not follow the warnings of another page's group.
        items.sort_by_key(|item| {
            let is_alone = item.background == Background::default();
            (Reverse(item.severity), !is_alone, item.event)
        });

        let mut outline = Self {
            sections: Vec::new(),
            host: host.to_owned(),
        };
        for (place, item) in items.into_iter().enumerate() {
            let is_brief = place >= DESCRIBED_MAX;
            outline.add(Entry { item, is_brief }, round, now);
        }
        outline
    }

    /// Returns the outline of one item, without any line above it.
    pub(super) fn of_only(&self, item: AlertItem) -> Self {
        let is_brief = false;
        let group = Group {
            heading: None,
            entries: vec![Entry { item, is_brief }],
        };
        let section = Section {
            outage: None,
            line: None,
            groups: vec![group],
        };
        Self {
            sections: vec![section],
            host: self.host.clone(),
        }
    }

    fn add(&mut self, entry: Entry, round: &[KeyUpdate], now: HostTime) {
        let background = &entry.item.background;
        let outage = background.short_outage;
        let mut same_outage = self.sections.iter_mut().filter(|it| it.outage == outage);
        if let Some(cause) = &background.cause
            && let Some(group) = same_outage.find_map(|section| section.group_for(cause))
        {
            return group.entries.push(entry);
        }

        let group = Group {
            heading: Heading::if_shared(background, round),
            entries: vec![entry],
        };
        let has_outage = |it: &&mut Section| outage.is_some() && it.outage == outage;
        match self.sections.iter_mut().find(has_outage) {
            Some(section) => section.groups.push(group),
            None => self.sections.push(Section {
                outage,
                line: outage.map(|outage| describe_outage(outage, &self.host, now)),
                groups: vec![group],
            }),
        }
    }

    /// Names only the gravest groups and items, so that the severity is true of each name.
    pub(super) fn subject(&self) -> String {
        let severity = gravest(self.sections.iter().flat_map(Section::items));

        // A shared cause says more than any one job.
        let mut sections = Vec::from_iter(&self.sections);
        sections.sort_by_key(|section| !section.has_first_line());

        let mut names = Vec::new();
        let mut more = 0;
        for section in sections {
            let mut outage = section.line.as_ref();
            for group in &section.groups {
                let count = group.items().filter(|it| it.severity == severity).count();
                if count == 0 || names.len() == SUBJECT_NAMES_MAX {
                    more += count;
                    continue;
                }

                let name = group.name(&self.host);
                names.push(match outage.take() {
                    Some(outage) => format!("{outage}; {name}"),
                    None => name,
                });
            }
        }
        if more > 0 {
            names.push(format!("and {more} more"));
        }
        format!("dblock: {}: {}", severity.label(), names.join(", "))
    }

    /// Blank lines separate the sections, so it is clear how far a first line reaches.
    pub(super) fn text(&self, detail: Detail, screen: Option<Screen>) -> String {
        let mut text = String::new();
        let mut was_title = false;
        for section in &self.sections {
            let is_title = section.is_only_a_title();
            let continues_list = was_title && is_title;
            if !text.is_empty() && !continues_list {
                text += "\n";
            }
            text += &section.text(&self.host, detail, screen);
            was_title = is_title;
        }
        text
    }
}

impl Section {
    fn items(&self) -> impl Iterator<Item = &AlertItem> {
        self.groups.iter().flat_map(Group::items)
    }

    fn group_for(&mut self, cause: &SharedCause) -> Option<&mut Group> {
        self.groups
            .iter_mut()
            .find(|group| group.heading.as_ref().is_some_and(|it| it.cause == *cause))
    }

    fn has_first_line(&self) -> bool {
        self.line.is_some() || self.groups[0].heading.is_some()
    }

    fn is_only_a_title(&self) -> bool {
        !self.has_first_line() && self.groups[0].entries[0].is_brief
    }

    fn text(&self, host: &str, detail: Detail, screen: Option<Screen>) -> String {
        let mut text = String::new();
        if let Some(line) = &self.line {
            let line = with_critical_jobs(line, self.items(), host);
            text += &render_line(gravest(self.items()), &line, screen);
        }
        for group in &self.groups {
            text += &group.text(host, detail, screen);
        }
        text
    }
}

impl Group {
    fn items(&self) -> impl Iterator<Item = &AlertItem> {
        self.entries.iter().map(|entry| &entry.item)
    }

    fn name(&self, host: &str) -> String {
        match &self.heading {
            Some(heading) => with_critical_jobs(&heading.line(), self.items(), host),
            None => self.entries[0].item.title(host),
        }
    }

    fn text(&self, host: &str, detail: Detail, screen: Option<Screen>) -> String {
        let mut text = String::new();
        if let Some(heading) = &self.heading {
            let mut line = self.name(host);
            let here = BTreeSet::from_iter(self.items().map(|item| &item.key)).len();
            if here < heading.jobs {
                line += &format!("; this message is about {here} of them");
            }
            text += &render_line(gravest(self.items()), &line, screen);
        }

        for Entry { item, is_brief } in &self.entries {
            if *is_brief {
                text += &render_line(item.severity, &item.title(host), screen);
            } else {
                text += &item.text(detail, screen);
            }
        }
        text
    }
}

impl Heading {
    fn if_shared(background: &Background, round: &[KeyUpdate]) -> Option<Self> {
        let cause = background.cause.clone()?;
        let is_affected = |update: &&KeyUpdate| {
            let mut notifications = update.notifications.iter();
            notifications.any(|it| it.background() == Some(background))
        };

        let jobs = round.iter().filter(is_affected).count();
        if jobs < 2 {
            return None;
        }
        Some(Self { cause, jobs })
    }

    /// It leaves out the reason of a block, because no subject has free text.
    fn line(&self) -> String {
        let jobs = self.jobs;
        match &self.cause {
            SharedCause::CutOff { host } => format!("runs of {jobs} jobs were cut off on {host}"),
            SharedCause::Block { by, .. } => {
                format!("{jobs} jobs are held up by a block that {by} has set")
            }
            SharedCause::EndedBlock => {
                format!("{jobs} jobs were held up by a block that has ended")
            }
            SharedCause::Outage { description } => {
                format!("{description}, which held up {jobs} jobs")
            }
        }
    }
}

/// This is a fact about one host, and no verdict on the store.
fn describe_outage(outage: ShortOutage, host: &str, now: HostTime) -> String {
    let [first, last] = [outage.first, outage.last].map(|at| format_time_with_zone(at, now));
    if outage.first == outage.last {
        format!("the store was unavailable to {host} at {first}")
    } else {
        format!("the store was unavailable to {host} from {first} to {last}")
    }
}

fn gravest<'a>(items: impl Iterator<Item = &'a AlertItem>) -> AlertSeverity {
    let severities = items.map(|item| item.severity);
    severities.max().unwrap_or(AlertSeverity::Info)
}

fn with_critical_jobs<'a>(
    line: &str,
    items: impl Iterator<Item = &'a AlertItem>,
    host: &str,
) -> String {
    let critical: Vec<_> = items
        .filter(|item| item.severity == AlertSeverity::Critical)
        .map(|item| item.title(host))
        .collect();
    if critical.is_empty() {
        return line.to_owned();
    }
    format!("{line} ({})", list_first_names(&critical))
}

fn render_line(severity: AlertSeverity, line: &str, screen: Option<Screen>) -> String {
    render_remark(&format!("{}: {line}", severity.label()), None, screen)
}
