//! The binary's connections to the API server: proxies, OIDC, and connections that go silent.

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use axum::{
    Router,
    routing::{get, post},
};
use fencedlock_lab::{Lab, lease::acquired_at};
use fencedlock_testkit::{TIMEOUT, proxy::Proxy, tools::tool};
use http::StatusCode;
use kube::{config::Kubeconfig, runtime::wait::await_condition};
use serde_json::{Value, json};
use tokio::{net::TcpListener, process::Command};

use super::{Outcome, forward_proxy::ForwardProxy, start_worker, worker};

/// Writes an edited copy of a kubeconfig.
fn edited(lab: &Lab, original: &Path, edit: impl FnOnce(&mut Value)) -> PathBuf {
    let mut config = serde_json::to_value(Kubeconfig::read_from(original).unwrap()).unwrap();
    edit(&mut config);
    let path = original.with_file_name(format!("{}-edited.kubeconfig", lab.namespace));
    std::fs::write(&path, config.to_string()).unwrap();
    path
}

fn fencedlock(lab: &Lab, kubeconfig: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_fencedlock"));
    command
        .args(arguments)
        .args(["--namespace", &lab.namespace])
        .env_clear()
        .env("KUBECONFIG", kubeconfig)
        .kill_on_drop(true);
    command
}

async fn behind_load_balancer(lab: &Lab, kubeconfig: &Path) -> (Proxy, PathBuf) {
    let proxy = Proxy::to(([127, 0, 0, 1], lab.plane.port()).into()).await;
    let path = edited(lab, kubeconfig, |config| {
        config["clusters"][0]["cluster"]["server"] = json!(format!("https://{}", proxy.address))
    });
    (proxy, path)
}

/// With this timing, the retry after a renewal that hangs must be immediate, and on a new connection.
#[tokio::test(flavor = "multi_thread")]
async fn a_command_survives_connections_that_go_silent() {
    let lab = Lab::new().await;
    let _operator = lab.operator().await;
    lab.declare("a", "CorrectnessCritical").await;
    let (proxy, kubeconfig) = behind_load_balancer(&lab, &worker(&lab)).await;
    let timing = [
        "--lease-duration",
        "20s",
        "--renew-deadline",
        "16s",
        "--retry-period",
        "4s",
    ];
    let script = "trap 'exit 9' TERM; echo ready; while :; do sleep 0.2; done";
    let mut run = start_worker(
        &lab,
        "w",
        &timing,
        script,
        &[("KUBECONFIG", kubeconfig.to_str().unwrap())],
    );
    run.line();
    proxy.drop_silently();
    let leases = lab.lease("a").api;
    for _ in 0..2 {
        let before = leases.get("a").await.unwrap();
        let renewal = await_condition(leases.clone(), "a", |now: Option<&_>| now != Some(&before));
        tokio::time::timeout(TIMEOUT, renewal)
            .await
            .expect("the Lease is renewed")
            .unwrap();
    }
    run.signal("TERM");
    assert_eq!(run.code(), 9);
}

mod extended {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn commands_and_the_operator_use_proxies_like_kubectl() {
        let lab = Lab::new().await;
        lab.declare("a", "EfficiencyOnly").await;
        let proxy = ForwardProxy::to(lab.plane.port()).await;
        let http = &*proxy.url("http");
        let socks = &*proxy.url("socks5");
        // 127.1 resolves to 127.0.0.1, but the rule that exempts loopback addresses takes it for a name.
        let kubeconfig = |host: &str, proxy_url: Option<&str>| {
            edited(&lab, &lab.plane.kubeconfig, |config| {
                let cluster = &mut config["clusters"][0]["cluster"];
                cluster["server"] = json!(format!("https://{host}:{}", lab.plane.port()));
                cluster["tls-server-name"] = json!("127.0.0.1");
                cluster["proxy-url"] = json!(proxy_url);
            })
        };
        for (host, proxy_url, https_proxy, no_proxy, is_proxied) in [
            ("127.1", None, http, "127.0.0.1", true),
            ("127.1", None, socks, "", true),
            ("127.1", None, http, "127.1", false),
            ("127.0.0.1", None, http, "", false),
            ("127.0.0.1", Some(http), "", "*", true),
            ("127.0.0.1", Some(socks), "", "*", true),
        ] {
            for arguments in [["status", "a"], ["operator", "--check"]] {
                let before = proxy.tunnels();
                let mut command = fencedlock(&lab, &kubeconfig(host, proxy_url), &arguments);
                let outcome = Outcome::from(
                    command
                        .env("HTTPS_PROXY", https_proxy)
                        .env("NO_PROXY", no_proxy)
                        .output()
                        .await
                        .unwrap(),
                );
                assert!(
                    outcome.code != 2 && !outcome.stdout.is_empty(),
                    "{command:?}: {outcome:?}"
                );
                assert_eq!(proxy.tunnels() > before, is_proxied, "{command:?}");
            }
        }
        for (scheme, message) in [
            ("http", "through proxy http://127.0.0.1"),
            ("ftp", "socks5://"),
        ] {
            let url = proxy.url(scheme).replace("user:", "user:secret");
            let outcome = Outcome::from(
                fencedlock(&lab, &kubeconfig("127.0.0.1", Some(&url)), &["status", "a"])
                    .output()
                    .await
                    .unwrap(),
            );
            outcome.assert(2, message);
            assert!(!outcome.stderr.contains("secret"), "{outcome:?}");
        }
    }

    /// The issuer accepts its refresh token once, and returns a ServiceAccount's token as the ID token.
    #[tokio::test(flavor = "multi_thread")]
    async fn an_expired_oidc_token_is_refreshed_and_saved_for_kubectl() {
        let lab = Lab::new().await;
        let original = lab.kubeconfig_of("fencedlock", || ());
        let id_token = lab.plane.kubectl(
            &[
                "create",
                "token",
                "fencedlock",
                "--namespace",
                &lab.namespace,
            ],
            "",
        );
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let issuer = format!("http://{}", listener.local_addr().unwrap());
        let uses = Arc::new(AtomicUsize::new(0));
        let exchange = move |form: String| async move {
            if form.contains("refresh_token=first-secret")
                && form.contains("client_id=cli")
                && uses.fetch_add(1, Ordering::Relaxed) == 0
            {
                return (
                    StatusCode::OK,
                    json!({"id_token": id_token.trim(), "refresh_token": "second-secret"})
                        .to_string(),
                );
            }
            (StatusCode::BAD_REQUEST, form)
        };
        let metadata = json!({"token_endpoint": format!("{issuer}/token")}).to_string();
        let routes = Router::new()
            .route("/.well-known/openid-configuration", get(metadata))
            .route("/token", post(exchange));
        tokio::spawn(axum::serve(listener, routes).into_future());
        let expired = || {
            // The payload is {"exp":1}.
            let settings = json!({
                "idp-issuer-url": issuer,
                "client-id": "cli",
                "id-token": "e30.eyJleHAiOjF9.x",
                "refresh-token": "first-secret",
            });
            edited(&lab, &original, |config| {
                config["users"][0]["user"] =
                    json!({"auth-provider": {"name": "oidc", "config": settings}})
            })
        };
        let check = async |path: &Path| {
            Outcome::from(
                fencedlock(&lab, path, &["operator", "--check"])
                    .output()
                    .await
                    .unwrap(),
            )
        };

        let kubeconfig = expired();
        check(&kubeconfig).await.assert(0, "");
        assert!(
            std::fs::read_to_string(&kubeconfig)
                .unwrap()
                .contains("second-secret")
        );
        check(&kubeconfig).await.assert(0, "");
        let whoami = Command::new(tool("kubectl"))
            .args(["auth", "whoami"])
            .env("KUBECONFIG", &kubeconfig)
            .output()
            .await
            .unwrap();
        assert!(
            String::from_utf8_lossy(&whoami.stdout).contains(&lab.operator_user()),
            "{whoami:?}"
        );

        let refused = check(&expired()).await;
        refused.assert(2, "Log in again");
        assert!(!refused.stderr.contains("first-secret"), "{refused:?}");
    }

    /// Prints the delay of each takeover; see it with `--nocapture`.
    #[tokio::test(flavor = "multi_thread")]
    async fn takeovers_resume_after_connections_go_silent() {
        let take_over = async |with_election: bool| {
            let lab = Lab::new().await;
            let (proxy, kubeconfig) =
                behind_load_balancer(&lab, &lab.kubeconfig_of("fencedlock", || ())).await;
            let election = with_election.then(|| format!("--election-namespace={}", lab.namespace));
            let _operator = fencedlock(&lab, &kubeconfig, &["operator"])
                .args(election)
                .env("RUST_LOG", "error")
                .spawn()
                .unwrap();
            lab.declare("a", "CorrectnessCritical").await;
            // The second owner shows that the watches deliver.
            for (epoch, holder) in [(1, "x"), (2, "y")] {
                lab.lease("a").put(Some(holder), None, acquired_at(0)).await;
                lab.until_active("a", epoch, holder).await;
            }
            proxy.drop_silently();
            let start = Instant::now();
            lab.lease("a").put(Some("z"), None, acquired_at(0)).await;
            tokio::time::timeout(Duration::from_mins(2), lab.until_active("a", 3, "z"))
                .await
                .expect("the operator reconnects");
            println!(
                "election: {with_election}, takeover after {:.1?}",
                start.elapsed()
            );
        };
        futures::join!(take_over(false), take_over(true));
    }
}
