//! Secrets in a job's command or in the settings. Each is planted, and then searched for wherever
//! dblock writes.

use std::fs;

use crate::support::dblock::Output;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, PASSWORD_VARIABLE};

const SECRET: &str = "sesame";

/// Commands as crontabs have them. `SECRET` stands for the secret.
const COMMANDS: [&str; 28] = [
    "curl -fsS https://shop.test/cron.php?token=SECRET",
    "wget -qO- 'https://shop.test/cron.php?task=mail&cron_key=SECRET&lang=en'",
    "wget -q 'https://shop.test/?key=SECRET'",
    "curl 'https://api.test/v1/sync?access_token=SECRET'",
    "curl 'https://api.test/?apiKey=SECRET'",
    "curl 'https://blob.test/dump?sv=1&sig=SECRET'",
    "curl -d 'user=me&auth=SECRET' https://api.test",
    r#"curl -d '{"routing_key": "SECRET"}' https://api.test"#,
    "curl -H 'X-Auth-Key: SECRET' https://api.test",
    "curl -H 'Cookie: session=SECRET' https://api.test",
    "curl -su me:SECRET https://api.test",
    "curl https://hooks.slack.com/services/T0/B0/SECRET",
    "curl https://api.telegram.org/bot1:SECRET/sendMessage",
    "git pull https://SECRET@git.test/site",
    "env SSHPASS=SECRET sshpass -e rsync a b:",
    "env B2_ACCOUNT_KEY=SECRET restic backup /srv",
    "sh -c 'export DBPASS=SECRET; dump'",
    r#"sh -c 'cd /srv && curl "https://shop.test/?secret=SECRET" >log'"#,
    r#"ssh web "wget -q 'https://shop.test/?a=1&api_key=SECRET'""#,
    "php /srv/cron.php?key=SECRET",
    "mc mirror --access-key SECRET a b",
    "lftp -u me,SECRET ftp.test",
    "7z a -pSECRET dump.7z dump",
    "openssl enc -aes256 -pass pass:SECRET",
    "env secret_key_base=SECRET rails runner Digest.send",
    "console core:archive --token-auth=SECRET",
    "find /var/backups/mysql -exec mysql -pSECRET ';'",
    "sqlplus -s me/SECRET@db @report.sql",
];

/// Every command that shows a job. `$KEYS` has the scheduled keys.
const SHOW_EVERYTHING: &str = "
    for line in status 'status --json' 'status --all' 'status --check' history 'history --json' \
        'history --failed' 'history --timeline' 'history --html /dev/stdout' metrics doctor alert; do
        dblock $line
    done
    dblock alert --command 'env; cat'
    for key in $KEYS; do
        dblock status $key
        dblock run -k $key --every 1h --on-failure env --on-busy env -- true other job
    done
    true";

#[track_caller]
fn assert_nothing_shows_the_secret(store: &TestStore<'_>, keys: &[String]) {
    let show = store.shell(&format!("exec 2>&1; {SHOW_EVERYTHING}"));
    let shown = show.env("KEYS", keys.join(" ")).run_long().code(0);
    let is_wrong = |line: &&str| line.contains(SECRET) || line.ends_with("--help'");
    let leaks = Vec::from_iter(shown.text().lines().filter(is_wrong));
    assert!(leaks.is_empty(), "{leaks:#?}");
    assert!(shown.text().contains("token=***"), "{shown:?}");
}

#[test]
fn no_secret_is_stored_printed_alerted_or_exported() {
    let store = TestStore::embedded();
    let keys = Vec::from_iter((0..COMMANDS.len()).map(|number| format!("job-{number}")));
    for (key, command) in keys.iter().zip(COMMANDS) {
        // The job is `false`, so nothing connects to these hosts.
        let command = command.replace("SECRET", SECRET);
        let options = "-v --every 1h --tries 1 --report report.json --on-failure env";
        let line = format!(
            "cd {}; dblock run -k {key} {options} -- false {command} 2>&1; cat report.json",
            store.file("").display()
        );
        let output = store.shell(&line).run().code(0);
        assert!(!output.text().contains(SECRET), "{output:?}");
    }
    assert_eq!(
        store.query("SELECT * FROM dblock_history").len(),
        keys.len()
    );
    for table in ["dblock_lock", "dblock_history"] {
        let rows = format!("{:?}", store.query(&format!("SELECT * FROM {table}")));
        assert!(!rows.contains(SECRET), "{rows}");
    }
    assert_nothing_shows_the_secret(&store, &keys);
}

#[test]
fn what_an_earlier_version_has_stored_is_masked_when_it_is_shown() {
    let store = TestStore::embedded();
    let gate = store.gate();
    let hourly = store.run("failed").args(["--every", "1h", "--tries", "1"]);
    hourly.args(["--", "false", "h/?token=x"]).run().code(1);
    let mut holder = store
        .run("held")
        .job(&format!("echo $$; {}", gate.wait()))
        .start();
    holder.job();
    let command = format!("'curl https://shop.test/?token={SECRET}'");
    store.query(&format!("UPDATE dblock_history SET command = {command}"));
    store.query(&format!(
        "UPDATE dblock_lock SET command = {command} WHERE slot = 0"
    ));
    for column in ["note", "command", "host", "user_name"] {
        let planted = format!("replace({column}, '=***', '={SECRET}')");
        store.query(&format!("UPDATE dblock_lock SET {column} = {planted}"));
    }

    // This is also what a waiting step of a CI job logs.
    let waiter = store
        .dblock()
        .args(["acquire", "-k", "held", "--wait", "1s"]);
    let refused = waiter.run().code(75);
    assert!(!refused.stderr_text().contains(SECRET), "{refused:?}");
    let skipped = store.run("held").args(["--on-busy", "env >&2"]).job("true");
    let skipped = skipped.run().code(75).says(&["token=***"]);
    assert!(!skipped.stderr_text().contains(SECRET), "{skipped:?}");
    assert_nothing_shows_the_secret(&store, &["failed".to_owned()]);
    let card = store.dblock().args(["status", "held"]).run();
    assert!(card.text().contains("token=***"), "{card:?}");
    gate.open();
    holder.wait().code(0);
}

#[test]
fn a_command_line_that_is_mistaken_for_a_program_is_masked_too() {
    let store = TestStore::embedded();
    for program in ["curl h/?token=", "mysqldump db -p", "SSHPASS="] {
        let run = store.run("k").arg("--").arg(format!("{program}{SECRET}"));
        let output = run.run().code(127).says(&["command not found", "***"]);
        assert!(!output.stderr_text().contains(SECRET), "{output:?}");
    }
    let rows = format!("{:?}", store.query("SELECT * FROM dblock_history"));
    assert!(!rows.contains(SECRET), "{rows}");
    store.query(&format!(
        "UPDATE dblock_history SET reason = replace(reason, '***', '{SECRET}')"
    ));
    assert_nothing_shows_the_secret(&store, &["k".to_owned()]);
}

#[test]
fn a_usage_error_repeats_no_secret_of_an_argument_with_quotes() {
    let store = TestStore::embedded();
    let line = format!("curl -H 'X-Token: {SECRET}' url");
    let output = store.dblock().arg(line).run().code(64);
    output.one_line(&["'curl -H 'X-Token: ***' url'"]);
}

#[test]
fn the_conversion_of_a_crontab_repeats_no_secret_in_a_key_or_a_message() {
    let store = TestStore::embedded();
    let lines =
        COMMANDS.map(|command| format!("0 3 * * * {}\n", command.replace("SECRET", SECRET)));
    fs::write(store.file("crontab"), lines.concat()).expect("a file");
    let filter = format!("dblock crontab <{}", store.file("crontab").display());
    // Some of these jobs look like upkeep of the host.
    let converted = store.shell(&filter).run().code(65);
    // Version 0.2.1 made one of the secrets part of a key, and the warning says where to see that.
    let messages = converted.stderr_text();
    assert_eq!(messages.matches("0.2.1").count(), 1, "{messages}");
    assert!(!messages.contains(SECRET), "{messages}");

    let words = Vec::from_iter(converted.text().split_whitespace());
    let keys = Vec::from_iter(
        words
            .windows(2)
            .filter(|pair| pair[0] == "--key")
            .map(|pair| pair[1]),
    );
    assert!(keys.len() > COMMANDS.len() / 2, "{converted:?}");
    assert!(!keys.concat().contains(SECRET), "{keys:#?}");
}

#[test]
fn password_in_a_command_is_neither_stored_nor_offered_for_pasting() {
    let store = TestStore::embedded();
    let run = store.run("k").args(["--every", "1d", "--", "env"]);
    let run = run.arg(format!("PGPASSWORD={PASSWORD}"));
    run.args(["false", "mysqldump", &format!("-p{PASSWORD}")])
        .run()
        .code(1);
    let stored = store.query("SELECT command FROM dblock_history");
    assert_eq!(stored, [["env 'PGPASSWORD=***' false mysqldump '-p***'"]]);
    let everything = format!("{:?}", store.query("SELECT * FROM dblock_lock"));
    assert!(!everything.contains(PASSWORD), "{everything}");
    let status = store.dblock().args(["status", "k"]).run();
    assert!(!status.text().contains("dblock run"), "{status:?}");
}

#[test]
fn a_usage_error_repeats_no_password_from_the_value_of_an_option() {
    let store = TestStore::embedded();
    let option = format!("--ttl=mysql://jobs:{SECRET}@db.test/ops");

    let output = store.run("k").arg(option).job("true").run();

    output.code(64).one_line(&["'mysql://***@db.test/ops'"]);
}

#[test]
fn the_command_of_an_alert_gets_no_credentials_even_if_the_settings_are_broken() {
    for url in ["sqlite:/dev/null/unreachable", "unknown:scheme"] {
        let store = TestStore::embedded();
        let alert = store.dblock().args(["alert", "--command", "env >&2"]);

        let output = alert
            .env("XDG_STATE_HOME", store.file("state"))
            .env("DBLOCK_URL", url)
            .env(PASSWORD_VARIABLE, SECRET)
            .run()
            .says(&["XDG_STATE_HOME="]);

        assert!(!output.stderr_text().contains(SECRET), "{output:?}");
    }
}

fn run_with_password_command(store: &TestStore<'_>, command: &str) -> Output {
    store
        .run("k")
        .env_remove(PASSWORD_VARIABLE)
        .env("DBLOCK_PASSWORD_COMMAND", command)
        .job("true")
        .run()
}

#[test]
fn a_password_command_must_print_a_password() {
    let store = TestStore::on_server();
    run_with_password_command(&store, &format!("echo {PASSWORD}")).code(0);
    run_with_password_command(&store, "echo")
        .code(78)
        .one_line(&["printed no password"]);
}

#[test]
fn the_error_output_of_a_password_command_is_not_shown() {
    let command = format!("set -x; echo {PASSWORD}");
    run_with_password_command(&TestStore::on_server(), &command)
        .code(0)
        .quiet();
}

#[test]
fn a_password_command_gets_no_credentials() {
    let command = format!("! printenv DBLOCK_URL && echo {PASSWORD}");
    run_with_password_command(&TestStore::on_server(), &command).code(0);
}
