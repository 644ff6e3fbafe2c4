//! A fleet and what happens to it, as plain data. Times and lengths are in milliseconds.

use std::ops::Range;
use std::time::Duration;

use jiff::tz::TimeZone;

use super::scheduler::MINUTE;
use crate::output::format_duration_option;

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Scenario {
    /// Decides which host is first, and by how much.
    pub seed: u64,
    pub begin: i64,
    pub end: i64,
    pub zone: String,
    pub hosts: usize,
    /// Every host has the same lines, apart from [`Job::hosts_without_option`].
    pub jobs: Vec<Job>,
    /// Whether the jobs are the steps of one script, each started when the one before has exited.
    pub is_script: bool,
    /// Whether `dblock rerun` can find the lines. It cannot if a script has them.
    pub has_entries: bool,
    pub alert: AlertLine,
    pub has_metrics_line: bool,
    pub has_history: bool,
    /// Whether a person does what a notification advises, ten minutes later.
    pub follows_advice: bool,
    /// In the order of time.
    pub events: Vec<(i64, Event)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AlertLine {
    None,
    /// It looks half a minute after each fifth minute, when a short job is over.
    AfterJobs,
    /// It looks in the seconds in which the jobs begin.
    WithJobs,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Job {
    pub key: String,
    /// When cron starts it, and how far apart that is.
    pub fields: String,
    pub period: i64,
    /// How long after each due time the scheduler starts it.
    pub delay: i64,
    /// Whether `--every` has the period in place of the fields.
    pub is_interval: bool,
    /// The keys of its `--after`. Those jobs come before it in the scenario.
    pub after: &'static [&'static str],
    pub tries: Option<u16>,
    pub at_most_once: bool,
    /// How many of the first hosts have `--tries 2` in place of `--at-most-once`.
    pub hosts_without_option: usize,
    /// Whether it has `--shared`, so that its runs may overlap.
    pub is_shared: bool,
    pub wait: Option<i64>,
    pub grace: Option<i64>,
    pub timeout: Option<i64>,
    pub ttl: Option<i64>,
    /// How many of the first hosts its `--prefer` names. With 0, it lacks the option.
    pub preferred_hosts: usize,
    pub length: i64,
    /// Whether two runs in three find nothing to do, and take a second.
    pub is_mostly_idle: bool,
    /// Whether its line sends the output to a file, which the shell empties even if nothing runs.
    pub writes_file: bool,
}

/// Jobs and hosts are named by their places in the scenario.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Event {
    Fails {
        job: usize,
        length: i64,
    },
    /// It fails at every other due time.
    Flaps {
        job: usize,
        length: i64,
    },
    NextRunTakes {
        job: usize,
        length: i64,
    },
    NextRunHangs {
        job: usize,
    },
    /// The command is missing on the first host.
    CannotBeExecuted {
        job: usize,
        length: i64,
    },
    /// It fails on the first host alone.
    BrokenRelease {
        job: usize,
        length: i64,
    },
    /// From now on, each run takes twice as long as the one before, up to `length`.
    GrowsSlower {
        job: usize,
        length: i64,
    },
    /// Each start by cron stands still for a while, on all hosts.
    StartsHeldUp {
        job: usize,
        place: HoldUp,
        by: i64,
        length: i64,
    },

    /// The first host alone cannot use the store.
    LockedOut {
        how: Lockout,
        length: i64,
    },
    HostsOff {
        which: Hosts,
        how: PowerOff,
        length: i64,
        loses_files: bool,
    },
    /// The first host alone keeps the crontab that the scenario began with.
    StaleCrontab {
        length: i64,
    },
    /// From now on.
    WrongClock {
        host: usize,
        by: i64,
    },
    /// All hosts get it, and a person declares the crontab.
    NewZone {
        zone: String,
    },

    StoreUnreachable {
        length: i64,
    },
    StoreReadOnly {
        length: i64,
    },
    LostReply {
        after_writes: u32,
    },
    /// As in the runbook, the processes on the hosts are ended first.
    Restore {
        age: i64,
        has_new_url: bool,
    },
    RecipientFails {
        length: i64,
    },

    /// `None` stands for all jobs. Without `--for`, a person lifts the block after `length`.
    Block {
        job: Option<usize>,
        length: i64,
        is_announced: bool,
    },
    Unblock {
        job: usize,
    },
    Deploy(Deployment),
    Resolve {
        job: usize,
    },
    /// Its line is removed first.
    Retire {
        job: usize,
    },
    ForceRelease {
        job: usize,
    },
    Gc,
    /// The line gets other times on all hosts, and a person declares it.
    Move {
        job: usize,
        fields: String,
    },
    Declare,
    TryInTerminal {
        job: usize,
    },
    Rerun {
        job: usize,
        options: &'static str,
        /// The person's answer, if it asks.
        agrees: bool,
    },
    /// A person runs one of the commands that `dblock status` offers for the job.
    FollowStatus {
        job: usize,
        choice: usize,
    },
    /// A command without `--every` on the job's key.
    OtherCommand {
        job: usize,
        length: i64,
    },
}

/// A `dblock block -- COMMAND` on a CI runner, which is none of the fleet's hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Deployment {
    /// `None` stands for all jobs.
    pub job: Option<usize>,
    pub wait: i64,
    /// Its `--for`.
    pub limit: Option<i64>,
    /// How long the command takes.
    pub length: i64,
    /// How long after its start the runner is switched off, and how.
    pub power_off: Option<(i64, PowerOff)>,
}

impl Deployment {
    pub(super) fn line(&self, jobs: &[Job]) -> String {
        let keys = self.job.map_or("--match '*'", |job| &jobs[job].key);
        let limit = self
            .limit
            .map_or(String::new(), |it| format!(" --for {}", length_word(it)));
        format!(
            "dblock block {keys} --wait {}{limit} -- /opt/deploy.sh",
            length_word(self.wait)
        )
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Hosts {
    /// The one that runs a job, or else the first.
    Busy,
    All,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PowerOff {
    Shutdown,
    Crash,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Lockout {
    WrongPassword,
    CutOff,
}

/// Where a start stands still.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum HoldUp {
    /// Before dblock is started.
    InScheduler,
    /// Before its first call reaches the store.
    AtLogin,
    /// Between its check-in and its first request for the lock.
    BeforeGrant,
    /// Between the last answer of the store and the beginning of the job.
    AfterGrant,
}

impl Scenario {
    pub(super) fn order_events(&mut self) {
        self.events.sort_by_key(|(at, _)| *at);
        // The oracle tells the order of two events by their times.
        let mut earliest = i64::MIN;
        for (at, _) in &mut self.events {
            *at = earliest.max(*at);
            earliest = *at + 1;
        }
    }

    /// Returns where cron's starts for a due time stand still, and for how long.
    pub(super) fn hold_up(&self, number: usize, due: i64) -> Option<(HoldUp, i64)> {
        self.events.iter().find_map(|(at, event)| match *event {
            Event::StartsHeldUp {
                job,
                place,
                by,
                length,
            } if job == number && (*at..at + length).contains(&due) => Some((place, by)),
            _ => None,
        })
    }

    /// Returns what keeps a host alone from the store at a moment, and until when.
    pub(super) fn lockout(&self, host: usize, now: i64) -> Option<(Lockout, i64)> {
        self.events.iter().find_map(|(at, event)| match *event {
            Event::LockedOut { how, length } if host == 0 && (*at..at + length).contains(&now) => {
                Some((how, at + length))
            }
            _ => None,
        })
    }

    pub(super) fn last_event(&self) -> i64 {
        self.events.last().map_or(self.begin, |(at, _)| *at)
    }

    /// Returns when the first host has a stale crontab.
    pub(super) fn stale_span(&self) -> Option<Range<i64>> {
        self.events.iter().find_map(|(at, event)| match *event {
            Event::StaleCrontab { length } => Some(*at..at + length),
            _ => None,
        })
    }

    pub(super) fn is_stale(&self, host: usize, now: i64) -> bool {
        host == 0 && self.stale_span().is_some_and(|span| span.contains(&now))
    }

    /// Returns when a job's times or the zone were edited.
    pub(super) fn edits(&self, number: usize) -> impl Iterator<Item = i64> {
        let is_edit = move |event: &Event| match event {
            Event::Move { job, .. } => *job == number,
            _ => matches!(event, Event::NewZone { .. }),
        };
        let events = self.events.iter();
        events.filter_map(move |(at, event)| is_edit(event).then_some(*at))
    }

    /// Returns the zone that the hosts have at a moment.
    pub(super) fn zone_at(&self, now: i64) -> TimeZone {
        let changed = self
            .events
            .iter()
            .rev()
            .find_map(|(at, event)| match event {
                Event::NewZone { zone } if *at <= now => Some(zone),
                _ => None,
            });
        zone(changed.unwrap_or(&self.zone))
    }

    /// Returns whether a restore gives the store another URL within a span.
    pub(super) fn gets_new_url_in(&self, span: Range<i64>) -> bool {
        self.events.iter().any(|(at, event)| {
            span.contains(at) && matches!(event, Event::Restore { has_new_url, .. } if *has_new_url)
        })
    }

    /// Returns how far the clock that is wrong by now is ahead, or 0.
    pub(super) fn clock_lead(&self, now: i64) -> i64 {
        let lead = |(at, event): &(i64, Event)| match event {
            Event::WrongClock { by, .. } if *at <= now => Some(*by),
            _ => None,
        };
        self.events.iter().find_map(lead).unwrap_or(0)
    }
}

impl Event {
    pub(super) fn job(&self) -> Option<usize> {
        match *self {
            Self::Fails { job, .. }
            | Self::Flaps { job, .. }
            | Self::NextRunTakes { job, .. }
            | Self::NextRunHangs { job }
            | Self::CannotBeExecuted { job, .. }
            | Self::BrokenRelease { job, .. }
            | Self::GrowsSlower { job, .. }
            | Self::StartsHeldUp { job, .. }
            | Self::Unblock { job }
            | Self::Resolve { job }
            | Self::Retire { job }
            | Self::ForceRelease { job }
            | Self::Move { job, .. }
            | Self::TryInTerminal { job }
            | Self::Rerun { job, .. }
            | Self::FollowStatus { job, .. }
            | Self::OtherCommand { job, .. } => Some(job),
            Self::Block { job, .. } | Self::Deploy(Deployment { job, .. }) => job,
            _ => None,
        }
    }
}

impl Job {
    /// Returns how many of its runs may fail for one due time, unless `--at-most-once` decides that.
    pub(super) fn effective_tries(&self) -> Option<u16> {
        if self.at_most_once {
            self.tries
        } else {
            self.tries.or(Some(1))
        }
    }

    /// docs/reference/run-schedules.md#the-default-ttl has this rule.
    pub(super) fn effective_ttl(&self) -> i64 {
        // docs/reference/run-schedules.md#runs-that-may-overlap has this exception.
        if self.is_shared {
            return self.ttl.unwrap_or(5 * MINUTE);
        }

        let halves = [self.wait, self.grace]
            .into_iter()
            .flatten()
            .map(|it| it / 2);
        let default = halves.fold(self.period / 12, i64::min);
        self.ttl.unwrap_or(default.clamp(MINUTE / 2, 5 * MINUTE))
    }

    /// Returns its command in the crontab of a host.
    pub(super) fn words_on(&self, host: usize) -> Vec<String> {
        if !self.at_most_once || host >= self.hosts_without_option {
            return self.words();
        }
        let without_option = Self {
            at_most_once: false,
            tries: Some(2),
            ..self.clone()
        };
        without_option.words()
    }

    fn words(&self) -> Vec<String> {
        let every = if self.is_interval {
            length_word(self.period)
        } else {
            self.fields.clone()
        };
        let mut words = words(&format!("dblock run --key {} --every '{every}'", self.key));
        let preferred = Vec::from_iter((0..self.preferred_hosts).map(host_name));
        let options = [
            ("--tries", self.tries.map(|tries| tries.to_string())),
            ("--wait", self.wait.map(length_word)),
            ("--grace", self.grace.map(length_word)),
            ("--timeout", self.timeout.map(length_word)),
            ("--ttl", self.ttl.map(length_word)),
            (
                "--prefer",
                (!preferred.is_empty()).then(|| preferred.join(",")),
            ),
        ];
        for (option, value) in options {
            words.extend(
                value
                    .into_iter()
                    .flat_map(|value| [option.to_owned(), value]),
            );
        }
        for key in self.after {
            words.extend(["--after", key].map(str::to_owned));
        }
        words.extend(self.at_most_once.then(|| "--at-most-once".to_owned()));
        words.extend(self.is_shared.then(|| "--shared".to_owned()));
        words.extend(["--".to_owned(), format!("/opt/{}.sh", self.key)]);
        words
    }

    /// Returns its line in the crontab that is declared.
    pub(super) fn crontab_line(&self) -> String {
        self.crontab_line_on(self.hosts_without_option)
    }

    pub(super) fn crontab_line_on(&self, host: usize) -> String {
        let words = self.words_on(host);
        let quoted = Vec::from_iter(words.iter().map(|word| crate::system::shell::quote(word)));
        let output = if self.writes_file {
            " >/srv/output"
        } else {
            ""
        };
        format!("{}  {}{output}", self.fields, quoted.join(" "))
    }
}

pub(super) fn host_name(host: usize) -> String {
    format!("web-{}", host + 1)
}

pub(super) fn zone(name: &str) -> TimeZone {
    TimeZone::get(name).expect("a zone")
}

pub(super) fn length_word(length: i64) -> String {
    format_duration_option(Duration::from_millis(length.unsigned_abs()))
}

/// Splits a command as a shell does, if it has only spaces and single quotes.
pub(super) fn words(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    for (number, part) in line.split('\'').enumerate() {
        if number % 2 == 1 {
            words.push(part.to_owned());
        } else {
            words.extend(part.split_whitespace().map(str::to_owned));
        }
    }
    words
}
