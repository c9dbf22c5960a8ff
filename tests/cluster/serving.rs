//! The `/livez`, `/readyz` and `/metrics` endpoints, and silently dropped connections.

use std::{net::SocketAddr, time::Duration};

use fencedlock_lab::{Lab, RunningOperator, lease::acquired_at};
use fencedlock_operator::{Scope, Settings};
use fencedlock_test_servers::postgres::{Db, text};
use fencedlock_testkit::{eventually, proxy::Proxy, reserve_port};
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use kube::Client;
use serde_json::json;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

use crate::postgres::enforced;

/// Requests an operator endpoint, and returns the status code and body.
pub async fn get(operator: &RunningOperator, path: &str) -> (u16, String) {
    request(TcpStream::connect(operator.admin).await.unwrap(), path).await
}

async fn request(mut stream: TcpStream, path: &str) -> (u16, String) {
    stream
        .write_all(
            format!("GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").as_bytes(),
        )
        .await
        .unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    (
        head.split(' ').nth(1).unwrap().parse().unwrap(),
        body.to_owned(),
    )
}

/// Polls an endpoint until the response satisfies `expected`.
pub async fn until(
    operator: &RunningOperator,
    path: &str,
    expected: impl Fn(u16, &str) -> bool,
) -> String {
    eventually(path, async || {
        let (status, body) = get(operator, path).await;
        if expected(status, &body) {
            Ok(body)
        } else {
            Err((status, body))
        }
    })
    .await
}

#[tokio::test]
async fn metrics_count_verdicts_terms_and_passes_and_name_no_object() {
    let lab = Lab::new().await;
    let operator = lab.operator().await;
    until(&operator, "/readyz", |status, _| status == 200).await;
    assert_eq!(get(&operator, "/livez").await, (200, "ok\n".into()));
    lab.declare("secret-project", "CorrectnessCritical").await;
    lab.declare("cache", "EfficiencyOnly").await;
    lab.declare_boundary(
        "db",
        json!({"lockRef": {"name": "nobody"}, "type": "External", "external": {"receiver": "mail"}}),
    )
    .await;
    let lease = lab.lease("secret-project");
    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("secret-project", 1, "x").await;
    lease.put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until_active("secret-project", 2, "y").await;
    let expected = [
        r#"fencedlock_locks{class="CorrectnessCritical",verdict="Unenforced"} 1"#,
        r#"fencedlock_locks{class="EfficiencyOnly",verdict="NotRequired"} 1"#,
        r#"fencedlock_locks_fenced{class="CorrectnessCritical",fenced="No"} 1"#,
        r#"fencedlock_boundaries{type="External",verdict="CannotEnforce"} 1"#,
        &format!(
            r#"fencedlock_build_info{{version="{}"}} 1"#,
            env!("CARGO_PKG_VERSION")
        ),
        "fencedlock_ownership_transitions_total 2",
        "fencedlock_grant_latency_seconds_count 2",
        "fencedlock_lease_renewal_failures_total 0",
        r#"fencedlock_reconciles_total{kind="FencedLock"}"#,
        r#"fencedlock_watch_last_event_timestamp_seconds{kind="leases.coordination.k8s.io"}"#,
        "# EOF",
    ];
    let text = until(&operator, "/metrics", |_, text| {
        expected.iter().all(|line| text.contains(line))
    })
    .await;
    for name in ["secret-project", "cache", lab.namespace.as_str()] {
        assert!(
            !text.contains(name),
            "labels must not contain object names: {text}"
        );
    }
}

/// The binary names locks by default. The library, as in the test above, names none.
#[tokio::test(flavor = "multi_thread")]
async fn a_repaired_violation_and_a_lost_protection_name_their_lock() {
    let lab = Lab::new().await;
    let db = Db::new().await;
    enforced(&lab, &db).await.stop().await;
    // The operator trims the metadata of an object with such an annotation.
    let notes = format!("example.com/notes={}", "x".repeat(3_000));
    for [verb, value] in [["label", "team=books"], ["annotate", &notes]] {
        lab.plane
            .kubectl(&[verb, "fl", "a", value, "-n", &lab.namespace], "");
    }

    let address = SocketAddr::from(([127, 0, 0, 1], reserve_port()));
    let _operator = tokio::process::Command::new(env!("CARGO_BIN_EXE_fencedlock"))
        .args([
            "operator",
            "-n",
            &lab.namespace,
            "--listen",
            &address.to_string(),
            "--kubeconfig",
        ])
        .arg(lab.kubeconfig_of("fencedlock", || ()))
        .env("RUST_LOG", "error")
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let until_problems = async |verdict: &str, problems: &[&str]| {
        let labels = format!(
            r#"lock_namespace="{}",lock="a",class="CorrectnessCritical",label_team="books""#,
            lab.namespace
        );
        let series =
            |problem| format!(r#"fencedlock_lock_problem{{problem="{problem}",{labels}}} 1"#);
        let expected: Vec<_> = problems.iter().map(series).collect();
        let count =
            format!(r#"fencedlock_locks{{class="CorrectnessCritical",verdict="{verdict}"}} 1"#);
        let named = format!(r#"fencedlock_lock_verdict{{{labels},verdict="{verdict}"}} 1"#);
        eventually(verdict, async || {
            let stream = TcpStream::connect(address)
                .await
                .map_err(|error| error.to_string())?;
            let (_, body) = request(stream, "/metrics").await;
            let found: Vec<_> = body
                .lines()
                .filter(|line| line.starts_with("fencedlock_lock_problem"))
                .collect();
            if found == expected && body.contains(&count) && body.contains(&named) {
                Ok(())
            } else {
                Err(body)
            }
        })
        .await;
    };
    until_problems("Enforced", &[]).await;
    let trigger = text(
        &db.admin,
        "select tgname from pg_trigger where tgrelid = 't'::regclass",
    )
    .await;
    db.admin
        .batch_execute(&format!("drop trigger \"{trigger}\" on t"))
        .await
        .unwrap();
    until_problems("Enforced", &["ViolationRepaired"]).await;
    lab.patch_boundary("db", json!({"mode": "Observe"})).await;
    let mut problems = vec!["ProtectionLost", "ViolationRepaired", "Unprotected"];
    until_problems("Unproven", &problems).await;

    // The trial began before this process did.
    let since = Timestamp::now() - SignedDuration::from_hours(24 * 14);
    let patch = json!({"status": {"observingSince": format!("{since:.0}")}}).to_string();
    let command = ["patch", "wb", "db", "--subresource=status", "--type=merge"];
    lab.plane.kubectl(
        &[&command[..], &["-n", &lab.namespace, "-p", &patch]].concat(),
        "",
    );
    problems.push("StaysInObserve");
    until_problems("Unproven", &problems).await;

    for (days, problem) in [(10, "AcceptanceEnds"), (-1, "AcceptanceExpired")] {
        let expires = Timestamp::now() + SignedDuration::from_hours(24 * days);
        let acceptance = json!({"covers": ["UnclaimedWritesPass"], "acceptedBy": "books", "reason": "a trial",
            "expires": expires.strftime("%FT%TZ").to_string()});
        lab.patch_boundary("db", json!({"riskAcceptance": acceptance}))
            .await;
        until_problems(
            "Unproven",
            &[
                "ProtectionLost",
                "ViolationRepaired",
                problem,
                "Unprotected",
                "StaysInObserve",
            ],
        )
        .await;
    }
}

/// The dashboard and the alerts refer only to metrics that exist.
#[tokio::test]
async fn dashboard_and_alert_metrics_are_served() {
    let lab = Lab::new().await;
    let operator = lab.operator().await;
    until(&operator, "/readyz", |status, _| status == 200).await;
    let served = until(&operator, "/metrics", |_, text| text.contains("# EOF")).await;
    let chart = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("charts/fencedlock/files");
    for file in ["rules.yaml", "dashboard.json"] {
        let text = std::fs::read_to_string(chart.join(file)).unwrap();
        let names = text
            .split(|c: char| !c.is_ascii_lowercase() && c != '_')
            .filter(|word| word.starts_with("fencedlock_"));
        let family = |name: &str| {
            ["_total", "_bucket", "_info"]
                .iter()
                .find_map(|end| name.strip_suffix(end))
                .unwrap_or(name)
                .to_owned()
        };
        let names: std::collections::BTreeSet<_> = names.map(family).collect();
        assert!(names.len() >= 4, "{file}: {names:?}");
        for name in names {
            assert!(
                served.contains(&format!("# TYPE {name} ")),
                "{file} refers to {name}, which is not served:\n{served}"
            );
        }
    }
}

/// An expired Lease increments a metric. The operator does not end the term.
#[tokio::test]
async fn a_lease_that_runs_out_is_counted() {
    let lab = Lab::new().await;
    let operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    let lease = lab.lease("a");
    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    lab.until_idle(&operator, "a").await;
    lease.shorten().await;
    until(&operator, "/metrics", |_, text| {
        text.contains("fencedlock_lease_renewal_failures_total 1")
    })
    .await;
    let lock = lab.until_active("a", 1, "x").await;
    lease.renew().await;
    until(&operator, "/metrics", |_, text| {
        text.contains("fencedlock_lease_renewal_failures_total 2")
    })
    .await;
    assert_eq!(
        lab.locks().get("a").await.unwrap().status.unwrap().grant,
        lock.status.unwrap().grant
    );
}

/// An operator client behind a proxy, with settings that make watches time out after two seconds.
async fn client_behind_proxy(
    lab: &Lab,
    read_timeout: Option<Duration>,
) -> (Proxy, Client, Settings) {
    let (proxy, client) = lab.operator_client_behind_proxy(read_timeout).await;
    let settings = Settings {
        scope: Scope::Namespaces(vec![lab.namespace.clone()]),
        watch_timeout: Duration::from_secs(2),
        watch_grace: Duration::from_secs(2),
        ..Settings::default()
    };
    (proxy, client, settings)
}

/// A load balancer silently drops idle connections. The operator abandons them and misses no term.
#[tokio::test]
async fn silently_dropped_connection_times_out() {
    let lab = Lab::new().await;
    let (proxy, client, settings) = client_behind_proxy(&lab, Some(Duration::from_secs(4))).await;
    let operator = lab.operator_with_settings(client, settings, lab.built_in_backends().await);
    lab.declare("a", "CorrectnessCritical").await;
    let lease = lab.lease("a");
    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    proxy.drop_silently();
    lease.put(Some("y"), Some(1), acquired_at(1)).await;
    lab.until_active("a", 2, "y").await;
    until(&operator, "/livez", |status, _| status == 200).await;
}

/// Negative control: without a read timeout the watches hang forever, which `/livez` detects.
#[tokio::test]
async fn watches_that_hang_fail_the_liveness_probe() {
    let lab = Lab::new().await;
    let (proxy, client, settings) = client_behind_proxy(&lab, None).await;
    let operator = lab.operator_with_settings(client, settings, lab.built_in_backends().await);
    lab.declare("a", "CorrectnessCritical").await;
    lab.lease("a").put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    // Watches that time out and restart are healthy.
    until(&operator, "/livez", |status, _| status == 200).await;
    proxy.drop_silently();
    let body = until(&operator, "/livez", |status, _| status == 503).await;
    assert!(
        body.contains("the watch of ")
            && body.contains(&lab.namespace)
            && body.contains("had no response"),
        "{body}"
    );
}

/// The operator reports losing the API server and catches up on reconnecting. The same owner after an
/// intervening one is a new term.
#[tokio::test]
async fn disconnected_operator_reports_it_and_catches_up() {
    let lab = Lab::new().await;
    let (proxy, client, settings) = client_behind_proxy(&lab, Some(Duration::from_secs(4))).await;
    let operator = lab.operator_with_settings(client, settings, lab.built_in_backends().await);
    lab.declare("a", "CorrectnessCritical").await;
    let lease = lab.lease("a");
    lease.put(Some("x"), Some(0), acquired_at(0)).await;
    lab.until_active("a", 1, "x").await;
    proxy.refuse(true);
    lease.put(Some("y"), Some(1), acquired_at(1)).await;
    lease.put(Some("x"), Some(2), acquired_at(2)).await;
    until(&operator, "/livez", |status, _| status == 503).await;
    lab.until_active("a", 1, "x").await;
    proxy.refuse(false);
    lab.until_active("a", 2, "x").await;
    until(&operator, "/livez", |status, _| status == 200).await;
}
