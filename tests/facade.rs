//! The Rust names that users are shown, through the facade and with the signatures that they are shown with. An edit
//! that this file needs in order to compile breaks users too.

#![allow(
    missing_docs,
    clippy::pedantic,
    clippy::unwrap_used,
    dead_code,
    reason = "test code; what needs a server only has to compile"
)]

use std::{error::Error, io, time::Duration};

use fencedlock::{
    api::{FencedLock, Verdict, WriteBoundary},
    client::{
        acquire::Timing,
        elect::{self, Elector},
        hold::{self, Hold},
    },
    epoch::{Epoch, Holder, claim::claim},
    ledger::{
        LedgerLocation,
        client::{Attempt, Key, Ledger, Outcome, Performed, WorkItem},
    },
    postgres::{
        Fence, FenceError, Lock, LockError, OrderedLock, guard_sql, install, revoke,
        testing::lose_ownership,
    },
};
use kube::Api;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

type Fallible<T> = Result<T, Box<dyn Error>>;

struct PlainLock;

impl Lock for PlainLock {
    async fn acquire(&mut self) -> Result<bool, LockError> {
        Ok(true)
    }

    async fn release(&mut self) {}
}

struct LockWithToken;

impl OrderedLock for LockWithToken {
    async fn acquire(&mut self) -> Result<Option<i64>, LockError> {
        Ok(Some(7))
    }

    async fn release(&mut self) {}
}

/// crates/client/README.md, and the steps that `fencedlock init` prints.
async fn fence_transactions(db: &mut tokio_postgres::Client) -> Result<(), FenceError> {
    let _loss = lose_ownership("prod/report", Some("42"));
    let _: Option<Fence> = Fence::from_env();
    let _: String = guard_sql("prod/report", Some("report_worker"));
    install(&*db, "prod/report", None).await?;
    revoke(db, "prod/report", "42").await?;
    let _: Fence = Fence::hold_ordered(db, "prod/report", "worker-a", &mut LockWithToken).await?;

    let fence = Fence::hold(db, "prod/report", "42", &mut PlainLock).await?;
    let transaction: tokio_postgres::Transaction<'_> = fence.transaction(db).await?;
    fence.apply_to(&transaction).await?;
    transaction.commit().await?;

    let run = |_statement: &'static str, _claim: String| async { io::Result::Ok(()) };
    fence.check(run, |_: &io::Error| None::<String>).await?;

    let _: u8 = fence.end(db, Ok::<_, FenceError>(7)).await?;

    match fence.require_check() {
        Err(FenceError::LostOwnership(_) | FenceError::Configuration(_)) => Ok(()),
        other => other,
    }
}

/// docs/write-a-client.md and examples/clients/rust/worker.rs.
async fn hold_a_lease(client: kube::Client) -> Fallible<Option<Epoch>> {
    let lock = hold::Lock {
        namespace: String::from("shop"),
        name: String::from("import"),
        lease: String::from("import"),
        identity: String::from("worker-a_1"),
        timing: Timing::default(),
    };
    let (sender, mut state) = watch::channel(Hold::Contending);
    tokio::spawn(hold::hold(client, lock, sender, CancellationToken::new()));

    let is_decided = |hold: &Hold| matches!(hold, Hold::Granted(_) | Hold::Lost(_));
    match *state.wait_for(is_decided).await? {
        Hold::Granted(epoch) => Ok(Some(epoch)),
        _ => Ok(None),
    }
}

/// examples/clients/rust/main.rs.
async fn elect_a_leader(client: kube::Client, lease: &String) -> Fallible<()> {
    let [duration, deadline, retry] = [6, 4, 1].map(Duration::from_secs);
    let timing = Timing::new(duration, deadline, retry)?;
    let elector = Elector::new(
        Api::namespaced(client, "shop"),
        lease,
        String::from("worker-a_1"),
        timing,
    );

    let (leads, _) = watch::channel(false);
    Ok(tokio::spawn(elect::run(elector, leads, CancellationToken::new())).await?)
}

/// docs/operation-ledger.md, and the example of `ledger::client`.
async fn record_an_operation(db: &mut tokio_postgres::Client, claim: &str) -> Fallible<bool> {
    let ledger = Ledger::new(
        LedgerLocation::new("public", "charges", "team", "billing")?,
        claim,
    );
    let item = WorkItem {
        name: "invoice-17",
        key: Some(Key {
            value: String::from("charge-invoice-17"),
            ttl: Some(Duration::from_hours(24)),
        }),
        request: None,
    };
    let send = async |attempt: &Attempt| match attempt.key.clone() {
        Some(receipt) => Outcome::Confirmed(receipt),
        None => Outcome::Unknown(attempt.number.to_string()),
    };

    Ok(match ledger.perform(db, &item, send).await? {
        Performed::Now(Outcome::Failed(_)) | Performed::Unsettled(_) => false,
        Performed::Now(_) | Performed::Before(_) => true,
    })
}

/// The example of `api`.
async fn read_the_resources(client: kube::Client) -> Fallible<Option<String>> {
    Api::<WriteBoundary>::namespaced(client.clone(), "shop")
        .get("db")
        .await?;

    let lock = Api::<FencedLock>::namespaced(client, "shop")
        .get("import")
        .await?;
    let status = lock.status.unwrap_or_default();
    Ok(status
        .reason
        .filter(|_| status.verdict != Some(Verdict::Enforced)))
}

/// docs/forwarding.md.
#[test]
fn the_claim_of_a_lease_can_be_forwarded_only_to_triggers() {
    let holder = Holder::new(String::from("worker-a_1")).unwrap();
    let text: String = claim("shop", "import", Epoch::new(7).unwrap(), &holder);

    let fence = Fence::forwarded_to_triggers("shop/import", &text).unwrap();

    assert_eq!(fence.claim(), Fence::from_claim(text.clone()).claim());
    assert!(matches!(
        Fence::forwarded("shop/import", &text),
        Err(FenceError::InvalidClaim(_))
    ));
}
