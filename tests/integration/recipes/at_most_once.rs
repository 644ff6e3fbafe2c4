//! The recipes of docs/at-most-once.md, on a host in Berlin whose clock is set to 2027.

use std::fs;

use nix::sys::signal::Signal::SIGTERM;

use crate::recipes::{
    COLLECTIONS, Host, OWN_SPOOL, configuration_in, cron_command, inline_code, recipe, recipe_in,
    taking_proposals,
};
use crate::support::dblock::{Dblock, Output};
use crate::support::faketime::FalseClock;
use crate::support::fleet::BERLIN;
use crate::support::host_names::may_name_hosts;
use crate::support::jobs::quoted;

const PAGE: &str = include_str!("../../../docs/at-most-once.md");

/// Logs its due time, and then fails or hangs on request.
const JOB: &str = r#"#!/bin/sh
echo "${DBLOCK_DUE%%T*}" >>"$CALLS"
if [ -n "${HANGS-}" ]; then unset LD_PRELOAD; echo $$; exec sleep 600; fi
exit "${STATUS-0}"
"#;

struct Site {
    host: Host,
    clock: FalseClock,
}

impl Site {
    /// Installs a crontab on 20 December.
    fn with_crontab(crontab: &str) -> Self {
        let site = Self {
            host: Host::with_crontab(""),
            clock: FalseClock::new(),
        };
        site.host.program("invoices.sh", JOB);
        site.host.program("charge.sh", JOB);
        let settings = format!("url = '{}'\n", site.host.store.url());
        fs::write(configuration_in(&site.host.programs), settings).expect("a file");

        site.write_crontab(crontab);
        site.at("2026-12-20 10:00")
            .follow(inline_code(PAGE, "dblock crontab --install"));
        site
    }

    fn with_entry() -> Self {
        Self::with_crontab(recipe_in(PAGE, "The entry")[0])
    }

    fn write_crontab(&self, entries: &str) {
        // `--install` declares the jobs with the crontab's variables, so those need the false clock too.
        let variables = self.call("env | grep -E '^(PATH|TZ|FAKETIME_\\w+)='").run();
        let text = format!("{}{entries}\n", variables.text());
        fs::write(self.host.programs.join("installed"), self.localize(&text)).expect("a file");
    }

    fn localize(&self, text: &str) -> String {
        let folder = format!("{}/", self.host.programs.display());
        text.replace("/opt/", &folder).replace("/etc/", &folder)
    }

    fn at(&self, time: &str) -> &Self {
        let moment: jiff::Timestamp = format!("{time}+01").parse().expect(time);
        self.clock.set_to(moment.as_second() + 1);
        self
    }

    fn call(&self, script: &str) -> Dblock {
        let call = self.host.call(script).env("HOME", &self.host.programs);
        self.clock.on_the_host_of(call.env("TZ", BERLIN))
    }

    /// Returns the job's entry in the installed crontab.
    fn entry(&self) -> String {
        let crontab = fs::read_to_string(self.host.programs.join("installed")).expect("a file");
        let entry = crontab.lines().find(|line| line.contains("--every"));
        entry.expect("an entry").to_owned()
    }

    fn cron(&self) -> Dblock {
        self.call(&format!("exec {}", cron_command(&self.entry())))
    }

    /// Shuts the host down in the middle of a run of a crontab's entry.
    fn interrupt(&self, entry: &str) {
        let call = self.call(&format!("exec {}", cron_command(entry)));
        let mut run = call.env("HANGS", "1").start();
        run.job();
        run.signal(SIGTERM);
        run.wait();
    }

    /// Has `alice` type the commands into a terminal, after sudo. Returns what she sees.
    #[track_caller]
    fn follow(&self, commands: &str) -> Output {
        let commands = self.localize(&taking_proposals(commands)).replace("$ ", "");
        let script = quoted(&format!("stty cols 200 rows 50; set -e\n{commands}"));
        let call = self.call(&format!("script -qec {script} /dev/null"));
        call.env("SUDO_USER", "alice").run().code(0)
    }

    /// Returns the due date of each run so far. A run without `--every` has none.
    fn runs(&self) -> Vec<String> {
        self.host.calls().lines().map(str::to_owned).collect()
    }

    #[track_caller]
    fn assert_healthy(&self, is_healthy: bool) {
        let check = self.call("dblock status --check").run();
        assert_eq!(check.exit_status().success(), is_healthy, "{check:?}");
    }
}

#[test]
fn the_entry_and_the_comment_both_cover_a_host_that_lacks_the_option() {
    let comment = inline_code(PAGE, "# dblock: ");
    let converted = Site::with_crontab(&format!("{comment}\n0 6 1 * * /opt/invoices.sh"));

    for site in [Site::with_entry(), converted] {
        let lacking = site.entry().replace(" --at-most-once", "");
        assert_ne!(lacking, site.entry());
        site.at("2027-01-01 06:00").interrupt(&lacking);

        site.call(&cron_command(&lacking)).run().code(75);
        assert_eq!(site.runs(), ["2027-01-01"]);
    }
}

#[test]
fn an_interrupted_run_is_resolved_or_repeated_and_the_history_says_by_whom() {
    let [resolve, repeat] = recipe_in(PAGE, "After an interruption")[..] else {
        panic!("the page has other steps than this test knows");
    };
    if !may_name_hosts() {
        return;
    }
    let site = Site::with_entry();
    let as_root = format!("{OWN_SPOOL} && cat installed >>$SPOOL && exec \"$@\"");
    let sudo =
        format!("#!/bin/sh\nexec unshare --map-root-user --mount sh -c '{as_root}' - \"$@\"");
    site.host.program("sudo", &sudo);

    for (day, commands) in [("2027-01-01", resolve), ("2027-02-01", repeat)] {
        site.at(&format!("{day} 06:00")).interrupt(&site.entry());
        site.at(&format!("{day} 09:00")).assert_healthy(false);
        let card = site.call(inline_code(PAGE, "dblock status")).run();
        assert!(card.text().contains("how far the job got on"), "{card:?}");

        site.follow(commands);
        site.assert_healthy(true);
        site.follow(repeat);
    }
    assert_eq!(site.runs(), ["2027-01-01", "2027-02-01", "2027-02-01"]);

    // The auditor comes long after that.
    site.at("2027-12-20 10:00").follow("dblock gc");
    let shown = site.follow(recipe("Show who ran what")[0]);
    for fact in [
        "by hand: alice, for the run due at 2027-02-01 06:00 CET",
        ": sent the rest by hand",
        "by alice@",
        r#""by hand: alice""#,
        r#""2027-02-01T06:00:00+01:00""#,
    ] {
        assert!(shown.text().contains(fact), "{fact}: {shown:?}");
    }
}

#[test]
fn a_move_after_both_times_gives_each_month_one_run() {
    let site = Site::with_entry();
    site.at("2027-01-01 06:00").cron().run().code(0);

    site.write_crontab(&site.entry().replacen("0 6 1", "0 6 5", 1));
    let said = site
        .at("2027-01-06 10:00")
        .follow(recipe_in(PAGE, "Move the job's time")[0]);
    // The time of day depends on this machine's own zone, which cron might use.
    let notice = inline_code(PAGE, "\"invoices\" has already run")
        .replacen("DATE", "2027-01-01 06:00 CET", 1)
        .replacen("DATE", "2027-02-05", 1);
    let words: Vec<_> = said.text().split_whitespace().collect();
    assert!(words.join(" ").contains(&notice), "{said:?}");

    site.at("2027-02-05 05:00").assert_healthy(true);
    site.at("2027-02-05 06:00").cron().run().code(0);
    assert_eq!(site.runs(), ["2027-01-01", "2027-02-05"]);
}

#[test]
fn the_dates_of_a_move_come_before_the_confirmation_and_declining_changes_nothing() {
    let site = Site::with_entry();
    site.at("2027-01-01 06:00").cron().run().code(0);
    site.write_crontab(&site.entry().replacen("0 6 1", "0 6 5", 1));

    site.at("2027-01-03 10:00");
    for (answer, status) in [("no", 64), ("yes", 0)] {
        let install = format!("echo {answer} | script -qec 'dblock crontab --install' /dev/null");
        let screen = site.call(&install).run().code(status);

        let words: Vec<_> = screen.text().split_whitespace().collect();
        let text = words.join(" ");
        let (before, after) = text.split_once("Install the new crontab?").expect(&text);
        let dates = "has already run for 2027-01-01 06:00 CET, and is next due at 2027-01-05";
        assert!(before.contains(dates), "{text}");
        assert!(!after.contains("has already run"), "{text}");
    }
}

#[test]
fn status_offers_no_rerun_that_a_move_has_made_impossible() {
    for has_failed in [true, false] {
        let site = Site::with_entry();
        let mut expected = vec!["2027-01-01"];
        site.at("2027-01-01 06:00").cron().run().code(0);
        if has_failed {
            let failing = site.at("2027-02-01 06:00").cron().env("STATUS", "1");
            failing.run().code(1);
            expected.push("2027-02-01");
        }

        site.write_crontab(&site.entry().replacen("0 6 1", "0 6 5", 1));
        site.at("2027-02-02 10:00")
            .follow("dblock crontab --install");
        let card = site.call("dblock status invoices").run();
        assert!(!card.text().contains("dblock run"), "{card:?}");
        assert_eq!(
            card.text().contains("before the next run at Fri"),
            has_failed,
            "{card:?}"
        );

        // It would be for 5 January, and send that month's invoices again.
        site.follow(&cron_command(&site.entry()));
        site.assert_healthy(false);

        site.at("2027-02-05 06:00").cron().run().code(0);
        expected.push("2027-02-05");
        assert_eq!(site.runs(), expected);
    }
}

#[test]
fn making_up_an_earlier_run_does_not_hide_the_latest_failure() {
    let site = Site::with_crontab(
        "0 6 * * * dblock run --every '0 6 * * *' --key charges --at-most-once -- /opt/charge.sh",
    );
    site.at("2027-01-04 06:00").cron().run().code(0);
    let failing = site.at("2027-01-06 06:00").cron().env("STATUS", "1");
    failing.run().code(1);

    site.at("2027-01-06 09:00")
        .follow(recipe("Make up an earlier run")[0]);
    assert_eq!(site.runs(), ["2027-01-04", "2027-01-06", "2027-01-05"]);
    site.assert_healthy(false);
}

#[test]
fn an_early_run_is_not_repeated_by_a_late_start_and_a_holiday_skips_no_invoices() {
    let [entry, wrapper, run_early] = recipe("Run the invoices early")[..] else {
        panic!("the page has other steps than this test knows");
    };
    let site = Site::with_entry();
    site.at("2027-01-01 06:00").cron().run().code(0);

    site.host.program("unless-sent.sh", &site.localize(wrapper));
    for (list, date) in [
        ("/etc/invoices", "2027-02-01\n"),
        ("/etc/holidays", "2027-03-01\n"),
    ] {
        let path = site.localize(inline_code(COLLECTIONS[0], list));
        fs::write(path, date).expect("a file");
    }
    site.write_crontab(entry);
    site.at("2027-01-29 10:00").follow(run_early);

    for time in ["2027-02-01 06:00", "2027-02-02 09:00", "2027-03-01 06:00"] {
        site.at(time).cron().run().code(0);
    }
    site.assert_healthy(true);
    assert_eq!(site.runs(), ["2027-01-01", "", "2027-03-01"]);
}

#[test]
fn once_the_option_is_turned_off_an_interrupted_run_is_restarted() {
    let site = Site::with_entry();
    site.at("2027-01-01 06:00").cron().run().code(0);

    site.write_crontab(&site.entry().replace(" --at-most-once", ""));
    let notice = "--at-most-once still applies";
    let before = site
        .at("2027-01-02 10:00")
        .follow("dblock crontab --install");
    assert!(before.text().contains(notice), "{before:?}");
    let after = site.follow(recipe_in(PAGE, "Turn the option off")[0]);
    assert!(!after.text().contains(notice), "{after:?}");

    site.at("2027-02-01 06:00").interrupt(&site.entry());
    site.cron().run().code(0);
    assert_eq!(site.runs(), ["2027-01-01", "2027-02-01", "2027-02-01"]);
}
