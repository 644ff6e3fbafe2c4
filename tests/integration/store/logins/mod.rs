//! Logging in to a server: TLS, certificates, authentication methods, and the messages when they
//! fail.
//!
//! [`expected`] gives the outcome of each combination. One test for each kind of server tries them
//! all, and compares the results with the table in `logins/`, which `BLESS=1` regenerates.

mod certificates;
mod clear_text;
mod phases;
mod proofs;
mod rotation;
mod sockets;
mod vendors;

use std::collections::BTreeMap;
use std::env;
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use nix::sys::signal::Signal;

use crate::support::certificates::{Authority, Certificate};
use crate::support::database::Database;
use crate::support::dblock::Dblock;
use crate::support::proxy::Proxy;
use crate::support::server::{Server, mariadb_plugin_flag};
use crate::support::store::TestStore;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, cleanup, outcome, turns, wait};

/// The certificate that the server presents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Shows {
    Right,
    NoName,
    OtherName,
    Expired,
    OtherAuthority,
    NoTls,
}

const SHOWS: [(Shows, &str); 6] = [
    (Shows::Right, "from the authority, for the host"),
    (Shows::NoName, "with the host in its CN only"),
    (Shows::OtherName, "for another host"),
    (Shows::Expired, "expired"),
    (Shows::OtherAuthority, "from another authority"),
    (Shows::NoTls, "none, the server has no TLS"),
];

/// The client's settings: the name of the mode, and whether it has a CA.
const MODES: [(Option<&str>, bool); 7] = [
    (None, false),
    (None, true),
    (Some("disabled"), false),
    (Some("preferred"), false),
    (Some("required"), false),
    (Some("verify-ca"), true),
    (Some("verify-identity"), true),
];

/// An account, and how dblock logs in to it.
pub(super) struct Login {
    name: &'static str,
    /// The part of `CREATE USER` that follows the account's name.
    account: &'static str,
    /// Whether the account requires TLS.
    wants_tls: bool,
    /// Whether it requires a client certificate, and whether dblock has one.
    certificate: Option<bool>,
    /// Whether the server's password cache is flushed first.
    is_cold: bool,
    /// Whether the server has cached the password.
    is_warm: bool,
    /// Whether dblock knows the server's public key.
    has_public_key: bool,
}

const PLAIN_LOGIN: Login = Login {
    name: "",
    account: "",
    wants_tls: false,
    certificate: None,
    is_cold: false,
    is_warm: false,
    has_public_key: false,
};

const SSL: Login = Login {
    name: "REQUIRE SSL",
    account: "IDENTIFIED BY '{password}' REQUIRE SSL",
    wants_tls: true,
    ..PLAIN_LOGIN
};

const X509: Login = Login {
    name: "REQUIRE X509, with ssl-cert",
    account: "IDENTIFIED BY '{password}' REQUIRE X509",
    wants_tls: true,
    certificate: Some(true),
    ..PLAIN_LOGIN
};

const X509_WITHOUT: Login = Login {
    name: "REQUIRE X509, without",
    certificate: Some(false),
    ..X509
};

pub(super) const MARIADB_LOGINS: [Login; 5] = [
    Login {
        name: "mysql_native_password",
        account: "IDENTIFIED VIA mysql_native_password USING PASSWORD('{password}')",
        ..PLAIN_LOGIN
    },
    Login {
        name: "ed25519",
        account: "IDENTIFIED VIA ed25519 USING PASSWORD('{password}')",
        ..PLAIN_LOGIN
    },
    SSL,
    X509,
    X509_WITHOUT,
];

const SHA2: &str = "IDENTIFIED WITH caching_sha2_password BY '{password}'";

const MYSQL_LOGINS: [Login; 6] = [
    Login {
        name: "caching_sha2_password, cold",
        account: SHA2,
        is_cold: true,
        ..PLAIN_LOGIN
    },
    Login {
        name: "warm",
        account: SHA2,
        is_warm: true,
        ..PLAIN_LOGIN
    },
    Login {
        name: "cold, with server-public-key-path",
        account: SHA2,
        is_cold: true,
        has_public_key: true,
        ..PLAIN_LOGIN
    },
    SSL,
    X509,
    X509_WITHOUT,
];

/// The outcome of a combination.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Outcome {
    /// The job ran, over a connection with TLS or without.
    Ran { encrypted: bool },
    /// The job did not run, with this message.
    Refused(String),
}

/// Returns the expected outcome of a combination: whether the job runs, and whether the connection
/// is encrypted.
fn expected(shows: Shows, mode: Option<&str>, authority: bool, login: &Login) -> Option<bool> {
    let mode = mode.unwrap_or(if authority {
        "verify-identity"
    } else {
        "preferred"
    });
    let encrypted = match (mode, shows) {
        ("disabled", _) | ("preferred", Shows::NoTls) => false,
        (_, Shows::NoTls) => return None,
        ("verify-ca", Shows::Expired | Shows::OtherAuthority) => return None,
        ("verify-identity", shows) if !matches!(shows, Shows::Right | Shows::NoName) => {
            return None;
        }
        _ => true,
    };
    // An impostor's key would reveal the password to it.
    let must_send = login.is_cold && !login.has_public_key && !encrypted;
    let satisfied = (encrypted || !login.wants_tls) && login.certificate != Some(false);
    let satisfied = satisfied && !must_send;
    satisfied.then_some(encrypted)
}

/// The lifetime of a certificate that is meant to expire.
const LIFE: Duration = Duration::from_secs(5);

/// A server whose certificate can be replaced, and its files.
struct Stage {
    server: Server,
    folder: tempfile::TempDir,
    authority: Authority,
    other: Authority,
    /// The statement that makes the server reload its certificate.
    reload: &'static str,
}

impl Stage {
    fn flags(folder: &Path) -> [String; 3] {
        let flag = |name, file: &str| format!("--ssl-{name}={}", folder.join(file).display());
        [
            flag("ca", "both.pem"),
            flag("cert", "server.pem"),
            flag("key", "server-key.pem"),
        ]
    }

    fn new(start: fn(&[&str]) -> Server, reload: &'static str) -> Self {
        let folder = cleanup::directory();
        let authority = Authority::new("the tests' authority");
        let other = Authority::new("another authority");
        authority.write(folder.path(), "ca.pem");
        // MySQL does not present a certificate whose CA it does not know.
        let both = format!("{}{}", authority.pem(), other.pem());
        fs::write(folder.path().join("both.pem"), both).expect("the file can be written");
        let server = authority.issue("server", &["localhost"]);
        server.write(folder.path(), "server");
        let client = authority.issue("client", &[]);
        client.write(folder.path(), "client");
        let flags = Self::flags(folder.path());
        Self {
            server: start(&flags.each_ref().map(String::as_str)),
            folder,
            authority,
            other,
            reload,
        }
    }

    fn mariadb() -> Self {
        Self::new(mariadb_with, "FLUSH SSL")
    }

    fn mysql() -> Self {
        Self::new(Server::start_mysql, "ALTER INSTANCE RELOAD TLS")
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Gives the server another certificate.
    fn show(&self, shows: Shows) {
        let certificate: Certificate = match shows {
            Shows::Right => self.authority.issue("server", &["localhost"]),
            Shows::NoName => self.authority.issue("localhost", &[]),
            Shows::OtherName => self.authority.issue("server", &["db.example"]),
            Shows::Expired => self.authority.issue_for(LIFE, "server", &["localhost"]),
            Shows::OtherAuthority => self.other.issue("server", &["localhost"]),
            Shows::NoTls => return,
        };
        certificate.write(self.folder.path(), "server");
        self.server.execute(self.reload);
        if shows == Shows::Expired {
            // Its times are whole seconds.
            thread::sleep(LIFE + Duration::from_secs(1));
        }
    }
}

/// Starts a MariaDB that supports all authentication methods.
pub(super) fn mariadb_with(flags: &[&str]) -> Server {
    let plugins = mariadb_plugin_flag();
    let own = [plugins.as_str(), "--plugin-load-add=auth_ed25519"];
    Server::start_with(&[&own, flags].concat())
}

/// Starts such a MariaDB that offers no TLS. From version 11.4 on, it would make a certificate for
/// itself.
pub(super) fn mariadb_without_tls() -> Server {
    mariadb_with(&["--skip-ssl"])
}

/// Makes an account that may use the tables of a database.
pub(super) fn account(server: &Server, database: &Database<'_>, name: &str, login: &Login) {
    let how = login.account.replace("{password}", PASSWORD);
    server.execute(&format!("CREATE USER {name}@'%' {how}"));
    let tables = database.name();
    server.execute(&format!(
        "GRANT SELECT, INSERT, UPDATE, DELETE ON {tables}.* TO {name}@'%'"
    ));
}

/// Tries every combination, checks the outcomes and returns the table.
fn table(stage: &Stage, without_tls: &Server, logins: &[Login]) -> String {
    let databases = [&stage.server, without_tls].map(Database::new);
    for database in &databases {
        for (number, login) in logins.iter().enumerate() {
            account(
                database.server(),
                database,
                &format!("login_{number}"),
                login,
            );
        }
    }
    let mut table = "| certificate | ssl-mode |".to_owned();
    for login in logins {
        write!(table, " {} |", login.name).expect("a String");
    }
    table.push_str("\n|---|---|");
    table.push_str(&"---|".repeat(logins.len()));
    table.push('\n');
    let mut notes: BTreeMap<String, usize> = BTreeMap::new();
    let mut lines = Vec::new();
    for (shows, described) in SHOWS {
        stage.show(shows);
        let database = &databases[usize::from(shows == Shows::NoTls)];
        for (mode, authority) in MODES {
            let shown = match (mode, authority) {
                (Some(mode), _) => mode,
                (None, true) => "(none, but ssl-ca)",
                (None, false) => "(none)",
            };
            write!(table, "| {described} | {shown} |").expect("a String");
            for (number, login) in logins.iter().enumerate() {
                let name = format!("login_{number}");
                let outcome = attempt(stage, database, &name, login, mode, authority);
                let wanted = expected(shows, mode, authority, login);
                let seen = match &outcome {
                    Outcome::Ran { encrypted } => Some(*encrypted),
                    Outcome::Refused(_) => None,
                };
                let facts = format!("{shows:?}, {mode:?}, {authority}, {}", login.name);
                assert_eq!(seen, wanted, "{facts}: {outcome:?}");
                let cell = match outcome {
                    Outcome::Ran { encrypted: true } => "TLS".to_owned(),
                    Outcome::Ran { encrypted: false } => "plain text".to_owned(),
                    Outcome::Refused(line) => {
                        let count = notes.len();
                        let note = *notes.entry(line.clone()).or_insert(count);
                        if note == count {
                            lines.push(line);
                        }
                        format!("no ({})", note + 1)
                    }
                };
                write!(table, " {cell} |").expect("a String");
            }
            table.push('\n');
        }
    }
    table.push('\n');
    for (number, line) in lines.iter().enumerate() {
        writeln!(table, "{}. `{line}`", number + 1).expect("a String");
    }
    table
}

fn attempt(
    stage: &Stage,
    database: &Database<'_>,
    name: &str,
    login: &Login,
    mode: Option<&str>,
    authority: bool,
) -> Outcome {
    let server = database.server();
    if login.is_cold {
        server.execute("FLUSH PRIVILEGES");
    }
    if login.is_warm {
        // The password may be sent over a socket.
        let socket = server.socket();
        let url = format!(
            "mysql://{name}@/{}?socket={}",
            database.name(),
            socket.display()
        );
        let status = Dblock::unconfigured().env("DBLOCK_URL", url).arg("status");
        status.env(PASSWORD_VARIABLE, PASSWORD).run().code(0);
    }
    let port = server.port();
    // Distrust it like a server on another host.
    let url = format!(
        "mysql://{name}@localhost:{port}/{}?get-server-public-key=0",
        database.name()
    );
    let mut run = Dblock::unconfigured()
        .env("DBLOCK_URL", url)
        .env(PASSWORD_VARIABLE, PASSWORD)
        .args(["run", "--verbose", "--key", "k"]);
    if let Some(mode) = mode {
        run = run.args(["--ssl-mode", mode]);
    }
    if authority {
        run = run.arg("--ssl-ca").arg(stage.file("ca.pem"));
    }
    if login.certificate == Some(true) {
        run = run.arg("--ssl-cert").arg(stage.file("client.pem"));
        run = run.arg("--ssl-key").arg(stage.file("client-key.pem"));
    }
    if login.has_public_key {
        let key = server.data().join("public_key.pem");
        run = run.arg("--server-public-key-path").arg(key);
    }
    let output = run.args(["--", "true"]).run();
    let printed = output.stderr_text().to_owned();
    match outcome::status(&output) {
        0 => Outcome::Ran {
            encrypted: printed.contains(" with TLS in "),
        },
        // Whatever needs a person to fix it is a configuration error.
        status => {
            assert_eq!(status, 78, "{printed}");
            let line = printed.lines().last().unwrap_or_default();
            let line = line.replace(&port.to_string(), "3306");
            Outcome::Refused(line.replace(name, "USER"))
        }
    }
}

/// Compares a snapshot with the results.
fn check_snapshot(name: &str, table: &str) {
    let name = format!("tests/integration/store/logins/{name}.txt");
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(&name);
    if env::var_os("BLESS").is_some() {
        fs::write(&path, table).expect("the snapshot can be written");
    }
    assert!(
        fs::read_to_string(&path).is_ok_and(|old| old == table),
        "{name} is not what was seen; BLESS=1 and this test write it anew:\n{table}"
    );
}

#[test]
fn every_way_into_mariadb() {
    let stage = Stage::mariadb();
    let table = table(&stage, &mariadb_without_tls(), &MARIADB_LOGINS);
    check_snapshot("mariadb", &table);
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn every_way_into_mysql() {
    let stage = Stage::mysql();
    let without_tls = Server::start_mysql(&["--tls-version="]);
    let table = table(&stage, &without_tls, &MYSQL_LOGINS);
    check_snapshot("mysql", &table);
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn a_restart_of_mysql_without_tls_is_harmless_or_announced() {
    let server = Server::start_mysql(&["--tls-version="]);
    let store = TestStore::on(&server);
    let url = store.url().replace("&get-server-public-key=1", "");
    let config = store.file("config.toml");
    for (setting, warns, status) in [
        ("", false, 0),
        ("get-server-public-key = true", false, 0),
        ("get-server-public-key = false", true, 78),
    ] {
        std::fs::write(&config, setting).expect("a file");
        let call = |command| {
            store
                .dblock()
                .args([command, "--url", &url, "--config"])
                .arg(&config)
                .run()
        };
        store.dblock().arg("status").run().code(0);
        let doctor = call("doctor");
        assert_eq!(
            doctor.text().contains("password cached"),
            warns,
            "{doctor:?}"
        );
        server.execute("FLUSH PRIVILEGES");
        call("status").code(status);
    }
}

/// A reconnect works like the first connection, even if the server's password cache was flushed
/// meanwhile.
#[track_caller]
fn reconnects_after_the_server_forgot(stage: &Stage, login: &Login, mode: &str) {
    let database = Database::new(&stage.server);
    account(&stage.server, &database, "forgotten", login);
    let proxy = Proxy::start(stage.server.port());
    let store = TestStore::embedded();
    let gate = store.gate();
    let name = database.name();
    let url = format!(
        "mysql://forgotten@127.0.0.1:{}/{name}?ssl-mode={mode}&get-server-public-key=1",
        proxy.port()
    );
    let call = |words: &[&str]| {
        Dblock::unconfigured()
            .env("DBLOCK_URL", &url)
            .env(PASSWORD_VARIABLE, PASSWORD)
            .args(words)
    };
    // The cache is usually warm.
    call(&["status"]).run().code(0);
    let mut run = call(&["run", "--verbose", "--key", "k", "--ttl", "3s"])
        .job(&format!("echo up; {}", gate.wait()))
        .start();
    run.lines(1);
    stage.server.execute("FLUSH PRIVILEGES");
    proxy.cut();
    let renewed = || {
        let rows = database.query("SELECT renewals FROM dblock_lock");
        rows[0][0].parse::<u32>().expect("a number")
    };
    let before = renewed();
    wait::until("two renewals", || {
        wait::check(renewed() >= before + 2, "not yet".to_owned())
    });
    gate.open();
    let output = run.wait().code(0);
    let connections = output.stderr_text().matches("connected to ").count();
    assert_eq!(connections, 2, "{}", output.stderr_text());
    stage.server.execute("DROP USER forgotten@'%'");
}

#[test]
fn a_reconnect_to_mariadb_works_as_the_first_connection_did() {
    let stage = Stage::mariadb();
    for mode in ["disabled", "required"] {
        reconnects_after_the_server_forgot(&stage, &MARIADB_LOGINS[0], mode);
    }
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn a_reconnect_to_mysql_works_as_the_first_connection_did() {
    let stage = Stage::mysql();
    for mode in ["disabled", "required"] {
        reconnects_after_the_server_forgot(&stage, &MYSQL_LOGINS[0], mode);
    }
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn unknown_login_plugin_is_named_on_mysql() {
    let server = Server::start_mysql(&[]);
    let database = Database::new(&server);
    let login = Login {
        account: "IDENTIFIED WITH sha256_password BY '{password}'",
        ..PLAIN_LOGIN
    };
    account(&server, &database, "old", &login);
    let url = format!(
        "mysql://old@127.0.0.1:{}/{}",
        server.port(),
        database.name()
    );
    Dblock::unconfigured()
        .env("DBLOCK_URL", url)
        .env(PASSWORD_VARIABLE, PASSWORD)
        .arg("status")
        .run()
        .code(78)
        .one_line(&["'sha256_password'", "caching_sha2_password"]);
}

#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn a_socket_needs_no_tls_to_log_in_to_mysql() {
    let server = Server::start_mysql(&[]);
    let database = Database::new(&server);
    account(&server, &database, "local", &MYSQL_LOGINS[0]);
    server.execute("FLUSH PRIVILEGES");
    through_the_socket(&server, &database, "local");
}

#[test]
fn a_socket_leads_to_the_server() {
    let database = Database::new(Server::shared());
    through_the_socket(database.server(), &database, database.user());
}

/// `mysql:///db?socket=PATH` means the socket, and so does `localhost` if the socket's path is
/// known.
fn through_the_socket(server: &Server, database: &Database<'_>, user: &str) {
    let socket = server.socket();
    let socket = socket.to_str().expect("UTF-8");
    let name = database.name();
    let call = |url: String| {
        Dblock::unconfigured()
            .env("DBLOCK_URL", url)
            .env(PASSWORD_VARIABLE, PASSWORD)
            .args([
                "run",
                "--no-defaults",
                "--verbose",
                "--key",
                "k",
                "--",
                "true",
            ])
    };
    let connected = format!("connected to {socket} in ");
    let by_url = format!("mysql://{user}@/{name}?socket={socket}");
    call(by_url).run().code(0).says(&[&connected]);
    let local = format!("mysql://{user}@localhost/{name}");
    let known = call(local).env("MYSQL_UNIX_PORT", socket);
    known.run().code(0).says(&[&connected]);
    // An IP address never means the socket.
    let port = server.port();
    let by_address = format!("mysql://{user}@127.0.0.1:{port}/{name}?ssl-mode=disabled");
    let by_address = call(by_address).env("MYSQL_UNIX_PORT", socket);
    let tcp = format!("connected to 127.0.0.1:{port} in ");
    by_address.run().code(0).says(&[&tcp]);
}

#[test]
fn invalid_tls_files_are_named() {
    let stage = Stage::mariadb();
    let database = Database::new(&stage.server);
    let url = format!(
        "mysql://{}@localhost:{}/{}",
        database.user(),
        stage.server.port(),
        database.name()
    );
    let nonsense = stage.file("nonsense");
    fs::write(
        &nonsense,
        "-----BEGIN PUBLIC KEY-----\nx\n-----END PUBLIC KEY-----\n",
    )
    .expect("a file");
    let nonsense = nonsense.to_str().expect("UTF-8");
    let right = stage.file("client.pem");
    let right = right.to_str().expect("UTF-8");
    for (options, words) in [
        (
            &["--ssl-ca", "/no/such/ca"][..],
            &["ssl-ca (--ssl-ca)", "/no/such/ca"][..],
        ),
        (&["--ssl-ca", nonsense], &["ssl-ca"]),
        (&["--ssl-cert", right, "--ssl-key", nonsense], &["ssl-key"]),
        (&["--ssl-cert", "/"], &["ssl-cert (--ssl-cert)"]),
        (
            &["--server-public-key-path", nonsense],
            &["server-public-key-path"],
        ),
        (&["--ssl-mode", "verify-ca"], &["ssl-ca"]),
    ] {
        Dblock::unconfigured()
            .env("DBLOCK_URL", &url)
            .env(PASSWORD_VARIABLE, PASSWORD)
            .arg("status")
            .args(options)
            .run()
            .code(78)
            .one_line(words);
    }
}

/// The connection that cancels another goes to the same server, with the same requirements.
#[test]
fn a_signal_ends_a_wait_over_tls() {
    let stage = Stage::mariadb();
    let database = Database::new(&stage.server);
    let url = format!(
        "mysql://{}@localhost:{}/{}",
        database.user(),
        stage.server.port(),
        database.name()
    );
    let call = |words: &[&str]| {
        Dblock::unconfigured()
            .env("DBLOCK_URL", &url)
            .env(PASSWORD_VARIABLE, PASSWORD)
            .args(words)
            .arg("--ssl-ca")
            .arg(stage.file("ca.pem"))
    };
    let store = TestStore::embedded();
    let gate = store.gate();
    let mut holding = call(&["run", "--key", "k"])
        .job(&format!("echo up; {}", gate.wait()))
        .start();
    holding.lines(1);
    let waiting = call(&["run", "--key", "k", "--wait"])
        .args(["--", "true"])
        .start();
    wait::until("a waiter to sleep in the queue", || {
        let sleeping = "SELECT COUNT(*) FROM information_schema.processlist \
                        WHERE db = DATABASE() AND state = 'User lock'";
        match database.query(sleeping)[0][0].as_str() {
            "1" => Ok(()),
            other => Err(other.to_owned()),
        }
    });
    waiting.signal(Signal::SIGTERM);
    waiting.wait().signal(Signal::SIGTERM).quiet();
    wait::until("the waiter's row to go", || {
        let rows = database.query("SELECT COUNT(*) FROM dblock_waiter");
        match rows[0][0].as_str() {
            "0" => Ok(()),
            other => Err(other.to_owned()),
        }
    });
    gate.open();
    holding.wait().code(0).quiet();
}

/// This is a configuration error, so dblock must not wait.
#[test]
fn locked_account_is_78() {
    let database = Database::new(Server::alone());
    let server = database.server();
    for (number, change) in ["PASSWORD EXPIRE", "ACCOUNT LOCK"].into_iter().enumerate() {
        let name = format!("{}_shut_{number}", database.user());
        account(server, &database, &name, &SHUT);
        server.execute(&format!("ALTER USER {name}@'%' {change}"));
        Dblock::unconfigured()
            .env("DBLOCK_URL", database.url().replace(database.user(), &name))
            .env(PASSWORD_VARIABLE, PASSWORD)
            .args(["run", "--key", "k", "--wait", "--", "true"])
            .run()
            .code(78);
        server.execute(&format!("DROP USER {name}@'%'"));
    }
}

const SHUT: Login = Login {
    account: "IDENTIFIED BY '{password}'",
    ..PLAIN_LOGIN
};

/// `tests/platforms/server mariadb/unstable` runs it.
#[test]
#[ignore = "needs MariaDB 11.6 or newer; run tests/matrix versions"]
fn an_account_with_parsec_logs_in() {
    let server = Server::start_with(&["--plugin-load-add=auth_parsec", "--skip-ssl"]);
    let database = Database::new(&server);
    let login = Login {
        name: "parsec",
        account: "IDENTIFIED VIA parsec USING PASSWORD('{password}')",
        ..PLAIN_LOGIN
    };
    account(&server, &database, "with_parsec", &login);

    let url = database.url().replace(database.user(), "with_parsec");
    let run = || turns::run(&url, &[]).job("true");
    run().run().code(0).quiet();
    run().env("DBLOCK_PASSWORD", "wrong").run().code(78);
}
