//! Pools that are full, and Pgpool-II.

use crate::support::daemon::Daemon;
use crate::support::dblock::Dblock;
use crate::support::outcome::status;
use crate::support::ports::free_port;
use crate::support::postgres::{Database, Mode, Pool, Postgres, not_as_root};
use crate::support::{PASSWORD, cleanup, turns, wait};

#[test]
fn job_that_fills_the_pool_gets_a_message_about_it() {
    let server = Postgres::start();
    let (database, pool) = (
        Database::new(&server),
        Pool::start(&server, Mode::Transaction),
    );
    let (url, psql) = (database.url_at(pool.port()), Postgres::program("psql"));
    let doctor = turns::dblock(&url).arg("doctor").run().code(0);
    assert!(doctor.text().contains("uses up the pool"), "{doctor:?}");
    let query = format!(
        "PGPASSWORD=$P {} -X {url} -c 'SELECT pg_sleep(60)'",
        psql.display()
    );
    let run = turns::run(&url, &[]).env("P", PASSWORD);
    let output = run
        .job(&format!("for _ in $(seq 8); do {query} & done; wait"))
        .run();
    output
        .code(76)
        .says(&["the job may have used up", "its own pool"]);
}

/// Starts a Pgpool-II for twelve clients that sends reads to every server. Returns its port.
fn pgpool(database: &Database<'_>, servers: &[&Postgres]) -> (Daemon, u16) {
    let (port, user) = (free_port(), database.user());
    let mut settings = format!(
        "backend_clustering_mode='streaming_replication'\nlisten_addresses='127.0.0.1'\n\
         port={port}\npcp_listen_addresses='127.0.0.1'\npcp_port={}\npid_file_name='pid'\n\
         sr_check_user='admin'\nsr_check_password='{PASSWORD}'\nsr_check_period=0\n\
         load_balance_mode=on\nnum_init_children=12\npool_passwd='passwords'\n",
        free_port()
    );
    for (number, server) in servers.iter().enumerate() {
        let port = server.port();
        settings += &format!(
            "backend_hostname{number}='127.0.0.1'\nbackend_port{number}={port}\n\
             backend_weight{number}=1\n"
        );
    }
    // Its children outlive it unless they share a pid namespace that ends with it.
    let start = r#"echo "$0" >settings; echo "$1" >passwords; : >pcp
        for name in socket_dir pcp_socket_dir logdir; do echo "$name='$PWD'" >>settings; done
        exec unshare --pid --fork --kill-child sh -c "$2 $root/usr/sbin/pgpool -n -f \$PWD/settings -F \$PWD/pcp; exit""#;
    let passwords = format!("{user}:TEXT{PASSWORD}");
    let command = ["sh", "-c", start, &settings, &passwords, not_as_root()];
    let daemon = Daemon::start("DBLOCK_TEST_PGPOOL", &command);
    wait::until("Pgpool-II to start", || {
        let psql = Dblock::program(Postgres::program("psql")).env("PGPASSWORD", PASSWORD);
        let output = psql.args(["-Xwc", "SELECT", &database.url_at(port)]).run();
        wait::check(status(&output) == 0, daemon.log())
    });
    (daemon, port)
}

#[test]
#[ignore = "tests/matrix pgpool"]
fn two_pgpools_in_one_url_accept_writes_and_refuse_a_wrong_password() {
    let primary = Postgres::start();
    let database = Database::new(&primary);
    let standby = primary.standby();
    let pools = [(); 2].map(|()| pgpool(&database, &[&primary, &standby]));
    let url = database.url_over(&[pools[0].1, pools[1].1]);
    for _ in 0..40 {
        turns::run(&url, &[]).job("true").run().code(0).quiet();
    }
    let wrong = turns::run(&url, &["--wait"]).env("DBLOCK_PASSWORD", "wrong");
    wrong
        .job("true")
        .run()
        .code(78)
        .one_line(&["user name and password"]);
}

#[test]
#[ignore = "tests/matrix pgpool"]
fn waiters_leave_connections_of_pgpool_to_others() {
    let (server, files) = (Postgres::start(), cleanup::directory());
    let database = Database::new(&server);
    let (_pool, port) = pgpool(&database, &[&server]);
    let url = database.url_at(port);
    let doctor = turns::dblock(&url).arg("doctor").run().code(0);
    assert!(doctor.text().contains("Pgpool-II"), "{doctor:?}");
    let holder = turns::hold_with_ttl(&url, files.path(), "30s");
    let waiters = Vec::from_iter((1..=14).map(|count| {
        let waiter = turns::run(&url, &["--wait"]).job("true").start();
        wait::until("a place in the queue", || {
            let waiting = database.query("SELECT 1 FROM dblock.waiter").len();
            wait::check(waiting == count, waiter.facts())
        });
        waiter
    }));
    let other = turns::dblock(&url).args(["run", "--key", "other"]);
    other.job("true").run().code(0);
    turns::let_go(holder, files.path());
    for waiter in waiters {
        waiter.wait().code(0);
    }
}
