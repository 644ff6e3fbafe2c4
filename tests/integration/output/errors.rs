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

#[test]
fn no_text_of_the_user_becomes_a_hint() {
    let store = TestStore::embedded();
    let mut terminal = Terminal::with(&store, DASH);
    for (command, hint) in [
        (
            "dblock run --key k -- 'cd app; rm -r cache'",
            Some("dblock does not use a shell"),
        ),
        ("dblock run --key k -- '/etc/passwd/app; rm -r cache'", None),
        ("dblock status --config 'app; rm -r cache'", None),
        ("DBLOCK_CONFIG='app; rm -r cache' dblock status", None),
    ] {
        let screen = terminal.command(command);
        let (_, message) = screen.rsplit_once("dblock: ").expect(&screen);
        let shown_hint = message
            .split_once("\nhint: ")
            .and_then(|(_, hint)| hint.split(':').next());

        assert!(message.contains("app; rm -r cache"), "{screen}");
        assert_eq!(shown_hint, hint, "{screen}");
    }
}

#[test]
fn a_notice_fits_the_terminal_and_is_one_line_in_a_log() {
    let store = TestStore::embedded();
    let command = "dblock renew --key nightly-report --owner 00000000-0000-4000-8000-000000000000";

    let screen = Terminal::with(&store, DASH).command(command);

    assert!(
        screen.contains(
            "has been\n  released, or belongs to a different key; \"nightly-report\" is free\n"
        ),
        "{screen}"
    );
    store.shell(command).run().code(77).one_line(&[]);
}

#[test]
fn a_run_that_an_outage_has_lost_is_offered_with_its_user_but_not_from_a_dated_release() {
    for (job, is_offered) in [
        ("/srv/current/job", true),
        ("/srv/releases/20270102120000/job", false),
    ] {
        let script = format!("id -un; dblock run --key k --every 1d --wait 1s -- {job}");
        let output = Dblock::shell(&script)
            .env("DBLOCK_URL", "mysql://jobs@127.0.0.1:1/ops")
            .run()
            .code(69);

        let (user, message) = (output.text().trim(), output.stderr_text());
        assert_eq!(message.contains(job), is_offered, "{message}");
        assert_eq!(
            message.contains(&format!("switch to user {user}, ")),
            is_offered,
            "{message}"
        );
    }
}
