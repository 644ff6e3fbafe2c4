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
    /// Locks do not work, or do not exclude.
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

/// The check whether a host accepts writes. One writable host is enough.
pub const WRITABLE: &str = "writable";

/// The check whether a host is connected to its cluster, if it has one.
pub const CLUSTER: &str = "cluster";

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
        Self::new(Severity::Ok, check, seen, "", "")
    }

    /// Returns a finding that may cause problems.
    pub fn warning(
        check: &'static str,
        seen: impl Into<String>,
        why: &'static str,
        remedy: impl Into<Cow<'static, str>>,
    ) -> Self {
        Self::new(Severity::Warning, check, seen, why, remedy)
    }

    /// Returns a finding that breaks locks.
    pub fn failure(
        check: &'static str,
        seen: impl Into<String>,
        why: &'static str,
        remedy: impl Into<Cow<'static, str>>,
    ) -> Self {
        Self::new(Severity::Failure, check, seen, why, remedy)
    }

    /// Judges the size of a cluster that works while more than half of its voters do.
    pub(super) fn of_voters(check: &'static str, voters: usize) -> Self {
        let why = match voters {
            ..3 => {
                "while one server is down, no job starts, and jobs that run are killed when their \
                 leases end"
            }
            _ if voters % 2 == 1 => return Self::fine(check, format!("{voters} voting")),
            _ => {
                "an even number survives no more failures than one server less, and a split into \
                 halves stops all jobs"
            }
        };
        Self::warning(
            check,
            format!("{voters} voting"),
            why,
            "run three or five voting servers",
        )
    }

    fn new(
        severity: Severity,
        check: &'static str,
        seen: impl Into<String>,
        why: &'static str,
        remedy: impl Into<Cow<'static, str>>,
    ) -> Self {
        Self {
            host: String::new(),
            check,
            severity,
            seen: seen.into(),
            why,
            remedy: remedy.into(),
        }
    }
}
