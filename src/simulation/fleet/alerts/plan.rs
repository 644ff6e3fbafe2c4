//! A job, and what goes wrong with it when. Times are minutes since the beginning.

use std::ops::Range;

use fastrand::Rng;

pub(super) const HOUR: u32 = 60;
pub(super) const DAY: u32 = 24 * HOUR;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mishap {
    Fails,
    FailsAndIsRetired,
    /// One in so many runs fails.
    FailsEvery(u32),
    /// A third of the runs fail.
    FailsAtRandom,
    CronStops,
    /// The first run lasts until the end, and then fails.
    Hangs,
    /// Neither the job nor `dblock alert` reaches the store.
    StoreIsUnavailable,
    /// `dblock block --for`.
    Maintenance {
        stops_cron: bool,
    },
    /// `dblock block`, and later `dblock unblock`.
    BlockWithoutEnd,
}

#[derive(Clone, Debug)]
pub(super) struct Incident {
    pub mishap: Mishap,
    pub minutes: Range<u32>,
}

impl Incident {
    pub(super) fn is_flapping(&self) -> bool {
        matches!(self.mishap, Mishap::FailsEvery(_) | Mishap::FailsAtRandom)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub seed: u64,
    pub minutes: u32,
    pub period: u32,
    pub grace: Option<u32>,
    pub has_history: bool,
    /// Whether the job takes 40 minutes on the first day of each week.
    pub has_slow_day: bool,
    /// Whether `dblock alert` starts while the job runs, or after it.
    pub alert_meets_job: bool,
    /// So far apart that the messages about one have ended before the next.
    pub incidents: Vec<Incident>,
}

impl Plan {
    pub(super) fn every(period: u32) -> Self {
        Self {
            seed: 0,
            minutes: 31 * DAY,
            period,
            grace: None,
            has_history: true,
            has_slow_day: false,
            alert_meets_job: false,
            incidents: Vec::new(),
        }
    }

    pub(super) fn random_month(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let period = [3, 5, 15, HOUR, 4 * HOUR, DAY][seed as usize % 6];
        let mut plan = Self {
            seed,
            grace: (period <= HOUR && rng.u8(..4) == 0).then_some(3 * period),
            has_history: rng.bool(),
            has_slow_day: period == DAY && rng.bool(),
            alert_meets_job: rng.u8(..4) == 0,
            ..Self::every(period)
        };
        let mut start = 3 * DAY;
        loop {
            start += rng.u32(..DAY);
            let end = start + rng.u32(2 * period + 2 * HOUR..2 * period + 2 * DAY);
            let quiet_until = end + 2 * period + DAY + 2 * HOUR;
            if quiet_until > plan.minutes {
                return plan;
            }
            let mishap = random_mishap(period, &mut rng);
            let minutes = start..end;
            plan.incidents.push(Incident { mishap, minutes });
            if mishap == Mishap::FailsAndIsRetired {
                return plan;
            }
            start = quiet_until;
        }
    }

    pub(super) fn incident_at(&self, minute: u32) -> Option<&Incident> {
        let mut incidents = self.incidents.iter();
        incidents.find(|incident| incident.minutes.contains(&minute))
    }

    pub(super) fn cron_fields(&self) -> String {
        match self.period {
            DAY => "0 0 * * *".to_owned(),
            period @ HOUR.. => format!("0 */{} * * *", period / HOUR),
            period => format!("*/{period} * * * *"),
        }
    }
}

fn random_mishap(period: u32, rng: &mut Rng) -> Mishap {
    match rng.u8(..20) {
        0..3 => Mishap::Fails,
        3..7 => Mishap::FailsEvery(rng.u32(2..=(5 * HOUR / period).max(2))),
        7..9 if period < HOUR => Mishap::FailsAtRandom,
        7..11 => Mishap::CronStops,
        11..13 => Mishap::Hangs,
        13..15 => Mishap::StoreIsUnavailable,
        15..18 => Mishap::Maintenance {
            stops_cron: rng.bool(),
        },
        18 => Mishap::BlockWithoutEnd,
        _ => Mishap::FailsAndIsRetired,
    }
}
