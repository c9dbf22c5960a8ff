//! A TCP proxy that can silently drop connections, as load balancers do with idle ones, or lead new ones elsewhere.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::watch,
};

/// A running proxy; it ends when it is dropped.
pub struct Proxy {
    pub address: SocketAddr,
    /// Generation counter. Connections from an earlier generation forward nothing.
    generation: Arc<watch::Sender<u64>>,
    /// New connections are closed at once.
    refuses: Arc<AtomicBool>,
    /// The delay of data from clients. `None` holds it back.
    delay: watch::Sender<Option<Duration>>,
    /// Replaces the targets for new connections.
    redirected: watch::Sender<Option<SocketAddr>>,
    accepting: tokio::task::JoinHandle<()>,
}

impl Proxy {
    pub async fn to(target: SocketAddr) -> Self {
        Self::round_robin(vec![target]).await
    }

    /// Starts a proxy that distributes new connections over the targets, round-robin.
    pub async fn round_robin(targets: Vec<SocketAddr>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let generation = Arc::new(watch::Sender::new(0));
        let generations = Arc::clone(&generation);
        let refuses = Arc::new(AtomicBool::new(false));
        let refused = Arc::clone(&refuses);
        let delay = watch::Sender::new(Some(Duration::ZERO));
        let delays = delay.subscribe();
        let (redirected, redirection) = watch::channel(None);
        let accepting = tokio::spawn(async move {
            let mut next = targets.into_iter().cycle();
            while let (Ok((client, _)), Some(target)) = (listener.accept().await, next.next()) {
                if refused.load(Ordering::Relaxed) {
                    continue;
                }
                let target = redirection.borrow().unwrap_or(target);
                let Ok(server) = TcpStream::connect(target).await else {
                    continue;
                };
                tokio::spawn(pipe(
                    client,
                    server,
                    generations.subscribe(),
                    delays.clone(),
                ));
            }
        });
        Self {
            address,
            generation,
            refuses,
            delay,
            redirected,
            accepting,
        }
    }

    /// Leads new connections to another target. Existing ones keep working.
    pub fn redirect(&self, target: SocketAddr) {
        self.redirected.send_replace(Some(target));
    }

    /// Sets whether new connections are refused. Refusing also silently drops the existing ones.
    pub fn refuse(&self, refuses: bool) {
        self.refuses.store(refuses, Ordering::Relaxed);
        if refuses {
            self.drop_silently();
        }
    }

    /// Holds back or releases data from clients, to simulate network delay.
    pub fn hold(&self, holds: bool) {
        self.delay.send_replace((!holds).then_some(Duration::ZERO));
    }

    /// Delays all data from clients, to simulate a slow server.
    pub fn slow_down(&self, delay: Duration) {
        self.delay.send_replace(Some(delay));
    }

    /// Stops forwarding on existing connections without closing them. New connections work.
    pub fn drop_silently(&self) {
        self.generation.send_modify(|generation| *generation += 1);
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

/// Copies both ways until one end closes. After a generation change, the sockets stay open but nothing is
/// copied.
async fn pipe(
    client: TcpStream,
    server: TcpStream,
    mut generations: watch::Receiver<u64>,
    mut delays: watch::Receiver<Option<Duration>>,
) {
    let initial_generation = *generations.borrow_and_update();
    let (mut client_reader, mut client_writer) = client.into_split();
    let (mut server_reader, mut server_writer) = server.into_split();
    let forwarding = async {
        tokio::select! {
            () = copy(&mut client_reader, &mut server_writer, Some(&mut delays)) => {}
            () = copy(&mut server_reader, &mut client_writer, None) => {}
        }
    };
    tokio::select! {
        // Check the generation first, so that data arriving at the moment of a drop is not forwarded.
        biased;
        ended = generations.wait_for(|now| *now != initial_generation) => if ended.is_err() { return },
        () = forwarding => return,
    }
    // Held open until the proxy is gone.
    while generations.changed().await.is_ok() {}
}

async fn copy(
    from: &mut (impl AsyncReadExt + Unpin),
    to: &mut (impl AsyncWriteExt + Unpin),
    mut delays: Option<&mut watch::Receiver<Option<Duration>>>,
) {
    let mut buffer = vec![0; 64 * 1024];
    while let Ok(count @ 1..) = from.read(&mut buffer).await {
        if let Some(delays) = &mut delays {
            let Ok(Some(delay)) = delays.wait_for(Option::is_some).await.map(|delay| *delay) else {
                return;
            };
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
        }
        if to.write_all(&buffer[..count]).await.is_err() {
            return;
        }
    }
}
