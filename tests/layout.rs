//! Checks the layout of `src/`: imports follow [`LAYERS`], there are no import cycles between files or folders,
//! and a `mod.rs` contains only module declarations and re-exports.
//!
//! Each `use` line and path is resolved through re-exports to the defining file. The layers also apply to
//! `tests` modules; the other checks ignore them.

#![allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "test code"
)]

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use syn::{
    Attribute, Item, UseTree, Visibility,
    visit::{self, Visit},
};

/// The folders of `src/`, top down. A folder may import only those in lower rows.
const LAYERS: &[&[&str]] = &[
    &["cli", "fuzz"],
    &["admin", "init", "ui", "report"],
    &["page", "scan"],
    &["operator", "audit", "worker"],
    &["backends", "findings"],
    &["boundary", "systems"],
    &["manifests"],
    &["verdict", "client", "ledger"],
    &["api", "apiserver", "postgres"],
    &["epoch"],
    &["util"],
];

/// The only imports between the folders in `backends/`.
const BETWEEN_BACKENDS: &[(&str, &str)] = &[("service_account", "kubernetes"), ("ledger", "postgres")];

/// What the tests of a folder may import in addition.
const IN_TESTS: &[(&str, &str)] = &[
    // The proof script is tested on the in-memory canary.
    ("boundary", "backends::memory"),
    // The examples in the catalogue are tested by auditing them.
    ("systems", "audit"),
    ("systems", "findings"),
];

/// Starts a block of re-exports that keep released paths. It ends at a blank line, and may point upwards.
const RELEASED: &str = "// Names from earlier releases.";

/// The path of a module, from the crate's root.
type Module = Vec<String>;
type Graph = BTreeMap<Module, BTreeSet<Module>>;

/// The definitions, imports and paths in one file.
#[derive(Default)]
struct Source {
    defines: BTreeSet<String>,
    /// The local name and the written path of each import.
    imports: Vec<(String, Vec<String>)>,
    paths: Vec<Vec<String>>,
    /// The paths in `#[cfg(test)]` items that start with `crate`.
    test_paths: Vec<Vec<String>>,
}

impl Source {
    fn written_paths(&self) -> impl Iterator<Item = &Vec<String>> {
        self.imports.iter().map(|(_, path)| path).chain(self.paths.iter().filter(|path| path.len() > 1))
    }
}

fn is_for_tests(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|attribute| {
        attribute.path().is_ident("cfg")
            && attribute.parse_args::<syn::Ident>().is_ok_and(|ident| ident == "test")
    })
}

fn flatten_use_tree(tree: &UseTree, prefix: &[String], output: &mut Vec<(String, Vec<String>)>) {
    let with = |ident: &syn::Ident| [prefix, &[ident.to_string()]].concat();
    match tree {
        UseTree::Path(path) => flatten_use_tree(&path.tree, &with(&path.ident), output),
        UseTree::Group(group) => group.items.iter().for_each(|tree| flatten_use_tree(tree, prefix, output)),
        UseTree::Name(name) if name.ident == "self" => {
            output.push((prefix.last().unwrap().clone(), prefix.to_vec()))
        }
        UseTree::Name(name) => output.push((name.ident.to_string(), with(&name.ident))),
        UseTree::Rename(name) => output.push((name.rename.to_string(), with(&name.ident))),
        UseTree::Glob(_) => output.push(("*".into(), prefix.to_vec())),
    }
}

impl<'ast> Visit<'ast> for Source {
    fn visit_item(&mut self, item: &'ast Item) {
        let (attributes, name) = match item {
            Item::Mod(item) => (&item.attrs, item.content.as_ref().map(|_| &item.ident)),
            Item::Fn(item) => (&item.attrs, Some(&item.sig.ident)),
            Item::Struct(item) => (&item.attrs, Some(&item.ident)),
            Item::Enum(item) => (&item.attrs, Some(&item.ident)),
            Item::Trait(item) => (&item.attrs, Some(&item.ident)),
            Item::Const(item) => (&item.attrs, Some(&item.ident)),
            Item::Static(item) => (&item.attrs, Some(&item.ident)),
            Item::Type(item) => (&item.attrs, Some(&item.ident)),
            Item::Impl(item) => (&item.attrs, None),
            Item::Use(item) => (&item.attrs, None),
            _ => return visit::visit_item(self, item),
        };
        if is_for_tests(attributes) {
            let mut tests = Self::default();
            visit::visit_item(&mut tests, item);
            self.test_paths.extend(tests.written_paths().filter(|path| path[0] == "crate").cloned());
        } else {
            self.defines.extend(name.map(ToString::to_string));
            visit::visit_item(self, item);
        }
    }

    fn visit_item_use(&mut self, item: &'ast syn::ItemUse) {
        flatten_use_tree(&item.tree, &[], &mut self.imports);
    }

    fn visit_path(&mut self, path: &'ast syn::Path) {
        self.paths.push(path.segments.iter().map(|segment| segment.ident.to_string()).collect());
        visit::visit_path(self, path);
    }

    fn visit_macro(&mut self, item: &'ast syn::Macro) {
        let tokens = item.tokens.to_string().replace(" :: ", "::");
        let words = tokens.split(|c: char| !(c.is_alphanumeric() || c == '_' || c == ':'));
        self.paths.extend(words.map(|word| word.split("::").map(str::to_owned).collect()));
    }
}

/// All files of a crate.
struct Sources(BTreeMap<Module, Source>);

impl Sources {
    fn parse(files: impl IntoIterator<Item = (Module, String)>) -> Self {
        let read = |text: &str| {
            let mut source = Source::default();
            source.visit_file(&syn::parse_file(text).unwrap());
            source
        };
        Self(files.into_iter().map(|(module, text)| (module, read(&text))).collect())
    }

    /// Resolves a path in `module` to one from the crate root. Returns `None` for paths outside the crate.
    fn absolute(&self, module: &Module, path: &[String]) -> Option<Vec<String>> {
        let supers = path.iter().take_while(|segment| *segment == "super").count();
        match path.first()?.as_str() {
            "crate" => Some(path[1..].to_vec()),
            "self" => Some([module, &path[1..]].concat()),
            "super" => Some([&module[..module.len().checked_sub(supers)?], &path[supers..]].concat()),
            child if self.0.contains_key(&[&module[..], &[child.to_owned()]].concat()) => {
                Some([module, path].concat())
            }
            head => {
                let (_, import) = self.0[module]
                    .imports
                    .iter()
                    .find(|(name, import)| name == head && import.first().unwrap() != head)?;
                Some([self.absolute(module, import)?, path[1..].to_vec()].concat())
            }
        }
    }

    /// The file that defines the item at `path`.
    fn file_of(&self, path: &[String], depth: usize) -> Option<Module> {
        let len = (0..=path.len()).rev().find(|len| self.0.contains_key(&path[..*len]))?;
        let module = path[..len].to_vec();
        let Some(name) = path.get(len) else { return Some(module) };
        let source = &self.0[&module];
        if source.defines.contains(name) || depth == 0 {
            return Some(module);
        }
        let reexported =
            source.imports.iter().filter(|(imported, _)| imported == name || imported == "*").find_map(
                |(imported, import)| {
                    let absolute = self.absolute(&module, import)?;
                    let rest = if imported == "*" { &path[len..] } else { &path[len + 1..] };
                    self.file_of(&[absolute, rest.to_vec()].concat(), depth - 1)
                },
            );
        // A name that is neither defined nor imported here is generated by a macro.
        reexported.or(Some(module))
    }

    fn imports_graph(&self) -> Graph {
        let mut imports_graph = Graph::new();
        for (module, source) in &self.0 {
            let is_module_root =
                self.0.keys().any(|other| other.len() > module.len() && other.starts_with(module));
            for path in source.written_paths().filter(|_| !is_module_root) {
                let Some(file) = self.absolute(module, path).and_then(|path| self.file_of(&path, 9)) else {
                    continue;
                };
                // Importing a folder's module is not a dependency; only the items used from it are.
                let is_folder =
                    self.0.keys().any(|other| other.len() > file.len() && other.starts_with(&file));
                if file != *module && !is_folder {
                    imports_graph.entry(module.clone()).or_default().insert(file);
                }
            }
        }
        imports_graph
    }
}

/// Lifts the file graph to folders: each edge is placed at the level where its two paths diverge.
fn folders(imports_graph: &Graph) -> Graph {
    let mut folders = Graph::new();
    for (from, to) in imports_graph.iter().flat_map(|(from, all)| all.iter().map(move |to| (from, to))) {
        let common = from.iter().zip(to).take_while(|(a, b)| a == b).count();
        folders.entry(from[..=common].to_vec()).or_default().insert(to[..=common].to_vec());
    }
    folders
}

/// The subgraph of modules that are in a cycle or depend on one.
fn cycles(mut imports_graph: Graph) -> Graph {
    loop {
        let sinks: BTreeSet<_> =
            imports_graph.values().flatten().filter(|to| !imports_graph.contains_key(*to)).cloned().collect();
        if sinks.is_empty() {
            return imports_graph;
        }
        imports_graph.values_mut().for_each(|all| all.retain(|to| !sinks.contains(to)));
        imports_graph.retain(|_, all| !all.is_empty());
    }
}

fn module(name: &str) -> Module {
    name.split("::").filter(|segment| !segment.is_empty()).map(str::to_owned).collect()
}

fn is_tests(module: &Module) -> bool {
    module.iter().any(|segment| segment == "tests")
}

fn row(folder: &str) -> usize {
    let row = LAYERS.iter().position(|row| row.contains(&folder));
    row.unwrap_or_else(|| panic!("src/{folder} is in no layer: add it to LAYERS"))
}

/// `None` if the file has no such block.
fn without_released_names(text: &str) -> Option<String> {
    let (before, block) = text.split_once(RELEASED)?;
    Some(format!("{before}{}", block.split_once("\n\n").map_or("", |(_, after)| after)))
}

/// The imports that break the layers, as `importer -> imported`. Both the path as it is written and the file
/// that defines the item must be allowed.
fn layer_violations(files: &[(Module, String)]) -> BTreeSet<String> {
    let sources = Sources::parse(files.to_vec());
    let trimmed = Sources::parse(
        files.iter().filter_map(|(module, text)| Some((module.clone(), without_released_names(text)?))),
    );
    let is_backend = |name: &String| {
        files.iter().any(|(module, _)| module.len() > 2 && module[0] == "backends" && module[1] == *name)
    };
    let is_allowed = |from: &[String], to: &[String]| match (from, to) {
        ([a, from, ..], [b, to, ..]) if a == "backends" && a == b && is_backend(from) => {
            from == to || BETWEEN_BACKENDS.contains(&(from, to))
        }
        ([from, ..], [to, ..]) => from == to || row(from) < row(to),
        _ => true,
    };
    let is_allowed_in_tests = |from: &[String], to: &[String]| {
        IN_TESTS.iter().any(|(folder, target)| from[0] == *folder && to.starts_with(&module(target)))
    };
    let mut violations = BTreeSet::new();
    for (from, source) in &sources.0 {
        let source = trimmed.0.get(from).unwrap_or(source);
        let paths = source.written_paths().map(|path| (path, is_tests(from)));
        for (path, is_test) in paths.chain(source.test_paths.iter().map(|path| (path, true))) {
            let Some(path) = sources.absolute(from, path) else { continue };
            // Without following re-exports, and with.
            for to in [0, 9].into_iter().filter_map(|depth| sources.file_of(&path, depth)) {
                if !(is_allowed(from, &to) || is_test && is_allowed_in_tests(from, &to)) {
                    violations.insert(format!("{} -> {}", from.join("::"), to.join("::")));
                }
            }
        }
    }
    violations
}

fn read(folder: &Path, module: &Module, output: &mut Vec<(Module, String)>) {
    for entry in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        let name = entry.file_stem().unwrap().to_str().unwrap().to_owned();
        if entry.is_dir() {
            read(&entry, &[&module[..], &[name]].concat(), output);
        } else if entry.extension().is_some_and(|extension| extension == "rs") && name != "main" {
            let is_module_root = ["lib", "mod"].contains(&name.as_str());
            let module = if is_module_root { module.clone() } else { [&module[..], &[name]].concat() };
            output.push((module, fs::read_to_string(entry).unwrap()));
        }
    }
}

fn all() -> Vec<(Module, String)> {
    let mut output = Vec::new();
    read(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"), &Module::new(), &mut output);
    output
}

fn without_tests() -> Vec<(Module, String)> {
    all().into_iter().filter(|(module, _)| !is_tests(module)).collect()
}

#[test]
fn imports_follow_the_layers() {
    let violations = layer_violations(&all());
    assert!(violations.is_empty(), "move the imported item down, or its user up: {violations:#?}");
}

#[test]
fn src_contains_only_the_layers_and_the_crate_roots() {
    let entries = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("src")).unwrap();
    let found: BTreeSet<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    let expected = LAYERS.concat().into_iter().chain(["lib.rs", "main.rs"]).map(str::to_owned).collect();
    assert_eq!(found, expected);
}

#[test]
fn detects_imports_that_break_the_layers() {
    let released = format!("{RELEASED}\npub use crate::backends::redis;\n\n");
    let violations = |from: &str, text: &str| {
        let files = [
            ("", ""),
            ("audit", "pub struct A; pub use crate::verdict::V;"),
            ("backends", ""),
            ("backends::kubernetes::k", "pub struct K;"),
            ("backends::memory::m", "pub struct M;"),
            ("backends::redis::r", "pub struct R;"),
            ("boundary", &released),
            ("verdict", "pub struct V;"),
            (from, text),
        ];
        Vec::from_iter(layer_violations(&files.map(|(name, text)| (module(name), text.to_owned()))))
    };
    for (from, text) in [
        ("operator::a", "use crate::verdict::V;"),
        ("backends::built_in", "use super::redis::r::R;"),
        ("backends::service_account::a", "use crate::backends::kubernetes::k::K;"),
        ("boundary::tests", "use crate::backends::memory::m::M;"),
    ] {
        assert_eq!(violations(from, text), [""; 0], "{from}: {text}");
    }
    for (from, text, to) in [
        ("operator::a", "use crate::audit::A;", "audit"),
        ("operator::a", "use crate::audit::V;", "audit"),
        ("boundary::a", "struct B(super::redis::r::R);", "backends::redis::r"),
        ("boundary::a", "pub use crate::backends::memory::m::M;", "backends::memory::m"),
        ("backends::mysql::a", "use crate::backends::redis::r::R;", "backends::redis::r"),
        ("verdict::a", "#[cfg(test)] mod tests { use crate::audit::A; }", "audit"),
        ("verdict::a", &format!("{released}use crate::audit::A;"), "audit"),
    ] {
        assert_eq!(violations(from, text), [format!("{from} -> {to}")], "{text}");
    }
}

#[test]
fn imports_are_acyclic() {
    let imports_graph = Sources::parse(without_tests()).imports_graph();
    assert!(imports_graph.len() > 100, "{} files import others", imports_graph.len());
    assert_eq!(cycles(folders(&imports_graph)), Graph::new(), "folders");
    assert_eq!(cycles(imports_graph), Graph::new(), "files");
}

#[test]
fn mod_rs_contains_only_declarations_and_reexports() {
    let files = without_tests();
    let is_folder = |module: &Module| {
        files.iter().any(|(other, _)| other.len() > module.len() && other.starts_with(module))
    };
    for (module, text) in files.iter().filter(|(module, _)| is_folder(module)) {
        for item in &syn::parse_file(text).unwrap().items {
            let is_declaration = match item {
                Item::Mod(item) => item.content.is_none(),
                Item::Use(item) => !matches!(item.vis, Visibility::Inherited),
                _ => false,
            };
            assert!(
                is_declaration,
                "src/{}/mod.rs has more than `mod` and `pub use` lines: give it a file of its own",
                module.join("/")
            );
        }
    }
}

/// Includes cycles through re-exports, qualified paths and macro arguments.
#[test]
fn detects_import_cycle_between_two_files() {
    let count = |a: &str, b: &str| {
        let files =
            [("", "mod a; mod folder;"), ("folder", "mod b; pub use b::B;"), ("a", a), ("folder::b", b)];
        let imports_graph =
            Sources::parse(files.map(|(name, text)| (module(name), text.to_owned()))).imports_graph();
        (cycles(imports_graph.clone()).len(), cycles(folders(&imports_graph)).len())
    };
    assert_eq!(count("use crate::folder::B; pub struct A;", "pub struct B;"), (0, 0));
    for b in [
        "use crate::a::A; struct B;",
        "struct B(crate::a::A);",
        "struct B; fn f() { g!(1, crate::a::A) }",
        "use crate::a; struct B(a::A);",
    ] {
        assert_eq!(count("use crate::folder::B; pub struct A;", b), (2, 2), "{b}");
        assert_eq!(count("use crate::folder; pub struct A(folder::B);", b), (2, 2), "{b}");
    }
    assert_eq!(
        count("use crate::folder::B; pub struct A;", "struct B; #[cfg(test)] mod tests { use crate::a::A; }"),
        (0, 0)
    );
}
