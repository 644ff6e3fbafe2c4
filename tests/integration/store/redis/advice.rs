//! The advice for a Redis that is unsuitable for locks.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use super::{SETTLE, independent, replica_of, url};
use crate::support::redis::{Redis, quorum};
use crate::support::turns::{dblock, run};
use crate::support::{PASSWORD, PASSWORD_VARIABLE, cleanup};

#[test]
fn a_refusal_says_what_to_do() {
    let refused = |url: &str, words: &str| {
        run(url, &[]).job("true").run().code(78).one_line(&[words]);
        let doctor = dblock(url).arg("doctor").run().code(78);
        assert!(!doctor.text().contains("sql"), "{}", doctor.text());
    };
    let server = Redis::start(&[]);
    refused(&server.sentinel().url(1), "is a Sentinel");
    refused(&server.url(1000), "no database with the requested number");
    refused(&quorum(&[&server; 3], 0, "0s"), "same server");
    let () = server.ask(&format!("ACL SETUSER few on >{PASSWORD} ~* +@all -hset"));
    refused(&server.url(0).replace("//", "//few@"), "ACL SETUSER");
    let () = server.ask("ACL SETUSER default nopass");
    refused(&server.url(0), "has no password");
    let renamed = Redis::start(&["--rename-command", "EVAL", "OTHER"]);
    refused(&renamed.url(0), "rename-command");
}

#[test]
fn a_quorum_of_full_servers_is_not_called_busy() {
    let (servers, _) = independent(3);
    for server in &servers {
        let () = server.ask("CONFIG SET maxmemory 1");
    }
    let run = run(&quorum(&servers, 0, "0s"), &["--connect-timeout", "4s"]);
    run.job("true").run().code(69).one_line(&["memory limit"]);
}

/// Returns the result of one `doctor` check on each host.
fn severities(url: &str, check: &str) -> Vec<serde_json::Value> {
    let doctor = dblock(url).args(["doctor", "--json"]).run();
    let all: Vec<serde_json::Value> = serde_json::from_str(doctor.text()).expect("JSON");
    let found = all.iter().filter(|finding| finding["check"] == check);
    found.map(|finding| finding["severity"].clone()).collect()
}

#[test]
fn the_doctor_sees_what_is_unsafe() {
    let primary = Redis::start(&[]);
    let replicas = [(); 3].map(|()| replica_of(&primary));
    let url = url(&[&primary, &replicas[0]]);
    for (count, severity) in [(1, "warning"), (2, "ok"), (4, "failure")] {
        let url = format!("{url}&replicas={count}");
        assert_eq!(severities(&url, "replicas"), [severity], "{count}");
    }
    assert_eq!(severities(&url, "writable"), ["ok"]);
    // Only the primary has replicas.
    assert_eq!(severities(&url, "restarts"), ["warning", "ok"]);
    let long = url.replace(SETTLE, "settle=20s&replicas=0");
    assert_eq!(severities(&long, "restarts"), ["ok", "ok"]);
    let doctor = dblock(&long).args(["doctor", "--json"]).run();
    assert!(doctor.text().contains("even a planned failover"));
    let () = replicas[0].ask("CONFIG SET maxmemory-policy allkeys-lru");
    assert_eq!(severities(&url, "eviction"), ["ok", "warning"]);
    let () = replicas[0].ask("CONFIG SET maxmemory 1gb");
    assert_eq!(severities(&url, "eviction"), ["ok", "failure"]);
    let saving = Redis::start(&["--save", "3600", "1"]);
    assert_eq!(severities(&saving.url(0), "snapshots"), ["warning"]);
    let () = saving.ask("CONFIG SET stop-writes-on-bgsave-error no");
    assert!(severities(&saving.url(0), "snapshots").is_empty());
}

#[test]
fn the_password_of_another_store_is_not_sent_and_the_error_says_so() {
    let (server, files) = (Redis::start(&[]), cleanup::directory());
    let (config, password) = (files.path().join("config"), files.path().join("password"));
    let settings = format!("url = 'mysql://jobs@127.0.0.1:1/ops'\npassword-file = {password:?}");
    fs::write(&config, settings).expect("a file");
    fs::write(&password, PASSWORD).expect("a file");
    fs::set_permissions(&password, fs::Permissions::from_mode(0o600)).expect("chmod");
    let call = || {
        let dblock = dblock(&server.url(0)).env_remove(PASSWORD_VARIABLE);
        dblock.env("DBLOCK_CONFIG", &config)
    };

    let run = || call().args(["run", "--key", "k", "--", "true"]);
    let words = [
        "asks for a password",
        "only for the kind of store",
        "DBLOCK_PASSWORD_FILE",
    ];
    run().run().code(78).one_line(&words);
    let doctor = call().args(["doctor", "--json"]).run().code(78);
    assert!(doctor.text().contains(words[1]), "{}", doctor.text());

    run().env("DBLOCK_PASSWORD_FILE", &password).run().code(0);
}
