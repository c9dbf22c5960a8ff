//! `fencedlock init` with a server's catalogue. tests/cluster/init.rs runs its `database.sh`.

use std::fs;

use fencedlock_test_servers::mysql::*;
use serde_json::{Value, json};

/// The generated boundary, and roles.sql.
type Generated = (Value, String);

/// Runs `init` for the Job `team/a`. Returns its error output if it fails.
fn init(url: Option<&str>, flags: &[&str]) -> Result<Generated, String> {
    let directory = tempfile::tempdir().unwrap();
    let pod = json!({"containers": [{"name": "job", "image": "mariadb", "command": ["mariadb"]}]});
    let job = json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "a", "namespace": "team"},
        "spec": {"template": {"spec": pod}}});
    fs::write(directory.path().join("job.json"), job.to_string()).unwrap();
    let mut command = fencedlock();
    command.args(
        "init job/a -f job.json -o . --class CorrectnessCritical --purpose p --image i".split(' '),
    );
    command
        .env_remove("FENCEDLOCK_DATABASE_URL")
        .envs(url.map(|url| ("FENCEDLOCK_DATABASE_URL", url)));
    let output = command
        .args(flags)
        .current_dir(&directory)
        .output()
        .unwrap();
    if !output.status.success() {
        return Err(String::from_utf8(output.stderr).unwrap());
    }
    let read = |name: &str| fs::read_to_string(directory.path().join(name)).unwrap();
    for name in [
        "README.md",
        "database.sh",
        "roles.sql",
        "manifests/lock.yaml",
        "manifests/rbac.yaml",
    ] {
        assert!(!read(name).contains(":admin@"), "{name} has the password");
    }
    let boundary =
        serde_saphyr::from_str(read("manifests/lock.yaml").split_once("\n---\n").unwrap().1)
            .unwrap();
    Ok((boundary, read("roles.sql")))
}

#[test]
fn flags_replace_the_connection() {
    let flags = [
        "--database-type",
        "mariadb",
        "--table",
        "app.*",
        "--writer-role",
        "worker",
        "--operator-role",
        "fencedlock",
    ];
    let (boundary, sql) = init(None, &flags).unwrap();
    assert_eq!(
        boundary["spec"]["mysql"]["sharedTables"],
        json!([{"schema": "app", "name": "*"}])
    );
    assert_eq!(sql, print(&boundary, &[]));
}

#[tokio::test]
async fn proposed_boundary_is_proven_with_only_the_generated_sql() {
    let server = Server::new();
    server.sql(
        "drop user fencedlock; create user migration, reader; grant alter on app.t to migration;
         grant select on app.* to reader; create table app.`it's ``é``` like app.t;
         create schema other; create table other.t like app.t; grant insert on other.t to web; create schema unmigrated",
    );
    let (admin, web) = (server.url("admin"), server.url("web"));
    for (url, flags, expected) in [
        (&admin, &[][..], "These may write: migration, web, worker."),
        (&format!("{admin}/unmigrated"), &[], "has no table yet"),
        (&admin, &["--writer-role", "admin"], "is an administrator"),
        (
            &admin,
            &["--writer-role", "worker", "--table", "app.typo"],
            "has no table",
        ),
        (&admin, &["--database-type", "Postgres"], "is for MySQL"),
        (
            &admin.replace("mysql:", "mongodb:"),
            &[],
            "use a postgresql://, mysql:// or redis:// URL",
        ),
        (&web, &[], "needs SELECT on *.*"),
    ] {
        let error = init(Some(url), flags).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }

    let flags = ["--writer-role", "worker", "--operator-role", "fencedlock"];
    let (mut boundary, sql) = init(Some(&admin), &flags).unwrap();
    let expected = json!({
        "connection": {"secretKeyRef": {"name": "a-fencedlock", "key": "url"}},
        "sharedTables": [{"schema": "app", "name": "it's `é`"}, {"schema": "app", "name": "t"}],
        "writerUsers": ["worker"],
        "sharedWith": ["migration", "web"],
        "exemptUsers": [{"user": "admin", "reason": "database administrator"}],
    });
    assert_eq!(boundary["spec"]["mysql"], expected);
    assert_eq!(server.triggers(), "0");

    server.sql(&format!(
        "create user fencedlock identified by 'fencedlock';\n{sql}"
    ));
    let mut unclaimed = server.session("worker").await;
    assert_eq!(unclaimed.code(INSERT).await, OK);
    assert_eq!(examine(&server.backend(&boundary)).await.refused, Some(1));
    // The operator's user is not proposed once it exists.
    assert_eq!(
        init(Some(&admin), &["--writer-role", "worker"]).unwrap().0,
        boundary
    );

    boundary["spec"]["mode"] = "Enforce".into();
    let backend = server.backend(&boundary);
    activate(&backend, 2).await;
    let (mut owner, mut former) = (server.worker(2).await, server.worker(1).await);
    assert_eq!(
        [
            owner.code(INSERT).await,
            server.session("web").await.code(INSERT).await
        ],
        [OK, OK]
    );
    assert_eq!(
        [former.code(INSERT).await, unclaimed.code(INSERT).await],
        [NOT_OWNER, NO_CLAIM]
    );
    assert_eq!(limits(&prove(&backend).await), [""; 0]);

    server.sql("grant all on app.* to worker");
    let (one_account, _) = init(Some(&admin), &["--writer-role", "worker"]).unwrap();
    assert_eq!(
        one_account["spec"]["mysql"]["sharedWith"],
        json!(["migration", "web", "worker"])
    );
}
