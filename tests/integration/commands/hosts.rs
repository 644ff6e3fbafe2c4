//! The hosts that a job remembers: `dblock hosts`, `retire --host`, and the alerts about them.

use serde_json::{Value, json};

use crate::support::fleet::{Change, Fleet, due_half_a_day_ago, on_every_fleet};
use crate::support::host_names::may_name_hosts;
use crate::support::store::TestStore;
use crate::support::wait;

const VERSION: &str = env!("CARGO_PKG_VERSION");
const THREE: [&str; 3] = ["web-1", "web-2", "web-3"];

on_every_fleet!(a_host_that_only_skips_is_remembered_until_it_is_retired);

fn a_host_that_only_skips_is_remembered_until_it_is_retired(fleet: &Fleet) {
    if !may_name_hosts() {
        return;
    }
    // The fleets on one server share their store.
    let names = ["a", "b"].map(|name| format!("{name}-{}", fleet.key));
    let line = format!("{} --grace 13h -- echo ran", due_half_a_day_ago());
    fleet.on_host(&names[0], &line).stdout("ran\n");
    fleet.on_host(&names[1], &line).stdout("");

    let show = format!("hosts --json {}", names[1]);
    let jobs = fleet.dblock(&show).code(0).json();
    assert_eq!(jobs[0]["key"], fleet.key);
    assert_eq!(jobs[0]["version"], VERSION);
    assert_eq!(jobs[0]["state"], "scheduled");
    let versions = fleet.dblock("status -v $K");
    let expected = format!("version {VERSION} on {}", names.join(", "));
    assert!(versions.stderr_text().contains(&expected), "{versions:?}");

    let retire = format!("retire --host {}", names[1]);
    fleet.dblock(&retire).code(0).quiet();
    fleet.dblock(&show).code(77);
    fleet.dblock(&retire).code(77);
    fleet.dblock(&format!("hosts {}", names[0])).code(0);

    fleet.dblock("retire $K").code(0);
    fleet.dblock(&format!("hosts {}", names[0])).code(77);
}

#[test]
fn a_host_whose_run_fails_with_kept_output_is_remembered() {
    let fleet = Fleet::embedded();
    let line = format!("{} --grace 13h --keep-output", due_half_a_day_ago());
    fleet.cron(&line, "echo why; exit 3").wait().code(3);
    assert_eq!(listed(&fleet)[0]["jobs"], 1);
}

#[test]
fn a_host_whose_run_is_stopped_by_force_release_is_remembered() {
    let fleet = Fleet::embedded();
    let line = format!("{} --grace 13h --ttl 9s", due_half_a_day_ago());
    let mut run = fleet.cron(&line, "echo began; exec sleep 600");
    run.lines(1);

    fleet.dblock("force-release $K --yes").code(0);
    run.wait().code(76);
    assert_eq!(listed(&fleet)[0]["jobs"], 1);
}

/// Starts the entries for this hour on each host in turn, so none of them may wait for another.
fn night(fleet: &Fleet, day: u32, hour: u32, keys: &[&str], hosts: &[&str]) {
    fleet.at(&format!("01-{day:02} {hour:02}:00"));
    for key in keys {
        for host in hosts {
            let line =
                format!("dblock run --key {key} --every '0 {hour} * * *' --prefer '' -- true");
            fleet.shell_on(host, &line).run().code(0);
        }
    }
}

/// Runs the alert line of two hosts at noon.
fn alerts(fleet: &Fleet, day: u32) -> Vec<Change> {
    fleet.at(&format!("01-{day:02} 12:00"));
    ["web-1", "web-2"]
        .into_iter()
        .flat_map(|host| Change::all_in(fleet.alert_on(host)))
        .flatten()
        .collect()
}

fn listed(fleet: &Fleet) -> Value {
    fleet.dblock("hosts --json").code(0).json()
}

#[test]
fn a_stale_crontab_gets_one_item_a_day_until_it_is_updated() {
    if !may_name_hosts() {
        return;
    }
    let fleet = Fleet::embedded();
    let keys = ["backup", "report"];
    night(&fleet, 1, 2, &keys, &THREE);

    for day in 2..=5 {
        night(&fleet, day, 2, &keys, &["web-3"]);
        night(&fleet, day, 4, &keys, &["web-1", "web-2"]);
        let changes = alerts(&fleet, day);
        if day < 4 {
            assert!(changes.is_empty(), "day {day}: {changes:?}");
            continue;
        }

        let [change] = &changes[..] else {
            panic!("day {day}: {changes:?}");
        };
        assert_eq!(change.kind, "suspected info");
        assert!(
            change.summary.starts_with("2 jobs may run twice"),
            "{change:?}"
        );
        assert!(change.summary.ends_with("backup, report"), "{change:?}");
        assert!(
            change.message.contains("update the crontab on web-3"),
            "{change:?}"
        );
    }

    let stale = &listed(&fleet)[0];
    assert_eq!(stale["host"], "web-3");
    assert_eq!(stale["differences"], json!(["other times for 2 jobs"]));
    assert_eq!(stale["problems"][0]["kind"], "stale");
    let text = fleet.dblock("hosts").code(0);
    assert!(
        text.text()
            .starts_with("1 host needs attention. 2 jobs on 3 hosts."),
        "{text:?}"
    );

    night(&fleet, 6, 4, &keys, &THREE);
    assert!(alerts(&fleet, 6).is_empty());
    let text = fleet.dblock("hosts").code(0);
    assert!(
        text.text()
            .starts_with("No differences: 2 jobs on 3 hosts."),
        "{text:?}"
    );
}

#[test]
fn a_stale_host_gets_no_notice_about_a_job_whose_mismatch_is_open() {
    if !may_name_hosts() {
        return;
    }
    let fleet = Fleet::embedded();
    night(&fleet, 1, 2, &["far", "near"], &THREE);

    // Only runs that are close together are a MISMATCH.
    let mut changes = Vec::new();
    for day in 2..=6 {
        night(&fleet, day, 2, &["far", "near"], &["web-3"]);
        night(&fleet, day, 3, &["near"], &THREE[..2]);
        night(&fleet, day, 8, &["far"], &THREE[..2]);
        changes.extend(alerts(&fleet, day));
    }

    let (notices, others): (Vec<_>, Vec<_>) = changes
        .iter()
        .partition(|change| change.kind.starts_with("suspected"));
    assert!(
        others[0].summary.starts_with("near: MISMATCH"),
        "{changes:?}"
    );
    assert!(!notices.is_empty(), "{changes:?}");
    for notice in notices {
        assert!(
            notice.summary.starts_with("far may run twice"),
            "{notice:?}"
        );
    }
    assert_eq!(
        listed(&fleet)[0]["problems"][0]["keys"],
        json!(["far", "near"])
    );
}

#[test]
fn counts_from_a_sample_are_marked_as_lower_bounds() {
    if !may_name_hosts() {
        return;
    }
    let fleet = Fleet::embedded();
    let names: Vec<_> = (10..20).map(|number| format!("web-{number}")).collect();
    let mut hosts: Vec<_> = names.iter().map(String::as_str).collect();
    for day in 1..=2 {
        for key in ["a", "b"] {
            night(&fleet, day, 2, &[key], &hosts);
            hosts.reverse();
        }
    }

    let rows = listed(&fleet);
    let rows = rows.as_array().expect("rows");
    for row in rows {
        assert_eq!(row["may_have_more_jobs"], row["jobs"] != 2, "{row}");
    }
    let sampled = rows
        .iter()
        .find(|row| row["jobs"] == 1)
        .expect("a host that one job lacks");
    let name = sampled["host"].as_str().expect("a name");

    let list = fleet.dblock("hosts").code(0);
    assert!(list.text().contains("2 jobs on at least "), "{list:?}");
    let row = list.text().lines().find(|line| line.contains(name));
    assert!(row.is_some_and(|row| row.contains(" 1+")), "{list:?}");
    let one = fleet.dblock(&format!("hosts {name}")).code(0);
    assert!(one.text().contains("has at least 1 job,"), "{one:?}");
}

#[test]
fn a_lost_standby_is_reported_once_and_the_advice_removes_it() {
    if !may_name_hosts() {
        return;
    }
    let fleet = Fleet::embedded();
    let mut changes = Vec::new();
    for day in 1..=15 {
        let hosts = if day <= 9 { &THREE[..2] } else { &THREE[..1] };
        night(&fleet, day, 2, &["report"], hosts);
        night(&fleet, day, 3, &["solo"], &["web-1"]);
        night(&fleet, day, 4, &["pod"], &[&format!("pod-{day}")]);
        if day > 11 {
            changes.extend(alerts(&fleet, day));
        }
    }

    let [change] = &changes[..] else {
        panic!("{changes:?}");
    };
    assert_eq!(change.kind, "suspected info report");
    assert!(
        change.message.contains("dblock retire --host web-2"),
        "{change:?}"
    );

    let rows = listed(&fleet);
    let names = Vec::from_iter(
        rows.as_array()
            .expect("rows")
            .iter()
            .map(|row| row["host"].clone()),
    );
    assert_eq!(names, [json!("web-2"), json!("web-1"), Value::Null]);
    let absence = rows[0]["differences"][0].as_str().expect("a difference");
    assert!(
        absence.starts_with("not seen since ") && absence.contains("02:00"),
        "{absence}"
    );
    let silent = fleet.dblock("hosts web-2").code(0);
    assert!(
        silent.text().starts_with("web-2 has not been seen since "),
        "{silent:?}"
    );

    fleet.dblock("retire --host web-2").code(0);
    assert_eq!(listed(&fleet)[0]["host"], "web-1");
}

#[test]
fn a_failover_is_reported_once_a_week_unless_the_first_host_starts_another_job() {
    if !may_name_hosts() {
        return;
    }
    let fleet = Fleet::embedded();
    // The short grace shortens the second host's wait.
    let start = |day: u32, hour: u32, key: &str, host: &str| {
        let options = format!("--every '0 {hour} * * *' --key {key} --prefer web-1 --grace 2s");
        let fleet = fleet.at(&format!("01-{day:02} {hour:02}:00"));
        let line = format!("dblock run {options} -- true");
        fleet.shell_on(host, &line).run().code(0);
    };

    for (day, hosts, has_notice) in [
        (1, ["web-1", "web-1"], false),
        (2, ["web-2", "web-1"], false),
        (3, ["web-1", "web-1"], false),
        (4, ["web-2", "web-2"], true),
        (5, ["web-1", "web-1"], false),
        (6, ["web-2", "web-2"], false),
    ] {
        start(day, 2, "dump", hosts[0]);
        start(day, 3, "unwatched", hosts[1]);

        let fleet = fleet.at(&format!("01-{day:02} 12:00"));
        let alert = fleet.dblock("alert --match dump").code(0);
        let is_told = alert
            .text()
            .contains("In its place, web-2 has started dump.");
        assert_eq!(is_told, has_notice, "day {day}: {alert:?}");
    }
}

#[test]
fn a_paused_job_and_a_preferred_host_lose_no_standby() {
    if !may_name_hosts() {
        return;
    }
    let fleet = Fleet::embedded();
    for day in 1..=14 {
        fleet.at(&format!("01-{day:02} 02:00"));
        if day == 9 {
            fleet.dblock("block paused").code(0);
        }
        for host in &THREE[..2] {
            for options in ["preferred --prefer web-1", "paused --wait 3s"] {
                if day >= 9 && options.starts_with("paused") {
                    // Leave a blocked start only the last moment of its wait.
                    fleet.at(&format!("01-{day:02} 02:00:02"));
                }
                let line = format!("dblock run --every '0 2 * * *' --key {options} -- true");
                fleet.shell_on(host, &line).run();
            }
        }
    }

    let text = fleet.dblock("hosts").code(0);
    assert!(
        text.text()
            .starts_with("No differences: 2 jobs on 2 hosts."),
        "{text:?}"
    );
}

#[test]
fn a_host_that_lacks_a_job_of_its_peers_is_shown() {
    if !may_name_hosts() {
        return;
    }
    let fleet = Fleet::embedded();
    night(&fleet, 1, 2, &["a", "b"], &THREE);
    night(&fleet, 1, 2, &["new"], &THREE[..2]);
    night(&fleet, 1, 2, &["vacuum"], &["db-1"]);

    let rows = listed(&fleet);
    let differences = Vec::from_iter(
        rows.as_array()
            .expect("rows")
            .iter()
            .map(|row| row["differences"].clone()),
    );
    assert_eq!(
        differences,
        [json!([]), json!([]), json!([]), json!(["lacks new"])]
    );

    // A run by hand does not enter the roster.
    let by_hand = "dblock run --every '0 2 * * *' --key new --trigger manual -- true";
    fleet
        .at("01-02 02:00")
        .shell_on("web-3", by_hand)
        .run()
        .code(0);
    assert_eq!(listed(&fleet)[3]["differences"], json!([]));
}

#[test]
fn the_standby_of_a_service_is_listed() {
    if !may_name_hosts() {
        return;
    }
    let fleet = Fleet::embedded();
    let line = "dblock run --service --key $K -- sleep 600";
    let state_of =
        |host: &str| fleet.dblock(&format!("hosts --json {host}")).json()[0]["state"].clone();

    let mut workers = Vec::new();
    for (host, state) in [("web-1", "running"), ("web-2", "waiting")] {
        workers.push(fleet.shell_on(host, line).start());
        wait::until(state, || {
            wait::check(state_of(host) == state, state_of(host).to_string())
        });
    }

    let versions = fleet.dblock("status -v");
    let expected = format!("version {VERSION} on web-1, web-2");
    assert!(versions.stderr_text().contains(&expected), "{versions:?}");
}

#[test]
fn a_roster_that_cannot_be_written_does_not_affect_the_job() {
    let store = TestStore::embedded();
    store.run("other").job("true").run().code(0);
    store.query(
        "CREATE TRIGGER no_roster BEFORE INSERT ON dblock_lock WHEN NEW.slot = 59993 \
         BEGIN SELECT RAISE(ABORT, 'refused'); END",
    );

    let start = || store.run("k").arg("--every=1h").job("echo ran").run();
    start().code(0).stdout("ran\n").quiet();
    start().code(0).stdout("").quiet();
    store
        .dblock()
        .args(["hosts", "--json"])
        .run()
        .code(0)
        .stdout("[]\n");
}
