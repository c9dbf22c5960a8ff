//! Reads the Secrets of a connection. They are read on each use, so rotation needs no restart. Only opening a
//! guard may fall back to the last result: see [`LoginCache`].

use std::{
    hash::{BuildHasher, Hash, Hasher, RandomState},
    sync::Arc,
    time::Duration,
};

use fencedlock_core::api::{ConnectionSpec, DeclaredConnection, FencedLock, WriteBoundary};
use fencedlock_rules::SetupFault;
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client};
use parking_lot::Mutex;

use super::{
    error::StoreError,
    fence::Owner,
    resolve::{ChannelBinding, ReferencedSecrets, ResolvedConnection, SPEC_FIELD, SecretData},
    restore,
    weak_map::WeakMap,
};

/// The timeout for reads from the API server.
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// The source of the settings for a connection to a server.
#[derive(Clone)]
pub enum ConnectionSource {
    /// Secrets. They are read on each use, so a rotated password applies immediately.
    Secret {
        /// The client that reads the Secrets.
        client: Client,
        /// The namespace of the boundary.
        namespace: String,
        /// The Secrets and their keys.
        connection: DeclaredConnection,
    },
    /// A URL given directly, with optional CA certificates. Used by the CLI and tests.
    Given {
        /// The URL.
        url: String,
        /// CA certificates in PEM.
        authorities: Option<Vec<u8>>,
    },
}

impl ConnectionSource {
    /// The source that a boundary declares. `None` if it declares no connection.
    pub fn of_boundary(client: &Client, boundary: &WriteBoundary) -> Option<Self> {
        Some(Self::Secret {
            client: client.clone(),
            namespace: boundary.metadata.namespace.clone()?,
            connection: boundary.spec.declared_connection()?,
        })
    }
}

impl std::fmt::Debug for ConnectionSource {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // A URL holds a password.
        f.write_str("Access")
    }
}

/// Resolves a [`ConnectionSource`], and remembers its last login.
#[derive(Clone, Debug)]
pub struct Connector {
    source: ConnectionSource,

    last_login: Option<Arc<LastLogin>>,
    /// Whether the last login replaces Secrets that cannot be used.
    is_for_opening: bool,
}

/// The settings that the Secrets of a connection last gave.
#[derive(Default)]
struct LastLogin(Mutex<Option<ResolvedConnection>>);

impl std::fmt::Debug for LastLogin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("LastLogin")
    }
}

/// The last login of each connection, in memory and for as long as a backend uses that connection. A boundary's
/// Secret, or the permission to read it, is often deleted just before the operator has to open its guard.
#[derive(Clone, Default)]
pub struct LoginCache {
    last: Arc<PerConnector<LastLogin>>,
    are_for_opening: bool,
}

impl LoginCache {
    /// The same logins, for connectors that fall back to them. Those share no connection with the others.
    #[must_use]
    pub fn for_opening(&self) -> Self {
        Self {
            are_for_opening: true,
            ..self.clone()
        }
    }
}

impl From<ConnectionSource> for Connector {
    fn from(source: ConnectionSource) -> Self {
        Self {
            source,

            last_login: None,
            is_for_opening: false,
        }
    }
}

/// Connectors with equal hashes may share a connection.
impl Hash for Connector {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.is_for_opening.hash(state);
        match &self.source {
            ConnectionSource::Secret {
                namespace,
                connection,
                ..
            } => (namespace, connection).hash(state),
            ConnectionSource::Given { url, authorities } => (url, authorities).hash(state),
        }
    }
}

/// The state that boundaries share if they are in one namespace and declare the same connection settings.
pub struct PerConnector<V>(WeakMap<u64, V>, RandomState);

impl<V> Default for PerConnector<V> {
    fn default() -> Self {
        Self(WeakMap::default(), RandomState::new())
    }
}

impl<V> PerConnector<V> {
    pub fn get(&self, access: &Connector, create: impl FnOnce() -> Arc<V>) -> Arc<V> {
        self.0.get_or_insert_with(self.1.hash_one(access), create)
    }
}

impl Connector {
    /// Remembers each login in `logins`.
    #[must_use]
    pub fn with_logins(self, logins: &LoginCache) -> Self {
        let last_login = Some(logins.last.get(&self, Arc::default));
        Self {
            last_login,
            is_for_opening: logins.are_for_opening,
            ..self
        }
    }

    /// Whether the boundary currently has this UID and generation on the API server.
    pub async fn is_current_generation(
        &self,
        boundary: &str,
        uid: &str,
        generation: i64,
    ) -> Result<bool, StoreError> {
        let ConnectionSource::Secret {
            client, namespace, ..
        } = &self.source
        else {
            return Ok(false);
        };

        let api = Api::<WriteBoundary>::namespaced(client.clone(), namespace);
        let response = tokio::time::timeout(READ_TIMEOUT, api.get_metadata_opt(boundary)).await;
        let object = response
            .map_err(|_| StoreError::TimedOut(READ_TIMEOUT))?
            .map_err(|error| {
                StoreError::unreachable(format!(
                    "WriteBoundary {boundary:?} could not be read: {error}"
                ))
            })?;

        Ok(object.is_some_and(|object| {
            object.metadata.uid.as_deref() == Some(uid)
                && object.metadata.generation == Some(generation)
        }))
    }

    /// Whether the boundary with this UID and its lock both exist on the API server. Without a cluster, they do.
    pub async fn is_declared(
        &self,
        boundary: &str,
        uid: &str,
        lock: &str,
    ) -> Result<bool, StoreError> {
        let ConnectionSource::Secret {
            client, namespace, ..
        } = &self.source
        else {
            return Ok(true);
        };

        let boundaries = Api::<WriteBoundary>::namespaced(client.clone(), namespace);
        let locks = Api::<FencedLock>::namespaced(client.clone(), namespace);
        let read = futures::future::try_join(
            boundaries.get_metadata_opt(boundary),
            locks.get_metadata_opt(lock),
        );

        let response = tokio::time::timeout(READ_TIMEOUT, read).await;
        let objects = response
            .map_err(|_| StoreError::TimedOut(READ_TIMEOUT))?
            .map_err(|error| {
                StoreError::unreachable(format!(
                    "WriteBoundary {boundary:?} or its lock could not be read: {error}"
                ))
            })?;

        let (Some(boundary), Some(lock)) = objects else {
            return Ok(false);
        };
        Ok(boundary.metadata.uid.as_deref() == Some(uid)
            && [boundary.metadata, lock.metadata]
                .iter()
                .all(|object| object.deletion_timestamp.is_none()))
    }

    /// Whether the lock currently has `epochs: Database` on the API server. `None` without a cluster or a lock.
    pub async fn has_database_epochs(&self, lock: &str) -> Result<Option<bool>, StoreError> {
        let lock = self.read_lock(lock).await?;
        Ok(lock.map(|lock| lock.spec.has_database_epochs()))
    }

    /// Fails unless the API server shows `owner` as the [latest one](restore::is_latest_owner) of the lock. Call it after
    /// connecting to the server, and activate on that connection. Without a cluster, every owner is the latest.
    pub async fn confirm_owner(&self, lock: &str, owner: &Owner) -> Result<(), StoreError> {
        let is_confirmed = match self.read_lock(lock).await? {
            Some(lock) => restore::is_latest_owner(&lock, owner),
            None => matches!(self.source, ConnectionSource::Given { .. }),
        };

        if is_confirmed {
            return Ok(());
        }
        Err(StoreError::busy(format!(
            "epoch {} is no longer the latest of FencedLock {lock:?}",
            owner.epoch
        )))
    }

    /// Reads a lock without the cache. `None` without a cluster or a lock.
    async fn read_lock(&self, lock: &str) -> Result<Option<FencedLock>, StoreError> {
        let ConnectionSource::Secret {
            client, namespace, ..
        } = &self.source
        else {
            return Ok(None);
        };

        let api = Api::<FencedLock>::namespaced(client.clone(), namespace);
        let response = tokio::time::timeout(READ_TIMEOUT, api.get_opt(lock)).await;
        response
            .map_err(|_| StoreError::TimedOut(READ_TIMEOUT))?
            .map_err(|error| {
                StoreError::unreachable(format!("FencedLock {lock:?} could not be read: {error}"))
            })
    }

    /// Reads the current settings. Errors name the field, the Secret and the key, but never a value.
    pub async fn resolve(
        &self,
        channel_binding: ChannelBinding,
    ) -> Result<ResolvedConnection, StoreError> {
        let result = self.read(channel_binding).await;
        let Some(last) = &self.last_login else {
            return result;
        };

        match result {
            Ok(resolved) => Ok(last.0.lock().insert(resolved).clone()),
            Err(error) if self.is_for_opening => last.0.lock().clone().ok_or(error),
            Err(error) => Err(error),
        }
    }

    async fn read(
        &self,
        channel_binding: ChannelBinding,
    ) -> Result<ResolvedConnection, StoreError> {
        match &self.source {
            ConnectionSource::Given { url, authorities } => {
                Ok(ResolvedConnection::from_given(url, authorities.clone()))
            }
            ConnectionSource::Secret {
                client,
                namespace,
                connection: DeclaredConnection::Url { key, field },
            } => {
                let secret = read_secret(client, namespace, &key.name, field).await?;
                ResolvedConnection::from_url_key(&secret, &key.key, field)
            }
            ConnectionSource::Secret {
                client,
                namespace,
                connection: DeclaredConnection::Settings(spec),
            } => {
                let secrets = read_referenced(client, namespace, spec).await?;
                ResolvedConnection::from_spec(spec, namespace, &secrets, channel_binding)
            }
        }
    }
}

/// Reads the Secrets that a `spec.connection` references. A reference to its own Secret causes no second read.
async fn read_referenced(
    client: &Client,
    namespace: &str,
    spec: &ConnectionSpec,
) -> Result<ReferencedSecrets, StoreError> {
    let own = read_secret(
        client,
        namespace,
        &spec.secret_name,
        &format!("{SPEC_FIELD}.secretName"),
    )
    .await?;

    let tls = spec.tls.clone().unwrap_or_default();
    let ca_name = tls.ca_secret_key_ref.map(|reference| reference.name);

    Ok(ReferencedSecrets {
        own,
        authorities: read_tls_secret(client, namespace, spec, ca_name, "caSecretKeyRef").await?,
        client: read_tls_secret(
            client,
            namespace,
            spec,
            tls.client_secret_name,
            "clientSecretName",
        )
        .await?,
    })
}

/// Reads the Secret that a field of `tls` names. `None` if it names none, or the connection's own Secret.
async fn read_tls_secret(
    client: &Client,
    namespace: &str,
    spec: &ConnectionSpec,
    name: Option<String>,
    field: &str,
) -> Result<Option<SecretData>, StoreError> {
    let Some(name) = name.filter(|name| *name != spec.secret_name) else {
        return Ok(None);
    };

    let path = format!("{SPEC_FIELD}.tls.{field}");
    read_secret(client, namespace, &name, &path).await.map(Some)
}

/// Reads one Secret. `path` is the spec field that references it, for error messages.
async fn read_secret(
    client: &Client,
    namespace: &str,
    name: &str,
    path: &str,
) -> Result<SecretData, StoreError> {
    let api = Api::<Secret>::namespaced(client.clone(), namespace);
    let response = tokio::time::timeout(READ_TIMEOUT, api.get(name)).await;
    let secret = response
        .map_err(|_| StoreError::TimedOut(READ_TIMEOUT))?
        .map_err(|error| secret_error(error, namespace, name, path))?;

    Ok(SecretData {
        name: name.to_owned(),
        data: secret.data.unwrap_or_default(),
    })
}

/// Explains why a Secret could not be read.
fn secret_error(error: kube::Error, namespace: &str, name: &str, path: &str) -> StoreError {
    match error {
        kube::Error::Api(status) if status.code == 404 => StoreError::setup(
            SetupFault::SecretMissing,
            format!("{path}: Secret {name:?} does not exist in namespace {namespace:?}: create it"),
        ),
        kube::Error::Api(status) if status.code == 403 => StoreError::setup(
            SetupFault::SecretForbidden,
            format!(
                "{path}: the operator may not get secrets {name:?} in namespace {namespace:?}: grant it that \
                 permission with a RoleBinding"
            ),
        ),
        error => StoreError::unreachable(format!("Secret {name:?} could not be read: {error}")),
    }
}
