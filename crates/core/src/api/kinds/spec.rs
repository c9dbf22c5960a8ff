//! What one boundary declares, whatever its type.

use super::{
    postgres::can_guard_ledger,
    registration::section,
    section::{ExclusiveTarget, Protected, Section},
    traits::{BoundaryTraits, ObserveBehaviour},
};
use crate::api::{
    boundary_status::Contract,
    connection::DeclaredConnection,
    external::{ExternalBoundary, Ledger, ReceiverCheck},
    guard_mode::GuardMode,
    kubernetes::{ClaimKind, KubernetesBoundary, Reacquire},
    postgres::{SecretKeyRef, SqlTables},
    service_account::{InFlight, ServiceAccountBoundary},
    write_boundary::{BoundaryType, WriteBoundarySpec},
};

/// Whether this version has a backend for the boundary.
pub fn is_built_in(spec: &WriteBoundarySpec) -> bool {
    spec.type_.kind().can_refuse && section(spec, spec.type_).is_some()
}

/// The settings shared by guards that identify owners by their pods.
#[derive(Clone, Copy, Debug)]
pub struct PodIdentity<'a> {
    /// The containers that take part in the election.
    pub containers: &'a [String],
    /// When the same pod may own the lock again.
    pub reacquire: Reacquire,
}

impl WriteBoundarySpec {
    /// Whether a new grant must be activated here before it may be used. True for every boundary that can
    /// refuse writes, except conditional updates under `AfterAcceptance`.
    pub fn needs_activation(&self, contract: Contract) -> bool {
        self.type_.kind().can_refuse
            && (!self.is_conditional() || contract == Contract::AfterActivation)
    }

    /// Whether the guard is the application's own statement, which learns of a new owner by its first write.
    pub fn is_conditional(&self) -> bool {
        self.sql_tables().is_some_and(|sql| sql.is_conditional)
    }

    /// Whether the guard is in mode Observe, the default for guards that the operator installs.
    pub fn observes(&self) -> bool {
        self.guard_mode() == Some(GuardMode::Observe)
    }

    /// The tables of a boundary in a SQL database.
    pub fn sql_tables(&self) -> Option<SqlTables<'_>> {
        sections(self).find_map(|section| match section.protected() {
            Protected::Tables(settings) => Some(settings),
            _ => None,
        })
    }

    /// Whether this is a SQL boundary without tables, which the schema allows only with `transactions`. Its guard
    /// has no trigger.
    pub fn only_checks_transactions(&self) -> bool {
        self.sql_tables().is_some_and(|sql| !sql.has_tables())
    }

    /// The settings of a boundary that guards objects in the API server.
    pub fn object_settings(&self) -> Option<&KubernetesBoundary> {
        sections(self).find_map(|section| match section.protected() {
            Protected::Objects(settings) => Some(settings),
            _ => None,
        })
    }

    /// The settings of a boundary that fences every API write of an account.
    pub fn account_settings(&self) -> Option<&ServiceAccountBoundary> {
        sections(self).find_map(|section| match section.protected() {
            Protected::Account(settings) => Some(settings),
            _ => None,
        })
    }

    /// The settings of a boundary whose receiver cannot refuse a former owner.
    pub fn receiver_settings(&self) -> Option<&ExternalBoundary> {
        sections(self).find_map(|section| match section.protected() {
            Protected::Receiver(settings) => Some(settings),
            _ => None,
        })
    }

    /// `mode`, or Observe if it is unset. The CRD cannot declare that default, because it would also apply to
    /// the boundaries that must have no mode.
    pub fn mode_or_default(&self) -> GuardMode {
        self.mode.unwrap_or(GuardMode::Observe)
    }

    /// The mode of the guard. `None` if the operator installs no guard for this boundary.
    pub fn guard_mode(&self) -> Option<GuardMode> {
        (self.type_.kind().can_refuse && !self.is_conditional()).then(|| self.mode_or_default())
    }

    /// Whether the guard identifies owners by their pods.
    pub fn identifies_pods(&self) -> bool {
        self.pod_identity().is_some()
    }

    /// The settings of a guard that identifies owners by their pods.
    pub fn pod_identity(&self) -> Option<PodIdentity<'_>> {
        if let Some(account) = self.account_settings() {
            return Some(PodIdentity {
                containers: &account.containers,
                reacquire: account.reacquire,
            });
        }

        let objects = self
            .object_settings()
            .filter(|objects| objects.claim == ClaimKind::PodIdentity)?;
        Some(PodIdentity {
            containers: &objects.containers,
            reacquire: objects.reacquire,
        })
    }

    /// The tables, named objects or key patterns that no other lock may guard. Shared tables are not among them.
    pub fn targets(&self) -> Vec<ExclusiveTarget<'_>> {
        own_section(self).map_or_else(Vec::new, |section| section.targets(self))
    }

    /// The user-chosen names of the targets, as pairs of description and name.
    pub fn names(&self) -> Vec<(&'static str, &str)> {
        own_section(self).map_or_else(Vec::new, Section::names)
    }

    /// The types whose section is set. In a valid spec that is exactly `spec.type`.
    pub fn declared_types(&self) -> impl Iterator<Item = BoundaryType> {
        BoundaryType::ALL
            .into_iter()
            .filter(move |type_| section(self, *type_).is_some())
    }

    /// Whether a section is set whose type has a capability. Unlike `spec.type`, a section has the data that the
    /// capability needs, which matters only for an invalid spec.
    pub fn declares(&self, capability: impl Fn(&BoundaryTraits) -> bool) -> bool {
        self.declared_types().any(|type_| capability(&type_.kind()))
    }

    /// Whether the guard shows in this way what mode Enforce would refuse, when it is in mode Observe.
    pub fn observes_by(&self, observation: ObserveBehaviour) -> bool {
        self.declares(|kind| kind.observation == observation)
    }

    /// The connection to the boundary's store or ledger. `None` if its store is the API server.
    pub fn declared_connection(&self) -> Option<DeclaredConnection> {
        if let Some(settings) = &self.connection {
            return Some(DeclaredConnection::Settings(Box::new(settings.clone())));
        }

        let (url, field) = sql_section(self)
            .into_iter()
            .chain(sections(self))
            .find_map(Section::url)?;
        let key = url.secret_key_ref.clone();
        Some(DeclaredConnection::Url { key, field })
    }

    /// Equal for boundaries in one namespace that certainly connect to the same store.
    pub fn store_id(&self) -> String {
        self.declared_connection()
            .map_or_else(String::new, |connection| connection.store_id())
    }

    /// The Secret and key with the store's URL. `None` with `spec.connection`, whose Secrets others maintain, and for
    /// a ledger, whose URL does not lead to the receiver.
    pub fn url_key(&self) -> Option<SecretKeyRef> {
        match self.declared_connection()? {
            DeclaredConnection::Url { key, .. } if self.ledger().is_none() => Some(key),
            _ => None,
        }
    }

    /// The declared targets, as `status.coverage.guarded` lists them.
    pub fn guarded_entries(&self) -> Vec<String> {
        let others = sections(self).filter(|section| !has_tables(*section));
        sql_section(self)
            .into_iter()
            .chain(others)
            .flat_map(Section::guarded_entries)
            .collect()
    }

    /// The declared exemptions, as `status.coverage.exempt` lists them.
    pub fn exempt_entries(&self) -> Vec<String> {
        sections(self).flat_map(Section::exempt_entries).collect()
    }

    /// The name of the ServiceAccount whose writes the boundary fences.
    pub fn fenced_account(&self) -> Option<&str> {
        self.account_settings().map(|account| account.name.as_str())
    }

    /// Whether an activation waits for the requests of former owners that are still in flight.
    pub fn drains(&self) -> bool {
        let account = self.account_settings();
        !self.observes() && account.is_some_and(|account| account.in_flight != InFlight::Ignore)
    }

    /// The description of a receiver that cannot refuse a former owner.
    pub fn receiver(&self) -> Option<&str> {
        self.receiver_settings()
            .map(|external| external.receiver.as_str())
    }

    /// What the receiver is declared to compare in order to refuse a former owner.
    pub fn refuses_by(&self) -> Option<ReceiverCheck> {
        self.receiver_settings()?.refuses_by
    }

    /// The ledger of the operations that are sent to the receiver.
    pub fn ledger(&self) -> Option<&Ledger> {
        self.receiver_settings()?.ledger.as_ref()
    }

    /// Whether the operator installs a guard for this boundary on a table with the name of the ledger's.
    pub fn guards_ledger(&self, ledger: &Ledger) -> bool {
        can_guard_ledger(self)
            && !self.is_conditional()
            && self
                .sql_tables()
                .is_some_and(|sql| sql.includes(&ledger.schema, &ledger.table))
    }
}

/// The sections that are set. Only an invalid spec has more than one.
fn sections(spec: &WriteBoundarySpec) -> impl Iterator<Item = &dyn Section> {
    BoundaryType::ALL
        .into_iter()
        .filter_map(move |type_| section(spec, type_))
}

/// The section that [`WriteBoundarySpec::sql_tables`] describes.
fn sql_section(spec: &WriteBoundarySpec) -> Option<&dyn Section> {
    sections(spec).find(|section| has_tables(*section))
}

fn has_tables(section: &dyn Section) -> bool {
    matches!(section.protected(), Protected::Tables(_))
}

/// The section with the boundary's targets. An invalid spec that has the section of another SQL database still
/// reserves its tables.
fn own_section(spec: &WriteBoundarySpec) -> Option<&dyn Section> {
    if spec.type_.kind().guards_tables {
        sql_section(spec)
    } else {
        section(spec, spec.type_)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn spec(type_: &str, field: &str, section: &Value) -> WriteBoundarySpec {
        serde_json::from_value(json!({"lockRef": {"name": "a"}, "type": type_, field: section}))
            .unwrap()
    }

    #[test]
    fn the_section_of_another_type_gives_no_backend_and_no_targets() {
        let spec = spec("Kubernetes", "redis", &json!({"keys": ["a:*"]}));
        assert!(!is_built_in(&spec) && spec.targets().is_empty());
        assert!(
            spec.observes_by(ObserveBehaviour::ListsUsers)
                && !spec.observes_by(ObserveBehaviour::WarnsWriters)
        );
    }

    #[test]
    fn the_section_of_another_sql_database_still_reserves_its_tables() {
        let spec = spec(
            "MySQL",
            "postgres",
            &json!({"tables": [{"schema": "s", "name": "t"}]}),
        );
        assert!(!is_built_in(&spec));
        assert_eq!(
            spec.targets()
                .into_iter()
                .map(|(_, name)| name)
                .collect::<Vec<_>>(),
            [["s", "t"]]
        );
    }
}
