//! Describes the calls that `resolve` has selected as lock sites.

use std::{
    cell::{OnceCell, RefCell},
    collections::{BTreeSet, HashMap, HashSet},
    ops::Range,
    path::Path,
};

use fencedlock_catalog::{findings::object::SourceLocation, systems::Language};
use fencedlock_core::util::digest;
use memchr::memmem;

use super::{
    call::{Call, CallId, Certainty, chain, reached},
    clients::{ProjectClients, StoreClients},
    codebase::{Codebase, FileId},
    expiry::Expiry,
    faults::Faults,
    helpers::CallKind,
    identity::{self, Alternative, Subject},
    lexer::IN_STRING,
    lookup::Origin,
    migrations::CallReference,
    site::LockSite,
    suppressions::SuppressionComment,
    template::Part,
};

/// The number of bytes around a call that are searched for the text of its name.
const NAME_DISTANCE: usize = 2048;

pub(super) struct Sites<'a, 'c> {
    codebase: &'c Codebase<'c>,
    calls: &'a [Call],
    projects: &'a ProjectClients,
    faults: Faults<'c>,
    /// The clients in each file's own text.
    imports: Vec<OnceCell<StoreClients>>,
    /// The clients in all source files of a program.
    programs: RefCell<HashMap<(Language, &'a Path), StoreClients>>,
    /// The digests of definitions, by their place.
    digests: RefCell<HashMap<(FileId, Range<usize>), String>>,
}

impl<'a, 'c: 'a> Sites<'a, 'c> {
    pub(super) fn new(
        codebase: &'c Codebase<'c>,
        calls: &'a [Call],
        projects: &'a ProjectClients,
    ) -> Self {
        let imports = codebase.files.iter().map(|_| OnceCell::new()).collect();
        Self {
            codebase,
            calls,
            projects,
            faults: Faults::new(codebase),
            imports,
            programs: RefCell::default(),
            digests: RefCell::default(),
        }
    }

    /// Gives each site its identity, and orders them by place and identity.
    pub(super) fn identify(sites: &mut [LockSite]) {
        sites.sort_by(|one, other| one.place.cmp(&other.place));
        separate_namesakes(sites);

        let subjects: Vec<_> = sites
            .iter()
            .map(|site| (&*site.api.store, &site.subject))
            .collect();
        let identities = identity::assign(&subjects);
        sites
            .iter_mut()
            .zip(identities)
            .for_each(|(site, id)| site.id = id);
        sites.sort_by(|one, other| (&one.place, &one.id).cmp(&(&other.place, &other.id)));
    }

    /// Describes a call, without its identity.
    pub(super) fn describe(&self, id: CallId) -> LockSite {
        let call = &self.calls[id];
        let (text, own) = (self.codebase.text(call.file), self.reference(id));
        let reached = reached(self.calls, id);

        let mut comments = self.codebase.comments_of(call.file, call.end);
        let mut suppressions = SuppressionComment::read(&comments);
        for inner in reached.iter().map(|id| &self.calls[*id]) {
            let own = self.codebase.comments_of(inner.file, inner.end);
            suppressions.0.extend(SuppressionComment::read(&own).0);
            comments.extend(own);
        }

        // The innermost call that does not leave the choice of the lock to its caller.
        let chooses =
            |id: &CallId| self.calls[*id].helper.is_some() && !self.calls[*id].is_generic();
        let origin = chain(self.calls, id).skip(1).filter(chooses).last();
        let library = &self.calls[chain(self.calls, id).last().unwrap_or(id)];

        let has_name = call.name.is_resolved() && !call.has_open_name && call.kind != CallKind::Job;
        let alternative = has_name.then(|| self.alternative(id)).flatten();

        // A helper whose key comes from a field serves each of its objects' locks.
        let builds_it = |inner: &&Call| {
            !has_name && inner.builds_key() && inner.name.shape() == call.name.shape()
        };
        let builder = origin.map(|id| &self.calls[id]).filter(builds_it);
        let identifying = builder.unwrap_or(call);

        let expiry = call.expiry.as_ref().and_then(Expiry::duration);
        let needs_other_files = reached.iter().any(|id| self.calls[*id].file != call.file)
            || has_name && !self.spells_name(call);

        LockSite {
            place: SourceLocation {
                file: own.file.clone(),
                line: text.line(call.end),
                context: None,
            },
            language: text.language,
            api: call.api.clone(),
            id: String::new(),
            subject: if has_name {
                Subject::Name(call.name.shape())
            } else {
                self.function_of(identifying)
            },
            code_digests: if has_name && alternative.is_none() {
                Vec::new()
            } else {
                self.code_digests(identifying)
            },
            alternative,
            is_confirmed: call.certainty == Certainty::Configured,
            wrapper: call
                .reaches
                .first()
                .and_then(|id| Some(self.calls[*id].helper.as_ref()?.name.clone())),
            name: call.name.show(),
            function: text.function_name(call.end),
            expiry,
            reviewed_risk: library
                .risk_without_expiry
                .filter(|_| expiry.is_none() && call.api.risk == library.api.risk)
                .unwrap_or(call.api.risk),
            fault: self.faults.of(library, &call.name, self.projects),
            clients: self.clients(call),
            own,
            helpers: reached.into_iter().map(|id| self.reference(id)).collect(),
            origin: origin.map(|id| self.reference(id)),
            helper_without_callers: None,
            is_in_helper: call.helper.is_some(),
            declared_by: None,
            suppressions,
            comments,
            needs_other_files,
        }
    }

    /// Whether the strings near a call have all the fixed text of its name.
    fn spells_name(&self, call: &Call) -> bool {
        let code = &self.codebase.text(call.file).code;
        let near = call.end.saturating_sub(NAME_DISTANCE)..code.len().min(call.end + NAME_DISTANCE);

        let is_quoted = |text: &str| {
            let mut found = memmem::find_iter(&code[near.clone()], text);
            found.any(|at| self.codebase.text(call.file).bare[near.start + at] == IN_STRING)
        };
        call.name.0.iter().all(|part| match part {
            Part::Text(text) => text.is_empty() || is_quoted(text),
            Part::Constant(_) | Part::Variable { .. } => true,
        })
    }

    /// The digests of a call's key with its function, and with its class. Each omits the name of that definition.
    fn code_digests(&self, call: &Call) -> Vec<String> {
        let text = self.codebase.text(call.file);
        let owner = text.scope(call.end).owner.unwrap_or_default();
        let function = text.function_name(call.end).unwrap_or_default();
        // The name of a job's lock is that of the job.
        let key = (call.kind != CallKind::Job).then(|| call.name.expression());

        let digest = |definition: Range<usize>, omitted: &str, kept: &str| {
            let mut digests = self.digests.borrow_mut();
            let known = digests.entry((call.file, definition.clone()));
            let code = known.or_insert_with(|| {
                let code = text.text(definition);
                let words = code.split(|c: char| !c.is_alphanumeric() && c != '_');
                digest::hash(words.filter(|word| !word.is_empty() && *word != omitted))
            });
            digest::hash([
                &*call.api.store,
                code,
                key.as_deref().unwrap_or_default(),
                kept,
            ])
        };

        let of_function = text
            .function_range(call.end)
            .map(|own| digest(own, &function, &owner));
        let of_class = text
            .class_range(call.end)
            .map(|own| digest(own, &owner, &function));
        let digests: Vec<_> = of_function.into_iter().chain(of_class).collect();

        // Other code is identified by the name of its file.
        if digests.is_empty() {
            vec![digest(0..text.raw.len(), "", "")]
        } else {
            digests
        }
    }

    /// Describes a call once for each name that it has in a subclass.
    pub(super) fn describe_overrides(&self, id: CallId) -> Vec<LockSite> {
        let names = self.calls[id].overrides.iter();
        names
            .map(|name| LockSite {
                subject: Subject::Name(name.shape()),
                alternative: None,
                name: name.show(),
                ..self.describe(id)
            })
            .collect()
    }

    /// The function of a call, if its name has unresolved constants.
    fn alternative(&self, id: CallId) -> Option<Alternative> {
        // A constant belongs to the innermost call that has it.
        let mut users = HashMap::new();
        for call in chain(self.calls, id).map(|id| &self.calls[id]) {
            users.extend(call.name.constants().map(|path| (path, call)));
        }

        let constants: BTreeSet<_> = users
            .into_iter()
            .filter_map(|(path, call)| self.codebase.origin_of(call.file, call.end, path))
            .collect();

        (!constants.is_empty()).then(|| Alternative {
            subject: self.function_of(&self.calls[id]),
            constants,
        })
    }

    fn reference(&self, id: CallId) -> CallReference {
        let Call {
            file, end, label, ..
        } = &self.calls[id];
        let function = self.codebase.text(*file).scope(*end).function;
        CallReference {
            file: self.codebase.files[*file].name.clone(),
            label: label.clone(),
            function,
        }
    }

    fn function_of(&self, call: &Call) -> Subject {
        let (text, file) = (
            self.codebase.text(call.file),
            &self.codebase.files[call.file].name,
        );
        let scope = text.scope(call.end);

        if call.kind == CallKind::Job {
            let key = scope.owner_line.start.to_string();
            return Subject::Function {
                name: call.name.shape(),
                file: file.clone(),
                key,
            };
        }

        // Overloads and anonymous functions share a name.
        let key = format!("{} {}", scope.start, call.name.expression());
        let parts: Vec<_> = scope
            .owner
            .into_iter()
            .chain(text.function_name(call.end))
            .collect();
        let name = if parts.is_empty() {
            identity::file_name(file).to_owned()
        } else {
            parts.join(".")
        };

        Subject::Function {
            name,
            file: file.clone(),
            key,
        }
    }

    /// The clients of a call's file, then of its program's dependencies, and then of that program's other files.
    fn clients(&self, call: &Call) -> StoreClients {
        let (own, scan) = (self.imports(call.file), &self.codebase.files[call.file]);
        let mut project = self.projects.around(scan.language, &scan.name);

        if !project.has_database() {
            let (language, mut programs) = (
                scan.language.family(),
                self.projects.programs(scan.language, &scan.name),
            );
            let directory = programs
                .next()
                .map_or_else(|| Path::new(""), |(directory, _)| directory);

            let search = || {
                let files = self.codebase.files.iter().enumerate();
                let files = files.filter(|(_, other)| {
                    other.language.family() == language
                        && Path::new(&*other.name).starts_with(directory)
                });
                files
                    .fold(StoreClients::default(), |all, (file, _)| {
                        all.and(self.imports(file))
                    })
                    .without_sqlite()
            };

            project = project.and(
                *self
                    .programs
                    .borrow_mut()
                    .entry((language, directory))
                    .or_insert_with(search),
            );
        }

        StoreClients::of_lock(own, &call.api.store, project)
    }

    fn imports(&self, file: FileId) -> StoreClients {
        *self.imports[file].get_or_init(|| StoreClients::in_source(&self.codebase.files[file].text))
    }
}

/// Identifies locks by their functions if they have the same name, but with different constants.
fn separate_namesakes(sites: &mut [LockSite]) {
    let identity = |site: &LockSite| match &site.subject {
        Subject::Name(name) => Some(identity::named(&site.api.store, name)),
        Subject::Function { .. } => None,
    };

    let mut meanings: HashMap<_, HashSet<_>> = HashMap::new();
    for site in &*sites {
        if let Some(alternative) = &site.alternative {
            let constants = alternative.constants.clone();
            meanings
                .entry(identity(site))
                .or_default()
                .insert(constants);
        }
    }

    meanings.retain(|_, all| {
        all.iter()
            .any(|one| all.iter().any(|other| differ(one, other)))
    });

    for site in sites {
        if meanings.contains_key(&identity(site))
            && let Some(alternative) = &mut site.alternative
        {
            std::mem::swap(&mut site.subject, &mut alternative.subject);
        }
    }
}

/// Whether two names have different constants.
fn differ(one: &BTreeSet<Origin>, other: &BTreeSet<Origin>) -> bool {
    let lacks = |all: &BTreeSet<Origin>, wanted: &Origin| match wanted {
        // A file in the same package needs no import.
        Origin::Member(path, module) => all.iter().any(
            |own| matches!(own, Origin::Member(same, from) if same == path && !from.may_be(module)),
        ),
        _ => !all.contains(wanted) && all.iter().any(|own| !matches!(own, Origin::Member(..))),
    };

    one.iter().any(|wanted| lacks(other, wanted))
}
