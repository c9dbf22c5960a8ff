//! Finds the existing name that a mistyped one was probably meant to be.
//!
//! Start with [`nearest`]. A correction is a guess, so its fix has a caution.

use fencedlock_core::api::{Fix, Problem, Reason, SqlTables};

use crate::spec::spec_changes::pointer;

/// The caution of a correction.
pub const GUESS: &str =
    "This is the nearest existing name. Check that it is the one that you meant.";

/// The caution of the other statements and changes of the spec, while their object has a [guess](is_guess).
pub const ASSUMES_GUESS: &str = "This assumes that each mistyped name was meant to be the nearest one. Run it together with their corrections.";

/// The similarity from which a name counts as a typo of another: one of three characters may differ.
const MIN_SIMILARITY: f64 = 0.6;

/// The names that exist in a SQL database.
#[derive(Debug, Default)]
pub struct KnownNames {
    /// The schema and name of each table.
    pub tables: Vec<(String, String)>,
    pub roles: Vec<String>,
}

fn similarity(typed: &str, known: &str) -> Option<f64> {
    let typed = typed.to_lowercase();
    let known = known.to_lowercase();

    // The comparison is quadratic, and a name of more than twice the length is never similar.
    if typed.chars().count() > 2 * known.chars().count() {
        return None;
    }
    Some(strsim::normalized_damerau_levenshtein(&typed, &known))
        .filter(|similarity| *similarity >= MIN_SIMILARITY)
}

/// The candidate with the highest score. Of equal ones, the first in order wins, so that a status stays the same.
fn best<T: Ord>(scored: impl Iterator<Item = (f64, T)>) -> Option<T> {
    scored
        .max_by(|a, b| a.0.total_cmp(&b.0).then_with(|| b.1.cmp(&a.1)))
        .map(|(_, candidate)| candidate)
}

/// The most similar name, if one is similar enough.
pub fn nearest<'a>(typed: &str, known: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    best(
        known
            .into_iter()
            .filter_map(|name| Some((similarity(typed, name)?, name))),
    )
}

/// The sentence to append to a message.
pub fn hint(nearest: &str) -> String {
    format!(". Did you mean {nearest:?}?")
}

/// Whether a problem's fix corrects a name that no other evidence confirms. The other problems of its object were
/// found as if that guess were right.
pub fn is_guess(problem: &Problem) -> bool {
    let names = [
        Reason::TableMissing,
        Reason::RoleMissing,
        Reason::SecretKeyMissing,
    ];
    names.iter().any(|name| problem.reason == *name)
        && problem
            .fix
            .as_ref()
            .is_some_and(|fix| fix.caution.is_some())
}

/// A problem for each declared table that does not exist, and resembles an undeclared one.
pub fn of_tables(sql: SqlTables<'_>, known: &KnownNames) -> Vec<Problem> {
    let list = if sql.shared.is_empty() {
        "tables"
    } else {
        "sharedTables"
    };

    let mut taken: Vec<_> = sql.names().collect();
    let mut problems = Vec::new();
    for (index, (schema, name)) in sql.names().enumerate() {
        let existing = known
            .tables
            .iter()
            .map(|table| (&*table.0, if name == "*" { "*" } else { &*table.1 }));
        if existing.clone().any(|table| table == (schema, name)) {
            continue;
        }

        let candidates = existing.filter(|table| !taken.contains(table));
        let scored =
            candidates.filter_map(|table| Some((table_similarity((schema, name), table)?, table)));
        let Some(meant) = best(scored) else {
            continue;
        };
        taken.push(meant);

        let message = format!(
            "{}.{list}[{index}]: there is no table \"{schema}\".\"{name}\": create it, or correct the name{}",
            sql.field,
            hint(&format!("{}.{}", meant.0, meant.1))
        );

        let path = |part: &str| format!("{}/{list}/{index}/{part}", pointer(sql.field));
        let fix = Fix::correction(&[
            (path("schema"), schema, meant.0),
            (path("name"), name, meant.1),
        ]);
        problems.push(
            Problem::new(Reason::TableMissing, message)
                .with_fix(fix.map(|fix| fix.with_caution(GUESS))),
        );
    }

    problems
}

/// How similar a declared table is to an existing one, each given as its schema and name.
fn table_similarity((schema, name): (&str, &str), table: (&str, &str)) -> Option<f64> {
    // The right name in another schema is a candidate too.
    let of_schema =
        similarity(schema, table.0).or_else(|| (name == table.1 && name != "*").then_some(0.0))?;
    Some(of_schema + similarity(name, table.1)?)
}

/// The position of each `declared` role that does not exist and resembles an undeclared one, with that one.
fn meant_roles<'a>(declared: &'a [String], known: &'a [String]) -> Vec<(usize, &'a str)> {
    let mut taken: Vec<_> = declared.iter().map(String::as_str).collect();
    let mut found = Vec::new();

    for (index, name) in declared
        .iter()
        .enumerate()
        .filter(|(_, name)| !known.contains(name))
    {
        let candidates = known
            .iter()
            .map(String::as_str)
            .filter(|role| !taken.contains(role));
        let Some(meant) = nearest(name, candidates) else {
            continue;
        };

        taken.push(meant);
        found.push((index, meant));
    }

    found
}

/// The `declared` roles after the corrections of [`of_roles`]. `None` if one still does not exist.
pub fn corrected_roles(declared: &[String], known: &[String]) -> Option<Vec<String>> {
    let mut roles = declared.to_vec();
    for (index, meant) in meant_roles(declared, known) {
        meant.clone_into(&mut roles[index]);
    }

    roles
        .iter()
        .all(|role| known.contains(role))
        .then_some(roles)
}

/// A problem for each of the `declared` roles that does not exist, and resembles an undeclared one. `field` is the
/// path of their list.
pub fn of_roles(field: &str, declared: &[String], known: &KnownNames) -> Vec<Problem> {
    let describe = |(index, meant): (usize, &str)| {
        let name = declared[index].as_str();
        let message = format!(
            "{field}[{index}]: {name:?} does not exist: create it, or correct the name{}",
            hint(meant)
        );
        let fix = Fix::correction(&[(format!("{}/{index}", pointer(field)), name, meant)]);
        Problem::new(Reason::RoleMissing, message).with_fix(fix.map(|fix| fix.with_caution(GUESS)))
    };

    meant_roles(declared, &known.roles)
        .into_iter()
        .map(describe)
        .collect()
}

#[cfg(test)]
mod tests {
    use fencedlock_core::api::PostgresBoundary;
    use serde_json::json;

    use super::*;
    use crate::spec::spec_changes::applied_to;

    #[test]
    fn only_a_similar_name_is_suggested() {
        assert_eq!(nearest("url", ["password", "uri"]), Some("uri"));
        assert_eq!(nearest("app", ["app2", "app1"]), Some("app1"));
        assert_eq!(nearest("orders", ["sales"]), None);
    }

    #[test]
    fn each_mistyped_name_gets_another_undeclared_one() {
        let table = |schema: &str, name: &str| json!({"schema": schema, "name": name});
        let spec = |tables: [(&str, &str); 5], role: &str| -> PostgresBoundary {
            let tables = tables.map(|(schema, name)| table(schema, name));
            serde_json::from_value(json!({"sharedTables": tables, "writerRoles": [role]})).unwrap()
        };
        let tables = [
            ("hr", "payslips"),
            ("hr", "runs"),
            ("hr", "sums"),
            ("audit", "log"),
        ];
        let known = KnownNames {
            tables: tables
                .map(|(schema, name)| (schema.to_owned(), name.to_owned()))
                .into(),
            roles: vec!["payrun".to_owned()],
        };
        let typed = spec(
            [
                ("hr", "payslip"),
                ("hr", "run"),
                ("hr", "runs"),
                ("public", "sums"),
                ("audt", "*"),
            ],
            "payrn",
        );
        let problems = [
            of_tables(typed.declared(), &known),
            of_roles("spec.postgres.writerRoles", &typed.writer_roles, &known),
        ]
        .concat();
        let fixes: Vec<_> = problems
            .iter()
            .filter_map(|problem| problem.fix.as_ref())
            .collect();
        assert_eq!(
            applied_to(&typed, "spec.postgres", &fixes),
            spec(
                [
                    ("hr", "payslips"),
                    ("hr", "run"),
                    ("hr", "runs"),
                    ("hr", "sums"),
                    ("audit", "*")
                ],
                "payrun"
            )
        );
        assert!(
            problems[0]
                .message
                .ends_with("Did you mean \"hr.payslips\"?"),
            "{problems:?}"
        );
        assert!(fixes.iter().all(|fix| fix.caution.is_some()));
        assert_eq!(
            corrected_roles(&typed.writer_roles, &known.roles),
            Some(vec!["payrun".to_owned()])
        );
        assert_eq!(
            corrected_roles(&["payrn".to_owned(), "web".to_owned()], &known.roles),
            None
        );
    }
}
