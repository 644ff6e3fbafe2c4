//! Fleets: a correct crontab line with the variety of real hosts, and for the middle of the
//! month a mistake.

use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use fastrand::Rng;
use jiff::tz::{TimeZone, offset};

use super::scheduler::{CronDialect, DAY, HOUR, MINUTE, SECOND, ticks};

pub(super) const DAYS: i64 = 31;
/// 1 March 2027, UTC. Clocks change on the 14th in New York and on the 28th in Berlin.
pub(super) const BEGIN: i64 = 1_803_859_200 * SECOND;
pub(super) const END: i64 = BEGIN + DAYS * DAY;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mistake {
    FieldsMoreOften,
    FieldsLessOften,
    SchedulerInAnotherZone,
    KubernetesDays,
    BusyBoxDays,
    AlwaysLate,
    CopiedLine,
    StagingSharesTheKey,
    OwnMinutes,
    OwnZones,
    WrongClock,
    HostsAreOff,
    StoreIsAway,
}

pub(super) const MISTAKES: [Mistake; 13] = [
    Mistake::FieldsMoreOften,
    Mistake::FieldsLessOften,
    Mistake::SchedulerInAnotherZone,
    Mistake::KubernetesDays,
    Mistake::BusyBoxDays,
    Mistake::AlwaysLate,
    Mistake::CopiedLine,
    Mistake::StagingSharesTheKey,
    Mistake::OwnMinutes,
    Mistake::OwnZones,
    Mistake::WrongClock,
    Mistake::HostsAreOff,
    Mistake::StoreIsAway,
];

impl Mistake {
    /// Returns words of which the right diagnosis has one.
    pub(super) fn words(self) -> &'static [&'static str] {
        match self {
            Self::CopiedLine | Self::StagingSharesTheKey => &["two different jobs"],
            Self::OwnMinutes | Self::OwnZones => &["the hosts disagree"],
            Self::WrongClock => &["the clock of host-1 is"],
            Self::HostsAreOff | Self::StoreIsAway => &["NOT TRIED", "MISSED"],
            _ => &["starts do not fit --every"],
        }
    }
}

/// One host's crontab line.
#[derive(Clone, Debug)]
pub(super) struct Line {
    pub host: String,
    /// What the scheduler reads, and how.
    fields: String,
    dialect: CronDialect,
    zone: TimeZone,
    /// How long after its time the scheduler starts it.
    delay: Range<i64>,
    /// How far the host's clock is ahead, and whether the scheduler uses it.
    pub clock: i64,
    is_scheduler_local: bool,
    /// What dblock is given, and the zones that it finds.
    pub every: String,
    pub grace: Option<Duration>,
    pub zones: Vec<TimeZone>,
    job: &'static str,
}

/// A run that somebody wants: a job and a time.
pub(super) type Intent = (&'static str, i64);

pub(super) struct Start {
    /// The true time.
    pub at: i64,
    pub line: Rc<Line>,
    pub command: String,
    pub intent: Intent,
    pub length: i64,
}

pub(super) struct Story {
    pub title: String,
    pub mistake: Option<Mistake>,
    /// When the mistake is there.
    pub trouble: Range<i64>,
    pub intended: Vec<Intent>,
    /// In the order of time.
    pub starts: Vec<Start>,
    pub store_away: Range<i64>,
    /// The longest time between two due times.
    pub period: i64,
    has_date_in_command: bool,
    /// When the hosts get a new version of the command, one by one.
    deployment: Range<i64>,
    random: Rng,
}

fn zone(name: &str) -> TimeZone {
    TimeZone::get(name).expect("a zone")
}

impl Story {
    pub(super) fn new(mistake: Option<Mistake>, most_hosts: u64, mut random: Rng) -> Self {
        let (fields, interval, period) = pick_schedule(mistake, &mut random);
        let nameless = TimeZone::fixed(offset(-7));
        let zones = [
            zone("UTC"),
            zone("Europe/Berlin"),
            zone("America/New_York"),
            nameless,
        ];
        let home = zones[random.usize(..zones.len())].clone();
        let least_hosts = match mistake {
            Some(Mistake::OwnZones) => 3,
            Some(Mistake::OwnMinutes | Mistake::WrongClock) => 2,
            _ => 1,
        };
        let hosts = random.u64(least_hosts..=most_hosts);
        let line = Line {
            host: String::new(),
            fields: fields.to_owned(),
            dialect: CronDialect::Vixie,
            zone: home.clone(),
            delay: 0..2 * SECOND,
            clock: 0,
            is_scheduler_local: random.bool(),
            every: fields.to_owned(),
            grace: None,
            zones: vec![home],
            job: "report",
        };
        let on_host = |number| Line {
            host: format!("host-{number}"),
            clock: random.i64(-5 * SECOND..5 * SECOND),
            ..line.clone()
        };
        let mut lines = Vec::from_iter((0..hosts).map(on_host));
        let quirk = match mistake {
            None => vary(&mut lines, interval, period, &mut random),
            Some(_) => "none",
        };
        let from = BEGIN + 5 * DAY + random.i64(0..DAY);
        let deployed = BEGIN + random.i64(0..DAYS * DAY);
        let mut story = Self {
            title: format!(
                "{hosts} hosts, '{fields}' in {:?}, quirk: {quirk}",
                line.zone
            ),
            mistake,
            trouble: match mistake {
                Some(_) => from..from + 12 * DAY,
                None => END..END,
            },
            intended: Vec::new(),
            starts: Vec::new(),
            store_away: 0..0,
            period,
            has_date_in_command: random.bool(),
            deployment: deployed..deployed + 12 * HOUR,
            random,
        };
        story.add(&lines, BEGIN..story.trouble.start);
        match mistake {
            Some(mistake) => story.add_mistake(mistake, lines.clone()),
            None => story.add_bad_luck(),
        }
        story.add(&lines, story.trouble.end..END);
        story.starts.sort_by_key(|start| start.at);
        story
    }

    /// Adds the starts of some lines. The first line of each job says what is intended.
    fn add(&mut self, lines: &[Line], span: Range<i64>) {
        for of_job in lines.chunk_by(|one, other| one.job == other.job) {
            let first = &of_job[0];
            let intended = ticks(&first.fields, first.dialect, &first.zone, span.clone());
            self.intended
                .extend(intended.iter().map(|at| (first.job, *at)));
            for line in of_job {
                self.add_starts(Rc::new(line.clone()), &intended);
            }
        }
    }

    /// Adds the line's start that is nearest to each intended time.
    fn add_starts(&mut self, line: Rc<Line>, intended: &[i64]) {
        let lead = if line.is_scheduler_local {
            line.clock
        } else {
            0
        };
        let span = BEGIN - DAY + lead..END + DAY + lead;
        let own = ticks(&line.fields, line.dialect, &line.zone, span);
        let deployed = self.random.i64(self.deployment.clone());
        for &time in intended {
            let next = own.partition_point(|at| at - lead < time);
            let near = own[next.saturating_sub(1)..].iter().take(2);
            let tick = near.map(|at| at - lead).min_by_key(|at| (at - time).abs());
            let at = tick.expect("a tick") + self.random.i64(line.delay.clone());
            let mut command = format!("/opt/v{}/run {}", u8::from(at > deployed), line.job);
            if self.has_date_in_command {
                command += &format!(" --at {at} --from {}", line.host);
            }
            self.starts.push(Start {
                at,
                line: line.clone(),
                command,
                intent: (line.job, time),
                length: self.random.i64(0..20 * SECOND),
            });
        }
    }

    /// Adds what a correct fleet gets over: a short outage, and hosts that are off.
    fn add_bad_luck(&mut self) {
        let (_, due) = self.intended[self.random.usize(..self.intended.len())];
        self.store_away = due - SECOND..due + 2 * MINUTE;
        let random = &mut self.random;
        self.starts
            .retain(|start| start.line.host == "host-0" || random.u8(..10) > 0);
    }

    fn add_mistake(&mut self, mistake: Mistake, mut lines: Vec<Line>) {
        let span = self.trouble.clone();
        let random = &mut self.random;
        let other_zone = TimeZone::fixed(offset([3, 9, -10][random.usize(..3)]));
        let wrong_by = [6 * HOUR, -6 * HOUR, 365 * DAY, 95 * MINUTE][random.usize(..4)];
        let copy = |line: &Line, host: String| Line {
            job: "backup",
            host,
            ..line.clone()
        };
        let mut copies = Vec::new();
        for (number, line) in lines.iter_mut().enumerate() {
            match mistake {
                Mistake::FieldsMoreOften => line.fields = "*/15 * * * *".to_owned(),
                Mistake::FieldsLessOften => line.fields = "0 4 * * *".to_owned(),
                Mistake::SchedulerInAnotherZone => line.zone = other_zone.clone(),
                Mistake::KubernetesDays => line.dialect = CronDialect::Kubernetes,
                Mistake::BusyBoxDays => line.dialect = CronDialect::BusyBox,
                Mistake::AlwaysLate => line.delay = 385 * MINUTE..390 * MINUTE,
                Mistake::CopiedLine => copies.push(copy(line, line.host.clone())),
                Mistake::StagingSharesTheKey => copies = vec![copy(line, "staging".to_owned())],
                Mistake::OwnMinutes => {
                    line.fields = format!("{} 4 * * *", [7, 41, 55][number % 3]);
                    line.every.clone_from(&line.fields);
                }
                Mistake::OwnZones => {
                    line.zone = TimeZone::fixed(offset([0, 8, -8][number % 3]));
                    line.zones = vec![line.zone.clone()];
                }
                Mistake::WrongClock if number == 1 => line.clock = wrong_by,
                Mistake::WrongClock | Mistake::HostsAreOff | Mistake::StoreIsAway => {}
            }
        }
        lines.extend(copies);
        self.add(&lines, span.clone());
        let gap = span.start..span.start + 2 * self.period;
        match mistake {
            Mistake::HostsAreOff => self.starts.retain(|start| !gap.contains(&start.at)),
            Mistake::StoreIsAway => self.store_away = gap,
            _ => {}
        }
    }
}

/// Returns five fields on which a mistake shows, the same as an interval if there is one, and the
/// longest time between two due times.
fn pick_schedule(mistake: Option<Mistake>, random: &mut Rng) -> (&'static str, &'static str, i64) {
    let all = [
        ("0 4 * * *", "1d", DAY),
        ("30 23 * * *", "1d", DAY),
        ("0 4 * * 1-5", "", 3 * DAY),
        ("0 9-17 * * *", "", 16 * HOUR),
        ("0 * * * *", "1h", HOUR),
        ("*/20 * * * *", "20m", 20 * MINUTE),
    ];
    let suitable = match mistake {
        Some(Mistake::KubernetesDays) => return ("0 4 */2 * 1,2,4,5", "", 4 * DAY),
        Some(Mistake::BusyBoxDays) => return ("0 4 */2 * *", "", 2 * DAY),
        Some(Mistake::OwnMinutes) => &all[..1],
        Some(Mistake::AlwaysLate | Mistake::OwnZones) => &all[..2],
        Some(Mistake::FieldsMoreOften) => &all[..5],
        Some(Mistake::SchedulerInAnotherZone) => &all[..4],
        Some(Mistake::FieldsLessOften) => &all[3..],
        _ => &all[..],
    };
    suitable[random.usize(..suitable.len())]
}

/// Gives correct lines something that must not be taken for a mistake, and returns its name.
fn vary(lines: &mut [Line], interval: &str, period: i64, random: &mut Rng) -> &'static str {
    let choice = random.u8(..7);
    let is_daily = period == DAY;
    let mut quirk = "none";
    for line in lines {
        quirk = match choice {
            0 if !interval.is_empty() => {
                line.every = interval.to_owned();
                "an interval"
            }
            1 if is_daily => {
                line.delay = 0..6 * HOUR;
                line.grace = Some(Duration::from_secs(7 * 3600));
                "a random delay within --grace"
            }
            2 if is_daily => {
                let (minute, rest) = line.fields.split_once(' ').expect("fields");
                let minute = minute.parse::<u8>().expect("a minute") + random.u8(..29);
                line.fields = format!("{minute} {rest}");
                line.every.clone_from(&line.fields);
                "staggered lines"
            }
            3 if is_daily => {
                line.zones.insert(0, zone("Asia/Tokyo"));
                line.delay = 0..3 * MINUTE;
                "TZ is set for the job"
            }
            4 => {
                line.dialect = CronDialect::Kubernetes;
                line.delay = 0..90 * SECOND;
                if let Some(name) = line.zone.iana_name() {
                    line.every = format!("CRON_TZ={name} {}", line.fields);
                    line.zones = vec![zone("UTC")];
                }
                "a CronJob"
            }
            _ => quirk,
        };
    }
    quirk
}
