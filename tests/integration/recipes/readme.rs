//! The first screen of the README: each command works, and prints what is shown below it.

use std::fs;

use super::{Host, blocks, configuration_in, cron_command, taking_proposals};
use crate::support::PASSWORD;
use crate::support::database::Database;
use crate::support::dblock::search_path;
use crate::support::server::Server;

const README: &str = include_str!("../../../README.md");

/// Returns the commands of the console blocks, each with its output.
fn session() -> Vec<(&'static str, String)> {
    let mut session: Vec<(_, String)> = Vec::new();
    let consoles = blocks(README).into_iter();
    let consoles = consoles.filter(|(language, _)| *language == "console");
    for line in consoles.flat_map(|(_, code)| code.lines()) {
        if let Some(command) = line.strip_prefix("$ ") {
            session.push((command, String::new()));
        } else {
            let (_, output) = session.last_mut().expect("a command");
            output.extend([line, "\n"]);
        }
    }
    session
}

/// Returns what does not depend on the time or the host: the summary, the headings and the key.
fn outline(status: &str) -> Vec<&str> {
    let lines = Vec::from_iter(status.lines());
    let [summary, "", headings, job] = lines[..] else {
        panic!("not the status of one job:\n{status}");
    };
    let headings = headings.split_whitespace();
    let headings = headings.filter(|word| !word.starts_with('('));
    let key = job.split(' ').take(1);
    [summary].into_iter().chain(headings).chain(key).collect()
}

#[test]
fn commands_print_what_is_shown() {
    // The installed dblock is in cron's default PATH. The one under test is not.
    let path = format!("PATH={}\n", search_path().display());
    let host = Host::with_crontab(&format!("{path}0 2 * * *  /opt/report.sh\n"));
    let database = Database::without_tables(Server::alone());
    let (name, user) = (database.name(), database.user());
    database.query(&format!("GRANT CREATE ON {name}.* TO {user}@'%'"));

    let (password, config) = (
        host.store.file("password"),
        configuration_in(&host.store.file("")),
    );
    fs::write(&password, PASSWORD).expect("a file");
    let settings = blocks(README).into_iter();
    let settings = settings.filter_map(|(language, code)| (language == "toml").then_some(code));
    let login = format!("{user}@{}/{name}", Server::alone().host());
    let settings = String::from_iter(settings)
        .replace("jobs@db1/ops", &login)
        .replace("/etc/dblock/password", &password.display().to_string());
    fs::write(config, settings).expect("a file");
    let run = |command: &str| {
        let call = host
            .call(&taking_proposals(command))
            .env("HOME", host.store.file(""));
        let output = call.env_remove("DBLOCK_URL").run().code(0);
        output.text().replace(&path, "")
    };

    let is_build_step = |command: &str| {
        ["tests/run", "sudo "]
            .iter()
            .any(|it| command.starts_with(it))
    };
    let mut session = session();
    session.retain(|(command, _)| !is_build_step(command));
    let (status, shown_status) = session.pop().expect("a command");
    for (command, shown) in session {
        let printed = run(&command.replace("cargo run --release --", "dblock"));
        assert!(shown.is_empty() || printed == shown, "{command}: {printed}");
    }

    // The job is ten hours late here, so cron's start would be reported as a mismatch.
    let job = cron_command(&run("crontab -l")).replace("/opt/", "");
    run(&format!("script -qec \"{job}\" /dev/null"));
    assert_eq!(host.calls(), "report.sh \n");
    let printed = run(&format!("NO_COLOR=1 script -qec '{status}' /dev/null"));
    assert_eq!(outline(&printed), outline(&shown_status));
}
