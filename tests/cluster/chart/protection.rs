//! The policies that keep an audited team from removing a finding. Each refusal has its nearest healthy change beside it.

use fencedlock_testkit::eventually;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};

use super::{Team, external, merged, postgres};

fn lock(name: &str, extra: &Value) -> String {
    let spec = json!({"class": "CorrectnessCritical", "purpose": "p", "coordinator": {"lease": {"name": name}}});
    json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock", "metadata": {"name": name},
        "spec": merged(spec, extra)})
    .to_string()
}

fn acceptance(days: i64) -> Value {
    let expires = Timestamp::now() + SignedDuration::from_hours(24 * days);
    json!({"riskAcceptance": {"covers": ["CannotEnforce"], "acceptedBy": "mail", "reason": "r", "compensation": "c",
        "expires": expires.strftime("%FT%TZ").to_string()}})
}

/// A team with a critical lock `a`, its enforcing boundary `db`, and a lock `cache` that is only for efficiency.
async fn team() -> Team {
    let team = Team::new().await;
    for object in [
        lock("a", &json!({"writeBoundaries": ["db", "mail"]})),
        lock(
            "cache",
            &json!({"class": "EfficiencyOnly", "writeBoundaries": ["other"]}),
        ),
        postgres("db", &json!({"mode": "Enforce"})),
    ] {
        assert_allowed(team.create_as("owner", &object));
    }
    team
}

/// Installs the policies with one more value, and waits until they refuse the request.
async fn protect(team: &Team, value: &str, refusal: &str, request: impl Fn() -> (bool, String)) {
    assert_allowed(request());

    let namespace = &team.lab.namespace;
    let values = [
        &*format!("--set=namespaces={{{namespace}}}"),
        &format!("--set=admission.{value}"),
    ];
    team.lab
        .apply_templates(&format!("r-{namespace}"), &["protection"], &values);
    eventually("the policy to take effect", async || {
        request().1.contains(refusal)
    })
    .await;
}

fn try_patch(team: &Team, user: &str, object: &str, spec: &Value) -> (bool, String) {
    let patch = json!({"spec": spec}).to_string();
    team.try_as(
        user,
        &[
            "patch",
            object,
            "--dry-run=server",
            "--type=merge",
            "-p",
            &patch,
        ],
        "",
    )
}

fn try_create(team: &Team, user: &str, object: &str) -> (bool, String) {
    team.try_as(user, &["create", "--dry-run=server", "-f", "-"], object)
}

fn try_delete(team: &Team, user: &str, object: &str) -> (bool, String) {
    team.try_as(user, &["delete", "--dry-run=server", object], "")
}

#[track_caller]
fn assert_allowed((is_allowed, message): (bool, String)) {
    assert!(is_allowed, "{message}");
}

#[track_caller]
fn assert_refused((is_allowed, message): (bool, String), refusal: &str) {
    assert!(!is_allowed && message.contains(refusal), "{message}");
}

#[tokio::test]
async fn by_default_only_weakening_a_critical_lock_needs_acceptrisk() {
    let team = team().await;
    let downgrade = json!({"class": "EfficiencyOnly"});
    protect(&team, "enabled=true", "acceptrisk", || {
        try_patch(&team, "editor", "fl/a", &downgrade)
    })
    .await;

    for (spec, refusal) in [
        (downgrade, "changing the class"),
        (
            json!({"writeBoundaries": ["db", "other"]}),
            "removing mail from",
        ),
        (json!({"writeBoundaries": null}), "removing db, mail from"),
    ] {
        assert_refused(try_patch(&team, "editor", "fl/a", &spec), refusal);
        assert_allowed(try_patch(&team, "admin", "fl/a", &spec));
    }

    for (object, spec) in [
        (
            "fl/a",
            json!({"writeBoundaries": ["mail", "new", "db"], "purpose": "q"}),
        ),
        ("fl/cache", json!({"writeBoundaries": null})),
        ("fl/cache", json!({"class": "CorrectnessCritical"})),
        ("wb/db", json!({"mode": "Observe"})),
    ] {
        assert_allowed(try_patch(&team, "owner", object, &spec));
    }
    assert_allowed(try_delete(&team, "editor", "fl/a"));
}

#[tokio::test]
async fn by_default_only_a_deletion_that_can_open_a_guard_needs_acceptrisk() {
    let team = team().await;
    for (name, mode) in [("opens", "Enforce"), ("trial", "Observe")] {
        let boundary = postgres(name, &json!({"mode": mode, "deletionPolicy": "Open"}));
        assert_allowed(team.create_as("owner", &boundary));
    }
    protect(&team, "enabled=true", "acceptrisk", || {
        try_delete(&team, "editor", "wb/opens")
    })
    .await;

    assert_allowed(try_delete(&team, "admin", "wb/opens"));
    assert_allowed(try_delete(&team, "editor", "wb/trial"));
    assert_allowed(try_delete(&team, "editor", "wb/db"));

    for (lock, policy, is_allowed) in [
        ("fl/a", None, true),
        ("fl/a", Some("Open"), false),
        ("fl/cache", Some("Open"), true),
    ] {
        let mut entries =
            json!([{"name": "db", "mode": "Enforce"}, {"name": "opens", "mode": "Enforce"}]);
        if let Some(policy) = policy {
            entries[1]["deletionPolicy"] = policy.into();
        }
        let status = json!({"status": {"boundaries": entries}});
        let patch = [
            "patch",
            lock,
            "-n",
            &team.lab.namespace,
            "--subresource=status",
            "--type=merge",
            "-p",
            &status.to_string(),
        ];
        team.lab.plane.kubectl(&patch, "");

        let (was_allowed, message) = try_delete(&team, "editor", lock);
        assert_eq!(was_allowed, is_allowed, "{lock} {policy:?}: {message}");
        assert_allowed(try_delete(&team, "admin", lock));
    }
}

#[tokio::test]
async fn the_row_of_a_deleted_critical_lock_is_no_way_to_downgrade_it() {
    let team = Team::new().await;
    for (name, class) in [
        ("critical", "CorrectnessCritical"),
        ("cache", "EfficiencyOnly"),
    ] {
        let spec = json!({"discovered": "Lease/a", "coordinator": {"lease": {"name": "a"}}});
        team.lab.declare_spec(name, spec).await;

        let status = json!({"status": {"deletedLock": {"name": "a", "class": class, "at": "2027-01-01T00:00:00Z"}}});
        let patch = [
            "patch",
            "fl",
            name,
            "-n",
            &team.lab.namespace,
            "--subresource=status",
            "--type=merge",
            "-p",
            &status.to_string(),
        ];
        team.lab.plane.kubectl(&patch, "");
    }

    let downgrade = json!({"class": "EfficiencyOnly"});
    protect(&team, "enabled=true", "acceptrisk", || {
        try_patch(&team, "editor", "fl/critical", &downgrade)
    })
    .await;

    assert_allowed(try_patch(&team, "admin", "fl/critical", &downgrade));
    assert_allowed(try_patch(&team, "editor", "fl/cache", &downgrade));
    assert_allowed(try_patch(
        &team,
        "editor",
        "fl/critical",
        &json!({"class": "CorrectnessCritical"}),
    ));
}

#[tokio::test]
async fn protected_deletions_need_acceptrisk_until_the_namespace_is_deleted() {
    let team = team().await;
    protect(&team, "protectDeletions=true", "acceptrisk", || {
        try_delete(&team, "editor", "fl/a")
    })
    .await;

    assert_refused(try_delete(&team, "editor", "wb/db"), "acceptrisk");
    let all = format!(
        "/apis/fencedlock.dev/v1alpha1/namespaces/{}/writeboundaries",
        team.lab.namespace
    );
    let delete_all = || team.try_as("editor", &["delete", "--raw", &all], "");
    assert_refused(delete_all(), "acceptrisk");
    assert_allowed(try_delete(&team, "editor", "fl/cache"));
    assert_allowed(try_delete(&team, "admin", "fl/a"));

    // The namespace's controller deletes each collection like this, and has no acceptrisk either.
    team.lab.plane.kubectl(
        &["delete", "namespace", &team.lab.namespace, "--wait=false"],
        "",
    );
    eventually("the deletion to be allowed", async || delete_all().0).await;
}

#[tokio::test]
async fn a_protected_guard_observes_again_only_with_acceptrisk() {
    let team = team().await;
    let observe = json!({"mode": "Observe"});
    protect(&team, "protectEnforce=true", "acceptrisk", || {
        try_patch(&team, "owner", "wb/db", &observe)
    })
    .await;

    assert_refused(
        try_patch(&team, "owner", "wb/db", &json!({"mode": null})),
        "acceptrisk",
    );
    assert_allowed(try_patch(&team, "admin", "wb/db", &observe));
    assert_allowed(try_patch(
        &team,
        "owner",
        "wb/db",
        &json!({"proof": {"interval": "1m"}}),
    ));
    assert_allowed(try_create(&team, "owner", &postgres("new", &observe)));
}

#[tokio::test]
async fn only_a_new_critical_lock_requires_a_boundary() {
    let team = team().await;
    assert_allowed(team.create_as("editor", &lock("stored", &json!({}))));
    let bare = lock("new", &json!({}));
    protect(&team, "requireBoundary=true", "requires a boundary", || {
        try_create(&team, "admin", &bare)
    })
    .await;

    let upgrade = json!({"class": "CorrectnessCritical", "writeBoundaries": null});
    assert_refused(
        try_patch(&team, "editor", "fl/cache", &upgrade),
        "requires a boundary",
    );
    assert_allowed(try_patch(
        &team,
        "editor",
        "fl/stored",
        &json!({"purpose": "q"}),
    ));
    for spec in [
        json!({"writeBoundaries": ["db"]}),
        json!({"class": "EfficiencyOnly"}),
    ] {
        assert_allowed(try_create(&team, "editor", &lock("new", &spec)));
    }
}

#[tokio::test]
async fn only_a_changed_acceptance_is_limited() {
    let team = team().await;
    assert_allowed(team.create_as("admin", &external("mail", &acceptance(900))));
    let long = external("new", &acceptance(91));
    protect(&team, "maxAcceptanceDays=90", "at most 90 days", || {
        try_create(&team, "admin", &long)
    })
    .await;

    assert_allowed(try_create(
        &team,
        "admin",
        &external("new", &acceptance(89)),
    ));
    assert_refused(
        try_patch(&team, "admin", "wb/mail", &acceptance(91)),
        "at most 90 days",
    );
    for spec in [
        acceptance(89),
        json!({"riskAcceptance": null}),
        json!({"external": {"receiver": "post"}}),
    ] {
        assert_allowed(try_patch(&team, "admin", "wb/mail", &spec));
    }

    // The time of the request comes from the managed fields, which a client can send itself.
    let future = json!({"manager": "other", "operation": "Update", "apiVersion": "fencedlock.dev/v1alpha1",
        "time": "2999-01-01T00:00:00Z", "fieldsType": "FieldsV1", "fieldsV1": {"f:spec": {"f:riskAcceptance": {"f:expires": {}}}}});
    for (entry, refusal) in [
        (future, "at most 90 days"),
        (json!({}), "cannot be checked"),
    ] {
        let patch =
            json!({"metadata": {"managedFields": [entry]}, "spec": acceptance(91)}).to_string();
        assert_refused(
            team.try_as(
                "admin",
                &["patch", "wb/mail", "--type=merge", "-p", &patch],
                "",
            ),
            refusal,
        );
    }
}
