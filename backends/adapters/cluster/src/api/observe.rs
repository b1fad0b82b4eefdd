//! Observes nodes and pods, and converts them into the engine's types.

use super::budgets::{Budget, BudgetIndex, blocking_budgets, budgets};
use super::label::is_drained;
use super::pages::{PAGE_TIMEOUT, Pages};
use super::pods::{pods_view, related_objects};
use super::taints::evicting_taints_of;
use crate::access::{PublicAddresses, with_timeout};
use crate::objects::{STORAGE_MARK, dns_machines, marked_fingerprint};
use crate::{ClusterAccess, names, storage};
use k8s_openapi::api::core::v1::{ConfigMap, Container, Node, Pod, PodSpec};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::Api;
use kube::api::ListParams;
use quorate_hosts::JobRunner;
use quorate_model::call::{ApiError, ClusterDns, ClusterNetwork, DataView, NodeView, PodsView};
use quorate_model::resource::ResourceId;
use quorate_rules::DrainedPod;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The kubelet's annotation of static pods (`pkg/kubelet/types`).
const MIRROR_ANNOTATION: &str = "kubernetes.io/config.mirror";
/// Labels of control planes: the current one, and that of kubeadm before 1.24.
const CONTROL_PLANE_LABELS: [&str; 2] = [
    "node-role.kubernetes.io/control-plane",
    "node-role.kubernetes.io/master",
];

/// How much an observation reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    /// What the engine needs.
    WithData,
    /// What its autoscaler needs, too.
    WithPods,
    /// For the adapter's own work on nodes and members, which must wait neither for a storage that hangs nor for
    /// the pods of a large cluster. The view has no pods.
    WithoutData,
}

/// An observation of the Kubernetes API.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct KubernetesView {
    /// Sorted by machine.
    pub(crate) nodes: Vec<NodeView>,
    /// The machine of each mesh address.
    pub(crate) mesh_addresses: BTreeMap<Ipv4Addr, ResourceId>,
    pub(crate) pending_pods: u32,
    pub(crate) pods: Option<PodsView>,
    pub(crate) storage: Option<u64>,
    pub(crate) data: DataView,
    pub(crate) dns: Option<ClusterDns>,
    pub(crate) network: Option<ClusterNetwork>,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Reads the pods, and then nodes, disruption budgets, the storage with its mark, CoreDNS and the network at
    /// the same time. The pods of a large cluster take long, and the guards need the rest to be recent.
    pub(crate) async fn kubernetes(
        &self,
        addresses: &PublicAddresses,
        scope: Scope,
    ) -> Result<KubernetesView, ApiError> {
        let client = self.api(addresses).await?;
        let pods = match scope {
            Scope::WithData | Scope::WithPods => {
                Pages::pods(&client, ListParams::default()).await?
            }
            Scope::WithoutData => Vec::new(),
        };
        let marks: Api<ConfigMap> = Api::namespaced(client.clone(), "kube-system");
        let data = async {
            match scope {
                Scope::WithData | Scope::WithPods => {
                    Box::pin(storage::read(&client)).await.map(Some)
                }
                Scope::WithoutData => Ok(None),
            }
        };
        let related = async {
            match scope {
                Scope::WithPods => Some(Box::pin(related_objects(&client)).await),
                Scope::WithData | Scope::WithoutData => None,
            }
        };
        let (related, nodes, budgets, mark, data, dns, network) = tokio::join!(
            related,
            Pages::nodes(&client),
            budgets(&client),
            with_timeout(PAGE_TIMEOUT, false, marks.get_opt(STORAGE_MARK)),
            data,
            self.cluster_dns_on_each_node(&client),
            self.cluster_network(&client),
        );
        let nodes = nodes?;
        let view = view(self.cluster(), &nodes, &pods, &budgets?);
        let data = data?.map(|answers| self.data_view(&answers, (&nodes, &pods), addresses));
        // Repairs go on without the autoscaler.
        let placed = related.and_then(|objects| {
            let placed = pods_view(self.cluster(), (&nodes, &pods), objects);
            placed
                .inspect_err(|error| {
                    tracing::warn!("autoscaling and new NoExecute taints are blocked: {error}")
                })
                .ok()
        });
        Ok(KubernetesView {
            pods: placed,
            storage: mark?.as_ref().map(marked_fingerprint),
            data: data.unwrap_or_default(),
            dns: dns?.map(|on_each_node| ClusterDns {
                machines: dns_machines(self.cluster(), &pods).into(),
                on_each_node,
            }),
            network,
            ..view
        })
    }
}

/// Whether a drain moves a pod: it has not ended, and is neither static nor part of a DaemonSet.
pub(crate) fn is_evictable(pod: &Pod) -> bool {
    let meta = &pod.metadata;
    let mirror = meta
        .annotations
        .as_ref()
        .is_some_and(|all| all.contains_key(MIRROR_ANNOTATION));
    let mut owners = meta.owner_references.iter().flatten();
    let daemon = owners.any(|owner| owner.kind == "DaemonSet" && owner.controller == Some(true));
    let drained = DrainedPod {
        is_daemon: daemon,
        is_static: mirror,
        is_finished: has_ended(pod),
    };
    drained.is_evicted()
}

pub(super) fn phase(pod: &Pod) -> &str {
    let phase = pod
        .status
        .as_ref()
        .and_then(|status| status.phase.as_deref());
    phase.unwrap_or_default()
}

pub(crate) fn has_ended(pod: &Pod) -> bool {
    matches!(phase(pod), "Succeeded" | "Failed")
}

fn view(cluster: &str, nodes: &[Node], pods: &[Pod], budgets: &[Budget]) -> KubernetesView {
    let budgets = BudgetIndex::of(budgets);
    let mut on: BTreeMap<&str, Vec<&Pod>> = BTreeMap::new();
    for pod in pods.iter().filter(|pod| !has_ended(pod)) {
        let spec = pod.spec.as_ref();
        if let Some(node) = spec.and_then(|spec| spec.node_name.as_deref()) {
            on.entry(node).or_default().push(pod);
        }
    }
    let mut view = KubernetesView {
        pending_pods: pods.iter().filter(|pod| is_unschedulable(pod)).count() as u32,
        ..KubernetesView::default()
    };
    for node in nodes {
        let name = node.metadata.name.as_deref().unwrap_or_default();
        let Some(machine) = names::machine_of_node(cluster, name) else {
            continue; // Quorate does not manage this node.
        };
        let empty = Vec::new();
        let here = on.get(name).unwrap_or(&empty);
        view.mesh_addresses
            .extend(internal_addresses(node).map(|at| (at, machine.clone())));
        view.nodes.push(NodeView {
            machine,
            ready: node_ready(node) == Some(true),
            schedulable: !unschedulable(node),
            drained: unschedulable(node) && is_drained(node),
            control_plane: is_control_plane(node),
            version: kubelet_version(node),
            pods: here.iter().filter(|pod| is_evictable(pod)).count() as u32,
            load_permille: load_permille(node, here),
            budgets: blocking_budgets(&budgets, here),
            evicting_taints: evicting_taints_of(node),
        });
    }
    view.nodes.sort_by(|a, b| a.machine.cmp(&b.machine));
    view
}

fn kubelet_version(node: &Node) -> String {
    let info = node.status.iter().flat_map(|status| &status.node_info);
    let version = info.map(|info| info.kubelet_version.as_str()).next();
    let version = version.filter(|version| is_version(version));
    version.unwrap_or_default().to_owned()
}

/// Whether a text can be the version of a kubelet, which reports it itself.
fn is_version(text: &str) -> bool {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || b".-+_~".contains(&byte);
    text.len() <= 64 && text.bytes().all(fits)
}

/// Whether the scheduler found no node for a pod.
pub(super) fn is_unschedulable(pod: &Pod) -> bool {
    let conditions = pod
        .status
        .iter()
        .flat_map(|status| status.conditions.iter().flatten());
    let mut placed = conditions.filter(|condition| condition.type_ == "PodScheduled");
    phase(pod) == "Pending"
        && placed.any(|condition| {
            condition.status == "False" && condition.reason.as_deref() == Some("Unschedulable")
        })
}

/// Whether a node is ready; none if its kubelet has stopped reporting.
pub(crate) fn node_ready(node: &Node) -> Option<bool> {
    let conditions = node
        .status
        .iter()
        .flat_map(|status| status.conditions.iter().flatten());
    let mut ready = conditions.filter(|condition| condition.type_ == "Ready");
    match ready.next()?.status.as_str() {
        "True" => Some(true),
        "False" => Some(false),
        _ => None,
    }
}

pub(crate) fn unschedulable(node: &Node) -> bool {
    node.spec.as_ref().and_then(|spec| spec.unschedulable) == Some(true)
}

pub(crate) fn is_control_plane(node: &Node) -> bool {
    let labels = node.metadata.labels.as_ref();
    labels.is_some_and(|labels| {
        CONTROL_PLANE_LABELS
            .iter()
            .any(|label| labels.contains_key(*label))
    })
}

fn internal_addresses(node: &Node) -> impl Iterator<Item = Ipv4Addr> {
    let addresses = node
        .status
        .iter()
        .flat_map(|status| status.addresses.iter().flatten());
    addresses
        .filter(|address| address.type_ == "InternalIP")
        .filter_map(|address| address.address.parse().ok())
}

/// The requests of a node's pods in thousandths of its capacity; the larger one of CPU and memory.
fn load_permille(node: &Node, pods: &[&Pod]) -> u32 {
    let has = node
        .status
        .as_ref()
        .and_then(|status| status.allocatable.as_ref());
    let share = |resource: &str| {
        let has = has.and_then(|has| has.get(resource)).map_or(0, milli);
        let specs = pods.iter().filter_map(|pod| pod.spec.as_ref());
        let asked: u128 = specs.map(|spec| pod_requests(spec, resource)).sum();
        (asked * 1000).checked_div(has).unwrap_or(0)
    };
    u32::try_from(share("cpu").max(share("memory"))).unwrap_or(u32::MAX)
}

/// The request of a pod as the scheduler counts it: the sum of its containers, or its largest init
/// container with the sidecars that run by then, whichever is larger; plus its overhead
/// (<https://kubernetes.io/docs/concepts/workloads/pods/init-containers/#resource-sharing-within-containers>).
fn pod_requests(spec: &PodSpec, resource: &str) -> u128 {
    let of = |container: &Container| {
        let resources = container.resources.as_ref();
        let requests = resources.and_then(|resources| resources.requests.as_ref());
        requests.and_then(|all| all.get(resource)).map_or(0, milli)
    };
    let (mut sidecars, mut before) = (0, 0);
    for container in spec.init_containers.iter().flatten() {
        if container.restart_policy.as_deref() == Some("Always") {
            sidecars += of(container);
            before = before.max(sidecars);
        } else {
            before = before.max(sidecars + of(container));
        }
    }
    let containers: u128 = spec.containers.iter().map(of).sum();
    let overhead = spec.overhead.as_ref().and_then(|all| all.get(resource));
    before.max(sidecars + containers) + overhead.map_or(0, milli)
}

/// A quantity in thousandths; 0 for an invalid one, which the API server does not accept.
pub(crate) fn milli(quantity: &Quantity) -> u128 {
    quorate_kubernetes::thousandths(quantity.0.trim()).unwrap_or(0)
}

#[cfg(test)]
mod tests;
