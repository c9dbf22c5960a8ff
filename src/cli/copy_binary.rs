//! `fencedlock copy-binary`: copies the running binary, because its image has no `cp`.

use std::{
    env,
    fs::{File, Permissions},
    io,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use tempfile::NamedTempFile;

use super::failure::Failure;

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// An existing directory, such as an emptyDir volume. The copy is named fencedlock, and replaces an
    /// earlier one
    directory: PathBuf,
}

pub(super) fn run(Args { directory }: &Args) -> Result<u8, Failure> {
    copy(directory).map(|()| 0).map_err(|error| {
        Failure::Other(format!(
            "the binary cannot be copied to {}: {error}. Name a writable directory, such as an emptyDir volume",
            directory.display()
        ))
    })
}

/// The copy appears atomically, and any user may run it: containers of one pod can have different users.
fn copy(directory: &Path) -> io::Result<()> {
    let mut copy = NamedTempFile::new_in(directory)?;
    io::copy(&mut File::open(env::current_exe()?)?, copy.as_file_mut())?;
    copy.as_file()
        .set_permissions(Permissions::from_mode(0o555))?;
    copy.persist(directory.join("fencedlock"))?;
    Ok(())
}
