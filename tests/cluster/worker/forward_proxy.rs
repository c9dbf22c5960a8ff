//! An HTTP CONNECT and SOCKS5 proxy that requires a login and forwards to one port on loopback.

use std::{
    io,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, copy_bidirectional},
    net::{TcpListener, TcpStream},
};

/// Runs until the test's runtime ends.
pub struct ForwardProxy {
    address: SocketAddr,
    tunnels: Arc<AtomicUsize>,
}

impl ForwardProxy {
    pub async fn to(port: u16) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let proxy = Self {
            address: listener.local_addr().unwrap(),
            tunnels: Arc::default(),
        };
        let tunnels = Arc::clone(&proxy.tunnels);
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(serve(client, port, Arc::clone(&tunnels)));
            }
        });
        proxy
    }

    pub fn url(&self, scheme: &str) -> String {
        format!("{scheme}://user:p%40ss@{}", self.address)
    }

    /// The number of tunnels opened so far.
    pub fn tunnels(&self) -> usize {
        self.tunnels.load(Ordering::Relaxed)
    }
}

async fn serve(mut client: TcpStream, port: u16, tunnels: Arc<AtomicUsize>) -> io::Result<()> {
    let is_socks = client.read_u8().await? == 5;
    let is_accepted = if is_socks {
        socks_handshake(&mut client, port).await?
    } else {
        http_handshake(&mut client, port).await?
    };
    if is_accepted {
        tunnels.fetch_add(1, Ordering::Relaxed);
        copy_bidirectional(
            &mut client,
            &mut TcpStream::connect(("127.0.0.1", port)).await?,
        )
        .await?;
    }
    Ok(())
}

async fn http_handshake(client: &mut TcpStream, port: u16) -> io::Result<bool> {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(client.read_u8().await?.into());
    }
    let is_accepted =
        head.contains(&format!(":{port} HTTP/1.1")) && head.contains("Basic dXNlcjpwQHNz");
    let status = if is_accepted {
        "200 OK"
    } else {
        "407 Proxy Authentication Required"
    };
    client
        .write_all(format!("HTTP/1.1 {status}\r\n\r\n").as_bytes())
        .await?;
    Ok(is_accepted)
}

/// RFC 1928, with the login of RFC 1929.
async fn socks_handshake(client: &mut TcpStream, port: u16) -> io::Result<bool> {
    const DOMAIN_NAME: u8 = 3;
    let _methods = read_field(client).await?;
    client.write_all(&[5, 2]).await?;
    let _version = client.read_u8().await?;
    if read_field(client).await? != b"user" || read_field(client).await? != b"p@ss" {
        return Ok(false);
    }
    client.write_all(&[1, 0]).await?;
    let [.., address_type] = client.read_u32().await?.to_be_bytes();
    let _host = if address_type == DOMAIN_NAME {
        read_field(client).await?
    } else {
        client.read_u32().await?.to_be_bytes().to_vec()
    };
    let is_accepted = client.read_u16().await? == port;
    client
        .write_all(&[5, u8::from(!is_accepted), 0, 1, 0, 0, 0, 0, 0, 0])
        .await?;
    Ok(is_accepted)
}

/// Reads a field that is prefixed with its length.
async fn read_field(client: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut field = vec![0; client.read_u8().await?.into()];
    client.read_exact(&mut field).await?;
    Ok(field)
}
