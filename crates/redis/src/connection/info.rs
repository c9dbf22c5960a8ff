//! Parses the reply to `INFO`.

use std::collections::BTreeSet;

/// Modules that are part of Redis 8 or Valkey 9. `CONFIG REWRITE` leaves them out.
const BUILT_IN_MODULES: [&str; 2] = ["vectorset", "lua"];

/// What the audit of a node depends on, apart from its users and its version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Features {
    has_append_only_file: bool,
    /// A module adds commands, which existing rules such as `+@all -@write` may allow.
    modules: BTreeSet<String>,
}

/// The reply to `INFO`: one `name:value` on each line.
pub(crate) struct Info(pub(crate) String);

impl Info {
    fn values<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a str> {
        self.0
            .lines()
            .filter_map(move |line| line.strip_prefix(name)?.strip_prefix(':'))
            .map(str::trim)
    }

    /// The value of a field; empty when it is absent.
    pub(crate) fn field(&self, name: &str) -> &str {
        self.values(name).next().unwrap_or_default()
    }

    /// A short ID that changes at each start of the server.
    pub(crate) fn run_id(&self) -> String {
        self.field("run_id").chars().take(12).collect()
    }

    pub(crate) fn has_append_only_file(&self) -> bool {
        self.field("aof_enabled") == "1"
    }

    /// The host and port of each connected replica: `slave0:ip=10.0.0.7,port=6379,state=online,…`. A backup
    /// or a change-capture client announces no port, and is left out.
    pub(crate) fn replicas(&self) -> impl Iterator<Item = (String, u16)> {
        let replicas = self
            .0
            .lines()
            .filter(|line| line.starts_with("slave"))
            .filter_map(|line| line.split_once(':'));
        replicas.filter_map(|(_, replica)| {
            let port = property(replica, "port")?
                .parse()
                .ok()
                .filter(|port| *port != 0)?;
            Some((property(replica, "ip")?.to_owned(), port))
        })
    }

    fn modules(&self) -> impl Iterator<Item = &str> {
        self.values("module")
            .filter_map(|module| property(module, "name"))
    }

    /// The name of a module that was loaded from a file.
    pub(crate) fn loaded_module(&self) -> Option<&str> {
        self.modules().find(|name| !BUILT_IN_MODULES.contains(name))
    }

    /// Needs the sections `persistence` and `modules`.
    pub(crate) fn features(&self) -> Features {
        Features {
            has_append_only_file: self.has_append_only_file(),
            modules: self.modules().map(str::to_owned).collect(),
        }
    }

    /// Whether the command statistics go back to the start of the server.
    pub(crate) fn has_all_statistics(&self) -> bool {
        self.0.contains("# Commandstats") && self.successes("config|resetstat") == 0
    }

    /// The number of successful calls of a command.
    pub(crate) fn successes(&self, command: &str) -> u64 {
        self.statistic(command, "calls")
            .saturating_sub(self.failures(command))
    }

    /// The number of calls of a command that ran and failed.
    pub(crate) fn failures(&self, command: &str) -> u64 {
        self.statistic(command, "failed_calls")
    }

    fn statistic(&self, command: &str, name: &str) -> u64 {
        property(self.field(&format!("cmdstat_{command}")), name)
            .and_then(|count| count.parse().ok())
            .unwrap_or_default()
    }
}

/// One value of a list such as `a=1,b=2`.
fn property<'a>(list: &'a str, name: &str) -> Option<&'a str> {
    list.split(',')
        .find_map(|part| part.strip_prefix(name)?.strip_prefix('='))
}
