//! Several hosts, one of which changes its role, address or rows. dblock continues on a writable
//! host, and never mistakes a failure for an answer.

use std::fs;
use std::io::ErrorKind;
use std::net::UdpSocket;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;

use mysql::prelude::Queryable as _;
use mysql::{Conn, OptsBuilder};
use nix::sys::signal::Signal;
use nix::unistd::geteuid;

use crate::support::database::Database;
use crate::support::dblock::{Dblock, Output};
use crate::support::outcome::status;
use crate::support::ports::free_port;
use crate::support::process::Process;
use crate::support::proxy::Proxy;
use crate::support::running::Running;
use crate::support::server::{Server, query_on};
use crate::support::skip::skipped;
use crate::support::store::{THIEF, TestStore};
use crate::support::{PASSWORD, PASSWORD_VARIABLE, assert_promise, wait};

/// A server that only an administrator may write to.
static READ_ONLY: LazyLock<Server> = LazyLock::new(|| Server::start_with(&["--read-only"]));

/// A job of a shell and a child. Both ignore TERM and print their pids.
const DEAF_TREE: &str = "trap '' TERM; echo $$; sleep 60 & echo $!; wait; :";

/// The connect timeout, where it matters.
const CONTACT: Duration = Duration::from_secs(2);

/// What a busy machine may add to a documented time.
fn generous(limit: Duration) -> Duration {
    limit * 2 + Duration::from_secs(2)
}

/// Returns a call of dblock with a different list of hosts.
fn at(call: Dblock, url: &str) -> Dblock {
    call.env("DBLOCK_URL", url)
}

/// Returns the owners and the renewals of a database's rows.
fn rows(database: &Database<'_>) -> Vec<(String, u64)> {
    let rows = database.query("SELECT owner_id, renewals FROM dblock_lock ORDER BY lock_key");
    rows.into_iter()
        .map(|row| (row[0].clone(), row[1].parse().expect("a number")))
        .collect()
}

/// Waits until a job's row on this database has been renewed once more.
#[track_caller]
fn wait_for_renewal(database: &Database<'_>, running: &Running) {
    let before = rows(database);
    assert_eq!(before.len(), 1, "{before:?}");
    wait::until("a renewal", || {
        let now = rows(database);
        wait::check(
            now.len() == 1 && now[0].0 == before[0].0 && now[0].1 > before[0].1,
            format!("{now:?}; {}", running.facts()),
        )
    });
}

/// Waits for this many more connections through a proxy.
#[track_caller]
fn wait_for_connections(proxy: &Proxy, more: usize, running: &Running) {
    let before = proxy.connections();
    wait::until("connections", || match proxy.connections() - before {
        new if new >= more => Ok(()),
        new => Err(format!("{new} of {more}; {}", running.facts())),
    });
}

// Read-only hosts.

/// Checks that both `run` and `acquire` fail promptly at this URL, and name the reason.
#[track_caller]
fn assert_read_only(store: &TestStore<'_>, url: &str, wait: &[&str]) {
    let marker = store.file("started");
    let run = at(store.run("k"), url).args(wait);
    let run = run.args(["--", "touch"]).arg(&marker).run();
    run.code(78)
        .stdout("")
        .one_line(&["read-only"])
        .took_at_most(generous(Duration::from_secs(5)));
    let acquire = store.dblock().args(["acquire", "--key", "k"]);
    let acquire = at(acquire, url).args(wait).run();
    acquire.code(78).stdout("").one_line(&["read-only"]);
    assert!(!marker.exists(), "the job was started");
    store.assert_free("k");
}

/// Without `--wait`, each host is asked once.
const AT_ONCE: &[&str] = &["--no-wait"];

/// With `--wait`, a failover gets until the connect timeout.
const PATIENTLY: &[&str] = &["--wait", "60s", "--connect-timeout", "2s"];

#[test]
fn a_read_only_server_is_named_and_starts_no_job() {
    let store = TestStore::on(&READ_ONLY);
    assert_read_only(&store, &store.url(), AT_ONCE);
    assert_read_only(&store, &store.url(), PATIENTLY);
}

#[test]
fn reports_that_all_hosts_are_read_only() {
    let store = TestStore::on(&READ_ONLY);
    let proxies = [(); 3].map(|()| Proxy::start(READ_ONLY.port()));
    let ports = proxies.each_ref().map(Proxy::port);
    let url = store.database().url_over(&ports);
    assert_read_only(&store, &url, AT_ONCE);
    for proxy in &proxies {
        // One call for each of two commands, without retries.
        assert_eq!(proxy.connections(), 2);
    }
    assert_read_only(&store, &url, PATIENTLY);
    for proxy in &proxies {
        assert!(proxy.connections() > 4, "{}", proxy.connections());
    }
}

/// The lost primary returns before the others have elected a new one, so for a while no host is
/// writable.
#[test]
fn waiter_outlasts_a_failover() {
    let server = Server::start();
    let store = TestStore::on(&server);
    let proxies = [(); 2].map(|()| Proxy::start(server.port()));
    let url = store
        .database()
        .url_over(&proxies.each_ref().map(Proxy::port));
    set_read_only(&server, true);
    let run = at(store.run("k"), &url).args(["--wait", "60s", "--connect-timeout", "30s"]);
    let running = run.args(["--", "true"]).start();
    wait_for_connections(&proxies[0], 3, &running);
    running.assert_running();
    set_read_only(&server, false);
    running.wait().code(0).quiet();
    store.assert_free("k");
}

/// The missing host may be the writable one, and about to be replaced. That is a temporary failure,
/// not a configuration error.
#[test]
fn a_failover_is_not_over_while_a_host_is_missing() {
    let store = TestStore::on(&READ_ONLY);
    let url = store.database().url_over(&[free_port(), READ_ONLY.port()]);
    Dblock::unconfigured()
        .env("DBLOCK_URL", url)
        .env(PASSWORD_VARIABLE, PASSWORD)
        .args(["run", "--key", "k", "--connect-timeout", "1s", "--", "true"])
        .run()
        .code(69)
        .one_line(&["read-only"]);
}

#[test]
fn fails_over_from_a_read_only_host() {
    let store = TestStore::on_server();
    let database = store.database();
    let replica = database.twin(&READ_ONLY);
    let ports = [replica.server().port(), database.server().port()];
    let url = database.url_over(&ports);
    let run = at(store.run("k"), &url).args(["--", "true"]).run();
    run.code(0).quiet();

    let acquire = store.dblock().args(["acquire", "--key", "k"]);
    let acquire = at(acquire, &url).args(["--ttl", "60s"]).run();
    let owner = acquire.code(0).quiet().text().trim_end().to_owned();
    assert_eq!(rows(database), [(owner.clone(), 0)]);
    assert_eq!(rows(&replica), []);

    // The replica has the grant by now. Writes move on to a writable host.
    database.replicate(&replica);
    let by_hand = |command: &str| {
        let call = store.dblock().args([command, "--key", "k"]);
        at(call, &url).args(["--owner", &owner])
    };
    by_hand("renew").run().code(0).quiet();
    assert_eq!(rows(database), [(owner.clone(), 1)]);
    by_hand("release").run().code(0).quiet();
    assert_eq!(rows(database), []);
    assert_eq!(rows(&replica), [(owner, 0)]);
}

fn set_read_only(server: &Server, read_only: bool) {
    let value = u8::from(read_only);
    server.execute(&format!("SET GLOBAL read_only={value}"));
}

#[test]
fn job_survives_a_briefly_read_only_server() {
    let server = Server::start();
    let store = TestStore::on(&server);
    let proxy = Proxy::start(server.port());
    let gate = store.gate();
    let url = store.database().url_at(proxy.port());
    let job = format!("echo $$; {}; exit 5", gate.wait());
    let run = at(store.run("k"), &url).args(["--ttl", "12s"]);
    let mut running = run.job(&job).start();
    running.job();
    set_read_only(&server, true);
    // Each refusal ends a connection. With pauses of 400 ms this takes more
    // than two seconds.
    wait_for_connections(&proxy, 7, &running);
    running.assert_running();
    set_read_only(&server, false);
    wait_for_renewal(store.database(), &running);
    gate.open();
    let output = running.wait().code(5);
    let lines: Vec<_> = output.stderr.lines().collect();
    assert_eq!(lines.len(), 2, "one warning and its end: {lines:?}");
    assert!(lines[0].contains("read-only"), "{lines:?}");
    assert!(lines[1].contains("is working again"), "{lines:?}");
    store.assert_free("k");

    // A caller without a lease fails at once.
    set_read_only(&server, true);
    assert_read_only(&store, &store.url(), AT_ONCE);
    set_read_only(&server, false);
    store.run("k").args(["--", "true"]).run().code(0).quiet();
    store.assert_free("k");
}

/// The job ends while the server is read-only. dblock has two call timeouts to release the row,
/// which is more than the server needs here.
#[test]
fn row_is_released_once_the_server_is_writable() {
    let server = Server::start();
    let store = TestStore::on(&server);
    let proxy = Proxy::start(server.port());
    let gate = store.gate();
    let url = store.database().url_at(proxy.port());
    let job = format!("echo $$; {}; exit 5", gate.wait());
    let run = at(store.run("k"), &url).args(["--ttl", "30s"]);
    let mut running = run.job(&job).start();
    running.job();
    set_read_only(&server, true);
    let connections = proxy.connections();
    gate.open();
    wait::until("the release to be tried again", || {
        let again = proxy.connections() >= connections + 2;
        wait::check(again || !running.process().is_alive(), running.facts())
    });
    set_read_only(&server, false);
    running.wait().code(5).quiet();
    store.assert_free("k");
}

#[test]
fn a_run_moves_to_the_host_that_was_promoted() {
    let (first, second) = (Server::start(), Server::start_with(&["--read-only"]));
    let store = TestStore::on(&first);
    let old = store.database();
    let new = old.twin(&second);
    let gate = store.gate();
    let job = format!("echo $$; {}; exit 5", gate.wait());
    let url = old.url_over(&[first.port(), second.port()]);
    let run = at(store.run("k"), &url).args(["--ttl", "9s"]);
    let mut running = run.job(&job).start();
    running.job();
    first.execute("SET GLOBAL read_only=1");
    old.replicate(&new);
    second.execute("SET GLOBAL read_only=0");
    wait_for_renewal(&new, &running);
    gate.open();
    // The first refusal is not reported, because the next attempt works.
    running.wait().code(5).quiet();
    assert_eq!(rows(&new), []);
    assert_eq!(rows(old).len(), 1, "the demoted host was not written to");
}

// Hosts that are down.

#[test]
fn the_second_host_is_used_when_the_first_is_down() {
    let store = TestStore::on_server();
    let port = store.database().server().port();
    let (refusing, silent) = (Proxy::start(port), Proxy::start(port));
    refusing.refuse();
    silent.hold();
    let bad = [free_port(), refusing.port(), silent.port()];
    let lists = [
        vec![bad[0]],
        vec![bad[1]],
        vec![bad[2]],
        vec![bad[0], bad[1], bad[2]],
        vec![bad[2], bad[2]],
    ];
    for mut ports in lists {
        ports.push(port);
        let url = store.database().url_over(&ports);
        let run = at(store.run("k"), &url).args(["--connect-timeout", "2s"]);
        let run = run.args(["--", "true"]).run();
        run.code(0).quiet().took_at_most(generous(CONTACT));
        store.assert_free("k");
    }
    // The silent host finally delivers what it was sent, which does no harm.
    silent.pass();
    store.run("k").args(["--", "true"]).run().code(0).quiet();
    store.assert_free("k");
}

#[test]
fn silence_of_all_hosts_is_reported_in_time() {
    let store = TestStore::on_server();
    let proxies = [(); 3].map(|()| Proxy::start(store.database().server().port()));
    for proxy in &proxies {
        proxy.hold();
    }
    let ports = proxies.each_ref().map(Proxy::port);
    let url = store.database().url_over(&ports);
    let marker = store.file("started");
    let run = at(store.run("k"), &url).args(["--connect-timeout", "2s"]);
    let run = run.args(["--", "touch"]).arg(&marker).run();
    let run = run.code(69).took_at_most(generous(CONTACT));
    run.one_line(&["no answer"]);
    assert!(!marker.exists(), "the job was started");
    store.assert_free("k");
}

/// Runs a job with two routes to one server, and breaks the first after it was used. Returns
/// dblock's output once the lease has been renewed through the second.
#[track_caller]
fn the_first_way_is_lost(ttl: &str, lose: impl FnOnce(&Proxy)) -> Output {
    let store = TestStore::on_server();
    let port = store.database().server().port();
    let ways = [Proxy::start(port), Proxy::start(port)];
    let gate = store.gate();
    let job = format!("echo $$; {}; exit 5", gate.wait());
    let url = store.database().url_over(&ways.each_ref().map(Proxy::port));
    let run = at(store.run("k"), &url).args(["--ttl", ttl]);
    let mut running = run.job(&job).start();
    running.job();
    assert_eq!(ways.each_ref().map(Proxy::connections), [1, 0]);
    lose(&ways[0]);
    wait::until("a renewal", || match store.rows("k").first() {
        Some(row) if row.renewals > 0 => Ok(()),
        row => {
            running.assert_running();
            Err(format!("{row:?}; {}", running.facts()))
        }
    });
    gate.open();
    let output = running.wait();
    assert_eq!(ways[1].connections(), 1);
    store.assert_free("k");
    output.code(5)
}

#[test]
fn a_run_goes_on_through_the_second_host_when_the_first_dies() {
    the_first_way_is_lost("9s", Proxy::refuse).quiet();
}

/// Noticing total packet loss costs one call timeout. The lease must allow for that, and for an
/// attempt elsewhere.
#[test]
fn a_run_goes_on_through_the_second_host_when_the_first_falls_silent() {
    the_first_way_is_lost("10s", Proxy::hold);
}

/// The same for a release, which has two call timeouts.
#[test]
fn a_row_is_released_through_the_second_host_when_the_first_falls_silent() {
    let store = TestStore::on_server();
    let port = store.database().server().port();
    let ways = [Proxy::start(port), Proxy::start(port)];
    let gate = store.gate();
    let job = format!("echo $$; {}; exit 5", gate.wait());
    let url = store.database().url_over(&ways.each_ref().map(Proxy::port));
    let run = at(store.run("k"), &url).args(["--ttl", "30s"]);
    let mut running = run.job(&job).start();
    running.job();
    ways[0].hold();
    gate.open();
    running.wait().code(5).quiet();
    store.assert_free("k");
}

#[test]
fn timing_the_job_is_dead_before_the_lease_ends_when_every_host_dies() {
    let store = TestStore::on_server();
    let port = store.database().server().port();
    let ways = [Proxy::start(port), Proxy::start(port)];
    let url = store.database().url_over(&ways.each_ref().map(Proxy::port));
    let run = at(store.run("k"), &url).args(["--ttl", "3s"]);
    let mut running = run.job(DEAF_TREE).start();
    let tree = running.processes(2);
    store.wait_for_renewal("k");
    ways[0].hold();
    ways[1].refuse();
    let before = store.row("k");
    let left = wait::until("the job to die", || {
        // The order matters: a process that is dead now is also dead when the store is queried.
        let alive = tree.iter().any(|process| process.is_alive());
        match (alive, store.left_ms("k")) {
            (false, left) => Ok(left),
            (true, left) => Err(format!("it lives, {left} ms left")),
        }
    });
    assert!(left > 0, "the lease had expired {} ms before", -left);
    assert_eq!(store.row("k"), before, "nothing has reached the server");
    running.wait().code(76).says(&["\"k\""]);
}

// Name resolution.

/// Files that one call sees in place of the system's.
struct Names {
    hosts: PathBuf,
    resolver: PathBuf,
}

impl Names {
    /// Fails unless the tests may create a mount namespace.
    fn new(store: &TestStore<'_>) -> Result<Self, String> {
        if !geteuid().is_root() {
            return Err("only root can give a process names of its own".to_owned());
        }
        let names = Self {
            hosts: store.file("hosts"),
            resolver: store.file("resolv.conf"),
        };
        for file in [&names.hosts, &names.resolver] {
            fs::write(file, "").expect("the file can be written");
        }
        let tried = Dblock::program("unshare").args(["--mount", "true"]).run();
        match status(&tried) {
            0 => Ok(names),
            _ => Err(format!("no file system of its own: {}", tried.stderr)),
        }
    }

    /// Sets the addresses of `db.test`. The file is rewritten in place, because it is mounted.
    fn set(&self, addresses: &[&str]) {
        let lines: String = addresses
            .iter()
            .map(|address| format!("{address} db.test\n"))
            .collect();
        fs::write(&self.hosts, lines).expect("the table can be written");
    }

    /// Sets the name server.
    fn ask(&self, server: &str) {
        let line = format!("nameserver {server}\n");
        fs::write(&self.resolver, line).expect("the file can be written");
    }

    /// Returns `dblock run --key k` with these files; options and `--` follow.
    fn run(&self, store: &TestStore<'_>) -> Dblock {
        let script = "mount --bind \"$0\" /etc/hosts && mount --bind \"$1\" /etc/resolv.conf && \
                      shift && exec dblock run --key k \"$@\"";
        let call = store.shell("exec unshare --mount sh -c \"$@\"");
        call.args(["sh", script])
            .arg(&self.hosts)
            .arg(&self.resolver)
    }
}

#[test]
fn a_name_with_several_addresses_leads_to_the_one_that_listens() {
    let (four, six) = (
        Server::shared(),
        Server::start_with(&["--bind-address=::1"]),
    );
    for server in [four, &six] {
        let store = TestStore::on(server);
        let names = match Names::new(&store) {
            Ok(names) => names,
            Err(why) => return skipped(&why),
        };
        let run = store.run("k").args(["--", "true"]).run();
        run.code(0).quiet();
        let url = store
            .database()
            .url_of(&format!("db.test:{}", server.port()));
        for addresses in [["127.0.0.1", "::1"], ["::1", "127.0.0.1"]] {
            names.set(&addresses);
            let run = at(names.run(&store), &url);
            run.args(["--", "true"]).run().code(0).quiet();
        }
        store.assert_free("k");
    }
}

#[test]
fn name_is_resolved_for_each_connection() {
    let first = Server::start();
    let moved = [
        "--bind-address=127.0.0.2",
        &format!("--port={}", first.port()),
    ];
    let second = Server::start_with(&moved);
    let store = TestStore::on(&first);
    let names = match Names::new(&store) {
        Ok(names) => names,
        Err(why) => return skipped(&why),
    };
    let new = store.database().twin(&second);
    let gate = store.gate();
    let url = store
        .database()
        .url_of(&format!("db.test:{}", first.port()));
    names.set(&["127.0.0.1"]);
    let job = format!("echo $$; {}; exit 5", gate.wait());
    let run = at(names.run(&store), &url);
    let mut running = run.args(["--ttl", "9s"]).job(&job).start();
    running.job();
    store.database().replicate(&new);
    first.kill();
    names.set(&["127.0.0.2"]);
    wait_for_renewal(&new, &running);
    gate.open();
    running.wait().code(5).quiet();
    assert_eq!(rows(&new), []);

    // Of several addresses, the one that is up is used, whatever its position.
    for addresses in [["127.0.0.1", "127.0.0.2"], ["127.0.0.2", "127.0.0.1"]] {
        names.set(&addresses);
        let run = at(names.run(&store), &url);
        run.args(["--", "true"]).run().code(0).quiet();
    }
    names.set(&[]);
    let run = at(names.run(&store), &url);
    let run = run.args(["--connect-timeout", "2s", "--", "true"]).run();
    run.code(69)
        .one_line(&["db.test"])
        .took_at_most(generous(CONTACT));
}

/// Receives DNS queries and never answers. If the port is in use, that is another run of this test.
fn silent_name_server() -> (&'static str, Option<UdpSocket>) {
    const ADDRESS: &str = "127.53.53.53";
    match UdpSocket::bind((ADDRESS, 53)) {
        Ok(socket) => (ADDRESS, Some(socket)),
        Err(error) if error.kind() == ErrorKind::AddrInUse => (ADDRESS, None),
        Err(error) => panic!("no port for a name server: {error}"),
    }
}

/// A name server that drops packets makes a lookup take ten seconds.
#[test]
fn dns_timeout_leaves_time_for_the_next_host() {
    let store = TestStore::on_server();
    let names = match Names::new(&store) {
        Ok(names) => names,
        Err(why) => return skipped(&why),
    };
    let (address, _socket) = silent_name_server();
    names.ask(address);
    let port = store.database().server().port();
    let alone = store.database().url_of(&format!("db.test:{port}"));
    let run = at(names.run(&store), &alone).args(["--connect-timeout", "2s"]);
    run.args(["--", "true"])
        .run()
        .code(69)
        .one_line(&[])
        .took_at_least(CONTACT)
        .took_at_most(generous(CONTACT));
    let both = format!("db.test:{port},127.0.0.1:{port}");
    let run = at(names.run(&store), &store.database().url_of(&both));
    let run = run.args(["--connect-timeout", "2s", "--", "true"]).run();
    run.code(0).quiet().took_at_most(generous(CONTACT));
}

// Rows that a promoted replica does not have.

fn assert_dead(tree: &[Process]) {
    let alive: Vec<_> = tree.iter().filter(|process| process.is_alive()).collect();
    assert_promise!(alive.is_empty(), "alive: {alive:?}");
}

#[test]
fn missing_row_is_a_loss_and_is_not_recreated() {
    let store = TestStore::on_server();
    let run = store.run("k").args(["--ttl", "6s"]);
    let mut first = run.job(DEAF_TREE).start();
    let tree = first.processes(2);
    let before = store.row("k");
    store.delete("k");
    let gate = store.gate();
    let job = format!("echo $$; {}; exit 4", gate.wait());
    let mut second = store.run("k").job(&job).start();
    second.job();
    let successor = store.row("k");
    assert_promise!(successor.token > before.token, "{successor:?}");
    first.wait().code(76).one_line(&["\"k\""]);
    assert_dead(&tree);
    assert_eq!(store.row("k").owner, successor.owner);
    gate.open();
    second.wait().code(4).quiet();
    store.assert_free("k");
}

#[test]
fn an_older_row_of_its_own_is_extended() {
    let store = TestStore::on_server();
    let gate = store.gate();
    let job = format!("echo $$; {}; exit 5", gate.wait());
    let run = store.run("k").args(["--ttl", "9s"]);
    let mut first = run.job(&job).start();
    let holder = first.job();
    let before = store.wait_for_renewal("k");
    store.query("UPDATE dblock_lock SET expire_at = expire_at - 3000, renewals = renewals - 1");
    let mut second = store
        .run("k")
        .args(["--wait", "60s"])
        .job("echo $$; exit 4")
        .start();
    let renewed = wait::until("a renewal", || match store.row("k") {
        row if row.expire_at > before.expire_at => Ok(row),
        row => Err(format!("{row:?}; {}", first.facts())),
    });
    assert_eq!((renewed.owner, renewed.token), (before.owner, before.token));
    assert!(holder.is_alive());
    gate.open();
    first.wait().code(5).quiet();
    second.lines(1);
    assert_dead(&[holder]);
    second.wait().code(4);
    store.assert_free("k");
}

/// The missing commits are an earlier holder's release and the current holder's grant.
#[test]
fn the_row_of_an_earlier_owner_is_left_alone() {
    let store = TestStore::on_server();
    let run = store.run("k").args(["--ttl", "6s"]);
    let mut first = run.job(DEAF_TREE).start();
    let tree = first.processes(2);
    store.query(&format!(
        "UPDATE dblock_lock SET owner_id = '{THIEF}', token = token - 1, renewals = 0"
    ));
    let earlier = store.row("k");
    let mut second = store
        .run("k")
        .args(["--wait", "60s"])
        .job("echo $$; exit 4")
        .start();
    wait::until("the loss", || {
        if first.process().is_alive() {
            assert_eq!(store.row("k"), earlier);
            return Err(first.facts());
        }
        Ok(())
    });
    first.wait().code(76).one_line(&["\"k\""]);
    second.lines(1);
    assert_dead(&tree);
    second.wait().code(4);
    store.assert_free("k");
}

/// A member that has lost its group keeps the row locks of what it cannot commit, so a client that
/// stays there waits forever.
#[test]
fn a_host_that_keeps_the_row_is_left_for_another() {
    let stuck = Server::start();
    let store = TestStore::on(&stuck);
    let database = store.database();
    let other = database.twin(Server::shared());
    let mut transaction = database.connect();
    for sql in ["BEGIN", "SELECT * FROM dblock_lock FOR UPDATE"] {
        query_on(&mut transaction, sql).expect("a lock");
    }
    let url = database.url_over(&[stuck.port(), other.server().port()]);
    let gate = store.gate();
    let job = format!("echo $$; {}", gate.wait());
    let mut running = at(store.run("k"), &url).job(&job).start();
    running.job();
    assert_eq!(rows(&other).len(), 1);
    gate.open();
    running.wait().code(0).quiet();
    assert_eq!(rows(&other), []);
}

/// The replicas must not be blamed when the writable host fails.
#[test]
fn error_of_the_primary_outranks_those_of_replicas() {
    let store = TestStore::on_one_server();
    let database = store.database();
    let mut other = database.connect();
    for sql in ["BEGIN", "SELECT * FROM dblock_lock FOR UPDATE"] {
        query_on(&mut other, sql).expect("a lock");
    }
    let replica = database.twin(&READ_ONLY);
    let url = database.url_over(&[database.server().port(), replica.server().port()]);
    let run = store.run("k").args(["--connect-timeout", "3s"]).job("true");
    let host = database.server().host();
    at(run, &url).run().code(69).one_line(&[&host, "(1205)"]);
}

/// With several servers behind one address, the connection that cancels an attempt may reach
/// another server, where the same id belongs to somebody else.
#[test]
fn a_signal_ends_no_session_of_another_server() {
    let (server, other) = (Server::start(), Server::start());
    let store = TestStore::on(&server);
    let database = store.database();
    let twin = database.twin(&other);
    // So that the other server's next ids are below those here.
    for _ in 0..100 {
        server.connect().expect("a connection");
    }
    let mut busy = database.connect();
    query_on(&mut busy, "LOCK TABLES dblock_lock WRITE").expect("locked");
    let proxy = Proxy::start(server.port());
    let run = at(store.run("k"), &database.url_at(proxy.port()));
    let run = run.args(["--connect-timeout", "20s"]).job("true").start();
    let number: u32 = wait::until("an attempt to wait", || {
        let waiting = format!(
            "SELECT id FROM information_schema.processlist WHERE user='{}' AND state LIKE 'Waiting%'",
            database.user()
        );
        let rows = server.try_query(&waiting).expect("an answer");
        rows.first()
            .map(|row| row[0].parse().expect("a number"))
            .ok_or_else(|| run.facts())
    });
    let account = OptsBuilder::new()
        .ip_or_hostname(Some("127.0.0.1"))
        .tcp_port(other.port())
        .prefer_socket(false)
        .user(Some(twin.user()))
        .pass(Some(PASSWORD))
        .db_name(Some(twin.name()));
    let connect = || Conn::new(account.clone()).expect("a connection");
    let strangers = std::iter::repeat_with(connect);
    let mut stranger = strangers
        .take(200)
        .find(|stranger| stranger.connection_id() == number)
        .expect("a session with the same number");
    proxy.lead_to(other.port());
    run.signal(Signal::SIGTERM);
    run.wait().signal(Signal::SIGTERM);
    stranger.query_drop("SELECT 1").expect("it lives");
}
