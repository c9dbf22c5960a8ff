//! Decides whether the function around a lock call is a helper: one that takes the lock for its callers.
//!
//! A helper returns with the lock held, or runs its caller's code under the lock. A function that takes a
//! lock for its own work is none, even if the key depends on its parameters.

use std::{ops::Range, sync::LazyLock};

use fencedlock_catalog::systems::Language;

use super::{
    codebase::{Codebase, FileId},
    function::{Function, Parameter},
    label::MAX_OCCURRENCES,
    lexer::SourceText,
    names,
    patterns::Wrapper,
    syntax::{LazyRegex, compile, is_match},
    template::NameTemplate,
};

/// The way in which callers use a helper.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Usage {
    /// They call the function.
    Call,
    /// They pass the key to the constructor of its type.
    Construction,
    /// They carry the annotation that the function intercepts.
    Annotation,
    /// They call the method that is generated for a named query.
    Query,
}

/// What a call that takes a lock does by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CallKind {
    /// It sets a key or runs an SQL function, and other code has to release the lock.
    Command,
    /// Like `Command`, for a row whose key is not known. Its name is that of the table.
    Row,
    /// It is the option of a job. Its name is that of the job, which other modules can use too.
    Job,
    /// It may release the lock again, or the end of a transaction does.
    Other,
}

#[derive(Clone, Debug)]
pub(super) struct Helper {
    pub(super) file: FileId,
    /// The name that its callers write.
    pub(super) name: String,
    pub(super) usage: Usage,
    pub(super) function: Function,
    pub(super) owner: Option<String>,
    /// The types that the declaration of its owner names.
    pub(super) supertypes: Vec<String>,
}

impl Helper {
    /// The helper around the call that ends at `at`, whose lock is `name`. `configured` lists the functions
    /// that the project declares as helpers.
    pub(super) fn around(
        codebase: &Codebase<'_>,
        file: FileId,
        at: usize,
        name: &NameTemplate,
        kind: CallKind,
        configured: &[Wrapper],
    ) -> Option<Self> {
        let text = codebase.text(file);
        let scope = text.scope(at);
        let functions = text.functions_around(at);

        let helper = |name: &str, usage, function: &Function| Self {
            file,
            name: name.to_owned(),
            usage,
            function: function.clone(),
            owner: scope.owner.clone(),
            supertypes: scope
                .owner
                .as_ref()
                .map_or_default(|_| text.supertypes(scope.owner_line.clone())),
        };

        if let Some(query) = text.query_name(at) {
            return Some(helper(
                &query,
                Usage::Query,
                &Function {
                    at,
                    ..Function::default()
                },
            ));
        }

        if let Some(annotation) = codebase.intercepted_annotation(file, at) {
            return Some(helper(annotation, Usage::Annotation, functions.first()?));
        }

        if let Some(decorator) = text.decorator(&functions) {
            let is_class = ["__call__", "__init__"].contains(&&*decorator.name);
            return Some(match scope.owner.as_deref().filter(|_| is_class) {
                Some(owner) => helper(owner, Usage::Construction, decorator),
                None => helper(&decorator.name, Usage::Call, decorator),
            });
        }

        let topic = scope.owner.clone().unwrap_or_else(|| codebase.topic(file));
        functions.iter().find_map(|function| {
            if let Some(owner) = scope
                .owner
                .as_deref()
                .filter(|owner| is_keyed_by_constructor(function, owner, name))
            {
                return Some(helper(owner, Usage::Construction, function));
            }

            let is_helper = configured
                .iter()
                .any(|own| own.is_function(scope.owner.as_deref(), &function.name))
                || text.is_helper(function, &topic, at, name)
                || text.leaves_lock_held(function, at, name, kind);
            is_helper.then(|| helper(&function.name, Usage::Call, function))
        })
    }

    /// The name for `wrappers`. A constructor is called through its class.
    pub(super) fn called_as(&self) -> String {
        match &self.owner {
            Some(owner) if self.name == "initialize" => format!("{owner}.new"),
            Some(owner) if is_constructor(&self.function, owner) => owner.clone(),
            _ => self.name.clone(),
        }
    }

    /// Its file, and the offset of its name.
    pub(super) const fn place(&self) -> (FileId, usize) {
        (self.file, self.function.at)
    }

    /// Whether the parameters reach `name` in another way than they reach `earlier`, as far as the code shows.
    pub(super) fn has_other_key(&self, name: &NameTemplate, earlier: &NameTemplate) -> bool {
        let mut parameters = self.function.parameters.iter();
        self.usage == Usage::Call
            && depends_on_parameter(&self.function, name)
            && (earlier.is_specific() || depends_on_parameter(&self.function, earlier))
            && (name.shape() != earlier.shape()
                || parameters
                    .any(|own| name.depends_on(&own.name) != earlier.depends_on(&own.name)))
    }

    /// Whether the callers choose the lock, as opposed to a helper for one lock or one family of keys.
    pub(super) fn is_generic(&self, name: &NameTemplate) -> bool {
        match self.usage {
            Usage::Call => {
                passes_key(&self.function, name) || {
                    let is_any_key = |own: &Parameter| {
                        names::is_any_key(&own.name) && name.depends_on(&own.name)
                    };
                    !name.is_specific()
                        && (has_key(&self.function)
                            || self.function.parameters.iter().any(is_any_key))
                }
            }
            Usage::Query => !name.is_specific(),
            Usage::Construction | Usage::Annotation => {
                !name.is_specific() || name.sources().next().is_some()
            }
        }
    }

    /// Whether `name` only adds a prefix or a suffix to a key that may stand for any lock.
    pub(super) fn wraps_any_key(&self, name: &NameTemplate) -> bool {
        let is_whole_key = |own: &Parameter| {
            (names::ends_with_any(&own.name, &["key", "keys"]) || names::mentions_lock(&own.name))
                && name.depends_on(&own.name)
        };
        if self.usage == Usage::Call {
            self.function.parameters.iter().any(is_whole_key)
                || !depends_on_parameter(&self.function, name) && name.sources().any(names::is_key)
        } else {
            self.is_generic(name)
        }
    }

    /// Whether `name` is one family of keys: the ID of an entity, or what a function builds from a parameter.
    pub(super) fn builds_key(&self, name: &NameTemplate) -> bool {
        let is_built = |source: &str| {
            source.contains('(')
                && !names::has_any(source, &["hash", "hashtext", "crc32", "digest"])
        };
        self.function
            .parameters
            .iter()
            .filter(|own| name.depends_on(&own.name))
            .any(|own| {
                names::ends_with_any(&own.name, &["id"]) && !names::is_any_key(&own.name)
                    || name.sources().any(is_built)
            })
    }

    /// The parameter that selects the row, if the helper claims one.
    pub(super) fn row_parameter(&self) -> Option<&Parameter> {
        row_parameter(&self.function)
    }
}

fn row_parameter(function: &Function) -> Option<&Parameter> {
    function.parameters.iter().find(|own| {
        (names::is_any_key(&own.name)
            || names::ends_with_any(&own.name, &["name", "lease", "job", "task", "role"]))
            && !names::is_lock_owner(&own.name)
    })
}

fn has_key(function: &Function) -> bool {
    function
        .parameters
        .iter()
        .any(|parameter| names::is_key(&parameter.name))
}

/// Whether a parameter that is named like a key reaches the lock's name.
fn passes_key(function: &Function, name: &NameTemplate) -> bool {
    function
        .parameters
        .iter()
        .any(|parameter| names::is_key(&parameter.name) && name.depends_on(&parameter.name))
}

fn depends_on_parameter(function: &Function, name: &NameTemplate) -> bool {
    function
        .parameters
        .iter()
        .any(|parameter| name.depends_on(&parameter.name))
}

/// Whether a method belongs to an object that stands for one lock.
fn is_keyed_by_constructor(method: &Function, owner: &str, name: &NameTemplate) -> bool {
    let has_own_key = depends_on_parameter(method, name) || has_key(method);
    method.name.ends_with("enter__")
        || names::is_lock_type(owner)
            && (is_constructor(method, owner) || !has_own_key && !name_is_fixed(name))
}

fn is_constructor(method: &Function, owner: &str) -> bool {
    [
        "__init__",
        "initialize",
        "constructor",
        "__construct",
        owner,
    ]
    .contains(&&*method.name)
}

fn name_is_fixed(name: &NameTemplate) -> bool {
    name.is_specific() && name.sources().next().is_none()
}

impl SourceText<'_> {
    /// The types in the line that declares a type. Go implements interfaces implicitly, usually those beside it.
    fn supertypes(&self, line: Range<usize>) -> Vec<String> {
        if self.language == Language::Go {
            let names = self
                .occurrences(b"interface")
                .take(MAX_OCCURRENCES)
                .map(|at| self.word_before(at.saturating_sub(1)));
            return names
                .map(|name| self.text(name))
                .filter(|name| name.starts_with(char::is_uppercase))
                .collect();
        }

        let line = self.text(line);
        let words = line.split(|c: char| !c.is_ascii_alphanumeric());
        words
            .filter(|word| word.starts_with(char::is_uppercase))
            .map(str::to_owned)
            .collect()
    }

    /// Whether a Go function returns a function, which is how it hands over the release of a lock.
    fn returns_function(&self, function: &Function) -> bool {
        let results = &self.bare[function.body.start..self.line_end(function.body.start)];
        self.language == Language::Go && memchr::memmem::find(results, b"func()").is_some()
    }

    fn is_helper(&self, function: &Function, topic: &str, at: usize, name: &NameTemplate) -> bool {
        static YIELD: LazyRegex = LazyLock::new(|| compile(r"\byield\b"));

        let yields = matches!(self.language, Language::Python | Language::Ruby)
            && is_match(&YIELD, &self.bare[function.body.clone()]);
        let parameters = || function.parameters.iter();
        let is_code =
            |parameter: &Parameter| parameter.is_function || self.calls(function, &parameter.name);
        let runs_work =
            yields || parameters().any(|own| is_code(own) && !names::is_continuation(&own.name));
        let takes_code =
            runs_work || parameters().any(|own| is_code(own) || names::is_callback(&own.name));

        let is_about_locks =
            names::suggests_exclusion(&function.name) || names::mentions_lock(topic);
        if takes_code {
            return is_about_locks
                || passes_key(function, name)
                || runs_work && (yields || depends_on_parameter(function, name));
        }

        if is_about_locks && self.returns_function(function) {
            return true;
        }

        let only_takes = names::is_acquisition(&function.name, topic)
            || passes_key(function, name) && !name.is_specific();
        only_takes && !self.releases(function, at)
    }

    /// Whether a function runs a command and leaves the lock to its caller: it returns the command's result, or
    /// its caller chooses the lock.
    fn leaves_lock_held(
        &self,
        function: &Function,
        at: usize,
        name: &NameTemplate,
        kind: CallKind,
    ) -> bool {
        static RELEASE: LazyRegex =
            LazyLock::new(|| compile(r"(?i)unlock|release|(?:\.|->)(?:del|delete|forget)\b"));

        let is_handed_over = match kind {
            CallKind::Command => {
                self.bare[self.line_start(at)..at]
                    .trim_ascii_start()
                    .starts_with(b"return ")
                    || !name.is_specific() && depends_on_parameter(function, name)
            }
            CallKind::Row => row_parameter(function).is_some_and(|own| own.name != "id"),
            CallKind::Job | CallKind::Other => false,
        };

        is_handed_over && !is_match(&RELEASE, &self.code[at..function.body.end.max(at)])
    }

    /// Whether a function calls one of its parameters.
    fn calls(&self, function: &Function, parameter: &str) -> bool {
        static CALL: LazyRegex = LazyLock::new(|| {
            compile(
                r"\A(?:\(|\.(?:call\b|(?i:run|apply|accept|invoke|proceed|perform)\(|(?:get|execute)\(\)))",
            )
        });

        let body = &function.body;
        memchr::memmem::find_iter(&self.bare[body.clone()], parameter)
            .map(|at| body.start + at)
            .any(|at| {
                let after = &self.bare[at + parameter.len()..];
                self.word_before(at).is_empty()
                    && self.receiver(at).is_none()
                    && is_match(&CALL, &after[..after.len().min(16)])
            })
    }

    /// Whether a function always releases the lock that it takes at `at`.
    fn releases(&self, function: &Function, at: usize) -> bool {
        static BLOCK: LazyRegex =
            LazyLock::new(|| compile(r"\A\s*(?:(?:async )?with|(?:await )?using)\b"));
        static CLEANUP: LazyRegex = LazyLock::new(|| {
            compile(r"\b(?:finally|defer|ensure)\b(?:.*\n){0,4}?.*(?i:unlock|release|\.del)")
        });
        // A release after a failure leaves the lock held on success.
        static ON_FAILURE: LazyRegex = LazyLock::new(|| {
            compile(
                r"\A.*\n\s*if \(?(?:!|not )(?:success|succeeded|ok)\b|\A.*\n\s*if err != nil \{\n.*\z",
            )
        });

        let rest = &self.bare[at..function.body.end.max(at)];
        let mut cleanups = CLEANUP.iter().flat_map(|cleanup| cleanup.find_iter(rest));
        is_match(&BLOCK, &self.bare[self.line_start(at)..at])
            || cleanups.any(|cleanup| !is_match(&ON_FAILURE, cleanup.as_bytes()))
    }

    /// The outermost of nested functions, if an inner one calls a function that an outer one received.
    fn decorator<'f>(&self, functions: &'f [Function]) -> Option<&'f Function> {
        let (inner, outer) = functions
            .split_first()
            .filter(|_| self.language == Language::Python)?;
        let mut received = outer.iter().flat_map(|function| &function.parameters);
        received
            .any(|parameter| self.calls(inner, &parameter.name))
            .then(|| outer.last())?
    }
}
