//! The API server tracks one owner for a whole status.

use fencedlock_lab::{Lab, lease::acquired_at};
use serde_json::json;

#[tokio::test]
async fn status_has_one_managed_field_and_survives_a_server_side_apply() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    let apply = |purpose: &str| {
        let lock = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
            "metadata": {"name": "a", "namespace": lab.namespace}, "status": {},
            "spec": {"class": "EfficiencyOnly", "purpose": purpose, "coordinator": {"lease": {"name": "a"}}}});
        lab.plane
            .kubectl(&["apply", "--server-side", "-f", "-"], &lock.to_string());
    };
    apply("one");
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;

    apply("another");
    let lock = lab.locks().get("a").await.unwrap();
    assert_eq!(lock.status.unwrap().epoch.unwrap().get(), 1);
    let mut entries = lock.metadata.managed_fields.unwrap();
    entries.retain(|entry| entry.subresource.as_deref() == Some("status"));
    let fields: Vec<_> = entries
        .into_iter()
        .map(|entry| entry.fields_v1.unwrap().0)
        .collect();
    assert_eq!(fields, [json!({"f:status": {}})]);
}
