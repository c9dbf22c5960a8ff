//! Detects singleton patterns. Each is an implicit lock that Kubernetes maintains on a best-effort basis,
//! without fencing.

use serde_json::Value;

/// A Kubernetes setting that is meant to keep a workload to a single instance.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Single {
    /// A CronJob with `concurrencyPolicy: Forbid`.
    Forbid,
    /// A CronJob with `concurrencyPolicy: Replace`.
    Replace,
    /// A StatefulSet of one replica.
    OneReplica,
    /// A Deployment, or a similar workload, with `strategy: Recreate`.
    Recreate,
    /// A volume for one pod only.
    ReadWriteOncePod,
}

impl Single {
    /// Returns the key that distinguishes this finding from others on the same object.
    pub(super) const fn key(self) -> &'static str {
        match self {
            Self::Forbid => "concurrencyPolicy",
            // Replace is riskier than Forbid, so a baseline entry for Forbid must not match it.
            Self::Replace => "concurrencyPolicy: Replace",
            Self::OneReplica => "replicas",
            Self::Recreate => "strategy",
            Self::ReadWriteOncePod => "accessModes",
        }
    }

    /// Returns the pattern's display name.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Forbid => "CronJob that forbids concurrency",
            Self::Replace => "CronJob that replaces what runs",
            Self::OneReplica => "StatefulSet of one replica",
            Self::Recreate => "Deployment that is recreated",
            Self::ReadWriteOncePod => "volume for one pod",
        }
    }

    pub(super) fn message(self) -> String {
        let (pattern, gap) = match self {
            Self::Forbid => (
                "concurrencyPolicy: Forbid lets one Job run at a time",
                "a pod on an unreachable node keeps running while the next Job starts, and a retried pod \
                 can overlap with its predecessor",
            ),
            Self::Replace => (
                "concurrencyPolicy: Replace deletes the running Job and starts the next one immediately",
                "the old pod always overlaps with the new one until its grace period ends, and for longer \
                 on an unreachable node",
            ),
            Self::OneReplica => (
                "a StatefulSet with one replica runs a single pod",
                "a pod that is force-deleted, or whose node reconnects, keeps running alongside its \
                 replacement",
            ),
            Self::Recreate => (
                "strategy Recreate stops the old pod before it starts the new one",
                "it applies only to rollouts, and two pods can run after an eviction or a node failure",
            ),
            Self::ReadWriteOncePod => (
                "ReadWriteOncePod lets one pod use the volume",
                "it keeps a second pod off the volume, but does not stop the first pod's requests to other \
                 systems",
            ),
        };

        format!(
            "{pattern}. This is an implicit lock that Kubernetes does not fence: {gap}. If concurrent \
             instances would corrupt data, use a Lease and declare it (--scaffold generates the manifest)"
        )
    }
}

/// The access modes of a volume claim.
pub(super) fn access_modes(claim: &Value) -> impl Iterator<Item = &str> {
    claim["spec"]["accessModes"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str)
}

pub(super) fn detect(value: &Value, kind: &str) -> Vec<Single> {
    let spec = &value["spec"];
    let has_mode = |claim: &Value| access_modes(claim).any(|mode| mode == "ReadWriteOncePod");
    let own = match kind {
        _ if spec["concurrencyPolicy"] == "Forbid" => Some(Single::Forbid),
        _ if spec["concurrencyPolicy"] == "Replace" => Some(Single::Replace),
        _ if spec["strategy"]["type"] == "Recreate" => Some(Single::Recreate),
        "StatefulSet" if spec["replicas"].is_null() || spec["replicas"] == 1 => {
            Some(Single::OneReplica)
        }
        "PersistentVolumeClaim" if has_mode(value) => Some(Single::ReadWriteOncePod),
        _ => None,
    };

    let has_template = spec["volumeClaimTemplates"]
        .as_array()
        .into_iter()
        .flatten()
        .any(has_mode);

    own.into_iter()
        .chain(has_template.then_some(Single::ReadWriteOncePod))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cronjob_without_concurrency_is_a_singleton() {
        let policy = |policy: &str| {
            detect(
                &serde_json::json!({"spec": {"concurrencyPolicy": policy}}),
                "CronJob",
            )
        };
        assert_eq!(
            [policy("Forbid"), policy("Replace"), policy("Allow")],
            [vec![Single::Forbid], vec![Single::Replace], vec![]]
        );
        // A baseline entry for one policy must not excuse the other.
        assert_ne!(Single::Forbid.key(), Single::Replace.key());
    }
}
