//! `dblock hosts`: the hosts that start jobs or run services. Read-only.

use anyhow::Error;

use super::listing::{RowFilter, read_overview_without_history};
use super::local::destination::stdout_screen;
use super::session::Session;
use crate::cli::HostsArgs;
use crate::exit::{Exit, Status};
use crate::health::{Fleet, host_problems};
use crate::output;
use crate::schedule::is_name_of;
use crate::views::hosts::{HostsView, jobs_json};

pub(super) fn hosts(mut session: Session, args: &HostsArgs) -> Result<Exit, Error> {
    let overview = read_overview_without_history(&mut session, &RowFilter::default())?;
    let fleet = Fleet::from_overview(&overview);
    let view = HostsView {
        fleet: &fleet,
        problems: &host_problems(&overview),
        now: overview.now,
    };
    let screen = stdout_screen();

    let Some(name) = &args.name else {
        if args.json {
            output::print(&output::pretty_json(&view.list_json())?)?;
        } else {
            output::print(&view.list_text(screen))?;
        }
        return Ok(Exit::SUCCESS);
    };

    // A short name may fit hosts in several domains.
    let named: Vec<_> = fleet
        .all_hosts()
        .filter(|host| is_name_of(name, host.name))
        .collect();
    if args.json {
        let jobs: Vec<_> = named.iter().flat_map(|host| jobs_json(host)).collect();
        output::print(&output::pretty_json(&jobs)?)?;
    } else {
        let texts: Vec<_> = named
            .iter()
            .map(|host| view.host_text(host, screen))
            .collect();
        output::print(&texts.join("\n"))?;
    }

    if named.is_empty() {
        session.console.warn(&format_args!(
            "no job or service has a record of the host \"{name}\"; 'dblock hosts' lists the known ones"
        ));
        return Ok(Status::NotHeld.into());
    }
    Ok(Exit::SUCCESS)
}
