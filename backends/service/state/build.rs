//! Computes a checksum of the engine's sources, so that a replay can tell whether a run used this engine.

use std::hash::{DefaultHasher, Hasher as _};
use std::path::Path;
use std::{fs, io};

/// The sources that determine the engine's behavior.
const SOURCES: [&str; 5] = [
    "reconcile/src",
    "model/src",
    "model/data",
    "manifest/src",
    "placement/src",
];

fn hash_path(path: &Path, hasher: &mut DefaultHasher) -> io::Result<()> {
    if !path.is_dir() {
        hasher.write(&fs::read(path)?);
        return Ok(());
    }
    let entries = fs::read_dir(path)?.map(|entry| Ok(entry?.path()));
    let mut paths = entries.collect::<io::Result<Vec<_>>>()?;
    paths.sort();
    paths.iter().try_for_each(|path| hash_path(path, hasher))
}

fn main() -> io::Result<()> {
    let mut hasher = DefaultHasher::new();
    for dir in SOURCES {
        let dir = Path::new("../../../engine").join(dir);
        println!("cargo::rerun-if-changed={}", dir.display());
        hash_path(&dir, &mut hasher)?;
    }
    println!(
        "cargo::rustc-env=ENGINE_CHECKSUM={:08x}",
        hasher.finish() >> 32
    );
    Ok(())
}
