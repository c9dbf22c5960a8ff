//! Generates the CRDs from the Rust types, and adds the schema features that the derive macro cannot express.
//!
//! Start with [`all`]. Each validation rule is one row of [`RULES`]; the tests on a real API server walk the
//! same table, so a rule without an accepted and a refused object fails them.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::CustomResourceExt;
use serde_json::{Map, Value, json};
use thiserror::Error;

use super::{fenced_lock::FencedLock, write_boundary::WriteBoundary};

/// A CEL rule of a CRD's schema.
#[derive(Clone, Copy, Debug)]
pub struct Rule {
    /// The plural of the kind.
    pub plural: &'static str,
    /// The schema path: dot-separated property names, with `[]` for list items. Empty for the root object.
    pub at: &'static str,
    /// The CEL expression.
    pub rule: &'static str,
    /// The message shown when validation fails.
    pub message: &'static str,
}

const LOCKS: &str = "fencedlocks";
const BOUNDARIES: &str = "writeboundaries";

/// `\S` alone uses ASCII classes in the API server's CEL and Unicode classes in the offline evaluator. This
/// pattern behaves the same in both.
const fn not_blank(plural: &'static str, at: &'static str) -> Rule {
    let rule = r"self.matches('[^\\s\\p{Z}\\p{Cc}\\p{Cf}]')";
    let message = "must not be blank";
    Rule {
        plural,
        at,
        rule,
        message,
    }
}

/// Matches the API server's name validation, which limits only the total length (`maxLength`). The offline
/// evaluator's `format.dns1123Subdomain()` also limits each label.
const fn dns_subdomain(plural: &'static str, at: &'static str) -> Rule {
    let rule =
        r"self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')";
    let message = "must be a DNS subdomain: at most 253 of a-z, 0-9, '-' and '.', with a letter or digit at each end of each part";
    Rule {
        plural,
        at,
        rule,
        message,
    }
}

/// Avoids `format.dns1123Label()`, which new CRDs can use only from Kubernetes 1.32 on.
const fn dns_label(plural: &'static str, at: &'static str) -> Rule {
    let rule = "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')";
    let message =
        "must be a DNS label: at most 63 of a-z, 0-9 and '-', with a letter or digit at each end";
    Rule {
        plural,
        at,
        rule,
        message,
    }
}

const fn api_group(plural: &'static str, at: &'static str) -> Rule {
    let rule =
        r"self.matches('^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*)?$')";
    let message = "must be empty, for the core group, or a DNS subdomain";
    Rule {
        plural,
        at,
        rule,
        message,
    }
}

const IMMUTABLE: &str = "self == oldSelf";

/// The CEL validation rules of both CRDs.
pub const RULES: &[Rule] = &[
    // --- FencedLock: the transitions of epoch and grant (docs/development/design.md, Invariants 1 and 2)
    Rule {
        plural: LOCKS,
        at: "",
        rule: "!has(oldSelf.status) || !has(oldSelf.status.epoch) || (has(self.status) && \
               has(self.status.epoch) && self.status.epoch >= oldSelf.status.epoch)",
        message: "status.epoch never decreases",
    },
    Rule {
        plural: LOCKS,
        at: "",
        rule: "!has(self.status) || !has(self.status.grant) || (has(self.status.epoch) && \
               self.status.grant.epoch == self.status.epoch)",
        message: "status.grant.epoch must equal status.epoch",
    },
    Rule {
        plural: LOCKS,
        at: "",
        rule: "!has(self.status) || !has(self.status.grant) || !has(oldSelf.status) || \
               !has(oldSelf.status.epoch) || self.status.grant.epoch > oldSelf.status.epoch || \
               (has(oldSelf.status.grant) && oldSelf.status.grant.epoch == self.status.grant.epoch && \
               oldSelf.status.grant.holder == self.status.grant.holder && !(oldSelf.status.grant.state == \
               'Active' && self.status.grant.state == 'Pending'))",
        message: "an epoch is granted once, to one holder, and an Active grant cannot return to Pending",
    },
    Rule {
        plural: LOCKS,
        at: "",
        rule: "!has(self.status) || !has(self.status.revoked) || (!has(self.status.grant) && \
               has(self.status.epoch) && self.status.revoked.epoch == self.status.epoch)",
        message: "status.revoked.epoch must equal status.epoch, and status.grant must be absent",
    },
    Rule {
        plural: LOCKS,
        at: "",
        rule: "!has(self.status) || !has(self.status.revoked) || !has(oldSelf.status) || \
               !has(oldSelf.status.epoch) || self.status.revoked.epoch > oldSelf.status.epoch || \
               (has(oldSelf.status.revoked) && oldSelf.status.revoked.epoch == self.status.revoked.epoch && \
               !(oldSelf.status.revoked.state == 'Active' && self.status.revoked.state == 'Pending'))",
        message: "a revocation needs an unused epoch, and an Active revocation cannot return to Pending",
    },
    Rule {
        plural: LOCKS,
        at: "",
        rule: "!has(self.status) || !has(self.status.epoch) || has(self.spec.coordinator.external) || \
               self.status.epoch == self.spec.epochFloor + 1 || self.status.epoch <= (has(oldSelf.status) && \
               has(oldSelf.status.epoch) ? oldSelf.status.epoch : 0) + 1099511627776",
        message: "status.epoch must not jump by more than 2^40, except to spec.epochFloor + 1",
    },
    // --- FencedLock: the declaration
    Rule {
        plural: LOCKS,
        at: "spec",
        rule: "!has(oldSelf.class) || has(self.class)",
        message: "class cannot be removed",
    },
    not_blank(LOCKS, "spec.purpose"),
    Rule {
        plural: LOCKS,
        at: "spec.coordinator",
        rule: "has(self.lease) != has(self.external)",
        message: "exactly one of lease and external must be set",
    },
    dns_subdomain(LOCKS, "spec.coordinator.lease.name"),
    dns_label(LOCKS, "spec.coordinator.lease.podNamespace"),
    not_blank(LOCKS, "spec.coordinator.external.system"),
    Rule {
        plural: LOCKS,
        at: "spec.coordinator.external",
        rule: "!has(self.key) || has(self.epochs)",
        message: "key requires epochs: Database, which keeps a fence per key",
    },
    dns_subdomain(LOCKS, "spec.writeBoundaries.[]"),
    not_blank(LOCKS, "spec.revoke.reason"),
    // --- WriteBoundary: which fields go together
    Rule {
        plural: BOUNDARIES,
        at: "spec",
        rule: "has(self.postgres) == (self.type == 'Postgres') && has(self.kubernetes) == (self.type == \
               'Kubernetes') && has(self.redis) == (self.type == 'Redis') && has(self.external) == \
               (self.type == 'External') && has(self.serviceAccount) == (self.type == 'ServiceAccount') && \
               has(self.mysql) == (self.type == 'MySQL')",
        message: "exactly the field that matches type must be set: postgres, kubernetes, serviceAccount, \
                  mysql, redis or external",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec",
        rule: "!has(self.mode) || !(self.type == 'External' || (has(self.postgres) && \
               has(self.postgres.conditionalUpdate)))",
        message: "mode must be absent for External and for conditionalUpdate: the operator installs no guard \
                  for them",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec",
        rule: "has(self.writesPerEpoch) || !(has(self.postgres) && has(self.postgres.conditionalUpdate))",
        message: "writesPerEpoch is required with conditionalUpdate: Once for a strict comparison, Many for \
                  one that accepts equal epochs, or Sequenced",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec",
        rule: "!has(self.writesPerEpoch) || (has(self.postgres) && (has(self.postgres.conditionalUpdate) || \
               self.writesPerEpoch == 'Many')) || (has(self.kubernetes) && self.writesPerEpoch == \
               (self.kubernetes.claim == 'Annotation' ? 'Sequenced' : 'Many')) || ((has(self.redis) || \
               has(self.serviceAccount) || has(self.mysql)) && self.writesPerEpoch == 'Many')",
        message: "writesPerEpoch must match the guard: Many for managed PostgreSQL, MySQL, PodIdentity, \
                  ServiceAccount and Redis, Sequenced for Annotation, absent for External",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec",
        rule: "!has(self.riskAcceptance) || (self.type == 'External' ? self.riskAcceptance.covers.all(c, c \
               == 'CannotEnforce') : self.type == 'Postgres' ? self.riskAcceptance.covers.all(c, c in \
               ['FailoverMayForget', 'EpochNotBounded', 'EpochNotBoundToHolder', 'NobodyNotRefused', \
               'WritesNotCovered', 'UnclaimedWritesPass']) : self.type == 'ServiceAccount' ? \
               self.riskAcceptance.covers.all(c, c in ['InFlightNotFenced', 'FailsOpen', \
               'OtherIdentitiesNotFenced', 'ExternalEffectsNotFenced', 'WritesNotCovered']) : \
               self.type == 'MySQL' ? self.riskAcceptance.covers.all(c, c in ['FailoverMayForget', \
               'WritesNotCovered', 'UnclaimedWritesPass']) : \
               self.type == 'Redis' ? self.riskAcceptance.covers.all(c, c in \
               ['CannotEnforce', 'FailoverMayForget', 'DefaultUserExempt']) : \
               self.riskAcceptance.covers.all(c, c in ['CreateNotFenced', 'ScaleNotFenced', \
               'WholeObjectWritersRefused', 'WritesNotCovered']))",
        message: "riskAcceptance.covers lists a limit that does not apply to this type. External has \
                  CannotEnforce; Postgres FailoverMayForget, EpochNotBounded, EpochNotBoundToHolder, \
                  NobodyNotRefused, UnclaimedWritesPass and WritesNotCovered; MySQL FailoverMayForget, \
                  UnclaimedWritesPass and WritesNotCovered; Redis CannotEnforce, \
                  FailoverMayForget and DefaultUserExempt; Kubernetes CreateNotFenced, ScaleNotFenced, \
                  WholeObjectWritersRefused and WritesNotCovered; ServiceAccount InFlightNotFenced, \
                  FailsOpen, OtherIdentitiesNotFenced, ExternalEffectsNotFenced and WritesNotCovered. \
                  WriterNotSeen and NoClaimSeen cannot be accepted",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec",
        rule: "!has(self.harmlessWrites) || self.type in ['Postgres', 'MySQL', 'Kubernetes']",
        message: "harmlessWrites applies only to the types Postgres, MySQL and Kubernetes: remove it",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec",
        rule: "!has(self.expectClaimsEvery) || (has(self.postgres) && (has(self.postgres.sharedWith) || \
               !(has(self.postgres.tables) || has(self.postgres.sharedTables)))) || (has(self.mysql) && \
               (has(self.mysql.sharedWith) || !(has(self.mysql.tables) || has(self.mysql.sharedTables))))",
        message: "expectClaimsEvery requires sharedWith, or transactions without tables, in postgres or mysql: \
                  other guards refuse every write without a claim, so remove it",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.expectClaimsEvery",
        rule: "!self.matches('^([0-9]{1,5}(h|m|s|ms)){1,4}$') || duration(self) >= duration('1m')",
        message: "must be at least 1m",
    },
    not_blank(BOUNDARIES, "spec.harmlessWrites.[].reason"),
    Rule {
        plural: BOUNDARIES,
        at: "spec",
        rule: "!has(self.deletionPolicy) || (self.type in ['Postgres', 'MySQL', 'ServiceAccount'] && \
               !(has(self.postgres) && has(self.postgres.conditionalUpdate)))",
        message: "deletionPolicy applies only to the types Postgres (without conditionalUpdate), MySQL and \
                  ServiceAccount, because the operator can open no other guard: remove it",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec",
        rule: "!has(self.riskAcceptance) || self.type != 'External' || has(self.riskAcceptance.compensation) || \
               (has(self.external) && has(self.external.refusesBy))",
        message: "riskAcceptance.compensation is required with External: describe how a duplicate effect is \
                  repaired, or state that it is harmless. A receiver with external.refusesBy needs none",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.lockRef",
        rule: IMMUTABLE,
        message: "lockRef is immutable: create another WriteBoundary",
    },
    dns_subdomain(BOUNDARIES, "spec.lockRef.name"),
    Rule {
        plural: BOUNDARIES,
        at: "spec.type",
        rule: IMMUTABLE,
        message: "type is immutable: create another WriteBoundary",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.proof",
        rule: "!has(self.interval) || !self.interval.matches('^([0-9]{1,5}(h|m|s|ms)){1,4}$') || \
               duration(self.interval) >= duration('10s')",
        message: "interval must be at least 10s",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.proof",
        rule: "!has(self.maxAge) || duration(self.maxAge) >= (has(self.interval) ? duration(self.interval) : \
               duration('5m'))",
        message: "maxAge must not be shorter than interval (5m when absent): a proof would expire before it \
                  is repeated",
    },
    not_blank(BOUNDARIES, "spec.riskAcceptance.acceptedBy"),
    not_blank(BOUNDARIES, "spec.riskAcceptance.reason"),
    Rule {
        plural: BOUNDARIES,
        at: "spec.riskAcceptance.expires",
        rule: "self < timestamp('9999-01-01T00:00:00Z')",
        message: "must be before the year 9999: a risk acceptance must expire",
    },
    not_blank(BOUNDARIES, "spec.riskAcceptance.compensation"),
    // --- WriteBoundary: connection
    Rule {
        plural: BOUNDARIES,
        at: "spec",
        rule: "has(self.postgres) ? has(self.connection) != has(self.postgres.connection) : \
               has(self.mysql) ? has(self.connection) != has(self.mysql.connection) : \
               has(self.redis) ? has(self.connection) != has(self.redis.connection) : \
               has(self.external) && has(self.external.ledger) ? \
               has(self.connection) != has(self.external.ledger.connection) : !has(self.connection)",
        message: "postgres, mysql, redis and external.ledger need either their own connection or \
                  spec.connection, and other boundaries take none",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec",
        rule: "!has(self.redis) || !has(self.connection) || (!has(self.connection.database) && \
               !has(self.connection.databaseKey) && (!has(self.connection.tls) || \
               !has(self.connection.tls.mode) || self.connection.tls.mode in ['Disable', 'VerifyFull']))",
        message: "a Redis connection has no database, and its tls.mode is VerifyFull or Disable",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.connection",
        rule: "[has(self.urlKey), has(self.host), has(self.hostKey)].exists_one(x, x)",
        message: "exactly one of urlKey, host and hostKey must be set",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.connection",
        rule: "has(self.port) ? !has(self.portKey) && !has(self.urlKey) : !has(self.portKey) || !has(self.urlKey)",
        message: "at most one of urlKey, port and portKey may be set",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.connection",
        rule: "!(has(self.user) && has(self.userKey)) && !(has(self.database) && has(self.databaseKey))",
        message: "user excludes userKey, and database excludes databaseKey",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.connection",
        rule: "!has(self.passwordKey) || ((!has(self.hostKey) || self.hostKey != self.passwordKey) && \
               (!has(self.userKey) || self.userKey != self.passwordKey) && \
               (!has(self.databaseKey) || self.databaseKey != self.passwordKey))",
        message: "passwordKey must differ from hostKey, userKey and databaseKey, whose values appear in messages",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.connection",
        rule: "!has(self.urlKey) || ((!has(self.userKey) || self.userKey != self.urlKey) && \
               (!has(self.databaseKey) || self.databaseKey != self.urlKey))",
        message: "urlKey must differ from userKey and databaseKey, whose values appear in messages",
    },
    dns_subdomain(BOUNDARIES, "spec.connection.secretName"),
    dns_subdomain(BOUNDARIES, "spec.connection.tls.caSecretKeyRef.name"),
    dns_subdomain(BOUNDARIES, "spec.connection.tls.clientSecretName"),
    Rule {
        plural: BOUNDARIES,
        at: "spec.connection.host",
        rule: "self.matches('^([-._a-zA-Z0-9]+|[0-9a-fA-F]*:[0-9a-fA-F]*:[0-9a-fA-F:.]*)$')",
        message: "must be one DNS name or IP address, without a port",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.connection.tls",
        rule: "!has(self.publicRoots) || !self.publicRoots || (!has(self.caSecretKeyRef) && \
               (!has(self.mode) || self.mode == 'VerifyFull'))",
        message: "publicRoots requires mode VerifyFull, and excludes caSecretKeyRef",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.connection.tls",
        rule: "!has(self.caSecretKeyRef) || !has(self.mode) || self.mode in ['VerifyCA', 'VerifyFull']",
        message: "caSecretKeyRef requires mode VerifyCA or VerifyFull",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.connection.tls",
        rule: "!has(self.clientSecretName) || !has(self.mode) || self.mode != 'Disable'",
        message: "clientSecretName must be absent with mode Disable",
    },
    // --- WriteBoundary: PostgreSQL
    one_list_of_tables("spec.postgres"),
    shared_with_needs_shared_tables("spec.postgres"),
    Rule {
        plural: BOUNDARIES,
        at: "spec.postgres",
        rule: "!has(self.conditionalUpdate) || !has(self.sharedTables)",
        message: "sharedTables must be absent with conditionalUpdate: list the statement's table in tables",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.postgres",
        rule: "!has(self.transactions) || !has(self.conditionalUpdate)",
        message: "transactions excludes conditionalUpdate, which has no guard that could check a transaction: \
                  remove one of them",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.postgres",
        rule: "!has(self.transactions) || !has(self.sharedTables) || \
               self.sharedTables.all(table, !has(table.keyColumn))",
        message: "transactions excludes keyColumn, because the check of a transaction sees no rows: remove one \
                  of them",
    },
    transactions_precede_removal_of_tables("spec.postgres"),
    // The operator adds a wildcard's triggers one by one, after it has changed the guard.
    Rule {
        plural: BOUNDARIES,
        at: "spec.postgres",
        rule: "has(self.transactions) || !has(oldSelf.transactions) || !has(self.sharedTables) || \
               self.sharedTables.all(table, table.name != '*' || (has(oldSelf.sharedTables) && \
               oldSelf.sharedTables.exists(old, old.name == '*' && old.schema == table.schema)))",
        message: "removing transactions would leave the tables of name: \"*\" unfenced until they have triggers: \
                  first add sharedTables, and remove transactions once the boundary is proven",
    },
    shortest_key_retention("spec.postgres"),
    except_needs_wildcard("spec.postgres.sharedTables.[]"),
    Rule {
        plural: BOUNDARIES,
        at: "spec.postgres.sharedTables.[]",
        rule: "!has(self.keyColumn) || self.name != '*'",
        message: "keyColumn must be absent with name: \"*\": list the table in an entry of its own",
    },
    dns_subdomain(BOUNDARIES, "spec.postgres.connection.secretKeyRef.name"),
    Rule {
        plural: BOUNDARIES,
        at: "spec.postgres.connection.secretKeyRef.key",
        rule: "self.matches('^[-._a-zA-Z0-9]+$')",
        message: "must be a Secret's key: letters, digits, '-', '_' and '.'",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.postgres.conditionalUpdate",
        rule: "has(self.holderColumn) == has(self.parameters.holder)",
        message: "holderColumn and parameters.holder must be set together",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.postgres.conditionalUpdate.parameters",
        rule: "self.key != self.payload && self.key != self.epoch && self.payload != self.epoch \
               && (!has(self.holder) || !(self.holder in [self.key, self.payload, self.epoch]))",
        message: "each parameter must have a different position",
    },
    not_blank(BOUNDARIES, "spec.postgres.conditionalUpdate.statement"),
    not_blank(BOUNDARIES, "spec.postgres.exemptRoles.[].reason"),
    Rule {
        plural: BOUNDARIES,
        at: "spec.postgres",
        rule: "!has(self.exemptMembersOf) || self.exemptMembersOf.all(name, has(self.exemptRoles) && \
               self.exemptRoles.exists(exempt, exempt.role == name))",
        message: "each role in exemptMembersOf must also be in exemptRoles, with a reason",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.postgres.exemptFunctions.[].function",
        rule: r"self.matches('^.+\\..+\\(.*\\)$')",
        message: "must have a schema and argument types, such as public.user_search(text)",
    },
    not_blank(BOUNDARIES, "spec.postgres.exemptFunctions.[].reason"),
    // --- WriteBoundary: MySQL
    Rule {
        plural: BOUNDARIES,
        at: "spec",
        rule: "!has(self.mysql) || !has(self.connection) || !has(self.connection.tls) || \
               !has(self.connection.tls.mode) || self.connection.tls.mode != 'VerifyCA'",
        message: "MySQL does not support tls.mode VerifyCA: use VerifyFull",
    },
    one_list_of_tables("spec.mysql"),
    shared_with_needs_shared_tables("spec.mysql"),
    transactions_precede_removal_of_tables("spec.mysql"),
    shortest_key_retention("spec.mysql"),
    except_needs_wildcard("spec.mysql.sharedTables.[]"),
    Rule {
        plural: BOUNDARIES,
        at: "spec.mysql.sharedTables.[]",
        rule: "!has(self.keyColumn)",
        message: "keyColumn is not supported for MySQL: remove it",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.mysql.tables.[]",
        rule: "self.name != '*'",
        message: "name: \"*\" requires sharedTables",
    },
    dns_subdomain(BOUNDARIES, "spec.mysql.connection.secretKeyRef.name"),
    not_blank(BOUNDARIES, "spec.mysql.exemptUsers.[].reason"),
    // --- WriteBoundary: Kubernetes
    Rule {
        plural: BOUNDARIES,
        at: "spec.kubernetes.targets.[]",
        rule: "has(self.names) != has(self.selector)",
        message: "exactly one of names and selector must be set",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.kubernetes.targets.[]",
        rule: "!(has(self.group) && self.group == 'coordination.k8s.io')",
        message: "Leases cannot be targets: fencing them could stop elections",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.kubernetes.targets.[].selector",
        // Requires at least one positive requirement: `key`, `key=value` or `key in (…)`. Values in
        // parentheses do not count as requirements.
        rule: r"self.matches('^([^(),]*(\\([^()]*\\))?,)*\\s*[A-Za-z0-9][-A-Za-z0-9_./]*(\\s*(,|=|$)|\\s+in\\s*\\()')",
        message: "must name a label that the targets carry: a selector that only excludes matches everything \
                  else in the namespace",
    },
    api_group(BOUNDARIES, "spec.kubernetes.targets.[].group"),
    dns_subdomain(BOUNDARIES, "spec.kubernetes.targets.[].resource"),
    not_blank(BOUNDARIES, "spec.kubernetes.targets.[].names.[]"),
    not_blank(BOUNDARIES, "spec.kubernetes.statusWriters.[].reason"),
    Rule {
        plural: BOUNDARIES,
        at: "spec.kubernetes.exemptSubjects.[]",
        rule: "has(self.user) != has(self.group)",
        message: "exactly one of user and group must be set",
    },
    not_blank(BOUNDARIES, "spec.kubernetes.exemptSubjects.[].reason"),
    not_blank(BOUNDARIES, "spec.kubernetes.exemptions.[].reason"),
    // --- WriteBoundary: ServiceAccount
    dns_subdomain(BOUNDARIES, "spec.serviceAccount.name"),
    Rule {
        plural: BOUNDARIES,
        at: "spec.serviceAccount.name",
        rule: IMMUTABLE,
        message: "name is immutable: create another WriteBoundary",
    },
    api_group(BOUNDARIES, "spec.serviceAccount.exceptions.[].group"),
    Rule {
        plural: BOUNDARIES,
        at: "spec.serviceAccount.exceptions.[].resource",
        rule: "self.matches('^[a-z0-9][-a-z0-9]*(/[a-z0-9][-a-z0-9]*)?$')",
        message: "must be a lower-case resource or resource/subresource, without wildcards",
    },
    dns_label(BOUNDARIES, "spec.serviceAccount.exceptions.[].namespace"),
    not_blank(BOUNDARIES, "spec.serviceAccount.exceptions.[].reason"),
    Rule {
        plural: BOUNDARIES,
        at: "spec.serviceAccount.exemptSubjects.[]",
        rule: "has(self.user) != has(self.group)",
        message: "exactly one of user and group must be set",
    },
    not_blank(BOUNDARIES, "spec.serviceAccount.exemptSubjects.[].reason"),
    // --- WriteBoundary: Redis
    dns_subdomain(BOUNDARIES, "spec.redis.connection.secretKeyRef.name"),
    Rule {
        plural: BOUNDARIES,
        at: "spec.redis.keys.[]",
        rule: r"self.matches('^[^\\s\\p{Z}\\p{Cc}]+$')",
        message: "must not contain whitespace: Redis ACL patterns cannot match such keys",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.redis.keys.[]",
        rule: r"!self.matches('^(fencedlock:|(|f|fe|fen|fenc|fence|fenced|fencedl|fencedlo|fencedloc|fencedlock)[*?\\[\\\\])')",
        message: "must begin with a literal prefix, and must not match the prefix fencedlock:, which is \
                  reserved for the fence",
    },
    not_blank(BOUNDARIES, "spec.redis.exemptUsers.[].reason"),
    // --- WriteBoundary: external receivers
    not_blank(BOUNDARIES, "spec.external.receiver"),
    Rule {
        plural: BOUNDARIES,
        at: "spec.external.idempotencyKey.template",
        rule: "self.contains('{workItem}')",
        message: "must name the work item: put {workItem} in it",
    },
    Rule {
        plural: BOUNDARIES,
        at: "spec.external.idempotencyKey.template",
        rule: r"self.matches('^([^{}]|\\{(workItem|lock|namespace)\\})*$')",
        message: "placeholders are {workItem}, {lock} and {namespace}; not the epoch, because a new owner \
                  that repeats the work would get a new key",
    },
    dns_subdomain(
        BOUNDARIES,
        "spec.external.ledger.connection.secretKeyRef.name",
    ),
];

// The rules that PostgreSQL and MySQL have in common.

const fn one_list_of_tables(at: &'static str) -> Rule {
    Rule {
        plural: BOUNDARIES,
        at,
        rule: "has(self.tables) ? !has(self.sharedTables) : has(self.sharedTables) || has(self.transactions)",
        message: "exactly one of tables and sharedTables must be set, or neither with transactions: {}",
    }
}

/// Only triggers check a hold that began before the boundary had `transactions`.
const fn transactions_precede_removal_of_tables(at: &'static str) -> Rule {
    Rule {
        plural: BOUNDARIES,
        at,
        rule: "has(self.tables) || has(self.sharedTables) || !has(self.transactions) || has(oldSelf.transactions)",
        message: "removing the tables would leave running holds unfenced: first add transactions and restart the \
                  workers, and then remove the tables",
    }
}

const fn shared_with_needs_shared_tables(at: &'static str) -> Rule {
    Rule {
        plural: BOUNDARIES,
        at,
        rule: "!has(self.sharedWith) || has(self.sharedTables)",
        message: "sharedWith requires sharedTables: only the lock's owner may write what tables lists, and a \
                  boundary without tables restricts no other writer",
    }
}

const fn shortest_key_retention(at: &'static str) -> Rule {
    Rule {
        plural: BOUNDARIES,
        at,
        rule: "!has(self.keyRetention) || !self.keyRetention.matches('^([0-9]{1,5}(h|m|s|ms)){1,4}$') || \
               duration(self.keyRetention) >= duration('1m')",
        message: "keyRetention must be at least 1m: the owner of a key is refused once it has passed",
    }
}

const fn except_needs_wildcard(at: &'static str) -> Rule {
    Rule {
        plural: BOUNDARIES,
        at,
        rule: "!has(self.except) || self.name == '*'",
        message: "except requires name: \"*\"",
    }
}

/// Lists of type `map` and their keys, for server-side apply.
const LIST_MAPS: &[(&str, &str, &[&str])] = &[
    (LOCKS, "status.conditions", &["type"]),
    (LOCKS, "status.boundaries", &["name"]),
    (LOCKS, "status.recentOwners", &["podUid"]),
    (BOUNDARIES, "status.conditions", &["type"]),
    (BOUNDARIES, "status.limits", &["name"]),
    (BOUNDARIES, "status.proof.probes", &["name"]),
    (BOUNDARIES, "spec.harmlessWrites", &["target"]),
    (BOUNDARIES, "spec.postgres.tables", &["schema", "name"]),
    (
        BOUNDARIES,
        "spec.postgres.sharedTables",
        &["schema", "name"],
    ),
    (BOUNDARIES, "spec.postgres.exemptRoles", &["role"]),
    (BOUNDARIES, "spec.postgres.exemptFunctions", &["function"]),
    (BOUNDARIES, "spec.redis.exemptUsers", &["user"]),
    (BOUNDARIES, "spec.mysql.tables", &["schema", "name"]),
    (BOUNDARIES, "spec.mysql.sharedTables", &["schema", "name"]),
    (BOUNDARIES, "spec.mysql.exemptUsers", &["user"]),
    (BOUNDARIES, "spec.kubernetes.statusWriters", &["user"]),
    (BOUNDARIES, "spec.kubernetes.exemptions", &["user"]),
];

/// Lists that are sets.
const LIST_SETS: &[(&str, &str)] = &[
    (LOCKS, "spec.writeBoundaries"),
    (BOUNDARIES, "spec.riskAcceptance.covers"),
    (BOUNDARIES, "spec.acceptSideEffects"),
    (BOUNDARIES, "spec.postgres.writerRoles"),
    (BOUNDARIES, "spec.postgres.exemptMembersOf"),
    (BOUNDARIES, "spec.postgres.sharedWith"),
    (BOUNDARIES, "spec.postgres.sharedTables.[].except"),
    (BOUNDARIES, "spec.redis.keys"),
    (BOUNDARIES, "spec.mysql.writerUsers"),
    (BOUNDARIES, "spec.mysql.sharedWith"),
    (BOUNDARIES, "spec.mysql.sharedTables.[].except"),
    (BOUNDARIES, "spec.serviceAccount.containers"),
    (BOUNDARIES, "spec.kubernetes.containers"),
    (BOUNDARIES, "spec.kubernetes.targets.[].names"),
];

/// The fields that most users never need. Their descriptions begin with "Advanced".
const ADVANCED: &[(&str, &str)] = &[
    (LOCKS, "spec.contract"),
    (LOCKS, "spec.coordinator.lease.identity"),
    (LOCKS, "spec.coordinator.lease.podNamespace"),
    (LOCKS, "spec.epochFloor"),
    (LOCKS, "spec.replay"),
    (LOCKS, "spec.revoke"),
    (LOCKS, "spec.rollout"),
    (BOUNDARIES, "spec.acceptSideEffects"),
    (BOUNDARIES, "spec.expectClaimsEvery"),
    (BOUNDARIES, "spec.mysql.keyRetention"),
    (BOUNDARIES, "spec.postgres.conditionalUpdate"),
    (BOUNDARIES, "spec.postgres.exemptFunctions"),
    (BOUNDARIES, "spec.postgres.exemptMembersOf"),
    (BOUNDARIES, "spec.postgres.keyRetention"),
    (BOUNDARIES, "spec.proof"),
    (BOUNDARIES, "spec.writesPerEpoch"),
];

/// A CRD generation error: the types and the tables above contradict each other. A test rules this out.
#[derive(Debug, Error)]
pub enum CrdError {
    /// A table refers to a path that the schema does not have.
    #[error("the schema of {plural} has no {at:?}")]
    NoSuchPlace {
        /// The plural of the kind.
        plural: &'static str,
        /// The schema path.
        at: String,
    },
    /// The result is not a valid CustomResourceDefinition.
    #[error("not a CustomResourceDefinition: {0}")]
    Json(#[from] serde_json::Error),
    /// The result could not be written as YAML.
    #[error("not YAML: {0}")]
    Yaml(#[from] serde_saphyr::ser::Error),
}

/// Generates both CRDs, including their validation rules.
///
/// # Errors
/// When the types and this module's tables contradict each other.
pub fn all() -> Result<Vec<CustomResourceDefinition>, CrdError> {
    Ok(vec![
        complete::<FencedLock>(LOCKS)?,
        complete::<WriteBoundary>(BOUNDARIES)?,
    ])
}

/// Serializes a CRD in the format of the committed files.
///
/// # Errors
/// When it cannot be written as YAML.
pub fn to_yaml(crd: &CustomResourceDefinition) -> Result<String, CrdError> {
    let mut value = serde_json::to_value(crd)?;
    floats_to_integers(&mut value);
    let text = serde_saphyr::to_string(&value)?;
    Ok(format!(
        "# Generated by `fencedlock crds` from the Rust types; do not edit.\n{text}"
    ))
}

/// The name of the committed file of a CustomResourceDefinition.
pub fn file_name(crd: &CustomResourceDefinition) -> String {
    format!("{}_{}.yaml", crd.spec.group, crd.spec.names.plural)
}

/// Converts whole floats to integers. Kubernetes' schema type stores bounds as floats, which would print as
/// `minimum: 1.0`.
fn floats_to_integers(value: &mut Value) {
    match value {
        Value::Object(map) => map.values_mut().for_each(floats_to_integers),
        Value::Array(items) => items.iter_mut().for_each(floats_to_integers),
        Value::Number(number) => {
            #[expect(
                clippy::cast_possible_truncation,
                reason = "bounds are integers below 2^53"
            )]
            if let Some(float) = number
                .as_f64()
                .filter(|f| number.is_f64() && f.fract() == 0.0)
            {
                *number = (float as i64).into();
            }
        }
        _ => {}
    }
}

/// Adds the validation rules, list types, bounds and the default status to a derived CRD.
fn complete<K: CustomResourceExt>(
    plural: &'static str,
) -> Result<CustomResourceDefinition, CrdError> {
    let mut value = serde_json::to_value(K::crd())?;
    let schema = value
        .pointer_mut("/spec/versions/0/schema/openAPIV3Schema")
        .ok_or_else(|| CrdError::NoSuchPlace {
            plural,
            at: "openAPIV3Schema".into(),
        })?;

    normalize_schema(schema);

    add_validation_rules(schema, plural)?;
    if plural == LOCKS {
        require_class(schema)?;
    }
    add_list_types(schema, plural)?;
    mark_advanced_fields(schema, plural)?;
    complete_status(schema, plural)?;

    Ok(serde_json::from_value(value)?)
}

/// Like [`find`], but a missing path is an error in the CRD of `plural`.
fn require<'a>(
    schema: &'a mut Value,
    plural: &'static str,
    at: &str,
) -> Result<&'a mut Map<String, Value>, CrdError> {
    find(schema, at).ok_or_else(|| CrdError::NoSuchPlace {
        plural,
        at: at.into(),
    })
}

/// Adds the CEL rules of [`RULES`].
fn add_validation_rules(schema: &mut Value, plural: &'static str) -> Result<(), CrdError> {
    for rule in RULES.iter().filter(|rule| rule.plural == plural) {
        let node = require(schema, plural, rule.at)?;
        let rules = node
            .entry("x-kubernetes-validations")
            .or_insert_with(|| json!([]));
        if let Value::Array(rules) = rules {
            rules.push(json!({"rule": rule.rule, "message": rule.message}));
        }
    }

    Ok(())
}

/// Requires the class of every lock but a discovered one. The error is that of any other required field.
fn require_class(schema: &mut Value) -> Result<(), CrdError> {
    let rule = json!({
        "rule": "has(self.class) || has(self.discovered)",
        "fieldPath": ".class",
        "reason": "FieldValueRequired",
        "message": "choose CorrectnessCritical or EfficiencyOnly",
    });

    let spec = require(schema, LOCKS, "spec")?;
    if let Some(Value::Array(rules)) = spec.get_mut("x-kubernetes-validations") {
        rules.insert(0, rule);
    }
    Ok(())
}

/// Marks the lists that are maps or sets, so that the API server refuses duplicate entries.
fn add_list_types(schema: &mut Value, plural: &'static str) -> Result<(), CrdError> {
    for (_, at, keys) in LIST_MAPS
        .iter()
        .filter(|(row_plural, ..)| *row_plural == plural)
    {
        let node = require(schema, plural, at)?;
        node.insert("x-kubernetes-list-type".into(), json!("map"));
        node.insert("x-kubernetes-list-map-keys".into(), json!(keys));
    }

    for (_, at) in LIST_SETS
        .iter()
        .filter(|(row_plural, _)| *row_plural == plural)
    {
        require(schema, plural, at)?.insert("x-kubernetes-list-type".into(), json!("set"));
    }

    Ok(())
}

/// Prefixes the description of each field in [`ADVANCED`].
fn mark_advanced_fields(schema: &mut Value, plural: &'static str) -> Result<(), CrdError> {
    for (_, at) in ADVANCED
        .iter()
        .filter(|(row_plural, _)| *row_plural == plural)
    {
        let node = require(schema, plural, at)?;
        if let Some(Value::String(description)) = node.get_mut("description") {
            description.insert_str(0, "Advanced. ");
        }
    }

    Ok(())
}

/// Makes the status atomic, and gives it a default.
fn complete_status(schema: &mut Value, plural: &'static str) -> Result<(), CrdError> {
    let status = require(schema, plural, "status")?;

    // The operator replaces the whole status. Tracking an owner for each of its fields would make every object
    // larger, and every request slower.
    status.insert("x-kubernetes-map-type".into(), json!("atomic"));

    // The default status makes tools that wait for `Ready` block until the operator writes one.
    status.insert(
        "default".into(),
        json!({"conditions": [{
            "type": super::conditions::lock::READY,
            "status": "Unknown",
            "reason": super::Reason::Pending,
            "message": "Waiting for the operator: is it installed and running?",
            "lastTransitionTime": "1970-01-01T00:00:00Z",
        }]}),
    );

    Ok(())
}

/// Returns the schema node at a path such as `spec.tables.[].name`.
fn find<'a>(schema: &'a mut Value, at: &str) -> Option<&'a mut Map<String, Value>> {
    let mut node = schema;
    for step in at.split('.').filter(|step| !step.is_empty()) {
        node = match step {
            "[]" => node.get_mut("items")?,
            name => node.get_mut("properties")?.get_mut(name)?,
        };
    }
    node.as_object_mut()
}

/// Removes `nullable`, since optional fields are absent and never null, and maps integer formats to int32 or
/// int64.
fn normalize_schema(schema: &mut Value) {
    match schema {
        Value::Object(node) => {
            node.remove("nullable");
            if let Some(Value::String(format)) = node.get_mut("format") {
                match format.as_str() {
                    "uint64" | "uint" | "int" => *format = "int64".into(),
                    "uint8" | "uint16" | "uint32" | "int8" | "int16" => *format = "int32".into(),
                    _ => {}
                }
            }
            node.values_mut().for_each(normalize_schema);
        }
        Value::Array(items) => items.iter_mut().for_each(normalize_schema),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn schemas() -> Vec<(String, Value)> {
        all()
            .unwrap()
            .iter()
            .map(|crd| {
                let schema =
                    serde_json::to_value(&crd.spec.versions[0].schema).unwrap()["openAPIV3Schema"]
                        .clone();
                (crd.spec.names.plural.clone(), schema)
            })
            .collect()
    }

    fn walk(at: &str, node: &Value, visit: &mut impl FnMut(&str, &Map<String, Value>)) {
        let Some(map) = node.as_object() else { return };
        visit(at, map);
        for (name, child) in map
            .get("properties")
            .and_then(Value::as_object)
            .into_iter()
            .flatten()
        {
            walk(&format!("{at}.{name}"), child, visit);
        }
        if let Some(items) = map.get("items") {
            walk(&format!("{at}.[]"), items, visit);
        }
    }

    #[test]
    fn every_string_list_and_number_is_bounded_and_nothing_is_nullable() {
        for (plural, schema) in schemas() {
            walk(&plural, &schema, &mut |at, node| {
                if at.ends_with(".metadata")
                    || at == format!("{plural}.apiVersion")
                    || at == format!("{plural}.kind")
                {
                    return;
                }
                let bounded = match node.get("type").and_then(Value::as_str) {
                    Some("string") => {
                        ["maxLength", "enum"].iter().any(|k| node.contains_key(*k))
                            || node.get("format") == Some(&json!("date-time"))
                    }
                    Some("array") => node.contains_key("maxItems"),
                    Some("integer") => {
                        matches!(
                            node.get("format").and_then(Value::as_str),
                            Some("int32" | "int64")
                        )
                    }
                    Some("object" | "boolean") => true,
                    other => panic!("{at}: type {other:?}"),
                };
                assert!(bounded, "{at} is not bounded: {node:?}");
                assert!(!node.contains_key("nullable"), "{at}");
                assert!(
                    node.contains_key("description") || at.contains("[]") || !at.contains('.'),
                    "{at} has no description for kubectl explain"
                );
            });
        }
    }

    /// `kubectl explain` shows a field's description, but not its default.
    #[test]
    fn every_field_of_a_spec_describes_its_values_and_its_default() {
        let mut faults = Vec::new();
        for (plural, schema) in schemas() {
            walk(&plural, &schema["properties"]["spec"], &mut |at, node| {
                let required = node
                    .get("required")
                    .and_then(Value::as_array)
                    .cloned()
                    .unwrap_or_default();
                for (name, field) in node
                    .get("properties")
                    .and_then(Value::as_object)
                    .into_iter()
                    .flatten()
                {
                    let text = field["description"]
                        .as_str()
                        .unwrap_or_default()
                        .replace('\n', " ");
                    let says = |phrase: &str| text.to_lowercase().contains(phrase);
                    // A field that is one of several alternatives, or that another one requires, has no default.
                    let covers_absence = [
                        "default",
                        "exactly one of",
                        "either this or",
                        "required with",
                    ];
                    if text.is_empty()
                        || !required.contains(&json!(name)) && !covers_absence.into_iter().any(says)
                    {
                        faults.push(format!("{at}.{name} does not say what applies without it"));
                    }
                    for value in field["enum"]
                        .as_array()
                        .into_iter()
                        .flatten()
                        .filter_map(Value::as_str)
                    {
                        if !text.contains(&format!("`{value}`")) {
                            faults.push(format!("{at}.{name} does not explain {value}"));
                        }
                    }
                }
            });
        }
        assert!(faults.is_empty(), "{faults:#?}");
    }

    /// `kubectl apply` stores the whole CRD in an annotation, which may have 256 KiB.
    #[test]
    fn a_crd_fits_into_an_annotation() {
        for crd in all().unwrap() {
            assert!(
                serde_json::to_vec(&crd).unwrap().len() < 128 * 1024,
                "{}",
                crd.spec.names.plural
            );
        }
    }

    #[test]
    fn committed_crds_match_the_types() {
        for crd in all().unwrap() {
            let path = format!(
                "{}/crds/{}",
                concat!(env!("CARGO_MANIFEST_DIR"), "/../.."),
                file_name(&crd)
            );
            let committed = std::fs::read_to_string(&path).unwrap_or_default();
            assert!(
                committed == to_yaml(&crd).unwrap(),
                "{path} is not current: run `make generate`"
            );
        }
    }
}
