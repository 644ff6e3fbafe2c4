//! Unix sockets: TLS on them, and when `localhost` means one.

use super::{SSL, Stage, account};
use crate::support::database::Database;
use crate::support::dblock::Dblock;
use crate::support::server::{Server, free_port};
use crate::support::users::skipped;
use crate::support::{PASSWORD, PASSWORD_VARIABLE};

#[test]
fn mariadb_has_tls_on_its_socket() {
    let stage = Stage::mariadb();
    let database = Database::new(&stage.server);
    account(&stage.server, &database, "u", &SSL);
    let at = |host: &str, more: &str| {
        Dblock::unconfigured()
            .env(
                "DBLOCK_URL",
                format!("mysql://u@{host}/{}?{more}", database.name()),
            )
            .env(PASSWORD_VARIABLE, PASSWORD)
            .env("MYSQL_UNIX_PORT", stage.server.socket())
            .env("MYSQL_TCP_PORT", stage.server.port().to_string())
            .cwd(stage.folder.path())
            .args(["run", "--no-defaults", "-v", "--key=k", "--", "true"])
            .run()
    };
    at("localhost", "ssl-mode=required")
        .code(0)
        .says(&["connected to 127.0.0.1"]);
    let call = |more| at("", more);
    call("ssl-mode=required").code(0).says(&["socket with TLS"]);
    call("ssl-ca=ca.pem").code(0).says(&["socket with TLS"]);
    call("ssl-ca=client.pem")
        .code(78)
        .says(&["unknown authority"]);
    call("ssl-mode=preferred")
        .code(78)
        .says(&["ssl-mode=required"]);
}

#[test]
fn localhost_is_the_usual_socket_only_of_the_same_server() {
    if !nix::unistd::geteuid().is_root() {
        return skipped("only root can mount");
    }
    let (server, other) = (Server::start(), Server::alone());
    let database = Database::new(&server);
    server.execute(&format!(
        "CREATE USER near@localhost IDENTIFIED BY '{PASSWORD}'"
    ));
    server.execute("GRANT ALL ON *.* TO near@localhost");
    let call = |user: &str, port: u16, host: &str| {
        let script = "exec unshare --mount sh -ec 'mount -t tmpfs none /run; mkdir /run/mysqld
            cd /run/mysqld; ln -s \"$SOCKET\" mysqld.sock
            exec dblock run --no-defaults -v --key k -- true'";
        Dblock::shell(script)
            .env(
                "DBLOCK_URL",
                format!("mysql://{user}@{host}/{}", database.name()),
            )
            .env(PASSWORD_VARIABLE, PASSWORD)
            .env("MYSQL_TCP_PORT", port.to_string())
            .env("SOCKET", server.socket())
            .run()
    };
    let (port, advice) = (server.port(), ["set socket=/run/mysqld/mysqld.sock"]);
    call("admin", port, "localhost")
        .code(0)
        .says(&["connected to 127.0.0.1"]);
    call("near", port, "localhost")
        .code(0)
        .says(&["connected to /run/mysqld/"]);
    call("near", port, &format!("localhost:{port}")).code(78);
    call("near", other.port(), "localhost")
        .code(78)
        .says(&advice);
    call("near", free_port(), "localhost")
        .code(69)
        .says(&advice);
}
