//! Says what deleting an enforcing boundary would do. Pure.

use fencedlock_core::api::{
    DeletionPolicy, GuardMode, WriteBoundary,
    kinds::{AfterDeletion, fences_account},
};

/// `None` unless the boundary has a guard that enforces.
pub(super) fn consequence(boundary: &WriteBoundary) -> Option<String> {
    let spec = &boundary.spec;
    spec.guard_mode()
        .filter(|mode| *mode == GuardMode::Enforce)?;

    let kind = spec.type_.kind();
    let policy = boundary.spec.deletion_policy;
    let text = if policy == Some(DeletionPolicy::Open) {
        "the guard opens, also if the lock is deleted, so the application keeps writing (deletionPolicy: Open)"
    } else if kind.after_deletion == AfterDeletion::Opens {
        "the guard opens. If only the lock is deleted, it stays closed, which can stop the application"
    } else {
        "the guard stays closed until an administrator removes it, which can stop the application"
    };

    let can_open = policy.is_none() && (kind.guards_tables || fences_account(spec.type_));
    Some(format!(
        "{text}{}",
        if can_open {
            ". To avoid that, set spec.deletionPolicy: Open"
        } else {
            ""
        }
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn describe(type_: &str, mode: &str, policy: Option<&str>) -> Option<String> {
        let spec: Value = json!({"lockRef": {"name": "a"}, "type": type_, "mode": mode, "deletionPolicy": policy});
        let boundary: WriteBoundary =
            serde_json::from_value(json!({"metadata": {}, "spec": spec})).unwrap();
        consequence(&boundary)
    }

    #[test]
    fn the_policy_is_advised_only_where_it_applies() {
        assert_eq!(describe("Postgres", "Observe", None), None);
        assert!(
            describe("Postgres", "Enforce", Some("Open"))
                .unwrap()
                .contains("keeps writing")
        );
        assert!(
            describe("Postgres", "Enforce", None)
                .unwrap()
                .ends_with("set spec.deletionPolicy: Open")
        );
        assert!(
            describe("Redis", "Enforce", None)
                .unwrap()
                .ends_with("can stop the application")
        );
    }
}
