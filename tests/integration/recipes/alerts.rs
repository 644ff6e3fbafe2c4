//! The recipes of docs/alerts.md and docs/monitoring.md. Their services are a local HTTP server.

use std::collections::BTreeMap;
use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::thread;

use serde_json::{Value, json};

use super::{Host, MONITORING, assert_systemd_accepts, cron_command, recipe_in};
use crate::support::dblock::{Dblock, Output};
use crate::support::further_stores::assert_test_names;
use crate::support::ports::free_port;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, wait};

const PAGE: &str = include_str!("../../../docs/alerts.md");

/// A stand-in for a web service.
pub(super) struct Service(TcpListener);

impl Service {
    pub(super) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        listener.set_nonblocking(true).expect("a socket");
        Self(listener)
    }

    /// Returns a recipe with this service in place of the real one.
    pub(super) fn instead_of(&self, host: &str, recipe: &str) -> String {
        let own = format!("http://{}", self.0.local_addr().expect("an address"));
        let recipe = recipe.replace(&format!("https://{host}"), &own);
        assert!(!recipe.contains("https:"), "{recipe}");
        recipe
    }

    /// Runs a line that makes one request, and returns its first line and its body.
    #[track_caller]
    pub(super) fn serve(&self, line: Dblock, status: &str) -> (Output, String, Value) {
        let running = line.start();
        let accepted = || self.0.accept().map_err(|_| running.facts());
        let (stream, _) = wait::until("a request", accepted);
        let (request, body) = answer(&stream, status, "ok");
        (running.wait(), request, body)
    }

    /// Runs a line, and gives the same answer to all its requests.
    fn refuse(&self, line: Dblock, status: &str, text: &str) -> Output {
        thread::scope(|scope| {
            let running = scope.spawn(|| line.run_long());
            while !running.is_finished() {
                wait::until("a request or the end", || match self.0.accept() {
                    Ok((stream, _)) => {
                        answer(&stream, status, text);
                        Ok(())
                    }
                    Err(error) => wait::check(running.is_finished(), error.to_string()),
                });
            }
            running.join().expect("the line ends")
        })
    }
}

fn answer(mut stream: &TcpStream, status: &str, text: &str) -> (String, Value) {
    stream
        .set_read_timeout(Some(wait::LIMIT))
        .expect("a socket");
    let mut reader = BufReader::new(stream);
    let lines = reader.by_ref().lines().map(|line| line.expect("a header"));
    let head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
    let length = head
        .iter()
        .find_map(|it| it.strip_prefix("Content-Length: "));
    let mut body = vec![0; length.map_or(0, |it| it.parse().expect("a number"))];
    reader.read_exact(&mut body).expect("a body");
    assert!(body.is_empty() || head.contains(&"Content-Type: application/json".to_owned()));
    let length = text.len();
    write!(
        stream,
        "HTTP/1.1 {status}\r\nContent-Length: {length}\r\n\r\n{text}"
    )
    .expect("an answer");
    (
        head[0].clone(),
        serde_json::from_slice(&body).unwrap_or_default(),
    )
}

impl Host {
    fn job(&self, key: &str, script: &str) {
        let line =
            format!("dblock run --every 1d --tries 9 --key {key} --keep-output -- sh -c \"$JOB\"");
        self.call(&line).env("JOB", script).run();
    }

    /// Installs the script of a recipe, and returns its line.
    fn install(&self, recipe: &[&str], service: &Service, host: &str) -> String {
        let [line, script] = recipe else {
            panic!("a line and a script are expected");
        };
        let line = cron_command(line).replace("/usr/local/bin/", "");
        let name = line.rsplit(' ').next().expect("a script");
        let script = service.instead_of(host, script);
        self.program(name, &script);
        line
    }
}

#[test]
fn mail() {
    let host = Host::new(&[]);
    host.program("mail", "cat >>\"$CALLS\"");
    host.job("etl-orders", "exit 3");
    host.job("report", "exit 3");
    let line = cron_command(recipe_in(PAGE, "# Alerts")[0]);
    let by_cron = host.call(&line);
    assert_eq!(by_cron.run().code(0).text().matches("FAILING").count(), 2);
    let line = cron_command(recipe_in(PAGE, "Mail")[0]);
    host.call(&line).run().code(0).quiet().stdout("");
    let start = "mail -s dblock: CRITICAL: etl-orders FAILING data@example.com\nCRITICAL: etl-orders: FAILING.";
    assert!(host.calls().starts_with(start), "{}", host.calls());
    assert!(!host.calls().contains("report"), "{}", host.calls());
}

#[test]
fn slack() {
    let (host, slack) = (Host::new(&[]), Service::start());
    let line = host.install(&recipe_in(PAGE, "Slack"), &slack, "hooks.slack.com");
    host.job("report", "echo '<!channel> & \"all\"'; exit 3");
    for (status, text) in [("500 Oops", ""), ("302 Found", ""), ("200 OK", "<html>")] {
        let refused = slack.refuse(host.call(&line), status, text);
        refused
            .code(69)
            .says(&[&format!("status {}", &status[..3])]);
    }
    let (output, request, body) = slack.serve(host.call(&line), "200 OK");
    output.code(0).quiet().stdout("");
    assert_eq!(request, "POST /services/YOUR/WEBHOOK/PATH HTTP/1.1");
    for option in ["unfurl_links", "unfurl_media", "mrkdwn"] {
        assert_eq!(body[option], false, "{body}");
    }
    let text = body["text"].as_str().expect("a text");
    assert!(text.starts_with("CRITICAL: report: FAILING."), "{text}");
    assert!(
        text.contains("| &lt;!channel&gt; &amp; \"all\"\n"),
        "{text}"
    );
}

#[test]
fn pagerduty() {
    let (host, service) = (Host::new(&[]), Service::start());
    let line = host.install(
        &recipe_in(MONITORING, "PagerDuty"),
        &service,
        "events.pagerduty.com",
    );
    let event = || {
        let (output, request, body) = service.serve(host.call(&line), "202 Accepted");
        output.code(0).quiet().stdout("");
        assert_eq!(request, "POST /v2/enqueue HTTP/1.1");
        body
    };
    host.job("report", r"printf 'C:\\new\n'; exit 3");
    for status in ["429 Later", "302 Found", "200 OK"] {
        service.refuse(host.call(&line), status, "").code(69);
    }
    let trigger = event();
    let payload = &trigger["payload"];
    assert_eq!(
        json!([
            trigger["event_action"],
            trigger["dedup_key"],
            payload["severity"]
        ]),
        json!(["trigger", "report", "critical"])
    );
    for required in [
        &trigger["routing_key"],
        &payload["summary"],
        &payload["source"],
    ] {
        assert!(
            required.as_str().is_some_and(|it| !it.is_empty()),
            "{trigger}"
        );
    }
    let output = payload["custom_details"]["output"].as_str();
    assert_eq!(output.map(str::trim), Some(r"C:\new"));
    host.call("dblock resolve report --reason done")
        .run()
        .code(0);
    let resolve = event();
    assert_eq!(
        [&resolve["event_action"], &resolve["dedup_key"]],
        ["resolve", "report"]
    );
}

#[test]
fn pagerduty_keeps_no_incident_for_what_has_no_end() {
    let host = Host::new(&[]);
    let [_, script] = recipe_in(MONITORING, "PagerDuty")[..] else {
        panic!("a line and a script are expected");
    };
    host.program("tell", script);
    host.program("curl", "{ cat; echo; } >&2; echo 202");
    let change = |event, severity| json!({"event": event, "severity": severity, "key": "k", "summary": event});
    let changes = [
        change("missed", "warning"),
        change("suspected", "info"),
        change("trouble", "info"),
        change("trouble", "warning"),
    ];
    let file = host.store.file("message");
    fs::write(
        &file,
        json!({"host": "web-1", "changes": changes}).to_string(),
    )
    .expect("a file");
    let sent = host
        .call("tell")
        .env("DBLOCK_JSON_FILE", file)
        .run()
        .code(0);

    let mut open = BTreeMap::new();
    let mut triggers = 0;
    for line in sent.stderr_text().lines() {
        let event: Value = serde_json::from_str(line).expect(line);
        let key = event["dedup_key"].as_str().expect(line).to_owned();
        if event["event_action"] == "trigger" {
            triggers += 1;
            open.insert(key, event["payload"]["severity"].clone());
        } else {
            open.remove(&key);
        }
    }
    assert_eq!(json!([triggers, open]), json!([4, {"k": "warning"}]));
}

#[test]
fn kubernetes() {
    let host = Host::new(&[]);
    host.program("tell-slack", "cat >>\"$CALLS\"");
    host.job("report", "exit 3");
    let mut lines = recipe_in(MONITORING, "Kubernetes")[0].lines();
    let command = lines.find_map(|line| line.trim().strip_prefix("command: "));
    let command: Vec<String> =
        serde_json::from_str(command.expect("a command")).expect("an array of texts");
    host.call("exec \"$@\"")
        .arg("sh")
        .args(command)
        .run()
        .code(0);
    assert!(
        host.calls().contains("report: FAILING."),
        "{}",
        host.calls()
    );
}

/// Each start has a new /tmp and no home, as under `DynamicUser=yes`.
#[test]
fn the_timer_reports_the_beginning_and_the_end_of_an_outage_once() {
    let host = Host::with(TestStore::on_one_server(), &[]);
    host.program(
        "tell-slack",
        "jq -r '.changes[].event' \"$DBLOCK_JSON_FILE\" >>\"$CALLS\"",
    );
    let [service, timer] = recipe_in(MONITORING, "A host without cron")[..] else {
        panic!("two units are expected");
    };
    assert_systemd_accepts(
        &host,
        &[
            ("dblock-alert.service", service),
            ("dblock-alert.timer", timer),
        ],
    );

    let path = |name| host.store.file(name).display().to_string();
    let service = service
        .replace("/usr/bin/", "")
        .replace("/run/credentials/%n/tell-slack", "tell-slack")
        .replace("/run/credentials/%n/password", &path("password"))
        .replace("/var/lib/dblock-alert", &path("state"));
    let settings = |name| {
        service
            .lines()
            .filter_map(move |line| line.strip_prefix(name))
    };
    let script = format!(
        "env -u HOME TMPDIR=$(mktemp -d -p .) {} {}",
        settings("Environment=").collect::<Vec<_>>().join(" "),
        settings("ExecStart=").collect::<String>()
    );

    for password in [PASSWORD, "wrong", "wrong", PASSWORD, PASSWORD] {
        fs::write(path("password"), password).expect("a file");
        host.call(&script)
            .env_remove(PASSWORD_VARIABLE)
            .run()
            .code(0);
    }
    assert_eq!(
        host.calls(),
        "tell-slack \nstore-down\ntell-slack \nstore-up\n"
    );
}

#[test]
fn prometheus_keeps_the_keys_of_ci_off_the_pager() {
    let host = Host::new(&[]);
    host.call("dblock acquire --key preview-23 --ttl 1h")
        .run()
        .code(0);
    host.store.expire("preview-23");
    let metrics = host.call("dblock metrics").run().code(0);
    assert!(
        metrics
            .text()
            .contains("dblock_key_severity{key=\"preview-23\"} 3"),
        "{metrics:?}"
    );

    let route = super::recipe("Keep CI off the pager")[1].replace('\n', "\n    ");
    let settings = format!(
        "route:\n  receiver: pager\n  routes:\n    {route}\nreceivers: [{{name: pager}}, {{name: mail}}]\n"
    );
    let file = host.store.file("alertmanager.yml");
    fs::write(&file, settings).expect("a file");
    for (labels, receiver) in [
        ("alertname=DblockJobInTrouble key=preview-23", "mail\n"),
        ("alertname=DblockJobInTrouble key=prod-report", "pager\n"),
        ("alertname=DblockStoreDown", "pager\n"),
    ] {
        let test = prometheus_tool("amtool").args(["config", "routes", "test", "--config.file"]);
        test.arg(&file)
            .args(labels.split(' '))
            .run()
            .code(0)
            .stdout(receiver);
    }
}

#[test]
fn watcher_is_pinged_unless_the_line_could_not_notify() {
    let (host, service) = (Host::new(&[]), Service::start());
    let line = cron_command(recipe_in(PAGE, "If cron stops")[0]);
    let line = service.instead_of("hc-ping.com", &line);
    let (output, request, _) = service.serve(host.call(&line), "200 OK");
    output.code(0).quiet().stdout("");
    assert_eq!(request, "GET /your-uuid HTTP/1.1");
    for text in ["OK (rate limited)", "OK (rate-limited)"] {
        let limited = service.refuse(host.call(&line), "200 OK", text);
        limited.code(0).quiet().stdout("");
    }
    for (status, text) in [("200 OK", "OK (not found)"), ("302 Found", "")] {
        let refused = service.refuse(host.call(&line), status, text);
        refused.code(1).stdout("ping refused\n");
    }
    host.job("report", "exit 3");
    host.call(&format!("exec >/dev/full; {line}"))
        .run()
        .code(70);
    assert!(service.0.accept().is_err());
}

pub(super) fn promtool() -> Dblock {
    prometheus_tool("promtool")
}

fn prometheus_tool(name: &str) -> Dblock {
    assert_test_names("prometheus");

    let root = std::env::var("DBLOCK_TEST_PROMETHEUS").unwrap_or_default();
    match root.as_str() {
        "" => Dblock::program(name),
        root => Dblock::program(format!("{root}/usr/bin/{name}")),
    }
}

#[test]
fn the_metrics_have_the_failures_of_an_unscheduled_job_only_if_it_is_named() {
    let host = Host::new(&[]);
    for _ in 0..2 {
        host.store.run("deploy").job("exit 1").run().code(1);
    }

    for (command, is_reported) in [("dblock metrics", false), ("dblock metrics deploy", true)] {
        let metrics = host.call(command).run().code(0);
        let has_problem = metrics.text().contains("dblock_key_trouble{key=\"deploy\"");
        assert_eq!(has_problem, is_reported, "{metrics:?}");
    }
}

#[test]
fn slow_prometheus() {
    let host = Host::new(&[]);
    let file = host.store.file("dblock.prom");
    let usual = "/var/lib/prometheus/node-exporter/dblock.prom";
    let line = cron_command(recipe_in(MONITORING, "Prometheus")[0]);
    let line = line.replace(usual, &file.display().to_string());
    let written = || {
        let text = fs::read_to_string(&file).expect("the metrics");
        promtool()
            .args(["check", "metrics"])
            .stdin(&text)
            .run()
            .code(0);
        text
    };
    host.job("report", "true");
    host.call(&line).run().code(0).quiet();
    let up = written();
    assert!(up.contains("\ndblock_up 1\n"), "{up}");
    assert!(
        up.contains("dblock_last_success_timestamp_seconds{key=\"report\"}"),
        "{up}"
    );

    let nowhere = format!("redis://127.0.0.1:{}", free_port());
    host.call(&line).env("DBLOCK_URL", nowhere).run().code(69);
    let down = written();
    assert!(down.contains("\ndblock_up 0\n"), "{down}");
    assert!(
        down.contains("\ndblock_collected_timestamp_seconds "),
        "{down}"
    );
    let successes = |text: &str| {
        let lines = text
            .lines()
            .filter(|line| line.contains("dblock_last_success_timestamp"));
        Vec::from_iter(lines.map(str::to_owned))
    };
    assert_eq!(successes(&down), successes(&up));
    assert_eq!(down.matches("# TYPE ").count(), 3, "{down}");

    // The rules use only metrics that exist, and fire when they should.
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let rules = fs::read_to_string(root.join("packaging/examples/dblock.rules.yml"));
    let rules = rules.expect("the rules");
    let words = rules.split(|c: char| !c.is_ascii_lowercase() && c != '_');
    for name in words.filter(|word| word.starts_with("dblock_")) {
        assert!(up.contains(&format!("# TYPE {name} ")), "{name}");
    }
    let cases = root.join("tests/integration/recipes/rules.test.yml");
    // It evaluates days of samples, which takes long on a busy machine.
    let test = promtool().args(["test", "rules"]).arg(cases).start();
    test.wait_within(6 * wait::LIMIT).code(0);
}

#[test]
fn nagios() {
    let host = Host::new(&[]);
    host.job("report", "true");
    let output = host.call(recipe_in(MONITORING, "Nagios")[0]).run().code(0);
    assert!(output.text().starts_with("OK"), "{output:?}");
}
