//! The reasons for which a declared statement is not run.

/// Maximum number of keywords and operators in a statement. Each can add a level to the syntax tree, which is
/// traversed recursively. The limit is enough for a statement that writes a hundred columns.
pub(super) const MAX_DEPTH: usize = 1000;

/// The explanation of [`StatementError::SelectThenUpdate`].
pub(super) const SELECT_THEN_UPDATE: &str = "a SELECT checks the fence and another statement writes, so the lock can \
    change owner between the two: declare a single write statement that includes the epoch comparison";

/// The reason for not running a statement. Displays as a message to append to the field's name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StatementError {
    #[error("does not parse as PostgreSQL: {0}")]
    Syntax(String),
    #[error("SelectThenUpdate: {SELECT_THEN_UPDATE}")]
    SelectThenUpdate,
    #[error(
        "contains several statements: declare a single write statement that includes the epoch comparison"
    )]
    SeveralStatements,
    #[error("is empty")]
    Empty,
    #[error("is neither UPDATE nor INSERT … ON CONFLICT")]
    NotAWrite,
    #[error(
        "is a DELETE, which cannot be proven, because a deleted row has no fence: mark the row as \
         deleted with an UPDATE, or omit spec.postgres.conditionalUpdate and use the managed guard, \
         which refuses deletions too"
    )]
    Delete,
    #[error(
        "is neither UPDATE nor INSERT … ON CONFLICT: WITH and SELECT cannot be shown to affect only \
         one row, and are not run"
    )]
    Query,
    #[error(
        "has {count} keywords and operators, but the maximum is {MAX_DEPTH}: declare a shorter statement"
    )]
    TooDeep { count: usize },
    #[error(
        "uses {name}, which does not match exactly one of spec.postgres.tables, so it is not run: list \
         the table there, or qualify it with its schema"
    )]
    UnknownTable { name: String },
    #[error(
        "does not use parameter ${number}, which spec.postgres.conditionalUpdate.parameters declares"
    )]
    UnusedParameter { number: u8 },
    #[error(
        "has parameter {text}, which spec.postgres.conditionalUpdate.parameters \
         does not declare"
    )]
    UndeclaredParameter { text: String },
    #[error(
        "calls {name}, which is not a built-in function and may have side effects, so it is \
         not run"
    )]
    CustomFunction { name: String },
    #[error("uses {expression}, which may call a function, so it is not run")]
    FieldAccess { expression: String },
    #[error("uses operator {op}, which may have side effects, so it is not run")]
    CustomOperator { op: String },
    #[error("inserts something other than one row of VALUES, so it is not run")]
    InsertsNoValues,
    #[error("inserts several rows, so it is not run")]
    InsertsSeveralRows,
    #[error("assigns to several columns at once: write them one by one")]
    AssignsSeveralColumns,
    #[error("assigns to no column")]
    AssignsNoColumn,
    #[error("does not update a table by its name")]
    UpdatesUnnamedTable,
    #[error(
        "joins the table that it updates with others (FROM) and may affect any row, so it is not run"
    )]
    Joins,
    #[error("updates no declared table")]
    UpdatesUndeclaredTable,
    #[error(
        "may affect more than one row, so it is not run: write WHERE key = ${key_parameter} AND …, with no OR \
         around it"
    )]
    MayAffectSeveralRows { key_parameter: u8 },
    #[error("does not insert into a table by its name")]
    InsertsIntoUnnamedTable,
    #[error("inserts into no declared table")]
    InsertsIntoUndeclaredTable,
    #[error(
        "is an INSERT without ON CONFLICT … DO UPDATE … WHERE, so it does not compare the epoch"
    )]
    NoConflictClause,
    #[error("does nothing on conflict: the epoch of a new owner is never stored")]
    IgnoresConflict,
    #[error("does not insert the key's parameter")]
    KeyNotInserted,
    #[error(
        "may update a row with another key on a conflict, so it is not run: write ON CONFLICT \
         ({key})"
    )]
    OtherConflictTarget { key: String },
    #[error("changes its own key {key}, so it is not run")]
    ChangesKey { key: String },
    #[error("sets no column to the unmodified payload parameter, so its write cannot be read back")]
    PayloadNotStored,
}
