//! The audit's offline validation agrees with the API server.

use super::*;

/// Validates a spec with the offline audit.
fn offline(plural: &str, spec: &Value) -> Vec<(String, String)> {
    schema::check(kind(plural), &object(plural, "dry", spec))
        .into_iter()
        .map(|e| (e.path, e.message))
        .collect()
}

mod extended {
    use super::*;

    #[tokio::test]
    async fn the_offline_audit_and_the_api_server_give_the_same_answer() {
        let lab = Lab::new().await;
        let mut differences = Vec::new();
        let bounds = bounds();
        let declarations = declarations();
        let specs = declarations
            .iter()
            .map(|d| (d.rule.plural, &d.spec))
            .chain(bounds.iter().map(|b| (b.plural, &b.spec)));
        for (plural, spec) in specs {
            let real = dry_run(&lab, plural, spec).await;
            let offline = offline(plural, spec);
            if real.is_ok() != offline.is_empty() {
                let real = real.map(|_| "accepted").map_err(|e| e.causes);
                differences.push(format!(
                    "{} {spec}: API server {real:?}, offline {offline:?}",
                    kind(plural)
                ));
            }
        }
        assert!(
            differences.is_empty(),
            "{} differences: {differences:#?}",
            differences.len()
        );
    }

    /// An offline finding has the same field and message as the API server's error.
    #[test]
    fn the_offline_audit_names_the_same_field_with_the_same_message() {
        for case in declarations() {
            let expected = if case.accepted {
                vec![]
            } else {
                vec![(field(case.rule), case.rule.message.to_owned())]
            };
            assert_eq!(
                offline(case.rule.plural, &case.spec),
                expected,
                "{}",
                case.spec
            );
        }
    }
}
