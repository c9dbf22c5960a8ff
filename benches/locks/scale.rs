//! Benchmarks more locks than kube-apiserver and etcd can hold on the operator's machine. A mock API server
//! serves copies of one real lock's objects, each with its own names and UIDs. The statuses are up to date,
//! so any write other than the operator's heartbeat is an error.

use std::{
    fs,
    hash::{DefaultHasher, Hash, Hasher},
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use axum::{
    body::{Body, Bytes},
    http::{Method, Request, Response, StatusCode, header::CONTENT_TYPE},
};
use fencedlock_lab::bench::{
    process::{Binary, Process},
    results::{
        Goal::{AtMost, None as NoGoal},
        Results,
    },
    size::sized,
    world::{PER_NAMESPACE, World, name, namespace},
};
use k8s_openapi::api::{authentication::v1::SelfSubjectReview, coordination::v1::Lease};
use kube::{
    Api, Resource, ResourceExt,
    api::{ApiResource, DynamicObject},
};
use serde::Serialize;
use serde_json::{Value, json};
use tokio::net::TcpListener;

/// The index of the real lock that is copied.
const SAMPLE: usize = 1;

struct MockApiServer {
    /// The plural resource name and the JSON of each sample object.
    objects: Vec<(&'static str, String)>,
    /// The sample's UIDs and resourceVersions, which are replaced in each copy.
    identifiers: Vec<String>,
    count: usize,
    writes: AtomicUsize,
}

/// Measures how memory and CPU grow from 10,000 locks to 100,000.
pub async fn measure(world: &World, results: &mut Results) {
    let few = start(world, sized(10_000, 10)).await;
    let many = start(world, sized(100_000, 100)).await;
    results.add("locks_100k_rss_mib", many.0, "MiB", NoGoal);
    results.add("locks_100k_start_cpu_s", many.1, "s", NoGoal);
    results.add(
        "locks_100k_over_10k_rss",
        many.0 / few.0,
        "ratio",
        AtMost(10.0),
    );
    results.add(
        "locks_100k_over_10k_cpu",
        many.1 / few.1,
        "ratio",
        AtMost(11.0),
    );
}

/// Starts an operator with `count` locks and returns its RSS in MiB and the CPU seconds used.
async fn start(world: &World, count: usize) -> (f64, f64) {
    let server = Arc::new(MockApiServer::from_sample(world, count).await);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let kubeconfig = kubeconfig(listener.local_addr().unwrap().port());
    let answering = Arc::clone(&server);
    let respond = axum::routing::any(move |request: Request<Body>| {
        let server = Arc::clone(&answering);
        async move { server.respond(&request) }
    });
    let serving =
        tokio::spawn(
            async move { axum::serve(listener, axum::Router::new().fallback(respond)).await },
        );
    let mut operator = Process::start(Binary::Operator, &kubeconfig);
    // Scale the polling interval with the number of locks: half a second for 10,000, as in the other
    // benchmarks.
    operator.poll_interval = Duration::from_micros(50) * u32::try_from(count.max(2_000)).unwrap();
    operator
        .until("every lock to be reconciled", |o| {
            o.reconciles() >= 2.0 * count as f64
        })
        .await;
    operator.until_idle().await;
    let used = (operator.memory("VmRSS"), operator.cpu());
    operator.stop();
    serving.abort();
    assert_eq!(
        server.writes.load(Ordering::Relaxed),
        0,
        "nothing has changed"
    );
    used
}

fn kubeconfig(port: u16) -> PathBuf {
    let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join("bench-many.kubeconfig");
    let config = json!({
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "many",
        "clusters": [{"name": "many", "cluster": {"server": format!("http://127.0.0.1:{port}")}}],
        "contexts": [{"name": "many", "context": {"cluster": "many", "user": "many"}}],
        "users": [{"name": "many", "user": {}}],
    });
    fs::write(&path, config.to_string()).unwrap();
    path
}

fn text(object: &impl Serialize) -> String {
    serde_json::to_string(object).unwrap()
}

/// Reads the sample as it is stored. The plain Rust types omit the newer status fields, which the operator
/// would then write again.
async fn read_sample<K: Resource<DynamicType = ()>>(api: Api<K>) -> DynamicObject {
    let resource = ApiResource::erase::<K>(&());
    let api =
        Api::<DynamicObject>::namespaced_with(api.into_client(), &namespace(SAMPLE), &resource);
    api.get(&name(SAMPLE)).await.unwrap()
}

impl MockApiServer {
    async fn from_sample(world: &World, count: usize) -> Self {
        let lock = read_sample(world.locks(SAMPLE)).await;
        let boundary = read_sample(world.boundaries(SAMPLE)).await;
        let lease = read_sample(world.leases(SAMPLE)).await;
        let identifiers = [
            lock.uid(),
            boundary.uid(),
            lease.uid(),
            lock.resource_version(),
            boundary.resource_version(),
            lease.resource_version(),
        ];
        let objects = vec![
            ("fencedlocks", text(&lock)),
            ("writeboundaries", text(&boundary)),
            ("leases", text(&lease)),
        ];
        Self {
            objects,
            identifiers: identifiers.into_iter().flatten().collect(),
            count,
            writes: AtomicUsize::new(0),
        }
    }

    /// Generates the object for lock `n`, with a size and compressibility like those of real objects.
    fn object(&self, sample: &str, n: usize) -> String {
        let namespaced = format!("team-{:04}", n / PER_NAMESPACE);
        let mut object = sample
            .replace(&name(SAMPLE), &format!("lock-{n:06}"))
            .replace(&namespace(SAMPLE), &namespaced);
        for (index, identifiers) in self.identifiers.iter().enumerate() {
            let digits = |part: usize| {
                let mut hasher = DefaultHasher::new();
                (n, index, part).hash(&mut hasher);
                hasher.finish()
            };
            let other = if identifiers.contains('-') {
                let text = format!("{:016x}{:016x}", digits(0), digits(1));
                [
                    &text[..8],
                    &text[8..12],
                    &text[12..16],
                    &text[16..20],
                    &text[20..],
                ]
                .join("-")
            } else {
                format!("{}", 100_000 + digits(0) % 900_000)
            };
            object = object.replace(&format!("\"{identifiers}\""), &format!("\"{other}\""));
        }
        object
    }

    fn respond(&self, request: &Request<Body>) -> Response<Body> {
        let reply = |status: StatusCode, body: Body| {
            let response = Response::builder()
                .status(status)
                .header(CONTENT_TYPE, "application/json");
            response.body(body).unwrap()
        };
        // A POST, but it only asks for the operator's user name.
        if request.uri().path().ends_with("/selfsubjectreviews") {
            return reply(
                StatusCode::CREATED,
                text(&SelfSubjectReview::default()).into(),
            );
        }
        if request.method() == Method::PATCH
            && request.uri().path().ends_with("/fencedlock-heartbeat")
        {
            return reply(StatusCode::OK, text(&Lease::default()).into());
        }
        if request.method() != Method::GET {
            self.writes.fetch_add(1, Ordering::Relaxed);
            return reply(StatusCode::FORBIDDEN, Body::empty());
        }
        let query = request.uri().query().unwrap_or_default();
        if query.contains("watch=true") {
            // Keep the watch open without sending events.
            return reply(
                StatusCode::OK,
                Body::from_stream(futures::stream::pending::<Result<Bytes, std::io::Error>>()),
            );
        }
        let kind = request.uri().path().rsplit('/').next().unwrap_or_default();
        let sample = self
            .objects
            .iter()
            .find(|(plural, _)| *plural == kind)
            .map(|(_, sample)| sample);
        if sample.is_none() && kind != "pods" {
            let missing = json!({
                "kind": "Status",
                "apiVersion": "v1",
                "status": "Failure",
                "reason": "NotFound",
                "code": 404,
                "message": "not found",
            });
            return reply(StatusCode::NOT_FOUND, missing.to_string().into());
        }
        let value = |name: &str| {
            query.split('&').find_map(|pair| {
                pair.strip_prefix(name)?
                    .strip_prefix('=')?
                    .parse::<usize>()
                    .ok()
            })
        };
        let count = if sample.is_some() { self.count } else { 0 };
        let from = value("continue").unwrap_or(0);
        let to = count.min(from + value("limit").unwrap_or(500));
        let items: Vec<_> = (from..to)
            .map(|n| self.object(sample.unwrap(), n))
            .collect();
        let next = if to < count {
            to.to_string()
        } else {
            String::new()
        };
        let metadata: Value = json!({"resourceVersion": "1", "continue": next});
        let list = format!(
            r#"{{"kind": "List", "apiVersion": "v1", "metadata": {metadata}, "items": [{}]}}"#,
            items.join(",")
        );
        reply(StatusCode::OK, list.into())
    }
}
