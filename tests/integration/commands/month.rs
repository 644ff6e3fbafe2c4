//! An ordinary month on three hosts with MariaDB: each event causes the messages that a person on call
//! wants, and no others. It is March 2021 in Berlin.

use std::fs;

use jiff::civil::Weekday;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use nix::sys::signal::Signal::{SIGKILL, SIGTERM};

use crate::support::faketime::FalseClock;
use crate::support::fleet::{BERLIN, Change, Fleet};
use crate::support::host_names::may_name_hosts;
use crate::support::running::Running;
use crate::support::server::Server;
use crate::support::store::TestStore;

const SYNC: &str = "--key sync --every '*/15 * * * *'";
const DUMP: &str = "--key dump --every '0 1 * * *' --tries 1";
/// The clock jumps while it runs, which a lease of the usual length would not survive.
const REPORT: &str = "--key report --every '0 2 * * *' --tries 1 --timeout 6h --grace 4h --ttl 12h";
const INVOICES: &str = "--key invoices --every '0 6 1 * *' --at-most-once --wait 2h";

const STEP: SignedDuration = SignedDuration::from_mins(15);
const TABLES: [&str; 3] = ["dblock_lock", "dblock_history", "dblock_skip"];

struct Month<'server> {
    fleet: Fleet<'server>,
    /// The next quarter of an hour that has not been played.
    next: Timestamp,
    hosts: Vec<&'static str>,
    has_sync: bool,
    cleanup_day: Weekday,
    report_command: &'static str,
    messages: Vec<Vec<Change>>,
}

fn moment(time: &str) -> Timestamp {
    let offset = if time > "28 02" { "+02" } else { "+01" };
    format!("2021-03-{time}{offset}").parse().expect(time)
}

impl Month<'_> {
    fn at(&mut self, time: &str) -> &mut Self {
        self.fleet.at_moment(moment(time));
        self
    }

    /// Plays what cron does before a time. The alert lines run only a few times a day, to save time.
    fn play_until(&mut self, time: &str) -> &mut Self {
        let zone = TimeZone::posix(BERLIN).expect("a zone");
        while self.next < moment(time) {
            let local = zone.to_datetime(self.next);
            self.fleet.at_moment(self.next);
            if self.has_sync {
                self.fleet
                    .dblock(&format!("run {SYNC} true"))
                    .code(0)
                    .quiet();
            }
            // On the 28th there is no 02:00, and cron starts that job at 03:00.
            let report_hour = if local.day() == 28 { 3 } else { 2 };
            match (local.hour(), local.minute()) {
                (1, 0) => self.start_on_all_hosts(DUMP, "true"),
                (hour, 0) if hour == report_hour => {
                    self.start_on_all_hosts(REPORT, self.report_command)
                }
                (4, 0) if local.weekday() == self.cleanup_day => {
                    self.start_on_all_hosts(&self.cleanup(), "true")
                }
                (7 | 22, 0) => self.alert(),
                _ => {}
            }
            self.next += STEP;
        }
        self.at(time)
    }

    /// Leaves out what cron does before a time, because the test plays it, or no job can run.
    fn skip_until(&mut self, time: &str) -> &mut Self {
        self.next = moment(time);
        self
    }

    fn sync(&self) {
        self.start_on_all_hosts(SYNC, "true");
    }

    fn cleanup(&self) -> String {
        format!(
            "--key cleanup --every '0 4 * * {}'",
            self.cleanup_day.to_sunday_zero_offset()
        )
    }

    fn start_on(&self, host: &str, line: &str, job: &str) -> Running {
        self.fleet
            .shell_on(host, &format!("dblock run {line} -- {job}"))
            .start()
    }

    /// Starts a job that runs until it is stopped.
    fn begin_on(&self, host: &str, line: &str) -> Running {
        let mut run = self.start_on(host, line, "sh -c 'echo $$; exec sleep 600'");
        run.job();
        run
    }

    /// One after another, so that the later hosts find the job done and need not wait for their turn.
    fn start_on_all_hosts(&self, line: &str, job: &str) {
        for host in &self.hosts {
            self.start_on(host, line, job).wait().code(0).quiet();
        }
    }

    fn alert(&mut self) {
        let lines = Vec::from_iter(self.hosts.iter().map(|host| self.fleet.alert_on(host)));
        self.messages
            .extend(lines.into_iter().flat_map(Change::all_in));
    }

    /// Checks the messages since the last check, and returns their text.
    #[track_caller]
    fn expect(&mut self, wanted: &[&str]) -> String {
        let messages = std::mem::take(&mut self.messages);
        let kinds =
            |message: &Vec<Change>| Vec::from_iter(message.iter().map(|it| &*it.kind)).join(", ");
        assert_eq!(
            Vec::from_iter(messages.iter().map(kinds)),
            wanted,
            "{messages:#?}"
        );
        messages
            .iter()
            .map(|message| &*message[0].message)
            .collect()
    }

    fn a_host_loses_power_during_the_invoices(&mut self) {
        let run = self.play_until("01 06:00").begin_on("web-1", INVOICES);
        run.signal(SIGKILL);
        run.wait();
        self.play_until("01 06:10");
        let second = self.start_on("web-2", INVOICES, "sh -c 'echo $$; exec sleep 600'");
        second.wait().code(75).stdout("");
        self.alert();
        let text = self.expect(&["trouble critical invoices"]);
        assert!(text.contains("check how far the job got"), "{text}");
        self.fleet
            .dblock("resolve invoices --reason 'sent by hand'")
            .code(0);
        self.play_until("02 00:00")
            .expect(&["recovered info invoices"]);
    }

    fn a_host_is_rebooted_during_the_dump(&mut self) {
        self.play_until("03 01:00").sync();
        let run = self.begin_on("web-1", DUMP);
        run.signal(SIGTERM);
        run.wait();
        self.start_on("web-2", DUMP, "true").wait().code(0);
        self.skip_until("03 01:15").play_until("04 00:00");
        self.expect(&["trouble warning dump, recovered info dump"]);
    }

    fn a_deployment_changes_the_report(&mut self) {
        self.play_until("05 02:00").sync();
        for (host, job) in [
            ("web-1", "true --new"),
            ("web-2", "true"),
            ("web-3", "true"),
        ] {
            self.start_on(host, REPORT, job).wait().code(0).quiet();
        }
        self.report_command = "true --new";
        self.skip_until("05 02:15")
            .play_until("08 02:00")
            .expect(&[]);
    }

    fn the_report_fails_and_is_run_by_hand(&mut self) {
        let (script, due) = (
            self.fleet.store.file("report.sh"),
            self.fleet.store.file("due"),
        );
        fs::write(&script, "exit 3").expect("a file");
        self.sync();
        let line = format!("dblock run {REPORT} -- sh {}", script.display());
        self.fleet
            .shell_on("web-1", &line)
            .cwd(script.parent().expect("a folder"))
            .run()
            .code(3);
        self.skip_until("08 02:15").play_until("08 09:00");
        let text = self.expect(&["trouble critical report"]);
        fs::write(&script, format!("echo $DBLOCK_DUE >{}", due.display())).expect("a file");
        let command = text
            .lines()
            .find_map(|line| line.trim().strip_prefix("do now"))
            .expect("a command");
        self.fleet
            .shell_on("web-1", "sh -c \"$PASTED\"")
            .env("PASTED", command)
            .run()
            .code(0);
        assert_eq!(
            fs::read_to_string(due).expect("a run"),
            "2021-03-08T02:00:00+01:00\n"
        );
        self.play_until("09 00:00")
            .expect(&["recovered info report"]);
    }

    fn the_database_is_upgraded(&mut self, server: &Server) {
        self.play_until("10 10:02");
        self.fleet
            .dblock("block --match '*' --for 1h --wait 10m --reason upgrade")
            .code(0);
        self.at("10 10:20").alert();
        server.kill();
        self.at("10 10:25").alert();
        self.at("10 10:40").alert();
        server.start_again();
        self.at("10 10:45").alert();
        self.at("10 10:55")
            .fleet
            .dblock("unblock --match '*'")
            .code(0);
        self.skip_until("10 11:00").play_until("11 00:00");
        let [down, up] = [["store-down info"; 3], ["store-up info"; 3]];
        let end = ["recovered info sync, missed info sync"];
        self.expect(&[&["trouble info sync"][..], &down, &up, &end].concat());
    }

    fn the_first_host_is_switched_off(&mut self) {
        self.play_until("13 12:00").hosts.remove(0);
        let text = self.play_until("14 23:00").expect(&["suspected info"]);
        assert!(
            text.starts_with("INFO: web-1 has not been seen since ")
                && text.contains("web-2 has started dump, report"),
            "{text}"
        );
        self.fleet.dblock("retire --host web-1").code(0);
    }

    fn the_database_is_unavailable_for_two_hours(&mut self, server: &Server) {
        self.play_until("15 10:01").alert();
        server.kill();
        self.at("15 10:05").alert();
        self.at("15 12:00").alert();
        server.start_again();
        self.at("15 12:10").alert();
        self.skip_until("15 12:15").play_until("16 00:00");
        let [down, up] = [["store-down critical"; 2], ["store-up info"; 2]];
        let text = self.expect(&[&down[..], &up, &["missed warning sync"]].concat());
        assert!(
            text.contains("8 due times") && text.contains("the store was down"),
            "{text}"
        );
    }

    fn the_cleanup_is_moved_to_saturday(&mut self) {
        self.play_until("18 15:00").cleanup_day = Weekday::Saturday;
        let crontab = format!("0 4 * * 6 dblock run {} -- true\n", self.cleanup());
        self.fleet
            .shell("dblock crontab --declare")
            .stdin(&crontab)
            .run()
            .code(0);
        self.play_until("20 00:30").expect(&[]);
    }

    fn the_database_is_restored(&mut self, server: &Server) {
        let database = self.fleet.store.database().name().to_owned();
        let for_each_table = |statements: &[&str]| {
            for table in TABLES {
                for statement in statements {
                    server.execute(&statement.replace('#', &format!("{database}.{table}")));
                }
            }
        };
        for_each_table(&[
            "CREATE TABLE #_dump LIKE #",
            "INSERT INTO #_dump SELECT * FROM #",
        ]);
        self.play_until("20 10:00");
        for_each_table(&["DELETE FROM #", "INSERT INTO # SELECT * FROM #_dump"]);
        self.play_until("20 10:05").alert();
        let lost = "trouble warning cleanup, trouble warning dump, trouble warning report, missed warning sync";
        let text = self.expect(&[lost]);
        assert_eq!(text.matches("gone back in time").count(), 4, "{text}");
        assert!(!text.contains("dblock run"), "{text}");
        self.fleet
            .dblock("resolve --match '*' --yes --reason 'they had run'")
            .code(0);
        self.play_until("21 00:00");
        self.expect(&["recovered info cleanup, recovered info dump, recovered info report"]);
    }

    fn the_report_takes_three_hours(&mut self) {
        self.play_until("31 02:00");
        let gate = self.fleet.store.gate();
        let line = format!("dblock run {REPORT} -- sh -c \"$JOB\"");
        let run = self
            .fleet
            .shell_on("web-2", &line)
            .env("JOB", format!("echo $$; {}", gate.wait()));
        let mut run = run.start();
        run.job();
        for time in ["31 03:05", "31 04:55"] {
            self.at(time).alert();
        }
        gate.open();
        run.wait().code(0).quiet();
        self.skip_until("31 05:00")
            .play_until("31 23:00")
            .expect(&[]);
    }
}

#[test]
fn slow_each_event_of_an_ordinary_month_causes_the_messages_that_are_wanted() {
    if !may_name_hosts() {
        return;
    }

    let clock = FalseClock::new();
    clock.set_to(moment("01 00:00").as_second());
    let server = Server::start_under(&clock, "UTC");
    let mut month = Month {
        fleet: Fleet::under(clock, TestStore::on(&server)),
        next: moment("01 00:00"),
        hosts: vec!["web-1", "web-2", "web-3"],
        has_sync: true,
        cleanup_day: Weekday::Sunday,
        report_command: "true",
        messages: Vec::new(),
    };
    month.a_host_loses_power_during_the_invoices();
    month.a_host_is_rebooted_during_the_dump();
    month.a_deployment_changes_the_report();
    month.the_report_fails_and_is_run_by_hand();
    month.the_database_is_upgraded(&server);
    month.the_first_host_is_switched_off();
    month.the_database_is_unavailable_for_two_hours(&server);
    month.the_cleanup_is_moved_to_saturday();
    month.the_database_is_restored(&server);
    month.play_until("24 12:05").has_sync = false;
    month.fleet.dblock("retire sync").code(0);
    month.the_report_takes_three_hours();
}
