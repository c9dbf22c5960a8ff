//! The entries of `status.problems`: what is wrong with a lock or a boundary, and how to fix it.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::reason::Reason;
use crate::util::command_target::CommandTarget;
use crate::util::{schemas::TimeSchema, text::printable};

/// Something that needs attention.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Problem {
    /// A reason or the name of a limit. `fencedlock explain` describes each.
    #[schemars(length(max = 64))]
    pub reason: String,
    /// What is wrong, and the next step.
    #[schemars(length(max = 1024))]
    pub message: String,
    /// In the status of a lock, the WriteBoundary that has the problem.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 253))]
    pub boundary: Option<String>,
    /// The time of the check that found it. A later check with the same result does not update it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Option<TimeSchema>")]
    pub checked_at: Option<Time>,
    /// The exact fix, if one is known. `fencedlock status --fixes` prints it, ready to paste.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fix: Option<Fix>,
}

impl Problem {
    /// A problem without a fix.
    pub fn new(reason: impl Into<String>, message: impl Into<String>) -> Self {
        Self {
            reason: reason.into(),
            message: message.into(),
            boundary: None,
            checked_at: None,
            fix: None,
        }
    }

    /// The reason. `None` for a limit, and for a reason that this version does not have.
    pub fn reason(&self) -> Option<Reason> {
        Reason::named(&self.reason)
    }

    /// Makes the commands in the message and the fix act on `target`.
    pub fn direct_to(&mut self, target: &CommandTarget) {
        let of_fix = self
            .fix
            .iter_mut()
            .flat_map(|fix| [&mut fix.command, &mut fix.caution]);
        for text in of_fix.flatten().chain([&mut self.message]) {
            *text = target.apply(text);
        }
    }

    /// Sets the fix.
    #[must_use]
    pub fn with_fix(self, fix: Option<Fix>) -> Self {
        Self { fix, ..self }
    }
}

/// A change that removes a problem. The operator never applies it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Fix {
    /// Statements for an administrator of the boundary's database, one on each line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8192))]
    pub sql: Option<String>,
    /// Shell commands, one on each line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8192))]
    pub command: Option<String>,
    /// Fields to add to the spec of the object that has the problem, as JSON. A list extends the existing one,
    /// and null removes a field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8192))]
    pub spec: Option<String>,
    /// Corrections of the object that has the problem, as a JSON Patch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8192))]
    pub json_patch: Option<String>,
    /// Values to add to those of the fencedlock chart, as JSON. A list extends the existing one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 8192))]
    pub helm_values: Option<String>,
    /// Whether the fix accepts the risk instead of removing it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accepts_risk: bool,
    /// What to check first, because the fix is a guess or can stop an application. `acceptsRisk` is then set too.
    /// If the fix has `sql`, this concerns only that, and `spec` is the alternative that accepts the problem.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 512))]
    pub caution: Option<String>,
}

impl Fix {
    /// The size limit of each field, in bytes.
    const MAX_BYTES: usize = 8192;

    fn lines(lines: impl IntoIterator<Item = String>) -> Option<String> {
        let mut bytes = 0;
        let fits = |line: &String| {
            bytes += line.len() + 1;
            bytes <= Self::MAX_BYTES
        };
        let lines: Vec<_> = lines.into_iter().take_while(fits).collect();
        (!lines.is_empty() && lines.iter().all(|line| printable(line) == *line))
            .then(|| lines.join("\n"))
    }

    /// Statements whose names are quoted already. See [`Self::command`].
    pub fn sql(statements: impl IntoIterator<Item = String>) -> Option<Self> {
        Some(Self {
            sql: Some(Self::lines(statements)?),
            ..Self::default()
        })
    }

    /// Commands whose arguments are quoted already. Those beyond the size limit are left to the next check.
    /// Returns `None` if one has a character that could hide a part of it from the reviewer.
    pub fn command(commands: impl IntoIterator<Item = String>) -> Option<Self> {
        Some(Self {
            command: Some(Self::lines(commands)?),
            ..Self::default()
        })
    }

    /// A patch of the object's spec.
    pub fn spec(fields: &Value) -> Option<Self> {
        Some(Self {
            spec: Some(Self::lines([fields.to_string()])?),
            ..Self::default()
        })
    }

    /// Replaces the value at each JSON pointer, if it is still the first of the two.
    pub fn correction(replacements: &[(String, &str, &str)]) -> Option<Self> {
        let operations = replacements.iter().flat_map(|(path, old, new)| {
            [
                json!({"op": "test", "path": path, "value": old}),
                json!({"op": "replace", "path": path, "value": new}),
            ]
        });
        Some(Self {
            json_patch: Some(Self::lines([operations.collect::<Value>().to_string()])?),
            ..Self::default()
        })
    }

    /// Values for the chart.
    pub fn helm_values(values: &Value) -> Option<Self> {
        Some(Self {
            helm_values: Some(Self::lines([values.to_string()])?),
            ..Self::default()
        })
    }

    /// Marks the fix as one that accepts a risk instead of removing it.
    #[must_use]
    pub fn accepting_risk(self) -> Self {
        Self {
            accepts_risk: true,
            ..self
        }
    }

    /// Marks the fix as one that a person has to confirm. A reader that does not know `caution` sees a risk.
    #[must_use]
    pub fn with_caution(self, caution: &'static str) -> Self {
        Self {
            caution: Some(caution.to_owned()),
            ..self.accepting_risk()
        }
    }
}

/// The `reason` of a generated exemption, which accepts nothing until its user replaces it.
pub const REASON_TO_WRITE: &str = "TODO: say why this is safe";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fix_has_only_whole_and_visible_lines() {
        for hidden in ["REVOKE \"a\nDROP TABLE t;\"", "GRANT \"\u{202e}\""] {
            assert_eq!(Fix::sql(["SELECT 1;".to_owned(), hidden.to_owned()]), None);
        }
        let long = Fix::sql(std::iter::repeat_n("x".repeat(99), 1000))
            .unwrap()
            .sql
            .unwrap();
        assert!(long.len() <= Fix::MAX_BYTES && long.lines().all(|line| line.len() == 99));
    }
}
