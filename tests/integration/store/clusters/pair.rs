//! A primary with a read-only replica.

use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

use crate::support::database::Database;
use crate::support::server::{Make, Server};
use crate::support::{PASSWORD, wait};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Account {
    Ordinary,
    /// It has all privileges, so `read_only` does not bind it.
    Administrator,
}

impl Account {
    pub(super) const BOTH: [Self; 2] = [Self::Ordinary, Self::Administrator];

    pub(super) fn url(self, database: &Database<'_>, hosts: &str) -> String {
        let url = database.url_of(hosts);
        match self {
            Self::Ordinary => url,
            Self::Administrator => url.replace(database.user(), "admin"),
        }
    }
}

pub(crate) struct Pair {
    make: Make,
    servers: [Server; 2],
    /// The index of the primary.
    primary: AtomicUsize,
}

impl Pair {
    #[track_caller]
    pub(crate) fn start(make: Make) -> Self {
        let of_make: &[&str] = match make {
            Make::Mariadb => &["--log-slave-updates"],
            Make::Mysql => &[
                "--gtid-mode=ON",
                "--enforce-gtid-consistency=ON",
                "--performance-schema=ON",
                "--plugin-load-add=semisync_source.so",
                "--plugin-load-add=semisync_replica.so",
            ],
        };
        let start = |own: &[&str]| {
            let log = ["--log-bin=log", "--sync-binlog=1"];
            Server::start_in(None, make, &[&log, of_make, own].concat())
        };
        let pair = Self {
            make,
            servers: [
                start(&["--server-id=1"]),
                start(&["--server-id=2", "--read-only"]),
            ],
            primary: AtomicUsize::new(0),
        };
        pair.start_replication();
        pair
    }

    pub(crate) fn primary(&self) -> &Server {
        &self.servers[self.primary.load(SeqCst)]
    }

    pub(crate) fn replica(&self) -> &Server {
        &self.servers[1 - self.primary.load(SeqCst)]
    }

    /// Returns the hosts of a URL, with the primary first and with the replica first.
    pub(super) fn both_orders(&self) -> [String; 2] {
        let primary = self.primary().host();
        let replica = self.replica().host();
        [
            format!("{primary},{replica}"),
            format!("{replica},{primary}"),
        ]
    }

    fn start_replication(&self) {
        let port = self.primary().port();
        self.replica().execute(&match self.make {
            Make::Mariadb => format!(
                "CHANGE MASTER TO MASTER_HOST='127.0.0.1', MASTER_PORT={port}, MASTER_USER='admin', \
                 MASTER_PASSWORD='{PASSWORD}', MASTER_CONNECT_RETRY=1, MASTER_USE_GTID=slave_pos"
            ),
            Make::Mysql => format!(
                "CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.0.1', SOURCE_PORT={port}, \
                 SOURCE_USER='admin', SOURCE_PASSWORD='{PASSWORD}', SOURCE_CONNECT_RETRY=1, \
                 SOURCE_AUTO_POSITION=1, GET_SOURCE_PUBLIC_KEY=1"
            ),
        });
        self.replica().execute("START REPLICA");
    }

    /// Returns the GTIDs of a server's binary log, which change with each commit.
    #[track_caller]
    pub(super) fn position(&self, server: &Server) -> String {
        match self.make {
            Make::Mariadb => select(server, "@@gtid_binlog_pos"),
            Make::Mysql => select(server, "@@gtid_executed"),
        }
    }

    /// Waits until the replica has all that the primary has committed.
    #[track_caller]
    pub(crate) fn wait_until_level(&self) {
        wait::until("the replica to have it all", || {
            let written = self.position(self.primary());
            let is_level = match self.make {
                Make::Mariadb => format!("@@gtid_slave_pos='{written}'"),
                Make::Mysql => format!("GTID_SUBSET('{written}', @@gtid_executed)"),
            };
            wait::check(
                select(self.replica(), &is_level) == "1",
                self.replica().last_errors(),
            )
        });
    }

    /// Swaps the roles without losing a commit. Open connections stay.
    #[track_caller]
    pub(super) fn switch_over(&self) {
        self.primary().execute("SET GLOBAL read_only=1");
        // Like the tools for a switchover, wait for the writes that `read_only` does not stop.
        let writers = "COUNT(*) FROM information_schema.processlist \
                       WHERE user='admin' AND command='Query' AND NOT state<=>'User lock'";
        wait::until("the last writes to end", || {
            let count = select(self.primary(), writers);
            wait::check(count == "0", count)
        });
        self.wait_until_level();
        for sql in [
            "STOP REPLICA",
            "RESET REPLICA ALL",
            "SET GLOBAL read_only=0",
        ] {
            self.replica().execute(sql);
        }
        self.primary.fetch_xor(1, SeqCst);
        if self.make == Make::Mariadb {
            self.replica()
                .execute("SET GLOBAL gtid_slave_pos=@@gtid_binlog_pos");
        }
        self.start_replication();
    }

    /// Makes the primary wait for the replica before it answers.
    pub(super) fn wait_for_each_other(&self) {
        let (primary, replica) = match self.make {
            Make::Mariadb => ("master", "slave"),
            Make::Mysql => ("source", "replica"),
        };
        let on = |role| format!("SET GLOBAL rpl_semi_sync_{role}_enabled=1");
        self.primary().execute(&on(primary));
        for sql in [&on(replica), "STOP REPLICA", "START REPLICA"] {
            self.replica().execute(sql);
        }
    }
}

/// Returns one value.
#[track_caller]
pub(super) fn select(server: &Server, what: &str) -> String {
    let rows = server.try_query(&format!("SELECT {what}"));
    rows.expect(what)[0][0].clone()
}
