//! Names of write targets, and the patterns of `spec.harmlessWrites` that match them.

use fencedlock_core::api::{WriteBoundarySpec, kinds::qualified_resource};

/// A wildcard, in an RBAC rule and in a pattern.
pub(super) const ANY: &str = "*";

/// The target of a write permission.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Target {
    /// A table, or a function that runs with its owner's privileges.
    Sql { schema: String, name: String },
    /// Kubernetes objects. `resource` is `RESOURCE[.GROUP][/SUBRESOURCE]`; each part may be RBAC's wildcard.
    Objects {
        resource: String,
        namespace: String,
        name: String,
    },
}

impl Target {
    /// The name shown by a boundary in `home_namespace`. Used as a pattern there, it matches this target.
    pub fn display(&self, home_namespace: &str) -> String {
        match self {
            Self::Sql { schema, name } => format!("{schema}.{name}"),
            Self::Objects {
                resource,
                namespace,
                name,
            } if namespace == home_namespace => {
                format!("{resource}:{name}")
            }
            Self::Objects {
                resource,
                namespace,
                name,
            } => format!("{resource}:{namespace}/{name}"),
        }
    }

    /// Whether a pattern includes all of this target. Only a wildcard in the pattern matches a wildcard in
    /// the target.
    pub fn matches(&self, pattern: &str, home_namespace: &str) -> bool {
        match self {
            Self::Sql { .. } => glob(pattern, &self.display(home_namespace)),
            Self::Objects {
                resource,
                namespace,
                name,
            } => {
                let (resources, objects) = pattern.split_once(':').unwrap_or((pattern, "*/*"));
                let (namespaces, names) =
                    objects.split_once('/').unwrap_or((home_namespace, objects));
                glob(resources, resource) && glob(namespaces, namespace) && glob(names, name)
            }
        }
    }
}

/// The first pattern of `spec.harmlessWrites` that matches everything: any table in a schema that has a
/// guarded table, or any object of any resource in some namespace. Such a pattern disables the check.
pub fn catch_all(spec: &WriteBoundarySpec) -> Option<&str> {
    spec.harmless_writes
        .iter()
        .map(|harmless| harmless.target.as_str())
        .find(|pattern| is_catch_all(spec, pattern))
}

/// Whether a pattern matches a table or object of any name.
fn is_catch_all(spec: &WriteBoundarySpec, pattern: &str) -> bool {
    // No real name contains this character, so only a wildcard matches it.
    const UNKNOWN: &str = "\0";

    if let Some(sql) = spec.sql_tables() {
        return sql
            .names()
            .any(|(schema, _)| glob(pattern, &format!("{schema}.{UNKNOWN}")));
    }

    let (resources, objects) = pattern.split_once(':').unwrap_or((pattern, ANY));
    let names = objects.split_once('/').map_or(objects, |(_, names)| names);
    glob(resources, &qualified_resource(UNKNOWN, UNKNOWN)) && glob(names, UNKNOWN)
}

/// Matches a pattern whose only special character is `*`. Names may contain `?`, `[` and `\`, which glob
/// libraries interpret.
fn glob(pattern: &str, text: &str) -> bool {
    let Some((prefix, rest)) = pattern.split_once(ANY) else {
        return pattern == text;
    };

    let (middle, suffix) = rest.rsplit_once(ANY).unwrap_or(("", rest));
    let Some(text) = text
        .strip_prefix(prefix)
        .and_then(|text| text.strip_suffix(suffix))
    else {
        return false;
    };

    middle
        .split(ANY)
        .try_fold(text, |text, literal| Some(text.split_once(literal)?.1))
        .is_some()
}
