//! The card of a key: all that is known of it, and what to do now.

use super::{Overview, ends_at, rhythm};
use crate::lock::{Holder, Key, Kind, Logbook, State, Waiter};
use crate::output::diagnosis::{Diagnosis, Facts, Trouble, at_host, is_command, on_key};
use crate::output::screen::{Screen, Tone, wrapped};
use crate::output::sentences::has_no_end;
use crate::output::tables::{outcome, reason};
use crate::output::text::{moment_in_zone, plain, rough};

/// The column in which values begin.
pub(super) const INDENT: usize = 12;

/// Number of lines of a failed job that leave room for the rest on one screen.
const LAST_LINES: usize = 10;

/// A title and labelled values, broken between words where the screen ends.
pub(super) struct Card {
    pub text: String,
    screen: Option<Screen>,
}

impl Card {
    pub(super) fn new(screen: Option<Screen>) -> Self {
        Self {
            text: String::new(),
            screen,
        }
    }

    fn flowed(&self, line: &str) -> String {
        let most = self.screen.map_or(usize::MAX, |screen| screen.width);
        wrapped(&plain(line), most, INDENT).join("\n") + "\n"
    }

    fn title(&mut self, name: &str, tone: Tone, rest: &str) {
        let painted = tone.paint_line(name, self.screen);
        self.text += &self
            .flowed(&format!("{name} {rest}"))
            .replacen(name, &painted, 1);
    }

    /// Adds a value in one piece, so that it can be copied.
    pub(super) fn verbatim(&mut self, label: &str, value: &str) {
        self.text += &format!("  {label:<9} {}\n", plain(value));
    }

    fn add(&mut self, label: &str, value: &str) {
        if is_command(value) {
            return self.verbatim(label, value);
        }
        self.text += &self.flowed(&format!("  {label:<9} {value}"));
    }

    pub(super) fn trouble(&mut self, key: &Key, diagnosis: &Diagnosis) {
        let mut sentence = diagnosis.headline.clone();
        if let Some(first) = sentence.get_mut(..1) {
            first.make_ascii_uppercase();
        }
        self.title(&format!("{key}: {}.", diagnosis.word), Tone::Bad, &sentence);
    }

    pub(super) fn steps(&mut self, diagnosis: &Diagnosis) {
        self.add("do now", &diagnosis.step);
        if let Some(effect) = &diagnosis.effect {
            self.add("", effect);
        }
        if let Some(command) = &diagnosis.then {
            let label = match diagnosis.word {
                Trouble::Blocked => "if so",
                _ => "run it",
            };
            self.add(label, command);
        }
    }

    fn details(&mut self, row: &Holder) {
        if row.state.is_live() {
            let (ago, left) = (rough(row.silent()), rough(row.remaining));
            let event = if row.renewals == 0 {
                "granted"
            } else {
                "renewed"
            };
            self.add(
                "alive",
                &format!("{event} {ago} ago; the lease has {left} left"),
            );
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

    fn last_runs(&mut self, facts: Facts<'_>, output: Option<&String>) {
        let when = |at| moment_in_zone(at, facts.now);
        if let Some(entry) = facts.past.last.as_ref().filter(|last| !last.succeeded()) {
            let at = entry
                .ended_at
                .map_or_else(|| "at an unknown time".to_owned(), when);
            let (how, host, took) = (outcome(entry), &entry.claimant.host, rough(entry.held));
            self.add("last run", &format!("{how}: {at} on {host}, after {took}"));
            if let Some(reason) = reason(entry) {
                self.add("", &reason);
            }
            let lines: Vec<_> = output.iter().flat_map(|text| text.lines()).collect();
            let earlier = lines.len().saturating_sub(LAST_LINES);
            if earlier > 0 {
                let history = on_key("history", facts.key);
                self.add("", &format!("{earlier} more above these lines: {history}"));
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
    }
}

/// Returns the card. `similar` is a key with nearly the same name, if this one was never seen.
#[must_use]
pub(crate) fn card(
    key: &Key,
    seen: &Overview,
    similar: Option<&str>,
    screen: Option<Screen>,
) -> String {
    let (facts, diagnosis) = (seen.facts(key), seen.diagnoses.get(key));
    let mut card = Card::new(screen);
    if let Some(diagnosis) = diagnosis {
        card.trouble(key, diagnosis);
        if facts.rows.is_empty() {
            card.add("lock", "free");
        }
    } else if facts.rows.is_empty() {
        let state = match similar {
            _ if seen.keys().contains(key) || seen.gap.is_some() => "free".to_owned(),
            Some(similar) => format!("never seen; did you mean {similar}?"),
            None => "never seen".to_owned(),
        };
        card.title(&format!("{key}:"), Tone::Good, &state);
    }
    for row in facts.rows {
        let (slot, headline) = (slot(row), headline(row, seen));
        match (diagnosis, row.acquired_at.filter(|_| row.state.is_live())) {
            (None, _) => card.title(&format!("{key}{slot}:"), Tone::Good, &headline),
            (Some(_), None) => card.add("lock", &format!("{headline}{slot}")),
            (Some(_), Some(at)) => {
                let since = moment_in_zone(at, seen.now);
                card.add("holder", &format!("{} since {since}{slot}", holder(row)));
            }
        }
        card.details(row);
    }
    if !facts.waiters.is_empty() {
        card.add("waiting", &waiting(facts.waiters));
    }
    match seen.skips.get(key) {
        None | Some(0) => {}
        Some(1) => card.add("skipped", "1 attempt since the last grant"),
        Some(count) => card.add("skipped", &format!("{count} attempts since the last grant")),
    }
    card.last_runs(facts, seen.outputs.get(key));
    if let Some(book) = facts.book {
        card.add("due", &due(book));
    }
    if let Some(gap) = &seen.gap {
        card.add("left out", gap);
    }
    if let Some(diagnosis) = diagnosis {
        card.steps(diagnosis);
    } else if let Some((command, effect)) = facts.rows.iter().find_map(|row| way_out(row, facts)) {
        card.add("to end it", &command);
        card.add("", &effect);
    }
    card.text
}

fn waiting(waiters: &[Waiter]) -> String {
    let names = waiters.iter().take(3).map(|waiter| {
        let Waiter { user, host, .. } = waiter;
        format!("{user}@{host} for {}", rough(waiter.waiting))
    });
    let names: Vec<_> = names.collect();
    match waiters.len() - names.len() {
        0 => names.join(", "),
        more => format!("{} and {more} more", names.join(", ")),
    }
}

fn due(book: &Logbook) -> String {
    let every = rhythm(book);
    match book.late() {
        Some(late) => format!("{every}; overdue for {}", rough(late)),
        None => format!("{}, {every}", moment_in_zone(book.due_at(), book.now)),
    }
}

fn slot(row: &Holder) -> String {
    match row.slots {
        0 | 1 => String::new(),
        slots => format!(" (slot {} of {slots})", row.grant.slot + 1),
    }
}

fn holder(row: &Holder) -> String {
    let who = at_host(&row.claimant);
    match row.kind {
        Kind::Run => format!("{who} (pid {})", row.claimant.pid),
        Kind::Acquire => format!("{who}, by hand"),
        Kind::Block => who,
    }
}

/// Describes a row in a sentence without the key.
pub(crate) fn headline(row: &Holder, seen: &Overview) -> String {
    let facts = seen.facts(&row.grant.key);
    let who = holder(row);
    let until = || moment_in_zone(ends_at(row, facts.now), facts.now);
    match row.state {
        State::Held | State::Revoked => {
            let usual = facts.usual().map(rough);
            let usual =
                usual.map_or_else(String::new, |usual| format!("; it usually takes {usual}"));
            format!("held for {} by {who}{usual}", rough(row.held))
        }
        State::Expired => format!(
            "expired; acquired {} ago by {who}, and no longer renewed",
            rough(row.held)
        ),
        State::Closing => format!("closed until {} after a run of {who}", until()),
        // Its logbook knows when a scheduled job is due.
        State::Done if facts.book.is_some() => {
            format!("done by {who}")
        }
        State::Done => format!("done by {who}; not due before {}", until()),
        State::Blocked if has_no_end(row) => format!("blocked by {who}"),
        State::Blocked => format!("blocked until {} by {who}", until()),
    }
}

/// Returns the command that frees a key in good health, and its effect.
fn way_out(row: &Holder, facts: Facts<'_>) -> Option<(String, String)> {
    match row.state {
        State::Held => Some(facts.force_release(row)),
        State::Blocked => Some((on_key("unblock", facts.key), facts.successor())),
        State::Expired | State::Revoked | State::Closing | State::Done => None,
    }
}
