//! Findings for charts, templates and patches, whose rendered manifests the audit cannot read. Without these
//! findings, an incomplete report would appear clean.

use std::path::Path;

use fencedlock_catalog::findings::{AuditFinding, Severity, catalogue as rule};
use serde_json::Value;

use crate::{inventory::Release, manifests::KUSTOMIZATION_FILES};

/// The finding for a Helm chart that was not rendered.
pub(super) fn chart(reason: &str) -> AuditFinding {
    rule::HELM_CHART_NOT_RENDERED.finds("", format!("the chart was not rendered: {reason}"))
}

/// The finding for a chart's dependency that is not in the repository.
pub(super) fn dependency(name: &str) -> AuditFinding {
    let message = format!(
        "its dependency {name} is not in the repository and was not rendered: run helm dependency build"
    );
    rule::HELM_CHART_NOT_RENDERED.finds(format!("dependency {name}"), message)
}

/// The finding for a rendered document that cannot be parsed.
pub(super) fn output(reason: &str) -> AuditFinding {
    rule::HELM_CHART_NOT_RENDERED.finds(
        "",
        format!("the template's output cannot be read: {reason}"),
    )
}

/// The finding for a file in a template language that the audit does not render.
pub(super) fn template() -> AuditFinding {
    rule::HELM_CHART_NOT_RENDERED.finds(
        "",
        "the template was not rendered: pipe its output into fencedlock audit -",
    )
}

/// The finding for Terraform code that installs charts or creates Kubernetes objects.
pub(super) fn terraform() -> AuditFinding {
    let message = "Terraform code is not evaluated: audit what it has installed with fencedlock audit --cluster";
    rule::HELM_CHART_NOT_RENDERED.finds("", message)
}

/// The finding for a template without which the rest of its chart was rendered.
pub(super) fn failed_template(reason: &str) -> AuditFinding {
    rule::HELM_CHART_NOT_RENDERED.finds(
        "",
        format!("the chart was rendered without this template: {reason}"),
    )
}

/// The finding for a kustomization that was not built.
pub(super) fn kustomization(reason: &str) -> AuditFinding {
    let message =
        format!("the kustomization was not built, and only its namespace was applied: {reason}");
    rule::PATCH_NOT_APPLIED
        .finds("", message)
        .at_most(Severity::Info)
}

/// The finding for an object that another tool renders into manifests, such as a Flux `HelmRelease`.
pub(super) fn rendered_later(value: &Value) -> Option<AuditFinding> {
    let text = |pointer: &str| {
        value
            .pointer(pointer)
            .and_then(Value::as_str)
            .unwrap_or_default()
    };

    let group = text("/apiVersion").split('/').next().unwrap_or_default();
    let is_chart = |source| {
        Release::argo_chart(source)
            .or_else(|| source.get("helm"))
            .is_some()
    };

    let (contents, command) = match (group, text("/kind")) {
        ("helm.toolkit.fluxcd.io", "HelmRelease") | ("helm.cattle.io", "HelmChart") => (
            "the chart that it installs",
            "helm template NAME CHART --values VALUES",
        ),
        ("argoproj.io", "Application" | "ApplicationSet")
            if Release::argo_sources(value).any(is_chart) =>
        {
            (
                "the chart that it installs",
                "argocd app manifests NAME, or of helm template",
            )
        }
        ("", "") if value["releases"][0].get("chart").is_some() => {
            ("the charts that it installs", "helmfile template")
        }
        ("template.openshift.io" | "v1", "Template") => {
            ("the objects in it", "oc process --local -f FILE")
        }
        ("kustomize.config.k8s.io" | "", "Kustomization" | "Component" | "")
            if value.get("helmCharts").is_some() =>
        {
            (
                "the charts that it renders",
                "kustomize build --enable-helm DIRECTORY",
            )
        }
        _ => return None,
    };

    let message = format!(
        "{contents} may use locks, which this audit cannot see: audit the output of {command}"
    );
    Some(rule::HELM_CHART_NOT_RENDERED.finds("", message))
}

/// The directories that a Flux Kustomization or an Argo CD Application deploys, apart from charts.
pub(super) fn deployed_paths(value: &Value) -> Vec<&str> {
    let group = value["apiVersion"]
        .as_str()
        .and_then(|version| version.split('/').next());

    match (group, value["kind"].as_str()) {
        (Some("kustomize.toolkit.fluxcd.io"), Some("Kustomization")) => {
            vec![value["spec"]["path"].as_str().unwrap_or(".")]
        }
        (Some("argoproj.io"), Some("Application" | "ApplicationSet")) => {
            Release::argo_sources(value)
                .filter(|source| Release::argo_chart(source).is_none())
                .filter_map(|source| source["path"].as_str())
                .collect()
        }
        _ => Vec::new(),
    }
}

/// Whether the object is a kustomize or Flux kustomization that patches other objects.
pub(super) fn is_patching_kustomization(value: &Value, file: &str) -> bool {
    const FIELDS: &[&str] = &[
        "patches",
        "patchesJson6902",
        "patchesStrategicMerge",
        "replacements",
        "replicas",
        "configMapGenerator",
    ];

    let is_kustomization = value.get("kind").map_or_else(
        || {
            KUSTOMIZATION_FILES
                .iter()
                .any(|name| Path::new(file).ends_with(name))
        },
        |kind| kind == "Kustomization" || kind == "Component",
    );

    let has = |value: &Value| FIELDS.iter().any(|field| value.get(field).is_some());
    is_kustomization && (has(value) || value.get("spec").is_some_and(has))
}

/// The finding for kustomize patches that were not applied.
pub(super) fn unapplied_patch() -> AuditFinding {
    let message = "a kustomization patches objects, possibly a FencedLock or WriteBoundary, and the result \
                   was not audited. Run: kustomize build DIRECTORY | fencedlock audit -";
    rule::PATCH_NOT_APPLIED.finds("", message)
}
