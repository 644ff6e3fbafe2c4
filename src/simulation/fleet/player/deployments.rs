//! A `dblock block -- COMMAND`, with the real steps of its pause. This takes the place of the loops in
//! `commands/block/pause/mod.rs`.

use std::cell::RefCell;
use std::rc::Rc;

use super::state::Runner;
use super::{Happening, Player};
use crate::commands::start::simulated::{Readiness, start_pause};
use crate::lock::{BLOCK_SLOT, Key, Owner};
use crate::simulation::fleet::log::{Block, Command, DeploymentRun, NEVER};
use crate::simulation::fleet::scenario::{Deployment, PowerOff, words};
use crate::store::simulated::{Connection, route_to};
use crate::system::simulated::{SimulatedHost, set_host_of_thread};

impl Player<'_> {
    pub(super) fn deploy(&mut self, spec: Deployment) {
        let host = Rc::new(RefCell::new(SimulatedHost {
            name: "runner".to_owned(),
            url: self.hosts[0].borrow().url.clone(),
            ..SimulatedHost::with_only_a_clock()
        }));
        self.enter_runner(&host);
        let Ok(pause) = start_pause(&words(&spec.line(&self.jobs))) else {
            return;
        };

        let id = self.log.deployments.len();
        self.log.deployments.push(DeploymentRun {
            spec,
            life: self.now..NEVER,
            command: None,
            has_died: false,
        });
        self.wake_runner(Box::new(Runner { id, host, pause }));
    }

    fn enter_runner(&self, host: &Rc<RefCell<SimulatedHost>>) {
        host.borrow_mut().now = self.now;
        set_host_of_thread(Some(host.clone()));
        route_to(Some(Connection::new(self.database.clone())));
    }

    pub(super) fn wake_runner(&mut self, mut runner: Box<Runner>) {
        self.enter_runner(&runner.host);
        let next = self.take_step(&mut runner);
        self.note_pause(runner.id, runner.pause.owner());

        let output = std::mem::take(&mut runner.host.borrow_mut().printed);
        if !output.is_empty() {
            self.log.commands.push(Command {
                at: self.now,
                job: None,
                name: "deployment".to_owned(),
                status: None,
                output: output.join("\n"),
            });
            self.wake_queues();
        }

        match next {
            Some(at) => self.plan(at, Happening::Runner(runner)),
            None => self.stir(),
        }
    }

    /// Returns when the runner wakes again, unless it has ended.
    fn take_step(&mut self, runner: &mut Runner) -> Option<i64> {
        let now = self.now;
        let run = &mut self.log.deployments[runner.id];
        let power_off = run.spec.power_off;
        let off_at = power_off.map_or(NEVER, |(after, _)| run.life.start + after);
        let command_end = |run: &DeploymentRun| run.command.as_ref().map_or(NEVER, |it| it.end);
        let after = |time: std::time::Duration| now + (time.as_millis() as i64).max(1);

        let next = if now >= off_at || now >= command_end(run) {
            None
        } else if run.command.is_some() {
            Some(runner.pause.keep_during_command().map_or(NEVER, after))
        } else {
            match runner.pause.prepare() {
                Ok(Readiness::Ready) => {
                    run.command = Some(now..off_at.min(now + run.spec.length));
                    Some(after(runner.pause.begin_command()))
                }
                Ok(Readiness::AskAgainIn(time)) => Some(after(time)),
                Ok(Readiness::GaveUp) | Err(_) => None,
            }
        };

        if next.is_none() {
            run.life.end = now;
            run.has_died = now >= off_at && matches!(power_off, Some((_, PowerOff::Crash)));
            if !run.has_died {
                runner.pause.end();
            }
        }
        next.map(|at| at.min(off_at).min(command_end(run)))
    }

    /// Copies the pause's blocks from the database to the log.
    fn note_pause(&mut self, id: usize, owner: &Owner) {
        let now = self.now;
        for job in 0..self.jobs.len() {
            let key = Key::from_store(self.jobs[job].key.clone());
            let expiry = {
                let database = self.database();
                let rows = database.tables.memory.keys.get(&key);
                let row = rows.and_then(|rows| rows.get(&BLOCK_SLOT));
                row.filter(|row| row.grant.owner == *owner)
                    .map_or(now, |row| row.expires_at.max(now))
            };

            let blocks = &mut self.log.blocks;
            match blocks
                .iter_mut()
                .find(|it| it.job == job && it.life.contains(&now))
            {
                Some(block) if block.deployment == Some(id) => block.life.end = expiry,
                replaced if expiry > now => {
                    if let Some(block) = replaced {
                        block.life.end = now;
                    }
                    blocks.push(Block {
                        job,
                        life: now..expiry,
                        is_announced: true,
                        deployment: Some(id),
                    });
                }
                _ => {}
            }
        }
    }
}
