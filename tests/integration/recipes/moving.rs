//! The runbooks of docs/operating.md that move dblock's database, or drop it.

use nix::sys::signal::Signal;

use super::{Host, OPERATING, recipe_in};
use crate::store::clusters::pair::Pair;
use crate::support::dblock::Dblock;
use crate::support::postgres::{Postgres, SUPERUSER};
use crate::support::server::{Make, Server, mysql_root};
use crate::support::store::TestStore;
use crate::support::{PASSWORD, wait};

const SERVICE: &str = "exec dblock run --service --key worker -- sh -c 'echo $$; exec sleep 600'";

/// Returns the words that start a client of this make, such as `mysqldump`, as a server's administrator.
fn client(make: Make, program: &str, server: &Server) -> String {
    let program = match make {
        Make::Mariadb => program.to_owned(),
        Make::Mysql => {
            let root = mysql_root().expect("a MySQL");
            let root = root.display();
            let libraries = format!("{root}/usr/lib/x86_64-linux-gnu:{root}/usr/lib/mysql/private");
            // The client of MySQL 9 needs a plugin to log in to MariaDB.
            format!(
                "LIBMYSQL_PLUGIN_DIR={root}/usr/lib/mysql/plugin \
                 {root}/lib64/ld-linux-x86-64.so.2 --library-path {libraries} {root}/usr/bin/{program}"
            )
        }
    };
    format!(
        "{program} --no-defaults --user root --socket {}",
        server.socket().display()
    )
}

/// Follows the runbook for MySQL and MariaDB, with the clients of one make.
fn move_with_clients_of(make: Make, old: TestStore<'static>, new: &TestStore<'_>) {
    let (from, to) = (old.database(), new.database());
    let copy = recipe_in(OPERATING, "Move to another database")[2]
        .replace(
            "mysqldump --host db1 --user root -p",
            &client(make, "mysqldump", from.server()),
        )
        .replace(
            "mysql --host db1 --user root -p",
            &client(make, "mysql", from.server()),
        )
        .replace(
            "mysql --host db2 --user root -p ops",
            &format!("{} {}", client(make, "mysql", to.server()), to.name()),
        )
        .replace(" ops dblock_", &format!(" {} dblock_", from.name()))
        .replace("USER jobs", &format!("USER {}", from.user()));
    move_store(old, &new.url(), &copy);
}

fn trims_history(store: &TestStore<'_>) -> bool {
    let mark = store.query("SELECT 1 FROM dblock_meta WHERE name = 'trim_history'");
    !mark.is_empty()
}

#[test]
fn no_job_runs_twice_in_a_move_to_another_mariadb() {
    let [old, new] = [(); 2].map(|()| TestStore::on(Server::alone()));
    // A migration tool keeps a table of its own, which the new database need not have.
    old.query("CREATE TABLE alembic_version (version INT PRIMARY KEY)");

    move_with_clients_of(Make::Mariadb, old, &new);
    assert!(trims_history(&new));
}

#[test]
fn tables_that_were_never_upgraded_are_moved_and_keep_their_whole_history() {
    let [old, new] = [(); 2].map(|()| TestStore::on(Server::alone()));
    old.query("ALTER TABLE dblock_history DROP output, DROP due, DROP directory, DROP details");
    old.remove_trimming_mark();

    move_with_clients_of(Make::Mariadb, old, &new);
    assert!(!trims_history(&new));
    let runs = new.query("SELECT 1 FROM dblock_history WHERE lock_key = 'report' AND kind = 'run'");
    assert_eq!(runs.len(), 1);
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn a_move_from_mysql_with_gtids_works_to_a_replicated_server_to_the_same_one_and_to_mariadb() {
    static OLD: std::sync::LazyLock<Server> = std::sync::LazyLock::new(|| {
        Server::start_mysql(&[
            "--log-bin=log",
            "--gtid-mode=ON",
            "--enforce-gtid-consistency=ON",
        ])
    });
    let pair = Pair::start(Make::Mysql);
    let replicated = TestStore::on(pair.primary());
    let mariadb = Server::start_in(None, Make::Mariadb, &[]);

    for new in [&replicated, &TestStore::on(&OLD), &TestStore::on(&mariadb)] {
        move_with_clients_of(Make::Mysql, TestStore::on(&OLD), new);
    }

    pair.wait_until_level();
    let name = replicated.database().name();
    let sql = format!("SELECT lock_key, slot FROM {name}.dblock_lock ORDER BY 1, 2");
    let [on_primary, on_replica] =
        [pair.primary(), pair.replica()].map(|server| server.try_query(&sql).expect("rows"));
    assert_eq!(on_primary, on_replica);
}

#[test]
fn no_job_runs_twice_in_a_move_to_another_postgres() {
    let [old, new] = [(); 2].map(|()| TestStore::postgres());
    let [from, to] = [&old, &new].map(|store| store.pg().name().to_owned());
    let server = old.pg().server();
    let login = format!(
        "--host {} --port {} --username {SUPERUSER}",
        server.place().display(),
        server.port()
    );
    let copy = recipe_in(OPERATING, "Move to another database")[3]
        .replace("--host db1 --username postgres", &login)
        .replace("--host db2 --username postgres", &login)
        .replace(
            "pg_dump",
            &Postgres::program("pg_dump").display().to_string(),
        )
        .replace("psql", &Postgres::program("psql").display().to_string())
        .replace(" ops >", &format!(" {from} >"))
        .replace(" ops <", &format!(" {to} <"))
        .replace("ROLE jobs", &format!("ROLE {}", old.pg().user()));
    // The dump has the rights of the old account, whose name the new one has in the runbook.
    server.query(&format!("GRANT {} TO {}", old.pg().user(), new.pg().user()));
    move_store(old, &new.url(), &copy);
}

/// Follows the runbook while a job becomes due, and its host waits with the old URL.
fn move_store(old: TestStore<'static>, new_url: &str, copy: &str) {
    let [block, wait_for_jobs, _, _, unblock] =
        recipe_in(OPERATING, "Move to another database")[..]
    else {
        panic!("the runbook has other steps than this test knows");
    };
    let host = Host::with(old, &["invoices.sh", "report.sh"]);
    // A new job with `--at-most-once` catches up only on a due time of the last 15 minutes.
    let due = jiff::Timestamp::now() - jiff::SignedDuration::from_mins(3);
    let times = due.strftime("%-M %-H * * *");
    let invoices = &*format!(
        "exec dblock run --every 'CRON_TZ=UTC {times}' --grace 3h --key invoices --at-most-once -- invoices.sh"
    );
    let report = invoices.replace("invoices", "report");
    let on_new = |script: &str| host.call(script).env("DBLOCK_URL", new_url);
    host.call(&report).run().code(0);
    let declare = format!(
        "echo \"{times} {}\" | dblock crontab --declare",
        &invoices[5..]
    );
    host.call(&declare).run().code(0);

    // A trial copy, without the last command, has a key that is retired afterwards.
    let import = "dblock run --key import --once -- echo imported";
    host.call(import).run().code(0);
    let (trial, _) = copy.trim_end().rsplit_once('\n').expect("several commands");
    let trial = host.call(&format!("{trial} dblock retire import"));
    trial.env("PGPASSWORD", PASSWORD).run().code(0);

    let mut service = host.call(SERVICE).start();
    service.job();
    host.call(block).run().code(0);
    service.signal(Signal::SIGTERM);
    service.wait();
    host.call(wait_for_jobs).run().code(0);

    let waiter = host.call(invoices).start();
    wait::until("the host to wait", || {
        let status = host.call("dblock status invoices").run();
        let has_waiter = status.text().contains("\n  waiting ");
        wait::check(has_waiter, status.text().to_owned())
    });
    host.call(copy).env("PGPASSWORD", PASSWORD).run().code(0);
    let mut service = on_new(SERVICE).start();
    on_new(unblock).run().code(0);
    service.job();
    service.signal(Signal::SIGTERM);
    service.wait();
    on_new(import).run().code(0).stdout("imported\n");
    for entry in [invoices, invoices, &report] {
        on_new(entry).run().code(0);
    }

    // A host that has kept the old URL.
    for command in [unblock, invoices, "dblock doctor"] {
        let output = host.call(command).run().code(78);
        let said = format!("{}{}", output.text(), output.stderr_text());
        assert!(said.contains("the URL is still current"), "{said}");
    }
    // It may have given up by now. Until it is reaped, its pid stays its own.
    waiter.signal(Signal::SIGTERM);
    waiter.wait();
    assert_eq!(host.calls(), "report.sh \ninvoices.sh \n");
}

#[test]
fn the_old_account_is_not_locked_after_a_step_that_has_failed() {
    let steps = recipe_in(OPERATING, "Move to another database");
    for (copy, steps_before_lock) in [(steps[2], 3), (steps[3], 2)] {
        for failing_step in 1..=steps_before_lock {
            let host = Host::new(&[]);
            let client = format!("[ $(wc -l <\"$CALLS\") -ne {failing_step} ]");
            for name in ["mysqldump", "mysql", "pg_dump", "psql"] {
                host.program(name, &client);
            }

            host.call(copy).run().code(1);
            assert_eq!(host.calls().lines().count(), failing_step, "{copy}");
        }
    }
}

/// Returns the last command of "Stop using dblock" for this client.
fn command_that_drops_the_database(client: &str) -> &'static str {
    let mut commands = recipe_in(OPERATING, "Stop using dblock")[1].lines();
    commands.find(|line| line.contains(client)).expect(client)
}

#[test]
fn the_database_and_its_account_can_be_dropped() {
    let server = Server::start();
    let mysql = client(Make::Mariadb, "mysql", &server);
    let set_up = format!("dblock init --print-sql --url mysql://jobs@db1/ops | {mysql}");
    let drop = command_that_drops_the_database("mysql").replace("sudo mysql", &mysql);
    let traces = || {
        let sql = "SELECT user FROM mysql.user WHERE user = 'jobs' \
                   UNION SELECT schema_name FROM information_schema.schemata WHERE schema_name = 'ops'";
        server.try_query(sql).expect("an answer").len()
    };

    Dblock::shell(&set_up).run().code(0);
    assert_eq!(traces(), 2);
    Dblock::shell(&drop).run().code(0);
    assert_eq!(traces(), 0);
}

#[test]
fn the_database_and_its_account_can_be_dropped_on_postgres() {
    let server = Postgres::start();
    let psql = format!(
        "{} --host {} --port {} --username {SUPERUSER}",
        Postgres::program("psql").display(),
        server.place().display(),
        server.port()
    );
    let set_up = format!("dblock init --print-sql --url postgres://jobs@db1/ops | {psql}");
    let drop = command_that_drops_the_database("psql").replace("sudo -u postgres psql", &psql);
    let traces = || {
        let sql = "SELECT rolname FROM pg_roles WHERE rolname = 'jobs' \
                   UNION SELECT datname FROM pg_database WHERE datname = 'ops'";
        server.query(sql).len()
    };

    Dblock::shell(&set_up).run().code(0);
    assert_eq!(traces(), 2);
    Dblock::shell(&drop).run().code(0);
    assert_eq!(traces(), 0);
}
