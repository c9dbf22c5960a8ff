//! Finds a publication that includes the guard's tables. A subscriber stops at the first change of a table that it
//! lacks, and the publisher then keeps its WAL. The tables cannot be UNLOGGED instead, because a fence must be durable.

use fencedlock_core::{api::GuardMode, util::sql::render};
use fencedlock_store::{StoreError, side_effect::SideEffect};
use postgres_protocol::escape::escape_literal;

use crate::{
    Session,
    guard::{GuardTemplate, names::SCHEMA},
};

/// The entry of `spec.acceptSideEffects`.
const PUBLISHED_TABLES: &str = "PublishedTables";
/// The setting with which a migration accepts it.
const ACCEPTING_SETTING: &str = "fencedlock.accept_side_effects";
/// It stands for the publication's name in a script's message.
const PUBLICATION: &str = "{publication}";
/// The first server version with `FOR TABLES IN SCHEMA`.
const SCHEMA_PUBLICATIONS_SINCE: u32 = 150_000;

/// A publication of the guard's tables that the boundary does not accept.
pub(crate) struct Publication {
    pub(crate) effect: SideEffect,
    /// Whether an installation would create a table.
    adds_tables: bool,
}

impl Publication {
    pub(crate) async fn find(
        session: &Session,
        template: &GuardTemplate,
        accepted_effects: &[String],
    ) -> Result<Option<Self>, StoreError> {
        let sql = query(
            "$1::text[]",
            session.server_version >= SCHEMA_PUBLICATIONS_SINCE,
        );
        let row = session.prepared(&sql, &[&tables(template)]).await?.pop();

        let found = row.map(|row| Self {
            effect: side_effect(row.get("publication")),
            adds_tables: row.get("adds_tables"),
        });
        Ok(found.filter(|found| !found.effect.is_accepted(accepted_effects)))
    }

    /// Why the template must not be installed. A change that creates no table is harmless.
    pub(crate) fn refusal(&self) -> Option<String> {
        self.obstacle().map(SideEffect::refusal)
    }

    /// The effect behind [`Self::refusal`].
    pub(crate) fn obstacle(&self) -> Option<&SideEffect> {
        self.adds_tables.then_some(&self.effect)
    }
}

/// The statement that makes an installation script fail where the operator would refuse. `None` if the boundary
/// accepts the side effect.
pub(crate) fn script_check(
    template: &GuardTemplate,
    accepted_effects: &[String],
) -> Option<String> {
    let effect = side_effect(PUBLICATION);
    let hint = "After you have edited the WriteBoundary, print this script again.";

    (!effect.is_accepted(accepted_effects))
        .then(|| check(template, "false", &effect.refusal(), hint))
}

/// The same statement for a library's migration. It has no WriteBoundary, so a setting accepts the side effect.
pub(crate) fn migration_check(template: &GuardTemplate) -> String {
    let is_accepted = format!(
        "current_setting('{ACCEPTING_SETTING}', true) is not distinct from '{PUBLISHED_TABLES}'"
    );
    let refusal = format!("fencedlock: {}", side_effect(PUBLICATION).consequence);
    let hint = format!(
        "If the subscribers are to get the tables, run the migration with the setting {ACCEPTING_SETTING}={PUBLISHED_TABLES}."
    );

    check(template, &is_accepted, &refusal, &hint)
}

/// `is_accepted` is an SQL condition. `refusal` may contain [`PUBLICATION`].
fn check(template: &GuardTemplate, is_accepted: &str, refusal: &str, hint: &str) -> String {
    let tables: Vec<_> = tables(template)
        .iter()
        .map(|table| escape_literal(table))
        .collect();
    let tables = format!("array[{}]", tables.join(", "));

    let values = [
        ("@first_version@", SCHEMA_PUBLICATIONS_SINCE.to_string()),
        ("@of_all_tables@", query(&tables, false)),
        ("@of_all_tables_or_schema@", query(&tables, true)),
        ("@is_accepted@", is_accepted.to_owned()),
        ("@refusal@", escape_literal(refusal)),
        (
            "@hint@",
            escape_literal(&format!("Nothing was changed. {hint}")),
        ),
        ("@publication@", escape_literal(PUBLICATION)),
    ];
    render(
        include_str!("../sql/check_publications.sql").trim_end(),
        &values,
    )
}

fn side_effect(publication: &str) -> SideEffect {
    let consequence = format!(
        "publication {publication:?} includes the guard's tables, which stops each subscriber that lacks them. \
         Create them on the subscribers, or publish only your own tables"
    );
    SideEffect {
        name: PUBLISHED_TABLES,
        consequence,
    }
}

/// `tables` is an expression of type `text[]`.
fn query(tables: &str, has_schema_publications: bool) -> String {
    let schema = escape_literal(SCHEMA);
    let includes_schema = if has_schema_publications {
        format!(
            "p.oid in (select pnpubid from pg_publication_namespace where pnnspid = to_regnamespace({schema}))"
        )
    } else {
        "false".to_owned()
    };

    let values = [
        ("@tables@", tables),
        ("@schema_name@", &schema),
        ("@includes_schema@", &includes_schema),
    ];
    render(include_str!("../queries/publications.sql"), &values)
}

/// The names of the tables that an installation creates.
fn tables(template: &GuardTemplate) -> Vec<String> {
    let objects: &[&str] = if template.has_keys() {
        &["fence", "seen", "keys", "extended"]
    } else {
        &["fence", "seen"]
    };
    let mut tables: Vec<_> = objects
        .iter()
        .map(|object| template.names.plain(object))
        .collect();

    if template.mode == GuardMode::Enforce && !template.is_migration {
        let canary = template.names.canary();
        tables.extend(
            objects
                .iter()
                .chain(&["thing"])
                .map(|object| canary.plain(object)),
        );
    }
    tables
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::guard::{Epochs, install, layout::Layout, names::ObjectNames};

    #[test]
    fn the_list_has_every_table_that_an_installation_creates() {
        let created =
            regex::Regex::new(r#"create table if not exists fencedlock\."([^"]+)""#).unwrap();
        for mode in [GuardMode::Observe, GuardMode::Enforce] {
            for epochs in [Epochs::Operator, Epochs::Tokens, Epochs::Database] {
                let names = ObjectNames::new("team", "db", "writer");
                let template = GuardTemplate {
                    epochs,
                    ..GuardTemplate::for_reading(names, mode, Layout::default())
                };
                let mut sql = template.objects() + &template.functions();
                if mode == GuardMode::Enforce {
                    sql += &install::canary(&template);
                }
                let expected: BTreeSet<_> = created
                    .captures_iter(&sql)
                    .map(|name| name[1].to_owned())
                    .collect();
                assert_eq!(
                    BTreeSet::from_iter(tables(&template)),
                    expected,
                    "{mode:?}, {epochs:?}"
                );
            }
        }
    }
}
