//! Services and disruption budgets: objects that select pods.

use crate::error::ReadError;
use crate::metadata::{Name, Object, OwnerReference};
use crate::stream::RawObject;
use quorate_manifest::manifest::{BudgetRule, PodAmount, ServiceRouting};
use quorate_placement::{LabelSelector, Labels, Protocol};
use serde::Deserialize;

/// The annotations that control Topology Aware Routing.
const TOPOLOGY_ANNOTATIONS: [&str; 2] = [
    "service.kubernetes.io/topology-aware-hints",
    "service.kubernetes.io/topology-mode",
];

/// A Service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Service {
    /// The line at which it starts in the input.
    pub line: usize,
    /// The selector of its backends, or `None` if they are defined in another way.
    pub selector: Option<LabelSelector>,
    /// Its labels.
    pub labels: Labels,
    /// The subset of its annotations that Quorate uses.
    pub annotations: Labels,
    /// Its controller.
    pub owner: Option<OwnerReference>,
    /// Its type.
    pub kind: ServiceType,
    /// Its ports.
    pub ports: Vec<ServicePort>,
    /// Its cluster IP, if it has one yet.
    pub cluster_ip: Option<String>,
    /// Whether it is headless (`clusterIP: None`).
    pub is_headless: bool,
    /// The implementation of its load balancer, or `None` for the default.
    pub load_balancer_class: Option<String>,
    /// Whether pods reach only the backends on their own node.
    pub is_node_local: bool,
    /// Whether its node ports forward only to the backends on the same node.
    pub is_external_traffic_local: bool,
    /// The backends that it prefers, or `None` if the topology hints that Quorate's failover agents write decide that.
    pub distribution: Option<ServiceRouting>,
}

/// How a Service is exposed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
pub enum ServiceType {
    /// Inside the cluster.
    #[default]
    #[serde(alias = "")]
    ClusterIP,
    /// On a port of every node.
    NodePort,
    /// Through a load balancer.
    LoadBalancer,
    /// As an alias in DNS.
    ExternalName,
}

/// A port of a Service.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ServicePort {
    /// The port that clients use.
    pub port: u16,
    /// The port on the nodes, or `None` if Kubernetes has yet to choose it.
    pub node_port: Option<u16>,
    /// Its protocol.
    pub protocol: Protocol,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct ServiceSpec {
    r#type: ServiceType,
    ports: Vec<ServicePort>,
    #[serde(rename = "clusterIP")]
    cluster_ip: String,
    load_balancer_class: Option<String>,
    internal_traffic_policy: String,
    external_traffic_policy: String,
    publish_not_ready_addresses: bool,
    traffic_distribution: Option<String>,
    selector: Labels,
}

impl ServiceSpec {
    /// The backends that the Service prefers, or `None` if topology hints decide. A headless Service may use any pod,
    /// because its clients choose one themselves. So may a Service with Topology Aware Routing, which overrides
    /// `trafficDistribution` but is turned off whenever zones are unbalanced.
    fn distribution(&self, annotations: &Labels) -> Option<ServiceRouting> {
        let mode = TOPOLOGY_ANNOTATIONS
            .iter()
            .find_map(|key| annotations.get(*key));
        if self.cluster_ip == "None" || mode.is_some_and(|it| it.eq_ignore_ascii_case("auto")) {
            return Some(ServiceRouting::AnyPod);
        }
        let accepts_hints = mode.is_none()
            && !self.publish_not_ready_addresses
            && self.internal_traffic_policy != "Local";
        match self.traffic_distribution.as_deref() {
            Some("PreferSameNode") => Some(ServiceRouting::PreferSameNode),
            Some("PreferSameZone" | "PreferClose") => Some(ServiceRouting::PreferSameZone),
            None if accepts_hints => None,
            _ => Some(ServiceRouting::AnyPod),
        }
    }
}

impl Service {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(Name, Self), ReadError> {
        let Object { metadata, spec, .. }: Object<ServiceSpec> = raw.parse()?;
        let selects = !spec.selector.is_empty() && spec.r#type != ServiceType::ExternalName;
        let distribution = spec.distribution(&metadata.annotations);
        let ports = spec.ports.into_iter().map(|port| ServicePort {
            node_port: port.node_port.filter(|it| *it != 0),
            ..port
        });
        let service = Self {
            line: raw.line,
            selector: selects.then(|| LabelSelector::of(spec.selector)),
            labels: metadata.labels.clone(),
            annotations: metadata.annotations.clone(),
            owner: metadata.owner(),
            kind: spec.r#type,
            ports: ports.collect(),
            is_headless: spec.cluster_ip == "None",
            cluster_ip: Some(spec.cluster_ip).filter(|it| !matches!(it.as_str(), "" | "None")),
            load_balancer_class: spec.load_balancer_class,
            is_node_local: spec.internal_traffic_policy == "Local",
            is_external_traffic_local: spec.external_traffic_policy == "Local",
            distribution,
        };
        Ok((metadata.name(), service))
    }
}

/// A PodDisruptionBudget.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodDisruptionBudget {
    /// The line at which it starts in the input.
    pub line: usize,
    /// The selector of its pods. `None` selects no pod.
    pub selector: Option<LabelSelector>,
    /// Its `minAvailable` or `maxUnavailable`.
    pub rule: BudgetRule,
    /// Its `status.expectedPods`: the desired number of pods, if Kubernetes has counted them.
    pub expected: Option<u32>,
    /// Its labels.
    pub labels: Labels,
    /// The subset of its annotations that Quorate uses.
    pub annotations: Labels,
    /// Its controller.
    pub owner: Option<OwnerReference>,
    /// Whether a drain can always evict the pods that are not ready.
    pub always_evicts_unhealthy: bool,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct BudgetSpec {
    selector: Option<LabelSelector>,
    min_available: Option<PodAmount>,
    max_unavailable: Option<PodAmount>,
    unhealthy_pod_eviction_policy: String,
}

#[derive(Deserialize, Default)]
#[serde(default, rename_all = "camelCase")]
struct BudgetStatus {
    expected_pods: u32,
}

impl PodDisruptionBudget {
    pub(crate) fn read(raw: &RawObject<'_>) -> Result<(Name, Self), ReadError> {
        let budget: Object<BudgetSpec, BudgetStatus> = raw.parse()?;
        let rule = match (budget.spec.max_unavailable, budget.spec.min_available) {
            (Some(amount), _) => BudgetRule::MaxUnavailable(amount),
            (None, amount) => BudgetRule::MinAvailable(amount.unwrap_or(PodAmount::Count(0))),
        };
        let parsed = Self {
            line: raw.line,
            selector: budget.spec.selector,
            rule,
            expected: Some(budget.status.expected_pods).filter(|pods| *pods > 0),
            labels: budget.metadata.labels.clone(),
            annotations: budget.metadata.annotations.clone(),
            owner: budget.metadata.owner(),
            always_evicts_unhealthy: budget.spec.unhealthy_pod_eviction_policy == "AlwaysAllow",
        };
        Ok((budget.metadata.name(), parsed))
    }
}
