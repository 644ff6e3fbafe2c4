//! The commands that a fleet's lines start, and the ways in which those differ: between two jobs,
//! between hosts, and from one start to the next.

use fastrand::Rng;
use jiff::civil::DateTime;

use super::host::Host;

/// How the commands of one fleet are written.
#[derive(Clone, Copy, Debug)]
pub(in crate::simulation::fleet) struct Style {
    pub install: Install,
    /// Whether all that tells two commands apart comes after the 255 characters that a store keeps.
    pub is_very_long: bool,
    pub by_job: ByJob,
    pub by_host: ByHost,
    pub by_start: ByStart,
}

/// Where the program is, which a deployment changes.
#[derive(Clone, Copy, Debug)]
pub(in crate::simulation::fleet) enum Install {
    Versioned,
    /// The path is longer than the 56 characters that the journal keeps of a command.
    DatedRelease,
    /// The line changes to the release's directory, so the command itself stays the same.
    WorkingDirectory,
}

/// What tells the jobs under one key apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::simulation::fleet) enum ByJob {
    Program,
    Word,
    Shard,
    Port,
    Address,
    Customer,
}

/// What differs between the hosts of one job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::simulation::fleet) enum ByHost {
    Nothing,
    ReplicaName,
    ReplicaAddress,
    InstallPath,
    /// One host gets the new release days before the others.
    Canary,
}

/// What the shell fills in at each start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::simulation::fleet) enum ByStart {
    Nothing,
    Date,
    Weekday,
    TimeAndHost,
}

/// One name for each of the most jobs that a story has under its key.
const JOB_NAMES: [&str; 10] = [
    "report", "backup", "export", "invoice", "cleanup", "reindex", "digest", "archive", "sync",
    "audit",
];

pub(in crate::simulation::fleet) fn pick<T: Copy>(options: &[T], random: &mut Rng) -> T {
    options[random.usize(..options.len())]
}

impl Style {
    /// Returns a style in which all hosts have the same line, and all jobs the same program.
    pub(in crate::simulation::fleet) fn random(random: &mut Rng) -> Self {
        let installs = [
            Install::Versioned,
            Install::DatedRelease,
            Install::WorkingDirectory,
        ];
        let by_job = [
            ByJob::Word,
            ByJob::Shard,
            ByJob::Port,
            ByJob::Address,
            ByJob::Customer,
        ];
        let by_start = [
            ByStart::Nothing,
            ByStart::Nothing,
            ByStart::Date,
            ByStart::Weekday,
            ByStart::TimeAndHost,
        ];
        Self {
            install: pick(&installs, random),
            is_very_long: random.u8(..6) == 0,
            by_job: pick(&by_job, random),
            by_host: ByHost::Nothing,
            by_start: pick(&by_start, random),
        }
    }

    /// Returns whether only the whole commands tell the jobs apart. The journal's id of a job
    /// leaves out long numbers and the end of a very long command.
    pub(in crate::simulation::fleet) fn jobs_look_alike(&self) -> bool {
        match self.by_job {
            ByJob::Program => false,
            ByJob::Word | ByJob::Shard => self.is_very_long,
            ByJob::Port | ByJob::Address | ByJob::Customer => true,
        }
    }

    /// Returns the command of a job on a host whose clock shows `now`.
    pub(in crate::simulation::fleet) fn command(
        &self,
        job: usize,
        host: &Host,
        is_deployed: bool,
        now: DateTime,
    ) -> String {
        let program = match self.by_job {
            ByJob::Program => JOB_NAMES[job],
            _ => "run",
        };
        let release = self.release_directory(host, is_deployed);
        let path = match self.install {
            Install::WorkingDirectory => format!("bin/{program}"),
            _ => format!("{release}/bin/{program}"),
        };
        let mut words = vec![path, "-h db1".to_owned()];
        if self.is_very_long {
            words.extend(JOB_NAMES.map(|name| format!("--ignore-table=shop.{name}_log")));
        }
        words.extend(self.job_argument(job));
        words.extend(self.host_argument(host));
        words.extend(self.start_argument(host, now));
        words.join(" ")
    }

    fn release_directory(&self, host: &Host, is_deployed: bool) -> String {
        let is_elsewhere = self.by_host == ByHost::InstallPath && host.number % 2 == 1;
        let root = if is_elsewhere { "/srv" } else { "/opt" };
        let release = match (self.install, is_deployed) {
            (Install::Versioned, false) => "v1",
            (Install::Versioned, true) => "v2",
            (_, false) => "northern-europe/accounting/releases/20270214093011-4be1f0c",
            (_, true) => "northern-europe/accounting/releases/20270301164502-d97a3ee",
        };
        format!("{root}/{release}")
    }

    fn job_argument(&self, job: usize) -> Option<String> {
        match self.by_job {
            ByJob::Program => None,
            ByJob::Word => Some(JOB_NAMES[job].to_owned()),
            ByJob::Shard => Some(format!("--shard {job}")),
            ByJob::Port => Some(format!("--port {}", 5432 + job)),
            ByJob::Address => Some(format!("--server 10.0.0.{}", 11 + job)),
            ByJob::Customer => Some(format!("--customer {}", 1001 + job)),
        }
    }

    fn host_argument(&self, host: &Host) -> Option<String> {
        let replica = match self.by_host {
            ByHost::ReplicaName => ["db-east", "db-west", "db-south"][host.number % 3].to_owned(),
            ByHost::ReplicaAddress => format!("10.1.{}.20", host.number),
            ByHost::Nothing | ByHost::InstallPath | ByHost::Canary => return None,
        };
        Some(format!("--replica {replica}"))
    }

    fn start_argument(&self, host: &Host, now: DateTime) -> Option<String> {
        match self.by_start {
            ByStart::Nothing => None,
            ByStart::Date => Some(format!("--day {}", now.date())),
            ByStart::Weekday => Some(format!("--to /backup/{:?}", now.weekday())),
            ByStart::TimeAndHost => {
                let time = now.strftime("%Y%m%d-%H%M%S");
                Some(format!("--at {time} --from {}", host.name))
            }
        }
    }
}
