//! `fencedlock ui` with the chart's audit role: the pages in a real browser, and the errors when the cluster
//! is unreachable. Set `SCREENSHOTS=DIRECTORY` to save pictures of the pages.

mod dashboard;
mod freshness;
mod report;

use std::{
    io::{BufRead, BufReader, Read},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::{Child, ChildStdout, Command, Stdio},
};

use fencedlock_lab::{Lab, lease::acquired_at};
use fencedlock_testkit::{eventually, proxy::Proxy};
use k8s_openapi::jiff::{Timestamp, ToSpan};
use kube::{
    api::{DeleteParams, Patch, PatchParams},
    config::Kubeconfig,
};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

use crate::{audit::auditor, browser::Browser};

/// A running `fencedlock ui`.
struct Ui {
    child: Child,
    printed: BufReader<ChildStdout>,
}

fn command(kubeconfig: &Path, args: &[&str]) -> Command {
    let mut command = Command::new("setpriv");
    command
        .args([
            "--pdeathsig",
            "KILL",
            env!("CARGO_BIN_EXE_fencedlock"),
            "ui",
        ])
        .args(args)
        .env("KUBECONFIG", kubeconfig);
    command
}

impl Ui {
    fn start(mut command: Command) -> Self {
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let printed = BufReader::new(child.stdout.take().unwrap());
        Self { child, printed }
    }

    /// Reads the next URL from the command's output.
    fn address(&mut self) -> String {
        let lines = self.printed.by_ref().lines().map_while(Result::ok);
        let address = lines
            .into_iter()
            .find_map(|line| line.find("http://").map(|at| line[at..].to_owned()));
        address.expect("the command prints a URL; see its errors above")
    }
}

impl Drop for Ui {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Starts the UI for the lab's namespace, and opens it in a browser.
fn open(lab: &Lab, kubeconfig: &Path) -> (Ui, Browser) {
    let mut ui = Ui::start(command(kubeconfig, &["-n", &lab.namespace, "--no-browser"]));
    let browser = Browser::start();
    browser.navigate(&ui.address());
    (ui, browser)
}

/// A user with the chart's ClusterRole `fencedlock-view` in the lab's namespace only.
fn viewer(lab: &Lab) -> PathBuf {
    lab.kubeconfig_of("viewer", || {
        let namespace = &lab.namespace;
        // The default group would let the users of other tests read this heartbeat.
        let values = format!("--set=namespaces={{{namespace}}},rbac.heartbeatGroups={{system:serviceaccounts:{namespace}}}");
        lab.apply_templates(namespace, &["aggregated-roles", "heartbeat-role"], &[&values]);

        let role = format!("--clusterrole={namespace}-view");
        let user = format!("--serviceaccount={namespace}:viewer");
        kubectl(lab, &["create", "serviceaccount", "viewer"]);
        kubectl(lab, &["create", "rolebinding", "viewer", &role, &user]);
    })
}

fn kubectl(lab: &Lab, args: &[&str]) -> String {
    lab.plane
        .kubectl(&[args, &["-n", &lab.namespace]].concat(), "")
}

/// Starts a proxy for the API server, and returns a kubeconfig's content with its address.
async fn behind_proxy(lab: &Lab, kubeconfig: &Path) -> (Proxy, Kubeconfig) {
    let proxy = Proxy::to(format!("127.0.0.1:{}", lab.plane.port()).parse().unwrap()).await;
    let mut config = Kubeconfig::read_from(kubeconfig).unwrap();
    for cluster in config
        .clusters
        .iter_mut()
        .filter_map(|cluster| cluster.cluster.as_mut())
    {
        cluster.server = Some(format!("https://{}", proxy.address));
    }
    (proxy, config)
}

/// Waits until the page lists exactly the locks with these names.
fn wait_for_locks(browser: &Browser, names: &[&str]) {
    let listed = "[...document.querySelectorAll('.lock:not([hidden]) .name b')]\
        .map((name) => name.textContent.split('/').pop()).sort()";
    browser.wait_for_value(listed, json!(names));
}

/// Replaces the search text, and presses Enter.
fn search(browser: &Browser, words: &str) {
    browser.script("document.querySelector('[name=q]').value = ''");
    browser.type_text("//input[@name='q']", &format!("{words}\u{e007}"));
}

/// Checks that the page needs no sideways scrolling, and that no ordinary word is broken over two lines.
fn assert_fits_a_phone_with_large_text(browser: &Browser, screenshot: &str) {
    let screen = json!({"width": 360, "height": 2400, "deviceScaleFactor": 1, "mobile": false});
    browser.devtools("Emulation.setDeviceMetricsOverride", screen);
    let faults = browser.script(
        "document.documentElement.style.fontSize = '24px';
         document.querySelectorAll('.row').forEach((row) => row.style.contentVisibility = 'visible');
         const faults = [];
         const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
         while (texts.nextNode()) {
           const node = texts.currentNode;
           if (node.parentNode.closest('code, .heard') || !node.parentNode.checkVisibility()) continue;
           for (const word of node.data.matchAll(/(?<!\\S)[A-Za-z]{2,14}(?!\\S)/g)) {
             const range = new Range();
             range.setStart(node, word.index);
             range.setEnd(node, word.index + word[0].length);
             const boxes = range.getClientRects();
             if (boxes.length > 1 || boxes[0]?.right > innerWidth) faults.push(word[0]);
           }
         }
         const { scrollWidth, clientWidth } = document.documentElement;
         return [faults, scrollWidth - clientWidth];",
    );
    browser.screenshot(screenshot);
    assert_eq!(faults, json!([[], 0]));
}

/// Applies the examples, with the status that follows a takeover by worker-b and a refused write by worker-a.
async fn examples(lab: &Lab) {
    lab.plane.kubectl(
        &[
            "apply",
            "--namespace",
            &lab.namespace,
            "-f",
            concat!(env!("CARGO_MANIFEST_DIR"), "/examples"),
        ],
        "",
    );
    let now = Timestamp::now();
    let ago = |seconds: i64| now - seconds.seconds();
    let status = json!({"status": {
        "observedGeneration": 1,
        "verdict": "Unproven",
        "reason": "BoundariesUnproven",
        "epoch": 2,
        "owner": {"holder": "worker-b", "grant": "Active", "since": ago(60)},
        "terms": [
            {"epoch": 2, "owner": "worker-b", "began": ago(61), "active": ago(60)},
            {"epoch": 1, "owner": "worker-a", "began": ago(300), "active": ago(299), "ended": ago(61)},
        ],
    }});
    lab.locks()
        .patch_status(
            "ledger-import",
            &PatchParams::default(),
            &Patch::Merge(status),
        )
        .await
        .unwrap();
    let status = json!({"status": {
        "fence": {"epoch": 2, "holder": "worker-b", "activatedAt": ago(60)},
        "refused": {
            "epoch": 2,
            "count": 1,
            "at": ago(30),
            "last": "role ledger_app, <i id=injected>worker-a</i>",
        },
    }});
    lab.boundaries()
        .patch_status("ledger-db", &PatchParams::default(), &Patch::Merge(status))
        .await
        .unwrap();
}

/// Requests a page with a cookie, and returns the response's head and body.
async fn page(address: &str, cookie: &str) -> (String, String) {
    let (host, path) = address
        .strip_prefix("http://")
        .unwrap()
        .split_once('/')
        .unwrap();
    let mut stream = TcpStream::connect(host).await.unwrap();
    let request = format!(
        "GET /{path} HTTP/1.1\r\nHost: {host}\r\nCookie: {cookie}\r\nConnection: close\r\n\r\n"
    );
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).await.unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    (head.to_owned(), body.to_owned())
}

/// A running UI for one namespace, and the cookie of a user who is logged in.
pub struct Session {
    _ui: Ui,
    home: String,
    cookie: String,
}

impl Session {
    pub async fn start(kubeconfig: &Path, namespace: &str) -> Self {
        Self::log_in(command(kubeconfig, &["--no-browser", "-n", namespace])).await
    }

    async fn log_in(command: Command) -> Self {
        let mut ui = Ui::start(command);
        let address = ui.address();
        let (head, _) = page(&address, "").await;
        let cookie = head
            .lines()
            .find_map(|line| line.strip_prefix("set-cookie: ")?.split(';').next());
        Self {
            _ui: ui,
            home: address.split_once("?key=").unwrap().0.into(),
            cookie: cookie.unwrap().into(),
        }
    }

    pub async fn page(&self) -> String {
        page(&self.home, &self.cookie).await.1
    }
}

async fn until(address: &str, cookie: &str, what: &str, expected: impl Fn(&str) -> bool) {
    eventually(what, async || {
        let (_, page) = page(address, cookie).await;
        if expected(&page) { Ok(()) } else { Err(page) }
    })
    .await;
}

#[tokio::test]
async fn the_page_and_the_register_take_teams_from_the_chosen_label() {
    let lab = Lab::new().await;
    lab.declare("declared", "EfficiencyOnly").await;
    let container = json!({"name": "sync", "image": "sync", "args": ["--leader-elect", "--leader-election-id=leader"]});
    let deployment = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "sync"},
        "spec": {"selector": {"matchLabels": {"app": "sync"}},
            "template": {"metadata": {"labels": {"app": "sync"}}, "spec": {"containers": [container]}}}});
    let kubectl = |args: &[&str], input: &str| {
        lab.plane
            .kubectl(&[args, &["-n", &lab.namespace]].concat(), input)
    };
    kubectl(&["create", "-f", "-"], &deployment.to_string());
    lab.lease("leader")
        .put(Some("h"), Some(0), acquired_at(0))
        .await;
    kubectl(
        &["label", "fl/declared", "team=unchosen", "owner=treasury"],
        "",
    );
    kubectl(
        &["label", "deploy/sync", "team=unchosen", "owner=mailroom"],
        "",
    );

    let arguments = [
        "--no-browser",
        "-n",
        &lab.namespace,
        "--team-label",
        "owner",
    ];
    let ui = Session::log_in(command(&auditor(&lab, false), &arguments)).await;
    let register = lab.fencedlock(&["audit", "--cluster", "-o", "csv", "--team-label", "owner"]);

    assert!(register.contains(",Lease leader,mailroom,"), "{register}");
    for report in [ui.page().await, register] {
        let shown = ["treasury", "mailroom", "unchosen"].map(|team| report.contains(team));
        assert_eq!(shown, [true, true, false], "{report}");
    }
}

mod extended {
    use super::*;

    /// An on-call workflow: find the lock, its past owners and any refused writes.
    #[tokio::test]
    async fn user_finds_and_follows_an_unprotected_lock() {
        let lab = Lab::new().await;
        examples(&lab).await;
        let mut ui = Ui::start(command(
            &auditor(&lab, false),
            &["-n", &lab.namespace, "--no-browser"],
        ));
        let namespace = &lab.namespace;
        let browser = Browser::start();
        let address = ui.address();
        browser.navigate(&address);
        let home = address.split_once("?key=").unwrap().0;
        assert_eq!(
            browser.address(),
            home,
            "the key does not stay in the address"
        );

        browser.wait_for_text("Unprotected critical locks");
        browser.wait_for_text("One worker publishes the monthly report");
        browser.wait_for_text("1 refused");
        browser.expand(&format!("{namespace}/ledger-import"));
        browser.wait_for_text("worker-b took over from worker-a");
        browser.wait_for_text("1 write refused at ledger-db");

        // Changes appear without a reload, expanded sections stay open, and user input is rendered as text.
        browser.script("window.loaded = 'once'");
        let spec = json!({
            "class": "CorrectnessCritical",
            "purpose": "<img id=injected src=//elsewhere.example>",
            "coordinator": {"lease": {"name": "new"}},
        });
        lab.declare_spec("brand-new", spec).await;
        browser.wait_for_all(&[
            "brand-new",
            "<img id=injected src=//elsewhere.example>",
            "<i id=injected>worker-a</i>",
            "One worker publishes the monthly report",
        ]);
        assert_eq!(
            browser.script("return [window.loaded, document.getElementById('injected')]"),
            json!(["once", null])
        );

        // A count leads to its locks.
        browser.click("//a[@id='count:unneeded']");
        let text = browser.wait_for_all(&["Locks 1", "cache-rebuild"]);
        assert!(!text.contains("brand-new"), "{text}");
        browser.click("//a[text()='Show all']");
        browser.wait_for_text("brand-new");

        // The filter is part of the URL, so it can be shared.
        browser.type_text("//input[@name='q']", "report\u{e007}");
        browser.wait_for_text("Unprotected critical locks 1");
        assert!(
            browser.address().contains("q=report"),
            "{}",
            browser.address()
        );
        browser.reload();
        let text = browser.wait_for_all(&["report-writer"]);
        assert!(!text.contains("ledger-import"), "{text}");

        lab.locks()
            .delete("report-writer", &DeleteParams::default())
            .await
            .unwrap();
        browser.wait_for_text("No lock matches this filter");

        let requests = browser.requests();
        assert!(
            requests.iter().any(|address| address.ends_with("/changes")),
            "{requests:?}"
        );
        let elsewhere: Vec<_> = requests
            .iter()
            .filter(|address| !address.starts_with(home) && !address.starts_with("data:"))
            .collect();
        assert_eq!(elsewhere, Vec::<&String>::new());

        // More tabs than a browser has connections to one server.
        for _ in 0..7 {
            browser.open_tab();
            browser.navigate(home);
            browser.wait_for_text("Unprotected critical locks");
        }
    }

    /// The browser is led to the printed URL. During a cluster outage, the page keeps its data, marks it stale, and
    /// later catches up. Multi-threaded, so that the proxy runs while the test blocks.
    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn page_is_marked_stale_until_the_cluster_is_back() {
        let lab = Lab::new().await;
        lab.declare("first", "CorrectnessCritical").await;
        let (proxy, mut config) = behind_proxy(&lab, &auditor(&lab, false)).await;
        for context in &mut config.contexts {
            context.name = "staging".into();
        }
        config.current_context = Some("staging".into());
        let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("ui-{}", std::process::id()));
        std::fs::create_dir_all(&dir).unwrap();
        std::fs::write(
            dir.join("kubeconfig"),
            serde_json::to_string(&config).unwrap(),
        )
        .unwrap();
        std::fs::write(
            dir.join("xdg-open"),
            format!(
                "#!/bin/sh\necho \"$1\" > {0}/new && mv {0}/new {0}/opened\n",
                dir.display()
            ),
        )
        .unwrap();
        std::fs::set_permissions(dir.join("xdg-open"), std::fs::Permissions::from_mode(0o755))
            .unwrap();

        let mut command = command(&dir.join("kubeconfig"), &["-n", &lab.namespace]);
        command.env("DISPLAY", ":0").env(
            "PATH",
            format!("{}:{}", dir.display(), std::env::var("PATH").unwrap()),
        );
        let mut ui = Ui::start(command);
        let address = ui.address();
        eventually("the browser to be opened", async || {
            dir.join("opened").exists()
        })
        .await;
        let launch_url = std::fs::read_to_string(dir.join("opened")).unwrap();
        assert!(!launch_url.contains("key="), "{launch_url}");
        let (head, _) = page(launch_url.trim(), "").await;
        assert!(head.contains(&format!("location: {address}")), "{head}");
        let (head, _) = page(&address, "").await;
        let cookie = head
            .lines()
            .find_map(|line| line.strip_prefix("set-cookie: ")?.split(';').next())
            .unwrap();
        let used = ui
            .printed
            .by_ref()
            .lines()
            .map_while(Result::ok)
            .find(|line| line.starts_with("A browser logged in."));
        assert!(used.is_some_and(|line| line.contains("If that was not you, press Ctrl-C")));
        let home = address.split_once("?key=").unwrap().0;
        until(home, cookie, "the lock", |page| page.contains("first")).await;
        // The page identifies the cluster, including in commands meant for copying.
        let (_, page) = page(home, cookie).await;
        let scope = format!("context staging, namespace {}", lab.namespace);
        assert!(
            page.contains(&format!("<title>{scope}: "))
                && page.contains(&format!("<bdi>{scope}</bdi>")),
            "{page}"
        );
        assert!(
            page.contains(&format!(" -n {} --kubeconfig ", lab.namespace))
                && page.contains(" --context staging</code>"),
            "{page}"
        );
        let mut audit = Command::new(env!("CARGO_BIN_EXE_fencedlock"));
        audit
            .args(["audit", "--cluster", "-o", "html", "-n", &lab.namespace])
            .env("KUBECONFIG", dir.join("kubeconfig"));
        let file = String::from_utf8(audit.output().unwrap().stdout).unwrap();
        assert!(file.contains(&format!("<title>{scope}: ")), "{file}");

        proxy.refuse(true);
        until(home, cookie, "the staleness notice", |page| {
            page.contains("The cluster may have changed since") && page.contains("first")
        })
        .await;
        lab.declare("second", "CorrectnessCritical").await;
        proxy.refuse(false);
        until(home, cookie, "current data", |page| {
            page.contains("second") && !page.contains("may have changed")
        })
        .await;

        kill_process(Pid::from_child(&ui.child), Signal::INT).unwrap();
        let ended = ui.child.wait().unwrap();
        assert!(ended.success(), "{ended}");
        std::fs::remove_dir_all(&dir).unwrap();
    }

    /// Start-up errors include the next step.
    #[tokio::test]
    async fn startup_errors_are_explained() {
        let lab = Lab::new().await;
        let fails = |kubeconfig: &Path, args: &[&str], expected: &str| {
            let output = command(kubeconfig, args)
                .arg("--no-browser")
                .output()
                .unwrap();
            let printed = String::from_utf8(output.stderr).unwrap();
            assert!(
                output.status.code() == Some(2) && printed.contains(expected),
                "{printed}"
            );
        };
        let kubeconfig = auditor(&lab, false);
        fails(
            &kubeconfig,
            &["-A"],
            "The \"list\" permission on fencedlocks is required",
        );
        fails(Path::new("/nowhere"), &[], "Set KUBECONFIG");
        let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let port = taken.local_addr().unwrap().port().to_string();
        fails(
            &kubeconfig,
            &["-n", &lab.namespace, "--port", &port],
            "is in use: choose another port, or omit --port",
        );
    }
}
