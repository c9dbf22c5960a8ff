//! Extracts lock-related settings from a ConfigMap's keys and from the configuration files that it holds.

use std::{
    collections::HashMap,
    sync::{Arc, LazyLock},
};

use aho_corasick::AhoCorasick;
use fencedlock_catalog::{
    findings::{AuditFinding, object::ObjectId},
    systems,
    systems::{SignSet, catalog},
};
use serde_json::Value;

use super::{
    container::{ConfigMapKey, ParsedContainer},
    fencing_off::{self, FencingSetting},
    relation,
    settings::{self, ElectionSetting},
};

/// The lock-related data of a ConfigMap.
#[derive(Clone, Debug)]
pub struct Config {
    namespace: Arc<str>,
    name: Arc<str>,
    settings: Vec<ElectionSetting>,
    /// All entries with short values, because an environment variable can refer to any key.
    values: Vec<(String, String)>,
    /// The signs of known systems found in the ConfigMap.
    signs: SignSet,
    /// The keys that turn fencing off, each with whether it holds a file.
    fencing_off: Vec<(String, bool)>,
}

impl Config {
    /// The number of values and settings that are retained.
    pub const fn entries(&self) -> usize {
        self.values.len() + self.settings.len() + self.fencing_off.len()
    }
}

/// The maximum length of a retained value: enough for a name, a number or a duration.
const MAX_VALUE_LEN: usize = 63;
/// A file that contains none of these keywords has no leader election settings.
const ELECTION_WORDS: &[&str] = &[
    "leader", "election", "lease", "renew", "retryp", "retry_p", "retry-p",
];

fn mentions_elections(text: &str) -> bool {
    static WORDS: LazyLock<Option<AhoCorasick>> = LazyLock::new(|| {
        AhoCorasick::builder()
            .ascii_case_insensitive(true)
            .build(ELECTION_WORDS)
            .ok()
    });
    WORDS.as_ref().is_none_or(|words| words.is_match(text))
}

pub fn parse(value: &Value, id: &ObjectId) -> Config {
    let mut settings = Vec::new();
    let mut values = Vec::new();
    let mut fencing_off = Vec::new();
    let mut signs = SignSet::default();

    for (key, value) in value
        .get("data")
        .and_then(Value::as_object)
        .into_iter()
        .flatten()
    {
        // Knative's ConfigMaps hold their documentation under that key.
        let Some(text) = value.as_str().filter(|_| key != "_example") else {
            continue;
        };

        if text.len() <= MAX_VALUE_LEN {
            values.push((key.clone(), text.to_owned()));
        }
        if fencing_off::turns_off(key, text) {
            fencing_off.push((key.clone(), text.trim().contains('\n')));
        }

        let mut record = |name: &str, value: &str| {
            settings.extend(settings::from_entry(name, Some(value), || {
                format!("ConfigMap {}, key {key}", id.name)
            }));
            catalog().signs.scan_setting(name, value, &mut signs);
        };
        record(key, text);
        if mentions_elections(text) || catalog().signs.may_contain_setting(text) {
            systems::for_each_entry(text, &mut record);
        }
    }

    values.shrink_to_fit();
    Config {
        namespace: id.namespace.clone(),
        name: id.name.clone(),
        settings,
        values,
        signs,
        fencing_off,
    }
}

/// The ConfigMaps, by namespace and name.
#[derive(Clone, Debug, Default)]
pub struct ConfigMaps(HashMap<(Arc<str>, Arc<str>), Config>);

impl ConfigMaps {
    pub fn add(&mut self, config: Config) {
        self.0
            .insert((config.namespace.clone(), config.name.clone()), config);
    }

    fn get(&self, namespace: &Arc<str>, name: &str) -> Option<&Config> {
        self.0.get(&(namespace.clone(), name.into()))
    }

    pub fn settings(&self, namespace: &Arc<str>, name: &str) -> &[ElectionSetting] {
        self.get(namespace, name)
            .map_or(&[], |config| config.settings.as_slice())
    }

    pub fn signs(&self, namespace: &Arc<str>, name: &str) -> Option<&SignSet> {
        self.get(namespace, name).map(|config| &config.signs)
    }

    /// Reports a container that turns fencing off, itself or through one of these ConfigMaps.
    pub(super) fn fencing_finding(
        &self,
        namespace: &Arc<str>,
        container: &ParsedContainer,
    ) -> Option<AuditFinding> {
        match &container.fencing {
            FencingSetting::On => return None,
            FencingSetting::Off(source) => {
                return Some(fencing_off::finding(&container.name, source, false));
            }
            FencingSetting::Unset => {}
        }

        let keys = |name: &str| {
            self.get(namespace, name)
                .into_iter()
                .flat_map(|config| &config.fencing_off)
        };

        let variables = container
            .config_variables
            .iter()
            .filter(|(variable, reference)| {
                let holds_setting = keys(&reference.0).any(|(key, _)| *key == reference.1);
                // A long value is not retained. A short one is the setting only under the variable's name.
                match self.value(namespace, reference) {
                    Some(value) if !value.is_empty() => fencing_off::turns_off(variable, &value),
                    _ => holds_setting,
                }
            });

        let whole = container
            .whole_configs
            .iter()
            .flat_map(|name| keys(name).map(move |(key, is_file)| (name, key, *is_file)));

        let found = variables
            .map(|(_, (name, key))| (name, key, false))
            .chain(whole);
        let (name, key, is_in_file) = found.min_by_key(|(_, _, is_file)| *is_file)?;

        Some(fencing_off::finding(
            &container.name,
            &format!("ConfigMap {name}, key {key}"),
            is_in_file,
        ))
    }

    /// The hosts in the ConfigMap's short values that hold a database address.
    pub(super) fn database_hosts(
        &self,
        namespace: &Arc<str>,
        name: &str,
    ) -> impl Iterator<Item = &str> + use<'_> {
        let values = self
            .get(namespace, name)
            .into_iter()
            .flat_map(|config| &config.values);
        values.filter_map(|(key, value)| relation::database_host(key, value))
    }

    /// Returns a key's value. It is empty if the key is missing, and `None` if the ConfigMap is not in the
    /// input.
    pub fn value(&self, namespace: &Arc<str>, (name, key): &ConfigMapKey) -> Option<String> {
        let config = self.get(namespace, name)?;
        Some(
            config
                .values
                .iter()
                .find(|(name, _)| name == key)
                .map_or_default(|(_, value)| value.clone()),
        )
    }
}
