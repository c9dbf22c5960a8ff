//! `fencedlock audit` with the real helm and kubectl.

use std::{io::ErrorKind, net::TcpListener};

use fencedlock_testkit::{
    project::{Project, deployment, lock, operator},
    tools::tool,
};

pub fn with_tools(files: &[(&str, &str)]) -> Project {
    let project = Project::new(files);
    for name in ["helm", "kubectl"] {
        project.link(&format!("../bin/{name}"), tool(name));
    }
    project
}

fn chart(name: &str, more: &str) -> String {
    format!("apiVersion: v2\nname: {name}\nversion: 0.1.0\n{more}")
}

#[test]
fn overlays_are_built_and_findings_point_to_the_base() {
    let beat = deployment("clock", 1, "image: shop, command: [celery, beat]");
    let project = with_tools(&[
        ("base/kustomization.yaml", "resources: [all.yaml]"),
        (
            "base/all.yaml",
            &format!("{}---\n{beat}", lock("cache", "EfficiencyOnly")),
        ),
        (
            "staging/kustomization.yaml",
            "namespace: staging\nresources: [../base]",
        ),
        (
            "prod/kustomization.yaml",
            "namespace: prod\nnamePrefix: eu-\nresources: [../base]\nreplicas: [{name: clock, count: 2}]\npatches: [{path: class.yaml}]",
        ),
        (
            "prod/class.yaml",
            "apiVersion: fencedlock.dev/v1alpha1\nkind: FencedLock\nmetadata: {name: cache}\nspec: {class: CorrectnessCritical}",
        ),
    ]);
    let report = project.audit(&[]);
    assert_eq!(report.unread(), "");
    // The error exists only after rendering.
    assert_eq!(
        (
            report.code,
            report.lines(
                "findings",
                &["/severity", "/object/name", "/at/file", "/at/line"]
            )
        ),
        (
            1,
            [
                "error eu-cache base/all.yaml 1",
                "info clock base/all.yaml 9",
                "warning eu-clock base/all.yaml 9"
            ]
            .map(String::from)
            .to_vec()
        )
    );

    project.run(&["--write-baseline", "known.json"]);
    assert_eq!(project.audit(&["--baseline", "known.json"]).code, 0);
}

#[test]
fn chart_is_rendered_with_each_set_of_values() {
    let project = with_tools(&[
        ("web/Chart.yaml", &chart("web", "")),
        ("web/values.yaml", "lease: standard"),
        (
            "web/templates/web.yaml",
            &operator("web", "{{ .Values.lease }}"),
        ),
        ("a,b.yaml", "lease: first"),
        ("c.yaml", "lease: second"),
    ]);
    let expected = |lease: &str| format!("{lease} web/templates/web.yaml");
    assert_eq!(
        project.audit(&[]).undeclared(),
        [expected("default standard")]
    );
    assert_eq!(
        project.audit(&["--values", "web=a,b.yaml"]).undeclared(),
        [expected("default first")]
    );
    project.write(
        ".fencedlock.yaml",
        "charts: [{path: web, namespace: shop}, {path: web, values: [c.yaml]}]",
    );
    assert_eq!(
        project.audit(&[]).undeclared(),
        [expected("default second"), expected("shop standard")]
    );
    project.write(
        "web/templates/fail.yaml",
        "{{ required \"set a password\" .Values.password }}",
    );
    assert!(project.audit(&[]).unread().contains("set a password"));
}

#[test]
fn failing_templates_are_left_out_and_the_rest_is_rendered() {
    let project = with_tools(&[
        ("web/Chart.yaml", &chart("web", "")),
        (
            "web/templates/_checks.tpl",
            "{{ define \"check\" }}{{ fail \"install the database first\" }}{{ end }}",
        ),
        ("web/templates/database.yaml", "{{ include \"check\" . }}"),
        ("web/templates/nil.yaml", "{{ .Values.absent.field }}"),
        ("web/templates/web.yaml", &operator("web", "web")),
    ]);
    let report = project.audit(&[]);
    assert_eq!(report.undeclared(), ["default web web/templates/web.yaml"]);
    assert_eq!(
        report.lines("unread", &["/at/file"]),
        ["web/templates/database.yaml", "web/templates/nil.yaml"]
    );
}

#[test]
fn dependencies_and_schemas_are_never_fetched() {
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    server.set_nonblocking(true).unwrap();
    let url = format!("http://{}", server.local_addr().unwrap());
    let schema = format!(r#"{{"$ref": "{url}/schema.json"}}"#);
    let dependencies = format!(
        "dependencies:\n- {{name: local, version: 0.1.0, repository: 'file://../../local'}}\n- {{name: packed, version: \
         0.1.0}}\n- {{name: remote, version: 1.0.0, repository: '{url}'}}"
    );
    let project = with_tools(&[
        ("apps/web/Chart.yaml", &chart("web", &dependencies)),
        ("apps/web/values.schema.json", &schema),
        ("apps/web/templates/web.yaml", &operator("web", "web")),
        ("local/Chart.yaml", &chart("local", "")),
        (
            "local/templates/a.yaml",
            &operator("local", "{{ .Release.Name }}-local"),
        ),
        ("../packed/Chart.yaml", &chart("packed", "")),
        ("../packed/values.schema.json", &schema),
        ("../packed/templates/a.yaml", &operator("packed", "packed")),
        (
            "remote/kustomization.yaml",
            &format!("resources: ['{url}/base.yaml']"),
        ),
    ]);
    let packed = project
        .command("../bin/helm")
        .args(["package", "../packed", "-d", "apps/web/charts"])
        .output()
        .unwrap();
    assert!(packed.status.success(), "{packed:?}");
    let report = project.audit(&[]);
    assert_eq!(
        report.undeclared(),
        [
            "default local-local local/templates/a.yaml",
            "default packed apps/web/Chart.yaml",
            "default web apps/web/templates/web.yaml",
            "default web-local local/templates/a.yaml",
        ],
        "{report:?}"
    );
    for named in [
        "dependency remote",
        "/schema.json was not followed",
        "/base.yaml is remote",
    ] {
        assert!(report.unread().contains(named), "{report:?}");
    }
    assert_eq!(server.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
    assert_eq!(
        std::fs::read_dir(project.path("apps/web/charts"))
            .unwrap()
            .count(),
        1
    );
}

/// A copy of a repository of the gate's tests.
fn repository(name: &str) -> Project {
    let root = env!("CARGO_MANIFEST_DIR");
    let project = Project::copy_of(&format!("{root}/tests/cli/gate.in/{name}"));
    for name in ["helm", "kubectl"] {
        project.link(&format!("../bin/{name}"), tool(name));
    }
    project
}

#[test]
fn a_baseline_entry_counts_only_in_its_environment() {
    let project = repository("fault-in-another-environment");
    let production = "production/kustomization.yaml";
    assert_eq!(project.audit(&[]).code, 0, "a released entry matches all");

    project.replace(production, "count: 3", "count: 1");
    project.write_baseline();
    for path in [".", "./", "staging", "production", "base"] {
        assert_eq!(project.audit_of(path, &["-n", "kiln"]).code, 0, "{path}");
    }

    // With two replicas, both environments have the same message, and so one finding.
    for (old, new) in [("count: 1", "count: 2"), ("count: 2", "count: 3")] {
        project.replace(production, old, new);
        for path in [".", "production", project.path("").to_str().unwrap()] {
            let report = project.audit_of(path, &[]);
            let new_findings = report.new_findings();
            assert_eq!(report.code, 1, "{path} with {new}");
            assert!(new_findings.contains(&"warning runs-more-than-once".into()));
        }
        assert_eq!(project.audit_of("staging", &[]).code, 0);
    }
}

#[test]
fn a_renamed_environment_keeps_its_entries_and_an_added_one_gets_none() {
    let project = repository("fault-in-another-environment");
    project.write_baseline();

    std::fs::rename(project.path("staging"), project.path("preview")).unwrap();
    assert_eq!(project.audit(&[]).code, 0);

    std::fs::rename(project.path("preview"), project.path("staging")).unwrap();
    let overlay = std::fs::read_to_string(project.path("staging/kustomization.yaml")).unwrap();
    project.write("preview/kustomization.yaml", &overlay);
    assert_eq!(project.audit(&[]).code, 1);
}

#[test]
fn permission_on_leases_is_no_certain_election() {
    let project = repository("election-only-permitted");
    let report = |project: &Project| String::from_utf8(project.run(&["--verbose"]).stdout).unwrap();

    let inferred = report(&project);
    assert!(inferred.contains("may elect"), "{inferred}");
    assert!(!inferred.contains("yes: Lease"), "{inferred}");

    project.replace("values.yaml", "false", "true");
    let certain = report(&project);
    assert!(!certain.contains("may elect"), "{certain}");
    assert!(certain.contains("yes: Lease"), "{certain}");
}
