//! A host lets those that come before it ask for the lock first. `hosts/order.rs` finds its place.
//!
//! The preference is only a delay, which a host skips if the job is done. So hosts need not agree on the
//! list, and a dead preferred host only makes the job late.

use std::time::Duration;

/// How much earlier a host asks than the next one.
const HEAD_START: Duration = Duration::from_secs(10);

/// No host waits for more head starts than this.
const STEPS_MAX: usize = 3;

/// What the user has said about the order of a job's hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum HostOrder {
    /// The list is empty, so any host may get the job.
    #[default]
    None,
    /// These hosts go first, and the others follow by name. Without a list, all go by name.
    After(Vec<String>),
}

impl HostOrder {
    /// Never rejects a `list` as malformed, because `DBLOCK_PREFER` may have any value.
    pub(crate) fn from_list(list: Option<&str>) -> Self {
        let names: Vec<_> = Preference::names(list.unwrap_or_default())
            .map(str::to_owned)
            .collect();
        if list.is_some() && names.is_empty() {
            Self::None
        } else {
            Self::After(names)
        }
    }

    /// Returns the hosts that the user has named, or `None` if there is no order.
    pub(in crate::schedule) fn names(&self) -> Option<&[String]> {
        match self {
            Self::None => None,
            Self::After(names) => Some(names),
        }
    }

    pub(in crate::schedule) fn preferred_host(&self) -> Option<&str> {
        self.names()?.first().map(String::as_str)
    }
}

/// The place of a host that is not the first in the order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Preference {
    /// How many head starts this host waits for, and how many the last one does.
    steps: u32,
    last_step: u32,
}

impl Preference {
    /// `most_hosts_ahead` is how many hosts the last one waits for.
    pub(in crate::schedule) fn behind(hosts_ahead: usize, most_hosts_ahead: usize) -> Option<Self> {
        if hosts_ahead == 0 {
            return None;
        }

        Some(Self {
            steps: delay_step_count(hosts_ahead),
            last_step: delay_step_count(most_hosts_ahead),
        })
    }

    /// Returns the names in a list of preferred hosts.
    pub(crate) fn names(list: &str) -> impl Iterator<Item = &str> {
        list.split(|c: char| ",\"'".contains(c) || c.is_whitespace())
            .filter(|name| !name.is_empty())
    }

    /// Returns this host's delay, scaled so that even the last host waits at most `slack`.
    pub(super) fn delay_within(&self, slack: Duration) -> Duration {
        HEAD_START.min(slack / self.last_step) * self.steps
    }
}

fn delay_step_count(hosts_ahead: usize) -> u32 {
    u32::try_from(hosts_ahead.min(STEPS_MAX)).unwrap_or_default()
}

/// Returns whether a person who gives this name means this host. Case does not matter, and either may
/// lack its domain. But two names in different domains are two hosts.
pub(crate) fn is_name_of(name: &str, host: &str) -> bool {
    let name = name.trim_end_matches('.').to_lowercase();
    let host = host.trim_end_matches('.').to_lowercase();
    name == host || is_short_for(&name, &host) || is_short_for(&host, &name)
}

fn is_short_for(short: &str, full: &str) -> bool {
    full.split('.').next() == Some(short)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::decision::due::MINUTE;
    use crate::schedule::fixtures::{TestKey, hourly, start_of_line};
    use crate::schedule::{ScheduledStart, Stage, Trigger};

    /// Returns a host's place for a new job.
    fn place(list: &str, host: &str) -> Option<Preference> {
        let mut start = hourly(60);
        start.identity.host = host.into();
        start.policy.host_order = HostOrder::from_list(Some(list));
        TestKey::default().arrive(&start).start.policy.preference
    }

    fn seconds(mut start: ScheduledStart, list: &str, host: &str) -> f64 {
        start.policy.preference = place(list, host);
        start.delay_for_preferred_hosts().as_secs_f64()
    }

    #[test]
    fn each_host_waits_ten_seconds_longer_than_the_one_before_up_to_thirty() {
        let wait = |list, host| seconds(hourly(60), list, host);
        assert_eq!(
            ["a", "b", "c", "d", "e"].map(|host| wait("a,b, c d", host)),
            [0.0, 10.0, 20.0, 30.0, 30.0]
        );
        assert_eq!(["a", "", ","].map(|list| wait(list, "b")), [10.0, 0.0, 0.0]);
    }

    #[test]
    fn a_short_period_grace_or_wait_shortens_the_steps_and_keeps_their_order() {
        let minutely = || start_of_line("x", "* * * * *", 60);
        assert_eq!(
            ["b", "c"].map(|host| seconds(minutely(), "a,b", host)),
            [7.5, 15.0]
        );
        let (mut strict, mut hurried, mut manual) = (hourly(60), hourly(60), hourly(60));
        strict.policy.grace = Some(Duration::from_secs(4));
        hurried.policy.latest_start = Some(Duration::from_secs(16));
        manual.trigger = Trigger::Terminal;
        assert_eq!(
            [strict, hurried, manual].map(|start| seconds(start, "a", "b")),
            [2.0, 6.0, 0.0]
        );
    }

    #[test]
    fn an_invocation_that_is_close_to_the_end_of_its_wait_lets_nobody_go_first() {
        let (mut short_wait, mut late_start) = (hourly(60), hourly(65));
        short_wait.policy.latest_start = Some(Duration::from_secs(2));
        late_start.policy.latest_start = Some(Duration::from_secs(305));
        assert_eq!(
            [short_wait, late_start].map(|start| seconds(start, "a", "b")),
            [0.0, 0.0]
        );
    }

    #[test]
    fn a_name_matches_in_any_case_with_or_without_its_domain() {
        for (name, host) in [
            ("WEB-1", "web-1.example"),
            ("web-1.example.", "Web-1"),
            ("a.b", "A.B"),
        ] {
            assert_eq!(place(name, host), None, "{name}");
        }
        for (name, host) in [("web-1", "web-10"), ("web-1.staging", "web-1.example")] {
            assert!(place(name, host).is_some(), "{name}");
        }
    }

    #[test]
    fn the_steps_of_a_script_together_wait_for_at_most_half_of_a_short_grace() {
        let mut step = start_of_line("x", "*/2 * * * *", 60);
        step.policy.preference = place("a,b,c", "d");
        for _ in 0..20 {
            step = step.rescheduled(
                step.every.clone(),
                step.started + step.delay_for_preferred_hosts(),
            );
        }
        assert_eq!(step.delay(), Duration::from_secs(30));
        // A line that sleeps first keeps its preference.
        assert_eq!([65, 80].map(|at| seconds(hourly(at), "a", "b")), [10.0; 2]);
    }

    #[test]
    fn a_host_that_lets_others_go_first_takes_no_place_in_the_queue() {
        let (mut key, mut other) = (TestKey::default(), hourly(60));
        other.policy.host_order = HostOrder::from_list(Some("a"));
        // The store may have been down for minutes.
        for minutes in [0, 0, 0, 0, 5, 5, 5, 5] {
            let answer = key.check_in_after_wait(&other, Stage::Arriving, minutes * MINUTE);
            assert!(answer.lets_others_go_first);
        }
        assert!(!key.arrive(&hourly(60)).polls);
    }

    #[test]
    fn the_delay_counts_from_the_first_answer_but_ends_ten_seconds_before_the_wait() {
        let mut start = hourly(60);
        start.policy.latest_start = Some(Duration::from_secs(100));
        start.policy.preference = place("a,b", "c");
        let delay = |waited| start.delay_after_first_answer(Duration::from_secs(waited));
        assert_eq!(
            [0, 60, 75, 90, 99].map(|waited| delay(waited).as_secs()),
            [20, 20, 15, 0, 0]
        );
    }
}
