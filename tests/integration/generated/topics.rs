//! The sections of the longest man pages that have pages of their own in the reference.

pub(super) struct Topic {
    /// The man page that has these sections.
    pub man_page: &'static str,
    pub file: &'static str,
    pub title: &'static str,
    pub sections: &'static [&'static str],
}

pub(super) const TOPICS: [Topic; 5] = [
    Topic {
        man_page: "dblock-run",
        file: "run-schedules.md",
        title: "Schedules and the order of hosts",
        sections: &[
            "SCHEDULED JOBS",
            "PREFERRED HOSTS",
            "SEVERAL ENTRIES FOR ONE KEY",
            "TWO JOBS UNDER ONE KEY",
        ],
    },
    Topic {
        man_page: "dblock-run",
        file: "run-scripts.md",
        title: "Shell scripts",
        sections: &["FAILED STEPS IN A SCRIPT"],
    },
    Topic {
        man_page: "dblock-run",
        file: "run-processes.md",
        title: "Processes, signals and output",
        sections: &[
            "TIMELINE OF A RUN",
            "PROCESSES",
            "WORK DONE BY A DAEMON",
            "OUTPUT OF THE JOB",
            "NESTED RUNS",
            "SIGNALS",
            "JOB CONTROL",
        ],
    },
    Topic {
        man_page: "dblock-crontab",
        file: "crontab-conversion.md",
        title: "How crontab entries are converted",
        sections: &[
            "CONVERSION",
            "DOUBTFUL ENTRIES",
            "HOST CHECKS",
            "DATE TESTS",
        ],
    },
    Topic {
        man_page: "dblock",
        file: "connections.md",
        title: "URLs and connection settings",
        sections: &[
            "WHERE THE LOCK LIVES",
            "SHARING A LOCK FILE",
            "LOGIN",
            "SOCKETS OF MYSQL",
            "CERTIFICATES",
            "OPTION FILES",
            "POSTGRESQL",
        ],
    },
];

pub(super) fn topics_of(man_page: &str) -> impl Iterator<Item = &'static Topic> {
    TOPICS.iter().filter(move |it| it.man_page == man_page)
}
