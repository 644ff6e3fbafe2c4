//! The machines of a fleet, and the names that people give them.

#[derive(Clone, Debug)]
pub(in crate::simulation::fleet) struct Host {
    /// Its place in the fleet, from 0.
    pub number: usize,
    pub name: String,
    /// What tells it from any other machine, even from one with the same name.
    pub machine: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::simulation::fleet) enum Naming {
    Numbered,
    /// `db1` is also a word of every command.
    DatabaseServers,
    /// The names differ only after the 24 characters that the journal keeps.
    Long,
    /// The machines were made from one image, and have kept its name.
    Cloned,
}

impl Naming {
    pub(in crate::simulation::fleet) const ALL: [Self; 4] = [
        Self::Numbered,
        Self::DatabaseServers,
        Self::Long,
        Self::Cloned,
    ];

    pub(in crate::simulation::fleet) fn host(self, number: usize) -> Host {
        let name = match self {
            Self::Numbered => format!("host-{number}"),
            Self::DatabaseServers => format!("db{}", number + 1),
            Self::Long => format!("accounting-production-worker-{number}.eu.example.com"),
            Self::Cloned => "debian".to_owned(),
        };
        Host {
            number,
            name,
            machine: format!("machine-{number}"),
        }
    }
}
