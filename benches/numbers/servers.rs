//! One store of each kind, with settings like those of real servers.

use tempfile::TempDir;

use crate::support::database::Database;
use crate::support::etcd::Etcd;
use crate::support::postgres::{self, Mode, Pool, Postgres};
use crate::support::redis::{Redis, quorum};
use crate::support::server::Server;
use crate::support::zookeeper::ZooKeeper;
use crate::support::{PASSWORD, cleanup};

pub(crate) struct Servers {
    pub(crate) files: TempDir,
    pub(crate) mariadb: Database<'static>,
    pub(crate) postgres: postgres::Database<'static>,
    pub(crate) redis: Vec<Redis>,
    pub(crate) etcd: Etcd,
    zookeeper: ZooKeeper,
}

impl Servers {
    pub(crate) fn start() -> Self {
        let postgres = postgres::Database::new(Postgres::shared());
        // Logins must have their real cost; the tests use a cheaper hash.
        let user = postgres.user();
        postgres.query(&format!("ALTER ROLE {user} PASSWORD '{PASSWORD}'"));

        Self {
            files: cleanup::directory(),
            mariadb: Database::new(Server::shared()),
            postgres,
            redis: (0..3).map(|_| Redis::start(&[])).collect(),
            // The tests turn it off, but MariaDB also waits for the disk.
            etcd: Etcd::start(&["--unsafe-no-fsync=false"]),
            zookeeper: ZooKeeper::start(),
        }
    }

    /// Returns the name and the URL of each store. The first five have a baseline.
    pub(crate) fn stores(&self) -> [(&'static str, String); 9] {
        let file = self.files.path().join("locks.db");
        let pool = Pool::shared(Mode::Transaction);
        [
            ("embedded store", format!("sqlite:{}", file.display())),
            ("MariaDB", self.mariadb.url()),
            ("PostgreSQL", self.postgres.url()),
            ("etcd", self.etcd.url()),
            ("Redis", self.redis[0].url(0)),
            (
                "MariaDB with lock=row",
                format!("{}&lock=row", self.mariadb.url()),
            ),
            (
                "PostgreSQL through pgbouncer",
                self.postgres.url_at(pool.port()),
            ),
            ("three Redis (quorum)", quorum(&self.redis, 1, "0s")),
            ("ZooKeeper", self.zookeeper.url("bench")),
        ]
    }
}
