//! `status --watch`: a screen with keys on a terminal, and tables for a pipe.

use nix::sys::signal::Signal::{SIGHUP, SIGINT, SIGQUIT, SIGTERM};
use nix::sys::signal::killpg;
use nix::unistd::Pid;

use crate::support::process::Process;
use crate::support::proxy::Proxy;
use crate::support::pty::{BASH, CTRL_C, CTRL_Z, DASH, Terminal};
use crate::support::store::TestStore;
use crate::support::{on_one_store, on_sql_stores, wait};

on_sql_stores!(screen_follows_changes_of_locks);
on_one_store!(
    a_pipe_gets_tables,
    every_way_out_restores_the_terminal,
    the_screen_ends_with_its_terminal
);

const WATCH: &str = "TERM=xterm dblock status --watch";

/// Shows the cursor, and leaves the alternate screen.
const LEAVE: &str = "\x1b[?25h\x1b[?1049l";

fn screen_follows_changes_of_locks(store: &TestStore) {
    for key in ["a", "b"] {
        let acquire = ["acquire", "--ttl", "10m", "--note", "a note", "--key", key];
        store.dblock().args(acquire).run().code(0);
    }
    let owner = store.row("b").owner;
    let mut terminal = Terminal::with(store, BASH);
    let before = terminal.command("stty -a");
    terminal.line(WATCH);
    terminal.expect("2 held.");
    terminal.type_text("\x1b[B\r");
    terminal.expect("b: held");
    terminal.expect("a note");
    terminal.type_text("\x1b");
    terminal.expect("2 held.");
    store
        .dblock()
        .args(["release", "--key", "b", "--owner", &owner])
        .run()
        .code(0);
    terminal.expect("1 held.");
    terminal.key(CTRL_C);
    terminal.prompt();
    assert_eq!(terminal.status(), 0);
    assert_eq!(terminal.command("stty -a"), before);
    terminal.exit();
}

/// Unlike bash, dash does not repair the terminal after a command.
fn every_way_out_restores_the_terminal(store: &TestStore) {
    let mut terminal = Terminal::with(store, DASH);
    let before = terminal.command("stty -a");
    let assert_restored = |terminal: &mut Terminal, status| {
        terminal.expect(LEAVE);
        terminal.prompt();
        assert_eq!(terminal.status(), status);
        assert_eq!(terminal.command("stty -a"), before);
    };
    for (line, key, status) in [(WATCH, CTRL_C, 0), (WATCH, CTRL_Z, 148), ("fg", b'q', 0)] {
        terminal.line(line);
        terminal.expect("q quit");
        terminal.key(key);
        assert_restored(&mut terminal, status);
    }
    for signal in [SIGTERM, SIGHUP, SIGQUIT] {
        terminal.line(WATCH);
        terminal.expect("q quit");
        killpg(Pid::from_raw(terminal.foreground()), signal).expect("it runs");
        assert_restored(&mut terminal, 128 + signal as i32);
    }
    terminal.exit();
}

fn the_screen_ends_with_its_terminal(store: &TestStore) {
    let mut terminal = Terminal::with(store, DASH);
    terminal.line(&format!("trap '' HUP; {WATCH}"));
    terminal.expect("q quit");
    let watch = Process::printed(&terminal.foreground().to_string());
    terminal.hang_up();
    wait::until("dblock to end", || {
        wait::check(!watch.is_alive(), terminal.facts())
    });
}

fn a_pipe_gets_tables(store: &TestStore) {
    let acquire = ["acquire", "--ttl", "10m", "--key", "k"];
    store.dblock().args(acquire).run().code(0);
    let mut watch = store.dblock().args(["status", "--watch"]).start();
    let lines = watch.lines(6);
    for table in lines.chunks(3) {
        assert_eq!(table[0], "1 held.", "{lines:?}");
        assert!(table[2].starts_with("k    held   "), "{lines:?}");
    }
    assert!(!lines.concat().contains('\u{1b}'), "{lines:?}");
    watch.signal(SIGINT);
    watch.wait().code(0).quiet();
}

/// A watcher wants to see the database come back.
#[test]
fn the_screen_outlives_the_database() {
    let store = TestStore::on_server();
    let acquire = ["acquire", "--ttl", "10m", "--key", "k"];
    store.dblock().args(acquire).run().code(0);
    let proxy = Proxy::start(store.database().server().port());
    let url = store.database().url_at(proxy.port());
    let mut terminal = Terminal::with(&store, BASH);
    terminal.line(&format!("DBLOCK_URL='{url}' {WATCH}"));
    terminal.expect("1 held.");
    proxy.refuse();
    terminal.expect("127.0.0.1");
    store
        .dblock()
        .args(["acquire", "--ttl", "10m", "--key", "l"])
        .run()
        .code(0);
    proxy.pass();
    terminal.expect("2 held.");
    proxy.hold();
    terminal.expect("s ago; waiting for the store");
    terminal.type_text("/x\r");
    terminal.expect("No key contains \"x\".");
    terminal.key(b'q');
    terminal.prompt();
    terminal.exit();
}
