//! `fencedlock audit .` in whole repositories, without helm and kustomize. `tests/helm/audit.rs` has them.

use fencedlock_testkit::project::{Project, Report, deployment, lock, operator};

const BEAT: &str = "image: example/shop, command: [celery, -A, shop, beat]";
const CHART: &str = "apiVersion: v2\nname: web\nversion: 0.1.0\n";

fn audit(documents: &[&str]) -> Report {
    Project::new(&[("all.yaml", &documents.join("\n---\n"))]).audit(&[])
}

#[test]
fn files_that_are_not_manifests_cause_no_finding() {
    let report = Project::new(&[
        ("tsconfig.json", "/* Options. */\n{\n\t\"a\": 1\n}"),
        (
            "azure.json",
            "{ // Storage.\n\"resources\": [{\"apiVersion\": \"2020-01-01\", \"kind\": \"V2\"}]}",
        ),
        ("network.tf", "resource \"aws_vpc\" \"main\" {}"),
        ("values.yaml", "replicas: 3\nkinds: [a]\n"),
        ("locale.yml", "a: 1\na: [\n"),
        ("database.yml.erb", "host: <%= host %>"),
        ("README.md.gotmpl", "For example: apiVersion: v1, kind: Pod"),
        ("web.yaml", &deployment("web", 1, "image: web")),
    ])
    .audit(&["--fail-on", "info"]);
    assert_eq!(
        (
            report.code,
            report.unread(),
            &report.json["read"]["manifestFiles"]
        ),
        (0, String::new(), &1.into())
    );
}

#[test]
fn manifests_of_other_tools_and_repositories_are_listed_as_unread() {
    let argo = |name: &str, source: &str| {
        format!(
            "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: {name}}}\nspec: {{source: {source}}}"
        )
    };
    let flux =
        "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nspec: {path: ./absent}";
    let report = Project::new(&[
        ("apps/here.yaml", &argo("here", "{path: apps}")),
        ("apps/elsewhere.yaml", &argo("elsewhere", "{path: deploy}")),
        (
            "apps/oci.yaml",
            &argo(
                "oci",
                "{repoURL: 'oci://example.com/charts/cert-manager', path: .}",
            ),
        ),
        ("apps/flux.yaml", flux),
        (
            "jinja.yaml",
            "apiVersion: apps/v1\nkind: Deployment\n{% if a %}\nspec: {replicas: {{ n }}}",
        ),
        ("main.tf", "resource \"helm_release\" \"a\" {}"),
        (
            "play.yml",
            "- kubernetes.core.k8s:\n    definition: {apiVersion: apps/v1, kind: Deployment}",
        ),
    ])
    .audit(&[]);
    assert_eq!(
        report.lines("unread", &["/at/file"]),
        [
            "apps/elsewhere.yaml",
            "apps/flux.yaml",
            "apps/oci.yaml",
            "jinja.yaml",
            "main.tf",
            "play.yml"
        ]
    );
    assert_eq!(report.undeclared().len(), 2, "{report:?}");
    assert!(
        !report.problems().concat().contains("unreadable"),
        "{report:?}"
    );
}

#[test]
fn a_command_is_found_anywhere_in_a_shell_script() {
    let script = |name, script| {
        deployment(
            name,
            3,
            &format!("image: example/shop, command: [sh, -c, '{script}']"),
        )
    };
    let report = audit(&[
        &script("beat", "celery -A shop beat; echo stopped"),
        &script(
            "leader",
            "run --leader-elect --leader-election-id=main; echo stopped",
        ),
        &script("web", "(python -m django migrate)&&serve"),
    ]);
    assert_eq!(report.undeclared(), ["default main all.yaml"]);
    let problems = report.problems();
    for name in ["beat", "web"] {
        assert!(
            problems.contains(&format!("warning runs-more-than-once default {name}")),
            "{problems:?}"
        );
    }
}

#[test]
fn hidden_directories_are_read_unless_git_ignores_them() {
    let critical = lock("ledger", "CorrectnessCritical");
    let report = Project::new(&[
        (".k8s/a.yaml", &critical),
        (".old/a.yaml", &operator("a", "a")),
        (".gitignore", ".old"),
    ])
    .audit(&[]);
    assert_eq!(
        report.problems(),
        ["error critical-lock-without-boundary default ledger"]
    );
    assert!(
        report.unread().starts_with(".old it is hidden"),
        "{report:?}"
    );
}

#[test]
fn source_sites_can_be_ignored_declared_and_recorded_in_a_baseline() {
    let call = "def run(day):\n    redis.lock(f'report:{day}')\n";
    let project = Project::new(&[
        ("app/jobs.py", call),
        ("app/generated.py", call),
        ("app/.gitignore", "generated.py"),
        ("app/tests/jobs.py", call),
        ("Jobs.scala", ""),
    ]);
    let report = project.audit(&[]);
    let pointers = [
        "/library",
        "/lock/name",
        "/at/file",
        "/at/line",
        "/declaredBy/name",
    ];
    assert_eq!(
        report.lines("sourceLocks", &pointers),
        ["redis-py report:{day} app/jobs.py 2"]
    );
    assert_eq!(
        (report.code, report.problems()),
        (0, vec!["warning unclassified-source-lock".to_owned()])
    );
    assert_eq!(
        report.lines("unread", &["/at/file"]),
        ["Jobs.scala", "app/tests"]
    );
    assert!(
        report
            .unread()
            .starts_with("Jobs.scala the audit has no patterns for Scala")
    );

    project.run(&["--write-baseline", "known"]);
    project.write("app/jobs.py", &format!("\n\n{call}"));
    assert_eq!(
        project
            .audit(&["--baseline", "known", "--fail-on", "info"])
            .code,
        0
    );

    let scaffold = String::from_utf8(project.run(&["--scaffold"]).stdout).unwrap();
    project.write(
        "locks.yaml",
        &scaffold.replace("class: \"\"", "class: EfficiencyOnly"),
    );
    let report = project.audit(&[]);
    assert_eq!(
        report.lines("sourceLocks", &pointers),
        ["redis-py report:{day} app/jobs.py 4 report"]
    );
    assert_eq!(report.problems(), [""; 0]);
    assert_eq!(
        project
            .audit(&["--no-source"])
            .lines("sourceLocks", &pointers),
        [""; 0]
    );
}

#[test]
fn invalid_configuration_names_its_field() {
    for (config, expected) in [
        (
            "namespace: my shop",
            "namespace: \"my shop\" is not a namespace",
        ),
        (
            "wrappers: [{call: 'lock(', lock: Redis}]",
            "wrappers[0].call: \"lock(\" is not a function name",
        ),
        (
            "charts: [{path: web}]",
            "charts[0].path: web has no Chart.yaml",
        ),
    ] {
        let output = Project::new(&[(".fencedlock.yaml", config)]).run(&[]);
        assert_eq!(output.status.code(), Some(2));
        assert!(
            String::from_utf8_lossy(&output.stderr).contains(expected),
            "{output:?}"
        );
    }
    assert_eq!(
        audit(&[&lock("Cache_Rebuild", "EfficiencyOnly")
            .replace("lease: {name: Cache_Rebuild", "lease: {name: a")])
        .problems(),
        ["warning field-invalid default Cache_Rebuild"]
    );
}

#[test]
fn each_overlay_is_an_environment_with_its_namespace() {
    let report = Project::new(&[
        ("base/kustomization.yaml", "resources: [web.yaml]"),
        ("base/web.yaml", &operator("web", "leader")),
        (
            "north/kustomization.yaml",
            "namespace: north\nresources: [../base, lock.yaml]",
        ),
        ("north/lock.yaml", &lock("leader", "EfficiencyOnly")),
        (
            "south/kustomization.yaml",
            "namespace: south\nresources: [../base]",
        ),
        // It defines the same objects as north, so north's lock does not apply to it.
        (
            "trial/kustomization.yaml",
            "namespace: north\nresources: [../base]",
        ),
        ("flux/app/kustomization.yaml", "resources: [../../base]"),
        (
            "flux/app.yaml",
            "kind: Kustomization\nspec: {path: ./flux/app, targetNamespace: east}",
        ),
    ])
    .audit(&[]);
    assert_eq!(
        report.undeclared(),
        ["east", "north", "south"].map(|namespace| format!("{namespace} leader base/web.yaml"))
    );
    assert_eq!(report.problems().len(), 3, "{report:?}");
    assert!(
        report
            .lines("findings", &["/message"])
            .iter()
            .any(|message| message.ends_with("Environment: trial"))
    );
    assert_eq!(
        report
            .unread()
            .matches("neither kustomize nor kubectl is on the PATH")
            .count(),
        4
    );
}

#[test]
fn lock_outside_a_kustomization_declares_its_workload() {
    let report = Project::new(&[
        (
            "app/kustomization.yaml",
            "namespace: shop\nresources: [web.yaml]",
        ),
        ("app/web.yaml", &operator("web", "leader")),
        (
            "lock.yaml",
            &lock("leader", "EfficiencyOnly").replacen("leader}", "leader, namespace: shop}", 1),
        ),
    ])
    .audit(&[]);
    assert_eq!(
        (report.problems(), report.lines("locks", &["/name"])),
        (vec![], vec!["leader".to_owned()])
    );
}

#[test]
fn baseline_and_errors_survive_a_corrected_namespace() {
    let project = Project::new(&[
        ("lock.yaml", &lock("ledger", "CorrectnessCritical")),
        ("web.yaml", &operator("web", "web")),
        // Without kubectl, the new kustomization would fail the gate as unread.
        (".fencedlock.yaml", "severities: {patch-not-applied: info}"),
    ]);
    project.run(&["--write-baseline", "known"]);
    project.write(
        "kustomization.yaml",
        "namespace: prod\nresources: [lock.yaml, web.yaml]",
    );
    let report = project.audit(&[]);
    assert_eq!(
        report.problems()[0],
        "error critical-lock-without-boundary prod ledger"
    );
    let report = project.audit(&["--baseline", "known", "--fail-on", "warning"]);
    assert_eq!(
        (report.code, &report.json["summary"]["gone"]),
        (0, &0.into()),
        "{report:?}"
    );
    project.write("lock.yaml", &lock("ledger", "EfficiencyOnly"));
    assert_eq!(
        project.audit(&["--baseline", "known"]).problems()[0],
        "error class-downgraded prod ledger"
    );
}

#[cfg(unix)]
#[test]
fn linked_base_keeps_its_error_and_flux_patches_stay_unread() {
    let project = Project::new(&[
        (
            "app/kustomization.yaml",
            "namespace: prod\nresources: [link/lock.yaml, flux.yaml]",
        ),
        ("app/flux.yaml", "kind: Kustomization\nspec: {patches: []}"),
        ("base/lock.yaml", &lock("ledger", "CorrectnessCritical")),
    ]);
    project.link("app/link", "../base");
    let report = project.audit(&[]);
    assert_eq!(
        report.problems(),
        ["error critical-lock-without-boundary prod ledger"]
    );
    assert!(
        report
            .unread()
            .starts_with("app/flux.yaml a kustomization patches"),
        "{report:?}"
    );
}

/// Installs a shell script as a tool. It is written by a child process: a file that this process has open for
/// writing while another test forks cannot be executed.
#[cfg(unix)]
fn install(project: &Project, name: &str, body: &str) {
    let script =
        r#"printf '#!/bin/sh\nPATH=/usr/bin:/bin\n%s\n' "$2" > "$1" && /bin/chmod +x "$1""#;
    let status = project
        .command("/bin/sh")
        .args(["-c", script, "sh", &format!("../bin/{name}"), body])
        .status();
    assert!(status.unwrap().success());
}

#[cfg(unix)]
#[test]
fn unsafe_references_are_named_and_never_reach_the_tool() {
    let builtin = "apiVersion: builtin\nkind: PatchTransformer\npath: https://git.example/patch";
    for (kustomization, expected) in [
        (
            "resources: ['https://user:secret@git.example/base']",
            "https://git.example/base is remote",
        ),
        (
            "Resources: [github.com/org/base]",
            "github.com/org/base is remote",
        ),
        ("components: ['git@git.example:org/base']", "is remote"),
        ("patches: [{path: 'https://git.example/a b'}]", "is remote"),
        (
            "configMapGenerator: [{name: a, files: ['key=https://git.example/a']}]",
            "is remote",
        ),
        (
            "transformers: [builtin.yaml]",
            "https://git.example/patch is remote",
        ),
        ("generators: [plugin.yaml]", "plugin.yaml is a plugin"),
        ("helmCharts: [{name: a}]", "uses helmCharts"),
        (
            "resources: [link.yaml]",
            "link.yaml is outside the repository",
        ),
        (
            "resources: [../../bin]",
            "../../bin is outside the repository",
        ),
        ("resources: [.]", "includes itself"),
    ] {
        let project = Project::new(&[
            ("prod/kustomization.yaml", "resources: [../base]"),
            ("base/kustomization.yaml", kustomization),
            ("base/github.com/org/base/README", ""),
            ("base/builtin.yaml", builtin),
            ("base/plugin.yaml", "apiVersion: example/v1\nkind: Exec"),
            ("../outside.yaml", "a: 1"),
        ]);
        project.link("base/link.yaml", "../../outside.yaml");
        install(&project, "kustomize", "touch ../ran");
        let unread = project.audit(&[]).unread();
        assert!(unread.contains(expected), "{kustomization}: {unread}");
        assert!(!project.path("../ran").exists(), "{kustomization}");
    }
    let project = Project::new(&[
        ("Chart.yaml", CHART),
        ("templates/a.yaml", ""),
        ("../outside", ""),
    ]);
    install(&project, "helm", "touch ../ran");
    project.link("templates/b.yaml", "../../outside");
    assert!(
        project
            .audit(&[])
            .unread()
            .contains("templates/b.yaml is outside the repository")
    );
    assert!(!project.path("../ran").exists());
    std::fs::remove_file(project.path("templates/b.yaml")).unwrap();
    assert_eq!(project.audit(&[]).unread(), "");
    assert!(project.path("../ran").exists());
}

#[cfg(unix)]
#[test]
fn tool_that_fails_or_hangs_is_reported_and_the_rest_is_read() {
    let project = Project::new(&[
        ("chart/Chart.yaml", CHART),
        ("app/kustomization.yaml", "resources: [a.yaml]"),
        ("app/a.yaml", &operator("a", "a")),
    ]);
    install(&project, "helm", "exec tail -f /dev/null");
    assert!(
        project
            .audit(&["--render-timeout", "1"])
            .unread()
            .contains("helm did not finish within 1 s")
    );
    install(&project, "helm", "true");
    install(
        &project,
        "kubectl",
        "echo 'error: no such patch' >&2; exit 1",
    );
    let report = project.audit(&[]);
    assert!(
        report
            .unread()
            .ends_with("kubectl failed (exit status: 1): no such patch"),
        "{report:?}"
    );
    assert_eq!(report.undeclared(), ["default a app/a.yaml"]);
}

#[test]
fn releases_of_known_charts_are_inferred_with_their_values() {
    let argo = "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: edge, namespace: argocd}\nspec:\n  \
                destination: {namespace: edge}\n  source: {chart: ingress-nginx, helm: {values: 'controller: {extraArgs: \
                {election-id: public}}'}}";
    let flux = |name: &str, values: &str| {
        format!(
            "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {{name: {name}}}\nspec: {{chartRef: {{name: \
             {name}}}, values: {values}}}"
        )
    };
    let general = "{controllers: {web: {replicas: 2, containers: {app: {image: {repository: louislam/uptime-kuma}}}}}}";
    let disabled = flux(
        "cert-manager",
        "{extraArgs: [--leader-elect=false], cainjector: {enabled: false}}",
    );
    let report = audit(&[
        argo,
        &flux("app-template", general),
        &disabled,
        &flux("unknown", "{}"),
    ]);
    assert_eq!(
        report.lines(
            "unclassified",
            &[
                "/object/namespace",
                "/lock/namespace",
                "/lease",
                "/inferred"
            ]
        ),
        ["argocd edge public true"]
    );
    assert_eq!(
        report.problems()[0],
        "warning runs-more-than-once default app-template"
    );
    assert_eq!(report.json["unread"].as_array().unwrap().len(), 4);

    let cilium = flux("cilium", "{}").replace("values:", "targetNamespace: network, values:");
    assert_eq!(
        audit(&[&cilium]).lines("unclassified", &["/lock/namespace"]),
        ["network"]
    );

    let by_release =
        flux("cert-manager", "{}").replace("chartRef: {name: cert-manager}", "chartRef: {name: a}");
    assert_eq!(audit(&[&by_release]).undeclared().len(), 2);

    let dependencies =
        "dependencies: [{name: cert-manager}, {name: kured, condition: kured.enabled}]";
    let report = Project::new(&[
        ("Chart.yaml", &format!("{CHART}{dependencies}")),
        ("values.yaml", "kured: {enabled: false}"),
    ])
    .audit(&[]);
    assert_eq!(report.undeclared().len(), 2, "{report:?}");
    assert!(
        report.unread().contains("dependency cert-manager") && !report.unread().contains("kured")
    );
}

#[test]
fn replicas_come_from_autoscalers_and_rollouts() {
    let target = "{kind: Deployment, name: clock}";
    for (version, kind, spec) in [
        (
            "autoscaling/v2",
            "HorizontalPodAutoscaler",
            format!("scaleTargetRef: {target}, maxReplicas: 3"),
        ),
        (
            "keda.sh/v1alpha1",
            "ScaledObject",
            "scaleTargetRef: {name: clock}".to_owned(),
        ),
        (
            "argoproj.io/v1alpha1",
            "Rollout",
            format!("workloadRef: {target}, replicas: 3"),
        ),
    ] {
        let scaler =
            format!("apiVersion: {version}\nkind: {kind}\nmetadata: {{name: a}}\nspec: {{{spec}}}");
        assert_eq!(
            audit(&[&deployment("clock", 0, BEAT), &scaler]).problems(),
            ["warning runs-more-than-once default clock"],
            "{kind}"
        );
        assert_eq!(
            audit(&[&deployment("other", 0, BEAT), &scaler]).problems(),
            [""; 0],
            "{kind}"
        );
    }
}

#[test]
fn two_workloads_with_one_backend_are_copies_of_a_singleton() {
    let sidekiq = |name: &str, redis: &str| {
        let fields = format!(
            "image: mastodon, command: [sidekiq, -q, {name}, -q, scheduler], env: [{{name: REDIS_HOST, value: {redis}}}]"
        );
        deployment(name, 1, &fields)
    };
    assert_eq!(
        audit(&[&sidekiq("a", "one"), &sidekiq("b", "one")]).problems(),
        ["warning runs-more-than-once default b"]
    );
    assert_eq!(
        audit(&[&sidekiq("a", "one"), &sidekiq("b", "two")]).problems(),
        [""; 0]
    );
}

#[test]
fn pooler_is_found_through_its_service() {
    let jobs = deployment(
        "jobs",
        1,
        "image: a, command: [good_job, start], env: [{name: DB_HOST, value: db.default.svc}]",
    );
    for (mode, selected, is_reported) in [
        ("transaction", "pool", true),
        ("session", "pool", false),
        ("transaction", "postgres", false),
    ] {
        let pool = deployment(
            "pool",
            1,
            &format!("image: pgbouncer, env: [{{name: PGBOUNCER_POOL_MODE, value: {mode}}}]"),
        );
        let service = format!(
            "apiVersion: v1\nkind: Service\nmetadata: {{name: db}}\nspec: {{selector: {{app: {selected}}}}}"
        );
        let problems = audit(&[&jobs, &pool, &service]).problems();
        assert_eq!(
            problems.contains(&"warning session-lock-behind-pooler default jobs".to_owned()),
            is_reported,
            "{mode} {selected}"
        );
    }
}

#[test]
fn image_does_not_count_when_its_command_is_replaced() {
    let locks = |command: &str| {
        audit(&[&deployment(
            "a",
            1,
            &format!("image: cert-manager-controller, command: [{command}]"),
        )])
        .undeclared()
    };
    assert_eq!(
        (
            locks("/app/controller").len(),
            locks("sleep, infinity").len()
        ),
        (1, 0)
    );
}

#[test]
fn singleton_rules_apply_to_other_workload_kinds() {
    let recreated = deployment("a", 1, "image: a")
        .replace(
            "apps/v1\nkind: Deployment",
            "apps.openshift.io/v1\nkind: DeploymentConfig",
        )
        .replace("  replicas", "  strategy: {type: Recreate}\n  replicas");
    let workflow = "apiVersion: argoproj.io/v1alpha1\nkind: CronWorkflow\nmetadata: {name: b}\nspec: {concurrencyPolicy: Forbid}";
    let knative = deployment("c", 1, BEAT).replace(
        "apps/v1\nkind: Deployment",
        "serving.knative.dev/v1\nkind: Service",
    );
    assert_eq!(
        audit(&[&recreated, workflow, &knative]).lines("findings", &["/object/name", "/rule"]),
        [
            "a unfenced-singleton",
            "b unfenced-singleton",
            "c runs-more-than-once"
        ]
    );
}

#[test]
fn election_namespace_can_be_a_variable() {
    let config = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: env}\ndata: {NS: imported}";
    for (value, variables, namespace) in [
        (
            "$(NS)",
            "env: [{name: A, value: own}, {name: NS, value: $(A)-locks}]",
            "own-locks",
        ),
        ("${NS}", "env: [{name: NS, value: shell}]", "shell"),
        (
            "$(NS)",
            "envFrom: [{configMapRef: {name: env}}]",
            "imported",
        ),
        (
            "$(NS)",
            "env: [{name: NS, valueFrom: {secretKeyRef: {name: a, key: b}}}]",
            "default",
        ),
    ] {
        let fields = format!(
            "image: cert-manager-controller, args: ['--leader-election-namespace={value}'], {variables}"
        );
        assert_eq!(
            audit(&[config, &deployment("a", 1, &fields)])
                .lines("unclassified", &["/lock/namespace"]),
            [namespace]
        );
    }
}

#[test]
fn mounted_election_settings_are_read_in_any_spelling() {
    for settings in [
        "leader_election: {lease_name: web, lease_duration: 5s}",
        "LeaderElection: {Lease: {Name: web, Duration: 5s}}",
        "controller: {ha: {lease-name: web, leaseDurationSeconds: 5}, built: !!timestamp 2025-01-01}",
    ] {
        let config = format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a}}\ndata: {{config.yaml: '{settings}'}}"
        );
        let fields =
            "image: a, args: [--leader-elect], volumeMounts: [{name: a, mountPath: /etc/a}]";
        let workload =
            deployment("a", 1, fields) + "      volumes: [{name: a, configMap: {name: a}}]";
        let report = audit(&[&config, &workload]);
        assert_eq!(report.undeclared(), ["default web all.yaml"], "{settings}");
        assert_eq!(
            report.problems()[0],
            "warning lease-timing-without-margin default a",
            "{settings}"
        );
    }
}

#[cfg(target_os = "linux")]
#[test]
fn input_beyond_the_limits_is_named_within_one_gibibyte() {
    let head = "apiVersion: v1\nkind: ConfigMap\n";
    let aliases = (1..12).fold(format!("{head}a0: &a0 [x, x]\n"), |text, level| {
        text + &format!(
            "a{level}: &a{level} [{}]\n",
            format!("*a{}, ", level - 1).repeat(9)
        )
    });
    let project = Project::new(&[
        ("aliases.yaml", &aliases),
        ("deep.yaml", &format!("{head}a: {}", "[".repeat(100_000))),
        (
            "document.yaml",
            &format!(
                "{head}a: {}\n---\n{}",
                "x".repeat(33 << 20),
                operator("a", "after")
            ),
        ),
        ("file.yaml", head),
        ("source.js", &" ".repeat(5 << 20)),
        (
            "values.json",
            &format!(
                "[{}{{}}]",
                r#"{"apiVersion":"v1","kind":1},"#.repeat(300_000)
            ),
        ),
    ]);
    std::fs::File::options()
        .write(true)
        .open(project.path("file.yaml"))
        .unwrap()
        .set_len(600 << 20)
        .unwrap();
    let script = r#"ulimit -v 1048576 && exec "$0" audit . -o json"#;
    let mut command = project.command("/bin/sh");
    // glibc reserves address space for each thread, so the need would depend on the number of cores.
    command
        .args(["-c", script, env!("CARGO_BIN_EXE_fencedlock")])
        .env("MALLOC_ARENA_MAX", "2");
    let report = Report::from(command.output().unwrap());
    let unread = report.unread();
    let limits = [
        "250000 copied values",
        "64 levels",
        "32 MiB",
        "256 MiB",
        "4 MiB",
        "1000000 keys",
    ];
    assert_eq!(unread.lines().count(), limits.len(), "{unread}");
    assert!(
        unread
            .lines()
            .zip(limits)
            .all(|(line, limit)| line.contains(limit)),
        "{unread}"
    );
    assert_eq!(
        (report.code, report.undeclared()),
        (0, vec!["default after document.yaml".to_owned()])
    );
}

#[test]
fn a_command_under_fencedlock_run_is_declared_by_its_lock() {
    let cronjob = "{apiVersion: batch/v1, kind: CronJob, metadata: {name: job}, spec: {concurrencyPolicy: Forbid, \
        jobTemplate: {spec: {template: {spec: {containers: [{name: job, image: job, \
        command: [sh, -c, 'exec fencedlock run --lock nightly -- job']}]}}}}}}";
    let project = Project::new(&[("job.yaml", cronjob)]);
    assert_eq!(
        project.audit(&[]).lines("findings", &["/rule"]),
        ["run-lock-unusable", "unfenced-singleton"]
    );

    let scaffold = String::from_utf8(project.run(&["--scaffold"]).stdout).unwrap();
    for declaration in [
        scaffold.replace("class: \"\"", "class: EfficiencyOnly"),
        lock("nightly", "EfficiencyOnly"),
    ] {
        project.write("lock.yaml", &declaration);
        assert_eq!(
            project.audit(&[]).lines("findings", &["/rule"]),
            [""; 0],
            "{declaration}"
        );
    }
}
