//! Formats the `fencedlock init` commands that the audit suggests. They read the audit's own input.

use std::{collections::HashMap, sync::Arc};

use fencedlock_catalog::findings::{
    AuditFinding,
    object::{ObjectId, SourceLocation},
};
use fencedlock_core::util::text::shell_quoted;
use fencedlock_source::{DRILL_FIRST_ADVICE, Fenceable, LockSite};

use crate::arguments::{cluster_options, path};

/// The kinds of workloads that `init` accepts.
const KINDS: [&str; 5] = ["CronJob", "Job", "Deployment", "StatefulSet", "DaemonSet"];

/// A shell pattern can expand to many files, which would hide the rest of a suggested command.
pub const MAX_PATHS: usize = 3;

/// What `init` has to read to find the audit's workloads. The default is for a cluster.
#[derive(Clone, Debug, Default)]
pub struct InitInput {
    /// The paths that the audit has read.
    pub paths: Vec<String>,
    /// The audit's options that select and render files, for a shell, each after a space.
    pub options: String,
    /// The namespace that `init` gives to a workload without one, unless it gets `--namespace`.
    pub default_namespace: String,
    /// The definitions of the workloads, by kind and name.
    definitions: HashMap<(Arc<str>, Arc<str>), Vec<Definition>>,
    /// Whether `init` accepts one of them.
    has_workloads: bool,
}

/// A workload in one environment.
#[derive(Clone, Debug)]
struct Definition {
    namespace: Arc<str>,
    place: SourceLocation,
    /// The chart, overlay or hidden directory.
    environment: Option<Arc<str>>,
    is_rendered: bool,
}

pub(crate) fn accepts(workload: &ObjectId) -> bool {
    KINDS.contains(&&*workload.kind)
}

impl InitInput {
    /// Records where a workload is defined. `environment` names its chart, overlay or hidden directory.
    pub(crate) fn add(
        &mut self,
        id: &ObjectId,
        place: &SourceLocation,
        environment: Option<Arc<str>>,
        is_rendered: bool,
    ) {
        self.has_workloads |= accepts(id);

        let key = (id.kind.clone(), id.name.clone());
        self.definitions.entry(key).or_default().push(Definition {
            namespace: id.namespace.clone(),
            place: place.clone(),
            environment,
            is_rendered,
        });
    }

    /// The definition of a workload at a place, and whether another one has the same kind and name.
    fn find(&self, id: &ObjectId, place: &SourceLocation) -> Option<(&Definition, bool)> {
        let all = self.definitions.get(&(id.kind.clone(), id.name.clone()))?;
        let own = all
            .iter()
            .find(|own| own.namespace == id.namespace && own.place == *place)?;
        Some((own, all.len() > 1))
    }

    /// Whether a workload is the output of a chart or a kustomization.
    pub(crate) fn is_rendered(&self, id: &ObjectId, place: &SourceLocation) -> bool {
        self.find(id, place).is_some_and(|(own, _)| own.is_rendered)
    }

    /// The command for a shell that fences a workload.
    pub(crate) fn for_workload(&self, id: &ObjectId, place: &SourceLocation) -> String {
        let reference = shell_quoted(&format!("{}/{}", id.kind.to_ascii_lowercase(), id.name));
        let namespace = format!(" -n {}", shell_quoted(&id.namespace));

        let Some((own, has_namesake)) = self.find(id, place) else {
            let cluster = cluster_options(place);
            return format!("fencedlock init {reference}{namespace}{cluster}");
        };

        let needs_namespace = has_namesake || *id.namespace != self.default_namespace;
        format!(
            "fencedlock init {reference}{}{}",
            if needs_namespace { &namespace } else { "" },
            self.options_for(own, has_namesake)
        )
    }

    /// The options with which `init` reads one definition, and as much as possible of its surroundings.
    fn options_for(&self, own: &Definition, has_namesake: bool) -> String {
        match &own.environment {
            Some(name) if own.is_rendered && has_namesake => {
                format!("{} --environment {}", self.whole(), shell_quoted(name))
            }
            _ if own.is_rendered => self.whole(),
            // `init` does not search hidden directories.
            Some(_) => filename(&own.place.file),
            None if has_namesake || self.paths.len() > MAX_PATHS => filename(&own.place.file),
            None => self.whole(),
        }
    }

    /// The options with which `init` reads all of the audit's input.
    fn whole(&self) -> String {
        let filenames: String = self.paths.iter().map(|own| filename(own)).collect();
        filenames + &self.options
    }

    /// The command for a shell, if `init` can fence the lock. Without a workload, the user has to replace `NAME`,
    /// and `MANIFEST` if there are too many paths to repeat.
    pub(crate) fn for_site(
        &self,
        site: &LockSite,
        workload: Option<(&ObjectId, &SourceLocation)>,
    ) -> Option<String> {
        if !matches!(site.fenceable(), Fenceable::Yes(_)) || site.fault.is_some() {
            return None;
        }

        let source = shell_quoted(&format!("{}:{}", site.place.file, site.place.line));
        if let Some((id, place)) = workload.filter(|(id, _)| accepts(id)) {
            let command = self.for_workload(id, place);
            return Some(format!("{command} --source {source}"));
        }

        let input = if !self.has_workloads {
            String::new()
        } else if self.paths.len() > MAX_PATHS {
            filename("MANIFEST") + &self.options
        } else {
            self.whole()
        };
        Some(format!(
            "fencedlock init deployment/NAME --source {source}{input}"
        ))
    }
}

/// The option that reads a path or standard input, after a space.
fn filename(name: &str) -> String {
    format!(" -f {}", path(name))
}

/// The finding for an undeclared site, with the command at its end.
pub(crate) fn finding_with_command(site: &LockSite, input: &InitInput) -> AuditFinding {
    let mut finding = site.finding();
    if let Some(command) = input.for_site(site, None) {
        finding.message = format!(
            "{}. {DRILL_FIRST_ADVICE}. To generate the files that fence it, run: {command}",
            finding.message
        );
    }
    finding
}
