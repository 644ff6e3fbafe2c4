//! Tells the store which jobs a crontab has, and says how they relate to those that it knows.

use anyhow::Error;

use crate::commands::session::Session;
use crate::config;
use crate::crontab::{Conflict, Expected, Known, Others};
use crate::health::diagnosis::on_key;
use crate::lock::Key;
use crate::schedule::state::Declarer;
use crate::schedule::{Every, ScheduleState, state};

/// Returns this host and a crontab on it, which has this `--prefix` and name.
pub(super) fn declarer(prefix: Option<&str>, name: &str) -> Declarer {
    let host = config::claimant(&[], None).host;
    Declarer::new(prefix.unwrap_or_default(), name, host)
}

/// Returns the scheduled jobs in the store.
pub(super) fn known(session: &mut Session, declarer: &Declarer) -> Result<Vec<Known>, Error> {
    let summary = |schedule: &ScheduleState| Known {
        key: schedule.key().as_str().to_owned(),
        fields: schedule.calendar.as_ref().map(|it| it.fields().to_owned()),
        crontab: schedule.declaring_crontab(),
        is_only_here: schedule.is_known_only_to(declarer),
    };
    let schedules = session.ask(|store| store.logbooks(None))?;
    Ok(schedules.iter().map(summary).collect())
}

pub(super) fn declare<'a>(
    session: &mut Session,
    jobs: impl IntoIterator<Item = &'a Expected<'a>>,
    declarer: &Declarer,
) -> Result<(), Error> {
    // The host's own zone: cron does not get this shell's TZ.
    let zone = config::cron_zones().pop();
    for job in jobs {
        let every = match (&job.every, &zone) {
            (Every::Calendar(calendar), Some(zone)) => Every::Calendar(calendar.or_in(zone)),
            (every, _) => every.clone(),
        };
        let (key, grace) = (&job.key, job.grace);
        let rule = |rows: &mut _, now| state::declare(rows, key, &every, grace, declarer, now);
        session.ask(|store| store.amend(key, &rule))?;
    }
    Ok(())
}

/// Returns what dblock has seen.
pub(super) fn finding(conflict: &Conflict, key: &Key) -> String {
    match conflict {
        Conflict::Twin(twin) => format!(
            "the store has \"{twin}\" with the same name and times; if that is the same job on \
             another host, it runs twice"
        ),
        Conflict::Clash => format!(
            "another crontab has declared \"{key}\" too; if these are two jobs, only one of them runs"
        ),
    }
}

/// Returns how to settle a conflict by hand. `crontab` is the name of this crontab.
pub(super) fn remedy(conflict: &Conflict, job: &Expected<'_>, crontab: &str) -> String {
    let key = other_key(conflict, &job.key, crontab);
    let how = if job.is_converted && !job.is_named {
        format!("put '# dblock: --key {key}' above the line and convert again")
    } else {
        format!("give it --key {key}")
    };
    match conflict {
        Conflict::Twin(_) => format!("in that case make the commands equal, {how}"),
        Conflict::Clash => format!("in that case {how}, on each host"),
    }
}

/// Returns the key that settles a conflict. It is the same on every host.
pub(super) fn other_key(conflict: &Conflict, key: &Key, crontab: &str) -> String {
    match conflict {
        Conflict::Twin(twin) => twin.clone(),
        Conflict::Clash => {
            let name = crontab.trim_start_matches('/');
            let is_odd = |letter: char| !letter.is_ascii_alphanumeric() && letter != '_';
            format!("{key}.{}", name.replace(is_odd, "-"))
        }
    }
}

/// Returns a line about each job that the crontab had at an earlier declaration, and no longer has.
/// Those in `conflicts` have been mentioned already.
pub(super) fn gone(others: &Others<'_>, conflicts: &[Conflict]) -> Vec<String> {
    let is_mentioned = |job: &&Known| conflicts.contains(&Conflict::Twin(job.key.clone()));
    let describe = |job: &Known| {
        let key = Key::from_store(job.key.clone());
        if job.is_only_here {
            let retire = on_key("retire", &key);
            format!(
                "\"{key}\" is no longer in this crontab; look for it on the other hosts, and if it \
                 is gone: {retire}"
            )
        } else {
            format!(
                "\"{key}\" is not in this crontab, but other hosts may run it; once none does, it \
                 becomes overdue: see REMOVING A JOB in 'man dblock-crontab'"
            )
        }
    };
    let gone = others.gone().into_iter().filter(|job| !is_mentioned(job));
    gone.map(describe).collect()
}
