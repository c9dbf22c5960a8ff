//! Renders the RBAC for a worker, and for the operator's access to a Secret. All names are valid DNS names.

use super::{choices::NamespacedName, lock::PlannedLock};

/// The permissions of examples/clients/rbac.yaml. With `creates_account`, also the ServiceAccount.
pub(super) fn worker(
    lock: &PlannedLock<'_>,
    name: &str,
    account: &str,
    creates_account: bool,
) -> String {
    let PlannedLock {
        namespace,
        name: lock,
        lease,
        ..
    } = *lock;

    let rules = format!(
        "# RBAC cannot limit create to a name.\n\
         - {{apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}}\n\
         - {{apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [{lease:?}], verbs: [get, update]}}\n\
         - {{apiGroups: [fencedlock.dev], resources: [fencedlocks], resourceNames: [{lock:?}], verbs: [get, list, watch]}}\n\
         # For --allow-no-epoch, which checks that no boundary enforces.\n\
         - {{apiGroups: [fencedlock.dev], resources: [writeboundaries], verbs: [list]}}"
    );

    let mut text = String::from("# The worker acquires the Lease and waits for its epoch.\n");
    if creates_account {
        text.extend([
            "apiVersion: v1\nkind: ServiceAccount\n",
            &metadata(namespace, account),
            "\n---\n",
        ]);
    }
    text + &role_and_binding(namespace, name, &rules, [namespace, account])
}

pub(super) fn secret_reader(
    lock: &PlannedLock<'_>,
    name: &str,
    secret: &str,
    operator: &NamespacedName,
) -> String {
    let rules = format!(
        "- {{apiGroups: [\"\"], resources: [secrets], resourceNames: [{secret:?}], verbs: [get]}}"
    );
    let subject = [operator.operator_namespace(), &operator.name];
    format!(
        "# The operator reads its database URL.\n{}",
        role_and_binding(lock.namespace, name, &rules, subject)
    )
}

fn metadata(namespace: &str, name: &str) -> String {
    format!("metadata: {{name: {name:?}, namespace: {namespace:?}}}")
}

fn role_and_binding(
    namespace: &str,
    name: &str,
    rules: &str,
    [account_namespace, account]: [&str; 2],
) -> String {
    let metadata = metadata(namespace, name);
    format!(
        "apiVersion: rbac.authorization.k8s.io/v1\nkind: Role\n{metadata}\nrules:\n{rules}\n---\n\
         apiVersion: rbac.authorization.k8s.io/v1\nkind: RoleBinding\n{metadata}\n\
         roleRef: {{apiGroup: rbac.authorization.k8s.io, kind: Role, name: {name:?}}}\n\
         subjects: [{{kind: ServiceAccount, name: {account:?}, namespace: {account_namespace:?}}}]\n"
    )
}
