//! Renders the fixes of a lock's problems as a shell script, for `--fixes`. Pure.
//!
//! Text from a spec or a store is always quoted or in a here-document, and never in a comment, because some shells
//! run a pasted comment. A fix that is not plainly safe follows `echo … ||`, so it runs only after an edit.

use std::collections::BTreeMap;

use fencedlock_core::{
    api::{Fix, Problem},
    util::{
        command_target::CommandTarget,
        text::{printable, shell_quoted},
    },
};
use fencedlock_rules::spec::{
    spec_changes::{difference, extend},
    typos,
};
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use super::spec_patch::{self, yaml};

/// Makes a failed fix end the script, because the next may depend on it. It spares an interactive shell, which
/// `set -e` would close.
const STOP_AT_ERRORS: &str = "case $- in *i*) ;; *) set -e ;; esac";

const REDIS_NOTE: &str = "# The administrator needs +echo. If only ACL SAVE fails, the change lasts until the next restart: \
                          declare it in the server's configuration, and print the remaining fixes again.";

/// An object that fixes may change.
pub(crate) struct Declaration {
    /// The whole object.
    pub(crate) object: Value,
    /// The file and line of its manifest. `None` if it is in the cluster.
    pub(crate) place: Option<String>,
}

/// The lock under `None`, and each of its boundaries under its name, as in [`Problem::boundary`].
pub(crate) type Declarations = BTreeMap<Option<String>, Declaration>;

/// What a person has to decide before a fix runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Review<'a> {
    None,
    Caution(&'a str),
    Risk,
}

impl<'a> Review<'a> {
    fn of(fix: &'a Fix) -> Self {
        match &fix.caution {
            Some(caution) => Self::Caution(caution),
            None if fix.accepts_risk => Self::Risk,
            None => Self::None,
        }
    }

    /// The review for a fix's change of the spec. If the fix has a caution and statements, the caution is about the
    /// statements, and the change of the spec is an alternative that accepts the risk.
    fn of_spec(fix: &'a Fix) -> Self {
        if fix.caution.is_some() && fix.sql.is_some() {
            Self::Risk
        } else {
            Self::of(fix)
        }
    }

    /// Adds a caution if a fix of the same object guesses the correction of a mistyped name, because the other fixes
    /// assume that guess.
    fn given_guesses(self, of_object: &[Entry<'_>]) -> Self {
        let has_guess = of_object.iter().any(|entry| typos::is_guess(entry.problem));
        if self == Self::None && has_guess {
            Self::Caution(typos::ASSUMES_GUESS)
        } else {
            self
        }
    }

    /// Shell text that keeps the command after it from running until the user removes it.
    const fn prefix(self) -> &'static str {
        match self {
            Self::None => "",
            Self::Caution(_) => "echo 'Skipped a fix that needs your check' || ",
            Self::Risk => "echo 'Skipped a fix that accepts a risk' || ",
        }
    }

    /// The comments that precede the fixes of these problems.
    fn comments(self, entries: &[Entry<'_>]) -> Vec<String> {
        let risk = if self == Self::Risk {
            " - ACCEPTS A RISK instead of removing it"
        } else {
            ""
        };
        let mut lines: Vec<_> = entries
            .iter()
            .map(|entry| format!("# {}. {}{risk}", entry.number, title(entry.problem)))
            .collect();
        if let Self::Caution(caution) = self {
            lines.push(format!("# CHECK FIRST: {caution}"));
        }
        lines
    }
}

/// A problem that has a fix, with its number in the list.
#[derive(Clone, Copy)]
struct Entry<'a> {
    number: usize,
    problem: &'a Problem,
    fix: &'a Fix,
}

/// The reason and the place of a problem.
pub(crate) fn title(problem: &Problem) -> String {
    let place = problem
        .boundary
        .as_ref()
        .map(|name| format!(" at write boundary {name}"));
    printable(&format!("{}{}", problem.reason, place.unwrap_or_default()))
}

/// One paragraph for each kind of fix. The statements precede the changes of the spec that need them.
pub(crate) fn render(
    lock: &str,
    declarations: &Declarations,
    problems: &[Problem],
    target: &CommandTarget,
    now: Timestamp,
) -> String {
    if problems.is_empty() {
        return format!("# Lock {} has nothing to fix.\n", printable(lock));
    }

    let mut problems = problems.to_vec();
    for problem in &mut problems {
        problem.direct_to(target);
    }

    let numbered = || (1..).zip(&problems);
    let entries: Vec<_> = numbered()
        .filter_map(|(number, problem)| {
            Some(Entry {
                number,
                problem,
                fix: problem.fix.as_ref()?,
            })
        })
        .collect();

    let mut paragraphs = vec![header(lock, &entries), commands(&entries)];
    let by_object = group(&entries, |entry| Some(entry.problem.boundary.clone()));
    paragraphs.extend(
        by_object
            .iter()
            .map(|(name, entries)| statements(name.as_deref(), declarations.get(name), entries)),
    );

    let patches = by_object
        .iter()
        .flat_map(|(name, entries)| patches(declarations.get(name), entries, target, now));
    paragraphs.push(titled(
        "# Changes to the spec. If the objects come from Git, make them there.",
        patches.collect(),
    ));
    paragraphs.push(helm_values(&entries));

    let manual = numbered().filter(|(_, problem)| problem.fix.is_none());
    let manual = manual
        .map(|(number, problem): (usize, _)| format!("# {number}. {}", title(problem)))
        .collect();
    paragraphs.push(titled(
        "# These have no fix to paste, or not yet. Run the command without --fixes.",
        manual,
    ));

    paragraphs.retain(|lines| !lines.is_empty());
    let lines = |lines: &Vec<String>| {
        lines
            .iter()
            .map(|line| printable(line) + "\n")
            .collect::<String>()
    };
    paragraphs.iter().map(lines).collect::<Vec<_>>().join("\n")
}

/// The opening comments of the script, and the line that makes it stop at an error.
fn header(lock: &str, entries: &[Entry<'_>]) -> Vec<String> {
    let mut header = vec![format!(
        "# Fixes for lock {lock}. Nothing was applied. Review them, and run them in a shell."
    )];
    if entries.iter().any(|entry| entry.fix.accepts_risk) {
        header.push("# A fix that begins with echo is skipped. If you agree with it, remove the echo, and replace every TODO.".to_owned());
    }
    header.extend((!entries.is_empty()).then(|| STOP_AT_ERRORS.to_owned()));
    header
}

/// Groups the entries that have a key.
fn group<'a, K: Ord>(
    entries: &[Entry<'a>],
    key: impl Fn(&Entry<'a>) -> Option<K>,
) -> BTreeMap<K, Vec<Entry<'a>>> {
    let mut groups = BTreeMap::<K, Vec<_>>::new();
    for entry in entries {
        if let Some(key) = key(entry) {
            groups.entry(key).or_default().push(*entry);
        }
    }
    groups
}

/// Puts a heading before the lines, unless there are none.
fn titled(heading: &str, mut lines: Vec<String>) -> Vec<String> {
    if !lines.is_empty() {
        lines.insert(0, heading.to_owned());
    }
    lines
}

/// A command that reads these lines unchanged.
fn here_document(command: &str, lines: Vec<String>) -> Vec<String> {
    let mut end = "END".to_owned();
    while lines.contains(&end) {
        end.push('_');
    }
    [vec![format!("{command} <<'{end}'")], lines, vec![end]].concat()
}

fn commands(entries: &[Entry<'_>]) -> Vec<String> {
    let mut lines = Vec::new();
    for entry in entries {
        let Some(commands) = &entry.fix.command else {
            continue;
        };

        let review = Review::of(entry.fix);
        lines.extend(review.comments(&[*entry]));
        for line in commands
            .lines()
            .map(|command| format!("{}{command}", review.prefix()))
        {
            if !lines.contains(&line) {
                lines.push(line);
            }
        }
    }

    titled("# Commands, for the cluster of this lock", lines)
}

/// The statements for one boundary's store, as the input of a client that the user names in a variable.
fn statements(
    name: Option<&str>,
    declaration: Option<&Declaration>,
    entries: &[Entry<'_>],
) -> Vec<String> {
    let name = name.unwrap_or_default();
    let type_ = declaration.and_then(|declaration| declaration.object["spec"]["type"].as_str());
    let client = client_command(name, type_);

    // The safe statements share one group. Each fix that accepts a risk gets its own, so it can be enabled alone.
    let key = |entry: &Entry<'_>| {
        entry.fix.sql.as_ref().map(|_| {
            if entry.fix.accepts_risk {
                entry.number
            } else {
                0
            }
        })
    };

    let mut lines = Vec::new();
    if type_ == Some("Redis") && entries.iter().any(|entry| entry.fix.sql.is_some()) {
        lines.push(REDIS_NOTE.to_owned());
    }

    for chosen in group(entries, key).values() {
        let review = Review::of(chosen[0].fix).given_guesses(entries);

        let mut body: Vec<String> = Vec::new();
        for line in chosen
            .iter()
            .filter_map(|entry| entry.fix.sql.as_ref())
            .flat_map(|text| text.lines())
        {
            // Redis must save its users again after each change.
            if type_ == Some("Redis") || body.iter().all(|known| known != line) {
                body.push(line.to_owned());
            }
        }

        lines.extend(review.comments(chosen));
        lines.extend(here_document(&format!("{}{client}", review.prefix()), body));
    }

    titled(
        &format!("# Statements, for an administrator of the store of write boundary {name}"),
        lines,
    )
}

/// Shell text that runs the client for the store of boundary `name`, and fails if its variable is not set.
fn client_command(name: &str, type_: Option<&str>) -> String {
    let (example, flags) = match type_ {
        Some("Postgres") => (
            ", such as psql URL",
            " -v ON_ERROR_STOP=1 --single-transaction -f -",
        ),
        Some("MySQL") => (", such as mysql -h HOST -u USER -p", ""),
        // Only in this mode does redis-cli exit with an error if a command from its input fails.
        Some("Redis") => (", such as redis-cli -u URL", " --pipe"),
        _ => ("", ""),
    };

    let variable = name
        .replace(|c: char| !c.is_ascii_alphanumeric(), "_")
        .to_ascii_uppercase();
    format!("${{CLIENT_FOR_{variable}:?set it to the command of an administrator{example}}}{flags}")
}

/// One patch with an object's safe changes, and one for each field whose change needs a decision. A merge patch
/// replaces a whole list, so the later patches include the entries that the first has added.
fn patches(
    declaration: Option<&Declaration>,
    entries: &[Entry<'_>],
    target: &CommandTarget,
    now: Timestamp,
) -> Vec<String> {
    let groups = group(entries, |entry| {
        entry.fix.spec.as_ref().or(entry.fix.json_patch.as_ref())?;
        let review = Review::of_spec(entry.fix);
        let field = if review == Review::None {
            Vec::new()
        } else {
            spec_patch::field(entry.fix)
        };
        // Recreating the object would undo the patches of other decisions, so it precedes them.
        let recreates = field.first().is_some_and(|name| name == "lockRef");
        Some((review != Review::None && !recreates, review, field))
    });

    let mut lines = Vec::new();
    let mut object = declaration.map_or_default(|declaration| declaration.object.clone());

    for ((_, own_review, _), chosen) in groups {
        let review = own_review.given_guesses(entries);
        lines.extend(review.comments(&chosen));
        let Some(declaration) = declaration else {
            lines.push("# This patch needs permission to list WriteBoundaries.".to_owned());
            continue;
        };

        let changed = spec_patch::with_fixes(
            &object,
            &chosen.iter().map(|entry| entry.fix).collect::<Vec<_>>(),
            now,
        );
        lines.extend(patch(
            review.prefix(),
            declaration.place.as_deref(),
            &object,
            &changed,
            target,
        ));

        if own_review == Review::None {
            object = changed;
        }
    }
    lines
}

/// The command that turns `object` into `changed`. For a manifest at `place`, it only prints the fields to set.
fn patch(
    prefix: &str,
    place: Option<&str>,
    object: &Value,
    changed: &Value,
    target: &CommandTarget,
) -> Vec<String> {
    let Some(patch) = difference(object, changed) else {
        return Vec::new();
    };

    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let kind = text(&object["kind"]);
    let metadata = &object["metadata"];
    let name = text(&metadata["name"]);
    let namespace = text(&metadata["namespace"]);

    if let Some(place) = place {
        let heading = format!("# Set these fields of {kind} {name} in {place}");
        return here_document(
            &format!("{prefix}cat"),
            [vec![heading], yaml(&patch, "")].concat(),
        );
    }

    if patch["spec"].get("lockRef").is_some() {
        // The field is immutable, so the object has to be recreated.
        let mut kept = json!({"name": name, "namespace": namespace});
        for field in ["labels", "annotations", "ownerReferences"]
            .into_iter()
            .filter(|field| !metadata[field].is_null())
        {
            kept[field] = metadata[field].clone();
        }
        let whole = json!({"apiVersion": object["apiVersion"], "kind": kind, "metadata": kept, "spec": changed["spec"]});
        return here_document(
            &format!("{prefix}{} replace --force -f -", target.kubectl()),
            yaml(&whole, ""),
        );
    }

    let command = format!(
        "{prefix}{} patch {} {} -n {} --type=merge --patch {}",
        target.kubectl(),
        shell_quoted(&kind.to_lowercase()),
        shell_quoted(&name),
        shell_quoted(&namespace),
        shell_quoted(&format!("\n{}\n", yaml(&patch, "").join("\n")))
    );
    command.lines().map(str::to_owned).collect()
}

fn helm_values(entries: &[Entry<'_>]) -> Vec<String> {
    let mut lines = Vec::new();
    for (review, entries) in group(entries, |entry| {
        entry
            .fix
            .helm_values
            .as_ref()
            .map(|_| Review::of(entry.fix))
    }) {
        let mut values = Value::Null;
        for addition in entries
            .iter()
            .filter_map(|entry| serde_json::from_str(entry.fix.helm_values.as_ref()?).ok())
        {
            extend(&mut values, &addition);
        }

        lines.extend(review.comments(&entries));
        lines.extend(here_document(
            &format!("{}cat", review.prefix()),
            yaml(&values, ""),
        ));
    }

    titled(
        "# Helm values. Add them to those of the fencedlock release, keep its present entries, and upgrade it.",
        lines,
    )
}

#[cfg(test)]
mod tests {
    use fencedlock_core::api::REASON_TO_WRITE;
    use fencedlock_rules::spec::acceptance::EXPIRY_TO_WRITE;
    use std::process::Command;

    use super::*;

    fn render_fixes(place: Option<&str>, fixes: Vec<Option<Fix>>) -> String {
        let postgres = json!({"connection": {"secretKeyRef": {"name": "s", "key": "url"}},
            "exemptRoles": [{"role": "present", "reason": "r"}], "tables": [{"schema": "s", "name": "t"}]});
        let object = json!({"apiVersion": "v", "kind": "WriteBoundary", "metadata": {"name": "db", "namespace": "n"},
            "spec": {"lockRef": {"name": "b"}, "type": "Postgres", "postgres": postgres}});
        let declarations = [(
            Some("db".to_owned()),
            Declaration {
                object,
                place: place.map(str::to_owned),
            },
        )]
        .into();
        let problem = |fix| {
            let mut problem = Problem::new("R", "$(false)").with_fix(fix);
            problem.boundary = Some("db".into());
            problem
        };
        let problems: Vec<_> = fixes.into_iter().map(problem).collect();
        render(
            "n/a",
            &declarations,
            &problems,
            &CommandTarget::default(),
            "2026-12-01T00:00:00Z".parse().unwrap(),
        )
    }

    fn exempt(role: &str) -> Option<Fix> {
        Fix::spec(&json!({"postgres": {"exemptRoles": [{"role": role, "reason": "r"}]}}))
            .map(Fix::accepting_risk)
    }

    #[test]
    fn fixes_are_grouped_marked_and_quoted() {
        let revoke = || Fix::sql(["REVOKE TRIGGER ON t FROM PUBLIC;".to_owned()]);
        let table = Fix::spec(&json!({"postgres": {"tables": [{"schema": "s", "name": "u"}]}}));
        let text = render_fixes(
            None,
            vec![
                revoke(),
                revoke(),
                exempt("dba"),
                exempt("o'x\n: y"),
                table,
                None,
            ],
        );
        let expected = r#"# Fixes for lock n/a. Nothing was applied. Review them, and run them in a shell.
# A fix that begins with echo is skipped. If you agree with it, remove the echo, and replace every TODO.
case $- in *i*) ;; *) set -e ;; esac

# Statements, for an administrator of the store of write boundary db
# 1. R at write boundary db
# 2. R at write boundary db
${CLIENT_FOR_DB:?set it to the command of an administrator, such as psql URL} -v ON_ERROR_STOP=1 --single-transaction -f - <<'END'
REVOKE TRIGGER ON t FROM PUBLIC;
END

# Changes to the spec. If the objects come from Git, make them there.
# 5. R at write boundary db
kubectl patch writeboundary db -n n --type=merge --patch '
spec:
  postgres:
    tables:
    - {schema: "s", name: "t"}
    - {schema: "s", name: "u"}
'
# 3. R at write boundary db - ACCEPTS A RISK instead of removing it
# 4. R at write boundary db - ACCEPTS A RISK instead of removing it
echo 'Skipped a fix that accepts a risk' || kubectl patch writeboundary db -n n --type=merge --patch '
spec:
  postgres:
    exemptRoles:
    - {role: "present", reason: "r"}
    - {role: "dba", reason: "r"}
    - {role: "o'\''x\n: y", reason: "r"}
'

# These have no fix to paste, or not yet. Run the command without --fixes.
# 6. R at write boundary db
"#;
        assert_eq!(text, expected);
    }

    #[test]
    fn a_shell_runs_no_text_and_no_fix_that_needs_a_decision() {
        const TEXT: &str = "$(echo ran)`echo ran`'";
        let fixes = || {
            vec![
                Fix::sql([
                    format!("GRANT {TEXT};"),
                    "END".to_owned(),
                    "echo ran".to_owned(),
                ]),
                Fix::sql(["ALTER risky;".to_owned()]).map(|fix| fix.with_caution("c")),
                Fix::command(["echo risky | cat".to_owned()]).map(Fix::accepting_risk),
                Fix::correction(&[("/spec/lockRef/name".to_owned(), "b", TEXT)]),
                Fix::helm_values(&json!({"guard": {"writers": [TEXT]}})),
                exempt("risky"),
            ]
        };
        for place in [None, Some("lock.yaml:1")] {
            let script = format!(
                "kubectl() {{ cat; }}; client() {{ cat; }}; CLIENT_FOR_DB=client\n{}",
                render_fixes(place, fixes())
            );
            let output = Command::new("sh").args(["-c", &script]).output().unwrap();
            let printed = String::from_utf8(output.stdout).unwrap();
            assert!(
                output.status.success() && !printed.contains("risky"),
                "{script}\n{printed}"
            );
            assert_eq!(
                (
                    printed.matches(TEXT).count(),
                    printed.matches("Skipped").count()
                ),
                (3, 3),
                "{printed}"
            );
            assert!(printed.contains("\nEND\necho ran\n"), "{printed}");
        }
    }

    #[test]
    fn a_boundary_is_recreated_after_a_check_and_before_other_decisions() {
        let correct = |path: &str, old: &str, caution: &'static str| {
            Fix::correction(&[(path.to_owned(), old, "new")]).map(|fix| fix.with_caution(caution))
        };
        let fixes = vec![
            correct("/spec/postgres/tables/0/name", "t", "a"),
            correct("/spec/lockRef/name", "b", "z"),
        ];
        let text = render_fixes(None, fixes);
        let position = |command: &str| {
            text.find(&format!("check' || kubectl {command}"))
                .expect(&text)
        };
        assert!(position("replace --force") < position("patch"), "{text}");
    }

    #[test]
    fn a_new_risk_acceptance_is_complete() {
        let acceptance = json!({"covers": ["FailoverMayForget"], "acceptedBy": "TODO: the team",
            "reason": REASON_TO_WRITE, "expires": EXPIRY_TO_WRITE});

        let text = render_fixes(
            None,
            vec![Fix::spec(&json!({"riskAcceptance": acceptance}))],
        );

        for expected in [
            "acceptedBy: \"TODO",
            "reason: \"TODO",
            "expires: \"2027-03-01T00:00:00Z\"",
        ] {
            assert!(text.contains(expected), "{expected} is missing in\n{text}");
        }
    }
}
