//! A password file that is overridden, belongs to root, or is named in the wrong place.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use nix::unistd::geteuid;

use crate::commands::doctor::findings;
use crate::compat::hosts::{Host, Store};
use crate::support::dblock::{Dblock, PROGRAM};
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, cleanup};

/// Returns a store, and the path of a configuration file whose `password-file` is missing.
fn store_with_missing_password_file() -> (TestStore<'static>, String) {
    let store = TestStore::on_one_server();
    let (config, missing) = (store.file("config.toml"), store.file("missing"));
    let text = format!(
        "url = '{}'\npassword-file = '{}'",
        store.url(),
        missing.display()
    );
    fs::write(&config, text).expect("a file");
    (store, config.display().to_string())
}

#[test]
fn only_doctor_mentions_an_overridden_file_that_cannot_be_read() {
    let (store, config) = store_with_missing_password_file();
    let call = |line: &str| store.shell(line).env("DBLOCK_CONFIG", &config);

    for line in ["dblock run -k k true", "dblock alert", "dblock status"] {
        call(line).run().code(0).quiet();
    }
    let needed = call("dblock run -k k true").env_remove(PASSWORD_VARIABLE);
    needed
        .run()
        .code(78)
        .one_line(&["cannot read the password"]);

    let warnings = || {
        findings(call("dblock doctor --json"), 0)
            .iter()
            .filter(|(_, severity, seen)| severity == "warning" && seen.contains("/missing"))
            .count()
    };
    assert_eq!(warnings(), 1);
    fs::write(store.file("missing"), "another").expect("a file");
    assert_eq!(warnings(), 0);
}

#[test]
fn the_check_of_a_crontab_ignores_a_password_file_that_the_entry_does_not_need() {
    let (store, config) = store_with_missing_password_file();

    for (variable, is_needed) in [
        ("DBLOCK_PASSWORD=", true),
        ("DBLOCK_PASSWORD=own", false),
        ("DBLOCK_PASSWORD_COMMAND=true", false),
        ("DBLOCK_URL=mysql://jobs:own@127.0.0.1/ops", false),
    ] {
        for command in ["run --key k -- true", "alert"] {
            let crontab =
                format!("DBLOCK_CONFIG={config}\n{variable}\n0 2 * * * {PROGRAM} {command}\n");
            let check = store.shell("dblock crontab --check").stdin(&crontab).run();
            let complains = check.text().contains("cannot find the password file");
            assert_eq!(complains, is_needed, "{crontab}{check:?}");
        }
    }
}

#[test]
fn both_remedies_for_a_password_file_of_root_work() {
    if !geteuid().is_root() {
        return skipped("only root can be somebody else");
    }
    let store = TestStore::on_one_server();
    // The tests' own directories, and the program's, may be closed to other users.
    let folder = tempfile::tempdir_in("/tmp").expect("a directory");
    fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o755)).expect("a mode");
    let call = |line: &str| {
        let call = store.shell(line).cwd(folder.path());
        call.env_remove(PASSWORD_VARIABLE)
            .env("DBLOCK_CONFIG", folder.path().join("config.toml"))
    };
    let set_up = format!(
        "install {PROGRAM} dblock && install -m 600 /dev/stdin password && \
         echo \"password-file = '$PWD/password'\" | install -m 644 /dev/stdin config.toml"
    );
    call(&set_up).stdin(PASSWORD).run().code(0);
    let job = "./dblock run --no-defaults -k k true";
    let as_nobody = format!("setpriv --reuid 65534 --regid 65534 --clear-groups {job}");

    let refused = call(&as_nobody).run().code(78);
    let refused = refused.one_line(&["if they run as root, run dblock with sudo"]);
    call(job).run().code(0);

    let mut quoted = refused.stderr_text().split('\'');
    let chown = quoted
        .find_map(|text| text.strip_prefix("sudo "))
        .expect("a command");
    call(&chown.replace("USER", "65534")).run().code(0);
    call(&as_nobody).run().code(0);
}

fn assert_each_command_names_a_misplaced_password_file(host: &Host) {
    let folder = cleanup::directory();
    let [config, password] = ["config.toml", "password"].map(|name| folder.path().join(name));
    let line = format!("password-file = '{}'", password.display());
    fs::write(&password, PASSWORD).expect("a file");
    fs::write(&config, format!("[run]\nttl = '5m'\n{line}")).expect("a file");
    let call = |words: &str| -> Dblock {
        let call = host.call(words).env("DBLOCK_CONFIG", &config);
        call.env("XDG_STATE_HOME", folder.path())
    };

    call("status").run().code(0).quiet();
    for words in [
        "status",
        "status --check",
        "metrics",
        "alert",
        "block k",
        "force-release k --yes",
        "gc",
        "init",
        "doctor",
        "run -k k true",
    ] {
        if words == "init" && host.url.starts_with("redis") {
            continue;
        }
        let output = call(words).env_remove(PASSWORD_VARIABLE).run();
        let said = format!("{}{}", output.text(), output.stderr_text());
        let advice = "line 3: 'password-file' does not belong in a section; move it above";
        assert!(said.contains(advice), "{words}: {said}");
        assert!(!said.contains("set DBLOCK_PASSWORD"), "{words}: {said}");
    }

    fs::write(&config, format!("{line}\n[run]\nttl = '5m'")).expect("a file");
    call("status").env_remove(PASSWORD_VARIABLE).run().code(0);
}

mod a_failed_login_names_a_misplaced_password_file {
    use super::{Store, assert_each_command_names_a_misplaced_password_file as case};

    #[test]
    fn on_server() {
        Store::MariaDb.with_host(case);
    }

    #[test]
    fn on_postgres() {
        Store::Postgres.with_host(case);
    }

    #[test]
    fn on_redis() {
        Store::Redis.with_host(case);
    }
}

#[test]
fn the_advice_is_about_the_directory_if_that_hides_the_settings() {
    if !geteuid().is_root() {
        return skipped("only root can be somebody else");
    }
    let folder = tempfile::tempdir_in("/tmp").expect("a directory");
    let call = |line: &str| Dblock::shell(line).cwd(folder.path());
    let set_up = format!(
        "chmod 755 . && install {PROGRAM} dblock && mkdir -m 700 etc && \
         install -m 644 /dev/null etc/config.toml"
    );
    call(&set_up).run().code(0);
    let show = "setpriv --reuid 65534 --regid 65534 --clear-groups \
                ./dblock config show --no-defaults --config $PWD/etc/config.toml";

    let refused = call(show).run().code(78);
    refused.one_line(&["/etc; open that directory to the user who runs the jobs"]);
    call(&format!("chmod o+x etc && {show}")).run().code(0);
}
