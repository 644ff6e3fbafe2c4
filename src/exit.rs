//! The exit statuses and their numbers.
//!
//! The man pages take their table from here, and a test compares docs/guarantee.md with it.

use crate::system::signals;

/// How dblock exits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// With one of its own statuses.
    Own(Status),
    /// With the job's status, or that of `--busy-exit`.
    Code(u8),
    /// By the signal with this number, as its job did.
    Signal(i32),
}

/// dblock's own statuses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// Success.
    Success,
    /// WARNING, for a monitoring system.
    Warning,
    /// CRITICAL, for a monitoring system.
    Critical,
    /// UNKNOWN, for a monitoring system.
    Unknown,
    /// Bad usage, found before any connection.
    Usage,
    /// A crontab has a line that cannot be converted without a comment.
    Undecided,
    /// The database cannot be reached or used now.
    Unavailable,
    /// An internal error.
    Internal,
    /// The key is busy.
    Busy,
    /// The lease was lost and the job was stopped.
    Lost,
    /// Not held by that owner.
    NotHeld,
    /// The configuration is invalid, or the database denies access.
    Config,
    /// `--timeout` ended the job.
    Timeout,
    /// The command cannot be executed.
    NotExecutable,
    /// The command is not found.
    NotFound,
}

/// A line of the table.
#[derive(Clone, Copy, Debug)]
pub struct Row {
    /// The status.
    pub status: Status,
    /// Its number.
    pub code: u8,
    /// What it means, for the man page and docs/guarantee.md.
    pub meaning: &'static str,
}

const OVERTAKEN: u8 = 79;

/// The statuses and what they mean, by number.
pub const TABLE: &[Row] = &[
    row(
        Status::Success,
        0,
        "success. For 'dblock run', this means that the job exited with 0, or that this host did \
         not need to run it because of --every or --once",
    ),
    row(Status::Warning, 1, "status --check: WARNING"),
    row(Status::Critical, 2, "status --check: CRITICAL"),
    row(Status::Unknown, 3, "status --check: UNKNOWN"),
    row(
        Status::Usage,
        64,
        "usage error: an option, key, duration or URL on the command line is invalid. dblock \
         detects this before it connects to the store",
    ),
    row(
        Status::Undecided,
        65,
        "'dblock crontab': a job needs a '# dblock:' comment that says where it runs, or names its \
         key",
    ),
    row(
        Status::Unavailable,
        69,
        "the database is unreachable or unavailable; no job was started, and a retry may help. For 'dblock alert', it can also mean that --command failed",
    ),
    row(Status::Internal, 70, "internal error"),
    row(
        Status::Busy,
        75,
        "busy: the job was not started. The key may be held or blocked, or still closed after an \
         earlier run because of --at-least, --lock-delay or --once-per. It is also possible that \
         --tries or --at-most-once allowed no further run, or that the deadline set by --wait had \
         passed. Use --busy-exit to change this status. With --once, this status means that the \
         job is not done yet. For 'dblock resolve', it means that the job is running. For 'dblock \
         block --wait', it means that a job still holds a key, or that another command has paused one",
    ),
    row(
        Status::Lost,
        76,
        "the lease was lost, or was revoked by an operator, and the job was stopped. This status \
         takes precedence over the job's own exit status",
    ),
    row(
        Status::NotHeld,
        77,
        "for renew, release, check and force-release, the given owner does not hold the lease, or \
         the lease has less time remaining than --min-left. For status, a key that you named is \
         free. For block, no key matches, or you used --wait with a name such as 'report' while \
         the running job has a key such as 'report-93ae'. For unblock, the key was not blocked. \
         For retire and resolve, there was nothing to retire or resolve",
    ),
    row(
        Status::Config,
        78,
        "configuration error: no store is configured, a variable or file is invalid, tables are \
         missing or wrong, access is denied, the server is read-only, or other processes are \
         using the key with a different number of slots",
    ),
    // `Status` is public and cannot grow, so this one counts as a kind of busy.
    row(
        Status::Busy,
        OVERTAKEN,
        "--order: a run with a higher number has already started, so this one was skipped",
    ),
    row(Status::Timeout, 124, "--timeout stopped the job"),
    row(Status::NotExecutable, 126, "the command cannot be executed"),
    row(Status::NotFound, 127, "the command was not found"),
];

const fn row(status: Status, code: u8, meaning: &'static str) -> Row {
    Row {
        status,
        code,
        meaning,
    }
}

impl Status {
    /// Returns the status's number.
    #[must_use]
    pub fn code(self) -> u8 {
        // A test checks that each status is in the table.
        TABLE
            .iter()
            .find(|row| row.status == self)
            .map_or(u8::MAX, |row| row.code)
    }
}

impl Exit {
    /// Success.
    pub const SUCCESS: Self = Self::Own(Status::Success);

    pub(crate) const OVERTAKEN: Self = Self::Code(OVERTAKEN);

    /// Returns the exit status, or dies of the signal. The first process of a container
    /// cannot do that, and exits with 128 + n as a shell would.
    #[must_use]
    pub fn end(self) -> u8 {
        match self {
            Self::Own(status) => status.code(),
            Self::Code(code) => code,
            Self::Signal(number) => {
                signals::die_of(number);
                128u8.wrapping_add(u8::try_from(number).unwrap_or(0))
            }
        }
    }

    /// Returns the exit status, or `None` for a signal.
    #[must_use]
    pub fn status(self) -> Option<u8> {
        match self {
            Self::Own(status) => Some(status.code()),
            Self::Code(code) => Some(code),
            Self::Signal(_) => None,
        }
    }

    /// Returns the signal to die of.
    #[must_use]
    pub fn signal(self) -> Option<i32> {
        match self {
            Self::Signal(number) => Some(number),
            Self::Own(_) | Self::Code(_) => None,
        }
    }
}

impl From<Status> for Exit {
    fn from(status: Status) -> Self {
        Self::Own(status)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_whole_and_unambiguous() {
        let all = [
            Status::Success,
            Status::Warning,
            Status::Critical,
            Status::Unknown,
            Status::Usage,
            Status::Undecided,
            Status::Unavailable,
            Status::Internal,
            Status::Busy,
            Status::Lost,
            Status::NotHeld,
            Status::Config,
            Status::Timeout,
            Status::NotExecutable,
            Status::NotFound,
        ];
        // `OVERTAKEN` is a second row of `Busy`.
        assert_eq!(TABLE.len(), all.len() + 1);
        assert_eq!(Status::Busy.code(), 75);
        assert!(all.iter().all(|s| TABLE.iter().any(|row| row.status == *s)));
        assert!(TABLE.windows(2).all(|pair| pair[0].code < pair[1].code));
    }
}
