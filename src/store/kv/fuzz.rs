//! Fuzzing of the texts in cells, and of the rules that calculate with their numbers.

use std::time::Duration;

use super::{Cell, CellName, Countdown, Mutation, Snapshot};
use crate::fuzz;
use crate::lock::{Key, Revive, Ttl, rules};
use crate::records::Job;

/// An input is a cell's name, the moments when it was made and renewed, and its text.
#[test]
#[ignore = "not quick: see tests/levels"]
fn records() {
    let samples = [
        r#"slot:0 1 2 {"owner":"a","phase":"held","kind":"run","slots":1,"host":"h","pid":7,
           "ttl":9,"renewals":3,"lasts":9,"delay":4,"keep":5,"done":6}"#,
        r#"slot:1 1 2 {"host":"h","phase":"revoked","revoked_by":"me","reason":"\u00e4","lasts":9}"#,
        r#"slot:65535 1 2 {"host":"h","phase":"blocked","kind":"block","lasts":9}"#,
        r#"slot:65534 1 2 {"host":"h","phase":"released","ttl":9,"command":"* * * * *",
           "note":"{\"done\":true,\"took\":3,\"due\":{\"at\":1,\"until\":2,\"line\":0}}"}"#,
        r#"waiter:a 1 2 {"host":"h","pid":7,"user":"me","waited":5}"#,
    ];
    let words = r#"null|[|{|,|\ud800|done|"lasts":null,"#;
    fuzz::text(4000, &samples, words, |text| seen(text).is_some_and(check));
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn extreme_numbers_do_not_overflow() {
    for text in [
        r#"slot:65535 -9223372036854775808 2 {"host":"h","phase":"blocked","lasts":9}"#,
        r#"slot:0 1 2 {"host":"h","renewals":18446744073709551615}"#,
    ] {
        assert!(seen(text).is_some_and(check));
    }
}

fn seen(text: &str) -> Option<Snapshot> {
    let mut parts = text.splitn(4, ' ');
    let cell = Cell {
        name: parts.next()?.parse::<CellName>().ok()?,
        made_at: parts.next()?.parse().ok()?,
        renewed_at: parts.next()?.parse().ok()?,
        text: parts.next()?.to_owned(),
        mark: 1,
        version: 1,
        timer: text.len().is_multiple_of(2).then(Countdown::default),
        stored: Vec::new(),
    };
    Some(Snapshot::new(Key::new("k").ok()?, 5, vec![cell]))
}

fn check(mut snapshot: Snapshot) -> bool {
    let (mut rows, now) = (snapshot.rows(), snapshot.now_for_rules());
    let Some(mut row) = rows.values().next().cloned() else {
        return snapshot
            .waiters()
            .iter()
            .any(|waiter| !waiter.host.is_empty());
    };
    let mut cell = snapshot.cells.remove(0);
    let ((), mut changes) = snapshot.apply(|stored, _| stored.clone_from(&rows));
    let (Mutation::New(text) | Mutation::Restored(text, ..)) = changes.remove(0).to else {
        panic!("the row is not written");
    };
    cell.text = text;
    snapshot.cells.push(cell);
    let again = &snapshot.rows()[&row.grant.slot];
    // The writer derives `expires_at` from the phase.
    row.expires_at = again.expires_at;
    // At `i64::MIN` and `i64::MAX`, sums saturate, so durations do not survive the round trip.
    if !matches!(row.granted_at, i64::MIN | i64::MAX) {
        assert_eq!(*again, row);
    }

    let _holders = rules::holders(&rows, now);
    let ttl = Ttl::new(Duration::from_secs(30)).expect("a TTL");
    let _renewed = rules::renew(&mut rows, &row.grant, ttl, Revive::Allowed, now);
    let _due = Job::from_rows(&rows, now).map(|state| {
        (
            state.first_open_due_time(),
            state.overdue_by(),
            state.advice().mismatch(),
        )
    });
    !row.claimant.host.is_empty()
}
