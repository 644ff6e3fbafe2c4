//! Fleets: a correct crontab line with the variety of real hosts, and for the middle of the
//! month a mistake.

use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;

use fastrand::Rng;
use jiff::Timestamp;
use jiff::tz::{TimeZone, offset};

use super::command::{ByHost, ByJob, ByStart, Style, pick};
use super::host::Naming;
use super::line::{Line, zone};
use super::mistake::Mistake;
use super::quirk::Quirk;
use crate::simulation::fleet::scheduler::{CronDialect, DAY, HOUR, MINUTE, SECOND, ticks};

pub(in crate::simulation::fleet) const DAYS: i64 = 31;
/// 1 March 2027, UTC. Clocks change on the 14th in New York and on the 28th in Berlin.
pub(in crate::simulation::fleet) const BEGIN: i64 = 1_803_859_200 * SECOND;
pub(in crate::simulation::fleet) const END: i64 = BEGIN + DAYS * DAY;

/// A run that somebody wants: a job and a time.
pub(in crate::simulation::fleet) type Intent = (usize, i64);

pub(in crate::simulation::fleet) struct Start {
    /// The true time.
    pub at: i64,
    pub line: Rc<Line>,
    pub command: String,
    pub intent: Intent,
    pub length: i64,
}

pub(in crate::simulation::fleet) struct Story {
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
    naming: Naming,
    style: Style,
    quirk: Quirk,
    random: Rng,
}

impl Story {
    pub(in crate::simulation::fleet) fn new(
        mistake: Option<Mistake>,
        most_hosts: usize,
        mut random: Rng,
    ) -> Self {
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
        let hosts = random.usize(least_hosts..=most_hosts);
        let naming = pick(&Naming::ALL, &mut random);
        let style = pick_style(mistake, &mut random);
        let is_scheduler_local = random.bool();
        let deployment = BEGIN + random.i64(0..DAYS * DAY);
        let on_host = |number| Line {
            host: naming.host(number),
            job: 0,
            deployed: match (style.by_host, number) {
                (ByHost::Canary, 1) => deployment - 5 * DAY,
                _ => deployment + random.i64(0..12 * HOUR),
            },
            fields: fields.to_owned(),
            dialect: CronDialect::Vixie,
            zone: home.clone(),
            delay: 0..2 * SECOND,
            clock: random.i64(-5 * SECOND..5 * SECOND),
            is_scheduler_local,
            every: fields.to_owned(),
            grace: None,
            zones: vec![home.clone()],
        };
        let mut lines = Vec::from_iter((0..hosts).map(on_host));
        let quirk = match mistake {
            None => Quirk::random(interval, period, &mut random),
            Some(Mistake::WeekdayLineStops) => Quirk::SundayLine,
            Some(_) => Quirk::None,
        };
        quirk.apply(&mut lines, interval, period, &mut random);
        let from = BEGIN + 5 * DAY + random.i64(0..DAY);
        let zone_name = home.iana_name().unwrap_or("a nameless zone");
        let mut story = Self {
            title: format!(
                "{hosts} hosts ({naming:?}), '{fields}' in {zone_name}, quirk: {quirk:?}, {style:?}"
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
            naming,
            style,
            quirk,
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

    /// Returns whether hosts keep starting one program with different arguments or from different
    /// directories, so that dblock cannot know that they have one job.
    pub(in crate::simulation::fleet) fn gives_grounds_for_suspicion(&self) -> bool {
        let has_other_job = matches!(
            self.mistake,
            Some(Mistake::CopiedLine | Mistake::StagingSharesTheKey)
        );
        let starts_on_different_days = matches!(
            self.quirk,
            Quirk::RandomDelayHarmless | Quirk::OwnTimesInAnInterval
        ) || matches!(
            self.mistake,
            Some(
                Mistake::SchedulerInAnotherZone
                    | Mistake::KubernetesDays
                    | Mistake::BusyBoxDays
                    | Mistake::OwnZones
                    | Mistake::WrongClock
            )
        );
        // Dates and a host's own name are overlooked. But once commands are not equal, db1 cannot
        // know that the `db1` in its command is not there as its own name.
        let name_is_in_command = self.has_host_name_in_commands();
        let differs_by_start = match self.style.by_start {
            ByStart::Nothing => false,
            ByStart::Weekday => starts_on_different_days,
            ByStart::Date => starts_on_different_days && name_is_in_command,
            // When the scheduler's zone changes, the same local times come again.
            ByStart::TimeAndHost => {
                name_is_in_command || self.mistake == Some(Mistake::SchedulerInAnotherZone)
            }
        };
        // Starts all day long make even a short deployment show at two due times.
        let starts_all_day = self.mistake == Some(Mistake::FieldsMoreOften);
        // So do the two starts that come close together when a scheduler's zone changes.
        let is_deployed_near = |at: i64| self.may_change_command_in(at - DAY..at + DAY);
        let is_deployed_with_zone = self.mistake == Some(Mistake::SchedulerInAnotherZone)
            && (is_deployed_near(self.trouble.start) || is_deployed_near(self.trouble.end));
        has_other_job
            || starts_all_day
            || is_deployed_with_zone
            || self.is_deployed_first_on_fast_clock()
            || differs_by_start
            || self.style.by_host != ByHost::Nothing
    }

    /// docs/reference/run-schedules.md#limits-of-the-comparison: a deployment may raise a suspicion if it first reaches a host whose clock is
    /// far ahead. That host asks for the due time before, so its new command meets the old one at two due times.
    fn is_deployed_first_on_fast_clock(&self) -> bool {
        let has_new_command = |start: &Start| start.at > start.line.deployed;
        let is_first = |start: &Start| has_new_command(start) && start.line.clock > MINUTE;
        let mut later = self.starts.iter().skip_while(|start| !is_first(start));
        later.any(|start| !has_new_command(start))
    }

    pub(in crate::simulation::fleet) fn has_host_name_in_commands(&self) -> bool {
        self.naming == Naming::DatabaseServers
    }

    /// Returns whether a host gets a new release within a span, or a new weekday for its command.
    pub(in crate::simulation::fleet) fn may_change_command_in(&self, span: Range<i64>) -> bool {
        let mut within = self
            .starts
            .iter()
            .filter(|start| (span.start..=span.end).contains(&start.at));
        let first = within.next().map(|start| &start.command);
        let has_new_weekday = self.style.by_start == ByStart::Weekday
            && within.any(|start| Some(&start.command) != first);
        has_new_weekday
            || self
                .starts
                .iter()
                .any(|start| span.contains(&start.line.deployed))
    }

    /// Returns whether the hosts' commands may not differ as before for days within a span: a host is off, the
    /// mistake begins or ends, or they name the weekday.
    pub(in crate::simulation::fleet) fn may_hide_difference_in(&self, span: Range<i64>) -> bool {
        let mut last_starts = BTreeMap::new();
        let mut starts = self.starts.iter().filter(|start| start.at <= span.end);
        let was_off = starts.any(|start| {
            let last = last_starts.insert(start.line.host.number, start.at);
            start.at > span.start
                && last.is_some_and(|last| start.at - last > self.period + DAY * 3 / 2)
        });
        let has_other_commands =
            self.style.by_start == ByStart::Weekday && span.end - span.start > 2 * DAY;
        was_off
            || has_other_commands
            || span.contains(&self.trouble.start)
            || span.contains(&self.trouble.end)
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
        for &time in intended {
            let next = own.partition_point(|at| at - lead < time);
            let near = own[next.saturating_sub(1)..].iter().take(2);
            let tick = near.map(|at| at - lead).min_by_key(|at| (at - time).abs());
            let at = tick.expect("a tick") + self.random.i64(line.delay.clone());
            let on_clock = Timestamp::from_millisecond(at + line.clock).expect("a time");
            let local = line.zone.to_datetime(on_clock);
            let is_deployed = at > line.deployed;
            let command = self.style.command(line.job, &line.host, is_deployed, local);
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
        let (random, quirk) = (&mut self.random, self.quirk);
        // Not in the manual: two lines are a MISMATCH if, on two of three nights, the host that has run the
        // first is off for the second. Older hosts say so too, and a new one must not contradict them.
        let is_needed = |start: &Start| {
            quirk == Quirk::SecondLineAtNight && start.line.job == 1 && start.intent.1 / DAY % 3 > 0
        };
        self.starts
            .retain(|start| start.line.host.number == 0 || random.u8(..10) > 0 || is_needed(start));
    }

    fn add_mistake(&mut self, mistake: Mistake, mut lines: Vec<Line>) {
        let span = self.trouble.clone();
        let random = &mut self.random;
        let other_zone = TimeZone::fixed(offset([3, 9, -10][random.usize(..3)]));
        let wrong_by = [6 * HOUR, -6 * HOUR, 365 * DAY, 95 * MINUTE][random.usize(..4)];
        for (number, line) in lines.iter_mut().enumerate() {
            match mistake {
                Mistake::FieldsMoreOften => line.fields = "*/15 * * * *".to_owned(),
                Mistake::FieldsLessOften => line.fields = "0 4 * * *".to_owned(),
                Mistake::SchedulerInAnotherZone => line.zone = other_zone.clone(),
                Mistake::KubernetesDays => line.dialect = CronDialect::Kubernetes,
                Mistake::BusyBoxDays => line.dialect = CronDialect::BusyBox,
                Mistake::AlwaysLate => line.delay = 385 * MINUTE..390 * MINUTE,
                Mistake::OwnMinutes => {
                    line.set_fields(&format!("{} 4 * * *", [7, 41, 55][number % 3]));
                }
                Mistake::OwnZones => {
                    line.zone = TimeZone::fixed(offset([0, 8, -8][number % 3]));
                    line.zones = vec![line.zone.clone()];
                }
                Mistake::WrongClock if number == 1 => line.clock = wrong_by,
                _ => {}
            }
        }
        lines.extend(self.lines_of_other_jobs(mistake, &lines));
        self.add(&lines, span.clone());
        let gap = span.start..span.start + 2 * self.period;
        match mistake {
            Mistake::HostsAreOff => self.starts.retain(|start| !gap.contains(&start.at)),
            Mistake::StoreIsAway => self.store_away = gap,
            Mistake::WeekdayLineStops => {
                // The pause begins and ends on any day, and always has a Sunday in it.
                let from = span.start + self.random.i64(0..4 * DAY);
                let pause = from..span.end - self.random.i64(0..3 * DAY);
                self.starts
                    .retain(|start| start.line.job != 0 || !pause.contains(&start.at));
            }
            _ => {}
        }
    }

    /// Returns the lines that a mistake adds to the key, in the order of their jobs.
    fn lines_of_other_jobs(&mut self, mistake: Mistake, lines: &[Line]) -> Vec<Line> {
        match mistake {
            Mistake::CopiedLine => {
                let jobs = pick(&[2, 2, 3, 6, 10], &mut self.random);
                let first_host = pick(&[0, lines.len() - 1], &mut self.random);
                let originals = &lines[first_host..];
                let copies = |job| originals.iter().map(move |line| line.for_job(job));
                (1..jobs).flat_map(copies).collect()
            }
            Mistake::StagingSharesTheKey | Mistake::OtherProgramSharesTheKey => vec![Line {
                host: self.naming.host(lines.len()),
                ..lines[0].for_job(1)
            }],
            _ => Vec::new(),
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
        Some(Mistake::OwnMinutes | Mistake::WeekdayLineStops) => &all[..1],
        Some(Mistake::AlwaysLate | Mistake::OwnZones) => &all[..2],
        Some(Mistake::FieldsMoreOften | Mistake::CopiedLine) => &all[..5],
        Some(Mistake::SchedulerInAnotherZone) => &all[..4],
        Some(Mistake::FieldsLessOften) => &all[3..],
        _ => &all[..],
    };
    suitable[random.usize(..suitable.len())]
}

/// Returns a way to write the commands that suits a mistake.
fn pick_style(mistake: Option<Mistake>, random: &mut Rng) -> Style {
    let mut style = Style::random(random);
    let by_host = [
        ByHost::ReplicaName,
        ByHost::ReplicaAddress,
        ByHost::InstallPath,
        ByHost::Canary,
    ];
    match mistake {
        None | Some(Mistake::CopiedLine) => {
            if random.u8(..3) == 0 {
                style.by_host = pick(&by_host, random);
            }
            if random.u8(..6) == 0 {
                style.by_job = ByJob::Program;
            }
        }
        Some(Mistake::OtherProgramSharesTheKey) => style.by_job = ByJob::Program,
        // Commands with a date may differ between the hosts of a correct fleet, and never repeat.
        // So beside a date, nothing shows that another host's port is not a part of it.
        Some(Mistake::StagingSharesTheKey) => {
            let has_date = matches!(style.by_start, ByStart::Date | ByStart::TimeAndHost);
            if has_date && style.jobs_look_alike() {
                style.by_start = ByStart::Nothing;
            }
        }
        Some(_) => {}
    }
    // With a weekday's name, each day's commands are new, like those of a daily deployment.
    let is_on_another_host = matches!(
        mistake,
        Some(Mistake::StagingSharesTheKey | Mistake::OtherProgramSharesTheKey)
    );
    if is_on_another_host && style.by_start == ByStart::Weekday {
        style.by_start = ByStart::Nothing;
    }
    style
}
