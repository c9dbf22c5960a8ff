//! Storage layout of a namespace's epoch reservations: one ConfigMap, plus sixteen overflow ConfigMaps once
//! it is full. Pure: the operator does the I/O.
//!
//! The first ConfigMap is sealed (made immutable) before any reservation is written to the others. An older
//! operator version knows only the first one. It continues within the blocks recorded there and cannot
//! reserve more, so it never repeats an epoch that is reserved elsewhere.

use std::collections::BTreeMap;

use k8s_openapi::{api::core::v1::ConfigMap, apimachinery::pkg::apis::meta::v1::ObjectMeta};
use sha2::{Digest, Sha256};

use super::mint::{RESERVATIONS, Reservation, ReservationError};

/// The number of overflow ConfigMaps. Locks are assigned to them by a hash of their name, so this must never
/// change.
const OVERFLOW_MAPS: u8 = 16;

fn numbered_name(number: u8) -> String {
    format!("{RESERVATIONS}-{number:x}")
}

/// The names of the overflow ConfigMaps.
pub fn overflow_names() -> impl Iterator<Item = String> {
    (0..OVERFLOW_MAPS).map(numbered_name)
}

/// The name of a lock's overflow ConfigMap.
pub fn overflow_name(lock: &str) -> String {
    let number = Sha256::digest(lock)
        .first()
        .map_or(0, |byte| byte % OVERFLOW_MAPS);
    numbered_name(number)
}

/// Whether reservations are kept in the ConfigMap of this name.
pub fn is_for_reservations(name: &str) -> bool {
    name == RESERVATIONS || overflow_names().any(|other| other == name)
}

/// An empty ConfigMap.
pub fn empty_config_map(name: &str) -> ConfigMap {
    ConfigMap {
        metadata: ObjectMeta {
            name: Some(name.to_owned()),
            ..Default::default()
        },
        ..Default::default()
    }
}

/// Size limits for the keys and values of a ConfigMap, in bytes. The API server accepts 1 MiB of values, and
/// etcd 1.5 MiB per object.
#[derive(Clone, Copy, Debug)]
pub struct SizeLimits {
    /// The limit of the first ConfigMap. It is lower because minting reads this one for every epoch.
    pub first: usize,
    /// The limit of each overflow ConfigMap.
    pub other: usize,
}

impl SizeLimits {
    /// The production limits.
    pub const REAL: Self = Self {
        first: 512 << 10,
        other: 1 << 20,
    };
}

/// The total size of a ConfigMap's keys and values, in bytes.
pub fn size(map: &ConfigMap) -> usize {
    map.data
        .iter()
        .flatten()
        .map(|(name, value)| name.len() + value.len())
        .sum()
}

/// The ConfigMaps that may hold one lock's reservation.
#[derive(Clone, Debug, Default)]
pub struct ReservationMaps {
    /// The first ConfigMap.
    pub first: Option<ConfigMap>,
    /// The lock's overflow ConfigMap. Read only if [`uses_overflow`] returns true.
    pub other: Option<ConfigMap>,
}

/// The next write needed to store a reservation.
#[derive(Clone, Debug)]
pub enum ReservationWrite {
    /// Writing this ConfigMap stores the reservation.
    Entry(ConfigMap),
    /// The first ConfigMap must be sealed: create the overflow ConfigMaps, write this one, then read
    /// everything again.
    Seal(ConfigMap),
}

/// Whether reservations may be in the overflow ConfigMaps, because the first one is sealed or missing.
pub fn uses_overflow(first: Option<&ConfigMap>) -> bool {
    first.is_none_or(|first| first.immutable == Some(true))
}

impl ReservationMaps {
    /// The name of the ConfigMap in which the lock's reservation is written.
    pub fn place(&self, lock: &str) -> String {
        if self.other.is_some()
            || self
                .first
                .as_ref()
                .is_some_and(|first| uses_overflow(Some(first)))
        {
            overflow_name(lock)
        } else {
            RESERVATIONS.to_owned()
        }
    }

    /// Returns the lock's reservation. An overflow entry was written later, so it takes precedence unless it
    /// is lower.
    ///
    /// # Errors
    /// When the entry is malformed.
    pub fn reservation(&self, lock: &str) -> Result<Option<Reservation>, ReservationError> {
        let in_first = self.entry_in(self.first.as_ref(), lock);
        let in_other = self.entry_in(self.other.as_ref(), lock)?;

        match (in_first, in_other) {
            // The first ConfigMap was restored from a copy with a higher reservation.
            (Ok(Some(first)), Some(other)) if first.last > other.last => Ok(Some(first)),
            (_, Some(other)) => Ok(Some(other)),
            (first, None) => first,
        }
    }

    /// Parses the lock's entry in one of the two ConfigMaps. `Ok(None)` if there is no entry.
    fn entry_in(
        &self,
        map: Option<&ConfigMap>,
        lock: &str,
    ) -> Result<Option<Reservation>, ReservationError> {
        let text = map
            .and_then(|map| map.data.as_ref())
            .and_then(|data| data.get(lock));

        text.map(|text| Reservation::parse(text))
            .transpose()
            .map_err(|error| {
                // Name the mutable ConfigMap, where a corrected entry takes precedence.
                ReservationError::Malformed(format!(
                    "ConfigMap {}, key {lock:?}: {error}",
                    self.place(lock)
                ))
            })
    }

    /// Returns the next write needed to set the lock's reservation to `to`.
    ///
    /// # Errors
    /// When there is no room for a new lock name. Existing entries can always be updated.
    pub fn write(
        self,
        lock: &str,
        to: &Reservation,
        limits: SizeLimits,
    ) -> Result<ReservationWrite, ReservationError> {
        let place = self.place(lock);
        let (mut map, limit) = match self {
            Self {
                first: None,
                other: Some(_),
            } => {
                return Ok(ReservationWrite::Seal(empty_config_map(RESERVATIONS)));
            }
            Self {
                first: Some(first),
                other,
            } if uses_overflow(Some(&first)) => (
                other.unwrap_or_else(|| empty_config_map(&place)),
                limits.other,
            ),
            Self { first, .. } => (
                first.unwrap_or_else(|| empty_config_map(&place)),
                limits.first,
            ),
        };

        if put(&mut map, lock, to, limit) {
            return Ok(ReservationWrite::Entry(map));
        }
        if place == RESERVATIONS {
            return Ok(ReservationWrite::Seal(map));
        }

        let names = map.data.map_or(0, |data| data.len());
        Err(ReservationError::Refused(format!(
            "ConfigMap {place} has {names} names and is full"
        )))
    }
}

/// Inserts or updates a reservation. Returns false if the entry is new and would exceed `limit`.
pub fn put(map: &mut ConfigMap, lock: &str, to: &Reservation, limit: usize) -> bool {
    let value = to.to_string();
    let is_new = !map
        .data
        .as_ref()
        .is_some_and(|data| data.contains_key(lock));
    let has_room = !is_new || size(map) + lock.len() + value.len() <= limit;

    if has_room {
        map.data
            .get_or_insert_with(BTreeMap::new)
            .insert(lock.to_owned(), value);
    }

    has_room
}

#[cfg(test)]
mod tests;
