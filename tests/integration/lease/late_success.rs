//! A scheduled job that succeeds during an outage is not run again, although its lease expires.

use std::fs;
use std::time::{Duration, Instant};

use jiff::Timestamp;
use nix::sys::signal::Signal::{SIGCONT, SIGINT, SIGKILL, SIGSTOP};

use crate::support::fleet::{Fleet, due_half_a_day_ago};
use crate::support::proxy::Proxy;
use crate::support::pty::{DASH, Terminal};
use crate::support::running::Running;
use crate::support::server::Server;
use crate::support::store::{Gate, TestStore};
use crate::support::wait;

const TTL: Duration = Duration::from_secs(9);
const LINGERS: &str = "has finished, but dblock cannot record that yet";

/// Hosts with one daily job, which runs until its gate opens.
struct Hosts<'a> {
    fleet: &'a Fleet<'a>,
    every: String,
    gate: Gate,
}

impl<'a> Hosts<'a> {
    fn new(fleet: &'a Fleet<'a>) -> Self {
        Self {
            fleet,
            every: due_half_a_day_ago(),
            gate: fleet.store.gate(),
        }
    }

    fn start(&self, url: &str) -> Running {
        let job = format!("echo $$; echo run >>$RUNS; {}", self.gate.wait());
        let options = format!("{} --ttl {}", self.every, TTL.as_secs());
        let line = format!("dblock run --key $K {options} -- sh -c \"$JOB\"");
        let call = self.fleet.shell(&line).env("DBLOCK_URL", url);
        call.env("JOB", job)
            .env("RUNS", self.fleet.store.file("runs"))
            .start()
    }

    fn runs(&self) -> usize {
        let runs = fs::read_to_string(self.fleet.store.file("runs"));
        runs.expect("a run").lines().count()
    }

    /// Starts a holder and a standby, begins the outage, and lets the job succeed. Returns both once
    /// the lease has expired, and the holder has said why it is still there.
    fn succeed_during(&self, urls: [&str; 2], begin_outage: impl FnOnce()) -> [Running; 2] {
        let mut holder = self.start(urls[0]);
        let job = holder.job();
        let standby = self.start(urls[1]);
        self.fleet.wait_for_waiters(1);

        begin_outage();
        let expiry = Instant::now() + TTL + Duration::from_secs(2);
        self.gate.open();
        wait::until("the job to end, and its lease to expire", || {
            let has_said_so = holder.facts().contains(LINGERS);
            let has_expired = Instant::now() > expiry && has_said_so;
            wait::check(!job.is_alive() && has_expired, holder.facts())
        });
        [holder, standby]
    }

    #[track_caller]
    fn assert_one_success(&self, [holder, standby]: [Running; 2]) {
        holder.wait().code(0).one_line(&[LINGERS]);
        standby.wait().code(0).quiet();
        assert_eq!(self.runs(), 1);
        self.fleet.dblock("status --check $K").code(0);

        // The lease outlasted the job, and only then could the success be recorded.
        let status = self.fleet.dblock("status --json --all $K").json();
        let mut rows = status.as_array().expect("rows").iter();
        let recorded = rows.find_map(|row| row["last_success_at"].as_str());
        let recorded = recorded.unwrap_or_else(|| panic!("{status}"));
        let ended: Timestamp = recorded.parse().expect("a time");
        let ago = Timestamp::now().duration_since(ended).unsigned_abs();
        assert!(ago >= TTL, "{status}");
    }
}

/// Puts a proxy in front of a fleet's only server, and returns the URL that leads through it.
fn through_a_proxy(fleet: &Fleet) -> (String, Proxy) {
    let (before, after) = fleet.url.split_once("127.0.0.1:").expect("a host");
    let rest = after.trim_start_matches(|c: char| c.is_ascii_digit());
    let port = after[..after.len() - rest.len()].parse().expect("a port");
    let proxy = Proxy::start(port);
    (format!("{before}127.0.0.1:{}{rest}", proxy.port()), proxy)
}

fn the_standby_is_back_first(fleet: &Fleet) {
    let hosts = Hosts::new(fleet);
    let [(holder_url, holder_link), (standby_url, standby_link)] =
        [(); 2].map(|()| through_a_proxy(fleet));
    let running = hosts.succeed_during([&holder_url, &standby_url], || {
        holder_link.refuse();
        standby_link.refuse();
    });

    let before = standby_link.round_trips();
    standby_link.pass();
    wait::until("the standby to reach the store", || {
        wait::check(standby_link.round_trips() > before + 3, running[1].facts())
    });
    holder_link.pass();
    hosts.assert_one_success(running);
}

mod the_job_runs_once_although_the_standby_is_back_first {
    use super::*;

    #[test]
    fn on_server() {
        the_standby_is_back_first(&Fleet::on(TestStore::on_one_server()));
    }

    #[test]
    fn postgres() {
        the_standby_is_back_first(&Fleet::postgres());
    }

    #[test]
    fn etcd() {
        the_standby_is_back_first(&Fleet::etcd());
    }

    #[test]
    fn redis() {
        the_standby_is_back_first(&Fleet::redis(1));
    }

    #[test]
    fn zookeeper() {
        the_standby_is_back_first(&Fleet::zookeeper());
    }
}

/// The server answers reads all the time, and that must not use up the standby's 15 seconds.
#[test]
fn slow_the_standby_holds_back_from_when_the_server_accepts_writes_again() {
    let server = Server::start();
    let fleet = Fleet::on(TestStore::on(&server));
    let hosts = Hosts::new(&fleet);
    let [holder, standby] = hosts.succeed_during([&fleet.url; 2], || {
        server.execute("SET GLOBAL read_only = 1");
    });

    holder.signal(SIGSTOP);
    holder.process().wait_until_stopped();
    let frozen_at = Instant::now();
    let wait_for_second = |second| {
        wait::until("time to pass", || {
            wait::check(frozen_at.elapsed().as_secs() >= second, standby.facts())
        });
    };
    wait_for_second(10);
    server.execute("SET GLOBAL read_only = 0");
    wait_for_second(21);

    holder.signal(SIGCONT);
    hosts.assert_one_success([holder, standby]);
}

#[test]
fn slow_the_standby_restarts_the_job_after_15_seconds_if_its_host_has_died() {
    let fleet = Fleet::on(TestStore::on_one_server());
    let hosts = Hosts::new(&fleet);
    let (url, link) = through_a_proxy(&fleet);
    let [holder, standby] = hosts.succeed_during([&url; 2], || link.refuse());
    holder.signal(SIGKILL);
    holder.wait().signal(SIGKILL);

    let back_at = Instant::now();
    link.pass();
    standby.wait_within(wait::LIMIT * 2).code(0);
    assert!(back_at.elapsed() >= Duration::from_secs(15));
    assert_eq!(hosts.runs(), 2);
}

#[test]
fn an_outage_that_ends_before_the_lease_sends_no_mail() {
    let fleet = Fleet::on(TestStore::on_one_server());
    let (url, link) = through_a_proxy(&fleet);
    let gate = fleet.store.gate();
    let line = "dblock run --key $K --every 1d -- sh -c \"$JOB\"";
    let call = fleet.shell(line).env("DBLOCK_URL", &url);
    let mut holder = call.env("JOB", format!("echo $$; {}", gate.wait())).start();
    holder.job();

    link.refuse();
    let before = link.connections();
    gate.open();
    wait::until("several attempts to record the success", || {
        wait::check(link.connections() > before + 2, holder.facts())
    });
    link.pass();
    holder.wait().code(0).quiet();
}

#[test]
fn a_terminal_says_why_dblock_keeps_running_and_ctrl_c_ends_that() {
    const CTRL_C: u8 = 3;

    let store = TestStore::on_one_server();
    let (url, link) = store.proxy();
    let gate = store.gate();
    let job = store.file("job");
    fs::write(&job, format!("echo started; {}", gate.wait())).expect("a script");

    let mut terminal = Terminal::with(&store, DASH);
    let job = job.display();
    terminal.line(&format!(
        "DBLOCK_URL='{url}' dblock run --key k --every 1d -- sh {job}"
    ));
    terminal.expect("started");
    link.refuse();
    gate.open();

    terminal.expect("has finished, but");
    terminal.key(CTRL_C);
    terminal.expect("could not be released");
    terminal.prompt();
    assert_eq!(terminal.status(), 0);
}

#[test]
fn the_history_and_the_recovery_have_the_real_times_of_a_late_success() {
    let fleet = Fleet::on(TestStore::on_one_server());
    let hosts = Hosts::new(&fleet);
    let (url, link) = through_a_proxy(&fleet);
    let mut holder = hosts.start(&url);
    let job = holder.job();

    link.refuse();
    hosts.gate.open();
    wait::until("the job to end", || {
        wait::check(!job.is_alive(), holder.facts())
    });
    let ended = Timestamp::now();
    wait::until("the host to seem dead", || {
        let status = fleet.dblock("status $K");
        wait::check(
            status.text().contains("HOST DIED"),
            status.text().to_owned(),
        )
    });
    let page = fleet.alerts();
    assert!(page[0].contains("HOST DIED"), "{page:?}");

    link.pass();
    holder.wait_within(wait::LIMIT * 2).code(0);
    let history = fleet.dblock("history --json $K").json();
    let recorded = history[0]["ended_at"].as_str().expect("a time");
    let recorded: Timestamp = recorded.parse().expect("a time");
    assert!(recorded < ended + TTL / 2, "{history} after {ended}");
    let recovery = fleet.alerts();
    assert!(recovery[0].contains("The job succeeded at"), "{recovery:?}");
}

/// The entry is written by hand, because a real one would take over a minute to be this old.
#[test]
fn the_history_is_followed_although_a_success_is_recorded_half_an_hour_late() {
    for has_successor in [false, true] {
        let store = TestStore::on_one_server();
        store.run("before").job("true").run().code(0);
        let holder = store.run("late").args(["--ttl", "1h"]).hold("sleep 600");
        holder.signal(SIGKILL);
        holder.wait().signal(SIGKILL);
        store.query("UPDATE dblock_lock SET acquired_at = acquired_at - INTERVAL 1 HOUR");
        store.query(
            "CREATE TABLE late AS SELECT token, owner_id, lock_key, slot, kind, host, pid, user_name, \
             command, 'exited' AS outcome, 0 AS status, 1000 AS held_ms, 0 AS renewals, 0 AS hearsay, \
             (SELECT max(ended_at) - 1800000 FROM dblock_history) AS ended_at \
             FROM dblock_lock WHERE lock_key = 'late'",
        );

        let mut follow = store.dblock().args(["history", "--follow"]).start();
        let mut printed = follow.lines(1).len();
        if has_successor {
            store.expire("late");
            store.run("late").job("true").run().code(0);
            printed = follow.lines(3).len();
        }

        let columns = "token, owner_id, lock_key, slot, kind, host, pid, user_name, command, \
                       outcome, status, held_ms, renewals, hearsay, ended_at";
        store.query(&format!(
            "REPLACE INTO dblock_history ({columns}) SELECT {columns} FROM late"
        ));
        store.query("DELETE FROM dblock_lock WHERE lock_key = 'late'");
        let line = follow.lines(printed + 1).remove(printed);
        assert!(
            line.contains("\"late\"") && !line.contains("expired"),
            "{line}"
        );

        follow.signal(SIGINT);
        let output = follow.wait().code(0);
        assert_eq!(output.text().lines().count(), printed + 1, "{output:?}");
    }
}
