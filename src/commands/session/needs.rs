//! What each command needs from its store.

use crate::cli::Invocation;
use crate::store::{Feature, ReplicaReads, Requirement};

pub(super) fn replica_reads(invocation: &Invocation) -> ReplicaReads {
    match invocation {
        Invocation::Status(args) if args.check => ReplicaReads::IfAllHostsAnswer,
        Invocation::Metrics(_) | Invocation::Alert(_) | Invocation::Init(_) => {
            ReplicaReads::IfAllHostsAnswer
        }
        Invocation::Status(_) | Invocation::History(_) | Invocation::Hosts(_) => {
            ReplicaReads::EvenInOutage
        }
        _ => ReplicaReads::Never,
    }
}

/// Returns the store capabilities that the command requires, each with the option that requires it.
pub(super) fn required_capabilities(invocation: &Invocation) -> Vec<(&'static str, Requirement)> {
    let mut needs = Vec::from_iter(main_requirement(invocation));
    if matches!(invocation, Invocation::Run(args) if args.may_overlap()) {
        let overlap = Requirement::Feature(Feature::OverlappingRuns);
        needs.push(("--every with --shared", overlap));
    }
    needs
}

fn main_requirement(invocation: &Invocation) -> Option<(&'static str, Requirement)> {
    let history = Requirement::Feature(Feature::History);
    Some(match invocation {
        Invocation::Run(args) if args.has_derived_ttl => return None,
        Invocation::Run(args) => ("--ttl", Requirement::Ttl(args.lock.ttl)),
        Invocation::Acquire(args) => ("--ttl", Requirement::Ttl(args.lock.ttl)),
        Invocation::Renew(args) => ("--ttl", Requirement::Ttl(args.ttl?)),
        Invocation::Check(args) if args.print_sql => {
            ("--print-sql", Requirement::Feature(Feature::Sql))
        }
        Invocation::History(_) => ("'dblock history'", history),
        Invocation::Status(args) if args.max_age.is_some() => ("--max-age", history),
        Invocation::Status(args) if args.max_skips.is_some() => ("--max-skips", history),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use clap::FromArgMatches as _;

    use super::*;
    use crate::cli;

    #[test]
    fn each_option_that_a_store_may_lack_is_named() {
        let ttl = Requirement::Ttl(crate::lock::Ttl::new(Duration::from_secs(5)).expect("a TTL"));
        let history = Requirement::Feature(Feature::History);
        for (line, option, needed) in [
            ("run -k k --ttl 5s true", "--ttl", ttl),
            ("acquire -k k --ttl 5s", "--ttl", ttl),
            ("history", "'dblock history'", history),
            ("status k --check --max-age 1s", "--max-age", history),
        ] {
            let words = ["dblock"].into_iter().chain(line.split(' '));
            let matches = cli::command().try_get_matches_from(words).expect(line);
            let invocation = Invocation::from_arg_matches(&matches).expect(line);
            assert_eq!(
                required_capabilities(&invocation),
                [(option, needed)],
                "{line}"
            );
        }
    }
}
