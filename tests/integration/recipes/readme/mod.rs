//! The README: each line works as written, and the pictures show what dblock prints.

mod picture;

use super::screen::session;
use super::{Host, blocks, cron_command, standard_entry};
use crate::support::store::TestStore;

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
    assert_eq!(first_block, blocks_in("sh")[0]);
}

#[test]
fn the_plain_lock_and_the_crontab_work_as_written() {
    let host = Host::with(TestStore::on_one_server(), &["job.sh", "report.sh"]);
    host.call(blocks_in("sh")[1]).run().code(0).quiet();

    let (variables, jobs): (Vec<_>, Vec<_>) =
        new_crontab().partition(|line| line.starts_with(char::is_uppercase));
    for job in jobs {
        // The job is hours late here, which dblock would report if cron had started it.
        let job = cron_command(job).replace("/opt/", "");
        let job = job.replace("dblock run", "dblock run --trigger manual");
        let call = host.call(&format!("export {}\n{job}", variables.join(" ")));
        call.run().code(0).quiet();
    }
    assert_eq!(host.calls(), "job.sh \nreport.sh \n");
}
