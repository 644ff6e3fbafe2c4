//! Where a key's last starts came from. The journal shortens commands and host names, which is
//! good enough to show them but proves nothing, so this record has digests of the whole ones.

use serde::{Deserialize, Serialize};

use super::codec::{self, ROW_CHARS, is_default};
use super::job_identity::JobIdentity;
use crate::lock::rules::Rows;
use crate::lock::{Now, ORIGINS_SLOT};
use crate::system::moment::HostTime;

/// The most entries in [`Suspicion::told_to`].
pub(crate) const RECEIVERS_MAX: usize = 8;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Origins {
    /// The origin of the last run. It has no time, so it changes only with the host or the command.
    #[serde(skip_serializing_if = "is_default")]
    pub runner: Option<Runner>,
    /// The line and the machine of the last run under another line.
    #[serde(skip_serializing_if = "is_default")]
    pub other_line: Option<(u32, u32)>,
    #[serde(skip_serializing_if = "is_default")]
    pub watched: Option<WatchedStart>,
    #[serde(skip_serializing_if = "is_default")]
    pub clash: Option<Clash>,
    #[serde(skip_serializing_if = "is_default")]
    pub variants: Option<Variants>,
    #[serde(skip_serializing_if = "is_default")]
    pub suspicion: Option<Suspicion>,
    /// The last start that has reported that no try was left.
    #[serde(skip_serializing_if = "is_default")]
    pub out_of_tries: Option<HostTime>,
}

/// The digests of one start. Those of the command include the schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Origin {
    pub machine: u32,
    pub command: u32,
    /// The command without the name of its own host.
    pub anonymous: u32,
    /// The program without its directory.
    pub program: u32,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Runner {
    #[serde(flatten)]
    pub origin: Origin,
    /// A checksum of the run's job in the journal. If that is another, an earlier version has run
    /// the job since.
    pub job: u32,
    /// A checksum of the crontab fields.
    pub line: u32,
}

/// A start on a machine that has lately had another command than the one that ran.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct WatchedStart {
    pub machine: u32,
    pub command: u32,
    pub due: HostTime,
    pub started: HostTime,
    /// The other command, if the machine has started one for this due time.
    pub other: Option<JobIdentity>,
}

/// The last due time for which one machine has started two commands together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Clash {
    pub due: HostTime,
    /// Whether that has also happened at the due time before.
    pub repeated: bool,
}

/// Two forms of one program's command that different hosts have started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Variants {
    /// The first due time that had both.
    pub first: HostTime,
    pub forms: [Variant; 2],
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Variant {
    /// See [`JobIdentity::id`] and [`Origin::anonymous`].
    pub id: u32,
    pub anonymous: Option<u32>,
    /// The last due time for which it was started.
    pub last: HostTime,
}

/// Variants that have outlasted a deployment, and so may be two jobs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Suspicion {
    pub jobs: [JobIdentity; 2],
    /// The last due time that had both.
    pub last: HostTime,
    /// The start that has printed it, if one has.
    pub printed: Option<HostTime>,
    /// Checksums of the receivers that `dblock alert` has told. Their ledgers cannot hold this,
    /// because version 0.2.1 would remove it.
    #[serde(skip_serializing_if = "is_default")]
    pub told_to: Vec<u32>,
}

impl Origins {
    pub(crate) fn read(rows: &Rows) -> Self {
        codec::read_beside_schedule(rows, ORIGINS_SLOT)
    }

    /// Writes as much as fits into a row, unless that is stored already.
    pub(crate) fn write(mut self, rows: &mut Rows, now: Now) {
        let is_too_long = |record: &Self| codec::encode(record).chars().count() > ROW_CHARS;
        if is_too_long(&self) {
            self.watched = None;
        }
        if is_too_long(&self)
            && let Some(suspicion) = &mut self.suspicion
        {
            for job in &mut suspicion.jobs {
                job.command = "…".to_owned();
                job.schema = None;
            }
        }
        codec::write_beside_schedule(rows, ORIGINS_SLOT, &self, now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::Key;
    use crate::records::ScheduleRow;

    #[test]
    fn the_largest_record_keeps_who_has_been_told() {
        let job = || JobIdentity {
            id: u32::MAX,
            command: "\"".repeat(57),
            host: "h".repeat(25),
            schema: Some("s".repeat(25)),
        };
        let time = HostTime::from_unix_millis(1_800_000_000_000);
        let most = u32::MAX;
        let variant = Variant {
            id: most,
            anonymous: Some(most),
            last: time,
        };
        let origin = Origin {
            machine: most,
            command: most,
            anonymous: most,
            program: most,
        };
        let largest = Origins {
            runner: Some(Runner {
                origin,
                job: most,
                line: most,
            }),
            other_line: Some((most, most)),
            watched: Some(WatchedStart {
                other: Some(job()),
                ..WatchedStart::default()
            }),
            clash: Some(Clash {
                due: time,
                repeated: false,
            }),
            variants: Some(Variants {
                first: time,
                forms: [variant; 2],
            }),
            suspicion: Some(Suspicion {
                jobs: [job(), job()],
                last: time,
                printed: Some(time),
                told_to: vec![most; RECEIVERS_MAX],
            }),
            out_of_tries: Some(time),
        };
        let mut rows = Rows::new();
        ScheduleRow::before_any_run(&Key::from_store("k".into()), Now::default()).write(&mut rows);
        largest.write(&mut rows, Now::default());
        let suspicion = Origins::read(&rows).suspicion.expect("a suspicion");
        assert_eq!(suspicion.told_to.len(), RECEIVERS_MAX);
    }
}
