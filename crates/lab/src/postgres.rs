//! Connects a lab's lock `a` and its boundary `db` to a PostgreSQL database.

use fencedlock_test_servers::postgres::Db;
use k8s_openapi::api::{core::v1::Secret, rbac::v1::RoleBinding};
use kube::{
    Api,
    api::{Patch, PatchParams, PostParams},
};
use serde_json::json;

use crate::lab::{Lab, create};

impl Lab {
    /// Creates a Secret with the operator's database URL, and lets the operator read it.
    pub async fn share_secret(&self, db: &Db) {
        let secret =
            json!({"metadata": {"name": "db"}, "stringData": {"url": db.url(&db.operator)}});
        Api::<Secret>::namespaced(self.admin.clone(), &self.namespace)
            .create(
                &PostParams::default(),
                &serde_json::from_value(secret).unwrap(),
            )
            .await
            .unwrap();
        self.bind_secrets().await;
    }

    pub async fn bind_secrets(&self) {
        let role = json!({
            "apiVersion": "rbac.authorization.k8s.io/v1",
            "kind": "Role",
            "metadata": {"name": "fencedlock-secrets", "namespace": self.namespace},
            "rules": [{"apiGroups": [""], "resources": ["secrets"], "verbs": ["get"]}],
        });
        create(&self.admin, role).await;
        let binding = json!({
            "metadata": {"name": "fencedlock-secrets"},
            "roleRef": {
                "apiGroup": "rbac.authorization.k8s.io",
                "kind": "Role",
                "name": "fencedlock-secrets",
            },
            "subjects": [{"kind": "ServiceAccount", "name": "fencedlock", "namespace": self.namespace}],
        });
        Api::<RoleBinding>::namespaced(self.admin.clone(), &self.namespace)
            .create(
                &PostParams::default(),
                &serde_json::from_value(binding).unwrap(),
            )
            .await
            .unwrap();
    }

    pub fn claim(&self, epoch: u64, holder: &str) -> String {
        format!("{}/a={epoch}@{holder}", self.namespace)
    }

    /// Sets how long the boundary waits for open transactions before terminating them.
    pub async fn patience(&self, patience: &str) {
        let patch = json!({"spec": {"postgres": {"patience": patience}}});
        self.boundaries()
            .patch("db", &PatchParams::default(), &Patch::Merge(patch))
            .await
            .unwrap();
    }
}
