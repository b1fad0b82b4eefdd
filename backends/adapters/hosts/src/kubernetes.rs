//! Prepares a machine for Kubernetes: packages, container runtime, pod network.
//!
//! The scripts in `scripts/` do the work. kubeadm runs later, from another crate.

use crate::containerd::ContainerdVersions;
use crate::egress::with_egress;
use crate::machine::RemoteMachine;
use crate::package_source::{Binaries, PackageSource};
use crate::scripts::{
    EGRESS, ISCSI, KUBERNETES, MARK_PREPARED, OTHER_CLUSTER, PACKAGES, PODS, PREPARE_MACHINE, RBD,
    RELEASE, RUNTIME,
};
use crate::{JobRunner, MachineJob, PREPARE_LIMIT, job, upload};
use quorate_manifest::manifest::Egress;
use quorate_model::call::{ApiError, ErrorClass};
use quorate_model::resource::PodBridge;

/// Settings that are the same for all nodes.
pub(crate) struct ReleaseSettings {
    /// The source of the packages.
    pub(crate) source: PackageSource,
    /// The registry of Kubernetes' own images. Empty for kubeadm's default.
    pub(crate) registry: String,
}

/// What one machine needs in order to become a node.
pub(crate) struct NodeRequirements<'a> {
    pub(crate) version: &'a str,
    pub(crate) control_plane: bool,
    /// The pod network, if Quorate sets it up itself.
    pub(crate) pods: Option<&'a PodBridge>,
    /// Whether the node mounts volumes over iSCSI.
    pub(crate) iscsi: bool,
    /// Whether the node mounts Ceph volumes.
    pub(crate) rbd: bool,
    pub(crate) egress: &'a Egress,
}

/// Prepares a machine, and uploads the Kubernetes packages if the machine requests them.
pub(crate) async fn prepare<R: JobRunner>(
    remote: &RemoteMachine<'_, R>,
    release: &ReleaseSettings,
    node: &NodeRequirements<'_>,
    fingerprint: u64,
) -> Result<(), ApiError> {
    let NodeRequirements {
        version,
        control_plane: is_control_plane,
        pods,
        iscsi,
        rbd,
        egress,
    } = *node;
    let version = exact_version(version).ok_or_else(|| {
        let message = format!(
            "{}: `{version}` is not a release of Kubernetes",
            remote.machine
        );
        ApiError::new(ErrorClass::Invalid, message)
    })?;
    let containerd = ContainerdVersions::for_kubernetes(version);
    let (source_kind, location) = release.source.script_arguments(is_control_plane).await?;
    let binaries = release.source.binaries();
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
        .with("Q_SOURCE", source_kind.to_owned())
        .with("Q_FROM", location.clone())
        .with("Q_SUM", release.source.checksum())
        .with(
            "Q_BINARIES",
            binaries.map(|it| it.url().to_owned()).unwrap_or_default(),
        )
        .with("Q_TOOLS", binaries.map(Binaries::tools).unwrap_or_default())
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
    let output = remote.run_with_packages(job.clone()).await?;
    if !upload::RELEASE.appears_in(&output) {
        return Ok(());
    }
    let packages = release.source.upload_archive(is_control_plane);
    remote
        .upload_packages(upload::RELEASE, packages, location)
        .await?;
    remote.reject_repeated_request(upload::RELEASE, remote.run_with_packages(job).await?)?;
    Ok(())
}

/// Returns a full version without the `v`. Returns `None` for a partial version, and for anything that could be a path
/// or a pattern.
pub(crate) fn exact_version(version: &str) -> Option<&str> {
    let bare = version.strip_prefix('v').unwrap_or(version);
    let core = bare.split(['-', '+']).next()?;
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
    let is_safe = |b: u8| b.is_ascii_alphanumeric() || b".-+".contains(&b);
    let is_exact = core.split('.').count() == 3 && core.split('.').all(is_number);
    (is_exact && bare.bytes().all(is_safe)).then_some(bare)
}

/// The pod ranges of this machine and of the cluster.
fn pod_ranges(pods: &PodBridge) -> String {
    format!("{} {}", pods.subnet, pods.all)
}

/// Renders the pod network's configuration in version 0.4.0 of the Container Network Interface, which all current
/// versions of containerd and the plugins read. The plugin does not masquerade, because it would also masquerade
/// traffic between nodes.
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
