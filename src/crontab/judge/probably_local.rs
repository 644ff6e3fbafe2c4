//! Commands that seem to look after their own host, so that every host would have to run them.
//!
//! This goes by names, which can mislead. So it leads only to a question or a warning.

use super::certainly_local::{
    does_no_work, is_host_local_step, is_reload, is_within, only_forwards_output,
};
use crate::script::steps::{ShellStep, is_among};

/// Words that show a job to be the application's, whatever else its name has.
const BUSINESS_WORDS: &str = "billing charge export import invoice invoices notify send sendmail";

/// Programs that only handle files. A crontab line does not show whether the hosts share the files.
const FILE_TOOLS: &str = "chgrp chmod chown find mkdir mv rm rmdir touch truncate xargs";

/// Where a system and the usual control panels keep the programs that look after it.
const SYSTEM_DIRECTORIES: &str = "/sbin /usr/sbin /usr/libexec /usr/local/cpanel /usr/local/directadmin \
    /usr/local/hestia /usr/local/ispconfig /usr/local/psa /usr/local/vesta";

/// What a host has to look after, and how to recognise the commands for it.
struct UpkeepSubject {
    name: &'static str,
    programs: &'static str,
    /// Words in the name of a script or a task.
    words: &'static str,
}

const SUBJECTS: [UpkeepSubject; 11] = [
    UpkeepSubject {
        name: "logs",
        programs: "awstats.pl goaccess journalctl logcheck logwatch newsyslog pflogsumm savelog \
                   webalizer",
        words: "log logs logrotate logfile logfiles syslog",
    },
    UpkeepSubject {
        name: "temporary files",
        programs: "sessionclean systemd-tmpfiles tmpreaper tmpwatch",
        words: "cache sessions temp tmp tmpfiles",
    },
    UpkeepSubject {
        name: "certificates",
        programs: "openssl",
        words: "acme cert certbot certs dehydrated getssl lego letsencrypt ssl tls",
    },
    UpkeepSubject {
        name: "packages",
        programs: "apk apt apt-get aptitude dnf emerge freshclam geoipupdate pacman sa-update snap \
                   unattended-upgrade unattended-upgrades yum zypper",
        words: "apt clamav updates upgrade yum",
    },
    UpkeepSubject {
        name: "clock",
        programs: "adjkerntz chronyc hwclock ntpd ntpdate ntpdate-debian rdate sntp timedatectl",
        words: "ntp",
    },
    UpkeepSubject {
        name: "disks",
        programs: "btrfs df du fstrim mdadm mount smartctl snapraid swapoff sync updatedb zfs \
                   zfs-auto-snapshot zpool",
        words: "df disk disks diskspace raid storage swap",
    },
    UpkeepSubject {
        name: "services",
        programs: "apache2ctl apachectl invoke-rc.d kill killall monit nginx pihole pkill pm2 poweroff \
                   rc-service service shutdown supervisorctl systemctl",
        words: "alive daemon keepalive reboot reload restart running service services supervisord \
                watchdog",
    },
    UpkeepSubject {
        name: "health",
        programs: "free iostat top uptime vmstat",
        words: "cpu health healthcheck heartbeat mem memory monitor monitoring zombies",
    },
    UpkeepSubject {
        name: "containers and images",
        programs: "crictl docker-gc",
        words: "",
    },
    UpkeepSubject {
        name: "configuration",
        programs: "aide ansible-pull cf-agent chef-client chef-solo chkrootkit clamscan etckeeper \
                   ipset iptables lynis puppet rkhunter salt-call ufw",
        words: "bruteforce config configs fail2ban firewall git motd permissions perms",
    },
    UpkeepSubject {
        name: "own cron jobs",
        programs: "anacron atrun periodic run-parts",
        words: "",
    },
];

/// A part of its host that a command seems to look after.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::crontab) struct Upkeep {
    pub subject: &'static str,
    /// Whether only a word in a name suggests it, such as the `logs` in `migrate_admin_logs`.
    /// Otherwise dblock knows the program or its directory.
    pub is_only_a_word: bool,
}

impl Upkeep {
    pub(super) fn known(subject: &'static str) -> Self {
        Self {
            subject,
            is_only_a_word: false,
        }
    }
}

/// Returns the part of its host that a command seems to look after, by the best evidence.
pub(super) fn find_upkeep(steps: &[ShellStep]) -> Option<Upkeep> {
    let work: Vec<_> = steps.iter().filter(|step| is_work(step)).collect();
    let of_steps = work
        .iter()
        .filter_map(|step| upkeep_by_step(step))
        .min_by_key(|upkeep| upkeep.is_only_a_word);

    // `: >file` empties a file.
    let empties_a_file = matches!(steps, [only] if only.program() == ":");
    let only_has_file_tools =
        !work.is_empty() && work.iter().all(|step| step.is_one_of(FILE_TOOLS));
    if empties_a_file || only_has_file_tools {
        Some(Upkeep::known(of_steps.map_or("files", |it| it.subject)))
    } else {
        of_steps
    }
}

fn is_work(step: &ShellStep) -> bool {
    !does_no_work(step) && !only_forwards_output(step) && !step.is_one_of(". source")
}

fn upkeep_by_step(step: &ShellStep) -> Option<Upkeep> {
    let has_verb = |verbs| step.operands().take(2).any(|word| is_among(verbs, word));
    if step.script().starts_with("/etc/init.d/") {
        return Some(Upkeep::known("services"));
    }
    if step.is_one_of("docker docker-compose podman")
        && has_verb("prune pull restart rm rmi stop up")
    {
        return Some(Upkeep::known("containers and images"));
    }
    if step.is_one_of("git") && step.operands().any(|word| is_among("fetch pull", word)) {
        return Some(Upkeep::known("copy of a repository"));
    }

    let script = step.script().rsplit('/').next().unwrap_or_default();
    let words = descriptive_words(step, script);
    let has_word_of = |list: &str| words.iter().any(|word| is_among(list, word));
    if has_word_of(BUSINESS_WORDS) && !step.is_one_of("service systemctl") {
        return None;
    }

    let is_program_of =
        |subject: &UpkeepSubject| step.is_system_program() && is_among(subject.programs, script);
    let is_system_tool = SYSTEM_DIRECTORIES
        .split_whitespace()
        .any(|directory| is_within(step.script(), directory));
    let is_known = is_system_tool || is_host_local_step(step) || SUBJECTS.iter().any(is_program_of);

    let named = SUBJECTS
        .iter()
        .find(|subject| is_program_of(subject) || has_word_of(subject.words));
    let subject = match named {
        Some(subject) => subject.name,
        None if is_host_local_step(step) && step.program() == "find" => "files",
        None if is_known => "system",
        None => return None,
    };
    Some(Upkeep {
        subject,
        is_only_a_word: !is_known,
    })
}

/// Returns the words that say what a step does: those in the names of its script and its tasks,
/// and in its URLs on this host.
fn descriptive_words(step: &ShellStep, script: &str) -> Vec<String> {
    // A path or a URL among the arguments is what the job works on, and not what it is called. And
    // options such as `--log debug` say how it works.
    let tasks = step
        .arguments()
        .take_while(|word| !word.starts_with('-'))
        .filter(|word| !word.contains(['/', '.', ' ', '=']));
    let own_urls = step.operands().filter_map(path_on_own_host);

    tasks
        .chain(own_urls)
        .chain([script])
        .flat_map(split_into_words)
        .collect()
}

/// Returns the part of its host that a line of a script looks after. Scripts do all kinds of things
/// on the side, so only the plainest cases count.
pub(super) fn host_part_maintained_in_script(steps: &[ShellStep]) -> Option<&'static str> {
    steps
        .iter()
        .filter(|step| is_plainly_upkeep(step))
        .find_map(|step| Some(upkeep_by_step(step)?.subject))
}

fn is_plainly_upkeep(step: &ShellStep) -> bool {
    match step.program() {
        "find" => false,
        "apt" | "apt-get" | "dnf" | "fstrim" | "journalctl" | "ntpdate" | "yum" => true,
        _ => is_host_local_step(step) || is_reload(step),
    }
}

fn path_on_own_host(url: &str) -> Option<&str> {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let (host, path) = rest.split_once('/')?;
    let name = host.split(':').next()?;
    ["localhost", "127.0.0.1"].contains(&name).then_some(path)
}

/// Splits a name such as `check_disk.sh` or `cpuTemp` into words in lower case.
fn split_into_words(name: &str) -> Vec<String> {
    let mut spaced = String::new();
    for c in name.chars() {
        if c.is_uppercase() && spaced.ends_with(char::is_lowercase) {
            spaced.push(' ');
        }
        if c.is_alphanumeric() {
            spaced.push(c);
        } else {
            spaced.push(' ');
        }
    }
    spaced.split_whitespace().map(str::to_lowercase).collect()
}
