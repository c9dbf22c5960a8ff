//! An application with a web role, a lock's owner and its former owner, and the checks that follow each tool.

use std::process::Command;

use fencedlock_core::{
    api::{GuardMode, WriteBoundarySpec},
    epoch::Epoch,
};
use fencedlock_postgres::Postgres;
use fencedlock_rules::{
    findings::evidence::{Evidence, LockState},
    verdict::boundary::{BoundaryVerdictInput, evaluate},
};
use fencedlock_store::{Examination, ExamineRequest, proof::conclude};
use fencedlock_test_servers::{
    BackendExt,
    postgres::{Server, activate, claim},
};
use fencedlock_testkit::{program, repository};
use k8s_openapi::jiff::Timestamp;
use serde_json::json;
use tempfile::TempDir;

use crate::{
    documented::block,
    shared::world::{WRITE, World, run, take},
};

/// Both modes, each with a Lease and with keys.
pub const GUARDS: [(GuardMode, bool); 4] = [
    (GuardMode::Observe, false),
    (GuardMode::Enforce, false),
    (GuardMode::Observe, true),
    (GuardMode::Enforce, true),
];

/// Both modes, for the tools that are slow to start.
pub const MODES: [(GuardMode, bool); 2] = [(GuardMode::Observe, true), (GuardMode::Enforce, false)];

pub struct Application {
    pub world: World,
    /// `spec.acceptSideEffects`.
    pub accepted_effects: Vec<String>,
    /// The working directory of the tools.
    pub directory: TempDir,
    /// The claims of the former and the current owner.
    claims: [String; 2],
}

impl Application {
    /// The tables' owner logs in to run the tools, and is in `sharedWith`. Nothing is installed yet.
    pub async fn unguarded(server: &Server, (mode, has_keys): (GuardMode, bool)) -> Self {
        let mut world = World {
            mode,
            has_keys,
            ..World::on(server).await
        };
        world.spec["sharedTables"] = json!([{"schema": "public", "name": "*"}]);
        world.spec["sharedWith"] = json!([world.web, world.db.owner]);
        world
            .admin(
                "alter role OWNER login password 'OWNER'; alter database DATABASE owner to OWNER;
                 alter default privileges for role OWNER grant select, insert, update, delete on tables to APP, WEB",
            )
            .await;
        Self {
            world,
            accepted_effects: Vec::new(),
            directory: TempDir::new().unwrap(),
            claims: Default::default(),
        }
    }

    pub async fn guarded(server: &Server, guard: (GuardMode, bool)) -> Self {
        let mut application = Self::unguarded(server, guard).await;
        application.install().await;
        application
    }

    /// Installs the guard, and lets a second owner take over from the first.
    pub async fn install(&mut self) {
        self.report(false).await;
        self.take_over(7).await;
        self.take_over(8).await;
    }

    /// With keys, the database chooses the epoch.
    pub async fn take_over(&mut self, epoch: u64) {
        self.claims.swap(0, 1);
        self.claims[1] = if self.world.has_keys {
            take(&self.world.worker().await, "1").await
        } else {
            activate(&self.boundary(), epoch, "worker").await;
            claim(epoch, "worker")
        };
    }

    pub fn boundary(&self) -> Postgres {
        self.world
            .boundary()
            .accepting(self.accepted_effects.clone())
    }

    /// `is_known` states that the guard was installed before.
    pub async fn report(&self, is_known: bool) -> Examination {
        self.boundary()
            .report(&ExamineRequest {
                is_known,
                ..self.world.request(0)
            })
            .await
            .unwrap()
    }

    /// Tests the boundary, and returns its verdict with the reason, and the message.
    pub async fn verdict(&self) -> (String, String) {
        let spec = json!({"lockRef": {"name": "writer"}, "type": "Postgres", "mode": self.world.mode,
            "postgres": self.world.spec});
        let spec: WriteBoundarySpec = serde_json::from_value(spec).unwrap();
        let now = Timestamp::now();
        let (findings, _) = conclude(
            &self.report(true).await,
            None,
            Some(self.world.generation),
            now,
        );
        let lock = if self.world.has_keys {
            LockState::Taken
        } else {
            let epoch = self.claims[1]
                .split(['=', '@'])
                .nth(1)
                .unwrap()
                .parse()
                .unwrap();
            LockState::Found {
                active: Some((Epoch::new(epoch).unwrap(), "worker".to_owned())),
                vacant: None,
            }
        };
        let evidence = Evidence::Seen(Box::new(findings));
        let input = BoundaryVerdictInput {
            spec: &spec,
            field_errors: &[],
            target_shared: None,
            lock: &lock,
            evidence: &evidence,
            now,
        };
        let evaluation = evaluate(&input);
        (
            format!("{:?} {}", evaluation.verdict, evaluation.reason),
            evaluation.message,
        )
    }

    /// The results of the web role's write, the owner's and the former owner's.
    pub async fn writes(&self) -> [String; 3] {
        let [former, current] = &self.claims;
        let write =
            async |claim: &str| run(&self.world.db.session_with_claim(claim).await, WRITE).await;
        [
            run(&self.world.web().await, WRITE).await,
            write(current).await,
            write(former).await,
        ]
    }

    /// Asserts that the application works, and that the verdict is the best one of its mode.
    pub async fn check(&self, after: &str) {
        let (stale, expected) = match self.world.mode {
            GuardMode::Observe => ("ok", "Unproven Observing"),
            GuardMode::Enforce => ("FL002", "Proven AllProbesPassed"),
        };
        let context = format!(
            "after {after}, in mode {:?}, keys: {}",
            self.world.mode, self.world.has_keys
        );
        assert_eq!(self.writes().await, ["ok", "ok", stale], "{context}");
        let (verdict, message) = self.verdict().await;
        assert_eq!(verdict, expected, "{context}: {message}");
        assert_eq!(
            self.writes().await,
            ["ok", "ok", stale],
            "{context}, after the examination"
        );
    }

    /// Runs shell commands. `DATABASE_URL` is the login of the tables' owner, and `ADMIN_URL` a superuser's.
    /// Returns the output as an error if a command fails.
    pub fn try_shell(&self, script: &str, variables: &[(&str, &str)]) -> Result<String, String> {
        let db = &self.world.db;
        let binaries = program().parent().unwrap();
        let output = Command::new("bash")
            .args(["-euo", "pipefail", "-c", script])
            .current_dir(self.directory.path())
            .env(
                "PATH",
                format!("{}:{}", binaries.display(), std::env::var("PATH").unwrap()),
            )
            .env("DATABASE_URL", db.url(&db.owner))
            .env("ADMIN_URL", db.url("postgres"))
            .envs(variables.iter().copied())
            .output()
            .unwrap();
        let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        if output.status.success() {
            Ok(text)
        } else {
            Err(text)
        }
    }

    pub fn shell(&self, script: &str, variables: &[(&str, &str)]) -> String {
        self.try_shell(script, variables)
            .unwrap_or_else(|output| panic!("{script}\n{output}"))
    }
}

/// The first code block of docs/database-tools.md in `language` that contains `words`.
pub fn recipe(language: &str, words: &str) -> String {
    let page = std::fs::read_to_string(repository().join("docs/database-tools.md")).unwrap();
    block(&page, language, words).to_owned()
}
