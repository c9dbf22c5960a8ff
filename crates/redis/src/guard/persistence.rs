//! Keeps former owners out of the file from which a server loads its users, so that a restart does not bring
//! one back.
//!
//! `ACL SAVE` is always safe. `CONFIG REWRITE` is not: it copies included users and command-line modules into
//! the main file, and the server then fails to start. So the operator is never the first to rewrite a
//! configuration, and never rewrites one while modules are loaded.
//!
//! The operator cannot read either file. It infers an [`Exposure`] from the command statistics and from the
//! users that the server started with, and records it in the name of a disabled marker user. Unlike a key, a
//! user belongs to one node, can be written on a replica, and is never evicted.

use fencedlock_core::{
    api::{GuardMode, Problem, Reason},
    util::text::shorten,
};
use fencedlock_rules::findings::finding::Finding;
use redis::Value;

use super::names::is_owner;
use crate::connection::{
    error::{DriverFault, RedisFailure},
    info::Info,
    server::{RedisSession, args},
};

/// The prefix of marker users; the run ID and the exposure follow.
const MARKER: &str = "fencedlock.run.";

/// Whether the server's file can contain the user of an owner, of any lock. It only rises while the server
/// runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Exposure {
    /// The server started without owners and has not saved its users since.
    Clean,
    /// The statistics were reset, or owners of unknown origin were there before the first marker.
    Unknown,
    /// The server started with owners, or has saved its users since.
    Saved,
}

impl Exposure {
    const ALL: [Self; 3] = [Self::Clean, Self::Unknown, Self::Saved];

    fn marker(self, info: &Info) -> String {
        let name = match self {
            Self::Clean => "clean",
            Self::Unknown => "unknown",
            Self::Saved => "saved",
        };
        format!("{MARKER}{}.{name}", info.run_id())
    }

    fn infer(info: &Info, users: &[String], has_acl_file: bool) -> Self {
        if info.successes("acl|save") > 0 || !has_acl_file && info.successes("config|rewrite") > 0 {
            return Self::Saved;
        }

        let recorded = Self::ALL
            .into_iter()
            .rfind(|exposure| users.contains(&exposure.marker(info)));
        let exposure = recorded.unwrap_or_else(|| Self::at_start(info, users, has_acl_file));
        if info.has_all_statistics() {
            exposure
        } else {
            exposure.max(Self::Unknown)
        }
    }

    /// The exposure of a server that has no marker of its present run.
    fn at_start(info: &Info, users: &[String], has_acl_file: bool) -> Self {
        if !users.iter().any(|user| is_owner(user)) {
            Self::Clean
        } else if users.iter().any(|user| user.starts_with(MARKER))
            || info.has_all_statistics() && info.successes("acl|setuser") == 0
        {
            Self::Saved
        } else if !has_acl_file && info.failures("config|rewrite") > 0 {
            // A version without markers created these owners, and could not save them.
            Self::Clean
        } else {
            Self::Unknown
        }
    }
}

/// The state of a server's file after former owners were removed from the running server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Durability {
    /// The file was updated.
    Saved,
    /// The file was not updated, and contains no owner.
    NotNeeded,
    /// The file may contain an owner and needs a manual clean-up, which the text describes. No grant waits
    /// for that.
    AtRisk(String),
    /// The file may contain an owner, and an attempt to update it failed. The next grant waits for a retry.
    Failed(String),
}

impl Durability {
    /// Turns [`Self::Failed`] into an error.
    pub(crate) fn or_error(self) -> Result<Self, RedisFailure> {
        match self {
            Self::Failed(reason) => Err(RedisFailure::refused(reason)),
            other => Ok(other),
        }
    }

    /// The reason that a restart could bring a former owner back.
    pub(crate) fn risk(self) -> Option<String> {
        match self {
            Self::Saved | Self::NotNeeded => None,
            Self::AtRisk(reason) | Self::Failed(reason) => Some(reason),
        }
    }
}

/// How one server stores its users.
pub(crate) struct UserStore {
    info: Info,
    /// `None` when `CONFIG GET` is not available.
    has_acl_file: Option<bool>,
    exposure: Exposure,
    /// Whether the server has the user of any lock's owner.
    has_owners: bool,
}

impl UserStore {
    /// Inspects a server and updates its marker. Call it before creating or deleting any user there, which
    /// would destroy the evidence.
    pub(crate) async fn inspect(session: &mut RedisSession) -> Result<Self, RedisFailure> {
        let (store, users) = Self::read(session).await?;
        let marker = store.exposure.marker(&store.info);
        if !users.contains(&marker) {
            session
                .query::<Value>(&args(["ACL", "SETUSER", &marker, "off"]))
                .await?;
            delete_markers(session, &users).await?;
        }
        Ok(store)
    }

    /// Inspects a server and changes nothing. Also returns the names of its users.
    pub(crate) async fn read(
        session: &mut RedisSession,
    ) -> Result<(Self, Vec<String>), RedisFailure> {
        let has_acl_file = match session
            .try_query::<Vec<String>>(&args(["CONFIG", "GET", "aclfile"]))
            .await
        {
            Ok(setting) => setting.get(1).map(|path| !path.is_empty()),
            Err(error) if error.cause.is_command_unavailable() => None,
            Err(error) => return Err(error.into()),
        };

        // The statistics are read first. If they include a concurrent operator's commands, the users then
        // include its marker.
        let info = session
            .info(&["server", "memory", "modules", "commandstats"])
            .await?;
        let users: Vec<String> = session.query(&args(["ACL", "USERS"])).await?;

        let exposure = Exposure::infer(&info, &users, has_acl_file == Some(true));
        Ok((
            Self {
                info,
                has_acl_file,
                exposure,
                has_owners: users.iter().any(|user| is_owner(user)),
            },
            users,
        ))
    }

    /// Updates the file where that is needed and safe.
    pub(crate) async fn save(
        &self,
        session: &mut RedisSession,
    ) -> Result<Durability, RedisFailure> {
        if self.has_acl_file != Some(false) {
            match session.try_query::<Value>(&args(["ACL", "SAVE"])).await {
                Ok(_) => return Ok(Durability::Saved),
                Err(error) if error.cause == DriverFault::NoAclFile => {}
                Err(error) if error.cause.is_unreachable() => return Err(error.into()),
                Err(error) => {
                    let cause = format!("ACL SAVE failed: {}", shorten(&error.to_string(), 160));
                    return Ok(self.without_acl_save(&cause));
                }
            }
        }

        if let Some(durability) = self.without_rewrite() {
            return Ok(durability);
        }

        match session
            .try_query::<Value>(&args(["CONFIG", "REWRITE"]))
            .await
        {
            Ok(_) => Ok(Durability::Saved),
            Err(error) if error.cause.is_unreachable() => Err(error.into()),
            Err(error) => {
                let risk = config_risk(&format!(
                    "CONFIG REWRITE failed: {}",
                    shorten(&error.to_string(), 160)
                ));
                let is_permanent = matches!(
                    error.cause,
                    DriverFault::Unsupported | DriverFault::PermissionDenied
                );
                Ok(if is_permanent {
                    Durability::AtRisk(risk)
                } else {
                    Durability::Failed(risk)
                })
            }
        }
    }

    /// The outcome when the `aclfile` cannot be written.
    fn without_acl_save(&self, cause: &str) -> Durability {
        let risk = format!(
            "the server's aclfile may contain an owner's user, so a restart could bring a former owner \
             back ({cause}). Let the server write the file and its directory, or delete the lines that \
             begin with \"user fl.\" from it and restart the server"
        );
        match self.exposure {
            Exposure::Clean => Durability::NotNeeded,
            Exposure::Unknown => Durability::AtRisk(risk),
            Exposure::Saved => Durability::Failed(risk),
        }
    }

    /// The outcome on a server without an `aclfile`; `None` when its configuration is to be rewritten.
    fn without_rewrite(&self) -> Option<Durability> {
        let cause = match (self.exposure, self.info.field("config_file")) {
            (Exposure::Clean, _) | (Exposure::Unknown, "") => return Some(Durability::NotNeeded),
            (Exposure::Unknown, _) => {
                "the operator cannot determine whether CONFIG REWRITE has saved one".to_owned()
            }
            (Exposure::Saved, "") => {
                "the server started with one, and has no main file to rewrite".to_owned()
            }
            (Exposure::Saved, _) => format!(
                "CONFIG REWRITE is unsafe with module {:?} loaded",
                shorten(self.info.loaded_module()?, 40)
            ),
        };
        Some(Durability::AtRisk(config_risk(&cause)))
    }

    /// The risk that [`Self::save`] would report, as far as it is known without writing a file.
    pub(crate) fn predicted_risk(&self) -> Option<String> {
        if self.has_acl_file == Some(false) {
            self.without_rewrite()?.risk()
        } else {
            None
        }
    }

    /// The problem of users that an administrator has changed and could not save. It affects no verdict, because the
    /// users may have been declared in the configuration too, which the operator cannot read.
    ///
    /// A failed `ACL SAVE` must not be the operator's own. It runs that command only on a server with an `aclfile`,
    /// and only for a guard that enforces.
    pub(crate) fn unsaved_users(&self, mode: GuardMode) -> Option<Finding> {
        let may_be_own =
            self.has_acl_file != Some(false) && (mode == GuardMode::Enforce || self.has_owners);
        let is_unsaved =
            !may_be_own && self.exposure == Exposure::Clean && self.info.failures("acl|save") > 0;

        let message = "a restart would undo the changes to the server's users, because it has no writable aclfile and \
                       ACL SAVE has failed. That can remove the operator's user and reopen default. Declare the users of \
                       ACL LIST, except those of owners, in an aclfile or in the configuration, and restart the server";
        is_unsaved.then(|| Problem::new(Reason::FenceNotDurable, message).into())
    }

    /// Settings that let no former owner write, but that the administrator should know about.
    pub(crate) fn notes(&self) -> Vec<String> {
        let mut notes = Vec::new();
        let policy = self.info.field("maxmemory_policy");
        if policy.starts_with("allkeys-") {
            notes.push(format!(
                "maxmemory-policy {policy} can evict the fence and the guarded keys: use \
                               noeviction or a volatile-* policy"
            ));
        }

        let storage = match self.has_acl_file {
            Some(false) if self.without_rewrite().is_none() => Some(
                "the server's users are saved with CONFIG REWRITE, which prevents a restart if an included \
                 file declares users: move them to an aclfile",
            ),
            Some(false) => Some(
                "the server has no aclfile, so a restart undoes ACL SETUSER: declare your users in its \
                 configuration",
            ),
            _ if self.exposure != Exposure::Clean && self.info.successes("acl|save") == 0 => Some(
                "the server's aclfile may contain an owner's user, so mode Enforce needs ACL SAVE to succeed",
            ),
            _ => None,
        };

        notes.extend(storage.map(str::to_owned));
        notes
    }
}

fn config_risk(cause: &str) -> String {
    format!(
        "the server's configuration may contain an owner's user, so a restart could bring a former owner \
         back ({cause}). Delete the lines that begin with \"user fl.\" and any duplicate user or loadmodule \
         lines, move the other users to an aclfile, and restart the server"
    )
}

/// Updates the server's file after a change of its users.
pub(crate) async fn save(session: &mut RedisSession) -> Result<Durability, RedisFailure> {
    UserStore::inspect(session)
        .await?
        .save(session)
        .await?
        .or_error()
}

/// Deletes the markers among `users`.
pub(crate) async fn delete_markers(
    session: &mut RedisSession,
    users: &[String],
) -> Result<(), RedisFailure> {
    for marker in users.iter().filter(|user| user.starts_with(MARKER)) {
        session
            .query::<Value>(&args(["ACL", "DELUSER", marker]))
            .await?;
    }
    Ok(())
}
