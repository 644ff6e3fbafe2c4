//! What keys are expected to do.

use crate::lock::{Key, Now, Row};
use crate::records::{Job, Service};

/// The schedules and the services of some keys, each sorted by key. They are read together, because
/// a key-value store has to list all of its keys for either.
#[derive(Debug, Default)]
pub struct Declarations {
    pub(crate) schedules: Vec<Job>,
    pub(crate) services: Vec<Service>,
}

impl Declarations {
    pub(crate) fn keys(&self) -> impl Iterator<Item = &Key> {
        let scheduled = self.schedules.iter().map(|state| &state.key);
        scheduled.chain(self.services.iter().map(|service| &service.key))
    }

    /// Finds the declarations among the rows of several keys, which are sorted by key.
    pub(in crate::store) fn from_rows(rows: impl IntoIterator<Item = (Row, Now)>) -> Self {
        let mut services = Vec::new();
        let rows = rows
            .into_iter()
            .inspect(|(row, now)| services.extend(Service::read(row, *now)));
        let schedules = Job::from_rows_of_keys(rows);

        Self {
            schedules,
            services,
        }
    }
}
