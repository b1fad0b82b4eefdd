//! Provides a manifest with the files that it extends, and with the environment for its variables.

use super::addon_files::digests;
use super::file::read;
use super::object_files::IncludedFile;
use super::paths::{directory, is_out_of_bounds, resolve};
use quorate_claudie::Claudie;
use quorate_manifest::manifest::{Loaded, ManifestSources, UnreadableFile, load_from};
use std::path::Path;

/// Loads a manifest from `bytes`, the content of the file `name`. Also returns the files that it extends.
pub(crate) fn load_files(
    name: &str,
    bytes: &[u8],
    cluster: Option<&str>,
) -> (Loaded, Vec<IncludedFile>) {
    let dir = directory(Path::new(name));
    let loaded = load_with_reader(bytes, cluster, &|path| read_base(&dir, path));
    let bases = loaded.bases.iter().map(|base| IncludedFile {
        name: base.path.clone(),
        path: resolve(&dir, &base.path).display().to_string(),
        bytes: base.bytes.clone(),
    });
    let bases = bases.collect();
    (loaded, bases)
}

fn read_base(dir: &Path, base_path: &str) -> Result<Vec<u8>, UnreadableFile> {
    let path = resolve(dir, base_path);
    if is_out_of_bounds(dir, &path) {
        return Err(UnreadableFile(format!(
            "{base_path} is outside the Git repository of the manifest, which only `--extends-anywhere` allows"
        )));
    }
    match read(&path) {
        Ok((_, bytes)) => Ok(bytes),
        Err(mut failed) => Err(UnreadableFile(failed.diagnostics.remove(0).finding.message)),
    }
}

/// Loads a text with the base files that [`load_files`] returned, even if they have since changed on disk.
pub(crate) fn load_again(bytes: &[u8], bases: &[IncludedFile], cluster: Option<&str>) -> Loaded {
    load_with_reader(bytes, cluster, &|path| {
        let base = bases.iter().find(|base| base.name == path);
        base.map(|base| base.bytes.clone())
            .ok_or_else(|| UnreadableFile(format!("{path} was not read")))
    })
}

fn load_with_reader(
    bytes: &[u8],
    cluster: Option<&str>,
    file: &dyn Fn(&str) -> Result<Vec<u8>, UnreadableFile>,
) -> Loaded {
    let environment = &|name: &str| std::env::var(name).ok();
    load_from(
        bytes,
        cluster,
        &[&Claudie],
        ManifestSources { file, environment },
    )
}

/// Returns bytes for detecting changes to a manifest, its base files or its add-ons. `None` if it is unreadable.
pub(crate) fn all_bytes(file: &Path, cluster: Option<&str>) -> Option<Vec<u8>> {
    let (name, mut bytes) = read(file).ok()?;
    // `quorate run` calls this every second, so avoid parsing manifests that refer to no other files.
    let text = String::from_utf8_lossy(&bytes);
    let fields = ["extends", "addons", "manifest:", "\"manifest\""];
    if fields.iter().any(|it| text.contains(it)) {
        let (loaded, bases) = load_files(&name, &bytes, cluster);
        if let Some(manifest) = &loaded.manifest {
            bytes.extend(digests(manifest, &directory(file)).bytes());
        }
        for base in bases {
            bytes.push(0);
            bytes.extend(base.bytes);
        }
    }
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_of_a_base_is_a_change_of_the_manifest() {
        let dir = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| std::fs::write(dir.path().join(name), text).unwrap();
        let head = "apiVersion: quorate.dev/v1\nkind: Cluster\nmetadata: { name: shop }";
        write("shop.yaml", &format!("{head}\nextends: a.yaml"));
        write("a.yaml", "extends: b.yaml");
        let now = || all_bytes(&dir.path().join("shop.yaml"), None).unwrap();
        let missing = now();
        write("b.yaml", "spec: { paused: true }");
        let paused = now();
        write("b.yaml", "spec: { paused: false }");
        assert!(missing != paused && paused != now());
    }
}
