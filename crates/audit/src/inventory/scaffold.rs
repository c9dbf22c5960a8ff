//! Generates a FencedLock manifest for each undeclared lock.
//!
//! The class is left empty to force an explicit decision: the API server rejects an empty class, and the
//! audit reports the lock as unclassified.
//!
//! Start with `manifests`. `fencedlock init` renders its lock with the same code.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::{self, Write},
    sync::Arc,
};

use fencedlock_catalog::findings::object::ObjectId;
use fencedlock_core::{
    api::{LockClass, TokenKind},
    util::text::{printable, shorten, yaml_quoted as quoted},
};
use fencedlock_source::{LockSite, SiteDeclaration};

use super::{
    collect::Inventory,
    declarations::Declarations,
    detected_lock::{DetectedLock, LockMechanism, elects},
    singleton::Single,
    undeclared::UndeclaredLock,
    workload::Workload,
};
use crate::init_command::{self, InitInput};

/// Renders one YAML document per distinct detected lock, and points to `fencedlock init` for each election whose
/// workload is in `inventory`. Also declares the `sites` in source code, in `site_namespace`.
pub(crate) fn manifests(
    detected: &[DetectedLock],
    inventory: &Inventory,
    sites: &[LockSite],
    site_namespace: &str,
    input: &InitInput,
) -> String {
    let workers = inventory.workers();
    let locks = UndeclaredLock::all(detected, sites);
    let in_both: Vec<_> = locks
        .iter()
        .filter(|lock| !lock.detected.is_empty() && !lock.sites.is_empty())
        .collect();

    let mut text = String::new();
    let mut names = BTreeMap::new();

    // Deduplicate containers and objects that use the same Lease, and singleton patterns of the same object.
    let mut leases: BTreeMap<_, Vec<&DetectedLock>> = BTreeMap::new();
    let mut singles = BTreeSet::new();
    for lock in detected {
        leases.entry(lease_of(lock)).or_default().push(lock);
    }

    for lock in detected {
        let key = lease_of(lock);
        let others = leases
            .get(&key)
            .filter(|_| key.1.is_some())
            .map_or(&[][..], Vec::as_slice);

        let is_duplicate = match &lock.form {
            LockMechanism::Single(_) => !singles.insert(&lock.object),
            _ => others
                .first()
                .is_some_and(|first| !std::ptr::eq(*first, lock)),
        };
        if is_duplicate {
            continue;
        }

        let sites = sites_of(lock, &in_both);
        let namespace = key.0;
        let lease = key.1.or_else(|| lease_in_source(sites.first()?));

        let preferred = match &lock.form {
            LockMechanism::Elsewhere { .. } => None,
            LockMechanism::Single(_) => workers.run_lock(&lock.object),
            _ => lease,
        };
        let name = unique_name(
            &mut names,
            namespace,
            preferred.unwrap_or(&lock.object.name),
        );

        // Writing to a String cannot fail.
        let _ = write_lock(
            &mut text,
            lock,
            &name,
            namespace,
            &other_candidates(lock, others),
            sites,
        );
        let _ = write_coordinator(&mut text, lock, &name, namespace, lease, input);

        if matches!(
            lock.form,
            LockMechanism::Election { .. } | LockMechanism::Lease { .. }
        ) {
            let controller = workers.candidate(lock);
            text.push_str(&how_to_fence_controller(controller, input));
        }
    }

    for UndeclaredLock { sites, .. } in locks.iter().filter(|lock| lock.detected.is_empty()) {
        let name = unique_name(&mut names, &site_namespace.into(), &site_name(sites[0]));
        let _ = write_source_lock(&mut text, sites, &name, site_namespace);
    }

    text
}

/// A comment with the command that generates a controller's boundary, if `fencedlock init` accepts its kind.
fn how_to_fence_controller(workload: Option<&Workload>, input: &InitInput) -> String {
    match workload.filter(|workload| init_command::accepts(workload.reported_id())) {
        Some(workload) => format!(
            "# To add a boundary that fences all API writes of this controller, run: {}\n",
            printable(&input.for_workload(&workload.id, &workload.place))
        ),
        None => "# To fence a controller, use a WriteBoundary of type ServiceAccount: see the manual's page on \
                 controllers.\n"
            .to_owned(),
    }
}

/// The places in source code that take the same lock as one in the manifests.
fn sites_of<'a>(lock: &DetectedLock, in_both: &[&'a UndeclaredLock<'a>]) -> &'a [&'a LockSite] {
    in_both
        .iter()
        .find(|own| own.detected.iter().any(|own| std::ptr::eq(*own, lock)))
        .map_or(&[][..], |own| &own.sites)
}

/// Derives an object name from the fixed start of a lock's name, or else from its function.
fn site_name(site: &LockSite) -> String {
    let is_named = site.has_name() || site.api.is_job_option;
    let fixed = site
        .name
        .as_ref()
        .filter(|_| is_named)
        .and_then(|name| name.split(['{', '%']).next());
    let label = fixed
        .filter(|fixed| fixed.contains(|c: char| c.is_ascii_alphabetic()))
        .or(site.function.as_deref());

    let words = label
        .unwrap_or_default()
        .split(|c: char| !c.is_ascii_alphanumeric())
        .filter(|word| !word.is_empty());
    let name: String = words
        .collect::<Vec<_>>()
        .join("-")
        .to_ascii_lowercase()
        .chars()
        .take(50)
        .collect();

    if name.is_empty() {
        "lock".to_owned()
    } else {
        name.trim_end_matches('-').to_owned()
    }
}

fn lease_in_source(site: &LockSite) -> Option<&str> {
    site.name
        .as_deref()
        .filter(|name| &*site.api.store == "Lease" && !name.contains('{'))
}

/// The value of the annotation that declares these sites.
fn references(sites: &[&LockSite]) -> String {
    Vec::from_iter(
        sites
            .iter()
            .map(|site| site.id.as_str())
            .collect::<BTreeSet<_>>(),
    )
    .join(", ")
}

fn write_source_lock(
    text: &mut String,
    sites: &[&LockSite],
    name: &str,
    namespace: &str,
) -> fmt::Result {
    let site = sites[0];
    let references = references(sites);
    let note = format!(
        "{}:{}: {}",
        site.place.file,
        site.place.line,
        site.library()
    );

    let head = LockHead::undecided(
        name,
        namespace,
        Some((SiteDeclaration::ANNOTATION, &references)),
    );
    write!(text, "---\n# {}\n{head}", printable(&note))?;

    writeln!(
        text,
        "  # If it is critical, {}.\n  coordinator:",
        site.how_to_fence()
    )?;
    if &*site.api.store == "Lease" {
        writeln!(
            text,
            "    lease:\n      name: {}",
            quoted(lease_in_source(site).unwrap_or_default())
        )
    } else {
        let system = quoted(&shorten(&site.api.library, 128));
        writeln!(
            text,
            "    external:\n      system: {system}\n      token: {:?}",
            site.api.token
        )
    }
}

/// A FencedLock up to its coordinator.
pub struct LockHead<'a> {
    pub name: &'a str,
    pub namespace: &'a str,
    pub annotation: Option<(&'a str, &'a str)>,
    pub class: Option<LockClass>,
    pub purpose: Option<&'a str>,
}

impl<'a> LockHead<'a> {
    const fn undecided(
        name: &'a str,
        namespace: &'a str,
        annotation: Option<(&'a str, &'a str)>,
    ) -> Self {
        Self {
            name,
            namespace,
            annotation,
            class: None,
            purpose: None,
        }
    }
}

impl fmt::Display for LockHead<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(f, None)
    }
}

impl LockHead<'_> {
    fn write(&self, f: &mut impl Write, second_annotation: Option<(&str, &str)>) -> fmt::Result {
        writeln!(
            f,
            "apiVersion: fencedlock.dev/v1alpha1\nkind: FencedLock\nmetadata:"
        )?;
        writeln!(
            f,
            "  name: {}\n  namespace: {}",
            quoted(self.name),
            quoted(self.namespace)
        )?;

        for (index, (key, value)) in self
            .annotation
            .into_iter()
            .chain(second_annotation)
            .enumerate()
        {
            writeln!(
                f,
                "{}    {key}: {}",
                if index == 0 { "  annotations:\n" } else { "" },
                quoted(value)
            )?;
        }

        match self.class {
            Some(class) => writeln!(f, "spec:\n  class: {class:?}")?,
            None => writeln!(
                f,
                "spec:\n  # Choose CorrectnessCritical if concurrent owners would corrupt data, or EfficiencyOnly \
                 if they would only waste work.\n  class: \"\""
            )?,
        }

        match self.purpose {
            Some(purpose) => writeln!(f, "  purpose: {}", quoted(purpose)),
            None => writeln!(
                f,
                "  # One sentence for the on-call engineer: the consequence of concurrent owners.\n  # purpose:"
            ),
        }
    }
}

/// The lines that follow a [`LockHead`] for a lock on this Lease.
pub fn lease_coordinator(lease: &str) -> String {
    format!(
        "  coordinator:\n    lease:\n      name: {}\n",
        quoted(lease)
    )
}

/// The namespace of a lock, and its Lease.
fn lease_of(lock: &DetectedLock) -> (&Arc<str>, Option<&str>) {
    let ObjectId {
        namespace, name, ..
    } = &lock.object;
    match &lock.form {
        LockMechanism::Election {
            lease, namespace, ..
        } => (namespace, lease.as_deref()),
        LockMechanism::Lease { .. } => (namespace, Some(name)),
        LockMechanism::Elsewhere { .. } | LockMechanism::Single(_) => (namespace, None),
    }
}

/// Returns the other workloads that elect on the same Lease, excluding `Pod` and `ReplicaSet` objects. Each
/// comes with the verb for its election.
fn other_candidates<'a>(
    lock: &DetectedLock,
    on_lease: &[&'a DetectedLock],
) -> BTreeMap<&'a ObjectId, &'static str> {
    let is_other = |other: &&&DetectedLock| {
        let is_generated = ["Pod", "ReplicaSet"].contains(&&*other.object.kind);
        matches!(other.form, LockMechanism::Election { .. })
            && !is_generated
            && other.object != lock.object
    };
    on_lease
        .iter()
        .filter(is_other)
        .map(|other| (&other.object, elects(other.may_be_off)))
        .collect()
}

/// Returns `preferred`, with a numeric suffix if the name is taken. Numbering continues from the last suffix
/// used for that name.
fn unique_name(
    names: &mut BTreeMap<(Arc<str>, String), u32>,
    namespace: &Arc<str>,
    preferred: &str,
) -> String {
    let first = names
        .get(&(namespace.clone(), preferred.to_owned()))
        .map_or(1, |last| last + 1);
    let numbered = |number: u32| {
        if number == 1 {
            preferred.to_owned()
        } else {
            format!("{preferred}-{number}")
        }
    };

    let free = (first..=u32::MAX)
        .find(|number| !names.contains_key(&(namespace.clone(), numbered(*number))))
        .unwrap_or(first);
    let name = numbered(free);

    names.insert((namespace.clone(), preferred.to_owned()), free);
    names.entry((namespace.clone(), name.clone())).or_insert(1);
    name
}

fn write_lock(
    text: &mut String,
    lock: &DetectedLock,
    name: &str,
    namespace: &str,
    others: &BTreeMap<&ObjectId, &str>,
    sites: &[&LockSite],
) -> fmt::Result {
    let object = &lock.object;
    let mut note = format!(
        "{} {}/{}: {}",
        object.kind, object.namespace, object.name, lock.form
    );
    if let LockMechanism::Election {
        container,
        shown_by,
        ..
    }
    | LockMechanism::Elsewhere {
        container,
        shown_by,
        ..
    } = &lock.form
    {
        write!(note, " of container {container}, {shown_by}")?;
    }

    let workload = format!("{}/{}/{}", object.namespace, object.kind, object.name);
    writeln!(text, "---\n# {}", printable(&note))?;

    for (other, elects) in others {
        let other = printable(&other.to_string());
        writeln!(
            text,
            "# {other} {elects} on this Lease too, so only one of them is active.\n# Give it a separate \
                 Lease, or list both below if they share the lock intentionally."
        )?;
    }

    let is_workload = !matches!(lock.form, LockMechanism::Lease { .. });
    let annotation = is_workload.then_some((Declarations::ANNOTATION, &*workload));
    let references = references(sites);
    let sources = (!sites.is_empty()).then_some((SiteDeclaration::ANNOTATION, &*references));
    LockHead::undecided(name, namespace, annotation).write(text, sources)
}

/// Writes `spec.coordinator`: the Lease if it is known, or else what the lock's mechanism suggests.
fn write_coordinator(
    text: &mut String,
    lock: &DetectedLock,
    name: &str,
    namespace: &str,
    lease: Option<&str>,
    input: &InitInput,
) -> fmt::Result {
    match (lease, &lock.form) {
        (Some(lease), _) => text.write_str(&lease_coordinator(lease)),
        (None, LockMechanism::Single(single @ Single::ReadWriteOncePod)) => {
            write_external_coordinator(text, single.name(), TokenKind::None)
        }
        (None, LockMechanism::Single(_)) => write!(
            text,
            "  # fencedlock run acquires this Lease. To add its patch, RBAC and boundary, run: {}\n{}",
            printable(&input.for_workload(&lock.object, &lock.place)),
            lease_coordinator(name)
        ),
        (
            None,
            LockMechanism::Elsewhere {
                system,
                name,
                token,
                ..
            },
        ) => write_external_coordinator(
            text,
            &name
                .as_ref()
                .map_or_else(|| system.clone(), |name| format!("{system} {name}")),
            *token,
        ),
        (None, _) => writeln!(
            text,
            "  coordinator:\n    lease:\n      # The name is not in the manifest. Find it with: {} \
                 get leases -n {}\n      name: \"\"",
            printable(
                &lock
                    .place
                    .context
                    .as_deref()
                    .cloned()
                    .unwrap_or_default()
                    .kubectl()
            ),
            printable(namespace)
        ),
    }
}

fn write_external_coordinator(text: &mut String, system: &str, token: TokenKind) -> fmt::Result {
    let advice = match token {
        TokenKind::Ordered => {
            "This lock issues fencing tokens, which a guarded PostgreSQL table can check: see \
             the manual's page on lock services."
        }
        _ => {
            "This lock issues no fencing token. To fence PostgreSQL writes, add epochs: Database \
             (see the manual's page on keys). Other stores need a Lease."
        }
    };

    writeln!(text, "  # {advice}")?;
    writeln!(
        text,
        "  coordinator:\n    external:\n      system: {}\n      token: {token:?}",
        quoted(system)
    )
}
