//! Logins, each compared with that of psql.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use crate::support::certificates::{Authority, Certificate};
use crate::support::dblock::{Dblock, Output};
use crate::support::outcome::status;
use crate::support::postgres::{Database, Mode, Pool, Postgres};
use crate::support::skip::skipped;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, wait};

type Variables<'a> = &'a [(&'a str, &'a str)];

const KNOWN: Variables<'static> = &[("PGPASSWORD", PASSWORD)];

fn with(call: Dblock, variables: Variables<'_>) -> Dblock {
    variables
        .iter()
        .fold(call, |call, (name, value)| call.env(name, value))
}

fn dblock(url: &str, variables: Variables<'_>) -> Dblock {
    with(Dblock::unconfigured().env("DBLOCK_URL", url), variables)
}

fn run(url: &str, variables: Variables<'_>) -> Output {
    dblock(url, variables)
        .args(["run", "--key", "k", "--", "true"])
        .run()
}

/// Runs a job, and fails unless psql agrees on whether the login works.
#[track_caller]
fn as_psql(url: &str, variables: Variables<'_>) -> Output {
    let psql = with(Dblock::program(Postgres::program("psql")), variables);
    let (theirs, ours) = (
        psql.args(["-Xwc", "SELECT", url]).run(),
        run(url, variables),
    );
    let agree = (status(&theirs) == 0) == (status(&ours) == 0);
    assert!(agree, "{url}: {} / {}", theirs.stderr, ours.stderr);
    ours
}

fn write(path: &Path, text: &str, mode: u32) {
    fs::write(path, text).expect("a file");
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).expect("a mode");
}

fn text(path: &Path) -> &str {
    path.to_str().expect("UTF-8")
}

#[test]
fn each_sslmode_checks_what_it_does_for_psql() {
    let server = Postgres::start();
    let database = Database::new(&server);
    let url = |query: &str| format!("{}?{query}", database.url());
    as_psql(&url("sslmode=require"), KNOWN)
        .code(78)
        .one_line(&["offers no TLS"]);
    as_psql(&url("channel_binding=require"), KNOWN)
        .code(78)
        .one_line(&["channel binding"]);

    let (own, other) = (Authority::new("own"), Authority::new("other"));
    own.write(server.place(), "own");
    other.write(server.place(), "other");
    server.set_certificate(&own.issue("db", &["localhost"]));
    server.set_hba("hostssl all all 127.0.0.1/32 scram-sha-256");
    let place = text(server.place());
    for (mode, refusal) in [
        ("disable", Some("pg_hba.conf")),
        ("allow", None),
        ("prefer&channel_binding=disable", None),
        ("require&channel_binding=require", None),
        ("require&sslrootcert=~/own", None),
        ("require&sslrootcert=~/other", Some("unknown authority")),
        ("verify-ca", Some("needs a CA certificate")),
        ("verify-ca&sslrootcert=~/own", None),
        ("verify-full&sslrootcert=~/own", Some("is for localhost")),
        ("verify-full&sslrootcert=~/own&host=localhost", None),
        ("verify-full&sslrootcert=system", Some("unknown authority")),
    ] {
        let output = as_psql(&url(&format!("sslmode={mode}").replace('~', place)), KNOWN);
        match refusal {
            Some(words) => output.code(78).one_line(&[words]),
            None => output.code(0).quiet(),
        };
    }

    let lax = [KNOWN[0], ("PGSSLMODE", "prefer")];
    run(&url(&format!("sslrootcert={place}/other")), &lax)
        .code(78)
        .one_line(&["unknown authority"]);

    let usual = server.place().join(".postgresql");
    fs::create_dir(&usual).expect("a folder");
    other.write(&usual, "root.crt");
    let variables = [KNOWN[0], ("HOME", place), ("PGSSLMODE", "require")];
    as_psql(&database.url(), &variables)
        .code(78)
        .one_line(&["unknown authority"]);

    server.set_hba("hostnossl all all 127.0.0.1/32 scram-sha-256");
    as_psql(&database.url(), KNOWN).code(0);
    as_psql(&url("sslmode=require"), KNOWN).code(78);
}

#[test]
fn a_login_is_bound_to_each_certificate_that_names_a_hash() {
    let server = Postgres::start();
    let database = Database::new(&server);
    // By hand, because OpenSSL 3.0 cannot read the PKCS #8 version 2 of a generated key.
    let ed25519 = [
        &b"\x30\x2e\x02\x01\0\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20"[..],
        &[7; 32],
    ];
    for (key, code) in [
        (
            rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384),
            0,
        ),
        (rcgen::KeyPair::try_from(ed25519.concat()), 78),
    ] {
        let key = key.expect("a key");
        let signed = rcgen::CertificateParams::default().self_signed(&key);
        let (chain, key) = (signed.expect("a certificate").pem(), key.serialize_pem());
        server.set_certificate(&Certificate { chain, key });
        let url = format!("{}?sslmode=require", database.url());
        // psql fails here with Ed25519.
        run(&url, KNOWN).code(0).quiet();
        as_psql(&url, &[KNOWN[0], ("PGCHANNELBINDING", "require")]).code(code);
    }
}

#[test]
fn md5_plain_passwords_and_client_certificates_work() {
    let server = Postgres::start();
    let database = Database::new(&server);
    let (url, user, authority) = (database.url(), database.user(), Authority::new("own"));
    authority.write(server.place(), "ca");
    server.set("ssl_ca_file", text(&server.place().join("ca")));
    server.set_certificate(&authority.issue("db", &["localhost"]));
    server.query(&format!(
        "SET password_encryption=md5; ALTER ROLE {user} PASSWORD '{PASSWORD}'"
    ));
    for method in ["md5", "password"] {
        server.set_hba(&format!("host all all 127.0.0.1/32 {method}"));
        as_psql(&url, KNOWN).code(0).quiet();
        as_psql(&format!("{url}?channel_binding=require"), KNOWN).code(78);
    }

    server.set_hba("hostssl all all 127.0.0.1/32 cert\nhost all all 127.0.0.1/32 password");
    as_psql(&url, &[]).code(78).one_line(&["sslcert"]);
    let (client, usual) = (
        authority.issue(user, &[]),
        server.place().join(".postgresql"),
    );
    fs::create_dir(&usual).expect("a folder");
    write(&usual.join("postgresql.crt"), &client.chain, 0o600);
    write(&usual.join("postgresql.key"), &client.key, 0o600);
    as_psql(&url, &[("HOME", text(server.place()))])
        .code(0)
        .quiet();
}

#[test]
fn peer_authentication_needs_only_the_database() {
    let server = Postgres::start();
    let database = Database::new(&server);
    let me = nix::unistd::User::from_uid(nix::unistd::geteuid());
    let me = me.expect("users").expect("a name").name;
    let (name, place, port) = (database.name(), text(server.place()), server.port());
    server.set_hba("local all all peer");
    let url = format!("postgres:///{name}?host={place}&port={port}");
    as_psql(&url, &[]).code(78).one_line(&[&me, "--print-sql"]);
    server.query(&format!(
        "CREATE ROLE \"{me}\" LOGIN IN ROLE {}",
        database.user()
    ));
    as_psql(&url, &[("PGSSLMODE", "verify-full")])
        .code(0)
        .quiet();
    as_psql(&url, &[("PGUSER", "admin")])
        .code(78)
        .one_line(&["as that user"]);
    as_psql(
        &format!("postgresql://{}:{port}/{name}", place.replace('/', "%2F")),
        &[],
    )
    .code(0);

    let isolated = || Dblock::program("unshare").args(["--mount", "--net", "sh", "-ec"]);
    if status(&isolated().arg("true").run()) != 0 {
        return skipped("no namespaces");
    }
    let script = "mount -t tmpfs none /var/run; mkdir /var/run/postgresql
        ln -s \"$0\" /var/run/postgresql/.s.PGSQL.5432
        exec dblock run --url postgres:///$1 --key k -- true";
    let socket = format!("{place}/.s.PGSQL.{port}");
    isolated()
        .args([script, &socket, name])
        .run()
        .code(0)
        .quiet();
}

#[test]
fn the_password_file_is_matched_for_each_host() {
    let database = Database::new(Postgres::shared());
    let (name, user, port) = (database.name(), database.user(), database.server().port());
    let home = tempfile::tempdir().expect("a folder");
    let (file, home) = (home.path().join(".pgpass"), ("HOME", text(home.path())));
    let other = Postgres::start();
    other.stop();
    let url = database.url_over(&[other.port(), port]);
    let lines = format!(
        "# a comment\n*:{}:*:*:wrong\n\\*:*:*:*:wrong\n*:*:other:*:wrong\n*:*:*:other:wrong\n\
         127.0.0.1:{port}:{name}:{user}:\\{PASSWORD}:ignored\r\n*:*:*:*:wrong\n",
        other.port()
    );
    write(&file, &lines, 0o600);
    as_psql(&url, &[home]).code(0).quiet();
    as_psql(&url, &[("PGPASSFILE", text(&file))])
        .code(0)
        .quiet();
    as_psql(&url, &[home, ("PGPASSWORD", "wrong")])
        .code(78)
        .one_line(&["28P01"]);
    write(&file, &lines, 0o644);
    as_psql(&url, &[home])
        .code(78)
        .says(&["chmod 600", "requires a password"]);
}

#[test]
fn the_variables_of_psql_fill_gaps_and_reach_no_other_store() {
    let database = Database::new(Postgres::shared());
    let port = database.server().port().to_string();
    let variables = [
        ("PGHOST", "127.0.0.1"),
        ("PGPORT", &port),
        ("PGUSER", database.user()),
        ("PGDATABASE", database.name()),
        ("PGCONNECT_TIMEOUT", "17"),
        ("PGAPPNAME", "nightly"),
        KNOWN[0],
    ];
    let job = || {
        let run = dblock("postgres://", &variables).args(["run", "--key", "k"]);
        run.job("echo ${PGPASSWORD-none} $PGAPPNAME")
    };
    job().run().code(0).stdout("none nightly\n");
    let own = job()
        .env(PASSWORD_VARIABLE, PASSWORD)
        .env("PGPASSWORD", "job");
    own.run().code(0).stdout("job nightly\n");
    job()
        .env("PGSERVICE", "s")
        .run()
        .code(78)
        .one_line(&["PGSERVICE", "specify the host"]);

    let file = tempfile::NamedTempFile::new().expect("a file");
    write(file.path(), "url = 'postgres://'", 0o600);
    let shared = job()
        .env_remove("DBLOCK_URL")
        .env("DBLOCK_CONFIG", file.path());
    shared.run().code(0).one_line(&["PGHOST determines"]);

    for (url, count) in [
        ("postgres://", variables.len()),
        (
            "postgres://u:p@db.example/d?connect_timeout=9&application_name=a",
            0,
        ),
        // Neither the port nor the password of another host.
        ("postgres://localhost/d", 3),
        ("postgres://other@127.0.0.1/d", 2),
        ("mysql://db.example/d", 0),
        ("redis://db.example", 0),
    ] {
        let shown = dblock(url, &variables)
            .args(["config", "show", "--no-defaults"])
            .run()
            .code(0);
        let used = variables
            .iter()
            .filter(|(name, _)| shown.text().contains(name));
        assert_eq!(used.count(), count, "{}", shown.text());
    }
}

#[test]
fn a_refusal_says_what_to_do_even_through_a_pool() {
    for port in [
        Postgres::shared().port(),
        Pool::shared(Mode::Statement).port(),
    ] {
        let database = Database::without_tables(Postgres::shared());
        let url = database.url_at(port);
        as_psql(&url, &[("PGPASSWORD", "wrong")])
            .code(78)
            .one_line(&["check the user name and password"]);
        run(&url, KNOWN)
            .code(78)
            .one_line(&["does not exist", "dblock init"]);
        dblock(&url, KNOWN)
            .arg("status")
            .run()
            .code(78)
            .one_line(&["42P01", "dblock init"]);
        database.init();
        database.query(&format!(
            "REVOKE INSERT ON dblock.lock FROM {}",
            database.user()
        ));
        run(&url, KNOWN)
            .code(78)
            .one_line(&["42501", "--print-sql"]);
    }
    let database = Database::without_tables(Postgres::shared());
    let (url, name) = (format!("{}_latin", database.url()), database.name());
    as_psql(&url, KNOWN)
        .code(78)
        .one_line(&["3D000", "create the database"]);
    database.query(&format!(
        "CREATE DATABASE {name}_latin ENCODING 'LATIN1' TEMPLATE template0"
    ));
    run(&url, KNOWN).code(78).one_line(&["LATIN1", "UTF8"]);
}

#[test]
fn a_session_that_ended_while_idle_costs_no_call() {
    let database = Database::new(Postgres::shared());
    let url = format!("{}?password={PASSWORD}", database.url());
    let endpoint = dblock::internal::store::endpoint(&url, None).expect("a URL");
    let mut store = endpoint.open(dblock::internal::store::Limits::for_command(wait::LIMIT));
    store.holders(None).expect("a session");
    let ended = database.query(&format!(
        "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity \
         WHERE usename='{}' AND application_name='dblock'",
        database.user()
    ));
    assert_eq!(ended, [["t"]]);
    store.holders(None).expect("a new session");
}

#[test]
fn a_signal_cancels_a_blocked_statement_unless_a_pool_is_in_between() {
    let pool = Pool::start(Postgres::shared(), Mode::Transaction);
    for (port, cause) in [
        (Postgres::shared().port(), "user request"),
        (pool.port(), "lock timeout"),
    ] {
        let database = Database::new(Postgres::shared());
        let mut blocker = database.connect();
        blocker.query("BEGIN; LOCK dblock.lock");
        let call = dblock(&database.url_at(port), KNOWN);
        let running = call
            .args(["run", "--key", "k", "--ttl", "1h", "--wait", "--", "true"])
            .start();
        wait::until("a blocked statement", || {
            let waiting = "SELECT pid FROM pg_stat_activity \
                           WHERE datname=current_database() AND wait_event_type='Lock'";
            wait::check(!database.query(waiting).is_empty(), "none".to_owned())
        });
        running.signal(nix::sys::signal::Signal::SIGTERM);
        let line = format!(
            "@{} ERROR:  canceling statement due to {cause}",
            database.name()
        );
        wait::until(&line, || {
            wait::check(
                database.server().log().contains(&line),
                "not logged".to_owned(),
            )
        });
    }
}

#[test]
fn timing_accepts_the_same_input_as_libpq() {
    let server = Postgres::start();
    let database = Database::new(&server);
    let (url, user, name, port) = (
        database.url(),
        database.user(),
        database.name(),
        server.port(),
    );
    as_psql(&format!("{url}?target_session_attrs=any&sslsni=1"), KNOWN).code(0);
    let keywords = format!("host=127.0.0.1 port={port} dbname={name} user={user}");
    as_psql(&format!("{keywords} password='{PASSWORD}'"), &[]).code(0);
    for variable in ["PGSSLCERT", "PGSSLKEY", "PGSSLROOTCERT", "PGSSLCRL"] {
        as_psql(&url, &[KNOWN[0], (variable, "/no/such/file")])
            .code(0)
            .quiet();
    }
    let unknown = run(&format!("{url}?connect_timeout=9&read_timeout=9"), KNOWN);
    unknown.code(78).one_line(&["'read_timeout'"]);
    let doctor = dblock(&format!("{url}?schema=app"), KNOWN)
        .arg("doctor")
        .run();
    doctor.code(0).says(&["share the same locks"]);

    // Servers before version 16 cannot make such a verifier themselves.
    server.query(&format!("ALTER ROLE {user} PASSWORD '{SLOW_VERIFIER}'"));
    let patient = [KNOWN[0], ("PGCONNECT_TIMEOUT", "60")];
    as_psql(&url, &patient).code(0);
    server.set_hba("host all all 127.0.0.1/32 password");
    as_psql(&format!("{url}?sslmode=disable"), &patient).code(0);
}

/// The password of the tests, hashed 600 000 times.
const SLOW_VERIFIER: &str = "SCRAM-SHA-256$600000:c2FsdCBvZiB0aGUgdGVzdA==$\
    QP2SB3Ptrg+L3E8WPAAqBk/GGqW1TrmU4NZDiEYUDTU=:\
    9y4vgR5PN40FuvqAY80Lp5Ivhp52Yoe1WwSUX78e+G4=";

#[test]
fn no_stricter_setting_of_libpq_is_ignored() {
    let server = Postgres::start_with(&["ssl_max_protocol_version=TLSv1.2"]);
    let database = Database::new(&server);
    let with = |name, value| run(&database.url(), &[KNOWN[0], (name, value)]);
    with("PGREQUIRESSL", "1")
        .code(78)
        .one_line(&["offers no TLS"]);
    with("PGGSSENCMODE", "require")
        .code(78)
        .one_line(&["PGGSSENCMODE"]);
    for methods in ["scram-sha-256,md5", "!password"] {
        with("PGREQUIREAUTH", methods).code(0);
    }
    for methods in ["md5", "!md5,!scram-sha-256"] {
        with("PGREQUIREAUTH", methods)
            .code(78)
            .one_line(&["require_auth"]);
    }
    let socket = format!("{}?host={}", database.url(), text(server.place()));
    as_psql(&format!("{socket}&requirepeer=daemon"), KNOWN)
        .code(78)
        .one_line(&["requirepeer"]);

    server.set_certificate(&Authority::new("own").issue("db", &["localhost"]));
    let url = format!("{}?sslmode=require", database.url());
    as_psql(&format!("{url}&ssl_min_protocol_version=TLSv1.2"), KNOWN).code(0);
    as_psql(&url, &[KNOWN[0], ("PGSSLMINPROTOCOLVERSION", "TLSv1.3")]).code(78);
}
