//! The names under which earlier releases stored a lock in baselines, annotations, settings and SARIF fingerprints.
//! Those must keep matching, so the result for a given call must not change.

use std::sync::Arc;

use super::{
    codebase::{Codebase, FileId},
    identity, names,
    scan::Match,
};

/// Identifies a call by its file, and by its label or else its function.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CallReference {
    pub file: Arc<str>,
    pub label: Option<String>,
    pub function: Option<String>,
}

impl std::fmt::Display for CallReference {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self
            .label
            .as_ref()
            .filter(|label| !label.contains(','))
            .or(self.function.as_ref())
        {
            Some(label) => write!(f, "{}#{label}", self.file),
            None => f.write_str(&self.file),
        }
    }
}

/// The name that stored settings may have for a match outside any function or class.
pub(super) fn legacy_name(codebase: &Codebase<'_>, file: FileId, found: &Match) -> Option<String> {
    let scope = codebase.text(file).scope(found.end);
    if scope.function.is_some() || scope.owner.is_some() {
        return None;
    }

    let file = identity::file_name(&codebase.files[file].name);
    let stem = file.split('.').next()?;
    Some(format!("in_{}", names::words(stem).join("_")))
}

/// The present form of a stored identity in which a field's prefix or suffix is repeated, as in `Redis:a:a:a:a:{}`.
pub(super) fn without_repetition(identity: &str) -> Option<String> {
    const MIN_REPETITIONS: usize = 4;

    fn once(text: &str) -> &str {
        let mut starts = text.char_indices().skip(1).map(|(end, _)| &text[..end]);
        starts
            .find(|start| text.starts_with(&start.repeat(MIN_REPETITIONS)))
            .unwrap_or(text)
    }

    // A long identity was shortened, and may have lost its variable.
    let (store, name) = identity.split_once(':')?;
    let (prefix, suffix) = name.split_once("{}").unwrap_or((name, ""));

    let is_repeated = once(prefix) != prefix || once(suffix) != suffix;
    is_repeated.then(|| format!("{store}:{}{{}}{}", once(prefix), once(suffix)))
}
