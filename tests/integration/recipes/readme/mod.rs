//! The README: each line works on a server that has only the stated account, and the picture shows
//! what dblock prints.

mod picture;

use std::fs;
use std::os::unix::fs::MetadataExt;

use nix::sys::signal::Signal;

use super::screen::session;
use super::{Host, blocks, cron_command, standard_entry};
use crate::support::server::{Server, mariadb_plugin_flag};
use crate::support::wait;

const README: &str = include_str!("../../../../README.md");

fn blocks_in(language: &str) -> Vec<&'static str> {
    let all = blocks(README).into_iter();
    all.filter_map(|(its, code)| (its == language).then_some(code))
        .collect()
}

/// Returns the lines of the crontab after the change that the README shows.
fn new_crontab() -> impl Iterator<Item = &'static str> {
    let diff = blocks_in("diff")[0];
    diff.lines()
        .filter_map(|line| line.strip_prefix([' ', '+']))
}

/// Returns a refusal without what depends on the host and the time.
fn outline(refusal: &str) -> Option<(&str, &str)> {
    Some((
        refusal.split_once(" for ")?.0,
        refusal.split_once(" ago and ")?.1,
    ))
}

/// No other test may play it: root's `--local` is one file for the whole machine.
#[test]
fn the_first_example_works_without_a_server() {
    let host = Host::new(&[]);
    let (commands, shown) = session(blocks_in("console")[0]);

    let call = host.call(&commands[0].replace("cargo run --", "dblock"));
    let call = call.env("HOME", host.store.file(""));
    let call = call.env_remove("DBLOCK_URL").env_remove("DBLOCK_PASSWORD");

    call.run().code(0).stdout(shown);
}

#[test]
fn the_crontab_has_the_standard_entry() {
    assert!(new_crontab().any(|line| line.ends_with(&standard_entry())));
}

#[test]
fn the_setup_page_begins_with_the_same_installation() {
    let setup = include_str!("../../../../docs/setup.md");
    let (_, first_block) = blocks(setup)[0];
    assert!(first_block.starts_with("cargo install"));
    assert!(blocks_in("sh").contains(&first_block));
}

#[test]
fn each_line_works_as_written() {
    follow_each_line(&Server::start());
}

#[test]
fn each_line_works_with_a_password_policy_and_without_autocommit_on_mariadb() {
    let server = Server::start_with(&[&mariadb_plugin_flag(), "--autocommit=0"]);
    // At the start, it would refuse the accounts of the tests.
    server.execute("INSTALL SONAME 'simple_password_check'");
    let weak = server.try_query("CREATE USER weak IDENTIFIED BY 'weak'");
    assert!(weak.is_err());

    follow_each_line(&server);
}

fn follow_each_line(server: &Server) {
    let host = Host::new(&["job.sh", "report.sh"]);
    host.program("sudo", "#!/bin/sh\nexec \"$@\"");
    let as_administrator = format!("mysql --user root --socket {}", server.socket().display());
    let settings = host.store.file(".config/dblock").display().to_string();
    let real = |text: &str| {
        text.replace("mysql --host db1 --user root -p", &as_administrator)
            .replace("db1", &server.host())
            .replace("'PASSWORD'", "'Long-enough-2468'")
            .replace("/etc/dblock", &settings)
    };
    let call = |script: &str| {
        let call = host
            .call("umask 027; exec bash -c \"$SCRIPT\"")
            .env("SCRIPT", real(script));
        let call = call.env("HOME", host.store.file(""));
        call.env_remove("DBLOCK_URL").env_remove("DBLOCK_PASSWORD")
    };
    let [_first_example, database, first_host, second_host] = blocks_in("console")[..] else {
        panic!("the README has other examples than this test knows");
    };

    let (commands, _) = session(database);
    call(&format!("set -e\n{}", commands.join("\n")))
        .run()
        .code(0);

    let save = call("cat >config.toml").stdin(&real(blocks_in("toml")[0]));
    save.run().code(0);
    let (commands, _) = session(first_host);
    let (job, preparations) = commands.split_last().expect("commands");
    call(&format!("set -e\n{}", preparations.join("\n")))
        .run()
        .code(0);
    let installed = fs::metadata(format!("{settings}/config.toml")).expect("a file");
    assert_eq!(installed.mode() & 0o777, 0o644);

    let holder = call(&format!("exec {job}")).start();
    wait::until("the job to hold its lock", || {
        let rows = call("dblock status --json").run().json();
        wait::check(rows[0]["key"] == "demo", holder.facts())
    });
    let (commands, refusal) = session(second_host);
    // The README shows a terminal. In a pipe, the message is one line.
    let refusal = refusal.replace("\n  ", " ").replace("\nhint: ", "; ");
    let second = call(commands[0]).run().code(75);
    assert!(outline(&refusal).is_some());
    assert_eq!(outline(second.stderr_text()), outline(&refusal));
    holder.signal(Signal::SIGTERM);
    holder.wait().signal(Signal::SIGTERM);

    call(blocks_in("sh")[0]).run().code(0).quiet();

    let (variables, jobs): (Vec<_>, Vec<_>) =
        new_crontab().partition(|line| line.starts_with(char::is_uppercase));
    for job in jobs {
        // The job is hours late here, which dblock would report if cron had started it.
        let job = cron_command(job).replace("/opt/", "");
        let job = job.replace("dblock run", "dblock run --trigger manual");
        call(&format!("export {}\n{job}", variables.join(" ")))
            .run()
            .code(0)
            .quiet();
    }
    assert_eq!(host.calls(), "job.sh \nreport.sh \n");
}
