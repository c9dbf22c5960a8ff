//! Finds all flags that are missing, for a caller that cannot answer questions.

use fencedlock_core::util::text::printable;
use fencedlock_store::catalogue::Catalogue;

use super::{
    choices::Choices,
    error::{Flag, InitError},
    facts::WorkloadFacts,
    plan::plan,
};

/// One line for each missing flag. Each question gets a stand-in answer, so that [`plan`] reaches the next one.
pub fn missing_flags(
    facts: &WorkloadFacts,
    catalogue: Option<&Catalogue>,
    choices: &Choices,
) -> Vec<String> {
    let mut trial = choices.clone();
    let mut missing: Vec<(Flag, String)> = Vec::new();
    while let Err(InitError::Missing { flag, question }) = plan(facts, catalogue, &trial)
        && missing.iter().all(|(known, _)| *known != flag)
    {
        let depends_on_class = [
            Flag::Purpose,
            Flag::WriterRole,
            Flag::Table,
            Flag::AcceptedBy,
        ]
        .contains(&flag);
        let lacks_class = missing.iter().any(|(known, _)| *known == Flag::Class);
        let condition = if lacks_class && depends_on_class {
            " for a CorrectnessCritical lock"
        } else {
            ""
        };

        missing.push((
            flag,
            printable(&format!(
                "{} is required{condition}. {question}",
                flag.name()
            )),
        ));

        if trial
            .answer(flag, &stand_in(flag, facts, catalogue, &trial))
            .is_err()
        {
            break;
        }
    }

    missing.into_iter().map(|(_, line)| line).collect()
}

/// A valid answer, chosen so that as many further questions as possible follow.
fn stand_in(
    flag: Flag,
    facts: &WorkloadFacts,
    catalogue: Option<&Catalogue>,
    choices: &Choices,
) -> String {
    let answer = match flag {
        Flag::Class => Some("CorrectnessCritical"),
        Flag::Container => facts.pod_spec()["containers"][0]["name"].as_str(),
        Flag::WriterRole => likely_writer(catalogue, choices),
        Flag::Table => Some("application.table"),
        _ => None,
    };
    answer.unwrap_or("answer").to_owned()
}

/// A login that is neither an administrator nor the operator, preferably one that may write a table.
fn likely_writer<'a>(catalogue: Option<&'a Catalogue>, choices: &Choices) -> Option<&'a str> {
    let may_write = |name: &String| {
        catalogue.is_some_and(|own| own.tables.iter().any(|table| table.writers.contains(name)))
    };
    let logins = catalogue?.roles.iter().filter(|role| {
        role.can_login && !role.is_administrator && !choices.is_operator(&role.name)
    });
    logins
        .max_by_key(|role| may_write(&role.name))
        .map(|role| role.name.as_str())
}
