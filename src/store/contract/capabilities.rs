//! A store's capabilities besides exclusive locks. They are known before any connection, so
//! that an option that the store does not support is a usage error.

use std::time::Duration;

use humantime::format_duration;

use crate::lock::{Terms, Ttl};
use crate::problem::{Problem, problem};

/// A feature that not every store has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Feature {
    /// Leases that no process renews: `acquire`, `renew`, `release`.
    ByHand,
    /// Keys that stay closed for a while without a holder: `--at-least`,
    /// `--once-per`, `--lock-delay`, `block --for`.
    Closing,
    /// The history and the skip counters.
    History,
    /// Tables that a job's own transaction can read: `--print-sql`.
    Sql,
    /// One record that decides among hosts which all have a lease: `--every` with `--shared`.
    OverlappingRuns,
}

/// A requirement that an option or a command places on the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Requirement {
    /// This feature.
    Feature(Feature),
    /// A lease of this length.
    Ttl(Ttl),
}

/// A store's capabilities.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Capabilities {
    /// The names of its servers, such as `etcd`.
    pub names: &'static [&'static str],
    /// The features that it lacks.
    pub lacks: &'static [Feature],
    /// The shortest and the longest lease that it supports. 30 seconds must lie between them,
    /// unless the URL says otherwise.
    pub ttl: [Duration; 2],
    /// The statements that create its tables, for an administrator, with the minimum
    /// privileges as a comment.
    pub schema: Option<&'static str>,
}

impl Capabilities {
    /// Returns the capabilities of a store with all features.
    #[must_use]
    pub const fn everything(names: &'static [&'static str]) -> Self {
        Self {
            names,
            lacks: &[],
            ttl: [Ttl::MIN, Ttl::MAX],
            schema: None,
        }
    }

    /// Returns why the store does not support an option or a command, if so. `others`
    /// are the capabilities of all stores.
    pub(in crate::store) fn unsupported_reason(
        &self,
        option: &str,
        need: Requirement,
        others: &[Self],
    ) -> Option<Problem> {
        let own = join_with_or(self.names.iter().copied());
        let [shortest, longest] = self.ttl;
        match need {
            Requirement::Feature(feature @ Feature::OverlappingRuns)
                if self.lacks.contains(&feature) =>
            {
                Some(problem!(
                    "a quorum does not support {option}, because its servers may each choose a \
                     different host, and then none would run the job",
                    "use a single server or a primary with replicas for this job"
                ))
            }
            Requirement::Feature(feature) if self.lacks.contains(&feature) => Some(problem!(
                "{own} does not support {option}, which {}",
                feature.needs_one_of(others)
            )),
            Requirement::Ttl(ttl) if !(shortest..=longest).contains(&ttl.get()) => {
                let nearest = ttl.get().max(shortest).min(longest);
                let suggestion = format_duration(nearest).to_string().replace(' ', "");
                Some(problem!(
                    "{option}: {} is outside the range that {own} supports ({} to {})",
                    "use {option} {suggestion}",
                    format_duration(ttl.get()),
                    format_duration(shortest),
                    format_duration(longest)
                ))
            }
            Requirement::Feature(_) | Requirement::Ttl(_) => None,
        }
    }
}

impl Requirement {
    /// Returns the requirements of a lock with these terms, each with the name of its option.
    #[must_use]
    pub(crate) fn of_lock(ttl: Ttl, terms: &Terms) -> Vec<(&'static str, Self)> {
        let closing = Self::Feature(Feature::Closing);

        let mut needs = Vec::new();
        if !terms.at_least.is_zero() {
            needs.push(("--at-least", closing));
        }
        if terms.once_per.is_some() {
            needs.push(("--once-per", closing));
        }
        if !terms.lock_delay.is_zero() {
            needs.push(("--lock-delay", closing));
        }
        needs.push(("--ttl", Self::Ttl(ttl)));
        needs
    }
}

impl Feature {
    /// Returns which stores have this feature, as part of a sentence.
    #[must_use]
    pub fn needs_one_of(self, stores: &[Capabilities]) -> String {
        let names = stores
            .iter()
            .filter(|store| !store.lacks.contains(&self))
            .flat_map(|store| store.names.iter().copied());
        format!("requires {}", join_with_or(names))
    }
}

/// Joins names as in "MySQL, MariaDB or SQLite".
fn join_with_or(names: impl Iterator<Item = &'static str>) -> String {
    let names: Vec<_> = names.collect();
    match names.as_slice() {
        [] => "a store that this build does not include".to_owned(),
        [only] => only.to_string(),
        [others @ .., last] => format!("{} or {last}", others.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_feature_names_stores_that_have_it() {
        let plain = Capabilities {
            lacks: &[Feature::History, Feature::Closing],
            ttl: [4, 40].map(Duration::from_secs),
            ..Capabilities::everything(&["ZooKeeper"])
        };
        let all = [
            Capabilities::everything(&["MySQL", "MariaDB"]),
            Capabilities::everything(&["SQLite"]),
            plain,
        ];
        let refusal = |capabilities: &Capabilities, option, need| {
            capabilities
                .unsupported_reason(option, need, &all)
                .map(|why| why.to_string())
        };
        let closing = Requirement::Feature(Feature::Closing);
        assert_eq!(
            refusal(&plain, "--once-per", closing).as_deref(),
            Some("ZooKeeper does not support --once-per, which requires MySQL, MariaDB or SQLite")
        );
        assert_eq!(refusal(&all[0], "--once-per", closing), None);
        let by_hand = Requirement::Feature(Feature::ByHand);
        assert_eq!(refusal(&plain, "'dblock acquire'", by_hand), None);
        let ttl =
            |seconds| Requirement::Ttl(Ttl::new(Duration::from_secs(seconds)).expect("a TTL"));
        assert_eq!(refusal(&plain, "--ttl", ttl(40)), None);
        assert_eq!(
            refusal(&plain, "--ttl", ttl(600)).as_deref(),
            Some(
                "--ttl: 10m is outside the range that ZooKeeper supports (4s to 40s); use --ttl 40s"
            )
        );
        assert_eq!(
            Feature::Sql.needs_one_of(&[]),
            "requires a store that this build does not include"
        );
    }
}
