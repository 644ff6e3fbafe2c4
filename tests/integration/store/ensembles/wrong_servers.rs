//! Ports that serve something other than the etcd or ZooKeeper of the URL.

use std::io::{self, Write as _};
use std::net::TcpListener;
use std::thread;

use crate::support::turns::run;

/// Returns a port on which each client gets this answer.
fn answering(answer: String) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = listener.local_addr().expect("an address").port();
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            client.write_all(answer.as_bytes()).ok();
            // Closing with unread bytes would reset the connection.
            io::copy(&mut client, &mut io::sink()).ok();
        }
    });
    port
}

#[test]
fn server_errors_become_advice() {
    let http = |status: u16, body: &str| {
        format!(
            "HTTP/1.1 {status} X\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        )
    };
    let ssh = || "SSH-2.0-RAW\r\n".to_owned();
    let late = r#"{"code":14,"message":"RAW: request timed out"}"#;
    for (scheme, answer, status, advice) in [
        ("etcd", ssh(), 69, "--listen-client-http-urls"),
        ("etcd", http(200, "<p>RAW"), 69, "client port"),
        ("etcd", http(200, "{}"), 69, "client port"),
        ("etcd", http(502, "<p>\nRAW"), 69, "returned HTTP 502"),
        ("etcd", http(400, "RAW CommonName"), 78, "ssl-cert"),
        ("etcd", http(503, late), 69, "endpoint health"),
        ("zookeeper", ssh(), 69, "clientPort (2181)"),
        ("zookeeper", http(400, "RAW"), 69, "clientPort (2181)"),
    ] {
        let url = format!("{scheme}://127.0.0.1:{}", answering(answer));
        let output = run(&url, &[]).job("true").run();
        let printed = output.code(status).one_line(&[advice]).stderr;
        assert!(!printed.contains("RAW"), "{printed}");
    }
}
