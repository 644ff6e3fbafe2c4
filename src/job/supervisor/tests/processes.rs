//! The guard, leftovers, and processes that cannot be killed.

use super::*;

#[test]
fn each_renewal_extends_the_deadline_of_the_guard() {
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
fn a_service_keeps_its_lease_until_its_whole_tree_is_dead() {
    let mut machine = running_with(Leftovers::Kill(Scope::Tree));
    let crash = vec![Event::JobEnded(Ended::Signaled(9)), Event::JobLeft];
    let actions = machine.handle_all(crash, at(2000));
    assert_eq!(actions, [Action::Terminate(Scope::Tree)]);

    assert_eq!(machine.step(Event::Timer, at(4000)), [Action::Renew]);
    let actions = machine.step(extended(4000), at(4001));
    assert!(actions.contains(&Action::Extend(at(15_400))), "{actions:?}");

    assert_eq!(effects(machine.step(Event::Timer, at(5000))), [TREE]);
    assert_eq!(machine.step(Event::JobGone, at(5010)), [FAILED]);
}

#[test]
fn leftovers_are_awaited_killed_or_left() {
    let ended = Event::JobEnded(Ended::Exited(3));
    let mut machine = running_with(Leftovers::Wait);
    assert_eq!(machine.step(ended, at(100)), []);
    assert_eq!(machine.step(Event::JobLeft, at(100)), []);
    assert_eq!(machine.step(Event::Timer, at(4000)), [Action::Renew]);
    assert_eq!(effects(machine.step(extended(4000), at(4001))), []);
    assert_eq!(machine.wake_at(), Some(at(5100)));
    let actions = machine.step(Event::Timer, at(5100));
    assert_eq!(actions, [Action::ReportSurvivors(Survivors::Leftovers)]);
    assert_eq!(machine.step(Event::JobGone, at(6000)), [FAILED]);

    let mut machine = running_with(Leftovers::Kill(Scope::Group));
    assert_eq!(machine.step(Event::JobEnded(Ended::Exited(3)), at(100)), []);
    let actions = machine.step(Event::JobLeft, at(100));
    assert_eq!(actions, [Action::Terminate(Scope::Group)]);
    assert_eq!(machine.wake_at(), Some(at(3100)));
    let actions = machine.step(Event::Timer, at(3100));
    assert_eq!(
        actions,
        [
            Action::Say(Note::Killing(Sig::Term)),
            Action::Kill(Scope::Group)
        ]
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
fn a_lease_that_is_still_ours_is_kept_for_unkillable_processes() {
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
fn unkillable_processes_are_reported_and_keep_the_lock() {
    // After a stop signal: as long as it takes.
    let mut machine = running();
    let actions = machine.step(Event::Signal(Sig::Term), at(1000));
    assert_eq!(actions, [Action::Forward(Sig::Term)]);
    let mut named = 0;
    let mut sent = 0;
    for now in (4000..60_000).step_by(50) {
        for action in machine.step(Event::Timer, at(now)) {
            named += usize::from(action == Action::ReportSurvivors(Survivors::Unkillable));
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
fn a_silent_guard_gets_no_more_than_the_safety_margin_after_a_loss() {
    let mut machine = running();
    drop(machine.step(Event::Signal(Sig::Term), at(500)));
    assert_eq!(machine.guard_timeout(), Duration::from_secs(3));

    drop(machine.step(Event::GuardExpired, at(11_400)));
    assert_eq!(machine.guard_timeout(), Duration::from_millis(100));
}

#[test]
fn the_guard_spares_the_leftovers_however_long_the_release_takes() {
    let mut machine = running_with(Leftovers::Leave);
    let reports = vec![Event::JobEnded(Ended::Exited(0)), Event::JobLeft];
    let actions = machine.handle_all(reports, at(100));
    assert_eq!(actions, [Action::Extend(at(86_400_100)), SUCCEEDED]);
}

#[test]
fn after_a_loss_the_leftovers_are_killed_whatever_was_asked_for() {
    for leftovers in [
        Leftovers::Wait,
        Leftovers::Kill(Scope::Group),
        Leftovers::Kill(Scope::Tree),
        Leftovers::Leave,
    ] {
        let mut machine = running_with(leftovers);
        assert_eq!(machine.step(Event::Timer, at(4000)), [Action::Renew]);
        drop(machine.step(lost(4000), at(4001)));

        let reports = vec![Event::JobEnded(Ended::Signaled(15)), Event::JobLeft];
        assert_eq!(machine.handle_all(reports, at(4100)), []);
        assert_eq!(machine.step(Event::Timer, at(7001)), [TREE]);
    }
}

#[test]
fn leftovers_are_named_once() {
    let mut machine = running();
    let reports = vec![Event::JobEnded(Ended::Exited(0)), Event::JobLeft];
    drop(machine.handle_all(reports, at(100)));

    let named = Action::ReportSurvivors(Survivors::Leftovers);
    assert!(machine.step(Event::Timer, at(5100)).contains(&named));
    assert!(!machine.step(Event::Timer, at(5200)).contains(&named));
}

#[test]
fn kills_slow_down_once_the_processes_are_stuck() {
    let mut machine = running();
    drop(machine.step(Event::Signal(Sig::Int), at(100)));
    let actions = machine.step(Event::Timer, at(3100));
    assert_eq!(actions, [Action::Say(Note::Killing(Sig::Int)), TREE]);
    assert_eq!(machine.wake_at(), Some(at(3150)));

    drop(machine.step(Event::Timer, at(4000)));
    drop(machine.step(extended(4000), at(4001)));
    drop(machine.step(Event::Timer, at(8100)));
    assert_eq!(machine.wake_at(), Some(at(9100)));
}
