//! Headless Chromium, controlled through WebDriver.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::{Child, ChildStdout, Command, Stdio},
    sync::atomic::{AtomicU32, Ordering},
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use fencedlock_testkit::{TIMEOUT, eventually_blocking};
use serde_json::{Value, json};

/// A browser window that closes on drop.
pub struct Browser {
    driver: Child,
    /// Kept open because the driver continues to write to it.
    _stdout: BufReader<ChildStdout>,
    port: u16,
    /// The URL path of the WebDriver session; empty until the session starts.
    session: String,
    dir: PathBuf,
}

fn binary_from_env(variable: &str, default: &str) -> String {
    std::env::var(variable).unwrap_or_else(|_| default.into())
}

impl Browser {
    pub fn start() -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let name = format!(
            "browser-{}-{}",
            std::process::id(),
            COUNT.fetch_add(1, Ordering::Relaxed)
        );
        let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
        std::fs::create_dir_all(&dir).unwrap();
        // This wrapper makes the browser exit with the driver, even if the driver is killed.
        let chromium = dir.join("chromium");
        std::fs::write(
            &chromium,
            format!(
                "#!/bin/sh\nexec setpriv --pdeathsig KILL {} \"$@\"\n",
                binary_from_env("CHROMIUM", "chromium")
            ),
        )
        .unwrap();
        std::fs::set_permissions(&chromium, std::fs::Permissions::from_mode(0o755)).unwrap();
        let mut driver = Command::new("setpriv")
            .args([
                "--pdeathsig",
                "KILL",
                &binary_from_env("CHROMEDRIVER", "chromedriver"),
                "--port=0",
            ])
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let mut stdout = BufReader::new(driver.stdout.take().unwrap());
        let port = stdout
            .by_ref()
            .lines()
            .map_while(Result::ok)
            .find_map(|line| {
                line.split_once("started successfully on port ")?
                    .1
                    .trim_end_matches('.')
                    .parse()
                    .ok()
            });
        let port = port.expect("chromedriver starts: `make deps` installs it");
        let mut browser = Self {
            driver,
            _stdout: stdout,
            port,
            session: String::new(),
            dir,
        };
        browser.open(&chromium);
        browser
    }

    fn open(&mut self, chromium: &Path) {
        let data = format!("--user-data-dir={}", self.dir.join("data").display());
        let mut args = vec![
            "--headless",
            "--disable-gpu",
            "--disable-quic",
            "--no-first-run",
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-sync",
            "--window-size=1280,1000",
            &data,
        ];
        // Chromium's sandbox does not work as root.
        if std::fs::metadata("/proc/self")
            .is_ok_and(|process| std::os::unix::fs::MetadataExt::uid(&process) == 0)
        {
            args.push("--no-sandbox");
        }
        let capabilities = json!({"capabilities": {"alwaysMatch": {
            "goog:chromeOptions": {"binary": chromium, "args": args},
            "goog:loggingPrefs": {"performance": "ALL"},
        }}});
        let session = self.call("POST", "", &capabilities);
        self.session = format!("/{}", session["sessionId"].as_str().unwrap());
    }

    /// Sends a WebDriver request and returns its result.
    fn try_call(&self, method: &str, path: &str, body: &Value) -> Result<Value, String> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).unwrap();
        stream.set_read_timeout(Some(TIMEOUT / 2)).unwrap();
        let port = self.port;
        let session = &self.session;
        write!(
            stream,
            "{method} /session{session}{path} HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\n"
        )
        .unwrap();
        if body.is_null() {
            write!(stream, "\r\n").unwrap();
        } else {
            let body = body.to_string();
            write!(
                stream,
                "Content-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
                body.len()
            )
            .unwrap();
        }
        let mut response = BufReader::new(stream);
        let head: Vec<_> = response
            .by_ref()
            .lines()
            .map(Result::unwrap)
            .take_while(|line| !line.is_empty())
            .collect();
        let length = head.iter().find_map(|line| {
            line.to_lowercase()
                .strip_prefix("content-length:")?
                .trim()
                .parse()
                .ok()
        });
        let mut body = vec![0; length.unwrap()];
        response.read_exact(&mut body).unwrap();
        let value = serde_json::from_slice::<Value>(&body).unwrap()["value"].take();
        if head[0].contains(" 200 ") {
            Ok(value)
        } else {
            Err(value["message"].as_str().unwrap_or(&head[0]).to_owned())
        }
    }

    fn call(&self, method: &str, path: &str, body: &Value) -> Value {
        self.try_call(method, path, body)
            .unwrap_or_else(|error| panic!("{method} {path} {body}: {error}"))
    }

    pub fn navigate(&self, address: &str) {
        self.call("POST", "/url", &json!({"url": address}));
    }

    /// Switches to a new tab, leaving the others open.
    pub fn open_tab(&self) {
        let open_tab = self.call("POST", "/window/new", &json!({"type": "tab"}));
        self.call("POST", "/window", &json!({"handle": open_tab["handle"]}));
    }

    /// Switches to the tab that was opened first.
    pub fn return_to_first_tab(&self) {
        let handles = self.call("GET", "/window/handles", &Value::Null);
        self.call("POST", "/window", &json!({"handle": handles[0]}));
    }

    pub fn back(&self) {
        self.call("POST", "/back", &json!({}));
    }

    /// Sends a command of the Chrome DevTools Protocol.
    pub fn devtools(&self, command: &str, parameters: Value) {
        self.call(
            "POST",
            "/goog/cdp/execute",
            &json!({"cmd": command, "params": parameters}),
        );
    }

    /// Saves a picture of the window if `SCREENSHOTS` names a directory.
    pub fn screenshot(&self, name: &str) {
        if let Some(directory) = std::env::var_os("SCREENSHOTS") {
            let picture = self.call("GET", "/screenshot", &Value::Null);
            let picture = BASE64_STANDARD.decode(picture.as_str().unwrap()).unwrap();
            std::fs::write(Path::new(&directory).join(format!("{name}.png")), picture).unwrap();
        }
    }

    /// Waits until a JavaScript expression has this value.
    pub fn wait_for_value(&self, expression: &str, expected: Value) {
        eventually_blocking(&format!("{expression} to be {expected}"), || {
            let value = self.script(&format!("return {expression}"));
            if value == expected {
                Ok(())
            } else {
                Err(format!("{value} in {}", self.text()))
            }
        });
    }

    pub fn reload(&self) {
        self.call("POST", "/refresh", &json!({}));
    }

    /// The current URL.
    pub fn address(&self) -> String {
        self.call("GET", "/url", &Value::Null)
            .as_str()
            .unwrap()
            .to_owned()
    }

    /// Runs a script and returns its result.
    pub fn script(&self, script: &str) -> Value {
        self.call(
            "POST",
            "/execute/sync",
            &json!({"script": script, "args": []}),
        )
    }

    /// The page's visible text. After a load or a live update, it lacks the locks' rows until the next frame,
    /// because they have `content-visibility: auto`.
    fn text(&self) -> String {
        self.script("return document.body.innerText")
            .as_str()
            .unwrap()
            .to_owned()
    }

    /// Waits until the page shows `text`.
    pub fn wait_for_text(&self, text: &str) {
        self.wait_for_all(&[text]);
    }

    /// Waits until the page shows all of `parts` at once, and returns its text at that moment.
    pub fn wait_for_all(&self, parts: &[&str]) -> String {
        eventually_blocking(&parts.join(" and "), || {
            let text = self.text();
            if parts.iter().all(|part| text.contains(part)) {
                Ok(text)
            } else {
                Err(text)
            }
        })
    }

    fn until_true(&self, what: &str, condition: impl Fn() -> bool) {
        eventually_blocking(what, || {
            if condition() {
                Ok(())
            } else {
                Err(self.text())
            }
        });
    }

    /// Sends a command to the element at an XPath. Live updates may replace the element, so retries locate it
    /// again.
    fn send_to_element(&self, xpath: &str, method: &str, what: &str, body: &Value) {
        self.until_true(xpath, || {
            let element = self.try_call(
                "POST",
                "/element",
                &json!({"using": "xpath", "value": xpath}),
            );
            let id = element.ok().and_then(|element| {
                element
                    .as_object()?
                    .values()
                    .next()?
                    .as_str()
                    .map(str::to_owned)
            });
            id.is_some_and(|id| {
                self.try_call(method, &format!("/element/{id}/{what}"), body)
                    .is_ok()
            })
        });
    }

    pub fn click(&self, xpath: &str) {
        self.send_to_element(xpath, "POST", "click", &json!({}));
    }

    /// Opens the `details` element with this ID, which must be closed.
    pub fn expand(&self, id: &str) {
        self.click(&format!("//details[@id='{id}' and not(@open)]/summary"));
    }

    pub fn type_text(&self, xpath: &str, text: &str) {
        self.send_to_element(xpath, "POST", "value", &json!({"text": text}));
    }

    /// The URLs requested since the last call, excluding the browser's internal pages.
    pub fn requests(&self) -> Vec<String> {
        let log = self.call("POST", "/se/log", &json!({"type": "performance"}));
        let events = log.as_array().unwrap().iter().map(|entry| {
            serde_json::from_str::<Value>(entry["message"].as_str().unwrap()).unwrap()
        });
        let sent = events.filter(|event| event["message"]["method"] == "Network.requestWillBeSent");
        let addresses = sent.map(|event| {
            event["message"]["params"]["request"]["url"]
                .as_str()
                .unwrap()
                .to_owned()
        });
        addresses
            .filter(|address| !address.starts_with("chrome://"))
            .collect()
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        if !self.session.is_empty() {
            // Ending the session closes the browser.
            let _ = self.try_call("DELETE", "", &Value::Null);
        }
        let _ = self.driver.kill();
        let _ = self.driver.wait();
        let _ = std::fs::remove_dir_all(&self.dir);
    }
}
