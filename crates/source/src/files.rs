//! Decides whether a file is an application's own source code, and in which language.

use std::{path::Path, sync::LazyLock};

use fencedlock_catalog::systems::Language;
use fencedlock_core::util::text::normalized;

use super::{
    names,
    syntax::{LazyRegex, compile, is_match},
};

/// The support for a source file's language.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SourceKind {
    Supported(Language),
    /// The name of a language for which there are no patterns.
    Unsupported(&'static str),
}

/// Directories that hold only tests.
const TEST_DIRECTORIES: &[&str] = &[
    "test",
    "tests",
    "__tests__",
    "testing",
    "spec",
    "e2e",
    "fixtures",
    "mocks",
    "__mocks__",
];
/// Directories of other projects' code.
const VENDOR_DIRECTORIES: &[&str] = &[
    "vendor",
    "vendored",
    "_vendor",
    "third_party",
    "third-party",
    "node_modules",
    "site-packages",
];

/// The extensions of PHP files in Drupal and older applications, which other tools use too.
const PHP_EXTENSIONS: &[&str] = &["module", "inc", "install", "theme", "engine", "profile"];

/// Whether a directory or file is named like code that supports tests, such as `test-utils` or `TestSupport`.
fn is_test_support(name: &str) -> bool {
    const KINDS: &[&str] = &[
        "base", "common", "data", "env", "fixture", "helper", "kit", "lib", "suite", "support",
        "util",
    ];
    normalized(name)
        .strip_prefix("test")
        .is_some_and(|kind| KINDS.contains(&kind.trim_end_matches('s')))
}

/// Whether an XML file or its directory is named like those of MyBatis.
fn is_mapper(path: &Path) -> bool {
    let path = path.to_string_lossy().to_ascii_lowercase();
    ["mapper", "mybatis", "sqlmap", "dao"]
        .iter()
        .any(|word| path.contains(word))
}

/// The language of a file, wherever it is.
pub fn kind_of(path: &Path) -> Option<SourceKind> {
    let is_ruby = path.ends_with("Rakefile");
    Some(
        match if is_ruby {
            "rb"
        } else {
            path.extension()?.to_str()?
        } {
            "java" => SourceKind::Supported(Language::Java),
            "kts"
                if path
                    .with_extension("")
                    .extension()
                    .is_some_and(|inner| inner == "gradle") =>
            {
                return None;
            }
            "kt" | "kts" => SourceKind::Supported(Language::Kotlin),
            "py" | "pyw" => SourceKind::Supported(Language::Python),
            "go" => SourceKind::Supported(Language::Go),
            "rb" | "rake" | "ru" | "thor" => SourceKind::Supported(Language::Ruby),
            "js" | "mjs" | "cjs" | "jsx" => SourceKind::Supported(Language::JavaScript),
            "ts" | "mts" | "cts" | "tsx" => SourceKind::Supported(Language::TypeScript),
            "rs" => SourceKind::Supported(Language::Rust),
            "cs" => SourceKind::Supported(Language::CSharp),
            "php" | "phtml" => SourceKind::Supported(Language::Php),
            other if PHP_EXTENSIONS.contains(&other) => SourceKind::Supported(Language::Php),
            "sql" | "psql" | "pgsql" => SourceKind::Supported(Language::Sql),
            "xml" if is_mapper(path) => SourceKind::Supported(Language::Xml),
            "sh" | "bash" | "zsh" | "ksh" | "fish" | "bat" | "cmd" => {
                SourceKind::Unsupported("shell scripts")
            }
            "ps1" | "psm1" => SourceKind::Unsupported("PowerShell"),
            "ex" | "exs" => SourceKind::Unsupported("Elixir"),
            "erl" => SourceKind::Unsupported("Erlang"),
            "scala" | "sc" => SourceKind::Unsupported("Scala"),
            "groovy" => SourceKind::Unsupported("Groovy"),
            "clj" | "cljc" => SourceKind::Unsupported("Clojure"),
            "c" | "cc" | "cpp" | "cxx" => SourceKind::Unsupported("C and C++"),
            "pl" | "pm" => SourceKind::Unsupported("Perl"),
            "lua" => SourceKind::Unsupported("Lua"),
            "fs" | "fsx" | "vb" => SourceKind::Unsupported("F# and Visual Basic"),
            "swift" | "dart" | "hs" | "ml" | "cr" | "nim" | "zig" | "jl" | "r" | "R" | "coffee"
            | "gleam" | "tcl" | "vue" | "svelte" | "astro" | "razor" | "cshtml" | "jsp"
            | "ipynb" => SourceKind::Unsupported("this language"),
            _ => return None,
        },
    )
}

/// The language of a file with this text. A script's first line takes precedence over its name.
pub fn kind_of_text(path: &Path, text: &[u8]) -> Option<SourceKind> {
    let Some(line) = text
        .strip_prefix(b"#!")
        .filter(|rest| !rest.starts_with(b"["))
    else {
        let is_shared = path
            .extension()
            .is_some_and(|own| PHP_EXTENSIONS.iter().any(|php| own == *php));
        return kind_of(path)
            .filter(|_| !is_shared || memchr::memmem::find(text, b"<?php").is_some());
    };

    let line = String::from_utf8_lossy(
        &line[..memchr::memchr(b'\n', line).unwrap_or(line.len()).min(200)],
    );

    let by_name = kind_of(path);
    let by_line = line
        .split(['/', ' ', '\t', '\r'])
        .find_map(language_of_interpreter)
        .map(SourceKind::Supported);
    let is_named = matches!(by_name, Some(SourceKind::Supported(_)));

    Some(
        by_line
            .filter(|_| !is_named)
            .or(by_name)
            .unwrap_or(SourceKind::Unsupported("this script's language")),
    )
}

/// The language of a program in a `#!` line, such as `python3.12`.
fn language_of_interpreter(word: &str) -> Option<Language> {
    Some(
        match word.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.') {
            "python" | "pypy" | "uv" => Language::Python,
            "ruby" | "rails" | "rake" => Language::Ruby,
            "node" | "nodejs" => Language::JavaScript,
            "deno" | "bun" | "tsx" | "ts-node" => Language::TypeScript,
            "php" => Language::Php,
            _ => return None,
        },
    )
}

fn directories(path: &Path) -> impl Iterator<Item = &Path> {
    path.ancestors()
        .skip(1)
        .filter(|directory| directory.file_name().is_some())
}

/// Whether a file is in a folder that by convention holds only tests. `ab-test` is none.
pub fn is_in_test_directory(path: &Path) -> bool {
    directories(path).any(|directory| {
        let name = directory.file_name().unwrap_or_default().to_string_lossy();
        let is_source_set = name.ends_with("Test")
            && directory
                .parent()
                .is_some_and(|parent| parent.ends_with("src"));
        TEST_DIRECTORIES
            .iter()
            .any(|known| name.eq_ignore_ascii_case(known))
            || is_test_support(&name)
            || is_source_set
            || ["_tests", "-tests", "Tests", ".Test"]
                .iter()
                .any(|suffix| name.ends_with(suffix))
    })
}

pub fn is_vendored(path: &Path) -> bool {
    let is_known = |name: &std::ffi::OsStr| {
        VENDOR_DIRECTORIES
            .iter()
            .any(|known| name.eq_ignore_ascii_case(known))
    };
    directories(path).filter_map(Path::file_name).any(is_known)
}

/// Whether a file outside the folders of tests is a test: it imports a test framework, or it is named like a test
/// and has tests or mocks. `SpeedTest.java` can be an application's own code.
pub fn is_test(path: &Path, language: Language, text: &[u8]) -> bool {
    static FRAMEWORK: LazyRegex = LazyLock::new(|| {
        compile(concat!(
            r"^(?:(?:import|from) (?:pytest|unittest|django\.test)(?:\s|$)|import (?:static )?(?:org\.(?:junit|testng|mockito)|io\.kotest|kotlin\.test)\b",
            r#"|using (?:Xunit|NUnit|Microsoft\.VisualStudio\.TestTools)\b|use PHPUnit\\|(?:import |\t)"(?:testing|github\.com/stretchr/testify/\w+)""#,
            r#"|require ["'](?:(?:spec|rails|test)_helper|minitest\S*|rspec)["']|(?:import .*|\}) from ["'](?:vitest|@jest/globals|node:test|mocha|chai|@playwright/test)["'])"#,
        ))
    });
    static CONTENT: LazyRegex = LazyLock::new(|| {
        compile(
            r"^\s*(?:(?:RSpec\.)?(?:describe|it|test)\b[ (.]|(?:async )?def test|@Test\b|\[(?:Fact|Test)|#\[(?:\w+::)?test)|TestCase\b|[mM]ock|\b(?:assert|expect)",
        )
    });
    /// Imports are at the start of a file.
    const HEAD_BYTES: usize = 8 << 10;

    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    let is_named = names::has_any(
        &stem,
        &["test", "tests", "spec", "conftest", "mock", "mocks"],
    ) || is_test_support(&stem);

    language == Language::Go && stem.ends_with("_test")
        || is_match(&FRAMEWORK, &text[..text.len().min(HEAD_BYTES)])
        || is_named && is_match(&CONTENT, text)
}

/// Classifies a file by its path within a project. Returns `None` in folders of tests and of vendored code, and for
/// other files.
pub fn classify(path: &Path) -> Option<SourceKind> {
    let kind = kind_of(path)?;
    let has_only_types = path
        .with_extension("")
        .extension()
        .is_some_and(|inner| inner == "d");
    (!has_only_types && !is_in_test_directory(path) && !is_vendored(path)).then_some(kind)
}
