//! What happens to locks when ZooKeeper sessions end, and when they do not.

use std::fs;
use std::net::TcpStream;
use std::sync::LazyLock;
use std::thread;
use std::time::Duration;

use dblock::internal::lock::{Request, Ttl};
use dblock::internal::store::{Acquired, Backend, End, Limits, Released};

use super::contract;
use crate::support::certificates::Authority;
use crate::support::dblock::Dblock;
use crate::support::outcome::once_answered;
use crate::support::outcome::status;
use crate::support::ports::free_port;
use crate::support::proxy::Proxy;
use crate::support::running::Running;
use crate::support::turns::{assert_stops_with, dblock, hold, let_go, run, stress};
use crate::support::zookeeper::{Client, ZooKeeper};
use crate::support::{assert_promise, cleanup, soak, wait};

/// A server in which each test has its own subtree, unless the test stops the server.
static SHARED: LazyLock<ZooKeeper> = LazyLock::new(ZooKeeper::start);

/// A job that runs until it is stopped.
const ENDLESS: &str = "echo $$; exec sleep 60";

fn run_for(url: &str, ttl: &str) -> Dblock {
    dblock(url).args(["run", "--key", "k", "--ttl", ttl])
}

/// Returns the path of the one cell below a node.
#[track_caller]
fn cell(client: &mut Client, root: &str) -> String {
    let mut cells = client.cells(&format!("/{root}"), "k");
    assert_eq!(cells.len(), 1, "{cells:?}");
    cells.remove(0)
}

/// Moves a lease's grant and renewal an hour into the past, as if the server's clock had jumped
/// forward.
fn set_clock_forward(client: &mut Client, cell: &str) {
    let node = client.get(cell).expect("a cell");
    let text = node.text.splitn(3, ' ').nth(2).expect("a text").to_owned();
    let earlier = node.created_at - 3_600_000;
    client.set(cell, &format!("{earlier} {earlier} {text}"));
}

/// Asserts that a job's successor starts only after the job is dead.
#[track_caller]
fn assert_dead_before_the_next(holder: Running, url: &str, pid: i32) {
    let alone = format!("! kill -0 {pid} 2>/dev/null");
    let next = run(url, &["--wait", "30s"]).job(&alone).run();
    assert_promise!(status(&next) == 0, "the job before is alive");
    holder.wait().code(76);
}

#[test]
fn a_job_is_dead_before_its_session_has_expired() {
    let proxy = Proxy::start(SHARED.port());
    let root = "partition";
    let cut_off = format!("zookeeper://127.0.0.1:{}/{root}", proxy.port());
    let mut holder = run(&cut_off, &[]).job(ENDLESS).start();
    let pid = holder.job().pid();
    proxy.refuse();
    assert_dead_before_the_next(holder, &SHARED.url(root), pid);
}

#[test]
fn a_job_is_dead_when_a_server_comes_back_after_its_session() {
    let server = ZooKeeper::start();
    let url = server.url("");
    let mut holder = run(&url, &[]).job(ENDLESS).start();
    let pid = holder.job().pid();
    server.kill();
    wait::until("the job to be stopped", || {
        wait::check(!holder.process().is_alive(), holder.facts())
    });
    server.start_again();
    assert_dead_before_the_next(holder, &url, pid);
}

#[test]
fn timing_job_ends_before_its_session_if_the_server_hangs() {
    let server = ZooKeeper::start();
    assert_stops_with(&server, &server.url(""));
}

#[test]
fn a_holder_whose_lease_was_deleted_stops_its_job() {
    let mut holder = run(&SHARED.url("deleted"), &[]).job(ENDLESS).start();
    holder.job();
    let mut client = SHARED.client();
    let cell = cell(&mut client, "deleted");
    for path in [format!("{cell}/held"), cell] {
        client.delete(&path);
    }
    holder.wait().code(76);
}

/// Each of these keys has a different parent node, which does not exist yet.
#[test]
fn rights_below_the_path_are_enough() {
    let server = ZooKeeper::start();
    let run = |key: &str| {
        let run = dblock(&server.url("apps")).args(["run", "--key", key]);
        run.job("true").run().code(0);
    };
    run("first");
    server.client().protect("/");
    ["a", "b", "c"].into_iter().for_each(run);
}

/// A session outlives its connection, and so does the lease.
#[test]
fn a_broken_connection_ends_no_session() {
    let proxy = Proxy::start(SHARED.port());
    let url = format!("zookeeper://127.0.0.1:{}/broken", proxy.port());
    let holder = run(&url, &[]).hold("exec sleep 5");
    let mut client = SHARED.client();
    let cell = cell(&mut client, "broken");
    let mut seen = || {
        let [cell, held] = [cell.clone(), format!("{cell}/held")].map(|path| client.get(&path));
        (
            cell.expect("a cell").changed_at,
            held.expect("a session").created_at,
        )
    };
    let before = seen();
    proxy.cut();
    wait::until("a renewal", || {
        let now = seen();
        assert_eq!(now.1, before.1, "it is another session");
        wait::check(now.0 > before.0, format!("{now:?}"))
    });
    holder.wait().code(0);
}

#[test]
fn no_clock_ends_a_lease_while_its_session_lives() {
    let (url, mut client) = (SHARED.url("clock"), SHARED.client());
    let by_hand = ["acquire", "--key", "k", "--ttl", "10s"];
    dblock(&url).args(by_hand).run().code(0);
    let cell = cell(&mut client, "clock");
    set_clock_forward(&mut client, &cell);
    run(&url, &[]).job("echo two").run().code(75).stdout("");
    // Without a session the time in the cell decides.
    client.delete(&format!("{cell}/held"));
    run(&url, &[]).job("true").run().code(0);
}

#[test]
fn timing_a_session_that_is_shorter_than_the_lease_is_refused() {
    let server = ZooKeeper::start_with(&["tickTime=100"]);
    let refused = run(&server.url(""), &[]).job("echo one").run();
    let refused = refused.code(78).stdout("");
    refused.one_line(&["maxSessionTimeout", "--ttl of at most 2s"]);
    let fits = run_for(&server.url(""), "2s").job("true");
    fits.run().code(0);
}

fn open(url: &str, call: Duration) -> Box<dyn Backend> {
    let endpoint = dblock::internal::store::endpoint(url, None).expect("a URL");
    endpoint.open(Limits::for_command(call))
}

/// The server executes an attempt after its client has given up.
#[test]
fn an_attempt_whose_answer_was_lost_is_removed_by_the_next() {
    let server = ZooKeeper::start();
    let ttl = Ttl::new(Duration::from_secs(60)).expect("a TTL");
    let mut store = open(&server.url(""), Duration::from_secs(4));
    let before = store.acquire(&contract::request("k", ttl));
    let Ok(Acquired::Granted(before)) = before else {
        panic!("{before:?}");
    };
    let released = store.release(&before, End::Dropped, None);
    assert_eq!(released.expect("an answer"), Released::Released);
    let lost = contract::request("k", ttl);
    server.freeze();
    let error = store.acquire(&lost).expect_err("no answer");
    server.thaw();
    assert!(error.outcome_unknown(), "{error:?}");
    let mut other = open(&server.url(""), wait::LIMIT);
    wait::until("the attempt to be carried out", || {
        let rows = other.holders(None).expect("rows");
        let is_held = rows.iter().any(|row| row.grant.owner == lost.owner);
        wait::check(is_held, format!("{rows:?}"))
    });
    let next = Request {
        former: vec![lost.owner],
        ..contract::request("k", ttl)
    };
    let next = store.acquire(&next).expect("an answer");
    assert!(matches!(next, Acquired::Granted(_)), "{next:?}");
}

#[test]
fn waiters_are_woken_in_the_order_of_their_arrival() {
    let (url, files) = (SHARED.url("order"), cleanup::directory());
    let path = |name: &str| files.path().join(name).display().to_string();
    let holder = hold(&url, files.path());
    let mut client = SHARED.client();
    let waiters: Vec<Running> = (1..5)
        .map(|number| {
            let job = format!("echo {number} >> '{}'", path("order"));
            let waiter = run(&url, &["--wait", "30s"]).job(&job).start();
            wait::until("the waiter to be seen", || {
                let cells = client.cells("/order", "k");
                wait::check(cells.len() == number + 1, format!("{cells:?}"))
            });
            waiter
        })
        .collect();
    let_go(holder, files.path());
    for waiter in waiters {
        waiter.wait().code(0);
    }
    let order = fs::read_to_string(path("order")).expect("the jobs wrote");
    assert_eq!(order, "1\n2\n3\n4\n");
}

/// A waiter may be idle for longer than the session timeout.
#[test]
fn timing_a_waiter_keeps_its_session() {
    let (url, mut client) = (SHARED.url("idle"), SHARED.client());
    let holder = run_for(&url, "20s").hold("exec sleep 4");
    let waiter = run_for(&url, "1s").args(["--wait", "20s"]).job("true");
    let waiter = waiter.start();
    let mut node = || {
        let cells = client.cells("/idle", "k");
        let waiter = cells.into_iter().find(|path| path.contains("@waiter:"));
        waiter.and_then(|path| client.get(&path))
    };
    let first = wait::until("the waiter", || node().ok_or_else(|| "nobody".to_owned()));
    while holder.process().is_alive() {
        if let Some(now) = node() {
            assert_eq!(now.created_at, first.created_at, "it came again");
        }
        thread::sleep(Duration::from_millis(50));
    }
    holder.wait().code(0);
    waiter.wait().code(0);
}

#[test]
fn nodes_belong_to_the_authenticated_user() {
    let port = SHARED.port();
    let url = |user: &str| format!("zookeeper://{user}@127.0.0.1:{port}/apps/locks");
    run(&url("jobs"), &[]).job("true").run().code(0);
    let other = run(&url("other"), &[]).job("true").run().code(78);
    other.one_line(&["denies access to /apps/locks/dblock"]);
}

#[test]
fn tls_verifies_the_server() {
    let files = cleanup::directory();
    let authority = Authority::new("own");
    authority.write(files.path(), "ca.pem");
    let own = authority.issue("zookeeper", &["localhost", "127.0.0.1"]);
    let path = |name: &str| files.path().join(name).display().to_string();
    fs::write(path("own.pem"), own.key + &own.chain).expect("a file");
    let port = free_port();
    let _server = ZooKeeper::start_with(&[
        "maxSessionTimeout=60000",
        "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory",
        &format!("secureClientPort={port}"),
        "secureClientPortAddress=127.0.0.1",
        &format!("ssl.keyStore.location={}", path("own.pem")),
        &format!("ssl.trustStore.location={}", path("ca.pem")),
    ]);
    wait::until("the port with TLS", || {
        TcpStream::connect(("127.0.0.1", port)).map_err(|error| error.to_string())
    });
    let url = format!("zookeeper://localhost:{port}/?ssl-mode=verify-identity");
    // Java loads its TLS during the first handshakes, which on a busy host outlast the limits.
    let answered = |url: &str| {
        once_answered(Duration::from_secs(120), || {
            let run = run_for(url, "30s").arg("--connect-timeout=10s");
            run.job("true").run()
        })
    };
    let unknown = answered(&url);
    unknown.code(78).one_line(&["unknown authority", "ssl-ca"]);
    let known = format!("{url}&ssl-ca={}", path("ca.pem"));
    let nameless = answered(&known).code(78);
    // Java 17.0.15 answers with bad_certificate, and 17.0.21 only with handshake_failure, for which
    // dblock lists other causes too.
    nameless.one_line(&["requires a client certificate", "set ssl-cert and ssl-key"]);
    let named = format!("{known}&ssl-cert={}", path("own.pem"));
    answered(&named).code(0);
}

#[test]
fn tls_on_a_plain_port_is_named_as_such() {
    let url = SHARED.url("?ssl-mode=required");
    wait::until("a refusal", || {
        let run = run(&url, &["--connect-timeout", "1s"]).job("true").run();
        let printed = run.code(69).stderr;
        wait::check(
            printed.contains("did not respond to the TLS handshake"),
            printed,
        )
    });
}

#[test]
fn a_zookeeper_that_is_killed_again_and_again() {
    let server = ZooKeeper::start();
    let length = soak::seconds().unwrap_or(Duration::from_secs(14));
    stress(&server.url(""), length, || {
        server.kill();
        server.start_again();
    });
}
