//! Reads and writes the baseline file.

use std::{fs, path::Path};

use fencedlock_core::api::LockClass;

use super::error::{BaselineError, ScanError};
use crate::{
    assess::{assessment::Assessment, file_summary::UnreadKind},
    baseline::{Baseline, BaselineLock, VERSION},
    encoding,
};

/// Reads a baseline and checks the version of its format.
pub fn read(path: &Path) -> Result<Baseline, ScanError> {
    let text = fs::read(path)
        .and_then(|file| encoding::decode_string(&file))
        .map_err(|error| failed(path, error))?;
    let baseline: Baseline = serde_json::from_str(&text).map_err(|error| failed(path, error))?;

    if baseline.version != VERSION {
        return Err(failed(
            path,
            BaselineError::UnsupportedVersion(baseline.version),
        ));
    }

    Ok(Baseline {
        file: path.display().to_string().into(),
        ..baseline
    })
}

/// Writes the locks and findings of an audit of `paths` as a baseline. Preserves the expiry date of an existing file.
pub fn write(path: &Path, result: &Assessment, paths: &[String]) -> Result<Baseline, ScanError> {
    // If environments disagree about a lock's class, the last entry wins, and it must be the critical one.
    let mut locks: Vec<_> = result.locks.iter().collect();
    locks.sort_by_key(|lock| lock.class == Some(LockClass::CorrectnessCritical));

    let locks = locks.into_iter().filter_map(|lock| {
        let entry = BaselineLock {
            class: lock.class?,
            lease: lock.lease.clone(),
        };
        Some((format!("{}/{}", lock.id.namespace, lock.id.name), entry))
    });

    // An absolute path means nothing in another checkout.
    let mut paths = paths.to_vec();
    paths.retain(|own| own != "-" && Path::new(own).is_relative());

    let (findings, environments) = (&result.findings, &result.environments);
    let mut baseline = Baseline {
        until: read(path).ok().and_then(|old| old.until),
        ..Baseline::new(locks.collect(), findings, environments, &paths)
    };

    let files = result.files.failed.iter().map(|own| &*own.place.file);
    let unread = findings.iter().filter(|own| UnreadKind::of(own).is_some());
    baseline.record_unread(files, unread, environments);
    baseline.record_source_locks(&result.source.sites, &paths);
    baseline.record_directory();

    let text = serde_json::to_string_pretty(&baseline).map_err(|error| failed(path, error))?;
    fs::write(path, text + "\n").map_err(|error| failed(path, error))?;

    Ok(baseline)
}

fn failed(path: &Path, error: impl Into<BaselineError>) -> ScanError {
    ScanError::Baseline {
        path: path.to_owned(),
        cause: error.into(),
    }
}
