//! The texts behind `fencedlock explain` and the manual's reference: what each verdict, reason, limit,
//! condition and SQLSTATE means, and what to do about it.
//!
//! Start with [`lookup`]. The texts are Markdown files in `glossary/`, with one `## Name` section for each
//! entry and one line for each paragraph. Their links are relative to `docs/reference`.

use fencedlock_core::util::text::normalized;

use super::catalogue;

/// MySQL reports SQLSTATE `FLnnn` with this error number plus `nnn`.
const MYSQL_ERROR_BASE: u16 = 30_000;
/// The SQLSTATEs that the MySQL guard raises.
const MYSQL_STATES: std::ops::RangeInclusive<u16> = 1..=4;
const MAX_SUGGESTIONS: usize = 5;

/// What a name denotes. One name can have several kinds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Verdict,
    Reason,
    Limit,
    Condition,
    Grant,
    Event,
    SqlState,
    Rule,
}

impl Kind {
    const ALL: [Self; 8] = [
        Self::Verdict,
        Self::Reason,
        Self::Limit,
        Self::Condition,
        Self::Grant,
        Self::Event,
        Self::SqlState,
        Self::Rule,
    ];

    pub const fn label(self) -> &'static str {
        match self {
            Self::Verdict => "verdict",
            Self::Reason => "reason",
            Self::Limit => "limit",
            Self::Condition => "condition",
            Self::Grant => "grant",
            Self::Event => "Event",
            Self::SqlState => "SQLSTATE",
            Self::Rule => "audit rule",
        }
    }

    /// The entries of this kind, in the order of the manual.
    pub fn entries(self) -> Vec<Entry> {
        let text = match self {
            Self::Verdict => include_str!("glossary/verdicts.md"),
            Self::Reason => include_str!("glossary/reasons.md"),
            Self::Limit => include_str!("glossary/limits.md"),
            Self::Condition => include_str!("glossary/conditions.md"),
            Self::Grant => include_str!("glossary/grants.md"),
            Self::Event => include_str!("glossary/events.md"),
            Self::SqlState => include_str!("glossary/sqlstates.md"),
            Self::Rule => {
                let rules = catalogue::ALL.iter();
                return rules
                    .map(|rule| Entry {
                        kind: self,
                        name: rule.id,
                        meaning: rule.summary,
                        advice: rule.page,
                    })
                    .collect();
            }
        };

        let paragraph = |text: &'static str| {
            text.trim()
                .split_once("\n\n")
                .unwrap_or_else(|| (text.trim(), ""))
        };
        let entry = |section| {
            let (name, rest) = paragraph(section);
            let (meaning, advice) = paragraph(rest);
            Entry {
                kind: self,
                name,
                meaning,
                advice,
            }
        };

        text.trim_start_matches("## ")
            .split("\n## ")
            .map(entry)
            .collect()
    }
}

/// The explanation of one name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    pub kind: Kind,
    pub name: &'static str,
    /// One paragraph.
    pub meaning: &'static str,
    /// The next steps, or nothing if none is needed. For a rule, its whole page.
    pub advice: &'static str,
}

impl Entry {
    /// The error number that MySQL and MariaDB report together with this SQLSTATE.
    pub fn mysql_error(&self) -> Option<u16> {
        let number: u16 = self.name.strip_prefix("FL")?.parse().ok()?;
        MYSQL_STATES
            .contains(&number)
            .then(|| MYSQL_ERROR_BASE + number)
    }
}

/// Every entry, grouped by kind.
pub fn all() -> impl Iterator<Item = Entry> {
    Kind::ALL.into_iter().flat_map(Kind::entries)
}

/// Returns the entries with this name or MySQL error number. Case and punctuation are ignored, unless that
/// would add an audit rule to an exact match, or the reverse.
pub fn lookup(name: &str) -> Vec<Entry> {
    let exact: Vec<_> = all()
        .filter(|entry| entry.name.eq_ignore_ascii_case(name))
        .collect();
    if !exact.is_empty() {
        return exact;
    }

    let name = normalized(name);
    let has_number = |entry: &Entry| {
        entry
            .mysql_error()
            .is_some_and(|number| number.to_string() == name)
    };
    all()
        .filter(|entry| normalized(entry.name) == name || has_number(entry))
        .collect()
}

/// Returns the names that resemble a mistyped or incomplete one, best first.
pub fn suggestions(name: &str) -> Vec<&'static str> {
    let typed = normalized(name);
    let mut close: Vec<_> = all()
        .filter_map(|entry| {
            let known = normalized(entry.name);
            let distance = strsim::damerau_levenshtein(&typed, &known);
            let is_part = typed.len() >= 3 && known.contains(&typed);
            (is_part || distance <= (typed.len() / 4).max(1)).then_some((distance, entry.name))
        })
        .collect();

    close.sort_unstable();
    close.dedup();
    close
        .into_iter()
        .map(|(_, name)| name)
        .take(MAX_SUGGESTIONS)
        .collect()
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, fmt::Write as _, fs, path::Path};

    use fencedlock_core::api::{BoundaryVerdict, LimitName, OwnerGrant, Verdict};
    use fencedlock_testkit::published::assert_published;

    use super::*;

    fn names(kind: Kind) -> BTreeSet<String> {
        kind.entries()
            .iter()
            .map(|entry| entry.name.to_owned())
            .collect()
    }

    fn variants<T: schemars::JsonSchema>() -> BTreeSet<String> {
        let schema = schemars::schema_for!(T);
        let values = schema.as_value()["oneOf"].as_array().unwrap();
        values
            .iter()
            .map(|value| value["const"].as_str().unwrap().to_owned())
            .collect()
    }

    /// The string constants in a part of the source code.
    fn constants(source: &str) -> BTreeSet<String> {
        let value = |line: &str| Some(line.split_once(" = \"")?.1.strip_suffix("\";")?.to_owned());
        source.lines().filter_map(value).collect()
    }

    #[test]
    fn every_name_of_the_api_has_a_text_and_no_text_is_obsolete() {
        let conditions = include_str!("../../../core/src/api/conditions.rs");
        let shown_by_status = BTreeSet::from(["Expired", "Ended"].map(str::to_owned));
        for (kind, expected) in [
            (
                Kind::Reason,
                fencedlock_core::api::Reason::NAMES
                    .iter()
                    .map(|name| (*name).to_owned())
                    .collect(),
            ),
            (Kind::Condition, constants(conditions)),
            (Kind::Limit, variants::<LimitName>()),
            (
                Kind::Verdict,
                &variants::<Verdict>() | &variants::<BoundaryVerdict>(),
            ),
            (Kind::Grant, &variants::<OwnerGrant>() | &shown_by_status),
        ] {
            let differences = &names(kind) ^ &expected;
            assert!(
                differences.is_empty(),
                "add or remove these sections in crates/catalog/src/findings/glossary/{}s.md: {differences:?}",
                kind.label()
            );
            assert_eq!(
                kind.entries().len(),
                expected.len(),
                "a {} has two texts",
                kind.label()
            );
        }
        assert!(all().all(|entry| !entry.meaning.is_empty()));
    }

    fn sql_files(folder: &Path, texts: &mut String) {
        for path in fs::read_dir(folder)
            .unwrap()
            .map(|entry| entry.unwrap().path())
        {
            if path.is_dir() {
                sql_files(&path, texts);
            } else if path.extension().is_some_and(|extension| extension == "sql") {
                texts.push_str(&fs::read_to_string(path).unwrap());
            }
        }
    }

    #[test]
    fn every_error_of_the_guards_has_a_text() {
        let mut sql = String::new();
        sql_files(
            &Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../..")).join("crates"),
            &mut sql,
        );
        let pattern = regex::Regex::new(r"'(FL\d{3})'|mysql_errno = (3\d{4})").unwrap();
        let codes: BTreeSet<_> = pattern
            .captures_iter(&sql)
            .map(|found| found.extract::<1>().1[0])
            // The take raises and catches this one itself.
            .filter(|code| *code != "FL000")
            .collect();
        assert!(
            codes.contains("FL001") && codes.contains("30001"),
            "{codes:?}"
        );
        for code in codes {
            assert_eq!(lookup(code).len(), 1, "{code}");
        }
    }

    #[test]
    fn lookup_ignores_case_and_finds_every_kind_of_a_name() {
        let found = |name| {
            lookup(name)
                .iter()
                .map(|entry| (entry.kind, entry.name))
                .collect::<Vec<_>>()
        };
        assert_eq!(found("fl001"), [(Kind::SqlState, "FL001")]);
        assert_eq!(found("30004"), [(Kind::SqlState, "FL004")]);
        assert_eq!(
            found("noclaimseen"),
            [(Kind::Reason, "NoClaimSeen"), (Kind::Limit, "NoClaimSeen")]
        );
        assert_eq!(found("ProofExpired"), [(Kind::Reason, "ProofExpired")]);
        assert_eq!(found("proof-expired"), [(Kind::Rule, "proof-expired")]);
        assert_eq!(found("bypass_found"), [(Kind::Reason, "BypassFound")]);
        assert_eq!([found(""), found("30005"), found("FL65535")], [[], [], []]);
    }

    #[test]
    fn a_typo_or_a_part_of_a_name_gets_suggestions() {
        assert_eq!(suggestions("Inconclusiv")[0], "Inconclusive");
        assert_eq!(suggestions("Voilated")[0], "Violated");
        assert!(suggestions("bypass").contains(&"BypassFound"));
        assert_eq!(suggestions("teapot"), [""; 0]);
    }

    #[test]
    fn reason_reference_is_current() {
        let mut page =
            "# Verdicts, reasons, limits and conditions\n\n`fencedlock explain NAME` prints the same \
                        texts. Generated by `make generate`.\n"
                .to_owned();
        for (kind, heading, introduction) in [
            (
                Kind::Verdict,
                "Verdicts",
                "The first verdict that applies is shown.",
            ),
            (
                Kind::Reason,
                "Reasons",
                "A verdict and each condition have a reason. These need your attention, and \
                 [the others](#reasons-that-need-no-action) do not.",
            ),
            (
                Kind::Limit,
                "Limits",
                "A limit is a risk that a boundary's tests cannot rule out. To accept one, name it in \
                 [`spec.riskAcceptance.covers`](../declare-a-lock.md#accept-a-risk).",
            ),
            (
                Kind::Condition,
                "Conditions",
                "`Compliant` and `Fenced` summarise a lock, and the others give details. Each is described for \
                 the status True.",
            ),
            (
                Kind::Grant,
                "Grants",
                "The column GRANT says whether the lock's owner may work.",
            ),
            (
                Kind::Event,
                "Events",
                "Other Events are named after a [reason](#reasons).",
            ),
        ] {
            let (with_advice, healthy) = kind
                .entries()
                .into_iter()
                .partition::<Vec<_>, _>(|entry| kind != Kind::Reason || !entry.advice.is_empty());

            let label = kind.label();
            write!(
                page,
                "\n## {heading}\n\n{introduction}\n\n| {label} | meaning | what to do |\n|---|---|---|\n"
            )
            .unwrap();
            for entry in with_advice {
                let advice = entry.advice.replace("\n\n", " ");
                writeln!(page, "| `{}` | {} | {advice} |", entry.name, entry.meaning).unwrap();
            }

            if !healthy.is_empty() {
                page.push_str(
                    "\n### Reasons that need no action\n\n| reason | meaning |\n|---|---|\n",
                );
            }
            for entry in healthy {
                writeln!(page, "| `{}` | {} |", entry.name, entry.meaning).unwrap();
            }
        }
        assert_published("reasons.md", &page);
    }

    #[test]
    fn sqlstate_reference_is_current() {
        let mut page = "# SQLSTATE codes\n\nThe guards for [PostgreSQL](../postgres.md) and [MySQL](../mysql.md), \
                        the functions for [external locks](../lock-services.md) and [keys](../keys.md), and the \
                        [operation ledger](../operation-ledger.md) raise these errors. `fencedlock explain CODE` \
                        prints the same texts. Generated by `make generate`.\n"
            .to_owned();
        for entry in Kind::SqlState.entries() {
            let number = entry
                .mysql_error()
                .map(|number| format!(" MySQL's error number is {number}."));
            let Entry {
                name,
                meaning,
                advice,
                ..
            } = entry;
            write!(
                page,
                "\n## {name}\n\n{meaning}{}\n\n{advice}\n",
                number.unwrap_or_default()
            )
            .unwrap();
        }
        assert_published("sqlstates.md", &page);
    }
}
