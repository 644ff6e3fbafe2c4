use super::*;
use crate::lock::{Ending, Grant, Owner, Revocation, Token};

const NOW: i64 = 1_800_000_000_000;

fn seconds(number: u64) -> Duration {
    Duration::from_secs(number)
}

fn row(key: &str, state: State, held: u64, remaining: u64) -> Holder {
    Holder {
        grant: Grant {
            key: Key::from_store(key.into()),
            slot: 0,
            owner: Owner::from_store("o".into()),
            token: Token(1),
        },
        state,
        kind: if state == State::Blocked {
            Kind::Block
        } else {
            Kind::Run
        },
        slots: 1,
        claimant: Claimant {
            host: "web-2".into(),
            pid: 27891,
            user: "deploy".into(),
            command: "./job.sh --full".into(),
            note: None,
        },
        acquired_at: None,
        held: seconds(held),
        remaining: seconds(remaining),
        ttl: seconds(30),
        renewals: 1,
        revocation: None,
    }
}

/// Returns runs that have succeeded, each a day after the one before.
fn successes(key: &str, lengths: &[u64]) -> (Key, Vec<Entry>) {
    let row = row(key, State::Held, 0, 0);
    let entries = (0..).zip(lengths).map(|(day, length)| Entry {
        ending: Ending::Exited,
        status: Some(0),
        held: seconds(*length),
        ended_at: Some(NOW - 86_400_000 * (lengths.len() as i64 - day)),
        ..Entry::reported_by_others(&row, Ending::Exited, None)
    });
    (row.grant.key.clone(), entries.collect())
}

fn waiter(key: &str) -> Waiter {
    Waiter {
        id: Owner::from_store("w".into()),
        key: Key::from_store(key.into()),
        host: "db-1".into(),
        pid: 1,
        user: "deploy".into(),
        waiting: seconds(70),
    }
}

fn fleet() -> Overview {
    let mut slots = [
        row("transcode", State::Held, 6, 24),
        row("transcode", State::Held, 9, 26),
    ];
    for (slot, row) in (0..).zip(&mut slots) {
        row.slots = 3;
        row.grant.slot = slot;
    }
    let mut block = row("cleanup", State::Blocked, 60, 3600);
    block.claimant.note = Some("disk full on nfs-1".into());
    let mut rows = vec![block, row("backup-db", State::Held, 7, 23)];
    rows.push(row("nightly-etl", State::Held, 216_000, 19));
    rows.extend(slots);
    rows.push(row("web-9-died", State::Expired, 180, 0));
    let key = |key: &str| Key::from_store(key.into());
    Overview {
        rows,
        waiters: HashMap::from([(key("backup-db"), vec![waiter("backup-db")])]),
        skips: HashMap::from([(key("nightly-etl"), 7), (key("backup-db"), 0)]),
        successes: HashMap::from([
            successes("nightly-etl", &[3000, 3060, 9000]),
            successes("backup-db", &[5, 5]),
        ]),
        now: NOW,
        ..Overview::default()
    }
}

fn screen(width: usize) -> Option<Screen> {
    Some(Screen {
        width,
        height: 24,
        color: false,
    })
}

#[test]
fn trouble_comes_first() {
    let text = overview(&fleet(), screen(80));
    let until = moment_in_zone(NOW + 3_600_000, NOW);
    let expected = format!(
        "4 held, 1 expired, 1 blocked. 2 need a look.
   KEY            STATE    FOR     ALIVE    HOLDER           WAIT  SKIP  USUAL
!  nightly-etl    held     2d 12h  11s ago  deploy@web-2           7     51m
!  web-9-died     expired  3m      silent   deploy@web-2
   backup-db      held     7s      7s ago   deploy@web-2     1
   cleanup        blocked  until {until}, disk full on nfs-1
   transcode 2/3  held     9s      6s ago   deploy@web-2 +1
"
    );
    assert_eq!(text, expected);
}

#[test]
fn age_and_holder_stay_on_narrow_terminals() {
    let text = overview(&fleet(), screen(60));
    assert!(
        text.lines().all(|line| line.chars().count() <= 60),
        "{text}"
    );
    let line = text.lines().find(|line| line.contains("nightly-etl"));
    let line = line.expect("its line");
    assert!(
        line.contains("2d 12h") && line.contains("deploy@web-2"),
        "{text}"
    );
}

/// Returns the card of one of the fleet's keys.
fn card_of(key: &str) -> String {
    let mut seen = fleet();
    seen.rows.retain(|row| row.grant.key.as_str() == key);
    let key = Key::from_store(key.into());
    let successes = seen.successes.get(&key).and_then(|entries| entries.last());
    card(&key, &seen, successes, None)
}

#[test]
fn a_card_answers_what_people_ask() {
    let success = moment_in_zone(NOW - 86_400_000, NOW);
    let expected = format!(
        "nightly-etl: held for 2d 12h by deploy@web-2 (pid 27891); it usually takes 51m
  alive     renewed 11s ago; the lease has 19s left
  command   ./job.sh --full
  skipped   7 attempts since the last grant
  last ok   {success} on web-2, after 2h 30m
  to end it dblock force-release nightly-etl
            stops the job on web-2 within 19s; nobody waits for it
"
    );
    assert_eq!(card_of("nightly-etl"), expected);
    let until = moment_in_zone(NOW + 3_600_000, NOW);
    let expected = format!(
        "cleanup: blocked until {until} by deploy@web-2
  command   ./job.sh --full
  note      disk full on nfs-1
  to end it dblock unblock cleanup
            nobody waits for it
"
    );
    assert_eq!(card_of("cleanup"), expected);
    let slots = card_of("transcode");
    assert!(
        slots.contains("transcode (slot 2 of 3): held for 9s"),
        "{slots}"
    );
}

#[test]
fn a_key_that_nobody_used_may_be_misspelt() {
    let key = Key::from_store("nightly".into());
    let seen = Overview {
        now: NOW,
        ..Overview::default()
    };
    let card = |last, similar| card(&key, &seen, last, similar);
    assert_eq!(card(None, None), "nightly: never seen\n");
    assert_eq!(
        card(None, Some("nightly-etl")),
        "nightly: never seen; did you mean nightly-etl?\n"
    );
    let (_, runs) = successes("nightly", &[60]);
    let failed = Entry {
        status: Some(3),
        ..runs[0].clone()
    };
    let at = moment_in_zone(NOW - 86_400_000, NOW);
    assert_eq!(
        card(Some(&failed), None),
        format!("nightly: free\n  last run  failed (3): {at} on web-2, after 1m\n")
    );
}

#[test]
fn a_lease_that_is_not_renewed_is_trouble() {
    let seen = Overview::default();
    for (remaining, trouble) in [(30, false), (11, false), (9, true)] {
        let row = row("k", State::Held, 60, remaining);
        assert_eq!(seen.is_trouble(&row), trouble, "{remaining} s left");
    }
    let mut by_hand = row("k", State::Held, 60, 1);
    by_hand.kind = Kind::Acquire;
    assert!(!seen.is_trouble(&by_hand), "nobody renews it by itself");
    by_hand.revocation = Some(Revocation {
        by: "op@web-1".into(),
        reason: None,
    });
    assert!(details(&by_hand).iter().any(|(name, _)| *name == "revoked"));
}

#[test]
fn a_schedule_fills_the_gaps_between_runs() {
    let schedule = |key: &str, hours: u64, host: Option<&str>| {
        Logbook::new(
            crate::lock::Schedule {
                key: Key::from_store(key.into()),
                every: seconds(86_400),
                host: host.map(str::to_owned),
                ago: seconds(hours * 3600),
            },
            NOW,
        )
    };
    let seen = Overview {
        rows: vec![
            row("backup", State::Held, 7, 23),
            row("report", State::Done, 7, 23),
        ],
        schedules: vec![
            schedule("backup", 240, None),
            schedule("invoices", 55, Some("web-1")),
            schedule("report", 5, Some("web-3")),
        ],
        now: NOW,
        ..Overview::default()
    };
    let [invoices, report] = [55, 5].map(|hours: i64| moment_in_zone(NOW - hours * 3_600_000, NOW));
    let expected = format!(
        "1 held, 1 overdue, 1 idle. 1 needs a look.
   KEY       STATE    FOR    ALIVE   HOLDER        COMMAND
!  invoices  overdue  1d 7h  last ok {invoices} on web-1, due every 1d
   backup    held     7s     7s ago  deploy@web-2  ./job.sh --full
   report    idle     5h     last ok {report} on web-3, due every 1d
"
    );
    assert_eq!(overview(&seen, screen(80)), expected);
}
