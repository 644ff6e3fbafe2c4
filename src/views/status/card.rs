//! The card, or detail view, of a key: its holders, waiters, runs and diagnosis.

use super::Overview;
use crate::health::diagnosis::{Diagnosis, Facts, Step, Trouble, on_key};
use crate::lock::{Holder, Key, Kind, SHARED, State};
use crate::output::screen::{Screen, Tone, max_width, shortened, wrapped};
use crate::output::sentences::{at_host, end_of, frequency, missed_times, successor};
use crate::output::text::{moment_in_zone, plain, rough};
use crate::records::{Mark, MarkKind};
use crate::views::tables::{outcome, reason};

/// The column in which values start.
pub(crate) const INDENT: usize = 12;

/// How many lines of a failed job's output leave room for the rest on one screen.
const LAST_LINES: usize = 10;

/// Returns the full card. `similar` is the suggestion for a key that was never seen.
pub(crate) fn card(
    key: &Key,
    seen: &Overview,
    similar: Option<&str>,
    screen: Option<Screen>,
) -> String {
    let (facts, diagnosis) = (seen.facts(key), seen.diagnoses.get(key));
    let mut card = Card::new(key, diagnosis, screen);
    let is_known = seen.keys().contains(key) || !seen.marks.is_empty() || seen.gap.is_some();
    match similar {
        _ if !facts.rows.is_empty() => {}
        _ if diagnosis.is_some() => card.add("lock", "free"),
        _ if is_known => card.line(&format!("{key}: free")),
        Some(similar) => card.line(&format!("{key}: never seen; did you mean {similar}?")),
        None => card.line(&format!("{key}: never seen")),
    }
    for row in facts.rows {
        card.lock(row, seen);
    }
    card.queue(facts, seen.skips.get(key));
    card.runs(facts, seen.outputs.get(key));
    for row in &seen.marks {
        card.mark(row, seen.now);
    }
    if let Some(gap) = &seen.gap {
        card.add("not shown", gap);
    }
    let next = successor(key, &[], facts.waiters.first());
    let way_out = facts.rows.iter().find_map(|row| match row.state {
        State::Held => Some(facts.force_release(row)),
        State::Blocked => Some((on_key("unblock", key), next.clone())),
        State::Expired | State::Revoked | State::Closing | State::Done => None,
    });
    if let Some(diagnosis) = diagnosis {
        card.steps(diagnosis);
    } else if let Some((command, effect)) = way_out {
        card.verbatim("to end it", &command);
        card.add("", &effect);
    }
    card.text
}

/// Returns each diagnosis with its steps, after a blank line.
pub(super) fn short_cards(seen: &Overview, screen: Option<Screen>) -> String {
    let cards = seen.troubles().into_iter().map(|(key, diagnosis)| {
        let output = seen.outputs.get(key);
        format!("\n{}", paragraph(key, diagnosis, output, screen))
    });
    cards.collect()
}

/// Returns a diagnosis with its steps, and with the last line of a job that is failing.
pub(crate) fn paragraph(
    key: &Key,
    diagnosis: &Diagnosis,
    output: Option<&String>,
    screen: Option<Screen>,
) -> String {
    let mut card = Card::new(key, Some(diagnosis), screen);
    if let (Trouble::Failing, Some(output)) = (diagnosis.kind, output)
        && let Some(line) = output.trim_end().lines().last()
    {
        let room = max_width(screen).saturating_sub(INDENT);
        card.verbatim("", &shortened(&plain(&format!("| {line}")), room));
    }
    card.steps(diagnosis);
    card.text
}

/// A title and labelled values, wrapped to the screen.
struct Card {
    text: String,
    screen: Option<Screen>,
}

impl Card {
    /// Starts a card. A diagnosis becomes its title.
    fn new(key: &Key, diagnosis: Option<&Diagnosis>, screen: Option<Screen>) -> Self {
        let text = String::new();
        let mut card = Self { text, screen };
        if let Some(Diagnosis { kind, headline, .. }) = diagnosis {
            let name = format!("{key}: {kind}.");
            let (first, rest) = headline.split_at_checked(1).unwrap_or(("", headline));
            card.line(&format!("{name} {}{rest}", first.to_uppercase()));
            let painted = Tone::Bad.paint(&name, screen);
            card.text = card.text.replacen(&name, &painted, 1);
        }
        card
    }

    fn line(&mut self, line: &str) {
        self.text += &(wrapped(&plain(line), max_width(self.screen), INDENT).join("\n") + "\n");
    }

    /// Adds a value without wrapping it, so that it can be copied.
    fn verbatim(&mut self, label: &str, value: &str) {
        self.text += &format!("  {label:<9} {}\n", plain(value));
    }

    fn add(&mut self, label: &str, value: &str) {
        self.line(&format!("  {label:<9} {value}"));
    }

    fn steps(&mut self, diagnosis: &Diagnosis) {
        match &diagnosis.step {
            Step::Command(command) => self.verbatim("do now", command),
            Step::Sentence(sentence) => self.add("do now", sentence),
        }
        if let Some(effect) = &diagnosis.effect {
            self.add("", effect);
        }
        for (label, command) in diagnosis.further_commands() {
            self.verbatim(label, command);
        }
    }

    fn lock(&mut self, row: &Holder, seen: &Overview) {
        let (key, headline) = (&row.grant.key, headline(row, seen));
        let slot = match row.slots {
            0 | 1 => String::new(),
            SHARED => " (shared)".to_owned(),
            slots => format!(" (slot {} of {slots})", row.grant.slot + 1),
        };
        if !seen.diagnoses.contains_key(key) {
            self.line(&format!("{key}{slot}: {headline}"));
        } else if let Some(at) = row.acquired_at.filter(|_| row.state.is_live()) {
            let since = moment_in_zone(at, seen.now);
            self.add("holder", &format!("{} since {since}{slot}", holder(row)));
        } else {
            self.add("lock", &format!("{headline}{slot}"));
        }
        if row.state.is_live() {
            let (ago, left) = (rough(row.silent()), rough(row.remaining));
            let times = format!("{ago} ago; the lease has {left} left");
            match row.renewals {
                0 => self.add("alive", &format!("granted {times}")),
                _ => self.add("alive", &format!("renewed {times}")),
            }
        }
        if !row.claimant.command.is_empty() {
            self.verbatim("command", &row.claimant.command);
        }
        if let Some(note) = &row.claimant.note {
            self.add("note", note);
        }
        if let Some(revocation) = &row.revocation {
            self.add("revoked", &revocation.to_string());
        }
    }

    /// Adds what the key remembers of `--once` or `--order`.
    fn mark(&mut self, mark: &Mark, now: i64) {
        let when = mark.set_at.map(|at| moment_in_zone(at, now) + " ");
        let run = format!("{}on {}", when.unwrap_or_default(), mark.setter.host);
        match mark.kind {
            MarkKind::Done => self.add("--once", &format!("done {run}; it does not run again")),
            MarkKind::Started(number) => {
                let text = format!("{number} started {run}; lower numbers do not run");
                self.add("--order", &text);
            }
        }
    }

    /// Adds the waiters and the number of skipped attempts.
    fn queue(&mut self, facts: Facts<'_>, skipped: Option<&u64>) {
        let first = facts.waiters.iter().take(3);
        let names =
            first.map(|one| format!("{}@{} for {}", one.user, one.host, rough(one.waiting)));
        let names = Vec::from_iter(names).join(", ");
        match facts.waiters.len() {
            0 => {}
            1..=3 => self.add("waiting", &names),
            count => self.add("waiting", &format!("{names} and {} more", count - 3)),
        }
        match skipped {
            None | Some(0) => {}
            Some(1) => self.add("skipped", "1 attempt since the last grant"),
            Some(count) => self.add("skipped", &format!("{count} attempts since the last grant")),
        }
    }

    /// Adds the last run if it failed, the last success, and the next due time.
    fn runs(&mut self, facts: Facts<'_>, output: Option<&String>) {
        let when = |at| moment_in_zone(at, facts.now);
        if let Some(entry) = facts.past.last.as_ref().filter(|last| !last.succeeded()) {
            let at = entry.ended_at.map_or("at an unknown time".to_owned(), when);
            let (how, host, took) = (outcome(entry), &entry.claimant.host, rough(entry.held));
            self.add("last run", &format!("{how}: {at} on {host}, after {took}"));
            if let Some(reason) = reason(entry) {
                self.add("", &reason);
            }
            let lines: Vec<_> = output.iter().flat_map(|text| text.lines()).collect();
            let earlier = lines.len().saturating_sub(LAST_LINES);
            if earlier > 0 {
                let history = on_key("history", facts.key);
                self.add("", &format!("{earlier} more not shown: {history}"));
            }
            for line in &lines[earlier..] {
                self.verbatim("", &format!("| {line}"));
            }
        }
        if let Some(run) = facts.success() {
            let mut text = format!("{} on {}", when(run.at), run.host);
            text.extend(run.took.map(|took| format!(", after {}", rough(took))));
            self.add("last ok", &text);
        }
        if let Some(schedule) = facts.schedule {
            let (at, every) = (
                moment_in_zone(schedule.due_at(), schedule.now),
                frequency(schedule),
            );
            match schedule.late() {
                Some(late) => self.add("due", &format!("{every}; overdue for {}", rough(late))),
                None => self.add("due", &format!("{at}, {every}")),
            }
            if let Some(missed) = schedule.missed() {
                self.add("missed", &missed_times(missed, facts.now));
            }
        }
    }
}

fn holder(row: &Holder) -> String {
    let who = at_host(&row.claimant);
    match row.kind {
        Kind::Run => format!("{who} (pid {})", row.claimant.pid),
        Kind::Acquire => format!("{who}, with 'dblock acquire'"),
        Kind::Block => who,
    }
}

/// Describes a row in one sentence, without its key.
pub(crate) fn headline(row: &Holder, seen: &Overview) -> String {
    let facts = seen.facts(&row.grant.key);
    let (who, held, end) = (holder(row), rough(row.held), end_of(row, seen.now));
    match row.state {
        State::Held | State::Revoked => match facts.usual().map(rough) {
            Some(usual) => format!("held for {held} by {who}; it usually takes {usual}"),
            None => format!("held for {held} by {who}"),
        },
        State::Expired => format!("expired; acquired {held} ago by {who}, and no longer renewed"),
        State::Closing => format!("closed until {end} after a run by {who}"),
        // A scheduled job's due time comes from its schedule state.
        State::Done if facts.schedule.is_some() => format!("done by {who}"),
        State::Done => format!("done by {who}; not due before {end}"),
        State::Blocked if row.has_no_end() => format!("blocked by {who}"),
        State::Blocked => format!("blocked until {end} by {who}"),
    }
}
