//! Converts a pool's machine to a node for the scheduler.

use super::allocatable::{allocatable, ephemeral_storage};
use super::builtin_pods;
use super::taints::placement_taints;
use crate::graph::pool_node_metadata;
use crate::kubelet::{INSTANCE_TYPE, instance_type};
use crate::location_labels::{WORKER, with_storage_labels};
use crate::resource::NodeMetadata;
use crate::{catalog, topology};
use quorate_manifest::manifest::{Manifest, NodePool, ProviderKind, Resources, Role};
use quorate_placement::{Cluster, Labels, Node, PodTemplate, ResourceList, label};

/// The properties that distinguish a node from the others in its pool.
#[derive(Debug, Clone, Copy)]
pub struct NodeSite<'a> {
    /// The id of its machine, which is also its name for the scheduler.
    pub machine: &'a str,
    /// Its region.
    pub region: &'a str,
    /// Its zone.
    pub zone: &'a str,
    /// The type of its machine, if it differs from the pool's.
    pub machine_type: Option<&'a str>,
}

impl<'a> NodeSite<'a> {
    /// Returns the site of a desired node.
    #[must_use]
    pub fn of(node: &'a topology::Node) -> Self {
        Self {
            machine: node.id.as_str(),
            region: &node.region,
            zone: &node.zone,
            machine_type: None,
        }
    }
}

/// Returns the vendor and the type of a pool's machine. `machine_type` overrides the pool's type.
fn vendor_type<'a>(
    manifest: &Manifest,
    pool: &'a NodePool,
    machine_type: Option<&'a str>,
) -> Option<(ProviderKind, &'a str)> {
    let mut providers = manifest.spec.providers.iter();
    let provider = providers.find(|it| it.name == pool.provider)?;
    Some((
        provider.kind,
        machine_type.or(pool.machine_type.as_deref())?,
    ))
}

/// The size of a pool's machine, if the manifest or the catalogue has it.
pub fn pool_size(
    manifest: &Manifest,
    pool: &NodePool,
    machine_type: Option<&str>,
) -> Option<Resources> {
    let machine = vendor_type(manifest, pool, machine_type);
    let by_type = || machine.and_then(|(kind, name)| catalog::machine(kind, name));
    pool.capacity.or_else(by_type)
}

/// Returns a node of a pool, with the labels and taints that a real node gets.
#[must_use]
pub fn pool_node(manifest: &Manifest, pool: &NodePool, site: &NodeSite<'_>) -> Node {
    let location = [(label::REGION, site.region), (label::ZONE, site.zone)];
    let metadata = pool_node_metadata(pool, location.map(|it| (it.0.to_owned(), it.1.to_owned())));
    let vendor = vendor_type(manifest, pool, site.machine_type);
    let size = pool_size(manifest, pool, site.machine_type);
    let mut node = base_node(manifest, site.machine, &metadata, size);
    let disk = ephemeral_storage(manifest, pool);
    node.allocatable = node.allocatable.with(ResourceList::EPHEMERAL_STORAGE, disk);
    node.allocatable.0.extend(pool.extended_resources.clone());
    let architecture = if vendor.is_some_and(|(kind, name)| is_arm(kind, name)) {
        "arm64"
    } else {
        "amd64"
    };
    let arch_label = node.labels.entry(label::ARCH.to_owned());
    arch_label.or_insert_with(|| architecture.to_owned());
    if let Some(value) = vendor.and_then(|(_, name)| instance_type(name)) {
        node.labels.entry(INSTANCE_TYPE.to_owned()).or_insert(value);
    }
    if pool.roles.contains(&Role::ControlPlane) {
        let role = label::CONTROL_PLANE.to_owned();
        node.labels.insert(role, String::new());
    }
    if pool.roles.contains(&Role::Worker) {
        node.labels.insert(WORKER.to_owned(), String::new());
    }
    builtin_pods::reserve(manifest, pool, &mut node.allocatable);
    without_daemons(manifest, node)
}

/// Subtracts the requests of the manifest's DaemonSets from the node's allocatable resources.
fn without_daemons(manifest: &Manifest, mut node: Node) -> Node {
    if manifest.spec.daemon_sets.is_empty() {
        return node;
    }
    let mut cluster = Cluster::default();
    let daemons = manifest.spec.daemon_sets.iter();
    let daemons = daemons.map(|it| cluster.add_template(PodTemplate::clone(it)));
    let daemons: Vec<_> = daemons.collect();
    let id = cluster.add_node_with_daemons(node.clone(), &daemons);
    for (resource, amount) in &mut node.allocatable.0 {
        *amount = cluster.free(id, resource);
    }
    node
}

/// Like [`pool_node`], for a node of a topology.
#[must_use]
pub fn topology_node(manifest: &Manifest, node: &topology::Node) -> Node {
    let pool = &manifest.spec.node_pools[node.pool];
    pool_node(manifest, pool, &NodeSite::of(node))
}

fn base_node(
    manifest: &Manifest,
    machine: &str,
    metadata: &NodeMetadata,
    size: Option<Resources>,
) -> Node {
    let mut labels: Labels = metadata.labels.iter().cloned().collect();
    labels.insert(label::HOSTNAME.to_owned(), machine.replace('/', "-"));
    labels.insert(label::OS.to_owned(), "linux".to_owned());
    Node {
        name: machine.to_owned(),
        labels: with_storage_labels(manifest, labels),
        taints: placement_taints(&metadata.taints).collect(),
        allocatable: allocatable(manifest, size),
        unschedulable: false,
    }
}

/// Whether a vendor's naming scheme marks a machine type as one with an Arm processor.
fn is_arm(kind: ProviderKind, name: &str) -> bool {
    let is_digit = |c: char| c.is_ascii_digit();
    let features = name.trim_start_matches(|c| !is_digit(c));
    let features = features.trim_start_matches(is_digit);
    match kind {
        ProviderKind::Hetzner => name.starts_with("cax"),
        ProviderKind::Aws => features.starts_with('g') || name.starts_with("a1."),
        ProviderKind::Gcp => features.starts_with("a-"),
        ProviderKind::Azure => features.starts_with('p'),
        ProviderKind::Oci => name.contains(".Standard.A"),
        _ => false,
    }
}
