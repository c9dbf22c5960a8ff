//! Lists the replicas that could be promoted. Backups and change-capture clients read the binary log in the same way,
//! but do not identify themselves as servers.

use super::{
    error::Result,
    session::{Flavor, Row, Session},
};

/// Each reader of the binary log, by its login. Its host would change with each restart of its pod.
const READERS: &str = "select concat('user ', user) from information_schema.processlist where command like 'Binlog Dump%'";

/// The replicas that are connected to a server.
#[derive(Debug, Default)]
pub(super) struct Replicas {
    /// Sorted.
    pub(super) names: Vec<String>,
    /// What the operator lacks to tell replicas from other readers. `names` then has every reader.
    pub(super) lacks: Option<&'static str>,
}

impl Replicas {
    pub(super) async fn read(session: &mut Session, has_performance_schema: bool) -> Result<Self> {
        let (query, needed) = match session.flavor {
            Flavor::MariaDb => (
                Some("show replica hosts"),
                "grant REPLICATION MASTER ADMIN to the operator's user",
            ),
            // `SHOW REPLICAS` needs a privilege with which the operator could read all data from the binary log.
            Flavor::MySql => (
                has_performance_schema.then_some(include_str!("../queries/replicas_mysql.sql")),
                "turn performance_schema on, and let the operator's user read it",
            ),
        };

        if let Some(query) = query {
            match session.query(query).await {
                Ok(rows) => return Ok(Self::new(&rows, |row| name(&row.text(0)), None)),
                Err(error) if error.is_denied() => {}
                Err(error) => return Err(error),
            }
        }

        Ok(Self::new(
            &session.query(READERS).await?,
            |row| row.text(0),
            Some(needed),
        ))
    }

    fn new(rows: &[Row], name: impl Fn(&Row) -> String, lacks: Option<&'static str>) -> Self {
        let mut names: Vec<_> = rows.iter().map(name).collect();
        names.sort();
        Self { names, lacks }
    }
}

/// The name of the server with this `server_uuid` or, on MariaDB, `server_id`. It outlasts a change of the address.
pub(super) fn name(id: &str) -> String {
    format!("server {id}")
}
