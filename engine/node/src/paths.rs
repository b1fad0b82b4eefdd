//! The paths of a node's files. The paths of marker files must not change, because earlier releases of Quorate have
//! written them.

/// kubeadm's directory.
pub const KUBERNETES: &str = "/etc/kubernetes";
/// The kubelet runs a pod for each file here.
pub const MANIFESTS: &str = "/etc/kubernetes/manifests";
/// The administrator's kubeconfig.
pub const ADMIN_CONF: &str = "/etc/kubernetes/admin.conf";
/// The kubelet's kubeconfig.
pub const KUBELET_CONF: &str = "/etc/kubernetes/kubelet.conf";

/// The files that the API server reads besides kubeadm's.
pub const SERVER_FILES: &str = "/etc/kubernetes/quorate";
/// A marker that the cluster was initialised with Quorate's defaults.
pub const DEFAULTS: &str = "/etc/kubernetes/quorate/defaults";
/// The keys for encryption at rest.
pub const KEYS: &str = "/etc/kubernetes/quorate/encryption.yaml";
/// The name of the key with which all Secrets are written, or `identity`.
pub const ENCRYPTED: &str = "/etc/kubernetes/quorate/encrypted";

/// Certificates and their keys.
pub const PKI: &str = "/etc/kubernetes/pki";
/// The Kubernetes CAs that the node trusts. The first one signs.
pub const CA: &str = "/etc/kubernetes/pki/ca.crt";
/// The etcd CAs that the node trusts. The first one signs.
pub const ETCD_CA: &str = "/etc/kubernetes/pki/etcd/ca.crt";
/// A file with only the signing CA's certificate, for controller managers, which reject a file with several.
pub const SIGNER: &str = "/etc/kubernetes/pki/signer.crt";
/// New CAs that are about to replace the current ones.
pub const NEXT_CAS: &str = "/etc/kubernetes/pki/next";
/// A new certificate of the API server and its key, until both have replaced the old ones.
pub const NEW_CERTIFICATE: &str = "/etc/kubernetes/pki/apiserver.new";

/// etcd's data.
pub const ETCD_MEMBER: &str = "/var/lib/etcd/member";
/// The kubelet's settings.
pub const KUBELET_CONFIG: &str = "/var/lib/kubelet/config.yaml";
/// The kubelet's arguments.
pub const KUBELET_FLAGS: &str = "/var/lib/kubelet/kubeadm-flags.env";
/// The kubelet's certificates.
pub const KUBELET_PKI: &str = "/var/lib/kubelet/pki";
/// The link to the serving certificate that the cluster has issued for the kubelet.
pub const KUBELET_SERVING_CERTIFICATE: &str = "/var/lib/kubelet/pki/kubelet-server-current.pem";
/// The link to the kubelet that starts next.
pub const KUBELET_LINK: &str = "/usr/local/bin/kubelet";
/// The installed releases of Kubernetes, such as `1.35.2/bin`.
pub const RELEASES: &str = "/opt/quorate/kubernetes";

/// Identifies the cluster that prepared the machine.
pub const OWNER: &str = "/etc/quorate/owner";
/// The configuration of the machine's proxy to the API servers.
pub const PROXY_CONFIG: &str = "/etc/quorate/api-proxy.cfg";
/// That proxy's admin socket.
pub const PROXY_SOCKET: &str = "/run/quorate-api-proxy.sock";

/// The progress marker of kubeadm's last operation, such as `join`, then `join done`.
pub const PROGRESS_MARKER: &str = "/var/lib/quorate/kubeadm";
/// The fingerprint of the spec of the node's member of etcd.
pub const MEMBER_MARKER: &str = "/var/lib/quorate/etcd";
/// The fingerprint of a control plane's spec.
pub const CONTROL_PLANE_MARKER: &str = "/var/lib/quorate/control-plane";
/// The fingerprint of a worker's spec.
pub const WORKER_MARKER: &str = "/var/lib/quorate/worker";
/// The SANs of the API server's certificate, one on each line.
pub const NAMES: &str = "/var/lib/quorate/names";
/// A marker that certificates are being renewed.
pub const RENEWING: &str = "/var/lib/quorate/renewing";
/// The idempotency key of the last complete renewal.
pub const RENEWED: &str = "/var/lib/quorate/renewed";
/// A marker that an upgrade is in progress. It contains `apply` on the node that upgrades the cluster.
pub const UPGRADING: &str = "/var/lib/quorate/upgrading";
/// The manifest's settings that are applied to the node.
pub const SETTINGS: &str = "/var/lib/quorate/settings";
/// A marker that settings are being changed, so that the applied ones are unknown.
pub const SETTINGS_CHANGING: &str = "/var/lib/quorate/settings.changing";
/// Backups of static pod manifests, kept until the new pods have become ready.
pub const PODS_BACKUP: &str = "/var/lib/quorate/pods.before";
/// A backup of the kubelet's settings, kept until it has reported with the new ones.
pub const KUBELET_BACKUP: &str = "/var/lib/quorate/kubelet.before";
/// The last completed step of a CA rotation: `known`, `trusted` or `used`.
pub const CA_ROTATION_STAGE: &str = "/var/lib/quorate/new-authorities";
/// The CAs of an earlier cluster, for the next init.
pub const OLD_CAS: &str = "/var/lib/quorate/authorities";
/// The ID of the boot in which the machine's maintenance started, and the progress of the maintenance.
pub const REBOOTING: &str = "/var/lib/quorate/rebooting";
/// etcd's old data, in one directory for each restore.
pub const RESTORE: &str = "/var/lib/quorate/restore";

/// The directory for files that a reboot may delete, including the procedures' lock.
pub const RUN: &str = "/run/quorate";
/// Where kubeadm writes the static pods of a dry run.
pub const RENDERED_PODS: &str = "/run/quorate/pods";
/// A marker that the running kubelet has not read its current kubeconfig.
pub const KUBELET_OUTDATED: &str = "/run/quorate/kubelet.outdated";
/// The systemd drop-in for the kubelet of a joining control plane node.
pub const JOIN_DROP_IN: &str = "/run/systemd/system/kubelet.service.d/20-quorate-join.conf";

/// Returns the path of a release's program. `release` may start with `v`.
#[must_use]
pub fn program(release: &str, name: &str) -> String {
    format!("{RELEASES}/{}/bin/{name}", release.trim_start_matches('v'))
}
