//! The stream beneath a connection. It keeps the password from a server whose identity is not verified.
//!
//! The driver answers any server's request for the password in clear text, and has no setting against that. So the
//! [`Stream`] fails when it reads that request. The driver uses the stream only for TLS, so [`Transport`] also takes
//! over the fallback to plaintext.

use std::{
    error::Error,
    io,
    pin::Pin,
    task::{Context, Poll, ready},
};

use futures::future::BoxFuture;
use postgres_protocol::message::backend::AUTHENTICATION_TAG;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio_postgres::{
    Config, Socket,
    config::{SslMode, SslNegotiation},
    tls::{ChannelBinding, MakeTlsConnect, TlsConnect, TlsStream},
};
use tokio_postgres_rustls::MakeRustlsConnect;
use tokio_util::either::Either;

type RustlsConnect = <MakeRustlsConnect as MakeTlsConnect<Socket>>::TlsConnect;
type RustlsStream = <MakeRustlsConnect as MakeTlsConnect<Socket>>::Stream;

/// The protocol's message `SSLRequest`: its length, and the code 1234.5679.
const SSL_REQUEST: [u8; 8] = [0, 0, 0, 8, 0x04, 0xd2, 0x16, 0x2f];
/// The length of a request for authentication, up to the end of its method.
const REQUEST_LENGTH: usize = 9;

/// Whether a server may ask for the password itself, as the methods `password`, `ldap`, `pam` and `radius` do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClearPassword {
    Sent,
    Withheld,
}

/// The server has asked for a password that is withheld.
#[derive(Debug, thiserror::Error)]
#[error("the server asks for the password in clear text")]
pub(super) struct PasswordWithheld;

impl PasswordWithheld {
    pub(super) fn is_cause_of(error: &tokio_postgres::Error) -> bool {
        let io = error
            .source()
            .and_then(<dyn Error>::downcast_ref::<io::Error>);
        io.and_then(io::Error::get_ref)
            .is_some_and(<dyn Error + Send + Sync>::is::<Self>)
    }
}

/// Turns sockets into [`Stream`]s. `T` is the TLS connector, for all hosts or for one.
#[derive(Clone)]
pub(super) struct Transport<T = MakeRustlsConnect> {
    tls: T,
    password: ClearPassword,
    /// Whether it asks for TLS itself, and continues without if the server declines.
    may_fall_back: bool,
}

impl Transport {
    /// In mode `Prefer`, this changes `config` so that the driver hands over each socket before it has sent anything.
    pub(super) fn new(
        config: &mut Config,
        tls: MakeRustlsConnect,
        password: ClearPassword,
    ) -> Self {
        let may_fall_back = config.get_ssl_mode() == SslMode::Prefer;
        if may_fall_back {
            config
                .ssl_mode(SslMode::Require)
                .ssl_negotiation(SslNegotiation::Direct);
        }

        // The driver hands over no socket without a host name.
        if may_fall_back && config.get_hosts().is_empty() {
            let hosts: Vec<_> = config
                .get_hostaddrs()
                .iter()
                .map(ToString::to_string)
                .collect();
            for host in hosts {
                config.host(host);
            }
        }

        Self {
            tls,
            password,
            may_fall_back,
        }
    }
}

impl MakeTlsConnect<Socket> for Transport {
    type Stream = Stream;
    type TlsConnect = Transport<RustlsConnect>;
    type Error = <MakeRustlsConnect as MakeTlsConnect<Socket>>::Error;

    fn make_tls_connect(&mut self, host: &str) -> Result<Self::TlsConnect, Self::Error> {
        Ok(Transport {
            tls: MakeTlsConnect::<Socket>::make_tls_connect(&mut self.tls, host)?,
            password: self.password,
            may_fall_back: self.may_fall_back,
        })
    }
}

impl TlsConnect<Socket> for Transport<RustlsConnect> {
    type Stream = Stream;
    type Error = io::Error;
    type Future = BoxFuture<'static, io::Result<Stream>>;

    fn connect(self, mut socket: Socket) -> Self::Future {
        Box::pin(async move {
            let inner = if self.may_fall_back && !offers_tls(&mut socket).await? {
                Either::Left(socket)
            } else {
                Either::Right(self.tls.connect(socket).await?)
            };

            Ok(Stream {
                inner,
                first_bytes: (self.password == ClearPassword::Withheld).then(Vec::new),
            })
        })
    }
}

async fn offers_tls(socket: &mut Socket) -> io::Result<bool> {
    socket.write_all(&SSL_REQUEST).await?;
    Ok(socket.read_u8().await? == b'S')
}

/// A socket, with or without TLS.
pub(super) struct Stream {
    inner: Either<Socket, RustlsStream>,
    /// What the server has sent, while its first message still has to be checked. The driver accepts a request for the
    /// password only as that message.
    first_bytes: Option<Vec<u8>>,
}

impl Stream {
    fn check(&mut self, received: &[u8]) -> io::Result<()> {
        let Some(first) = &mut self.first_bytes else {
            return Ok(());
        };

        first.extend(received);
        if let [AUTHENTICATION_TAG, _, _, _, _, 0, 0, 0, 3, ..] = first[..] {
            return Err(io::Error::other(PasswordWithheld));
        }

        if first.len() >= REQUEST_LENGTH {
            self.first_bytes = None;
        }
        Ok(())
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let start = buffer.filled().len();
        ready!(Pin::new(&mut self.inner).poll_read(context, buffer))?;
        Poll::Ready(self.check(&buffer.filled()[start..]))
    }
}

impl AsyncWrite for Stream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(context)
    }
}

impl TlsStream for Stream {
    fn channel_binding(&self) -> ChannelBinding {
        match &self.inner {
            Either::Left(_) => ChannelBinding::none(),
            Either::Right(tls) => tls.channel_binding(),
        }
    }
}
