//! A holder with a long TTL notices within 20 s that a failover has lost its lease.
//!
//! The new primary is an empty server, like a replica that has not yet received the lease. The first
//! regular renewal would come after 90 s at the earliest.

use std::fs;
use std::time::{Duration, Instant};

use crate::support::etcd::Etcd;
use crate::support::fleet::Fleet;
use crate::support::postgres::Postgres;
use crate::support::proxy::Proxy;
use crate::support::redis::{Redis, quorum};
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::zookeeper::ZooKeeper;
use crate::support::{assert_in_time, wait};

const NOTICED_WITHIN: Duration = Duration::from_secs(20);

/// Starts a job, and lets `fail_over` lose its lease. That is the worst moment, because the first
/// read is still 10 s away.
#[track_caller]
fn assert_noticed(fleet: &Fleet, fail_over: impl FnOnce()) {
    let mut running = fleet.cron("--ttl 5m", "echo $$; exec sleep 120");
    let job = running.job();

    fail_over();
    let failed_over = Instant::now();
    wait::within(NOTICED_WITHIN * 2, "the job to be stopped", || {
        wait::check(!job.is_alive(), running.facts())
    });
    let took = failed_over.elapsed();

    running.wait().code(76).one_line(&["lease"]);
    assert_in_time!(took < NOTICED_WITHIN, "{took:?}");
}

/// How the old primary goes away.
#[derive(Clone, Copy)]
enum Fault {
    Closes,
    Hangs,
}

/// Fails over from one port to another behind a load balancer, which the URL names.
#[track_caller]
fn assert_noticed_behind_a_proxy(
    [old, new]: [u16; 2],
    fault: Fault,
    url_at: impl FnOnce(u16) -> String,
) {
    let old = Proxy::start(old);
    let balancer = Proxy::start(old.port());
    assert_noticed(&Fleet::at_url(url_at(balancer.port())), || {
        balancer.lead_to(new);
        match fault {
            Fault::Closes => old.refuse(),
            Fault::Hangs => old.hold(),
        }
    });
}

/// Generates the two tests that every server has, from a function that takes the fault.
macro_rules! closes_or_hangs {
    ($check:ident) => {
        #[test]
        fn a_server_that_closes() {
            $check(Fault::Closes);
        }

        #[test]
        fn slow_a_server_that_hangs() {
            $check(Fault::Hangs);
        }
    };
}

#[test]
fn a_lock_file_that_is_replaced() {
    let fleet = Fleet::embedded();
    assert_noticed(&fleet, || {
        for suffix in ["", "-wal", "-shm"] {
            fs::remove_file(fleet.store.file(&format!("locks.db{suffix}"))).ok();
        }
        fleet.dblock("acquire --key $K --ttl 5m").code(0);
    });
}

mod on_server {
    use super::*;

    fn behind_a_proxy(fault: Fault) {
        let (store, new) = (TestStore::on_one_server(), Server::start());
        let old = store.database();
        let _twin = old.twin(&new);
        let ports = [old.server().port(), new.port()];
        assert_noticed_behind_a_proxy(ports, fault, |port| old.url_at(port));
    }

    #[test]
    fn slow_a_server_that_closes() {
        behind_a_proxy(Fault::Closes);
    }

    #[test]
    fn slow_a_server_that_hangs() {
        behind_a_proxy(Fault::Hangs);
    }

    /// The URL lists both servers.
    fn with_two_hosts(fault: impl FnOnce(&Server, &Proxy)) {
        let (old, new) = (Server::start(), Server::start());
        let store = TestStore::on(&old);
        let _twin = store.database().twin(&new);
        let proxy = Proxy::start(old.port());
        let url = store.database().url_over(&[proxy.port(), new.port()]);
        assert_noticed(&Fleet::at_url(url), || fault(&old, &proxy));
    }

    #[test]
    fn slow_the_first_of_two_hosts_hangs() {
        with_two_hosts(|_, proxy| proxy.hold());
    }

    #[test]
    fn a_server_that_turns_read_only() {
        with_two_hosts(|old, _| old.execute("SET GLOBAL read_only = 1"));
    }
}

mod on_postgres {
    use super::*;

    /// Passes a store and a second primary, which was promoted before the store had any lease.
    fn with_two_primaries(check: impl FnOnce(&TestStore, &Postgres)) {
        let old = Postgres::start();
        let store = TestStore::on_postgres(&old);
        let new = old.standby();
        old.wait_for(&new);
        new.promote();
        check(&store, &new);
    }

    fn behind_a_proxy(fault: Fault) {
        with_two_primaries(|store, new| {
            let ports = [store.pg().server().port(), new.port()];
            assert_noticed_behind_a_proxy(ports, fault, |port| store.pg().url_at(port));
        });
    }
    closes_or_hangs!(behind_a_proxy);

    #[test]
    fn a_server_that_turns_read_only() {
        with_two_primaries(|store, new| {
            let old = store.pg().server();
            let fleet = Fleet::at_url(store.pg().url_over(&[old.port(), new.port()]));
            assert_noticed(&fleet, || old.set("default_transaction_read_only", "on"));
            old.set("default_transaction_read_only", "off");
        });
    }
}

mod on_redis {
    use super::*;

    fn behind_a_proxy(fault: Fault) {
        let servers = [(); 2].map(|()| Redis::start(&[]));
        let url_at = |port| format!("redis://127.0.0.1:{port}?settle=0s");
        assert_noticed_behind_a_proxy(servers.each_ref().map(Redis::port), fault, url_at);
    }
    closes_or_hangs!(behind_a_proxy);

    #[test]
    fn a_server_that_turns_read_only() {
        let [old, new] = [(); 2].map(|()| Redis::start(&[]));
        let hosts = format!("127.0.0.1:{},127.0.0.1:{}", old.port(), new.port());
        let fleet = Fleet::at_url(format!("redis://{hosts}?settle=0s&replicas=0"));

        // A replica that cannot reach its primary keeps its own data, and with it the lease.
        let unreachable = Proxy::start(new.port());
        unreachable.refuse();
        assert_noticed(&fleet, || {
            let () = old.ask(&format!("REPLICAOF 127.0.0.1 {}", unreachable.port()));
        });
    }

    #[test]
    fn a_quorum_whose_majority_restarts_empty() {
        let servers = [(); 3].map(|()| Redis::start(&[]));
        assert_noticed(&Fleet::at_url(quorum(&servers, 0, "0s")), || {
            for server in &servers[1..] {
                server.kill();
                server.start_again();
            }
        });
    }
}

mod on_etcd {
    use super::*;

    fn behind_a_proxy(fault: Fault) {
        let servers = [(); 2].map(|()| Etcd::start(&[]));
        let url_at = |port| format!("etcd://127.0.0.1:{port}");
        assert_noticed_behind_a_proxy(servers.each_ref().map(Etcd::port), fault, url_at);
    }
    closes_or_hangs!(behind_a_proxy);
}

mod on_zookeeper {
    use super::*;

    fn behind_a_proxy(fault: Fault) {
        let servers = [(); 2].map(|()| ZooKeeper::start());
        let url_at = |port| format!("zookeeper://127.0.0.1:{port}/jobs");
        assert_noticed_behind_a_proxy(servers.each_ref().map(ZooKeeper::port), fault, url_at);
    }
    closes_or_hangs!(behind_a_proxy);
}
