//! What only ZooKeeper's store has to cope with: sessions, versions that repeat, and members that lag.

use dblock::internal::store::retry::retry_until;
use dblock::internal::store::{Renewed, Revive};

use super::fixtures::zookeeper::OnZooKeeper;
use super::fixtures::{StoreFixture as _, open};
use super::helpers::{
    acquire, await_expiry, expire, extend, key, long, only, request, rows, seconds,
};
use crate::support::proxy::Proxy;
use crate::support::{wait, zookeeper};

#[test]
fn a_holder_that_has_lost_its_session_does_not_trust_the_version_that_it_knows() {
    let fixture = OnZooKeeper::on_shared_server();
    let mut holder = fixture.open();
    let first = acquire(holder.as_mut(), &request("k", seconds(1)));
    await_expiry(fixture.open().as_mut(), "k");

    // The server loses its data, so the successor's grant leads to the same version again.
    let root = format!("/{}", fixture.root);
    let mut client = fixture.server.client();
    for cell in client.cells(&root, "k") {
        client.delete(&cell);
    }
    client.delete(&zookeeper::group(&root, "k"));
    let mut successor = fixture.open();
    let second = acquire(successor.as_mut(), &request("k", long()));

    let answer = retry_until(wait::LIMIT, |_| {
        holder.renew(&first, seconds(1), Revive::Allowed)
    });
    assert!(matches!(answer, Ok(Renewed::Lost(_))), "{answer:?}");
    assert_eq!(only(rows(successor.as_mut(), "k")).grant, second);
}

/// That node is what keeps the lock if a clock jumps.
#[test]
fn a_revived_lease_gets_its_ephemeral_node_back() {
    let fixture = OnZooKeeper::on_shared_server();
    let mut holder = fixture.open();
    let grant = acquire(holder.as_mut(), &request("k", long()));
    expire(&fixture, "k");

    extend(holder.as_mut(), &grant, long(), Revive::Allowed);

    let mut client = fixture.server.client();
    let cells = client.cells(&format!("/{}", fixture.root), "k");
    assert_eq!(client.children(&cells[0]), ["held"]);
}

/// Without `sync`, a member answers from its own data, however far it lags.
#[test]
fn nothing_is_read_from_a_member_that_cannot_catch_up() {
    // The number of an operation, and the first bytes of the length of its path.
    const SYNC: &str = "\0\0\0\x09\0\0\0";
    const UNKNOWN_OPERATION: &str = "\0\0\0\x63\0\0\0";
    let fixture = OnZooKeeper::on_shared_server();
    let proxy = Proxy::start(fixture.server.port());
    let url = format!("zookeeper://127.0.0.1:{}/{}", proxy.port(), fixture.root);
    let read = || open(&url, wait::LIMIT).holders(Some(&key("k")));

    read().expect("an answer");
    proxy.replace_in_requests(SYNC, UNKNOWN_OPERATION);
    read().expect_err("it has not caught up");
}
