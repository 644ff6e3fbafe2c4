//! Lost and revoked leases.

use super::*;
use crate::job::outcome::StartFault;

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
fn a_taken_lease_is_lost_at_once() {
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
fn a_takeover_that_is_seen_late_leaves_no_grace() {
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
        assert_eq!(machine.job_lease(), JobLease::Lost);
    }
    let mut machine = running();
    let actions = machine.step(Event::Timer, at(8400));
    assert!(
        actions.contains(&Action::Terminate(Scope::Tree)),
        "{actions:?}"
    );
    assert_eq!(machine.job_lease(), JobLease::Lost);
    // A renewal that comes too late does not undo the loss.
    drop(machine.step(extended(8399), at(8500)));
    assert_eq!(machine.job_lease(), JobLease::Lost);
    drop(machine.step(Event::JobEnded(Ended::Exited(0)), at(8600)));
    drop(machine.step(Event::JobGone, at(8600)));
    assert_eq!(machine.job_lease(), JobLease::Lost);
}

#[test]
fn a_revoked_lease_is_released_after_the_job_has_stopped() {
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
fn a_revoked_lease_starts_no_job() {
    let (mut machine, first) = begin(None, 6000);
    assert_eq!(first, [Action::Renew]);
    assert_eq!(effects(machine.step(revoked(6000), at(6001))), [DROPPED]);
    let end = machine.step(released(Ok(Released::Released)), at(6002));
    let why = "it was revoked by an operator".to_owned();
    assert_eq!(end, [Action::Finish(Outcome::Unproven(why))]);
}

#[test]
fn a_long_kill_after_does_not_outlast_a_lost_lease() {
    let patient = RunPlan {
        kill_after: Duration::from_secs(60),
        ..plan(None, Leftovers::Wait)
    };
    let (mut machine, _) = Supervisor::begin(patient, at(0), at(0));
    machine.step(Event::Started, at(0));
    let asked = machine.step(Event::Timer, at(8400));
    assert!(asked.contains(&Action::Terminate(Scope::Tree)));
    assert!(machine.step(Event::Timer, at(11_400)).contains(&TREE));
}

#[test]
fn a_loss_is_announced_once_and_is_the_reason_for_the_end() {
    let mut machine = running();
    assert_eq!(machine.step(Event::Timer, at(4000)), [Action::Renew]);
    let taken = Loss::Taken(Vec::new());
    let actions = machine.step(lost(4000), at(4001));
    assert_eq!(actions[0], Action::Say(Note::Stopping(taken)));

    assert_eq!(machine.step(Event::GuardExpired, at(4002)), []);
}

#[test]
fn a_start_that_came_too_late_is_no_failure_of_the_job() {
    let (mut machine, _) = begin(None, 10);
    let fault = StartFault {
        kind: Unstarted::TooLate,
        text: "too late".into(),
    };
    drop(machine.step(Event::NotStarted(fault), at(20)));
    assert_eq!(
        machine.outcome(),
        Some(&Outcome::Unproven("too late".into()))
    );
}
