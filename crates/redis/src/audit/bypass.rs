//! Read-only audit of ACL rules that finds other users that may write the guarded keys.

use std::collections::BTreeSet;

use fencedlock_core::{
    api::{Fix, LimitName},
    util::text::{examples, shorten},
};
use fencedlock_rules::findings::finding::{Finding, FindingSubject};
use fencedlock_store::operator_login;

use super::{
    acl::{AclUser, Selector, ServerCommand},
    fixes,
    patterns::overlap,
};
use crate::{
    connection::{
        connections::Connections,
        error::RedisFailure,
        server::{RedisSession, args},
    },
    guard::names::{RedisNames, is_managed},
};

/// A user's write permissions on one server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct UserPermissions {
    pub(crate) name: String,
    /// The user's writable key patterns that overlap the guarded keys.
    pub(crate) keys: Vec<String>,
    /// The user's allowed commands that erase data, move data or grant access without naming a key.
    pub(crate) keyless: Vec<String>,
    /// Whether it needs no password.
    pub(crate) is_passwordless: bool,
    /// Whether it is `off`, so that only its open connections can write.
    pub(crate) is_disabled: bool,
    /// The fix, if these permissions are a bypass.
    pub(crate) fix: Option<Fix>,
}

/// Commands that erase data, move data or grant access without naming a key.
const KEYLESS: &[&str] = &[
    "flushall",
    "flushdb",
    "swapdb",
    "sflush",
    "acl|setuser",
    "acl|load",
    "config|set",
    "replicaof",
    "slaveof",
    "debug",
    "module|load",
    "module|loadex",
    "shutdown",
    "failover",
    "cluster|failover",
    "cluster|replicate",
    "cluster|reset",
    "cluster|flushslot",
    "cluster|flushslots",
    "cluster|setslot",
    "cluster|delslots",
    "cluster|delslotsrange",
    "cluster|migrateslots",
    "cluster|migration",
];
/// The keyless commands that every login of the operator has.
const MANAGES_USERS: &[&str] = &["acl|setuser", "acl|load"];
/// Commands that store code which the next owner may call. They are expected of users that are not owners.
const STORES_CODE: &[&str] = &["function|load", "function|restore"];

/// Lists every user in `lines` of `ACL LIST` that could write the keys. The lock's own users are checked only for
/// keyless commands.
pub(crate) async fn list_writers(
    session: &mut RedisSession,
    commands: &[ServerCommand],
    lines: &[String],
    names: &RedisNames,
    keys: &[String],
) -> Result<Vec<UserPermissions>, RedisFailure> {
    let operator: String = session.query(&args(["ACL", "WHOAMI"])).await?;

    let available = |names: &[&str]| -> Vec<_> {
        names
            .iter()
            .filter_map(|name| commands.iter().find(|command| command.name == *name))
            .collect()
    };
    let keyless = available(KEYLESS);
    let keyless_and_code = available(&[KEYLESS, STORES_CODE].concat());
    let mut beyond_operator = keyless.clone();
    beyond_operator.retain(|command| !MANAGES_USERS.contains(&command.name.as_str()));

    let mut writers = Vec::new();
    let guarded = keys;
    for line in lines {
        let user = AclUser::parse(line)?;
        let (keys, keyless) = if names.epoch_of(&user.name).is_some() {
            (Vec::new(), allowed(&user, &keyless_and_code))
        } else if user.name == operator && operator != "default" {
            // The operator has to manage users, and its password is in a Secret.
            (writable(&user, commands, keys), Vec::new())
        } else if operator_login::is_default_name(&user.name) && !user.is_passwordless {
            // The operator's login for another namespace.
            (
                writable(&user, commands, keys),
                allowed(&user, &beyond_operator),
            )
        } else {
            (writable(&user, commands, keys), allowed(&user, &keyless))
        };

        if !keys.is_empty() || !keyless.is_empty() {
            // The operator's own user, and those that it manages, must stay as they are.
            let is_foreign = user.name != operator && !is_managed(&user.name);
            let fix =
                || fixes::of_bypass(&user.name, line, user.is_passwordless, guarded, &keyless);
            writers.push(UserPermissions {
                fix: is_foreign.then(fix).flatten(),
                name: user.name,
                keys,
                keyless,
                is_passwordless: user.is_passwordless,
                is_disabled: user.is_disabled,
            });
        }
    }

    if writers.iter().any(|user| user.is_disabled) {
        let connections = Connections::established(session).await?;
        writers.retain(|user| !user.is_disabled || connections.count(&user.name) > 0);
    }

    Ok(writers)
}

/// The user's patterns that overlap the guarded keys, from the selectors that allow a write command.
fn writable(user: &AclUser, commands: &[ServerCommand], guarded: &[String]) -> Vec<String> {
    let can_write = |selector: &&Selector| {
        commands
            .iter()
            .any(|command| command.writes_key && selector.allows(command))
    };
    let patterns = user
        .selectors
        .iter()
        .filter(can_write)
        .flat_map(|selector| &selector.writable);

    patterns
        .filter(|pattern| guarded.iter().any(|keys| overlap(pattern, keys)))
        .cloned()
        .collect()
}

/// The commands that the user may run, spelled as in redis-cli.
fn allowed(user: &AclUser, commands: &[&ServerCommand]) -> Vec<String> {
    let allowed = commands.iter().filter(|command| {
        user.selectors
            .iter()
            .any(|selector| selector.allows(command))
    });
    allowed
        .map(|command| command.name.to_uppercase().replace('|', " "))
        .collect()
}

/// The limit for an exempt `default` user that can write. Without a password that user is a bypass instead.
pub(crate) fn default_user_limit(
    users: &[UserPermissions],
    exempt: &BTreeSet<&str>,
) -> Option<Finding> {
    let applies = exempt.contains("default")
        && users
            .iter()
            .any(|user| user.name == "default" && !user.is_passwordless);
    applies.then(|| {
        Finding::limit(
            LimitName::DefaultUserExempt,
            "spec.redis.exemptUsers lists \"default\", so a former owner that logs in with the shared \
                 password is not fenced: give other clients their own users, and revoke the write \
                 permissions of \"default\"",
        )
    })
}

/// Returns the bypasses among the users, and a message if another lock's owner may write the keys.
pub(crate) fn findings(
    users: &[UserPermissions],
    exempt: &BTreeSet<&str>,
) -> (Vec<Finding>, Option<String>) {
    let (managed, others): (Vec<_>, Vec<_>) = users.iter().partition(|user| is_managed(&user.name));
    let shared = managed.iter().find(|user| !user.keys.is_empty()).map(|user| {
        format!(
            "the owner of another lock, user {:?}, may write {} too: remove these keys from one of the two \
             write boundaries",
            user.name,
            user.keys.join(" ")
        )
    });

    let others = others
        .into_iter()
        .filter(|user| !exempt.contains(user.name.as_str()) || user.is_passwordless);
    let destructive = managed
        .iter()
        .copied()
        .filter(|user| !user.keyless.is_empty());
    let bypasses = destructive.chain(others).map(bypass).collect();
    (bypasses, shared)
}

/// The maximum number of permissions in one list of a message.
const MAX_LISTED: usize = 3;

/// The first few items of a list, for a message.
fn listed(all: &[String]) -> String {
    let first: Vec<_> = all
        .iter()
        .take(MAX_LISTED)
        .map(|item| shorten(item, 40))
        .collect();
    examples(&first, all.len(), usize::MAX)
}

/// Describes a user's permissions as a bypass, with its remedy.
fn bypass(user: &UserPermissions) -> Finding {
    let keys =
        (!user.keys.is_empty()).then(|| format!("write keys that match {}", listed(&user.keys)));
    let keyless = (!user.keyless.is_empty()).then(|| format!("run {}", listed(&user.keyless)));
    let permissions = [keys, keyless]
        .into_iter()
        .flatten()
        .collect::<Vec<_>>()
        .join(" and ");

    // Former owners can use any shared or passwordless login.
    let is_shared_login = user.is_passwordless || user.name == "default" || is_managed(&user.name);
    let consequence = if is_shared_login {
        "and so may every former owner"
    } else {
        "and could bypass the guard"
    };

    let name = &user.name;
    let (state, fix) = if user.is_disabled {
        (
            " is off but still connected, and",
            format!(
                "close its connections with CLIENT KILL USER {name:?} and revoke its permissions"
            ),
        )
    } else {
        ("", "revoke that permission".to_owned())
    };

    // Many versions replay the transactions of the append-only file with this user's permissions.
    let caution = if name == "default" {
        ". With appendonly, switch it off and keep its permissions, or a restart loses data"
    } else {
        ""
    };

    let message = format!(
        "user {name:?}{state} may {permissions}, {consequence}: {fix} with ACL SETUSER on every \
             node{caution}{}",
        if is_shared_login {
            ""
        } else {
            ", or list it in spec.redis.exemptUsers with a reason"
        }
    );

    Finding::bypass(is_shared_login, message)
        .about(FindingSubject::Account(name.clone()))
        .with_fix(user.fix.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn writers_are_reported_with_a_fix() {
        let user = |name: &str| UserPermissions {
            name: name.into(),
            keys: vec!["*".into()],
            ..UserPermissions::default()
        };
        let all = [
            user("default"),
            user("dba"),
            user("report"),
            user("fl.n.other.3"),
        ];
        let (bypasses, shared) = findings(&all, &["dba", "default"].into());
        assert!(shared.unwrap().contains("fl.n.other.3"));
        assert_eq!(
            bypasses
                .iter()
                .map(Finding::is_writer_bypass)
                .collect::<Vec<_>>(),
            [false]
        );
        let open = UserPermissions {
            is_passwordless: true,
            ..user("default")
        };
        let (bypasses, _) = findings(&[open], &["default"].into());
        assert!(
            bypasses[0].is_writer_bypass() && bypasses[0].message.contains("every former owner"),
            "a user without a password cannot be exempt"
        );
    }
}
