//! Failovers by Patroni, with a synchronous standby.

use std::cell::Cell;
use std::time::Duration;

use serde_json::json;

use crate::support::daemon::Daemon;
use crate::support::dblock::Dblock;
use crate::support::etcd::Etcd;
use crate::support::ports::free_port;
use crate::support::postgres::{Postgres, not_as_root};
use crate::support::{PASSWORD, soak, turns, wait};

/// Patroni elects no new leader before its lease of 20 s has expired.
const ELECTION: Duration = Duration::from_secs(120);

/// Returns the settings of the cluster: those of the manual, and short times.
fn cluster_settings() -> serde_json::Value {
    let mut settings = json!({
        "ttl": 20, "loop_wait": 1, "retry_timeout": 5,
        "postgresql": {"use_pg_rewind": true},
    });

    let manual = include_str!("../../../../docs/reference/postgres.md");
    let mut lines = manual.lines();
    let command = lines.find_map(|line| line.strip_prefix("patronictl edit-config "));
    for word in command.expect("the manual's command").split(' ') {
        if let Some((name, value)) = word.split_once('=') {
            settings[name] = value.parse().expect("a JSON value");
        }
    }
    settings
}

struct Member {
    daemon: Daemon,
    port: u16,
}

impl Member {
    fn start(etcd: &Etcd) -> Self {
        let port = free_port();
        let [api, server] = [free_port(), port].map(|port| format!("127.0.0.1:{port}"));
        let account = |name| json!({"username": name, "password": PASSWORD});
        let settings = json!({
            "scope": "locks",
            "name": format!("member{port}"),
            "restapi": {"listen": api, "connect_address": api},
            "etcd3": {"host": format!("127.0.0.1:{}", etcd.port())},
            "watchdog": {"mode": "off"},
            "bootstrap": {
                "dcs": cluster_settings(),
                "initdb": [{"encoding": "UTF8"}, "data-checksums"],
            },
            "postgresql": {
                "listen": server, "connect_address": server,
                "bin_dir": Postgres::program(""), "data_dir": "HERE/data", "pgpass": "HERE/pgpass",
                "authentication": {"superuser": account("admin"), "replication": account("copy")},
                "pg_hba": ["host all,replication all 127.0.0.1/32 md5", "local all all trust"],
                "basebackup": {"checkpoint": "fast"},
                "parameters": {"unix_socket_directories": "HERE", "shared_buffers": "32MB"},
            },
        });
        // All processes of a member end with its pid namespace, as in a power failure.
        let start = r#"echo "$0" | sed "s|HERE|$PWD|g" >settings.yml
            export PYTHONPATH=$root/usr/lib/python3/dist-packages LC_ALL=C
            exec unshare --pid --ipc --fork --kill-child --mount-proc \
                sh -c "$1 /usr/bin/python3 $root/usr/bin/patroni settings.yml; exit""#;
        let command = ["sh", "-c", start, &settings.to_string(), not_as_root()];
        let daemon = Daemon::start("DBLOCK_TEST_PATRONI", &command);
        Self { daemon, port }
    }

    /// Returns whether it is the primary, and has a synchronous standby.
    fn leads(&self) -> bool {
        let url = format!("postgres://admin@127.0.0.1:{}/postgres", self.port);
        // While it copies the data for a new member, pg_basebackup counts as one too.
        let query = "SELECT 1 FROM pg_stat_replication \
                     WHERE sync_state='sync' AND application_name LIKE 'member%'";
        let psql = Dblock::program(Postgres::program("psql")).env("PGPASSWORD", PASSWORD);
        psql.args(["-XAtwc", query, &url]).run().text() == "1\n"
    }
}

fn leader(members: &[Member]) -> &Member {
    wait::within(ELECTION, "a leader", || {
        let leader = members.iter().find(|member| member.leads());
        leader.ok_or_else(|| members.iter().map(|it| it.daemon.log()).collect())
    })
}

#[test]
#[ignore = "tests/matrix patroni"]
fn no_two_jobs_overlap_while_patroni_on_etcd_replaces_dead_primaries() {
    let etcd = Etcd::start(&[]);
    let members = [(); 3].map(|()| Member::start(&etcd));
    leader(&members);
    let hosts = members
        .each_ref()
        .map(|it| format!("127.0.0.1:{}", it.port));
    let url = format!("postgres://admin@{}/postgres", hosts.join(","));
    turns::dblock(&url).arg("init").run().code(0);
    let failovers = Cell::new(0);
    turns::stress(&url, Duration::from_secs(100), || {
        let old = leader(&members);
        old.daemon.kill();
        leader(&members);
        old.daemon.start_again();
        failovers.set(failovers.get() + 1);
    });
    assert!(failovers.get() >= 2, "{} failovers", failovers.get());
    leader(&members);
    turns::run(&url, &["--wait", "15s"])
        .job("true")
        .run()
        .code(0);
    soak::report(&format!("{} failovers", failovers.get()));
}
