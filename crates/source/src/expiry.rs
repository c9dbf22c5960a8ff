//! Evaluates the time after which a lock expires, through units, constants and the parameters of helpers.

use std::{ops::Range, sync::LazyLock, time::Duration};

use fencedlock_catalog::systems::SourcePattern;

use super::{
    codebase::{Codebase, FileId},
    function::Function,
    lexer::SourceText,
    lookup::Reference,
    names,
    syntax::{LazyRegex, compile, is_match, lossy},
};

/// The maximum number of variables that are followed.
const MAX_DEPTH: u8 = 4;
const SECOND: f64 = 1.0;
const MILLISECOND: f64 = 0.001;

/// A product of numbers, with at most one unit and one parameter.
#[derive(Clone, Debug)]
pub(super) struct Expiry {
    number: f64,
    /// The seconds in the unit that the code names.
    unit: Option<f64>,
    /// The seconds in the unit that the library assumes.
    default_unit: Option<f64>,
    /// The parameter of the enclosing function by which it is multiplied, and its default value.
    parameter: Option<(String, Option<Box<Self>>)>,
}

impl Expiry {
    const ONE: Self = Self {
        number: 1.0,
        unit: None,
        default_unit: None,
        parameter: None,
    };

    /// `None` if a part is unknown.
    pub(super) fn duration(&self) -> Option<Duration> {
        let value = match &self.parameter {
            Some((_, default)) => self.with_value(default.as_deref()?.clone())?,
            None => self.clone(),
        };
        let seconds = value.number * value.unit.or(value.default_unit)?;
        Duration::try_from_secs_f64(seconds)
            .ok()
            .filter(|duration| !duration.is_zero())
    }

    fn times(self, other: Self) -> Option<Self> {
        let is_product = (self.unit.is_none() || other.unit.is_none())
            && (self.parameter.is_none() || other.parameter.is_none());
        is_product.then(|| Self {
            number: self.number * other.number,
            unit: self.unit.or(other.unit),
            default_unit: self.default_unit.or(other.default_unit),
            parameter: self.parameter.or(other.parameter),
        })
    }

    /// Replaces the parameter. A value with a unit has been converted to whatever unit the helper names.
    fn with_value(&self, value: Self) -> Option<Self> {
        if value.unit.is_some() {
            return Some(value);
        }
        Self {
            parameter: None,
            ..self.clone()
        }
        .times(value)
    }
}

/// The seconds in the unit that a name such as `ofMinutes`, `from_secs` or `SECONDS` stands for.
fn unit(name: &str) -> Option<f64> {
    let mut words = names::words(name);
    words.retain(|word| !["of", "from", "one"].contains(&word.as_str()));
    let [word] = &words[..] else { return None };
    Some(match word.trim_end_matches('s') {
        "milli" | "millisecond" => MILLISECOND,
        "second" | "sec" => SECOND,
        "minute" | "min" => 60.0,
        "hour" => 3600.0,
        "day" => 86_400.0,
        _ => return None,
    })
}

/// A duration in a string, such as `PT5M`, `30s` or a number.
fn from_text(text: &str) -> Option<Expiry> {
    let text = text.to_ascii_lowercase();
    let text = text.trim_start_matches("pt");
    let (number, unit) = text.split_at(
        text.find(|c: char| !c.is_ascii_digit())
            .unwrap_or(text.len()),
    );

    let units = [
        ("ms", MILLISECOND),
        ("s", SECOND),
        ("m", 60.0),
        ("h", 3600.0),
        ("d", 86_400.0),
    ];
    let unit = if unit.is_empty() {
        None
    } else {
        Some(units.iter().find(|(name, _)| *name == unit)?.1)
    };

    Some(Expiry {
        number: number.parse().ok()?,
        unit,
        ..Expiry::ONE
    })
}

impl SourceText<'_> {
    /// Extends an argument over the next one, if that is its unit, as in `30, TimeUnit.SECONDS`.
    fn with_unit(&self, argument: Range<usize>) -> Range<usize> {
        if self.bare.get(argument.end) != Some(&b',') {
            return argument;
        }
        let next = self.expression(argument.end + 1);
        let word = self.text(self.word_before(next.end));
        let is_unit = unit(&word).is_some()
            && !word.contains(char::is_lowercase)
            && !self.bare[next.clone()].contains(&b' ');
        argument.start..if is_unit { next.end } else { argument.end }
    }

    /// The lease time that a later call passes to the lock that is created at `at`, as with Redisson.
    fn lease_time(&self, at: usize) -> Option<Range<usize>> {
        static ACQUIRE: LazyRegex = LazyLock::new(|| compile(r"(?:(\w+)|\))\s*\.(lock|tryLock)\("));
        let handle = self.assigned_name(at);
        let mut calls = ACQUIRE.as_ref()?.captures_iter(self.rest_of_function(at)?);
        let found = calls.find(|call| call.get(1).map(|name| lossy(name.as_bytes())) == handle)?;
        let arguments = self.split(self.argument_list(at + found.get(2)?.end())?, b',');
        match (&found[2], &arguments[..]) {
            (b"lock", [time, unit]) | (b"tryLock", [_, time, unit]) => Some(time.start..unit.end),
            _ => None,
        }
    }

    /// The expression that sets the expiry of a library's call with these `arguments`, and its default unit.
    fn expiry_argument(
        &self,
        arguments: &Range<usize>,
        pattern: &SourcePattern,
    ) -> Option<(Range<usize>, f64)> {
        static OPTION: LazyRegex = LazyLock::new(|| {
            compile(
                r#"(?i)\b(?:(px|lockDuration|lockLifetime)|ex|expires_in|unique_for|lock_ttl|WithExpiry)["']?\s*(?:=>|[=:,(])"#,
            )
        });

        let option = OPTION
            .as_ref()?
            .captures(&self.code[arguments.clone()])
            .and_then(|found| {
                let unit = if found.get(1).is_some() {
                    MILLISECOND
                } else {
                    SECOND
                };
                Some((self.expression(arguments.start + found.get(0)?.end()), unit))
            });

        option
            .or_else(|| Some((self.argument(arguments, &pattern.seconds)?, SECOND)))
            .or_else(|| {
                Some((
                    self.argument(arguments, &pattern.milliseconds)?,
                    MILLISECOND,
                ))
            })
            .or_else(|| Some((self.lease_time(arguments.end)?, SECOND)))
    }

    /// Whether a library's call sets an expiry, even one whose value is unknown.
    pub(super) fn sets_expiry(&self, arguments: &Range<usize>, pattern: &SourcePattern) -> bool {
        // An option of `SET` can be at the position of the expiry.
        static NO_EXPIRY: LazyRegex = LazyLock::new(|| {
            compile(r"\A\s*(?:None|nil|null|0|-1)L?\s*(?:,|\z)|(?i:\bnx\b)|NotExists|SET_IF_ABSENT")
        });
        static OTHER_OPTION: LazyRegex = LazyLock::new(|| {
            compile(r"(?i)\b(?:ttl|expir\w*|[ep]xat)\s*[=:(]\s*[^\sn]|Expiration\.")
        });
        static EXPIRE_COMMAND: LazyRegex =
            LazyLock::new(|| compile(r"(?i)(?:\.|->|::)(?:p|key)?expire(?:at|async)?\b"));

        let argument = self.expiry_argument(arguments, pattern);
        let is_passed = argument.is_some_and(|(value, _)| !is_match(&NO_EXPIRY, &self.code[value]));

        let rest = self.rest_of_function(arguments.end).unwrap_or_default();
        is_passed
            || is_match(&OTHER_OPTION, &self.bare[arguments.clone()])
            || is_match(&EXPIRE_COMMAND, rest)
    }

    /// The code from `at` to the end of its function, up to a limit.
    fn rest_of_function(&self, at: usize) -> Option<&[u8]> {
        let function = self.functions_around(at).into_iter().next()?;
        Some(&self.bare[at..function.body.end.clamp(at, at + 2000)])
    }
}

impl Codebase<'_> {
    /// The expiry that the call of a library with these `arguments` sets.
    pub(super) fn expiry(
        &self,
        file: FileId,
        arguments: &Range<usize>,
        pattern: &SourcePattern,
    ) -> Option<Expiry> {
        let text = self.text(file);
        let (value, default_unit) = text.expiry_argument(arguments, pattern)?;

        Some(Expiry {
            default_unit: Some(default_unit),
            ..self.product(file, text.with_unit(value), MAX_DEPTH)?
        })
    }

    /// The expiry at a call of a `helper`, whose own call has the expiry `inner`.
    pub(super) fn expiry_at_caller(
        &self,
        inner: Option<&Expiry>,
        helper: &Function,
        file: FileId,
        arguments: &Range<usize>,
    ) -> Option<Expiry> {
        let text = self.text(file);

        let passed = |is_wanted: &dyn Fn(&str) -> bool| {
            helper
                .parameters
                .iter()
                .filter(|own| is_wanted(&own.name))
                .find_map(|own| text.argument_for(arguments, own))
        };
        let value = |argument| self.product(file, text.with_unit(argument), MAX_DEPTH);

        let Some(inner) = inner else {
            let is_expiry = |name: &str| {
                names::has_any(
                    name,
                    &["ttl", "expiry", "expire", "expiration", "valid", "duration"],
                )
            };
            return value(passed(&is_expiry)?);
        };

        let is_own =
            |(name, _): &&(String, _)| helper.parameters.iter().any(|own| own.name == *name);
        let Some((parameter, default)) = inner.parameter.as_ref().filter(is_own) else {
            return Some(inner.clone());
        };
        inner.with_value(
            passed(&|name| name == parameter).map_or_else(|| default.as_deref().cloned(), value)?,
        )
    }

    fn product(&self, file: FileId, range: Range<usize>, depth: u8) -> Option<Expiry> {
        static TOKEN: LazyRegex = LazyLock::new(|| {
            compile(
                r#"(\d[\d_]*(?:\.\d+)?(?:e\d+)?)[a-zA-Z]*|([$@]?[A-Za-z_]\w*(?:(?:\.|::|->)[A-Za-z_]\w*)*)|["']([^"']*)["']|[-+/?|%\[]|\*\*|<<|\.\d"#,
            )
        });
        /// The names that convert a value, or qualify a unit.
        const TYPES: &[&str] = &[
            "time",
            "Duration",
            "TimeSpan",
            "TimeUnit",
            "ChronoUnit",
            "datetime",
            "timedelta",
            "std",
            "int",
            "int64",
            "new",
        ];

        let code = &self.text(file).code[range.clone()];
        let mut factors = Vec::new();
        for token in TOKEN.as_ref()?.captures_iter(code) {
            let group = |index| token.get(index).map(|found| lossy(found.as_bytes()));
            factors.push(if let Some(number) = group(1) {
                Expiry {
                    number: number.replace('_', "").parse().ok()?,
                    ..Expiry::ONE
                }
            } else if let Some(path) = group(2) {
                let found = token.get(0)?;
                let segments: Vec<_> = path
                    .split(['.', ':'])
                    .filter(|segment| !segment.is_empty())
                    .collect();
                // A variable can be named `seconds` too.
                let is_unit = path.starts_with(char::is_uppercase)
                    || code[..found.start()].ends_with(b".")
                    || matches!(code.get(found.end()), Some(b'=' | b':' | b'('));
                if TYPES.contains(segments.first()?)
                    || segments.len() == 1 && is_unit && unit(&path).is_some()
                {
                    Expiry {
                        unit: segments.into_iter().find_map(unit),
                        ..Expiry::ONE
                    }
                } else {
                    // A conversion such as `ttl.toMillis()` has the same duration as `ttl`.
                    let is_conversion = code.get(found.end()) == Some(&b'(');
                    let path = path
                        .rsplit_once('.')
                        .filter(|_| is_conversion)
                        .map_or(&*path, |(value, _)| value);
                    self.variable(
                        file,
                        range.start + found.start(),
                        path,
                        depth.checked_sub(1)?,
                    )?
                }
            } else {
                from_text(&group(3)?)?
            });
        }

        let first = factors.pop()?;
        factors.into_iter().try_fold(first, Expiry::times)
    }

    fn variable(&self, file: FileId, at: usize, path: &str, depth: u8) -> Option<Expiry> {
        let (text, reference) = (self.text(file), Reference::parse(path)?);
        let (name, functions) = (reference.name, text.functions_around(at));

        if reference.is_plain() {
            if let Some(value) = text.local_value(&functions, at, name) {
                return self.product(file, value, depth);
            }
            if let Some(function) = functions
                .iter()
                .find(|own| own.parameters.iter().any(|own| own.name == name))
            {
                let declared = text.occurrences_from(name.as_bytes(), function.at).next()?;
                let default = text
                    .assigned_value(declared + name.len())
                    .and_then(|value| self.product(file, value, depth));
                let default = default
                    .filter(|value| value.parameter.is_none())
                    .map(Box::new);
                return Some(Expiry {
                    parameter: Some((name.to_owned(), default)),
                    ..Expiry::ONE
                });
            }
        }

        let mut values: Vec<_> = self
            .own_values(file, at, &reference)
            .into_iter()
            .map(|value| (file, value))
            .collect();
        if values.is_empty() {
            values = self.other_values(file, at, &reference);
        }

        let [(file, value)] = &values[..] else {
            return None;
        };
        self.product(*file, value.clone(), depth)
            .filter(|value| value.parameter.is_none())
    }
}
