//! The judgement of the server.

use std::time::Duration;

use super::known::LONGEST;
use super::link::{Link, Session};
use super::wire::{Reply, Request};
use crate::store::{Finding, StoreError};

/// The usual `--ttl`.
const USUAL: Duration = Duration::from_secs(30);

/// Returns what is good to know about a server.
pub(super) fn examine(link: &mut Link) -> Result<Vec<Finding>, StoreError> {
    let mut session = Session::new(LONGEST);
    let config = Request::Get("/zookeeper/config".to_owned());
    let replies = link.exchange(&mut session, &[config])?;
    let config = replies.first().and_then(Reply::node);
    let ensemble = config.map(|(text, _)| Finding::of_voters("ensemble", voters(&text)));
    Ok(ensemble
        .into_iter()
        .chain([sessions(session.length())])
        .collect())
}

/// Counts the servers that vote. One without an ensemble lists none.
fn voters(config: &str) -> usize {
    let votes = |line: &&str| line.starts_with("server.") && !line.contains(":observer");
    config.lines().filter(votes).count().max(1)
}

fn sessions(longest: Duration) -> Finding {
    let seen = format!("up to {}", humantime::format_duration(longest));
    match longest < USUAL {
        false => Finding::fine("sessions", format!("{seen}, the longest --ttl")),
        true => Finding::warning(
            "sessions",
            seen,
            "a lease cannot be longer, and dblock refuses its default --ttl",
            "raise maxSessionTimeout, or set a shorter --ttl",
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn observers_do_not_vote() {
        let config = "server.1=a:2888:3888:participant\nserver.2=b:2888:3888:participant\n\
                      server.3=c:2888:3888:observer;0.0.0.0:2181\nversion=0";
        assert_eq!([config, ""].map(voters), [2, 1]);
    }
}
