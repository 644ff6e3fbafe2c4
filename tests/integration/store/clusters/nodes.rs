//! A Galera node that lags, hangs, or comes back without the latest data. It stops no
//! job, and grants no key a second time.

use std::{fs, thread};

use mysql::prelude::Queryable as _;
use nix::sys::signal::Signal::{SIGCONT, SIGSTOP, SIGTERM};

use super::{JobLog, any, at, dblock, diagnose, end, gate, percona, until};
use crate::support::cluster::{Cluster, Kind, MEMBERS, TIMEOUT};
use crate::support::database::Database;
use crate::support::mysql_proxy::{MysqlProxy, Upstream};
use crate::support::outcome::status;
use crate::support::running::Running;
use crate::support::{assert_promise, wait};

/// The node with the fault.
const FAULTY: usize = MEMBERS - 1;

/// A job whose URL names the faulty node first.
struct Job<'a> {
    cluster: &'a Cluster,
    database: &'a Database<'a>,
    job_log: JobLog,
    run: Running,
}

impl<'a> Job<'a> {
    #[track_caller]
    fn start(cluster: &'a Cluster, database: &'a Database<'a>) -> Self {
        let job_log = JobLog::new();
        let run = dblock(cluster, database, FAULTY)
            .args([
                "run",
                "--key",
                "k",
                "--wait",
                "60s",
                "--connect-timeout",
                "30s",
            ])
            .job(&job_log.job(&until(&gate(&job_log))))
            .start();
        super::wait_for_job(&job_log, &run);
        Self {
            cluster,
            database,
            job_log,
            run,
        }
    }

    /// Returns the status of a rival that knows only the faulty node.
    #[track_caller]
    fn rival(&self) -> i32 {
        let output = at(self.database, &self.cluster.members()[FAULTY].host())
            .args(["run", "--key", "k", "--connect-timeout", "3s", "--", "true"])
            .run();
        assert_promise!(status(&output) != 0, "a second job ran");
        status(&output)
    }

    /// Starts the faulty node, while rivals ask it for the key.
    fn rejoin(&self) {
        thread::scope(|scope| {
            scope.spawn(|| self.cluster.members()[FAULTY].start_again());
            self.wait_until_known();
        });
    }

    #[track_caller]
    fn wait_until_known(&self) {
        wait::within(TIMEOUT, "the node to know the holder", || {
            let status = self.rival();
            wait::check(status == 75, format!("status {status}"))
        });
    }

    #[track_caller]
    fn wait_for_renewal(&self) {
        super::wait_for_renewal(self.cluster, self.database, "k", &self.run);
    }

    #[track_caller]
    fn finish(self) {
        self.cluster.wait_until_whole();
        self.wait_until_known();
        fs::write(gate(&self.job_log), "").expect("a gate");
        end(self.run).code(0);
    }
}

/// One test, because a cluster takes longer to start than any of the faults.
#[test]
#[ignore = "needs Galera, which tests/matrix fetches"]
fn one_faulty_node_does_no_harm() {
    let cluster = Cluster::start(Kind::Galera);
    let database = Database::on_cluster(&cluster);
    let voters = diagnose(&database, &cluster.writer().host(), "cluster", 0);
    assert!(any(&voters, "ok"), "{voters:?}");
    it_lags(&cluster, &database);
    it_starts_from_an_old_state(&cluster, &database);
    it_starts_empty(&cluster, &database);
    it_hangs(&cluster, &database);
}

fn it_lags(cluster: &Cluster, database: &Database<'_>) {
    let node = &cluster.members()[FAULTY];
    let job = Job::start(cluster, database);
    // As during a backup: the node applies nothing, and the others do not wait for it.
    let mut backup = node.connect().expect("a connection");
    backup
        .query_drop("FLUSH TABLES WITH READ LOCK")
        .expect("a pause");
    let acquire = ["acquire", "--key", "new", "--ttl", "10m"];
    let owner = dblock(cluster, database, 0).args(acquire).run().code(0);
    let percona = MysqlProxy::start(Upstream::Rewritten(node.port(), percona::DIALECT));
    let check = |expected| {
        for port in [node.port(), percona.port()] {
            at(database, &format!("127.0.0.1:{port}"))
                .args(["check", "--key", "new", "--connect-timeout", "3s"])
                .args(["--owner", owner.text().trim_end()])
                .run()
                .code(expected);
        }
    };
    // The node must not call a lease lost that it has not heard of.
    check(69);
    job.wait_for_renewal();
    drop(backup);
    job.finish();
    check(0);
}

fn it_starts_from_an_old_state(cluster: &Cluster, database: &Database<'_>) {
    let node = &cluster.members()[FAULTY];
    // A node resumes from its own data only after a clean shutdown.
    let process = node.process();
    process.signal(SIGTERM);
    wait::within(TIMEOUT, "the node to shut down", || {
        wait::check(!process.is_alive(), format!("{process:?}"))
    });
    node.kill();
    let voters = diagnose(database, &cluster.writer().host(), "cluster", 0);
    assert!(any(&voters, "warning"), "{voters:?}");
    let job = Job::start(cluster, database);
    job.rejoin();
    job.finish();
}

fn it_starts_empty(cluster: &Cluster, database: &Database<'_>) {
    let node = &cluster.members()[FAULTY];
    let job = Job::start(cluster, database);
    node.kill();
    fs::remove_dir_all(node.data()).expect("the data is gone");
    fs::create_dir(node.data()).expect("an empty directory");
    job.wait_for_renewal();
    job.rejoin();
    job.wait_for_renewal();
    job.finish();
}

fn it_hangs(cluster: &Cluster, database: &Database<'_>) {
    let process = cluster.members()[FAULTY].process();
    let job = Job::start(cluster, database);
    process.signal(SIGSTOP);
    assert_eq!(job.rival(), 69);
    job.wait_for_renewal();
    process.signal(SIGCONT);
    job.wait_until_known();
    job.finish();
}
