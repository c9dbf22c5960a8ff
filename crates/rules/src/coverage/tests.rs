use fencedlock_core::api::{Coverage, NameList, WriteBoundarySpec, conditions::MAX_MESSAGE};
use serde_json::{Value, json};

use super::*;

fn spec(mut spec: Value, harmless: &[&str]) -> WriteBoundarySpec {
    spec["lockRef"] = json!({"name": "own"});
    spec["harmlessWrites"] = harmless
        .iter()
        .map(|target| json!({"target": target, "reason": "r"}))
        .collect();
    serde_json::from_value(spec).unwrap()
}

fn objects(harmless: &[&str]) -> WriteBoundarySpec {
    let targets = json!([{"resource": "configmaps", "names": ["web", "*"]}]);
    spec(
        json!({"type": "Kubernetes", "kubernetes": {"claim": "PodIdentity", "targets": targets}}),
        harmless,
    )
}

fn tables(harmless: &[&str]) -> WriteBoundarySpec {
    let postgres = json!({"connection": {"secretKeyRef": {"name": "s", "key": "k"}}, "tables": [{"schema": "public", "name": "t"}]});
    spec(json!({"type": "Postgres", "postgres": postgres}), harmless)
}

fn rule(
    group: &str,
    resource: &str,
    verb: &str,
    names: &[&str],
    namespace: Option<&str>,
) -> Vec<Writable> {
    let rule = json!({"apiGroups": [group], "resources": [resource], "verbs": [verb], "resourceNames": names});
    rbac::writable(&serde_json::from_value(rule).unwrap(), namespace)
}

fn coverage(spec: &WriteBoundarySpec, writable: Vec<Writable>, guards: &[Guard]) -> Coverage {
    let permissions = Permissions {
        scope: "s".into(),
        writers: vec!["w".repeat(300)],
        writable: Ok(writable),
        exempt: Vec::new(),
    };
    evaluate("shop", "b", spec, &permissions, |_| guards.to_vec()).0
}

fn text(list: Option<NameList>) -> String {
    list.map_or_default(|list| list.to_string())
}

#[test]
fn a_permission_is_covered_only_if_all_of_its_targets_are_guarded() {
    let here = Some("shop");
    for (writable, uncovered) in [
        (rule("", "configmaps", "patch", &["web"], here), ""),
        (rule("", "configmaps/status", "update", &["web"], here), ""),
        (rule("", "secrets", "get", &[], None), ""),
        (rule("coordination.k8s.io", "leases", "*", &[], None), ""),
        (rule("", "events", "create", &[], None), ""),
        (
            rule("authentication.k8s.io", "tokenreviews", "create", &[], None),
            "",
        ),
        (rule("", "configmaps", "create", &[], here), "configmaps:*"),
        (
            rule("", "configmaps", "delete", &["web", "cache"], here),
            "configmaps:cache",
        ),
        (
            rule("", "configmaps", "patch", &["web"], Some("other")),
            "configmaps:other/web",
        ),
        (
            rule("", "configmaps", "patch", &["web"], None),
            "configmaps:*/web",
        ),
        (
            rule("", "pods/binding", "create", &[], None),
            "pods/binding:*/*",
        ),
        (
            rule("shop.example.com", "reviews", "create", &[], here),
            "reviews.shop.example.com:*",
        ),
        (rule("*", "*", "*", &[], None), "*.*:*/*"),
    ] {
        assert_eq!(
            text(coverage(&objects(&[]), writable.clone(), &[]).uncovered),
            uncovered,
            "{writable:?}"
        );
        let declared = coverage(&objects(&[uncovered]), writable, &[]);
        assert_eq!(
            limit_detail(&declared),
            None,
            "the displayed name works as a pattern"
        );
        assert_eq!(text(declared.harmless), uncovered);
    }
}

#[test]
fn a_pattern_does_not_match_a_wider_permission() {
    for (pattern, names, namespace, matches) in [
        ("configmaps:cache-*", &["cache-1"][..], Some("shop"), true),
        ("configmaps:c*h*-1", &["cache-1"], Some("shop"), true),
        ("configmaps:cache*che", &["cache"], Some("shop"), false),
        ("configmaps:cache-*", &[], Some("shop"), false),
        ("configmaps:?", &[], Some("shop"), false),
        ("configmaps:*", &[], None, false),
        ("configmaps:*", &[], Some("other"), false),
        ("configmaps", &[], None, true),
        ("secrets", &[], None, false),
    ] {
        let coverage = coverage(
            &objects(&[pattern]),
            rule("", "configmaps", "patch", names, namespace),
            &[],
        );
        assert_eq!(
            coverage.uncovered.is_none(),
            matches,
            "{pattern} {names:?} {namespace:?}"
        );
    }
}

#[test]
fn patterns_that_match_everything_are_recognised_in_any_spelling() {
    for pattern in ["*", "**", "*.*", "public.*", "p*"] {
        assert_eq!(catch_all(&tables(&["public.log", pattern])), Some(pattern));
    }
    assert_eq!(
        catch_all(&tables(&["logs.*", "public.log_*", "*_log"])),
        None
    );
    for pattern in ["*", "*.*", "*:*", "*:*/*", "*.*:shop/**"] {
        assert_eq!(catch_all(&objects(&[pattern])), Some(pattern));
    }
    assert_eq!(
        catch_all(&objects(&[
            "configmaps",
            "*.metrics.example.com",
            "*:cache"
        ])),
        None
    );
}

#[test]
fn another_locks_guard_counts_only_while_it_is_proven() {
    let with = |namespace: &str, lock: &str, is_proven| {
        let mut guard = Guard::new(namespace, "second", &objects(&[]), is_proven);
        guard.lock = lock.into();
        coverage(
            &objects(&[]),
            rule("", "configmaps", "patch", &["cache"], Some("shop")),
            &[guard],
        )
    };
    assert!(
        text(with("shop", "own", false).guarded).ends_with("configmaps:cache (boundary second)")
    );
    assert_eq!(
        text(with("shop", "other", true).guarded_by_other_locks),
        "configmaps:cache (lock shop/other)"
    );
    assert_eq!(
        text(with("shop", "other", false).uncovered),
        "configmaps:cache"
    );
    assert_eq!(
        text(with("elsewhere", "own", false).uncovered),
        "configmaps:cache"
    );
}

#[test]
fn the_message_keeps_its_remedies_however_many_targets_there_are() {
    for width in [4, 700] {
        let writable = (0..5_000).flat_map(|n| {
            rule(
                "",
                "secrets",
                "patch",
                &[&format!("{n:0width$}")],
                Some("shop"),
            )
        });
        let coverage = coverage(&objects(&[]), writable.collect(), &[]);
        let detail = limit_detail(&coverage).unwrap();
        assert!(
            detail.len() < MAX_MESSAGE - 100 && detail.contains(" in total): guard each"),
            "{detail}"
        );
        assert!(serde_json::to_vec(&coverage).unwrap().len() < 1_024);
        assert_eq!(coverage.uncovered.unwrap().count, 5_000);
    }
}

#[test]
fn accounts_that_may_not_be_workers_keep_their_permissions() {
    let mut found = coverage(&objects(&[]), rule("*", "*", "patch", &[], None), &[]);
    for (writers, are_accounts) in [
        (["argocd/argocd-server", "shop/worker"], true),
        (["app", "job"], false),
    ] {
        found.writers = writers.map(str::to_owned).into();
        let detail = limit_detail(&found).unwrap();
        assert_eq!(detail.contains("exemptSubjects"), are_accounts, "{detail}");
        assert_ne!(detail.contains("revoke"), are_accounts, "{detail}");
    }
}

#[test]
fn a_guard_does_not_cover_a_worker_that_it_exempts() {
    for (field, uncovered) in [
        ("exemptions", "configmaps/status:web, configmaps:web"),
        ("statusWriters", "configmaps/status:web"),
    ] {
        let mut exempting = serde_json::to_value(objects(&[])).unwrap();
        exempting["kubernetes"][field] =
            json!([{"user": "system:serviceaccount:shop:worker", "reason": "r"}]);
        let exempting: WriteBoundarySpec = serde_json::from_value(exempting).unwrap();
        let writable = ["configmaps", "configmaps/status"]
            .map(|resource| rule("", resource, "patch", &["web"], Some("shop")))
            .concat();
        let permissions = Permissions {
            scope: "s".into(),
            writers: vec!["shop/worker".into()],
            writable: Ok(writable),
            exempt: Vec::new(),
        };
        let guards = |id: &GuardId| {
            Vec::from_iter(
                declared_ids("shop", "b", &exempting)
                    .contains(id)
                    .then(|| Guard::new("shop", "b", &exempting, true)),
            )
        };
        assert_eq!(
            text(
                evaluate("shop", "b", &exempting, &permissions, guards)
                    .0
                    .uncovered
            ),
            uncovered
        );
        assert_eq!(
            text(
                evaluate("shop", "other", &tables(&[]), &permissions, guards)
                    .0
                    .uncovered
            ),
            uncovered
        );
    }
}

#[test]
fn service_account_boundary_covers_only_its_own_lock_and_account() {
    for (lock, writers, uncovered) in [
        ("own", &["shop/worker"][..], ""),
        ("other", &["shop/worker"], "secrets:*/*"),
        ("own", &["shop/batch"], "secrets:*/*"),
        ("own", &["shop/worker", "shop/batch"], "secrets:*/*"),
    ] {
        let mut guard = Guard::new("shop", "api", &objects(&[]), true);
        guard.lock = lock.into();
        let permissions = Permissions {
            scope: "s".into(),
            writers: writers.iter().map(ToString::to_string).collect(),
            writable: Ok(rule("", "secrets", "create", &[], None)),
            exempt: Vec::new(),
        };
        let guards = |id: &GuardId| {
            Vec::from_iter((*id == GuardId::account("shop/worker")).then(|| guard.clone()))
        };
        let coverage = evaluate("shop", "b", &objects(&[]), &permissions, guards).0;
        assert_eq!(text(coverage.uncovered), uncovered, "{lock} {writers:?}");
    }
}

#[test]
fn service_account_exceptions_are_listed_as_harmless() {
    let exceptions = json!([
        {"resource": "secrets", "namespace": "shop", "names": ["tls"], "reason": "r"},
        {"group": "example.com", "resource": "pools/status", "reason": "r"},
    ]);
    let spec = spec(
        json!({"type": "ServiceAccount", "serviceAccount": {"name": "w", "exceptions": exceptions}}),
        &[],
    );
    let coverage = crate::access::service_account::coverage(&spec, "shop", false).unwrap();
    assert_eq!(coverage.writers, ["shop/w"]);
    assert_eq!(
        text(coverage.harmless),
        "secrets:shop/tls, pools.example.com/status:*"
    );
}

fn shared(lock: &str, table: &str, writers: &[&str], shared_with: &[&str]) -> WriteBoundarySpec {
    let postgres = json!({"connection": {"secretKeyRef": {"name": "s", "key": "k"}}, "writerRoles": writers,
        "sharedTables": [{"schema": "public", "name": table}], "sharedWith": shared_with});
    serde_json::from_value(
        json!({"lockRef": {"name": lock}, "type": "Postgres", "postgres": postgres}),
    )
    .unwrap()
}

/// The coverage of boundary `b`, whose writers may write `public.x`. `trigger` is the guard on that table.
fn table_coverage(spec: &WriteBoundarySpec, trigger: Option<&Guard>) -> Coverage {
    let postgres = spec.postgres.as_ref().unwrap();
    let writable = Writable {
        target: Target::Sql {
            schema: "public".into(),
            name: "x".into(),
        },
        parents: Vec::new(),
        guard_plan: None,
        guard_ids: vec![
            GuardId::table("shop", &spec.store_id(), "public", "x"),
            GuardId::trigger("t"),
        ],
    };
    let permissions = Permissions {
        scope: "s".into(),
        writers: postgres.writer_roles.clone(),
        writable: Ok(vec![writable]),
        exempt: Vec::new(),
    };
    let guards =
        |id: &GuardId| Vec::from_iter(trigger.cloned().filter(|_| *id == GuardId::trigger("t")));
    evaluate("shop", "b", spec, &permissions, guards).0
}

#[test]
fn the_permissions_of_a_similar_role_never_count_as_coverage() {
    let permissions: Permissions = Permissions {
        scope: "s".into(),
        writers: vec!["payrun".into()],
        writable: Ok(Vec::new()),
        exempt: Vec::new(),
    };
    for (declared, is_guess) in [("payrun", false), ("payrn", true)] {
        let spec = shared("own", "x", &[declared], &[]);
        let (coverage, gaps) = evaluate("shop", "b", &spec, &permissions, |_| Vec::<Guard>::new());
        assert_eq!(
            [limit_detail(&coverage).is_some(), gaps.is_guess],
            [is_guess; 2],
            "{declared}"
        );
    }
}

#[test]
fn shared_table_is_guarded_and_its_other_writers_are_exempt() {
    let coverage = table_coverage(&shared("own", "x", &["app"], &["web"]), None);
    assert_eq!(
        [coverage.guarded, coverage.exempt, coverage.uncovered].map(text),
        ["public.x", "web (may write without a claim)", ""]
    );
}

#[test]
fn table_of_a_wildcard_is_uncovered_until_it_has_the_trigger() {
    let mut spec = shared("own", "*", &["app"], &["web"]);
    assert_eq!(text(table_coverage(&spec, None).uncovered), "public.x");
    let coverage = table_coverage(&spec, Some(&Guard::new("shop", "b", &spec, false)));
    assert_eq!(
        [coverage.guarded, coverage.uncovered].map(text),
        ["public.*", ""]
    );
    spec.harmless_writes = tables(&["public.*"]).harmless_writes;
    assert_eq!(catch_all(&spec), Some("public.*"));
}

#[test]
fn guard_with_other_writers_covers_only_its_own_lock_and_writer_roles() {
    for (lock, writers, shared_with, uncovered) in [
        ("own", &["app", "batch"][..], &["web"][..], ""),
        ("own", &["batch"], &["web"], "public.x"),
        ("other", &["app"], &["web"], "public.x"),
        ("other", &["batch"], &[], ""),
    ] {
        let guard = Guard::new(
            "shop",
            "second",
            &shared(lock, "x", writers, shared_with),
            true,
        );
        let coverage = table_coverage(&shared("own", "y", &["app"], &[]), Some(&guard));
        assert_eq!(
            text(coverage.uncovered),
            uncovered,
            "{lock} {writers:?} {shared_with:?}"
        );
        assert_eq!(coverage.awaiting_proof, None);
    }
}
