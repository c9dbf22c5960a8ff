//! An entry of a baseline follows its folder, and counts in no copy of it.

use std::fs;

use fencedlock_testkit::project::{Project, operator};

/// These tests have no kubectl, so each new kustomization would fail the gate as unread.
const GATE: &str = "failOn: warning\nbaseline: known.json\nseverities: {patch-not-applied: info}\n";

/// A repository with one accepted election in `staging`.
fn staging() -> Project {
    let project = Project::new(&[
        (".fencedlock.yaml", GATE),
        ("staging/app.yaml", &operator("kiln", "kiln")),
        ("tools/app.yaml", &operator("tool", "tool")),
    ]);
    project.write_baseline();
    project
}

#[test]
fn a_copy_of_the_only_folder_is_new() {
    for copy in ["prod", "prod/staging", ".prod"] {
        let project = staging();
        project.write(&format!("{copy}/app.yaml"), &operator("kiln", "kiln"));

        let codes = [".", copy, "staging"].map(|path| project.audit_of(path, &[]).code);
        assert_eq!(codes, [1, 1, 0], "{copy}");
    }
}

#[test]
fn a_copy_in_another_namespace_is_new() {
    let project = staging();
    project.write("prod/app.yaml", &operator("kiln", "kiln"));
    project.write(
        "prod/kustomization.yaml",
        "namespace: prod\nresources: [app.yaml]",
    );
    assert_eq!(project.audit(&[]).code, 1);

    fs::remove_dir_all(project.path("staging")).unwrap();
    assert_eq!(project.audit(&[]).code, 0);
}

#[test]
fn a_manifest_may_move_to_one_folder_but_not_to_two() {
    for folder in ["preview", "tools", "staging/apps", "eu/staging", "."] {
        let project = staging();
        fs::remove_file(project.path("staging/app.yaml")).unwrap();
        project.write(&format!("{folder}/kiln.yaml"), &operator("kiln", "kiln"));
        assert_eq!(project.audit(&[]).code, 0, "{folder}");

        project.write("us/staging/kiln.yaml", &operator("kiln", "kiln"));
        assert_eq!(project.audit(&[]).code, 1, "{folder}");
    }
}

#[test]
fn a_folder_is_recognized_from_another_directory() {
    let project = staging();
    project.write("prod/app.yaml", &operator("kiln", "kiln"));

    for (directory, path, baseline, expected) in [
        ("staging", ".", "../known.json", 0),
        ("prod", ".", "../known.json", 1),
        ("..", "repository/staging", "repository/known.json", 0),
        ("..", "repository/prod", "repository/known.json", 1),
    ] {
        let output = project
            .command(env!("CARGO_BIN_EXE_fencedlock"))
            .current_dir(project.path(directory))
            .args(["audit", path, "--baseline", baseline, "--fail-on=warning"])
            .output()
            .unwrap();
        assert_eq!(
            output.status.code(),
            Some(expected),
            "{path} in {directory}"
        );
    }
}

#[test]
fn a_baseline_that_was_written_in_one_folder_counts_in_no_other() {
    for (has_git, file) in [
        (true, "app.yaml"),
        (false, "app.yaml"),
        (true, "apps/app.yaml"),
    ] {
        let project = Project::new(&[]);
        if !has_git {
            fs::remove_dir(project.path(".git")).unwrap();
        }
        for folder in ["staging", "prod"] {
            project.write(&format!("{folder}/{file}"), &operator("kiln", "kiln"));
        }

        let run = |directory: &str, flags: [&str; 2]| {
            let mut command = project.command(env!("CARGO_BIN_EXE_fencedlock"));
            command.current_dir(project.path(directory));
            command
                .args(["audit", ".", "--fail-on=warning"])
                .args(flags);
            command.output().unwrap().status.code().unwrap()
        };
        let codes = |baseline| ["staging", "prod"].map(|own| run(own, ["--baseline", baseline]));

        run("staging", ["--write-baseline", "known.json"]);
        assert_eq!(codes("../staging/known.json"), [0, 1], "{has_git} {file}");

        fs::rename(
            project.path("staging/known.json"),
            project.path("known.json"),
        )
        .unwrap();
        assert_eq!(codes("../known.json"), [0, 1], "{has_git} {file}");
    }
}

#[test]
fn a_base_passes_without_the_overlay_that_sets_its_namespace() {
    let overlay = |name: &str| format!("namespace: {name}\nnamePrefix: eu-\nresources: [../base]");
    let project = Project::new(&[
        (".fencedlock.yaml", GATE),
        ("base/kustomization.yaml", "resources: [app.yaml]"),
        ("base/app.yaml", &operator("kiln", "kiln")),
        ("staging/kustomization.yaml", &overlay("staging")),
    ]);
    project.write_baseline();
    let codes = |paths: [&str; 3]| paths.map(|path| project.audit_of(path, &[]).code);
    assert_eq!(codes([".", "base", "staging"]), [0, 0, 0]);

    project.write("prod/kustomization.yaml", &overlay("prod"));
    project.write("copy/app.yaml", &operator("kiln", "kiln"));
    assert_eq!(codes([".", "prod", "copy"]), [1, 1, 1]);

    project.replace(
        "known.json",
        "\"version\": 1,",
        "\"version\": 1, \"until\": \"2020-01-01\",",
    );
    let findings = project.audit_of("base", &[]).new_findings();
    assert!(findings.contains(&"warning unclassified-leader-election".into()));

    project.replace("known.json", "2020", "2999");
    project.write("base/app.yaml", &operator("oven", "oven"));
    assert_eq!(project.audit_of("base", &[]).code, 1);
}
