//! Inputs that are too large or never end.

use std::fs;

use crate::support::database::Database;
use crate::support::dblock::Dblock;
use crate::support::server::{Server, query_on};
use crate::support::store::TestStore;

const SHOW: &str = "dblock config show --url mysql://u@127.0.0.1:1/d";

fn each_file(path: &str) -> [String; 5] {
    [
        format!("DBLOCK_PASSWORD_FILE={path} {SHOW}"),
        format!("{SHOW} --config {path}"),
        format!("{SHOW} --defaults-file {path}"),
        format!("{SHOW} --ssl-ca {path}"),
        format!("{SHOW}?ssl-fplist={path}"),
    ]
}

#[test]
fn endless_file_is_refused_under_a_cap_on_memory() {
    for line in each_file("/dev/zero") {
        let output = Dblock::shell(&format!("ulimit -v 300000; {line}")).run();
        output
            .code(78)
            .one_line(&["/dev/zero", "larger than 8 MiB"]);
    }
}

#[test]
fn option_files_are_limited_in_total() {
    let store = TestStore::embedded();
    // Each of the options belongs to a group with a name of 3 MB.
    let part = format!("[{}]\n{}", "g".repeat(3_000_000), "a\n".repeat(1000));
    fs::write(store.file("part"), part).expect("a file");
    let show = |includes| {
        let include = format!("!include {}\n", store.file("part").display());
        fs::write(store.file("my.cnf"), include.repeat(includes)).expect("a file");
        let file = store.file("my.cnf");
        Dblock::shell(&format!(
            "ulimit -v 300000; {SHOW} --defaults-file {}",
            file.display()
        ))
        .run()
    };

    show(2).code(0);
    show(900).code(78).one_line(&["larger than 8 MiB in total"]);
}

#[test]
fn pipe_needs_a_writer_which_may_be_slow() {
    let store = TestStore::embedded();
    let pipe = store.file("pipe");
    nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).expect("a pipe");
    let calls = each_file(pipe.to_str().expect("UTF-8")).map(|line| Dblock::shell(&line).start());
    // The writer is slower than the limit for its arrival.
    let slow = format!("(sleep 4; echo 'user = \"late\"') | {SHOW} --config /dev/stdin");
    Dblock::shell(&slow).run().code(0);
    for call in calls {
        call.wait().code(78).one_line(&["nothing writes to"]);
    }
}

/// With a cost that grows faster than the file, this would take minutes.
#[test]
fn large_configuration_is_read() {
    let store = TestStore::embedded();
    let section = |number| format!("[[key]]\nmatch = 'job-{number}-*'\nttl = '1m'\n");
    fs::write(store.file("c"), String::from_iter((0..30_000).map(section))).expect("a file");
    let run = store
        .run("job-29999-a")
        .env("DBLOCK_CONFIG", store.file("c"));
    run.job("echo $DBLOCK_TTL_MS")
        .run_long()
        .code(0)
        .stdout("60000\n");
}

#[test]
fn include_that_is_nested_too_deeply_is_reported() {
    let store = TestStore::embedded();
    let file = |number: u8| store.file(&number.to_string());
    for number in 0..=10 {
        let text = format!("[client]\n!include {}\n", file(number + 1).display());
        fs::write(file(number), text).expect("a file");
    }
    let status = |first| {
        let call = Dblock::unconfigured().args(["status", "--url", "mysql://u@127.0.0.1:1/d"]);
        call.arg("--defaults-file").arg(file(first)).run().code(69)
    };
    status(1).one_line(&["cannot reach"]);
    status(0).says(&["/10 is ignored", "ten levels deep"]);
    for command in ["config show", "doctor"] {
        let call = Dblock::unconfigured().args(command.split(' '));
        let call = call.args(["--url", "mysql://u@127.0.0.1:1/d", "--defaults-file"]);
        call.arg(file(0))
            .run()
            .says(&["/10 is ignored", "ten levels deep"]);
    }
}

#[test]
fn a_circular_include_is_mentioned_only_to_somebody_who_looks() {
    let store = TestStore::embedded();
    let file = store.file("my.cnf");
    fs::write(&file, format!("[client]\n!include {}\n", file.display())).expect("a file");
    let call = |command: &str| {
        let call = Dblock::unconfigured().args(command.split(' '));
        let call = call.args(["--url", "mysql://u@127.0.0.1:1/d", "--defaults-file"]);
        call.arg(&file).run()
    };
    call("status").one_line(&["cannot reach"]);
    call("config show").one_line(&["is not read again", "ten levels deep"]);
}

#[test]
fn printed_script_creates_a_mariadb_account_with_any_name() {
    let server = Server::start_with(&["--sql-mode=NO_BACKSLASH_ESCAPES"]);
    let database = Database::without_tables(&server);
    for (encoded, name) in [("a%5Cb", "a\\b"), ("a%0ADO%201;%23'", "a\nDO 1;#'")] {
        let (port, database, socket) = (server.port(), database.name(), server.socket());
        let line = format!(
            "dblock init --print-sql --url \"mysql://{encoded}@127.0.0.1:{port}/{database}\" | \
             mariadb --no-defaults -uroot -S {}",
            socket.display()
        );
        Dblock::shell(&line).run().code(0);
        let users = query_on(
            &mut server.connect().expect("a session"),
            "SELECT user FROM mysql.user",
        );
        assert!(
            users.expect("users").contains(&vec![name.to_owned()]),
            "{name}"
        );
    }
}
