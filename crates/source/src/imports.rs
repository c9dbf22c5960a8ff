//! Finds the module from which a file imports a name.

use std::{path::Path, sync::LazyLock};

use fencedlock_catalog::systems::Language;

use super::{
    lexer::SourceText,
    syntax::{LazyRegex, compile, lossy},
};

/// The parts of a module's path.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Module(Vec<String>);

impl Module {
    /// Reads a path in any language's notation. A relative one starts at the directory of `file`.
    fn new(path: &str, file: &str) -> Self {
        const IGNORED: &[&str] = &["", "@", "~", "crate", "super", "index", "js", "ts"];

        let rest = path.trim_start_matches(['.', '/']);
        let levels = match &path[..path.len() - rest.len()] {
            dots if dots.contains('/') => 1 + dots.matches("..").count(),
            dots => dots.len(),
        };
        let directory = Path::new(file).ancestors().nth(levels);
        let directory = directory.filter(|_| levels > 0).and_then(Path::to_str);

        let parts = directory.into_iter().chain([rest]);
        let parts = parts.flat_map(|path| path.split(['.', '/', '\\', ':']));
        let parts = parts.filter(|part| !IGNORED.contains(part));
        Self(parts.map(str::to_owned).collect())
    }

    /// Whether both can be one module. Each import may start its path at another directory.
    pub(super) fn may_be(&self, other: &Self) -> bool {
        self.0.ends_with(&other.0) || other.0.ends_with(&self.0)
    }
}

impl SourceText<'_> {
    /// The module from which this file, whose path is `file`, imports a name.
    pub(super) fn module_of(&self, name: &str, file: &str) -> Option<Module> {
        static IMPORT: LazyRegex = LazyLock::new(|| {
            compile(concat!(
                r#"\A\s*(?:from ([\w.]+) import|import [^;'"()=]*?\sfrom ["']([^"']+)"#,
                r#"|(?:const|let|var) [^=]+= require\(["']([^"']+)|(?:import|use) ([\w.:\\]+)[.:\\]\w+;?\s*$)"#,
            ))
        });
        static GO: LazyRegex =
            LazyLock::new(|| compile(r#"^(?:import )?\s*"([\w./-]+)/(\w+)"\s*$"#));
        const MAX_IMPORT_LEN: usize = 2000;

        if self.language == Language::Go {
            let imports = &self.code[..self.code.len().min(MAX_IMPORT_LEN * 4)];
            let mut imports = GO.as_ref()?.captures_iter(imports);
            let found = imports.find(|found| &found[2] == name.as_bytes())?;
            return Some(Module::new(&lossy(&found[1]), file));
        }

        let first = self.occurrences(name.as_bytes()).next()?;
        let start = self.enclosing_lines(first).last()?.start;
        let statement = &self.code[start..self.code.len().min(start + MAX_IMPORT_LEN)];

        let groups = IMPORT.as_ref()?.captures(statement)?;
        let path = groups.iter().skip(1).flatten().next()?;
        Some(Module::new(&lossy(path.as_bytes()), file))
    }
}
