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
fn the_gate_fails_without_the_values_that_the_baseline_was_written_with() {
    let project = with_tools(&[
        ("chart/Chart.yaml", CHART),
        ("chart/templates/web.yaml", &web()),
        ("prod.yaml", "tier: prod"),
    ]);
    project.run(&["--values", "prod.yaml", "--write-baseline", "known.json"]);
    assert_eq!(gate(&project), 1);

    project.write(
        ".fencedlock.yaml",
        "charts: [{path: chart, values: [prod.yaml]}]",
    );
    assert_eq!(gate(&project), 0);

    project.write(".fencedlock.yaml", "failOn: warning");
    fs::remove_file(project.path("prod.yaml")).unwrap();
    assert_eq!(gate(&project), 0);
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

#[test]
fn a_chart_that_was_unread_with_other_values_fails_the_gate() {
    let template = format!(
        "# {{{{ required \"set the tier\" .Values.tier }}}}\n{}",
        web()
    );
    let project = with_tools(&[
        ("chart/Chart.yaml", CHART),
        ("chart/templates/web.yaml", &template),
        ("prod.yaml", "tier: prod"),
        (
            ".fencedlock.yaml",
            "charts: [{path: chart}, {path: chart, values: [prod.yaml]}]",
        ),
    ]);
    project.write_baseline();
    assert_eq!(gate(&project), 0);

    project.write("prod.yaml", "{}");
    assert_eq!(gate(&project), 1);
}

#[test]
fn only_the_charts_own_folder_of_templates_has_the_limits_of_yaml() {
    let project = with_tools(&[
        ("templates/chart/Chart.yaml", CHART),
        ("templates/chart/files/data.txt", &aliases(6)),
        ("templates/chart/files/templates/data.txt", &aliases(6)),
    ]);
    assert_eq!(project.audit(&[]).unread(), "");
}

/// A packaged chart with one more file.
fn package(name: &str, file: &str, contents: &[u8]) -> Vec<u8> {
    let packed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    let mut archive = tar::Builder::new(packed);

    let chart = CHART.replace("web", name);
    for (file, contents) in [("Chart.yaml", chart.as_bytes()), (file, contents)] {
        let mut header = tar::Header::new_gnu();
        header.set_size(contents.len() as u64);
        archive
            .append_data(&mut header, format!("{name}/{file}"), contents)
            .unwrap();
    }

    archive.into_inner().unwrap().finish().unwrap()
}

#[test]
fn helm_gets_no_package_beyond_our_limits() {
    let (small, large) = (aliases(2).into_bytes(), aliases(6).into_bytes());
    let nested = package("inner", "values.yaml", &large);
    let cases = [
        ("values.yaml", &small, None),
        ("files/data.txt", &large, None),
        ("values.yaml", &large, Some("aliases exceed the limit")),
        ("templates/a.yaml", &large, Some("aliases exceed the limit")),
        (
            "charts/inner/values.yaml",
            &large,
            Some("aliases exceed the limit"),
        ),
        (
            "charts/inner-0.1.0.tgz",
            &nested,
            Some("aliases exceed the limit"),
        ),
        ("files/data.txt", &vec![0; 65 << 20], Some("64 MiB")),
    ];

    for (file, contents, refusal) in cases {
        let project = with_tools(&[("Chart.yaml", CHART), ("charts/db-0.1.0.tgz", "")]);
        fs::write(
            project.path("charts/db-0.1.0.tgz"),
            package("db", file, contents),
        )
        .unwrap();

        let report = project.audit(&[]);
        let unread = report.unread();
        assert_eq!(
            report.json["read"]["charts"],
            usize::from(refusal.is_none()),
            "{file}: {unread}"
        );
        assert!(
            unread.contains(refusal.unwrap_or_default()),
            "{file}: {unread}"
        );
    }
}
