//! The tables of `doctor` and `config show`, and cells that other tables share. Pure.

use crate::config::InForce;
use crate::lock::{Ending, Entry};
use crate::output::plain;
use crate::output::screen::{Screen, Tone, max_width, wrapped};
use crate::output::table::{column, table};
use crate::store::{Finding, JOBS, Severity};
use crate::system::signals;

/// Returns the table of `doctor`, worst findings last, and the advice for each problem.
pub(crate) fn findings(findings: &[Finding], screen: Option<Screen>) -> String {
    let columns = [
        column("RESULT", 7, 0),
        column("CHECK", 12, 0),
        column("HOST", 12, 1),
        column("SEEN", 24, 0),
    ];
    let mut sorted: Vec<_> = findings.iter().collect();
    sorted.sort_by_key(|finding| finding.severity);
    // A single host does not have to be named.
    let several = findings.windows(2).any(|two| two[0].host != two[1].host);
    let (mut rows, mut advice) = (Vec::new(), String::new());
    for finding in sorted {
        let tone = match finding.severity {
            Severity::Ok => Tone::Good,
            Severity::Warning => Tone::Odd,
            Severity::Failure => Tone::Bad,
        };
        let (result, check, why) = (finding.severity.as_str(), finding.check, &finding.why);
        let host = if several { &finding.host } else { "" };
        let seen = plain(&finding.seen);
        if check != JOBS {
            rows.push(([result, check, host, &seen].map(String::from), tone));
        }
        if finding.severity != Severity::Ok {
            let at = if host.is_empty() { "" } else { " at " };
            let remedy = Vec::from_iter(finding.remedy.lines().map(plain)).join("\n        ");
            advice += &format!("\n{result}: {check}{at}{host}\n");
            for line in [format!("  seen: {seen}"), format!("  why:  {why}")] {
                advice += &(wrapped(&line, max_width(screen), 8).join("\n") + "\n");
            }
            // Not wrapped, because it may be a command to copy.
            advice += &format!("  do:   {remedy}\n");
        }
    }
    table(&columns, rows, screen) + &advice
}

/// Returns the table of `config show`.
pub(crate) fn config_table(settings: &[InForce], screen: Option<Screen>) -> String {
    let columns = [
        column("NAME", 12, 0),
        column("VALUE", 24, 0),
        column("FROM", 24, 0),
    ];
    let cells = |row: &InForce| [&row.name, &row.value, &row.from].map(String::clone);
    let rows = settings.iter().map(|row| (cells(row), Tone::Good));
    table(&columns, rows, screen)
}

/// Returns how a lease ended, in a word or two.
pub(super) fn outcome(entry: &Entry) -> String {
    match (entry.ending, entry.status, entry.signal) {
        (Ending::Exited, Some(0), _) => "ok".to_owned(),
        (_, Some(status), _) if entry.succeeded() => format!("ok ({status})"),
        (Ending::Exited, Some(status), _) => format!("failed ({status})"),
        (Ending::Signaled | Ending::Interrupted, _, Some(signal)) => {
            format!("{} ({})", entry.ending.as_str(), signals::name(signal))
        }
        (ending, ..) => ending.as_str().to_owned(),
    }
}

/// Returns why a lease ended, without the key, which is shown next to it. The reasons are stored
/// sentences of all versions, so these phrases are part of their format.
pub(super) fn reason(entry: &Entry) -> Option<String> {
    let key = format!("\"{}\"", entry.grant.key);
    let text = entry.reason.as_ref()?;
    let text = text.replace(&format!(" under {key}"), "");
    let text = text.replace(&format!(" on {key}"), "");
    let bare = text.strip_prefix(&format!("{key} was "));
    Some(bare.unwrap_or(&text).to_owned())
}
