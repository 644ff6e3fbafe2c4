//! Who is asked to stop under `--kill-mode mixed`.

use super::*;

const FIRST: Action = Action::StopFirst(Sig::Term);

fn mixed(timeout: Option<Duration>) -> Supervisor {
    let plan = RunPlan {
        kill_mode: KillMode::Mixed,
        ..plan(timeout, Leftovers::Wait)
    };
    let (mut machine, _) = Supervisor::begin(plan, at(0), at(0));
    assert_eq!(machine.step(Event::Started, at(0)), []);
    machine
}

/// Returns the signals that an event causes.
fn signals(machine: &mut Supervisor, event: Event, now: u64) -> Vec<Action> {
    let mut actions = effects(machine.step(event, at(now)));
    actions.retain(|action| *action != Action::Renew);
    actions
}

#[test]
fn each_request_goes_to_the_first_process_and_then_to_the_rest() {
    for (timeout, event, now, sig) in [
        (None, Event::Signal(Sig::Hup), 100, Sig::Hup),
        (Some(Duration::from_secs(1)), Event::Timer, 1000, Sig::Term),
        (None, revoked(4000), 4000, Sig::Term),
        (None, Event::Timer, 8400, Sig::Term),
    ] {
        let mut machine = mixed(timeout);
        assert_eq!(signals(&mut machine, event, now), [Action::StopFirst(sig)]);
        // A first process that ignores it changes no deadline.
        assert_eq!(
            signals(&mut machine.clone(), Event::Timer, now + 3000),
            [TREE]
        );
        let ended = Event::JobEnded(Ended::Exited(0));
        assert_eq!(signals(&mut machine, ended, now), [Action::Forward(sig)]);
        assert_eq!(signals(&mut machine, Event::JobLeft, now), []);
        assert_eq!(signals(&mut machine, Event::Timer, now + 3000), [TREE]);
    }
}

#[test]
fn all_are_asked_at_once_if_a_successor_may_be_running() {
    let all = [Action::Terminate(Scope::Tree)];
    assert_eq!(signals(&mut mixed(None), lost(4000), 4000), all);

    let mut stopping = mixed(None);
    assert_eq!(
        signals(&mut stopping, Event::Signal(Sig::Term), 3900),
        [FIRST]
    );
    assert_eq!(signals(&mut stopping, lost(4000), 4000), all);

    let mut late = mixed(None);
    assert_eq!(signals(&mut late, Event::Timer, 8400), [FIRST]);
    assert_eq!(
        signals(&mut late, lost(8400), 8500),
        [Action::Forward(Sig::Term)]
    );
}

#[test]
fn leftovers_are_asked_at_once() {
    let mut machine = mixed(None);
    assert_eq!(
        signals(&mut machine, Event::JobEnded(Ended::Exited(0)), 10),
        []
    );
    let request = Event::Signal(Sig::Term);
    assert_eq!(
        signals(&mut machine, request, 20),
        [Action::Forward(Sig::Term)]
    );
}
