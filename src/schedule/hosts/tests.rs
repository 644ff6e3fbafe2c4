//! Weeks of a fleet's starts. After each of them, the tests note what `dblock alert` would report.

use std::collections::BTreeSet;

use super::{HostTrouble, Sighting};
use crate::lock::{JOURNAL_SLOT, ROSTER_SLOT, Token, retired_slots};
use crate::records::roster::ROSTER_MAX;
use crate::schedule::fixtures::{TestKey, key_name, lease, now, start_of_line};
use crate::schedule::{HostOrder, ScheduledStart, Stage, Trigger};

const HOUR: u32 = 60;
const DAY: u32 = 24 * HOUR;
const THREE: [&str; 3] = ["web-1", "web-2", "web-3"];

#[derive(Default)]
struct Fleet {
    key: TestKey,
    /// The hosts that fail to add their starts to the roster.
    unrecorded_hosts: Vec<&'static str>,
    order: HostOrder,
    reported: BTreeSet<String>,
    writes: usize,
    runs: u64,
    minute: u32,
}

impl Fleet {
    /// Starts the entry for this hour on each host. The first one gets the job.
    fn night(&mut self, day: u32, hour: u32, hosts: &[&str]) {
        self.start(&format!("0 {hour} * * *"), day * DAY + hour * HOUR, hosts);
    }

    fn start(&mut self, fields: &str, minute: u32, hosts: &[&str]) {
        for name in hosts {
            let (user, host) = name.split_once('@').unwrap_or(("deploy", name));
            let mut start = start_of_line(host, fields, minute);
            start.identity.host = host.into();
            start.identity.user = user.into();
            start.policy.host_order = self.order.clone();
            self.play(&start, minute);
        }
    }

    fn play(&mut self, start: &ScheduledStart, minute: u32) {
        self.minute = minute;
        let mut answer = self.key.arrive(start);
        if answer.skip_reason.is_none() {
            self.runs += 1;
            answer = self
                .key
                .check_in(&answer.start, Stage::Granted(Token(self.runs)), minute);
            self.key
                .check_out(&lease(self.runs, 0), 0, &answer.start, minute);
        }

        let is_unrecorded = self
            .unrecorded_hosts
            .contains(&start.identity.host.as_str());
        if let Some(sighting) =
            Sighting::if_needed(&key_name(), &answer.start).filter(|_| !is_unrecorded)
        {
            self.writes += 1;
            self.key
                .change(now(minute), |job| job.note_sighting(&sighting));
        }

        self.look(minute);
    }

    fn look(&mut self, minute: u32) {
        for finding in self.key.state(minute).host_findings() {
            let kind = match finding.trouble {
                HostTrouble::Stale { .. } => "stale",
                HostTrouble::TwoUsers(_) => "two users",
                HostTrouble::Lost { .. } => "lost",
                HostTrouble::Replaced { .. } => "replaced",
            };
            if finding.is_lasting {
                self.reported.insert(format!("{} {kind}", finding.host));
            }
        }
    }

    fn after_nights(days: u32, hosts: &[&str]) -> Self {
        let mut fleet = Self {
            order: HostOrder::from_list(None),
            ..Self::default()
        };
        for day in 1..=days {
            fleet.night(day, 2, hosts);
        }
        fleet
    }

    fn hosts(&self) -> BTreeSet<String> {
        let state = self.key.state(self.minute);
        state.hosts().map(|entry| entry.host.clone()).collect()
    }

    #[track_caller]
    fn assert_reported(&self, expected: &[&str]) {
        assert_eq!(Vec::from_iter(&self.reported), expected);
    }
}

#[test]
fn a_host_that_keeps_the_old_time_is_reported_after_a_day() {
    for hour in [3, 4] {
        let mut fleet = Fleet::default();
        for day in 1..=3 {
            fleet.night(day, 2, &THREE);
        }
        for day in 4..=6 {
            fleet.assert_reported(&[]);
            fleet.night(day, 2, &["web-3"]);
            fleet.night(day, hour, &["web-1", "web-2"]);
        }
        fleet.assert_reported(&["web-3 stale"]);

        fleet.night(7, hour, &THREE);
        fleet.night(8, hour, &THREE);
        fleet.night(9, hour, &THREE);
        assert_eq!(fleet.key.state(fleet.minute).host_findings(), []);
    }
}

#[test]
fn a_long_grace_does_not_hide_a_host_that_keeps_the_old_time() {
    let mut fleet = Fleet::default();
    for day in 1..=6 {
        let new_hour = if day <= 3 { 2 } else { 5 };
        for (host, hour) in [("web-3", 2), ("web-1", new_hour), ("web-2", new_hour)] {
            let minute = day * DAY + hour * HOUR;
            let mut start = start_of_line(host, &format!("0 {hour} * * *"), minute);
            start.identity.host = host.into();
            start.policy.grace = Some(std::time::Duration::from_secs(4 * 3600));
            fleet.play(&start, minute);
        }
    }
    fleet.assert_reported(&["web-3 stale"]);
}

#[test]
fn a_rolling_deployment_and_its_rollback_are_quiet() {
    let mut fleet = Fleet::after_nights(3, &THREE);
    fleet.night(4, 2, &["web-2", "web-3"]);
    fleet.night(4, 4, &["web-1"]);
    fleet.night(5, 2, &["web-3"]);
    for day in 5..=9 {
        fleet.night(day, 4, &THREE);
    }

    fleet.night(10, 2, &["web-3"]);
    fleet.night(10, 4, &["web-1", "web-2"]);
    for day in 11..=15 {
        fleet.night(day, 2, &THREE);
    }
    fleet.assert_reported(&[]);
}

#[test]
fn a_host_that_misses_a_rollback_is_the_stale_one() {
    let mut fleet = Fleet::after_nights(3, &THREE);
    for day in 4..=6 {
        fleet.night(day, 4, &THREE);
    }
    for day in 7..=10 {
        fleet.night(day, 2, &["web-1", "web-2"]);
        fleet.night(day, 4, &["web-3"]);
    }
    fleet.assert_reported(&["web-3 stale"]);
}

#[test]
fn a_schedule_that_is_only_spelled_differently_is_quiet() {
    let mut fleet = Fleet::after_nights(3, &THREE);
    for day in 4..=12 {
        fleet.night(day, 2, &["web-3"]);
        fleet.start("00 02 * * *", day * DAY + 2 * HOUR, &["web-1", "web-2"]);
    }
    fleet.assert_reported(&[]);
}

#[test]
fn several_entries_are_quiet_on_the_same_hosts_and_on_different_ones() {
    for (weekdays, weekends) in [
        (&THREE[..], &THREE[..]),
        (&THREE[..1], &THREE[1..2]),
        (&THREE[..], &THREE[..1]),
    ] {
        let mut fleet = Fleet::default();
        for day in 1..=40 {
            // 1 January 1970 was a Thursday.
            match (day + 4) % 7 {
                0 | 6 => fleet.start("0 6 * * 0,6", day * DAY + 6 * HOUR, weekends),
                _ => fleet.start("0 2 * * 1-5", day * DAY + 2 * HOUR, weekdays),
            }
        }
        fleet.assert_reported(&[]);
    }
}

#[test]
fn two_users_of_one_machine_are_reported_on_the_second_day() {
    let users = ["ann@web-1", "bob@web-1", "bob@web-2"];
    Fleet::after_nights(1, &users).assert_reported(&[]);
    Fleet::after_nights(2, &users).assert_reported(&["web-1 two users"]);
}

#[test]
fn a_change_of_user_is_quiet() {
    let mut fleet = Fleet::after_nights(10, &["ann@web-1"]);
    fleet.night(11, 2, &["ann@web-1", "bob@web-1"]);
    for day in 12..=20 {
        fleet.night(day, 2, &["bob@web-1"]);
    }
    fleet.assert_reported(&[]);
}

#[test]
fn lost_standbys_are_reported_after_four_days() {
    let mut fleet = Fleet::after_nights(10, &THREE);
    for day in 11..=14 {
        fleet.assert_reported(&[]);
        fleet.night(day, 2, &["web-1"]);
    }
    fleet.assert_reported(&["web-2 lost", "web-3 lost"]);
}

#[test]
fn the_first_host_counts_as_replaced_some_time_after_another_has_run_the_job() {
    let mut fleet = Fleet::after_nights(9, &THREE);
    fleet.night(10, 2, &THREE[1..]);
    fleet.look(10 * DAY + 2 * HOUR + 59);
    fleet.assert_reported(&[]);
    fleet.look(10 * DAY + 12 * HOUR);
    fleet.assert_reported(&["web-1 replaced"]);
}

#[test]
fn a_host_that_is_new_or_only_slow_is_not_replaced() {
    for (nights, hosts) in [(5, &["web-2"][..]), (9, &["web-2", "web-1"])] {
        let mut fleet = Fleet::after_nights(nights, &THREE);
        fleet.night(nights + 1, 2, hosts);
        fleet.look((nights + 1) * DAY + 12 * HOUR);
        fleet.assert_reported(&[]);
    }
}

#[test]
fn a_host_that_is_up_one_night_a_week_is_no_lost_standby() {
    let mut fleet = Fleet::default();
    for day in 1..=30 {
        let count = if day % 7 == 1 { 2 } else { 1 };
        fleet.night(day, 2, &THREE[..count]);
    }
    fleet.assert_reported(&[]);
}

#[test]
fn a_lost_host_is_quiet_if_a_standby_is_left_or_it_was_retired() {
    let mut with_standby = Fleet::after_nights(10, &THREE);
    let mut retired = Fleet::after_nights(10, &THREE[..2]);
    retired.key.change(now(retired.minute), |job| {
        job.forget_host("WEB-2.example.com")
    });

    for day in 11..=20 {
        with_standby.night(day, 2, &THREE[..2]);
        retired.night(day, 2, &["web-1"]);
    }
    with_standby.assert_reported(&[]);
    retired.assert_reported(&[]);
}

#[test]
fn a_host_whose_starts_miss_the_roster_is_not_lost_if_it_runs_the_job() {
    let mut fleet = Fleet::after_nights(10, &THREE[..2]);
    fleet.unrecorded_hosts.push("web-2");
    for day in 11..=20 {
        let hosts = if day % 3 == 0 {
            ["web-2", "web-1"]
        } else {
            ["web-1", "web-2"]
        };
        fleet.night(day, 2, &hosts);
    }
    fleet.assert_reported(&[]);
}

#[test]
fn scaling_down_at_night_and_over_a_long_weekend_is_quiet() {
    let mut fleet = Fleet::default();
    for hour in 24..24 * 22 {
        let is_working_time = (8..18).contains(&(hour % 24)) && hour / 24 % 7 < 4;
        let hosts = if is_working_time {
            &THREE[..]
        } else {
            &THREE[..1]
        };
        fleet.start("0 * * * *", hour * HOUR, hosts);
    }
    fleet.assert_reported(&[]);
}

#[test]
fn one_host_pods_and_renamed_containers_are_quiet() {
    let names: [fn(u32) -> Vec<String>; 4] = [
        |_| vec!["web-1".into()],
        |day| vec![format!("report-{day}")],
        |day| vec![format!("a{}", day / 10), format!("b{}", day / 10)],
        |day| vec!["web-1".into(), format!("c{}", day / 10)],
    ];
    for names_on in names {
        let mut fleet = Fleet::default();
        for day in 1..=60 {
            let names = names_on(day);
            fleet.night(day, 2, &Vec::from_iter(names.iter().map(String::as_str)));
            assert!(fleet.hosts().contains(&names[0]), "{names:?}");
        }
        fleet.assert_reported(&[]);
    }
}

#[test]
fn a_large_fleet_keeps_a_stable_sample_that_includes_the_odd_host() {
    let names = Vec::from_iter((0..200).map(|number| format!("web-{number}")));
    let mut hosts = Vec::from_iter(names.iter().map(String::as_str));
    hosts.push("root@odd");

    let mut fleet = Fleet::default();
    for day in 1..=15 {
        hosts[..200].rotate_left(37);
        fleet.night(day, 2, &hosts);
    }

    fleet.assert_reported(&[]);
    assert_eq!(fleet.hosts().len(), ROSTER_MAX);
    assert!(fleet.hosts().contains("odd"));
    assert_eq!(fleet.writes, 15 * ROSTER_MAX + 1);
}

#[test]
fn the_longest_names_and_schedules_fit_into_the_row() {
    let mut fleet = Fleet::default();
    for day in 1..=6 {
        let minutes = Vec::from_iter((day..50).map(|minute| minute.to_string())).join(",");
        for number in 0..12 {
            let name = format!("{}@{number}{}", "\"".repeat(300), "é".repeat(300));
            fleet.start(
                &format!("{minutes} 2 * * *"),
                day * DAY + 2 * HOUR + day,
                &[&name],
            );
        }
        assert!(!fleet.hosts().is_empty(), "the roster is damaged");
    }
}

#[test]
fn a_host_writes_once_an_hour() {
    let mut fleet = Fleet::default();
    for minute in DAY..DAY + 3 * HOUR {
        fleet.start("* * * * *", minute, &THREE);
    }
    assert_eq!(fleet.writes, 3 * THREE.len());
}

#[test]
fn a_run_by_hand_is_not_recorded() {
    let mut start = start_of_line("laptop", "0 2 * * *", DAY);
    start.identity.host = "laptop".into();
    start.trigger = Trigger::Terminal;

    let mut fleet = Fleet::default();
    fleet.play(&start, DAY);
    assert_eq!(fleet.writes, 0);
}

#[test]
fn a_host_is_forgotten_after_thirty_days_and_three_due_times() {
    let mut nightly = Fleet::after_nights(1, &THREE[..2]);
    for day in 2..=32 {
        assert!(nightly.hosts().contains("web-2"), "day {day}");
        nightly.night(day, 2, &["web-1"]);
    }
    assert!(!nightly.hosts().contains("web-2"));

    let mut monthly = Fleet::default();
    monthly.start("0 0 1 * *", 31 * DAY, &THREE[..2]);
    monthly.start("0 0 1 * *", 90 * DAY, &["web-1"]);
    assert!(monthly.hosts().contains("web-2"));
    monthly.minute = 121 * DAY;
    assert!(!monthly.hosts().contains("web-2"));
}

#[test]
fn a_roster_that_an_earlier_version_has_left_behind_is_discarded() {
    let mut fleet = Fleet::after_nights(10, &THREE);
    for slot in retired_slots().filter(|slot| *slot != ROSTER_SLOT) {
        fleet.key.rows.remove(&slot);
    }
    assert!(!fleet.key.rows.contains_key(&JOURNAL_SLOT));

    for day in 11..=20 {
        fleet.night(day, 2, &["web-1"]);
    }
    assert_eq!(Vec::from_iter(fleet.hosts()), ["web-1"]);
    fleet.assert_reported(&[]);
}

impl Fleet {
    /// Returns how many seconds each host would wait for the others at 02:00 on that day.
    fn delays<const N: usize>(&mut self, day: u32, hosts: [&str; N]) -> [u64; N] {
        self.delays_with("0 2 * * *", None, day, hosts)
    }

    fn delays_with<const N: usize>(
        &mut self,
        fields: &str,
        list: Option<&str>,
        day: u32,
        hosts: [&str; N],
    ) -> [u64; N] {
        hosts.map(|host| {
            let mut start = start_of_line(host, fields, day * DAY + 2 * HOUR);
            start.identity.host = host.into();
            start.policy.host_order = HostOrder::from_list(list);
            let start = self.key.arrive(&start).start;
            start.delay_for_preferred_hosts().as_secs()
        })
    }
}

#[test]
fn from_the_second_night_on_hosts_go_in_the_order_of_their_names() {
    let hosts = ["web-3", "WEB-2.example", "web-1"];
    assert_eq!(Fleet::default().delays(1, hosts), [0, 0, 0]);
    assert_eq!(Fleet::after_nights(1, &hosts).delays(2, hosts), [20, 10, 0]);
}

#[test]
fn a_new_host_takes_its_place_among_those_that_have_come_back() {
    let mut fleet = Fleet::after_nights(2, &["web-2", "root@web-2", "web-4"]);
    assert_eq!(fleet.delays(3, ["web-1", "web-3", "web-5"]), [0, 10, 20]);
}

#[test]
fn a_missing_host_is_waited_for_until_it_has_missed_eight_due_times() {
    let mut fleet = Fleet::after_nights(2, &THREE);
    for day in 3..=11 {
        let delays = if day < 11 { [10, 20] } else { [0, 10] };
        assert_eq!(fleet.delays(day, ["web-2", "web-3"]), delays, "{day}");
        fleet.night(day, 2, &["web-2", "web-3"]);
    }
}

#[test]
fn a_weekly_job_waits_for_a_missing_host_longer_than_it_lists_it() {
    let (mut fleet, weekly) = (Fleet::default(), "0 2 * * THU");
    for week in 1..=11 {
        let delay = if (2..11).contains(&week) { 10 } else { 0 };
        assert_eq!(
            fleet.delays_with(weekly, None, 7 * week, ["web-2"]),
            [delay],
            "{week}"
        );

        let hosts = if week <= 2 { &THREE[..2] } else { &THREE[1..2] };
        fleet.start(weekly, 7 * week * DAY + 2 * HOUR, hosts);
        assert_eq!(fleet.hosts().contains("web-1"), week < 7, "{week}");
        let state = fleet.key.state(fleet.minute);
        assert_eq!(state.remembers_host("web-1"), week < 11, "{week}");
    }
}

#[test]
fn missing_hosts_count_as_one_and_not_at_all_if_they_were_seen_only_once() {
    let new = ["web-4", "web-5", "web-6"];
    for (nights, delays) in [(2, [10, 20, 30]), (1, [0, 10, 20])] {
        let mut fleet = Fleet::after_nights(nights, &THREE);
        fleet.night(3, 2, &new);
        assert_eq!(fleet.delays(4, new), delays, "{nights}");
    }
}

#[test]
fn hosts_that_a_list_does_not_name_follow_it_by_name() {
    let hosts = ["web-1", "web-2", "web-3", "web-4", "web-5"];
    let mut fleet = Fleet::after_nights(2, &hosts);
    let mut delays = |list| fleet.delays_with("0 2 * * *", Some(list), 3, hosts);
    assert_eq!(delays("web-1"), [0, 10, 20, 30, 30]);
    assert_eq!(delays("web-3"), [10, 20, 0, 30, 30]);
    assert_eq!(delays("web-9"), [10, 20, 30, 30, 30]);
    assert_eq!(delays(""), [0; 5]);
}

#[test]
fn under_a_short_grace_the_listed_hosts_and_the_others_take_equal_steps() {
    let hosts = ["web-1", "web-2", "web-3", "web-4"];
    let mut fleet = Fleet::default();
    for day in [1, 2] {
        fleet.start("* * * * *", day * DAY + 2 * HOUR - 1, &hosts);
    }
    let delays = fleet.delays_with("* * * * *", Some("web-1,web-2"), 2, hosts);
    assert_eq!(delays, [0, 5, 10, 15]);
}

#[test]
fn pods_wait_for_nobody_even_when_they_are_restarted() {
    let mut fleet = Fleet::default();
    for day in 1..9 {
        let pod = format!("pod-{day}");
        assert_eq!(fleet.delays(day, [&pod]), [0]);
        fleet.night(day, 2, &[&pod]);
        assert_eq!(fleet.delays(day, [&pod]), [0]);
    }
}
