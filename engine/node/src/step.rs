//! The steps that a procedure sends to a node, and the node's responses.

use crate::files::{FileChange, NodeFiles};
use crate::static_pod::Component;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::ApiError;
use serde_json::Value;
use std::path::PathBuf;
use std::pin::Pin;

/// The future of a response.
pub type Pending<'a, T = ()> = Pin<Box<dyn Future<Output = Result<T, ApiError>> + Send + 'a>>;

/// Executes the steps of one procedure on one node.
pub trait NodeDriver: Send {
    /// Executes a step. `title` describes the procedure, for messages. After an error it is unknown how much of the
    /// step was done, and the procedure stops. A command that fails does not count as an error.
    fn step<'a>(&'a mut self, title: &'static str, step: &'a NodeStep)
    -> Pending<'a, NodeResponse>;
}

/// The result of a step.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeResponse {
    /// When the step finished, since the Unix epoch.
    pub at: Time,
    /// Whether the step's command failed.
    pub has_failed: bool,
    /// The standard output of the command, which may be secret.
    pub output: String,
    /// The command's standard error, with tokens and keys removed.
    pub errors: String,
    /// The result of [`NodeStep::Read`].
    pub files: NodeFiles,
}

/// One operation on a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NodeStep {
    /// Reads the files that match shell patterns.
    Read {
        /// The directory of a lock to take. This step and all later ones wait while another procedure, or a leftover
        /// process of an interrupted procedure, holds the lock.
        lock: Option<String>,
        /// The files whose content is needed.
        texts: Vec<String>,
        /// Files and directories for which only their existence and link targets are needed.
        names: Vec<String>,
    },
    /// Changes files, in this order.
    Change(Vec<FileChange>),
    /// Sleeps for this duration.
    Pause(Span),
    /// Runs kubeadm.
    Kubeadm(KubeadmRun),
    /// Sends a request to Kubernetes.
    Api(ApiRoute, ClusterRequest),
    /// Fails unless a static pod passes kubeadm's probe, at its default port.
    Probe(Component),
    /// Fails unless the kubelet reports on its default port that it is healthy.
    ProbeKubelet,
    /// Prints the tail of a static pod's log, or of the kubelet's log for `None`.
    Log(Option<Component>),
    /// Prints the node's time in Kubernetes' format, and restarts the kubelet.
    RestartKubelet {
        /// Whether to use SIGKILL, which is safe. A kubelet that has just started ignores SIGTERM for five seconds.
        kill: bool,
    },
    /// Makes systemd reload its units.
    ReloadUnits,
    /// Takes the named API server out of the node's proxy, and closes the proxy's connections to it. The health checks
    /// of load balancers and other nodes then fail for this server too.
    DisableServer(String),
    /// Puts the named API server back into the proxy, and prints the proxy's statistics.
    EnableServer(String),
    /// Kills the API server that has this address.
    KillApiServer(String),
    /// Schedules steps that the node runs by itself if Quorate does not return. A reboot cancels them.
    Failsafe {
        /// The failsafe's name. It replaces an earlier failsafe with the same name.
        name: &'static str,
        /// The delay before the steps run.
        after: Span,
        /// The steps run only if this file exists at that time.
        condition: String,
        /// The steps to run.
        steps: Vec<NodeStep>,
    },
    /// Fails unless there is a program of this name.
    FindProgram(&'static str),
    /// Prints the images of the container runtime, one per line.
    ListImages,
    /// Prints 32 random bytes in base64.
    Random,
    /// Operates on etcd's data.
    Etcd(EtcdStep),
    /// Operates on the operating system.
    System(SystemStep),
}

/// A step that concerns the operating system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SystemStep {
    /// Prints four words: the boot ID, a digest of the installed packages, `yes` if running programs use files that
    /// updates have replaced, and the number of pending security updates.
    ReadFacts,
    /// Installs security updates.
    InstallUpdates,
    /// Responds, and then reboots the machine.
    Reboot,
}

/// A step that concerns the data of an etcd member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EtcdStep {
    /// Fails while etcd has the database at this path open.
    IsStopped(String),
    /// Uploads a snapshot from the machine that runs Quorate to a path. Fails if its checksum does not match.
    Upload(PathBuf, String),
    /// Runs `etcdutl snapshot`.
    Tool {
        /// The member's image, for a machine that does not have the binary.
        image: Option<String>,
        /// The only directory that the tool needs.
        dir: String,
        /// The arguments after `snapshot`.
        arguments: Vec<String>,
    },
}

/// One run of kubeadm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KubeadmRun {
    /// The purpose of the run.
    pub command: KubeadmCommand,
    /// The release whose kubeadm binary is used, if it is installed.
    pub release: String,
    /// The arguments, except `--config` and `--kubeconfig`.
    pub arguments: Vec<String>,
    /// The content of `--config`, which may be secret.
    pub config: Option<String>,
    /// The content of `--kubeconfig`.
    pub kubeconfig: Option<String>,
    /// The changes that the node makes after kubeadm succeeds, even if the caller is no longer waiting.
    pub on_success: Vec<FileChange>,
}

/// A certificate for a client of the API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientCertificate {
    /// The user.
    pub name: String,
    /// The user's groups.
    pub groups: Vec<String>,
    /// The validity period.
    pub validity: Span,
}

impl ClientCertificate {
    /// Returns the certificate with which a node's kubelet authenticates to the API servers.
    #[must_use]
    pub fn of_kubelet(node: &str) -> Self {
        Self {
            name: format!("system:node:{node}"),
            groups: vec!["system:nodes".to_owned()],
            validity: Span::from_secs(365 * 24 * 3_600),
        }
    }
}

/// The purpose of a kubeadm run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KubeadmCommand {
    /// Prints kubeadm's version.
    Version,
    /// Prints the images of a configuration.
    ListImages,
    /// Prints a join command with a token for the named node.
    CreateToken(String),
    /// Stores the shared control plane certificates in the cluster, encrypted.
    UploadCertificates,
    /// Prints a kubeconfig with a new certificate.
    Issue(ClientCertificate),
    /// Initialises the cluster, skipping these phases.
    Init(Vec<&'static str>),
    /// Joins the cluster.
    Join,
    /// Undoes an init or a join. etcd members are removed by other calls.
    Reset,
    /// Upgrades the first control plane node and the cluster.
    UpgradeCluster,
    /// Upgrades another node.
    UpgradeNode,
    /// Stores kubeadm's configuration in the cluster.
    UploadConfig,
    /// Stores the settings of all kubelets in the cluster.
    UploadKubeletConfig,
    /// Fetches the stored kubelet settings for this node's kubelet.
    FetchKubeletConfig,
    /// Writes the objects of kube-proxy.
    InstallKubeProxy,
    /// Writes the static pods of a configuration, without etcd's, to [`crate::paths::RENDERED_PODS`].
    RenderPods,
    /// Creates the certificate or CA with this name.
    MakeCertificate(&'static str),
    /// Renews the certificates of this control plane node.
    RenewCertificates,
}

impl KubeadmCommand {
    /// Whether the command changes the node. If so, it finishes even if Quorate disconnects, and its output is a log.
    #[must_use]
    pub fn changes_node(&self) -> bool {
        !matches!(
            self,
            Self::Version
                | Self::ListImages
                | Self::CreateToken(_)
                | Self::UploadCertificates
                | Self::Issue(_)
        )
    }
}

/// How a node reaches the API.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ApiRoute {
    /// As the administrator, at the node's own API server.
    Local,
    /// As the administrator, through the node's proxy to all API servers.
    Proxy,
    /// With the kubeconfig of the node's kubelet.
    Kubelet,
}

/// A reference to a Kubernetes object.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClusterObject {
    /// The resource type, such as `configmaps`.
    pub resource: String,
    /// Its namespace, if it has one.
    pub namespace: Option<String>,
    /// Its name.
    pub name: String,
}

impl ClusterObject {
    /// Returns a reference to a namespaced object.
    #[must_use]
    pub fn new(resource: &str, namespace: &str, name: &str) -> Self {
        Self {
            resource: resource.to_owned(),
            namespace: Some(namespace.to_owned()),
            name: name.to_owned(),
        }
    }

    /// Returns a reference to a Node.
    #[must_use]
    pub fn node(name: &str) -> Self {
        Self {
            namespace: None,
            ..Self::new("nodes", "", name)
        }
    }
}

/// A request to Kubernetes. A request for a missing object fails with `(NotFound)` on standard error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterRequest {
    /// Prints `ok` if the API server is ready.
    IsReady,
    /// Prints an object of the core group as JSON.
    Get(ClusterObject),
    /// Changes an object by a JSON merge patch.
    Patch(ClusterObject, Value),
    /// Deletes an object of the core group.
    Delete(ClusterObject),
    /// Waits up to three seconds for the named node to be ready. Polling would use half a CPU core.
    AwaitReady(String),
    /// Restarts the pods of kube-proxy, node by node.
    RestartKubeProxy,
    /// Prints the images of all etcd members, one per line.
    ListEtcdImages,
    /// Prints a line for each Deployment, DaemonSet and StatefulSet: kind, namespace, name, and the annotation
    /// `quorate.dev/authorities` of its pods. Ceph's OSDs and monitors are left out: each is a Deployment of its own,
    /// so all would stop together, and none uses the API.
    ListWorkloads,
    /// Prints the same columns for pods, with their owner's kind, followed by their phase and `creationTimestamp`.
    ListPods,
    /// Prints the metric in which the API server reports the encryption keys that it has loaded (since 1.34).
    KeysInUse,
    /// Rewrites every Secret unchanged, to re-encrypt it. A concurrent update or deletion serves the same purpose.
    RewriteSecrets,
}
