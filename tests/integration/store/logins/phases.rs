//! A password that changes on the server first, and in its file only after a refused login. Each
//! kind of caller meets that in each phase of its lease.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;
use std::{env, fs, thread};

use dblock::client::{Client, Ended};

use crate::support::database::Database;
use crate::support::dblock::Dblock;
use crate::support::postgres::{self, Postgres};
use crate::support::proxy::Proxy;
use crate::support::redis::Redis;
use crate::support::server::Server;
use crate::support::{PASSWORD, cleanup, turns, wait};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Phase {
    Waiting,
    /// The key is granted on a connection from before the change.
    Granted,
    Running,
    Releasing,
}

#[derive(Clone, Copy, Debug)]
enum Caller {
    Run,
    Once,
    WhilePid,
    Library,
}

/// Makes the test program hold the key through the library. Only a process of its own can have a
/// password file in its environment.
const AS_LIBRARY: &str = "TEST_AS_LIBRARY";

const JOB: &str = "touch held; until [ -e gate ]; do sleep 0.05; done";

impl Caller {
    /// Returns a process that waits for the key, creates `held`, and releases once `gate` exists.
    fn call(self) -> Dblock {
        let options = ["-k", "k", "--ttl", "24s", "--wait", "2m"];
        let run = || Dblock::unconfigured().arg("run").args(options);
        match self {
            Self::Run => run().job(JOB),
            Self::Once => run().arg("--once").job(JOB),
            Self::WhilePid => Dblock::shell(&format!(
                "set -e; dblock acquire {} --while-pid $$; {JOB}",
                options.join(" ")
            )),
            Self::Library => Dblock::program(env::current_exe().expect("this program"))
                .args(["--exact", "--nocapture", "store::logins::phases::on_redis"])
                .env(AS_LIBRARY, "1"),
        }
    }
}

fn hold_through_the_library() {
    let client = Client::configured().expect("a store");
    let lock = client.lock("k").expect("a key");
    let lock = lock
        .ttl(Duration::from_secs(24))
        .wait_for(Duration::from_secs(120));
    let lease = lock.acquire().expect("an answer").held().expect("the lock");
    fs::write("held", "").expect("a file");
    wait::within(wait::LIMIT * 6, "the gate", || {
        wait::check(Path::new("gate").exists(), String::new())
    });
    assert!(matches!(lease.release(), Ok(Ended::Released)));
}

/// `url` makes a URL for a port, and `change` gives its account a new password.
fn outlasts_a_rotation(
    (caller, phase): (Caller, Phase),
    port: u16,
    url: impl Fn(u16) -> String,
    change: impl Fn(&str),
) {
    let (folder, proxy) = (cleanup::directory(), Proxy::start(port));
    let file = |name| folder.path().join(name);
    fs::write(file("password"), PASSWORD).expect("a file");
    fs::set_permissions(file("password"), fs::Permissions::from_mode(0o600)).expect("a mode");
    let new = format!("{PASSWORD}-new");
    let operator = |password: &str, line: &str| {
        let call = turns::dblock(&url(port)).env("DBLOCK_PASSWORD", password);
        call.args(line.split(' ')).run()
    };
    let row = |password: &str| operator(password, "status --json k").json()[0].clone();

    let waits = matches!(phase, Phase::Waiting | Phase::Granted);
    if waits {
        operator(PASSWORD, "block k").code(0);
    }
    let call = caller.call().cwd(folder.path());
    let call = call.env("DBLOCK_URL", url(proxy.port()));
    let running = call.env("DBLOCK_PASSWORD_FILE", file("password")).start();
    let until = |what: &str, holds: &dyn Fn() -> bool| {
        let what = format!("{what} ({caller:?}, {phase:?})");
        wait::until(&what, || {
            // Sixteen cases ask at the same time, each time with a new process.
            thread::sleep(Duration::from_millis(200));
            wait::check(holds(), running.facts())
        });
    };
    let until_held = || until("the grant", &|| file("held").exists());
    if waits {
        until("the waiter", &|| row(PASSWORD)["waiters"][0].is_object());
    } else {
        until_held();
    }

    change(&new);
    let mut connections = proxy.connections();
    if phase == Phase::Granted {
        operator(&new, "unblock k").code(0);
        until_held();
        connections = proxy.connections();
    }
    proxy.cut();
    if phase == Phase::Releasing {
        fs::write(file("gate"), "").expect("a file");
    }
    // The file is read before the connection is made.
    until("a refused login", &|| proxy.connections() > connections);
    let renewals = row(&new)["renewals"].as_u64();
    fs::write(file("password"), &new).expect("a file");

    match phase {
        Phase::Waiting => drop(operator(&new, "unblock k").code(0)),
        Phase::Granted | Phase::Running => {
            until("a renewal", &|| row(&new)["renewals"].as_u64() > renewals);
        }
        Phase::Releasing => {}
    }
    until_held();
    fs::write(file("gate"), "").expect("a file");
    until("the release", &|| row(&new)["state"] != "held");
    let output = running.wait().code(0);
    let printed = output.stderr_text();
    assert!(
        !printed.contains("released") && !printed.contains("lost"),
        "{output:?}"
    );
}

/// Runs `case` with each caller in each phase, and with a number of its own.
fn in_all_cases(case: impl Fn((Caller, Phase), usize) + Sync) {
    let phases = [
        Phase::Waiting,
        Phase::Granted,
        Phase::Running,
        Phase::Releasing,
    ];
    let callers = [Caller::Run, Caller::Once, Caller::WhilePid, Caller::Library];
    let cases = callers.map(|caller| phases.map(|phase| (caller, phase)));
    thread::scope(|scope| {
        for (number, one) in cases.into_iter().flatten().enumerate() {
            let case = &case;
            scope.spawn(move || case(one, number));
        }
    });
}

#[test]
fn on_mariadb() {
    let server = Server::start();
    in_all_cases(|case, _| {
        let database = Database::new(&server);
        let user = database.user();
        let change =
            |new: &str| server.execute(&format!("ALTER USER {user}@'%' IDENTIFIED BY '{new}'"));
        outlasts_a_rotation(case, server.port(), |port| database.url_at(port), change);
    });
}

#[test]
fn on_postgres() {
    let server = Postgres::start();
    in_all_cases(|case, _| {
        let database = postgres::Database::new(&server);
        let user = database.user();
        let change = |new: &str| drop(server.query(&format!("ALTER ROLE {user} PASSWORD '{new}'")));
        outlasts_a_rotation(case, server.port(), |port| database.url_at(port), change);
    });
}

#[test]
fn on_redis() {
    if env::var_os(AS_LIBRARY).is_some() {
        return hold_through_the_library();
    }
    let server = Redis::start(&[]);
    in_all_cases(|case, number| {
        let change = |new: &str| {
            server.ask::<()>(&format!(
                "ACL SETUSER u{number} on resetpass >{new} ~* &* +@all"
            ));
        };
        change(PASSWORD);
        let url = |port| format!("redis://u{number}@127.0.0.1:{port}/{number}?settle=0s");
        outlasts_a_rotation(case, server.port(), url, change);
    });
}
