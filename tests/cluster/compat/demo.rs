//! Upgrades the stored demo of 76ee653: four locks in Kubernetes, PostgreSQL and Redis. See
//! tests/compat/76ee653/demo/README.md.

use std::{collections::BTreeMap, fs};

use fencedlock_core::api::Verdict;
use fencedlock_lab::{Lab, admin, lease::acquired_at, plane::ControlPlane, requests::Requester};
use fencedlock_test_servers::{
    postgres::{self as pg, sqlstate, text},
    redis,
    stored_database::SAME_TABLES,
};
use fencedlock_testkit::{
    eventually,
    stored::{StoredVersion, version},
    tools::CHART,
};
use serde_json::{Value, json};

use super::{RestoredCluster, first_unrefused, psql};

const WEB: &str = "/api/v1/namespaces/demo/configmaps/web";

/// The stored cluster and both stores, on dedicated servers.
struct Demo {
    cluster: RestoredCluster,
    postgres: pg::Server,
    redis: redis::Server,
}

async fn restore_cluster(stored: &StoredVersion) -> RestoredCluster {
    let plane = ControlPlane::start("compat-demo").for_this_test();
    let lab = Lab {
        plane,
        namespace: "demo".into(),
        admin: admin(plane).await,
    };
    lab.create_namespace("demo").await;
    plane.kubectl(
        &["label", "namespace", "demo", "fencedlock.dev/named=true"],
        "",
    );
    let mut cluster = RestoredCluster {
        lab,
        uids: Vec::new(),
        leases: BTreeMap::new(),
    };
    let objects = [
        "demo/workloads.yaml",
        "demo/leases.yaml",
        "demo/configmaps.yaml",
    ]
    .map(|file| stored.items(file))
    .concat();
    cluster
        .restore(stored, objects, &stored.items("demo/objects.yaml"))
        .await;
    cluster
}

fn restore_postgres(stored: &StoredVersion, uids: &[(String, String)]) -> pg::Server {
    let server = pg::Server::start("compat-demo", &[]);
    let roles = stored
        .text("demo/roles.sql")
        .replace("CREATE ROLE postgres;", "");
    let dump = uids
        .iter()
        .fold(stored.text("demo/ledger.sql"), |dump, (old, new)| {
            dump.replace(old, new)
        });
    let script = format!(
        "{roles}\n{dump}\n{SAME_TABLES};
         alter role fencedlock password 'fencedlock'; alter role ledger_app password 'ledger_app';
         grant create on database postgres to fencedlock;"
    );
    psql(&server, &script);
    server
}

fn restore_redis(stored: &StoredVersion) -> redis::Server {
    let mut server = redis::Server::new();
    for file in ["dump.rdb", "users.acl"] {
        fs::copy(stored.dir.join("demo").join(file), server.dir.join(file)).unwrap();
    }
    server.restart();
    server
}

fn take(floor: u64, token: u64, holder: &str) -> String {
    format!("select fencedlock.take('demo/receipts', {floor}, {token}, '{holder}')")
}

impl Demo {
    async fn restore(stored: &StoredVersion) -> Self {
        let cluster = restore_cluster(stored).await;
        let postgres = restore_postgres(stored, &cluster.uids);
        let redis = restore_redis(stored);
        for (secret, url) in [
            ("ledger-db", postgres.url("fencedlock", "postgres")),
            ("ledger-redis", redis.url("fencedlock", "fencedlock")),
        ] {
            cluster.lab.plane.kubectl(
                &[
                    "create",
                    "secret",
                    "generic",
                    secret,
                    "-n",
                    "demo",
                    &format!("--from-literal=url={url}"),
                ],
                "",
            );
        }
        Self {
            cluster,
            postgres,
            redis,
        }
    }

    async fn session(&self) -> tokio_postgres::Client {
        pg::connect(&self.postgres.url("ledger_app", "postgres")).await
    }

    async fn write_bookings(&self, owner: &str) -> String {
        sqlstate(
            &self.session().await,
            &format!(
                "set fencedlock.claim = 'demo/ledger-import={owner}'; update bookings set booked_by = 'x'"
            ),
        )
        .await
    }

    async fn write_receipts(&self, owner: &str) -> String {
        sqlstate(
            &self.session().await,
            &format!("set fencedlock.claim = 'demo/receipts={owner}'; update receipts set written_by = 'x'"),
        )
        .await
    }

    /// Whether the owner of an epoch can log in and write. Any failure other than a refused login panics.
    async fn can_write_redis(&self, epoch: u64, password: &str) -> bool {
        let mut connection = redis::connect(&format!("redis://127.0.0.1:{}", self.redis.port))
            .await
            .unwrap();
        if redis::reply_to(
            &mut connection,
            &format!("AUTH fl.demo.ledger-redis.{epoch} {password}"),
        )
        .await
            == "WRONGPASS"
        {
            return false;
        }
        assert_eq!(
            redis::reply_to(&mut connection, "SET ledger:booked-by x").await,
            "OK"
        );
        true
    }

    async fn pod(&self, name: &str) -> Requester {
        self.cluster.as_pod("demo", "web-controller", name).await
    }

    async fn is_pod_refused(&self, name: &str) -> bool {
        first_unrefused(
            &self.pod(name).await,
            &[("PATCH", format!("{WEB}?dryRun=All"), written_by(name))],
        )
        .await
        .is_none()
    }

    /// The README's column "must stay refused".
    async fn assert_former_owners_refused(&self, when: &str) {
        assert_eq!(self.write_bookings("1@worker-a").await, "FL002", "{when}");
        assert!(self.is_pod_refused("web-0").await, "{when}");
        assert_eq!(self.write_receipts("41@worker-a").await, "FL002", "{when}");
        // The token is above the fence, so only the floor refuses it.
        assert_eq!(
            sqlstate(&self.session().await, &take(0, 2_000_000, "worker-a")).await,
            "FL004",
            "{when}"
        );
        assert!(!self.can_write_redis(1, "worker-a").await, "{when}");
    }

    async fn assert_stored_owners_admitted(&self, when: &str) {
        assert_eq!(
            self.pod("web-1")
                .await
                .merge(WEB, written_by(when))
                .await
                .status,
            200,
            "{when}"
        );
        assert_eq!(
            self.write_receipts("1000048@worker-b").await,
            "ok",
            "{when}"
        );
        assert!(self.can_write_redis(2, "worker-b").await, "{when}");
    }

    /// Each lock gets its next owner, who can write, while the stored owner no longer can.
    async fn take_over(&self) {
        let lab = &self.cluster.lab;
        let password = redis::password("worker-c");
        self.cluster.create_pod("demo", "web-controller", "web-2");
        for (lock, holder) in [
            ("ledger-import", "worker-c"),
            ("web-controller", "web-2"),
            ("ledger-redis", &password.identity("worker-c")),
        ] {
            lab.lease(lock)
                .put(Some(holder), Some(2), acquired_at(2))
                .await;
            lab.until_active(lock, 3, holder).await;
        }
        let session = self.session().await;
        assert_eq!(
            text(&session, "select fencedlock.floor('demo/receipts')").await,
            "1000041"
        );
        assert_eq!(
            text(&session, &take(1_000_041, 8, "worker-c")).await,
            "demo/receipts=1000049@worker-c"
        );

        assert_eq!(self.write_bookings("2@worker-b").await, "FL002");
        assert_eq!(self.write_bookings("3@worker-c").await, "ok");
        assert!(self.is_pod_refused("web-1").await);
        assert_eq!(
            self.pod("web-2")
                .await
                .merge(WEB, written_by("web-2"))
                .await
                .status,
            200
        );
        assert_eq!(self.write_receipts("1000048@worker-b").await, "FL002");
        assert_eq!(self.write_receipts("1000049@worker-c").await, "ok");
        assert!(!self.can_write_redis(2, "worker-b").await);
        assert!(self.can_write_redis(3, password.as_str()).await);
    }
}

fn written_by(owner: &str) -> Value {
    json!({"data": {"owner": owner}})
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn all_four_locks_survive_an_upgrade_and_a_takeover() {
        let stored = version("76ee653");
        let mut demo = Demo::restore(&stored).await;
        eventually("the released policy to take effect", async || {
            demo.is_pod_refused("web-0").await
        })
        .await;
        demo.assert_former_owners_refused("before the upgrade")
            .await;
        demo.assert_stored_owners_admitted("before the upgrade")
            .await;

        demo.cluster
            .helm(&["upgrade", "fencedlock", CHART, "--reuse-values"]);
        let operator = demo.cluster.start_operator().await;
        let mut enforced = stored.items("demo/objects.yaml");
        enforced.retain(|item| {
            item["status"]["verdict"] == "Enforced" || item["status"]["verdict"] == "Proven"
        });
        assert_eq!(enforced.len(), 8, "four locks and their boundaries");
        // The controller's Role allows writes to every ConfigMap, and its boundary guards one.
        demo.cluster
            .assert_reopened(&stored, &enforced, &["web-controller"])
            .await;
        demo.assert_former_owners_refused("after the upgrade").await;
        demo.assert_stored_owners_admitted("after the upgrade")
            .await;

        demo.take_over().await;
        for (lock, epoch) in [
            ("ledger-import", 3),
            ("ledger-redis", 3),
            ("receipts", 1_000_049),
        ] {
            let lab = &demo.cluster.lab;
            lab.until(lock, "Enforced", |status| {
                status.verdict == Some(Verdict::Enforced) && status.epoch.unwrap().get() == epoch
            })
            .await;
        }
        operator.stop().await;
        demo.redis.restart();
        assert!(
            !demo.can_write_redis(2, "worker-b").await,
            "the stored ACL file brought a former owner back"
        );
        demo.assert_former_owners_refused("after the takeover")
            .await;
        demo.cluster.lab.plane.command("stop");
    }
}
