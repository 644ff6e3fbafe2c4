//! The lists of programs that the verdict and the advice share. No generated key depends on them.

pub(crate) use crate::system::shell::is_among;

/// Commands that only a shell has, or that it has in a version of its own.
pub(super) const BUILT_IN: &str = "! . : alias builtin case cd command declare echo eval exec exit \
     export for function if kill let local printf pwd read set source test time trap type ulimit \
     umask unset until wait while";

/// Programs whose status is an answer.
pub(super) const TESTS: &str =
    "test [ [[ expr egrep fgrep grep mountpoint nc pgrep pidof ping which";

/// Programs that end a pipe, and whose status 1 is an answer and no failure.
pub(crate) const FILTERS: [&str; 6] = ["grep", "egrep", "fgrep", "zgrep", "diff", "cmp"];

/// The programs that only pass a message on.
pub(super) const MESSENGERS: &str = "cat logger mail mailx sendmail systemd-cat tail tee";
