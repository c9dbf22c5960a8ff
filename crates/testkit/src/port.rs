//! Allocates TCP ports for servers that run as child processes. An in-process server binds port 0 instead.

use std::{
    net::{SocketAddr, UdpSocket},
    ops::Range,
    sync::Mutex,
};

use tokio::net::TcpSocket;

/// Below the kernel's ephemeral range, so that no outgoing connection or bind to port 0 takes one, and below
/// the range of `hack/servers/postgres/server.sh`.
const PORTS: Range<u16> = 10_300..12_000;

/// Reserves a loopback TCP port until this process exits, so a server can also be restarted on it.
///
/// The reservation is a UDP socket on the same port number. It excludes other threads and test processes, and
/// leaves the TCP port free for the server.
pub fn reserve_port() -> u16 {
    static RESERVATIONS: Mutex<Vec<UdpSocket>> = Mutex::new(Vec::new());
    for port in PORTS {
        let address = SocketAddr::from(([127, 0, 0, 1], port));
        if let Ok(reservation) = UdpSocket::bind(address)
            && has_no_listener(address)
        {
            RESERVATIONS.lock().unwrap().push(reservation);
            return port;
        }
    }
    panic!("all ports in {PORTS:?} are in use");
}

/// The probe never listens, so it cannot block the server even if a concurrent fork briefly inherits it.
fn has_no_listener(address: SocketAddr) -> bool {
    let probe = TcpSocket::new_v4().unwrap();
    probe.set_reuseaddr(true).unwrap();
    probe.bind(address).is_ok()
}
