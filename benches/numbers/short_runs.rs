//! Whole processes around a job that does nothing: what a lock costs a job.

use std::process::Command;

use crate::parts;
use crate::report::{Goal, Report};
use crate::setting;
use crate::support::database::Database;
use crate::support::dblock::PROGRAM;
use crate::support::server::Server;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, cleanup};
use crate::turns;

fn count() -> u32 {
    setting("DBLOCK_BENCH_TURNS", 300).max(1)
}

/// Returns a command without an environment but for `PATH`.
fn command(program: &str, arguments: &[&str]) -> Command {
    let mut command = Command::new(program);
    command.args(arguments).env_clear();
    command.env("PATH", "/usr/bin:/bin");
    command
}

/// Adds a row with the ratio of two programs' durations.
fn compare(report: &mut Report, what: &str, goal: Goal, programs: [Command; 2]) {
    let taken = turns::take(programs.into(), count());
    let facts = format!("{} / {}", taken[0], taken[1]);
    report.row(what, goal, &facts, taken[0].median() / taken[1].median());
}

/// `dblock run` on the embedded store, in a temporary file, against `flock`.
pub(crate) fn local(report: &mut Report) {
    let files = cleanup::directory();
    let url = format!("sqlite:{}", files.path().join("locks.db").display());
    let lock = files.path().join("lock").display().to_string();
    let mut against = |what, goal, flock| {
        let dblock = command(PROGRAM, &["run", "--url", &url, "--key", "k", "--", "true"]);
        compare(
            report,
            what,
            goal,
            [dblock, command(flock, &[&lock, "true"])],
        );
    };
    against(
        "dblock run --local -- true / flock FILE true",
        Goal::Times(2.3),
        "flock",
    );
    // To search a changed PATH, std uses fork(2) instead of the faster posix_spawn(3).
    against(
        "the same, with flock started by its path",
        Goal::None,
        "/usr/bin/flock",
    );
}

/// `dblock run` on MariaDB against the bare minimum.
pub(crate) fn server(report: &mut Report) {
    let server = Server::shared();
    let database = Database::new(server);
    let port = server.port().to_string();
    let part = ["minimum", &port, database.name(), database.user()];
    let mut against = |what, goal, minimum| {
        let mut dblock = command(PROGRAM, &["run", "--key", "k", "--", "true"]);
        dblock
            .env("DBLOCK_URL", database.url())
            .env(PASSWORD_VARIABLE, PASSWORD);
        compare(report, what, goal, [dblock, minimum]);
    };
    against(
        "dblock run -- true / bare minimum (MariaDB)",
        Goal::Times(1.25),
        parts::native_command(&part),
    );
    if cfg!(target_env = "musl") {
        against(
            "the same, with a static minimum",
            Goal::None,
            parts::command(&part),
        );
    }
}

/// The same run with its entry in the history and without, each on a MariaDB
/// and on the embedded store.
pub(crate) fn history(report: &mut Report) {
    let files = cleanup::directory();
    let without = files.path().join("without.toml");
    std::fs::write(&without, "history = false\n").expect("a file");
    let without = without.display().to_string();
    let database = Database::new(Server::shared());
    let file = format!("sqlite:{}", files.path().join("locks.db").display());
    for (store, url) in [("MariaDB", database.url()), ("embedded", file)] {
        let run = |options: &[&str]| {
            let mut run = command(PROGRAM, &["run", "--key", "k"]);
            run.args(options).args(["--", "true"]);
            run.env("DBLOCK_URL", &url).env(PASSWORD_VARIABLE, PASSWORD);
            run
        };
        // A file is read in both cases.
        let with = files.path().join("with.toml");
        std::fs::write(&with, "history = true\n").expect("a file");
        let with = with.display().to_string();
        let programs = [run(&["--config", &with]), run(&["--config", &without])];
        let what = format!("a run with its entry in the history / without ({store})");
        compare(report, &what, Goal::Times(1.05), programs);
    }
}

/// A job under guard and spare against the same job alone, both started by the
/// same program.
pub(crate) fn guard(report: &mut Report) {
    let programs = vec![parts::command(&["guarded"]), parts::command(&["plain"])];
    let taken = turns::take(programs, count());
    report.row(
        "guard and spare: true under them - true alone",
        Goal::Millis(1.0),
        &format!("{} - {}", taken[0], taken[1]),
        taken[0].median() - taken[1].median(),
    );
}
