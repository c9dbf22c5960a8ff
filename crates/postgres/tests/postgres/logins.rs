//! Mode Observe names the logins that mode Enforce then refuses, before they have written.

use fencedlock_core::api::GuardMode;
use fencedlock_store::{ExamineRequest, RefusedLogins};
use fencedlock_test_servers::{BackendExt, postgres::*};
use serde_json::{Value, json};

use crate::changes::Follower;

const INSERT: &str = "insert into t select floor(random() * 1e9)";

async fn logins(db: &Db, spec: &Value, mode: GuardMode) -> Option<RefusedLogins> {
    db.declared(spec.clone(), mode, 1)
        .report(&ExamineRequest::default())
        .await
        .unwrap()
        .refused_logins
}

/// The server is not shared, because PUBLIC and `pg_write_all_data` would involve other tests' roles.
#[tokio::test]
async fn exactly_the_logins_that_enforce_refuses_are_named() {
    let server = Server::start("logins", &[]);
    let db = Db::on(&server).await;
    let Db {
        name,
        operator,
        owner,
        writer,
        ..
    } = &db;
    let setup = format!(
        "create role editors; create role web; create role pool; grant insert on t to editors, web, pool;
         grant web, pool to {operator}; create view v as table t; create view total as select count(*) from t;
         create table parent (id int primary key); insert into parent values (1);
         alter table t add parent int references parent on delete cascade"
    );
    db.admin.batch_execute(&setup).await.unwrap();
    // The login, its privileges, its write, and the result with and without `sharedWith: [web]`.
    let (refused, shared, denied) = (["FL001"; 2], ["ok", "FL001"], ["42501"; 2]);
    let cases = [
        (
            "a_column",
            "grant update (v) on t to @",
            "update t set v = 'x'",
            refused,
        ),
        ("a_member", "grant editors to @", INSERT, refused),
        (
            "a_member_of_the_writer",
            &*format!("grant {writer} to @"),
            INSERT,
            refused,
        ),
        ("all_data", "grant pg_write_all_data to @", INSERT, refused),
        (
            "cascade",
            "grant delete on parent to @",
            "delete from parent",
            refused,
        ),
        (
            "default_role",
            "grant web, editors to @; alter role @ set role editors",
            INSERT,
            refused,
        ),
        (
            "exempt_owner",
            &*format!("grant {owner} to @"),
            INSERT,
            refused,
        ),
        ("no_cascade", "grant insert on parent to @", INSERT, denied),
        ("no_view", "grant all on total to @", INSERT, denied),
        ("reader", "grant select on t to @", INSERT, denied),
        (
            "set_role",
            "alter role @ noinherit; grant editors to @",
            &*format!("set role editors; {INSERT}"),
            refused,
        ),
        (
            "set_shared_role",
            "alter role @ noinherit; grant web to @",
            &*format!("set role web; {INSERT}"),
            shared,
        ),
        ("shared_member", "grant web to @", INSERT, shared),
        (
            "strong_application",
            "alter role @ createrole; grant insert on t to @",
            INSERT,
            refused,
        ),
        (
            "truncate_only",
            "grant truncate on t to @",
            "truncate t",
            refused,
        ),
        (
            "view",
            "grant update on v to @",
            "update v set v = 'x'",
            refused,
        ),
    ];
    for (login, privileges, ..) in cases {
        let sql = format!("create role @ login password '@'; {privileges}").replace('@', login);
        db.admin.batch_execute(&sql).await.unwrap();
    }
    let others = format!(
        "create role pool_1 login in role pool; create role master login createrole in role {owner}"
    );
    db.admin.batch_execute(&others).await.unwrap();

    let mut exclusive = db.spec();
    exclusive["writerRoles"] = json!([writer, "pool"]);
    exclusive["exemptRoles"] = ["exempt_owner", "master", "strong_application"]
        .map(|role| json!({"role": role, "reason": "r"}))
        .into();
    let mut sharing = exclusive.clone();
    sharing["sharedTables"] = sharing.as_object_mut().unwrap().remove("tables").unwrap();
    sharing["sharedWith"] = json!(["web"]);
    // A superuser is a member of every role, and so of those in `sharedWith`.
    for (index, spec, administrators) in [
        (0, &sharing, &["master"][..]),
        (1, &exclusive, &["master", "postgres"]),
    ] {
        let found = logins(&db, spec, GuardMode::Observe).await.unwrap();
        let expected: Vec<_> = cases
            .iter()
            .filter(|case| case.3[index] == "FL001")
            .map(|case| case.0)
            .collect();
        assert_eq!(found.unlisted, expected);
        assert_eq!(found.workers, [writer.as_str(), "pool_1"]);
        assert_eq!(found.administrators, administrators);

        activate(&db.declared(spec.clone(), GuardMode::Enforce, 1), 1, "a").await;
        assert_eq!(logins(&db, spec, GuardMode::Enforce).await, None);
        for (login, _, write, results) in cases {
            assert_eq!(
                sqlstate(&db.session(login).await, write).await,
                results[index],
                "{login} {spec}"
            );
        }
    }

    let public = format!(
        "create role visitor login; grant insert on t to public; grant connect on database {name} to {operator}"
    );
    db.admin.batch_execute(&public).await.unwrap();
    let is_named = async || {
        logins(&db, &exclusive, GuardMode::Observe)
            .await
            .unwrap()
            .unlisted
            .contains(&"visitor".to_owned())
    };
    assert!(is_named().await);
    db.admin
        .batch_execute(&format!("revoke connect on database {name} from public"))
        .await
        .unwrap();
    assert!(!is_named().await);
}

#[tokio::test]
async fn a_new_grant_causes_an_examination_in_mode_observe() {
    let db = Db::new().await;
    let login = format!("{}_web", db.name);
    db.admin
        .batch_execute(&format!("create role {login} login"))
        .await
        .unwrap();
    let boundary = db.boundary(GuardMode::Observe);
    activate(&boundary, 1, "a").await;
    let mut follower = Follower::settled(&boundary).await;
    assert!(follower.is_quiet());
    db.admin
        .batch_execute(&format!("grant update on t to {login}"))
        .await
        .unwrap();
    follower.expect_change("a grant to another login").await;
}
