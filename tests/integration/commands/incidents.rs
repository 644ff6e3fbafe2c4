//! One incident is one message: what `dblock alert` and cron's mail make of maintenance, an outage
//! and a restore.

use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use crate::support::faketime::FalseClock;
use crate::support::fleet::{Change, Fleet, NIGHTLY};
use crate::support::host_names::may_name_hosts;
use crate::support::proxy::Proxy;
use crate::support::redis::Redis;
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::wait;

const QUARTERLY: &str = "--every '*/15 * * * *'";
const NOTHING: [&str; 0] = [];

/// Hosts whose lock file can be removed and restored. Unlike with a server, the alert line does not
/// wait a minute for that.
struct Site(Fleet<'static>);

impl Site {
    fn new() -> Self {
        let mut fleet = Fleet::embedded();
        "job".clone_into(&mut fleet.key);
        Self(fleet)
    }

    fn file(&self) -> PathBuf {
        self.0.url.strip_prefix("sqlite:").expect("a file").into()
    }

    /// Returns the names of the files that make up the store, and of their copies.
    fn parts(&self) -> [[String; 2]; 3] {
        let file = self.file().display().to_string();
        ["", "-wal", "-shm"].map(|part| [format!("{file}{part}"), format!("{file}.dump{part}")])
    }

    fn dump(&self) {
        for [file, copy] in self.parts() {
            fs::remove_file(&copy).ok();
            fs::copy(file, copy).ok();
        }
    }

    fn restore(&self) {
        for [file, copy] in self.parts() {
            fs::remove_file(&file).ok();
            fs::copy(copy, file).ok();
        }
    }

    /// Makes the store unusable until the next [`Self::restore`].
    fn make_store_unavailable(&self) {
        self.dump();
        for [file, _] in self.parts() {
            fs::remove_file(file).ok();
        }
        fs::write(self.file(), "not a database ".repeat(100)).expect("a file");
    }

    #[track_caller]
    fn run(&self, time: &str, line: &str) {
        assert!(self.0.at(time).runs(line));
    }

    #[track_caller]
    fn changes_on(&self, host: &str, time: &str) -> Vec<Change> {
        Change::all_in(self.0.at(time).alert_on(host))
            .into_iter()
            .flatten()
            .collect()
    }

    #[track_caller]
    fn kinds(&self, time: &str) -> Vec<String> {
        self.changes_on("web-1", time)
            .into_iter()
            .map(|it| it.kind)
            .collect()
    }

    /// Returns the one change of a message, which has this kind.
    #[track_caller]
    fn only(&self, time: &str, kind: &str) -> Change {
        let mut changes = self.changes_on("web-1", time);
        assert_eq!(
            Vec::from_iter(changes.iter().map(|it| &it.kind)),
            [kind],
            "{changes:?}"
        );
        changes.remove(0)
    }

    /// Plays an outage that the alert line sees begin, and leaves it to report the end.
    #[track_caller]
    fn outage(&self, before: &str, noticed: &str) {
        assert_eq!(self.kinds(before), NOTHING);
        self.make_store_unavailable();
        self.only(noticed, "store-down critical");
        self.restore();
    }
}

#[track_caller]
fn assert_says(text: &str, wanted: &[&str], unwanted: &[&str]) {
    assert!(wanted.iter().all(|words| text.contains(words)), "{text}");
    assert!(!unwanted.iter().any(|words| text.contains(words)), "{text}");
}

#[test]
fn an_outage_within_maintenance_pages_only_if_it_lasts_longer() {
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.run("01-04 02:00", NIGHTLY);
    site.0
        .at("01-04 10:00")
        .dblock("block --match '*' --for 1h")
        .code(0);
    assert_eq!(site.kinds("01-04 10:00"), NOTHING);
    site.make_store_unavailable();
    let planned = site.only("01-04 10:05", "store-down info");
    assert_says(
        &planned.message,
        &["maintenance that lasts until"],
        &["doctor"],
    );
    assert_eq!(site.kinds("01-04 10:55"), NOTHING);
    let overdue = site.only("01-04 11:05", "store-down critical");
    assert_says(
        &overdue.summary,
        &["first noticed at 10:05", "maintenance ended at"],
        &[],
    );
    assert_eq!(site.kinds("01-04 11:10"), NOTHING);
    site.restore();
    site.only("01-04 11:15", "store-up info");
}

#[test]
fn a_short_outage_is_not_blamed_for_the_holiday_before_it() {
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.run("01-08 02:00", NIGHTLY);
    site.outage("01-08 18:05", "01-11 08:10");
    let mut changes = site.changes_on("web-1", "01-11 08:15");
    site.run("01-12 02:00", NIGHTLY);
    changes.extend(site.changes_on("web-1", "01-12 02:05"));
    let text = String::from_iter(changes.into_iter().map(|it| it.summary));
    assert_says(&text, &["NOT TRIED", "3 due times"], &["was down"]);
}

#[test]
fn an_outage_pages_unless_every_job_in_use_was_blocked_with_an_end() {
    if !may_name_hosts() {
        return;
    }

    for commands in [
        &["block job"][..],
        &["block job --for 1h", "run --key other --every 1d true"],
        &["block job --for 1h", "run --key other true"],
        &["block job --for 1h", "unblock job"],
    ] {
        let site = Site::new();
        site.run("01-04 02:00", NIGHTLY);
        for command in commands {
            site.0.dblock(command).code(0);
        }
        site.outage("01-04 02:05", "01-04 02:10");
    }
}

#[test]
fn the_end_of_an_outage_promises_no_message_for_runs_that_the_grace_allows_to_lose() {
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    let line = format!("{QUARTERLY} --grace 1h");
    site.run("01-04 01:00", &line);
    site.outage("01-04 01:01", "01-04 01:05");
    let end = site.only("01-04 01:40", "store-up info");
    assert_says(&end.summary, &[], &["alerted", "missed"]);

    site.run("01-04 01:45", &line);
    assert_eq!(site.kinds("01-04 01:50"), NOTHING);
}

#[test]
fn a_frequent_job_gets_time_to_recover_from_an_outage_and_its_lost_runs_are_reported_once() {
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.run("01-04 01:00", QUARTERLY);
    site.outage("01-04 01:01", "01-04 01:05");
    let end = site.only("01-04 01:40", "store-up info");
    assert_says(&end.summary, &["can use the store again"], &["job"]);
    site.run("01-04 01:45", QUARTERLY);
    let missed = site.only("01-04 01:50", "missed warning job");
    assert_says(&missed.summary, &["2 due times", "the store was down"], &[]);
    assert_eq!(site.kinds("01-04 01:55"), NOTHING);

    let later = site.only("01-04 02:05", "trouble critical job");
    assert_says(
        &later.message,
        &["cron is running", "--declare"],
        &["was down"],
    );
}

#[test]
fn a_job_that_does_not_recover_from_an_outage_gets_its_own_incident() {
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.run("01-04 01:00", QUARTERLY);
    site.outage("01-04 01:01", "01-04 01:05");
    site.only("01-04 01:40", "store-up info");
    assert_eq!(site.kinds("01-04 01:45"), NOTHING);
    let trouble = site.only("01-04 01:50", "trouble critical job");
    assert_says(&trouble.message, &["cron is running"], &[]);
}

#[test]
fn a_nightly_job_gets_an_hour_if_its_hosts_may_still_be_waiting() {
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.run("01-04 02:00", NIGHTLY);
    site.outage("01-05 01:50", "01-05 01:55");
    site.only("01-05 05:00", "store-up info");
    assert_eq!(site.kinds("01-05 05:55"), NOTHING);
    let trouble = site.only("01-05 06:05", "trouble critical job");
    assert_says(
        &trouble.message,
        &["due at 02:00", "the store was down", "dblock run"],
        &["cron is running"],
    );
}

#[test]
fn a_job_whose_hosts_have_given_up_needs_a_person_at_once() {
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.run("01-04 02:00", NIGHTLY);
    site.outage("01-05 01:50", "01-05 01:55");
    let changes = site.changes_on("web-1", "01-05 15:00");
    assert_eq!(
        Vec::from_iter(changes.iter().map(|it| &it.kind)),
        ["store-up info", "trouble critical job"]
    );
    assert_says(&changes[1].summary, &["the store was down"], &[]);
}

#[test]
fn an_outage_excuses_no_job_that_was_due_before_it() {
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.run("01-04 02:00", NIGHTLY);
    site.outage("01-05 02:30", "01-05 02:35");
    let changes = site.changes_on("web-1", "01-05 04:00");
    assert_says(
        &changes[1].message,
        &["NOT TRIED", "cron is running"],
        &["was down"],
    );
}

/// Returns a site whose store has lost the success of the second night.
fn restored_site() -> Site {
    let site = Site::new();
    site.run("01-04 02:00", NIGHTLY);
    site.dump();
    site.run("01-05 02:00", NIGHTLY);
    assert_eq!(site.kinds("01-05 02:05"), NOTHING);
    site.restore();
    site
}

#[test]
fn a_lost_success_is_a_warning_without_a_rerun_that_resolve_ends() {
    if !may_name_hosts() {
        return;
    }

    let site = restored_site();
    let warning = site.only("01-05 10:00", "trouble warning job");
    assert_says(
        &warning.message,
        &[
            "gone back in time",
            "02:00",
            "results were lost",
            "dblock resolve job",
        ],
        &["dblock run", "cron"],
    );
    assert_eq!(site.changes_on("new-host", "01-05 10:05").len(), 0);
    site.0.dblock("resolve job --reason 'it had run'").code(0);
    site.only("01-05 10:10", "recovered info job");
    site.run("01-06 02:00", NIGHTLY);
    assert_eq!(site.kinds("01-06 02:05"), NOTHING);
}

/// Returns a site whose store has failed at 09:00, and the URL of a copy of it.
fn site_with_an_outage_and_a_copy() -> (Site, String) {
    let site = Site::new();
    site.run("01-04 02:00", NIGHTLY);
    assert_eq!(site.kinds("01-04 08:55"), NOTHING);
    site.make_store_unavailable();
    site.only("01-04 09:00", "store-down critical");
    let url = format!("{}.dump", site.0.url);
    (site, url)
}

#[test]
fn a_store_that_is_restored_under_another_url_names_the_outage_as_the_cause() {
    if !may_name_hosts() {
        return;
    }

    let (mut site, url) = site_with_an_outage_and_a_copy();
    site.0.url = url;
    // The job's hosts may still be waiting for the store.
    assert_eq!(site.kinds("01-05 04:00"), NOTHING);
    let lost = site.only("01-05 05:05", "trouble critical job");
    assert_says(&lost.message, &["the store was down"], &["cron is running"]);
}

#[test]
fn a_copy_that_is_watched_beside_the_original_does_not_end_its_outage() {
    if !may_name_hosts() {
        return;
    }

    let (mut site, copy) = site_with_an_outage_and_a_copy();
    let original = site.0.url.clone();
    // Either line may be the first, also after a long pause.
    for (time, urls) in [
        ("01-04 09:05", [&original, &copy]),
        ("01-04 09:10", [&copy, &original]),
        ("01-04 10:10", [&copy, &original]),
    ] {
        for url in urls {
            site.0.url.clone_from(url);
            assert_eq!(site.kinds(time), NOTHING, "{time} {url}");
        }
    }
    site.restore();
    site.only("01-04 10:15", "store-up info");
    site.0.url = copy;
    assert_eq!(site.kinds("01-04 10:30"), NOTHING);
}

#[test]
fn a_second_restore_after_resolve_is_a_warning_too() {
    if !may_name_hosts() {
        return;
    }

    let site = restored_site();
    site.only("01-05 10:00", "trouble warning job");
    site.0.dblock("resolve job --reason 'it had run'").code(0);
    site.only("01-05 10:10", "recovered info job");
    site.restore();
    let warning = site.only("01-05 10:30", "trouble warning job");
    assert_says(&warning.message, &["gone back in time"], &["cron"]);
}

#[test]
fn an_incident_that_a_restore_has_forgotten_ends_once_with_the_next_success() {
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.run("01-04 02:00", NIGHTLY);
    site.dump();
    site.run("01-05 02:00", NIGHTLY);
    for _ in 0..2 {
        site.0.dblock("run --key deploy false").code(1);
    }
    site.only("01-05 02:05", "trouble critical deploy");
    assert_eq!(site.changes_on("web-2", "01-05 02:05").len(), 0);
    site.restore();
    site.only("01-05 10:00", "trouble warning job");
    assert_eq!(site.changes_on("web-2", "01-05 10:00").len(), 0);

    site.0
        .at("01-05 11:00")
        .dblock("run --key deploy true")
        .code(0);
    site.only("01-05 11:05", "recovered info deploy");
    assert_eq!(site.changes_on("web-2", "01-05 11:05").len(), 0);
    assert_eq!(site.kinds("01-05 11:10"), NOTHING);
}

#[test]
fn resolve_and_retire_each_end_a_forgotten_incident_once() {
    if !may_name_hosts() {
        return;
    }

    for command in ["resolve early --reason done", "retire early"] {
        let site = Site::new();
        let early = |job| {
            site.0
                .dblock(&format!("run --key early --every '0 1 * * *' {job}"))
        };
        site.0.at("01-04 01:00");
        early("true").code(0);
        site.run("01-04 01:00", "--every '0 1 * * *'");
        site.dump();
        site.run("01-05 01:00", "--every '0 1 * * *'");
        early("false").code(1);
        site.only("01-05 01:05", "trouble critical early");
        site.restore();
        assert_eq!(site.kinds("01-05 01:10"), NOTHING);
        site.0.at("01-05 02:01").dblock(command).code(0);
        site.0.dblock("resolve job --reason 'it had run'").code(0);
        site.only("01-05 02:05", "recovered info early");
        assert_eq!(site.kinds("01-05 02:10"), NOTHING);
    }
}

/// Returns the message about the end of an outage, in which a run without a schedule could not renew its lease.
fn end_of_outage_after(change_to_lease: &str, command: &str) -> String {
    let site = Site::new();
    assert_eq!(site.kinds("01-04 01:00"), NOTHING);
    site.0.dblock("acquire --key plain --ttl 10m").code(0);
    site.0.store.query(&format!(
        "UPDATE dblock_lock SET kind='run', {change_to_lease} WHERE lock_key='plain'"
    ));
    site.make_store_unavailable();
    site.only("01-04 01:05", "store-down critical");
    site.restore();
    site.0.at("01-04 01:20").dblock(command).code(0);
    site.only("01-04 01:21", "store-up info").summary
}

#[test]
fn the_end_of_an_outage_names_a_stopped_run_whose_lease_has_been_cleared_away() {
    if !may_name_hosts() {
        return;
    }

    for command in ["gc", "run --key plain true"] {
        let summary = end_of_outage_after("expire_at=1", command);
        assert_says(&summary, &["stopped a run of plain"], &["missed runs"]);
    }
}

#[test]
fn the_end_of_an_outage_calls_no_run_stopped_that_may_yet_renew_its_lease() {
    if !may_name_hosts() {
        return;
    }

    let summary = end_of_outage_after("ttl_ms=100*ttl_ms", "gc");
    assert_says(&summary, &["can use the store again"], &["stopped"]);
}

#[test]
fn retire_shows_missed_due_times_that_no_alert_has_reported() {
    if !may_name_hosts() {
        return;
    }

    for is_reported in [false, true] {
        let site = Site::new();
        site.run("01-04 02:00", NIGHTLY);
        site.run("01-06 02:00", NIGHTLY);
        if is_reported {
            site.only("01-06 02:05", "missed warning job");
        }
        let retired = site.0.dblock("retire job --verbose").code(0);
        let is_shown = retired
            .stderr
            .contains("had no successful run at Tue 02:00");
        assert_eq!(is_shown, !is_reported, "{retired:?}");
    }
}

#[test]
fn a_block_after_a_restore_does_not_hide_the_warning() {
    if !may_name_hosts() {
        return;
    }

    let site = restored_site();
    assert_eq!(site.kinds("01-05 02:10"), NOTHING);
    site.0.at("01-05 02:11").dblock("block $K --for 4h").code(0);
    let warning = site.only("01-05 04:00", "trouble warning job");
    assert_says(
        &warning.message,
        &["gone back in time", "paused by"],
        &["dblock run"],
    );
    assert_eq!(site.kinds("01-05 04:05"), NOTHING);
    site.0.at("01-05 06:00").dblock("unblock $K").code(0);
    site.only("01-05 06:15", "trouble warning job");
    assert_eq!(site.kinds("01-05 06:20"), NOTHING);
}

#[test]
fn a_monthly_run_that_a_block_has_cost_is_reported_when_the_block_ends() {
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.run("01-01 06:00", "--every '0 6 1 * *'");
    site.0.at("01-31 12:00").dblock("block $K --for 4d").code(0);
    site.only("02-01 08:00", "trouble info job");
    site.0.at("02-03 12:00").dblock("unblock $K").code(0);
    let lost = site.only("02-03 12:05", "trouble info job");
    assert_says(&lost.message, &["due during a block"], &[]);
    assert_eq!(site.kinds("02-05 12:05"), NOTHING);
}

#[test]
fn a_run_that_hangs_after_an_outage_is_not_excused_for_ever() {
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.run("01-04 02:00", NIGHTLY);
    site.outage("01-05 01:50", "01-05 01:55");
    site.only("01-05 03:30", "store-up info");
    let options = format!("{NIGHTLY} --timeout 10h");
    let gate = site.0.store.gate();
    let mut run = site.0.cron(&options, &format!("echo $$; {}", gate.wait()));
    run.job();
    assert_eq!(site.kinds("01-05 03:35"), NOTHING);
    let age_by = |hours: u64| {
        let millis = hours * 3600 * 1000;
        site.0.store.query(&format!(
            "UPDATE dblock_lock SET granted_at=granted_at-{millis} WHERE slot=0"
        ));
    };
    age_by(2);
    assert_eq!(site.kinds("01-05 05:35"), NOTHING, "within its --timeout");
    age_by(12);
    site.only("01-05 17:35", "trouble critical job");
    gate.open();
    run.wait().code(0);
}

#[test]
fn a_restored_lease_is_not_reported_as_a_dead_host() {
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.run("01-04 02:00", NIGHTLY);
    site.0.dblock("acquire --key plain --ttl 1h").code(0);
    site.0.store.expire("plain");
    let status = site.0.dblock("status plain");
    assert!(status.text().contains("HOST DIED"), "{status:?}");
    site.dump();
    site.0.dblock("retire plain").code(0);
    site.run("01-05 02:00", NIGHTLY);
    assert_eq!(site.kinds("01-05 02:05"), NOTHING);
    site.restore();
    site.only("01-05 02:10", "trouble warning plain");
}

#[test]
fn a_restore_hides_no_later_trouble() {
    if !may_name_hosts() {
        return;
    }

    let site = restored_site();
    site.only("01-05 10:00", "trouble warning job");
    let missed_again = site.only("01-06 03:05", "trouble critical job");
    assert_says(&missed_again.message, &["cron is running"], &[]);

    let site = restored_site();
    site.only("01-05 10:00", "trouble warning job");
    site.0.cron(NIGHTLY, "exit 3").wait().code(3);
    assert_says(
        &site.only("01-05 10:05", "trouble critical job").summary,
        &["FAILING"],
        &[],
    );
}

#[test]
fn the_alert_says_that_due_times_may_only_seem_missed_after_a_restore() {
    if !may_name_hosts() {
        return;
    }

    let site = restored_site();
    site.run("01-06 02:00", NIGHTLY);
    let missed = site.only("01-06 02:05", "missed warning job");
    assert_says(
        &missed.message,
        &["gone back in time", "results were lost"],
        &["missed work"],
    );

    site.run("01-08 02:00", NIGHTLY);
    assert_says(
        &site.only("01-08 02:05", "missed warning job").message,
        &["missed work"],
        &["back in time"],
    );
}

#[test]
fn a_host_without_a_memory_takes_a_restore_for_a_job_that_was_not_tried() {
    if !may_name_hosts() {
        return;
    }

    let changes = restored_site().changes_on("new-host", "01-05 10:00");
    assert_eq!(changes[0].kind, "trouble critical job");
}

#[test]
fn slow_cron_mails_an_outage_once_a_day_for_each_job_and_host_on_redis() {
    if !may_name_hosts() {
        return;
    }

    let server = Redis::start(&[]);
    let proxy = Proxy::start(server.port());
    let fleet = Fleet::at_url(format!("redis://127.0.0.1:{}?settle=0s", proxy.port()));
    let is_mailed = |time, host, key| {
        let line = format!(
            "dblock run --key {key} --every '* * * * *' --wait 3s --connect-timeout 1s --on-failure 'echo hook' true"
        );
        let output = fleet.at(time).shell_on(host, &line).run().code(69);
        assert!(output.stderr_text().ends_with("hook\n"), "{output:?}");
        output.stderr_text().contains("did not run here")
    };
    proxy.refuse();
    assert!(is_mailed("01-04 02:00", "web-1", "a"));
    assert!(is_mailed("01-04 02:00", "web-1", "b"));
    assert!(is_mailed("01-04 02:00", "web-2", "a"));
    assert!(!is_mailed("01-05 01:00", "web-1", "a"));
    assert!(is_mailed("01-05 02:05", "web-1", "a"));

    proxy.pass();
    fleet
        .shell_on("web-1", "dblock run --key a --every 1h true")
        .run()
        .code(0);
    proxy.refuse();
    assert!(is_mailed("01-05 03:00", "web-1", "a"));
}

#[test]
fn cron_mails_a_hung_job_once_a_day_from_one_host() {
    let clock = FalseClock::new();
    let server = Server::start_under(&clock, "UTC");
    let fleet = Fleet::under(clock, TestStore::on(&server));
    let line = "--every '* * * * *' --ttl 30d --wait 3s";
    assert!(fleet.at("01-04 02:00").runs("--every '* * * * *'"));
    let gate = fleet.store.gate();
    let mut hung = fleet.at("01-04 02:01").cron(
        "--every '* * * * *' --ttl 30d",
        &format!("echo $$; {}", gate.wait()),
    );
    hung.job();
    let mails = |time| {
        let hosts = [(); 3].map(|()| fleet.at(time).cron(line, "true"));
        hosts
            .map(|host| host.wait().code(75).stderr_text().lines().count())
            .iter()
            .sum::<usize>()
    };
    assert_eq!(
        ["01-04 03:00", "01-04 04:00", "01-05 03:05"].map(mails),
        [1, 0, 1]
    );
    gate.open();
    hung.wait().code(0);
}

#[test]
fn a_weekly_line_with_an_interval_of_two_weeks_quietly_runs_every_other_week() {
    let clock = FalseClock::new();
    let server = Server::start_under(&clock, "UTC");
    let fleet = Fleet::under(clock, TestStore::on(&server));
    // The second start is a little less than a week after the first, and the fourth a little more.
    let mondays = [
        "01-04 09:02",
        "01-11 09:01",
        "01-18 09:00",
        "01-25 09:03",
        "02-01 09:04",
    ];
    let runs = mondays.map(|monday| {
        let has_run = fleet.at(monday).runs("--every 14d");
        assert_eq!(fleet.alerts(), NOTHING, "{monday}");
        has_run
    });
    assert_eq!(runs, [true, false, true, false, true]);
}

#[test]
fn a_second_command_under_a_monthly_key_is_reported_at_once() {
    let fleet = Fleet::embedded();
    let bill = |tenant| {
        fleet
            .dblock(&format!("run --key $K --every '0 3 1 * *' echo {tenant}"))
            .code(0)
    };
    fleet.at("02-01 03:00");
    bill("north").stdout("north\n").quiet();
    fleet.at("02-01 03:10");
    bill("south").stdout("").one_line(&["two different jobs"]);
    assert_says(&fleet.alerts().concat(), &["MISMATCH"], &[]);
}

#[test]
fn an_alert_neither_asks_about_old_keys_nor_reads_them() {
    let server = Server::start();
    let fleet = Fleet::on(TestStore::on(&server));
    let traffic = || {
        let bytes =
            || ["Bytes_received", "Bytes_sent"].map(|name| server.status(name).expect(name));
        let before = bytes();
        fleet.dblock("alert").code(0).quiet().stdout("");
        let after = bytes();
        [after[0] - before[0], after[1] - before[1]]
    };
    let empty = traffic();
    let migrate = "sh -c 'for n in $(seq 60); do dblock run --once --key migrate-$n true; done'";
    fleet.shell(migrate).run_long().code(0);
    let full = traffic();
    assert!(
        full[0] <= empty[0] * 5 / 4 && full[1] <= empty[1] * 5 / 4,
        "{empty:?} {full:?}"
    );
}

#[test]
fn a_job_without_a_schedule_is_reported_whenever_it_has_failed_since_the_last_alert() {
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.0.at("01-04 02:00").cron("", "exit 3").wait().code(3);
    assert_eq!(site.kinds("01-04 02:05"), NOTHING);
    site.0.at("01-05 02:00").cron("", "exit 3").wait().code(3);
    site.only("01-07 02:00", "trouble critical job");
    for time in ["01-07 02:15", "01-07 02:30"] {
        assert_eq!(site.kinds(time), NOTHING);
    }
    site.run("01-08 02:00", "");
    site.only("01-10 02:00", "recovered info job");
}

#[test]
fn the_page_lists_the_runs_that_an_outage_has_cost() {
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.run("01-04 01:00", QUARTERLY);
    site.run("01-04 01:45", QUARTERLY);
    site.only("01-04 01:50", "missed warning job");
    let page = site.0.dblock("history --html /dev/stdout").code(0);
    assert_says(
        page.text(),
        &["none of the runs due from", "01:15", "01:30"],
        &["No failures were recorded"],
    );
}

#[test]
fn one_lost_start_of_a_frequent_job_is_a_warning_and_two_are_a_page() {
    const EACH_MINUTE: &str = "--every '* * * * *'";
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.run("01-04 10:02", EACH_MINUTE);
    site.run("01-04 10:03", EACH_MINUTE);

    // The round is a little faster than the start at 10:05.
    assert_eq!(site.kinds("01-04 10:05"), NOTHING);
    site.0.dblock("status --check").code(2);
    let metrics = site.0.dblock("metrics");
    assert_says(metrics.text(), &["dblock_key_severity{key=\"job\"} 3"], &[]);
    site.run("01-04 10:05", EACH_MINUTE);
    site.only("01-04 10:06", "missed warning job");

    site.only("01-04 10:08", "trouble critical job");
}

#[test]
fn the_last_two_starts_of_the_day_are_paged_as_soon_as_any_others() {
    const OFFICE_HOURS: &str = "--every '*/5 9-17 * * *'";
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.run("01-04 17:40", OFFICE_HOURS);
    site.run("01-04 17:45", OFFICE_HOURS);

    assert_eq!(site.kinds("01-04 17:56"), NOTHING);
    site.only("01-04 17:57", "trouble critical job");
}

#[test]
fn one_lost_start_is_no_page_while_the_next_run_is_going_on() {
    const OPTIONS: &str = "--every '*/5 * * * *' --ttl 1h";
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.run("01-04 10:00", OPTIONS);
    let gate = site.0.store.gate();
    let job = format!("echo $$; {}", gate.wait());
    let mut next_run = site.0.at("01-04 10:10").cron(OPTIONS, &job);
    next_run.job();

    assert_eq!(site.kinds("01-04 10:11"), NOTHING);

    gate.open();
    next_run.wait().code(0);
    site.only("01-04 10:12", "missed warning job");
}

#[test]
fn only_the_declared_command_counts_for_a_job_that_has_never_run_with_every() {
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    let entry = format!("0 2 * * * dblock run {NIGHTLY} --key job -- sh -c 'echo ran'\n");
    let declare = site.0.at("01-04 12:00").shell("dblock crontab --declare");
    declare.stdin(&entry).run().code(0);

    for day in 5..=7 {
        site.run(&format!("01-0{day} 03:00"), "");
        assert_eq!(site.kinds(&format!("01-0{day} 06:00")), NOTHING);
    }

    site.0
        .at("01-08 02:30")
        .dblock("run --key job -- true")
        .code(0);
    site.only("01-08 06:00", "trouble critical job");
}

#[test]
fn a_declaration_with_another_zone_in_every_moves_the_alarm_at_once() {
    if !may_name_hosts() {
        return;
    }

    let site = Site::new();
    site.run(
        "01-04 08:00",
        "--every 'CRON_TZ=America/New_York 0 2 * * *'",
    );
    let entry = "0 2 * * * dblock run --every 'CRON_TZ=Europe/Berlin 0 2 * * *' --key job -- job\n";
    let declare = site.0.at("01-04 13:00").shell("dblock crontab --declare");
    declare.stdin(entry).run().code(0);

    site.only("01-05 04:00", "trouble critical job");
}

/// The program is missing on one host, and another host has a minute to take over.
#[test]
fn a_run_that_ends_between_any_two_reads_of_a_round_is_judged_as_if_it_had_ended_before() {
    let store = TestStore::on_one_server();
    let (url, proxy) = store.proxy();
    proxy.delay_answers(Duration::from_millis(20));
    let alert = |key: &str| {
        let alert = store.dblock().env("DBLOCK_URL", &url);
        alert.args(["alert", "--match", key]).start()
    };
    let command =
        |key: &str| format!("dblock run --every '0 0 * * *' --grace 1d --key {key} -- ./absent");
    let declare = |key: &str| {
        let entry = format!("0 0 * * * {}\n", command(key));
        let call = store.dblock().args(["crontab", "--declare"]);
        call.stdin(&entry).run().code(0);
    };
    declare("first");
    alert("first").wait().code(0).stdout("");

    for reads in 1..=proxy.round_trips() {
        let key = format!("job-{reads}");
        declare(&key);
        let before = proxy.round_trips();
        let round = alert(&key);
        wait::until("the round to get that far", || {
            let has_ended = !round.process().is_alive();
            wait::check(
                has_ended || proxy.round_trips() >= before + reads,
                round.facts(),
            )
        });

        proxy.hold();
        store.shell(&command(&key)).run().code(127);
        proxy.pass();
        round.wait().code(0).stdout("");
    }
}
