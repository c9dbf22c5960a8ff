//! Lists the values files of a chart that no rendering uses. They usually describe the environments that are deployed.

use std::{
    collections::HashSet,
    fs,
    path::{Path, PathBuf},
};

use fencedlock_catalog::findings::object::SourceLocation;
use serde_json::Value;

use super::{
    jobs::{RenderOptions, canonical, without_subcharts},
    rendered::directory_name,
};
use crate::{
    assess::file_summary::{Unread, UnreadKind},
    manifests::{self, Exclude},
};

pub(in crate::scan) fn unused_values(
    charts: &[PathBuf],
    exclude: &Exclude,
    options: &RenderOptions<'_>,
) -> Vec<Unread> {
    let configured = options.charts.iter().flat_map(|chart| &chart.values);
    let given = options.values.iter().map(|values| &values.file);
    let used: HashSet<_> = configured
        .chain(given)
        .map(|file| canonical(file))
        .collect();

    let mut unused = Vec::new();
    for chart in without_subcharts(charts) {
        let files = values_files(chart)
            .filter(|file| !used.contains(&canonical(file)) && !exclude.covers(file));
        unused.extend(files.map(|file| describe(chart, &file)));
    }
    unused
}

/// The YAML files beside `values.yaml` whose names contain `values`, and those in a folder of that name.
fn values_files(chart: &Path) -> impl Iterator<Item = PathBuf> {
    let files = |directory: PathBuf| {
        fs::read_dir(directory)
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path())
    };
    let is_named_values = |file: &PathBuf| {
        !file.ends_with("values.yaml")
            && file
                .file_name()
                .is_some_and(|name| name.to_string_lossy().contains("values"))
    };

    files(chart.to_owned())
        .filter(is_named_values)
        .chain(files(chart.join("values")))
        .filter(|file| {
            file.extension()
                .is_some_and(|extension| extension == "yaml" || extension == "yml")
        })
}

fn describe(chart: &Path, file: &Path) -> Unread {
    let file = manifests::display_name(file);
    // A JSON string is also a YAML string.
    let [path, values] = [&*directory_name(chart), &*file].map(Value::from);

    Unread {
        kind: UnreadKind::Reference,
        reason: format!(
            "the chart was rendered without these values: add {{path: {path}, values: [{values}]}} to charts in .fencedlock.yaml"
        ),
        place: SourceLocation {
            file,
            line: 1,
            context: None,
        },
    }
}
