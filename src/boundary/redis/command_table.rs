//! Reads a server's commands for simultaneous examinations.
//!
//! The reply to `COMMAND` is large, and a changed user has all boundaries of a server examined at once. Parsing
//! it for each of them would stall the operator until other requests time out.

use std::{sync::Arc, time::Instant};

use redis::Value;
use tokio::sync::Mutex;

use super::{
    acl::Command,
    error::RedisFailure,
    server::{RedisSession, args},
};

/// The last read of a server's commands, and the time at which it began.
#[derive(Default)]
pub(super) struct CommandTable(Mutex<Option<(Instant, Arc<[Command]>)>>);

impl CommandTable {
    /// Returns the result of a read that began after this call, because a module can add commands at any time.
    pub(super) async fn read(&self, session: &mut RedisSession) -> Result<Arc<[Command]>, RedisFailure> {
        let requested = Instant::now();
        let mut last = self.0.lock().await;
        if let Some((began, commands)) = &*last
            && *began > requested
        {
            return Ok(Arc::clone(commands));
        }
        let began = Instant::now();
        let commands = Command::parse_all(&session.query::<Vec<Value>>(&args(["COMMAND"])).await?)?.into();
        *last = Some((began, Arc::clone(&commands)));
        Ok(commands)
    }
}
