//! Finds the [`Background`] of each notification.

use super::cause::{Background, SharedCause};
use super::notification::{Alert, KeyUpdate, Notification};
use super::short_outage::{ShortOutage, ShortOutages};
use crate::health::suggestions::without_advice_on_crontab;
use crate::health::{AlertSeverity, DiagnosisKind, Facts};
use crate::lock::State;
use crate::output::sentences::user_at_host;
use crate::records::Missed;

/// Adds the backgrounds that the earlier stages have not set.
pub(super) fn add_to(update: &mut KeyUpdate, facts: Facts<'_>, outages: &ShortOutages) {
    // The text then makes one item of the two.
    let has_gap_or_restart = update
        .notifications
        .iter()
        .any(|it| matches!(it, Notification::Missed(_) | Notification::Restarted { .. }));

    for notification in &mut update.notifications {
        match notification {
            Notification::Trouble(alert) | Notification::Missed(alert) => {
                explain(alert, facts, outages);
            }
            // After a day, the outage is no news.
            Notification::Reminder(alert) => explain(alert, facts, &ShortOutages::default()),
            Notification::Recovered { background, .. } if has_gap_or_restart => {
                *background = Background::default();
            }
            Notification::Recovered { .. }
            | Notification::Restarted { .. }
            | Notification::Suspected { .. }
            | Notification::Host(_) => {}
        }
    }
}

fn explain(alert: &mut Alert, facts: Facts<'_>, outages: &ShortOutages) {
    let is_explained = alert.background.cause.is_some() || alert.restore_noticed.is_some();
    if is_explained {
        return;
    }

    alert.background = background_of(alert, facts, outages);
    if alert.background.short_outage.is_some() {
        alert.diagnosis = without_advice_on_crontab(alert.diagnosis.clone(), facts);
    }
}

fn background_of(alert: &Alert, facts: Facts<'_>, outages: &ShortOutages) -> Background {
    use DiagnosisKind::{Blocked, Down, Failing, HostDied, Late, Mismatch, NotTried, Stuck};

    let kind = alert.kind();
    if alert.severity == AlertSeverity::Info && kind != Blocked {
        return Background {
            short_outage: None,
            cause: Some(SharedCause::EndedBlock),
        };
    }

    let may_be_about_cut_off_run = match kind {
        HostDied => true,
        Failing | Late | Blocked => facts.past.uninterrupted_failures() == 0,
        Down | Stuck | Mismatch | NotTried | DiagnosisKind::Missed => false,
    };
    if may_be_about_cut_off_run && let Some(run) = facts.cut_off_run() {
        return Background {
            short_outage: outages.during(run.began, run.ended_by),
            cause: Some(SharedCause::cut_off_on(&run.host)),
        };
    }

    let mut background = Background::default();
    if let Some(gap) = alert.lost_due_times {
        background.short_outage = outage_of_gap(gap, facts, outages);
    } else if kind == Blocked && !facts.has_failed() {
        background.cause = block_in_force(facts);
    } else if matches!(kind, Late | NotTried) && facts.blocking_row().is_none() {
        background.short_outage = outage_of_open_due_times(facts, outages);
    }
    background
}

fn block_in_force(facts: Facts<'_>) -> Option<SharedCause> {
    let block = facts.oldest_row(|row| row.state == State::Blocked)?;
    Some(SharedCause::Block {
        by: user_at_host(&block.claimant),
        pid: block.claimant.pid,
    })
}

fn outage_of_gap(gap: Missed, facts: Facts<'_>, outages: &ShortOutages) -> Option<ShortOutage> {
    let due_times = gap.first..facts.schedule?.next_due(gap.last);
    match facts.past.last_loss {
        Some((began, ended)) if due_times.contains(&began) => outages.during(began, ended),
        _ => outages.covering(gap.first, gap.last),
    }
}

fn outage_of_open_due_times(facts: Facts<'_>, outages: &ShortOutages) -> Option<ShortOutage> {
    let job = facts.schedule?;
    outages.covering(job.first_open_due_time(), job.last_open_due_time(job.now)?)
}
