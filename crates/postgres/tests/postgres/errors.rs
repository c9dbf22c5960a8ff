//! Invalid input: errors name the field and the fix, and omit the secret. The boundary is neither proven nor
//! violated.

use std::{collections::BTreeSet, sync::Arc};

use fencedlock_core::api::{GuardMode, PostgresBoundary};
use fencedlock_postgres::{BoundaryRef, Postgres};
use fencedlock_store::{Backend, ConnectionSource, ExamineRequest, StoreError};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Db, Server, text, texts, until},
};
use serde_json::{Value, json};

fn boundary(url: &str, authorities: Option<Vec<u8>>, spec: Value) -> Postgres {
    let spec: PostgresBoundary = serde_json::from_value(spec).unwrap();
    let access = ConnectionSource::Given {
        url: url.to_owned(),
        authorities,
    };
    let id = BoundaryRef {
        namespace: "team",
        boundary: "db",
        lock: "writer",
        uid: "uid",
        generation: 1,
    };
    Postgres::new(access, id, spec, GuardMode::Enforce, Arc::default())
}

async fn error(url: &str, spec: Value) -> StoreError {
    match boundary(url, None, spec)
        .examine_now(&ExamineRequest::default())
        .await
    {
        Ok(examined) => StoreError::refused(
            examined
                .unfinished()
                .expect("the examination is unfinished"),
        ),
        Err(error) => error,
    }
}

#[tokio::test]
async fn errors_name_the_invalid_field() {
    let db = Db::new().await;
    let good = db.url(&db.operator);
    let port = db.port;
    let with = |change: &dyn Fn(&mut Value)| {
        let mut spec = db.spec();
        change(&mut spec);
        spec
    };
    let missing_table = with(&|spec| spec["tables"][0]["name"] = "nowhere".into());
    let missing_schema = with(&|spec| spec["tables"][0]["schema"] = "nowhere".into());
    let missing_role = with(&|spec| spec["writerRoles"] = json!(["nobody_at_all"]));
    let not_a_member = with(&|spec| spec["writerRoles"] = json!(["pg_monitor"]));
    db.admin
        .batch_execute("create view v as select 1 as id")
        .await
        .unwrap();
    let a_view = with(&|spec| spec["tables"][0]["name"] = "v".into());
    let secret = "hunter2";
    for (url, spec, expected) in [
        (
            good.replace(&format!(":{}@", db.operator), &format!(":{secret}@")),
            db.spec(),
            "password authentication failed",
        ),
        (
            good.replace(&format!(":{}@", db.operator), &format!(":p@{secret}/w#rd@")),
            db.spec(),
            "percent-encode",
        ),
        (
            good.replace(&format!("/{}?", db.name), "/nowhere?"),
            db.spec(),
            "nowhere",
        ),
        (
            good.replace(&port.to_string(), "1"),
            db.spec(),
            "127.0.0.1:1",
        ),
        (
            good.replace("127.0.0.1", "no-such-host.invalid"),
            db.spec(),
            "no-such-host.invalid",
        ),
        (
            good.clone(),
            missing_table,
            "spec.postgres.tables[0]: there is no table \"public\".\"nowhere\"",
        ),
        (
            good.clone(),
            missing_schema,
            "spec.postgres.tables[0]: there is no table \"nowhere\".\"t\"",
        ),
        (
            good.clone(),
            a_view,
            "spec.postgres.tables[0]: \"public\".\"v\" is not a table",
        ),
        (
            good.clone(),
            missing_role,
            "spec.postgres.writerRoles[0]: there is no role \"nobody_at_all\"",
        ),
        (
            good.clone(),
            not_a_member,
            "spec.postgres.writerRoles[0]: the operator's role cannot become",
        ),
        (
            db.url(&db.writer),
            json!({"connection": {"secretKeyRef": {"name": "s", "key": "url"}},
                "tables": [{"schema": "public", "name": "t"}]}),
            "fencedlock guard print",
        ),
    ] {
        let message = error(&url, spec).await.to_string();
        assert!(message.contains(expected), "{expected}: {message}");
        assert!(
            !message.contains(secret) && !message.contains("postgresql://"),
            "{message}"
        );
    }
}

/// TLS by the URL's sslmode, as libpq does it.
#[tokio::test]
async fn tls_follows_the_urls_sslmode() {
    let server = Server::shared();
    let db = Db::on(server).await;
    let authority = std::fs::read(server.dir.join("ca.crt")).expect("the server has a certificate");
    let connects = async |mode: &str, host: &str, authorities: Option<&[u8]>| {
        let url = db
            .url(&db.operator)
            .replace("sslmode=disable", &format!("sslmode={mode}"))
            .replace("127.0.0.1", host);
        let observed = boundary(&url, authorities.map(<[u8]>::to_vec), db.spec())
            .observe()
            .await;
        observed.map(|_| ()).map_err(|error| error.to_string())
    };
    for mode in ["disable", "allow", "prefer", "require"] {
        assert_eq!(connects(mode, "127.0.0.1", None).await, Ok(()), "{mode}");
    }
    for (mode, host) in [
        ("require", "127.0.0.1"),
        ("verify-ca", "127.0.0.1"),
        ("verify-ca", "localhost"),
        ("verify-full", "localhost"),
    ] {
        assert_eq!(
            connects(mode, host, Some(&authority)).await,
            Ok(()),
            "{mode} {host}"
        );
    }
    let wrong_name = connects("verify-full", "127.0.0.1", Some(&authority))
        .await
        .unwrap_err();
    assert!(wrong_name.contains("certificate"), "{wrong_name}");
    let other = Server::start("tls", &[]);
    let other_ca = std::fs::read(other.dir.join("ca.crt")).unwrap();
    for mode in ["require", "verify-ca", "verify-full"] {
        let refused = connects(mode, "localhost", Some(&other_ca))
            .await
            .unwrap_err();
        assert!(refused.contains("certificate"), "{mode}: {refused}");
    }
    let modes: BTreeSet<_> = texts(
        &db.admin,
        "select ssl::text from pg_stat_ssl where pid = pg_backend_pid()",
    )
    .await;
    assert_eq!(
        modes,
        ["false".to_owned()].into(),
        "the server also accepts connections without TLS"
    );
}

#[tokio::test]
async fn an_unverified_server_gets_no_password_in_clear_text() {
    const WITHHELD: Option<&str> = Some("asks for the password in clear text");
    const NO_TLS: Option<&str> = Some("does not support TLS");

    let server = Server::start("clear-text", &[]);
    let db = Db::on(&server).await;
    let authority = std::fs::read(server.dir.join("ca.crt")).unwrap();
    let url = db.url(&db.operator).replace("sslmode=disable", "");
    let by_address = url.replace(&format!("127.0.0.1:{}", db.port), "");
    let by_address = format!("{by_address}hostaddr=127.0.0.1&port={}", db.port);
    let with_mode = |mode: &str| format!("{url}sslmode={mode}");

    // The URL, whether it has a CA, and the errors with TLS on and off. SCRAM has those other than `WITHHELD`.
    let cases = [
        (url.clone(), false, [WITHHELD, WITHHELD]),
        (by_address, false, [WITHHELD, WITHHELD]),
        (with_mode("prefer"), true, [WITHHELD, WITHHELD]),
        (with_mode("require"), false, [WITHHELD, NO_TLS]),
        (url.clone(), true, [None, NO_TLS]),
        (with_mode("verify-ca"), true, [None, NO_TLS]),
        (with_mode("disable"), false, [None, None]),
    ];
    for (index, ssl) in ["on", "off"].into_iter().enumerate() {
        text(&db.admin, &format!("alter system set ssl = {ssl}")).await;

        for method in ["scram-sha-256", "password"] {
            let rule = format!("host all all 127.0.0.1/32 {method}\n");
            std::fs::write(server.dir.join("data/pg_hba.conf"), rule).unwrap();
            let loaded = text(&db.admin, "select pg_conf_load_time()").await;
            server.command("reload");
            until(
                &db.admin,
                &format!("select pg_conf_load_time() > '{loaded}'"),
                "t",
            )
            .await;

            for (url, has_ca, errors) in &cases {
                let expected =
                    errors[index].filter(|_| method == "password" || errors[index] != WITHHELD);
                let boundary = boundary(url, has_ca.then(|| authority.clone()), db.spec());
                let error = boundary
                    .observe()
                    .await
                    .err()
                    .map(|error| error.to_string());
                assert!(
                    error.is_some() == expected.is_some()
                        && error
                            .as_deref()
                            .unwrap_or_default()
                            .contains(expected.unwrap_or_default()),
                    "ssl {ssl}, {method}, {url}, CA {has_ca}: {error:?}"
                );
            }
        }
    }
}

mod extended {
    use super::*;

    /// Covers several hosts of which one is reachable, a Unix socket, and special characters in the password.
    #[tokio::test]
    async fn urls_that_psql_accepts_are_accepted() {
        let server = Server::start("socket", &["unix_socket_directories=/tmp"]);
        let db = Db::on(&server).await;
        db.admin
            .batch_execute(&format!("alter role {} password 'p+w#x y'", db.operator))
            .await
            .unwrap();
        let role = &db.operator;
        let port = db.port;
        let name = &db.name;
        let ca = server.dir.join("ca.crt");
        for url in [
            format!(
                "postgresql://{role}:p+w#x%20y@127.0.0.1:1,127.0.0.1:{port}/{name}?target_session_attrs=primary"
            ),
            format!(
                "postgres://{role}:p+w%23x y@/{name}?host=/tmp&port={port}&sslmode=verify-full"
            ),
            format!(
                "postgresql://localhost/{name}?port={port}&user={role}&password=p%2Bw#x%20y&\
                 sslmode=verify-full&sslrootcert={}",
                ca.display()
            ),
        ] {
            let psql = std::process::Command::new("psql")
                .args(["-XAtqc", "select 1", &url])
                .output()
                .unwrap();
            assert!(
                psql.status.success(),
                "{url}: {}",
                String::from_utf8_lossy(&psql.stderr)
            );
            boundary(&url, None, db.spec())
                .observe()
                .await
                .unwrap_or_else(|error| panic!("{url}: {error}"));
        }
    }
}
