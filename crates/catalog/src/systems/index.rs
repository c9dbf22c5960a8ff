//! Matches containers against the system definitions to detect their locks. Start with [`catalog()`].

use std::{
    collections::{BTreeMap, BTreeSet},
    error::Error,
    sync::LazyLock,
};

use fencedlock_core::{api::TokenKind, util::text::without_password};
use serde::Deserialize;
use serde_json::Value;

use super::{
    controller::KnownController,
    definition::{
        ChartContainer, IdentitySource, LockEntry, ResolvedName, SingleInstanceEntry, System,
        SystemLock,
    },
    name_templates::NameTemplates,
    signs::{SignId, SignIndex, SignMatcher, SignSources},
    source_pattern::SourcePattern,
};

/// The name and content of each embedded definition file.
pub(super) static FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/systems.rs"));

/// A component that must run as a single instance and acquires no lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SingleInstance {
    /// The name of the application or library.
    pub system: &'static str,
    /// The consequence of running two instances concurrently.
    pub consequence: &'static str,
    /// The remedy, for an application that may have replicas.
    pub fix: Option<&'static str>,
}

/// The result of matching a container against the system definitions.
#[derive(Debug, Default)]
pub struct ContainerMatch {
    /// The locks that the container acquires.
    pub locks: Vec<SystemLock>,
    /// The components that must run as a single instance.
    pub single_instances: Vec<SingleInstance>,
    /// Whether the container is known to acquire no lock, regardless of its permissions.
    pub takes_no_lock: bool,
    /// Whether the container pools database connections by transaction.
    pub is_pooler: bool,
}

/// A workload's name and namespace, for use in lock name templates.
#[derive(Clone, Copy, Debug)]
pub struct WorkloadName<'a> {
    pub name: &'a str,
    pub namespace: &'a str,
}

/// A segment of a name template.
#[derive(Debug)]
enum TemplateSegment {
    Text(String),
    Value(SignId),
    Name,
    Namespace,
}

/// A lock definition with its parsed name and namespace templates.
#[derive(Debug)]
struct LockDefinition {
    entry: LockEntry,
    name: Vec<Vec<TemplateSegment>>,
    namespace: Vec<Vec<TemplateSegment>>,
}

#[derive(Debug)]
enum EntryKind {
    Lock(Box<LockDefinition>),
    SingleInstance { why: String, fix: Option<String> },
    Never,
    Pooler,
}

#[derive(Debug)]
struct CatalogEntry {
    system: String,
    when: Vec<Vec<SignMatcher>>,
    unless: Vec<Vec<SignMatcher>>,
    kind: EntryKind,
}

/// The index of all system definitions.
#[derive(Debug, Default)]
pub struct SystemCatalog {
    pub signs: SignIndex,
    entries: Vec<CatalogEntry>,
    /// For each sign, the indexes of the entries whose `when` conditions use it.
    by_sign: Vec<Vec<usize>>,
    controllers: Vec<KnownController>,
    charts: BTreeMap<String, Vec<ChartContainer>>,
    /// The source patterns, with the name of their library.
    source: Vec<(String, SourcePattern)>,
}

/// Parses a definition without its examples. It goes through a JSON value, because the YAML
/// deserializer generates much machine code for each type that it reads.
pub(super) fn parse_system(text: &str) -> Result<System, Box<dyn Error>> {
    let value: Value = serde_saphyr::from_str(text)?;

    Ok(System::deserialize(&value)?)
}

/// Returns the built-in system definitions, which are parsed on first use.
pub fn catalog() -> &'static SystemCatalog {
    static CATALOG: LazyLock<SystemCatalog> = LazyLock::new(|| {
        // Skip the trailing examples, which only tests use. A test checks that every file parses completely.
        let rules = |(_, text): &(&str, &str)| parse_system(text.split("\nexamples:").next()?).ok();
        SystemCatalog::new(FILES.iter().filter_map(rules).collect())
    });
    &CATALOG
}

/// Describes the known effects outside the API server of a controller with these images or this Lease name.
pub fn external_effects(images: &[String], lease: Option<&str>) -> Vec<String> {
    let controllers = catalog().controllers(images, lease);
    let effects: BTreeSet<_> = controllers
        .into_iter()
        .filter_map(KnownController::describe_effects)
        .collect();
    effects.into_iter().collect()
}

/// Says what is not known about a controller that has no entry in `controllers`. `None` if it has one.
pub fn unknown_effects(images: &[String], lease: Option<&str>) -> Option<&'static str> {
    catalog().controllers(images, lease).is_empty().then_some(
        "fencedlock does not know this controller, and fences only its writes to this cluster's API server. If it \
         also changes something else, such as a cloud, a database or another cluster, add a WriteBoundary of type \
         External to its lock",
    )
}

impl SystemCatalog {
    fn new(systems: Vec<System>) -> Self {
        let mut all = Self::default();
        let mut keys = BTreeSet::<String>::new();
        for system in systems {
            all.add_system(system, &mut keys);
        }

        all.signs.build_prefilter(
            keys.iter()
                .map(|key| key.split('=').next().unwrap_or_default()),
        );

        all.by_sign = vec![Vec::new(); usize::from(all.signs.count()) + 1];
        for (index, entry) in all.entries.iter().enumerate() {
            for part in entry.when.iter().flatten() {
                all.by_sign[usize::from(part.sign)].push(index);
            }
        }

        all
    }

    /// Adds the entries of one system. Adds the configuration keys that they test to `keys`.
    fn add_system(&mut self, definition: System, keys: &mut BTreeSet<String>) {
        let System {
            name: system,
            locks,
            alone,
            never,
            poolers,
            controllers,
            charts,
            source,
            ..
        } = definition;

        self.controllers.extend(controllers);
        self.charts.extend(charts);
        self.source
            .extend(source.into_iter().map(|pattern| (system.clone(), pattern)));

        let mut entries = vec![
            (never, Vec::new(), EntryKind::Never),
            (poolers, Vec::new(), EntryKind::Pooler),
        ];
        for entry in locks {
            let [name, namespace] = [&entry.name, &entry.namespace].map(|texts| {
                let texts = texts.iter().flat_map(NameTemplates::all);
                texts
                    .map(|text| parse_template(text, &mut self.signs))
                    .collect::<Vec<_>>()
            });
            let when = entry.when.clone();
            let unless = entry.unless.clone();
            let kind = EntryKind::Lock(Box::new(LockDefinition {
                entry,
                name,
                namespace,
            }));
            entries.push((when, unless, kind));
        }

        for SingleInstanceEntry {
            when,
            unless,
            why,
            fix,
        } in alone
        {
            entries.push((when, unless, EntryKind::SingleInstance { why, fix }));
        }

        for (when, unless, kind) in entries.into_iter().filter(|(when, ..)| !when.is_empty()) {
            keys.extend(
                when.iter()
                    .chain(&unless)
                    .filter_map(|line| line.config.clone()),
            );
            let when = when.iter().map(|line| self.signs.line(line)).collect();
            let unless = unless.iter().map(|line| self.signs.line(line)).collect();
            self.entries.push(CatalogEntry {
                system: system.clone(),
                when,
                unless,
                kind,
            });
        }
    }

    /// The containers of a known Helm chart.
    pub fn chart(&self, name: &str) -> Option<&[ChartContainer]> {
        self.charts.get(name).map(Vec::as_slice)
    }

    /// The patterns for source code, each with the name of its library.
    pub fn source_patterns(&self) -> impl Iterator<Item = (&str, &SourcePattern)> {
        self.source
            .iter()
            .map(|(library, pattern)| (library.as_str(), pattern))
    }

    /// Returns the known controllers that use one of `images`, or a Lease of this name.
    pub fn controllers(&self, images: &[String], lease: Option<&str>) -> Vec<&KnownController> {
        self.controllers
            .iter()
            .filter(|controller| controller.matches(images, lease))
            .collect()
    }

    /// Matches a container's signs against the definitions.
    pub fn match_container(
        &'static self,
        view: &SignSources<'_>,
        workload: WorkloadName<'_>,
    ) -> ContainerMatch {
        let entries: BTreeSet<usize> = view
            .signs()
            .flat_map(|sign| &self.by_sign[usize::from(sign)])
            .copied()
            .collect();

        let holds = |line: &&Vec<SignMatcher>| line.iter().all(|part| part.matches(view));
        let mut matched = ContainerMatch::default();
        for entry in entries.into_iter().map(|index| &self.entries[index]) {
            // An image identifies the application only if the container runs the image's entrypoint or a known
            // command.
            let is_running = |line: &&Vec<SignMatcher>| {
                !view.replaces_entrypoint
                    || matches!(entry.kind, EntryKind::Never)
                    || !line.iter().any(|part| part.is_image)
                    || line.iter().any(|part| part.presence_only)
            };

            let Some(line) = entry
                .when
                .iter()
                .filter(is_running)
                .find(holds)
                .filter(|_| !entry.unless.iter().any(|line| holds(&line)))
            else {
                continue;
            };

            match &entry.kind {
                EntryKind::Lock(definition) => {
                    matched.locks.push(resolve_lock(
                        &entry.system,
                        definition,
                        line,
                        view,
                        workload,
                    ));
                }
                EntryKind::SingleInstance { why, fix } => {
                    matched.single_instances.push(SingleInstance {
                        system: &entry.system,
                        consequence: why,
                        fix: fix.as_deref(),
                    });
                }
                EntryKind::Pooler => matched.is_pooler = true,
                EntryKind::Never => matched.takes_no_lock = true,
            }
        }

        matched.locks = distinct(&matched.locks);
        matched
    }

    /// Returns the application that uses this Lease name by default, if any.
    pub fn application_for_lease(&self, name: &str) -> Option<&str> {
        let uses_name = |entry: &&CatalogEntry| {
            match &entry.kind {
                EntryKind::Lock(lock) => lock.entry.lock == "Lease"
                    && lock.name.iter().any(
                        |pieces| matches!(pieces.as_slice(), [TemplateSegment::Text(text)] if text == name),
                    ),
                _ => false,
            }
        };

        self.entries
            .iter()
            .find(uses_name)
            .map(|entry| entry.system.as_str())
    }
}

/// Builds a detected lock from its definition and the condition that matched.
fn resolve_lock(
    system: &'static str,
    definition: &'static LockDefinition,
    line: &[SignMatcher],
    view: &SignSources<'_>,
    workload: WorkloadName<'_>,
) -> SystemLock {
    let LockDefinition {
        entry,
        name,
        namespace,
    } = definition;

    let first = |texts: &[Vec<TemplateSegment>]| {
        texts
            .iter()
            .find_map(|pieces| resolve(pieces, view, workload))
    };
    let descriptions: Vec<_> = line
        .iter()
        .map(|part| part.description.as_str())
        .filter(|descriptions| !descriptions.is_empty())
        .collect();

    SystemLock {
        system,
        kind: &entry.lock,
        name: first(name),
        namespace: first(namespace),
        signs: (!descriptions.is_empty()).then(|| descriptions.join(", ")),
        has_known_image: line.iter().any(|part| part.is_image),
        by_default: entry.default,
        token: entry.token.unwrap_or(TokenKind::None),
        qualifier: if line.iter().all(|part| !view.is_certain(part.sign)) {
            Some(", if the application reads it")
        } else {
            entry.likely.then_some(", likely but not certain")
        },
        is_cluster_wide: entry.cluster,
        needs_session: entry.session,
        uses_hostname_identity: entry.identity == Some(IdentitySource::HostName),
        times: entry
            .times
            .map(|times| [times.lease, times.renew, times.retry].map(|time| time.get().as_secs())),
    }
}

/// Parses a name template such as `{config kubernetes.cluster-id}-cluster-config-map`.
fn parse_template(text: &str, signs: &mut SignIndex) -> Vec<TemplateSegment> {
    let mut pieces = Vec::new();
    let mut rest = text;

    while let Some((before, after)) = rest.split_once('{') {
        let (inner, remainder) = after.split_once('}').unwrap_or((after, ""));
        if !before.is_empty() {
            pieces.push(TemplateSegment::Text(before.to_owned()));
        }
        pieces.push(match inner.split_once(' ') {
            Some(("command", words)) => TemplateSegment::Value(signs.command(words)),
            Some(("flag", name)) => TemplateSegment::Value(signs.flag(name)),
            Some(("variable", name)) => TemplateSegment::Value(signs.variable(name)),
            Some(("config", name)) => TemplateSegment::Value(signs.key(name)),
            _ if inner == "name" => TemplateSegment::Name,
            _ if inner == "namespace" => TemplateSegment::Namespace,
            // A test rejects unknown placeholders.
            _ => TemplateSegment::Text(format!("{{{inner}}}")),
        });
        rest = remainder;
    }

    if !rest.is_empty() {
        pieces.push(TemplateSegment::Text(rest.to_owned()));
    }
    pieces
}

/// Expands a name template. Returns `None` if a placeholder's value is unknown.
fn resolve(
    pieces: &[TemplateSegment],
    view: &SignSources<'_>,
    workload: WorkloadName<'_>,
) -> Option<ResolvedName> {
    let text = |piece: &TemplateSegment| match piece {
        TemplateSegment::Text(text) => Some(text.clone()),
        TemplateSegment::Value(sign) => view
            .get(*sign)?
            .value
            .as_deref()
            .filter(|value| !value.is_empty())
            .map(str::to_owned),
        TemplateSegment::Name => Some(workload.name.to_owned()),
        TemplateSegment::Namespace => Some(workload.namespace.to_owned()),
    };

    let text: String = pieces.iter().map(text).collect::<Option<_>>()?;
    // Collapse the double slash from joining "vault/" and "/core/lock", but keep the one in "s3://".
    let text = text
        .replace("://", "\0")
        .replace("//", "/")
        .replace('\0', "://");

    Some(ResolvedName {
        text: without_password(&text),
        is_set: pieces
            .iter()
            .any(|piece| matches!(piece, TemplateSegment::Value(_))),
    })
}

/// Removes duplicates, and unnamed locks if a named one of the same kind exists. Several definitions can
/// match one application.
fn distinct(locks: &[SystemLock]) -> Vec<SystemLock> {
    let is_less_specific = |lock: &SystemLock, other: &SystemLock| {
        lock.kind == other.kind && lock.name.is_none() && other.name.is_some()
    };

    let mut unique = Vec::<SystemLock>::new();
    for lock in locks {
        let is_duplicate = |other: &SystemLock| {
            lock.kind == other.kind && lock.name == other.name && lock.namespace == other.namespace
        };
        if !locks.iter().any(|other| is_less_specific(lock, other))
            && !unique.iter().any(is_duplicate)
        {
            unique.push(lock.clone());
        }
    }

    unique
}
