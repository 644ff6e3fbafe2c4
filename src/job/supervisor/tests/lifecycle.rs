//! Start, renewal, timeout and release.

use super::*;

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
fn the_published_expiry_counts_from_the_request() {
    let held = |sent: u64| JobLease::Held(at(sent + 12_000));
    let mut machine = running();
    assert_eq!(machine.job_lease(), held(0));
    // Sent at 4 s, answered at 5 s: only the send time counts.
    drop(machine.step(Event::Timer, at(4000)));
    drop(machine.step(extended(4000), at(5000)));
    assert_eq!(machine.job_lease(), held(4000));
    drop(machine.step(failed(8000), at(8100)));
    assert_eq!(machine.job_lease(), held(4000));
    // A job that was asked to end holds its lease until it has.
    drop(machine.step(Event::Signal(Sig::Term), at(8200)));
    assert_eq!(machine.job_lease(), held(4000));
    drop(machine.step(Event::JobEnded(Ended::Signaled(15)), at(8300)));
    drop(machine.step(Event::JobGone, at(8300)));
    assert_eq!(machine.job_lease(), JobLease::Over);
    drop(machine.step(released(Ok(Released::Released)), at(8400)));
    assert_eq!(machine.job_lease(), JobLease::Over);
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
fn an_unknown_exit_status_is_not_a_success() {
    let mut machine = running();
    assert_eq!(machine.step(Event::JobGone, at(100)), [FAILED]);
    let end = machine.step(released(Ok(Released::Released)), at(101));
    assert_eq!(end, [Action::Finish(Outcome::Unseen)]);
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
    assert_eq!(give_up, at(3000) + line().call_timeout() * 2);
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
        assert_eq!(
            machine.step(Event::Timer, at(11_400)),
            [Action::ForgetRefusals, SUCCEEDED]
        );
        let end = machine.step(last, at(moment));
        assert!(matches!(
            end[..],
            [Action::Say(Note::NotReleased(..)), Action::Finish(_)]
        ));
    }
}

/// Returns a scheduled run whose job has ended at 1 s, and whose standbys wait for 10 minutes.
fn ended_with_standbys(status: u8) -> Supervisor {
    let mut machine = running();
    machine.plan.runs_once = true;
    machine.set_standby_deadline(Some(at(600_000)));
    let reports = vec![Event::JobEnded(Ended::Exited(status)), Event::JobGone];
    drop(machine.handle_all(reports, at(1000)));
    machine
}

/// Fails each release, until the run ends or `end` is reached. Returns that moment, and the notes.
fn fail_releases(machine: &mut Supervisor, error: &StoreError, end: Tick) -> (Tick, Vec<Note>) {
    let (mut now, mut notes) = (at(1000), Vec::new());
    let mut event = released(Err(error.clone()));
    while now < end {
        let actions = machine.step(event, now);
        event = Event::Timer;
        for action in actions {
            match action {
                Action::Release(_) => event = released(Err(error.clone())),
                Action::Say(note) => notes.push(note),
                Action::Finish(_) => return (now, notes),
                _ => {}
            }
        }
        if matches!(event, Event::Timer) {
            now = machine.wake_at().expect("a moment");
        }
    }
    (now, notes)
}

#[test]
fn a_scheduled_success_is_retried_while_the_standbys_wait_and_says_so_once() {
    let (end, notes) = fail_releases(&mut ended_with_standbys(0), &unavailable(), at(700_000));
    assert_eq!(end, at(600_000));
    assert!(
        matches!(
            notes[..],
            [
                Note::StillRecording(..),
                Note::RecordingAfterExpiry(..),
                Note::NotReleased(..)
            ]
        ),
        "{notes:?}"
    );

    let (end, notes) = fail_releases(&mut ended_with_standbys(1), &unavailable(), at(700_000));
    assert_eq!(end, at(8200));
    assert!(matches!(notes[..], [Note::NotReleased(..)]), "{notes:?}");
}

#[test]
fn the_note_for_unattended_runs_waits_until_the_lease_has_expired() {
    let mut machine = ended_with_standbys(0);
    let expiry = machine.lease.expires_at();
    let (_, notes) = fail_releases(&mut machine, &unavailable(), expiry);
    assert!(matches!(notes[..], [Note::StillRecording(..)]), "{notes:?}");
}

#[test]
fn a_nested_run_gives_up_its_release_if_the_enclosing_lease_is_at_risk() {
    for (is_at_risk, ends_at) in [(false, 8200), (true, 1000)] {
        let mut machine = ended_with_standbys(1);
        machine.plan.runs_once = false;
        machine.set_enclosing_lease_at_risk(is_at_risk);
        let (end, _) = fail_releases(&mut machine, &unavailable(), at(700_000));
        assert_eq!(end, at(ends_at));
    }
}

#[test]
fn a_refused_login_is_retried_for_a_minute_although_the_lease_has_expired() {
    let refusal = StoreError::Denied("1045".into());
    let (end, _) = fail_releases(&mut ended_with_standbys(0), &refusal, at(700_000));
    assert_eq!(end, at(61_000));
}

#[test]
fn a_signal_ends_the_retries_of_a_scheduled_success() {
    // At first, only Ctrl-C cuts the usual time for a release short.
    for (sig, moment, ends_at_once) in [
        (Sig::Int, 3000, true),
        (Sig::Term, 3000, false),
        (Sig::Term, 100_000, true),
        (Sig::Hup, 100_000, true),
    ] {
        let mut machine = ended_with_standbys(0);
        let (now, _) = fail_releases(&mut machine, &unavailable(), at(moment));
        let finish = Action::Finish(Outcome::Ended(Ended::Exited(0)));

        let actions = machine.step(Event::Signal(sig), now);
        assert_eq!(actions.contains(&finish), ends_at_once, "{sig:?}");
        if !ends_at_once {
            assert!(machine.step(Event::Timer, at(8200)).contains(&finish));
        }
    }
}
