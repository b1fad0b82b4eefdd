//! Prepares a machine for Kubernetes: packages, container runtime, pod network.
//!
//! The scripts in `scripts/` do the work. kubeadm runs later, from another crate.

use crate::containerd::ContainerdVersions;
use crate::install::with_egress;
use crate::machine::RemoteMachine;
use crate::scripts::{
    EGRESS, ISCSI, KUBERNETES, MARK_PREPARED, OTHER_CLUSTER, PACKAGES, PODS, PREPARE_MACHINE, RBD,
    RELEASE, RUNTIME,
};
use crate::{JobRunner, MachineJob, PREPARE_LIMIT, job, packages, upload};
use quorate_engine::manifest::{Egress, PackageArchive, PackageRepository, Packages};
use quorate_engine::resource::PodBridge;
use quorate_engine::seam::{ApiError, ErrorClass};
use std::path::Path;

/// The package repository of the project, with a folder for each minor version: `v1.35/deb/`,
/// `v1.35/rpm/`.
const REPOSITORY: &str = "https://pkgs.k8s.io/core:/stable:";
/// The fingerprint of the key that signs it. The key comes from the same server as the packages, so
/// without this its signature would prove no more than TLS does.
const FINGERPRINT: &str = "DE15B14486CD377B9E876E1A234654DA9A296436";

/// Where the packages of Kubernetes come from.
pub(crate) enum PackageSource {
    /// A package repository.
    Repository(PackageRepository),
    /// A tar archive.
    Archive(PackageArchive),
    /// A directory on this computer, as archives with all files and without those for control
    /// planes.
    Directory {
        all: Box<packages::PackageTar>,
        worker: Box<packages::PackageTar>,
    },
    /// A directory on the machine.
    Preinstalled(String),
}

impl PackageSource {
    pub(crate) fn from_manifest(packages: Option<&Packages>) -> Self {
        match packages {
            None => Self::Repository(PackageRepository::default()),
            Some(Packages::Repository(repository)) => Self::Repository(repository.clone()),
            Some(Packages::Archive(archive)) => Self::Archive(archive.clone()),
            Some(Packages::Directory(path)) => Self::Directory {
                all: Box::new(packages::PackageTar::release(Path::new(path))),
                worker: Box::new(packages::PackageTar::worker(Path::new(path))),
            },
            Some(Packages::Preinstalled(path)) => Self::Preinstalled(path.clone()),
        }
    }

    /// Where machines download the packages, if they do.
    pub(crate) fn url(&self) -> Option<&str> {
        match self {
            Self::Repository(repository) => Some(repository.url.as_deref().unwrap_or(REPOSITORY)),
            Self::Archive(archive) => Some(archive.url()),
            Self::Directory { .. } | Self::Preinstalled(_) => None,
        }
    }

    /// The arguments `Q_SOURCE` and `Q_FROM` of the scripts.
    async fn script_arguments(&self, plane: bool) -> Result<(&'static str, String), ApiError> {
        Ok(match self {
            Self::Repository(repository) => {
                let url = repository.url.as_deref().unwrap_or(REPOSITORY);
                ("repository", url.trim_end_matches('/').to_owned())
            }
            Self::Archive(archive) => ("archive", archive.url().to_owned()),
            Self::Directory { .. } => ("directory", self.packages(plane).digest().await?),
            Self::Preinstalled(path) => ("preinstalled", path.clone()),
        })
    }

    /// `Q_SUM` of the scripts: the SHA-256 that the manifest gives for an archive, or the fingerprint
    /// of a repository's key.
    fn checksum(&self) -> String {
        match self {
            Self::Archive(archive) => archive.sha256().unwrap_or_default().to_owned(),
            Self::Repository(repository) => {
                let fingerprint = repository.fingerprint.as_deref();
                fingerprint.unwrap_or(FINGERPRINT).to_ascii_uppercase()
            }
            Self::Directory { .. } | Self::Preinstalled(_) => String::new(),
        }
    }

    /// The archive to upload to a machine.
    fn packages(&self, plane: bool) -> &packages::PackageTar {
        match self {
            Self::Directory { all, .. } if plane => all,
            Self::Directory { worker, .. } => worker,
            Self::Repository(_) | Self::Archive(_) | Self::Preinstalled(_) => {
                unreachable!("a machine requests only packages of a directory")
            }
        }
    }
}

/// Settings that are the same for all nodes.
pub(crate) struct ReleaseSettings {
    /// The source of the packages.
    pub(crate) source: PackageSource,
    /// The registry of Kubernetes' own images; empty: kubeadm's default.
    pub(crate) registry: String,
}

/// What a machine has to be prepared for.
pub(crate) struct NodeRequirements<'a> {
    pub(crate) version: &'a str,
    /// Whether it will be a control plane.
    pub(crate) control_plane: bool,
    /// The pod network, if Quorate sets that up itself.
    pub(crate) pods: Option<&'a PodBridge>,
    /// Whether it mounts volumes over iSCSI.
    pub(crate) iscsi: bool,
    /// Whether it mounts volumes of Ceph.
    pub(crate) rbd: bool,
    pub(crate) egress: &'a Egress,
}

/// Prepares a machine, and uploads packages if it requests them.
pub(crate) async fn prepare<R: JobRunner>(
    at: &RemoteMachine<'_, R>,
    release: &ReleaseSettings,
    node: &NodeRequirements<'_>,
    fingerprint: u64,
) -> Result<(), ApiError> {
    let NodeRequirements {
        version,
        control_plane: plane,
        pods,
        iscsi,
        rbd,
        egress,
    } = *node;
    let version = exact_version(version).ok_or_else(|| {
        let message = format!("{}: `{version}` is not a release of Kubernetes", at.machine);
        ApiError::new(ErrorClass::Invalid, message)
    })?;
    let containerd = ContainerdVersions::for_kubernetes(version);
    let (source, from) = release.source.script_arguments(plane).await?;
    let mut parts = vec![
        PACKAGES,
        EGRESS,
        OTHER_CLUSTER,
        PREPARE_MACHINE,
        RELEASE,
        RUNTIME,
        PODS,
        KUBERNETES,
    ];
    parts.extend(iscsi.then_some(ISCSI));
    parts.extend(rbd.then_some(RBD));
    parts.push(MARK_PREPARED);
    let job = MachineJob::changing("prepare the machine for Kubernetes", &parts, PREPARE_LIMIT)
        .with("Q_PRINT", format!("{fingerprint:016x}"))
        .with("Q_KUBERNETES", version.to_owned())
        .with("Q_SOURCE", source.to_owned())
        .with("Q_FROM", from.clone())
        .with("Q_SUM", release.source.checksum())
        .with("Q_REGISTRY", release.registry.clone())
        .with("Q_CONTAINERD_REQUIRED", containerd.required.to_owned())
        .with("Q_CONTAINERD_TESTED", containerd.tested.to_owned())
        .with("Q_POD_NET", pods.map(cni_config).unwrap_or_default())
        .with("Q_PODS", pods.map(pod_ranges).unwrap_or_default())
        .with(
            "Q_PODS_UP",
            job::standalone_script(&[PODS, "set_pod_routes"]),
        )
        .with("Q_ISCSI", if iscsi { "yes" } else { "" }.to_owned());
    let job = with_egress(job, egress);
    let output = at.run_with_packages(job.clone()).await?;
    if !upload::RELEASE.is_made_in(&output) {
        return Ok(());
    }
    let packages = release.source.packages(plane);
    at.upload_packages(upload::RELEASE, packages, from).await?;
    at.reject_repeated_request(upload::RELEASE, at.run_with_packages(job).await?)?;
    Ok(())
}

/// A full version without the `v`; none for a partial one, and for anything that could be a path or
/// pattern.
fn exact_version(version: &str) -> Option<&str> {
    let bare = version.strip_prefix('v').unwrap_or(version);
    let core = bare.split(['-', '+']).next()?;
    let number = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
    let harmless = |b: u8| b.is_ascii_alphanumeric() || b".-+".contains(&b);
    let exact = core.split('.').count() == 3 && core.split('.').all(number);
    (exact && bare.bytes().all(harmless)).then_some(bare)
}

/// The pod ranges of this machine and of the cluster.
fn pod_ranges(pods: &PodBridge) -> String {
    format!("{} {}", pods.subnet, pods.all)
}

/// The configuration of the pod network, in version 0.4.0 of the Container Network Interface, which
/// all current versions of containerd and the plugins read. The plugin does not masquerade, because
/// it would do that between nodes, too.
fn cni_config(pods: &PodBridge) -> String {
    let (subnet, mtu) = (pods.subnet, pods.mtu);
    format!(
        r#"{{
  "cniVersion": "0.4.0",
  "name": "quorate",
  "plugins": [
    {{
      "type": "bridge",
      "bridge": "quorate-pods",
      "isGateway": true,
      "hairpinMode": true,
      "ipMasq": false,
      "mtu": {mtu},
      "ipam": {{
        "type": "host-local",
        "ranges": [[{{ "subnet": "{subnet}" }}]],
        "routes": [{{ "dst": "0.0.0.0/0" }}]
      }}
    }},
    {{ "type": "portmap", "capabilities": {{ "portMappings": true }} }}
  ]
}}"#
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exact_version_accepts_only_full_versions() {
        for (version, bare) in [
            ("1.35.2", Some("1.35.2")),
            ("v1.20.2", Some("1.20.2")),
            ("1.36.0-rc.1+build", Some("1.36.0-rc.1+build")),
            ("1.35", None),
            ("1.35.*", None),
            ("1.35.2-../../x", None),
            ("1.35.2 ", None),
            ("", None),
        ] {
            assert_eq!(exact_version(version), bare, "{version}");
        }
    }
}
