//! The log of a run on stderr, as text and as JSON.

use serde_json::Value;

use crate::support::dblock::{Dblock, Output};
use crate::support::on_one_store;
use crate::support::store::TestStore;

on_one_store!(
    verbose_run_logs_each_step,
    lines_are_json_with_one_run_id,
    errors_are_json_too,
);

/// The start of each line of a run. Only a server store logs a connection.
fn steps(store: &TestStore<'_>) -> Vec<&'static str> {
    let mut steps = vec![
        "requesting the lock ",
        "connected to 127.0.0.1:",
        "\"k\" granted with token ",
        "\"k\" renewed in ",
        "\"k\" released",
    ];
    if store.url().starts_with("sqlite:") {
        steps.remove(1);
    }
    steps
}

fn objects(output: &Output) -> Vec<Value> {
    let lines = output.stderr.lines();
    let read = |line| serde_json::from_str(line).unwrap_or_else(|_| panic!("{output:?}"));
    lines.map(read).collect()
}

fn verbose_run_logs_each_step(store: &TestStore) {
    let run = store.run("k").args(["--verbose", "--ttl", "3s"]);
    let output = run.job("sleep 1.3").run().code(0);
    let lines: Vec<&str> = output.stderr.lines().collect();
    let steps = steps(store);
    assert_eq!(lines.len(), steps.len(), "{lines:?}");
    for (line, word) in lines.iter().zip(steps) {
        assert!(line.starts_with(&format!("dblock: {word}")), "{lines:?}");
    }
    assert!(!output.stderr.contains("secret"), "{lines:?}");
}

fn lines_are_json_with_one_run_id(store: &TestStore) {
    let run = || {
        let run = store.run("k").args(["--log-format", "json"]);
        run.args(["--verbose", "--ttl", "3s"])
    };
    let output = run().job("sleep 1.3").run().code(0);
    let printed = objects(&output);
    let steps = steps(store);
    assert_eq!(printed.len(), steps.len(), "{printed:?}");
    for (line, word) in printed.iter().zip(steps) {
        let message = line["message"].as_str().expect("a message");
        assert!(message.starts_with(word), "{printed:?}");
        assert_eq!(
            (&line["key"], &line["level"]),
            (&"k".into(), &"info".into())
        );
        assert_eq!(line["run"], printed[0]["run"]);
        assert_eq!(line["pid"], printed[0]["pid"]);
        assert!(
            line["time"]
                .as_str()
                .is_some_and(|time| time.ends_with('Z'))
        );
    }
    let other = objects(&run().job("sleep 0").run().code(0));
    assert_ne!(other[0]["run"], printed[0]["run"], "another run");

    store.dblock().args(["block", "k"]).run().code(0);
    let busy = objects(&run().job("true").run().code(75));
    let last = busy.last().expect("a line");
    assert_eq!(last["level"], "notice", "{busy:?}");
    assert!(
        last["message"].to_string().contains("has been blocked for"),
        "{last}"
    );
}

fn errors_are_json_too(store: &TestStore) {
    let release = [
        "release",
        "-k",
        "k",
        "-o",
        "00000000-0000-4000-8000-000000000001",
    ];
    let release = store.dblock().args(release).args(["--log-format", "json"]);
    let printed = objects(&release.run().code(77));
    assert_eq!(printed.len(), 1);
    assert_eq!(printed[0]["level"], "warning");
    assert_eq!(printed[0]["key"], "k");
    let status = ["status", "--log-format", "json"];
    let printed = objects(&Dblock::unconfigured().args(status).run().code(78));
    assert!(printed[0]["message"].to_string().contains("DBLOCK_URL"));
    assert!(printed[0]["key"].is_null());
}
