//! What only etcd's store has to cope with: revisions that repeat, the server's own leases and its
//! clock, and a member without a leader.

use dblock::internal::lock::Claimant;
use dblock::internal::store::retry::retry_until;
use dblock::internal::store::{Released, Revive, StoreError};
use dblock::internal::system::clock;
use serde_json::json;

use super::fixtures::open;
use super::helpers::{DONE, acquire, extend, key, long, only, request, rows};
use crate::support::etcd::Etcd;
use crate::support::faketime::FalseClock;
use crate::support::proxy::Proxy;
use crate::support::{turns, wait};

#[test]
fn a_holder_spares_another_lease_with_the_same_revision_after_a_restore() {
    let [original, restored] = [(); 2].map(|()| Etcd::start(&[]));
    let proxy = Proxy::start(original.port());
    let mut holder = open(&format!("etcd://127.0.0.1:{}", proxy.port()), wait::LIMIT);
    let mut successor = open(&restored.url(), wait::LIMIT);
    let first = acquire(holder.as_mut(), &request("k", long()));
    let second = acquire(successor.as_mut(), &request("k", long()));
    assert_eq!(first.token, second.token, "a token is a revision");

    proxy.lead_to(restored.port());
    proxy.cut();
    let answer = retry_until(wait::LIMIT, |_| holder.release(&first, DONE, None));

    assert_eq!(answer.expect("an answer"), Released::NotHeld);
    assert_eq!(only(rows(successor.as_mut(), "k")).grant, second);
}

/// That lease is what keeps the lock if a clock jumps.
#[test]
fn a_renewal_extends_the_servers_own_lease() {
    let server = Etcd::start(&[]);
    let mut holder = open(&server.url(), wait::LIMIT);
    let grant = acquire(holder.as_mut(), &request("k", long()));

    // Rounded up, because the server rounds the rest down.
    let seconds_used = || {
        let id = &server.pairs("dblock/k\0live:")[0]["lease"];
        let lease = server.ask("lease/timetolive", &json!({"ID": id}));
        let left: u64 = lease["TTL"]
            .as_str()
            .expect("a TTL")
            .parse()
            .expect("a number");
        long().get().as_secs().saturating_sub(left)
    };
    wait::until("more than a second to pass", || {
        let used = seconds_used();
        wait::check(used > 1, format!("{used} s"))
    });

    let sent = clock::now();
    extend(holder.as_mut(), &grant, long(), Revive::Allowed);
    let used = seconds_used();
    assert!(used <= (clock::now() - sent).as_secs() + 1, "{used} s");
}

#[test]
fn a_host_whose_clock_is_ahead_does_not_pass_a_block() {
    let server = Etcd::start(&[]);
    open(&server.url(), wait::LIMIT)
        .block(&key("k"), Some(long().get()), &Claimant::default())
        .expect("a block");

    let clock = FalseClock::new();
    clock.set_offset_ms(3_600_000);
    let attempt = turns::dblock(&server.url()).args(["acquire", "--key", "k"]);
    clock.on_the_host_of(attempt).run().code(75);
}

/// It neither answers from its own data, nor uses up the time in which another member could.
#[test]
fn a_member_without_a_leader_refuses_at_once() {
    let [member, others @ ..] = Etcd::cluster();
    let mut store = open(&member.url(), wait::LIMIT);
    wait::until("an answer", || {
        store.holders(None).map_err(|error| error.to_string())
    });

    for other in &others {
        other.kill();
    }
    wait::until("the member to miss its leader", || {
        let status = member.ask("maintenance/status", &json!({}));
        wait::check(status["leader"].is_null(), status.to_string())
    });

    let answer = store.holders(Some(&key("k")));
    assert!(
        matches!(answer, Err(StoreError::Transient(_))),
        "{answer:?}"
    );
}
