//! `spec.connection` with real Secrets and servers: vendors' shapes, rotation, and edits of other Secrets.

use std::{fs, path::Path, process::Command};

use fencedlock_core::api::{BoundaryVerdict, WriteBoundary};
use fencedlock_lab::{Lab, lease::acquired_at};
use fencedlock_registry::BuiltInBackends;
use fencedlock_store::Backends;
use fencedlock_test_servers::{
    postgres::{Db, Server, connect, text},
    redis as redis_server,
};
use fencedlock_testkit::eventually;
use k8s_openapi::api::core::v1::Secret;
use kube::{Api, api::PostParams};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::postgres::{boundary, critical_lock};

/// A password that a URL would have to encode.
const PASSWORD: &str = "p@ss/w%rd +&?";

/// A certificate authority with its files in a temporary folder.
struct Authority(TempDir);

impl Authority {
    fn new(name: &str) -> Self {
        let authority = Self(TempDir::new().unwrap());
        authority.openssl(&format!("-subj /CN={name} -keyout ca.key -out ca.crt"));
        authority
    }

    fn openssl(&self, arguments: &str) {
        let arguments =
            format!("req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes {arguments}");
        let output = Command::new("openssl")
            .args(arguments.split(' '))
            .current_dir(&self.0)
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    fn path(&self, file: &str) -> String {
        self.0.path().join(file).display().to_string()
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.path(file)).unwrap()
    }

    /// Issues a certificate for a role and for 127.0.0.1, and returns it as a Secret's data.
    fn issue(&self, role: &str) -> Value {
        self.openssl(&format!(
            "-subj /CN={role} -CA ca.crt -CAkey ca.key -addext subjectAltName=IP:127.0.0.1 -addext \
             basicConstraints=critical,CA:FALSE -keyout tls.key -out tls.crt"
        ));
        json!({"tls.crt": self.read("tls.crt"), "tls.key": self.read("tls.key")})
    }
}

/// A PostgreSQL server whose certificates and login method a test changes.
struct TlsServer(Server);

impl TlsServer {
    fn start(name: &str) -> Self {
        Self(Server::start(name, &["ssl_ca_file=../ca.crt"]))
    }

    /// Sets the CAs of the server's and the clients' certificates, and the login method of all roles except the
    /// superuser. They need TLS. Existing sessions of the operator are terminated.
    async fn configure(&self, server_ca: &Authority, client_ca: &Authority, method: &str) {
        server_ca.issue("server");
        let rules = format!(
            "host all postgres 127.0.0.1/32 scram-sha-256\nhostssl all all 127.0.0.1/32 {method}\n"
        );
        for (file, content) in [
            ("data/server.crt", server_ca.read("tls.crt")),
            ("data/server.key", server_ca.read("tls.key")),
            ("ca.crt", client_ca.read("ca.crt")),
            ("data/pg_hba.conf", rules),
        ] {
            fs::write(self.0.dir.join(file), content).unwrap();
        }
        let query =
            async |sql| text(&connect(&self.0.url("postgres", "postgres")).await, sql).await;
        let loaded_at = query("select pg_conf_load_time()").await;
        self.0.command("reload");
        eventually("the reload", async || {
            query("select pg_conf_load_time()").await != loaded_at
        })
        .await;
        query("select count(pg_terminate_backend(pid)) from pg_stat_activity where application_name = 'fencedlock'")
            .await;
    }
}

/// Creates a Secret, or replaces all its keys.
async fn put_secret(lab: &Lab, name: &str, data: Value) {
    let secrets = Api::<Secret>::namespaced(lab.admin.clone(), &lab.namespace);
    let secret =
        serde_json::from_value(json!({"metadata": {"name": name}, "stringData": data})).unwrap();
    if secrets.get_opt(name).await.unwrap().is_some() {
        secrets
            .replace(name, &PostParams::default(), &secret)
            .await
            .unwrap();
    } else {
        secrets
            .create(&PostParams::default(), &secret)
            .await
            .unwrap();
    }
}

/// Connects as the operator would for this spec, and returns `ok` or the error.
async fn try_connection(lab: &Lab, spec: &Value) -> String {
    let spec = serde_json::from_value(spec.clone()).unwrap();
    let mut boundary = WriteBoundary::new("db", spec);
    boundary.metadata.namespace = Some(lab.namespace.clone());
    let backend = BuiltInBackends::new(lab.admin.clone())
        .reader(&boundary)
        .unwrap();
    let outcome = backend
        .observe()
        .await
        .map_or_else(|error| error.to_string(), |_| "ok".to_owned());
    assert!(!outcome.contains(PASSWORD), "{outcome}");
    outcome
}

async fn assert_connection_fails(lab: &Lab, spec: &Value, expected: &str) {
    let outcome = try_connection(lab, spec).await;
    assert!(
        outcome.contains(expected),
        "expected {expected:?}: {outcome}"
    );
}

/// A boundary that logs in with key `password` of Secret `db`.
fn with_password(db: &Db, tls: Value) -> Value {
    let mut spec = boundary(db, "Enforce");
    spec["postgres"]
        .as_object_mut()
        .unwrap()
        .remove("connection");
    spec["connection"] = json!({"secretName": "db", "host": "127.0.0.1", "port": db.port, "database": db.name,
        "user": db.operator, "passwordKey": "password", "tls": tls});
    spec
}

fn other_secrets() -> Value {
    json!({"caSecretKeyRef": {"name": "ca", "key": "ca.crt"}, "clientSecretName": "client"})
}

async fn set_password(db: &Db, role: &str, password: &str) {
    db.admin
        .batch_execute(&format!("alter role {role} password '{password}'"))
        .await
        .unwrap();
}

#[tokio::test]
async fn other_secrets_cannot_redirect_the_password_or_weaken_tls() {
    let lab = Lab::new().await;
    let server = TlsServer::start("other-secrets");
    let db = Db::on(&server.0).await;
    set_password(&db, &db.operator, PASSWORD).await;
    let [ca, replacement] = ["real", "replacement"].map(Authority::new);
    server.configure(&ca, &ca, "scram-sha-256").await;
    let spec = with_password(&db, other_secrets());
    put_secret(
        &lab,
        "db",
        json!({"password": PASSWORD, "ca.crt": ca.read("ca.crt")}),
    )
    .await;
    assert_connection_fails(
        &lab,
        &spec,
        r#"tls.caSecretKeyRef: Secret "ca" does not exist"#,
    )
    .await;

    // Only the certificates count.
    let mut extra = ca.issue(&db.operator);
    for key in ["url", "host", "port", "user", "password", "sslmode"] {
        extra[key] = "/unusable".into();
    }
    extra["ca.crt"] = ca.read("ca.crt").into();
    put_secret(&lab, "ca", extra.clone()).await;
    put_secret(&lab, "client", extra).await;
    assert_eq!(try_connection(&lab, &spec).await, "ok");

    // Nothing falls back to no verification, or to the right CA in the other two Secrets.
    for (data, expected) in [
        (json!({}), "does not exist"),
        (json!({"ca.crt": ""}), "is empty"),
        (json!({"ca.crt": "junk"}), r#"key "ca.crt" of Secret "ca""#),
        (
            json!({"ca.crt": replacement.read("ca.crt")}),
            "UnknownIssuer",
        ),
    ] {
        put_secret(&lab, "ca", data).await;
        assert_connection_fails(&lab, &spec, expected).await;
    }

    // A server with a certificate of the replaced CA gets no password, and cannot skip the login either.
    let mut trusting = spec.clone();
    trusting["connection"]["tls"]["trustCaEditors"] = true.into();
    for method in ["password", "trust"] {
        server.configure(&replacement, &ca, method).await;
        assert_connection_fails(&lab, &spec, "did not prove that it knows the password").await;
        assert_eq!(try_connection(&lab, &trusting).await, "ok", "{method}");
    }

    for (data, expected) in [
        (json!({}), "needs the keys tls.crt and tls.key"),
        (
            json!({"tls.crt": ca.read("ca.crt"), "tls.key": PASSWORD}),
            r#"of Secret "client" must be"#,
        ),
    ] {
        put_secret(&lab, "client", data).await;
        assert_connection_fails(&lab, &trusting, expected).await;
    }
    assert_connection_fails(
        &lab,
        &with_password(&db, json!({"publicRoots": true})),
        "UnknownIssuer",
    )
    .await;
}

#[tokio::test]
async fn urls_take_logins_and_certificates_from_secrets_and_files() {
    let lab = Lab::new().await;
    let server = TlsServer::start("urls");
    let db = Db::on(&server.0).await;
    db.fenced(1, "x").await;
    let role = &db.operator;
    set_password(&db, role, PASSWORD).await;
    let ca = Authority::new("ca");
    server
        .configure(&ca, &ca, "scram-sha-256 clientcert=verify-full")
        .await;
    let location = format!("127.0.0.1:{}/{}", db.port, db.name);
    let encoded = "p%40ss%2Fw%25rd+%2B%26%3F";
    let jdbc = format!("jdbc:postgresql://{location}?password={encoded}&user={role}");
    let url = format!(
        "postgresql://{role}:{}@{location}?sslmode=verify-full",
        encoded.replace('+', "%20")
    );
    let mut data = ca.issue(role);
    for (key, value) in [
        ("ca.crt", &ca.read("ca.crt")),
        ("jdbc-uri", &jdbc),
        (
            "plain",
            &format!("jdbc:postgresql://{location}?sslmode=disable&currentSchema=app"),
        ),
        ("username", role),
        ("password", &PASSWORD.to_owned()),
        ("url", &url),
        (
            "url-with-certificate",
            &format!("{url}&sslcert=/tls/tls.crt&sslkey=/tls/tls.key"),
        ),
    ] {
        data[key] = json!(value);
    }
    put_secret(&lab, "db", data).await;

    let mut spec = with_password(&db, json!({}));
    spec["connection"] = json!({"secretName": "db", "urlKey": "jdbc-uri"});
    assert_eq!(try_connection(&lab, &spec).await, "ok");
    spec["connection"] = json!({"secretName": "db", "urlKey": "plain"});
    assert_connection_fails(&lab, &spec, "set user or userKey").await;
    spec["connection"]["userKey"] = "username".into();
    spec["connection"]["passwordKey"] = "password".into();
    assert_eq!(
        try_connection(&lab, &spec).await,
        "ok",
        "the spec's TLS mode replaces the URL's"
    );

    let mut spec = boundary(&db, "Enforce");
    assert_connection_fails(&lab, &spec, "requires a valid client certificate").await;
    spec["postgres"]["connection"]["secretKeyRef"]["key"] = "url-with-certificate".into();
    assert_eq!(try_connection(&lab, &spec).await, "ok");
    put_secret(
        &lab,
        "db",
        json!({"url-with-certificate": format!("{url}&sslcert=/tls/tls.crt")}),
    )
    .await;
    assert_connection_fails(&lab, &spec, "add them to the Secret as tls.crt and tls.key").await;

    let remove_guard = |roots: &Authority| {
        let files = format!(
            "sslrootcert=system&sslcert={}&sslkey={}",
            ca.path("tls.crt"),
            ca.path("tls.key")
        );
        let output = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
            .args(["guard", "remove", "db", "-n", "team", "--yes"])
            .env("FENCEDLOCK_DATABASE_URL", format!("{jdbc}&{files}"))
            .env_remove("SSL_CERT_DIR")
            .env("SSL_CERT_FILE", roots.path("ca.crt"))
            .output()
            .unwrap();
        (
            output.status.success(),
            String::from_utf8(output.stderr).unwrap(),
        )
    };
    let (is_removed, message) = remove_guard(&Authority::new("other"));
    assert!(
        !is_removed && message.contains("UnknownIssuer"),
        "{message}"
    );
    let (is_removed, message) = remove_guard(&ca);
    assert!(is_removed, "{message}");
}

#[tokio::test]
async fn redis_takes_separate_keys_and_trusts_another_secrets_ca_only_on_request() {
    let lab = Lab::new().await;
    let mut server = redis_server::Server::new();
    let tls_port = server.enable_tls();
    let [certificate, key] =
        ["cert.pem", "key.pem"].map(|file| fs::read_to_string(server.dir.join(file)).unwrap());
    put_secret(&lab, "db", json!({"redis-password": "op"})).await;
    put_secret(&lab, "ca", json!({"ca.crt": certificate})).await;
    put_secret(
        &lab,
        "client",
        json!({"tls.crt": certificate, "tls.key": key}),
    )
    .await;
    let mut spec = json!({"lockRef": {"name": "a"}, "type": "Redis", "redis": {"keys": ["ledger:*"]},
        "connection": {"secretName": "db", "host": "127.0.0.1", "port": server.port, "user": "fencedlock",
            "passwordKey": "redis-password", "tls": {"mode": "Disable"}}});
    assert_eq!(try_connection(&lab, &spec).await, "ok");

    spec["connection"]["port"] = tls_port.into();
    spec["connection"]["tls"] = other_secrets();
    assert_connection_fails(&lab, &spec, "set tls.trustCaEditors: true").await;
    spec["connection"]["tls"]["trustCaEditors"] = true.into();
    assert_eq!(try_connection(&lab, &spec).await, "ok");
    put_secret(&lab, "ca", json!({"ca.crt": "junk"})).await;
    assert_connection_fails(&lab, &spec, "certificate").await;
}

mod extended {
    use super::*;

    /// Only the examples' host and port are replaced. The role has `pg_monitor` instead of `pg_read_all_stats`, as
    /// on RDS.
    #[tokio::test]
    async fn each_example_is_proven_with_its_vendors_secrets() {
        let lab = Lab::new().await;
        let server = TlsServer::start("vendors");
        let port = server.0.port;
        let root = connect(&server.0.url("postgres", "postgres")).await;
        root.batch_execute("create database ledger").await.unwrap();
        let admin = connect(&server.0.url("postgres", "ledger")).await;
        let setup = "create role fencedlock login; create role ledger_owner; create role ledger_app login;
        create table bookings (id int); alter table bookings owner to ledger_owner;
        grant select, insert on bookings to ledger_app; grant create on database ledger to fencedlock;
        grant ledger_owner, ledger_app, pg_monitor, pg_signal_backend to fencedlock";
        admin.batch_execute(setup).await.unwrap();
        let ca = Authority::new("ledger");
        let bundle = Authority::new("other-region").read("ca.crt") + &ca.read("ca.crt");
        let login = json!({"username": "fencedlock", "password": PASSWORD});
        let cnpg_ca = (
            "ledger-ca",
            json!({"ca.crt": ca.read("ca.crt"), "ca.key": ca.read("ca.key")}),
        );
        let rds = json!({"engine": "postgres", "host": "127.0.0.1", "port": port.to_string(), "dbname": "ledger",
            "username": "fencedlock", "password": PASSWORD});
        let pooler = "create function user_search(uname text) returns name language sql security definer as \
                      'select usename from pg_shadow where usename = $1'; revoke all on function user_search from public";
        let md5 =
            format!("set password_encryption = md5; alter role fencedlock password '{PASSWORD}'");
        let examples = [
            (
                "cloudnative-pg",
                "scram-sha-256",
                pooler,
                vec![("ledger-fencedlock", login.clone()), cnpg_ca.clone()],
            ),
            (
                "cloudnative-pg-certificate",
                "cert",
                "drop function user_search",
                vec![("ledger-fencedlock-tls", ca.issue("fencedlock")), cnpg_ca],
            ),
            (
                "rds",
                "md5",
                "",
                vec![
                    ("ledger-fencedlock", rds),
                    ("rds-ca", json!({"global-bundle.pem": bundle})),
                ],
            ),
            (
                "zalando",
                "md5",
                &md5,
                vec![(
                    "fencedlock.ledger.credentials.postgresql.acid.zalan.do",
                    login,
                )],
            ),
            (
                "bitnami",
                "reject",
                "reassign owned by fencedlock to postgres; drop owned by fencedlock; drop role fencedlock",
                vec![(
                    "ledger-postgresql",
                    json!({"postgres-password": "postgres", "password": "x"}),
                )],
            ),
        ];
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/secrets");
        assert_eq!(
            fs::read_dir(&folder).unwrap().count(),
            examples.len(),
            "an example has no test"
        );
        admin
            .batch_execute(&format!("alter role fencedlock password '{PASSWORD}'"))
            .await
            .unwrap();
        lab.bind_secrets().await;
        let mut lock = critical_lock();
        lock["writeBoundaries"] = json!(["ledger-db"]);
        lab.declare_spec("ledger-import", lock).await;

        for (name, method, sql, secrets) in examples {
            admin.batch_execute(sql).await.unwrap();
            server.configure(&ca, &ca, method).await;
            for (name, data) in secrets {
                put_secret(&lab, name, data).await;
            }
            let example = fs::read_to_string(folder.join(format!("{name}.yaml"))).unwrap();
            let mut example: Value = serde_saphyr::from_str(&example).unwrap();
            example["spec"]["mode"] = "Enforce".into();
            let connection = &mut example["spec"]["connection"];
            if connection.get("host").is_some() {
                connection["host"] = "127.0.0.1".into();
                connection["port"] = port.into();
            }
            lab.plane.kubectl(
                &["apply", "-n", &lab.namespace, "-f", "-"],
                &example.to_string(),
            );
            let operator = lab.operator_with_defaults().await;
            let is_proven = |boundary: Option<&WriteBoundary>| {
                boundary.is_some_and(|boundary| {
                    boundary.status.as_ref().is_some_and(|status| {
                        status.observed_generation == boundary.metadata.generation
                            && status.verdict == Some(BoundaryVerdict::Proven)
                    })
                })
            };
            lab.until_boundary("ledger-db", &format!("{name} to be proven"), is_proven)
                .await;
            operator.stop().await;
        }
    }

    /// Each takeover needs a new login of the same operator process.
    #[tokio::test]
    async fn password_ca_and_client_certificate_rotate_without_a_restart() {
        const METHOD: &str = "scram-sha-256 clientcert=verify-full";
        let lab = Lab::new().await;
        let server = TlsServer::start("rotation");
        let db = Db::on(&server.0).await;
        let [old, new] = ["old", "new"].map(Authority::new);
        server.configure(&old, &old, METHOD).await;
        put_secret(&lab, "db", json!({"password": db.operator})).await;
        put_secret(&lab, "ca", json!({"ca.crt": old.read("ca.crt")})).await;
        put_secret(&lab, "client", old.issue(&db.operator)).await;
        lab.bind_secrets().await;
        let spec = with_password(&db, other_secrets());
        lab.declare_boundary("db", spec.clone()).await;
        lab.declare_spec("a", critical_lock()).await;
        let _operator = lab.operator_with_defaults().await;
        let take_over = async |epoch: u8| {
            let holder = format!("worker-{epoch}");
            lab.lease("a")
                .put(Some(&holder), Some(epoch.into()), acquired_at(epoch.into()))
                .await;
            lab.until_active("a", epoch.into(), &holder).await;
        };
        take_over(1).await;

        set_password(&db, &db.operator, PASSWORD).await;
        for (epoch, server_ca, client_ca, error, secret, data) in [
            (
                2,
                &old,
                &old,
                "password authentication failed",
                "db",
                json!({"password": PASSWORD}),
            ),
            (
                3,
                &new,
                &old,
                "UnknownIssuer",
                "ca",
                json!({"ca.crt": new.read("ca.crt")}),
            ),
            (
                4,
                &new,
                &new,
                "spec.connection: ",
                "client",
                new.issue(&db.operator),
            ),
        ] {
            server.configure(server_ca, client_ca, METHOD).await;
            assert_connection_fails(&lab, &spec, error).await;
            put_secret(&lab, secret, data).await;
            take_over(epoch).await;
        }
    }
}
