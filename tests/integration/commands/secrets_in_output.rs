//! A job's kept output has no secret wherever it appears, whichever version has stored it.

use crate::support::store::TestStore;

const LINES: &str = "+ PGPASSWORD=tulip4711 psql -h db1\n\
    Command '['mysqldump', '-ptulip4711', 'shop']' returned non-zero exit status 2.";

fn store_with_a_failed_job() -> TestStore<'static> {
    let store = TestStore::embedded();
    let run = store.run("k").args(["--every", "1d", "--keep-output"]);
    run.env("LINES", LINES)
        .job("echo \"$LINES\"; exit 1")
        .run()
        .code(1);
    store
}

#[test]
fn a_printed_list_is_masked_before_it_is_stored() {
    let stored = store_with_a_failed_job().query("SELECT output FROM dblock_history");
    assert_eq!(stored, [[LINES.replace("tulip4711", "***")]]);
}

#[test]
fn what_an_older_host_has_stored_is_masked_when_it_is_shown_or_sent() {
    let store = store_with_a_failed_job();
    let unmasked = LINES.replace('\'', "''");
    store.query(&format!("UPDATE dblock_history SET output = '{unmasked}'"));

    for command in [
        "status",
        "status k",
        "history k",
        "history k --json",
        "history --timeline",
        "history --html /dev/stdout | cat",
        "alert",
        r#"alert --command 'cat "$DBLOCK_JSON_FILE"' 2>&1"#,
    ] {
        let shown = store.shell(&format!("dblock {command}")).run();
        assert!(shown.text().contains("-p***"), "{shown:?}");
        assert!(!shown.text().contains("tulip"), "{shown:?}");
    }
}
