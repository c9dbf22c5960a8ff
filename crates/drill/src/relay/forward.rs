//! Forwards a worker's connections to its servers, and holds chosen messages back.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
    time::{Duration, Instant},
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{
        TcpListener, TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    sync::{Mutex, mpsc, oneshot, watch},
    task::JoinSet,
};

use super::{
    landmark::Aim,
    traffic::{Sent, Traffic},
};

const BUFFER_BYTES: usize = 64 * 1024;

/// The relay of one copy of the worker. Dropping it closes all of its connections.
pub(crate) struct Relay {
    shared: Arc<Shared>,
    held: mpsc::UnboundedReceiver<HeldMessage>,
    listeners: JoinSet<()>,
}

struct Shared {
    traffic: watch::Sender<Traffic>,
    /// All data from the worker passes this lock in order, so a held message also holds the other connections.
    gate: Mutex<Aim>,
    held: mpsc::UnboundedSender<HeldMessage>,
    /// The connections that the drill has ended.
    ended: watch::Sender<Vec<usize>>,
}

/// A message that the relay has not delivered yet.
pub(crate) struct HeldMessage {
    pub(crate) number: usize,
    release: oneshot::Sender<()>,
}

impl HeldMessage {
    pub(crate) fn deliver(self) {
        drop(self.release);
    }
}

impl Relay {
    /// With `keeps_data`, the traffic has all that the worker sends.
    pub(crate) fn new(aim: Aim, keeps_data: bool) -> Self {
        let (sender, held) = mpsc::unbounded_channel();
        let shared = Shared {
            traffic: watch::Sender::default(),
            gate: Mutex::new(aim),
            held: sender,
            ended: watch::Sender::default(),
        };
        shared.record(|traffic| traffic.keeps_data = keeps_data);

        Self {
            shared: Arc::new(shared),
            held,
            listeners: JoinSet::new(),
        }
    }

    /// Opens a loopback port that leads to one server of a route, and returns its number.
    pub(crate) async fn listen(&mut self, route: usize, server: &[SocketAddr]) -> io::Result<u16> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let port = listener.local_addr()?.port();
        let shared = Arc::clone(&self.shared);
        self.listeners
            .spawn(accept(listener, route, server.into(), shared));
        Ok(port)
    }

    /// Waits until the worker sends one of the messages to hold.
    pub(crate) async fn next_held(&mut self) -> Option<HeldMessage> {
        self.held.recv().await
    }

    /// Like [`Self::next_held`], for a worker that has exited. Its last message may not have been read yet.
    pub(crate) async fn last_held(&mut self, limit: Duration) -> Option<HeldMessage> {
        let mut changes = self.shared.traffic.subscribe();
        let closed = async { drop(changes.wait_for(Traffic::is_closed).await) };

        tokio::select! {
            biased;
            message = self.held.recv() => message,
            _ = tokio::time::timeout(limit, closed) => None,
        }
    }

    /// Delivers the messages that the drill has not taken, and all later ones.
    pub(crate) fn stop_holding(&mut self) {
        self.held.close();
        while let Ok(message) = self.held.try_recv() {
            message.deliver();
        }
    }

    /// Closes the connections whose data matches, and waits up to `limit` until their servers have closed them too.
    pub(crate) async fn end_connections(&self, matches: impl Fn(&Sent) -> bool, limit: Duration) {
        let sent = self.traffic().sent();
        let connections: Vec<_> = (0..sent.len())
            .filter(|index| matches(&sent[*index]))
            .collect();

        self.shared
            .ended
            .send_modify(|ended| ended.extend(&connections));
        let are_closed = |traffic: &Traffic| {
            connections
                .iter()
                .all(|index| traffic.is_connection_closed(*index))
        };
        self.until(limit, are_closed).await;
    }

    /// The traffic so far. Do not keep it across an `await`: that would block the relay.
    pub(crate) fn traffic(&self) -> watch::Ref<'_, Traffic> {
        self.shared.traffic.borrow()
    }

    /// Returns whether the traffic meets a condition within `limit`.
    pub(crate) async fn until(
        &self,
        limit: Duration,
        condition: impl Fn(&Traffic) -> bool,
    ) -> bool {
        let mut changes = self.shared.traffic.subscribe();
        let is_met = async { changes.wait_for(condition).await.is_ok() };
        tokio::time::timeout(limit, is_met).await.unwrap_or(false)
    }
}

impl Shared {
    fn record<T: Default>(&self, change: impl FnOnce(&mut Traffic) -> T) -> T {
        let mut result = T::default();
        self.traffic.send_modify(|traffic| result = change(traffic));
        result
    }

    /// Returns when `data` may go to the server.
    async fn admit(&self, connection: usize, data: &[u8]) {
        let mut aim = self.gate.lock().await;
        let number = self.record(|traffic| traffic.receive(connection, data, Instant::now()));
        let Some(number) = number else { return };
        let marks = self.traffic.borrow().messages[number - 1].marks;
        if !aim.hits(number, marks) {
            return;
        }

        let (release, released) = oneshot::channel();
        drop(self.held.send(HeldMessage { number, release }));
        released.await.ok();
    }
}

async fn accept(
    listener: TcpListener,
    route: usize,
    server: Arc<[SocketAddr]>,
    shared: Arc<Shared>,
) {
    let mut connections = JoinSet::new();
    while let Ok((worker, _)) = listener.accept().await {
        connections.spawn(connect(
            worker,
            route,
            Arc::clone(&server),
            Arc::clone(&shared),
        ));
    }
}

async fn connect(
    mut worker: TcpStream,
    route: usize,
    server: Arc<[SocketAddr]>,
    shared: Arc<Shared>,
) {
    let connection = shared.record(|traffic| traffic.open(route));
    let mut server = match TcpStream::connect(&server[..]).await {
        Ok(server) => server,
        Err(error) => {
            return shared.record(|traffic| {
                traffic.unreachable = Some((route, error.to_string()));
                traffic.close(connection, Instant::now());
            });
        }
    };

    // Nagle's algorithm would delay each small message.
    drop(worker.set_nodelay(true));
    drop(server.set_nodelay(true));
    let (from_worker, to_worker) = worker.split();
    let (from_server, mut to_server) = server.split();

    let mut ended = shared.ended.subscribe();
    let requests = async {
        tokio::select! {
            biased;
            () = async { drop(ended.wait_for(|ended| ended.contains(&connection)).await) } => {}
            () = forward_requests(from_worker, &mut to_server, connection, &shared) => {}
        }
        drop(to_server.shutdown().await);
    };
    tokio::join!(
        requests,
        forward_answers(from_server, to_worker, connection, &shared)
    );
}

async fn forward_requests(
    mut worker: ReadHalf<'_>,
    server: &mut WriteHalf<'_>,
    connection: usize,
    shared: &Shared,
) {
    let mut buffer = vec![0; BUFFER_BYTES];
    while let Ok(length @ 1..) = worker.read(&mut buffer).await {
        let data = &buffer[..length];
        shared.admit(connection, data).await;
        if server.write_all(data).await.is_err() {
            break;
        }
        shared.record(|traffic| traffic.forward(connection, Instant::now()));
    }
}

async fn forward_answers(
    mut server: ReadHalf<'_>,
    mut worker: WriteHalf<'_>,
    connection: usize,
    shared: &Shared,
) {
    let mut buffer = vec![0; BUFFER_BYTES];
    while let Ok(length @ 1..) = server.read(&mut buffer).await {
        shared.record(|traffic| traffic.answer(connection, Instant::now()));
        if worker.write_all(&buffer[..length]).await.is_err() {
            break;
        }
    }

    shared.record(|traffic| traffic.close(connection, Instant::now()));
    drop(worker.shutdown().await);
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    const LIMIT: Duration = Duration::from_mins(1);

    #[tokio::test]
    async fn a_message_just_before_the_exit_is_still_held() {
        for (last_message, expected) in [("goodbye", Some(1)), ("", None)] {
            let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
            let mut relay = Relay::new(Aim::Numbers([1].into()), false);
            let port = relay
                .listen(0, &[server.local_addr().unwrap()])
                .await
                .unwrap();
            let mut worker = std::net::TcpStream::connect((Ipv4Addr::LOCALHOST, port)).unwrap();
            let (mut session, _) = server.accept().await.unwrap();
            tokio::spawn(async move { session.read_to_end(&mut Vec::new()).await });

            // The relay gets no turn between these steps.
            worker.write_all(last_message.as_bytes()).unwrap();
            drop(worker);
            let held = relay.last_held(LIMIT).await;

            assert_eq!(held.map(|message| message.number), expected);
        }
    }
}
