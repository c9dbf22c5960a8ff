//! Tells whether a connection to the UI comes from the user who started it. Only Linux shows that.

use std::{
    fs,
    net::{Ipv4Addr, SocketAddr, SocketAddrV4},
    os::unix::fs::MetadataExt,
};

/// The state of an open connection in the kernel's table. A closed one no longer shows its user.
const ESTABLISHED: &str = "01";

/// Whether this process's user has opened the connection from `client` to the UI's `port`.
pub(super) fn is_own_user(client: SocketAddr, port: u16) -> bool {
    let (SocketAddr::V4(client), Ok(table), Ok(process)) = (
        client,
        fs::read_to_string("/proc/net/tcp"),
        fs::metadata("/proc/self"),
    ) else {
        return false;
    };

    let server = SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);
    user_of(&table, client, server) == Some(process.uid())
}

/// The ID of the user who owns the client's socket, according to the text of `/proc/net/tcp`.
fn user_of(table: &str, client: SocketAddrV4, server: SocketAddrV4) -> Option<u32> {
    let [client, server] = [client, server].map(|address| {
        let ip = u32::from_ne_bytes(address.ip().octets());
        format!("{ip:08X}:{:04X}", address.port())
    });

    table.lines().find_map(|row| {
        let columns: Vec<_> = row.split_whitespace().collect();
        let is_match = columns.get(1..4)? == [&*client, &*server, ESTABLISHED];
        columns.get(7).filter(|_| is_match)?.parse().ok()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[cfg(target_endian = "little")]
    fn the_user_is_that_of_the_clients_end_while_it_is_open() {
        let table = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 0100007F:1267 0100007F:9C40 01 00000000:00000000 00:00000000 00000000  1000        0 11
   1: 0100007F:9C40 0100007F:1267 01 00000000:00000000 00:00000000 00000000  1001        0 12
   2: 0100007F:9C41 0100007F:1267 06 00000000:00000000 03:00001000 00000000     0        0 0";
        let address = |port| SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);

        let users =
            [40_000, 40_001, 40_002].map(|port| user_of(table, address(port), address(4711)));

        assert_eq!(users, [Some(1001), None, None]);
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn a_connection_of_this_process_is_of_its_own_user() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let server = listener.local_addr().unwrap();
        let _client = std::net::TcpStream::connect(server).unwrap();
        let (_stream, client) = listener.accept().unwrap();

        assert!(is_own_user(client, server.port()));
    }
}
