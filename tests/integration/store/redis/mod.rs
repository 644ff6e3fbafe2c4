//! What happens to locks when Redis loses data.

mod advice;
mod defaults;
mod replicas;
mod scripts;
mod sentinel;

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fs, thread};

use crate::commands::doctor::findings;
use crate::support::certificates::Authority;
use crate::support::outcome::status;
use crate::support::ports::free_port;
use crate::support::proxy::Proxy;
use crate::support::redis::{Redis, quorum};
use crate::support::running::Running;
use crate::support::turns::{assert_stops_with, dblock, hold, let_go, run, stress};
use crate::support::{PASSWORD, PASSWORD_VARIABLE, assert_promise, cleanup, soak, wait};

/// How long the servers of these tests grant nothing after their start.
const SETTLE: &str = "settle=4s";

/// Returns the URL of servers that are tried in this order.
fn url(servers: &[&Redis]) -> String {
    let hosts: Vec<String> = servers
        .iter()
        .map(|server| format!("127.0.0.1:{}", server.port()))
        .collect();
    format!("redis://{}?{SETTLE}", hosts.join(","))
}

/// Waits until a server has this lease again, and knows of no others that it may have lost.
fn await_restored(server: &Redis) {
    wait::until("the holder to restore its lease", || {
        let owned: bool = server.ask("HEXISTS dblock:cells:k slot:0");
        let open: Option<u64> = server.ask("HGET dblock:server open");
        let (seconds, _): (u64, u64) = server.ask("TIME");
        let is_open = open.is_some_and(|open| open < 1000 * seconds);
        wait::check(owned && is_open, format!("{owned}, {open:?}"))
    });
}

fn replica_of(server: &Redis) -> Redis {
    let replica = Redis::start(&[]);
    follow(&replica, server);
    replica
}

fn follow(replica: &Redis, server: &Redis) {
    let () = replica.ask(&format!("REPLICAOF 127.0.0.1 {}", server.port()));
    wait::until("the replica to follow", || {
        let info: String = replica.ask("INFO replication");
        wait::check(info.contains("master_link_status:up"), info)
    });
}

/// Returns whether `doctor` finds that the server grants nothing yet.
fn settles(url: &str) -> bool {
    let doctor = dblock(url).arg("doctor").run();
    doctor.text().contains("granting leases yet")
}

#[test]
fn job_without_a_limit_waits_for_a_server_that_has_just_started() {
    let server = Redis::start(&[]);
    let (_servers, quorum) = independent(3);
    let runs = [url(&[&server]), quorum].map(|url| run(&url, &[]).job("echo one").start());
    for run in runs {
        run.wait().code(0).stdout("one\n");
    }
}

#[test]
fn wait_limit_holds_while_the_server_settles() {
    let server = Redis::start(&[]);
    let url = url(&[&server]).replace(SETTLE, "settle=1h");
    for limit in [&["--no-wait"][..], &["--wait", "1s"]] {
        let refused = run(&url, limit).job("echo one").run().code(75);
        refused.stdout("").one_line(&["has just started"]);
    }
    let soon = url.replace("settle=1h", SETTLE);
    run(&soon, &["--wait", "25s"])
        .job("true")
        .run()
        .code(0)
        .quiet();
}

/// Waits until a server has been up for longer than [`SETTLE`].
fn await_uptime(server: &Redis) {
    wait::until("the server to be up for long enough", || {
        let info: redis::InfoDict = server.ask("INFO server");
        let uptime = info.get::<u32>("uptime_in_seconds");
        wait::check(uptime > Some(5), format!("{uptime:?}"))
    });
}

#[test]
fn server_that_has_long_been_up_grants_at_once() {
    let server = Redis::start(&["--appendonly", "yes"]);
    // The first use, and then the first after a restart.
    for _ in 0..2 {
        await_uptime(&server);
        run(&url(&[&server]), &["-n"]).job("true").run().code(0);
        server.kill();
        server.start_again();
    }
}

#[test]
fn loss_that_leaves_no_record_is_seen_in_the_statistics() {
    let losses = [
        "FLUSHALL",
        "FLUSHDB,CONFIG RESETSTAT",
        "SWAPDB 0 1",
        "DEL dblock:server dblock:keys dblock:cells:k",
    ];
    let servers = losses.map(|_| Redis::start(&[]));
    for (server, loss) in servers.iter().zip(losses) {
        let url = url(&[server]);
        await_uptime(server);
        let acquire = dblock(&url).args(["acquire", "-n", "--key", "k", "--ttl", "4s"]);
        acquire.run().code(0);
        loss.split(',')
            .for_each(|command| server.ask::<()>(command));
        let second = run(&url, &["-n"]).job("echo two").run();
        assert_promise!(second.text().is_empty(), "two holders after {loss}");
        second.code(75);
    }
}

#[test]
fn each_sign_of_lost_data_begins_the_settle_time() {
    let (server, other) = (Redis::start(&[]), Redis::start(&[]));
    let url = url(&[&server]).replace(SETTLE, "settle=1h");
    let closes = |url: &str, sign: &str, event: &dyn Fn()| {
        assert!(settles(url));
        let () = server.ask("HSET dblock:server since 0");
        assert!(!settles(url), "before {sign}");
        event();
        assert!(settles(url), "after {sign}");
    };
    for commands in [
        "FLUSHALL,CONFIG RESETSTAT",
        "SWAPDB 0 1",
        "SET cached 1 EX 999,CONFIG SET maxmemory-policy volatile-lru,CONFIG SET maxmemory 1,\
         CONFIG SET maxmemory 0",
    ] {
        let ask = |command| server.ask::<()>(command);
        closes(&url, commands, &|| commands.split(',').for_each(ask));
    }
    closes(&url, "a failover and back", &|| {
        follow(&other, &server);
        let () = other.ask("REPLICAOF NO ONE");
        follow(&server, &other);
        let () = server.ask("REPLICAOF NO ONE");
    });
    let confirmed = format!("{url}&replicas=1");
    closes(&confirmed, "a new replica", &|| follow(&other, &server));
}

#[test]
fn a_clock_that_is_set_back_does_not_prolong_the_settle_time() {
    let server = Redis::start(&[]);
    let url = url(&[&server]);
    dblock(&url).args(["status", "k"]).run();
    let () = server.ask("HINCRBY dblock:server since 7200000");
    run(&url, &[]).job("true").run().code(0);
}

/// Version 0.1 recorded less about the server.
#[test]
fn an_upgrade_closes_no_key() {
    let server = Redis::start(&[]);
    let url = url(&[&server]).replace(SETTLE, "settle=1h");
    assert!(settles(&url));
    let () = server.ask("HDEL dblock:server since data");
    let () = server.ask("HINCRBY dblock:server open -3600000");
    run(&url, &[]).job("true").run().code(0);
}

#[test]
fn a_full_server_renews_a_lease_and_notes_its_end() {
    let (server, files) = (Redis::start(&[]), cleanup::directory());
    let url = server.url(0);
    let every = || dblock(&url).args(["run", "--key", "k", "--ttl", "9s", "--every", "1h"]);
    let mut holder = every().job(&gated(files.path())).start();
    holder.job();
    let () = server.ask("CONFIG SET maxmemory 1");
    await_renewal(&server, &holder);
    let_go(holder, files.path());
    let schedule: String = server.ask("HGET dblock:cells:k slot:65534");
    assert!(schedule.contains("took"), "{schedule}");
}

/// Returns a job that lasts until [`let_go`].
fn gated(files: &Path) -> String {
    let gate = files.join("gate");
    format!(
        "echo $$; until [ -e '{}' ]; do sleep 0.2; done",
        gate.display()
    )
}

fn await_renewal(server: &Redis, holder: &Running) {
    let lease = || server.ask::<Option<String>>("HGET dblock:cells:k slot:0");
    let before = lease();
    wait::until("a renewal", || {
        wait::check(lease() != before, holder.facts())
    });
}

#[test]
fn a_restart_without_data_loses_no_lock() {
    let (server, files) = (Redis::start(&[]), cleanup::directory());
    let url = url(&[&server]);
    let holder = hold(&url, files.path());
    server.kill();
    server.start_again();
    // Its lease may be one of those that the server has lost.
    run(&url, &[]).job("echo two").run().code(75).stdout("");
    await_restored(&server);
    run(&url, &[]).job("echo two").run().code(75).stdout("");
    let_go(holder, files.path());
    run(&url, &["--wait", "10s"]).job("true").run().code(0);
}

/// The replica has never heard of the lease, as after a failover that lost the last writes.
#[test]
fn promoted_replica_without_the_lease_does_not_grant() {
    let (first, files) = (Redis::start(&[]), cleanup::directory());
    let second = replica_of(&first);
    let () = second.ask("REPLICAOF NO ONE");
    let both = url(&[&first, &second]) + "&replicas=0";
    let holder = hold(&both, files.path());
    first.kill();
    run(&both, &[]).job("echo two").run().code(75).stdout("");
    await_restored(&second);
    run(&both, &[]).job("echo two").run().code(75).stdout("");
    let_go(holder, files.path());
    // Afterwards it is available again.
    for _ in 0..2 {
        run(&both, &["--wait", "10s"]).job("true").run().code(0);
    }
}

/// Somebody flushed a cache, without thinking of the locks.
#[test]
fn a_flush_gives_no_lock_away() {
    let (server, files) = (Redis::start(&[]), cleanup::directory());
    let url = url(&[&server]);
    let holder = hold(&url, files.path());
    let () = server.ask("FLUSHALL");
    run(&url, &[]).job("echo two").run().code(75).stdout("");
    await_restored(&server);
    run(&url, &[]).job("echo two").run().code(75).stdout("");
    let_go(holder, files.path());
}

#[test]
fn a_server_that_may_delete_locks_is_refused() {
    let flags = ["--maxmemory", "50mb", "--maxmemory-policy", "allkeys-lru"];
    let server = Redis::start(&flags);
    let refused = run(&server.url(0), &[]).job("echo one").run();
    refused
        .code(78)
        .one_line(&["maxmemory-policy", "allkeys-lru", "noeviction"]);
}

#[test]
fn a_full_server_grants_nothing() {
    let server = Redis::start(&["--maxmemory", "1"]);
    let run = run(&server.url(0), &["--connect-timeout", "1s"]);
    run.job("echo one")
        .run()
        .code(69)
        .one_line(&["memory limit"]);
}

#[test]
fn a_lease_that_no_replica_confirms_is_not_used() {
    let server = Redis::start(&[]);
    let url = format!("{}&replicas=1", server.url(0));
    let alone = run(&url, &["--connect-timeout", "1s"]);
    let alone = alone.job("echo one").run().code(69);
    alone.one_line(&["0 of 1 required"]);
    let _replica = replica_of(&server);
    run(&url, &["--wait", "10s"]).job("true").run().code(0);
}

#[test]
fn timing_job_ends_before_its_lease_if_the_server_hangs() {
    let server = Redis::start(&[]);
    assert_stops_with(&server, &server.url(0));
}

#[test]
fn waiters_are_woken_in_the_order_of_their_arrival() {
    let (server, files) = (Redis::start(&[]), cleanup::directory());
    let url = server.url(0);
    let holder = hold(&url, files.path());
    let order = files.path().join("order");
    let waiters: Vec<Running> = (1..5)
        .map(|number| {
            let job = format!("echo {number} >> '{}'", order.display());
            let waiter = run(&url, &["--wait", "30s"]).job(&job).start();
            wait::until("the waiter to be seen", || {
                let cells: u32 = server.ask("HLEN dblock:cells:k");
                wait::check(cells == number + 1, format!("{cells} cells"))
            });
            waiter
        })
        .collect();
    let_go(holder, files.path());
    for waiter in waiters {
        waiter.wait().code(0);
    }
    let order = fs::read_to_string(order).expect("the jobs wrote");
    assert_eq!(order, "1\n2\n3\n4\n");
}

/// The privileges are those of `docs/reference/stores.md`.
#[test]
fn an_account_with_few_rights_is_enough() {
    let server = Redis::start(&[]);
    let page = include_str!("../../../../docs/reference/stores.md");
    let rights = page.lines().find(|line| line.starts_with("ACL SETUSER"));
    let rights = rights.expect("the page has the command");
    let () = server.ask(&rights.replace("PASSWORD", PASSWORD));
    let socket = server.socket();
    let url = format!("redis://dblock@?settle=0s&socket={}", socket.display());
    let every = run(&url, &["--every", "1h"]);
    every.job("true").run().code(0);
    let status = dblock(&url).args(["status"]).run().code(0);
    assert!(status.text().contains("due every 1h"), "{}", status.text());
    let metrics = dblock(&url).args(["metrics", "k"]).run().code(0);
    assert!(metrics.text().contains("{key=\"k\"}"), "{}", metrics.text());
    let wrong = run(&url, &[]).env(PASSWORD_VARIABLE, "wrong");
    wrong
        .job("true")
        .run()
        .code(78)
        .one_line(&["cannot log in"]);
    // The lease was granted, and must not stay.
    let () = server.ask("ACL SETUSER dblock -wait");
    let confirmed = run(&format!("{url}&replicas=1"), &["--connect-timeout", "1s"]);
    confirmed.job("echo one").run().code(69).stdout("");
    run(&url, &[]).job("true").run().code(0);
}

#[test]
fn tls_verifies_the_server() {
    let files = cleanup::directory();
    let authority = Authority::new("own");
    authority.write(files.path(), "ca.pem");
    let own = authority.issue("redis", &["localhost"]);
    let path = |name: &str| files.path().join(name).display().to_string();
    fs::write(path("chain.pem"), own.chain).expect("a file");
    fs::write(path("key.pem"), own.key).expect("a file");
    let port = free_port();
    let _server = Redis::start(&[
        "--port",
        "0",
        "--tls-port",
        &port.to_string(),
        "--tls-cert-file",
        &path("chain.pem"),
        "--tls-key-file",
        &path("key.pem"),
        "--tls-auth-clients",
        "no",
    ]);
    let url = format!("rediss://localhost:{port}?settle=0s");
    let unknown = run(&url, &[]).job("echo one").run();
    unknown.code(78).one_line(&["unknown authority", "ssl-ca"]);
    let known = format!("{url}&ssl-ca={}", path("ca.pem"));
    run(&known, &[]).job("true").run().code(0);
    let plain = run(&url.replace("rediss", "redis"), &[]).job("true").run();
    plain.code(69).one_line(&["rediss://"]);
}

/// Starts independent servers, and returns them with their URL.
fn independent(count: usize) -> (Vec<Redis>, String) {
    let servers = (0..count).map(|_| Redis::start(&[]));
    let servers: Vec<_> = servers.collect();
    let url = quorum(&servers, 0, "4s");
    (servers, url)
}

/// Three of five restart without their data, so a majority does not know the lease
/// (redis.io, "Distributed Locks", on crash recovery).
#[test]
fn emptied_servers_do_not_outvote_intact_ones() {
    let (servers, url) = independent(5);
    let files = cleanup::directory();
    let holder = hold(&url, files.path());
    for server in &servers[..3] {
        server.kill();
        server.start_again();
    }
    run(&url, &[]).job("echo two").run().code(75).stdout("");
    servers[..3].iter().for_each(await_restored);
    run(&url, &[]).job("echo two").run().code(75).stdout("");
    let_go(holder, files.path());
    run(&url, &["--wait", "10s"]).job("true").run().code(0);
}

/// Each use is a plain run, which neither obeys nor changes what the key remembers.
#[test]
fn restarts_in_turn_lose_nothing_that_a_key_remembers() {
    let servers = [(); 3].map(|()| Redis::start(&[]));
    let url = quorum(&servers, 0, "0s");
    let job = |options: &[&str]| run(&url, options).job("echo ran").run();
    for options in [&["--once"][..], &["--order", "50"]] {
        job(options).code(0).stdout("ran\n");
    }
    for server in &servers {
        server.kill();
        server.start_again();
        job(&[]).code(0);
    }
    job(&["--once"]).code(0).stdout("");
    for server in &servers {
        server.kill();
        server.start_again();
        // The emptied server alone would take this for the highest number.
        job(&["--order", "49"]).code(79).stdout("");
    }
}

#[test]
fn restarts_in_turn_lose_no_schedule() {
    let servers = [(); 3].map(|()| Redis::start(&[]));
    let url = quorum(&servers, 0, "0s");
    let job = || {
        let run = run(&url, &["--every", "1h", "--grace", "1h"]);
        run.job("echo ran").run().code(0)
    };
    job().stdout("ran\n");
    for server in servers.iter().chain(&servers) {
        server.kill();
        server.start_again();
        job().stdout("");
    }
}

#[test]
fn restarts_in_turn_under_a_running_build_lose_no_number() {
    let servers = [(); 3].map(|()| Redis::start(&[]));
    let (url, files) = (quorum(&servers, 0, "0s"), cleanup::directory());
    run(&url, &["--order", "50"]).job("true").run().code(0);
    let holder = hold(&url, files.path());
    for server in &servers {
        server.kill();
        server.start_again();
        wait::until("the server to have the lease and the number", || {
            let card = dblock(&server.url(0)).args(["status", "k"]).run();
            let has_both = status(&card) == 0 && card.text().contains("--order");
            wait::check(has_both, card.text().to_owned())
        });
    }
    let_go(holder, files.path());
    run(&url, &["--order", "49"]).job("true").run().code(79);
}

#[test]
fn runs_do_not_copy_back_what_is_being_retired() {
    let servers = [(); 3].map(|()| Redis::start(&[]));
    let url = quorum(&servers, 0, "0s");
    let build = |number| run(&url, &["--wait", "--order", number]).job("true").run();
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let _over = soak::Over(&is_over);
        for _ in 0..2 {
            scope.spawn(|| {
                while !is_over.load(Ordering::Relaxed) {
                    run(&url, &[]).job("true").run();
                }
            });
        }
        for _ in 0..6 {
            build("50").code(0);
            dblock(&url).args(["retire", "k"]).run().code(0);
            build("1").code(0);
        }
    });
}

#[test]
fn retire_leaves_a_success_that_comes_while_it_runs() {
    let servers = [(); 3].map(|()| Redis::start(&[]));
    let url = quorum(&servers, 0, "0s");
    let once = || run(&url, &["--once"]).job("echo ran").run().code(0);
    once().stdout("ran\n");
    let retire = dblock(&url).args(["retire", "k"]).start();
    wait::until("the job to run again", || {
        wait::check(once().text() == "ran\n", retire.facts())
    });
    retire.wait().code(0);
    once().stdout("");
}

#[test]
fn a_success_that_is_being_removed_is_not_copied_back() {
    let servers = [(); 3].map(|()| Redis::start(&[]));
    let url = quorum(&servers, 0, "0s");
    let hourly = || run(&url, &["--once-per", "1h"]).job("echo ran");
    hourly().run().code(0).stdout("ran\n");
    // This is how far a `force-release` has got when the next start comes.
    for server in &servers[..2] {
        let remove = dblock(&server.url(0)).args(["force-release", "--yes", "k"]);
        remove.run().code(0);
    }
    hourly().run().code(0).stdout("ran\n");
}

#[test]
fn retire_says_if_a_server_of_a_quorum_is_missing() {
    let servers = [(); 3].map(|()| Redis::start(&[]));
    let url = quorum(&servers, 0, "0s");
    let retire = || {
        run(&url, &["--once"]).job("true").run().code(0);
        dblock(&url).args(["retire", "k"]).run().code(0)
    };
    retire().quiet();
    servers[0].kill();
    retire().one_line(&["1 of 3 servers", "retire it again"]);
}

/// Upstash seems to be such a server.
#[test]
fn doctor_promises_no_pause_if_the_server_has_no_run_id() {
    let server = Redis::start(&[]);
    let (hiding, plain) = (Proxy::start(server.port()), Proxy::start(server.port()));
    hiding.replace_in_answers("run_id", "run_no");

    for (proxy, expected) in [(plain, "ok"), (hiding, "warning")] {
        let url = format!("redis://127.0.0.1:{}?{SETTLE}", proxy.port());
        run(&url, &["--wait"]).job("true").run().code(0).quiet();

        let findings = findings(dblock(&url).args(["doctor", "--json", "--ttl", "4s"]), 0);
        let restarts = findings.iter().find(|(check, ..)| check == "restarts");
        assert_eq!(restarts.expect("a finding").1, expected, "{findings:?}");
    }
}

/// Redis Cloud is such a server. Any Redis refuses ROLE in a script, so that stands in for INFO.
#[test]
fn a_server_that_allows_no_info_in_scripts_works_without_a_settle_time() {
    let server = Redis::start(&[]);
    let _replica = replica_of(&server);
    let proxy = Proxy::start(server.port());
    proxy.replace_in_requests("'INFO', 'replication'", "'ROLE'               ");
    let url = |options: &str| format!("redis://127.0.0.1:{}?{options}", proxy.port());

    let without = url("settle=0s");
    let scheduled = run(&without, &["--every", "1h"]).job("echo ran");
    scheduled.run().code(0).stdout("ran\n");
    let status = dblock(&without).arg("status").run().code(0);
    assert!(status.text().contains("due every 1h"), "{status:?}");

    let confirmed = dblock(&url("settle=0s&replicas=1")).args(["block", "other"]);
    let output = confirmed.run().code(0);
    assert!(!output.stderr_text().contains("confirmed"), "{output:?}");

    let refused = run(&url(SETTLE), &[]).job("echo ran").run().code(78);
    refused
        .stdout("")
        .one_line(&["does not allow INFO in scripts", "settle=0s"]);
}

#[test]
fn doctor_warns_of_servers_without_appendonly() {
    let findings = |url: &str| dblock(url).arg("doctor").run().code(0).text().to_owned();
    let forgetful = [(); 3].map(|()| Redis::start(&[]));
    assert!(findings(&forgetful[0].url(0)).contains("--once"));
    assert!(findings(&quorum(&forgetful, 0, "0s")).contains("every server"));
    let durable = [(); 3].map(|()| Redis::start(&["--appendonly", "yes"]));
    assert!(!findings(&durable[0].url(0)).contains("appendonly"));
    assert!(!findings(&quorum(&durable, 0, "0s")).contains("appendonly"));
}

#[test]
fn timing_job_runs_with_a_majority_and_stops_without() {
    let (servers, url) = independent(3);
    let files = cleanup::directory();
    servers[0].kill();
    let holder = hold(&url, files.path());
    run(&url, &[]).job("echo two").run().code(75).stdout("");
    let_go(holder, files.path());
    assert_stops_with(&servers[1], &url);
}

#[test]
fn majority_decides_a_login_failure() {
    let (_servers, url) = independent(3);
    let wrong = run(&url, &[]).env(PASSWORD_VARIABLE, "wrong");
    let wrong = wrong.job("true").run().code(78);
    wrong.one_line(&["3 of 3 servers", "cannot log in"]);
    let doctor = dblock(&url).args(["doctor"]).run();
    let found = doctor.text();
    assert!(found.contains("3 of 3 are responding"), "{found}");
}

fn stress_with_restarts(flags: &[&str]) {
    let server = Redis::start(flags);
    let length = soak::seconds().unwrap_or(Duration::from_secs(14));
    stress(&url(&[&server]), length, || {
        server.kill();
        server.start_again();
    });
}

#[test]
fn a_redis_that_is_killed_again_and_again() {
    stress_with_restarts(&["--appendonly", "yes"]);
}

#[test]
fn a_redis_that_forgets_everything_again_and_again() {
    stress_with_restarts(&["--appendonly", "no"]);
}

/// Each comes back without its data, while the others go on.
#[test]
fn independent_servers_that_are_killed_in_turn() {
    let (servers, url) = independent(3);
    let length = soak::seconds().unwrap_or(Duration::from_secs(14));
    let mut turn = servers.iter().cycle();
    stress(&url, length, || {
        let server = turn.next().expect("there are some");
        server.kill();
        server.start_again();
    });
}

/// The old server comes back as a replica of the new one.
#[test]
#[ignore = "takes a minute, and tests/soak runs it"]
fn replicas_that_take_over_again_and_again() {
    let first = Redis::start(&[]);
    let second = replica_of(&first);
    let servers = [&first, &second];
    let length = soak::seconds().unwrap_or(Duration::from_secs(60));
    let mut current = 0;
    stress(&(url(&servers) + "&replicas=0"), length, || {
        let (old, new) = (servers[current], servers[1 - current]);
        old.kill();
        let () = new.ask("REPLICAOF NO ONE");
        old.start_again();
        let port = new.port();
        let () = old.ask(&format!("REPLICAOF 127.0.0.1 {port}"));
        current = 1 - current;
    });
}
