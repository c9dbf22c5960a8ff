//! The operation ledger with a payment provider of three kinds, and a worker that dies at every step.

mod example;
mod quoting;
mod restarts;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use fencedlock_client::ledger::{
    LedgerLocation, Roles,
    client::{Attempt, Effect, Key, Ledger, LedgerError, NextAction, Outcome, Performed, WorkItem},
};
use fencedlock_core::api::GuardMode;
use fencedlock_postgres::{
    Postgres,
    ledger::read::{LedgerReader, OperationFilter},
    trigger,
};
use fencedlock_store::{Activation, Backend, ConnectionSource};
use fencedlock_test_servers::{
    FindingsExt,
    postgres::{Db, activate, claim, examine, is_proven, sqlstate, text},
};
use serde_json::json;
use tokio_postgres::Client;

/// Behaviour of the mock payment provider.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// Deduplicates by idempotency key and repeats its response.
    Keys,
    /// Treats every request as new.
    NoKeys,
    /// Like `NoKeys`, but the first response is lost after the charge was made.
    LosesResponses,
}

/// Mock payment provider that records its charges by work item.
#[derive(Debug)]
struct Provider {
    kind: Kind,
    charges: Mutex<Vec<(String, Option<String>)>>,
}

impl Provider {
    fn new(kind: Kind) -> Arc<Self> {
        Arc::new(Self {
            kind,
            charges: Mutex::default(),
        })
    }

    fn charge(&self, attempt: &Attempt) -> Outcome {
        let mut charges = self.charges.lock().unwrap();
        let known = charges
            .iter()
            .any(|(_, key)| key.is_some() && *key == attempt.key);
        if self.kind != Kind::Keys || !known {
            charges.push((attempt.work_item.clone(), attempt.key.clone()));
        }
        if self.kind == Kind::LosesResponses && charges.len() == 1 {
            return Outcome::Unknown("no answer within 30 s".into());
        }
        Outcome::Confirmed(format!("charged {}", attempt.work_item))
    }

    /// Returns the number of charges for a work item, as the provider's dashboard would show it.
    fn charged(&self, item: &str) -> usize {
        self.charges
            .lock()
            .unwrap()
            .iter()
            .filter(|(work_item, _)| work_item == item)
            .count()
    }

    /// Returns the work items that were charged more than once.
    fn duplicates(&self) -> Vec<String> {
        let mut count = BTreeMap::<String, u32>::new();
        for (item, _) in self.charges.lock().unwrap().iter() {
            *count.entry(item.clone()).or_default() += 1;
        }
        count
            .into_iter()
            .filter(|(_, charges)| *charges > 1)
            .map(|(item, _)| item)
            .collect()
    }
}

struct Fixture {
    db: Db,
    boundary: Postgres,
    settler: String,
}

fn location() -> LedgerLocation {
    LedgerLocation::new("public", "charges", "team", "writer").unwrap()
}

impl Fixture {
    /// A ledger behind the guard of lock `team/writer`, whose owner is `a` at epoch 1.
    async fn open() -> Self {
        let fixture = Self::unguarded().await;
        assert!(matches!(
            activate(&fixture.boundary, 1, "a").await,
            Activation::Activated
        ));
        fixture
    }

    async fn unguarded() -> Self {
        let db = Db::new().await;
        let settler = format!("people_{}", db.name);
        let roles = Roles {
            writers: std::slice::from_ref(&db.writer),
            settlers: std::slice::from_ref(&settler),
            readers: std::slice::from_ref(&db.operator),
        };
        let script = location().script(&roles, Some(Duration::from_hours(24)));
        let owner = &db.owner;
        db.admin
            .batch_execute(&format!(
                "create role {settler} login password '{settler}'; grant create on schema public to \
                 {owner}; set role {owner}"
            ))
            .await
            .unwrap();
        db.admin.batch_execute(&script).await.unwrap();
        db.admin.batch_execute(&script).await.unwrap();
        db.admin.batch_execute("reset role").await.unwrap();
        let mut spec = db.spec();
        spec["tables"] =
            json!([{"schema": "public", "name": "t"}, {"schema": "public", "name": "charges"}]);
        let boundary = db.declared(spec, GuardMode::Enforce, 1);
        Self {
            db,
            boundary,
            settler,
        }
    }

    async fn worker(&self, epoch: u64, holder: &str) -> Worker {
        Worker {
            client: self.db.session(&self.db.writer).await,
            ledger: Ledger::new(location(), claim(epoch, holder)),
        }
    }

    async fn reader(&self, role: &str) -> LedgerReader {
        LedgerReader::connect(
            &ConnectionSource::Given {
                url: self.db.url(role),
                authorities: None,
            },
            location(),
        )
        .await
        .unwrap()
    }

    /// Returns the work items that the ledger lists as sent more than once.
    async fn repeated(&self) -> Vec<String> {
        let (listed, _) = self
            .reader(&self.db.operator)
            .await
            .operations(OperationFilter::Open)
            .await
            .unwrap();
        let mut items: Vec<_> = listed
            .into_iter()
            .filter(|operation| operation.repeated)
            .map(|operation| operation.work_item)
            .collect();
        items.dedup();
        items
    }
}

struct Worker {
    client: Client,
    ledger: Ledger,
}

/// Crash points: the worker is killed before the named step.
const STEPS: [&str; 5] = ["begin", "sent", "call", "ended", "nothing"];

fn item(kind: Kind, name: &str) -> WorkItem<'_> {
    let key = (kind == Kind::Keys).then(|| Key {
        value: format!("charge-{name}"),
        ttl: Some(Duration::from_hours(24)),
    });
    WorkItem {
        name,
        key,
        request: None,
    }
}

impl Worker {
    /// Charges, step by step, and dies before one of them: its connection breaks. Returns the call that it
    /// was about to make.
    async fn dies_before(mut self, step: &str, provider: &Provider, name: &str) -> Option<Attempt> {
        if step == "begin" {
            return None;
        }
        let NextAction::Send(attempt) = self
            .ledger
            .begin(&mut self.client, &item(provider.kind, name))
            .await
            .unwrap()
        else {
            panic!("{name} should be new")
        };
        if step == "sent" {
            return None;
        }
        self.ledger.sent(&mut self.client, &attempt).await.unwrap();
        if step == "call" {
            return Some(attempt);
        }
        let outcome = provider.charge(&attempt);
        if step != "ended" {
            self.ledger
                .ended(&mut self.client, &attempt, &outcome)
                .await
                .unwrap();
        }
        None
    }

    async fn charges(&mut self, provider: &Provider, name: &str) -> Performed {
        let call = async |attempt: &Attempt| provider.charge(attempt);
        self.ledger
            .perform(&mut self.client, &item(provider.kind, name), call)
            .await
            .unwrap()
    }
}

/// Killed at every step, with every kind of provider, and once more with the old worker's last call landing
/// after the next one is done.
#[tokio::test]
async fn a_crash_causes_no_duplicate_with_keys_and_only_listed_ones_without() {
    let fixture = Fixture::open().await;
    let mut epoch = 1;
    let mut duplicate_count = 0;
    for kind in [Kind::Keys, Kind::NoKeys, Kind::LosesResponses] {
        for step in STEPS {
            for lands_late in [false, true] {
                let name = format!("{kind:?}-{step}-{lands_late}");
                let provider = Provider::new(kind);
                let old = fixture
                    .worker(epoch, if epoch == 1 { "a" } else { "b" })
                    .await;
                let in_flight = old.dies_before(step, &provider, &name).await;
                epoch += 1;
                activate(&fixture.boundary, epoch, "b").await;
                let mut new = fixture.worker(epoch, "b").await;
                let open = new.ledger.unsettled(&new.client).await.unwrap();
                let is_unknown = match step {
                    "call" | "ended" => true,
                    "nothing" => kind == Kind::LosesResponses,
                    _ => false,
                };
                assert_eq!(
                    open.iter().any(|attempt| attempt.work_item == name),
                    is_unknown,
                    "{name}: the new owner sees unsettled operations"
                );
                let first = new.charges(&provider, &name).await;
                match (is_unknown, kind) {
                    (true, Kind::NoKeys | Kind::LosesResponses) => {
                        assert!(
                            matches!(first, Performed::Unsettled(_)),
                            "{name} was sent again without being settled: {first:?}"
                        );
                    }
                    (false, Kind::LosesResponses) => {
                        assert!(
                            matches!(first, Performed::Now(Outcome::Unknown(_))),
                            "{name}: {first:?}"
                        )
                    }
                    _ => assert_eq!(
                        matches!(first, Performed::Before(_)),
                        step == "nothing",
                        "{name}: {first:?}"
                    ),
                }
                // The new owner reconciles each unknown outcome with the provider until none remains.
                while let Some(attempt) = new.ledger.unsettled(&new.client).await.unwrap().first() {
                    let effect = if provider.charged(&name) == 0 {
                        Effect::Absent
                    } else {
                        Effect::Happened
                    };
                    new.ledger
                        .reconciled(&mut new.client, attempt, effect, "asked the provider")
                        .await
                        .unwrap();
                    let then = new.charges(&provider, &name).await;
                    assert_eq!(
                        matches!(then, Performed::Before(_)),
                        effect == Effect::Happened,
                        "{name}: {then:?}"
                    );
                }
                // The former owner's delayed request arrives.
                if let Some(attempt) = in_flight.filter(|_| lands_late) {
                    provider.charge(&attempt);
                }
                assert!(provider.charged(&name) >= 1, "{name} was done");
                let duplicates = provider.duplicates();
                let listed = fixture.repeated().await;
                assert!(
                    kind != Kind::Keys || duplicates.is_empty(),
                    "{name}: {duplicates:?}"
                );
                duplicate_count += duplicates.len();
                assert!(
                    duplicates.iter().all(|item| listed.contains(item)),
                    "{name}: {duplicates:?} are not all in {listed:?}"
                );
                let done = new.charges(&provider, &name).await;
                assert!(matches!(done, Performed::Before(_)), "{name}: {done:?}");
            }
        }
    }
    assert!(
        duplicate_count >= 2,
        "without keys a late call makes duplicates, or this test shows nothing"
    );
    assert_eq!(
        fixture
            .reader(&fixture.db.operator)
            .await
            .counts(Duration::ZERO)
            .await
            .unwrap()
            .overdue,
        0
    );
}

/// The second owner also crashes, at each step of settling the first owner's charge. The third owner does not
/// charge again.
#[tokio::test]
async fn a_crash_during_settlement_causes_no_duplicate() {
    let fixture = Fixture::open().await;
    let mut epoch = 1;
    for kind in [Kind::Keys, Kind::NoKeys] {
        for step in ["settled", "call", "ended"] {
            let provider = Provider::new(kind);
            let name = format!("{kind:?}-{step}");
            let old = fixture
                .worker(epoch, if epoch == 1 { "a" } else { "b" })
                .await;
            old.dies_before("ended", &provider, &name).await;
            epoch += 1;
            activate(&fixture.boundary, epoch, "b").await;
            let mut next = fixture.worker(epoch, "b").await;
            let open = next.ledger.unsettled(&next.client).await.unwrap().remove(0);
            match kind {
                _ if step == "settled" => {}
                Kind::Keys => {
                    next.ledger.resent(&mut next.client, &open).await.unwrap();
                    if step == "ended" {
                        provider.charge(&open);
                    }
                }
                Kind::NoKeys | Kind::LosesResponses => {
                    next.ledger
                        .reconciled(
                            &mut next.client,
                            &open,
                            Effect::Happened,
                            "asked the provider",
                        )
                        .await
                        .unwrap();
                }
            }
            drop(next);
            epoch += 1;
            activate(&fixture.boundary, epoch, "b").await;
            let mut last = fixture.worker(epoch, "b").await;
            let found = last.charges(&provider, &name).await;
            if kind == Kind::NoKeys && step == "settled" {
                assert!(
                    matches!(found, Performed::Unsettled(_)),
                    "{name}: {found:?}"
                );
                last.ledger
                    .reconciled(
                        &mut last.client,
                        &open,
                        Effect::Happened,
                        "asked the provider",
                    )
                    .await
                    .unwrap();
            }
            let done = last.charges(&provider, &name).await;
            assert!(matches!(done, Performed::Before(_)), "{name}: {done:?}");
            assert_eq!(provider.charged(&name), 1, "{name}");
        }
    }
}

/// If a worker or user confirms an earlier attempt between `begin` and `sent`, the new attempt is refused.
#[tokio::test]
async fn nothing_is_sent_once_another_attempt_is_known_to_have_taken_effect() {
    let fixture = Fixture::open().await;
    let mut worker = fixture.worker(1, "a").await;
    let settler = fixture.reader(&fixture.settler).await;
    for is_manual in [false, true] {
        let name = format!("invoice-{is_manual}");
        let item = item(Kind::NoKeys, &name);
        let NextAction::Send(first) = worker
            .ledger
            .begin(&mut worker.client, &item)
            .await
            .unwrap()
        else {
            panic!()
        };
        worker
            .ledger
            .sent(&mut worker.client, &first)
            .await
            .unwrap();
        worker
            .ledger
            .reconciled(
                &mut worker.client,
                &first,
                Effect::Absent,
                "not in the list",
            )
            .await
            .unwrap();
        let NextAction::Send(second) = worker
            .ledger
            .begin(&mut worker.client, &item)
            .await
            .unwrap()
        else {
            panic!()
        };
        if is_manual {
            settler
                .settle(&name, 1, Effect::Happened, "oncall", "it is there now")
                .await
                .unwrap();
        } else {
            worker
                .ledger
                .ended(
                    &mut worker.client,
                    &first,
                    &Outcome::Confirmed("charged".into()),
                )
                .await
                .unwrap();
        }
        let refused = worker.ledger.sent(&mut worker.client, &second).await;
        assert!(
            matches!(refused, Err(LedgerError::NotNow(_))),
            "{refused:?}"
        );
        assert!(matches!(
            worker
                .ledger
                .begin(&mut worker.client, &item)
                .await
                .unwrap(),
            NextAction::Done(_)
        ));
    }
}

/// A client that does not commit between steps, or only uses savepoints as some drivers do, would call the
/// receiver without a durable record. It gets an error before the call.
#[tokio::test]
async fn a_step_inside_a_larger_transaction_is_refused_before_the_call() {
    let fixture = Fixture::open().await;
    let client = fixture.db.session_with_claim(&claim(1, "a")).await;
    assert_eq!(
        sqlstate(
            &client,
            "begin; select charges_begin('invoice-1'); select charges_sent('invoice-1', 1)"
        )
        .await,
        "25001"
    );
    client
        .batch_execute("rollback; select charges_begin('invoice-1')")
        .await
        .unwrap();
    assert_eq!(
        sqlstate(
            &client,
            "begin; select 1; savepoint step; select charges_sent('invoice-1', 1)"
        )
        .await,
        "25001"
    );
    client.batch_execute("rollback").await.unwrap();
    assert_eq!(
        text(&fixture.db.admin, "select state from charges").await,
        "intent"
    );
    assert_eq!(
        sqlstate(
            &client,
            "begin; set local application_name = 'x'; select charges_sent('invoice-1', 1); commit"
        )
        .await,
        "ok"
    );
    // A client that commits the intent but not `sent` gets the error when it records the outcome.
    client
        .batch_execute("select charges_begin('invoice-2', 'key')")
        .await
        .unwrap();
    let both = "begin; select charges_sent('invoice-2', 1); select charges_ended('invoice-2', 1, \
                'confirmed', 'charged')";
    assert_eq!(sqlstate(&client, both).await, "25001");
    client
        .batch_execute("rollback; select charges_sent('invoice-2', 1)")
        .await
        .unwrap();
    assert_eq!(
        sqlstate(
            &client,
            "begin; select 1; savepoint step; select charges_resent('invoice-2', 1)"
        )
        .await,
        "25001"
    );
    let both = "rollback; begin; select charges_resent('invoice-2', 1); select charges_ended('invoice-2', \
                1, 'confirmed', 'charged')";
    assert_eq!(sqlstate(&client, both).await, "25001");
    assert_eq!(
        sqlstate(
            &client,
            "rollback; select charges_ended('invoice-2', 1, 'confirmed', 'charged')"
        )
        .await,
        "ok"
    );
}

/// The first charge was recorded as absent but arrived late, so there are two. Recording a refund of one
/// permits no third attempt until the other has been rechecked.
#[tokio::test]
async fn a_duplicate_that_was_refunded_does_not_bring_about_a_third() {
    let fixture = Fixture::open().await;
    let mut worker = fixture.worker(1, "a").await;
    let item = item(Kind::NoKeys, "invoice-1");
    for (number, effect) in [(1, Some(Effect::Absent)), (2, None)] {
        let NextAction::Send(attempt) = worker
            .ledger
            .begin(&mut worker.client, &item)
            .await
            .unwrap()
        else {
            panic!("{number}")
        };
        worker
            .ledger
            .sent(&mut worker.client, &attempt)
            .await
            .unwrap();
        match effect {
            Some(effect) => worker
                .ledger
                .reconciled(&mut worker.client, &attempt, effect, "not in the list")
                .await
                .unwrap(),
            None => worker
                .ledger
                .ended(
                    &mut worker.client,
                    &attempt,
                    &Outcome::Confirmed("charged".into()),
                )
                .await
                .unwrap(),
        }
    }
    let settler = fixture.reader(&fixture.settler).await;
    settler
        .settle("invoice-1", 2, Effect::Compensated, "oncall", "refunded")
        .await
        .unwrap();
    let next = worker
        .ledger
        .begin(&mut worker.client, &item)
        .await
        .unwrap();
    assert!(
        matches!(&next, NextAction::Unsettled(attempt) if attempt.number == 1),
        "{next:?}"
    );
    let call = async |_: &Attempt| panic!("a third charge");
    let performed = worker
        .ledger
        .perform(&mut worker.client, &item, call)
        .await
        .unwrap();
    assert!(
        matches!(performed, Performed::Unsettled(_)),
        "{performed:?}"
    );
    settler
        .settle("invoice-1", 1, Effect::Absent, "oncall", "rechecked")
        .await
        .unwrap();
    assert!(
        matches!(
            worker
                .ledger
                .begin(&mut worker.client, &item)
                .await
                .unwrap(),
            NextAction::Send(_)
        ),
        "the first attempt was rechecked"
    );
    settler
        .settle(
            "invoice-1",
            1,
            Effect::Happened,
            "oncall",
            "it is there after all",
        )
        .await
        .unwrap();
    assert_eq!(
        worker
            .ledger
            .begin(&mut worker.client, &item)
            .await
            .unwrap(),
        NextAction::Done(None),
        "a manual settlement has no response"
    );
    // Had both been refunded, it could be done again.
    settler
        .settle(
            "invoice-1",
            1,
            Effect::Compensated,
            "oncall",
            "refunded, too",
        )
        .await
        .unwrap();
    let action = worker
        .ledger
        .begin(&mut worker.client, &item)
        .await
        .unwrap();
    assert!(matches!(action, NextAction::Send(attempt) if attempt.number == 3));
}

/// A receiver that is declared without keys treats every request as new, even if the worker sends a key.
#[tokio::test]
async fn without_declared_keys_nothing_is_repeated() {
    let fixture = Fixture::open().await;
    let script = location().script(&Roles::default(), Some(Duration::ZERO));
    fixture
        .db
        .admin
        .batch_execute(&format!(
            "set role {}; {script}; reset role",
            fixture.db.owner
        ))
        .await
        .unwrap();
    let provider = Provider::new(Kind::NoKeys);
    let old = fixture.worker(1, "a").await;
    let with_key = WorkItem {
        name: "invoice-1",
        key: Some(Key {
            value: "charge-invoice-1".into(),
            ttl: None,
        }),
        request: None,
    };
    let mut old = old;
    let NextAction::Send(attempt) = old.ledger.begin(&mut old.client, &with_key).await.unwrap()
    else {
        panic!()
    };
    old.ledger.sent(&mut old.client, &attempt).await.unwrap();
    provider.charge(&attempt);
    let call = async |attempt: &Attempt| provider.charge(attempt);
    let again = old
        .ledger
        .perform(&mut old.client, &with_key, call)
        .await
        .unwrap();
    assert!(matches!(again, Performed::Unsettled(_)), "{again:?}");
    assert_eq!(provider.charged("invoice-1"), 1);
}

/// The declared key TTL limits resends, even if the worker specifies no TTL or a longer one.
#[tokio::test]
async fn a_key_is_not_used_longer_than_is_declared() {
    let fixture = Fixture::open().await;
    let mut worker = fixture.worker(1, "a").await;
    fixture
        .db
        .admin
        .batch_execute("set fencedlock.claim = 'team/writer=1@a'")
        .await
        .unwrap();
    for (name, ttl) in [
        ("silent", None),
        ("hopeful", Some(Duration::from_hours(1_000))),
    ] {
        let item = WorkItem {
            name,
            key: Some(Key {
                value: name.into(),
                ttl,
            }),
            request: None,
        };
        let NextAction::Send(attempt) = worker
            .ledger
            .begin(&mut worker.client, &item)
            .await
            .unwrap()
        else {
            panic!()
        };
        worker
            .ledger
            .sent(&mut worker.client, &attempt)
            .await
            .unwrap();
        worker
            .ledger
            .resent(&mut worker.client, &attempt)
            .await
            .unwrap();
        fixture
            .db
            .admin
            .batch_execute("update charges set first_sent_at = first_sent_at - interval '25 hours'")
            .await
            .unwrap();
        let refused = worker.ledger.resent(&mut worker.client, &attempt).await;
        assert!(
            matches!(refused, Err(LedgerError::NotNow(_))),
            "{name}: {refused:?}"
        );
    }
}

/// The receiver would replay its old response for that key without charging. This also applies to an intent
/// inherited from a crashed owner.
#[tokio::test]
async fn the_key_of_an_attempt_that_was_compensated_is_not_used_again() {
    let fixture = Fixture::open().await;
    let provider = Provider::new(Kind::Keys);
    let mut worker = fixture.worker(1, "a").await;
    let usual = item(Kind::Keys, "invoice-1");
    assert!(matches!(
        worker.charges(&provider, "invoice-1").await,
        Performed::Now(_)
    ));
    fixture
        .reader(&fixture.settler)
        .await
        .settle("invoice-1", 1, Effect::Compensated, "oncall", "refunded")
        .await
        .unwrap();
    let refused = worker.ledger.begin(&mut worker.client, &usual).await;
    assert!(
        matches!(refused, Err(LedgerError::NotNow(_))),
        "{refused:?}"
    );
    let again = WorkItem {
        key: Some(Key {
            value: "charge-invoice-1-again".into(),
            ttl: None,
        }),
        ..usual.clone()
    };
    assert!(matches!(
        worker
            .ledger
            .begin(&mut worker.client, &again)
            .await
            .unwrap(),
        NextAction::Send(_)
    ));
    activate(&fixture.boundary, 2, "b").await;
    let mut next = fixture.worker(2, "b").await;
    let refused = next.ledger.begin(&mut next.client, &usual).await;
    assert!(
        matches!(refused, Err(LedgerError::NotNow(_))),
        "{refused:?}"
    );
    let action = next.ledger.begin(&mut next.client, &again).await.unwrap();
    assert!(matches!(action, NextAction::Send(attempt) if attempt.number == 2));
}

/// The former owner's steps are refused, and a work item that the new owner took over is not sent by the old
/// one.
#[tokio::test]
async fn a_former_owner_records_nothing_and_may_send_nothing() {
    let fixture = Fixture::open().await;
    let provider = Provider::new(Kind::NoKeys);
    let mut old = fixture.worker(1, "a").await;
    let NextAction::Send(attempt) = old
        .ledger
        .begin(&mut old.client, &item(Kind::NoKeys, "invoice-1"))
        .await
        .unwrap()
    else {
        panic!()
    };
    activate(&fixture.boundary, 2, "b").await;
    let refused = old.ledger.sent(&mut old.client, &attempt).await;
    assert!(
        matches!(refused, Err(LedgerError::NotOwner(_))),
        "{refused:?}"
    );
    let refused = old
        .ledger
        .begin(&mut old.client, &item(Kind::NoKeys, "invoice-2"))
        .await;
    assert!(
        matches!(refused, Err(LedgerError::NotOwner(_))),
        "{refused:?}"
    );
    let mut nobody = Worker {
        client: fixture.db.session(&fixture.db.writer).await,
        ledger: Ledger::new(location(), ""),
    };
    let refused = nobody
        .ledger
        .begin(&mut nobody.client, &item(Kind::NoKeys, "invoice-2"))
        .await;
    assert!(
        matches!(refused, Err(LedgerError::NotOwner(_))),
        "{refused:?}"
    );
    let mut new = fixture.worker(2, "b").await;
    assert!(matches!(
        new.charges(&provider, "invoice-1").await,
        Performed::Now(Outcome::Confirmed(_))
    ));
    assert_eq!(provider.charged("invoice-1"), 1);
    assert_eq!(
        text(&fixture.db.admin, "select epoch || holder from charges").await,
        "2b"
    );
    // A writer role cannot delete records or settle operations, and a settler role cannot impersonate
    // another.
    let writer = fixture.db.session_with_claim(&claim(2, "b")).await;
    for sql in [
        "delete from charges",
        "insert into charges_settlements (work_item, attempt, effect, settled_by, why) values \
         ('invoice-1', 1, 'absent', 'me', 'x')",
        "delete from charges_settlements",
        "select charges_settle('invoice-1', 1, 'absent', 'me', 'x')",
    ] {
        assert_eq!(sqlstate(&writer, sql).await, "42501", "{sql}");
    }
    let settler = fixture.db.session(&fixture.settler).await;
    for sql in [
        "update charges set state = 'unknown'",
        "insert into charges_settlements (role) values ('somebody')",
        "select charges_begin('x')",
    ] {
        assert_eq!(sqlstate(&settler, sql).await, "42501", "{sql}");
    }
    let at_another_level =
        "begin isolation level repeatable read; select charges_begin('invoice-3')";
    assert_eq!(sqlstate(&writer, at_another_level).await, "25001");
}

/// Negative control: the ledger's functions fail before the guard is installed and after it is disabled.
#[tokio::test]
async fn an_unguarded_ledger_refuses_operations() {
    let fixture = Fixture::unguarded().await;
    let mut worker = fixture.worker(1, "a").await;
    let refused = worker
        .ledger
        .begin(&mut worker.client, &item(Kind::Keys, "invoice-1"))
        .await;
    assert!(
        matches!(&refused, Err(LedgerError::NotGuarded(message)) if message.contains("charges is not \
            guarded")),
        "{refused:?}"
    );
    activate(&fixture.boundary, 1, "a").await;
    assert!(
        worker
            .ledger
            .begin(&mut worker.client, &item(Kind::Keys, "invoice-1"))
            .await
            .is_ok()
    );
    let counts = fixture
        .reader(&fixture.db.operator)
        .await
        .counts(Duration::ZERO)
        .await
        .unwrap();
    assert!(
        counts.triggers.contains(&trigger("team", "db", "writer")),
        "{counts:?}"
    );
    fixture
        .db
        .admin
        .batch_execute(&format!(
            "alter table charges disable trigger {}",
            trigger("team", "db", "writer")
        ))
        .await
        .unwrap();
    let refused = worker
        .ledger
        .begin(&mut worker.client, &item(Kind::Keys, "invoice-2"))
        .await;
    assert!(
        matches!(refused, Err(LedgerError::NotGuarded(_))),
        "{refused:?}"
    );
    assert!(
        !fixture
            .reader(&fixture.db.operator)
            .await
            .counts(Duration::ZERO)
            .await
            .unwrap()
            .triggers
            .contains(&trigger("team", "db", "writer"))
    );
}

/// Two threads of one owner: one sends.
#[tokio::test]
async fn of_two_that_begin_the_same_work_item_one_sends_it() {
    let fixture = Fixture::open().await;
    let provider = Provider::new(Kind::NoKeys);
    for round in 0..20 {
        let name = format!("invoice-{round}");
        let mut one = fixture.worker(1, "a").await;
        let mut two = fixture.worker(1, "a").await;
        let item = item(Kind::NoKeys, &name);
        let call = async |attempt: &Attempt| provider.charge(attempt);
        let (first, second) = tokio::join!(
            one.ledger.perform(&mut one.client, &item, call),
            two.ledger.perform(&mut two.client, &item, call)
        );
        let sent =
            |performed: &Result<Performed, LedgerError>| matches!(performed, Ok(Performed::Now(_)));
        assert_eq!(
            [&first, &second]
                .into_iter()
                .filter(|one| sent(one))
                .count(),
            1,
            "{first:?} {second:?}"
        );
        assert_eq!(provider.charged(&name), 1);
    }
}

/// A key that the receiver has forgotten protects nothing: the operation is not repeated any more.
#[tokio::test]
async fn an_operation_with_an_expired_key_waits_for_settlement() {
    let fixture = Fixture::open().await;
    let provider = Provider::new(Kind::Keys);
    let mut worker = fixture.worker(1, "a").await;
    let old = fixture.worker(1, "a").await;
    old.dies_before("ended", &provider, "invoice-1").await;
    fixture
        .db
        .admin
        .batch_execute("set fencedlock.claim = 'team/writer=1@a'")
        .await
        .unwrap();
    fixture
        .db
        .admin
        .batch_execute("update charges set first_sent_at = first_sent_at - interval '25 hours'")
        .await
        .unwrap();
    let Performed::Unsettled(attempt) = worker.charges(&provider, "invoice-1").await else {
        panic!("the operation was retried with an expired key")
    };
    // A user settles the operation, and the ledger records the user's name and role.
    let settler = fixture.reader(&fixture.settler).await;
    assert!(
        settler
            .settle(
                "invoice-2",
                1,
                Effect::Absent,
                "payments-oncall",
                "no such charge"
            )
            .await
            .is_err()
    );
    settler
        .settle(
            "invoice-1",
            attempt.number,
            Effect::Happened,
            "payments-oncall",
            "charge ch_7 is in the provider's list",
        )
        .await
        .unwrap();
    assert!(matches!(
        worker.charges(&provider, "invoice-1").await,
        Performed::Before(_)
    ));
    let (all, _) = settler.operations(OperationFilter::All).await.unwrap();
    let actual = (
        all[0].state.as_str(),
        all[0].effect.as_deref(),
        all[0].settled_by.clone(),
        all[0].why.as_deref(),
    );
    let by = format!("payments-oncall ({})", fixture.settler);
    assert_eq!(
        actual,
        (
            "reconciled",
            Some("happened"),
            Some(by),
            Some("charge ch_7 is in the provider's list")
        )
    );
    // The latest settlement applies, and the earlier one stays on record.
    settler
        .settle(
            "invoice-1",
            1,
            Effect::Compensated,
            "payments-oncall",
            "refunded",
        )
        .await
        .unwrap();
    let same = worker
        .ledger
        .begin(&mut worker.client, &item(Kind::Keys, "invoice-1"))
        .await;
    assert!(
        matches!(same, Err(LedgerError::NotNow(_))),
        "the provider would repeat its answer and charge nothing: {same:?}"
    );
    let again = WorkItem {
        key: Some(Key {
            value: "charge-invoice-1-again".into(),
            ttl: None,
        }),
        ..item(Kind::Keys, "invoice-1")
    };
    let call = async |attempt: &Attempt| provider.charge(attempt);
    let performed = worker
        .ledger
        .perform(&mut worker.client, &again, call)
        .await
        .unwrap();
    assert!(
        matches!(performed, Performed::Now(Outcome::Confirmed(_))),
        "a compensated operation may be repeated: {performed:?}"
    );
    assert_eq!(
        text(
            &fixture.db.admin,
            "select string_agg(effect, ' ' order by id) from charges_settlements"
        )
        .await,
        "happened compensated"
    );
    assert_eq!(
        fixture.repeated().await,
        ["invoice-1"],
        "the second attempt was not reviewed"
    );
    settler
        .settle(
            "invoice-1",
            2,
            Effect::Happened,
            "payments-oncall",
            "one charge stands",
        )
        .await
        .unwrap();
    assert_eq!(
        fixture.repeated().await,
        ["invoice-1"],
        "the first attempt was reviewed before the second was sent"
    );
    settler
        .settle(
            "invoice-1",
            1,
            Effect::Compensated,
            "payments-oncall",
            "still refunded",
        )
        .await
        .unwrap();
    assert_eq!(fixture.repeated().await, Vec::<String>::new());
    let (open, more) = settler.operations(OperationFilter::Open).await.unwrap();
    assert!(open.is_empty() && !more, "{open:?}");
}

/// A worker's late outcome is recorded alongside the settlement that it contradicts.
#[tokio::test]
async fn an_outcome_that_contradicts_a_settlement_is_listed() {
    let fixture = Fixture::open().await;
    let mut worker = fixture.worker(1, "a").await;
    let NextAction::Send(attempt) = worker
        .ledger
        .begin(&mut worker.client, &item(Kind::NoKeys, "invoice-1"))
        .await
        .unwrap()
    else {
        panic!()
    };
    worker
        .ledger
        .sent(&mut worker.client, &attempt)
        .await
        .unwrap();
    let settler = fixture.reader(&fixture.settler).await;
    settler
        .settle(
            "invoice-1",
            1,
            Effect::Absent,
            "payments-oncall",
            "not in the list",
        )
        .await
        .unwrap();
    worker
        .ledger
        .ended(
            &mut worker.client,
            &attempt,
            &Outcome::Confirmed("charged".into()),
        )
        .await
        .unwrap();
    let (open, _) = settler.operations(OperationFilter::Open).await.unwrap();
    assert!(
        open.len() == 1 && open[0].contradicted && open[0].answer.as_deref() == Some("charged"),
        "{open:?}"
    );
    let next = worker
        .ledger
        .begin(&mut worker.client, &item(Kind::NoKeys, "invoice-1"))
        .await
        .unwrap();
    assert!(
        matches!(next, NextAction::Unsettled(_)),
        "nothing is sent until a user settles it again: {next:?}"
    );
    settler
        .settle(
            "invoice-1",
            1,
            Effect::Absent,
            "payments-oncall",
            "rechecked",
        )
        .await
        .unwrap();
    assert!(
        settler
            .operations(OperationFilter::Open)
            .await
            .unwrap()
            .0
            .is_empty(),
        "the latest settlement applies"
    );
    let again = worker
        .ledger
        .ended(&mut worker.client, &attempt, &Outcome::Unknown("?".into()))
        .await;
    assert!(
        matches!(again, Err(LedgerError::NotNow(_))),
        "a known outcome is not overwritten: {again:?}"
    );
    // The reverse case: a user settles it as happened, but the receiver reports a failure. Unless that is
    // listed, the work is never done.
    let other = item(Kind::NoKeys, "invoice-2");
    let NextAction::Send(refused) = worker
        .ledger
        .begin(&mut worker.client, &other)
        .await
        .unwrap()
    else {
        panic!()
    };
    worker
        .ledger
        .sent(&mut worker.client, &refused)
        .await
        .unwrap();
    settler
        .settle(
            "invoice-2",
            1,
            Effect::Happened,
            "payments-oncall",
            "reported by support",
        )
        .await
        .unwrap();
    worker
        .ledger
        .ended(&mut worker.client, &refused, &Outcome::Failed("402".into()))
        .await
        .unwrap();
    let (open, _) = settler.operations(OperationFilter::Open).await.unwrap();
    assert!(
        open.len() == 1 && open[0].contradicted && open[0].work_item == "invoice-2",
        "{open:?}"
    );
    assert!(matches!(
        worker
            .ledger
            .begin(&mut worker.client, &other)
            .await
            .unwrap(),
        NextAction::Unsettled(_)
    ));
    settler
        .settle(
            "invoice-2",
            1,
            Effect::Absent,
            "payments-oncall",
            "it was refused",
        )
        .await
        .unwrap();
    let action = worker
        .ledger
        .begin(&mut worker.client, &other)
        .await
        .unwrap();
    assert!(matches!(action, NextAction::Send(attempt) if attempt.number == 2));
    let result = worker
        .ledger
        .reconciled(&mut worker.client, &attempt, Effect::Happened, "x")
        .await;
    assert!(matches!(result, Err(LedgerError::NotNow(_))), "{result:?}");
}

/// The guard is proven on the ledger as on every table.
#[tokio::test]
async fn the_ledger_is_proven_with_the_tables_of_its_boundary() {
    let fixture = Fixture::open().await;
    let examined = examine(&fixture.boundary).await;
    assert!(is_proven(&examined), "{examined:?}");
    assert!(examined.bypasses().is_empty(), "{:?}", examined.bypasses());
    assert!(fixture.boundary.observe().await.unwrap().trusted);
}

/// A late confirmation of an earlier attempt prevents further sends.
#[tokio::test]
async fn every_attempt_counts_and_a_late_confirmation_is_kept() {
    let fixture = Fixture::open().await;
    let mut worker = fixture.worker(1, "a").await;
    let item = item(Kind::NoKeys, "invoice-1");
    let begin = async |worker: &mut Worker| {
        worker
            .ledger
            .begin(&mut worker.client, &item)
            .await
            .unwrap()
    };
    let NextAction::Send(first) = begin(&mut worker).await else {
        panic!()
    };
    worker
        .ledger
        .sent(&mut worker.client, &first)
        .await
        .unwrap();
    worker
        .ledger
        .reconciled(
            &mut worker.client,
            &first,
            Effect::Absent,
            "not in the list",
        )
        .await
        .unwrap();
    let NextAction::Send(second) = begin(&mut worker).await else {
        panic!()
    };
    worker
        .ledger
        .sent(&mut worker.client, &second)
        .await
        .unwrap();
    worker
        .ledger
        .ended(&mut worker.client, &second, &Outcome::Failed("402".into()))
        .await
        .unwrap();
    // The response to the first attempt finally arrives.
    worker
        .ledger
        .ended(
            &mut worker.client,
            &first,
            &Outcome::Confirmed("charged".into()),
        )
        .await
        .unwrap();
    assert_eq!(
        begin(&mut worker).await,
        NextAction::Done(Some("charged".into()))
    );
    // A user's settlement has the same effect.
    fixture
        .reader(&fixture.settler)
        .await
        .settle("invoice-1", 1, Effect::Absent, "oncall", "it was another's")
        .await
        .unwrap();
    assert!(matches!(begin(&mut worker).await, NextAction::Send(attempt) if attempt.number == 3));
    fixture
        .reader(&fixture.settler)
        .await
        .settle("invoice-1", 1, Effect::Happened, "oncall", "it was not")
        .await
        .unwrap();
    assert_eq!(
        begin(&mut worker).await,
        NextAction::Done(Some("charged".into()))
    );
}

/// A resend does not reset an operation's age, and its failure leaves the first request's outcome unknown.
/// Records are committed synchronously regardless of the session's setting.
#[tokio::test]
async fn a_resend_preserves_the_age_and_the_unknown_outcome() {
    let fixture = Fixture::open().await;
    let mut worker = fixture.worker(1, "a").await;
    worker
        .client
        .batch_execute("set synchronous_commit = off")
        .await
        .unwrap();
    let item = item(Kind::Keys, "invoice-1");
    let NextAction::Send(attempt) = worker
        .ledger
        .begin(&mut worker.client, &item)
        .await
        .unwrap()
    else {
        panic!()
    };
    // Another thread of this owner that comes with another key does not change the one that is about to be
    // sent.
    let other = WorkItem {
        key: Some(Key {
            value: "other".into(),
            ttl: None,
        }),
        ..item.clone()
    };
    assert_eq!(
        worker
            .ledger
            .begin(&mut worker.client, &other)
            .await
            .unwrap(),
        NextAction::Send(attempt.clone())
    );
    worker
        .ledger
        .sent(&mut worker.client, &attempt)
        .await
        .unwrap();
    fixture
        .db
        .admin
        .batch_execute("set fencedlock.claim = 'team/writer=1@a'")
        .await
        .unwrap();
    fixture
        .db
        .admin
        .batch_execute("update charges set first_sent_at = first_sent_at - interval '1 hour'")
        .await
        .unwrap();
    worker
        .ledger
        .resent(&mut worker.client, &attempt)
        .await
        .unwrap();
    let counts = fixture
        .reader(&fixture.db.operator)
        .await
        .counts(Duration::from_mins(15))
        .await
        .unwrap();
    assert_eq!(
        (counts.overdue, counts.example.as_deref()),
        (1, Some("invoice-1"))
    );
    worker
        .ledger
        .ended(&mut worker.client, &attempt, &Outcome::Failed("402".into()))
        .await
        .unwrap();
    assert_eq!(
        text(
            &fixture.db.admin,
            "select state || ' ' || answer from charges"
        )
        .await,
        "unknown 402"
    );
    let durable = "begin; set local fencedlock.claim = 'team/writer=1@a'; select charges_owner('x'); \
                   select current_setting('synchronous_commit')";
    let rows = worker.client.simple_query(durable).await.unwrap();
    let last = rows.iter().rev().find_map(|row| {
        if let tokio_postgres::SimpleQueryMessage::Row(row) = row {
            row.get(0)
        } else {
            None
        }
    });
    assert_eq!(last, Some("on"));
}

mod extended {
    use super::*;

    /// A ledger only grows, so open operations are found through an index and listed first.
    #[tokio::test]
    async fn open_operations_are_found_in_a_large_ledger() {
        let fixture = Fixture::open().await;
        let mut worker = fixture.worker(1, "a").await;
        let NextAction::Send(attempt) = worker
            .ledger
            .begin(&mut worker.client, &item(Kind::NoKeys, "the-old-one"))
            .await
            .unwrap()
        else {
            panic!()
        };
        worker
            .ledger
            .sent(&mut worker.client, &attempt)
            .await
            .unwrap();
        let fill = "set fencedlock.claim = 'team/writer=1@a'; insert into charges (work_item, attempt, state, \
                    epoch, holder, sends, first_sent_at, sent_at, ended_at) select 'done-' || n, 1, \
                    'confirmed', 1, 'a', 1, now(), now(), now() from generate_series(1, 20000) n; analyze \
                    charges, charges_settlements";
        fixture.db.admin.batch_execute(fill).await.unwrap();
        for query in [
            "select * from charges_operations where unsettled",
            "select count(*) from charges_repeated",
        ] {
            let plan = fixture
                .db
                .admin
                .query(&format!("explain {query}"), &[])
                .await
                .unwrap();
            let plan = plan
                .iter()
                .map(|row| row.get::<_, String>(0))
                .collect::<Vec<_>>()
                .join("\n");
            assert!(
                plan.contains("_idx") && !plan.contains("Seq Scan on charges o"),
                "{query}\n{plan}"
            );
        }
        let settler = fixture.reader(&fixture.settler).await;
        let (all, has_more) = settler.operations(OperationFilter::All).await.unwrap();
        assert!(
            has_more && all.len() == 1_000 && all[0].work_item == "the-old-one",
            "{:?}",
            all[0]
        );
        let (open, has_more) = settler.operations(OperationFilter::Open).await.unwrap();
        assert!(
            !has_more && open.len() == 1 && open[0].unsettled,
            "{open:?}"
        );
    }
}
