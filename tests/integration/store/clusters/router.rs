//! MySQL Router in front of a group.

use super::{JobLog, assert_no_row_is_left, at, end, gate, stress_at, until};
use crate::commands::doctor::findings;
use crate::support::cluster::{Cluster, Kind, MEMBERS};
use crate::support::database::Database;
use crate::support::outcome::status;
use crate::support::router::Router;
use crate::support::server::Server;

/// Returns the hosts of a group, each with its own route.
fn each(cluster: &Cluster) -> Vec<String> {
    cluster.members().iter().map(Server::host).collect()
}

fn host(port: u16) -> String {
    format!("127.0.0.1:{port}")
}

/// One address for all members: a connection goes to the first one that
/// answers.
#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn mysql_group_of_primaries_behind_a_router_loses_one_again_and_again() {
    let cluster = Cluster::start(Kind::MultiPrimary);
    let router = Router::start(&[each(&cluster).join(",")]);
    stress_at(
        "a group of primaries behind a router",
        &cluster,
        |_| host(router.ports()[0]),
        |deaths| deaths % MEMBERS,
    );
}

/// An address for each member: dblock finds the primary among them, also after
/// the primary and a router are gone.
#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn mysql_group_behind_routers_changes_its_primary_under_a_job() {
    let cluster = Cluster::start(Kind::SinglePrimary);
    let database = Database::on_cluster(&cluster);
    let mut routers = [
        Router::start(&each(&cluster)),
        Router::start(&each(&cluster)),
    ];
    let ports = routers.iter().flat_map(|router| router.ports());
    let hosts: Vec<_> = ports.map(|port| host(*port)).collect();
    let hosts = hosts.join(",");
    let job_log = JobLog::new();
    let job = at(&database, &hosts)
        .args(["run", "--key", "k", "--ttl", "60s"])
        .job(&job_log.job(&until(&gate(&job_log))))
        .start();
    super::wait_for_job(&job_log, &job);
    cluster.lose(cluster.writer_number());
    routers[0].kill();
    super::wait_for_renewal(&cluster, &database, "k", &job);
    std::fs::write(gate(&job_log), "").expect("a gate");
    let survived = end(job);
    assert_eq!(status(&survived), 0, "{}", survived.stderr_text());
    assert_no_row_is_left(&cluster, &database);
}

/// A router that shares idle connections accepts only one statement at a time, so dblock cannot use
/// it.
#[test]
#[ignore = "needs a MySQL, which tests/matrix fetches"]
fn mysql_refuses_locks_behind_a_router_that_shares_connections() {
    let server = Server::start_mysql(&[]);
    let database = Database::new(&server);
    // It needs the password to log in again, so it requires TLS.
    let data = server.data();
    let data = data.display();
    let sharing = format!(
        "client_ssl_mode=REQUIRED\nclient_ssl_cert={data}/server-cert.pem\n\
         client_ssl_key={data}/server-key.pem\nserver_ssl_mode=PREFERRED\n\
         connection_sharing=1\nconnection_sharing_delay=0"
    );
    let router = Router::start_with(&[server.host()], &sharing);
    let hosts = host(router.ports()[0]);
    let url = database.url_of(&hosts).replace("disabled", "required");
    let call = || at(&database, &hosts).env("DBLOCK_URL", &url);
    let run = call().args(["run", "--key", "k", "--wait", "60s"]);
    let refused = run.job("true").run().code(78).stdout("");
    let error = "Multi-Statements are forbidden if connection-sharing is enabled. (4501)";
    refused.one_line(&[error, "read-write port"]);
    let found = findings(call().args(["doctor", "--json"]), 78);
    let (check, severity, seen) = &found[0];
    assert_eq!((&check[..], &severity[..]), ("login", "failure"));
    assert!(seen.contains("(4501)"), "{seen}");
}
