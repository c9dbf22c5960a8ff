//! Benchmarks `fencedlock ui` for the whole cluster.

use std::{
    io::{BufRead, BufReader, Read, Write},
    net::TcpStream,
    process::{Command, Stdio},
    time::Instant,
};

use fencedlock_lab::{
    bench::{
        process::program,
        results::{Goal, Results, quantile},
        size::sized,
    },
    plane::ControlPlane,
};

pub fn measure(plane: &ControlPlane, results: &mut Results) {
    let started = Instant::now();
    let mut ui = Command::new(program())
        .args(["ui", "--all-namespaces", "--no-browser"])
        .env("KUBECONFIG", &plane.kubeconfig)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(ui.stdout.take().unwrap()).lines();
    let url = lines
        .find_map(|line| Some(line.unwrap().split_once("http://")?.1.to_owned()))
        .unwrap();
    let (host, login) = url.split_at(url.find('/').unwrap());
    let response = get(host, login, "");
    let cookie = response
        .lines()
        .find_map(|line| line.strip_prefix("set-cookie: ")?.split(';').next())
        .unwrap();
    let page = |query: &str| {
        let started = Instant::now();
        let page = get(
            host,
            &format!("{}{query}", login.split('?').next().unwrap()),
            cookie,
        );
        assert!(page.contains("lock-000"), "{page}");
        started.elapsed().as_secs_f64()
    };
    page("");
    results.add(
        "ui_10k_first_page_s",
        started.elapsed().as_secs_f64(),
        "s",
        Goal::None,
    );
    let mut later: Vec<_> = ["", sized("?q=lock-0004", "?q=lock-0000")]
        .repeat(5)
        .into_iter()
        .map(page)
        .collect();
    results.add(
        "ui_10k_later_page_s",
        quantile(&mut later, 1.0),
        "s",
        Goal::None,
    );
    ui.kill().unwrap();
    ui.wait().unwrap();
}

fn get(host: &str, path: &str, cookie: &str) -> String {
    let mut stream = TcpStream::connect(host).unwrap();
    write!(
        stream,
        "GET {path} HTTP/1.0\r\nHost: {host}\r\nCookie: {cookie}\r\n\r\n"
    )
    .unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}
