//! A worker that holds a FencedLock and writes to a guarded PostgreSQL table with the claim of its epoch.
//!
//! Usage: `DATABASE_URL=… cargo run --example worker -- NAMESPACE LOCK STATEMENT`. The Lease has the lock's
//! name.

use std::{env, error::Error, fs};

use fencedlock::{
    client::{
        acquire::Timing,
        hold::{Hold, Lock, hold},
    },
    epoch::{Epoch, Holder, claim::claim},
    postgres::Fence,
};
use kube::Client;
use tokio::sync::watch;
use tokio_postgres::NoTls;
use tokio_util::sync::CancellationToken;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [namespace, name, statement] = arguments.as_slice() else {
        return Err("usage: NAMESPACE LOCK STATEMENT".into());
    };
    let epoch = run(
        Client::try_default().await?,
        namespace,
        name,
        &env::var("DATABASE_URL")?,
        statement,
    )
    .await?;
    println!("wrote under epoch {epoch}");
    Ok(())
}

/// Acquires the lock, executes the statement under its epoch, and releases the lock.
pub(crate) async fn run(
    client: Client,
    namespace: &str,
    name: &str,
    database_url: &str,
    statement: &str,
) -> Result<Epoch> {
    // The identity must differ at each start.
    let host = fs::read_to_string("/proc/sys/kernel/hostname")?;
    let process_id = fs::read_to_string("/proc/sys/kernel/random/uuid")?;
    let identity = format!("{}_{}", host.trim(), process_id.trim());
    let holder = Holder::new(&identity)?;
    let lock = Lock {
        namespace: namespace.into(),
        name: name.into(),
        lease: name.into(),
        identity,
        timing: Timing::default(),
    };

    let (sender, mut state) = watch::channel(Hold::Contending);
    let stop = CancellationToken::new();
    let holding = tokio::spawn(hold(client, lock, sender, stop.clone()));
    let work = async {
        let Hold::Granted(epoch) = *state
            .wait_for(|hold| matches!(hold, Hold::Granted(_) | Hold::Lost(_)))
            .await?
        else {
            return Err("the lock was lost before the work began".into());
        };
        // Built once per acquisition. If this process stalls and loses the lock, the database refuses this
        // claim.
        let fence = Fence::from_claim(claim(namespace, name, epoch, &holder));
        tokio::select! {
            written = write(database_url, &fence, statement) => written.map(|()| epoch),
            _ = state.wait_for(|hold| matches!(hold, Hold::Lost(_))) => Err("the lock was lost".into()),
        }
    };
    let result = work.await;
    stop.cancel();
    holding.await?;
    result
}

async fn write(database_url: &str, fence: &Fence, statement: &str) -> Result<()> {
    let (mut database, connection) = tokio_postgres::connect(database_url, NoTls).await?;
    tokio::spawn(connection);
    let transaction = fence.transaction(&mut database).await?;
    transaction.execute(statement, &[]).await?;
    Ok(transaction.commit().await?)
}
