//! The card, or detail view, of a key: its holders, waiters, runs and diagnosis.

use std::fmt::Display;

use crate::health::suggestions::{Remedy, remedy_for_key, remedy_for_row};
use crate::health::{Diagnosis, Facts, NextStep, Overview, mismatch};
use crate::lock::{Ending, Entry, Holder, Key, Kind, SHARED_SLOT_COUNT, State};
use crate::masking::shown_command;
use crate::output::screen::{Screen, Tone, max_width, quote_output_line, shortened, wrapped};
use crate::output::sentences::{
    describe_restart, format_end_time, format_frequency, format_missed_times, user_at_host,
};
use crate::output::text::{format_duration, format_time_with_zone, sanitize};
use crate::records::{Job, Mark, MarkKind};
use crate::system::moment::HostTime;
use crate::views::endings::{outcome_label, reason_without_key, stop_remark};
use crate::views::job_output::{LAST_LINES, last_lines};

/// The column in which values start.
pub(crate) const INDENT: usize = 12;

/// How many lines of a screen one line of a job's output may fill below a diagnosis.
const QUOTE_HEIGHT: usize = 3;

/// Returns the full card. `similar` is the suggestion for a key that was never seen.
pub(crate) fn render_card(
    key: &Key,
    overview: &Overview,
    similar: Option<&str>,
    screen: Option<Screen>,
) -> String {
    let facts = overview.facts(key);
    let diagnosis = overview.diagnoses.get(key);
    let mut card = Card::new(key, diagnosis, screen);

    let is_known =
        overview.keys().contains(key) || !overview.marks.is_empty() || overview.unread.is_some();
    if facts.rows.is_empty() {
        if diagnosis.is_some() {
            card.add_field("lock", "free");
        } else if is_known {
            card.add_line(&format!("{key}: free"));
        } else if let Some(similar) = similar {
            card.add_line(&format!(
                "{key}: dblock has never seen this key; did you mean {similar}?"
            ));
        } else {
            card.add_line(&format!("{key}: dblock has never seen this key"));
        }
    }

    // A single command at the end would seem to belong to the last slot.
    let is_held_slot = |row: &Holder| row.state == State::Held && row.slots > 1 && !row.is_shared();
    let has_command_for_each = facts.rows.len() > 1 && facts.rows.iter().any(is_held_slot);
    for row in facts.rows {
        card.add_lock(row, overview);
        if has_command_for_each
            && diagnosis.is_none()
            && let Some(remedy) = remedy_for_row(facts, row)
        {
            card.add_remedy(&remedy);
        }
    }

    card.add_service(facts, diagnosis);
    card.add_queue(facts, overview.skips.get(key));
    card.add_runs(facts, overview.outputs.get(key));
    for mark in &overview.marks {
        card.add_once_or_order_mark(mark, overview.now);
    }
    if let Some(unread) = &overview.unread {
        card.add_field("not shown", unread);
    }

    if let Some(diagnosis) = diagnosis {
        card.add_steps(diagnosis);
    } else if !has_command_for_each && let Some(remedy) = remedy_for_key(facts) {
        card.add_remedy(&remedy);
    }
    card.text
}

/// Returns each diagnosis with its steps, after a blank line.
pub(crate) fn short_cards(overview: &Overview, screen: Option<Screen>) -> String {
    let mut text = String::new();
    for (key, diagnosis) in overview.troubles() {
        let output = overview.output_for(key, diagnosis);
        text += "\n";
        text += &diagnosis_paragraph(key, diagnosis, output, screen);
    }
    text
}

/// Returns each diagnosis without its steps.
pub(super) fn diagnosis_titles(overview: &Overview, screen: Option<Screen>) -> String {
    overview
        .troubles()
        .into_iter()
        .map(|(key, diagnosis)| Card::new(key, Some(diagnosis), screen).text)
        .collect()
}

/// Returns a sentence that is no diagnosis, with its next step, in the same layout.
pub(crate) fn render_remark(sentence: &str, step: Option<&str>, screen: Option<Screen>) -> String {
    let mut card = Card::new(&"", None, screen);
    card.add_line(sentence);
    if let Some(step) = step {
        card.add_field("do now", step);
    }
    card.text
}

/// Returns the steps of a diagnosis below another sentence than its own.
pub(crate) fn render_restated(
    sentence: &str,
    diagnosis: &Diagnosis,
    screen: Option<Screen>,
) -> String {
    let mut card = Card::new(&"", None, screen);
    card.add_line(sentence);
    card.add_steps(diagnosis);
    card.text
}

/// Returns a diagnosis with its steps, and with the last line of the job's `output`. Every command
/// that shows a diagnosis as text uses this layout.
pub(crate) fn diagnosis_paragraph(
    key: &dyn Display,
    diagnosis: &Diagnosis,
    output: Option<&String>,
    screen: Option<Screen>,
) -> String {
    diagnosis_paragraph_with_facts(&[], key, diagnosis, &last_lines(output, 1), screen)
}

/// Like [`diagnosis_paragraph`], with any `quoted` lines, and labelled `facts` before the steps.
pub(crate) fn diagnosis_paragraph_with_facts(
    facts: &[(&str, String)],
    key: &dyn Display,
    diagnosis: &Diagnosis,
    quoted: &[String],
    screen: Option<Screen>,
) -> String {
    let mut card = Card::new(key, Some(diagnosis), screen);
    let room = max_width(screen)
        .saturating_sub(INDENT)
        .saturating_mul(QUOTE_HEIGHT);
    for line in quoted {
        card.text += &quote_output_line(&shortened(line, room), INDENT, screen);
    }

    for (label, value) in facts {
        card.add_verbatim(label, value);
    }
    card.add_steps(diagnosis);
    card.text
}

/// A title and labelled values, wrapped to the screen.
struct Card {
    text: String,
    screen: Option<Screen>,
}

impl Card {
    /// Starts a card. A diagnosis becomes its title.
    fn new(key: &dyn Display, diagnosis: Option<&Diagnosis>, screen: Option<Screen>) -> Self {
        let mut card = Self {
            text: String::new(),
            screen,
        };
        if let Some(Diagnosis { kind, headline, .. }) = diagnosis {
            let name = format!("{key}: {kind}.");
            let (first, rest) = headline.split_at_checked(1).unwrap_or(("", headline));
            card.add_line(&format!("{name} {}{rest}", first.to_uppercase()));
            let painted = Tone::Bad.paint(&name, screen);
            card.text = card.text.replacen(&name, &painted, 1);
        }
        card
    }

    fn add_line(&mut self, line: &str) {
        let lines = wrapped(&sanitize(line), max_width(self.screen), INDENT);
        self.text += &(lines.join("\n") + "\n");
    }

    /// Adds a value without wrapping it, so that it can be copied.
    fn add_verbatim(&mut self, label: &str, value: &str) {
        self.text += &format!("  {label:<9} {}\n", sanitize(value));
    }

    fn add_field(&mut self, label: &str, value: &str) {
        self.add_line(&format!("  {label:<9} {value}"));
    }

    fn add_remedy(&mut self, remedy: &Remedy) {
        self.add_verbatim("to end it", &remedy.command);
        self.add_field("", &remedy.effect);
    }

    fn add_steps(&mut self, diagnosis: &Diagnosis) {
        self.add_step("do now", &diagnosis.step, diagnosis.effect.as_deref());
        for next in &diagnosis.follow_ups {
            self.add_step(next.label, &next.step, next.effect.as_deref());
        }
    }

    fn add_step(&mut self, label: &str, step: &NextStep, effect: Option<&str>) {
        match step {
            NextStep::Command(command) => self.add_verbatim(label, command),
            NextStep::Sentence(sentence) => self.add_field(label, sentence),
        }
        if let Some(effect) = effect {
            self.add_field("", effect);
        }
    }

    fn add_lock(&mut self, row: &Holder, overview: &Overview) {
        let key = &row.grant.key;
        let headline = headline(row, overview);
        let slot = match row.slots {
            0 | 1 => String::new(),
            SHARED_SLOT_COUNT => " (shared)".to_owned(),
            slots => format!(" (slot {}, one of {slots})", row.grant.slot),
        };

        if !overview.diagnoses.contains_key(key) {
            self.add_line(&format!("{key}{slot}: {headline}"));
        } else if row.state.is_live()
            && let Some(at) = row.acquired_at
        {
            let since = format_time_with_zone(at, overview.now);
            self.add_field(
                "holder",
                &format!("{} since {since}{slot}", describe_holder(row)),
            );
        } else {
            self.add_field("lock", &format!("{headline}{slot}"));
        }

        if row.state.is_live() {
            let ago = format_duration(row.time_since_renewal());
            let left = format_duration(row.remaining);
            let times = format!("{ago} ago; the lease has {left} left");
            match row.renewals {
                0 => self.add_field("alive", &format!("granted {times}")),
                _ => self.add_field("alive", &format!("renewed {times}")),
            }
        }

        if !row.claimant.command.is_empty() {
            self.add_verbatim("command", &shown_command(&row.claimant.command));
        }
        if let Some(note) = &row.claimant.note {
            self.add_field("note", note);
        }
        if let Some(revocation) = &row.revocation {
            self.add_field("revoked", &revocation.to_string());
        }
    }

    /// Says whether a service is up.
    fn add_service(&mut self, facts: Facts<'_>, diagnosis: Option<&Diagnosis>) {
        let Some(service) = facts.service else {
            return;
        };

        let state = if service.is_up(facts.rows) {
            "up".to_owned()
        } else if service.is_running(facts.rows) {
            "starting; considered up once it has run for a minute".to_owned()
        } else if diagnosis.is_some_and(|diagnosis| facts.is_about_downtime(diagnosis)) {
            // The diagnosis says since when.
            "down".to_owned()
        } else {
            format!("not up since {}", facts.format_time(service.down_since()))
        };
        self.add_field("service", &state);
    }

    /// Adds what the key remembers of `--once` or `--order`.
    fn add_once_or_order_mark(&mut self, mark: &Mark, now: HostTime) {
        let host = &mark.setter.host;
        let run = match mark.set_at {
            Some(at) => format!("at {} on {host}", format_time_with_zone(at, now)),
            None => format!("on {host}"),
        };

        match mark.kind {
            MarkKind::Done => {
                self.add_field("--once", &format!("done {run}; the job will not run again"))
            }
            MarkKind::Started(number) => {
                let text = format!("run {number} started {run}; lower numbers will not run");
                self.add_field("--order", &text);
            }
        }
    }

    /// Adds the waiters and the number of skipped attempts.
    fn add_queue(&mut self, facts: Facts<'_>, skipped: Option<&u64>) {
        const WAITERS_NAMED_MAX: usize = 3;

        let names = facts
            .waiters
            .iter()
            .take(WAITERS_NAMED_MAX)
            .map(|waiter| {
                let waiting = format_duration(waiter.waiting);
                format!("{}@{} for {waiting}", waiter.user, waiter.host)
            })
            .collect::<Vec<_>>()
            .join(", ");
        match facts.waiters.len() {
            0 => {}
            1..=WAITERS_NAMED_MAX => self.add_field("waiting", &names),
            count => self.add_field(
                "waiting",
                &format!("{names} and {} more", count - WAITERS_NAMED_MAX),
            ),
        }

        match skipped {
            None | Some(0) => {}
            Some(1) => self.add_field("skipped", "1 attempt since the lock was last acquired"),
            Some(count) => self.add_field(
                "skipped",
                &format!(
                    "{count} attempts since the lock was last \
                    acquired"
                ),
            ),
        }
    }

    /// Adds the last run if it failed, the last success, and the next due time.
    fn add_runs(&mut self, facts: Facts<'_>, output: Option<&String>) {
        if let Some(run) = &facts.past.last
            && !run.succeeded()
        {
            self.add_failed_run(facts, run, output);
        }
        // A service's output goes to its manager's log, and not into cron's mail.
        if facts.has_failed() && output.is_none() && !facts.is_only_a_service() {
            self.add_output_hint(facts);
        }

        if let Some((at, by_whom)) = facts.resolution() {
            let when = format_time_with_zone(at, facts.now);
            self.add_field("resolved", &format!("{when} {by_whom}"));
        }

        if let Some(run) = facts.last_success() {
            let mut text = format!(
                "{} on {}",
                format_time_with_zone(run.at, facts.now),
                run.host
            );
            if let Some(took) = run.took {
                text += &format!(", took {}", format_duration(took));
            }
            self.add_field("last ok", &text);
        }

        if let Some(schedule) = facts.schedule {
            self.add_due_times(schedule, facts);
        }
    }

    /// Adds how a run ended, and the end of its output.
    fn add_failed_run(&mut self, facts: Facts<'_>, run: &Entry, output: Option<&String>) {
        let at = match run.ended_at {
            Some(at) => format_time_with_zone(at, facts.now),
            None => "an unknown time".to_owned(),
        };
        let how = outcome_label(run);
        let host = &run.claimant.host;
        let took = format_duration(run.held);
        self.add_field(
            "last run",
            &format!("{how} at {at} on {host}, after {took}"),
        );
        if let Some(reason) = reason_without_key(run).or_else(|| stop_remark(&facts.past.details)) {
            self.add_field("", &reason);
        }

        let lines = last_lines(output, LAST_LINES);
        let earlier = output.map_or(0, |text| text.trim_end().lines().count()) - lines.len();
        if earlier > 0 {
            let history = facts.suggester.command_for_key("history", facts.key);
            let noun = if earlier == 1 { "line" } else { "lines" };
            self.add_field(
                "",
                &format!("{earlier} earlier {noun} not shown; see {history}"),
            );
        }
        for line in &lines {
            self.text += &quote_output_line(line, INDENT, self.screen);
        }
    }

    /// Says where to look for the cause of a failure whose output the store does not have.
    fn add_output_hint(&mut self, facts: Facts<'_>) {
        const PLACES: &str = "check cron's mail, the job's log or its redirected output";

        let run = match &facts.past.last {
            Some(run) if facts.past.failures > 0 => run,
            // Only a history can keep output.
            _ => {
                return self.add_field("output", &format!("{PLACES} on the host that ran the job"));
            }
        };
        if run.ending == Ending::NotStarted {
            return;
        }

        if let Some(log) = facts.log_of_failed_run() {
            return self.add_field("output", &log);
        }
        let host = &run.claimant.host;
        self.add_field("output", &format!("{PLACES} on {host}"));

        let options = &facts.past.details.options;
        let keeps_output = options.iter().any(|option| option == "--keep-output");
        // A run that never ends its lease leaves no output, whatever its options are.
        if !keeps_output && run.ending != Ending::Expired {
            self.add_field(
                "",
                "to see the end of the output here, run the job with --keep-output",
            );
        }
    }

    /// Adds the next due time, the last ones that had no run, and a suspicion of two jobs.
    fn add_due_times(&mut self, schedule: &Job, facts: Facts<'_>) {
        let now = facts.now;
        let every = format_frequency(schedule);
        let due = match schedule.overdue_by() {
            Some(late) => format!("{every}; overdue for {}", format_duration(late)),
            None => format!(
                "{}, {every}",
                format_time_with_zone(schedule.first_open_due_time(), schedule.now)
            ),
        };
        self.add_field("due", &due);
        if !schedule.options.after.is_empty() {
            self.add_field("after", &describe_leaders(schedule, facts));
        }

        let coming = schedule.next_future_due_time();
        if coming != schedule.first_open_due_time() || schedule.is_overdue() {
            self.add_field("next due", &format_time_with_zone(coming, schedule.now));
        }

        if let Some(missed) = schedule.gaps.last {
            self.add_field("missed", &format_missed_times(missed, now));
        }
        if let Some(last) = schedule.restarts().last() {
            self.add_field("restarted", &describe_restart(last, now));
        }
        if let Some(overrun) = schedule.overrun() {
            let ended = format_time_with_zone(overrun.ended, now);
            let due_times = match overrun.count {
                1 => "once".to_owned(),
                count => format!("{count} times"),
            };
            let text = format!(
                "the job became due {due_times} while an earlier run was still in progress; the \
                 last such run ended at {ended}"
            );
            self.add_field("covered", &text);
        }

        if let Some(absent) = schedule.advice().absent_preferred_host() {
            let host = &absent.host;
            let since = format_time_with_zone(absent.since, now);
            let text = format!(
                "{host} is preferred, but other hosts have run the job since {since}; check \
                 whether the preferred host is down or its name is misspelled"
            );
            self.add_field("prefer", &text);
        }
        if let Some(suspicion) = schedule.advice().suspicion() {
            let (problem, step) = mismatch::describe_suspicion(suspicion);
            self.add_field("note", &sanitize(&format!("{problem}; {step}")));
        }
    }
}

fn describe_holder(row: &Holder) -> String {
    let who = user_at_host(&row.claimant);
    match row.kind {
        Kind::Run => format!("{who} (pid {})", row.claimant.pid),
        Kind::Acquire => format!("{who} (via 'dblock acquire')"),
        Kind::Block => who,
    }
}

/// Describes a row in one sentence, without its key.
pub(crate) fn headline(row: &Holder, overview: &Overview) -> String {
    let facts = overview.facts(&row.grant.key);
    let who = describe_holder(row);
    let held = format_duration(row.held);
    let end = format_end_time(row, overview.now);
    match row.state {
        State::Held | State::Revoked => match facts.usual_duration().map(format_duration) {
            Some(usual) => format!("held for {held} by {who}; it usually takes {usual}"),
            None => format!("held for {held} by {who}"),
        },
        State::Expired => format!("expired; {who} acquired it {held} ago and stopped renewing it"),
        State::Closing => format!("closed until {end} after a run by {who}"),
        // A scheduled job's due time comes from its schedule state.
        State::Done if facts.schedule.is_some() => format!("done by {who}"),
        State::Done => format!("done by {who}; not due again until {end}"),
        State::Blocked if row.has_no_end() => format!("blocked by {who}"),
        State::Blocked if row.is_pause() => format!("paused by {who} until {end}"),
        State::Blocked => format!("blocked until {end} by {who}"),
    }
}

/// Lists the keys of a job's `--after` and, once it is due, how far they have got. When it is overdue, its
/// diagnosis says that.
fn describe_leaders(job: &Job, facts: Facts<'_>) -> String {
    let open_due_time = job
        .last_open_due_time(job.now)
        .filter(|_| !job.is_overdue());
    let describe =
        |key: &Key| match open_due_time.and_then(|due| facts.leaders.state(&job.key, key, due)) {
            Some(state) => format!("{key}, which {state}"),
            None => key.to_string(),
        };
    Vec::from_iter(job.options.after.iter().map(describe)).join("; ")
}
