//! What the operator remembers about a store's standbys (docs/development/design.md, Standbys and promotions). Pure.
//!
//! A standby's disconnection changes no verdict: a safe one is forgotten at once, and any other keeps the
//! limit `FailoverMayForget` for a day. Start with [`observe`].

use fencedlock_core::{
    api::{Standby, StandbyState},
    util::text::{printable, shorten, truncate_to_seconds},
};
use fencedlock_store::Replication;
use k8s_openapi::{
    apimachinery::pkg::apis::meta::v1::Time,
    jiff::{SignedDuration, Timestamp},
};

/// The bounds of `status.replication`.
pub(super) const MAX_STANDBYS: usize = 16;
const MAX_NAME: usize = 120;

/// Stands for standbys whose names were not recorded.
pub(super) const UNNAMED: &str = "(unnamed)";

/// How long an asynchronous standby is remembered after it has disconnected.
const MEMORY: SignedDuration = SignedDuration::from_hours(24);
/// How long a standby that is expected to leave is remembered. A safe one becomes unreachable just before it disconnects.
const GRACE: SignedDuration = SignedDuration::from_secs(40);

/// Updates the remembered standbys from a reading of the primary.
pub(super) fn observe(standbys: &mut Vec<Standby>, reading: &Replication, now: Timestamp) {
    let mut absent = std::mem::take(standbys);
    for mut standby in connected(reading) {
        let index = absent.iter().position(|known| known.name == standby.name);
        let before = index.map(|index| absent.remove(index));
        if standby.state == StandbyState::AtRisk {
            standby.forget_at = match before.map(|before| (before.state, before.forget_at)) {
                Some((StandbyState::Safe, _)) => Some(after(now, GRACE)),
                Some((StandbyState::AtRisk, forget_at)) => forget_at,
                _ => None,
            };
        }
        standbys.push(standby);
    }

    // The reading shows the risk that an inherited status had, now with names.
    absent.retain(|standby| {
        !(reading.is_at_risk && standby.name == UNNAMED && standby.state == StandbyState::AtRisk)
    });
    standbys.extend(
        absent
            .into_iter()
            .filter_map(|standby| disconnected(standby, now)),
    );

    if standbys.len() > MAX_STANDBYS {
        truncate(standbys, now);
    }

    standbys.sort_by(|a, b| a.name.cmp(&b.name));
}

/// Cuts a list that is too long. If a standby that is cut off is at risk, the entry [`UNNAMED`] keeps that risk.
fn truncate(standbys: &mut Vec<Standby>, now: Timestamp) {
    let has_risk = standbys[MAX_STANDBYS - 1..].iter().any(is_at_risk)
        || standbys.iter().any(|standby| standby.name == UNNAMED);
    let unnamed = standbys
        .iter()
        .find(|standby| standby.name == UNNAMED)
        .cloned();

    standbys.retain(|standby| standby.name != UNNAMED);
    standbys.truncate(MAX_STANDBYS - 1);
    standbys.extend(has_risk.then(|| unnamed.unwrap_or_else(|| missing(UNNAMED.to_owned(), now))));
}

/// What remains of a standby that is not connected.
fn disconnected(standby: Standby, now: Timestamp) -> Option<Standby> {
    // Long after the grace period has ended, it is unknown whether the standby left in time: no operator was watching.
    let is_expected = standby
        .forget_at
        .as_ref()
        .is_some_and(|end| now.duration_since(end.0) < GRACE);
    match standby.state {
        StandbyState::Safe => None,
        StandbyState::AtRisk if !is_expected => Some(missing(standby.name, now)),
        _ => Some(standby),
    }
}

fn missing(name: String, now: Timestamp) -> Standby {
    Standby {
        forget_at: Some(after(now, MEMORY)),
        ..Standby::new(name, StandbyState::Missing)
    }
}

/// Removes the new primary from the standbys.
pub(super) fn remove_promoted(standbys: &mut Vec<Standby>, primary: &Replication) {
    let own_name = name_for_status(&primary.own_name);
    standbys.retain(|standby| standby.name != own_name);
}

/// Forgets the standbys whose time is over, and returns the names of those that were missing. `latest` is the last reading
/// of this process.
pub(super) fn expire(
    standbys: &mut Vec<Standby>,
    latest: Option<&Replication>,
    now: Timestamp,
) -> Vec<String> {
    let mut forgotten = Vec::new();
    standbys.retain_mut(|standby| {
        let is_missing = standby.state == StandbyState::Missing;
        if is_missing {
            // A stored status may lack the time.
            standby.forget_at.get_or_insert_with(|| after(now, MEMORY));
        }

        if standby.forget_at.as_ref().is_none_or(|end| now < end.0) {
            return true;
        }
        if is_missing {
            forgotten.push(standby.name.clone());
            return false;
        }

        let Some(latest) = latest else { return true };
        standby.forget_at = None;
        connected(latest)
            .iter()
            .any(|other| other.name == standby.name)
    });
    forgotten
}

pub(super) fn is_at_risk(standby: &Standby) -> bool {
    standby.state != StandbyState::Safe
}

/// The standbys of a reading.
fn connected(reading: &Replication) -> Vec<Standby> {
    let standbys = reading.standbys.iter().map(|standby| {
        let state = if standby.is_at_risk {
            StandbyState::AtRisk
        } else {
            StandbyState::Safe
        };
        Standby::new(name_for_status(&standby.name), state)
    });
    standbys.collect()
}

pub(super) fn name_for_status(name: &str) -> String {
    shorten(&printable(name), MAX_NAME)
}

fn after(now: Timestamp, duration: SignedDuration) -> Time {
    Time(truncate_to_seconds(
        now.checked_add(duration).unwrap_or(Timestamp::MAX),
    ))
}
