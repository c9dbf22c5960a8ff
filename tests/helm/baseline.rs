//! The entries of a baseline for a chart count only with the values that they were written for.

use std::fs;

use fencedlock_testkit::project::operator;

use crate::audit::with_tools;

#[test]
fn other_values_are_new_but_a_renamed_file_or_chart_is_not() {
    let project = with_tools(&[
        (".fencedlock.yaml", "failOn: warning\nbaseline: known.json"),
        (
            "chart/Chart.yaml",
            "apiVersion: v2\nname: kiln\nversion: 0.1.0",
        ),
        ("chart/templates/app.yaml", &operator("kiln", "kiln")),
        ("staging.yaml", "tier: staging"),
        ("prod.yaml", "tier: prod"),
    ]);
    let code = |values: &str| project.audit(&["--values", values]).code;

    project.write_baseline();
    assert_eq!((project.audit(&[]).code, code("prod.yaml")), (0, 1));

    project.run(&["--values", "staging.yaml", "--write-baseline", "known.json"]);
    let absolute = project.path("staging.yaml");
    let codes = ["staging.yaml", absolute.to_str().unwrap(), "prod.yaml"].map(code);
    assert_eq!(codes, [0, 0, 1]);

    fs::rename(project.path("chart"), project.path("kiln")).unwrap();
    assert_eq!(code("staging.yaml"), 0);

    fs::rename(project.path("kiln"), project.path("chart")).unwrap();
    fs::rename(absolute, project.path("preview.yaml")).unwrap();
    assert_eq!((code("preview.yaml"), code("prod.yaml")), (0, 1));
}
