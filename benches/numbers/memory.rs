//! Resident memory of a dblock that holds a lock and of one that waits.

use std::fs;
use std::thread;
use std::time::Duration;

use crate::report::Report;
use crate::support::dblock::Dblock;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, wait};

/// How long memory use must be stable.
const STEADY: Duration = Duration::from_secs(1);

/// Measures on MariaDB: the driver and its TLS make it the larger of the two.
/// Only one dblock runs at a time, so that it shares its pages with no other.
pub(crate) fn measure(report: &mut Report) {
    let store = TestStore::on_server();
    let run = |key| {
        let dblock = Dblock::program(crate::program()).args(["run", "--key", key]);
        dblock
            .env("DBLOCK_URL", store.url())
            .env(PASSWORD_VARIABLE, PASSWORD)
    };
    let mut holder = run("held").job("echo $$; exec sleep 600").start();
    holder.job();
    row(report, "holding", holder.pid());
    drop(holder);

    let acquire = ["acquire", "--key", "busy", "--ttl", "600"];
    store.dblock().args(acquire).run().code(0);
    let waiter = run("busy").arg("--wait").job("true").start();
    row(report, "waiting", waiter.pid());
}

fn row(report: &mut Report, state: &str, pid: u32) {
    let peak = mebibytes(steady_peaks(pid)[0].1);
    let all = mebibytes(process_tree(pid).into_iter().map(proportional).sum());
    report.note(
        &format!("memory of a {state} dblock (MariaDB)"),
        &format!("peak {peak:.1} MiB; PSS with guard and spare {all:.1} MiB"),
    );
}

/// Returns the name and peak memory (KiB) of dblock and its helpers, once all three exist and have
/// stopped growing.
fn steady_peaks(pid: u32) -> Vec<(String, u64)> {
    let look = || -> Vec<_> { process_tree(pid).into_iter().filter_map(peak).collect() };
    wait::until("memory to be steady", || {
        let before = look();
        thread::sleep(STEADY);
        let after = look();
        if before == after && after.len() == 3 {
            Ok(after)
        } else {
            Err(format!("{before:?}, then {after:?}"))
        }
    })
}

/// Returns dblock and its helper processes, without its job.
fn process_tree(dblock: u32) -> Vec<u32> {
    let mut found = vec![dblock];
    let mut next = 0;
    while let Some(&parent) = found.get(next) {
        let children = fs::read_to_string(format!("/proc/{parent}/task/{parent}/children"));
        let children = children.unwrap_or_default();
        let own = children
            .split_whitespace()
            .filter_map(|pid| pid.parse().ok());
        found.extend(own.filter(|&pid| field(pid, "status", "Name:").contains("lock")));
        next += 1;
    }
    found
}

fn peak(pid: u32) -> Option<(String, u64)> {
    let kib = number(&field(pid, "status", "VmHWM:"))?;
    Some((field(pid, "status", "Name:"), kib))
}

/// Returns the proportional set size in KiB: a page shared by n processes counts 1/n.
fn proportional(pid: u32) -> u64 {
    number(&field(pid, "smaps_rollup", "Pss:")).unwrap_or_default()
}

/// Returns a field of one of the process's files in `/proc`.
fn field(pid: u32, file: &str, name: &str) -> String {
    let text = fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default();
    let mut lines = text.lines();
    lines
        .find_map(|line| line.strip_prefix(name))
        .map_or(String::new(), |rest| rest.trim().to_owned())
}

fn number(text: &str) -> Option<u64> {
    text.split(' ').next()?.parse().ok()
}

#[expect(clippy::cast_precision_loss, reason = "memory of a small program")]
fn mebibytes(kib: u64) -> f64 {
    kib as f64 / 1024.0
}
