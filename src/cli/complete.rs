//! Completes the names of locks, and those that `explain` knows. The scripts of `fencedlock completions` call
//! `fencedlock __complete WORD...` with the words up to the cursor.

use std::ffi::OsString;

use clap::{ArgMatches, Command};
use fencedlock_catalog::findings::glossary;

/// The first argument of a request. It is not a subcommand, because the generated scripts would offer it.
pub(super) const REQUEST: &str = "__complete";

/// Takes the place of the incomplete word, to find out which argument that is.
const MARKER: &str = "fencedlock-cursor";

/// Returns the completions of the last word, or `None` if it is not a name, and the script should complete it.
pub(super) fn candidates(root: Command, words: &[OsString]) -> Option<Vec<String>> {
    let (typed, before) = words.split_last()?;
    let typed = typed.to_str().filter(|typed| !typed.starts_with('-'))?;

    let line = ["fencedlock".into()]
        .into_iter()
        .chain(before.iter().cloned())
        .chain([MARKER.into()]);
    let matches = root.ignore_errors(true).try_get_matches_from(line).ok()?;
    let (command, mut arguments) = matches.subcommand()?;
    while let Some((_, inner)) = arguments.subcommand() {
        arguments = inner;
    }

    let mut names: Vec<String> = if command == "explain" && is_at(arguments, "name") {
        glossary::all().map(|entry| entry.name.to_owned()).collect()
    } else {
        cluster::names(arguments, typed)?
    };

    names.retain(|name| name.starts_with(typed));
    names.sort();
    names.dedup();
    Some(names)
}

/// Whether the cursor is at this argument.
fn is_at(arguments: &ArgMatches, id: &str) -> bool {
    arguments
        .try_get_raw(id)
        .ok()
        .flatten()
        .is_some_and(|mut values| values.any(|value| value == MARKER))
}

#[cfg(feature = "operator")]
mod cluster {
    use std::{path::PathBuf, time::Duration};

    use clap::ArgMatches;
    use fencedlock_client::apiserver::kubeconfig;
    use fencedlock_core::api::{FencedLock, WriteBoundary};
    use kube::{
        Api, ResourceExt,
        api::{ApiResource, DynamicObject, ListParams},
    };

    use crate::cli::{
        failure::runtime,
        shared_flags::{CONTEXT, KUBECONFIG, NAMESPACE},
        support::{cluster::connect, object_name::ObjectName},
    };

    /// A shell does not react while it waits for completions.
    const TIMEOUT: Duration = Duration::from_secs(5);

    /// Lists the locks, or the boundaries after `wb/`. A failure gives no names.
    pub(super) fn names(arguments: &ArgMatches, typed: &str) -> Option<Vec<String>> {
        let object = ObjectName::split(typed)
            .ok()
            .filter(|_| super::is_at(arguments, "lock"))?;
        let prefix = typed.strip_suffix(object.name())?;
        let resource = match object {
            ObjectName::Lock(_) => ApiResource::erase::<FencedLock>(&()),
            ObjectName::Boundary(_) => ApiResource::erase::<WriteBoundary>(&()),
        };

        kubeconfig::select(arguments.get_one::<PathBuf>(KUBECONFIG).cloned());
        let list = async {
            let (client, namespace) =
                connect(arguments.get_one(CONTEXT), arguments.get_one(NAMESPACE))
                    .await
                    .ok()?;
            let api = Api::<DynamicObject>::namespaced_with(client, &namespace, &resource);
            api.list_metadata(&ListParams::default()).await.ok()
        };

        let objects = runtime()
            .ok()?
            .block_on(async { tokio::time::timeout(TIMEOUT, list).await.ok()? });
        Some(
            objects
                .into_iter()
                .flatten()
                .map(|object| format!("{prefix}{}", object.name_any()))
                .collect(),
        )
    }
}

#[cfg(not(feature = "operator"))]
mod cluster {
    pub(super) const fn names(_: &clap::ArgMatches, _: &str) -> Option<Vec<String>> {
        None
    }
}
