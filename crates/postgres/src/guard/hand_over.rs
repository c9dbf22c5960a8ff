//! Keeps the operator away from a guard that an application's role could replace, and renders the part of the
//! administrator's script that gives such a guard to the operator (crates/postgres/README.md, Migrations).

use fencedlock_core::util::sql::render;
use fencedlock_rules::SetupFault;
use fencedlock_store::StoreError;
use postgres_protocol::escape::escape_literal;

use super::{
    check_protocol::SHARED_FUNCTIONS,
    layout, migration,
    names::{BEGIN_HOLD, END_HOLD, ENTER, SCHEMA, SWEEP, TAKE_KEY},
    template::{GuardTemplate, RETRY_FOR, interval},
};
use crate::Session;

/// The functions that find a lock's functions by its name, apart from [`SHARED_FUNCTIONS`].
const SHARED_KEY_FUNCTIONS: [&str; 4] = ["function_of", "ticket", TAKE_KEY, "extend_key"];

/// The application's role that owns the guard or its schema, if there is one. The operator must then not use the guard,
/// because even a read of one of its tables could run that role's code.
pub(crate) async fn awaited_from(
    session: &Session,
    template: &GuardTemplate,
) -> Result<Option<String>, StoreError> {
    let values = [
        ("@objects@", "$1::text[]".to_owned()),
        ("@begin_hold_function@", "$2".to_owned()),
        ("@writers@", "$3".to_owned()),
        ("@lists_no_tables@", "$4".to_owned()),
        ("@operator@", "session_user::text".to_owned()),
    ];
    let rows = session
        .prepared(
            &application_owner(values),
            &[
                &objects(template),
                &template.names.plain(BEGIN_HOLD),
                &template.layout.writers,
                &template.layout.lists_no_tables(),
            ],
        )
        .await?;
    Ok(rows.first().map(|row| row.get("role")))
}

/// Fails while a hand-over is [awaited](awaited_from).
pub(crate) async fn require_done(
    session: &Session,
    template: &GuardTemplate,
) -> Result<(), StoreError> {
    let owner = awaited_from(session, template).await?;

    owner.map_or(Ok(()), |role| {
        let message = format!(
            "role {role:?} of the application owns the guard or schema {SCHEMA}, so the operator runs nothing in \
             it: as an administrator, apply the output of `fencedlock guard print{}`, which hands them over and keeps \
             the keys",
            template.epochs.print_flag()
        );
        Err(StoreError::setup(SetupFault::PrivilegeMissing, message))
    })
}

/// The statements that precede and follow an installation. They do nothing unless [`require_done`] would fail.
pub(super) fn statements(template: &GuardTemplate) -> [String; 2] {
    let owner = application_owner([
        ("@objects@", "objects".to_owned()),
        (
            "@begin_hold_function@",
            escape_literal(&template.names.plain(BEGIN_HOLD)),
        ),
        ("@writers@", text_array(&template.layout.writers)),
        (
            "@lists_no_tables@",
            template.layout.lists_no_tables().to_string(),
        ),
        ("@operator@", escape_literal(&template.operator)),
    ]);

    let values = [
        ("@application_owner@", owner),
        ("@objects@", text_array(&objects(template))),
        (
            "@replaced_functions@",
            text_array(&replaced_functions(template)),
        ),
        ("@retry_for@", interval(RETRY_FOR)),
    ];
    [
        include_str!("../sql/hand_over/begin.sql"),
        include_str!("../sql/hand_over/finish.sql"),
    ]
    .map(|part| template.fill(part, &values))
}

/// The query for that role, with an SQL expression for each of its parameters.
fn application_owner(parameters: [(&str, String); 5]) -> String {
    let mut values = Vec::from(parameters);
    values.extend([
        ("@migration_mark@", escape_literal(migration::MARK)),
        (
            "@administrators@",
            include_str!("../queries/administrators.sql").to_owned(),
        ),
    ]);
    render(include_str!("../queries/application_owner.sql"), &values)
}

/// The plain names of everything that the operator may run for this boundary.
fn objects(template: &GuardTemplate) -> Vec<String> {
    let mut objects = template.names.all_plain_with_canary();
    if template.has_keys() {
        let shared = SHARED_FUNCTIONS.into_iter().chain(SHARED_KEY_FUNCTIONS);
        objects.extend(shared.map(str::to_owned));
    }
    objects
}

/// The signatures of the functions that a running hold may call, and that the script replaces.
fn replaced_functions(template: &GuardTemplate) -> Vec<String> {
    if !template.has_keys() {
        return Vec::new();
    }

    let own = [
        ("ticket", ""),
        (TAKE_KEY, "bigint, text"),
        ("extend_key", "text"),
        (BEGIN_HOLD, "text, bigint, boolean, boolean, text"),
        (END_HOLD, "text, boolean"),
        (ENTER, "text, boolean"),
        ("judge", "text, text"),
        (SWEEP, "interval, int"),
    ];
    let shared = [
        "function_of(text, text)",
        "ticket(text)",
        "take_key(text, bigint, text)",
        "extend_key(text, text)",
        "take_checked(text, bigint, text)",
        "enter(text)",
    ];

    let own = own.map(|(function, types)| format!("{}({types})", template.names.object(function)));
    own.into_iter()
        .chain(shared.map(|signature| format!("{SCHEMA}.{signature}")))
        .collect()
}

/// An expression of type `text[]`.
fn text_array(items: &[String]) -> String {
    layout::text_array(items.iter().map(Some))
}
