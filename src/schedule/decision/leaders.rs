//! The jobs that `--after` leads to, as a command has read them. `after.rs` has the rule.

use std::collections::{BTreeMap, HashSet};

use crate::lock::{Holder, Key};
use crate::records::Job;

/// The jobs that some followers come after, directly or through others.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Leaders(BTreeMap<Key, Leader>);

#[derive(Clone, Debug, Hash)]
pub(super) struct Leader {
    pub job: Job,
    /// Its leases and its block, if they have been read.
    pub rows: Vec<Holder>,
}

impl Leaders {
    /// Reads the jobs with these keys, and all those that they follow. Their rows have yet to be [added](Self::add_rows).
    pub(crate) fn read<E>(
        keys: impl IntoIterator<Item = Key>,
        mut read_job: impl FnMut(&Key) -> Result<Option<Job>, E>,
    ) -> Result<Self, E> {
        let mut leaders = Self::default();
        let mut unread = Vec::from_iter(keys);
        let mut seen = HashSet::new();
        while let Some(key) = unread.pop() {
            if seen.insert(key.clone())
                && let Some(job) = read_job(&key)?
            {
                unread.extend_from_slice(&job.options.after);
                let rows = Vec::new();
                leaders.0.insert(key, Leader { job, rows });
            }
        }
        Ok(leaders)
    }

    pub(super) fn get(&self, key: &Key) -> Option<&Leader> {
        self.0.get(key)
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &Key> {
        self.0.keys()
    }

    pub(crate) fn add_rows(&mut self, key: &Key, rows: Vec<Holder>) {
        if let Some(leader) = self.0.get_mut(key) {
            leader.job.note_holders(&rows);
            leader.rows = rows;
        }
    }

    /// Takes over what a reader has since learnt about a job's run in progress, if that job is a leader.
    pub(crate) fn update_progress(&mut self, job: &Job) {
        if let Some(leader) = self.0.get_mut(&job.key) {
            leader.job.progress.clone_from(&job.progress);
        }
    }

    pub(crate) fn replace_with(&mut self, newer: Self) {
        self.0.extend(newer.0);
    }

    /// Returns the jobs with these keys and all that they follow, each after its own leaders.
    pub(crate) fn chain(&self, keys: &[Key]) -> Vec<&Job> {
        let after = |key: &Key| self.0.get(key).map(|it| &it.job.options.after[..]);
        let chain = chain_of_keys(keys, |key| after(key).unwrap_or_default());
        chain
            .into_iter()
            .filter_map(|key| Some(&self.0.get(key)?.job))
            .collect()
    }
}

/// Returns these keys and all that they come `after`, each once, and each after its own leaders.
pub(crate) fn chain_of_keys<'a>(
    keys: &'a [Key],
    after: impl Fn(&Key) -> &'a [Key],
) -> Vec<&'a Key> {
    let mut chain = Vec::new();
    let mut seen = HashSet::new();
    // The flag says that the key's leaders are in the chain by now.
    let mut stack: Vec<_> = keys.iter().rev().map(|key| (key, false)).collect();
    while let Some((key, is_next)) = stack.pop() {
        if is_next {
            chain.push(key);
        } else if seen.insert(key) {
            stack.push((key, true));
            stack.extend(after(key).iter().rev().map(|leader| (leader, false)));
        }
    }
    chain
}
