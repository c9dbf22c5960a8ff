//! HTTP connections: proxy, TLS, pooling and timeouts.
//!
//! When a control-plane node or a load balancer fails, all open connections can go silent at once, and a
//! proxy in between still acknowledges TCP keepalives. So idle connections are kept briefly, and one
//! unanswered request discards them all.

use std::{error::Error, sync::Arc, time::Duration};

use base64::{Engine, engine::general_purpose::STANDARD};
use http::{HeaderValue, Request, Uri, header::InvalidHeaderValue};
use hyper_timeout::TimeoutConnector;
use hyper_util::{
    client::legacy::{
        Client as HttpClient,
        connect::{
            Connect, HttpConnector,
            proxy::{SocksV5, Tunnel},
        },
    },
    rt::{TokioExecutor, TokioTimer},
};
use kube::{
    Client, Config,
    client::{Body, ConfigExt},
};
use parking_lot::Mutex;
use tower::BoxError;

use super::proxy::{Protocol, Proxy};

/// The timeouts of a client's connections.
#[derive(Clone, Copy, Debug)]
pub struct Timeouts {
    /// The longest wait for the headers of a response.
    response: Duration,
    /// How long an idle connection stays in the pool.
    idle: Duration,
}

impl Timeouts {
    /// Outlasts the API server's own limit of 60 s for a request.
    pub const COMMAND: Self = Self {
        response: Duration::from_secs(65),
        idle: Duration::from_secs(5),
    };
    /// A dead connection delays the operator by at most the sum of the two.
    pub const OPERATOR: Self = Self {
        response: Duration::from_secs(30),
        ..Self::COMMAND
    };
    /// Keeps the connection to one API server for the length of a proof.
    pub const PROOF: Self = Self {
        idle: Duration::from_secs(90),
        ..Self::OPERATOR
    };
}

/// A client that sends requests as they are: it adds neither the server's URL nor an `Authorization` header.
///
/// # Errors
/// If the TLS or proxy settings cannot be used.
pub fn transport(config: &Config, timeouts: Timeouts) -> Result<Client, BoxError> {
    // Fails only if a provider is installed already.
    drop(rustls::crypto::aws_lc_rs::default_provider().install_default());

    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    // The first request would otherwise wait for the acknowledgement of the TLS handshake.
    tcp.set_nodelay(true);
    let Some(proxy) = config.proxy_url.as_ref().map(Proxy::parse).transpose()? else {
        let tls = config.rustls_https_connector_with_connector(tcp)?;
        return Ok(pooled_client(
            TimeoutConnector::new(tls),
            config,
            timeouts,
            None,
        ));
    };

    Ok(match proxy.protocol {
        Protocol::Http => {
            let tls = config.rustls_https_connector_with_connector(tunnel(&proxy, tcp)?)?;
            pooled_client(
                TimeoutConnector::new(tls),
                config,
                timeouts,
                Some(proxy.address),
            )
        }
        Protocol::Https => {
            // kubectl also verifies the proxy with the cluster's TLS settings.
            let to_proxy = config.rustls_https_connector_with_connector(tcp)?;
            let tls = config.rustls_https_connector_with_connector(tunnel(&proxy, to_proxy)?)?;
            pooled_client(
                TimeoutConnector::new(tls),
                config,
                timeouts,
                Some(proxy.address),
            )
        }
        Protocol::Socks5 => {
            let mut socks = SocksV5::new(proxy.address.clone(), tcp);
            if let Some((user, password)) = proxy.login {
                socks = socks.with_auth(user, password);
            }
            let tls = config.rustls_https_connector_with_connector(socks)?;
            pooled_client(
                TimeoutConnector::new(tls),
                config,
                timeouts,
                Some(proxy.address),
            )
        }
    })
}

fn tunnel<C>(proxy: &Proxy, connector: C) -> Result<Tunnel<C>, InvalidHeaderValue> {
    let tunnel = Tunnel::new(proxy.address.clone(), connector);
    Ok(match &proxy.login {
        Some((user, password)) => tunnel.with_auth(basic_auth(user, password)?),
        None => tunnel,
    })
}

pub(super) fn basic_auth(user: &str, password: &str) -> Result<HeaderValue, InvalidHeaderValue> {
    secret_header(&format!(
        "Basic {}",
        STANDARD.encode(format!("{user}:{password}"))
    ))
}

/// A header value that debug output omits.
pub(super) fn secret_header(text: &str) -> Result<HeaderValue, InvalidHeaderValue> {
    let mut value = HeaderValue::from_str(text)?;
    value.set_sensitive(true);
    Ok(value)
}

/// The size of a connection's buffer, and so the limit for a response's headers. By default, a large list would leave
/// half a megabyte with each connection.
const MAX_BUFFER_BYTES: usize = 64 * 1_024;

fn pooled_client<C>(
    mut connector: TimeoutConnector<C>,
    config: &Config,
    timeouts: Timeouts,
    proxy: Option<Uri>,
) -> Client
where
    TimeoutConnector<C>: Connect + Clone + Send + Sync + 'static,
{
    connector.set_connect_timeout(config.connect_timeout);
    connector.set_read_timeout(config.read_timeout);
    connector.set_write_timeout(config.write_timeout);

    let mut builder = HttpClient::builder(TokioExecutor::new());
    builder
        .http1_max_buf_size(MAX_BUFFER_BYTES)
        .pool_timer(TokioTimer::new())
        .pool_idle_timeout(timeouts.idle);

    let pool = Arc::new(Mutex::new(None));
    let service = tower::service_fn(move |request: Request<Body>| {
        let response = pool
            .lock()
            .get_or_insert_with(|| builder.build(connector.clone()))
            .request(request);
        let in_flight = InFlight {
            pool: Some(Arc::clone(&pool)),
        };
        let proxy = proxy.clone();

        async move {
            let response = tokio::time::timeout(timeouts.response, response).await;
            let response = response
                .map_err(|_| format!("no response within {} s", timeouts.response.as_secs()))?;
            let response =
                response.map_err(|error| add_proxy_context(error.into(), proxy.as_ref()))?;
            in_flight.complete();
            Ok::<_, BoxError>(response)
        }
    });
    Client::new(service, &config.default_namespace)
}

/// Discards the pool if a request ends without a response, also when the caller's own timeout drops it. Other
/// requests continue.
struct InFlight<P> {
    pool: Option<Arc<Mutex<Option<P>>>>,
}

impl<P> InFlight<P> {
    fn complete(mut self) {
        self.pool = None;
    }
}

impl<P> Drop for InFlight<P> {
    fn drop(&mut self) {
        if let Some(pool) = &self.pool {
            *pool.lock() = None;
        }
    }
}

fn add_proxy_context(error: BoxError, proxy: Option<&Uri>) -> BoxError {
    let Some(proxy) = proxy else { return error };
    let causes = std::iter::successors(Some::<&dyn Error>(&*error), |error| (*error).source());
    let causes: Vec<_> = causes.map(ToString::to_string).collect();
    format!(
        "through proxy {proxy}: {}. Check proxy-url, HTTPS_PROXY and NO_PROXY",
        causes.join(": ")
    )
    .into()
}
