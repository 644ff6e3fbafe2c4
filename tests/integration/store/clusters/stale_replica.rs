//! Every command beside a replica whose replication has stopped, so that its rows are wrong.

use dblock::client::Client;

use super::pair::{Account, Pair};
use crate::commands::doctor::{doctor, findings};
use crate::support::PASSWORD;
use crate::support::dblock::Output;
use crate::support::mysql_proxy::{MysqlProxy, Upstream};
use crate::support::pty::{DASH, Terminal};
use crate::support::server::Make;
use crate::support::store::TestStore;

/// A host with one of the URLs of the pair.
struct Host<'a> {
    store: &'a TestStore<'a>,
    url: String,
    /// It tells this host's keys and files from those of the others.
    name: String,
    /// The owner of the key `stale`, which only the replica shows as held.
    former_owner: &'a str,
}

impl Host<'_> {
    fn shell(&self, line: &str) -> Output {
        let call = self.store.shell(line).env("DBLOCK_URL", &self.url);
        call.env("KEY", &self.name)
            .env("FORMER", self.former_owner)
            .env("XDG_STATE_HOME", self.store.file(&self.name))
            .run()
    }

    fn dblock(&self, arguments: &str) -> Output {
        self.shell(&format!("dblock {arguments}"))
    }

    #[track_caller]
    fn assert_prints(&self, arguments: &str, status: i32, words: &str) {
        let output = self.dblock(arguments).code(status);
        assert!(output.text().contains(words), "{words}: {}", output.text());
    }

    fn library(&self) -> Client {
        Client::open_with_password(&self.url, PASSWORD).expect("a client")
    }

    fn uses_the_primary(&self) {
        self.dblock("init").code(0);
        self.dblock("check --key stale --owner $FORMER").code(77);
        self.dblock("renew --key stale --owner $FORMER").code(77);
        self.dblock("status stale").code(77);
        let rows = self.library().store().holders(None).expect("rows");
        assert!(rows.iter().all(|row| row.grant.key.as_str() != "stale"));

        let acquire = "acquire --key $KEY --ttl 1h";
        let owner = self.dblock(acquire).code(0).text().trim().to_owned();
        self.dblock("run --key $KEY -- true").code(75);
        self.dblock("status $KEY").code(0).quiet();
        for command in ["check", "renew", "release"] {
            let arguments = format!("{command} --key $KEY --owner {owner}");
            self.dblock(&arguments).code(0).quiet();
        }
        self.dblock(acquire).code(0);
        self.dblock("force-release $KEY --yes").code(0);
        self.dblock("block $KEY").code(0);
        self.dblock("run --key $KEY -- true").code(75);
        self.dblock("unblock $KEY").code(0);
        self.dblock(WITH_ROW_LOCK).code(0).quiet();

        self.dblock("run --key $KEY --every 1h -- false").code(1);
        self.assert_prints("metrics", 0, &self.name);
        self.assert_prints("history --failed", 0, &self.name);
        self.assert_prints("alert --name $KEY", 0, &self.name);
        self.assert_prints("status --check $KEY", 2, "FAILING");
        self.dblock("resolve $KEY --reason done").code(0);
        self.dblock("retire $KEY").code(0);
        let entry = "0 2 * * * dblock run --every '0 2 * * *' --key $KEY -- true";
        self.shell(&format!("echo \"{entry}\" | dblock crontab --declare"))
            .code(0);
        self.assert_prints("status --keys", 0, &self.name);
        self.dblock("retire $KEY").code(0);
        self.dblock("gc").code(0);
    }

    /// The commands run side by side, because each may retry for the whole timeout.
    fn decides_nothing(&self, status: i32, words: &str) {
        std::thread::scope(|scope| {
            for arguments in [
                "run --key $KEY -- true",
                WITH_ROW_LOCK,
                "acquire --key $KEY",
                "check --key stale --owner $FORMER",
                "renew --key stale --owner $FORMER",
                "release --key stale --owner $FORMER",
                "force-release stale --yes",
                "block $KEY",
                "gc",
            ] {
                scope.spawn(move || self.dblock(arguments).code(status).one_line(&[words]));
            }
        });
    }

    fn monitors_through_replicas(&self) {
        for arguments in ["status", "status --check", "history", "alert --except '*'"] {
            self.dblock(arguments).code(0).quiet();
        }
        self.assert_prints("metrics", 0, "dblock_up 1");
        self.dblock("init").code(0);
        let mut store = self.library().store();
        store.holders(None).expect("rows");
        let key = dblock::internal::lock::Key::new("stale").expect("a key");
        store.unblock(&key).expect_err("a write");
    }

    fn reports_an_outage(&self, words: &str) {
        self.assert_prints("status --check --connect-timeout 2s", 3, words);
        self.assert_prints("metrics --connect-timeout 2s", 69, "dblock_up 0");
        // The fast clock shortens the minute for which `alert` waits.
        let alert = self.shell("faketime -f '+0 x20' dblock alert --connect-timeout 1m");
        assert!(alert.text().contains(words), "{alert:?}");
        let mut terminal = Terminal::with(self.store, DASH);
        for command in ["status stale", "history"] {
            self.dblock(command).code(0).quiet();
            let screen = terminal.command(&format!("dblock {command} --url '{}'", self.url));
            assert_eq!(screen.matches("a replica's data").count(), 1, "{screen}");
        }
    }
}

const WITH_ROW_LOCK: &str = r#"run --url "$DBLOCK_URL&lock=row" --key $KEY -- true"#;

fn only_the_primary_answers(make: Make) {
    let pair = Pair::start(make);
    let store = TestStore::on(pair.primary());
    let acquired = store
        .shell("dblock acquire --key stale --ttl 1h")
        .run()
        .code(0);
    pair.wait_until_level();
    pair.replica().execute("STOP REPLICA");
    store.delete("stale");
    let replica_before = pair.position(pair.replica());
    let mut hosts = Vec::new();
    for account in Account::BOTH {
        for order in pair.both_orders() {
            hosts.push(Host {
                store: &store,
                url: account.url(store.database(), &order),
                name: format!("host-{}", hosts.len()),
                former_owner: acquired.text().trim(),
            });
        }
    }
    hosts.iter().for_each(Host::uses_the_primary);

    pair.primary().execute("SET GLOBAL read_only=1");
    let primary_before = pair.position(pair.primary());
    for host in &hosts {
        host.decides_nothing(78, "are read-only");
        host.monitors_through_replicas();
    }
    assert_eq!(pair.position(pair.primary()), primary_before);

    pair.primary().kill();
    let names_the_primary = format!("cannot reach {}: ", pair.primary().host());
    for host in &hosts {
        host.decides_nothing(69, &names_the_primary);
        host.reports_an_outage(&names_the_primary);
    }
    assert_eq!(pair.position(pair.replica()), replica_before);
}

#[test]
fn timing_slow_only_the_primary_of_mariadb_answers() {
    only_the_primary_answers(Make::Mariadb);
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn only_the_primary_of_mysql_answers() {
    only_the_primary_answers(Make::Mysql);
}

fn doctor_writes_nothing_to_a_replica(make: Make) {
    let pair = Pair::start(make);
    let store = TestStore::on(pair.primary());
    pair.wait_until_level();
    // It is still a replica, but only a write of its own changes its position.
    pair.replica().execute("STOP REPLICA IO_THREAD");
    let before = pair.position(pair.replica());
    for (is_read_only, status) in [(true, 0), (false, 78)] {
        pair.replica()
            .execute(&format!("SET GLOBAL read_only={is_read_only}"));
        for account in Account::BOTH {
            for hosts in pair.both_orders() {
                let found = findings(doctor(&account.url(store.database(), &hosts)), status);
                let has = |check| found.iter().any(|one| one.0 == check);
                assert_eq!(has("writers"), !is_read_only, "{found:?}");
                assert_eq!(
                    has("account"),
                    account == Account::Administrator,
                    "{found:?}"
                );
            }
        }
    }
    let alone = Account::Administrator.url(store.database(), &pair.replica().host());
    let found = findings(doctor(&alone), 0);
    assert!(found.iter().any(|one| one.0 == "replica"), "{found:?}");
    assert_eq!(pair.position(pair.replica()), before);
}

#[test]
fn timing_doctor_writes_nothing_to_a_replica_of_mariadb() {
    doctor_writes_nothing_to_a_replica(Make::Mariadb);
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn doctor_writes_nothing_to_a_replica_of_mysql() {
    doctor_writes_nothing_to_a_replica(Make::Mysql);
}

#[test]
fn a_server_that_cannot_say_whether_it_is_read_only_is_used() {
    let store = TestStore::on_one_server();
    let unknown = &[("@@global.innodb_read_only", "@@global.no_such_variable")];
    let upstream = Upstream::Rewritten(store.database().server().port(), unknown);
    let proxies = [(); 2].map(|()| MysqlProxy::start(upstream.clone()));
    let ports = proxies.each_ref().map(MysqlProxy::port);
    for hosts in [&ports[..1], &ports] {
        let run = store
            .run("k")
            .env("DBLOCK_URL", store.database().url_over(hosts));
        let run = run.job("echo ran").run();
        run.code(0).stdout("ran\n").quiet();
    }
}
