//! MySQL Group Replication: three members, with one primary or with three.

use mysql::prelude::Queryable as _;

use super::{JobLog, any, assert_no_row_is_left, at, dblock, diagnose, end, gate, stress, until};
use crate::support::cluster::{Cluster, Kind, MEMBERS};
use crate::support::database::Database;
use crate::support::outcome::status;
use crate::support::wait;

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn mysql_group_loses_its_primary_again_and_again() {
    let cluster = Cluster::start(Kind::SinglePrimary);
    stress("a group with one primary", &cluster, |_| {
        cluster.writer_number()
    });
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn mysql_group_of_primaries_loses_one_again_and_again() {
    let cluster = Cluster::start(Kind::MultiPrimary);
    let database = Database::on_cluster(&cluster);
    let found = diagnose(&database, &cluster.hosts_from(0), "cluster", 0);
    assert!(any(&found, "warning"), "{found:?}");
    drop(database);
    stress("a group of primaries", &cluster, |deaths| deaths % MEMBERS);
}

/// Jobs that outlast a failover. Those with a long enough lease continue on the new primary; the
/// others are dead before anybody else gets their key.
#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn mysql_group_changes_its_primary_under_long_jobs() {
    let cluster = Cluster::start(Kind::SinglePrimary);
    let database = Database::on_cluster(&cluster);
    let consistency = |value| {
        let set = format!("SET GLOBAL group_replication_consistency='{value}'");
        cluster.writer().execute(&set);
        diagnose(&database, &cluster.writer().host(), "cluster", 0)
    };
    assert!(any(&consistency("EVENTUAL"), "warning"));
    assert!(any(&consistency("BEFORE_ON_PRIMARY_FAILOVER"), "ok"));
    let (patient, hasty) = (JobLog::new(), JobLog::new());
    let long = |job_log: &JobLog, ttl: &str, key: &str| {
        dblock(&cluster, &database, cluster.writer_number())
            .args(["run", "--key", key, "--ttl", ttl])
            .job(&job_log.job(&until(&gate(job_log))))
            .start()
    };
    let survivor = long(&patient, "60s", "patient");
    let other = long(&hasty, "2s", "hasty");
    super::wait_for_job(&patient, &survivor);
    super::wait_for_job(&hasty, &other);
    let next = dblock(&cluster, &database, 0)
        .args([
            "run",
            "--key",
            "hasty",
            "--wait",
            "60s",
            "--connect-timeout",
            "45s",
        ])
        .job(&hasty.job("sleep 0.5"))
        .start();
    cluster.lose(cluster.writer_number());
    let lost = end(other);
    assert_eq!(status(&lost), 76, "{}", lost.stderr_text());
    let taken = end(next);
    assert_eq!(status(&taken), 0, "{}", taken.stderr_text());
    hasty.assert_one_at_a_time();
    survivor.assert_running();
    // Again, with a lease from the previous primary.
    cluster.lose(cluster.writer_number());
    survivor.assert_running();
    std::fs::write(gate(&patient), "").expect("a gate");
    let survived = end(survivor);
    assert_eq!(status(&survived), 0, "{}", survived.stderr_text());
    assert_no_row_is_left(&cluster, &database);
}

/// The primary is cut off and expelled. It answers, but cannot commit.
#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn mysql_group_expels_its_primary() {
    let cluster = Cluster::start_apart(Kind::SinglePrimary);
    let database = Database::on_cluster(&cluster);
    let cut = cluster.writer_number();
    let only = cluster.members()[cut].host();
    let (knows_all, knows_one) = (JobLog::new(), JobLog::new());
    let long = |job_log: &JobLog, hosts: &str, ttl: &str, key: &str| {
        at(&database, hosts)
            .args(["run", "--key", key, "--ttl", ttl])
            .job(&job_log.job(&until(&gate(job_log))))
            .start()
    };
    let survivor = long(&knows_all, &cluster.hosts_from(cut), "60s", "all");
    let victim = long(&knows_one, &only, "8s", "one");
    super::wait_for_job(&knows_all, &survivor);
    super::wait_for_job(&knows_one, &victim);
    cluster.cut(cut);
    let next = dblock(&cluster, &database, (cut + 1) % MEMBERS)
        .args([
            "run",
            "--key",
            "one",
            "--wait",
            "80s",
            "--connect-timeout",
            "45s",
        ])
        .job(&knows_one.job("sleep 0.5"))
        .start();
    let lost = end(victim);
    assert_eq!(status(&lost), 76, "{}", lost.stderr_text());
    let taken = end(next);
    assert_eq!(status(&taken), 0, "{}", taken.stderr_text());
    knows_one.assert_one_at_a_time();
    let refused = at(&database, &only)
        .args([
            "run",
            "--key",
            "free",
            "--connect-timeout",
            "3s",
            "--",
            "true",
        ])
        .run();
    assert_eq!(status(&refused), 69, "{}", refused.stderr_text());
    let alone = diagnose(&database, &only, "cluster", 78);
    assert!(any(&alone, "failure"), "{alone:?}");
    let all = diagnose(&database, &cluster.hosts_from(cut), "cluster", 0);
    assert!(any(&all, "warning") && any(&all, "ok"), "{all:?}");
    super::wait_for_renewal(&cluster, &database, "all", &survivor);
    std::fs::write(gate(&knows_all), "").expect("a gate");
    let survived = end(survivor);
    assert_eq!(status(&survived), 0, "{}", survived.stderr_text());
    cluster.mend(cut);
    assert_no_row_is_left(&cluster, &database);
}

/// Nobody waits for a stale holder's transaction on another member: the group rolls it back.
#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn mysql_group_of_primaries_undoes_a_fenced_transaction_after_a_takeover() {
    let cluster = Cluster::start(Kind::MultiPrimary);
    let said = super::commit_after_a_takeover_elsewhere(&cluster);
    assert!(said.is_err());
}

/// A lock on another table holds up the applier of one member.
#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn mysql_group_member_that_is_behind_grants_nothing_and_still_renews() {
    let cluster = Cluster::start(Kind::MultiPrimary);
    let database = Database::on_cluster(&cluster);
    let [ahead, behind] = [0, 1].map(|number| &cluster.members()[number]);
    let table = format!("{}.other", database.name());
    ahead.execute(&format!("CREATE TABLE {table} (id INT PRIMARY KEY)"));
    wait::until("the table", || {
        let found = behind.try_query(&format!("SELECT 1 FROM {table}"));
        found.map_err(|error| error.to_string())
    });
    let hold = |job_log: &JobLog, host: &str, key: &str| {
        let run = at(&database, host).args(["run", "--key", key, "--ttl", "9s"]);
        let running = run.job(&job_log.job(&until(&gate(job_log)))).start();
        super::wait_for_job(job_log, &running);
        running
    };
    let (earlier, writing) = (JobLog::new(), JobLog::new());
    let survivor = hold(&earlier, &behind.host(), "earlier");

    let mut obstacle = behind.connect().expect("a connection");
    obstacle
        .query_drop(format!("LOCK TABLES {table} READ"))
        .expect("a lock");
    ahead.execute(&format!("INSERT INTO {table} VALUES (1)"));
    let writer = hold(&writing, &ahead.host(), "k");
    let reader = at(&database, &behind.host()).args(["run", "--key", "k", "--shared"]);
    let refused = reader.job(&writing.job("true")).run();
    writing.assert_one_at_a_time();
    assert_eq!(status(&refused), 69, "{}", refused.stderr_text());
    let run = |hosts: &str| at(&database, hosts).args(["run", "--key", "free", "--", "true"]);
    run(&behind.host()).run().code(69).says(&["may be behind"]);
    let both = format!("{},{}", behind.host(), ahead.host());
    run(&both).run().code(0);

    super::wait_for_renewal(&cluster, &database, "earlier", &survivor);
    for (job_log, holder) in [(&earlier, survivor), (&writing, writer)] {
        std::fs::write(gate(job_log), "").expect("a gate");
        let ended = end(holder);
        assert_eq!((status(&ended), ended.stderr_text()), (0, ""));
    }

    // The attempts that the clients have given up must not be granted now.
    drop(obstacle);
    run(&behind.host()).run().code(0);
    assert_no_row_is_left(&cluster, &database);
}

/// Without `super_read_only` in its option file, a restarted member is in this state.
#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn mysql_group_member_that_is_not_online_grants_nothing() {
    let cluster = Cluster::start(Kind::SinglePrimary);
    let database = Database::on_cluster(&cluster);
    let (primary, job_log) = (cluster.writer_number(), JobLog::new());
    let outside = (primary + 1) % MEMBERS;
    let member = &cluster.members()[outside];
    wait::until("the member to have the tables", || {
        let listed = at(&database, &member.host()).arg("status").run();
        wait::check(status(&listed) == 0, listed.stderr_text().to_owned())
    });
    member.execute("STOP GROUP_REPLICATION");
    let read_only = at(&database, &member.host()).args(["run", "--key", "k", "--", "true"]);
    read_only.run().code(78).says(&["read-only"]);
    member.execute("SET GLOBAL read_only=OFF");
    let run = |hosts: &str, work: &str| {
        at(&database, hosts)
            .args(["run", "--key", "k"])
            .job(&job_log.job(work))
    };
    let holder = run(&cluster.hosts_from(primary), &until(&gate(&job_log))).start();
    super::wait_for_job(&job_log, &holder);

    let both = format!("{},{}", member.host(), cluster.members()[primary].host());
    run(&both, "true").run().code(75);
    run(&member.host(), "true")
        .run()
        .code(69)
        .says(&["not online", "UNINSTALL PLUGIN"]);
    job_log.assert_one_at_a_time();
    std::fs::write(gate(&job_log), "").expect("a gate");
    assert_eq!(status(&end(holder)), 0);

    member.execute("UNINSTALL PLUGIN group_replication");
    member.execute("SET GLOBAL read_only=OFF");
    run(&member.host(), "true").run().code(0);
}
