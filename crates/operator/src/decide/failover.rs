//! The rule for standbys and promotions, for every kind of store (docs/development/design.md, Standbys and promotions). Pure.
//!
//! [`observe`] adds a backend's reading to what is remembered, [`settle`] applies what users have declared since,
//! and [`apply`] turns the result into findings.

use fencedlock_core::{
    api::{
        FORGET_STANDBY_ANNOTATION, Fix, FixExt, KeyFences, LimitName, ReplicationStatus,
        RequiredRecovery, Standby, StandbyState, WriteBoundary, conditions::reason,
    },
    epoch::EpochFloor,
    util::text::{and_more, printable, shorten},
    with_fields,
};
use fencedlock_rules::{
    evidence::BoundaryEvidence,
    finding::{Finding, Obstacle, Reason},
    recorded_findings,
};
use fencedlock_store::{Replication, proof::default_limit};
use kube::ResourceExt;

/// The bounds of `status.replication`.
const MAX_STANDBYS: usize = 16;
const MAX_NAME: usize = 120;
const MAX_REQUEST: usize = 64;

/// Stands for standbys whose names were not recorded. It never reconnects, so only a user can clear it.
const UNNAMED: &str = "(unnamed)";

/// What is known about a boundary whose status has no `replication`: an earlier operator wrote it, or an older CRD
/// pruned the field. The verdict may still show evidence.
pub(crate) fn inherit(boundary: &WriteBoundary) -> ReplicationStatus {
    let mut known = with_fields!(ReplicationStatus {
        forget_request: forget_request(boundary),
        ..ReplicationStatus::default()
    });
    let Some(status) = &boundary.status else {
        return known;
    };
    if status
        .limits
        .iter()
        .any(|limit| limit.name == LimitName::FailoverMayForget)
    {
        known
            .standbys
            .push(Standby::new(UNNAMED.to_owned(), StandbyState::AtRisk));
    }
    if status.reason.as_deref() == Some(reason::RECOVERY_REQUIRED) {
        require_recovery(
            &mut known,
            "the store may have lost commits".to_owned(),
            None,
        );
    }
    known
}

/// Adds a reading. `floor` is the lock's `spec.epochFloor`, if the lock is known.
pub(crate) fn observe(
    known: &mut ReplicationStatus,
    reading: &Replication,
    floor: Option<EpochFloor>,
) {
    let server = name_for_status(&reading.server);
    if let Some(former) = known
        .server
        .replace(server.clone())
        .filter(|former| *former != server)
    {
        let promoted = promoted_standby(&known.standbys, &former, reading);
        let is_safe =
            !is_at_risk(known) && (reading.is_renamed_by_restart || promoted != Promoted::None);
        if !is_safe {
            let cause = format!(
                "the primary changed from {former} to {server}, which may lack the last commits of the former one"
            );
            require_recovery(known, cause, floor);
        }
        if let Promoted::At(index) = promoted {
            known.standbys.remove(index);
        }
    }
    update_standbys(&mut known.standbys, reading);
}

/// Records that the highest epoch of all keys fell. Later takes hide that, but the restored owners of other keys stay
/// admitted.
pub(crate) fn keys_rolled_back(known: &mut ReplicationStatus, floor: Option<EpochFloor>) {
    if known.recovery.is_none() {
        require_recovery(
            known,
            "the database went back to an earlier epoch".to_owned(),
            floor,
        );
    }
}

fn require_recovery(known: &mut ReplicationStatus, cause: String, epoch_floor: Option<EpochFloor>) {
    known.recovery = Some(with_fields!(RequiredRecovery { cause, epoch_floor }));
}

/// Which of the known standbys a new primary was.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Promoted {
    /// Another server, such as a restore or a former primary.
    None,
    /// One of several, under another name.
    Unidentified,
    At(usize),
}

fn promoted_standby(standbys: &[Standby], former: &str, reading: &Replication) -> Promoted {
    let follows = reading
        .predecessor
        .as_ref()
        .map(|predecessor| name_for_status(predecessor) == former);
    let own_name = name_for_status(&reading.own_name);
    // Of several with one name, the last has the highest number.
    let by_name = standbys
        .iter()
        .rposition(|standby| standby.name.split(" #").next() == Some(&own_name));
    match (follows, by_name, standbys.len()) {
        (Some(false), ..) | (None, None, _) | (_, _, 0) => Promoted::None,
        (_, Some(index), _) => Promoted::At(index),
        (Some(true), None, 1) => Promoted::At(0),
        (Some(true), None, _) => Promoted::Unidentified,
    }
}

fn update_standbys(standbys: &mut Vec<Standby>, reading: &Replication) {
    let connected = distinct_names(&reading.standbys);
    // The reading shows the risk that an inherited status had, now with names.
    let is_explained = |standby: &Standby| {
        reading.is_at_risk && standby.name == UNNAMED && standby.state == StandbyState::AtRisk
    };
    standbys.retain(|standby| !connected.contains(&standby.name) && !is_explained(standby));
    // A standby that had every commit misses none as long as no commit can complete without it.
    let are_awaited = !reading.is_at_risk && connected.len() + standbys.len() <= reading.awaited;
    for absent in standbys
        .iter_mut()
        .filter(|absent| !are_awaited || absent.state != StandbyState::Safe)
    {
        absent.state = StandbyState::Missing;
    }
    let state = if reading.is_at_risk {
        StandbyState::AtRisk
    } else {
        StandbyState::Safe
    };
    standbys.splice(
        ..0,
        connected.into_iter().map(|name| Standby::new(name, state)),
    );
    if standbys.len() > MAX_STANDBYS {
        standbys.retain(|standby| standby.name != UNNAMED);
        standbys.truncate(MAX_STANDBYS - 1);
        standbys.push(Standby::new(UNNAMED.to_owned(), StandbyState::Missing));
    }
    standbys.sort_by(|a, b| a.name.cmp(&b.name));
}

/// Numbers the repetitions of a name, so that the loss of one of its standbys shows.
fn distinct_names(names: &[String]) -> Vec<String> {
    let names: Vec<_> = names.iter().map(|name| name_for_status(name)).collect();
    let numbered = |(index, name): (usize, &String)| match names[..index]
        .iter()
        .filter(|earlier| *earlier == name)
        .count()
    {
        0 => name.clone(),
        repetitions => format!("{name} #{}", repetitions + 1),
    };
    names.iter().enumerate().map(numbered).collect()
}

fn name_for_status(name: &str) -> String {
    shorten(&printable(name), MAX_NAME)
}

/// Applies `fencedlock forget-standby` and `fencedlock recover`, which raises the lock's floor. With `keys`, the
/// restored owners stay admitted until the database has applied that floor.
pub(crate) fn settle(
    known: &mut ReplicationStatus,
    boundary: &WriteBoundary,
    floor: Option<EpochFloor>,
    keys: Option<KeyFences>,
) {
    let request = forget_request(boundary);
    if request.is_some() && request != known.forget_request {
        known
            .standbys
            .retain(|standby| standby.state != StandbyState::Missing);
        known.forget_request = request;
    }
    if let Some(floor) = floor {
        let applied = keys.map_or(floor, |keys| keys.applied_floor.min(floor));
        known
            .recovery
            .take_if(|recovery| *recovery.epoch_floor.get_or_insert(floor) < applied);
    }
}

pub(crate) fn forget_request(boundary: &WriteBoundary) -> Option<String> {
    boundary
        .annotations()
        .get(FORGET_STANDBY_ANNOTATION)
        .map(|request| shorten(request, MAX_REQUEST))
}

fn is_at_risk(known: &ReplicationStatus) -> bool {
    known
        .standbys
        .iter()
        .any(|standby| standby.state != StandbyState::Safe)
}

/// Whether anything that is remembered speaks against the lock.
pub(crate) fn has_evidence(known: &ReplicationStatus) -> bool {
    is_at_risk(known) || known.recovery.is_some()
}

/// Adds what is remembered to the findings of the last examination.
pub(crate) fn apply(
    known: &ReplicationStatus,
    boundary: &WriteBoundary,
    seen: &mut BoundaryEvidence,
) {
    const NAME: LimitName = LimitName::FailoverMayForget;
    let findings = &mut seen.findings;
    let fix = |name| Fix::command([command(name, boundary)]);
    if is_at_risk(known) && !findings.has_limit(NAME) {
        let recorded = boundary
            .status
            .as_ref()
            .filter(|_| !seen.examined)
            .map(recorded_findings::limits);
        let recorded = recorded.and_then(|limits| limits.first(&Reason::Limit(NAME)).cloned());
        findings.prepend(recorded.unwrap_or_else(|| default_limit(NAME)));
    }
    if let Some(detail) = limit_detail(known, boundary) {
        findings.replace(
            Finding::limit(NAME, detail).with_fix(fix("forget-standby").map(Fix::accepting_risk)),
        );
    }
    // Mode Observe promises nothing, and a recovery cannot finish while the store cannot be examined.
    let has_other_cause =
        boundary.spec.observes() || seen.proof.is_none() && findings.unproven().is_some();
    if let Some(recovery) = known.recovery.as_ref().filter(|_| !has_other_cause) {
        let message = format!(
            "{}, so a former owner may be admitted. Stop the writers, and run: {}",
            recovery.cause,
            command("recover", boundary)
        );
        let reason = Reason::Unproven(Obstacle::named(reason::RECOVERY_REQUIRED));
        let recover =
            fix("recover").map(|fix| fix.with_caution("Stop the writers of this lock first."));
        findings.push(Finding::new(reason, message).with_fix(recover));
    }
}

/// The detail of the limit `FailoverMayForget`, if a standby is missing.
pub(crate) fn limit_detail(known: &ReplicationStatus, boundary: &WriteBoundary) -> Option<String> {
    let mut missing = known.missing_standbys();
    Some(format!(
        "standby {:?}{} is no longer connected, and may admit a former owner if it is promoted. Reconnect it or, \
         if it is gone for good, run: {}",
        shorten(missing.next()?, 64),
        and_more(missing.count()),
        command("forget-standby", boundary)
    ))
}

/// Both names are valid names of Kubernetes objects, so they need no quotes.
fn command(name: &str, boundary: &WriteBoundary) -> String {
    format!(
        "fencedlock {name} {} -n {}",
        boundary.spec.lock_ref.name,
        boundary.namespace().unwrap_or_default()
    )
}

#[cfg(test)]
pub(crate) mod tests;
