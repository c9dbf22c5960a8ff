//! Tables that other users and other locks write too.

use fencedlock_store::Activation;
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use serde_json::json;

#[tokio::test]
async fn other_users_need_no_claim_and_delay_no_takeover() {
    let server = Server::new();
    server.sql("create user stranger identified by 'stranger'; grant insert on app.* to stranger");
    let backend = server.backend(&shared("Enforce", "t"));
    activate(&backend, 1).await;
    let mut open = Vec::new();
    for level in ISOLATION_LEVELS {
        let mut web = server.session("web").await;
        web.text(&format!(
            "set session transaction isolation level {level}; start transaction; {INSERT}"
        ))
        .await;
        open.push(web);
    }
    assert_eq!(
        backend.activate_now(&owner(2)).await,
        Ok(Activation::Activated)
    );
    for web in &mut open {
        web.text("commit").await;
    }
    for (user, claim, expected) in [
        ("web", claim(1), NOT_OWNER),
        ("web", claim(2), OK),
        ("web", "team/b=1@x".to_owned(), OK),
        ("worker", claim(1), NOT_OWNER),
        ("worker", String::new(), NO_CLAIM),
        ("stranger", String::new(), NO_CLAIM),
    ] {
        assert_eq!(
            server.claiming(user, &claim).await.code(INSERT).await,
            expected,
            "{user} {claim}"
        );
    }

    let report = prove(&backend).await;
    assert!(
        limits(&report) == ["NoClaimSeen"] && report.notes()[0].contains("\"stranger\""),
        "{report:#?}"
    );
    assert_eq!(server.worker(2).await.code(INSERT).await, OK);
    for _ in 0..2 {
        assert_eq!(limits(&prove(&backend).await), [""; 0]);
    }
    let mut one_user = shared("Enforce", "t");
    one_user["spec"]["mysql"]["writerUsers"] = json!(["web"]);
    assert_eq!(
        limits(&prove(&server.backend(&one_user)).await),
        ["UnclaimedWritesPass", "NoClaimSeen"]
    );

    // The twin: a guard that admits other users whatever their claim.
    let defective = backend.with_defect("@fencedlock_claim is null and ", "");
    assert!(!is_proven(&examine(&defective).await));
    assert_eq!(
        server.claiming("web", &claim(1)).await.code(INSERT).await,
        OK
    );
}

#[tokio::test]
async fn wildcard_follows_the_schema_and_two_locks_share_a_table() {
    let server = Server::new();
    server.sql("create table app.locks like app.t; create view app.v as select * from app.t");
    let mut wildcard = shared("Enforce", "*");
    wildcard["spec"]["mysql"]["sharedTables"][0]["except"] = json!(["locks"]);
    let backend = server.backend(&wildcard);
    activate(&backend, 2).await;
    prove(&backend).await;
    // A new table delays no takeover, even if it cannot be guarded.
    server.sql("create table app.later like app.t; alter table app.later engine = MyISAM");
    assert_eq!(activate(&backend, 2).await, Activation::Unchanged);
    assert!(!is_proven(&examine(&backend).await));
    server.sql("alter table app.later engine = InnoDB");
    prove(&backend).await;
    let mut former = server.worker(1).await;
    for (table, expected) in [("t", NOT_OWNER), ("later", NOT_OWNER), ("locks", OK)] {
        assert_eq!(
            former
                .code(&format!("insert into app.{table} (v) values ('x')"))
                .await,
            expected
        );
    }

    let of_other_lock = |mut boundary: serde_json::Value| {
        boundary["metadata"]["name"] = "other".into();
        boundary["spec"]["lockRef"]["name"] = "b".into();
        server.backend(&boundary)
    };
    let exclusive = of_other_lock(boundary("Enforce", json!({})));
    assert!(
        examine(&exclusive)
            .await
            .shared()
            .unwrap()
            .contains("team/db")
    );
    assert!(exclusive.activate_now(&owner(5)).await.is_err());
    let sharing = of_other_lock(shared("Enforce", "t"));
    activate(&sharing, 5).await;
    assert_eq!(prove(&sharing).await.others[0].boundary, "team/db");
    prove(&backend).await;
    let other = claim(5).replace("team/a", "team/b");
    for (epoch, expected) in [(2, OK), (1, NOT_OWNER)] {
        assert_eq!(
            server
                .claiming("worker", &format!("{other}\n{}", claim(epoch)))
                .await
                .code(INSERT)
                .await,
            expected
        );
    }

    prove(&server.backend(&shared("Enforce", "t"))).await;
    assert_eq!(
        former.code("insert into app.later (v) values ('x')").await,
        OK
    );
}

#[tokio::test]
async fn only_a_writers_valid_claim_dates_the_last_claim() {
    let server = Server::new();
    let kinds = [
        (boundary("Observe", json!({})), false),
        (boundary("Enforce", json!({})), false),
        (shared("Enforce", "t"), true),
    ];
    for (declared, has_keys) in kinds {
        let backend = server
            .backend(&declared)
            .with_database_epochs(Some(has_keys));
        let current = if has_keys {
            examine(&backend).await;
            server.session("worker").await.take("team/a", "k").await
        } else {
            activate(&backend, 2).await;
            claim(2)
        };
        let claims = format!(
            "fencedlock.{}",
            server.sql("show tables from fencedlock like 'claims%'")
        );
        server.sql(&format!("delete from {claims} where writers is not null"));
        examine(&backend).await;
        server.worker(1).await.code(INSERT).await;
        assert_eq!(
            server.claiming("web", &current).await.code(INSERT).await,
            OK
        );
        assert_eq!(examine(&backend).await.last_claim_at, None);

        // The record is moved 30 hours back. Its time is in the UUID, in units of 100 ns.
        assert_eq!(
            server.claiming("worker", &current).await.code(INSERT).await,
            OK
        );
        examine(&backend).await;
        let id = server.sql(&format!(
            "select id from {claims} where writers is not null"
        ));
        let ticks =
            u64::from_str_radix(&[&id[19..22], &id[13..17], &id[4..12]].concat(), 16).unwrap();
        let time = format!("{:015x}", ticks - 30 * 3600 * 10_000_000 - 600_000_000);
        let older = format!(
            "{}{}-{}-1{}{}",
            &id[..4],
            &time[7..],
            &time[3..7],
            &time[..3],
            &id[22..]
        );
        server.sql(&format!(
            "update {claims} set id = '{older}' where id = '{id}'"
        ));
        for _ in 0..2 {
            let age =
                Timestamp::now().duration_since(examine(&backend).await.last_claim_at.unwrap());
            assert_eq!(age.as_hours(), 30);
        }

        let before = Timestamp::now() - SignedDuration::from_mins(1);
        assert_eq!(
            server.claiming("worker", &current).await.code(INSERT).await,
            OK
        );
        let last = examine(&backend).await.last_claim_at.unwrap();
        assert!((before..=Timestamp::now()).contains(&last), "{last}");
        assert_eq!(
            server.sql(&format!("select count(writers) from {claims}")),
            "1"
        );
    }
}

#[test]
fn offline_audit_predicts_the_limit_and_a_contested_table() {
    let lock = |name: &str, boundary: &str| {
        json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
            "metadata": {"name": name, "namespace": "team"},
            "spec": {"class": "CorrectnessCritical", "purpose": "p", "coordinator": {"lease": {"name": name}},
                "writeBoundaries": [boundary]}})
    };
    let audit = |objects: &[&serde_json::Value]| {
        let dir = tempfile::tempdir().unwrap();
        let documents: Vec<_> = objects.iter().map(ToString::to_string).collect();
        std::fs::write(dir.path().join("all.yaml"), documents.join("\n---\n")).unwrap();
        let output = fencedlock()
            .args(["audit", "all.yaml", "-o", "json"])
            .current_dir(&dir)
            .output()
            .unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    let (first, second) = (lock("a", "db"), lock("b", "other"));
    let mut declared = shared("Enforce", "*");
    let clean = audit(&[&first, &declared]);
    assert!(clean.contains("ProofPending"), "{clean}");

    let mut other = boundary("Enforce", json!({}));
    other["metadata"]["name"] = "other".into();
    other["spec"]["lockRef"]["name"] = "b".into();
    let contested = audit(&[&first, &declared, &second, &other]);
    assert!(contested.contains("guards the same table"), "{contested}");

    declared["spec"]["mysql"]["writerUsers"] = json!(["web"]);
    let limited = audit(&[&first, &declared]);
    assert!(
        limited.contains("UnclaimedWritesPass") && !clean.contains("UnclaimedWritesPass"),
        "{limited}"
    );
}

/// Mode Observe names them before they have written.
#[tokio::test]
async fn users_that_enforce_refuses_are_named() {
    let server = Server::new();
    let grants = [
        ("by_column", "insert (v) on app.t"),
        ("by_pattern", "insert on `ap%`.*"),
        ("by_role", "editors"),
        ("by_schema", "insert on app.*"),
        ("exempt", "insert on app.t"),
        ("global", "insert on *.*"),
        ("reader", "select on app.*"),
    ];
    let users: String = grants
        .map(|(user, grant)| {
            format!("create user {user} identified by '{user}'; grant {grant} to {user};")
        })
        .concat();
    server.sql(&format!(
        "create role editors; grant insert on app.t to editors; {users}"
    ));
    let exempt = ["admin", "exempt"].map(|user| json!({"user": user, "reason": "r"}));
    let refused = [
        "by_column",
        "by_pattern",
        "by_role",
        "by_schema",
        "exempt",
        "global",
    ];

    let mut declared = shared("Observe", "t");
    declared["spec"]["mysql"]["exemptUsers"] = json!(exempt);
    let logins = examine(&server.backend(&declared))
        .await
        .refused_logins
        .unwrap();
    assert_eq!(logins.unlisted, refused);
    assert_eq!(logins.workers, ["worker"]);
    assert!(
        logins.administrators.contains(&"admin".to_owned()),
        "{logins:?}"
    );

    let exclusive = boundary("Observe", json!({"exemptUsers": exempt}));
    let logins = examine(&server.backend(&exclusive))
        .await
        .refused_logins
        .unwrap();
    assert_eq!(logins.unlisted, [&refused[..], &["web"]].concat());

    let enforcing = server.enforcing();
    activate(&enforcing, 1).await;
    assert_eq!(examine(&enforcing).await.refused_logins, None);
    for user in logins.unlisted {
        let mut session = server.session(&user).await;
        if user == "by_role" {
            assert_eq!(session.code("set role editors").await, OK);
        }
        assert_eq!(
            session.code("insert into app.t (v) values (1)").await,
            NO_CLAIM,
            "{user}"
        );
    }
}
