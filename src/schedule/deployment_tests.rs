//! A deployment changes a job's times while some host still has the old ones. Times are minutes.

use std::collections::BTreeSet;
use std::time::Duration;

use super::fixtures::{self, TestKey, at, lease, now, start_of_line};
use super::{Calendar, DeclaredJob, Declarer, Every, ScheduledStart, SkipReason, Stage, Trigger};
use crate::lock::Token;
use crate::records::JobEndCause;
use crate::system::moment::StoreTime;

const HOUR: u32 = 60;
const DAY: u32 = 24 * HOUR;

const HOURLY: &str = "0 * * * *";
const AT_TWO: &str = "0 2 * * *";
const AT_THREE: &str = "0 3 * * *";
const AT_FOUR: &str = "0 4 * * *";

/// How often the tests look at the job, and how long a run takes.
const STEP: u32 = 5;

/// Every schedule here has a due time within a day, and a grace of at most an hour.
const PAGED_WITHIN: u32 = DAY + HOUR + 2 * STEP;

/// A job's key, with the events of a deployment.
#[derive(Default)]
struct Job {
    key: TestKey,
    last_token: u64,
    /// Plays a simpler rule for comparison, which heeds an edit only for a run that was in progress.
    follows_every_run: bool,
}

impl Job {
    fn declare(&mut self, fields: &str, minute: u32) {
        self.declare_with_grace(fields, None, minute);
    }

    fn declare_with_grace(&mut self, fields: &str, grace: Option<Duration>, minute: u32) {
        self.declare_every(Every::Calendar(calendar(fields)), grace, minute);
    }

    fn declare_every(&mut self, every: Every, grace: Option<Duration>, minute: u32) {
        let job = DeclaredJob {
            command: None,
            every,
            in_other_zones: Vec::new(),
            names_zone: false,
            grace,
            latest_start: None,
            after: None,
            at_most_once: false,
        };
        let declarer = Declarer::new("", "root", "web-1".into());
        self.key.declare(&[job], &declarer, now(minute));
    }

    /// Returns the invocation with all that the store has added, unless it need not run the job.
    fn begin(&mut self, start: &ScheduledStart, minute: u32) -> Option<ScheduledStart> {
        if self.follows_every_run {
            self.key.change(now(minute), |job| {
                if let Some(declaration) = &mut job.times.declaration {
                    declaration.edited = None;
                }
            });
        }

        let start = self.key.arrive(start).start;
        self.last_token += 1;
        let granted = Stage::Granted(Token(self.last_token));
        let answer = self.key.check_in(&start, granted, minute);
        answer.skip_reason.is_none().then_some(answer.start)
    }

    fn run(&mut self, start: &ScheduledStart, status: u8, minute: u32) {
        if let Some(start) = self.begin(start, minute) {
            let run = lease(self.last_token, 0);
            self.key.check_out(&run, status, &start, minute);
        }
    }

    fn run_by_cron(&mut self, fields: &str, minute: u32) {
        self.run(&start_of_line("web-1", fields, minute), 0, minute);
    }

    fn run_by_hand(&mut self, fields: &str, minute: u32) {
        let mut start = start_of_line("web-1", fields, minute);
        start.trigger = Trigger::Forced;
        self.run(&start, 0, minute);
    }

    /// Lets cron run a line in a range of minutes, and returns those at which the job is overdue.
    fn follow(&mut self, fields: &str, from: u32, until: u32) -> BTreeSet<u32> {
        let calendar = calendar(fields);
        let mut pages = BTreeSet::new();
        for minute in (from..until).step_by(STEP as usize) {
            let moment: StoreTime = at(minute);
            if calendar.last_at_or_before(moment) == moment {
                self.run_by_cron(fields, minute);
            }
            if self.key.state(minute).is_overdue() {
                pages.insert(minute);
            }
        }
        pages
    }

    /// As `status --check` judges it.
    fn is_critical(&self, minute: u32) -> bool {
        let job = self.key.state(minute);
        job.is_overdue() || job.is_overdue_by_replaced_times()
    }

    fn next_due(&self, minute: u32) -> StoreTime {
        self.key.state(minute).first_open_due_time()
    }
}

fn calendar(fields: &str) -> Calendar {
    format!("CRON_TZ=UTC {fields}").parse().expect("a calendar")
}

/// The old times, the new ones, and the minute of the day at which an old host runs the job once more.
const CHANGES: [(&str, &str, &str, u32); 4] = [
    ("rarer", HOURLY, AT_THREE, 10 * HOUR),
    ("more frequent", AT_THREE, HOURLY, 3 * HOUR),
    ("later", AT_TWO, AT_FOUR, 2 * HOUR),
    ("earlier", AT_FOUR, AT_TWO, 4 * HOUR),
];

/// When the run with the old times comes, relative to the declaration.
#[derive(Clone, Copy, Debug)]
enum Straggler {
    Before,
    During,
    After,
    ByHand,
}

#[derive(Clone, Copy, Debug)]
enum Rollback {
    None,
    Declared,
    Undeclared,
}

/// Plays the deployment up to the straggler's end. Returns the next minute to play.
fn deploy(job: &mut Job, (old, new): (&str, &str), due: u32, straggler: Straggler) -> u32 {
    job.follow(old, due - DAY, due - 2 * STEP);

    match straggler {
        Straggler::Before => {
            job.run_by_cron(old, due);
            job.declare(new, due + STEP);
        }
        Straggler::During => {
            let start = job.begin(&start_of_line("web-1", old, due), due);
            job.declare(new, due + 1);
            let run = lease(job.last_token, STEP);
            job.key
                .check_out(&run, 0, &start.expect("a run"), due + STEP);
        }
        Straggler::After => {
            job.declare(new, due - STEP);
            job.run_by_cron(old, due);
        }
        Straggler::ByHand => {
            job.run_by_cron(old, due);
            job.declare(new, due + STEP);
            job.follow(new, due + 2 * STEP, due + 5 * HOUR + 30);
            job.run_by_hand(old, due + 5 * HOUR + 30);
            return due + 5 * HOUR + 30 + STEP;
        }
    }
    due + 2 * STEP
}

/// Returns the minutes with a false page. Fails unless the job is paged for if it stops, at once or later.
fn false_pages(
    mut job: Job,
    (old, new): (&str, &str),
    due: u32,
    straggler: Straggler,
    rollback: Rollback,
) -> BTreeSet<u32> {
    let next = deploy(&mut job, (old, new), 2 * DAY + due, straggler);
    let in_force = match rollback {
        Rollback::None => new,
        Rollback::Declared => {
            job.declare(old, next);
            old
        }
        Rollback::Undeclared => old,
    };
    assert!(job.key.state(next + PAGED_WITHIN).is_overdue());

    let end = next + 2 * DAY;
    let pages = job.follow(in_force, next, end);
    if pages.is_empty() {
        assert_eq!(
            job.key.state(end).gaps.last,
            None,
            "{straggler:?}, {rollback:?}"
        );
    }
    assert!(job.key.state(end + PAGED_WITHIN).is_overdue());
    pages
}

#[test]
fn no_deployment_pages_where_it_did_not_before_and_few_page_at_all() {
    let mut with_false_page = Vec::new();
    for (name, old, new, due) in CHANGES {
        for straggler in [
            Straggler::Before,
            Straggler::During,
            Straggler::After,
            Straggler::ByHand,
        ] {
            for rollback in [Rollback::None, Rollback::Declared, Rollback::Undeclared] {
                let [pages, earlier_pages] = [false, true].map(|follows_every_run| {
                    let job = Job {
                        follows_every_run,
                        ..Job::default()
                    };
                    false_pages(job, (old, new), due, straggler, rollback)
                });

                let cell = format!("{name}, {straggler:?}, {rollback:?}");
                assert!(pages.is_subset(&earlier_pages), "{cell}: {pages:?}");
                if !pages.is_empty() {
                    with_false_page.push(cell);
                }
            }
        }
    }

    // The store cannot know of a rollback that nobody has declared, until the old times run again.
    let expected = [
        "more frequent, Before, Undeclared",
        "more frequent, During, Undeclared",
        "more frequent, ByHand, Undeclared",
        "later, Before, Undeclared",
        "later, During, Undeclared",
        "earlier, Before, Undeclared",
        "earlier, During, Undeclared",
        "earlier, ByHand, Undeclared",
    ];
    assert_eq!(with_false_page, expected);
}

/// Plays a deployment whose straggler has no success. It is due at `due`, and ends a step later.
fn deploy_with_failure(
    (old, new): (&str, &str),
    due: u32,
    straggler: Straggler,
    rollback: Rollback,
    cause: JobEndCause,
) -> Job {
    let mut job = Job::default();
    job.follow(old, due - DAY, due - 2 * STEP);

    let mut start = start_of_line("web-1", old, due);
    if let Straggler::ByHand = straggler {
        start.trigger = Trigger::Forced;
    }
    if let Straggler::After | Straggler::ByHand = straggler {
        job.declare(new, due - STEP);
    }
    let mut start = job.begin(&start, due).expect("a run");
    if let Straggler::During = straggler {
        job.declare(new, due + 1);
    }

    start.end_cause = cause;
    job.key
        .check_out(&lease(job.last_token, STEP), 3, &start, due + STEP);
    if let Straggler::Before = straggler {
        job.declare(new, due + STEP + 1);
    }
    if let Rollback::Declared = rollback {
        job.declare(old, due + STEP + 2);
    }
    job
}

/// Plays each cell of the table with such a straggler. `check` gets the old times, those in force, and the
/// straggler's due time.
fn in_each_cell(
    stragglers: &[Straggler],
    cause: JobEndCause,
    check: impl Fn(Job, (&str, &str), u32, &str),
) {
    for (name, old, new, due) in CHANGES {
        for &straggler in stragglers {
            for (rollback, in_force) in [
                (Rollback::None, new),
                (Rollback::Declared, old),
                (Rollback::Undeclared, old),
            ] {
                let due = 2 * DAY + due;
                let job = deploy_with_failure((old, new), due, straggler, rollback, cause);
                check(
                    job,
                    (old, in_force),
                    due,
                    &format!("{name}, {straggler:?}, {rollback:?}"),
                );
            }
        }
    }
}

#[test]
fn a_straggler_that_fails_is_critical_from_its_grace_until_the_next_success() {
    let stragglers = [Straggler::During, Straggler::After, Straggler::ByHand];
    for cause in [JobEndCause::Finished, JobEndCause::Interrupted] {
        in_each_cell(&stragglers, cause, |mut job, (old, in_force), due, cell| {
            assert!(!job.is_critical(due + 2 * STEP), "{cell}");
            let grace = if old == HOURLY { 15 } else { HOUR };
            for minute in (due + grace + 1..due + DAY).step_by(HOUR as usize) {
                assert!(job.is_critical(minute), "{cell}: {minute}");
            }

            job.follow(in_force, due + DAY, due + 2 * DAY);
            assert!(!job.is_critical(due + 2 * DAY), "{cell}");
        });
    }
}

#[test]
fn a_failed_retry_does_not_end_the_alarm_for_a_straggler() {
    let stragglers = [Straggler::During, Straggler::After, Straggler::ByHand];
    for (trigger, delay) in [(Trigger::Scheduler, 2 * STEP), (Trigger::Forced, 70)] {
        for has_old_line in [true, false] {
            let check = |mut job: Job, (old, in_force): (&str, &str), due, cell: &str| {
                let line = if has_old_line { old } else { in_force };
                let mut retry = start_of_line("web-2", line, due + delay);
                retry.trigger = trigger;
                job.run(&retry, 3, due + delay);

                for minute in (due + 75..due + DAY).step_by(HOUR as usize) {
                    assert!(
                        job.is_critical(minute),
                        "{cell}, {trigger:?}, {line}: {minute}"
                    );
                }

                job.run_by_hand(in_force, due + DAY + STEP);
                assert!(!job.is_critical(due + DAY + 2 * STEP), "{cell}");
            };
            in_each_cell(&stragglers, JobEndCause::Finished, check);
        }
    }
}

#[test]
fn a_straggler_that_starts_late_and_fails_is_critical() {
    for (name, old, new, due) in CHANGES {
        let due = 2 * DAY + due;
        let mut job = Job::default();
        job.follow(old, due - DAY, due - STEP);
        job.declare(new, due + 1);
        job.run(&start_of_line("web-1", old, due + 2), 3, due + 2);

        assert!(!job.is_critical(due + 2 * STEP), "{name}");
        assert!(job.is_critical(due + HOUR + 1), "{name}");
    }
}

#[test]
fn a_failed_trial_of_times_that_were_just_declared_is_not_critical() {
    for is_new_job in [true, false] {
        let mut job = Job::default();
        if !is_new_job {
            job.run_by_cron(AT_TWO, DAY + 2 * HOUR);
        }
        job.declare(AT_FOUR, DAY + 10 * HOUR);

        let minute = DAY + 10 * HOUR + STEP;
        let mut trial = start_of_line("web-1", AT_FOUR, minute);
        trial.trigger = Trigger::Forced;
        job.run(&trial, 3, minute);

        assert!(job.key.state(minute).failed_at().is_some());
        assert!(!job.is_critical(DAY + 20 * HOUR), "{is_new_job}");
    }
}

#[test]
fn a_straggler_that_is_stopped_and_resolved_is_not_started_again() {
    let stragglers = [
        Straggler::Before,
        Straggler::During,
        Straggler::After,
        Straggler::ByHand,
    ];
    in_each_cell(
        &stragglers,
        JobEndCause::Interrupted,
        |mut job, (old, in_force), due, cell| {
            let minute = due + 2 * STEP;
            job.key
                .resolve("ann", "not tonight", now(minute))
                .expect("no run");

            let waiting = start_of_line("web-2", old, due);
            let answer = job
                .key
                .check_in(&waiting, Stage::Granted(Token(999)), minute);
            assert!(
                matches!(answer.skip_reason, Some(SkipReason::Resolved { .. })),
                "{cell}"
            );
            assert!(
                !job.key.state(due + 2 * HOUR).is_overdue_by_replaced_times(),
                "{cell}"
            );

            job.follow(in_force, minute, minute + DAY);
            assert!(
                job.key.state(minute + DAY).done.since > at(minute),
                "{cell}"
            );
        },
    );
}

#[test]
fn another_failure_does_not_restart_the_grace_of_a_straggler() {
    let mut job = deploy_with_failure(
        (AT_TWO, AT_FOUR),
        DAY + 2 * HOUR,
        Straggler::After,
        Rollback::None,
        JobEndCause::Finished,
    );
    let minute = DAY + 4 * HOUR;
    job.run(&start_of_line("web-1", AT_FOUR, minute), 3, minute);
    assert!(job.is_critical(minute + 1));
}

#[test]
fn a_second_edit_does_not_end_the_alarm_for_a_straggler() {
    let mut job = deploy_with_failure(
        (AT_FOUR, AT_TWO),
        DAY + 4 * HOUR,
        Straggler::After,
        Rollback::None,
        JobEndCause::Finished,
    );
    job.declare(AT_THREE, DAY + 6 * HOUR);
    assert!(job.is_critical(DAY + 9 * HOUR));
}

#[test]
fn a_straggler_with_an_interval_is_critical_whichever_times_stay_stored() {
    for declared in ["30 * * * *", AT_FOUR] {
        let mut job = Job::default();
        job.run(&fixtures::interval(HOUR), 0, HOUR);
        job.declare(declared, HOUR + 55);
        job.run(&fixtures::interval(2 * HOUR), 3, 2 * HOUR);

        assert!(!job.is_critical(2 * HOUR + 10), "{declared}");
        assert!(job.is_critical(2 * HOUR + 20), "{declared}");
        job.run(&fixtures::interval(3 * HOUR), 0, 3 * HOUR);
        assert!(!job.is_critical(3 * HOUR + 20), "{declared}");
    }
}

#[test]
fn the_times_of_a_new_entry_apply_although_an_old_image_has_declared_last() {
    let mut job = Job::default();
    job.follow(HOURLY, 0, 2 * HOUR + 30);
    job.declare(AT_THREE, 2 * HOUR + 30);
    job.declare(HOURLY, 2 * HOUR + 35);

    assert_eq!(
        job.follow(AT_THREE, 2 * HOUR + 40, 3 * DAY),
        BTreeSet::new()
    );
    assert!(job.key.state(3 * DAY + 4 * HOUR + 1).is_overdue());
}

#[test]
fn the_times_of_the_old_entry_apply_after_a_canary_was_aborted() {
    let mut job = Job::default();
    job.follow(AT_TWO, 2 * HOUR, DAY);
    job.declare(AT_FOUR, DAY + HOUR + 30);

    assert_eq!(
        job.follow(AT_TWO, DAY + HOUR + 35, 3 * DAY),
        BTreeSet::new()
    );
    assert!(job.key.state(3 * DAY + 3 * HOUR + 1).is_overdue());
}

#[test]
fn a_run_by_cron_replaces_the_declared_times_an_hour_after_the_declaration() {
    let mut job = Job::default();
    job.run_by_cron(HOURLY, 9 * HOUR);
    job.declare(AT_THREE, 9 * HOUR + 57);

    job.run_by_cron(HOURLY, 10 * HOUR);
    assert_eq!(job.next_due(10 * HOUR), at(DAY + 3 * HOUR));
    job.run_by_cron(HOURLY, 11 * HOUR);
    assert_eq!(job.next_due(11 * HOUR), at(12 * HOUR));
}

#[test]
fn declared_times_are_no_longer_protected_once_a_run_has_replaced_them() {
    let mut job = Job::default();
    job.run_by_cron(HOURLY, HOUR);
    job.declare(AT_FOUR, HOUR + 30);
    job.run_by_cron(AT_TWO, 2 * HOUR);
    assert_eq!(job.next_due(2 * HOUR), at(DAY + 2 * HOUR));

    // Nobody has declared 02:00, so nothing protects it.
    job.run_by_hand(HOURLY, 6 * HOUR + 10);
    assert_eq!(job.next_due(6 * HOUR + 10), at(7 * HOUR));
}

#[test]
fn a_straggler_that_fails_is_a_failed_run_of_the_job() {
    let mut job = Job::default();
    job.run_by_cron(HOURLY, 9 * HOUR);
    job.declare(AT_THREE, 9 * HOUR + 57);
    job.run(&fixtures::hourly(10 * HOUR), 3, 10 * HOUR);

    let state = job.key.state(10 * HOUR + 1);
    assert_eq!(state.failed_at(), Some(at(10 * HOUR)));
    assert_eq!(state.first_open_due_time(), at(DAY + 3 * HOUR));
}

#[test]
fn a_failure_that_its_own_grace_allows_for_is_not_judged_by_the_declared_times() {
    let grace = Some(Duration::from_secs(2 * 3600));
    let mut job = Job::default();
    job.declare_with_grace(HOURLY, grace, 9 * HOUR + 30);
    job.declare_with_grace(AT_THREE, grace, 9 * HOUR + 57);

    let mut straggler = fixtures::hourly(10 * HOUR);
    straggler.policy.grace = grace;
    job.run(&straggler, 3, 10 * HOUR);
    assert!(job.key.state(10 * HOUR + 5).may_recover_within_grace());
}

#[test]
fn runs_that_are_lost_after_an_aborted_canary_are_reported_by_the_next_one() {
    let mut job = Job::default();
    job.run_by_cron(HOURLY, 9 * HOUR);
    job.declare(AT_THREE, 9 * HOUR + 40);
    job.run_by_cron(HOURLY, 10 * HOUR);

    job.run_by_cron(HOURLY, 15 * HOUR);
    let gap = job.key.state(15 * HOUR).gaps.last.expect("a gap");
    assert_eq!((gap.first, gap.count), (at(11 * HOUR), 4));
}

#[test]
fn a_run_from_the_old_crontab_keeps_a_longer_declared_grace_but_not_a_shorter_one() {
    for (declared, kept) in [(45, Some(45)), (5, None)] {
        let minutes = |count: u64| Duration::from_secs(count * 60);
        let mut job = Job::default();
        job.run_by_cron(HOURLY, HOUR);
        job.declare_with_grace(HOURLY, Some(minutes(declared)), HOUR + 50);
        job.run_by_cron(HOURLY, 2 * HOUR);

        let grace = job.key.state(2 * HOUR).times.grace;
        assert_eq!(grace, kept.map(minutes));
    }
}

#[test]
fn a_run_from_the_old_crontab_keeps_a_longer_declared_interval() {
    let mut job = Job::default();
    job.run(&fixtures::interval(HOUR), 0, HOUR);
    job.declare_every(
        Every::Interval(Duration::from_secs(86_400)),
        None,
        HOUR + 50,
    );
    job.run(&fixtures::interval(2 * HOUR), 0, 2 * HOUR);
    assert_eq!(job.next_due(2 * HOUR), at(DAY + 2 * HOUR));
}

#[test]
fn a_declared_return_to_earlier_times_invents_no_missed_runs() {
    const OFTEN: &str = "10 */2 * * *";
    const RARELY: &str = "10 */6 * * *";
    let mut job = Job::default();
    job.run_by_cron(OFTEN, 10 * HOUR + 10);
    job.declare(RARELY, 10 * HOUR + 22);
    job.declare(OFTEN, 10 * HOUR + 27);
    job.follow(RARELY, 10 * HOUR + 30, 2 * DAY + 12 * HOUR + 30);

    job.declare(OFTEN, 2 * DAY + 12 * HOUR + 32);
    job.run_by_cron(OFTEN, 2 * DAY + 14 * HOUR + 10);
    assert_eq!(job.key.state(2 * DAY + 15 * HOUR).gaps.last, None);
}

#[test]
fn only_a_declaration_that_changes_the_times_forgets_a_line_that_alternates() {
    const LATER: &str = "45 2 * * *";
    for (declared, missed) in [(AT_TWO, Some(1)), (LATER, None)] {
        let mut job = Job::default();
        for day in 1..=5 {
            job.run_by_cron(AT_TWO, day * DAY + 2 * HOUR);
            if day < 4 {
                job.run_by_cron(LATER, day * DAY + 2 * HOUR + 45);
            }
        }

        job.declare(declared, 5 * DAY + 2 * HOUR + 20);
        job.run_by_cron(LATER, 5 * DAY + 2 * HOUR + 45);
        let gap = job.key.state(5 * DAY + 3 * HOUR).gaps.last;
        assert_eq!(gap.map(|gap| gap.count), missed, "{declared}");
    }
}
