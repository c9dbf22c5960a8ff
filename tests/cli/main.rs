//! Every documented command, with its output and exit code.
//! `TRYCMD=overwrite cargo test --workspace --test cli` updates the snapshots; review the diff before committing.

#![allow(
    missing_docs,
    unreachable_pub,
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "test code"
)]

mod baseline_changes;
mod compat;
mod constants;
mod constructors;
mod environments;
mod fencing_off;
mod gate;
mod init;
mod locks;
mod new_risks;
mod register;
mod repository;
mod suppressions;

#[test]
fn command_output_matches_the_documentation() {
    // Without a PATH, the output does not depend on whether helm and kustomize are installed.
    trycmd::TestCases::new()
        .case("tests/cli/*.trycmd")
        .env("NO_COLOR", "1")
        .env("PATH", "");
}

/// If the reader closes the pipe early, as `head` does, the other output format is still written and the exit
/// code reflects the findings.
#[test]
fn closed_pipe_does_not_make_an_audit_pass() {
    let file = std::env::temp_dir().join(format!("fencedlock-{}.sarif", std::process::id()));
    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let status = std::process::Command::new(env!("CARGO_BIN_EXE_fencedlock"))
        .args([
            "audit",
            concat!(env!("CARGO_MANIFEST_DIR"), "/examples"),
            "-o",
            "table",
            "-o",
            &format!("sarif={}", file.display()),
        ])
        .stdout(writer)
        .status()
        .unwrap();
    assert_eq!(status.code(), Some(1));
    assert!(
        std::fs::read_to_string(&file)
            .unwrap()
            .contains("\"results\"")
    );
    std::fs::remove_file(&file).unwrap();
}

/// Completes a line as bash does after Tab, with the generated script.
fn complete_in_bash(line: &str) -> Vec<String> {
    let script = r#"source <(fencedlock completions bash)
        COMP_LINE=$1 COMP_POINT=${#1}; read -ra COMP_WORDS <<< "$1"; COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
        _fencedlock fencedlock "${COMP_WORDS[-1]}" "${COMP_WORDS[-2]}"; echo "${COMPREPLY[@]}""#;
    let script = format!(r#"fencedlock() {{ "$PROGRAM" "$@"; }}; {script}"#);
    let output = std::process::Command::new("bash")
        .args(["-c", &script, "bash", line])
        .env("PROGRAM", env!("CARGO_BIN_EXE_fencedlock"))
        .env("KUBECONFIG", "/nowhere")
        .env_remove("KUBERNETES_SERVICE_HOST")
        .output()
        .unwrap();
    assert!(output.stderr.is_empty(), "{output:?}");
    String::from_utf8(output.stdout)
        .unwrap()
        .split_whitespace()
        .map(str::to_owned)
        .collect()
}

#[test]
fn bash_completes_names_commands_and_flags() {
    assert_eq!(
        complete_in_bash("fencedlock -n books explain Inconc"),
        ["Inconclusive"]
    );
    assert_eq!(complete_in_bash("fencedlock sta"), ["status"]);
    assert_eq!(complete_in_bash("fencedlock status --wat"), ["--watch"]);
    assert_eq!(complete_in_bash("fencedlock status -o ya"), ["yaml"]);
    assert_eq!(
        complete_in_bash("fencedlock status led"),
        [""; 0],
        "without a cluster"
    );
}
