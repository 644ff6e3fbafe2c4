//! The shipped alerting rules, on what `dblock metrics` really prints. `rules.test.yml` has the cases
//! with made-up series.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use jiff::Timestamp;
use serde_json::{Value, json};

use super::alerts::promtool;
use crate::support::faketime::FalseClock;
use crate::support::fleet::Fleet;
use crate::support::running::Running;
use crate::support::server::Server;
use crate::support::store::{Gate, TestStore};

const RULES: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/packaging/examples/dblock.rules.yml"
);
/// 10:00 in Berlin, on 4 January 2021. Prometheus' tests begin at 0 instead.
const BEGIN: i64 = 1_609_750_800;
const MINUTES: i64 = 40;

/// The TTL outlasts the steps of the clock.
const FREQUENT: &str = "--every '*/5 * * * *' --tries 1 --ttl 1d";
const HOURLY: &str = "--every '0 * * * *' --grace 50m --ttl 1d";

/// The value of each series at one minute.
type Scrape = BTreeMap<String, f64>;

/// A run that lasts until the test ends it.
struct Run {
    dblock: Running,
    gate: Gate,
}

impl Run {
    fn start(fleet: &Fleet, key: &str, options: &str) -> Self {
        let gate = fleet.store.gate();
        let script = format!("echo $$; {}; exit 3", gate.wait());
        let mut dblock = line(fleet, key, options, &script);
        dblock.job();
        Self { dblock, gate }
    }

    fn fail(self) {
        self.gate.open();
        self.dblock.wait().code(3);
    }
}

/// The command is the same at each start, as in a crontab.
fn line(fleet: &Fleet, key: &str, options: &str, script: &str) -> Running {
    let line = format!("dblock run --key {key} {options} -- sh -c 'eval \"$JOB\"'");
    fleet.shell(&line).env("JOB", script).start()
}

fn set_clock(fleet: &Fleet, minute: i64) {
    fleet.at_moment(Timestamp::from_second(BEGIN + minute * 60).expect("a time"));
}

fn scrape(fleet: &Fleet) -> Scrape {
    let output = fleet.dblock("metrics").code(0);
    let samples = output.text().lines().filter(|line| !line.starts_with('#'));
    let sample_in = |line: &str| {
        let (series, value) = line.rsplit_once(' ').expect(line);
        let mut value: f64 = value.parse().expect(line);
        if series.contains("timestamp") {
            value -= f64::from(i32::try_from(BEGIN).expect("a time"));
        }
        (series.to_owned(), value)
    };
    samples.map(sample_in).collect()
}

/// Lets jobs that have been well get into the trouble that their keys name, and scrapes each minute.
fn play(fleet: &Fleet) -> Vec<Scrape> {
    let succeed = |key, options| line(fleet, key, options, "true").wait().code(0);
    let fail = |key| line(fleet, key, FREQUENT, "exit 3").wait().code(3);
    set_clock(fleet, -60);
    succeed("slow", HOURLY);
    set_clock(fleet, -5);
    for key in ["failing", "failing-slowly", "flapping", "blocked"] {
        succeed(key, FREQUENT);
    }
    fleet.dblock("block blocked --for 2h").code(0);

    set_clock(fleet, 0);
    let slow = Run::start(fleet, "slow", HOURLY);
    let mut hanging = None;
    let mut scrapes = Vec::new();
    for minute in 0..MINUTES {
        set_clock(fleet, minute);
        if minute % 5 == 0 {
            fail("failing");
            hanging = Some(Run::start(fleet, "failing-slowly", FREQUENT));
        }
        if let Some(run) = hanging.take_if(|_| minute % 5 == 3) {
            run.fail();
        }
        if minute % 10 == 0 {
            fail("flapping");
        } else if minute % 10 == 5 {
            succeed("flapping", FREQUENT);
        }
        scrapes.push(scrape(fleet));
    }
    slow.fail();
    scrapes
}

fn input_series(scrapes: &[Scrape]) -> Vec<Value> {
    let names = BTreeSet::from_iter(scrapes.iter().flat_map(Scrape::keys));
    let series = |name: &String| {
        let value_in = |scrape: &Scrape| scrape.get(name).map_or("stale".into(), f64::to_string);
        let values = Vec::from_iter(scrapes.iter().map(value_in));
        json!({"series": name, "values": values.join(" ")})
    };
    names.into_iter().map(series).collect()
}

/// Returns the check that a query at the last minute finds these alerts for these keys, and no others.
fn expectation(query: &str, alerts: &[(&str, &str)]) -> Value {
    let samples = alerts.iter().map(|(alert, key)| {
        json!({"labels": format!(r#"{{alertname="{alert}",key="{key}"}}"#), "value": 1})
    });
    json!({
        "expr": format!("count by (alertname, key) ({query})"),
        "eval_time": format!("{}m", MINUTES - 1),
        "exp_samples": Vec::from_iter(samples),
    })
}

#[test]
fn slow_only_jobs_that_do_not_succeed_page_and_each_does_so_once() {
    let clock = FalseClock::new();
    let server = Server::start_under(&clock, "UTC");
    let fleet = Fleet::under(clock, TestStore::on(&server));
    let scrapes = play(&fleet);

    let pages = ["failing", "failing-slowly", "flapping"].map(|key| ("DblockJobInTrouble", key));
    let warnings = [
        ("DblockJobMissed", "flapping"),
        ("DblockJobWarning", "slow"),
    ];
    let [critical, warning] = ["critical", "warning"]
        .map(|severity| format!(r#"ALERTS{{alertstate="firing",severity="{severity}"}}"#));
    let expectations = [
        expectation(&format!("max_over_time({critical}[1h])"), &pages),
        expectation(&format!("max_over_time({warning}[1h])"), &warnings),
        // The pages have fired without a break.
        expectation(&format!("count_over_time({critical}[1170s]) == 20"), &pages),
    ];
    let cases = json!({
        "rule_files": [RULES],
        "tests": [{
            "interval": "1m",
            "input_series": input_series(&scrapes),
            "promql_expr_test": expectations,
        }],
    });
    let file = fleet.store.file("cases.yml");
    fs::write(&file, cases.to_string()).expect("a file");
    promtool().args(["test", "rules"]).arg(file).run().code(0);
}
