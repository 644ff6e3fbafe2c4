//! Three servers with their usual timeouts, each on a host of its own.

use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::process::Command;
use std::time::Duration;
use std::{array, env, fs};

use serde_json::Value;

use crate::support::daemon::Daemon;
use crate::support::network::Network;
use crate::support::turns::dblock;
use crate::support::{etcd, wait, zookeeper};

const PORT: u16 = 2000;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Etcd,
    ZooKeeper,
}

#[derive(Debug)]
pub(super) struct Ensemble {
    kind: Kind,
    pub(super) members: [Daemon; 3],
    pub(super) network: Network,
}

/// Returns the flags that identify an etcd's cluster and member.
fn identity(network: &Network, own: usize) -> String {
    let url = |member| format!("http://{}:2380", network.among_peers(member));
    let all = [0, 1, 2].map(|member| format!("m{member}={}", url(member)));
    format!(
        "--name m{own} --data-dir data --initial-advertise-peer-urls {} --initial-cluster {}",
        url(own),
        all.join(",")
    )
}

fn start(kind: Kind, network: &Network, own: usize) -> Daemon {
    let address = network.for_tests(own);
    let (root, script) = match kind {
        Kind::Etcd => {
            let script = format!(
                "exec etcd {} --unsafe-no-fsync --listen-peer-urls http://{}:2380 \
                 --listen-client-urls http://{address}:{PORT} \
                 --advertise-client-urls http://{address}:{PORT}",
                identity(network, own),
                network.among_peers(own)
            );
            (etcd::ROOT, script)
        }
        Kind::ZooKeeper => {
            let line = |id| format!("server.{id}={}:2888:3888", network.among_peers(id));
            let script = format!(
                "echo {own} >myid; set -- {PORT} clientPortAddress={address} tickTime=2000 \
                 initLimit=10 syncLimit=5 {}; {}",
                [0, 1, 2].map(line).join(" "),
                zookeeper::SERVER
            );
            (zookeeper::ROOT, script)
        }
    };
    let host = network.namespace(own);
    Daemon::start(root, &["ip", "netns", "exec", &host, "sh", "-c", &script])
}

impl Ensemble {
    pub(super) fn start(kind: Kind) -> Self {
        let network = Network::new(3);
        let members = array::from_fn(|own| start(kind, &network, own));
        let ensemble = Self {
            kind,
            members,
            network,
        };
        ensemble.wait_until_ready();
        ensemble
    }

    /// Returns the URL with these members.
    pub(super) fn url(&self, members: &[usize]) -> String {
        let host = |member: &usize| format!("{}:{PORT}", self.network.for_tests(*member));
        let hosts: Vec<_> = members.iter().map(host).collect();
        format!("{:?}://{}", self.kind, hosts.join(",")).to_lowercase()
    }

    /// Returns the URL of all members, starting with this one.
    pub(super) fn url_from(&self, first: usize) -> String {
        self.url(&[first, (first + 1) % 3, (first + 2) % 3])
    }

    pub(super) fn wait_until_ready(&self) {
        for member in 0..3 {
            wait::within(etcd::START, "a member to answer", || {
                self.leads(member).map_err(|error| error.to_string())?;
                let status = dblock(&self.url(&[member])).arg("status").run();
                wait::check(crate::support::outcome::status(&status) == 0, status.stderr)
            });
        }
    }

    fn leads(&self, member: usize) -> io::Result<bool> {
        let mut stream = TcpStream::connect((self.network.for_tests(member), PORT))?;
        stream.set_read_timeout(Some(Duration::from_secs(5)))?;
        let request = match self.kind {
            Kind::Etcd => "POST /v3/maintenance/status HTTP/1.0\r\nContent-Length: 2\r\n\r\n{}",
            Kind::ZooKeeper => "srvr",
        };
        stream.write_all(request.as_bytes())?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        if self.kind == Kind::ZooKeeper {
            return Ok(answer.contains("Mode: leader"));
        }
        let status: Value = serde_json::from_str(answer.lines().last().unwrap_or_default())?;
        Ok(status["leader"] == status["header"]["member_id"])
    }

    pub(super) fn leader(&self) -> usize {
        wait::until("a leader", || {
            let leader = (0..3).find(|member| self.leads(*member).unwrap_or(false));
            leader.ok_or_else(|| "none".to_owned())
        })
    }

    pub(super) fn follower(&self) -> usize {
        (self.leader() + 1) % 3
    }

    /// Kills a member, and deletes its data.
    pub(super) fn wipe(&self, member: usize) {
        self.members[member].kill();
        let data = match self.kind {
            Kind::Etcd => "data",
            Kind::ZooKeeper => "version-2",
        };
        fs::remove_dir_all(self.members[member].place().join(data)).expect("its data");
    }

    /// Takes a snapshot of a member's data.
    pub(super) fn save(&self, member: usize) {
        let host = self.network.for_tests(member);
        let command = match self.kind {
            Kind::Etcd => &format!("etcdctl --endpoints {host}:{PORT} snapshot save saved"),
            Kind::ZooKeeper => "cp -r version-2 saved",
        };
        self.administer(member, command);
    }

    /// Kills a member, and replaces its data with its snapshot.
    pub(super) fn restore(&self, member: usize) {
        self.wipe(member);
        let identity = identity(&self.network, member);
        let command = match self.kind {
            Kind::Etcd => &format!("etcdctl snapshot restore saved {identity}"),
            Kind::ZooKeeper => "cp -r saved version-2",
        };
        self.administer(member, command);
    }

    fn administer(&self, member: usize, command: &str) {
        let [root, path] = [etcd::ROOT, "PATH"].map(|name| env::var(name).unwrap_or_default());
        // A proxy in the environment would divert requests from the test's hosts.
        let output = Command::new("/bin/sh")
            .args(["-c", command])
            .env_clear()
            .env("PATH", format!("{root}/usr/bin:{path}"))
            .current_dir(self.members[member].place())
            .output();
        let output = output.expect("a shell");
        assert!(output.status.success(), "{command}: {output:?}");
    }
}
