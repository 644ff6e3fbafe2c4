//! The README's picture of `dblock status`. `BLESS=1 tests/run picture` draws it again.

use std::fmt::Write as _;
use std::fs;

use crate::generated::{check, root};
use crate::recipes::{Host, configuration_in};
use crate::support::faketime::FalseClock;

/// Tuesday, 5 January 2027, at 02:00 UTC.
const NIGHT: i64 = 1_799_114_400;
const HOUR: i64 = 3600;

/// The sizes in the picture, in pixels.
const WIDTH: usize = 1140;
const MARGIN: usize = 20;
const LINE_HEIGHT: usize = 20;

/// Returns what a terminal shows on the morning after a report has failed.
fn status_after_a_failure() -> String {
    let (host, clock) = (Host::new(&["job.sh"]), FalseClock::new());
    host.program(
        "report.sh",
        "echo 'report.sh: no connection to the warehouse' >&2; exit 3",
    );
    let home = host.store.file("");
    let settings = format!("url = '{}'", host.store.url());
    fs::write(configuration_in(&home), settings).expect("a file");
    let on = |name: &str, line: &str| {
        let script = format!("unshare -ru sh -c 'hostname {name}; cd /srv; eval \"$LINE\"'");
        let call = host.call(&script).env("LINE", line).env("HOME", &home);
        let call = call
            .env("TZ", "UTC")
            .env("TERM", "xterm")
            .env_remove("NO_COLOR");
        clock.on_the_host_of(call.env_remove("DBLOCK_URL")).run()
    };
    let nightly =
        |key, job| format!("dblock run --every '0 2 * * *' -k {key} --keep-output -- {job}");
    clock.set_to(NIGHT);
    for key in ["backup", "digest", "invoices"] {
        on("web-1", &nightly(key, "job.sh")).code(0);
    }
    clock.set_to(NIGHT);
    on("web-2", &nightly("nightly-report", "report.sh")).code(3);
    clock.set_to(NIGHT + 6 * HOUR);
    let status = on("web-1", "script -qec 'dblock status' /dev/null").code(0);
    status.text().replace('\r', "")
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
    let text = format!("$ dblock status\n{}", status_after_a_failure());
    assert!(text.contains("nightly-report: FAILING"), "{text}");
    check(&root().join("docs/status.svg"), &drawn(&text));
}
