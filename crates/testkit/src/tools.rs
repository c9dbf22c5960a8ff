//! Finds the binaries of `make tools`, and renders the chart with Helm.

use std::{
    path::PathBuf,
    process::{Command, Output},
    sync::OnceLock,
};

use serde_json::Value;

use crate::{build_output::scratch_dir, repository::repository};

/// The path of a binary from `make tools`, or from the directory in `FENCEDLOCK_TEST_TOOLS`.
pub fn tool(name: &str) -> PathBuf {
    let dir = std::env::var_os("FENCEDLOCK_TEST_TOOLS").map(PathBuf::from);
    let path = dir
        .unwrap_or_else(|| repository().join(".cache/tools/bin"))
        .join(name);
    assert!(
        path.exists(),
        "{} is missing: run `make tools` or `make test`",
        path.display()
    );
    path
}

/// The minor version of Kubernetes under test.
pub fn minor() -> u32 {
    static MINOR: OnceLock<u32> = OnceLock::new();
    *MINOR.get_or_init(|| {
        let version = Command::new(tool("kube-apiserver"))
            .arg("--version")
            .output()
            .unwrap()
            .stdout;
        String::from_utf8(version)
            .unwrap()
            .split('.')
            .nth(1)
            .unwrap()
            .parse()
            .unwrap()
    })
}

/// The path of the Helm chart.
pub const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../charts/fencedlock");

/// Runs Helm. Templates are rendered for the Kubernetes version under test, unless `args` names another.
pub fn helm(args: &[&str]) -> Output {
    let mut command = Command::new(tool("helm"));
    match args {
        ["template", rest @ ..] => command
            .arg("template")
            .arg(format!("--kube-version=1.{}.0", minor()))
            .args(rest),
        _ => command.args(args),
    };
    command.output().unwrap()
}

/// Renders the chart with these values.
pub fn render(release: &str, namespace: &str, values: &Value) -> Result<String, String> {
    let file = scratch_dir().join(format!("values-{release}-{namespace}.json"));
    std::fs::write(&file, values.to_string()).unwrap();
    let output = helm(&[
        "template",
        release,
        CHART,
        "--namespace",
        namespace,
        "--values",
        file.to_str().unwrap(),
    ]);
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    if output.status.success() {
        Ok(text(output.stdout))
    } else {
        Err(text(output.stderr))
    }
}
