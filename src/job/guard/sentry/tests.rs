//! The sentry on a fake clock, with real processes. Times are in milliseconds since the job's start.

use std::cell::RefCell;
use std::rc::Rc;

use nix::sys::eventfd::EfdFlags;

use super::*;
use crate::system::processes::{self, Probe, Roster};
use crate::system::simulated::{self, SimulatedHost};

const DEADLINE: u64 = 10_000;
const UNTOUCHED: [&str; 3] = ["", "", ""];
const STOPPED: [&str; 3] = ["STOP", "STOP", "STOP"];
const KILLED: [&str; 3] = ["KILL", "KILL", "KILL"];
const TERMINATED: [&str; 3] = ["TERM", "TERM", ""];
const TERM: Order = Order::Forward(libc::SIGTERM);

fn at(millis: u64) -> Tick {
    Tick::from_boot(Duration::from_millis(millis))
}

/// The test plays dblock and the guard's main thread.
struct Scene {
    sentry: Sentry,
    dblock: Option<Channel>,
    /// The job's first process, a member of its group, and a daemon that an earlier survey has found.
    job: [Probe; 3],
    roster: Roster,
}

impl Scene {
    fn new() -> Self {
        simulated::set_host_of_thread(Some(Rc::new(RefCell::new(
            SimulatedHost::with_only_a_clock(),
        ))));

        let first = Probe::start(None);
        let (member, daemon) = (Probe::start(Some(&first)), Probe::start(None));
        let roster = Roster::new();
        roster.record_listing(&[daemon.entry()]);
        let targets = Arc::new(Targets::new(first.pid(), roster.clone()));

        let (dblock, guard) = Channel::pair().expect("a pair of sockets");
        let timer = Timer::new().expect("a timer");
        let waker = EventFd::from_flags(EfdFlags::EFD_NONBLOCK).expect("an eventfd");
        Self {
            sentry: Sentry::new(guard, timer, waker, targets, at(DEADLINE)),
            dblock: Some(dblock),
            job: [first, member, daemon],
            roster,
        }
    }

    fn wake(&self, millis: u64) -> Work {
        simulated::with_host(|host| host.now = millis.cast_signed());
        self.sentry.take_work().expect("the timer can be set")
    }

    fn send(&self, message: &impl serde::Serialize) {
        assert!(self.dblock.as_ref().is_some_and(|it| it.send(message)));
    }

    fn order(&self, order: &Order, millis: u64) -> Work {
        self.send(order);
        self.wake(millis)
    }

    fn lose_dblock(&mut self) {
        self.dblock = None;
        // The child of another test keeps a copy of the socket until it calls exec.
        let socket = self.sentry.channel.as_fd();
        clock::await_readable(&[socket], Duration::from_secs(20)).ok();
    }

    fn finish_survey(&self, processes: usize) -> bool {
        self.sentry
            .on_survey_done(processes)
            .expect("the timer is set")
    }

    fn find_namespaces(&self, is_found: bool) {
        let noted = self.sentry.set_may_span_namespaces(is_found);
        noted.expect("the timer is set");
    }

    fn signals(&self) -> [String; 3] {
        self.job.each_ref().map(Probe::signals)
    }

    fn next_wake(&self) -> Option<Tick> {
        self.sentry.state().wake_at()
    }

    fn must_outlast_whole_tree(&self) -> bool {
        self.sentry.state().targets.is_whole_tree()
    }

    fn messages(&self) -> Vec<String> {
        let dblock = self.dblock.as_ref().expect("dblock is alive");
        let received = std::iter::from_fn(|| dblock.receive::<GuardMessage>().ok()?);
        received.map(|message| format!("{message:?}")).collect()
    }
}

#[test]
fn at_the_deadline_the_job_is_stopped_surveyed_and_killed() {
    let scene = Scene::new();
    scene.wake(DEADLINE - 1);
    assert_eq!(scene.signals(), UNTOUCHED);
    assert_eq!(scene.next_wake(), Some(at(DEADLINE)));
    assert!(!scene.sentry.is_tree_kill_ordered());

    assert!(scene.wake(DEADLINE).survey);
    assert_eq!(scene.signals(), STOPPED);
    assert!(scene.sentry.is_tree_kill_ordered() && scene.must_outlast_whole_tree());
    assert_eq!(scene.sentry.kill_scope(), None);

    scene.finish_survey(3);
    assert_eq!(scene.signals(), KILLED);
    assert_eq!(scene.sentry.kill_scope(), Some(Scope::Tree));

    scene.wake(DEADLINE + 1);
    assert_eq!(scene.messages(), ["Report(Expired)"]);
    assert_eq!(scene.next_wake(), None);
}

#[test]
fn a_kill_waits_only_briefly_for_a_survey_however_often_it_is_ordered() {
    let scene = Scene::new();
    for now in [100, 110, 124] {
        scene.order(&Order::Kill(Scope::Tree), now);
        assert_eq!(scene.signals(), STOPPED);
        assert_eq!(scene.next_wake(), Some(at(125)));
        assert_eq!(scene.messages(), ["Killing"]);
    }

    scene.wake(125);
    assert_eq!(scene.signals(), KILLED);
    assert!(!scene.wake(5000).survey, "killing comes first");
}

#[test]
fn what_a_late_survey_finds_is_killed_at_once() {
    let scene = Scene::new();
    scene.order(&Order::Kill(Scope::Tree), 100);
    scene.wake(125);

    let found = Probe::start(None);
    scene.roster.record_listing(&[found.entry()]);
    scene.finish_survey(1);
    assert_eq!(found.signals(), "KILL");
}

#[test]
fn a_survey_that_began_before_the_order_does_not_count() {
    for (order, meanwhile, afterwards) in [
        (Order::Kill(Scope::Tree), STOPPED, KILLED),
        (TERM, UNTOUCHED, TERMINATED),
    ] {
        let scene = Scene::new();
        scene.send(&order);
        drop(scene.sentry.step());
        scene.finish_survey(3);
        assert_eq!(scene.signals(), meanwhile);

        assert!(scene.wake(1).survey);
        scene.finish_survey(3);
        assert_eq!(scene.signals(), afterwards);
    }
}

#[test]
fn what_such_a_survey_finds_is_stopped_until_the_kill() {
    let scene = Scene::new();
    scene.send(&Order::Kill(Scope::Tree));
    drop(scene.sentry.step());

    let found = Probe::start(None);
    scene.roster.record_listing(&[found.entry()]);
    scene.finish_survey(1);
    assert_eq!(found.signals(), "STOP");
}

#[test]
fn a_large_tree_is_killed_early_and_without_a_survey() {
    for (processes, head_start) in [(250, 25), (1000, 100), (100_000, 500)] {
        let scene = Scene::new();
        scene.finish_survey(processes);
        scene.wake(DEADLINE - head_start - 1);
        assert_eq!(scene.signals(), UNTOUCHED);

        scene.wake(DEADLINE - head_start);
        assert_eq!(scene.signals(), KILLED, "{processes}");
    }
}

#[test]
fn the_tree_is_surveyed_ever_more_often_while_a_renewal_is_overdue() {
    let scene = Scene::new();
    for now in [5000, 7500, 8750, 9375] {
        assert_eq!(scene.next_wake(), Some(at(now)));
        assert!(!scene.wake(now - 1).survey);
        assert!(scene.wake(now).survey);
    }

    assert!(scene.wake(9688).survey);
    assert_eq!(scene.next_wake(), Some(at(DEADLINE)));
    assert_eq!(scene.signals(), UNTOUCHED);
}

#[test]
fn renewals_that_have_piled_up_count_before_the_clock() {
    let scene = Scene::new();
    for deadline in [15_000, 20_000, 30_000] {
        scene.send(&Order::Deadline(at(deadline).since_boot()));
    }
    assert!(!scene.wake(20_000).survey);
    assert_eq!(scene.signals(), UNTOUCHED);
    assert_eq!(scene.next_wake(), Some(at(25_000)));

    scene.wake(30_000);
    assert_eq!(scene.signals(), STOPPED);
}

#[test]
fn without_dblock_the_job_stops_at_once_and_dies_by_the_deadline() {
    let mut scene = Scene::new();
    scene.finish_survey(1000);
    scene.lose_dblock();
    assert!(scene.wake(100).survey);
    assert_eq!(scene.signals(), STOPPED);

    scene.wake(DEADLINE - 101);
    assert_eq!(scene.signals(), STOPPED);
    scene.wake(DEADLINE - 100);
    assert_eq!(scene.signals(), KILLED);
}

#[test]
fn a_job_in_several_namespaces_waits_for_its_survey_until_the_deadline() {
    let scene = Scene::new();
    scene.find_namespaces(true);
    scene.order(&TERM, 100);
    scene.wake(1000);
    assert_eq!(scene.signals(), UNTOUCHED);

    scene.order(&Order::Kill(Scope::Tree), 2000);
    scene.wake(DEADLINE - 1);
    assert_eq!(scene.signals(), STOPPED);
    scene.wake(DEADLINE);
    assert_eq!(scene.signals(), ["TERM KILL", "TERM KILL", "KILL"]);
}

#[test]
fn even_at_the_deadline_such_a_job_gets_a_moment_for_its_survey() {
    let scene = Scene::new();
    scene.find_namespaces(true);
    scene.wake(DEADLINE);
    assert_eq!(scene.signals(), STOPPED);
    assert_eq!(scene.next_wake(), Some(at(DEADLINE + 25)));
}

#[test]
fn a_job_that_may_yet_die_of_term_is_stopped_only_if_the_kill_has_to_wait() {
    let scene = Scene::new();
    scene.order(&TERM, 100);
    scene.order(&Order::Kill(Scope::Tree), 101);
    scene.find_namespaces(false);
    assert_eq!(scene.signals(), UNTOUCHED);

    scene.find_namespaces(true);
    assert_eq!(scene.signals(), STOPPED);
}

#[test]
fn a_message_that_makes_no_sense_kills_the_job() {
    let scene = Scene::new();
    scene.send(&"nonsense");
    scene.wake(100);
    scene.wake(125);
    assert_eq!(scene.signals(), KILLED);
}

#[test]
fn a_request_to_stop_waits_a_quarter_of_a_second_for_a_survey() {
    let scene = Scene::new();
    scene.send(&TERM);
    let work = scene.order(&Order::Terminate(Scope::Tree), 100);
    assert!(work.survey && work.is_stop_requested && scene.must_outlast_whole_tree());
    assert_eq!(work.stop_signals, [Sig::Term]);

    scene.order(&Order::Forward(libc::SIGINT), 200);
    scene.order(&Order::Forward(libc::SIGUSR1), 349);
    assert_eq!(scene.signals(), UNTOUCHED);
    assert_eq!(scene.next_wake(), Some(at(350)));

    scene.wake(350);
    assert_eq!(scene.signals(), ["INT TERM USR1", "INT TERM", ""]);
    assert!(!scene.finish_survey(3), "the rest needs another survey");
    assert_eq!(scene.next_wake(), Some(at(5000)));
}

#[test]
fn a_stopped_job_is_continued_so_that_it_can_obey_without_a_survey() {
    let scene = Scene::new();
    scene.job[0].stop();
    scene.order(&TERM, 100);
    scene.wake(350);
    assert_eq!(scene.signals(), ["TERM CONT", "TERM CONT", ""]);
}

#[test]
fn a_request_for_the_first_process_reaches_no_other() {
    let scene = Scene::new();
    let work = scene.order(&Order::StopFirst(libc::SIGTERM), 100);
    assert_eq!(work.stop_signals, []);
    assert!(scene.finish_survey(3) && scene.must_outlast_whole_tree());
    assert_eq!(scene.signals(), ["TERM", "", ""]);
}

#[test]
fn other_signals_wait_for_nothing() {
    let scene = Scene::new();
    assert!(!scene.order(&Order::Forward(libc::SIGUSR1), 100).survey);
    assert_eq!(scene.signals(), ["USR1", "", ""]);
    assert!(!scene.must_outlast_whole_tree());
}

#[test]
fn no_signal_wakes_a_job_that_is_being_killed() {
    let scene = Scene::new();
    scene.order(&Order::Kill(Scope::Tree), 100);
    scene.order(&Order::Forward(libc::SIGCONT), 101);
    assert_eq!(scene.signals(), STOPPED);
}

#[test]
fn stopping_the_leftovers_spares_a_daemon() {
    let scene = Scene::new();
    scene.order(&Order::Terminate(Scope::Group), 100);
    assert_eq!(scene.signals(), ["TERM CONT", "TERM CONT", ""]);

    scene.order(&Order::Kill(Scope::Group), 200);
    assert_eq!(scene.signals(), ["TERM CONT KILL", "TERM CONT KILL", ""]);
    assert_eq!(scene.sentry.kill_scope(), Some(Scope::Group));
    assert!(!scene.sentry.is_tree_kill_ordered() && !scene.must_outlast_whole_tree());
}

#[test]
fn a_kill_widens_from_the_group_to_the_tree_but_never_narrows() {
    let scene = Scene::new();
    for scope in [Scope::Group, Scope::Tree, Scope::Group] {
        scene.order(&Order::Kill(scope), 100);
    }
    scene.wake(125);
    assert_eq!(scene.signals(), KILLED);
    assert_eq!(scene.sentry.kill_scope(), Some(Scope::Tree));
}

#[test]
fn what_a_finished_job_has_left_behind_is_left_alone() {
    let mut scene = Scene::new();
    scene.send(&Order::Leave);
    scene.lose_dblock();
    for _ in 0..2 {
        assert!(scene.wake(DEADLINE).leave);
    }
    assert_eq!(scene.signals(), UNTOUCHED);
}

/// The guard's main thread may be stuck in a listing, so nothing here calls `take_work`.
#[test]
fn the_sentrys_thread_kills_at_the_deadline_by_itself() {
    let first = Probe::start(None);
    let targets = Arc::new(Targets::new(first.pid(), Roster::new()));
    let (dblock, guard) = Channel::pair().expect("a pair of sockets");
    let timer = Timer::new().expect("a timer");
    let waker = EventFd::from_flags(EfdFlags::EFD_NONBLOCK).expect("an eventfd");
    let patience = Duration::from_secs(20);
    let sentry = Sentry::start(guard, timer, waker, targets, clock::now() + patience * 9);

    let deadline = clock::now() + Duration::from_millis(100);
    assert!(dblock.send(&Order::Deadline(deadline.since_boot())));
    assert!(processes::await_end(first.pid(), patience));
    assert!(clock::now() >= deadline);

    let has_woken_the_guard = clock::await_readable(&[sentry.waker.as_fd()], patience);
    assert_eq!(has_woken_the_guard, Ok(true));
    assert!(dblock.send(&Order::Leave));
}

#[test]
fn a_guard_that_has_taken_its_work_can_sleep_again() {
    let scene = Scene::new();
    scene.sentry.waker.write(1).expect("it can be woken");
    scene.wake(0);
    assert!(scene.sentry.waker.read().is_err());
}
