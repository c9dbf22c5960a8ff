//! The boundary backend for Kubernetes objects.

use std::{collections::BTreeSet, fmt, sync::Arc};

use fencedlock_core::api::{ClaimKind, GuardMode, KubernetesBoundary};
use fencedlock_store::{
    Activation, Backend, ChangeCallback, ClusterDiagnosis, DiagnosisRequest, ExamineError,
    ExamineRequest, Handover, Observation, OperatorIdentity, Owner, PollCallback,
    QueuedExamination, StoreError, Urgency,
    proof::{Outcome, examination::KeepPartial},
    unqueued,
    weak_map::WeakMap,
};
use futures::{
    FutureExt, TryFutureExt,
    future::{BoxFuture, join, join3},
};
use kube::Client;

use super::{
    activate::stamp_all,
    api_servers::ApiServers,
    bypass::listing::RbacCache,
    default_exemptions::{all_default_exemptions, default_exemptions},
    named_targets,
    named_targets::NamedTargetRecord,
    policies, poll,
    poll::{Owners, PolledBoundary, ScaleReads},
    rbac_watch::RbacWatch,
    stamp,
    stamp::{ExemptUsers, ObjectFence, Stamp, StampError, fence, is_ahead},
    targets,
    targets::{ResolvedTarget, ResolvedTargets},
    watch,
    watch::{PolicyWatch, WatchFailures, WatchedBoundary},
};

/// A boundary of Kubernetes objects.
#[derive(Clone)]
pub struct Kubernetes {
    pub(super) client: Client,
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) spec: KubernetesBoundary,
    pub(super) mode: GuardMode,
    pub(super) shared: KubernetesState,
}

/// State shared by all Kubernetes boundaries of one operator.
#[derive(Clone, Default)]
pub struct KubernetesState {
    pub(crate) rbac: Arc<RbacCache>,
    pub(crate) rbac_watch: Arc<RbacWatch>,
    policies: Arc<PolicyWatch>,
    pub(super) watch_failures: Arc<WatchFailures>,
    /// The objects that own the targets of each followed boundary, by the boundary's namespace and name.
    pub owners: Arc<WeakMap<(String, String), Owners>>,
    pub(super) scale_reads: Arc<ScaleReads>,
    pub servers: ApiServers,
}

impl KubernetesState {
    /// Reports the cluster-wide changes that concern the boundary `(namespace, name)`, until the future is
    /// dropped: those of RBAC, and those of the guard's policies, which also hold the chart's exemptions.
    pub fn follow(
        &self,
        client: &Client,
        boundary: (&str, &str),
        on_change: &ChangeCallback,
    ) -> impl Future<Output = ()> + use<> {
        let rbac = self
            .rbac_watch
            .follow(client, &self.rbac, boundary, Arc::clone(on_change));
        join(rbac, self.policies.follow(client, Arc::clone(on_change))).map(drop)
    }
}

impl fmt::Debug for Kubernetes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Kubernetes")
            .field(
                "boundary",
                &format_args!("{}/{}", self.namespace, self.name),
            )
            .finish_non_exhaustive()
    }
}

impl Kubernetes {
    /// Creates the backend from a boundary's spec.
    pub fn new(
        client: Client,
        namespace: String,
        name: String,
        spec: KubernetesBoundary,
        mode: GuardMode,
    ) -> Self {
        Self {
            client,
            namespace,
            name,
            spec,
            mode,
            shared: KubernetesState::default(),
        }
    }

    /// Sets the API servers to test individually.
    #[must_use]
    pub fn with_servers(mut self, servers: ApiServers) -> Self {
        self.shared.servers = servers;
        self
    }

    /// Uses state that is shared with other boundaries.
    pub(crate) fn with_shared_state(self, shared: &KubernetesState) -> Self {
        Self {
            shared: shared.clone(),
            ..self
        }
    }

    pub(super) async fn targets(&self) -> Result<ResolvedTargets, StoreError> {
        if self.name.len() > stamp::MAX_NAME {
            return Err(StoreError::refused(format!(
                "metadata.name: {:?} has more than {} characters, which is too long for a label: choose a \
                 shorter name",
                self.name,
                stamp::MAX_NAME
            )));
        }

        targets::find(
            &self.client,
            &self.namespace,
            &self.name,
            &self.spec.targets,
        )
        .await
    }

    fn stamps(&self, resolved: &[ResolvedTarget], owner: &ObjectFence) -> Vec<Stamp> {
        resolved
            .iter()
            .map(|resolved| {
                Stamp::new(
                    &self.name,
                    self.mode,
                    &self.spec,
                    owner,
                    &default_exemptions(resolved),
                )
            })
            .collect()
    }

    /// The fences of all targets; `None` for one that carries none.
    pub(super) fn fences(
        &self,
        resolved: &[ResolvedTarget],
    ) -> Result<Vec<Option<ObjectFence>>, stamp::UnreadableFence> {
        resolved
            .iter()
            .flat_map(|resolved| &resolved.objects)
            .map(|object| stamp::read(object, &self.name))
            .collect()
    }

    /// The fence for an owner. It has no pod UID with annotation claims.
    pub(super) fn desired_fence(&self, owner: &Owner) -> ObjectFence {
        let uid = owner
            .pod_uid
            .clone()
            .filter(|_| self.spec.claim == ClaimKind::PodIdentity)
            .unwrap_or_default();
        ObjectFence {
            epoch: owner.epoch,
            holder: owner.holder().to_owned(),
            uid,
        }
    }

    /// Stamps every target for the owner, unless a fence already supersedes it.
    async fn move_fence(&self, owner: &Owner) -> Result<Activation, StoreError> {
        if self.spec.claim == ClaimKind::PodIdentity
            && owner.holder.is_some()
            && owner.pod_uid.is_none()
        {
            return Err(StoreError::refused(format!(
                "HolderPodUnknown: {:?} does not identify a pod: use the pod's name or <pod>_<suffix> as \
                 the identity (and set podNamespace of the coordinator), or use claim: Annotation",
                owner.holder()
            )));
        }

        let desired = self.desired_fence(owner);
        let resolved = self.targets().await?.resolved;
        let current = self.fences(&resolved)?;
        if let Some(ahead) = current
            .into_iter()
            .flatten()
            .filter(|current| is_ahead(current, &desired))
            .max()
        {
            return Ok(Activation::Superseded(fence(&ahead)));
        }

        if let Some(result) = self.update_fence_record(&resolved, &desired).await? {
            return Ok(result);
        }

        let stamps = self.stamps(&resolved, &desired);
        match stamp_all(
            &self.client,
            &self.namespace,
            &self.name,
            &resolved,
            &stamps,
            &desired,
        )
        .await
        {
            Ok(true) => Ok(Activation::Activated),
            Ok(false) => Ok(Activation::Unchanged),
            Err(StampError::Ahead(current)) => Ok(Activation::Superseded(fence(&current))),
            Err(StampError::Failed(error)) => Err(error),
        }
    }

    /// Records the fence of named targets if the namespace opts in, and waits until every API server enforces
    /// it. Returns `Some` if the activation must end with that result.
    async fn update_fence_record(
        &self,
        resolved: &[ResolvedTarget],
        desired: &ObjectFence,
    ) -> Result<Option<Activation>, StoreError> {
        // Most boundaries use no record, and need no further reads.
        if !self.uses_fence_record().await?
            || !policies::inspect(&self.client, &self.identity().await?.user)
                .await?
                .has_named_policy
        {
            return Ok(None);
        }

        let defaults = all_default_exemptions(resolved);
        let record = self.fence_record(resolved, &defaults);
        match record.put(&self.client, desired).await {
            Ok(_) if self.mode == GuardMode::Observe => return Ok(None),
            Ok(_) => {}
            Err(StampError::Ahead(current)) => {
                return Ok(Some(Activation::Superseded(fence(&current))));
            }
            Err(StampError::Failed(error)) => return Err(error),
        }

        // An API server that `connect` could not find does not delay the owner, but prevents a proof.
        match record
            .wait_until_enforced(
                &self.shared.servers.connect(&self.client).await?.clients,
                desired,
            )
            .await
        {
            Outcome::Failed(_, reason)
            | Outcome::Inconclusive(reason)
            | Outcome::NotApplicable(reason) => Err(StoreError::refused(reason)),
            Outcome::Passed => Ok(None),
        }
    }

    /// Whether the boundary has named targets and its namespace opts in to the fence record. The record also
    /// needs the chart's policy.
    pub(super) async fn uses_fence_record(&self) -> Result<bool, StoreError> {
        let has_names = self
            .spec
            .targets
            .iter()
            .any(|target| !target.names.is_empty());
        Ok(has_names && named_targets::is_enabled(&self.client, &self.namespace).await?)
    }

    pub(super) fn fence_record<'a>(
        &'a self,
        resolved: &[ResolvedTarget],
        defaults: &'a ExemptUsers,
    ) -> NamedTargetRecord<'a> {
        let mut fenced_targets = BTreeSet::new();
        for target in resolved {
            let names = target
                .objects
                .iter()
                .filter(|object| stamp::boundary_of(object) == Some(&self.name))
                .filter_map(|object| object.name.as_ref());
            fenced_targets.extend(names.map(|name| format!("{}/{}", target.resource(), name)));
        }

        NamedTargetRecord {
            namespace: &self.namespace,
            boundary: &self.name,
            mode: self.mode,
            spec: &self.spec,
            defaults,
            fenced_targets,
        }
    }

    pub(super) async fn identity(&self) -> Result<OperatorIdentity, StoreError> {
        OperatorIdentity::read(&self.client).await
    }

    async fn read_fence(&self) -> Result<Observation, StoreError> {
        let resolved = self.targets().await?.resolved;
        let highest = self.fences(&resolved)?.into_iter().flatten().max();

        let identity = self.identity().await?;
        // Without enforcing policies, any writer could have forged the fence.
        let is_enforced = self.mode == GuardMode::Enforce
            && resolved
                .iter()
                .flat_map(|resolved| &resolved.objects)
                .all(stamp::is_enforced);
        let trusted = is_enforced
            && policies::inspect(&self.client, &identity.user)
                .await?
                .problem
                .is_none();

        if is_enforced && !trusted {
            // This runs before each new epoch, so a takeover ends the proof even if the watch missed the
            // change. The grant proceeds, because removing the bindings is the documented way to keep
            // applications running in an emergency.
            self.shared.policies.notify();
        }

        Ok(Observation {
            fence: highest.as_ref().map(fence),
            trusted,
        })
    }
}

impl Backend for Kubernetes {
    fn observe(&self) -> BoxFuture<'_, Result<Observation, StoreError>> {
        self.read_fence().boxed()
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
        self.move_fence(owner).map_ok(Handover::Finished).boxed()
    }

    fn examine<'a>(
        &'a self,
        request: &'a ExamineRequest,
        _: Urgency,
    ) -> BoxFuture<'a, QueuedExamination<'a>> {
        unqueued(async move {
            let (report, errors) = self
                .run_examination(request)
                .await
                .map_err(ExamineError::classify)?;

            // Report the first error that voids the proof, or else the first error.
            let errors = errors.into_iter().map(ExamineError::classify);
            match errors.min_by_key(|error| matches!(error, ExamineError::Inconclusive(_))) {
                Some(error) => report.interrupted(error, KeepPartial::Always),
                None => Ok(report),
            }
        })
    }

    fn diagnose_cluster<'a>(
        &'a self,
        request: DiagnosisRequest<'a>,
    ) -> Option<BoxFuture<'a, ClusterDiagnosis>> {
        Some(self.run_diagnosis(request).boxed())
    }

    fn follow(&self, on_change: ChangeCallback, _: PollCallback) -> Option<BoxFuture<'static, ()>> {
        let client = self.client.clone();
        let targets = self.spec.targets.clone();
        let namespace = self.namespace.clone();
        let name = self.name.clone();
        let owners = self
            .shared
            .owners
            .get_or_default((namespace.clone(), name.clone()));

        let backend = self.clone();
        let polled = PolledBoundary {
            client: client.clone(),
            namespace: namespace.clone(),
            targets: targets.clone(),
            resolve: Box::new(move || {
                let backend = backend.clone();
                async move { backend.targets().await }.boxed()
            }),
            scale_reads: Arc::clone(&self.shared.scale_reads),
        };
        let poll = poll::follow(polled, Arc::clone(&owners), Arc::clone(&on_change));

        let boundary = WatchedBoundary {
            client,
            namespace,
            name,
            targets,
            owners,
        };

        let cluster = self
            .shared
            .follow(&self.client, (&self.namespace, &self.name), &on_change);
        let namespace = watch::follow(boundary, Arc::clone(&self.shared.watch_failures), on_change);
        Some(join3(cluster, namespace, poll).map(drop).boxed())
    }
}
