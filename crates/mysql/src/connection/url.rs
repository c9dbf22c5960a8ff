//! Converts the settings of a connection into the driver's options.

use fencedlock_core::api::TlsMode;
use fencedlock_rules::SetupFault;
use fencedlock_store::{
    Connector,
    resolve::{ChannelBinding, ServerAddress},
};
use sqlx::{
    ConnectOptions,
    mysql::{MySqlConnectOptions, MySqlSslMode},
};

use super::error::{Error, Result};

pub(crate) const SCHEMES: [&str; 2] = ["mysql://", "mariadb://"];

/// Reads the Secrets, and returns the options for one connection. No error contains a password.
pub(crate) async fn options(access: &Connector) -> Result<MySqlConnectOptions> {
    let resolved = access.resolve(ChannelBinding::Unsupported).await?;
    let refused = |problem: &str| {
        Error::setup(
            SetupFault::ConnectionInvalid,
            format!("{} {problem}", resolved.source),
        )
    };

    let mut options = match &resolved.address {
        ServerAddress::Url(url) => {
            parse(url, resolved.authorities.pem.is_some()).map_err(refused)?
        }
        ServerAddress::Host(host, port) => MySqlConnectOptions::new()
            .host(host)
            .port(port.unwrap_or(3306)),
    };

    // Without a user, the driver would log in as root.
    let has_user = matches!(&resolved.address, ServerAddress::Url(url) if url.contains('@'));
    match &resolved.user {
        Some(user) => options = options.username(user),
        None if has_user => {}
        None => return Err(refused("comes without a user: add the operator's user")),
    }
    if let Some(password) = &resolved.password {
        options = options.password(password);
    }

    if let Some(mode) = resolved.tls_mode {
        options = options.ssl_mode(match mode {
            TlsMode::Disable => MySqlSslMode::Disabled,
            TlsMode::Require => MySqlSslMode::Required,
            // `VerifyFull`. A validation rule rejects `VerifyCA`.
            _ => MySqlSslMode::VerifyIdentity,
        });
    }

    if let Some(pem) = &resolved.authorities.pem {
        options = options.ssl_ca_from_pem(pem.clone());
    }
    if let Some(certificate) = &resolved.certificate {
        options = options
            .ssl_client_cert_from_pem(&certificate.chain)
            .ssl_client_key_from_pem(&certificate.key);
    }

    Ok(options
        .pipes_as_concat(false)
        .timezone(None)
        .disable_statement_logging())
}

/// The server's `host:port`.
pub(crate) fn address(options: &MySqlConnectOptions) -> String {
    format!("{}:{}", options.get_host(), options.get_port())
}

fn parse(url: &str, has_authorities: bool) -> Result<MySqlConnectOptions, &'static str> {
    const NOT_A_URL: &str = "is not a URL of the form mysql://user:password@host:3306?ssl-mode=VERIFY_IDENTITY. \
                             Percent-encode special characters in the user name and password";

    let rest = SCHEMES
        .iter()
        .find_map(|scheme| url.strip_prefix(scheme))
        .ok_or(NOT_A_URL)?;

    // An @ after the host means that part of the password would be taken for the host.
    if rest
        .find(['/', '?', '#'])
        .is_some_and(|end| rest[end..].contains('@'))
    {
        return Err(NOT_A_URL);
    }

    let (location, query) = url.split_once('?').unwrap_or((url, ""));
    let mut mode = if has_authorities {
        MySqlSslMode::VerifyIdentity
    } else {
        MySqlSslMode::Preferred
    };

    for (name, value) in form_urlencoded::parse(query.as_bytes()) {
        // The driver's other parameters name files and sockets of the operator's pod.
        if !matches!(&*name, "ssl-mode" | "sslmode") {
            return Err("has a parameter other than ssl-mode: remove it");
        }
        mode = match value.to_ascii_uppercase().as_str() {
            "DISABLED" => MySqlSslMode::Disabled,
            "PREFERRED" => MySqlSslMode::Preferred,
            "REQUIRED" => MySqlSslMode::Required,
            "VERIFY_IDENTITY" => MySqlSslMode::VerifyIdentity,
            // The driver always trusts the system's CAs too, so VERIFY_CA would accept any public certificate.
            _ => {
                return Err(
                    "has an ssl-mode other than DISABLED, PREFERRED, REQUIRED or VERIFY_IDENTITY",
                );
            }
        };
    }

    let options: MySqlConnectOptions = location.parse().map_err(|_| NOT_A_URL)?;
    Ok(options.ssl_mode(mode))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ca_certificates_turn_verification_on() {
        let mode = |url, has_ca| format!("{:?}", parse(url, has_ca).unwrap().get_ssl_mode());
        assert_eq!(mode("mysql://u:p@h/db", false), "Preferred");
        assert_eq!(mode("mariadb://u:p%40@h:3307", true), "VerifyIdentity");
        assert_eq!(mode("mysql://u:p@h?ssl-mode=required", true), "Required");
    }

    #[test]
    fn ambiguous_and_unsafe_urls_are_refused() {
        for url in [
            "postgresql://u:p@h",
            "mysql://u:12/3@h",
            "mysql://u:p@h:port",
            "mysql://u:p@h?socket=/run/s",
            "mysql://u:p@h?ssl-ca=/etc/passwd",
            "mysql://u:p@h?ssl-mode=VERIFY_CA",
        ] {
            assert!(parse(url, false).is_err(), "{url}");
        }
    }
}
