//! A server whose locks still work, although its disk has no space for the history.

use crate::support::postgres::Postgres;
use crate::support::store::TestStore;

#[track_caller]
fn assert_only_a_lost_failure_is_reported(store: &TestStore, set_full: impl Fn(bool)) {
    let run = |key| store.run(key).env("XDG_STATE_HOME", store.file("state"));
    let other_store = TestStore::embedded();
    // The second time shows that a disk which fills up again is reported again.
    for _ in 0..2 {
        set_full(true);
        run("k").job("true").run().code(0).quiet();
        let failed = run("k").job("exit 5").run().code(5);
        failed.one_line(&["\"k\"", "no space to record the run", "once a day"]);
        store.assert_free("k");
        let elsewhere = other_store.run("k");
        let elsewhere = elsewhere.env("XDG_STATE_HOME", store.file("state"));
        elsewhere.job("true").run().code(0).quiet();
        run("k").job("exit 5").run().code(5).quiet();
        set_full(false);
        run("k").job("exit 5").run().code(5).quiet();
    }
    set_full(true);
    // Its schedule records the failure.
    let scheduled = run("daily").args(["--every", "1d"]);
    scheduled.job("exit 5").run().code(5).quiet();
}

#[test]
fn a_failure_that_the_history_cannot_take_is_reported_on_mariadb() {
    let store = TestStore::on_one_server();
    let database = store.database();
    let name = database.name();
    let fill = format!(
        "CREATE TRIGGER {name}.refuse BEFORE INSERT ON {name}.dblock_history FOR EACH ROW \
         SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO=1114"
    );
    let free = format!("DROP TRIGGER {name}.refuse");
    assert_only_a_lost_failure_is_reported(&store, |is_full| {
        database
            .server()
            .execute(if is_full { &fill } else { &free });
    });
}

#[test]
fn a_failure_that_the_history_cannot_take_is_reported_on_postgres() {
    let server = Postgres::start();
    let store = TestStore::on_postgres(&server);
    store.query(
        "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE disk_full; END'",
    );
    assert_only_a_lost_failure_is_reported(&store, |is_full| {
        store.query(if is_full {
            "CREATE TRIGGER refuse BEFORE INSERT ON dblock_history EXECUTE FUNCTION refuse()"
        } else {
            "DROP TRIGGER refuse ON dblock_history"
        });
    });
}
