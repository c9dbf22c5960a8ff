//! Generates the table of metrics in `docs/reference/metrics.md` from what the operator serves.

use std::{collections::BTreeMap, fmt::Write as _, fs, sync::Arc};

use fencedlock_core::api::{BoundaryType, ProbeOutcome, ProbeResult};
use fencedlock_testkit::published::assert_published;
use prometheus_client::encoding::text::encode;
use tokio::sync::watch;

use super::{endpoints::registry, metrics::Metrics, shards::Shards};

/// The text before this line is written by hand.
const MARKER: &str =
    "<!-- `make generate` writes the rest of this file from the operator's registry. -->\n";

/// What an operator without locks serves at `/metrics`.
fn scrape() -> String {
    let metrics = Metrics::default();
    // The registry omits a family without a series, so give one to each family that starts empty.
    let probe = ProbeResult {
        name: "StaleRefused".into(),
        outcome: ProbeOutcome::Passed,
        detail: None,
    };
    metrics.examined(BoundaryType::Postgres, &[probe]);
    metrics.watch_event_received("leases", 0);
    let (_sender, is_leader) = watch::channel(true);
    let mut text = String::new();
    encode(
        &mut text,
        &registry(&Arc::new(Shards::new(0)), Arc::new(metrics), is_leader),
    )
    .unwrap();
    text
}

/// The text of each line with this prefix, by the name of its metric family.
fn descriptors<'a>(text: &'a str, prefix: &str) -> BTreeMap<&'a str, &'a str> {
    text.lines()
        .filter_map(|line| line.strip_prefix(prefix)?.split_once(' '))
        .collect()
}

#[test]
fn metric_reference_is_current() {
    let old = fs::read_to_string(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../docs/reference/metrics.md"
    ))
    .unwrap();
    let (introduction, _) = old.split_once(MARKER).unwrap();
    let mut page =
        format!("{introduction}{MARKER}\n| metric | type | description |\n|---|---|---|\n");
    let text = scrape();
    let helps = descriptors(&text, "# HELP ");
    for (family, type_) in descriptors(&text, "# TYPE ") {
        let suffix = match type_ {
            "counter" => "_total",
            "info" => "_info",
            _ => "",
        };
        let help = helps[family].trim_end_matches('.');
        writeln!(page, "| `{family}{suffix}` | {type_} | {help}. |").unwrap();
    }
    assert_published("metrics.md", &page);
}
