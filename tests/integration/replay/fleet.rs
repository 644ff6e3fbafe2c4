//! Plays the steps of a script on real hosts, and moves their time. Lengths are in milliseconds.

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;

use nix::sys::signal::Signal;

use super::host::Host;
use super::idle::wait_until_idle;
use super::script::{Call, Fact, Fault, JobBehaviour, Script, Step, TTL};
use super::start::Start;
use super::store::Store;
use crate::support::faketime::FalseClock;
use crate::support::server::Server;
use crate::support::{PASSWORD, PASSWORD_VARIABLE};

/// How often a holder renews its lease.
const RENEWAL: i64 = TTL / 3;
const SHORTEST_JUMP: i64 = 1000;

struct Fleet<'a> {
    script: &'a Script,
    library: &'a Path,
    store: Store<'a>,
    hosts: Vec<Host>,
    faults: Vec<Fault>,
    behaviours: BTreeMap<&'a str, VecDeque<JobBehaviour>>,
    now: i64,
    /// When something last happened. The jumps of time double from then on.
    stirred_at: i64,
    calls: usize,
    starts: Vec<Start>,
    facts: Vec<(i64, Fact)>,
}

/// Returns what has happened, by due time.
pub(super) fn replay(
    script: &Script,
    server: &Server,
    clock: &FalseClock,
    library: &Path,
) -> Vec<(i64, Fact)> {
    let now = script.steps[0].0;
    let jobs = script.jobs.iter();
    let mut fleet = Fleet {
        script,
        library,
        store: Store::new(server, clock, now),
        hosts: script.hosts.iter().map(|name| Host::new(name)).collect(),
        faults: Vec::new(),
        behaviours: jobs
            .map(|(key, job)| (&**key, job.behaviours.clone()))
            .collect(),
        now,
        stirred_at: now,
        calls: 0,
        starts: Vec::new(),
        facts: Vec::new(),
    };
    fleet.apply_faults();
    for (at, step) in &script.steps {
        let first_host = match *step {
            Step::Attend { host } => host,
            _ => 0,
        };
        fleet.pass_time_until(*at, first_host);
        fleet.take(step);
    }
    fleet.pass_time_until(script.end, 0);
    for start in fleet.starts {
        fleet.facts.extend(start.finish(script));
    }
    fleet.facts
}

impl Fleet<'_> {
    fn take(&mut self, step: &Step) {
        match *step {
            Step::Call(ref call) => return self.start(call),
            Step::Attend { .. } => {}
            Step::Begin(ref fault) => {
                self.faults.push(fault.clone());
                self.apply_faults();
            }
            Step::End(ref fault) => {
                let place = self.faults.iter().position(|it| it == fault);
                self.faults.remove(place.expect("it has begun"));
                self.apply_faults();
            }
            Step::Shutdown { host } => {
                for start in self.starts.iter().filter(|start| start.host == host) {
                    start.dblock.signal(Signal::SIGTERM);
                }
            }
            Step::Crash { host } => self.crash(|start| start.host == host),
            Step::LoseFiles { host } => self.hosts[host].lose_files(),
            Step::WrongClock { host, by } => {
                self.hosts[host].clock_error = by;
                self.set_time(self.now);
            }
            Step::Zone(ref zone) => self.hosts.iter().for_each(|host| host.set_zone(zone)),
            Step::Backup { restored_at } => self.store.back_up(restored_at),
            Step::Restore { has_new_url } => {
                self.crash(|_| true);
                self.store.restore(self.now, has_new_url);
            }
        }
        self.stirred_at = self.now;
        self.settle();
    }

    fn start(&mut self, call: &Call) {
        self.calls += 1;
        let (dblock, record) = self.hosts[call.host].prepare(call, self.calls, &self.faults);
        let dblock = dblock
            .env("DBLOCK_URL", self.store.url())
            .env(PASSWORD_VARIABLE, PASSWORD)
            .env("HOST_LIBRARY", self.library)
            .start();
        let process = dblock.process();
        self.starts.push(Start::new(call, self.now, dblock, record));
        self.settle();
        if process.is_alive() {
            self.stirred_at = self.now;
        }
    }

    fn crash(&mut self, is_hit: impl Fn(&Start) -> bool) {
        for start in self.starts.extract_if(.., |start| is_hit(start)) {
            self.facts.extend(start.crash(self.script));
        }
    }

    fn apply_faults(&mut self) {
        self.set_time(self.now);
        let has = |fault| self.faults.contains(&fault);
        self.store.set_read_only(has(Fault::StoreReadOnly));
        if has(Fault::StoreUnreachable) {
            self.store.cut_connections();
        }
        for (number, host) in self.hosts.iter().enumerate() {
            for key in self.script.jobs.keys() {
                if number == 0 && has(Fault::NoProgram(key.clone())) {
                    host.remove_job(key);
                } else {
                    host.install_job(key);
                }
            }
        }
    }

    fn set_time(&mut self, now: i64) {
        self.now = now;
        self.store.set_time(now);
        for host in &self.hosts {
            host.update(now, &self.faults);
        }
    }

    /// After each jump the starts wake one by one, so that no race decides who gets a free key. Those
    /// on `first_host` begin: the scenario may go on to crash the host that has got it.
    fn pass_time_until(&mut self, end: i64, first_host: usize) {
        while self.now < end {
            while self.store.wake_waiters() {
                self.settle();
            }
            self.set_time(self.next_moment().min(end));
            self.starts.sort_by_key(|start| start.host != first_host);
            for dblock in Vec::from_iter(self.starts.iter().map(|it| it.dblock.process())) {
                if dblock.is_alive() {
                    dblock.signal(Signal::SIGURG);
                    self.settle();
                }
            }
            let is_over = |it: &&mut Start| it.job_ends_at() == Some(self.now);
            if self
                .starts
                .iter_mut()
                .filter(is_over)
                .map(Start::end_job)
                .count()
                > 0
            {
                self.stirred_at = self.now;
                self.settle();
            }
        }
    }

    /// Renewals and the ends of jobs come on time. Other timers may be late by one jump.
    fn next_moment(&self) -> i64 {
        let jump = (self.now - self.stirred_at).max(SHORTEST_JUMP);
        let moments = self.starts.iter().flat_map(|start| {
            let renewal = |began| self.now + RENEWAL - (self.now - began) % RENEWAL;
            [
                Some(self.now + jump),
                start.job_began_at().map(renewal),
                start.job_ends_at(),
            ]
        });
        moments.flatten().min().unwrap_or(i64::MAX)
    }

    /// Lets all processes do what they can at this moment, and notes what they have done.
    fn settle(&mut self) {
        if self.starts.is_empty() {
            return;
        }
        let pids = self.starts.iter().map(|it| it.dblock.process().pid());
        wait_until_idle(&self.store.threads, &Vec::from_iter(pids));
        for start in &mut self.starts {
            // A run that the simulation did not have is a difference, however it ends.
            let next_fate = |key: &str| {
                let behaviour = self.behaviours.get_mut(key).and_then(VecDeque::pop_front);
                behaviour.unwrap_or(JobBehaviour::Succeeds { after: 1000 })
            };
            if start.watch_job(self.now, next_fate) {
                self.stirred_at = self.now;
            }
        }
        let has_ended = |start: &mut Start| !start.dblock.process().is_alive();
        for start in self.starts.extract_if(.., has_ended) {
            self.facts.extend(start.finish(self.script));
        }
    }
}
