//! Private hosts for a test: network namespaces with one network between them, and one from each to
//! the tests. Either can be cut. Needs root and `ip` (iproute2).

use std::sync::atomic::{AtomicU32, Ordering};

use super::cleanup::Shell;

/// Makes the namespaces, obeys `cut HOST` and `mend HOST`, and removes all at
/// the end. The numbers are those of ip-netns(8) and ip-link(8).
const NETWORK: &str = r#"
name=$1 base=$2 count=$3
remove() {
    for host in $(seq "$count"); do
        ip netns del "$name-$host"
        ip link del "$name-$host"
    done
    ip netns del "$name"
}
make() {
    ip netns add "$name" &&
    ip -n "$name" link add peers type bridge &&
    ip -n "$name" link set peers up || return
    for host in $(seq "$count"); do
        space=$name-$host
        ip netns add "$space" &&
        ip -n "$space" link set lo up &&
        ip -n "$name" link add "host$host" type veth peer name peers netns "$space" &&
        ip -n "$name" link set "host$host" master peers up &&
        ip -n "$space" addr add "$base.$host.2/16" dev peers &&
        ip -n "$space" link set peers up &&
        ip link add "$space" type veth peer name tests netns "$space" &&
        ip addr add "$base.$((100 + host)).1/30" dev "$space" &&
        ip link set "$space" up &&
        ip -n "$space" addr add "$base.$((100 + host)).2/30" dev tests &&
        ip -n "$space" link set tests up || return
    done
}
if problem=$(make 2>&1); then echo ready; else echo "$problem" | tr '\n' ' '; echo; fi
while read -r order host; do
    case $order in
        cut) ip -n "$name" link set "host$host" down ;;
        mend) ip -n "$name" link set "host$host" up ;;
    esac
    echo "$order $?"
done
remove 2>/dev/null
"#;

static NUMBER: AtomicU32 = AtomicU32::new(0);

/// Some hosts, numbered from 0.
#[derive(Debug)]
pub(crate) struct Network {
    name: String,
    base: String,
    shell: Shell,
}

impl Network {
    /// Makes a network of hosts.
    #[track_caller]
    pub(crate) fn new(hosts: usize) -> Self {
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let pid = std::process::id();
        // An interface name has at most 15 characters.
        let name = format!("dbl{pid}-{number}");
        // A block for private use (RFC 1918); other tests may run beside these.
        let base = format!("10.{}", 64 + (pid + number) % 128);
        let shell = Shell::start(NETWORK, &[&name, &base, &hosts.to_string()]);
        assert_eq!(shell.answer(), "ready", "a network cannot be made");
        Self { name, base, shell }
    }

    #[track_caller]
    fn order(&self, order: &str, host: usize) {
        let answer = self.shell.ask(&format!("{order} {}", host + 1));
        assert_eq!(answer, format!("{order} 0"));
    }

    /// Returns the name of a host's namespace.
    pub(crate) fn namespace(&self, host: usize) -> String {
        format!("{}-{}", self.name, host + 1)
    }

    /// Returns the address at which the other hosts reach one.
    pub(crate) fn among_peers(&self, host: usize) -> String {
        format!("{}.{}.2", self.base, host + 1)
    }

    /// Returns the address at which the tests reach a host.
    pub(crate) fn for_tests(&self, host: usize) -> String {
        format!("{}.{}.2", self.base, host + 101)
    }

    /// Isolates a host from the others. The tests still reach them all.
    #[track_caller]
    pub(crate) fn cut(&self, host: usize) {
        self.order("cut", host);
    }

    /// Undoes [`cut`](Self::cut).
    #[track_caller]
    pub(crate) fn mend(&self, host: usize) {
        self.order("mend", host);
    }
}
