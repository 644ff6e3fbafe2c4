//! The README's pictures of `status` and `hosts`. `BLESS=1 tests/run picture` draws them again.

use std::fmt::Write as _;

use crate::generated::{check, root};
use crate::recipes::morning::Morning;
use crate::support::fleet::Fleet;
use crate::support::host_names::may_name_hosts;

/// The sizes in the picture, in pixels.
const MARGIN: usize = 20;
const LINE_HEIGHT: usize = 20;
/// The fonts' characters are just under 8.5 pixels wide.
const WIDTH_OF_TWO_COLUMNS: usize = 17;

/// Returns what a terminal shows on the morning after a report has failed.
fn status_after_a_failure() -> String {
    let morning = Morning::after_a_failure();
    let status = morning.in_terminal("dblock status");
    let status = status.env("TERM", "xterm").env_remove("NO_COLOR");
    status.run().code(0).text().replace('\r', "")
}

/// Returns what a terminal shows two days after a deployment has missed web-3.
fn hosts_with_a_stale_crontab() -> String {
    let fleet = Fleet::embedded();
    let start = |day: u32, hour: u32, hosts: &[&str]| {
        for host in hosts {
            fleet.at(&format!("01-{day:02} {hour:02}:00"));
            let entry =
                format!("dblock run --key report --every '0 {hour} * * *' --prefer '' -- true");
            fleet.shell_on(host, &entry).run().code(0);
        }
    };
    start(1, 2, &["web-1", "web-2", "web-3"]);
    for day in 2..=4 {
        start(day, 2, &["web-3"]);
        start(day, 4, &["web-1", "web-2"]);
    }

    fleet.at("01-04 08:00");
    let hosts = fleet.shell("script -qec 'stty cols 80; dblock hosts' /dev/null");
    let hosts = hosts.env("TERM", "xterm").env_remove("NO_COLOR");
    hosts.run().code(0).text().replace('\r', "")
}

/// Returns the length of a line without its colours, each of which ends in `m`.
fn count_columns(line: &str) -> usize {
    let colours = line.split('\x1b').skip(1);
    let hidden: usize = colours
        .filter_map(|rest| Some("\x1bm".len() + rest.find('m')?))
        .sum();
    line.chars().count() - hidden
}

/// Draws a terminal's text. Whatever has a colour in this one is trouble.
fn drawn(text: &str) -> String {
    let columns = text.lines().map(count_columns).max().unwrap_or_default();
    let width = columns * WIDTH_OF_TWO_COLUMNS / 2 + 2 * MARGIN;
    let height = text.lines().count() * LINE_HEIGHT + 2 * MARGIN - LINE_HEIGHT / 4;
    let mut picture = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" \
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
            .replace("\x1b[31m", "<tspan fill=\"#ff7b72\">")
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

#[test]
fn the_picture_shows_what_hosts_prints() {
    if !may_name_hosts() {
        return;
    }

    let text = format!("$ dblock hosts\n{}", hosts_with_a_stale_crontab());
    assert!(text.contains("update the crontab on web-3"), "{text}");
    check(&root().join("docs/hosts.svg"), &drawn(&text));
}
