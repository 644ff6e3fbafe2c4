//! The programs that show the Rust library. `tests/examples` builds them, and runs these tests.

mod on_postgres {
    use std::env;
    use std::path::Path;
    use std::time::Duration;

    use nix::sys::signal::Signal::SIGTERM;

    use crate::support::dblock::Dblock;
    use crate::support::postgres::Postgres;
    use crate::support::running::Running;
    use crate::support::store::TestStore;
    use crate::support::wait;

    const KEY: &str = "example-leader";

    fn example(store: &TestStore<'_>, name: &str) -> Dblock {
        let folder = env::var_os("DBLOCK_TEST_EXAMPLES").expect("tests/examples sets it");
        store
            .shell("exec \"$0\"")
            .arg(Path::new(&folder).join(name))
    }

    #[track_caller]
    fn await_output(program: &Running, words: &str, count: usize) {
        wait::within(Duration::from_secs(60), words, || {
            let facts = program.facts();
            wait::check(facts.matches(words).count() >= count, facts)
        });
    }

    fn await_waiters(store: &TestStore<'_>, count: usize) {
        wait::until("the waiters", || {
            let rows = store.dblock().args(["status", "--json", KEY]).run().json();
            let waiting = rows[0]["waiters"].as_array().map(Vec::len);
            wait::check(waiting == Some(count), rows.to_string())
        });
    }

    #[test]
    #[ignore = "tests/examples"]
    fn the_sample_on_the_front_page_takes_a_lock() {
        let store = TestStore::postgres();
        let first = example(&store, "front-page").run().code(0).quiet();
        assert!(first.text().starts_with("working with token"), "{first:?}");

        store
            .shell("dblock acquire --key nightly-report")
            .run()
            .code(0);
        example(&store, "front-page").run().code(0).stdout("");
    }

    #[test]
    #[ignore = "tests/examples"]
    fn both_leaders_stop_in_an_outage_and_lead_again_after_it() {
        for name in ["leader", "tokio-leader"] {
            let server = Postgres::start();
            let store = TestStore::on_postgres(&server);
            let leader = example(&store, name).start();
            await_output(&leader, "leading", 1);

            server.kill();
            await_output(&leader, "stopped: ", 1);
            await_output(&leader, "cannot get the lock", 1);
            server.start_again();
            await_output(&leader, "leading", 2);
        }
    }

    #[test]
    #[ignore = "tests/examples"]
    fn sigterm_cancels_a_wait_and_makes_the_tokio_leader_hand_over() {
        let store = TestStore::postgres();
        let start = || example(&store, "tokio-leader").start();
        let leader = start();
        await_output(&leader, "leading", 1);
        let [cancelled, successor] = [start(), start()];
        await_waiters(&store, 2);

        cancelled.signal(SIGTERM);
        cancelled.wait().code(0).stdout("");
        await_waiters(&store, 1);

        leader.signal(SIGTERM);
        let output = leader.wait().code(0);
        assert!(output.text().ends_with("released\n"), "{output:?}");
        await_output(&successor, "leading", 1);
    }

    #[test]
    #[ignore = "tests/examples"]
    fn the_tokio_leader_exits_after_sigterm_although_it_cannot_release() {
        let server = Postgres::start();
        let store = TestStore::on_postgres(&server);
        let leader = example(&store, "tokio-leader").start();
        await_output(&leader, "leading", 1);

        server.kill();
        leader.signal(SIGTERM);
        let output = leader.wait().code(0);
        assert!(
            output.text().contains("could not be released"),
            "{output:?}"
        );
    }
}
