//! Passes the claim to the `mysql` and `mariadb` command-line clients, through an option file.

use std::{env, fs, io, path::PathBuf};

use fencedlock_core::util::digest::hex;
use fencedlock_store::worker_command::WorkerCommand;
use tempfile::TempDir;

/// The variables that name the folder of an option file. MariaDB's clients prefer the first.
const HOMES: [&str; 2] = ["MARIADB_HOME", "MYSQL_HOME"];

/// Makes the command's MySQL clients send the claim. The returned folder must outlive the command.
pub fn add_claim(command: &mut WorkerCommand, claim: &str) -> Option<TempDir> {
    match write_option_file(claim) {
        Ok(folder) => {
            for home in HOMES {
                command.set(home, folder.path());
            }
            Some(folder)
        }
        Err(error) => {
            command.warnings.push(format!(
                "the mysql client will have no claim, because its option file cannot be written: {error}. Set \
                 TMPDIR to a writable folder"
            ));
            None
        }
    }
}

fn write_option_file(claim: &str) -> io::Result<TempDir> {
    let folder = tempfile::Builder::new().prefix("fencedlock-").tempdir()?;

    let previous = HOMES
        .iter()
        .find_map(env::var_os)
        .map(|home| PathBuf::from(home).join("my.cnf"));
    let include = previous
        .filter(|file| file.is_file())
        .map(|file| format!("!include {}\n", file.display()));

    let claim = format!("x'{}'", hex(claim.as_bytes()));
    // Not under [client], because the dump tools reject the option. A new connection has no snapshot, so its claim is
    // fresh.
    let options = format!(
        "{}[mysql]\ninit-command=\"set @fencedlock_claim = {claim}, @fencedlock_fresh_claim = {claim}\"\n",
        include.unwrap_or_default()
    );

    fs::write(folder.path().join("my.cnf"), options)?;
    Ok(folder)
}
