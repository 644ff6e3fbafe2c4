//! A finding of `dblock doctor`.

use std::borrow::Cow;

use serde::Serialize;

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// No problem.
    Ok,
    /// It may cause problems.
    Warning,
    /// Locks do not work, or are not exclusive.
    Failure,
}

impl Severity {
    /// Returns the severity as a word.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Warning => "warning",
            Self::Failure => "FAILURE",
        }
    }
}

/// The name of the check that a host accepts writes. One writable host is enough.
pub(crate) const WRITABLE: &str = "writable";

/// The name of the check that a host is connected to its cluster, if it has one.
pub(crate) const CLUSTER: &str = "cluster";

/// The name of the finding that a host applies another's commits, although it accepts writes.
pub(crate) const REPLICA_CHECK: &str = "replica";

/// The name of the check that says where a host's data comes from. All hosts must agree.
pub(crate) const ORIGIN_CHECK: &str = "origin";

/// The name of the check of the history's size.
pub(crate) const GROWTH_CHECK: &str = "growth";

/// The name of the check of whether runs trim the history. It matters only with `history-keep`.
pub(crate) const TRIMMING_CHECK: &str = "trimming";

/// The name of the check that a key-value server keeps its data across a crash.
#[cfg(feature = "net")]
pub(in crate::store) const PERSISTENCE_CHECK: &str = "persistence";

/// The check of the jobs, which is about their keys and not about the store.
pub(crate) const JOBS_CHECK: &str = "jobs";

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// The host, or the file.
    pub host: String,
    /// The name of the check, in one word.
    pub check: &'static str,
    /// How severe it is.
    pub severity: Severity,
    /// What the check found.
    pub seen: String,
    /// Why it matters; empty if there is no problem.
    pub why: &'static str,
    /// What to do; empty if there is no problem. Statements for the server have lines of
    /// their own.
    pub remedy: Cow<'static, str>,
}

impl Finding {
    /// Returns a finding without a problem.
    pub fn fine(check: &'static str, seen: impl Into<String>) -> Self {
        Self {
            host: String::new(),
            check,
            severity: Severity::Ok,
            seen: seen.into(),
            why: "",
            remedy: "".into(),
        }
    }

    /// Returns a finding that may cause problems.
    pub fn warning(
        check: &'static str,
        seen: impl Into<String>,
        why: &'static str,
        remedy: impl Into<Cow<'static, str>>,
    ) -> Self {
        Self::fine(check, seen).raise_severity_if(Severity::Warning, true, why, remedy.into())
    }

    /// Returns a finding that breaks locks.
    pub fn failure(
        check: &'static str,
        seen: impl Into<String>,
        why: &'static str,
        remedy: impl Into<Cow<'static, str>>,
    ) -> Self {
        Self::fine(check, seen).raise_severity_if(Severity::Failure, true, why, remedy.into())
    }

    /// Judges the size of a cluster that works while more than half of its voters do.
    pub(in crate::store) fn for_voter_count(check: &'static str, voters: usize) -> Self {
        let remedy = "run three or five voting servers";
        let few = "if one server goes down, no job can start, and running jobs are killed when \
            their leases expire";
        let even = "with an even number of servers, the extra server adds no fault tolerance, and \
            a 50/50 network split would stop all jobs";
        Self::fine(check, format!("voting servers: {voters}"))
            .warn_if(voters < 3, few, remedy)
            .warn_if(voters.is_multiple_of(2), even, remedy)
    }

    /// Adds a rule to a check. Of the most severe rules that apply, the first is reported.
    pub(in crate::store) fn warn_if(
        self,
        applies: bool,
        why: &'static str,
        remedy: &'static str,
    ) -> Self {
        self.raise_severity_if(Severity::Warning, applies, why, remedy.into())
    }

    pub(in crate::store) fn fail_if(
        self,
        applies: bool,
        why: &'static str,
        remedy: &'static str,
    ) -> Self {
        self.raise_severity_if(Severity::Failure, applies, why, remedy.into())
    }

    fn raise_severity_if(
        mut self,
        to: Severity,
        applies: bool,
        why: &'static str,
        remedy: Cow<'static, str>,
    ) -> Self {
        if applies && to > self.severity {
            self.severity = to;
            self.why = why;
            self.remedy = remedy;
        }
        self
    }
}
