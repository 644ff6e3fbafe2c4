//! The Grafana dashboard: its form, and its queries on a real Prometheus.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::time::Duration;
use std::{fs, thread};

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use crate::support::daemon::Daemon;
use crate::support::dblock::Dblock;
use crate::support::fleet::Fleet;
use crate::support::host_names::may_name_hosts;
use crate::support::ports::free_port;
use crate::support::wait;

fn dashboard() -> Value {
    let text = include_str!("../../../packaging/examples/dblock.dashboard.json");
    serde_json::from_str(text).expect("JSON")
}

fn items(array: &Value) -> &[Value] {
    array.as_array().expect("an array")
}

/// The limits are those of Grafana's schema for classic dashboards.
#[test]
fn the_dashboard_has_only_standard_panels_on_a_valid_grid() {
    let dashboard = dashboard();
    assert!((8..=40).contains(&dashboard["uid"].as_str().expect("a uid").len()));
    assert!(dashboard["schemaVersion"].is_u64() && dashboard["editable"].is_boolean());
    for variable in items(&dashboard["templating"]["list"]) {
        assert!(variable["type"] == "datasource" || variable["type"] == "query");
    }

    let mut ids = BTreeSet::new();
    let mut cells = BTreeSet::new();
    for panel in items(&dashboard["panels"]) {
        assert!(
            ["stat", "table", "timeseries"]
                .iter()
                .any(|kind| panel["type"] == *kind)
        );
        assert!(ids.insert(panel["id"].as_u64().expect("an id")));
        assert_eq!(panel["datasource"]["uid"], "${datasource}");
        assert!(panel["fieldConfig"]["overrides"].is_array() && panel["options"].is_object());

        let [x, y, w, h] =
            ["x", "y", "w", "h"].map(|name| panel["gridPos"][name].as_u64().expect(name));
        assert!(w > 0 && h > 0 && x + w <= 24, "{panel}");
        for column in x..x + w {
            for row in y..y + h {
                assert!(cells.insert((column, row)), "it overlaps another: {panel}");
            }
        }
    }
}

/// Grafana applies a default unit to every column, and under a date unit shows a key as `NaN`.
#[test]
fn a_table_gives_a_unit_only_to_its_column_of_values() {
    for panel in items(&dashboard()["panels"])
        .iter()
        .filter(|panel| panel["type"] == "table")
    {
        assert!(
            panel["fieldConfig"]["defaults"]["unit"].is_null(),
            "{panel}"
        );

        let values = &panel["transformations"][0]["options"]["renameByName"]["Value"];
        for unit in items(&panel["fieldConfig"]["overrides"]) {
            assert_eq!(unit["matcher"], json!({"id": "byName", "options": values}));
        }
    }
}

/// Grafana paints "No data" in the colour of the first threshold.
#[test]
fn a_number_is_not_green_without_data() {
    for panel in items(&dashboard()["panels"])
        .iter()
        .filter(|panel| panel["type"] == "stat")
    {
        let steps = &panel["fieldConfig"]["defaults"]["thresholds"]["steps"];
        assert_eq!(steps[0], json!({"color": "text", "value": null}));
        assert_eq!(steps[1], json!({"color": "green", "value": 0}));
    }
}

/// Returns the metrics of a fleet with a failing job, a slow one, a paused one and a missing host.
fn metrics_of_a_troubled_fleet() -> String {
    let fleet = Fleet::embedded();
    let start = |host: &str, key: &str, job: &str| {
        let line = format!("dblock run --key {key} --every 1h -- {job}");
        fleet.shell_on(host, &line).run();
    };

    fleet.at_moment(Timestamp::now() - SignedDuration::from_hours(6));
    start("web-2", "report", "sleep 1");
    fleet.at_moment(Timestamp::now());
    start("web-1", "report", "sleep 1");
    start("web-1", "backup", "false");
    start("web-1", "paused", "true");
    fleet.dblock("block paused --for 1d").code(0);
    fleet.at_moment(Timestamp::now() + SignedDuration::from_mins(90));
    fleet.dblock("metrics").code(0).text().to_owned()
}

fn written_long_ago(metrics: &str) -> String {
    const SAMPLE: &str = "dblock_collected_timestamp_seconds ";
    let line = metrics.lines().find(|line| line.starts_with(SAMPLE));
    let then = Timestamp::now().as_second() - 660;
    metrics.replace(
        line.expect("the time of writing"),
        &format!("{SAMPLE}{then}"),
    )
}

/// Serves a text over HTTP until the test process ends, and returns the port.
fn serve(text: String) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("an address").port();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let request = BufReader::new(&stream).lines().map_while(Result::ok);
            request.take_while(|line| !line.is_empty()).for_each(drop);
            let header = "HTTP/1.0 200 OK\r\nContent-Type: text/plain; version=0.0.4";
            write!(stream, "{header}\r\n\r\n{}\n", text.trim_end()).ok();
        }
    });
    port
}

#[test]
fn every_query_returns_data_from_prometheus_unless_the_file_is_stale() {
    if !may_name_hosts() {
        return;
    }
    let metrics = metrics_of_a_troubled_fleet();
    // Two hosts report one store, and a third has a label for another.
    let [one, two, staging] = [(); 3].map(|()| serve(metrics.clone()));
    let stale = serve(written_long_ago(&metrics));
    let folder = tempfile::tempdir().expect("a folder");
    let settings = folder.path().join("prometheus.yml");
    let text = format!(
        "scrape_configs:
  - job_name: node
    scrape_interval: 1s
    static_configs:
      - targets: ['127.0.0.1:{one}', '127.0.0.1:{two}']
      - targets: ['127.0.0.1:{staging}']
        labels: {{env: staging}}
      - targets: ['127.0.0.1:{stale}']
        labels: {{env: stale}}
"
    );
    fs::write(&settings, text).expect("a file");

    let address = format!("127.0.0.1:{}", free_port());
    let prometheus = Daemon::start(
        "DBLOCK_TEST_PROMETHEUS",
        &[
            "prometheus",
            &format!("--config.file={}", settings.display()),
            &format!("--web.listen-address={address}"),
            "--storage.tsdb.path=data",
        ],
    );
    let query = |expression: &str| -> Value {
        let answer = Dblock::program("curl")
            .args([
                "--silent",
                "--data-urlencode",
                &format!("query={expression}"),
            ])
            .arg(format!("http://{address}/api/v1/query"))
            .run();
        serde_json::from_str(answer.text()).unwrap_or_default()
    };
    wait::within(Duration::from_secs(90), "four scrapes", || {
        let count = query("count(dblock_up)");
        wait::check(
            count["data"]["result"][0]["value"][1] == "4",
            prometheus.log(),
        )
    });

    for panel in items(&dashboard()["panels"]) {
        for target in items(&panel["targets"]) {
            let expression = target["expr"].as_str().expect("a query");
            for stores in [".*", "staging", "stale"] {
                let answer = query(&expression.replace("$env", stores));
                let counts_stale_files = panel["title"] == "Collectors that are down";
                assert_eq!(
                    !items(&answer["data"]["result"]).is_empty(),
                    stores != "stale" || counts_stale_files,
                    "{expression} for {stores}: {answer}\n{metrics}"
                );
            }
        }
    }

    // All three jobs are overdue, but one of them on purpose.
    assert_eq!(metrics.matches("\ndblock_key_trouble{").count(), 3);
    let problems = &dashboard()["panels"][0]["targets"][0]["expr"];
    let problems = problems.as_str().expect("a query");
    for (stores, count) in [("staging", "2"), (".*", "4")] {
        let answer = query(&problems.replace("$env", stores));
        assert_eq!(answer["data"]["result"][0]["value"][1], count, "{metrics}");
    }
}
