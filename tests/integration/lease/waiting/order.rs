//! The order of waiters, in waits of seconds. `real_durations.rs` has the long ones.

use std::time::{Duration, SystemTime};

use mysql::prelude::Queryable as _;
use nix::sys::signal::Signal::{SIGCONT, SIGSTOP};

use super::line::{AFTER_THE_DEAD, DISTANT, Line, SOON, on_each_server};
use crate::compat::hosts::Store;
use crate::support::{PASSWORD, wait};

on_each_server!(timing_the_living_keep_their_order, DISTANT);
on_each_server!(a_waiter_whose_time_is_up_takes_a_free_key, Duration::ZERO);
on_each_server!(
    a_writer_keeps_its_place_while_it_renews_its_intent,
    Duration::ZERO
);

fn timing_the_living_keep_their_order(line: &Line) {
    let holder = line.hold("");
    let mut stopped = Vec::from_iter((1..=6).map(|number| line.join(number, "")));
    let living = stopped.split_off(2);
    for waiter in &stopped {
        waiter.dblock.signal(SIGSTOP);
    }
    living[0].link.cut();

    line.assert_served(living, &[3, 4, 5, 6], holder.stop(), AFTER_THE_DEAD);
}

fn a_waiter_whose_time_is_up_takes_a_free_key(line: &Line) {
    let holder = line.hold("");
    let first = line.join(1, "");
    first.dblock.signal(SIGSTOP);
    holder.stop();

    for options in ["", "--wait 300ms"] {
        line.host.assert_runs(&format!("--key k {options}"));
    }
}

fn a_writer_keeps_its_place_while_it_renews_its_intent(line: &Line) {
    let reader = line.hold("--shared");
    let waiters = vec![line.join(1, ""), line.join(2, "--shared")];
    let before = line.listed();
    let mut store = line.open_store();
    wait::until("the intent to be renewed", || {
        let rows = store.holders(None).expect("the rows");
        let is_renewed = rows.iter().any(|row| !row.is_shared() && row.renewals > 0);
        wait::check(is_renewed, format!("{rows:?}"))
    });

    assert_eq!(line.listed(), before);
    line.assert_served(waiters, &[1, 2], reader.stop(), SOON);
}

#[test]
fn timing_five_killed_waiters_cost_under_four_seconds_on_redis() {
    Store::Redis.with_host(|host| {
        let line = Line::new(host, Duration::ZERO);
        let holder = line.hold("");
        let living = Vec::from_iter((1..=6).map(|number| line.join(number, ""))).split_off(5);
        line.assert_served(living, &[6], holder.stop(), Duration::from_secs(4));
    });
}

#[test]
fn timing_killed_waiters_cost_no_time_on_mariadb() {
    Store::MariaDb.with_host(|host| {
        let line = Line::new(host, Duration::ZERO);
        let holder = line.hold("");
        let living = Vec::from_iter((1..=8).map(|number| line.join(number, ""))).split_off(7);
        line.assert_served(living, &[8], holder.stop(), Duration::from_secs(2));
    });
}

#[test]
fn a_newcomer_gets_its_own_slot_behind_those_who_want_another() {
    Store::MariaDb.with_host(|host| {
        let line = Line::new(host, Duration::ZERO);
        let _holder = line.hold("--slots 2 --slot-by a");
        let _others = [1, 2].map(|number| line.join(number, "--slots 2 --slot-by a"));
        let before = line.listed();

        let arrived = SystemTime::now();
        let newcomer = line.start(3, "--slots 2 --slot-by d");
        line.assert_served(vec![newcomer], &[3], arrived, SOON);
        assert_eq!(line.listed(), before);
    });
}

#[test]
fn a_waiter_that_has_reconnected_does_not_pass_for_dead_when_its_former_session_ends() {
    Store::MariaDb.with_host(|host| {
        let line = Line::new(host, Duration::ZERO);
        let _holder = line.hold("");
        let waiter = line.join(1, "");

        let without_parameters = host.url.split('?').next().unwrap_or_default();
        let url = mysql::Opts::from_url(without_parameters).expect("a URL");
        let login = mysql::OptsBuilder::from_opts(url).pass(Some(PASSWORD));
        let mut former_session = mysql::Conn::new(login.prefer_socket(false)).expect("a login");
        let mut select = |what: &str| -> String {
            let row = former_session.query_first(format!("SELECT {what}"));
            row.expect("an answer").expect("a row")
        };

        let lock = select("CONCAT('dblock-waiter:', waiter_id) FROM dblock_waiter");
        waiter.dblock.signal(SIGSTOP);
        waiter.link.cut();
        assert_eq!(select(&format!("GET_LOCK('{lock}', 60)")), "1");
        waiter.dblock.signal(SIGCONT);
        // One statement, so that the sleep cannot time out between the look and the release.
        let is_free = wait::until("the waiter to sleep again", || {
            let answer = select(&format!(
                "IF(EXISTS (SELECT 1 FROM information_schema.processlist \
                 WHERE state = 'User lock' AND db = DATABASE()), \
                 RELEASE_LOCK('{lock}') AND IS_FREE_LOCK('{lock}'), 'awake')"
            ));
            wait::check(answer != "awake", "it is awake".to_owned()).map(|()| answer)
        });
        assert_eq!(is_free, "0", "the waiter has not taken its lock over");
    });
}
