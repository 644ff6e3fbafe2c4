//! The timers of ten seconds or more that no other test outlasts, on a true clock. They run beside
//! the cases of `real_durations.rs`.

use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime};

use dblock::internal::lock::{Key, State};
use dblock::internal::store::{StoreError, WAITER_FORGOTTEN};

use super::line::{AFTER_THE_DEAD, Line, SOON, on_each_server};
use super::{await_waiters, waiting};
use crate::support::redis::Redis;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, turns, wait};

on_each_server!(
    #[ignore = "tests/long"]
    only_a_dead_waiter_is_forgotten,
    Duration::ZERO
);
on_each_server!(
    #[ignore = "tests/long"]
    an_intent_lasts_as_long_as_its_writer,
    Duration::ZERO
);
on_each_server!(
    #[ignore = "tests/long"]
    a_client_outlasts_its_idle_session,
    Duration::ZERO
);

fn only_a_dead_waiter_is_forgotten(line: &Line) {
    let holder = line.hold("");
    let mut waiters = Vec::from_iter((1..=8).map(|number| line.join(number, "")));
    let before = line.listed();
    let _link = waiters.remove(0).lose_power();

    sleep(WAITER_FORGOTTEN + SOON);
    assert_eq!(line.listed(), before[1..]);
    line.assert_served(waiters, &[2, 3, 4, 5, 6, 7, 8], holder.stop(), SOON);
}

fn an_intent_lasts_as_long_as_its_writer(line: &Line) {
    let _reader = line.hold("--shared");
    let writer = line.join(1, "");
    let later_reader = line.join(2, "--shared");
    sleep(Duration::from_secs(35));
    later_reader.dblock.assert_running();

    let _link = writer.lose_power();
    let expiry = SystemTime::now() + Duration::from_secs(10);
    line.assert_served(vec![later_reader], &[2], expiry, AFTER_THE_DEAD);
}

/// MySQL ends such a session after 120 s, and ZooKeeper after 10 s. A reading of ZooKeeper's clock
/// is kept for 60 s.
fn a_client_outlasts_its_idle_session(line: &Line) {
    line.host.ok("acquire --key k --ttl 100s");
    let mut store = line.open_store();
    let key = Key::new("k").expect("a key");
    assert_eq!(
        store.holders(Some(&key)).expect("rows")[0].state,
        State::Held
    );

    sleep(Duration::from_secs(125));
    let rows = match store.holders(Some(&key)) {
        Err(StoreError::Unavailable(_)) => store.holders(Some(&key)),
        answer => answer,
    };
    assert_eq!(rows.expect("rows")[0].state, State::Expired);
}

#[test]
#[ignore = "tests/long"]
fn a_new_redis_settles_for_a_minute_and_then_serves_its_waiters_in_order() {
    let begin = Instant::now();
    let server = Redis::start(&[]);
    let url = server.url(0).replace("?settle=0s", "");

    let mut waiters = Vec::new();
    for _ in 0..8 {
        waiters.push(
            turns::run(&url, &["--wait"])
                .job("echo $DBLOCK_TOKEN")
                .start(),
        );
        sleep(Duration::from_millis(4300));
    }

    let mut tokens: Vec<u64> = Vec::new();
    for waiter in waiters {
        let output = waiter.wait_within(Duration::from_secs(40)).code(0);
        tokens.push(output.text().trim().parse().expect("a token"));
    }
    assert!(tokens.is_sorted(), "{tokens:?}");
    assert!(begin.elapsed() >= Duration::from_secs(59));
}

#[test]
#[ignore = "tests/long"]
fn a_waiter_sends_a_refused_password_again_after_ten_seconds() {
    let store = TestStore::on_one_server();
    let (url, proxy) = store.proxy();
    let (server, user) = (store.database().server(), store.database().user());
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let waiter = waiting(&store).env("DBLOCK_URL", url).job("true").start();
    await_waiters(&store, 1);

    server.execute(&format!("ALTER USER {user} IDENTIFIED BY 'another'"));
    let logins = proxy.connections();
    proxy.cut();
    sleep(Duration::from_secs(15));
    assert_eq!(proxy.connections() - logins, 2);

    server.execute(&format!("ALTER USER {user} IDENTIFIED BY '{PASSWORD}'"));
    gate.open();
    holder.wait().code(0);
    waiter.wait().code(0);
}

/// Two starts go ahead every three seconds, which would take a minute for all.
#[test]
#[ignore = "tests/long"]
fn a_start_waits_at_most_half_a_minute_for_its_turn_at_the_store() {
    let store = TestStore::on_one_server();
    let (url, proxy) = store.proxy();
    proxy.hold();
    let mut starts = Vec::new();
    for number in 0..44 {
        let run = store.run(&format!("job-{number}")).env("DBLOCK_URL", &url);
        let run = run.args(["--every", "1h", "--connect-timeout", "2m"]);
        starts.push(run.job("true").start());
    }

    wait::within(Duration::from_secs(40), "every start to connect", || {
        wait::check(proxy.connections() >= 44, proxy.connections().to_string())
    });
    proxy.pass();
    for start in starts {
        start.wait().code(0);
    }
}
