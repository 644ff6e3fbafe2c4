//! Whether a signal from one process would reach another, as far as `/proc` shows that.

use std::fs;

use nix::unistd::Pid;

/// The number of the capability that allows any signal (capabilities(7)).
const CAP_KILL: u32 = 5;

/// The lines of proc_pid_status(5) that decide about signals.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SignalAccess {
    real_user: u32,
    effective_user: u32,
    saved_user: u32,
    /// One bit for each capability that is in effect.
    capabilities: u64,
    /// One bit for each signal that the first thread blocks.
    blocked_signals: u64,
    /// One bit for each signal that was sent to the process, and that no thread has taken yet.
    pending_signals: u64,
}

impl SignalAccess {
    /// Returns `None` if the process is gone, or `/proc` hides it.
    pub(crate) fn for_pid(pid: Pid) -> Option<Self> {
        // A process's name, in the first line, need not be UTF-8.
        let status = fs::read(format!("/proc/{pid}/status")).ok()?;
        let status = String::from_utf8_lossy(&status);

        let mut users = status_field(&status, "Uid:")?.split_whitespace();
        Some(Self {
            real_user: users.next()?.parse().ok()?,
            effective_user: users.next()?.parse().ok()?,
            saved_user: users.next()?.parse().ok()?,
            capabilities: u64::from_str_radix(status_field(&status, "CapEff:")?, 16).ok()?,
            blocked_signals: u64::from_str_radix(status_field(&status, "SigBlk:")?, 16).ok()?,
            pending_signals: u64::from_str_radix(status_field(&status, "ShdPnd:")?, 16).ok()?,
        })
    }

    /// Applies the rule of kill(2).
    pub(crate) fn may_signal(&self, target: &Self) -> bool {
        let is_privileged = self.capabilities & (1 << CAP_KILL) != 0;
        let own = [self.real_user, self.effective_user];
        is_privileged || own.contains(&target.real_user) || own.contains(&target.saved_user)
    }

    /// Also returns `true` while the signal's handler runs, because the kernel blocks it meanwhile.
    pub(crate) fn blocks(&self, number: i32) -> bool {
        self.blocked_signals & (1 << (number - 1)) != 0
    }

    pub(crate) fn has_pending(&self, number: i32) -> bool {
        self.pending_signals & (1 << (number - 1)) != 0
    }
}

fn status_field<'a>(status: &'a str, name: &str) -> Option<&'a str> {
    let rest = status.lines().find_map(|line| line.strip_prefix(name))?;
    Some(rest.trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_user_ids(
        [real_user, effective_user, saved_user]: [u32; 3],
        capabilities: u64,
    ) -> SignalAccess {
        SignalAccess {
            real_user,
            effective_user,
            saved_user,
            capabilities,
            blocked_signals: 0,
            pending_signals: 0,
        }
    }

    #[test]
    fn who_may_signal_whom() {
        let target = with_user_ids([1, 2, 3], 0);
        for (users, capabilities, expected) in [
            ([1, 9, 9], 0, true),
            ([9, 3, 9], 0, true),
            ([2, 2, 1], 0, false),
            ([9, 9, 9], 0b10_0000, true),
            ([9, 9, 9], !0b10_0000, false),
        ] {
            let sender = with_user_ids(users, capabilities);
            assert_eq!(sender.may_signal(&target), expected, "{sender:?}");
        }
    }
}
