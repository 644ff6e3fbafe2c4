//! How the most common errors look in a terminal.

use std::net::TcpListener;

use crate::support::dblock::Dblock;
use crate::support::pty::{DASH, Terminal};
use crate::support::store::TestStore;

fn assert_fits_with_hint(screen: &str) {
    let (_, message) = screen.rsplit_once("dblock: ").expect(screen);
    let message = format!("dblock: {message}");
    assert!(message.contains("\nhint: "), "{screen}");
    assert!(message.lines().all(|line| line.len() <= 80), "{screen}");
}

#[test]
fn an_error_fits_the_terminal_and_has_its_advice_on_another_line() {
    let store = TestStore::on_server();
    let empty = TestStore::on_server();
    empty.query("DROP TABLE dblock_lock");
    store
        .shell("dblock acquire --key busy --ttl 1h")
        .run()
        .code(0);
    let mut terminal = Terminal::with(&store, DASH);
    for command in [
        "dblock run --key busy -- true",
        "env -u DBLOCK_URL dblock run --key k -- true",
        "dblock run --url mysql://jobs@127.0.0.1:1/ops --key k -- true",
        "env DBLOCK_PASSWORD=old dblock status",
        &format!("dblock run --url '{}' --key k -- true", empty.url()),
        "dblock run --key k -- missing",
        "dblock run --key k --ttl 9s --pass-credentials -- \
         sh -c 'dblock force-release k --now --yes >/dev/null 2>&1; sleep 60'",
    ] {
        assert_fits_with_hint(&terminal.command(command));
        store.shell(command).run().one_line(&[]);
    }
}

#[test]
fn a_job_that_may_not_start_again_is_refused_like_a_busy_key() {
    let store = TestStore::on_server();
    let command =
        "dblock run --key invoices --every '0 0 1 6 *' --grace 366d --at-most-once -- false";
    store.shell(command).run().code(1);
    assert_fits_with_hint(&Terminal::with(&store, DASH).command(command));
}

#[test]
fn the_advice_for_a_missing_store_begins_after_its_colon() {
    let store = TestStore::embedded();
    let screen = Terminal::with(&store, DASH).command("env -u DBLOCK_URL dblock status");
    assert!(screen.contains("configured\nhint: put url"), "{screen}");
}

#[test]
fn a_longer_connect_timeout_is_advised_once() {
    let silent = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = silent.local_addr().expect("an address");

    let output = Dblock::unconfigured()
        .env("DBLOCK_URL", format!("mysql://jobs@{address}/ops"))
        .args([
            "run",
            "--key",
            "k",
            "--wait",
            "1s",
            "--connect-timeout",
            "1s",
        ])
        .job("true")
        .run()
        .code(69);
    let times = output.stderr_text().matches("--connect-timeout").count();
    assert_eq!(times, 1, "{output:?}");
}
