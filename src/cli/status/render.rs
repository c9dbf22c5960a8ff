//! Renders the details of a lock as text.

use std::{fmt::Write as _, time::Duration};

use fencedlock_audit::table;
use fencedlock_core::{
    api::{
        BoundaryStatus, BoundaryVerdict, Coverage, FencedLockStatus, InFlight, Observed,
        ObservedWriter, OwnerGrant, Reason, Refuse, RiskAcceptance, ServiceAccountBoundary,
        Verdict, WriteBoundary,
        conditions::{find, lock as on_lock},
    },
    epoch::{recorded::GrantState, term::LeaseView},
    util::text::{age, plural, printable, shorten},
};
use fencedlock_rules::{
    access::service_account::excepted_targets,
    findings::refusals,
    observe::readiness::Readiness,
    verdict::{
        fenced,
        recorded::{self, Withdrawal},
    },
};
use k8s_openapi::{
    api::events::v1::Event, apimachinery::pkg::apis::meta::v1::Condition, jiff::Timestamp,
};
use kube::ResourceExt;

use super::{deletion, gather::LockDetails, problems};
use crate::cli::target;

/// The lock's status without the statements that are no longer true, and the boundaries whose verdict has expired.
pub(super) fn current_status(
    details: &LockDetails,
    now: Timestamp,
) -> (FencedLockStatus, recorded::Expired) {
    let (mut status, expired) = recorded::as_of(&details.lock, &details.boundaries, now);
    if let Some((_, message)) = ended_grant(details, &status) {
        Withdrawal::undated(Reason::NoActiveGrant, &message)
            .condition(&mut status.conditions, on_lock::EPOCH_ACTIVE);
    }
    (status, expired)
}

/// Renders the output. It reads no cluster, so it can be tested without one.
pub(super) fn render(
    details: &LockDetails,
    team_label: &str,
    since: Option<Duration>,
    now: Timestamp,
) -> String {
    let (status, expired) = current_status(details, now);
    let found = problems::with_own_checks(details, &status, since, now);

    let mut text = format!(
        "{}\n{}\n",
        problems::summary(details, &status),
        problems::render(details, &found, now)
    );

    let mut printed = PrintedMessages::default();
    for problem in &found {
        printed.deduplicate(&problem.message);
    }

    if details.lock.spec.is_unclassified() {
        text.push_str(&discovered(details, &status, now));
    } else {
        text.push_str(&overview(details, &status, team_label, since, now));
        text.push_str(&boundaries(details, &status, &expired, now));
    }
    for boundary in &details.boundaries {
        text.push_str(&boundary_details(boundary, now));
    }
    text.push_str(&refused_writes(details, now));
    text.push_str(&events(&details.events, &printed, now));

    let notes = details.notes.iter().filter(|note| !note.is_outage);
    for explanation in notes.map(|note| &note.text).chain(&details.list_errors) {
        let _ = writeln!(text, "\nNote: {}", target::message(explanation));
    }
    text
}

/// The labelled lines of a lock without a class, which has no epoch, grant or boundary.
fn discovered(details: &LockDetails, status: &FencedLockStatus, now: Timestamp) -> String {
    let lock = &details.lock;
    let name = format!(
        "{}/{}",
        lock.namespace().unwrap_or_default(),
        lock.name_any()
    );
    let since = status.verdict_since.as_ref().map(|time| time.0.to_string());

    let mut text = String::new();
    for (label, value) in [
        ("Lock:", Some(name)),
        ("Verdict:", Some(verdict(details, status, now))),
        ("Since:", since),
        ("Workload:", status.workload.clone()),
        ("Coordinator:", Some(coordinator(details, now))),
    ] {
        if let Some(value) = value {
            let _ = writeln!(text, "{label:<14}{}", printable(&value));
        }
    }
    text
}

/// The labelled lines that describe the lock itself, from its name to its epoch.
fn overview(
    details: &LockDetails,
    status: &FencedLockStatus,
    team_label: &str,
    since: Option<Duration>,
    now: Timestamp,
) -> String {
    let spec = &details.lock.spec;
    let ended_grant = ended_grant(details, status).map(|(_, message)| message);

    let mut text = String::new();
    let mut line = |label: &str, value: &str| {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "{label:<14}{}", printable(value));
    };

    line(
        "Lock:",
        &format!(
            "{}/{}",
            details.lock.namespace().unwrap_or_default(),
            details.lock.name_any()
        ),
    );
    if let Some(team) = details.lock.labels().get(team_label) {
        line("Team:", team);
    }
    line("Class:", &format!("{:?}", spec.class));
    line(
        "Purpose:",
        spec.purpose.as_deref().unwrap_or("(none declared)"),
    );
    line("Verdict:", &verdict(details, status, now));
    if let Some(time) = &status.verdict_since {
        line("Since:", &time.0.to_string());
    }
    line(
        "Fenced:",
        &fenced::column(status).unwrap_or_else(|| "unknown".into()),
    );

    if spec.has_database_epochs() {
        line(
            "Grant:",
            "none: each worker takes the fence of its key in the database",
        );
    } else {
        line("Grant:", &ended_grant.unwrap_or_else(|| grant(status, now)));
    }
    line("Coordinator:", &coordinator(details, now));
    line(
        "Epoch:",
        &status
            .epoch
            .map_or_else(|| "none issued yet".into(), |epoch| epoch.to_string()),
    );

    for (name, readiness) in problems::readiness(details, status, since, now) {
        line(
            "Enforce:",
            &target::message(&enforce_line(&name, &readiness)),
        );
    }

    text
}

fn enforce_line(boundary: &str, readiness: &Readiness) -> String {
    match readiness {
        Readiness::Safe(evidence) => format!("safe at {boundary}: {evidence}"),
        Readiness::WouldRefuse(writers) => format!("{boundary} would refuse {writers}"),
        Readiness::Unknown(cause) => format!("unknown at {boundary}: {cause}"),
    }
}

/// The long messages printed so far. Repetitions are replaced with "(as above)".
#[derive(Default)]
struct PrintedMessages(Vec<String>);

impl PrintedMessages {
    /// Abbreviates a message, and remembers it if it is new.
    fn deduplicate(&mut self, message: &str) -> String {
        let text = self.abbreviate(message);
        if text.len() > 60 && text == target::message(message) {
            self.0.push(text.clone());
        }
        text
    }

    fn abbreviate(&self, message: &str) -> String {
        let text = target::message(message);
        match self.0.iter().find(|earlier| text.contains(*earlier)) {
            Some(earlier) => text.replace(earlier, "(as above)"),
            None => text,
        }
    }
}

fn verdict(details: &LockDetails, status: &FencedLockStatus, now: Timestamp) -> String {
    let Some(verdict) = status.verdict else {
        return "none yet: is the operator running?".into();
    };

    let mut text = format!(
        "{verdict:?} ({})",
        status.reason.as_deref().unwrap_or_default()
    );
    if let Some(proven) = &status.proven_at {
        let _ = write!(text, ", proven {} ago", age(proven.0, now));
    }

    if verdict < Verdict::RiskAccepted {
        let faulty = status
            .boundaries
            .iter()
            .filter(|entry| entry.verdict < Some(BoundaryVerdict::RiskAccepted));
        if let Some(checked) = faulty
            .filter_map(|entry| details.checked_at(&entry.name))
            .min()
        {
            let _ = write!(text, ", checked {} ago", age(checked, now));
        }
    } else if let Some(until) = details
        .lock
        .status
        .as_ref()
        .and_then(|status| status.valid_until.as_ref())
    {
        let _ = write!(text, ", valid until {}", until.0);
    }

    if status.observed_generation != details.lock.metadata.generation {
        text.push_str(", for an earlier generation of the spec");
    }
    text
}

fn coordinator(details: &LockDetails, now: Timestamp) -> String {
    let spec = &details.lock.spec.coordinator;
    if let Some(external) = &spec.external {
        let epochs = external
            .epochs
            .map_or_default(|source| format!(", epochs: {source:?}"));
        let key = external
            .key
            .as_ref()
            .map_or_default(|pattern| format!(", key: {pattern}"));
        return format!(
            "{} (outside Kubernetes), token {:?}{epochs}{key}",
            external.system, external.token
        );
    }

    let name = spec
        .lease
        .as_ref()
        .map_or_default(|lease| lease.name.as_str());
    match &details.lease {
        Err(explanation) => format!("Lease {name}, which cannot be read: {explanation}"),
        Ok(None) => format!("Lease {name}, which does not exist"),
        Ok(Some(lease)) => describe_lease(name, lease, details.lease_expired, now),
    }
}

/// The owner of a Lease, its last renewal, its duration, and when it expired.
fn describe_lease(
    name: &str,
    lease: &LeaseView,
    expired_at: Option<Timestamp>,
    now: Timestamp,
) -> String {
    let holder = match &lease.holder {
        Ok(Some(holder)) => format!("held by {:?}", shorten(holder.as_str(), 80)),
        Ok(None) => "not held".into(),
        Err(error) => format!("held by an identity that cannot get an epoch: {error}"),
    };

    let renewed = lease
        .renew_time
        .map(|t| match t.duration_since(now).as_secs() {
            // Tolerate a small clock skew.
            ..60 => format!(", renewed {} ago", age(t, now)),
            _ => format!(", renewed at {t}, which is in the future"),
        });
    let renewed = renewed.unwrap_or_default();

    let duration = lease
        .duration_seconds
        .map_or_default(|s| format!(", lasts {s}s"));
    let expired = expired_at.map_or_default(|at| format!(", expired {} ago", age(at, now)));

    format!("Lease {name}, {holder}{renewed}{duration}{expired}")
}

/// Describes a grant that the status records as active, although its owner has lost the Lease or let it expire.
/// Returns one word for the table, and a message.
pub(super) fn ended_grant(
    details: &LockDetails,
    status: &FencedLockStatus,
) -> Option<(&'static str, String)> {
    let grant = status
        .grant
        .as_ref()
        .filter(|grant| grant.state == GrantState::Active)?;

    let owner = format!(
        "{:?} (epoch {})",
        shorten(grant.holder.as_str(), 80),
        grant.epoch
    );

    let holder = details
        .lease
        .as_ref()
        .ok()?
        .as_ref()
        .and_then(|lease| lease.holder.as_ref().ok()?.as_ref());
    if holder != Some(&grant.holder) {
        let message = format!(
            "ended: {owner} no longer holds the Lease, and the operator has not recorded that yet"
        );
        return Some(("Ended", message));
    }

    let message = format!(
        "expired: {owner} stopped renewing the Lease; the guards admit it until another worker takes over"
    );
    details.lease_expired.map(|_| ("Expired", message))
}

/// Describes the current owner's grant. If the owner may not work, includes the duration and the reason.
fn grant(status: &FencedLockStatus, now: Timestamp) -> String {
    if let Some(owner) = status
        .owner
        .as_ref()
        .filter(|owner| owner.grant != OwnerGrant::Active)
    {
        let at = owner
            .waits_for
            .as_ref()
            .map_or_default(|boundary| format!(" at write boundary {boundary:?}"));
        let explanation = find(&status.conditions, on_lock::EPOCH_ACTIVE)
            .map_or_default(|condition| target::message(&condition.message));
        return format!(
            "{:?} for {}{at}: {explanation}",
            owner.grant,
            age(owner.since.0, now)
        );
    }

    if let Some(revoked) = &status.revoked {
        let holder = shorten(revoked.holder.as_str(), 80);
        let reason = printable(&revoked.reason);
        return format!(
            "none: the term of {holder:?} is revoked by epoch {}, {:?}: {reason}",
            revoked.epoch, revoked.state
        );
    }

    if let (None, Some(owner), Some(epoch)) = (&status.grant, &status.owner, status.epoch) {
        // The owner of a lock outside Kubernetes has no grant: it took the fence itself.
        return format!(
            "epoch {epoch}, taken by {:?}, seen for {}",
            owner.holder.as_deref().unwrap_or_default(),
            age(owner.since.0, now)
        );
    }

    let Some(grant) = &status.grant else {
        return "none".into();
    };
    let holder = shorten(grant.holder.as_str(), 80);
    format!(
        "epoch {} for {holder:?}, {:?} for {}",
        grant.epoch,
        grant.state,
        age(grant.since.0, now)
    )
}

fn boundaries(
    details: &LockDetails,
    status: &FencedLockStatus,
    expired: &recorded::Expired,
    now: Timestamp,
) -> String {
    if status.boundaries.is_empty() {
        return "\nWrite boundaries: none\n".into();
    }

    let rows: Vec<_> = status
        .boundaries
        .iter()
        .map(|entry| boundary_row(details, entry, expired, now))
        .collect();
    let table = table::render(
        &[
            "NAME", "TYPE", "VERDICT", "REASON", "FENCE", "PROVEN", "CHECKED", "LISTED",
        ],
        &rows,
    );
    format!("\nWrite boundaries:\n{}\n", indent(&table))
}

/// The cells of one boundary in the table. `entry` is the lock's record of it.
fn boundary_row(
    details: &LockDetails,
    entry: &BoundaryStatus,
    expired: &recorded::Expired,
    now: Timestamp,
) -> Vec<String> {
    let name = &entry.name;
    let object = details.boundary(name);
    let status = object.and_then(|object| object.status.as_ref());

    let reason = expired
        .get(name)
        .map(|reason| reason.as_str())
        .or_else(|| status?.reason.as_deref());
    let proven = match status.and_then(|status| status.proof.as_ref()) {
        Some(proof) => format!("{} ago", age(proof.proven_at.0, now)),
        None if object.is_some() => "never".into(),
        // If the boundary could not be read, it is unknown whether it has a proof.
        None => "-".into(),
    };
    let is_listed = details.lock.spec.write_boundaries.contains(name);

    vec![
        name.clone(),
        entry
            .type_
            .map_or_else(|| "-".into(), |type_| type_.to_string()),
        entry
            .verdict
            .map_or_else(|| "Missing".into(), |v| format!("{v:?}")),
        reason.unwrap_or("-").to_owned(),
        entry
            .fence
            .map_or_else(|| "-".into(), |fence| fence.to_string()),
        proven,
        details
            .checked_at(name)
            .map_or_else(|| "-".into(), |at| format!("{} ago", age(at, now))),
        if is_listed { "yes" } else { "no" }.into(),
    ]
}

/// The coverage and the last claim of a boundary, its accepted risks and harmless targets, and its counts in mode Observe.
fn boundary_details(boundary: &WriteBoundary, now: Timestamp) -> String {
    let Some(status) = &boundary.status else {
        return String::new();
    };

    let mut rows: Vec<_> = status.coverage.iter().flat_map(Coverage::rows).collect();
    rows.extend(last_claim(boundary, now).map(|text| ("Last claim", text)));
    rows.extend(
        status
            .keys
            .map(|keys| ("Keys", format!("about {}", keys.estimated_count))),
    );

    if let Some(account) = boundary.spec.account_settings() {
        rows.extend(service_account_rows(account, boundary.spec.observes()));
    }

    let external = boundary.spec.external.as_ref();
    rows.extend(external.map(|external| ("Receiver", external.receiver.clone())));
    rows.extend(
        boundary
            .spec
            .risk_acceptance
            .iter()
            .flat_map(RiskAcceptance::rows),
    );

    rows.extend(deletion::consequence(boundary).map(|text| ("If deleted", text)));
    let harmless = boundary.spec.harmless_writes.iter();
    rows.extend(harmless.map(|harmless| {
        (
            "Declared",
            format!("{} is harmless: {}", harmless.target, harmless.reason),
        )
    }));

    rows.extend(
        status
            .observed
            .iter()
            .flat_map(|observed| observed_writes(observed, now))
            .map(|line| ("Would refuse", line)),
    );

    if rows.is_empty() {
        return String::new();
    }

    let mut text = format!("\nWrite boundary {}:\n", boundary.name_any());
    for (label, value) in rows {
        let _ = writeln!(text, "  {:<15}{}", format!("{label}:"), printable(&value));
    }
    text
}

fn last_claim(boundary: &WriteBoundary, now: Timestamp) -> Option<String> {
    let expected = boundary
        .spec
        .expect_claims_every
        .map(|every| format!(", expected every {every}"));
    let seen = match boundary
        .status
        .as_ref()
        .and_then(|status| status.last_claim_at.as_ref())
    {
        Some(at) => format!(
            "{} ago, as of the last proof ({} repeats it)",
            age(at.0, now),
            target::message(&format!("fencedlock drill {}", boundary.spec.lock_ref.name))
        ),
        None => expected.as_ref().map(|_| "none recorded".to_owned())?,
    };
    Some(seen + &expected.unwrap_or_default())
}

/// The pods that the guard refuses, its effect on a takeover, and the reason for each exception.
fn service_account_rows(
    account: &ServiceAccountBoundary,
    observes: bool,
) -> Vec<(&'static str, String)> {
    let refuses = match account.refuse {
        _ if observes => "no writes (mode: Observe)",
        Refuse::FormerOwners => "only recorded former owners",
        Refuse::AllButOwner => "every pod except the owner's, so a failover needs the operator",
    };
    let takeover = if observes || account.in_flight == InFlight::Ignore {
        "does not wait for a former owner's requests in flight"
    } else {
        "waits up to 35 s for a former owner's requests in flight"
    };

    let mut rows = vec![
        ("Set to refuse", refuses.to_owned()),
        ("Takeover", takeover.to_owned()),
    ];
    for exception in &account.exceptions {
        rows.push((
            "Exception",
            format!(
                "{}: {}",
                excepted_targets(exception).join(", "),
                exception.reason
            ),
        ));
    }
    rows
}

/// The writes that mode Enforce would refuse: a line with the total, and a line for each writer.
fn observed_writes(observed: &Observed, now: Timestamp) -> Vec<String> {
    let counted = observed.counted_at.as_ref().map_or_else(
        || "at an unknown time".to_owned(),
        |at| format!("{} ago", age(at.0, now)),
    );

    let total = observed
        .would_refuse
        .map(|count| format!("{} in total, counted {counted}", writes(count)));

    let by_writer = observed
        .writers
        .iter()
        .map(|writer| describe_writer(writer, now));

    total
        .or_else(|| observed.last.clone())
        .into_iter()
        .chain(by_writer)
        .collect()
}

/// The writes by one role that mode Enforce would refuse.
fn describe_writer(writer: &ObservedWriter, now: Timestamp) -> String {
    let count = writer.count.map_or_else(
        || "writes".to_owned(),
        |count| format!("at least {}", writes(count)),
    );
    let target = writer
        .target
        .as_ref()
        .map_or_default(|target| format!(" to {target}"));
    let last = writer
        .last_at
        .as_ref()
        .map_or_default(|at| format!(", last {} ago", age(at.0, now)));

    format!("{count} by {}{target}{last}", writer.role)
}

/// A count with its noun, such as "2 writes".
fn writes(count: u64) -> String {
    plural(usize::try_from(count).unwrap_or(usize::MAX), "write")
}

/// The history of the writes that the lock's guards have refused.
fn refused_writes(details: &LockDetails, now: Timestamp) -> String {
    let own = details
        .boundaries
        .iter()
        .filter(|boundary| boundary.spec.lock_ref.name == details.lock.name_any());
    let history = refusals::history(own.map(|boundary| {
        let name = boundary.metadata.name.as_deref().unwrap_or_default();
        (
            name,
            boundary
                .status
                .as_ref()
                .map_or(&[][..], |status| &status.refusals),
        )
    }));

    let rows: Vec<_> = history
        .iter()
        .map(|entry| refusal_row(entry, now))
        .collect();

    if rows.is_empty() {
        return String::new();
    }
    format!(
        "\nRefused writes:\n{}\n",
        indent(&table::render(&["LAST", "BOUNDARY", "WRITES"], &rows))
    )
}

/// The cells of one group of refused writes.
fn refusal_row(entry: &refusals::HistoryEntry<'_>, now: Timestamp) -> Vec<String> {
    let last = entry
        .group
        .last_at
        .as_ref()
        .map_or_else(|| "-".into(), |at| format!("{} ago", age(at.0, now)));
    vec![last, entry.boundary.to_owned(), printable(&entry.text)]
}

pub(super) fn lock_conditions(details: &LockDetails, now: Timestamp) -> String {
    conditions(
        "Conditions",
        &current_status(details, now).0.conditions,
        &mut PrintedMessages::default(),
        now,
    )
}

/// The conditions of one of the lock's boundaries.
pub(super) fn boundary_conditions(details: &LockDetails, name: &str, now: Timestamp) -> String {
    let boundary = details.boundary(name);
    let mut status = boundary
        .and_then(|boundary| boundary.status.clone())
        .unwrap_or_default();

    if let Some(reason) = current_status(details, now)
        .1
        .get(name)
        .copied()
        .filter(|reason| status.reason() != Some(*reason))
    {
        Withdrawal::undated(
            reason,
            "the recorded verdict is out of date; check that the operator runs",
        )
        .boundary(&mut status);
    }

    let title = format!("Conditions of write boundary {name}");
    conditions(
        &title,
        &status.conditions,
        &mut PrintedMessages::default(),
        now,
    )
}

fn conditions(
    title: &str,
    conditions: &[Condition],
    printed: &mut PrintedMessages,
    now: Timestamp,
) -> String {
    let mut text = format!("\n{title}:\n");
    for condition in conditions {
        let has_transition_time = condition.last_transition_time.0 != Timestamp::UNIX_EPOCH;
        let since = if has_transition_time {
            format!(
                "{} for {}",
                condition.status,
                age(condition.last_transition_time.0, now)
            )
        } else {
            condition.status.clone()
        };

        let _ = writeln!(
            text,
            "  {:<20}{since:<18}{}",
            printable(&condition.type_),
            printable(&condition.reason)
        );
        let _ = writeln!(text, "      {}", printed.deduplicate(&condition.message));
    }
    text
}

/// The maximum number of Events shown.
const MAX_EVENTS: usize = 8;

/// No Event abbreviates another, because its own change of the verdict would be lost.
fn events(events: &[Event], printed: &PrintedMessages, now: Timestamp) -> String {
    if events.is_empty() {
        return String::new();
    }

    let mut text = String::from("\nEvents:\n");
    let events = &events[events.len().saturating_sub(MAX_EVENTS)..];
    let reason = |event: &Event| printable(event.reason.as_deref().unwrap_or_default());
    let width = events
        .iter()
        .map(|event| reason(event).chars().count())
        .max()
        .unwrap_or_default()
        .max(16);

    for event in events {
        let when = event
            .event_time
            .as_ref()
            .map_or_else(|| "?".into(), |t| format!("{} ago", age(t.0, now)));
        let note = printed.abbreviate(event.note.as_deref().unwrap_or_default());
        let _ = writeln!(text, "  {when:<9}{:<width$}  {note}", reason(event));
    }
    text
}

fn indent(text: &str) -> String {
    text.lines()
        .map(|line| format!("  {line}"))
        .collect::<Vec<_>>()
        .join("\n")
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use k8s_openapi::api::coordination::v1::Lease;
    use serde_json::json;

    use super::*;

    /// An on-call engineer may read only the first lines.
    #[test]
    fn blocked_grant_appears_in_the_first_lines() {
        let now: Timestamp = "2026-12-01T12:00:00Z".parse().unwrap();
        let lock = serde_json::from_value(json!({
            "apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock", "metadata": {"name": "report",
            "namespace": "demo"},
            "spec": {"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "report"}},
            "writeBoundaries": ["db"]},
            "status": {"verdict": "Unproven", "reason": "NotActivated", "fenced": "No", "epoch": 42,
                "owner": {"holder": "worker-b", "grant": "Blocked", "since": "2026-12-01T11:55:00Z",
                "waitsFor": "db"},
                "boundaries": [{"name": "db", "type": "Postgres", "verdict": "Proven"}],
                "conditions": [{"type": "EpochActive", "status": "False", "reason": "ActivationFailed",
                "message": "connection refused",
                    "lastTransitionTime": "2026-12-01T11:00:00Z"}]}
        }))
        .unwrap();
        let lease: Lease = serde_json::from_value(
            json!({"spec": {"holderIdentity": "worker-b", "renewTime": "9999-01-01T00:00:00.000000Z"}}),
        )
        .unwrap();
        let event = |reason: &str| {
            serde_json::from_value(json!({"reason": reason, "note": "the lock changed hands"}))
                .unwrap()
        };
        let events = vec![event("FrequentTransitions"), event("VerdictChanged")];
        let screen = render(
            &LockDetails {
                lock,
                boundaries: vec![],
                notes: vec![],
                lease: Ok(Some(lease.into())),
                lease_expired: None,
                events,
                trials: BTreeMap::new(),
                list_errors: vec![],
            },
            "team",
            None,
            now,
        );
        let lines: Vec<_> = screen.lines().collect();
        assert!(
            lines[0].starts_with("The data is NOT protected"),
            "{screen}"
        );
        assert_eq!(
            lines[3..5],
            ["  1. ActivationFailed", "     connection refused"]
        );
        assert_eq!(
            lines[9..12],
            [
                "Verdict:      Unproven (NotActivated)",
                "Fenced:       No",
                "Grant:        Blocked for 5m at write boundary \"db\": connection refused"
            ]
        );
        for expected in [
            "FrequentTransitions  the lock changed hands",
            "VerdictChanged       the lock",
            "renewed at 9999-01-01T00:00:00Z, which is in the future",
        ] {
            assert!(
                screen.contains(expected),
                "{expected:?} is missing in\n{screen}"
            );
        }
        let row = lines.iter().find(|line| line.contains("Postgres")).unwrap();
        assert!(
            !row.contains("never"),
            "an unreadable boundary may have a proof: {row}"
        );
    }

    #[test]
    fn the_team_is_the_value_of_the_chosen_label() {
        let lock = json!({"metadata": {"labels": {"team": "books", "example.com/owner": "finance"}},
            "spec": {"class": "EfficiencyOnly", "coordinator": {"lease": {"name": "a"}}}});
        let details = LockDetails {
            lock: serde_json::from_value(lock).unwrap(),
            boundaries: vec![],
            notes: vec![],
            lease: Ok(None),
            lease_expired: None,
            events: vec![],
            trials: BTreeMap::new(),
            list_errors: vec![],
        };

        for (label, expected) in [
            ("team", Some("Team:         books")),
            ("example.com/owner", Some("Team:         finance")),
            ("squad", None),
        ] {
            let screen = render(&details, label, None, Timestamp::UNIX_EPOCH);
            let line = screen.lines().find(|line| line.starts_with("Team:"));
            assert_eq!(line, expected, "{screen}");
        }
    }

    #[test]
    fn times_and_warnings_appear_under_a_good_verdict() {
        let now: Timestamp = "2026-12-01T12:00:00Z".parse().unwrap();
        let failed = |type_: &str| {
            json!({"type": type_, "status": "False", "reason": type_, "message": "the cause",
                "lastTransitionTime": "2026-12-01T11:00:00Z"})
        };
        let lock = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock", "metadata": {},
            "spec": {"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "a"}}, "writeBoundaries": ["db"]},
            "status": {"verdict": "Enforced", "reason": "R", "validUntil": "2026-12-01T12:10:00Z",
                "boundaries": [{"name": "db", "type": "Postgres", "verdict": "Proven"}],
                "conditions": [failed("Reachable"), failed("LeaseRenewed"), failed("CanTerminateOwner")]}});
        let boundary = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary",
            "metadata": {"name": "db"},
            "spec": {"lockRef": {"name": "a"}, "type": "Postgres", "expectClaimsEvery": "25h"},
            "status": {"checkedAt": "2026-12-01T11:59:18Z", "lastClaimAt": "2026-12-01T09:00:00Z"}});
        let boundary: WriteBoundary = serde_json::from_value(boundary).unwrap();
        let details = LockDetails {
            lock: serde_json::from_value(lock).unwrap(),
            boundaries: vec![boundary],
            notes: vec![],
            lease: Ok(None),
            lease_expired: None,
            events: vec![],
            trials: BTreeMap::new(),
            list_errors: vec![],
        };
        let screen = render(&details, "team", None, now);
        for expected in [
            "Enforced (R), valid until 2026-12-01T12:10:00Z",
            "The data is protected",
            "1. Reachable\n     the cause",
            "2. LeaseRenewed\n     the cause",
            "3. CanTerminateOwner\n     the cause",
            "42s ago",
            "Last claim:    3h ago",
            "expected every 25h",
        ] {
            assert!(
                screen.contains(expected),
                "{expected:?} is missing in\n{screen}"
            );
        }
    }

    #[test]
    fn long_message_is_printed_only_once() {
        let mut printed = PrintedMessages::default();
        let explanation = "epoch 2 waits for write boundary \"db\", which could not be activated: connection refused";
        assert_eq!(printed.deduplicate(explanation), explanation);
        assert_eq!(
            (
                printed.deduplicate(explanation),
                printed.deduplicate(&format!("since noon: {explanation}"))
            ),
            ("(as above)".into(), "since noon: (as above)".into())
        );
        assert_eq!(
            [
                printed.deduplicate("nobody"),
                printed.deduplicate("nobody holds the lock")
            ],
            ["nobody", "nobody holds the lock"]
        );
    }

    #[test]
    fn a_repeated_event_still_names_its_change() {
        let cause = "every write boundary refuses former owners, and was tested a moment ago";
        let mut printed = PrintedMessages::default();
        printed.deduplicate(cause);

        let event = Event {
            note: Some(format!("Unproven → Enforced: {cause}")),
            ..Event::default()
        };
        let text = events(&[event.clone(), event], &printed, Timestamp::UNIX_EPOCH);

        assert_eq!(
            text.matches("Unproven → Enforced: (as above)\n").count(),
            2,
            "{text}"
        );
    }

    #[test]
    fn status_shows_lock_details_on_one_screen() {
        let now: Timestamp = "2026-12-01T12:00:00Z".parse().unwrap();
        let lock = serde_json::from_value(json!({
            "apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock", "metadata": {"name": "report",
            "namespace": "demo", "generation": 2},
            "spec": {"class": "CorrectnessCritical", "purpose": "Two writers would corrupt the report.",
                     "coordinator": {"lease": {"name": "report"}}, "writeBoundaries": ["db"]},
            "status": {"observedGeneration": 2, "verdict": "Unproven", "reason": "BackendNotImplemented",
            "epoch": 42,
                "grant": {"epoch": 42, "holder": "worker-b", "state": "Active",
                "since": "2026-12-01T11:59:20Z", "term": {"leaseUid": "u"}},
                "boundaries": [{"name": "db", "type": "Postgres", "verdict": "Unproven"}],
                "conditions": [{"type": "Compliant", "status": "False", "reason": "BackendNotImplemented",
                "message": "cannot be proven yet",
                    "lastTransitionTime": "2026-12-01T11:00:00Z"}]}
        }))
        .unwrap();
        let lease: Lease = serde_json::from_value(
            json!({"metadata": {"uid": "u"}, "spec": {"holderIdentity": "worker-b",
            "renewTime": "2026-12-01T11:59:58.000000Z", "leaseDurationSeconds": 15}}),
        )
        .unwrap();
        let screen = render(
            &LockDetails {
                lock,
                boundaries: vec![],
                notes: vec![],
                lease: Ok(Some(lease.into())),
                lease_expired: None,
                events: vec![],
                trials: BTreeMap::new(),
                list_errors: vec!["Events could not be listed: forbidden".into()],
            },
            "team",
            None,
            now,
        );
        for expected in [
            "demo/report",
            "Two writers would corrupt the report.",
            "Unproven (BackendNotImplemented)",
            "Lease report, held by \"worker-b\", renewed 2s ago, lasts 15s",
            "epoch 42 for \"worker-b\", Active for 40s",
            "cannot be proven yet",
            "Note: Events could not be listed: forbidden",
        ] {
            assert!(
                screen.contains(expected),
                "{expected:?} is missing in\n{screen}"
            );
        }
        assert!(screen.lines().count() <= 30, "one screen");
    }
}
