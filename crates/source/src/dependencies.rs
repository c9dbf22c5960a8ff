//! Reads the names in a project's lists of dependencies.

use std::{
    path::Path,
    sync::{Arc, LazyLock, OnceLock},
};

use fencedlock_catalog::systems::Language;
use regex::bytes::Regex;

use super::syntax::{LazyRegex, compile, lossy};

/// The end of a file's name, its language, and the expression whose groups are dependencies.
const FORMATS: &[(&[&str], Language, &str)] = &[
    (
        &["go.mod"],
        Language::Go,
        r"^\s*(?:require\s+)?(\S+) v\d\S*\s*$",
    ),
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
    (
        &[".csproj", "Packages.props"],
        Language::CSharp,
        r#"<Package\w+\s+Include="([^"]+)"#,
    ),
    (&["package.json"], Language::JavaScript, VERSIONED),
    (&["composer.json"], Language::Php, VERSIONED),
    (
        &[".prisma"],
        Language::JavaScript,
        r#"^\s*provider\s*=\s*"([\w-]+)"#,
    ),
    (
        &["Cargo.toml"],
        Language::Rust,
        r#"^([\w-]+)(?:\.workspace)?\s*=|"(postgres|mysql|sqlite)""#,
    ),
    (
        &["requirements.txt", "pyproject.toml", "Pipfile", "setup.cfg"],
        Language::Python,
        r#"^\s*["']?([A-Za-z][\w.-]*)\s*(?:[<>=~!\[;"'#]|$)|[\[,]\s*["']([A-Za-z][\w.-]*)\s*[<>=~!\["']"#,
    ),
];
const VERSIONED: &str =
    r#""([@\w./-]+)"\s*:\s*"(?:[\^~><=*\d]|v\d|workspace:|catalog:|npm:|dev-|latest)"#;

/// The parts of a file that list dependencies for development: of npm and Composer, Cargo, Bundler, Gradle and Maven.
static DEVELOPMENT: LazyRegex = LazyLock::new(|| {
    compile(concat!(
        r#""(?:devDependencies|require-dev)"\s*:\s*\{[^}]*"#,
        r"|^\[dev-dependencies\].*(?:\n(?:[^\[\n].*)?)*",
        r"|^group(?:[ ,]+:(?:development|test))+ do\b(?s:.*?)^end\b",
        r"|^[ \t]*test(?:Implementation|RuntimeOnly)\b.*",
        r"|<artifactId>[^<]*</artifactId>\s*(?:<version>[^<]*</version>\s*)?<scope>test<",
    ))
});

/// The dependencies that one file lists.
#[derive(Debug)]
pub struct DependencyFile {
    pub(super) name: Arc<str>,
    pub(super) language: Language,
    /// Each name with its line.
    pub(super) dependencies: Vec<(String, u32)>,
    /// Those that are only for development and tests.
    pub(super) development: Vec<(String, u32)>,
}

fn format_of(path: &Path) -> Option<usize> {
    let name = path.file_name()?.to_str()?;
    let is_requirements = path.extension().is_some_and(|extension| extension == "txt")
        && (name.starts_with("requirements")
            || path
                .parent()
                .is_some_and(|parent| parent.ends_with("requirements")));
    let name = if is_requirements {
        "requirements.txt"
    } else {
        name
    };

    FORMATS
        .iter()
        .position(|(endings, ..)| endings.iter().any(|ending| name.ends_with(ending)))
}

/// Whether a file lists the dependencies of a program.
pub fn is_dependency_file(path: &Path) -> bool {
    format_of(path).is_some()
}

impl DependencyFile {
    /// Returns `None` for any other file. The text starts at `first_line`.
    pub fn read(name: &Arc<str>, text: &[u8], first_line: u32) -> Option<Self> {
        static COMPILED: [OnceLock<Option<Regex>>; FORMATS.len()] =
            [const { OnceLock::new() }; FORMATS.len()];

        let format = format_of(Path::new(&**name))?;
        let (_, language, pattern) = FORMATS[format];
        let pattern = COMPILED[format].get_or_init(|| compile(pattern)).as_ref()?;

        let sections = DEVELOPMENT
            .iter()
            .flat_map(|section| section.find_iter(text));
        let sections: Vec<_> = sections.map(|found| found.range()).collect();
        let is_for_development = |at: usize| {
            let next = sections.partition_point(|section| section.end <= at);
            sections
                .get(next)
                .is_some_and(|section| section.start <= at)
        };

        let (mut dependencies, mut development, mut start) = (Vec::new(), Vec::new(), 0);
        for (line, text) in (first_line..).zip(text.split(|byte| *byte == b'\n')) {
            let names = pattern
                .captures_iter(text)
                .filter_map(|found| found.iter().skip(1).flatten().next());
            for name in names {
                let list = if is_for_development(start + name.start()) {
                    &mut development
                } else {
                    &mut dependencies
                };
                list.push((lossy(name.as_bytes()), line));
            }
            start += text.len() + 1;
        }

        Some(Self {
            name: name.clone(),
            language,
            dependencies,
            development,
        })
    }

    /// The directory of the program that has these dependencies.
    pub(super) fn directory(&self) -> &Path {
        let directory = Path::new(&*self.name)
            .parent()
            .unwrap_or_else(|| Path::new(""));
        let is_part = ["prisma", "requirements", "gradle"]
            .iter()
            .any(|name| directory.ends_with(name));
        directory.parent().filter(|_| is_part).unwrap_or(directory)
    }
}
