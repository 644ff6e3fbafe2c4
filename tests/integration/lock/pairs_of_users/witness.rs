//! The judge of one key. It never asks dblock or the store: the jobs say who else is running.

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::sync::Mutex;

use tempfile::TempDir;

use crate::support::cleanup;

/// The number of slots of [`User::Slots`].
pub(super) const SLOTS: usize = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum User {
    Plain,
    Shared,
    Slots,
    Once,
    Order,
    Block,
}

impl User {
    /// Returns each pair once. Two blocks are no pair, because they run no job.
    pub(super) fn pairs() -> impl Iterator<Item = [Self; 2]> {
        use User::{Block, Once, Order, Plain, Shared, Slots};
        const ALL: [User; 6] = [Plain, Shared, Slots, Once, Order, Block];
        (0..ALL.len() - 1).flat_map(|first| ALL[first..].iter().map(move |it| [ALL[first], *it]))
    }

    fn may_run_beside(self, other: Self) -> bool {
        self == other && matches!(self, Self::Shared | Self::Slots)
    }
}

/// One call of `dblock run`.
#[derive(Debug)]
struct Call {
    user: User,
    /// The number that it gives to `--order`.
    number: u32,
    status: Option<i32>,
    stderr: String,
}

impl Call {
    /// A store that is away for a whole TTL cannot record a success, and dblock then says so: see
    /// `--once` in docs/pipelines.md.
    fn has_warned_of_repetition(&self) -> bool {
        self.stderr.contains("so another host may repeat the job")
    }
}

/// A job that has begun.
struct Job<'c> {
    call: &'c Call,
    token: u64,
    slot: u16,
}

/// What the log of one key shows.
#[derive(Default)]
pub(super) struct Verdict {
    pub grants: usize,
    /// The successes that the store could not record in time.
    pub unrecorded: usize,
    pub violations: Vec<String>,
}

impl Verdict {
    pub(super) fn add(&mut self, other: &Self) {
        self.grants += other.grants;
        self.unrecorded += other.unrecorded;
        self.violations.extend_from_slice(&other.violations);
    }
}

/// Keeps a log in which the test and the jobs each append a line. A call is known by its position.
pub(super) struct Witness {
    files: TempDir,
    calls: Mutex<Vec<Call>>,
}

impl Witness {
    pub(super) fn new() -> Self {
        Self {
            files: cleanup::directory(),
            calls: Mutex::default(),
        }
    }

    /// Notes a call that is about to be made, and returns its position.
    pub(super) fn announce(&self, user: User, number: u32) -> usize {
        let mut calls = self.calls.lock().expect("no panic");
        self.log(&format!("called {}", calls.len()));
        calls.push(Call {
            user,
            number,
            status: None,
            stderr: String::new(),
        });
        calls.len() - 1
    }

    /// Returns the job of a call. It registers, and then lists the living jobs, itself included, so
    /// that of two jobs that overlap at least one sees the other.
    pub(super) fn job(&self, call: usize) -> String {
        format!(
            "cd '{}' || exit 1; : >job.$$.{call}; living=; \
             for job in job.*; do job=${{job#job.}}; \
             kill -0 ${{job%.*}} 2>/dev/null && living=\"$living ${{job#*.}}\"; done; \
             echo began {call} $DBLOCK_TOKEN $DBLOCK_SLOT $living >>log; exec sleep 0.05",
            self.files.path().display()
        )
    }

    pub(super) fn note_end(&self, call: usize, status: i32, stderr: &str) {
        let call = &mut self.calls.lock().expect("no panic")[call];
        call.status = Some(status);
        stderr.clone_into(&mut call.stderr);
    }

    /// Notes that the key is blocked as long as `pause` takes.
    pub(super) fn while_blocked(&self, pause: impl FnOnce()) {
        self.log("blocked");
        pause();
        self.log("unblocking");
    }

    fn log(&self, line: &str) {
        let path = self.files.path().join("log");
        let log = OpenOptions::new().create(true).append(true).open(path);
        let written = log.and_then(|mut log| log.write_all(format!("{line}\n").as_bytes()));
        written.expect("a log");
    }

    pub(super) fn judge(self, is_mysql: bool) -> Verdict {
        let calls = self.calls.into_inner().expect("no panic");
        let log = fs::read_to_string(self.files.path().join("log")).expect("a log");
        let (mut jobs, mut violations) = (Vec::new(), Vec::new());
        // A block does not stop a run that was granted before it, and may begin a little later.
        let mut called_during_block: Option<Vec<&str>> = None;
        for line in log.lines() {
            let call_at = |position: &str| &calls[position.parse::<usize>().expect("a position")];
            match line.split(' ').collect::<Vec<_>>()[..] {
                ["blocked"] => called_during_block = Some(Vec::new()),
                ["unblocking"] => called_during_block = None,
                ["called", id] => called_during_block.iter_mut().for_each(|it| it.push(id)),
                ["began", id, token, slot, ref living @ ..] => {
                    let job = Job {
                        call: call_at(id),
                        token: token.parse().expect("a token"),
                        slot: slot.parse().expect("a slot"),
                    };
                    if called_during_block.iter().flatten().any(|it| *it == id) {
                        violations.push(format!("{:?} ran during a block", job.call.user));
                    }
                    let others = living.iter().filter(|other| **other != id);
                    let company: Vec<_> = others.map(|other| call_at(other).user).collect();
                    violations.extend(job.wrong_company(&company));
                    let wrong = |earlier| job.wrong_order(earlier, is_mysql);
                    violations.extend(jobs.iter().find_map(wrong));
                    jobs.push(job);
                }
                _ => panic!("nobody logs this: {line}"),
            }
        }
        // A violation may be too rare to be seen twice, so it comes with all that is known.
        if let Some(last) = violations.last_mut() {
            let calls = Vec::from_iter(calls.iter().enumerate().map(|it| format!("{it:?}")));
            *last = format!("{last}\n{log}{}", calls.join("\n"));
        }
        let unrecorded = calls.iter().filter(|it| it.has_warned_of_repetition());
        Verdict {
            grants: jobs.len(),
            unrecorded: unrecorded.count(),
            violations,
        }
    }
}

impl Job<'_> {
    fn wrong_company(&self, company: &[User]) -> Option<String> {
        let user = self.call.user;
        let is_crowded = user == User::Slots && company.len() >= SLOTS;
        let is_mixed = company.iter().any(|other| !user.may_run_beside(*other));
        (is_crowded || is_mixed).then(|| format!("overlap: {user:?} ran beside {company:?}"))
    }

    fn wrong_order(&self, earlier: &Self, is_mysql: bool) -> Option<String> {
        let (call, before) = (self.call, earlier.call);
        match (before.user, call.user) {
            (User::Once, User::Once)
                if before.status == Some(0) && !before.has_warned_of_repetition() =>
            {
                Some("--once ran after a success".to_owned())
            }
            (User::Order, User::Order) if call.number < before.number => Some(format!(
                "--order {} ran after {}",
                call.number, before.number
            )),
            (first, second) if !first.may_run_beside(second) => {
                // Such a grant has no row in common with the others: see `--slots` in docs/reference/fencing.md.
                let has_own_row = |job: &Self| job.call.user == User::Slots && job.slot > 0;
                let is_exempt = is_mysql && (has_own_row(self) || has_own_row(earlier));
                let has_fallen = !is_exempt && self.token <= earlier.token;
                has_fallen.then(|| format!("token {} after {}", self.token, earlier.token))
            }
            _ => None,
        }
    }
}
