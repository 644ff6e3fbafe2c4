//! A converted entry is safe without options: it has one try, and a TTL that suits its schedule and
//! its store.

use std::thread;
use std::time::Duration;

use super::install::{ALERT, Host, INSTALL, PREFER, answer};
use crate::support::PASSWORD;
use crate::support::dblock::Dblock;
use crate::support::fleet::due_half_a_day_ago;
use crate::support::outcome::status;
use crate::support::store::TestStore;

/// Returns the time fields of a daily job, in UTC, that is far from both of its due times.
fn daily() -> String {
    let option = due_half_a_day_ago();
    let (_, fields) = option.split_once("UTC ").expect("a zone");
    fields.trim_end_matches('\'').to_owned()
}

fn filter(host: &Host) -> String {
    let converted = host
        .shell("unset DBLOCK_URL; dblock crontab --format user <installed")
        .run();
    converted.code(0).text().to_owned()
}

/// Returns what cron would run for the entry that has this word.
fn entry(host: &Host, crontab: &str, word: &str) -> Dblock {
    let line = crontab.lines().find(|line| line.contains(word));
    let command = line.and_then(|line| line.splitn(6, ' ').nth(5));
    let script = format!("unset DBLOCK_URL; exec {}", command.expect(crontab));
    host.shell(&script).env("TZ", "UTC")
}

/// Returns the TTL, in milliseconds, of a run with these options.
fn ttl_of(host: &Host, options: &str) -> String {
    let key = fastrand::u64(..);
    let run = format!("dblock run --key job-{key} {options} -- printenv DBLOCK_TTL_MS");
    let output = host.shell(&format!("unset DBLOCK_URL; {run}")).run();
    output.code(0).text().trim().to_owned()
}

/// Checks the TTL of a daily job, and that `--once` has the same one.
fn assert_longest_default_ttl(host: &Host, millis: &str) {
    for option in [&due_half_a_day_ago(), "--once"] {
        assert_eq!(ttl_of(host, option), millis, "{option}");
    }
}

#[test]
fn a_failed_job_is_retried_only_if_a_comment_asks_for_that() {
    let times = daily();
    let host = Host::new(&format!(
        "{times} ./fail invoices\n# dblock: --tries 2\n{times} ./fail rates\n"
    ));
    host.write("fail", "#!/bin/sh\necho $1 >>runs; exit 1\n", 0o755);
    let crontab = filter(&host);

    let three_hosts = |job| [(); 3].map(|()| status(&entry(&host, &crontab, job).run()));
    assert_eq!(three_hosts("fail invoices"), [1, 75, 75]);
    assert_eq!(three_hosts("fail rates"), [1, 1, 75]);
    assert_eq!(host.read("runs"), "invoices\nrates\nrates\n");
    host.shell("dblock status --check").run().code(2);
}

#[test]
fn options_that_have_become_defaults_stay_in_an_entry() {
    let old = "0 2 * * * dblock run --every '0 2 * * *' --key report-5a19 --tries 1 --ttl 5m \
               -- /opt/report.sh\n";
    let host = Host::new(old);
    assert_eq!(filter(&host), old);
}

#[test]
fn the_ttl_follows_the_schedule_unless_an_option_or_a_setting_gives_one() {
    let host = Host::new("");
    for (options, millis) in [
        ("", "30000"),
        ("--every 1m", "30000"),
        ("--every 20m", "100000"),
        ("--every 1d", "300000"),
        ("--every 1d --grace 4m", "120000"),
        ("--every 1d --wait 3m", "90000"),
        ("--every 1d --wait 50s", "30000"),
        ("--every 1d --ttl 30s", "30000"),
        ("--once --no-wait", "300000"),
        ("--once --wait", "300000"),
        ("--once --wait 1h", "300000"),
        ("--once --wait 3m", "90000"),
        ("--once --wait 1s", "30000"),
        ("--once --ttl 10s", "10000"),
    ] {
        assert_eq!(ttl_of(&host, options), millis, "{options}");
    }
    assert_longest_default_ttl(&host, "300000");

    host.configure(&format!("url = '{}'\n[run]\nttl = '2m'", host.store.url()));
    assert_longest_default_ttl(&host, "120000");
}

#[test]
fn a_suggested_rerun_has_the_ttl_of_the_failed_run() {
    let store = TestStore::embedded();
    for (key, option, ttl) in [
        ("plain", "", "5m"),
        ("waits", "--wait 4m", "2m"),
        ("short", "--ttl 30s", "30s"),
    ] {
        let run = format!("dblock run --key {key} --every 1d {option} -- false");
        store.shell(&run).run().code(1);

        let card = store.dblock().args(["status", key]).run();
        assert!(card.text().contains(&format!(" --ttl {ttl} ")), "{card:?}");
    }
}

#[test]
fn slow_a_job_survives_a_restart_of_the_database() {
    // With a TTL of 30 seconds, the job would have been killed by then.
    const OUTAGE: Duration = Duration::from_secs(30);

    let host = Host::with(TestStore::on_server(), &format!("{} ./job\n", daily()));
    let (url, proxy) = host.store.proxy();
    host.configure(&format!("url = '{url}'\npassword = '{PASSWORD}'\n"));
    let gate = host.store.gate();
    let job = format!("#!/bin/sh\necho $$; {}; echo done >>runs\n", gate.wait());
    host.write("job", &job, 0o755);
    host.install("--yes").code(0);
    let crontab = host.read("installed");

    let mut first = entry(&host, &crontab, "./job").start();
    first.job();
    proxy.refuse();
    proxy.cut();
    thread::sleep(OUTAGE);
    proxy.pass();
    gate.open();

    first.wait().code(0);
    entry(&host, &crontab, "./job").run().code(0).stdout("");
    assert_eq!(host.read("runs"), "done\n");
}

mod on_zookeeper {
    use super::*;
    use crate::support::zookeeper::ZooKeeper;

    #[test]
    fn the_proposed_entry_runs_within_the_stock_session_timeout() {
        let server = ZooKeeper::start_with(&["tickTime=2000"]);
        let host = Host::new(&format!("{} ./job\n", daily()));
        host.configure(&format!("url = '{}'\n", server.url("jobs")));
        host.write("job", "#!/bin/sh\necho $DBLOCK_TTL_MS\n", 0o755);

        let mut terminal = host.type_in("unset DBLOCK_URL; dblock crontab --install");
        terminal.expect("[ONE/every] ");
        terminal.line("one");
        assert_eq!(
            answer(terminal, &[(PREFER, "no"), (ALERT, ""), (INSTALL, "")]),
            0
        );

        let crontab = host.read("installed");
        entry(&host, &crontab, "./job")
            .run()
            .code(0)
            .stdout("40000\n");
        assert_longest_default_ttl(&host, "40000");

        let explicit = "unset DBLOCK_URL; dblock run --key k --every 1d --ttl 5m -- true";
        host.shell(explicit).run().code(78);
    }
}

mod on_redis {
    use super::*;
    use crate::support::redis::Redis;

    #[test]
    fn the_default_ttl_is_at_most_the_settle_time() {
        let server = Redis::start(&["--appendonly", "yes"]);
        let host = Host::new("");
        let url = format!("redis://127.0.0.1:{}?settle=8s", server.port());
        host.configure(&format!("url = '{url}'\npassword = '{PASSWORD}'\n"));

        assert_longest_default_ttl(&host, "8000");

        let explicit = "unset DBLOCK_URL; dblock run --key k --every 1d --ttl 30s -- true";
        host.shell(explicit).run().code(64);
    }
}
