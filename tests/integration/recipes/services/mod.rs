//! The recipes of docs/services.md, and those that it has replaced.

mod supervisord;

use std::fs;

use nix::sys::signal::Signal::{SIGKILL, SIGTERM};

use super::alerts::promtool;
use super::{Host, TASKS, assert_systemd_accepts, cron_command, inline_code, recipe_in};
use crate::support::dblock::Dblock;
use crate::support::process::Process;
use crate::support::store::TestStore;

const PAGE: &str = include_str!("../../../../docs/services.md");

/// Prints its pid. It is not a shell script, because a shell could miss a signal while it starts a child.
const WORKER: &str = r#"exec perl -e '$| = 1; $SIG{HUP} = sub { print "reloaded\n" };
    $SIG{TERM} = sub { exit 0 }; print "$$\n"; sleep 1 while 1'"#;

/// The manuals up to version 0.2.8 have this unit and this entry.
const OLD_UNIT: &str = "\
ExecStart=/usr/bin/dblock run --key worker --ttl 2m --wait --kill-mode mixed --kill-after 1m -- \
sh -c 'echo $$$$ > /run/worker/pid; exec /opt/worker'
ExecReload=/bin/sh -c 'test ! -e /run/worker/pid || kill -HUP $$(cat /run/worker/pid)'";
const OLD_ENTRY: &str = "* * * * *  dblock run --key worker --ttl 2m --quiet --busy-exit 0 \
                         --kill-mode mixed --kill-after 1m -- /opt/worker";

fn example(title: &str) -> &'static str {
    recipe_in(PAGE, title)[0]
}

fn host_with_worker() -> Host {
    let host = Host::with(TestStore::on_one_server(), &[]);
    host.program("worker", WORKER);
    host
}

/// Returns a call of a unit's setting, such as `ExecStart=`, on the machine of this name.
fn unit_command(host: &Host, unit: &str, setting: &str, machine: &str) -> Dblock {
    let command = unit.lines().find_map(|line| line.strip_prefix(setting));
    let pid_file = host.store.file(machine).display().to_string();
    let command = command
        .expect(setting)
        .replace("/usr/bin/", "")
        .replace("/opt/", "")
        .replace("/run/worker/pid", &pid_file)
        // `$$` is a dollar sign to systemd.
        .replace("$$", "$");

    host.call(&format!("exec {command}"))
}

fn cron_entry(host: &Host, crontab: &str) -> Dblock {
    let command = cron_command(crontab).replace("/opt/", "");
    host.call(&format!("exec {command}"))
}

/// The key still has a row, which is the service's record.
fn assert_released(host: &Host) {
    host.call("dblock run --key worker -- true").run().code(0);
}

fn assert_unit_reloads_and_hands_over(unit: &str) {
    let host = host_with_worker();
    let mut first = unit_command(&host, unit, "ExecStart=", "web-1").start();
    first.job();
    let mut standby = unit_command(&host, unit, "ExecStart=", "web-2").start();
    host.wait_for_waiters("worker", 1);

    for machine in ["web-1", "web-2"] {
        let reload = unit_command(&host, unit, "ExecReload=", machine);
        reload.run().code(0);
    }
    assert_eq!(first.lines(2)[1], "reloaded");
    assert_eq!(host.calls(), "worker \n");

    first.signal(SIGTERM);
    first.wait().code(0).quiet();
    standby.job();
    standby.signal(SIGTERM);
    standby.wait().code(0);
    assert_released(&host);
}

fn assert_entry_starts_one_worker_and_leaves_no_standby(crontab: &str) {
    let host = host_with_worker();

    for starts in 1..=2 {
        let mut service = cron_entry(&host, crontab).start();
        service.job();
        cron_entry(&host, crontab).run().code(0).stdout("").quiet();
        assert_eq!(host.calls(), "worker \n".repeat(starts));

        service.signal(SIGTERM);
        service.wait().code(0).quiet();
    }
}

#[test]
fn the_unit_reloads_its_worker_and_hands_over_to_a_standby() {
    assert_unit_reloads_and_hands_over(example("systemd"));
}

#[test]
fn the_cron_entry_starts_one_worker_and_leaves_no_standby() {
    assert_entry_starts_one_worker_and_leaves_no_standby(example("cron"));
}

#[test]
fn the_unit_of_earlier_manuals_still_works() {
    assert_unit_reloads_and_hands_over(OLD_UNIT);
}

#[test]
fn the_cron_entry_of_earlier_manuals_still_works() {
    assert_entry_starts_one_worker_and_leaves_no_standby(OLD_ENTRY);
}

#[test]
fn systemd_accepts_the_unit() {
    assert_systemd_accepts(&Host::new(&[]), &[("worker.service", example("systemd"))]);
}

/// `tests/matrix systemd` runs it.
#[test]
fn systemd_accepts_the_unit_with_a_watchdog() {
    let unit = example("Replace a worker that hangs");
    assert_systemd_accepts(&Host::new(&[]), &[("worker.service", unit)]);
}

#[test]
fn the_alert_has_the_last_line_of_a_crash_only_with_keep_output() {
    for (option, has_line) in [("", false), (inline_code(PAGE, "--keep-output"), true)] {
        let host = Host::new(&[]);
        host.program("worker", "echo 'KeyError: QUEUE_URL' >&2; exit 1");
        let command = example("# Services").replace("-- /opt/", &format!("{option} -- "));
        host.call(&command).run().code(1);

        let later = "DONT_FAKE_MONOTONIC=1 faketime -f +6m dblock alert";
        let alert = host.call(later).run().code(0);
        assert!(alert.text().contains("worker: DOWN"), "{alert:?}");
        assert_eq!(alert.text().contains("QUEUE_URL"), has_line, "{alert:?}");
    }
}

/// Host `b` stops writing its file while the standby is still there.
#[test]
fn prometheus_notices_a_lost_standby_but_not_a_deployment() {
    let host = host_with_worker();
    let start = |machine| unit_command(&host, example("systemd"), "ExecStart=", machine).start();
    let waiters = || {
        let metrics = host.call("dblock metrics worker").run().code(0);
        let mut lines = metrics.text().lines();
        let value = lines.find_map(|line| line.strip_prefix("dblock_key_waiters{key=\"worker\"} "));
        value.expect("the series").to_owned()
    };

    let mut active = start("web-1");
    active.job();
    let alone = waiters();
    let _standby = start("web-2");
    host.wait_for_waiters("worker", 1);
    let with_standby = waiters();

    let rule = example("Notice that the standby").replace('\n', "\n  ");
    let rules = format!("groups:\n- name: standby\n  rules:\n  {rule}\n");
    let test = format!(
        r#"
rule_files: [rules.yml]
tests:
  - interval: 1m
    input_series:
      - series: dblock_key_waiters{{key="worker",instance="a"}}
        values: {with_standby}x100 {alone}x4 {with_standby}x94 {alone}x100
      - {{series: 'dblock_key_waiters{{key="worker",instance="b"}}', values: {with_standby}x300}}
      - {{series: 'dblock_key_waiters{{key="report",instance="a"}}', values: 0x300}}
      - {{series: 'dblock_collected_timestamp_seconds{{instance="a"}}', values: 0+60x300}}
      - {{series: 'dblock_collected_timestamp_seconds{{instance="b"}}', values: 0x300}}
    promql_expr_test:
      - {{expr: 'last_over_time(ALERTS{{alertstate="firing"}}[4h])', eval_time: 250m}}
    alert_rule_test:
      - {{alertname: DblockNoStandby, eval_time: 270m, exp_alerts: [exp_labels: {{key: worker}}]}}
"#
    );
    fs::write(host.store.file("rules.yml"), rules).expect("a file");
    fs::write(host.store.file("test.yml"), test).expect("a file");

    let promtool = promtool().args(["test", "rules"]);
    promtool.arg(host.store.file("test.yml")).run().code(0);
}

#[test]
fn an_agent_that_is_started_outside_dblock_survives_a_takeover() {
    let host = host_with_worker();
    host.program("worker", &format!("sleep 600 &\n{WORKER}"));
    let service = example("# Services").replace("/opt/", "");
    let mut first = host
        .call(&format!(
            "sleep 600 >/dev/null 2>&1 & echo $!; exec {service}"
        ))
        .start();
    let [agent, worker] = [0, 1].map(|line| Process::printed(&first.lines(2)[line]));
    let mut standby = host.call(&format!("exec {service}")).start();
    host.wait_for_waiters("worker", 1);

    worker.signal(SIGKILL);
    standby.job();
    assert!(agent.is_alive());
    agent.signal(SIGKILL);
}

#[test]
fn a_standby_takes_over_from_a_crashed_worker_that_has_left_a_child() {
    let host = host_with_worker();
    host.program("worker", &format!("sleep 600 &\n{WORKER}"));
    let start = |machine| unit_command(&host, example("systemd"), "ExecStart=", machine).start();
    let mut first = start("web-1");
    let worker = first.job();
    let mut standby = start("web-2");
    host.wait_for_waiters("worker", 1);

    worker.signal(SIGKILL);
    first.wait().fails();
    standby.job();
    standby.signal(SIGTERM);
    standby.wait().code(0);
}

/// Returns the Deployment's command and its probe, for the container of this name.
fn container(host: &Host, name: &str) -> [Dblock; 2] {
    let own_file = host.store.file(name).display().to_string();
    let deployment = example("Kubernetes")
        .replace("/tmp/active", &own_file)
        .replace("/opt/", "");
    let lists: Vec<Vec<String>> = deployment
        .lines()
        .filter_map(|line| line.trim().split_once(": "))
        .filter(|(field, _)| ["command", "args"].contains(field))
        .map(|(_, list)| serde_json::from_str(list).expect("an array of texts"))
        .collect();
    let [command, arguments, probe] = &lists[..] else {
        panic!("a command, its arguments and a probe are expected");
    };

    let exec = || host.call("exec \"$@\"").arg("sh");
    [exec().args(command).args(arguments), exec().args(probe)]
}

#[test]
fn the_probe_of_the_deployment_passes_on_a_standby_and_checks_the_active_worker() {
    let host = host_with_worker();
    host.program("healthcheck", "exit 3");
    let start = |name| {
        let [command, _] = container(&host, name);
        command.start()
    };
    let probe = |name| {
        let [_, probe] = container(&host, name);
        probe.run()
    };

    let mut old = start("old");
    old.job();
    let mut new = start("new");
    host.wait_for_waiters("worker", 1);
    probe("old").code(3);
    probe("new").code(0);

    old.signal(SIGTERM);
    old.wait().code(0);
    new.job();
    probe("new").code(3);
    host.program("healthcheck", "");
    probe("new").code(0);

    // A restarted container finds the files that it has left on its volume.
    let restarted = start("old");
    host.wait_for_waiters("worker", 1);
    host.program("healthcheck", "exit 3");
    probe("old").code(0);
    restarted.signal(SIGTERM);
    restarted.wait().signal(SIGTERM);

    new.signal(SIGTERM);
    new.wait().code(0);
}

#[test]
fn a_service_is_paused_resumes_after_the_block_and_is_removed() {
    let host = host_with_worker();
    // dblock learns of `force-release` at its next renewal at the latest.
    let command = example("# Services")
        .replace("/opt/", "")
        .replace("--ttl 2m", "--ttl 9s");
    let start = || host.call(&format!("exec {command}")).start();
    let mut service = start();
    service.job();

    let pause = example("Pause or remove").replace("force-release", "force-release --yes");
    host.call(&format!("set -e\n{pause}")).run().code(0);
    service.wait().code(76);
    let mut restarted = start();
    host.wait_for_waiters("worker", 1);
    assert_eq!(host.calls(), "worker \n");

    // Instead of waiting for the block to run out, the test brings its end forward.
    host.call("dblock block worker --for 1s").run().code(0);
    restarted.job();
    restarted.signal(SIGTERM);
    restarted.wait().code(0);

    let is_listed = || host.call("dblock status").run().text().contains("worker");
    assert!(is_listed());
    host.call(inline_code(PAGE, "dblock retire")).run().code(0);
    assert!(!is_listed());
}

#[test]
fn the_steps_for_a_restart_of_the_database_stop_a_service_and_start_it_again() {
    let host = host_with_worker();
    let start = || unit_command(&host, example("systemd"), "ExecStart=", "web-1").start();
    let block = inline_code(TASKS, "dblock block --match '*' --for 2h");
    let mut service = start();
    service.job();

    host.call(block).run().code(0);
    service.signal(SIGTERM);
    service.wait().code(0);
    host.call(&format!("{block} --wait 30m")).run().code(0);

    let mut service = start();
    host.wait_for_waiters("worker", 1);
    assert_eq!(host.calls(), "worker \n");
    let unblock = inline_code(TASKS, "dblock unblock --match");
    host.call(unblock).run().code(0);
    service.job();
    host.call("dblock status --check").run().code(0);

    service.signal(SIGTERM);
    service.wait().code(0);
}
