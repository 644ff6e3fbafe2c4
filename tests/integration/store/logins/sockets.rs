//! Unix sockets: TLS on them, and when `localhost` means one.

use std::fs;
use std::path::Path;

use super::{SSL, Stage, account};
use crate::support::database::Database;
use crate::support::dblock::Dblock;
use crate::support::ports::free_port;
use crate::support::server::Server;
use crate::support::skip::skipped;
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
fn option_file_with_port_socket_and_tls_reaches_accounts_of_either_kind() {
    let (stage, other) = (Stage::mariadb(), Stage::mariadb());
    let databases = [&stage, &other].map(|stage| Database::new(&stage.server));
    let (name, port) = (databases[0].name(), stage.server.port());
    for account in ["tcp@'127.0.0.1'", "near@localhost"] {
        let create = format!("CREATE USER {account} IDENTIFIED BY '{PASSWORD}' REQUIRE SSL");
        stage.server.execute(&create);
        stage
            .server
            .execute(&format!("GRANT ALL ON *.* TO {account}"));
    }
    let call = |user: &str, socket: &Path| {
        let file = stage.folder.path().join("my.cnf");
        let text = format!(
            "[client]\nhost=localhost\nport={port}\nsocket={}\nssl-mode=required\n\
             [dblock]\nuser={user}\ndatabase={name}\n",
            socket.display()
        );
        fs::write(&file, text).expect("a file");
        let run = Dblock::unconfigured().env(PASSWORD_VARIABLE, PASSWORD);
        let run = run.args(["run", "-v", "--key=k", "--defaults-file"]);
        run.arg(file).job("true").run()
    };
    let (socket, over_tcp) = (stage.server.socket(), ["connected to 127.0.0.1"]);
    call("near", &socket).code(0).says(&["socket with TLS"]);
    call("tcp", &socket).code(0).says(&over_tcp);
    call("tcp", &stage.folder.path().join("none"))
        .code(0)
        .says(&over_tcp);
    // Locks in a server other than the socket's would exclude nobody.
    call("tcp", &other.server.socket()).code(78);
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
