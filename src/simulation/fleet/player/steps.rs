//! Notes what is done to the fleet, so that real hosts can replay it.

use super::Player;
use crate::simulation::fleet::scenario::{Event, PowerOff};
use crate::simulation::fleet::script::{Call, Fault, Step};

impl Player<'_> {
    pub(super) fn note(&mut self, step: Step) {
        self.log.steps.push((self.now, step));
    }

    pub(super) fn note_call(&mut self, host: usize, has_terminal: bool, words: &[String]) {
        let crontab = match words {
            [.., option, path] if option == "--declare" => {
                Some(std::fs::read_to_string(path).expect("a crontab"))
            }
            _ => None,
        };
        // Only `dblock rerun` reads its report, and a replay starts the line without it.
        let words = words.iter().filter(|word| !word.starts_with("--report="));
        self.note(Step::Call(Call {
            host,
            has_terminal,
            words: words.cloned().collect(),
            crontab,
        }));
    }

    /// The other events show in calls, in the behaviours of jobs, or in [`Self::note_power_off`].
    pub(super) fn note_event(&mut self, event: &Event) {
        match *event {
            Event::StoreUnreachable { length } => self.note_fault(Fault::StoreUnreachable, length),
            Event::StoreReadOnly { length } => self.note_fault(Fault::StoreReadOnly, length),
            Event::RecipientFails { length } => self.note_fault(Fault::RecipientFails, length),
            Event::CannotBeExecuted { job, length } => {
                self.note_fault(Fault::NoProgram(self.jobs[job].key.clone()), length)
            }
            Event::WrongClock { host, by } => self.note(Step::WrongClock { host, by }),
            Event::NewZone { ref zone } => self.note(Step::Zone(zone.clone())),
            Event::Restore { has_new_url, .. } => self.note(Step::Restore { has_new_url }),
            _ => {}
        }
    }

    pub(super) fn note_power_off(&mut self, hosts: &[usize], how: PowerOff, loses_files: bool) {
        for &host in hosts {
            self.note(match how {
                PowerOff::Shutdown => Step::Shutdown { host },
                PowerOff::Crash => Step::Crash { host },
            });
            if loses_files {
                self.note(Step::LoseFiles { host });
            }
        }
    }

    fn note_fault(&mut self, fault: Fault, length: i64) {
        self.note(Step::Begin(fault.clone()));
        self.log.steps.push((self.now + length, Step::End(fault)));
    }
}
