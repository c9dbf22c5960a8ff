//! Upgrades the stored demos with keys on shared tables in PostgreSQL and MariaDB, checked
//! transactions, and a fenced ServiceAccount. See tests/compat/aee2f75/demo/README.md.

use std::{collections::BTreeMap, fs, sync::Arc};

use fencedlock_core::api::Verdict;
use fencedlock_lab::{Lab, admin, lease::acquired_at, plane::ControlPlane, requests::Requester};
use fencedlock_test_servers::{
    mysql::{self, NOT_OWNER, OK},
    postgres::{self as pg, sqlstate, text},
    stored_database::SAME_TABLES,
};
use fencedlock_testkit::{
    eventually,
    stored::{StoredVersion, last_release, version},
    tools::CHART,
};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tokio::sync::Mutex;

use super::{RepeatedWrite, RestoredCluster, psql};

const KEY: &str = "ü 1";
const WRITE_ORDERS: &str = "update orders set id = id";
const WRITE_STOCK: &str = "insert into depot.stock values ()";
/// MariaDB can fail a write with this error while a trigger is replaced.
const DEADLOCK: u16 = 1213;
const FENCE_ROLE: &str = "fencedlock-writer.default.manager";
const FENCE_ANNOTATION: &str = "fencedlock.dev/fence";

/// The stored cluster and both databases, on dedicated servers.
struct Demo {
    cluster: RestoredCluster,
    postgres: pg::Server,
    mariadb: mysql::Server,
    /// The contents of `claims.env`.
    claims: BTreeMap<String, String>,
}

fn sha256(bytes: &[u8]) -> String {
    Sha256::digest(bytes)
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect::<Vec<_>>()
        .concat()
}

async fn restore_cluster(stored: &StoredVersion) -> RestoredCluster {
    let plane = ControlPlane::start(&format!("compat-shared-{}", stored.version)).for_this_test();
    let lab = Lab {
        plane,
        namespace: "default".into(),
        admin: admin(plane).await,
    };
    for command in [
        "create serviceaccount manager",
        "create role manager --verb=get,patch --resource=configmaps --resource-name=state",
        "create rolebinding manager --role=manager --serviceaccount=default:manager",
        "create rolebinding secrets --clusterrole=fencedlock-secrets --serviceaccount=fencedlock:fencedlock",
    ] {
        plane.kubectl(
            &command
                .split(' ')
                .chain(["-n", "default"])
                .collect::<Vec<_>>(),
            "",
        );
    }
    let mut cluster = RestoredCluster {
        lab,
        uids: Vec::new(),
        leases: BTreeMap::new(),
    };
    let (declared, objects): (Vec<_>, Vec<_>) = stored
        .items("demo/objects.yaml")
        .into_iter()
        .partition(is_declaration);
    let status = &declared
        .iter()
        .find(|item| item["metadata"]["name"] == "manager")
        .unwrap()["status"];
    for (pod, uid) in [
        ("manager-a", &status["recentOwners"][0]["podUid"]),
        ("manager-b", &status["grant"]["term"]["podUid"]),
    ] {
        cluster.create_pod("default", "manager", pod);
        cluster.uids.push((
            uid.as_str().unwrap().to_owned(),
            cluster.uid("default", "pod", pod),
        ));
    }
    cluster.restore(stored, objects, &declared).await;
    restore_fence(stored, &cluster);
    cluster
}

fn has_checked_transactions(stored: &StoredVersion) -> bool {
    !["5c6c9cb", "812825b"].contains(&stored.version.as_str())
}

fn is_declaration(item: &Value) -> bool {
    item["apiVersion"] == "fencedlock.dev/v1alpha1"
}

/// Recreates the Role with the ServiceAccount's fence. It contains two hashes that depend on UIDs. A real
/// upgrade changes no UID, so both are computed again as the release did.
fn restore_fence(stored: &StoredVersion, cluster: &RestoredCluster) {
    let policy = "fencedlock-writers-enforce.fencedlock";
    let uids = [
        ("rolebinding", FENCE_ROLE),
        ("validatingadmissionpolicy", policy),
        ("validatingadmissionpolicybinding", policy),
    ]
    .map(|(kind, name)| cluster.uid("fencedlock", kind, name));
    let prefixed: Vec<_> = uids
        .iter()
        .flat_map(|uid| [&uid.len().to_be_bytes(), uid.as_bytes()].concat())
        .collect();

    let roles = stored.items("demo/fence-roles.yaml");
    let role = roles
        .iter()
        .find(|role| role["metadata"]["name"] == FENCE_ROLE)
        .unwrap();
    let old = role["metadata"]["annotations"][FENCE_ANNOTATION]
        .as_str()
        .unwrap();
    let old_fence: Value = serde_json::from_str(old).unwrap();
    let new = cluster.with_new_uids(old).replace(
        old_fence["settings"]["installation"].as_str().unwrap(),
        &sha256(&prefixed)[..16],
    );
    let rules = cluster
        .with_new_uids(&role["rules"].to_string())
        .replace(&sha256(old.as_bytes())[..32], &sha256(new.as_bytes())[..32]);
    let mut owners = role["metadata"]["ownerReferences"].clone();
    owners[0]["uid"] = uids[0].clone().into();
    let role = json!({
        "apiVersion": role["apiVersion"],
        "kind": "Role",
        "metadata": {"name": FENCE_ROLE, "annotations": {FENCE_ANNOTATION: new}, "ownerReferences": owners},
        "rules": serde_json::from_str::<Value>(&rules).unwrap(),
    });
    cluster.lab.plane.kubectl(
        &["create", "-n", "fencedlock", "-f", "-"],
        &role.to_string(),
    );
}

/// Both databases restart the key's retention, so that the fixture never expires.
fn restore_postgres(stored: &StoredVersion, cluster: &RestoredCluster, server: &pg::Server) {
    let roles = ["job", "web", "fencedlock"]
        .map(|role| format!("create role {role} login password '{role}';"))
        .concat();
    let script = format!(
        "create role shop; {roles}
         grant shop, job, web, pg_read_all_stats, pg_signal_backend to fencedlock;
         create database shop owner shop;
         \\connect shop
         {}
         {SAME_TABLES};
         update fencedlock.orders_7f474ac7_keys set taken_at = now();",
        cluster.with_new_uids(&stored.text("demo/postgres.sql"))
    );
    psql(server, &script);
    if has_checked_transactions(stored) {
        psql(
            server,
            "\\connect shop\nupdate fencedlock.bills_67828bc6_keys set taken_at = now()",
        );
    }
}

fn restore_mariadb(stored: &StoredVersion, cluster: &RestoredCluster) -> mysql::Server {
    // The stored boundaries remember this ID.
    let server = mysql::Server::start(&["--server-id=1"]);
    // The dump has binary values, so each byte is treated as one character.
    let dump = fs::read(stored.dir.join("demo/mariadb.sql")).unwrap();
    let dump = cluster.with_new_uids(&dump.into_iter().map(char::from).collect::<String>());
    let file = server.dir.path().join("restore.sql");
    fs::write(
        &file,
        dump.chars()
            .map(|byte| u8::try_from(byte).unwrap())
            .collect::<Vec<_>>(),
    )
    .unwrap();
    server.sql(&stored.text("demo/mariadb-users.sql"));
    server.sql(&format!("source {}", file.display()));
    server.sql(&stored.text("demo/mariadb-grants.sql"));
    server.sql("update fencedlock.key_fences set taken_at = utc_timestamp()");
    server
}

/// True if the pod's write is stored, false if the guard refuses it, and otherwise the response.
async fn write_state(pod: &Requester) -> Result<bool, String> {
    let reply = pod
        .merge(
            "/api/v1/namespaces/default/configmaps/state",
            json!({"data": {"written": "yes"}}),
        )
        .await;
    match reply.status {
        200 => Ok(true),
        403 if reply.message.contains("has no active grant") => Ok(false),
        _ => Err(format!("{reply:?}")),
    }
}

fn keep_writing(pod: &Requester, is_admitted: bool) -> RepeatedWrite {
    let pod = pod.clone();
    RepeatedWrite::start(move || {
        let pod = pod.clone();
        async move {
            let result = write_state(&pod).await;
            (result != Ok(is_admitted)).then(|| format!("{result:?}"))
        }
    })
}

impl Demo {
    async fn restore(stored: &StoredVersion) -> Self {
        let postgres = pg::Server::start(&format!("compat-shared-{}", stored.version), &[]);
        let cluster = restore_cluster(stored).await;
        restore_postgres(stored, &cluster, &postgres);
        let mariadb = restore_mariadb(stored, &cluster);
        for (secret, url) in [
            ("db", postgres.url("fencedlock", "shop")),
            ("mysql", mariadb.url("fencedlock")),
        ] {
            let url = format!("--from-literal=url={url}");
            cluster.lab.plane.kubectl(
                &["create", "secret", "generic", secret, "-n", "default", &url],
                "",
            );
        }
        let claims = stored.text("demo/claims.env");
        let claims = claims.lines().filter_map(|line| line.split_once('='));
        let claims = claims
            .map(|(name, claim)| (name.to_owned(), claim.trim_matches('\'').to_owned()))
            .collect();
        Self {
            cluster,
            postgres,
            mariadb,
            claims,
        }
    }

    async fn job(&self) -> tokio_postgres::Client {
        pg::connect(&self.postgres.url("job", "shop")).await
    }

    async fn write_orders(&self, claim: &str) -> String {
        sqlstate(
            &self.job().await,
            &format!("set fencedlock.claim = '{claim}'; {WRITE_ORDERS}"),
        )
        .await
    }

    async fn write_stock(&self, claim: &str) -> u16 {
        self.mariadb
            .claiming("stock", claim)
            .await
            .code(WRITE_STOCK)
            .await
    }

    /// Repeats the writes of the key's former owners in both databases.
    async fn keep_writing_as_former_owners(&self) -> RepeatedWrite {
        let job = self.job().await;
        let set_claim = format!("set fencedlock.claim = '{}'", self.claims["pg_old"]);
        job.batch_execute(&set_claim).await.unwrap();
        let stock = self.mariadb.claiming("stock", &self.claims["my_old"]).await;
        let sessions = Arc::new((job, Mutex::new(stock)));

        RepeatedWrite::start(move || {
            let sessions = Arc::clone(&sessions);
            async move {
                let orders = sqlstate(&sessions.0, WRITE_ORDERS).await;
                let stock = sessions.1.lock().await.code(WRITE_STOCK).await;
                let is_refused = orders == "FL002" && [NOT_OWNER, DEADLOCK].contains(&stock);
                (!is_refused).then(|| format!("PostgreSQL: {orders}, MariaDB: {stock}"))
            }
        })
    }

    async fn assert_databases_admit_only_stored_owners(&self, when: &str) {
        assert_eq!(
            self.write_orders(&self.claims["pg_old"]).await,
            "FL002",
            "{when}"
        );
        assert_eq!(
            self.write_orders(&self.claims["pg_new"]).await,
            "ok",
            "{when}"
        );
        assert_eq!(
            self.write_stock(&self.claims["my_old"]).await,
            NOT_OWNER,
            "{when}"
        );
        assert_eq!(self.write_stock(&self.claims["my_new"]).await, OK, "{when}");
    }

    /// Begins a checked transaction in PostgreSQL and one in MariaDB, and returns their results.
    async fn enter(&self, bills_claim: &str, picks_claim: &str) -> (String, u16) {
        let web = pg::connect(&self.postgres.url("web", "shop")).await;
        let bills = sqlstate(
            &web,
            &format!("begin; select fencedlock.enter('{bills_claim}'); commit"),
        )
        .await;

        let mut web = self.mariadb.session("web").await;
        assert_eq!(web.code("begin").await, OK);
        let picks = web
            .code(&format!("call fencedlock.enter('{picks_claim}')"))
            .await;
        assert_eq!(web.code("rollback").await, OK);

        (bills, picks)
    }

    /// The stored owners of the checked keys are admitted until the next take, and the former ones never.
    async fn take_checked_keys(&self) {
        let (admitted, refused) = (("ok".to_owned(), OK), ("FL002".to_owned(), NOT_OWNER));
        let claims = &self.claims;
        assert_eq!(
            self.enter(&claims["pg_checked_old"], &claims["my_checked_old"])
                .await,
            refused
        );
        assert_eq!(
            self.enter(&claims["pg_checked_new"], &claims["my_checked_new"])
                .await,
            admitted
        );

        let web = pg::connect(&self.postgres.url("web", "shop")).await;
        let ticket = "fencedlock.ticket('default/bills')";
        let bills = text(
            &web,
            &format!("select fencedlock.take_checked('default/bills', {ticket}, '{KEY}')"),
        )
        .await;
        assert!(bills.starts_with("default/bills=3@"), "{bills}");

        let mut web = self.mariadb.session("web").await;
        let ticket = web.text("call fencedlock.ticket('default/picks')").await;
        let picks = web
            .text(&format!(
                "call fencedlock.take_checked('default/picks', {ticket}, '{KEY}')"
            ))
            .await;
        assert!(picks.starts_with("default/picks=3@"), "{picks}");

        assert_eq!(
            self.enter(&claims["pg_checked_new"], &claims["my_checked_new"])
                .await,
            refused
        );
        assert_eq!(self.enter(&bills, &picks).await, admitted);
    }

    /// The key gets its next owner in both databases, who can write, while the stored owner no longer can.
    async fn take_keys(&self) {
        let take = format!(
            "select fencedlock.take_key('default/orders', fencedlock.ticket('default/orders'), '{KEY}')"
        );
        let claim = text(&self.job().await, &take).await;
        assert!(claim.starts_with("default/orders=3@"), "{claim}");
        assert_eq!(self.write_orders(&self.claims["pg_new"]).await, "FL002");
        assert_eq!(self.write_orders(&claim).await, "ok");

        let mut session = self.mariadb.session("stock").await;
        let ticket = session
            .text("call fencedlock.ticket('default/stock')")
            .await;
        let claim = session
            .text(&format!(
                "call fencedlock.take_key('default/stock', {ticket}, '{KEY}')"
            ))
            .await;
        assert!(claim.starts_with("default/stock=3@"), "{claim}");
        assert_eq!(self.write_stock(&self.claims["my_new"]).await, NOT_OWNER);
        assert_eq!(self.write_stock(&claim).await, OK);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn all_locks_survive_an_upgrade_and_a_takeover() {
    upgrade_and_take_over(last_release()).await;
}

async fn upgrade_and_take_over(stored: StoredVersion) {
    let demo = Demo::restore(&stored).await;
    let (cluster, lab) = (&demo.cluster, &demo.cluster.lab);
    let former = cluster.as_pod("default", "manager", "manager-a").await;
    let owner = cluster.as_pod("default", "manager", "manager-b").await;
    eventually("the released policy to take effect", async || {
        write_state(&former).await == Ok(false) && write_state(&owner).await == Ok(true)
    })
    .await;
    demo.assert_databases_admit_only_stored_owners("before the upgrade")
        .await;

    let (refused, admitted) = (keep_writing(&former, false), keep_writing(&owner, true));
    let in_databases = demo.keep_writing_as_former_owners().await;
    cluster.helm(&["upgrade", "fencedlock", CHART, "--reuse-values"]);
    let operator = cluster.start_operator().await;
    let declared: Vec<_> = stored
        .items("demo/objects.yaml")
        .into_iter()
        .filter(is_declaration)
        .collect();
    let locks = if has_checked_transactions(&stored) {
        5
    } else {
        3
    };
    assert_eq!(declared.len(), 2 * locks, "each lock has one boundary");
    cluster.assert_reopened(&stored, &declared, &[]).await;
    demo.assert_databases_admit_only_stored_owners("after the upgrade")
        .await;
    in_databases
        .assert_always_as_expected("the key's former owners")
        .await;
    admitted
        .assert_always_as_expected("the ServiceAccount's owner")
        .await;
    let status = lab.fencedlock(&["status", "manager"]);
    assert!(status.contains("does not know this controller"), "{status}");

    demo.take_keys().await;
    if has_checked_transactions(&stored) {
        demo.take_checked_keys().await;
    }
    cluster.create_pod("default", "manager", "manager-c");
    lab.lease("manager")
        .put(Some("manager-c"), None, acquired_at(2))
        .await;
    lab.until_active("manager", 3, "manager-c").await;
    assert_eq!(write_state(&owner).await, Ok(false));
    assert_eq!(
        write_state(&cluster.as_pod("default", "manager", "manager-c").await).await,
        Ok(true)
    );
    for lock in ["orders", "stock", "manager"] {
        lab.until(lock, "Enforced", |status| {
            status.verdict == Some(Verdict::Enforced)
        })
        .await;
    }
    refused
        .assert_always_as_expected("the ServiceAccount's former owner")
        .await;
    operator.stop().await;
    lab.plane.command("stop");
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn so_do_those_of_5c6c9cb() {
        upgrade_and_take_over(version("5c6c9cb")).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn so_do_those_of_812825b() {
        upgrade_and_take_over(version("812825b")).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn so_do_those_of_92b3672() {
        upgrade_and_take_over(version("92b3672")).await;
    }
}
