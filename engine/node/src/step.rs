//! What a procedure asks of a node, and what the node answers.

use crate::files::{FileChange, NodeFiles};
use crate::static_pod::Component;
use quorate_manifest::time::{Span, Time};
use quorate_model::call::ApiError;
use serde_json::Value;
use std::path::PathBuf;
use std::pin::Pin;

/// An answer that is under way.
pub type Pending<'a, T = ()> = Pin<Box<dyn Future<Output = Result<T, ApiError>> + Send + 'a>>;

/// Carries out the steps of one procedure on one node.
pub trait NodeDriver: Send {
    /// Carries out a step. `title` says what the procedure does, for messages. After an error nobody knows how
    /// much of the step was done, and the procedure ends. A command that fails is no such error.
    fn step<'a>(&'a mut self, title: &'static str, step: &'a NodeStep)
    -> Pending<'a, NodeResponse>;
}

/// What a step has found.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NodeResponse {
    /// Its end, since the Unix epoch.
    pub at: Time,
    /// Whether its command has failed.
    pub has_failed: bool,
    /// The standard output of the command, which may be secret.
    pub output: String,
    /// Its standard error, without tokens and keys.
    pub errors: String,
    /// What [`NodeStep::Read`] has found.
    pub files: NodeFiles,
}

/// One thing that happens on a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NodeStep {
    /// Reads files, by patterns of the shell.
    Read {
        /// A folder with a lock. This step and all later ones wait until nothing else has it: neither another
        /// procedure, nor what is left of an interrupted one.
        lock: Option<String>,
        /// The files whose content is needed.
        texts: Vec<String>,
        /// Files and folders of which it only matters that they exist, and where links lead.
        names: Vec<String>,
    },
    /// Changes files, in this order.
    Change(Vec<FileChange>),
    /// Lets time pass.
    Pause(Span),
    /// Runs kubeadm.
    Kubeadm(KubeadmRun),
    /// Sends a request to Kubernetes.
    Api(ApiRoute, ClusterRequest),
    /// Fails unless a static pod passes kubeadm's probe, at its default port.
    Probe(Component),
    /// Fails unless the kubelet says at its default port that it is healthy.
    ProbeKubelet,
    /// Prints the end of the log of a static pod, or else of the kubelet.
    Log(Option<Component>),
    /// Prints the node's time as Kubernetes writes it, and restarts the kubelet.
    RestartKubelet {
        /// With SIGKILL, which does it no harm. A kubelet that has just started ignores SIGTERM for five seconds.
        kill: bool,
    },
    /// Lets systemd read its units again.
    ReloadUnits,
    /// Takes the API server of this name out of the node's proxy, which load balancers and other nodes notice, and
    /// closes the proxy's connections to it.
    SetAside(String),
    /// Takes it back, and prints the proxy's statistics.
    UseServer(String),
    /// Kills the API server that has this address.
    KillApiServer(String),
    /// Leaves steps on the node that it takes by itself, in case that Quorate does not return. A reboot cancels them.
    Failsafe {
        /// It replaces an earlier one of this name.
        name: &'static str,
        /// When they are taken.
        after: Span,
        /// They are taken only if this file exists then.
        condition: String,
        /// What it does.
        steps: Vec<NodeStep>,
    },
    /// Fails unless there is a program of this name.
    FindProgram(&'static str),
    /// Prints the images of the container runtime, one a line.
    ListImages,
    /// Prints the base64 of 32 random bytes.
    Random,
    /// Works on the data of etcd.
    Etcd(EtcdStep),
    /// Works on the operating system.
    System(SystemStep),
}

/// Work on the operating system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SystemStep {
    /// Prints four words: the identity of this boot, a digest of the installed packages, `yes` if programs run with
    /// files that updates have replaced, and the number of security updates that the machine lacks.
    Look,
    /// Installs security updates.
    InstallUpdates,
    /// Reboots the machine, after the answer.
    Reboot,
}

/// Work on the data of a member of etcd.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EtcdStep {
    /// Fails while etcd has the database at this path open.
    IsStopped(String),
    /// Stores a snapshot of Quorate's own machine at a path. Fails if its checksum does not match.
    Upload(PathBuf, String),
    /// Runs `etcdutl snapshot`.
    Tool {
        /// The image of the member, for a machine without the program.
        image: Option<String>,
        /// The only folder that it needs.
        folder: String,
        /// What follows `snapshot`.
        arguments: Vec<String>,
    },
}

/// One run of kubeadm.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KubeadmRun {
    /// What it does.
    pub command: KubeadmCommand,
    /// The release whose program is used, if that is installed.
    pub release: String,
    /// Its arguments, without those for the next two files.
    pub arguments: Vec<String>,
    /// The content of `--config`, which may be secret.
    pub config: Option<String>,
    /// The content of `--kubeconfig`.
    pub kubeconfig: Option<String>,
    /// What the node changes when kubeadm has succeeded, even if nobody waits for it any more.
    pub then: Vec<FileChange>,
}

/// A certificate for a client of the API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientCertificate {
    /// The user.
    pub name: String,
    /// Its groups.
    pub groups: Vec<String>,
    /// How long it is valid.
    pub valid: Span,
}

impl ClientCertificate {
    /// The one with which the kubelet of a node reports to the API servers.
    #[must_use]
    pub fn of_kubelet(node: &str) -> Self {
        Self {
            name: format!("system:node:{node}"),
            groups: vec!["system:nodes".to_owned()],
            valid: Span::from_secs(365 * 24 * 3_600),
        }
    }
}

/// What kubeadm is run for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KubeadmCommand {
    /// Prints its release.
    Version,
    /// Prints the images of a configuration.
    ListImages,
    /// Prints a command with a token for the join of this node.
    CreateToken(String),
    /// Stores the certificates that control planes share in the cluster, encrypted.
    UploadCertificates,
    /// Prints a kubeconfig with a new certificate.
    Issue(ClientCertificate),
    /// Initialises the cluster, without these phases.
    Init(Vec<&'static str>),
    /// Joins the cluster.
    Join,
    /// Undoes an init or a join. Members of etcd are removed by other calls.
    Reset,
    /// Upgrades the first control plane and the cluster.
    UpgradeCluster,
    /// Upgrades another node.
    UpgradeNode,
    /// Stores its configuration in the cluster.
    UploadConfig,
    /// Stores the settings of all kubelets in the cluster.
    UploadKubeletConfig,
    /// Gives the kubelet here these settings.
    FetchKubeletConfig,
    /// Writes the objects of kube-proxy.
    InstallKubeProxy,
    /// Writes the static pods of a configuration, without etcd's, to [`crate::paths::RENDERED_PODS`].
    RenderPods,
    /// Makes the certificate or the authority of this name.
    MakeCertificate(&'static str),
    /// Issues the certificates of this control plane again.
    RenewCertificates,
}

impl KubeadmCommand {
    /// Whether it changes the node. It then runs to its end even if nobody waits for it, and its output is its log.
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
    /// As the administrator, at its own API server.
    Local,
    /// As the administrator, through its proxy to all API servers.
    Proxy,
    /// With the kubeconfig of its kubelet.
    Kubelet,
}

/// An object of Kubernetes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ClusterObject {
    /// Its resource: `configmaps`.
    pub resource: String,
    /// Its namespace, if it has one.
    pub namespace: Option<String>,
    /// Its name.
    pub name: String,
}

impl ClusterObject {
    /// One in a namespace.
    #[must_use]
    pub fn new(resource: &str, namespace: &str, name: &str) -> Self {
        Self {
            resource: resource.to_owned(),
            namespace: Some(namespace.to_owned()),
            name: name.to_owned(),
        }
    }

    /// A node.
    #[must_use]
    pub fn node(name: &str) -> Self {
        Self {
            namespace: None,
            ..Self::new("nodes", "", name)
        }
    }
}

/// A request to Kubernetes. One for an object that is missing fails, with `(NotFound)` in its errors.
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
    /// Waits up to three seconds until this node is ready. Polling would use half a processor.
    AwaitReady(String),
    /// Restarts the pods of kube-proxy, node by node.
    RestartKubeProxy,
    /// Prints the images of all members of etcd, one a line.
    ListEtcdImages,
    /// Prints a line for each Deployment, DaemonSet and StatefulSet: kind, namespace, name, and the annotation
    /// `quorate.dev/authorities` of its pods. Ceph's OSDs and monitors are left out: each is a Deployment of its own,
    /// so all would stop together, and none uses the API.
    ListWorkloads,
    /// The same for pods, with the kind of their owner, and at the end their phase and `creationTimestamp`.
    ListPods,
    /// Prints the metric by which the API server names the keys for encryption that it has read (since 1.34).
    KeysInUse,
    /// Writes every Secret again as it is. Who changes or deletes one meanwhile has done the same.
    RewriteSecrets,
}
