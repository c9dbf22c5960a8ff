//! All source files of an audit, with the searches that cross files.

use std::{
    cell::{OnceCell, RefCell},
    collections::{HashMap, HashSet},
    path::Path,
    rc::Rc,
};

use fencedlock_catalog::systems::Language;
use memchr::memmem::Finder;

use super::{
    function::Function,
    lexer::{SourceText, is_word},
    scan::FileScan,
};

/// An index into the files of a [`Codebase`].
pub(super) type FileId = usize;

/// A function with its file and its type.
pub(super) struct Definition {
    pub(super) file: FileId,
    pub(super) owner: Option<String>,
    pub(super) function: Function,
}

/// The offsets at which a file uses the name of a function, other than to define it.
#[derive(Default)]
pub(super) struct Uses {
    /// The calls of a type's own method, by that type.
    pub(super) by_owner: HashMap<String, Vec<usize>>,
    pub(super) others: Vec<usize>,
}

/// A class, as its file and the offset of its name.
pub(super) type ClassId = (FileId, usize);

/// The classes by their language family and by each name that follows their own in their declaration.
pub(super) type ClassIndex = HashMap<(Language, String), Vec<ClassId>>;

/// Search results by language family and word.
pub(super) type SearchCache<T> = RefCell<HashMap<(Language, String), Rc<[T]>>>;

/// Search results by file and word.
pub(super) type FileCache<T> = RefCell<HashMap<(FileId, String), T>>;

/// The size from which a file's index of words is faster than a search of its text.
const LARGE_FILE: usize = 128 << 10;

/// Files are lexed when they are first needed, and most never are.
pub(super) struct Codebase<'a> {
    pub(super) files: &'a [FileScan],
    texts: Vec<OnceCell<SourceText<'a>>>,
    mentions: SearchCache<FileId>,
    definitions: SearchCache<Definition>,
    pub(super) shared_declarations: SearchCache<String>,
    /// The types that define a method, each as its plain name and as it is written, sorted.
    pub(super) owners: SearchCache<(String, String)>,
    file_mentions: FileCache<bool>,
    file_definitions: FileCache<Rc<[Definition]>>,
    file_uses: FileCache<Rc<Uses>>,
    pub(super) declared_types: FileCache<String>,
    pub(super) classes: OnceCell<ClassIndex>,
}

impl<'a> Codebase<'a> {
    pub(super) fn new(files: &'a [FileScan]) -> Self {
        Self {
            files,
            texts: files.iter().map(|_| OnceCell::new()).collect(),
            mentions: SearchCache::default(),
            definitions: SearchCache::default(),
            shared_declarations: SearchCache::default(),
            owners: SearchCache::default(),
            file_mentions: FileCache::default(),
            file_definitions: FileCache::default(),
            file_uses: FileCache::default(),
            declared_types: FileCache::default(),
            classes: OnceCell::new(),
        }
    }

    pub(super) fn text(&self, file: FileId) -> &SourceText<'a> {
        self.texts[file]
            .get_or_init(|| SourceText::new(self.files[file].language, &self.files[file].text))
    }

    /// The name under which other files import a file: its stem, or its directory for a Go package or an index.
    pub(super) fn module(&self, file: FileId) -> &'a str {
        let path = Path::new(&*self.files[file].name);
        let stem = path
            .file_stem()
            .and_then(|stem| stem.to_str())
            .unwrap_or_default();
        let is_directory = self.files[file].language == Language::Go
            || ["index", "__init__", "mod"].contains(&stem);
        path.parent()
            .and_then(|parent| parent.file_name()?.to_str())
            .filter(|_| is_directory)
            .unwrap_or(stem)
    }

    /// The words that say what a file is about: its stem and its module.
    pub(super) fn topic(&self, file: FileId) -> String {
        let stem = Path::new(&*self.files[file].name)
            .file_stem()
            .unwrap_or_default();
        format!("{} {}", stem.to_string_lossy(), self.module(file))
    }

    pub(super) fn are_neighbours(&self, one: FileId, other: FileId) -> bool {
        Path::new(&*self.files[one].name).parent() == Path::new(&*self.files[other].name).parent()
    }

    /// Whether a file has a whole word anywhere, such as in the path of an import.
    pub(super) fn mentions(&self, file: FileId, word: &str) -> bool {
        remembered(&self.file_mentions, file, word, || {
            has_word(&self.files[file].text, &Finder::new(word))
        })
    }

    pub(super) fn cached<T>(
        &self,
        cache: &SearchCache<T>,
        from: FileId,
        word: &str,
        search: impl FnOnce() -> Rc<[T]>,
    ) -> Rc<[T]> {
        let key = (self.files[from].language.family(), word.to_owned());
        let known = cache.borrow().get(&key).cloned();
        known.unwrap_or_else(|| {
            let found = search();
            cache.borrow_mut().insert(key, found.clone());
            found
        })
    }

    /// The files that have a word, among those that can use the names in the file `from`.
    pub(super) fn files_with(&self, from: FileId, word: &str) -> Rc<[FileId]> {
        self.cached(&self.mentions, from, word, || {
            let (family, finder) = (self.files[from].language.family(), Finder::new(word));
            let has_it = |file: &FileId| {
                let FileScan { language, text, .. } = &self.files[*file];
                (family.is_queries() || language.family() == family)
                    && match self.texts[*file].get().filter(|_| text.len() > LARGE_FILE) {
                        Some(lexed) => lexed.occurrences(word.as_bytes()).next().is_some(),
                        None => has_word(text, &finder),
                    }
            };
            (0..self.files.len()).filter(has_it).collect()
        })
    }

    /// The functions with a name that have a body.
    pub(super) fn definitions(&self, from: FileId, name: &str) -> Rc<[Definition]> {
        self.cached(&self.definitions, from, name, || {
            let files = self.files_with(from, name);
            files
                .iter()
                .flat_map(|file| self.search_definitions(*file, name))
                .collect()
        })
    }

    pub(super) fn definitions_in(&self, file: FileId, name: &str) -> Rc<[Definition]> {
        remembered(&self.file_definitions, file, name, || {
            self.search_definitions(file, name).into()
        })
    }

    pub(super) fn uses(&self, file: FileId, name: &str) -> Rc<Uses> {
        remembered(&self.file_uses, file, name, || {
            let (text, definitions) = (self.text(file), self.definitions_in(file, name));
            let defined_at: HashSet<_> = definitions.iter().map(|own| own.function.at).collect();
            let owners: HashSet<_> = definitions
                .iter()
                .filter_map(|own| own.owner.as_deref())
                .collect();

            let mut uses = Uses::default();
            for at in text
                .occurrences(name.as_bytes())
                .filter(|at| !defined_at.contains(at))
            {
                let owner = if owners.is_empty() {
                    None
                } else {
                    text.own_type(at)
                };
                match owner.filter(|owner| owners.contains(owner.as_str())) {
                    Some(owner) => uses.by_owner.entry(owner).or_default().push(at),
                    None => uses.others.push(at),
                }
            }

            Rc::new(uses)
        })
    }

    fn search_definitions(&self, file: FileId, name: &str) -> Vec<Definition> {
        let text = self.text(file);
        let defines = |at: &usize| {
            text.defined_function(text.line_start(*at)..text.line_end(*at))
                .is_some_and(|name| name.start == *at)
        };

        let definition = |at| Definition {
            file,
            owner: text.scope(at).owner,
            function: text.function(&(at..at + name.len())),
        };
        let has_body = |definition: &Definition| {
            let body = text.bare[definition.function.body.clone()].trim_ascii();
            text.language == Language::Ruby || body.iter().any(|byte| b"\n{=".contains(byte))
        };

        text.occurrences(name.as_bytes())
            .filter(defines)
            .map(definition)
            .filter(has_body)
            .collect()
    }
}

/// Runs a search only once for each file and word.
pub(super) fn remembered<T: Clone>(
    cache: &FileCache<T>,
    file: FileId,
    word: &str,
    search: impl FnOnce() -> T,
) -> T {
    let key = (file, word.to_owned());
    let known = cache.borrow().get(&key).cloned();
    known.unwrap_or_else(|| {
        let found = search();
        cache.borrow_mut().insert(key, found.clone());
        found
    })
}

fn has_word(text: &[u8], finder: &Finder<'_>) -> bool {
    let is_boundary = |byte: Option<&u8>| !byte.copied().is_some_and(is_word);
    let length = finder.needle().len();
    length > 0
        && finder
            .find_iter(text)
            .any(|at| is_boundary(text[..at].last()) && is_boundary(text.get(at + length)))
}
