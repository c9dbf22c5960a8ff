//! Finds the parameters and the body of a function, and the argument that a call passes for a parameter.

use std::{ops::Range, sync::LazyLock};

use fencedlock_catalog::systems::{Argument, Language};

use super::{
    lexer::{IN_STRING, SourceText, is_word},
    syntax::{LazyRegex, MAX_DISTANCE, compile, is_match},
};

#[derive(Clone, Debug)]
pub(super) struct Parameter {
    pub(super) name: String,
    /// The index of its argument. `None` for a field of a destructured object.
    position: Option<usize>,
    pub(super) is_optional: bool,
    /// Whether its declared type is a function.
    pub(super) is_function: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Function {
    pub(super) name: String,
    /// The offset of its name.
    pub(super) at: usize,
    pub(super) parameters: Vec<Parameter>,
    /// Everything after the parameters.
    pub(super) body: Range<usize>,
}

impl SourceText<'_> {
    /// Reads the definition of the function with the name at this range.
    pub(super) fn function(&self, name: &Range<usize>) -> Function {
        let line_end = self.line_end(name.end);
        let open = memchr::memchr(b'(', &self.bare[name.end..line_end]).map(|open| name.end + open);
        let list = open.and_then(|open| Some(open + 1..self.closing_bracket(open, MAX_DISTANCE)?));
        // Ruby needs no brackets.
        let list = list.unwrap_or(
            name.end..if self.language == Language::Ruby {
                line_end
            } else {
                name.end
            },
        );

        let body = list.end..self.block_end(self.line_start(name.start), list.end);
        Function {
            name: self.text(name.clone()),
            at: name.start,
            parameters: self.parameters(list),
            body,
        }
    }

    /// The functions around a position, the innermost first.
    pub(super) fn functions_around(&self, at: usize) -> Vec<Function> {
        self.scope(at)
            .definitions
            .iter()
            .map(|name| self.function(name))
            .collect()
    }

    /// The function around `at`, or from an annotation there to the end of its function.
    pub(super) fn function_range(&self, at: usize) -> Option<Range<usize>> {
        let annotated = self.annotated_function(at);
        let name = annotated.or_else(|| self.scope(at).definitions.into_iter().next())?;
        Some(self.line_start(at.min(name.start))..self.function(&name).body.end)
    }

    /// The class around `at`. Go has none, and only names a type in each method.
    pub(super) fn class_range(&self, at: usize) -> Option<Range<usize>> {
        let scope = self.scope(at);
        let line = scope.owner_line;
        (scope.owner.is_some() && self.language != Language::Go)
            .then(|| line.start..self.block_end(line.start, line.end))
    }

    /// The constructor that is generated from the fields of the class around `at`, as for a dataclass or by Lombok.
    pub(super) fn generated_constructor(&self, at: usize) -> Option<Function> {
        static PYTHON: LazyRegex = LazyLock::new(|| compile(r"^ +\w+: .*"));
        static JAVA: LazyRegex =
            LazyLock::new(|| compile(r"^\s+(?:private |protected )?final [^=(\n]+;"));

        let field = match self.language {
            Language::Python => PYTHON.as_ref()?,
            Language::Java => JAVA.as_ref()?,
            _ => return None,
        };

        let class = self.class_range(at)?;
        let fields = field
            .find_iter(&self.bare[class.clone()])
            .map(|found| class.start + found.start()..class.start + found.end())
            .filter(|field| {
                let parent = self.enclosing_lines(field.end).nth(1);
                parent.is_some_and(|line| line.start == class.start)
            });
        let parameters = fields
            .enumerate()
            .filter_map(|(index, field)| self.parameter(&self.text(field), Some(index)));

        Some(Function {
            at: class.start,
            parameters: parameters.collect(),
            body: class.start..class.start,
            ..Function::default()
        })
    }

    /// The end of the lines after    /// The end of the lines after `from` that are indented more than the line at `start`.
    fn block_end(&self, start: usize, from: usize) -> usize {
        let indentation = |line: &[u8]| {
            line.iter()
                .position(|byte| !byte.is_ascii_whitespace())
                .map(|at| (at, line[at]))
        };

        let own = indentation(&self.bare[start..from]).map_or(0, |(width, _)| width);
        let mut end = self.line_end(from);
        while end < self.raw.len() && end - from < MAX_DISTANCE {
            let next = self.line_end(end + 1);
            let is_outside =
                indentation(&self.bare[end + 1..next]).is_some_and(|(width, first)| {
                    width <= own && ![IN_STRING, b'{', b')'].contains(&first)
                });
            if is_outside && self.bare[end] != IN_STRING {
                break;
            }
            end = next;
        }

        end
    }

    fn parameters(&self, list: Range<usize>) -> Vec<Parameter> {
        let mut parameters = Vec::new();
        let mut position = 0;
        let mut unclosed_type = 0;

        for part in self.split(list, b',') {
            let text = self.text(part.clone());
            // A comma inside `Map<K, V>` separates no parameters.
            let is_continuation = unclosed_type > 0;
            unclosed_type = (unclosed_type + text.matches('<').count())
                .saturating_sub(text.matches('>').count());

            let names_follow_types = matches!(self.language, Language::Java | Language::CSharp);
            if if names_follow_types {
                unclosed_type > 0
            } else {
                is_continuation
            } {
                continue;
            }

            if let Some(close) = self.closing_bracket(part.start, MAX_DISTANCE) {
                let fields = self.split(part.start + 1..close, b',').into_iter();
                parameters
                    .extend(fields.filter_map(|field| self.parameter(&self.text(field), None)));
            } else if let Some(parameter) = self.parameter(&text, Some(position)) {
                if ["self", "cls"].contains(&&*parameter.name) || text.starts_with("this ") {
                    continue;
                }
                parameters.push(parameter);
            }
            position += 1;
        }

        parameters
    }

    fn parameter(&self, text: &str, position: Option<usize>) -> Option<Parameter> {
        static FUNCTION: LazyRegex = LazyLock::new(|| {
            compile(
                r"\b(?:Runnable|Callable|callable|Supplier|Function|Consumer|Func|Action|Closure|Fn\w*|\w*Callback|\w+(?:Supplier|Runnable|Callable))\b|\wLoader<|\bfunc\(|=>|->|\A&\w+\z",
            )
        });
        static OPTIONAL: LazyRegex =
            LazyLock::new(|| compile(r"=[^>]|\?:|\A[*&]|\.\.\.|\Aparams |\A\w+: \S+\z"));

        let end = if matches!(self.language, Language::Java) {
            None
        } else {
            text.find(['=', ':'])
        };
        let mut words = text[..end.unwrap_or(text.len())]
            .split(|c: char| !u8::try_from(c).is_ok_and(is_word))
            .filter(|word| !word.is_empty());
        let name = if self.language == Language::Go {
            words.next()
        } else {
            words.next_back()
        }?;

        // `name: value` is a default only in Ruby.
        let has_type =
            self.language != Language::Ruby && text.contains(": ") && !text.contains(['=', '?']);

        Some(Parameter {
            name: name.to_owned(),
            position,
            is_optional: position.is_none() || !has_type && is_match(&OPTIONAL, text),
            is_function: is_match(&FUNCTION, text),
        })
    }

    /// The argument that a call passes for a parameter.
    pub(super) fn argument_for(
        &self,
        list: &Range<usize>,
        parameter: &Parameter,
    ) -> Option<Range<usize>> {
        let by_position = || {
            let argument = self
                .split(list.clone(), b',')
                .into_iter()
                .nth(parameter.position?)?;
            self.keyword(&argument).is_none().then_some(argument)
        };
        let nesting = u8::from(parameter.position.is_none());
        self.named_argument(list.clone(), &parameter.name, nesting)
            .or_else(by_position)
    }

    /// The first of `choices` that a call has. A keyword may be the field of an object among the arguments.
    pub(super) fn argument(
        &self,
        list: &Range<usize>,
        choices: &[Argument],
    ) -> Option<Range<usize>> {
        let find = |choice: &Argument, nesting| match choice {
            Argument::Named(name) => self.named_argument(list.clone(), name, nesting),
            Argument::Position(position) => {
                let mut arguments = self.split(list.clone(), b',');
                arguments.retain(|argument| !self.is_context(argument));
                let argument = arguments.into_iter().nth(position.checked_sub(1)?)?;
                (self.keyword(&argument).is_none() && self.bare[argument.start] != b'{')
                    .then_some(argument)
            }
        };

        [0, 1]
            .into_iter()
            .find_map(|nesting| choices.iter().find_map(|choice| find(choice, nesting)))
    }

    fn named_argument(
        &self,
        list: Range<usize>,
        wanted: &str,
        nesting: u8,
    ) -> Option<Range<usize>> {
        self.split(list, b',').into_iter().find_map(|argument| {
            if let Some((_, value)) = self
                .keyword(&argument)
                .filter(|(name, _)| *name == wanted.as_bytes())
            {
                // Ruby's `name:` stands for `name: name`.
                return Some(if value.is_empty() {
                    argument.start..argument.start + wanted.len()
                } else {
                    value
                });
            }

            let text = &self.bare[argument.clone()];
            let open =
                memchr::memchr(b'{', text).filter(|_| nesting > 0 && text.ends_with(b"}"))?;
            let fields = argument.start + open + 1..argument.end - 1;

            let is_shorthand =
                |field: &Range<usize>| self.bare[field.clone()] == *wanted.as_bytes();
            let shorthand = self
                .split(fields.clone(), b',')
                .into_iter()
                .find(is_shorthand);
            shorthand.or_else(|| self.named_argument(fields, wanted, nesting - 1))
        })
    }
}
