//! Embeds the YAML files of `src/systems/catalog/`, so that adding one needs no code change.

use std::{env, error::Error, fmt::Write, fs, path::PathBuf};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=src/systems/catalog");
    let folder = PathBuf::from(env::var("CARGO_MANIFEST_DIR")?).join("src/systems/catalog");
    let mut paths = fs::read_dir(folder)?
        .map(|entry| Ok(entry?.path()))
        .collect::<Result<Vec<_>, std::io::Error>>()?;
    paths.retain(|path| {
        path.extension()
            .is_some_and(|extension| extension == "yaml")
    });
    paths.sort();
    let mut list = String::from("&[\n");
    for path in paths {
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        writeln!(
            list,
            r#"("{name}", include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/src/systems/catalog/{name}.yaml"))),"#
        )?;
    }
    list.push(']');
    fs::write(PathBuf::from(env::var("OUT_DIR")?).join("systems.rs"), list)?;
    Ok(())
}
