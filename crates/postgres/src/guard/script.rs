//! Generates the SQL that an administrator applies: the equivalent of an installation, for when the operator's
//! role lacks the privileges, and a role for the workers.

use fencedlock_core::{
    api::GuardMode,
    util::{digest::sha256, sql::render},
};
use postgres_protocol::escape::{escape_identifier, escape_literal};

use super::{
    checked, hand_over, install,
    installed::MANUAL_GENERATION,
    names::{
        CONDITION, HOME, INCARNATION, KEY_FUNCTIONS, OPENED, ROLE_SEQUENCES, SCHEMA, SKIPPED_TO,
        SWEEP, TERMINATED,
    },
    tables::BEFORE_EVERY_STATEMENT,
    template::{Epochs, GuardTemplate, RETRY_FOR},
};

/// Returns an idempotent script that installs the guard, and gives it to the operator if an application owns it. It
/// begins with `precondition`, which may raise an error.
pub(crate) fn installation(template: &GuardTemplate, precondition: Option<String>) -> String {
    let [begin, finish] = hand_over::statements(template);
    let parts = precondition
        .into_iter()
        .chain([begin])
        .chain(steps(template))
        .chain([finish]);
    one_statement(&parts.collect::<Vec<_>>())
}

/// Like [`installation`], for a database that has no operator.
pub(crate) fn installation_for_tests(template: &GuardTemplate) -> String {
    one_statement(&steps(template))
}

fn one_statement(parts: &[String]) -> String {
    render(
        include_str!("../sql/one_statement.sql"),
        &[("@script@", parts.join("\n\n"))],
    )
}

fn steps(template: &GuardTemplate) -> Vec<String> {
    let [plan, attach] = for_tables(template);
    let mut parts = Vec::from([
        "-- The schema of everything that fencedlock installs.".to_owned(),
        // Without the privilege to create it, `create schema if not exists` would fail even if it exists.
        include_str!("../sql/schema.sql").trim_end().to_owned(),
        plan,
        template.objects(),
        template.functions(),
    ]);
    if template.mode == GuardMode::Enforce {
        parts.push(install::canary(template));
    }

    let operator = escape_identifier(&template.operator);
    let grants: Vec<_> = operator_privileges(template)
        .iter()
        .map(|privilege| format!("grant {privilege} to {operator};"))
        .collect();
    parts.push(format!(
        "-- Privileges that the operator needs to activate, inspect, prove and open the guard.\n{}",
        grants.join("\n")
    ));

    parts.push(attach);
    parts
}

/// Returns a script that creates the role `worker`, with the privileges to write the declared tables.
pub(crate) fn worker_role(template: &GuardTemplate, worker: &str) -> String {
    let values = [
        ("@worker@", escape_literal(worker)),
        ("@guarded_tables@", template.guarded_tables()),
    ];
    template.fill(include_str!("../sql/worker_role.sql"), &values)
}

fn operator_privileges(template: &GuardTemplate) -> Vec<String> {
    let names = &template.names;
    let mut privileges = vec![
        format!("usage on schema {SCHEMA}"),
        format!(
            "select, update on sequence {}",
            ROLE_SEQUENCES.map(|name| names.object(name)).join(", ")
        ),
        // For `deletionPolicy: Open`, which depends on the UID of the boundary.
        format!(
            "select, update on sequence {}, {}",
            names.object(OPENED),
            names.object(HOME)
        ),
        format!(
            "update (declared, nonce, guarded) on {}",
            names.object("fence")
        ),
    ];

    privileges.extend(fence_privileges(template));
    if template.mode == GuardMode::Observe {
        privileges.push(format!(
            "select on sequence {}",
            names.slot_sequences().collect::<Vec<_>>().join(", ")
        ));
        return privileges;
    }

    let canary = template.for_canary();
    privileges.extend(fence_privileges(&canary));
    privileges.push(format!(
        "execute on function {}()",
        canary.names.object("reset")
    ));
    privileges.push(format!(
        "select, insert, update, delete on {}",
        canary.names.object("thing")
    ));

    if template.has_keys() {
        // The probes set the canary's sequence to the epochs of their script.
        privileges.push(format!(
            "update on sequence {}",
            canary.names.object("epoch")
        ));
    }
    if template.layout.lists_no_tables() {
        // The probes run as the operator's own role.
        let functions = KEY_FUNCTIONS.map(|function| canary.names.object(function));
        privileges.push(format!("execute on function {}", functions.join(", ")));
    }
    privileges
}

/// The privileges to read and move the fence of a guard or its canary.
fn fence_privileges(template: &GuardTemplate) -> Vec<String> {
    let list = |objects: &[&str]| {
        objects
            .iter()
            .map(|object| template.names.object(object))
            .collect::<Vec<_>>()
            .join(", ")
    };

    let mut privileges = vec![
        format!("select on {}", list(&["fence", "seen"])),
        format!(
            "select on sequence {}",
            list(&[
                "epoch",
                "claim",
                "refused",
                "last",
                "floor",
                "refused_takes",
                "last_claim",
                INCARNATION,
                SKIPPED_TO
            ])
        ),
        format!("execute on function {}(bigint, text)", list(&["activate"])),
    ];

    if template.awaits_claim() {
        privileges.push(format!("select on sequence {}", list(&["claim_seen"])));
    }
    if template.epochs != Epochs::Operator {
        privileges.push(format!(
            "select, update on sequence {}",
            list(&[TERMINATED])
        ));
    }

    match template.epochs {
        Epochs::Operator => {}
        // The operator raises the floor that is added to fencing tokens.
        Epochs::Tokens => {
            privileges.push(format!(
                "update on sequence {}",
                list(&["floor", "refused_takes"])
            ));
        }
        Epochs::Database => privileges.extend([
            format!("select on {}", list(&["keys"])),
            format!("execute on function {}", list(&[SWEEP])),
        ]),
    }
    privileges
}

/// The parts of the script that find the tables, and that lock them and add the triggers. The second comes
/// last, because writers wait until the commit.
fn for_tables(template: &GuardTemplate) -> [String; 2] {
    const OUTDATED: &str = "current_setting('fencedlock.outdated')::oid[]";
    let values = [
        ("@generation@", MANUAL_GENERATION.to_string()),
        ("@hash@", escape_literal(&template.expected_hash())),
        (
            "@readers@",
            template.grant_readers("current_setting('fencedlock.tables')::oid[]"),
        ),
        ("@after_removal@", template.after_removal()),
        (
            "@lock_tables@",
            template.lock_tables(&checked::tables_to_lock(template, OUTDATED), RETRY_FOR),
        ),
        ("@marker@", checked::marker(template)),
        (
            "@body_hashes@",
            format!(
                "array['{}', '{}']",
                sha256(&template.body("guard")),
                sha256(&template.body("judge"))
            ),
        ),
        (
            "@condition_hash@",
            escape_literal(&sha256(&template.body(CONDITION))),
        ),
        ("@trigger_type@", BEFORE_EVERY_STATEMENT.to_string()),
        ("@undeclared_tables@", template.undeclared_tables("tables")),
        ("@absent_tables@", template.absent_tables()),
        ("@guarded_tables@", template.guarded_tables()),
        ("@attach@", template.attach_or_release(OUTDATED)),
        ("@switch_fences@", template.switch_fences()),
    ];

    [
        include_str!("../sql/manual_plan.sql"),
        include_str!("../sql/manual_tables.sql"),
    ]
    .map(|part| template.fill(part, &values))
}
