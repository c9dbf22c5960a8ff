//! The `init` that the audit suggests finds its workload in the audit's input, without a cluster.

use std::{fs, process::Stdio};

use fencedlock_testkit::project::{Project, operator};

use crate::audit::with_tools;

const CHART: &str = "apiVersion: v2\nname: jobs\nversion: 0.1.0\n";

/// A CronJob that relies on running once.
fn job(name: &str) -> String {
    format!(
        "---\napiVersion: batch/v1\nkind: CronJob\nmetadata:\n  name: {name}\nspec:\n  schedule: '0 2 * * *'\n  \
         concurrencyPolicy: Forbid\n  jobTemplate:\n    spec:\n      template:\n        spec:\n          \
         containers: [{{name: dump, image: tools, command: [pg_dump], env: [{{name: PGHOST, value: db}}]}}]\n"
    )
}

/// Runs a script that has to succeed, and returns its output.
fn run(project: &Project, script: &str) -> String {
    let output = project
        .command("/bin/sh")
        .args(["-c", script])
        .env("KUBECONFIG", "/dev/null")
        .env_remove("FENCEDLOCK_DATABASE_URL")
        .stdin(Stdio::null())
        .output()
        .unwrap();

    assert!(output.status.success(), "{script}\n{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn project(files: &[(&str, &str)]) -> Project {
    let project = with_tools(files);
    project.link("../bin/fencedlock", env!("CARGO_BIN_EXE_fencedlock"));
    project
}

/// Runs a printed `init`, and returns the namespace of the lock that it generates.
fn namespace_of(project: &Project, command: &str) -> String {
    let answers =
        "--class CorrectnessCritical --purpose p --no-boundary --image fencedlock:1 -o ../out";
    run(project, &format!("{command} {answers}"));

    let lock = fs::read_to_string(project.path("../out/manifests/lock.yaml")).unwrap();
    fs::remove_dir_all(project.path("../out")).unwrap();
    let mut lines = lock.lines();
    let namespace = lines.find_map(|line| line.strip_prefix("  namespace: "));
    namespace.expect(&lock).trim_matches('"').to_owned()
}

fn suggestion(project: &Project, audit: &str) -> String {
    let report = run(project, audit);
    let mut lines = report.lines();
    let line = lines.find(|line| line.starts_with("  fencedlock init "));
    line.expect(&report).split('#').next().unwrap().to_owned()
}

#[test]
fn plain_files_are_read_with_the_audits_namespace() {
    let project = project(&[
        ("my deploy/job.yaml", &job("dump")),
        ("old/job.yaml", &job("dump").replace("0 2", "0 3")),
        (".deploy/job.yaml", &job("hidden")),
        ("src/app.py", "print(1)\n"),
        ("audit.yml", "namespace: books\nexclude: [old, .deploy]"),
    ]);

    for (arguments, namespace) in [
        ("'my deploy' src src/app.py", "default"),
        ("'my deploy/job.yaml' -n shop", "shop"),
        (". --config audit.yml", "books"),
        (". --exclude old --exclude 'my deploy'", "default"),
        ("old 'my deploy'", "default"),
    ] {
        let command = suggestion(&project, &format!("fencedlock audit {arguments}"));
        assert_eq!(namespace_of(&project, &command), namespace, "{command}");
    }
}

#[test]
fn a_chart_is_rendered_with_the_audits_values() {
    let project = project(&[
        ("chart/Chart.yaml", CHART),
        ("chart/values.yaml", "name: plain"),
        ("chart/templates/job.yaml", &job("{{ .Values.name }}")),
        ("prod.yaml", "name: dump"),
        (
            "two.yml",
            "charts: [{path: chart, values: [prod.yaml], namespace: eu}, {path: chart, values: [prod.yaml], namespace: us}]",
        ),
    ]);

    for (arguments, workload, namespace) in [
        (".", "cronjob/plain ", "default"),
        ("chart --values prod.yaml -n shop", "cronjob/dump ", "shop"),
        (". --config two.yml", "cronjob/dump ", "eu"),
    ] {
        let command = suggestion(&project, &format!("fencedlock audit {arguments}"));
        assert!(command.contains(workload), "{command}");
        assert_eq!(namespace_of(&project, &command), namespace);
        assert_eq!(namespace_of(&project, &(command + " -f .")), namespace);
    }
}

#[test]
fn a_packaged_chart_is_read_as_a_dependency_or_from_standard_input() {
    let project = project(&[
        ("../jobs/Chart.yaml", CHART),
        ("../jobs/templates/a.yaml", &job("a")),
        ("../jobs/templates/b.yaml", &job("b")),
        ("chart/Chart.yaml", &CHART.replace("jobs", "shop")),
    ]);
    run(&project, "helm package ../jobs --destination chart/charts");

    let command = suggestion(&project, "fencedlock audit .");
    assert_eq!(namespace_of(&project, &command), "default");
    assert_eq!(rows(&project, ""), 2, "their templates differ");

    let pipe = "helm template chart/charts/jobs-0.1.0.tgz |";
    let command = suggestion(&project, &format!("{pipe} fencedlock audit - -n shop"));
    assert_eq!(namespace_of(&project, &format!("{pipe} {command}")), "shop");
}

#[test]
fn each_overlay_of_a_base_has_its_own_command() {
    let overlay = |more: &str| format!("resources: [../base]\n{more}");
    let project = project(&[
        ("base/kustomization.yaml", "resources: [job.yaml]"),
        ("base/job.yaml", &job("dump")),
        (
            "dev/kustomization.yaml",
            &overlay("commonAnnotations: {a: b}"),
        ),
        (
            "eu/kustomization.yaml",
            &overlay("namespace: eu\nnamePrefix: eu-"),
        ),
        ("prod/kustomization.yaml", &overlay("namespace: prod")),
    ]);

    let scaffold = run(&project, "fencedlock audit . --scaffold");
    let commands = scaffold
        .lines()
        .filter_map(|line| line.split_once(", run: "));
    let mut namespaces: Vec<_> = commands
        .map(|(_, command)| namespace_of(&project, command))
        .collect();
    namespaces.sort();

    assert_eq!(namespaces, ["default", "eu", "prod"]);
    assert_eq!(rows(&project, ""), 1);
}

/// The number of rows for CronJobs in the text report.
fn rows(project: &Project, flags: &str) -> usize {
    let report = run(project, &format!("fencedlock audit . {flags}"));
    report.matches(" singleton ").count()
}

#[test]
fn the_locks_of_one_template_are_one_row() {
    let jobs = format!(
        "{{{{- range until 25 }}}}\n{}{{{{- end }}}}",
        job("dump-{{ . }}")
    );
    let project = project(&[
        ("chart/Chart.yaml", CHART),
        ("chart/templates/jobs.yaml", &jobs),
        ("chart/templates/other.yaml", &job("other")),
        ("chart/templates/operator.yaml", &operator("web", "web")),
        ("plain.yaml", &(job("a") + &job("b"))),
    ]);

    let report = run(&project, "fencedlock audit .");
    assert!(
        report.contains("CronJob default/dump-0 (+24)") && report.contains("29 locks"),
        "{report}"
    );

    assert_eq!(rows(&project, ""), 4);
    assert_eq!(rows(&project, "--verbose"), 28);
    assert_eq!(project.audit(&[]).undeclared().len(), 29);
}
