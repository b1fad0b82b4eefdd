//! The first line that `quorate init --from` prints: what the new cluster survives, and under which conditions.

use crate::init::design::StarterCluster;
use quorate_impact::PortableWorkloads;
use quorate_manifest::manifest::{Manifest, NodePool, Resources, Role};
use quorate_manifest::text::count_text;
use quorate_model::scheduling::pool_size;
use quorate_planning::sizing::SizingVerdict;
use std::collections::BTreeSet;

pub(super) fn workers(manifest: &Manifest) -> impl Iterator<Item = &NodePool> {
    let pools = manifest.spec.node_pools.iter();
    pools.filter(|it| it.roles.contains(&Role::Worker))
}

/// Returns the total CPU and memory of all worker nodes.
pub(super) fn capacity(manifest: &Manifest) -> Resources {
    let mut total = Resources::default();
    for pool in workers(manifest) {
        let per_node = pool_size(manifest, pool, None).unwrap_or_default();
        total.cpu.0 += per_node.cpu.0 * pool.node_range().0;
        total.memory.0 += per_node.memory.0 * pool.node_range().0;
    }
    total
}

pub(super) fn size_text(size: Resources) -> String {
    let cpus = count_text((size.cpu.0 as f64 / 1e3).round() as usize, "CPU");
    let gib = size.memory.0 as f64 / f64::from(1u32 << 30);
    format!("{cpus} and {gib:.0} GiB")
}

/// Returns the sentences after the verdict: what the user must provide, and where the new cluster may be weaker.
pub(super) fn conditions(
    cluster: &StarterCluster,
    manifest: &Manifest,
    portable: &PortableWorkloads,
) -> String {
    let changed: BTreeSet<&String> = portable.changes.values().flatten().collect();
    let changes = (!changed.is_empty()).then(|| {
        format!(
            "the changes to {} below",
            count_text(changed.len(), "workload")
        )
    });
    let hosts = cluster.sized.as_ref().and_then(|it| it.host_capacity);
    let hosts = hosts.map(|it| format!("{} on each existing host", size_text(it)));
    let needs = Vec::from_iter(hosts.into_iter().chain(changes));
    let mut text = String::new();
    if !needs.is_empty() {
        text = format!(" This requires {}.", needs.join(", and "));
    }
    if portable.old_zones > 1 && matches!(cluster.survives(), None | Some("node")) {
        text.push_str(" The old cluster has several zones, but this one may not survive the loss of a zone: use three regions.");
    }
    let (new, old) = (capacity(manifest), portable.old_capacity);
    let is_halved = new.cpu.0 < old.cpu.0 / 2 || new.memory.0 < old.memory.0 / 2;
    if is_halved && portable.without_requests() > 0 {
        text += &format!(
            " The nodes may be far too small, because requests are missing for {}.",
            count_text(portable.without_requests(), "workload")
        );
    }
    text
}

pub(super) fn verdict_text(
    cluster: &StarterCluster,
    manifest: &Manifest,
    verdict: &SizingVerdict,
    is_certain: bool,
) -> String {
    let nodes: u64 = workers(manifest).map(|it| it.node_range().0).sum();
    let (pods, nodes) = (
        count_text(verdict.pods as usize, "pod"),
        count_text(nodes as usize, "worker node"),
    );
    let loss = format!(
        "the loss of any one {}",
        cluster.survives().unwrap_or("worker node")
    );
    let fits = format!("{nodes} can run the {pods}");
    match (verdict.unplaced.len(), verdict.reduced.len()) {
        (0, 0) if is_certain && verdict.has_spare_replicas => {
            format!("{fits}, and each workload keeps enough of them after {loss}.")
        }
        (0, 0) if is_certain => format!("{fits}, also after {loss}."),
        (0, 0) => format!("{fits}, but it is unknown whether all of them survive {loss}."),
        (0, reduced) => format!(
            "{fits}, but {} may lack pods after {loss}.",
            count_text(reduced, "workload")
        ),
        (unplaced, _) => format!(
            "The design is incomplete: {} cannot be scheduled.",
            count_text(unplaced, "workload")
        ),
    }
}
