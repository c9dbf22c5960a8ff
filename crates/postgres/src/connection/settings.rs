//! The settings of a connection: from a Secret or a URL to a [`Session`] on the primary, with TLS.

use std::time::Duration;

use fencedlock_core::{api::TlsMode, util::text::error_chain};
use fencedlock_rules::SetupFault;
use fencedlock_store::{
    Connector, ExamineError, StoreError,
    error::tls_fault,
    resolve::{ChannelBinding, ResolvedConnection, ServerAddress, TlsPaths},
};
use tokio_postgres::{
    Config, SimpleQueryMessage,
    config::{self, Host, SslMode},
    error::SqlState,
};

use super::{
    session::{Session, sql_error},
    tls::{Verification, tls_connector},
    transport::{ClearPassword, PasswordWithheld, Transport},
    url,
    url::ConnectionUrl,
};

const DEFAULT_PORT: u16 = 5432;
/// The timeout for establishing a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The errors with which a server rejects the role or the database, as opposed to being full or starting up.
const LOGIN_REJECTED: [SqlState; 4] = [
    SqlState::INVALID_AUTHORIZATION_SPECIFICATION,
    SqlState::INVALID_PASSWORD,
    SqlState::INVALID_CATALOG_NAME,
    SqlState::INSUFFICIENT_PRIVILEGE,
];

/// The connection and TLS settings of a database.
#[derive(Clone)]
pub(crate) struct ConnectionConfig {
    config: Config,
    transport: Transport,
    /// The field name used in error messages.
    pub(super) field: &'static str,
    /// Whether channel binding is required because the CA is in another Secret.
    needs_channel_binding: bool,
}

impl ConnectionConfig {
    /// Reads and parses the connection settings.
    ///
    /// # Errors
    /// The error names the field, the Secret and the key, but never the value.
    pub(crate) async fn read(connector: &Connector) -> Result<Self, StoreError> {
        build_config(Box::pin(connector.resolve(ChannelBinding::Supported)).await?)
    }
}

fn build_config(mut resolved: ResolvedConnection) -> Result<ConnectionConfig, StoreError> {
    let ConnectionUrl {
        mut config,
        mode,
        paths,
    } = parse_address(&resolved)?;

    apply_login(&mut config, &resolved)?;
    let options = config
        .get_options()
        .map_or_else(startup_options, |user_options| {
            format!("{user_options} {}", startup_options())
        });
    config
        .options(options)
        .connect_timeout(CONNECT_TIMEOUT)
        .application_name("fencedlock");

    let has_public_roots = resolved.load_url_certificates(&paths)?;
    let (ssl, verification) = tls_level(&resolved, mode, has_public_roots)?;
    // Unix sockets use no TLS, regardless of the mode.
    let is_local = config.get_hostaddrs().is_empty()
        && config
            .get_hosts()
            .iter()
            .all(|host| matches!(host, Host::Unix(_)));
    let (ssl, verification) = if is_local {
        (SslMode::Disable, Verification::Disabled)
    } else {
        (ssl, verification)
    };
    config.ssl_mode(ssl);

    // In a Secret with a URL, `tls.crt` may be the server's own certificate. It is therefore sent as a client
    // certificate only if the URL has `sslcert`.
    let wants_certificate = resolved.tls_mode.is_some() || paths.certificate.is_some();
    if resolved.tls_mode.is_none() && wants_certificate && resolved.certificate.is_none() {
        return Err(StoreError::refused(format!(
            "{}: the operator does not read the files in sslcert and sslkey: add them to the Secret as \
             tls.crt and tls.key",
            resolved.source
        )));
    }
    let certificate = resolved
        .certificate
        .as_ref()
        .filter(|_| wants_certificate && ssl != SslMode::Disable);

    let tls = tls_connector(
        verification,
        &resolved.authorities,
        certificate,
        &resolved.source,
    )?;
    let password = clear_password(&resolved, ssl, verification);
    let transport = Transport::new(&mut config, tls, password);

    Ok(ConnectionConfig {
        config,
        transport,
        field: resolved.field,
        needs_channel_binding: resolved.needs_channel_binding,
    })
}

/// Reads the server's address from the URL, or from the host and port of `spec.connection`.
fn parse_address(resolved: &ResolvedConnection) -> Result<ConnectionUrl, StoreError> {
    Ok(match &resolved.address {
        ServerAddress::Url(text) => url::parse(text).map_err(|reason| {
            StoreError::setup(
                SetupFault::ConnectionInvalid,
                format!("{} {reason}", resolved.source),
            )
        })?,
        ServerAddress::Host(host, port) => {
            let mut config = Config::new();
            config.host(host).port(port.unwrap_or(DEFAULT_PORT));
            ConnectionUrl {
                config,
                mode: None,
                paths: TlsPaths::default(),
            }
        }
    })
}

/// Applies the fields of `spec.connection` that concern the login.
fn apply_login(config: &mut Config, resolved: &ResolvedConnection) -> Result<(), StoreError> {
    if let Some(database) = &resolved.database {
        config.dbname(database);
    }
    if let Some(user) = &resolved.user {
        config.user(user);
    }
    if let Some(password) = &resolved.password {
        config.password(password);
    }
    if resolved.needs_channel_binding {
        config.channel_binding(config::ChannelBinding::Require);
    }
    if resolved.tls_mode.is_some() && config.get_user().is_none() {
        return Err(StoreError::setup(
            SetupFault::ConnectionInvalid,
            format!("{} names no user: set user or userKey", resolved.field),
        ));
    }
    Ok(())
}

/// Selects the protection: by `spec.connection`, or else by the URL's `sslmode` as libpq does. Unlike there, a CA
/// rules out plaintext by default.
fn tls_level(
    resolved: &ResolvedConnection,
    url_mode: Option<&str>,
    has_public_roots: bool,
) -> Result<(SslMode, Verification), StoreError> {
    let by_default = Verification::default_for(&resolved.authorities);
    Ok(match (resolved.tls_mode, url_mode) {
        (None, None) if has_public_roots => (SslMode::Require, Verification::Full),
        (None, Some("verify-full")) => (SslMode::Require, Verification::Full),
        (None, Some(mode)) if has_public_roots => {
            return Err(StoreError::setup(
                SetupFault::TlsRejected,
                format!(
                    "{}: anyone can get a certificate from a public CA, so sslrootcert=system needs \
                 sslmode=verify-full instead of {mode}",
                    resolved.source
                ),
            ));
        }
        (Some(TlsMode::VerifyCa), _) | (None, Some("verify-ca")) => {
            (SslMode::Require, Verification::Chain)
        }
        (Some(TlsMode::Require), _) => (SslMode::Require, Verification::Disabled),
        (None, Some("require")) => (SslMode::Require, by_default),
        (None, None) if resolved.authorities.pem.is_some() => (SslMode::Require, by_default),
        (Some(TlsMode::Disable), _) | (None, Some("disable")) => {
            (SslMode::Disable, Verification::Disabled)
        }
        (Some(_), _) => (SslMode::Require, Verification::Full),
        (None, _) => (SslMode::Prefer, by_default),
    })
}

/// Only a verified server gets the password itself, unless the user has turned verification off: with `sslmode=disable`,
/// or in `spec.connection`, which verifies by default.
fn clear_password(
    resolved: &ResolvedConnection,
    ssl: SslMode,
    verification: Verification,
) -> ClearPassword {
    let is_verified = ssl == SslMode::Require && verification != Verification::Disabled;
    if is_verified || ssl == SslMode::Disable || resolved.tls_mode.is_some() {
        ClearPassword::Sent
    } else {
        ClearPassword::Withheld
    }
}

/// The initial settings of each connection. `search_path` excludes schemas that other roles can write to.
/// They are startup parameters: if set later, they would stay on a pooled connection and affect the next
/// application.
const SETTINGS: [(&str, &str); 6] = [
    ("search_path", "pg_catalog,pg_temp"),
    ("statement_timeout", "20s"),
    ("lock_timeout", "5s"),
    ("idle_in_transaction_session_timeout", "30s"),
    ("client_min_messages", "warning"),
    ("default_transaction_isolation", "read committed"),
];

/// Settings that only affect cost. The server should notice a dead connection before it has kept a slot for hours.
const TUNING: [(&str, &str); 3] = [
    ("jit", "off"),
    ("tcp_keepalives_idle", "60"),
    ("tcp_keepalives_interval", "10"),
];

/// What distinguishes a session, apart from its connection settings. `ALTER ROLE` and `ALTER DATABASE` change the
/// defaults only for later sessions.
const IDENTITY: &str = "row(inet_server_addr(), inet_server_port(), current_database(), current_user, \
    current_setting('synchronous_commit'), current_setting('session_replication_role'), \
    current_setting('default_transaction_read_only'), current_setting('fencedlock.claim', true))";

/// Formats [`TUNING`] and [`SETTINGS`] for the `options` startup parameter.
fn startup_options() -> String {
    let option = |(name, value): (&str, &str)| format!("-c {name}={}", value.replace(' ', "\\ "));
    TUNING
        .into_iter()
        .chain(SETTINGS)
        .map(option)
        .collect::<Vec<_>>()
        .join(" ")
}

impl ConnectionConfig {
    /// The settings for sessions that plan each prepared statement only once. Planning a catalogue query takes longer
    /// than running it.
    pub(crate) fn with_generic_plans(&self) -> Self {
        let mut generic = self.clone();
        let options = self.config.get_options().unwrap_or_default();
        generic
            .config
            .options(format!("{options} -c plan_cache_mode=force_generic_plan"));
        generic
    }

    /// Connects to the primary, with timeouts for statements, locks and idle transactions.
    ///
    /// # Errors
    /// When the server cannot be reached, refuses, is a standby, or is a pooler.
    pub(crate) async fn connect(&self) -> Result<Session, StoreError> {
        self.connect_to_examine()
            .await
            .map_err(ExamineError::into_inner)
    }

    /// Connects like [`ConnectionConfig::connect`]. A rejected login, a missing database and a standby are
    /// not the server that was proven.
    pub(crate) async fn connect_to_examine(&self) -> Result<Session, ExamineError> {
        let (client, connection) = Box::pin(self.config.connect(self.transport.clone()))
            .await
            .map_err(|error| {
                let cause = self.connect_error(&error);
                if error
                    .code()
                    .is_some_and(|code| LOGIN_REJECTED.contains(code))
                {
                    ExamineError::VoidsProof(cause)
                } else {
                    cause.into()
                }
            })?;
        let mut session = Session::new(client, connection, self.transport.clone());

        // A simple query, because a prepared statement would stay on a pooler's connection for its next client.
        let columns = SETTINGS
            .map(|(name, _)| format!("current_setting('{name}')"))
            .join(", ");
        let response = session
            .client
            .simple_query(&format!(
                "select pg_is_in_recovery(), session_user, pg_postmaster_start_time(), {IDENTITY}, \
                 current_setting('server_version_num'), extract(epoch from pg_postmaster_start_time()), {columns}"
            ))
            .await
            .map_err(|error| sql_error(&error))?;

        let row = response.iter().find_map(|message| {
            if let SimpleQueryMessage::Row(row) = message {
                Some(row)
            } else {
                None
            }
        });
        let value = |index| row.and_then(|row| row.get(index));

        if SETTINGS
            .iter()
            .enumerate()
            .any(|(index, (_, expected))| value(index + 6) != Some(expected))
        {
            return Err(self.pooler_error("it ignores the startup options").into());
        }

        if value(0) != Some("f") {
            return Err(ExamineError::VoidsProof(StoreError::setup(
                SetupFault::ConnectionInvalid,
                format!(
                    "{}: the URL points to a read-only standby: use the primary's URL",
                    self.field
                ),
            )));
        }

        let [user, server_start, others, version, server_id] =
            [1, 2, 3, 4, 5].map(|index| value(index).unwrap_or_default());
        // The configuration prints no password.
        session.identity = format!("{:?} {server_start} {others}", self.config).into();
        session.server_version = version.parse().unwrap_or_default();
        user.clone_into(&mut session.user);
        server_start.clone_into(&mut session.server_start);
        server_id.clone_into(&mut session.server_id);
        Ok(session)
    }

    fn pooler_error(&self, evidence: &str) -> StoreError {
        let field = self.field;
        let servers = self.servers();
        StoreError::setup(
            SetupFault::ConnectionInvalid,
            format!(
                "{field}: {servers} is a connection pooler such as PgBouncer ({evidence}): use the URL of the \
             primary itself"
            ),
        )
    }

    /// The first `host:port` that the URL names.
    pub(crate) fn address(&self) -> String {
        self.addresses().into_iter().next().unwrap_or_default()
    }

    /// Every server that the URL names.
    fn servers(&self) -> String {
        self.addresses().join(", ")
    }

    fn addresses(&self) -> Vec<String> {
        let hosts = self.config.get_hosts().iter().map(|host| match host {
            Host::Tcp(name) => name.clone(),
            Host::Unix(path) => path.display().to_string(),
        });
        let hosts: Vec<_> = if self.config.get_hosts().is_empty() {
            self.config
                .get_hostaddrs()
                .iter()
                .map(ToString::to_string)
                .collect()
        } else {
            hosts.collect()
        };

        let ports = self.config.get_ports();
        let port = |index| {
            ports
                .get(index)
                .or_else(|| ports.first())
                .copied()
                .unwrap_or(DEFAULT_PORT)
        };
        hosts
            .iter()
            .enumerate()
            .map(|(index, host)| format!("{host}:{}", port(index)))
            .collect()
    }

    fn connect_error(&self, error: &tokio_postgres::Error) -> StoreError {
        let field = self.field;
        let servers = self.servers();

        match error.as_db_error() {
            // The error messages of PgBouncer and Amazon's proxy.
            Some(db)
                if ["startup parameter", "command-line options"]
                    .iter()
                    .any(|word| db.message().contains(word)) =>
            {
                self.pooler_error(&format!("it reports {:?}", db.message()))
            }
            Some(db) => match sql_error(error) {
                StoreError::Refused(reason)
                    if error
                        .code()
                        .is_some_and(|code| LOGIN_REJECTED.contains(code)) =>
                {
                    // Amazon RDS checks IAM tokens with PAM.
                    let hint = if db.message().starts_with("PAM authentication") {
                        ". On Amazon RDS, a member of rds_iam cannot log in with a password: revoke the roles through \
                         which the operator's role is one"
                    } else {
                        ""
                    };
                    reason
                        .refusal(format!(
                            "{field}: cannot log in to {servers}: {reason}{hint}"
                        ))
                        .with_fault(Some(SetupFault::LoginFailed))
                }
                StoreError::Refused(reason) => reason.refusal(format!(
                    "{field}: the server at {servers} refuses the connection: {reason}"
                )),
                other => other,
            },
            None if PasswordWithheld::is_cause_of(error) => StoreError::setup(
                SetupFault::TlsRejected,
                format!(
                    "{field}: the server at {servers} asks for the password in clear text, but its identity is not \
                     verified, so it got none. Use scram-sha-256 for this role in pg_hba.conf, or set \
                     sslmode=verify-full and provide the server's CA"
                ),
            ),
            None if self.needs_channel_binding
                && error_chain(error).contains("channel binding") =>
            {
                StoreError::refused(format!(
                    "{field}: the server at {servers} did not prove that it knows the password, which is \
                     required with a CA from another Secret. Check that CA. Then give the role a \
                     scram-sha-256 password and use it in pg_hba.conf, or set tls.trustCaEditors: true"
                ))
            }
            None => {
                let cause = error_chain(error);
                // The driver has no type for this error.
                let not_offered = cause
                    .contains("server does not support TLS")
                    .then_some(SetupFault::TlsNotOffered);
                StoreError::unreachable(format!("{field}: {servers}: {cause}"))
                    .with_fault(tls_fault(error).or(not_offered))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use fencedlock_store::access::ConnectionSource;

    use super::*;

    fn config_for(url: &str, pem: Option<&[u8]>) -> Result<ConnectionConfig, String> {
        build_config(ResolvedConnection::from_given(url, pem.map(<[u8]>::to_vec)))
            .map_err(|error| error.to_string())
    }

    #[test]
    fn url_errors_do_not_reveal_the_password() {
        for (url, pem, expected) in [
            ("hunter2", None, "is not a connection URL"),
            (
                "postgresql://app:hunter2@db/app?sslmode=verify-full",
                None,
                "sslrootcert",
            ),
            (
                "postgresql://app:hunter2@db/app?sslmode=verify-ca&sslrootcert=system",
                None,
                "needs sslmode=verify-full",
            ),
            (
                "postgresql://app:hunter2@db/app?sslcert=a",
                None,
                "both sslcert and sslkey",
            ),
            (
                "postgresql://app:hunter2@db/app?sslmode=verify-ca",
                Some(&b"junk"[..]),
                "sslrootcert",
            ),
        ] {
            let message = config_for(url, pem).err().unwrap();
            assert!(
                message.contains(expected) && !message.contains("hunter2"),
                "{url}: {message}"
            );
        }
        assert_eq!(
            format!(
                "{:?}",
                ConnectionSource::Given {
                    url: "postgresql://a:hunter2@db".into(),
                    authorities: None
                }
            ),
            "Access"
        );
    }

    /// fencedlock's options come last, so they take precedence.
    #[test]
    fn the_options_of_a_url_are_kept_beside_ours() {
        let options = |url| {
            config_for(url, None)
                .unwrap()
                .config
                .get_options()
                .unwrap()
                .to_owned()
        };
        assert!(options("postgres://u@db/app").contains(" -c search_path=pg_catalog,pg_temp -c "));
        assert!(
            options("postgres://u@db/app?options=-c%20x.y%3D1").starts_with("-c x.y=1 -c jit=off")
        );
        assert!(
            options("postgres://u@db/app")
                .ends_with("-c default_transaction_isolation=read\\ committed")
        );
    }

    #[tokio::test]
    async fn a_connection_that_ends_during_the_tls_handshake_is_an_outage() {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};

        // The answers to the request for TLS: none, yes and no.
        for (answer, expected) in [
            ("", None),
            ("S", None),
            ("N", Some(SetupFault::TlsNotOffered)),
        ] {
            let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            let url = format!(
                "postgresql://operator@{}/shop?sslmode=require",
                listener.local_addr().unwrap()
            );
            let config = build_config(ResolvedConnection::from_given(&url, None)).unwrap();
            let hang_up = async {
                let (mut socket, _) = listener.accept().await.unwrap();
                socket.read_exact(&mut [0; 8]).await.unwrap();
                socket.write_all(answer.as_bytes()).await.unwrap();
            };
            let error = tokio::join!(config.connect(), hang_up)
                .0
                .map(drop)
                .unwrap_err();
            assert!(
                matches!(error, StoreError::Unreachable(_)),
                "{answer:?}: {error}"
            );
            assert_eq!(error.fault(), expected, "{answer:?}: {error}");
        }
    }
}
