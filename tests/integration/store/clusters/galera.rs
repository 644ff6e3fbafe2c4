//! MariaDB with Galera: three nodes, each of which may be written to.

use std::sync::Barrier;
use std::thread;

use super::{
    JobLog, Tally, any, assert_no_row_is_left, at, dblock, diagnose, end, gate, stress, until,
};
use crate::support::cluster::{Cluster, Kind, MEMBERS};
use crate::support::database::Database;
use crate::support::mysql_proxy::{Backend, MysqlProxy, Upstream};
use crate::support::outcome::status;
use crate::support::server::Server;
use crate::support::soak;
use crate::support::store::TestStore;

#[test]
#[ignore = "needs Galera, which tests/matrix fetches"]
fn galera_loses_a_node_again_and_again() {
    let cluster = Cluster::start(Kind::Galera);
    stress("Galera", &cluster, |deaths| deaths % MEMBERS);
}

/// How many times all hosts compete for a free key.
const ROUNDS: usize = 200;

/// Two writers on different nodes may both believe that they have the row until the cluster
/// decides. Each round has one winner.
#[test]
#[ignore = "needs Galera, which tests/matrix fetches"]
fn galera_has_one_winner_in_each_round() {
    let cluster = Cluster::start(Kind::Galera);
    let database = Database::on_cluster(&cluster);
    let job_log = JobLog::new();
    let barrier = Barrier::new(MEMBERS);
    let won = thread::scope(|scope| {
        let hosts: Vec<_> = (0..MEMBERS)
            .map(|number| {
                let (cluster, database, barrier) = (&cluster, &database, &barrier);
                let job = job_log.job(":");
                scope.spawn(move || {
                    let host = cluster.members()[number].host();
                    let mut won = Vec::new();
                    for round in 0..ROUNDS {
                        let key = format!("round-{round}");
                        barrier.wait();
                        let output = at(database, &host)
                            .args(["run", "--key", &key, "--once-per", "1h"])
                            .job(&job)
                            .run();
                        match status(&output) {
                            0 => won.push(round),
                            75 => {}
                            other => panic!("status {other}: {}", output.stderr_text()),
                        }
                    }
                    won
                })
            })
            .collect();
        let hosts = hosts.into_iter();
        let mut won: Vec<_> = hosts
            .flat_map(|host| host.join().expect("a host"))
            .collect();
        won.sort_unstable();
        won
    });
    let rounds: Vec<_> = (0..ROUNDS).collect();
    assert_eq!(won, rounds, "each round has one winner");
    let count = |name: &str| -> u64 {
        let members = cluster.members().iter();
        members.map(|node| node.status(name).unwrap_or(0)).sum()
    };
    let refused = count("wsrep_local_cert_failures") + count("wsrep_local_bf_aborts");
    assert!(refused > 0, "nobody was refused: the rounds show nothing");
    soak::report(&format!(
        "Galera: {ROUNDS} rounds of {MEMBERS}, one winner each; the cluster refused {refused} writes"
    ));
}

/// The isolated node answers, but can neither grant nor renew. A holder that knows other nodes
/// continues there; one that does not is dead before anybody else gets the key.
#[test]
#[ignore = "needs Galera, which tests/matrix fetches"]
fn galera_cuts_a_node_off() {
    let cluster = Cluster::start_apart(Kind::Galera);
    let database = Database::on_cluster(&cluster);
    let cut = MEMBERS - 1;
    let (knows_all, knows_one) = (JobLog::new(), JobLog::new());
    let long = |job_log: &JobLog, hosts: &str, ttl: &str, key: &str| {
        at(&database, hosts)
            .args(["run", "--key", key, "--ttl", ttl])
            .job(&job_log.job(&until(&gate(job_log))))
            .start()
    };
    let survivor = long(&knows_all, &cluster.hosts_from(cut), "30s", "all");
    let only = cluster.members()[cut].host();
    let victim = long(&knows_one, &only, "8s", "one");
    super::wait_for_job(&knows_all, &survivor);
    super::wait_for_job(&knows_one, &victim);
    cluster.cut(cut);

    let next = dblock(&cluster, &database, 0)
        .args([
            "run",
            "--key",
            "one",
            "--wait",
            "60s",
            "--connect-timeout",
            "45s",
        ])
        .job(&knows_one.job("sleep 0.5"))
        .start();
    let lost = end(victim);
    assert_eq!(status(&lost), 76, "{}", lost.stderr_text());
    assert_eq!(status(&end(next)), 0);
    knows_one.assert_one_at_a_time();
    assert_eq!(knows_one.grants().len(), 2);

    cluster.wait_for_state(cut, "Initialized");
    let refused = at(&database, &only)
        .args([
            "run",
            "--key",
            "free",
            "--connect-timeout",
            "2s",
            "--",
            "true",
        ])
        .run();
    assert_eq!(status(&refused), 69, "{}", refused.stderr_text());
    let alone = diagnose(&database, &only, "cluster", 78);
    assert!(any(&alone, "failure"), "{alone:?}");
    let all = diagnose(&database, &cluster.hosts_from(0), "cluster", 0);
    // The other two cannot afford another loss.
    assert!(all.iter().all(|one| one.1 == "warning"), "{all:?}");
    // These hosts are reached over a network.
    let plain = diagnose(&database, &cluster.hosts_from(0), "encryption", 0);
    assert!(any(&plain, "warning"), "{plain:?}");

    super::wait_for_renewal(&cluster, &database, "all", &survivor);
    std::fs::write(gate(&knows_all), "").expect("a gate");
    let survived = end(survivor);
    assert_eq!(status(&survived), 0, "{}", survived.stderr_text());
    cluster.mend(cut);
    assert_no_row_is_left(&cluster, &database);
}

/// The server's queue is local to a node, so nobody sleeps in it. The order of arrival is still
/// kept.
#[test]
#[ignore = "needs Galera, which tests/matrix fetches"]
fn galera_wakes_nobody() {
    let cluster = Cluster::start(Kind::Galera);
    let database = Database::on_cluster(&cluster);
    let job_log = JobLog::new();
    let tally = Tally::default();
    let holder = dblock(&cluster, &database, 0)
        .args(["run", "--key", "k"])
        .job(&job_log.job(&until(&gate(&job_log))))
        .start();
    super::wait_for_job(&job_log, &holder);
    let waiters: Vec<_> = (0..MEMBERS)
        .map(|number| {
            let waiter = dblock(&cluster, &database, number)
                .args([
                    "run",
                    "--key",
                    "k",
                    "--wait",
                    "60s",
                    "--connect-timeout",
                    "45s",
                ])
                .job(&job_log.job(&format!("echo {number} >> order")))
                .start();
            wait_for_waiters(cluster.writer(), &database, number + 1);
            waiter
        })
        .collect();
    let name = format!(
        "CONCAT('dblock:',LEFT(SHA2(CONCAT('{}',0x00,'k'),256),32))",
        database.name()
    );
    for node in cluster.members() {
        let used = node.try_query(&format!("SELECT IS_USED_LOCK({name})"));
        assert_eq!(used.expect("an answer"), [["NULL"]]);
    }
    std::fs::write(gate(&job_log), "").expect("a gate");
    for run in [holder].into_iter().chain(waiters) {
        tally.count(&end(run));
    }
    assert_eq!(tally.granted(), 1 + MEMBERS);
    job_log.assert_one_at_a_time();
    let first = job_log.read("order");
    assert!(
        first.starts_with('0'),
        "who came first comes first: {first}"
    );
}

#[track_caller]
fn wait_for_waiters(node: &Server, database: &Database<'_>, count: usize) {
    crate::support::wait::until("a waiter to be seen", || {
        let rows = node.try_query(&format!(
            "SELECT COUNT(*) FROM {}.dblock_waiter",
            database.name()
        ));
        match rows.map(|rows| rows[0][0].clone()) {
            Ok(number) if number == count.to_string() => Ok(()),
            other => Err(format!("{other:?}")),
        }
    });
}

/// A node reads its clock once per packet, so a preset time holds for the whole first packet. If
/// that keeps happening, dblock refuses to judge a lease by it.
#[test]
#[ignore = "needs Galera, which tests/matrix fetches"]
fn galera_judges_no_lease_by_a_clock_that_is_preset() {
    let cluster = Cluster::start(Kind::Galera);
    let store = TestStore::on(cluster.writer());
    let preset = "SET timestamp=2000000000";
    let run = |behind| {
        let proxy = MysqlProxy::start(behind);
        let url = store.database().url_at(proxy.port());
        store.run("k").env("DBLOCK_URL", url).job("true").run()
    };
    let once = Upstream::Prepared(cluster.writer().port(), preset);
    run(once).code(0).quiet();
    let each_time = Upstream::Pool(Backend::new(&store, Some(preset)));
    run(each_time).code(78).one_line(&["overrides the time"]);
    store.assert_free("k");
}

/// Nobody waits for a stale holder's transaction on another node: the cluster rolls it back.
#[test]
#[ignore = "needs Galera, which tests/matrix fetches"]
fn galera_undoes_a_fenced_transaction_after_a_takeover() {
    let cluster = Cluster::start(Kind::Galera);
    let said = super::commit_after_a_takeover_elsewhere(&cluster);
    assert!(said.is_err());
}
