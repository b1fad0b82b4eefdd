//! Settings of the control plane's components: API server, controller manager and scheduler.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Settings of the API servers.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct ApiServer {
    /// The audit log, which records who changed what. New clusters have an audit log even if this
    /// field is omitted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub audit: Option<Audit>,
    /// Encryption of Secrets in etcd and in its snapshots.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub encryption: Option<Encryption>,
    /// User authentication through an OpenID Connect provider.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub oidc: Option<Oidc>,
    /// The default Pod Security Standard for namespaces that do not set one with a label.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pod_security: Option<PodSecurity>,
    /// Additional arguments for `kube-apiserver`, without the leading `--`.
    #[serde(skip_serializing_if = "ExtraArgs::is_empty")]
    pub extra_args: ExtraArgs,
    /// Additional host paths to mount in the pod of the component.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub extra_volumes: Vec<ExtraVolume>,
}

impl ApiServer {
    /// The `kube-apiserver` arguments that are set by fields other than `extraArgs`.
    #[must_use]
    pub fn arguments_of_fields(&self) -> Vec<&'static str> {
        let mut names = Vec::new();
        if self.audit.as_ref().is_some_and(Audit::is_on) {
            names.extend([
                "audit-log-maxage",
                "audit-log-maxbackup",
                "audit-log-maxsize",
                "audit-log-path",
                "audit-policy-file",
            ]);
        }
        if self.encryption.is_some() {
            names.extend([
                "encryption-provider-config",
                "encryption-provider-config-automatic-reload",
            ]);
        }
        if let Some(oidc) = &self.oidc {
            names.extend(["oidc-client-id", "oidc-issuer-url"]);
            for (name, field) in [
                ("oidc-ca-file", &oidc.ca),
                ("oidc-groups-claim", &oidc.groups_claim),
                ("oidc-groups-prefix", &oidc.groups_prefix),
                ("oidc-username-claim", &oidc.username_claim),
                ("oidc-username-prefix", &oidc.username_prefix),
            ] {
                names.extend(field.as_ref().map(|_| name));
            }
        }
        if self.pod_security.is_some() {
            names.push("admission-control-config-file");
        }
        names
    }
}

/// Settings of the controller manager or the scheduler.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct ControlPlaneComponent {
    /// Additional arguments for the component, without the leading `--`.
    #[serde(skip_serializing_if = "ExtraArgs::is_empty")]
    pub extra_args: ExtraArgs,
    /// Additional host paths to mount in the pod of the component.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub extra_volumes: Vec<ExtraVolume>,
}

/// Arguments in kubeadm's format: a map, or a list in which a name may appear more than once.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum ExtraArgs {
    /// Each argument is a field (`v1beta3`).
    Map(BTreeMap<String, String>),
    /// Each argument is an element with `name` and `value` (`v1beta4`).
    List(Vec<ExtraArg>),
}

/// One argument.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ExtraArg {
    /// The name of the argument, without the leading `--`.
    pub name: String,
    /// The value, as a string.
    pub value: String,
}

impl Default for ExtraArgs {
    fn default() -> Self {
        Self::Map(BTreeMap::new())
    }
}

impl ExtraArgs {
    /// Whether there are no arguments.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.pairs().is_empty()
    }

    /// The names and values, in order.
    #[must_use]
    pub fn pairs(&self) -> Vec<(&str, &str)> {
        match self {
            Self::Map(map) => map
                .iter()
                .map(|(name, value)| (&**name, &**value))
                .collect(),
            Self::List(list) => list.iter().map(|arg| (&*arg.name, &*arg.value)).collect(),
        }
    }
}

/// A host path to mount in the pod of a component, in kubeadm's format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ExtraVolume {
    /// The name of the volume.
    pub name: String,
    /// The path on each control plane node.
    pub host_path: String,
    /// The path in the pod.
    pub mount_path: String,
    /// If `true`, the volume is mounted read-only.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub read_only: bool,
    /// The type of the host path, which is checked or created before it is mounted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub path_type: Option<HostPathType>,
}

/// The type of a Kubernetes `hostPath` volume.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum HostPathType {
    /// A directory, which is created if it does not exist.
    DirectoryOrCreate,
    /// A directory.
    Directory,
    /// A file, which is created if it does not exist.
    FileOrCreate,
    /// A file.
    File,
    /// A Unix socket.
    Socket,
    /// A character device.
    CharDevice,
    /// A block device.
    BlockDevice,
}

/// The audit log. Each control plane node logs the requests that it has served in
/// `/var/log/kubernetes/audit`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Audit {
    /// The audit level for changes. `None` turns the log off. Secrets and tokens are never logged
    /// above the `Metadata` level.
    pub level: AuditLevel,
    /// Rules in the format of an `audit.k8s.io/v1` `Policy`. They are evaluated before Quorate's
    /// own rules.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rules: Vec<serde_json::Value>,
    /// The number of days to keep a log file.
    pub max_age: u32,
    /// The number of rotated log files to keep.
    pub max_backups: u32,
    /// The size in megabytes at which a log file is rotated.
    pub max_size: u32,
}

impl Default for Audit {
    /// The smallest retention and size limits that the CIS benchmark accepts.
    fn default() -> Self {
        Self {
            level: AuditLevel::Metadata,
            rules: Vec::new(),
            max_age: 30,
            max_backups: 10,
            max_size: 100,
        }
    }
}

impl Audit {
    /// Whether anything is logged.
    #[must_use]
    pub fn is_on(&self) -> bool {
        self.level != AuditLevel::None
    }
}

/// A Kubernetes audit level.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum AuditLevel {
    /// Logs nothing.
    None,
    /// Logs who requested what, and when.
    Metadata,
    /// Logs the metadata and the request body.
    Request,
    /// Logs the metadata, the request body and the response body.
    RequestResponse,
}

/// Encryption at rest. The keys are generated on the control plane nodes and rotated together with
/// their certificates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct Encryption {
    /// The encryption provider that is used to write Secrets.
    pub provider: EncryptionProvider,
}

/// The Kubernetes encryption provider with which the API server writes Secrets to etcd.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum EncryptionProvider {
    /// Encrypted with XSalsa20 and Poly1305.
    #[default]
    Secretbox,
    /// No encryption. If the cluster has used encryption, apply this value before you remove the
    /// field.
    Identity,
}

/// An OpenID Connect provider. Omitted fields use the defaults of `kube-apiserver`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Oidc {
    /// The URL of the issuer, which must begin with `https://`.
    pub issuer_url: String,
    /// The client ID that tokens must be issued for.
    pub client_id: String,
    /// The token claim that contains the username.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub username_claim: Option<String>,
    /// The prefix that is added to usernames to prevent clashes with other users. Use `-` for no
    /// prefix.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub username_prefix: Option<String>,
    /// The token claim that contains the user's groups.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups_claim: Option<String>,
    /// The prefix that is added to each group name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups_prefix: Option<String>,
    /// The CA certificate of the provider, in PEM format. Defaults to the CAs of the operating
    /// system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca: Option<String>,
}

/// The Pod Security Standard of namespaces without a label `pod-security.kubernetes.io/...`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields, default)]
pub struct PodSecurity {
    /// Pods that violate this level are rejected.
    pub enforce: PodSecurityLevel,
    /// Pods that violate this level are annotated in the audit log.
    pub audit: PodSecurityLevel,
    /// Users get a warning when they create pods that violate this level.
    pub warn: PodSecurityLevel,
    /// Namespaces that are exempt, in addition to those of Kubernetes, the network plugin and the
    /// storage system.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub exempt_namespaces: Vec<String>,
}

impl Default for PodSecurity {
    fn default() -> Self {
        Self {
            enforce: PodSecurityLevel::Baseline,
            audit: PodSecurityLevel::Restricted,
            warn: PodSecurityLevel::Restricted,
            exempt_namespaces: Vec::new(),
        }
    }
}

/// The Pod Security Standards of Kubernetes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum PodSecurityLevel {
    /// Everything is allowed.
    Privileged,
    /// Prevents known privilege escalations.
    Baseline,
    /// Enforces the best practices for pod hardening.
    Restricted,
}
