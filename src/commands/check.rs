//! `dblock check`: reads the lease file of the enclosing dblock, or asks the store.

use std::time::Duration;

use anyhow::Error;

use super::by_hand::{find_held_row, report_not_held};
use super::session::Session;
use crate::cli::CheckArgs;
use crate::config::{self, ConfigError};
use crate::exit::Exit;
use crate::job::lease_file::{LeaseReading, NotHeld};
use crate::lock::{Grant, Key, Owner};
use crate::output::{self, Console, format_duration};
use crate::problem::problem;
use crate::store::{self, Feature};

pub(super) fn check(session: Session, args: &CheckArgs) -> Result<Exit, Error> {
    if let (Some(key), Some(owner)) = (args.key(), &args.owner) {
        return check_in_store(session, args, key, owner);
    }

    let (key, owner) = config::surrounding_lease()?;
    if args.store.url.is_some() || args.store.local {
        return check_in_store(session, args, &key, &owner);
    }

    let outers = config::outer_leases()?;
    let lease_file = outers
        .iter()
        .find(|outer| outer.owner == owner)
        .and_then(|outer| outer.place.as_ref());
    let why = match lease_file {
        Some(place) => match place.read(&owner) {
            LeaseReading::Held(record, left) => {
                return report_held(session.console, args, &record.grant, left, record.fence);
            }
            LeaseReading::Not(cause) => {
                return Ok(report_not_held(session.console, &why_not_held(&key, cause)));
            }
            LeaseReading::Unreadable(why) => why,
        },
        None => "DBLOCK_HELD does not contain the file's path".to_owned(),
    };
    let why = format!("cannot read the lease file for \"{key}\": {why}");

    // Any warnings about the settings are printed when the store is used.
    let obstacle = match session.sources.settings() {
        Ok(Some(_)) => {
            session
                .console
                .info(&format!("{why}; asking the store instead"));
            return check_in_store(session, args, &key, &owner);
        }
        Ok(None) => "cannot ask the store either, because no store is configured".to_owned(),
        // For example, HOME belongs to another user.
        Err(error) => format!("cannot ask the store either: {error}"),
    };
    Err(ConfigError::Config(problem!("{why}", "{obstacle}")).into())
}

fn check_in_store(
    mut session: Session,
    args: &CheckArgs,
    key: &Key,
    owner: &Owner,
) -> Result<Exit, Error> {
    match find_held_row(&mut session, key, owner)? {
        Ok(row) => {
            let fence = session.settings()?.endpoint.fence(&row.grant);
            report_held(session.console, args, &row.grant, row.remaining, fence)
        }
        Err(why) => Ok(report_not_held(session.console, &why)),
    }
}

/// Reports a lease that lasts for at least `left`.
fn report_held(
    console: Console,
    args: &CheckArgs,
    grant: &Grant,
    left: Duration,
    fence: Option<String>,
) -> Result<Exit, Error> {
    let key = &grant.key;
    if args.min_left.is_some_and(|least| left < least) {
        let why = format!(
            "the lease on \"{key}\" has only {} left",
            format_duration(left)
        );
        return Ok(report_not_held(console, &why));
    }

    if args.print_sql {
        let Some(fence) = fence else {
            let needs = Feature::Sql.needs_one_of(&store::offers());
            let why = problem!(
                "--print-sql {needs}, because a transaction can only check a lock that is stored \
                 on the same server"
            );
            return Err(ConfigError::Usage(why).into());
        };
        output::print(&format!("{fence};\n"))?;
    }
    console.info(&format_args!(
        "\"{key}\" is held, with {} left on the lease",
        format_duration(left)
    ));
    Ok(Exit::SUCCESS)
}

fn why_not_held(key: &Key, cause: NotHeld) -> String {
    match cause {
        NotHeld::Gone => format!("\"{key}\" is not held: its dblock process has exited"),
        NotHeld::Expired => format!(
            "the lease on \"{key}\" has expired: dblock did not renew it \
            in time"
        ),
        NotHeld::Lost => format!("the lock on \"{key}\" was lost, and its job is being stopped"),
        NotHeld::Over => format!("the lock on \"{key}\" was released, because the run has ended"),
    }
}
