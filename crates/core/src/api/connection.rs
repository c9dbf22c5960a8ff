//! `spec.connection`: the operator's connection to a server, assembled from Secrets of any shape.

use std::{
    hash::{Hash, Hasher},
    mem,
};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::postgres::SecretKeyRef;

/// A connection whose settings are given here or in keys of one Secret. Other Secrets supply only
/// certificates, so they cannot redirect the password.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ConnectionSpec {
    /// The Secret in this namespace that holds the credentials. `urlKey`, `hostKey` and the like name its keys.
    #[schemars(length(min = 1, max = 253))]
    pub secret_name: String,
    /// The key of a connection URL, or of a JDBC URL. The other fields override its user, password and
    /// database, and `tls` replaces its TLS settings. Set exactly one of `urlKey`, `host` and `hostKey`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub url_key: Option<String>,
    /// The primary's DNS name or IP address. A name without a dot is a Service in this namespace. Set exactly
    /// one of `urlKey`, `host` and `hostKey`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub host: Option<String>,
    /// The key of the Secret that holds the host. Set exactly one of `urlKey`, `host` and `hostKey`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub host_key: Option<String>,
    /// The port. Defaults to the server's standard port.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(range(min = 1, max = 65535))]
    pub port: Option<u16>,
    /// The key of the Secret that holds the port, instead of `port`. By default, `port` applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub port_key: Option<String>,
    /// The database's name. Not for Redis. Defaults to the one in the URL, or in PostgreSQL to the user's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub database: Option<String>,
    /// The key of the Secret that holds the database's name, instead of `database`. By default, `database`
    /// applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub database_key: Option<String>,
    /// The name of the operator's user. Defaults to the one in the URL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub user: Option<String>,
    /// The key of the Secret that holds the user's name, instead of `user`. By default, `user` applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub user_key: Option<String>,
    /// The key of the Secret that holds the password. By default, the password in the URL is used, or a client
    /// certificate alone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub password_key: Option<String>,
    /// Encryption and certificates. By default, the server is fully verified with `ca.crt` of `secretName`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<ConnectionTls>,
}

/// The TLS settings of a connection.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ConnectionTls {
    /// How the server is verified. Defaults to `VerifyFull`. Redis supports only that and `Disable`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mode: Option<TlsMode>,
    /// The CA certificates in PEM. Defaults to `ca.crt` of `secretName`. If they are in another Secret, the
    /// server must also prove that it knows the password, unless `trustCaEditors` is set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_secret_key_ref: Option<SecretKeyRef>,
    /// Accepts that users who may edit the CA's Secret can impersonate the server. Needed where SCRAM with
    /// channel binding is unavailable: with Redis, MD5 passwords, or a login by certificate alone. Defaults to
    /// `false`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trust_ca_editors: Option<bool>,
    /// With `true`, the server is verified with the public root CAs. Defaults to `false`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_roots: Option<bool>,
    /// The Secret whose `tls.crt` and `tls.key` are the client certificate. Defaults to `secretName`, if that
    /// has both keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 253))]
    pub client_secret_name: Option<String>,
}

/// The protection of a connection: `Disable` (plaintext), `Require` (encrypted, not verified), `VerifyCA` (a
/// trusted CA) or `VerifyFull` (also the host's name), the default. MySQL does not support `VerifyCA`, and
/// Redis supports only `Disable` and `VerifyFull`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
pub enum TlsMode {
    /// Plaintext.
    Disable,
    /// Encrypts without verifying the server.
    Require,
    /// Requires a certificate from a trusted CA.
    #[serde(rename = "VerifyCA")]
    VerifyCa,
    /// Also requires that the certificate names the host.
    #[default]
    VerifyFull,
}

/// How the operator connects for a boundary, whichever of the two spellings the spec has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeclaredConnection {
    /// A URL in a Secret, from the `connection` of the boundary's own section.
    Url {
        /// The Secret and its key.
        key: SecretKeyRef,
        /// The path of the field that references the Secret.
        field: &'static str,
    },
    /// `spec.connection`.
    Settings(Box<ConnectionSpec>),
}

/// Connections that read the same Secrets in the same way have equal hashes, whichever field declares them.
impl Hash for DeclaredConnection {
    fn hash<H: Hasher>(&self, state: &mut H) {
        mem::discriminant(self).hash(state);
        match self {
            Self::Url { key, .. } => key.hash(state),
            Self::Settings(settings) => settings.hash(state),
        }
    }
}

impl DeclaredConnection {
    /// Equal for connections in one namespace that certainly lead to the same store.
    pub fn store_id(&self) -> String {
        match self {
            Self::Url { key, .. } => format!("{}\0{}", key.name, key.key),
            Self::Settings(settings) => settings.store_id(),
        }
    }
}

impl ConnectionSpec {
    /// Equal for connections in one namespace that certainly lead to the same database. It includes the user,
    /// whose name is the default database.
    fn store_id(&self) -> String {
        let port = self.port.map(|port| port.to_string());
        let parts = [
            &self.url_key,
            &self.host,
            &self.host_key,
            &port,
            &self.port_key,
            &self.database,
            &self.database_key,
            &self.user,
            &self.user_key,
        ];
        let parts = parts.map(|part| part.as_deref().unwrap_or_default());

        format!(
            "{}\0{}",
            self.secret_name,
            parts.join("\0").trim_end_matches('\0')
        )
    }
}
