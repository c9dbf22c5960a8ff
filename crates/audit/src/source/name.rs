//! Evaluates the expression that names a lock, through variables, constants, format strings and functions
//! that build keys.

use std::{cell::Cell, ops::Range, sync::LazyLock};

use fencedlock_catalog::systems::Language;
use fencedlock_core::util::text::normalized;
use memchr::memmem;

use super::{
    codebase::{Codebase, Definition, FileId},
    declarations::MAX_FILES,
    function::Function,
    label::MAX_OCCURRENCES,
    lexer::{IN_STRING, is_word},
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
}

impl<'a> Evaluator<'a> {
    pub(super) const fn new(codebase: &'a Codebase<'a>) -> Self {
        Self { codebase, steps: Cell::new(0) }
    }

    pub(super) fn expression(&self, file: FileId, range: Range<usize>) -> NameTemplate {
        let text = self.codebase.text(file);
        if self.steps.replace(self.steps.get() + 1) >= MAX_STEPS {
            return NameTemplate::variable(&text.text(range));
        }
        let operands = text.split(range, if text.language == Language::Php { b'.' } else { b'+' });
        NameTemplate(operands.into_iter().flat_map(|operand| self.operand(file, operand).0).collect())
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
        let inner =
            DECORATION.as_ref().and_then(|pattern| pattern.captures(&text.bare[range.clone()])?.get(1));
        let range = inner
            .map_or_else(|| range.clone(), |inner| range.start + inner.start()..range.start + inner.end());
        let (bare, code) = (&text.bare[range.clone()], text.text(range.clone()));
        match bare {
            // Redlock takes a list of keys.
            [b'[' | b'(', ..] if text.closing_bracket(range.start, MAX_DISTANCE) == Some(range.end - 1) => {
                let first = text.split(range.start + 1..range.end - 1, b',').into_iter().next();
                first.map(|first| self.expression(file, first)).unwrap_or_default()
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
        static FORMATTED: LazyRegex =
            LazyLock::new(|| compile(r"\A((?:\w+\.)*[A-Z][A-Z_0-9]+)(?:\.format(?:ted)?\(|\s*%\s*[(\[]?)"));
        let text = self.codebase.text(file);
        let found = FORMATTED.as_ref()?.captures(&text.bare[range.clone()])?;
        let format = self.reference(file, range.start, &lossy(found.get(1)?.as_bytes()));
        let from = range.start + found.get(0)?.end();
        let list = from..text.closing_bracket(from - 1, MAX_DISTANCE).unwrap_or(range.end);
        Some(self.format(file, format, &text.split(list, b',')))
    }

    /// A string, with the arguments of a following `.format(…)` or `%`.
    fn literal(&self, file: FileId, range: Range<usize>) -> NameTemplate {
        static FORMAT: LazyRegex =
            LazyLock::new(|| compile(r#"\A["']+\s*(?:\.format(?:ted)?\(|%\s*[(\[]?)"#));
        let text = self.codebase.text(file);
        let Some(start) = memchr::memchr(IN_STRING, &text.bare[range.clone()]).map(|at| range.start + at)
        else {
            return NameTemplate::default();
        };
        let end = start + text.bare[start..range.end].iter().take_while(|byte| **byte == IN_STRING).count();
        let template = self.interpolate(file, start, &text.text(start..end));
        let Some(found) = FORMAT.as_ref().and_then(|format| format.find(&text.bare[end..range.end])) else {
            return template;
        };
        let from = end + found.end();
        let list = from..text.closing_bracket(from - 1, MAX_DISTANCE).unwrap_or(range.end);
        self.format(file, template, &text.split(list, b','))
    }

    fn format(&self, file: FileId, template: NameTemplate, arguments: &[Range<usize>]) -> NameTemplate {
        let arguments: Vec<_> =
            arguments.iter().map(|argument| self.expression(file, argument.clone())).collect();
        template.format(&arguments)
    }

    /// Resolves the expressions inside the contents of a string at `at`.
    pub(super) fn interpolate(&self, file: FileId, at: usize, contents: &str) -> NameTemplate {
        static EMBEDDED: LazyRegex =
            LazyLock::new(|| compile(r"[$#]?\{([A-Za-z_$@][^{}]*)\}|\$([A-Za-z_]\w*(?:->\w+)?)"));
        let (mut parts, mut end) = (Vec::new(), 0);
        for found in EMBEDDED.iter().flat_map(|pattern| pattern.captures_iter(contents.as_bytes())) {
            let (Some(all), Some(inner)) = (found.get(0), found.get(1).or_else(|| found.get(2))) else {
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
        let list =
            open + 1..text.closing_bracket(open, MAX_DISTANCE).filter(|close| close + 1 == range.end)?;
        let callee = text.text(text.word_before(open - usize::from(text.bare[..open].ends_with(b"!"))));
        let arguments = text.split(list.clone(), b',');
        let first = || Some(self.expression(file, arguments.first()?.clone()));
        match normalized(&callee).as_str() {
            "format" | "sprintf" => Some(self.format(file, first()?, &arguments[1..])),
            "nameof" => Some(NameTemplate::text(text.text(list))),
            "str" | "string" | "int" | "int32" | "int64" | "valueof" | "from" | "itoa" => first(),
            _ => {
                let built = self.returned(file, &callee).map(|(function, template)| {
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
        let parameters =
            function.parameters.iter().filter(|parameter| has_identifier(source, &parameter.name));
        let arguments =
            parameters.filter_map(|parameter| self.codebase.text(file).argument_for(list, parameter));
        arguments.map(|argument| self.expression(file, argument)).min_by_key(|value| !value.is_specific())
    }

    /// The result of the function that builds a key, if only one has this name.
    fn returned(&self, file: FileId, name: &str) -> Option<(Function, NameTemplate)> {
        static RESULT: LazyRegex = LazyLock::new(|| compile(r"\breturn\s|\A\)[^\n{]*=>?\s*[^\s{>]"));
        if !names::words(name).iter().any(|word| ["key", "lock", "name"].contains(&word.as_str())) {
            return None;
        }
        let (own, all) = (self.codebase.definitions_in(file, name), self.codebase.definitions(file, name));
        let found = if own.is_empty() { &*all } else { &*own };
        let [Definition { file, function, .. }] = found else { return None };
        let text = self.codebase.text(*file);
        let body = text.bare[function.body.clone()].trim_ascii_end();
        // Ruby and Rust return their last line.
        let start = RESULT
            .as_ref()?
            .find(body)
            .map(|found| found.end() - 1)
            .or_else(|| memchr::memrchr(b'\n', body))?;
        Some((function.clone(), self.expression(*file, text.expression(function.body.start + start))))
    }

    /// A variable, field or constant that is used at `at`.
    fn reference(&self, file: FileId, at: usize, path: &str) -> NameTemplate {
        let unknown = NameTemplate::variable(path);
        let mut segments =
            path.rsplit(|c: char| !u8::try_from(c).is_ok_and(is_word)).filter(|word| !word.is_empty());
        let (Some(name), qualifier) = (segments.next(), segments.next()) else { return unknown };
        if path.contains(['(', '[', ' ']) || self.steps.replace(self.steps.get() + 1) >= MAX_STEPS {
            return unknown;
        }
        if name == "value" && qualifier.is_some() {
            return self.reference(
                file,
                at,
                path.trim_end_matches("value").trim_end_matches(['.', '-', '>']),
            );
        }
        let text = self.codebase.text(file);
        let functions = text.functions_around(at);
        if qualifier.is_none() && !path.starts_with('@') {
            let start = functions.last().map_or(at, |function| function.body.start.min(at));
            let earlier = memmem::rfind_iter(&text.bare[start..at], name).map(|found| start + found);
            let mut whole = earlier
                .filter(|found| text.word_before(*found).is_empty() && text.receiver(*found).is_none());
            if let Some(value) = whole
                .find_map(|found| text.assigned_value(found + name.len()).filter(|value| value.end <= at))
            {
                let value = self.expression(file, value);
                let source = value.sources().collect::<Vec<_>>().join(" ");
                let renamed = || NameTemplate(vec![Part::Variable { shown: name.to_owned(), source }]);
                return if value.is_specific() { value } else { renamed() };
            }
            if functions
                .iter()
                .flat_map(|function| &function.parameters)
                .any(|parameter| parameter.name == name)
            {
                return unknown;
            }
        }
        self.shared_value(file, name, qualifier).unwrap_or(unknown)
    }

    /// The value of a constant or field: in its own file, or else in the files that its qualifier names.
    fn shared_value(&self, file: FileId, name: &str, qualifier: Option<&str>) -> Option<NameTemplate> {
        let codebase = self.codebase;
        let qualifier = qualifier.filter(|word| !["self", "this", "cls", "static", "class"].contains(word));
        let is_capitalized = |word: &str| word.starts_with(|c: char| c.is_ascii_uppercase());
        let is_named = |other: FileId| {
            qualifier.is_none_or(|qualifier| {
                normalized(codebase.module(other)) == normalized(qualifier)
                    || codebase.text(other).occurrences(qualifier.as_bytes()).next().is_some()
            })
        };
        let is_constant = is_capitalized(name) || qualifier.is_some_and(is_capitalized);
        if qualifier.is_some() && !is_constant && !qualifier.is_some_and(names::is_key) {
            return None;
        }
        let own = self.value_in(file, name, qualifier).or_else(|| {
            let is_method = codebase.text(file).language == Language::Ruby && qualifier.is_none();
            is_method
                .then(|| self.returned(file, name))?
                .map(|(_, value)| value)
                .filter(NameTemplate::is_specific)
        });
        if own.is_some()
            || !is_constant
                && (names::words(name).len() < 2 || codebase.text(file).language == Language::Ruby)
        {
            return own;
        }
        let others = codebase.files_with(file, name);
        let others = others.iter().copied().filter(|other| *other != file).take(MAX_FILES);
        let mut values: Vec<_> = others
            .filter_map(|other| Some((other, self.value_in(other, name, qualifier)?)))
            .filter(|(_, value)| value.sources().next().is_none())
            .collect();
        let is_imported = |other: FileId| codebase.mentions(file, codebase.module(other));
        // `settings.NAME` and similar objects are not named after a file.
        if qualifier.is_some_and(|word| !["settings", "config"].contains(&word)) {
            values.retain(|(other, _)| is_named(*other));
        }
        if values.iter().any(|(other, _)| is_imported(*other)) {
            values.retain(|(other, _)| is_imported(*other));
        }
        let (_, value) = values.pop()?;
        values.iter().all(|(_, other)| *other == value).then_some(value)
    }

    /// The specific value that a file gives to a constant, a field, an entry of an object or a Java enum.
    fn value_in(&self, file: FileId, name: &str, qualifier: Option<&str>) -> Option<NameTemplate> {
        let text = self.codebase.text(file);
        let value = |at: usize| {
            let end = at + name.len();
            let is_entry = match text.bare[end..] {
                [b':', b' ', b'"' | b'\'' | b'`', ..] => qualifier.is_some(),
                [b'(', b'"', ..] => !name.contains(char::is_lowercase),
                _ => false,
            };
            let value = text.assigned_value(end).or_else(|| is_entry.then(|| text.expression(end + 1)))?;
            // Two classes of one file can have a constant with this name.
            let is_other =
                qualifier.is_some_and(|qualifier| text.scope(at).owner.as_deref() != Some(qualifier));
            text.is_shared(at).then_some((is_other, value))
        };
        let mut values: Vec<_> =
            text.occurrences(name.as_bytes()).take(MAX_OCCURRENCES).filter_map(value).collect();
        values.sort_by_key(|(is_other, _)| *is_other);
        values.into_iter().map(|(_, value)| self.expression(file, value)).find(NameTemplate::is_specific)
    }

    /// The name in an SQL function whose own name ends at `at`, or else the value that is bound to it.
    pub(super) fn sql(&self, file: FileId, at: usize) -> NameTemplate {
        static QUOTED: LazyRegex = LazyLock::new(|| {
            compile(r"\A[\w(\s]*'([^']+)'[\s)]*(?:::\w+)?(?:,|\z)|@Resource\s*=\s*N?'([^']+)'")
        });
        static PARAMETER: LazyRegex = LazyLock::new(|| compile(r#"\$\d|\?|%|[^:]:\w|\A:|@|\{\d*\}|["`]"#));
        let text = self.codebase.text(file);
        let arguments = text.sql_arguments(at);
        let written = arguments.clone().unwrap_or_else(|| text.text(at..text.line_end(at)));
        let quoted = QUOTED
            .as_ref()
            .and_then(|quoted| quoted.captures(written.as_bytes())?.iter().skip(1).flatten().next());
        if let Some(quoted) = quoted {
            return self.interpolate(file, at, &lossy(quoted.as_bytes()));
        }
        if arguments.is_some() && !is_match(&PARAMETER, &written) {
            return self.interpolate(file, at, &written);
        }
        let after =
            at + text.bare[at..].iter().take(MAX_DISTANCE).take_while(|byte| **byte == IN_STRING).count();
        let delimiter = text.bare[after..].iter().take(4).take_while(|byte| b"\"'`#".contains(byte)).count();
        let bound = match text.bare[after + delimiter..].trim_ascii_start() {
            [b',' | b'+' | b'%', rest @ ..] | [b')', b',', rest @ ..] => {
                text.expression(text.bare.len() - rest.len())
            }
            _ => return NameTemplate::default(),
        };
        // Named parameters come in an object.
        let fields =
            text.bare[bound.clone()].iter().position(|byte| *byte == b'{').map(|open| bound.start + open + 1);
        let field = fields.map(|from| text.expression(from)).map(|field| {
            let colon = text.bare[field.clone()].iter().position(|byte| b":=".contains(byte));
            colon.map_or_else(|| field.clone(), |colon| field.start + colon + 1..field.end)
        });
        self.expression(file, field.unwrap_or(bound))
    }
}
