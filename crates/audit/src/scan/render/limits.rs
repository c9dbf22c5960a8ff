//! Applies the limits on a chart to its files, also to those in a packaged dependency, before Helm gets them.

use std::io::Read;

use flate2::read::MultiGzDecoder;

use super::{
    documents::check_limits,
    error::{FileError, RenderError},
    repository::decode,
};

/// The limits on a chart with its dependencies.
const MAX_FILES: usize = 20_000;
const MAX_BYTES: u64 = 64 << 20;
const MAX_DEPTH: usize = 32;

const TOO_LARGE: RenderError = RenderError::ChartTooLarge {
    files: MAX_FILES,
    bytes: MAX_BYTES,
    depth: MAX_DEPTH,
};

/// The size of a chart so far, with its archives unpacked.
#[derive(Default)]
pub(super) struct ChartSize {
    files: usize,
    bytes: u64,
}

impl ChartSize {
    /// Counts a file or a directory at `depth`.
    pub(super) const fn add(&mut self, bytes: u64, depth: usize) -> Result<(), RenderError> {
        self.files += 1;
        self.bytes = self.bytes.saturating_add(bytes);

        if self.files > MAX_FILES || self.bytes > MAX_BYTES || depth > MAX_DEPTH {
            Err(TOO_LARGE)
        } else {
            Ok(())
        }
    }

    /// Checks the contents of a file. `path` is its place in its chart, and `name` stands for it in messages.
    pub(super) fn check(
        &mut self,
        name: &str,
        path: &[&str],
        contents: &[u8],
        depth: usize,
    ) -> Result<(), RenderError> {
        match path {
            ["charts", _, inner @ ..] if !inner.is_empty() => {
                self.check(name, inner, contents, depth)
            }
            ["charts", file] if is_dependency(file) => {
                self.check_archive(name, contents, depth + 1)
            }
            // Helm only passes on the other files, such as a ConfigMap's data.
            ["templates", _, ..]
            | [
                "Chart.yaml" | "Chart.lock" | "values.yaml" | "requirements.yaml"
                | "requirements.lock",
            ] => check_limits(decode(contents)).map_err(|error| error.in_file(name)),
            _ => Ok(()),
        }
    }

    fn check_archive(
        &mut self,
        name: &str,
        packed: &[u8],
        depth: usize,
    ) -> Result<(), RenderError> {
        // Headers count too, because one can be of any size.
        let mut archive = tar::Archive::new(MultiGzDecoder::new(packed).take(2 * MAX_BYTES));
        let outcome = self.check_entries(name, &mut archive, depth);

        if archive.into_inner().limit() == 0 {
            return Err(TOO_LARGE);
        }
        outcome
    }

    fn check_entries(
        &mut self,
        name: &str,
        archive: &mut tar::Archive<impl Read>,
        depth: usize,
    ) -> Result<(), RenderError> {
        let unreadable = |error| FileError::Unreadable(error).in_file(name);

        for entry in archive.entries().map_err(unreadable)? {
            let mut entry = entry.map_err(unreadable)?;
            let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
            let parts = path_in_chart(&path);
            self.add(entry.size(), depth + parts.len())?;

            let mut contents = Vec::new();
            entry.read_to_end(&mut contents).map_err(unreadable)?;
            self.check(&format!("{path} in {name}"), &parts, &contents, depth)?;
        }

        Ok(())
    }
}

/// Whether Helm unpacks a file in `charts`.
fn is_dependency(file: &str) -> bool {
    !file.starts_with(['_', '.']) && file.rsplit_once('.').is_some_and(|(_, end)| end == "tgz")
}

/// The parts of an archive's path below the chart's directory, as Helm reads them.
fn path_in_chart(path: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    for part in path.split(['/', '\\']).skip(1) {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            _ => parts.push(part),
        }
    }
    parts
}
