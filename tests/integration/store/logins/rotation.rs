//! Passwords that change under a running job, and hosts that refuse a login.

use std::fs;
use std::path::Path;

use nix::sys::signal::Signal::SIGTERM;

use crate::support::database::Database;
use crate::support::dblock::Dblock;
use crate::support::etcd::{self, Etcd};
use crate::support::postgres::{self, Postgres};
use crate::support::process::Process;
use crate::support::proxy::Proxy;
use crate::support::redis::Redis;
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, cleanup, turns, wait};

/// Writes the password where dblock finds it, and returns a dblock that looks there.
type Source = fn(folder: &Path, password: &str) -> Dblock;

fn in_private_file(path: &Path, text: &str) {
    use std::os::unix::fs::PermissionsExt as _;
    let draft = path.with_extension("new");
    fs::write(&draft, text).expect("a file");
    fs::set_permissions(&draft, fs::Permissions::from_mode(0o600)).expect("a mode");
    fs::rename(draft, path).expect("a file");
}

const PASSWORD_FILE: Source = |folder, password| {
    in_private_file(&folder.join("secret"), password);
    Dblock::unconfigured().env("DBLOCK_PASSWORD_FILE", folder.join("secret"))
};

const COMMAND: Source = |folder, password| {
    in_private_file(&folder.join("secret"), password);
    let script = format!("cat {}/secret | tee /dev/stderr; echo", folder.display());
    in_private_file(
        &folder.join("c.toml"),
        &format!("password-command = '{script}'"),
    );
    Dblock::unconfigured().env("DBLOCK_CONFIG", folder.join("c.toml"))
};

const OPTION_FILE: Source = |folder, password| {
    in_private_file(
        &folder.join(".my.cnf"),
        &format!("[client]\npassword={password}"),
    );
    Dblock::unconfigured().env("HOME", folder)
};

const PGPASS: Source = |folder, password| {
    in_private_file(&folder.join(".pgpass"), &format!("*:*:*:*:{password}"));
    Dblock::unconfigured().env("HOME", folder)
};

/// `url` makes a URL for a port, and `change` replaces the server's old password with a new one.
fn outlives_three_rotations(
    port: u16,
    url: impl Fn(u16) -> String,
    change: impl Fn(&str, &str),
    sources: &[Source],
) {
    for source in sources {
        let (folder, proxy) = (cleanup::directory(), Proxy::start(port));
        let (folder, mut password) = (folder.path(), PASSWORD.to_owned());
        let job = format!(
            "echo $$; until [ -e {}/gate ]; do sleep 0.05; done",
            folder.display()
        );
        let run = source(folder, PASSWORD).env("DBLOCK_URL", url(proxy.port()));
        let mut holder = run.args(["run", "-k", "k", "-t", "6s"]).job(&job).start();
        holder.job();
        let reconnect = |password: &str| {
            let renewals = || {
                let status = turns::dblock(&url(port)).env("DBLOCK_PASSWORD", password);
                let rows = status.args(["status", "--json", "k"]).run().json();
                rows[0]["renewals"].as_u64()
            };
            let connections = proxy.connections();
            proxy.cut();
            let before = renewals();
            wait::until("a renewal on a new connection", || {
                wait::check(
                    proxy.connections() > connections && renewals() > before,
                    holder.facts(),
                )
            });
        };
        for round in 1..=3 {
            let new = format!("{PASSWORD}-{round}");
            source(folder, &new);
            // The file may change before the server does.
            if round == 1 {
                reconnect(&password);
            }
            change(&password, &new);
            reconnect(&new);
            password = new;
        }
        turns::let_go(holder, folder);
        change(&password, PASSWORD);
    }
}

/// Holds a lock with a URL whose first host refuses the login, and cuts its connection.
fn passes_over_a_refusing_host(refusing: u16, good: u16, url: impl Fn(&str) -> String) {
    let (folder, proxy) = (cleanup::directory(), Proxy::start(good));
    let alone = turns::dblock(&url(&format!("127.0.0.1:{refusing}")));
    alone.arg("status").run().code(78);
    let url = url(&format!("127.0.0.1:{refusing},127.0.0.1:{}", proxy.port()));
    let holder = turns::hold_with_ttl(&url, folder.path(), "12s");
    // A call that gets no answer makes dblock move on to the next host.
    let connections = proxy.connections();
    proxy.hold();
    wait::until("a return to the good host", || {
        wait::check(proxy.connections() > connections, holder.facts())
    });
    proxy.pass();
    turns::let_go(holder, folder.path());
}

#[test]
fn on_mariadb() {
    let (server, other) = (Server::start(), Server::alone());
    let database = Database::new(&server);
    let change = |_: &str, new: &str| {
        server.execute(&format!(
            "ALTER USER {}@'%' IDENTIFIED BY '{new}'",
            database.user()
        ));
    };
    let sources = [PASSWORD_FILE, COMMAND, OPTION_FILE];
    outlives_three_rotations(
        server.port(),
        |port| database.url_at(port),
        change,
        &sources,
    );
    passes_over_a_refusing_host(other.port(), server.port(), |hosts| database.url_of(hosts));
}

#[test]
fn on_mariadb_new_runs_work_throughout_a_rotation_with_two_passwords() {
    let (server, folder) = (Server::start(), cleanup::directory());
    let database = Database::new(&server);
    let run = |password| {
        let run = PASSWORD_FILE(folder.path(), password);
        let run = run.env("DBLOCK_URL", database.url_at(server.port()));
        run.args(["run", "-k", "k", "true"]).run()
    };
    let alter = |how: &str| server.execute(&format!("ALTER USER {}@'%' {how}", database.user()));
    alter(&format!(
        "IDENTIFIED VIA mysql_native_password USING PASSWORD('{PASSWORD}') \
         OR mysql_native_password USING PASSWORD('new')"
    ));
    run(PASSWORD).code(0);
    run("new").code(0);
    alter("IDENTIFIED BY 'new'");
    run("new").code(0);
    run(PASSWORD).code(78);
}

#[test]
fn on_postgres() {
    let (server, other) = (Postgres::start(), Postgres::shared());
    let database = postgres::Database::new(&server);
    let change = |_: &str, new: &str| {
        server.query(&format!("ALTER ROLE {} PASSWORD '{new}'", database.user()));
    };
    let sources = [PASSWORD_FILE, COMMAND, PGPASS];
    outlives_three_rotations(
        server.port(),
        |port| database.url_at(port),
        change,
        &sources,
    );
    passes_over_a_refusing_host(other.port(), server.port(), |hosts| database.url_of(hosts));
}

#[test]
fn on_redis() {
    let [server, other] = [(); 2].map(|()| Redis::start(&[]));
    let change = |_: &str, new: &str| {
        server.ask::<()>(&format!("ACL SETUSER jobs on resetpass >{new} ~* &* +@all"));
    };
    change("", PASSWORD);
    let url = |hosts: &str| format!("redis://jobs@{hosts}?settle=0s&replicas=0");
    let at = |port| url(&format!("127.0.0.1:{port}"));
    outlives_three_rotations(server.port(), at, change, &[PASSWORD_FILE, COMMAND]);
    passes_over_a_refusing_host(other.port(), server.port(), url);
}

#[test]
fn on_etcd() {
    let root = std::env::var(etcd::ROOT).unwrap_or_default();
    let control = |server: &Etcd, line: &str| {
        let etcdctl = format!(
            "{root}/usr/bin/etcdctl --endpoints 127.0.0.1:{}",
            server.port()
        );
        Dblock::shell(&line.replace("etcdctl", &etcdctl))
            .run()
            .code(0);
    };
    let [server, other] = [PASSWORD, "other"].map(|password| {
        let server = Etcd::start(&[]);
        let account = format!("etcdctl user add root:{password} && etcdctl role add root");
        control(
            &server,
            &format!("{account} && etcdctl user grant-role root root"),
        );
        control(&server, "etcdctl auth enable");
        server
    });
    let change = |old: &str, new: &str| {
        let passwd = format!("etcdctl --user root:{old} user passwd root --interactive=false");
        control(&server, &format!("echo {new} | {passwd}"));
    };
    let url = |hosts: &str| format!("etcd://root@{hosts}");
    let at = |port| url(&format!("127.0.0.1:{port}"));
    outlives_three_rotations(server.port(), at, change, &[PASSWORD_FILE, COMMAND]);
    passes_over_a_refusing_host(other.port(), server.port(), url);
}

#[test]
fn failing_password_command_is_named_and_its_output_is_not_shown_on_postgres() {
    let store = TestStore::postgres();
    let run = |script: &str| {
        let call = store.run("k").env_remove("DBLOCK_PASSWORD");
        let call = call.env("DBLOCK_PASSWORD_COMMAND", script);
        call.job("echo ${DBLOCK_PASSWORD_COMMAND-hidden}").run()
    };
    let leaks = format!("echo {PASSWORD}; echo {PASSWORD} >&2; exit 3");
    for (script, words) in [
        (&*leaks, "exit status: 3"),
        ("true", "no password"),
        ("yes", "64 KiB"),
    ] {
        run(script).code(78).one_line(&["password-command", words]);
    }

    let pid = store.file("pid");
    let started = || Process::of(fs::read_to_string(&pid).ok()?.trim().parse().ok()?);
    let hangs = format!("sleep 60 & echo $! >{}; wait", pid.display());
    run(&hangs)
        .code(69)
        .one_line(&["password-command", "--connect-timeout"]);
    wait::until("the command to be killed", || {
        wait::check(!started().is_some_and(Process::is_alive), hangs.clone())
    });

    // An agent that the command starts neither delays the login nor counts as part of the job.
    let agent = format!("sleep 60 & echo $! >{}; echo {PASSWORD}", pid.display());
    run(&agent).code(0).stdout("hidden\n").quiet();
    started().expect("the agent runs on").destroy();
}

#[test]
fn a_scheduled_start_outlasts_a_failing_password_command_but_not_a_wrong_password_on_postgres() {
    let store = TestStore::postgres();
    let run = |script: &str| {
        let call = store.run("k").env_remove("DBLOCK_PASSWORD");
        let call = call.env("DBLOCK_PASSWORD_COMMAND", script);
        call.args(["--every", "1d"]).job("echo ran").run()
    };
    run("echo wrong").code(78).took_at_most(wait::LIMIT);
    let asked = store.file("asked");
    let asked = asked.display();
    let fails_once = format!("[ -e {asked} ] || {{ touch {asked}; exit 255; }}; echo {PASSWORD}");
    run(&fails_once).code(0).quiet().stdout("ran\n");
}

#[test]
fn one_signal_ends_a_run_whose_release_is_refused() {
    let server = Server::start();
    let store = TestStore::on(&server);
    let (url, proxy) = store.proxy();
    let holder = store
        .run("k")
        .env("DBLOCK_URL", url)
        .args(["--ttl", "5m"])
        .hold("exec sleep 300");
    let user = store.database().user();
    server.execute(&format!("ALTER USER {user}@'%' IDENTIFIED BY 'other'"));
    proxy.cut();
    holder.signal(SIGTERM);
    // The wait is far shorter than the minute for which a release is retried otherwise.
    holder
        .wait()
        .signal(SIGTERM)
        .says(&["could not be released"]);
}

#[test]
fn password_from_a_pipe_is_read_once_on_postgres() {
    let store = TestStore::postgres();
    let (url, proxy) = store.proxy();
    let gate = store.gate();
    let line = format!(
        "(echo $DBLOCK_PASSWORD) | DBLOCK_PASSWORD= DBLOCK_PASSWORD_FILE=/dev/stdin \
         dblock run --url {url} -k k -t 6s -- sh -c \"{}\"",
        gate.wait()
    );
    let holder = store.shell(&line).start();
    store.wait_for_renewal("k");
    proxy.cut();
    store.wait_for_renewal("k");
    gate.open();
    holder.wait().code(0);
}
