//! Per-repository audit settings in `.fencedlock.yaml`. Command-line flags take precedence.

use std::{collections::BTreeMap, fs, io, path::Path, sync::Arc};

use fencedlock_catalog::findings::{Severity, catalogue};
use fencedlock_core::{api::ShortDuration, util::text::is_dns_label};
use fencedlock_rules::spec::acceptance::WARNING_PERIOD;
use fencedlock_source::{Patterns, Wrapper};
use k8s_openapi::jiff::SignedDuration;
use serde::Deserialize;

use super::{
    error::{ConfigError, ScanError},
    render::ChartSettings,
};
use crate::assess::assessment::Assessment;

/// The default configuration file.
pub(crate) const DEFAULT_FILE: &str = ".fencedlock.yaml";

/// A common misspelling of the file name, which is reported instead of ignored.
const MISSPELLED_FILE: &str = ".fencedlock.yml";

const RELATIVE: &str = ": write the path relative to the current directory";

#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct AuditConfig {
    pub fail_on: Option<FailOn>,
    #[serde(default)]
    pub exclude: Vec<String>,
    #[serde(default)]
    severities: BTreeMap<String, SeverityOverride>,
    pub baseline: Option<String>,
    pub namespace: Option<String>,
    /// The label of a FencedLock that names its team.
    pub team_label: Option<String>,
    /// The warning period before a risk acceptance expires. Defaults to 30 days.
    expires_soon: Option<ShortDuration>,
    #[serde(default)]
    pub charts: Vec<ChartSettings>,
    #[serde(default)]
    wrappers: Vec<Wrapper>,
    /// The calls, functions and dependencies that take no lock.
    #[serde(default)]
    not_locks: Vec<String>,
    /// The file that the settings were read from.
    #[serde(skip)]
    file: Arc<str>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum SeverityOverride {
    Info,
    Warning,
    Error,
    Off,
}

impl AuditConfig {
    /// Reads the given file, or else the default file if it exists.
    pub fn read(explicit: Option<&Path>) -> Result<Self, ScanError> {
        let path = explicit.unwrap_or_else(|| Path::new(DEFAULT_FILE));
        let failed = |cause| ScanError::Config {
            path: path.to_owned(),
            cause,
        };

        let text = match fs::read(path).and_then(|file| crate::encoding::decode_string(&file)) {
            Ok(text) => text,
            Err(error) if explicit.is_none() && error.kind() == io::ErrorKind::NotFound => {
                return if Path::new(MISSPELLED_FILE).exists() {
                    Err(ScanError::Config {
                        path: MISSPELLED_FILE.into(),
                        cause: ConfigError::Misnamed {
                            expected: DEFAULT_FILE,
                        },
                    })
                } else {
                    Ok(Self::default())
                };
            }
            Err(error) => return Err(failed(ConfigError::Unreadable(error))),
        };

        if text
            .lines()
            .all(|line| line.trim().is_empty() || line.trim_start().starts_with('#'))
        {
            return Ok(Self::default());
        }

        let options = fencedlock_core::util::yaml::options(serde_saphyr::DuplicateKeyPolicy::Error);
        let config: Self = serde_saphyr::from_str_with_options(&text, options)
            .map_err(|error| failed(ConfigError::Malformed(Box::new(error))))?;
        if let Some(problem) = config.problem() {
            return Err(failed(ConfigError::InvalidField(problem)));
        }

        Ok(Self {
            file: path.display().to_string().into(),
            ..config
        })
    }

    /// The namespace of objects that specify none, unless the command line names one.
    pub fn default_namespace(&self) -> &str {
        self.namespace.as_deref().unwrap_or("default")
    }

    /// Describes the first invalid field.
    fn problem(&self) -> Option<String> {
        let unknown = self
            .severities
            .keys()
            .find(|id| catalogue::by_id(id).is_none());
        let unknown = unknown.map(|id| {
            format!(
                "severities: unknown rule {id:?}: list the rules with fencedlock audit --explain"
            )
        });

        let charts = self.charts.iter().enumerate().filter_map(|(index, entry)| {
            Some(format!("charts[{index}].{}", chart_problem(entry)?))
        });
        let wrappers = self
            .wrappers
            .iter()
            .enumerate()
            .filter_map(|(index, entry)| Some(format!("wrappers[{index}].{}", entry.problem()?)));

        unknown
            .into_iter()
            .chain(namespace_problem(self.namespace.as_ref()))
            .chain(charts)
            .chain(wrappers)
            .next()
    }

    /// The patterns for the repository's source code.
    pub fn patterns(&self) -> Patterns {
        let mut patterns = Patterns::new(&self.wrappers).dismissing(&self.not_locks);
        patterns.settings_file = self.file.clone();
        patterns
    }

    pub fn severities(&self) -> BTreeMap<String, Option<Severity>> {
        let severity = |level: &SeverityOverride| match level {
            SeverityOverride::Info => Some(Severity::Info),
            SeverityOverride::Warning => Some(Severity::Warning),
            SeverityOverride::Error => Some(Severity::Error),
            SeverityOverride::Off => None,
        };
        self.severities
            .iter()
            .map(|(id, level)| (id.clone(), severity(level)))
            .collect()
    }

    pub fn expiry_warning(&self) -> SignedDuration {
        let soon = self.expires_soon.map(ShortDuration::get);
        soon.and_then(|soon| SignedDuration::try_from(soon).ok())
            .unwrap_or(WARNING_PERIOD)
    }
}

/// The error message for an invalid namespace.
fn namespace_problem(namespace: Option<&String>) -> Option<String> {
    let invalid = namespace.filter(|namespace| !is_dns_label(namespace))?;
    Some(format!(
        "namespace: {invalid:?} is not a namespace: use at most 63 of a-z, 0-9 and '-'"
    ))
}

/// The error message for the first invalid field of an entry of `charts`.
fn chart_problem(settings: &ChartSettings) -> Option<String> {
    let ChartSettings {
        path,
        values,
        namespace,
    } = settings;

    if path.join("Chart.yaml").is_file() {
        let missing = values.iter().find(|file| !file.is_file());
        missing
            .map(|file| format!("values: {} is not a file{RELATIVE}", file.display()))
            .or_else(|| namespace_problem(namespace.as_ref()))
    } else {
        Some(format!(
            "path: {} has no Chart.yaml{RELATIVE}",
            path.display()
        ))
    }
}

#[derive(Clone, Copy, Debug, clap::ValueEnum, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FailOn {
    /// Any finding
    Info,
    /// Warnings and errors
    Warning,
    /// Errors
    Error,
    /// Report findings, but never fail
    Never,
}

impl FailOn {
    /// Whether a finding that is neither suppressed nor in the baseline reaches this threshold.
    pub fn fails(self, result: &Assessment) -> bool {
        result
            .findings
            .iter()
            .any(|found| found.excused.is_none() && self.includes(found.finding.severity))
    }

    fn includes(self, severity: Severity) -> bool {
        match self {
            Self::Info => true,
            Self::Warning => severity >= Severity::Warning,
            Self::Error => severity >= Severity::Error,
            Self::Never => false,
        }
    }
}
