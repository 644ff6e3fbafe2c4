//! The table of pairs on Galera and on Group Replication.

use mysql::prelude::Queryable as _;

use crate::lock::pairs_of_users::Table;
use crate::support::cluster::{Cluster, Kind, MEMBERS};
use crate::support::database::Database;
use crate::support::wait;

fn play_on(kind: Kind) {
    let cluster = Cluster::start(kind);
    let database = Database::on_cluster(&cluster);
    let urls = [0, 1, 2].map(|first| database.url_of(&cluster.hosts_from(first)));
    let table = Table::new(&urls);

    // A lock on another table holds up the applier of one member, which still answers.
    let (ahead, other) = (cluster.writer(), format!("{}.other", database.name()));
    let behind = &cluster.members()[(cluster.writer_number() + 1) % MEMBERS];
    ahead.execute(&format!(
        "CREATE TABLE {other} (id INT AUTO_INCREMENT PRIMARY KEY)"
    ));
    wait::until("the table", || {
        let found = behind.try_query(&format!("SELECT 1 FROM {other}"));
        found.map_err(|error| error.to_string())
    });
    let hold_up = || {
        let mut obstacle = behind.connect().expect("a connection");
        let lock = match kind {
            // Galera's applier aborts whoever has locked a single table.
            Kind::Galera => "FLUSH TABLES WITH READ LOCK".to_owned(),
            Kind::SinglePrimary | Kind::MultiPrimary => format!("LOCK TABLES {other} READ"),
        };
        obstacle.query_drop(lock).expect("a lock");
        ahead.execute(&format!("INSERT INTO {other} VALUES ()"));
        obstacle
    };
    table.play_while_lagging(hold_up, drop);

    let lost = match kind {
        // The first node would start a cluster of its own.
        Kind::Galera => MEMBERS - 1,
        Kind::SinglePrimary | Kind::MultiPrimary => cluster.writer_number(),
    };
    table.play_during("restarted", || cluster.lose(lost));
}

#[test]
#[ignore = "needs Galera, which tests/matrix fetches"]
fn on_galera() {
    play_on(Kind::Galera);
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn on_a_mysql_group_with_one_primary() {
    play_on(Kind::SinglePrimary);
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn on_a_mysql_group_of_primaries() {
    play_on(Kind::MultiPrimary);
}
