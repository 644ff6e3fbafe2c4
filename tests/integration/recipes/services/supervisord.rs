//! The file for supervisord, under the real program.

use std::{env, fs};

use nix::sys::signal::Signal::SIGTERM;

use super::{Host, WORKER, assert_released, example, host_with_worker};
use crate::support::process::Process;
use crate::support::running::Running;
use crate::support::wait;

/// Starts the supervisord of the machine of this name. Its files are in a folder of that name.
fn start_supervisord(host: &Host, machine: &str) -> Running {
    let folder = host.store.file(machine);
    fs::create_dir(&folder).expect("a folder");
    let own_settings = "[supervisord]\nnodaemon=true\nchildlogdir=%(here)s\n";
    let program = example("supervisord").replace("/opt/", "");
    fs::write(folder.join("conf"), format!("{own_settings}{program}")).expect("a file");

    // The variable is empty if supervisord is installed, and not just unpacked by tests/run.
    let root = env::var("DBLOCK_TEST_SUPERVISORD").unwrap_or_default();
    host.call(&format!(
        "PATH=$PATH:{root}/usr/bin; exec supervisord --configuration conf"
    ))
    .env(
        "PYTHONPATH",
        format!("{root}/usr/lib/python3/dist-packages"),
    )
    .cwd(&folder)
    .start()
}

/// Waits until this many workers have written their pids, and returns the last one.
fn wait_for_worker(host: &Host, count: usize) -> Process {
    wait::until("a worker to start", || {
        let pids = fs::read_to_string(host.store.file("calls.pids")).unwrap_or_default();
        let pid = pids.lines().nth(count - 1);
        pid.map(Process::printed).ok_or_else(|| host.calls())
    })
}

#[test]
fn a_worker_is_restarted_after_a_clean_exit_and_a_standby_takes_over() {
    let host = host_with_worker();
    host.program("worker", &format!("{WORKER} >>\"$CALLS.pids\""));
    let first = start_supervisord(&host, "web-1");
    let worker = wait_for_worker(&host, 1);

    // supervisord retries a start that ends within a second, whatever `autorestart` says.
    wait::until("supervisord to count the start", || {
        let facts = first.facts();
        wait::check(facts.contains("entered RUNNING state"), facts)
    });
    worker.signal(SIGTERM);
    let worker = wait_for_worker(&host, 2);

    let standby = start_supervisord(&host, "web-2");
    host.wait_for_waiters("worker", 1);
    first.signal(SIGTERM);
    first.wait().code(0);
    assert!(!worker.is_alive());
    wait_for_worker(&host, 3);

    standby.signal(SIGTERM);
    standby.wait().code(0);
    assert_released(&host);
}

/// By default, supervisord gives up after the fourth start.
#[test]
fn a_worker_that_keeps_crashing_is_not_given_up() {
    let host = host_with_worker();
    let crashes = "[ $(wc -l <\"$CALLS\") -gt 4 ] || exit 1";
    host.program("worker", &format!("{crashes}\n{WORKER} >>\"$CALLS.pids\""));

    let supervisord = start_supervisord(&host, "web-1");
    wait_for_worker(&host, 1);

    supervisord.signal(SIGTERM);
    supervisord.wait().code(0);
}
