//! Parses a container's command line, environment variables and ConfigMap references.

use std::{borrow::Cow, collections::BTreeMap};

use serde_json::Value;

use super::{
    entrypoint, relation,
    run_command::{self, RunLock},
    settings::{self, ElectionSetting, SettingKind},
};
use crate::systems::{SignSet, catalog, image_repository};

/// A ConfigMap, and one of its keys.
pub(super) type ConfigMapKey = (String, String);

/// The lock-related data of a container.
#[derive(Clone, Debug, Default)]
pub(super) struct ParsedContainer {
    pub(super) name: String,
    /// Whether this is an init container.
    pub(super) is_init: bool,
    pub(super) settings: Vec<ElectionSetting>,
    /// The referenced ConfigMaps, each with whether it is certainly read. A mounted file may be unused if no
    /// argument or variable has its path.
    pub(super) configs: BTreeMap<String, bool>,
    /// The environment variables whose values come from a ConfigMap.
    pub(super) config_variables: Vec<(String, ConfigMapKey)>,
    /// The signs of known systems found in the container.
    pub(super) signs: SignSet,
    /// Whether `command` runs something other than the image's application.
    pub(super) replaces_entrypoint: bool,
    /// The systems that it connects to, if it may run a known application.
    pub(super) backend: Option<Box<Backend>>,
    /// The locks that it acquires with `fencedlock run`.
    pub(super) run_locks: Box<[RunLock]>,
}

/// The connection settings of a container.
#[derive(Clone, Debug)]
pub(super) struct Backend {
    /// Equal for containers that work on the same data.
    pub(super) hash: u64,
    pub(super) database_hosts: Vec<String>,
}

/// The pod of a container.
pub(super) struct PodContext<'a> {
    pub(super) spec: &'a Value,
    /// Pairs volume names with the ConfigMaps that they hold.
    pub(super) volumes: &'a [(&'a str, &'a str)],
    pub(super) namespace: &'a str,
    pub(super) is_long_running: bool,
}

/// Whether a variable holds the pod's namespace, the only downward API value that is resolved here.
fn is_namespace(variable: &Value) -> bool {
    variable.pointer("/valueFrom/fieldRef/fieldPath").is_some_and(|path| path == "metadata.namespace")
}

/// The variables with known values. As in the kubelet, each can refer to earlier ones.
fn known_variables<'a>(container: &'a Value, namespace: &'a str) -> Vec<(&'a str, Cow<'a, str>)> {
    let mut known = Vec::new();
    for variable in container["env"].as_array().into_iter().flatten() {
        let value = if is_namespace(variable) { Some(namespace) } else { variable["value"].as_str() };
        if let Some((name, value)) = variable["name"].as_str().zip(value) {
            let expanded = expand(value, &known);
            known.push((name, if expanded.len() <= MAX_VARIABLE_LEN { expanded } else { value.into() }));
        }
    }
    known
}

/// Parses a container.
pub(super) fn parse_container(value: &Value, is_init: bool, pod: &PodContext<'_>) -> ParsedContainer {
    let PodContext { volumes, namespace, .. } = *pod;
    let text = |pointer: &str| value.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    let list = |field: &str| value.get(field).and_then(Value::as_array).into_iter().flatten();
    let variables = known_variables(value, namespace);
    let arguments: Vec<_> = list("command")
        .chain(list("args"))
        .filter_map(Value::as_str)
        .map(|text| expand(text, &variables))
        .collect();
    let mut settings = settings::from_arguments(arguments.iter().map(|argument| &**argument));
    let mut configs = BTreeMap::new();
    let mut config_variables = Vec::new();
    let mut resolved_variables = Vec::new();
    for variable in list("env") {
        let Some(name) = variable.get("name").and_then(Value::as_str) else { continue };
        let literal = variable
            .get("value")
            .map(|value| value.as_str().map_or_else(|| value.to_string().into(), Cow::Borrowed));
        let literal = literal.or_else(|| is_namespace(variable).then_some(namespace.into()));
        // A variable without a value is an empty one.
        let literal = literal.or_else(|| variable.get("valueFrom").is_none().then_some("".into()));
        let literal = literal.map(|text| expand(&text, &variables).into_owned());
        if ["OPTS", "ARGS", "FLAGS", "OPTIONS"].iter().any(|end| name.ends_with(end)) {
            settings
                .extend(settings::from_arguments(literal.iter().flat_map(|text| text.split_whitespace())));
        }
        let reference = |field: &str| {
            Some(variable.pointer("/valueFrom/configMapKeyRef")?.get(field)?.as_str()?.to_owned())
        };
        let setting =
            settings::from_entry(name, literal.as_deref().filter(|text| !text.contains('$')), || {
                format!("variable {name}")
            });
        let reference = reference("name").zip(reference("key"));
        configs.extend(reference.as_ref().map(|(config, _)| (config.clone(), true)));
        // The framework reads the named ConfigMap directly.
        let named = setting
            .iter()
            .filter(|setting| setting.kind == SettingKind::Framework)
            .filter_map(|setting| setting.value.clone());
        configs.extend(named.map(|config| (config, true)));
        settings.extend(setting.map(|setting| ElectionSetting { reference: reference.clone(), ..setting }));
        config_variables.extend(reference.map(|reference| (name.to_owned(), reference)));
        resolved_variables.push((name, literal.map(Cow::Owned)));
    }
    let imported = || list("envFrom").filter_map(|source| source.pointer("/configMapRef/name")?.as_str());
    // Resolve "--leader-elect=$(HA)" to the ConfigMap key that the variable refers to.
    for setting in &mut settings {
        if let Some((_, variable)) = setting.reference.take_if(|(config, _)| config.is_empty()) {
            // A shell expands "$HA" and "${HA}".
            let known =
                variables.iter().rev().find(|(name, value)| *name == variable && !value.contains('$'));
            setting.value = known.map(|(_, value)| value.to_string());
            let named =
                config_variables.iter().find(|(name, _)| *name == variable).map(|(_, key)| key.clone());
            let is_imported =
                !list("env").any(|defined| defined["name"] == variable) && list("envFrom").count() == 1;
            setting.reference =
                named.or_else(|| Some((imported().find(|_| is_imported)?.to_owned(), variable)));
        }
    }
    configs.extend(imported().map(|config| (config.to_owned(), true)));
    for mount in list("volumeMounts") {
        let text = |field: &str| mount.get(field).and_then(Value::as_str).unwrap_or_default();
        let mentions_mount_path = || {
            let values = resolved_variables.iter().filter_map(|(_, value)| value.as_deref());
            arguments
                .iter()
                .map(|argument| &**argument)
                .chain(values)
                .any(|word| word.contains(text("mountPath")))
        };
        for (_, config) in volumes.iter().filter(|(volume, _)| *volume == text("name")) {
            let is_read = configs.entry((*config).to_owned()).or_default();
            *is_read = *is_read || mentions_mount_path();
        }
    }
    settings.shrink_to_fit();
    let image = image_repository(text("/image"));
    let signs = catalog().signs.scan_container(image, &arguments, resolved_variables.into_iter());
    let runs_to_completion = !pod.is_long_running || is_init && text("/restartPolicy") != "Always";
    let backend = (!signs.is_empty()).then(|| {
        let hosts = variables.iter().filter_map(|(name, value)| relation::database_host(name, value));
        let hash = relation::backend_hash(value, image, pod.spec);
        Box::new(Backend { hash, database_hosts: hosts.map(str::to_owned).collect() })
    });
    ParsedContainer {
        name: text("/name").to_owned(),
        is_init,
        settings,
        configs,
        config_variables,
        replaces_entrypoint: backend.is_some()
            && list("command").next().is_some()
            && entrypoint::is_replaced(image, &arguments, runs_to_completion),
        backend,
        signs,
        run_locks: run_command::parse(&arguments),
    }
}

/// The length up to which a variable is expanded for use in other variables.
const MAX_VARIABLE_LEN: usize = 1024;

/// The output length at which variable expansion stops.
const MAX_EXPANDED_LEN: usize = 64 << 10;

/// Expands `$(NAME)` with the container's variables in one left-to-right pass. Substituted text is not
/// expanded again.
fn expand<'a>(text: &'a str, variables: &[(&str, impl AsRef<str>)]) -> Cow<'a, str> {
    let mut rest = text;
    let mut expanded = String::new();
    while let Some((before, after)) = rest.split_once("$(")
        && expanded.len() < MAX_EXPANDED_LEN
    {
        let Some((name, remainder)) = after.split_once(')') else { break };
        // The last definition of a name wins.
        let value =
            variables.iter().rev().find(|(defined, _)| *defined == name).map(|(_, value)| value.as_ref());
        expanded.push_str(before);
        if let Some(value) = value {
            expanded.push_str(value);
            rest = remainder;
        } else {
            expanded.push_str("$(");
            rest = after;
        }
    }
    if expanded.is_empty() { text.into() } else { (expanded + rest).into() }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each variable refers to the next one twice, so recursive expansion would grow exponentially.
    #[test]
    fn variable_expansion_is_not_recursive() {
        let names: Vec<_> =
            (0..64).map(|number| (format!("A{number}"), format!("$(A{0})$(A{0})", number + 1))).collect();
        let variables: Vec<_> = names.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
        assert_eq!(expand("x$(A0)y", &variables), "x$(A1)$(A1)y");
        assert_eq!(expand("$(B) $(A63)$(", &variables), "$(B) $(A64)$(A64)$(");
        assert_eq!(expand("unclosed $(A0", &variables), "unclosed $(A0");
        assert_eq!(expand("plain", &variables), "plain");
        let long = "$(A0)".repeat(MAX_EXPANDED_LEN);
        assert!(expand(&long, &variables).len() < 2 * long.len() + MAX_EXPANDED_LEN);
    }
}
