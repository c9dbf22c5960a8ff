//! Evaluates the expression that names a lock, through variables, constants, format strings and functions
//! that build keys.

use std::{cell::Cell, collections::HashSet, ops::Range, sync::LazyLock};

use fencedlock_catalog::systems::{Argument, Language};
use fencedlock_core::util::text::normalized;

use super::{
    codebase::{ClassId, Codebase, Definition, FileId},
    function::Function,
    lexer::{IN_STRING, SourceText, is_word},
    lookup::Reference,
    names,
    syntax::{LazyRegex, MAX_DISTANCE, compile, is_match, lossy},
    template::{NameTemplate, Part, has_identifier},
};

/// The maximum number of expressions that are evaluated for one name. Definitions can be circular.
const MAX_STEPS: u32 = 48;

/// Derives one name.
pub(super) struct Evaluator<'a> {
    codebase: &'a Codebase<'a>,
    steps: Cell<u32>,
    /// The subclass for which the name is derived, and the classes above it. Their members hide the others.
    lineage: Vec<ClassId>,
    /// Whether the name has a member that a subclass can override.
    has_member: Cell<bool>,
}

impl<'a> Evaluator<'a> {
    pub(super) const fn new(codebase: &'a Codebase<'a>) -> Self {
        Self {
            codebase,
            steps: Cell::new(0),
            lineage: Vec::new(),
            has_member: Cell::new(false),
        }
    }

    /// The other names that the call at `at` has in the subclasses of its class. `derive` repeats the steps with
    /// which this evaluator has derived `name`.
    pub(super) fn overrides(
        &self,
        file: FileId,
        at: usize,
        name: &NameTemplate,
        derive: impl Fn(&Self) -> NameTemplate,
    ) -> Vec<NameTemplate> {
        let owner = if self.has_member.get() {
            self.codebase.text(file).scope(at).owner
        } else {
            None
        };
        let Some(owner) = owner else {
            return Vec::new();
        };

        let mut shapes = HashSet::from([name.shape()]);
        let subclasses = self.codebase.subclasses(file, owner).into_iter();
        let derived = subclasses.map(|lineage| {
            derive(&Self {
                lineage,
                ..Self::new(self.codebase)
            })
        });
        derived
            .filter(|other| other.is_resolved() && shapes.insert(other.shape()))
            .collect()
    }

    /// The value of an argument, unless that is a duration, a connection or code to run.
    pub(super) fn name(&self, file: FileId, range: Range<usize>) -> Option<NameTemplate> {
        static NEVER: LazyRegex = LazyLock::new(|| {
            compile(concat!(
                r"\b(?:time\.(?:Milli)?[SMHDs][a-z]+|Duration|TimeSpan|TimeUnit|timedelta)\b|\d\.(?:second|minute|hour|day)",
                r"|\A(?:async\b|function\b|func\(|lambda\b|[\w\s(),]*(?:=>|\s->))|\A(?:true|false|null|nil|None)\z",
            ))
        });

        let text = self.codebase.text(file);
        let (bare, value) = (
            &text.bare[range.clone()],
            self.expression(file, range.clone()),
        );
        if is_match(&NEVER, bare) {
            return None;
        }

        if bare.contains(&IN_STRING) && value.is_specific() {
            return Some(value);
        }

        let code = text.text(range.clone());
        let is_named = match &value.0[..] {
            [Part::Text(text)] => text.starts_with(|c: char| !c.is_ascii_digit()),
            [Part::Constant(_)] => {
                !names::has_any(&code, &["ttl", "timeout", "duration", "expiry"])
            }
            _ => value.has_words(),
        };

        // The last word of `hash(session)` says nothing about its result.
        let word = code
            .trim_end_matches("()")
            .split('(')
            .next()
            .unwrap_or_default();
        let is_setting = !is_named && (names::is_connection(word) || names::is_duration(word));
        (!is_setting && !text.is_context(&range)).then_some(value)
    }

    /// The argument that most likely names the lock, if the called function does not show which one does.
    pub(super) fn likely_name(&self, file: FileId, list: &Range<usize>) -> Option<NameTemplate> {
        let text = self.codebase.text(file);
        let keywords = ["key", "name"].map(|keyword| Argument::Named(keyword.into()));
        if let Some(named) = text.argument(list, &keywords) {
            return Some(self.expression(file, named));
        }

        let mut arguments = text.split(list.clone(), b',');
        let is_key = |code: &[u8]| {
            code.iter()
                .all(|byte| is_word(*byte) || b"$.".contains(byte))
                && names::ends_with_any(&lossy(code), &["key"])
        };
        arguments.sort_by_key(|argument| !is_key(&text.bare[argument.clone()]));

        arguments
            .into_iter()
            .find_map(|argument| match text.keyword(&argument) {
                Some((keyword, value))
                    if value.is_empty() || names::is_duration(&lossy(keyword)) =>
                {
                    None
                }
                Some((_, value)) => self.name(file, value),
                None => self.name(file, argument),
            })
    }

    pub(super) fn expression(&self, file: FileId, range: Range<usize>) -> NameTemplate {
        let text = self.codebase.text(file);
        if self.steps.replace(self.steps.get() + 1) >= MAX_STEPS {
            return NameTemplate::variable(&text.text(range));
        }

        let operands = text.split(
            range,
            if text.language == Language::Php {
                b'.'
            } else {
                b'+'
            },
        );

        NameTemplate(
            operands
                .into_iter()
                .flat_map(|operand| self.operand(file, operand).0)
                .collect(),
        )
    }

    fn operand(&self, file: FileId, range: Range<usize>) -> NameTemplate {
        static DECORATION: LazyRegex = LazyLock::new(|| {
            compile(concat!(
                r"(?s)\A(?:[&*]|await |\((?:string|long|int)\) ?)*(.+?)",
                r"(?:(?:\.|->)(?i:to_?string|to_s|to_owned|as_str|as_bytes|getBytes|into|clone|freeze|value|getValue|",
                r"getKey|string)(?:\(\))?| as \w+|!)*\z",
            ))
        });
        static LITERAL: LazyRegex = LazyLock::new(|| compile(r#"\A[a-zA-Z$@:#]{0,2}["'`]"#));
        static PATH: LazyRegex = LazyLock::new(|| compile(r"\A(?:[\w$@.:\\]|->)+\z"));

        let text = self.codebase.text(file);
        let inner = DECORATION
            .as_ref()
            .and_then(|pattern| pattern.captures(&text.bare[range.clone()])?.get(1));
        let range = inner.map_or_else(
            || range.clone(),
            |inner| range.start + inner.start()..range.start + inner.end(),
        );

        let (bare, code) = (&text.bare[range.clone()], text.text(range.clone()));
        match bare {
            // Redlock takes a list of keys.
            [b'[' | b'(', ..]
                if text.closing_bracket(range.start, MAX_DISTANCE) == Some(range.end - 1) =>
            {
                let first = text
                    .split(range.start + 1..range.end - 1, b',')
                    .into_iter()
                    .next();
                first.map_or_default(|first| self.expression(file, first))
            }
            _ if is_match(&LITERAL, bare) => self.literal(file, range),
            [b'0'..=b'9', ..] | [b'-', b'0'..=b'9', ..] => {
                NameTemplate::text(code.trim_end_matches(['L', 'n']))
            }
            [b':', b'a'..=b'z', ..] => NameTemplate::text(&code[1..]),
            _ if is_match(&PATH, bare) => self.reference(file, range.start, &code),
            _ => self
                .formatted_constant(file, &range)
                .or_else(|| self.call(file, range))
                .unwrap_or_else(|| NameTemplate::variable(&code)),
        }
    }

    /// A constant that holds a format string, with its arguments: `KEY % (a, b)` or `KEY.format(a, b)`.
    fn formatted_constant(&self, file: FileId, range: &Range<usize>) -> Option<NameTemplate> {
        static FORMATTED: LazyRegex = LazyLock::new(|| {
            compile(r"\A((?:\w+\.)*[A-Z][A-Z_0-9]+)(?:\.format(?:ted)?\(|\s*%\s*[(\[]?)")
        });
        let text = self.codebase.text(file);
        let found = FORMATTED.as_ref()?.captures(&text.bare[range.clone()])?;
        let format = self.reference(file, range.start, &lossy(found.get(1)?.as_bytes()));
        let from = range.start + found.get(0)?.end();
        let list = from..text
            .closing_bracket(from - 1, MAX_DISTANCE)
            .unwrap_or(range.end);
        Some(self.format(file, format, &text.split(list, b',')))
    }

    /// A string, with the arguments of a following `.format(…)` or `%`.
    fn literal(&self, file: FileId, range: Range<usize>) -> NameTemplate {
        static SPRING: LazyRegex = LazyLock::new(|| compile(r"(?:\A|\+)\s*#[a-z]"));
        static FORMAT: LazyRegex =
            LazyLock::new(|| compile(r#"\A["']+\s*(?:\.format(?:ted)?\(|%\s*[(\[]?)"#));
        static CONVERSIONS: LazyRegex = LazyLock::new(|| {
            compile(r#"\A["'`#]*(?:\s*\.(?:(?:getBytes|encode)\(.*\)|\w+(?:\(\))?))*\z"#)
        });

        let text = self.codebase.text(file);
        let Some(start) =
            memchr::memchr(IN_STRING, &text.bare[range.clone()]).map(|at| range.start + at)
        else {
            return NameTemplate::default();
        };
        let end = start
            + text.bare[start..range.end]
                .iter()
                .take_while(|byte| **byte == IN_STRING)
                .count();
        let contents = text.text(start..end);

        if text.language.family() == Language::Java && is_match(&SPRING, &contents) {
            return spring_expression(&contents);
        }

        let template = self.interpolate(file, start, &contents);
        let Some(found) = FORMAT
            .as_ref()
            .and_then(|format| format.find(&text.bare[end..range.end]))
        else {
            let is_whole = is_match(&CONVERSIONS, &text.bare[end..range.end]);
            return if is_whole {
                template
            } else {
                NameTemplate::opaque(&text.text(range))
            };
        };

        let from = end + found.end();
        let list = from..text
            .closing_bracket(from - 1, MAX_DISTANCE)
            .unwrap_or(range.end);
        self.format(file, template, &text.split(list, b','))
    }

    fn format(
        &self,
        file: FileId,
        mut template: NameTemplate,
        arguments: &[Range<usize>],
    ) -> NameTemplate {
        let text = self.codebase.text(file);
        let keywords: Vec<_> = arguments
            .iter()
            .filter_map(|argument| text.keyword(argument))
            .collect();

        if !keywords.is_empty() {
            template = template.substitute(|source| {
                let named = keywords
                    .iter()
                    .find(|(keyword, _)| *keyword == source.as_bytes());
                let value = named.map(|(_, value)| self.expression(file, value.clone()));
                value.or_else(|| Some(NameTemplate::at_run_time(source)))
            });
        }

        let arguments: Vec<_> = arguments
            .iter()
            .map(|argument| self.expression(file, argument.clone()))
            .collect();
        template.format(&arguments)
    }

    /// Resolves the expressions inside the contents of a string at `at`.
    pub(super) fn interpolate(&self, file: FileId, at: usize, contents: &str) -> NameTemplate {
        static EMBEDDED: LazyRegex =
            LazyLock::new(|| compile(r"[$#]?\{([A-Za-z_$@][^{}]*)\}|\$([A-Za-z_]\w*(?:->\w+)?)"));

        let (mut parts, mut end) = (Vec::new(), 0);
        for found in EMBEDDED
            .iter()
            .flat_map(|pattern| pattern.captures_iter(contents.as_bytes()))
        {
            let (Some(all), Some(inner)) = (found.get(0), found.get(1).or_else(|| found.get(2)))
            else {
                continue;
            };
            parts.push(Part::Text(lossy(&contents.as_bytes()[end..all.start()])));
            parts.extend(self.reference(file, at, &lossy(inner.as_bytes())).0);
            end = all.end();
        }

        parts.push(Part::Text(lossy(&contents.as_bytes()[end..])));
        NameTemplate(parts)
    }

    /// A conversion, a formatting call, or a call of a function that builds a key.
    fn call(&self, file: FileId, range: Range<usize>) -> Option<NameTemplate> {
        let text = self.codebase.text(file);
        let open = range.start + memchr::memchr(b'(', &text.bare[range.clone()])?;
        let list = open + 1
            ..text
                .closing_bracket(open, MAX_DISTANCE)
                .filter(|close| close + 1 == range.end)?;

        let callee =
            text.text(text.word_before(open - usize::from(text.bare[..open].ends_with(b"!"))));
        let arguments = text.split(list.clone(), b',');
        let first = || Some(self.expression(file, arguments.first()?.clone()));

        match normalized(&callee).as_str() {
            "format" | "sprintf" => Some(self.format(file, first()?, &arguments[1..])),
            "nameof" => Some(NameTemplate::text(text.text(list))),
            "str" | "string" | "int" | "int32" | "int64" | "valueof" | "from" | "itoa" => first(),
            _ => {
                let built = self
                    .returned(file, open, &callee)
                    .map(|(function, template)| {
                        template.substitute(|source| self.argument(file, &list, &function, source))
                    });
                // A hash of a name identifies the lock as well as the name does.
                built.filter(NameTemplate::is_specific).or_else(|| {
                    first().filter(|first| {
                        arguments.len() == 1
                            && first.is_specific()
                            && !callee.to_ascii_lowercase().contains("env")
                    })
                })
            }
        }
    }

    /// The value that a call passes for the parameters in `source`. A specific one is preferred.
    pub(super) fn argument(
        &self,
        file: FileId,
        list: &Range<usize>,
        function: &Function,
        source: &str,
    ) -> Option<NameTemplate> {
        let parameters = function
            .parameters
            .iter()
            .filter(|parameter| has_identifier(source, &parameter.name));
        let arguments = parameters
            .filter_map(|parameter| self.codebase.text(file).argument_for(list, parameter));
        arguments
            .filter_map(|argument| self.name(file, argument))
            .min_by_key(|value| !value.is_specific())
    }

    /// The only result of the function that builds a key, if the class at `at` has it or only one has this name.
    fn returned(&self, file: FileId, at: usize, name: &str) -> Option<(Function, NameTemplate)> {
        static RESULT: LazyRegex =
            LazyLock::new(|| compile(r"\breturn\s|\A\)[^\n{]*=>?\s*[^\s{>]"));

        if !names::words(name)
            .iter()
            .any(|word| ["key", "lock", "name"].contains(&word.as_str()))
        {
            return None;
        }

        let (own, all) = (
            self.codebase.definitions_in(file, name),
            self.codebase.definitions(file, name),
        );
        let found = if own.is_empty() { &*all } else { &*own };
        let Definition { file, function, .. } = if let [only] = found {
            only
        } else {
            let scope = self.codebase.text(file).scope(at);
            let next = own.partition_point(|other| other.function.at < scope.owner_line.start);
            own.get(next)
                .filter(|other| scope.owner.is_some() && other.owner == scope.owner)?
        };

        let text = self.codebase.text(*file);
        let body = text.bare[function.body.clone()].trim_ascii_end();
        if RESULT.as_ref()?.find_iter(body).nth(1).is_some() {
            return None;
        }

        // Ruby and Rust return their last line.
        let start = RESULT
            .as_ref()?
            .find(body)
            .map(|found| found.end() - 1)
            .or_else(|| memchr::memrchr(b'\n', body))?;
        Some((
            function.clone(),
            self.expression(*file, text.expression(function.body.start + start)),
        ))
    }

    /// A variable, field or constant that is used at `at`.
    fn reference(&self, file: FileId, at: usize, path: &str) -> NameTemplate {
        let unknown = NameTemplate::variable(path);
        let Some(reference) = Reference::parse(path) else {
            return unknown;
        };
        if path.contains(['(', '[', ' ']) || self.steps.replace(self.steps.get() + 1) >= MAX_STEPS {
            return unknown;
        }
        let name = reference.name;

        if name == "value" && reference.qualifier.is_some() {
            return self.reference(
                file,
                at,
                path.trim_end_matches("value")
                    .trim_end_matches(['.', '-', '>']),
            );
        }

        let text = self.codebase.text(file);
        let functions = text.functions_around(at);
        if reference.is_plain() {
            if let Some(value) = text.local_value(&functions, at, name) {
                let other = text
                    .other_local_value(&functions, at, name, &value)
                    .map(|other| text.text(other));
                return self.local_variable(file, name, value, other.as_deref());
            }

            if functions
                .iter()
                .flat_map(|function| &function.parameters)
                .any(|own| own.name == name)
            {
                return NameTemplate::at_run_time(path);
            }
        } else if text.starts_at_variable(&functions, at, path)
            && !reference.qualifier.is_some_and(names::is_key)
        {
            return NameTemplate::at_run_time(path);
        }

        // PHP's `self::` never reaches a subclass.
        if reference.is_member
            && !path.starts_with("self::")
            && let Some(value) = self.overridden(&reference)
        {
            return value;
        }

        let own = self.codebase.own_values(file, at, &reference);
        // In `this.name = "poll:" + name`, the last name is a parameter of the constructor.
        if own.iter().any(|value| value.contains(&at)) && !reference.is_constant() {
            return NameTemplate::at_run_time(path);
        }

        if !own.is_empty() {
            // Two files can read a constant with the same name from different settings.
            let is_setting = reference.qualifier.is_none()
                && !own
                    .iter()
                    .any(|value| text.text(value.clone()).contains("iota"));
            let mut values = own.into_iter().map(|value| self.expression(file, value));
            let fallback = if is_setting {
                NameTemplate::at_run_time(path)
            } else {
                unknown
            };
            return values.find(NameTemplate::is_specific).unwrap_or(fallback);
        }

        let is_method = text.language == Language::Ruby && reference.qualifier.is_none();
        let returned = is_method
            .then(|| self.returned(file, at, name))
            .flatten()
            .map(|(_, value)| value);
        returned
            .filter(NameTemplate::is_specific)
            .or_else(|| self.imported(file, at, &reference, path))
            .unwrap_or(unknown)
    }

    /// The local variable `name`, which is assigned `value`. `other` is the code of a second assignment or of an
    /// appended part, which makes the value unknown.
    fn local_variable(
        &self,
        file: FileId,
        name: &str,
        value: Range<usize>,
        other: Option<&str>,
    ) -> NameTemplate {
        let value = self.expression(file, value);
        if value.is_specific() && other.is_none() {
            return value;
        }

        let source = value.sources().chain(other).collect::<Vec<_>>().join(" ");
        let hides_text = other.is_some() || value.hides_text();
        NameTemplate(vec![Part::Variable {
            shown: name.to_owned(),
            source,
            hides_text,
        }])
    }

    /// The value that the nearest class of the lineage gives to a member.
    fn overridden(&self, member: &Reference<'_>) -> Option<NameTemplate> {
        self.has_member.set(true);
        self.lineage.iter().find_map(|&(file, at)| {
            let values = self
                .codebase
                .text(file)
                .class_values(at, member)
                .into_iter();
            values
                .map(|value| self.expression(file, value))
                .find(NameTemplate::is_specific)
        })
    }

    /// The value of a constant or field in other files. If they disagree, `path` does not identify a lock.
    fn imported(
        &self,
        file: FileId,
        at: usize,
        reference: &Reference<'_>,
        path: &str,
    ) -> Option<NameTemplate> {
        let values = self.codebase.other_values(file, at, reference).into_iter();
        let values = values.map(|(other, value)| self.expression(other, value));
        let mut values =
            values.filter(|value| value.is_specific() && value.sources().next().is_none());
        let first = values.next()?;

        if values.all(|other| other == first) {
            Some(first)
        } else {
            reference.is_constant().then(|| NameTemplate::opaque(path))
        }
    }

    /// The name in an SQL function whose own name ends at `at`, or else the value that is bound to it.
    /// With `takes_pair`, a second argument is part of the name.
    pub(super) fn sql(&self, file: FileId, at: usize, takes_pair: bool) -> NameTemplate {
        let text = self.codebase.text(file);
        let arguments = text.sql_arguments(at);
        let pair = arguments
            .as_deref()
            .filter(|_| takes_pair)
            .and_then(|list| self.sql_pair(file, at, list));

        pair.filter(NameTemplate::is_specific).unwrap_or_else(|| {
            let is_list = arguments.is_some();
            let written = arguments.unwrap_or_else(|| text.text(at..text.line_end(at)));
            self.sql_value(
                file,
                at,
                &written,
                is_list,
                &mut self.bound_values(file, at).into_iter(),
            )
        })
    }

    /// The name in a list of two arguments.
    fn sql_pair(&self, file: FileId, at: usize, list: &str) -> Option<NameTemplate> {
        static FIRST: LazyRegex =
            LazyLock::new(|| compile(r"\A(?:[^,'()]|'[^']*'|\((?:[^()']|'[^']*')*\))+,"));

        let second = FIRST.as_ref()?.find(list.as_bytes())?.end();
        let mut bound = self.bound_values(file, at).into_iter();
        let [first, second] = [list[..second - 1].trim(), list[second..].trim()].map(|written| {
            let value = self.sql_value(file, at, written, true, &mut bound);
            if value.0.is_empty() {
                NameTemplate::opaque(written)
            } else {
                value
            }
        });
        Some(NameTemplate::pair(first, second))
    }

    /// The value that is `written` in SQL, or else the next of the `bound` ones. Without `is_list`, the text is
    /// the rest of a line instead of the arguments of a function.
    fn sql_value(
        &self,
        file: FileId,
        at: usize,
        written: &str,
        is_list: bool,
        bound: &mut impl Iterator<Item = Range<usize>>,
    ) -> NameTemplate {
        static QUOTED: LazyRegex = LazyLock::new(|| {
            compile(r"\A[\w(\s]*'([^']+)'[\s)]*(?:::\w+)?(?:,|\z)|@Resource\s*=\s*N?'([^']+)'")
        });
        static PLACEHOLDER: LazyRegex =
            LazyLock::new(|| compile(r"(?:@|(?:\A|[^:]):|%\()([A-Za-z_]\w*)\s*(?:[^\s=\w]|\z)"));
        static PARAMETER: LazyRegex =
            LazyLock::new(|| compile(r#"\$\d|\?|%|[^:]:\w|\A:|@|\{\d*\}|["`]"#));

        let quoted = QUOTED.as_ref().and_then(|quoted| {
            quoted
                .captures(written.as_bytes())?
                .iter()
                .skip(1)
                .flatten()
                .next()
        });
        if let Some(quoted) = quoted {
            return self.interpolate(file, at, &lossy(quoted.as_bytes()));
        }

        if is_list && !is_match(&PARAMETER, written) {
            return self.interpolate(file, at, written);
        }

        let placeholder = PLACEHOLDER
            .as_ref()
            .and_then(|pattern| pattern.captures(written.as_bytes())?.get(1));
        let placeholder = placeholder.map(|name| lossy(name.as_bytes()));
        let by_name = placeholder
            .as_ref()
            .and_then(|name| self.bound_by_name(file, at, name));

        by_name
            .or_else(|| bound.find_map(|value| self.name(file, value)))
            .or_else(|| placeholder.as_deref().map(NameTemplate::at_run_time))
            .unwrap_or_default()
    }

    /// The key of the row that the SQL statement in `statement` claims, if it is fixed.
    pub(super) fn row_key(&self, file: FileId, statement: &Range<usize>) -> Option<NameTemplate> {
        static KEY: LazyRegex = LazyLock::new(|| {
            compile(
                r"(?is)\bvalues\s*\(\s*'([^']+)'|\bwhere\b.*?\b(?:\w*(?:name|key)|id|resource)\W{0,2}\s*=\s*'([^']+)'",
            )
        });

        let code = &self.codebase.text(file).code[statement.clone()];
        if let Some(key) = KEY
            .as_ref()?
            .captures(code)
            .and_then(|found| found.iter().skip(1).flatten().next())
        {
            return Some(self.interpolate(file, statement.start, &lossy(key.as_bytes())));
        }

        // Any other bound text may be the owner or a new state.
        let text = self.codebase.text(file);
        let is_key = |value: &Range<usize>| {
            let code = text.text(value.clone());
            !code.contains(['"', '\'']) && names::is_key(&code)
                || names::has_any(&code, &["lock", "lease"])
        };

        let values = self.bound_values(file, statement.start).into_iter();
        let values = values
            .filter(|value| !names::is_lock_owner(&text.text(value.clone())) && is_key(value));
        values
            .filter_map(|value| self.name(file, value))
            .find(NameTemplate::has_words)
    }

    /// The value that follows the quoted name of a placeholder, as in `AddWithValue("id", key)` or `['id' => key]`.
    fn bound_by_name(&self, file: FileId, at: usize, placeholder: &str) -> Option<NameTemplate> {
        static BINDING: LazyRegex = LazyLock::new(|| compile(r#"["'][@:]?(\w+)["']\s*(?:,|=>|:)"#));
        let text = self.codebase.text(file);
        let mut bindings = BINDING
            .as_ref()?
            .captures_iter(&text.code[at..text.code.len().min(at + 600)]);
        let found = bindings.find(|found| &found[1] == placeholder.as_bytes())?;
        self.name(file, text.expression(at + found.get(0)?.end()))
    }

    /// The arguments that follow the string around `at`. Those in a list or an object count singly.
    fn bound_values(&self, file: FileId, at: usize) -> Vec<Range<usize>> {
        const MAX_VALUES: usize = 8;

        let text = self.codebase.text(file);
        let after = at
            + text.bare[at..]
                .iter()
                .take(MAX_DISTANCE)
                .take_while(|byte| **byte == IN_STRING)
                .count();
        let delimiter = text.bare[after..]
            .iter()
            .take(4)
            .take_while(|byte| b"\"'`#".contains(byte))
            .count();

        let following = |end: usize| match text.bare[end..].trim_ascii_start() {
            [b',', rest @ ..] => Some(text.expression(text.bare.len() - rest.len())),
            _ => None,
        };
        let first = match text.bare[after + delimiter..].trim_ascii_start() {
            // After a call, a keyword is the next field of a structure.
            [b')', b',', rest @ ..]
                if text
                    .keyword(&text.expression(text.bare.len() - rest.len()))
                    .is_some() =>
            {
                return Vec::new();
            }
            [b',' | b'+' | b'%', rest @ ..] | [b')', b',', rest @ ..] => {
                text.expression(text.bare.len() - rest.len())
            }
            _ => return Vec::new(),
        };

        let arguments =
            std::iter::successors(Some(first), |previous| following(previous.end)).take(MAX_VALUES);

        let value = |item: Range<usize>| text.keyword(&item).map_or(item, |(_, value)| value);
        arguments
            .flat_map(|argument| collection_items(text, argument))
            .map(value)
            .filter(|value| !value.is_empty())
            .collect()
    }
}

/// The items of an argument that is a list, tuple or map. Any other argument is its own only item.
fn collection_items(text: &SourceText<'_>, argument: Range<usize>) -> Vec<Range<usize>> {
    let bare = &text.bare[argument.clone()];
    let open = if bare.starts_with(b"[") || bare.starts_with(b"(") {
        Some(0)
    } else {
        memchr::memchr(b'{', bare)
    };

    match open.filter(|open| {
        text.closing_bracket(argument.start + open, MAX_DISTANCE) == Some(argument.end - 1)
    }) {
        Some(open) => text.split(argument.start + open + 1..argument.end - 1, b','),
        None => vec![argument],
    }
}

/// A key in Spring's expression language, such as `'order:' + #order.id`.
fn spring_expression(expression: &str) -> NameTemplate {
    let part = |operand: &str| match operand.trim().strip_prefix('\'') {
        Some(text) => NameTemplate::text(text.trim_end_matches('\'')).0,
        None => NameTemplate::at_run_time(operand.trim().trim_start_matches('#')).0,
    };
    NameTemplate(expression.split('+').flat_map(part).collect())
}
