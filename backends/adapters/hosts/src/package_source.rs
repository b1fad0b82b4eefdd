//! Where nodes get the Kubernetes packages, and the script arguments that describe this source.

mod check;
mod key_expiry;

use crate::packages::PackageTar;
pub use check::SourceCheck;
use quorate_manifest::manifest::{PackageArchive, PackageRepository, Packages, ReleaseBinaries};
use quorate_model::call::ApiError;
use std::path::Path;

/// The Kubernetes project's package repository, with a directory for each minor version: `v1.35/deb/`, `v1.35/rpm/`.
const REPOSITORY: &str = "https://pkgs.k8s.io/core:/stable:";
/// The fingerprint of the repository's signing key. The key comes from the same server as the packages, so without this
/// fingerprint a signature would prove no more than TLS does.
const KEY_FINGERPRINT: &str = "DE15B14486CD377B9E876E1A234654DA9A296436";

/// The archives that a node needs in addition to the release binaries. Each row has the directory for the files, the
/// architecture, the SHA-256, and the path at GitHub. Kubespray records the same checksums.
const TOOLS: [[&str; 4]; 4] = [
    [
        "bin",
        "amd64",
        "83855e114566a8a8c44c548d515670f51de3a5e1da8b2effb59870e2f10c25a3",
        "kubernetes-sigs/cri-tools/releases/download/v1.36.0/crictl-v1.36.0-linux-amd64.tar.gz",
    ],
    [
        "bin",
        "arm64",
        "68328594ccf780a80ae2b092d9f6ce484eec7cf540c275242e8fd954bfd95332",
        "kubernetes-sigs/cri-tools/releases/download/v1.36.0/crictl-v1.36.0-linux-arm64.tar.gz",
    ],
    [
        "cni",
        "amd64",
        "b98f74a0f8522f0a83867178729c1aa70f2158f90c45a2ca8fa791db1c76b303",
        "containernetworking/plugins/releases/download/v1.9.1/cni-plugins-linux-amd64-v1.9.1.tgz",
    ],
    [
        "cni",
        "arm64",
        "56171987d3947707c3563db2f4001bccaf50fd63468611b9f3cbecb1375ee7ec",
        "containernetworking/plugins/releases/download/v1.9.1/cni-plugins-linux-arm64-v1.9.1.tgz",
    ],
];

/// The Kubernetes project's release binaries, or mirrors of them.
#[derive(Default)]
pub(crate) struct Binaries(ReleaseBinaries);

impl Binaries {
    /// The base URL of paths such as `release/v1.35.2/bin/linux/amd64/kubelet`.
    pub(crate) fn url(&self) -> &str {
        url_or(self.0.url.as_deref(), "https://dl.k8s.io")
    }

    /// The value of the script argument `Q_TOOLS`: one line for each row of `TOOLS`, with the full URL.
    pub(crate) fn tools(&self) -> String {
        let github = url_or(self.0.github_url.as_deref(), "https://github.com");
        let line = |[dir, architecture, sum, path]: [&str; 4]| {
            format!("{dir} {architecture} {sum} {github}/{path}")
        };
        TOOLS.map(line).join("\n")
    }
}

fn url_or<'a>(url: Option<&'a str>, default: &'a str) -> &'a str {
    url.unwrap_or(default).trim_end_matches('/')
}

/// Where the packages of Kubernetes come from.
pub(crate) enum PackageSource {
    /// A package repository.
    Repository {
        repository: PackageRepository,
        /// Used while the repository's key is expired. `None` if the manifest names the repository.
        fallback: Option<Binaries>,
    },
    /// Release binaries with checksums.
    Binaries(Binaries),
    /// A tar archive.
    Archive(PackageArchive),
    /// A directory on this computer, as two archives: one with all files, and one without the control plane's files.
    Directory {
        all: Box<PackageTar>,
        worker: Box<PackageTar>,
    },
    /// A directory on the machine.
    Preinstalled(String),
}

impl PackageSource {
    pub(crate) fn from_manifest(packages: Option<&Packages>) -> Self {
        match packages {
            None => Self::Repository {
                repository: PackageRepository::default(),
                fallback: Some(Binaries::default()),
            },
            Some(Packages::Repository(repository)) => Self::Repository {
                repository: repository.clone(),
                fallback: None,
            },
            Some(Packages::Binaries(servers)) => Self::Binaries(Binaries(servers.clone())),
            Some(Packages::Archive(archive)) => Self::Archive(archive.clone()),
            Some(Packages::Directory(path)) => Self::Directory {
                all: Box::new(PackageTar::release(Path::new(path))),
                worker: Box::new(PackageTar::worker(Path::new(path))),
            },
            Some(Packages::Preinstalled(path)) => Self::Preinstalled(path.clone()),
        }
    }

    /// The URL from which machines download the packages, if they download them.
    pub(crate) fn url(&self) -> Option<&str> {
        match self {
            Self::Repository { repository, .. } => {
                Some(url_or(repository.url.as_deref(), REPOSITORY))
            }
            Self::Binaries(binaries) => Some(binaries.url()),
            Self::Archive(archive) => Some(archive.url()),
            Self::Directory { .. } | Self::Preinstalled(_) => None,
        }
    }

    /// The release binaries, if machines may use them.
    pub(crate) fn binaries(&self) -> Option<&Binaries> {
        match self {
            Self::Repository { fallback, .. } => fallback.as_ref(),
            Self::Binaries(binaries) => Some(binaries),
            Self::Archive(_) | Self::Directory { .. } | Self::Preinstalled(_) => None,
        }
    }

    /// The arguments `Q_SOURCE` and `Q_FROM` of the scripts.
    pub(crate) async fn script_arguments(
        &self,
        is_control_plane: bool,
    ) -> Result<(&'static str, String), ApiError> {
        let url = self.url().unwrap_or_default().to_owned();
        Ok(match self {
            Self::Repository { .. } => ("repository", url),
            Self::Binaries(_) => ("binaries", url),
            Self::Archive(_) => ("archive", url),
            Self::Directory { .. } => (
                "directory",
                self.upload_archive(is_control_plane).digest().await?,
            ),
            Self::Preinstalled(path) => ("preinstalled", path.clone()),
        })
    }

    /// `Q_SUM` of the scripts: the SHA-256 that the manifest gives for an archive, or the fingerprint
    /// of a repository's key.
    pub(crate) fn checksum(&self) -> String {
        match self {
            Self::Archive(archive) => archive.sha256().unwrap_or_default().to_owned(),
            Self::Repository { repository, .. } => {
                let fingerprint = repository.fingerprint.as_deref();
                fingerprint.unwrap_or(KEY_FINGERPRINT).to_ascii_uppercase()
            }
            Self::Binaries(_) | Self::Directory { .. } | Self::Preinstalled(_) => String::new(),
        }
    }

    /// The archive to upload to a machine.
    pub(crate) fn upload_archive(&self, is_control_plane: bool) -> &PackageTar {
        match self {
            Self::Directory { all, .. } if is_control_plane => all,
            Self::Directory { worker, .. } => worker,
            Self::Repository { .. }
            | Self::Binaries(_)
            | Self::Archive(_)
            | Self::Preinstalled(_) => {
                unreachable!("a machine requests only packages of a directory")
            }
        }
    }
}
