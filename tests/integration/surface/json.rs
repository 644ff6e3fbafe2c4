//! The fields and types of every JSON output.
//!
//! Each kind of object has lines of its own, so that a field cannot vanish from one
//! kind while another still has it.

use std::fs;

use nix::sys::signal::Signal::SIGKILL;
use serde_json::Value;

use super::call;
use super::snapshot::assert_unchanged;
use crate::support::store::TestStore;
use crate::support::wait;

/// Fields whose values scripts compare with fixed words.
const WORDS: [&str; 5] = [".cause", ".kind", ".level", ".outcome", ".state"];

/// Returns the path and the type of everything in a value.
fn shape(path: &str, value: &Value) -> Vec<String> {
    let kind = match value {
        Value::Object(fields) => {
            let of_field = |(name, value)| shape(&format!("{path}.{name}"), value);
            return fields.iter().flat_map(of_field).collect();
        }
        Value::Array(items) if !items.is_empty() => {
            let of_item = |item| shape(&format!("{path}[]"), item);
            return items.iter().flat_map(of_item).collect();
        }
        Value::Array(_) => "empty array",
        Value::String(_) if WORDS.iter().any(|word| path.ends_with(word)) => &value.to_string(),
        Value::String(text) if text.parse::<jiff::Timestamp>().is_ok() => "string, RFC 3339",
        Value::String(_) => "string",
        Value::Number(number) if number.is_f64() => "float",
        Value::Number(_) => "integer",
        Value::Bool(_) => "boolean",
        Value::Null => "null",
    };
    vec![format!("{path}: {kind}")]
}

/// Returns the shapes of rows, each under its key, which names the case. One key can
/// have rows in several states.
fn shapes_by_key(rows: &Value) -> Vec<String> {
    let mut facts = Vec::new();
    for row in rows.as_array().expect("an array") {
        let key = row["key"].as_str().expect("a key");
        let path = match row["state"].as_str() {
            Some(state) if state != key => format!("{key} ({state}) []"),
            _ => format!("{key} []"),
        };
        facts.extend(shape(&path, row));
    }
    facts
}

fn parse(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("no JSON ({error}): {text}"))
}

#[test]
fn status() {
    let store = TestStore::embedded();
    for line in [
        "acquire -k acquired -t 1h --note text",
        "acquire -k expired -t 1h",
        "block blocked",
        "block blocked-for --for 1h --reason text",
        "run -k at-least -t 1h --at-least 1h true",
        "run -k once-per -t 1h --once-per 1h true",
        "run -k every -t 1h --every 1d true",
    ] {
        call(&store, line).run().code(0);
    }
    call(&store, "run -k overdue -t 1h --every 1h false")
        .run()
        .code(1);
    store.age_schedules(3 * 3600);
    let _holder = call(&store, "run -k running -t 1h").hold("exec sleep 600");
    let _waiter = call(&store, "run -k running -t 1h --wait 1h true").start();
    store.query("UPDATE dblock_lock SET expire_at = 1 WHERE lock_key = 'expired'");
    let facts = wait::until("the waiter to be listed", || {
        let rows = call(&store, "status --json").run().code(0).json();
        let facts = shapes_by_key(&rows);
        let is_listed = facts.iter().any(|fact| fact.contains(".waiters[]"));
        wait::check(is_listed, rows.to_string()).map(|()| facts)
    });
    assert_unchanged("json-status", &facts);
}

#[test]
fn history() {
    let store = TestStore::embedded();
    call(&store, "run -k exited -t 1h --note text true")
        .run()
        .code(0);
    call(&store, "run -k not-started -t 1h /no/such/program")
        .run()
        .code(127);
    call(&store, "run -k signaled -t 1h")
        .job("kill -KILL $$")
        .run()
        .signal(SIGKILL);
    let owner = call(&store, "acquire -k released -t 1h").run().code(0);
    call(&store, "run -k released -t 1h true").run().code(75);
    call(&store, &format!("release released -o {}", owner.text()))
        .run()
        .code(0);

    let mut facts = shapes_by_key(&call(&store, "history --json").run().code(0).json());
    let skips = call(&store, "history --skips --json").run().code(0);
    facts.extend(shape("--skips ", &skips.json()));
    let mut follower = call(&store, "history exited --follow --json").start();
    facts.extend(shape("--follow ", &parse(&follower.lines(1)[0])));
    assert_unchanged("json-history", &facts);
}

#[test]
fn report() {
    let store = TestStore::embedded();
    call(&store, "acquire -k busy -t 1h").run().code(0);
    let mut facts = Vec::new();
    for (case, options, job) in [
        ("exited", "-k every --every 1h", "true"),
        ("served", "-k every --every 1h", "true"),
        ("signaled", "-k signaled", "kill -KILL $$"),
        ("timeout", "-k slow --timeout 100ms", "exec sleep 600"),
        ("busy", "-k busy", "true"),
        ("error", "-k busy --slots 2", "true"),
    ] {
        let file = store.file(case);
        call(&store, &format!("run -t 1h {options} --report"))
            .arg(&file)
            .job(job)
            .run();
        let report = fs::read_to_string(file).expect("a report");
        facts.extend(shape(&format!("{case} "), &parse(&report)));
    }
    assert_unchanged("json-report", &facts);
}

#[test]
fn logs() {
    let store = TestStore::embedded();
    let mut facts = Vec::new();
    // These use all levels, so a further warning on a slow machine adds no fact.
    for (line, status) in [
        ("acquire -k k -t 1h --verbose", 0),
        ("acquire -k k -t 1h", 75),
        ("acquire -k k -t 1h --slots 2", 78),
        ("gc --verbose", 0),
    ] {
        let output = call(&store, line)
            .arg("--log-format=json")
            .run()
            .code(status);
        facts.extend(
            output
                .stderr_text()
                .lines()
                .flat_map(|line| shape("", &parse(line))),
        );
    }
    assert_unchanged("json-logs", &facts);
}

#[test]
fn other_commands() {
    let store = TestStore::embedded();
    let mut facts = Vec::new();
    for (command, options) in [
        ("acquire", "-k k -t 1h"),
        ("config show", ""),
        ("doctor", "-t 1h"),
    ] {
        let output = call(&store, &format!("{command} {options} --json"))
            .run()
            .code(0);
        facts.extend(shape(&format!("{command} "), &output.json()));
    }
    assert_unchanged("json-other", &facts);
}

#[test]
fn hosts_and_summary() {
    let store = TestStore::embedded();
    call(&store, "run -k k --every 1h true").run().code(0);
    let json = |line: &str| call(&store, line).arg("--json").run().code(0).json();

    let hosts = json("hosts");
    let name = hosts[0]["host"].as_str().expect("a host");
    let facts = [
        shape("hosts ", &hosts),
        shape("hosts NAME ", &json(&format!("hosts {name}"))),
        shape("history --summary ", &json("history --summary")),
    ];
    assert_unchanged("json-fleet", &facts.concat());
}

#[test]
fn alert() {
    let store = TestStore::embedded();
    let job = call(&store, "run -k k --every 1h --keep-output");
    job.job("echo why; exit 3").run().code(3);
    let notify = call(&store, "alert --command").arg("cat \"$DBLOCK_JSON_FILE\"");
    let message = parse(notify.run().code(0).stderr_text());
    assert_unchanged("json-alert", &shape("", &message));
}
