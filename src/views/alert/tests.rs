use std::time::Duration;

use super::*;
use crate::alert::{HostMemory, Reading, Round, RoundPlan, ShortOutages, StoredLedger};
use crate::health::tests::{dated, overview_of};
use crate::lock::Key;
use crate::lock::rules::Rows;

const DIED: &str = "cron, ok 29h, expired 3h";
const FAILED: &str = "cron, ok 29h, failed 5h";
/// It was due six hours ago.
const NOT_TRIED: &str = "cron, ok 29h";
const PAUSED: &str = "daily, ok 3d, paused 60h";
const WARNING: &str = "stopped 2h, stopped 1h";

/// Returns the messages of a first round on web-1, whose runs have lacked the store so many hours ago.
fn messages(scenarios: &[(&str, &str)], outage_hours_ago: Option<u64>) -> Vec<Message> {
    let overview = overview_of(scenarios);
    let now = overview.now;
    let mut short_outages = ShortOutages::default();
    if let Some(hours) = outage_hours_ago {
        short_outages.note(now - Duration::from_secs(hours * 3600));
    }

    let recipient = Key::from_store("recipient".into());
    let reading = Reading::Keys {
        overview: &overview,
        stored: StoredLedger::from_copies(&[Rows::new()], now.taken_as_store_time()),
        in_use: &[],
        short_outages: &short_outages,
    };
    let plan = Round::new(recipient, HostMemory::default(), None).plan(reading, now);
    let RoundPlan::Changes(changes) = plan else {
        panic!("the store has answered");
    };

    let round = &changes.updates[..];
    let message = |batch| {
        let report = AlertReport::Changes {
            store_up: None,
            batch,
            round,
        };
        Message::from_report("web-1", &report, now)
    };
    let batches = split_into_batches(round, 0, now);
    batches.into_iter().filter_map(message).collect()
}

fn message(scenarios: &[(&str, &str)]) -> Message {
    messages(scenarios, None).remove(0)
}

/// Returns the lines that are not indented, up to their first full stop.
fn outline_of(message: &Message) -> Vec<&str> {
    let lines = message.text.lines().filter(|line| !line.starts_with(' '));
    lines.filter_map(|line| line.split('.').next()).collect()
}

#[test]
fn the_subject_names_three_of_the_gravest_items_and_groups_no_failures() {
    let mut scenarios = vec![("a", WARNING)];
    assert_eq!(message(&scenarios).subject, "dblock: WARNING: a FAILING");

    scenarios.extend(["b", "c", "d", "e"].map(|key| (key, FAILED)));
    assert_eq!(
        message(&scenarios).subject,
        "dblock: CRITICAL: b FAILING, c FAILING, d FAILING, and 1 more"
    );
}

#[test]
fn runs_that_were_cut_off_on_one_host_share_a_line_that_hides_no_other_page() {
    let sent = message(&[("a", DIED), ("b", FAILED), ("c", DIED)]);
    let line = "runs of 2 jobs were cut off on web-2 (a HOST DIED, c HOST DIED)";
    assert_eq!(sent.subject, format!("dblock: CRITICAL: {line}, b FAILING"));
    assert_eq!(
        outline_of(&sent),
        [
            "CRITICAL: b: FAILING",
            "",
            &format!("CRITICAL: {line}"),
            "CRITICAL: a: HOST DIED",
            "CRITICAL: c: HOST DIED"
        ]
    );
}

#[test]
fn each_batch_counts_all_jobs_that_a_block_holds_up() {
    let keys = Vec::from_iter((0..21).map(|number| format!("job-{number}")));
    let scenarios = Vec::from_iter(keys.iter().map(|key| (key.as_str(), PAUSED)));
    let sent = messages(&scenarios, None);

    let line = "INFO: 21 jobs are held up by a block that deploy@web-2 has set";
    assert_eq!(sent.len(), 2);
    for (message, count) in sent.iter().zip([20, 1]) {
        assert_eq!(message.subject, format!("dblock: {line}"));
        assert_eq!(
            outline_of(message)[0],
            format!("{line}; this message is about {count} of them")
        );
    }
}

#[test]
fn a_short_outage_is_named_above_the_runs_that_were_due_then() {
    let scenarios = [("a", NOT_TRIED), ("b", FAILED)];
    let line = dated("the store was unavailable to web-1 at <6h>");

    let sent = messages(&scenarios, Some(6)).remove(0);
    assert_eq!(
        sent.subject,
        format!("dblock: CRITICAL: {line}; a NOT TRIED, b FAILING")
    );
    assert_eq!(
        outline_of(&sent)[2],
        format!("CRITICAL: {line} (a NOT TRIED)")
    );
    assert!(!sent.text.contains("cron"), "{}", sent.text);

    let unrelated = messages(&scenarios, Some(2)).remove(0);
    assert_eq!(unrelated.text, message(&scenarios).text);
    assert!(unrelated.text.contains("check that cron is running"));
}
