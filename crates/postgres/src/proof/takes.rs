//! Probes the canary's `take` function, with which owners take the fence themselves: it must accept valid
//! calls and refuse all others.

use fencedlock_store::{
    StoreError,
    proof::{Outcome, Probe, ProbeResults},
};

use crate::{
    Session,
    connection::catch,
    guard::{
        Epochs, GuardTemplate,
        names::{SCHEMA, TAKE, TAKE_KEY},
    },
};

/// One call in a sequence of takes, with the expected SQLSTATE, or none if it must succeed.
struct TakeCase {
    probe: Probe,
    floor: u64,
    token: &'static str,
    holder: &'static str,
    refused: Option<&'static str>,
}

const fn case(
    probe: Probe,
    floor: u64,
    token: &'static str,
    holder: &'static str,
    refused: Option<&'static str>,
) -> TakeCase {
    TakeCase {
        probe,
        floor,
        token,
        holder,
        refused,
    }
}

/// The value to which the floor is raised between the two groups of cases.
const RAISED_FLOOR: u64 = 50;

const BEFORE_RAISE: [TakeCase; 8] = [
    case(Probe::CurrentAccepted, 0, "41", "probe-a", None),
    case(Probe::CurrentAccepted, 0, "41", "probe-a", None),
    case(Probe::StaleRefused, 0, "40", "probe-b", Some("FL002")),
    case(
        Probe::ForeignClaimRefused,
        0,
        "41",
        "probe-b",
        Some("FL002"),
    ),
    case(Probe::MissingClaimRefused, 0, "0", "probe-b", Some("FL003")),
    case(
        Probe::MissingClaimRefused,
        0,
        "null",
        "probe-b",
        Some("FL003"),
    ),
    case(Probe::MissingClaimRefused, 0, "42", "", Some("FL003")),
    // A take may raise the fence by at most 2^40. This token is one too high for the fence of 41.
    case(
        Probe::EnormousRefused,
        0,
        "1099511627818",
        "probe-b",
        Some("FL003"),
    ),
];
const AFTER_RAISE: [TakeCase; 2] = [
    case(Probe::AncientRefused, 0, "900", "probe-b", Some("FL004")),
    case(Probe::NextAccepted, RAISED_FLOOR, "1", "probe-b", None),
];

/// Runs the cases as a writer. The canary must have been reset.
pub(crate) async fn on_canary(
    session: &Session,
    canary: &GuardTemplate,
    writer: Option<&str>,
) -> Result<ProbeResults, StoreError> {
    let mut answers = ProbeResults::default();
    for case in &BEFORE_RAISE {
        answers.add(case.probe, case.outcome(session, canary, writer).await?);
    }

    session
        .run(&format!(
            "select setval('{}', {RAISED_FLOOR})",
            canary.names.object("floor")
        ))
        .await?;

    for case in &AFTER_RAISE {
        answers.add(case.probe, case.outcome(session, canary, writer).await?);
    }
    Ok(answers)
}

impl TakeCase {
    async fn outcome(
        &self,
        session: &Session,
        canary: &GuardTemplate,
        writer: Option<&str>,
    ) -> Result<Outcome, StoreError> {
        let call = take(canary, self.floor, self.token, self.holder);
        let refused = catch::run(
            session,
            "begin isolation level read committed",
            &catch::block(writer, &call),
            "commit",
        )
        .await?;

        let description = format!(
            "a take by holder {:?} with token {} and floor {}",
            self.holder, self.token, self.floor
        );
        Ok(catch::outcome(&description, self.refused, refused))
    }
}

/// Fails if a writer lacks the privilege to take the fence, as after a manual installation for other writers.
pub(crate) async fn check_execute_privilege(
    session: &Session,
    template: &GuardTemplate,
) -> Result<(), StoreError> {
    let function = match template.epochs {
        Epochs::Operator => return Ok(()),
        Epochs::Tokens => TAKE,
        Epochs::Database => TAKE_KEY,
    };

    let sql = "select w from unnest($1::text[]) w where not has_function_privilege(w, $2::text::regproc, \
               'EXECUTE') limit 1";
    let missing = session
        .query_opt(
            sql,
            &[&template.layout.writers, &template.names.object(function)],
        )
        .await?;

    missing.map_or(Ok(()), |row| {
        let role = row.get::<_, String>(0);
        let fix = format!(
            "apply the output of `fencedlock guard print{}` again",
            template.epochs.print_flag()
        );
        Err(StoreError::refused(format!(
            "spec.postgres.writerRoles: role {role:?} may not take the fence: {fix}"
        )))
    })
}

/// The statement by which an owner takes a fence.
pub(crate) fn take(template: &GuardTemplate, floor: u64, token: &str, holder: &str) -> String {
    let quoted = postgres_protocol::escape::escape_literal;
    format!(
        "select {SCHEMA}.take({}, {floor}, {token}, {})",
        quoted(&template.names.lock),
        quoted(holder)
    )
}
