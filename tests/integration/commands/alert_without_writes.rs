//! `dblock alert` on a store that answers, but refuses writes. That ends no outage.

use std::fs;

use serde_json::json;

use crate::support::dblock::{Dblock, Output};
use crate::support::etcd::Etcd;
use crate::support::faketime::FalseClock;
use crate::support::fleet::{Change, Fleet};
use crate::support::postgres::Postgres;
use crate::support::proxy::Proxy;
use crate::support::redis::{Redis, quorum};
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, wait};

/// The key of the ledger of `--name ops`, on a machine with `sendmail` and on one without.
const LEDGERS: [&str; 2] = ["dblock-alert-088d40a5", "dblock-alert-53af0286"];
const DOWN: &str = "cannot use the store";
const UP: &str = "can use the store again";

fn alert(fleet: &Fleet, options: &str) -> Dblock {
    let line = fleet.shell(&format!("dblock alert --name ops {options}"));
    with_files_of_host(fleet, line)
}

fn with_files_of_host(fleet: &Fleet, line: Dblock) -> Dblock {
    let config = fleet.store.file("config.toml");
    fs::write(&config, "").expect("a file");
    line.env("DBLOCK_CONFIG", config)
        .env("XDG_STATE_HOME", fleet.store.file("state"))
}

/// Returns the line with clocks so fast that its waits take seconds.
fn hurried_alert(fleet: &Fleet) -> Dblock {
    let line = "faketime -f '+0 x20' dblock alert --name ops --connect-timeout 1m";
    let line = fleet.store.shell(line).env("DBLOCK_URL", &fleet.url);
    with_files_of_host(fleet, line.env(PASSWORD_VARIABLE, PASSWORD))
}

#[track_caller]
fn assert_notifies_once(output: Output, words: &str) {
    assert_eq!(output.text().matches(words).count(), 1, "{output:?}");
}

/// Broken settings are reported without the minute that a server gets.
#[track_caller]
fn begin_outage(fleet: &Fleet) {
    let line = alert(fleet, "");
    fs::remove_file(fleet.store.file("config.toml")).expect("a file");
    assert_notifies_once(line.run().code(78), DOWN);
}

#[track_caller]
fn assert_still_down(fleet: &Fleet) {
    let output = alert(fleet, "-v --connect-timeout 2s").run().code(0);
    output.stdout("").says(&["the store is still down"]);
}

#[track_caller]
fn assert_back(fleet: &Fleet) {
    assert_notifies_once(alert(fleet, "").run().code(0).quiet(), UP);
    alert(fleet, "").run().code(0).quiet().stdout("");
}

/// The second outage finds the ledger's page that the first has left.
#[track_caller]
fn assert_outages_end_with_a_write(fleet: &Fleet, refuse_writes: impl Fn(bool)) {
    assert!(fleet.runs("--every 1d"));
    for _ in 0..2 {
        refuse_writes(true);
        // Without an outage, a line that has nothing to send writes nothing.
        alert(fleet, "").run().code(0).quiet().stdout("");
        begin_outage(fleet);
        assert_still_down(fleet);
        refuse_writes(false);
        assert_back(fleet);
    }
}

fn set_read_only(server: &Server, is_read_only: bool) {
    server.execute(&format!("SET GLOBAL read_only={}", u8::from(is_read_only)));
}

fn set_full(server: &Redis, is_full: bool) {
    server.ask::<()>(&format!("CONFIG SET maxmemory {}", u8::from(is_full)));
}

#[test]
fn read_only_server() {
    let server = Server::start();
    let fleet = Fleet::on(TestStore::on(&server));
    assert_outages_end_with_a_write(&fleet, |refuses| set_read_only(&server, refuses));
}

#[test]
fn postgres_with_a_full_disk() {
    let server = Postgres::start();
    let fleet = Fleet::on(TestStore::on_postgres(&server));
    fleet.store.query(
        "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql \
         AS 'BEGIN RAISE disk_full; END'",
    );
    assert_outages_end_with_a_write(&fleet, |refuses| {
        fleet.store.query(if refuses {
            "CREATE TRIGGER refuse BEFORE INSERT OR UPDATE ON dblock_lock EXECUTE FUNCTION refuse()"
        } else {
            "DROP TRIGGER refuse ON dblock_lock"
        });
    });
}

#[test]
fn full_redis() {
    let server = Redis::start(&[]);
    let fleet = Fleet::at_url(server.url(0));
    assert_outages_end_with_a_write(&fleet, |refuses| set_full(&server, refuses));
}

#[test]
fn redis_quorum_whose_majority_is_full() {
    let servers = [(); 3].map(|()| Redis::start(&[]));
    let fleet = Fleet::at_url(quorum(&servers, 1, "0s"));
    assert_outages_end_with_a_write(&fleet, |refuses| {
        for server in &servers[1..] {
            set_full(server, refuses);
        }
    });
}

#[test]
fn full_etcd() {
    let server = Etcd::start(&[]);
    assert_outages_end_with_a_write(&Fleet::at_url(server.url()), |refuses| {
        let action = if refuses { "ACTIVATE" } else { "DEACTIVATE" };
        let alarm = json!({"action": action, "alarm": "NOSPACE", "memberID": "1"});
        server.ask("maintenance/alarm", &alarm);
    });
}

#[test]
fn lock_file_that_grants_the_lock_but_refuses_the_ledger() {
    let fleet = Fleet::embedded();
    assert_outages_end_with_a_write(&fleet, |refuses| {
        for write in ["INSERT", "UPDATE"] {
            fleet.store.query(&if refuses {
                format!(
                    "CREATE TRIGGER no_{write} BEFORE {write} ON dblock_lock WHEN NEW.slot > 0 \
                     BEGIN SELECT RAISE(ABORT, 'full'); END"
                )
            } else {
                format!("DROP TRIGGER no_{write}")
            });
        }
    });
}

#[test]
fn an_outage_that_is_not_yet_reported_does_not_end_without_a_write_with_redis() {
    let server = Redis::start(&[]);
    let proxy = Proxy::start(server.port());
    let fleet = Fleet::at_url(format!("redis://127.0.0.1:{}?settle=0s", proxy.port()));
    assert!(fleet.runs("--every 1d"));
    set_full(&server, true);
    proxy.refuse();
    let tries = proxy.connections();
    let line = hurried_alert(&fleet).start();
    wait::until("a second try", || {
        wait::check(proxy.connections() > tries + 1, line.facts())
    });
    proxy.pass();
    assert_notifies_once(line.wait().code(0), DOWN);
    assert_still_down(&fleet);
    set_full(&server, false);
    assert_back(&fleet);
}

#[test]
fn the_lock_of_another_host_does_not_show_that_writes_work_with_redis() {
    let server = Redis::start(&[]);
    let fleet = Fleet::at_url(server.url(0));
    for key in LEDGERS {
        fleet
            .dblock(&format!("acquire --key {key} --ttl 1d"))
            .code(0);
    }
    begin_outage(&fleet);
    set_full(&server, true);
    hurried_alert(&fleet).run().code(0).stdout("");
    set_full(&server, false);
    for key in LEDGERS {
        fleet
            .dblock(&format!("force-release {key} --now --yes"))
            .code(0);
    }
    assert_back(&fleet);
}

#[test]
fn a_server_that_is_read_only_after_maintenance_pages_once() {
    let clock = FalseClock::new();
    let server = Server::start_under(&clock, "UTC");
    let fleet = Fleet::under(clock, TestStore::on(&server));
    let changes = |time| {
        let line = alert(fleet.at(time), r#"--command 'jq -c . "$DBLOCK_JSON_FILE"'"#);
        Vec::from_iter(Change::all_in(line.start()).into_iter().flatten())
    };
    let kinds = |time| Vec::from_iter(changes(time).into_iter().map(|change| change.kind));
    assert!(fleet.at("01-04 02:00").runs("--every 1d"));
    fleet.at("01-04 10:00").dblock("block $K --for 1h").code(0);
    assert_eq!(kinds("01-04 10:00"), [""; 0]);
    // A refused login is reported at once.
    let user = fleet.store.database().user();
    server.execute(&format!("ALTER USER {user} ACCOUNT LOCK"));
    assert_eq!(kinds("01-04 10:05"), ["store-down info"]);

    server.execute(&format!("ALTER USER {user} ACCOUNT UNLOCK"));
    set_read_only(&server, true);
    assert_eq!(kinds("01-04 10:30"), [""; 0]);
    let [page] = &changes("01-04 11:05")[..] else {
        panic!("not one change");
    };
    assert_eq!(page.kind, "store-down critical");
    assert!(page.summary.contains("maintenance ended"), "{page:?}");
    assert_eq!(kinds("01-04 11:10"), [""; 0]);
    set_read_only(&server, false);
    assert_eq!(kinds("01-04 11:15"), ["store-up info"]);
    assert_eq!(kinds("01-04 11:20"), [""; 0]);
}

/// The second run stands for any that reports the outage while the first is still trying. Its broken
/// settings make it do so at once.
#[test]
fn runs_that_overlap_report_an_outage_once() {
    let store = TestStore::on_one_server();
    let (url, proxy) = store.proxy();
    let alert = || {
        let call = store.dblock().env("DBLOCK_URL", &url);
        call.env("XDG_STATE_HOME", store.file("state"))
            .args(["alert", "--name", "ops"])
    };

    proxy.refuse();
    let first = alert().start();
    wait::until("an attempt", || {
        wait::check(proxy.connections() > 0, first.facts())
    });
    let missing = store.file("missing");
    let second = alert()
        .env_remove(PASSWORD_VARIABLE)
        .env("DBLOCK_PASSWORD_FILE", missing)
        .run();
    assert!(second.text().contains(DOWN), "{second:?}");

    first.wait().code(0).stdout("").quiet();
    proxy.pass();
    let recovery = alert().run().code(0);
    assert!(recovery.text().contains(UP), "{recovery:?}");
}
