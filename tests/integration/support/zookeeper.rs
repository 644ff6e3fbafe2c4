//! A throwaway ZooKeeper with its own data directory and port, which ends with the test process,
//! and a client that changes nodes behind the store's back.

use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::ops::Deref;
use std::time::{Duration, Instant};

use super::daemon::Daemon;
use super::further_stores::assert_test_names;
use super::ports::free_port;
use super::wait;

/// Writes the configuration, and execs the server.
pub(crate) const SERVER: &str = r#"
port=$1
shift
cat >config <<END
dataDir=$PWD
clientPort=$port
clientPortAddress=127.0.0.1
admin.enableServer=false
maxClientCnxns=0
END
printf '%s\n' "$@" >>config
for jar in zookeeper zookeeper-jute slf4j-api slf4j-nop metrics-core snappy-java netty-buffer \
    netty-codec netty-common netty-handler netty-resolver netty-transport \
    netty-transport-native-epoll netty-transport-native-unix-common commons-io
do path=$path:$root/usr/share/java/$jar.jar; done
exec java -Xmx128m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData \
    -Dzookeeper.forceSync=no -cp "$path" org.apache.zookeeper.server.quorum.QuorumPeerMain config
"#;

/// The variable that says where `tests/run` has unpacked a ZooKeeper.
pub(crate) const ROOT: &str = "DBLOCK_TEST_ZOOKEEPER";

/// The longest session timeout, for leases of any length, and the interval at which the server
/// expires sessions.
const USUAL: [&str; 2] = ["tickTime=100", "maxSessionTimeout=2147483647"];

/// How long a start may take on a busy machine. Many tests share one server.
const START: Duration = Duration::from_secs(180);

/// A running server.
#[derive(Debug)]
pub(crate) struct ZooKeeper {
    port: u16,
    daemon: Daemon,
}

impl Deref for ZooKeeper {
    type Target = Daemon;

    fn deref(&self) -> &Daemon {
        &self.daemon
    }
}

impl ZooKeeper {
    /// Starts a server for leases of any length.
    #[track_caller]
    pub(crate) fn start() -> Self {
        Self::start_with(&USUAL)
    }

    /// Starts a server with these lines in its configuration.
    #[track_caller]
    pub(crate) fn start_with(lines: &[&str]) -> Self {
        assert_test_names("zookeeper");

        let port = free_port();
        let number = port.to_string();
        let own = ["sh", "-c", SERVER, "zookeeper", &number];
        let daemon = Daemon::start(ROOT, &[&own, lines].concat());
        let server = Self { port, daemon };
        server.wait_until_ready();
        server
    }

    #[track_caller]
    fn wait_until_ready(&self) {
        let begun = Instant::now();
        wait::within(START, "ZooKeeper to start", || {
            // A server that is starting accepts connections, and never answers some of them.
            // The slower the machine, the longer the others take.
            let limit = Duration::from_secs(1) + begun.elapsed() / 10;
            let client = Client::connect(self.port, limit);
            client.map(drop).map_err(|error| error.to_string())
        });
    }

    /// Returns the port on 127.0.0.1.
    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// Returns the URL for locks below this node, which need not exist.
    pub(crate) fn url(&self, root: &str) -> String {
        format!("zookeeper://127.0.0.1:{}/{root}", self.port)
    }

    #[track_caller]
    pub(crate) fn client(&self) -> Client {
        Client::connect(self.port, wait::LIMIT).expect("a session")
    }

    /// Starts the killed server again, on the same data and the same port.
    #[track_caller]
    pub(crate) fn start_again(&self) {
        self.daemon.start_again();
        self.wait_until_ready();
    }
}

/// A session with the server, in which each call is one request of ZooKeeper's protocol.
#[derive(Debug)]
pub(crate) struct Client(TcpStream);

/// A node: its text, and when it was created and changed.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) text: String,
    pub(crate) created_at: i64,
    pub(crate) changed_at: i64,
}

fn text(text: &str) -> Vec<u8> {
    [&(text.len() as i32).to_be_bytes(), text.as_bytes()].concat()
}

fn number<const N: usize>(bytes: &[u8], at: usize) -> [u8; N] {
    bytes[at..at + N].try_into().expect("enough bytes")
}

fn int(bytes: &[u8], at: usize) -> i32 {
    i32::from_be_bytes(number(bytes, at))
}

fn long(bytes: &[u8], at: usize) -> i64 {
    i64::from_be_bytes(number(bytes, at))
}

impl Client {
    /// Opens a session, which must answer each request within `limit`.
    fn connect(port: u16, limit: Duration) -> io::Result<Self> {
        let mut client = Self(TcpStream::connect(("127.0.0.1", port))?);
        client.0.set_read_timeout(Some(limit))?;
        let parts: [&[u8]; 6] = [
            &[0; 12],
            &10_000_i32.to_be_bytes(),
            &[0; 8],
            &[0, 0, 0, 16],
            &[0; 16],
            &[0],
        ];
        client.exchange(&parts.concat())?;
        Ok(client)
    }

    fn exchange(&mut self, packet: &[u8]) -> io::Result<Vec<u8>> {
        let length = (packet.len() as i32).to_be_bytes();
        self.0.write_all(&[&length, packet].concat())?;
        let mut length = [0; 4];
        self.0.read_exact(&mut length)?;
        let mut answer = vec![0; i32::from_be_bytes(length) as usize];
        self.0.read_exact(&mut answer)?;
        Ok(answer)
    }

    /// Makes a request. Returns its answer, or nothing if there is no such node.
    #[track_caller]
    fn ask(&mut self, operation: i32, body: &[u8]) -> Option<Vec<u8>> {
        let head = [1_i32.to_be_bytes(), operation.to_be_bytes()].concat();
        let answer = self.exchange(&[&head, body].concat()).expect("an answer");
        match int(&answer, 12) {
            0 => Some(answer[16..].to_vec()),
            -101 => None,
            error => panic!("error {error}"),
        }
    }

    #[track_caller]
    pub(crate) fn get(&mut self, path: &str) -> Option<Node> {
        let answer = self.ask(4, &[text(path), vec![0]].concat())?;
        let end = 4 + int(&answer, 0).max(0) as usize;
        Some(Node {
            text: String::from_utf8_lossy(&answer[4..end]).into_owned(),
            created_at: long(&answer, end + 16),
            changed_at: long(&answer, end + 24),
        })
    }

    #[track_caller]
    pub(crate) fn set(&mut self, path: &str, to: &str) {
        let any = (-1_i32).to_be_bytes().to_vec();
        self.ask(5, &[text(path), text(to), any].concat());
    }

    /// Makes a node read-only for everybody.
    #[track_caller]
    pub(crate) fn protect(&mut self, path: &str) {
        let rights = [1_i32, 1].map(i32::to_be_bytes).concat();
        let any = (-1_i32).to_be_bytes().to_vec();
        self.ask(
            7,
            &[text(path), rights, text("world"), text("anyone"), any].concat(),
        );
    }

    #[track_caller]
    pub(crate) fn delete(&mut self, path: &str) {
        let any = (-1_i32).to_be_bytes().to_vec();
        self.ask(2, &[text(path), any].concat());
    }

    #[track_caller]
    pub(crate) fn children(&mut self, path: &str) -> Vec<String> {
        let Some(answer) = self.ask(8, &[text(path), vec![0]].concat()) else {
            return Vec::new();
        };
        let mut rest = &answer[4..];
        let mut names = Vec::new();
        while !rest.is_empty() {
            let (name, after) = rest[4..].split_at(int(rest, 0) as usize);
            names.push(String::from_utf8_lossy(name).into_owned());
            rest = after;
        }
        names
    }

    /// Returns the paths of a key's cells below a node. The key needs no encoding.
    #[track_caller]
    pub(crate) fn cells(&mut self, root: &str, key: &str) -> Vec<String> {
        let group = group(root, key);
        let names = self.children(&group).into_iter();
        let own = names.filter(|name| name.split('@').next() == Some(key));
        own.map(|name| format!("{group}/{name}")).collect()
    }
}

/// Returns the path of the node above the cells of a key.
pub(crate) fn group(root: &str, key: &str) -> String {
    let number = crc32fast::hash(key.as_bytes()) % 64;
    format!("{root}/dblock/{number:02x}")
}
