//! A database's tables and roles, from which `fencedlock init` proposes a boundary.

#[derive(Debug, Default)]
pub struct Catalogue {
    pub tables: Vec<Table>,
    pub roles: Vec<Role>,
    /// The administrators that count as a bypass unless the boundary exempts them.
    pub administrators: Vec<String>,
    /// The logins that are known to have no way to change a table.
    pub readers: Vec<String>,
    /// The application's schema that the URL names, on a server whose `tables` are those of all applications.
    pub named_schema: Option<String>,
    /// The locks, as `namespace/name`, whose guard a worker library's migration has installed.
    pub migrated_locks: Vec<String>,
}

impl Catalogue {
    pub fn is_administrator(&self, name: &str) -> bool {
        self.roles
            .iter()
            .any(|role| role.is_administrator && role.name == name)
    }
}

#[derive(Debug)]
pub struct Table {
    pub schema: String,
    pub name: String,
    /// The roles that may alter it, or one of its partitions.
    pub owners: Vec<String>,
    /// The roles that may write it, other than superusers.
    pub writers: Vec<String>,
    /// In PostgreSQL, the other roles that may create triggers on it. The empty name is PUBLIC.
    pub trigger_grantees: Vec<String>,
}

#[derive(Debug)]
pub struct Role {
    pub name: String,
    pub can_login: bool,
    /// Whether it administers the server, also through another role.
    pub is_administrator: bool,
    /// Its other privileges that bypass any guard, each as a clause that follows its name.
    pub bypasses: Vec<String>,
    /// The roles whose tables it owns, including itself.
    pub inherits: Vec<String>,
}
