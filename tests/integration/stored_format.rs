//! What the program stores for other hosts, as version 0.2.1 stored it: which column holds what,
//! the slots, and the checksums that hosts must agree on. The literals must never change.
//!
//! The JSON within the rows is in `src/records/tests/stored_format.rs`.

use std::fs;

use nix::unistd::{User, geteuid, gethostname};
use serde_json::Value;

use crate::support::dblock::Dblock;
use crate::support::host_names::{may_name_hosts, on_host_with_mail};
use crate::support::store::TestStore;
use crate::support::{on_sql_stores, wait};

on_sql_stores!(
    a_schedule_has_its_times_in_the_command_and_its_period_in_the_ttl,
    marks_have_the_claimant_of_their_run,
    a_shared_holder_and_a_waiting_writer_have_their_own_slots,
    a_ledger_has_the_diagnosis_that_was_last_sent,
);

fn host_name() -> String {
    let name = gethostname().expect("the host has a name");
    name.to_string_lossy().into_owned()
}

fn user_name() -> String {
    let user = User::from_uid(geteuid()).ok().flatten();
    user.map_or_else(|| geteuid().to_string(), |user| user.name)
}

/// Returns some columns of the only row in a slot.
#[track_caller]
fn columns(store: &TestStore<'_>, slot: u16, names: &str) -> Vec<String> {
    let mut rows = store.query(&format!(
        "SELECT {names} FROM dblock_lock WHERE slot = {slot}"
    ));
    assert_eq!(rows.len(), 1, "rows in slot {slot}: {rows:?}");
    rows.remove(0)
}

/// Returns the JSON that is spread over the text columns of a row.
#[track_caller]
fn json_in(store: &TestStore<'_>, slot: u16) -> Value {
    let text = columns(store, slot, "host, user_name, command, coalesce(note, '')").concat();
    serde_json::from_str(&text).expect(&text)
}

/// Leaves the key `k` with the diagnosis FAILING.
fn fail(store: &TestStore<'_>) {
    let run = store
        .run("k")
        .args(["--every", "1h", "--tries", "9", "false"]);
    run.run().code(1);
}

fn a_schedule_has_its_times_in_the_command_and_its_period_in_the_ttl(store: &TestStore<'_>) {
    let every = "CRON_TZ=UTC */10 * * * *";
    let run = store.run("k").args(["--every", every, "true"]);
    run.run().code(0);
    assert_eq!(
        columns(store, 65534, "host, user_name, command, ttl_ms"),
        [&host_name(), "", every, "600000"]
    );
    let note = columns(store, 65534, "note").concat();
    let note: Value = serde_json::from_str(&note).expect(&note);
    assert_eq!(note["done"], true);
    assert_eq!(json_in(store, 65533)["run"]["command"], "true");

    store.query(
        "UPDATE dblock_lock SET host = 'web-1', command = '', ttl_ms = 3600000 WHERE slot = 65534",
    );
    let status = store.dblock().args(["status", "--json"]).run().json();
    let rows = status.as_array().expect("an array");
    let schedule = rows.iter().find(|row| row["every_ms"] == 3_600_000);
    assert!(schedule.is_some(), "{status}");
}

fn marks_have_the_claimant_of_their_run(store: &TestStore<'_>) {
    let run = |key, condition| {
        let call = store.run(key).args([condition, "--note", "build 7"]);
        call.args(["echo", "ran"]).run()
    };
    run("migrate", "--once").code(0).stdout("ran\n");
    run("deploy", "--order=42").code(0).stdout("ran\n");
    let (names, host, user) = (
        "lock_key, host, user_name, command, note",
        host_name(),
        user_name(),
    );
    assert_eq!(
        columns(store, 65532, names),
        ["migrate", &host, &user, "echo ran", "build 7"]
    );
    assert_eq!(
        columns(store, 65531, names),
        ["deploy", &host, &user, "42", "build 7"]
    );

    store.query("UPDATE dblock_lock SET command = '50' WHERE slot = 65531");
    run("deploy", "--order=49").code(79).stdout("");
    run("migrate", "--once").code(0).stdout("");
}

fn a_shared_holder_and_a_waiting_writer_have_their_own_slots(store: &TestStore<'_>) {
    let acquire = ["acquire", "--key", "k", "--ttl", "5m", "--shared"];
    let owner = store.dblock().args(acquire).run().code(0);
    let writer = store.run("k").args(["--wait", "60s", "true"]).start();
    let rows = wait::until("the writer's intent", || {
        let rows =
            store.query("SELECT slot, slots, kind FROM dblock_lock WHERE slot > 0 ORDER BY slot");
        wait::check(rows.len() == 2, format!("{rows:?}")).map(|()| rows)
    });
    let slot: u16 = rows[0][0].parse().expect("a slot");
    assert!((60000..61000).contains(&slot), "{rows:?}");
    assert_eq!(rows[0][1..], ["1001", "acquire"]);
    assert_eq!(rows[1], ["61000", "1", "acquire"]);

    let release = ["release", "--key", "k", "--owner", owner.text().trim()];
    store.dblock().args(release).run().code(0);
    writer.wait().code(0);
}

fn a_ledger_has_the_diagnosis_that_was_last_sent(store: &TestStore<'_>) {
    let alert = || store.dblock().arg("alert").run().code(0);
    fail(store);
    alert();
    assert_eq!(json_in(store, 1000)["keys"]["k"]["trouble"], "FAILING");

    let page = r#"{"revision":1,"keys":{"k":{"trouble":"FAILING","at":1798317506464}}}"#;
    store.query(&format!(
        "UPDATE dblock_lock SET host = '{page}' WHERE slot = 1000"
    ));
    store
        .run("k")
        .args(["--every", "1h", "--tries", "9", "true"])
        .run()
        .code(0);
    let message = alert();
    assert!(
        message.text().contains("k: RECOVERED from FAILING"),
        "{message:?}"
    );
}

#[test]
fn a_retirement_is_a_released_run_in_the_history() {
    let store = TestStore::embedded();
    fail(&store);
    fail(&store);
    store.dblock().args(["retire", "k"]).run().code(0);
    let last = store
        .query("SELECT kind, outcome, reason FROM dblock_history ORDER BY ended_at DESC LIMIT 1");
    assert_eq!(last, [["run", "released", "retired"]]);
}

/// A ledger compares these texts, so hosts with another wording would send the same trouble in
/// turns. Only the metrics list all of them.
#[test]
fn diagnoses_keep_their_texts() {
    let metrics = TestStore::embedded().dblock().arg("metrics").run().code(0);
    for text in [
        "STUCK",
        "HOST DIED",
        "MISMATCH",
        "NOT TRIED",
        "FAILING",
        "BLOCKED",
        "LATE",
        "MISSED",
    ] {
        let label = format!("diagnosis=\"{text}\"");
        assert!(metrics.text().contains(&label), "no {label} in {metrics:?}");
    }
}

/// Under another key, a recipient would get every notification once more.
#[test]
fn recipients_keep_the_keys_of_their_ledgers() {
    if !may_name_hosts() {
        return;
    }
    let ledger_of = |line: &str, has_sendmail| {
        let store = TestStore::embedded();
        fail(&store);
        let host = on_host_with_mail("web-1", has_sendmail);
        store.shell(&format!("{host} env {line}")).run().code(0);
        columns(&store, 1000, "lock_key").concat()
    };
    for (line, key) in [
        ("dblock alert --name ops", "dblock-alert-088d40a5"),
        (
            "dblock alert --name ops --command cat",
            "dblock-alert-088d40a5",
        ),
        (
            "dblock alert --name ops --match 'k*'",
            "dblock-alert-466f8238",
        ),
        ("dblock alert --command cat", "dblock-alert-7d198cad"),
        (
            "MAILTO=ops@example.com dblock alert",
            "dblock-alert-b5d06ff0",
        ),
        ("MAILTO=root dblock alert", "dblock-alert-0fe825cf"),
        ("dblock alert", "dblock-alert-0fe825cf"),
        (
            "dblock alert --name ops --match 'k*' --except b --match a",
            "dblock-alert-751d6e18",
        ),
    ] {
        assert_eq!(ledger_of(line, true), key, "{line}");
    }

    for (line, key) in [
        ("dblock alert --command cat", "dblock-alert-7d198cad"),
        ("dblock alert --name ops", "dblock-alert-53af0286"),
        ("dblock alert", "dblock-alert-add476ff"),
    ] {
        assert_eq!(ledger_of(line, false), key, "without sendmail: {line}");
    }
}

/// With another checksum, a declaration would not notice that a job has left its crontab.
#[test]
fn crontabs_keep_their_checksums() {
    let checksum = |store: &TestStore<'_>, declare: Dblock| {
        declare.run().code(0);
        json_in(store, 65533)["declared"]["crontab"].clone()
    };
    let declare = |store: &TestStore<'_>| store.dblock().args(["crontab", "--declare"]);
    for (options, expected) in [
        (&[][..], 3739658670_u32),
        (&["--prefix", "staging"], 1439946472),
    ] {
        let store = TestStore::embedded();
        let file = store.file("cron.d/shop");
        fs::create_dir(store.file("cron.d")).expect("a directory");
        fs::write(&file, "0 2 * * * www-data /srv/shop/bin/report\n").expect("a file");
        let call = declare(&store).args(options).arg(file);
        assert_eq!(checksum(&store, call), expected, "{options:?}");
    }

    // A user's crontab goes by the name of whoever runs the tests.
    let of_user = |name: &str| crc32fast::hash(format!("\n{name}").as_bytes());
    assert_eq!(of_user("root"), 3139619323);
    let store = TestStore::embedded();
    let call = declare(&store).stdin("0 2 * * * /srv/shop/bin/report\n");
    assert_eq!(checksum(&store, call), of_user(&user_name()));
}
