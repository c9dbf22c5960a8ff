//! Connects to each API server individually. Each loads policies independently, so one may admit a write that
//! the others refuse, and a Service or load balancer exposes only one at a time.
//!
//! Servers are counted by their identity Leases, and identified by process start time, because their
//! responses are otherwise identical. Start with [`ApiServers::connect`].

use std::{
    collections::BTreeSet,
    fmt,
    net::SocketAddr,
    sync::{Arc, OnceLock},
};

use fencedlock_client::{
    apiserver,
    apiserver::{connect::Cluster, transport::Timeouts},
};
use fencedlock_store::StoreError;
use http::{Request, Response};
use hyper_util::client::legacy::connect::HttpInfo;
use k8s_openapi::{
    api::{coordination::v1::Lease, discovery::v1::EndpointSlice},
    jiff::{SignedDuration, Timestamp, Unit},
};
use kube::{Api, Client, Config, api::ListParams, client::ClientBuilder};
use tower::{BoxError, util::MapResultLayer};

/// A DNS name that is in every API server's certificate.
const TLS_SERVER_NAME: &str = "kubernetes.default.svc";
const SERVICE_SELECTOR: &str = "kubernetes.io/service-name=kubernetes";
/// The Lease that each API server renews every ten seconds, in `kube-system`, since Kubernetes 1.26.
const IDENTITY_LEASE_SELECTOR: &str = "apiserver.kubernetes.io/identity=kube-apiserver";
/// An API server counts as stopped when its last renewal is this much older than the newest one. The times
/// come from the API servers' own clocks. A killed server's Lease remains for an hour.
const IDENTITY_LEASE_TIMEOUT: SignedDuration = SignedDuration::from_mins(5);
/// The number of connections per API server before one that never answered is reported as unreachable. With
/// three load-balanced servers, one is missed once in a hundred million runs.
const CONNECTIONS_PER_SERVER: usize = 16;

/// How the API servers are reached.
#[derive(Clone, Default)]
pub enum ApiServers {
    /// Through the configured client only. Individual addresses may be unreachable from outside the cluster.
    #[default]
    Configured,
    /// At the endpoints of the Service `kubernetes`, with the pod's configuration. Servers may share an
    /// address.
    Discovered(Box<Config>),
    /// At the given `host:port` addresses.
    At(Vec<String>, Box<Config>),
    /// Through the given clients, each with a display name.
    These(Vec<(String, Client)>),
}

/// The API servers that could be identified and reached.
pub(crate) struct ApiServerClients {
    /// Each server's name, and a client with a dedicated connection.
    pub(crate) clients: Vec<(String, Client)>,
    /// The reason that other API servers may exist, and the next step.
    pub(crate) incomplete_reason: Option<String>,
    /// A note for the user about the servers that were not tested.
    pub(crate) note: Option<&'static str>,
}

impl ApiServers {
    /// Connects to each API server.
    ///
    /// # Errors
    /// The servers' addresses cannot be determined.
    pub(crate) async fn connect(&self, client: &Client) -> Result<ApiServerClients, StoreError> {
        match self {
            Self::Configured => Ok(ApiServerClients {
                note: Some("outside a cluster only the configured API server was tested"),
                ..ApiServerClients::complete(vec![(
                    "from the kubeconfig".to_owned(),
                    client.clone(),
                )])
            }),
            Self::These(clients) => Ok(ApiServerClients::complete(clients.clone())),
            Self::At(hosts, config) => connect_via(client, hosts, config).await,
            Self::Discovered(config) => {
                let hosts = discover_addresses(client).await?;
                connect_via(client, &hosts, &for_any_address(config)).await
            }
        }
    }

    /// Like [`Self::connect`], but accepts no doubt that these are all API servers, each once.
    ///
    /// # Errors
    /// The servers cannot be counted, or one of them was not reached.
    pub(crate) async fn connect_to_all(
        &self,
        client: &Client,
    ) -> Result<ApiServerClients, StoreError> {
        let (hosts, config) = match self {
            Self::These(_) => return self.connect(client).await,
            Self::Configured if count_servers(client).await? == 1 => {
                return self.connect(client).await;
            }
            Self::Configured => {
                return Err(StoreError::refused(
                    "outside the cluster, only one of several can be reached",
                ));
            }
            Self::At(hosts, config) => (hosts.clone(), (**config).clone()),
            Self::Discovered(config) => {
                (discover_addresses(client).await?, for_any_address(config))
            }
        };

        // Any address may be a load balancer's.
        let (clients, missing) = match (count_servers(client).await?, hosts.as_slice()) {
            (1, [host]) => (vec![(host.clone(), client_at(&config, host)?)], None),
            (count, _) => connect_to_each(&hosts, &config, count).await?,
        };
        missing.map_or_else(
            || Ok(ApiServerClients::complete(clients)),
            |reason| Err(StoreError::unreachable(reason)),
        )
    }
}

impl ApiServerClients {
    const fn complete(clients: Vec<(String, Client)>) -> Self {
        Self {
            clients,
            incomplete_reason: None,
            note: None,
        }
    }
}

/// A server's certificate need not name its own address.
fn for_any_address(config: &Config) -> Config {
    let mut config = config.clone();
    config.tls_server_name = Some(TLS_SERVER_NAME.to_owned());
    config
}

async fn identity_leases(client: &Client) -> kube::Result<Vec<Lease>> {
    let api: Api<Lease> = Api::namespaced(client.clone(), "kube-system");
    apiserver::list_all(&api, ListParams::default().labels(IDENTITY_LEASE_SELECTOR)).await
}

/// The number of running API servers. Fails if the cluster does not show it.
async fn count_servers(client: &Client) -> Result<usize, StoreError> {
    let leases = identity_leases(client).await;
    let leases = leases.map_err(|error| api_error("counting the API servers", &error))?;

    match count_live_servers(&leases, Timestamp::now()) {
        0 => Err(StoreError::refused(
            "kube-system has no API server identity Leases, so their number is unknown",
        )),
        count => Ok(count),
    }
}

/// The addresses behind the Service `kubernetes`. Fails if there are none.
async fn discover_addresses(client: &Client) -> Result<Vec<String>, StoreError> {
    let slices: Api<EndpointSlice> = Api::namespaced(client.clone(), "default");
    let listed = slices
        .list(&ListParams::default().labels(SERVICE_SELECTOR))
        .await;
    let slices = listed.map_err(|error| match error {
                    kube::Error::Api(status) if status.code == 403 => StoreError::refused(
                        "the operator may not list endpointslices.discovery.k8s.io in namespace default, \
                         so it cannot discover the API servers: install the chart with guard.enabled, which \
                         grants this permission",
                    ),
                    error => self::api_error("the API servers' addresses", &error),
                })?;

    let hosts: Vec<_> = slices.items.iter().flat_map(addresses).collect();
    if hosts.is_empty() {
        return Err(StoreError::refused(
            "the Service kubernetes has no endpoints, so the API servers could not be tested",
        ));
    }
    Ok(hosts)
}

/// Connects to the API servers behind `hosts`, including several that share an address.
async fn connect_via(
    client: &Client,
    hosts: &[String],
    config: &Config,
) -> Result<ApiServerClients, StoreError> {
    let leases = identity_leases(client).await;

    let mut clients = Vec::new();
    let mut incomplete_reason = None;
    let mut note = None;
    match leases.map(|leases| count_live_servers(&leases, Timestamp::now())) {
        Ok(0) => {
            note = Some(
                "kube-system has no API server identity Leases, so one server was tested at each address of \
                 the Service kubernetes",
            );
        }
        Ok(count) if count <= hosts.len() => {}
        Ok(count) => (clients, incomplete_reason) = connect_to_each(hosts, config, count).await?,
        Err(error) => {
            let reason = match error {
                kube::Error::Api(status) if status.code == 403 => {
                    "the operator may not list leases.coordination.k8s.io in namespace kube-system: \
                     upgrade the chart with guard.enabled, which grants this permission"
                        .to_owned()
                }
                error => error.to_string(),
            };
            incomplete_reason = Some(format!(
                "the operator cannot count the API servers: {reason}"
            ));
        }
    }

    if clients.is_empty() {
        for host in hosts {
            clients.push((host.clone(), client_at(config, host)?));
        }
    }

    Ok(ApiServerClients {
        clients,
        incomplete_reason,
        note,
    })
}

/// Opens connections until they reach `server_count` different servers. Returns a named client for each server that
/// was reached, and the reason if some are missing.
async fn connect_to_each(
    hosts: &[String],
    config: &Config,
    server_count: usize,
) -> Result<(Vec<(String, Client)>, Option<String>), StoreError> {
    let mut clients = Vec::new();
    let mut start_times = BTreeSet::new();
    let mut failure = None;
    let attempts = server_count.saturating_mul(CONNECTIONS_PER_SERVER);

    for host in hosts.iter().cycle().take(attempts) {
        let client = pinned_client(config, host)?;
        match process_start_time(&client).await {
            Ok(Some(since)) if start_times.insert(since.clone()) => {
                clients.push((format!("{host}, running since {since}"), client));
            }
            Ok(Some(_)) => {}
            Ok(None) => {
                failure = Some(
                    "the operator cannot distinguish them: /metrics/slis does not report the process start \
                     time"
                        .to_owned(),
                );
            }
            Err(kube::Error::Api(status)) if (400..500).contains(&status.code) => {
                failure = Some(if status.code == 403 {
                    "the operator may not get /metrics/slis, which distinguishes them: upgrade the chart \
                     with guard.enabled, which grants this permission"
                        .to_owned()
                } else {
                    format!(
                        "the operator cannot distinguish them: /metrics/slis returns status {}",
                        status.code
                    )
                });
                break;
            }
            Err(error) => failure = Some(format!("{host}: {error}")),
        }

        if clients.len() == server_count {
            return Ok((clients, None));
        }
    }

    let reason = failure.unwrap_or_else(|| {
        format!(
            "{attempts} new connections reached {} of them: configure the load balancer to spread \
             connections over all servers (a stopped server still counts for {} minutes)",
            clients.len(),
            IDENTITY_LEASE_TIMEOUT.as_mins()
        )
    });

    let incomplete_reason = Some(format!(
        "{server_count} API servers share {}, and not all of them could be tested: {reason}",
        hosts.join(", ")
    ));
    Ok((clients, incomplete_reason))
}

/// Counts the API servers that still renew their Lease. A fast clock, on a server or the operator, does not
/// lower the count.
fn count_live_servers(leases: &[Lease], now: Timestamp) -> usize {
    let renewed = |lease: &Lease| lease.spec.as_ref()?.renew_time.as_ref().map(|at| at.0);
    let newest = leases
        .iter()
        .filter_map(renewed)
        .max()
        .unwrap_or(now)
        .min(now);

    leases
        .iter()
        .filter_map(renewed)
        .filter(|renewed| newest.duration_since(*renewed) <= IDENTITY_LEASE_TIMEOUT)
        .count()
}

/// Counts the API servers that renewed their identity Lease within `period`, by the operator's clock.
pub(crate) async fn count_renewed_within(
    client: &Client,
    period: SignedDuration,
) -> kube::Result<usize> {
    let renewals = identity_leases(client)
        .await?
        .into_iter()
        .filter_map(|lease| lease.spec?.renew_time);
    Ok(renewals
        .filter(|renewed| Timestamp::now().duration_since(renewed.0) <= period)
        .count())
}

/// The start time of the responding process, which identifies an API server.
async fn process_start_time(client: &Client) -> kube::Result<Option<String>> {
    let request = Request::get("/metrics/slis")
        .body(Vec::new())
        .map_err(kube::Error::HttpError)?;
    Ok(parse_start_time(&client.request_text(request).await?))
}

fn parse_start_time(metrics: &str) -> Option<String> {
    let value: f64 = metrics
        .lines()
        .find_map(|line| line.strip_prefix("process_start_time_seconds "))?
        .trim()
        .parse()
        .ok()?;

    let since = Timestamp::from_duration(SignedDuration::try_from_secs_f64(value).ok()?).ok()?;
    // The kernel records it in hundredths of a second.
    Some(since.round(Unit::Millisecond).ok()?.to_string())
}

/// A client that rejects responses after a reconnect, because they may come from another API server.
fn pinned_client(config: &Config, host: &str) -> Result<Client, StoreError> {
    let client = client_at(config, host)?;
    let service = tower::service_fn(move |request| {
        let client = client.clone();
        async move { client.send(request).await.map_err(BoxError::from) }
    });

    let builder = ClientBuilder::new(service, &config.default_namespace);
    Ok(builder
        .with_layer(&MapResultLayer::new(same_connection()))
        .build())
}

fn same_connection<B>()
-> impl FnOnce(Result<Response<B>, BoxError>) -> Result<Response<B>, BoxError> + Clone {
    let first: Arc<OnceLock<Option<SocketAddr>>> = Arc::default();
    move |response| {
        let response = response?;
        let local_address = response
            .extensions()
            .get::<HttpInfo>()
            .map(HttpInfo::local_addr);

        if local_address.is_none() || *first.get_or_init(|| local_address) != local_address {
            return Err(
                "the connection was lost, and a new one may lead to another API server".into(),
            );
        }
        Ok(response)
    }
}

/// The addresses of a slice, with their port.
fn addresses(slice: &EndpointSlice) -> Vec<String> {
    let mut ports = slice.ports.iter().flatten().filter(|port| {
        port.name
            .as_deref()
            .is_none_or(|name| name == "https" || name.is_empty())
    });
    let port = ports.find_map(|port| port.port).unwrap_or(443);
    let is_ipv6 = slice.address_type == "IPv6";

    let endpoints = slice
        .endpoints
        .iter()
        .flat_map(|endpoint| &endpoint.addresses);
    endpoints
        .map(|address| {
            if is_ipv6 {
                format!("[{address}]:{port}")
            } else {
                format!("{address}:{port}")
            }
        })
        .collect()
}

fn client_at(config: &Config, host: &str) -> Result<Client, StoreError> {
    let mut config = config.clone();
    config.cluster_url = format!("https://{host}")
        .parse()
        .map_err(|error| invalid_address(host, &error))?;
    Cluster::from(config)
        .client(Timeouts::PROOF)
        .map_err(|error| invalid_address(host, &error))
}

fn invalid_address(host: &str, error: &dyn std::fmt::Display) -> StoreError {
    StoreError::refused(format!(
        "the API server's address {host:?} cannot be used: {error}"
    ))
}

/// Whether the API server answered that this object does not exist. A 404 response that names no object comes
/// from a proxy, or from a server that does not serve the kind at the moment, and proves nothing.
pub(super) fn is_gone(error: &kube::Error, name: &str) -> bool {
    matches!(error, kube::Error::Api(status)
        if status.is_not_found() && status.details.as_ref().is_some_and(|details| details.name == name))
}

/// Converts a failed API request to a backend error.
pub(crate) fn api_error(context: impl fmt::Display, error: &kube::Error) -> StoreError {
    match error {
        kube::Error::Api(status) if matches!(status.code, 408..=410 | 429 | 500..) => {
            StoreError::unreachable(format!("{context}: {}", status.message))
        }
        kube::Error::Api(status) => StoreError::refused(format!("{context}: {}", status.message)),
        other => StoreError::unreachable(other.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_address_is_an_api_server() {
        let slice = |kind: &str, addresses: &[&str]| -> EndpointSlice {
            serde_json::from_value(json!({"metadata": {}, "addressType": kind,
                "endpoints": [{"addresses": addresses}], "ports": [{"name": "https", "port": 6443}]}))
            .unwrap()
        };
        assert_eq!(
            addresses(&slice("IPv4", &["10.0.0.1", "10.0.0.2"])),
            ["10.0.0.1:6443", "10.0.0.2:6443"]
        );
        assert_eq!(addresses(&slice("IPv6", &["fd00::1"])), ["[fd00::1]:6443"]);
    }
    /// A killed API server's Lease remains for an hour, and clocks may be skewed.
    #[test]
    fn an_api_server_counts_while_it_renews_its_lease() {
        let lease = |renewed: Option<&str>| -> Lease {
            serde_json::from_value(json!({"metadata": {}, "spec": {"renewTime": renewed}})).unwrap()
        };
        let now = "2026-01-01T12:00:05Z".parse().unwrap();
        let at = |time: &str| lease(Some(&format!("2026-01-01T{time}.000000Z")));
        let count = |leases: &[Lease]| count_live_servers(leases, now);
        assert_eq!(count(&[]), 0);
        assert_eq!(count(&[at("12:00:00"), at("11:59:52"), at("11:58:00")]), 3);
        assert_eq!(
            count(&[at("12:00:00"), at("11:54:00"), lease(None)]),
            1,
            "one was killed, and one never renewed"
        );
        assert_eq!(
            count(&[at("12:20:00"), at("12:00:00")]),
            2,
            "the first one's clock is ahead"
        );
        assert_eq!(
            count(&[at("11:40:00"), at("11:39:55")]),
            2,
            "the operator's clock is ahead"
        );
    }

    #[test]
    fn process_is_identified_by_its_start_time() {
        let text = "# TYPE process_start_time_seconds gauge\nprocess_start_time_seconds 1.76622519345e+09\n";
        assert_eq!(
            parse_start_time(text).as_deref(),
            Some("2025-12-20T10:06:33.45Z")
        );
        assert_eq!(
            (
                parse_start_time(""),
                parse_start_time("process_start_time_seconds x")
            ),
            (None, None)
        );
    }
}
