//! Infers from a dump which controllers delete the Nodes of lost machines, and which autoscalers add nodes.

mod shapes;

pub(crate) use shapes::shape_like;

use crate::evaluator::{GrowingPool, NodeShape};
use crate::model::Model;
use quorate_kubernetes::Node;
use quorate_manifest::time::Span;
use quorate_placement::Pod;
use std::collections::BTreeMap;

/// The assumed time until a node that Karpenter requests is ready.
pub(crate) const KARPENTER_START: Span = Span::from_secs(120);
/// The assumed time until a node of a node group is ready. The Cluster Autoscaler FAQ gives 3 to 4 minutes for GCE.
pub(crate) const GROUP_START: Span = Span::from_secs(240);

/// The provider ID schemes whose cloud controller deletes the Node of a machine that no longer exists.
const CLOUDS: [&str; 10] = [
    "aws:",
    "gce:",
    "azure:",
    "hcloud:",
    "digitalocean:",
    "linode:",
    "openstack:",
    "scaleway:",
    "oci:",
    "ocid1.",
];
const KARPENTER_LABELS: [&str; 2] = ["karpenter.sh/nodepool", "karpenter.sh/provisioner-name"];
/// The labels of managed node groups, which the cloud keeps at their desired size.
const MANAGED_LABELS: [&str; 3] = [
    "eks.amazonaws.com/nodegroup",
    "alpha.eksctl.io/nodegroup-name",
    "cloud.google.com/gke-nodepool",
];

pub(crate) fn is_in_cloud(node: &Node) -> bool {
    let id = node.provider_id.as_deref().unwrap_or_default();
    CLOUDS.iter().any(|scheme| id.starts_with(scheme))
}

pub(crate) fn is_karpenter_node(node: &Node) -> bool {
    has_label(node, &KARPENTER_LABELS)
}

fn has_label(node: &Node, keys: &[&str]) -> bool {
    keys.iter()
        .any(|key| node.placement.labels.contains_key(*key))
}

/// Returns the ready pods of a controller, or `None` if the controller does not run in the cluster.
pub(crate) fn controller_pods(model: &Model<'_>, program: &str) -> Option<Vec<Pod>> {
    let workloads = model.workloads.iter().filter(|workload| {
        let labels = workload
            .pods
            .first()
            .map(|it| &model.spec(*it).template.labels);
        let keys = ["app.kubernetes.io/name", "app", "k8s-app", "component"];
        let names = keys.into_iter().filter_map(|key| labels?.get(key));
        names
            .chain([&workload.name.name])
            .any(|name| name.ends_with(program))
    });
    let pods = workloads
        .map(|it| model.serving_pods(&it.pods))
        .reduce(|all, more| [all, more].concat());
    // A Deployment that is scaled to zero has no pod at all.
    let mut controllers = model.objects.controllers.keys();
    let pods = pods.or_else(|| {
        controllers
            .any(|it| it.1.name.ends_with(program))
            .then(Vec::new)
    })?;
    Some(pods.into_iter().map(|id| model.scheduler_pod(id)).collect())
}

/// Returns the pools that can add nodes, according to the evidence in the dump.
pub(crate) fn growing_pools(model: &Model<'_>) -> Vec<GrowingPool> {
    let karpenter = controller_pods(model, "karpenter");
    let autoscaler = controller_pods(model, "cluster-autoscaler");
    let sizes = max_sizes(model);
    let mut groups = BTreeMap::<_, Vec<usize>>::new();
    for (id, node) in model.nodes.iter().enumerate() {
        let group = group_of(node, &sizes).filter(|_| !is_karpenter_node(node));
        if !node.is_fargate() && (node.pool().is_some() || group.is_some()) {
            groups.entry((node.pool(), group)).or_default().push(id);
        }
    }
    let mut pools = Vec::new();
    for ((name, group), nodes) in groups {
        let first = model.nodes[nodes[0]];
        let autoscaled = || GrowingPool {
            autoscaler: autoscaler.clone(),
            needs_healthy_cluster: true,
            ..node_group(model, &nodes)
        };
        if is_karpenter_node(first) {
            let node_pool = name.and_then(|name| model.objects.node_pools.get(name));
            pools.push(GrowingPool {
                shapes: shapes::for_karpenter(model, &nodes, node_pool),
                limits: node_pool.map(|it| it.limits.clone()).unwrap_or_default(),
                autoscaler: karpenter.clone(),
                provisioning: KARPENTER_START,
                spreads_over_lost_zones: true,
                ..node_group(model, &nodes)
            });
        } else if first.placement.name.starts_with("gk3-") {
            // GKE Autopilot uses this prefix for node names, and creates node pools in every zone as needed.
            let shapes = shapes::in_every_zone(model, &nodes);
            pools.push(GrowingPool {
                shapes,
                ..autoscaled()
            });
        } else if let Some(group) = group {
            let max_nodes = Some(sizes[group]);
            pools.push(with_uncertainty(
                GrowingPool {
                    max_nodes,
                    ..autoscaled()
                },
                total_limit(model, &sizes),
            ));
        } else {
            if has_label(first, &MANAGED_LABELS) {
                pools.extend(replacing_groups(model, &nodes));
            }
            if autoscaler.is_some() {
                let uncertainty = "it needs a new node, and the dump does not show the maximum size of the node group";
                pools.push(with_uncertainty(autoscaled(), Some(uncertainty)));
            }
        }
    }
    pools
}

fn node_group(model: &Model<'_>, nodes: &[usize]) -> GrowingPool {
    GrowingPool {
        nodes: nodes
            .iter()
            .map(|id| (*id, shapes::capacity(model.nodes[*id])))
            .collect(),
        shapes: shapes::existing(model, nodes),
        provisioning: GROUP_START,
        ..GrowingPool::default()
    }
}

fn with_uncertainty(mut pool: GrowingPool, why: Option<&str>) -> GrowingPool {
    for NodeShape { uncertainty, .. } in &mut pool.shapes {
        *uncertainty = why.map(str::to_owned);
    }
    pool
}

/// Without an autoscaler, a managed group only replaces deleted machines, each in its own zone.
fn replacing_groups(model: &Model<'_>, nodes: &[usize]) -> Vec<GrowingPool> {
    let mut by_zone = BTreeMap::<_, Vec<usize>>::new();
    for id in nodes {
        by_zone
            .entry(model.nodes[*id].zone())
            .or_default()
            .push(*id);
    }
    let groups = by_zone.values().map(|nodes| GrowingPool {
        max_nodes: Some(nodes.len()),
        ..node_group(model, nodes)
    });
    groups.collect()
}

/// The maximum size of each group of the Cluster Autoscaler, from its status or its `--nodes` flags.
fn max_sizes<'a>(model: &Model<'a>) -> BTreeMap<&'a str, usize> {
    let flags = model.objects.flag("nodes").unwrap_or_default().split(',');
    let flags = flags.filter_map(|flag| {
        Some((
            flag.rsplit(':').next()?,
            flag.split(':').nth(1)?.parse().ok()?,
        ))
    });
    let status = model
        .objects
        .node_groups
        .iter()
        .map(|(name, size)| (name.as_str(), *size));
    flags.chain(status).collect()
}

/// Returns a reason for uncertainty if the cluster-wide node limit can be reached before the limits of the groups.
fn total_limit(model: &Model<'_>, sizes: &BTreeMap<&str, usize>) -> Option<&'static str> {
    let limit: usize = model.objects.flag("max-nodes-total")?.parse().ok()?;
    let total = sizes
        .values()
        .fold(model.nodes.len(), |sum, it| sum.saturating_add(*it));
    (1..total)
        .contains(&limit)
        .then_some("it needs a new node, which `--max-nodes-total` may not allow")
}

/// Finds a node's group. GKE and AKS name a node after its group, and EKS names a group `eks-POOL-UUID`.
fn group_of<'a>(node: &Node, sizes: &BTreeMap<&'a str, usize>) -> Option<&'a str> {
    const UUID_LEN: usize = 36;
    let matching = sizes.keys().copied().filter(|group| {
        let name = group.rsplit('/').next().unwrap_or(group);
        let prefix = name
            .strip_suffix("grp")
            .or(name.ends_with("-vmss").then_some(name));
        let of_eks = |pool: &str| {
            name.strip_prefix("eks-")?
                .strip_prefix(pool)?
                .strip_prefix('-')
                .map(str::len)
        };
        prefix.is_some_and(|it| node.placement.name.starts_with(it))
            || node
                .pool()
                .is_some_and(|pool| name == pool || of_eks(pool) == Some(UUID_LEN))
    });
    matching.max_by_key(|group| group.len())
}
