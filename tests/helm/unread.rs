//! What the audit does not render with the real helm and kubectl, and what that means for the gate.

use std::fs;

use fencedlock_testkit::project::{Project, deployment};

use crate::audit::with_tools;

const CHART: &str = "apiVersion: v2\nname: web\nversion: 0.1.0\n";

fn web() -> String {
    deployment("web", 1, "image: web")
}

fn gate(project: &Project) -> i32 {
    project
        .audit(&["--baseline", "known.json", "--fail-on", "warning"])
        .code
}

/// A document whose aliases copy about `9.pow(levels)` values.
fn aliases(levels: usize) -> String {
    let level = |number| {
        format!(
            "l{number}: &l{number} [{}]\n",
            vec![format!("*l{}", number - 1); 9].join(", ")
        )
    };
    format!("l0: &l0 x\n{}", (1..=levels).map(level).collect::<String>())
}

#[test]
fn the_gate_fails_when_it_can_no_longer_render_its_input() {
    let files = [
        ("chart/Chart.yaml", CHART),
        ("chart/templates/web.yaml", &web()),
        ("overlay/kustomization.yaml", "resources: [api.yaml]"),
        ("overlay/api.yaml", &deployment("api", 1, "image: api")),
    ];
    let changes: [fn(&Project); 3] = [
        |project| fs::remove_file(project.path("../bin/helm")).unwrap(),
        |project| fs::remove_file(project.path("../bin/kubectl")).unwrap(),
        |project| {
            project.write(
                "chart/templates/web.yaml",
                "{{ required \"set the tier\" .Values.tier }}",
            )
        },
    ];

    for change in changes {
        let project = with_tools(&files);
        project.write_baseline();
        assert_eq!(gate(&project), 0);

        change(&project);
        assert_eq!(gate(&project), 1);

        project.write_baseline();
        assert_eq!(gate(&project), 0);
    }
}

#[test]
fn unused_values_are_listed_with_the_line_that_uses_them() {
    let project = with_tools(&[
        ("chart/Chart.yaml", CHART),
        ("chart/values.yaml", "{}"),
        ("chart/values-production.yaml", "{}"),
        ("chart/values/test #1.yml", "{}"),
        ("chart/values.schema.json", "{}"),
        ("chart/templates/web.yaml", &web()),
    ]);
    let report = project.audit(&[]);
    assert_eq!(
        report.lines("unread", &["/at/file"]),
        ["chart/values-production.yaml", "chart/values/test #1.yml"]
    );

    let reasons = report.lines("unread", &["/reason"]);
    let entries = reasons
        .iter()
        .map(|reason| &reason[reason.find('{').unwrap()..=reason.rfind('}').unwrap()]);
    project.write(
        ".fencedlock.yaml",
        &format!("charts: [{}]", entries.collect::<Vec<_>>().join(", ")),
    );

    let report = project.audit(&[]);
    assert_eq!(
        (report.unread(), &report.json["read"]["charts"]),
        (String::new(), &2.into())
    );
}

#[test]
fn no_tool_gets_a_document_beyond_our_limits() {
    for (levels, is_refused) in [(2, false), (6, true)] {
        let values = aliases(levels);
        let object =
            format!("apiVersion: example.com/v1\nkind: Thing\nmetadata: {{name: thing}}\n{values}");
        let thing = "apiVersion: example.com/v1\nkind: Thing\nmetadata: {name: thing}\n";
        let inline = format!("resources: [thing.yaml]\npatches: [{{patch: {object:?}}}]");
        let patched = "resources: [thing.yaml]\npatches: [{path: patch.yaml}]";

        let cases: [(&str, &[(&str, &str)]); 6] = [
            (
                "kustomizations",
                &[
                    ("kustomization.yaml", "resources: [thing.yaml]"),
                    ("thing.yaml", &object),
                ],
            ),
            (
                "kustomizations",
                &[
                    ("kustomization.yaml", patched),
                    ("thing.yaml", thing),
                    ("patch.yaml", &object),
                ],
            ),
            (
                "kustomizations",
                &[("kustomization.yaml", &inline), ("thing.yaml", thing)],
            ),
            ("charts", &[("Chart.yaml", CHART), ("values.yaml", &values)]),
            (
                "charts",
                &[("Chart.yaml", CHART), ("templates/thing.yaml", &object)],
            ),
            (
                "charts",
                &[
                    ("Chart.yaml", CHART),
                    ("own.yaml", &values),
                    (
                        ".fencedlock.yaml",
                        "charts: [{path: ., values: [own.yaml]}]",
                    ),
                ],
            ),
        ];

        for (kind, files) in cases {
            let report = with_tools(files).audit(&[]);
            let unread = report.unread();
            assert_eq!(
                report.json["read"][kind],
                usize::from(!is_refused),
                "{files:?}: {unread}"
            );
            assert_eq!(
                unread.contains("aliases exceed the limit"),
                is_refused,
                "{files:?}: {unread}"
            );
        }
    }
}

#[test]
fn data_that_a_tool_only_passes_on_has_no_limit_of_yaml() {
    let project = with_tools(&[
        ("chart/Chart.yaml", CHART),
        ("chart/files/data.txt", &aliases(6)),
        (
            "overlay/kustomization.yaml",
            "configMapGenerator: [{name: data, files: [data.txt]}]",
        ),
        ("overlay/data.txt", &aliases(6)),
    ]);
    assert_eq!(project.audit(&[]).unread(), "");
}
