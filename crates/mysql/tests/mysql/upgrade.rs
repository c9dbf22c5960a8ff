//! Guards that earlier releases installed.

use std::{cell::Cell, fs};

use fencedlock_mysql::MySql;
use fencedlock_store::{
    Activation, Backend, Examination, ExamineError, ExamineRequest, MovedBy, restore::GuardHistory,
};
use fencedlock_test_servers::{BackendExt, FindingsExt, mysql::*};
use fencedlock_testkit::{eventually, stored::versions};
use serde_json::{Value, json};

const WRITE: &str = "insert into depot.stock () values ()";
const DEFINERS: &str = "select group_concat(distinct substring_index(definer, '@', 1)), count(*) from \
                        information_schema.triggers where trigger_schema = 'depot'";

/// A server with the guard `default/stock` that a release stored, and sessions of its two last owners.
struct Stored {
    server: Server,
    declared: Value,
    backend: MySql,
    current: Session,
    former: Session,
}

impl Stored {
    /// Loads the sample of a stored format. The first release has format 1.
    async fn load(format: usize) -> Self {
        let demo = versions()[format - 1].dir.join("demo");
        let file = |name: &str| fs::read(demo.join(name)).unwrap();
        let text = |name: &str| String::from_utf8(file(name)).unwrap();
        let server = Server::start(&[]);
        server.sql(&text("mariadb-users.sql"));
        server.load(&file("mariadb.sql"));
        let terminate = if is_mariadb() {
            "CONNECTION ADMIN"
        } else {
            "CONNECTION_ADMIN, SHOW_ROUTINE, XA_RECOVER_ADMIN"
        };
        let grants = text("mariadb-grants.sql").replace(", REPLICATION MASTER ADMIN", "");
        server.sql(&grants.replace("CONNECTION ADMIN", terminate));
        if !is_mariadb() && format >= 4 {
            server.sql(&as_on_mysql(&server));
        }
        // Otherwise the key expires a year after it was recorded.
        server.sql("update fencedlock.key_fences set taken_at = utc_timestamp()");
        let claims = text("claims.env");
        let recorded = |name: &str| {
            claims
                .lines()
                .find_map(|line| line.strip_prefix(name))
                .unwrap()
                .trim_matches(['=', '\''])
        };
        let declared = json!({
            "apiVersion": "fencedlock.dev/v1alpha1",
            "kind": "WriteBoundary",
            "metadata": {"name": "stock", "namespace": "default", "uid": "u", "generation": 1},
            "spec": {"lockRef": {"name": "stock"}, "type": "MySQL", "mode": "Enforce", "mysql": {
                "connection": {"secretKeyRef": {"name": "mysql", "key": "url"}},
                "sharedTables": [{"schema": "depot", "name": "stock"}],
                "writerUsers": ["stock"], "sharedWith": ["web"], "keyRetention": "8760h"}},
        });
        let backend = server.backend(&declared).with_database_epochs(Some(true));
        let current = server.claiming("stock", recorded("my_new")).await;
        let former = server.claiming("stock", recorded("my_old")).await;
        Self {
            server,
            declared,
            backend,
            current,
            former,
        }
    }

    /// Tests the guard while both owners write.
    async fn examine_under_writes(&mut self, request: &ExamineRequest) -> Examination {
        let is_done = Cell::new(false);
        let examine = async {
            // An attempt may find the table busy.
            let report = eventually("the examination", async || {
                self.backend.report(request).await
            })
            .await;
            is_done.set(true);
            report
        };
        let write = async {
            while !is_done.get() {
                let attempt = format!("start transaction; {WRITE}");
                assert_eq!(
                    [
                        self.current.code(&attempt).await,
                        self.current.code("rollback").await
                    ],
                    [OK, OK]
                );
                assert_eq!(self.former.code(WRITE).await, NOT_OWNER);
            }
        };
        tokio::join!(examine, write).0
    }

    /// Connects a replica, which postpones an upgrade. It lacks the stored tables, so it stops applying.
    async fn connect_replica(&self) -> Server {
        self.server.sql(
            "create user admin identified by 'admin'; grant replication slave on *.* to admin",
        );
        let replica = Server::start(&[]);
        replica.follow(&self.server);
        let is_connected = async || self.server.sql("show processlist").contains("Binlog Dump");
        eventually("the replica to connect", is_connected).await;
        replica
    }

    /// Asserts that a worker library can hold a key.
    async fn assert_holds(&self) {
        let mut worker = self.server.session("stock").await;
        let begin = "call fencedlock.begin_hold('default/stock', 'held', null, true, null)";
        let answer = worker.text(begin).await;
        let claim = answer.strip_prefix("taken enforced required ").unwrap();

        worker.claim(claim).await;
        assert_eq!(worker.code(WRITE).await, OK);
        let end = "call fencedlock.end_hold('default/stock', @fencedlock_claim, true)";
        assert_eq!(worker.text(end).await, "enforced required");
    }

    /// Whether a new owner that follows the protocol on one connection sees a commit that follows its first write.
    async fn starts_no_snapshot(&self) -> bool {
        let mut owner = self.server.session("stock").await;
        let claim = owner.take("default/stock", "other").await;
        owner.claim(&claim).await;
        owner.text(&format!("start transaction; {WRITE}")).await;
        let count = "select count(*) from depot.stock";
        let others: u64 = self
            .server
            .sql_as("web", &format!("{WRITE}; {count}"))
            .parse()
            .unwrap();
        owner.text(&format!("{count}; rollback")).await == (others + 1).to_string()
    }
}

/// Asserts that a report voids the proof, names the step that upgrades the guard, and still has the guard's counts.
fn assert_postponed(report: &Examination, step: &str) {
    let (_, cause) = report.findings.unproven_cause().unwrap();
    assert!(
        cause.contains("can admit a former owner") && cause.contains(step),
        "{report:#?}"
    );
    assert!(!is_proven(report) && report.voids_proof, "{report:#?}");
    assert!(
        report.unfinished().is_none() && report.keys.is_some() && report.refused.is_some(),
        "{report:#?}"
    );
}

#[tokio::test]
async fn an_upgrade_creates_no_routine_beside_a_replica_until_the_boundary_accepts_it() {
    for format in [3, 4] {
        let mut stored = Stored::load(format).await;
        let _replica = stored.connect_replica().await;
        let routines = "select routine_name, created from information_schema.routines where routine_schema = 'fencedlock'";
        let before = stored.server.sql(routines);
        let report = stored.backend.report(&known()).await.unwrap();
        assert!(
            format!("{report:?}").contains("FilteredReplicas"),
            "{report:#?}"
        );
        assert_eq!(
            (is_proven(&report), stored.server.sql(routines)),
            (false, before),
            "{report:#?}"
        );

        stored.backend = stored.backend.accepting(&["FilteredReplicas"]);
        assert!(is_proven(&stored.examine_under_writes(&known()).await));
        assert!(stored.starts_no_snapshot().await, "format {format}");
        stored.assert_holds().await;
    }
}

#[tokio::test]
async fn a_guard_without_incarnations_is_unproven_until_it_is_upgraded() {
    let mut stored = Stored::load(6).await;
    let _replica = stored.connect_replica().await;
    let report = stored.examine_under_writes(&known()).await;
    assert_postponed(&report, "FilteredReplicas");

    // A hold and a ticket span the upgrade.
    let mut worker = stored.server.session("stock").await;
    let ticket = worker.text("call fencedlock.ticket('default/stock')").await;
    stored.backend = stored
        .backend
        .accepting(&["FilteredReplicas"])
        .with_history(GuardHistory::Installed);
    let report = stored.examine_under_writes(&known()).await;
    assert!(is_proven(&report) && !report.voids_proof, "{report:#?}");
    assert_eq!(limits(&report), ["TicketOrderNotChecked"]);
    worker
        .text(&format!(
            "call fencedlock.take_key('default/stock', {ticket}, 'other')"
        ))
        .await;
    assert_eq!(stored.current.code(WRITE).await, OK);
    stored.assert_holds().await;

    let claim = stored.current.text("select @fencedlock_claim").await;
    stored.server.restart(&[]);
    let mut spanning = stored.server.claiming("stock", &claim).await;
    assert_eq!(spanning.code(WRITE).await, NOT_OWNER);
}

#[tokio::test]
async fn earlier_procedures_are_unproven_without_triggers_and_beside_the_calls_of_a_hold() {
    let mut stored = Stored::load(6).await;
    let mut declared = stored.declared.clone();
    declared["metadata"]["name"] = json!("picks");
    declared["spec"]["lockRef"]["name"] = json!("picks");
    declared["spec"]["mysql"] = json!({
        "connection": {"secretKeyRef": {"name": "mysql", "key": "url"}},
        "transactions": {}, "writerUsers": ["web"], "keyRetention": "8760h"});
    let backend = stored
        .server
        .backend(&declared)
        .with_database_epochs(Some(true));
    prove(&backend).await;

    // The dump lacks the procedures of a hold, so those stay.
    let dump = fs::read(versions()[5].dir.join("demo/mariadb.sql")).unwrap();
    stored.server.load(&dump);
    stored
        .server
        .sql("update fencedlock.key_fences set taken_at = utc_timestamp()");
    let _replica = stored.connect_replica().await;
    stored.backend = backend;

    let with_floor = ExamineRequest {
        moved_by: MovedBy::Owners {
            floor: 50,
            newest: None,
        },
        ..known()
    };
    let report = stored.backend.report(&with_floor).await.unwrap();
    assert_postponed(&report, "FilteredReplicas");
    assert_eq!(report.keys.unwrap().applied_floor, 50);

    prove(&stored.backend.accepting(&["FilteredReplicas"])).await;
}

#[tokio::test]
async fn a_guard_of_format_5_gets_spare_epochs_and_the_calls_of_a_hold() {
    const TAKES: &str = "select count(*) from information_schema.routines where routine_name like 'take%' and \
                         locate('spare_epochs', routine_definition) > 0";
    let mut stored = Stored::load(5).await;
    assert_eq!(stored.server.sql(TAKES), "0");

    // Its takes need neither of the tables that it lacks.
    let report = stored.examine_under_writes(&known()).await;
    assert!(is_proven(&report) && !report.voids_proof, "{report:#?}");
    assert_eq!(stored.server.sql(TAKES), "2");
    stored.assert_holds().await;
}

#[tokio::test]
async fn a_guard_of_format_4_keeps_its_upkeep_until_an_administrator_upgrades_it() {
    let mut stored = Stored::load(4).await;
    stored
        .server
        .sql("set global log_bin_trust_function_creators = 0");
    for _ in 0..2 {
        let report = stored.examine_under_writes(&known()).await;
        assert_postponed(&report, "have an administrator apply");
    }
    assert!(!stored.starts_no_snapshot().await);

    assert_eq!(
        stored
            .server
            .sql(&print(&stored.declared, &["--database-epochs"])),
        ""
    );
    let report = stored.examine_under_writes(&known()).await;
    assert!(
        is_proven(&report) && report.notes().is_empty(),
        "{report:#?}"
    );
    assert!(stored.starts_no_snapshot().await);
}

/// MySQL drops the grants on a procedure with the procedure. MariaDB replaces it in place.
#[tokio::test]
async fn an_upgrade_keeps_the_privileges_of_a_user_with_grants_on_single_procedures() {
    let mut stored = Stored::load(4).await;
    stored.server.sql(
        "create user narrow identified by 'narrow'; grant execute on procedure fencedlock.take_key to narrow",
    );
    let report = stored.examine_under_writes(&known()).await;
    if is_mariadb() {
        assert!(is_proven(&report), "{report:#?}");
    } else {
        assert_postponed(&report, "EXECUTE on fencedlock.*");
    }
    assert!(
        stored
            .server
            .sql("show grants for narrow")
            .contains("take_key")
    );
    assert_eq!(stored.starts_no_snapshot().await, is_mariadb());

    stored.server.sql("grant execute on fencedlock.* to narrow");
    assert!(is_proven(&stored.examine_under_writes(&known()).await));
    assert!(stored.starts_no_snapshot().await);
}

#[tokio::test]
async fn a_stored_guard_moves_to_checked_transactions_without_losing_a_claim() {
    for format in [3, 4] {
        let mut stored = Stored::load(format).await;
        let mut declared = stored.declared.clone();
        declared["spec"]["mysql"]["transactions"] = json!({});
        stored.backend = stored
            .server
            .backend(&declared)
            .with_database_epochs(Some(true));
        let report = stored.examine_under_writes(&known()).await;
        assert!(is_proven(&report), "format {format}: {report:#?}");

        let mut worker = stored.server.session("stock").await;
        let take = |procedure: &str, ticket: &str| {
            format!("call fencedlock.{procedure}('default/stock', {ticket}, 'new')")
        };
        let mut claims = Vec::new();
        for _ in 0..2 {
            let ticket = worker.text("call fencedlock.ticket('default/stock')").await;
            assert_eq!(
                worker.code(&take("take_key", &ticket)).await,
                30003,
                "format {format}"
            );
            claims.push(worker.text(&take("take_checked", &ticket)).await);
        }
        assert_eq!(
            [
                worker.begin_checked(&claims[0]).await,
                worker.begin_checked(&claims[1]).await
            ],
            [NOT_OWNER, OK]
        );
        assert_eq!(
            worker.code(&format!("{WRITE}; commit")).await,
            OK,
            "format {format}"
        );
    }
}

/// The script that cuts each of MariaDB's triggers down to its call, which is all that it has on MySQL.
fn as_on_mysql(server: &Server) -> String {
    let statements = server.sql(
        "select concat('drop trigger ', trigger_schema, '.', trigger_name, '$$ create trigger ', trigger_schema, '.', \
         trigger_name, ' before ', event_manipulation, ' on ', trigger_schema, '.', event_object_table, ' for each row ', \
         substring_index(substring(action_statement, length('guard: begin ') + 1), '; leave guard', 1), '$$') from \
         information_schema.triggers where trigger_name like 'fencedlock%'",
    );
    format!("delimiter $$\n{statements}")
}

#[tokio::test]
async fn a_manual_guard_allows_takeovers_but_no_proof_until_the_new_script_is_applied() {
    let server = Server::new();
    server.sql("set global log_bin_trust_function_creators = 0");
    server.sql(include_str!("format_3/enforce.sql"));
    let backend = server.enforcing();
    for epoch in [2, 3] {
        assert_eq!(activate(&backend, epoch).await, Activation::Activated);
        let codes = [
            server.worker(epoch).await.code(INSERT).await,
            server.worker(epoch - 1).await.code(INSERT).await,
        ];
        assert_eq!(codes, [OK, NOT_OWNER]);
        let result = backend.report(&known()).await;
        let names_remedy =
            |text: String| text.contains("earlier release") && text.contains("guard print");
        assert!(
            matches!(&result, Err(ExamineError::VoidsProof(e)) if names_remedy(e.to_string())),
            "{result:#?}"
        );
    }

    assert!(
        backend
            .open()
            .await
            .unwrap_err()
            .to_string()
            .contains("earlier release")
    );

    assert_eq!(server.sql(&print(&boundary("Enforce", json!({})), &[])), "");
    let report = backend.report(&known()).await.unwrap();
    assert!(
        is_proven(&report) && server.triggers() == "3",
        "{report:#?}"
    );
    assert_eq!(
        [
            server.worker(3).await.code(INSERT).await,
            server.worker(2).await.code(INSERT).await
        ],
        [OK, NOT_OWNER]
    );
}

#[tokio::test]
async fn a_guard_of_format_3_can_be_opened_in_a_copy_and_purged() {
    for command in [
        &["open-copy", "--confirm-copy"][..],
        &["remove", "db", "-n", "team", "--purge"],
    ] {
        let server = Server::new();
        server.sql(include_str!("format_3/enforce.sql"));
        let mut web = server.session("web").await;
        assert_eq!(web.code(INSERT).await, NO_CLAIM);
        Server::guard_command(&server.url("admin"), command).unwrap();
        assert_eq!(web.code(INSERT).await, OK);
        assert_eq!(
            server.sql("show databases like 'fencedlock'").is_empty(),
            command.contains(&"--purge")
        );
    }
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn a_guard_with_keys_is_upgraded_while_its_owner_writes() {
        for (format, voids_proof) in [(3, true), (4, false)] {
            let mut stored = Stored::load(format).await;
            let report = stored.examine_under_writes(&known()).await;
            assert!(
                is_proven(&report) && report.voids_proof == voids_proof,
                "format {format}: {report:#?}"
            );
            assert_eq!(limits(&report), ["TicketOrderNotChecked"]);
            assert!(
                report.notes()[0].contains("run as user \"fencedlock\""),
                "{report:#?}"
            );
            assert_eq!(stored.server.sql(DEFINERS), "fencedlock\t3");

            // The new grants let the operator hand the guard to its role.
            stored
                .server
                .grant(&stored.declared, &["--database-epochs"]);
            let report = stored.examine_under_writes(&known()).await;
            assert!(
                is_proven(&report) && report.notes().is_empty(),
                "format {format}: {report:#?}"
            );
            assert_eq!(stored.server.sql(DEFINERS), "fencedlock_guard\t3");

            let Stored {
                server,
                current,
                former,
                ..
            } = &mut stored;
            former
                .text("start transaction with consistent snapshot")
                .await;
            let next = server
                .session("stock")
                .await
                .take("default/stock", "ü 1")
                .await;
            assert!(next.starts_with("default/stock=3@"), "{next}");
            former.claim(&next).await;
            let cause = if server.has_snapshot_isolation() {
                "Record has changed"
            } else {
                "snapshot is older"
            };
            assert!(former.refusal(WRITE).await.unwrap().contains(cause));
            assert_eq!(
                [
                    current.code(WRITE).await,
                    former.code(&format!("rollback; {WRITE}")).await
                ],
                [NOT_OWNER, OK]
            );
            assert!(stored.starts_no_snapshot().await, "format {format}");
        }
    }
}
