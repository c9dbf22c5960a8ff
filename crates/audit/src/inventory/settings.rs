//! Recognises leader election settings in flags, environment variables and configuration keys.
//!
//! All three share one vocabulary, because the same words appear with dashes, underscores, dots or in camel
//! case.
//!
//! Start with [`classify`] for a name and `from_arguments` for a command line.

use std::time::Duration;

use fencedlock_core::util::text::{normalized, shell_words};

/// The meaning of a leader election setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SettingKind {
    /// Enables the election if true.
    Enable,
    /// Disables the election if true.
    Disable,
    /// The Lease's name.
    Name,
    /// The Lease's namespace.
    Namespace,
    /// The kind of object that stores the lock.
    LockKind,
    /// The lease duration.
    LeaseDuration,
    /// The time after which a leader that cannot renew steps down.
    RenewDeadline,
    /// The interval between attempts.
    RetryPeriod,
    /// The timeout of one request.
    RequestTimeout,
    /// The candidate's holder identity.
    Identity,
    /// A setting specific to a framework that enables leader election by default.
    Framework,
    /// Any other election setting.
    Other,
}

/// A leader election setting with its value and source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ElectionSetting {
    pub kind: SettingKind,
    /// The value, or `None` if it is only known at run time.
    pub value: Option<String>,
    /// The setting's source, such as `flag --leader-elect`.
    pub source: String,
    /// The ConfigMap and key that hold the value. If the ConfigMap name is empty, the key names an
    /// environment variable.
    pub reference: Option<(String, String)>,
    /// Whether the name unambiguously refers to an election. `RENEW_DEADLINE`, for example, does not.
    pub certain: bool,
}

/// Returns the meaning of a setting's name, and whether the name unambiguously refers to an election.
pub fn classify(name: &str) -> Option<(SettingKind, bool)> {
    let name = normalized(name);
    let stem = ["leaderelection", "leaderelector", "leaderelect"]
        .into_iter()
        .find_map(|stem| name.split_once(stem));
    if let Some((before, after)) = stem {
        return Some((classify_election_setting(before, after), true));
    }

    let kind = match name.as_str() {
        "electionid" | "election" | "electionname" => return Some((SettingKind::Name, true)),
        "electleader" | "enableelection" => return Some((SettingKind::Enable, true)),
        // A flag of Knative's framework.
        "disableha" => return Some((SettingKind::Disable, true)),
        "leaselockname" | "leasename" | "lockobjectname" | "leaseresourcename"
        | "leaderleasename" | "leaderlockname" | "electionleasename" | "electionlockname" => {
            SettingKind::Name
        }
        "leaselocknamespace" | "leasenamespace" | "lockobjectnamespace" => SettingKind::Namespace,
        "identity" | "candidateid" => SettingKind::Identity,
        other if other.ends_with("podname") => SettingKind::Identity,
        other => classify_duration(other)?,
    };
    Some((kind, false))
}

fn classify_election_setting(before: &str, after: &str) -> SettingKind {
    let is_negated = ["disable", "no", "skip", "without"]
        .iter()
        .any(|word| before.ends_with(word));

    // "leaderElection.leaderElect" and "leaderElectionConfig.enabled" of a configuration file arrive as one
    // word.
    let after = after.strip_prefix("leaderelect").unwrap_or(after);
    let after = if after.starts_with("configmap") {
        after
    } else {
        after.strip_prefix("config").unwrap_or(after)
    };

    if before.ends_with("config") {
        // "CONFIG_LEADERELECTION_NAME" names a ConfigMap of Knative's framework.
        return if after == "name" {
            SettingKind::Framework
        } else {
            SettingKind::Other
        };
    }

    match after {
        "" | "enabled" | "enable" | "isenabled" | "active" if is_negated => SettingKind::Disable,
        "" | "enabled" | "enable" | "isenabled" | "active" => SettingKind::Enable,
        "disable" | "disabled" => SettingKind::Disable,
        "id" | "name" | "resourcename" | "resourceid" | "configmap" | "configmapname"
        | "cmname" | "lockname" | "lockid" | "leaselockname" | "lockobjectname"
        | "leaseresourcename" | "lease" | "leasename" | "leaseid" | "key" | "objectname" => {
            SettingKind::Name
        }
        "namespace" | "resourcenamespace" | "leasenamespace" | "locknamespace" | "ns"
        | "objectnamespace" => SettingKind::Namespace,
        "identity" | "candidateid" | "podname" | "holder" => SettingKind::Identity,
        "resourcelock" | "locktype" | "resourcelocktype" => SettingKind::LockKind,
        other => classify_duration(other)
            .or_else(|| classify_duration(&format!("lease{other}")))
            .or_else(|| classify_duration(other.strip_prefix("lease")?))
            .unwrap_or(SettingKind::Other),
    }
}

/// Classifies the name of a duration setting, ignoring a unit suffix.
fn classify_duration(name: &str) -> Option<SettingKind> {
    let name = ["inseconds", "seconds", "secs", "sec", "millis", "ms"]
        .iter()
        .find_map(|unit| name.strip_suffix(unit))
        .unwrap_or(name);
    Some(match name.strip_prefix("leader").unwrap_or(name) {
        "leaseduration" | "leasettl" | "leaseperiod" | "leaselength" => SettingKind::LeaseDuration,
        "renewdeadline" | "renewduration" | "renewtimeout" => SettingKind::RenewDeadline,
        "retryperiod" | "retryinterval" | "renewinterval" => SettingKind::RetryPeriod,
        "requesttimeout" => SettingKind::RequestTimeout,
        _ => return None,
    })
}

/// The settings on a command line.
pub(super) fn from_arguments<'a>(arguments: impl Iterator<Item = &'a str>) -> Vec<ElectionSetting> {
    let words: Vec<&str> = arguments.flat_map(words_of).collect();

    let mut settings = Vec::new();
    for (index, word) in words.iter().enumerate() {
        let Some(rest) = word.strip_prefix('-') else {
            settings.extend(from_assignment(word));
            continue;
        };

        let rest = rest.trim_start_matches('-');
        let (name, inline_value) = rest
            .split_once('=')
            .map_or((rest, None), |(name, value)| (name, Some(value)));
        let Some((kind, certain)) = classify(name) else {
            continue;
        };

        let value = match (inline_value, kind) {
            (Some(value), _) => value,
            // Go's boolean flags take no separate value: "--leader-elect false" enables the election.
            (None, SettingKind::Enable | SettingKind::Disable) => "true",
            (None, _) => words
                .get(index + 1)
                .copied()
                .filter(|next| !next.starts_with('-'))
                .unwrap_or_default(),
        };
        let value = value.trim_matches(['"', '\'']);

        // "$(POD_NAME)" is expanded at run time.
        let variable = variable_name(value).map(|name| (String::new(), name.to_owned()));

        let value = (!value.contains('$')).then(|| value.to_owned());
        let source = format!(
            "flag -{}{name}",
            if word.starts_with("--") { "-" } else { "" }
        );
        settings.push(ElectionSetting {
            kind,
            value,
            source,
            reference: variable,
            certain,
        });
    }

    settings
}

/// Splits an argument into words if it may be a shell's command line with election settings.
fn words_of(argument: &str) -> Vec<&str> {
    let is_line =
        argument.contains("-lead") || argument.contains("--") || argument.contains("LEADER");
    if is_line {
        shell_words(argument).collect()
    } else {
        vec![argument]
    }
}

/// Parses a setting from a shell variable assignment, as in `LEADER_ELECT=true manager`.
fn from_assignment(word: &str) -> Option<ElectionSetting> {
    let (name, value) = word.split_once('=').filter(|(name, _)| {
        name.bytes()
            .all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == b'_')
    })?;

    let value = value.trim_matches(['"', '\'']);
    from_entry(
        name,
        Some(value).filter(|value| !value.contains('$')),
        || format!("variable {name}"),
    )
}

/// The name of the variable, if a value is a reference such as `$(NAME)`, `${NAME}` or `$NAME`.
fn variable_name(value: &str) -> Option<&str> {
    value
        .strip_prefix('$')
        .map(|name| name.trim_matches(['(', ')', '{', '}']))
        .filter(|name| {
            name.bytes()
                .all(|c| c.is_ascii_alphanumeric() || b"_-.".contains(&c))
        })
}

/// Parses a setting from an environment variable or a configuration entry.
pub(super) fn from_entry(
    name: &str,
    value: Option<&str>,
    source: impl FnOnce() -> String,
) -> Option<ElectionSetting> {
    // A file can nest the settings under any key, as in `controller.ha.lease-name`.
    let (kind, certain) =
        classify(name).or_else(|| classify_nested(name).map(|kind| (kind, false)))?;

    let millis = ["_ms", "-ms", "Ms", "MS", "millis", "Millis"]
        .iter()
        .any(|unit| name.ends_with(unit));
    let value = value.map(|value| {
        if millis && !value.is_empty() && value.bytes().all(|c| c.is_ascii_digit()) {
            format!("{value}ms")
        } else {
            value.to_owned()
        }
    });

    Some(ElectionSetting {
        kind,
        value,
        source: source(),
        reference: None,
        certain,
    })
}

/// Classifies a dotted name by its longest suffix that is a setting. Skips the kinds that other features also use.
fn classify_nested(name: &str) -> Option<SettingKind> {
    let suffixes = name
        .match_indices('.')
        .filter_map(|(dot, _)| classify(&name[dot + 1..]));
    suffixes.map(|(kind, _)| kind).find(|kind| {
        !matches!(
            kind,
            SettingKind::Identity
                | SettingKind::RequestTimeout
                | SettingKind::Enable
                | SettingKind::Disable
        )
    })
}

/// Parses the common spellings of a boolean.
pub(super) fn parse_bool(value: &str) -> Option<bool> {
    match value.trim().to_ascii_lowercase().as_str() {
        "true" | "1" | "yes" | "on" | "t" | "enabled" => Some(true),
        "false" | "0" | "no" | "off" | "f" | "disabled" | "none" => Some(false),
        _ => None,
    }
}

/// Parses a Go duration (`1m30s`) or a number of seconds.
pub fn parse_duration(value: &str) -> Option<Duration> {
    let mut rest = value.trim();
    if let Ok(seconds) = rest.parse::<f64>() {
        return Duration::try_from_secs_f64(seconds).ok();
    }

    let mut total = Duration::ZERO;
    while !rest.is_empty() {
        let digits = rest.find(|c: char| !c.is_ascii_digit() && c != '.')?;
        let number: f64 = rest[..digits].parse().ok()?;
        rest = &rest[digits..];

        let (unit, factor) = [
            ("ms", 0.001),
            ("us", 0.000_001),
            ("ns", 0.000_000_001),
            ("h", 3600.0),
            ("m", 60.0),
            ("s", 1.0),
        ]
        .into_iter()
        .find(|(unit, _)| rest.starts_with(unit))?;

        rest = &rest[unit.len()..];
        total = total.checked_add(Duration::try_from_secs_f64(number * factor).ok()?)?;
    }

    (total > Duration::ZERO).then_some(total)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn classifies_election_setting_names() {
        for (name, kind) in [
            ("leader-elect", SettingKind::Enable),
            ("enable-leader-election", SettingKind::Enable),
            ("LEADER_ELECTION_ENABLED", SettingKind::Enable),
            ("leaderElection.leaderElect", SettingKind::Enable),
            ("leaderElectionConfig.enabled", SettingKind::Enable),
            ("CONFIG_LEADERELECTION_NAME", SettingKind::Framework),
            ("disable-ha", SettingKind::Disable),
            ("disable-leader-election", SettingKind::Disable),
            ("leader-election-id", SettingKind::Name),
            ("election-id", SettingKind::Name),
            ("leaderElection.resourceName", SettingKind::Name),
            ("leader-elect-resource-namespace", SettingKind::Namespace),
            ("leader-elect-resource-lock", SettingKind::LockKind),
            ("leader-elect-lease-duration", SettingKind::LeaseDuration),
            (
                "LEADER_ELECTION_LEASE_DURATION_SECONDS",
                SettingKind::LeaseDuration,
            ),
            ("leader-elect-renew-deadline", SettingKind::RenewDeadline),
            ("leader-election-retry-period", SettingKind::RetryPeriod),
            ("leader-election-identity", SettingKind::Identity),
            (
                "spring.cloud.kubernetes.leader.election.lock-name",
                SettingKind::Name,
            ),
        ] {
            assert_eq!(classify(name), Some((kind, true)), "{name}");
        }
        assert_eq!(
            classify("RENEW_DEADLINE"),
            Some((SettingKind::RenewDeadline, false))
        );
        for name in [
            "metrics-addr",
            "selection",
            "reelection-count-x",
            "deadline",
            "leader",
            "spring.cloud.kubernetes.leader.config-map-name",
        ] {
            assert_eq!(classify(name), None, "{name}");
        }
    }

    #[test]
    fn parses_settings_from_command_lines() {
        let parse = |arguments: &[&str]| {
            from_arguments(arguments.iter().copied())
                .into_iter()
                .map(|s| (s.kind, s.value))
                .collect::<Vec<_>>()
        };
        assert_eq!(
            parse(&["--leader-elect", "--v=2"]),
            [(SettingKind::Enable, Some("true".into()))]
        );
        assert_eq!(
            parse(&["--leader-elect=false"]),
            [(SettingKind::Enable, Some("false".into()))]
        );
        assert_eq!(
            parse(&["--leader-elect", "false"]),
            [(SettingKind::Enable, Some("true".into()))]
        );
        assert_eq!(
            parse(&["-leader-election-id", "x"]),
            [(SettingKind::Name, Some("x".into()))]
        );
        assert_eq!(
            parse(&["--leader-election-namespace=$(NS)"]),
            [(SettingKind::Namespace, None)]
        );
        assert_eq!(
            parse(&["LEADER_ELECT=\"true\" exec manager"]),
            [(SettingKind::Enable, Some("true".into()))]
        );
        assert_eq!(
            parse(&["exec manager --leader-elect --zap-devel"]),
            [(SettingKind::Enable, Some("true".into()))]
        );
    }

    #[test]
    fn parses_go_durations_and_plain_seconds() {
        let ms = |text: &str| parse_duration(text).map(|d| d.as_millis());
        assert_eq!(
            [ms("15s"), ms("1m30s"), ms("15"), ms("500ms"), ms("1.5s")],
            [
                Some(15_000),
                Some(90_000),
                Some(15_000),
                Some(500),
                Some(1500)
            ]
        );
        assert_eq!([ms(""), ms("soon"), ms("15x"), ms("-3s")], [None; 4]);
    }
}
