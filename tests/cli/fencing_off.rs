//! The rule `fencing-turned-off`.

use fencedlock_testkit::project::{Project, deployment};

const IMPORT: &str = "envFrom: [{configMapRef: {name: settings}}]";
const MOUNT: &str = "volumeMounts: [{name: config, mountPath: /config}]";

/// The severity of the finding for a container with `fields`, beside a ConfigMap with `data`.
fn severity(fields: &str, data: &str) -> String {
    let manifests = format!(
        "{}      volumes: [{{name: config, configMap: {{name: settings}}}}]\n---\n\
         apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: settings}}\ndata: {{{data}}}\n",
        deployment("shop", 2, &format!("image: shop, {fields}"))
    );
    let problems = Project::new(&[("all.yaml", &manifests)])
        .audit(&[])
        .problems();
    problems
        .join("\n")
        .replace(" fencing-turned-off default shop", "")
}

fn variable(name: &str, value: &str) -> String {
    format!("env: [{{name: {name}, value: '{value}'}}]")
}

fn from_key(name: &str, key: &str) -> String {
    format!(
        "env: [{{name: {name}, valueFrom: {{configMapKeyRef: {{name: settings, key: {key}}}}}}}]"
    )
}

#[test]
fn every_way_to_turn_fencing_off_is_reported() {
    let long_options = format!(
        "options: '-Dpadding={} -Dfencedlock.fencing=off'",
        "x".repeat(64)
    );
    for (fields, data, expected) in [
        (&*variable("FENCEDLOCK_FENCING", "off"), "", "error"),
        (
            &variable("JAVA_TOOL_OPTIONS", "-Xmx1g -Dfencedlock.fencing=off"),
            "",
            "error",
        ),
        (
            &variable(
                "SPRING_APPLICATION_JSON",
                r#"{"fencedlock": {"fencing": "off"}}"#,
            ),
            "",
            "error",
        ),
        ("args: [--fencedlock.fencing=off]", "", "error"),
        (
            "command: [sh, -c, 'migrate; FENCEDLOCK_FENCING=off exec serve']",
            "",
            "error",
        ),
        (IMPORT, "FENCEDLOCK_FENCING: 'off'", "error"),
        (
            &from_key("FENCEDLOCK_FENCING", "mode"),
            "mode: 'off'",
            "error",
        ),
        (
            &from_key("JAVA_TOOL_OPTIONS", "options"),
            &long_options,
            "error",
        ),
        (
            MOUNT,
            r#"application.yaml: "fencedlock:\n  fencing: off\n""#,
            "warning",
        ),
        (
            MOUNT,
            r#"application.properties: "server.port=80\nfencedlock.fencing=off\n""#,
            "warning",
        ),
    ] {
        assert_eq!(severity(fields, data), expected, "{fields} with {data}");
    }
}

#[test]
fn a_setting_without_effect_is_not_reported() {
    let off = "FENCEDLOCK_FENCING: 'off', other: x";
    for (fields, data) in [
        (&*variable("FENCEDLOCK_FENCING", "on"), off),
        (&variable("GEO_FENCING", "off"), off),
        (
            &format!("{}, {IMPORT}", variable("FENCEDLOCK_FENCING", "on")),
            off,
        ),
        (&from_key("OTHER", "other"), off),
        (
            MOUNT,
            r##"application.properties: "#fencedlock.fencing=off\nserver.port=80\n""##,
        ),
    ] {
        assert_eq!(severity(fields, data), "", "{fields} with {data}");
    }
}
