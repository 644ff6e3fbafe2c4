//! What happens to locks when etcd ends or changes a lease.

use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{env, fs};

use serde_json::{Value, json};

use crate::support::certificates::Authority;
use crate::support::dblock::Dblock;
use crate::support::etcd::{Etcd, ROOT, START, encoded};
use crate::support::outcome::once_answered;
use crate::support::ports::free_port;
use crate::support::proxy::Proxy;
use crate::support::running::Running;
use crate::support::turns::{assert_stops_with, dblock, hold, hold_with_ttl, let_go, run, stress};
use crate::support::{PASSWORD, PASSWORD_VARIABLE, assert_in_time, cleanup, soak, wait};

/// The key that exists for as long as the slot's lease.
const LIVE: &str = "dblock/k\0live:0";

/// Returns the etcd lease to which a lock is attached.
fn lease(server: &Etcd) -> Option<Value> {
    let pairs = server.pairs(LIVE);
    pairs.first().map(|pair| pair["lease"].clone())
}

fn waiters(server: &Etcd) -> usize {
    server.pairs("dblock/k\0waiter:").len()
}

/// Starts a run that waits, and returns when others can see it.
fn queue(server: &Etcd, job: &str) -> Running {
    let before = waiters(server);
    let waiter = run(&server.url(), &["--wait", "30s"]).job(job).start();
    wait::until("the waiter to be seen", || {
        let now = waiters(server);
        wait::check(now > before, format!("{now} waiters"))
    });
    waiter
}

/// Asserts that nobody else is granted the key.
#[track_caller]
fn assert_busy(url: &str) {
    run(url, &[]).job("echo two").run().code(75).stdout("");
}

/// etcd's own lock service gives a lock to a waiter whose lease has expired.
#[test]
fn a_wait_longer_than_the_ttl_ends_with_a_full_lease() {
    let server = Etcd::start(&[]);
    let holder = run(&server.url(), &[]).job("echo $$; sleep 6");
    let mut holder = holder.start();
    holder.job();
    let mut waiter = queue(&server, "echo $$; sleep 5");
    holder.wait().code(0);
    waiter.job();
    let lease = lease(&server).expect("a lease");
    let lease = server.ask("lease/timetolive", &json!({"ID": lease}));
    let left = |field: &str| lease[field].as_str().and_then(|text| text.parse().ok());
    assert_eq!(left("grantedTTL"), Some(4), "{lease}");
    assert_in_time!(left("TTL") >= Some(2), "{lease}");
    waiter.wait().code(0);
}

/// So does a former leader that does not yet know it was replaced.
#[test]
fn a_lease_that_the_server_revokes_too_early_frees_nothing() {
    let (server, files) = (Etcd::start(&[]), cleanup::directory());
    let holder = hold(&server.url(), files.path());
    let revoked = lease(&server).expect("a lease");
    server.ask("lease/revoke", &json!({"ID": revoked}));
    assert_busy(&server.url());
    wait::until("the holder to restore its lease", || {
        let now = lease(&server);
        let is_new = now.as_ref().is_some_and(|now| *now != revoked);
        wait::check(is_new, format!("{now:?}"))
    });
    assert_busy(&server.url());
    let_go(holder, files.path());
    run(&server.url(), &[]).job("true").run().code(0);
}

#[test]
fn a_key_that_outlives_its_lease_can_be_removed() {
    let (server, files) = (Etcd::start(&[]), cleanup::directory());
    let holder = hold(&server.url(), files.path());
    let lease = server.ask("lease/grant", &json!({"TTL": 3600}));
    drop(holder);
    let live = json!({"key": encoded(LIVE), "value": encoded("4"), "lease": lease["ID"]});
    server.ask("kv/put", &live);
    let longer = run(&server.url(), &["--wait", "6s"]).job("echo two");
    longer.run().code(75).stdout("");
    let force = dblock(&server.url()).args(["force-release", "k", "--yes", "--now"]);
    force.run().code(0);
    run(&server.url(), &[]).job("true").run().code(0);
}

/// etcd limits the number of operations in a transaction.
#[test]
fn many_expired_slots_are_removed() {
    let server = Etcd::start(&[]);
    let expired = encoded(r#"1 0 0 {"owner":"x","phase":"held","slots":200,"lasts":0}"#);
    for slot in 0..200 {
        let key = encoded(&format!("dblock/k\0slot:{slot}"));
        server.ask("kv/put", &json!({"key": key, "value": expired}));
    }
    dblock(&server.url()).args(["gc"]).run().code(0);
    assert_eq!(server.pairs("dblock/").len(), 0);
}

#[test]
fn timing_job_ends_before_its_lease_if_the_server_hangs() {
    let server = Etcd::start(&[]);
    assert_stops_with(&server, &server.url());
}

#[test]
fn a_restart_loses_no_lock() {
    let (server, files) = (Etcd::start(&[]), cleanup::directory());
    // On a busy machine, the restart outlasts a short lease.
    let holder = hold_with_ttl(&server.url(), files.path(), "60s");
    server.kill();
    server.start_again();
    assert_busy(&server.url());
    let_go(holder, files.path());
    run(&server.url(), &[]).job("true").run().code(0);
}

#[test]
fn timing_waiters_are_woken_in_the_order_of_their_arrival() {
    let (server, files) = (Etcd::start(&[]), cleanup::directory());
    let holder = hold(&server.url(), files.path());
    let order = files.path().join("order");
    let waiters: Vec<Running> = (1..5)
        .map(|number| queue(&server, &format!("echo {number} >> '{}'", order.display())))
        .collect();
    let_go(holder, files.path());
    for waiter in waiters {
        waiter.wait().code(0);
    }
    let order = fs::read_to_string(order).expect("the jobs wrote");
    assert_eq!(order, "1\n2\n3\n4\n");
}

#[test]
fn a_full_server_grants_nothing() {
    let server = Etcd::start(&["--quota-backend-bytes", "1"]);
    let run = run(&server.url(), &["--connect-timeout", "1s"]);
    let refused = run.job("echo one").run().code(69);
    refused.one_line(&["is full", "--auto-compaction-retention"]);
}

#[test]
fn a_server_without_its_gateway_is_refused() {
    let server = Etcd::start_unready(&["--enable-grpc-gateway=false"]);
    let refused = once_answered(START, || run(&server.url(), &[]).job("echo one").run());
    refused.code(78).one_line(&["--enable-grpc-gateway=false"]);
}

/// Runs commands of `etcdctl` against a server, as `root` if the server has accounts.
#[track_caller]
fn administer(server: &Etcd, commands: &str) {
    let root = env::var(ROOT).unwrap_or_default();
    let path = env::var("PATH").unwrap_or_default();
    let output = Command::new("/bin/sh")
        .args(["-ec", commands])
        .env("PATH", format!("{root}/usr/bin:{path}"))
        .env("ETCDCTL_API", "3")
        .env("ETCDCTL_ENDPOINTS", format!("127.0.0.1:{}", server.port()))
        .output();
    let output = output.expect("a shell");
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{commands}: {printed}");
}

/// The privileges are those of `docs/reference/stores.md`.
#[test]
fn timing_an_account_with_few_rights_is_enough() {
    let (server, files) = (Etcd::start(&[]), cleanup::directory());
    let page = include_str!("../../../docs/reference/stores.md");
    let rights = page.lines().filter(|line| line.starts_with("etcdctl "));
    let rights = rights.collect::<Vec<_>>().join("\n");
    administer(&server, &rights.replace("PASSWORD", PASSWORD));
    let accounts = "etcdctl user add root:root && etcdctl user grant-role root root";
    administer(&server, &format!("{accounts} && etcdctl auth enable"));
    let url = server.url().replace("//", "//dblock@");
    run(&url, &["--every", "1h"]).job("true").run().code(0);
    let status = dblock(&url).args(["status"]).run().code(0);
    assert!(status.text().contains("due every 1h"), "{}", status.text());
    dblock(&url).args(["doctor"]).run().code(0);
    let wrong = run(&url, &[]).env(PASSWORD_VARIABLE, "wrong").job("true");
    wrong.run().code(78).one_line(&["cannot log in"]);
    let nobody = run(&server.url(), &[]).job("true").run();
    nobody.code(78).one_line(&["cannot log in"]);
    let other = format!("etcdctl --user root:root user add other:{PASSWORD}");
    administer(&server, &other);
    let other = server.url().replace("//", "//other@");
    let other = run(&other, &[]).job("true").run();
    other.code(78).one_line(&["prefix dblock/"]);
    // The server forgets all logins.
    let holder = hold(&url, files.path());
    let waiter = run(&url, &["--wait", "20s"]).job("true").start();
    server.kill();
    server.start_again();
    let_go(holder, files.path());
    waiter.wait().code(0);
}

/// Returns how many logins a member has been asked for.
fn logins_at(member: &Etcd) -> u32 {
    let script = format!(
        "curl -s --noproxy '*' http://127.0.0.1:{}/metrics | \
         awk '/^grpc_server_started_total.*\"Authenticate\"/ {{ print $2 }}'",
        member.port()
    );
    let output = Dblock::shell(&script).run().code(0);
    output.text().trim().parse().expect("a number")
}

#[test]
fn a_waiter_logs_in_once_until_its_token_is_refused() {
    let (server, files) = (Etcd::start(&[]), cleanup::directory());
    let account = format!("etcdctl user add root:{PASSWORD} && etcdctl user grant-role root root");
    administer(&server, &format!("{account} && etcdctl auth enable"));
    let url_at = |port: u16| format!("etcd://root@127.0.0.1:{port}");
    let holder = hold(&url_at(server.port()), files.path());

    let proxy = Proxy::start(server.port());
    let waiter = run(&url_at(proxy.port()), &["--wait"]).job("true").start();
    // Each time, the second connection is that of its watch.
    for connections in [2, 4] {
        wait::until("new connections", || {
            wait::check(proxy.connections() >= connections, waiter.facts())
        });
        proxy.cut();
    }
    assert_eq!(logins_at(&server), 2);

    // A new password voids the account's tokens, even if it is the same.
    administer(
        &server,
        &format!(
            "echo {PASSWORD} | etcdctl --user root:{PASSWORD} user passwd root --interactive=false"
        ),
    );
    proxy.cut();
    let_go(holder, files.path());
    waiter.wait().code(0);
}

/// Each login costs the server a bcrypt hash, for which forty renewals have no time.
#[test]
fn timing_slow_forty_jobs_survive_a_member_that_hangs() {
    let (cluster, files) = (
        Etcd::cluster_with(&["--bcrypt-cost=10", "--election-timeout=2000"]),
        cleanup::directory(),
    );
    let account = format!("etcdctl user add root:{PASSWORD} && etcdctl user grant-role root root");
    administer(&cluster[0], &format!("{account} && etcdctl auth enable"));
    let mut members: Vec<_> = cluster.iter().collect();
    members.sort_by_key(|member| member.log().contains("became leader"));
    let hosts: Vec<_> = members
        .iter()
        .map(|member| format!("127.0.0.1:{}", member.port()))
        .collect();
    let url = format!("etcd://root@{}", hosts.join(","));

    let start = |number| {
        let options = format!("run --key job-{number} --ttl 10s --connect-timeout 30s");
        let run = dblock(&url).args(options.split(' ')).cwd(files.path());
        run.job("echo $$; exec sleep 600").start()
    };
    let mut jobs: Vec<_> = (0..40).map(start).collect();
    for job in &mut jobs {
        job.job();
    }

    let logins = || logins_at(members[1]) + logins_at(members[2]);
    let logins_before = logins();

    members[0].freeze();
    let stopped = wait::poll(Duration::from_secs(14), || {
        let stopped = jobs.iter().find(|job| !job.process().is_alive());
        stopped.map(Running::facts).ok_or_else(String::new)
    });
    assert!(stopped.is_err(), "{stopped:?}");
    assert_eq!(logins(), logins_before);
}

/// Returns the flags of a server with TLS on a port of its own.
fn tls(files: &Path, port: u16) -> Vec<String> {
    let authority = Authority::new("own");
    authority.write(files, "ca.pem");
    authority.issue("etcd", &["localhost"]).write(files, "etcd");
    let path = |name: &str| files.join(name).display().to_string();
    let plain = free_port();
    let urls = format!("http://127.0.0.1:{plain},https://127.0.0.1:{port}");
    [
        "--listen-client-urls",
        &urls,
        "--cert-file",
        &path("etcd.pem"),
    ]
    .into_iter()
    .chain(["--key-file", &path("etcd-key.pem")])
    .map(str::to_owned)
    .collect()
}

#[test]
fn tls_verifies_the_server() {
    let (files, port) = (cleanup::directory(), free_port());
    let flags = tls(files.path(), port);
    let flags: Vec<&str> = flags.iter().map(String::as_str).collect();
    let _server = Etcd::start_unready(&flags);
    let ca = files.path().join("ca.pem");
    let known = format!("etcds://localhost:{port}?ssl-ca={}", ca.display());
    let verified = once_answered(START, || run(&known, &[]).job("true").run());
    verified.code(0).quiet();
    let unknown = run(&format!("etcds://localhost:{port}"), &[])
        .job("echo one")
        .run();
    unknown.code(78).one_line(&["unknown authority", "ssl-ca"]);
    let plain = run(&format!("etcd://localhost:{port}"), &[])
        .job("echo one")
        .run();
    plain.code(69).one_line(&["requires TLS", "etcds://"]);
}

#[test]
fn an_etcd_that_is_killed_again_and_again() {
    let server = Etcd::start(&[]);
    let length = soak::seconds().unwrap_or(Duration::from_secs(14));
    stress(&server.url(), length, || {
        server.kill();
        server.start_again();
    });
}

#[test]
#[ignore = "takes a minute, and tests/soak runs it"]
fn members_of_a_cluster_that_are_killed_in_turn() {
    let cluster = Etcd::cluster();
    let hosts = cluster
        .each_ref()
        .map(|member| format!("127.0.0.1:{}", member.port()));
    let length = soak::seconds().unwrap_or(Duration::from_secs(60));
    let mut dead = 0;
    cluster[dead].kill();
    stress(&format!("etcd://{}", hosts.join(",")), length, || {
        cluster[dead].start_again();
        dead = (dead + 1) % cluster.len();
        cluster[dead].kill();
    });
}
