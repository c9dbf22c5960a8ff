//! What the operator reports about publications and rotating logins in PostgreSQL.

use fencedlock_core::{
    api::{
        Reason, Verdict, WriteBoundary,
        conditions::{boundary as on_boundary, find, lock as on_lock},
    },
    epoch::recorded::GrantState,
};
use fencedlock_lab::{Lab, lease::acquired_at};
use fencedlock_test_servers::postgres::{Db, text};
use fencedlock_testkit::eventually;
use kube::{
    Api,
    api::{Patch, PatchParams},
};
use serde_json::{Value, json};

use crate::postgres::{enforced, guarded};

async fn patch_spec(lab: &Lab, spec: Value) {
    lab.boundaries()
        .patch(
            "db",
            &PatchParams::default(),
            &Patch::Merge(json!({"spec": spec})),
        )
        .await
        .unwrap();
}

#[tokio::test]
async fn a_grant_waits_until_the_side_effect_of_its_guard_is_accepted() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    text(&db.admin, "create publication everything for all tables").await;
    let _operator = guarded(&lab, &db, "Enforce").await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    let lock = lab.until("a", "a grant that waits for the acceptance", |status| {
        let fenced = find(&status.conditions, on_lock::FENCED);
        let names_field = |type_| {
            find(&status.conditions, type_)
                .is_some_and(|found| found.message.contains("spec.acceptSideEffects"))
        };
        fenced.is_some_and(|found| found.reason == Reason::SideEffectNotAccepted)
            && names_field(on_lock::EPOCH_ACTIVE)
    });
    let status = lock.await.status.unwrap();
    assert_eq!(
        (status.verdict, status.grant.unwrap().state),
        (Some(Verdict::Unproven), GrantState::Pending)
    );
    let is_withheld = |boundary: Option<&WriteBoundary>| {
        let installed = boundary.and_then(|boundary| {
            find(
                &boundary.status.as_ref()?.conditions,
                on_boundary::GUARD_INSTALLED,
            )
        });
        installed.is_some_and(|found| {
            found.status == "False" && found.reason == Reason::SideEffectNotAccepted
        })
    };
    lab.until_boundary("db", "GuardInstalled=False", is_withheld)
        .await;
    assert_eq!(
        text(&db.admin, "select to_regnamespace('fencedlock') is null").await,
        "t"
    );

    patch_spec(&lab, json!({"acceptSideEffects": ["PublishedTables"]})).await;
    lab.until_active("a", 1, "x").await;
    lab.until("a", "Enforced", |status| {
        status.verdict == Some(Verdict::Enforced)
    })
    .await;
}

#[tokio::test]
async fn the_status_lists_the_logins_that_are_exempt_as_members() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    let _operator = enforced(&lab, &db).await;
    let exempt = json!({"exemptRoles": [{"role": db.owner, "reason": "migrations"}], "exemptMembersOf": [db.owner]});
    patch_spec(&lab, json!({"postgres": exempt})).await;
    let login = format!("{}_generated", db.owner);
    text(
        &db.admin,
        &format!("create role {login} login in role {}", db.owner),
    )
    .await;
    let boundaries = Api::<WriteBoundary>::namespaced(lab.admin.clone(), &lab.namespace);
    eventually("the login in the status of a proven boundary", async || {
        let boundary = boundaries.get("db").await.unwrap();
        let status = json!(boundary)["status"].take();
        let is_listed = status["exemptLogins"] == json!({"count": 1, "names": [login]});
        if is_listed && status["verdict"] == "Proven" {
            Ok(())
        } else {
            Err(status)
        }
    })
    .await;
}
