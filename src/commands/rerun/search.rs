//! Finds the one crontab entry that has a key.

use std::collections::BTreeSet;
use std::rc::Rc;

use anyhow::Error;
use nix::unistd::{User, geteuid};

use super::crontabs::{Crontab, account_of};
use crate::cli::{CrontabFormat as Format, StoreArgs};
use crate::commands::crontab::busybox::has_busybox;
use crate::commands::crontab::machine::Machine;
use crate::commands::listing::did_you_mean;
use crate::commands::session::Session;
use crate::config::{self, ConfigError, Sources};
use crate::crontab::{self, Cron, CronHost as _, KeyedEntry, Table};
use crate::lock::Key;
use crate::masking::shown_command;
use crate::output;
use crate::output::text::sanitize;
use crate::problem::{Problem, problem};
use crate::system::account;

pub(super) struct Found {
    pub entry: KeyedEntry,
    pub user: User,
    pub cron: Cron,
    pub crontab: Rc<Crontab>,
}

/// Why no entry can be run.
pub(super) enum Missing {
    /// No crontab has the key, except those in `unreadable`, which mention it.
    NotHere {
        unreadable: Vec<String>,
    },
    Refused(Problem),
}

impl Found {
    fn place(&self) -> String {
        format!("line {} of {}", self.entry.line, self.crontab.name)
    }

    pub(super) fn describe(&self) -> String {
        let command = shown_command(&self.entry.command);
        sanitize(&format!(
            "{}, as {}: {command}",
            self.place(),
            self.user.name
        ))
    }
}

pub(super) fn find(key: &Key) -> Result<Found, Missing> {
    find_among(key, |cron| {
        let mut crontabs = cron.user_crontabs();
        crontabs.extend(cron.system_crontabs());
        crontabs
    })
}

fn find_among(key: &Key, crontabs: fn(Cron) -> Vec<Crontab>) -> Result<Found, Missing> {
    if has_busybox() {
        return Err(Missing::Refused(problem!(
            "BusyBox's crond passes its own environment on to the jobs, so dblock cannot run an \
             entry as it would",
            "run the entry's command by hand, with --trigger manual"
        )));
    }

    let (mut all, unreadable) = entries_with_key(key, crontabs);
    // A plain lock under a scheduled job's key is another command that must not overlap with the job. But another
    // user's job may be in another store, and must not stand in for this user's entry.
    let users_with_job: Vec<_> = all
        .iter()
        .filter(|found| found.entry.is_scheduled)
        .map(|found| found.user.uid)
        .collect();
    all.retain(|found| found.entry.is_scheduled || !users_with_job.contains(&found.user.uid));

    // Of equal entries the first is kept, and one for `@reboot` would not show the day of an interval's run.
    all.sort_by_key(|found| found.entry.times.is_none());
    let mut distinct: Vec<Found> = Vec::new();
    for found in all {
        let is_known = distinct.iter().any(|it| {
            it.user.uid == found.user.uid && it.entry.runs_like(&found.entry, found.cron)
        });
        if !is_known {
            distinct.push(found);
        }
    }
    if distinct.len() > 1 {
        let list: Vec<_> = distinct.iter().map(Found::describe).collect();
        return Err(Missing::Refused(problem!(
            "\"{key}\" is on entries that differ, so nothing was run: {}",
            "run the right one by hand, with --trigger manual",
            list.join("; and ")
        )));
    }

    let found = distinct.pop().ok_or(Missing::NotHere { unreadable })?;
    match obstacle(&found, key) {
        Some(why) => Err(Missing::Refused(why)),
        None => Ok(found),
    }
}

/// Returns whether `dblock rerun` would run a scheduled job on this host, and as the user of this process.
pub(in crate::commands) fn finds_own_entry(key: &Key) -> bool {
    // Only root can read a user's crontab without crontab(1), which logs each call.
    let found = if geteuid().is_root() {
        find(key)
    } else {
        match find_among(key, Cron::system_crontabs) {
            Err(Missing::NotHere { .. }) => find_among(key, Cron::user_crontabs),
            in_system_crontabs => in_system_crontabs,
        }
    };
    found.is_ok_and(|found| found.entry.is_scheduled && found.user.uid == geteuid())
}

/// Returns the entries, and the names of the crontabs that mention the key but cannot be read.
fn entries_with_key(key: &Key, crontabs: fn(Cron) -> Vec<Crontab>) -> (Vec<Found>, Vec<String>) {
    let machine = Machine::new(&StoreArgs::default());
    let cron = if machine.has_debian_cron() {
        Cron::Debian
    } else {
        Cron::Cronie
    };

    let (mut all, mut unreadable) = (Vec::new(), Vec::new());
    for crontab in crontabs(cron).into_iter().map(Rc::new) {
        let text = &crontab.input.text;
        if !text.contains("dblock") {
            continue;
        }

        let format = match crontab.owner {
            Some(_) => Format::User,
            None => Format::System,
        };
        let readable = crontab::without_unreadable_lines(text, format, &machine);
        let table = Table::read(&readable, Some(format), &machine).ok();
        let Some(table) = table.filter(|table| !crontab::is_ignored_by_cron(table, &machine))
        else {
            if text.contains(key.as_str()) {
                unreadable.push(crontab.name.clone());
            }
            continue;
        };

        for entry in crontab::entries_with_key(&table, key) {
            let user = match &entry.user {
                Some(name) => User::from_name(name).ok().flatten(),
                None => crontab.owner.clone(),
            };
            all.extend(user.map(|user| Found {
                entry,
                user,
                cron,
                crontab: Rc::clone(&crontab),
            }));
        }
    }
    (all, unreadable)
}

fn obstacle(found: &Found, key: &Key) -> Option<Problem> {
    let place = found.place();
    if found.entry.is_service {
        Some(problem!(
            "\"{key}\" is a service ({place}), which cron starts again by itself"
        ))
    } else if found.entry.tests_date_under_lock {
        Some(problem!(
            "\"{key}\" tests the date under the lock ({place}), so it might do nothing today and \
             still count as a success",
            "run its command by hand without the test, and with --trigger manual"
        ))
    } else if found.user.uid != geteuid() && !geteuid().is_root() {
        let user = &found.user.name;
        Some(problem!("\"{key}\" runs as {user} ({place})").advise(advice_on_sudo(key)))
    } else {
        None
    }
}

fn advice_on_sudo(key: &Key) -> String {
    format!("run 'sudo {}'", output::rerun_command(key))
}

impl Missing {
    pub(super) fn into_error(self, key: &Key, session: Session) -> Error {
        let problem = match self {
            Self::Refused(problem) => problem,
            Self::NotHere { unreadable } => explain_absence(key, &unreadable, session),
        };
        ConfigError::Config(problem).into()
    }
}

fn explain_absence(key: &Key, unreadable: &[String], session: Session) -> Problem {
    let host = config::claimant(&[], None).host;
    let is_root = geteuid().is_root();
    let which = if is_root { "" } else { " that you can read" };
    let mut text = format!("no crontab on {host}{which} has an entry with the key \"{key}\"");

    text += &hint_from_store(key, session).unwrap_or_default();

    let problem = Problem::from(text);
    if !unreadable.is_empty() {
        let names = sanitize(&unreadable.join(" and "));
        problem.advise(format!(
            "{names} has a mistake and was left out, so check it with 'dblock crontab --check'"
        ))
    } else if is_root {
        problem
    } else {
        problem.advise(format!("for another user's job, {}", advice_on_sudo(key)))
    }
}

/// Names the hosts that start a job, or else a similar key, if the caller's settings name a store.
fn hint_from_store(key: &Key, mut session: Session) -> Result<String, Error> {
    // `sudo -E` keeps the variables that lead to the person's settings, and those may name a command to run.
    let is_behind_sudo = config::person(&[], None).user != config::claimant(&[], None).user;
    if geteuid().is_root()
        && let Some(root) = User::from_uid(geteuid())?
        && (is_behind_sudo || std::env::home_dir().as_ref() != Some(&root.dir))
    {
        account::replace_environment(&account_of(&root).variables(Vec::<(_, &str)>::new()));
        session = Session::from_store_args(None, Sources::new(&StoreArgs::default()));
    }

    let mut session = session.without_retries()?;
    let declarations = session.ask(|store| store.declarations(Some(key)))?;
    let entries = declarations.schedules.iter().flat_map(|job| job.hosts());
    let hosts: BTreeSet<_> = entries.map(|entry| entry.host.as_str()).collect();
    if hosts.is_empty() {
        return Ok(did_you_mean(&mut session, key));
    }

    let hosts = sanitize(&Vec::from_iter(hosts).join(", "));
    Ok(format!("; the job is started on {hosts}"))
}
