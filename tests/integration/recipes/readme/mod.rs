//! The README: each line works on a server that has only the stated account, and the picture shows
//! what dblock prints.

mod picture;

use super::screen::session;
use super::{Host, blocks, cron_command};
use crate::support::server::{Server, mariadb_plugin_flag};

const README: &str = include_str!("../../../../README.md");

fn blocks_in(language: &str) -> Vec<&'static str> {
    let all = blocks(README).into_iter();
    all.filter_map(|(its, code)| (its == language).then_some(code))
        .collect()
}

/// Returns a refusal without what depends on the host and the time.
fn outline(refusal: &str) -> Option<(&str, &str)> {
    Some((
        refusal.split_once(" for ")?.0,
        refusal.split_once(" ago, ")?.1,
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
    let host = Host::new(&["report.sh", "logrotate"]);
    host.program("sudo", "#!/bin/sh\nexec \"$@\"");
    let as_administrator = format!("mysql --user root --socket {}", server.socket().display());
    let settings = host.store.file(".config/dblock").display().to_string();
    let real = |text: &str| {
        text.replace("mysql --host db1 --user root -p", &as_administrator)
            .replace("db1", &server.host())
            .replace("'PASSWORD'", "'Long-enough-2468'")
            .replace("/etc/dblock", &settings)
    };
    let gate = host.store.gate();
    host.program("job.sh", &format!("echo $$; {}", gate.wait()));
    let call = |script: &str| {
        let call = host
            .call("exec bash -c \"$SCRIPT\"")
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

    let (commands, shown) = session(first_host);
    let mut holder = call(&format!("set -e\n{}", commands.join("\n"))).start();
    holder.job();
    let (second_commands, refusal) = session(second_host);
    // The README shows a terminal. In a pipe, the message is one line.
    let refusal = refusal.replace("\nhint: ", "; ");
    let second = call(&format!("exec 2>&1\n{}", second_commands.join("\n"))).run();
    assert_eq!(outline(second.text()), outline(&refusal));
    assert!(outline(&refusal).is_some_and(|(_, end)| end.ends_with("\n75\n")));
    gate.open();
    assert_eq!(holder.wait().code(0).stderr_text(), shown);

    let crontab = blocks_in("crontab").concat();
    let lines = crontab
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    let (variables, jobs): (Vec<_>, Vec<_>) =
        lines.partition(|line| line.starts_with(char::is_uppercase));
    for job in jobs {
        // The job is hours late here, which dblock would report if cron had started it.
        let job = cron_command(job)
            .replace("/opt/", "")
            .replace("/usr/sbin/", "");
        let job = job.replace("dblock run", "dblock run --trigger manual");
        call(&format!("export {}\n{job}", variables.join(" ")))
            .run()
            .code(0)
            .quiet();
    }
    assert_eq!(
        host.calls(),
        "job.sh \nreport.sh \nlogrotate /etc/logrotate.conf\n"
    );
}
