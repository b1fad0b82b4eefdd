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
    /// Where it begins in the input.
    pub line: usize,
    /// Selects its backends; none if something else names them.
    pub selector: Option<LabelSelector>,
    /// Its labels.
    pub labels: Labels,
    /// Its modeled annotations.
    pub annotations: Labels,
    /// Its controller.
    pub owner: Option<OwnerReference>,
    /// Its type.
    pub kind: ServiceType,
    /// Its ports.
    pub ports: Vec<ServicePort>,
    /// Its cluster IP, if it has one yet.
    pub cluster_ip: Option<String>,
    /// It has no cluster IP.
    pub is_headless: bool,
    /// The implementation of its load balancer; none for the default.
    pub load_balancer_class: Option<String>,
    /// Pods reach only the backends on their own node.
    pub is_node_local: bool,
    /// Its node ports lead only to the backends on the same node.
    pub is_external_traffic_local: bool,
    /// The backends that it prefers, unless it leaves that to the failover agents' topology hints.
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
    /// The port on the nodes; none if Kubernetes has yet to choose it.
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
    /// The clients of a headless Service choose a pod themselves. Topology Aware Routing overrides
    /// `trafficDistribution`, and Kubernetes turns it off whenever the zones are unbalanced.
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
    /// Where it begins in the input.
    pub line: usize,
    /// Selects its pods; none selects no pod.
    pub selector: Option<LabelSelector>,
    /// What it demands.
    pub rule: BudgetRule,
    /// The number of its pods that their controllers want, if Kubernetes has counted them.
    pub expected: Option<u32>,
    /// Its labels.
    pub labels: Labels,
    /// Its modeled annotations.
    pub annotations: Labels,
    /// Its controller.
    pub owner: Option<OwnerReference>,
    /// A drain can always evict its pods that are not ready.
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
        let read = Self {
            line: raw.line,
            selector: budget.spec.selector,
            rule,
            expected: Some(budget.status.expected_pods).filter(|pods| *pods > 0),
            labels: budget.metadata.labels.clone(),
            annotations: budget.metadata.annotations.clone(),
            owner: budget.metadata.owner(),
            always_evicts_unhealthy: budget.spec.unhealthy_pod_eviction_policy == "AlwaysAllow",
        };
        Ok((budget.metadata.name(), read))
    }
}
