//! The variables that are in force at a line of a crontab.
//!
//! All lines share one record of the assignments, so that memory grows only with their number.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::rc::Rc;

/// The variable with the preferred hosts.
pub(in crate::crontab) const PREFER: &str = "DBLOCK_PREFER";

/// All assignments of a crontab.
#[derive(Debug, Default)]
pub(super) struct Assignments<'a> {
    /// The lines that set each name, in order, and their values.
    by_name: BTreeMap<&'a str, Vec<(usize, &'a str)>>,
    /// The digest after each assignment, by line. It is the sum of the hashes of all variables, so
    /// the order in which they were set makes no difference.
    digests: Vec<(usize, u64)>,
}

impl<'a> Assignments<'a> {
    /// Records an assignment. Call it in the order of the lines.
    pub(super) fn add(&mut self, line: usize, name: &'a str, value: &'a str) {
        let values = self.by_name.entry(name).or_default();
        // Where the mail goes does not change what a job does.
        if !name.starts_with("MAIL") {
            let replaced = values.last().map_or(0, |(_, old)| hash(name, old));
            let before = self.digests.last().map_or(0, |(_, digest)| *digest);
            let digest = before
                .wrapping_sub(replaced)
                .wrapping_add(hash(name, value));
            self.digests.push((line, digest));
        }
        values.push((line, value));
    }
}

fn hash(name: &str, value: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    (name, value).hash(&mut hasher);
    hasher.finish()
}

/// The variables of one line.
#[derive(Clone, Debug)]
pub(in crate::crontab) struct Variables<'a> {
    assignments: Rc<Assignments<'a>>,
    line: usize,
}

impl<'a> Variables<'a> {
    pub(super) fn at(line: usize, assignments: &Rc<Assignments<'a>>) -> Self {
        Self {
            assignments: Rc::clone(assignments),
            line,
        }
    }

    pub(in crate::crontab) fn get(&self, name: &str) -> Option<&'a str> {
        self.value_in_force(self.assignments.by_name.get(name)?)
    }

    /// Returns each line of the whole crontab that sets a variable, and its value there.
    pub(in crate::crontab) fn all_values(&self, name: &str) -> &[(usize, &'a str)] {
        self.assignments
            .by_name
            .get(name)
            .map_or(&[], Vec::as_slice)
    }

    /// Returns the variables whose names begin with `prefix`.
    pub(super) fn starting_with(&self, prefix: &'static str) -> Vec<(&'a str, &'a str)> {
        self.assignments
            .by_name
            .range(prefix..)
            .take_while(|(name, _)| name.starts_with(prefix))
            .filter_map(|(name, values)| Some((*name, self.value_in_force(values)?)))
            .collect()
    }

    /// Returns a number that is equal for lines with equal variables, other than those for mail.
    /// It is valid only within this process.
    pub(in crate::crontab) fn digest(&self) -> u64 {
        self.value_in_force(&self.assignments.digests).unwrap_or(0)
    }

    fn value_in_force<T: Copy>(&self, by_line: &[(usize, T)]) -> Option<T> {
        let above = by_line.partition_point(|(line, _)| *line < self.line);
        by_line[..above].last().map(|(_, value)| *value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_line_has_the_last_values_above_it() {
        let mut assignments = Assignments::default();
        for (line, name, value) in [
            (1, "A", "1"),
            (3, "A", "2"),
            (5, "A", "1"),
            (6, "MAILTO", "ops"),
        ] {
            assignments.add(line, name, value);
        }
        let assignments = Rc::new(assignments);
        let [second, fourth, last] = [2, 4, 7].map(|line| Variables::at(line, &assignments));
        assert_eq!([second.get("A"), fourth.get("A")], [Some("1"), Some("2")]);
        assert_eq!(fourth.starting_with("MAIL"), []);
        assert_eq!(last.starting_with(""), [("A", "1"), ("MAILTO", "ops")]);
        assert_eq!(second.digest(), last.digest());
        assert_ne!(second.digest(), fourth.digest());
    }
}
