//! The README's picture of `dblock status`. `BLESS=1 tests/run picture` draws it again.

use std::fmt::Write as _;

use crate::generated::{check, root};
use crate::recipes::morning::Morning;
use crate::support::host_names::may_name_hosts;

/// The sizes in the picture, in pixels.
const WIDTH: usize = 1220;
const MARGIN: usize = 20;
const LINE_HEIGHT: usize = 20;

/// Returns what a terminal shows on the morning after a report has failed.
fn status_after_a_failure() -> String {
    let morning = Morning::after_a_failure();
    let status = morning.in_terminal("dblock status");
    let status = status.env("TERM", "xterm").env_remove("NO_COLOR");
    status.run().code(0).text().replace('\r', "")
}

/// Draws a terminal's text. Whatever has a colour in this one is trouble.
fn drawn(text: &str) -> String {
    let height = text.lines().count() * LINE_HEIGHT + 2 * MARGIN - LINE_HEIGHT / 4;
    let mut picture = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{WIDTH}\" height=\"{height}\" \
         font-family=\"ui-monospace, Menlo, Consolas, 'DejaVu Sans Mono', monospace\" \
         font-size=\"14\" fill=\"#e6edf3\">\n\
         <rect width=\"100%\" height=\"100%\" rx=\"8\" fill=\"#1c2128\"/>\n"
    );
    for (number, line) in text.lines().enumerate() {
        let line = line
            .replace('&', "&amp;")
            .replace('<', "&lt;")
            .replace(
                "\x1b[1m\x1b[31m",
                "<tspan fill=\"#ff7b72\" font-weight=\"bold\">",
            )
            .replace("\x1b[0m", "</tspan>");
        assert!(!line.contains('\x1b'), "an unknown colour: {line:?}");
        let y = MARGIN + number * LINE_HEIGHT + LINE_HEIGHT * 2 / 3;
        writeln!(
            picture,
            "<text x=\"{MARGIN}\" y=\"{y}\" xml:space=\"preserve\">{line}</text>"
        )
        .expect("a string");
    }
    picture + "</svg>\n"
}

#[test]
fn the_picture_shows_what_status_prints() {
    if !may_name_hosts() {
        return;
    }

    let text = format!("$ dblock status\n{}", status_after_a_failure());
    assert!(text.contains("report: FAILING"), "{text}");
    check(&root().join("docs/status.svg"), &drawn(&text));
}
