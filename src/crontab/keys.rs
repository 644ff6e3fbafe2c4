//! Gives the lines of one job the same key, and different jobs different ones.

use std::collections::{HashMap, HashSet};

use super::locked::{Locked, named_key, named_keys};
use super::naming;
use super::shell::Token;
use super::table::{Job, Table};

/// The keys of a crontab's jobs.
#[derive(Default)]
pub(super) struct Keys {
    by_job: HashMap<String, String>,
    taken: HashSet<String>,
}

impl Keys {
    pub(super) fn of(table: &Table<'_>) -> Self {
        let (mut keys, named) = (Self::default(), named_keys(table));
        for job in &table.jobs {
            if let Some(locked) = Locked::of(job).filter(|locked| locked.is_converted(job, &named))
                && let Some(key) = locked.value("key")
            {
                let command = &job.command[locked.command[0].span.start..];
                keys.by_job.insert(situation(job, command), key.to_owned());
                keys.taken.insert(key.to_owned());
            }
        }
        keys
    }

    pub(super) fn key_for(
        &mut self,
        job: &Job<'_>,
        tokens: &[Token],
        command: &str,
        prefix: &str,
    ) -> String {
        let situation = situation(job, command);
        if let Some(key) = self.by_job.get(&situation) {
            return key.clone();
        }
        let words = Vec::from_iter(tokens.iter().map(|token| job.written(token)));
        let mut identity = [job.user.unwrap_or_default(), &words.join(" "), job.input()].join("\n");
        let key = loop {
            let key = prefix.to_owned() + &naming::generate(tokens, &identity);
            if !self.taken.contains(&key) {
                break key;
            }
            // The same command with other variables, or a collision.
            identity.push('\n');
        };
        // Further lines of the job get the key that a comment names, too.
        let key = named_key(job).unwrap_or(key);
        self.by_job.insert(situation, key.clone());
        self.taken.insert(key.clone());
        key
    }
}

/// Returns all that decides what a line does. Lines that agree in it are one job.
fn situation(job: &Job<'_>, command: &str) -> String {
    let mut variables = (*job.variables).clone();
    variables.retain(|name, _| !name.starts_with("MAIL"));
    format!("{:?}", (job.user, command, job.input(), variables))
}
