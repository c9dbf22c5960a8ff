//! Reads the names in a project's lists of dependencies.

use std::{
    path::Path,
    sync::{Arc, OnceLock},
};

use fencedlock_catalog::systems::Language;
use regex::bytes::Regex;

use super::syntax::{compile, lossy};

/// The end of a file's name, its language, and the expression whose groups are dependencies.
const FORMATS: &[(&[&str], Language, &str)] = &[
    (&["go.mod"], Language::Go, r"^\s*(?:require\s+)?(\S+) v\d\S*\s*$"),
    (
        &["Gemfile", ".gemspec"],
        Language::Ruby,
        r#"^\s*(?:gem|\w+\.add_(?:runtime_)?dependency)[\s(]+["']([^"']+)"#,
    ),
    (&["pom.xml"], Language::Java, r"<artifactId>\s*([^<\s]+)"),
    (
        &["build.gradle", "build.gradle.kts", ".versions.toml"],
        Language::Java,
        r#"^[^/#\n]*?["']([\w.-]+:[a-zA-Z][\w.-]*)"#,
    ),
    (&[".csproj", "Packages.props"], Language::CSharp, r#"<Package\w+\s+Include="([^"]+)"#),
    (&["package.json"], Language::JavaScript, VERSIONED),
    (&["composer.json"], Language::Php, VERSIONED),
    (&[".prisma"], Language::JavaScript, r#"^\s*provider\s*=\s*"([\w-]+)"#),
    (&["Cargo.toml"], Language::Rust, r#"^([\w-]+)(?:\.workspace)?\s*=|"(postgres|mysql|sqlite)""#),
    (
        &["requirements.txt", "pyproject.toml", "Pipfile", "setup.cfg"],
        Language::Python,
        r#"^\s*["']?([A-Za-z][\w.-]*)\s*(?:[<>=~!\[;"'#]|$)|[\[,]\s*["']([A-Za-z][\w.-]*)\s*[<>=~!\["']"#,
    ),
];
const VERSIONED: &str = r#""([@\w./-]+)"\s*:\s*"(?:[\^~><=*\d]|v\d|workspace:|catalog:|npm:|dev-|latest)"#;

/// The dependencies that one file lists.
#[derive(Debug)]
pub struct DependencyFile {
    pub(super) name: Arc<str>,
    pub(super) language: Language,
    /// Each name with its line.
    pub(super) dependencies: Vec<(String, u32)>,
}

fn format_of(path: &Path) -> Option<usize> {
    let name = path.file_name()?.to_str()?;
    let is_requirements = path.extension().is_some_and(|extension| extension == "txt")
        && (name.starts_with("requirements")
            || path.parent().is_some_and(|parent| parent.ends_with("requirements")));
    let name = if is_requirements { "requirements.txt" } else { name };
    FORMATS.iter().position(|(endings, ..)| endings.iter().any(|ending| name.ends_with(ending)))
}

/// Whether a file lists the dependencies of a program.
pub(crate) fn is_dependency_file(path: &Path) -> bool {
    format_of(path).is_some()
}

impl DependencyFile {
    /// Returns `None` for any other file. The text starts at `first_line`.
    pub(crate) fn read(name: &Arc<str>, text: &[u8], first_line: u32) -> Option<Self> {
        static COMPILED: [OnceLock<Option<Regex>>; FORMATS.len()] =
            [const { OnceLock::new() }; FORMATS.len()];
        let format = format_of(Path::new(&**name))?;
        let (_, language, pattern) = FORMATS[format];
        let pattern = COMPILED[format].get_or_init(|| compile(pattern)).as_ref()?;
        let mut dependencies = Vec::new();
        for (line, text) in (first_line..).zip(text.split(|byte| *byte == b'\n')) {
            let names = pattern.captures_iter(text).filter_map(|found| found.iter().skip(1).flatten().next());
            dependencies.extend(names.map(|name| (lossy(name.as_bytes()), line)));
        }
        Some(Self { name: name.clone(), language, dependencies })
    }

    /// The directory of the program that has these dependencies.
    pub(super) fn directory(&self) -> &Path {
        let directory = Path::new(&*self.name).parent().unwrap_or_else(|| Path::new(""));
        let is_part = ["prisma", "requirements", "gradle"].iter().any(|name| directory.ends_with(name));
        directory.parent().filter(|_| is_part).unwrap_or(directory)
    }
}
