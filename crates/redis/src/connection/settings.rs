//! The address, login and certificates of a Redis connection.

use fencedlock_core::{api::TlsMode, util::digest};
use fencedlock_rules::SetupFault;
use fencedlock_store::{
    StoreError,
    resolve::{ResolvedConnection, ServerAddress, TlsPaths},
};
use redis::{
    Client, ClientTlsConfig, ConnectionAddr, ConnectionInfo, IntoConnectionInfo, TlsCertificates,
};

const DEFAULT_PORT: u16 = 6379;

/// Converts resolved settings into the driver's. Its errors are dropped, because they could quote a secret.
pub(crate) fn connection_info(
    mut resolved: ResolvedConnection,
) -> Result<ConnectionInfo, StoreError> {
    let source = resolved.source.clone();
    let invalid_url = || {
        StoreError::setup(
            SetupFault::ConnectionInvalid,
            format!(
                "{source} is not a Redis URL: use redis://USER:PASSWORD@HOST:6379, or rediss:// for TLS"
            ),
        )
    };

    let (info, paths) = match &resolved.address {
        ServerAddress::Url(url) => (url.as_str().into_connection_info(), tls_paths(url)),
        ServerAddress::Host(host, port) => (
            (host.as_str(), port.unwrap_or(DEFAULT_PORT)).into_connection_info(),
            TlsPaths::default(),
        ),
    };
    let info = info.map_err(|_| invalid_url())?;
    let (ConnectionAddr::Tcp(host, port) | ConnectionAddr::TcpTls { host, port, .. }) =
        info.addr().clone()
    else {
        return Err(invalid_url());
    };

    // Key patterns apply to every logical database. The guard's own keys are in database 0.
    let mut login = info
        .redis_settings()
        .clone()
        .set_db(0)
        .set_skip_set_lib_name();
    if let Some(user) = &resolved.user {
        login = login.set_username(user);
    }
    if let Some(password) = &resolved.password {
        login = login.set_password(password);
    }

    let address = match resolved.tls_mode {
        None => info.addr().clone(),
        Some(TlsMode::Disable) => ConnectionAddr::Tcp(host, port),
        // The CRD refuses the modes that verify less.
        Some(_) => ConnectionAddr::TcpTls {
            host,
            port,
            insecure: false,
            tls_params: None,
        },
    };
    let info = info.set_redis_settings(login).set_addr(address);

    if !matches!(info.addr(), ConnectionAddr::TcpTls { .. }) {
        return Ok(info);
    }
    resolved.load_url_certificates(&paths)?;
    add_certificates(info, resolved)
}

/// A digest of the CA certificates and the client certificate, which the driver's settings do not expose.
pub(crate) fn certificates_digest(resolved: &ResolvedConnection) -> String {
    let client = resolved
        .certificate
        .as_ref()
        .map(|client| client.chain.as_slice());
    let pems = [resolved.authorities.pem.as_deref(), client];
    digest::hash(
        pems.map(|pem| String::from_utf8_lossy(pem.unwrap_or_default()))
            .iter()
            .map(AsRef::as_ref),
    )
}

fn add_certificates(
    info: ConnectionInfo,
    resolved: ResolvedConnection,
) -> Result<ConnectionInfo, StoreError> {
    let ResolvedConnection {
        authorities,
        certificate,
        source,
        ..
    } = resolved;

    let client_source = certificate
        .as_ref()
        .map(|client| format!(", and {}", client.source));
    let client_tls = certificate.map(|client| ClientTlsConfig {
        client_cert: client.chain,
        client_key: client.key,
    });
    let certificates = TlsCertificates {
        client_tls,
        root_cert: authorities.pem,
    };

    let client = Client::build_with_tls(info, certificates).map_err(|_| {
        StoreError::setup(
            SetupFault::TlsRejected,
            format!(
                "{source}: a certificate or key is not valid PEM: check {}{}",
                authorities.source,
                client_source.unwrap_or_default()
            ),
        )
    })?;
    Ok(client.get_connection_info().clone())
}

fn tls_paths(url: &str) -> TlsPaths {
    let url = redis::parse_redis_url(url);
    let path = |parameter: &str| {
        url.as_ref()?
            .query_pairs()
            .find(|(name, _)| name == parameter)
            .map(|(_, path)| path.into_owned())
    };
    TlsPaths {
        authorities: path("sslrootcert"),
        certificate: path("sslcert"),
        key: path("sslkey"),
    }
}
