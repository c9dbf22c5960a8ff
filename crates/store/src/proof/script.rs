//! The steps of a proof and the expected response to each, as pure data. [`script`] builds them from a
//! [`Profile`], and [`super::run`] executes them on a canary.
//!
//! A canary starts without a fence and has no other users, so the script chooses its epochs: they begin at 8
//! and cross the digit boundaries.

use std::fmt;

use fencedlock_core::{
    api::{Contract, WritesPerEpoch},
    epoch::Epoch,
};

use super::probe::{ClaimForm, GuardScope, Probe, ProbeRequirement, Profile, requirement};

/// The claim sent with a probe's write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Claim {
    /// No claim.
    Absent,
    /// An owner's claim, which may be stale, forged or malformed.
    Made {
        /// Whether the claim names a lock other than the canary's.
        foreign: bool,
        /// The epoch as text, so that it can be malformed.
        epoch: String,
        /// The holder.
        holder: String,
        /// The sequence number, for `Sequenced`.
        sequence: u64,
    },
}

/// The connection or transaction that a write uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Via {
    /// A transaction or request of its own.
    Own,
    /// A connection that was opened, and wrote, under this claim before: see [`Step::Open`].
    HeldOpen,
    /// The connection of the last [`Via::Own`] write, without setting a new claim.
    Reused,
    /// A transaction that first deletes the target, and is rolled back once the response is known.
    AfterRemoval,
}

/// The operation of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteKind {
    /// Creates or updates the target.
    Upsert,
    /// Deletes the target.
    Delete,
}

/// The expected response to a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expect {
    /// The write is accepted and can be read back.
    Accepted,
    /// The write is refused in the declared way, and the data is unchanged.
    Rejected,
}

/// The progress of a racing writer when the activation begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Race {
    /// The writer has written but not committed.
    HasWritten,
    /// The writer has begun its transaction, and writes after the activation.
    HasBegun,
}

/// One step of a proof script.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Raises the fence to an epoch and holder. `None` admits no writer.
    Activate(u64, Option<&'static str>),
    /// Opens a connection, writes under this claim and keeps the connection open.
    Open(Claim),
    /// Attempts a write and checks the response.
    Write {
        /// The probe that the write belongs to.
        probe: Probe,
        /// The operation.
        kind: WriteKind,
        /// The claim sent with the write.
        claim: Claim,
        /// The connection or transaction to use.
        via: Via,
        /// The expected response.
        expect: Expect,
    },
    /// Activates the next owner while a former owner's write is in flight.
    Race {
        /// The former owner's claim.
        old: Claim,
        /// The next owner.
        next: (u64, &'static str),
        /// The former owner's progress when the activation begins.
        race: Race,
    },
}

/// Builds the steps for exactly those probes that [`requirement`] requires to run for the profile.
pub fn script(profile: &Profile) -> Vec<Step> {
    let mut builder = ScriptBuilder {
        profile,
        steps: Vec::new(),
        sequence: 0,
        has_written: false,
        epoch: 0,
        holder: "",
    };

    builder.before_first_owner();
    builder.takeover();
    builder.digits();
    builder.malformed_claims();
    builder.recreated();
    builder.races();
    builder.revoked();

    builder.steps
}

/// Collects the steps, and tracks the owner that the canary has after them.
struct ScriptBuilder<'a> {
    profile: &'a Profile,
    steps: Vec<Step>,
    sequence: u64,
    /// Whether the current epoch's single write under `Once` has been made.
    has_written: bool,
    epoch: u64,
    holder: &'static str,
}

impl ScriptBuilder<'_> {
    fn is_required(&self, probe: Probe) -> bool {
        matches!(
            requirement(probe, self.profile),
            ProbeRequirement::MustPass | ProbeRequirement::PassOrLimit(_)
        )
    }

    /// Switches to a new owner that has not written yet.
    fn set_owner(&mut self, epoch: u64, holder: &'static str) {
        self.epoch = epoch;
        self.holder = holder;
        self.has_written = false;
        self.sequence = 0;
    }

    fn activate(&mut self, epoch: u64, holder: &'static str) {
        self.set_owner(epoch, holder);
        self.steps.push(Step::Activate(epoch, Some(holder)));
        // A receiver without activation learns of the new owner from its first write.
        if self.profile.contract == Contract::AfterAcceptance {
            self.owner_write(Probe::NextAccepted);
        }
    }

    fn write(&mut self, probe: Probe, kind: WriteKind, claim: Claim, via: Via, expect: Expect) {
        if self.is_required(probe) {
            self.steps.push(Step::Write {
                probe,
                kind,
                claim,
                via,
                expect,
            });
        }
    }

    fn refused_write(&mut self, probe: Probe, claim: Claim) {
        self.write(probe, WriteKind::Upsert, claim, Via::Own, Expect::Rejected);
    }

    fn claim(&self, epoch: impl fmt::Display, holder: &str) -> Claim {
        Claim::Made {
            foreign: false,
            epoch: format!("{epoch}"),
            holder: holder.to_owned(),
            sequence: self.sequence + 1,
        }
    }

    /// Adds a write by the current owner, which must be accepted.
    fn owner_write(&mut self, probe: Probe) {
        self.owner_operation(probe, WriteKind::Upsert);
    }

    /// Like [`Self::owner_write`], for any operation. Under `Once`, it first activates a new epoch if necessary.
    fn owner_operation(&mut self, probe: Probe, kind: WriteKind) {
        if !self.is_required(probe) {
            return;
        }

        if self.profile.writes == WritesPerEpoch::Once && self.has_written {
            let holder = self.holder;
            self.epoch += 1;
            self.has_written = false;
            self.steps.push(Step::Activate(self.epoch, Some(holder)));
        }

        let claim = self.claim(self.epoch, self.holder);
        self.write(probe, kind, claim, Via::Own, Expect::Accepted);
        self.has_written = true;
        self.sequence += 1;
    }

    /// Adds writes that must be refused before the canary has had an owner.
    fn before_first_owner(&mut self) {
        if self.profile.contract == Contract::AfterActivation {
            self.refused_write(Probe::NobodyRefused, self.claim(0, ""));
            self.refused_write(Probe::NobodyRefused, self.claim(1, "probe-a"));
        }

        if self.profile.claim == ClaimForm::Number {
            // A target that was never written may hold a placeholder epoch.
            for none in ["0", "-1"] {
                self.refused_write(Probe::MissingClaimRefused, self.claim(none, "probe-a"));
            }
            self.refused_write(Probe::MissingClaimRefused, Claim::Absent);
        }
    }

    /// Tests a change of owner: the new owner's writes are accepted, and the former owner's are refused.
    fn takeover(&mut self) {
        self.activate(8, "probe-a");
        self.owner_write(Probe::CurrentAccepted);

        let old = self.claim(self.epoch, "probe-a");
        if self.is_required(Probe::HeldOpenRefused) && self.profile.writes != WritesPerEpoch::Once {
            self.steps.push(Step::Open(old.clone()));
            self.sequence += 1;
        }

        let old_again = self.claim(self.epoch, "probe-a");
        let next = self.epoch + 1;
        self.activate(next, "probe-b");
        self.refused_write(Probe::UntouchedRefused, old.clone());
        self.owner_write(Probe::NextAccepted);
        self.refused_write(Probe::StaleRefused, old.clone());
        if self.profile.judges != GuardScope::ItsStatement {
            self.write(
                Probe::StaleRefused,
                WriteKind::Delete,
                old,
                Via::Own,
                Expect::Rejected,
            );
        }

        if self.is_required(Probe::HeldOpenRefused) {
            let via = if self.profile.writes == WritesPerEpoch::Once {
                Via::Own
            } else {
                Via::HeldOpen
            };
            self.write(
                Probe::HeldOpenRefused,
                WriteKind::Upsert,
                old_again,
                via,
                Expect::Rejected,
            );
        }

        self.repeat();
        if self.is_required(Probe::CleanConnection) {
            self.owner_write(Probe::CleanConnection);
            self.write(
                Probe::CleanConnection,
                WriteKind::Upsert,
                Claim::Absent,
                Via::Reused,
                Expect::Rejected,
            );
        }
    }

    /// Tests another write under the current epoch.
    fn repeat(&mut self) {
        let probe = Probe::RepeatFollowsContract;
        match self.profile.writes {
            WritesPerEpoch::Many => self.owner_write(probe),
            WritesPerEpoch::Once => self.refused_write(probe, self.claim(self.epoch, self.holder)),
            WritesPerEpoch::Sequenced => {
                self.sequence -= 1;
                self.refused_write(probe, self.claim(self.epoch, self.holder));
                self.sequence += 2;
                self.refused_write(probe, self.claim(self.epoch, self.holder));
                self.sequence -= 1;
                self.owner_write(probe);
            }
        }
    }

    /// Tests 9 → 10 and 99 → 100, where text order differs from numeric order. Both terms have the same
    /// holder, so only the epoch distinguishes them.
    fn digits(&mut self) {
        for low in [9, 99] {
            if low > self.epoch {
                self.activate(low, self.holder);
                self.owner_write(Probe::DigitBoundaryOrdered);
            }

            let old = self.claim(low, self.holder);
            let next = (low + 1).max(self.epoch + 1);
            self.activate(next, self.holder);
            self.owner_write(Probe::DigitBoundaryOrdered);
            self.refused_write(Probe::DigitBoundaryOrdered, old);
        }

        self.refused_write(Probe::AncientRefused, self.claim(8, "probe-a"));
    }

    /// Tests claims that are missing, malformed, of another holder or lock, or far above the fence.
    fn malformed_claims(&mut self) {
        let current = self.epoch;
        let holder = self.holder;
        self.refused_write(Probe::MissingClaimRefused, Claim::Absent);

        let numbers = ["0", "-1"].map(str::to_owned);
        let texts = [
            String::new(),
            "x".into(),
            format!("0{current}"),
            format!("+{current}"),
            format!("{current}.0"),
            "1e2".into(),
            format!(" {current}"),
        ];
        let beyond = "9007199254740993".to_owned();
        let malformed: Vec<_> = match self.profile.claim {
            ClaimForm::Text => numbers
                .into_iter()
                .chain(texts)
                .chain([beyond.clone()])
                .collect(),
            ClaimForm::Number => numbers.to_vec(),
            ClaimForm::Identity => Vec::new(),
        };
        for epoch in malformed {
            self.refused_write(Probe::MissingClaimRefused, self.claim(epoch, holder));
        }

        self.refused_write(Probe::ForeignClaimRefused, self.claim(current, "probe-z"));
        self.refused_write(Probe::ForeignClaimRefused, self.claim(current, ""));
        self.refused_write(Probe::ForeignClaimRefused, self.claim(current, "probe-"));
        if self.profile.claim == ClaimForm::Text {
            let foreign = Claim::Made {
                foreign: true,
                epoch: current.to_string(),
                holder: holder.to_owned(),
                sequence: self.sequence + 1,
            };
            self.refused_write(Probe::ForeignClaimRefused, foreign);
        }

        self.refused_write(Probe::EnormousRefused, self.claim(Epoch::MAX_VALUE, holder));
        if self.profile.claim == ClaimForm::Number {
            self.refused_write(Probe::EnormousRefused, self.claim(beyond, holder));
        }
        self.owner_write(Probe::EnormousRefused);
    }

    /// Tests that deleting the target does not let a former owner write it again.
    fn recreated(&mut self) {
        if !self.is_required(Probe::RecreatedRefused) {
            return;
        }

        let old = self.claim(9, "probe-b");
        if self.profile.judges == GuardScope::ItsStatement {
            self.write(
                Probe::RecreatedRefused,
                WriteKind::Upsert,
                old,
                Via::AfterRemoval,
                Expect::Rejected,
            );
            return;
        }

        self.owner_operation(Probe::RecreatedRefused, WriteKind::Delete);
        self.refused_write(Probe::RecreatedRefused, old);
        self.owner_write(Probe::RecreatedRefused);
    }

    /// Tests a former owner's write that is in flight during a takeover.
    fn races(&mut self) {
        if !self.is_required(Probe::RaceRefused) {
            return;
        }
        for race in [Race::HasWritten, Race::HasBegun] {
            // The former owner's epoch is unused, so only the takeover can cause the refusal.
            self.set_owner(self.epoch + 1, "probe-e");
            self.steps.push(Step::Activate(self.epoch, Some("probe-e")));
            let old = self.claim(self.epoch, "probe-e");

            self.set_owner(self.epoch + 1, "probe-f");
            self.steps.push(Step::Race {
                old: old.clone(),
                next: (self.epoch, "probe-f"),
                race,
            });
            if self.profile.contract == Contract::AfterAcceptance {
                // The next owner's first write serves as the activation.
                self.has_written = true;
                self.sequence = 1;
            }

            self.refused_write(Probe::RaceRefused, old);
            self.owner_write(Probe::RaceRefused);
        }
    }

    /// Tests a fence without a holder: it must refuse the last owner, and even a claim with an empty holder.
    fn revoked(&mut self) {
        let last = self.claim(self.epoch, self.holder);
        let nobody = self.epoch + 1;
        self.steps.push(Step::Activate(nobody, None));

        self.refused_write(Probe::NobodyRefused, last);
        self.refused_write(Probe::NobodyRefused, self.claim(nobody, ""));
        self.refused_write(Probe::NobodyRefused, self.claim(nobody, "probe-f"));
        if self.profile.claim != ClaimForm::Identity {
            self.refused_write(Probe::NobodyRefused, Claim::Absent);
        }
    }
}
