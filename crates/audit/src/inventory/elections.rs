//! Detects the locks that a workload's containers acquire, from its manifest, its ConfigMaps and its
//! ServiceAccount's permissions.
//!
//! Start with [`detect`]. Detection uses the definitions in `src/systems/catalog/` and the common
//! leader election flags. A flag that disables the election is trusted. Permission to write Leases
//! counts only if nothing else is known about the application, and shows only that it may elect a leader.

use std::borrow::Cow;

use fencedlock_catalog::{
    findings::{AuditFinding, Severity, catalogue as rule},
    systems,
    systems::{ContainerMatch, ResolvedName, SignSet, SignSources, SystemLock, catalog},
};
use fencedlock_core::api::TokenKind;

use super::{
    concurrency::PodConcurrency,
    config::ConfigMaps,
    container::ParsedContainer,
    detected_lock::{DetectedLock, LockMechanism},
    permissions::{LeasePermissions, WritableLeases},
    related::{ContainerRole, RoleKind},
    settings::{ElectionSetting, SettingKind, parse_bool},
    timing::{self, ElectionDeadlines},
    workload::Workload,
};

/// Ends the evidence of an election that the input does not show to be enabled.
const MAY_BE_OFF: &str = "so the election may be off";

/// A detected leader election.
#[derive(Debug)]
pub(super) struct DetectedElection {
    pub(super) lock: DetectedLock,
    /// Configuration problems, reported whether or not the lock is declared.
    pub(super) findings: Vec<AuditFinding>,
    pub(super) times: ElectionDeadlines,
    /// The application's name, if it acts on the whole cluster regardless of its namespace.
    pub(super) cluster_wide_application: Option<&'static str>,
}

/// The locks detected in one workload.
#[derive(Debug, Default)]
pub(super) struct WorkloadLocks {
    pub(super) elections: Vec<DetectedElection>,
    /// Locks that are not Kubernetes objects, and singleton patterns.
    pub(super) others: Vec<DetectedLock>,
    /// Findings for applications that must run as a single instance but do not.
    pub(super) findings: Vec<AuditFinding>,
    pub(super) roles: Vec<ContainerRole>,
    /// The name of the other project whose controller it runs.
    pub(super) controller: Option<&'static str>,
    /// The containers whose election is switched off, although there are several pods.
    pub(super) disabled: Vec<String>,
}

/// The state of leader election according to a container's settings.
#[derive(Clone, Debug, PartialEq, Eq)]
enum ElectionState {
    /// Enabled by the named setting.
    Enabled(String),
    /// Disabled by the named setting.
    Disabled(String),
    /// Controlled by the named setting, whose value is not in the input.
    Unknown(String),
    /// Not explicitly enabled or disabled, but the named setting configures an election.
    Configured(String),
    Unmentioned,
}

/// A container with its resolved settings and detected locks.
struct ResolvedContainer<'a> {
    container: &'a ParsedContainer,
    settings: Vec<Cow<'a, ElectionSetting>>,
    state: ElectionState,
    locks: Vec<SystemLock>,
    /// Whether the application is known to acquire no lock, regardless of its permissions.
    takes_no_lock: bool,
}

impl ResolvedContainer<'_> {
    /// The setting of a kind that takes effect: the last certain one, or else the last one. An uncertain name such as
    /// `leaseName` does not show that there is an election, but it describes a known one.
    fn setting(&self, kind: SettingKind) -> Option<&ElectionSetting> {
        self.settings
            .iter()
            .map(|setting| &**setting)
            .filter(|setting| setting.kind == kind)
            .max_by_key(|setting| setting.certain)
    }

    /// The value of [`Self::setting`], unless it is empty or depends on a variable.
    fn literal_value(&self, kind: SettingKind) -> Option<String> {
        self.setting(kind)?
            .value
            .clone()
            .filter(|value| !value.is_empty() && !value.contains('$'))
    }
}

/// Detects the locks of a workload.
pub(super) fn detect(
    workload: &Workload,
    configs: &ConfigMaps,
    accounts: &LeasePermissions,
) -> WorkloadLocks {
    let mut detected = WorkloadLocks {
        others: workload
            .singletons
            .iter()
            .map(|single| locate(workload, LockMechanism::Single(*single)))
            .collect(),
        ..WorkloadLocks::default()
    };

    let mut containers = Vec::new();
    for container in &workload.containers {
        containers.push(resolve_container(
            workload,
            container,
            configs,
            &mut detected,
        ));
    }

    let writable = writable_leases(workload, accounts);
    for resolved in &containers {
        add_other_locks(workload, resolved, &mut detected);
        add_elections(workload, resolved, writable, &mut detected);
    }

    // Some applications elect by default, but many charts grant the permission whether or not they pass the flag.
    let has_no_evidence = containers.iter().all(|resolved| {
        matches!(resolved.state, ElectionState::Unmentioned)
            && !resolved.locks.iter().any(SystemLock::is_object)
    });
    let main = containers
        .iter()
        .find(|resolved| !resolved.container.is_init && !resolved.takes_no_lock);
    if let (Some(_), true, Some(main)) = (writable, has_no_evidence, main) {
        let evidence = format!(
            "{}, which is the only evidence, {MAY_BE_OFF}",
            permission_evidence(workload)
        );
        let mut election = detected_election(workload, main, None, writable, evidence);
        election.lock.may_be_off = true;
        detected.elections.push(election);
    }

    detected
}

/// Adds a container's locks that are not Kubernetes objects.
fn add_other_locks(
    workload: &Workload,
    resolved: &ResolvedContainer<'_>,
    detected: &mut WorkloadLocks,
) {
    // A file lock only matters between pods that share a volume.
    let others = resolved
        .locks
        .iter()
        .filter(|lock| !lock.is_object())
        .filter(|lock| lock.kind != "file" || !workload.claims.written.is_empty());

    detected.others.extend(others.map(|lock| {
        let mechanism = non_lease_mechanism(workload, resolved.container, lock, lock.evidence());
        locate(workload, mechanism)
    }));
}

/// Adds the elections that a container's settings enable, or that its application runs by default. Also records
/// the controller, if its image is known.
fn add_elections(
    workload: &Workload,
    resolved: &ResolvedContainer<'_>,
    writable: Option<&WritableLeases>,
    detected: &mut WorkloadLocks,
) {
    let objects: Vec<&SystemLock> = resolved
        .locks
        .iter()
        .filter(|lock| lock.is_object())
        .collect();
    let known = objects.iter().find(|lock| lock.has_known_image);
    detected.controller = detected
        .controller
        .or_else(|| known.map(|lock| lock.system));

    let new_election = |lock, evidence| {
        let mut election = detected_election(workload, resolved, lock, writable, evidence);
        election.lock.may_be_off = matches!(resolved.state, ElectionState::Unknown(_));
        election
    };
    let enabled_by_default: Vec<_> = objects.iter().filter(|lock| lock.by_default).collect();
    let evidence = match &resolved.state {
        ElectionState::Enabled(source) => source.clone(),
        // The permission to write Leases suggests that the election may be enabled.
        ElectionState::Unknown(source) if writable.is_some() => {
            format!(
                "{}, and the value of {source} is unknown, {MAY_BE_OFF}",
                permission_evidence(workload)
            )
        }
        ElectionState::Unknown(source) if !enabled_by_default.is_empty() => {
            format!("unless disabled by {source}, whose value is unknown, {MAY_BE_OFF}")
        }
        ElectionState::Configured(source)
            if !resolved.takes_no_lock
                && (objects.is_empty() || !enabled_by_default.is_empty()) =>
        {
            source.clone()
        }
        ElectionState::Configured(_) | ElectionState::Unmentioned
            if !enabled_by_default.is_empty() =>
        {
            detected.elections.extend(
                enabled_by_default
                    .into_iter()
                    .map(|lock| new_election(Some(lock), lock.evidence())),
            );
            return;
        }
        _ => return,
    };

    if objects.is_empty() {
        detected.elections.push(new_election(None, evidence));
    } else {
        detected.elections.extend(
            objects
                .into_iter()
                .map(|lock| new_election(Some(lock), evidence.clone())),
        );
    }
}

/// Describes the permission to write Leases as evidence of an election.
fn permission_evidence(workload: &Workload) -> String {
    format!(
        "ServiceAccount {} may update Leases",
        workload.election_account.as_deref().unwrap_or_default()
    )
}

/// Describes one election of a container, with the problems of its configuration.
fn detected_election(
    workload: &Workload,
    resolved: &ResolvedContainer<'_>,
    lock: Option<&SystemLock>,
    writable: Option<&WritableLeases>,
    evidence: String,
) -> DetectedElection {
    let (times, findings) = check_election(workload, resolved, lock);
    let mechanism = election_mechanism(workload, resolved, lock, writable, evidence);

    DetectedElection {
        lock: locate(workload, mechanism),
        findings,
        times,
        cluster_wide_application: lock
            .filter(|lock| lock.is_cluster_wide)
            .map(|lock| lock.system),
    }
}

/// Attributes a lock to its workload, and marks the evidence if the workload is inferred.
fn locate(workload: &Workload, mut form: LockMechanism) -> DetectedLock {
    if let (
        Some(inferred),
        LockMechanism::Election { shown_by, .. } | LockMechanism::Elsewhere { shown_by, .. },
    ) = (&workload.inferred_from, &mut form)
    {
        *shown_by = format!("{shown_by}, inferred from chart {}", inferred.chart);
    }

    DetectedLock {
        object: workload.reported_id().clone(),
        place: workload.place.clone(),
        form,
        suppressions: workload.suppressions.clone(),
        may_be_off: false,
        database: workload.database,
        transitions: None,
        labels: workload.labels.clone(),
    }
}

/// Resolves a container's settings and locks. Adds its roles, and its violations of a single-instance
/// requirement, to `detected`.
fn resolve_container<'a>(
    workload: &Workload,
    container: &'a ParsedContainer,
    configs: &'a ConfigMaps,
    detected: &mut WorkloadLocks,
) -> ResolvedContainer<'a> {
    let matched = match_catalog(workload, container, configs);
    let settings = election_settings(workload, container, configs);
    let state = election_state(&settings);

    detected.findings.extend(
        matched
            .single_instances
            .iter()
            .filter_map(|alone| single_instance_finding(workload, container, *alone)),
    );

    let kinds = role_kinds(workload, container, configs, &matched);
    detected
        .roles
        .extend(kinds.into_iter().map(|kind| ContainerRole {
            container: container.name.clone(),
            kind,
        }));

    if let Some(finding) = disabled_election_finding(workload, container, &state) {
        detected.findings.push(finding);
        detected.disabled.push(container.name.clone());
    }

    ResolvedContainer {
        container,
        settings,
        state,
        locks: matched.locks,
        takes_no_lock: matched.takes_no_lock,
    }
}

/// Matches a container against the catalog of known applications, with the values from its ConfigMaps.
fn match_catalog(
    workload: &Workload,
    container: &ParsedContainer,
    configs: &ConfigMaps,
) -> ContainerMatch {
    let namespace = &workload.id.namespace;
    let referred = container
        .config_variables
        .iter()
        .filter_map(|(name, reference)| {
            Some((
                name.as_str(),
                Some(configs.value(namespace, reference)?.into()),
            ))
        });
    let arguments = container.expanded_arguments(|key| configs.value(namespace, key));
    let referred = catalog().signs.scan_container("", &arguments, referred);

    let config_signs = |is_read: bool| {
        let of_kind = container
            .configs
            .iter()
            .filter(move |(_, read)| **read == is_read);
        of_kind
            .filter_map(|(name, _)| configs.signs(namespace, name))
            .collect::<Vec<_>>()
    };
    let certain: Vec<&SignSet> = [&referred, &container.signs, &workload.signs]
        .into_iter()
        .chain(config_signs(true))
        .collect();
    let view = SignSources {
        certain,
        uncertain: config_signs(false),
        replaces_entrypoint: container.replaces_entrypoint,
    };

    let workload_name = systems::WorkloadName {
        name: &workload.id.name,
        namespace,
    };
    catalog().match_container(&view, workload_name)
}

/// The roles of a container that can conflict with those of other workloads.
fn role_kinds(
    workload: &Workload,
    container: &ParsedContainer,
    configs: &ConfigMaps,
    matched: &ContainerMatch,
) -> Vec<RoleKind> {
    let mut kinds: Vec<_> = matched
        .is_pooler
        .then_some(RoleKind::Pooler)
        .into_iter()
        .collect();
    let Some(backend) = &container.backend else {
        return kinds;
    };

    // `election_account` is set only for a long-running workload whose manifest is in the input.
    let is_running =
        workload.election_account.is_some() && !workload.is_stopped && !workload.is_owned;
    let copies = matched
        .single_instances
        .iter()
        .copied()
        .filter(|alone| is_running && alone.fix.is_none());
    kinds.extend(copies.map(|alone| RoleKind::Single(alone, backend.hash)));

    if let Some(lock) = matched.locks.iter().find(|lock| lock.needs_session) {
        let namespace = &workload.id.namespace;
        let configured = container
            .configs
            .keys()
            .flat_map(|name| configs.database_hosts(namespace, name));
        let hosts = backend
            .database_hosts
            .iter()
            .cloned()
            .chain(configured.map(str::to_owned));
        kinds.push(RoleKind::SessionLocks(lock.system, hosts.collect()));
    }

    kinds
}

/// Reports a container whose election is disabled, although its workload has several pods.
fn disabled_election_finding(
    workload: &Workload,
    container: &ParsedContainer,
    state: &ElectionState,
) -> Option<AuditFinding> {
    let (ElectionState::Disabled(source), PodConcurrency::Several(why)) =
        (state, &workload.concurrency)
    else {
        return None;
    };

    let message = format!(
        "container {:?}: leader election is disabled ({source}), and {why}: all pods are active at once. \
             Enable it, or run one pod",
        container.name
    );
    // The pods of a DaemonSet usually work on their own nodes.
    let severity = if &*workload.id.kind == "DaemonSet" {
        Severity::Info
    } else {
        Severity::Warning
    };

    Some(
        rule::RUNS_MORE_THAN_ONCE
            .finds(&container.name, message)
            .at_most(severity),
    )
}

/// Returns all election settings of a container. Later entries take precedence.
fn election_settings<'a>(
    workload: &Workload,
    container: &'a ParsedContainer,
    configs: &'a ConfigMaps,
) -> Vec<Cow<'a, ElectionSetting>> {
    let namespace = &workload.id.namespace;

    let files = container.configs.iter().flat_map(|(name, is_read)| {
        configs
            .settings(namespace, name)
            .iter()
            .map(move |setting| {
                let uncertain = || ElectionSetting {
                    source: format!("{}, if the application reads it", setting.source),
                    ..setting.clone()
                };
                if *is_read {
                    Cow::Borrowed(setting)
                } else {
                    Cow::Owned(uncertain())
                }
            })
    });

    let own = container.settings.iter().map(|setting| {
        let referred = || {
            configs.value(
                namespace,
                setting
                    .reference
                    .as_ref()
                    .filter(|_| setting.value.is_none())?,
            )
        };
        referred().map_or(Cow::Borrowed(setting), |value| {
            Cow::Owned(ElectionSetting {
                value: Some(value),
                ..setting.clone()
            })
        })
    });

    files.chain(own).collect()
}

fn election_state(settings: &[Cow<'_, ElectionSetting>]) -> ElectionState {
    let switch = settings
        .iter()
        .rev()
        .find(|setting| matches!(setting.kind, SettingKind::Enable | SettingKind::Disable));
    if let Some(switch) = switch {
        let Some(value) = &switch.value else {
            return ElectionState::Unknown(switch.source.clone());
        };

        // A missing ConfigMap key leaves the variable unset, which most applications treat as false.
        let is_unset = value.is_empty() && switch.reference.is_some();
        let value = if is_unset {
            (switch.kind == SettingKind::Enable).then_some(false)
        } else {
            parse_bool(value)
        };

        match value.map(|value| value == (switch.kind == SettingKind::Enable)) {
            Some(true) => return ElectionState::Enabled(switch.source.clone()),
            Some(false) => return ElectionState::Disabled(switch.source.clone()),
            // Not a boolean: some applications take a name here, as in "leader-election: name".
            None => {}
        }
    }

    let configures_election = |setting: &&Cow<'_, ElectionSetting>| {
        setting.certain && !matches!(setting.kind, SettingKind::Identity | SettingKind::Other)
    };
    settings
        .iter()
        .find(configures_election)
        .map_or(ElectionState::Unmentioned, |setting| {
            ElectionState::Configured(setting.source.clone())
        })
}

/// Returns the Leases that a workload's ServiceAccount may write. If the workload has no namespace, the
/// account may match by name alone.
fn writable_leases<'a>(
    workload: &Workload,
    accounts: &'a LeasePermissions,
) -> Option<&'a WritableLeases> {
    let account = workload.election_account.as_ref()?;
    let by_name = || {
        (!workload.has_namespace && &**account != "default")
            .then(|| accounts.for_account_name(account))
            .flatten()
    };
    accounts
        .for_account(&workload.id.namespace, account)
        .or_else(by_name)
}

/// Describes an election from the generic settings and the application's definition.
fn election_mechanism(
    workload: &Workload,
    resolved: &ResolvedContainer<'_>,
    lock: Option<&SystemLock>,
    writable: Option<&WritableLeases>,
    evidence: String,
) -> LockMechanism {
    if let Some(lock) = lock.filter(|lock| lock.kind != "Lease") {
        return non_lease_mechanism(workload, resolved.container, lock, evidence);
    }

    // With several Leases, a generic name setting cannot be attributed to one of them.
    let has_one_lease = resolved
        .locks
        .iter()
        .filter(|lock| lock.kind == "Lease")
        .count()
        <= 1;
    let only_writable = writable
        .filter(|writable| writable.len() == 1)
        .and_then(|writable| writable.first().cloned());
    let generic_name = has_one_lease
        .then(|| resolved.literal_value(SettingKind::Name))
        .flatten();
    let name = preferred_name(
        lock.and_then(|lock| lock.name.as_ref()),
        generic_name.or_else(|| only_writable.filter(|_| has_one_lease)),
    );

    // A variable that the input does not define replaces the default, and usually holds the pod's namespace.
    let unresolved = resolved
        .setting(SettingKind::Namespace)
        .filter(|setting| setting.value.is_none());
    let generic = resolved
        .literal_value(SettingKind::Namespace)
        .or_else(|| unresolved.map(|_| workload.id.namespace.to_string()));
    let namespace =
        preferred_name(lock.and_then(|lock| lock.namespace.as_ref()), generic).map(Into::into);
    let namespace = namespace.unwrap_or_else(|| workload.id.namespace.clone());

    let container = resolved.container.name.clone();
    let legacy_kind = match resolved
        .literal_value(SettingKind::LockKind)
        .as_deref()
        .map(str::to_ascii_lowercase)
        .as_deref()
    {
        Some("configmaps" | "configmap") => "ConfigMap",
        Some("endpoints") => "Endpoints",
        // Includes combined lock types such as "configmapsleases".
        _ => {
            return LockMechanism::Election {
                container,
                lease: name,
                namespace,
                shown_by: evidence,
            };
        }
    };

    LockMechanism::Elsewhere {
        container,
        system: legacy_kind.to_owned(),
        namespace: Some(namespace),
        name,
        token: TokenKind::None,
        shown_by: evidence,
    }
}

/// Chooses between the name that the catalog defines and a generic setting. An application-specific setting takes
/// precedence over the generic one, which takes precedence over the application's default.
fn preferred_name(defined: Option<&ResolvedName>, generic: Option<String>) -> Option<String> {
    match defined {
        Some(defined) if defined.is_set || generic.is_none() => Some(defined.text.clone()),
        _ => generic,
    }
}

fn non_lease_mechanism(
    workload: &Workload,
    container: &ParsedContainer,
    lock: &SystemLock,
    evidence: String,
) -> LockMechanism {
    let namespace = lock.is_object().then(|| {
        lock.namespace.as_ref().map_or_else(
            || workload.id.namespace.clone(),
            |named| named.text.as_str().into(),
        )
    });

    LockMechanism::Elsewhere {
        container: container.name.clone(),
        system: lock.kind.to_owned(),
        namespace,
        name: lock.name.as_ref().map(|named| named.text.clone()),
        token: lock.token,
        shown_by: evidence,
    }
}

/// Reports a single-instance application whose workload can run two pods concurrently.
fn single_instance_finding(
    workload: &Workload,
    container: &ParsedContainer,
    alone: systems::SingleInstance,
) -> Option<AuditFinding> {
    let when = workload.concurrency.overlap_reason()?;
    let systems::SingleInstance {
        system,
        consequence: why,
        fix,
    } = alone;

    let severity = match (&workload.concurrency, fix) {
        (PodConcurrency::Overlapping, Some(_)) => return None,
        (PodConcurrency::Overlapping, None) => Severity::Info,
        _ => Severity::Warning,
    };

    let fix = fix.unwrap_or(
        "Run one pod with strategy Recreate. If concurrent instances cause damage, also fence the store that it \
         writes to",
    );
    let inferred = if workload.inferred_from.is_some() {
        ", inferred"
    } else {
        ""
    };

    let message = format!(
        "container {:?} ({system}{inferred}) must run as a single instance, but {when}: {why}. {fix}",
        container.name
    );
    Some(
        rule::RUNS_MORE_THAN_ONCE
            .finds(&container.name, message)
            .at_most(severity),
    )
}

/// Checks an election's timing and holder identity, whether or not the lock is declared.
fn check_election(
    workload: &Workload,
    resolved: &ResolvedContainer<'_>,
    lock: Option<&SystemLock>,
) -> (ElectionDeadlines, Vec<AuditFinding>) {
    let ResolvedContainer {
        container,
        settings,
        ..
    } = resolved;
    let (times, mut findings) = timing::check(
        &container.name,
        settings,
        lock.and_then(|lock| lock.times)
            .unwrap_or(timing::CLIENT_GO_DEFAULTS),
    );

    let fixed = settings
        .iter()
        .rev()
        .find(|setting| setting.kind == SettingKind::Identity);
    if let Some((fixed, value)) = fixed.and_then(|fixed| {
        Some((
            fixed,
            fixed.value.as_deref().filter(|value| !value.is_empty())?,
        ))
    }) {
        let message = format!(
            "container {:?} uses the holder identity {value:?} ({}) in every pod. Two processes then appear \
             to be one owner, and both are active. Use the pod's name: valueFrom: {{fieldRef: {{fieldPath: \
             metadata.name}}}}",
            container.name, fixed.source
        );
        findings.push(rule::SHARED_IDENTITY.finds(&container.name, message));
    } else if workload.is_on_host_network
        && workload.concurrency != PodConcurrency::One
        && lock.is_some_and(|lock| lock.uses_hostname_identity)
    {
        let message = format!(
            "container {:?} uses its hostname as the holder identity, which is the node's name with \
             hostNetwork: two pods on one node appear to be one owner, and both are active. Keep them on \
             different nodes (podAntiAffinity), or remove hostNetwork",
            container.name
        );
        findings.push(rule::SHARED_IDENTITY.finds(&container.name, message));
    }

    (times, findings)
}

#[cfg(test)]
mod tests;
