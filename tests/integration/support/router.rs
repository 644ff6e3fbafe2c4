//! MySQL Router, from the folder that the tests' MySQL comes from.

use std::fs;
use std::fs::File;
use std::net::TcpStream;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};

use tempfile::TempDir;

use super::ports::free_port;
use super::server::mysql_root;
use super::{cleanup, wait};

/// A router that runs until it is dropped.
#[derive(Debug)]
pub(crate) struct Router {
    ports: Vec<u16>,
    child: Child,
    files: TempDir,
}

impl Router {
    /// Starts a router with one port for each list of hosts, which routes each connection to the
    /// first host that answers.
    #[track_caller]
    pub(crate) fn start(routes: &[String]) -> Self {
        Self::start_with(routes, "")
    }

    /// Starts a router with these configuration lines for each route.
    #[track_caller]
    pub(crate) fn start_with(routes: &[String], lines: &str) -> Self {
        let root = mysql_root().unwrap_or_else(|problem| panic!("{problem}"));
        let root = root.display();
        let files = cleanup::directory();
        let own = files.path().display();
        let mut configuration = format!(
            "[DEFAULT]\nplugin_folder={root}/usr/lib/mysqlrouter/plugin\n\
             logging_folder=\nruntime_folder={own}\ndata_folder={own}\nname=tests\n\
             [logger]\nlevel=INFO\n"
        );
        let ports: Vec<_> = routes.iter().map(|_| free_port()).collect();
        for (port, hosts) in ports.iter().zip(routes) {
            configuration += &format!(
                "[routing:port{port}]\nbind_address=127.0.0.1\nbind_port={port}\n\
                 destinations={hosts}\nrouting_strategy=first-available\n\
                 protocol=classic\n{lines}\n"
            );
        }
        let file = files.path().join("router.conf");
        fs::write(&file, configuration).expect("a file");
        let log = || {
            File::options()
                .create(true)
                .append(true)
                .open(files.path().join("log"))
        };
        let child = Command::new(format!("{root}/lib64/ld-linux-x86-64.so.2"))
            .arg("--library-path")
            .arg(format!(
                "{root}/usr/lib/x86_64-linux-gnu:{root}/usr/lib/mysql-router:\
                 {root}/usr/lib/mysql/private"
            ))
            .arg(format!("{root}/usr/bin/mysqlrouter"))
            .arg("-c")
            .arg(&file)
            .stdin(Stdio::null())
            .stdout(log().expect("a log"))
            .stderr(log().expect("a log"))
            .process_group(0)
            .spawn()
            .expect("the router can be started");
        cleanup::watch(&child);
        let mut router = Self {
            ports,
            child,
            files,
        };
        router.wait_until_ready();
        router
    }

    #[track_caller]
    fn wait_until_ready(&mut self) {
        wait::until("the router to listen", || {
            let ended = self.child.try_wait().expect("a child");
            assert!(ended.is_none(), "the router does not start: {}", self.log());
            let closed = |port: &&u16| TcpStream::connect(("127.0.0.1", **port)).is_err();
            match self.ports.iter().find(closed) {
                Some(port) => Err(format!("{port}: {}", self.log())),
                None => Ok(()),
            }
        });
    }

    fn log(&self) -> String {
        fs::read_to_string(self.files.path().join("log")).unwrap_or_default()
    }

    /// Returns the ports, in the order of the routes.
    pub(crate) fn ports(&self) -> &[u16] {
        &self.ports
    }

    /// Kills the router.
    pub(crate) fn kill(&mut self) {
        self.child.kill().expect("it is a child");
        self.child.wait().expect("it is a child");
    }
}

impl Drop for Router {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
        cleanup::forget(&self.child);
    }
}
