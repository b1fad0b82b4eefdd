//! Selects files of a directory and writes them as a tar archive.

use quorate_manifest::opaque::Opaque;
use serde::Deserialize;
use sha2::{Digest, Sha256};
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// Images that run on control planes only, as kubeadm names them.
const CONTROL_PLANE_IMAGES: [&str; 4] = [
    "etcd",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
];

/// A selection of files.
#[derive(Clone)]
pub(super) struct PackageFiles {
    pub(super) dir: PathBuf,
    pub(super) subdirs: &'static [&'static str],
    pub(super) includes: fn(&Path) -> bool,
}

impl PackageFiles {
    /// Writes the tar, and returns its digest and the writer. The same files always give the same tar, because it is
    /// sorted and has no owners or timestamps.
    pub(super) fn write<W: Write>(&self, writer: W) -> io::Result<(String, W)> {
        let mut tar = tar::Builder::new(HashingWriter {
            inner: writer,
            hasher: Sha256::new(),
        });
        let files = self.files()?;
        if files.is_empty() {
            let message = format!("no file in any of {}/", self.subdirs.join("/, "));
            return Err(io::Error::other(message));
        }
        for (name, path) in files {
            let mut first_bytes = Vec::new();
            File::open(&path)?.take(64).read_to_end(&mut first_bytes)?;
            if let Some(opaque) = Opaque::of_header(&first_bytes) {
                return Err(io::Error::other(format!("{name} {opaque}")));
            }
            let file = File::open(&path)?;
            let metadata = file.metadata()?;
            let mut header = tar::Header::new_gnu();
            header.set_size(metadata.len());
            header.set_mode(match metadata.permissions().mode() & 0o111 {
                0 => 0o644,
                _ => 0o755,
            });
            // Read one extra byte to detect a file that has grown.
            let mut content = file.take(metadata.len() + 1);
            tar.append_data(&mut header, &name, &mut content)?;
            if content.limit() != 1 {
                return Err(io::Error::other(format!(
                    "{name} changed while it was read"
                )));
            }
        }
        let mut writer = tar.into_inner()?;
        writer.flush()?;
        Ok((format!("{:x}", writer.hasher.finalize()), writer.inner))
    }

    /// The selected files, with their names in the tar.
    fn files(&self) -> io::Result<Vec<(String, PathBuf)>> {
        let mut all = Vec::new();
        for subdir in self.subdirs {
            all.extend(list_subdir(&self.dir.join(subdir), subdir)?);
        }
        all.retain(|(_, path)| (self.includes)(path));
        Ok(all)
    }
}

/// The files of one subdirectory, sorted.
fn list_subdir(dir: &Path, subdir: &str) -> io::Result<Vec<(String, PathBuf)>> {
    let entries = match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut files = Vec::new();
    for entry in entries {
        let path = entry?.path();
        // Follows symbolic links.
        if !fs::metadata(&path)?.is_file() {
            continue;
        }
        let name = path.file_name().and_then(|name| name.to_str());
        let name =
            name.ok_or_else(|| io::Error::other(format!("{path:?}: its name is not UTF-8")))?;
        files.push((format!("{subdir}/{name}"), path));
    }
    files.sort_unstable();
    Ok(files)
}

/// Whether a file is an archive from `docker save` that contains only control plane images. False if the file is
/// unreadable.
pub(super) fn runs_on_control_planes_only(file: &Path) -> bool {
    let names = image_names(file).unwrap_or_default();
    let is_control_plane_image = |name: &String| {
        let image = name.rsplit('/').next().unwrap_or_default();
        CONTROL_PLANE_IMAGES.contains(&image.split([':', '@']).next().unwrap_or_default())
    };
    !names.is_empty() && names.iter().all(is_control_plane_image)
}

fn image_names(file: &Path) -> Option<Vec<String>> {
    #[derive(Deserialize)]
    #[serde(rename_all = "PascalCase")]
    struct ArchiveImage {
        repo_tags: Vec<String>,
    }
    if file.extension().is_none_or(|it| it != "tar") {
        return None;
    }
    let mut archive = tar::Archive::new(File::open(file).ok()?);
    let mut entries = archive.entries_with_seek().ok()?.flatten();
    let manifest = entries.find(|it| it.path().is_ok_and(|it| it == Path::new("manifest.json")))?;
    let images: Vec<ArchiveImage> = serde_json::from_reader(manifest).ok()?;
    Some(images.into_iter().flat_map(|it| it.repo_tags).collect())
}

/// Computes the digest of everything that is written.
struct HashingWriter<W> {
    inner: W,
    hasher: Sha256,
}

impl<W: Write> Write for HashingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.inner.write(bytes)?;
        self.hasher.update(&bytes[..count]);
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use tempfile::TempDir;

    /// Writes an image archive. `tags` is a JSON list of image names; with `None`, the archive has no manifest.
    pub(crate) fn archive(path: &Path, tags: Option<&str>) {
        let mut tar = tar::Builder::new(File::create(path).unwrap());
        let mut put = |name: &str, text: &[u8]| {
            let mut head = tar::Header::new_gnu();
            head.set_size(text.len() as u64);
            tar.append_data(&mut head, name, text).unwrap();
        };
        put("layer.tar", &[7; 2000]);
        if let Some(tags) = tags {
            let text = format!(r#"[{{"Config":"c.json","RepoTags":{tags},"Layers":[]}}]"#);
            put("manifest.json", text.as_bytes());
        }
        tar.finish().unwrap();
    }

    #[test]
    fn control_plane_images_are_recognised_by_name() {
        let dir = TempDir::new().unwrap();
        let path = dir.path().join("some.tar");
        let two = r#"["here:5000/k/kube-apiserver:v1.35.2","kube-scheduler@sha256:0"]"#;
        for (tags, only) in [
            (Some(r#"["registry.k8s.io/etcd:3.5.15-0"]"#), true),
            (Some(two), true),
            (Some(r#"["kube-apiserver:v1","kube-proxy:v1"]"#), false),
            (Some(r#"["registry.k8s.io/pause:3.10"]"#), false),
            (Some(r#"["registry.k8s.io/etcd-backup:1"]"#), false),
            (Some("[]"), false),
            (Some("null"), false),
            (None, false),
        ] {
            archive(&path, tags);
            assert_eq!(runs_on_control_planes_only(&path), only, "{tags:?}");
        }
        let program = dir.path().join("kubelet");
        fs::write(&program, "kube-apiserver").unwrap();
        assert!(!runs_on_control_planes_only(&program));
    }
}
