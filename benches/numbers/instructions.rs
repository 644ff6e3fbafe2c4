//! The instructions of a plain run, which unlike its time do not depend on the machine's load.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use crate::report::Report;
use crate::support::cleanup;
use crate::support::database::Database;
use crate::support::server::Server;
use crate::ways::dblock_at;

pub(crate) fn measure(report: &mut Report) {
    let files = cleanup::directory();
    let mariadb = Database::new(Server::shared());
    let release = env::var_os("DBLOCK_BENCH_OTHER");

    for (store, url) in [
        (
            "embedded store",
            format!("sqlite:{}", files.path().join("locks.db").display()),
        ),
        ("MariaDB", mariadb.url()),
    ] {
        let own = count_plain_run(&crate::program(), &url);
        let facts = match &release {
            Some(release) => {
                let other = count_plain_run(Path::new(release), &url);
                format!("{own} / the other dblock: {other}")
            }
            None => own.to_string(),
        };
        report.note(&format!("instructions of a run ({store})"), &facts);
    }
}

fn count_plain_run(program: &Path, url: &str) -> u64 {
    let mut run = (dblock_at(program.into(), "dblock", url.to_owned()).run)("true");
    // The first run may have to create the store.
    assert!(run.status().expect("dblock can be started").success());
    count(&run)
}

/// Counts the instructions of dblock's own process, with all its threads.
pub(crate) fn count(run: &Command) -> u64 {
    let files = cleanup::directory();
    let variables = run
        .get_envs()
        .filter_map(|(name, value)| Some((name, value?)));
    let mut callgrind = Command::new("valgrind")
        .args(["--quiet", "--tool=callgrind", "--callgrind-out-file=%p"])
        .arg(run.get_program())
        .args(run.get_args())
        .env_clear()
        .envs(variables)
        .current_dir(files.path())
        .spawn()
        .expect("valgrind can be started");
    let profile = files.path().join(callgrind.id().to_string());
    assert!(callgrind.wait().expect("it ends").success());

    let profile = fs::read_to_string(profile).expect("a profile");
    let total = profile
        .lines()
        .find_map(|line| line.strip_prefix("totals: "));
    total.expect("a total").parse().expect("a number")
}
