//! The Helm chart: manifest validity on a real API server, roles and admission policies.

mod least_privilege;
mod protection;
mod releases;
mod upgrade;

use fencedlock_lab::Lab;
use fencedlock_testkit::{
    eventually,
    tools::{CHART, helm, render},
};
use serde_json::{Value, json};

/// Values that exercise every option.
fn all_options_on(namespaces: &[&str]) -> Value {
    let monitor = json!({"enabled": true, "interval": "15s", "labels": {"release": "prometheus"}});
    json!({
        "namespaces": namespaces,
        "replicas": 3,
        "concurrency": 1024,
        "backendTimeoutSeconds": 300,
        "image": {
            "repository": "registry.example/fencedlock",
            "digest": format!("sha256:{}", "a".repeat(64)),
            "pullPolicy": "Always",
        },
        "imagePullSecrets": [{"name": "pull"}],
        "podAnnotations": {"a": "b"},
        "podLabels": {"c": "d"},
        "nodeSelector": {"e": "f"},
        "tolerations": [{"operator": "Exists"}],
        "admission": {"protectDeletions": true, "protectEnforce": true, "requireBoundary": true, "maxAcceptanceDays": 90},
        "priorityClassName": "system-cluster-critical",
        "affinity": {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {
            "nodeSelectorTerms": [{"matchExpressions": [{"key": "g", "operator": "Exists"}]}],
        }}},
        "serviceAccount": {"name": "other", "annotations": {"h": "i"}},
        "networkPolicy": {"from": [{"namespaceSelector": {"matchLabels": {
            "kubernetes.io/metadata.name": "monitoring",
        }}}]},
        "metrics": {
            "port": 9999,
            "serviceMonitor": monitor,
            "podMonitor": monitor,
            "prometheusRule": {"enabled": true, "labels": {"j": "k"}},
            "dashboard": {"enabled": true},
        },
    })
}

/// Values that disable every option.
fn all_options_off() -> Value {
    json!({
        "replicas": 0,
        "rbac": {"aggregate": false, "secretRole": false, "auditRole": false},
        "crds": {"enabled": false},
        "networkPolicy": {"enabled": false},
        "podDisruptionBudget": {"enabled": false},
        "admission": {"enabled": false},
    })
}

#[tokio::test]
async fn api_server_accepts_the_chart_with_options_on_and_off() {
    let lab = Lab::new().await;
    for (what, values) in [
        ("defaults", json!({})),
        ("namespaced", json!({"namespaces": [lab.namespace]})),
        ("everything", all_options_on(&[&lab.namespace])),
        ("nothing", all_options_off()),
    ] {
        let rendered =
            render("switches", &lab.namespace, &values).unwrap_or_else(|e| panic!("{what}: {e}"));
        // Kinds of the Prometheus operator are not served here.
        let known: Vec<_> = rendered
            .split("\n---")
            .filter(|document| !document.contains("monitoring.coreos.com"))
            .collect();
        let unknown = rendered
            .matches("apiVersion: monitoring.coreos.com")
            .count();
        assert_eq!(unknown, if what == "everything" { 3 } else { 0 });
        let (accepted, message) = lab.plane.try_kubectl(
            &[
                "apply",
                "--dry-run=server",
                "--validate=strict",
                "--server-side",
                "--force-conflicts",
                "-f",
                "-",
            ],
            &known.join("\n---"),
        );
        assert!(accepted, "{what}: {message}");
    }
    let lint = helm(&["lint", "--strict", CHART]);
    assert!(
        lint.status.success(),
        "{}",
        String::from_utf8_lossy(&lint.stdout)
    );
}

/// The API server admits the pods and the Deployment's template at the restricted Pod Security level.
#[tokio::test]
async fn the_pods_are_restricted() {
    let lab = Lab::new().await;
    lab.plane.kubectl(
        &[
            "label",
            "namespace",
            &lab.namespace,
            "pod-security.kubernetes.io/enforce=restricted",
            "pod-security.kubernetes.io/warn=restricted",
        ],
        "",
    );
    let rendered = render(
        "restricted",
        &lab.namespace,
        &json!({"namespaces": [lab.namespace]}),
    )
    .unwrap();
    for (template, expected) in [
        ("templates/deployment.yaml", "deployment.apps/restricted"),
        ("templates/tests/serves.yaml", "pod/restricted-test"),
    ] {
        let document = rendered
            .split("\n---")
            .find(|d| d.contains(&format!("# Source: fencedlock/{template}")))
            .unwrap();
        let message = lab
            .plane
            .kubectl(&["create", "--dry-run=server", "-f", "-"], document);
        assert!(
            message.contains(expected) && !message.contains("Warning"),
            "{message}"
        );
    }
    // Negative control: the same pod with a writable root and privileges is refused.
    let document = rendered
        .split("\n---")
        .find(|d| d.contains("# Source: fencedlock/templates/tests/serves.yaml"))
        .unwrap();
    let loose = document.replace(
        "allowPrivilegeEscalation: false",
        "allowPrivilegeEscalation: true",
    );
    let (accepted, message) = lab
        .plane
        .try_kubectl(&["create", "--dry-run=server", "-f", "-"], &loose);
    assert!(!accepted && message.contains("PodSecurity"), "{message}");
}

#[tokio::test]
async fn the_fixed_uid_is_optional_for_every_pod() {
    let lab = Lab::new().await;
    lab.plane.kubectl(
        &[
            "label",
            "namespace",
            &lab.namespace,
            "pod-security.kubernetes.io/warn=restricted",
        ],
        "",
    );
    let openshift = "--api-versions=security.openshift.io/v1";
    for (args, is_fixed) in [
        (&[][..], true),
        (&["--set=fixedUser=false"], false),
        (&[openshift], false),
        (&[openshift, "--set=fixedUser=true"], true),
    ] {
        let rendered = String::from_utf8(
            helm(
                &[
                    &["template", "uid", CHART, "--namespace", &lab.namespace],
                    args,
                ]
                .concat(),
            )
            .stdout,
        )
        .unwrap();
        let pods: Vec<_> = rendered
            .split("\n---")
            .filter(|document| document.contains("imagePullPolicy:"))
            .collect();
        assert_eq!(pods.len(), 2, "{args:?}");
        for pod in pods {
            let stored = lab.plane.kubectl(
                &[
                    "create",
                    "--dry-run=server",
                    "--warnings-as-errors",
                    "-o",
                    "json",
                    "-f",
                    "-",
                ],
                pod,
            );
            assert_eq!(
                (stored.contains("runAsUser"), stored.contains("runAsGroup")),
                (is_fixed, is_fixed),
                "{args:?}: {stored}"
            );
        }
    }
}

/// The coverage check reads a worker's permissions in all namespaces, even if the operator serves only one.
#[tokio::test]
async fn a_namespaced_operator_reads_rbac_everywhere_and_pods_where_it_serves() {
    let lab = Lab::new().await;
    let may = |args: &[&str]| {
        lab.plane
            .try_kubectl(
                &[&["auth", "can-i", "--as", &lab.operator_user()], args].concat(),
                "",
            )
            .0
    };
    for resource in [
        "roles",
        "rolebindings",
        "clusterroles",
        "clusterrolebindings",
    ] {
        assert!(may(&["list", resource, "--all-namespaces"]), "{resource}");
    }
    assert!(
        may(&["get", "pods", "-n", &lab.namespace]) && !may(&["get", "pods", "-n", "kube-system"])
    );
}

/// A namespace with the admission policies in effect, and users who have the chart's roles.
struct Team {
    lab: Lab,
}

impl Team {
    async fn new() -> Self {
        let lab = Lab::new().await;
        let release = format!("r-{}", lab.namespace);
        // Other templates have objects that exist once per cluster, which tests would race to create.
        let namespaces = format!("--set=namespaces={{{}}}", lab.namespace);
        lab.apply_templates(&release, &["aggregated-roles", "admission"], &[&namespaces]);
        let team = Self { lab };
        // The built-in role edit contains view, and admin contains both.
        for (user, roles) in [
            ("viewer", &["view"][..]),
            ("editor", &["view", "edit"]),
            ("owner", &["view", "edit"]),
            ("admin", &["view", "edit", "admin"]),
        ] {
            for role in roles {
                team.bind(user, &format!("{release}-{role}"));
            }
        }
        for user in ["owner", "admin"] {
            team.may(user, "get,secrets");
            team.may(user, "update,configmaps");
        }
        // Policies and roles take effect asynchronously, in the order of their creation. The policy that
        // warns of this lock follows all that refuse.
        let lock = json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock",
            "metadata": {"name": "probe"},
            "spec": {"class": "CorrectnessCritical", "coordinator": {"lease": {"name": "a"}}}});
        let dry_run =
            |object: &str| team.try_as("admin", &["create", "--dry-run=server", "-f", "-"], object);
        eventually("the policies and roles to take effect", async || {
            dry_run(&lock.to_string()).1.contains("spec.purpose")
                && dry_run(&kubernetes("probe", &json!({}))).0
        })
        .await;
        team
    }

    fn bind(&self, user: &str, role: &str) {
        let args = [
            "create",
            "rolebinding",
            &format!("{user}-{role}"),
            "--clusterrole",
            role,
            "--user",
            user,
            "-n",
            &self.lab.namespace,
        ];
        self.lab.plane.kubectl(&args, "");
    }

    fn may(&self, user: &str, permission: &str) {
        let (verb, resource) = permission.split_once(',').unwrap();
        let name = format!("{user}-{verb}-{resource}");
        let namespace = self.lab.namespace.as_str();
        self.lab.plane.kubectl(
            &[
                "create",
                "role",
                &name,
                "--verb",
                verb,
                "--resource",
                resource,
                "-n",
                namespace,
            ],
            "",
        );
        self.lab.plane.kubectl(
            &[
                "create",
                "rolebinding",
                &name,
                "--role",
                &name,
                "--user",
                user,
                "-n",
                namespace,
            ],
            "",
        );
    }

    fn try_as(&self, user: &str, args: &[&str], input: &str) -> (bool, String) {
        let all_args = [&["--as", user, "-n", self.lab.namespace.as_str()], args].concat();
        self.lab.plane.try_kubectl(&all_args, input)
    }

    fn create_as(&self, user: &str, object: &str) -> (bool, String) {
        self.try_as(user, &["create", "-f", "-"], object)
    }
}

fn boundary(name: &str, spec: &Value) -> String {
    json!({
        "apiVersion": "fencedlock.dev/v1alpha1",
        "kind": "WriteBoundary",
        "metadata": {"name": name},
        "spec": spec,
    })
    .to_string()
}

fn merged(mut spec: Value, extra: &Value) -> Value {
    for (key, value) in extra.as_object().unwrap() {
        spec[key] = value.clone();
    }
    spec
}

fn postgres(name: &str, extra: &Value) -> String {
    let spec = json!({
        "lockRef": {"name": "a"},
        "type": "Postgres",
        "postgres": {
            "connection": {"secretKeyRef": {"name": "db", "key": "url"}},
            "tables": [{"schema": "public", "name": "t"}],
        },
    });
    boundary(name, &merged(spec, extra))
}

fn kubernetes(name: &str, extra: &Value) -> String {
    let mut kubernetes = json!({
        "claim": "PodIdentity",
        "targets": [{"group": "", "resource": "configmaps", "names": ["web"]}],
    });
    kubernetes = merged(kubernetes, extra);
    boundary(
        name,
        &json!({"lockRef": {"name": "a"}, "type": "Kubernetes", "kubernetes": kubernetes}),
    )
}

fn redis(name: &str, extra: &Value) -> String {
    let redis = json!({"connection": {"secretKeyRef": {"name": "redis", "key": "url"}}, "keys": ["ledger:*"]});
    boundary(
        name,
        &json!({"lockRef": {"name": "a"}, "type": "Redis", "redis": merged(redis, extra)}),
    )
}

fn mysql(name: &str, extra: &Value) -> String {
    let mysql = json!({
        "connection": {"secretKeyRef": {"name": "ledger-db", "key": "url"}},
        "sharedTables": [{"schema": "app", "name": "t"}],
        "writerUsers": ["app"],
    });
    boundary(
        name,
        &json!({"lockRef": {"name": "a"}, "type": "MySQL", "mysql": merged(mysql, extra)}),
    )
}

fn external(name: &str, extra: &Value) -> String {
    boundary(
        name,
        &merged(
            json!({"lockRef": {"name": "a"}, "type": "External", "external": {"receiver": "mail"}}),
            extra,
        ),
    )
}

#[tokio::test]
async fn exemptions_of_a_service_account_boundary_require_acceptrisk() {
    let team = Team::new().await;
    let spec = json!({"lockRef": {"name": "a"}, "type": "ServiceAccount", "serviceAccount": {"name": "app"}});
    let (accepted, message) = team.create_as("editor", &boundary("api", &spec));
    assert!(accepted, "{message}");
    for (field, value) in [
        (
            "exceptions",
            json!([{"resource": "secrets", "namespace": "shop", "reason": "r"}]),
        ),
        (
            "exemptSubjects",
            json!([{"group": "platform", "reason": "r"}]),
        ),
        ("reacquire", json!("Allow")),
    ] {
        for (user, account, is_allowed) in [
            ("editor", json!({field: value}), false),
            ("admin", json!({field: value}), true),
            (
                "editor",
                json!({"containers": [field.to_lowercase()]}),
                true,
            ),
            ("editor", json!({field: null}), true),
        ] {
            let patch = json!({"spec": {"serviceAccount": account}}).to_string();
            let (accepted, message) = team.try_as(
                user,
                &[
                    "patch",
                    "writeboundary",
                    "api",
                    "--type=merge",
                    "-p",
                    &patch,
                ],
                "",
            );
            assert_eq!(accepted, is_allowed, "{user} {patch}: {message}");
            assert!(accepted || message.contains("acceptrisk"), "{message}");
        }
    }
    // So does declaring a standby gone, on any type of boundary.
    for (user, annotation, is_allowed) in [
        ("editor", "fencedlock.dev/forget-standby=1", false),
        ("admin", "fencedlock.dev/forget-standby=1", true),
        ("editor", "fencedlock.dev/drill=1", true),
        ("editor", "fencedlock.dev/forget-standby=2", false),
        ("editor", "fencedlock.dev/forget-standby-", true),
    ] {
        let (accepted, message) = team.try_as(
            user,
            &[
                "annotate",
                "--overwrite",
                "writeboundary",
                "api",
                annotation,
            ],
            "",
        );
        assert_eq!(accepted, is_allowed, "{user} {annotation}: {message}");
        assert!(accepted || message.contains("acceptrisk"), "{message}");
    }
}

#[tokio::test]
async fn a_lock_names_only_pods_that_its_author_may_read() {
    let team = Team::new().await;
    let (own, other) = (&team.lab.namespace, &format!("{}-pods", team.lab.namespace));
    team.lab.create_namespace(other).await;
    let kubectl = |command: &str| {
        team.lab
            .plane
            .kubectl(&command.split(' ').collect::<Vec<_>>(), "")
    };
    kubectl(&format!(
        "create role pods --verb=get --resource=pods -n {other}"
    ));
    kubectl(&format!(
        "create rolebinding pods --role=pods --user=owner -n {other}"
    ));
    let pods_in = |namespace: &str| json!({"coordinator": {"lease": {"name": "a", "podNamespace": namespace}}});
    let lock = |name: &str, namespace: &str| {
        json!({"apiVersion": "fencedlock.dev/v1alpha1", "kind": "FencedLock", "metadata": {"name": name},
            "spec": merged(json!({"class": "EfficiencyOnly"}), &pods_in(namespace))})
        .to_string()
    };
    let refusal = format!("get pods in namespace {other}");
    eventually("the policy to take effect", async || {
        team.try_as(
            "editor",
            &["create", "--dry-run=server", "-f", "-"],
            &lock("a", other),
        )
        .1
        .contains(&refusal)
    })
    .await;
    for (user, name, namespace) in [("editor", "own", own), ("owner", "other", other)] {
        let (accepted, message) = team.create_as(user, &lock(name, namespace));
        assert!(accepted, "{user}: {message}");
    }
    for (name, spec, is_allowed) in [
        ("own", pods_in(other), false),
        ("other", json!({"epochFloor": 5}), true),
        ("other", pods_in(own), true),
    ] {
        let patch = json!({"spec": spec}).to_string();
        let (accepted, message) = team.try_as(
            "editor",
            &["patch", "fencedlock", name, "--type=merge", "-p", &patch],
            "",
        );
        assert_eq!(
            (accepted, message.contains(&refusal)),
            (is_allowed, !is_allowed),
            "{patch}: {message}"
        );
    }
}

#[tokio::test]
async fn sharing_tables_with_other_roles_requires_acceptrisk() {
    let team = Team::new().await;
    let (accepted, message) = team.create_as("owner", &postgres("db", &json!({})));
    assert!(accepted, "{message}");
    let tables = |name: &str| json!([{"schema": "public", "name": name}]);
    for (user, fields, is_allowed) in [
        (
            "owner",
            json!({"tables": null, "sharedTables": tables("t")}),
            true,
        ),
        ("owner", json!({"sharedWith": ["web"]}), false),
        ("admin", json!({"sharedWith": ["web"]}), true),
        ("owner", json!({"sharedTables": tables("*")}), false),
        ("owner", json!({"keyRetention": "1h"}), true),
    ] {
        let patch = json!({"spec": {"postgres": fields}}).to_string();
        let (accepted, message) = team.try_as(
            user,
            &["patch", "writeboundary", "db", "--type=merge", "-p", &patch],
            "",
        );
        assert_eq!(accepted, is_allowed, "{user} {patch}: {message}");
        assert!(accepted || message.contains("acceptrisk"), "{message}");
    }
}

/// A boundary cannot escalate its author's permissions, and accepting a risk needs its own permission.
#[tokio::test]
async fn registering_a_boundary_requires_the_permissions_it_uses() {
    let team = Team::new().await;
    let risk = json!({"riskAcceptance": {
        "covers": ["CannotEnforce"],
        "acceptedBy": "a",
        "reason": "r",
        "compensation": "c",
        "expires": "2100-01-01T00:00:00Z",
    }});
    let ledger = json!({"external": {
        "receiver": "mail",
        "ledger": {
            "connection": {"secretKeyRef": {"name": "ledger-db", "key": "url"}},
            "schema": "public",
            "table": "t",
        },
    }});
    let harmless = json!({"harmlessWrites": [{"target": "public.log", "reason": "r"}]});
    let exempt = json!({"exemptSubjects": [{"group": "platform", "reason": "break-glass"}]});
    for (user, object, refused) in [
        ("editor", postgres("db", &json!({})), Some("get secrets")),
        ("owner", postgres("db", &json!({})), None),
        (
            "editor",
            kubernetes("objects", &json!({})),
            Some("update configmaps"),
        ),
        ("owner", kubernetes("objects", &json!({})), None),
        ("editor", redis("redis", &json!({})), Some("get secrets")),
        ("owner", redis("redis", &json!({})), None),
        (
            "owner",
            redis(
                "open",
                &json!({"exemptUsers": [{"user": "dba", "reason": "break-glass"}]}),
            ),
            Some("acceptrisk"),
        ),
        ("editor", mysql("mysql", &json!({})), Some("get secrets")),
        ("owner", mysql("mysql", &json!({})), None),
        (
            "owner",
            mysql(
                "dba",
                &json!({"exemptUsers": [{"user": "dba", "reason": "r"}]}),
            ),
            Some("acceptrisk"),
        ),
        (
            "owner",
            mysql("web", &json!({"sharedWith": ["web"]})),
            Some("acceptrisk"),
        ),
        ("admin", mysql("web", &json!({"sharedWith": ["web"]})), None),
        ("editor", external("mail", &json!({})), None),
        (
            "editor",
            external("ledger", &ledger),
            Some("Secret ledger-db"),
        ),
        (
            "owner",
            external("accepted", &risk),
            Some("acceptrisk writeboundaries.fencedlock.dev"),
        ),
        ("admin", external("accepted", &risk), None),
        ("owner", kubernetes("exempt", &exempt), Some("acceptrisk")),
        (
            "owner",
            kubernetes("allow", &json!({"reacquire": "Allow"})),
            Some("acceptrisk"),
        ),
        ("admin", kubernetes("exempt", &exempt), None),
        ("owner", postgres("harmless", &harmless), Some("acceptrisk")),
        ("admin", postgres("harmless", &harmless), None),
        (
            "viewer",
            external("viewed", &json!({})),
            Some("cannot create resource"),
        ),
    ] {
        let (accepted, message) = team.create_as(user, &object);
        match refused {
            None => assert!(accepted, "{user}: {message}"),
            Some(expected_error) => {
                assert!(
                    !accepted && message.contains(expected_error),
                    "{user}: {message}"
                )
            }
        }
    }
    // Changing a declaration needs the same permissions. Other updates and withdrawing a risk acceptance do
    // not.
    for (user, name, patch, refused) in [
        (
            "editor",
            "db",
            json!({"spec": {"mode": "Enforce"}}),
            Some("get secrets"),
        ),
        (
            "editor",
            "db",
            json!({"metadata": {"labels": {"team": "x"}}}),
            None,
        ),
        (
            "editor",
            "accepted",
            json!({"spec": {"riskAcceptance": {"expires": "2101-01-01T00:00:00Z"}}}),
            Some("acceptrisk"),
        ),
        // A risk acceptance does not transfer to another receiver.
        (
            "editor",
            "accepted",
            json!({"spec": {"external": {"receiver": "other"}}}),
            Some("at another receiver"),
        ),
        (
            "owner",
            "exempt",
            json!({"spec": {"kubernetes": {"targets": [{
                "resource": "configmaps",
                "names": ["web", "api"],
            }]}}}),
            Some("acceptrisk"),
        ),
        (
            "owner",
            "web",
            json!({"spec": {"mysql": {"sharedTables": [{"schema": "app", "name": "*"}]}}}),
            Some("acceptrisk"),
        ),
        (
            "owner",
            "exempt",
            json!({"spec": {"proof": {"interval": "10m"}}}),
            None,
        ),
        (
            "admin",
            "db",
            json!({"spec": {"postgres": {"exemptRoles": [{"role": "dba", "reason": "break-glass"}]}}}),
            None,
        ),
        (
            "owner",
            "db",
            json!({"spec": {"postgres": {"tables": [{"schema": "public", "name": "other"}]}}}),
            Some("acceptrisk"),
        ),
        (
            "owner",
            "db",
            json!({"spec": {"postgres": {"patience": "1m"}}}),
            None,
        ),
        (
            "editor",
            "accepted",
            json!({"spec": {"external": {"idempotencyKey": {"template": "{workItem}"}}}}),
            None,
        ),
        (
            "editor",
            "accepted",
            json!({"spec": {"riskAcceptance": null}}),
            None,
        ),
        (
            "editor",
            "accepted",
            json!({"spec": {"external": {"receiver": "other"}}}),
            None,
        ),
    ] {
        let (accepted, message) = team.try_as(
            user,
            &[
                "patch",
                "writeboundary",
                name,
                "--type=merge",
                "-p",
                &patch.to_string(),
            ],
            "",
        );
        match refused {
            None => assert!(accepted, "{user} {name}: {message}"),
            Some(expected_error) => {
                assert!(
                    !accepted && message.contains(expected_error),
                    "{user} {name}: {message}"
                )
            }
        }
    }
    // None of these users may write a status.
    let status = json!({"status": {"verdict": "RiskAccepted"}}).to_string();
    let (accepted, message) = team.try_as(
        "admin",
        &[
            "patch",
            "writeboundary",
            "db",
            "--subresource=status",
            "--type=merge",
            "-p",
            &status,
        ],
        "",
    );
    assert!(!accepted && message.contains("forbidden"), "{message}");
}

/// A trial leaves unmanaged CRDs, which Helm adopts on request, as described in docs/install.md.
#[tokio::test]
async fn a_trial_becomes_a_release() {
    let lab = Lab::new().await;
    let kubeconfig = lab.plane.kubeconfig.to_str().unwrap();
    let install = |extra: &[&str]| {
        let args = [
            "install",
            "trial",
            CHART,
            "--kubeconfig",
            kubeconfig,
            "--namespace",
            &lab.namespace,
            "--dry-run=server",
            "--set",
        ];
        let values = format!("guard.install=false,namespaces={{{}}}", lab.namespace);
        let output = helm(&[&args, &[&*values][..], extra].concat());
        (
            output.status.success(),
            String::from_utf8(output.stderr).unwrap(),
        )
    };
    let (accepted, message) = install(&[]);
    assert!(
        !accepted && message.contains("invalid ownership metadata"),
        "{message}"
    );
    let (accepted, message) = install(&["--take-ownership"]);
    assert!(accepted, "{message}");
    let manual =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/install.md")).unwrap();
    assert!(manual.contains("invalid ownership metadata") && manual.contains("--take-ownership"));
}

/// `kubectl apply` succeeds, with a warning that anticipates the verdict.
#[tokio::test]
async fn applying_a_critical_lock_without_a_purpose_warns() {
    let team = Team::new().await;
    let lock = |name: &str, spec: Value| {
        json!({
            "apiVersion": "fencedlock.dev/v1alpha1",
            "kind": "FencedLock",
            "metadata": {"name": name},
            "spec": spec,
        })
        .to_string()
    };
    let coordinator = json!({"lease": {"name": "a"}});
    let (accepted, message) = team.create_as(
        "editor",
        &lock(
            "bare",
            json!({"class": "CorrectnessCritical", "coordinator": coordinator}),
        ),
    );
    assert!(
        accepted && message.contains("spec.purpose") && !message.contains("spec.writeBoundaries"),
        "{message}"
    );
    let complete = json!({
        "class": "CorrectnessCritical",
        "purpose": "p",
        "coordinator": coordinator,
        "writeBoundaries": ["db"],
    });
    for spec in [
        complete,
        json!({"class": "EfficiencyOnly", "coordinator": coordinator}),
    ] {
        let (accepted, message) = team.create_as("editor", &lock("whole", spec));
        assert!(accepted && !message.contains("Warning"), "{message}");
        team.lab.plane.kubectl(
            &["delete", "fencedlock", "whole", "-n", &team.lab.namespace],
            "",
        );
    }
}

#[tokio::test]
async fn switching_to_enforce_warns_of_counted_writes() {
    let team = Team::new().await;
    assert!(
        team.create_as("owner", &postgres("db", &json!({"mode": "Observe"})))
            .0
    );
    let warns_after = |count: u64| {
        let patch = [
            "patch",
            "writeboundary",
            "db",
            "-n",
            &team.lab.namespace,
            "--type=merge",
            "-p",
        ];
        let status = json!({"status": {"observed": {"wouldRefuse": count}}}).to_string();
        team.lab.plane.kubectl(
            &[&patch[..], &[&status, "--subresource=status"]].concat(),
            "",
        );
        let output = team.lab.plane.kubectl(
            &[
                &patch[..],
                &[r#"{"spec": {"mode": "Enforce"}}"#, "--dry-run=server"],
            ]
            .concat(),
            "",
        );
        output.contains(&format!("mode Observe counted {count} writes"))
    };
    eventually("the policy to take effect", async || warns_after(5)).await;
    assert!(!warns_after(0));
}

#[tokio::test]
async fn each_secret_of_a_connection_needs_get_at_creation_and_update() {
    let team = Team::new().await;
    let namespace = team.lab.namespace.as_str();
    for command in [
        "create role named --verb=get --resource=secrets --resource-name=db --resource-name=ca \
         --resource-name=client",
        "create rolebinding named --role=named --user=editor",
    ] {
        team.lab.plane.kubectl(
            &command
                .split(' ')
                .chain(["-n", namespace])
                .collect::<Vec<_>>(),
            "",
        );
    }
    let connection = |[own, ca, client]: [&str; 3]| {
        json!({"secretName": own, "host": "db", "user": "u", "passwordKey": "password",
            "tls": {"caSecretKeyRef": {"name": ca, "key": "ca.crt"}, "clientSecretName": client}})
    };
    let declared = |name, secrets| {
        let tables = json!({"tables": [{"schema": "public", "name": "t"}]});
        postgres(
            name,
            &json!({"connection": connection(secrets), "postgres": tables}),
        )
    };
    let patch = |user, spec: Value| {
        let patch = json!({"spec": spec}).to_string();
        team.try_as(
            user,
            &["patch", "writeboundary", "db", "--type=merge", "-p", &patch],
            "",
        )
    };
    let assert_refused = |(accepted, message): (bool, String), expected: &str| {
        assert!(
            !accepted && message.contains(expected),
            "{expected}: {message}"
        );
    };
    eventually("the RoleBinding to take effect", async || {
        let (accepted, message) = team.create_as("editor", &declared("db", ["db", "ca", "client"]));
        if accepted { Ok(()) } else { Err(message) }
    })
    .await;
    for secrets in [
        ["other", "ca", "client"],
        ["db", "other", "client"],
        ["db", "ca", "other"],
    ] {
        assert_refused(
            team.create_as("editor", &declared("new", secrets)),
            "Secret other",
        );
        assert_refused(
            patch("editor", json!({"connection": connection(secrets)})),
            "Secret other",
        );
    }

    // An exemption needs `acceptrisk`, and does not follow the boundary to another server.
    let exempt =
        json!({"postgres": {"exemptFunctions": [{"function": "public.f()", "reason": "r"}]}});
    let host = |host: &str| json!({"connection": {"host": host}});
    assert!(patch("editor", host("second")).0);
    assert_refused(patch("editor", exempt.clone()), "acceptrisk");
    assert!(patch("admin", exempt).0);
    assert_refused(patch("editor", host("third")), "acceptrisk");
}

mod extended {
    use super::*;

    /// Kubernetes limits a policy's authorizer calls. The largest boundary must still be accepted from an
    /// authorized user, and refused if one permission is missing.
    #[tokio::test]
    async fn a_boundary_may_have_as_many_targets_as_its_definition_allows() {
        let team = Team::new().await;
        let may = |user: &str, resources: &[String], names: &[String]| {
            let role = json!({
                "apiVersion": "rbac.authorization.k8s.io/v1",
                "kind": "Role",
                "metadata": {"name": user, "namespace": team.lab.namespace},
                "rules": [{
                    "apiGroups": ["example.dev"],
                    "resources": resources,
                    "resourceNames": names,
                    "verbs": ["update"],
                }],
            });
            team.lab
                .plane
                .kubectl(&["apply", "-f", "-"], &role.to_string());
            team.lab.plane.kubectl(
                &[
                    "create",
                    "rolebinding",
                    user,
                    "--role",
                    user,
                    "--user",
                    user,
                    "-n",
                    &team.lab.namespace,
                ],
                "",
            );
            for role in ["view", "edit"] {
                team.bind(user, &format!("r-{}-{role}", team.lab.namespace));
            }
        };
        let many =
            |what: &str, count: usize| (0..count).map(|n| format!("{what}{n}")).collect::<Vec<_>>();
        may("all", &many("things", 32), &[]);
        may("first", &many("things", 31), &[]);
        may("last", &many("things", 32)[1..], &[]);
        may("named", &many("things", 1), &many("a", 64));
        let kinds = |count: usize, names: usize| {
            let target = |resource| json!({"group": "example.dev", "resource": resource, "names": many("a", names)});
            many("things", count)
                .into_iter()
                .map(target)
                .collect::<Vec<_>>()
        };
        let one_by_one = |count: usize| {
            let target =
                |name| json!({"group": "example.dev", "resource": "things0", "names": [name]});
            many("a", count).into_iter().map(target).collect::<Vec<_>>()
        };
        for (user, targets, refused) in [
            ("all", kinds(1, 1), None),
            ("all", kinds(2, 1), None),
            ("all", kinds(3, 1), None),
            ("all", kinds(32, 1), None),
            ("all", kinds(32, 64), None),
            ("first", kinds(31, 64), None),
            ("first", kinds(32, 1), Some("things31.example.dev")),
            ("first", kinds(32, 64), Some("things31.example.dev")),
            ("last", kinds(1, 1), Some("things0.example.dev")),
            ("last", kinds(32, 64), Some("things0.example.dev")),
            ("named", kinds(1, 32), None),
            ("named", one_by_one(32), None),
            ("named", kinds(1, 33), Some("up to 32 names")),
            ("named", kinds(2, 1), Some("things1.example.dev")),
        ] {
            let what = format!(
                "{user}: {} targets, {} names",
                targets.len(),
                targets[0]["names"].as_array().unwrap().len()
            );
            let (accepted, message) = team.try_as(
                user,
                &["create", "--dry-run=server", "-f", "-"],
                &kubernetes("many", &json!({"targets": targets})),
            );
            match refused {
                None => assert!(accepted, "{what}: {message}"),
                Some(expected_error) => {
                    assert!(
                        !accepted
                            && message.contains("must be allowed to change them yourself")
                            && message.contains(expected_error),
                        "{what}: {message}"
                    )
                }
            }
        }
    }
}
