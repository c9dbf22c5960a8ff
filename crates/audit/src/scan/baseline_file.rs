//! Reads and writes the baseline file.

use std::{fmt::Display, fs, path::Path};

use fencedlock_core::api::LockClass;

use super::error::ScanError;
use crate::{
    assess::verdicts::Assessment,
    baseline::{Baseline, BaselineLock, VERSION},
};

/// Reads a baseline and checks the version of its format.
pub fn read(path: &Path) -> Result<Baseline, ScanError> {
    let text = fs::read_to_string(path).map_err(|error| failed(path, error))?;
    let baseline: Baseline = serde_json::from_str(&text).map_err(|error| failed(path, error))?;
    if baseline.version != VERSION {
        let message = format!(
            "has version {}, but this binary supports version {VERSION}: regenerate it with --write-baseline",
            baseline.version
        );
        return Err(failed(path, message));
    }
    Ok(Baseline {
        file: path.display().to_string().into(),
        ..baseline
    })
}

/// Writes the current locks and findings as a baseline. Preserves the expiry date of an existing file.
pub fn write(path: &Path, result: &Assessment) -> Result<Baseline, ScanError> {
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
    let until = read(path).ok().and_then(|old| old.until);
    let baseline = Baseline {
        until,
        ..Baseline::new(locks, result.findings.iter())
    };
    let text = serde_json::to_string_pretty(&baseline).map_err(|error| failed(path, error))?;
    fs::write(path, text + "\n").map_err(|error| failed(path, error))?;
    Ok(baseline)
}

fn failed(path: &Path, error: impl Display) -> ScanError {
    ScanError::Baseline {
        path: path.to_owned(),
        message: error.to_string(),
    }
}
