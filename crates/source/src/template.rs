//! A lock's name as fixed text and the parts that are only known at run time: `order:{id}`.

use std::fmt::Write;

use fencedlock_core::util::text::shorten;

use super::{label::on_one_line, lexer::is_word, names};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Part {
    Text(String),
    /// A constant whose value is not known, such as the member of an enumeration.
    Constant(String),
    Variable {
        /// The name in reports.
        shown: String,
        /// The code that computes it, in which the parameters of the enclosing function can occur.
        source: String,
        /// Whether it may contain fixed text that was not evaluated, and that tells two locks apart.
        hides_text: bool,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct NameTemplate(pub(super) Vec<Part>);

/// Whether an expression is written like a constant or the member of an enumeration.
fn is_constant(expression: &str) -> bool {
    let mut segments = expression
        .rsplit(['.', ':'])
        .filter(|segment| !segment.is_empty());
    let is_capitalized = |word: &str| word.starts_with(|c: char| c.is_ascii_uppercase());
    let last = segments.next().unwrap_or_default();
    expression
        .bytes()
        .all(|byte| is_word(byte) || b".:\\".contains(&byte))
        && is_capitalized(last)
        && (last.len() > 2 && !last.contains(char::is_lowercase)
            || segments.next().is_some_and(is_capitalized))
}

pub(super) fn has_identifier(code: &str, name: &str) -> bool {
    code.split(|c: char| !u8::try_from(c).is_ok_and(is_word))
        .any(|word| word == name)
}

impl NameTemplate {
    pub(crate) fn text(text: impl Into<String>) -> Self {
        Self(vec![Part::Text(text.into())])
    }

    /// An expression whose value is not known.
    pub(crate) fn variable(expression: &str) -> Self {
        if is_constant(expression) {
            Self(vec![Part::Constant(expression.to_owned())])
        } else {
            Self::at_run_time(expression)
        }
    }

    /// An expression whose value is only known at run time, even if it is written like a constant.
    pub(super) fn at_run_time(expression: &str) -> Self {
        /// The ways to get the name of a class or a function.
        const REFLECTION: &[&str] = &["class", "__CLASS__", "__name__", "getClass", "GetType"];
        Self::unevaluated(
            expression,
            REFLECTION
                .iter()
                .any(|word| has_identifier(expression, word)),
        )
    }

    /// An expression with fixed text that cannot be evaluated.
    pub(super) fn opaque(expression: &str) -> Self {
        Self::unevaluated(expression, true)
    }

    fn unevaluated(expression: &str, hides_text: bool) -> Self {
        let shown = shorten(&expression.replace('$', ""), 40);
        Self(vec![Part::Variable {
            shown,
            source: expression.to_owned(),
            hides_text,
        }])
    }

    /// The name of an advisory lock with two keys.
    pub(super) fn pair(first: Self, second: Self) -> Self {
        Self([first.0, vec![Part::Text(", ".to_owned())], second.0].concat())
    }

    pub(super) fn hides_text(&self) -> bool {
        self.0.iter().any(|part| {
            matches!(
                part,
                Part::Variable {
                    hides_text: true,
                    ..
                }
            )
        })
    }

    /// The code of each variable part.
    pub(super) fn sources(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(|part| match part {
            Part::Variable { source, .. } => Some(source.as_str()),
            Part::Text(_) | Part::Constant(_) => None,
        })
    }

    /// The code of each constant whose value is not known.
    pub(super) fn constants(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter_map(|part| match part {
            Part::Constant(path) => Some(path.as_str()),
            Part::Variable { source, .. } if is_constant(source) => Some(source.as_str()),
            Part::Variable { .. } | Part::Text(_) => None,
        })
    }

    pub(super) fn depends_on(&self, parameter: &str) -> bool {
        self.sources()
            .any(|source| has_identifier(source, parameter))
    }

    /// Whether it has fixed text or a constant, which tells it from the names of other locks.
    pub(super) fn is_specific(&self) -> bool {
        self.0.iter().any(|part| match part {
            Part::Text(text) => text.contains(char::is_alphanumeric),
            Part::Constant(_) => true,
            Part::Variable { .. } => false,
        })
    }

    /// Whether it has text with a letter, unlike a number.
    pub(super) fn has_words(&self) -> bool {
        self.0
            .iter()
            .any(|part| matches!(part, Part::Text(text) if text.contains(char::is_alphabetic)))
    }

    /// Whether it identifies a lock. Any lock can be named `lock:{key}`, and any class can have a `KEY`.
    pub(super) fn is_resolved(&self) -> bool {
        let is_text = self.0.iter().all(|part| matches!(part, Part::Text(_)));
        self.is_specific()
            && !self.hides_text()
            && (is_text || self.0.iter().any(distinguishes_lock))
    }

    /// Replaces each variable part for which `value` has a result. A value that is not specific only replaces the
    /// part's source, so that `order:{id}` stays one name, whatever the callers call their variables.
    pub(super) fn substitute(&self, mut value: impl FnMut(&str) -> Option<Self>) -> Self {
        let is_specific = self.is_specific();
        let replace = |part: &Part| match part {
            Part::Variable {
                shown,
                source,
                hides_text,
            } => match value(source) {
                Some(value) if value.is_specific() || !is_specific => value.0,
                value => {
                    let value = value.unwrap_or_default();
                    let source = value.sources().collect::<Vec<_>>().join(" ");
                    let hides_text = *hides_text || value.hides_text();
                    vec![Part::Variable {
                        shown: shown.clone(),
                        source,
                        hides_text,
                    }]
                }
            },
            _ => vec![part.clone()],
        };

        Self(self.0.iter().flat_map(replace).take(64).collect())
    }

    /// Fills the placeholders of a format string: `%s`, `{}` and `{0}`.
    pub(crate) fn format(self, arguments: &[Self]) -> Self {
        let (mut parts, mut next) = (Vec::new(), 0);
        for part in self.0 {
            let Part::Text(text) = part else {
                parts.push(part);
                continue;
            };

            let mut rest = text.as_str();
            while let Some(start) = rest.find(['%', '{'])
                && let Some(length) = rest[start + 1..].find(|c: char| !c.is_ascii_digit())
                && let Some(end) = rest[start + 1 + length..]
                    .chars()
                    .next()
                    .filter(char::is_ascii)
            {
                let is_placeholder = if rest[start..].starts_with('%') {
                    end.is_alphabetic()
                } else {
                    end == '}'
                };
                let index = rest[start + 1..][..length]
                    .parse()
                    .ok()
                    .filter(|_| end == '}')
                    .unwrap_or(next);
                if let Some(argument) = arguments.get(index).filter(|_| is_placeholder) {
                    parts.push(Part::Text(rest[..start].to_owned()));
                    parts.extend(argument.0.iter().cloned());
                    (rest, next) = (&rest[start + length + 2..], next + 1);
                } else {
                    parts.push(Part::Text(rest[..=start].to_owned()));
                    rest = &rest[start + 1..];
                }
            }
            parts.push(Part::Text(rest.to_owned()));
        }

        Self(parts)
    }

    /// The name in reports, or `None` if nothing is known.
    pub(super) fn show(&self) -> Option<String> {
        Some(on_one_line(&self.render(true))).filter(|name| !name.is_empty())
    }

    /// The name without the names of its variables. Calls with the same shape take the same lock.
    pub(super) fn shape(&self) -> String {
        self.render(false)
    }

    /// The shape with the code of each variable, which tells the keys in one function apart.
    pub(super) fn expression(&self) -> String {
        format!(
            "{} {}",
            self.shape(),
            self.sources().collect::<Vec<_>>().join(" ")
        )
    }

    fn render(&self, with_variables: bool) -> String {
        let mut name = String::new();
        for part in &self.0 {
            // Writing to a String cannot fail.
            let _ = match part {
                Part::Text(text) => write!(name, "{text}"),
                Part::Constant(shown) => write!(name, "{{{shown}}}"),
                Part::Variable { shown, .. } if with_variables => write!(name, "{{{shown}}}"),
                Part::Variable { .. } => write!(name, "{{}}"),
            };
        }
        name
    }
}

/// Whether a part can tell one lock from another: text with a word that is not about locks, or a qualified constant
/// that does not belong to the current object.
fn distinguishes_lock(part: &Part) -> bool {
    match part {
        Part::Text(text) => {
            !text.is_ascii()
                || names::words(text)
                    .iter()
                    .any(|word| !names::mentions_lock(word))
        }
        Part::Constant(path) => path
            .split_once(['.', ':'])
            .is_some_and(|(root, _)| !names::is_self(root)),
        Part::Variable { .. } => false,
    }
}
