//! Queues whose waiters want different things. `real_durations.rs` repeats these cases with a
//! long wait.

use std::thread::sleep;
use std::time::Duration;

use nix::sys::signal::Signal::SIGSTOP;

use super::line::{AFTER_THE_DEAD, Caller, Line, SOON, on_each_server};
use crate::support::assert_in_time;

const FIRST: &str = "--slots 2 --slot-by a";
const SECOND: &str = "--slots 2 --slot-by d";
const EITHER: &str = "--slots 2";

on_each_server!(a_mixed_queue_keeps_its_order, Duration::ZERO);

fn a_mixed_queue_keeps_its_order(line: &Line) {
    both_kinds(line, Duration::ZERO);
}

/// Lets waiters with these options arrive, numbered from 1, and then `wait`.
fn line_up(line: &Line, options: &[&str], wait: Duration) -> Vec<Caller> {
    let numbered = (1..).zip(options);
    let waiters = Vec::from_iter(numbered.map(|(number, options)| line.join(number, options)));
    sleep(wait);
    waiters
}

pub(super) fn several_for_each_slot(line: &Line, wait: Duration) {
    let [first, second] = [FIRST, SECOND].map(|options| line.hold(options));
    let mut for_first = Vec::new();
    let mut for_second = Vec::new();
    let mut waiters = line_up(line, &[FIRST, SECOND].repeat(4), wait).into_iter();
    while let (Some(one), Some(other)) = (waiters.next(), waiters.next()) {
        for_first.push(one);
        for_second.push(other);
    }

    let freed = second.stop();
    for_second.push(line.start(9, SECOND));
    line.assert_served(for_second, &[2, 4, 6, 8, 9], freed, SOON);
    line.assert_served(for_first, &[1, 3, 5, 7], first.stop(), SOON);
}

/// On MySQL, those from the sixth on would sleep for a minute in a plain queue.
pub(super) fn both_kinds(line: &Line, wait: Duration) {
    let [first, second] = [FIRST, SECOND].map(|options| line.hold(options));
    let options = [[FIRST; 6].as_slice(), &[EITHER, SECOND, EITHER]].concat();
    let mut for_first = line_up(line, &options, wait);
    let others = for_first.split_off(6);
    let before = line.listed();

    line.assert_served(others, &[7, 8, 9], second.stop(), SOON);
    assert_eq!(line.listed(), before[..6]);
    line.assert_served(for_first, &[1, 2, 3, 4, 5, 6], first.stop(), SOON);
}

/// The first reader is stopped. That delays the writer, but none of the readers before it.
pub(super) fn readers(line: &Line, wait: Duration) {
    let holder = line.hold("");
    let options = [["--shared"; 7].as_slice(), &["", "--shared"]].concat();
    let mut waiters = line_up(line, &options, wait);
    let stopped = waiters.remove(0);
    stopped.dblock.signal(SIGSTOP);

    let freed = holder.stop();
    let runs = line.await_runs(waiters);
    let (readers, others) = runs.split_at(6);
    let delays = Vec::from_iter(runs.iter().map(|run| (run.number, run.delay_after(freed))));

    let last_two = Vec::from_iter(others.iter().map(|run| run.number));
    assert_eq!(last_two, [8, 9], "{delays:?}");
    assert_in_time!(
        readers.iter().all(|run| run.delay_after(freed) <= SOON),
        "{delays:?}"
    );
    assert_in_time!(
        others[0].delay_after(freed) <= SOON + AFTER_THE_DEAD,
        "{delays:?}"
    );
}
