use std::collections::BTreeSet;

use proptest::{prelude::*, test_runner::TestRunner};

use super::*;
use crate::epoch::{
    mint,
    mint::{EpochSources, Minted},
    number::Epoch,
};

fn reserved(last: u64, uid: &str) -> Reservation {
    Reservation {
        last,
        uid: uid.into(),
    }
}

fn map(name: &str, entries: &[(&str, &str)]) -> ConfigMap {
    let data = entries
        .iter()
        .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
        .collect();
    ConfigMap {
        data: Some(data),
        ..empty_config_map(name)
    }
}

fn sealed(entries: &[(&str, &str)]) -> ConfigMap {
    ConfigMap {
        immutable: Some(true),
        ..map(RESERVATIONS, entries)
    }
}

/// Stored reservations are found by these names, so they must never change.
#[test]
fn config_map_names_are_stable() {
    assert_eq!(
        ["a", "web", "ledger-import"].map(overflow_name),
        [
            "fencedlock-epochs-a",
            "fencedlock-epochs-b",
            "fencedlock-epochs-3"
        ]
    );
    assert_eq!(
        (overflow_names().count(), overflow_names().last().unwrap()),
        (16, "fencedlock-epochs-f".to_owned())
    );
    assert!(is_for_reservations("fencedlock-epochs") && is_for_reservations("fencedlock-epochs-0"));
    assert!(
        !is_for_reservations("fencedlock-epochs-g") && !is_for_reservations("fencedlock-fences")
    );
}

#[test]
fn overflow_config_maps_fit_a_hundred_thousand_locks() {
    let mut used = std::collections::BTreeMap::<String, usize>::new();
    for n in 0..100_000 {
        let name = format!("a-lock-with-a-name-of-ordinary-length-{n:05}");
        *used.entry(overflow_name(&name)).or_default() +=
            name.len() + "9007199254740991 00000000-0000-0000-0000-000000000000".len();
    }
    assert!(
        used.len() == 16
            && used
                .values()
                .all(|size| *size < SizeLimits::REAL.other * 3 / 4),
        "{used:?}"
    );
}

#[test]
fn overflow_entry_overrides_a_lower_or_malformed_entry() {
    let lookup = |first: &[(&str, &str)], own: &[(&str, &str)]| {
        ReservationMaps {
            first: Some(sealed(first)),
            other: Some(map(&overflow_name("a"), own)),
        }
        .reservation("a")
    };
    assert_eq!(
        lookup(&[("a", "1000 me")], &[]),
        Ok(Some(reserved(1_000, "me")))
    );
    assert_eq!(
        lookup(&[("a", "1000 me")], &[("a", "2000 me")]),
        Ok(Some(reserved(2_000, "me")))
    );
    assert_eq!(
        lookup(&[("a", "1000 me")], &[("a", "1000 retired-boundary")]),
        Ok(Some(reserved(1_000, "retired-boundary")))
    );
    assert_eq!(
        lookup(&[("a", "5000 me")], &[("a", "2000 me")]),
        Ok(Some(reserved(5_000, "me")))
    );
    assert_eq!(
        lookup(&[("a", "lots")], &[("a", "700 restored")]),
        Ok(Some(reserved(700, "restored")))
    );
    for damaged in [
        lookup(&[("a", "lots")], &[("b", "1 b")]),
        lookup(&[("a", "1000 me")], &[("a", "lots")]),
    ] {
        let message = damaged.unwrap_err().to_string();
        assert!(
            message.contains("ConfigMap fencedlock-epochs-a, key \"a\": \"lots\""),
            "names the entry to fix: {message}"
        );
    }
}

#[test]
fn full_config_map_refuses_new_locks_but_updates_existing_ones() {
    let limits = SizeLimits {
        first: 0,
        other: 20,
    };
    let config_maps = |own: &str| ReservationMaps {
        first: Some(sealed(&[])),
        other: Some(map(own, &[("a", "1000 me"), ("b", "1000 me")])),
    };
    let ReservationWrite::Entry(raised) = config_maps(&overflow_name("a"))
        .write("a", &reserved(2_000, "me"), limits)
        .unwrap()
    else {
        panic!("the entry exists")
    };
    assert_eq!(raised.data.unwrap()["a"], "2000 me");
    let refused = config_maps(&overflow_name("c"))
        .write("c", &reserved(1_000, "me"), limits)
        .unwrap_err()
        .to_string();
    assert!(
        refused.contains(&overflow_name("c")) && refused.contains("2 names"),
        "{refused}"
    );
}

/// A simulated API server with ConfigMaps and lock statuses, each updated by compare-and-swap.
#[derive(Default)]
struct Server {
    maps: BTreeMap<String, ConfigMap>,
    version: u64,
    /// The uid, `status.epoch` and version, by lock name.
    locks: BTreeMap<&'static str, (String, Option<Epoch>, u64)>,
    issued: BTreeMap<&'static str, BTreeSet<u64>>,
    /// Injected defect: the first ConfigMap is marked as sealed, but an old operator can still change it.
    ignores_seal: bool,
}

impl Server {
    fn put(&mut self, mut new: ConfigMap, by_old: bool) -> bool {
        let name = new.metadata.name.clone().unwrap();
        let found = self.maps.get(&name);
        let is_immutable =
            found.is_some_and(|map| map.immutable == Some(true)) && !(self.ignores_seal && by_old);
        if found.and_then(|map| map.metadata.resource_version.clone())
            != new.metadata.resource_version
            || is_immutable
        {
            return false;
        }
        self.version += 1;
        new.metadata.resource_version = Some(self.version.to_string());
        self.maps.insert(name, new);
        true
    }

    fn recreate(&mut self, lock: &'static str) {
        self.version += 1;
        self.locks
            .insert(lock, (format!("uid-{}", self.version), None, self.version));
    }
}

#[derive(Clone)]
enum Goal {
    Mint,
    Reserve(Option<Reservation>, Minted),
}

/// The next API request of a reconcile.
#[derive(Clone)]
enum NextRequest {
    First(Goal),
    Other(Goal, Option<ConfigMap>),
    Write(Option<Reservation>, Minted, ReservationWrite),
    Record(Minted),
}

struct SimulatedReconcile {
    lock: &'static str,
    uid: String,
    status: Option<Epoch>,
    version: u64,
    next: NextRequest,
}

/// Small size limits, so that the first ConfigMap overflows after two locks.
const SMALL: SizeLimits = SizeLimits {
    first: 30,
    other: 60,
};

impl SimulatedReconcile {
    fn begin(server: &Server, lock: &'static str) -> Self {
        let (uid, status, version) = server.locks[lock].clone();
        Self {
            lock,
            uid,
            status,
            version,
            next: NextRequest::First(Goal::Mint),
        }
    }

    fn decide(
        &self,
        goal: Goal,
        config_maps: ReservationMaps,
        is_old: bool,
    ) -> Option<NextRequest> {
        let reservation = config_maps.reservation(self.lock).unwrap();
        match goal {
            Goal::Mint => {
                let sources = EpochSources {
                    lock_uid: &self.uid,
                    status: self.status,
                    floor: 0,
                    reservation: reservation.as_ref(),
                    remembered: None,
                    fences: &[],
                };
                let minted = mint::next(&sources).unwrap();
                Some(if minted.reserve.is_none() {
                    NextRequest::Record(minted)
                } else {
                    NextRequest::First(Goal::Reserve(reservation, minted))
                })
            }
            Goal::Reserve(read, _) if read != reservation => None,
            Goal::Reserve(read, minted) => {
                let to = minted.reserve.clone().unwrap();
                let write = if is_old {
                    let mut first = config_maps
                        .first
                        .unwrap_or_else(|| empty_config_map(RESERVATIONS));
                    first
                        .data
                        .get_or_insert_default()
                        .insert(self.lock.to_owned(), to.to_string());
                    ReservationWrite::Entry(first)
                } else {
                    config_maps.write(self.lock, &to, SMALL).ok()?
                };
                Some(NextRequest::Write(read, minted, write))
            }
        }
    }

    /// Performs one API request. Returns `None` when the reconcile is finished.
    fn step(self, server: &mut Server, is_old: bool) -> Result<Option<Self>, TestCaseError> {
        let next = match self.next.clone() {
            NextRequest::First(goal) => {
                let first = server.maps.get(RESERVATIONS).cloned();
                if !is_old && uses_overflow(first.as_ref()) {
                    Some(NextRequest::Other(goal, first))
                } else {
                    self.decide(goal, ReservationMaps { first, other: None }, is_old)
                }
            }
            NextRequest::Other(goal, first) => {
                let other = server.maps.get(&overflow_name(self.lock)).cloned();
                self.decide(goal, ReservationMaps { first, other }, is_old)
            }
            NextRequest::Write(_, minted, ReservationWrite::Entry(map)) => server
                .put(map, is_old)
                .then_some(NextRequest::Record(minted)),
            NextRequest::Write(read, minted, ReservationWrite::Seal(first)) => {
                for name in overflow_names() {
                    server.put(empty_config_map(&name), is_old);
                }
                let is_sealed = server.put(
                    ConfigMap {
                        immutable: Some(true),
                        ..first
                    },
                    is_old,
                );
                is_sealed.then_some(NextRequest::First(Goal::Reserve(read, minted)))
            }
            NextRequest::Record(minted) => {
                let (uid, status, version) = server.locks.get_mut(self.lock).unwrap();
                if (&*uid, *version) == (&self.uid, self.version) {
                    server.version += 1;
                    *status = Some(minted.epoch);
                    *version = server.version;
                    let issued = server.issued.entry(self.lock).or_default();
                    prop_assert!(
                        issued.last().is_none_or(|last| *last < minted.epoch.get()),
                        "{} again: {issued:?}",
                        minted.epoch
                    );
                    issued.insert(minted.epoch.get());
                }
                None
            }
        };
        Ok(next.map(|next| Self { next, ..self }))
    }
}

const LOCKS: [&str; 5] = ["a", "b", "c", "d", "e"];

/// Interleaves the requests of two current operators (steps 0 and 1) and an old one (2). Step 3 is a crash,
/// and 4 recreates a lock. Returns the number of ConfigMaps.
fn simulate(ignores_seal: bool, steps: &[(usize, usize)]) -> Result<usize, TestCaseError> {
    let mut server = Server {
        ignores_seal,
        ..Server::default()
    };
    for lock in LOCKS {
        server.recreate(lock);
    }
    let mut passes: [Option<SimulatedReconcile>; 3] = [None, None, None];
    for (action, index) in steps {
        match action {
            3 => passes[index % 3] = None,
            4 => server.recreate(LOCKS[*index]),
            operator => {
                let pass = passes[*operator]
                    .take()
                    .unwrap_or_else(|| SimulatedReconcile::begin(&server, LOCKS[*index]));
                passes[*operator] = pass.step(&mut server, *operator == 2)?;
            }
        }
    }
    Ok(server.maps.len())
}

fn histories() -> impl Strategy<Value = Vec<(usize, usize)>> {
    let action =
        prop_oneof![4 => 0..1usize, 4 => 1..2usize, 4 => 2..3usize, 1 => 3..4usize, 1 => 4..5usize];
    prop::collection::vec((action, 0..LOCKS.len()), 1..400)
}

proptest! {
    #[test]
    fn no_interleaving_of_old_and_new_operators_repeats_an_epoch(steps in histories()) {
        simulate(false, &steps)?;
    }
}

/// Negative control: if the first ConfigMap stayed mutable, an old operator would reissue epochs.
#[test]
fn without_the_seal_an_old_operator_repeats_an_epoch() {
    let found =
        TestRunner::deterministic().run(&histories(), |steps| simulate(true, &steps).map(drop));
    assert!(found.unwrap_err().to_string().contains("again"));
}

/// Checks that the simulation reaches the overflow ConfigMaps.
#[test]
fn a_new_name_in_a_full_namespace_gets_its_epoch() {
    let steps: Vec<_> = LOCKS
        .iter()
        .enumerate()
        .flat_map(|(lock, _)| std::iter::repeat_n((0, lock), 20))
        .collect();
    assert_eq!(simulate(false, &steps).unwrap(), 17);
}
