//! A holder with a long TTL learns of `force-release` between its renewals.

use std::time::Duration;

use crate::support::fleet::Fleet;
use crate::support::store::TestStore;
use crate::support::wait;

/// The first renewal would come after 18 s at the earliest.
fn assert_stopped_before_the_renewal(fleet: &Fleet) {
    let line = "dblock run --key $K --ttl 1m -- sh -c 'echo $$; exec sleep 60'";
    let mut running = fleet.shell(line).start();
    running.job();
    let forced = fleet.shell("dblock force-release $K --yes").run().code(0);
    running.wait().code(76).one_line(&["revoked"]);
    assert!(!forced.stderr_text().contains("--now"), "{forced:?}");
    forced.took_at_most(Duration::from_secs(15));
}

mod force_release_takes_at_most_15_seconds {
    use super::*;

    #[test]
    fn embedded() {
        assert_stopped_before_the_renewal(&Fleet::embedded());
    }

    #[test]
    fn on_server() {
        assert_stopped_before_the_renewal(&Fleet::on_server());
    }

    #[test]
    fn postgres() {
        assert_stopped_before_the_renewal(&Fleet::postgres());
    }

    #[test]
    fn etcd() {
        assert_stopped_before_the_renewal(&Fleet::etcd());
    }

    #[test]
    fn redis() {
        assert_stopped_before_the_renewal(&Fleet::redis(1));
    }

    #[test]
    fn redis_quorum() {
        assert_stopped_before_the_renewal(&Fleet::redis(3));
    }

    #[test]
    fn zookeeper() {
        assert_stopped_before_the_renewal(&Fleet::zookeeper());
    }
}

#[test]
fn slow_force_release_is_as_quick_after_the_connection_was_lost() {
    let store = TestStore::on_one_server();
    let (url, proxy) = store.proxy();
    let run = store.run("k").env("DBLOCK_URL", url).args(["--ttl", "5m"]);
    let running = run.hold(&store.gate().wait());
    proxy.cut();

    let forced = store.shell("dblock force-release k --yes").run().code(0);
    running.wait().code(76).one_line(&["revoked"]);
    forced.took_at_most(Duration::from_secs(15));
}

#[test]
fn slow_early_renewals_that_fail_are_silent_and_do_not_stop_the_job() {
    let store = TestStore::on_one_server();
    let (url, proxy) = store.proxy();
    let gate = store.gate();
    let run = store.run("k").env("DBLOCK_URL", url).args(["--ttl", "5m"]);
    let running = run.hold(&gate.wait());

    let before = proxy.connections();
    proxy.refuse();
    wait::until("several logins to fail", || {
        wait::check(proxy.connections() > before + 3, running.facts())
    });
    proxy.pass();
    wait::until("a renewal", || {
        wait::check(store.row("k").renewals > 0, running.facts())
    });

    gate.open();
    running.wait().code(0).quiet();
}
