//! What goes wrong with fleets, and the words that name each cause.

/// The words of the alarm for two jobs, which needs proof.
pub(in crate::simulation::fleet) const TWO_JOBS: &str = "two different jobs use this key";
/// The words of the one line that voices a suspicion of two jobs.
pub(in crate::simulation::fleet) const SUSPICION: &str = "may be two jobs";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::simulation::fleet) enum Mistake {
    FieldsMoreOften,
    FieldsLessOften,
    SchedulerInAnotherZone,
    KubernetesDays,
    BusyBoxDays,
    AlwaysLate,
    /// Up to nine copies of the line have other commands and the same key, on one host or on all.
    CopiedLine,
    /// Another host starts the same program with other arguments, which can only be suspected.
    StagingSharesTheKey,
    /// Another host starts another program.
    OtherProgramSharesTheKey,
    /// The line for Monday to Saturday stops for a while, and the one for Sunday goes on.
    WeekdayLineStops,
    OwnMinutes,
    OwnZones,
    WrongClock,
    HostsAreOff,
    StoreIsAway,
}

pub(in crate::simulation::fleet) const MISTAKES: [Mistake; 15] = [
    Mistake::FieldsMoreOften,
    Mistake::FieldsLessOften,
    Mistake::SchedulerInAnotherZone,
    Mistake::KubernetesDays,
    Mistake::BusyBoxDays,
    Mistake::AlwaysLate,
    Mistake::CopiedLine,
    Mistake::StagingSharesTheKey,
    Mistake::OtherProgramSharesTheKey,
    Mistake::WeekdayLineStops,
    Mistake::OwnMinutes,
    Mistake::OwnZones,
    Mistake::WrongClock,
    Mistake::HostsAreOff,
    Mistake::StoreIsAway,
];

impl Mistake {
    /// Returns words of which the right diagnosis has one.
    pub(in crate::simulation::fleet) fn words(self) -> &'static [&'static str] {
        match self {
            Self::CopiedLine | Self::StagingSharesTheKey | Self::OtherProgramSharesTheKey => {
                &[TWO_JOBS]
            }
            Self::OwnMinutes | Self::OwnZones => &["the hosts disagree"],
            // The second host, as each naming has it in the journal.
            Self::WrongClock => &[
                "the clock on host-1 is",
                "the clock on db2 is",
                "the clock on accounting-production-wo… is",
                "the clock on debian is",
            ],
            Self::HostsAreOff | Self::StoreIsAway | Self::WeekdayLineStops => {
                &["NOT TRIED", "MISSED"]
            }
            _ => &["start times do not match --every"],
        }
    }
}
