//! Turns the contents of Secrets into connection settings, independently of the kind of server.
//!
//! The address, the user and the TLS mode come only from the spec and from the password's own Secret. Another
//! Secret supplies a certificate or causes an error: nothing falls back to weaker settings.

use std::{collections::BTreeMap, net::IpAddr};

use fencedlock_core::{
    api::{ConnectionSpec, ConnectionTls, Fix, TlsMode},
    util::text::examples,
};
use fencedlock_rules::{
    SetupFault,
    spec::{spec_changes::pointer, typos},
};
use k8s_openapi::ByteString;

use super::{error::StoreError, public_roots};

/// The spec field of a [`ConnectionSpec`].
pub(crate) const SPEC_FIELD: &str = "spec.connection";
/// The label in error messages for a URL that was given directly.
const DIRECT_URL_LABEL: &str = "the connection URL";
const CA_KEY: &str = "ca.crt";
const CERTIFICATE_KEY: &str = "tls.crt";
const PRIVATE_KEY_KEY: &str = "tls.key";

/// The settings of a connection. Has no `Debug`, because it holds a password.
#[derive(Clone)]
pub struct ResolvedConnection {
    pub address: ServerAddress,
    /// Replaces the URL's database.
    pub database: Option<String>,
    /// Replaces the URL's user.
    pub user: Option<String>,
    /// Replaces the URL's password.
    pub password: Option<String>,
    /// Replaces the URL's TLS settings. `None` without `spec.connection`.
    pub tls_mode: Option<TlsMode>,
    pub authorities: CaCertificates,
    /// Whether the login must use channel binding, because the CA alone is not trusted.
    pub needs_channel_binding: bool,
    pub certificate: Option<ClientCertificate>,
    /// The origin of the address, for error messages: the field, the Secret and the key.
    pub source: String,
    /// The name of the spec field.
    pub field: &'static str,
    /// Whether the URL's paths name local files. A Secret must not make the operator read its own files.
    may_read_files: bool,
}

/// The location of a server.
#[derive(Clone, PartialEq, Eq)]
pub enum ServerAddress {
    /// A URL, which the backend parses.
    Url(String),
    /// A DNS name or IP address, with a port unless it is the standard one.
    Host(String, Option<u16>),
}

/// Whether a backend can bind its login to the server's certificate, so that only a server that knows the
/// password can complete it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ChannelBinding {
    Supported,
    Unsupported,
}

/// CA certificates, with their source for error messages.
#[derive(Clone)]
pub struct CaCertificates {
    pub source: String,
    pub pem: Option<Vec<u8>>,
}

/// A TLS client certificate and its private key, both in PEM, with their source for error messages.
#[derive(Clone)]
pub struct ClientCertificate {
    pub source: String,
    pub chain: Vec<u8>,
    pub key: Vec<u8>,
}

/// The parameters `sslrootcert`, `sslcert` and `sslkey` of a URL.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct TlsPaths {
    pub authorities: Option<String>,
    pub certificate: Option<String>,
    pub key: Option<String>,
}

/// The name and contents of a Secret.
pub(crate) struct SecretData {
    pub(crate) name: String,
    pub(crate) data: BTreeMap<String, ByteString>,
}

/// The Secrets that a [`ConnectionSpec`] references.
pub(crate) struct ReferencedSecrets {
    /// `secretName`.
    pub(crate) own: SecretData,
    /// `tls.caSecretKeyRef`, if it is another Secret.
    pub(crate) authorities: Option<SecretData>,
    /// `tls.clientSecretName`, if it is another Secret.
    pub(crate) client: Option<SecretData>,
}

impl ResolvedConnection {
    /// The settings of a URL that the user passed directly.
    pub fn from_given(url: &str, pem: Option<Vec<u8>>) -> Self {
        let authorities = CaCertificates {
            source: "the sslrootcert file".to_owned(),
            pem,
        };

        let address = ServerAddress::Url(url.trim().to_owned());
        let resolved = Self::new(
            address,
            authorities,
            DIRECT_URL_LABEL.to_owned(),
            DIRECT_URL_LABEL,
        );
        Self {
            may_read_files: true,
            ..resolved
        }
    }

    /// The settings of a Secret that holds a URL, and optionally certificates.
    pub(crate) fn from_url_key(
        secret: &SecretData,
        key: &str,
        field: &'static str,
    ) -> Result<Self, StoreError> {
        let address = ServerAddress::Url(secret.text(field, key)?.trim().to_owned());
        let authorities = CaCertificates {
            source: format!("key {CA_KEY:?} of the same Secret"),
            pem: secret.get(CA_KEY),
        };
        let resolved = Self::new(address, authorities, secret.label(field, key), field);

        Ok(Self {
            certificate: secret.client_certificate(),
            ..resolved
        })
    }

    /// The settings of `spec.connection` of a boundary in this namespace.
    pub(crate) fn from_spec(
        spec: &ConnectionSpec,
        namespace: &str,
        secrets: &ReferencedSecrets,
        channel_binding: ChannelBinding,
    ) -> Result<Self, StoreError> {
        let own = &secrets.own;
        let tls = spec.tls.clone().unwrap_or_default();

        let needs_channel_binding =
            secrets.authorities.is_some() && tls.trust_ca_editors != Some(true);
        if needs_channel_binding && channel_binding == ChannelBinding::Unsupported {
            return Err(StoreError::refused(format!(
                "{SPEC_FIELD}.tls.caSecretKeyRef: a user who replaces the CA in that Secret could obtain the \
                 password: move the CA to Secret {:?}, or set tls.trustCaEditors: true",
                own.name
            )));
        }

        let (address, source) = address(spec, namespace, own)?;
        let name = |field, literal: &Option<String>, key| {
            let from_secret = own
                .optional_text(field, key)?
                .map(|text| text.trim().to_owned());
            Ok::<_, StoreError>(from_secret.or_else(|| literal.clone()))
        };

        Ok(Self {
            database: name("databaseKey", &spec.database, spec.database_key.as_deref())?,
            user: name("userKey", &spec.user, spec.user_key.as_deref())?,
            password: own
                .optional_text("passwordKey", spec.password_key.as_deref())?
                .map(str::to_owned),
            tls_mode: Some(tls.mode.unwrap_or_default()),
            needs_channel_binding,
            certificate: client_certificate(&tls, secrets)?,
            ..Self::new(address, authorities(&tls, secrets)?, source, SPEC_FIELD)
        })
    }

    fn new(
        address: ServerAddress,
        authorities: CaCertificates,
        source: String,
        field: &'static str,
    ) -> Self {
        Self {
            address,
            database: None,
            user: None,
            password: None,
            tls_mode: None,
            authorities,
            needs_channel_binding: false,
            certificate: None,
            source,
            field,
            may_read_files: false,
        }
    }

    /// Loads the certificates that the URL names, unless the spec or the Secret supplies them. Returns whether
    /// the CAs are now the public roots.
    pub fn load_url_certificates(&mut self, paths: &TlsPaths) -> Result<bool, StoreError> {
        if self.tls_mode.is_some() {
            return Ok(false);
        }

        let source = &self.source;

        let ca_path = paths
            .authorities
            .as_deref()
            .filter(|_| self.authorities.pem.is_none());
        let is_public = ca_path == Some("system");
        if is_public {
            self.authorities = public_authorities();
        } else if let Some(path) = ca_path.filter(|_| self.may_read_files) {
            self.authorities.pem = Some(read_url_file(source, "sslrootcert", path)?);
        }

        match (&paths.certificate, &paths.key) {
            (None, None) => {}
            _ if self.certificate.is_some() || !self.may_read_files => {}
            (Some(chain), Some(key)) => {
                self.certificate = Some(ClientCertificate {
                    source: "sslcert and sslkey".to_owned(),
                    chain: read_url_file(source, "sslcert", chain)?,
                    key: read_url_file(source, "sslkey", key)?,
                });
            }
            _ => {
                return Err(StoreError::refused(format!(
                    "{source}: set both sslcert and sslkey"
                )));
            }
        }

        Ok(is_public)
    }
}

/// Reads the file that a parameter of a URL names.
fn read_url_file(source: &str, parameter: &str, path: &str) -> Result<Vec<u8>, StoreError> {
    std::fs::read(path).map_err(|error| {
        StoreError::refused(format!(
            "{source}: {parameter} {path:?} cannot be read: {error}"
        ))
    })
}

/// Returns the address, and its source for error messages.
fn address(
    spec: &ConnectionSpec,
    namespace: &str,
    own: &SecretData,
) -> Result<(ServerAddress, String), StoreError> {
    if let Some(key) = &spec.url_key {
        let field = format!("{SPEC_FIELD}.urlKey");
        return Ok((
            ServerAddress::Url(own.text(&field, key)?.trim().to_owned()),
            own.label(&field, key),
        ));
    }

    let from_secret = own.optional_text("hostKey", spec.host_key.as_deref())?;
    let host = from_secret
        .or(spec.host.as_deref())
        .and_then(|host| qualified_host(host.trim(), namespace));
    let host = host.ok_or_else(|| {
        let field = if from_secret.is_some() {
            "hostKey"
        } else {
            "host"
        };
        StoreError::setup(
            SetupFault::ConnectionInvalid,
            format!(
                "{SPEC_FIELD}.{field}: the host must be one DNS name or IP address, without a port"
            ),
        )
    })?;

    let port = own
        .optional_text("portKey", spec.port_key.as_deref())?
        .map(parse_port);

    Ok((
        ServerAddress::Host(host, port.transpose()?.or(spec.port)),
        SPEC_FIELD.to_owned(),
    ))
}

fn parse_port(text: &str) -> Result<u16, StoreError> {
    let port = text.trim().parse().ok().filter(|port| *port != 0);
    port.ok_or_else(|| {
        StoreError::setup(
            SetupFault::ConnectionInvalid,
            format!("{SPEC_FIELD}.portKey: the port must be a number from 1 to 65535"),
        )
    })
}

/// Validates a host, which excludes Unix sockets. The operator's own resolver would look for a short name in
/// the operator's namespace, so it is qualified with the boundary's.
fn qualified_host(host: &str, namespace: &str) -> Option<String> {
    if host.parse::<IpAddr>().is_ok() || host == "localhost" {
        return Some(host.to_owned());
    }

    let is_name = !host.is_empty()
        && host
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-._".contains(c));
    is_name.then(|| {
        if host.contains('.') {
            host.to_owned()
        } else {
            format!("{host}.{namespace}.svc")
        }
    })
}

/// The CAs that verify the server: the referenced key, the public roots, or `ca.crt` in the connection's own Secret.
fn authorities(
    tls: &ConnectionTls,
    secrets: &ReferencedSecrets,
) -> Result<CaCertificates, StoreError> {
    let own = &secrets.own;
    if let Some(reference) = &tls.ca_secret_key_ref {
        let secret = secrets.authorities.as_ref().unwrap_or(own);
        let pem = secret.text(&format!("{SPEC_FIELD}.tls.caSecretKeyRef"), &reference.key)?;
        return Ok(CaCertificates {
            source: secret.describe(&reference.key),
            pem: Some(pem.into()),
        });
    }

    if tls.public_roots == Some(true) {
        return Ok(public_authorities());
    }

    let pem = own.get(CA_KEY);
    if pem.is_none()
        && matches!(
            tls.mode.unwrap_or_default(),
            TlsMode::VerifyCa | TlsMode::VerifyFull
        )
    {
        return Err(StoreError::setup(
            SetupFault::TlsRejected,
            format!(
                "{SPEC_FIELD}.tls: there is no CA to verify the server with: set caSecretKeyRef or publicRoots, \
             add {CA_KEY} to Secret {:?}, or choose another mode",
                own.name
            ),
        ));
    }

    Ok(CaCertificates {
        source: own.describe(CA_KEY),
        pem,
    })
}

fn public_authorities() -> CaCertificates {
    CaCertificates {
        source: "the public root CAs".to_owned(),
        pem: Some(public_roots::pem().to_vec()),
    }
}

fn client_certificate(
    tls: &ConnectionTls,
    secrets: &ReferencedSecrets,
) -> Result<Option<ClientCertificate>, StoreError> {
    let secret = secrets.client.as_ref().unwrap_or(&secrets.own);
    let certificate = secret.client_certificate();
    if certificate.is_none() && tls.client_secret_name.is_some() {
        return Err(StoreError::setup(
            SetupFault::SecretKeyMissing,
            format!(
                "{SPEC_FIELD}.tls.clientSecretName: Secret {:?} needs the keys {CERTIFICATE_KEY} and \
             {PRIVATE_KEY_KEY}",
                secret.name
            ),
        ));
    }

    Ok(certificate)
}

impl SecretData {
    fn get(&self, key: &str) -> Option<Vec<u8>> {
        self.data.get(key).map(|value| value.0.clone())
    }

    fn describe(&self, key: &str) -> String {
        format!("key {key:?} of Secret {:?}", self.name)
    }

    fn label(&self, field: &str, key: &str) -> String {
        format!("{field}: {}", self.describe(key))
    }

    /// The value of the key that a field references. Errors never contain a value.
    fn text(&self, field: &str, key: &str) -> Result<&str, StoreError> {
        let invalid = |reason: &str| {
            StoreError::setup(
                SetupFault::SecretKeyMissing,
                format!("{} {reason}", self.label(field, key)),
            )
        };

        let value = self
            .data
            .get(key)
            .ok_or_else(|| self.missing_key(field, key))?;
        let text = std::str::from_utf8(&value.0).map_err(|_| invalid("is not valid UTF-8"))?;
        if text.trim().is_empty() {
            Err(invalid("is empty"))
        } else {
            Ok(text)
        }
    }

    /// Names the keys that exist, and corrects the field to the nearest one.
    fn missing_key(&self, field: &str, key: &str) -> StoreError {
        let keys: Vec<_> = self.data.keys().map(String::as_str).collect();
        let nearest = typos::nearest(key, keys.iter().copied());
        let existing = match nearest {
            Some(nearest) => typos::hint(nearest),
            None if keys.is_empty() => String::new(),
            None => format!(". The Secret has {}", examples(&keys, keys.len(), 120)),
        };

        let suffix = if field.ends_with("KeyRef") {
            "/key"
        } else {
            ""
        };
        let path = pointer(field) + suffix;
        let fix = nearest.and_then(|nearest| Fix::correction(&[(path, key, nearest)]));

        let message = format!(
            "{} does not exist: add it, or correct the key{existing}",
            self.label(field, key)
        );
        StoreError::setup(SetupFault::SecretKeyMissing, message)
            .with_fix(fix.map(|fix| fix.with_caution(typos::GUESS)))
    }

    /// Like [`Self::text`], for an optional field of `spec.connection`.
    fn optional_text(&self, field: &str, key: Option<&str>) -> Result<Option<&str>, StoreError> {
        key.map(|key| self.text(&format!("{SPEC_FIELD}.{field}"), key))
            .transpose()
    }

    fn client_certificate(&self) -> Option<ClientCertificate> {
        Some(ClientCertificate {
            chain: self.get(CERTIFICATE_KEY)?,
            key: self.get(PRIVATE_KEY_KEY)?,
            source: format!(
                "{CERTIFICATE_KEY} and {PRIVATE_KEY_KEY} of Secret {:?}",
                self.name
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn secret(name: &str, data: &[(&str, &str)]) -> SecretData {
        let data = data
            .iter()
            .map(|(key, value)| ((*key).to_owned(), ByteString(value.as_bytes().to_vec())));
        SecretData {
            name: name.to_owned(),
            data: data.collect(),
        }
    }

    fn resolve(mut spec: Value, data: &[(&str, &str)]) -> Result<ResolvedConnection, String> {
        spec["secretName"] = "db".into();
        let secrets = ReferencedSecrets {
            own: secret("db", data),
            authorities: None,
            client: None,
        };
        let spec = serde_json::from_value(spec).unwrap();
        ResolvedConnection::from_spec(&spec, "shop", &secrets, ChannelBinding::Supported)
            .map_err(|error| error.to_string())
    }

    #[test]
    fn a_short_host_name_is_a_service_in_the_boundary_namespace() {
        for (host, expected) in [
            ("ledger-rw", Some("ledger-rw.shop.svc")),
            ("ledger-rw.other", Some("ledger-rw.other")),
            ("localhost", Some("localhost")),
            ("::1", Some("::1")),
            ("/run/postgresql", None),
            ("a,b", None),
            ("db.example:5432", None),
            ("", None),
        ] {
            assert_eq!(qualified_host(host, "shop").as_deref(), expected, "{host}");
        }
    }

    #[test]
    fn values_are_trimmed_except_the_password() {
        let spec = json!({"hostKey": "h", "portKey": "p", "userKey": "u", "passwordKey": "w", "database": "d"});
        let data = [
            ("h", "db\n"),
            ("p", "6432\n"),
            ("u", "me\n"),
            ("w", " a@/%\n"),
            ("ca.crt", "x"),
        ];
        let resolved = resolve(spec, &data).unwrap();
        assert!(resolved.address == ServerAddress::Host("db.shop.svc".into(), Some(6432)));
        assert_eq!(
            [resolved.user, resolved.password, resolved.database].map(Option::unwrap),
            ["me", " a@/%\n", "d"]
        );
        assert_eq!(resolved.tls_mode, Some(TlsMode::VerifyFull));
    }

    #[test]
    fn errors_name_the_field_and_no_value() {
        let data = [("word", "hunter2!"), ("empty", ""), ("zero", "0")];
        for (spec, expected) in [
            (
                json!({"hostKey": "word"}),
                "spec.connection.hostKey: the host must be",
            ),
            (
                json!({"host": "a", "portKey": "word"}),
                "spec.connection.portKey: the port must be",
            ),
            (
                json!({"host": "a", "portKey": "zero"}),
                "spec.connection.portKey: the port must be",
            ),
            (
                json!({"urlKey": "url"}),
                r#"spec.connection.urlKey: key "url" of Secret "db" does not exist"#,
            ),
            (
                json!({"host": "a", "passwordKey": "empty"}),
                r#"passwordKey: key "empty" of Secret "db" is empty"#,
            ),
            (json!({"host": "a"}), "spec.connection.tls: there is no CA"),
            (
                json!({"host": "a", "tls": {"mode": "VerifyCA"}}),
                "spec.connection.tls: there is no CA",
            ),
            (
                json!({"host": "a", "tls": {"clientSecretName": "db"}}),
                "needs the keys tls.crt and tls.key",
            ),
        ] {
            let message = resolve(spec, &data).err().unwrap();
            assert!(
                message.contains(expected) && !message.contains("hunter2"),
                "{message}"
            );
        }
    }

    #[test]
    fn paths_in_a_secrets_url_are_never_read() {
        let path = Some(concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml").to_owned());
        let ca = TlsPaths {
            authorities: path.clone(),
            ..TlsPaths::default()
        };
        let client = TlsPaths {
            certificate: path.clone(),
            key: path,
            authorities: None,
        };
        let mut stored =
            ResolvedConnection::from_url_key(&secret("db", &[("url", "u")]), "url", "f").unwrap();
        assert_eq!(
            [&ca, &client].map(|paths| stored.load_url_certificates(paths)),
            [Ok(false), Ok(false)]
        );
        assert!(stored.authorities.pem.is_none() && stored.certificate.is_none());

        let mut given = ResolvedConnection::from_given("u", None);
        assert_eq!(
            [&ca, &client].map(|paths| given.load_url_certificates(paths)),
            [Ok(false), Ok(false)]
        );
        assert!(given.authorities.pem.is_some() && given.certificate.is_some());
    }
}
