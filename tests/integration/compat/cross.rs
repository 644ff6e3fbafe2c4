//! One version acts on a lock that the other holds.

use nix::sys::signal::Signal::{SIGKILL, SIGTERM};

use super::hosts::{Pairing, Store};
use crate::support::assert_promise;

/// A job that runs until it is stopped.
const ENDLESS: &str = "echo $$; exec sleep 60";

/// The lease outlasts the test's limit, so only the release can serve the waiter.
pub(super) fn a_waiter_is_served(pairing: Pairing) {
    pairing.both_ways(|first, second| {
        let mut holder = first.call("run -k k -t 60s").job(ENDLESS).start();
        holder.job();
        let waiter = second.call("run -k k --wait 60s echo ran").start();
        first.await_waiters("k", 1);
        holder.signal(SIGTERM);
        holder.wait().signal(SIGTERM);
        waiter.wait().code(0).stdout("ran\n");
    });
}

/// They also keep their order. Tokens show it, because they rise with each grant.
pub(super) fn waiters_of_both_versions_get_their_turn(pairing: Pairing) {
    pairing.both_ways(|first, second| {
        let holder = first.call("run -k k -t 60s").hold("exec sleep 60");
        let mut waiters = Vec::new();
        for host in [first, second, second, first, first, second] {
            let waiter = host.call("run -k k -t 60s --wait");
            waiters.push(waiter.job("sleep 0.2; echo $DBLOCK_TOKEN").start());
            first.await_waiters("k", waiters.len());
        }

        holder.signal(SIGTERM);
        let mut tokens: Vec<u64> = Vec::new();
        for waiter in waiters {
            let output = waiter.wait().code(0);
            tokens.push(output.text().trim().parse().expect("a token"));
        }
        if pairing.store != Store::Sqlite {
            assert!(tokens.is_sorted(), "{tokens:?}");
        }
    });
}

pub(super) fn a_job_is_stopped_by_force(pairing: Pairing) {
    pairing.both_ways(|first, second| {
        let mut holder = first.call("run -k k -t 6s").job(ENDLESS).start();
        let job = holder.job();
        second.ok("force-release k --yes --reason maintenance");
        assert_promise!(
            !job.is_alive(),
            "the job outlived its lock: {}",
            holder.facts()
        );
        holder.wait().code(76).says(&["maintenance"]);
        second.assert_runs("-k k");
    });
}

pub(super) fn the_job_of_a_killed_holder_is_dead_before_the_next(pairing: Pairing) {
    pairing.both_ways(|first, second| {
        let mut holder = first.call("run -k k -t 4s").job(ENDLESS).start();
        let is_dead = format!("! kill -0 {}", holder.job().pid());
        let next = second.call("run -k k --wait 60s").job(&is_dead).start();
        second.await_waiters("k", 1);
        holder.signal(SIGKILL);
        next.wait().code(0);
    });
}

pub(super) fn slots_are_shared(pairing: Pairing) {
    pairing.both_ways(|first, second| {
        let hold = "run -k k --slots 2";
        let mut one = first.call(hold).job(ENDLESS).start();
        one.job();
        second.call("run -k k --slots 3 true").run().code(78);
        let mut other = second.call(hold).job(ENDLESS).start();
        other.job();
        first.assert_busy("-k k --slots 2");
        second.assert_busy("-k k --slots 2");

        let by_hash = "run -k hashed --slots 100 --slot-by tenant printenv DBLOCK_SLOT";
        second.ok(by_hash).stdout(first.ok(by_hash).text());
    });
}

pub(super) fn shared_holders_make_way_for_a_writer(pairing: Pairing) {
    pairing.both_ways(|first, second| {
        let mut reader = first.call("run -k k --shared").job(ENDLESS).start();
        reader.job();
        second.assert_runs("-k k --shared");
        second.assert_busy("-k k");

        let writer = second.call("run -k k --wait 60s echo ran").start();
        // A writer shows as a waiter only after it has declared its intent.
        first.await_waiters("k", 1);
        first.assert_busy("-k k --shared");
        reader.signal(SIGTERM);
        reader.wait().signal(SIGTERM);
        writer.wait().code(0).stdout("ran\n");
    });
}

/// `force-release` has to wait for a lease of `--while-pid`, as for that of a job.
pub(super) fn a_script_is_stopped_by_force(pairing: Pairing) {
    pairing.both_ways(|first, second| {
        let acquire = r#""$0" acquire -k k -t 6s --while-pid $$ >/dev/null || exit"#;
        let mut script = first.shell(&format!("{acquire}; {ENDLESS}")).start();
        let job = script.job();
        second.assert_busy("-k k");
        second.ok("force-release k --yes");
        assert_promise!(
            !job.is_alive(),
            "the script outlived its lock: {}",
            script.facts()
        );
        script.wait().signal(SIGTERM);
        second.assert_runs("-k k");
    });
}
