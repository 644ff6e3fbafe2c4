//! Hosts with one scheduled job. Their clocks are set to 2021, in which 8 January is a Friday.

use std::sync::LazyLock;
use std::time::Duration;

use jiff::Timestamp;

use super::dblock::{Dblock, Output};
use super::etcd::Etcd;
use super::faketime::FalseClock;
use super::host_names::on_host;
use super::jobs::quoted;
use super::redis::{Redis, quorum};
use super::running::Running;
use super::store::TestStore;
use super::zookeeper::ZooKeeper;
use super::{PASSWORD, PASSWORD_VARIABLE, wait};

pub(crate) const BERLIN: &str = "CET-1CEST,M3.5.0,M10.5.0/3";
pub(crate) const NIGHTLY: &str = "--every '0 2 * * *'";

/// Returns the option for a daily job that, by the real clock, was due about twelve hours ago.
pub(crate) fn due_half_a_day_ago() -> String {
    let hour = (Timestamp::now().as_second() / 3600 + 12) % 24;
    format!("--every 'CRON_TZ=UTC 0 {hour} * * *'")
}

/// Generates a test for each kind of store from each function that takes a fleet. The servers keep
/// the real time.
macro_rules! on_every_fleet {
    ($($test:ident),+ $(,)?) => {
        $(mod $test {
            use crate::support::fleet::Fleet;
            #[test] fn embedded() { super::$test(&Fleet::embedded()); }
            #[test] fn on_server() { super::$test(&Fleet::on_server()); }
            #[test] fn postgres() { super::$test(&Fleet::postgres()); }
            #[test] fn etcd() { super::$test(&Fleet::etcd()); }
            #[test] fn redis() { super::$test(&Fleet::redis(1)); }
            #[test] fn redis_quorum() { super::$test(&Fleet::redis(3)); }
            #[test] fn zookeeper() { super::$test(&Fleet::zookeeper()); }
        })+
    };
}
pub(crate) use on_every_fleet;

/// The same on the stores whose clock can follow that of the hosts.
macro_rules! on_fleets_with_one_clock {
    ($($test:ident),+ $(,)?) => {
        $(mod $test {
            use crate::support::faketime::FalseClock;
            use crate::support::fleet::Fleet;
            use crate::support::store::TestStore;
            #[test] fn embedded() { super::$test(&Fleet::embedded()); }
            #[test] fn on_server() {
                let clock = FalseClock::new();
                let server = crate::support::server::Server::start_under(&clock, "UTC");
                super::$test(&Fleet::under(clock, TestStore::on(&server)));
            }
            #[test] fn postgres() {
                let clock = FalseClock::new();
                let server = crate::support::postgres::Postgres::start_under(&clock, "UTC");
                super::$test(&Fleet::under(clock, TestStore::on_postgres(&server)));
            }
        })+
    };
}
pub(crate) use on_fleets_with_one_clock;

/// Hosts in Berlin that share a store, and a key of their own in it.
pub(crate) struct Fleet<'server> {
    pub(crate) store: TestStore<'server>,
    pub(crate) url: String,
    pub(crate) key: String,
    clock: FalseClock,
}

impl<'server> Fleet<'server> {
    pub(crate) fn on(store: TestStore<'server>) -> Self {
        Self {
            url: store.url(),
            store,
            key: format!("job-{}", fastrand::u64(..)),
            clock: FalseClock::new(),
        }
    }

    pub(crate) fn embedded() -> Self {
        Self::on(TestStore::embedded())
    }

    pub(crate) fn on_server() -> Self {
        Self::on(TestStore::on_server())
    }

    pub(crate) fn postgres() -> Self {
        Self::on(TestStore::postgres())
    }

    /// Returns a fleet whose store follows the hosts' clock.
    pub(crate) fn under(clock: FalseClock, store: TestStore<'server>) -> Self {
        Self {
            clock,
            ..Self::on(store)
        }
    }

    pub(crate) fn at_url(url: String) -> Self {
        Self {
            url,
            ..Self::embedded()
        }
    }

    pub(crate) fn etcd() -> Self {
        static SERVER: LazyLock<Etcd> = LazyLock::new(|| Etcd::start(&[]));
        Self::at_url(SERVER.url())
    }

    pub(crate) fn redis(count: usize) -> Self {
        static SERVERS: LazyLock<[Redis; 3]> =
            LazyLock::new(|| [(); 3].map(|()| Redis::start(&[])));
        Self::at_url(match count {
            1 => SERVERS[0].url(0),
            _ => quorum(&*SERVERS, 1, "0s"),
        })
    }

    pub(crate) fn zookeeper() -> Self {
        static SERVER: LazyLock<ZooKeeper> = LazyLock::new(ZooKeeper::start);
        Self::at_url(SERVER.url("schedules"))
    }

    /// Returns whether the store keeps a history, which the key-value stores do not.
    pub(crate) fn has_history(&self) -> bool {
        ["sqlite", "mysql", "postgres"]
            .iter()
            .any(|scheme| self.url.starts_with(scheme))
    }

    /// Sets the clock to a day and a time, which is in winter unless it ends with `+02`.
    pub(crate) fn at(&self, time: &str) -> &Self {
        let offset = if time.contains('+') { "" } else { "+01" };
        self.at_moment(format!("2021-{time}{offset}").parse().expect(time))
    }

    /// Sets the clock to a second after a moment, when cron has started its jobs.
    pub(crate) fn at_moment(&self, moment: Timestamp) -> &Self {
        self.clock.set_to(moment.as_second() + 1);
        self
    }

    pub(crate) fn shell(&self, command: &str) -> Dblock {
        let call = self
            .store
            .shell(&format!("exec {command}"))
            .env("DBLOCK_URL", &self.url)
            .env("K", &self.key);
        let needs_password = ["redis", "mysql", "postgres"]
            .iter()
            .any(|scheme| self.url.starts_with(scheme));
        let call = if needs_password {
            call.env(PASSWORD_VARIABLE, PASSWORD)
        } else {
            call
        };
        self.clock.on_the_host_of(call.env("TZ", BERLIN))
    }

    pub(crate) fn dblock(&self, words: &str) -> Output {
        self.shell(&format!("dblock {words}")).run()
    }

    /// Starts the line as cron does.
    pub(crate) fn cron(&self, options: &str, job: &str) -> Running {
        self.shell(&format!(
            "dblock run --key $K {options} -- sh -c {}",
            quoted(job)
        ))
        .start()
    }

    /// Runs a job that exits with `status`. Its command is the same for every status.
    #[track_caller]
    pub(crate) fn exits_with(&self, options: &str, status: i32) {
        let line = format!("dblock run --key $K {options} -- sh -c 'exit $STATUS'");
        let run = self.shell(&line).env("STATUS", status.to_string()).run();
        run.code(status).quiet();
    }

    /// Returns whether the job ran, and checks that cron has nothing to mail.
    #[track_caller]
    pub(crate) fn runs(&self, options: &str) -> bool {
        ran(self.cron(options, "echo ran"))
    }

    /// Starts `dblock run` on a host of that name, and returns what cron would mail and the output.
    pub(crate) fn on_host(&self, host: &str, options_and_job: &str) -> Output {
        let named = on_host(host);
        let line = format!("{named} dblock run --key $K {options_and_job}");
        self.shell(&line).run().code(0)
    }

    /// Returns what a user sees after typing the line.
    #[track_caller]
    pub(crate) fn typed(&self, options: &str) -> String {
        let line = quoted(&format!(
            "dblock run --key $K {options} -- sh -c 'echo ran'"
        ));
        let output = self
            .shell(&format!("script -qec {line} /dev/null"))
            .run()
            .code(0);
        output.text().trim().replace("\r\n  ", " ")
    }

    /// Returns what `dblock alert` newly sends about the fleet's key: `EVENT SEVERITY SUMMARY` for each
    /// change, without the key.
    #[track_caller]
    pub(crate) fn alerts(&self) -> Vec<String> {
        let output = self
            .dblock(r#"alert --match $K --command 'cat "$DBLOCK_JSON_FILE"'"#)
            .code(0);
        // On a shared server, a key that is new or retired gets a warning.
        let json = output
            .stderr_text()
            .split("dblock: warning: no known key")
            .next();
        let Some(json) = json.filter(|json| !json.is_empty()) else {
            return Vec::new();
        };
        let message: serde_json::Value = serde_json::from_str(json).expect("JSON");
        let describe = |change: &serde_json::Value| {
            let fields =
                ["event", "severity", "summary"].map(|name| change[name].as_str().expect(name));
            fields.join(" ").replace(&format!("{}: ", self.key), "")
        };
        message["changes"]
            .as_array()
            .expect("changes")
            .iter()
            .map(describe)
            .collect()
    }

    /// Returns a command on a host that has its own name, and keeps its files between commands.
    pub(crate) fn shell_on(&self, host: &str, command: &str) -> Dblock {
        let named = format!("{} {command}", on_host(host));
        self.shell(&named)
            .env("XDG_STATE_HOME", self.store.file(host))
    }

    /// Starts the alert line of a host. [`Change::all_in`] reads what it has sent.
    pub(crate) fn alert_on(&self, host: &str) -> Running {
        self.shell_on(
            host,
            r#"dblock alert --command 'jq -c . "$DBLOCK_JSON_FILE"'"#,
        )
        .start()
    }

    pub(crate) fn wait_for_waiters(&self, count: usize) {
        wait::until("the hosts to wait", || {
            let rows = self.dblock("status --json $K").json();
            let waiting = rows[0]["waiters"].as_array().map(Vec::len);
            wait::check(waiting == Some(count), rows.to_string())
        });
    }
}

#[track_caller]
pub(crate) fn ran(host: Running) -> bool {
    host.wait().code(0).quiet().text() == "ran\n"
}

/// One change in a message of `dblock alert`.
#[derive(Debug)]
pub(crate) struct Change {
    /// Its event, its severity, and its key if it has one.
    pub(crate) kind: String,
    pub(crate) summary: String,
    /// The text of the whole message.
    pub(crate) message: String,
}

impl Change {
    /// Waits for an alert line, which may wait a minute for its store. Returns its messages.
    #[track_caller]
    pub(crate) fn all_in(alert: Running) -> Vec<Vec<Self>> {
        let output = alert.wait_within(Duration::from_secs(180)).code(0);
        let message = |line: &str| {
            let message: serde_json::Value = serde_json::from_str(line).expect(line);
            let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
            let change = |change: &serde_json::Value| Self {
                kind: ["event", "severity", "key"]
                    .map(|name| text(&change[name]))
                    .join(" ")
                    .trim_end()
                    .to_owned(),
                summary: text(&change["summary"]),
                message: text(&message["text"]),
            };
            message["changes"]
                .as_array()
                .expect("changes")
                .iter()
                .map(change)
                .collect()
        };
        output.stderr_text().lines().map(message).collect()
    }
}
