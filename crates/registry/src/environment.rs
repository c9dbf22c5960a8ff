//! Prepares a worker's identity and command for every type of boundary (`fencedlock run`, `drill --real`).

use std::ffi::OsString;

use fencedlock_client::{
    lease::{hold::Lock, redis::Password, view::BoundaryEntry},
    random::{RandomError, random_bytes},
};
use fencedlock_core::{
    api::{
        BoundaryType,
        kinds::{ObserveBehaviour, needs_password_hash},
    },
    epoch::{Epoch, Holder, claim::claim},
};
use fencedlock_store::worker_command::{ClaimDelivery, WorkerCommand, WorkerGrant};
use parking_lot::Mutex;

use super::stores::STORES;

/// The credentials of one worker process, and the types of its lock's boundaries.
pub struct WorkerEnvironment {
    password: Password,
    /// The type of each boundary that this version knows, and whether it may enforce.
    boundaries: Vec<(BoundaryType, bool)>,
    delivery: ClaimDelivery,
    /// One folder per grant, so that a former owner's process never reads a later claim.
    option_files: Mutex<Vec<tempfile::TempDir>>,
}

impl WorkerEnvironment {
    /// Generates the credentials of a worker. Fails if the random number generator does.
    pub fn new(entries: &[BoundaryEntry], delivery: ClaimDelivery) -> Result<Self, RandomError> {
        let password = Password::new(random_bytes()?);
        Ok(Self {
            password,
            boundaries: boundaries(entries),
            delivery,
            option_files: Mutex::default(),
        })
    }

    /// Takes account of boundaries that changed while the worker waited for the lock.
    pub fn refresh(&mut self, entries: &[BoundaryEntry]) {
        self.boundaries = boundaries(entries);
    }

    /// A unique holder identity that starts with `name`. It always includes the password's hash, because a
    /// boundary that needs it may be added later.
    pub fn identity(&self, name: &str) -> String {
        self.password.identity(name)
    }

    /// The identity that the user chose, with the password's hash only if a boundary already needs it.
    pub fn explicit_identity(&self, identity: &str) -> String {
        let needs_password = self
            .boundaries
            .iter()
            .any(|&(type_, enforces)| enforces && needs_password_hash(type_));
        if needs_password {
            self.identity(identity)
        } else {
            identity.to_owned()
        }
    }

    /// Adds the claim and credentials of a grant to a command line.
    pub fn command(
        &self,
        arguments: &[OsString],
        lock: &Lock,
        holder: &Holder,
        epoch: Epoch,
    ) -> WorkerCommand {
        let claim = claim(&lock.namespace, &lock.name, epoch, holder);
        let mut command = WorkerCommand {
            arguments: arguments.to_vec(),
            ..WorkerCommand::default()
        };

        for (&type_, store) in &STORES.by_type {
            let grant = WorkerGrant {
                lock,
                epoch,
                claim: &claim,
                delivery: self.delivery,
                password: &self.password,
                has_boundary: self.boundaries.iter().any(|(found, _)| *found == type_),
                is_enforced: self.boundaries.contains(&(type_, true)),
            };
            store.prepare_worker(&mut command, &grant);
        }

        self.option_files.lock().append(&mut command.folders);
        command.set("FENCEDLOCK_EPOCH", epoch.to_string());
        command.set("FENCEDLOCK_HOLDER", holder.as_str());
        command.set("FENCEDLOCK_CLAIM", claim);
        command
    }
}

/// Warnings about a command line that do not depend on the lock, and so can precede the wait for it.
pub fn startup_warnings(arguments: &[OsString], delivery: ClaimDelivery) -> Vec<String> {
    STORES
        .by_type
        .values()
        .flat_map(|store| store.worker_warnings(arguments, delivery))
        .collect()
}

/// Whether a guard in mode Observe has not reached `epoch` yet. No grant waits for it, so it would count the
/// owner's first writes as stale.
pub fn has_lagging_observer(entries: &[BoundaryEntry], epoch: Epoch) -> bool {
    entries.iter().any(|entry| {
        entry
            .known_type()
            .is_some_and(|type_| type_.kind().observation == ObserveBehaviour::CountsWrites)
            && entry.observes()
            && entry.fence < Some(epoch)
    })
}

fn boundaries(entries: &[BoundaryEntry]) -> Vec<(BoundaryType, bool)> {
    entries
        .iter()
        .filter_map(|entry| Some((entry.known_type()?, entry.may_enforce())))
        .collect()
}
