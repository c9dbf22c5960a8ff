//! Runs the Python ledger example against a mock HTTP payment provider.

use fencedlock_testkit::{TIMEOUT, repository};

use super::*;

/// Mock payment provider that deduplicates by idempotency key and never responds to its first request.
struct HttpProvider {
    port: u16,
    charged: Arc<Mutex<Vec<String>>>,
    /// Receives a message when a request has taken effect.
    effects: tokio::sync::mpsc::UnboundedReceiver<()>,
}

impl HttpProvider {
    async fn start() -> Self {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let charged = Arc::<Mutex<Vec<String>>>::default();
        let (notify, effects) = tokio::sync::mpsc::unbounded_channel();
        let all = Arc::clone(&charged);
        tokio::spawn(async move {
            let mut unanswered = None;
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut request = String::new();
                while !request.ends_with('}') {
                    let mut part = [0; 1024];
                    let length = stream.read(&mut part).await.unwrap();
                    request.push_str(std::str::from_utf8(&part[..length]).unwrap());
                }
                let key = request
                    .lines()
                    .find_map(|line| {
                        line.to_ascii_lowercase()
                            .strip_prefix("idempotency-key: ")
                            .map(str::to_owned)
                    })
                    .unwrap();
                let is_new = !all.lock().unwrap().contains(&key);
                if is_new {
                    all.lock().unwrap().push(key);
                }
                notify.send(()).unwrap();
                if unanswered.is_none() {
                    unanswered = Some(stream);
                    continue;
                }
                let body = "{\"charge\": \"ch_1\"}";
                let answer = format!(
                    "HTTP/1.1 200 OK\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}",
                    body.len()
                );
                stream.write_all(answer.as_bytes()).await.unwrap();
            }
        });
        Self {
            port,
            charged,
            effects,
        }
    }
}

mod extended {
    use super::*;

    /// The example in Python, killed after the charge was made and before the answer came; the next owner runs it
    /// again.
    #[tokio::test(flavor = "multi_thread")]
    async fn the_example_in_python_is_killed_and_charges_once() {
        let fixture = Fixture::open().await;
        let mut provider = HttpProvider::start().await;
        let root = repository();
        let charge = |claim: &str| {
            let mut command = tokio::process::Command::new(crate::clients::python());
            command
                .arg(root.join("examples/ledger/charge.py"))
                .args(["invoice-17", "4200"]);
            command
                .env("DATABASE_URL", fixture.db.url(&fixture.db.writer))
                .env("LEDGER", "charges");
            command.env("PROVIDER", format!("http://127.0.0.1:{}/", provider.port));
            command
                .env("PGOPTIONS", format!("-c fencedlock.claim={claim}"))
                .env_remove("http_proxy");
            command.kill_on_drop(true);
            command
        };
        let mut killed = charge(&claim(1, "a")).spawn().unwrap();
        let second = charge(&claim(2, "b"));
        let third = charge(&claim(2, "b"));
        let former = charge(&claim(1, "a"));
        tokio::time::timeout(TIMEOUT, provider.effects.recv())
            .await
            .unwrap()
            .unwrap();
        killed.kill().await.unwrap();
        activate(&fixture.boundary, 2, "b").await;
        let summarize = |output: std::process::Output| {
            (
                output.status.code().unwrap(),
                String::from_utf8(output.stdout).unwrap()
                    + &String::from_utf8(output.stderr).unwrap(),
            )
        };
        for (mut command, code, words) in [
            (former, 3, "does not own the lock"),
            (second, 0, "invoice-17: confirmed: {\"charge\""),
            (third, 0, "was charged before: {\"charge\""),
        ] {
            let (exit_code, printed) = summarize(command.output().await.unwrap());
            assert!(
                exit_code == code && printed.contains(words),
                "{exit_code} {printed}"
            );
        }
        assert_eq!(*provider.charged.lock().unwrap(), ["charge-invoice-17"]);
        assert_eq!(
            text(
                &fixture.db.admin,
                "select state || ' ' || sends || ' ' || epoch from charges"
            )
            .await,
            "confirmed 2 2"
        );
    }

    /// These responses do not confirm a charge: a pending status, an error with status 200, a proxy's login page,
    /// and a redirect that turns the request into a GET.
    #[tokio::test(flavor = "multi_thread")]
    async fn only_a_response_that_names_the_charge_confirms_it() {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};
        let fixture = Fixture::open().await;
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let redirected = format!("303 See Other\r\nlocation: http://127.0.0.1:{port}/login");
        let cases = [
            (redirected.as_str(), "", "unknown"),
            (
                "202 Accepted",
                "{\"charge\": \"ch_1\", \"state\": \"pending\"}",
                "unknown",
            ),
            ("200 OK", "{\"error\": \"card_declined\"}", "unknown"),
            (
                "200 OK",
                "{\"charge\": \"ch_1\", \"error\": \"try again\"}",
                "unknown",
            ),
            ("200 OK", "<html>Sign in</html>", "unknown"),
            ("402 Payment Required", "", "failed"),
            // The connection ends without an answer.
            ("", "", "unknown"),
            ("201 Created", "{\"charge\": \"ch_1\"}", "confirmed"),
        ];
        let answer = |(status, body, _): &(&str, &str, &str)| {
            if status.is_empty() {
                return String::new();
            }
            format!(
                "HTTP/1.1 {status}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}",
                body.len()
            )
        };
        let answers = cases.iter().map(answer).collect::<Vec<_>>();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut request = String::new();
                while !request.ends_with('}') && !request.starts_with("GET") {
                    let mut part = [0; 1024];
                    let length = stream.read(&mut part).await.unwrap();
                    request.push_str(std::str::from_utf8(&part[..length]).unwrap());
                }
                let invoice = request
                    .rsplit_once("invoice-")
                    .and_then(|(_, rest)| rest.split('"').next()?.parse::<usize>().ok());
                let answer = invoice.map_or(
                    "HTTP/1.1 200 OK\r\ncontent-length: 0\r\nconnection: close\r\n\r\n",
                    |index| answers[index].as_str(),
                );
                let _ = stream.write_all(answer.as_bytes()).await;
            }
        });
        for (index, (status, body, state)) in cases.iter().enumerate() {
            let mut command = tokio::process::Command::new(crate::clients::python());
            command
                .arg(repository().join("examples/ledger/charge.py"))
                .args([&format!("invoice-{index}"), "4200"]);
            command
                .env("DATABASE_URL", fixture.db.url(&fixture.db.writer))
                .env("LEDGER", "charges")
                .env("PROVIDER", format!("http://127.0.0.1:{port}/"));
            command
                .env(
                    "PGOPTIONS",
                    format!("-c fencedlock.claim={}", claim(1, "a")),
                )
                .env_remove("http_proxy");
            let output = command.output().await.unwrap();
            let code = [("unknown", 4), ("failed", 5), ("confirmed", 0)]
                .into_iter()
                .find(|(known, _)| known == state)
                .unwrap()
                .1;
            assert_eq!(
                output.status.code(),
                Some(code),
                "{status} {body}: {output:?}"
            );
            let stored = text(
                &fixture.db.admin,
                &format!("select state from charges where work_item = 'invoice-{index}'"),
            )
            .await;
            assert_eq!(stored, *state, "{status} {body}");
        }
    }
}
