//! Finding, signalling and waiting, with real processes. Other tests have children too, so nothing
//! here may kill or reap all of them.

use std::time::Duration;

use nix::libc;
use nix::unistd::{Pid, getpid};

use super::*;
use crate::system::signals;

const LIMIT: Duration = Duration::from_secs(20);

fn pids(entries: &[Entry]) -> Vec<Pid> {
    let mut pids = Vec::from_iter(entries.iter().map(|entry| entry.pid));
    pids.sort();
    pids
}

fn send(probe: &Probe, number: i32) {
    signals::send(probe.pid(), number).expect("it can be signalled");
}

fn kill(probe: &Probe) {
    send(probe, libc::SIGKILL);
    assert!(await_end(probe.pid(), LIMIT));
}

/// Returns the entry of an earlier process with the same pid.
fn predecessor(probe: &Probe) -> Entry {
    let mut entry = probe.entry();
    entry.started -= 1;
    entry
}

#[test]
fn the_roster_kills_the_group_and_every_known_process_but_no_other() {
    let leader = Probe::start(None);
    let member = Probe::start(Some(&leader));
    let [known, also_known, heir, stranger] = [(); 4].map(|()| Probe::start(None));

    let roster = Roster::new();
    roster.set_leader(leader.pid());
    roster.record_listing(&[known.entry(), predecessor(&heir), also_known.entry()]);
    roster.stop_or_kill_job();

    for probe in [leader, member, known, also_known] {
        assert_eq!(probe.signals(), "KILL");
    }
    assert_eq!([heir.signals(), stranger.signals()], ["", ""]);
}

#[test]
fn the_roster_does_not_signal_a_group_twice() {
    let leader = Probe::start(None);
    let (member, daemon) = (Probe::start(Some(&leader)), Probe::start(None));
    let roster = Roster::new();
    roster.record_listing(&[member.entry(), daemon.entry()]);

    roster.signal_outside_group(Some(leader.pid()), libc::SIGTERM);
    assert_eq!([member.signals(), daemon.signals()], ["", "TERM"]);
}

#[test]
fn a_signal_never_reaches_the_heir_of_a_pid() {
    let probes = [(); 3].map(|()| Probe::start(None));
    let entries = [
        probes[0].entry(),
        predecessor(&probes[1]),
        probes[2].entry(),
    ];
    signal_all(&entries, libc::SIGTERM);

    assert_eq!(probes.each_ref().map(Probe::signals), ["TERM", "", "TERM"]);
    assert_eq!(entries.map(|it| it.reread().is_some()), [true, false, true]);
}

#[test]
fn a_dead_process_is_in_no_listing() {
    let leader = Probe::start(None);
    let (member, other) = (Probe::start(Some(&leader)), Probe::start(None));
    let known = [leader.entry(), member.entry(), other.entry()];
    assert_eq!(pids(&with_descendants(&known)), pids(&known));
    assert_eq!(pids(&members(leader.pid())), pids(&known[..2]));
    assert!(is_alive(leader.pid()) && !await_end(leader.pid(), Duration::ZERO));

    kill(&leader);
    assert!(!is_alive(leader.pid()) && known[0].reread().is_none());
    assert_eq!(pids(&with_descendants(&known)), pids(&known[1..]));
    assert_eq!(pids(&members(leader.pid())), [member.pid()]);
}

/// Programs in Java or Go start their children from any thread.
#[test]
fn the_children_of_every_thread_are_found() {
    let parent = Entry::of(nix::unistd::getppid()).expect("an entry");
    let own = Probe::start(None);

    std::thread::scope(|scope| {
        scope.spawn(|| {
            let other = Probe::start(None);
            let found = pids(&with_descendants(&[parent]));
            assert!(found.contains(&own.pid()) && found.contains(&other.pid()));
        });
    });
}

#[test]
fn a_group_has_remains_once_its_leader_is_reaped() {
    let leader = Probe::start(None);
    let [member, zombie] = [(); 2].map(|()| Probe::start(Some(&leader)));
    let group = leader.pid();
    kill(&zombie);
    assert_eq!(remaining_members(group), []);

    drop(leader);
    assert_eq!(pids(&remaining_members(group)), [member.pid()]);
    assert!(has_living_child(Some(group)));

    kill(&member);
    assert_eq!(remaining_members(group), []);
    assert!(!has_living_child(Some(group)) && has_dead_child());
    assert!(await_end(group, LIMIT), "a process that is gone has ended");
}

#[test]
fn each_change_of_a_child_is_reported_once_and_its_end_until_it_is_reaped() {
    let probe = Probe::start(None);
    let answer = |question| ask(probe.pid(), question).expect("the kernel answers");
    assert_eq!(answer(Question::Ended), None);

    probe.stop();
    assert!(has_living_child(Some(probe.pid())));
    assert_eq!(
        answer(Question::Stopped),
        Some(Fate::Stopped(libc::SIGSTOP))
    );
    assert_eq!(answer(Question::Stopped), None);

    send(&probe, libc::SIGCONT);
    assert_eq!(answer(Question::Continued), Some(Fate::Continued));

    kill(&probe);
    let killed = Some(Fate::Ended(Ended::Signaled(libc::SIGKILL)));
    assert_eq!(answer(Question::Ended), killed);
    assert_eq!(reap(probe.pid()), killed);
    assert_eq!(answer(Question::Ended), None);
}

#[test]
fn a_process_shows_which_signals_it_blocks() {
    let probe = Probe::start(None);
    let access = SignalAccess::for_pid(probe.pid()).expect("it is alive");
    let blocks = [libc::SIGFPE, libc::SIGKILL, libc::SIGUSR1].map(|it| access.blocks(it));
    assert_eq!(blocks, [true, false, true]);
}

#[test]
fn only_an_ancestor_has_this_process_below_it() {
    let probe = Probe::start(None);
    assert!(is_below(nix::unistd::getppid()));
    assert!(!is_below(probe.pid()) && !is_below(getpid()));
}
