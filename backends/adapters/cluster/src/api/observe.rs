//! Observes nodes and pods, and converts them into the engine's types.

use super::budgets::{BudgetIndex, ListedBudget, blocking_budgets, budgets};
use super::identity::missing_identity;
use super::node_state::{
    internal_addresses, is_control_plane, is_cordoned, is_drained, node_ready,
};
use super::pages::Pages;
use super::pod_state::{is_evictable, is_finished, is_unschedulable, milli, pod_requests};
use super::pods::{pods_view, related_objects};
use super::policies::{has_policies, unenforced};
use super::resource_client::{REQUEST_TIMEOUT, ResourceClient};
use super::taints::evicting_taints_of;
use super::{fast_failover, pod_losses, redundancy};
use crate::access::PublicAddresses;
use crate::addons::{STORAGE_MARKER, dns_machines, marked_fingerprint};
use crate::{ClusterAccess, names, storage};
use k8s_openapi::api::core::v1::{ConfigMap, Node, Pod};
use kube::api::ListParams;
use quorate_hosts::JobRunner;
use quorate_model::call::{
    AddonsView, ApiError, ClusterDns, ClusterNetwork, DataView, NodeView, PodRisks, PodsView,
    UnenforcedPolicies,
};
use quorate_model::resource::ResourceId;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// How much an observation reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    /// Everything that the engine needs, including the state of volumes and databases.
    WithData,
    /// Also everything that the autoscaler needs.
    WithPods,
    /// For the adapter's own work on nodes and etcd members, which must not wait for hanging storage or for the pods of
    /// a large cluster. The view has no pods.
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
    /// The fingerprint of the installed replicated storage, if there is any.
    pub(crate) storage: Option<u64>,
    pub(crate) addons: AddonsView,
    pub(crate) data: DataView,
    pub(crate) pod_risks: PodRisks,
    pub(crate) dns: Option<ClusterDns>,
    pub(crate) unenforced_policies: Option<UnenforcedPolicies>,
    pub(crate) network: Option<ClusterNetwork>,
}

impl<R: JobRunner> ClusterAccess<R> {
    /// Reads the pods and add-ons first, then nodes, disruption budgets, the storage and its marker, CoreDNS and the
    /// network concurrently. Listing a large cluster's pods is slow, and the guards need the rest to be recent.
    pub(crate) async fn kubernetes(
        &self,
        addresses: &PublicAddresses,
        scope: Scope,
    ) -> Result<KubernetesView, ApiError> {
        let client = self.api(addresses).await?;
        let (pods, addons) = match scope {
            Scope::WithData | Scope::WithPods => {
                let pods = Pages::pods(&client, ListParams::default());
                let (pods, addons) =
                    tokio::join!(pods, Box::pin(self.addons_view(&client, addresses)));
                (pods?, addons)
            }
            Scope::WithoutData => Default::default(),
        };
        let markers =
            ResourceClient::<ConfigMap>::namespaced(&client, "kube-system", REQUEST_TIMEOUT);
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
        let policies = async { Ok(scope != Scope::WithoutData && has_policies(&client).await?) };
        let (related, policies, nodes, budgets, marker, data, dns, network) = tokio::join!(
            related,
            policies,
            Pages::nodes(&client),
            budgets(&client),
            markers.find(STORAGE_MARKER),
            data,
            self.cluster_dns_on_each_node(&client),
            self.cluster_network(&client),
        );
        let nodes = nodes?;
        let view = view(self.cluster(), &nodes, &pods, &budgets?);
        let data = match data? {
            Some(responses) => {
                Box::pin(self.measured_data_view(&responses, &nodes, &pods, addresses)).await
            }
            None => DataView::default(),
        };
        // Repairs continue without the autoscaler.
        let placement = related.and_then(|objects| {
            let placement = pods_view(self.cluster(), &nodes, &pods, objects);
            placement
                .inspect_err(|error| {
                    tracing::warn!("autoscaling and new NoExecute taints are blocked: {error}")
                })
                .ok()
        });
        Ok(KubernetesView {
            pods: placement,
            addons,
            unenforced_policies: unenforced(self.cluster(), &view.nodes, &pods, policies),
            storage: marker?.as_ref().map(marked_fingerprint),
            data,
            dns: dns?.map(|on_each_node| ClusterDns {
                machines: dns_machines(self.cluster(), &pods).into(),
                on_each_node,
            }),
            network,
            ..view
        })
    }
}

fn view(cluster: &str, nodes: &[Node], pods: &[Pod], budgets: &[ListedBudget]) -> KubernetesView {
    let budgets = BudgetIndex::new(budgets);
    let mut pods_by_node: BTreeMap<&str, Vec<&Pod>> = BTreeMap::new();
    for pod in pods.iter().filter(|pod| !is_finished(pod)) {
        let spec = pod.spec.as_ref();
        if let Some(node) = spec.and_then(|spec| spec.node_name.as_deref()) {
            pods_by_node.entry(node).or_default().push(pod);
        }
    }
    let mut view = KubernetesView {
        pending_pods: pods.iter().filter(|pod| is_unschedulable(pod)).count() as u32,
        pod_risks: PodRisks {
            losses: pod_losses::by_machine(cluster, pods),
            fast_failover: fast_failover::controllers(pods),
            lost_redundancy: redundancy::lost_redundancy(nodes, pods),
        },
        ..KubernetesView::default()
    };
    for node in nodes {
        let name = node.metadata.name.as_deref().unwrap_or_default();
        let Some(machine) = names::machine_of_node(cluster, name) else {
            continue; // Quorate does not manage this node.
        };
        let empty = Vec::new();
        let node_pods = pods_by_node.get(name).unwrap_or(&empty);
        view.mesh_addresses
            .extend(internal_addresses(node).map(|at| (at, machine.clone())));
        view.nodes.push(NodeView {
            machine,
            ready: node_ready(node) == Some(true),
            schedulable: !is_cordoned(node),
            drained: is_cordoned(node) && is_drained(node),
            control_plane: is_control_plane(node),
            version: kubelet_version(node),
            pods: node_pods.iter().filter(|pod| is_evictable(pod)).count() as u32,
            load_permille: load_permille(node, node_pods),
            budgets: blocking_budgets(&budgets, node_pods),
            missing: missing_identity(node),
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

/// Whether `text` is a plausible version. The value is not trusted, because the kubelet reports it.
fn is_version(text: &str) -> bool {
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || b".-+_~".contains(&byte);
    text.len() <= 64 && text.bytes().all(fits)
}

/// The requests of a node's pods in thousandths of its allocatable CPU or memory, whichever ratio is higher.
fn load_permille(node: &Node, pods: &[&Pod]) -> u32 {
    let allocatable = node
        .status
        .as_ref()
        .and_then(|status| status.allocatable.as_ref());
    let share = |resource: &str| {
        let allocatable = allocatable
            .and_then(|allocatable| allocatable.get(resource))
            .map_or(0, milli);
        let specs = pods.iter().filter_map(|pod| pod.spec.as_ref());
        let requested: u128 = specs.map(|spec| pod_requests(spec, resource)).sum();
        (requested * 1000).checked_div(allocatable).unwrap_or(0)
    };
    u32::try_from(share("cpu").max(share("memory"))).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests;
