//! Where a node has its files. Earlier releases have left their marks at the same paths.

/// kubeadm's folder.
pub const KUBERNETES: &str = "/etc/kubernetes";
/// The kubelet runs a pod for each file here.
pub const MANIFESTS: &str = "/etc/kubernetes/manifests";
/// The administrator's kubeconfig.
pub const ADMIN_CONF: &str = "/etc/kubernetes/admin.conf";
/// The kubelet's kubeconfig.
pub const KUBELET_CONF: &str = "/etc/kubernetes/kubelet.conf";

/// The files that the API server reads besides kubeadm's.
pub const SERVER_FILES: &str = "/etc/kubernetes/quorate";
/// The cluster was initialised with defaults of our own.
pub const DEFAULTS: &str = "/etc/kubernetes/quorate/defaults";
/// The keys for encryption at rest.
pub const KEYS: &str = "/etc/kubernetes/quorate/encryption.yaml";
/// The key with which all Secrets are written, or `identity`.
pub const ENCRYPTED: &str = "/etc/kubernetes/quorate/encrypted";

/// Certificates and their keys.
pub const PKI: &str = "/etc/kubernetes/pki";
/// The authorities of Kubernetes that the node trusts. The first one signs.
pub const CA: &str = "/etc/kubernetes/pki/ca.crt";
/// The same for etcd.
pub const ETCD_CA: &str = "/etc/kubernetes/pki/etcd/ca.crt";
/// The certificate with which controller managers sign, once authorities have been replaced.
pub const SIGNER: &str = "/etc/kubernetes/pki/signer.crt";
/// New authorities that are about to replace the others.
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
/// Installed releases of Kubernetes: `1.35.2/bin`.
pub const RELEASES: &str = "/opt/quorate/kubernetes";

/// The cluster that has prepared the machine.
pub const OWNER: &str = "/etc/quorate/owner";
/// The configuration of the machine's proxy to the API servers.
pub const PROXY_CONFIG: &str = "/etc/quorate/api-proxy.cfg";
/// Where that proxy takes commands.
pub const PROXY_SOCKET: &str = "/run/quorate-api-proxy.sock";

/// The last of kubeadm's operations and whether it is complete: `join`, then `join done`.
pub const BEGUN: &str = "/var/lib/quorate/kubeadm";
/// The fingerprint of the spec of the node's member of etcd.
pub const MEMBER_MARK: &str = "/var/lib/quorate/etcd";
/// The fingerprint of a control plane's spec.
pub const CONTROL_PLANE_MARK: &str = "/var/lib/quorate/control-plane";
/// The fingerprint of a worker's spec.
pub const WORKER_MARK: &str = "/var/lib/quorate/worker";
/// The names in the API server's certificate, one a line.
pub const NAMES: &str = "/var/lib/quorate/names";
/// Certificates are being renewed.
pub const RENEWING: &str = "/var/lib/quorate/renewing";
/// The idempotency key of the last complete renewal.
pub const RENEWED: &str = "/var/lib/quorate/renewed";
/// An upgrade is under way. It says `apply` on the control plane that upgrades the cluster.
pub const UPGRADING: &str = "/var/lib/quorate/upgrading";
/// The manifest's settings that the node has.
pub const SETTINGS: &str = "/var/lib/quorate/settings";
/// Settings are being changed, so nobody knows which ones the node has.
pub const SETTINGS_CHANGING: &str = "/var/lib/quorate/settings.changing";
/// The manifests of static pods whose successors have not been ready yet.
pub const PODS_BEFORE: &str = "/var/lib/quorate/pods.before";
/// The kubelet's settings, while it has not reported with new ones.
pub const KUBELET_BEFORE: &str = "/var/lib/quorate/kubelet.before";
/// The last complete step towards new authorities: `known`, `trusted` or `used`.
pub const CA_ROTATION_STAGE: &str = "/var/lib/quorate/new-authorities";
/// The authorities of an earlier cluster, for the next init.
pub const OLD_CAS: &str = "/var/lib/quorate/authorities";
/// The boot in which its maintenance has begun, and how far that is.
pub const REBOOTING: &str = "/var/lib/quorate/rebooting";
/// Old data of etcd, with a folder for each restoration.
pub const RESTORE: &str = "/var/lib/quorate/restore";

/// What a reboot may take away, with the lock of procedures.
pub const RUN: &str = "/run/quorate";
/// Where kubeadm writes the static pods of a dry run.
pub const RENDERED_PODS: &str = "/run/quorate/pods";
/// The running kubelet has not read its kubeconfig as it is now.
pub const KUBELET_OUTDATED: &str = "/run/quorate/kubelet.outdated";
/// What systemd runs before the kubelet of a control plane that joins.
pub const JOIN_DROP_IN: &str = "/run/systemd/system/kubelet.service.d/20-quorate-join.conf";

/// A program of a release, with or without its `v`.
#[must_use]
pub fn program(release: &str, name: &str) -> String {
    format!("{RELEASES}/{}/bin/{name}", release.trim_start_matches('v'))
}
