//! Checks that the last release's names, which scripts and alerts use, still exist, and that the objects and files of
//! every release can be read. Additions are allowed.

use std::{
    collections::{BTreeMap, BTreeSet},
    process::Command,
};

use fencedlock_core::api::{FencedLock, WriteBoundary};
use fencedlock_testkit::stored::{self, assert_none_removed, last_release, versions};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

type Names = BTreeSet<String>;

fn fencedlock(args: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_fencedlock"))
        .args(args)
        .env("NO_COLOR", "1")
        .output()
        .unwrap();
    String::from_utf8(output.stdout).unwrap()
}

/// Extracts the stable interface from a command's help: subcommands, flags, their variables and values, and
/// exit codes.
fn relied_on(command: &str, help: &str) -> Names {
    let mut names = Names::new();
    let mut heading = "";
    let mut flag = String::new();
    for line in help.lines() {
        if !line.starts_with(' ') && line.ends_with(':') {
            heading = line;
        }
        let words: Vec<_> = line.split_whitespace().collect();
        let Some(&first) = words.first() else {
            continue;
        };
        let is_entry = line.starts_with("  ") && !line.starts_with("   ");
        match heading {
            _ if heading.ends_with("Commands:") && is_entry => {
                names.insert(format!("{command} {first}"));
            }
            "Exit codes:" if first.parse::<u8>().is_ok() => {
                names.insert(format!("{command}: exit code {first}"));
            }
            // An optional argument also serves callers for whom it was required.
            "Arguments:" if is_entry => names.extend(
                [first.to_owned(), first.replace('[', "<").replace(']', ">")]
                    .map(|form| format!("{command} {form}")),
            ),
            _ => {}
        }
        if first.starts_with('-')
            && first.len() > 1
            && heading != "Arguments:"
            && line.find('-') < Some(8)
        {
            for word in words
                .iter()
                .map(|word| word.trim_end_matches(','))
                .take_while(|word| word.starts_with('-'))
            {
                names.insert(format!("{command} {word}"));
                word.clone_into(&mut flag);
            }
        }
        // Values are listed in one line, or one on each.
        if let Some((_, values)) = line.split_once("[possible values: ") {
            names.extend(
                values
                    .trim_end_matches([']', ','])
                    .split(", ")
                    .map(|value| format!("{command} {flag} {value}")),
            );
        }
        if let ["-", value, ..] = words[..]
            && let Some(value) = value.strip_suffix(':')
        {
            names.insert(format!("{command} {flag} {value}"));
        }
        if let Some((_, variable)) = line.split_once("[env: ") {
            names.insert(format!(
                "{command} {flag} ${}",
                variable.split(['=', ']']).next().unwrap()
            ));
        }
    }
    names
}

#[test]
fn released_flags_values_variables_and_exit_codes_exist() {
    let stored = last_release();

    let mut before = Names::new();
    let mut now = Names::new();
    for block in format!("\n{}", stored.text("help.txt"))
        .split("\n$ ")
        .skip(1)
    {
        let (command, help) = block.split_once('\n').unwrap();
        let args: Vec<_> = command.split(' ').skip(1).chain(["--help"]).collect();
        before.extend(relied_on(command, help));
        now.extend(relied_on(command, &fencedlock(&args)));
    }
    for known in [
        "fencedlock ledger settle --attempt",
        "fencedlock audit: exit code 2",
        "fencedlock operator --listen $FENCEDLOCK_LISTEN",
    ] {
        assert!(
            before.contains(known),
            "the help was not parsed: {known} is not among {before:#?}"
        );
    }
    assert_none_removed(
        &stored,
        "commands, flags, values, variables or exit codes",
        before,
        &now,
    );
}

#[test]
fn released_rules_and_reasons_exist() {
    let stored = last_release();

    let rules = fencedlock(&["audit", "--explain"])
        .lines()
        .filter_map(|line| line.split(' ').next().map(str::to_owned))
        .collect();
    assert_none_removed(
        &stored,
        "rules of the audit",
        stored.text("rules.txt").lines().map(str::to_owned),
        &rules,
    );
    let reasons = stored.text("reasons.txt");
    let known = |reason: &&str| fencedlock_core::api::Reason::named(reason).is_some();
    let now = reasons.lines().filter(known).map(str::to_owned).collect();
    assert_none_removed(&stored, "reasons", reasons.lines().map(str::to_owned), &now);
}

/// Collects every property of a JSON schema with its types, and every enum value. A narrowed type counts as
/// removed.
fn properties(schema: &Value, root: &Value, at: &str, names: &mut Names) {
    if let Some(definition) = schema["$ref"].as_str() {
        return properties(
            root.pointer(definition.trim_start_matches('#')).unwrap(),
            root,
            at,
            names,
        );
    }
    let list = |key: &str| schema[key].as_array().cloned().unwrap_or_default();
    names.extend(
        list("enum")
            .iter()
            .chain(schema.get("const"))
            .map(|value| format!("{at}: {value}")),
    );
    let types = schema["type"]
        .as_str()
        .map(|one| vec![Value::from(one)])
        .unwrap_or_else(|| list("type"));
    names.extend(
        types
            .iter()
            .filter_map(Value::as_str)
            .map(|type_| format!("{at}: of type {type_}")),
    );
    for (name, property) in schema["properties"].as_object().into_iter().flatten() {
        properties(property, root, &format!("{at}.{name}"), names);
    }
    for key in ["items", "additionalProperties"] {
        if schema[key].is_object() {
            properties(&schema[key], root, &format!("{at}[]"), names);
        }
    }
    for one in ["oneOf", "anyOf", "allOf"].into_iter().flat_map(list) {
        properties(&one, root, at, names);
    }
}

/// Validation constraints per field, each with a number that grows with its strictness.
type Demands = BTreeMap<(String, String), f64>;

fn demands(schema: &Value, at: &str, all: &mut Demands) {
    for name in schema["required"].as_array().into_iter().flatten() {
        all.insert((at.to_owned(), format!("{name} is required")), 1.0);
    }
    for (limit, sign) in [
        ("maxLength", -1.0),
        ("maxItems", -1.0),
        ("maximum", -1.0),
        ("minLength", 1.0),
        ("minItems", 1.0),
        ("minimum", 1.0),
    ] {
        if let Some(number) = schema[limit].as_f64() {
            all.insert((at.to_owned(), limit.to_owned()), sign * number);
        }
    }
    for (name, property) in schema["properties"].as_object().into_iter().flatten() {
        demands(property, &format!("{at}.{name}"), all);
    }
    if schema["items"].is_object() {
        demands(&schema["items"], &format!("{at}[]"), all);
    }
}

/// Collects the fields, values, user-facing names and constraints of some CRDs.
fn definitions(crds: impl IntoIterator<Item = Value>) -> (Names, Demands) {
    let mut names = Names::new();
    let mut all = Demands::new();
    for crd in crds {
        let spec = &crd["spec"];
        let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
        names.insert(format!("{} are {}", spec["names"]["plural"], spec["scope"]));
        names.extend(
            ["shortNames", "categories"]
                .iter()
                .flat_map(|key| list(&spec["names"][key]))
                .map(|name| format!("kubectl get {name}")),
        );
        for version in list(&spec["versions"])
            .iter()
            .filter(|version| version["served"] == true)
        {
            let at = format!(
                "{} {}",
                spec["names"]["kind"].as_str().unwrap(),
                version["name"].as_str().unwrap()
            );
            let schema = &version["schema"]["openAPIV3Schema"];
            properties(schema, schema, &at, &mut names);
            demands(schema, &at, &mut all);
            names.extend(
                list(&version["additionalPrinterColumns"])
                    .iter()
                    .map(|column| format!("{at}: column {}", column["name"])),
            );
        }
    }
    (names, all)
}

#[test]
fn released_crd_fields_values_and_columns_exist() {
    let crds = fencedlock_core::api::crd::all().unwrap();
    let (names, demands) = definitions(
        crds.into_iter()
            .map(|crd| serde_json::to_value(crd).unwrap()),
    );
    for stored in versions() {
        let chart = stored.text("chart.yaml");
        let crds = chart
            .split("\n---\n")
            .filter(|document| document.contains("\nkind: CustomResourceDefinition\n"));
        let (before, demanded) = definitions(crds.map(|crd| serde_saphyr::from_str(crd).unwrap()));
        let is_old = |field: &str| {
            before
                .iter()
                .any(|name| name.starts_with(&format!("{field}: of type")))
        };
        assert_none_removed(
            &stored,
            "fields, values or columns of the CustomResourceDefinitions",
            before.clone(),
            &names,
        );
        let is_narrower = |(asked, now): &(&(String, String), &f64)| {
            demanded
                .get(*asked)
                .map_or_else(|| is_old(&asked.0), |then| *now > then)
        };
        let narrower: Vec<_> = demands.iter().filter(is_narrower).collect();
        assert!(
            narrower.is_empty(),
            "objects that were valid in {} may now be rejected: {narrower:#?}",
            stored.version
        );
    }
}

#[test]
fn released_json_output_fields_exist() {
    let stored = last_release();

    for file in [
        "audit.schema.json",
        "drill.schema.json",
        "stall-drill.schema.json",
    ] {
        let published = std::fs::read_to_string(format!(
            "{}/docs/reference/{file}",
            env!("CARGO_MANIFEST_DIR")
        ))
        .unwrap();
        let [mut before, now] = [stored.text(file), published].map(|text| {
            let schema = serde_json::from_str::<Value>(&text).unwrap();
            let mut names = Names::new();
            properties(&schema, &schema, "", &mut names);
            names
        });
        // Only `drill LOCK --real` without `--via` had these. The changelog has the step.
        before.retain(|name| !name.starts_with(".workers") && !name.starts_with(".data"));
        assert_none_removed(&stored, &format!("fields of {file}"), before, &now);
    }
}

/// The audit accepts every stored lock and boundary without changes.
#[test]
fn every_stored_lock_is_valid() {
    for stored in versions() {
        let report: Value = serde_json::from_str(&fencedlock(&[
            "audit",
            "--output",
            "json",
            stored.dir.join("locks.yaml").to_str().unwrap(),
        ]))
        .unwrap();
        let locks = stored
            .items("locks.yaml")
            .iter()
            .filter(|item| item["kind"] == "FencedLock")
            .count();
        assert_eq!(report["summary"]["locks"], locks);
        let findings = report["findings"].as_array().unwrap();
        let wrong: Vec<_> = findings
            .iter()
            .filter(|f| {
                ["field-invalid", "unreadable-document", "boundary-invalid"]
                    .contains(&f["rule"].as_str().unwrap())
            })
            .collect();
        assert!(wrong.is_empty(), "{wrong:#?}");
    }
}

/// Collects the path of each value of `stored` that `written` lacks or has changed.
fn lost_values(stored: &Value, written: Option<&Value>, at: &str, lost: &mut Vec<String>) {
    match (stored, written) {
        (Value::Object(fields), Some(Value::Object(written))) => {
            for (name, value) in fields {
                lost_values(value, written.get(name), &format!("{at}.{name}"), lost);
            }
        }
        (Value::Array(items), Some(Value::Array(written))) if items.len() == written.len() => {
            for (index, item) in items.iter().enumerate() {
                lost_values(item, written.get(index), &format!("{at}[{index}]"), lost);
            }
        }
        // An empty list means the same as none.
        (Value::Array(items), None) if items.is_empty() => {}
        _ if Some(stored) == written => {}
        _ => lost.push(format!("{at}: {stored} became {written:?}")),
    }
}

fn round_trip<T: Serialize + DeserializeOwned>(item: &Value) -> Value {
    serde_json::to_value(serde_json::from_value::<T>(item.clone()).unwrap()).unwrap()
}

/// Otherwise a program that reads an object and replaces it would delete that field.
#[test]
fn no_stored_field_is_lost_in_the_rust_types() {
    let mut lost = Vec::new();
    for stored in versions() {
        let files = ["locks.yaml", "demo/objects.yaml"]
            .into_iter()
            .filter(|file| stored.dir.join(file).exists());

        let mut count = 0;
        for item in files.flat_map(|file| stored.items(file)) {
            let written = match item["kind"].as_str() {
                Some("FencedLock") => round_trip::<FencedLock>(&item),
                Some("WriteBoundary") => round_trip::<WriteBoundary>(&item),
                _ => continue,
            };
            let at = format!(
                "{} {} {}",
                stored.version, item["kind"], item["metadata"]["name"]
            );
            lost_values(&item, Some(&written), &at, &mut lost);
            count += 1;
        }
        assert!(count > 0, "{} has no locks", stored.version);
    }

    assert!(lost.is_empty(), "{lost:#?}");
}

#[test]
fn a_stored_baseline_still_covers_its_manifests() {
    let audit = |more: &[&str]| {
        let mut command = Command::new(env!("CARGO_BIN_EXE_fencedlock"));
        command.current_dir(stored::version("76ee653").dir.join("demo"));
        command
            .args(["audit", "manifests.yaml", "--as-of", "2026-12-25T00:00:00Z"])
            .args(more)
            .output()
            .unwrap()
    };
    for (output, expected) in [
        (audit(&[]), 1),
        (audit(&["--baseline", "baseline.json"]), 0),
    ] {
        assert_eq!(output.status.code(), Some(expected), "{output:?}");
    }
}
