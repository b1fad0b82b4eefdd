//! Converts the regions of a starter cluster into candidate pools for sizing, and writes the resulting node pools.

use crate::init::answers::distinct;
use crate::init::design::StarterCluster;
use crate::init::locations::{StarterLocation, fallback_types};
use quorate_impact::{DATABASE_ROLE, NodeGroup};
use quorate_manifest::manifest::{Domain, Manifest, NodePool, ProviderKind, Role};
use quorate_manifest::yaml::inline_text;
use quorate_planning::data::{Currency, PlanningData};
use quorate_planning::sizing::SMALLEST_HOST;
use serde_json::json;
use std::collections::BTreeMap;
use std::fmt::Write as _;

/// The fields of a pool that follow its name, in their order.
const FIELDS: &str = "provider region machineType image count roles labels taints extendedResources systemDisk disks";

/// Sorts the providers by price, because the first ones get the control plane nodes and the load balancers.
pub(super) fn prefer_cheap_providers(cluster: &mut StarterCluster, data: &PlanningData) {
    let (providers, size) = (
        distinct(cluster.locations.iter().map(|it| it.kind)).len(),
        cluster.size,
    );
    cluster.locations[..providers].sort_by_key(|location| {
        let row = data
            .machines
            .find(location.kind, &location.region, location.machine_type(size));
        row.map_or(u64::MAX, |it| {
            (data.exchange(it.monthly, it.currency, Currency::Eur) * 100.0) as u64
        })
    });
}

/// Returns the existing hosts that are worker nodes, as one pool.
fn existing_hosts(manifest: &Manifest) -> Option<NodePool> {
    let pools = manifest.spec.node_pools.iter();
    let pools = pools.filter(|it| !it.hosts.is_empty() && it.roles.contains(&Role::Worker));
    pools.cloned().reduce(|mut merged, pool| {
        merged.hosts.extend(pool.hosts);
        merged
    })
}

/// Returns an empty worker pool for each region, and the existing hosts of `draft`, grouped by failure domain.
pub(super) fn domains(
    cluster: &StarterCluster,
    draft: &Manifest,
    survive: Domain,
) -> Vec<Vec<NodePool>> {
    let mut domains = BTreeMap::<String, Vec<NodePool>>::new();
    for location in &cluster.locations {
        let domain = match survive {
            Domain::Provider => location.kind.to_string(),
            Domain::Region => location.region.clone(),
            Domain::Zone | Domain::Node => String::new(),
        };
        domains.entry(domain).or_default().push(NodePool {
            provider: location.kind.to_string(),
            region: Some(location.region.clone()),
            roles: vec![Role::Worker],
            ..NodePool::default()
        });
    }
    if let Some(hosts) = existing_hosts(draft) {
        let domain = match survive {
            Domain::Provider | Domain::Region => hosts.provider.clone(),
            Domain::Zone | Domain::Node => String::new(),
        };
        domains.entry(domain).or_default().push(hosts);
    }
    domains.into_values().collect()
}

/// Replaces a cluster's worker nodes with these pools, and removes the regions that have no machines.
pub(super) fn set_worker_pools(
    cluster: &mut StarterCluster,
    groups: &[NodeGroup],
    pools: &[Vec<NodePool>],
) {
    let is_in = |pool: &NodePool, location: &StarterLocation| {
        pool.region.as_ref() == Some(&location.region)
    };
    let needed = cluster.control_planes.max(cluster.load_balancers) as usize;
    let mut optional = cluster
        .locations
        .split_off(needed.min(cluster.locations.len()));
    let dns = cluster.zone.as_ref().map(|it| it.1);
    optional.retain(|location| {
        dns == Some(location.kind) || pools.iter().flatten().any(|it| is_in(it, location))
    });
    cluster.locations.extend(optional);
    let mut text = String::new();
    for (at, (group, pools)) in groups.iter().zip(pools).enumerate() {
        let role = match at {
            0 => "workers".to_owned(),
            _ if group.has_gpus => format!("gpu{at}"),
            _ if group.labels.contains_key(DATABASE_ROLE) => format!("db{at}"),
            _ => format!("pool{at}"),
        };
        for location in &cluster.locations {
            if let Some(pool) = pools.iter().find(|it| is_in(it, location)) {
                let _ = writeln!(text, "    - name: {}", cluster.pool_name(&role, location));
                write_fields(&mut text, pool, image(location, group));
            }
        }
    }
    cluster.workers = pools.iter().flatten().filter_map(|it| it.count).sum();
    if let Some(sized) = &mut cluster.sized {
        sized.worker_pools = Some(text);
        let nodes = cluster.workers as usize + cluster.hosts.len();
        sized.storage = sized
            .storage
            .map(|(_, spread)| (pools[0].len().clamp(2, 3).min(nodes), spread));
        let capacity = pools.iter().flatten().find_map(|it| it.capacity);
        sized.host_capacity =
            (!cluster.hosts.is_empty()).then(|| capacity.unwrap_or(SMALLEST_HOST));
    }
}

fn image(location: &StarterLocation, group: &NodeGroup) -> String {
    match location.kind {
        ProviderKind::Azure if group.is_arm => location.image.replace(":server:", ":server-arm64:"),
        _ => location.image.replace("amd64", group.architecture()),
    }
}

fn write_fields(text: &mut String, pool: &NodePool, image: String) {
    let mut fields = json!(pool);
    fields["image"] = image.into();
    for name in FIELDS.split(' ') {
        let value = inline_text(&fields[name]);
        if !matches!(value.as_str(), "null" | "[]" | "{}") {
            let _ = writeln!(text, "      {name}: {value}");
        }
        if name == "machineType" {
            text.push_str(&fallback_types(&value));
        }
    }
}
