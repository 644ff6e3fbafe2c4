//! Replicated servers, started and joined as their manuals describe, with the vendors' defaults
//! unless noted.

use std::thread;
use std::time::Duration;

use super::network::Network;
use super::ports::free_port;
use super::server::{Make, Rows, Server};
use super::{PASSWORD, wait};

/// The number of servers in a cluster, which tolerates the loss of one.
pub(crate) const MEMBERS: usize = 3;

/// How long a member may take to come back, or a cluster to notice that one is
/// gone.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(90);

/// The replication technology.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// MariaDB with Galera: every node is writable.
    Galera,
    /// MySQL Group Replication with a single primary.
    SinglePrimary,
    /// MySQL Group Replication in multi-primary mode.
    MultiPrimary,
}

/// A cluster whose members are all healthy.
#[derive(Debug)]
pub(crate) struct Cluster {
    kind: Kind,
    members: Vec<Server>,
    network: Option<Network>,
}

impl Cluster {
    /// Starts a cluster on the loopback address.
    #[track_caller]
    pub(crate) fn start(kind: Kind) -> Self {
        Self::start_on(kind, None)
    }

    /// Starts a cluster with each member on its own host.
    #[track_caller]
    pub(crate) fn start_apart(kind: Kind) -> Self {
        Self::start_on(kind, Some(Network::new(MEMBERS)))
    }

    #[track_caller]
    fn start_on(kind: Kind, network: Option<Network>) -> Self {
        let address = |host: usize| match &network {
            Some(network) => network.among_peers(host),
            None => "127.0.0.1".to_owned(),
        };
        let addresses: Vec<_> = (0..MEMBERS).map(address).collect();
        let peers: Vec<_> = addresses
            .iter()
            .map(|address| format!("{address}:{}", free_port()))
            .collect();
        let start = |number: usize| {
            let mut flags = match kind {
                Kind::Galera => galera_flags(number, &addresses[number], &peers),
                Kind::SinglePrimary | Kind::MultiPrimary => {
                    group_flags(number, &addresses[number], &peers, kind)
                }
            };
            let space = network.as_ref().map(|network| {
                let own = network.for_tests(number);
                flags.push(format!("--bind-address={own},{}", addresses[number]));
                network.namespace(number)
            });
            let make = match kind {
                Kind::Galera => Make::Mariadb,
                Kind::SinglePrimary | Kind::MultiPrimary => Make::Mysql,
            };
            let flags: Vec<_> = flags.iter().map(String::as_str).collect();
            Server::start_in(space.as_deref(), make, &flags)
        };
        let members = match kind {
            // A node gets all its data from the existing ones.
            Kind::Galera => (0..MEMBERS).map(start).collect(),
            Kind::SinglePrimary | Kind::MultiPrimary => thread::scope(|scope| {
                let starts: Vec<_> = (0..MEMBERS)
                    .map(|number| scope.spawn(move || start(number)))
                    .collect();
                let starts = starts.into_iter();
                starts
                    .map(|start| start.join().expect("a server"))
                    .collect()
            }),
        };
        let cluster = Self {
            kind,
            members,
            network,
        };
        if kind != Kind::Galera {
            cluster.join_group();
        }
        cluster.wait_until_whole();
        cluster
    }

    fn join_group(&self) {
        for (number, member) in self.members.iter().enumerate() {
            member.execute(&format!(
                "CREATE USER replica@'%' IDENTIFIED BY '{PASSWORD}'"
            ));
            member.execute(
                "GRANT REPLICATION SLAVE, CONNECTION_ADMIN, BACKUP_ADMIN, \
                 GROUP_REPLICATION_STREAM ON *.* TO replica@'%'",
            );
            // All start with the same data, so nothing needs to be replicated.
            member.execute("RESET BINARY LOGS AND GTIDS");
            member.execute(&format!(
                "CHANGE REPLICATION SOURCE TO SOURCE_USER='replica', SOURCE_PASSWORD='{PASSWORD}' \
                 FOR CHANNEL 'group_replication_recovery'"
            ));
            if number == 0 {
                member.execute("SET GLOBAL group_replication_bootstrap_group=ON");
                member.execute("START GROUP_REPLICATION");
                member.execute("SET GLOBAL group_replication_bootstrap_group=OFF");
            } else {
                member.execute("START GROUP_REPLICATION");
            }
        }
    }

    /// Returns the members.
    pub(crate) fn members(&self) -> &[Server] {
        &self.members
    }

    /// Returns the hosts of a URL, beginning with this one.
    pub(crate) fn hosts_from(&self, first: usize) -> String {
        let mut hosts: Vec<_> = self.members.iter().map(Server::host).collect();
        hosts.rotate_left(first % MEMBERS);
        hosts.join(",")
    }

    /// Returns the hosts of a URL for one of many callers. Each starts with a different member,
    /// unless only one is writable: failover is the job of a store's caller, not of the store.
    #[track_caller]
    pub(crate) fn hosts_for(&self, caller: usize) -> String {
        self.hosts_from(match self.kind {
            Kind::SinglePrimary => self.writer_number(),
            Kind::Galera | Kind::MultiPrimary => caller,
        })
    }

    /// Returns whether this server is a member.
    pub(crate) fn has(&self, server: &Server) -> bool {
        self.members
            .iter()
            .any(|member| std::ptr::eq(member, server))
    }

    /// Returns a member that is writable now.
    #[track_caller]
    pub(crate) fn writer(&self) -> &Server {
        &self.members[self.writer_number()]
    }

    /// Returns the number of [`writer`](Self::writer).
    #[track_caller]
    pub(crate) fn writer_number(&self) -> usize {
        wait::within(TIMEOUT, "a member that may be written to", || {
            let writes = |member: &Server| self.state(member).is_some_and(|state| state.writes);
            let number = self.members.iter().position(writes);
            number.ok_or_else(|| self.states())
        })
    }

    /// Isolates a member from the others.
    #[track_caller]
    pub(crate) fn cut(&self, number: usize) {
        self.network.as_ref().expect("a network").cut(number);
    }

    /// Undoes [`cut`](Self::cut), and waits until the member has rejoined.
    #[track_caller]
    pub(crate) fn mend(&self, number: usize) {
        self.network.as_ref().expect("a network").mend(number);
        self.rejoin(&self.members[number]);
        self.wait_until_whole();
    }

    /// Kills a member as a power failure would, and brings it back.
    #[track_caller]
    pub(crate) fn lose(&self, number: usize) {
        let member = &self.members[number];
        member.kill();
        if self.kind != Kind::Galera {
            // A group refuses a member that it has not yet expelled, and may not recover from that.
            let other = &self.members[(number + 1) % MEMBERS];
            wait::within(TIMEOUT, "the group to expel the member", || {
                match other.try_query("SELECT 1 FROM performance_schema.replication_group_members")
                {
                    Ok(rows) if rows.len() < MEMBERS => Ok(()),
                    listed => Err(format!("{listed:?}")),
                }
            });
        }
        member.start_again();
        self.rejoin(member);
        self.wait_until_whole();
    }

    /// A Galera node rejoins by itself. A group member does so only if it is configured to, and not
    /// after it was expelled.
    fn rejoin(&self, member: &Server) {
        if self.kind == Kind::Galera {
            return;
        }
        wait::within(TIMEOUT, "the member to join again", || {
            let state = self.state(member).map(|state| state.name);
            if state.is_some_and(|name| name == "ONLINE" || name == "RECOVERING") {
                return Ok(());
            }
            // The others may not have noticed yet that it was gone.
            member.try_query("STOP GROUP_REPLICATION").ok();
            let joined = member.try_query("START GROUP_REPLICATION");
            let explain = |error| format!("{error}\n{}", member.last_errors());
            joined.map(drop).map_err(explain)
        });
    }

    /// Waits until each member sees all others online.
    #[track_caller]
    pub(crate) fn wait_until_whole(&self) {
        wait::within(TIMEOUT, "all members to be at work", || {
            let whole = |member: &Server| {
                self.state(member)
                    .is_some_and(|state| state.works && state.members == MEMBERS)
            };
            wait::check(self.members.iter().all(whole), self.states())
        });
    }

    /// Waits until a member reports this state.
    #[track_caller]
    pub(crate) fn wait_for_state(&self, number: usize, name: &str) {
        wait::within(TIMEOUT, "a member to have another state", || {
            let state = self.state(&self.members[number]);
            match &state {
                Some(state) if state.name == name => Ok(()),
                _ => Err(self.states()),
            }
        });
    }

    fn states(&self) -> String {
        let states: Vec<_> = self.members.iter().map(|one| self.state(one)).collect();
        format!("{states:?}")
    }

    fn state(&self, member: &Server) -> Option<State> {
        match self.kind {
            Kind::Galera => galera_state(member),
            Kind::SinglePrimary | Kind::MultiPrimary => group_state(member),
        }
    }
}

/// A member's own view of its state.
#[derive(Debug)]
struct State {
    name: String,
    /// Whether it is a full member.
    works: bool,
    /// Whether it is writable.
    writes: bool,
    /// How many members it sees online.
    members: usize,
}

fn galera_flags(number: usize, address: &str, peers: &[String]) -> Vec<String> {
    let galera = std::env::var("DBLOCK_TEST_GALERA");
    let galera = galera.expect("DBLOCK_TEST_GALERA is not set; use tests/matrix");
    let (sst, ist) = (free_port(), free_port());
    let mut flags = vec![
        "--wsrep-on=ON".to_owned(),
        format!("--wsrep-provider={galera}/usr/lib/galera/libgalera_smm.so"),
        format!("--wsrep-cluster-address=gcomm://{}", peers.join(",")),
        format!("--wsrep-node-address={}", peers[number]),
        format!("--wsrep-node-name=node{number}"),
        "--wsrep-sst-method=rsync".to_owned(),
        format!("--wsrep-sst-receive-address={address}:{sst}"),
        format!(
            "--wsrep-provider-options=gmcast.listen_addr=tcp://{};ist.recv_addr={address}:{ist};\
             gcache.size=32M",
            peers[number]
        ),
        "--binlog-format=ROW".to_owned(),
        "--innodb-autoinc-lock-mode=2".to_owned(),
    ];
    if number == 0 {
        flags.push("--wsrep-new-cluster".to_owned());
    }
    flags
}

fn group_flags(number: usize, address: &str, peers: &[String], kind: Kind) -> Vec<String> {
    let mut flags = vec![
        format!("--server-id={}", number + 1),
        "--log-bin=binlog".to_owned(),
        "--gtid-mode=ON".to_owned(),
        "--enforce-gtid-consistency=ON".to_owned(),
        "--performance-schema=ON".to_owned(),
        format!("--report-host={address}"),
        "--plugin-load-add=group_replication.so".to_owned(),
        "--loose-group-replication-group-name=4f1b7a52-2d5e-4c0c-9f5b-3f4d7f3f9a10".to_owned(),
        "--loose-group-replication-start-on-boot=OFF".to_owned(),
        format!("--loose-group-replication-local-address={}", peers[number]),
        format!("--loose-group-replication-group-seeds={}", peers.join(",")),
        "--loose-group-replication-recovery-get-public-key=ON".to_owned(),
        "--loose-group-replication-member-expel-timeout=5".to_owned(),
    ];
    if kind == Kind::MultiPrimary {
        flags.push("--loose-group-replication-single-primary-mode=OFF".to_owned());
        flags.push("--loose-group-replication-enforce-update-everywhere-checks=ON".to_owned());
    }
    flags
}

fn galera_state(member: &Server) -> Option<State> {
    let rows = member
        .try_query(
            "SHOW GLOBAL STATUS WHERE Variable_name IN \
             ('wsrep_cluster_size','wsrep_ready','wsrep_local_state_comment')",
        )
        .ok()?;
    let value = |name: &str| {
        let row = rows.iter().find(|row| row[0] == name)?;
        Some(row[1].clone())
    };
    let ready = value("wsrep_ready")? == "ON";
    let name = value("wsrep_local_state_comment")?;
    Some(State {
        works: ready && name == "Synced",
        writes: ready,
        name,
        members: value("wsrep_cluster_size")?.parse().ok()?,
    })
}

fn group_state(member: &Server) -> Option<State> {
    let rows: Rows = member
        .try_query(
            "SELECT member_id=@@server_uuid, member_state, member_role \
             FROM performance_schema.replication_group_members",
        )
        .ok()?;
    let own = rows.iter().find(|row| row[0] == "1")?;
    let members = rows.iter().filter(|row| row[1] == "ONLINE").count();
    Some(State {
        name: own[1].clone(),
        works: own[1] == "ONLINE",
        // An isolated member still believes that it is the primary.
        writes: own[1] == "ONLINE" && own[2] == "PRIMARY" && members * 2 > MEMBERS,
        members,
    })
}
