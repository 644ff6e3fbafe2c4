//! Jobs whose entries test the date: for the last day of a month, or for its first Monday.

use std::fs;

use super::crontab;
use super::install::Host;
use crate::support::fleet::Fleet;
use crate::support::running::Running;

const LAST_DAY: &str = r#"[ "$(date -d tomorrow +\%d)" = 01 ]"#;

/// Logs a run, unless there is a file `broken`.
const JOB: &str = "sh job";

/// What 0.2.11 made of a month-end entry.
fn entry_of_earlier_version() -> String {
    format!(
        "30 23 28-31 * * dblock run --every '30 23 28-31 * *' --key close-835e -- /bin/sh -c \
         '! {LAST_DAY} || {{ {JOB}; }}'\n"
    )
}

/// Returns each spelling of a month-end entry.
fn month_end_entries() -> [String; 3] {
    [
        format!("{LAST_DAY} && {JOB}"),
        format!("{} || {JOB}", LAST_DAY.replace(" = ", " != ")),
        format!("if {LAST_DAY}; then {JOB}; fi"),
    ]
    .map(|command| format!("30 23 28-31 * * {command}\n"))
}

struct Site {
    fleet: Fleet<'static>,
    /// The command of the converted entry.
    command: String,
}

impl Site {
    fn with_entry(entry: &str) -> Self {
        let mut fleet = Fleet::embedded();
        let script = "test ! -e broken && echo run >>runs";
        fs::write(fleet.store.file("job"), script).expect("a file");

        let converted = crontab(&[], entry).code(0);
        let command = converted.text().splitn(6, ' ').last().expect("a command");
        let mut words = command.split(' ').skip_while(|word| *word != "--key");
        words.nth(1).expect("a key").clone_into(&mut fleet.key);
        let command = command.replace("\\%", "%");
        Self { fleet, command }
    }

    fn start(&self, time: &str, command: &str) -> Running {
        let call = self.fleet.at(time).shell("sh -c \"$LINE\"");
        let directory = self.fleet.store.file("");
        call.env("LINE", command).cwd(&directory).start()
    }

    fn cron(&self, time: &str) {
        self.start(time, &self.command).wait();
    }

    /// Starts the entry in the evening while its key is blocked, and lifts the block after midnight.
    fn cron_held_up(&self, evening: &str, next_day: &str, is_due: bool) {
        self.fleet.at(evening).dblock("block $K").code(0);
        let start = self.start(evening, &self.command);
        if is_due {
            self.fleet.wait_for_waiters(1);
            self.fleet.at(next_day).dblock("unblock $K").code(0);
            start.wait().code(0);
        } else {
            start.wait().code(1).quiet();
            self.fleet.at(next_day).dblock("unblock $K").code(0);
        }
    }

    fn runs(&self) -> usize {
        let log = fs::read_to_string(self.fleet.store.file("runs"));
        log.unwrap_or_default().lines().count()
    }

    fn next_step(&self, time: &str) -> String {
        let card = self.fleet.at(time).dblock("status $K");
        // After a missed run, the first step is to check cron, and the command comes later.
        let step = ["run it  ", "do now  "]
            .iter()
            .find_map(|label| card.text().split_once(label)?.1.lines().next());
        step.unwrap_or_else(|| panic!("{card:?}")).trim().to_owned()
    }
}

#[test]
fn month_end_job_runs_once_whichever_evening_is_held_up_past_midnight() {
    for entry in month_end_entries() {
        let site = Site::with_entry(&entry);
        site.cron_held_up("01-30 23:30", "01-31 00:01", false);
        assert_eq!(site.runs(), 0, "{entry}");

        site.cron_held_up("01-31 23:30", "02-01 00:01", true);
        assert_eq!(site.runs(), 1, "{entry}");
        site.fleet
            .at("02-01 09:00")
            .dblock("status --check")
            .code(0);
    }
}

#[test]
fn job_of_the_first_monday_runs_although_it_is_held_up_past_midnight() {
    let site = Site::with_entry(&format!("30 23 1-7 * * [ $(date +\\%u) = 1 ] && {JOB}\n"));
    site.cron("01-03 23:30");
    site.cron_held_up("01-04 23:30", "01-05 00:01", true);
    site.cron("01-05 23:30");

    assert_eq!(site.runs(), 1);
    site.fleet
        .at("01-06 09:00")
        .dblock("status --check")
        .code(0);
}

#[test]
fn suggested_rerun_of_a_month_end_job_works_on_the_next_morning() {
    for (entry, fails) in month_end_entries().iter().zip([true, false, true]) {
        let site = Site::with_entry(entry);
        site.cron("01-31 23:30");
        if fails {
            let broken = site.fleet.store.file("broken");
            fs::write(&broken, "").expect("a file");
            site.cron("02-28 23:30");
            fs::remove_file(broken).expect("a file");
        }

        // The rerun needs the variables of this test, as it would need those of a crontab.
        let rerun = site.next_step("03-01 09:00");
        site.start("03-01 09:05", &rerun).wait().code(0);
        assert_eq!(site.runs(), 2, "{entry}");
        site.fleet.dblock("status --check").code(0);
    }
}

#[test]
fn no_rerun_is_suggested_that_would_test_the_date_again() {
    let site = Site::with_entry(&entry_of_earlier_version());
    fs::write(site.fleet.store.file("broken"), "").expect("a file");
    site.cron("01-31 23:30");

    assert_eq!(
        site.next_step("02-01 09:00"),
        "run its crontab line with --trigger manual, leaving out the date test"
    );
}

#[test]
fn install_upgrades_and_declares_an_entry_of_an_earlier_version() {
    let path = format!("PATH={}\n", super::search_path().display());
    let host = Host::new(&(path.clone() + &entry_of_earlier_version()));
    let check = || host.shell("dblock crontab --check -v installed").run();
    check().code(0).says(&["'dblock crontab --install' moves"]);

    host.install("--yes").code(0);

    let run = "dblock run --every '30 23 L * *' --key close-835e";
    let entry = format!("30 23 28-31 * * {LAST_DAY} && {run} -- {JOB}\n");
    assert_eq!(host.read("installed"), path + &entry);
    assert_eq!(host.declared_keys(), ["close-835e"]);
    check().code(0).stdout("no problems\n");
}
