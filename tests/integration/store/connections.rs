//! What connections cost a server.

use std::time::Duration;

use dblock::internal::store::{Endpoint, Limits};

use super::logins::{MARIADB_LOGINS, account, mariadb_without_tls};
use crate::support::database::Database;
use crate::support::dblock::Dblock;
use crate::support::mysql_proxy::{Act, MysqlProxy, Stage, Times, Upstream};
use crate::support::proxy::Proxy;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, wait};

/// A server counts, and MariaDB reports, each connection that ends before its login. A
/// hundred in a row block the host.
#[test]
fn timing_a_mariadb_without_tls_sees_one_connection_a_run() {
    const RUNS: usize = 100;
    let server = mariadb_without_tls();
    let database = Database::new(&server);
    database.init();
    let proxy = Proxy::start(server.port());
    let (user, port, name) = (database.user(), proxy.port(), database.name());
    let url = format!("mysql://{user}@127.0.0.1:{port}/{name}");
    for _ in 0..RUNS {
        Dblock::unconfigured()
            .env("DBLOCK_URL", &url)
            .env(PASSWORD_VARIABLE, PASSWORD)
            // On a busy machine, a longer lease may ask whether the server has room.
            .args(["run", "--key", "k", "--ttl", "9s", "--", "true"])
            .run()
            .code(0)
            .quiet();
    }
    // Greeting, login, acquire and release, after the connection itself.
    assert_eq!((proxy.connections(), proxy.round_trips()), (RUNS, 4 * RUNS));
    assert_eq!(server.status("Aborted_connects"), Ok(0));
    // A run waits only briefly to log out, which a busy machine may cut short.
    let aborted = server.status("Aborted_clients").expect("a count");
    assert!(aborted < RUNS as u64 / 10, "{aborted} runs did not log out");
}

#[test]
fn a_slow_line_is_not_taken_for_blocked_tables() {
    let store = TestStore::on_one_server();
    let database = store.database();
    let proxy = MysqlProxy::start(Upstream::Server(database.server().port()));
    for (stage, seconds) in [(Stage::Login, 5), (Stage::Acquire, 1)] {
        proxy.order(
            stage,
            Act::Late(Duration::from_secs(seconds)),
            Times::Always,
        );
    }
    let run = store
        .run("k")
        .env("DBLOCK_URL", database.url_at(proxy.port()));
    let run = run.args(["--ttl", "60s", "--connect-timeout", "20s"]);
    run.job("true").run().code(0);
    assert_eq!(proxy.connections(), 1);
}

/// Logs in and inspects the tables, in this process.
fn look(endpoint: &dyn Endpoint) {
    let mut store = endpoint.open(Limits::for_command(wait::LIMIT));
    store.holders(None).expect("the login works");
}

/// The plugin's challenge is 32 random bytes, and one in 256 ends with a zero.
#[test]
#[ignore = "takes a while, and tests/soak runs it"]
fn each_of_4000_logins_by_ed25519_works() {
    let server = mariadb_without_tls();
    let database = Database::new(&server);
    database.init();
    account(&server, &database, "curve", &MARIADB_LOGINS[1]);
    let (port, name) = (server.port(), database.name());
    let url = format!("mysql://curve:{PASSWORD}@127.0.0.1:{port}/{name}");
    let endpoint = dblock::internal::store::endpoint(&url, None).expect("a URL");
    for _ in 0..4000 {
        look(&*endpoint);
    }
    assert_eq!(server.status("Aborted_connects"), Ok(0));
}
