//! A temporary repository, and the results of `fencedlock audit` in it.

use std::{
    ffi::OsStr,
    fs,
    path::{Path, PathBuf},
    process::{Command, Output},
};

use serde_json::Value;

use crate::build_output::program;

pub struct Project {
    /// Holds `repository`, and `bin`, which is the audit's whole `PATH`.
    outer: tempfile::TempDir,
}

impl Project {
    pub fn new(files: &[(&str, &str)]) -> Self {
        let project = Self {
            outer: tempfile::tempdir().unwrap(),
        };
        fs::create_dir_all(project.path(".git")).unwrap();
        fs::create_dir_all(project.path("../bin")).unwrap();
        files
            .iter()
            .for_each(|(name, text)| project.write(name, text));
        project
    }

    /// A repository with the files of a directory.
    pub fn copy_of(directory: &str) -> Self {
        let project = Self::new(&[]);
        let mut pending = vec![PathBuf::from(directory)];
        while let Some(path) = pending.pop() {
            if path.is_dir() {
                pending.extend(fs::read_dir(path).unwrap().map(|own| own.unwrap().path()));
            } else {
                let name = path.strip_prefix(directory).unwrap().to_str().unwrap();
                project.write(name, &fs::read_to_string(&path).unwrap());
            }
        }
        project
    }

    /// Replaces text in a file, which must contain it.
    pub fn replace(&self, name: &str, old: &str, new: &str) {
        let text = fs::read_to_string(self.path(name)).unwrap();
        assert!(text.contains(old), "{name} has no {old:?}");
        self.write(name, &text.replace(old, new));
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.outer.path().join("repository").join(name)
    }

    pub fn write(&self, name: &str, text: &str) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), text).unwrap();
    }

    #[cfg(unix)]
    pub fn link(&self, name: &str, target: impl AsRef<Path>) {
        std::os::unix::fs::symlink(target, self.path(name)).unwrap();
    }

    pub fn command(&self, program: impl AsRef<OsStr>) -> Command {
        let mut command = Command::new(program);
        command
            .current_dir(self.path(""))
            .env("PATH", self.outer.path().join("bin"));
        command
    }

    pub fn run(&self, arguments: &[&str]) -> Output {
        self.command(program())
            .args(["audit", "."])
            .args(arguments)
            .output()
            .unwrap()
    }

    /// Audits `path` instead of the whole repository.
    pub fn audit_of(&self, path: &str, arguments: &[&str]) -> Report {
        let mut command = self.command(program());
        command.args(["audit", path, "-o", "json"]).args(arguments);
        Report::from(command.output().unwrap())
    }

    /// Records the current findings in `known.json`.
    pub fn write_baseline(&self) {
        let output = self.run(&["--write-baseline", "known.json"]);
        assert!(output.status.success(), "{output:?}");
    }

    pub fn audit(&self, arguments: &[&str]) -> Report {
        Report::from(self.run(&[&["-o", "json"], arguments].concat()))
    }
}

#[derive(Debug)]
pub struct Report {
    pub code: i32,
    pub json: Value,
}

impl From<Output> for Report {
    fn from(output: Output) -> Self {
        let json = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
        Self {
            code: output.status.code().unwrap(),
            json,
        }
    }
}

impl Report {
    /// Formats each entry of a list as the values at `pointers`, and sorts the lines.
    pub fn lines(&self, list: &str, pointers: &[&str]) -> Vec<String> {
        let line = |entry: &Value| {
            let values = pointers.iter().filter_map(|pointer| entry.pointer(pointer));
            let texts = values.map(|value| {
                value
                    .as_str()
                    .map_or_else(|| value.to_string(), str::to_owned)
            });
            texts.collect::<Vec<_>>().join(" ")
        };
        let mut lines: Vec<_> = self.json[list]
            .as_array()
            .unwrap()
            .iter()
            .map(line)
            .collect();
        lines.sort();
        lines
    }

    /// The warnings and errors, as `SEVERITY RULE NAMESPACE NAME`.
    pub fn problems(&self) -> Vec<String> {
        let mut lines = self.lines(
            "findings",
            &["/severity", "/rule", "/object/namespace", "/object/name"],
        );
        lines.retain(|line| !line.starts_with("info"));
        lines
    }

    /// The findings that are not in the baseline, as `SEVERITY RULE`.
    pub fn new_findings(&self) -> Vec<String> {
        let lines = self.lines("findings", &["/severity", "/rule", "/known"]);
        let new = lines.iter().filter(|line| !line.ends_with(" true"));
        new.map(|line| line.trim_end_matches(" false").to_owned())
            .collect()
    }

    /// The undeclared locks, as `NAMESPACE NAME FILE`.
    pub fn undeclared(&self) -> Vec<String> {
        self.lines(
            "unclassified",
            &["/lock/namespace", "/lock/name", "/at/file"],
        )
    }

    /// The unread input, as `FILE REASON` lines.
    pub fn unread(&self) -> String {
        self.lines("unread", &["/at/file", "/reason"]).join("\n")
    }
}

/// A Deployment with one container, which has `fields` in YAML's flow style.
pub fn deployment(name: &str, replicas: u32, fields: &str) -> String {
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {{name: {name}}}\nspec:\n  replicas: {replicas}\n  \
         template:\n    metadata: {{labels: {{app: {name}}}}}\n    spec:\n      containers: [{{name: main, {fields}}}]\n"
    )
}

/// A Deployment that elects a leader on a Lease.
pub fn operator(name: &str, lease: &str) -> String {
    deployment(
        name,
        2,
        &format!("image: example/app, args: [--leader-elect, \"--leader-election-id={lease}\"]"),
    )
}

/// A FencedLock without boundaries, on the Lease of the same name.
pub fn lock(name: &str, class: &str) -> String {
    format!(
        "apiVersion: fencedlock.dev/v1alpha1\nkind: FencedLock\nmetadata: {{name: {name}}}\nspec:\n  class: {class}\n  \
         purpose: Two workers would repeat the work.\n  coordinator: {{lease: {{name: {name}}}}}\n"
    )
}
