//! Makes compressed tar archives from a directory of packages, for machines that cannot download
//! them.
//!
//! An archive is built once, when the first machine requests it. Machines compare its digest to find out whether they
//! already have the archive. The digest covers the uncompressed tar, so it does not depend on the compressor. This
//! module does not know how an archive gets onto a machine.

pub(crate) mod files;

use crate::local_file::{LocalFile, run_blocking};
use files::{PackageFiles, runs_on_control_planes_only};
use flate2::Compression;
use flate2::write::GzEncoder;
use quorate_model::call::{ApiError, ErrorClass};
use std::io::{self, BufWriter};
use std::path::Path;
use tokio::sync::Mutex;

/// The subdirectories of a Kubernetes release.
const RELEASE: &[&str] = &["bin", "cni", "images"];

/// The subdirectories with distribution packages, as `scripts/packages.sh` expects them.
const DISTRIBUTION: &[&str] = &["debs", "rpms"];

/// Programs that every node needs, as `scripts/kubernetes_release.sh` checks them.
const PROGRAMS: [&str; 3] = ["bin/kubeadm", "bin/kubelet", "bin/kubectl"];

/// Programs that are missing in a directory of packages.
#[must_use]
pub fn missing_programs(dir: &Path) -> Vec<&'static str> {
    let exists = |program: &&str| dir.join(program).is_file();
    PROGRAMS.into_iter().filter(|it| !exists(it)).collect()
}

/// An archive of some subdirectories of a package directory.
pub(crate) struct PackageTar {
    files: PackageFiles,
    built: Mutex<BuiltTar>,
}

#[derive(Default)]
struct BuiltTar {
    digest: Option<String>,
    tar: Option<LocalFile>,
}

impl PackageTar {
    /// A release of Kubernetes.
    pub(crate) fn release(dir: &Path) -> Self {
        Self::new(dir, RELEASE)
    }

    /// A release without the control plane's images, which are more than half of its size.
    pub(crate) fn worker(dir: &Path) -> Self {
        let mut packages = Self::release(dir);
        packages.files.includes = |file| !runs_on_control_planes_only(file);
        packages
    }

    /// The distribution packages, if the directory has any.
    pub(crate) fn distribution(dir: &Path) -> Option<Self> {
        let mut parts = DISTRIBUTION.iter();
        let exists = parts.any(|part| dir.join(part).is_dir());
        exists.then(|| Self::new(dir, DISTRIBUTION))
    }

    fn new(dir: &Path, subdirs: &'static [&'static str]) -> Self {
        let files = PackageFiles {
            dir: dir.to_owned(),
            subdirs,
            includes: |_| true,
        };
        Self {
            files,
            built: Mutex::default(),
        }
    }

    /// The SHA-256 of the uncompressed tar, in hexadecimal. The directory is read once.
    pub(crate) async fn digest(&self) -> Result<String, ApiError> {
        let mut built = self.built.lock().await;
        if let Some(digest) = &built.digest {
            return Ok(digest.clone());
        }
        let files = self.files.clone();
        let read = move || files.write(io::sink());
        let (digest, _) = self.run_blocking(read).await?;
        built.digest = Some(digest.clone());
        Ok(digest)
    }

    /// The compressed archive.
    pub(crate) async fn tar(&self, digest: &str) -> Result<LocalFile, ApiError> {
        let mut built = self.built.lock().await;
        if built.tar.is_none() {
            let files = self.files.clone();
            let build = move || {
                let file = tempfile::tempfile()?;
                // The fastest level: programs shrink to half, and most images are compressed
                // already.
                let gzip = GzEncoder::new(BufWriter::new(file), Compression::fast());
                let (digest, gzip) = files.write(gzip)?;
                let file = gzip.finish()?.into_inner();
                Ok((digest, LocalFile::read(file?)?))
            };
            let (actual_digest, file) = self.run_blocking(build).await?;
            if built.digest.as_ref() != Some(&actual_digest) {
                built.digest = None;
                let message = format!(
                    "{}: a file changed during the upload",
                    self.files.dir.display()
                );
                return Err(ApiError::new(ErrorClass::Retryable, message));
            }
            built.tar = Some(file);
        }
        assert_eq!(
            built.digest.as_deref(),
            Some(digest),
            "the archive has the digest that the machine got"
        );
        Ok(built.tar.clone().expect("it was made"))
    }

    async fn run_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<T> + Send + 'static,
    ) -> Result<T, ApiError> {
        let what = format!("the packages in {}", self.files.dir.display());
        run_blocking(&what, work).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::os::unix::fs::PermissionsExt;
    use std::process::Command;
    use tempfile::TempDir;

    fn package_dir() -> TempDir {
        let dir = TempDir::new().unwrap();
        let put = |name: &str, text: &[u8], mode: u32| {
            let path = dir.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, text).unwrap();
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
        };
        put("bin/kubeadm", b"#!/bin/sh\n", 0o700);
        put("bin/empty", b"", 0o755);
        put("images/pause.tar", &[7; 512], 0o600);
        put("images/etcd.tar", &[8; 3 * 512 + 1], 0o644);
        put("MANIFEST", b"not asked for", 0o644);
        fs::create_dir(dir.path().join("bin/folder")).unwrap();
        dir
    }

    fn sha256sum(path: &Path) -> String {
        let sum = "gzip -dc <\"$0\" | sha256sum";
        let output = Command::new("sh").args(["-c", sum]).arg(path).output();
        let output = output.unwrap();
        String::from_utf8(output.stdout).unwrap()[..64].to_owned()
    }

    #[tokio::test]
    async fn package_tar_contains_the_chosen_files() {
        let dir = package_dir();
        let packages = PackageTar::release(dir.path());
        let digest = packages.digest().await.unwrap();
        let tar = packages.tar(&digest).await.unwrap();
        let tar = tar.chunk(0, tar.size).await.unwrap().into_temp_path();
        assert_eq!(sha256sum(&tar), digest);

        let out = TempDir::new().unwrap();
        let mut command = Command::new("tar");
        command.arg("-xpzf").arg(&tar).arg("-C").arg(out.path());
        assert!(command.status().unwrap().success());
        for (name, mode) in [
            ("bin/kubeadm", 0o755),
            ("bin/empty", 0o755),
            ("images/pause.tar", 0o644),
            ("images/etcd.tar", 0o644),
        ] {
            let extracted = out.path().join(name);
            let text = fs::read(dir.path().join(name)).unwrap();
            assert_eq!(fs::read(&extracted).unwrap(), text, "{name}");
            let found = fs::metadata(&extracted).unwrap().permissions().mode() & 0o777;
            assert_eq!(found, mode, "{name}");
        }
        assert!(!out.path().join("MANIFEST").exists());
    }

    #[tokio::test]
    async fn digest_depends_on_file_contents_only() {
        let [one, two] = [package_dir(), package_dir()];
        let digest = |dir: &TempDir| {
            let packages = PackageTar::release(dir.path());
            async move { packages.digest().await.unwrap() }
        };
        let first = digest(&one).await;
        assert_eq!(digest(&two).await, first);
        fs::write(two.path().join("bin/kubeadm"), "#!/bin/zsh").unwrap();
        assert_ne!(digest(&two).await, first);
    }

    #[tokio::test]
    async fn tar_refuses_files_changed_since_the_digest() {
        let dir = package_dir();
        let packages = PackageTar::release(dir.path());
        let digest = packages.digest().await.unwrap();
        fs::write(dir.path().join("bin/kubeadm"), "#!/bin/zsh").unwrap();
        let error = packages.tar(&digest).await.err().unwrap();
        assert_eq!(error.class, ErrorClass::Retryable);
        let digest = packages.digest().await.unwrap();
        assert!(packages.tar(&digest).await.is_ok());
    }

    #[tokio::test]
    async fn distribution_packages_are_a_separate_tar() {
        let dir = package_dir();
        let digest = PackageTar::release(dir.path()).digest().await.unwrap();
        assert!(PackageTar::distribution(dir.path()).is_none());
        fs::create_dir(dir.path().join("debs")).unwrap();
        fs::write(dir.path().join("debs/socat.deb"), "x").unwrap();
        let distribution = PackageTar::distribution(dir.path()).unwrap();
        assert_ne!(distribution.digest().await.unwrap(), digest);
        let again = PackageTar::release(dir.path()).digest().await.unwrap();
        assert_eq!(again, digest, "the release has the same digest");
    }

    #[tokio::test]
    async fn digest_names_an_empty_directory() {
        let dir = TempDir::new().unwrap();
        let error = PackageTar::release(dir.path()).digest().await.unwrap_err();
        assert_eq!(error.class, ErrorClass::Invalid);
        let path = dir.path().to_str().unwrap();
        assert!(error.detail.contains(path), "{error}");
    }
}
