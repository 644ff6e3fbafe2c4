//! Servers that are read-only, or become so.
//!
//! The clients are administrators, whose writes such a server accepts. So only dblock can refuse them.

use std::time::Duration;

use dblock::client::Client;
use dblock::internal::store::{Revive, StoreError};

use super::{admin_url_over, open_over, rewriting};
use crate::store::contract::helpers::{acquire, extend, long, lost, only, request, rows};
use crate::support::database::Database;
use crate::support::proxy::Proxy;
use crate::support::server::Server;
use crate::support::{PASSWORD, turns, wait};

const READ_ONLY: &str = "SET GLOBAL read_only=1";
const KEYS: &str = "SELECT lock_key FROM dblock_lock";
const RENEWALS: &str = "SELECT renewals FROM dblock_lock";

/// Runs a test on the databases of an old primary, which is private, and of a new one.
fn with_old_and_new(test: impl FnOnce(&Database<'_>, &Database<'_>)) {
    let new = Database::new(Server::alone());
    let old_server = Server::start();
    test(&new.twin(&old_server), &new);
}

#[test]
fn a_holder_reconnects_if_its_only_host_has_become_read_only() {
    with_old_and_new(|old, new| {
        let balancer = Proxy::start(old.server().port());
        let mut holder = open_over(old, &[balancer.port()]);
        let grant = acquire(holder.as_mut(), &request("k", long()));
        old.replicate(new);
        balancer.lead_to(new.server().port());

        extend(holder.as_mut(), &grant, long(), Revive::Allowed);
        assert_eq!(new.query(RENEWALS), [["0"]]);

        old.query(READ_ONLY);
        extend(holder.as_mut(), &grant, long(), Revive::Allowed);
        assert_eq!(new.query(RENEWALS), [["1"]]);
        assert_eq!(old.query(RENEWALS), [["1"]]);
    });
}

#[test]
fn an_only_host_that_stays_read_only_neither_grants_nor_renews() {
    let server = Server::start();
    let database = Database::new(&server);
    let open = || open_over(&database, &[server.port()]);
    let mut holder = open();
    let grant = acquire(holder.as_mut(), &request("before", long()));

    database.query(READ_ONLY);
    let answer = open().acquire(&request("after", long()));
    assert!(matches!(answer, Err(StoreError::ReadOnly(_))), "{answer:?}");
    // The holder is connected, and `dblock renew` is not.
    for mut store in [holder, open()] {
        let answer = store.renew(&grant, long(), Revive::Allowed);
        assert!(matches!(answer, Err(StoreError::ReadOnly(_))), "{answer:?}");
    }

    assert_eq!(database.query(KEYS), [["before"]]);
    assert_eq!(database.query(RENEWALS), [["0"]]);
}

#[test]
fn a_read_only_host_among_several_neither_grants_nor_renews_nor_answers() {
    with_old_and_new(|old, new| {
        let open = || open_over(old, &[old.server().port(), new.server().port()]);
        let mut holder = open();
        let grant = acquire(holder.as_mut(), &request("before", long()));
        extend(holder.as_mut(), &grant, long(), Revive::Allowed);
        assert_eq!(only(rows(open().as_mut(), "before")).grant, grant);

        old.query(READ_ONLY);
        acquire(open().as_mut(), &request("after", long()));
        lost(holder.as_mut(), &grant, Revive::Allowed);
        assert_eq!(rows(open().as_mut(), "before"), []);

        assert_eq!(old.query(KEYS), [["before"]]);
        assert_eq!(new.query(KEYS), [["after"]]);
    });
}

#[test]
fn without_a_primary_only_monitoring_gets_an_answer() {
    let server = Server::start();
    let database = Database::new(&server);
    let second_host = Proxy::start(server.port());
    let ports = [server.port(), second_host.port()];
    let url = admin_url_over(&database, &ports);

    let mut holder = open_over(&database, &ports);
    let grant = acquire(holder.as_mut(), &request("k", long()));
    let check = ["check", "--key", "k", "--owner", grant.owner.as_str()];
    turns::dblock(&url).args(check).run().code(0);

    database.query(READ_ONLY);
    turns::dblock(&url).args(check).run().code(78);
    let answer = holder.holders(None);
    assert!(matches!(answer, Err(StoreError::ReadOnly(_))), "{answer:?}");

    let client = Client::open_with_password(&url, PASSWORD).expect("a client");
    let mut monitor = client.store();
    let shown = monitor.holders(Some(&grant.key)).expect("a replica's rows");
    assert_eq!(only(shown).grant, grant);
    let answer = monitor.unblock(&grant.key);
    assert!(matches!(answer, Err(StoreError::ReadOnly(_))), "{answer:?}");

    // A host that does not answer may be the primary.
    second_host.refuse();
    client.store().holders(None).expect_err("a replica's rows");
}

#[test]
fn monitoring_leaves_a_replica_once_there_is_a_primary() {
    with_old_and_new(|old, new| {
        let second_host = Proxy::start(old.server().port());
        let ports = [old.server().port(), second_host.port()];
        acquire(open_over(old, &ports).as_mut(), &request("k", long()));
        old.query(READ_ONLY);

        // It stays with a replica for as long as this timeout.
        let mut monitor = Client::open_with_password(&admin_url_over(old, &ports), PASSWORD)
            .expect("a client")
            .connect_timeout(Duration::from_secs(1))
            .store();
        let mut await_rows = |what, count| {
            wait::until(what, || {
                let rows = monitor.holders(None).map_err(|error| error.to_string())?;
                wait::check(rows.len() == count, format!("{rows:?}"))
            });
        };

        await_rows("the replica's row", 1);
        second_host.lead_to(new.server().port());
        await_rows("the primary's empty table", 0);
    });
}

#[test]
fn a_host_that_cannot_say_whether_it_is_read_only_does_not_excuse_the_next() {
    let database = Database::new(Server::alone());
    let unable = rewriting(&database, &[("@@global.read_only", "@@global.unknown")]);
    let replica = rewriting(&database, &[("@@global.read_only", "'ON'")]);
    let mut holder = open_over(&database, &[unable.port(), replica.port()]);
    let grant = acquire(holder.as_mut(), &request("k", long()));

    unable.down(None);
    for cause in ["the connection is lost", "only a replica is left"] {
        holder
            .renew(&grant, long(), Revive::Allowed)
            .expect_err(cause);
    }
}

#[test]
fn a_host_whose_innodb_is_read_only_does_not_answer() {
    let database = Database::new(Server::alone());
    let read = |changes| {
        let hosts = [(); 2].map(|()| rewriting(&database, changes));
        open_over(&database, &[hosts[0].port(), hosts[1].port()]).holders(None)
    };

    read(&[("@@global.innodb_read_only", "'OFF'")]).expect("an answer");
    let answer = read(&[("@@global.innodb_read_only", "'ON'")]);
    assert!(matches!(answer, Err(StoreError::ReadOnly(_))), "{answer:?}");
}

/// The next primary may never get a commit that comes after `read_only`.
#[test]
fn a_renewal_does_not_count_if_its_host_became_read_only_meanwhile() {
    let database = Database::new(Server::alone());
    let host = rewriting(&database, &[("@@global.read_only", "IFNULL(@read_only,0)")]);
    let mut holder = open_over(&database, &[host.port(), database.server().port()]);
    let grant = acquire(holder.as_mut(), &request("k", long()));
    extend(holder.as_mut(), &grant, long(), Revive::Allowed);

    database
        .query("CREATE TRIGGER demote AFTER UPDATE ON dblock_lock FOR EACH ROW SET @read_only=1");
    let answer = holder.renew(&grant, long(), Revive::Allowed);
    assert!(
        matches!(answer, Err(StoreError::Unavailable(_))),
        "{answer:?}"
    );
}
