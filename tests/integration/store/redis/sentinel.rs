//! A primary with two replicas, and their failovers.

use std::collections::HashMap;
use std::time::Duration;

use super::replicas::{await_replicas, every_write_reaches_the_new_primary};
use super::{SETTLE, await_renewal, follow, gated, replica_of, url};
use crate::support::redis::Redis;
use crate::support::turns::{dblock, let_go};
use crate::support::{assert_promise, cleanup, wait};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the servers, the primary first, and their URL.
fn servers(settle: &str) -> ([Redis; 3], String) {
    let primary = Redis::start(&[]);
    let [second, third] = [(); 2].map(|()| replica_of(&primary));
    let servers = [primary, second, third];
    let url = url(&servers.each_ref()).replace(SETTLE, &format!("settle={settle}&replicas=1"));
    // Avoids the wait at the first use.
    dblock(&url).args(["status", "k"]).run();
    let () = servers[0].ask("HSET dblock:server since 0");
    (servers, url)
}

/// Starts three Sentinels, and waits until they know each other and both replicas.
fn sentinels(primary: &Redis) -> [Redis; 3] {
    let sentinels = [(); 3].map(|()| primary.sentinel());
    for sentinel in &sentinels {
        wait::within(TIMEOUT, "the Sentinels to know everybody", || {
            let known: HashMap<String, String> = sentinel.ask("SENTINEL MASTER locks");
            let all = known["num-slaves"] == "2" && known["num-other-sentinels"] == "2";
            wait::check(all, format!("{known:?}"))
        });
    }
    sentinels
}

/// Waits until the Sentinel has promoted one of these replicas.
fn promoted<'a>(sentinel: &Redis, replicas: &'a [Redis]) -> &'a Redis {
    wait::within(TIMEOUT, "a failover", || {
        let (_, port): (String, u16) = sentinel.ask("SENTINEL GET-MASTER-ADDR-BY-NAME locks");
        let new = replicas.iter().find(|server| server.port() == port);
        new.ok_or_else(|| sentinel.log())
    })
}

/// Checks that a job keeps its lock when `fault` hits the primary, which is the first host.
fn a_job_outlives(fault: impl Fn(&Redis, &Redis)) {
    let ((servers, url), files) = (servers("30s"), cleanup::directory());
    let sentinels = sentinels(&servers[0]);
    let run = || dblock(&url).args(["run", "--key", "k", "--ttl", "30s"]);
    let mut holder = run().job(&gated(files.path())).start();
    holder.job();
    fault(&servers[0], &sentinels[0]);
    let primary = promoted(&sentinels[0], &servers[1..]);
    for _ in 0..2 {
        await_renewal(primary, &holder);
        let second = run().job("echo two").run();
        assert_promise!(second.text().is_empty(), "two jobs ran");
        second.code(75);
    }
    let_go(holder, files.path());
}

#[test]
#[ignore = "takes half a minute; tests/matrix redis"]
fn a_job_outlives_a_primary_that_dies() {
    a_job_outlives(|primary, _| primary.kill());
}

#[test]
#[ignore = "takes half a minute; tests/matrix redis"]
fn a_job_outlives_a_primary_that_hangs() {
    a_job_outlives(|primary, _| primary.freeze());
}

/// For some seconds, the old primary runs beside the new one.
#[test]
#[ignore = "takes half a minute; tests/matrix redis"]
fn a_job_outlives_a_failover_on_request() {
    a_job_outlives(|_, sentinel| sentinel.ask("SENTINEL FAILOVER locks"));
}

#[test]
#[ignore = "takes a minute; tests/matrix redis"]
fn every_write_outlasts_a_failover_on_request() {
    let (servers, url) = servers("30s");
    let sentinels = sentinels(&servers[0]);

    every_write_reaches_the_new_primary(&url, || {
        let () = sentinels[0].ask("SENTINEL FAILOVER locks");
        let primary = promoted(&sentinels[0], &servers[1..]);
        await_replicas(&servers[0], 0);
        let old: String = servers[0].ask("INFO replication");
        assert!(old.contains("role:master"), "it takes no writes: {old}");
        primary
    });
}

/// The old primary keeps one replica for longer than the new one settles.
#[test]
#[ignore = "takes half a minute; tests/matrix redis"]
fn a_replica_that_changes_sides_confirms_no_second_job() {
    let (([old, between, new], _), files) = (servers("8s"), cleanup::directory());
    let run = |server| {
        let url = url(&[server]).replace(SETTLE, "settle=8s&replicas=1");
        dblock(&url).args(["run", "--key", "k", "--ttl", "8s"])
    };
    let () = new.ask("REPLICAOF NO ONE");
    let mut holder = run(&old).job(&gated(files.path())).start();
    let job = holder.job();
    let alone = run(&new).args(["--connect-timeout", "2s"]);
    alone.job("echo two").run().code(69).stdout("");
    assert!(job.is_alive(), "{}", holder.facts());
    follow(&between, &new);
    let next = run(&new).hold("sleep 1");
    assert_promise!(!job.is_alive(), "two jobs ran");
    holder.wait().code(76);
    next.wait().code(0);
}
