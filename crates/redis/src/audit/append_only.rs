//! Detects a server that loses transactions at a restart.
//!
//! Affected versions replay the transactions of the append-only file with the permissions of the user `default`, and
//! silently drop the commands that it may not run. That includes the moves of the fence, and the writes of scripts.

use super::acl::{AclUser, ServerCommand};
use crate::connection::{error::RedisFailure, info::Info};

/// The first version of Redis that replays without permission checks. Valkey reports version 7.2 here, and is affected
/// at least up to its own 9.1.0.
const FIXED_IN: [u32; 2] = [8, 6];

/// Returns the risk and its remedy. `info` has the sections `server` and `persistence`, and `lines` are those of `ACL LIST`.
pub(crate) fn risk(
    info: &Info,
    commands: &[ServerCommand],
    lines: &[String],
) -> Result<Option<String>, RedisFailure> {
    if !info.has_append_only_file() || is_fixed(info.field("redis_version")) {
        return Ok(None);
    }

    let default = lines.iter().find(|line| line.starts_with("user default "));
    let default = default
        .map(|line| AclUser::parse(line))
        .transpose()?
        .unwrap_or_default();

    let may_replay = |command| {
        default
            .selectors
            .iter()
            .any(|rules| rules.has_all_keys && rules.allows(command))
    };
    let is_complete = commands
        .iter()
        .filter(|command| command.writes_key)
        .all(may_replay);

    Ok((!is_complete).then(|| {
        "appendonly is on and user \"default\" may not write every key, so a restart silently drops transactions, \
         including the fence's: give its clients users of their own, then run ACL SETUSER default off ~* &* +@all on \
         every node, and save the users"
            .to_owned()
    }))
}

fn is_fixed(version: &str) -> bool {
    version
        .split('.')
        .map_while(|number| number.parse::<u32>().ok())
        .ge(FIXED_IN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_and_earlier_versions_are_affected() {
        let versions = ["", "7.0.15", "7.10.0", "8.4.1", "8.6.0", "8.10.1", "9.0.0"];
        assert_eq!(
            versions.map(is_fixed),
            [false, false, false, false, true, true, true]
        );
    }
}
