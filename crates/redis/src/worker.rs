//! Passes the owner's Redis login to a worker, and warns of other logins that it cannot replace.

use std::{env, ffi::OsString};

use fencedlock_client::lease::{hold::Lock, redis::Password};
use fencedlock_core::{
    epoch::{Epoch, claim::redis_user},
    util::text::printable,
};
use fencedlock_store::worker_command::WorkerCommand;

/// Sets the variables with which the command logs in as the owner of an epoch.
pub fn add_login(command: &mut WorkerCommand, password: &Password, lock: &Lock, epoch: Epoch) {
    let as_owner = |url: &str| password.url(url, &lock.namespace, &lock.name, epoch);
    if let Some(url) = env::var("REDIS_URL").ok().and_then(|url| as_owner(&url)) {
        command.set("REDIS_URL", url);
    }

    command.set(
        "FENCEDLOCK_REDIS_USERNAME",
        redis_user(&lock.namespace, &lock.name, epoch),
    );
    command.set("FENCEDLOCK_REDIS_PASSWORD", password.as_str());

    let unchanged = unchanged_logins(env::vars_os(), &command.arguments, |url| {
        as_owner(url).is_some()
    });
    if !unchanged.is_empty() {
        command.warnings.push(format!(
            "warning: these Redis logins are left unchanged, so their writes are not fenced: {}. To write \
             guarded keys, log in with FENCEDLOCK_REDIS_USERNAME and FENCEDLOCK_REDIS_PASSWORD",
            unchanged.join(", ")
        ));
    }
}

/// In mode Observe, warns of the logins that [`add_login`] would leave unchanged.
pub(crate) fn warn_of_switch(
    command: &mut WorkerCommand,
    password: &Password,
    lock: &Lock,
    epoch: Epoch,
) {
    let unchanged = unchanged_logins(env::vars_os(), &command.arguments, |url| {
        password
            .url(url, &lock.namespace, &lock.name, epoch)
            .is_some()
    });
    if !unchanged.is_empty() {
        command.warnings.push(format!(
            "warning: mode Enforce will leave these Redis logins unchanged, so they must not write guarded keys: \
             {}. Before the switch, change the command to connect with REDIS_URL, or to log in with \
             FENCEDLOCK_REDIS_USERNAME and FENCEDLOCK_REDIS_PASSWORD if they are set",
            unchanged.join(", ")
        ));
    }
}

/// Names the variables and arguments that appear to contain a Redis login. Never returns their values.
fn unchanged_logins(
    environment: impl Iterator<Item = (OsString, OsString)>,
    command: &[OsString],
    is_replaced: impl Fn(&str) -> bool,
) -> Vec<String> {
    let variables = environment.filter_map(|(name, value)| {
        let name = name.to_string_lossy();
        let value = value.to_string_lossy();
        let is_login = match &*name {
            "FENCEDLOCK_REDIS_USERNAME" | "FENCEDLOCK_REDIS_PASSWORD" => false,
            // Only the login before the first host is replaced.
            "REDIS_URL" => {
                !is_replaced(&value) || url_count(&value) > 1 || value.contains("password=")
            }
            name => url_count(&value) > 0 || is_password_name(name),
        };
        (is_login && !value.is_empty()).then(|| printable(&name))
    });

    let arguments = command.iter().enumerate().filter(|(_, argument)| {
        let argument = argument.to_string_lossy();
        url_count(&argument) > 0 && !argument.contains("FENCEDLOCK_REDIS_PASSWORD")
    });

    let mut logins: Vec<_> = variables.collect();
    logins.sort();
    logins.extend(arguments.map(|(index, _)| format!("argument {index}")));
    logins
}

/// Counts URLs with schemes such as `rediss`, `redis+sentinel` and Celery's `sentinel`.
fn url_count(text: &str) -> usize {
    let is_separator = |c: char| !(c.is_ascii_alphanumeric() || c == '+' || c == '-');
    let schemes = text
        .match_indices("://")
        .filter_map(|(end, _)| text[..end].rsplit(is_separator).next());
    schemes
        .filter(|scheme| contains_any(scheme, &["redis", "valkey", "sentinel"]))
        .count()
}

fn is_password_name(name: &str) -> bool {
    // Kubernetes sets NAME_PORT… and NAME_SERVICE_… for each Service, such as `auth-redis`.
    contains_any(name, &["redis", "valkey"])
        && contains_any(name, &["pass", "pwd", "auth"])
        && !contains_any(name, &["_port", "_host"])
}

fn contains_any(text: &str, words: &[&str]) -> bool {
    let text = text.to_ascii_lowercase();
    words.iter().any(|word| text.contains(word))
}
