//! The Rust worker library, `fencedlock::postgres`.

use fencedlock_client::postgres::{Fence, FenceError, Lock, LockError, OrderedLock};
use fencedlock_store::MovedBy;
use fencedlock_test_servers::BackendExt;
use tokio_postgres::Client;

use super::world::{WRITE, World, run, take};

pub const NAME: &str = "team/writer";

/// A lock that counts its acquisitions. During the first, `rival` takes the key.
#[derive(Default)]
pub struct Scripted {
    pub is_busy: bool,
    pub rival: Option<Client>,
    pub stays_held: bool,
    pub waits: bool,
    pub acquired: u32,
    pub released: u32,
}

impl Lock for Scripted {
    async fn acquire(&mut self) -> Result<bool, LockError> {
        if let Some(rival) = self.rival.take() {
            take(&rival, "1").await;
        }
        self.acquired += u32::from(!self.is_busy);
        Ok(!self.is_busy)
    }

    fn waits(&self) -> bool {
        self.waits
    }

    async fn is_held(&mut self) -> Result<bool, LockError> {
        Ok(self.stays_held)
    }

    async fn release(&mut self) {
        self.released += 1;
    }
}

pub struct Token(pub i64);

impl OrderedLock for Token {
    async fn acquire(&mut self) -> Result<Option<i64>, LockError> {
        Ok(Some(self.0))
    }

    async fn release(&mut self) {}
}

pub async fn write(fence: &Fence, db: &mut Client) -> Result<(), FenceError> {
    let transaction = fence.transaction(db).await?;
    transaction.batch_execute(WRITE).await?;
    Ok(transaction.commit().await?)
}

#[tokio::test]
async fn a_former_owner_loses_ownership_and_no_claim_stays_on_the_connection() {
    let world = World::with_keys().await;
    let mut db = world.worker().await;
    db.batch_execute("set default_transaction_isolation = serializable")
        .await
        .unwrap();
    let former = Fence::hold(&mut db, NAME, "1", &mut Scripted::default())
        .await
        .unwrap();
    write(&former, &mut db).await.unwrap();
    former.extend(&mut db).await.unwrap();

    let owner = Fence::hold(&mut db, NAME, "1", &mut Scripted::default())
        .await
        .unwrap();
    for refused in [write(&former, &mut db).await, former.extend(&mut db).await] {
        assert!(
            matches!(refused, Err(FenceError::LostOwnership(_))),
            "{refused:?}"
        );
    }
    write(&owner, &mut db).await.unwrap();
    assert_eq!(run(&db, WRITE).await, "FL001");
}

#[tokio::test]
async fn a_checked_transaction_of_any_driver_is_refused_when_it_begins() {
    let world = World::new().await.without_tables().await;
    world.examine().await;
    let mut db = world.worker().await;
    let former = Fence::hold(&mut db, NAME, "1", &mut Scripted::default())
        .await
        .unwrap();
    assert!(matches!(
        former.require_check(),
        Err(FenceError::NothingChecked(_))
    ));
    write(&former.clone(), &mut db).await.unwrap();
    former.require_check().unwrap();

    let owner = Fence::hold(&mut db, NAME, "1", &mut Scripted::default())
        .await
        .unwrap();
    assert!(matches!(
        former.transaction(&mut db).await,
        Err(FenceError::LostOwnership(_))
    ));
    let check = async |fence: &Fence, begin: &str| {
        run(&db, begin).await;
        let db = &db;
        let execute =
            |sql: &'static str, claims: String| async move { db.execute(sql, &[&claims]).await };
        let sqlstate =
            |error: &tokio_postgres::Error| error.code().map(|code| code.code().to_owned());
        let result = fence.check(execute, sqlstate).await;
        run(db, "commit").await;
        result
    };
    check(&owner, "begin").await.unwrap();
    owner.require_check().unwrap();
    assert!(matches!(
        check(&former, "begin").await,
        Err(FenceError::LostOwnership(_))
    ));
    assert!(matches!(
        check(&owner, "begin; select 1 / 0").await,
        Err(FenceError::Driver(_))
    ));
    assert_eq!(
        run(&db, "select current_setting('fencedlock.claim') = ''").await,
        "t"
    );
}

#[tokio::test]
async fn a_guard_without_begin_hold_is_reported_as_outdated() {
    let world = World::with_keys().await;
    world
        .admin(r#"drop function fencedlock."lock:90aeb31c5ed6b7bc:begin_hold""#)
        .await;
    let mut db = world.worker().await;
    let mut lock = Scripted::default();

    let result = Fence::hold(&mut db, NAME, "1", &mut lock).await;

    let Err(FenceError::Configuration(message)) = result else {
        panic!("{result:?}");
    };
    assert!(
        message.contains("an outdated one") && message.contains("postgres::install"),
        "{message}"
    );
    assert_eq!((lock.acquired, lock.released), (1, 1));
}

#[tokio::test]
async fn a_key_that_was_taken_meanwhile_is_taken_only_while_the_lock_is_held() {
    let world = World::with_keys().await;
    let mut db = world.worker().await;
    for (stays_held, acquired_and_released) in [(true, (1, 0)), (false, (2, 1))] {
        let mut lock = Scripted {
            rival: Some(world.worker().await),
            stays_held,
            ..Scripted::default()
        };
        let fence = Fence::hold(&mut db, NAME, "1", &mut lock).await.unwrap();
        assert_eq!((lock.acquired, lock.released), acquired_and_released);
        write(&fence, &mut db).await.unwrap();
    }
}

#[tokio::test]
async fn a_failed_hold_leaves_the_lock_free() {
    let world = World::with_keys().await;
    let mut db = world.worker().await;
    let busy = Fence::hold(
        &mut db,
        NAME,
        "1",
        &mut Scripted {
            is_busy: true,
            ..Scripted::default()
        },
    )
    .await;
    assert!(matches!(busy, Err(FenceError::NotAcquired)), "{busy:?}");
    let mut lock = Scripted::default();
    let too_long = Fence::hold(&mut db, NAME, &"k".repeat(2000), &mut lock).await;
    assert!(
        matches!(too_long, Err(FenceError::Database(_))),
        "{too_long:?}"
    );
    assert_eq!((lock.acquired, lock.released), (1, 1));
}

#[tokio::test]
async fn a_higher_token_ends_the_ownership_of_a_lower_one() {
    let world = World::new().await;
    let mut request = world.request(0);
    request.moved_by = MovedBy::Owners {
        floor: 0,
        newest: None,
    };
    world.boundary().examine_now(&request).await.unwrap();
    let mut db = world.worker().await;
    let former = Fence::hold_ordered(&mut db, NAME, "a", &mut Token(7))
        .await
        .unwrap();
    let owner = Fence::hold_ordered(&mut db, NAME, "b", &mut Token(8))
        .await
        .unwrap();
    write(&owner, &mut db).await.unwrap();
    let late_take = Fence::hold_ordered(&mut db, NAME, "a", &mut Token(7))
        .await
        .map(drop);
    for refused in [write(&former, &mut db).await, late_take] {
        assert!(
            matches!(refused, Err(FenceError::LostOwnership(_))),
            "{refused:?}"
        );
    }
}
