//! Waits of more than a minute with default settings, in which the program's fixed timers fire.
//! The cases mostly sleep, so `tests/long` runs many side by side.

use std::thread::sleep;
use std::time::{Duration, SystemTime};

use nix::sys::signal::Signal::SIGSTOP;

use super::demands;
use super::line::{AFTER_THE_DEAD, Caller, DISTANT, Line, SOON, on_each_server};

macro_rules! near_and_distant {
    ($($test:ident),+ $(,)?) => {
        mod near {
            use super::*;
            $(on_each_server!(#[ignore = "tests/long"] $test, Duration::ZERO);)+
        }
        mod distant {
            use super::*;
            $(on_each_server!(#[ignore = "tests/long"] $test, DISTANT);)+
        }
    };
}

near_and_distant!(
    behind_run,
    behind_acquire,
    behind_slots,
    behind_a_block,
    with_waiters_that_are_cancelled_or_reconnect,
    with_a_waiter_that_dies_in_silence,
    behind_five_stopped_waiters,
    with_a_holder_that_dies_in_silence,
    with_a_dead_holder_that_is_force_released,
    a_newcomer_gets_its_own_slot,
    with_several_waiters_for_each_slot,
    with_waiters_for_one_slot_and_for_any,
    with_readers,
);

const LONG_WAIT: Duration = Duration::from_secs(60);
const ALL: &[u64] = &[1, 2, 3, 4, 5];

/// Lets waiters arrive seconds apart, and returns when the last has waited for over a minute.
fn wait_long(line: &Line, count: usize, options: &str) -> Vec<Caller> {
    let mut waiters = Vec::new();
    for number in 1..=count {
        waiters.push(line.join(number, options));
        sleep(Duration::from_millis(2300));
    }
    sleep(LONG_WAIT);
    waiters
}

/// Makes a call that frees the key, and returns when it did.
fn free_by(line: &Line, call: &str) -> SystemTime {
    line.host.ok(call);
    SystemTime::now()
}

fn behind_run(line: &Line) {
    let holder = line.hold("");
    let waiters = wait_long(line, 5, "");
    line.assert_served(waiters, ALL, holder.stop(), SOON);
}

fn behind_acquire(line: &Line) {
    line.host.ok("acquire --key k --ttl 5m");
    let owner = line.host.row("k")["owner"].clone();
    let waiters = wait_long(line, 5, "");

    let release = format!("release --key k --owner {}", owner.as_str().expect("an id"));
    line.assert_served(waiters, ALL, free_by(line, &release), SOON);
}

fn behind_slots(line: &Line) {
    let [holder, _other] = ["--slots 2"; 2].map(|options| line.hold(options));
    let waiters = wait_long(line, 5, "--slots 2");
    line.assert_served(waiters, ALL, holder.stop(), SOON);
}

fn behind_a_block(line: &Line) {
    line.host.ok("block k");
    let waiters = wait_long(line, 5, "");
    line.assert_served(waiters, ALL, free_by(line, "unblock k"), SOON);
}

fn with_waiters_that_are_cancelled_or_reconnect(line: &Line) {
    let holder = line.hold("");
    let mut waiters = wait_long(line, 5, "");
    waiters[0].link.cut();
    waiters[3].link.cut();
    waiters.remove(1).stop();
    sleep(Duration::from_secs(3));
    line.assert_served(waiters, &[1, 3, 4, 5], holder.stop(), SOON);
}

fn with_a_waiter_that_dies_in_silence(line: &Line) {
    let holder = line.hold("");
    let mut waiters = wait_long(line, 5, "");
    let _link = waiters.remove(0).lose_power();
    line.assert_served(waiters, &ALL[1..], holder.stop(), AFTER_THE_DEAD);
}

fn behind_five_stopped_waiters(line: &Line) {
    let holder = line.hold("");
    let mut stopped = wait_long(line, 10, "");
    let living = stopped.split_off(5);
    for waiter in &stopped {
        waiter.dblock.signal(SIGSTOP);
    }
    line.assert_served(living, &[6, 7, 8, 9, 10], holder.stop(), AFTER_THE_DEAD);
}

fn with_a_holder_that_dies_in_silence(line: &Line) {
    let holder = line.hold("");
    let waiters = wait_long(line, 5, "");
    let _link = holder.lose_power();

    let left = line.host.row("k")["remaining_ms"].as_u64().expect("a time");
    let expiry = SystemTime::now() + Duration::from_millis(left);
    line.assert_served(waiters, ALL, expiry, SOON);
}

fn with_a_dead_holder_that_is_force_released(line: &Line) {
    let _link = line.hold("--ttl 5m").lose_power();
    let waiters = wait_long(line, 5, "");
    line.assert_served(
        waiters,
        ALL,
        free_by(line, "force-release k --now --yes"),
        SOON,
    );
}

fn a_newcomer_gets_its_own_slot(line: &Line) {
    let _holder = line.hold("--slots 2 --slot-by a");
    let _others = wait_long(line, 10, "--slots 2 --slot-by a");

    let arrived = SystemTime::now();
    let newcomer = line.start(11, "--slots 2 --slot-by d");
    line.assert_served(vec![newcomer], &[11], arrived, SOON);
}

fn with_several_waiters_for_each_slot(line: &Line) {
    demands::several_for_each_slot(line, LONG_WAIT);
}

fn with_waiters_for_one_slot_and_for_any(line: &Line) {
    demands::both_kinds(line, LONG_WAIT);
}

fn with_readers(line: &Line) {
    demands::readers(line, LONG_WAIT);
}
