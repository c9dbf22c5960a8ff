//! The list of the locks that no FencedLock declares, and the advice for them.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet},
    path::Path,
    time::Duration,
};

use fencedlock_catalog::{
    findings::{
        Severity, catalogue as rule,
        object::{FindingExemption, LocatedFinding, SourceLocation},
    },
    systems::Risk,
};
use fencedlock_core::{
    api::{Reason, TokenKind},
    util::text::{and_more, plural},
};
use fencedlock_source::{DRILL_FIRST_ADVICE, Fenceable, ProjectClients};

use super::{
    columns::{self, Column, with_others},
    counts::unexcused,
};
use crate::{
    assess::assessment::Assessment,
    init_command::InitInput,
    inventory::{UndeclaredLock, is_undeclared},
    manifests::KUSTOMIZATION_FILES,
};

/// An undeclared lock in the report.
pub(super) struct Listed<'a> {
    pub(super) lock: UndeclaredLock<'a>,
    /// The reason why none of its findings counts.
    pub(super) excuse: Option<&'static str>,
    pub(super) fenceable: Fenceable,
    /// The name of the other project whose controller takes it.
    pub(super) controller: Option<&'a str>,
    /// True if it needs no fence, and has no fault and no warning or error that counts.
    pub(super) is_harmless: bool,
}

/// No FencedLock has this reason, because only source code shows such a lock.
const NO_FENCE_NEEDED: &str = "NoFenceNeeded";

impl Listed<'_> {
    /// The reason in the register.
    pub(super) fn reason(&self) -> &'static str {
        match self.lock.store() {
            _ if self.is_harmless => NO_FENCE_NEEDED,
            Some("Lease") => Reason::UnclassifiedLease.as_str(),
            _ => Reason::UnclassifiedWorkload.as_str(),
        }
    }
}

/// The undeclared locks in their order, with the suppressed ones and those in the baseline last.
pub(super) fn list(result: &Assessment) -> Vec<Listed<'_>> {
    let mut locks = all(result);
    locks.sort_by_key(|listed| listed.excuse.is_some());
    locks
}

/// The undeclared locks in their order.
pub(super) fn all<'a>(result: &'a Assessment) -> Vec<Listed<'a>> {
    let mut excuses: HashMap<_, Option<&str>> = HashMap::new();
    for found in result
        .findings
        .iter()
        .filter(|found| is_undeclared(found.finding.rule))
    {
        let excuse = found.excused.as_ref().map(|excuse| match excuse {
            FindingExemption::Suppressed { .. } => "suppressed",
            FindingExemption::Known => "baseline",
        });
        let entry = excuses
            .entry((
                &found.place,
                Some(&found.object).filter(|id| !id.kind.is_empty()),
            ))
            .or_insert(excuse);
        *entry = entry.and(excuse);
    }

    let warned: HashSet<_> = unexcused(result)
        .filter(|found| found.finding.severity > Severity::Info)
        .map(|found| &found.place)
        .collect();

    let listed = |lock: UndeclaredLock<'a>| {
        let sites = lock.sites.iter().map(|site| (&site.place, None));
        let keys = sites.chain(
            lock.detected
                .iter()
                .map(|found| (&found.place, Some(&found.object))),
        );
        let excuse = keys
            .map(|key| excuses.get(&key).copied().unwrap_or(Some("rule off")))
            .min()
            .flatten();

        let fenceable = lock.fenceable();
        Listed {
            excuse,
            fenceable,
            is_harmless: fenceable == Fenceable::NotNeeded
                && !lock.has_fault()
                && !lock.places().any(|place| warned.contains(place)),
            controller: lock.controller(&result.traits),
            lock,
        }
    };

    UndeclaredLock::all(&result.unclassified, &result.source.sites)
        .into_iter()
        .map(listed)
        .collect()
}

/// The word for a risk in the table, and its explanation.
pub(super) const fn describe(risk: Risk) -> (&'static str, &'static str) {
    match risk {
        Risk::Expires => (
            "expires",
            "the lock can expire while its owner still writes, and the next owner then starts",
        ),
        Risk::Renewed => (
            "pause",
            "an owner that pauses for too long loses the lock, and writes again when it resumes",
        ),
        Risk::Unknown => (
            "unknown",
            "the input does not show how the lock ends, so assume that it can expire",
        ),
        Risk::Session => (
            "session",
            "the lock ends with its connection, while the owner can still write on another one",
        ),
        Risk::NoExpiry => (
            "no expiry",
            "the lock outlives a crashed owner, and is lost in a failover or when it is deleted",
        ),
        Risk::Singleton => (
            "one pod",
            "Kubernetes can run a second pod after an eviction, a forced deletion or a node failure",
        ),
        Risk::Transaction => (
            "transaction",
            "the lock ends with its transaction, whose writes need no fence",
        ),
    }
}

/// A duration in its largest whole unit.
fn short(duration: Duration) -> String {
    let milliseconds = duration.as_millis().max(1);
    let units = [
        ("d", 86_400_000),
        ("h", 3_600_000),
        ("m", 60_000),
        ("s", 1000),
    ];
    let (unit, size) = units
        .into_iter()
        .find(|(_, size)| milliseconds.is_multiple_of(*size))
        .unwrap_or(("ms", 1));
    format!("{}{unit}", milliseconds / size)
}

/// The locks in one row of the table. There is at least one.
pub(super) type Group<'a> = Vec<&'a Listed<'a>>;

/// Groups the locks that one template generates, if their rows differ only in names. `verbose` keeps each apart.
pub(super) fn group<'a>(
    locks: &[&'a Listed<'a>],
    input: &InitInput,
    verbose: bool,
) -> Vec<Group<'a>> {
    let mut groups: Vec<Group<'a>> = Vec::new();
    let mut indices = HashMap::new();

    for listed in locks {
        let template = template(&listed.lock, input).filter(|_| !verbose);
        let index = template.map_or(groups.len(), |place| {
            *indices
                .entry((place, description(listed)))
                .or_insert(groups.len())
        });

        match groups.get_mut(index) {
            Some(group) => group.push(listed),
            None => groups.push(vec![listed]),
        }
    }
    groups
}

/// The line of a chart's template or a kustomization's base from which all workloads of a lock are rendered.
fn template<'a>(lock: &UndeclaredLock<'a>, input: &InitInput) -> Option<&'a SourceLocation> {
    let first = lock.detected.first().filter(|_| lock.sites.is_empty())?;

    // These files stand in for every template that is unknown, such as those of a packaged chart.
    let mut stand_ins = KUSTOMIZATION_FILES.into_iter().chain(["Chart.yaml"]);
    let is_unknown = stand_ins.any(|name| Path::new(&*first.place.file).ends_with(name));

    let has_one_place = lock.detected.iter().all(|own| own.place == first.place);
    (has_one_place && !is_unknown && input.is_rendered(&first.object, &first.place))
        .then_some(&first.place)
}

/// The table of `groups`. `width` is the width of the terminal.
pub(super) fn table(groups: &[Group<'_>], verbose: bool, width: Option<usize>) -> String {
    let used_by = if groups
        .iter()
        .any(|group| group.len() > 1 || is_known_by_workload(&group[0].lock))
    {
        Column::required("USED BY")
    } else {
        Column::optional("USED BY")
    };

    let columns = [
        Column::required("UNDECLARED LOCK"),
        Column::optional("TYPE"),
        Column::required("RISK"),
        Column::required("FENCEABLE"),
        used_by,
        Column::required("AT"),
    ];

    let rows: Vec<_> = groups
        .iter()
        .flat_map(|group| rows(group[0], group.len() - 1, verbose))
        .collect();

    columns::render(&columns, &rows, width)
}

/// Whether a lock's workload stands in for its name or, in a cluster, for its path.
fn is_known_by_workload(lock: &UndeclaredLock<'_>) -> bool {
    lock.detected
        .iter()
        .any(|found| found.place.line == 0 || lock.name().is_none())
}

/// One row for a lock and, with `verbose`, one for each of its other sites and workloads. `others` is the number
/// of further locks that the row stands for.
fn rows(listed: &Listed<'_>, others: usize, verbose: bool) -> Vec<Vec<String>> {
    let lock = &listed.lock;
    let mut uses: Vec<_> = lock
        .sites
        .iter()
        .map(|site| {
            (
                site.function.clone().unwrap_or_default(),
                file_and_line(&site.place),
            )
        })
        .collect();
    uses.extend(
        lock.detected
            .iter()
            .map(|found| (found.object.to_string(), file_and_line(&found.place))),
    );
    uses.dedup();

    let in_source = lock
        .sites
        .first()
        .filter(|_| lock.detected.is_empty())
        .map(|site| site.title().to_owned());
    let name = in_source.or_else(|| Some(with_others(&lock.name()?, others)));
    let name = name.unwrap_or_else(|| if lock.store().is_some() { "?" } else { "-" }.to_owned());

    let [kind, risk, answer] = description(listed);
    let mut head = [name, kind, risk, answer];
    if !verbose {
        let workload = lock
            .detected
            .first()
            .map(|found| with_others(&found.object.to_string(), others));
        let at = with_others(&uses[0].1, uses.len() - 1);
        uses = vec![(workload.unwrap_or_else(|| uses[0].0.clone()), at)];
    }

    uses.into_iter()
        .map(|(user, at)| {
            std::mem::take(&mut head)
                .into_iter()
                .chain([user, at])
                .collect()
        })
        .collect()
}

/// The cells TYPE, RISK and FENCEABLE.
fn description(
    Listed {
        lock,
        excuse,
        fenceable,
        ..
    }: &Listed<'_>,
) -> [String; 3] {
    let answer: Vec<_> = [fenceable.answer()]
        .into_iter()
        .chain(fenceable.detail())
        .collect();
    let kind = if lock.store().is_some() {
        lock.kind()
    } else {
        "singleton".to_owned()
    };

    [kind, risk_cell(lock, *excuse), answer.join(": ")]
}

/// Formats a place as `file:line`. Empty if it has no line, as in a cluster.
fn file_and_line(place: &SourceLocation) -> String {
    if place.line == 0 {
        String::new()
    } else {
        format!("{}:{}", place.file, place.line)
    }
}

/// The text of the RISK column: the risk, followed by the lock's exemption or else its number of handovers.
fn risk_cell(lock: &UndeclaredLock<'_>, excuse: Option<&str>) -> String {
    let risk = match lock.expiry() {
        _ if lock.has_fault() => "excludes nobody".to_owned(),
        Some(expiry) => format!("expires {}", short(expiry)),
        None => describe(lock.risk()).0.to_owned(),
    };
    let notes = lock
        .transitions
        .map(|count| plural(usize::try_from(count).unwrap_or(usize::MAX), "handover"));

    let risk: Vec<_> = [Some(&*risk), excuse.or(notes.as_deref())]
        .into_iter()
        .flatten()
        .collect();
    risk.join(", ")
}

/// The line that replaces the rows of the harmless locks.
pub(super) fn not_needed(count: usize) -> Option<String> {
    (count > 0).then(|| {
        format!(
            "Fence not needed: {}, which --verbose lists",
            plural(count, "transaction-level lock")
        )
    })
}

/// Whether a finding is about the default timings of another project's controller.
pub(super) fn is_about_default_timings(found: &LocatedFinding, result: &Assessment) -> bool {
    *found.finding.rule == rule::LEASE_TIMING_WITHOUT_MARGIN
        && found.finding.severity == Severity::Info
        && result.traits.controllers.contains_key(&found.object)
}

/// The line for the `locks` of other projects' controllers, and for the number of those with tight default timings.
pub(super) fn controllers(locks: &[&Listed<'_>], default_timings: usize) -> Option<String> {
    const MAX_LISTED: usize = 3;
    let names = Vec::from_iter(
        locks
            .iter()
            .filter_map(|listed| listed.controller)
            .collect::<BTreeSet<_>>(),
    );
    let listed = &names[..names.len().min(MAX_LISTED)];

    let timings = format!("{default_timings} with default timings that leave no margin");
    let parts: Vec<_> = [
        (!locks.is_empty()).then(|| {
            format!(
                "{} of {}{}",
                plural(locks.len(), "election"),
                listed.join(", "),
                and_more(names.len() - listed.len())
            )
        }),
        (default_timings > 0).then_some(timings),
    ]
    .into_iter()
    .flatten()
    .collect();

    (!parts.is_empty()).then(|| format!("Other projects' controllers: {}", parts.join("; ")))
}

/// The explanation of each risk and each way to fence that the open locks need, once each.
pub(super) fn advice(locks: &[&Listed<'_>], project: &ProjectClients) -> Vec<String> {
    let open: Vec<_> = locks
        .iter()
        .filter(|listed| listed.excuse.is_none())
        .collect();

    let risks: BTreeSet<_> = open.iter().map(|listed| listed.lock.risk()).collect();
    let mut lines: Vec<_> = risks
        .into_iter()
        .map(describe)
        .map(|(word, why)| format!("{word}: {why}"))
        .collect();

    let mut fixes: BTreeMap<String, usize> = BTreeMap::new();
    for (
        rank,
        Listed {
            lock, fenceable, ..
        },
    ) in open.iter().map(|listed| **listed).enumerate()
    {
        let fix = match fenceable {
            Fenceable::NotNeeded => continue,
            Fenceable::Yes(_) if lock.store().is_none() => "run the command under a Lease".to_owned(),
            Fenceable::Unknown if lock.store().is_none() => {
 "run the command under a Lease, and guard each store that it writes to: the input shows no database".to_owned()
}
            _ => lock.sites.first().map_or_else(
                || fenceable.advice(TokenKind::None),
                |site| site.with_alternative(fenceable.advice(site.api.token)),
            ),
        };
        let answer = fenceable.answer();
        fixes
            .entry(format!("To fence ({answer}), {fix}"))
            .or_insert(rank);
    }
    let mut fixes: Vec<_> = fixes.into_iter().collect();
    fixes.sort_by_key(|(_, rank)| *rank);
    let sites = || open.iter().flat_map(|listed| &listed.lock.sites);
    let clients = sites().fold(project.all(), |all, site| all.and(site.clients));
    let external = clients.external_advice().filter(|_| !fixes.is_empty());
    let can_be_fenced = sites().any(|site| matches!(site.fenceable(), Fenceable::Yes(_)));
    lines.extend(
        fixes
            .into_iter()
            .map(|(fix, _)| fix)
            .chain(can_be_fenced.then(|| DRILL_FIRST_ADVICE.to_owned()))
            .chain(external.map(str::to_owned)),
    );
    let helpers = sites().filter_map(|site| {
        Some(format!(
            "{{call: {}, lock: {}}}",
            site.helper_without_callers.as_ref()?,
            site.api.store
        ))
    });
    let helpers = Vec::from_iter(helpers.collect::<BTreeSet<_>>());
    if !helpers.is_empty() {
        lines.push(format!(
            "No caller of a lock helper was found. Add the name under which it is called to .fencedlock.yaml, as in \
             wrappers: [{}]",
            helpers.join(", ")
        ));
    }
    lines
}
