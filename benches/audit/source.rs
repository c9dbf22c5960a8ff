//! Compares the search for locks in a million lines of real source code with ripgrep's search for the same
//! patterns, and checks that the time stays linear on unclosed calls and on many locks in one file.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Instant,
};

use fencedlock_lab::bench::{
    results::{Goal, Results, quantile},
    size::sized,
};
use serde_json::Value;

const LINES: usize = 1_000_000;
const RUNS: usize = 15;

pub fn measure(program: &Path, folder: &Path, results: &mut Results) {
    let tree = folder.join("source");
    let files = copy_sources(&tree);
    let patterns = folder.join("patterns");
    // ripgrep may join the patterns into one expression, in which a group's name must not repeat.
    fs::write(
        &patterns,
        catalogue_patterns().join("\n").replace("(?<name>", "(?:"),
    )
    .unwrap();
    let mut audit = Command::new(program);
    audit
        .args(["audit", "--fail-on", "never", "."])
        .current_dir(&tree);
    let mut ripgrep = Command::new("rg");
    ripgrep.args([
        "--no-unicode",
        "--multiline",
        "--no-ignore-parent",
        "--file",
    ]);
    ripgrep.arg(patterns).arg(".").current_dir(&tree);

    let summary = output(&mut audit);
    assert!(
        summary.contains(&format!("{files} source files")),
        "not all {files} files were read: {summary}"
    );
    let rounds: Vec<_> = (0..sized(RUNS, 1))
        .map(|_| (seconds(&mut audit), seconds(&mut ripgrep)))
        .collect();
    let mut times: Vec<_> = rounds.iter().map(|(audit, _)| *audit).collect();
    let mut ratios: Vec<_> = rounds
        .iter()
        .map(|(audit, ripgrep)| audit / ripgrep)
        .collect();
    results.add(
        "audit_source_1m_lines_s",
        quantile(&mut times, 0.5),
        "s",
        Goal::None,
    );
    results.add(
        "audit_source_over_ripgrep",
        quantile(&mut ratios, 0.5),
        "ratio",
        Goal::AtMost(3.0),
    );
    results.add(
        "audit_source_1m_lines_rss_mib",
        crate::audit(&tree).1,
        "MiB",
        Goal::AtMost(256.0),
    );
    let [few, many] = sized([2_000, 20_000], [2, 20]).map(|calls| unclosed_calls(folder, calls));
    results.add(
        "audit_unclosed_20k_over_2k_time",
        many / few,
        "ratio",
        Goal::AtMost(15.0),
    );
    let [few, many] = sized([2_000, 20_000], [2, 20]).map(|locks| distinct_locks(folder, locks));
    results.add(
        "audit_locks_20k_over_2k_time",
        many / few,
        "ratio",
        Goal::AtMost(15.0),
    );
}

/// The median time for a Python and a Java file that each have this many different locks, with a constant for each.
fn distinct_locks(folder: &Path, locks: usize) -> f64 {
    let tree = folder.join(format!("locks-{locks}"));
    fs::create_dir_all(&tree).unwrap();
    let repeated = |code: &str| {
        (0..locks)
            .map(|number| code.replace('@', &number.to_string()))
            .collect::<String>()
    };
    let python = "class Job@:\n    name = 'job-@'\n    def run(self):\n        with redis.lock(self.name, 5):\n            work()\n";
    let java = "  static final String KEY_@ = \"task-@\";\n  void run@() {\n    withLock(KEY_@, () -> work());\n  }\n";
    let helper =
        "  void withLock(String key, Runnable work) {\n    redisson.getLock(key).lock();\n  }\n";
    fs::write(tree.join("a.py"), repeated(python)).unwrap();
    fs::write(
        tree.join("A.java"),
        format!("class A {{\n{helper}{}}}\n", repeated(java)),
    )
    .unwrap();
    let mut times: Vec<_> = (0..sized(3, 1))
        .map(|_| crate::audit(&tree).0.as_secs_f64())
        .collect();
    quantile(&mut times, 0.5)
}

/// The median time for a Python and a Java file that each have this many calls without a closing bracket.
fn unclosed_calls(folder: &Path, calls: usize) -> f64 {
    let tree = folder.join(format!("unclosed-{calls}"));
    fs::create_dir_all(&tree).unwrap();
    fs::write(tree.join("a.py"), "redis.lock(KEY,\n".repeat(calls)).unwrap();
    fs::write(tree.join("A.java"), "redisson.getLock(KEY,\n".repeat(calls)).unwrap();
    let mut times: Vec<_> = (0..sized(3, 1))
        .map(|_| crate::audit(&tree).0.as_secs_f64())
        .collect();
    quantile(&mut times, 0.5)
}

fn output(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(
        output.status.success(),
        "{command:?}: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

fn seconds(command: &mut Command) -> f64 {
    let started = Instant::now();
    output(command);
    started.elapsed().as_secs_f64()
}

/// The `call` of every source pattern.
fn catalogue_patterns() -> Vec<String> {
    let catalogue =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("crates/catalog/src/systems/catalog");
    let mut calls = Vec::new();
    for file in files_in(&catalogue, "yaml") {
        let system: Value = serde_saphyr::from_str(&fs::read_to_string(file).unwrap()).unwrap();
        let patterns = system["source"].as_array().into_iter().flatten();
        calls.extend(patterns.map(|pattern| pattern["call"].as_str().unwrap().to_owned()));
    }
    calls
}

/// Copies a third of the lines each from Python's standard library, tokio and our other dependencies, and Go's
/// standard library. Files are renamed, and those that import a test framework are left out, so that the audit skips none. Returns their number.
fn copy_sources(tree: &Path) -> usize {
    let python = "import sysconfig; print(sysconfig.get_path('stdlib'))";
    let python = output(Command::new("python3").args(["-c", python]));
    let go = output(Command::new("go").args(["env", "GOROOT"])) + "/src";
    let metadata = [
        "metadata",
        "--locked",
        "--format-version=1",
        "--filter-platform=host-tuple",
    ];
    let metadata: Value =
        serde_json::from_str(&output(Command::new(env!("CARGO")).args(metadata))).unwrap();
    let crates = metadata["packages"].as_array().unwrap().iter().rev();
    let crates = crates
        .map(|package| Path::new(package["manifest_path"].as_str().unwrap()).with_file_name("src"));
    let sources = [
        ("py", vec![python.into()]),
        ("rs", crates.collect()),
        ("go", vec![go.into()]),
    ];

    let (mut files, mut lines, wanted) = (0, 0, sized(LINES, 6_000));
    for (third, (extension, roots)) in (1..).zip(sources) {
        for file in roots
            .iter()
            .flat_map(|root: &PathBuf| files_in(root, extension))
        {
            if lines >= wanted * third / 3 {
                break;
            }
            let text = fs::read(file).unwrap();
            if is_test(&text) {
                continue;
            }
            let directory = tree.join((files / 50).to_string());
            fs::create_dir_all(&directory).unwrap();
            fs::write(directory.join(format!("{files}.{extension}")), &text).unwrap();
            lines += text.iter().filter(|byte| **byte == b'\n').count();
            files += 1;
        }
    }
    assert!(lines >= wanted, "only {lines} lines");
    files
}

fn is_test(text: &[u8]) -> bool {
    let text = String::from_utf8_lossy(text);
    ["unittest", "pytest", "\"testing\"", "testify"]
        .iter()
        .any(|framework| text.contains(framework))
}

fn files_in(root: &Path, extension: &str) -> impl Iterator<Item = PathBuf> {
    let walk = ignore::WalkBuilder::new(root)
        .standard_filters(false)
        .sort_by_file_name(Ord::cmp)
        .build();
    let files = walk.flatten().map(ignore::DirEntry::into_path);
    files.filter(move |path| {
        path.is_file() && path.extension().is_some_and(|found| found == extension)
    })
}
