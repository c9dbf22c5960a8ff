//! Finds a worker's direct connections to a server, from Linux's `/proc`. Elsewhere it finds none.

use std::{
    collections::BTreeSet,
    fs,
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
};

/// The remote addresses of the TCP connections that a process group has open.
pub(crate) fn peers_of_group(group: i32) -> Vec<SocketAddr> {
    let inodes: BTreeSet<String> = entries(Path::new("/proc"))
        .filter(|process| group_of(process) == Some(group))
        .flat_map(|process| entries(&process.join("fd")))
        .filter_map(|descriptor| socket_inode(&descriptor))
        .collect();
    if inodes.is_empty() {
        return Vec::new();
    }

    let tables = ["/proc/net/tcp", "/proc/net/tcp6"].map(fs::read_to_string);
    tables
        .iter()
        .flatten()
        .flat_map(|table| table.lines().filter_map(parse_connection))
        .filter(|(inode, _)| inodes.contains(*inode))
        .map(|(_, peer)| peer)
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

fn group_of(process: &Path) -> Option<i32> {
    let stat = fs::read_to_string(process.join("stat")).ok()?;
    // The program's name is followed by the state, the parent and the group.
    let (_, fields) = stat.rsplit_once(") ")?;
    fields.split(' ').nth(2)?.parse().ok()
}

fn socket_inode(descriptor: &Path) -> Option<String> {
    let target = fs::read_link(descriptor).ok()?;
    let inode = target
        .to_str()?
        .strip_prefix("socket:[")?
        .strip_suffix(']')?;
    Some(inode.to_owned())
}

/// Returns the inode and the remote address in a row of `/proc/net/tcp` or `tcp6`.
fn parse_connection(row: &str) -> Option<(&str, SocketAddr)> {
    let columns: Vec<_> = row.split_whitespace().collect();
    let (words, port) = columns.get(2)?.split_once(':')?;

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
    Some((columns.get(9)?, SocketAddr::new(ip, port)))
}
