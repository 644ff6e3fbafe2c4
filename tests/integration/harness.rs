//! Tests that fail on purpose. `tests/harness` checks what `tests/run` makes of each.

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::time::Duration;
use std::{env, thread};

use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::{assert_in_time, wait};

/// Records a try in the script's file, and returns its number, from 1.
fn count_this_try() -> usize {
    let path = env::var_os("DBLOCK_TEST_TRIES").expect("use tests/harness");
    let mut file = OpenOptions::new().append(true).open(&path).expect("a file");
    writeln!(file, "try").expect("it can be written");
    let tries = fs::read_to_string(path).expect("it can be read");
    tries.lines().count()
}

/// Expects success of a run that exits with the status of a busy key.
fn expect_a_wrong_status() {
    TestStore::embedded().run("k").job("exit 75").run().code(0);
}

fn time_out() {
    wait::within(Duration::ZERO, "nothing", || {
        wait::check(false, "nothing".to_owned())
    });
}

#[test]
#[ignore = "tests/harness"]
fn wrong_status_once() {
    if count_this_try() == 1 {
        expect_a_wrong_status();
    }
}

#[test]
#[ignore = "tests/harness"]
fn timeout_then_slow_then_well() {
    let number = count_this_try();
    if number == 1 {
        time_out();
    }
    assert_in_time!(number > 2, "try {number}");
}

#[test]
#[ignore = "tests/harness"]
fn timeout_each_time() {
    count_this_try();
    time_out();
}

#[test]
#[ignore = "tests/harness"]
fn timeout_then_wrong_status() {
    match count_this_try() {
        1 => time_out(),
        2 => expect_a_wrong_status(),
        _ => {}
    }
}

#[test]
#[ignore = "tests/harness"]
fn timeouts_in_threads_once() {
    if count_this_try() == 1 {
        thread::scope(|scope| {
            scope.spawn(time_out);
        });
    }
}

#[test]
#[ignore = "tests/harness"]
fn timeout_in_a_joined_thread_once() {
    if count_this_try() == 1 {
        thread::spawn(time_out).join().expect("it ends well");
    }
}

#[test]
#[ignore = "tests/harness"]
fn timeout_beside_a_wrong_status_once() {
    if count_this_try() == 1 {
        thread::scope(|scope| {
            scope.spawn(expect_a_wrong_status);
            time_out();
        });
    }
}

#[test]
#[ignore = "tests/harness"]
fn skip() {
    count_this_try();
    skipped("on purpose");
}
