//! The application's own conditional update: correct statements are proven unmodified, and each defect is
//! reported by name.

use fencedlock_core::{
    api::{LimitName, PostgresBoundary, WritesPerEpoch},
    epoch::{Epoch, Holder},
};
use fencedlock_postgres::{BoundaryRef, Conditional};
use fencedlock_rules::findings::finding::Finding;
use fencedlock_store::{
    ConnectionSource, Examination, ExamineRequest, Owner,
    proof::{Outcome, Probe, ProbeFailure, conclude},
};
use fencedlock_test_servers::{
    BackendExt, FindingsExt,
    postgres::{Db, POLL_PERIOD, Server, is_proven, sqlstate, text},
};
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

const ONCE: &str = "UPDATE report SET payload = $2, last_fence = $3 WHERE id = $1 AND last_fence < $3 RETURNING id";
const MANY: &str = "UPDATE report SET payload = $2, last_fence = $3 WHERE id = $1 AND last_fence <= $3 \
    AND $3 > 0 \
     RETURNING id";
pub const HELD: &str = "UPDATE report SET payload = $2, last_fence = $3, holder = $4 WHERE id = $1 \
                    AND (last_fence < $3 OR last_fence = $3 AND holder = $4) RETURNING id";
const CANARY: &str = "canary";

/// A database with an application table and the privileges that the statement needs.
pub struct App {
    pub db: Db,
}

impl App {
    async fn new() -> Self {
        Self::with("last_fence bigint not null default 0").await
    }

    async fn with(fence: &str) -> Self {
        Self::on(Server::shared(), fence).await
    }

    pub async fn on(server: &Server, fence: &str) -> Self {
        let db = Db::on(server).await;
        db.admin
            .batch_execute(&format!(
                "drop table t; create table report (id text primary key, payload text, holder text, \
                 is_draft bool not null default false, {fence});
                 insert into report (id) values ('real'), ('{CANARY}'); alter table report owner to {owner};
                 grant select, update (payload, last_fence) on report to {writer}",
                owner = db.owner,
                writer = db.writer
            ))
            .await
            .unwrap();
        Self { db }
    }

    /// Also grants `UPDATE` on the holder column, which `HELD` needs.
    async fn with_holder() -> Self {
        let app = Self::new().await;
        app.db
            .admin
            .batch_execute(&format!(
                "grant update (holder) on report to {}",
                app.db.writer
            ))
            .await
            .unwrap();
        app
    }

    pub fn spec(&self, statement: &str) -> Value {
        let mut parameters = json!({"key": 1, "payload": 2, "epoch": 3});
        let mut update =
            json!({"statement": statement, "fenceColumn": "last_fence", "canaryKey": CANARY});
        if statement.contains("$4") {
            parameters["holder"] = 4.into();
            update["holderColumn"] = "holder".into();
        }
        update["parameters"] = parameters;
        json!({"connection": {"secretKeyRef": {"name": "s", "key": "url"}}, "tables": [{"schema": "public",
            "name": "report"}],
               "writerRoles": [self.db.writer], "conditionalUpdate": update})
    }

    pub fn declared(&self, spec: Value, writes: WritesPerEpoch) -> Conditional {
        let spec: PostgresBoundary = serde_json::from_value(spec).unwrap();
        let access = ConnectionSource::Given {
            url: self.db.url(&self.db.operator),
            authorities: None,
        };
        let id = BoundaryRef {
            namespace: "team",
            boundary: "db",
            lock: "writer",
            uid: "uid",
            generation: 1,
        };
        let update = spec.conditional_update.clone().unwrap();
        Conditional::new(access, id, spec, update, writes).with_poll_period(POLL_PERIOD)
    }

    pub fn boundary(&self, statement: &str, writes: WritesPerEpoch) -> Conditional {
        self.declared(self.spec(statement), writes)
    }

    async fn examine(&self, statement: &str, writes: WritesPerEpoch) -> Examination {
        self.boundary(statement, writes)
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap()
    }

    async fn real_row(&self) -> String {
        text(
            &self.db.admin,
            "select concat_ws(' ', id, payload, holder, last_fence) from report where id <> 'canary'",
        )
        .await
    }
}

fn failures(examined: &Examination) -> Vec<(Probe, ProbeFailure, String)> {
    let answers = examined
        .answers
        .as_ref()
        .unwrap_or_else(|| panic!("no probe ran: {:?}", examined.unfinished()));
    let failed = |probe| match answers.of(probe) {
        Some(Outcome::Failed(failure_kind, detail)) => Some((probe, *failure_kind, detail.clone())),
        _ => None,
    };
    Probe::ALL.into_iter().filter_map(failed).collect()
}

/// The limits that the verdict names.
fn limits(examined: &Examination) -> Vec<LimitName> {
    let mut names: Vec<_> = examined
        .limits()
        .iter()
        .map(|limit| limit.limit_name().unwrap())
        .collect();
    let outcomes = fencedlock_store::proof::outcomes(examined);
    names.extend(outcomes.into_iter().filter_map(|(_, _, limit)| limit));
    names.sort_unstable();
    names.dedup();
    names
}

#[tokio::test]
async fn correct_statements_are_proven_unmodified() {
    use LimitName::{EpochNotBoundToHolder, EpochNotBounded, NobodyNotRefused};
    let upsert = "INSERT INTO report (id, payload, last_fence) VALUES ($1, $2, $3) ON CONFLICT (id) DO \
                  UPDATE SET payload = excluded.payload, last_fence = excluded.last_fence WHERE \
                  report.last_fence < excluded.last_fence RETURNING id";
    for (statement, writes, expected) in [
        (
            ONCE,
            WritesPerEpoch::Once,
            &[EpochNotBounded, EpochNotBoundToHolder, NobodyNotRefused][..],
        ),
        (
            MANY,
            WritesPerEpoch::Many,
            &[EpochNotBounded, EpochNotBoundToHolder, NobodyNotRefused],
        ),
        (
            HELD,
            WritesPerEpoch::Many,
            &[EpochNotBounded, NobodyNotRefused],
        ),
    ] {
        let app = if statement == HELD {
            App::with_holder().await
        } else {
            App::new().await
        };
        let examined = app.examine(statement, writes).await;
        assert_eq!(
            failures(&examined)
                .iter()
                .filter(|(probe, ..)| *probe != Probe::EnormousRefused
                    && *probe != Probe::NobodyRefused)
                .collect::<Vec<_>>(),
            Vec::<&_>::new()
        );
        assert_eq!(
            (
                examined.bypasses().as_slice(),
                examined.not_durable().as_deref()
            ),
            (&[][..], None),
            "{statement}"
        );
        assert!(is_proven(&examined), "{statement}: {examined:?}");
        assert_eq!(limits(&examined), expected, "{statement}");
        assert_eq!(app.real_row().await, "real 0", "no other row was touched");
    }
    let app = App::new().await;
    app.db
        .admin
        .batch_execute(&format!("grant insert on report to {}", app.db.writer))
        .await
        .unwrap();
    let examined = app.examine(upsert, WritesPerEpoch::Once).await;
    let found = failures(&examined);
    assert!(
        found
            .iter()
            .any(|(probe, failure_kind, detail)| (*probe, *failure_kind)
                == (Probe::RecreatedRefused, ProbeFailure::Accepted)
                && detail.starts_with("InsertAfterDelete")),
        "{found:?}"
    );
    assert!(!is_proven(&examined));
    assert_eq!(
        text(&app.db.admin, "select count(*) from report").await,
        "2",
        "the deletion was undone"
    );
}

/// The second proof starts from the state that the first left in the canary row.
#[tokio::test]
async fn a_proof_can_be_repeated_and_costs_no_row() {
    let app = App::with_holder().await;
    let boundary = app.boundary(HELD, WritesPerEpoch::Many);
    for _ in 0..2 {
        let examined = boundary
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap();
        assert!(is_proven(&examined), "{examined:?}");
    }
    let both = futures::future::join(
        boundary.examine_now(&ExamineRequest::default()),
        boundary.examine_now(&ExamineRequest::default()),
    )
    .await;
    assert!(
        is_proven(&both.0.unwrap()) && is_proven(&both.1.unwrap()),
        "two replicas take turns"
    );
    assert_eq!(
        text(&app.db.admin, "select count(*) from report").await,
        "2"
    );
}

#[tokio::test]
async fn each_statement_defect_is_reported_by_name() {
    use WritesPerEpoch::{Many, Once};
    let accepted = ProbeFailure::Accepted;
    for (statement, writes, probe, failure, name) in [
        (
            "update report set payload = $2, last_fence = $3 where id = $1",
            Once,
            Probe::StaleRefused,
            accepted,
            "UnconditionalUpdate",
        ),
        (
            "update report set payload = $2, last_fence = $3 where id = $1 and last_fence <= $3",
            Many,
            Probe::MissingClaimRefused,
            accepted,
            "EpochZeroAccepted",
        ),
        (
            MANY,
            Once,
            Probe::RepeatFollowsContract,
            accepted,
            "EqualEpochsAccepted",
        ),
        (
            ONCE,
            Many,
            Probe::RepeatFollowsContract,
            ProbeFailure::Refused,
            "EqualEpochsRefused",
        ),
        (
            "update report set payload = $2 where id = $1 and last_fence < $3",
            Once,
            Probe::StaleRefused,
            accepted,
            "FenceNotStored",
        ),
        (
            "update report set payload = $2, last_fence = $3 where id = $1 and last_fence < $3 and \
             last_fence > 5",
            Once,
            Probe::CurrentAccepted,
            ProbeFailure::Refused,
            "OwnerRefused",
        ),
        (
            "update report set payload = $2, last_fence = $3 where id = $1 and coalesce((select \
             max(r.last_fence) from report r where r.id = $1), 0) < $3",
            Once,
            Probe::RaceRefused,
            accepted,
            "FenceInAnotherRow",
        ),
    ] {
        let app = App::new().await;
        let examined = app.examine(statement, writes).await;
        let found = failures(&examined);
        assert!(
            found.iter().any(|(at, failure_kind, detail)| *at == probe
                && *failure_kind == failure
                && detail.starts_with(name)),
            "{statement}: {name} of {probe} is not in {found:?}"
        );
        let (evidence, proven) = conclude(&examined, None, Some(1), Timestamp::now());
        assert!(proven.is_none(), "{statement}");
        assert_eq!(
            evidence.stale_accepted().is_some(),
            failure == accepted,
            "{statement}: {evidence:?}"
        );
        assert_eq!(app.real_row().await, "real 0", "{statement}");
    }
}

#[tokio::test]
async fn each_fence_column_defect_is_reported_by_name() {
    for (column, statement, name) in [
        (
            "last_fence text not null default ''",
            "update report set payload = $2, last_fence = $3 where id = $1 and last_fence < $3",
            "FenceColumnText",
        ),
        (
            "last_fence double precision not null default 0",
            ONCE,
            "FenceColumnFloat",
        ),
        (
            "last_fence integer not null default 0",
            ONCE,
            "FenceColumn32Bit",
        ),
        ("last_fence bigint default 0", ONCE, "FenceColumnNullable"),
        (
            "last_fence bigint",
            "update report set payload = $2, last_fence = $3 where id = $1 and coalesce(last_fence, -1) < $3",
            "FenceColumnNullable",
        ),
        (
            "last_fence bigint not null default -5",
            ONCE,
            "EpochZeroAccepted",
        ),
        (
            "last_fence numeric not null default 0",
            "update report set payload = $2, last_fence = $3::int where id = $1 and last_fence < $3::int",
            "FenceColumn32Bit",
        ),
    ] {
        let app = App::with(column).await;
        let examined = app.examine(statement, WritesPerEpoch::Once).await;
        let found = failures(&examined);
        assert!(
            found.iter().any(|(_, _, detail)| detail.contains(name)),
            "{column}: {name} is not in {found:?}"
        );
        assert!(!is_proven(&examined), "{column}");
    }
    let app = App::new().await;
    app.db
        .admin
        .batch_execute("alter table report alter last_fence drop default")
        .await
        .unwrap();
    let detail = app.examine(ONCE, WritesPerEpoch::Once).await;
    assert!(
        is_proven(&detail),
        "a column without a default begins at 0: {detail:?}"
    );
}

/// Zero-padded epochs sort like numbers, so the boundary is neither violated nor proven.
#[tokio::test]
async fn a_zero_padded_text_column_is_inconclusive() {
    let app = App::with("last_fence text collate \"C\" not null default repeat('0', 20)").await;
    let padded = "lpad($3::text, 20, '0')";
    let statement = format!(
        "update report set payload = $2, last_fence = {padded} where id = $1 and last_fence < {padded}"
    );
    let examined = app.examine(&statement, WritesPerEpoch::Once).await;
    let (evidence, proven) = conclude(&examined, None, Some(1), Timestamp::now());
    assert_eq!(
        (evidence.stale_accepted(), proven.is_none()),
        (None, true),
        "{:?}",
        failures(&examined)
    );
    let detail = examined.unfinished().unwrap();
    assert!(
        detail.contains("padded to one width") && detail.contains("make last_fence bigint"),
        "{detail}"
    );
}

/// A statement runs only if it provably affects one row of the declared tables and nothing else. Otherwise
/// the result is inconclusive and suggests a fix.
#[tokio::test]
async fn a_statement_with_possible_side_effects_is_never_run() {
    let app = App::new().await;
    app.db
        .admin
        .batch_execute(&format!(
            "create table log (id text); create function noted(id text) returns bool language sql as \
             'insert into log values (id); select true';
             create schema other; create table other.report (id text primary key, payload text, \
             last_fence bigint not null default 0);
             insert into other.report values ('{CANARY}'); grant usage on schema other to {writer};
             grant all on other.report to {writer};
             create function lower(bigint) returns bigint language sql as 'insert into log values \
             (''x''); select 1::bigint';
             create table pairs (id text, payload text, last_fence bigint not null default 0);
             insert into pairs (id, last_fence) values ('{CANARY}', 100), ('{CANARY}', 100);
             create function \"Lower\"(text) returns text language sql as 'insert into log values \
             (''x''); select $1';
             create function noted(report) returns bool language sql as 'insert into log values (''x'');
             select true';
             alter table pairs owner to {owner}; grant select, update (payload, last_fence) on pairs to \
             {writer}",
            writer = app.db.writer,
            owner = app.db.owner
        ))
        .await
        .unwrap();
    let statement = "spec.postgres.conditionalUpdate.statement";
    for (sql, expected) in [
        (format!("select last_fence from report where id = $1; {ONCE}"), "SelectThenUpdate"),
        // A unique key makes retries harmless, but does not compare epochs.
        (
            "insert into report (id, payload, last_fence) values ($1, $2, $3) on conflict do nothing".into(),
            "the epoch of a new owner is never stored",
        ),
        ("update report set payload = $2,, last_fence = $3".into(), "does not parse"),
        (ONCE.replace("id = $1", "id <> $1"), "more than one row"),
        (ONCE.replace(" report", " other.report"), "other.report"),
        (ONCE.replace("RETURNING", "and noted($1) RETURNING"), "noted"),
        (ONCE.replace("RETURNING", "and lower(last_fence) = 1 RETURNING"), "lower"),
        (ONCE.replace("RETURNING", "and \"Lower\"(id) is not null RETURNING"), "Lower"),
        (ONCE.replace("report SET", "report r SET").replace("RETURNING", "and r.noted RETURNING"), "noted"),
        (ONCE.replace("payload = $2", "nothing = $2"), "nothing"),
        (ONCE.replace("id = $1", "nothing = $1"), "nothing"),
        (ONCE.replace("last_fence < $3", "last_fence < $3 and $5"), "$5"),
    ] {
        let message =
            match app.boundary(&sql, WritesPerEpoch::Once).examine_now(&ExamineRequest::default()).await {
                Ok(examined) => {
                    assert!(
                        !is_proven(&examined) && failures_or_none(&examined).is_empty(),
                        "{sql}: {examined:?}"
                    );
                    examined.unfinished().unwrap_or_else(|| panic!("{sql}: {:?}", examined.answers))
                }
                Err(error) => error.to_string(),
            };
        assert!(message.contains(expected) && message.contains(statement), "{sql}: {message}");
        assert_eq!(text(&app.db.admin, "select count(*) from log").await, "0", "{sql}");
        assert_eq!(
            text(
                &app.db.admin,
                "select sum(last_fence) + (select sum(last_fence) from other.report) from report"
            )
            .await,
            "0",
            "{sql}"
        );
    }
    // The `search_path` of a role or of the database does not redirect the statement.
    app.db
        .admin
        .batch_execute(&format!(
            "alter role {} set search_path = other; alter role {} set search_path = other; alter database \
             {} set search_path = other",
            app.db.writer, app.db.operator, app.db.name
        ))
        .await
        .unwrap();
    assert!(is_proven(&app.examine(ONCE, WritesPerEpoch::Once).await));
    assert_eq!(
        text(&app.db.admin, "select sum(last_fence) from other.report").await,
        "0"
    );
    // Two rows have the key, which is not unique.
    let mut spec = app.spec(&ONCE.replace("report", "pairs"));
    spec["tables"][0]["name"] = "pairs".into();
    let examined = app
        .declared(spec, WritesPerEpoch::Once)
        .examine_now(&ExamineRequest::default())
        .await
        .unwrap();
    assert!(!is_proven(&examined));
    let detail = examined.unfinished().unwrap();
    assert!(detail.contains("unique index"), "{detail}");
    assert_eq!(
        text(&app.db.admin, "select sum(last_fence) from pairs").await,
        "200",
        "no fence of a real row went down"
    );
}

fn failures_or_none(examined: &Examination) -> Vec<(Probe, ProbeFailure, String)> {
    examined
        .answers
        .as_ref()
        .map(|_| failures(examined))
        .unwrap_or_default()
}

/// The error for an invalid spec names the field.
#[tokio::test]
async fn a_wrong_declaration_is_named_by_its_field() {
    let app = App::new().await;
    let field = "spec.postgres.conditionalUpdate";
    type Change = fn(&mut Value);
    let changes: [(Change, &str, &str); 6] = [
        (
            |spec| spec["conditionalUpdate"]["canaryKey"] = "missing".into(),
            ".canaryKey",
            "0 rows",
        ),
        (
            |spec| spec["conditionalUpdate"]["fenceColumn"] = "fence".into(),
            ".fenceColumn",
            "FenceInAnotherRow",
        ),
        (
            |spec| spec["conditionalUpdate"]["parameters"]["epoch"] = 9.into(),
            ".parameters",
            "$3",
        ),
        (
            |spec| spec["tables"][0]["name"] = "nowhere".into(),
            ".statement",
            "report",
        ),
        (
            |spec| spec["writerRoles"] = json!([]),
            "",
            "spec.postgres.writerRoles",
        ),
        (
            |spec| spec["conditionalUpdate"]["statement"] = ONCE.replace("$2", "$2::point").into(),
            "",
            "point",
        ),
    ];
    for (change, at, expected) in changes {
        let mut spec = app.spec(ONCE);
        change(&mut spec);
        let message = match app
            .declared(spec, WritesPerEpoch::Once)
            .examine_now(&ExamineRequest::default())
            .await
        {
            Ok(examined) => {
                assert!(!is_proven(&examined), "{expected}");
                let (evidence, _) = conclude(&examined, None, Some(1), Timestamp::now());
                evidence
                    .unfinished()
                    .or_else(|| evidence.inconclusive())
                    .unwrap()
            }
            Err(error) => error.to_string(),
        };
        assert!(
            message.contains(expected)
                && (at.is_empty() || message.contains(&format!("{field}{at}"))),
            "{expected}: {message}"
        );
    }
    let owner = Owner {
        epoch: Epoch::new(7).unwrap(),
        holder: Some(Holder::new("a").unwrap()),
        pod_uid: None,
    };
    let refused = app
        .boundary(ONCE, WritesPerEpoch::Once)
        .activate_now(&owner)
        .await
        .unwrap_err();
    assert!(refused.to_string().contains("AfterAcceptance"), "{refused}");
}

/// Common column types, views, triggers and partitions cause no finding.
#[tokio::test]
async fn ordinary_tables_are_proven() {
    type Change = fn(&mut Value);
    let nothing: Change = |_| {};
    let payload: Change =
        |spec| spec["conditionalUpdate"]["statement"] = ONCE.replace("payload", "amount").into();
    for (sql, change) in [
        (
            "alter table report add amount numeric(12,2); grant update (amount) on report to APP; revoke \
          update (payload) on report from APP",
            payload,
        ),
        (
            "alter table report add amount jsonb; grant update (amount) on report to APP; revoke update \
          (payload) on report from APP",
            payload,
        ),
        (
            "alter table report add amount int; grant update (amount) on report to APP; revoke update \
          (payload) on report from APP",
            payload,
        ),
        (
            "create domain epoch as bigint check (value >= 0); alter table report alter last_fence type \
          epoch",
            nothing,
        ),
        ("create view stats as select count(*) from report; grant all on stats to APP", nothing),
        (
            "alter table report add updated_at timestamptz;
             create function touched() returns trigger language plpgsql as 'begin new.updated_at := \
             now(); return new; end';
             create trigger touched before update on report for each row execute function touched()",
            nothing,
        ),
        (
            "drop table report; create table report (id text primary key, payload text, last_fence bigint \
             not null default 0) partition by hash (id);
             create table part_0 partition of report for values with (modulus 2, remainder 0);
             create table part_1 partition of report for values with (modulus 2, remainder 1);
             insert into report (id) values ('real'), ('canary'); alter table report owner to OWNER;
             alter table part_0 owner to OWNER; alter table part_1 owner to OWNER;
             grant select, update (payload, last_fence) on report to APP",
            nothing,
        ),
    ] {
        let app = App::new().await;
        app.db
            .admin
            .batch_execute(&sql.replace("APP", &app.db.writer).replace("OWNER", &app.db.owner))
            .await
            .unwrap();
        let mut spec = app.spec(ONCE);
        change(&mut spec);
        let examined =
            app.declared(spec, WritesPerEpoch::Once).examine_now(&ExamineRequest::default()).await.unwrap();
        assert!(is_proven(&examined), "{sql}: {examined:?}");
    }
    let app = App::with_holder().await;
    app.db
        .admin
        .batch_execute(
            "update report set holder = ''; alter table report alter holder set not null",
        )
        .await
        .unwrap();
    assert!(is_proven(&app.examine(HELD, WritesPerEpoch::Many).await));
}

/// A statement that admits former owners on other rows than the reserved one passes every probe there, and is
/// not proven.
#[tokio::test]
async fn row_dependent_fencing_is_not_proven() {
    let app = App::new().await;
    let examined = app
        .examine(
            &ONCE.replace("last_fence < $3", "(last_fence < $3 OR is_draft)"),
            WritesPerEpoch::Once,
        )
        .await;
    assert!(
        !is_proven(&examined)
            && failures(&examined)
                .iter()
                .all(|(probe, ..)| *probe == Probe::EnormousRefused
                    || *probe == Probe::NobodyRefused)
    );
    let detail = examined.unfinished().unwrap();
    assert!(
        detail.contains("AND last_fence < $3")
            && detail.contains("spec.postgres.conditionalUpdate.statement"),
        "{detail}"
    );
    for body in [
        "new.last_fence := old.last_fence; return new;",
        "new := old; return new;",
        "execute 'select 1'; return new;",
        "if new.payload is not distinct from old.payload then return old; end if; return new;",
    ] {
        let app = App::new().await;
        app.db
            .admin
            .batch_execute(&format!(
                "create function forget() returns trigger language plpgsql as $$begin {body} end$$;
                 create trigger forget before update on report for each row when (old.is_draft) execute \
                 function forget()"
            ))
            .await
            .unwrap();
        let examined = app.examine(ONCE, WritesPerEpoch::Once).await;
        assert!(!is_proven(&examined), "{body}");
        assert!(
            examined.unfinished().unwrap().contains("trigger forget"),
            "{body}"
        );
    }
}

/// A trigger of the real table that undoes the fence is found where a copy of the table would have had none.
#[tokio::test]
async fn a_trigger_that_resets_the_fence_is_detected() {
    let app = App::new().await;
    app.db
        .admin
        .batch_execute(
            "create function forget() returns trigger language plpgsql as 'begin new.last_fence := \
             old.last_fence; return new; end';
             create trigger forget before update on report for each row execute function forget()",
        )
        .await
        .unwrap();
    let examined = app.examine(ONCE, WritesPerEpoch::Once).await;
    let found = failures(&examined);
    assert!(
        found
            .iter()
            .any(|(probe, failure_kind, _)| (*probe, *failure_kind)
                == (Probe::StaleRefused, ProbeFailure::Accepted)),
        "{found:?}"
    );
    assert_eq!(
        sqlstate(
            &app.db.session(&app.db.writer).await,
            "update report set payload = 'x', last_fence = 1 where id = 'real' and last_fence < 1"
        )
        .await,
        "ok"
    );
}

/// Without `canaryKey`, the probes use a copy of the table, which is dropped afterwards. The real table is
/// unchanged.
#[tokio::test]
async fn a_table_copy_is_probed_only_if_it_is_equivalent() {
    let app = App::new().await;
    app.db
        .admin
        .batch_execute(
            "alter table report add number bigserial; alter table report add other int \
                        generated by default as identity",
        )
        .await
        .unwrap();
    let without = |statement: &str| {
        let mut spec = app.spec(statement);
        spec["conditionalUpdate"]
            .as_object_mut()
            .unwrap()
            .remove("canaryKey");
        spec
    };
    let examine = async |statement: &str| {
        app.declared(without(statement), WritesPerEpoch::Once)
            .examine_now(&ExamineRequest::default())
            .await
            .unwrap()
    };
    let state = "select string_agg(r::text, ';' order by id) || (select last_value from report_number_seq) \
                 || (select last_value from report_other_seq) from report r";
    let before = text(&app.db.admin, state).await;
    let examined = examine(ONCE).await;
    assert!(is_proven(&examined), "{examined:?}");
    assert!(
        examined
            .notes()
            .iter()
            .any(|note| note.contains("copy of the table")),
        "{:?}",
        examined.notes()
    );
    let found = failures(&examine(&ONCE.replace(", last_fence = $3", "")).await);
    assert!(
        found
            .iter()
            .any(|(_, _, detail)| detail.starts_with("FenceNotStored")),
        "{found:?}"
    );
    let upsert = "insert into report (id, payload, last_fence) values ($1, $2, $3) on conflict (id) do \
                  update set payload = $2, last_fence = $3 where report.last_fence < $3";
    app.db
        .admin
        .batch_execute(&format!("grant insert on report to {}", app.db.writer))
        .await
        .unwrap();
    let found = failures(&examine(upsert).await);
    assert!(
        found
            .iter()
            .any(|(_, _, detail)| detail.starts_with("InsertAfterDelete")),
        "{found:?}"
    );
    app.db
        .admin
        .batch_execute(&format!("revoke insert on report from {}", app.db.writer))
        .await
        .unwrap();
    assert_eq!(
        text(&app.db.admin, state).await,
        before,
        "the real table and its sequences are unchanged"
    );
    let left = "select count(*) from pg_namespace where nspname like 'fencedlock%'";
    assert_eq!(text(&app.db.admin, left).await, "0");

    // Statements that reach outside the copy, and table features that the copy would lack.
    let message = examine(&ONCE.replace(" report", " public.report"))
        .await
        .unfinished()
        .unwrap();
    assert!(
        message.contains("canaryKey") && message.contains("would write to the real table"),
        "{message}"
    );
    assert_eq!(text(&app.db.admin, state).await, before);
    for (sql, undo, expected) in [
        (
            "create function keep() returns trigger language plpgsql as 'begin return new; end'; create \
             trigger keep before update on report for each row execute function keep()",
            "drop function keep() cascade",
            "has trigger keep",
        ),
        (
            "create rule r as on delete to report do also notify x",
            "drop rule r on report",
            "has rule r",
        ),
        (
            "alter table report enable row level security",
            "alter table report disable row level security",
            "row level security",
        ),
        (
            "create policy p on report using (true)",
            "drop policy p on report",
            "row level security",
        ),
        (
            "create table child () inherits (report)",
            "drop table child",
            "inheritance",
        ),
        (
            "create function fine(bigint) returns bool language sql immutable as 'select true'; alter \
             table report add constraint c check (fine(last_fence))",
            "drop function fine(bigint) cascade",
            "calls function",
        ),
        (
            "create function mine(text) returns text language sql immutable as 'select $1'; create index i \
             on report (mine(payload))",
            "drop function mine(text) cascade",
            "calls function",
        ),
        (
            "create domain word as text; alter table report add w word",
            "alter table report drop w; drop domain word",
            "column w of type",
        ),
        (
            "alter table report add needed timestamptz not null default now(); alter table report alter \
             needed drop default",
            "alter table report drop needed",
            "needed",
        ),
    ] {
        app.db.admin.batch_execute(sql).await.unwrap();
        let message = examine(ONCE)
            .await
            .unfinished()
            .unwrap_or_else(|| panic!("{sql}: the probes ran"));
        assert!(
            message.contains(expected) && message.contains("canaryKey"),
            "{sql}: {message}"
        );
        assert_eq!(text(&app.db.admin, left).await, "0", "{sql}");
        app.db.admin.batch_execute(undo).await.unwrap();
    }
    assert!(is_proven(&examine(ONCE).await));
}

mod extended {
    use super::*;

    /// Other write paths to the table are reported, for writers and for other roles.
    #[tokio::test]
    async fn every_other_write_path_is_named() {
        // Roles are server-wide, so these changes would affect other tests on the shared server.
        let server = Server::start("paths", &[]);
        for (sql, undo, by_writer, words) in [
            (
                "grant insert on report to APP",
                "revoke insert on report from APP",
                true,
                &["INSERT on public.report"][..],
            ),
            (
                "grant delete on report to APP",
                "revoke delete on report from APP",
                true,
                &["DELETE on public.report"],
            ),
            (
                "grant truncate on report to APP",
                "revoke truncate on report from APP",
                true,
                &["TRUNCATE on public.report"],
            ),
            (
                "grant update on report to APP",
                "revoke update on report from APP; grant update (payload, last_fence) on report to APP",
                true,
                &["UPDATE (id, holder, is_draft)"],
            ),
            (
                "create role group_role noinherit; grant group_role to APP; grant delete on report to group_role",
                "drop owned by group_role; drop role group_role",
                true,
                &["DELETE on public.report"],
            ),
            (
                "grant OWNER to APP",
                "revoke OWNER from APP",
                true,
                &["owns table"],
            ),
            (
                "grant update (payload) on report to OTHER",
                "revoke update (payload) on report from OTHER",
                false,
                &[
                    "may write to public.report with arbitrary statements (update)",
                    "OTHER",
                ],
            ),
            (
                "grant APP to OTHER",
                "revoke APP from OTHER",
                false,
                &["through role", "OTHER"],
            ),
            (
                "grant insert on report to public",
                "revoke insert on report from public",
                true,
                &["INSERT on public.report"],
            ),
            (
                "grant trigger on report to OTHER",
                "revoke trigger on report from OTHER",
                false,
                &["has TRIGGER"],
            ),
            (
                "create view v as select * from report; alter view v owner to OWNER; grant update on v to APP",
                "drop view v",
                true,
                &["v writes to the tables with its owner's privileges"],
            ),
            (
                "create view v as select * from report; create view w as select * from v; alter view v owner \
                 to OWNER; alter view w owner to OWNER; grant update on w to OTHER",
                "drop view w; drop view v",
                false,
                &["w writes to the tables with its owner's privileges"],
            ),
            (
                "create function f() returns void language sql security definer as 'update report set payload \
                 = null'; alter function f() owner to OWNER",
                "drop function f()",
                true,
                &["SECURITY DEFINER function public.f"],
            ),
            (
                "create role clerk; grant update on report to clerk; grant create on schema public to clerk; \
                 set role clerk; create function f() returns void language sql security definer as 'update \
                 report set payload = null'; reset role",
                "drop function f(); drop owned by clerk; drop role clerk",
                true,
                &["SECURITY DEFINER function public.f"],
            ),
            (
                "create table parent (id text primary key); alter table report add parent text references \
                 parent on delete cascade; grant delete on parent to APP",
                "alter table report drop column parent; drop table parent",
                true,
                &["changes to public.parent cascade to public.report"],
            ),
            (
                "create rule r as on update to report do also notify x",
                "drop rule r on report",
                true,
                &["rule r"],
            ),
        ] {
            let app = App::on(&server, "last_fence bigint not null default 0").await;
            let other = format!("other_{}", app.db.writer);
            app.db
                .admin
                .batch_execute(&format!("create role {other} login password '{other}'"))
                .await
                .unwrap();
            let named = |sql: &str| {
                sql.replace("OTHER", &other)
                    .replace("APP", &app.db.writer)
                    .replace("OWNER", &app.db.owner)
            };
            let before = app.examine(ONCE, WritesPerEpoch::Once).await;
            assert!(
                before.bypasses().is_empty() && is_proven(&before),
                "{sql}: {:?}",
                before.bypasses()
            );
            app.db.admin.batch_execute(&named(sql)).await.unwrap();
            let found = app.examine(ONCE, WritesPerEpoch::Once).await;
            let is_expected = |bypass: &Finding| {
                bypass.is_writer_bypass() == by_writer
                    && words
                        .iter()
                        .all(|word| bypass.message.contains(&named(word)))
            };
            assert!(
                found.bypasses().iter().any(is_expected),
                "{sql}: {:?}",
                found.bypasses()
            );
            let (evidence, _) = conclude(&found, None, Some(1), Timestamp::now());
            assert_eq!(
                evidence.writer_bypass().is_some(),
                by_writer,
                "{sql}: {evidence:?}"
            );
            assert!(
                evidence
                    .writer_bypass()
                    .or_else(|| evidence.bypass())
                    .is_some(),
                "{sql}"
            );
            app.db.admin.batch_execute(&named(undo)).await.unwrap();
            let after = app.examine(ONCE, WritesPerEpoch::Once).await;
            assert!(
                after.bypasses().is_empty(),
                "{undo}: {:?}",
                after.bypasses()
            );
            app.db
                .admin
                .batch_execute(&format!("drop owned by {other}; drop role {other}"))
                .await
                .unwrap();
        }
    }

    /// A migration voids the proof, and settings that can lose writes are reported.
    #[tokio::test]
    async fn a_migration_voids_the_proof() {
        let mut guards = std::collections::BTreeSet::new();
        let app = App::new().await;
        let declared = app.examine(ONCE, WritesPerEpoch::Once).await;
        let (_, proof) = conclude(&declared, None, Some(1), Timestamp::now());
        guards.insert(declared.guard.clone());
        for sql in [
            "alter table report alter last_fence set default 1",
            "alter table report add column note text",
            "alter table report add constraint positive check (last_fence >= 0)",
            "create function keep() returns trigger language plpgsql as 'begin return new; end'; create \
             trigger keep before update on report for each row execute function keep()",
            "create or replace function keep() returns trigger language plpgsql as 'begin new.last_fence := \
             old.last_fence; return new; end'",
            "alter table report disable trigger keep",
            "create policy p on report using (true)",
            "alter table report enable row level security",
            "create index on report (payload)",
        ] {
            app.db.admin.batch_execute(sql).await.unwrap();
            let found = app.examine(ONCE, WritesPerEpoch::Once).await;
            assert!(
                guards.insert(found.guard.clone()),
                "{sql}: the digest did not change"
            );
            let (evidence, _) = conclude(
                &Examination {
                    answers: None,
                    ..found
                },
                proof.as_ref(),
                Some(1),
                Timestamp::now(),
            );
            assert!(
                evidence.proof.is_some_and(|proof| proof.void.is_some()),
                "{sql}: the proof is still valid"
            );
        }
        app.db
            .admin
            .batch_execute("alter table report set unlogged")
            .await
            .unwrap();
        let found = app.examine(ONCE, WritesPerEpoch::Once).await;
        assert!(
            found
                .not_durable()
                .as_ref()
                .is_some_and(|detail| detail.contains("UNLOGGED")),
            "{found:?}"
        );
        app.db
            .admin
            .batch_execute(&format!(
                "alter table report set logged; alter role {} set synchronous_commit = 'NO'",
                app.db.writer
            ))
            .await
            .unwrap();
        let found = app.examine(ONCE, WritesPerEpoch::Once).await;
        assert!(
            found
                .not_durable()
                .as_ref()
                .is_some_and(|detail| detail.contains("synchronous_commit")),
            "{found:?}"
        );
    }
}
