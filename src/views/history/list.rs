//! The tables and lines of `dblock history`.

use super::timeline::Glyph;
use crate::health::Overview;
use crate::lock::{Cause, Claimant, Ending, Entry, Key, Kind, Skips, State};
use crate::masking::shown_command;
use crate::output::screen::{Screen, Tone, max_width, quote_output_line, width, wrapped};
use crate::output::sentences::{note_suffix, user_at_host};
use crate::output::table::{KEEP_WHOLE, column, table};
use crate::output::text::{
    format_date_and_time, format_duration, format_full_time, format_time, sanitize,
};
use crate::store::RunContext;
use crate::system::clock;
use crate::system::moment::HostTime;
use crate::views::endings::{outcome_label, reason_without_key, restart_remark, stop_remark};
use crate::views::json::Details;
use crate::views::status::{describe_last_success, headline};

/// Returns the table of `history`.
pub(crate) fn history_table(entries: &[Entry], screen: Option<Screen>) -> String {
    let mut table = HistoryTable::new(screen);
    table.widen_columns(entries);
    table.render_page(entries, &Details::default()) + table.closing_text()
}

/// The table of `history`, a page at a time. Pages line up if all were measured first.
pub(crate) struct HistoryTable {
    screen: Option<Screen>,
    now: HostTime,
    /// The widest cell of each column.
    widest: [String; 9],
    begun: bool,
}

impl HistoryTable {
    const SLOT_COLUMN: usize = 2;
    const NOTE_COLUMN: usize = 8;
    /// Lines of output that a terminal shows for each failure but the latest.
    const EARLIER_LINES: usize = 3;

    pub(crate) fn new(screen: Option<Screen>) -> Self {
        Self {
            screen,
            now: clock::host_time(),
            widest: Default::default(),
            begun: false,
        }
    }

    fn cells(&self, entry: &Entry) -> [String; 9] {
        let has_slots = entry.grant.slot > 0 || !self.widest[Self::SLOT_COLUMN].is_empty();
        let slot = if !has_slots {
            String::new()
        } else if entry.grant.is_shared() {
            "shared".to_owned()
        } else {
            entry.grant.slot.to_string()
        };
        let ended = match entry.ended_at {
            Some(at) => format_time(at, self.now),
            None => "?".to_owned(),
        };

        [
            ended,
            entry.grant.key.to_string(),
            slot,
            self.holder_cell(entry),
            entry.waited.map_or_else(|| "?".to_owned(), format_duration),
            format_duration(entry.held),
            outcome_label(entry),
            command_cell(entry.kind, &entry.claimant),
            self.note_cell(entry),
        ]
    }

    fn note_cell(&self, entry: &Entry) -> String {
        let note = reason_or_note(entry).unwrap_or_default();
        // A terminal names the person below the row, together with the due time.
        if self.screen.is_some() && entry.by_hand_note() == Some(&note) {
            return String::new();
        }
        note
    }

    /// Returns the holder. If that is too long for the screen, the user goes first, and then the
    /// domain, because the host and the pid are what leads to a process.
    fn holder_cell(&self, entry: &Entry) -> String {
        let room = max_width(self.screen) / 8 * 3;
        let whole = format_holder(entry.kind, &entry.claimant);
        if width(&whole) <= room {
            return whole;
        }

        let host = sanitize(&entry.claimant.host);
        let pid = match entry.kind {
            Kind::Run => format!(":{}", entry.claimant.pid),
            Kind::Acquire | Kind::Block => String::new(),
        };
        match host.split_once('.') {
            Some((name, _domain)) if width(&host) + pid.len() > room => format!("{name}{pid}"),
            _ => host + &pid,
        }
    }

    /// Widens the columns to fit these entries.
    pub(crate) fn widen_columns(&mut self, entries: &[Entry]) {
        let mut widths = self.widest.each_ref().map(|cell| width(cell));
        for entry in entries {
            for (column, cell) in self
                .cells(entry)
                .iter()
                .map(|cell| sanitize(cell))
                .enumerate()
            {
                if width(&cell) > widths[column] {
                    widths[column] = width(&cell);
                    self.widest[column] = cell;
                }
            }
        }
    }

    /// Returns the next rows, each with the output of its job below it.
    pub(crate) fn render_page(&mut self, entries: &[Entry], details: &Details) -> String {
        let outputs = &details.outputs;
        let columns = [
            column("ENDED", 16, 0).with_zone_in_header(self.now),
            column("KEY", 12, 0),
            column("SLOT", 4, 5),
            column("HOLDER", KEEP_WHOLE, 2),
            column("WAITED", 6, 6),
            column("HELD", 6, 0),
            column("OUTCOME", 10, 0).painted(),
            column("COMMAND", 16, 3),
            column("NOTE", 16, 4),
        ];
        // This row only sets the widths.
        let ruler = (self.widest.clone(), Tone::Good);
        let rows = entries
            .iter()
            .map(|entry| self.row(entry, details))
            .chain([ruler]);
        let laid_out = table(&columns, rows, self.screen);

        let mut lines = laid_out.split_inclusive('\n');
        let header = lines.next().unwrap_or_default();
        let mut text = String::new();
        if !self.begun && !entries.is_empty() {
            text += header;
            self.begun = true;
        }

        let latest = entries
            .iter()
            .rfind(|entry| outputs.contains_key(&entry.grant));
        for (entry, line) in entries.iter().zip(lines) {
            text += line;
            if self.screen.is_some() {
                let remarks = person_and_due_time(entry, details)
                    .into_iter()
                    .chain(event_remarks(entry, details))
                    .chain(operator_and_reason(entry));
                for event in remarks {
                    let parts =
                        wrapped(&sanitize(&format!("  {event}")), max_width(self.screen), 2);
                    text += &(parts.join("\n") + "\n");
                }
            }
            if let Some(output) = outputs.get(&entry.grant) {
                text += &self.quote_output(output, Some(entry) == latest);
            }
        }
        text
    }

    fn row(&self, entry: &Entry, details: &Details) -> ([String; 9], Tone) {
        let mut cells = self.cells(entry);
        // A script expects one line for each entry, so its events go into the last column. A narrow
        // screen has no such column, so a terminal shows them below the row.
        if self.screen.is_none() {
            // A reason takes the place of any other note, but must not hide who started the run.
            let person = entry.by_hand_note().filter(|_| entry.reason.is_some());
            let notes = reason_or_note(entry)
                .into_iter()
                .chain(person.map(str::to_owned))
                .chain(event_remarks(entry, details));
            cells[Self::NOTE_COLUMN] = notes.collect::<Vec<_>>().join("; ");
        }
        (cells, Glyph::from_entry(entry).style().tone)
    }

    /// Returns the output of a job. On a terminal, only the latest output is shown in full, and
    /// earlier ones are cut to their last lines.
    fn quote_output(&self, output: &str, is_latest: bool) -> String {
        let is_whole = is_latest || self.screen.is_none();
        let surplus = output.lines().count().saturating_sub(Self::EARLIER_LINES);
        let omitted = if is_whole { 0 } else { surplus };

        let mut text = String::new();
        if omitted > 0 {
            text += &quote_output_line("…", 2, self.screen);
        }
        for line in output.lines().skip(omitted) {
            text += &quote_output_line(line, 2, self.screen);
        }
        text
    }

    /// Returns the text after the last page.
    pub(crate) fn closing_text(self) -> &'static str {
        if self.begun { "" } else { "no history found\n" }
    }
}

/// Says who started a run by hand, and for which due time.
fn person_and_due_time(entry: &Entry, details: &Details) -> Option<String> {
    let note = entry.by_hand_note()?;
    let context = details.contexts.get(&entry.grant);
    Some(match context.and_then(RunContext::due_time) {
        Some(due) => format!("{note}, for the run due at {}", format_date_and_time(due)),
        None => note.to_owned(),
    })
}

/// Says who has given a command, and why. A narrow screen has no room for that in the row.
fn operator_and_reason(entry: &Entry) -> Option<String> {
    // Such an entry is the run's own, and has the operator in its reason.
    if entry.ending == Ending::Revoked {
        return reason_without_key(entry);
    }

    let who = user_at_host(&entry.claimant);
    if let Some(why) = entry.resolution_reason() {
        return Some(format!("by {who}: {why}"));
    }

    // A bare "unblocked" or "retired" is already in the row.
    let repeats_the_row =
        entry.reason == Some(outcome_label(entry)) && entry.claimant.note.is_none();
    if repeats_the_row || !entry.is_by_operator() {
        return None;
    }

    let reason = entry.reason.as_ref()?;
    Some(format!("{reason} by {who}{}", note_suffix(&entry.claimant)))
}

/// Returns what has happened to a run that its entry does not show.
fn event_remarks(entry: &Entry, details: &Details) -> impl Iterator<Item = String> {
    let context = details.contexts.get(&entry.grant);
    let restarted = context.and_then(|context| restart_remark(&context.details));
    let stopped = context.and_then(|context| stop_remark(&context.details));
    restarted.into_iter().chain(stopped)
}

pub(super) fn command_cell(kind: Kind, who: &Claimant) -> String {
    match kind {
        Kind::Run => shown_command(&who.command),
        Kind::Acquire => "(dblock acquire)".to_owned(),
        Kind::Block => String::new(),
    }
}

/// Returns the table of `history --skips`.
pub(crate) fn skips_table(skips: &[Skips], screen: Option<Screen>) -> String {
    if skips.is_empty() {
        return "nothing was skipped\n".to_owned();
    }

    let now = clock::host_time();
    let columns = [
        column("HOUR", 16, 0).with_zone_in_header(now),
        column("KEY", 12, 0),
        column("SKIPPED", 7, 0),
        column("BECAUSE", 9, 1),
        column("LAST", 16, 2),
    ];
    let rows = skips.iter().map(|hour| {
        let cells = [
            format_time(hour.hour, now),
            hour.key.to_string(),
            hour.count.to_string(),
            cause_text(hour.cause).to_owned(),
            format_time(hour.last_at, now),
        ];
        (cells, Tone::Good)
    });
    table(&columns, rows, screen)
}

/// Returns the cause of a skip in words.
pub(super) fn cause_text(cause: Cause) -> &'static str {
    match cause {
        Cause::Held => "held",
        Cause::Closing => "kept closed",
        Cause::Done => "already done",
        Cause::Blocked => "blocked",
    }
}

/// Returns a line of `history --follow`.
pub(crate) fn history_line(entry: &Entry) -> String {
    let note = match reason_or_note(entry) {
        Some(note) => format!(" ({note})"),
        None => String::new(),
    };
    let line = format!(
        "{} \"{}\" ({}): {} after {}{note}",
        format_full_time(entry.ended_at),
        entry.grant.key,
        format_holder(entry.kind, &entry.claimant),
        outcome_label(entry),
        format_duration(entry.held),
    );
    sanitize(&line) + "\n"
}

/// Returns why the lease ended, or else the holder's note.
pub(super) fn reason_or_note(entry: &Entry) -> Option<String> {
    match reason_without_key(entry) {
        Some(what) if entry.kind == Kind::Block => Some(what + &note_suffix(&entry.claimant)),
        Some(reason) => Some(reason),
        None => entry.claimant.note.clone(),
    }
}

/// Describes what keeps a key busy now, and how many attempts were skipped since its
/// last grant. Returns `None` if there is nothing to report.
pub(crate) fn describe_current_state(key: &Key, overview: &Overview) -> Option<String> {
    let rows = overview.rows.iter().filter(|row| row.grant.key == *key);
    let more = rows.clone().count().saturating_sub(1);
    let skipped = overview.skips.get(key).copied().unwrap_or(0);

    let main_row = rows.max_by_key(|row| (row.state == State::Blocked, row.held));
    let mut text = match main_row {
        Some(row) if row.state == State::Blocked => {
            headline(row, overview) + &note_suffix(&row.claimant)
        }
        Some(row) => headline(row, overview),
        None => {
            let overdue = overview
                .schedules
                .iter()
                .find(|schedule| schedule.key == *key)
                .filter(|schedule| schedule.is_overdue());
            match overdue {
                Some(schedule) => {
                    format!("overdue; {}", describe_last_success(schedule, overview.now))
                }
                None if skipped == 0 => return None,
                None => "free".to_owned(),
            }
        }
    };

    if more > 0 {
        text += &format!("; other leases on this key: {more}");
    }
    match skipped {
        0 => {}
        1 => text += "; 1 attempt skipped since the lock was last acquired",
        many => text += &format!("; {many} attempts skipped since the lock was last acquired"),
    }
    Some(sanitize(&text))
}

/// Returns a holder as `user@host:pid`.
pub(super) fn format_holder(kind: Kind, who: &Claimant) -> String {
    sanitize(&match kind {
        Kind::Run => format!("{}:{}", user_at_host(who), who.pid),
        // The process that took the lease exited long ago, so its pid is left out.
        Kind::Acquire | Kind::Block => user_at_host(who),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::views::history::timeline::tests::entry;

    #[test]
    fn at_80_columns_the_host_and_the_pid_are_whole() {
        let mut run = entry(
            "nightly-report-5a19",
            "web-1.example.com",
            0,
            6000,
            Ending::Exited,
        );
        run.claimant.user = "www-data".to_owned();
        run.claimant.pid = 4_194_301;
        run.claimant.command = "/opt/application/bin/report --all --format csv".to_owned();
        let screen = Screen {
            width: 80,
            height: 24,
            color: false,
        };

        let mut in_the_cloud = run.clone();
        in_the_cloud.claimant.host = "ip-10-20-30-40.eu-central-1.compute.internal".to_owned();

        let text = history_table(&[run, in_the_cloud], Some(screen));

        assert!(text.contains(" web-1.example.com:4194301 "), "{text}");
        assert!(text.contains(" ip-10-20-30-40:4194301 "), "{text}");
    }

    #[test]
    fn at_80_columns_a_stopped_run_shows_who_has_stopped_it_and_why() {
        let mut run = entry("nightly-report", "web-1", 0, 6000, Ending::Revoked);
        run.reason = Some("\"nightly-report\" was revoked by ops@desk-7: hangs on NFS".to_owned());
        let screen = Screen {
            width: 80,
            height: 24,
            color: false,
        };

        let text = history_table(&[run], Some(screen));

        assert!(
            text.ends_with("\n  revoked by ops@desk-7: hangs on NFS\n"),
            "{text}"
        );
    }

    #[test]
    fn a_narrow_screen_still_ends_with_the_newest_entry() {
        let keys = ["an old and rather long key", "new"];
        let entries = keys.map(|key| entry(key, "h", 0, 6_000_000, Ending::NotStarted));
        for width in 30..50 {
            let screen = Screen {
                width,
                height: 24,
                color: false,
            };
            let text = history_table(&entries, Some(screen));
            let newest = text.lines().nth(2).expect("a header and two rows");
            assert!(newest.contains("new"), "{text}");
        }
    }
}
