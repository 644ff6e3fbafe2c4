//! The tables of `doctor` and `config show`. Pure.

use std::mem;

use super::status::diagnosis_paragraph;
use crate::config::EffectiveSetting;
use crate::health::Overview;
use crate::output::sanitize;
use crate::output::screen::{Screen, Tone, max_width, width, wrapped};
use crate::output::table::{GAP, KEEP_WHOLE, column, table};
use crate::store::{Finding, JOBS_CHECK, Severity};

/// How many keys in trouble `doctor` describes.
pub(crate) const JOBS_LISTED: usize = 5;

/// Returns the table of `doctor`, worst findings last, and the advice for each problem. Warnings
/// about jobs get no table row: their diagnoses are taken from `jobs` and printed below the table.
pub(crate) fn render_findings(
    findings: &[Finding],
    jobs: &Overview,
    screen: Option<Screen>,
) -> String {
    let columns = [
        column("RESULT", 7, 0),
        column("CHECK", 12, 0),
        column("HOST", 12, 1),
        column("SEEN", KEEP_WHOLE, 0),
    ];
    let mut sorted: Vec<_> = findings.iter().collect();
    sorted.sort_by_key(|finding| finding.severity);
    // A single host does not have to be named.
    let has_several_hosts = findings.windows(2).any(|two| two[0].host != two[1].host);
    let seen_width = seen_column_width(findings, has_several_hosts, screen);

    let mut rows = Vec::new();
    let mut advice = String::new();
    let mut has_listed_jobs = false;
    for finding in sorted {
        let host = if has_several_hosts { &finding.host } else { "" };
        let is_problem = finding.severity != Severity::Ok;
        if finding.check != JOBS_CHECK {
            rows.extend(rows_for(finding, host, seen_width));
            if is_problem {
                advice += &advice_for(finding, host, screen);
            }
        } else if !is_problem {
            let note = wrapped(&format!("note: {}", finding.seen), max_width(screen), 6);
            advice += &format!("\n{}\n", note.join("\n"));
        } else if !has_listed_jobs {
            advice += &render_troubled_jobs(jobs, screen);
            has_listed_jobs = true;
        }
    }

    table(&columns, rows, screen) + &advice
}

/// Returns a row for each line of what was seen, wrapped to `seen_width`.
fn rows_for(finding: &Finding, host: &str, seen_width: usize) -> Vec<([String; 4], Tone)> {
    let tone = match finding.severity {
        Severity::Ok => Tone::Good,
        Severity::Warning => Tone::Odd,
        Severity::Failure => Tone::Bad,
    };

    // Only the first line of a finding has these.
    let mut labels = [finding.severity.as_str(), finding.check, host].map(String::from);
    let mut rows = Vec::new();
    for seen in wrapped(&sanitize(&finding.seen), seen_width, 0) {
        let [result, check, host] = mem::take(&mut labels);
        rows.push(([result, check, host, seen], tone));
    }
    rows
}

/// Returns the width that the other columns leave to SEEN.
fn seen_column_width(findings: &[Finding], shows_hosts: bool, screen: Option<Screen>) -> usize {
    let mut taken = column_width(findings, "RESULT", |finding| finding.severity.as_str())
        + column_width(findings, "CHECK", |finding| finding.check);
    if shows_hosts {
        taken += column_width(findings, "HOST", |finding| &finding.host);
    }
    max_width(screen).saturating_sub(taken).max("SEEN".len())
}

/// Returns the width of a column, with the gap after it.
fn column_width(findings: &[Finding], header: &str, cell: fn(&Finding) -> &str) -> usize {
    let widest = findings
        .iter()
        .map(|finding| width(cell(finding)))
        .fold(header.len(), usize::max);
    widest + GAP
}

/// Returns the diagnoses of the most urgent jobs, under one heading.
fn render_troubled_jobs(jobs: &Overview, screen: Option<Screen>) -> String {
    let mut text =
        format!("\nwarning: {JOBS_CHECK}\nThe locks work, but some jobs need attention.\n");
    let troubles = jobs.troubles();
    for (key, diagnosis) in troubles.iter().take(JOBS_LISTED) {
        text += &format!("\n{}", diagnosis_paragraph(key, diagnosis, None, screen));
    }
    if troubles.len() > JOBS_LISTED {
        let more = troubles.len() - JOBS_LISTED;
        text += &format!("\n{more} more not shown; run 'dblock status' to see all problems\n");
    }
    text
}

/// Returns the paragraph about a problem, after a blank line. The table has what was seen. `host` may be empty.
fn advice_for(finding: &Finding, host: &str, screen: Option<Screen>) -> String {
    let result = finding.severity.as_str();
    let at = if host.is_empty() { "" } else { " at " };
    let mut text = format!("\n{result}: {}{at}{host}\n", finding.check);

    let why = format!("  why:  {}", finding.why);
    text += &(wrapped(&why, max_width(screen), 8).join("\n") + "\n");

    // The remedy is not wrapped, because it may be a command to copy.
    let remedy = finding
        .remedy
        .lines()
        .map(sanitize)
        .collect::<Vec<_>>()
        .join("\n        ");
    text + &format!("  do:   {remedy}\n")
}

/// Returns the table of `config show`.
pub(crate) fn config_table(settings: &[EffectiveSetting], screen: Option<Screen>) -> String {
    let columns = [
        column("NAME", 12, 0),
        column("VALUE", 24, 0),
        column("FROM", 24, 0),
    ];
    let rows = settings.iter().map(|row| {
        let cells = [row.name.clone(), row.value.clone(), row.from.clone()];
        (cells, Tone::Good)
    });
    table(&columns, rows, screen)
}
