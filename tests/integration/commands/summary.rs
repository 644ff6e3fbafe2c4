//! `history --summary`, and the metrics of all jobs.

use super::retention::fill;
use crate::support::fleet::{Fleet, due_half_a_day_ago, on_every_fleet};
use crate::support::store::TestStore;

const DAY: i64 = 86_400_000;

#[test]
fn the_summary_compares_two_whole_periods() {
    let store = TestStore::embedded();
    let this_week = (0..6000).map(|run| ("report", u8::from(run < 3), DAY + run));
    let others = [
        ("report", 0, 8 * DAY),
        ("report", 1, 9 * DAY),
        ("gone", 0, 10 * DAY),
        ("ancient", 0, 15 * DAY),
    ];
    fill(&store, this_week.chain(others));
    store.query(
        "UPDATE dblock_history SET held_ms = CASE WHEN token <= 6000 THEN 3000 ELSE 2000 END",
    );
    store.query("UPDATE dblock_history SET held_ms = 9000 WHERE token = 10");

    let summary = |options: &[&str]| {
        store
            .dblock()
            .args(["history", "--summary"])
            .args(options)
            .run()
            .code(0)
    };
    let jobs = summary(&["--json"]).json();
    assert_eq!(jobs.as_array().map(Vec::len), Some(2), "{jobs}");
    let (gone, report) = (&jobs[0], &jobs[1]);
    assert_eq!([&gone["runs"], &gone["previous"]["runs"]], [0, 1]);
    let figures = [
        "runs",
        "failures",
        "median_ms",
        "longest_ms",
        "median_change_percent",
    ];
    assert_eq!(figures.map(|name| &report[name]), [6000, 3, 3000, 9000, 50]);

    let text = summary(&["report"]);
    let line = text.text().lines().last().expect("a line");
    assert_eq!(
        Vec::from_iter(line.split_whitespace()).join(" "),
        "report 6000 (+5998) 3 (+2) 3s +50% 9s"
    );

    let jobs = summary(&["--json", "--since", "30d", "ancient"]).json();
    assert_eq!(jobs[0]["runs"], 1);
}

on_every_fleet!(metrics_cover_a_job_that_is_not_named);

fn metrics_cover_a_job_that_is_not_named(fleet: &Fleet) {
    let options = format!("{} --tries 2 --grace 13h", due_half_a_day_ago());
    let flag = fleet.store.file("flag");
    let job = format!("! mkdir {} 2>/dev/null", flag.display());
    fleet.cron(&options, &job).wait().code(1);
    fleet.cron(&options, &job).wait().code(0);

    let metrics = fleet.dblock("metrics").code(0);
    let value = |name: &str| {
        let series = format!("{name}{{key=\"{}\"}} ", fleet.key);
        let line = metrics
            .text()
            .lines()
            .find_map(|line| line.strip_prefix(&series))?;
        Some(line.parse::<f64>().expect("a number"))
    };

    let success = value("dblock_job_last_success_timestamp_seconds").expect("a success");
    assert!(value("dblock_job_next_due_timestamp_seconds") > Some(success));
    assert_eq!(value("dblock_key_hosts"), Some(1.0));
    assert_eq!(value("dblock_last_success_timestamp_seconds"), None);

    let expected = if fleet.has_history() {
        [Some(2.0), Some(1.0)]
    } else {
        [None; 2]
    };
    assert_eq!(
        ["dblock_job_runs_24h", "dblock_job_failures_24h"].map(value),
        expected
    );
}
