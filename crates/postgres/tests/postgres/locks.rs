//! One guarded database for each kind of lock, with the same steps for all of them.

use std::{process::Command, sync::OnceLock};

use fencedlock_core::epoch::{Epoch, Holder};
use fencedlock_postgres::Postgres;
use fencedlock_store::{
    Activation, Examination, ExamineError, ExamineRequest, MovedBy, Owner, StoreError,
};
use fencedlock_test_servers::{
    BackendExt,
    postgres::{Server, claim, connect},
};
use serde_json::json;
use tokio_postgres::Client;

use crate::shared::world::{Defects, WRITE, World, run};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Lease,
    Tokens,
    Keys,
    Checked,
}

pub const KINDS: [Kind; 4] = [Kind::Lease, Kind::Tokens, Kind::Keys, Kind::Checked];

pub struct Lock {
    pub world: World,
    pub kind: Kind,
}

impl Lock {
    /// Nothing is installed yet.
    pub async fn declared(server: &Server, kind: Kind, defects: Defects) -> Self {
        let mut world = World {
            has_keys: kind == Kind::Keys,
            defects,
            ..World::on(server).await
        };
        world.spec["sharedWith"] = json!([]);
        if kind == Kind::Checked {
            world = world.without_tables().await;
        }
        Self { world, kind }
    }

    pub async fn installed(server: &Server, kind: Kind, defects: Defects) -> Self {
        let lock = Self::declared(server, kind, defects).await;
        lock.prove(&lock.world.boundary(), 0).await.unwrap();
        lock
    }

    pub async fn all(server: &Server, defects: Defects) -> Vec<Self> {
        let mut locks = Vec::new();
        for kind in KINDS {
            locks.push(Self::installed(server, kind, defects).await);
        }
        locks
    }

    pub fn request(&self, floor: u64) -> ExamineRequest {
        let moved_by = match self.kind {
            Kind::Lease => MovedBy::Operator,
            _ => MovedBy::Owners {
                floor,
                newest: None,
            },
        };
        ExamineRequest {
            moved_by,
            repair: true,
            ..ExamineRequest::default()
        }
    }

    pub async fn prove(
        &self,
        boundary: &Postgres,
        floor: u64,
    ) -> Result<Examination, ExamineError> {
        boundary.report(&self.request(floor)).await
    }

    /// Makes the worker with this number the owner. Returns its claim, or the SQLSTATE.
    pub async fn take(&self, number: u64) -> String {
        let sql = match self.kind {
            Kind::Lease => {
                activate(&self.world.boundary(), number).await.unwrap();
                return claim(number, "worker");
            }
            Kind::Tokens => format!(
                "select fencedlock.take('team/writer', fencedlock.floor('team/writer'), {number}, 'worker')"
            ),
            Kind::Keys | Kind::Checked => {
                "select fencedlock.take_checked('team/writer', fencedlock.ticket('team/writer'), 'key')".to_owned()
            }
        };
        run(&self.world.worker().await, &sql).await
    }

    /// Writes on a new connection. Returns `ok` or the SQLSTATE.
    pub async fn write(&self, claim: &str) -> String {
        self.write_on(&self.world.worker().await, claim).await
    }

    pub async fn write_on(&self, worker: &Client, claim: &str) -> String {
        let enter = match self.kind {
            Kind::Checked => format!("select fencedlock.enter('{claim}')"),
            _ => format!("set local fencedlock.claim = '{claim}'"),
        };
        run(worker, &format!("{enter}; {WRITE}")).await
    }

    /// Follows the database to this port, after its server was restarted or replaced.
    pub async fn reconnect(&mut self, port: u16) {
        self.world.db.port = port;
        self.world.db.admin = connect(&self.world.db.url("postgres")).await;
    }

    /// A client program of PostgreSQL that connects as the superuser.
    pub fn tool(&self, program: &str, arguments: &[&str]) -> Command {
        let mut command = Command::new(program);
        command
            .args(arguments)
            .arg("--dbname")
            .arg(self.world.db.url("postgres"));
        command
    }

    /// Replaces the database by an empty one, or by a copy of `template`.
    pub async fn recreate(&mut self, server: &Server, template: &str) {
        let (name, operator) = (&self.world.db.name, &self.world.db.operator);
        let root = connect(&server.url("postgres", "postgres")).await;
        for sql in [
            format!("drop database {name} with (force)"),
            format!("create database {name} template {template}"),
            format!("grant create on database {name} to {operator}"),
        ] {
            root.batch_execute(&sql).await.unwrap();
        }
        self.reconnect(server.port).await;
    }
}

/// A server for the tests that drop databases. That forces a checkpoint, which takes minutes on the shared one.
pub fn server() -> &'static Server {
    static SERVER: OnceLock<Server> = OnceLock::new();
    SERVER.get_or_init(|| Server::start("loads", &[]))
}

pub fn owner(epoch: u64) -> Owner {
    Owner {
        epoch: Epoch::new(epoch).unwrap(),
        holder: Holder::new("worker").ok(),
        pod_uid: None,
    }
}

pub async fn activate(boundary: &Postgres, epoch: u64) -> Result<Activation, StoreError> {
    boundary.activate_now(&owner(epoch)).await
}

/// Runs a program to its end, and returns its output.
pub fn output(mut command: Command) -> String {
    let output = command.output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {errors}");
    String::from_utf8(output.stdout).unwrap()
}
