//! The boundary backend for the keys of a Redis or Valkey server.

use std::{collections::BTreeSet, fmt, sync::Arc, time::Duration};

use fencedlock_core::{
    api::{GuardMode, Problem, RedisBoundary},
    epoch::{Epoch, Holder, password_hash},
    util::text::shorten,
};
use fencedlock_store::{
    Activation, Backend, ChangeCallback, ConnectionSource, Connector, ExamineRequest, Fence,
    Handover, Observation, Owner, PollCallback, QueuedExamination, Replication, StoreError,
    Urgency,
    operator_login::LastLogin,
    proof::examination::KeepPartial,
    replication::{ConnectedStandby, ReplicationLog},
    resolve::ChannelBinding,
    unqueued,
};
use futures::{FutureExt, TryFutureExt, future::BoxFuture};
use kube::{Api, Client};
use redis::Value;

use super::{
    audit::{acl::ServerCommand, append_only, bypass},
    connection::{
        cluster,
        error::RedisFailure,
        server::{RedisServer, RedisSession, Topology, args},
        settings,
    },
    guard::{
        activate,
        activate::{AdmittedOwner, FenceMove, FenceState, GrantChecker, GuardConfig},
        names::{BOUNDARY, RedisNames},
    },
    monitor::basis::PolledBasis,
    shared_state::{ServerKey, SharedState},
    template::Template,
};

/// Identifies a boundary and its lock.
#[derive(Clone, Debug)]
pub struct RedisBoundaryRef {
    /// The namespace of the boundary and the lock.
    pub namespace: String,
    /// The WriteBoundary.
    pub boundary: String,
    /// The FencedLock.
    pub lock: String,
    /// The TTL of the boundary's registration on the server.
    pub known_for: Duration,
}

/// A Redis boundary, guarded by ACL users that the operator manages.
#[derive(Clone)]
pub struct Redis {
    access: Connector,
    boundary_ref: RedisBoundaryRef,
    pub(super) names: RedisNames,
    pub(super) spec: RedisBoundary,
    pub(super) mode: GuardMode,
    pub(super) template: Template,
    grants: Option<GrantChecker>,
    pub(super) polled: Arc<PolledBasis>,
    pub(super) replication: Arc<ReplicationLog>,
    pub(super) shared: Arc<SharedState>,
}

impl fmt::Debug for Redis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Redis")
            .field("boundary", &self.boundary_ref.boundary)
            .finish_non_exhaustive()
    }
}

/// The maximum number of hops to find the cluster node that serves the keys.
const MAX_REDIRECTS: usize = 4;

/// The server that currently holds the guarded keys.
pub struct Primary {
    pub server: RedisServer,
    pub(super) topology: Topology,
    /// The names of the guard's users and keys on that server.
    pub names: RedisNames,
}

impl Primary {
    /// The server's replication, given whether a node may still admit a former owner. A cluster has no standbys to
    /// report, because it remembers each node itself until `CLUSTER FORGET`.
    pub fn replication(&self, is_at_risk: bool) -> Replication {
        let name = |(host, port): &cluster::Address| format!("{host}:{port}");
        let own_name = name(&self.server.address());
        let replicas = self
            .topology
            .replicas
            .iter()
            .filter(|_| !self.topology.is_in_cluster);
        let standbys: BTreeSet<_> = replicas
            .map(name)
            .filter(|name| *name != own_name)
            .collect();

        Replication {
            server: format!("run {}", self.topology.run_id),
            own_name,
            standbys: standbys
                .into_iter()
                .map(|name| ConnectedStandby { name, is_at_risk })
                .collect(),
            is_at_risk,
        }
    }
}

/// What the audit of one node has read and found.
pub(super) struct NodeAudit {
    pub(super) commands: Arc<[ServerCommand]>,
    /// The reply to `ACL LIST`.
    pub(super) acl: Vec<String>,
    /// The users that could write the keys.
    pub(super) users: Vec<bypass::UserPermissions>,
    /// Why the node would lose transactions at a restart.
    pub(super) replay_risk: Option<String>,
}

/// The result of locking out former owners on the other nodes.
#[derive(Default)]
pub(super) struct NodeLockouts {
    /// The users that could write there.
    pub(super) users: Vec<bypass::UserPermissions>,
    /// The nodes on which it failed, each with its error.
    pub(super) failed_nodes: Vec<String>,
    /// The first node on which a restart could bring a former owner back or lose transactions, with the reason.
    pub(super) not_durable: Option<String>,
}

impl Redis {
    /// Creates the backend from a boundary's spec.
    pub fn new(
        access: ConnectionSource,
        boundary_ref: RedisBoundaryRef,
        spec: RedisBoundary,
        mode: GuardMode,
    ) -> Self {
        let names = RedisNames::new(&boundary_ref.namespace, &boundary_ref.lock);
        Self {
            access: access.into(),
            boundary_ref,
            names,
            spec,
            mode,
            template: Template::HONEST,
            grants: None,
            polled: Arc::default(),
            replication: Arc::default(),
            shared: Arc::default(),
        }
    }

    /// Shares polls and replies with the operator's other backends.
    #[must_use]
    pub fn with_shared_state(mut self, shared: &Arc<SharedState>) -> Self {
        let RedisBoundaryRef {
            namespace,
            boundary,
            ..
        } = &self.boundary_ref;
        self.polled = shared
            .bases
            .get_or_default((namespace.clone(), boundary.clone()));
        self.replication = shared
            .replication
            .get_or_default((namespace.clone(), boundary.clone()));
        self.shared = Arc::clone(shared);
        self
    }

    /// Enables checks against the FencedLock that a grant is still current.
    #[must_use]
    pub(crate) fn with_grant_checks(mut self, client: &Client) -> Self {
        let locks = Api::namespaced(client.clone(), &self.boundary_ref.namespace);
        let boundaries = Api::namespaced(client.clone(), &self.boundary_ref.namespace);
        self.grants = Some(GrantChecker {
            boundaries,
            locks,
            lock: self.boundary_ref.lock.clone(),
        });
        self
    }

    /// Replaces the guard's template. Tests use this to inject defects that a proof must detect.
    #[must_use]
    pub const fn with_template(mut self, template: Template) -> Self {
        self.template = template;
        self
    }

    pub(super) fn guard<'a>(&'a self, primary: &'a Primary) -> GuardConfig<'a> {
        GuardConfig {
            names: &primary.names,
            keys: &self.spec.keys,
            template: &self.template,
            enforces: self.mode == GuardMode::Enforce,
            has_replicas: !primary.topology.replicas.is_empty(),
            reapply: false,
            run_id: &primary.topology.run_id,
        }
    }

    /// Identifies the primary or one of its other nodes, as this boundary reaches it.
    pub(super) fn server_key(&self, primary: &Primary, run_id: String) -> ServerKey {
        let namespace = self.boundary_ref.namespace.clone();
        ServerKey {
            namespace,
            connection: primary.server.connection_digest(),
            run_id,
        }
    }

    /// Audits the session's node.
    pub(super) async fn audit_node(
        &self,
        primary: &Primary,
        session: &mut RedisSession,
    ) -> Result<NodeAudit, RedisFailure> {
        let info = session.info(&["server", "persistence"]).await?;
        let key = self.server_key(primary, info.run_id());

        let read = async {
            let reply = session
                .query::<Vec<redis::Value>>(&args(["COMMAND"]))
                .await?;
            Ok::<_, RedisFailure>(ServerCommand::parse_all(&reply)?.into())
        };
        let commands = self
            .shared
            .commands
            .get_ok(key, tokio::time::Instant::now(), read)
            .await?;

        let acl: Vec<String> = session.query(&args(["ACL", "LIST"])).await?;
        let users =
            bypass::list_writers(session, &commands, &acl, &self.names, &self.spec.keys).await?;
        let replay_risk = append_only::risk(&info, &commands, &acl)?;

        Ok(NodeAudit {
            commands,
            acl,
            users,
            replay_risk,
        })
    }

    /// The operator's user, unless that is `default`. Without a password, the name in a URL may be a misplaced password.
    pub(super) async fn login(&self) -> Option<String> {
        let info = settings::connection_info(
            self.access
                .resolve(ChannelBinding::Unsupported)
                .await
                .ok()?,
        )
        .ok()?;

        let login = info.redis_settings();
        login
            .username()
            .filter(|user| *user != "default" && login.password().is_some())
            .map(str::to_owned)
    }

    pub(super) async fn connect(&self) -> Result<(Primary, RedisSession), RedisFailure> {
        let master = self
            .spec
            .sentinel
            .as_ref()
            .map(|sentinel| sentinel.master.as_str());
        let mut server = RedisServer::find(&self.access, master).await?;
        let mut session = server.session().await?;
        let mut topology = session.topology().await?;

        let mut names = self.names.clone();
        if topology.is_in_cluster {
            let tag = cluster::common_hash_tag(&self.spec.keys).ok_or_else(|| {
                RedisFailure::refused(
                    "spec.redis.keys: in a Redis Cluster all keys of a boundary must be on one node, so \
                     each pattern needs the same hash tag, as in {ledger}:*"
                        .to_owned(),
                )
            })?;
            names = names.with_hash_tag(tag);

            // The node that serves the keys is the best source for its slots and for the list of other nodes.
            for _ in 0..MAX_REDIRECTS {
                let queried = server.address();
                server = server.node_for_key(&mut session, names.fence()).await?;
                if server.address() == queried {
                    break;
                }
                session = server.session().await?;
            }

            topology = session.topology().await?;
            topology.replicas.clear();
        }

        topology.replicas.extend(server.known_nodes());
        self.polled
            .last_login
            .record(&topology.run_id, server.user());
        Ok((
            Primary {
                server,
                topology,
                names,
            },
            session,
        ))
    }

    /// Registers this boundary on the server, or returns the name of a conflicting boundary of the same lock.
    /// A connection has one user, so two boundaries would keep overwriting its key patterns.
    pub(super) async fn register(
        &self,
        primary: &Primary,
        session: &mut RedisSession,
    ) -> Result<Option<String>, RedisFailure> {
        let key = self.names.key(BOUNDARY);
        let name = &self.boundary_ref.boundary;

        // In a cluster, boundaries register in the lock's own slot, whichever keys they guard.
        let mut lock_node;
        let session = if primary.names.in_cluster {
            lock_node = primary
                .server
                .node_for_key(session, &key)
                .await?
                .short_timeout_session()
                .await?;
            &mut lock_node
        } else {
            session
        };

        let milliseconds = self.boundary_ref.known_for.as_millis().to_string();
        let registered: Option<String> = session.query(&args(["GET", &key])).await?;
        let other = registered.filter(|registered| registered != name);
        let exists = match (&other, &self.grants) {
            (Some(other), Some(grants)) => grants.has_boundary(other).await?,
            (other, _) => other.is_some(),
        };

        if let Some(other) = other.filter(|_| exists) {
            return Ok(Some(format!(
                "write boundary {other:?} of the same lock guards keys of this server, and a connection \
                 has one user: list all keys in one boundary, and delete the other"
            )));
        }

        // Ignore errors: a server that rejects writes must still lock out former owners.
        drop(
            session
                .query::<Value>(&args(["SET", &key, name, "PX", &milliseconds]))
                .await,
        );
        Ok(None)
    }

    async fn observe_fence(&self) -> Result<Observation, RedisFailure> {
        let (primary, mut session) = self.connect().await?;
        let state = activate::watch_fence(&mut session, &self.guard(&primary), None).await?;
        Ok(Observation {
            trusted: state.epoch > 0,
            fence: fence(&state),
        })
    }

    /// Activates the owner on the primary, and then locks out former owners on the other nodes.
    pub(super) async fn move_fence(
        &self,
        owner: &Owner,
        reapply: bool,
    ) -> Result<Activation, RedisFailure> {
        let hash = password_hash(owner.holder());
        if self.mode == GuardMode::Enforce && owner.holder.is_some() && hash.is_none() {
            return Err(RedisFailure::refused(format!(
                "{:?} has no password hash: the holder identity must end with _ and the SHA-256 of the \
                 worker's password, as with fencedlock run",
                shorten(owner.holder(), 80)
            )));
        }

        let (primary, mut session) = self.connect().await?;
        let guard = GuardConfig {
            reapply,
            ..self.guard(&primary)
        };
        let admitted = admitted(owner);

        let moved = match self.register(&primary, &mut session).await {
            Ok(Some(other)) => return Err(RedisFailure::refused(other)),
            // A cluster node without guarded keys must not delay the owner.
            Err(error) if !primary.names.in_cluster => Err(error),
            Ok(None) | Err(_) => {
                activate::activate(&mut session, &guard, &admitted, self.grants.as_ref(), &[]).await
            }
        };

        match moved {
            // This server cannot refuse any writer, so it must not delay the owner.
            Err(error)
                if error.is_refusal()
                    && self.mode == GuardMode::Observe
                    && session.user_management_error().await?.is_some() =>
            {
                Ok(Activation::Activated)
            }
            Err(error) => Err(error),
            Ok(FenceMove::Superseded(epoch, holder)) => {
                let epoch = Epoch::new(epoch).map_err(|error| {
                    RedisFailure::refused(format!(
                        "the fence on the server is not a valid epoch: {error}"
                    ))
                })?;
                Ok(Activation::Superseded(Fence {
                    epoch,
                    holder: holder.and_then(|holder| Holder::new(holder).ok()),
                }))
            }
            Ok(moved) => {
                // Unreachable nodes do not block the owner. The next proof reports them.
                self.lock_out_on_other_nodes(
                    &primary,
                    &guard,
                    owner.epoch.get(),
                    Some(&admitted),
                    false,
                )
                .await;
                Ok(if moved == FenceMove::Unchanged {
                    Activation::Unchanged
                } else {
                    Activation::Activated
                })
            }
        }
    }

    /// Locks out former owners on the nodes that could be promoted. Returns the nodes that failed and, if
    /// `audits` is set, the other users that could write there.
    pub(super) async fn lock_out_on_other_nodes(
        &self,
        primary: &Primary,
        guard: &GuardConfig<'_>,
        below: u64,
        current_owner: Option<&AdmittedOwner<'_>>,
        audits: bool,
    ) -> NodeLockouts {
        let mut result = NodeLockouts::default();
        if !guard.enforces {
            return result;
        }

        for (name, session) in primary
            .server
            .connect_to_others(&primary.topology.replicas)
            .await
        {
            let lockout = async {
                let mut session = session?;
                let mut record = |risk: Option<String>| {
                    if let Some(risk) = risk {
                        result
                            .not_durable
                            .get_or_insert_with(|| format!("{name}: {risk}"));
                    }
                };

                record(
                    activate::lock_out_on_node(&mut session, guard, below, current_owner)
                        .await?
                        .risk(),
                );

                if !audits {
                    return Ok(Vec::new());
                }
                let node = self.audit_node(primary, &mut session).await?;
                record(node.replay_risk);
                Ok::<_, RedisFailure>(node.users)
            };

            match lockout.await {
                Ok(users) => result.users.extend(users),
                Err(error) => {
                    tracing::debug!(server = name, %error, "failed to lock out former owners on a node");
                    result
                        .failed_nodes
                        .push(format!("{name} ({})", shorten(&error.to_string(), 80)));
                }
            }
        }

        result
    }
}

/// Converts an owner to the epoch, holder and password hash that a server should admit.
pub(super) fn admitted(owner: &Owner) -> AdmittedOwner<'_> {
    AdmittedOwner {
        epoch: owner.epoch.get(),
        holder: owner.holder(),
        hash: password_hash(owner.holder()),
    }
}

/// The server's effective fence. It has no holder if the holder's user is missing, as after a restart or
/// failover.
pub(super) fn fence(state: &FenceState) -> Option<Fence> {
    let epoch = Epoch::new(state.epoch).ok()?;
    let is_admitted = |holder: &&String| {
        password_hash(holder).is_none() || state.users.contains_key(&state.epoch)
    };

    let holder = match &state.holder {
        Some(holder) => Some(holder)
            .filter(is_admitted)
            .and_then(|holder| Holder::new(holder).ok()),
        // The user exists, but the record of its holder was lost.
        None => Holder::new("unknown")
            .ok()
            .filter(|_| state.users.contains_key(&state.epoch)),
    };
    Some(Fence { epoch, holder })
}

impl Backend for Redis {
    fn observe(&self) -> BoxFuture<'_, Result<Observation, StoreError>> {
        self.observe_fence().err_into().boxed()
    }

    fn diagnose(&self) -> BoxFuture<'_, Result<Vec<Problem>, StoreError>> {
        self.run_diagnosis().err_into().boxed()
    }

    /// Removing the guard also removes its fence.
    fn is_closed(&self) -> BoxFuture<'_, Result<bool, StoreError>> {
        Box::pin(async { Ok(self.observe().await?.fence.is_some()) })
    }

    fn activate<'a>(
        &'a self,
        owner: &'a Owner,
        _: bool,
    ) -> BoxFuture<'a, Result<Handover, StoreError>> {
        self.move_fence(owner, false)
            .map_ok(Handover::Finished)
            .err_into()
            .boxed()
    }

    fn examine<'a>(
        &'a self,
        request: &'a ExamineRequest,
        _: Urgency,
    ) -> BoxFuture<'a, QueuedExamination<'a>> {
        unqueued(async move {
            match self
                .run_examination(request)
                .await
                .map_err(RedisFailure::into_examine_error)?
            {
                (report, None) => Ok(report),
                (report, Some(error)) => {
                    report.interrupted(error.into_examine_error(), KeepPartial::UnlessVoided)
                }
            }
        })
    }

    /// Polls the server, which may admit no owner after a restart or promotion until the next activation.
    fn follow(
        &self,
        on_change: ChangeCallback,
        on_poll: PollCallback,
    ) -> Option<BoxFuture<'static, ()>> {
        Some(self.clone().poll_forever(on_change, on_poll).boxed())
    }

    fn last_login(&self) -> Option<Arc<LastLogin>> {
        Some(Arc::clone(&self.polled.last_login))
    }

    fn replication_after(
        &self,
        since: std::time::Instant,
    ) -> Vec<(std::time::Instant, Replication)> {
        self.replication.after(since)
    }
}
