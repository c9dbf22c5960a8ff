//! Parses a container's command line, environment variables and ConfigMap references.

use std::{borrow::Cow, collections::BTreeMap};

use fencedlock_catalog::systems::{SignSet, catalog, image_repository};
use serde_json::Value;

use super::{
    entrypoint,
    fencing_off::FencingSetting,
    relation,
    run_command::{self, RunLock},
    settings::{self, ElectionSetting, SettingKind},
};

/// A ConfigMap, and one of its keys.
pub(crate) type ConfigMapKey = (String, String);

/// The lock-related data of a container.
#[derive(Clone, Debug, Default)]
pub(crate) struct ParsedContainer {
    pub name: String,
    /// Whether this is an init container.
    pub(super) is_init: bool,
    pub settings: Vec<ElectionSetting>,
    /// The referenced ConfigMaps, each with whether it is certainly read. A mounted file may be unused if no
    /// argument or variable has its path.
    pub(super) configs: BTreeMap<String, bool>,
    /// The environment variables whose values come from a ConfigMap.
    pub(super) config_variables: Vec<(String, ConfigMapKey)>,
    /// The arguments, if one refers to a variable that only a ConfigMap can define.
    unexpanded: Box<[String]>,
    /// The signs of known systems found in the container.
    pub signs: SignSet,
    /// Whether `command` runs something other than the image's application.
    pub replaces_entrypoint: bool,
    /// The systems that it connects to, if it may run a known application.
    pub(super) backend: Option<Box<ConnectionSettings>>,
    /// The locks that it acquires with `fencedlock run`.
    pub run_locks: Box<[RunLock]>,
    pub fencing: FencingSetting,
    /// The ConfigMaps that it imports or mounts, as opposed to those of which it reads single keys.
    pub(super) whole_configs: Box<[String]>,
}

/// The connection settings of a container.
#[derive(Clone, Debug)]
pub(super) struct ConnectionSettings {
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

fn list<'a>(container: &'a Value, field: &str) -> impl Iterator<Item = &'a Value> {
    container[field].as_array().into_iter().flatten()
}

/// Whether a variable holds the pod's namespace, the only downward API value that is resolved here.
fn is_namespace(variable: &Value) -> bool {
    variable
        .pointer("/valueFrom/fieldRef/fieldPath")
        .is_some_and(|path| path == "metadata.namespace")
}

/// The variables with known values. As in the kubelet, each can refer to earlier ones.
fn known_variables<'a>(container: &'a Value, namespace: &'a str) -> Vec<(&'a str, Cow<'a, str>)> {
    let mut known = Vec::new();
    for variable in list(container, "env") {
        let value = if is_namespace(variable) {
            Some(namespace)
        } else {
            variable["value"].as_str()
        };

        if let Some((name, value)) = variable["name"].as_str().zip(value) {
            let expanded = expand(value, &known);
            known.push((
                name,
                if expanded.len() <= MAX_VARIABLE_LEN {
                    expanded
                } else {
                    value.into()
                },
            ));
        }
    }

    known
}

/// The value of a variable before expansion. `None` if it is only known at run time.
fn literal_value<'a>(variable: &'a Value, namespace: &'a str) -> Option<Cow<'a, str>> {
    match variable.get("value") {
        Some(Value::String(text)) => Some(text.as_str().into()),
        Some(other) => Some(other.to_string().into()),
        None if is_namespace(variable) => Some(namespace.into()),
        // A variable without a value is an empty one.
        None => variable.get("valueFrom").is_none().then_some("".into()),
    }
}

/// The ConfigMaps whose keys all become variables.
fn imported_configs(container: &Value) -> impl Iterator<Item = &str> {
    list(container, "envFrom").filter_map(|source| source["configMapRef"]["name"].as_str())
}

/// Parses a container.
pub(super) fn parse_container(
    value: &Value,
    is_init: bool,
    pod: &PodContext<'_>,
) -> ParsedContainer {
    let text = |field: &str| value[field].as_str().unwrap_or_default();

    let known = known_variables(value, pod.namespace);
    let written = list(value, "command")
        .chain(list(value, "args"))
        .filter_map(Value::as_str);
    let arguments: Vec<_> = written.map(|text| expand(text, &known)).collect();

    let mut parsed = ParsedContainer {
        name: text("name").to_owned(),
        is_init,
        settings: settings::from_arguments(arguments.iter().map(|argument| &**argument)),
        run_locks: run_command::parse(&arguments),
        unexpanded: if arguments.iter().any(|argument| argument.contains("$(")) {
            arguments.iter().map(ToString::to_string).collect()
        } else {
            Box::default()
        },
        ..ParsedContainer::default()
    };

    let variables = parsed.add_variables(value, pod.namespace, &known);
    parsed.settings.shrink_to_fit();
    parsed.resolve_references(value, &known);
    parsed.add_configs(value, pod, |path| {
        let values = variables.iter().filter_map(|(_, value)| value.as_deref());
        arguments
            .iter()
            .map(|argument| &**argument)
            .chain(values)
            .any(|word| word.contains(path))
    });

    parsed.fencing = FencingSetting::read(&arguments, &variables);
    let image = image_repository(text("image"));
    parsed.signs = catalog()
        .signs
        .scan_container(image, &arguments, variables.into_iter());

    if !parsed.signs.is_empty() {
        let hosts = known
            .iter()
            .filter_map(|(name, value)| relation::database_host(name, value));
        let hash = relation::backend_hash(value, image, pod.spec);
        parsed.backend = Some(Box::new(ConnectionSettings {
            hash,
            database_hosts: hosts.map(str::to_owned).collect(),
        }));

        let runs_to_completion =
            !pod.is_long_running || is_init && text("restartPolicy") != "Always";
        parsed.replaces_entrypoint = list(value, "command").next().is_some()
            && entrypoint::is_replaced(image, &arguments, runs_to_completion);
    }

    parsed
}

impl ParsedContainer {
    /// Adds the container's environment variables. Returns their names, each with its value if that is literal.
    fn add_variables<'a>(
        &mut self,
        container: &'a Value,
        namespace: &str,
        known: &[(&str, Cow<'_, str>)],
    ) -> Vec<(&'a str, Option<Cow<'a, str>>)> {
        let mut variables = Vec::new();
        for variable in list(container, "env") {
            let Some(name) = variable["name"].as_str() else {
                continue;
            };

            let literal =
                literal_value(variable, namespace).map(|text| expand(&text, known).into_owned());
            self.add_variable(
                name,
                literal.as_deref(),
                &variable["valueFrom"]["configMapKeyRef"],
            );
            variables.push((name, literal.map(Cow::Owned)));
        }

        variables
    }

    /// The arguments with the variables from ConfigMaps expanded. Empty if none needs that.
    pub(super) fn expanded_arguments(
        &self,
        value: impl Fn(&ConfigMapKey) -> Option<String>,
    ) -> Vec<Cow<'_, str>> {
        let names = self
            .unexpanded
            .iter()
            .flat_map(|argument| argument.split("$(").skip(1));

        let known = names.filter_map(|rest| {
            let name = rest.split_once(')')?.0;
            let single = self
                .config_variables
                .iter()
                .find(|(own, _)| own == name)
                .map(|(_, key)| key.clone());
            let imported = self
                .configs
                .keys()
                .map(|config| (config.clone(), name.to_owned()));
            let mut values = single
                .into_iter()
                .chain(imported)
                .filter_map(|key| value(&key));
            Some((name, values.find(|value| !value.is_empty())?))
        });
        let known: Vec<_> = known.collect();

        self.unexpanded
            .iter()
            .filter(|_| !known.is_empty())
            .map(|argument| expand(argument, &known))
            .collect()
    }

    /// Records a variable's settings and the ConfigMaps that it names. `key_ref` is its `configMapKeyRef`.
    fn add_variable(&mut self, name: &str, literal: Option<&str>, key_ref: &Value) {
        if ["OPTS", "ARGS", "FLAGS", "OPTIONS"]
            .iter()
            .any(|end| name.ends_with(end))
        {
            self.settings.extend(settings::from_arguments(
                literal.unwrap_or_default().split_whitespace(),
            ));
        }

        let field = |name: &str| key_ref[name].as_str().map(str::to_owned);
        let reference = field("name").zip(field("key"));
        self.configs
            .extend(reference.as_ref().map(|(config, _)| (config.clone(), true)));

        let value = literal.filter(|text| !text.contains('$'));
        if let Some(setting) = settings::from_entry(name, value, || format!("variable {name}")) {
            if setting.kind == SettingKind::Framework {
                // The framework reads the named ConfigMap directly.
                self.configs
                    .extend(setting.value.clone().map(|config| (config, true)));
            }
            self.settings.push(ElectionSetting {
                reference: reference.clone(),
                ..setting
            });
        }

        self.config_variables
            .extend(reference.map(|reference| (name.to_owned(), reference)));
    }

    /// Resolves `--leader-elect=$(HA)` to the variable's value, or to the ConfigMap key that it refers to.
    fn resolve_references(&mut self, container: &Value, known: &[(&str, Cow<'_, str>)]) {
        for setting in &mut self.settings {
            if let Some((_, variable)) = setting.reference.take_if(|(config, _)| config.is_empty())
            {
                // A shell expands "$HA" and "${HA}".
                let found = known
                    .iter()
                    .rev()
                    .find(|(name, value)| *name == variable && !value.contains('$'));
                setting.value = found.map(|(_, value)| value.to_string());

                let named = self
                    .config_variables
                    .iter()
                    .find(|(name, _)| *name == variable);
                let is_imported = !list(container, "env")
                    .any(|defined| defined["name"] == variable)
                    && list(container, "envFrom").count() == 1;
                let imported = || {
                    Some((
                        imported_configs(container)
                            .find(|_| is_imported)?
                            .to_owned(),
                        variable,
                    ))
                };
                setting.reference = named.map(|(_, key)| key.clone()).or_else(imported);
            }
        }
    }

    /// Records the imported and mounted ConfigMaps. `mentions` searches the arguments and variables.
    fn add_configs(
        &mut self,
        container: &Value,
        pod: &PodContext<'_>,
        mentions: impl Fn(&str) -> bool,
    ) {
        self.configs
            .extend(imported_configs(container).map(|config| (config.to_owned(), true)));

        let mut whole_configs: Vec<_> = imported_configs(container).map(str::to_owned).collect();
        for mount in list(container, "volumeMounts") {
            let text = |field: &str| mount[field].as_str().unwrap_or_default();
            for (_, config) in pod
                .volumes
                .iter()
                .filter(|(volume, _)| *volume == text("name"))
            {
                let is_read = self.configs.entry((*config).to_owned()).or_default();
                *is_read = *is_read || mentions(text("mountPath"));
                whole_configs.push((*config).to_owned());
            }
        }

        self.whole_configs = whole_configs.into();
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
        let Some((name, remainder)) = after.split_once(')') else {
            break;
        };

        // The last definition of a name wins.
        let value = variables
            .iter()
            .rev()
            .find(|(defined, _)| *defined == name)
            .map(|(_, value)| value.as_ref());

        expanded.push_str(before);
        if let Some(value) = value {
            expanded.push_str(value);
            rest = remainder;
        } else {
            expanded.push_str("$(");
            rest = after;
        }
    }

    if expanded.is_empty() {
        text.into()
    } else {
        (expanded + rest).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each variable refers to the next one twice, so recursive expansion would grow exponentially.
    #[test]
    fn variable_expansion_is_not_recursive() {
        let names: Vec<_> = (0..64)
            .map(|number| (format!("A{number}"), format!("$(A{0})$(A{0})", number + 1)))
            .collect();
        let variables: Vec<_> = names
            .iter()
            .map(|(name, value)| (name.as_str(), value.as_str()))
            .collect();
        assert_eq!(expand("x$(A0)y", &variables), "x$(A1)$(A1)y");
        assert_eq!(expand("$(B) $(A63)$(", &variables), "$(B) $(A64)$(A64)$(");
        assert_eq!(expand("unclosed $(A0", &variables), "unclosed $(A0");
        assert_eq!(expand("plain", &variables), "plain");
        let long = "$(A0)".repeat(MAX_EXPANDED_LEN);
        assert!(expand(&long, &variables).len() < 2 * long.len() + MAX_EXPANDED_LEN);
    }
}
