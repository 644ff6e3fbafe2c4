//! Grants and renewals that must not count, on one server and on a quorum.

use super::*;
use crate::lease::call::{Call, Reply};
use crate::lock::rules::Rows;
use crate::lock::{Now, Row, Token};
use crate::records::{Condition, MarkCheck};
use crate::schedule::{CheckIn, Every, ScheduledStart, Stage};

/// Makes a server unreachable after some more exchanges.
fn stop_after(server: &FakeBackend, exchanges: usize) {
    let mut faults = vec![None; exchanges];
    faults.extend([Some(InjectedFault::Unheard); 100]);
    server.fail(&faults);
}

fn is_granted(store: &mut dyn Backend) -> bool {
    let answer = store.acquire(&request(Terms::default()));
    matches!(answer, Ok(Acquired::Granted(_)))
}

fn holder_on(server: &FakeBackend) -> Grant {
    server.open().holders(None).expect("rows").remove(0).grant
}

#[test]
fn the_servers_clock_decides_whether_a_lease_can_still_be_renewed_by_hand() {
    for (seconds, is_extended) in [(9, true), (10, false)] {
        let server = FakeBackend::default();
        let mut store = server.open();
        let grant = acquire(&mut store);

        server.pass(seconds);
        let answer = store.renew(&grant, ttl(10), Revive::Refused);
        assert_eq!(answer.expect("an answer") == Renewed::Extended, is_extended);
    }
}

#[test]
fn a_revocation_holds_while_the_server_settles() {
    let server = FakeBackend::default();
    let mut store = server.open();
    let grant = acquire(&mut store);
    let revocation = Revocation {
        by: "operator".into(),
        reason: None,
    };
    assert!(
        server
            .open()
            .revoke(&grant, &revocation)
            .expect("an answer")
    );

    server.server().closed_until = 60_000;
    let answer = store.renew(&grant, ttl(10), Revive::Allowed);
    assert_eq!(answer.expect("an answer"), Renewed::Revoked(revocation));
}

#[test]
fn an_answer_that_shows_another_holder_is_no_grant() {
    let server = FakeBackend::default();
    acquire(&mut server.open());

    server.fail(&[Some(InjectedFault::Ignored)]);
    assert!(!is_granted(&mut server.open()));
}

#[test]
fn the_server_keeps_a_cell_for_as_long_as_its_terms_close_the_slot() {
    const WEEK: Duration = Duration::from_secs(7 * 24 * 3600);
    let usual = Terms::default();

    for terms in [
        Terms {
            lock_delay: WEEK,
            ..usual
        },
        Terms {
            at_least: WEEK,
            ..usual
        },
        Terms {
            once_per: Some(WEEK),
            ..usual
        },
    ] {
        let request = request(terms);
        let rows = Rows::from([(0, Row::granted(&request, Token(1), Now::default()))]);
        let ((), changes) = Snapshot::unused(&request.key).apply(|stored, _| *stored = rows);
        assert!(changes[0].keep >= Some(WEEK), "{terms:?}");
    }
}

/// Acquires a lease, and makes the call that records the start of its job.
fn record_start(has_replicas: bool, call: impl FnOnce(Grant) -> Call) -> Reply {
    let server = FakeBackend::default();
    let mut store = server.open();
    let grant = acquire(&mut store);

    server.server().has_lost_its_replicas = !has_replicas;
    call(grant).execute(&mut store)
}

#[test]
fn a_scheduled_job_starts_only_if_the_replicas_know_of_it() {
    for has_replicas in [true, false] {
        let reply = record_start(has_replicas, |grant| {
            Call::CheckIn(Box::new(CheckIn {
                key: grant.key,
                start: ScheduledStart::new(Every::Interval(Duration::from_secs(60)), 0),
                waited: Duration::ZERO,
                stage: Stage::Granted(grant.token),
            }))
        });
        assert_eq!(matches!(reply, Reply::CheckedIn(Ok(_))), has_replicas);
    }
}

#[test]
fn an_ordered_job_starts_only_if_the_replicas_have_its_number() {
    for has_replicas in [true, false] {
        let reply = record_start(has_replicas, |grant| {
            Call::CheckMark(Box::new(MarkCheck {
                key: grant.key,
                condition: Condition::Order(5),
                setter: Some(Claimant::default()),
            }))
        });
        assert_eq!(matches!(reply, Reply::MarkChecked(Ok(None))), has_replicas);
    }
}

#[test]
fn half_of_the_servers_neither_grant_nor_answer() {
    for (running, is_majority) in [(3, true), (2, false)] {
        let servers = [(); 4].map(|()| FakeBackend::default());
        for server in &servers[running..] {
            stop_after(server, 0);
        }

        let clients = servers.iter().map(FakeBackend::open).collect();
        let mut store = Quorum::new(clients, Duration::from_secs(1));
        let key = Key::new("k").expect("a key");
        assert_eq!(store.holders(Some(&key)).is_ok(), is_majority);
        assert_eq!(is_granted(&mut store), is_majority);
    }
}

#[test]
fn a_grant_counts_only_once_a_majority_has_stored_its_token() {
    // A server is asked to read, to grant, and to store the token.
    for (exchanges, has_token) in [(3, true), (2, false)] {
        let servers = three();
        servers[0].server().counter = 1_000_000;
        stop_after(&servers[1], exchanges);
        stop_after(&servers[2], 0);

        assert_eq!(is_granted(&mut quorum(&servers)), has_token);
    }
}

#[test]
fn a_token_is_not_stored_in_the_lease_of_a_successor() {
    let server = FakeBackend::default();
    let mut store = server.open();
    let first = acquire(&mut store);
    server.pass(10);
    let second = acquire(&mut server.open());

    let raised = store.set_token(&first, Token(100)).expect("an answer");
    assert_eq!(raised, None);
    assert_eq!(holder_on(&server), second);
}

#[test]
fn a_renewal_replaces_the_lease_of_a_minority_only_once_that_has_expired() {
    let servers = three();
    servers[2].server().counter = 1_000_000;
    let other = acquire(&mut servers[2].open());
    let mut store = quorum(&servers);
    let grant = acquire(&mut store);

    extend(&mut store, &grant);
    assert_eq!(holder_on(&servers[2]), other);

    servers[2].pass(10);
    extend(&mut store, &grant);
    assert_eq!(holder_on(&servers[2]), grant);
}

/// The rival may still be asking the other servers.
#[test]
fn a_rival_in_another_slot_contests_a_grant_even_from_one_server() {
    let servers = three();
    let rival = Request {
        slot: 1,
        ..request(Terms {
            slots: 2,
            ..Terms::default()
        })
    };
    servers[2].open().acquire(&rival).expect("an answer");

    let answer = quorum(&servers).acquire(&request(Terms::default()));
    assert!(matches!(answer, Ok(Acquired::Contested(..))), "{answer:?}");
}

#[test]
fn a_server_that_lacks_the_lease_of_the_majority_is_not_asked_for_another() {
    let servers = three();
    stop_after(&servers[0], 0);
    acquire(&mut quorum(&servers));
    servers[0].fail(&[]);

    assert!(is_busy(&mut quorum(&servers)));
    assert_eq!(servers[0].server().counter, 0, "it has issued a token");
}
