//! Signals and job control.

use super::*;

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
fn only_keyboard_signals_reach_the_group_of_dblock() {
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
        let signals_group = end.contains(&Action::SignalGroup(number));
        assert_eq!(signals_group, by_keyboard, "{end:?}");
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
fn processes_stopped_with_the_job_continue_with_it() {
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
fn only_a_request_to_stop_shortens_the_grace() {
    let mut machine = running();
    drop(machine.step(Event::Signal(Sig::Term), at(500)));
    for sig in [Sig::Winch, Sig::Usr1] {
        let actions = machine.step(Event::Signal(sig), at(1000));
        assert_eq!(actions, [Action::Forward(sig)]);
    }
    assert_eq!(machine.wake_at(), Some(at(3500)));
}

#[test]
fn a_resized_terminal_does_not_cancel_the_start() {
    let (mut machine, first) = begin(None, 7000);
    assert_eq!(first, [Action::Renew]);
    assert_eq!(machine.step(Event::Signal(Sig::Winch), at(7001)), []);

    let actions = effects(machine.step(extended(7000), at(7002)));
    assert_eq!(actions, [Action::Start(at(18_400))]);
}

#[test]
fn a_signal_that_arrives_with_the_end_counts_only_if_it_asks_to_stop() {
    for (sig, release, stop_signal) in
        [(Sig::Winch, SUCCEEDED, None), (Sig::Term, FAILED, Some(15))]
    {
        let mut machine = running();
        machine.plan.runs_once = true;
        let events = vec![
            Event::JobEnded(Ended::Exited(0)),
            Event::JobGone,
            Event::Signal(sig),
        ];
        assert_eq!(machine.handle_all(events, at(1000)), [release]);
        assert_eq!(machine.stop_signal(), stop_signal);
    }
}

#[test]
fn only_a_request_to_stop_ends_the_retries_of_a_release() {
    let mut machine = running();
    machine.plan.runs_once = true;
    let reports = vec![Event::JobEnded(Ended::Exited(0)), Event::JobGone];
    assert_eq!(machine.handle_all(reports, at(1000)), [SUCCEEDED]);

    assert_eq!(machine.step(Event::Signal(Sig::Winch), at(2000)), []);
    assert_eq!(machine.wake_at(), Some(at(12_000)));

    assert_eq!(machine.step(Event::Signal(Sig::Term), at(2000)), []);
    assert_eq!(
        machine.wake_at(),
        Some(at(1000) + 2 * line().call_timeout())
    );
}

/// Whoever has sent the signal is waiting for dblock to exit.
#[test]
fn a_refused_release_is_not_retried_after_a_request_to_stop() {
    for (signals, is_done) in [(vec![], false), (vec![Event::Signal(Sig::Term)], true)] {
        let mut machine = running();
        drop(machine.handle_all(signals, at(500)));
        let reports = vec![Event::JobEnded(Ended::Exited(0)), Event::JobGone];
        assert_eq!(machine.handle_all(reports, at(1000)), [SUCCEEDED]);

        let refusal = released(Err(StoreError::Denied("1045".into())));
        let actions = machine.step(refusal, at(1010));
        let has_finished = matches!(actions.last(), Some(Action::Finish(_)));
        assert_eq!(has_finished, is_done, "{actions:?}");
    }
}

/// A stopped dblock could not kill the job, or release the lease.
#[test]
fn dblock_does_not_stop_with_a_job_that_it_has_to_end() {
    let mut machine = running();
    assert!(machine.runs_without_stop_request());
    drop(machine.step(Event::Signal(Sig::Term), at(500)));
    assert!(!machine.runs_without_stop_request());
    assert_eq!(machine.step(Event::JobStopped(Some(20)), at(600)), []);
}
