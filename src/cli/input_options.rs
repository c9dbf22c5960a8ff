//! The options that select and render the files of `audit` and `init`. Both read their input alike.

use std::{
    io::{self, IsTerminal, Write},
    path::{Path, PathBuf},
    time::Duration,
};

use fencedlock_audit::{
    manifests::{Exclude, ManifestError},
    scan::{
        config::AuditConfig,
        render::{RenderOptions, ValuesFile},
    },
};
use fencedlock_core::util::text::{printable, shell_quoted, shorten};

const DEFAULT_RENDER_SECONDS: u64 = 30;

#[derive(Debug, clap::Args)]
pub(super) struct InputOptions {
    /// Exclude files and directories that match a pattern, such as '**/testdata/**'. Can be repeated
    #[arg(long, value_name = "GLOB")]
    exclude: Vec<String>,
    /// A Helm values file for the chart in the directory CHART, or for all charts. Can be repeated
    #[arg(long, value_name = "[CHART=]FILE", conflicts_with = "no_render")]
    values: Vec<ValuesFile>,
    /// Do not run helm, kustomize or kubectl to render charts and kustomizations
    #[arg(long)]
    no_render: bool,
    /// The time limit for rendering one chart or kustomization
    #[arg(long, value_name = "SECONDS", default_value_t = DEFAULT_RENDER_SECONDS, value_parser = clap::value_parser!(u64).range(1..=3600))]
    render_timeout: u64,
    /// The audit configuration file (default: .fencedlock.yaml in the current directory, if it exists)
    #[arg(long, value_name = "FILE")]
    pub(super) config: Option<PathBuf>,
}

impl InputOptions {
    /// The patterns of the command line and of the configuration.
    pub(super) fn exclude(&self, config: &AuditConfig) -> Result<Exclude, ManifestError> {
        Exclude::new(&[self.exclude.as_slice(), config.exclude.as_slice()].concat())
    }

    /// The settings for rendering. They show the progress, which [`clear_progress`] removes.
    pub(super) fn render<'a>(&'a self, config: &'a AuditConfig) -> RenderOptions<'a> {
        RenderOptions {
            timeout: (!self.no_render).then(|| Duration::from_secs(self.render_timeout)),
            charts: &config.charts,
            values: &self.values,
            progress: &show_render_progress,
        }
    }

    /// The given options for a shell, each after a space.
    pub(super) fn repeated(&self) -> String {
        let excluded = self.exclude.iter().map(|glob| ("--exclude", glob.clone()));
        let values = self
            .values
            .iter()
            .map(|values| ("--values", values.to_string()));
        let timeout = (self.render_timeout != DEFAULT_RENDER_SECONDS)
            .then(|| ("--render-timeout", self.render_timeout.to_string()));
        let config = self
            .config
            .iter()
            .map(|file| ("--config", file.display().to_string()));

        let options = excluded.chain(values).chain(timeout).chain(config);
        let options = options.map(|(flag, value)| format!(" {flag} {}", shell_quoted(&value)));
        let switch = self.no_render.then(|| " --no-render".to_owned());
        switch.into_iter().chain(options).collect()
    }
}

/// Shows which chart or kustomization is being rendered.
fn show_render_progress(number: usize, total: usize, path: &Path) {
    let text = format!(
        "Rendering {number}/{total}: {}",
        printable(&path.to_string_lossy())
    );
    show_progress(&shorten(&text, 78));
}

pub(super) fn clear_progress() {
    show_progress("");
}

/// Overwrites the terminal's last line. Write errors are ignored, because progress is optional.
fn show_progress(text: &str) {
    if io::stderr().is_terminal() {
        drop(io::stderr().write_all(format!("\r\x1b[K{text}").as_bytes()));
    }
}
