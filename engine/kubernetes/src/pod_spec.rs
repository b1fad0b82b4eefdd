//! The spec of a pod, or of a controller's template, in the scheduler's terms.

mod affinity;
mod containers;
mod resources;
mod security;
mod volumes;

pub(crate) use containers::ContainerStatus;
pub use containers::{ContainerImage, ImagePull};
pub use resources::{ContainerLifetime, peak_of_containers};
pub(crate) use resources::{PodResources, Resources};
pub(crate) use security::Violations;

use crate::metadata::Metadata;
use crate::quantity::Quantities;
use crate::settings::Settings;
use affinity::{Affinity, RawSpread, RawToleration};
use containers::Container;
use quorate_manifest::time::Span;
use quorate_placement::{LabelSelector, Labels, PodTemplate};
use security::{Named, SecurityContext};
use serde::Deserialize;
use std::sync::Arc;
use volumes::PodVolume;

/// AWS Fargate creates a node for each pod of this scheduler.
const FARGATE: &str = "fargate-scheduler";

/// The schedulers that Quorate can model. GKE's is kube-scheduler with a preference for full nodes.
const KNOWN_SCHEDULERS: [&str; 4] = [
    "",
    "default-scheduler",
    "gke.io/optimize-utilization-scheduler",
    FARGATE,
];

/// The modeled fields of a pod's spec.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct PodSpec {
    /// The scheduling rules that need no other objects.
    pub template: PodTemplate,
    /// The claims that it mounts.
    pub claims: Vec<String>,
    /// The StorageClass of each generic ephemeral volume, or `None` for the default class.
    pub ephemeral_classes: Vec<Option<String>>,
    /// The name of an inline volume that only one node can attach.
    pub inline_disk: Option<String>,
    /// The `nodeName` of a template, which bypasses the scheduler.
    pub pinned_node: Option<String>,
    /// Its `terminationGracePeriodSeconds`.
    pub grace: Span,
    /// The longest initial delay of its startup and readiness probes.
    pub probe_delay: Span,
    /// A description of each setting that Quorate cannot model, such as "it has scheduling gates". Any such setting
    /// makes the pod's verdict unknown.
    pub unknown_rules: Vec<String>,
    /// Whether one of the unknown rules is a toleration, which is therefore missing from the template.
    pub has_unknown_toleration: bool,
    /// Its modeled annotations.
    pub annotations: Labels,
    /// Its containers, without init containers.
    pub containers: Vec<ContainerImage>,
    /// Whether its `restartPolicy` is `Never` or `OnFailure`.
    pub runs_once: bool,
    /// The host paths in which it can store data.
    pub host_paths: Vec<String>,
    /// The names of the inline network file systems, whose location is unknown.
    pub shared_volumes: Vec<String>,
    /// The server of each NFS volume in `shared_volumes`, by the name of the volume.
    pub nfs_servers: Vec<(String, String)>,
    /// The registries from which its node pulls its images.
    pub pulls: Vec<ImagePull>,
    /// Whether it does not use the cluster's DNS.
    pub has_own_dns: bool,
    /// The server addresses and ConfigMaps that the pod's configuration refers to.
    pub(crate) settings: Arc<Settings>,
    /// Whether AWS Fargate creates a node for it.
    pub is_fargate: bool,
    pub(crate) resources: PodResources,
    /// The pod's violations of the Pod Security Standards.
    pub(crate) violations: Violations,
    /// `Some` until the numeric priority is known. The inner value is the `priorityClassName`, if the pod has one.
    pub(crate) unresolved_priority: Option<Option<String>>,
    /// Each non-empty `namespaceSelector`, with the index of its pod affinity or anti-affinity term.
    pub(crate) namespace_selectors: Vec<(usize, LabelSelector)>,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct RawPodSpec {
    pub(crate) node_name: Option<String>,
    containers: Vec<Container>,
    init_containers: Vec<Container>,
    resources: Resources,
    overhead: Quantities,
    host_network: bool,
    node_selector: Labels,
    affinity: Affinity,
    tolerations: Vec<RawToleration>,
    topology_spread_constraints: Vec<RawSpread>,
    priority: Option<i32>,
    priority_class_name: Option<String>,
    preemption_policy: String,
    volumes: Vec<PodVolume>,
    termination_grace_period_seconds: Option<i32>,
    scheduler_name: String,
    runtime_class_name: Option<String>,
    restart_policy: String,
    dns_policy: String,
    #[serde(rename = "hostPID")]
    host_pid: bool,
    #[serde(rename = "hostIPC")]
    host_ipc: bool,
    host_users: Option<bool>,
    os: Named,
    security_context: SecurityContext,
}

impl RawPodSpec {
    pub(crate) fn into_spec(mut self, namespace: &str, metadata: Metadata) -> PodSpec {
        let resources = self.take_resources();
        let tolerations = self.tolerations.iter().filter_map(RawToleration::parse);
        let mut spec = PodSpec {
            template: PodTemplate {
                namespace: namespace.to_owned(),
                labels: metadata.labels,
                requests: resources.requests(),
                host_ports: self.host_ports(),
                tolerations: tolerations.collect(),
                priority: self.priority.unwrap_or(0),
                never_preempts: self.preemption_policy == "Never",
                ..PodTemplate::default()
            },
            grace: seconds(self.termination_grace_period_seconds.unwrap_or(30)),
            probe_delay: self.probe_delay(),
            unknown_rules: self.unknown_rules(),
            has_unknown_toleration: self.has_unknown_toleration(),
            annotations: metadata.annotations,
            runs_once: matches!(self.restart_policy.as_str(), "Never" | "OnFailure"),
            host_paths: self.host_paths(),
            pulls: self.pulls(),
            has_own_dns: match self.dns_policy.as_str() {
                "" | "ClusterFirst" => self.host_network,
                policy => policy != "ClusterFirstWithHostNet",
            },
            is_fargate: self.scheduler_name == FARGATE,
            resources,
            violations: self.violations(),
            containers: self
                .containers
                .into_iter()
                .map(Container::into_image)
                .collect(),
            unresolved_priority: self.priority.is_none().then_some(self.priority_class_name),
            pinned_node: self.node_name.filter(|node| !node.is_empty()),
            ..PodSpec::default()
        };
        spec.template.node_selector = self.node_selector;
        let spread = self.topology_spread_constraints.into_iter();
        spec.template.spread = spread.map(RawSpread::into_constraint).collect();
        self.affinity.apply_to(&mut spec);
        for volume in self.volumes {
            volume.apply_to(&mut spec);
        }
        spec
    }

    fn has_unknown_toleration(&self) -> bool {
        self.tolerations.iter().any(|one| one.parse().is_none())
    }

    fn unknown_rules(&self) -> Vec<String> {
        let mut rules = Vec::new();
        if !KNOWN_SCHEDULERS.contains(&self.scheduler_name.as_str()) {
            rules.push(format!("it uses the scheduler {}", self.scheduler_name));
        }
        // Admission always sets `priority`. If it is missing, the RuntimeClass's overhead and node selector, which
        // admission also adds, are missing too.
        if let (Some(class), None) = (&self.runtime_class_name, self.priority) {
            rules.push(format!("it uses the RuntimeClass {class}"));
        }
        if self.has_unknown_toleration() {
            rules.push("it has a toleration that compares numbers".to_owned());
        }
        rules
    }
}

fn seconds(seconds: i32) -> Span {
    Span::from_secs(u64::try_from(seconds).unwrap_or(0))
}
