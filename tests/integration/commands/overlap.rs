//! Jobs with `--every` and `--shared`, whose runs may overlap.

use std::fs;

use nix::sys::signal::Signal::SIGKILL;
use serde_json::Value;

use crate::support::faketime::FalseClock;
use crate::support::fleet::{Fleet, due_half_a_day_ago};
use crate::support::running::Running;
use crate::support::server::Server;
use crate::support::store::{Gate, TestStore};
use crate::support::wait;

const MINUTELY: &str = "--every '* * * * *'";

const EXPIRE_LEASES: &str =
    "UPDATE dblock_lock SET expire_at = expire_at - ttl_ms WHERE slot BETWEEN 60000 AND 60999";

/// Words that would be wrong in a message about a dispatcher.
const NOT_FOR_DISPATCHERS: [&str; 5] = [
    "at-most-once",
    "crontab line",
    "--trigger",
    "usually takes",
    "restored",
];

/// Hosts that start a dispatcher. `TASK` is what it has to do at that due time.
struct Site {
    fleet: Fleet<'static>,
    gate: Gate,
}

impl Site {
    fn on(fleet: Fleet<'static>) -> Self {
        let gate = fleet.store.gate();
        Self { fleet, gate }
    }

    fn start(&self, every: &str, task: &str) -> Running {
        let job = r#"echo "$DBLOCK_DUE" >>"$RUNS"; eval "$TASK""#;
        let options = format!("{every} --shared --timeout 2h --keep-output --prefer ''");
        let line = format!("dblock run --key $K {options} -- sh -c '{job}'");
        let call = self.fleet.shell(&line).env("TASK", task);
        call.env("RUNS", self.fleet.store.file("runs")).start()
    }

    /// Lets two hosts start the job at each of these minutes after 03:00.
    fn run_at(&self, minutes: impl IntoIterator<Item = u32>) {
        for minute in minutes {
            self.fleet.at(&format!("01-04 03:{minute:02}"));
            for host in [(); 2].map(|()| self.start(MINUTELY, "")) {
                host.wait().code(0).quiet();
            }
        }
    }

    /// Starts the run for 03:00, which lasts until the gate opens, and waits until it has closed its due time.
    /// It starts late, because those three quarters of the remaining time pass on the real clock.
    fn start_long_run(&self, ending: &str) -> Running {
        self.fleet.at("01-04 03:00:44");
        let task = format!("echo $$; {}; {ending}", self.gate.wait());
        let mut run = self.start(MINUTELY, &task);
        run.job();
        wait::until("the run to close its due time", || {
            let due = self.schedule()["due_at"].to_string();
            wait::check(!due.contains(":00:00"), due)
        });
        run
    }

    /// Returns the job's entry in `status --json`.
    fn schedule(&self) -> Value {
        let status = self.fleet.dblock("status --json $K").json();
        let mut entries = status.as_array().into_iter().flatten();
        let schedule = entries.find(|entry| entry["kind"] == "schedule");
        schedule.cloned().expect("a schedule")
    }

    /// Returns the minutes of the due times that have been started.
    fn started(&self) -> String {
        let runs = fs::read_to_string(self.fleet.store.file("runs")).expect("a run");
        Vec::from_iter(runs.lines().map(|due| &due[14..16])).join(" ")
    }

    #[track_caller]
    fn assert_alert(&self, words: &[&str]) {
        let sent = self.fleet.alerts();
        let [change] = &sent[..] else {
            panic!("{sent:?}");
        };
        assert!(words.iter().all(|word| change.contains(word)), "{change}");
        self.assert_no_alert();
    }

    #[track_caller]
    fn assert_no_alert(&self) {
        assert_eq!(self.fleet.alerts(), [""; 0]);
        let card = self.fleet.dblock("status $K").text().to_owned();
        for word in NOT_FOR_DISPATCHERS {
            assert!(!card.contains(word), "{card}");
        }
    }
}

fn six_hosts_start_one_run(fleet: Fleet<'static>) {
    let site = Site::on(fleet);
    let every = format!("{} --grace 1d", due_half_a_day_ago());
    let task = format!("echo $$; {}", site.gate.wait());
    let hosts = [(); 6].map(|()| site.start(&every, &task));

    // Nobody stands by, so the other five exit while the run is still going.
    wait::until("five hosts to exit", || {
        let alive = hosts.iter().filter(|host| host.process().is_alive());
        let facts = Vec::from_iter(hosts.iter().map(Running::facts));
        wait::check(alive.count() == 1, facts.join("\n"))
    });
    site.gate.open();
    for host in hosts {
        host.wait().code(0).quiet();
    }
    assert_eq!(site.started(), "00");
    site.assert_no_alert();
}

mod six_hosts_start_one_run {
    use super::*;

    #[test]
    fn embedded() {
        six_hosts_start_one_run(Fleet::embedded());
    }

    #[test]
    fn on_server() {
        six_hosts_start_one_run(Fleet::on_server());
    }

    #[test]
    fn postgres() {
        six_hosts_start_one_run(Fleet::postgres());
    }

    #[test]
    fn etcd() {
        six_hosts_start_one_run(Fleet::etcd());
    }

    #[test]
    fn redis() {
        six_hosts_start_one_run(Fleet::redis(1));
    }

    #[test]
    fn zookeeper() {
        six_hosts_start_one_run(Fleet::zookeeper());
    }
}

#[test]
fn a_long_run_costs_no_later_minute_and_a_deployment_waits_for_it() {
    let site = Site::on(Fleet::embedded());
    let long = site.start_long_run("");
    site.run_at(1..=2);
    site.assert_no_alert();

    let deployment = site
        .fleet
        .shell("dblock block $K --for 1h --wait 5m")
        .start();
    wait::until("the block", || {
        let status = site.fleet.dblock("status $K").text().to_owned();
        wait::check(status.contains("blocked"), status)
    });
    deployment.assert_running();
    site.fleet.at("01-04 03:03:50");
    site.gate.open();
    long.wait().code(0).quiet();
    deployment.wait().code(0);

    // The long run's success must not hide what the deployment has cost.
    site.fleet.dblock("unblock $K").code(0);
    site.run_at([4]);
    assert_eq!(site.started(), "00 01 02 04");
    site.assert_alert(&["missed info", "03:03"]);
}

#[test]
fn a_long_run_that_fails_is_reported_once_as_missed() {
    let site = Site::on(Fleet::embedded());
    let long = site.start_long_run("exit 3");
    site.run_at(1..=3);
    site.assert_no_alert();

    site.run_at(4..=9);
    site.gate.open();
    long.wait().code(3);
    site.assert_alert(&["missed warning", "03:00"]);
    site.run_at([10]);
    site.assert_no_alert();

    let failed = site.fleet.dblock("history --failed --json $K").json();
    assert_eq!(failed[0]["status"], 3, "{failed}");
}

#[test]
fn a_late_failure_pages_although_runs_are_going_and_only_a_real_success_ends_it() {
    let site = Site::on(Fleet::embedded());
    let long = site.start_long_run("exit 3");
    assert_eq!(site.schedule()["last_success_at"], Value::Null);

    let gate = site.fleet.store.gate();
    let begin = |minute: &str| {
        site.fleet.at(&format!("01-04 {minute}"));
        let mut run = site.start(MINUTELY, &format!("echo $$; {}", gate.wait()));
        run.job();
        run
    };
    let next = begin("03:01");
    site.gate.open();
    long.wait().code(3);
    site.assert_no_alert();

    let last = begin("03:02:05");
    site.assert_alert(&["trouble critical FAILING", "exit 3"]);
    site.fleet.dblock("status --check $K").code(2);

    gate.open();
    next.wait().code(0);
    last.wait().code(0);
    let recovery = site.fleet.alerts();
    assert!(recovery[0].contains("RECOVERED"), "{recovery:?}");
    assert_eq!(site.schedule()["missed"], 1);
}

#[test]
fn each_run_of_a_dead_host_is_counted_once() {
    let site = Site::on(Fleet::embedded());
    site.run_at([0]);
    site.fleet.at("01-04 03:01");
    site.start(MINUTELY, "exit 1").wait().code(1);

    // The success that ends the failure closes the due times of these runs, and leaves no gap for them.
    let runs = [2, 3, 4, 5, 6, 7, 8, 9].map(|minute| {
        site.fleet.at(&format!("01-04 03:0{minute}"));
        let mut run = site.start(MINUTELY, "echo $$; exec sleep 600");
        run.job();
        run
    });
    site.run_at([10]);
    assert_eq!(site.schedule()["missed"], 1);

    for run in runs {
        run.signal(SIGKILL);
        run.wait().signal(SIGKILL);
    }
    site.fleet.store.query(EXPIRE_LEASES);
    site.run_at(11..=12);
    assert_eq!(site.schedule()["missed"], 9);
}

#[test]
fn a_long_run_that_dies_is_reported_whoever_removes_its_lease() {
    let other_commands = [
        None,
        Some("run --key $K -- true"),
        Some("gc"),
        Some("force-release $K --yes"),
    ];
    for other_command in other_commands {
        let site = Site::on(Fleet::embedded());
        let long = site.start_long_run("");
        site.run_at([1]);
        long.signal(SIGKILL);
        long.wait().signal(SIGKILL);
        site.fleet.store.query(EXPIRE_LEASES);
        site.assert_no_alert();

        if let Some(command) = other_command {
            site.fleet.dblock(command).code(0);
        }
        site.run_at([2]);
        site.assert_alert(&["missed warning", "03:00"]);
    }
}

#[test]
fn a_long_run_hides_neither_failures_nor_a_stopped_cron() {
    let site = Site::on(Fleet::embedded());
    let long = site.start_long_run("");

    site.fleet.at("01-04 03:01");
    site.start(MINUTELY, "exit 255").wait().code(255);
    site.start(MINUTELY, "").wait().code(0).quiet();
    site.assert_alert(&["trouble critical FAILING", "exit 255"]);

    site.run_at([2]);
    let recovery = site.fleet.alerts();
    assert!(recovery[0].contains("RECOVERED"), "{recovery:?}");

    let check = site.fleet.at("01-04 03:10").dblock("status --check $K");
    assert!(check.code(2).text().contains("NOT TRIED"));
    site.gate.open();
    long.wait().code(0);
    assert_eq!(site.started(), "00 01 02");
}

#[test]
fn a_start_at_the_end_of_a_minute_waits_for_the_next_one() {
    let site = Site::on(Fleet::embedded());
    site.run_at([0]);

    site.fleet.at("01-04 03:00:57");
    let run = site.start(MINUTELY, "date +%M").wait();
    run.code(0).stdout("01\n");
    assert_eq!(site.started(), "00 01");
}

#[test]
fn blocked_minutes_are_not_called_harmless() {
    // In a lock file, a block does not age when the clock is stepped.
    let clock = FalseClock::new();
    let server = Server::start_under(&clock, "UTC");
    let fleet = Fleet::under(clock, TestStore::on(&server));

    let options = format!("{MINUTELY} --shared --timeout 1h");
    let assert_advice = |command: &str, words: &str| {
        let text = fleet.dblock(command).text().to_owned();
        assert!(text.contains(words) && !text.contains("nothing"), "{text}");
    };
    assert!(fleet.at("01-04 03:00").runs(&options));

    let block = fleet
        .at("01-04 03:00:05")
        .dblock("block $K --for 2h")
        .code(0);
    let said = block.stderr_text();
    assert!(!said.contains("postponed"), "{said}");

    fleet.at("01-04 03:03:20");
    assert_advice("status --check $K", "a task is due during the block");
    fleet.dblock("unblock $K").code(0);
    assert_advice("status $K", "a task was due during the block");
    assert!(fleet.at("01-04 03:04").runs(&options));
    assert_advice("status $K", "a task was due during the block");
}

#[test]
fn a_background_task_keeps_the_lease_without_a_message() {
    let site = Site::on(Fleet::embedded());
    site.fleet.at("01-04 03:00");

    // Any other run reports its leftovers after five seconds.
    let run = site.start(MINUTELY, "sleep 6 >/dev/null 2>&1 &").wait();
    run.code(0).quiet();
    let history = site.fleet.dblock("history --json $K").json();
    assert!(history[0]["held_ms"].as_u64() >= Some(6000), "{history}");
}

#[test]
fn force_release_stops_all_runs() {
    let site = Site::on(Fleet::embedded());
    let every = format!("{MINUTELY} --ttl 9s");
    let runs = ["03:00", "03:01"].map(|minute| {
        site.fleet.at(&format!("01-04 {minute}"));
        let mut run = site.start(&every, "echo $$; exec sleep 600");
        run.job();
        run
    });

    site.fleet.dblock("force-release $K --yes").code(0);
    for run in runs {
        run.wait().code(76);
    }
}

#[test]
fn the_default_ttl_is_five_minutes() {
    let site = Site::on(Fleet::embedded());
    site.fleet.at("01-04 03:00");
    let run = site.start(MINUTELY, "echo $DBLOCK_TTL_MS").wait();
    run.code(0).stdout("300000\n");
}

#[test]
fn settings_for_all_keys_neither_allow_nor_prevent_overlap() {
    let fleet = Fleet::embedded();
    let run = |settings: &str, options: &str| {
        let file = fleet.store.file("config.toml");
        fs::write(&file, format!("[run]\n{settings}")).expect("a file");
        let line = format!("dblock run --key $K {MINUTELY} {options} -- true");
        fleet.shell(&line).env("DBLOCK_CONFIG", file).run()
    };

    fleet.at("01-04 03:00");
    run("shared = true\n", "").code(0);
    fleet.at("01-04 03:01");
    let unfit = "tries = 3\nat-least = '1m'\nlock-delay = '1m'\n";
    run(unfit, "--shared --timeout 1h").code(0);
    run("timeout = '1h'\n", "--shared")
        .code(64)
        .says(&["--timeout"]);

    let history = fleet.dblock("history --json $K").json();
    assert_eq!(
        [&history[0]["shared"], &history[1]["shared"]],
        [false, true]
    );
}

#[test]
fn slots_and_a_quorum_are_refused_with_their_reasons() {
    let line = format!("run --key $K {MINUTELY} --shared --timeout 1h");
    let slots = Fleet::embedded().dblock(&format!("{line} --slots 2 -- true"));
    slots.code(64).says(&["--timeout limits how many runs"]);

    let quorum = Fleet::at_url("redis://127.0.0.1:1,127.0.0.1:2,127.0.0.1:3?quorum".to_owned());
    let refused = quorum.dblock(&format!("{line} -- true"));
    refused.code(64).says(&["a quorum does not support"]);
}
