//! Fixtures for the tests of the supervisor.

use super::*;
use crate::job::outcome::Accepted;
use crate::lease::Timeline;
use crate::lease::hold::LeasePlan;
use crate::lock::{Revocation, Ttl};
use crate::store::{Released, Renewed, Reply, StoreError};
use proptest::prelude::*;

impl Supervisor {
    /// A wake-up with a single event.
    fn step(&mut self, event: Event, now: Tick) -> Vec<Action> {
        self.handle_all(vec![event], now)
    }
}

/// A TTL of 12 s: renewal after 4 s, TERM at 8.4 s, KILL at 11.4 s.
fn line() -> Timeline {
    let ttl = Ttl::new(Duration::from_secs(12)).expect("a TTL");
    Timeline::new(ttl, None).expect("fits")
}

fn at(millis: u64) -> Tick {
    Tick::from_boot(Duration::from_millis(1_000_000 + millis))
}

/// The release after a success, after a failure, and for a job that never ran.
const SUCCEEDED: Action = Action::Release(End::Finished { succeeded: true });
const FAILED: Action = Action::Release(End::Finished { succeeded: false });
const DROPPED: Action = Action::Release(End::Dropped);

fn plan(timeout: Option<Duration>, leftovers: Leftovers) -> RunPlan {
    RunPlan {
        accepted: Accepted::default(),
        runs_once: false,
        lease: LeasePlan {
            line: line(),
            delays_after_loss: false,
        },
        timeout,
        leftovers,
    }
}

fn begin(timeout: Option<Duration>, now: u64) -> (Supervisor, Vec<Action>) {
    Supervisor::begin(plan(timeout, Leftovers::Wait), at(0), at(now))
}

/// A job under way whose deadline is 11.4 s.
fn running_with(leftovers: Leftovers) -> Supervisor {
    let (mut machine, first) = Supervisor::begin(plan(None, leftovers), at(0), at(10));
    assert_eq!(first, [Action::Start(at(11_400))]);
    assert_eq!(machine.step(Event::Started, at(20)), []);
    machine
}

fn running() -> Supervisor {
    running_with(Leftovers::Wait)
}

const TREE: Action = Action::Kill(Scope::Tree);

fn unavailable() -> StoreError {
    StoreError::Unavailable("cut".into())
}

fn extended(sent: u64) -> Event {
    Event::Answer(at(sent), Reply::Renewed(Ok(Renewed::Extended)))
}

fn failed(sent: u64) -> Event {
    Event::Answer(at(sent), Reply::Renewed(Err(unavailable())))
}

fn lost(sent: u64) -> Event {
    Event::Answer(at(sent), Reply::Renewed(Ok(Renewed::Lost(Vec::new()))))
}

fn released(answer: Result<Released, StoreError>) -> Event {
    Event::Answer(at(0), Reply::Released(answer))
}

/// Filters out messages and deadline extensions.
fn effects(actions: Vec<Action>) -> Vec<Action> {
    actions
        .into_iter()
        .filter(|action| !matches!(action, Action::Say(_) | Action::Extend(_)))
        .collect()
}

#[test]
fn an_ordinary_run() {
    let mut machine = running();
    assert_eq!(machine.wake_at(), Some(at(4000)));
    assert_eq!(machine.step(Event::Timer, at(4000)), [Action::Renew]);
    assert_eq!(effects(machine.step(extended(4000), at(4003))), []);
    assert_eq!(machine.wake_at(), Some(at(8000)));
    assert_eq!(
        machine.step(Event::JobEnded(Ended::Exited(3)), at(5000)),
        []
    );
    assert_eq!(machine.step(Event::JobGone, at(5000)), [FAILED]);
    assert_eq!(
        machine.step(released(Ok(Released::Released)), at(5002)),
        [Action::Finish(Outcome::Ended(Ended::Exited(3)))]
    );
    assert_eq!(machine.wake_at(), None);
}

#[test]
fn no_job_on_half_a_lease() {
    let (mut machine, first) = begin(None, 6000);
    assert_eq!(first, [Action::Renew]);
    assert_eq!(
        effects(machine.step(extended(6000), at(6001))),
        [Action::Start(at(17_400))]
    );

    let (mut machine, _) = begin(None, 6000);
    assert_eq!(effects(machine.step(extended(6000), at(12_001))), [DROPPED]);
    let end = machine.step(released(Ok(Released::Released)), at(12_002));
    assert!(matches!(&end[..], [Action::Finish(Outcome::Unproven(_))]));

    let (mut machine, _) = begin(None, 6000);
    assert_eq!(machine.step(Event::Signal(Sig::Int), at(6001)), [DROPPED]);
    let end = machine.step(released(Ok(Released::Released)), at(6002));
    assert_eq!(end, [Action::Finish(Outcome::Interrupted(Sig::Int))]);
}

#[test]
fn a_blip_is_ridden_out_with_one_warning() {
    let mut machine = running();
    assert_eq!(machine.step(Event::Timer, at(4000)), [Action::Renew]);
    let mut warnings = 0;
    let mut now = 4010;
    for _ in 0..5 {
        let actions = machine.step(failed(now), at(now));
        warnings += actions
            .iter()
            .filter(|a| matches!(a, Action::Say(Note::RenewalsFailing(..))))
            .count();
        if !actions.contains(&Action::Renew) {
            now += 400;
            assert_eq!(machine.step(Event::Timer, at(now)), [Action::Renew]);
        }
    }
    assert_eq!(warnings, 1);
    let actions = machine.step(extended(now), at(now + 1));
    assert!(actions.contains(&Action::Say(Note::Recovered)));
    assert_eq!(effects(actions), []);
    // A single failure causes no warning, and is retried immediately.
    let mut machine = running();
    assert_eq!(machine.step(Event::Timer, at(4000)), [Action::Renew]);
    let actions = machine.step(failed(4000), at(4001));
    assert!(
        !actions
            .iter()
            .any(|a| matches!(a, Action::Say(Note::RenewalsFailing(..))))
    );
    assert_eq!(effects(actions), [Action::Renew]);
}

#[test]
fn a_silent_store_does_not_delay_the_end() {
    let mut machine = running();
    assert_eq!(machine.step(Event::Timer, at(4000)), [Action::Renew]);
    assert_eq!(machine.wake_at(), Some(at(8400)));
    assert_eq!(
        effects(machine.step(Event::Timer, at(8400))),
        [Action::Terminate(Scope::Tree)]
    );
    assert_eq!(machine.wake_at(), Some(at(11_400)));
    assert_eq!(machine.step(Event::Timer, at(11_400)), [TREE]);
    assert_eq!(machine.step(Event::Timer, at(11_450)), [TREE]);
    let killed = Ended::Signaled(9);
    assert_eq!(machine.step(Event::JobEnded(killed), at(11_460)), []);
    assert_eq!(machine.step(Event::JobGone, at(11_460)), [FAILED]);
    let end = machine.step(released(Err(StoreError::Denied("no".into()))), at(11_500));
    assert_eq!(
        end,
        [Action::Finish(Outcome::Lost(
            Loss::Late(None),
            Some(killed)
        ))]
    );
}

#[test]
fn not_yours_is_final_at_once() {
    let mut machine = running();
    assert_eq!(machine.step(Event::Timer, at(4000)), [Action::Renew]);
    assert_eq!(
        effects(machine.step(lost(4000), at(4001))),
        [Action::Terminate(Scope::Tree)]
    );
    assert_eq!(machine.wake_at(), Some(at(7001)));
    let outcome = || Outcome::Lost(Loss::Taken(Vec::new()), Some(Ended::Exited(0)));
    assert_eq!(
        machine.step(Event::JobEnded(Ended::Exited(0)), at(4100)),
        []
    );
    assert_eq!(
        machine.step(Event::JobGone, at(4100)),
        [Action::Record(outcome()), Action::Finish(outcome())],
        "nothing of the successor is touched"
    );
}

#[test]
fn not_yours_that_comes_late_leaves_no_grace() {
    let mut machine = running();
    assert_eq!(machine.step(Event::Timer, at(4000)), [Action::Renew]);
    let actions = effects(machine.step(lost(4000), at(11_500)));
    assert_eq!(actions, [TREE]);
}

#[test]
fn a_dead_store_thread_is_a_lost_lease() {
    let mut machine = running();
    let gone = Event::Answer(at(100), Reply::Gone);
    assert_eq!(
        effects(machine.step(gone, at(100))),
        [Action::Terminate(Scope::Tree)]
    );
}

#[test]
fn a_job_that_ended_before_the_loss_keeps_its_status() {
    let mut machine = running();
    assert_eq!(
        machine.step(Event::JobEnded(Ended::Exited(7)), at(3000)),
        []
    );
    assert_eq!(machine.step(Event::JobGone, at(3000)), [FAILED]);
    let end = machine.step(released(Ok(Released::NotHeld)), at(3001));
    assert_eq!(
        end,
        [
            Action::Say(Note::LostBefore),
            Action::Finish(Outcome::Ended(Ended::Exited(7)))
        ]
    );
}

#[test]
fn a_lost_lease_with_a_delay_stays_in_the_table() {
    for delays_after_loss in [false, true] {
        let mut plan = plan(None, Leftovers::Wait);
        plan.lease.delays_after_loss = delays_after_loss;
        let (mut machine, _) = Supervisor::begin(plan, at(0), at(10));
        assert_eq!(machine.step(Event::Started, at(20)), []);
        // TERM at 8.4 s, KILL at 11.4 s.
        let _stopping = machine.step(Event::Timer, at(8400));
        let actions = machine.step(Event::JobGone, at(9000));
        if delays_after_loss {
            assert!(matches!(
                actions[..],
                [
                    Action::Record(Outcome::Lost(..)),
                    Action::Finish(Outcome::Lost(..))
                ]
            ));
        } else {
            assert_eq!(actions, [FAILED]);
        }
    }
}

fn revocation() -> Revocation {
    Revocation {
        by: "an operator".to_owned(),
        reason: None,
    }
}

fn revoked(sent: u64) -> Event {
    Event::Answer(at(sent), Reply::Renewed(Ok(Renewed::Revoked(revocation()))))
}

#[test]
fn what_is_revoked_is_given_back_when_the_job_has_stopped() {
    for delays_after_loss in [false, true] {
        let mut plan = plan(None, Leftovers::Wait);
        plan.lease.delays_after_loss = delays_after_loss;
        let (mut machine, _) = Supervisor::begin(plan, at(0), at(10));
        assert_eq!(machine.step(Event::Started, at(20)), []);
        assert_eq!(machine.step(Event::Timer, at(4000)), [Action::Renew]);
        let actions = effects(machine.step(revoked(4000), at(4001)));
        assert_eq!(actions, [Action::Terminate(Scope::Tree)]);
        // The grace, and no renewal before.
        assert_eq!(machine.wake_at(), Some(at(7001)));
        assert_eq!(effects(machine.step(Event::Timer, at(7001))), [TREE]);
        let ended = Event::JobEnded(Ended::Signaled(9));
        assert_eq!(machine.step(ended, at(7002)), []);
        assert_eq!(machine.step(Event::JobGone, at(7002)), [DROPPED]);
        let end = machine.step(released(Ok(Released::Released)), at(7003));
        let loss = Loss::Revoked(revocation());
        let outcome = Outcome::Lost(loss, Some(Ended::Signaled(9)));
        assert_eq!(end, [Action::Finish(outcome)]);
    }
}

#[test]
fn a_revocation_that_is_seen_late_leaves_no_grace() {
    let mut machine = running();
    assert_eq!(
        machine.step(Event::JobStopped(Some(20)), at(1000)),
        [Action::StopGroup(20)]
    );
    let actions = machine.step(Event::Signal(Sig::Cont), at(3000));
    assert_eq!(actions, [Action::Renew]);
    assert_eq!(effects(machine.step(revoked(3000), at(3001))), [TREE]);

    let mut machine = running();
    assert_eq!(machine.step(Event::Timer, at(4000)), [Action::Renew]);
    assert_eq!(effects(machine.step(revoked(4000), at(11_500))), [TREE]);
}

#[test]
fn a_job_is_not_started_under_what_is_revoked() {
    let (mut machine, first) = begin(None, 6000);
    assert_eq!(first, [Action::Renew]);
    assert_eq!(effects(machine.step(revoked(6000), at(6001))), [DROPPED]);
    let end = machine.step(released(Ok(Released::Released)), at(6002));
    let why = "it was revoked by an operator".to_owned();
    assert_eq!(end, [Action::Finish(Outcome::Unproven(why))]);
}

#[test]
fn a_release_is_repeated_and_bounded() {
    let mut machine = running();
    let ended = Event::JobEnded(Ended::Exited(0));
    assert_eq!(machine.step(ended, at(3000)), []);
    assert_eq!(machine.step(Event::JobGone, at(3000)), [SUCCEEDED]);
    assert_eq!(machine.step(released(Err(unavailable())), at(3001)), []);
    let retry = machine.wake_at().expect("a moment");
    assert_eq!(machine.step(Event::Timer, retry), [SUCCEEDED]);
    let give_up = machine.wake_at().expect("a moment");
    assert_eq!(give_up, at(3000) + line().call_limit() * 2);
    let end = machine.step(Event::Timer, give_up);
    assert!(matches!(
        &end[..],
        [
            Action::Say(Note::NotReleased(..)),
            Action::Finish(Outcome::Ended(_))
        ]
    ));

    // "Not held" after an unknown outcome means that it had worked.
    let mut machine = running();
    let ended = Event::JobEnded(Ended::Exited(0));
    assert_eq!(machine.step(ended, at(3000)), []);
    assert_eq!(machine.step(Event::JobGone, at(3000)), [SUCCEEDED]);
    assert_eq!(machine.step(released(Err(unavailable())), at(3001)), []);
    let end = machine.step(released(Ok(Released::NotHeld)), at(3500));
    assert!(matches!(&end[..], [Action::Finish(Outcome::Ended(_))]));
}

#[test]
fn a_second_stop_signal_shortens_the_grace_and_never_restarts_it() {
    let mut machine = running();
    let actions = machine.step(Event::Signal(Sig::Int), at(1000));
    assert_eq!(actions, [Action::Forward(Sig::Int)]);
    assert_eq!(machine.wake_at(), Some(at(4000)), "grace and renewal");
    let actions = machine.step(Event::Signal(Sig::Term), at(2000));
    assert_eq!(actions, [Action::Forward(Sig::Term)]);
    assert_eq!(machine.wake_at(), Some(at(3000)));
    assert_eq!(effects(machine.step(Event::Timer, at(3000))), [TREE]);
    assert_eq!(
        machine.step(Event::JobEnded(Ended::Signaled(9)), at(3001)),
        []
    );
    assert_eq!(machine.step(Event::JobGone, at(3001)), [FAILED]);
    let end = machine.step(released(Ok(Released::Released)), at(3002));
    assert_eq!(end, [Action::Finish(Outcome::Ended(Ended::Signaled(9)))]);
}

#[test]
fn other_signals_are_passed_on_and_end_nothing() {
    let mut machine = running();
    for sig in [
        Sig::Usr1,
        Sig::Usr2,
        Sig::Alrm,
        Sig::Winch,
        Sig::Tstp,
        Sig::Cont,
    ] {
        let actions = machine.step(Event::Signal(sig), at(1000));
        assert_eq!(actions, [Action::Forward(sig)]);
    }
    assert_eq!(machine.wake_at(), Some(at(4000)));
}

#[test]
fn a_job_that_takes_too_long() {
    let limit = Some(Duration::from_secs(1));
    let (mut machine, _) = begin(limit, 10);
    assert_eq!(machine.step(Event::Started, at(20)), []);
    assert_eq!(machine.wake_at(), Some(at(1020)));
    assert_eq!(
        machine.step(Event::Timer, at(1020)),
        [Action::Terminate(Scope::Tree)]
    );
    assert_eq!(
        machine.step(Event::JobEnded(Ended::Exited(0)), at(1100)),
        []
    );
    assert_eq!(machine.step(Event::JobGone, at(1100)), [FAILED]);
    let end = machine.step(released(Ok(Released::Released)), at(1101));
    assert_eq!(end, [Action::Finish(Outcome::Timeout(Ended::Exited(0)))]);
}

#[test]
fn a_suspended_job_goes_on_only_under_a_proven_lease() {
    let mut machine = running();
    assert_eq!(
        machine.step(Event::JobStopped(Some(20)), at(1000)),
        [Action::StopGroup(20)]
    );
    let actions = machine.step(Event::Signal(Sig::Cont), at(3000));
    assert_eq!(actions, [Action::Renew]);
    assert_eq!(
        effects(machine.step(extended(3000), at(3001))),
        [Action::Resume]
    );

    let mut machine = running();
    assert_eq!(
        machine.step(Event::JobStopped(Some(20)), at(1000)),
        [Action::StopGroup(20)]
    );
    let actions = machine.step(Event::Signal(Sig::Cont), at(3000));
    assert_eq!(actions, [Action::Renew]);
    assert_eq!(effects(machine.step(lost(3000), at(3001))), [TREE]);

    // A renewal that was already in flight does not confirm the lease.
    let mut machine = running();
    assert_eq!(machine.step(Event::Timer, at(4000)), [Action::Renew]);
    let actions = machine.step(Event::JobStopped(Some(20)), at(4001));
    assert_eq!(actions, [Action::StopGroup(20)]);
    assert_eq!(machine.step(Event::Signal(Sig::Cont), at(8000)), []);
    let actions = effects(machine.step(extended(4000), at(8001)));
    assert_eq!(actions, [Action::Renew]);
    let actions = effects(machine.step(extended(8001), at(8002)));
    assert_eq!(actions, [Action::Resume]);

    // Longer than the lease: killed without another instruction.
    let mut machine = running();
    assert_eq!(
        machine.step(Event::JobStopped(Some(20)), at(1000)),
        [Action::StopGroup(20)]
    );
    let actions = effects(machine.step(Event::Signal(Sig::Cont), at(60_000)));
    assert_eq!(actions, [TREE, Action::Renew]);
}

#[test]
fn the_guard_is_told_of_each_renewal() {
    let mut machine = running();
    assert_eq!(machine.step(Event::Timer, at(4000)), [Action::Renew]);
    let actions = machine.step(extended(4000), at(4500));
    assert!(actions.contains(&Action::Extend(at(15_400))), "{actions:?}");
}

#[test]
fn a_guard_that_acted_first_means_that_the_lease_was_lost() {
    // dblock was stopped for a minute, and finds out all at once.
    let mut machine = running();
    let killed = Ended::Signaled(9);
    let reports = vec![Event::GuardExpired, Event::JobEnded(killed), Event::JobGone];
    let actions = effects(machine.handle_all(reports, at(60_000)));
    assert_eq!(actions, [FAILED], "its own row, if it is still there");
    let end = machine.step(released(Ok(Released::NotHeld)), at(60_001));
    let outcome = Outcome::Lost(Loss::Late(None), Some(killed));
    assert_eq!(end, [Action::Finish(outcome)]);
}

#[test]
fn a_job_that_ended_while_dblock_was_stopped_keeps_its_status() {
    // A minute later, the next holder may have come. That deserves no warning.
    for answer in [Released::Released, Released::NotHeld] {
        let (mut machine, _) = begin(None, 10);
        let ended = Ended::Exited(0);
        let reports = vec![
            Event::Started,
            Event::JobEnded(ended),
            Event::JobLeft,
            Event::JobGone,
        ];
        assert_eq!(machine.handle_all(reports, at(60_000)), [SUCCEEDED]);
        let end = machine.step(released(Ok(answer)), at(60_001));
        assert_eq!(end, [Action::Finish(Outcome::Ended(ended))]);
    }
}

#[test]
fn a_dead_guard_ends_the_job_and_frees_the_lock() {
    let mut machine = running();
    assert_eq!(effects(machine.step(Event::GuardDied, at(100))), [TREE]);
    let killed = Ended::Signaled(9);
    assert_eq!(machine.step(Event::JobEnded(killed), at(110)), []);
    assert_eq!(machine.step(Event::JobGone, at(110)), [FAILED]);
    let end = machine.step(released(Ok(Released::Released)), at(111));
    let outcome = Outcome::Lost(Loss::GuardDied, Some(killed));
    assert_eq!(end, [Action::Finish(outcome)]);
}

#[test]
fn an_end_that_nobody_saw_is_no_success() {
    let mut machine = running();
    assert_eq!(machine.step(Event::JobGone, at(100)), [FAILED]);
    let end = machine.step(released(Ok(Released::Released)), at(101));
    assert_eq!(end, [Action::Finish(Outcome::Unseen)]);
}

#[test]
fn a_lease_that_is_still_ours_is_kept_for_those_who_cannot_be_killed() {
    let mut machine = running();
    assert_eq!(effects(machine.step(Event::GuardDied, at(100))), [TREE]);
    for now in (150..60_000).step_by(50) {
        for action in machine.step(Event::Timer, at(now)) {
            assert!(!matches!(action, Action::Release(_) | Action::Finish(_)));
            if action == Action::Renew {
                assert_eq!(effects(machine.step(extended(now), at(now))), []);
            }
        }
    }
}

#[test]
fn what_the_job_leaves_behind() {
    let ended = Event::JobEnded(Ended::Exited(3));
    let mut machine = running_with(Leftovers::Wait);
    assert_eq!(machine.step(ended, at(100)), []);
    assert_eq!(machine.step(Event::JobLeft, at(100)), []);
    assert_eq!(machine.step(Event::Timer, at(4000)), [Action::Renew]);
    assert_eq!(effects(machine.step(extended(4000), at(4001))), []);
    assert_eq!(machine.wake_at(), Some(at(5100)));
    let actions = machine.step(Event::Timer, at(5100));
    assert_eq!(actions, [Action::Name(Naming::Leftovers)]);
    assert_eq!(machine.step(Event::JobGone, at(6000)), [FAILED]);

    let mut machine = running_with(Leftovers::Kill);
    assert_eq!(machine.step(Event::JobEnded(Ended::Exited(3)), at(100)), []);
    let actions = machine.step(Event::JobLeft, at(100));
    assert_eq!(actions, [Action::Terminate(Scope::Group)]);
    assert_eq!(machine.wake_at(), Some(at(3100)));
    let actions = machine.step(Event::Timer, at(3100));
    assert_eq!(
        actions,
        [Action::Say(Note::Killing), Action::Kill(Scope::Group)]
    );
    assert_eq!(machine.step(Event::JobGone, at(3110)), [FAILED]);
    let end = machine.step(released(Ok(Released::Released)), at(3111));
    assert_eq!(end, [Action::Finish(Outcome::Ended(Ended::Exited(3)))]);

    let mut machine = running_with(Leftovers::Leave);
    assert_eq!(machine.step(Event::JobEnded(Ended::Exited(3)), at(100)), []);
    let actions = effects(machine.step(Event::JobLeft, at(100)));
    assert_eq!(actions, [FAILED]);
    assert_eq!(
        machine.step(Event::JobGone, at(200)),
        [],
        "it does not matter any more"
    );
}

#[test]
fn the_keyboard_alone_reaches_what_surrounds_dblock() {
    let number = Sig::Int.number();
    for by_keyboard in [true, false] {
        let mut machine = running();
        if by_keyboard {
            let actions = machine.step(Event::JobInterrupted(number), at(100));
            assert_eq!(actions, []);
        }
        let interrupted = Ended::Signaled(number);
        assert_eq!(machine.step(Event::JobEnded(interrupted), at(100)), []);
        assert_eq!(machine.step(Event::JobGone, at(100)), [FAILED]);
        let end = machine.step(released(Ok(Released::Released)), at(101));
        let tells = end.contains(&Action::SignalGroup(number));
        assert_eq!(tells, by_keyboard, "{end:?}");
        assert_eq!(
            end.last(),
            Some(&Action::Finish(Outcome::Ended(interrupted)))
        );
    }
    // A stop that somebody sent to dblock alone stops dblock alone.
    let mut machine = running();
    let actions = machine.step(Event::Signal(Sig::Tstp), at(50));
    assert_eq!(actions, [Action::Forward(Sig::Tstp)]);
    let actions = machine.step(Event::JobStopped(None), at(51));
    assert_eq!(actions, [Action::StopSelf]);
}

#[test]
fn a_job_that_somebody_pauses_keeps_its_lease() {
    let mut machine = running();
    assert_eq!(machine.step(Event::JobStopped(None), at(100)), []);
    for now in [4000, 8000, 12_000] {
        assert_eq!(machine.step(Event::Timer, at(now)), [Action::Renew]);
        assert_eq!(effects(machine.step(extended(now), at(now))), []);
    }
    assert_eq!(machine.step(Event::JobContinued, at(12_100)), []);
    // A signal that was passed on long ago has nothing to do with it.
    let actions = machine.step(Event::Signal(Sig::Tstp), at(12_200));
    assert_eq!(actions, [Action::Forward(Sig::Tstp)]);
    assert_eq!(machine.step(Event::JobStopped(None), at(15_000)), []);
}

#[test]
fn who_was_stopped_for_the_job_goes_on_with_it() {
    let mut machine = running();
    let actions = machine.step(Event::JobStopped(Some(20)), at(1000));
    assert_eq!(actions, [Action::StopGroup(20)]);
    // Another process continued the job, and the guard woke dblock.
    let actions = machine.step(Event::Signal(Sig::Cont), at(2000));
    assert_eq!(actions, [Action::Renew]);
    let actions = machine.step(Event::JobContinued, at(2000));
    assert_eq!(actions, [Action::ContinueGroup]);
    assert_eq!(effects(machine.step(extended(2000), at(2001))), []);

    // No action is needed if dblock itself continued the job.
    let actions = machine.step(Event::JobStopped(Some(20)), at(3000));
    assert_eq!(actions, [Action::StopGroup(20)]);
    let actions = machine.step(Event::Signal(Sig::Cont), at(4000));
    assert_eq!(actions, [Action::Renew]);
    let actions = effects(machine.step(extended(4000), at(4001)));
    assert_eq!(actions, [Action::Resume]);
    assert_eq!(machine.step(Event::JobContinued, at(4002)), []);
}

#[test]
fn a_guard_that_is_too_slow_at_killing_changes_no_status() {
    let killed = Ended::Signaled(9);
    let end_of = |machine: &mut Supervisor, now: u64| {
        drop(machine.step(Event::JobEnded(killed), at(now)));
        assert_eq!(machine.step(Event::JobGone, at(now)), [FAILED]);
        machine.step(released(Ok(Released::Released)), at(now + 1))
    };
    let timed_out = || {
        let (mut machine, _) = begin(Some(Duration::from_secs(1)), 10);
        assert_eq!(machine.step(Event::Started, at(20)), []);
        let actions = machine.step(Event::Timer, at(1020));
        assert_eq!(actions, [Action::Terminate(Scope::Tree)]);
        machine
    };
    let mut machine = timed_out();
    let actions = machine.step(Event::Timer, at(4020));
    assert_eq!(actions, [TREE, Action::Renew]);
    assert_eq!(machine.step(Event::GuardDied, at(4030)), []);
    let end = end_of(&mut machine, 4100);
    assert_eq!(end, [Action::Finish(Outcome::Timeout(killed))]);

    // Before that it is a loss: the job would have had more time.
    let mut machine = timed_out();
    assert_eq!(effects(machine.step(Event::GuardDied, at(1100))), [TREE]);
    let end = end_of(&mut machine, 1200);
    let outcome = Outcome::Lost(Loss::GuardDied, Some(killed));
    assert_eq!(end, [Action::Finish(outcome)]);
}

#[test]
fn who_cannot_be_killed_is_named_and_keeps_the_lock() {
    // After a stop signal: as long as it takes.
    let mut machine = running();
    let actions = machine.step(Event::Signal(Sig::Term), at(1000));
    assert_eq!(actions, [Action::Forward(Sig::Term)]);
    let mut named = 0;
    let mut sent = 0;
    for now in (4000..60_000).step_by(50) {
        for action in machine.step(Event::Timer, at(now)) {
            named += usize::from(action == Action::Name(Naming::Unkillable));
            assert!(!matches!(action, Action::Release(_) | Action::Finish(_)));
            if action == Action::Renew {
                sent = now;
            }
        }
        if sent == now {
            assert_eq!(effects(machine.step(extended(now), at(now))), []);
        }
    }
    assert_eq!(named, 1);

    // After a loss there is no lock to keep: it ends, and deletes no row.
    let mut machine = running();
    assert_eq!(machine.step(Event::Timer, at(4000)), [Action::Renew]);
    let mut now = 8400;
    let end = loop {
        let actions = machine.step(Event::Timer, at(now));
        assert!(
            !actions
                .iter()
                .any(|action| matches!(action, Action::Release(_)))
        );
        if actions.iter().any(|a| matches!(a, Action::Finish(_))) {
            break actions;
        }
        now += 50;
        assert!(now < 20_000, "it does not end");
    };
    let outcome = Outcome::Lost(Loss::Late(None), None);
    assert_eq!(end.last(), Some(&Action::Finish(outcome)));
}

#[test]
fn the_job_may_believe_what_was_granted_from_the_question_on() {
    let held = |sent: u64| JobLease::Held(at(sent + 12_000));
    let mut machine = running();
    assert_eq!(machine.standing(), held(0));
    // Sent at 4 s, answered at 5 s: only the send time counts.
    drop(machine.step(Event::Timer, at(4000)));
    drop(machine.step(extended(4000), at(5000)));
    assert_eq!(machine.standing(), held(4000));
    drop(machine.step(failed(8000), at(8100)));
    assert_eq!(machine.standing(), held(4000));
    // A job that was asked to end holds its lease until it has.
    drop(machine.step(Event::Signal(Sig::Term), at(8200)));
    assert_eq!(machine.standing(), held(4000));
    drop(machine.step(Event::JobEnded(Ended::Signaled(15)), at(8300)));
    drop(machine.step(Event::JobGone, at(8300)));
    assert_eq!(machine.standing(), JobLease::Over);
    drop(machine.step(released(Ok(Released::Released)), at(8400)));
    assert_eq!(machine.standing(), JobLease::Over);
}

#[test]
fn the_job_learns_of_a_loss_before_it_is_asked_to_end() {
    for event in [
        lost(4000),
        Event::Answer(at(4000), Reply::Gone),
        Event::GuardExpired,
        Event::GuardDied,
    ] {
        let mut machine = running();
        drop(machine.step(event, at(4000)));
        assert_eq!(machine.standing(), JobLease::Lost);
    }
    let mut machine = running();
    let actions = machine.step(Event::Timer, at(8400));
    assert!(
        actions.contains(&Action::Terminate(Scope::Tree)),
        "{actions:?}"
    );
    assert_eq!(machine.standing(), JobLease::Lost);
    // A renewal that comes too late does not undo the loss.
    drop(machine.step(extended(8399), at(8500)));
    assert_eq!(machine.standing(), JobLease::Lost);
    drop(machine.step(Event::JobEnded(Ended::Exited(0)), at(8600)));
    drop(machine.step(Event::JobGone, at(8600)));
    assert_eq!(machine.standing(), JobLease::Lost);
}

#[test]
fn a_success_that_others_would_repeat_is_retried_until_the_lease_ends() {
    let releasing = |status| {
        let mut machine = running();
        machine.plan.runs_once = true;
        let reports = vec![Event::JobEnded(Ended::Exited(status)), Event::JobGone];
        drop(machine.handle_all(reports, at(1000)));
        machine
    };
    assert_eq!(releasing(1).wake_at(), Some(at(8200)));
    for (last, moment) in [(Event::Timer, 12_000), (Event::Signal(Sig::Term), 11_500)] {
        let mut machine = releasing(0);
        assert_eq!(machine.step(released(Err(unavailable())), at(11_000)), []);
        assert_eq!(machine.step(Event::Timer, at(11_400)), [SUCCEEDED]);
        let end = machine.step(last, at(moment));
        assert!(matches!(
            end[..],
            [Action::Say(Note::NotReleased(..)), Action::Finish(_)]
        ));
    }
}

#[test]
fn a_lease_that_has_expired_starts_no_job() {
    assert_eq!(begin(None, 12_000).1, [DROPPED]);
    // The renewal may have arrived after the expiry.
    let (mut machine, first) = begin(None, 11_000);
    assert_eq!(first, [Action::Renew]);
    assert_eq!(
        effects(machine.step(extended(11_000), at(12_500))),
        [DROPPED]
    );
}

fn events() -> impl Strategy<Value = Vec<(u8, u64)>> {
    proptest::collection::vec((0u8..22, 0u64..3000), 0..60)
}

proptest! {
    #[test]
    fn whatever_happens_in_whatever_order(script in events(), timeout in proptest::option::of(0u64..20_000)) {
        let timeout = timeout.map(Duration::from_millis);
        let (mut machine, first) = begin(timeout, 0);
        prop_assert_eq!(first, [Action::Start(at(11_400))]);
        let mut now = 0;
        let (mut ended, mut gone, mut finished, mut killed) = (false, false, false, false);
        let mut told = 0;
        let mut last_grant = 0;
        for (what, pause) in script {
            // The event loop never sleeps past `wake_at`.
            now = match machine.wake_at() {
                Some(wake) if wake < at(now + pause) => {
                    u64::try_from((wake - at(0)).as_millis()).expect("small").max(now)
                }
                _ => now + pause,
            };
            let event = match what {
                0 => Event::Signal(Sig::Term),
                1 => Event::Signal(Sig::Cont),
                2 => Event::Signal(Sig::Usr1),
                3 => { last_grant = last_grant.max(now.saturating_sub(500)); extended(now.saturating_sub(500)) }
                4 => failed(now),
                5 => lost(now),
                6 => released(Ok(Released::Released)),
                7 => released(Ok(Released::NotHeld)),
                8 => released(Err(unavailable())),
                9 => Event::JobStopped(Some(20)),
                10 if !ended => { ended = true; Event::JobEnded(Ended::Exited(1)) }
                11 if ended && !gone => { gone = true; Event::JobGone }
                12 => Event::Answer(at(now), Reply::Gone),
                13 => Event::GuardExpired,
                14 => Event::GuardDied,
                15 if ended => Event::JobLeft,
                16 => revoked(now),
                17 => Event::JobStopped(None),
                18 => Event::JobContinued,
                19 => Event::Signal(Sig::Tstp),
                _ => Event::Timer,
            };
            for action in machine.step(event, at(now)) {
                prop_assert!(!finished, "{:?} after the end", action);
                match action {
                    Action::Release(_) => {
                        told += 1;
                        prop_assert!(gone);
                    }
                    Action::Record(_) => told += 1,
                    Action::Forward(_)
                    | Action::Terminate(_)
                    | Action::Kill(_)
                    | Action::Resume
                    | Action::Extend(_) => {
                        prop_assert!(!gone, "{:?} after the job is gone", action);
                        killed |= matches!(action, Action::Kill(_));
                    }
                    Action::Finish(outcome) => {
                        // Only a job that cannot be killed is left behind.
                        let left = matches!(outcome, Outcome::Lost(_, None)) && killed;
                        prop_assert!(gone || left, "{:?}", outcome);
                        prop_assert!(told > 0, "nobody tells of {:?}", outcome);
                        finished = true;
                    }
                    Action::Start(_) => prop_assert!(false, "a second start"),
                    _ => {}
                }
            }
            match machine.standing() {
                JobLease::Held(until) => {
                    prop_assert!(!gone && !finished);
                    prop_assert_eq!(until, line().expires_at(at(last_grant)));
                }
                JobLease::Lost => prop_assert!(!finished),
                JobLease::Over => prop_assert!(gone || finished),
            }
            // By S + ttl - margin the job is gone or was killed.
            if at(now) >= line().kill_at(at(last_grant)) && !gone && !finished {
                prop_assert!(killed);
            }
        }
    }
}
