//! Finds a worker's direct connections to a server, from Linux's `/proc`. Elsewhere it finds none.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
    sync::mpsc::{self, RecvTimeoutError},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use crate::descendants::Family;

/// After each look, the watch pauses for this many times as long, so that it leaves the CPU to the worker.
const PAUSE_FACTOR: u32 = 7;
const MIN_PAUSE: Duration = Duration::from_millis(2);

/// How `/proc/net/tcp` marks the timer of a closed connection.
const TIME_WAIT_TIMER: &str = "03:";

/// Collects the addresses that a copy connects to. A very short connection can escape it.
///
/// It has a thread of its own, because the relay must not wait for `/proc`.
pub(crate) struct PeerWatch {
    stop: mpsc::Sender<()>,
    thread: JoinHandle<BTreeSet<SocketAddr>>,
}

impl PeerWatch {
    pub(crate) fn start(family: Family) -> Self {
        let (stop, stopped) = mpsc::channel();
        let thread = thread::spawn(move || {
            let mut peers = BTreeSet::new();
            loop {
                let began = Instant::now();
                peers.extend(peers_of(&family.pids()));

                let pause = MIN_PAUSE.max(began.elapsed() * PAUSE_FACTOR);
                if stopped.recv_timeout(pause) != Err(RecvTimeoutError::Timeout) {
                    return peers;
                }
            }
        });

        Self { stop, thread }
    }

    pub(crate) fn finish(self) -> BTreeSet<SocketAddr> {
        drop(self.stop);
        self.thread.join().unwrap_or_default()
    }
}

/// The remote addresses of the TCP connections that some processes have open.
pub(crate) fn peers_of(pids: &[i32]) -> Vec<SocketAddr> {
    let inodes: BTreeSet<String> = pids
        .iter()
        .flat_map(|pid| entries(Path::new(&format!("/proc/{pid}/fd"))))
        .filter_map(|descriptor| socket_inode(&descriptor))
        .collect();
    if inodes.is_empty() {
        return Vec::new();
    }

    // A listening socket has no remote port.
    let own = table()
        .into_iter()
        .filter(|socket| inodes.contains(&socket.inode) && socket.ends[1].port() != 0);
    own.map(|socket| socket.ends[1]).collect()
}

/// The TCP connections on this machine at one moment, by their ends. A closed one stays for a minute, and has the time that is left.
pub(crate) struct Connections(BTreeMap<[SocketAddr; 2], Option<u64>>);

impl Connections {
    pub(crate) fn read() -> Self {
        let sockets = table().into_iter();
        Self(
            sockets
                .map(|socket| (socket.ends, socket.ticks_left))
                .collect(),
        )
    }

    /// Whether a connection to `server` was opened since `earlier`.
    pub(crate) fn has_new(&self, earlier: &Self, server: SocketAddr) -> bool {
        let mut with_server = self
            .0
            .iter()
            .filter(|(ends, _)| ends.iter().any(|end| is_same_server(*end, server)));

        with_server.any(|(ends, ticks_left)| match earlier.0.get(ends) {
            None => true,
            // On loopback, Linux gives the port of a closed connection to a new one. Its minute then begins again.
            Some(Some(before)) => ticks_left.is_none_or(|now| now > *before),
            Some(None) => false,
        })
    }
}

/// A row of the kernel's table of TCP sockets.
struct Socket {
    inode: String,
    /// The local and the remote address.
    ends: [SocketAddr; 2],
    /// For a closed connection, the time until the kernel forgets it.
    ticks_left: Option<u64>,
}

fn table() -> Vec<Socket> {
    let parse = |row: &str| {
        let columns: Vec<_> = row.split_whitespace().collect();
        let ticks_left = columns.get(5)?.strip_prefix(TIME_WAIT_TIMER);
        Some(Socket {
            inode: (*columns.get(9)?).to_owned(),
            ends: [
                parse_address(columns.get(1)?)?,
                parse_address(columns.get(2)?)?,
            ],
            ticks_left: ticks_left.and_then(|ticks| u64::from_str_radix(ticks, 16).ok()),
        })
    };

    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(fs::read_to_string);
    tables
        .iter()
        .flatten()
        .flat_map(|table| table.lines().filter_map(parse))
        .collect()
}

/// Whether two addresses lead to the same server. It may listen on several loopback addresses.
pub(crate) fn is_same_server(one: SocketAddr, other: SocketAddr) -> bool {
    let ip = one.ip().to_canonical();
    let other_ip = other.ip().to_canonical();
    one.port() == other.port() && (ip == other_ip || ip.is_loopback() && other_ip.is_loopback())
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = fs::read_dir(folder).into_iter().flatten();
    entries.flatten().map(|entry| entry.path())
}

fn socket_inode(descriptor: &Path) -> Option<String> {
    let target = fs::read_link(descriptor).ok()?;
    let inode = target
        .to_str()?
        .strip_prefix("socket:[")?
        .strip_suffix(']')?;
    Some(inode.to_owned())
}

fn parse_address(text: &str) -> Option<SocketAddr> {
    let (words, port) = text.split_once(':')?;

    // The address consists of 32-bit words in the machine's byte order.
    let mut bytes = Vec::new();
    for start in (0..words.len()).step_by(8) {
        let word = u32::from_str_radix(words.get(start..start + 8)?, 16).ok()?;
        bytes.extend(word.to_ne_bytes());
    }
    let ip = <[u8; 4]>::try_from(&bytes[..])
        .map(IpAddr::from)
        .or_else(|_| <[u8; 16]>::try_from(&bytes[..]).map(IpAddr::from))
        .ok()?;

    let port = u16::from_str_radix(port, 16).ok()?;
    Some(SocketAddr::new(ip, port))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_is_new_also_if_it_has_the_port_of_a_closed_one() {
        let address = |port| SocketAddr::from(([127, 0, 0, 1], port));
        let (server, other_server) = (address(6379), address(5432));
        let from = |port, ticks_left| Connections([([address(port), server], ticks_left)].into());
        let (open, closed) = (from(40_000, None), from(40_000, Some(3_000)));

        assert!(from(40_002, Some(1_000)).has_new(&closed, server));
        assert!(from(40_000, Some(5_990)).has_new(&closed, server));
        assert!(open.has_new(&closed, server));

        assert!(!open.has_new(&open, server));
        assert!(!closed.has_new(&open, server));
        assert!(!closed.has_new(&closed, server));
        assert!(!from(40_000, Some(2_990)).has_new(&closed, server));
        assert!(!from(40_002, None).has_new(&closed, other_server));
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_closed_connection_is_listed_with_its_time() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let server = listener.local_addr().unwrap();
        let before = Connections::read();

        let client = std::net::TcpStream::connect(server).unwrap();
        let ends = [client.local_addr().unwrap(), server];
        drop(client);
        drop(listener.accept().unwrap());

        fencedlock_testkit::eventually_blocking("the closed connection", || {
            let after = Connections::read();
            matches!(after.0.get(&ends), Some(Some(_))) && after.has_new(&before, server)
        });
    }
}
