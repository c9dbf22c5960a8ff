//! An in-memory canary whose guard is correct or has an injected [`Flaw`]. It is the reference for how each
//! flaw of a real guard appears in a proof.

use std::collections::BTreeSet;

use fencedlock_core::api::{Contract, WritesPerEpoch};
use fencedlock_store::{
    StoreError,
    proof::{
        Profile,
        run::{Canary, RaceResult, Write, WriteResponse},
        script::{Claim, Race, Via, WriteKind},
    },
    sql_rules,
};
use futures::{FutureExt, future::BoxFuture};

/// A defect that can be injected into the in-memory guard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Flaw {
    /// Accepts every write without comparing its claim.
    AcceptsStale,
    /// Refuses every write, including the current owner's.
    RefusesEverybody,
    /// Compares epochs as text, so that `9 > 10`.
    ComparesText,
    /// Accepts a write without a valid claim.
    AcceptsMissingClaims,
    /// Parses `07` and `7.0` as 7.
    ReadsLoosely,
    /// Accepts any writer while the lock has no owner.
    AdmitsAnybodyWhenNobody,
    /// Checks the claim at the start of a transaction but not at its end.
    Races,
    /// Responds to writes with errors.
    Errors,
    /// Accepts any epoch at or above the fence.
    AcceptsEnormous,
    /// Raises the fence to any claimed epoch, which locks the owner out.
    FollowsAnyEpoch,
    /// Does not compare the holder.
    IgnoresHolder,
    /// Accepts a prefix of the holder.
    ComparesHolderPrefix,
    /// Does not compare the lock.
    IgnoresLock,
    /// Guards existing targets but not their creation.
    GuardsNoCreation,
    /// Does not guard deletions.
    GuardsNoDeletion,
    /// Trusts a connection's earlier claim for as long as it stays open.
    TrustsOpenConnections,
    /// Leaves a claim on the connection for its next user.
    LeaksClaims,
    /// Accepts a second write under `Once`, or a repeated sequence number.
    AcceptsRepeats,
    /// Refuses the second write of an epoch.
    RefusesRepeats,
    /// Accepts a write but does not store it.
    Swallows,
    /// Reports a refusal but stores the write.
    RefusesAndStores,
    /// Ignores activations and learns of a new owner only from its writes.
    KnowsOwnersByWrites,
}

/// An in-memory probe target with a simulated guard.
#[derive(Clone, Debug)]
pub struct MemoryCanary {
    profile: Profile,
    flaws: BTreeSet<Flaw>,
    fence: Option<(u64, Option<String>)>,
    /// The highest sequence number under the current epoch. `written` is the epoch of the last write.
    sequence: u64,
    written: Option<u64>,
    stored: Option<String>,
    open: Option<Claim>,
    last: Option<Claim>,
}

impl MemoryCanary {
    /// Creates a canary with the given flaws.
    pub fn new(profile: Profile, flaws: impl IntoIterator<Item = Flaw>) -> Self {
        let flaws = flaws.into_iter().collect();
        Self {
            profile,
            flaws,
            fence: None,
            sequence: 0,
            written: None,
            stored: None,
            open: None,
            last: None,
        }
    }

    /// The profile of a managed guard: text claims that name epoch and holder, set on a connection.
    pub const MANAGED: Profile = sql_rules::PROFILE;

    fn has(&self, flaw: Flaw) -> bool {
        self.flaws.contains(&flaw)
    }

    fn admits(&self, claim: &Claim, kind: WriteKind) -> bool {
        let unguarded = match kind {
            WriteKind::Upsert => self.has(Flaw::GuardsNoCreation) && self.stored.is_none(),
            WriteKind::Delete => self.has(Flaw::GuardsNoDeletion),
        };
        if self.has(Flaw::RefusesEverybody) {
            return false;
        }
        if self.has(Flaw::AcceptsStale) || unguarded {
            return true;
        }
        let Claim::Made {
            foreign,
            epoch,
            holder,
            sequence,
        } = claim
        else {
            return self.has(Flaw::AcceptsMissingClaims);
        };
        if *foreign && !self.has(Flaw::IgnoresLock) {
            return false;
        }
        let Some(presented) = self.parse_epoch(epoch) else {
            return self.has(Flaw::AcceptsMissingClaims);
        };
        match &self.fence {
            None => self.has(Flaw::AdmitsAnybodyWhenNobody) || self.learns_from_writes(),
            Some((_, None)) if self.has(Flaw::AdmitsAnybodyWhenNobody) => true,
            Some((_, None)) => false,
            Some((current, Some(owner))) => {
                self.accepts_epoch(presented, *current)
                    && (self.accepts_holder(holder, owner)
                        || self.learns_from_writes() && presented > *current)
                    && self.may_repeat(presented, *current, *sequence)
            }
        }
    }

    /// Whether the guard learns of a new owner from its first write.
    fn learns_from_writes(&self) -> bool {
        self.profile.contract == Contract::AfterAcceptance
    }

    fn parse_epoch(&self, epoch: &str) -> Option<u64> {
        if self.has(Flaw::ReadsLoosely) {
            let number: f64 = epoch.trim().parse().ok()?;
            return (number > 0.0 && number.fract() == 0.0)
                .then(|| format!("{number:.0}").parse().ok())?;
        }
        let number: u64 = epoch.parse().ok()?;
        (number > 0 && number.to_string() == epoch).then_some(number)
    }

    fn accepts_epoch(&self, presented: u64, current: u64) -> bool {
        if self.has(Flaw::ComparesText) {
            return presented.to_string() >= current.to_string();
        }
        let takes_later = self.has(Flaw::AcceptsEnormous)
            || self.has(Flaw::FollowsAnyEpoch)
            || self.learns_from_writes();
        presented == current
            || (takes_later
                && presented > current
                && (!self.learns_from_writes() || presented < current + (1 << 32)))
    }

    fn accepts_holder(&self, holder: &str, owner: &str) -> bool {
        let is_prefix = self.has(Flaw::ComparesHolderPrefix) && owner.starts_with(holder);
        !self.profile.names_holder || holder == owner || self.has(Flaw::IgnoresHolder) || is_prefix
    }

    fn may_repeat(&self, presented: u64, current: u64, sequence: u64) -> bool {
        let is_repeat = self.written == Some(presented);
        match self.profile.writes {
            _ if self.has(Flaw::RefusesRepeats) => !is_repeat,
            WritesPerEpoch::Once => !is_repeat || self.has(Flaw::AcceptsRepeats),
            WritesPerEpoch::Many => true,
            WritesPerEpoch::Sequenced => {
                sequence
                    == if presented > current {
                        1
                    } else {
                        self.sequence + 1
                    }
                    || self.has(Flaw::AcceptsRepeats)
            }
        }
    }

    fn move_to(&mut self, epoch: u64, holder: Option<&str>) {
        if self
            .fence
            .as_ref()
            .is_none_or(|(current, _)| *current < epoch)
        {
            self.fence = Some((epoch, holder.map(str::to_owned)));
            self.sequence = 0;
        }
    }

    /// Records a write's claim. A guard that learns of owners from their writes also raises its fence to the
    /// claimed epoch.
    fn learn(&mut self, claim: &Claim) {
        if let Claim::Made {
            epoch,
            holder,
            sequence,
            ..
        } = claim
        {
            let presented = self.parse_epoch(epoch).unwrap_or_default();
            let follows = self.learns_from_writes()
                || self.has(Flaw::FollowsAnyEpoch)
                || self.has(Flaw::KnowsOwnersByWrites);
            if follows {
                self.move_to(presented, Some(holder));
            }
            self.sequence = *sequence;
            self.written = Some(presented);
        }
    }

    fn apply(&mut self, kind: WriteKind, claim: &Claim, marker: &str) -> WriteResponse {
        let is_admitted = self.admits(claim, kind);
        if is_admitted || self.has(Flaw::RefusesAndStores) {
            if !self.has(Flaw::Swallows) {
                self.stored = (kind == WriteKind::Upsert).then(|| marker.to_owned());
            }
            self.learn(claim);
        }
        if is_admitted {
            WriteResponse::Accepted
        } else {
            WriteResponse::Rejected("stale".to_owned())
        }
    }

    fn try_write(&mut self, write: Write<'_>) -> WriteResponse {
        if self.has(Flaw::Errors) {
            return WriteResponse::Unclear("internal error".to_owned());
        }
        let nothing = Claim::Absent;
        let (claim, trusted) = match write.via {
            Via::Own | Via::AfterRemoval => (write.claim.clone(), false),
            Via::HeldOpen => (
                write.claim.clone(),
                self.has(Flaw::TrustsOpenConnections) && self.open.is_some(),
            ),
            Via::Reused if self.has(Flaw::LeaksClaims) => {
                (self.last.clone().unwrap_or(nothing), false)
            }
            Via::Reused => (nothing, false),
        };
        if write.via == Via::Own {
            self.last = Some(claim.clone());
        }
        if trusted {
            self.stored = Some(write.marker.to_owned());
            return WriteResponse::Accepted;
        }
        if write.via == Via::AfterRemoval {
            let mut removed = Self {
                stored: None,
                ..self.clone()
            };
            return removed.apply(write.kind, &claim, write.marker);
        }
        self.apply(write.kind, &claim, write.marker)
    }

    fn run_race(
        &mut self,
        old: &Claim,
        (epoch, holder): (u64, &'static str),
        race: Race,
        marker: &str,
    ) -> RaceResult {
        let was_admitted = self.admits(old, WriteKind::Upsert);
        let activate = |canary: &mut Self| {
            if canary.learns_from_writes() {
                let claim = Claim::Made {
                    foreign: false,
                    epoch: epoch.to_string(),
                    holder: holder.to_owned(),
                    sequence: 1,
                };
                drop(canary.apply(WriteKind::Upsert, &claim, "next"));
            } else if !canary.has(Flaw::KnowsOwnersByWrites) {
                canary.move_to(epoch, Some(holder));
            }
        };
        if race == Race::HasWritten && was_admitted && !self.has(Flaw::Races) {
            // The activation waits for the open write.
            let answer = self.apply(WriteKind::Upsert, old, marker);
            let landed = self.stored.as_deref() == Some(marker);
            activate(self);
            return RaceResult {
                landed_by_activation: landed,
                landed,
                answer,
            };
        }
        activate(self);
        let answer = if self.has(Flaw::Races) && was_admitted {
            self.stored = Some(marker.to_owned());
            WriteResponse::Accepted
        } else {
            self.apply(WriteKind::Upsert, old, marker)
        };
        RaceResult {
            landed_by_activation: false,
            landed: self.stored.as_deref() == Some(marker),
            answer,
        }
    }
}

impl Canary for MemoryCanary {
    fn reset(&mut self) -> BoxFuture<'_, Result<(), StoreError>> {
        *self = Self::new(self.profile, self.flaws.clone());
        futures::future::ready(Ok(())).boxed()
    }

    fn activate(
        &mut self,
        epoch: u64,
        holder: Option<&'static str>,
    ) -> BoxFuture<'_, Result<(), StoreError>> {
        if !self.learns_from_writes() && !self.has(Flaw::KnowsOwnersByWrites) {
            self.move_to(epoch, holder);
        }
        futures::future::ready(Ok(())).boxed()
    }

    fn open<'a>(
        &'a mut self,
        claim: &'a Claim,
        marker: &'a str,
    ) -> BoxFuture<'a, Result<(), StoreError>> {
        self.open = Some(claim.clone());
        drop(self.apply(WriteKind::Upsert, claim, marker));
        futures::future::ready(Ok(())).boxed()
    }

    fn write<'a>(
        &'a mut self,
        write: Write<'a>,
    ) -> BoxFuture<'a, Result<WriteResponse, StoreError>> {
        futures::future::ready(Ok(self.try_write(write))).boxed()
    }

    fn stored(&mut self) -> BoxFuture<'_, Result<Option<String>, StoreError>> {
        futures::future::ready(Ok(self.stored.clone())).boxed()
    }

    fn race<'a>(
        &'a mut self,
        old: &'a Claim,
        next: (u64, &'static str),
        race: Race,
        marker: &'a str,
    ) -> BoxFuture<'a, Result<RaceResult, StoreError>> {
        futures::future::ready(Ok(self.run_race(old, next, race, marker))).boxed()
    }
}
