//! Detects workloads that turn off the fencing of a worker library, which is meant for tests and laptops.

use std::borrow::Cow;

use fencedlock_catalog::{
    findings::{AuditFinding, Severity, catalogue as rule},
    systems::for_each_entry,
};
use fencedlock_core::util::text::{normalized, shell_words};

const VARIABLE: &str = "FENCEDLOCK_FENCING";

/// What a container's own manifest says about fencing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum FencingSetting {
    #[default]
    Unset,
    /// The variable is `on`, which takes precedence over a framework's setting.
    On,
    /// Holds a description of the variable or argument.
    Off(Box<str>),
}

impl FencingSetting {
    pub(crate) fn read(
        arguments: &[Cow<'_, str>],
        variables: &[(&str, Option<Cow<'_, str>>)],
    ) -> Self {
        let mut literals = variables
            .iter()
            .filter_map(|(name, value)| Some((*name, value.as_deref()?)));
        let is_on = literals
            .clone()
            .rfind(|(name, _)| *name == VARIABLE)
            .is_some_and(|(_, value)| value == "on");

        if arguments
            .iter()
            .any(|argument| assigns_off(argument) && (!is_on || argument.contains(VARIABLE)))
        {
            Self::Off("its command line".into())
        } else if is_on {
            Self::On
        } else {
            let found = literals.find(|(name, value)| turns_off(name, value));
            found.map_or(Self::Unset, |(name, _)| {
                Self::Off(format!("the variable {name}").into())
            })
        }
    }
}

/// Whether a variable or a ConfigMap's entry is the setting, or holds options or a file with it.
pub(super) fn turns_off(name: &str, value: &str) -> bool {
    let mut is_found = is_off(name, value) || !value.contains('\n') && assigns_off(value);
    if !is_found && mentions_fencing(value) {
        for_each_entry(value, &mut |name, value| {
            is_found |= is_off(name, value) || assigns_off(value);
        });
    }
    is_found
}

/// Also accepts the forms of Spring, Rails and `-D`. YAML reads a plain `off` as `false`.
fn is_off(name: &str, value: &str) -> bool {
    ["off", "false"].contains(&value.trim().trim_matches(['"', '\'', ':']))
        && normalized(name).ends_with("fencedlockfencing")
}

/// Whether a word of a command line is `NAME=off`.
fn assigns_off(line: &str) -> bool {
    mentions_fencing(line)
        && shell_words(line)
            .filter_map(|word| word.rsplit_once('='))
            .any(|(name, value)| is_off(name, value))
}

fn mentions_fencing(text: &str) -> bool {
    text.contains("fencing") || text.contains("FENCING")
}

/// `source` names the setting. One in a file is less certain, because it may belong to an inactive profile.
pub(super) fn finding(container: &str, source: &str, is_in_file: bool) -> AuditFinding {
    let message = format!(
        "container {container} turns fencing off in {source}, so its locks take no fence, and fail once a guard \
         enforces them. Remove the setting: it is only for tests and development"
    );
    let finding = rule::FENCING_TURNED_OFF.finds(container, message);
    if is_in_file {
        finding.at_most(Severity::Warning)
    } else {
        finding
    }
}
