//! Logins that a secret manager creates and drops as members of a permanent role.

use fencedlock_core::api::{GuardMode, LimitName, WritesPerEpoch};
use fencedlock_store::ExamineRequest;
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Server, is_proven, text},
};
use serde_json::{Value, json};

use super::application::{Application, recipe};
use crate::{
    changes::Follower,
    conditional::{App, HELD},
    shared::world::{WRITE, limits, run},
};

/// An application whose database belongs to the role `APP_dba`, which is exempt.
async fn with_administrator() -> Application {
    let mut application =
        Application::unguarded(Server::shared(), (GuardMode::Enforce, false)).await;
    application
        .world
        .admin("create role APP_dba in role OWNER")
        .await;
    application.world.spec["sharedWith"] = json!([application.world.web]);
    application.world.admin("alter role OWNER nologin").await;
    let documented = recipe("yaml", "exemptMembersOf")
        .replace("dba", &format!("{}_dba", application.world.db.writer));
    let documented: Value = serde_saphyr::from_str(&documented).unwrap();
    application.world.spec["exemptRoles"] = documented["postgres"]["exemptRoles"].clone();
    application.world.spec["exemptMembersOf"] = documented["postgres"]["exemptMembersOf"].clone();
    application.install().await;
    application
}

#[tokio::test]
async fn an_exemption_extends_to_members_only_on_request() {
    let mut application = with_administrator().await;
    let name = |suffix: &str| format!("{}_{suffix}", application.world.db.writer);
    let logins = vec![name("v1"), name("v2")];
    let create = "create role APP_v1 login in role APP_dba; create role APP_team in role APP_dba; \
                  create role APP_v2 login in role APP_team";
    application.world.admin(create).await;
    application.check("two new logins").await;
    assert_eq!(application.report(true).await.exempt_logins, Some(logins));

    application.world.spec["exemptMembersOf"] = json!([]);
    let (verdict, message) = application.verdict().await;
    assert_eq!(verdict, "Unproven BypassFound");
    assert!(message.contains("or exemptMembersOf: ["), "{message}");
    assert_eq!(
        application.report(true).await.exempt_logins,
        Some(Vec::new())
    );
}

#[tokio::test]
async fn an_exemption_never_extends_to_a_writer_or_its_member() {
    let application = with_administrator().await;
    application.check("the installation").await;
    // The second privilege is the exempt role's own.
    for privilege in [
        "grant OWNER to APP_dba",
        "revoke OWNER from APP_dba; grant trigger on t to APP_dba",
    ] {
        application.world.admin(privilege).await;
        application
            .world
            .admin("create role APP_v1 login in role APP_dba, APP")
            .await;
        let (verdict, message) = application.verdict().await;
        assert_eq!(verdict, "Unproven BypassFound", "{privilege}");
        assert!(
            message.contains("never covers a member of a writer role"),
            "{message}"
        );
        assert_eq!(
            application.report(true).await.exempt_logins,
            Some(Vec::new())
        );
        application.world.admin("drop role APP_v1").await;
    }
    application.world.admin("grant APP_dba to APP").await;
    assert_eq!(application.verdict().await.0, "Violated BypassFound");
}

#[tokio::test]
async fn a_new_exempt_login_is_noticed_between_examinations() {
    let application = with_administrator().await;
    let boundary = application.boundary();
    application.check("the installation").await;
    let mut follower = Follower::settled(&boundary).await;
    follower
        .expect_change("the first poll of shared tables")
        .await;
    assert!(follower.is_quiet());
    application
        .world
        .admin("create role APP_v1 login in role APP_dba")
        .await;
    follower.expect_change("the new login").await;
}

#[tokio::test]
async fn an_exemption_extends_to_members_for_a_conditional_update() {
    let app = App::on(Server::shared(), "last_fence bigint not null default 0").await;
    let (owner, writer) = (&app.db.owner, &app.db.writer);
    let sql = format!(
        "grant update (holder) on report to {writer}; create role {writer}_dba in role {owner}; create role \
         {writer}_v1 login in role {writer}_dba"
    );
    text(&app.db.admin, &sql).await;
    let mut spec = app.spec(HELD);
    spec["exemptRoles"] = json!([{"role": format!("{writer}_dba"), "reason": "runs the database"}]);
    let boundary = app.declared(spec.clone(), WritesPerEpoch::Many);
    assert!(!is_proven(
        &boundary
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap()
    ));

    spec["exemptMembersOf"] = json!([format!("{writer}_dba")]);
    let boundary = app.declared(spec, WritesPerEpoch::Many);
    let report = boundary.report(&ExamineRequest::default()).await.unwrap();
    assert!(is_proven(&report), "{report:?}");
    assert_eq!(report.exempt_logins, Some(vec![format!("{writer}_v1")]));
}

#[tokio::test]
async fn members_of_the_one_role_inherit_its_limit_and_nothing_more() {
    let mut application =
        Application::unguarded(Server::shared(), (GuardMode::Enforce, false)).await;
    let owner = json!([application.world.db.owner]);
    (
        application.world.spec["writerRoles"],
        application.world.spec["sharedWith"],
    ) = (owner.clone(), owner);
    application.install().await;
    let create = "create role APP_v1 login password 'APP_v1' in role OWNER; create role APP_v2 login noinherit in role OWNER";
    application.world.admin(create).await;
    let login = application
        .world
        .db
        .session(&format!("{}_v1", application.world.db.writer))
        .await;
    assert_eq!(run(&login, WRITE).await, "ok");
    assert_eq!(
        run(
            &login,
            &format!("set fencedlock.claim = 'team/writer=7@worker'; {WRITE}")
        )
        .await,
        "FL002"
    );
    assert_eq!(
        run(
            &login,
            &format!("set fencedlock.claim = 'team/writer=8@worker'; {WRITE}")
        )
        .await,
        "ok"
    );
    let examination = application.report(true).await;
    assert!(is_proven(&examination), "{:?}", examination.bypasses());
    assert_eq!(limits(&examination), [LimitName::UnclaimedWritesPass]);

    application
        .world
        .admin("grant trigger on t to APP_v1")
        .await;
    let bypasses = application.report(true).await.bypasses();
    assert!(
        bypasses.len() == 1 && bypasses[0].message.contains("has TRIGGER"),
        "{bypasses:?}"
    );
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn an_exemption_that_matches_no_role_is_reported() {
        let mut application = with_administrator().await;
        let unknown = async |application: &Application| {
            application
                .report(true)
                .await
                .notes()
                .into_iter()
                .find(|note| note.contains("no role"))
        };
        assert_eq!(unknown(&application).await, None);
        application.world.spec["exemptRoles"]
            .as_array_mut()
            .unwrap()
            .push(json!({"role": "v_*", "reason": "rotates"}));
        assert!(
            unknown(&application)
                .await
                .unwrap()
                .contains("there is no role \"v_*\"")
        );
        application.check("an exemption without a role").await;

        let manifest = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "WriteBoundary", "metadata": {"name": "db"},
            "spec": {"lockRef": {"name": "writer"}, "type": "Postgres", "mode": "Enforce", "postgres": application.world.spec}});
        let (_, output) = crate::manual::fencedlock(&["audit", "-"], &manifest.to_string(), None);
        assert!(
            output.contains("spec.postgres.exemptRoles[1].role")
                && !output.contains("exemptRoles[0]"),
            "{output}"
        );
    }
}
