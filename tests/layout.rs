//! Checks the rules of the layout that Cargo cannot: no crate has import cycles between files or folders, a
//! `mod.rs` or `lib.rs` has only declarations and re-exports, the facade names each item, and some crates do not
//! depend on others.
//!
//! Each `use` line and path is resolved through re-exports to the defining file. Test code is ignored.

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
    process::Command,
};

use serde_json::Value;
use syn::{
    Attribute, Item, UseTree, Visibility,
    visit::{self, Visit},
};

const FACADE: &str = "fencedlock";

/// The crates that know particular stores.
const STORES: &[&str] = &[
    "fencedlock-kubernetes",
    "fencedlock-memory",
    "fencedlock-mysql",
    "fencedlock-postgres",
    "fencedlock-redis",
    "fencedlock-registry",
];

/// The crates that are no part of the product.
const FOR_DEVELOPMENT: &[&str] = &[
    "fencedlock-lab",
    "fencedlock-memory",
    "fencedlock-test-servers",
    "fencedlock-testkit",
];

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
    has_glob_reexport: bool,
}

impl Source {
    fn written_paths(&self) -> impl Iterator<Item = &Vec<String>> {
        self.imports
            .iter()
            .map(|(_, path)| path)
            .chain(self.paths.iter().filter(|path| path.len() > 1))
    }
}

fn is_for_tests(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|attribute| {
        attribute.path().is_ident("cfg")
            && attribute
                .parse_args::<syn::Ident>()
                .is_ok_and(|ident| ident == "test")
    })
}

fn flatten_use_tree(tree: &UseTree, prefix: &[String], output: &mut Vec<(String, Vec<String>)>) {
    let with = |ident: &syn::Ident| [prefix, &[ident.to_string()]].concat();
    match tree {
        UseTree::Path(path) => flatten_use_tree(&path.tree, &with(&path.ident), output),
        UseTree::Group(group) => group
            .items
            .iter()
            .for_each(|tree| flatten_use_tree(tree, prefix, output)),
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
        if !is_for_tests(attributes) {
            self.defines.extend(name.map(ToString::to_string));
            visit::visit_item(self, item);
        }
    }

    fn visit_item_use(&mut self, item: &'ast syn::ItemUse) {
        let mut imports = Vec::new();
        flatten_use_tree(&item.tree, &[], &mut imports);
        self.has_glob_reexport |= matches!(item.vis, Visibility::Public(_))
            && imports.iter().any(|(name, _)| name == "*");
        self.imports.extend(imports);
    }

    fn visit_path(&mut self, path: &'ast syn::Path) {
        self.paths.push(
            path.segments
                .iter()
                .map(|segment| segment.ident.to_string())
                .collect(),
        );
        visit::visit_path(self, path);
    }

    fn visit_macro(&mut self, item: &'ast syn::Macro) {
        let tokens = item.tokens.to_string().replace(" :: ", "::");
        let words = tokens.split(|c: char| !(c.is_alphanumeric() || c == '_' || c == ':'));
        self.paths
            .extend(words.map(|word| word.split("::").map(str::to_owned).collect()));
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
        Self(
            files
                .into_iter()
                .map(|(module, text)| (module, read(&text)))
                .collect(),
        )
    }

    /// Resolves a path in `module` to one from the crate root. Returns `None` for paths outside the crate.
    fn absolute(&self, module: &Module, path: &[String]) -> Option<Vec<String>> {
        let supers = path
            .iter()
            .take_while(|segment| *segment == "super")
            .count();
        match path.first()?.as_str() {
            "crate" => Some(path[1..].to_vec()),
            "self" => Some([module, &path[1..]].concat()),
            "super" => Some(
                [
                    &module[..module.len().checked_sub(supers)?],
                    &path[supers..],
                ]
                .concat(),
            ),
            child
                if self
                    .0
                    .contains_key(&[&module[..], &[child.to_owned()]].concat()) =>
            {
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
        let len = (0..=path.len())
            .rev()
            .find(|len| self.0.contains_key(&path[..*len]))?;
        let module = path[..len].to_vec();
        let Some(name) = path.get(len) else {
            return Some(module);
        };
        let source = &self.0[&module];
        if source.defines.contains(name) || depth == 0 {
            return Some(module);
        }
        let reexported = source
            .imports
            .iter()
            .filter(|(imported, _)| imported == name || imported == "*")
            .find_map(|(imported, import)| {
                let absolute = self.absolute(&module, import)?;
                let rest = if imported == "*" {
                    &path[len..]
                } else {
                    &path[len + 1..]
                };
                self.file_of(&[absolute, rest.to_vec()].concat(), depth - 1)
            });
        // A name that is neither defined nor imported here is generated by a macro.
        reexported.or(Some(module))
    }

    fn imports_graph(&self) -> Graph {
        let mut imports_graph = Graph::new();
        for (module, source) in &self.0 {
            let is_module_root = self
                .0
                .keys()
                .any(|other| other.len() > module.len() && other.starts_with(module));
            for path in source.written_paths().filter(|_| !is_module_root) {
                let Some(file) = self
                    .absolute(module, path)
                    .and_then(|path| self.file_of(&path, 9))
                else {
                    continue;
                };
                // Importing a folder's module is not a dependency; only the items used from it are.
                let is_folder = self
                    .0
                    .keys()
                    .any(|other| other.len() > file.len() && other.starts_with(&file));
                if file != *module && !is_folder {
                    imports_graph
                        .entry(module.clone())
                        .or_default()
                        .insert(file);
                }
            }
        }
        imports_graph
    }
}

/// Lifts the file graph to folders: each edge is placed at the level where its two paths diverge.
fn folders(imports_graph: &Graph) -> Graph {
    let mut folders = Graph::new();
    for (from, to) in imports_graph
        .iter()
        .flat_map(|(from, all)| all.iter().map(move |to| (from, to)))
    {
        let common = from.iter().zip(to).take_while(|(a, b)| a == b).count();
        folders
            .entry(from[..=common].to_vec())
            .or_default()
            .insert(to[..=common].to_vec());
    }
    folders
}

/// The subgraph of modules that are in a cycle or depend on one.
fn cycles(mut imports_graph: Graph) -> Graph {
    loop {
        let sinks: BTreeSet<_> = imports_graph
            .values()
            .flatten()
            .filter(|to| !imports_graph.contains_key(*to))
            .cloned()
            .collect();
        if sinks.is_empty() {
            return imports_graph;
        }
        imports_graph
            .values_mut()
            .for_each(|all| all.retain(|to| !sinks.contains(to)));
        imports_graph.retain(|_, all| !all.is_empty());
    }
}

/// The name of a public struct or enum, and the names in the types of its public fields.
fn public_type(item: &Item) -> Option<(String, BTreeSet<String>)> {
    let is_public = |visibility: &Visibility| matches!(visibility, Visibility::Public(_));
    let (name, fields): (_, Vec<_>) = match item {
        Item::Struct(item) if is_public(&item.vis) => (
            &item.ident,
            item.fields
                .iter()
                .filter(|field| is_public(&field.vis))
                .collect(),
        ),
        Item::Enum(item) if is_public(&item.vis) => (
            &item.ident,
            item.variants
                .iter()
                .flat_map(|variant| &variant.fields)
                .collect(),
        ),
        _ => return None,
    };

    let mut source = Source::default();
    fields.iter().for_each(|field| source.visit_type(&field.ty));
    Some((
        name.to_string(),
        source.paths.into_iter().flatten().collect(),
    ))
}

fn module(name: &str) -> Module {
    name.split("::")
        .filter(|segment| !segment.is_empty())
        .map(str::to_owned)
        .collect()
}

fn is_tests(module: &Module) -> bool {
    module.iter().any(|segment| segment == "tests")
}

fn read(folder: &Path, module: &Module, output: &mut Vec<(Module, String)>) {
    for entry in fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path())
    {
        let name = entry.file_stem().unwrap().to_str().unwrap().to_owned();
        if entry.is_dir() {
            read(&entry, &[&module[..], &[name]].concat(), output);
        } else if entry.extension().is_some_and(|extension| extension == "rs") && name != "main" {
            let is_module_root = ["lib", "mod"].contains(&name.as_str());
            let module = if is_module_root {
                module.clone()
            } else {
                [&module[..], &[name]].concat()
            };
            output.push((module, fs::read_to_string(entry).unwrap()));
        }
    }
}

/// A member of the workspace.
struct Crate {
    name: String,
    /// The source of each module, without the `tests` modules.
    files: Vec<(Module, String)>,
    /// Without those that only its tests use.
    dependencies: Vec<String>,
    dev_dependencies: Vec<String>,
}

impl Crate {
    fn from_metadata(package: &Value) -> Self {
        let name_of = |value: &Value| value["name"].as_str().unwrap().to_owned();
        let folder = Path::new(package["manifest_path"].as_str().unwrap()).with_file_name("src");
        let mut files = Vec::new();
        read(&folder, &Module::new(), &mut files);
        files.retain(|(module, _)| !is_tests(module));
        let listed = |is_dev: bool| {
            let all = package["dependencies"].as_array().unwrap().iter();
            all.filter(|dependency| (dependency["kind"] == "dev") == is_dev)
                .map(name_of)
                .collect()
        };
        Self {
            name: name_of(package),
            files,
            dependencies: listed(false),
            dev_dependencies: listed(true),
        }
    }

    fn assert_independent_of(&self, others: &[&str]) {
        let found: Vec<_> = self
            .dependencies
            .iter()
            .filter(|name| others.contains(&name.as_str()))
            .collect();
        assert!(
            found.is_empty(),
            "{} may use {found:?} only in [dev-dependencies]",
            self.name
        );
    }
}

fn crates() -> Vec<Crate> {
    let arguments = ["metadata", "--format-version=1", "--no-deps", "--offline"];
    let output = Command::new(env!("CARGO"))
        .args(arguments)
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let metadata: Value = serde_json::from_slice(&output.stdout).unwrap();
    metadata["packages"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|package| package["targets"][0]["kind"][0] != "example")
        .map(Crate::from_metadata)
        .collect()
}

fn crate_named(name: &str) -> Crate {
    crates()
        .into_iter()
        .find(|member| member.name == name)
        .unwrap_or_else(|| panic!("there is no crate {name}"))
}

/// The members that Cargo may compile for a crate's tests, directly or not.
fn compiled_for_tests_of(name: &str, crates: &[Crate]) -> BTreeSet<String> {
    let member = |name: &str| crates.iter().find(|member| member.name == name);
    let tested = member(name).unwrap();
    let mut pending: Vec<_> = tested
        .dependencies
        .iter()
        .chain(&tested.dev_dependencies)
        .collect();
    let mut compiled = BTreeSet::new();
    while let Some(next) = pending.pop() {
        if let Some(member) = member(next)
            && compiled.insert(member.name.clone())
        {
            pending.extend(&member.dependencies);
        }
    }
    compiled
}

#[test]
fn imports_are_acyclic() {
    let mut importers = 0;
    for Crate { name, files, .. } in crates() {
        let imports_graph = Sources::parse(files).imports_graph();
        importers += imports_graph.len();
        assert_eq!(
            cycles(folders(&imports_graph)),
            Graph::new(),
            "folders of {name}"
        );
        assert_eq!(cycles(imports_graph), Graph::new(), "files of {name}");
    }
    assert!(importers > 100, "{importers} files import others");
}

#[test]
fn mod_rs_and_lib_rs_contain_only_declarations_and_reexports() {
    for Crate { name, files, .. } in crates() {
        let is_folder = |module: &Module| {
            files
                .iter()
                .any(|(other, _)| other.len() > module.len() && other.starts_with(module))
        };
        for (module, text) in files
            .iter()
            .filter(|(module, _)| module.is_empty() || is_folder(module))
        {
            for item in &syn::parse_file(text).unwrap().items {
                let is_declaration = match item {
                    Item::Mod(item) => item.content.is_none(),
                    Item::Use(item) => !matches!(item.vis, Visibility::Inherited),
                    _ => false,
                };
                assert!(
                    is_declaration,
                    "{name}: the root file of src/{} has more than `mod` and `pub use` lines: give the rest a file of its own",
                    module.join("/")
                );
            }
        }
    }
}

#[test]
fn the_facade_names_each_item_that_it_exports() {
    for (module, source) in Sources::parse(crate_named(FACADE).files).0 {
        assert!(
            !source.has_glob_reexport,
            "a `*` in {module:?} would release every later item too"
        );
    }
}

#[test]
fn the_facade_hides_only_the_command_line() {
    for (module, text) in crate_named(FACADE).files {
        let unexpected = text.replace("#[doc(hidden)]\npub mod cli;", "");
        assert!(
            !unexpected.contains("doc(hidden)"),
            "{module:?} hides an item: import it from its own crate instead"
        );
    }
}

#[test]
fn the_facade_exports_every_type_in_the_custom_resources() {
    let mut types = Vec::new();
    for (module, text) in crate_named("fencedlock-core").files {
        if module
            .first()
            .is_some_and(|folder| folder == "api" || folder == "epoch")
        {
            types.extend(
                syn::parse_file(&text)
                    .unwrap()
                    .items
                    .iter()
                    .filter_map(public_type),
            );
        }
    }

    let facade = Sources::parse(crate_named(FACADE).files).0;
    let exported: Vec<_> = ["api", "epoch"]
        .into_iter()
        .flat_map(|name| &facade[&module(name)].imports)
        .map(|(name, _)| name)
        .collect();

    for (name, parts) in types.iter().filter(|(name, _)| exported.contains(&name)) {
        let missing: Vec<_> = types
            .iter()
            .map(|(other, _)| other)
            .filter(|other| parts.contains(*other) && !exported.contains(other))
            .collect();
        assert!(
            missing.is_empty(),
            "{name} contains {missing:?}, which the facade does not export"
        );
    }
    assert!(
        types
            .iter()
            .any(|(name, parts)| name == "FencedLockStatus" && parts.contains("Grant"))
    );
}

#[test]
fn the_root_uses_each_of_its_dependencies() {
    let root = crate_named(FACADE);

    for dependency in &root.dependencies {
        let path = format!("{}::", dependency.replace('-', "_"));
        assert!(
            root.files.iter().any(|(_, text)| text.contains(&path)),
            "nothing in src uses {dependency}: remove it, or move it to [dev-dependencies]"
        );
    }
}

#[test]
fn the_operator_and_the_audit_depend_on_no_store() {
    crate_named("fencedlock-audit").assert_independent_of(STORES);
    crate_named("fencedlock-operator").assert_independent_of(STORES);
    crate_named("fencedlock-source").assert_independent_of(STORES);
}

#[test]
fn the_product_depends_on_no_development_crate() {
    for member in crates()
        .iter()
        .filter(|member| !FOR_DEVELOPMENT.contains(&member.name.as_str()))
    {
        member.assert_independent_of(FOR_DEVELOPMENT);
    }
}

/// Otherwise an edit of one store would rebuild the whole product before that store's unit tests run.
#[test]
fn the_tests_of_a_store_compile_neither_the_facade_nor_the_operator_nor_the_audit() {
    let crates = crates();
    for store in STORES {
        let compiled = compiled_for_tests_of(store, &crates);
        assert!(
            compiled.contains("fencedlock-store"),
            "{store}: {compiled:?}"
        );
        for large in [
            FACADE,
            "fencedlock-audit",
            "fencedlock-operator",
            "fencedlock-source",
        ] {
            assert!(
                !compiled.contains(large),
                "the tests of {store} compile {large}: {compiled:?}"
            );
        }
    }
}

#[test]
fn the_testkit_depends_on_no_other_member() {
    assert_eq!(
        compiled_for_tests_of("fencedlock-testkit", &crates()),
        BTreeSet::new()
    );
}

#[test]
fn detects_glob_reexports() {
    let has_glob = |text: &str| {
        Sources::parse([(Module::new(), text.to_owned())]).0[&Module::new()].has_glob_reexport
    };
    assert!(has_glob("pub mod inline { pub use other::{A, b::*}; }"));
    assert!(!has_glob("use other::*; pub use other::A;"));
}

/// Includes cycles through re-exports, qualified paths and macro arguments.
#[test]
fn detects_import_cycle_between_two_files() {
    let count = |a: &str, b: &str| {
        let files = [
            ("", "mod a; mod folder;"),
            ("folder", "mod b; pub use b::B;"),
            ("a", a),
            ("folder::b", b),
        ];
        let imports_graph =
            Sources::parse(files.map(|(name, text)| (module(name), text.to_owned())))
                .imports_graph();
        (
            cycles(imports_graph.clone()).len(),
            cycles(folders(&imports_graph)).len(),
        )
    };
    assert_eq!(
        count("use crate::folder::B; pub struct A;", "pub struct B;"),
        (0, 0)
    );
    for b in [
        "use crate::a::A; struct B;",
        "struct B(crate::a::A);",
        "struct B; fn f() { g!(1, crate::a::A) }",
        "use crate::a; struct B(a::A);",
    ] {
        assert_eq!(
            count("use crate::folder::B; pub struct A;", b),
            (2, 2),
            "{b}"
        );
        assert_eq!(
            count("use crate::folder; pub struct A(folder::B);", b),
            (2, 2),
            "{b}"
        );
    }
    assert_eq!(
        count(
            "use crate::folder::B; pub struct A;",
            "struct B; #[cfg(test)] mod tests { use crate::a::A; }"
        ),
        (0, 0)
    );
}
