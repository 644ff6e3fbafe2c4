//! What Percona XtraDB Cluster does differently, imitated by a proxy in front of MariaDB.

use nix::sys::signal::Signal::SIGTERM;

use crate::support::mysql_proxy::{MysqlProxy, Stage, Upstream};
use crate::support::store::TestStore;
use crate::support::wait;

/// It skips MariaDB's comments, and has another name.
pub(super) const DIALECT: &[(&str, &str)] = &[
    ("/*M!", "/* "),
    ("@@version_comment", "'Percona XtraDB Cluster (GPL)'"),
];

#[test]
fn mariadb_as_percona_catches_up_before_the_first_statement() {
    let store = TestStore::on_one_server();
    let database = store.database();
    store.query(
        "CREATE TRIGGER tell BEFORE INSERT ON dblock_lock FOR EACH ROW \
         SET NEW.note = @@wsrep_sync_wait",
    );
    let proxy = MysqlProxy::start(Upstream::Rewritten(database.server().port(), DIALECT));
    let call = store
        .dblock()
        .env("DBLOCK_URL", database.url_at(proxy.port()));
    call.args(["acquire", "--key", "k", "--ttl", "1m"])
        .run()
        .code(0);
    assert_eq!(store.query("SELECT note FROM dblock_lock"), [["7"]]);
}

#[test]
fn mariadb_that_refuses_user_level_locks_is_not_left_for_another_host() {
    let store = TestStore::on_one_server();
    let database = store.database();
    store.query(
        "CREATE FUNCTION refuse(name TEXT, seconds INT) RETURNS INT BEGIN \
         SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1105, \
         MESSAGE_TEXT = 'Percona-XtraDB-Cluster prohibits use of GET_LOCK'; RETURN 0; END",
    );
    store.query(&format!(
        "GRANT EXECUTE ON FUNCTION refuse TO {}",
        database.user()
    ));
    let strict = Upstream::Rewritten(database.server().port(), &[("GET_LOCK(", "refuse(")]);
    let [first, second] = [strict.clone(), strict].map(MysqlProxy::start);
    let url = database.url_over(&[first.port(), second.port()]);
    let patient = ["--ttl", "60s", "--wait", "60s", "--connect-timeout", "40s"];
    let run = || store.run("k").env("DBLOCK_URL", &url).args(patient);
    let holder = run().hold("exec sleep 60");
    let waiter = run().job("true").start();
    wait::until("the waiter to have tried the queue", || {
        let sent = first.sent();
        let since = sent.iter().skip_while(|one| one.stage != Stage::Show);
        wait::check(since.count() > 2, waiter.facts())
    });
    holder.signal(SIGTERM);
    holder.wait().signal(SIGTERM);
    waiter.wait().code(0);
    assert_eq!(second.connections(), 0);
}
