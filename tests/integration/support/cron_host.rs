//! A throwaway Debian host with a real cron, Ansible, Puppet and whenever. Needs root.
//!
//! It has its own name and processes, and a private copy of this machine's files. It shares the
//! tests' network namespace with their servers. `tests/isolate` gives that nothing but loopback.

use std::env;
use std::path::Path;

use nix::unistd::geteuid;

use super::dblock::{Dblock, PROGRAM};
use super::running::Running;

/// Where `tests/servers` has unpacked cron and the deployment tools.
const TOOLS: &str = "DBLOCK_TEST_DEPLOYMENT_TOOLS";
/// Where it has unpacked only cron and BusyBox, which is a much smaller download.
const CRON_TOOLS: &str = "DBLOCK_TEST_CRON_TOOLS";

/// Makes the host, prints a line, and waits. It stops at the first error, so that nothing is
/// written unless the overlays are in place.
const BOOT: &str = r#"
set -e
name=$1 tools=$2 dblock=$3 shared=$4
hostname "$name"
mount -t tmpfs none /run
for folder in etc usr var; do
    mkdir -p /run/layers/$folder /run/layers/$folder.work
    mount -t overlay none /$folder \
        -o "lowerdir=$tools/$folder:/$folder,upperdir=/run/layers/$folder,workdir=/run/layers/$folder.work"
done
install "$dblock" /usr/bin/dblock
mkdir /run/shared
mount --bind "$shared" /run/shared

# Nothing of this machine's own jobs and settings may take effect.
for folder in /etc/cron.d /etc/dblock /etc/mysql /var/spool/cron /home /opt /root /srv; do
    mkdir -p $folder
    mount -t tmpfs -o mode=755 none $folder
done
mount -t tmpfs none /tmp
# faketime names its semaphore after its pid, which another host may have too.
mount -t tmpfs none /dev/shm
: >/etc/crontab
echo "127.0.0.1 localhost $name" >/etc/hosts

# On a virtual machine, Facter would ask the cloud's metadata address for these. Puppet uses Facter,
# and Ansible calls it.
mkdir -p /etc/facter
echo 'facts: {blocklist: [EC2, GCE, az_metadata, cloud]}' >/etc/facter/facter.conf

# What the installation of the packages would have done.
groupadd --force --system crontab
install -d -m 1730 -g crontab /var/spool/cron/crontabs
chgrp crontab /usr/bin/crontab
chmod 2755 /usr/bin/crontab
# In a container, this module may have no right to do its work.
sed -i /pam_loginuid/d /etc/pam.d/cron

! id deploy >/dev/null 2>&1 || userdel deploy
useradd --create-home deploy
printf '#!/bin/sh\ncat >>/run/shared/mail\n' >/usr/sbin/sendmail.new
chmod 755 /usr/sbin/sendmail.new
mv /usr/sbin/sendmail.new /usr/sbin/sendmail

echo ready
# As the first process, the shell collects the orphans. They all die with it.
sleep 1800 & wait
"#;

/// Some kernels add idle tunnels to each namespace, so this lists only the interfaces that are up.
const LIST_INTERFACES: &str = "ip -brief link show up";

/// Runs [`LIST_INTERFACES`], and returns their names.
fn interfaces(listing: Dblock) -> Vec<String> {
    let output = listing.run().code(0);
    let names = output
        .text()
        .lines()
        .filter_map(|line| line.split(' ').next());
    names.map(str::to_owned).collect()
}

/// A running host with the user `deploy`. Its cron has yet to be started.
pub(crate) struct CronHost {
    init: Running,
}

impl CronHost {
    /// Starts a host that sees the folder `shared` as `/run/shared`, and appends its mail to the
    /// file `mail` there. The error says why this machine cannot do that.
    pub(crate) fn boot(name: &str, shared: &Path) -> Result<Self, &'static str> {
        Self::boot_with(TOOLS, name, shared)
    }

    /// Like [`Self::boot`], for a host that has Debian's cron and BusyBox, but no deployment tools.
    pub(crate) fn boot_with_cron_only(name: &str, shared: &Path) -> Result<Self, &'static str> {
        Self::boot_with(CRON_TOOLS, name, shared)
    }

    fn boot_with(tools_variable: &str, name: &str, shared: &Path) -> Result<Self, &'static str> {
        if !geteuid().is_root() {
            return Err("only root can make a host");
        }
        let tools = env::var_os(tools_variable).ok_or("tests/run fetches the tools")?;
        // Nobody knows all that Ansible and Puppet would ask of a network.
        if interfaces(Dblock::shell(LIST_INTERFACES)) != ["lo"] {
            return Err("the tests have no network namespace with only loopback");
        }

        let mut init = Dblock::program("unshare")
            .args(["--mount", "--uts", "--pid", "--fork", "--kill-child"])
            .args(["--mount-proc", "sh", "-c", BOOT, "sh", name])
            .arg(tools)
            .arg(PROGRAM)
            .arg(shared)
            .env("PATH", "/usr/sbin:/usr/bin")
            .start();
        assert_eq!(init.lines(1), ["ready"]);

        let host = Self { init };
        assert_eq!(interfaces(host.shell("root", LIST_INTERFACES)), ["lo"]);
        Ok(host)
    }

    /// Returns the words that run a command on this host.
    fn entrance(&self) -> String {
        let pid = self.init.pid();
        format!("nsenter --target {pid} --mount --uts --pid=/proc/{pid}/ns/pid_for_children")
    }

    /// Returns a script that a user runs in a login shell on this host.
    pub(crate) fn shell(&self, user: &str, script: &str) -> Dblock {
        let login = "env -i LANG=C.UTF-8 /usr/sbin/runuser -w LANG -s /bin/sh -l \"$1\" -c \"$2\"";
        Dblock::shell(&format!("exec {} {login}", self.entrance())).args(["sh", user, script])
    }

    /// Writes an executable file as root, with its folder.
    pub(crate) fn write(&self, path: &str, text: &str) {
        let script = format!("mkdir -p \"$(dirname {path})\" && cat >{path} && chmod 755 {path}");
        self.shell("root", &script).stdin(text).run().code(0);
    }
}
