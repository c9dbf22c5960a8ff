//! Drills a worker that uses the Rust library.

use std::{env, fs, path::PathBuf, process::Command};

use fencedlock_client::postgres::{Fence, FenceError, Lock, LockError};
use fencedlock_test_servers::postgres::{connect, text};
use serde_json::{Value, json};

use super::installed;
use crate::shared::library::NAME;

/// A lock that is held while its folder exists.
struct FolderLock(PathBuf);

impl Lock for FolderLock {
    async fn acquire(&mut self) -> Result<bool, LockError> {
        Ok(fs::create_dir(&self.0).is_ok())
    }

    async fn release(&mut self) {
        fs::remove_dir(&self.0).ok();
    }
}

/// Bills a customer once.
async fn bill(is_fenced: bool) -> Result<(), FenceError> {
    let mut db = connect(&env::var("DATABASE_URL").unwrap()).await;
    let mut lock = FolderLock(env::var("LOCK").unwrap().into());
    let fence = if is_fenced {
        Some(Fence::hold(&mut db, NAME, "7", &mut lock).await?)
    } else if lock.acquire().await.unwrap() {
        None
    } else {
        return Ok(());
    };

    if text(&db, "select count(*) from invoices").await == "0" {
        let transaction = match &fence {
            Some(fence) => fence.transaction(&mut db).await?,
            None => db.transaction().await?,
        };
        transaction
            .batch_execute("insert into invoices values (7)")
            .await?;
        transaction.commit().await?;
    }
    lock.release().await;
    Ok(())
}

mod extended {
    use super::*;

    const IS_FENCED: &str = "DRILLED_WORKER_IS_FENCED";

    /// The drill starts this test again as its worker.
    #[tokio::test]
    async fn the_library_passes_at_every_point_and_the_plain_lock_fails() {
        if let Ok(is_fenced) = env::var(IS_FENCED) {
            return bill(is_fenced == "true").await.unwrap();
        }

        let mut world = installed(&[]).await;
        world.declare("patience", json!("1s")).await;
        world
            .admin("create table invoices (customer int); grant all on invoices to APP")
            .await;
        let lock = env::temp_dir().join(format!("fencedlock-lock-{}", world.db.name));
        let (_, module) = module_path!().split_once("::").unwrap();

        for (is_fenced, outcome) in [(true, "Passed"), (false, "Failed")] {
            let output = Command::new(fencedlock_testkit::program())
                .args([
                    "drill",
                    "--via",
                    "DATABASE_URL",
                    "--fixed-input",
                    "-o",
                    "json",
                ])
                .args([
                    "--reset",
                    r#"psql -X "$DATABASE_URL" -c 'delete from invoices'"#,
                ])
                .args(["--expire", r#"test ! -d "$LOCK" || rmdir "$LOCK""#])
                .args([
                    "--check",
                    r#"test "$(psql -XAt "$DATABASE_URL" -c 'select count(*) from invoices')" = 1"#,
                ])
                .arg("--")
                .args([env::current_exe().unwrap(), module.into()])
                .env("DATABASE_URL", world.db.url(&world.db.writer))
                .env("LOCK", &lock)
                .env(IS_FENCED, is_fenced.to_string())
                .output()
                .unwrap();

            let report: Value = serde_json::from_slice(&output.stdout).unwrap();
            assert_eq!(report["outcome"], outcome, "{report:#}");
        }
    }
}
