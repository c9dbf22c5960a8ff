//! Finds a worker's direct connections to a server, from Linux's `/proc`. Elsewhere it finds none.

use std::{
    collections::BTreeSet,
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
        .filter(|(inode, [_, peer])| inodes.contains(inode) && peer.port() != 0);
    own.map(|(_, [_, peer])| peer).collect()
}

/// Both ends of each TCP connection on this machine. A closed one stays for a minute.
pub(crate) fn connections() -> BTreeSet<[SocketAddr; 2]> {
    table().into_iter().map(|(_, ends)| ends).collect()
}

/// The inode, the local address and the remote address of each TCP socket.
fn table() -> Vec<(String, [SocketAddr; 2])> {
    let parse = |row: &str| {
        let columns: Vec<_> = row.split_whitespace().collect();
        Some((
            (*columns.get(9)?).to_owned(),
            [
                parse_address(columns.get(1)?)?,
                parse_address(columns.get(2)?)?,
            ],
        ))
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
