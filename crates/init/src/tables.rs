//! Proposes the tables and roles of a boundary, from flags and the database's catalogue.

use std::collections::{BTreeMap, BTreeSet};

use fencedlock_store::catalogue::{Catalogue, Role, Table};

use super::{
    choices::Choices,
    error::{Flag, InitError},
    exceptions,
};

/// The number of tables that a boundary can list.
const MAX_TABLES: usize = 64;
pub(super) const WILDCARD: &str = "*";

/// The schema and name of a table.
type TableName = (String, String);

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Proposal {
    /// The tables that get triggers. Without any, the workers check their transactions.
    pub(super) tables: BTreeSet<TableName>,
    /// The tables that the writer may write without a guard, each with the reason.
    pub(super) unguarded: BTreeMap<TableName, &'static str>,
    pub(super) writer: String,
    pub(super) shared_with: BTreeSet<String>,
    /// The administrators who could bypass the guard.
    pub(super) exempt: Vec<String>,
}

impl Proposal {
    pub(super) fn has_triggers(&self) -> bool {
        !self.tables.is_empty()
    }

    /// Whether the tables have to be declared as `sharedTables`.
    pub(super) fn is_shared(&self) -> bool {
        !self.shared_with.is_empty() || self.tables.iter().any(|(_, name)| name == WILDCARD)
    }

    pub(super) fn includes(&self, table: &Table) -> bool {
        self.tables.iter().any(|(schema, name)| {
            *schema == table.schema && (*name == table.name || name == WILDCARD)
        }) && !self.unguarded.contains_key(&name_of(table))
    }

    /// Whether the boundary has the limit `UnclaimedWritesPass`, as far as that is known.
    pub(super) fn admits_unclaimed_writes(&self, catalogue: Option<&Catalogue>) -> bool {
        let in_catalogue = |catalogue: &Catalogue| {
            let writer = catalogue
                .roles
                .iter()
                .filter(|role| role.name == self.writer);
            writer.flat_map(|writer| &writer.inherits).any(|role| {
                let owns = |table: &Table| table.owners.contains(role) && self.includes(table);
                self.shared_with.contains(role) || catalogue.tables.iter().any(owns)
            })
        };

        !self.has_triggers()
            || self.shared_with.contains(&self.writer)
            || catalogue.is_some_and(in_catalogue)
    }
}

fn name_of(table: &Table) -> TableName {
    (table.schema.clone(), table.name.clone())
}

/// Proposes the roles of a boundary with checked transactions, which has no tables.
pub(super) fn propose_for_transactions(
    catalogue: Option<&Catalogue>,
    choices: &Choices,
) -> Result<Proposal, InitError> {
    let (writer, exempt) = match catalogue {
        Some(catalogue) => (
            writer(catalogue, choices)?.name.clone(),
            administrators(catalogue, choices),
        ),
        None => (chosen_writer(choices)?, Vec::new()),
    };

    Ok(Proposal {
        writer,
        exempt,
        ..Proposal::default()
    })
}

/// Like [`propose`], for an application that also writes outside its lock, and whose migrations add tables.
/// Without a catalogue, the tables in `usual` stay unguarded.
pub(super) fn propose_for_application(
    catalogue: Option<&Catalogue>,
    choices: &Choices,
    usual: &[&str],
) -> Result<Proposal, InitError> {
    let mut with_default = choices.clone();
    if catalogue.is_none()
        && choices.tables.is_empty()
        && choices.database_type.dialect().default_schema.is_some()
    {
        with_default.tables.push(WILDCARD.to_owned());
    }

    let mut proposal = propose(catalogue, &with_default)?;
    let is_writable = |table: &&Table| table.writers.contains(&proposal.writer);
    let candidates: Vec<_> = if let Some(catalogue) = catalogue {
        catalogue
            .tables
            .iter()
            .filter(is_writable)
            .map(name_of)
            .collect()
    } else {
        let schemas = proposal.tables.iter().filter(|(_, name)| name == WILDCARD);
        schemas
            .flat_map(|(schema, _)| usual.iter().map(|&name| (schema.clone(), name.to_owned())))
            .collect()
    };

    // A table that the user names is guarded.
    let is_named =
        |table: &TableName| !choices.tables.is_empty() && proposal.tables.contains(table);
    let with_reason = |table: TableName| exceptions::reason(&table.1).map(|reason| (table, reason));
    proposal.unguarded = candidates
        .into_iter()
        .filter(|table| !is_named(table))
        .filter_map(with_reason)
        .collect();

    if let Some(catalogue) = catalogue.filter(|_| choices.tables.is_empty()) {
        let guarded = proposal
            .tables
            .iter()
            .filter(|table| !proposal.unguarded.contains_key(table));
        proposal.tables = guarded
            .map(|table| widen_to_schema(table, catalogue, &proposal.writer))
            .collect();
    }

    if proposal.tables.is_empty() {
        return Err(InitError::Invalid(format!(
            "role {:?} may write only lock, queue and migration tables: create the application's tables first",
            proposal.writer
        )));
    }

    if choices.shared_with.is_empty() {
        proposal.shared_with.insert(proposal.writer.clone());
    }
    Ok(proposal)
}

/// Replaces a table's name by the wildcard if the writer may write every table of its schema, which is then the
/// application's own.
fn widen_to_schema(
    (schema, name): &TableName,
    catalogue: &Catalogue,
    writer: &String,
) -> TableName {
    let is_own = catalogue
        .tables
        .iter()
        .filter(|table| table.schema == *schema)
        .all(|table| table.writers.contains(writer));

    let name = if is_own { WILDCARD } else { name };
    (schema.clone(), name.to_owned())
}

/// Proposes the tables and roles. Flags take precedence over the database's catalogue.
pub(super) fn propose(
    catalogue: Option<&Catalogue>,
    choices: &Choices,
) -> Result<Proposal, InitError> {
    let dialect = choices.database_type.dialect();
    let tables = chosen_tables(choices)?;

    let shared_with = choices.shared_with.iter().cloned().collect();
    let Some(catalogue) = catalogue else {
        if tables.is_empty() {
            return Err(Flag::Table.ask(format!(
                "{TABLE_QUESTION} Set FENCEDLOCK_DATABASE_URL for a proposal. If they are not in {}, pass \
                 --database-type or --no-boundary.",
                choices.database_type.boundary_type()
            )));
        }
        let writer = chosen_writer(choices)?;
        return Ok(Proposal {
            tables,
            unguarded: BTreeMap::new(),
            writer,
            shared_with,
            exempt: Vec::new(),
        });
    };

    let writer = writer(catalogue, choices)?;
    // To test the guard, the operator becomes a member of each of these roles.
    if dialect.joins_shared_roles
        && let Some(role) = choices
            .shared_with
            .iter()
            .find(|role| catalogue.is_administrator(role))
    {
        return Err(InitError::Invalid(format!(
            "--shared-with: {role:?} is an administrator or a member of one, which the operator must not become: \
             give the application another role"
        )));
    }

    let exempt = administrators(catalogue, choices);
    let mut proposal = Proposal {
        tables,
        unguarded: BTreeMap::new(),
        writer: writer.name.clone(),
        shared_with,
        exempt,
    };
    if proposal.tables.is_empty() {
        proposal.tables = writable_tables(catalogue, writer)?;
    }

    require_known_tables(catalogue, &proposal)?;

    if proposal.shared_with.is_empty() {
        proposal.shared_with = other_writers(catalogue, &proposal, writer, choices);
    }
    Ok(proposal)
}

/// The tables of `--table`, each with its schema. Fails for a table in the privileged schema.
fn chosen_tables(choices: &Choices) -> Result<BTreeSet<TableName>, InitError> {
    let dialect = choices.database_type.dialect();
    let qualified = |text: &String| {
        let (schema, name) = match (text.split_once('.'), dialect.default_schema) {
            (Some(parts), _) => parts,
            (None, Some(schema)) => (schema, text.as_str()),
            (None, None) => {
                return Err(Flag::Table.ask(format!("{text:?} lacks its schema. {TABLE_QUESTION}")));
            }
        };
        Ok((schema.to_owned(), name.to_owned()))
    };
    let tables: BTreeSet<_> = choices
        .tables
        .iter()
        .map(qualified)
        .collect::<Result<_, _>>()?;

    if let Some(privileged) = dialect.privileged_schema
        && tables.iter().any(|(schema, _)| schema == privileged)
    {
        return Err(InitError::Invalid(format!(
            "--table: writing the schema {privileged} would make the operator an administrator"
        )));
    }
    Ok(tables)
}

/// Fails if the proposal has a table that the catalogue lacks.
fn require_known_tables(catalogue: &Catalogue, proposal: &Proposal) -> Result<(), InitError> {
    let is_known = |(schema, name): &&(String, String)| {
        catalogue
            .tables
            .iter()
            .any(|table| table.schema == *schema && (table.name == *name || name == WILDCARD))
    };
    if let Some((schema, name)) = proposal.tables.iter().find(|table| !is_known(table)) {
        return Err(InitError::Invalid(format!(
            "--table: this database has no table {:?}. For a partition, name its parent",
            format!("{schema}.{name}")
        )));
    }
    Ok(())
}

const TABLE_QUESTION: &str =
    "Which tables does the workload write, as SCHEMA.NAME separated by commas?";
const WRITER_QUESTION: &str = "As which database role or user does the workload log in?";

fn chosen_writer(choices: &Choices) -> Result<String, InitError> {
    choices
        .writer_role
        .clone()
        .ok_or_else(|| Flag::WriterRole.ask(WRITER_QUESTION))
}

fn administrators(catalogue: &Catalogue, choices: &Choices) -> Vec<String> {
    catalogue
        .administrators
        .iter()
        .filter(|user| !choices.is_operator(user))
        .cloned()
        .collect()
}

fn logins<'a>(catalogue: &'a Catalogue, choices: &Choices) -> impl Iterator<Item = &'a Role> {
    catalogue.roles.iter().filter(move |role| {
        role.can_login && !role.is_administrator && !choices.is_operator(&role.name)
    })
}

/// The chosen role, or else the only login that may write.
fn writer<'a>(catalogue: &'a Catalogue, choices: &Choices) -> Result<&'a Role, InitError> {
    let Some(name) = &choices.writer_role else {
        return only_writer(catalogue, choices);
    };

    match catalogue.roles.iter().find(|role| role.name == *name) {
        Some(role) if !role.is_administrator => Ok(role),
        Some(_) => Err(InitError::Invalid(format!(
            "--writer-role: {name:?} is an administrator or a member of one, and can bypass any guard: give the \
             workload another role"
        ))),
        None => Err(InitError::Invalid(format!(
            "--writer-role: there is no role {name:?} on this server"
        ))),
    }
}

/// The only login that may write. Asks for the role if there is none, or more than one.
fn only_writer<'a>(catalogue: &'a Catalogue, choices: &Choices) -> Result<&'a Role, InitError> {
    let is_named = |table: &&Table| {
        catalogue
            .named_schema
            .as_ref()
            .is_none_or(|schema| table.schema == *schema)
    };
    let tables: Vec<_> = catalogue.tables.iter().filter(is_named).collect();

    let may_write = |role: &&Role| {
        tables
            .iter()
            .any(|table| table.writers.contains(&role.name))
    };
    let candidates: Vec<_> = logins(catalogue, choices).filter(may_write).collect();

    let names: Vec<_> = candidates.iter().map(|role| role.name.as_str()).collect();
    match candidates[..] {
        [only] => Ok(only),
        [] if tables.is_empty() => {
            Err(Flag::WriterRole.ask(format!("{WRITER_QUESTION} This database has no table yet.")))
        }
        [] => Err(Flag::WriterRole.ask(format!(
            "{WRITER_QUESTION} Only administrators may write in this database."
        ))),
        _ => Err(Flag::WriterRole.ask(format!(
            "{WRITER_QUESTION} These may write: {}.",
            names.join(", ")
        ))),
    }
}

/// The tables that the writer may write, all of which need a guard. If there are too many to list, returns a
/// wildcard for each schema.
fn writable_tables(catalogue: &Catalogue, writer: &Role) -> Result<BTreeSet<TableName>, InitError> {
    let writable: Vec<_> = catalogue
        .tables
        .iter()
        .filter(|table| table.writers.contains(&writer.name))
        .collect();
    if writable.is_empty() {
        return Err(InitError::Invalid(format!(
            "role {:?} may write no table: check the database in FENCEDLOCK_DATABASE_URL, and --writer-role",
            writer.name
        )));
    }

    let name = |table: &Table| {
        if writable.len() > MAX_TABLES {
            WILDCARD.to_owned()
        } else {
            table.name.clone()
        }
    };
    Ok(writable
        .iter()
        .map(|table| (table.schema.clone(), name(table)))
        .collect())
}

/// The roles that must keep writing without a claim. A writer that owns a table is among them: it is then
/// usually the application's only role.
fn other_writers(
    catalogue: &Catalogue,
    proposal: &Proposal,
    writer: &Role,
    choices: &Choices,
) -> BTreeSet<String> {
    let tables: Vec<_> = catalogue
        .tables
        .iter()
        .filter(|table| proposal.includes(table))
        .collect();

    let others = logins(catalogue, choices).filter(|role| {
        !role.inherits.contains(&writer.name)
            && tables
                .iter()
                .any(|table| table.writers.contains(&role.name))
    });

    let is_owner = tables
        .iter()
        .flat_map(|table| &table.owners)
        .any(|owner| writer.inherits.contains(owner));
    others
        .chain(is_owner.then_some(writer))
        .map(|role| role.name.clone())
        .collect()
}
