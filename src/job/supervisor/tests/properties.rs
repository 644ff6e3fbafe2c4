//! Random event sequences.

use proptest::prelude::*;

use super::*;

fn events() -> impl Strategy<Value = Vec<(u8, u64)>> {
    proptest::collection::vec((0u8..22, 0u64..3000), 0..60)
}

proptest! {
    /// The events of one wake-up come in any order, because they come from different sources.
    #[test]
    fn a_run_is_cut_short_by_a_signal_that_is_read_no_later_than_its_end(
        runs_once: bool,
        // The job's end is read at the wake-up 1.
        signal_at in 0..3_usize,
        gone_at in 1..3_usize,
        signal_comes_first: bool,
    ) {
        let plan = RunPlan { runs_once, ..plan(None, Leftovers::Wait) };
        let (mut machine, _) = Supervisor::begin(plan, at(0), at(0));
        let mut wake_ups = [vec![Event::Started], vec![Event::JobEnded(Ended::Exited(0))], vec![]];
        wake_ups[gone_at].push(Event::JobGone);
        let place = if signal_comes_first { 0 } else { wake_ups[signal_at].len() };
        // While processes of the job are left, a signal still stops them.
        let stops_leftovers = signal_at == 2 && gone_at == 2 && signal_comes_first;
        wake_ups[signal_at].insert(place, Event::Signal(Sig::Term));
        let actions = Vec::from_iter(wake_ups.into_iter().flat_map(|events| machine.handle_all(events, at(10))));

        let is_cut_short = runs_once && (signal_at <= 1 || stops_leftovers);
        prop_assert_eq!(machine.was_cut_short(), is_cut_short);
        let release = if is_cut_short { FAILED } else { SUCCEEDED };
        prop_assert!(actions.contains(&release), "{:?}", actions);
        prop_assert_eq!(machine.outcome(), Some(&Outcome::Ended(Ended::Exited(0))));
    }

    #[test]
    fn the_invariants_hold_in_any_order(script in events(), timeout in proptest::option::of(0u64..20_000)) {
        let timeout = timeout.map(Duration::from_millis);
        let (mut machine, first) = begin(timeout, 0);
        prop_assert_eq!(first, [Action::Start(at(11_400))]);
        let mut now = 0;
        let (mut ended, mut gone, mut finished, mut killed) = (false, false, false, false);
        let mut reports = 0;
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
                        reports += 1;
                        prop_assert!(gone);
                    }
                    Action::Record(_) => reports += 1,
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
                        prop_assert!(reports > 0, "nothing reports {:?}", outcome);
                        finished = true;
                    }
                    Action::Start(_) => prop_assert!(false, "a second start"),
                    _ => {}
                }
            }
            match machine.job_lease() {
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
