//! Builds every API client of the commands and the operator.

use std::sync::Arc;

use http::{Request, header::AUTHORIZATION};
use kube::{
    Client, Config,
    client::{Body, ConfigExt, retry::RetryPolicy},
    config::{KubeConfigOptions, Kubeconfig},
};
use tower::{BoxError, ServiceBuilder, retry::RetryLayer};

use super::{
    kubeconfig,
    oidc::Oidc,
    proxy,
    transport::{Timeouts, secret_header, transport},
};

/// A cluster and the credentials for it.
pub struct Cluster {
    /// The address and the credentials.
    pub config: Config,
    /// The kubeconfig's context; `None` with a pod's ServiceAccount.
    pub context: Option<String>,
    /// The kubeconfig's user.
    user: Option<String>,
}

impl From<Config> for Cluster {
    fn from(config: Config) -> Self {
        Self {
            config,
            context: None,
            user: None,
        }
    }
}

impl Cluster {
    /// Loads the given context, else the current one, else the pod's ServiceAccount.
    ///
    /// # Errors
    /// If no kubeconfig or ServiceAccount can be loaded.
    pub async fn load(context: Option<&str>) -> Result<Self, BoxError> {
        let options = KubeConfigOptions {
            context: context.map(str::to_owned),
            ..KubeConfigOptions::default()
        };
        let selected = kubeconfig::selected()
            .map(Kubeconfig::read_from)
            .transpose()?;
        let mut config = match (&selected, context) {
            (Some(file), _) => Config::from_custom_kubeconfig(file.clone(), &options).await?,
            (None, Some(_)) => Config::from_kubeconfig(&options).await?,
            (None, None) => Config::infer().await?,
        };

        // Only the in-cluster configuration has its CA in a file. It uses no proxy: a pod's HTTPS_PROXY is
        // meant for the command under `fencedlock run`, and rarely leads back into the cluster.
        if config.root_cert_file.is_some() {
            return Ok(config.into());
        }

        let file = selected.map_or_else(Kubeconfig::read, Ok)?;
        let name = context.map(str::to_owned).or(file.current_context);
        let context = file
            .contexts
            .into_iter()
            .find(|entry| Some(&entry.name) == name.as_ref());
        let context = context.and_then(|entry| entry.context).unwrap_or_default();
        let cluster = file
            .clusters
            .into_iter()
            .find(|entry| entry.name == context.cluster);

        // `proxy-url` overrides the environment, including NO_PROXY.
        if cluster
            .and_then(|entry| entry.cluster?.proxy_url)
            .is_none_or(|url| url.is_empty())
        {
            config.proxy_url = proxy::from_environment(&config.cluster_url)?;
        }

        Ok(Self {
            config,
            context: name,
            user: context.user,
        })
    }

    /// A client with a connection pool of its own.
    ///
    /// # Errors
    /// If the TLS or proxy settings cannot be used.
    pub fn client(&self, timeouts: Timeouts) -> Result<Client, BoxError> {
        let mut config = self.config.clone();
        let provider = config
            .auth_info
            .auth_provider
            .take_if(|provider| provider.name == "oidc");
        let oidc = provider.map(|provider| Arc::new(Oidc::new(provider.config, self.user.clone())));

        let transport = transport(&config, timeouts)?;
        let service = ServiceBuilder::new()
            .layer(config.base_uri_layer())
            .option_layer(
                config
                    .default_retry
                    .then(|| RetryLayer::new(RetryPolicy::server_retry())),
            )
            .option_layer(config.auth_layer()?)
            .layer(config.extra_headers_layer()?)
            .service_fn(move |request| send(transport.clone(), oidc.clone(), request));
        Ok(Client::new(service, config.default_namespace))
    }
}

async fn send(
    transport: Client,
    oidc: Option<Arc<Oidc>>,
    mut request: Request<Body>,
) -> Result<http::Response<Body>, BoxError> {
    if let Some(oidc) = oidc {
        // In a task of its own: a refresh that is cancelled halfway would lose the new refresh token.
        let token = tokio::spawn(async move { oidc.id_token().await }).await??;
        request
            .headers_mut()
            .insert(AUTHORIZATION, secret_header(&format!("Bearer {token}"))?);
    }
    Ok(transport.send(request).await?)
}
