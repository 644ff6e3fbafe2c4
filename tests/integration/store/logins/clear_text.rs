//! Tokens by `mysql_clear_password`. MariaDB's PAM plugin stands in for RDS and Azure.

use std::fs;

use crate::support::certificates::Authority;
use crate::support::cleanup;
use crate::support::database::Database;
use crate::support::dblock::Dblock;
use crate::support::outcome::status;
use crate::support::server::{Server, mariadb_plugin_flag};
use crate::support::skip::skipped;

#[test]
fn token_is_sent_only_to_a_verified_mariadb_or_over_a_socket() {
    if status(&Dblock::program("unshare").args(["--mount", "true"]).run()) != 0 {
        return skipped("no mount namespaces");
    }
    let folder = cleanup::directory();
    let (path, at) = (folder.path(), folder.path().display());
    let authority = Authority::new("ca");
    authority.write(path, "ca");
    authority.issue("db", &["127.0.0.1"]).write(path, "server");
    // Longer than a length of one byte can describe, as real tokens are.
    fs::write(path.join("token"), "t".repeat(400)).expect("a file");
    fs::write(
        path.join("check"),
        format!("tr -d '\\0' | cmp - {at}/token"),
    )
    .expect("a file");
    let service = format!(
        "auth required pam_exec.so expose_authtok /bin/sh {at}/check\naccount required pam_permit.so\n"
    );
    fs::write(path.join("tokens"), service).expect("a file");
    let server = Server::start_with_mount(
        (path, "/etc/pam.d"),
        &[
            &mariadb_plugin_flag(),
            "--plugin-load-add=auth_pam_v1",
            "--pam-use-cleartext-plugin",
            &format!("--ssl-cert={at}/server.pem"),
            &format!("--ssl-key={at}/server-key.pem"),
        ],
    );
    let database = Database::new(&server);
    let user = database.user();
    server.execute(&format!(
        "ALTER USER {user}@'%' IDENTIFIED VIA pam USING 'tokens'"
    ));
    let url = format!("mysql://{user}@{}/{}", server.host(), database.name());
    let run = |query: &str, command: &str| {
        let call = Dblock::unconfigured().env("DBLOCK_URL", format!("{url}?{query}"));
        let call = call.env("DBLOCK_PASSWORD_COMMAND", command);
        call.args(["run", "--key", "k", "--", "true"]).run()
    };
    let (token, verified) = (format!("cat {at}/token"), format!("ssl-ca={at}/ca"));
    run(&verified, &token).code(0).quiet();
    run(&format!("socket={}", server.socket().display()), &token).code(0);
    run(&verified, "echo expired").code(78).one_line(&["1045"]);
    for query in ["ssl-mode=required", "ssl-mode=disabled"] {
        run(query, &token)
            .code(78)
            .one_line(&["clear text", "ssl-ca"]);
    }
}
