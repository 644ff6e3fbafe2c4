//! A person who runs `dblock rerun`, or does what a notification or `dblock status` advises.

use super::state::Launch;
use super::{Happening, Player};
use crate::commands::start::simulated::start_rerun;
use crate::exit::Exit;
use crate::simulation::fleet::log::{Notification, Rerun, Starter};
use crate::simulation::fleet::scenario::{Event, host_name, words};
use crate::simulation::fleet::scheduler::MINUTE;

/// A person gives up on advice that does not help.
const ADVICE_MAX: usize = 4;

/// How the commands on a card begin, after their label.
const COMMANDS: [&str; 2] = ["  cd /srv && ", "  dblock "];

impl Player<'_> {
    /// Does the first thing that a notification advises, if it is a command.
    pub(super) fn consider_advice(&mut self, notification: &Notification) {
        let job = self
            .jobs
            .iter()
            .position(|job| Some(&job.key) == notification.key.as_ref());
        let (Some(job), Some(advice)) = (job, &notification.next_step) else {
            return;
        };
        if !self.scenario.follows_advice || self.advice_followed == ADVICE_MAX {
            return;
        }

        if let Some(happening) = self.way_to_follow(job, advice) {
            self.advice_followed += 1;
            self.plan(self.now + 10 * MINUTE, happening);
        }
    }

    /// Runs one of the commands on the job's card at once.
    pub(super) fn follow_status(&mut self, job: usize, choice: usize) {
        let Some(host) = self.host_of_people() else {
            return;
        };
        self.on_key(job, "status", "");
        let card = self.log.commands.last().expect("a command").output.clone();

        // The line below a command says where to run it.
        let lines = Vec::from_iter(card.lines().chain([""]));
        let mut ways = Vec::new();
        for pair in lines.windows(2) {
            if let Some(begin) = COMMANDS.iter().find_map(|it| pair[0].find(it)) {
                let advice = format!("{} ({})", pair[0][begin..].trim(), pair[1].trim());
                ways.extend(self.way_to_follow(job, &advice));
            }
        }
        self.take_printed(host);
        if !ways.is_empty() {
            self.plan(self.now + 1, ways.swap_remove(choice % ways.len()));
        }
    }

    /// `advice` is a sentence, or a command with remarks in brackets.
    fn way_to_follow(&self, job: usize, advice: &str) -> Option<Happening> {
        let host = self.host_of_people()?;
        let (command, remarks) = advice.split_once(" (").unwrap_or((advice, ""));

        if let Some(command) = command.strip_prefix("cd /srv && ") {
            let by = if command.contains("--every") {
                Starter::Advice
            } else {
                Starter::OtherCommand
            };
            Some(Happening::Launch(Box::new(Launch {
                host,
                job,
                by,
                due: None,
                words: words(command),
                length: None,
            })))
        } else if command.starts_with("dblock rerun ") {
            let is_named = |host: &usize| remarks.contains(&format!(" on {}", host_name(*host)));
            let host = (0..self.hosts.len()).find(is_named).unwrap_or(host);
            Some(self.advised_rerun(host, command))
        } else if advice.contains("dblock resolve") {
            Some(Happening::Event(Event::Resolve { job }))
        } else if advice.contains("dblock force-release") {
            Some(Happening::Event(Event::ForceRelease { job }))
        } else {
            None
        }
    }

    /// The advice about a follower may be a rerun of each job of its chain, joined by `&&`.
    fn advised_rerun(&self, host: usize, commands: &str) -> Happening {
        let (command, next_commands) = match commands.split_once(" && ") {
            Some((first, others)) => (first, Some(others.to_owned())),
            None => (commands, None),
        };
        let words = words(command);
        let job = self.jobs.iter().position(|job| words.contains(&job.key));
        Happening::Rerun(Box::new(Rerun {
            is_advised: true,
            next_commands,
            ..Rerun::new(job.expect("a job"), host, command, true)
        }))
    }

    /// Runs `dblock rerun` up to the start of its line, which is then a process like any other.
    pub(super) fn begin_rerun(&mut self, mut rerun: Rerun) {
        let Rerun { host, job, .. } = rerun;
        if !self.is_up(host) {
            return;
        }

        let id = self.log.starts.len();
        self.enter(host, true);
        self.hosts[host].borrow_mut().answer = if rerun.agrees { "yes" } else { "no" };
        let begun = start_rerun(&words(&rerun.command));
        rerun.at = self.now;
        rerun.output = self.take_printed(host);

        let waiting = match begun {
            Ok(waiting) => waiting,
            Err(exit) => {
                rerun.status = exit.status();
                return self.log.reruns.push(rerun);
            }
        };
        rerun.start = Some(id);
        self.log.reruns.push(rerun);

        let script = waiting.script();
        let command = script.split(" >").next().expect("a command");
        self.waiting_reruns.insert(id, waiting);
        self.launch(Launch {
            host,
            job,
            by: Starter::Rerun,
            due: None,
            words: words(command),
            length: None,
        });
    }

    /// Lets the `dblock rerun` that has started a process give its result, if there is one.
    pub(super) fn finish_rerun(&mut self, id: usize, exit: Exit) {
        let Some(waiting) = self.waiting_reruns.remove(&id) else {
            return;
        };
        let host = self.log.starts[id].host;
        self.enter(host, true);
        let status = waiting.finish(exit).status();

        let output = self.take_printed(host);
        let mut reruns = self.log.reruns.iter_mut();
        let rerun = reruns.find(|it| it.start == Some(id)).expect("a rerun");
        rerun.status = status;
        rerun.output.extend(output);

        if let (Some(0), Some(commands)) = (status, rerun.next_commands.clone()) {
            self.plan(self.now + 10, self.advised_rerun(host, &commands));
        }
    }
}
