//! Evaluates workloads together with the objects that scale, copy or serve them.

use std::collections::HashMap;

use fencedlock_catalog::{
    findings::{AuditFinding, catalogue as rule},
    systems::SingleInstance,
};

use super::{concurrency::PodConcurrency, relation::Relation, workload::Workload};

/// The properties of a container that matter in combination with other workloads.
#[derive(Debug)]
pub(super) struct ContainerRole {
    pub(super) container: String,
    pub(super) kind: RoleKind,
}

#[derive(Debug)]
pub(super) enum RoleKind {
    /// It must run as a single instance for the backend with this hash.
    Single(SingleInstance, u64),
    /// It takes session locks of this system, in a database at one of these hosts.
    SessionLocks(&'static str, Vec<String>),
    /// It pools database connections by transaction.
    Pooler,
}

/// Gives each workload the concurrency of the autoscaler or Rollout that refers to it.
pub(super) fn apply_scaling(workloads: &mut [Workload]) {
    let mut scaled = HashMap::new();
    for workload in &*workloads {
        if let Some(Relation::Scales {
            kind,
            name,
            concurrency,
        }) = workload.relation.as_deref()
        {
            scaled.insert(
                (
                    workload.id.namespace.to_string(),
                    kind.clone(),
                    name.clone(),
                ),
                concurrency.clone(),
            );
        }
    }

    if scaled.is_empty() {
        return;
    }

    for Workload {
        id, concurrency, ..
    } in workloads
    {
        if let Some(scaled) = scaled.get(&(
            id.namespace.to_string(),
            id.kind.to_string(),
            id.name.to_string(),
        )) && !matches!(concurrency, PodConcurrency::Several(_))
        {
            concurrency.clone_from(scaled);
        }
    }
}

/// Reports copies of a single-instance application, and session locks behind a pooler.
pub(super) fn findings<'a>(
    roles: &[(&'a Workload, ContainerRole)],
    all: &[Workload],
) -> Vec<(&'a Workload, AuditFinding)> {
    let poolers: Vec<_> = roles
        .iter()
        .filter(|(_, role)| matches!(role.kind, RoleKind::Pooler))
        .map(|(workload, _)| *workload)
        .collect();

    let mut first_copies = HashMap::new();
    let mut findings = Vec::new();
    for (workload, ContainerRole { container, kind }) in roles {
        match kind {
            RoleKind::Single(
                SingleInstance {
                    system,
                    consequence,
                    ..
                },
                backend,
            ) => {
                let key = (&workload.id.namespace, *system, *backend);
                let first = *first_copies.entry(key).or_insert(&workload.id);
                if *first != workload.id {
                    let message = format!(
                        "container {container:?} ({system}) must run as a single instance, but {first} runs it \
                         with the same connection settings: {consequence}. Run it in only one workload"
                    );
                    findings.push((
                        *workload,
                        rule::RUNS_MORE_THAN_ONCE.finds(format!("copy {container}"), message),
                    ));
                }
            }
            RoleKind::SessionLocks(system, hosts) => {
                let is_used = |pooler: &&&Workload| {
                    hosts
                        .iter()
                        .any(|host| reaches(workload, host, pooler, all))
                };
                if let Some(pooler) = poolers.iter().find(is_used) {
                    let message = format!(
                        "container {container:?} ({system}) takes session-level advisory locks through {}, which \
                         pools by transaction: its clients share sessions, so two can hold one lock. Connect \
                         directly to the database, or use a pool in session mode",
                        pooler.id
                    );
                    findings.push((
                        *workload,
                        rule::SESSION_LOCK_BEHIND_POOLER.finds(container, message),
                    ));
                }
            }
            RoleKind::Pooler => {}
        }
    }

    findings
}

/// Whether a host name leads to a pooler: as a sidecar, through a Service, or else by the pooler's own name.
fn reaches(client: &Workload, host: &str, pooler: &Workload, all: &[Workload]) -> bool {
    if ["localhost", "127.0.0.1"].contains(&host) {
        return client.id == pooler.id;
    }

    let mut labels = host.split('.');
    let (name, namespace) = (
        labels.next().unwrap_or_default(),
        labels.next().unwrap_or(&client.id.namespace),
    );

    let selects_pooler = |service: &Workload| match service.relation.as_deref() {
        Some(Relation::Selects(selector))
            if (&*service.id.namespace, &*service.id.name) == (namespace, name) =>
        {
            Some(
                selector
                    .iter()
                    .all(|label| pooler.pod_labels.contains(label)),
            )
        }
        _ => None,
    };

    *pooler.id.namespace == *namespace
        && all
            .iter()
            .find_map(selects_pooler)
            .unwrap_or(*pooler.id.name == *name)
}
