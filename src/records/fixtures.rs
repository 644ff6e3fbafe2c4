//! Generated jobs, which the contract suite saves on every store and reads back. Only tests use this
//! file, but the suite lies outside the crate, and cannot name the fields.
//!
//! Every struct here is built without `..`, so the compiler asks for each new field. Lists, texts and
//! numbers are short, so that no record overflows its row.

use std::time::Duration;

use fastrand::Rng;

use super::coverage::{Coverage, HangReport, LongRun, Maintenance, Overrun, ReplacedLine};
use super::due_times::{CommandDifference, DueRecord, WrongClock};
use super::format::job::change_job;
use super::gaps::{Gaps, Missed};
use super::job::{Done, Evidence, Job, JobOptions, Resolution, RunProgress};
use super::job_identity::JobIdentity;
use super::last_result::{LastResult, SuccessBegin};
use super::late_runs::{LateRuns, RealSuccess};
use super::moves::Moves;
use super::origins::{
    AbsentPreferredHost, DoubleStart, Origin, Origins, RunOrigin, WatchList, WatchedMachine,
    WatchedStart,
};
use super::roster::{Roster, RosterEntry, RunLimits, SeenLine, from_minute};
use super::runs::{BegunRun, Restart, RunRecord, Runs, StartId};
use super::stamp::Stamp;
use super::timetable::{Declaration, OverdueEdit, Timetable};
use super::variants::{Suspicion, Variant, Variants};
use crate::lock::rules::Rows;
use crate::lock::{Key, Now, Owner};
use crate::system::moment::{Clock, Moment, StoreTime};

/// How far the clock of a read may be behind that of an earlier write, on different servers of a quorum.
const CLOCK_TOLERANCE: Duration = Duration::from_secs(5);

/// Replaces the job in a key's rows with the one for `seed`, and returns it.
pub fn save_generated_job(rows: &mut Rows, key: &Key, now: Now, seed: u64) -> Job {
    change_job(rows, key, now, |job, _| {
        *job = generate_job(job, &mut Rng::with_seed(seed));
        job.clone()
    })
}

/// Returns the `{:#?}` that the job `read` should have. It may differ from `saved` only in what the store's
/// clock decides: the time of the read, and that of a success, which the store dates when it arrives.
#[must_use]
pub fn describe_expected_job(mut saved: Job, read: &Job) -> String {
    let possible_dates = saved.done.since - CLOCK_TOLERANCE..=read.now;
    if saved.done.resolution.is_none() && possible_dates.contains(&read.done.since) {
        saved.done.since = read.done.since;
        if let Some((_, recorded_at)) = &mut saved.done.success {
            *recorded_at = read.done.since;
        }
    }

    saved.now = read.now;
    saved.parse_calendar();
    format!("{saved:#?}")
}

fn generate_job(stored: &Job, rng: &mut Rng) -> Job {
    let mut job = Job {
        key: stored.key.clone(),
        now: stored.now,
        is_known: true,
        times: generate_timetable(rng),
        options: generate(rng),
        done: generate_done(stored, rng),
        due_times: generate(rng),
        runs: generate(rng),
        late_runs: generate(rng),
        wrong_clock: generate(rng),
        gaps: generate(rng),
        coverage: generate(rng),
        roster: generate_roster(rng),
        evidence: generate(rng),
        // A reader adds this from the leases.
        progress: RunProgress::default(),
        revision: stored.revision + 1,
    };

    // The change that creates a job stores neither.
    if !stored.is_known {
        job.times.moves = Moves::default();
        job.roster = Roster::default();
    }
    job
}

fn generate_timetable(rng: &mut Rng) -> Timetable {
    let expressions = ["", "0 2 * * *", "CRON_TZ=UTC */10 * * * 1-5; 0 6 * * 0"];
    Timetable {
        period: Duration::from_millis(rng.u64(1..1 << 36)),
        cron_expression: expressions[rng.usize(..expressions.len())].to_owned(),
        // A reader parses the expression.
        calendar: None,
        zone_offset: generate(rng),
        is_cron_tz_obeyed: generate(rng),
        grace: generate(rng),
        declaration: generate(rng),
        last_overdue_edit: generate(rng),
        moves: generate(rng),
        retired_at: generate(rng),
    }
}

/// Returns a new success or resolution, a job that has had neither, or what is stored.
fn generate_done(stored: &Job, rng: &mut Rng) -> Done {
    let due = generate(rng);
    if stored.is_known && rng.u8(..4) == 0 {
        return Done {
            due,
            ..stored.done.clone()
        };
    }

    let id = Some(Owner::from_random(rng.u128(..).to_be_bytes()));
    if rng.bool() {
        let host: Option<String> = generate(rng);
        return Done {
            since: stored.now,
            success: host.map(|host| (format!("h{host}"), stored.now)),
            due,
            resolution: None,
            unscheduled_failure: generate(rng),
            id,
        };
    }

    let since = generate(rng);
    let resolution = Resolution {
        since: Some(since),
        ..generate(rng)
    };
    Done {
        since,
        success: resolution.success.clone(),
        due,
        resolution: Some(resolution),
        unscheduled_failure: generate(rng),
        id,
    }
}

/// The times in a roster are whole minutes.
fn generate_roster(rng: &mut Rng) -> Roster {
    let mut roster: Roster = generate(rng);
    let make_whole = |time: &mut StoreTime| *time = from_minute(time.unix_millis());

    for entry in &mut roster.entries {
        make_whole(&mut entry.first_seen);
        for line in &mut entry.lines {
            make_whole(&mut line.first);
            make_whole(&mut line.last);
        }
    }
    for (_, sent_at) in &mut roster.notices {
        make_whole(sent_at);
    }
    roster
}

trait Generate {
    fn generate(rng: &mut Rng) -> Self;
}

fn generate<T: Generate>(rng: &mut Rng) -> T {
    T::generate(rng)
}

/// Implements [`Generate`] for structs whose fields are independent of each other.
macro_rules! generate_fields {
    ($($name:ident { $($field:ident),+ })+) => {$(
        impl Generate for $name {
            fn generate(rng: &mut Rng) -> Self {
                Self { $($field: generate(rng)),+ }
            }
        }
    )+};
}

generate_fields! {
    AbsentPreferredHost { host, since }
    BegunRun { stamp, start, host }
    CommandDifference { ids, first, last, jobs }
    Coverage { lines, fingerprint, overrun, long_run, maintenance, hang }
    Declaration { crontab, since, host, zones, edited, command }
    DoubleStart { due, commands, repeated }
    DueRecord {
        stamp, host, delay, skew, is_first_start_intended, queue_places_taken,
        earlier_interruptions, is_done, dropped_starts
    }
    Evidence { origins, variants, command_difference }
    Gaps { last, earlier }
    HangReport { token, reporter, started }
    JobIdentity { id, shown_id, command, host, schema }
    JobOptions { at_most_once, has_try_limit, wait, preferred_host, after }
    LastResult { token, due, done, failures, attended, took, failed_at, on, exit, began }
    LateRuns { due, is_unfinished, success, succeeded, awaited }
    LongRun { took, ended }
    Maintenance { from, until, reporter }
    Missed { count, first, last, total, is_notified }
    Moves { declared, replaced, updated }
    Origin { machine, command, anonymous, timeless, program }
    Origins { runner, other_line, watch, double_start, out_of_tries, absent_preferred_host }
    OverdueEdit { at, missed }
    Overrun { count, ended, open, skipped }
    RealSuccess { host, ended, took }
    ReplacedLine { every, grace, offset, alternates, since, next, missed }
    Resolution { by, reason, at, since, interval, success, last_due }
    Restart { due, from, to, is_limited, notified }
    Roster { entries, notices }
    RosterEntry { host, user, machine, version, limits, can_rerun, first_seen, lines }
    RunLimits { tries, at_most_once }
    RunOrigin { origin, job, line }
    RunRecord { due, started, token, job, manual, ended }
    Runs {
        last_begun, result, at_most_once, ahead, unstarted, stopped, cancelled, catch_up, restarts
    }
    SeenLine { every, first, last }
    Stamp { at, until, line }
    SuccessBegin { invoked, granted, is_manual }
    Suspicion { jobs, count, first, last, printed, notified }
    Variant { command, first, last }
    Variants { by_id, by_text, suspicion }
    WatchList { due, machines, other }
    WatchedMachine { machine, start, differs }
    WatchedStart { command, timeless, at }
    WrongClock { host, skew, at, refuted, token }
}

macro_rules! generate_numbers {
    ($($name:ident in $range:expr),+) => {$(
        impl Generate for $name {
            fn generate(rng: &mut Rng) -> Self {
                rng.$name($range)
            }
        }
    )+};
}

generate_numbers! {
    u8 in .., u16 in ..999, u32 in ..999, u64 in ..999, usize in ..999, i32 in -99..999, i64 in -99..999
}

impl Generate for bool {
    fn generate(rng: &mut Rng) -> Self {
        rng.bool()
    }
}

/// It has the characters that SQL, JSON or a character set could mangle.
impl Generate for String {
    fn generate(rng: &mut Rng) -> Self {
        let chars = ['a', 'A', ' ', '\'', '"', '\\', 'é', '𝄞'];
        (0..rng.u8(..=3))
            .map(|_| chars[rng.usize(..chars.len())])
            .collect()
    }
}

impl Generate for StartId {
    fn generate(rng: &mut Rng) -> Self {
        Self::new(generate(rng), rng.bool())
    }
}

impl Generate for Key {
    fn generate(rng: &mut Rng) -> Self {
        Self::from_store(format!("k{}", String::generate(rng)))
    }
}

impl Generate for Duration {
    fn generate(rng: &mut Rng) -> Self {
        Self::from_millis(generate(rng))
    }
}

impl<C: Clock> Generate for Moment<C> {
    fn generate(rng: &mut Rng) -> Self {
        Self::from_unix_millis(rng.i64(0..999))
    }
}

impl<T: Generate> Generate for Option<T> {
    fn generate(rng: &mut Rng) -> Self {
        if rng.u8(..4) == 0 {
            return None;
        }
        Some(generate(rng))
    }
}

impl<T: Generate> Generate for Vec<T> {
    fn generate(rng: &mut Rng) -> Self {
        (0..rng.u8(..=2)).map(|_| generate(rng)).collect()
    }
}

impl<T: Generate, const N: usize> Generate for [T; N] {
    fn generate(rng: &mut Rng) -> Self {
        std::array::from_fn(|_| generate(rng))
    }
}

impl<A: Generate, B: Generate> Generate for (A, B) {
    fn generate(rng: &mut Rng) -> Self {
        (generate(rng), generate(rng))
    }
}
