//! No admission policy has `variables`, which can crash an API server (kubernetes#135757). Helm and the operator
//! expand the definitions that replace them in the same way.

use fencedlock_kubernetes::definitions::expand;
use fencedlock_testkit::tools::{CHART, helm};
use serde_json::Value;

const OPERATOR: &str = "system:serviceaccount:ns:a";

fn policies(text: &str) -> Vec<Value> {
    text.split("\n---\n")
        .filter(|document| document.contains("AdmissionPolicy\n"))
        .map(|document| serde_saphyr::from_str(document).unwrap())
        .collect()
}

/// The policies of a release that has every optional one.
fn rendered(values: &str) -> Vec<Value> {
    let all = "guard.named=true,guard.carry=true,guard.writers[0].serviceAccount=x/y,guard.writers[0].lock=x/l";
    let output = helm(&[
        "template", "a", CHART, "-n", "ns", "--set", all, "--set", values,
    ]);
    assert!(output.status.success(), "{output:?}");
    policies(&String::from_utf8(output.stdout).unwrap())
}

#[test]
fn no_policy_has_variables_or_an_undefined_name() {
    for values in ["", "namespaces={x,z},guard.operators={other}"] {
        let policies = rendered(values);
        assert_eq!(policies.len(), 19, "{values}");
        for policy in policies {
            let spec = policy["spec"].to_string();
            assert!(
                !spec.contains("variables") && !spec.contains("${"),
                "{policy}"
            );
        }
    }
}

/// Covers the policies that no set of values above renders.
#[test]
fn no_file_of_the_chart_declares_variables() {
    for entry in ignore::Walk::new(CHART).map(Result::unwrap) {
        if entry.path().is_file() {
            let text = std::fs::read_to_string(entry.path()).unwrap();
            assert!(!text.contains("variables:"), "{}", entry.path().display());
        }
    }
}

#[test]
fn helm_and_the_operator_expand_definitions_alike() {
    let by_helm = rendered("");
    let accounts = ["ns:canary.owned", "ns:canary.vacant", "x:y"]
        .map(|account| format!("'system:serviceaccount:{account}'"));

    for file in ["guard", "named", "writers"] {
        let text = std::fs::read_to_string(format!("{CHART}/files/{file}.yaml")).unwrap();
        let text = expand(&text)
            .replace("[OPERATORS]", &format!("['{OPERATOR}']"))
            .replace("@OPERATOR@", OPERATOR)
            .replace("@ACCOUNTS@", &accounts.join(", "))
            .replace("@NAMESPACE@", "ns")
            .replace("@NAME@", "fencedlock-writers-enforce.ns")
            .replace("@MODE@", "Enforce")
            .replace("@FAILURE_POLICY@", "Fail");
        let by_operator = policies(&text).remove(0);

        let name = &by_operator["metadata"]["name"];
        let namesake = by_helm
            .iter()
            .find(|policy| policy["metadata"]["name"] == *name);
        assert_eq!(namesake.unwrap()["spec"], by_operator["spec"], "{file}");
    }
}
