//! What a command line asks of the store beyond keeping a key to one holder.

use super::obtain::terms;
use crate::cli::{Command, LockArgs};
use crate::store::{Feature, Need};

/// Returns what not every store offers, each with the name of the option or the
/// command that asks for it.
pub(super) fn of(command: &Command) -> Vec<(&'static str, Need)> {
    let lock = |args: &LockArgs| Need::of_lock(args.ttl, &terms(args));
    let only = |name, feature| vec![(name, Need::Feature(feature))];
    match command {
        Command::Run(args) => lock(&args.lock),
        Command::Acquire(args) => {
            let mut needs = only("'dblock acquire'", Feature::ByHand);
            needs.extend(lock(&args.lock));
            needs
        }
        Command::Renew(args) => {
            let mut needs = only("'dblock renew'", Feature::ByHand);
            needs.extend(args.ttl.map(|ttl| ("--ttl", Need::Ttl(ttl))));
            needs
        }
        Command::Check(args) if args.print_sql => only("--print-sql", Feature::Sql),
        Command::History(_) => only("'dblock history'", Feature::History),
        Command::Status(args) if args.max_age.is_some() => only("--max-age", Feature::History),
        Command::Status(args) if args.max_skips.is_some() => only("--max-skips", Feature::History),
        Command::Block(args) if args.length.is_some() => only("--for", Feature::Closing),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn each_option_that_a_store_may_lack_is_named() {
        let closing = Need::Feature(Feature::Closing);
        let history = Need::Feature(Feature::History);
        for (line, option, need) in [
            ("run -k k --at-least 1s true", "--at-least", closing),
            ("run -k k --once-per 1s true", "--once-per", closing),
            ("acquire -k k --lock-delay 1s", "--lock-delay", closing),
            ("block k --for 1s", "--for", closing),
            ("history", "'dblock history'", history),
            ("status k --check --max-age 1s", "--max-age", history),
        ] {
            let needs = |line: &str| {
                let words = ["dblock"].into_iter().chain(line.split(' '));
                of(&Cli::try_parse_from(words).expect(line).command)
            };
            assert!(needs(line).contains(&(option, need)), "{line}");
        }
    }
}
