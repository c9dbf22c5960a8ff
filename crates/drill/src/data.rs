//! Looks at the user's data through `--check`, `--invariant` or `--state`.

use std::{collections::BTreeMap, process::ExitStatus, time::Duration};

use fencedlock_core::util::text::shorten;
use schemars::JsonSchema;
use serde::Serialize;

use crate::{
    inconclusive::Inconclusive,
    process::{ShellCommand, describe_exit},
};

/// The number of removed lines, and of added lines, that a report shows.
const CHANGED_LINES: usize = 6;

/// The shell text that tells whether a former owner has done harm.
#[derive(Clone, PartialEq, Eq)]
pub enum DataTest {
    /// Exits with 0 once the work is done and the data is right.
    Check(String),
    /// Exits with 0 whenever the data is right, also before the work.
    Invariant(String),
    /// Prints the data, which a former owner must not change.
    State(String),
}

/// The result of one run of a [`DataTest`].
#[derive(Clone, Debug)]
pub(crate) enum Observation {
    Check {
        flag: &'static str,
        status: ExitStatus,
        output: String,
    },
    State(Vec<u8>),
}

/// The state of the data after the former owner was resumed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct DataResult {
    /// Whether `--check` succeeded, or the output of `--state` stayed the same.
    pub held: bool,
    /// The same as a sentence.
    pub summary: String,
    /// The last output of `--check`, or the first lines of `--state` that changed.
    pub output: String,
}

impl DataTest {
    pub(crate) const fn flag(&self) -> &'static str {
        match self {
            Self::Check(_) => "--check",
            Self::Invariant(_) => "--invariant",
            Self::State(_) => "--state",
        }
    }

    /// Runs the command, which has to end within `timeout`.
    pub(crate) async fn observe(&self, timeout: Duration) -> Result<Observation, Inconclusive> {
        let mut command = self.start()?;
        match command.process.exit_within(timeout).await? {
            Some(status) => self.observation(&command, status),
            None => Err(command.timed_out()),
        }
    }

    /// Runs the command beside a suspended worker. Returns `None` if it fails to end within `limit`, or to read the
    /// state, since the worker's locks may be the cause.
    pub(crate) async fn try_observe(
        &self,
        limit: Duration,
    ) -> Result<Option<Observation>, Inconclusive> {
        let mut command = self.start()?;
        let status = command.process.exit_within(limit).await?;
        Ok(status.and_then(|status| self.observation(&command, status).ok()))
    }

    fn start(&self) -> Result<ShellCommand, Inconclusive> {
        Ok(ShellCommand::start(self.flag(), self.text())?)
    }

    pub(crate) fn text(&self) -> &str {
        let (Self::Check(text) | Self::Invariant(text) | Self::State(text)) = self;
        text
    }

    fn observation(
        &self,
        command: &ShellCommand,
        status: ExitStatus,
    ) -> Result<Observation, Inconclusive> {
        match self {
            Self::Check(_) | Self::Invariant(_) => Ok(Observation::Check {
                flag: self.flag(),
                status,
                output: command.process.last_output(),
            }),
            Self::State(_) => {
                command.require_success(status)?;
                Ok(Observation::State(command.process.stdout()?))
            }
        }
    }
}

impl Observation {
    /// Whether two states are the same, or two checks both passed or both failed.
    pub(crate) fn equals(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::State(state), Self::State(other)) => state == other,
            _ => self.failed_check().is_some() == other.failed_check().is_some(),
        }
    }

    /// The output, if this is a check that failed.
    pub(crate) fn failed_check(&self) -> Option<&str> {
        match self {
            Self::Check { status, output, .. } if !status.success() => Some(output),
            _ => None,
        }
    }

    pub(crate) fn is_passed_check(&self) -> bool {
        matches!(self, Self::Check { status, .. } if status.success())
    }

    /// Judges the final state of an overlap by that of a run in which the copies did not overlap.
    pub(crate) fn compare_with_plain_run(&self, expected: &Self) -> Option<DataResult> {
        Some(DataResult {
            summary: "the output of --state differs from that of the same stall without an overlap"
                .into(),
            ..self.judge(Some(expected))?
        })
    }

    /// Judges this final observation. A state needs the one from before the former owner was resumed.
    pub(crate) fn judge(&self, before_resumption: Option<&Self>) -> Option<DataResult> {
        match (self, before_resumption) {
            (
                Self::Check {
                    flag,
                    status,
                    output,
                },
                _,
            ) => Some(DataResult {
                held: status.success(),
                summary: format!("{flag} {}", describe_exit(*status)),
                output: output.clone(),
            }),
            (Self::State(after), Some(Self::State(before))) => Some(compare(before, after)),
            (Self::State(_), _) => None,
        }
    }
}

fn compare(before: &[u8], after: &[u8]) -> DataResult {
    let held = before == after;
    let summary = if held {
        "the output of --state is the same as before the first copy resumed"
    } else {
        "the output of --state has changed since the first copy resumed"
    };

    let before = String::from_utf8_lossy(before);
    let after = String::from_utf8_lossy(after);
    let mut lines = lines_only_in(&before, &after, '-');
    lines.extend(lines_only_in(&after, &before, '+'));
    if !held && lines.is_empty() {
        lines.push("(the same lines in another order)".into());
    }

    DataResult {
        held,
        summary: summary.into(),
        output: lines.join("\n"),
    }
}

/// The first lines of `text` that `other` has less often, each after `mark`.
fn lines_only_in(text: &str, other: &str, mark: char) -> Vec<String> {
    let mut unmatched = BTreeMap::<&str, i64>::new();
    for line in other.lines() {
        *unmatched.entry(line).or_default() += 1;
    }

    text.lines()
        .filter(|line| {
            let count = unmatched.entry(line).or_default();
            *count -= 1;
            *count < 0
        })
        .take(CHANGED_LINES)
        .map(|line| format!("{mark} {}", shorten(line, 200)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_state_shows_the_lines_that_differ() {
        for (before, after, held, output) in [
            ("a\nb\n", "a\nb\n", true, ""),
            ("a\nb\n", "a\nc\n", false, "- b\n+ c"),
            ("a\n", "a\na\n", false, "+ a"),
            (
                "a\nb\n",
                "b\na\n",
                false,
                "(the same lines in another order)",
            ),
        ] {
            let result = compare(before.as_bytes(), after.as_bytes());
            assert_eq!((result.held, result.output.as_str()), (held, output));
        }
    }
}
