//! What dblock stores and writes exposes no more than its user would expect, and raises no false alarm.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, symlink};

use crate::support::fleet::{Fleet, on_every_fleet};
use crate::support::outcome::once_answered;
use crate::support::store::TestStore;
use crate::support::{on_sql_stores, wait};

const SECRET: &str = "tulip4711xq9z";

on_sql_stores!(secrets_of_a_failed_job_do_not_reach_the_store);
on_every_fleet!(a_test_lease_that_is_left_behind_is_no_trouble);

fn secrets_of_a_failed_job_do_not_reach_the_store(store: &TestStore<'_>) {
    let script = "echo \"no route to postgres://shop:rose0815@db/shop\"; echo \"GET $0\"; exit 1";
    let url = format!("https://example.org/cron/{SECRET}");
    let output = store
        .run("shop")
        .args([
            "--keep-output",
            "--",
            "sh",
            "-c",
            script,
            &url,
            "north-harbour",
        ])
        .env("API_TOKEN", SECRET)
        .env("SHOP_REGION", "north-harbour")
        .run()
        .code(1);
    assert!(
        output.text().contains(&url),
        "the job's own output is whole"
    );

    let history = store.dblock().args(["history", "--json"]).run().code(0);
    let entry = &history.json()[0];
    assert_eq!(
        entry["output"],
        "no route to postgres://shop:***@db/shop\nGET https://example.org/cron/***"
    );
    let command = entry["command"].as_str().expect("a command");
    assert!(command.ends_with("/cron/***' north-harbour"), "{command}");
}

#[test]
fn a_report_keeps_the_mode_of_the_file_that_it_replaces() {
    let store = TestStore::embedded();
    store.run("k").arg("true").run().code(0);
    let (file, link) = (store.file("report"), store.file("link"));
    symlink(&file, &link).expect("a link");

    for command in [["history", "--html"], ["metrics", "--output"]] {
        for (mode, path) in [(0o600, &file), (0o664, &file), (0o440, &link)] {
            fs::write(&file, "old").expect("a file");
            fs::set_permissions(&file, Permissions::from_mode(mode)).expect("a mode");

            store.dblock().args(command).arg(path).run().code(0);

            let metadata = fs::metadata(&file).expect("a file");
            assert_eq!(metadata.permissions().mode() & 0o777, mode, "{command:?}");
            assert_ne!(fs::read_to_string(&file).expect("a file"), "old");
            fs::remove_file(&file).expect("a file");
        }
    }
}

fn a_test_lease_that_is_left_behind_is_no_trouble(fleet: &Fleet) {
    // The second key only resembles that of a test lease.
    let trial = format!("dblock-doctor-{}", uuid::Uuid::new_v4());
    let job = format!("dblock-doctor-{}", fleet.key);
    for key in [&trial, &job] {
        let acquire = format!("acquire -k {key} --ttl 2s");
        once_answered(wait::LIMIT, || fleet.dblock(&acquire)).code(0);
    }
    wait::until("both leases to expire", || {
        let status = fleet.dblock(&format!("status {job} --expired --json"));
        wait::check(status.text().contains(&job), status.text().to_owned())
    });

    let assert_not_named = |command: &str| {
        let output = fleet.dblock(command);
        let said = format!("{}{}", output.text(), output.stderr_text());
        assert!(!said.contains(&trial), "{command}: {said}");
    };
    for command in ["status --all", "status --json", "status --check", "metrics"] {
        assert_not_named(command);
    }
    fleet.dblock(&format!("status {trial} --check")).code(0);

    // The other tests share the key-value servers, and `alert` and `gc` act on all keys.
    if fleet.has_history() {
        for command in ["alert", "gc", "history", "status --all"] {
            assert_not_named(command);
        }
        fleet.store.assert_free(&trial);
    }
}
